//! Emulates rqlite's shell when the program is installed as `rqlite`: accepts its flags, ends a statement at the end of
//! the line, and prints what scripts expect. No other module checks for that name.

use std::{env, ffi::OsString, path::PathBuf, time::Duration};

use clap::{ArgAction, CommandFactory as _, Parser};
use rq_api::{duration::GoDuration, paths, results::stream::ResultEnd};
use rq_client::Statement;
use rq_terminal::{failure::Failure, settings::Settings, terminal::print};

use crate::{
    cli::Cli,
    output::{mode::Mode, present::Ended},
    shell::Shell,
    statement::counted,
};

/// The name that makes the difference.
const NAME: &str = "rqlite";

/// The SQL shell of rq, with the flags of rqlite's shell
#[derive(Clone, Debug, Parser)]
#[command(name = NAME, disable_version_flag = true, after_help = "rqsh is the same program with flags of its own, which do more.")]
struct Flags {
    /// Other hosts to try, as host:port with commas between them
    #[arg(short, long, value_delimiter = ',')]
    alternatives: Vec<String>,
    /// http or https
    #[arg(short, long, value_parser = ["http", "https"])]
    scheme: Option<String>,
    /// Host [default: 127.0.0.1]
    #[arg(short = 'H', long)]
    host: Option<String>,
    /// Port [default: 4001]
    #[arg(short, long)]
    port: Option<u16>,
    /// Path before those of the API
    #[arg(short = 'P', long, default_value = "/")]
    prefix: String,
    /// Believe any server
    #[arg(short, long)]
    insecure: bool,
    /// PEM file of the authorities that may vouch for servers
    #[arg(short, long)]
    ca_cert: Option<PathBuf>,
    /// PEM file of the certificate to show to servers
    #[arg(short = 'd', long)]
    client_cert: Option<PathBuf>,
    /// PEM file of its key
    #[arg(short = 'k', long)]
    client_key: Option<PathBuf>,
    /// User and password with a colon between them
    #[arg(short, long)]
    user: Option<String>,
    /// Print the version
    #[arg(short, long, action = ArgAction::Version)]
    version: Option<bool>,
    /// How long a statement may take, like 30s; a number alone means seconds
    #[arg(short = 't', long, default_value = "30s", value_parser = time)]
    http_timeout: Duration,
}

/// Whether the program was called by that name.
pub(crate) fn is_called(program: Option<&OsString>) -> bool {
    program.is_some_and(|path| PathBuf::from(path).file_name().is_some_and(|name| name == NAME))
}

/// Parses the flags of rqlite's shell into those of this one.
///
/// # Errors
/// They are wrong, or ask for help.
pub(crate) fn parse(words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let flags = Flags::command().version(env!("CARGO_PKG_VERSION")).try_get_matches_from(words)?;
    let flags = <Flags as clap::FromArgMatches>::from_arg_matches(&flags)?;
    let mut cli = Cli::parse_from([NAME]);
    cli.settings = Settings {
        hosts: hosts(&flags),
        ca: flags.ca_cert,
        cert: flags.client_cert,
        key: flags.client_key,
        insecure: flags.insecure,
        ..Settings::default()
    };
    cli.timeout = Some(flags.http_timeout);
    cli.output = Some(Mode::Table);
    // In rqlite's shell, errors do not end a script.
    cli.keep_going = true;
    Ok(cli)
}

fn hosts(flags: &Flags) -> Vec<String> {
    let is_named = flags.host.is_some() || flags.port.is_some() || flags.scheme.is_some();
    let of_environment = env::var("RQLITE_HOST").ok().filter(|host| !is_named && !host.is_empty());
    let scheme = flags.scheme.as_deref().unwrap_or("http");
    let first = of_environment.unwrap_or_else(|| {
        let host = flags.host.as_deref().unwrap_or("127.0.0.1");
        // An IPv6 address has colons of its own.
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        format!("{scheme}://{host}:{}", flags.port.unwrap_or(4001))
    });
    let others = flags.alternatives.iter().map(|host| host.trim()).filter(|host| !host.is_empty());
    let others = others.map(|host| format!("{scheme}://{host}"));
    // Escape the credentials, so that the URL can carry any character.
    let user = flags.user.as_ref().map(|user| {
        let (user, password) = user.split_once(':').unwrap_or((user, ""));
        format!("{}:{}@", escaped(user), escaped(password))
    });
    let user = user.unwrap_or_default();
    let prefix = flags.prefix.trim_matches('/');
    std::iter::once(first)
        .chain(others)
        .map(|host| {
            let (scheme, host) = host.split_once("://").unwrap_or(("http", &host));
            format!("{scheme}://{user}{}/{prefix}", host.trim_end_matches('/'))
        })
        .collect()
}

