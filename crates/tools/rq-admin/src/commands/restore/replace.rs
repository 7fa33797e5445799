//! `restore run`, `boot` and `load`: replace the database from a file, or run a SQL script.

use std::path::Path;

use rq_api::{error::Code, paths, results::StatementResult};
use rq_client::{Client, Error, Upload};
use rq_health::history::History;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::{Progress, WithProgress},
    terminal::Danger,
};
use serde_json::json;

use super::{
    conditions,
    identity::ClusterIdentity,
    objects::{count_objects, stores_directories},
    replication::wait_for_replication,
    source::RestoreSource,
    tables,
    undo::{KeptData, UndoPlan},
};
use crate::{
    Context,
    backup::{input::BackupInput, inspector::Kind, schema_check::warn_about_schema},
    cli::{Boot, RestoreFrom},
    cluster::{Cluster, ClusterRequests as _},
    commands::rows,
    signals::unless_stopped,
};

/// `restore run`: boots a single node, and loads into a larger cluster.
pub async fn restore(context: &Context, from: &RestoreFrom) -> Result<(), Failure> {
    let from = &RestoreFrom { source: context.locate(&from.source), ..from.clone() };
    if conditions::is_skipped(context, from).await? {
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
    let cluster = Cluster::survey(&client).await?;
    match source {
        RestoreSource::Backup(script) if script.kind == Kind::Sql => {
            restore_script(context, &client, script).await
        }
        source => replace(context, &client, &cluster, source, cluster.members.len() == 1).await,
    }
}

/// Restores a SQL dump, which needs an empty database.
async fn restore_script(
    context: &Context,
    client: &Client,
    source: BackupInput,
) -> Result<(), Failure> {
    let objects = count_objects(client).await?;
    if objects > 0 {
        let message = format!(
            "{} is a SQL script, and the database already has {}: restore into an empty database, or run the script anyway \
             with {}",
            source.name,
            counted(objects),
            context.load_command()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    run_script(context, client, source, None).await
}

/// `boot`.
pub async fn boot(context: &Context, args: &Boot) -> Result<(), Failure> {
    let path = context.locate(&args.file);
    let source = RestoreSource::choose(context, &path, args.at.as_ref(), false).await?;
    source.confirm_shortfall(context)?;
    let source = source.open(context).await?;
    let client = context.client()?;
    if source.is_script() {
        let message = format!(
            "{} is not a SQLite file; run a SQL script with {}",
            source.name(),
            context.load_command()
        );
        return Err(Failure::new(Exit::Invalid, message));
    }
    let cluster = Cluster::survey(&client).await?;
    let count = cluster.members.len();
    if count != 1 {
        let message = format!(
            "the cluster has {count} nodes, and boot requires a single node; use {}",
            context.load_command()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    replace(context, &client, &cluster, source, true).await
}

/// `load`.
pub async fn load(context: &Context, path: &Path) -> Result<(), Failure> {
    if rows::is_rows(path) {
        let message = format!(
            "{} contains rows: choose a table for them {}",
            path.display(),
            context.import_syntax()
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    let (source, client) =
        (BackupInput::open(context, &context.locate(path)).await?, context.client()?);
    match source.kind {
        Kind::Sql => {
            client.prefer_ready_host().await;
            let danger = context.production.clone().map(Danger::Severe);
            run_script(context, &client, source, danger.as_ref()).await?;
            context.print_undo_hint();
            Ok(())
        }
        Kind::Sqlite => {
            let cluster = Cluster::survey(&client).await?;
            replace(context, &client, &cluster, RestoreSource::Backup(source), false).await
        }
    }
}

/// Replaces the database with a SQLite file, and waits until all reachable nodes have it. A restore point is
/// downloaded only after the confirmation.
async fn replace(
    context: &Context,
    client: &Client,
    cluster: &Cluster,
    mut source: RestoreSource<BackupInput>,
    boots: bool,
) -> Result<(), Failure> {
    let Some(leader) = cluster.leader() else {
        return Err(Failure::new(Exit::NotReady, "the cluster has no leader; see rqctl status"));
    };
    let objects = count_objects(client).await?;
    let had_directories = objects > 0 && stores_directories(client).await?;
    if let RestoreSource::Backup(input) = source {
        source = RestoreSource::Backup(warn_about_schema(client, input).await?);
    }
    let expects_directories = source.stores_directories().unwrap_or(had_directories);
    let file = source.described();
    let identity = ClusterIdentity::query(context, client).await;
    let target = identity.described();
    let undo_plan = UndoPlan::new(context, cluster);
    let (change, danger) = if objects == 0 {
        (format!("This fills the empty database of {target} with {file}"), None)
    } else {
        let comparison = History::of(cluster).zip(source.position()).map(|(history, position)| {
            format!("; {}", history.compare(&position, "the cluster", "the source").text)
        });
        let change = format!(
            "This replaces the whole database of {target}, {} on every node, with {file}{}. {}{}",
            counted(objects),
            comparison.unwrap_or_default(),
            effect_on_kind(had_directories, expects_directories),
            undo_plan.describe_with_writes()
        );
        (change, Some(UndoPlan::danger(identity.danger(&leader.node.id))))
    };
    let path = if boots { paths::BOOT } else { paths::LOAD };
    if !context.agree(&change, danger.as_ref(), &undo_plan.requests(path, danger.is_some()))? {
        return Ok(());
    }
    let name = source.name();
    let input = match source {
        RestoreSource::Point(point) => {
            warn_about_schema(client, point.fetch_resuming(context).await?).await?
        }
        RestoreSource::Backup(input) => input,
    };
    if let Some(danger) = &danger
        && input.stores_directories != expects_directories
    {
        let effect = effect_on_kind(had_directories, input.stores_directories);
        context.consent.ask(effect.trim_end_matches(". "), danger)?;
    }
    let kept = match &danger {
        Some(danger) => undo_plan.execute(context, client, danger, &[]).await?,
        None => KeptData::default(),
    };
    send_database(context, client, BackupInput { name, ..input }, boots, kept).await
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

/// Sends the confirmed replacement, and reports the result.
async fn send_database(
    context: &Context,
    client: &Client,
    source: BackupInput,
    boots: bool,
    kept: KeptData,
) -> Result<(), Failure> {
    let name = source.name.clone();
    let upload = upload(context, source);
    let without_default_timeout = context.without_default_timeout(client);
    let replacing = async {
        let replaced = if boots {
            without_default_timeout.boot_unless_changed(upload, kept.mark).await
        } else {
            without_default_timeout.load_unless_changed(upload, kept.mark).await.map(drop)
        };
        replaced.map_err(|error| refusal(error, &name, Exit::Invalid))
    };
    let rest = "the database may still be replaced: wait, then check its contents";
    let replaced = unless_stopped(replacing, rest).await;
    let undo = kept.release().await;
    let with_undo = |mut failure: Failure| {
        failure.message.extend(
            undo.iter()
                .map(|undo| format!("\nIf the database was replaced, this undoes it: {undo}")),
        );
        failure
    };
    replaced.map_err(
        |failure| if failure.exit == Exit::Invalid { failure } else { with_undo(failure) },
    )?;
    let spread = wait_for_replication(client).await.map_err(with_undo)?;
    let objects = count_objects(client).await.map_err(with_undo)?;
    let text = format!("the database was replaced: {}, {}", counted(objects), spread.words());
    let data = json!({ "source": name, "replaced": true, "objects": objects, "nodes": spread.have, "silent": spread.silent });
    match undo {
        Some(undo) => context.changed(&text, &name, data, &undo),
        None => context.done(&text, &name, data),
    }
}

/// Runs a SQL script.
async fn run_script(
    context: &Context,
    client: &Client,
    source: BackupInput,
    danger: Option<&Danger>,
) -> Result<(), Failure> {
    let name = source.name.clone();
    let change = format!("This runs {} on {}", source.described(), client.preferred_host());
    if !context.agree(&change, danger, &[format!("POST {}", paths::LOAD)])? {
        return Ok(());
    }
    let without_default_timeout = context.without_default_timeout(client);
    let running = async {
        let loaded = without_default_timeout.load(upload(context, source)).await;
        loaded.map_err(|error| refusal(error, &name, Exit::Sql))
    };
    let rest = "the cluster may still run the script: wait, and check the result before you retry";
    let received = unless_stopped(running, rest).await?;
    for result in received.results {
        if let StatementResult::Error { message, .. } = result {
            // An error with a line number means that the server rolled back.
            let stands = if message.starts_with("line ") {
                "Nothing was changed"
            } else {
                "Earlier statements were applied, unless the script is enclosed in BEGIN and COMMIT"
            };
            return Err(Failure::new(Exit::Sql, format!("{name}: {message}. {stands}")));
        }
    }
    let spread = wait_for_replication(client).await?;
    let data =
        json!({ "source": name, "replaced": false, "nodes": spread.have, "silent": spread.silent });
    context.done(&format!("{name} was run {}", spread.words()), &name, data)
}

/// Converts a client error. If the server rejected the file itself, the message names the file and has the given exit
/// code.
fn refusal(error: Error, name: &str, of_file: Exit) -> Failure {
    match error {
        Error::Refused { code: Some(Code::InvalidRequest), message, .. } => {
            Failure::new(of_file, format!("{name}: {message}"))
        }
        error => error.into(),
    }
}

fn upload(context: &Context, source: BackupInput) -> Upload {
    let BackupInput { reader, length, .. } = source;
    let progress = Progress::begin("sending", length, context.progress());
    Upload::stream(WithProgress { inner: reader, progress }, length)
}

fn counted(objects: i64) -> String {
    match objects {
        0 => "no tables".to_owned(),
        1 => "1 table".to_owned(),
        _ => format!("{objects} tables and indexes"),
    }
}
