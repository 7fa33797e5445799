//! A simulated network: each member runs in its own namespace, and this process routes every packet.
//!
//! Each namespace has one TUN interface. This process reads a member's packets from it, and delivers, delays or drops
//! them according to the [`Link`] for that direction. Partitions are therefore realistic (packets vanish while
//! connections stay open) and can be asymmetric, and delay, loss and bandwidth limits need only `/dev/net/tun`. Clients
//! use an interface of this process, whose links are unaffected unless a test changes them.
//!
//! Needs root, `ip` and `nsenter`. The names of the namespaces contain the process ID. Creating a network removes the
//! namespaces of dead processes, and kills what still runs in them.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, HashSet},
    fs,
    net::Ipv4Addr,
    path::Path,
    process::{self, Command},
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tun_rs::{DeviceBuilder, InterruptEvent, SyncDevice};

use crate::Random;

/// The prefix of the namespaces' names.
const PREFIX: &str = "rqt-";

/// The MTU. Jumbo frames reduce the number of packets in bulk transfers.
const MTU: u16 = 9000;

/// The protocol number of TCP in an IP header.
const TCP: u8 = 6;

/// The internode port of every member.
pub(super) const INTERNODE_PORT: u16 = 4002;

/// The first bytes of an internode connection, and the code of the lane `Control` after them.
const HANDSHAKE_MAGIC: &[u8] = b"\xf1rq-node";
const CONTROL_LANE: u8 = 1;

/// The longest queueing delay on a rate-limited link. Packets beyond it are dropped.
const QUEUE_TIME_MAX: Duration = Duration::from_millis(200);

/// What happens to packets in one direction between two members.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Link {
    /// Whether all packets are dropped.
    pub cut: bool,
    /// The random packet loss, per thousand.
    pub loss_permille: u32,
    /// The minimum latency.
    pub delay: Duration,
    /// The maximum random extra latency, which can reorder packets.
    pub jitter: Duration,
    /// The bandwidth in bytes per second, or 0 for no limit.
    pub bytes_per_second: u64,
    /// Larger packets are dropped without an ICMP message; 0 for no limit.
    pub packet_bytes_max: usize,
    /// Whether packets to the internode port are dropped. Connections in the other direction work.
    pub blocks_internode_port: bool,
    /// Whether packets to the internode port pass only on connections of the lane `Control` that
    /// are already open. This needs nodes without TLS.
    pub passes_only_open_control: bool,
}

impl Link {
    /// A link that drops all packets.
    pub const CUT: Self = Self {
        cut: true,
        loss_permille: 0,
        delay: Duration::ZERO,
        jitter: Duration::ZERO,
        bytes_per_second: 0,
        packet_bytes_max: 0,
        blocks_internode_port: false,
        passes_only_open_control: false,
    };
}

/// A network of members numbered from 0, and this process. Dropping it removes it.
#[derive(Debug)]
pub struct Network {
    name: String,
    prefix: [u8; 3],
    switch: Arc<Switch>,
    threads: Vec<JoinHandle<()>>,
}

