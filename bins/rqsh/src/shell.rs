//! The shell's settings and state, and the loop that runs statements and commands.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Read},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_api::params::Level;
use rq_client::{Client, Statement};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{self, Consent, Danger, print},
};

use crate::{
    access::{Access, Server},
    commands,
    connection::Connection,
    input::history,
    log::Log,
    output::{
        mode::{Look, Mode},
        present::Kept,
        target::Target,
    },
    parameters::Parameters,
    schema::SharedSchema,
    script::{Item, ItemKind, Script},
    sql,
    transaction::Transaction,
};

/// How deep scripts may run scripts.
const DEPTH_MAX: usize = 32;

/// Whether and how timings are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timer {
    Off,
    /// In words.
    On,
    /// As JSON, a line for each statement.
    Json,
}

/// The shell's settings.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent switch")]
pub(crate) struct Options {
    /// How results look.
    pub(crate) look: Look,
    /// Whether their form was chosen, and is not just what suits the stream.
    pub(crate) is_mode_chosen: bool,
    /// The form before `.expanded`, and whether that was chosen.
    pub(crate) unexpanded: Option<(Mode, bool)>,
    /// The read level.
    pub(crate) level: Level,
    /// How old a read at level none may be.
    pub(crate) freshness: Option<Duration>,
    /// Whether that counts for what the leader has written, and not for when it was last heard of.
    pub(crate) is_strict: bool,
    /// Whether and how timings are printed.
    pub(crate) timer: Timer,
    /// Whether to print the last inserted row ID.
    pub(crate) has_changes: bool,
    /// Whether each statement is printed before it is run.
    pub(crate) has_echo: bool,
    /// Whether a script ends at its first error.
    pub(crate) is_bailing: bool,
    /// Whether everything is sent as a write.
    pub(crate) forces_writes: bool,
    /// Whether nothing is sent as a write.
    pub(crate) is_read_only: bool,
    /// Whether the plan of each statement is shown before it is run.
    pub(crate) explains: bool,
    /// Whether the prompt has the keys of vi.
    pub(crate) has_vi_keys: bool,
    /// The program that shows long results.
    pub(crate) pager: Option<String>,
    /// The prompt, with fields in braces.
    pub(crate) prompt: String,
}

/// A shell.
#[expect(clippy::struct_excessive_bools, reason = "each is independent of the others")]
pub(crate) struct Shell {
    /// The way to the cluster.
    pub(crate) connection: Connection,
    /// The shell's settings.
    pub(crate) options: Options,
    /// Where results go.
    pub(crate) target: Target,
    /// The values of bind variables.
    pub(crate) parameters: Parameters,
    /// The statements since BEGIN.
    pub(crate) transaction: Option<Transaction>,
    /// Settings that hold for later statements, by their names. Each request has a connection of its own, so they go along.
    pub(crate) settings: BTreeMap<&'static str, Statement>,
    /// Whether `--transaction` has opened the transaction, which then ends only with the script.
    pub(crate) is_one_transaction: bool,
    /// The last result.
    pub(crate) kept: Option<Kept>,
    /// The cached schema.
    pub(crate) schema: SharedSchema,
    /// Where statements are written down.
    pub(crate) log: Option<Log>,
    /// How many rows the running statement has given or changed, in words.
    pub(crate) counts: Option<String>,
    /// How questions are answered in advance.
    pub(crate) consent: Consent,
    /// How other clusters are reached.
    pub(crate) access: Access,
    /// The server program, once it is known.
    pub(crate) server: Option<Server>,
    /// The statement that was run last.
    pub(crate) last_text: String,
    /// Text from the external editor that is not in the history yet.
    pub(crate) written: Option<String>,
    /// The last change of this shell, which a node must have that is asked for names.
    pub(crate) last_index: Option<u64>,
    /// Whether a person types.
    pub(crate) is_interactive: bool,
    /// Whether to print each result's size and serving node.
    pub(crate) has_footer: bool,
    /// Whether to print only data and errors.
    pub(crate) is_quiet: bool,
    /// Whether the program goes by the name of rqlite's shell.
    pub(crate) is_rqlite: bool,
    /// The exit code to leave with, once that is wanted.
    pub(crate) leaving: Option<u8>,
    /// How many scripts run within each other.
    depth: usize,
    /// How deep the script is that a person has just written, or 0.
    written_depth: usize,
    /// The line of its script on which the running statement begins.
    pub(crate) line: usize,
    /// The folder of the innermost running script.
    folder: Option<PathBuf>,
}

