//! The simulated network: it randomly delays, drops, duplicates and reorders calls, and observes Raft's messages.
//!
//! The real network's guarantees hold here too: calls on [`Lane::Append`] overtake each other only if a connection was
//! lost in between, [`CallError::NotSent`] means that nothing arrived, and a call that may have an effect is never
//! delivered twice. Raft must tolerate duplicates, so its calls are sometimes duplicated. A tagged write whose
//! connection breaks may arrive long after its sender has noticed that.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    future::poll_fn,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_sync::lock;
use rq_text::peer::{PeerErrorKind, PeerFailure};
use rq_transport::{Call, CallError, Handler, Lane, Network};
use tokio::{sync::oneshot, time::Instant};

use crate::{
    base::call_kind::{RAFT, SERVICE},
    replication::rpc::message::{Envelope, RpcRequest},
    testing::simulator::{
        pause::{Pause, held},
        schedules::{names::Names, trace::Trace, witness::Witness},
        seeded::Seeded,
        watch,
        world::World,
    },
};

/// A connection without traffic for this long is lost, with its calls.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// A link that drops large packets passes messages of up to this size.
const SMALL_MESSAGE_BYTES: usize = 1300;
/// The transport replaces a connection that has been silent for this long.
const STALL_TIME: Duration = Duration::from_secs(5);
/// The transport gives up connecting after this long.
const CONNECT_TIME: Duration = Duration::from_secs(2);

/// The state of the path from one node to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LinkState {
    #[default]
    Fine,
    /// Large requests and responses are lost, and block their connection.
    DropsLargePackets,
    /// Only the open connection of [`Lane::Control`] works, as after a certificate has expired.
    RefusesConnections,
    /// No packet arrives, so TCP works in neither direction.
    DropsEverything,
}

/// The network's fault rates, in thousandths.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FaultRates {
    /// The maximum one-way delay, in milliseconds.
    pub(crate) delay_ms: u64,
    /// Lost requests; responses are lost at the same rate.
    pub(crate) lost: u64,
    /// Raft's calls delivered twice.
    pub(crate) doubled: u64,
    /// Calls whose connection is lost: later ones may overtake them.
    pub(crate) broken: u64,
}

/// One lifetime of a node's process, as the network sees it.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) pause: Arc<Pause>,
    world: Arc<World>,
    over: watch::Sender<bool>,
}

impl Host {
    pub(crate) fn new(world: Arc<World>) -> Arc<Self> {
        Arc::new(Self { pause: Arc::default(), world, over: watch::Sender::new(false) })
    }

    /// Marks the process as dead: its messages are dropped from now on.
    pub(crate) fn end(&self) {
        self.over.send_replace(true);
        self.pause.set(false);
    }

    /// Whether the process is dead.
    pub(crate) fn is_over(&self) -> bool {
        *self.over.borrow() || self.world.has_stopped()
    }

    /// Runs a future in this process. Returns `None` if the process dies first.
    pub(crate) async fn run<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut over = self.over.subscribe();
        let result = tokio::select! {
            biased;
            _ = over.wait_for(|over| *over) => None,
            result = held(&self.pause, work) => Some(result),
        };
        result.filter(|_| !self.is_over())
    }
}

/// The network; clones share it.
#[derive(Clone)]
pub(crate) struct SimulatedNetwork {
    state: Arc<Mutex<State>>,
    trace: Trace,
    /// If set, the processes that start from now on reach each other through DNS.
    pub(crate) names: Option<Arc<Names>>,
}

