//! The streams that this node keeps: those with an open transaction or stored SQL.
//!
//! A request holds a [`Lease`] on its stream. If it finishes, the stream gets a new baton. If it is dropped, because its
//! client has disconnected, the old baton stays valid and the transaction is aborted: the client cannot know how far
//! the request got.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_node::{
    Counter, Entropy as _, Node, Session, SessionSql, SystemEntropy, TransactionOutcome,
};
use rq_sync::lock;
use tokio::{
    sync::{Mutex as AsyncMutex, OwnedMutexGuard},
    time::Instant,
};

use crate::{
    Rejection,
    backlog::Backlog,
    baton::{Baton, Owner},
    memory::{Reservation, StreamMemory, allowance},
    proof::InTransaction,
};

/// For how many expired streams the node remembers that their transactions were rolled back.
const EXPIRED_MAX: usize = 4096;
/// For how many aborted transactions the node accepts a ROLLBACK with the previous baton.
const ABORTED_MAX: usize = 1024;

/// The state of a stream, which is like one SQLite connection.
pub(crate) struct HranaStream {
    pub(crate) session: Session,
    /// The stored SQL texts, by number.
    pub(crate) stored: BTreeMap<i32, SessionSql>,
    /// Whether a text that may commit a transaction has been stored.
    pub(crate) stores_commit: bool,
    pub(crate) memory: Reservation,
}

impl HranaStream {
    /// Sets the reservation to what the stream holds between two statements.
    pub(crate) fn update_reservation(&mut self) {
        let stored: usize = self.stored.values().map(SessionSql::memory_bytes).sum();
        self.memory.set(stored + self.session.memory_bytes());
    }
}

/// The counters of a node's streams.
#[derive(Debug, Default)]
pub struct StreamCounters {
    /// Streams that were closed because they were idle for too long.
    pub expired: Counter,
    /// Requests that were rejected because the node has too many streams.
    pub rejected: Counter,
    /// Requests that were forwarded to the node that has their stream.
    pub forwarded: Counter,
    /// Requests whose stream had been lost with the node or the process that had it.
    pub lost: Counter,
}

/// The table of streams.
pub(crate) struct Streams {
    pub(crate) node: Node,
    pub(crate) counters: StreamCounters,
    pub(crate) memory: Arc<StreamMemory>,
    process: u64,
    started: Instant,
    next_number: AtomicU64,
    entries: Mutex<HashMap<u64, Entry>>,
    /// The last secret and the final state of recently expired streams, oldest first.
    expired: Mutex<VecDeque<(u128, Baton)>>,
    /// The streams that have recently left the table with an aborted transaction, oldest first.
    aborted: Mutex<VecDeque<AbortedStream>>,
}

struct AbortedStream {
    /// The secret of the request in which the transaction was aborted.
    secret: u128,
    user: Option<String>,
    /// The baton of the response to that request.
    next: Baton,
}

struct Entry {
    /// The secret of the only valid baton.
    secret: u128,
    /// The secret of the previous baton, and the number of the transaction that was open then.
    previous: Option<(u128, u64)>,
    user: Option<String>,
    last_use: Instant,
    /// Locked while a request runs.
    stream: Arc<AsyncMutex<HranaStream>>,
    /// The backlog of a cursor that may still be running.
    cursor: Weak<Backlog>,
}

/// The exclusive use of a stream, for one request.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Lease {
    pub(crate) stream: OwnedMutexGuard<HranaStream>,
    streams: Arc<Streams>,
    number: u64,
    user: Option<String>,
    /// Whether the stream was in the table when the request began.
    was_in_table: bool,
    was_in_transaction: bool,
    /// See [`Session::transaction_to_roll_back`], as of the start of the request.
    first_transaction: Option<u64>,
    /// Whether the request may commit the transaction that was open when the request began.
    may_commit: bool,
    is_finished: bool,
}