impl Network {
    /// Creates the namespaces for this many members, with all links up.
    ///
    /// # Errors
    /// A program or privilege is missing. The message says which.
    pub fn create(members: usize, seed: u64) -> Result<Self, String> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        static CREATING: Mutex<()> = Mutex::new(());
        assert!(members < 200, "the last addresses are for others");
        // A subnet appears to be free until an interface has its address, so two concurrent calls could choose the same
        // one.
        let turn = CREATING.lock().unwrap_or_else(PoisonError::into_inner);
        remove_leftovers()?;
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("{PREFIX}{}-{count}", process::id());
        let prefix = free_prefix()?;
        let mut devices = Vec::new();
        for member in 0..=members {
            devices.push(create_device(&name, prefix, member, members)?);
        }
        drop(turn);
        let switch = Arc::new(Switch {
            prefix,
            host: members,
            devices,
            interrupt: InterruptEvent::new().map_err(|error| format!("a pipe: {error}"))?,
            state: Mutex::new(State::new(members, seed)),
            later: Mutex::default(),
            changed: Condvar::new(),
        });
        let mut threads: Vec<_> = (0..=members)
            .map(|member| {
                let switch = Arc::clone(&switch);
                thread::spawn(move || switch.forward_from(member))
            })
            .collect();
        threads.push({
            let switch = Arc::clone(&switch);
            thread::spawn(move || switch.deliver_later())
        });
        Ok(Self { name, prefix, switch, threads })
    }

    /// The name of a member's namespace.
    pub fn namespace(&self, member: usize) -> String {
        namespace(&self.name, member)
    }

    /// The address of a member, which this process can reach.
    pub fn address(&self, member: usize) -> Ipv4Addr {
        let [a, b, c] = self.prefix;
        Ipv4Addr::new(a, b, c, last_byte(member, self.switch.host))
    }

    /// The number of members.
    pub fn members(&self) -> usize {
        self.switch.host
    }

    /// Configures the link in one direction.
    pub fn set(&self, from: usize, to: usize, link: Link) {
        self.switch.state().links[from][to] = link;
    }

    /// Configures the link in both directions.
    pub fn set_both(&self, one: usize, other: usize, link: Link) {
        self.set(one, other, link);
        self.set(other, one, link);
    }

    /// Configures all links between members, in both directions.
    pub fn set_all(&self, link: Link) {
        for one in 0..self.members() {
            for other in 0..one {
                self.set_both(one, other, link);
            }
        }
    }

    /// Partitions these members from all others. The links among them are unchanged.
    pub fn isolate(&self, members: &[usize]) {
        for &one in members {
            for other in (0..self.members()).filter(|other| !members.contains(other)) {
                self.set_both(one, other, Link::CUT);
            }
        }
    }

    /// Configures the link between a member and this process, in both directions.
    pub fn set_client_side(&self, member: usize, link: Link) {
        self.set_both(member, self.switch.host, link);
    }

    /// Restores all links.
    pub fn heal(&self) {
        for links in &mut self.switch.state().links {
            links.fill(Link::default());
        }
    }

    /// The number of packets dropped so far.
    pub fn lost_packets(&self) -> u64 {
        self.switch.state().lost
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.switch.state().ended = true;
        self.switch.changed.notify_all();
        // This fails only if the pipe is closed, and then the threads have already exited.
        let _gone = self.switch.interrupt.trigger();
        for thread in self.threads.drain(..) {
            let ended = thread.join();
            assert!(ended.is_ok() || thread::panicking(), "the network broke");
        }
        for member in 0..self.members() {
            remove_namespace(&self.namespace(member));
        }
    }
}

/// The state that the forwarding threads share.
struct Switch {
    prefix: [u8; 3],
    /// The index of this process's device, which follows the last member's.
    host: usize,
    devices: Vec<SyncDevice>,
    interrupt: InterruptEvent,
    state: Mutex<State>,
    later: Mutex<BinaryHeap<Reverse<Delayed>>>,
    changed: Condvar,
}

impl std::fmt::Debug for Switch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Switch").field("prefix", &self.prefix).finish_non_exhaustive()
    }
}

/// The mutable state of a network.
struct State {
    links: Vec<Vec<Link>>,
    /// For each rate-limited link, the time at which its queue will be empty.
    free_at: Vec<Vec<Instant>>,
    random: Random,
    lost: u64,
    /// The sender and the source port of each connection of the lane `Control`.
    control_connections: HashSet<(usize, u16)>,
    ended: bool,
}

impl State {
    fn new(members: usize, seed: u64) -> Self {
        let now = Instant::now();
        Self {
            links: vec![vec![Link::default(); members + 1]; members + 1],
            free_at: vec![vec![now; members + 1]; members + 1],
            random: Random::new(seed),
            lost: 0,
            control_connections: HashSet::new(),
            ended: false,
        }
    }

