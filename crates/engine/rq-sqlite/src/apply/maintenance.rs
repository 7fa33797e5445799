//! Applies VACUUM, ANALYZE, optimize and REINDEX, which are replicated as entries of the log.
//!
//! All but VACUUM are ordinary statements in the entry's transaction, with a budget only for disk space.
//! VACUUM cannot run inside a transaction, and it clears the header that holds the applied index. So it takes three
//! steps:
//!
//! 1. The entry's index and the schema cookie are recorded durably in the metadata file.
//! 2. VACUUM runs, and changes the cookie.
//! 3. A transaction records the entry as applied.
//!
//! If a failure in between causes the entry to be applied again, that record is found. If the cookie has changed since,
//! step 2 is complete and must not be repeated, because that would change the cookie again. After a crash, opening the
//! database completes step 3. Until step 3 nothing is checkpointed, copied or purged. Readers see the database before
//! or after each step, never in between.

use std::time::Instant;

use rq_sql::{ErrorKind, Origin, Outcome, SqlError, Statement};

use crate::{
    apply::session::OPTIMIZE_ANALYSIS_LIMIT,
    apply::writer::{ApplyError, Writer},
    entry::{
        Applied, Budget, Entry, EntryRequest, Maintenance, Mode, RequestOutcome, Settings,
        TimedOutcome,
    },
    error::{LocalError, SqliteError, local_error},
    file::header::Mark,
    file::metadata::Rebuilt,
    memory,
    rules::PLAIN_SQL,
};

/// What VACUUM changes besides rebuilding the file.
#[derive(Clone, Copy, Debug)]
struct Vacuum {
    page_size: Option<u32>,
    auto_vacuum: Option<u8>,
}

/// The outcome of a VACUUM, which is the same on all nodes.
enum VacuumOutcome {
    /// The file was rebuilt.
    Done,
    /// VACUUM failed because of the request or the database, not because of this node.
    Failed(SqlError),
}

impl Writer {
    /// Updates the [`MaintenanceTimes`](crate::MaintenanceTimes) for an entry that has the leader's
    /// clock. Only the first such entry, a `VACUUM` and an optimize write to the disk.
    ///
    /// # Errors
    /// A local failure. The entry can still be applied.
    pub fn record_maintenance_times(&self, entry: &Entry<'_>) -> Result<(), LocalError> {
        let before = self.metadata.maintenance_times();
        let after = before.after(&entry.operation, entry.clock_ms);
        if after == before {
            return Ok(());
        }
        let recorded = self.metadata.set_maintenance_times(after);
        recorded.map_err(|error| local_error("recording the time of the maintenance", &error))
    }

    /// Applies a maintenance entry. Returns one request with one result.
    pub(crate) fn apply_maintenance(
        &mut self,
        entry: &Entry<'_>,
        maintenance: &Maintenance,
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        match maintenance {
            Maintenance::Vacuum { page_size, auto_vacuum } => {
                let vacuum = Vacuum { page_size: *page_size, auto_vacuum: *auto_vacuum };
                self.apply_vacuum(entry, vacuum, wants_results)
            }
            Maintenance::Analyze { target } => self.apply_statement(
                entry,
                with_target("ANALYZE", target.as_deref()),
                wants_results,
            ),
            Maintenance::Reindex { target } => self.apply_statement(
                entry,
                with_target("REINDEX", target.as_deref()),
                wants_results,
            ),
            Maintenance::Optimize => self.apply_optimize(entry, wants_results),
            Maintenance::Shrink(step) => self.apply_shrink(entry, step),
        }
    }

    /// Runs one statement as a request that has a budget only for disk space.
    fn apply_statement(
        &mut self,
        entry: &Entry<'_>,
        sql: String,
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        let settings =
            Settings { budget: Budget { steps: 0, pages: 0, memory: 0 }, ..entry.settings };
        let entry = Entry { settings, ..*entry };
        let request = EntryRequest {
            mode: Mode::Execute,
            transaction: false,
            statements: vec![Statement::new(sql)],
        };
        self.apply_batch(&entry, &[request], wants_results)
    }

    /// Runs `PRAGMA optimize`; under rules 1, runs ANALYZE with an analysis limit.
    fn apply_optimize(
        &mut self,
        entry: &Entry<'_>,
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        if self.session.rules() >= PLAIN_SQL {
            return self.apply_statement(entry, "PRAGMA optimize".to_owned(), wants_results);
        }
        self.attempt(entry.id, |writer| writer.set_analysis_limit(OPTIMIZE_ANALYSIS_LIMIT))?;
        let applied = self.apply_statement(entry, "ANALYZE".to_owned(), wants_results);
        let restored = self.set_analysis_limit(0);
        let applied = applied?;
        // The entry is committed, so it can no longer be retried.
        restored
            .map_err(|error| ApplyError::Fatal(format!("restoring a setting failed: {error}")))?;
        Ok(applied)
    }

    fn set_analysis_limit(&mut self, rows: u32) -> Result<(), SqliteError> {
        let pragma = format!("PRAGMA analysis_limit={rows}");
        Ok(self.connection().execute_batch(&pragma)?)
    }

