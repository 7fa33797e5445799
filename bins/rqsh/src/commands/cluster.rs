//! The dot commands for administration. Most call the commands of `rqctl` on the shell's connection.

use std::io::Write as _;

use clap::Args;
use rq_admin::{
    cli::{Health, Leader, Node, Status},
    commands,
};
use rq_api::{
    params::{BackupFormat, Params},
    paths,
};
use rq_client::{Client, Request, Upload};
use rq_import::cli::Load;
use rq_recovery::{
    cli::{BackupCreate, BackupFileFormat, Boot, RestoreFrom},
    commands::{backup, restore::replace},
};
use rq_terminal::{
    failure::{Exit, Failure},
    status_line::StatusLine,
    terminal::print,
};
use serde_json::Value;

use super::{
    admin::{execute, parse, run},
    arguments::Arguments,
};
use crate::shell::Shell;

/// The arguments of `.leader`.
#[derive(Args)]
struct LeaderArgs {}

/// The arguments of `.nodes`.
#[derive(Args)]
struct NodesArgs {
    /// Accepted for compatibility with rqlite; all members are always listed
    #[arg(value_parser = ["all"])]
    all: Option<String>,
}

/// The arguments of `.stepdown`.
#[derive(Args)]
struct StepdownArgs {
    /// ID of the new leader [default: the most suitable voter]
    node: Option<String>,
}

/// The arguments of `.promote` and `.demote`.
#[derive(Args)]
struct RoleArgs {
    /// Node ID
    node: String,
}

/// The arguments of `.remove`.
#[derive(Args)]
struct RemoveArgs {
    /// Node ID
    node: String,
    /// Remove the node even if the remaining reachable voters have no quorum
    #[arg(long)]
    force: bool,
}

/// The arguments of `.snapshot`.
#[derive(Args)]
struct SnapshotArgs {
    /// Node ID [default: the first host that responds]
    #[arg(long)]
    node: Option<String>,
}

/// The arguments of `.dump` with a file.
#[derive(Args)]
struct DumpArgs {
    #[command(flatten)]
    backup: BackupCreate,
    /// Tables to dump, separated by commas [default: all]
    #[arg(value_name = "TABLES", value_delimiter = ',')]
    only: Vec<String>,
}

/// `.status`.
pub(super) fn status(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    match arguments.one()? {
        None => run(shell, arguments, async |context, args: Status| {
            commands::monitoring::status::run(context, &args).await
        }),
        Some(key) => shell.print_part(paths::STATUS, key),
    }
}

/// `.nodes`.
pub(super) fn nodes(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, _: NodesArgs| {
        commands::members::node::run(context, &Node::List).await
    })
}

/// `.leader`.
pub(super) fn leader(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, _: LeaderArgs| {
        commands::members::leader::run(context, &Leader::Show).await
    })
}

/// `.ready`.
pub(super) fn ready(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: Health| {
        commands::monitoring::health::run(context, &args).await
    })
}

/// `.stepdown`.
pub(super) fn stepdown(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: StepdownArgs| {
        let command = args.node.map_or(Leader::Stepdown, |node| Leader::Transfer { node });
        commands::members::leader::run(context, &command).await
    })
}

/// `.promote`.
pub(super) fn promote(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, RoleArgs { node }| {
        commands::members::node::run(context, &Node::Promote { node }).await
    })
}

/// `.demote`.
pub(super) fn demote(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, RoleArgs { node }| {
        commands::members::node::run(context, &Node::Demote { node }).await
    })
}

/// `.remove`.
pub(super) fn remove(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: RemoveArgs| {
        commands::members::node::run(
            context,
            &Node::Remove { node: args.node, force: args.force, if_exists: false },
        )
        .await
    })
}

/// `.backup`.
pub(super) fn backup(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: BackupCreate| backup::create(context, &args).await)
}

/// `.restore`.
pub(super) fn restore(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: RestoreFrom| replace::restore(context, &args).await)
}

/// `.boot`.
pub(super) fn boot(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: Boot| replace::boot(context, &args).await)
}

/// `.load`.
pub(super) fn load(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some((args, flags)) = parse::<Load>(arguments)? else { return Ok(()) };
    execute(shell, flags, async |context| match &args.table {
        Some(table) => rq_import::load(context, &args.file, table, &args.rows).await,
        None => replace::load(context, &args.file, args.rows.fk).await,
    })
}

/// `.snapshot`. As in rqlite's shell, a number is the count of log entries to keep.
pub(super) fn snapshot(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let entries = arguments.words.first().map(|word| word.parse());
    let Some(Ok(trailing_logs)) = entries else {
        return run(shell, arguments, async |context, args: SnapshotArgs| {
            commands::maintenance::snapshot::create(context, args.node.as_deref()).await
        });
    };
    arguments.at_most(1)?;
    let params = Params { trailing_logs, ..Params::default() }.encode();
    let request = Request::post(format!("{}?{params}", paths::SNAPSHOT), Upload::empty());
    shell.connection.wait(text(shell.connection.client(), request)).map(drop)
}

