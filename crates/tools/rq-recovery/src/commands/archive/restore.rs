//! `restore plan`, `restore run` and `backup drill` with an archive as their source.

use std::{
    env, fs,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use rq_api::status::friendly_bytes;
use rq_archive::{At, Catalog, Plan};
use rq_blob::encryption::Identities;
use rq_command::{Context, Location, files};
use rq_health::{Cluster, history::LogPosition};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    progress::Progress,
    report::Report,
    terminal::{Consent, Danger},
};
use serde_json::json;

use super::store::{amount, find_catalog, location, open_at, with};
use crate::{
    backup::{
        catalog::{self, BackupFile},
        input::{BackupInput, describe_source},
        integrity::{check_integrity, scratch},
        leftovers::ScratchDirectory,
    },
    commands::restore::file,
};

/// The restore point to use, with its archive.
pub struct ChosenPoint {
    /// The archive's location, with its parameters.
    url: String,
    catalog: Catalog,
    plan: Plan,
    /// Whether the archive ends before the target, although its cluster has later writes.
    falls_short: bool,
}

/// Finds the restore point if the source is an archive; `None` for a backup or a directory of backups. If a directory
/// has both, the newer one is used, unless `prefers_archive` is set.
pub(crate) async fn choose(
    context: &Context,
    source: &Location,
    at: Option<At>,
    prefers_archive: bool,
) -> Result<Option<ChosenPoint>, Failure> {
    if !catalog::may_be_archive(source) {
        return Ok(None);
    }
    let url = &source.to_string();
    // An invalid identity file must not look like a missing archive below.
    context.identities()?;
    let copy = match async { BackupFile::find(&catalog::resolve_quietly(source, at).await?).await }
        .await
    {
        Ok(_) if !catalog::is_directory(source) => return Ok(None),
        Ok(copy) => (!prefers_archive).then_some(copy),
        Err(Failure {
            exit: Exit::NotFound | Exit::Usage | Exit::Invalid | Exit::Refused, ..
        }) => None,
        Err(failure) => return Err(failure),
    };
    let finding =
        async { find_catalog(&open_at(context, &location(context, Some(url)).await?)?).await };
    let mut catalog = match finding.await {
        Ok(Some(catalog)) => catalog,
        Ok(None) | Err(Failure { exit: Exit::NotFound | Exit::Usage, .. }) => return Ok(None),
        Err(_) if copy.is_some() => return Ok(None),
        Err(failure) => return Err(failure),
    };
    let shortfall =
        Box::pin(super::shortfall::find(context, &mut catalog, at.unwrap_or_default())).await?;
    let plan = with(&catalog, move |catalog| catalog.plan(at.unwrap_or_default())).await;
    if let Some(copy) = copy {
        let is_newer = plan.as_ref().is_ok_and(|plan| plan.point.time >= copy.time());
        if let Ok(plan) = &plan
            && !is_newer
            && copy.is_undated()
        {
            let message = format!(
                "{url} contains both an archive and {}, which is dated only by its modification \
                 time; name that file, or choose the archive with --at tx{}",
                copy.path, plan.point.txid
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        let newer = if is_newer { "the archive" } else { &copy.path.to_string() };
        rq_terminal::terminal::warn(&format!(
            "{url} contains both an archive and backups; using {newer}, which is newer"
        ));
        if !is_newer {
            return Ok(None);
        }
    }
    let plan = plan?;
    if !prefers_archive {
        check_cold_backups(source, at.unwrap_or_default(), plan.point.time).await?;
    }
    let chosen = plan.clone();
    let checking = with(&catalog, move |catalog| match at {
        None => catalog.restore_objection(&chosen),
        Some(_) => catalog.check_keys(&chosen).map(|()| None),
    });
    if let Some(objection) = checking.await? {
        return Err(Failure::new(
            Exit::Refused,
            format!("{url}: {objection}. Choose one with --at"),
        ));
    }
    warn_about_later_files(source, plan.point.time, at.unwrap_or_default()).await;
    plan.warning().inspect(|warning| rq_terminal::terminal::warn(warning));
    let falls_short = shortfall.inspect(|warning| rq_terminal::terminal::warn(warning)).is_some();
    Ok(Some(ChosenPoint { url: url.to_owned(), catalog, plan, falls_short }))
}

/// Warns about files beside the archive that are newer than the restore point.
async fn warn_about_later_files(source: &Location, point: Timestamp, at: At) {
    match at {
        At::Latest => catalog::warn_about_files_after_point(source, point, None).await,
        At::Time(at) => catalog::warn_about_files_after_point(source, point, Some(at)).await,
        // The user has named the restore point.
        At::Index(_) | At::Txid(_) => {}
    }
}

/// Checks that a restore point from `time` does not take the place of a later backup in cold storage.
async fn check_cold_backups(source: &Location, at: At, time: Timestamp) -> Result<(), Failure> {
    let limit = match at {
        At::Latest => Timestamp::MAX,
        At::Time(limit) => limit,
        At::Index(_) | At::Txid(_) => return Ok(()),
    };
    let listed = async { catalog::list(&catalog::Directory::of(source)?).await };
    let mut backups = Box::pin(listed).await.unwrap_or_default();
    backups.retain(|backup| backup.time() <= limit);
    catalog::check_cold(&backups, time)
}

impl ChosenPoint {
    /// Asks whether to restore an older state than the user has named. `--confirm` does not answer that question.
    pub(crate) fn confirm_shortfall(&self, context: &Context) -> Result<(), Failure> {
        if !self.falls_short || context.global.dry_run {
            return Ok(());
        }
        let change = format!("This uses {}, which may lack writes from before --at", self.name());
        Consent { confirm: None, ..context.consent }.ask(&change, &Danger::Moderate)
    }

    /// The archive and the txid, if this is the newest point of the archive that the cluster is configured to continue.
    pub(crate) fn awaited_by(&self, cluster: &Cluster) -> Option<(Catalog, u64)> {
        let foreign = cluster.leader_details()?.foreign_archive()?;
        (self.position().as_ref() == Some(foreign))
            .then(|| (self.catalog.clone(), self.plan.point.txid))
    }

    /// The time of the point.
    pub(crate) fn time(&self) -> Timestamp {
        self.plan.point.time
    }

    /// Its name in messages.
    pub(crate) fn name(&self) -> String {
        format!("tx{} in {}", self.plan.point.txid, self.catalog.archive)
    }

    /// The arguments with which another command names this point.
    pub(crate) fn arguments(&self) -> Vec<String> {
        vec![self.url.clone(), "--at".to_owned(), format!("tx{}", self.plan.point.txid)]
    }

    fn describe_download(&self) -> String {
        let Plan { point, files, .. } = &self.plan;
        let (age, size) =
            (catalog::age(point.time, catalog::now()), friendly_bytes(point.database_bytes));
        format!("{point}, {age} old: a database of {size} from {}", amount(files))
    }

    /// The part of `restore plan` that describes the point and its download.
    pub(crate) async fn plan(&self) -> Result<Report, Failure> {
        let plan = self.plan.clone();
        let seconds =
            with(&self.catalog, move |catalog| catalog.estimate(&plan)).await?.as_secs() + 1;
        let (Plan { point, files, gap_until }, url) =
            (&self.plan, self.catalog.archive.to_string());
        let text = format!(
            "{}\nThe download takes about {seconds} s, plus time to write and check the file. To restore this \
             point, use --at tx{}\n",
            self.describe_download(),
            point.txid
        );
        let data = json!({
            "kind": "archive", "url": url, "point": point, "files": files, "bytes": self.plan.bytes(), "seconds": seconds,
            "gap_until": gap_until,
        });
        Ok(Report { data, names: files.iter().map(|file| file.name.clone()).collect(), text })
    }

    /// The point's name, time, age and size, for a confirmation prompt.
    pub(crate) fn described(&self) -> String {
        let point = &self.plan.point;
        describe_source(&self.name(), Some(point.time), Some(point.database_bytes))
    }

    /// The position of the point in its cluster's log, if known.
    pub(crate) fn position(&self) -> Option<LogPosition> {
        super::compare::position(&self.catalog, self.plan.point.txid)
            .filter(|position| position.index > 0)
    }

    /// Restores the point into a temporary directory named after it, so that an interrupted run can resume.
    pub(crate) async fn fetch_resuming(&self, context: &Context) -> Result<BackupInput, Failure> {
        let (txid, time) = (self.plan.point.txid, self.plan.point.time.as_millisecond());
        let folder = env::temp_dir().join(format!("rqctl-tx{txid}-{time}"));
        drop(fs::DirBuilder::new().mode(0o700).create(&folder));
        // The name is predictable, so check that the directory is ours and private.
        let is_private = fs::symlink_metadata(&folder).is_ok_and(|found| {
            found.is_dir()
                && found.mode() & 0o777 == 0o700
                && found.uid() == rustix::process::geteuid().as_raw()
        });
        if !is_private {
            return open_temporary(&self.fetch(context).await?.1);
        }
        let file = folder.join("database");
        // A run that was killed may have left the file.
        drop(fs::remove_file(&file));
        let restored = unless_stopped(self.restore(context, &file)).await;
        let source = restored.and_then(|()| open_temporary(&file));
        // An open file stays readable after it is unlinked.
        drop(fs::remove_file(&file));
        if fs::remove_dir(&folder).is_err() && source.is_err() {
            let folder = folder.display();
            rq_terminal::terminal::warn(&format!(
                "{folder} holds the partial download: run the command again with --at tx{txid} to resume, or remove it"
            ));
        }
        source
    }

    /// Restores the point into a temporary directory.
    pub(crate) async fn fetch(
        &self,
        context: &Context,
    ) -> Result<(ScratchDirectory, PathBuf), Failure> {
        let folder = scratch()?;
        let file = folder.path().join("database");
        self.restore(context, &file).await?;
        Ok((folder, file))
    }

    /// `restore run --to`.
    pub(crate) async fn write_file(
        &self,
        context: &Context,
        to: &Path,
        checks: bool,
    ) -> Result<(), Failure> {
        let name = to.display().to_string();
        file::check_target(to)?;
        let change = format!("This writes {name} with {}", self.describe_download());
        if !context.agree(&change, None, &[])? {
            return Ok(());
        }
        context.say(&self.describe_download());
        file::remove_if_empty(to);
        let rest = format!("to resume, run the command again with --at tx{}", self.plan.point.txid);
        interruption::set_remainder(rest);
        self.restore(context, to).await?;
        if checks {
            interruption::set_remainder(format!(
                "{name} was restored as it was archived, but was not checked"
            ));
            let checked = check_integrity(to, context.progress()).await;
            checked.map_err(|failure| Failure {
                message: format!("{name} was restored as it was archived, but {}", failure.message),
                ..failure
            })?;
        }
        file::report(context, to, checks, ("point", &json!(self.plan.point)))
    }

    async fn restore(&self, context: &Context, to: &Path) -> Result<(), Failure> {
        let (txid, to) = (self.plan.point.txid, to.to_owned());
        let mut progress = Progress::begin("fetching", Some(self.plan.bytes()), context.progress());
        let restoring = with(&self.catalog, move |catalog| {
            catalog.restore_new(txid, &to, &mut |bytes| progress.add(bytes))?;
            Ok(catalog.damaged.clone())
        });
        for (name, reason) in restoring.await? {
            rq_terminal::terminal::warn(&format!(
                "{name} is damaged ({reason}); its contents were restored from other files"
            ));
        }
        Ok(())
    }
}

/// Opens a restored file that is about to be unlinked.
fn open_temporary(path: &Path) -> Result<BackupInput, Failure> {
    let file = fs::File::open(path).map_err(|error| files::unreadable(path.display(), &error))?;
    BackupInput::examine(&path.into(), Some(file), || Ok(Identities::default()))
}
