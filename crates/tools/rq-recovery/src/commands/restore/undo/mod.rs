//! Keeps the current database before a restore replaces it, so that every restore can be undone.

mod directory;
mod hold;
mod saved;

use std::time::Duration;

use rq_api::{params::Params, results::Cell};
use rq_archive::At;
use rq_client::{Client, Request, Statement, StatusCode};
use rq_command::{Context, Location, files, survey::wait_for_long_write};
use rq_health::{Cluster, MemberStatus};
use rq_terminal::{
    failure::{Exit, Failure},
    results::first_rows,
    status_line::Phase,
    terminal::{Danger, warn},
};

pub use self::saved::SavedData;
pub(crate) use self::saved::with_undo;
use self::{
    directory::{NoDirectory, UndoDirectory},
    hold::WriteHold,
    saved::SavedPlace,
};
use super::orphans::table_flag;
use crate::{
    backup::encryptor::undo_recipients,
    cli::ArchiveUrl,
    commands::{
        archive::{
            compare::hold_point,
            store::{is_missing_directory, list, reachable_url, with},
        },
        backup::{save_tables, save_unchecked},
    },
};

/// How long the archive may take to catch up, before a backup is taken instead.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(15);
/// How often the current data is kept, if a write or a failover interrupts the hold.
const KEEP_ATTEMPTS: usize = 3;
/// The space that a directory must have for a dump of tables, whose size is not known in advance.
const TABLES_BYTES_MIN: u64 = 1 << 20;
/// Dumping and test-restoring a byte takes about this many times as long as copying it.
const DUMP_COST_FACTOR: u64 = 10;
/// Tables up to this size are always saved alone.
const SMALL_TABLES_BYTES: u64 = 1 << 20;
/// The caveat for clusters that cannot hold writes.
const WITHOUT_HOLD: &str = "Stop the clients first: the undo lacks what they write during the restore, because rqlite cannot hold writes";
/// The ending of a confirmation that also covers a failure to keep the current data.
const WITHOUT_UNDO: &str = "-without-undo";

/// The condition of a replacement, and the data that was kept for it. Writes are blocked until [`Self::conclude`].
pub(crate) struct KeptData {
    // Fields are dropped in this order, so writes continue before the data is removed.
    hold: Option<WriteHold>,
    saved: Option<SavedData>,
    /// The condition for the load; `None` only if the cluster does not support one.
    pub(crate) mark: Option<u64>,
}

impl KeptData {
    /// Lets writes continue after the attempt to replace the data. See [`SavedData::conclude`] for the result.
    pub(crate) async fn conclude(
        mut self,
        context: &Context,
        replaced: Result<(), Failure>,
    ) -> Result<Option<String>, Failure> {
        self.release().await;
        SavedData::conclude(self.saved, context, replaced).await
    }

    async fn release(&mut self) {
        if let Some(hold) = self.hold.take() {
            hold.release().await;
        }
    }

    async fn discard(&mut self) {
        if let Some(saved) = self.saved.take() {
            saved.discard().await;
        }
    }

    async fn update_mark(&mut self) -> Result<(), Failure> {
        if let Some(hold) = &self.hold {
            self.mark = hold.mark().await?;
        }
        Ok(())
    }
}

/// Why the current data was not kept.
enum KeepError {
    /// Writes cannot be held, so a load would fail too.
    NotHeld(Failure),
    /// Neither a restore point nor a backup could be saved. The user may choose to continue.
    NotSaved(Failure),
}

/// Where the current database can be kept.
pub struct UndoPlan {
    /// The archive that the cluster writes, and the cluster's ID.
    archive: Option<(String, String)>,
    /// The directory for a backup, or why there is none.
    directory: Result<UndoDirectory, NoDirectory>,
    /// The size of the current database.
    database_bytes: u64,
    can_hold: bool,
    /// Whether only the tables that a restore replaces are saved.
    saves_only_tables: bool,
    /// Whether the caller has waited until the archive has every write.
    pub is_archived: bool,
    /// A flag without which the undo would be refused.
    pub(super) undo_flag: Option<&'static str>,
}

