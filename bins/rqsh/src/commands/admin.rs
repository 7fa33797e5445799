//! Parses the flags of an administrative dot command, and runs the command that `rqctl` shares on the shell's connection.

use std::ffi::OsString;

use clap::{Arg, Args, FromArgMatches as _};
use rq_command::{
    Context, ShellSession,
    cli::{GlobalOptions, attach_compress_value, reason, unless_accidental_help},
    store_timeout,
};
use rq_terminal::{
    failure::Failure,
    interruption,
    settings::Settings,
    signals,
    terminal::{colours, print},
};

use super::arguments::Arguments;
use crate::shell::Shell;

/// Parses the arguments as an `A`, then runs `command` with them.
pub(super) fn run<A: Args>(
    shell: &mut Shell,
    arguments: &Arguments<'_>,
    command: impl AsyncFnOnce(&Context, A) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let Some((args, flags)) = parse(arguments)? else { return Ok(()) };
    execute(shell, flags, async |context| command(context, args).await)
}

/// Builds the parser of a dot command that takes the arguments `A` and the global options.
pub(super) fn parser<A: Args>(name: &str) -> clap::Command {
    let command = clap::Command::new("rqsh").bin_name(format!(".{name}")).no_binary_name(true);
    // The shell is connected already. These flags are parsed only so that `parse` can explain that.
    let hide_connection = |arg: Arg| match arg.get_help_heading() {
        Some("Connection") if arg.get_id() != "timeout" => arg.hide(true),
        _ => arg,
    };
    let command = GlobalOptions::augment_args(command).mut_args(hide_connection);
    A::augment_args(command.next_help_heading(None)).color(colours())
}

/// Parses the arguments. Returns `None` after printing the help for `--help`.
pub(super) fn parse<A: Args>(
    arguments: &Arguments<'_>,
) -> Result<Option<(A, GlobalOptions)>, Failure> {
    let mut words: Vec<_> = arguments.words.iter().map(OsString::from).collect();
    attach_compress_value(&mut words);
    let parser = parser::<A>(arguments.command.name).about(arguments.command.help);
    let parsed = parser.clone().long_about(None).try_get_matches_from(&words).and_then(|matches| {
        Ok((A::from_arg_matches(&matches)?, GlobalOptions::from_arg_matches(&matches)?))
    });
    match parsed.map_err(|error| unless_accidental_help(error, parser, &words)) {
        Err(help) if !help.use_stderr() => print(help.to_string().as_bytes()).map(|()| None),
        Err(error) => Err(arguments.wrong(&reason(&error))),
        Ok((_, flags)) if flags.settings != Settings::default() || flags.profile.is_some() => {
            Err(arguments.wrong("this command uses the shell's connection; .connect changes that"))
        }
        Ok((_, flags)) if flags.exit_code && !flags.dry_run => {
            Err(arguments.wrong("--exit-code needs --dry-run"))
        }
        Ok(parsed) => Ok(Some(parsed)),
    }
}

/// Runs `command` with the shell's connection and settings, to which `flags` add.
pub(super) fn execute(
    shell: &mut Shell,
    flags: GlobalOptions,
    command: impl AsyncFnOnce(&Context) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let flags = GlobalOptions {
        yes: flags.yes || shell.invocation.consent.yes,
        confirm: flags.confirm.or_else(|| shell.invocation.consent.confirm.clone()),
        quiet: flags.quiet || shell.invocation.is_quiet,
        // Needed to print the command that undoes a change.
        settings: Settings {
            level: None,
            production: false,
            fk: shell.foreign_keys_choice(),
            ..shell.access.settings.clone()
        },
        ..flags
    };
    // The settings have the value of this PRAGMA, so that the command's own --fk can override it.
    let mut pragmas = shell.session.pragmas.clone();
    pragmas.remove("foreign_keys");
    let session = ShellSession {
        client: shell.connection.client().aside(),
        production: shell.access.production().map(str::to_owned),
        pragmas: pragmas.into_values().collect(),
    };
    shell.session.foreign_keys.is_stale = true;
    let context = Context::for_shell(flags, session);
    let running = Box::pin(async {
        let _status_line = context.status_line("running the command");
        context.explain_waits(store_timeout::run(&context, Box::pin(command(&context)))).await
    });
    // Even a command that has nothing to report must not end the shell in silence.
    interruption::require_cleanup();
    let result = shell.connection.finish(interruption::run(running));

    // A command that has finished despite SIGTERM or SIGHUP must still be the last one.
    if let Some(termination) = signals::return_to_shell() {
        shell.scripts.exit_code = Some(termination.exit as u8);
        let message = result.err().map_or(termination.message, |failure| failure.message);
        return Err(Failure::new(termination.exit, message));
    }
    result?;

    // The command may have changed the schema.
    shell.refresh_schema();
    Ok(())
}
