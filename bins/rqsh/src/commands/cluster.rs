//! The commands of an operator. Most are those of `rqctl`, run on the shell's own connection.

use std::io::Write as _;

use rq_api::{
    params::{BackupFormat, Params},
    paths,
};
use rq_client::{Client, Request, Upload};
use rq_terminal::{
    failure::{Exit, Failure},
    settings::Settings,
    terminal::print,
};
use rqctl::{
    Context,
    cli::{Command, Common},
};
use serde_json::Value;

use super::arguments::Arguments;
use crate::shell::Shell;

/// Runs an `rqctl` command with the user's arguments appended.
pub(super) fn run(
    shell: &mut Shell,
    words: &[&str],
    arguments: &Arguments<'_>,
) -> Result<(), Failure> {
    run_prepared(shell, words, arguments, |_| Ok(()))
}

/// As [`run`]. Once the arguments are found valid, `prepare` may change the command; its result lives until the end.
pub(super) fn run_prepared<T>(
    shell: &mut Shell,
    words: &[&str],
    arguments: &Arguments<'_>,
    prepare: impl FnOnce(&mut Command) -> Result<T, Failure>,
) -> Result<(), Failure> {
    let typed = arguments.words.iter().map(String::as_str);
    let all = ["rqctl"].into_iter().chain(words.iter().copied()).chain(typed);
    let cli = match rqctl::cli::parse(all.map(Into::into)) {
        Ok(cli) => cli,
        // Help was asked for.
        Err(error) if !error.use_stderr() => return print(error.to_string().as_bytes()),
        Err(error) => return Err(arguments.wrong(&rqctl::cli::reason(&error))),
    };
    let (Some(mut command), true) = (cli.command, cli.common.settings == Settings::default())
    else {
        return Err(arguments.wrong("it works on the cluster of this shell; .connect changes that"));
    };
    let _kept = prepare(&mut command)?;
    let common = Common {
        yes: cli.common.yes || shell.consent.yes,
        confirm: cli.common.confirm.or_else(|| shell.consent.confirm.clone()),
        quiet: cli.common.quiet || shell.is_quiet,
        // Needed to print the command that undoes a change.
        settings: Settings { level: None, production: false, ..shell.access.settings.clone() },
        ..cli.common
    };
    let production = shell.access.production().map(str::to_owned);
    let pragmas = shell.settings.values().cloned().collect();
    let context =
        Context::of_program(common, shell.connection.client().aside(), production, pragmas);
    // From here on Ctrl-C no longer ends the program by itself, since such commands may listen to it.
    shell.connection.catch_interrupts();
    let minds_interrupts = matches!(&command, Command::Load(load) if load.table.is_some());
    let run = rqctl::commands::run(&context, command);
    let done =
        if minds_interrupts { shell.connection.finish(run) } else { shell.connection.wait(run) };
    let only_looks = matches!(words, ["status"] | ["node", "list"] | ["backup", ..]);
    done.map_err(|failure| match failure.exit {
        Exit::Interrupted if !only_looks && !minds_interrupts => Failure {
            message: "interrupted; what was sent may still be done, and .status shows it"
                .to_owned(),
            ..failure
        },
        _ => {
            let message = failure.message.replace("with --table", "as in .import FILE TABLE");
            Failure { message: message.replace("rqctl load", ".load"), ..failure }
        }
    })?;
    // The command may have changed the schema.
    shell.refresh_schema();
    Ok(())
}

/// `.status`.
pub(super) fn status(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    match arguments.one()? {
        None => run(shell, &["status"], arguments),
        Some(key) => shell.print_part(paths::STATUS, key),
    }
}

/// `.nodes`. All members are listed, whether `all` is asked for or not.
pub(super) fn nodes(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let words = arguments.words.iter().filter(|word| *word != "all").cloned().collect();
    run(shell, &["node", "list"], &Arguments { words, ..arguments.clone() })
}

