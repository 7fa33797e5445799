//! Guards against backups that would hide the real data, by the rule of [`NewestBackup`].

use jiff::Timestamp;
use rq_backup::{NewestBackup, OtherBackup, split_preserved_name};
use rq_command::Location;
use rq_terminal::failure::{Exit, Failure};
use rq_text::command_line;

use super::{entry::BackupFile, manifest::Manifest, time::whole_seconds};

impl BackupFile {
    /// The ID of the cluster that it was taken from, if known.
    pub(crate) fn cluster(&self) -> Option<&str> {
        match &self.manifest {
            Ok(manifest) => manifest.cluster.as_deref(),
            Err(_) => split_preserved_name(self.name()).map(|(_, cluster)| cluster),
        }
    }

    /// Whether a node preserved it, as `NAME.of-CLUSTER`, when another cluster took over its automatic backups.
    pub(super) fn is_preserved(&self) -> bool {
        self.manifest.is_err() && split_preserved_name(self.name()).is_some()
    }

    /// Whether the operator has accepted its cluster as the successor of the one before.
    fn is_successor(&self) -> bool {
        self.manifest.as_ref().is_ok_and(|manifest| manifest.successor)
    }

    /// Its path, time and cluster, for messages.
    fn described(&self) -> String {
        let cluster = self.cluster().map_or_else(String::new, |id| format!(", cluster {id}"));
        format!("{} ({}{cluster})", self.path, whole_seconds(self.time()))
    }
}

/// The backup that `newest` would hide: the last one with data if `newest` is empty, or else the last one of a cluster that
/// `newest` is not known to continue. `backups` are sorted, oldest first.
pub(crate) fn hidden_by<'a>(
    newest: &BackupFile,
    backups: &[&'a BackupFile],
) -> Option<&'a BackupFile> {
    let others = backups.iter().map(|backup| OtherBackup {
        has_earlier_data: backup.place.rank < newest.place.rank && backup.has_data(),
        cluster: backup.cluster(),
        is_preserved: backup.is_preserved(),
    });
    let known = NewestBackup {
        is_empty: newest.is_empty,
        cluster: newest.cluster(),
        is_successor: newest.is_successor(),
    };
    known.hides(&others.collect::<Vec<_>>()).map(|position| backups[position])
}

/// Checks that `newest` may be chosen from `backups` without the operator naming it.
///
/// # Errors
/// It is empty, or from a different cluster than earlier backups. The message names the alternatives.
pub(super) fn check_newest(
    directory: &Location,
    newest: &BackupFile,
    backups: &[BackupFile],
) -> Result<(), Failure> {
    let hidden = hidden_by(newest, &backups.iter().collect::<Vec<_>>());
    let problem = match hidden {
        _ if newest.is_empty => "an empty database",
        Some(_) => "from a different cluster than earlier backups",
        None => return Ok(()),
    };
    let mut message = format!(
        "the newest backup in {directory} is {problem}, as after a restart with an empty disk. Name the file to use:\n  \
         newest:  {}",
        newest.described()
    );
    if let Some(hidden) = hidden {
        message.push_str(&format!("\n  earlier: {}", hidden.described()));
    }
    match hidden {
        _ if newest.is_empty => {}
        Some(hidden) if newest.cluster().is_none() => message.push_str(&format!(
            "\nIf the new cluster has all the data, move {} elsewhere",
            hidden.path
        )),
        _ => message.push_str(&format!("\n{}", how_to_accept(directory))),
    }
    Err(Failure::new(Exit::Refused, message))
}

