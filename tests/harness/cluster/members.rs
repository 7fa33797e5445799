//! Starts, monitors, kills and restarts the members of a cluster.

use std::{
    fmt::Write as _,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use super::{Image, Network, delay::DelayProxy};
use crate::{Connection, Node, NodeBuilder, Request, binaries, free_addresses};

/// How long to wait for a cluster to reach a state. Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout of a status request, after which a node counts as unreachable.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How many of its last log lines a node shows when a test fails.
const LOG_LINES_SHOWN: usize = 60;

/// The HTTP and Raft ports of a member that has its own IP address.
const PORTS: (u16, u16) = (4001, super::network::INTERNODE_PORT);

/// How the members of a new cluster find each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Forming {
    /// The first member bootstraps alone, and the others `-join` it.
    #[default]
    Join,
    /// Every member gets `-join` with all addresses, and `-bootstrap-expect`.
    Expect,
}

/// The configuration of a cluster to start.
#[derive(Debug, Default)]
pub struct ClusterBuilder {
    size: usize,
    replicas: usize,
    forming: Forming,
    flags: Vec<String>,
    network: Option<Network>,
    directories: Vec<PathBuf>,
    addresses: Vec<(String, String)>,
    variables: Vec<Vec<(String, String)>>,
    program: Option<PathBuf>,
    errors_expected: bool,
    round_trip: Option<Duration>,
}

impl ClusterBuilder {
    /// Sets how the members find each other.
    #[must_use]
    pub fn forming(mut self, forming: Forming) -> Self {
        self.forming = forming;
        self
    }

    /// Adds read replicas, numbered after the voters.
    #[must_use]
    pub fn replicas(mut self, replicas: usize) -> Self {
        self.replicas = replicas;
        self
    }

    /// Adds flags for all members.
    #[must_use]
    pub fn flags<F: Into<String>>(mut self, flags: impl IntoIterator<Item = F>) -> Self {
        self.flags.extend(flags.into_iter().map(Into::into));
        self
    }

    /// Runs each member in its own namespace of this network.
    #[must_use]
    pub fn network(mut self, network: Network) -> Self {
        self.network = Some(network);
        self
    }

    /// Puts a delaying proxy in front of each internode port, so that the members are this round-trip time apart.
    #[must_use]
    pub fn round_trip(mut self, round_trip: Duration) -> Self {
        self.round_trip = Some(round_trip);
        self
    }

    /// Gives each member a data directory, instead of fresh temporary ones.
    #[must_use]
    pub fn directories(mut self, directories: Vec<PathBuf>) -> Self {
        self.directories = directories;
        self
    }

    /// Gives each member addresses, of its HTTP API and its internode port, instead of free ones.
    #[must_use]
    pub fn addresses(mut self, addresses: Vec<(String, String)>) -> Self {
        self.addresses = addresses;
        self
    }

    /// Gives each member environment variables.
    #[must_use]
    pub fn variables(mut self, variables: Vec<Vec<(String, String)>>) -> Self {
        self.variables = variables;
        self
    }

    /// Uses this program instead of the one Cargo builds.
    #[must_use]
    pub fn program(mut self, program: PathBuf) -> Self {
        self.program = Some(program);
        self
    }

    /// Allows the members to log errors.
    #[must_use]
    pub fn errors_expected(mut self) -> Self {
        self.errors_expected = true;
        self
    }

    /// Chooses addresses and directories without starting any member.
    pub fn prepare(self) -> Cluster {
        let count = self.size + self.replicas;
        let addresses: Vec<_> = (0..count)
            .map(|member| match &self.network {
                None => self.addresses.get(member).cloned().unwrap_or_else(free_addresses),
                Some(network) => {
                    let address = network.address(member);
                    (format!("{address}:{}", PORTS.0), format!("{address}:{}", PORTS.1))
                }
            })
            .collect();
        let scratch = TempDir::with_prefix("rq-cluster-").expect("a temporary directory");
        let proxy = |(_, raft): &(String, String)| Some(DelayProxy::start(raft, self.round_trip?));
        let proxies = addresses.iter().filter_map(proxy).collect();
        Cluster { builder: self, addresses, proxies, members: Vec::new(), scratch }
    }

    /// Starts all members and waits until each is ready.
    pub fn start(self) -> Cluster {
        let mut cluster = self.prepare();
        for member in 0..cluster.size() {
            cluster.launch(member);
            if cluster.builder.forming == Forming::Join && member == 0 {
                cluster.wait_ready(0);
            }
        }
        cluster.wait_all_ready();
        cluster
    }
}

