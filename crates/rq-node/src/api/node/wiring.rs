//! Builds the parts of a node, and hands each what it needs.

use std::sync::{Arc, Mutex, Weak, atomic::AtomicBool};

use rq_sqlite::Readers;
use rq_storage::Log;

use crate::{
    Error,
    api::node::Inner,
    base::{
        archiving::ArchivePosition,
        command::Stamper,
        environment::Environment,
        identity::{self, LocalIdentity},
        log_limit::LogLimit,
        observe::{metrics::Metrics, shapes::Shapes},
        options::Options,
    },
    control::{
        cluster::{Membership, candidates::Candidates},
        consistency::{Checks, repair::RepairInbox},
        maintenance::Maintainer,
    },
    replication::{
        raft::consensus::Consensus,
        rpc::{client::Client, forward::Router, write_slots::WriteSlots},
        snapshot::{Receiver, Transfers},
    },
    serving::{
        leases::MountLeases,
        load::Loads,
        mount::{Mounts, pages::PageReaders},
        read::{ROUND_TIMEOUT, Reads, archive::ArchiveReaders, rounds::Rounds},
        transaction::{Transactions, listing::Listings, lock::WriteLock},
        write::{Writes, batcher::Batcher},
    },
    state_machine::{backup::DatabaseCopier, cdc::Changes, engine::Engine, progress::Progress},
};

/// The components on which all others depend: the stores, Raft, and the transport.
pub(super) struct BaseParts {
    pub(super) options: Arc<Options>,
    pub(super) environment: Environment,
    pub(super) client: Client,
    pub(super) log_limit: Arc<LogLimit>,
    pub(super) cluster: Arc<LocalIdentity>,
    pub(super) log: Log,
    pub(super) readers: Readers,
    pub(super) progress: Arc<Progress>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) engine: Arc<Engine>,
    pub(super) consensus: Consensus,
    pub(super) transfers: Arc<Transfers>,
    pub(super) receiver: Receiver,
    pub(super) repair: RepairInbox,
    pub(super) copier: DatabaseCopier,
    pub(super) changes: Arc<Changes>,
}

impl BaseParts {
    /// Builds the parts. Each holds only parts that were built before it, so dropping the node frees all of them.
    pub(super) fn wire(self) -> Arc<Inner> {
        let router = self.router();
        let lock = Arc::new(WriteLock::new(self.options.transactions, Arc::clone(&self.metrics)));
        let writes = self.writes(Arc::clone(&lock));
        let reads = self.reads(&router, &writes, Arc::clone(&lock));
        let loads = self.loads(&writes, &reads);
        let archived = Arc::default();
        Arc::new(Inner {
            membership: self.membership(),
            checks: self.checks(&archived),
            maintainer: self.maintainer(&writes, &loads),
            mounts: self.mounts(&router, &writes, &reads, Arc::clone(&lock)),
            transactions: self.transactions(&router, &writes, &reads, lock),
            router,
            writes,
            reads,
            loads,
            archived,
            environment: self.environment,
            consensus: self.consensus,
            log: self.log,
            engine: self.engine,
            progress: self.progress,
            metrics: self.metrics,
            options: self.options,
            cluster: self.cluster,
            client: self.client,
            transfers: self.transfers,
            receiver: self.receiver,
            changes: self.changes,
            caught_up: AtomicBool::new(false),
            maintenance_threads: Mutex::default(),
            session_host: std::sync::OnceLock::new(),
            status_source: std::sync::OnceLock::new(),
        })
    }

    fn router(&self) -> Arc<Router> {
        Arc::new(Router {
            leader_missed: tokio::sync::Notify::new(),
            write_slots: WriteSlots::new(self.options.transactions.lock_waiters),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            client: self.client.clone(),
            metrics: Arc::clone(&self.metrics),
            options: Arc::clone(&self.options),
        })
    }

    fn stamper(&self) -> Stamper {
        Stamper::new(self.environment.clone(), self.options.settings(), self.engine.disk_limit())
    }

    fn transactions(
        &self,
        router: &Arc<Router>,
        writes: &Arc<Writes>,
        reads: &Arc<Reads>,
        lock: Arc<WriteLock>,
    ) -> Arc<Transactions> {
        Arc::new(Transactions {
            lock,
            listings: Listings::default(),
            writer_use: Arc::default(),
            stamper: Arc::new(self.stamper()),
            router: Arc::clone(router),
            writes: Arc::clone(writes),
            reads: Arc::clone(reads),
            engine: Arc::clone(&self.engine),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            options: Arc::clone(&self.options),
        })
    }

    fn mounts(
        &self,
        router: &Arc<Router>,
        writes: &Arc<Writes>,
        reads: &Arc<Reads>,
        write_lock: Arc<WriteLock>,
    ) -> Arc<Mounts> {
        Arc::new(Mounts {
            leases: Arc::clone(&writes.leases),
            registry_check: Arc::default(),
            page_readers: PageReaders::default(),
            write_lock,
            router: Arc::clone(router),
            writes: Arc::clone(writes),
            reads: Arc::clone(reads),
            engine: Arc::clone(&self.engine),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            progress: Arc::clone(&self.progress),
            options: Arc::clone(&self.options),
        })
    }

