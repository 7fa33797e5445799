//! The earlier releases to which a node can keep a downgrade possible (`-stay-compatible`).
//!
//! Such a node announces only the apply rules of that release, so the cluster does not switch to
//! newer ones. Anything else that the release would misread must check
//! [`Options::compatible_with`](crate::Options::compatible_with) before it is stored.
//!
//! | release | held back besides the apply rules |
//! |---|---|
//! | 0.7 | cancelled writes, which it would take for entries that have failed on every node |
//! | 0.8 to 0.10 | nothing |
//!
//! The files and the archive have the formats of 0.7, apart from fields that older releases ignore.

use std::{fmt, str::FromStr};

/// An earlier release that can still open everything that this node stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompatibleRelease {
    name: &'static str,
    /// The newest apply rules that the release supports.
    pub(crate) rules: u32,
    /// Whether the release understands that a running write was cancelled.
    pub(crate) knows_cancels: bool,
}

const RELEASES: [CompatibleRelease; 4] = [
    CompatibleRelease { name: "0.7", rules: rq_sqlite::RULES_8, knows_cancels: false },
    CompatibleRelease { name: "0.8", rules: rq_sqlite::RULES_9, knows_cancels: true },
    CompatibleRelease { name: "0.9", rules: rq_sqlite::RULES_10, knows_cancels: true },
    CompatibleRelease { name: "0.10", rules: rq_sqlite::RULES_10, knows_cancels: true },
];

impl CompatibleRelease {
    /// Checks that a cluster with these apply rules can still be downgraded to the release.
    ///
    /// # Errors
    /// The cluster has switched to newer rules; the message says what to do.
    pub(crate) fn check_rules(self, rules: u32) -> Result<(), String> {
        if rules <= self.rules {
            return Ok(());
        }
        Err(format!(
            "-stay-compatible {self} is no longer possible: the cluster has switched to apply rules \
             {rules}, which {self} does not support. Start this node without that flag. To return to \
             {self}, restore a backup into a new cluster: rqctl runbook upgrade"
        ))
    }
}

impl FromStr for CompatibleRelease {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.strip_suffix(".0").unwrap_or(text);
        RELEASES.into_iter().find(|release| release.name == name).ok_or_else(|| {
            let names = RELEASES.map(|release| release.name).join(", ");
            format!("this version can stay compatible only with one of {names}")
        })
    }
}

impl fmt::Display for CompatibleRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_supported_releases_are_accepted() {
        let accepted =
            [("0.7", 8), ("0.7.0", 8), ("0.8", 9), ("0.9.0", 10), ("0.10", 10), ("0.10.0", 10)];
        for (text, rules) in accepted {
            assert_eq!(text.parse::<CompatibleRelease>().unwrap().rules, rules);
        }
        for text in ["0.6", "0.1", "0.11", "0.70", "7", "true", "0.7.", ".0"] {
            let error = text.parse::<CompatibleRelease>().unwrap_err();
            assert!(error.ends_with("only with one of 0.7, 0.8, 0.9, 0.10"), "{error}");
        }
    }
}
