//! A grammar-based SQL fuzzer. Two writers with different histories apply the same entries, and must neither crash, nor
//! report a local failure, nor differ in a page or a charge.
//!
//! `RQ_SEED` is the first seed, and `RQ_FUZZ_SEEDS` the number of seeds. A failure is reduced to the entries and
//! statements that it needs.

pub(crate) mod grammar;

use std::{
    env,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use rq_sql::Statement;
use rq_sqlite::{
    Budget, CancelFlag, DryRunError, EntryRequest, GroupVerdict, Maintenance, Mode, SessionState,
    Settings, TransactionStep, Transcript, WriterOptions,
};

use self::grammar::Grammar;
use crate::{
    changes::RecordingListener,
    harness::{Engine, Item, Work, execute},
    hostile::Rng,
};

const EVENTS_PER_SEED: usize = 120;

/// An entry, and what happens around it.
#[derive(Clone)]
struct Event {
    item: Item,
    role: Role,
    /// Whether the follower is restarted before the entry.
    restarts: bool,
}

/// How the statements of an event reach the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Entry,
    /// A dry run on the leader, and then its entry.
    Commit,
    /// A dry run on the leader, of which the follower learns nothing.
    Rollback,
    /// Each request is a concurrent transaction, and the valid ones share an entry.
    Group,
}

#[test]
fn tier2_writers_with_different_histories_agree() {
    let number = |name, default| env::var(name).map_or(default, |it| it.parse::<u64>().unwrap());
    let grammar = Grammar::new();
    let first = number("RQ_SEED", 1);
    for seed in first..first + number("RQ_FUZZ_SEEDS", 8) {
        println!("seed {seed}");
        let mut dice = Rng::new(seed);
        let item = Item::requests(vec![execute(&grammar.alternatives("schema"))]);
        let mut events = vec![Event { item, role: Role::Entry, restarts: false }];
        events.extend((0..EVENTS_PER_SEED).map(|_| event(&grammar, &mut dice)));
        if let Err((position, failure)) = run(&events) {
            events.truncate(position + 1);
            reduce(events).iter().for_each(print);
            panic!("seed {seed}: {failure}");
        }
    }
}

/// A grammar whose statements all failed would find nothing.
#[test]
fn many_generated_statements_succeed() {
    let grammar = Grammar::new();
    let mut dice = Rng::new(1);
    let mut engine = Engine::new();
    engine.execute(&grammar.alternatives("schema"));
    let mut item =
        Item::requests((0..300).map(|_| execute(&[&grammar.statement(&mut dice)])).collect());
    item.settings.budget.steps = 100_000;
    let results = engine.apply(&item).requests.into_iter().flat_map(|request| request.results);
    let successes = results.filter(|result| result.code() == 0).count();
    assert!(successes > 100, "{successes} of 300");
}

fn event(grammar: &Grammar, dice: &mut Rng) -> Event {
    let request = |dice: &mut Rng| EntryRequest {
        mode: match dice.below(3) {
            0 => Mode::Execute,
            1 => Mode::Unified,
            _ => Mode::Session(session(dice.chance(50))),
        },
        transaction: dice.chance(15),
        statements: (0..=dice.below(4)).map(|_| Statement::new(grammar.statement(dice))).collect(),
    };
    let (work, role) = match dice.below(100) {
        0 => (
            Work::Maintenance(Maintenance::Vacuum { page_size: None, auto_vacuum: None }),
            Role::Entry,
        ),
        1 => (Work::Maintenance(Maintenance::Optimize), Role::Entry),
        2..12 => (Work::Batch(vec![request(dice)]), Role::Commit),
        12..22 => (Work::Batch(vec![request(dice)]), Role::Rollback),
        22..34 => (Work::Batch((0..4).map(|_| request(dice)).collect()), Role::Group),
        _ => (Work::Batch((0..=dice.below(2)).map(|_| request(dice)).collect()), Role::Entry),
    };
    let budget = Budget {
        steps: if dice.chance(10) { 500 + dice.below(5000) } else { 50_000 },
        pages: if dice.chance(10) { 1 + dice.below(8) } else { 200 },
        memory: 32 << 20,
    };
    let settings = Settings { foreign_keys: dice.chance(50), budget };
    let item = Item { settings, seed: u128::from(dice.next()).to_le_bytes(), ..Item::new(work) };
    Event { item, role, restarts: dice.chance(20) }
}

fn session(foreign_keys: bool) -> SessionState {
    SessionState {
        foreign_keys,
        drops_ignore_foreign_keys: foreign_keys,
        rejects_quoted_strings: foreign_keys,
        ..SessionState::default()
    }
}

/// Returns the position of the first event that fails, and the failure.
fn run(events: &[Event]) -> Result<(), (usize, String)> {
    let mut leader = Engine::new();
    let mut follower =
        Engine::with(WriterOptions { cached_statements: 2, ..WriterOptions::default() });
    follower.tell(Arc::new(RecordingListener::default()));
    for (position, event) in events.iter().enumerate() {
        let applied = catch_unwind(AssertUnwindSafe(|| apply(event, &mut leader, &mut follower)));
        applied
            .unwrap_or(Err("a writer panicked".to_owned()))
            .map_err(|failure| (position, failure))?;
    }
    Ok(())
}

