//! Reads beside a long entry: each rule of `serving/read/passing.rs`, in the schedule that needs it.

use std::{cell::Cell, time::Duration};

use rq_sql::Statement;
use rq_sqlite::SessionState;
use rq_transport::Lane;
use tokio::time::timeout;

use super::{long_writes::FIND_LONG_WRITE, mounts::milliseconds, skips::in_cluster};
use crate::{
    BeginOption, Caller,
    Level::{self, Linearizable},
    Session,
    testing::simulator::{
        pace::omit_rule,
        schedules::{appends, clients::route, network::Leg, script::seconds, story::Story},
        world::Fate,
    },
};

/// Runs a schedule that ends with a read which must not miss the long write. Asserts that the read
/// misses it exactly if `rule` is omitted.
fn assert_rule_is_needed(rule: u8, schedule: &impl AsyncFn(&mut Story) -> Option<bool>) {
    for omitted in [0, rule] {
        let is_stale = Cell::new(false);
        in_cluster(3, &async |story| {
            omit_rule(omitted);
            is_stale.set(schedule(story).await == Some(false));
            omit_rule(0);
            story.finish_long_write(0..3).await;
        });
        assert_eq!(is_stale.get(), omitted == rule, "without rule {omitted}");
    }
}

#[test]
fn reads_pass_until_one_node_finishes_and_are_then_forwarded_to_it() {
    for nodes in [1, 3] {
        in_cluster(nodes, &async |story| {
            let (_, write) = story.begin_long_write(0).await;
            for is_finished in [false, true] {
                for position in 0..nodes {
                    let seen = story.sees_long_write(position, Linearizable).await;
                    assert_eq!(seen, Some(is_finished), "node {position}");
                }
                story.finish_long_write([nodes - 1]).await;
            }
            story.finish_long_write(0..nodes).await;
            write.await.unwrap().unwrap();
        });
    }
}

#[test]
fn a_read_does_not_join_a_round_that_has_begun() {
    assert_rule_is_needed(1, &async |story| {
        let (_, write) = story.begin_long_write(0).await;
        story.air.hold("b:4002", "c:4002", Lane::Control, Leg::Response);
        let second_read = async {
            milliseconds(100).await;
            story.finish_long_write([0]).await;
            write.await.unwrap().unwrap();
            story.sees_long_write(1, Linearizable).await
        };
        let release = async {
            milliseconds(500).await;
            story.air.release("b:4002", "c:4002").await;
        };
        tokio::join!(biased; story.sees_long_write(1, Linearizable), second_read, release).1
    });
}

#[test]
fn a_read_does_not_pass_an_entry_that_was_acknowledged_before_a_power_cut() {
    assert_rule_is_needed(3, &async |story| {
        let (_, write) = story.begin_long_write(0).await;
        story.finish_long_write([0]).await;
        write.await.unwrap().unwrap();
        story.slow_down([0]);
        story.crash(0, Fate::PowerCut).await;
        story.start_all().await;
        seconds(5).await;
        story.sees_long_write(1, Linearizable).await
    });
}

#[test]
fn a_read_does_not_pass_an_entry_that_a_replica_or_a_removed_node_has_shown() {
    for is_removed in [false, true] {
        assert_rule_is_needed(4, &async |story| {
            let leader = story.life(0).node.clone();
            leader.set_vote("c", false, &route(5_000)).await.unwrap();
            story.begin_long_write(0).await;
            story.finish_long_write([2]).await;
            assert_eq!(story.sees_long_write(2, Linearizable).await, Some(true));
            story.machines[2].wanted = false;
            story.crash(2, Fate::Kill).await;
            if is_removed {
                // The removal takes effect, although its response waits for the long entry.
                drop(timeout(Duration::from_secs(1), leader.remove("c", &route(5_000))).await);
                assert_eq!(story.life(1).node.members().len(), 2);
            }
            story.sees_long_write(1, Linearizable).await
        });
    }
}

