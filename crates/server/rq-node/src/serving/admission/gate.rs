//! Keeps requests waiting until a resource has capacity for them.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{
    CHEAP_COST,
    policy::{Class, Line, Waiting},
};
use crate::{Error, base::observe::cost::Demand};

/// How often the capacity is checked while requests wait, since it also changes with time.
const CHECK_INTERVAL: Duration = Duration::from_millis(25);

/// The first request of a shape may well be cheap, which only running it can show. It keeps the
/// preference unless this many others have it, as they do if every costly request has a new shape.
const PREFERRED_BEFORE_NEW_MAX: usize = 8;

/// Whether a request of the given cost may join those that are running.
type HasCapacity = dyn Fn(&Running, Duration) -> bool + Send + Sync;

/// Limits the requests that wait at all gates together.
#[derive(Debug)]
pub(super) struct WaitingRoom {
    occupants: AtomicUsize,
    /// From this number on, new costly requests are refused. Others may fill half as many places more.
    costly_max: usize,
}

impl WaitingRoom {
    pub(super) fn new(costly_max: usize) -> Arc<Self> {
        Arc::new(Self { occupants: AtomicUsize::new(0), costly_max })
    }

    pub(super) fn occupants(&self) -> usize {
        self.occupants.load(Ordering::Relaxed)
    }

    fn is_full_for(&self, demand: &Demand, class: Class) -> bool {
        let is_costly = class == Class::Ordinary && demand.is_measured();
        let extra = if is_costly { 0 } else { self.costly_max / 2 };
        self.occupants() >= self.costly_max.saturating_add(extra)
    }

    fn enter(&self, demand: &Demand) {
        self.occupants.fetch_add(1, Ordering::Relaxed);
        demand.begin_waiting();
    }

    fn leave(&self, demand: &Demand) {
        self.occupants.fetch_sub(1, Ordering::Relaxed);
        demand.end_waiting();
    }
}

/// Admits requests to one resource.
pub(super) struct Gate {
    room: Arc<WaitingRoom>,
    has_capacity: Box<HasCapacity>,
    state: Mutex<State>,
    /// Held by the one waiting request that checks the capacity periodically.
    checker: tokio::sync::Mutex<()>,
}

struct State {
    running: Running,
    line: Line<Request>,
    last_ticket: u64,
    total_wait: Duration,
    refusals: u64,
}

struct Request {
    demand: Demand,
    admitted: oneshot::Sender<()>,
}

/// The requests that a gate has admitted, and that have not ended.
#[derive(Default)]
pub(super) struct Running {
    /// The sum of their costs.
    pub(super) cost: Duration,
    /// When each was admitted, and at what cost, by ticket.
    turns: BTreeMap<u64, (Instant, Duration)>,
}

/// A request's place at a gate. Dropping it gives up the wait, or frees the capacity.
#[derive(Debug)]
pub(crate) struct Turn {
    gate: Arc<Gate>,
    ticket: u64,
    /// How long the request has waited; `None` if it was admitted at once.
    pub(crate) waited: Option<Duration>,
    /// When the request arrived, while it waits for another node; see [`Turn::wait_elsewhere`].
    unanswered_since: Option<Instant>,
}

/// How requests wait for admission.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GateStatus {
    /// The number of requests that wait.
    pub waiting: usize,
    /// How long the oldest of them has waited.
    pub longest_wait: Duration,
    /// The sum of all waits that have ended.
    pub total_wait: Duration,
    /// The number of requests that were refused, because too many waited.
    pub refusals: u64,
}

impl GateStatus {
    pub(super) fn merge(self, other: Self) -> Self {
        Self {
            waiting: self.waiting + other.waiting,
            longest_wait: self.longest_wait.max(other.longest_wait),
            total_wait: self.total_wait + other.total_wait,
            refusals: self.refusals + other.refusals,
        }
    }
}

impl Running {
    pub(super) fn count(&self) -> usize {
        self.turns.len()
    }

    pub(super) fn younger_than(&self, age: Duration) -> usize {
        let now = Instant::now();
        self.turns.values().filter(|(since, _)| now - *since < age).count()
    }

    fn add(&mut self, ticket: u64, cost: Duration, now: Instant) {
        self.cost += cost;
        self.turns.insert(ticket, (now, cost));
    }
}

impl Gate {
    pub(super) fn new(
        room: &Arc<WaitingRoom>,
        has_capacity: impl Fn(&Running, Duration) -> bool + Send + Sync + 'static,
    ) -> Arc<Self> {
        let state = State {
            running: Running::default(),
            line: Line::new(),
            last_ticket: 0,
            total_wait: Duration::ZERO,
            refusals: 0,
        };
        Arc::new(Self {
            room: Arc::clone(room),
            has_capacity: Box::new(has_capacity),
            state: Mutex::new(state),
            checker: tokio::sync::Mutex::default(),
        })
    }