impl Shell {
    /// Makes a shell.
    ///
    /// # Errors
    /// As [`Connection::new`].
    pub(crate) fn new(
        client: Client,
        access: Access,
        options: Options,
        consent: Consent,
    ) -> Result<Self, Failure> {
        Ok(Self {
            connection: Connection::new(client)?,
            target: Target::stdout(options.pager.clone()),
            options,
            parameters: Parameters::new(),
            transaction: None,
            settings: BTreeMap::new(),
            is_one_transaction: false,
            kept: None,
            schema: SharedSchema::default(),
            log: None,
            counts: None,
            consent,
            access,
            server: None,
            last_text: String::new(),
            written: None,
            last_index: None,
            is_interactive: false,
            has_footer: false,
            is_quiet: false,
            is_rqlite: false,
            leaving: None,
            depth: 0,
            written_depth: 0,
            line: 1,
            folder: None,
        })
    }

    /// Says something to a person, not to a program.
    pub(crate) fn say(&self, text: &str) {
        if !self.is_quiet {
            terminal::say(text);
        }
    }

    /// How the next result looks. A file that is named for a form gets it, unless another one was chosen.
    pub(crate) fn look(&self) -> Look {
        let look = self.options.look.clone();
        let named = self.target.named_mode().filter(|_| !self.options.is_mode_chosen);
        // A separator that was chosen for another form must not get into the file.
        match named.filter(|mode| *mode != look.mode) {
            Some(mode) => Look { mode, separator: None, ..look },
            None => look,
        }
    }

    /// Does one item.
    ///
    /// # Errors
    /// It was not done, or not wholly.
    pub(crate) fn run(&mut self, item: &Item) -> Result<(), Failure> {
        if self.options.has_echo {
            terminal::say(&item.text);
        }
        let (began, mode) = (Instant::now(), self.options.look.mode);
        let entries = self.log.as_ref().map(Log::entries);
        // Other forms are for programs, and stay data alone.
        let is_copied = self.is_interactive && (mode.is_tabular() || mode == Mode::Line);
        if is_copied {
            let text = if history::is_kept(&item.text) { &item.text } else { "…" };
            self.target.note(&format!("> {text}"));
        }
        let done = match item.kind {
            ItemKind::Command => commands::run(self, &item.text),
            ItemKind::Statement => {
                self.last_text.clone_from(&item.text);
                self.run_statement(&item.text)
            }
        };
        let counts = self.counts.take();
        let outcome = match &done {
            Ok(()) if item.kind == ItemKind::Statement && self.transaction.is_some() => {
                Some("collected")
            }
            Ok(()) => counts.as_deref(),
            Err(failure) => failure.message.lines().next().or(Some("not done")),
        };
        if let Some(outcome) = outcome.filter(|_| is_copied) {
            self.target.note(outcome);
        }
        if let Some(log) = &mut self.log {
            // The statements of a script have entries of their own. A log that opened itself would never end.
            let name = item.text.split_whitespace().next().unwrap_or_default();
            let is_own = item.kind == ItemKind::Command
                && (commands::means(name, "log") || commands::means(name, "exit"));
            let runs_again = done.is_ok() && !is_own && entries == Some(log.entries());
            log.add(item, (began.elapsed(), outcome.unwrap_or("done")), runs_again)?;
        }
        done
    }

    /// Runs a script: a text, a file or a stream called `name`.
    ///
    /// # Errors
    /// The first one of its items, with its place.
    pub(crate) fn run_script(&mut self, name: &str, source: impl Read) -> Result<(), Failure> {
        if self.depth >= DEPTH_MAX {
            let message =
                format!("{name}: scripts run each other {DEPTH_MAX} deep; is it a circle?");
            return Err(Failure::new(Exit::Usage, message));
        }
        self.depth += 1;
        let mut outcome = Outcome { name, first: None, is_ended: false };
        let read = self.run_lines(&mut outcome, source);
        self.depth -= 1;
        read.and(outcome.first.map_or(Ok(()), Err))
    }

    /// Runs a file. Inside a script, falls back to the script's folder, so that scripts work from any directory.
    ///
    /// # Errors
    /// It cannot be read, or as [`Shell::run_script`].
    pub(crate) fn run_file(&mut self, path: &Path) -> Result<(), Failure> {
        if path == Path::new("-") {
            return self.run_script("standard input", std::io::stdin());
        }
        let beside = self.folder.as_ref().map(|folder| folder.join(path));
        let beside = beside.filter(|beside| !path.exists() && beside.exists());
        let path = beside.as_deref().unwrap_or(path);
        let name = path.display().to_string();
        let file = std::fs::File::open(path);
        let file =
            file.map_err(|error| Failure::new(Exit::NotFound, format!("{name}: {error}")))?;
        let outer = std::mem::replace(&mut self.folder, path.parent().map(Path::to_owned));
        let done = self.run_script(&name, file);
        self.folder = outer;
        done
    }

