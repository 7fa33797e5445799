//! The one earlier release with which this node can share a cluster, and `-stay-compatible`.
//!
//! A node applies the entries of all apply rules, because any release may have written its log. It
//! proposes entries only under [`PREVIOUS_RULES`] or newer ones. So it must not lead an older
//! program, and it calls no peer that fails [`check_previous_release`].
//!
//! With `-stay-compatible`, a node announces only the apply rules of the previous release, so the
//! cluster does not switch to newer ones. Anything else that the release would misread must check
//! [`Options::compatible_with`](crate::Options::compatible_with) before it is stored. At present
//! there is no such thing: the files and the archive differ only in fields that it ignores.

use std::{fmt, str::FromStr};

use rq_text::peer::{PeerErrorKind, PeerFailure};

/// The name of the previous release.
const PREVIOUS_RELEASE: &str = "0.11";

/// The newest apply rules of the previous release.
pub(crate) const PREVIOUS_RULES: u32 = rq_sqlite::RULES_10;

/// The values of `-stay-compatible` that mean the previous release, because they name its apply rules.
const ACCEPTED_RELEASES: [&str; 3] = ["0.9", "0.10", PREVIOUS_RELEASE];

/// Checks that a peer with the previous version of the internode protocol may take part in a
/// rolling upgrade.
///
/// All earlier releases have that version, but only the previous one responds to a probe.
/// `lagging_member` is a member that is recorded with rules older than [`PREVIOUS_RULES`].
///
/// # Errors
/// The peer must not be called; the message says what to do.
pub(crate) fn check_previous_release(
    responds_to_probes: bool,
    lagging_member: Option<&str>,
) -> Result<(), PeerFailure> {
    let cause = match (responds_to_probes, lagging_member) {
        (true, None) => return Ok(()),
        (false, _) => format!("the peer runs a release older than {PREVIOUS_RELEASE}"),
        (true, Some(name)) => format!(
            "the peer runs {PREVIOUS_RELEASE}, but node {name} has not completed its upgrade to that release"
        ),
    };
    let message = format!(
        "{cause}, so a rolling upgrade to this release is not possible. Either run \
         {PREVIOUS_RELEASE} without -stay-compatible on all members first, or take a backup, stop \
         all nodes and upgrade them together: rqctl runbook upgrade"
    );
    Err(PeerFailure::new(message, &[PeerErrorKind::Version]))
}

/// The previous release, as the value of `-stay-compatible`. It can open everything that this node stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompatibleRelease {
    /// The release that the operator has named.
    named: &'static str,
}

impl CompatibleRelease {
    /// A notice for the operator, if the flag names another release than the one that it means.
    pub fn notice(self) -> Option<String> {
        (self.named != PREVIOUS_RELEASE).then(|| {
            format!(
                "-stay-compatible {} is read as {self}, the only release to which this one can be \
                 downgraded; change the value to {self}",
                self.named
            )
        })
    }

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
        let name = text.strip_suffix(".0").unwrap_or(text);
        match ACCEPTED_RELEASES.into_iter().find(|release| *release == name) {
            Some(named) => Ok(Self { named }),
            None => Err(format!(
                "this release can stay compatible only with {PREVIOUS_RELEASE}. If the cluster runs \
                 with an older value, first remove the flag under {PREVIOUS_RELEASE}, and restart the \
                 nodes one at a time: rqctl runbook upgrade"
            )),
        }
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
    fn only_the_releases_with_the_previous_rules_are_accepted() {
        for (text, has_notice) in
            [("0.9.0", true), ("0.10", true), ("0.11", false), ("0.11.0", false)]
        {
            let release: CompatibleRelease = text.parse().unwrap();
            assert_eq!(release.to_string(), "0.11");
            assert_eq!(release.notice().is_some(), has_notice, "{text}");
        }
        for text in ["0.8", "0.7.0", "0.1", "0.12", "0.110", "11", "true", "0.11.", ".0"] {
            let error = text.parse::<CompatibleRelease>().unwrap_err();
            assert!(error.contains("only with 0.11"), "{error}");
        }
    }

    #[test]
    fn only_a_completely_upgraded_cluster_of_the_previous_release_is_called() {
        assert_eq!(check_previous_release(true, None), Ok(()));
        for (responds, lagging, cause) in [
            (false, None, "older than 0.11"),
            (false, Some("b"), "older than 0.11"),
            (true, Some("b"), "node b has not completed"),
        ] {
            let failure = check_previous_release(responds, lagging).unwrap_err();
            assert!(failure.is(PeerErrorKind::Version));
            assert!(failure.text.contains(cause) && failure.text.contains("stop all nodes"));
        }
    }
}
