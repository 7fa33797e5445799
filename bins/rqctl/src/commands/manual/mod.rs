//! `manual` and `runbook`: list, show and search the built-in documentation.

mod names;

use std::fmt::Write as _;

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report},
    terminal::warn,
};
use serde_json::json;

use self::names::{ClusterNames, names_default_service};
use crate::manual::{PAGES, RUNBOOKS, search::search, title};

/// The number of search results in the output for people. The other formats have all results.
const RESULTS_SHOWN: usize = 8;

/// The runbook that does not apply to the packages' services.
const CONTAINERS: &str = "lost-quorum-containers";

/// Lists the pages, shows the page that `words` names, or searches for `words`.
pub(super) fn manual(context: &Context, words: &[String]) -> Result<(), Failure> {
    let query = words.join(" ");
    let report = match page(&PAGES, &query) {
        Some(page) => page,
        None if words.is_empty() => list(&PAGES),
        None => search_results(&query)?,
    };
    context.print(&report)
}

/// Shows a runbook, or lists them all.
pub(super) fn runbook(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    let Some(mut report) = name.and_then(|name| page(&RUNBOOKS, name)) else {
        return context.print(&list(&RUNBOOKS));
    };

    // An unusable profile must not withhold a runbook in an emergency.
    let settings = context.settings().inspect_err(|failure| warn(&failure.message));
    let names = settings.ok().and_then(|settings| ClusterNames::find(&settings));
    let is_for_hosts =
        RUNBOOKS.iter().any(|(name, _)| *name == report.names[0] && *name != CONTAINERS);
    if is_for_hosts && let Some(text) = names.and_then(|names| names.adapt(&report.text)) {
        report.data["text"] = json!(text);
        report.text = text;
    } else if is_for_hosts
        && names_default_service(&report.text)
        && context.global.output == Format::Table
    {
        context.say(&format!(
            "No instance was found beside the profile's CA file, so this runbook has the default names: the service \
             rqd and its paths. For an instance, run: rqctl runbook {} --profile NAME\n",
            report.names[0]
        ));
    }
    context.print(&report)
}

fn page(documents: &[(&str, &str)], wanted: &str) -> Option<Report> {
    let &(name, text) = documents.iter().find(|(name, _)| *name == wanted)?;
    let data = json!({ "name": name, "title": title(text), "text": text });
    Some(Report { data, names: vec![name.to_owned()], text: text.to_owned() })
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
