//! Decides when a request may begin its work, so that overload only makes requests wait.
//!
//! A request that waits here holds no thread, connection or log entry, and is forgotten when its
//! client goes. Its *cost* is the time that statements of its shapes have recently taken, plus a
//! charge for a large size. There is one [`Gate`] for each resource:
//!
//! | resource | what may run at once |
//! |---|---|
//! | The leader's writer | Writes that cost [`WRITE_BUDGET`] in all, and none during a long entry |
//! | Threads for cheap, medium and heavy reads | For each kind, as many as the cores can serve. Reads that have run far longer than expected count only towards a limit that follows from the memory |
//! | The connections to the leader | [`FORWARDED_WRITES_MAX`] costly writes and [`FORWARDED_READS_MAX`] costly reads, and large writes that cost [`FORWARDED_LARGE_BUDGET`], so that cheap ones still find a place |
//! | The same connections, and this node's HTTP requests | [`FORWARDED_TO_LOCK_MAX`] calls that may wait for the write lock, however cheap, so that its holder still finds a place |
//!
//! `policy` decides the order in which a gate admits its waiting requests, and `lock_queue` applies
//! it to the write lock. `unsettled` lets a strong read wait for the writes that have arrived before it.
//!
//! These never wait here: Raft, reads that are short enough for an async worker, the holder of the
//! write lock, and the commits of mounts.
//!
//! A simulation passes the same gates, with the costs that its environment fixes.

mod gate;
pub(crate) mod lock_queue;
mod policy;
mod threads;
pub(crate) mod unsettled;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use rq_storage::Execution;
use tokio::task::JoinHandle;

pub use self::gate::GateStatus;
pub(crate) use self::gate::Turn;
use self::{
    gate::{Gate, Running, WaitingRoom},
    lock_queue::LockOrder,
    policy::Class,
    threads::Priority,
    unsettled::UnsettledWrites,
};
use crate::{
    ClientScope, Error, Impairment,
    base::{BaseLayer, observe::cost::Demand},
    replication::ReplicationLayer,
    state_machine::{current_entry::LONG_ENTRY, progress::Progress},
};

/// A request is cheap if it costs less than this.
pub(crate) const CHEAP_COST: Duration = Duration::from_millis(5);
/// A read is heavy if it costs at least this.
const HEAVY_COST: Duration = Duration::from_millis(250);
/// The cost of the writes that may be proposed and not yet applied, besides two round trips.
const WRITE_BUDGET: Duration = Duration::from_millis(150);
/// A running read leaves its core to a waiting one after three times the cost of the waiting one,
/// within these bounds. So a report or a paused export blocks no other read.
const READ_OVERDUE_MIN: Duration = Duration::from_millis(250);
const READ_OVERDUE_MAX: Duration = Duration::from_secs(1);
/// The memory for which a node may have one thread for reads of each kind.
const MEMORY_PER_READ_THREAD: u64 = 32 << 20;
/// How many costly writes and reads a node forwards at a time. A connection carries 256 calls.
const FORWARDED_WRITES_MAX: usize = 160;
const FORWARDED_READS_MAX: usize = 64;
/// How many calls that may wait for the write lock a node forwards at a time. They can all stall
/// until the holder commits, so they must not fill a connection.
const FORWARDED_TO_LOCK_MAX: usize = 240;
/// The cost of the large writes that a node forwards at a time, though two always may. Others on the
/// same connection wait for their bytes, and the leader must receive them even if their clients go.
const FORWARDED_LARGE_BUDGET: Duration = Duration::from_millis(40);
/// The node is overloaded while a request has waited for this long.
pub(crate) const OVERLOAD_WAIT: Duration = Duration::from_secs(1);

/// Admits the requests of this node; see the module documentation.
#[derive(Debug)]
pub(crate) struct Admission {
    writes: Arc<Gate>,
    cheap_reads: Arc<Gate>,
    medium_reads: Arc<Gate>,
    heavy_reads: Arc<Gate>,
    forwarded_writes: Arc<Gate>,
    forwarded_reads: Arc<Gate>,
    forwarded_large: Arc<Gate>,
    forwarded_to_lock: Arc<Gate>,
    room: Arc<WaitingRoom>,
    execution: Execution,
    pub(crate) unsettled: Arc<UnsettledWrites>,
}