#[test]
fn reads_continue_through_a_join_and_a_change_of_the_leader() {
    in_cluster(3, &async |story| {
        let (_, write) = story.begin_long_write(1).await;
        story.life(0).node.step_down(Some("c"), &route(5_000)).await.unwrap();
        story.join().await;
        seconds(3).await;
        assert_eq!(story.sees_long_write(3, Level::None).await, Some(false));
        story.cut_off(3);
        for position in 0..3 {
            assert_eq!(story.sees_long_write(position, Linearizable).await, Some(false));
        }
        story.air.heal();
        story.finish_long_write(0..3).await;
        write.await.unwrap().unwrap();
        seconds(10).await;
    });
}

#[test]
fn a_new_leader_serves_weak_reads_until_another_node_finishes() {
    in_cluster(3, &async |story| {
        let (_, write) = story.begin_long_write(1).await;
        story.life(0).node.step_down(Some("c"), &route(5_000)).await.unwrap();
        seconds(3).await;
        for position in 0..3 {
            assert_eq!(story.sees_long_write(position, Level::Weak).await, Some(false));
        }
        story.finish_long_write([0]).await;
        assert_eq!(story.sees_long_write(2, Level::Weak).await, None);
        story.finish_long_write(0..3).await;
        write.await.unwrap().unwrap();
    });
}

#[test]
fn a_member_that_was_down_before_the_entry_stops_no_read() {
    for fault in ["killed", "frozen", "partitioned"] {
        in_cluster(3, &async |story| {
            match fault {
                "killed" => story.crash(2, Fate::Kill).await,
                "frozen" => story.life(2).host.pause.set(true),
                _ => story.cut_off(2),
            }
            seconds(2).await;
            let (_, write) = story.begin_long_write(0).await;
            for position in [0, 1, 0, 1] {
                let seen = story.sees_long_write(position, Linearizable).await;
                assert_eq!(seen, Some(false), "{fault}");
                seconds(3).await;
            }
            story.finish_long_write(0..3).await;
            write.await.unwrap().unwrap();
        });
    }
}

#[test]
fn a_restarted_leader_does_not_answer_for_a_member() {
    in_cluster(3, &async |story| {
        story.begin_long_write(0).await;
        story.finish_long_write([2]).await;
        assert_eq!(story.sees_long_write(2, Linearizable).await, Some(true));
        story.crash(2, Fate::Kill).await;
        story.crash(0, Fate::Kill).await;
        story.start_only(0).await;
        for _ in 0..5 {
            assert_eq!(story.sees_long_write(1, Linearizable).await, None);
        }
        story.finish_long_write(0..3).await;
    });
}

#[test]
fn read_transactions_pass_but_strong_reads_and_begin_immediate_wait() {
    in_cluster(3, &async |story| {
        let (_, write) = story.begin_long_write(0).await;
        for (statement, level, begin, passes) in [
            ("BEGIN", Linearizable, BeginOption::AsWritten, true),
            ("BEGIN", Level::Strong, BeginOption::AsWritten, false),
            ("BEGIN IMMEDIATE", Linearizable, BeginOption::AsWritten, false),
            ("BEGIN IMMEDIATE", Linearizable, BeginOption::Concurrent, false),
        ] {
            let caller = Caller { level, begin, ..appends::caller() };
            let mut session = Session::new(story.life(1).node.clone(), SessionState::default());
            let transaction = Box::pin(async {
                for sql in [statement, FIND_LONG_WRITE] {
                    session.execute(Statement::new(sql), &caller).await.unwrap();
                }
            });
            let has_passed = timeout(Duration::from_secs(1), transaction).await.is_ok();
            assert_eq!(has_passed, passes, "{statement}, {level:?}, {begin:?}");
        }
        assert_eq!(story.sees_long_write(1, Level::Strong).await, None);
        story.finish_long_write(0..3).await;
        write.await.unwrap().unwrap();
    });
}
