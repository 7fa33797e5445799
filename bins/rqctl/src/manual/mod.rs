//! The manual and the runbooks, compiled into the program.
//!
//! `bins/rqctl/man` is a symbolic link to `man/`, so that the files are part of this package.

pub(crate) mod search;

use std::ffi::OsStr;

use clap::builder::{NonEmptyStringValueParser, PossibleValue, TypedValueParser};

/// Pairs each name with the text of its Markdown file.
macro_rules! documents {
    ($directory:literal: $($name:literal)*) => {
        [$(($name, include_str!(concat!("../../", $directory, "/", $name, ".md")))),*]
    };
}

/// The name and text of each page, in the order of the table of contents.
pub const PAGES: [(&str, &str); 45] = documents! { "man":
    "install"
    "tutorial"
    "connecting"
    "transactions"
    "consistency"
    "sql"
    "shell"
    "schema"
    "large-tables"
    "rows"
    "production"
    "configuration"
    "proxies"
    "security"
    "backups"
    "archive"
    "encryption"
    "monitoring"
    "operation"
    "console"
    "nodes"
    "databases"
    "troubleshooting"
    "recovery"
    "history"
    "diff"
    "mount"
    "apps"
    "compose"
    "hosting"
    "watch"
    "kubernetes"
    "discovery"
    "changes"
    "multi-region"
    "local-reads"
    "differences"
    "http-api"
    "hrana"
    "rqctl"
    "limits"
    "stores"
    "architecture"
    "performance"
    "changelog"
};

/// The name and text of each runbook, emergencies first.
pub const RUNBOOKS: [(&str, &str); 20] = documents! { "man/runbooks":
    "lost-node"
    "lost-quorum"
    "lost-quorum-containers"
    "lost-cluster"
    "lost-key"
    "damaged-file"
    "roll-back"
    "full-disk"
    "split-network"
    "two-clusters"
    "app-down"
    "stuck-mount"
    "after-an-incident"
    "upgrade"
    "app-upgrade"
    "certificates"
    "new-cluster"
    "from-rqlite"
    "from-sqlite"
    "from-litestream"
};

/// The names that `rqctl runbook` accepts.
pub(crate) fn runbook_names() -> impl Iterator<Item = &'static str> {
    RUNBOOKS.into_iter().map(|(name, _)| name)
}

/// The heading in the first line of a page or runbook.
pub(crate) fn title(text: &str) -> &str {
    text.lines().next().unwrap_or_default().trim_start_matches("# ")
}

/// Parses an argument of `rqctl manual`: accepts any word, and offers the page names for completion.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageOrWord;

impl TypedValueParser for PageOrWord {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        NonEmptyStringValueParser::new().parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(PAGES.iter().map(|(name, _)| PossibleValue::new(*name))))
    }
}
