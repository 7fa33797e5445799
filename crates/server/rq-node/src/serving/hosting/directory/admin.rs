//! Creates, replaces, resizes and removes directories. Each action may be repeated.
//!
//! An action checks the catalog to explain a rejection. Its transaction checks again, and fails if it lost a race.

use std::time::Duration;

use rq_mount_protocol::directory::{
    AdminAction, Description, DirectoryOutcome, LocalPatterns, PatternChange, Publication, Staging,
};
use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    CallError, CallResult, Directories,
    catalog::{DIRECTORIES_MAX, megabytes},
    deployment,
    schema::{self, ControlRow, State, Tables, integer},
};

/// How long a call waits for the archive. A client tries another node after 15 seconds.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(12);
const HAS_TABLES: &str = "this cluster has a SQL database, and cannot store directories too; set up a second \
    cluster on the same hosts with rqctl init --instance --name apps HOST:4011 ... and systemctl enable --now rqd@apps \
    (see rqctl manual apps)";

impl Directories {
    pub(super) fn describe(&self, name: &str) -> DirectoryOutcome {
        let Ok(row) = self.active(name) else { return DirectoryOutcome::Absent(()) };
        let space = lock(&self.catalog).space(&row);
        DirectoryOutcome::Described(Description {
            id: row.id,
            version: row.version,
            space,
            active_host: self.mounts.leases.active_host(name),
            warning: self.space_warning(),
            deployment: row.deployment,
            local: Some(LocalPatterns { patterns: row.local.lines().map(str::to_owned).collect() }),
        })
    }

    pub(super) async fn administer(
        &self,
        name: &str,
        action: AdminAction,
        expiry_ms: u32,
    ) -> CallResult {
        self.track_suspension(name, &action, expiry_ms);
        if matches!(action, AdminAction::Stage(_)) {
            self.survey_voters().await;
        }
        self.sync().await?;
        let leases = &self.mounts.leases;
        match action {
            AdminAction::Stage(staging) => self.stage(name, staging).await?,
            AdminAction::Publish(publication) => {
                self.publish(name, publication).await?;
                // Hosts that remember an earlier directory of this name must not take this one for a loss of writes.
                leases.resume(name, true).await?;
            }
            AdminAction::Resize(limit) => self.resize(name, limit).await?,
            AdminAction::SetLocal(change) => self.set_local(name, change).await?,
            AdminAction::Prepare(record) => return self.prepare(name, record),
            AdminAction::Deploy(change) => {
                self.deploy(name, change).await?;
                leases.resume(name, false).await?;
            }
            AdminAction::AwaitArchive(()) => self.await_archive().await?,
            AdminAction::Remove(id) => {
                if let Some(row) = self.find(name, |it| it.id == id) {
                    self.execute(vec![row.tables.sql(
                        "UPDATE directory SET state = 'removed' WHERE id = ?",
                        [integer(id)],
                    )])
                    .await?;
                    self.reload().await?;
                }
                if self.active(name).is_err() && self.mounts.writes.kind.stores_directories() {
                    leases.remove(name).await?;
                }
            }
            AdminAction::Discard(id) => {
                if self.find(name, |it| it.id == id).is_some() {
                    self.discard(id).await?;
                }
            }
            AdminAction::Suspend(()) => {
                // The active host of a project may be the only one that has the next images.
                let keeps_host = self.active(name)?.deployment != 0;
                if !leases.suspend(name, expiry_ms, keeps_host).await? {
                    return Ok(self.describe(name));
                }
            }
            AdminAction::Resume(is_restored) => {
                self.active(name)?;
                leases.resume(name, is_restored).await?;
            }
        }
        self.reload().await.map(|()| DirectoryOutcome::Done(()))
    }

