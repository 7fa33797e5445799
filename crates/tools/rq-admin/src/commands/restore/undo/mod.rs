//! Keeps the current database before a restore replaces it, so that every restore can be undone.

mod directory;
mod hold;

use std::time::Duration;

use rq_api::params::Params;
use rq_archive::At;
use rq_client::{Client, Request, StatusCode};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{Danger, warn},
};

use self::{
    directory::{NoDirectory, UndoDirectory},
    hold::WriteHold,
};
use crate::{
    Context,
    backup::catalog,
    cli::ArchiveUrl,
    cluster::{Cluster, MemberStatus},
    commands::{
        archive::{
            compare::hold_point,
            store::{is_missing_directory, list, reachable_url, with},
        },
        backup::save_unchecked,
    },
    signals::unless_stopped,
};

/// How long the archive may take to catch up, before a backup is taken instead.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(15);
/// How often the current data is kept, if a write or a failover interrupts the hold.
const KEEP_ATTEMPTS: usize = 3;
/// The caveat for clusters that cannot hold writes.
const WITHOUT_HOLD: &str = "Stop the clients first: the undo lacks what they write during the restore, unless all nodes run rq 0.5.0 or later";
/// The ending of a confirmation that also covers a failure to keep the current data.
const WITHOUT_UNDO: &str = "-without-undo";

/// The data that a restore has kept. Writes are blocked until [`Self::release`].
#[derive(Default)]
pub(crate) struct KeptData {
    /// The command that restores the data.
    undo: Option<String>,
    /// The condition for the load.
    pub(crate) mark: Option<u64>,
    hold: Option<WriteHold>,
}

impl KeptData {
    /// Lets writes continue, and returns the command that undoes the restore.
    pub(crate) async fn release(self) -> Option<String> {
        if let Some(hold) = self.hold {
            hold.release().await;
        }
        self.undo
    }
}

/// Where the current database can be kept.
pub struct UndoPlan {
    /// The archive that the cluster writes, and the cluster's ID.
    archive: Option<(String, String)>,
    /// The directory for a backup, or why there is none.
    directory: Result<UndoDirectory, NoDirectory>,
    can_hold: bool,
    /// Whether the caller has waited until the archive has every write.
    pub is_archived: bool,
}

impl UndoPlan {
    /// Plans by the leader's status. Nothing is written.
    pub fn new(context: &Context, cluster: &Cluster) -> Self {
        let leader = cluster.leader().and_then(|leader| leader.state.as_ref().ok());
        let archive = |state: &MemberStatus| {
            let archive = state.archive.as_ref().filter(|archive| !archive.is_failing)?;
            let url = reachable_url(context, &archive.url);
            let cluster = state.document["store"]["cluster_id"].as_str()?.to_owned();
            (!is_missing_directory(&url)).then_some((url, cluster))
        };
        Self {
            archive: leader.and_then(archive),
            directory: UndoDirectory::find(leader.map_or(0, |state| state.database_bytes)),
            can_hold: hold::is_supported(cluster),
            is_archived: false,
        }
    }

    /// Whether the current data is kept as a restore point, if that is possible.
    pub fn has_archive(&self) -> bool {
        self.archive.is_some()
    }

    /// A sentence for the confirmation.
    pub fn describe(&self) -> String {
        match (&self.archive, &self.directory) {
            (Some(_), _) => "The current data is first kept as a restore point".to_owned(),
            (None, Ok(UndoDirectory { path, is_temporary })) => {
                let caveat = if *is_temporary {
                    ", which is temporary (set XDG_STATE_HOME for a lasting place)"
                } else {
                    ""
                };
                format!("The current data is first backed up to {}{caveat}", path.display())
            }
            (None, Err(problem)) => cannot_undo(&problem.reason),
        }
    }

    /// Like [`Self::describe`], for a restore during which clients keep running.
    pub(crate) fn describe_with_writes(&self) -> String {
        match (self.is_possible(), self.can_hold) {
            (true, true) => format!("{}. Writes wait until the restore ends", self.describe()),
            (true, false) => format!("{}. {WITHOUT_HOLD}", self.describe()),
            (false, _) => self.describe(),
        }
    }

