//! The leader's write lock: one claimant, such as an interactive transaction, holds it alone, and ordinary writes share it.
//!
//! The lock keeps the database unchanged under a dry run, so that its commit succeeds. Correctness does not depend on
//! it, so it can be taken from a holder that keeps others waiting: see [`TransactionLimits`].
//!
//! Claimants wait in the order of their arrival. Only while clients give up does the newest of their transactions go
//! first (`admission/lock_queue.rs`), and it passes no mount and none of the node's own work.
//!
//! Only the next claimant competes with ordinary writes.
//! So all ordinary writes that wait when the lock is released go before the next transaction.
//! So does a turn of the concurrent transactions, which is as short as an ordinary write. Under overload, most writes
//! wait for admission instead. They get several times as long as the last transaction has held the lock.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use futures_util::future::BoxFuture;
use rq_recorder::{Blocker, Ending};
use rq_sync::lock;
use tokio::{
    sync::{OwnedRwLockWriteGuard, RwLock},
    time::Instant,
};

use super::lock_usage::LockUsage;
use crate::{
    Error,
    base::{
        observe::{metrics::Metrics, shapes::Shape},
        options::TransactionLimits,
    },
    serving::{
        admission::{
            Admission, GateStatus, OVERLOAD_WAIT,
            lock_queue::{LockOrder, LockPlace, LockQueue},
        },
        write::gate::{SharedLock, WriteGate},
    },
};

/// How many aborted transactions are remembered. One that is forgotten is revalidated, which is just as safe.
const ABORTED_MAX: usize = 1024;

/// After a transaction, writes that wait for admission have this many times as long as it has held
/// the lock, up to [`TIME_FOR_WRITES_MAX`].
const TIME_FOR_WRITES_FACTOR: u32 = 4;
const TIME_FOR_WRITES_MAX: Duration = Duration::from_secs(2);
/// How often a transaction checks whether those writes are done.
const WRITES_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The write lock; see the module documentation.
#[derive(Debug)]
pub(crate) struct WriteLock {
    /// It is the turn of the claimant that holds `gate` or is the next to acquire it.
    claimants: Arc<LockQueue>,
    gate: Arc<RwLock<()>>,
    state: Mutex<State>,
    /// Notified when a writer begins to wait.
    new_waiter: tokio::sync::Notify,
    admission: OnceLock<Arc<Admission>>,
    limits: TransactionLimits,
    metrics: Arc<Metrics>,
}

/// A transaction that holds the lock or waits for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Claimant {
    pub(crate) id: u64,
    pub(crate) user: Option<String>,
    /// The node ID of the node that has the claimant's session; empty for a mount.
    pub(crate) node: String,
}

impl Claimant {
    /// All concurrent transactions that wait for a turn. Like a mount, a turn is not listed.
    pub(super) const TURN: Self = Self { id: u64::MAX, user: None, node: String::new() };

    pub(crate) fn mount(id: u64) -> Self {
        Self { id, user: None, node: String::new() }
    }

    pub(crate) fn is_mount(&self) -> bool {
        self.node.is_empty()
    }
}

/// Why the leader has aborted a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AbortReason {
    /// The transaction held the lock for too long while others waited.
    HeldTooLong,
    /// Like `HeldTooLong`, after [`WriteLock::lift_limits`].
    HeldBeyondIdleLimit,
    /// An operator requested the abort.
    Operator,
}

/// The holder of the write lock and its waiters.
#[derive(Debug, Default)]
pub(crate) struct LockStatus {
    /// The holder, how long it has held the lock, and how long it has been idle.
    pub(crate) holder: Option<(Claimant, Duration, Duration)>,
    /// The waiting transactions, and how long each has waited.
    pub(crate) transactions: Vec<(Claimant, Duration)>,
    /// The number of ordinary writes that wait.
    pub(crate) writes: usize,
}

#[derive(Debug, Default)]
struct State {
    holder: Option<Holder>,
    /// The waiters, by ticket number in order of arrival; `None` is an ordinary write.
    waiting: BTreeMap<u64, (Option<Claimant>, Instant)>,
    last_ticket: u64,
    aborted: VecDeque<(u64, AbortReason)>,
    /// Until when writes that wait for admission go before the next transaction.
    time_for_writes_ends: Option<Instant>,
}