    /// Runs a script that a person has just written. What is asked before typed statements is asked there too.
    ///
    /// # Errors
    /// Those of the script.
    pub(crate) fn run_written(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let outer = std::mem::replace(&mut self.written_depth, self.depth + 1);
        let done = run(self);
        self.written_depth = outer;
        done
    }

    fn run_lines(&mut self, outcome: &mut Outcome<'_>, source: impl Read) -> Result<(), Failure> {
        let mut source = BufReader::new(source);
        let mut script = Script::new(self.is_rqlite);
        let mut bytes = Vec::new();
        for number in 1.. {
            bytes.clear();
            let wrong = |reason: String| {
                Failure::new(Exit::Usage, format!("{}:{number}: {reason}", outcome.name))
            };
            let length = source.read_until(b'\n', &mut bytes);
            if length.map_err(|error| wrong(error.to_string()))? == 0 {
                break;
            }
            let line = std::str::from_utf8(&bytes);
            let line = line.map_err(|_| wrong("this is no UTF-8 text".to_owned()))?;
            for item in script.push(line.strip_suffix('\n').unwrap_or(line)) {
                self.run_item(outcome, &item);
                if outcome.is_ended {
                    return Ok(());
                }
            }
        }
        if let Some(item) = script.finish() {
            self.run_item(outcome, &item);
        }
        Ok(())
    }

    /// Does one item of a script, and notes whether the script goes on.
    fn run_item(&mut self, outcome: &mut Outcome<'_>, item: &Item) {
        self.line = item.line;
        let done = self.run(item);
        self.line = 1;
        let done = done.and_then(|()| match self.connection.is_interrupted() {
            // Ctrl-C came during a write, which was allowed to finish.
            true => Err(Failure::new(Exit::Interrupted, "interrupted; the script ends here")),
            false => Ok(()),
        });
        if let Err(mut failure) = done {
            failure.message = match (outcome.name, item.line) {
                // Add no location to an error that was already reported, or to single-line input.
                _ if failure.message.is_empty() => failure.message,
                ("", 1) => failure.message,
                ("", line) => format!("line {line}: {}", failure.message),
                (name, line) => format!("{name}:{line}: {}", failure.message),
            };
            outcome.is_ended = self.options.is_bailing || self.connection.is_interrupted();
            if self.is_rqlite && !self.is_interactive {
                // As in rqlite's shell: errors go to standard output, and SQL errors leave the exit code at 0.
                drop(print(format!("Error: {}\n", failure.message).as_bytes()));
                failure.message.clear();
                if failure.exit == Exit::Sql {
                    return;
                }
            }
            if outcome.is_ended {
                outcome.first.get_or_insert(failure);
            } else {
                report(&failure);
                let silent = Failure::new(failure.exit, "");
                outcome.first.get_or_insert(silent);
            }
        }
        outcome.is_ended |= self.leaving.is_some();
    }

    /// Asks before a statement that destroys more than it seems, if a person typed it. Where data matters that is asked of
    /// scripts too, and of more statements.
    ///
    /// # Errors
    /// It is not to be run.
    pub(crate) fn ask_before(&self, statement: &Statement) -> Result<(), Failure> {
        let (text, production) = (&statement.sql, self.access.production());
        let is_typed = self.is_interactive && self.depth <= self.written_depth;
        let mut misquoted = is_typed.then(|| self.misquoted(statement)).flatten();
        if let Some(harmless) = misquoted.take_if(|_| !sql::overwrites(text)) {
            terminal::warn(&harmless);
        }
        let Some(danger) = sql::danger(text, production.is_some()).or(misquoted) else {
            return Ok(());
        };
        let asked = match production {
            Some(name) => self.consent.ask(&danger, &Danger::Severe(name.to_owned())),
            None if is_typed => self.consent.ask(&danger, &Danger::Moderate),
            None => return Ok(()),
        };
        asked.map_err(|refusal| {
            if !is_typed {
                return refusal;
            }
            // Declining is not labelled as an error.
            self.say(&refusal.message);
            Failure::new(refusal.exit, "")
        })
    }
}

/// How a script fares.
struct Outcome<'a> {
    name: &'a str,
    /// The first failure. Its message is empty if it was already printed.
    first: Option<Failure>,
    is_ended: bool,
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
