//! Stores the deployments of Compose projects, and tells hosts about candidates.
//!
//! The table `deployment` exists only once a project has been created. A row belongs to the directory with its ID, so a
//! restore swaps the files and the deployment in one transaction.
//!
//! A host reads the deployment after its takeover has changed the epoch, and a change of the deployment requires an
//! unchanged epoch. So no host starts a deployment that has been replaced.

use std::time::Duration;

use rq_mount_protocol::{
    Renewal,
    directory::{DeploymentChange, DeploymentRecord, DirectoryOutcome},
};
use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    CallError, CallResult, Directories,
    schema::{ControlRow, integer},
};
use crate::Error;

/// A candidate is forgotten after this time without a repetition.
const CANDIDATE_LIFETIME: Duration = Duration::from_secs(30);

/// A deployment for which the hosts prepare. Only the leader's memory holds it.
pub(super) struct Candidate {
    record: DeploymentRecord,
    expiry: Instant,
}

/// The statements that give a directory its deployment.
pub(super) fn store(directory: u64, record: &DeploymentRecord) -> [Statement; 2] {
    [
        Statement::new(
            "CREATE TABLE IF NOT EXISTS deployment(directory INTEGER PRIMARY KEY, revision, document)",
        ),
        Statement::with(
            "REPLACE INTO deployment VALUES(?, ?, ?)",
            [integer(directory), integer(record.revision), Value::Blob(record.document.to_vec())],
        ),
    ]
}

/// Rejects a host that would run a project as a command, or a command as a project.
pub(super) fn check_host(row: &ControlRow, renewal: &Renewal) -> CallResult<()> {
    let condition = renewal.condition.as_deref();
    if condition.is_some_and(|condition| condition.project.is_some()) {
        return require_project(row);
    }
    if row.deployment == 0 || condition.is_some_and(|condition| condition.is_maintenance) {
        return Ok(());
    }
    Err(CallError::rejected(format!(
        "{} is a Compose project; run it with --compose instead of a command",
        row.name
    )))
}

fn require_project(row: &ControlRow) -> CallResult<()> {
    if row.deployment != 0 {
        return Ok(());
    }
    Err(CallError::rejected(format!(
        "{} is not a Compose project, because it was created without --compose; see rqctl manual compose",
        row.name
    )))
}

impl Directories {
    pub(super) fn candidate(&self, name: &str) -> Option<DeploymentRecord> {
        let mut candidates = lock(&self.candidates);
        candidates.retain(|_, candidate| Instant::now() < candidate.expiry);
        candidates.get(name).map(|candidate| candidate.record.clone())
    }

    pub(super) fn prepare(&self, name: &str, record: DeploymentRecord) -> CallResult {
        require_project(&self.active(name)?)?;
        let preparation =
            self.mounts.leases.with_table(|table| table.preparation(name, record.revision));
        let candidate = Candidate { record, expiry: Instant::now() + CANDIDATE_LIFETIME };
        lock(&self.candidates).insert(name.to_owned(), candidate);
        Ok(DirectoryOutcome::Prepared(preparation))
    }

    pub(super) async fn read_deployment(&self, name: &str, revision: u64) -> CallResult {
        if let Some(record) = self.candidate(name).filter(|record| record.revision == revision) {
            return Ok(DirectoryOutcome::Deployment(record));
        }
        self.sync().await?;
        let directory = self.active(name)?;
        require_project(&directory)?;
        let sql = "SELECT revision, document FROM deployment WHERE directory = ?";
        let mut row = self
            .query_row(Statement::with(sql, [integer(directory.id)]))
            .await?
            .ok_or(Error::NotReady)?;
        Ok(DirectoryOutcome::Deployment(DeploymentRecord {
            revision: row.number(),
            document: row.bytes().into(),
        }))
    }

    pub(super) async fn deploy(&self, name: &str, change: DeploymentChange) -> CallResult<()> {
        let (row, DeploymentChange { record, base }) = (self.active(name)?, change);
        require_project(&row)?;
        if row.deployment == record.revision {
            return Ok(());
        }
        if row.version != base || self.mounts.leases.active_host(name).is_some() {
            return Err(CallError::rejected(format!(
                "nothing was deployed, because {name} has run or changed since its restore point was kept; try again"
            )));
        }
        // The new serial number fails a concurrent deployment or restore, whose undo would lack this change.
        let mut statements = vec![
            row.tables.require(
                "directory WHERE number = # AND state = 'active' AND epoch = ? AND serial = ?",
                [integer(base.epoch), integer(base.serial)],
            ),
            row.tables.sql("UPDATE directory SET serial = serial + 1 WHERE number = #", []),
        ];
        statements.extend(store(row.id, &record));
        self.execute(statements).await?;
        self.reload().await
    }
}