/// A baton that can be issued before its request has finished.
pub(crate) struct EarlyBaton {
    baton: Baton,
    streams: Arc<Streams>,
    user: Option<String>,
    /// The stream, if it must be kept.
    stream: Option<Arc<AsyncMutex<HranaStream>>>,
    may_be_in_transaction: bool,
    in_transaction: Option<InTransaction>,
    /// See [`Lease::first_transaction`].
    first_transaction: Option<u64>,
}

impl Streams {
    /// Creates the table, and starts the task that closes idle streams.
    pub(crate) fn new(node: Node, memory: Arc<StreamMemory>) -> Arc<Self> {
        let idle = node.transaction_limits().idle;
        let streams = Arc::new(Self {
            node,
            memory,
            counters: StreamCounters::default(),
            process: u64::from_le_bytes(random()),
            started: Instant::now(),
            next_number: AtomicU64::new(0),
            entries: Mutex::default(),
            expired: Mutex::default(),
            aborted: Mutex::default(),
        });
        if !idle.is_zero() {
            tokio::spawn(expire(Arc::downgrade(&streams), idle));
        }
        streams
    }

    pub(crate) fn len(&self) -> usize {
        lock(&self.entries).len()
    }

    /// Whether a user may add no more streams. Requests in progress can still exceed the limit by their number.
    pub(crate) fn is_full(&self, may_write: bool) -> bool {
        let limit = self.node.transaction_limits().sessions;
        limit != 0 && self.len() >= allowance(limit, may_write)
    }

    /// Closes all streams.
    pub(crate) fn clear(&self) {
        drop(std::mem::take(&mut *lock(&self.entries)));
    }

    /// Replaces the previous baton of a stream by the current one, for a ROLLBACK of the same user
    /// and transaction. Some drivers raise a statement's error before they store the new baton.
    pub(crate) fn renew_for_rollback(&self, baton: &mut Baton, user: Option<&str>) {
        let Some(owner) = &mut baton.owner else { return };
        if let Some(entry) = lock(&self.entries).get(&baton.number) {
            // A request that is still running could end the transaction.
            if let Some((secret, transaction)) = entry.previous
                && secret == owner.secret
                && entry.user.as_deref() == user
                && let Ok(stream) = entry.stream.try_lock()
                && stream.session.transaction_to_roll_back() == Some(transaction)
            {
                owner.secret = entry.secret;
            }
            return;
        }
        let mut aborted = lock(&self.aborted);
        let position = aborted
            .iter()
            .rposition(|stream| stream.secret == owner.secret && stream.user.as_deref() == user);
        if let Some(stream) = position.and_then(|position| aborted.remove(position)) {
            *baton = stream.next;
        }
    }

    /// Takes the stream of a baton that has no owner, or whose owner is this node, for a request that `may_commit` the
    /// stream's transaction.
    pub(crate) async fn lease(
        self: &Arc<Self>,
        mut baton: Baton,
        user: Option<&str>,
        may_commit: bool,
    ) -> Result<Lease, Rejection> {
        match baton.owner.clone() {
            None => {}
            Some(owner) if owner.process != self.process => {
                self.counters.lost.add(1);
                baton.orphan(&lost(&owner.node, "has restarted"));
            }
            Some(owner) => {
                if let Some(stream) = self.find(baton.number, &owner, user)? {
                    let stream = stream.lock_owned().await;
                    // The request that had the stream may have used up this baton.
                    if self.find(baton.number, &owner, user)?.is_some() {
                        return Ok(self.grant(stream, Some(baton.number), user, may_commit));
                    }
                }
                baton = self.without_stream(baton, &owner, may_commit)?;
            }
        }
        let stream = HranaStream {
            stores_commit: baton.stores_commit,
            session: baton.into_session(&self.node)?,
            memory: self.memory.reservation(),
            stored: BTreeMap::new(),
        };
        Ok(self.grant(Arc::new(AsyncMutex::new(stream)).lock_owned().await, None, user, may_commit))
    }

