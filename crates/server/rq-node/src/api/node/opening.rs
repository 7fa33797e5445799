//! Opens and closes a node.
//!
//! # The order of opening, and why
//! 1. The data directory is locked and its identity read. Opening fails here, with nothing changed, if another process
//!    uses the directory, the node id is wrong, or the format is newer.
//! 2. The log is opened, and an unfinished write at its end is cut off. The log holds all acknowledged entries.
//! 3. The database is opened. It stores which entry it has applied, and must contain all entries purged from the log.
//! 4. A recovery from a lost quorum is carried out, if the operator asked for one (`recovery`).
//! 5. Raft starts over both. Entries after the applied one are applied again as soon as an entry of
//!    the new term is committed.
//! 6. The node listens to other nodes. A pristine node waits for [`Node::form`] (`formation`). A sole voter elects
//!    itself without waiting for an election timeout, because nobody else could win.
//!
//! # The order of closing
//! New requests are refused; Raft stops proposing; entries handed to the applier are finished; the
//! database is closed; the log is flushed and closed; the lock is released.

use std::{sync::Arc, time::Duration};

use rq_sqlite::{CorruptionSigns, Database, StoredState};
use rq_storage::{Execution, Log};
use rq_sync::lock;

use crate::{
    Node, OpenError,
    api::node::{Inner, dispatch::Service, wiring::LowerLayers},
    base::free_space::DiskGauge,
    base::{
        BaseLayer,
        archiving::ArchivePosition,
        environment::Environment,
        identity::{LocalIdentity, Paths},
        observe::metrics::Metrics,
        options::Options,
        voter_disks::VoterDisks,
    },
    control::local_time,
    control::{
        cluster::{address, drains, leader_watch, member_watch, quorum_watch, recovery},
        consistency::{
            self,
            repair::{Installers, RepairInbox},
        },
        damage,
        maintenance::periodic,
        probes, skipping, write_waits,
    },
    replication::{
        ReplicationLayer,
        raft::{
            self, consensus::Consensus, log::LogStore, network::Connector,
            state_machine::StateMachine,
        },
        rpc::{client::Client, forward::Router},
        snapshot::{Receiver, TransferOptions, Transfers},
        stores::Stores,
    },
    state_machine::{
        StateLayer, backup::DatabaseCopier, damage::DamageRecord, disk_usage::DiskSpace,
        engine::Engine, health::Health, parking::Parking, progress::Progress,
    },
};

/// How long closing waits for each of these: Raft, the statement being applied, and a checkpoint.
/// Whatever takes longer is abandoned. This is as safe as a killed process: nothing acknowledged is lost.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(300);
/// Timeout for cancelled reads to finish during shutdown.
const READERS_TIMEOUT: Duration = Duration::from_secs(1);

impl Node {
    /// Opens the data directory and starts the node, which listens to other nodes from then on. A node without a
    /// cluster then needs [`Node::form`]. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// Each error says what is wrong and what to do; nothing was changed.
    #[crate::boxed]
    pub async fn open(options: Options, mut environment: Environment) -> Result<Self, OpenError> {
        if options.compatible_with.is_some() {
            environment.rules = crate::base::compatibility::PREVIOUS_RULES;
        }
        let signs_at_start = CorruptionSigns::current();
        let (layers, repair) = LowerLayers::start(&Arc::new(options), &environment).await?;
        let ReplicationLayer { consensus, log, receiver, .. } = &*layers.replication;
        let raft_handler = consensus.handler(Arc::clone(&layers.base.identity), log.clone());
        let receiver = receiver.clone();
        let inner = layers.wire(repair);
        let replication = Arc::downgrade(&inner.replication);
        inner.state.engine.readers.follow_cluster_rules(move || {
            replication.upgrade().map_or(0, |it| it.consensus.rules())
        });
        // Measure free space now, so that the first write is already checked against it.
        inner.state.space.gauge.measure();
        *lock(&inner.maintenance_threads) = periodic::start(&inner.control.maintainer)
            .map_err(|error| OpenError::Thread(error.to_string()))?;
        tokio::spawn(leader_watch::observe(Arc::downgrade(&inner.control.membership)));
        tokio::spawn(member_watch::maintain(Arc::downgrade(&inner.control.membership)));
        tokio::spawn(drains::watch(Arc::downgrade(&inner.control.membership)));
        tokio::spawn(local_time::watch(Arc::downgrade(&inner.control.maintainer)));
        tokio::spawn(address::watch(Arc::downgrade(&inner.control.membership)));
        tokio::spawn(quorum_watch::watch(Arc::downgrade(&inner.control.membership)));
        inner.control.leadership.spawn_tasks();
        inner.serving.hosting.spawn_tasks();
        tokio::spawn(probes::watch(Arc::downgrade(&inner.control.probes)));
        tokio::spawn(skipping::watch(Arc::downgrade(&inner.control.checks)));
        tokio::spawn(skipping::obtain_fence(
            Arc::downgrade(&inner.control.checks),
            Arc::downgrade(&inner.replication.router),
        ));
        if !inner.base.options.check_interval.is_zero() {
            tokio::spawn(consistency::watch(Arc::downgrade(&inner.control.checks)));
        }
        // The signs of corruption are those of the whole process, which a simulation shares.
        if environment.execution == Execution::Threads {
            tokio::spawn(damage::watch(Arc::downgrade(&inner.state), signs_at_start));
            tokio::spawn(write_waits::watch(Arc::downgrade(&inner.serving)));
        }
        environment.network.listen(Some(Arc::new(Service::new(&inner, raft_handler, receiver))));
        Ok(Self { inner })
    }