#[derive(Debug)]
struct Holder {
    claimant: Claimant,
    since: Instant,
    /// The number of the holder's calls that are running.
    calls: usize,
    /// When the holder's last call ended.
    idle_since: Instant,
    /// When the holder's last call began.
    busy_since: Instant,
    /// When the holder first kept another write waiting. That write may have timed out and come back since.
    contended_since: Option<Instant>,
    /// See [`WriteLock::lift_limits`].
    has_lifted_limits: bool,
    usage: LockUsage,
    // Dropped in this order, so that waiting writes get the gate before the next transaction asks for it.
    _gate: OwnedRwLockWriteGuard<()>,
    _place: Option<LockPlace>,
}

/// A guard that keeps the holder of the write lock from counting as idle while its call runs.
pub(crate) struct LockUseGuard<'a> {
    lock: &'a WriteLock,
    id: u64,
}

/// An entry in the list of waiters, until dropped.
struct Ticket<'a>(&'a WriteLock, u64);

impl WriteLock {
    pub(crate) fn new(limits: TransactionLimits, metrics: Arc<Metrics>) -> Self {
        Self {
            claimants: LockQueue::new(),
            gate: Arc::default(),
            state: Mutex::default(),
            new_waiter: tokio::sync::Notify::new(),
            admission: OnceLock::new(),
            limits,
            metrics,
        }
    }

    /// Makes transactions leave time to the writes that wait for this admission.
    pub(crate) fn share_time_with(&self, admission: &Arc<Admission>) {
        self.admission.get_or_init(|| Arc::clone(admission));
    }

    async fn leave_time_to_writes(&self) {
        let ends = lock(&self.state).time_for_writes_ends;
        while ends.is_some_and(|ends| Instant::now() < ends)
            && self.admission.get().is_some_and(|admission| admission.has_waiting_writes())
        {
            tokio::time::sleep(WRITES_CHECK_INTERVAL).await;
        }
    }

    /// Checks that one more write or claimant may wait.
    pub(crate) fn admit_waiter(&self) -> Result<(), Error> {
        self.check_capacity(&lock(&self.state))
    }

    fn check_capacity(&self, state: &State) -> Result<(), Error> {
        if state.waiting.len() >= self.limits.lock_waiters {
            return Err(Error::Overloaded);
        }
        Ok(())
    }

