//! The connection to the cluster: sends one request at a time, handles Ctrl-C, and tracks which node responded.

use std::{
    env,
    io::{self, Read},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::{Buf as _, Bytes};
use console::Term;
use rq_api::{
    headers,
    nodes::{Contact, Node},
    params::{Level, Params},
    results::stream::{self, Receiver, Tail},
    status::Release,
};
use rq_client::{Client, Effect, Response, Statement};
use rq_sync::lock;
use rq_terminal::{
    cancel,
    failure::{Exit, Failure},
    interruption::{self, stopped},
    long_write,
    signals::{self, Action, Signal},
    terminal::say,
};
use tokio::runtime::{Builder, Runtime};

use crate::{diagnostic, own_writes::OwnWrites, server::Server};

/// The timeout for listing the members.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(2);

/// The age at which the cached member list is refreshed. A script that finishes sooner never requests the list.
const MEMBERS_AGE_MAX: Duration = Duration::from_secs(5);

/// The delay after which a pending request shows its elapsed time and the host is probed.
const PROBE_DELAY: Duration = Duration::from_secs(2);

/// The timeout of that probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// In a script, Ctrl-C cancels only a write that has taken this long.
const LONG_WRITE: Duration = Duration::from_millis(200);

/// What a signal leaves behind while the shell waits for a write.
const UNCERTAIN_WRITE: &str = "the write was sent, and it may still be applied, even later: check \
                               the data before you retry, at level strong";

/// The shell's connection to the cluster.
pub(crate) struct Connection {
    runtime: Runtime,
    client: Client,
    /// The `--timeout` of a statement.
    timeout: Option<Duration>,
    /// Whether Ctrl-C came during a short write of a script.
    has_delayed_termination: AtomicBool,
    catches_interrupts: bool,
    members: Arc<Mutex<Members>>,
    /// The server program, once it is known.
    pub(crate) server: Option<Server>,
    /// The release of the server, if it is rq and was asked for its name.
    pub(crate) release: Option<Release>,
    /// What `.undo` can revert.
    pub(crate) own_writes: OwnWrites,
}

#[derive(Default)]
struct Members {
    nodes: Vec<Node>,
    requested_at: Option<Instant>,
}

/// A request that runs statements.
#[derive(Clone, Debug)]
pub(crate) struct Call<'a> {
    /// The API endpoint.
    pub(crate) path: &'a str,
    /// Whether the statements may write.
    pub(crate) effect: Effect,
    /// The statements.
    pub(crate) statements: &'a [Statement],
    /// The query parameters.
    pub(crate) params: Params,
    /// Whether the node is to stream the results without a size limit.
    pub(crate) is_export: bool,
}

impl Call<'_> {
    /// Whether the call goes through the log, and so waits behind a long write.
    fn may_queue(&self) -> bool {
        self.effect == Effect::Write || self.params.level == Level::Strong
    }
}

/// The metadata of a response.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResponseInfo {
    /// The API address of the node that served the request, if reported.
    pub(crate) served_by: Option<String>,
    /// The read level that was used, if reported.
    pub(crate) level: Option<String>,
    /// Where the last string of the request has failed, in bytes, if reported.
    pub(crate) failed_at: Option<usize>,
    /// Whether the request was sent as a write.
    pub(crate) was_write: bool,
    /// The fields of the response other than its results.
    pub(crate) tail: Tail,
    /// The time until the response headers arrived.
    pub(crate) waited: Duration,
    /// The total time, including printing.
    pub(crate) elapsed: Duration,
}

impl ResponseInfo {
    /// Whether the leader served the request, as it does all writes and all weak and strong reads.
    pub(crate) fn is_from_leader(&self) -> bool {
        // rqlite does not report the read level.
        self.was_write || matches!(self.level.as_deref(), Some("weak" | "strong"))
    }
}

impl Connection {
    /// Creates the connection and its runtime. Nothing is sent yet.
    ///
    /// # Errors
    /// A thread cannot be started.
    pub(crate) fn new(client: Client, timeout: Option<Duration>) -> Result<Self, Failure> {
        // The worker thread notices when a server closes an idle connection.
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;

        let members = Members { nodes: Vec::new(), requested_at: Some(Instant::now()) };
        let members = Arc::new(Mutex::new(members));
        Ok(Self {
            runtime,
            client: attributed(client),
            own_writes: OwnWrites::default(),
            timeout,
            has_delayed_termination: AtomicBool::new(false),
            catches_interrupts: false,
            members,
            server: None,
            release: None,
        })
    }