    /// The requests that a dry run shows for a load to `path`, which keeps the current data if it `replaces` any.
    pub(crate) fn requests(&self, path: &str, replaces: bool) -> Vec<String> {
        if !(replaces && self.can_hold && self.is_possible()) {
            return vec![format!("POST {path}")];
        }
        let hold = format!("POST {}?id=ID", rq_api::paths::HOLD);
        vec![hold.clone(), format!("POST {path}?unless_changed=MARK"), format!("{hold}&release")]
    }

    /// Extends a confirmation by the name that [`Self::execute`] asks for if the current data cannot be kept.
    pub(crate) fn danger(mut danger: Danger) -> Danger {
        if let Danger::SevereAnyOf { name, aliases } = &mut danger {
            aliases.push(format!("{name}{WITHOUT_UNDO}"));
        }
        danger
    }

    /// Blocks writes, and keeps the current database. The undo restores only these `tables`, if there are any.
    ///
    /// # Errors
    /// The user has interrupted the command, or has not agreed to continue without a way back.
    pub(crate) async fn execute(
        self,
        context: &Context,
        client: &Client,
        danger: &Danger,
        tables: &[&str],
    ) -> Result<KeptData, Failure> {
        if !self.is_possible() {
            warn(&self.describe());
            return Ok(KeptData::default());
        }
        let tables: Vec<_> = tables.iter().flat_map(|table| ["--table", table]).collect();
        let mut kept =
            KeptData { hold: self.can_hold.then(|| WriteHold::new(client)), ..KeptData::default() };
        let keeping = Box::pin(self.keep_all_writes(context, client, &tables, &mut kept));
        let result = unless_stopped(keeping, "nothing was changed").await;
        if matches!(result, Ok(None)) {
            return Ok(kept);
        }
        kept.release().await;
        if let Some(failure) = result? {
            confirm_without_undo(context, danger, failure)?;
        }
        Ok(KeptData::default())
    }

    /// Fills `kept`, or returns why the data cannot be kept.
    ///
    /// # Errors
    /// Writes cannot be held, so a load would fail too.
    async fn keep_all_writes(
        &self,
        context: &Context,
        client: &Client,
        tables: &[&str],
        kept: &mut KeptData,
    ) -> Result<Option<Failure>, Failure> {
        if let Some(hold) = &kept.hold {
            kept.mark = hold.mark().await?;
        }
        let hold = kept.hold.as_ref().filter(|_| kept.mark.is_some());
        for _ in 0..KEEP_ATTEMPTS {
            let source = match self.save(context, client, hold).await {
                Ok(source) => source,
                Err(failure) => return Ok(Some(failure)),
            };
            let before = kept.mark;
            match hold {
                Some(hold) => kept.mark = hold.mark().await?,
                None => context.say(WITHOUT_HOLD),
            }
            if kept.mark == before {
                kept.undo = Some(undo_command(context, &["restore", "run"], &source, tables));
                return Ok(None);
            }
            context.say("the hold on writes was interrupted; keeping the current data again");
        }
        let message = "nothing was changed, because the hold on writes was interrupted repeatedly; see rqctl status";
        Err(Failure::new(Exit::NotReady, message))
    }

    /// Why the current data cannot be kept, if choosing a writable directory is all that it takes.
    pub fn unwritable(&self) -> Option<&str> {
        let problem = self.directory.as_ref().err()?;
        (self.archive.is_none() && !problem.is_full).then_some(&problem.reason)
    }

    /// Whether [`Self::describe`] promises to keep the current database.
    pub fn is_possible(&self) -> bool {
        self.archive.is_some() || self.directory.is_ok()
    }

