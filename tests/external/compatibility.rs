//! Everything that the last release offered still exists, and nothing optional has become required,
//! except for [`INTENDED_BREAKS`].
//!
//! Each part of the interface is read from the same files at the release's commit and in the working
//! tree. Only the JSON of `rqctl` needs the programs of the release. `.ci/semver` checks the API of
//! `rq-client`.

use std::{collections::BTreeSet, process::Command};

use rq_tests::binaries::workspace_root;

use crate::{Suite, clients::tool};

mod commands;
mod errors;
mod json;
mod metrics;
mod openapi;

/// The commit of the last release, 0.12.0. `.ci/semver` reads this line too.
const LAST_RELEASE: &str = "c01c8272c1c1e2392ff56a9e05957a896f8a5f10";

/// The changes that break users of the last release on purpose, as these tests report them. Each
/// has an upgrade step in the changelog.
const INTENDED_BREAKS: &[&str] = &["missing: rqd, environment variable RQ_ARCHIVE_HEARTBEAT"];

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let suite = |name: &'static str, run: fn()| Suite { name, need: need_history, run };
    vec![
        suite("compatibility::commands_and_flags", || assert_compatible(&MAN_PAGES)),
        suite("compatibility::aliases", || assert_compatible(&ALIASES)),
        suite("compatibility::dot_commands", || assert_compatible(&DOT_COMMANDS)),
        suite("compatibility::metrics", || assert_compatible(&METRICS)),
        suite("compatibility::metrics_of_rqctl", || assert_compatible(&TOOL_METRICS)),
        suite("compatibility::openapi", || assert_compatible(&OPENAPI)),
        suite("compatibility::error_codes", || assert_compatible(&ERROR_CODES)),
        suite("compatibility::exit_codes", || assert_compatible(&EXIT_CODES)),
        Suite {
            name: "compatibility::json_of_rqctl",
            need: json::need,
            run: json::keys_and_exit_codes_are_kept,
        },
        suite("compatibility::breaking_changes_are_detected", breaking_changes_are_detected),
    ]
}

/// A part of the interface, and where it is defined.
struct Part {
    /// The files, as pathspecs of Git.
    files: &'static [&'static str],
    /// An extended regular expression that selects lines of those files.
    lines: &'static str,
    parse: fn(&str) -> Interface,
}

/// `tests/repo/generated.rs` ensures that the man pages match the programs.
const MAN_PAGES: Part = Part { files: &["man/*.1"], lines: "^", parse: commands::parse_man_pages };

const ALIASES: Part = Part {
    files: &["bins/*.rs", "crates/*.rs", ":!crates/xtask"],
    lines: r"^ *(#\[(arg|command|value)\(.*)?(visible_)?(short_)?alias(es)? = ",
    parse: commands::parse_aliases,
};

const DOT_COMMANDS: Part = Part {
    files: &["bins/rqsh/*/table.rs"],
    lines: r#"^    [A-Za-z]+ "[^"]+".* \(""#,
    parse: commands::parse_dot_commands,
};

const METRICS: Part = Part {
    files: &["*/observe/catalog.rs", "*/observe/collect.rs"],
    lines: "^",
    parse: metrics::parse,
};

/// The metrics of the watcher, and of the jobs that run from cron.
const TOOL_METRICS: Part = Part {
    files: &[
        "*/commands/archive/watch/metrics.rs",
        "*/commands/backup/job.rs",
        "*/commands/batch/mod.rs",
        "crates/tools/*/cron.rs",
        "*/commands/shrink/mod.rs",
    ],
    lines: "^",
    parse: metrics::parse_tools,
};

const OPENAPI: Part =
    Part { files: &["*/handlers/openapi.json"], lines: "^", parse: openapi::parse };

const ERROR_CODES: Part = Part {
    files: &["*/rq-api/src/error.rs"],
    lines: r#"^    [A-Za-z]+ "[a-z_]+" [0-9]"#,
    parse: errors::parse_error_codes,
};

const EXIT_CODES: Part =
    Part { files: &["*/rq-terminal/src/failure.rs"], lines: "^", parse: errors::parse_exit_codes };

