//! Gives the write lock to a concurrent transaction that keeps losing.
//!
//! `contention` judges the kinds of transactions of one node, so other clients' commits can hide a
//! single loser from it, and so can a load balancer. Therefore the leader also counts the conflicts
//! of each statement with its values, and no commit lowers that count.
//!
//! The lock must be taken before the statement runs, but a query usually runs on the session's node.
//! So the leader announces a statement to all members shortly before the statement is due for the
//! lock, and they then send that statement to the leader. Correctness depends on none of this.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sql::Statement;
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    Transactions,
    contention::hash_with_values,
    protocol::{Action, LeaderCall},
};
use crate::replication::rpc::message::{RpcRequest, StatementHashes};

/// A statement takes the lock after this many conflicts. The manual's loop makes ten attempts, which
/// leaves two for a conflict that was not counted, or for one on an earlier statement.
const CONFLICTS_BEFORE_LOCK: u32 = 7;
/// A statement is announced from this many conflicts on, so that no retry outruns the announcement.
const CONFLICTS_BEFORE_ANNOUNCEMENT: u32 = 5;
/// The leader cannot tell the clients of one statement apart. So all get the lock for this long
/// after the last conflict, which is twice the pause of the manual's loop before the next attempt.
const LOCK_PERIOD: Duration = Duration::from_secs(5);
/// How long a conflict or an announcement is remembered.
const RETENTION: Duration = Duration::from_secs(30);
/// Within this time, transactions that have lost to the same write count as one conflict. A later
/// one may be a retry on a follower that lags.
const OVERLAP_MAX: Duration = Duration::from_millis(50);
/// The most statements that are counted, and the most that are known from announcements.
const STATEMENTS_MAX: usize = 4096;
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// The statements that keep losing, each by [`hash_with_values`].
#[derive(Debug, Default)]
pub(crate) struct Starvation {
    /// The conflicts that this node has seen as the leader.
    losses: Mutex<BTreeMap<u64, Losses>>,
    /// When the leader last announced each statement.
    announced: Mutex<BTreeMap<u64, Instant>>,
}

#[derive(Clone, Copy, Debug)]
struct Losses {
    conflicts: u32,
    last_conflict: Instant,
    /// A transaction that is valid at this index has seen the write that won the last conflict.
    winner_index: u64,
    /// Whether a transaction was sent to the lock since the last conflict.
    has_had_lock: bool,
}

impl Losses {
    fn is_current(&self) -> bool {
        self.last_conflict.elapsed() < if self.has_had_lock { LOCK_PERIOD } else { RETENTION }
    }
}

/// What the leader keeps of a call, in case the call ends in a conflict.
pub(super) struct AttemptedStatements {
    /// The statements of the transcript, and then that of the call.
    hashes: Vec<u64>,
    valid_at: u64,
}

impl AttemptedStatements {
    /// Returns `None` unless the call's transaction has begun as a concurrent one.
    pub(super) fn of(call: &LeaderCall) -> Option<Self> {
        let transcript = call.transcript.as_ref().filter(|transcript| transcript.reserves_ids)?;
        let statements = transcript.steps().iter().map(|record| &record.step.statement);
        let mut hashes: Vec<_> = statements.map(hash_with_values).collect();
        if let Action::Run(step) = &call.action {
            hashes.push(hash_with_values(&step.statement));
        }
        Some(Self { hashes, valid_at: call.valid_at.unwrap_or_default() })
    }
}

impl Starvation {
    /// Counts a conflict of the statement at `position`, and returns the statements to announce.
    fn count(&self, attempt: &AttemptedStatements, position: usize, applied: u64) -> Vec<u64> {
        let Some(&loser) = attempt.hashes.get(position) else { return Vec::new() };
        let mut losses = lock(&self.losses);
        // A transaction may lose on another statement each time, so its statements share one count.
        let mut hashes = vec![loser];
        let mut earlier = Vec::new();
        for hash in &attempt.hashes {
            if let Some(record) = losses.get(hash).filter(|record| record.is_current()) {
                earlier.push(*record);
                hashes.push(*hash);
            }
        }
        let highest = earlier.into_iter().max_by_key(|record| record.conflicts);
        let record = match highest {
            Some(record)
                if attempt.valid_at < record.winner_index
                    && record.last_conflict.elapsed() < OVERLAP_MAX =>
            {
                return Vec::new();
            }
            _ => Losses {
                conflicts: highest.map_or(1, |record| record.conflicts.saturating_add(1)),
                last_conflict: Instant::now(),
                // The winner is not applied yet if it is in the same group of commits.
                winner_index: applied.max(attempt.valid_at.saturating_add(1)),
                has_had_lock: false,
            },
        };
        if losses.len() >= STATEMENTS_MAX {
            make_space(&mut losses);
        }
        losses.extend(hashes.iter().map(|hash| (*hash, record)));
        if record.conflicts >= CONFLICTS_BEFORE_ANNOUNCEMENT { hashes } else { Vec::new() }
    }