    /// Marks the lock as in use for one more call; `None` unless this transaction holds it.
    pub(crate) fn enter(&self, id: u64) -> Option<LockUseGuard<'_>> {
        let mut state = lock(&self.state);
        let holder = state.holder_with(id)?;
        holder.usage.idle += holder.idle_time();
        holder.calls += 1;
        holder.busy_since = Instant::now();
        Some(LockUseGuard { lock: self, id })
    }

    /// Acquires the write lock for a claimant that keeps its turn; `None` if the lock timeout expires first.
    pub(crate) async fn acquire(&self, claimant: Claimant) -> Option<LockUseGuard<'_>> {
        self.acquire_if(claimant, LockOrder::KeepsTurn, async { Ok(()) }).await.ok()?
    }

    /// Like [`Self::acquire`], but awaits `condition` when it is the claimant's turn, before the claimant holds the lock.
    ///
    /// # Errors
    /// The error of `condition`.
    pub(crate) async fn acquire_if(
        &self,
        claimant: Claimant,
        order: LockOrder,
        condition: impl Future<Output = Result<(), Error>>,
    ) -> Result<Option<LockUseGuard<'_>>, Error> {
        let mut place = (claimant != Claimant::TURN).then(|| self.claimants.join(order));
        let exclusive = async {
            if let Some(place) = &mut place {
                place.wait_for_turn().await;
                self.leave_time_to_writes().await;
            }
            condition.await?;
            Ok::<_, Error>(Arc::clone(&self.gate).write_owned().await)
        };

        let ticket = self.add_waiter(&mut lock(&self.state), Some(claimant.clone()));
        let grant = self.wait(ticket, self.limits.lock_wait, exclusive).await;
        let Some(_gate) = grant.transpose()? else {
            // The node's own timeout does not mean that clients give up.
            if let Some(place) = place {
                place.withdraw();
            }
            return Ok(None);
        };

        let id = claimant.id;
        let since = Instant::now();
        let mut state = lock(&self.state);
        let contended_since = (!state.waiting.is_empty()).then_some(since);
        debug_assert!(state.holder.is_none(), "the write lock has one holder");
        state.holder = Some(Holder {
            claimant,
            since,
            calls: 1,
            idle_since: since,
            busy_since: since,
            contended_since,
            has_lifted_limits: false,
            usage: LockUsage::new(state.waiting.len()),
            _gate,
            _place: place,
        });
        Ok(Some(LockUseGuard { lock: self, id }))
    }

    /// Lets this holder keep others waiting for as long as a transaction may be idle.
    pub(crate) fn lift_limits(&self, id: u64) {
        if let Some(holder) = lock(&self.state).holder_with(id) {
            holder.has_lifted_limits = true;
        }
    }

    /// Records that this holder runs a statement.
    pub(super) fn add_statement(&self, id: u64, shape: &Arc<Shape>) {
        if let Some(holder) = lock(&self.state).holder_with(id) {
            holder.usage.add_statement(shape);
        }
    }

    /// Releases the lock, if this transaction holds it.
    pub(crate) fn release(&self, id: u64) {
        self.release_as(id, Ending::Released);
    }

    /// Like [`Self::release`], for a transaction whose ending is known.
    pub(super) fn release_as(&self, id: u64, ending: Ending) {
        let mut state = lock(&self.state);
        let Some(holder) = state.holder_with(id) else { return };
        if holder.claimant != Claimant::TURN {
            let time = (holder.since.elapsed() * TIME_FOR_WRITES_FACTOR).min(TIME_FOR_WRITES_MAX);
            state.time_for_writes_ends = Some(Instant::now() + time);
        }
        self.remove_holder(&mut state, ending);
    }

    /// Takes the lock from its holder, and reports the holder if it has kept writes waiting for long.
    fn remove_holder(&self, state: &mut State, ending: Ending) {
        let Some(mut holder) = state.holder.take() else { return };
        if let Some((_, since)) = state.waiting.values().next() {
            holder.end_wait(*since);
        }
        holder.usage.idle += holder.idle_time();

        let is_mount = holder.claimant.is_mount() && holder.claimant != Claimant::TURN;
        let blocker = if is_mount { Blocker::Mount } else { Blocker::Transaction };
        if let Some(wait) = holder.usage.wait(blocker, holder.since.elapsed(), ending) {
            let running =
                if holder.calls > 0 { holder.busy_since.elapsed() } else { Duration::ZERO };
            let names = holder.usage.names(holder.claimant.user.take(), running);
            self.metrics.events.writes_waited(wait, names);
        }
    }

    /// Waits until some writer waits for the lock.
    pub(crate) async fn contention(&self) {
        let new_waiter = self.new_waiter.notified();
        if lock(&self.state).waiting.is_empty() {
            new_waiter.await;
        }
    }

    /// Aborts this holder once it has kept others waiting for `-limit-lock-hold`, even during a
    /// call, and returns then. Never returns if the transaction has lost the lock otherwise.
    pub(super) async fn abort_at_hold_limit(&self, id: u64) {
        loop {
            self.contention().await;
            let left = {
                let mut state = lock(&self.state);
                let holder = state.holder.as_ref().filter(|holder| holder.claimant.id == id);
                let Some(holder) = holder.filter(|holder| !holder.has_lifted_limits) else { break };
                let waited = holder.contended_since.map(|since| since.elapsed());
                let left = self.limits.lock_hold.saturating_sub(waited.unwrap_or_default());
                if left.is_zero() && !state.waiting.is_empty() {
                    state.remember(id, AbortReason::HeldTooLong);
                    self.remove_holder(&mut state, Ending::HoldLimit);
                    self.metrics.transactions.lock_revocations.add(1);
                    return;
                }
                left
            };
            tokio::time::sleep(left).await;
        }
        std::future::pending::<()>().await;
    }

    /// Whether a transaction waits for the lock.
    pub(crate) fn has_waiting_transaction(&self) -> bool {
        lock(&self.state).waiting.values().any(|(claimant, _)| claimant.is_some())
    }

    /// Whether a transaction holds the lock.
    pub(crate) fn is_held(&self) -> bool {
        let mut state = lock(&self.state);
        self.forget_abandoned(&mut state);
        state.holder.is_some()
    }

    /// Like [`Self::is_held`], but never takes the lock from an abandoned holder.
    pub(crate) fn has_holder(&self) -> bool {
        lock(&self.state).holder.is_some()
    }

    /// Whether the lock has a holder for which concurrent transactions must wait.
    pub(super) fn is_held_outside_turns(&self) -> bool {
        lock(&self.state).holder.as_ref().is_some_and(|holder| holder.claimant != Claimant::TURN)
    }

    /// Whether an ordinary write may be in flight.
    pub(super) fn is_shared(&self) -> bool {
        lock(&self.state).holder.is_none() && self.gate.try_write().is_err()
    }

    /// Aborts a transaction at its next call; false if it neither holds the lock nor waits for it.
    pub(crate) fn abort(&self, id: u64) -> bool {
        let mut state = lock(&self.state);
        let was_holder = state.holder_with(id).is_some();
        if was_holder {
            self.remove_holder(&mut state, Ending::Aborted);
        }
        let mut waiting = state.waiting.values().filter_map(|(claimant, _)| claimant.as_ref());
        let is_known = was_holder || waiting.any(|claimant| claimant.id == id);
        if is_known {
            state.remember(id, AbortReason::Operator);
        }
        is_known
    }

    /// Why a transaction was aborted, if it was.
    pub(crate) fn abort_reason(&self, id: u64) -> Option<AbortReason> {
        lock(&self.state).aborted.iter().find(|(aborted, _)| *aborted == id).map(|(_, why)| *why)
    }

    pub(crate) fn status(&self) -> LockStatus {
        let mut state = lock(&self.state);
        self.forget_abandoned(&mut state);
        let holder = state.holder.as_ref();
        let holder = holder.map(|it| (it.claimant.clone(), it.since.elapsed(), it.idle_time()));
        let waiting = state.waiting.values();
        let transactions: Vec<_> =
            waiting.filter_map(|(it, since)| Some((it.clone()?, since.elapsed()))).collect();
        LockStatus { holder, writes: state.waiting.len() - transactions.len(), transactions }
    }

    /// The waiters, unless they wait for a single long holder, which is reported by itself.
    pub(crate) fn queue(&self) -> GateStatus {
        let state = lock(&self.state);
        if state.holder.as_ref().is_some_and(|holder| holder.since.elapsed() >= OVERLOAD_WAIT / 2) {
            return GateStatus::default();
        }
        let oldest = state.waiting.values().next();
        let longest_wait = oldest.map_or(Duration::ZERO, |(_, since)| since.elapsed());
        GateStatus { waiting: state.waiting.len(), longest_wait, ..GateStatus::default() }
    }

    /// Releases the lock of a transaction that has outlasted the idle timeout: its node must have failed.
    fn forget_abandoned(&self, state: &mut State) {
        let is_abandoned =
            |it: &Holder| it.calls == 0 && it.idle_since.elapsed() >= self.limits.idle;
        if state.holder.as_ref().is_some_and(is_abandoned) {
            self.remove_holder(state, Ending::IdleLimit);
        }
    }

    fn add_waiter(&self, state: &mut State, claimant: Option<Claimant>) -> Ticket<'_> {
        state.last_ticket += 1;
        state.waiting.insert(state.last_ticket, (claimant, Instant::now()));
        if let Some(holder) = &mut state.holder {
            holder.contended_since.get_or_insert_with(Instant::now);
            holder.usage.waiters += 1;
        }
        Ticket(self, state.last_ticket)
    }

    /// Waits for `grant`, and meanwhile enforces the holder's limits.
    async fn wait<T>(
        &self,
        ticket: Ticket<'_>,
        timeout: Duration,
        grant: impl Future<Output = T>,
    ) -> Option<T> {
        self.new_waiter.notify_waiters();
        let enforce = async {
            loop {
                let pause = self.enforce_limits(&mut lock(&self.state));
                tokio::time::sleep(pause).await;
            }
        };
        tokio::select! {
            biased;
            guard = grant => Some(guard),
            _ = tokio::time::timeout(timeout, enforce) => {
                // The waiters of a turn count their own timeouts.
                let is_turn = lock(&self.state).waiting[&ticket.1].0 == Some(Claimant::TURN);
                self.metrics.transactions.lock_timeouts.add((!is_turn).into());
                None
            }
        }
    }

    /// Takes the lock from an idle holder that has reached a limit while others wait. Returns when to check again.
    fn enforce_limits(&self, state: &mut State) -> Duration {
        let TransactionLimits { lock_idle, lock_hold, .. } = self.limits;
        let idle_holder = state.holder.as_ref().filter(|holder| holder.calls == 0);
        let Some(holder) = idle_holder.filter(|_| !state.waiting.is_empty()) else {
            return lock_idle.min(lock_hold);
        };
        let (idle_max, hold_max, reason) = if holder.has_lifted_limits {
            let lifted = self.limits.idle;
            (lifted.max(lock_idle), lifted.max(lock_hold), AbortReason::HeldBeyondIdleLimit)
        } else {
            (lock_idle, lock_hold, AbortReason::HeldTooLong)
        };
        let idle_left = idle_max.saturating_sub(holder.idle_since.elapsed());
        let contention = holder.contended_since.map(|since| since.elapsed()).unwrap_or_default();
        let hold_left = hold_max.saturating_sub(contention);
        if !idle_left.is_zero() && !hold_left.is_zero() {
            // The next holder may have the ordinary limits.
            return idle_left.min(hold_left).min(lock_idle).min(lock_hold);
        }
        if idle_left.is_zero() {
            self.remove_holder(state, Ending::IdleLimit);
        } else {
            state.remember(holder.claimant.id, reason);
            self.remove_holder(state, Ending::HoldLimit);
        }
        self.metrics.transactions.lock_revocations.add(1);
        lock_idle.min(lock_hold)
    }
}