struct State {
    chance: Seeded,
    fault_rates: FaultRates,
    stations: BTreeMap<String, Station>,
    cut: BTreeSet<(String, String)>,
    /// The addresses at which a firewall refuses all connections.
    refusing: BTreeSet<String>,
    /// The arrival time of the last call on each ordered lane.
    last: BTreeMap<(String, String), Instant>,
    /// A lock per ordered lane, held by the call that is delivered next.
    turns: BTreeMap<(String, String), Arc<tokio::sync::Mutex<()>>>,
    witness: Witness,
    /// The steady one-way delay of every link. Healing the network does not remove it.
    latency: Duration,
    /// Whether the receiver of a revocable call stops when its sender does, as it usually does over TCP.
    revokes_calls: bool,
    /// If set, the connection of the next tagged write breaks, and the write arrives after this long.
    next_write_delay: Option<Duration>,
    /// The latest arrival time of all requests so far.
    last_arrival: Instant,
    /// The messages that are held back, by caller and recipient.
    holds: BTreeMap<(String, String), Hold>,
    /// The links that are not fine, by sender and recipient.
    link_states: BTreeMap<(String, String), LinkState>,
    /// Until when a lost large message blocks a connection, by caller, recipient and lane.
    stalls: BTreeMap<(String, String, Lane), Instant>,
}

/// The half of a call that is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leg {
    Request,
    Response,
}

/// The held messages of one lane between two nodes.
struct Hold {
    lane: Lane,
    leg: Leg,
    /// Dropping a sender releases its message.
    waiting: VecDeque<oneshot::Sender<()>>,
}

/// The process at an address, and its request handler.
type Station = (Arc<Host>, Option<Arc<dyn Handler>>);

/// One node's side of the network.
#[derive(Clone)]
struct Line {
    air: SimulatedNetwork,
    own: String,
    host: Arc<Host>,
}

/// The randomly chosen timing and faults of one call.
struct Plan {
    /// When the request arrives; `None` if it is lost.
    arrives: Option<Instant>,
    /// When a duplicate arrives.
    again: Option<Instant>,
    /// The delay of the response; `None` if it is lost.
    back: Option<Duration>,
    /// When the sender notices a loss, if that is before the timeout.
    noticed: Duration,
    /// Whether the sender knows that a lost request was never sent.
    refused: bool,
    /// Whether the sender may notice the loss before the request arrives.
    overtaken: bool,
}

/// How a call in flight ends for the sender.
enum Way {
    Responded(Bytes),
    Refused,
}

impl SimulatedNetwork {
    pub(crate) fn new(seed: u64, trace: Trace) -> Self {
        let state = State {
            chance: Seeded::new(seed, 0),
            fault_rates: FaultRates::default(),
            stations: BTreeMap::new(),
            cut: BTreeSet::new(),
            refusing: BTreeSet::new(),
            last: BTreeMap::new(),
            turns: BTreeMap::new(),
            witness: Witness::default(),
            latency: Duration::ZERO,
            revokes_calls: false,
            next_write_delay: None,
            last_arrival: Instant::now(),
            holds: BTreeMap::new(),
            link_states: BTreeMap::new(),
            stalls: BTreeMap::new(),
        };
        Self { state: Arc::new(Mutex::new(state)), trace, names: None }
    }

    /// Creates the network endpoint of a process that starts at this address.
    pub(crate) fn line(&self, own: &str, host: &Arc<Host>) -> Arc<dyn Network> {
        lock(&self.state).stations.insert(own.to_owned(), (Arc::clone(host), None));
        let line =
            Arc::new(Line { air: self.clone(), own: own.to_owned(), host: Arc::clone(host) });
        match &self.names {
            Some(names) => names.attach(own, host, line),
            None => line,
        }
    }

    pub(crate) fn set_fault_rates(&self, fault_rates: FaultRates) {
        lock(&self.state).fault_rates = fault_rates;
    }

