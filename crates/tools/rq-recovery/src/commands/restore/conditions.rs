//! `restore --if-missing` and `--if-backup-exists`, which let a start-up script run a restore every time.

use std::{io::ErrorKind, path::Path};

use rq_blob::timeout::bounded;
use rq_command::{Context, Location};
use rq_terminal::failure::{Exit, Failure};
use serde_json::json;

use super::objects::count_objects;
use crate::{
    backup::catalog::{self, BackupFile, Directory},
    cli::RestoreFrom,
    commands::archive::store::{blocking, open_at},
};

/// The reason for which `--if-missing` leaves a cluster alone.
pub(super) const HAS_DATA: &str = "the database has data";

/// Whether a condition says that nothing is to be restored. That is then reported.
pub(super) async fn is_skipped(context: &Context, from: &RestoreFrom) -> Result<bool, Failure> {
    let source = from.source.to_string();
    let reason = match &from.to {
        Some(to) if from.if_missing && to.is_file() && !super::file::is_empty(to) => {
            format!("{} exists", to.display())
        }
        None if from.if_missing && count_objects(&context.client()?).await? > 0 => {
            HAS_DATA.to_owned()
        }
        _ if from.if_backup_exists && has_nothing(context, &from.source).await? => {
            format!("there is no backup or archive at {source}")
        }
        _ => return Ok(false),
    };
    report_skipped(context, &source, &reason).map(|()| true)
}

/// Reports that a condition has prevented the restore.
pub(super) fn report_skipped(context: &Context, source: &str, reason: &str) -> Result<(), Failure> {
    let data = json!({ "source": source, "restored": false, "reason": reason });
    context.done(&format!("nothing to do: {reason}"), source, data)
}

/// Whether nothing was ever stored there. A missing bucket and unrecognized data are errors, and so are damaged or
/// unsuitable backups later: starting empty would hide them.
async fn has_nothing(context: &Context, source: &Location) -> Result<bool, Failure> {
    if !catalog::may_be_archive(source) {
        let metadata = source.local().map(|path| bounded(path, Path::symlink_metadata));
        return Ok(matches!(metadata, Some(Err(error)) if error.kind() == ErrorKind::NotFound));
    }
    let url = &source.to_string();
    if blocking(&open_at(context, url)?, |archive| Ok(archive.catalog()?.highest())).await? > 0 {
        return Ok(false);
    }
    if !catalog::is_directory(source) {
        match BackupFile::find(source).await {
            Err(Failure { exit: Exit::NotFound | Exit::Usage, .. }) => {}
            found => return found.map(|_| false),
        }
    }
    let directory = Directory::of(source)?;
    if !catalog::list(&directory).await?.is_empty() {
        return Ok(false);
    }
    match directory.find_unknown_data().await? {
        Some(data) => Err(Failure::new(Exit::Invalid, format!("{url}: {data}"))),
        None => Ok(true),
    }
}
