//! `restore run`, `boot` and `load`: replace the database from a file, or run a SQL script.

use rq_api::{
    error::{Code, Outcome},
    paths,
    results::StatementResult,
};
use rq_client::{Client, Error, Upload};
use rq_command::{
    Context, Location, foreign_keys,
    replication::wait_for_replication,
    survey::{survey, wait_for_long_write},
};
use rq_health::{Cluster, history::History};
use rq_rows::migration::Refusal;
use rq_sql::sqlite_messages;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    progress::{Progress, WithProgress},
    settings::ForeignKeysFlag,
    status_line::Phase,
    terminal::{Danger, warn},
};
use serde_json::json;

use super::{
    cancellation::{InterruptibleReader, send_cancellable_script},
    conditions, dump, hint,
    identity::ClusterIdentity,
    objects::{count_objects, stores_directories},
    script_review,
    source::RestoreSource,
    staged::{self, StagedFile},
    tables,
    undo::{UndoPlan, with_undo},
    up_section::without_down_sections,
};
use crate::{
    backup::{
        input::{BackupInput, Coverage},
        inspector::Kind,
        schema_check::warn_about_schema,
    },
    cli::{Boot, RestoreFrom},
    commands::archive::{compare::record_restoration, tree_restore},
};

/// The extensions of files that contain rows.
const ROW_EXTENSIONS: [&str; 5] = ["csv", "tsv", "tab", "ndjson", "jsonl"];

const UNCERTAIN_REPLACEMENT: &str =
    "the database may still be replaced: wait, then check its contents";

/// How a command replaces the database.
#[derive(Clone, Copy, Default)]
struct ReplaceOptions {
    /// Whether a SQLite file goes to `/boot` instead of `/db/load`.
    boots: bool,
    /// Whether the command succeeds without a change if the database has data.
    if_missing: bool,
}

/// `restore run`: boots a single node, and loads into a larger cluster.
#[crate::boxed(?Send)]
pub async fn restore(context: &Context, from: &RestoreFrom) -> Result<(), Failure> {
    let from = &RestoreFrom { source: context.locate(&from.source), ..from.clone() };
    if Box::pin(tree_restore::run(context, from, false)).await?
        || conditions::is_skipped(context, from).await?
    {
        return Ok(());
    }
    if !from.tables.is_empty() {
        return tables::restore(context, from).await;
    }
    let source = RestoreSource::choose_for(context, from).await?;
    source.confirm_shortfall(context)?;
    if let Some(to) = &from.to {
        return source.write_file(context, to, !from.no_check).await;
    }
    let source = source.open(context).await?;
    let client = context.client()?;
    let cluster = survey(&client).await?;
    let options = ReplaceOptions { boots: cluster.members.len() == 1, if_missing: from.if_missing };
    replace(context, &client, &cluster, source, options).await
}