fn escaped(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

fn time(text: &str) -> Result<Duration, String> {
    let text = if text.ends_with(|c: char| c.is_ascii_digit()) {
        format!("{text}s")
    } else {
        text.to_owned()
    };
    let time: Result<GoDuration, _> = text.parse();
    time.ok().and_then(GoDuration::positive).ok_or_else(|| "write it like 30s".to_owned())
}

/// Runs a command that prints something else there. Gives `None` for all others.
pub(crate) fn run(shell: &mut Shell, name: &str, rest: &str) -> Option<Result<(), Failure>> {
    let sql =
        |shell: &mut Shell, sql: &str| shell.run_now(Statement::new(sql), shell.options.level);
    Some(match (name, rest) {
        ("tables", "") => {
            sql(shell, "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")
        }
        ("schema", "") => sql(shell, "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL"),
        ("indexes", "") => sql(shell, "SELECT sql FROM sqlite_schema WHERE type = 'index'"),
        ("nodes", _) => shell.print_part(paths::NODES, ""),
        ("leader", _) => shell.print_part(paths::LEADER, ""),
        ("status", key) => shell.print_part(paths::STATUS, key),
        // rqlite's `column` mode draws borders, like `table` here.
        ("mode", "") if shell.options.look.mode == Mode::Table => print(b"column\n"),
        ("mode", "column") => {
            shell.options.look.mode = Mode::Table;
            Ok(())
        }
        (_, "") => return None,
        ("backup", path) => {
            write(shell, &format!("backup {}", quoted(path)), "backup file written successfully")
        }
        ("dump", rest) => {
            let (path, tables) = rest.split_once(' ').unwrap_or((rest, ""));
            // Our own `.dump` suspects a table in a bare name.
            let here = if path.contains(['/', '-']) { "" } else { "./" };
            let command = format!("dump {} {tables}", quoted(&format!("{here}{path}")));
            write(shell, &command, "SQL text file written successfully")
        }
        ("restore", path) => replace(shell, path, "load", "Database restored successfully."),
        ("boot", path) => replace(shell, path, "boot", "Node booted successfully."),
        ("remove", node) => without_question(shell, node, &format!("remove {}", quoted(node))),
        _ => return None,
    })
}

/// Writes a copy in the place of the last one, as scripts expect.
fn write(shell: &mut Shell, command: &str, done: &str) -> Result<(), Failure> {
    without_question(shell, "", &format!("{command} --force"))?;
    print(format!("{done}\n").as_bytes())
}

/// Replaces the database.
fn replace(shell: &mut Shell, path: &str, command: &str, done: &str) -> Result<(), Failure> {
    let leader = shell.connection.wait(shell.connection.client().leader())?;
    without_question(shell, &leader.id, &format!("{command} {}", quoted(path)))?;
    print(format!("{done}\n").as_bytes())
}

/// Runs a command of this shell that would want a name to be typed.
fn without_question(shell: &mut Shell, name: &str, command: &str) -> Result<(), Failure> {
    shell.consent.confirm = Some(name.to_owned());
    // The command itself is the same under both names.
    shell.is_rqlite = false;
    let done = crate::commands::run(shell, &format!(".{command}"));
    shell.is_rqlite = true;
    shell.consent.confirm = None;
    done
}

/// Holds a path together, whatever is in it but both kinds of quotes.
fn quoted(path: &str) -> String {
    let quote = if path.contains('\'') { '"' } else { '\'' };
    format!("{quote}{path}{quote}")
}

/// Says what a write did.
pub(crate) fn describe(ended: &[Ended], has_changes: bool) -> Result<(), Failure> {
    for ended in ended {
        if let ResultEnd::Done { rows_affected, last_insert_id, .. } = ended.end {
            print(format!("{} affected\n", counted(rows_affected, "row")).as_bytes())?;
            if let Some(id) = last_insert_id.filter(|_| has_changes) {
                print(format!("last insert ID: {id}\n").as_bytes())?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_mean_the_same() {
        for (words, expected) in [
            (vec![], vec!["http://127.0.0.1:4001/"]),
            (vec!["-H", "::1", "-p", "1"], vec!["http://[::1]:1/"]),
            (vec!["-H=db", "-s", "https", "-P", "pre"], vec!["https://db:4001/pre"]),
            (vec!["-a", "b:2, ,c:3"], vec!["http://127.0.0.1:4001/", "http://b:2/", "http://c:3/"]),
            (vec!["--host", "a", "-u", "u:p:@"], vec!["http://%75:%70%3A%40@a:4001/"]),
        ] {
            let all = [vec![NAME], words].concat().into_iter().map(OsString::from);
            let cli = parse(all.collect()).expect("they are right");
            assert_eq!(cli.settings.hosts, expected);
        }
        assert_eq!(time("5"), Ok(Duration::from_secs(5)));
        parse([NAME, "-s", "ftp"].map(OsString::from).to_vec())
            .expect_err("there is no such scheme");
    }
}
