//! Full-text search of the manual and the runbooks.
//!
//! A section matches if every word of the query starts a word in it. Case and punctuation are ignored, so `split-brain`
//! finds "split brain", and `backup` finds "backups".

use std::cmp::Reverse;

use super::{PAGES, RUNBOOKS};

/// The maximum length of an excerpt, in characters.
const EXCERPT_CHARS: usize = 90;

/// The number of words that an excerpt shows before the first match.
const CONTEXT_WORDS: usize = 5;

/// The best-matching section of a page or runbook.
#[derive(Debug)]
pub(crate) struct SectionMatch {
    /// The subcommand that shows the document: `manual` or `runbook`.
    subcommand: &'static str,
    /// The name of the document.
    pub(crate) name: &'static str,
    /// The heading of the section, or the title for a document's introduction.
    pub(crate) heading: &'static str,
    /// One line of the section, around the first match.
    pub(crate) excerpt: String,
    relevance: Relevance,
}

impl SectionMatch {
    /// The command line that shows the document.
    pub(crate) fn command(&self) -> String {
        format!("rqctl {} {}", self.subcommand, self.name)
    }
}

/// How well a section matches. Earlier fields take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Relevance {
    /// The words are the document's name.
    is_name: bool,
    /// All words are in the document's title or name.
    in_title: bool,
    /// All words are in the section's heading.
    in_heading: bool,
    /// How often the words appear together and in order: in the section, or for a title match in the document.
    phrases: usize,
}

/// A heading and the plain text below it, up to the next heading of any level.
struct Section {
    heading: &'static str,
    body: String,
}

/// Returns the best section of each document that matches `query`, most relevant first.
pub(crate) fn search(query: &str) -> Vec<SectionMatch> {
    let terms: Vec<_> =
        query.split_whitespace().map(normalize).filter(|term| !term.is_empty()).collect();
    if terms.is_empty() {
        return Vec::new();
    }
    let pages = PAGES.iter().map(|document| ("manual", document));
    let runbooks = RUNBOOKS.iter().map(|document| ("runbook", document));
    let mut matches: Vec<_> = pages
        .chain(runbooks)
        .filter_map(|(subcommand, &(name, text))| {
            let (section, relevance) = best_section(name, text, &terms)?;
            // If the title matches, the opening sentence says more than a passing mention would.
            let excerpt =
                if relevance.in_title { opening(text) } else { excerpt(&section.body, &terms) };
            let heading = section.heading;
            Some(SectionMatch { subcommand, name, heading, excerpt, relevance })
        })
        .collect();
    matches.sort_by_key(|found| Reverse(found.relevance));
    matches
}

/// The first line of prose in a document, which may follow several headings.
fn opening(text: &'static str) -> String {
    let first = sections(text).into_iter().find(|section| !section.body.trim().is_empty());
    first.map(|section| excerpt(&section.body, &[])).unwrap_or_default()
}

fn best_section(name: &str, text: &'static str, terms: &[String]) -> Option<(Section, Relevance)> {
    let has_all_terms = |text: &str| terms.iter().all(|term| text.contains(term));
    let phrase = terms.concat();
    let candidates = sections(text).into_iter().enumerate().filter_map(|(index, section)| {
        let heading = normalize(section.heading);
        let content = heading.clone() + &normalize(&section.body);
        let in_title = index == 0 && has_all_terms(&(normalize(name) + &heading));
        let counted = if in_title { &normalize(text) } else { &content };
        let phrases = counted.matches(&phrase).count();
        let relevance = Relevance {
            is_name: normalize(name) == phrase,
            in_title,
            in_heading: has_all_terms(&heading),
            phrases,
        };
        (in_title || has_all_terms(&content)).then_some((section, relevance))
    });
    // Unlike `max_by_key`, this keeps the first of several equal sections.
    candidates.min_by_key(|(_, relevance)| Reverse(*relevance))
}

/// Splits a document at its headings. Terminal sessions are left out, since they repeat the same commands on every page.
fn sections(text: &'static str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut code_language = None;
    for line in text.lines() {
        if let Some(language) = line.strip_prefix("```") {
            code_language = code_language.xor(Some(language));
        } else if code_language.is_none() && line.starts_with('#') {
            let heading = line.trim_start_matches(['#', ' ']);
            sections.push(Section { heading, body: String::new() });
        } else if let Some(section) = sections.last_mut()
            && code_language != Some("console")
            && !line.starts_with("|-")
            && !line.starts_with("<!--")
        {
            section.body.push_str(&without_markup(line));
            section.body.push(' ');
        }
    }
    sections
}

