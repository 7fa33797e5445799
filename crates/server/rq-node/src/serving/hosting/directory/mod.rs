//! Stores the directories of applications in tables, and serves their hosts.
//!
//! # The walk of a batch
//! 1. The node that receives the call validates it (`rq-mount-protocol`), and forwards it to the leader.
//! 2. The leader checks the host's grant, and finds the directory's tables in memory (`catalog.rs`).
//! 3. `batch.rs` turns the batch into one SQL transaction, which shares a log entry with those of other directories.
//! 4. The last statement fails unless the directory's name, epoch and serial number match. Correctness rests on this
//!    check alone, so the catalog may be stale.
//! 5. After a failure, the leader reads the directory's row linearizably, and tells a resent batch from an outdated one.
//!
//! `read.rs` serves reads on any node, `admin.rs` creates and removes directories, `voter_space.rs` measures their space, and
//! `sweep.rs` frees it. `deployment.rs` stores what the hosts of a Compose project run.

mod admin;
mod batch;
mod catalog;
mod deployment;
#[cfg(feature = "testing")]
pub(crate) mod fuzzing;
mod read;
mod schema;
mod sweep;
mod voter_space;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, atomic::Ordering},
    time::Duration,
};

use rq_mount_protocol::{
    KnownWrites, Message as _, Origin, Outcome, Rejection, RejectionKind,
    directory::{
        AdminCall, DirectoryCall, DirectoryOutcome, DirectoryReply, LeaseAction, LeaseCall,
        Operation, Renewed,
    },
};
use rq_sql::{Rights, SqlError, Statement};
use rq_sqlite::{EntryRequest, Mode};
use rq_sync::lock;

pub use self::catalog::DirectoryStatus;
use self::{catalog::Catalog, schema::Row};
pub(crate) use self::{sweep::maintain, voter_space::has_space_to_lead};
use crate::{
    Error, Level, Limits, Request, Route, TimedOutcome,
    replication::rpc::{
        client::unexpected,
        forward::Leader,
        message::{ForwardedCall, RpcRequest, RpcResponse},
    },
    serving::write::in_flight::WriteTurn,
    serving::{hosting::mount::Mounts, read::gather::ResultCollector},
};

/// How long a call waits for this node to apply entries that are known to be committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a call did not succeed.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The caller should repeat the call.
    Node(Error),
    /// A statement failed, usually because another change came first. The caller should repeat the call.
    Statement(SqlError),
    Fenced(String),
    Rejected(Rejection),
}

impl CallError {
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self::Rejected(Rejection { kind: RejectionKind::Other.into(), message: message.into() })
    }

    fn full(message: String) -> Self {
        Self::Rejected(Rejection { kind: RejectionKind::Full.into(), message })
    }

    fn superseded(name: &str) -> Self {
        Self::Fenced(format!("the directory of {name} was taken over, restored or removed"))
    }
}

impl From<Error> for CallError {
    fn from(error: Error) -> Self {
        Self::Node(error)
    }
}

type CallResult<T = DirectoryOutcome> = Result<T, CallError>;

/// Separates the results that are final from those after which the call is repeated.
pub(crate) fn reply(result: CallResult) -> Result<DirectoryReply, Error> {
    let outcome = match result {
        Ok(outcome) => outcome,
        Err(CallError::Fenced(reason)) => DirectoryOutcome::Fenced(reason),
        Err(CallError::Rejected(rejection)) => DirectoryOutcome::Rejected(rejection),
        Err(CallError::Statement(error)) => {
            return Err(Error::Request(error.kind.into(), error.message));
        }
        Err(CallError::Node(error)) => return Err(error),
    };
    Ok(DirectoryReply { outcome: Some(outcome) })
}

/// Serves directories; see the module documentation.
pub(crate) struct Directories {
    mounts: Arc<Mounts>,
    catalog: Mutex<Catalog>,
    /// Held while the catalog is read, so that an older result cannot replace a newer one.
    reloading: tokio::sync::Mutex<()>,
    /// When the suspension of each application expires, by name.
    suspensions: Mutex<BTreeMap<String, tokio::time::Instant>>,
    /// The deployments for which hosts prepare, by name.
    candidates: Mutex<BTreeMap<String, deployment::Candidate>>,
}

