//! The state of a running shell, in parts with one job each.

use std::{path::PathBuf, sync::Arc};

use rq_api::params::{Level, Params};
use rq_client::Client;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{self, Consent},
};

use crate::{
    access::Connector,
    connection::Connection,
    log::Log,
    options::{Options, Timer},
    output::{mode::Style, present::SavedResult, target::Target},
    schema::SharedSchema,
    script::Place,
    session::{FailureCause, ScriptPlan, ShellState},
};

/// A function that runs a line containing a dot command.
pub(crate) type CommandRunner = fn(&mut Shell, &str) -> Result<(), Failure>;

/// A running shell.
pub(crate) struct Shell {
    /// The connection to the cluster.
    pub(crate) connection: Connection,
    /// The settings of that connection, and of those that `.connect` makes.
    pub(crate) access: Connector,
    /// How the shell was started.
    pub(crate) invocation: Invocation,
    /// The settings that dot commands change.
    pub(crate) options: Options,
    /// Parameters, PRAGMAs and the open transaction.
    pub(crate) session: ShellState,
    /// The cached schema.
    pub(crate) schema: SharedSchema,
    /// Where results are written.
    pub(crate) target: Target,
    /// The statement log of `.log`.
    pub(crate) log: Option<Log>,
    /// The last statement and its result.
    pub(crate) last: LastStatement,
    /// The position in the running scripts.
    pub(crate) scripts: ScriptStack,
    /// The dispatcher of dot commands. Scripts run commands and `.read` runs scripts; this pointer closes that loop, so that
    /// the interpreter does not depend on the commands.
    pub(crate) run_command: CommandRunner,
}

/// How the shell was started, which determines what it prints and asks.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is independent of the others")]
pub(crate) struct Invocation {
    /// Whether a user is typing at a prompt.
    pub(crate) is_interactive: bool,
    /// Whether to print each result's size and serving node.
    pub(crate) has_footer: bool,
    /// Whether to print only data and errors.
    pub(crate) is_quiet: bool,
    /// Whether the program was run as `rqlite`, and so emulates that shell.
    pub(crate) is_rqlite: bool,
    /// The confirmations given in advance.
    pub(crate) consent: Consent,
}

/// What `.last`, `.edit`, `.explain` and the log need to know about the last statement.
#[derive(Debug, Default)]
pub(crate) struct LastStatement {
    /// The statement's SQL.
    pub(crate) text: String,
    /// The last result that had columns.
    pub(crate) result: Option<SavedResult>,
    /// The numbers of rows returned and affected, such as "3 rows".
    pub(crate) counts: Option<String>,
    /// Why the statement has failed, if it has.
    pub(crate) failure_cause: FailureCause,
    /// Text from the external editor that is not in the history yet.
    pub(crate) edited: Option<String>,
}

/// The position in the running scripts, which may be nested.
#[derive(Debug)]
pub(crate) struct ScriptStack {
    /// The number of running scripts.
    pub(crate) depth: usize,
    /// The depth of the script that the user has just written with `.edit`, or 0.
    pub(crate) edited_depth: usize,
    /// The name of the innermost script; empty if it is on the command line.
    pub(crate) name: Arc<str>,
    /// The line on which the running statement starts.
    pub(crate) line: usize,
    /// The directory of the innermost script.
    pub(crate) directory: Option<PathBuf>,
    /// Set by `.exit`, which ends all scripts and the shell.
    pub(crate) exit_code: Option<u8>,
    /// The plan for the next steps.
    pub(crate) plan: ScriptPlan,
    /// The place of each statement of the open transaction, unless it was typed.
    pub(crate) places: Vec<Option<Place>>,
    /// The place of the statement that has just failed, if that is an earlier one than the running item.
    pub(crate) failed_at: Option<Place>,
    /// The place of the statement that has begun the script's own transaction, while that is open.
    pub(crate) last_begin: Option<Place>,
    /// Whether a transaction that the shell had begun has failed, which ends all scripts.
    pub(crate) is_abandoned: bool,
}

impl ScriptStack {
    /// The place of the running item.
    pub(crate) fn place(&self) -> Place {
        Place { script: Arc::clone(&self.name), line: self.line }
    }

