//! Summarizes the state of a cluster in one line, followed by its problems.

use rq_text::counted;
use serde::{Deserialize, Serialize};

use crate::{Cluster, Impairment, ImpairmentKind, Problem, blockers, details::Claim, problems};

/// The health of a cluster: `verdict` in `/status?members`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The state in a few words, such as "All is well".
    pub state: String,
    /// The leader, the voters, and how many may fail.
    pub detail: String,
    /// The state as a category.
    pub tone: Tone,
    /// The node ID of the leader.
    pub leader: Option<String>,
    /// The problems, most severe first.
    pub problems: Vec<Problem>,
}

/// The category of a [`Verdict`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// There are no problems.
    Good,
    /// Writes succeed, but there are problems.
    Warning,
    /// Writes fail, or the state is unknown.
    Bad,
}

impl Verdict {
    /// Judges a cluster. `more` are problems that the members' status does not show.
    pub fn of(cluster: &Cluster, more: Vec<Problem>) -> Self {
        let problems = [problems(cluster), more].concat();
        let Some(leader) = cluster.leader() else {
            return Self::without_leader("No leader", "writes are refused", problems);
        };
        let votes = cluster.votes_for_writes();
        // A node that is not ready cannot take over, so it does not add fault tolerance.
        let tolerance = match votes.spare().map(|_| cluster.tolerated_failures()) {
            None => format!("the quorum is {}", votes.needed()),
            Some(0) if votes.voters == 1 => "a single node".to_owned(),
            Some(0) => "cannot tolerate another failure".to_owned(),
            Some(spare) => format!("{spare} more may fail"),
        };
        let status = leader.state.as_ref().ok();
        let awaits_archive = status.is_some_and(|it| {
            let claim = it.details.archive.as_ref().and_then(|archive| archive.claim);
            (!it.is_operational && it.details.foreign_archive().is_some())
                || claim == Some(Claim::Refused)
        });
        let (state, tone) = match votes.spare() {
            None => ("Writes are blocked", Tone::Bad),
            Some(_) if cluster.refusal().is_some() || awaits_archive => {
                ("Writes are refused", Tone::Bad)
            }
            Some(_) if status.is_some_and(|it| it.blocked_reason().is_some()) => {
                ("Writes are blocked", Tone::Bad)
            }
            Some(_) if blockers::problem(cluster).is_some() => ("Writes are blocked", Tone::Bad),
            Some(_) if problems.is_empty() => ("All is well", Tone::Good),
            Some(_) => ("Available, with problems", Tone::Warning),
        };
        let id = &leader.node.id;
        let detail = format!(
            "node {id} is the leader, {} of {} reachable, {tolerance}",
            votes.reachable,
            counted(votes.voters, "voter")
        );
        Self { state: state.to_owned(), detail, tone, leader: Some(id.clone()), problems }
    }

    /// The verdict of a node that was removed, has excluded itself or waits for its cluster, and so cannot report on the others.
    pub fn of_outsider(node: &str, impairments: &[Impairment]) -> Option<Self> {
        let message_of =
            |kind| Some(&impairments.iter().find(|impairment| impairment.kind == kind)?.message);
        if let Some(reason) = message_of(ImpairmentKind::AwaitsCluster) {
            let problem = Problem::new(
                format!("node {node}: {reason}"),
                "connect to a node that has the data",
            );
            return Some(Self::without_leader("No leader", "writes are refused", vec![problem]));
        }
        let reason =
            message_of(ImpairmentKind::Removed).or_else(|| message_of(ImpairmentKind::Excluded))?;
        let problem = Problem::new(format!("node {node}: {reason}"), "connect to another node");
        Some(Self::without_leader(
            "The state of the cluster is unknown",
            "this node has left it",
            vec![problem],
        ))
    }