impl WriteGate for WriteLock {
    fn try_share(&self) -> Option<SharedLock<'_>> {
        self.gate.try_read().ok()
    }

    fn share(&self, timeout: Option<Duration>) -> BoxFuture<'_, Result<SharedLock<'_>, Error>> {
        Box::pin(async move {
            // Under one lock, or two threads could both take the last place.
            let ticket = {
                let mut state = lock(&self.state);
                self.check_capacity(&state)?;
                self.add_waiter(&mut state, None)
            };
            let (timeout, error) = match timeout {
                Some(timeout) if timeout <= self.limits.lock_wait => {
                    (timeout, Error::DeadlineExceeded)
                }
                _ => (self.limits.lock_wait, Error::EnqueueTimeout),
            };
            self.wait(ticket, timeout, self.gate.read()).await.ok_or(error)
        })
    }
}

impl Holder {
    /// How long ago the holder's last call ended; zero while one runs.
    fn idle_time(&self) -> Duration {
        if self.calls > 0 { Duration::ZERO } else { self.idle_since.elapsed() }
    }

    /// Records that a waiter no longer waits for this holder. It may have waited for earlier ones too.
    fn end_wait(&mut self, waiting_since: Instant) {
        let waited = waiting_since.max(self.since).elapsed();
        self.usage.longest_wait = self.usage.longest_wait.max(waited);
    }
}