    /// Switches to another client, and discards what is cached about the old cluster.
    pub(crate) fn change(&mut self, client: Client) {
        self.client = attributed(client);
        self.own_writes.clear();
        self.members = Arc::default();
        self.server = None;
        self.release = None;
    }

    /// Assigns the latest writes to a statement or a command that has ended with `result`.
    pub(crate) fn record_writes(&mut self, group: u64, result: &Result<(), Failure>) {
        let is_unknown =
            result.as_ref().is_err_and(|failure| matches!(failure.exit, Exit::OutcomeUnknown));
        if is_unknown {
            // That write may still be running, and a later Ctrl-C is not meant for it.
            self.client = cancel::with_new_key(self.client.clone());
        }
        let ids = self.client.take_write_ids().into_iter().map(|id| id.parse().ok());
        self.own_writes.end_group(group, ids.chain(is_unknown.then_some(None)));
    }

    /// Assigns the latest writes to the strings of a request. For each string, `are_combined` says whether it has
    /// several statements.
    pub(crate) fn record_strings(&mut self, are_combined: impl ExactSizeIterator<Item = bool>) {
        let ids = self.client.take_write_ids();
        if ids.is_empty() {
            return;
        }

        // A response names only the last writes of a long chain.
        let unnamed = std::iter::repeat_n(None, are_combined.len().saturating_sub(ids.len()));
        let ids = unnamed.chain(ids.iter().map(|id| id.parse().ok()));
        for (is_combined, id) in are_combined.zip(ids) {
            let writes = &mut self.own_writes;
            let group =
                if is_combined { writes.begin_combined_group() } else { writes.begin_group() };
            writes.end_group(group, std::iter::once(id));
        }
    }

    /// The underlying HTTP client.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Makes Ctrl-C interrupt the current operation instead of terminating the program.
    pub(crate) fn catch_interrupts(&mut self) {
        self.catches_interrupts = true;
        signals::survive(Signal::Interrupt);
    }

    /// Whether Ctrl-C would have terminated the program, had a short write not been in progress.
    pub(crate) fn has_delayed_termination(&self) -> bool {
        self.has_delayed_termination.load(Ordering::SeqCst)
    }

    /// Whether a signal has arrived during the current statement or script.
    pub(crate) fn is_interrupted(&self) -> bool {
        signals::has_arrived()
    }