    /// The state in which a baton continues if its stream has expired, or if the baton was used before.
    fn without_stream(
        &self,
        mut baton: Baton,
        owner: &Owner,
        may_commit: bool,
    ) -> Result<Baton, Rejection> {
        if let Some((_, last)) =
            lock(&self.expired).iter().find(|(secret, _)| *secret == owner.secret)
        {
            return Ok(last.clone());
        }
        let idle = self.node.transaction_limits().idle;
        let age = self.started.elapsed().saturating_sub(Duration::from_millis(owner.issued_ms));
        if !idle.is_zero() && age >= idle {
            baton.orphan(&idle_reason(idle));
        } else if may_commit {
            baton.orphan("an earlier request had the same baton");
        } else {
            return Err(Rejection::invalid_baton(
                "it was used before; send the baton of the latest response",
            ));
        }
        Ok(baton)
    }

    /// The stream for which a baton is valid.
    fn find(
        &self,
        number: u64,
        owner: &Owner,
        user: Option<&str>,
    ) -> Result<Option<Arc<AsyncMutex<HranaStream>>>, Rejection> {
        let mut entries = lock(&self.entries);
        let Some(entry) = entries.get_mut(&number) else { return Ok(None) };
        if entry.secret != owner.secret {
            return Ok(None);
        }
        if entry.user.as_deref() != user {
            return Err(Rejection::invalid_baton("it was issued to another user"));
        }
        entry.last_use = Instant::now();
        // A client may send its next request before it reads the rest of a cursor.
        if let Some(backlog) = entry.cursor.upgrade() {
            backlog.stop_waiting();
        }
        Ok(Some(Arc::clone(&entry.stream)))
    }

    fn grant(
        self: &Arc<Self>,
        stream: OwnedMutexGuard<HranaStream>,
        number: Option<u64>,
        user: Option<&str>,
        may_commit: bool,
    ) -> Lease {
        Lease {
            may_commit: may_commit && !stream.session.is_autocommit(),
            was_in_transaction: !stream.session.is_autocommit(),
            first_transaction: stream.session.transaction_to_roll_back(),
            stream,
            streams: Arc::clone(self),
            number: number.unwrap_or_else(|| self.next_number.fetch_add(1, Ordering::Relaxed)),
            user: user.map(str::to_owned),
            was_in_table: number.is_some(),
            is_finished: false,
        }
    }

    fn remove_idle(&self, idle: Duration) {
        let is_idle =
            |entry: &Entry| entry.last_use.elapsed() >= idle && entry.stream.try_lock().is_ok();
        let mut expired = lock(&self.expired);
        let entries: Vec<_> = lock(&self.entries).extract_if(|_, entry| is_idle(entry)).collect();
        self.counters.expired.add(entries.len() as u64);
        for (number, entry) in entries {
            let Ok(mut stream) = entry.stream.try_lock() else { continue };
            stream.session.abort(idle_reason(idle));
            if expired.len() == EXPIRED_MAX {
                expired.pop_front();
            }
            expired.push_back((entry.secret, Baton::of(&stream, number)));
        }
    }
}

impl Lease {
    /// Whether the stream counts towards the limit already.
    pub(crate) fn was_in_table(&self) -> bool {
        self.was_in_table
    }

    /// Ends the request, and returns the baton for the next one.
    pub(crate) fn finish(mut self) -> String {
        self.is_finished = true;
        let session = &self.stream.session;
        let is_open = !session.is_autocommit() && session.outcome().is_none();
        let is_kept = is_open || !self.stream.stored.is_empty();
        if self.was_in_table && !is_kept {
            self.leave_table();
        }
        self.baton(is_kept, is_open, InTransaction::of(session, false)).issue(Weak::new())
    }

    /// Removes the stream from the table, and remembers it if its client has yet to roll back.
    fn leave_table(&self) {
        let Some(Entry { secret, user, .. }) = lock(&self.streams.entries).remove(&self.number)
        else {
            return;
        };
        let transaction = self.stream.session.transaction_to_roll_back();
        if transaction.is_some() && transaction == self.first_transaction {
            let mut aborted = lock(&self.streams.aborted);
            if aborted.len() == ABORTED_MAX {
                aborted.pop_front();
            }
            aborted.push_back(AbortedStream {
                secret,
                user,
                next: Baton::of(&self.stream, self.number),
            });
        }
    }