impl Admission {
    pub(crate) fn new(
        base: &BaseLayer,
        progress: Arc<Progress>,
        replication: Weak<ReplicationLayer>,
    ) -> Self {
        let options = &base.options;
        let cores = base.environment.cores;
        let threads = options.limits.memory_bytes / MEMORY_PER_READ_THREAD;
        let threads = usize::try_from(threads).unwrap_or(usize::MAX).clamp(8, 128);

        // Three quarters of `-limit-concurrent-requests` may wait for the lock, and all of them here.
        let lock_waiters = options.transactions.lock_waiters;
        let room = WaitingRoom::new(lock_waiters.saturating_mul(4) / 3);

        // Reads also wait for the disk, so a core serves more than one.
        let reads = |active_max: usize| {
            Gate::new(&room, move |running: &Running, cost| {
                let overdue = cost.saturating_mul(3).clamp(READ_OVERDUE_MIN, READ_OVERDUE_MAX);
                running.count() < threads && running.younger_than(overdue) < active_max
            })
        };

        let writes = Gate::new(&room, move |running: &Running, _| {
            let Some(replication) = replication.upgrade() else { return true };
            let consensus = &replication.consensus;

            // The cost of a long entry was unknown, or is beyond the budget.
            if progress.entry_running_for(LONG_ENTRY).is_some() {
                return !consensus.leads();
            }
            running.cost < WRITE_BUDGET + consensus.round_trips(2)
        });

        let forwarded = |max| Gate::new(&room, move |running: &Running, _| running.count() < max);
        Self {
            writes,
            cheap_reads: reads(8 * cores),
            medium_reads: reads(2 * cores),
            heavy_reads: reads(cores.max(2)),
            forwarded_writes: forwarded(FORWARDED_WRITES_MAX),
            forwarded_reads: forwarded(FORWARDED_READS_MAX),
            forwarded_large: Gate::new(&room, |running: &Running, _| {
                running.count() < 2 || running.cost < FORWARDED_LARGE_BUDGET
            }),
            forwarded_to_lock: forwarded(FORWARDED_TO_LOCK_MAX.min(lock_waiters)),
            room: Arc::clone(&room),
            execution: base.environment.execution,
            unsettled: Arc::default(),
        }
    }

    /// Waits until the leader may propose a write. Keep the turn until the write is applied.
    ///
    /// # Errors
    /// The timeout has expired, or too many requests wait. The write was not done.
    pub(crate) async fn write(
        &self,
        demand: &Demand,
        timeout: Option<Duration>,
    ) -> Result<Turn, Error> {
        // Queued writes keep their order, and their clients have had a response already.
        let scope = ClientScope::current();
        let class = if scope.origin().is_some_and(|origin| origin.queued_requests > 0) {
            Class::InOrder
        } else if demand.is_first() || demand.cost() < CHEAP_COST {
            Class::Cheap
        } else {
            class_of_costly(&scope)
        };

        let turn = self.writes.admit(demand, class, timeout).await?;
        if class == Class::Ordinary {
            scope.mark_admitted();
        }
        Ok(turn)
    }

    /// Waits until a read may take a thread, and then calls `begin` for the work of that thread.
    /// Without a `demand`, the read counts as cheap.
    ///
    /// # Errors
    /// The deadline has passed, or too many requests wait.
    pub(crate) async fn read<T: Send + 'static, W: FnOnce() -> T + Send + 'static>(
        &self,
        demand: Option<Demand>,
        deadline: Option<std::time::Instant>,
        begin: impl FnOnce() -> W,
    ) -> Result<JoinHandle<T>, Error> {
        let timeout = deadline.map(|it| it.saturating_duration_since(std::time::Instant::now()));
        let demand = demand.unwrap_or_default();
        let cost = demand.cost();
        let spawn =
            |priority, turn| threads::spawn(self.execution, priority, cost, during(turn, begin()));
        if demand.is_measured() && cost < CHEAP_COST {
            let turn = self.cheap_reads.admit(&demand, Class::InOrder, timeout).await?;
            return Ok(spawn(Priority::Normal, turn));
        }

        let scope = ClientScope::current();
        let class = if demand.is_first() { Class::Cheap } else { class_of_costly(&scope) };
        let gate = if cost < HEAVY_COST { &self.medium_reads } else { &self.heavy_reads };
        let turn = gate.admit(&demand, class, timeout).await?;
        if !demand.is_measured() {
            return Ok(spawn(Priority::Normal, turn));
        }
        scope.mark_admitted();
        Ok(spawn(Priority::Low, turn))
    }

