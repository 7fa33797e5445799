//! The server program: command line, configuration, logs, start and stop.
//!
//! A run has these stages: [`goflag`] parses the arguments by the definitions in [`cli`], after those that
//! `config_file` derives from `-config`; [`config`] validates them, `refusals` rejects unsafe ones,
//! [`telemetry`] sets up logging, and `startup` opens the listeners, the node and the HTTP server. Nothing is opened,
//! bound or created before the configuration is valid. Requested output (`-version`, `-h`, `-inspect`) goes to standard
//! output, everything else to standard error.
//!
//! | exit code | when |
//! |---|---|
//! | 0 | stopped by SIGTERM or SIGINT; `-version`; `-h`; `-inspect`; `-print-config`; `-check` without errors |
//! | 1 | conflicting or unsafe flags; any failure at start or while running |
//! | 2 | an unknown flag, an invalid value, or an invalid configuration file |

pub mod cli;
pub mod config;
pub mod goflag;
pub mod telemetry;
pub mod usage;
pub mod version;

mod config_file;
mod inspect;
mod protections;
mod refusals;
mod startup;

use std::{env, ffi::OsString, io::Write as _, path::Path, process::ExitCode};

use crate::{
    config::{Config, ConfigError},
    config_file::ConfigFile,
    goflag::ParseStop,
};

/// How the program was called.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// The last part of the path it was called by, for example `rqd` or `rqlited`.
    pub program: String,
    /// All arguments, starting with the program's path.
    pub args: Vec<OsString>,
}

/// The text to print and the code to exit with instead of running a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EarlyExit {
    /// The text, including line ends. Goes to standard output if the code is 0, otherwise to standard error.
    pub text: String,
    /// The exit code.
    pub code: u8,
}

/// Runs the program with these arguments and returns its exit code.
pub fn run(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let invocation = Invocation::new(args);
    match prepare(&invocation, startup::sqlite_version()) {
        Ok(config) => {
            if let Err(error) = telemetry::install(&invocation.program, config.log) {
                let text = format!("fatal: cannot start the logging thread: {error}\n");
                return EarlyExit { text, code: 1 }.print();
            }
            if config.only_check {
                let errors = startup::check::errors(&config);
                telemetry::flush(telemetry::FLUSH_TIMEOUT);
                return EarlyExit::after_check(&errors).print();
            }
            let code = startup::run(&invocation, config);
            telemetry::flush(telemetry::FLUSH_TIMEOUT);
            code
        }
        Err(exit) => exit.print(),
    }
}

impl EarlyExit {
    /// The result of `-check`.
    fn after_check(errors: &[String]) -> Self {
        if errors.is_empty() {
            return Self { text: "the configuration is valid\n".to_owned(), code: 0 };
        }
        Self { text: fatal_lines(errors), code: 1 }
    }

    /// Prints the text and returns the exit code.
    fn print(&self) -> ExitCode {
        let text = self.text.as_bytes();
        // A closed stream leaves nowhere to report the error.
        drop(match self.code {
            0 => std::io::stdout().write_all(text),
            _ => std::io::stderr().write_all(text),
        });
        ExitCode::from(self.code)
    }
}

fn fatal_lines(errors: &[String]) -> String {
    let lines: Vec<_> = errors.iter().map(|error| format!("fatal: {error}\n")).collect();
    lines.concat()
}

/// Turns the arguments into a configuration, or into the text to print instead of running a node.
pub fn prepare(invocation: &Invocation, sqlite_version: &str) -> Result<Config, EarlyExit> {
    let program = &invocation.program;
    let args = invocation.args.get(1..).unwrap_or_default();
    if args.is_empty() {
        let text = "failed to parse command-line flags: missing required argument: DataPath";
        return Err(EarlyExit { text: telemetry::line(program, text), code: 1 });
    }
    let stopped = |stop| match stop {
        ParseStop::Help => EarlyExit { text: usage::render(program), code: 0 },
        ParseStop::Invalid(text) => {
            EarlyExit { text: format!("{text} (see {program} -h)\n"), code: 2 }
        }
    };
    let mut args = goflag::normalize(args.iter().cloned()).map_err(stopped)?;
    let warnings =
        protections::merge_repeated(&mut args).map_err(ParseStop::Invalid).map_err(stopped)?;
    let parse = |flags: &[String]| {
        goflag::parse_with_text(flags.iter().map(OsString::from).chain(args.iter().cloned()))
            .map_err(stopped)
    };
    let (given, _) = parse(&[])?;
    if given.general.version.0 {
        return Err(EarlyExit { text: version::line(program, sqlite_version), code: 0 });
    }
    let file = read_config_file(&given)?;
    let (mut cli, matches) = parse(&file.flags)?;
    if cli.args.is_empty() {
        cli.args.extend(file.data_directory.map(OsString::from));
    }
    cli.variables = cli::Variables::read(|name| env::var(name).ok());

    let refusals = refusals::all(&cli);
    let mut config = Config::check(&cli).map_err(|problem| {
        let text = match &problem {
            ConfigError::Fatal(_) | ConfigError::Bare(_) => format!("{problem}\n"),
            ConfigError::Logged(text) => telemetry::line(program, text),
        };
        EarlyExit { text: text + &fatal_lines(&refusals), code: 1 }
    })?;
    config.warnings.extend(warnings);
    if cli.file.print_config.0 {
        let text = config_file::render(&matches, &config.data_directory, &file.secrets);
        return Err(EarlyExit { text, code: 0 });
    }
    if cli.own.inspect.0 {
        return Err(inspect::report(&config.data_directory));
    }
    if !config.only_check && !refusals.is_empty() {
        return Err(EarlyExit { text: fatal_lines(&refusals), code: 1 });
    }
    config.refusals = refusals;
    Ok(config)
}

/// Reads the file of `-config`. Without that flag, the result has no settings.
fn read_config_file(given: &cli::Cli) -> Result<ConfigFile, EarlyExit> {
    let path = &given.file.config;
    let invalid = |text: String| EarlyExit { text: text + "\n", code: 2 };
    let is_toml = |path: &&Path| path.extension().is_some_and(|it| it == "toml") && path.is_file();
    if let Some(file) = given.args.first().map(Path::new).filter(is_toml) {
        let file = file.to_string_lossy();
        let argument = rq_text::command_line(&[&file]);
        return Err(invalid(format!(
            "{file} is not a data directory; did you mean -config {argument}?"
        )));
    }
    if path.is_empty() {
        return Ok(ConfigFile::default());
    }
    if Path::new(path).is_dir() {
        return Err(invalid(format!(
            "{path} is a directory: -config takes a file, such as rqd.toml"
        )));
    }
    let file = ConfigFile::read(Path::new(path), &|name| env::var(name).ok()).map_err(invalid)?;
    if given.args.is_empty() && file.data_directory.is_none() {
        return Err(invalid(format!("no data directory: set data-dir in {path}")));
    }
    Ok(file)
}

impl Invocation {
    /// Takes all arguments of a process, starting with the program's path.
    pub fn new(args: impl IntoIterator<Item = OsString>) -> Self {
        let args: Vec<_> = args.into_iter().collect();
        let program = args
            .first()
            .and_then(|word| Path::new(word).file_name())
            .map_or_else(|| "rqd".to_owned(), |name| name.to_string_lossy().into_owned());
        Self { program, args }
    }
}

#[cfg(test)]
mod tests;