    /// Whether the firewall of a link drops a packet. Also learns the connections of the lane
    /// `Control` from their handshakes.
    fn is_filtered(&mut self, from: usize, link: Link, packet: &[u8]) -> bool {
        let segment = &packet[usize::from(packet[0] & 0xf) * 4..];
        let port = |offset: usize| u16::from_be_bytes([segment[offset], segment[offset + 1]]);
        if packet[9] != TCP || port(2) != INTERNODE_PORT {
            return false;
        }
        let payload = &segment[usize::from(segment[12] >> 4) * 4..];
        if payload.starts_with(HANDSHAKE_MAGIC) && payload.get(12) == Some(&CONTROL_LANE) {
            self.control_connections.insert((from, port(0)));
        }
        let is_control = self.control_connections.contains(&(from, port(0)));
        link.blocks_internode_port || (link.passes_only_open_control && !is_control)
    }

    /// When a packet arrives: `Some(None)` for at once, `None` for never.
    #[expect(clippy::option_option, reason = "never, at once, and later are three things")]
    fn arrival(&mut self, from: usize, to: usize, packet: &[u8]) -> Option<Option<Instant>> {
        let link = self.links[from][to];
        let bytes = packet.len();
        let is_too_large = link.packet_bytes_max > 0 && bytes > link.packet_bytes_max;
        let is_filtered = self.is_filtered(from, link, packet);
        if link == Link::default() {
            return Some(None);
        }
        if link.cut
            || is_too_large
            || is_filtered
            || self.random.below(1000) < u64::from(link.loss_permille)
        {
            self.lost += 1;
            return None;
        }
        let now = Instant::now();
        let mut sent = now;
        if link.bytes_per_second > 0 {
            let begin = self.free_at[from][to].max(now);
            if begin - now > QUEUE_TIME_MAX {
                self.lost += 1;
                return None;
            }
            sent = begin + Duration::from_secs_f64(bytes as f64 / link.bytes_per_second as f64);
            self.free_at[from][to] = sent;
        }
        let jitter = u64::try_from(link.jitter.as_nanos()).expect("a jitter of seconds at most");
        let chance = if jitter == 0 { 0 } else { self.random.below(jitter) };
        Some(Some(sent + link.delay + Duration::from_nanos(chance)))
    }
}

/// A packet in transit.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    due: Instant,
    /// The sequence number, which orders packets that are due at the same time.
    number: u64,
    to: usize,
    packet: Vec<u8>,
}

impl Switch {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread of a network panics")
    }

    /// Forwards the packets of one device until the network is dropped.
    fn forward_from(&self, from: usize) {
        let mut packet = vec![0; usize::from(MTU) + 64];
        let mut number = 0;
        loop {
            let received = self.devices[from].recv_intr(&mut packet, &self.interrupt);
            if self.state().ended {
                return;
            }
            // The device's namespace was removed. The threads of the other devices continue.
            let Ok(length) = received else { return };
            let Some(to) = self.receiver(&packet[..length]) else { continue };
            let Some(arrival) = self.state().arrival(from, to, &packet[..length]) else { continue };
            number += 1;
            match arrival {
                None => self.deliver(to, &packet[..length]),
                Some(due) => {
                    let packet = packet[..length].to_vec();
                    let mut later = self.later.lock().expect("no thread of a network panics");
                    later.push(Reverse(Delayed { due, number, to, packet }));
                    self.changed.notify_all();
                }
            }
        }
    }

    /// The index of a packet's destination, or `None` if it is outside this network.
    fn receiver(&self, packet: &[u8]) -> Option<usize> {
        let [a, b, c, last] = packet.get(16..20)?.try_into().ok()?;
        let version = packet[0] >> 4;
        if version != 4 || [a, b, c] != self.prefix {
            return None;
        }
        (0..=self.host).find(|member| last_byte(*member, self.host) == last)
    }

    fn deliver(&self, to: usize, packet: &[u8]) {
        // Like a real network, drop the packet if the queue is full or the device is being removed.
        let _dropped = self.devices[to].send(packet);
    }

    /// Delivers delayed packets until the network is dropped.
    fn deliver_later(&self) {
        let mut later = self.later.lock().expect("no thread of a network panics");
        loop {
            if self.state().ended {
                return;
            }
            let wait = later.peek().map_or(Duration::from_millis(100), |Reverse(next)| {
                next.due.saturating_duration_since(Instant::now())
            });
            if wait > Duration::ZERO {
                later = self
                    .changed
                    .wait_timeout(later, wait)
                    .expect("no thread of a network panics")
                    .0;
                continue;
            }
            if let Some(Reverse(next)) = later.pop() {
                drop(later);
                self.deliver(next.to, &next.packet);
                later = self.later.lock().expect("no thread of a network panics");
            }
        }
    }
}

