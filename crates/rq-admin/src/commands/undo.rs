//! Keeps the current database before a restore replaces it, so that every restore can be undone.

use std::{env, fs::DirBuilder, os::unix::fs::DirBuilderExt as _, path::PathBuf, time::Duration};

use rq_api::{params::Params, status::friendly_bytes};
use rq_archive::At;
use rq_client::{Client, Request, StatusCode};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{Danger, warn},
};

use super::{
    archive::{
        compare::hold_point,
        store::{list, reachable_url, with},
    },
    backup::save_unchecked,
};
use crate::{
    Context,
    backup::catalog,
    cli::ArchiveUrl,
    cluster::{Cluster, MemberStatus},
    signals::unless_stopped,
};

/// How long the archive may take to catch up, before a backup is taken instead.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(15);

/// Where the current database can be kept.
pub(super) struct UndoPlan {
    /// The archive that the cluster writes, and the cluster's ID.
    archive: Option<(String, String)>,
    /// The directory for a backup, or why there is none.
    directory: Result<PathBuf, String>,
}

impl UndoPlan {
    /// Plans by the leader's status. Nothing is written.
    pub(super) fn new(context: &Context, cluster: &Cluster) -> Self {
        let leader = cluster.leader().and_then(|leader| leader.state.as_ref().ok());
        let archive = |state: &MemberStatus| {
            let archive = state.archive.as_ref().filter(|archive| !archive.is_failing)?;
            Some((
                reachable_url(context, &archive.url),
                state.document["store"]["cluster_id"].as_str()?.to_owned(),
            ))
        };
        Self {
            archive: leader.and_then(archive),
            directory: directory(leader.map_or(0, |state| state.database_bytes)),
        }
    }

    /// A sentence for the confirmation.
    pub(super) fn describe(&self) -> String {
        match (&self.archive, &self.directory) {
            (Some(_), _) => "The current data is first kept as a restore point".to_owned(),
            (None, Ok(directory)) => {
                format!("The current data is first backed up to {}", directory.display())
            }
            (None, Err(reason)) => cannot_undo(reason),
        }
    }

    /// Keeps the current database, and returns the command that restores it, or only these `tables`. If that fails
    /// unexpectedly, an interactive user is asked again.
    ///
    /// # Errors
    /// The user has interrupted the command, or does not want to continue without a way back.
    pub(super) async fn execute(
        self,
        context: &Context,
        client: &Client,
        danger: &Danger,
        tables: &[&str],
    ) -> Result<Option<String>, Failure> {
        let tables: Vec<_> = tables.iter().flat_map(|table| ["--table", table]).collect();
        let was_promised = self.is_possible();
        match self.keep(context, client, &["restore", "run"], &tables).await {
            Ok(undo) => Ok(Some(undo)),
            Err(failure) if failure.exit.is_signal() => Err(failure),
            Err(failure) => {
                warn(&cannot_undo(&failure.message));
                if was_promised {
                    context.consent.ask("This replaces the data permanently", danger)?;
                }
                Ok(None)
            }
        }
    }

    /// Whether [`Self::describe`] promises to keep the current database.
    pub(super) fn is_possible(&self) -> bool {
        self.archive.is_some() || self.directory.is_ok()
    }

    /// Keeps the current database, and returns a command that has these words `before` and `after` its location.
    ///
    /// # Errors
    /// Neither a restore point nor a backup could be kept, or a signal has arrived.
    pub(super) async fn keep(
        self,
        context: &Context,
        client: &Client,
        before: &[&str],
        after: &[&str],
    ) -> Result<String, Failure> {
        let command = |source: &[&str]| {
            let undo = context.command(&[before, source, after].concat());
            // `--quiet` hides the final report, but the way back must reach a script's log.
            if context.global.quiet {
                context.say_despite_quiet(&format!("To undo: {undo}"));
            }
            undo
        };
        if let Some((url, cluster)) = &self.archive {
            let keeping = Box::pin(keep_restore_point(context, client, url, cluster));
            match unless_stopped(keeping, "nothing was changed").await {
                Ok(txid) => return Ok(command(&[url, "--at", &format!("tx{txid}")])),
                Err(failure) if failure.exit.is_signal() => return Err(failure),
                Err(failure) => {
                    context.say(&format!("no restore point was kept: {}", failure.message));
                }
            }
        }
        let directory = self.directory.map_err(|reason| Failure::new(Exit::Failed, reason))?;
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&directory);
        created.map_err(|error| catalog::unreadable(directory.display(), &error))?;
        let path = save_unchecked(context, client, directory).await?.display().to_string();
        context.say_despite_quiet(&format!("the current data is kept in {path}"));
        Ok(command(&[&path]))
    }
}

fn cannot_undo(reason: &str) -> String {
    format!("This CANNOT BE UNDONE, because the current data cannot be backed up: {reason}")
}

/// The directory for a backup of this size.
fn directory(bytes: u64) -> Result<PathBuf, String> {
    let variable = |name| env::var_os(name).filter(|it| !it.is_empty()).map(PathBuf::from);
    let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
    let directory = state.ok_or("neither XDG_STATE_HOME nor HOME is set")?.join("rq/undo");
    let disk = directory.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
    // A node may share the disk, and needs space for the restore.
    if disk.is_some_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) / 2 < bytes) {
        return Err(format!(
            "{} would take more than half of the free space in {}; set XDG_STATE_HOME to another disk",
            friendly_bytes(bytes),
            directory.display()
        ));
    }
    Ok(directory)
}

/// Waits until every write so far is archived, checks that this user can read that point, and holds it.
async fn keep_restore_point(
    context: &Context,
    client: &Client,
    url: &str,
    cluster: &str,
) -> Result<u64, Failure> {
    let params = Params { archived: Some(ARCHIVE_TIMEOUT.into()), ..Params::default() };
    let target = format!("{}?{}", rq_api::paths::EXECUTE, params.encode());
    let response = client
        .send(Request::post(target, r#"["SELECT 1"]"#.to_owned().into()))
        .await?
        .accept()
        .await?;
    if response.status() != StatusCode::OK
        || response.headers().contains_key(rq_api::headers::ERROR)
    {
        return Err(Failure::new(Exit::NotReady, "the archive has not caught up with the cluster"));
    }
    let catalog = list(context, &ArchiveUrl { url: Some(url.to_owned()) }).await?;
    let txid = catalog.highest();
    if catalog
        .head
        .as_ref()
        .and_then(|head| head.position(txid))
        .is_none_or(|it| it.cluster != cluster)
    {
        return Err(Failure::new(
            Exit::NotFound,
            format!("on this machine, {url} is not the cluster's archive"),
        ));
    }
    with(&catalog, move |catalog| {
        catalog.plan(At::Txid(txid)).and_then(|plan| catalog.check_keys(&plan))
    })
    .await?;
    context.say_despite_quiet(&format!(
        "the current data is kept as {}",
        hold_point(&catalog, "restore", txid).await?
    ));
    Ok(txid)
}
