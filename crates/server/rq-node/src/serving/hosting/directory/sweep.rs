//! The leader's background task: measures the voters' space, and frees that of removed files and directories.
//!
//! Each step is a small transaction, so that the batches of other directories do not wait.

use std::{collections::BTreeMap, sync::Weak, time::Duration};

use rq_mount_protocol::directory::{Batch, CHUNK_BYTES, Inode};
use rq_sql::Statement;
use rq_sync::lock;
use tokio::time::{Instant, sleep};

use super::{
    CallResult, Directories,
    schema::{State, Tables, chunk_id, integer},
};

/// How often the space is measured.
const INTERVAL: Duration = Duration::from_millis(500);
/// The pause between two steps.
const STEP_PAUSE: Duration = Duration::from_millis(2);
/// A step deletes at most this many chunks (2 MiB), inodes or entries.
const STEP_ROWS: u32 = 128;
/// The files of one batch may grow over this many chunks of garbage (16 MiB).
const BATCH_GARBAGE_ROWS: u64 = 1024;
/// A staged copy is removed after this time without a batch.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
/// The chunks after the end of the inode `?1`.
const GARBAGE: &str = "SELECT id FROM chunk_# WHERE id BETWEEN \
    (?1 << 32) + coalesce((SELECT (size + 16383) / 16384 FROM inode_# WHERE id = ?1), 0) AND (?1 << 32) + 0xffffffff";

/// When each staged copy, by ID and serial number, was first seen.
type Sightings = BTreeMap<(u64, u64), Instant>;

/// Runs until the node stops.
pub(crate) async fn maintain(directories: Weak<Directories>) {
    let (mut sightings, mut next) = (Sightings::new(), Instant::now() + INTERVAL);
    loop {
        tokio::time::sleep_until(next).await;
        next = Instant::now() + INTERVAL;
        let Some(this) = directories.upgrade().filter(|it| !it.mounts.state.health.is_stopping())
        else {
            return;
        };
        this.update_reserve();
        if !this.mounts.replication.consensus.leads() {
            lock(&this.suspensions).clear();
            continue;
        }
        let is_used = !lock(&this.catalog).rows.is_empty();
        if is_used || this.mounts.writes.kind.stores_directories() {
            this.survey_voters().await;
            if let Err(error) = this.sweep(&mut sightings, Instant::now() + INTERVAL).await {
                tracing::debug!(component = "store", "freeing the space of directories: {error:?}");
            }
        }
    }
}

/// One step of freeing the chunks after the end of a file, up to `last_chunk`. The statement returns rows unless none was left.
fn delete_garbage(tables: Tables, inode: u32, last_chunk: u64) -> Statement {
    let sql = format!(
        "DELETE FROM chunk_# WHERE id IN ({GARBAGE} ORDER BY id LIMIT {STEP_ROWS}) AND +id <= ?2 RETURNING 1"
    );
    tables.sql(&sql, [integer(inode), integer(last_chunk)])
}

/// The files of a batch that could grow over more than their share of [`BATCH_GARBAGE_ROWS`], each with that share.
fn large_files(batch: &Batch) -> impl Iterator<Item = (&Inode, u64)> {
    let share = (BATCH_GARBAGE_ROWS / batch.inodes.len().max(1) as u64).max(1);
    let large =
        batch.inodes.iter().filter(move |inode| inode.size > share * u64::from(CHUNK_BYTES));
    large.map(move |inode| (inode, share))
}

/// Statements that fail a batch on the column `garbage.inode`, if its triggers would have to delete too many chunks.
pub(super) fn garbage_checks(tables: Tables, batch: &Batch) -> Vec<Statement> {
    let check = |(inode, share): (&Inode, u64)| {
        let sql = format!(
            "INSERT INTO garbage SELECT #, NULL WHERE ({GARBAGE} ORDER BY id LIMIT 1 OFFSET ?2) <= ?3"
        );
        tables.sql(&sql, [inode.id.into(), share, chunk_id(inode.id, inode.size - 1)].map(integer))
    };
    large_files(batch).map(check).collect()
}

impl Directories {
    /// Frees the garbage that has failed a batch's [`garbage_checks`]. Only that batch waits.
    pub(super) async fn sweep_before(&self, tables: Tables, batch: &Batch) -> CallResult<()> {
        for (inode, _) in large_files(batch) {
            let last_chunk = chunk_id(inode.id, inode.size - 1);
            while self.execute(vec![delete_garbage(tables, inode.id, last_chunk)]).await?.is_some()
            {
                sleep(STEP_PAUSE).await;
            }
        }
        Ok(())
    }

    async fn sweep(&self, sightings: &mut Sightings, deadline: Instant) -> CallResult<()> {
        self.reload().await?;
        self.end_expired_suspensions().await?;
        let (rows, former) = (lock(&self.catalog).rows.clone(), std::mem::take(sightings));
        for row in rows.iter().filter(|it| it.state == State::Staged) {
            let key = (row.id, row.version.serial);
            let since = former.get(&key).copied().unwrap_or_else(Instant::now);
            sightings.insert(key, since);
            if since.elapsed() > ABANDONED_AFTER {
                self.discard(row.id).await?;
            }
        }
        while let Some(step) = self.next_step().await? {
            self.execute(step).await?;
            if Instant::now() >= deadline {
                break;
            }
            sleep(STEP_PAUSE).await;
        }
        Ok(())
    }

    async fn next_step(&self) -> CallResult<Option<Vec<Statement>>> {
        let work = "SELECT number, 0 FROM directory WHERE state = 'removed' UNION ALL SELECT * FROM garbage LIMIT 1";
        let Some(mut row) = self.query_row(Statement::new(work)).await? else { return Ok(None) };
        let (tables, inode) = (Tables(row.small()), row.small());
        if inode != 0 {
            return Ok(Some(vec![
                delete_garbage(tables, inode, i64::MAX.cast_unsigned()),
                tables.sql(&format!("DELETE FROM garbage WHERE number = # AND inode = ?1 AND NOT EXISTS ({GARBAGE})"), [integer(inode)]),
            ]));
        }
        // A load may have given the number to another directory.
        let guard = tables.require("directory WHERE number = # AND state = 'removed'", []);
        for (table, key) in [("chunk_#", "id"), ("entry_#", "parent, name"), ("inode_#", "id")] {
            let rows = format!("SELECT {key} FROM {table} LIMIT {STEP_ROWS}");
            if self
                .query_row(tables.sql(&format!("{rows} OFFSET {STEP_ROWS}"), []))
                .await?
                .is_some()
            {
                return Ok(Some(vec![
                    guard,
                    tables.sql(&format!("DELETE FROM {table} WHERE ({key}) IN ({rows})"), []),
                ]));
            }
        }
        let rest = "DROP TABLE inode_#; DROP TABLE entry_#; DROP TABLE chunk_#; \
            DELETE FROM garbage WHERE number = #; DELETE FROM directory WHERE number = #";
        let mut statements = vec![guard, tables.sql(rest, [])];
        if lock(&self.catalog).rows.iter().any(|row| row.deployment != 0) {
            statements.push(Statement::new(
                "DELETE FROM deployment WHERE directory NOT IN (SELECT id FROM directory)",
            ));
        }
        Ok(Some(statements))
    }
}
