//! The rules of directories, each in the schedule that breaks without it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::join_all;
use rq_mount_protocol::directory::{
    AdminAction, Batch, DirectoryOutcome, Entry, Extent, FileRange, Inode, Operation, Publication,
    ReadRequest, Staging, TakeOver, Truncation, Version,
};
use rq_sql::Value;
use rq_sync::lock;

use crate::{
    Level,
    testing::simulator::{
        node::{simulated_runtime, values, write},
        schedules::{
            directories::admin,
            hosts::{SimulatedHost, file},
            script::seconds,
            story::Story,
            trace::Trace,
            watch_panics,
        },
    },
};

const LIMIT: u64 = 100 << 20;

/// Runs a scenario with the active host of the directory `a`.
pub(super) fn with_host(nodes: usize, scenario: impl AsyncFnOnce(&mut Story, &mut SimulatedHost)) {
    watch_panics();
    simulated_runtime().block_on(Box::pin(async {
        let mut story = Story::new(1, Trace::default());
        story.found_for_directories(nodes).await;
        let mut host = story.create_directory("a", LIMIT).await;
        host.take_over().await;
        scenario(&mut story, &mut host).await;
        story.watch();
    }));
}

pub(super) async fn number(story: &Story, sql: &str) -> i64 {
    match values(&story.life(story.leader().unwrap()).node, sql, Level::Weak).await.unwrap()[..] {
        [Value::Integer(number)] => number,
        ref other => panic!("{other:?}"),
    }
}

/// Asserts that the debug form of the outcome contains `expected`.
pub(super) async fn expect(host: &SimulatedHost, operation: Operation, expected: &str) {
    let outcome = format!("{:?}", host.call(operation).await);
    assert!(outcome.contains(expected), "expected {expected}, got {outcome}");
}

/// Sends a batch that the ledger does not know.
pub(super) async fn send(
    host: &mut SimulatedHost,
    expected: &str,
    change: impl FnOnce(&mut Batch),
) {
    let mut batch = host.batch();
    change(&mut batch);
    expect(host, Operation::Write(batch), expected).await;
    host.state.as_mut().unwrap().0.serial += u64::from(expected == "Committed");
}

pub(super) fn extent(offset: u64, length: usize) -> Extent {
    Extent { inode: 2, offset, data: vec![7; length].into(), is_padded: false }
}

/// Lets time pass while the host renews its lease.
pub(super) async fn wait(host: &mut SimulatedHost, count: u64) {
    for _ in 0..count {
        seconds(1).await;
        host.renew().await;
    }
}

#[test]
fn reads_return_what_random_batches_wrote() {
    with_host(1, async |_, host| {
        for round in 0..200 {
            host.write().await.unwrap();
            host.verify().await.unwrap();
            wait(host, (round % 50 == 0).into()).await;
        }
    });
}

#[test]
fn a_resent_batch_takes_effect_once_also_after_an_election() {
    with_host(3, async |story, host| {
        let first = Operation::Write(Batch { inodes: vec![file(2, 1)], ..host.batch() });
        join_all([(); 3].map(|()| expect(host, first.clone(), "Committed"))).await;
        story.stop(story.leader().unwrap(), false).await;
        while host.renew().await.is_none() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        send(host, "Committed", |it| it.inodes.push(file(2, 1))).await;
        send(host, "Committed", |it| it.inodes.push(file(2, 5))).await;
        expect(host, first, "Fenced").await;
        assert_eq!(number(story, "SELECT serial * 10 + size FROM directory, inode_1").await, 25);
    });
}

#[test]
fn only_the_current_grant_takes_over_or_writes() {
    with_host(1, async |story, host| {
        let (mut standby, batch) = (host.standby(), host.batch());
        let take_over = Operation::TakeOver(TakeOver { grant: host.grant, epoch: 5 });
        expect(&standby, take_over.clone(), "Fenced").await;
        expect(&standby, Operation::Write(batch.clone()), "Fenced").await;
        send(host, "Fenced", |it| it.grant = 0).await;
        wait(&mut standby, 4).await;
        send(host, "Fenced", |_| ()).await;
        standby.take_over().await;
        expect(host, take_over, "Fenced").await;
        assert!(host.verify().await.is_none() && host.state.is_none());
        send(&mut standby, "Committed", |it| it.inodes.push(Inode { links: 0, ..file(2, 9) }))
            .await;
        // A repeated takeover keeps the deleted files that are open, and a new one removes them.
        for (epoch, used) in [(standby.batch().base.epoch, 521), (6, 0)] {
            expect(
                &standby,
                Operation::TakeOver(TakeOver { grant: standby.grant, epoch }),
                "Owned",
            )
            .await;
            assert_eq!(number(story, "SELECT used FROM directory").await, used);
        }
    });
}