    /// Waits until a request may be forwarded. A request that is not known to be costly needs no turn.
    ///
    /// # Errors
    /// The timeout has expired, or too many requests wait. The request was not sent.
    pub(crate) async fn forward(
        &self,
        demand: &Demand,
        may_write: bool,
        timeout: Duration,
    ) -> Result<Option<Turn>, Error> {
        let gate = if may_write && demand.is_large() {
            &self.forwarded_large
        } else if !demand.is_measured() || demand.cost() < CHEAP_COST {
            return Ok(None);
        } else if may_write {
            &self.forwarded_writes
        } else {
            &self.forwarded_reads
        };
        let class = class_of_costly(&ClientScope::current());
        gate.admit(demand, class, Some(timeout)).await.map(Some)
    }

    /// Waits until a call that may have to wait for the write lock may be forwarded. Keep the turn
    /// until the response arrives. The holder of the lock must not call this.
    ///
    /// # Errors
    /// The timeout has expired, too many requests wait, or the client has gone. The call was not sent.
    pub(crate) async fn forward_to_lock(
        &self,
        demand: &Demand,
        order: LockOrder,
        timeout: Duration,
    ) -> Result<Turn, Error> {
        let turn = match self.forwarded_to_lock.admit(demand, order.class(), Some(timeout)).await {
            // The limit is that of the wait for the leader, not that of the statement.
            Err(Error::DeadlineExceeded) => return Err(Error::EnqueueTimeout),
            turn => turn?,
        };
        if turn.waited.is_some() {
            ClientScope::current().check_delayed_write()?;
        }
        Ok(turn)
    }

    /// The number of requests that wait at any gate.
    pub(crate) fn waiting(&self) -> usize {
        self.room.occupants()
    }

    /// Whether writes wait for their turn.
    pub(crate) fn has_waiting_writes(&self) -> bool {
        self.writes.status().waiting > 0
    }

    /// The state of the gates for reads, for writes and for forwarded requests, with those names.
    pub(crate) fn status(&self) -> [(&'static str, GateStatus); 3] {
        let merged = |gates: &[&Gate]| {
            gates.iter().map(|gate| gate.status()).fold(GateStatus::default(), GateStatus::merge)
        };
        let forwarded = merged(&[
            &self.forwarded_writes,
            &self.forwarded_reads,
            &self.forwarded_large,
            &self.forwarded_to_lock,
        ]);
        [
            ("read", merged(&[&self.cheap_reads, &self.medium_reads, &self.heavy_reads])),
            ("write", self.writes.status()),
            ("forwarded", forwarded),
        ]
    }

    /// Reports an overload. Writes that wait for a single long entry are reported with that entry.
    /// `lock_queue` are the transactions that wait behind many short ones.
    pub(crate) fn impairment(
        &self,
        progress: &Progress,
        lock_queue: GateStatus,
    ) -> Option<Impairment> {
        let [(_, reads), (_, writes), (_, forwarded)] = self.status();
        let writes = writes.merge(lock_queue);
        let is_entry_long = progress.entry_running_for(OVERLOAD_WAIT).is_some();
        let all = if is_entry_long { reads } else { reads.merge(writes).merge(forwarded) };
        (all.longest_wait >= OVERLOAD_WAIT).then_some(Impairment::Overloaded {
            waiting: all.waiting,
            seconds: all.longest_wait.as_secs(),
        })
    }
}

/// A pipeline or a transaction waits like other requests only once.
fn class_of_costly(scope: &ClientScope) -> Class {
    if scope.is_admitted() { Class::Continued } else { Class::Ordinary }
}

/// Wraps `work` so that the turn ends with it, even if its client has gone before.
fn during<T>(turn: Turn, work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    move || {
        let _turn = turn;
        work()
    }
}
