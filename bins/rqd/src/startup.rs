//! Starts the parts of the node in order, and stops them in reverse.
//!
//! 1. Signal handlers are installed, so that no signal is lost.
//! 2. The internode port is bound. Until the store is open, other nodes are told to retry.
//! 3. Users and certificates are read.
//! 4. The HTTP server starts. Endpoints that need the store return an error until it is open.
//! 5. The store opens.
//! 6. The node joins or forms its cluster (`cluster`), which may take a while or fail. It then logs "node HTTP API
//!    available at …", notifies the `supervisor`, and waits for a signal.
//!
//! Shutdown: leadership is transferred while everything still works; new connections are refused, and running requests
//! get [`DRAIN_TIME`]; the node leaves the cluster if so configured; the store flushes and closes, and the internode
//! port last. A second signal exits immediately, as does a shutdown that takes too long (see [`signals`]); no
//! acknowledged write is lost by that.

mod archive;
mod backups;
mod changes;
pub(crate) mod check;
mod cluster;
mod directory_stamp;
mod discovery;
mod extensions;
mod follow;
mod heartbeat;
mod metrics;
mod open_files;
mod options;
mod probe;
mod rebuild;
mod rebuilt;
mod restore;
mod restore_point;
mod runtime_watchdog;
mod setup;
mod signals;
mod stalls;
mod supervisor;
mod undelivered;
mod zone;

use std::{path::Path, process::ExitCode, sync::Arc, thread, time::Duration};

use rq_backup::RestoreConfig;
use rq_http::{NodeSlot, RunningRecorder, Server};
use rq_node::{Environment, Node, internode::TcpNetwork};
use rq_security::{ServerTls, Users};
use tokio::{task::JoinHandle, time::Instant};

use self::{
    cluster::Internode,
    rebuilt::SetAsideData,
    signals::{STOP_TIME, Signals},
    supervisor::Supervisor,
};
use crate::{
    Invocation,
    config::{Config, Forming},
    telemetry, version,
};

/// The total time that shutdown allows for the leadership transfer and for running requests.
const DRAIN_TIME: Duration = Duration::from_millis(3500);
/// How long pending calls from other nodes may take after the store is closed.
const NETWORK_GRACE: Duration = Duration::from_millis(200);
/// Worker threads in addition to one per core.
///
/// Reads run on these threads, and a read cannot yield while SQLite is busy inside one step of a statement. The node
/// runs fewer reads at a time than there are threads, so that one stays free for everything else (and [`runtime_watchdog`] wakes
/// it). The additional threads allow as many reads as there are cores nevertheless.
const THREADS_BEYOND_CORES: usize = 2;
/// The minimum number of worker threads, for the same reason.
const THREADS_MIN: usize = 4;
/// The exit code after a panic, as in rqlite.
const PANIC_CODE: i32 = 2;

/// Returns the version of the SQLite library that is linked.
pub(crate) fn sqlite_version() -> &'static str {
    rq_node::sqlite_version()
}

/// Runs a node until it is stopped, and returns the exit code.
pub(crate) fn run(invocation: &Invocation, mut config: Config) -> ExitCode {
    exit_on_panic();
    open_files::fit(&mut config);
    let extra =
        if config.cluster.leave_at_shutdown { cluster::LEAVE_TIMEOUT } else { Duration::ZERO };
    let signals = match Signals::catch(STOP_TIME + extra) {
        Ok(signals) => signals,
        Err(error) => {
            tracing::error!("cannot catch signals: {error}");
            return ExitCode::FAILURE;
        }
    };
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads((cores + THREADS_BEYOND_CORES).max(THREADS_MIN))
        .thread_stack_size(rq_node::STACK_BYTES)
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!("cannot start threads: {error}");
            return ExitCode::FAILURE;
        }
    };
    if let Err(error) = runtime_watchdog::start(runtime.handle().clone()) {
        tracing::error!("cannot start threads: {error}");
        return ExitCode::FAILURE;
    }
    log_start(invocation, &config);
    let code = match runtime.block_on(serve(config, signals)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            tracing::error!("{reason}");
            ExitCode::FAILURE
        }
    };
    // Do not wait for blocked threads: they only run cancelled reads.
    runtime.shutdown_background();
    code
}

