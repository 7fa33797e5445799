//! The handlers of the dot commands, and their dispatcher. `catalog` defines the commands' names and help.

mod admin;
mod arguments;
mod batch;
mod cluster;
mod compare;
pub(crate) mod edit;
mod help;
mod history;
pub(crate) mod import;
mod param;
mod passages;
pub(crate) mod queries;
mod report;
mod rqlite;
mod run;
mod schema;
mod settings;
mod shapes;
mod shrink;
mod watch;
mod web;
mod writes;

use rq_terminal::failure::Failure;

use self::arguments::{Arguments, Handler, not_applicable};
use crate::{
    catalog::{CLUSTER_COMMANDS, Command, CommandId, DATA_COMMANDS, find},
    order::Dependence,
    shell::Shell,
};

/// Parses a line as a dot command and runs it.
///
/// # Errors
/// The command is unknown, its arguments are invalid, or it fails.
pub(crate) fn run(shell: &mut Shell, line: &str) -> Result<(), Failure> {
    let (name, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    // `\echo` prints text, as in psql; `.echo` is a switch, as in sqlite3.
    let is_print = name == "\\echo" && !matches!(rest.trim(), "on" | "off");
    let command = find(match name {
        _ if is_print => "print",
        "\\dt+" => "describe",
        _ => name,
    })?;
    let loads = DATA_COMMANDS.contains(&command.name);
    if loads && command.id != CommandId::Import && shell.session.transaction.is_some() {
        return Err(not_applicable(&format!(
            ".{} cannot be part of a transaction; COMMIT or ROLLBACK ends the one that is open",
            command.name
        )));
    }
    if matches!(command.id, CommandId::Dump | CommandId::Backup) {
        shell.expect_no_pending_writes(command.name)?;
    }

    // A script that continues after an error needs the command too, for example to end a redirection.
    match shell.run_earlier(Dependence::of(command.id, rest)) {
        Err(failure) if shell.options.stops_on_error || shell.is_stopped_by(&failure) => {
            Err(failure)
        }
        earlier => earlier.and(dispatch(shell, command, name, rest)),
    }
}

/// Parses the arguments of a command, which the user has typed as `name`, and calls its handler.
fn dispatch(
    shell: &mut Shell,
    command: &'static Command,
    name: &str,
    rest: &str,
) -> Result<(), Failure> {
    if shell.invocation.is_rqlite
        && !shell.invocation.is_interactive
        && let Some(done) = rqlite::run(shell, command.name, rest.trim())
    {
        return done;
    }
    let arguments = Arguments::parse(command, name, rest.trim())?;
    let writes = DATA_COMMANDS.contains(&command.name) || CLUSTER_COMMANDS.contains(&command.name);
    if shell.options.is_read_only && writes {
        return Err(not_applicable("the shell is read-only (--read-only)"));
    }
    handler(command.id)(shell, &arguments)
}

#[expect(clippy::too_many_lines, reason = "it has one arm per command")]
fn handler(id: CommandId) -> Handler {
    match id {
        CommandId::Help => help::help,
        CommandId::Exit => run::exit,
        CommandId::Tables => schema::tables,
        CommandId::Schema => schema::schema,
        CommandId::Describe => schema::describe,
        CommandId::Indexes => schema::indexes,
        CommandId::Fkey => schema::fkey,
        CommandId::Refresh => schema::refresh,
        CommandId::Lint => schema::lint,
        CommandId::Read => run::read,
        CommandId::At => run::at,
        CommandId::Explain => run::explain,
        CommandId::Param => param::param,
        CommandId::Tx => run::tx,
        CommandId::Edit => edit::edit,
        CommandId::Batch => batch::batch,
        CommandId::Report => report::report,
        CommandId::Shrink => shrink::shrink,
        CommandId::Watch => watch::watch,
        CommandId::Query => queries::query,
        CommandId::Diff => compare::diff,
        CommandId::Mode => settings::mode,
        CommandId::Expanded => settings::expanded,
        CommandId::Headers => settings::headers,
        CommandId::Types => settings::types,
        CommandId::NullValue => settings::nullvalue,
        CommandId::Separator => settings::separator,
        CommandId::Width => settings::width,
        CommandId::Wrap => settings::wrap,
        CommandId::MaxRows => settings::maxrows,
        CommandId::Defuse => settings::defuse,
        CommandId::Exact => settings::exact,
        CommandId::Nest => settings::nest,
        CommandId::Last => settings::last,
        CommandId::Chart => shapes::chart,
        CommandId::Crosstab => shapes::crosstab,
        CommandId::Output => settings::output,
        CommandId::Once => settings::once,
        CommandId::Tee => settings::tee,
        CommandId::Pager => settings::pager,
        CommandId::Level => settings::level,
        CommandId::Timer => settings::timer,
        CommandId::Changes => settings::changes,
        CommandId::Eqp => settings::eqp,
        CommandId::Echo => settings::echo,
        CommandId::Bail => settings::bail,
        CommandId::ForceWrites => settings::forcewrites,
        CommandId::BlobArray => settings::blobarray,
        CommandId::Timeout => settings::timeout,
        CommandId::Keys => settings::keys,
        CommandId::Prompt => settings::prompt,
        CommandId::History => history::history,
        CommandId::Log => settings::log,
        CommandId::Print => run::print_text,
        CommandId::Shell => run::shell,
        CommandId::Show => settings::show,
        CommandId::Connect => run::connect,
        CommandId::ConnInfo => run::conninfo,
        CommandId::Status => cluster::status,
        CommandId::Nodes => cluster::nodes,
        CommandId::Leader => cluster::leader,
        CommandId::Ready => cluster::ready,
        CommandId::Stepdown => cluster::stepdown,
        CommandId::Promote => cluster::promote,
        CommandId::Demote => cluster::demote,
        CommandId::Web => web::web,
        CommandId::Remove => cluster::remove,
        CommandId::Snapshot => cluster::snapshot,
        CommandId::Reap => cluster::reap,
        CommandId::Expvar => cluster::expvar,
        CommandId::Extensions => cluster::extensions,
        CommandId::Sysdump => cluster::sysdump,
        CommandId::Writes => writes::writes,
        CommandId::Undo => writes::undo,
        CommandId::Import => import::import,
        CommandId::Backup => cluster::backup,
        CommandId::Dump => cluster::dump,
        CommandId::Restore => cluster::restore,
        CommandId::Load => cluster::load,
        CommandId::Boot => cluster::boot,
    }
}