fn apply(event: &Event, leader: &mut Engine, follower: &mut Engine) -> Result<(), String> {
    if event.restarts {
        follower.try_checkpoint().map_err(|error| error.to_string())?;
        follower
            .try_reopen_with(&follower.database_options())
            .map_err(|error| error.to_string())?;
    }
    let work = match (&event.item.work, event.role) {
        (Work::Batch(requests), Role::Commit | Role::Rollback) => {
            match dry_run(leader, &event.item, &requests[0]) {
                Ok(work) if event.role == Role::Commit => work,
                Err(DryRunError::Local(error)) => return Err(error.to_string()),
                _ => Work::Blank,
            }
        }
        (Work::Batch(requests), Role::Group) => group(leader, &event.item, requests)?,
        (work, _) => work.clone(),
    };
    let item = Item { work, ..event.item.clone() };
    leader.try_apply(&item, true).map_err(|error| format!("leader: {error}"))?;
    follower.try_apply(&item, false).map_err(|error| format!("follower: {error}"))?;
    let costs = [leader.parts().writer.last_cost(), follower.parts().writer.last_cost()];
    if costs[0] != costs[1] && !matches!(item.work, Work::Maintenance(_)) {
        return Err(format!("the costs differ: {costs:?}"));
    }
    let image = |engine: &mut Engine| {
        engine.parts().checkpointer.image().map_err(|error| error.to_string())
    };
    match &image(leader)?.differing_pages(&image(follower)?)[..] {
        [] => Ok(()),
        pages => Err(format!("pages {pages:?} differ")),
    }
}

fn group(leader: &mut Engine, item: &Item, requests: &[EntryRequest]) -> Result<Work, String> {
    let writer = &mut leader.parts().writer;
    if !writer.can_dry_run(rq_sqlite::NEWEST_RULES, &[]) {
        return Ok(Work::Blank);
    }
    let (cancel, mut transcripts) = (CancelFlag::default(), Vec::new());
    let now = std::time::Instant::now();
    writer.id_reservations().expire(now);
    for (id, request) in (0..).zip(requests) {
        let mut transcript = Transcript::new(id, session(id % 2 == 0), false);
        transcript.reserves_ids = true;
        writer.id_reservations().renew(id, now);
        writer.begin_dry_run(transcript, None, item.settings, &cancel).unwrap();
        for statement in request.statements.iter().cloned() {
            let step = TransactionStep { statement, clock_ms: 0, seed: item.seed, ids: Vec::new() };
            let Ok(result) = writer.dry_run_step(step, &cancel) else { break };
            writer.id_reservations().reserve_if(id, &result.ids, || true);
        }
        transcripts.extend(writer.dry_run().cloned());
    }
    let valid_at = Some(writer.base());
    let candidates = transcripts.iter_mut().rev().map(|transcript| (transcript, valid_at));
    let verdicts = writer.validate_group(candidates, item.settings, 20_000);
    let mut members = Vec::new();
    for verdict in verdicts.map_err(|error| error.to_string())? {
        if let GroupVerdict::Accepted(member, _) = verdict {
            members.push(member);
        }
    }
    Ok(Work::Group(members))
}

fn dry_run(leader: &mut Engine, item: &Item, request: &EntryRequest) -> Result<Work, DryRunError> {
    let writer = &mut leader.parts().writer;
    if !writer.can_dry_run(rq_sqlite::NEWEST_RULES, &[]) {
        return Ok(Work::Blank);
    }
    let cancel = CancelFlag::default();
    let transcript = Transcript::new(1, session(item.settings.foreign_keys), false);
    writer.begin_dry_run(transcript, None, item.settings, &cancel)?;
    for statement in request.statements.iter().cloned() {
        writer.dry_run_step(
            TransactionStep {
                statement,
                clock_ms: item.clock_ms,
                seed: item.seed,
                ids: Vec::new(),
            },
            &cancel,
        )?;
    }
    writer.finish_dry_run(&cancel).map(Work::Transaction)
}

/// Removes the events, and then the statements, without which the run still fails.
fn reduce(mut events: Vec<Event>) -> Vec<Event> {
    for length in [32, 8, 1] {
        for start in (1..events.len()).step_by(length).rev() {
            let mut fewer = events.clone();
            fewer.drain(start..events.len().min(start + length));
            if run(&fewer).is_err() {
                events = fewer;
            }
        }
    }
    for event in (0..events.len()).rev() {
        let Work::Batch(mut requests) = events[event].item.work.clone() else { continue };
        for request in 0..requests.len() {
            for position in (0..requests[request].statements.len()).rev() {
                let removed = requests[request].statements.remove(position);
                events[event].item.work = Work::Batch(requests.clone());
                if run(&events).is_ok() {
                    requests[request].statements.insert(position, removed);
                }
            }
        }
        events[event].item.work = Work::Batch(requests);
    }
    events
}

#[expect(clippy::print_stdout, reason = "the report of a failing test")]
fn print(Event { item, role, restarts }: &Event) {
    println!("-- {role:?}, restarts: {restarts}, {:?}", item.settings);
    let Work::Batch(requests) = &item.work else { return println!("-- {:?}", item.work) };
    for request in requests.iter().filter(|request| !request.statements.is_empty()) {
        println!("--   transaction: {}, {:?}", request.transaction, request.mode);
        request.statements.iter().for_each(|statement| println!("{};", statement.sql));
    }
}
