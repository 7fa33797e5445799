//! Links that fail in part. Writes, readiness and the verdict are checked before the links heal.
//!
//! `RQ_LINK_STATES` sets how many states of three nodes are tried; there are 520. A tenth as many
//! states of five nodes are chosen at random. `RQ_SEED` selects the samples.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join_all;
use prost::Message as _;
use rq_api::nodes::{Contact, Node};
use rq_health::{
    Cluster, MemberStatus, Tone, Verdict,
    links::{Cause, Traffic},
};
use rq_transport::Lane;
use tokio::time::{Instant, sleep, sleep_until};

use crate::{
    Level, Unready,
    replication::raft::links::BrokenLinkMessage,
    testing::simulator::{
        node::{simulated_runtime, write},
        schedules::{
            clients::{execute, route},
            machine::Life,
            network::{
                Leg,
                LinkState::{self, DropsEverything, DropsLargePackets, Fine, RefusesConnections},
            },
            script::{of_three, of_three_with, seconds},
            story::Story,
            trace::Trace,
            watch_panics,
        },
        seeded::Seeded,
    },
};

/// Writes should resume within this simulated time of the fault.
const RESUME_TIME: Duration = Duration::from_secs(7);
/// Writes must resume within this time, at which the leader's first silence ends. A voter that has
/// long been cut off from the leader needs it, because only openraft's timer repeats its pre-vote.
const RESUME_TIME_MAX: Duration = Duration::from_secs(8);
/// After this simulated time, readiness and the verdict must be true.
const REPORT_TIME: Duration = Duration::from_secs(9);

/// The state of each directed link, by the positions of its two nodes. Node 0 is the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Topology(Vec<Vec<LinkState>>);

impl Topology {
    fn fine(nodes: usize) -> Self {
        Self(vec![vec![Fine; nodes]; nodes])
    }

    /// Sets the states of some links.
    fn with(mut self, links: &[(usize, usize)], state: LinkState) -> Self {
        for &(from, to) in links {
            self.0[from][to] = state;
            if state == DropsEverything {
                self.0[to][from] = state;
            }
        }
        self
    }

    /// Gives the two links between a pair of nodes one of their ten combinations of states.
    fn with_pair(self, (one, other): (usize, usize), combination: usize) -> Self {
        const PARTIAL: [LinkState; 3] = [Fine, DropsLargePackets, RefusesConnections];
        match PARTIAL.get(combination / 3) {
            Some(&state) => {
                self.with(&[(one, other)], state).with(&[(other, one)], PARTIAL[combination % 3])
            }
            None => self.with(&[(one, other)], DropsEverything),
        }
    }

    /// All states of three nodes, except those that differ only in the order of the followers.
    fn all_of_three() -> Vec<Self> {
        let mut topologies = BTreeSet::new();
        for number in 0..1000 {
            let [first, second] = [[0, 1, 2], [0, 2, 1]].map(|[leader, one, other]| {
                Self::fine(3)
                    .with_pair((leader, one), number % 10)
                    .with_pair((leader, other), number / 10 % 10)
                    .with_pair((one, other), number / 100)
            });
            topologies.insert(first.min(second));
        }
        topologies.into_iter().collect()
    }

    /// A random state of five nodes. Most of the leader's links have a fault, and some others.
    fn random_of_five(chance: &Seeded) -> Self {
        let mut topology = Self::fine(5);
        for one in 0..5 {
            for other in one + 1..5 {
                if one == 0 || chance.next().is_multiple_of(2) {
                    topology = topology.with_pair((one, other), below(chance, 10));
                }
            }
        }
        topology
    }

    fn nodes(&self) -> std::ops::Range<usize> {
        0..self.0.len()
    }

    fn is_majority(&self, belongs: impl Fn(usize) -> bool) -> bool {
        self.nodes().filter(|node| belongs(*node)).count() > self.0.len() / 2
    }

