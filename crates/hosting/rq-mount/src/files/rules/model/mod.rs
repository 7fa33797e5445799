//! Explores the interleavings of two applications, the agent and a foreign writer, around the real rules.
//!
//! Small scenarios are explored exhaustively, and large ones by seeded random walks. [`Violation`] lists what must never
//! happen; the rules' own assertions are checked too.

mod connection;
mod dead_server;
mod world;

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash, Hasher as _},
};

use self::{
    connection::Job::{self, Checkpoint, MappedCheckpoint, Read, Truncate, Write},
    dead_server::Sealing,
    world::{
        AGENT, Action,
        Incident::{
            self, IdleCheckpoint, Kill, KillServer, LeaseLoss, Overwrite, RemoteCommit, Timeout,
        },
        Violation, World,
    },
};
use super::Rule;

/// The jobs of the two applications, and what happens meanwhile.
type Scenario = ([&'static [Job]; 2], &'static [Incident]);

fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A depth-first search for a violation.
#[derive(Default)]
struct Search {
    /// The only violation that counts; `None` for all.
    wanted: Option<Violation>,
    visited: HashSet<u64>,
    path: Vec<Action>,
    has_commit: bool,
}

impl Search {
    fn visit(&mut self, world: &World) -> Option<Violation> {
        let actions = world.actions();
        let is_stuck = actions.is_empty() && !world.is_settled();
        if let Some(violation) = world.violation.or(is_stuck.then_some(Violation::Unsettled)) {
            return self.wanted.is_none_or(|it| it == violation).then_some(violation);
        }
        self.has_commit |= world.commits > 0;
        for action in actions {
            let mut next = world.clone();
            next.perform(action);
            self.path.push(action);
            if self.visited.insert(digest(&next))
                && let Some(violation) = self.visit(&next)
            {
                return Some(violation);
            }
            self.path.pop();
        }
        None
    }
}

/// Describes a path, one action a line.
fn trace(mut world: World, path: &[Action]) -> String {
    let describe = |&action: &Action| {
        let line = match action {
            Action::Step(id) => format!("connection {id}: {:?}\n", world.connections[id].task),
            _ => format!("{action:?}\n"),
        };
        world.perform(action);
        line
    };
    path.iter().map(describe).collect()
}

fn assert_safe((jobs, incidents): Scenario) {
    let world = World::new(jobs, incidents, None);
    let mut search = Search::default();
    assert_eq!(search.visit(&world), None, "after\n{}", trace(world, &search.path));
    assert_eq!(search.has_commit, jobs.concat().contains(&Write), "a writer can commit");
    println!("{jobs:?} with {incidents:?}: {} states", search.visited.len());
}

/// Checks that a scenario is safe with all rules, and has this violation without one.
fn assert_needs(rule: Rule, scenario: Scenario, violation: Violation) {
    assert_safe(scenario);
    let world = World::new(scenario.0, scenario.1, Some(rule));
    let mut search = Search { wanted: Some(violation), ..Search::default() };
    assert_eq!(search.visit(&world), Some(violation), "without {rule:?}");
    println!("without {rule:?}, {violation:?} after\n{}", trace(world, &search.path));
}

#[test]
fn an_applications_checkpoint_would_race_with_a_restart_of_the_wal() {
    let scenario: Scenario = ([&[Checkpoint, Write], &[]], &[RemoteCommit(0), RemoteCommit(0)]);
    assert_needs(Rule::OnlyAgentCheckpoints, scenario, Violation::StaleReadCommitted);
}

#[test]
fn a_mapped_checkpoint_would_lose_pages() {
    let scenario: Scenario = ([&[MappedCheckpoint, Write], &[]], &[RemoteCommit(1)]);
    assert_needs(Rule::OnlyAgentCheckpoints, scenario, Violation::StaleReadCommitted);
}

#[test]
fn a_waiting_checkpoint_would_block_the_agent() {
    assert_needs(
        Rule::OnlyAgentCheckpoints,
        ([&[Write, Truncate], &[Read]], &[]),
        Violation::AgentBlocked,
    );
}

#[test]
fn a_rejected_overwrite_would_be_committed() {
    assert_needs(
        Rule::NoForeignPages,
        ([&[Read, Write, Write], &[]], &[Overwrite]),
        Violation::StaleReadCommitted,
    );
}

#[test]
fn a_refused_read_lock_would_commit_half_a_statement() {
    assert_needs(
        Rule::WriterKeepsReading,
        ([&[Write], &[]], &[LeaseLoss]),
        Violation::PartialCommit,
    );
}

/// Checks that one application reads without a lease after the faulty sealing, and only then.
fn assert_needs_complete_seal(jobs: &'static [Job], faulty: Sealing) {
    assert_safe(([jobs, &[]], &[RemoteCommit(0), KillServer(Sealing::Complete)]));
    let world = World::new([jobs, &[]], &[RemoteCommit(0), KillServer(faulty)], None);
    let mut search = Search::default();
    assert_eq!(search.visit(&world), Some(Violation::ReadWithoutLease));
    println!("with {faulty:?}, after\n{}", trace(world, &search.path));
}

#[test]
fn an_agent_that_applies_pages_would_stop_the_readers_of_a_dead_server_too_late() {
    assert_needs_complete_seal(&[Read, Read], Sealing::OnMainThread);
}

#[test]
fn a_late_writer_would_remove_the_barrier_of_a_dead_server() {
    assert_needs_complete_seal(&[Write, Read], Sealing::BarrierOnly);
}

#[test]
fn kills_and_timeouts_leave_commits_whole() {
    assert_safe(([&[Write], &[Write]], &[]));
    for incident in [&[Kill(AGENT)], &[Kill(1)], &[Timeout]] {
        assert_safe(([&[Write, Truncate], &[]], incident));
    }
}

#[test]
fn random_walks_with_every_incident_are_safe_and_end() {
    const JOBS: [&[Job]; 4] = [
        &[Write, Checkpoint, Write, Write],
        &[Read, Write, Truncate, Write],
        &[MappedCheckpoint, Write, Read, Write],
        &[Truncate, Read, Checkpoint, Write],
    ];
    let incidents = [
        RemoteCommit(0),
        RemoteCommit(1),
        IdleCheckpoint,
        Overwrite,
        Overwrite,
        LeaseLoss,
        Timeout,
        Kill(AGENT),
        Kill(1),
    ];
    let seed: u64 = std::env::var("RQ_SEED").map_or(1, |it| it.parse().unwrap());
    let mut state = seed;
    let mut below = |bound: usize| {
        state = digest(&state);
        usize::try_from(state % bound as u64).unwrap()
    };
    let mut commits = 0;
    for _ in 0..1500 {
        let start = World::new([JOBS[below(4)], JOBS[below(4)]], &incidents, None);
        let mut world = start.clone();
        let mut path = Vec::new();
        let mut choice = 0;
        while let actions @ [_, ..] = &world.actions()[..]
            && world.violation.is_none()
            && path.len() < 10_000
        {
            // Incidents are rare, and a choice is often repeated, so that the other processes pause for long.
            let ordinary = actions.partition_point(|it| !matches!(it, Action::Incident(_)));
            if choice >= ordinary || below(3) == 0 {
                let bound = if ordinary == 0 || below(7) == 0 { actions.len() } else { ordinary };
                choice = below(bound);
            }
            path.push(actions[choice]);
            world.perform(actions[choice]);
        }
        let outcome = (world.violation, world.is_settled());
        assert_eq!(outcome, (None, true), "RQ_SEED={seed}, after\n{}", trace(start, &path));
        commits += world.commits;
    }
    assert!(commits > 500, "RQ_SEED={seed}: only {commits} commits");
}