    /// Sets the steady round-trip time between all nodes.
    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        lock(&self.state).latency = round_trip / 2;
    }

    /// Drops all messages from one address to another.
    pub(crate) fn cut(&self, from: &str, to: &str) {
        lock(&self.state).cut.insert((from.to_owned(), to.to_owned()));
    }

    /// Sets the state of the link from one address to another.
    pub(crate) fn set_link(&self, from: &str, to: &str, link_state: LinkState) {
        lock(&self.state).link_states.insert((from.to_owned(), to.to_owned()), link_state);
    }

    fn link(&self, from: &str, to: &str) -> LinkState {
        let state = lock(&self.state);
        state.link_states.get(&(from.to_owned(), to.to_owned())).copied().unwrap_or_default()
    }

    /// Lets messages from one address to another pass again.
    pub(crate) fn reconnect(&self, from: &str, to: &str) {
        lock(&self.state).cut.remove(&(from.to_owned(), to.to_owned()));
    }

    /// Holds back the requests or responses of the calls on one lane. A later partition does not drop held responses.
    pub(crate) fn hold(&self, from: &str, to: &str, lane: Lane, leg: Leg) {
        let hold = Hold { lane, leg, waiting: VecDeque::new() };
        lock(&self.state).holds.insert((from.to_owned(), to.to_owned()), hold);
    }

    /// The number of messages that are held back between two addresses.
    pub(crate) fn held_messages(&self, from: &str, to: &str) -> usize {
        lock(&self.state).holds[&(from.to_owned(), to.to_owned())].waiting.len()
    }

    /// Ends a hold, and releases its messages in order, one per millisecond.
    pub(crate) async fn release(&self, from: &str, to: &str) {
        let link = (from.to_owned(), to.to_owned());
        let release_oldest =
            || lock(&self.state).holds.get_mut(&link)?.waiting.pop_front().map(drop);
        while release_oldest().is_some() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        lock(&self.state).holds.remove(&link);
    }

    async fn wait_while_held(&self, link: &(String, String), lane: Lane, leg: Leg) {
        let (sender, released) = oneshot::channel();
        match lock(&self.state).holds.get_mut(link) {
            Some(hold) if (hold.lane, hold.leg) == (lane, leg) => hold.waiting.push_back(sender),
            _ => return,
        }
        released.await.unwrap_err();
    }

    /// Refuses all calls to this address, although its node keeps running.
    pub(crate) fn refuse(&self, to: &str) {
        lock(&self.state).refusing.insert(to.to_owned());
    }

    /// Breaks the connection of the next tagged write. The write still arrives, after `delay`.
    pub(crate) fn break_next_write(&self, delay: Duration) {
        lock(&self.state).next_write_delay = Some(delay);
    }

    /// Heals all partitions, and stops injecting faults.
    pub(crate) fn heal(&self) {
        let mut state = lock(&self.state);
        state.cut.clear();
        state.holds.clear();
        state.link_states.clear();
        state.stalls.clear();
        state.refusing.clear();
        state.fault_rates = FaultRates { delay_ms: 2, ..FaultRates::default() };
    }

    /// When all requests that are now in flight will have arrived.
    pub(crate) fn last_arrival(&self) -> Instant {
        lock(&self.state).last_arrival
    }

    /// The observer of Raft's messages.
    pub(crate) fn witness<T>(&self, look: impl FnOnce(&mut Witness) -> T) -> T {
        look(&mut lock(&self.state).witness)
    }

    fn plan(&self, from: &str, call: &Call) -> Plan {
        let mut state = lock(&self.state);
        let State {
            chance,
            fault_rates,
            cut,
            last,
            stations,
            witness,
            latency,
            next_write_delay,
            ..
        } = &mut *state;
        let happens = |thousandths: u64| chance.next() % 1000 < thousandths;
        let takes = || Duration::from_millis(1 + chance.next() % fault_rates.delay_ms.max(1));
        witness.observe_request(from, &call.request);
        let way = (from.to_owned(), call.to.clone());
        let is_cut = cut.contains(&way);
        let now = Instant::now();
        let mut arrives = now + *latency + takes();
        // A call whose connection breaks may arrive after later ones, but gets no response.
        let broken = happens(fault_rates.broken);
        if call.lane == Lane::Append && !broken {
            let before = last.entry(way).or_insert(now);
            arrives = arrives.max(*before);
            *before = arrives;
        }
        if is_tagged_write(&call.request) {
            let delay = next_write_delay.take().or_else(|| broken.then(|| takes() * 15));
            if let Some(delay) = delay {
                let (arrives, noticed) = (Some(now + *latency + delay), takes() * 3);
                return Plan {
                    arrives,
                    again: None,
                    back: None,
                    noticed,
                    refused: false,
                    overtaken: true,
                };
            }
        }
        let is_raft = call.request.first() == Some(&RAFT);
        let nobody = stations.get(&call.to).is_none_or(|(host, _)| host.is_over());
        Plan {
            arrives: (!is_cut && !happens(fault_rates.lost)).then_some(arrives),
            again: (is_raft && happens(fault_rates.doubled)).then(|| arrives + takes() * 10),
            back: (!broken && !happens(fault_rates.lost)).then(|| *latency + takes()),
            noticed: if happens(500) { takes() * 10 } else { SILENCE_MAX },
            // Without an established connection, the request cannot have been sent.
            refused: nobody || happens(300),
            overtaken: false,
        }
    }

    fn turn(&self, from: &str, to: &str) -> Arc<tokio::sync::Mutex<()>> {
        let way = (from.to_owned(), to.to_owned());
        Arc::clone(lock(&self.state).turns.entry(way).or_default())
    }

    /// Delivers a request, and returns its response.
    async fn deliver(self, from: String, to: String, lane: Lane, request: Bytes) -> Option<Way> {
        let (host, handler) = {
            let state = lock(&self.state);
            if state.cut.contains(&(from.clone(), to.clone())) {
                return None;
            }
            match state.stations.get(&to) {
                Some((host, Some(handler))) if !host.is_over() && !state.refusing.contains(&to) => {
                    (Arc::clone(host), Arc::clone(handler))
                }
                _ => return Some(Way::Refused),
            }
        };
        self.trace.note(|| format!("{from} > {to} {lane:?} arrives"));
        let mut response = handler.handle(lane, request.clone());
        let mut turn = match lane {
            Lane::Append => Some(self.turn(&from, &to).lock_owned().await),
            _ => None,
        };
        // A resumed node first handles the calls that queued while it was paused.
        let begun = poll_fn(move |context| {
            let polled = response.as_mut().poll(context);
            drop(turn.take());
            polled
        });
        let response = host.run(begun).await?;
        drop(handler);
        let mut state = lock(&self.state);
        state.witness.observe_response(&to, &request, &response);
        (!state.cut.contains(&(to, from))).then_some(Way::Responded(response))
    }
}