    fn carries_entries(&self, from: usize, to: usize) -> bool {
        self.0[from][to] == Fine
    }

    fn carries_votes(&self, from: usize, to: usize) -> bool {
        self.0[from][to] != DropsEverything
    }

    /// Whether some voter can send entries to a majority, and win an election with these logs.
    fn allows_writes(&self, logs: &[(u64, u64)]) -> bool {
        self.nodes().any(|voter| {
            self.is_majority(|other| self.carries_entries(voter, other))
                && self.is_majority(|other| {
                    self.carries_votes(voter, other) && logs[other] <= logs[voter]
                })
        })
    }

    /// How many of the `available` nodes, given as bits, may fail in any combination.
    fn tolerated_failures(&self, available: u32) -> u32 {
        let subsets = |set: u32| (0..=set).filter(move |subset| subset & !set == 0);
        let is_quorum = |group: u32| {
            let members = || self.nodes().filter(|node| group >> node & 1 == 1);
            self.is_majority(|node| group >> node & 1 == 1)
                && members().all(|from| members().all(|to| self.carries_entries(from, to)))
        };
        let fatal =
            subsets(available).filter(|failed| !subsets(available & !failed).any(is_quorum));
        fatal.map(u32::count_ones).min().unwrap().saturating_sub(1)
    }
}

fn below(chance: &Seeded, limit: usize) -> usize {
    usize::try_from(chance.next() % limit as u64).unwrap()
}

impl Story {
    fn set_topology(&self, topology: &Topology) {
        for from in topology.nodes() {
            for to in topology.nodes() {
                let [sender, recipient] = [from, to].map(|node| self.machines[node].address());
                self.air.set_link(&sender, &recipient, topology.0[from][to]);
            }
        }
    }

    /// Tries a write that does not fit into a small packet.
    fn writes(&self, position: usize) -> impl Future<Output = bool> + use<> {
        let Life { node, host, .. } = self.life(position);
        let node = node.clone();
        let host = Arc::clone(host);
        let padding: String = (0..1000_u32).map(|number| format!("{:x}", number.pow(3))).collect();
        async move {
            let request = write(&[&format!("DELETE FROM marks WHERE key = 'x{padding}'")]);
            execute(&node, &host, request, 1000).await.is_ok()
        }
    }

    /// Whether the leader commits a write.
    async fn leader_writes(&self) -> bool {
        match self.leader() {
            Some(leader) => self.writes(leader).await,
            None => false,
        }
    }

    async fn readiness(&self, position: usize) -> Result<(), Unready> {
        self.life(position).node.check_ready(Duration::from_secs(1), 0).await
    }

    fn highest_term(&self) -> u64 {
        let lives = self.machines.iter().filter_map(|machine| machine.running());
        lives.map(|life| life.node.inner().replication.consensus.term()).max().unwrap()
    }

    /// The verdict from the status of the members that some other member reaches.
    fn verdict(&self, topology: &Topology) -> (Verdict, u32) {
        let mut reachable = 0;
        let mut members = Vec::new();
        for position in topology.nodes() {
            let node = &self.life(position).node;
            let mut others = topology.nodes().filter(|other| *other != position);
            let mut contact = Contact::Failed { error: "timed out".to_owned() };
            let mut state = Err("timed out".to_owned());
            if others.any(|other| topology.carries_votes(other, position)) {
                reachable |= 1 << position;
                contact = Contact::Reached {
                    api_url: String::new(),
                    version: String::new(),
                    is_leader: node.is_leader(),
                    elapsed: Duration::ZERO,
                };
                let document =
                    serde_json::json!({ "mux": { "broken_links": node.broken_links() } });
                state = Ok(MemberStatus {
                    is_operational: node.is_operational(),
                    ..MemberStatus::read(&document)
                });
            }
            let id = node.id().to_owned();
            let node = Node {
                id,
                address: String::new(),
                is_voter: true,
                contact,
                warning: String::new(),
            };
            members.push(rq_health::Member { node, error_codes: None, state });
        }
        (Verdict::of(&Cluster { members }, Vec::new()), reachable)
    }