impl Part {
    /// Returns the selected lines at a commit, or else in the working tree.
    fn read(&self, commit: Option<&str>) -> String {
        let mut git = Command::new("git");
        git.args(["grep", "-h", "--no-line-number", "--no-color", "-E", self.lines]);
        git.args(commit).arg("--").args(self.files).current_dir(workspace_root());
        let output = git.output().unwrap();
        assert!(
            output.status.success(),
            "{git:?} found nothing. If the definitions have moved, add their new place to \
             tests/external/compatibility.rs. {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }
}

/// One version of a part of the interface, in phrases that can be compared and printed.
#[derive(Default)]
struct Interface {
    /// What a user may rely on, such as `rqctl backup create --vacuum`.
    offers: BTreeSet<String>,
    /// What a user must supply or handle: an offer, and a phrase such as `requires --to`.
    demands: BTreeSet<(String, String)>,
}

impl Interface {
    fn offer(&mut self, offer: &str) {
        self.offers.insert(offer.to_owned());
    }

    fn demand(&mut self, offer: &str, demand: &str) {
        self.demands.insert((offer.to_owned(), demand.to_owned()));
    }

    /// Lists the changes in a later version that break the users of this one.
    fn breaking_changes(&self, later: &Self) -> Vec<String> {
        let mut changes = Vec::new();
        for offer in self.offers.difference(&later.offers) {
            changes.push(format!("missing: {offer}"));
        }
        for (offer, demand) in later.demands.difference(&self.demands) {
            // A new command or route may demand anything.
            if self.offers.contains(offer) {
                changes.push(format!("changed: {offer} {demand}"));
            }
        }
        changes
    }
}

/// Splits a text into identifiers. Some of the results are empty.
fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_')
}

fn need_history() -> Result<(), String> {
    let mut git = Command::new("git");
    git.args(["cat-file", "-e", LAST_RELEASE]).current_dir(workspace_root());
    tool(&mut git).map_err(|error| {
        format!("the Git history lacks the last release; run git fetch --unshallow ({error})")
    })
}

fn unintended(mut changes: Vec<String>) -> Vec<String> {
    changes.retain(|change| !INTENDED_BREAKS.contains(&change.as_str()));
    changes
}

fn assert_compatible(part: &Part) {
    let released = (part.parse)(&part.read(Some(LAST_RELEASE)));
    let current = (part.parse)(&part.read(None));
    let changes = unintended(released.breaking_changes(&current));
    assert!(
        changes.is_empty(),
        "These changes in {:?} break users of the last release ({LAST_RELEASE}). Restore what is \
         missing, or list the change in INTENDED_BREAKS and its upgrade step in the changelog. If only \
         the form of the files has changed, adapt tests/external/compatibility.\n{}",
        part.files,
        changes.join("\n")
    );
}

/// Edits of the release's files: the part, a text, its replacement, and a change that is reported.
#[rustfmt::skip]
const BREAKING_EDITS: &[(&Part, &str, &str, &str)] = &[
    (&MAN_PAGES, "rqctl backup pin", "rqctl backup keep", "missing: rqctl backup pin"),
    (&MAN_PAGES, r"\-\-vacuum", r"\-\-compact", "missing: rqctl backup create --vacuum"),
    (&MAN_PAGES, r"\-node\-id", r"\-name", "missing: rqd -node-id"),
    (&MAN_PAGES, r"\fB\-1\fR, ", "", "missing: rqsh --transaction, short form -1"),
    (&MAN_PAGES, "\nzstd: ", "\nlz4: ", "missing: rqctl backup create --compress, value zstd"),
    (&MAN_PAGES, r"[=\fI<bool>\fR]", " <bool>", "missing: rqd -fk without a value"),
    (&MAN_PAGES, "RQSH_PAGER", "PAGER", "missing: rqsh, environment variable RQSH_PAGER"),
    (&MAN_PAGES, r"[\fINODE\fR]", "<NODE>", "changed: rqctl demo start requires argument 1"),
    (&MAN_PAGES, "rqctl node list", "rqctl node list --all", "changed: rqctl node list requires --all"),
    (&ALIASES, r#""lines""#, r#""rows""#, "missing: alias lines (definition 1)"),
    (&DOT_COMMANDS, r#" or "quit""#, "", "missing: rqsh .quit"),
    (&DOT_COMMANDS, " [--indent]", "", "missing: rqsh .schema --indent"),
    (&METRICS, r#""rq_ready""#, r#""rq_up""#, "missing: rq_ready of type Gauge"),
    (&METRICS, r#"Gauge "rq_ready""#, r#"Counter "rq_ready""#, "missing: rq_ready of type Gauge"),
    (&METRICS, r#"("kind", "#, r#"("type", "#, "missing: rq_impaired, label kind"),
    (&METRICS, r#"("host", "#, r#"("machine", "#, "missing: rq_mount_slow, label host"),
    (&TOOL_METRICS, r#""size_bytes""#, r#""bytes""#, "missing: metric size_bytes (definition 1)"),
    (&TOOL_METRICS, r#""lag_seconds""#, r#""lag""#, "missing: metric lag_seconds (definition 1)"),
    (&TOOL_METRICS, r#""rq_batch""#, r#""rq_job""#, "missing: prefix rq_batch"),
    (&TOOL_METRICS, r#"("destination", "#, r#"("to", "#, "missing: label destination"),
    (&ERROR_CODES, r#""overloaded""#, r#""busy""#, r#"missing: error "overloaded", NotDone, retryable: true"#),
    (&ERROR_CODES, "507 NotDone true", "507 NotDone false", r#"missing: error "disk_full", NotDone, retryable: true"#),
    (&EXIT_CODES, "Locked = 10", "Locked = 14", "missing: exit code 10 for Locked"),
    (&EXIT_CODES, "| Code::DiskFull\n", "\n", "missing: exit code NotReady for the error DiskFull"),
    (&OPENAPI, r#""/db/execute""#, r#""/db/write""#, "missing: POST /db/execute"),
    (&OPENAPI, r#""post":"#, r#""put":"#, "missing: POST /db/execute"),
    (&OPENAPI, r#"Id": "execute""#, r#"Id": "write""#, r#"missing: POST /db/execute, operation ID "execute""#),
    (&OPENAPI, r#""name": "queue""#, r#""name": "later""#, "missing: POST /db/execute, query parameter queue"),
    (&OPENAPI, r#""name": "queue""#, r#""name": "queue", "required": true"#, "changed: POST /db/execute requires the query parameter queue"),
    (&OPENAPI, r#""200""#, r#""201""#, "missing: POST /db/execute, response 200"),
    (&OPENAPI, r#""rows_affected""#, r#""changes""#, "missing: POST /db/execute, response 200 application/json $.results[].rows_affected"),
    (&OPENAPI, r#""integer""#, r#""string""#, r#"missing: POST /db/execute, response 200 application/json $.results[].rows_affected of type "integer""#),
];

fn breaking_changes_are_detected() {
    for &(part, text, replacement, expected) in BREAKING_EDITS {
        let released = part.read(Some(LAST_RELEASE));
        let edited = released.replace(text, replacement);
        let changes = (part.parse)(&released).breaking_changes(&(part.parse)(&edited));
        assert!(
            changes.iter().any(|change| change == expected),
            "replacing {text:?} with {replacement:?} is not reported as {expected:?}: {changes:#?}"
        );
    }
}
