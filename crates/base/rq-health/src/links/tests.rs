//! Tests of the verdict on clusters with broken links.

use rq_api::nodes::{Contact, Node};
use serde_json::json;

use super::*;
use crate::{MemberStatus, Verdict};

/// Nodes 1 to `count`, of which node 1 leads. `broken` lists links for entries, such as "12 21".
fn cluster(count: u32, broken: &str) -> Cluster {
    let member = |number: u32| {
        let id = number.to_string();
        let links = broken.split(' ').filter_map(|link| link.strip_prefix(&id));
        let links: Vec<_> = links
            .map(|to| json!({ "to": to, "traffic": "entries", "cause": "no_response" }))
            .collect();
        let document = json!({ "mux": { "broken_links": { &id: links } } });
        let contact = Contact::Reached {
            api_url: String::new(),
            version: String::new(),
            is_leader: number == 1,
            elapsed: Duration::ZERO,
        };
        let node =
            Node { id, address: String::new(), is_voter: true, contact, warning: String::new() };
        let state = MemberStatus { is_operational: true, ..MemberStatus::read(&document) };
        Member { node, error_codes: None, state: Ok(state) }
    };
    Cluster { members: (1..=count).map(member).collect() }
}

/// Makes `member` report these as the broken links of the node `from`.
fn report(member: &mut Member, from: &str, links: serde_json::Value) {
    let mux = member.state.as_mut().unwrap().details.mux.as_mut().unwrap();
    let known = mux.broken_links.get_or_insert_default();
    known.0.insert(from.to_owned(), serde_json::from_value(links).unwrap());
}

#[test]
fn the_verdict_counts_only_majorities_that_reach_each_other() {
    for (count, broken, state, detail) in [
        (3, "", "All is well", "3 of 3 voters reachable, 1 more may fail"),
        (3, "23", "Available, with problems", "3 of 3 voters reachable, cannot tolerate"),
        (3, "12 21", "Available, with problems", "2 of 3 voters reachable, cannot tolerate"),
        (3, "12 13", "Writes are blocked", "1 of 3 voters reachable, the quorum is 2"),
        (5, "12", "Available, with problems", "4 of 5 voters reachable, 1 more may fail"),
        (5, "12 13 14", "Writes are blocked", "the quorum is 3"),
        (5, "23 24 25", "Available, with problems", "1 more may fail"),
        (5, "23 45", "Available, with problems", "cannot tolerate"),
    ] {
        let verdict = Verdict::of(&cluster(count, broken), Vec::new());
        assert_eq!(verdict.state, state, "{broken}");
        assert!(verdict.detail.contains(detail), "{broken}: {verdict:?}");
        assert_eq!(verdict.problems.len(), broken.split_whitespace().count(), "{verdict:?}");
    }
}

#[test]
fn either_end_of_a_broken_link_may_be_stopped_but_not_the_third_voter() {
    let mut cluster = cluster(3, "12 21");
    cluster.members[1].state.as_mut().unwrap().is_operational = false;
    let may_stop = ["1", "2", "3"].map(|id| cluster.votes_while_stopped(id).spare().is_some());
    assert_eq!(may_stop, [true, true, false]);
}

#[test]
fn a_drain_is_advised_if_no_voter_can_forward_requests_to_the_leader() {
    for (cut_off, advises_drain) in [(&[1][..], false), (&[1, 2], true)] {
        let mut cluster = cluster(3, "");
        for &position in cut_off {
            let member = &mut cluster.members[position];
            let links = json!([{ "to": "1", "traffic": "requests", "cause": "no_response" }]);
            report(member, &member.node.id.clone(), links);
        }
        let advice = &crate::problems(&cluster)[0].advice;
        assert_eq!(advice.ends_with("rqctl node drain 1"), advises_drain, "{advice}");
    }
}

#[test]
fn a_member_that_no_other_reaches_gets_one_line() {
    let mut cluster = cluster(3, "13 23");
    cluster.members[2].node.contact = Contact::Failed { error: "timed out".to_owned() };
    cluster.members[2].state = Err("timed out".to_owned());
    let lines: Vec<_> = crate::problems(&cluster).into_iter().map(|problem| problem.what).collect();
    assert_eq!(lines, ["node 3 is unreachable: timed out"]);
}

#[test]
fn the_links_of_an_unreachable_member_come_from_a_member_that_reaches_it() {
    let mut cluster = cluster(3, "13");
    cluster.members[2].node.contact = Contact::Failed { error: "timed out".to_owned() };
    cluster.members[2].state = Err("timed out".to_owned());
    let relayed = json!([{ "to": "1", "traffic": "requests", "cause": "of_a_later_release" }]);
    report(&mut cluster.members[1], "3", relayed);

    let lines: Vec<_> = crate::problems(&cluster).into_iter().map(|problem| problem.what).collect();
    let expected = [
        "the link from node 1 to node 3 is broken: connections open, but large packets get no \
         response. Node 3 receives no writes, and is not ready",
        "the link from node 3 to node 1 is broken: no connection can be opened. Node 3 cannot \
         forward requests, and is not ready",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn an_unready_voter_is_a_problem_before_its_link_is_known_to_be_broken() {
    let mut cluster = cluster(3, "");
    cluster.members[1].state.as_mut().unwrap().is_operational = false;
    assert_eq!(crate::problems(&cluster)[0].what, "node 2 is not ready");
}

#[test]
fn the_links_to_a_member_that_has_just_restarted_raise_no_alarm() {
    let mut cluster = cluster(3, "23");
    for (uptime, state) in [("250.5ms", "All is well"), ("4.1s", "Available, with problems")] {
        cluster.members[2].state.as_mut().unwrap().uptime = uptime.to_owned();
        assert_eq!(Verdict::of(&cluster, Vec::new()).state, state);
    }
}

#[test]
fn a_link_to_an_incompatible_release_is_no_fault_of_the_network() {
    let cause = Cause::of(&PeerFailure::new("too old", &[PeerErrorKind::Version]));
    assert_eq!(Cause::from_number(cause as u32), cause);
    assert!(cause.advice().ends_with("rqctl runbook upgrade"), "{cause:?}");
}