    /// Refuses new work, finishes work in progress, and closes everything. May be called twice.
    #[crate::boxed]
    pub async fn shutdown(&self) {
        let inner = &self.inner;
        inner.state.health.begin_stopping();
        inner.base.environment.network.listen(None);
        // Needs a timeout: Raft waits for the entry being applied, however long that takes.
        drop(tokio::time::timeout(SHUTDOWN_TIMEOUT, inner.replication.consensus.shutdown()).await);
        let closing = Arc::clone(inner);
        let close = move || closing.close();
        match inner.base.environment.execution {
            Execution::Inline => close(),
            Execution::Threads => {
                // The task does nothing that could be cancelled.
                drop(tokio::task::spawn_blocking(close).await);
            }
        }
    }
}

impl Inner {
    fn close(&self) {
        for thread in std::mem::take(&mut *lock(&self.maintenance_threads)) {
            // The result is ignored: a checkpoint is only delayed by a statement of the applier, which is reported
            // below.
            thread.close(SHUTDOWN_TIMEOUT);
        }
        if !self.state.engine.applier.close(SHUTDOWN_TIMEOUT) {
            tracing::warn!(
                component = "db",
                "the writer is still busy and was abandoned; if it runs a statement, the next start runs that again"
            );
        }
        self.state.engine.parking.forget_crashes();
        self.state.changes.close(self.state.progress.applied().index);
        self.state.engine.durability.close();
        if !self.state.engine.readers.close(READERS_TIMEOUT) {
            tracing::warn!(component = "db", "a read did not finish in time and was abandoned");
        }
        self.replication.log.close();
        self.base.identity.close();
    }
}

impl LowerLayers {
    /// Opens everything and starts Raft over it.
    async fn start(
        options: &Arc<Options>,
        environment: &Environment,
    ) -> Result<(Self, RepairInbox), OpenError> {
        let stores = Stores::open(options, environment)?;
        check_compatibility(options, &stores)?;
        let parking = parking(environment, &stores)?;
        let health = health(environment, &stores, &parking);
        let Stores { cluster, paths, log, database, metrics, changes, history, gauge } = stores;
        let StoredState { applied, membership, .. } = database.opened.state.clone();
        let stored = raft::membership::stored(membership.as_ref()).map_err(OpenError::Log)?;
        let root = &options.directory;
        let recorders = (&changes, &history);
        let engine =
            Engine::start(database, parking, recorders, &health, &metrics, environment, root)?;
        if stored.membership().nodes().any(|(_, it)| it.sqlite_version() != environment.sqlite()) {
            // Rule 3 of `control/upgrading`.
            engine.durability.make_durable().await.map_err(OpenError::Log)?;
        }
        let site = recovery::RecoveryContext {
            options,
            environment,
            paths: &paths,
            cluster: &cluster,
            log: &log,
            durability: &engine.durability,
            applied,
            membership: membership.as_ref(),
        };
        if recovery::run(&site).await? {
            metrics.recoveries.add(1);
            engine.parking.record_recovery(log.state().next).map_err(OpenError::Recovery)?;
        }
        let store = log_store(environment, &paths, &log, &health, &engine, &metrics)?;
        let machine = StateMachine::new(
            Arc::clone(&engine.applier),
            Arc::clone(&health),
            Arc::clone(&engine.durability),
            store.clone(),
            stored,
            applied.is_some(),
        );
        let transfers = Arc::new(transfers(options, environment));
        let connector = connector(options, environment, &cluster, &transfers, &engine, &log);
        let consensus =
            Consensus::start(connector, Arc::clone(&health), &options.timing, store, machine)
                .await?;
        let space = Arc::new(DiskSpace::new(&gauge, &history, &engine.wal, root, &paths.scratch));
        let copier = DatabaseCopier::new(&engine, &space, environment, &paths, &options.limits);
        let (receiver, repair) = receiver(environment, paths, &consensus, &cluster, &engine, gauge);
        let base = Arc::new(BaseLayer {
            options: Arc::clone(options),
            environment: environment.clone(),
            identity: cluster,
            metrics,
            memory: crate::base::memory::NodeMemory::new(options.limits.memory_bytes),
            write_limits: Arc::new(options.write_limits()),
            voter_disks: VoterDisks::default(),
            log_limit: Arc::default(),
            archived: ArchivePosition::default(),
        });
        let progress = Arc::clone(&health.progress);
        let state =
            Arc::new(StateLayer { engine, progress, health, space, copier, changes, history });
        let router = router(&base, &consensus);
        let client = router.client.clone();
        let replication = ReplicationLayer { consensus, log, client, router, transfers, receiver };
        Ok((Self { base, state, replication: Arc::new(replication) }, repair))
    }
}

