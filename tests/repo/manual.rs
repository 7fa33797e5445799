//! Checks the manual without starting a node: its contents, links and layout, and `rqctl manual`.

use std::{collections::BTreeSet, path::Path};

use rq_tests::{
    binaries::{rqctl, workspace_root},
    manual::{blocks, documents, read},
};
use rqctl::manual::{PAGES, RUNBOOKS};

use crate::deadline;

/// The lines of a document outside its code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    text.split("```").step_by(2).flat_map(str::lines)
}

/// The fragment with which GitHub links to a heading.
fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches(['#', ' ']).to_lowercase();
    text.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-")
}

/// Runs `rqctl`, and returns its exit code and standard output.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = deadline::command(rqctl()).args(arguments).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn every_document_is_built_in_and_listed() {
    let mut built_in = BTreeSet::from(["README.md", "man/README.md"].map(str::to_owned));
    let pages = PAGES.iter().map(|(name, _)| format!("{name}.md"));
    for file in pages.chain(RUNBOOKS.iter().map(|(name, _)| format!("runbooks/{name}.md"))) {
        assert!(read("man/README.md").contains(&format!("]({file})")), "{file}");
        built_in.insert(format!("man/{file}"));
    }
    assert_eq!(built_in, documents().into_iter().collect());
}

#[test]
fn links_lead_to_files_and_headings() {
    let mut broken = Vec::new();
    for path in documents() {
        let text = read(&path);
        let links = prose(&text).flat_map(|line| line.split("](").skip(1));
        for link in links.filter_map(|rest| rest.split(')').next()).filter(|it| !it.contains("://"))
        {
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let source = Path::new(&path);
            let target =
                if file.is_empty() { source.to_owned() } else { source.with_file_name(file) };
            let has_heading = || {
                let text = read(target.to_str().unwrap());
                prose(&text).any(|line| line.starts_with('#') && anchor(line) == fragment)
            };
            if !workspace_root().join(&target).exists() || !fragment.is_empty() && !has_heading() {
                broken.push(format!("{path}: {link}"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn prose_is_wrapped_and_examples_use_only_the_supported_placeholder() {
    for path in documents() {
        let text = read(&path);
        // Table rows and links cannot be wrapped.
        for line in prose(&text).filter(|line| !line.starts_with('|') && !line.contains("](")) {
            assert!(line.chars().count() <= 100, "{path}: {line}");
        }
        for line in blocks(&text, "console").concat() {
            assert!(line != "..." && !line.contains("[..]"), "{path}: {line}");
        }
    }
}

#[test]
fn rqctl_lists_and_searches_the_manual() {
    assert_eq!(run(&["manual"]).1.lines().count(), PAGES.len());
    assert_eq!(run(&["help", "manual", "sql"]), run(&["manual", "sql"]));
    for (words, first_line) in [
        (&["manual", "restore"][..], "rqctl manual backups: Backup and restore"),
        (&["manual", "migration"], "rqctl manual schema: "),
        (&["manual", "rolling restart"], "rqctl manual nodes: Rolling restart"),
        (&["manual", "PITR"], "rqctl manual archive: Point-in-time recovery"),
        (&["manual", "certificate", "rotation"], "rqctl runbook certificates: "),
    ] {
        let (code, results) = run(words);
        assert!(code == 0 && results.starts_with(first_line), "{words:?}: {results}");
    }
    let results: serde_json::Value =
        serde_json::from_str(&run(&["manual", "PITR", "-o", "json"]).1).unwrap();
    assert_eq!(results[0]["command"], "rqctl manual archive");
    assert_eq!(run(&["manual", "xyzzy"]), (9, String::new()));
}

#[test]
fn ci_runs_the_test_command_of_the_readme() {
    let lines = blocks(&read("README.md"), "sh").concat();
    assert_eq!(lines.iter().filter(|line| line.starts_with("cargo test")).count(), 1);
    assert!(read(".ci/run").contains("'/^cargo test/p' README.md"));
}
