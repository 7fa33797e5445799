//! A deterministic simulation of a whole cluster in one process: each seed gives a schedule of faults.
//!
//! Nodes run on one thread with simulated disks ([`machine`]), a simulated network ([`network`]) and simulated time;
//! clients ([`clients`]) write and read through any of them. A [`story`] randomly partitions, pauses, kills, wipes,
//! upgrades, joins and removes nodes, at any disk operation or message. These invariants are checked throughout, and after each
//! recovery ([`checks`]):
//!
//! - there is one leader per term, one vote per member and term, and one entry per index;
//! - acknowledged writes are applied once, rejected ones never, and those with an unknown outcome fully or not at all;
//! - linearizable and strong reads see everything acknowledged before they began, and what earlier ones saw;
//! - messages that arrive after an election do not renew the lease of the deposed leader ([`held_lane`]);
//! - interactive transactions are strictly serializable ([`appends`]);
//! - so are [`concurrent`] ones, whose rows keep the IDs that their clients were shown ([`journal`]);
//! - mounts read nothing stale, and their commits take effect at most once ([`mounts`]);
//! - each host of a directory continues from all acknowledged batches, and from no other state ([`hosts`]);
//! - no entry is both applied and skipped;
//! - no entry runs on a second version of SQLite while a member holds its effect;
//! - all members agree on the membership, and each node ID appears once;
//! - images at the same index are equal to each other, and to an engine that never crashed;
//! - the cluster serves again, and every request completes.

pub(crate) mod appends;
pub(crate) mod checks;
pub(crate) mod clients;
pub(crate) mod concurrent;
pub(crate) mod directories;
pub(crate) mod held_lane;
pub(crate) mod hosts;
pub(crate) mod journal;
pub(crate) mod machine;
pub(crate) mod mounts;
pub(crate) mod names;
pub(crate) mod network;
pub(crate) mod script;
pub(crate) mod story;
pub(crate) mod trace;
pub(crate) mod witness;

use std::{
    cell::Cell,
    panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook},
    sync::Once,
};

use crate::testing::simulator::{
    node::simulated_runtime,
    schedules::{
        story::{Story, Tally},
        trace::Trace,
    },
};

/// One of this many schedules runs a cluster of directories instead of SQL.
const DIRECTORY_SEEDS: u64 = 6;

thread_local! {
    static PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// Whether anything has panicked on this thread since the schedule began, even in a task that swallows its panic: the
/// real program would have aborted.
pub(crate) fn has_panicked() -> bool {
    PANICKED.get()
}

pub(crate) fn watch_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let told_before = take_hook();
        set_hook(Box::new(move |panic| {
            PANICKED.set(true);
            told_before(panic);
        }));
    });
    PANICKED.set(false);
}

pub(crate) fn run(seed: u64, trace: Trace) -> Tally {
    watch_panics();
    let runtime = simulated_runtime();
    let told = trace.clone();
    let ran = catch_unwind(AssertUnwindSafe(|| {
        runtime.block_on(async {
            let mut story = Story::new(seed, trace);
            if seed % DIRECTORY_SEEDS == 2 {
                Box::pin(story.run_directories()).await;
            } else {
                story.run().await;
            }
            story.tally
        })
    }));
    ran.unwrap_or_else(|_| {
        panic!(
            "failed: repeat with RQ_SEED={seed} RQ_SCHEDULES=1\nwhat happened:\n{}",
            told.steps()
        )
    })
}