    /// Checks that the verdict names exactly the broken links, and says whether writes succeed.
    fn check_verdict(&self, topology: &Topology, writes_succeed: bool) {
        let (verdict, reachable) = self.verdict(topology);
        assert_eq!(verdict.tone != Tone::Bad, writes_succeed, "{verdict:#?}");

        let nodes = || topology.nodes().filter(|node| reachable >> node & 1 == 1);
        for (from, to) in nodes().flat_map(|from| nodes().map(move |to| (from, to))) {
            let [sender, recipient] = [from, to].map(|node| &self.machines[node].name);
            let line = format!("the link from node {sender} to node {recipient} is broken");
            let problem = verdict.problems.iter().find(|problem| problem.what.starts_with(&line));
            let cause = match topology.0[from][to] {
                Fine => None,
                DropsLargePackets => Some(Cause::NoResponse),
                RefusesConnections => Some(Cause::Refused),
                DropsEverything => Some(Cause::NoConnection),
            };
            match (problem, cause) {
                (Some(problem), Some(cause)) if problem.what.contains(&cause.to_string()) => {}
                (None, None) => {}
                _ => panic!("{line}: expected {cause:?} in {verdict:#?}"),
            }
        }

        if writes_succeed {
            let tolerance = match topology.tolerated_failures(reachable) {
                0 => "cannot tolerate another failure".to_owned(),
                failures => format!("{failures} more may fail"),
            };
            assert!(verdict.detail.ends_with(&tolerance), "{tolerance}: {verdict:#?}");
        }
    }

    /// Applies a topology, and checks the cluster. Returns whether the topology allows writes.
    async fn check_topology(&self, topology: &Topology, is_idle: bool) -> bool {
        // A new follower begins to probe one more link each second.
        self.lead(0).await;
        seconds(topology.0.len() as u64).await;
        let fault = Instant::now();
        self.set_topology(topology);

        // A blocked write makes some logs longer, which restricts who can be elected.
        if !is_idle {
            tokio::spawn(self.writes(0));
        }
        sleep(Duration::from_millis(200)).await;
        let last_entry = |position| self.life(position).node.inner().metadata().last_log();
        let allows_writes =
            topology.allows_writes(&Vec::from_iter(topology.nodes().map(last_entry)));

        if allows_writes {
            sleep_until(fault + RESUME_TIME).await;
            while self.leader().is_none() && fault.elapsed() < RESUME_TIME_MAX {
                sleep(Duration::from_millis(50)).await;
            }
            if fault.elapsed() > RESUME_TIME {
                eprintln!("no leader until {:?} after the fault", fault.elapsed());
            }
            assert!(self.leader_writes().await, "writes have not resumed");
        }

        // A leader that nobody can replace is not reported as the leader while it is silent.
        sleep_until(fault + REPORT_TIME).await;
        let reported = Vec::from_iter(topology.nodes().map(|it| self.life(it).node.status().ready));
        let readiness = join_all(topology.nodes().map(|position| self.readiness(position))).await;
        assert!(readiness.iter().map(Result::is_ok).eq(reported), "{readiness:?}");
        let mut writes_succeed = false;
        for position in topology.nodes().filter(|position| readiness[*position].is_ok()) {
            assert!(self.writes(position).await, "the ready node {position} does not write");
            assert!(
                self.keys(position, Level::Linearizable).await,
                "node {position} does not read"
            );
            writes_succeed = true;
        }
        assert!(writes_succeed || !allows_writes, "no node is ready: {readiness:?}");

        // No node is unready without need.
        if let Some(leader) = self.leader().filter(|leader| readiness[*leader].is_ok()) {
            for position in topology.nodes() {
                let is_connected = topology.carries_entries(leader, position)
                    && topology.carries_entries(position, leader);
                assert_eq!(readiness[position].is_ok(), is_connected, "{position}: {readiness:?}");
            }
        }
        self.check_verdict(topology, writes_succeed);
        allows_writes
    }
}