impl Directories {
    pub(crate) fn new(mounts: Arc<Mounts>) -> Self {
        Self {
            mounts,
            catalog: Mutex::default(),
            reloading: tokio::sync::Mutex::default(),
            suspensions: Mutex::default(),
            candidates: Mutex::default(),
        }
    }

    /// Makes one attempt to run a validated call, here or on the leader.
    pub(crate) async fn call(&self, name: &str, call: DirectoryCall, route: &Route) -> CallResult {
        let router = &self.mounts.replication.router;
        let origin = Origin { cluster: call.cluster.clone(), ..Origin::default() };
        if let Some(Outcome::Rejected(rejection)) = self.mounts.admit(&origin)? {
            return Err(CallError::Rejected(rejection));
        }
        match &call.operation {
            Some(Operation::Read(request)) => return self.read(name, request).await,
            Some(Operation::ReadMetadata(request)) => {
                return self.read_metadata(name, request).await;
            }
            _ => {}
        }
        let mut attempt = router.attempt(route);
        let Leader::Remote(leader) = router.find_leader(&mut attempt).await? else {
            return self.serve(name, call).await;
        };
        let request = RpcRequest::Directory(ForwardedCall {
            name: name.to_owned(),
            is_urgent: matches!(call.operation, Some(Operation::Lease(_))),
            call: call.encode_to_vec().into(),
        });
        let response = router.call_leader(&leader, request, &attempt);
        let response = router.unless_replaced(Duration::ZERO, response).await?;
        if let RpcResponse::Directory(bytes) = &response
            && let Ok(DirectoryReply { outcome: Some(outcome) }) =
                DirectoryReply::decode(bytes.clone())
        {
            return Ok(outcome);
        }
        Err(unexpected(&leader.raft_addr, &response).into())
    }

    /// Runs a validated call on this node, which must be the leader. Dropping the future is safe at any point.
    pub(crate) async fn serve(&self, name: &str, call: DirectoryCall) -> CallResult {
        let Mounts { base, state, replication, writes, .. } = &*self.mounts;
        if !replication.consensus.leads() {
            return Err(replication.consensus.not_leader(&base.identity).into());
        }
        if writes.awaits_initial_database.load(Ordering::Relaxed) {
            return Err(Error::NotReady.into());
        }
        let term = replication.consensus.term();
        state.progress.wait_term(term, CATCH_UP_TIMEOUT).await?;
        if lock(&self.catalog).term != term {
            Box::pin(self.reload()).await?;
            if lock(&self.catalog).available() == 0 {
                // A new leader with a full disk must know whether it will give way.
                Box::pin(self.survey_voters()).await;
                Box::pin(self.reload()).await?;
            }
        }
        match call.operation {
            Some(Operation::Write(batch)) => self.write(name, call.host, &batch).await,
            Some(Operation::Lease(lease)) => {
                Box::pin(self.serve_lease(name, call.host, lease)).await
            }
            Some(Operation::TakeOver(request)) => {
                Box::pin(self.take_over(name, call.host, request)).await
            }
            Some(Operation::ReadDeployment(revision)) => {
                Box::pin(self.read_deployment(name, revision)).await
            }
            Some(Operation::Describe(())) => {
                Box::pin(self.sync()).await.map(|()| self.describe(name))
            }
            Some(Operation::Admin(AdminCall { action: Some(action), expiry_ms })) => {
                Box::pin(self.administer(name, action, expiry_ms)).await
            }
            _ => Err(CallError::rejected(
                "the leader does not know this request; upgrade the cluster first",
            )),
        }
    }

