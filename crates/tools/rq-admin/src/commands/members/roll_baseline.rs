//! The state of a cluster before `node roll`, with which the roll compares each later state.
//!
//! The command that continues a stopped roll carries the baseline as text. Otherwise the damage
//! that stopped the roll would count as normal, and each continuation would damage one more node.

use std::{
    collections::BTreeSet,
    fmt,
    hash::{DefaultHasher, Hasher as _},
};

use rq_client::Client;
use rq_health::Cluster;
use rq_terminal::failure::{Exit, Failure};

use super::roll_findings::{self, Finding};

/// The number of hexadecimal digits in the fingerprint of a finding.
const FINGERPRINT_DIGITS: usize = 6;

/// The fingerprints of the findings before a roll.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Baseline(BTreeSet<String>);

impl Baseline {
    /// The baseline of a roll that begins now.
    pub(super) async fn collect(client: &Client, cluster: &Cluster) -> Self {
        Self::of(&roll_findings::collect(client, cluster).await)
    }

    pub(super) fn of(findings: &[Finding]) -> Self {
        Self(findings.iter().map(|finding| fingerprint(&finding.identity)).collect())
    }

    /// Parses the value of `--baseline`.
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        let is_hexadecimal = text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        if text.is_empty() || !is_hexadecimal || !text.len().is_multiple_of(FINGERPRINT_DIGITS) {
            let message = "invalid --baseline: copy it from the command that the stopped roll has \
                           printed, or omit it to compare with the present state";
            return Err(Failure::new(Exit::Usage, message));
        }
        let starts = (0..text.len()).step_by(FINGERPRINT_DIGITS);
        Ok(Self(starts.map(|start| text[start..start + FINGERPRINT_DIGITS].to_owned()).collect()))
    }

    /// Whether a finding makes the cluster worse. No state of a node is worse than being down.
    pub(super) fn is_worsened_by(&self, finding: &Finding) -> bool {
        let existed = |finding: &Finding| self.0.contains(&fingerprint(&finding.identity));
        let was_down =
            finding.node.as_ref().is_some_and(|id| existed(&Finding::without_status(id)));
        !existed(finding) && !was_down && !self.explains(finding)
    }

    /// Whether the cause of a finding existed before the roll.
    pub(super) fn explains(&self, finding: &Finding) -> bool {
        finding.cause.is_some_and(|cause| self.0.contains(&fingerprint(cause)))
    }
}

impl fmt::Display for Baseline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|fingerprint| f.write_str(fingerprint))
    }
}

/// Another build of `rqctl` may compute other fingerprints, which only makes its roll stop.
fn fingerprint(identity: &str) -> String {
    let mut hasher = DefaultHasher::new();
    hasher.write(identity.as_bytes());
    format!("{:016x}", hasher.finish())[..FINGERPRINT_DIGITS].to_owned()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rq_api::nodes::{Contact, Node};
    use rq_health::{
        Impairment, ImpairmentKind, Member, MemberStatus,
        store_failures::{ARCHIVE_INACCESSIBLE, ARCHIVING_FAILS, BACKUPS_INACCESSIBLE},
        warnings::{ReportedWarning, WarningKind},
    };

    use super::{super::roll_findings::from_status, *};

    type Change = fn(&mut [MemberStatus; 3]);

    /// The findings of a cluster in which node b lags, has a warning and has other settings.
    fn findings(change: Change) -> Vec<Finding> {
        let mut states = [9000, 2000, 9000].map(|applied_index| MemberStatus {
            applied_index,
            is_operational: true,
            makes_backups: true,
            ..MemberStatus::default()
        });
        states[1].warnings.push(no_users());
        impair(&mut states[1], ImpairmentKind::SettingsDiffer);
        change(&mut states);
        let members = ["a", "b", "c"].into_iter().zip(states).map(|(id, state)| {
            let (api_url, version, address, warning) = Default::default();
            let contact = Contact::Reached {
                api_url,
                version,
                is_leader: id == "a",
                elapsed: Duration::ZERO,
            };
            let node = Node { id: id.to_owned(), address, is_voter: true, contact, warning };
            Member { node, error_codes: None, state: Ok(state) }
        });
        from_status(&Cluster { members: members.collect() }, Vec::new())
    }

    fn no_users() -> ReportedWarning {
        let kind = WarningKind::OpenAddress;
        ReportedWarning { kind, text: "no users".to_owned() }
    }

    fn impair(state: &mut MemberStatus, kind: ImpairmentKind) {
        state.impairments.push(Impairment { kind, ..Impairment::default() });
    }

    #[test]
    fn only_new_problems_make_the_cluster_worse() {
        let baseline = Baseline::of(&findings(|_| {}));
        let cases: [(Change, Option<&str>); 9] = [
            (|states| states[1].applied_index = 3000, None),
            (|states| states[2].version = "rq 9".to_owned(), None),
            (|states| impair(&mut states[2], ImpairmentKind::Upgrading), None),
            (|states| impair(&mut states[2], ImpairmentKind::SettingsDiffer), None),
            (|states| states[2].applied_index = 2000, Some("health")),
            (|states| states[2].warnings.push(no_users()), Some("auth")),
            (|states| states[2].makes_backups = false, Some("backups")),
            (|states| impair(&mut states[2], ImpairmentKind::StoreFailing), Some("stores")),
            (|states| impair(&mut states[2], ImpairmentKind::Unknown), Some("health")),
        ];
        for (change, kind) in cases {
            let findings = findings(change);
            let new = findings.iter().find(|finding| baseline.is_worsened_by(finding));
            assert_eq!(new.map(|finding| finding.kind), kind, "{findings:?}");
        }
    }

    #[test]
    fn a_store_that_failed_for_the_leader_may_fail_for_a_restarted_node() {
        fn fail(state: &mut MemberStatus, subject: &str) {
            let (kind, message) = (ImpairmentKind::StoreFailing, format!("{subject}: cause"));
            state.impairments.push(Impairment { kind, message, ..Impairment::default() });
        }
        let archiving: Change = |states| fail(&mut states[0], ARCHIVING_FAILS);
        let archive_access: Change = |states| fail(&mut states[2], ARCHIVE_INACCESSIBLE);
        let backup_access: Change = |states| fail(&mut states[2], BACKUPS_INACCESSIBLE);
        for (before, after, is_worse) in [
            (archiving, archive_access, false),
            (archiving, backup_access, true),
            (archive_access, archiving, true),
        ] {
            let (baseline, after) = (Baseline::of(&findings(before)), findings(after));
            let new = after.iter().find(|finding| baseline.is_worsened_by(finding));
            assert_eq!(new.is_some(), is_worse, "{new:?}");
        }
    }

    #[test]
    fn a_baseline_is_read_from_its_text() {
        let baseline = Baseline::of(&findings(|_| {}));
        assert_eq!(Baseline::parse(&baseline.to_string()).unwrap(), baseline);
        for text in ["", "abc", "äöü", "abcdeg"] {
            assert_eq!(Baseline::parse(text).unwrap_err().exit, Exit::Usage);
        }
    }
}