/// Runs a new cluster in a topology, and returns whether that allows writes.
fn check(topology: &Topology, is_idle: bool, seed: u64) -> bool {
    eprintln!("seed {seed}, idle: {is_idle}, {topology:?}");
    watch_panics();
    simulated_runtime().block_on(Box::pin(async {
        let mut story = Story::new(seed, Trace::default());
        story.found(topology.0.len(), false).await;
        let allows_writes = story.check_topology(topology, is_idle).await;
        story.watch();
        story.heal().await;
        story.settle().await;

        // The open files of a thousand clusters would exceed the limit of the process.
        story.close().await;
        allows_writes
    }))
}

#[test]
fn tier2_states_of_the_links_are_searched() {
    let variable =
        |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let seed = variable("RQ_SEED", 1);
    let count = variable("RQ_LINK_STATES", 20);
    eprintln!("RQ_SEED={seed}");
    let chance = Seeded::new(seed, 0);

    let mut untried = Topology::all_of_three();
    assert_eq!(untried.len(), 520);
    let mut topologies = Vec::new();
    for _ in 0..count.min(520) {
        topologies.push(untried.swap_remove(below(&chance, untried.len())));
    }
    topologies.extend((0..count / 10).map(|_| Topology::random_of_five(&chance)));

    let mut writable = 0;
    for topology in &topologies {
        for is_idle in [false, true] {
            writable += u64::from(check(topology, is_idle, chance.next()));
        }
    }
    eprintln!("{writable} of {} runs allowed writes", topologies.len() * 2);
}

#[test]
fn a_leader_whose_large_packets_are_dropped_is_replaced() {
    let topology = Topology::fine(3).with(&[(0, 1), (0, 2)], DropsLargePackets);
    assert!(check(&topology, false, 1));
}

/// The leader has no lease, but its heartbeats keep the only capable voter from running.
#[test]
fn an_idle_cluster_of_five_elects_the_only_voter_that_reaches_a_majority() {
    let pairs = [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)];
    assert!(check(&Topology::fine(5).with(&pairs, DropsEverything), true, 1));
}

/// The only capable voter needs the vote of a node that still receives the leader's heartbeats.
#[test]
fn a_voter_that_is_cut_off_from_the_leader_is_elected_during_its_silence() {
    let topology = Topology::fine(3)
        .with(&[(0, 1)], RefusesConnections)
        .with(&[(0, 2)], DropsEverything)
        .with(&[(1, 0), (1, 2)], DropsLargePackets);
    assert!(check(&topology, true, 6_863_791_501_911_930_458));
}

#[test]
fn tier2_leadership_stays_if_no_leader_would_do_better() {
    of_three(&async |story| {
        story.lead(0).await;
        let term = story.highest_term();
        let all = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)];
        story.set_topology(&Topology::fine(3).with(&all, DropsLargePackets));

        // At most one silence happens, before the other voters have reported their links.
        let mut leaderless = Duration::ZERO;
        for _ in 0..900 {
            sleep(Duration::from_millis(100)).await;
            if story.leader().is_none() {
                leaderless += Duration::from_millis(100);
            }
        }
        assert_eq!((story.leader(), story.highest_term()), (Some(0), term));
        assert!(leaderless <= Duration::from_millis(2500), "{leaderless:?}");
        assert!(story.keys(0, Level::Linearizable).await);

        // If that leader fails too, a leader without a proof is better than none.
        story.stop(0, false).await;
        seconds(10).await;
        let leader = story.leader().expect("a voter is elected without a proof");
        let term = story.highest_term();
        seconds(60).await;
        assert_eq!(story.highest_term(), term, "node {leader} was replaced");
    });
}

