//! The SQL shell: runs statements from a prompt, the command line or scripts, on an rq or rqlite cluster.
//!
//! [`cli`] parses the flags and `access` builds the client. Input comes from the prompt (`input`) or from a file (`reading`),
//! and `script` splits both into items, which `interpreter` runs. A dot command is defined in `catalog` and handled in
//! `commands`. A statement goes to `statement`, which queues it in a `transaction`, runs it in one that is `live` on the server,
//! or passes it to `request`. There `connection` sends it, `output` prints its rows as they arrive, and `summary` describes the
//! result. `forecast` reads a script ahead, so that `enclosure` can make several of its statements one transaction.
//! `foreign_keys` enforces foreign keys, and `lookup` and `diagnostic` explain errors.
//!
//! The modules are declared from the bottom up: each uses only those in its own group or an earlier one.

// Text processing, without state.
mod catalog;
mod diagnostic;
mod exports;
mod keywords;
mod output;
mod own_writes;
mod parameters;
mod plan;
mod reading;
mod script;
mod server;
mod similar;
mod sql;
mod sqlite3_flags;
mod steps;
mod units;
mod words;
mod write_runs;

// The parts of the shell's state.
mod access;
mod connection;
mod greeting;
mod history;
mod log;
mod options;
mod schema;
mod scope;
mod session;
mod shell;
mod suggest;

// Running statements and scripts.
mod commit;
mod confirm;
mod enclosure;
mod forecast;
mod foreign_keys;
mod interpreter;
mod live;
mod lookup;
mod order;
mod prompt;
mod request;
mod statement;
mod summary;
mod transaction;

// The user interface.
pub mod cli;
mod commands;
mod input;
mod rqlite_flags;

use std::{
    env,
    ffi::OsString,
    io::{self, IsTerminal as _},
    path::PathBuf,
    process::ExitCode,
};

use clap::error::{ContextKind, ContextValue};
use rq_api::params::Level;
use rq_terminal::{
    failure::{Exit, Failure},
    level::ReadLevel,
    profile,
    settings::Settings,
    signals::{self, Signal},
    terminal::Consent,
};

pub use crate::output::mode::Mode;
use crate::{
    access::Connector,
    cli::{Cli, ScriptSource},
    forecast::{Extent, Forecast},
    options::{DEFAULT_PROMPT, Options, Timer},
    output::{default_mode, mode::Style},
    shell::{Invocation, Shell, report},
};

/// The default pager.
const PAGER: &str = "less -SRXF";

/// Runs the program with its command-line arguments and returns its exit code.
pub fn run(words: impl IntoIterator<Item = OsString>) -> ExitCode {
    let words: Vec<_> = words.into_iter().collect();
    let is_rqlite = rqlite_flags::is_called(words.first());
    let parsed = if is_rqlite {
        rqlite_flags::parse(&words).map(|cli| (cli, Vec::new()))
    } else {
        cli::parse(words)
    };
    let (cli, sources) = match parsed {
        Ok(parsed) => parsed,
        Err(mut error) => {
            // Other shells have a flag per output mode, such as `--csv`.
            let flag =
                error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
            if let Some(mode) = Mode::find(flag.trim_start_matches('-')) {
                let tip = format!("-o {} selects that output mode", mode.name());
                error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
            }
            // A closed stream leaves nowhere to report the error.
            drop(error.print());
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8));
        }
    };
    match start(&cli, sources, is_rqlite) {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            report(&failure);
            ExitCode::from(failure.exit as u8)
        }
    }
}

/// Runs the prompt or the given sources, and returns the exit code set by `.exit`.
fn start(cli: &Cli, mut sources: Vec<ScriptSource>, is_rqlite: bool) -> Result<u8, Failure> {
    // The prompt for a password already needs the handlers.
    signals::install()?;
    let is_screen = io::stdout().is_terminal();
    let is_interactive = !cli.batch && sources.is_empty() && io::stdin().is_terminal() && is_screen;
    let mut access = access(cli)?;
    let client = access.client()?;
    let options = options(cli, access.settings.level, is_interactive, is_screen)?;
    // Scripts written for rqlite do not expect confirmation prompts.
    let yes = cli.yes || is_rqlite && !is_interactive;
    let consent = Consent { yes, confirm: cli.confirm.clone() };
    // Show summaries for command-line statements too, if the output is a terminal.
    let is_one_liner = sources.iter().all(|source| matches!(source, ScriptSource::Text(_)));
    let has_footer = is_interactive || is_screen && io::stderr().is_terminal() && is_one_liner;
    let invocation =
        Invocation { is_interactive, has_footer, is_quiet: cli.quiet, is_rqlite, consent };
    let mut shell = Shell::new(client, access, invocation, options, commands::run)?;
    shell.session.parameters.extend(cli.param.iter().cloned());
    if is_interactive {
        let code = prompt(&mut shell, cli.no_init)?;
        // If output is piped to a program, wait for it to exit.
        return shell.target.reset(None).map(|()| code);
    }
    if shell.invocation.has_footer {
        // Catch Ctrl-C to report a write's outcome. Scripts do not: Ctrl-C must end their wait for input.
        shell.connection.catch_interrupts();
    }
    if sources.is_empty() {
        sources.push(ScriptSource::File(PathBuf::from("-")));
    }
    shell.connection.find_host();
    let done = run_sources(&mut shell, &sources, cli.transaction);
    shell.abort_live();
    let done = done.and(shell.target.reset(None));
    if let Err(failure) = &done
        && shell.connection.has_delayed_termination()
    {
        // End by the signal, as between two statements, so that a loop in the calling shell ends too.
        report(failure);
        Signal::Interrupt.end_process();
    }
    match shell.scripts.exit_code {
        // A non-zero code from `.exit` takes precedence over an earlier error.
        Some(code) if code > 0 => {
            if let Err(failure) = done {
                report(&failure);
            }
            Ok(code)
        }
        _ => done.map(|()| 0),
    }
}

