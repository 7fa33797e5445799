//! Builds the higher layers of a node on the lower ones.

use std::sync::{Arc, Mutex, OnceLock, Weak, atomic::AtomicBool};

use tokio::sync::Semaphore;

use crate::{
    Error,
    api::node::Inner,
    base::{BaseLayer, command::Stamper, identity, observe::shapes::Shapes},
    control::{
        ControlLayer,
        cluster::{Membership, candidates::Candidates},
        consistency::{Checks, repair::RepairInbox},
        leadership::Leadership,
        maintenance::Maintainer,
        probes::Probes,
    },
    replication::{ReplicationLayer, rpc::forward::Router},
    serving::{
        ServingLayer,
        admission::Admission,
        hosting::{Hosting, WriteHooks},
        kind::KindCache,
        load::Loads,
        read::{ROUND_TIMEOUT, Reads, archive::ArchiveReaders, passing::Passing, rounds::Rounds},
        shrink::Shrinks,
        transaction::{
            Transactions, concurrent::QUEUED_CALLS_MAX, contention::Contention,
            freshness::Freshness, listing::Listings, lock::WriteLock, queues::ConflictQueues,
            short_calls::ShortCalls, starvation::Starvation, turns::Turns,
        },
        write::{Writes, batcher::Batcher, disk_admission::ClusterSpace},
    },
    state_machine::StateLayer,
};

/// The layers that exist once Raft runs.
pub(super) struct LowerLayers {
    pub(super) base: Arc<BaseLayer>,
    pub(super) state: Arc<StateLayer>,
    pub(super) replication: Arc<ReplicationLayer>,
}

impl LowerLayers {
    /// Builds the parts. Each holds only parts that were built before it, so dropping the node frees all of them.
    pub(super) fn wire(self, repair: RepairInbox) -> Arc<Inner> {
        let serving = Arc::new(self.serving());
        Arc::new(Inner {
            control: Arc::new(self.control(&serving, repair)),
            serving,
            replication: self.replication,
            state: self.state,
            base: self.base,
            caught_up: AtomicBool::new(false),
            test_read: super::test_read::TestRead::default(),
            maintenance_threads: Mutex::default(),
            session_host: OnceLock::new(),
            relay_handler: OnceLock::new(),
            status_source: OnceLock::new(),
        })
    }

    fn serving(&self) -> ServingLayer {
        let Self { base, state, replication } = self;
        let lock = Arc::new(WriteLock::new(base.options.transactions, Arc::clone(&base.metrics)));
        let writes = self.writes(Arc::clone(&lock));
        lock.share_time_with(&writes.admission);
        let are_writes_blocked = {
            let lock = Arc::clone(&lock);
            let writes = Arc::clone(&writes);
            move || lock.is_held() || writes.batcher.holds.is_held()
        };
        let reads = Arc::new(Reads {
            are_writes_blocked: Box::new(are_writes_blocked),
            admission: Arc::clone(&writes.admission),
            confirmations: confirmations(Arc::downgrade(&replication.router)),
            barriers: barriers(self, Arc::clone(&lock)),
            archive_readers: base.options.serves_archive.then(ArchiveReaders::default),
            running: Arc::default(),
            passing: Passing::start(base, state, replication),
            shapes: Arc::clone(&writes.shapes),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let loads = Arc::new(Loads {
            writes: Arc::clone(&writes),
            reads: Arc::clone(&reads),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let hosting = Hosting::new(&writes, &reads, &lock);
        let transactions = Arc::new(Transactions {
            lock,
            process: identity::random(&base.environment),
            turns: Turns::default(),
            contention: Contention::default(),
            starvation: Starvation::default(),
            queues: ConflictQueues::new(base.options.transactions),
            writer_queue: Arc::new(Semaphore::new(QUEUED_CALLS_MAX)),
            listings: Listings::default(),
            writer_use: Arc::default(),
            short_calls: ShortCalls::default(),
            freshness: Freshness::default(),
            stamper: Arc::new(self.stamper()),
            writes: Arc::clone(&writes),
            reads: Arc::clone(&reads),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let shrinks = Shrinks::new(Arc::clone(&transactions));
        ServingLayer { writes, reads, loads, transactions, shrinks, hosting }
    }

    fn writes(&self, lock: Arc<WriteLock>) -> Arc<Writes> {
        let Self { base, state, replication } = self;
        let space = Arc::new(ClusterSpace {
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let batcher = Batcher::start(
            replication.consensus.clone(),
            self.stamper(),
            Arc::clone(&space),
            Arc::clone(&base.metrics),
            lock,
            &base.options,
        );
        Arc::new(Writes {
            batcher,
            space,
            hosting: WriteHooks::new(base, state, replication),
            kind: KindCache::new(state.engine.readers.clone()),
            awaits_initial_database: AtomicBool::new(false),
            is_zone_pending: AtomicBool::new(
                state.engine.readers.local_time().zone() != base.environment.zone,
            ),
            refusal: Mutex::default(),
            admission: Arc::new(Admission::new(
                base,
                Arc::clone(&state.progress),
                Arc::downgrade(replication),
            )),
            shapes: Arc::new(Shapes::new(
                base.options.slow_log,
                base.environment.fixed_costs,
                state.engine.readers.clone(),
            )),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        })
    }

    fn stamper(&self) -> Stamper {
        let Self { base, state, .. } = self;
        Stamper::new(
            base.environment.clone(),
            Arc::clone(&base.write_limits),
            state.engine.disk_limit(),
            Arc::clone(state.engine.readers.id_reservations()),
        )
    }

    fn control(&self, serving: &Arc<ServingLayer>, repair: RepairInbox) -> ControlLayer {
        let Self { base, state, replication } = self;
        let membership = Arc::new(Membership {
            process: serving.transactions.process,
            candidates: Candidates::default(),
            join_credentials: Mutex::default(),
            is_joining: AtomicBool::default(),
            joins: tokio::sync::Mutex::default(),
            leadership: Mutex::default(),
            opened_at: tokio::time::Instant::now(),
            survivor: Mutex::default(),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let probes = Arc::new(Probes {
            awaited_entries: Mutex::default(),
            survey: Mutex::default(),
            last_leader_report: Arc::default(),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let leadership = Arc::new(Leadership {
            membership: Arc::clone(&membership),
            probes: Arc::clone(&probes),
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
            serving: Arc::clone(serving),
        });
        let checks = Arc::new(Checks {
            checksums: Mutex::default(),
            copies: Mutex::default(),
            repair_lock: tokio::sync::Mutex::default(),
            repair,
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
        });
        let maintainer = Arc::new(Maintainer {
            base: Arc::clone(base),
            state: Arc::clone(state),
            replication: Arc::clone(replication),
            serving: Arc::clone(serving),
        });
        ControlLayer { membership, leadership, probes, checks, maintainer }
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
fn barriers(layers: &LowerLayers, lock: Arc<WriteLock>) -> Rounds<u64> {
    let (consensus, progress) =
        (layers.replication.consensus.clone(), Arc::clone(&layers.state.progress));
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