/// The Raft status that a node reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// `Leader`, `Follower`, and so on.
    pub state: String,
    /// The current term.
    pub term: u64,
    /// The index of the last entry in its log.
    pub last_log_index: u64,
    /// The index of the last entry it has applied.
    pub applied_index: u64,
    /// The node ID of the leader, or empty if the node knows none.
    pub leader: String,
    /// The members' node IDs in sorted order, each with whether it is a voter.
    pub members: Vec<(String, bool)>,
}

impl Status {
    fn read(response: &Value) -> Option<Self> {
        let number = |name: &str| response["raft"][name].as_u64();
        let mut members: Vec<_> = response["nodes"]
            .as_array()?
            .iter()
            .map(|node| {
                (node["id"].as_str().unwrap_or_default().to_owned(), node["suffrage"] == "voter")
            })
            .collect();
        members.sort();
        Some(Self {
            state: response["raft"]["state"].as_str()?.to_owned(),
            term: number("term")?,
            last_log_index: number("last_log_index")?,
            applied_index: number("applied_index")?,
            leader: response["leader"]["node_id"].as_str()?.to_owned(),
            members,
        })
    }
}

/// A running cluster. Dropping it kills all members, and prints the tail of their logs if the test failed.
#[derive(Debug)]
pub struct Cluster {
    builder: ClusterBuilder,
    addresses: Vec<(String, String)>,
    /// The proxy of each member; empty without [`ClusterBuilder::round_trip`].
    proxies: Vec<DelayProxy>,
    /// The members started so far.
    members: Vec<(usize, Node)>,
    scratch: TempDir,
}

impl Cluster {
    /// Returns a builder for a cluster of `size` voters.
    pub fn builder(size: usize) -> ClusterBuilder {
        ClusterBuilder { size, ..ClusterBuilder::default() }
    }

    /// Starts a cluster of `size` voters with default flags, and waits until it is ready.
    pub fn start(size: usize) -> Self {
        Self::builder(size).start()
    }

    /// The number of members, including read replicas.
    pub fn size(&self) -> usize {
        self.addresses.len()
    }

    /// The network, if the members have one of their own.
    pub fn network(&self) -> Option<&Network> {
        self.builder.network.as_ref()
    }

    /// The node ID of a member.
    pub fn id(member: usize) -> String {
        format!("n{}", member + 1)
    }

    /// `host:port` of a member's HTTP API.
    pub fn http_addr(&self, member: usize) -> &str {
        &self.addresses[member].0
    }

    /// `host:port` of a member's internode port.
    pub fn raft_addr(&self, member: usize) -> &str {
        self.proxies.get(member).map_or(&self.addresses[member].1, DelayProxy::address)
    }

    /// The addresses of the HTTP APIs of all members.
    pub fn http_addrs(&self) -> Vec<String> {
        self.addresses.iter().map(|(http, _)| http.clone()).collect()
    }

    /// A member that was started.
    pub fn node(&self, member: usize) -> &Node {
        let found = self.members.iter().find(|(number, _)| *number == member);
        &found.unwrap_or_else(|| panic!("member {member} was never started")).1
    }

    /// A member that was started.
    pub fn node_mut(&mut self, member: usize) -> &mut Node {
        let found = self.members.iter_mut().find(|(number, _)| *number == member);
        &mut found.unwrap_or_else(|| panic!("member {member} was never started")).1
    }

    /// The data directory of a member.
    pub fn directory(&self, member: usize) -> PathBuf {
        let given = self.builder.directories.get(member).cloned();
        given.unwrap_or_else(|| self.scratch.path().join(Self::id(member)))
    }

    /// The flags a member is started with.
    pub fn flags(&self, member: usize) -> Vec<String> {
        let mut flags = self.builder.flags.clone();
        flags.push(format!("-node-id={}", Self::id(member)));
        flags.extend(self.proxies.get(member).map(|it| format!("-raft-adv-addr={}", it.address())));
        if member >= self.builder.size {
            flags.push("-raft-non-voter".to_owned());
        }
        match self.builder.forming {
            Forming::Expect if member < self.builder.size => {
                let all: Vec<_> =
                    (0..self.builder.size).map(|other| self.raft_addr(other)).collect();
                flags.push(format!("-join={}", all.join(",")));
                flags.push(format!("-bootstrap-expect={}", self.builder.size));
            }
            _ if member > 0 => flags.push(format!("-join={}", self.raft_addr(0))),
            _ => {}
        }
        flags
    }

    /// Starts a member for the first time and returns immediately.
    pub fn launch(&mut self, member: usize) {
        let flags = self.flags(member);
        self.launch_with(member, &flags);
    }