    /// Ends the request and the stream.
    pub(crate) fn close(mut self) {
        self.is_finished = true;
        if self.was_in_table {
            lock(&self.streams.entries).remove(&self.number);
        }
    }

    /// Ends a request whose baton was issued early.
    pub(crate) fn release(mut self) {
        self.is_finished = true;
        if let Some(entry) = lock(&self.streams.entries).get_mut(&self.number) {
            entry.last_use = Instant::now();
        }
    }

    /// Prepares the baton for a request that has not run yet. If the request `may_change` the state of the stream, the
    /// baton cannot hold that state. If it `may_begin` a transaction, losing the stream must not go unnoticed.
    pub(crate) fn early_baton(
        &self,
        may_change: bool,
        may_begin: bool,
        may_write: bool,
    ) -> EarlyBaton {
        let is_kept =
            self.was_in_table || may_begin || (may_change && !self.streams.is_full(may_write));
        let in_transaction = InTransaction::of(&self.stream.session, may_change);
        self.baton(is_kept, may_begin || self.was_in_transaction, in_transaction)
    }

    fn baton(
        &self,
        is_kept: bool,
        may_be_in_transaction: bool,
        in_transaction: Option<InTransaction>,
    ) -> EarlyBaton {
        EarlyBaton {
            baton: Baton::of(&self.stream, self.number),
            streams: Arc::clone(&self.streams),
            user: self.user.clone(),
            stream: is_kept.then(|| Arc::clone(OwnedMutexGuard::mutex(&self.stream))),
            may_be_in_transaction,
            in_transaction,
            first_transaction: self.first_transaction,
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if !self.is_finished {
            let reason = "the previous request of its session was interrupted";
            let session = &mut self.stream.session;
            session.abort(reason.to_owned());
            // The transaction that was just aborted need not be the one that the client knows.
            if self.may_commit || self.was_in_transaction == session.is_autocommit() {
                session.set_outcome(TransactionOutcome::Unknown(reason.to_owned()));
            }
        }
        self.stream.update_reservation();
    }
}

impl EarlyBaton {
    /// Issues the baton, which makes the previous one invalid. `cursor` is the backlog of a request that continues.
    pub(crate) fn issue(self, cursor: Weak<Backlog>) -> String {
        let Self {
            mut baton,
            streams,
            user,
            stream,
            may_be_in_transaction,
            in_transaction,
            first_transaction,
        } = self;
        if let Some(stream) = stream {
            let secret = u128::from_le_bytes(random());
            let last_use = Instant::now();
            let issued_ms = (last_use - streams.started).as_millis().try_into().unwrap_or(u64::MAX);
            let node = streams.node.id().to_owned();
            let process = streams.process;
            baton.owner = Some(Owner {
                node,
                process,
                secret,
                issued_ms,
                may_be_in_transaction,
                in_transaction,
            });
            let mut entries = lock(&streams.entries);
            let previous =
                entries.get(&baton.number).map(|entry| entry.secret).zip(first_transaction);
            entries
                .insert(baton.number, Entry { secret, previous, user, last_use, stream, cursor });
        }
        baton.encode()
    }
}

/// The reason for ending a transaction whose stream was lost with `node`.
pub(crate) fn lost(node: &str, fate: &str) -> String {
    format!("the session was on node {node}, which {fate}")
}

fn idle_reason(idle: Duration) -> String {
    format!("it was idle for {idle:?} (-limit-transaction-idle)")
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemEntropy.fill(&mut bytes);
    bytes
}

/// Closes idle streams for as long as the table exists.
async fn expire(streams: Weak<Streams>, idle: Duration) {
    let interval = (idle / 10).clamp(Duration::from_millis(10), Duration::from_secs(10));
    loop {
        tokio::time::sleep(interval).await;
        let Some(streams) = streams.upgrade() else { return };
        streams.remove_idle(idle);
    }
}