async fn serve(config: Config, mut signals: Signals) -> Result<(), String> {
    zone::check_at_start(&config)?;
    let supervisor = Supervisor::find();
    let previous_start_ms = rq_node::unrecorded_start_ms(&config.data_directory);
    let backups = backups::read(&config)?;
    let changes = changes::read(&config)?;
    let restore = restore::read(&config)?;
    let discovery = discovery::read(&config)?;
    let (internode, users, server, slot) = tokio::select! {
        biased;
        opened = open_ports(&config) => opened?,
        () = signals.first() => return Ok(()),
    };
    let set_aside = SetAsideData::of(&config.data_directory).map_err(|it| set_aside_error(&it))?;
    extensions::load(&config)?;
    let node = tokio::select! {
        node = open_store(&config, &users, &internode.network, &set_aside) => node?,
        () = signals.first() => {
            server.stop(Duration::ZERO).await;
            return Ok(());
        }
    };
    restore::expect(&config, &node);
    let archive = archive::start(&config, &node, &slot);
    slot.show_setup(setup::describe(&config, backups.as_ref(), &node));
    slot.fill(node.clone());
    let recorder = server.start_recorder(config.limits.recorder_bytes, previous_start_ms);
    if let Some(source) = &discovery {
        discovery::start(source, &config, &node, &slot);
    }
    let backups =
        backups.map(|backups| backups::AutoBackups::start(backups, &config, &node, &slot));
    let changes =
        changes::CdcThread::start(changes, archive.as_ref(), &config, &users, &node, &slot)?;
    let metrics = metrics::MetricsExporter::start(&config, node.id(), &server, &slot)?;
    let running = RunningNode {
        server,
        node,
        archive,
        backups,
        changes,
        metrics,
        recorder,
        network: internode.network,
        users,
        config,
    };
    let restore = tokio::select! {
        // With nothing to fetch, a signal that has come meanwhile is an ordinary stop.
        biased;
        fetched = running.prepare_data(restore, &slot) => fetched,
        () = signals.first() => Err("stopped by a signal while downloading a backup".to_owned()),
    };
    let mut restoring = None;
    let mut outcome = match (restore, set_aside.forming(&running.config.cluster.forming)) {
        (Ok(restore), Ok(forming)) => {
            restoring = restore.map(|restore| tokio::spawn(restore));
            let (RunningNode { node, config, users, .. }, source) = (&running, discovery.as_ref());
            let forming = cluster::form(node, config, &forming, source, users, &mut signals);
            Box::pin(supervisor.while_forming(forming)).await
        }
        (Err(reason), _) | (_, Err(reason)) => Err(reason),
    }
    .map_err(|reason| set_aside.explain(reason));
    if outcome.is_ok() {
        set_aside.remove();
        outcome = running.run(&slot, &supervisor, restoring, &mut signals).await;
    }
    supervisor.stopping();
    Box::pin(shut_down(running, outcome, &mut signals)).await
}

/// Stops the node, and returns `outcome` or else the result of stopping.
async fn shut_down(
    running: RunningNode,
    outcome: Result<(), String>,
    signals: &mut Signals,
) -> Result<(), String> {
    let is_failed = outcome.is_err();
    let stopped = tokio::select! {
        stopped = running.stop(is_failed) => stopped,
        // A second signal exits on its own; one is enough if the node is already stopping because of a failure.
        () = signals.first(), if is_failed && !signals.has_arrived() => {
            return Err("exited before the shutdown was complete".to_owned());
        }
    };
    tracing::info!("rqlite server stopped");
    outcome.and(stopped)
}

/// Everything that runs and must be stopped.
struct RunningNode {
    server: Server,
    node: Node,
    archive: Option<Arc<rq_archive::Service>>,
    backups: Option<backups::AutoBackups>,
    changes: Option<changes::CdcThread>,
    metrics: Option<metrics::MetricsExporter>,
    recorder: Option<RunningRecorder>,
    network: Arc<TcpNetwork>,
    users: Arc<Users>,
    config: Config,
}

impl RunningNode {
    /// Opens the archive to follow, or prepares the initial database, if either is configured.
    async fn prepare_data(
        &self,
        backup: Option<RestoreConfig>,
        slot: &NodeSlot,
    ) -> Result<Option<restore::RestoreTask>, String> {
        let Self { config, node, archive, .. } = self;
        follow::start(config, node, slot).await?;
        restore::prepare(backup, archive.clone(), config, node, slot).await
    }