    /// Runs no query while the directory is known, because clients' reads must not delay a renewal.
    async fn serve_lease(&self, name: &str, host: u64, mut call: LeaseCall) -> CallResult {
        let check = || match (self.active(name)?, &call.action) {
            (row, Some(LeaseAction::Renew(renewal))) => deployment::check_host(&row, renewal),
            _ => Ok(()),
        };
        if check().is_err() {
            self.sync().await?;
            check()?;
        }
        let mut known_decision_ms = None;
        if let Some(LeaseAction::Renew(renewal)) = &mut call.action
            && let Some(known) = &mut renewal.known_writes
        {
            known.are_missing = known.are_missing || self.lacks(name, known).await?;
            known_decision_ms = Some(known.decision_ms);
        }
        let leases = match self.mounts.serve_lease(name, host, call).await? {
            Outcome::Leases(leases) => leases,
            Outcome::Rejected(rejection) => return Err(CallError::Rejected(rejection)),
            _ => return Ok(DirectoryOutcome::Done(())),
        };
        if Some(leases.decision_ms) > known_decision_ms {
            // The host must not remember a serial number from before a restore as one from after it.
            self.reload().await?;
        }
        let row = self.active(name)?;
        let catalog = lock(&self.catalog);
        if catalog.term != self.mounts.state.progress.applied().term {
            return Err(Error::NotReady.into());
        }
        Ok(DirectoryOutcome::Renewed(Renewed {
            leases,
            space: catalog.space(&row),
            serial: row.version.serial,
            id: row.id,
            deployment: row.deployment,
            candidate: self.candidate(name).map_or(0, |record| record.revision),
        }))
    }

    /// Whether the directory lacks batches that a host has seen. The catalog may be stale, so a loss is checked twice.
    async fn lacks(&self, name: &str, known: &KnownWrites) -> CallResult<bool> {
        let is_behind = || {
            self.active(name)
                .is_ok_and(|row| row.id == known.directory && row.version.serial < known.serial)
                && !self.mounts.leases.with_table(|table| table.supersedes(name, known))
        };
        if !is_behind() {
            return Ok(false);
        }
        self.sync().await?;
        Ok(is_behind())
    }

    /// Runs queries on one snapshot of this node's database. The limits for clients' results do not apply.
    async fn query(&self, statements: Vec<Statement>) -> CallResult<Vec<Vec<Row>>> {
        let limits = Limits {
            result_rows_max: u64::MAX,
            result_bytes_max: 64 << 20,
            ..self.mounts.base.options.limits
        };
        let mut results = ResultCollector::new(&limits);
        let request = Request {
            transaction: true,
            ..Request::query(statements, Level::None, Rights::Unrestricted)
        };
        if let Some(long) = self.mounts.reads.start(request, &mut results).await? {
            results = long.finish(results).await?;
        }
        results.outcomes.into_iter().map(rows).collect()
    }

    async fn query_row(&self, statement: Statement) -> CallResult<Option<Row>> {
        Ok(self.query(vec![statement]).await?.into_iter().flatten().next())
    }

    /// Commits statements as one transaction, and returns the row that the last one yields.
    async fn execute(&self, statements: Vec<Statement>) -> CallResult<Option<Row>> {
        let Mounts { writes, state, .. } = &*self.mounts;
        match writes.admit() {
            // Takeovers and deletions must work below the minimum of free space. `voter_space.rs` bounds the growth.
            Err(Error::DiskFull { .. }) if !state.health.is_unwritable() => {}
            admitted => admitted?,
        }
        let request = EntryRequest { mode: Mode::Execute, transaction: true, statements };
        let outcome =
            writes.batcher.propose(request, None, None, WriteTurn::default()).await?.outcome;
        if let Some(error) = outcome.error {
            return Err(Error::of_entry(error).into());
        }
        outcome.results.into_iter().try_fold(None, |_, result| Ok(rows(result)?.pop()))
    }
}

fn rows(result: TimedOutcome) -> CallResult<Vec<Row>> {
    match result.outcome {
        rq_sql::Outcome::Rows(rows) => {
            Ok(rows.rows.into_iter().map(|it| Row(it.into_iter())).collect())
        }
        rq_sql::Outcome::Error(error) => Err(CallError::Statement(error)),
        rq_sql::Outcome::Empty | rq_sql::Outcome::Done { .. } => Ok(Vec::new()),
    }
}
