//! Leadership moves to the healthy voter with the highest priority, and stays there.

use crate::{
    Options,
    testing::{
        scenarios::scripted::failovers::keep_log,
        simulator::schedules::{
            script::{of_three_with, seconds},
            story::Story,
        },
    },
};

/// Gives the nodes at positions 0, 1 and 2 ascending priorities.
fn ascending(options: &mut Options) {
    keep_log(options);
    options.leader_priority = match options.node_id.as_deref() {
        Some("b") => 5,
        Some("c") => 10,
        _ => 0,
    };
}

impl Story {
    fn term(&self) -> u64 {
        self.life(0).node.inner().replication.consensus.term()
    }
}

#[test]
fn tier2_leadership_returns_to_the_highest_priority_without_errors_or_flapping() {
    of_three_with(ascending, &async |story| {
        story.create_table().await;
        let (writers, term) = (story.start_writers(&[0, 1], 400), story.term());
        seconds(20).await;
        assert_eq!((story.leader(), story.term()), (Some(2), term + 1));

        story.stop(2, false).await;
        seconds(30).await;
        let term = story.term();
        for _ in 0..3 {
            story.start_only(2).await;
            seconds(7).await;
            story.stop(2, false).await;
        }
        assert_eq!((story.leader(), story.term()), (Some(1), term), "a crash loop is ignored");

        story.start_only(2).await;
        seconds(30).await;
        let (told, _) = writers.finish().await;
        seconds(30).await;
        assert_eq!((story.leader(), story.term()), (Some(2), term + 1));
        story.assert_rows(told).await;
    });
}

#[test]
fn a_stepdown_chooses_the_highest_priority() {
    for (preferred, position) in [("b", 1), ("c", 2)] {
        let adjust: fn(&mut Options) = if preferred == "b" {
            |options| options.leader_priority = (options.node_id.as_deref() == Some("b")).into()
        } else {
            ascending
        };
        of_three_with(adjust, &async |story| {
            seconds(1).await;
            let route = crate::testing::simulator::schedules::clients::route(5_000);
            story.life(0).node.step_down(None, &route).await.unwrap();
            seconds(1).await;
            assert_eq!(story.leader(), Some(position));
        });
    }
}

#[test]
fn tier2_a_read_replica_is_never_preferred() {
    let replica = |options: &mut Options| {
        ascending(options);
        options.replica = options.leader_priority == 10;
    };
    of_three_with(replica, &async |story| {
        seconds(40).await;
        assert_eq!(story.leader(), Some(1));
        let route = crate::testing::simulator::schedules::clients::route(5_000);
        story.life(1).node.set_vote("c", true, &route).await.unwrap();
        seconds(20).await;
        assert_eq!(story.leader(), Some(2));
    });
}