/// Checks that a choice from `time` skips no backup whose manifest is in cold storage. Without its
/// manifest, such a backup has only the time of its name or file.
///
/// # Errors
/// Such a backup is not older than `time`.
pub(crate) fn check_cold(backups: &[BackupFile], time: Timestamp) -> Result<(), Failure> {
    let is_needed = |backup: &&BackupFile| {
        backup.is_cold() && !backup.is_in_future() && backup.estimated_time.0 >= time
    };
    let Some(cold) = backups.iter().rfind(is_needed) else { return Ok(()) };
    let message = format!(
        "{} may be the backup to use, but its manifest is in cold storage. Retrieve both first, as \
         with aws s3api restore-object or az storage blob set-tier; or name another file",
        cold.path
    );
    Err(Failure::new(Exit::Refused, message))
}

fn how_to_accept(directory: &Location) -> String {
    format!(
        "Delete any backup that was made with the wrong profile. If the new cluster has all the data, as after a \
         restore or a recovery, record that once, under its profile: rqctl backup create {} --force",
        command_line(&[directory.to_string()])
    )
}

/// How a new backup relates to those that are already in its directory.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// The value for [`Manifest::successor`].
    pub(crate) is_successor: bool,
    /// What the operator should know.
    pub(crate) warning: Option<String>,
}

/// Decides whether a backup with this manifest may be stored at `path`, next to `backups`. `destination` is what the
/// operator named.
///
/// # Errors
/// It is empty, and would hide or replace a backup with data that is not known to be from the same cluster.
pub(crate) async fn admit(
    destination: &Location,
    path: &Location,
    manifest: &Manifest,
    backups: &[BackupFile],
    force: bool,
) -> Result<Admission, Failure> {
    let is_empty = manifest.empty == Some(true);
    if manifest.is_partial() || path.is_stream() {
        return Ok(Admission::default());
    }
    let directory = &path.parent();
    let own = manifest.cluster.as_deref();
    let is_own = |backup: &BackupFile| own.is_some() && backup.cluster() == own;
    if is_empty {
        // `--force` is the usual way to overwrite a file, so it cannot also permit this.
        let replaced = BackupFile::find(path).await.ok().filter(|it| it.has_data() && !is_own(it));
        if let Some(replaced) = replaced {
            return Err(refusal(&replaced, "replace", "use a different file name"));
        }
        // A file without a manifest may be any database, unless the directory itself was named as the destination.
        let is_backup = |it: &BackupFile| it.manifest.is_ok() || destination != path;
        let Some(last) = backups.iter().rfind(|it| it.has_data() && is_backup(it)) else {
            return Ok(Admission::default());
        };
        if !force && !is_own(last) {
            return Err(refusal(last, "hide", "use --force"));
        }
        let warning =
            format!("the database is empty; the last backup with data is {}", last.described());
        return Ok(Admission { is_successor: false, warning: Some(warning) });
    }
    let mut with_data = backups.iter().rev().filter(|it| it.has_data() && it.cluster().is_some());
    let is_accepted = with_data.clone().next().is_some_and(|it| is_own(it) && it.is_successor());
    // If this machine's clock is behind, the latest backups seem to be in the future, and rank too low.
    let is_accepted = is_accepted
        || backups
            .iter()
            .any(|backup| is_own(backup) && backup.is_successor() && backup.is_in_future());
    let Some(foreign) = with_data.find(|it| own.is_some() && !is_own(it)) else {
        return Ok(Admission::default());
    };
    let is_directory = destination != path;
    let is_successor = is_accepted || (force && is_directory);
    let warning = (!is_successor && is_directory).then(|| {
        format!(
            "this backup is from a different cluster than {}, so verify, drill and restore will not choose it automatically. {}",
            foreign.described(),
            how_to_accept(directory)
        )
    });
    Ok(Admission { is_successor, warning })
}

fn refusal(backup: &BackupFile, verb: &str, remedy: &str) -> Failure {
    let message = format!(
        "no backup was made: the database is empty, and its backup would {verb} {}. If the node restarted with an empty \
         disk, restore the data first: rqctl runbook lost-cluster. To back up the empty database anyway, {remedy}",
        backup.described()
    );
    Failure::new(Exit::Refused, message)
}
