//! Derives Raft's timeouts and openraft's configuration from the flags.
//!
//! | value | derived from | default |
//! |---|---|---|
//! | heartbeat interval | 1/8 of the heartbeat timeout | 125 ms |
//! | leader lease | 9/10 of the election timeout | 900 ms |
//! | a follower starts an election | after the lease and up to 2/10 of the election timeout | 900–1100 ms |
//! | … if the leader's process has exited | after 3/10 of the election timeout | 300 ms |
//! | a failed election is repeated | after 3/10 to 9/10 of the election timeout | 300–900 ms |
//! | largest supported round-trip time | 1/3 of the election timeout | 333 ms |
//!
//! # Why the lease is so long
//! openraft has one heartbeat in flight per follower, and dates its acknowledgement to the moment the heartbeat was
//! scheduled. The newest acknowledgement can therefore be two round trips and one heartbeat interval old, and the lease
//! must outlast that. Reusing an earlier acknowledgement for a later heartbeat would shorten this, but would also let a
//! deposed leader confirm a linearizable read.
//!
//! openraft uses one setting both for the lease and for the longest election timeout, and a follower waits for their
//! sum. Failover would then take up to two leases, so `leadership::failover` starts the first election earlier.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::base::options::Timing;

/// The maximum number of entries in one append request.
const APPEND_ENTRIES_MAX: u64 = 300;
/// Time allowed for an election to finish before followers consider the previous leader lost.
const ELECTION_MARGIN: Duration = Duration::from_millis(300);

/// The timeouts that the node applies in addition to openraft's.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    /// How long a leader keeps its role without an acknowledgement from a quorum. Followers refuse to vote for another
    /// node for this long after a heartbeat.
    pub(crate) lease: Duration,
    /// The maximum random delay between the end of the lease and the first election, on a network without latency.
    pub(crate) election_jitter: Duration,
    /// How long after the last heartbeat followers may replace a leader that has exited, on a network without latency.
    pub(crate) early_election: Duration,
    /// How long after the last heartbeat a follower still reports the sender as the leader.
    pub(crate) leader_contact_max: Duration,
    /// The largest round-trip time between voters that these timeouts support.
    pub(crate) round_trip_max: Duration,
}

/// Returns openraft's configuration and the node's own timeouts.
///
/// # Errors
/// The flags contradict each other; the message names them.
pub(super) fn configure(timing: &Timing) -> Result<(Config, Timeouts), String> {
    check(timing)?;
    let milliseconds =
        |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX / 16);
    let heartbeat = milliseconds(timing.heartbeat_timeout);
    let election = milliseconds(timing.election_timeout);
    let heartbeat_interval = (heartbeat / 8).max(1);
    let election_timeout_min = (election * 3 / 10).max(heartbeat_interval + 1);
    let election_timeout_max = (election * 9 / 10).max(election_timeout_min + 1);
    let config = Config {
        cluster_name: "rq".to_owned(),
        heartbeat_interval,
        election_timeout_min,
        election_timeout_max,
        install_snapshot_timeout: 3_600_000,
        max_payload_entries: APPEND_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::Never,
        // openraft purges nothing on its own: the caller of a purge decides how many entries remain after a snapshot.
        max_in_snapshot_log_to_keep: u64::MAX,
        purge_batch_size: 1,
        replication_lag_threshold: 1_000_000,
        enable_pre_vote: Some(true),
        // A restarted leader must begin a new term: the archive detects a rollback by the entries of earlier ones.
        enable_leader_restore: Some(false),
        ..Config::default()
    };
    let lease = Duration::from_millis(election_timeout_max);
    let timeouts = Timeouts {
        lease,
        election_jitter: Duration::from_millis((election / 5).max(1)),
        early_election: Duration::from_millis(election_timeout_min),
        leader_contact_max: lease + Duration::from_millis(election_timeout_min) + ELECTION_MARGIN,
        round_trip_max: Duration::from_millis(election / 3),
    };
    Ok((config.validate().map_err(|error| error.to_string())?, timeouts))
}

/// Validates the flags with the rules and messages of rqlite's Raft library.
fn check(timing: &Timing) -> Result<(), String> {
    const MIN_MS: u128 = 5;
    let defaulted = |setting: Duration, default_ms| {
        if setting.is_zero() { default_ms } else { setting.as_millis() }
    };
    let heartbeat = defaulted(timing.heartbeat_timeout, 1000);
    let election = defaulted(timing.election_timeout, 1000);
    let lease = defaulted(timing.lease_timeout, 500);
    for (name, value) in [
        ("HeartbeatTimeout", heartbeat),
        ("ElectionTimeout", election),
        ("LeaderLeaseTimeout", lease),
    ] {
        if value < MIN_MS {
            return Err(format!("{name} is too low"));
        }
    }
    if !timing.commit_timeout.is_zero() && timing.commit_timeout.as_millis() < 1 {
        return Err("CommitTimeout is too low".to_owned());
    }
    if lease > heartbeat {
        return Err(format!(
            "LeaderLeaseTimeout ({lease}ms) cannot be larger than heartbeat timeout ({heartbeat}ms)"
        ));
    }
    if election < heartbeat {
        return Err(format!(
            "ElectionTimeout ({election}ms) must be equal or greater than Heartbeat Timeout \
             ({heartbeat}ms)"
        ));
    }
    Ok(())
}
