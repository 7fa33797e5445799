//! Runs every command that uses a cluster under every adverse condition.
//!
//! A *row* is a command ([`row`]), and a *cell* is a row under a [`condition`]. The cells of a group
//! share a cluster with an application ([`site`]), and [`cell`] says what must hold in each. The
//! commands reach that cluster through a [`relay`], which holds them for a signal or a failover.
//!
//! By default, a seeded sample runs. `RQ_TEST_MATRIX` is `all`, or a comma-separated list of cells
//! like `node drain@long-write`, in which either side may be `*`.

mod application;
mod cell;
mod condition;
mod group;
mod relay;
mod row;
mod site;
mod store;

use std::{
    collections::BTreeSet,
    env,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Mutex,
    thread,
};

use rq_tests::Random;

use self::{condition::Condition, group::Group, row::Row};

/// The commands that are no rows, each with the reason. A name also covers its subcommands.
const EXEMPTIONS: [(&str, &str); 8] = [
    ("app, mount, handover", "hosting has suites of its own, which need root"),
    ("demo, init", "they create a cluster"),
    ("completion, manual, runbook, profile, user", "they use only local files"),
    (
        "tls create-ca, tls issue, tls renew, auth login, auth logout",
        "they manage local credentials",
    ),
    ("recover inspect, recover run, recover void", "they work on the files of stopped nodes"),
    (
        "backup list, backup show, backup verify, backup prune, backup pin, backup unpin, \
         backup drill, backup keygen",
        "they use only stored backups",
    ),
    ("archive watch", "it archives plain SQLite files"),
    ("archive serve", "it never finishes, and uses the cluster only as archive points does"),
];

const SAMPLE_CONDITIONS: usize = 4;
const SAMPLE_SHARED_ROWS: usize = 5;

/// How many clusters run at a time. Most of them only wait.
const CLUSTERS_MAX: usize = 4;

/// The names of all commands that can run, such as `node drain`.
fn commands(parent: &clap::Command, prefix: &str) -> Vec<String> {
    let mut names = Vec::new();
    for command in parent.get_subcommands().filter(|command| command.get_name() != "help") {
        let name = format!("{prefix}{}", command.get_name());
        names.extend(commands(command, &format!("{name} ")));
        if !command.is_subcommand_required_set() {
            names.push(name);
        }
    }
    names
}

#[test]
fn every_command_is_a_row_or_is_exempted() {
    let mut unmatched = BTreeSet::from_iter(commands(&rqctl::cli::command(), ""));
    let rows = row::all();
    for name in BTreeSet::from_iter(rows.iter().filter_map(Row::rqctl_command)) {
        assert!(unmatched.remove(name), "the row {name} is not a command");
    }
    for name in EXEMPTIONS.iter().flat_map(|(names, _)| names.split(", ")) {
        let count = unmatched.len();
        unmatched.retain(|command| command != name && !command.starts_with(&format!("{name} ")));
        assert!(unmatched.len() < count, "the exemption of {name} is not needed");
    }
    assert!(unmatched.is_empty(), "add to bad_day/rows.txt, or exempt: {unmatched:?}");
}

#[test]
fn every_row_checks_its_effect_or_its_output() {
    for row in row::all() {
        assert!(row.done.is_some() || row.prints.is_some(), "row {} checks nothing", row.name);
    }
}

/// Removes and returns some random elements.
fn draw<T>(random: &mut Random, mut choices: Vec<T>, count: usize) -> Vec<T> {
    (0..count).map(|_| choices.swap_remove(random.index(choices.len()))).collect()
}

fn sample<'a>(rows: &'a [Row], random: &mut Random) -> Vec<Group<'a>> {
    let mut groups = Vec::new();
    for condition in draw(random, Condition::ALL.to_vec(), SAMPLE_CONDITIONS) {
        let possible = rows.iter().filter(|row| !row.skips.contains(&condition));
        let (alone, shared) = possible.partition(|row| row.is_alone);
        groups.push(Group { condition, rows: draw(random, shared, SAMPLE_SHARED_ROWS) });
        groups.push(Group { condition, rows: draw(random, alone, 1) });
    }
    groups
}

fn chosen<'a>(rows: &'a [Row], cells: &str) -> Vec<Group<'a>> {
    let is_chosen = |row: &Row, condition: Condition| {
        let mut patterns = cells.split(',').map(|cell| cell.split_once('@').unwrap_or((cell, "*")));
        !row.skips.contains(&condition)
            && patterns.any(|(name, trouble)| {
                ["all", "*", &row.name].contains(&name)
                    && ["*", condition.name()].contains(&trouble)
            })
    };
    let mut groups = Vec::new();
    for condition in Condition::ALL {
        let (alone, shared): (Vec<_>, Vec<_>) =
            rows.iter().filter(|row| is_chosen(row, condition)).partition(|row| row.is_alone);
        groups.push(Group { condition, rows: shared });
        groups.extend(alone.into_iter().map(|row| Group { condition, rows: vec![row] }));
    }
    groups.retain(|group| !group.rows.is_empty());
    assert!(!groups.is_empty(), "RQ_TEST_MATRIX names no cell: {cells}");
    groups
}

#[test]
fn every_command_works_under_every_condition() {
    let (mut random, seed) = Random::from_environment(1);
    let rows = row::all();
    let mut groups = match env::var("RQ_TEST_MATRIX") {
        Ok(cells) => chosen(&rows, &cells),
        Err(_) => sample(&rows, &mut random),
    };
    let cells: usize = groups.iter().map(|group| group.rows.len()).sum();
    println!("seed {seed}: {cells} cells");
    // The longest groups are taken first, from the end.
    groups.sort_by_key(|group| (group.rows.len(), group.condition.hold_time()));
    let (groups, faults) = (Mutex::new(groups), Mutex::new(Vec::new()));
    let next_group = || groups.lock().unwrap().pop();
    thread::scope(|scope| {
        for _ in 0..CLUSTERS_MAX {
            scope.spawn(|| {
                while let Some(group) = next_group() {
                    let found = catch_unwind(AssertUnwindSafe(|| group.run(seed)))
                        .unwrap_or_else(|_| vec![format!("{}: see the panic above", group.name())]);
                    for fault in &found {
                        println!("FAULT {fault}");
                    }
                    faults.lock().unwrap().extend(found);
                }
            });
        }
    });
    let faults = faults.into_inner().unwrap();
    let headlines = Vec::from_iter(faults.iter().filter_map(|fault| fault.lines().next()));
    assert!(
        faults.is_empty(),
        "seed {seed}; repeat a cell with RQ_TEST_MATRIX:\n{}",
        headlines.join("\n")
    );
}
