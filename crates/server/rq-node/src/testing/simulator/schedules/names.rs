//! Simulated host names, IP addresses and connections, as under Docker: a process gets the lowest free address when it
//! starts, and its name resolves only while it runs. Lookups may be slow, outdated or impossible.
//!
//! The choice of an address and the identification of a peer are the real code.

use std::{
    collections::BTreeMap,
    fmt,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use rq_sync::lock;
use rq_transport::{
    Call, CallError, Handler, Lane, Network,
    guess::{self, Occupant},
};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::network::Host;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a failed connection attempt.
const BACKOFF: Duration = Duration::from_millis(20);

/// The names and addresses of all machines.
#[derive(Default)]
pub(crate) struct Names {
    /// Takes every peer for the expected one, which is the fault that the simulation must find.
    pub(crate) trusts_guesses: bool,
    pub(crate) dns: Mutex<Dns>,
    pub(crate) addresses: Mutex<Addresses>,
}

/// How DNS behaves.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dns {
    pub(crate) delay: Duration,
    /// The records that are served instead of the true ones. With an empty map, DNS is down.
    pub(crate) frozen: Option<BTreeMap<String, SocketAddr>>,
}

/// Who has which address, and who believes what.
#[derive(Default)]
pub(crate) struct Addresses {
    /// The name and the process that had each address last.
    owners: BTreeMap<SocketAddr, (String, Arc<Host>)>,
    /// The last result of a lookup, by caller and name. It survives restarts.
    remembered: BTreeMap<(String, String), SocketAddr>,
    /// The number of calls, other than probes, that went to the wrong node.
    pub(crate) misdirected_calls: u64,
}

/// One process's side of the network.
#[derive(Clone)]
struct NamedLine {
    names: Arc<Names>,
    own: String,
    host: Arc<Host>,
    line: Arc<dyn Network>,
    handler: Arc<Mutex<Option<Arc<dyn Handler>>>>,
    links: Arc<Mutex<BTreeMap<(String, Lane), Link>>>,
}

/// The lock is fair, so calls keep their order.
type Link = Arc<tokio::sync::Mutex<Option<Connection>>>;

struct Connection {
    /// The name of the process at the other end.
    peer: String,
    peer_host: Arc<Host>,
    /// Ends when the connection is outdated.
    watch: JoinHandle<()>,
}

impl Names {
    /// Gives a new process an address, and makes its calls depend on lookups.
    pub(super) fn attach(
        self: &Arc<Self>,
        own: &str,
        host: &Arc<Host>,
        line: Arc<dyn Network>,
    ) -> Arc<dyn Network> {
        let mut addresses = (1..=u8::MAX).map(|last| SocketAddr::from(([192, 0, 2, last], 4002)));
        let free = addresses.find(|address| self.owner(*address).is_err()).unwrap();
        lock(&self.addresses).owners.insert(free, (own.to_owned(), Arc::clone(host)));
        Arc::new(NamedLine {
            names: Arc::clone(self),
            own: own.to_owned(),
            host: Arc::clone(host),
            line,
            handler: Arc::default(),
            links: Arc::default(),
        })
    }

    /// The true addresses of the running processes.
    pub(crate) fn records(&self) -> BTreeMap<String, SocketAddr> {
        let addresses = lock(&self.addresses);
        let running = addresses.owners.iter().filter(|(_, (_, host))| !host.is_over());
        running.map(|(address, (name, _))| (name.clone(), *address)).collect()
    }

    fn owner(&self, address: SocketAddr) -> Result<(String, Arc<Host>), CallError> {
        let owner = lock(&self.addresses).owners.get(&address).cloned();
        owner.filter(|(_, host)| !host.is_over()).ok_or_else(|| not_sent("connection refused"))
    }
}

impl NamedLine {
    /// Like a real lookup, this one continues if its caller stops waiting.
    async fn lookup(&self, name: &str) -> Result<Vec<SocketAddr>, CallError> {
        let (names, own, name) = (Arc::clone(&self.names), self.own.clone(), name.to_owned());
        let lookup = tokio::spawn(async move {
            let Dns { delay, frozen } = lock(&names.dns).clone();
            sleep(delay).await;
            let address = *frozen.unwrap_or_else(|| names.records()).get(&name)?;
            lock(&names.addresses).remembered.insert((own, name), address);
            Some(vec![address])
        });
        lookup.await.unwrap().ok_or_else(|| not_sent("cannot resolve the host name"))
    }

    async fn identify(&self, name: &str, address: SocketAddr) -> Result<Occupant, CallError> {
        if self.names.trusts_guesses {
            return Ok(Occupant::Expected);
        }
        let probe = lock(&self.handler).as_ref().and_then(|handler| handler.identity_probe(name));
        let Some(probe) = probe else { return Ok(Occupant::Stranger) };
        let (to, _) = self.names.owner(address)?;
        let call = Call {
            to,
            lane: Lane::Control,
            request: probe.request,
            timeout: PROBE_TIMEOUT,
            revocable: false,
        };
        self.line.call(call).await.map(probe.identify).map_err(|error| not_sent(&error.to_string()))
    }

    /// Connects if necessary, and returns the name of the process at the other end.
    async fn peer(&self, name: String, lane: Lane) -> Result<String, CallError> {
        let link = Arc::clone(lock(&self.links).entry((name.clone(), lane)).or_default());
        let mut connection = link.lock().await;
        if let Some(closed) =
            connection.take_if(|open| open.peer_host.is_over() || open.watch.is_finished())
        {
            closed.watch.abort();
        }
        if let Some(open) = &*connection {
            return Ok(open.peer.clone());
        }
        let key = (self.own.clone(), name.clone());
        let remembered = Vec::from_iter(lock(&self.names.addresses).remembered.get(&key).copied());
        let probe = |address| self.identify(&name, address);
        let address = guess::choose(self.lookup(&name), remembered, probe).await?[0];
        let ((peer, peer_host), line) = (self.names.owner(address)?, self.clone());
        let watch = tokio::spawn(async move {
            let outdated = guess::until_outdated(
                address,
                || line.lookup(&name),
                || line.identify(&name, address),
            );
            line.host.run(outdated.boxed()).await;
        });
        Ok(connection.insert(Connection { peer, peer_host, watch }).peer.clone())
    }
}

impl Network for NamedLine {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let line = self.clone();
        // A connection attempt outlasts a call with a short timeout.
        let (dialler, name) = (self.clone(), call.to.clone());
        let peer = tokio::spawn(async move { dialler.peer(name, call.lane).await });
        Box::pin(async move {
            let peer =
                timeout(call.timeout, peer).await.map_err(|_| not_sent("timed out"))?.unwrap();
            if peer.is_err() {
                sleep(BACKOFF).await;
            }
            let to = peer?;
            lock(&line.names.addresses).misdirected_calls += u64::from(to != call.to);
            line.line.call(Call { to, ..call }).await
        })
    }

    fn listen(&self, handler: Option<Arc<dyn Handler>>) {
        lock(&self.handler).clone_from(&handler);
        self.line.listen(handler);
    }
}

impl fmt::Debug for NamedLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.line.fmt(formatter)
    }
}

fn not_sent(reason: &str) -> CallError {
    CallError::NotSent(reason.into())
}