#[test]
fn a_lagging_node_neither_returns_old_data_nor_fences() {
    with_host(3, async |story, host| {
        let leader = story.leader().unwrap();
        let only = |position: usize| {
            Arc::new(Mutex::new(vec![lock(&story.directory)[position % 3].clone()]))
        };
        host.nodes = only(leader + 1);
        host.verify().await.unwrap();
        story.cut_off((leader + 1) % 3);
        host.nodes = only(leader);
        host.write().await.unwrap();
        host.nodes = only(leader + 1);
        assert!(host.verify().await.is_none() && host.state.is_some());
    });
}

#[test]
fn invalid_calls_change_nothing_and_reach_no_other_directory() {
    with_host(1, async |story, host| {
        let mut other = story.create_directory("b", LIMIT).await;
        other.take_over().await;
        send(host, "Fenced", |it| it.base = other.batch().base).await;
        let read = |version, length| {
            Operation::Read(ReadRequest {
                version,
                ranges: vec![FileRange { inode: 2, offset: 0, length }],
            })
        };
        expect(host, read(other.batch().base, 1), "Fenced").await;
        expect(host, read(host.batch().base, u32::MAX), "too large").await;
        for name in ["", ".", "..", "a/b", "a\0", &"a".repeat(256)] {
            send(host, "name is invalid", |it| {
                it.entries.push(Entry { parent: 1, name: name.to_owned().into(), inode: 2 });
            })
            .await;
        }
        for inode in [
            file(0, 0),
            file(1, 0),
            file(1 << 31, 0),
            file(2, u64::MAX),
            Inode { mode: 0o060_644, ..file(2, 0) },
            Inode { mode: 0o120_777, ..file(2, 0) },
        ] {
            send(host, "Rejected", |it| it.inodes.push(inode)).await;
        }
        for extent in [extent(u64::MAX, 2), extent(9, 2), extent(0, 2 << 20)] {
            send(host, "Rejected", |it| {
                (it.inodes, it.extents) = (vec![file(2, 10)], vec![extent]);
            })
            .await;
        }
        send(host, "root", |it| it.removals.push(1)).await;
        send(host, "too many", |it| it.removals = vec![2; 9000]).await;
        send(host, "size limit", |it| it.inodes.push(file(2, 3 * LIMIT))).await;
        assert_eq!(number(story, "SELECT sum(serial + used) FROM directory").await, 0);
    });
}

#[test]
fn batches_of_several_directories_share_an_entry() {
    with_host(1, async |story, host| {
        let mut other = story.create_directory("b", LIMIT).await;
        other.take_over().await;
        let applied = || story.life(0).node.inner().state.progress.applied().index;
        let before = applied();
        assert_eq!(tokio::join!(biased; host.write(), other.write()), (Some(()), Some(())));
        assert_eq!(applied(), before + 1);
    });
}

#[test]
fn a_large_file_is_freed_in_steps_while_its_number_is_reused() {
    with_host(1, async |story, host| {
        let chunks = "SELECT count(*) FROM chunk_1";
        let fill = |it: &mut Batch| {
            (it.inodes, it.extents) =
                (vec![file(2, 1000 << 14)], (0..1000).map(|it| extent(it << 14, 1)).collect());
        };
        send(host, "Committed", fill).await;
        send(host, "Committed", |it| {
            (it.removals, it.inodes, it.extents) =
                (vec![2], vec![file(2, 20_000)], vec![extent(1, 1)]);
        })
        .await;
        assert_eq!(number(story, chunks).await, 999);
        let request = ReadRequest {
            version: host.batch().base,
            ranges: vec![FileRange { inode: 2, offset: 1, length: 99_000 }],
        };
        let Some(DirectoryOutcome::Contents(read)) = host.call(Operation::Read(request)).await
        else {
            panic!()
        };
        assert_eq!(read.ranges[0].iter().rposition(|it| *it != 0), Some(0));
        let before = story.life(0).node.last_change();
        wait(host, 2).await;
        assert_eq!(
            (number(story, chunks).await, number(story, "SELECT count(*) FROM garbage").await),
            (1, 0)
        );
        assert!(story.life(0).node.last_change() >= before + 8);
        send(host, "Committed", fill).await;
        expect(
            host,
            admin(AdminAction::Remove(
                number(story, "SELECT id FROM directory").await.cast_unsigned(),
            )),
            "Done",
        )
        .await;
        send(host, "Fenced", |_| ()).await;
        seconds(2).await;
        assert_eq!(
            number(
                story,
                "SELECT count(*) FROM sqlite_schema WHERE name GLOB '*_1' AND sql NOTNULL"
            )
            .await,
            0
        );
    });
}

