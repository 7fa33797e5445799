//! The age of a tested backup, and `--fail-older-than`.

use std::{fmt, time::Duration};

use jiff::Timestamp;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::backup::catalog::{self, BackupFile};

/// The age of a backup or restore point.
#[derive(Clone, Copy)]
pub(super) struct BackupAge {
    taken: Timestamp,
    now: Timestamp,
    /// Whether `taken` is only the modification time of the file.
    is_undated: bool,
}

impl BackupAge {
    pub(super) fn since(taken: Timestamp) -> Self {
        Self { taken, now: catalog::now(), is_undated: false }
    }

    pub(super) fn of(backup: &BackupFile) -> Self {
        Self { is_undated: backup.is_undated(), ..Self::since(backup.time()) }
    }

    pub(super) fn seconds(self) -> i64 {
        self.now.duration_since(self.taken).as_secs()
    }

    /// Fails if the backup `name` is older than `limit`, or if its age is unknown.
    pub(super) fn check(self, name: &str, limit: Option<Duration>) -> Result<(), Failure> {
        let Some(limit) = limit else { return Ok(()) };
        if self.is_undated {
            warn(&format!(
                "{name} has no usable manifest and no date in its name, so --fail-older-than uses its modification time, which copying changes; copy the manifest too, or put a date such as 2026-03-11 in the name"
            ));
        }
        let age = Duration::try_from(self.now.duration_since(self.taken)).unwrap_or_default();
        let message = if rq_backup::is_in_future(self.taken, self.now) {
            format!(
                "{name} is dated in the future, so --fail-older-than cannot be applied; check the clocks"
            )
        } else if age > limit {
            format!(
                "{name} is {self}, which exceeds --fail-older-than; check the job that makes the backups"
            )
        } else {
            return Ok(());
        };
        Err(Failure::new(Exit::Invalid, message))
    }
}

impl fmt::Display for BackupAge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} old", catalog::age(self.taken, self.now))
    }
}