    /// Runs a future until it completes or Ctrl-C is pressed.
    ///
    /// # Errors
    /// The future fails, or is interrupted.
    pub(crate) fn wait<T, E: Into<Failure>>(
        &self,
        future: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failure> {
        if self.is_interrupted() {
            return Err(Failure::new(Exit::Interrupted, "interrupted"));
        }
        self.wait_until(stopped(), future)
    }

    /// Runs a future until it completes, or until `stop` returns a failure.
    fn wait_until<T, E: Into<Failure>>(
        &self,
        stop: impl Future<Output = Failure>,
        future: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failure> {
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                failure = stop => Err(failure),
                done = future => done.map_err(Into::into),
            }
        })
    }

    /// Waits for the response to a write. The first Ctrl-C cancels the write, if that is possible;
    /// the second stops waiting.
    pub(crate) fn wait_for_write<T, E: Into<Failure>>(
        &self,
        future: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failure> {
        let began = Instant::now();
        signals::set_action(Signal::Interrupt, Action::Cancel);
        interruption::require_cleanup();
        interruption::set_remainder(UNCERTAIN_WRITE);

        let second_interrupt = async {
            if !self.catches_interrupts {
                tokio::time::sleep(LONG_WRITE).await;
            }
            stopped().await;
            tokio::select! {
                () = cancel::own_write(&self.client) => stopped().await,
                failure = stopped() => failure,
            }
        };
        let result = self.wait_until(second_interrupt, future);

        signals::return_to_shell();
        if !self.catches_interrupts && self.is_interrupted() && began.elapsed() < LONG_WRITE {
            self.has_delayed_termination.store(true, Ordering::SeqCst);
        }
        result
    }

    /// Runs a future that handles Ctrl-C itself.
    ///
    /// # Errors
    /// The future's own error, if its output is a `Result`.
    pub(crate) fn finish<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Sends statements and streams their results to `receiver`.
    ///
    /// # Errors
    /// The whole request failed. Errors of individual statements go to `receiver`.
    pub(crate) fn run(
        &self,
        call: &Call<'_>,
        receiver: &mut dyn Receiver,
    ) -> Result<ResponseInfo, Failure> {
        // Ctrl-C came during an earlier call. Stop before sending, so that the outcome is certain.
        if self.is_interrupted() {
            return Err(Failure::new(Exit::Interrupted, "interrupted; nothing was sent"));
        }
        let began = Instant::now();
        let may_queue = call.may_queue();
        let begin = async {
            tokio::select! {
                response = self.begin(call) => response.map_err(diagnostic::request_failure),
                never = count_seconds(), if self.catches_interrupts => match never {},
                never = self.explain_wait(), if may_queue => match never {},
            }
        };
        let response = match call.effect {
            Effect::Read => self.wait(begin),
            Effect::Write => self.wait_for_write(begin),
        };
        let response = response.map_err(|failure| sent(failure, call.effect))?;
        if call.effect == Effect::Read || !self.is_interrupted() {
            return self.receive(response, call.effect, began, receiver);
        }
        // Read the outcome of a write even after Ctrl-C, which then stops the script in any case.
        let received = self.receive(response, call.effect, began, receiver);
        received.map_err(|failure| match failure.exit {
            Exit::OutcomeUnknown => failure,
            _ => Failure { exit: Exit::Interrupted, ..failure },
        })
    }

    /// Streams the results of a request that was sent at `began` to `receiver`.
    fn receive(
        &self,
        response: Response,
        effect: Effect,
        began: Instant,
        receiver: &mut dyn Receiver,
    ) -> Result<ResponseInfo, Failure> {
        if let Some(mismatch) = response.release().and_then(|it| it.node_mismatch("the node")) {
            static WARNING: std::sync::Once = std::sync::Once::new();
            WARNING.call_once(|| rq_terminal::terminal::warn(&mismatch));
        }

        let header = |name| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let mut info = ResponseInfo {
            served_by: header(headers::SERVED_BY),
            level: header(headers::LEVEL),
            failed_at: header(headers::FAILED_AT).and_then(|offset| offset.parse().ok()),
            was_write: effect == Effect::Write,
            waited: began.elapsed(),
            ..ResponseInfo::default()
        };
        let mut body = Body { connection: self, response, rest: Bytes::new(), failure: None };
        let read = stream::read(&mut body, receiver);
        if let Some(failure) = body.failure {
            return Err(sent(failure, effect));
        }
        info.tail = match read {
            // No tail means that the receiver stopped early; it reports why.
            Ok(tail) => tail.unwrap_or_default(),
            Err(error) => {
                let reason = format!("invalid response: {error}");
                return Err(body.response.lost(reason).into());
            }
        };
        if let Some(message) = info.tail.error.take() {
            return Err(diagnostic::request_failure(body.response.failure(message)));
        }
        info.elapsed = began.elapsed();
        if let Some(address) = info.served_by.as_ref().filter(|_| info.is_from_leader()) {
            self.note_leader(address);
        }
        Ok(info)
    }

    /// Sends statements. If the host stops responding, a read is retried on another host; a write keeps waiting,
    /// because it may still be applied.
    async fn begin(&self, call: &Call<'_>) -> Result<Response, rq_client::Error> {
        let mut client = self.client.clone();
        if call.is_export {
            client = client.with_header(headers::EXPORT, "1");
        }
        if call.may_queue() {
            client = long_write::waiting_client(&client, self.timeout);
        }
        loop {
            let host = self.client.preferred_host();
            let mut sent =
                std::pin::pin!(client.begin(call.path, call.effect, call.statements, &call.params));
            let silent = async {
                loop {
                    tokio::time::sleep(PROBE_DELAY).await;
                    if self.client.leave_silent_host(PROBE_TIMEOUT).await {
                        break;
                    }
                }
            };
            tokio::select! {
                response = &mut sent => return response,
                () = silent => {}
            }
            let other = self.client.preferred_host();
            if call.effect == Effect::Write {
                say(&format!(
                    "{host} is not responding, and may still apply this write; later statements go to {other}"
                ));
                return sent.await;
            }
            say(&format!("{host} is not responding; retrying the query on {other}"));
        }
    }

    /// Names the long write, or the lack of a leader, that holds up a statement which begins now,
    /// until the future is dropped.
    pub(crate) async fn explain_wait(&self) -> ! {
        let (began, mut last_index) = (Instant::now(), None);
        let watching = long_write::watch(
            || Some(&self.client),
            |write| {
                // A younger write may be the statement itself.
                if let Some(write) =
                    write.filter(|write| Duration::from_secs(write.seconds) > began.elapsed())
                    && last_index.replace(write.index) != Some(write.index)
                {
                    say(&long_write::describe(&write));
                }
            },
        );
        let reporting = long_write::report_lost_leader(|| Some(&self.client), say);
        tokio::select! {
            never = Box::pin(watching) => never,
            never = Box::pin(reporting) => never,
        }
    }

    /// Refreshes the member list in the background if it is stale.
    pub(crate) fn refresh_members(&self) {
        let requested_at = lock(&self.members).requested_at;
        if requested_at.is_none_or(|requested_at| requested_at.elapsed() > MEMBERS_AGE_MAX) {
            self.request_members();
        }
    }

    /// Refreshes the member list in the background.
    pub(crate) fn request_members(&self) {
        lock(&self.members).requested_at = Some(Instant::now());
        // Use a separate client, so that this lookup does not change the shell's current host.
        let (client, members) = (self.client.aside(), Arc::clone(&self.members));
        self.runtime.spawn(async move {
            // Without permission to list nodes, the shell shows addresses instead of names.
            if let Ok(nodes) = client.nodes(MEMBERS_TIMEOUT).await {
                let reached = nodes.iter().filter_map(|node| match &node.contact {
                    Contact::Reached { api_url, .. } => api_url.parse().ok(),
                    Contact::Failed { .. } => None,
                });
                // Remember them for failover.
                client.note_members(reached);
                lock(&members).nodes = nodes;
            }
        });
    }

    /// Marks the node at `address` as the leader in the cached member list.
    fn note_leader(&self, address: &str) {
        for node in &mut lock(&self.members).nodes {
            let is_it = is_node(node, address);
            if let Contact::Reached { is_leader, .. } = &mut node.contact {
                *is_leader = is_it;
            }
        }
    }

    /// Runs a future in the background.
    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(future);
    }

    /// Returns the node IDs in the cached member list.
    pub(crate) fn member_names(&self) -> Vec<String> {
        lock(&self.members).nodes.iter().map(|node| node.id.clone()).collect()
    }

    /// Returns the ID and role of the node at an address. A forwarded request names the leader by its internode
    /// address.
    pub(crate) fn member_at(&self, address: &str) -> Option<(String, &'static str)> {
        let members = lock(&self.members);
        members.nodes.iter().find_map(|node| match &node.contact {
            Contact::Reached { is_leader, .. } if is_node(node, address) => {
                let role = match (*is_leader, node.is_voter) {
                    (true, _) => "leader",
                    (false, true) => "follower",
                    (false, false) => "replica",
                };
                Some((node.id.clone(), role))
            }
            Contact::Reached { .. } | Contact::Failed { .. } => None,
        })
    }
}