/// Refuses `-stay-compatible` if the database, or a membership in the log, has newer apply rules.
fn check_compatibility(options: &Options, stores: &Stores) -> Result<(), OpenError> {
    let Some(release) = options.compatible_with else { return Ok(()) };
    let state = &stores.database.opened.state;
    let members =
        recovery::last_members(&stores.log, state.membership.as_ref()).map_err(OpenError::Log)?;
    let announced = members.iter().flatten().map(|member| member.peer.rules).min();
    release.check_rules(state.rules.max(announced.unwrap_or_default())).map_err(OpenError::Switched)
}

fn router(base: &Arc<BaseLayer>, consensus: &Consensus) -> Arc<Router> {
    Arc::new(Router {
        leader_missed: tokio::sync::Notify::new(),
        last_strong_read: std::sync::Mutex::default(),
        consensus: consensus.clone(),
        client: Client::new(Arc::clone(&base.environment.network), Arc::clone(&base.identity)),
        base: Arc::clone(base),
    })
}

/// Reads what this node has stored about failing entries.
fn parking(environment: &Environment, stores: &Stores) -> Result<Arc<Parking>, OpenError> {
    let Stores { cluster, paths, log, database: Database { writer, .. }, .. } = stores;
    let raft_id = cluster.raft_id;
    let is_decider = move |membership: &[u8]| {
        raft::membership::list(membership)
            .is_ok_and(|members| members.iter().any(|member| member.raft_id == raft_id))
    };
    let parking = Parking::open(environment, &paths.raft, writer, Box::new(is_decider))?;
    // A node stores a vote before it accepts its first entry.
    if log.vote().is_none() && log.state().last.is_none() && writer.base() == 0 {
        parking.fence.set(0);
    }
    Ok(Arc::new(parking))
}

/// Creates the shared state, with the report of damage that an earlier process has left.
fn health(environment: &Environment, stores: &Stores, parking: &Parking) -> Arc<Health> {
    let applied = stores.database.opened.state.applied;
    let progress = Progress::new(applied).with_fence(Arc::clone(&parking.fence));
    let mut health = Health::new(Arc::new(progress), Arc::clone(&stores.gauge));
    if environment.execution == Execution::Threads {
        health.damage = DamageRecord::open(&environment.files, &stores.paths.raft);
    }
    Arc::new(health)
}

/// Creates the log store for Raft.
fn log_store(
    environment: &Environment,
    paths: &Paths,
    log: &Log,
    health: &Arc<Health>,
    engine: &Engine,
    metrics: &Arc<Metrics>,
) -> Result<LogStore, OpenError> {
    let void = recovery::void_entries(&*environment.files, &paths.raft)?;
    let progress = &health.progress;
    let durability = Arc::clone(&engine.durability);
    let store = LogStore::new(log.clone(), Arc::clone(health), durability, Arc::clone(metrics));
    let store = store.without(void);
    let last_change = store.last_change(progress.last_change());
    progress.record_change(*engine.last_change_at_opening.get_or_init(|| last_change));
    Ok(store)
}

/// Creates the receiver of databases, which hands them to Raft or to a repair.
fn receiver(
    environment: &Environment,
    paths: Paths,
    consensus: &Consensus,
    cluster: &Arc<LocalIdentity>,
    engine: &Engine,
    gauge: Arc<DiskGauge>,
) -> (Receiver, RepairInbox) {
    let snapshots = consensus.installer(Arc::clone(cluster), Arc::clone(&engine.parking));
    let repair = RepairInbox::default();
    let install = Box::new(Installers { snapshots, repair: Arc::clone(&repair) });
    let files = Arc::clone(&environment.files);
    let replacer = engine.applier.replacer().clone();
    (Receiver::new(files, gauge, paths.scratch, replacer, environment.execution, install), repair)
}

/// Creates the connector through which Raft reaches the other members.
fn connector(
    options: &Options,
    environment: &Environment,
    cluster: &Arc<LocalIdentity>,
    transfers: &Arc<Transfers>,
    engine: &Engine,
    log: &Log,
) -> Connector {
    Connector::new(
        Arc::clone(&environment.network),
        Arc::clone(cluster),
        Arc::clone(transfers),
        engine.wal.clone(),
        Arc::clone(&engine.incoming_loads),
        log.state().next,
        options.timing.election_timeout,
    )
}

/// Configures the sending of snapshots.
fn transfers(options: &Options, environment: &Environment) -> Transfers {
    /// zstd's fastest level: pages of a database shrink to a half or less at hundreds of megabytes a second.
    const COMPRESSION_LEVEL: i32 = 1;
    let settings = TransferOptions {
        compression: options.sending.compress.then_some(COMPRESSION_LEVEL),
        bytes_per_second: options.sending.bytes_per_second,
        ..TransferOptions::default()
    };
    Transfers::new(settings, environment.execution, Arc::clone(&environment.entropy))
}