/// `boot`.
#[crate::boxed(?Send)]
pub async fn boot(context: &Context, args: &Boot) -> Result<(), Failure> {
    let path = context.locate(&args.file);
    let source = RestoreSource::choose(context, &path, args.at.as_ref(), false).await?;
    source.confirm_shortfall(context)?;
    let source = source.open(context).await?;
    let client = context.client()?;
    if matches!(&source, RestoreSource::Backup(input) if input.coverage != Coverage::Database) {
        let message = format!(
            "{} is not a SQLite file, or a dump of a whole database; run a SQL script with {}",
            source.name(),
            context.load_command()
        );
        return Err(Failure::new(Exit::Invalid, message));
    }
    let cluster = survey(&client).await?;
    let count = cluster.members.len();
    if count != 1 {
        let message = format!(
            "the cluster has {count} nodes, and boot requires a single node; use {}",
            context.load_command()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    replace(context, &client, &cluster, source, ReplaceOptions { boots: true, if_missing: false })
        .await
}

/// `load`.
#[crate::boxed(?Send)]
pub async fn load(context: &Context, path: &Location, fk: ForeignKeysFlag) -> Result<(), Failure> {
    if is_rows(path) {
        let message =
            format!("{path} contains rows: choose a table for them {}", context.import_syntax());
        return Err(Failure::new(Exit::Usage, message));
    }
    let location = context.locate(path);
    let source = BackupInput::open(context, &location).await?;
    let client = context.client()?;
    match source.kind {
        Kind::Sql => {
            let (source, notice) = without_down_sections(source)?;
            notice.iter().for_each(|notice| context.say_despite_quiet(notice));
            interruption::check()?;
            client.prefer_ready_host().await;
            let choice = context.foreign_keys(fk)?;
            let (source, pragma) =
                script_review::review(context, &client, (source, &location), choice).await?;
            run_script(context, &client, source, pragma).await?;
            context.print_undo_hint();
            Ok(())
        }
        Kind::Sqlite => {
            let cluster = survey(&client).await?;
            let source = RestoreSource::Backup(source);
            replace(context, &client, &cluster, source, ReplaceOptions::default()).await
        }
    }
}

/// Whether the file's extension marks it as rows rather than SQL.
fn is_rows(path: &Location) -> bool {
    let path = path.uncompressed_name();
    let ending = path.extension().and_then(|ending| ending.to_str()).map(str::to_ascii_lowercase);
    ending.is_some_and(|ending| ROW_EXTENSIONS.contains(&ending.as_str()))
}

/// Replaces the database, and waits until all reachable nodes have it. A restore point is
/// downloaded only after the confirmation.
async fn replace(
    context: &Context,
    client: &Client,
    cluster: &Cluster,
    mut source: RestoreSource<BackupInput>,
    mut options: ReplaceOptions,
) -> Result<(), Failure> {
    let Some(leader) = cluster.leader() else {
        return Err(Failure::new(Exit::NotReady, "the cluster has no leader; see rqctl status"));
    };
    let objects = count_objects(client).await?;
    if objects > 0 && options.if_missing {
        return conditions::report_skipped(context, &source.name(), conditions::HAS_DATA);
    }
    let had_directories = objects > 0 && stores_directories(client).await?;
    if let RestoreSource::Backup(input) = source {
        let input = prepare(context, client, input, objects == 0).await?;
        options.boots &= input.kind == Kind::Sqlite;
        source = RestoreSource::Backup(input);
    }
    let expects_directories = source.stores_directories().unwrap_or(had_directories);
    let file = source.described();
    let identity = ClusterIdentity::query(context, client).await;
    let target = identity.described();
    let undo_plan = UndoPlan::new(context, cluster);
    // An empty database must not be filled by others during the upload, so its writes wait throughout.
    let stages = objects > 0 && staged::is_possible(cluster, &undo_plan);
    let (change, danger) = if objects == 0 {
        (format!("This fills the empty database of {target} with {file}"), None)
    } else {
        hint::say_before_confirmation(context, &source.arguments(), &[]);
        let change = format!(
            "This replaces the whole database of {target}, {} on every node, with {file}{}. {}{}",
            counted(objects),
            compare(cluster, &source).unwrap_or_default(),
            effect_on_kind(had_directories, expects_directories),
            undo_plan.describe_with_writes(stages)
        );
        (change, Some(undo_plan.confirmation(context, identity.danger(&leader.node.id))?))
    };
    let path = if options.boots { paths::BOOT } else { paths::LOAD };
    let requests = if stages { staged::requests() } else { undo_plan.requests(path) };
    if !context.agree_connected(&change, danger.as_ref(), &requests).await? {
        return Ok(());
    }
    interruption::set_remainder("nothing was changed");
    let name = source.name();
    let (continued, input) = match source {
        RestoreSource::Point(point) => (
            point.awaited_by(cluster),
            warn_about_schema(client, point.fetch_resuming(context).await?).await?,
        ),
        RestoreSource::Backup(input) => (None, input),
    };
    if let Some(danger) = &danger
        && input.stores_directories != expects_directories
    {
        let effect = effect_on_kind(had_directories, input.stores_directories);
        context.consent.ask(effect.trim_end_matches(". "), danger)?;
    }
    let input = BackupInput { name, ..input };
    let is_replaced = if stages {
        Box::pin(commit_staged(context, client, input, undo_plan, danger.as_ref())).await?;
        true
    } else {
        Box::pin(commit(context, client, input, options, undo_plan, danger.as_ref())).await?
    };
    if let Some((catalog, txid)) = continued.filter(|_| is_replaced) {
        record_restoration(client, &catalog, txid).await;
    }
    Ok(())
}

/// How the cluster compares with the source, as a clause of the confirmation.
fn compare(cluster: &Cluster, source: &RestoreSource<BackupInput>) -> Option<String> {
    let comparison =
        History::of(cluster)?.compare(&source.position()?, "the cluster", "the source");
    Some(format!("; {}", comparison.text))
}

/// Checks a backup, and converts it to the form in which it is sent.
async fn prepare(
    context: &Context,
    client: &Client,
    input: BackupInput,
    is_target_empty: bool,
) -> Result<BackupInput, Failure> {
    match input.kind {
        Kind::Sqlite => warn_about_schema(client, input).await,
        // The cluster runs the script itself, because it may have extensions that the script needs. It does so on a
        // copy, with the same code as a drill.
        Kind::Sql if is_target_empty => {
            if let Coverage::Tables(tables) = &input.coverage {
                warn(&format!("{} has only these tables: {}", input.name, tables.join(", ")));
            }
            Ok(input)
        }
        Kind::Sql => {
            warn_about_schema(client, dump::into_database(context, client, input).await?).await
        }
    }
}

/// What a replacement means for applications, as a sentence of the confirmation.
fn effect_on_kind(had_directories: bool, gets_directories: bool) -> &'static str {
    match (had_directories, gets_directories) {
        (false, false) => "",
        (true, true) => "Every application restarts. ",
        (true, false) => {
            "The source is a SQL database, so THE DIRECTORIES OF ALL APPLICATIONS ARE REMOVED. "
        }
        (false, true) => {
            "The source stores the directories of applications, so THE CLUSTER WILL REJECT SQL WRITES. "
        }
    }
}

/// Sends the confirmed replacement, and reports the result. Without a `danger`, the database must still be empty.
/// Returns whether it was replaced.
async fn commit(
    context: &Context,
    client: &Client,
    source: BackupInput,
    options: ReplaceOptions,
    undo_plan: UndoPlan,
    danger: Option<&Danger>,
) -> Result<bool, Failure> {
    let (name, kind) = (source.name.clone(), source.kind);
    let kept = undo_plan.execute(context, client, danger, &[]).await?;
    let _postponed = interruption::postpone();
    interruption::set_remainder(UNCERTAIN_REPLACEMENT);
    let is_overtaken =
        async || Ok::<_, Failure>(danger.is_none() && count_objects(client).await? > 0);
    let replacing = async {
        if is_overtaken().await? {
            return Ok(false);
        }
        let sent = match kind {
            Kind::Sqlite => send_database(context, client, source, options.boots, kept.mark).await,
            Kind::Sql => send_script(context, client, source, kept.mark).await,
        };
        // A conditional load that was rejected has changed nothing, so any data is another client's.
        let is_rejected = kept.mark.is_some()
            && matches!(sent, Err(Failure { exit: Exit::Invalid | Exit::Sql | Exit::Refused, .. }));
        if is_rejected && matches!(is_overtaken().await, Ok(true)) {
            Ok(false)
        } else {
            sent.map(|()| true)
        }
    };
    let is_replaced = unless_stopped(replacing).await;
    let undo = kept.conclude(context, is_replaced.clone().map(drop)).await?;
    let is_replaced = is_replaced?;
    match (is_replaced, kind) {
        (false, _) => report_overtaken(context, &name, options)?,
        (true, Kind::Sql) => report_script(context, client, &name).await?,
        (true, Kind::Sqlite) => report_replaced(context, client, name, undo).await?,
    }
    Ok(is_replaced)
}

/// Like [`commit`] for a SQLite file, but blocks writes only after the cluster has checked and stored it.
async fn commit_staged(
    context: &Context,
    client: &Client,
    source: BackupInput,
    undo_plan: UndoPlan,
    danger: Option<&Danger>,
) -> Result<(), Failure> {
    let name = source.name.clone();
    let mut file = Box::pin(stage(context, client, source)).await?;
    let kept = Box::pin(undo_plan.execute(context, client, danger, &[])).await?;

    // From here on, every report must include the undo.
    let _postponed = interruption::postpone();
    interruption::set_remainder(UNCERTAIN_REPLACEMENT);
    let committing = async {
        let _phase = Phase::begin("replacing the database");
        file.commit(kept.mark).await.map_err(|error| refusal(error, &name, Exit::Invalid))
    };
    let committed = unless_stopped(Box::pin(committing)).await;
    let undo = kept.conclude(context, committed).await?;
    report_replaced(context, client, name, undo).await
}

async fn stage(
    context: &Context,
    client: &Client,
    source: BackupInput,
) -> Result<StagedFile, Failure> {
    // The cluster accepts no file until such a write ends.
    wait_for_long_write(client, context.global.timeout).await?;
    let name = source.name.clone();
    warn_if_empty(&source);
    let _phase = Phase::begin("the cluster is checking and storing the file");
    let uploading =
        StagedFile::upload(context.without_default_timeout(client), upload(context, source));
    let file = uploading.await.map_err(|error| match refusal(error, &name, Exit::Invalid) {
        // Only the upload is in doubt.
        Failure { exit: Exit::OutcomeUnknown, message } => {
            Failure::new(Exit::NotReady, format!("{message}. Nothing was changed"))
        }
        failure => failure,
    })?;
    for warning in &file.warnings {
        warn(&format!("{name}: {warning}"));
    }
    Ok(file)
}

fn warn_if_empty(source: &BackupInput) {
    if source.is_empty {
        warn(&format!("{} is an empty database: it has no tables", source.name));
    }
}

async fn send_database(
    context: &Context,
    client: &Client,
    source: BackupInput,
    boots: bool,
    mark: Option<u64>,
) -> Result<(), Failure> {
    let name = source.name.clone();
    warn_if_empty(&source);
    let _phase = Phase::begin("the cluster is checking and storing the file");
    let (client, upload) = (context.without_default_timeout(client), upload(context, source));
    let replaced = if boots {
        client.boot_with_warnings(upload, mark).await
    } else {
        client.load_with_warnings(upload, mark).await.map(|(_, warnings)| warnings)
    };
    for warning in replaced.map_err(|error| refusal(error, &name, Exit::Invalid))? {
        warn(&format!("{name}: {warning}"));
    }
    Ok(())
}

/// Reports that a database which looked empty has received data from another client.
fn report_overtaken(context: &Context, name: &str, options: ReplaceOptions) -> Result<(), Failure> {
    let message = format!(
        "{name} was not restored, because another client has filled the database meanwhile"
    );
    if !options.if_missing {
        return Err(Failure::new(
            Exit::Refused,
            format!("{message}; to replace that data, run the command again"),
        ));
    }
    warn(&message);
    conditions::report_skipped(context, name, conditions::HAS_DATA)
}

async fn report_replaced(
    context: &Context,
    client: &Client,
    name: String,
    undo: Option<String>,
) -> Result<(), Failure> {
    let with_undo = |failure| with_undo(failure, undo.as_deref());
    let spread = wait_for_replication(client).await.map_err(with_undo)?;
    let objects = count_objects(client).await.map_err(with_undo)?;
    let text = format!("the database was replaced: {}, {}", counted(objects), spread.words());
    let data = json!({ "source": name, "replaced": true, "objects": objects, "nodes": spread.have, "silent": spread.silent });
    match undo {
        Some(undo) => context.changed(&text, &name, data, &undo),
        None => context.done(&text, &name, data),
    }
}

/// Runs a SQL script, which begins with this `pragma` for foreign keys.
async fn run_script(
    context: &Context,
    client: &Client,
    source: BackupInput,
    pragma: Option<&str>,
) -> Result<(), Failure> {
    let name = source.name.clone();
    let danger = context.production.clone().map(Danger::Severe);
    let mut change = format!("This runs {} on {}", source.described(), client.preferred_host());
    if context.global.dry_run {
        let rehearsal =
            context.command(&["rehearse", if name == "standard input" { "-" } else { &name }]);
        change += &format!(
            "\nThis dry run has run none of the statements. To try them on a copy: {rehearsal}"
        );
    }
    if !context
        .agree_connected(&change, danger.as_ref(), &[format!("POST {}", paths::LOAD)])
        .await?
    {
        return Ok(());
    }
    interruption::set_remainder(
        "the cluster may still run the script: wait, and check the result before you retry",
    );
    let is_dump = source.coverage != Coverage::Unknown;
    let sending = Box::pin(send_script(context, client, source, None));
    let sent = if context.is_in_shell() {
        send_cancellable_script(client, sending).await
    } else {
        sending.await
    };
    sent.map_err(|mut failure| {
        if is_dump && sqlite_messages::is_name_taken(&failure.message) {
            failure.message.push_str("\nTo replace the current data with this dump, use rqctl restore run");
        } else if pragma.is_none() && sqlite_messages::is_missing_parent(&failure.message) {
            failure.message.push_str("\nTo load rows without checking their foreign keys, begin the script with PRAGMA foreign_keys=OFF;");
        }
        foreign_keys::explain(pragma, failure)
    })?;
    report_script(context, client, &name).await
}

/// Sends a SQL script to the cluster. With the `mark` of a hold, it runs only if nothing has changed since.
#[crate::boxed(?Send)]
pub async fn send_script(
    context: &Context,
    client: &Client,
    source: BackupInput,
    mark: Option<u64>,
) -> Result<(), Failure> {
    let name = source.name.clone();
    let client = context.without_default_timeout(client);
    let _phase = Phase::begin("the cluster is running the script");
    let loaded = client.load_unless_changed(upload(context, source), mark).await;
    let received = loaded.map_err(|error| refusal(error, &name, Exit::Sql))?;
    for result in received.results {
        if let StatementResult::Error { message, .. } = result {
            // An error with a line number means that the server rolled back.
            let stands = if rq_sql::messages::is_script_rolled_back(&message) {
                "Nothing was changed"
            } else {
                "Earlier statements were applied, unless the script is enclosed in BEGIN and COMMIT"
            };
            return Err(Failure::new(Exit::Sql, format!("{name}: {message}. {stands}")));
        }
    }
    Ok(())
}

async fn report_script(context: &Context, client: &Client, name: &str) -> Result<(), Failure> {
    let spread = wait_for_replication(client).await?;
    let data =
        json!({ "source": name, "replaced": false, "nodes": spread.have, "silent": spread.silent });
    context.done(&format!("{name} was run {}", spread.words()), name, data)
}

/// Converts a client error. If the server rejected the file itself, the message names the file and has the given exit
/// code.
fn refusal(error: Error, name: &str, of_file: Exit) -> Failure {
    match error {
        // The file is not at fault if the request conflicts with the state of the cluster.
        Error::Refused { status: 409, message, .. } => Failure::new(Exit::Refused, message),
        Error::Refused {
            code: Some(Code::InvalidRequest),
            outcome: Outcome::NotDone,
            message,
            ..
        } => Failure::new(of_file, format!("{name}: {message}")),
        Error::Source { error, .. } if Refusal::of(&error).is_some() => {
            Failure::new(Exit::Invalid, format!("{error}. Nothing was changed"))
        }
        error => error.into(),
    }
}

fn upload(context: &Context, source: BackupInput) -> Upload {
    let BackupInput { reader, length, .. } = source;
    let progress = Progress::begin("sending", length, context.progress());
    Upload::stream(WithProgress { inner: InterruptibleReader::new(reader), progress }, length)
}

fn counted(objects: i64) -> String {
    match objects {
        0 => "no tables".to_owned(),
        1 => "1 table".to_owned(),
        _ => format!("{objects} tables and indexes"),
    }
}