    /// Whether a transaction must take the write lock before this statement.
    pub(super) fn claims_lock(&self, statement: &Statement) -> bool {
        let mut losses = lock(&self.losses);
        if losses.is_empty() {
            return false;
        }
        match losses.get_mut(&hash_with_values(statement)) {
            Some(record) if record.conflicts >= CONFLICTS_BEFORE_LOCK && record.is_current() => {
                record.has_had_lock = true;
                true
            }
            _ => false,
        }
    }

    /// Records an announcement of the leader.
    pub(crate) fn note_announcement(&self, hashes: &[u64]) {
        let mut announced = lock(&self.announced);
        announced.retain(|_, time| time.elapsed() < RETENTION);
        for hash in hashes {
            if announced.len() < STATEMENTS_MAX || announced.contains_key(hash) {
                announced.insert(*hash, Instant::now());
            }
        }
    }

    /// Whether the leader may want this statement to take the lock.
    pub(super) fn is_announced(&self, statement: &Statement) -> bool {
        let announced = lock(&self.announced);
        if announced.is_empty() {
            return false;
        }
        announced.get(&hash_with_values(statement)).is_some_and(|time| time.elapsed() < RETENTION)
    }
}

/// Keeps only the half of the records that have the most conflicts, and among equals the newest.
fn make_space(losses: &mut BTreeMap<u64, Losses>) {
    let mut records: Vec<_> =
        std::mem::take(losses).into_iter().filter(|(_, record)| record.is_current()).collect();
    records.sort_by_key(|(_, record)| (record.conflicts, record.last_conflict));
    losses.extend(records.into_iter().rev().take(STATEMENTS_MAX / 2));
}

impl Transactions {
    /// Counts a conflict on the leader, and announces the statements that keep losing.
    pub(super) fn count_loss(self: &Arc<Self>, attempt: &AttemptedStatements, position: usize) {
        let hashes = self.starvation.count(attempt, position, self.state.progress.applied().index);
        if hashes.is_empty() {
            return;
        }
        self.starvation.note_announcement(&hashes);
        let identity = &self.base.identity;
        for member in self.replication.consensus.members() {
            if member.raft_id == identity.raft_id {
                continue;
            }
            let address = identity.address(member.raft_id, &member.peer.raft_addr);
            let request = RpcRequest::LosingStatements(StatementHashes { hashes: hashes.clone() });
            let replication = Arc::clone(&self.replication);
            // The next conflict repeats a failed announcement.
            tokio::spawn(async move {
                drop(replication.client.call(&address, request, None, ANNOUNCEMENT_TIMEOUT).await);
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// Counts a conflict of a transaction that is valid at `valid_at`, and lost to the next entry.
    fn lose(starvation: &Starvation, statements: &[&str], position: usize, valid_at: u64) {
        let hashes = statements.iter().map(|sql| hash_with_values(&Statement::new(*sql))).collect();
        starvation.count(&AttemptedStatements { hashes, valid_at }, position, valid_at + 1);
    }

    fn claims_lock(starvation: &Starvation, sql: &str) -> bool {
        starvation.claims_lock(&Statement::new(sql))
    }

    #[tokio::test(start_paused = true)]
    async fn only_successive_conflicts_lead_to_the_lock_and_only_for_a_while() {
        let starvation = Starvation::default();
        for valid_at in 0..u64::from(CONFLICTS_BEFORE_LOCK) {
            assert!(!claims_lock(&starvation, "hot"));
            for _ in 0..20 {
                lose(&starvation, &["shared", "hot"], 1, valid_at);
            }
        }
        assert!(!claims_lock(&starvation, "shared"));
        // The lock is kept for a client that pauses for long.
        sleep(LOCK_PERIOD).await;
        assert!(claims_lock(&starvation, "hot"));
        assert!(!claims_lock(&starvation, "hot"));
        lose(&starvation, &["hot"], 0, 100);
        assert!(!claims_lock(&starvation, "hot"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_count_survives_alternating_statements_and_a_flood_of_other_conflicts() {
        let starvation = Starvation::default();
        for attempt in 0..CONFLICTS_BEFORE_LOCK {
            lose(&starvation, &["first", "second"], attempt as usize % 2, attempt.into());
            for other in (0..STATEMENTS_MAX).filter(|_| attempt > 0) {
                lose(&starvation, &[&format!("{attempt} {other}")], 0, 0);
            }
        }
        assert!(claims_lock(&starvation, "first") && claims_lock(&starvation, "second"));
        assert!(lock(&starvation.losses).len() <= STATEMENTS_MAX);
    }
}
