//! `backup verify`: reads a whole backup and checks its integrity.

use std::time::Duration;

use rq_api::status::friendly_bytes;
use rq_command::{Context, Location, store_timeout};
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use serde_json::json;

use super::age::BackupAge;
use crate::backup::{
    catalog::{self, BackupFile, Directory, TestResult},
    integrity::{VerifiedBackup, examine},
};

/// `backup verify`.
pub(super) async fn verify(
    context: &Context,
    path: &Location,
    age_limit: Option<Duration>,
) -> Result<(), Failure> {
    let copy = BackupFile::find(&catalog::resolve(path).await?).await?;
    context.print_unless_quiet(&read(context, &copy).await?)?;
    BackupAge::of(&copy).check(&copy.path.to_string(), age_limit)
}

/// `backup verify --sample`, or `--all` without a `count`. Continues after a failure, and reports them all.
pub(super) async fn several(
    context: &Context,
    path: &Location,
    count: Option<u16>,
    age_limit: Option<Duration>,
) -> Result<(), Failure> {
    if !catalog::is_directory(path) {
        return Err(Failure::new(
            Exit::Usage,
            format!(
                "{} requires a directory, and {path} is not one",
                if count.is_some() { "--sample" } else { "--all" },
            ),
        ));
    }
    let mut inventory = catalog::inventory(&Directory::of(path)?).await?;
    let missing = if count.is_none() { std::mem::take(&mut inventory.missing) } else { Vec::new() };
    let mut failures: Vec<_> =
        missing.into_iter().map(|message| Failure::new(Exit::Invalid, message)).collect();
    let mut backups = inventory.with_warnings();
    if let Some(newest) = backups.iter().rfind(|backup| backup.has_data()).or(backups.last()) {
        catalog::warn_about_later_files(path, &inventory, newest, None).await;
        failures.extend(BackupAge::of(newest).check(&newest.path.to_string(), age_limit).err());
    }
    if let Some(count) = count {
        backups = fastrand::choose_multiple(backups, count.into());
    }
    if backups.is_empty() && failures.is_empty() {
        return Err(catalog::no_backups(path).await);
    }
    let (mut data, mut names, mut text) = (Vec::new(), Vec::new(), String::new());
    for copy in backups {
        match read(context, &copy).await {
            Ok(report) => {
                data.push(report.data);
                names.extend(report.names);
                text.push_str(&report.text);
            }
            Err(failure) if failure.exit.is_signal() || failure.exit == Exit::TimedOut => {
                return Err(failure);
            }
            Err(failure) => failures.push(failure),
        }
    }
    context.print_unless_quiet(&Report { data: data.into(), names, text })?;
    // Damage decides the exit code, whatever else has failed.
    let Some(worst) = failures.iter().min_by_key(|failure| failure.exit != Exit::Invalid) else {
        return Ok(());
    };
    let messages: Vec<_> = failures.iter().map(|failure| failure.message.as_str()).collect();
    Err(Failure::new(worst.exit, messages.join("\n")))
}

/// Records the result of a test. If that fails, as with read-only credentials, it is only a warning.
pub(super) async fn record(context: &Context, backup: &BackupFile, result: TestResult) {
    if !context.global.dry_run
        && let Err(failure) = backup.set_verified(result).await
    {
        context.say(&format!("warning: the result was not recorded: {}", failure.message));
    }
}

/// Verifies a backup, and records any damage.
pub(super) async fn examine_for_damage(
    context: &Context,
    copy: &BackupFile,
) -> Result<VerifiedBackup, Failure> {
    // A read that has timed out must not be recorded as damage.
    let examined = store_timeout::explain(examine(context, copy).await);
    if matches!(examined, Err(Failure { exit: Exit::Invalid, .. })) {
        record(context, copy, TestResult::Damaged).await;
    }
    if copy.is_empty && examined.is_ok() {
        rq_terminal::terminal::warn(&format!(
            "{} is an empty database: it has no tables",
            copy.path
        ));
    }
    examined
}

async fn read(context: &Context, copy: &BackupFile) -> Result<Report, Failure> {
    let examined = examine_for_damage(context, copy).await?;
    // Only a drill can clear the failure of a drill.
    if copy.drill_failed_at().is_none() {
        record(context, copy, TestResult::Passed).await;
    }
    let age = BackupAge::of(copy);
    let (bytes, sha256) = (examined.checksum.bytes, &examined.checksum.sha256);
    let (has_manifest, compared) = match &copy.manifest {
        Ok(_) => (true, "matches its manifest".to_owned()),
        Err(doubt) => (false, format!("checksum not compared: {}", doubt.reason)),
    };
    Ok(Report {
        data: json!({ "path": copy.path, "sound": true, "bytes": bytes, "sha256": sha256, "manifest": has_manifest, "age_seconds": age.seconds() }),
        names: vec![copy.path.to_string()],
        text: format!(
            "{} is valid: {}, SHA-256 {sha256}, {compared}, {age}\n",
            copy.path,
            friendly_bytes(bytes)
        ),
    })
}