/// Shows the elapsed waiting time on the terminal until the future is dropped.
pub(crate) async fn count_seconds() -> ! {
    struct ElapsedLine(Term);
    impl Drop for ElapsedLine {
        fn drop(&mut self) {
            drop(self.0.clear_line());
        }
    }
    let began = Instant::now();
    tokio::time::sleep(PROBE_DELAY).await;
    let can_erase = env::var_os("TERM").is_some_and(|kind| kind != "dumb");
    if !can_erase || !Term::stderr().is_term() {
        std::future::pending::<!>().await;
    }
    let shown = ElapsedLine(Term::stderr());
    loop {
        // Return to the start of the line, so that the next message overwrites this one.
        drop(shown.0.write_str(&format!("no response for {} s\r", began.elapsed().as_secs())));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

fn is_node(node: &Node, address: &str) -> bool {
    let Contact::Reached { api_url, .. } = &node.contact else { return false };
    let api_address = api_url.split_once("://").map_or(api_url.as_str(), |(_, rest)| rest);
    api_address.trim_end_matches('/') == address || node.address == address
}

/// Converts the interruption of a write that was already sent into an unknown outcome.
fn sent(failure: Failure, effect: Effect) -> Failure {
    if failure.exit != Exit::Interrupted || effect == Effect::Read {
        return failure;
    }
    Failure::new(Exit::OutcomeUnknown, format!("interrupted: {UNCERTAIN_WRITE}"))
}

/// Adapts a streaming response body to [`Read`].
struct Body<'a> {
    connection: &'a Connection,
    response: Response,
    rest: Bytes,
    failure: Option<Failure>,
}

impl Read for Body<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            match self.connection.wait_until(stopped(), self.response.chunk()) {
                Ok(Some(chunk)) => self.rest = chunk,
                Ok(None) => return Ok(0),
                Err(failure) => {
                    self.failure = Some(failure);
                    return Err(io::ErrorKind::Other.into());
                }
            }
        }
        let length = buffer.len().min(self.rest.len());
        self.rest.copy_to_slice(&mut buffer[..length]);
        Ok(length)
    }
}

/// Names the shell in the history of writes, and collects the IDs of its writes.
fn attributed(client: Client) -> Client {
    cancel::with_new_key(client.with_header("user-agent", "rqsh").with_write_ids())
}