/// Removes link targets, emphasis and backticks from a line of Markdown.
fn without_markup(line: &str) -> String {
    let mut plain = String::new();
    let mut rest = line;
    while let Some((before, link)) = rest.split_once("](")
        && let Some((_target, after)) = link.split_once(')')
    {
        let (prose, label) = before.rsplit_once('[').unwrap_or((before, ""));
        plain.extend([prose, label]);
        rest = after;
    }
    plain.push_str(rest);
    plain.replace("**", "").replace('`', "")
}

/// Lowercases the words of a text and puts one space before each, so that a substring search finds word prefixes.
fn normalize(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.flat_map(|word| [" ", word]).collect::<String>().to_lowercase()
}

/// Cuts one line out of `body`, starting shortly before the phrase, or else before the first term that it contains.
fn excerpt(body: &str, terms: &[String]) -> String {
    let words: Vec<_> = body.split_whitespace().collect();
    let normalized: Vec<_> = words.iter().map(|word| normalize(word)).collect();
    let text = normalized.concat();
    let offset =
        text.find(&terms.concat()).or_else(|| terms.iter().find_map(|term| text.find(term)));
    let mut end = 0;
    let first_match = normalized.iter().position(|word| {
        end += word.len();
        end > offset.unwrap_or(0)
    });
    let start = first_match.unwrap_or(0).saturating_sub(CONTEXT_WORDS);
    let mut line = String::from(if start > 0 { "…" } else { "" });
    for word in &words[start..] {
        if line.chars().count() + word.chars().count() >= EXCERPT_CHARS {
            line.push_str(" …");
            break;
        }
        line.extend([" ", word]);
    }
    line.trim_start().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_terms_find_the_page_that_covers_them() {
        for (query, name) in [
            ("restore", "backups"),
            ("PITR", "archive"),
            ("point in time recovery", "archive"),
            ("disaster recovery", "recovery"),
            ("RPO", "architecture"),
            ("rto", "architecture"),
            ("failover", "transactions"),
            ("split-brain", "split-network"),
            ("replication lag", "monitoring"),
            ("latency", "performance"),
            ("throughput", "performance"),
            ("mTLS", "security"),
            ("certificate rotation", "security"),
            ("retention", "backups"),
            ("decommission", "nodes"),
            ("MinIO", "stores"),
            ("python", "connecting"),
            ("helm", "kubernetes"),
            ("nginx", "proxies"),
            ("migration", "from-sqlite"),
            ("migrations", "schema"),
            ("migration", "schema"),
            ("OpenAPI", "http-api"),
            ("patched", "sql"),
            ("CSV", "rows"),
            ("export", "rows"),
            ("slow query", "operation"),
            ("undo delete", "roll-back"),
            ("foreign keys", "sql"),
            ("lost-quorum", "lost-quorum"),
        ] {
            let names: Vec<_> = search(query).iter().map(|found| found.name).collect();
            assert!(names.iter().take(4).any(|found| *found == name), "{query}: {names:?}");
        }
    }

    #[test]
    fn every_word_must_match_the_start_of_a_word() {
        for query in ["restore xyzzy", "ecommission", "", "?!", "日本語"] {
            assert!(search(query).is_empty(), "{query}");
        }
    }

    #[test]
    fn headings_in_code_blocks_and_terminal_sessions_are_ignored() {
        let text = "# Title\nSee [the **page**](other.md).\n```sh\n# comment\n```\n## Next\n```console\n$ ls\n```\n";
        let found: Vec<_> = sections(text).into_iter().map(|it| (it.heading, it.body)).collect();
        assert_eq!(
            found,
            [("Title", "See the page. # comment ".to_owned()), ("Next", String::new())]
        );
    }

    #[test]
    fn an_excerpt_is_one_line_around_the_match() {
        let body = format!("{0} the Needle, {0}", "größe ".repeat(40));
        let line = excerpt(&body, &[normalize("needle")]);
        assert!(line.starts_with("… größe größe größe größe the Needle, größe"), "{line}");
        assert!(line.ends_with(" …") && line.chars().count() <= EXCERPT_CHARS + 2, "{line}");
        assert_eq!(opening("# Title\n\n## First\n\nText."), "Text.");
        assert_eq!(excerpt("", &[normalize("needle")]), "");
    }
}