/// The last octet of an address. Members count from 1, and this process has the highest address.
fn last_byte(member: usize, host: usize) -> u8 {
    if member == host { 254 } else { u8::try_from(member + 1).expect("fewer than 200 members") }
}

fn namespace(network: &str, member: usize) -> String {
    format!("{network}-{member}")
}

/// The first three octets of a subnet that no interface of this machine uses.
fn free_prefix() -> Result<[u8; 3], String> {
    let used = run("ip", &["-o", "-4", "address", "show"])?;
    let start = process::id();
    (0..10_000)
        .map(|offset| {
            let [low, high, ..] = (start + offset).to_le_bytes();
            [10, 128 | (high & 0x7f), low]
        })
        .find(|[a, b, c]| !used.contains(&format!(" {a}.{b}.{c}.")))
        .ok_or_else(|| "no network address is free".to_owned())
}

/// Creates a device, and moves it into its member's namespace unless it is that of this process.
fn create_device(
    network: &str,
    prefix: [u8; 3],
    member: usize,
    host: usize,
) -> Result<SyncDevice, String> {
    let interface = format!("{}{member}", network.trim_start_matches(PREFIX).replace('-', "n"));
    let interface = format!("rq{interface}");
    let device = DeviceBuilder::new()
        .name(&interface)
        .mtu(MTU)
        .enable(false)
        .build_sync()
        .map_err(|error| format!("a TUN interface (root is needed): {error}"))?;
    device.set_nonblocking(true).map_err(|error| format!("a TUN interface: {error}"))?;
    let [a, b, c] = prefix;
    let address = format!("{a}.{b}.{c}.{}/24", last_byte(member, host));
    let mut within = Vec::new();
    if member != host {
        let name = namespace(network, member);
        run("ip", &["netns", "add", &name])?;
        run("ip", &["link", "set", &interface, "netns", &name])?;
        run("ip", &["-n", &name, "link", "set", "lo", "up"])?;
        within = vec!["-n".to_owned(), name];
    }
    let ip = |words: &[&str]| {
        let arguments: Vec<&str> =
            within.iter().map(String::as_str).chain(words.to_vec()).collect();
        run("ip", &arguments)
    };
    ip(&["address", "add", &address, "dev", &interface])?;
    ip(&["link", "set", &interface, "mtu", &MTU.to_string(), "up"])?;
    Ok(device)
}

/// Removes the namespaces of dead processes, and kills what still runs in them.
fn remove_leftovers() -> Result<(), String> {
    for line in run("ip", &["netns", "list"])?.lines() {
        let name = line.split(' ').next().unwrap_or_default();
        let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        if let Some(owner) = owner
            && !Path::new("/proc").join(owner).exists()
        {
            let processes = run("ip", &["netns", "pids", name]).unwrap_or_default();
            for process in processes.split_whitespace() {
                // The process may have exited in the meantime.
                let _ended = run("kill", &["-KILL", process]);
            }
            remove_namespace(name);
        }
    }
    Ok(())
}

fn remove_namespace(name: &str) {
    if let Err(error) = run("ip", &["netns", "delete", name])
        && fs::exists(format!("/run/netns/{name}")).unwrap_or(true)
        && !thread::panicking()
    {
        panic!("{error}");
    }
}

/// Runs a command and returns what it prints.
fn run(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!("{program} {}: {}", arguments.join(" "), said.trim()))
}