    /// Announces that the node is ready. Then waits for a signal, or for the failure of the node or of its initial restore.
    async fn run(
        &self,
        slot: &NodeSlot,
        supervisor: &Supervisor,
        mut restoring: Option<JoinHandle<Result<(), String>>>,
        signals: &mut Signals,
    ) -> Result<(), String> {
        self.watch_membership();
        log_ready(&self.config, supervisor);
        tokio::select! {
            () = signals.first() => Ok(()),
            never = Box::pin(heartbeat::run(self)) => match never {},
            never = stalls::log(slot) => match never {},
            reason = self.node.stopped() => Err(format!("the node cannot continue: {reason}")),
            Some(Ok(Err(reason))) = async { Some(restoring.as_mut()?.await) } => Err(reason),
        }
    }

    /// Shuts down Raft when the node is removed from its cluster, if so configured.
    fn watch_membership(&self) {
        if self.config.cluster.stop_when_removed {
            let node = self.node.clone();
            tokio::spawn(async move { node.retire_when_removed().await });
        }
    }

    /// Stops everything, in order.
    ///
    /// # Errors
    /// The node was configured to leave its cluster, but could not.
    async fn stop(self, is_failed: bool) -> Result<(), String> {
        let Self {
            server,
            node,
            archive,
            backups,
            changes,
            metrics,
            recorder,
            network,
            users,
            config,
        } = self;
        let drained_by = Instant::now() + DRAIN_TIME;
        let no_backups = async {
            if let Some(backups) = backups {
                backups.stop().await;
            }
        };
        tokio::join!(cluster::step_down(&node, &config), no_backups);
        node.end_followers();
        if let Some(changes) = changes {
            drop(tokio::task::spawn_blocking(|| changes.stop()).await);
        }
        tracing::info!(component = "http", "closing HTTP service on {}", server.local_addr());
        if !server.stop(drained_by.saturating_duration_since(Instant::now())).await {
            tracing::warn!(component = "http", "requests that did not finish in time were dropped");
        }
        if let Some(recorder) = recorder {
            recorder.stop(is_failed);
        }
        if let Some(archive) = archive {
            archive::stop(&archive, &node, drained_by).await;
        }
        if let Some(metrics) = metrics {
            metrics.stop().await;
        }
        let left = if config.cluster.leave_at_shutdown && !is_failed {
            cluster::leave(&node, &config, &users).await
        } else {
            Ok(())
        };
        if !is_failed {
            node.announce_shutdown().await;
        }
        node.shutdown().await;
        tracing::info!(
            component = "store",
            "store closed with node ID {}, listening on {}",
            node.id(),
            config.raft_advertised
        );
        network.close(NETWORK_GRACE).await;
        left
    }
}

/// Opens both ports, which may have to wait for DNS.
async fn open_ports(config: &Config) -> Result<(Internode, Arc<Users>, Server, NodeSlot), String> {
    rq_resolver::remember_in(config.data_directory.join("raft/addresses"));
    let internode = cluster::listen(config).await?;
    log_state(config);
    let users = users(config.credentials.as_deref())?;
    let (server, slot) = serve_http(config, &users, &internode).await?;
    Ok((internode, users, server, slot))
}

async fn serve_http(
    config: &Config,
    users: &Arc<Users>,
    internode: &Internode,
) -> Result<(Server, NodeSlot), String> {
    let failed = |error: &dyn std::fmt::Display| format!("failed to start HTTP server: {error}");
    let tls = match &config.http.tls {
        Some(files) => {
            Some(Arc::new(ServerTls::open(files.clone()).map_err(|error| failed(&error))?))
        }
        None => None,
    };
    warn_if_open(config, users);
    let slot = NodeSlot::new();
    let bound = rq_http::bind(options::http_options(config, Arc::clone(users), tls, internode))
        .await
        .map_err(|error| failed(&error))?;
    tracing::info!(component = "http", "service listening on {}", bound.local_addr());
    Ok((bound.serve(slot.clone()), slot))
}

/// Whether the data directory has been used before.
fn has_state(config: &Config) -> bool {
    config.data_directory.join("node.json").exists()
}