impl UndoPlan {
    /// Plans by the leader's status. Nothing is written.
    pub fn new(context: &Context, cluster: &Cluster) -> Self {
        let leader = cluster.leader().and_then(|leader| leader.state.as_ref().ok());
        let archive = |state: &MemberStatus| {
            let archive = state.archive.as_ref().filter(|archive| !archive.is_failing)?;
            let url = reachable_url(context, &archive.url);
            let cluster = state.cluster_id()?.to_owned();
            (!is_missing_directory(&url)).then_some((url, cluster))
        };
        let database_bytes = leader.map_or(0, |state| state.database_bytes);
        Self {
            archive: leader.and_then(archive),
            directory: UndoDirectory::find(database_bytes),
            database_bytes,
            can_hold: !cluster.runs_rqlite(),
            saves_only_tables: false,
            is_archived: false,
            undo_flag: None,
        }
    }

    /// Like [`Self::new`], for a restore of some tables.
    pub(crate) async fn for_tables(
        context: &Context,
        client: &Client,
        cluster: &Cluster,
        tables: &[String],
    ) -> Self {
        let mut plan = Self::new(context, cluster);
        if tables.is_empty() || cluster.runs_rqlite() {
            return plan;
        }
        if plan.directory.as_ref().is_err_and(|problem| problem.is_full) {
            plan.directory = UndoDirectory::find(TABLES_BYTES_MIN);
            plan.saves_only_tables = true;
        } else {
            let limit = (plan.database_bytes / DUMP_COST_FACTOR).max(SMALL_TABLES_BYTES);
            plan.saves_only_tables = plan.has_archive() || !exceeds(client, tables, limit).await;
        }
        plan
    }

    /// Whether the current data is kept as a restore point, if that is possible.
    pub fn has_archive(&self) -> bool {
        self.archive.is_some()
    }

