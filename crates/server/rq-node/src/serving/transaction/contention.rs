//! Learns which statements keep causing conflicts, and decides what they wait for before they run.
//!
//! Each node learns from the transactions of its own sessions. While a statement's conflicts
//! continue, its [`Precaution`] rises. The precaution falls again with time, because only an attempt
//! without it shows whether it is still needed. Correctness depends on none of this.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher as _},
    sync::Mutex,
    time::Duration,
};

use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::time::Instant;

/// The most statements that are tracked.
const STATEMENTS_MAX: usize = 1024;
/// A precaution rises at this score. A conflict adds its weight, and a commit subtracts 1.
const SCORE_MAX: u32 = 32;
/// A precaution also rises with each conflict from this many on, if they happen one after the other
/// without a commit. That lets a single client succeed long before its tenth attempt.
const STREAK_MAX: u32 = 3;

/// What a concurrent transaction waits for before a statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Precaution {
    #[default]
    None,
    /// The end of the transactions that have run this statement with the same values.
    QueueByValues,
    /// The end of the transactions that have run this statement with any values.
    QueueByShape,
    /// The write lock, which also keeps other kinds of writes away.
    Lock,
}

impl Precaution {
    fn stronger(self) -> Self {
        match self {
            Self::None => Self::QueueByValues,
            Self::QueueByValues => Self::QueueByShape,
            Self::QueueByShape | Self::Lock => Self::Lock,
        }
    }

    fn weaker(self) -> Self {
        match self {
            Self::None | Self::QueueByValues => Self::None,
            Self::QueueByShape => Self::QueueByValues,
            Self::Lock => Self::QueueByShape,
        }
    }

    /// After this time, the precaution falls by one step. The cheapest one lasts longest.
    fn duration(self) -> Duration {
        Duration::from_secs(if self == Self::QueueByValues { 60 } else { 10 })
    }

    /// The first step costs little, and is taken if one transaction in nine conflicts. The others
    /// end most concurrency, and need one in three.
    fn conflict_weight(self) -> u32 {
        if self == Self::None { 8 } else { 2 }
    }
}

/// A statement within a kind of transaction, by the hashes of two shapes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StatementKind {
    /// The shape of the transaction's first statement.
    pub(super) first_shape: u64,
    pub(super) shape: u64,
}

/// What was known about a statement when a transaction ran it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Assessment {
    pub(super) precaution: Precaution,
    /// The number of conflicts that have followed each other since the last commit.
    streak: u32,
}

/// The statements that have recently caused conflicts.
#[derive(Debug, Default)]
pub(crate) struct Contention(Mutex<BTreeMap<StatementKind, ConflictRecord>>);

#[derive(Debug)]
struct ConflictRecord {
    assessment: Assessment,
    score: u32,
    relaxes_at: Instant,
}

impl ConflictRecord {
    /// Lowers the precaution as time has passed. Returns whether the record is still needed.
    fn relax(&mut self, now: Instant) -> bool {
        while self.relaxes_at <= now {
            if self.assessment.precaution == Precaution::None {
                return false;
            }
            self.assessment.precaution = self.assessment.precaution.weaker();
            self.score = 0;
            self.relaxes_at += self.assessment.precaution.duration();
        }
        true
    }
}

impl Contention {
    pub(super) fn is_empty(&self) -> bool {
        lock(&self.0).is_empty()
    }

    /// The assessment of a statement; `None` if it has not caused a conflict recently.
    pub(super) fn assess(&self, kind: StatementKind) -> Option<Assessment> {
        let mut records = lock(&self.0);
        let record = records.get_mut(&kind)?;
        if record.relax(Instant::now()) {
            return Some(record.assessment);
        }
        records.remove(&kind);
        None
    }

    /// Records the commit of a transaction that has run this statement.
    pub(super) fn record_commit(&self, kind: StatementKind) {
        if let Some(record) = lock(&self.0).get_mut(&kind) {
            record.score = record.score.saturating_sub(1);
            record.assessment.streak = 0;
        }
    }

    /// Records a conflict of a statement that ran under the assessment `earlier`.
    pub(super) fn record_conflict(&self, kind: StatementKind, earlier: Assessment) {
        let now = Instant::now();
        let relaxes_at = now + Precaution::None.duration();
        let mut records = lock(&self.0);
        records.retain(|_, record| record.relax(now));
        if records.len() >= STATEMENTS_MAX && !records.contains_key(&kind) {
            return;
        }
        let new = ConflictRecord { assessment: Assessment::default(), score: 0, relaxes_at };
        let record = records.entry(kind).or_insert(new);
        let Assessment { precaution, streak } = &mut record.assessment;
        // A transaction that ran under another precaution says nothing about the current one.
        if earlier.precaution != *precaution {
            return;
        }
        // Transactions that overlap have seen the same streak, and so extend it only once.
        *streak = (*streak).max(earlier.streak.min(*streak).saturating_add(1));
        record.score += precaution.conflict_weight();
        if record.score >= SCORE_MAX || *streak >= STREAK_MAX {
            *precaution = precaution.stronger();
            record.score = 0;
            record.relaxes_at = now + precaution.duration();
        }
    }
}

/// A hash that is equal on all nodes of one version.
pub(super) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The hash of a statement with its values. Even without values, it differs from that of the shape.
pub(super) fn hash_with_values(statement: &Statement) -> u64 {
    statement.parameters.iter().fold(hash_of(("values", &statement.sql)), |hash, parameter| {
        match &parameter.value {
            Value::Null => hash_of(hash),
            Value::Integer(integer) => hash_of((hash, integer)),
            Value::Real(real) => hash_of((hash, real.to_bits())),
            Value::Text(bytes) | Value::Blob(bytes) => hash_of((hash, bytes)),
        }
    })
}