fn is_tagged_write(request: &Bytes) -> bool {
    request.first() == Some(&SERVICE)
        && Envelope::decode(request.slice(1..))
            .is_ok_and(|envelope| matches!(envelope.operation, RpcRequest::Tagged(_)))
}

impl std::fmt::Debug for Line {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Line({})", self.own)
    }
}

/// Which connection carries a call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Connection {
    OfLane,
    New,
}

impl Line {
    /// Makes a call over the links in their current states.
    async fn call_over_link(self, call: Call, connection: Connection) -> Result<Bytes, CallError> {
        let deadline = Instant::now() + call.timeout;
        let outward = self.air.link(&self.own, &call.to);
        let homeward = self.air.link(&call.to, &self.own);
        if outward.max(homeward) == LinkState::DropsEverything {
            tokio::time::sleep(call.timeout.min(CONNECT_TIME)).await;
            return Err(CallError::NotSent("connection timed out".into()));
        }
        let is_open = connection == Connection::OfLane && call.lane == Lane::Control;
        if outward == LinkState::RefusesConnections && !is_open {
            tokio::time::sleep(Duration::from_millis(20)).await;
            let kinds = [PeerErrorKind::ConnectionRefused];
            return Err(CallError::NotSent(PeerFailure::new("connection refused", &kinds)));
        }

        // A lost message blocks all later ones on its connection.
        let key = (self.own.clone(), call.to.clone(), call.lane);
        let stalled_until = lock(&self.air.state).stalls.get(&key).copied();
        let stalled_until = stalled_until
            .filter(|until| connection == Connection::OfLane && *until > Instant::now());
        let is_lost = |link: LinkState, message: &Bytes| {
            link == LinkState::DropsLargePackets && message.len() > SMALL_MESSAGE_BYTES
        };
        if stalled_until.is_none() && !is_lost(outward, &call.request) {
            // A new connection is not queued after the held messages of the lane.
            let lane = if connection == Connection::New { Lane::Service } else { call.lane };
            let response = self.transmit(Call { lane, ..call }).await?;
            if !is_lost(homeward, &response) {
                return Ok(response);
            }
        }

        let until = stalled_until.unwrap_or_else(|| Instant::now() + STALL_TIME);
        if connection == Connection::OfLane {
            lock(&self.air.state).stalls.insert(key, until);
        }
        tokio::time::sleep_until(until.min(deadline)).await;
        Err(CallError::NoResponse("no response".to_owned()))
    }