    /// Records that the statement with this index in the open transaction has failed.
    pub(crate) fn blame(&mut self, index: usize) {
        self.failed_at = self.places.get(index).cloned().flatten();
        self.line = self.failed_at.as_ref().map_or(self.line, |place| place.line);
    }

    /// The message for a transaction that is still open at the end of the input.
    pub(crate) fn missing_commit(&self) -> String {
        let message = "the last BEGIN has no COMMIT".to_owned();
        match self.last_begin.as_ref().filter(|place| !place.script.is_empty()) {
            Some(place) => place.before(message),
            None => message,
        }
    }

    /// Adds [`Self::failed_at`] to a failure.
    pub(crate) fn locate(&mut self, failure: Failure) -> Failure {
        match self.failed_at.take() {
            Some(place) => Failure { message: place.before(failure.message), ..failure },
            None => failure,
        }
    }
}

impl Shell {
    /// Creates a shell. Nothing is sent yet.
    ///
    /// # Errors
    /// See [`Connection::new`].
    pub(crate) fn new(
        client: Client,
        access: Connector,
        invocation: Invocation,
        options: Options,
        run_command: CommandRunner,
    ) -> Result<Self, Failure> {
        Ok(Self {
            connection: Connection::new(client, access.total)?,
            access,
            invocation,
            target: Target::stdout(options.pager.clone()),
            options,
            session: ShellState::default(),
            schema: SharedSchema::default(),
            log: None,
            last: LastStatement::default(),
            scripts: ScriptStack {
                depth: 0,
                edited_depth: 0,
                name: Arc::default(),
                line: 1,
                directory: None,
                exit_code: None,
                plan: ScriptPlan::default(),
                places: Vec::new(),
                failed_at: None,
                last_begin: None,
                is_abandoned: false,
            },
            run_command,
        })
    }

    /// Prints a message to standard error, unless `--quiet` is set.
    pub(crate) fn say(&self, text: &str) {
        if !self.invocation.is_quiet {
            terminal::say(text);
        }
    }

    /// Called after a commit. If the user has pressed Ctrl-C, says that the write took effect all
    /// the same, despite `--quiet`.
    pub(crate) fn report_late_interrupt(&self) {
        if self.connection.is_interrupted() {
            terminal::say("the write was committed before Ctrl-C could cancel it");
        }
    }

    /// Whether the user has typed the running statement, at the prompt or in the editor.
    pub(crate) fn is_typed(&self) -> bool {
        self.invocation.is_interactive && self.scripts.depth <= self.scripts.edited_depth
    }

    /// Whether the user can fix a transaction that has failed, so that it must stay open.
    pub(crate) fn can_resume(&self) -> bool {
        self.invocation.is_interactive && self.session.enclosure.is_none()
    }

    /// Returns the query parameters for a request at a read level.
    pub(crate) fn params(&self, level: Level) -> Params {
        let freshness = self.options.freshness.filter(|_| level == Level::None);
        Params {
            level,
            timings: self.options.timer != Timer::Off,
            raft_index: true,
            exact: true,
            tagged_blobs: true,
            tagged_text: true,
            freshness: freshness.map_or_else(Default::default, Into::into),
            freshness_strict: freshness.is_some() && self.options.is_strict,
            ..Params::default()
        }
    }

    /// Returns the style of the next result. An output file's extension selects the mode, unless the user chose one.
    pub(crate) fn style(&self) -> Style {
        let style = self.options.style.clone();
        let named = self.target.named_mode().filter(|_| !self.options.is_mode_chosen);
        // Do not carry over a separator that was chosen for another mode.
        match named.filter(|mode| *mode != style.mode) {
            Some(mode) => Style { mode, separator: None, ..style },
            None => style,
        }
    }
}

/// Prints a failure, unless it was already printed.
pub(crate) fn report(failure: &Failure) {
    match (failure.message.as_str(), failure.exit) {
        ("", _) => {}
        // Ctrl-C is not labelled as an error.
        (message, Exit::Interrupted) => terminal::say(message),
        (message, _) => terminal::say(&format!("error: {message}")),
    }
}