#[test]
fn full_voters_stop_growth_but_not_deletions_takeovers_or_other_directories() {
    with_host(3, async |story, host| {
        let leader = story.leader().unwrap();
        send(host, "Committed", |it| it.inodes.push(file(2, 10 << 20))).await;
        let mut other = story.create_directory("b", LIMIT).await;
        let follower = &story.machines[(leader + 1) % 3];
        follower.disks.files.set_free_space(Some(144 << 20));
        story.machines[(leader + 2) % 3].disks.files.set_free_space(Some(130 << 20));
        wait(host, 2).await;
        let available = host.renew().await.unwrap().space.available;
        assert!((20..22).contains(&(available >> 20)), "{available}");
        let warning = story.life(leader).node.directory_space_warning().unwrap();
        assert!(warning.contains(&format!("node {} can hold", follower.name)), "{warning}");
        expect(
            host,
            admin(AdminAction::Stage(Staging {
                id: 9,
                limit: LIMIT,
                bytes: LIMIT,
                ..Staging::default()
            })),
            "add disk space",
        )
        .await;
        story.machines.iter().for_each(|it| it.disks.files.set_free_space(Some(0)));
        wait(host, 3).await;
        assert_eq!(host.renew().await.unwrap().space.available, 0);
        send(host, "Committed", |it| it.inodes.push(file(3, 9 << 20))).await;
        // This host ignores its overdraft, and is stopped after 32 MiB.
        for step in 0..=64 {
            send(host, if step < 64 { "Committed" } else { "None" }, |batch| {
                batch.inodes.push(file(4, (step + 1) << 19));
                batch.extents.push(Extent { inode: 4, ..extent(step << 19, 1 << 19) });
            })
            .await;
        }
        send(host, "Committed", |it| it.truncations.push(Truncation { inode: 2, size: 0 })).await;
        other.take_over().await;
        other.write().await.unwrap();
    });
}

#[test]
fn a_full_follower_does_not_stop_the_applications_even_when_it_is_lost() {
    with_host(3, async |story, host| {
        let follower = (story.leader().unwrap() + 1) % 3;
        story.machines[follower].disks.files.set_free_space(Some(100 << 20));
        wait(host, 2).await;
        assert!(host.renew().await.unwrap().space.available > 0);
        story.cut_off(follower);
        wait(host, 8).await;
        assert!(host.renew().await.unwrap().space.available > 0);
    });
}

#[test]
fn a_restore_replaces_only_the_state_that_was_kept() {
    with_host(1, async |story, host| {
        expect(
            host,
            admin(AdminAction::Stage(Staging { id: 9, limit: LIMIT, ..Staging::default() })),
            "Done",
        )
        .await;
        let publish = |replaces| {
            admin(AdminAction::Publish(Publication {
                copy: Version { epoch: 9, serial: 0 },
                replaces,
            }))
        };
        let outdated = host.batch().base;
        expect(host, admin(AdminAction::Suspend(())), "Described").await;
        host.write().await.unwrap();
        expect(host, publish(None), "already exists").await;
        expect(host, publish(Some(outdated)), "has changed").await;
        expect(host, publish(Some(host.batch().base)), "Done").await;
        expect(host, admin(AdminAction::Discard(9)), "Done").await;
        send(host, "Fenced", |_| ()).await;
        assert_eq!(number(story, "SELECT id FROM directory WHERE state = 'active'").await, 9);
    });
}

#[test]
fn an_abandoned_copy_is_removed() {
    with_host(1, async |story, host| {
        expect(
            host,
            admin(AdminAction::Stage(Staging { id: 9, limit: LIMIT, ..Staging::default() })),
            "Done",
        )
        .await;
        for (minutes, directories) in [(0, 2), (50, 2), (11, 1)] {
            tokio::time::advance(Duration::from_secs(60 * minutes)).await;
            seconds(2).await;
            assert_eq!(number(story, "SELECT count(*) FROM directory").await, directories);
        }
    });
}

#[test]
fn a_load_ends_every_grant_and_a_recovered_quorum_continues() {
    with_host(3, async |story, host| {
        story.load_backup(host).await;
        story.recover_quorum(host).await;
    });
}

#[test]
fn a_sql_write_cannot_follow_the_first_directory_into_the_log() {
    watch_panics();
    simulated_runtime().block_on(Box::pin(async {
        let mut story = Story::new(1, Trace::default());
        story.found_for_directories(1).await;
        let node = &story.life(story.leader().unwrap()).node;
        let stall = node.inner().serving.writes.batcher.stall().await;
        let pause = |milliseconds| tokio::time::sleep(Duration::from_millis(milliseconds));
        let (_, result, ()) = tokio::join!(biased;
            story.create_directory("a", LIMIT),
            async {
                pause(100).await;
                node.execute_here(write(&["CREATE TABLE t (a)"])).await
            },
            async {
                pause(200).await;
                drop(stall);
            }
        );
        assert!(result.is_err_and(|it| it.to_string().contains("stores the directories")));
    }));
}
