//! Compares a cluster or a data directory with a directory of backups, for `doctor` and `recover`.

use std::time::Duration;

use jiff::Timestamp;
use rq_command::{Context, Location};
use rq_health::{
    Check, Problem, Severity,
    history::{History, LogPosition, Relation},
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::backup::catalog::{self, Directory};

/// How long to wait for the profile's store, which this machine may be unable to reach.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// The backup whose writes a database should have: the newest, or the one that the newest would hide.
#[derive(Debug)]
pub struct ReferenceBackup {
    /// The path or URL of the backup.
    pub path: String,
    position: LogPosition,
    /// When the newest backup was taken.
    newest_time: Timestamp,
}

impl ReferenceBackup {
    /// Finds the backup in the `given` location, or else in the profile's store, which need not have backups.
    ///
    /// # Errors
    /// The given location cannot be read, or has no backup with a known log position.
    #[crate::boxed(?Send)]
    pub async fn find(
        context: &Context,
        given: Option<&Location>,
    ) -> Result<Option<Self>, Failure> {
        if let Some(location) = given {
            return Box::pin(Self::within(&context.locate(location))).await.map(Some);
        }
        let Some(store) = context.settings().ok().and_then(|it| it.store) else { return Ok(None) };
        let found =
            tokio::time::timeout(STORE_TIMEOUT, Box::pin(Self::within(&Location::of(store)))).await;
        match found {
            Ok(Ok(backup)) => return Ok(Some(backup)),
            Ok(Err(failure)) if failure.exit == Exit::NotFound => {}
            Ok(Err(failure)) => warn(&Self::not_compared(&failure).what),
            Err(_) => warn("no backup was compared: the profile's store does not respond"),
        }
        Ok(None)
    }

    /// The finding that reports a failure of [`find`](Self::find).
    pub fn not_compared(failure: &Failure) -> Problem {
        let what = format!("no backup was compared: {}", failure.message);
        Problem::new(
            what,
            "give --backups a readable directory or URL to which rqctl backup create writes",
        )
        .rated(Check::Backups, Severity::Warning)
    }

    async fn within(location: &Location) -> Result<Self, Failure> {
        let directory = Directory::of(location)?;
        let all = catalog::list(&directory).await?;
        let backups: Vec<_> =
            all.iter().filter(|it| it.has_data() && it.position().is_some()).collect();
        let found = backups.last().copied().and_then(|newest| {
            let backup = catalog::hidden_by(newest, &backups).unwrap_or(newest);
            for warning in catalog::index_conflicts(backup, &all) {
                warn(&warning);
            }
            Some(Self {
                path: backup.path.to_string(),
                position: backup.position()?,
                newest_time: newest.time(),
            })
        });
        found.ok_or_else(|| {
            let message = format!(
                "{location} has no full backup by rqctl backup create to compare with; rqctl status compares automatic backups"
            );
            Failure::new(Exit::NotFound, message)
        })
    }

    /// The finding that the backups have stopped: the newest is too old, and lacks writes.
    pub fn check_age(&self, history: &History, max_age: Duration) -> Option<Problem> {
        // For any other relation, the comparison reports a problem, or nothing is missing.
        if history.compare(&self.position, "", "").relation != Relation::Ahead {
            return None;
        }

        let now = catalog::now();
        let age = Duration::try_from(now.duration_since(self.newest_time)).unwrap_or_default();
        let flaw = if rq_backup::is_in_future(self.newest_time, now) {
            "is dated in the future".to_owned()
        } else if age > max_age {
            format!("is {} old, which exceeds --max-age", catalog::age(self.newest_time, now))
        } else {
            return None;
        };
        let what = format!("the newest backup, {}, {flaw}", self.path);
        let advice = "check the job that makes the backups, and the clock of its machine";
        Some(Problem::new(what, advice).rated(Check::Backups, Severity::Warning))
    }

    /// Compares a database, which the text calls `own`, with the backup. The advice is empty if the database lacks nothing.
    pub fn compare(&self, history: &History, own: &str) -> Problem {
        let comparison = history.compare(&self.position, own, &format!("the backup {}", self.path));
        let Some(advice) = comparison.relation.backup_advice(&self.path) else {
            return Problem::new(comparison.text, "").rated(Check::Backups, Severity::Ok);
        };
        let what = format!(
            "{}. Once the data is complete, take a backup to the same directory with --force",
            comparison.text
        );
        Problem::new(what, advice).rated(Check::Backups, Severity::Warning)
    }
}