    /// Like [`Cluster::launch`], but with exactly these flags.
    pub fn launch_with(&mut self, member: usize, flags: &[String]) {
        let (http, raft) = &self.addresses[member];
        let mut builder: NodeBuilder = Node::builder()
            .addresses(http, raft)
            .flags(flags.iter().map(String::as_str))
            .directory(&self.directory(member));
        if let Some(network) = &self.builder.network {
            builder = builder.namespace(&network.namespace(member));
        }
        for (name, value) in self.builder.variables.get(member).into_iter().flatten() {
            builder = builder.variable(name, value);
        }
        if let Some(program) = &self.builder.program {
            builder = builder.program(program);
        }
        if let Some(program) = binaries::rqd_of_member(&Self::id(member)) {
            builder = builder.program(&program);
        }
        if self.builder.errors_expected {
            builder = builder.errors_expected();
        }
        self.members.retain(|(number, _)| *number != member);
        self.members.push((member, builder.spawn()));
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self, member: usize) {
        self.node_mut(member).kill();
    }

    /// Sends SIGTERM and asserts that the process exits with code 0.
    pub fn stop(&mut self, member: usize) {
        let code = self.node_mut(member).stop();
        assert_eq!(code, 0, "{}:\n{}", Self::id(member), self.node(member).log());
    }

    /// Starts a member again with the flags and addresses it had, and returns immediately.
    pub fn launch_again(&mut self, member: usize) {
        self.node_mut(member).launch_again();
    }

    /// Performs a rolling restart, with the given pause before, between and after the restarts. Returns how many
    /// members were the leader when they were stopped.
    pub fn restart_in_turn(&mut self, pause: Duration) -> usize {
        thread::sleep(pause);
        let mut leaders = 0;
        for member in 0..self.size() {
            leaders += usize::from(self.leader() == Some(member));
            self.stop(member);
            self.launch_again(member);
            self.wait_ready(member);
            thread::sleep(pause);
        }
        leaders
    }

    /// Starts a member that is not running with new ports, and returns immediately.
    pub fn launch_at_new_addresses(&mut self, member: usize) {
        assert!(self.builder.network.is_none(), "namespaces have one address");
        self.addresses[member] = free_addresses();
        let flags = self.flags(member);
        let addresses = self.addresses[member].clone();
        let node = self.node_mut(member);
        node.reconfigure(Some(addresses), &flags);
        node.launch_again();
    }

    /// Chooses new ports for a member that is not running, for its next start and for the flags of
    /// those that are started later.
    pub fn move_member(&mut self, member: usize) {
        assert!(self.builder.network.is_none(), "namespaces have one address");
        self.addresses[member] = free_addresses();
    }

    /// Starts a member that is not running with the addresses and flags it has now.
    pub fn launch_moved(&mut self, member: usize) {
        let flags = self.flags(member);
        let addresses = self.addresses[member].clone();
        let node = self.node_mut(member);
        node.reconfigure(Some(addresses), &flags);
        node.launch_again();
    }

    /// Sends SIGSTOP.
    pub fn pause(&mut self, member: usize) {
        self.node_mut(member).process().signal(Signal::STOP);
    }

    /// Sends SIGCONT.
    pub fn resume(&mut self, member: usize) {
        self.node_mut(member).process().signal(Signal::CONT);
    }

    /// Whether a member's process is alive, even if paused.
    pub fn is_running(&mut self, member: usize) -> bool {
        self.members
            .iter_mut()
            .find(|(number, _)| *number == member)
            .is_some_and(|(_, node)| node.process().try_wait().is_none())
    }

    /// Waits until `/readyz` of a member returns 200.
    pub fn wait_ready(&mut self, member: usize) {
        self.node_mut(member).wait_ready();
    }

    /// Waits until all members are ready.
    pub fn wait_all_ready(&mut self) {
        for member in 0..self.size() {
            self.wait_ready(member);
        }
    }

    /// The status of a member, or `None` if it is unreachable.
    pub fn status(&self, member: usize) -> Option<Status> {
        let mut connection =
            Connection::open_within(self.http_addr(member), STATUS_TIMEOUT).ok()?;
        let response = connection.request(&Request::get("/status?key=store")).ok()?;
        Status::read(&serde_json::from_slice(&response.body).ok()?)
    }

    /// The member that reports itself as leader in the highest term.
    pub fn leader(&self) -> Option<usize> {
        self.leader_among(&(0..self.size()).collect::<Vec<_>>())
    }

