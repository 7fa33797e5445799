//! Turns a location and `--at` into one restore point or one backup, for every command that restores data.

use std::path::{Path, PathBuf};

use rq_command::{Context, Location, blocking::in_thread};
use rq_health::history::LogPosition;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::{Progress, WithProgress},
};

use super::file;
use crate::{
    backup::{
        catalog::{self, BackupFile},
        input::BackupInput,
        integrity::{scratch, write_database},
        leftovers::ScratchDirectory,
    },
    cli::{RecoveryTarget, RestoreFrom},
    commands::archive::{
        restore::{self, ChosenPoint},
        target, tree_restore,
    },
};

/// The data that a command restores. The backup is a [`ChosenBackup`] at first, and a [`BackupInput`] once it is open.
pub enum RestoreSource<Backup = ChosenBackup> {
    /// A restore point of an archive. It can be described without being downloaded.
    Point(Box<ChosenPoint>),
    /// A SQLite file or a SQL dump.
    Backup(Backup),
}

/// A backup that has not been read yet.
pub struct ChosenBackup {
    path: Location,
    /// Whether the user has named a directory of backups, rather than this file.
    is_from_directory: bool,
}

/// A source as a temporary SQLite file.
pub struct FetchedDatabase {
    /// The name of the source in messages.
    pub(crate) name: String,
    /// The name with the source's time, age and size.
    pub description: String,
    /// The SQLite file.
    pub path: PathBuf,
    /// Dropping this removes the file.
    pub directory: ScratchDirectory,
}

impl RestoreSource {
    /// Chooses the newest restore point or backup that is not after `target`. If the location has both, the newer one is
    /// used, unless `prefers_archive` is set or the target is a hold.
    #[crate::boxed(?Send)]
    pub async fn choose(
        context: &Context,
        location: &Location,
        target: Option<&RecoveryTarget>,
        prefers_archive: bool,
    ) -> Result<Self, Failure> {
        let at = match target {
            Some(target) => Some(target::resolve_in(context, location, target).await?),
            None => None,
        };
        let prefers_archive =
            prefers_archive || matches!(target, Some(RecoveryTarget::Hold { .. }));
        if let Some(point) = restore::choose(context, location, at, prefers_archive).await? {
            return Ok(Self::Point(Box::new(point)));
        }
        let path = catalog::resolve_at(location, at).await?;
        let is_from_directory = catalog::is_directory(location);
        if is_from_directory
            && let Ok(manifest) = BackupFile::find(&path).await?.manifest
            && !manifest.excluded.is_empty()
        {
            let message = format!(
                "{location} has no full backup. To use the newest partial one, {}, name it: {path}",
                manifest.excluded
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        if path != *location {
            context.say(&format!("using {path}"));
        }
        Ok(Self::Backup(ChosenBackup { is_from_directory, path }))
    }

    /// [`Self::choose`] for `restore plan` and `restore run`, where `--to` prefers an archive.
    pub(crate) async fn choose_for(context: &Context, from: &RestoreFrom) -> Result<Self, Failure> {
        let chosen = Self::choose(context, &from.source, from.at.as_ref(), from.to.is_some()).await;
        match chosen {
            Err(failure) => Err(tree_restore::advise(context, &from.source, failure).await),
            chosen => chosen,
        }
    }

    /// Asks whether to continue if the archive ends before the target.
    pub(crate) fn confirm_shortfall(&self, context: &Context) -> Result<(), Failure> {
        match self {
            Self::Point(point) => point.confirm_shortfall(context),
            Self::Backup(_) => Ok(()),
        }
    }

    /// Reads as much as is needed to describe the source.
    #[crate::boxed(?Send)]
    pub async fn open(self, context: &Context) -> Result<RestoreSource<BackupInput>, Failure> {
        Ok(match self {
            Self::Point(point) => RestoreSource::Point(point),
            Self::Backup(backup) => RestoreSource::Backup(backup.open(context).await?),
        })
    }

    /// Writes the database to a temporary directory.
    pub(crate) async fn fetch(self, context: &Context) -> Result<FetchedDatabase, Failure> {
        self.open(context).await?.write_temporary(context).await
    }

    /// `restore run --to`.
    pub(crate) async fn write_file(
        self,
        context: &Context,
        to: &Path,
        checks: bool,
    ) -> Result<(), Failure> {
        match self.open(context).await? {
            RestoreSource::Point(point) => point.write_file(context, to, checks).await,
            RestoreSource::Backup(input) => file::from_backup(context, input, to, checks).await,
        }
    }
}

impl RestoreSource<BackupInput> {
    /// The name of the source in messages.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Point(point) => point.name(),
            Self::Backup(input) => input.name.clone(),
        }
    }

    /// The arguments with which another command names this source.
    pub(crate) fn arguments(&self) -> Vec<String> {
        match self {
            Self::Point(point) => point.arguments(),
            Self::Backup(input) if input.name == "standard input" => vec!["-".to_owned()],
            Self::Backup(input) => vec![input.name.clone()],
        }
    }

    /// The source's name, time, age and size, for a confirmation prompt.
    pub(crate) fn described(&self) -> String {
        match self {
            Self::Point(point) => point.described(),
            Self::Backup(input) => input.described(),
        }
    }

    /// The position of the source in its cluster's log, if known.
    pub(crate) fn position(&self) -> Option<LogPosition> {
        match self {
            Self::Point(point) => point.position(),
            Self::Backup(input) => input.position.clone(),
        }
    }

    /// Whether the source stores the directories of applications; `None` if only a download can tell.
    pub(crate) fn stores_directories(&self) -> Option<bool> {
        match self {
            Self::Point(_) => None,
            Self::Backup(input) => Some(input.stores_directories),
        }
    }

    /// Writes the database to a temporary directory.
    #[crate::boxed(?Send)]
    pub async fn write_temporary(self, context: &Context) -> Result<FetchedDatabase, Failure> {
        let (name, description) = (self.name(), self.described());
        let (directory, path) = match self {
            Self::Point(point) => point.fetch(context).await?,
            Self::Backup(input) => {
                // Even a plain file is copied: only that read notices a program that writes to it.
                let directory = scratch()?;
                let path = directory.path().join("database");
                let progress = Progress::begin("copying", input.length, context.progress());
                let mut reader = WithProgress { inner: input.reader, progress };
                let writing = in_thread(move |_| {
                    write_database(&input.name, input.kind, &mut reader, &path).map(|()| path)
                });
                (directory, writing.await??)
            }
        };
        Ok(FetchedDatabase { name, description, path, directory })
    }
}

impl ChosenBackup {
    /// Reads the backup's metadata.
    pub(crate) async fn file(&self) -> Result<BackupFile, Failure> {
        BackupFile::find(&self.path).await
    }

    /// Opens the backup. If the newest backup of a directory is damaged, the error names the previous one.
    pub(crate) async fn open(&self, context: &Context) -> Result<BackupInput, Failure> {
        match BackupInput::open(context, &self.path).await {
            Err(failure) if self.is_from_directory => {
                Err(self.file().await?.with_advice(failure).await)
            }
            opened => opened,
        }
    }
}