    /// Waits for a turn.
    ///
    /// # Errors
    /// The timeout has expired, or too many requests wait.
    pub(super) async fn admit(
        self: &Arc<Self>,
        demand: &Demand,
        class: Class,
        timeout: Option<Duration>,
    ) -> Result<Turn, Error> {
        let (mut turn, admitted) = self.enter(demand, class)?;
        if let Some(admitted) = admitted {
            // Boxed, to keep the future of every request small.
            turn.waited = Some(Box::pin(self.wait(admitted, timeout)).await?);
        }
        Ok(turn)
    }

    /// Admits a request at once, or puts it in line and returns the signal of its admission.
    fn enter(
        self: &Arc<Self>,
        demand: &Demand,
        class: Class,
    ) -> Result<(Turn, Option<oneshot::Receiver<()>>), Error> {
        let cost = demand.cost();
        let now = Instant::now();
        let mut state = lock(&self.state);
        state.last_ticket += 1;
        let ticket = state.last_ticket;

        let mut signal = None;
        if state.line.len() == 0 && (self.has_capacity)(&state.running, cost) {
            state.running.add(ticket, cost, now);
        } else if self.room.is_full_for(demand, class) {
            state.refusals += 1;
            return Err(Error::Overloaded);
        } else {
            let is_preferred =
                demand.is_first() && state.line.preferred_len() < PREFERRED_BEFORE_NEW_MAX;
            let class = if is_preferred { Class::InOrder } else { class };
            let (admitted, receiver) = oneshot::channel();
            signal = Some(receiver);
            self.room.enter(demand);
            let request = Request { demand: demand.clone(), admitted };
            state.line.push(ticket, Waiting { class, since: now, request });
        }
        Ok((Turn { gate: Arc::clone(self), ticket, waited: None, unanswered_since: None }, signal))
    }

    /// Returns how long the admission has taken.
    async fn wait(
        &self,
        admitted: oneshot::Receiver<()>,
        timeout: Option<Duration>,
    ) -> Result<Duration, Error> {
        let began = Instant::now();
        let check_periodically = async {
            let _only_checker = self.checker.lock().await;
            loop {
                sleep(CHECK_INTERVAL).await;
                self.admit_waiting(&mut lock(&self.state));
            }
        };
        tokio::select! {
            biased;
            _ = admitted => Ok(began.elapsed()),
            _ = tokio::time::timeout(timeout.unwrap_or(Duration::MAX), check_periodically) => {
                Err(Error::DeadlineExceeded)
            }
        }
    }

    /// Admits waiting requests for as long as there is capacity.
    fn admit_waiting(&self, state: &mut State) {
        if state.line.len() == 0 {
            return;
        }
        let now = Instant::now();
        while let Some((ticket, next)) = state.line.next(now) {
            // The cost may have been measured while the request waited.
            let cost = next.request.demand.cost();
            if next.class == Class::Cheap && cost >= CHEAP_COST {
                state.line.demote(ticket);
                continue;
            }
            if !(self.has_capacity)(&state.running, cost) {
                return;
            }

            let Some(waiting) = state.line.admit(ticket, cost) else { return };
            state.running.add(ticket, cost, now);
            state.total_wait += now - waiting.since;
            self.room.leave(&waiting.request.demand);
            waiting.request.admitted.send(()).ok();
        }
    }

    pub(super) fn status(&self) -> GateStatus {
        let state = lock(&self.state);
        GateStatus {
            waiting: state.line.len(),
            longest_wait: state.line.oldest_arrival().map_or(Duration::ZERO, |it| it.elapsed()),
            total_wait: state.total_wait,
            refusals: state.refusals,
        }
    }
}

impl Turn {
    /// Keeps the turn while the request waits in a queue of another node. If its client gives up
    /// there, the requests at this gate are ordered as if it had given up here.
    pub(crate) async fn wait_elsewhere<T>(mut self, response: impl Future<Output = T>) -> T {
        self.unanswered_since = Instant::now().checked_sub(self.waited.unwrap_or_default());
        let response = response.await;
        self.unanswered_since = None;
        response
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let state = &mut *lock(&self.gate.state);
        if let Some((_, cost)) = state.running.turns.remove(&self.ticket) {
            state.running.cost -= cost;
            if let Some(since) = self.unanswered_since {
                state.line.record_giving_up(since.elapsed(), Instant::now());
            }
            self.gate.admit_waiting(state);
        } else if let Some(waiting) = state.line.abandon(self.ticket, Instant::now()) {
            state.total_wait += waiting.since.elapsed();
            self.gate.room.leave(&waiting.request.demand);
        }
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Gate").finish_non_exhaustive()
    }
}