    /// Makes a call with random delays and faults.
    fn transmit(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let (air, own, host) = (self.air.clone(), self.own.clone(), Arc::clone(&self.host));
        Box::pin(async move {
            if host.is_over() {
                tokio::time::sleep(call.timeout.min(Duration::from_secs(1))).await;
                return Err(CallError::NotSent("this process is dead".into()));
            }
            let plan = air.plan(&own, &call);
            if let Some(arrival) = plan.again.or(plan.arrives) {
                let mut state = lock(&air.state);
                state.last_arrival = state.last_arrival.max(arrival);
            }
            let Call { to, lane, request, timeout, revocable } = call;
            air.trace.note(|| {
                let sum = crc32c::crc32c(&request);
                format!("{own} > {to} {lane:?} {} {sum:08x}", request.len())
            });
            let noticed = Instant::now() + plan.noticed.min(timeout);
            let deadline = if plan.overtaken { noticed } else { Instant::now() + timeout };
            if let Some(again) = plan.again.filter(|_| plan.arrives.is_some()) {
                let (air, own, to) = (air.clone(), own.clone(), to.clone());
                let request = request.clone();
                tokio::spawn(async move {
                    tokio::time::sleep_until(again).await;
                    air.deliver(own, to, lane, request).await
                });
            }
            let way = match plan.arrives {
                None => {
                    tokio::time::sleep_until(noticed).await;
                    plan.refused.then_some(Way::Refused)
                }
                Some(arrives) => {
                    let on_its_way = air.clone().carry(
                        plan,
                        arrives,
                        (own.clone(), to.clone()),
                        lane,
                        request,
                        revocable,
                    );
                    tokio::time::timeout_at(deadline, on_its_way).await.ok().flatten()
                }
            };
            let (told, result) = match way {
                Some(Way::Responded(response)) => ("responded", Ok(response)),
                Some(Way::Refused) => {
                    ("refused", Err(CallError::NotSent("connection refused".into())))
                }
                None => {
                    tokio::time::sleep_until(noticed.min(deadline)).await;
                    ("lost", Err(CallError::NoResponse("no response".to_owned())))
                }
            };
            air.trace.note(|| format!("{own} > {to} {lane:?} {told}"));
            result
        })
    }
}

impl Network for Line {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        Box::pin(self.clone().call_over_link(call, Connection::OfLane))
    }

    fn call_on_new_connection(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        Box::pin(self.clone().call_over_link(call, Connection::New))
    }

    fn listen(&self, handler: Option<Arc<dyn Handler>>) {
        let mut state = lock(&self.air.state);
        if let Some((host, place)) = state.stations.get_mut(&self.own)
            && Arc::ptr_eq(host, &self.host)
        {
            *place = handler;
        }
    }
}

impl SimulatedNetwork {
    /// Makes abandoned calls end on their receivers too, if they are revocable.
    pub(crate) fn revoke_abandoned_calls(&self) {
        lock(&self.state).revokes_calls = true;
    }

    /// Carries a request and its response. By default, the receiver continues even if the sender stops waiting.
    async fn carry(
        self,
        plan: Plan,
        arrives: Instant,
        link: (String, String),
        lane: Lane,
        request: Bytes,
        is_revocable: bool,
    ) -> Option<Way> {
        let is_revocable = is_revocable && lock(&self.state).revokes_calls;
        let (mut done, end) = oneshot::channel();
        tokio::spawn(async move {
            tokio::time::sleep_until(arrives).await;
            self.wait_while_held(&link, lane, Leg::Request).await;
            let way = tokio::select! {
                biased;
                way = self.clone().deliver(link.0.clone(), link.1.clone(), lane, request) => way,
                () = done.closed(), if is_revocable => return,
            };
            if let Some(back) = plan.back {
                tokio::time::sleep(back).await;
                self.wait_while_held(&link, lane, Leg::Response).await;
                // The sender may have given up.
                drop(done.send(way));
            }
        });
        end.await.ok().flatten()
    }
}
