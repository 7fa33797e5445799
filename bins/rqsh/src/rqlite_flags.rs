//! Accepts the flags of rqlite's shell when the program is installed as `rqlite`.

use std::{env, ffi::OsString, path::PathBuf, time::Duration};

use clap::{ArgAction, CommandFactory as _, Parser};
use rq_terminal::settings::Settings;

use crate::{cli::Cli, output::mode::Mode};
use rq_api::params::percent_encode;
use rq_command::cli::unless_accidental_help;

/// The program name that turns the emulation on.
const NAME: &str = "rqlite";

/// The SQL shell of rq, with the flags of rqlite's shell
#[derive(Clone, Debug, Parser)]
#[command(name = NAME, disable_version_flag = true, after_help = "rqsh is the same program with its own flags and more features.")]
struct RqliteFlags {
    /// Comma-separated list of fallback hosts, as host:port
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
    /// URL path prefix of the API
    #[arg(short = 'P', long, default_value = "/")]
    prefix: String,
    /// Do not verify the server's certificate
    #[arg(short, long)]
    insecure: bool,
    /// PEM file of the trusted CA certificates
    #[arg(short, long)]
    ca_cert: Option<PathBuf>,
    /// PEM file of the client certificate, for mTLS
    #[arg(short = 'd', long)]
    client_cert: Option<PathBuf>,
    /// PEM file of the client certificate's private key
    #[arg(short = 'k', long)]
    client_key: Option<PathBuf>,
    /// Credentials, as user:password
    #[arg(short, long)]
    user: Option<String>,
    /// Print the version
    #[arg(short, long, action = ArgAction::Version)]
    version: Option<bool>,
    /// Statement timeout, such as 30s; a bare number means seconds
    #[arg(short = 't', long, default_value = "30s", value_parser = time)]
    http_timeout: Duration,
}

/// Whether the program was run as `rqlite`.
pub(crate) fn is_called(program: Option<&OsString>) -> bool {
    program.is_some_and(|path| PathBuf::from(path).file_name().is_some_and(|name| name == NAME))
}

/// Parses the flags of rqlite's shell and converts them to those of `rqsh`.
///
/// # Errors
/// The arguments are invalid, or request help.
pub(crate) fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    let command = || RqliteFlags::command().version(env!("CARGO_PKG_VERSION"));
    let flags = command()
        .try_get_matches_from(words)
        .map_err(|error| unless_accidental_help(error, command(), words))?;
    let flags = <RqliteFlags as clap::FromArgMatches>::from_arg_matches(&flags)?;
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

fn hosts(flags: &RqliteFlags) -> Vec<String> {
    let is_named = flags.host.is_some() || flags.port.is_some() || flags.scheme.is_some();
    let from_environment =
        env::var("RQLITE_HOST").ok().filter(|host| !is_named && !host.is_empty());
    let scheme = flags.scheme.as_deref().unwrap_or("http");
    let first = from_environment.unwrap_or_else(|| {
        let host = flags.host.as_deref().unwrap_or("127.0.0.1");
        // An IPv6 address needs brackets.
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        format!("{scheme}://{host}:{}", flags.port.unwrap_or(4001))
    });
    let others = flags.alternatives.iter().map(|host| host.trim()).filter(|host| !host.is_empty());
    let others = others.map(|host| format!("{scheme}://{host}"));
    // Escape the credentials, so that the URL can carry any character.
    let user = flags.user.as_ref().map(|user| {
        let (user, password) = user.split_once(':').unwrap_or((user, ""));
        format!("{}:{}@", percent_encode(user), percent_encode(password))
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

/// Parses a duration. As in rqlite's shell, a number without a unit counts seconds.
fn time(text: &str) -> Result<Duration, String> {
    let unit = if text.ends_with(|c: char| c.is_ascii_digit()) { "s" } else { "" };
    rq_terminal::settings::duration(&format!("{text}{unit}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rqlite_flags_are_converted_to_host_urls() {
        for (words, expected) in [
            (vec![], vec!["http://127.0.0.1:4001/"]),
            (vec!["-H", "::1", "-p", "1"], vec!["http://[::1]:1/"]),
            (vec!["-H=db", "-s", "https", "-P", "pre"], vec!["https://db:4001/pre"]),
            (vec!["-a", "b:2, ,c:3"], vec!["http://127.0.0.1:4001/", "http://b:2/", "http://c:3/"]),
            (vec!["--host", "a", "-u", "u:p:@"], vec!["http://u:p%3A%40@a:4001/"]),
        ] {
            let all = [vec![NAME], words].concat().into_iter().map(OsString::from);
            let cli = parse(&all.collect::<Vec<_>>()).expect("they are right");
            assert_eq!(cli.settings.hosts, expected);
        }
        assert_eq!(time("5"), Ok(Duration::from_secs(5)));
        parse(&[NAME, "-s", "ftp"].map(OsString::from)).expect_err("there is no such scheme");
    }
}