    async fn await_archive(&self) -> CallResult<()> {
        let index = self.mounts.state.progress.applied().index;
        let waiting = async { while self.mounts.base.archived.wait(index).await < index {} };
        tokio::time::timeout(ARCHIVE_TIMEOUT, waiting)
            .await
            .map_err(|_| CallError::rejected("the archive has not caught up with the cluster"))
    }

    /// Records when a suspension expires. An expiry after the restore has ended changes nothing.
    fn track_suspension(&self, name: &str, action: &AdminAction, expiry_ms: u32) {
        if !matches!(action, AdminAction::Suspend(())) || self.active(name).is_err() {
            return;
        }
        let mut suspensions = lock(&self.suspensions);
        if expiry_ms == 0 {
            suspensions.remove(name);
        } else {
            suspensions
                .insert(name.to_owned(), Instant::now() + Duration::from_millis(expiry_ms.into()));
        }
    }

    /// Resumes the applications whose restore was abandoned. A late publication fails once they have run again.
    pub(super) async fn end_expired_suspensions(&self) -> CallResult<()> {
        // A new leader does not know when a suspension was last renewed, and allows the full time.
        for (name, expiry_ms) in self.mounts.leases.expiring_suspensions() {
            let expiry = Instant::now() + Duration::from_millis(expiry_ms.into());
            lock(&self.suspensions).entry(name).or_insert(expiry);
        }
        let (suspensions, now) = (lock(&self.suspensions).clone(), Instant::now());
        for (name, expiry) in suspensions {
            if expiry <= now && self.active(&name).is_ok() {
                self.mounts.leases.resume(&name, false).await?;
            }
        }
        lock(&self.suspensions).retain(|_, expiry| *expiry > now);
        Ok(())
    }

    pub(super) async fn discard(&self, id: u64) -> CallResult<()> {
        let sql = "UPDATE directory SET state = 'removed' WHERE state = 'staged' AND id = ?";
        self.execute(vec![Statement::with(sql, [integer(id)])]).await.map(drop)
    }

    async fn stage(&self, name: &str, staging: Staging) -> CallResult<()> {
        let Staging { id, limit, bytes, local_patterns, deployment } = staging;
        if deployment.is_none() && self.active(name).is_ok_and(|row| row.deployment != 0) {
            return Err(CallError::rejected(format!(
                "{name} is a Compose project, whose files must be restored together with their images; use \
                 a restore point of that project"
            )));
        }
        if self.find(name, |it| it.id == id).is_some() {
            return Ok(());
        }
        let (kind, mut statements) = (&self.mounts.writes.kind, Vec::new());
        let mut transition = None;
        if !kind.stores_directories() {
            let vacant = self
                .query_row(Statement::new(format!("SELECT 1 WHERE {}", schema::is_vacant(0))))
                .await?;
            kind.forget();
            if vacant.is_none() && !kind.stores_directories() {
                return Err(CallError::rejected(HAS_TABLES));
            }
            transition = Some(kind.transition.write().await);
            statements = schema::initialize();
        }
        let tables = self.allocate(name, bytes)?;
        statements.extend([
            tables.sql(
                "UPDATE directory SET state = 'removed' WHERE state = 'staged' AND name = ?",
                [Value::text(name)],
            ),
            tables.sql(
                "INSERT INTO directory VALUES(#, ?1, 'staged', ?2, ?2, 0, 0, ?3, 0, 0, ?4)",
                [
                    Value::text(name),
                    integer(id),
                    integer(limit),
                    Value::text(local_patterns.join("\n")),
                ],
            ),
            tables.create(),
        ]);
        statements.extend(deployment.iter().flat_map(|record| deployment::store(id, record)));
        let result = self.execute(statements).await;
        kind.forget();
        drop(transition);
        result.map(drop)
    }