impl State {
    fn holder_with(&mut self, id: u64) -> Option<&mut Holder> {
        self.holder.as_mut().filter(|holder| holder.claimant.id == id)
    }

    fn remember(&mut self, id: u64, why: AbortReason) {
        if self.aborted.len() == ABORTED_MAX {
            self.aborted.pop_front();
        }
        self.aborted.push_back((id, why));
    }
}

impl Drop for LockUseGuard<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.lock.state);
        if let Some(holder) = state.holder_with(self.id) {
            holder.calls = holder.calls.saturating_sub(1);
            holder.idle_since = Instant::now();
            self.lock.enforce_limits(&mut state);
        }
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let state = &mut *lock(&self.0.state);
        if let Some((_, since)) = state.waiting.remove(&self.1)
            && let Some(holder) = &mut state.holder
        {
            holder.end_wait(since);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    fn claimant(id: u64) -> Claimant {
        Claimant { id, user: None, node: "a".to_owned() }
    }

    fn write_lock() -> WriteLock {
        WriteLock::new(TransactionLimits::default(), Arc::default())
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_writes_go_before_the_next_transaction() {
        let (lock, order) = (write_lock(), Mutex::new(Vec::new()));
        let held = lock.acquire(claimant(1)).await;
        let transaction = async |id| {
            let _in_use = lock.acquire(claimant(id)).await.unwrap();
            order.lock().unwrap().push(id);
            lock.release(id);
        };
        let write = async |id| {
            let _shared = lock.share(None).await.unwrap();
            order.lock().unwrap().push(id);
        };
        let release = async {
            assert_eq!((lock.status().transactions.len(), lock.status().writes), (2, 2));
            lock.release(1);
        };
        tokio::join!(biased; transaction(2), write(10), transaction(3), write(11), release);
        drop(held);
        assert_eq!(*order.lock().unwrap(), [10, 11, 2, 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_holder_loses_the_lock_only_when_others_wait() {
        let (lock, started_at) = (write_lock(), Instant::now());
        drop(lock.acquire(claimant(1)).await);
        sleep(Duration::from_secs(60)).await;
        drop(lock.enter(1).unwrap());
        assert!(lock.share(None).await.is_ok());
        // The clock is simulated.
        assert_eq!(started_at.elapsed(), Duration::from_secs(61));
        assert!(lock.enter(1).is_none());
        assert_eq!(lock.abort_reason(1), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_holder_is_aborted_between_two_statements() {
        let lock = write_lock();
        drop(lock.acquire(claimant(1)).await);
        let busy = async {
            let mut statements = 0;
            while let Some(_in_use) = lock.enter(1) {
                sleep(Duration::from_secs(3)).await;
                statements += 1;
            }
            statements
        };
        let (statements, shared) = tokio::join!(biased; busy, lock.share(None));
        assert_eq!((statements, shared.is_ok()), (4, true));
        assert_eq!(lock.abort_reason(1), Some(AbortReason::HeldTooLong));
    }

    #[tokio::test(start_paused = true)]
    async fn a_running_statement_is_aborted_only_while_a_write_waits() {
        let minute = Duration::from_secs(60);
        let lock = write_lock();
        let _in_use = lock.acquire(claimant(1)).await;
        let statement = || tokio::time::timeout(minute, lock.abort_at_hold_limit(1));
        let (short_wait, aborted) =
            tokio::join!(lock.share(Some(Duration::from_secs(1))), statement());
        assert!(short_wait.is_err() && aborted.is_err());

        let (long_wait, aborted) = tokio::join!(lock.share(None), statement());
        assert!(long_wait.is_ok() && aborted.is_ok());
        assert_eq!(lock.abort_reason(1), Some(AbortReason::HeldTooLong));
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_that_times_out_and_retries_gets_the_lock_at_the_limit() {
        let lock = write_lock();
        drop(lock.acquire(claimant(1)).await);
        let mut timeouts = 0;
        while lock.share(Some(Duration::from_millis(600))).await.is_err() && timeouts < 100 {
            drop(lock.enter(1));
            timeouts += 1;
        }
        assert_eq!((timeouts, lock.abort_reason(1)), (16, Some(AbortReason::HeldTooLong)));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_ends_at_the_limit() {
        let lock = write_lock();
        let _in_use = lock.acquire(claimant(1)).await;
        assert!(lock.acquire(claimant(2)).await.is_none());
        assert!(lock.share(Some(Duration::from_secs(1))).await.is_err());
        assert_eq!(lock.status().transactions, []);
    }
}
