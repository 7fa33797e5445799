//! Seeded schedules in which restarts reassign the IP addresses, while DNS is slow, outdated or down.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rq_sync::lock;

use crate::testing::simulator::{
    node::simulated_runtime,
    schedules::{
        names::{Dns, Names},
        script::seconds,
        story::Story,
        trace::Trace,
        watch_panics,
    },
};

const SCHEDULES: u64 = 6;
/// The simulated seconds within which all members must reach each other once DNS is right.
const RECOVERY_SECONDS: u64 = 15;

#[test]
fn tier2_members_find_each_other_at_reassigned_addresses() {
    let first = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    for seed in first..first + SCHEDULES {
        assert_eq!(simulate(seed, false, reassign), Ok(()), "RQ_SEED={seed}");
    }
}

#[test]
fn the_schedules_find_a_node_that_trusts_remembered_addresses() {
    let restart = async |story: &mut Story, _: &Names| {
        restart_in_random_order(story).await;
        check_contact(story).await
    };
    let fault = (1..=SCHEDULES).find_map(|seed| simulate(seed, true, restart).err()).unwrap();
    assert!(fault.contains("answers as node"), "{fault}");
}

#[test]
fn a_restart_and_a_failover_need_no_dns() {
    for delay in [0, 5].map(Duration::from_secs) {
        simulate(1, false, async |story, names| {
            check_contact(story).await?;
            *lock(&names.dns) = Dns { delay, frozen: Some(BTreeMap::new()) };
            for position in 0..3 {
                story.stop(position, false).await;
            }
            story.start_all().await;
            check_contact(story).await?;
            let leader = story.leader().unwrap();
            story.stop(leader, false).await;
            seconds(5).await;
            story.ask((leader + 1) % 3, "SELECT 1").await.map_err(|error| error.to_string())
        })
        .unwrap();
    }
}

fn simulate(
    seed: u64,
    trusts_guesses: bool,
    scenario: impl AsyncFnOnce(&mut Story, &Names) -> Result<(), String>,
) -> Result<(), String> {
    watch_panics();
    simulated_runtime().block_on(Box::pin(async {
        let names = Arc::new(Names { trusts_guesses, ..Names::default() });
        let mut story = Story::new(seed, Trace::default());
        story.air.names = Some(Arc::clone(&names));
        story.found(3, true).await;
        scenario(&mut story, &names).await?;
        story.heal().await;
        story.settle().await;
        Ok(())
    }))
}

async fn reassign(story: &mut Story, names: &Names) -> Result<(), String> {
    // The round with outdated records is last, because only those may misdirect a call.
    for round in 0..3 {
        assert_eq!(lock(&names.addresses).misdirected_calls, 0);
        let delay = Duration::from_millis(story.below(2) * story.below(600));
        let frozen = [None, Some(BTreeMap::new()), Some(names.records())][round].clone();
        *lock(&names.dns) = Dns { delay, frozen };
        story.begin_clients();
        restart_in_random_order(story).await;
        lock(&names.dns).frozen = None;
        story.end_clients().await;
        check_contact(story).await?;
    }
    Ok(())
}

async fn restart_in_random_order(story: &mut Story) {
    let mut order = [0, 1, 2];
    order.sort_by_cached_key(|_| story.below(1000));
    for position in order {
        story.stop(position, story.below(2) == 0).await;
    }
    for position in order {
        story.start_only(position).await;
        tokio::time::sleep(Duration::from_millis(story.below(2000))).await;
    }
}

/// Checks that every member soon reaches all others, and accepts writes.
async fn check_contact(story: &Story) -> Result<(), String> {
    seconds(RECOVERY_SECONDS).await;
    for position in 0..3 {
        let contacts = story.life(position).node.contact_members(Duration::from_secs(2), 1).await;
        contacts
            .unwrap()
            .into_iter()
            .try_for_each(|contact| contact.reached.map(drop).map_err(|error| error.text))?;
    }
    for position in 0..3 {
        story.ask(position, "SELECT 1").await.map_err(|error| error.to_string())?;
    }
    Ok(())
}