/// `.dump`. As in rqlite's shell, table names follow the file name. Without a file, writes to the current output.
pub(super) fn dump(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    match &arguments.words[..] {
        [] => return print_dump(shell, &[]),
        [to, tables @ ..] if to == "-" && !tables.iter().any(|word| word.starts_with('-')) => {
            return print_dump(shell, tables);
        }
        _ => {}
    }
    // In sqlite3 the argument names a table.
    if let [name, ..] = &arguments.words[..]
        && !shell.invocation.is_rqlite
        && !name.contains(['.', '/', '-'])
    {
        return Err(arguments.wrong(&format!(
            "for the table {name}, write .dump - {name}; for a file of that name, .dump ./{name}"
        )));
    }
    if arguments.words.iter().any(|word| word.starts_with("--format")) {
        return Err(arguments.wrong("a dump is always SQL; .backup writes the other formats"));
    }
    run(shell, arguments, async |context, args: DumpArgs| {
        let DumpArgs { mut backup, only } = args;
        backup.format = BackupFileFormat::Sql;
        backup.tables.extend(only);
        backup::create(context, &backup).await
    })
}

fn print_dump(shell: &mut Shell, tables: &[String]) -> Result<(), Failure> {
    let client = shell.connection.client().with_total_limit(None);
    let tables = shell.connection.wait(backup::find_tables(&client, tables))?;
    let params = Params { backup_format: BackupFormat::Sql, tables, ..Params::default() };
    let status_line = if shell.invocation.is_quiet {
        None
    } else {
        StatusLine::start("the node is copying the database")
    };
    let mut copy = shell.connection.wait(client.backup(&params))?;
    drop(status_line);
    let mut text = Vec::new();
    while let Some(chunk) =
        shell.connection.wait(copy.chunk()).inspect_err(|_| shell.target.abandon_file())?
    {
        text.extend_from_slice(&chunk);
        // Write whole lines only: a chunk may end inside a multi-byte character.
        let end = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        if shell.target.write_all(&text[..end]).is_err() {
            // A write fails if the user quits the pager early, which is not an error.
            break;
        }
        text.drain(..end);
    }
    shell.target.finish()
}

/// `.reap`.
pub(super) fn reap(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    let counts = document(shell, paths::REAP, Request::post(paths::REAP, Upload::empty()))?;
    let rq_api::bodies::Reaped { snapshots_reaped: snapshots, wals_checkpointed: logs } =
        serde_json::from_value(counts).unwrap_or_default();
    print(format!("snapshots reaped: {snapshots}, WALs checkpointed: {logs}\n").as_bytes())
}

/// `.expvar`.
pub(super) fn expvar(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    shell.print_part(paths::DEBUG_VARS, arguments.one()?.unwrap_or_default())
}

/// `.extensions`.
pub(super) fn extensions(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    let status = shell.connection.wait(shell.connection.client().status())?;
    let names = status.extensions.unwrap_or_default().names.into_iter();
    print(names.map(|name| format!("{name}\n")).collect::<String>().as_bytes())
}

impl Shell {
    /// Fetches a JSON document from the API and prints the part at the dotted path `key`.
    ///
    /// # Errors
    /// The request fails, or the key does not exist.
    pub(crate) fn print_part(&mut self, path: &str, key: &str) -> Result<(), Failure> {
        let document = document(self, path, Request::get(path))?;
        let mut keys = key.split('.').filter(|key| !key.is_empty());
        let found = keys.try_fold(&document, |part, key| part.get(key)).ok_or_else(|| {
            let known = document.as_object().into_iter().flatten().map(|(key, _)| key.as_str());
            let known = known.collect::<Vec<_>>().join(", ");
            Failure::new(Exit::NotFound, format!("unknown key {key:?}; available: {known}"))
        })?;
        // A write fails if the user quits the pager early, which is not an error.
        drop(self.target.write_all(format!("{found:#}\n").as_bytes()));
        self.target.finish()
    }
}

fn document(shell: &Shell, path: &str, request: Request) -> Result<Value, Failure> {
    let response = shell.connection.wait(text(shell.connection.client(), request))?;
    serde_json::from_str(&response)
        .map_err(|error| Failure::new(Exit::Failed, format!("{path} did not return JSON: {error}")))
}

/// Sends a request and returns the response body as text.
async fn text(client: &Client, request: Request) -> Result<String, rq_client::Error> {
    let mut response = client.send(request).await?.accept().await?;
    Ok(String::from_utf8_lossy(&response.bytes().await?).into_owned())
}

/// `.sysdump`.
pub(super) fn sysdump(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let path = arguments.path()?;
    let client = shell.connection.client().aside();
    let gather = async {
        let mut dump = String::new();
        for node in client.nodes(rq_api::params::TIMEOUT.positive().unwrap_or_default()).await? {
            dump.push_str(&format!("==== node {} at {}\n", node.id, node.address));
            let rq_api::nodes::Contact::Reached { api_url, .. } = &node.contact else {
                rq_terminal::terminal::warn(&format!(
                    "node {} is unreachable, so its diagnostics are missing",
                    node.id
                ));
                dump.push_str("unreachable\n");
                continue;
            };
            let member = client.for_node(&node.id, api_url)?;
            let pretty = Params { pretty: true, ..Params::default() }.encode();
            for path in [paths::STATUS, paths::NODES, paths::READYZ, paths::DEBUG_VARS] {
                let response = text(&member, Request::get(format!("{path}?{pretty}"))).await;
                let response = response.unwrap_or_else(|error| error.to_string());
                dump.push_str(&format!("---- {path}\n{}\n", response.trim_end()));
            }
        }
        Ok::<_, rq_client::Error>(dump)
    };
    let dump = shell.connection.wait(gather)?;
    std::fs::write(&path, dump).map_err(|error| {
        Failure::new(Exit::Failed, format!("{path} cannot be written: {error}"))
    })?;
    shell.say(&format!("wrote {path}"));
    Ok(())
}