    /// Like [`Cluster::leader`], but queries only these members.
    pub fn leader_among(&self, members: &[usize]) -> Option<usize> {
        members
            .iter()
            .filter_map(|member| Some((*member, self.status(*member)?)))
            .filter(|(_, status)| status.state == "Leader")
            .max_by_key(|(_, status)| status.term)
            .map(|(member, _)| member)
    }

    /// Waits for a leader.
    pub fn wait_leader(&self) -> usize {
        self.wait_leader_among(&(0..self.size()).collect::<Vec<_>>())
    }

    /// Waits until one of these members is the leader.
    pub fn wait_leader_among(&self, members: &[usize]) -> usize {
        self.wait("there is no leader", || self.leader_among(members))
    }

    /// Returns a voter that is not the leader.
    pub fn a_follower(&self) -> usize {
        let leader = self.wait_leader();
        (0..self.builder.size).find(|member| *member != leader).expect("more than one voter")
    }

    /// Waits until every member that runs has applied the last entry of the leader's log, and knows
    /// the leader; returns that index.
    pub fn wait_settled(&mut self) -> u64 {
        let running: Vec<_> = (0..self.size()).filter(|member| self.is_running(*member)).collect();
        self.wait("the members do not agree", || {
            let all: Option<Vec<_>> = running.iter().map(|member| self.status(*member)).collect();
            let all = all?;
            let leader = all.iter().find(|status| status.state == "Leader")?;
            let settled = all.iter().all(|status| {
                status.applied_index == leader.last_log_index
                    && status.term == leader.term
                    && status.leader == leader.leader
            });
            settled.then_some(leader.last_log_index)
        })
    }

    /// Polls until the closure returns a value. Panics with the given message on timeout.
    pub fn wait<T>(&self, failure_message: &str, mut poll: impl FnMut() -> Option<T>) -> T {
        let begin = Instant::now();
        loop {
            if let Some(found) = poll() {
                return found;
            }
            if begin.elapsed() >= TIMEOUT {
                let states: Vec<_> = (0..self.size())
                    .map(|member| (Self::id(member), self.status(member)))
                    .collect();
                panic!("{failure_message}: {states:#?}");
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Waits until all members have applied the same entries, kills them, and asserts that their database images are
    /// equal. The members can be restarted afterwards.
    pub fn assert_equal_images(&mut self) {
        let running: Vec<_> = (0..self.size()).filter(|member| self.is_running(*member)).collect();
        let index = self.pause_settled(&running);
        let mut images = Vec::new();
        for member in running {
            self.kill(member);
            let path = self.directory(member).join("db.sqlite");
            images.push((
                member,
                Image::read(&path)
                    .unwrap_or_else(|error| panic!("the image of {}: {error}", Self::id(member))),
            ));
        }
        let Some(((first, expected), others)) = images.split_first() else { return };
        for (member, image) in others {
            let different = expected.differing_pages(image);
            assert!(
                different.is_empty(),
                "at index {index} {} and {} differ in pages {different:?}; their files are at {} and {}",
                Self::id(*first),
                Self::id(*member),
                expected.applied_index(),
                image.applied_index(),
            );
        }
    }

    /// Pauses the members after the same entry, so that none appends another while the others are
    /// being killed. Returns the index at which they had settled.
    fn pause_settled(&mut self, members: &[usize]) -> u64 {
        let mut attempts = 0;
        loop {
            let index = self.wait_settled();
            for member in members {
                self.pause(*member);
            }
            // The leader appends entries of its own, such as consistency checks. Only some members
            // may have applied one that came just before the pause.
            let applied = |member: usize| {
                let image = Image::read(&self.directory(member).join("db.sqlite")).ok()?;
                Some(image.applied_index())
            };
            let are_equal = members.windows(2).all(|pair| applied(pair[0]) == applied(pair[1]));
            attempts += 1;
            // A difference that lasts is real, and the comparison of the images reports it.
            if are_equal || attempts == 5 {
                return index;
            }
            for member in members {
                self.resume(*member);
            }
        }
    }

    /// The tail of every member's log.
    pub fn logs(&self) -> String {
        let mut text = String::new();
        for (member, node) in &self.members {
            let log = node.log();
            let lines: Vec<_> = log.lines().collect();
            let shown = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
            write!(text, "--- {} ---\n{}\n", Self::id(*member), shown.join("\n"))
                .expect("writing to a String cannot fail");
        }
        text
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (_, node) in &mut self.members {
            node.process().signal(Signal::CONT);
        }
        if thread::panicking() {
            println!("{}", self.logs());
        }
    }
}