    fn writes(&self, lock: Arc<WriteLock>) -> Arc<Writes> {
        let batcher = Batcher::start(
            self.consensus.clone(),
            self.stamper(),
            (self.log.clone(), Arc::clone(&self.progress)),
            Arc::clone(&self.metrics),
            lock,
            &self.options,
        );
        Arc::new(Writes {
            batcher,
            leases: Arc::new(MountLeases::new(
                self.readers.clone(),
                self.consensus.clone(),
                Arc::clone(&self.progress),
            )),
            awaits_initial_database: AtomicBool::new(false),
            engine: Arc::clone(&self.engine),
            shapes: Arc::new(Shapes::new(self.options.slow_statement)),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            options: Arc::clone(&self.options),
        })
    }

    fn reads(
        &self,
        router: &Arc<Router>,
        writes: &Arc<Writes>,
        lock: Arc<WriteLock>,
    ) -> Arc<Reads> {
        Arc::new(Reads {
            confirmations: confirmations(Arc::downgrade(router)),
            barriers: barriers(self, lock),
            archive_readers: self.options.serves_archive.then(ArchiveReaders::default),
            running: Arc::default(),
            readers: self.readers.clone(),
            permits: Arc::clone(&self.engine.permits),
            copier: self.copier.clone(),
            shapes: Arc::clone(&writes.shapes),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            progress: Arc::clone(&self.progress),
            options: Arc::clone(&self.options),
            execution: self.environment.execution,
        })
    }

    fn loads(&self, writes: &Arc<Writes>, reads: &Arc<Reads>) -> Arc<Loads> {
        Arc::new(Loads {
            writes: Arc::clone(writes),
            reads: Arc::clone(reads),
            incoming_loads: Arc::clone(&self.engine.incoming_loads),
            readers: self.readers.clone(),
            copier: self.copier.clone(),
            log: self.log.clone(),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            client: self.client.clone(),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            options: Arc::clone(&self.options),
            environment: self.environment.clone(),
        })
    }

    fn membership(&self) -> Arc<Membership> {
        Arc::new(Membership {
            process: identity::random(&self.environment),
            candidates: Candidates::default(),
            join_credentials: Mutex::default(),
            is_joining: AtomicBool::default(),
            joins: tokio::sync::Mutex::default(),
            leadership: Mutex::default(),
            is_retired: AtomicBool::new(false),
            incoming_loads: Arc::clone(&self.engine.incoming_loads),
            log: self.log.clone(),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            client: self.client.clone(),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            log_limit: Arc::clone(&self.log_limit),
            options: Arc::clone(&self.options),
            environment: self.environment.clone(),
        })
    }

    fn checks(&self, archived: &Arc<ArchivePosition>) -> Arc<Checks> {
        Arc::new(Checks {
            checksums: Mutex::default(),
            repair_lock: tokio::sync::Mutex::default(),
            repair: Arc::clone(&self.repair),
            engine: Arc::clone(&self.engine),
            transfers: Arc::clone(&self.transfers),
            archived: Arc::clone(archived),
            network: Arc::clone(&self.environment.network),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            client: self.client.clone(),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            log_limit: Arc::clone(&self.log_limit),
            options: Arc::clone(&self.options),
        })
    }

    fn maintainer(&self, writes: &Arc<Writes>, loads: &Arc<Loads>) -> Arc<Maintainer> {
        Arc::new(Maintainer {
            writes: Arc::clone(writes),
            loads: Arc::clone(loads),
            engine: Arc::clone(&self.engine),
            transfers: Arc::clone(&self.transfers),
            receiver: self.receiver.clone(),
            log: self.log.clone(),
            consensus: self.consensus.clone(),
            cluster: Arc::clone(&self.cluster),
            client: self.client.clone(),
            progress: Arc::clone(&self.progress),
            metrics: Arc::clone(&self.metrics),
            log_limit: Arc::clone(&self.log_limit),
            options: Arc::clone(&self.options),
            execution: self.environment.execution,
        })
    }
}

/// Starts the rounds that find the index a linearizable read must see.
fn confirmations(router: Weak<Router>) -> Rounds<u64> {
    Rounds::start(move || {
        let router = router.upgrade();
        async move { router.ok_or(Error::ShuttingDown)?.read_index().await }
    })
}

/// Starts the task that serves waiting strong reads by writing an empty entry to the log. While a transaction holds the
/// write lock, an entry would force it to run again, so the task gets a read index, which gives the same guarantee.
fn barriers(base: &BaseParts, lock: Arc<WriteLock>) -> Rounds<u64> {
    let (consensus, progress) = (base.consensus.clone(), Arc::clone(&base.progress));
    Rounds::start(move || {
        let (consensus, progress) = (consensus.clone(), Arc::clone(&progress));
        let is_locked = lock.is_held();
        async move {
            if !is_locked {
                return consensus.barrier().await;
            }
            let index = consensus.confirm().await?;
            progress.wait_applied(index, ROUND_TIMEOUT).await.map(|()| index)
        }
    })
}
