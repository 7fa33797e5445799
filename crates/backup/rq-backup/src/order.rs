//! Orders the backups of a location. Everything that chooses or prunes backups uses [`order`].
//!
//! The order has two steps:
//!
//! 1. *Chronology*: the sequence in which the backups were taken. Clocks can be wrong, so a manifest
//!    names the backups that already existed although their time is later.
//! 2. *Rank*: a backup that a quorum has confirmed was the cluster's current state, so it outranks
//!    all earlier ones, even if the log index has fallen. Any other backup may come from a lagging
//!    node, and ranks below those of its cluster with a higher index.

use std::collections::{HashMap, VecDeque};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::keep::is_in_future;

/// Appended to the name of a backup, names its manifest.
pub const MANIFEST_SUFFIX: &str = ".manifest.json";

/// Identifies a backup in the manifest of another, whatever its file is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BackupStamp {
    /// The time of the backup, in seconds since 1970.
    pub unix_time: i64,
    /// The index of the last log entry in the backup.
    pub applied_index: Option<u64>,
}

/// What decides the place of a backup.
#[derive(Clone, Copy, Debug, Default)]
pub struct BackupFacts<'a> {
    /// The file name, which breaks ties.
    pub name: &'a str,
    /// When the backup was taken, or else modified.
    pub time: Timestamp,
    /// Whether `time` is only the modification time, which a copy changes.
    pub is_undated: bool,
    /// The ID of the backup's cluster.
    pub cluster: Option<&'a str>,
    /// The index of the last log entry in the backup.
    pub index: Option<u64>,
    /// Whether a quorum has confirmed that the backup had all acknowledged writes.
    pub is_confirmed: bool,
    /// The backups that were taken before this one, although their stamps are later.
    pub follows: &'a [BackupStamp],
}

/// The place of a backup among those of its location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BackupPlace {
    /// The most advanced backup has the highest rank.
    pub rank: usize,
    /// The backup that was taken last has the highest sequence number.
    pub sequence: usize,
}

impl BackupFacts<'_> {
    /// The identity of the backup in the manifests of others.
    pub fn stamp(&self) -> BackupStamp {
        BackupStamp { unix_time: self.time.as_second(), applied_index: self.index }
    }

    /// Whether the log indexes of both backups are known, and belong to one cluster.
    fn shares_log_with(&self, other: &Self) -> bool {
        self.cluster == other.cluster && self.index.is_some() && other.index.is_some()
    }
}

/// Returns the place of each backup. The result does not depend on the order of `backups`.
pub fn order(backups: &[BackupFacts<'_>], now: Timestamp) -> Vec<BackupPlace> {
    let mut places = vec![BackupPlace::default(); backups.len()];
    let mut ranking: Vec<usize> = Vec::new();
    for (sequence, position) in chronology(backups, now).into_iter().enumerate() {
        let backup = &backups[position];
        let mut rank = ranking.len();
        if !backup.is_confirmed && backup.cluster.is_some() {
            let ranked = ranking.iter().map(|other| &backups[*other]).enumerate().rev();
            let ahead = ranked
                .filter(|(_, other)| other.shares_log_with(backup))
                .take_while(|(_, other)| other.index > backup.index);
            rank = ahead.last().map_or(rank, |(lowest, _)| lowest);
        }
        ranking.insert(rank, position);
        places[position].sequence = sequence;
    }
    for (rank, position) in ranking.into_iter().enumerate() {
        places[position].rank = rank;
    }
    places
}

/// The positions of the backups, in the order in which they were taken.
fn chronology(backups: &[BackupFacts<'_>], now: Timestamp) -> Vec<usize> {
    let mut waiting: VecDeque<_> = (0..backups.len()).collect();
    waiting.make_contiguous().sort_by_cached_key(|position| {
        let backup = &backups[*position];
        (
            !backup.is_undated,
            credible_time(backup, backups, now),
            backup.index,
            backup.time,
            backup.name,
        )
    });
    let mut unplaced = HashMap::<_, usize>::new();
    for backup in backups {
        *unplaced.entry(backup.stamp()).or_default() += 1;
    }
    let mut placed = Vec::new();
    loop {
        let is_placed = |stamp| unplaced.get(stamp).is_none_or(|count| *count == 0);
        let next =
            waiting.iter().position(|position| backups[*position].follows.iter().all(is_placed));
        // Edited manifests may form a cycle, which the time then breaks.
        let Some(position) = waiting.remove(next.unwrap_or(0)) else { return placed };
        unplaced.entry(backups[position].stamp()).and_modify(|count| *count -= 1);
        placed.push(position);
    }
}

/// A backup that is dated in the future gets the time of the last one with a lower log index.
fn credible_time(backup: &BackupFacts<'_>, all: &[BackupFacts<'_>], now: Timestamp) -> Timestamp {
    if !is_in_future(backup.time, now) {
        return backup.time;
    }
    let behind =
        all.iter().filter(|other| other.shares_log_with(backup) && other.index < backup.index);
    let times = behind.map(|other| other.time).filter(|time| !is_in_future(*time, now));
    times.max().unwrap_or(Timestamp::MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1000;

    fn unconfirmed(name: &str, second: i64, index: u64) -> BackupFacts<'_> {
        let time = Timestamp::from_second(second).unwrap();
        BackupFacts { name, time, cluster: Some("c"), index: Some(index), ..BackupFacts::default() }
    }

    fn confirmed(name: &str, second: i64, index: u64) -> BackupFacts<'_> {
        BackupFacts { is_confirmed: true, ..unconfirmed(name, second, index) }
    }

    #[test]
    fn a_second_backup_outranks_the_first_only_if_it_is_more_advanced() {
        let first = confirmed("first", 10, 50);
        let follows = &[first.stamp()];
        for (second, wins) in [
            (unconfirmed("lagging", 20, 49), false),
            (unconfirmed("equal", 20, 50), true),
            (confirmed("rolled back", 20, 49), true),
            (unconfirmed("before the rollback", 5, 51), false),
            (BackupFacts { follows, ..confirmed("slow clock", 5, 51) }, true),
            (BackupFacts { follows, ..unconfirmed("slow and lagging", 5, 49) }, false),
            (confirmed("future and ahead", 9 * NOW, 51), true),
            (confirmed("future and behind", 9 * NOW, 49), false),
            (BackupFacts { cluster: Some("new"), ..unconfirmed("other log", 20, 1) }, true),
            (BackupFacts { is_undated: true, index: None, ..unconfirmed("copy", 20, 0) }, false),
        ] {
            let now = Timestamp::from_second(NOW).unwrap();
            assert_eq!(order(&[first, second], now)[1].rank == 1, wins, "{}", second.name);
            assert_eq!(order(&[second, first], now)[0].rank == 1, wins, "{}", second.name);
        }
    }

    #[test]
    fn time_breaks_a_cycle() {
        let backups = [confirmed("late", 2, 1), confirmed("early", 1, 1)];
        let follows = &backups.map(|backup| backup.stamp());
        let cycle = backups.map(|backup| BackupFacts { follows, ..backup });
        assert_eq!(order(&cycle, Timestamp::MAX)[0].rank, 1);
    }
}