/// `.stepdown`.
pub(super) fn stepdown(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let is_named = arguments.words.first().is_some_and(|word| !word.starts_with('-'));
    run(shell, &["leader", if is_named { "transfer" } else { "stepdown" }], arguments)
}

/// `.snapshot`. As in rqlite's shell, a number says how many entries of the log stay.
pub(super) fn snapshot(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let entries = arguments.words.first().map(|word| word.parse());
    let Some(Ok(trailing_logs)) = entries else {
        return run(shell, &["snapshot", "create"], arguments);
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
        && !shell.is_rqlite
        && !name.contains(['.', '/', '-'])
    {
        return Err(arguments.wrong(&format!(
            "for the table {name}, write .dump - {name}; for a file of that name, .dump ./{name}"
        )));
    }
    let mut words = arguments.words.clone();
    if words.get(1).is_some_and(|word| !word.starts_with('-')) {
        words.insert(1, "--tables".to_owned());
    }
    words.extend(["--format".to_owned(), "sql".to_owned()]);
    run(shell, &["backup", "create"], &Arguments { words, ..arguments.clone() })
}

fn print_dump(shell: &mut Shell, tables: &[String]) -> Result<(), Failure> {
    let params =
        Params { backup_format: BackupFormat::Sql, tables: tables.to_vec(), ..Params::default() };
    let client = shell.connection.client().with_total_limit(None);
    shell.connection.wait(rqctl::commands::find_tables(&client, tables))?;
    let mut copy = shell.connection.wait(client.backup(&params))?;
    let mut text = Vec::new();
    while let Some(piece) = shell.connection.wait(copy.chunk())? {
        text.extend_from_slice(&piece);
        // Whole lines, since a piece may end within a character.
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
    /// Prints a part of a document of the API, chosen by keys with dots between them.
    ///
    /// # Errors
    /// There is no such document or part.
    pub(crate) fn print_part(&mut self, path: &str, key: &str) -> Result<(), Failure> {
        let document = document(self, path, Request::get(path))?;
        let mut keys = key.split('.').filter(|key| !key.is_empty());
        let found = keys.try_fold(&document, |part, key| part.get(key)).ok_or_else(|| {
            let known = document.as_object().into_iter().flatten().map(|(key, _)| key.as_str());
            let known = known.collect::<Vec<_>>().join(", ");
            Failure::new(Exit::NotFound, format!("there is no part {key:?}; there are: {known}"))
        })?;
        // A write fails if the user quits the pager early, which is not an error.
        drop(self.target.write_all(format!("{found:#}\n").as_bytes()));
        self.target.finish()
    }
}

fn document(shell: &Shell, path: &str, request: Request) -> Result<Value, Failure> {
    let answer = shell.connection.wait(text(shell.connection.client(), request))?;
    serde_json::from_str(&answer)
        .map_err(|error| Failure::new(Exit::Failed, format!("{path} is no JSON: {error}")))
}

/// Gives the answer to a request as text.
async fn text(client: &Client, request: Request) -> Result<String, rq_client::Error> {
    let mut answer = client.send(request).await?.accept().await?;
    Ok(String::from_utf8_lossy(&answer.bytes().await?).into_owned())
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
                dump.push_str("it does not answer\n");
                continue;
            };
            let member = client.for_member(api_url.parse()?)?;
            let pretty = Params { pretty: true, ..Params::default() }.encode();
            for path in [paths::STATUS, paths::NODES, paths::READYZ, paths::DEBUG_VARS] {
                let answer = text(&member, Request::get(format!("{path}?{pretty}"))).await;
                let answer = answer.unwrap_or_else(|error| error.to_string());
                dump.push_str(&format!("---- {path}\n{}\n", answer.trim_end()));
            }
        }
        Ok::<_, rq_client::Error>(dump)
    };
    let dump = shell.connection.wait(gather)?;
    std::fs::write(&path, dump).map_err(|error| {
        Failure::new(Exit::Failed, format!("{path} cannot be written: {error}"))
    })?;
    shell.say(&format!("{path} is written"));
    Ok(())
}
