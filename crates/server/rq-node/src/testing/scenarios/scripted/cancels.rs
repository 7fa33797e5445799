//! Cancels of a running write, with the faults that can stop one halfway.

use rq_sql::Statement;
use rq_sqlite::SessionState;

use super::{mounts::milliseconds, skips::in_cluster};
use crate::{
    CancelError, Error, Level, Session,
    control::cancelling,
    testing::simulator::{
        schedules::{appends, script::seconds, story::Story},
        world::Fate,
    },
};

impl Story {
    async fn cancel(&self, position: usize, index: u64) -> Result<(), CancelError> {
        self.life(position).node.cancel_write(index, None).await
    }

    /// Interrupts an entry on some nodes only, as a cancel does that stops halfway.
    async fn interrupt(&self, positions: &[usize], index: u64) {
        for position in positions {
            cancelling::interrupt(&self.life(*position).node.inner().serving.reads, index).await;
        }
        seconds(3).await;
    }

    #[track_caller]
    fn assert_no_damage(&self, position: usize) {
        let node = &self.life(position).node;
        assert_eq!(node.status().impairments, []);
        assert_eq!(node.counters()["store"]["num_entries_skipped"], 0);
    }
}

#[test]
fn a_cancelled_write_is_not_done_and_is_no_damage() {
    for nodes in [1, 3] {
        in_cluster(nodes, &async |story| {
            let (index, write) = story.begin_long_write(nodes / 2).await;
            assert_eq!(story.cancel(0, index + 1).await, Err(CancelError::NotRunning));
            assert_eq!(story.cancel(nodes - 1, index).await, Ok(()));
            assert_eq!(write.await.unwrap(), Err(Error::Cancelled));
            story.finish_long_write(0..nodes).await;
            assert_eq!(story.life(0).node.counters()["store"]["num_writes_cancelled"], 1);

            // The cancel is remembered after a power cut, and by nodes that join later.
            story.crash(0, Fate::PowerCut).await;
            story.start_all().await;
            for _ in 0..2 {
                story.join().await;
                story.whole().await;
                story.life(story.leader().unwrap()).node.snapshot(Some(0)).await.unwrap();
            }
            for position in 0..nodes + 2 {
                let parking = &story.life(position).node.inner().state.engine.parking;
                assert_eq!(Error::of_entry(parking.skip_error(index)), Error::Cancelled);
                story.assert_no_damage(position);
                assert_eq!(story.sees_long_write(position, Level::None).await, Some(false));
            }
        });
    }
}

#[test]
fn a_cancelled_commit_ends_its_transaction() {
    in_cluster(3, &async |story| {
        let caller = appends::caller();
        let mut session = Session::new(story.life(1).node.clone(), SessionState::default());
        for sql in ["BEGIN", "CREATE TABLE long (x)"] {
            session.execute(Statement::new(sql), &caller).await.unwrap();
        }
        story.slow_down(0..3);
        let cancel = async {
            milliseconds(300).await;
            assert_eq!(story.sees_long_write(2, Level::Linearizable).await, Some(false));
            assert_eq!(story.sees_long_write(2, Level::Strong).await, None, "under the lock");
            story.cancel(2, story.running_index(2)).await.unwrap();
        };
        let (commit, ()) = tokio::join!(session.execute(Statement::new("COMMIT"), &caller), cancel);
        assert_eq!(commit.unwrap_err().to_string(), Error::Cancelled.to_string());
        assert!(session.is_autocommit());
        story.finish_long_write(0..3).await;
    });
}

#[test]
fn a_cancel_that_cannot_succeed_interrupts_nobody() {
    in_cluster(3, &async |story| {
        let (index, write) = story.begin_long_write(0).await;
        story.crash(2, Fate::PowerCut).await;
        let refusal = story.cancel(1, index).await.unwrap_err().to_string();
        assert!(refusal.contains("node c is unreachable"), "{refusal}");

        story.start_all().await;
        seconds(3).await;
        let refusal = story.cancel(1, index).await.unwrap_err().to_string();
        assert!(refusal.contains("before a reboot"), "{refusal}");
        story.interrupt(&[2], index).await;

        story.finish_long_write([2]).await;
        assert_eq!(story.cancel(1, index).await, Err(CancelError::TooLate("c".to_owned())));
        assert_eq!(story.parked(), [0; 0]);
        story.finish_long_write(0..3).await;
        assert_eq!(write.await.unwrap(), Ok(()));
    });
}

#[test]
fn vacuum_and_split_requests_are_refused() {
    in_cluster(1, &async |story| {
        for (sql, reason) in [("VACUUM", "VACUUM cannot"), ("DELETE FROM marks; VACUUM", "split")] {
            story.slow_down([0]);
            let write = story.send_write(0, &[sql]);
            milliseconds(300).await;
            let refusal = story.cancel(0, story.running_index(0)).await.unwrap_err().to_string();
            assert!(refusal.contains(reason), "{refusal}");
            story.finish_long_write([0]).await;
            assert_eq!(write.await.unwrap(), Ok(()));
        }
    });
}

#[test]
fn a_cancel_that_stops_halfway_disturbs_no_read_and_ends_as_too_late() {
    in_cluster(3, &async |story| {
        let (index, write) = story.begin_long_write(1).await;
        story.interrupt(&[1, 2], index).await;
        assert_eq!(story.parked(), [1, 2]);
        assert!(story.life(1).node.is_ready());
        assert_eq!(story.sees_long_write(1, Level::Linearizable).await, Some(false));
        story.finish_long_write(0..3).await;
        assert_eq!(write.await.unwrap(), Ok(()));
        seconds(1).await;
        assert_eq!(story.sees_long_write(2, Level::None).await, Some(true));
        story.assert_no_damage(2);
    });
}

#[test]
fn status_names_the_last_decider_if_it_dies_and_both_remedies_work() {
    for restarts in [true, false] {
        in_cluster(3, &async |story| {
            let (index, _) = story.begin_long_write(0).await;
            story.interrupt(&[1, 2], index).await;
            story.crash(0, Fate::Kill).await;
            seconds(5).await;
            story.assert_advice(
                1,
                "node a is unreachable, and may have applied it: start that node",
            );
            story.assert_advice(1, &format!("rqctl recover skip {index}"));
            if restarts {
                story.start_all().await;
                seconds(10).await;
                story.cancel(1, index).await.unwrap();
            } else {
                story.life(1).node.skip_entry(index).await.unwrap();
                story.machines[0].wanted = false;
            }
            story.finish_long_write(0..3).await;
            seconds(10).await;
            story.ask(2, "CREATE TABLE later (x)").await.unwrap();
            assert_eq!(story.sees_long_write(2, Level::Strong).await, Some(false));
            story.assert_no_damage(2);
        });
    }
}
