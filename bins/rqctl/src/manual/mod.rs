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
pub const PAGES: [(&str, &str); 51] = documents! { "man":
    "install"
    "tutorial"
    "connecting"
    "production"
    "history"
    "schema"
    "diff"
    "rows"
    "large-tables"
    "changes"
    "local-reads"
    "backups"
    "archive"
    "stores"
    "encryption"
    "watch"
    "recovery"
    "troubleshooting"
    "operation"
    "monitoring"
    "security"
    "proxies"
    "clusters"
    "automation"
    "kubernetes"
    "multi-region"
    "discovery"
    "apps"
    "compose"
    "mount"
    "hosting"
    "architecture"
    "transactions"
    "consistency"
    "http-api"
    "hrana"
    "backup-api"
    "sql"
    "shell"
    "rqctl"
    "rehearse"
    "configuration"
    "console"
    "limits"
    "long-writes"
    "history-limits"
    "backup-details"
    "watch-limits"
    "differences"
    "performance"
    "changelog"
};

/// The name and text of each runbook, emergencies first.
pub const RUNBOOKS: [(&str, &str); 22] = documents! { "man/runbooks":
    "lost-node"
    "lost-quorum"
    "lost-quorum-containers"
    "lost-cluster"
    "lost-key"
    "damaged-file"
    "roll-back"
    "migration"
    "full-disk"
    "split-network"
    "two-clusters"
    "app-down"
    "stuck-mount"
    "nightly-backup"
    "upgrade"
    "app-upgrade"
    "certificates"
    "replace-disk"
    "new-cluster"
    "from-rqlite"
    "from-sqlite"
    "from-litestream"
};

/// The page names of earlier releases, each with the page or runbook that now has its content.
pub(crate) const FORMER_PAGES: [(&str, &str); 8] = [
    ("clients", "connecting"),
    ("durability", "architecture"),
    ("measuring", "performance"),
    ("migration", "from-sqlite"),
    ("orms", "connecting"),
    ("reading", "consistency"),
    ("runbooks", "recovery"),
    ("upgrades", "upgrade"),
];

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