    fn without_leader(state: &str, detail: &str, problems: Vec<Problem>) -> Self {
        Self {
            state: state.to_owned(),
            detail: detail.to_owned(),
            tone: Tone::Bad,
            leader: None,
            problems,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use jiff::{SignedDuration, Timestamp};
    use rq_api::{
        nodes::{Contact, Node},
        status::{NOT_APPLIED, Release},
    };
    use serde_json::{Value, json};

    use super::*;
    use crate::{Member, MemberStatus};

    /// The verdict on nodes 1 to 3, as text. Node 1 leads, and the nodes in `changed` have `value` in their status.
    fn verdict(changed: &str, path: &str, value: &Value) -> String {
        let members = ["1", "2", "3"].map(|id| {
            let mut status = json!({
                "store": { "cluster_id": "c", "raft": { "applied_index": 5000 } },
                "archive": { "url": "it's here", "writing": id == "1" },
                "settings": { "encrypt-to": "key" },
            });
            if changed.contains(id) {
                *path.split('.').fold(&mut status, |part, key| &mut part[key]) = value.clone();
            }
            let contact = Contact::Reached {
                api_url: String::new(),
                version: String::new(),
                is_leader: id == "1",
                elapsed: Duration::ZERO,
            };
            let node = Node {
                id: id.to_owned(),
                address: String::new(),
                is_voter: true,
                contact,
                warning: String::new(),
            };
            Member { node, error_codes: None, state: Ok(MemberStatus::read(&status)) }
        });
        let Verdict { state, detail, problems, .. } =
            Verdict::of(&Cluster { members: members.into() }, Vec::new());
        problems.iter().fold(format!("{state}: {detail}"), |text, it| {
            format!("{text}\n{}: {}", it.what, it.advice)
        })
    }

    #[test]
    fn the_advice_follows_the_kind_whatever_the_message_says() {
        for (kind, expected) in [
            ("disk_full", "Writes are refused"),
            ("log_waits", "runbook full-disk"),
            ("damaged", "rqctl runbook damaged-file"),
            ("wal_held", "end that program's read transaction"),
            ("apply_stalled", "Writes are refused"),
            ("of_a_later_release", "see its log"),
        ] {
            for message in ["reworded", "the WAL of the archive's backup must be restarted"] {
                let details = json!([{ "kind": kind, "message": message }]);
                let verdict = verdict("1", "store.impairment_details", &details);
                assert!(verdict.contains(expected), "{details}: {verdict}");
            }
        }
    }

    #[test]
    fn the_remedy_of_a_node_becomes_the_advice() {
        let remedy = "To skip it: rqctl recover skip 7";
        let message = format!("entry 7{NOT_APPLIED}cause. {remedy}");
        let details = json!([{ "kind": "apply_stalled", "message": message, "remedy": remedy }]);
        let typed = verdict("3", "store.impairment_details", &details);
        assert!(typed.ends_with("cause: to skip it: rqctl recover skip 7"), "{typed}");
    }

    #[test]
    fn a_section_that_cannot_be_decoded_is_a_problem() {
        for path in [
            "mounts",
            "applications",
            "write_hold",
            "transactions.oldest",
            "catch_up",
            "mux",
            "mux.broken_links",
            "mux.tls.expires",
            "http.warnings",
            "store.impairments",
            "store.disk",
            "store.operational",
            "archive",
            "archive.error",
            "auto_backups.last_error",
            "followed_archive.error",
        ] {
            let verdict = verdict("1", path, &json!(-1));
            assert!(verdict.starts_with("Available, with problems"), "{path}: {verdict}");
            let section = path.split('.').next().unwrap();
            assert!(
                verdict
                    .contains(&format!("node 1: a part of its status cannot be read: {section}")),
                "{verdict}"
            );
        }
    }

    #[test]
    fn each_state_has_its_own_words() {
        let hours = |hours| json!(Timestamp::now() + SignedDuration::from_hours(hours));
        let foreign = json!({ "cluster": "lost", "index": 9, "term": 1 });
        let backup = json!({ "cluster": "lost", "index": 9, "url": "/b/db" });
        let distant = json!({ "members": {}, "warnings": [{ "kind": "rtt", "problem": "far", "advice": "move" }] });
        let details = "store.impairment_details";
        let impaired =
            |kind: &str, blocks: bool| json!([{ "kind": kind, "blocks_writes": blocks }]);
        let stalled = json!({ "apply": { "state": "cannot_apply", "reason": "stalled" } });
        let holder = json!({ "id": "7", "user": "bob", "node": "2", "age": 9, "holds_lock": true });
        for (changed, path, value, expected) in [
            (
                "1",
                "write_hold",
                json!({ "owner": "user bob", "age": 3 }),
                "user bob has frozen them",
            ),
            ("1", "mounts", json!([{ "role": "catching-up" }]), "All is well"),
            ("1", "mounts", json!([{ "role": "catching-up", "is_behind": true }]), "not caught up"),
            ("1", "mounts", json!([{ "role": "active", "is_behind": true }]), "not caught up"),
            ("1", "awaits_restore", json!(true), "Writes are blocked"),
            ("1", "transactions", json!({ "oldest": [holder], "waiting": 1 }), "abort 7"),
            ("1", "transactions", json!({ "oldest": [holder], "waiting": 0 }), "All is well"),
            ("1", "mounts", json!([{ "unsupported_release": "0.3" }]), "runs rq 0.3"),
            ("2", "build.rq", json!("0.3.0"), "node 2 runs rq 0.3"),
            ("2", "build.rq", json!(Release::PREVIOUS.to_string()), "All is well"),
            ("1", details, impaired("log_waits", false), "Writes are refused"),
            ("3", details, impaired("log_waits", false), "runbook full-disk"),
            ("23", details, impaired("log_waits", false), "the quorum is 2"),
            ("1", details, impaired("slow_entry", true), "Writes are blocked"),
            ("3", details, impaired("upgrading", false), "runbook upgrade"),
            ("3", details, impaired("apply_stalled", false), "Available, with problems"),
            ("3", "store.impairments", json!(["only a message"]), "node 3: only a message"),
            ("3", "store.disk", stalled, "cannot tolerate"),
            ("3", "store.raft.applied_index", json!(3999), "1001 entries behind"),
            ("3", "store.raft.applied_index", json!(4000), "All is well"),
            ("13", "http.warnings", json!(["a"]), "a (on 1, 3)"),
            ("3", "mux.latency", distant, "far: move"),
            ("1", "archive.emptied", hours(-23), "was emptied"),
            ("1", "archive.went_back", hours(-25), "All is well"),
            ("1", "archive.proof.error", json!("a"), "restore test"),
            ("3", "archive.proof.error", json!("a"), "All is well"),
            ("1", "archive.foreign", foreign, r"restore run 'it'\''s here' &&"),
            ("1", "auto_backups.foreign", backup, "the backup: rqctl restore run /b/db"),
            ("3", "followed_archive.error", json!("a"), "following the archive"),
            ("2", "mux.tls.expires", hours(-1), "node 2 has expired"),
            ("2", "mux.tls.expires", hours(335), "expires in 13 days"),
            ("2", "mux.tls.expires", hours(337), "All is well"),
            ("1", "settings.encrypt-to", json!(""), "key on 2, 3; unset on 1"),
            ("1", "settings", Value::Null, "All is well"),
        ] {
            let verdict = verdict(changed, path, &value);
            assert!(verdict.contains(expected), "{path} = {value}: {verdict}");
        }
    }
}