    /// Whether the current data can still be kept while a file of its size is staged. A node may
    /// share the disk of the backup.
    pub(super) fn fits_beside_staged_file(&self) -> bool {
        match (&self.archive, &self.directory) {
            (None, Ok(directory)) => directory.check_space(self.database_bytes / 2 * 3).is_ok(),
            _ => true,
        }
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

    /// Like [`Self::describe`], for a restore during which clients keep running. With
    /// `is_staged`, the file is on the nodes before writes are blocked.
    pub(crate) fn describe_with_writes(&self, is_staged: bool) -> String {
        match (self.is_possible(), self.can_hold) {
            (true, true) if is_staged => {
                format!("{}. Writes wait while it is saved and replaced", self.describe())
            }
            (true, true) => format!("{}. Writes wait until the restore ends", self.describe()),
            (true, false) => format!("{}. {WITHOUT_HOLD}", self.describe()),
            (false, _) => self.describe(),
        }
    }

    /// The requests that a dry run shows for a load to `path`.
    pub(crate) fn requests(&self, path: &str) -> Vec<String> {
        if !self.can_hold {
            return vec![format!("POST {path}")];
        }
        let hold = format!("POST {}?id=ID", rq_api::paths::HOLD);
        vec![hold.clone(), format!("POST {path}?unless_changed=MARK"), format!("{hold}&release")]
    }

    /// Adapts a confirmation: `NAME-without-undo` is always accepted, and is required if the data cannot be kept.
    ///
    /// # Errors
    /// The data cannot be kept, and `--confirm` does not cover that.
    pub fn confirmation(&self, context: &Context, danger: Danger) -> Result<Danger, Failure> {
        let (name, mut aliases) = match danger {
            Danger::Moderate => return Ok(danger),
            Danger::Severe(name) => (name, Vec::new()),
            Danger::SevereAnyOf { name, aliases } => (name, aliases),
        };
        let discarding: Vec<_> =
            aliases.iter().chain([&name]).map(|name| format!("{name}{WITHOUT_UNDO}")).collect();
        if let (None, Err(problem)) = (&self.archive, &self.directory) {
            require_consent_to_discard(context, &name, &problem.reason)?;
            return Ok(Danger::SevereAnyOf {
                name: format!("{name}{WITHOUT_UNDO}"),
                aliases: discarding,
            });
        }
        aliases.extend(discarding);
        Ok(Danger::SevereAnyOf { name, aliases })
    }

    /// Blocks writes, and keeps the current database if there is a `danger`. The undo restores only these `tables`, if
    /// there are any. Whatever the caller has read about the database, it must read again before it sends the load.
    ///
    /// # Errors
    /// Writes cannot be blocked, or the user has not agreed to continue without a way back.
    pub(crate) async fn execute(
        self,
        context: &Context,
        client: &Client,
        danger: Option<&Danger>,
        tables: &[&str],
    ) -> Result<KeptData, Failure> {
        match danger {
            Some(_) if !self.is_possible() => warn(&self.describe()),
            Some(danger) => match self.hold_writes(context, client, Some(tables)).await {
                Ok(kept) => return Ok(kept),
                Err(KeepError::NotHeld(failure)) => return Err(failure),
                Err(KeepError::NotSaved(failure)) => {
                    confirm_without_undo(context, danger, &failure)?;
                }
            },
            None => {}
        }
        let held = self.hold_writes(context, client, None).await;
        held.map_err(|(KeepError::NotHeld(failure) | KeepError::NotSaved(failure))| failure)
    }

    /// Blocks writes, and saves the data if there are `undo_tables`. After an error, neither a hold nor saved data remains.
    async fn hold_writes(
        &self,
        context: &Context,
        client: &Client,
        undo_tables: Option<&[&str]>,
    ) -> Result<KeptData, KeepError> {
        if self.can_hold {
            // The request for the hold would be silent until that write ends, as if the node were down.
            let waiting = wait_for_long_write(client, context.global.timeout);
            Box::pin(waiting).await.map_err(KeepError::NotHeld)?;
        }
        let _phase = Phase::begin("blocking writes");
        let hold = self.can_hold.then(|| WriteHold::new(client));
        let mut kept = KeptData { saved: None, mark: None, hold };
        let keeping = Box::pin(async {
            kept.update_mark().await?;
            Ok(match undo_tables {
                Some(tables) => self.keep_all_writes(context, client, tables, &mut kept).await,
                None => Ok(()),
            })
        });
        let result = keeping.await;
        if let Err(error) = result.map_err(KeepError::NotHeld).flatten() {
            kept.release().await;
            kept.discard().await;
            return Err(error);
        }
        if let Some((hold, mark)) = kept.hold.as_ref().zip(kept.mark) {
            hold.release_when_stale(mark);
        }
        Ok(kept)
    }

    /// Saves the data in `kept`, again if a write slips through the hold.
    async fn keep_all_writes(
        &self,
        context: &Context,
        client: &Client,
        tables: &[&str],
        kept: &mut KeptData,
    ) -> Result<(), KeepError> {
        let mut words: Vec<_> = tables.iter().flat_map(|table| table_flag(table)).collect();
        words.extend(self.undo_flag.map(str::to_owned));
        let flags: Vec<_> = words.iter().map(String::as_str).collect();
        for _ in 0..KEEP_ATTEMPTS {
            let before = kept.mark;
            let hold = kept.hold.as_ref().filter(|_| before.is_some());
            let place =
                self.save(context, client, hold, tables).await.map_err(KeepError::NotSaved)?;
            kept.saved = Some(SavedData::new(context, place, &["restore", "run"], &flags));
            match before {
                Some(_) => kept.update_mark().await.map_err(KeepError::NotHeld)?,
                None => context.say(WITHOUT_HOLD),
            }
            if kept.mark == before {
                return Ok(());
            }
            kept.discard().await;
            context.say("the write freeze was interrupted; keeping the current data again");
        }
        let message = "nothing was changed, because the write freeze was interrupted repeatedly; see rqctl status";
        Err(KeepError::NotHeld(Failure::new(Exit::NotReady, message)))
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

    /// Keeps the current database, for an undo by `command`. The caller has stopped the writer.
    ///
    /// # Errors
    /// Neither a restore point nor a backup could be kept.
    #[crate::boxed(?Send)]
    pub async fn keep(
        self,
        context: &Context,
        client: &Client,
        command: &[&str],
    ) -> Result<SavedData, Failure> {
        Ok(SavedData::new(context, self.save(context, client, None, &[]).await?, command, &[]))
    }

    /// Keeps a restore point or a backup, which has at least `tables` if there are any.
    async fn save(
        &self,
        context: &Context,
        client: &Client,
        hold: Option<&WriteHold>,
        tables: &[&str],
    ) -> Result<SavedPlace, Failure> {
        let _phase = Phase::begin("saving the current data");
        if let Some((url, cluster)) = &self.archive {
            let keeping = Box::pin(async {
                if !self.is_archived {
                    await_archive(client, hold).await?;
                }
                keep_restore_point(context, url, cluster).await
            });
            match keeping.await {
                Ok(place) => return Ok(place),
                Err(failure) => {
                    context.say(&format!("no restore point was kept: {}", failure.message));
                }
            }
        }
        let directory = self
            .directory
            .as_ref()
            .map_err(|problem| Failure::new(Exit::Failed, problem.reason.clone()))?;
        directory.create().map_err(|error| files::unreadable(directory.path.display(), &error))?;
        if self.saves_only_tables {
            match Box::pin(keep_tables(context, client, directory, tables)).await {
                Ok(path) => return Ok(SavedPlace::Backup(path)),
                Err(failure) if failure.exit == Exit::Unauthorized => return Err(failure),
                // A table may be damaged, or need an extension. A SQLite file keeps it anyway.
                Err(failure) => context.say(&format!(
                    "backing up the whole database, because the tables could not be saved alone: {}",
                    failure.message
                )),
            }
            let space = directory.check_space(self.database_bytes);
            space.map_err(|problem| Failure::new(Exit::Failed, problem.reason))?;
        }
        let keys = undo_recipients(context);
        save_unchecked(context, client, directory.path.clone(), keys).await.map(SavedPlace::Backup)
    }
}

/// Whether tables are known to take more than `bytes`, with their indexes and shadow tables. The
/// node reads no more than that.
async fn exceeds(client: &Client, tables: &[String], bytes: u64) -> bool {
    let _phase = Phase::begin("measuring the tables");
    // The name of a shadow table is that of its owner, an underscore, and a suffix.
    let sql = format!(
        "SELECT count(*) FROM (SELECT 1 FROM dbstat WHERE name IN (
             SELECT object.name FROM sqlite_schema AS object, json_each({}) AS wanted
             WHERE instr(lower(object.tbl_name) || '_', lower(wanted.value) || '_') = 1)
         LIMIT 1 OFFSET {bytes} / (SELECT page_size FROM pragma_page_size))",
        rq_sql::literal::quote_text(&serde_json::json!(tables).to_string())
    );
    let rows =
        client.query(&[Statement::new(sql)], &Params::default()).await.map_err(Failure::from);
    rows.and_then(first_rows).is_ok_and(|rows| matches!(rows.concat()[..], [Cell::Integer(1)]))
}