    /// Keeps the current database, and returns `command` with its location. The caller has stopped the writer.
    ///
    /// # Errors
    /// Neither a restore point nor a backup could be kept, or a signal has arrived.
    pub async fn keep(
        self,
        context: &Context,
        client: &Client,
        command: &[&str],
    ) -> Result<String, Failure> {
        Ok(undo_command(context, command, &self.save(context, client, None).await?, &[]))
    }

    /// Keeps a restore point or a backup, and returns the arguments that name it.
    async fn save(
        &self,
        context: &Context,
        client: &Client,
        hold: Option<&WriteHold>,
    ) -> Result<Vec<String>, Failure> {
        if let Some((url, cluster)) = &self.archive {
            let keeping = Box::pin(async {
                if !self.is_archived {
                    await_archive(client, hold).await?;
                }
                keep_restore_point(context, url, cluster).await
            });
            match unless_stopped(keeping, "nothing was changed").await {
                Ok(txid) => return Ok(vec![url.clone(), "--at".to_owned(), format!("tx{txid}")]),
                Err(failure) if failure.exit.is_signal() => return Err(failure),
                Err(failure) => {
                    context.say(&format!("no restore point was kept: {}", failure.message));
                }
            }
        }
        let directory = self
            .directory
            .as_ref()
            .map_err(|problem| Failure::new(Exit::Failed, problem.reason.clone()))?;
        directory
            .create()
            .map_err(|error| catalog::unreadable(directory.path.display(), &error))?;
        let path =
            save_unchecked(context, client, directory.path.clone()).await?.display().to_string();
        context.say_despite_quiet(&format!("the current data is kept in {path}"));
        Ok(vec![path])
    }
}

fn cannot_undo(reason: &str) -> String {
    format!("This CANNOT BE UNDONE, because the current data cannot be backed up: {reason}")
}

/// Builds the command that restores `source`.
fn undo_command(context: &Context, command: &[&str], source: &[String], flags: &[&str]) -> String {
    let source: Vec<_> = source.iter().map(String::as_str).collect();
    let undo = context.command(&[command, &source, flags].concat());
    // `--quiet` hides the final report, but the way back must reach a script's log.
    if context.global.quiet {
        context.say_despite_quiet(&format!("To undo: {undo}"));
    }
    undo
}

/// Asks again after a promise to keep the current data was broken. The first confirmation does not cover that, except
/// for a user who may load but may not take backups.
fn confirm_without_undo(
    context: &Context,
    danger: &Danger,
    failure: Failure,
) -> Result<(), Failure> {
    if failure.exit.is_signal() {
        return Err(failure);
    }
    if let (Danger::SevereAnyOf { name, .. }, Some(typed)) = (danger, &context.consent.confirm)
        && failure.exit != Exit::Unauthorized
        && !typed.ends_with(WITHOUT_UNDO)
    {
        let message = format!(
            "nothing was restored, because the current data could not be kept: {}; correct that, or discard the data with {}",
            failure.message,
            crate::command_line(&[format!("--confirm={name}{WITHOUT_UNDO}")])
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    warn(&cannot_undo(&failure.message));
    context.consent.ask("This replaces the data permanently", danger)
}

/// Waits until every write so far is archived.
async fn await_archive(client: &Client, hold: Option<&WriteHold>) -> Result<(), Failure> {
    let params = Params { archived: Some(ARCHIVE_TIMEOUT.into()), ..Params::default() };
    let request = match hold {
        Some(hold) => {
            Request::post(format!("{}&{}", hold.target, params.encode()), String::new().into())
        }
        None => Request::post(
            format!("{}?{}", rq_api::paths::EXECUTE, params.encode()),
            r#"["SELECT 1"]"#.to_owned().into(),
        ),
    };
    let response = client.send(request).await?.accept().await?;
    if response.status() != StatusCode::OK
        || response.headers().contains_key(rq_api::headers::ERROR)
    {
        return Err(Failure::new(Exit::NotReady, "the archive has not caught up with the cluster"));
    }
    Ok(())
}

/// Checks that this user can read the newest restore point, and holds that point.
async fn keep_restore_point(context: &Context, url: &str, cluster: &str) -> Result<u64, Failure> {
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
