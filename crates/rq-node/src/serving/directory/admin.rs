//! Creates, replaces, resizes and removes directories. Each action may be repeated.
//!
//! An action checks the catalog to explain a rejection. Its transaction checks again, and fails if it lost a race.

use rq_mount_protocol::directory::{
    AdminAction, Description, DirectoryOutcome, Publication, Staging,
};
use rq_sql::{Statement, Value};
use rq_sync::lock;

use super::{
    CallError, CallResult, Directories,
    catalog::{DIRECTORIES_MAX, megabytes},
    schema::{self, ControlRow, State, Tables, integer},
};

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
        })
    }

    pub(super) async fn administer(&self, name: &str, action: AdminAction) -> CallResult {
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
                self.active(name)?;
                if !leases.suspend(name).await? {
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

    pub(super) async fn discard(&self, id: u64) -> CallResult<()> {
        let sql = "UPDATE directory SET state = 'removed' WHERE state = 'staged' AND id = ?";
        self.execute(vec![Statement::with(sql, [integer(id)])]).await.map(drop)
    }

    async fn stage(&self, name: &str, staging: Staging) -> CallResult<()> {
        let Staging { id, limit, bytes, local_patterns } = staging;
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
                catalog.fullest,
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