/// On a slow link, probes that pile up would delay each other and the votes without end.
#[test]
fn the_attempts_of_a_candidate_share_their_probes() {
    of_three(&async |story| {
        story.lead(0).await;
        let [one, other] = [1, 2].map(|node| story.machines[node].address());
        story.air.hold(&one, &other, Lane::Append, Leg::Request);
        story.air.hold(&other, &one, Lane::Append, Leg::Request);
        story.stop(0, false).await;
        sleep(Duration::from_millis(1900)).await;

        // One probe is the regular one.
        assert_eq!(story.air.held_messages(&one, &other), 2);
        assert_eq!(story.air.held_messages(&other, &one), 2);

        story.air.release(&one, &other).await;
        story.air.release(&other, &one).await;
        seconds(2).await;
        assert!(story.leader_writes().await);
    });
}

#[test]
fn leadership_is_not_transferred_over_a_broken_link() {
    fn prefer_b(options: &mut crate::Options) {
        options.leader_priority = u64::from(options.node_id.as_deref() == Some("b"));
    }
    of_three_with(prefer_b, &async |story| {
        story.lead(0).await;
        seconds(2).await;
        story.set_topology(&Topology::fine(3).with(&[(1, 0), (1, 2)], RefusesConnections));
        let term = story.highest_term();
        seconds(20).await;
        assert_eq!((story.leader(), story.highest_term()), (Some(0), term), "despite its priority");

        let leader = &story.life(0).node;
        let refusal = leader.step_down(Some("b"), &route(5000)).await.unwrap_err().to_string();
        assert!(refusal.contains("its links to a majority of the voters are broken"), "{refusal}");
        leader.step_down(None, &route(5000)).await.unwrap();
        assert_eq!(story.leader(), Some(2));
    });
}

#[test]
fn an_end_of_a_broken_link_is_drained_but_not_the_voter_that_both_need() {
    of_three(&async |story| {
        story.lead(0).await;
        story.set_topology(&Topology::fine(3).with(&[(0, 1)], DropsEverything));
        seconds(9).await;

        let leader = &story.life(0).node;
        let drain = super::drains::LONG_DRAIN;
        let version = leader.versioned_members().version;
        let refusal = leader.change_member("c", drain, &version).await.unwrap_err();
        assert!(refusal.to_string().contains("needed for the quorum"), "{refusal}");
        leader.change_member("a", drain, &version).await.unwrap();
        seconds(5).await;
        assert_eq!(story.leader(), Some(2));
        assert_eq!(story.readiness(1).await, Ok(()));
    });
}

#[test]
fn a_paused_or_restarted_voter_causes_no_election_and_is_ready_at_once() {
    of_three(&async |story| {
        story.lead(0).await;
        let term = story.highest_term();
        story.life(1).host.pause.set(true);
        seconds(10).await;
        story.life(1).host.pause.set(false);
        sleep(Duration::from_millis(500)).await;
        assert_eq!(story.readiness(1).await, Ok(()));

        story.stop(1, false).await;
        seconds(10).await;
        assert!(!story.life(0).node.broken_links().are_all_good());
        story.start_only(1).await;
        sleep(Duration::from_millis(200)).await;
        let leader_links = story.life(0).node.link_states();
        assert!(leader_links.iter().all(|(_, _, is_broken)| !is_broken), "{leader_links:?}");
        assert_eq!(story.highest_term(), term);
    });
}

#[test]
fn the_metadata_fits_into_a_small_packet_with_many_broken_links() {
    of_three(&async |story| {
        let mut metadata = story.life(0).node.inner().metadata();
        let link = BrokenLinkMessage::new(u64::MAX, Traffic::Requests, Cause::NoResponse);
        metadata.broken_links = vec![link; 20];
        metadata.member_ids = vec![u64::MAX; 20];
        assert!(metadata.encoded_len() < 1000, "{}", metadata.encoded_len());
    });
}