fn log_state(config: &Config) {
    let directory = &config.data_directory;
    let state = if has_state(config) {
        "preexisting node state detected in"
    } else {
        "no preexisting node state detected in"
    };
    tracing::info!("{state} {}", directory.display());
}

async fn open_store(
    config: &Config,
    users: &Arc<Users>,
    network: &Arc<TcpNetwork>,
    set_aside: &SetAsideData,
) -> Result<Node, String> {
    let failed = |error: &dyn std::fmt::Display| format!("failed to open store: {error}");
    let zone = options::machine_zone().map_err(|error| failed(&error))?;
    let environment = || Environment {
        network: Arc::clone(network) as _,
        zone: zone.clone(),
        is_zone_unknown: zone::unknown().is_some(),
        ..Environment::real()
    };
    let mut opened = Node::open(options::node_options(config, users), environment()).await;
    if let Err(error) = &opened
        && error.is_rebuilt()
        && config.cluster.forming != Forming::Alone
    {
        tracing::warn!(
            component = "store",
            "another program has rebuilt the database after this node was killed: the node will get a snapshot from the cluster, \
             and its former data is set aside until then"
        );
        set_aside.fill().map_err(|error| set_aside_error(&error))?;
        opened = Node::open(options::node_options(config, users), environment()).await;
    }
    let node = opened.map_err(|error| {
        let mut message = failed(&ErrorChain(&error));
        if error.may_be_damage() {
            message.push_str(". If the disk is at fault, follow: rqctl runbook damaged-file");
        }
        message
    })?;
    rq_resolver::save();
    tracing::info!(
        component = "store",
        "store opened with node ID {}, listening on {}",
        node.id(),
        config.raft_advertised
    );
    Ok(node)
}

fn set_aside_error(error: &std::io::Error) -> String {
    format!("the former data of this node cannot be set aside: {error}")
}

fn users(credentials: Option<&Path>) -> Result<Arc<Users>, String> {
    let users = match credentials {
        None => Users::unrestricted(),
        Some(path) => {
            Users::open(path).map_err(|error| format!("failed to get credential store: {error}"))?
        }
    };
    Ok(Arc::new(users))
}

fn log_start(invocation: &Invocation, config: &Config) {
    let program = &invocation.program;
    tracing::info!(
        "{program} starting, version {}, SQLite {}, commit {}, compiler (toolchain) {}, compiler \
         (command) rustc",
        version::VERSION,
        sqlite_version(),
        version::COMMIT,
        version::COMPILER
    );
    tracing::info!(
        "{}, target architecture is {}, operating system target is {}",
        version::COMPILER,
        version::architecture(),
        version::operating_system()
    );
    let args = rq_text::arguments_without_credentials(&invocation.args);
    tracing::info!("launch command: {}", args.join(" "));
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
}

fn log_ready(config: &Config, supervisor: &Supervisor) {
    let url = config.api_url();
    tracing::info!("node HTTP API available at {url}");
    // Scripts written for rqlite may wait for the beginning of these lines.
    tracing::info!("connect using the command-line tool via 'rqsh {url}'");
    tracing::info!("visit the console for this node at {url}/console/");
    supervisor.ready();
}

fn warn_if_open(config: &Config, users: &Users) {
    if !users.is_restricted() && !config.http.bind.is_loopback() {
        tracing::warn!(
            component = "http",
            "everybody who can reach {} may read and change all data: use -auth, or bind to localhost",
            config.http.bind
        );
    }
}

/// Makes any panic exit the process: a partly working node is worse than a stopped one.
fn exit_on_panic() {
    std::panic::set_hook(Box::new(|panic| {
        tracing::error!("panic: {panic}");
        telemetry::flush(telemetry::FLUSH_TIMEOUT);
        #[expect(clippy::exit, reason = "no state of this process can be trusted any more")]
        std::process::exit(PANIC_CODE);
    }));
}

/// Displays an error followed by its sources.
pub(crate) struct ErrorChain<'a>(pub(crate) &'a dyn std::error::Error);

impl std::fmt::Display for ErrorChain<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)?;
        let mut shown = self.0.to_string();
        let mut source = self.0.source();
        while let Some(error) = source {
            // A transparent error's source says the same again.
            let text = error.to_string();
            if text != shown {
                write!(f, ": {text}")?;
            }
            shown = text;
            source = error.source();
        }
        Ok(())
    }
}
