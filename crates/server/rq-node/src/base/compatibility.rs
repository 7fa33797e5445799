//! The one earlier release with which this node can share a cluster, and `-stay-compatible`.
//!
//! A node applies the entries of all apply rules, because any release may have written its log. It
//! proposes entries only under [`PREVIOUS_RULES`] or newer ones. So it must not lead an older
//! program, and it calls the previous release only if no member is recorded with older rules.
//!
//! With `-stay-compatible`, a node announces only the apply rules of the previous release, so the
//! cluster does not switch to newer ones. Anything else that the release would misread must check
//! [`Options::compatible_with`](crate::Options::compatible_with) before it is stored. At present
//! there is no such thing: the files and the archive differ only in fields that it ignores.

use std::{fmt, str::FromStr};

use rq_text::peer::{PeerErrorKind, PeerFailure};

/// The name of the previous release.
const PREVIOUS_RELEASE: &str = "0.12";

/// The newest apply rules of the previous release.
pub(crate) const PREVIOUS_RULES: u32 = rq_sqlite::RULES_11;

/// The refusal to call a peer of the previous release, while `lagging_member` is recorded with rules
/// older than [`PREVIOUS_RULES`]. That peer may keep the older rules, which this release cannot write.
pub(crate) fn incomplete_upgrade(lagging_member: &str) -> PeerFailure {
    let message = format!(
        "the peer runs {PREVIOUS_RELEASE}, but node {lagging_member} has not completed its upgrade to \
         that release, so a rolling upgrade to this release is not possible. Either run \
         {PREVIOUS_RELEASE} without -stay-compatible on all members first, or take a backup, stop \
         all nodes and upgrade them together: rqctl runbook upgrade"
    );
    PeerFailure::new(message, &[PeerErrorKind::Version])
}

/// The previous release, as the value of `-stay-compatible`. It can open everything that this node stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompatibleRelease;

impl CompatibleRelease {
    /// Checks that a cluster with these apply rules can still be downgraded to the release.
    ///
    /// # Errors
    /// The cluster has switched to newer rules; the message says what to do.
    pub(crate) fn check_rules(self, rules: u32) -> Result<(), String> {
        if rules <= PREVIOUS_RULES {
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
        if text.strip_suffix(".0").unwrap_or(text) == PREVIOUS_RELEASE {
            return Ok(Self);
        }
        Err(format!(
            "this release can stay compatible only with {PREVIOUS_RELEASE}. If the cluster runs with \
             an older value, first remove the flag under {PREVIOUS_RELEASE}, and restart the nodes one \
             at a time: rqctl runbook upgrade"
        ))
    }
}

impl fmt::Display for CompatibleRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(PREVIOUS_RELEASE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_previous_release_is_accepted() {
        assert_eq!(rq_api::status::Release::PREVIOUS.to_string(), PREVIOUS_RELEASE);
        for text in ["0.12", "0.12.0"] {
            assert_eq!(text.parse::<CompatibleRelease>().unwrap().to_string(), "0.12");
        }
        for text in ["0.11", "0.11.0", "0.9", "0.1", "0.13", "0.120", "12", "true", "0.12.", ".0"] {
            let error = text.parse::<CompatibleRelease>().unwrap_err();
            assert!(error.contains("only with 0.12"), "{error}");
        }
    }
}
