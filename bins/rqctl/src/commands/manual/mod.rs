//! `manual` and `runbook`: list, show and search the built-in documentation.

use std::fmt::Write as _;

use rq_admin::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use serde_json::json;

use crate::manual::{FORMER_PAGES, FORMER_RUNBOOKS, PAGES, RUNBOOKS, search::search, title};

/// The number of search results in the output for people. The other formats have all results.
const RESULTS_SHOWN: usize = 8;

/// Lists the pages, shows the page that `words` names, or searches for `words`.
pub(super) fn manual(context: &Context, words: &[String]) -> Result<(), Failure> {
    let query = words.join(" ");
    let report = match page(&PAGES, &query).or_else(|| former_page(&FORMER_PAGES, &query)) {
        // A former name that `runbook` also accepts is ambiguous. Scripts still get the former page.
        Some(former) if find_runbook(&query).is_some() => {
            Report { text: search_results(&query)?.text, ..former }
        }
        Some(page) => page,
        None if words.is_empty() => list(&PAGES),
        None => search_results(&query)?,
    };
    context.print(&report)
}

/// Shows a runbook, or lists them all.
pub(super) fn runbook(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    context.print(&name.and_then(find_runbook).unwrap_or_else(|| list(&RUNBOOKS)))
}

fn find_runbook(wanted: &str) -> Option<Report> {
    page(&RUNBOOKS, wanted).or_else(|| former_page(&FORMER_RUNBOOKS, wanted))
}

fn page(documents: &[(&str, &str)], wanted: &str) -> Option<Report> {
    let &(name, text) = documents.iter().find(|(name, _)| *name == wanted)?;
    let data = json!({ "name": name, "title": title(text), "text": text });
    Some(Report { data, names: vec![name.to_owned()], text: text.to_owned() })
}

fn former_page(names: &[(&str, &str)], wanted: &str) -> Option<Report> {
    let &(_, current) = names.iter().find(|(former, _)| *former == wanted)?;
    page(&PAGES, current).or_else(|| page(&RUNBOOKS, current))
}

fn list(documents: &[(&str, &str)]) -> Report {
    let data = documents.iter().map(|(name, text)| json!({ "name": name, "title": title(text) }));
    let lines = documents.iter().map(|(name, text)| format!("{name:<17}{}\n", title(text)));
    Report {
        data: data.collect(),
        names: documents.iter().map(|(name, _)| (*name).to_owned()).collect(),
        text: lines.collect(),
    }
}

fn search_results(query: &str) -> Result<Report, Failure> {
    let matches = search(query);
    if matches.is_empty() {
        let message = format!(
            "nothing in the manual matches {query:?}; try fewer words, or list the pages with: rqctl manual"
        );
        return Err(Failure::new(Exit::NotFound, message));
    }
    let mut text = String::new();
    for found in matches.iter().take(RESULTS_SHOWN) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(text, "{}: {}\n    {}", found.command(), found.heading, found.excerpt);
    }
    if let Some(others) = matches.get(RESULTS_SHOWN..).filter(|others| !others.is_empty()) {
        let _ = writeln!(text, "and {} more; -o yaml lists all", others.len());
    }
    let data = matches.iter().map(|found| {
        json!({ "name": found.name, "command": found.command(), "section": found.heading, "excerpt": found.excerpt })
    });
    let names = matches.iter().map(|found| found.name.to_owned()).collect();
    Ok(Report { data: data.collect(), names, text })
}