/// Saves only these tables, unless they take more than half of the free space.
async fn keep_tables(
    context: &Context,
    client: &Client,
    directory: &UndoDirectory,
    tables: &[&str],
) -> Result<Location, Failure> {
    let tables = tables.iter().map(|table| (*table).to_owned()).collect();
    tokio::select! {
        biased;
        () = directory.half_filled() => {
            let place = directory.path.display();
            Err(Failure::new(Exit::Failed, format!("they take too much space in {place}")))
        }
        saved = Box::pin(save_tables(context, client, directory.path.clone(), tables)) => saved,
    }
}

fn cannot_undo(reason: &str) -> String {
    format!("This CANNOT BE UNDONE, because the current data cannot be backed up: {reason}")
}

/// Refuses a `--confirm` that does not cover the loss of the current data.
fn require_consent_to_discard(context: &Context, name: &str, reason: &str) -> Result<(), Failure> {
    if context.consent.confirm.as_ref().is_none_or(|typed| typed.ends_with(WITHOUT_UNDO)) {
        return Ok(());
    }
    let message = format!(
        "nothing was restored, because the current data could not be kept: {reason}; correct that, or discard the data with {}",
        rq_text::command_line(&[format!("--confirm={name}{WITHOUT_UNDO}")])
    );
    Err(Failure::new(Exit::Refused, message))
}

/// Asks again after a promise to keep the current data was broken. The first confirmation does not cover that, except
/// for a user who may load but may not take backups.
fn confirm_without_undo(
    context: &Context,
    danger: &Danger,
    failure: &Failure,
) -> Result<(), Failure> {
    if let Danger::SevereAnyOf { name, .. } = danger
        && failure.exit != Exit::Unauthorized
    {
        require_consent_to_discard(context, name, &failure.message)?;
    }
    warn(&cannot_undo(&failure.message));
    context.consent.ask("This replaces the data permanently", danger)
}

/// Waits until every write so far is archived.
async fn await_archive(client: &Client, hold: Option<&WriteHold>) -> Result<(), Failure> {
    let _phase = Phase::begin("waiting for the archive to catch up");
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
async fn keep_restore_point(
    context: &Context,
    url: &str,
    cluster: &str,
) -> Result<SavedPlace, Failure> {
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
    let hold = hold_point(&catalog, "restore", txid).await?;
    Ok(SavedPlace::Point { archive: Box::new(catalog.archive), url: url.to_owned(), txid, hold })
}