fn run_sources(shell: &mut Shell, sources: &[ScriptSource], is_whole: bool) -> Result<(), Failure> {
    if is_whole {
        shell.session.is_one_transaction = true;
        shell.begin(false)?;
        shell.session.carryover.add("BEGIN");
    }
    plan_sources(shell, sources)?;

    let mut first = None;
    for source in sources {
        shell.scripts.plan.steps_begun += 1;
        let done = match source {
            ScriptSource::Text(text) => shell.run_script("", io::Cursor::new(text.clone())),
            ScriptSource::File(path) => shell.run_file(path),
        };
        if let Err(failure) = done {
            let failure = shell.abandon_enclosure(failure);
            if shell.options.stops_on_error || is_whole || shell.is_stopped_by(&failure) {
                return Err(failure);
            }
            report(&failure);
            first.get_or_insert(Failure::new(failure.exit, ""));
        }
        if shell.scripts.exit_code.is_some() {
            break;
        }
    }
    if is_whole {
        // Roll back if the script exits with a non-zero code.
        let has_failed = shell.scripts.exit_code.is_some_and(|code| code > 0);
        let ended = if has_failed { shell.roll_back() } else { shell.commit() };
        ended.map_err(|failure| shell.scripts.locate(failure))?;
    }
    shell.end_enclosure()?;
    shell.end_of_input()?;
    first.map_or(Ok(()), Err)
}

/// Makes one plan for all scripts of the command line.
fn plan_sources(shell: &mut Shell, sources: &[ScriptSource]) -> Result<(), Failure> {
    let mut forecast = Forecast::new(shell.invocation.is_rqlite);
    for source in sources {
        match source {
            ScriptSource::Text(text) => forecast.add_text(text),
            ScriptSource::File(path) => forecast.add_file(path, None, 0),
        }
    }
    shell.plan_script(&forecast, Extent { has_start: true, has_end: true, is_all_input: true })
}

/// Runs the interactive prompt.
fn prompt(shell: &mut Shell, no_init: bool) -> Result<u8, Failure> {
    shell.connection.catch_interrupts();
    let greeting = shell.connection.greeting()?;
    shell.say(&format!(
        "rqsh {}, {greeting}\n.help lists the commands, .exit quits",
        env!("CARGO_PKG_VERSION")
    ));
    shell.connection.request_members();
    shell.refresh_schema();
    let init = profile::folder().map(|directory| directory.join("rqshrc"));
    if let Some(init) = init.filter(|init| !no_init && init.exists())
        && let Err(failure) = shell.run_file(&init)
    {
        report(&failure);
    }
    input::run(shell)?;
    Ok(shell.scripts.exit_code.unwrap_or_default())
}

fn access(cli: &Cli) -> Result<Connector, Failure> {
    let mut flags = Settings { fk: cli.fk.choice, ..cli.settings.clone() };
    if let Some(host) = &cli.host {
        let looks_like_file =
            [".sql", ".db", ".sqlite", ".sqlite3"].iter().any(|end| host.ends_with(end));
        if looks_like_file && PathBuf::from(host).is_file() {
            let message = format!(
                "{host} is a file, not a host: -f FILE runs a script, .load FILE loads a database into a cluster"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        flags.hosts = host.split(',').map(str::to_owned).collect();
    }
    let profile = match &cli.profile {
        Some(name) => Some(name.clone()),
        None => profile::from_environment(&flags)?,
    };
    Ok(Connector {
        flags,
        profile,
        connect: cli.connect_timeout,
        total: cli.timeout,
        settings: Settings::default(),
        user: None,
    })
}

fn options(
    cli: &Cli,
    default_level: Option<ReadLevel>,
    is_interactive: bool,
    is_screen: bool,
) -> Result<Options, Failure> {
    let level = cli.level.or(default_level).map_or(Level::Weak, Into::into);
    if cli.freshness.is_some() && level != Level::None {
        let message = "--freshness applies only to --level none";
        return Err(Failure::new(Exit::Usage, message));
    }
    let mut style = Style::new(cli.output.unwrap_or(default_mode(is_screen)));
    style.has_header = !cli.no_header;
    style.is_exact = cli.exact;
    style.null.clone_from(&cli.null);
    style.separator.clone_from(&cli.separator);
    let named = ["RQSH_PAGER", "PAGER"].into_iter().find_map(|name| env::var(name).ok());
    let pager = named.unwrap_or_else(|| PAGER.to_owned());
    Ok(Options {
        style,
        is_mode_chosen: cli.output.is_some(),
        level,
        freshness: cli.freshness,
        is_strict: false,
        timer: Timer::Off,
        has_changes: false,
        has_echo: cli.echo,
        stops_on_error: !cli.keep_going,
        forces_writes: false,
        is_read_only: cli.read_only,
        explains: false,
        has_vi_keys: false,
        unexpanded: None,
        pager: Some(pager).filter(|pager| is_interactive && !pager.is_empty()),
        prompt: DEFAULT_PROMPT.to_owned(),
    })
}