    /// Checks that the nodes have space for a staged copy, and chooses the number of its tables.
    fn allocate(&self, name: &str, bytes: u64) -> CallResult<Tables> {
        let discarded = self.find(name, |it| it.state == State::Staged).map_or(0, |it| it.used);
        let catalog = lock(&self.catalog);
        let available = catalog.available() + discarded;
        if bytes > available {
            return Err(CallError::full(format!(
                "the files need {}, but node {} has only {} beyond its reserve; add disk space, or lower -limit-log-bytes",
                megabytes(bytes),
                catalog.voters.limiting_node,
                megabytes(available)
            )));
        }
        let mut numbers = (1..).map(Tables).take(DIRECTORIES_MAX);
        numbers.find(|tables| catalog.rows.iter().all(|it| it.tables != *tables)).ok_or_else(|| {
            CallError::rejected(format!("a cluster stores at most {DIRECTORIES_MAX} directories; remove one with rqctl app remove"))
        })
    }

    async fn publish(
        &self,
        name: &str,
        Publication { copy, replaces }: Publication,
    ) -> CallResult<()> {
        let staged = match self.find(name, |it| it.id == copy.epoch) {
            Some(row) if row.state == State::Active => return Ok(()),
            Some(row) if row.version == copy => row,
            _ => return Err(CallError::superseded(name)),
        };
        let current = self.active(name).ok();
        if current.as_ref().map(|it| it.version) != replaces {
            let state = if replaces.is_some() {
                "has changed meanwhile; try again"
            } else {
                "already exists"
            };
            return Err(CallError::rejected(format!("the application {name} {state}")));
        }
        // The serial number of a name never decreases, so a host can tell that the cluster has lost writes.
        let serial = copy.serial.max(replaces.map_or(0, |it| it.serial.saturating_add(1)));
        let transition = |row: &ControlRow, from: &str, to: &str| {
            [
                row.tables.require(
                    "directory WHERE number = # AND state = ? AND epoch = ? AND serial = ?",
                    [Value::text(from), integer(row.version.epoch), integer(row.version.serial)],
                ),
                row.tables.sql(
                    "UPDATE directory SET state = ?, serial = ? WHERE number = #",
                    [Value::text(to), integer(serial)],
                ),
            ]
        };
        let mut statements: Vec<_> =
            current.iter().flat_map(|it| transition(it, "active", "removed")).collect();
        statements.extend(transition(&staged, "staged", "active"));
        self.execute(statements).await.map(drop)
    }

    /// A takeover reads the patterns after it has changed the epoch, so no host runs with the old patterns.
    async fn set_local(&self, name: &str, change: PatternChange) -> CallResult<()> {
        let (row, patterns) = (self.active(name)?, change.patterns.join("\n"));
        if row.local == patterns {
            return Ok(());
        }
        if let Some(host) = self.mounts.leases.active_host(name) {
            return Err(CallError::rejected(format!(
                "{name} is running on {host}; stop it first with rqctl app stop {name}"
            )));
        }
        let statements = vec![
            row.tables.require(
                "directory WHERE number = # AND state = 'active' AND epoch = ?",
                [integer(row.version.epoch)],
            ),
            // The first epoch means that the application has never run.
            row.tables.sql(
                "UPDATE directory SET local = ?, epoch = iif(epoch = id, id, ?) WHERE number = #",
                [Value::text(patterns), integer(change.epoch)],
            ),
        ];
        self.execute(statements).await.map(drop)
    }

    /// A limit is never lowered below the usage, so a batch that deletes always passes the check of the limit.
    async fn resize(&self, name: &str, limit: u64) -> CallResult<()> {
        let row = self.active(name)?;
        let update = row.tables.sql(
            "UPDATE directory SET quota = ?1 WHERE id = ?2 AND ?1 >= min(quota, used) RETURNING 1",
            [integer(limit), integer(row.id)],
        );
        self.execute(vec![update]).await?.map(drop).ok_or_else(|| {
            CallError::rejected(format!(
                "{name} uses {}; delete files first, or choose a larger size",
                megabytes(row.used)
            ))
        })
    }
}