    fn apply_vacuum(
        &mut self,
        entry: &Entry<'_>,
        vacuum: Vacuum,
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        let started = Instant::now();
        let gauge = self.gauge.clone();
        let _backfill_guard = gauge.block_backfill();
        let index = entry.id.index;
        let cookie = self.attempt(entry.id, |writer| writer.schema_cookie())?;
        let before = self.metadata.vacuum().filter(|last_vacuum| last_vacuum.index == index);
        if before.is_none() {
            self.record_vacuum(Some(Rebuilt { index, cookie }))?;
        }
        let is_done = before.is_some_and(|last_vacuum| last_vacuum.cookie != cookie);
        let mut row_ids = None;
        let result = if is_done {
            // What VACUUM wrote may have been checkpointed since.
            self.attempt(entry.id, |writer| Mark::write_cleared(writer.connection()))?;
            VacuumOutcome::Done
        } else {
            row_ids = self.session.changes.row_id_ranges(self.connection());
            self.attempt(entry.id, |writer| writer.vacuum(vacuum))?
        };
        if matches!(result, VacuumOutcome::Failed(_)) {
            self.record_vacuum(None)?;
        } else {
            self.session.changes.record_renumbering(self.connection(), row_ids);
            self.report_changes(entry);
        }
        self.attempt(entry.id, |writer| {
            writer.session.begin()?;
            writer.finish(entry.id)
        })?;
        if !wants_results {
            return Ok(Applied::default());
        }
        let outcome = match result {
            VacuumOutcome::Done => Outcome::Done { last_insert_id: None, rows_affected: None },
            VacuumOutcome::Failed(error) => Outcome::Error(error),
        };
        let results = vec![TimedOutcome::new(outcome, started.elapsed())];
        Ok(Applied { requests: vec![RequestOutcome { results, ..RequestOutcome::default() }] })
    }

    fn record_vacuum(&self, now: Option<Rebuilt>) -> Result<(), ApplyError> {
        let result = self.metadata.set_vacuum(now);
        result.map_err(|error| {
            ApplyError::Local(local_error("recording a VACUUM in the database metadata", &error))
        })
    }

    /// Reads the schema cookie, which VACUUM increments.
    pub(crate) fn schema_cookie(&self) -> Result<i64, SqliteError> {
        Ok(self.connection().pragma_query_value(None, "schema_version", |row| row.get(0))?)
    }

    /// Runs VACUUM. An error is a local failure.
    fn vacuum(&mut self, vacuum: Vacuum) -> Result<VacuumOutcome, SqliteError> {
        if let Some(requested_size) = vacuum.page_size
            && requested_size != self.page_size()?
        {
            return Ok(VacuumOutcome::Failed(page_size_is_fixed(requested_size)));
        }
        if let Some(error) = self.vacuum_shortage()? {
            return Ok(VacuumOutcome::Failed(error));
        }
        self.session.lift_page_limit()?;
        // Cached statements and the cached schema refer to the file before VACUUM.
        self.session.schema_changed();
        let mode_before: u8 =
            self.connection().pragma_query_value(None, "auto_vacuum", |row| row.get(0))?;
        if let Some(mode) = vacuum.auto_vacuum {
            self.connection().execute_batch(&format!("PRAGMA auto_vacuum={mode}"))?;
        }
        let failed_allocations = memory::failed_allocations();
        let result = run_vacuum(self.connection());
        if result.is_err() && vacuum.auto_vacuum.is_some() {
            // Otherwise the next VACUUM on this connection would still make the change.
            self.connection().execute_batch(&format!("PRAGMA auto_vacuum={mode_before}"))?;
        }
        match result.map_err(|error| error.with_refused_size(failed_allocations)) {
            Ok(()) => Ok(VacuumOutcome::Done),
            Err(error) if error.is_local() => Err(error),
            Err(error) => Ok(VacuumOutcome::Failed(error.into_sql_error(Origin::Write))),
        }
    }

    /// The error for a VACUUM that does not fit into the entry's disk space. The leader has checked
    /// that, but the writes in flight may have enlarged the database since.
    fn vacuum_shortage(&self) -> Result<Option<SqlError>, SqliteError> {
        let Some(limit) = &self.session.space.cluster else { return Ok(None) };
        let free_pages: u32 =
            self.connection().pragma_query_value(None, "freelist_count", |row| row.get(0))?;
        let free_page_bytes = u64::from(free_pages) * u64::from(self.page_size()?);
        let size = self.database_bytes();
        let needed = 2 * size.saturating_sub(free_page_bytes);
        let free = limit.capacity.saturating_sub(size);
        if needed <= free {
            return Ok(None);
        }
        let message = format!(
            "database or disk is full: VACUUM needs {needed} bytes free, and node {} has {free}; \
             nothing was changed. rqctl shrink returns the free pages, and needs almost no space",
            limit.node
        );
        Ok(Some(SqlError::new(ErrorKind::Budget, message, Origin::Write)))
    }

    fn page_size(&self) -> Result<u32, SqliteError> {
        Ok(self.connection().pragma_query_value(None, "page_size", |row| row.get(0))?)
    }
}

fn with_target(command: &str, target: Option<&str>) -> String {
    match target {
        Some(target) => format!("{command} {target}"),
        None => command.to_owned(),
    }
}

/// The error for a VACUUM that requests another page size. SQLite changes the page size only outside WAL mode, which a
/// node cannot leave while it serves reads. Running VACUUM anyway would suggest that the page size had changed.
fn page_size_is_fixed(requested_size: u32) -> SqlError {
    let message = format!(
        "VACUUM with a page size of {requested_size} bytes: the page size of a database in WAL mode cannot be changed"
    );
    SqlError::new(ErrorKind::Other, message, Origin::Write)
}

fn run_vacuum(connection: &rusqlite::Connection) -> Result<(), SqliteError> {
    Ok(connection.execute_batch("VACUUM")?)
}
