//! The earlier releases to which a node can keep a downgrade possible (`-stay-compatible`).
//!
//! Such a node announces only the apply rules of that release, so the cluster does not switch to
//! newer ones. Anything else that the release would misread must check
//! [`Options::compatible_with`](crate::Options::compatible_with) before it is stored.
//!
//! | release | held back besides the apply rules |
//! |---|---|
//! | 0.7 | cancelled writes, which it would take for entries that have failed on every node |
//!
//! The files and the archive of 0.8 have the formats of 0.7, apart from fields that 0.7 ignores.

use std::{fmt, str::FromStr};

/// An earlier release that can still open everything that this node stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompatibleRelease {
    name: &'static str,
    /// The newest apply rules that the release supports.
    pub(crate) rules: u32,
}

const PREVIOUS_RELEASE: CompatibleRelease =
    CompatibleRelease { name: "0.7", rules: rq_sqlite::RULES_8 };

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
        if text.strip_suffix(".0").unwrap_or(text) == PREVIOUS_RELEASE.name {
            Ok(PREVIOUS_RELEASE)
        } else {
            Err(format!("this version can stay compatible only with {PREVIOUS_RELEASE}"))
        }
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
    fn only_the_previous_release_is_accepted() {
        for text in ["0.7", "0.7.0"] {
            assert_eq!(text.parse(), Ok(PREVIOUS_RELEASE));
        }
        for text in ["0.6", "0.8", "0.70", "7", "true", "0.7.", ".0"] {
            assert!(text.parse::<CompatibleRelease>().unwrap_err().ends_with("only with 0.7"));
        }
    }
}
