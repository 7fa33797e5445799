//! Runs scripts, and the individual statements and dot commands in them.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read, Seek as _},
    os::fd::AsFd as _,
    path::Path,
    time::Instant,
};

use rq_rows::{
    migration::{ReadAhead, Refusal, UpSections},
    script::Script,
};
use rq_sql::export::{RECOVER_PREAMBLE, storage_setting};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{self, print},
};

use crate::{
    catalog, exports, history,
    inserts::{InsertStep, PendingInserts},
    log::Log,
    output::mode::Mode,
    script::{Item, ItemKind, ScriptParser},
    shell::{Shell, report},
};

/// The maximum nesting depth of scripts.
const DEPTH_MAX: usize = 32;

impl Shell {
    /// Runs one statement or dot command, and logs it.
    ///
    /// # Errors
    /// The item failed, completely or in part.
    pub(crate) fn run(&mut self, item: &Item) -> Result<(), Failure> {
        if self.options.has_echo {
            terminal::say(&item.text);
        }
        let (began, mode) = (Instant::now(), self.options.style.mode);
        let entries = self.log.as_ref().map(Log::entries);
        // `.tee` records input only in human-readable modes; the others must contain only data.
        let is_copied = self.invocation.is_interactive && (mode.is_tabular() || mode == Mode::Line);
        if is_copied {
            let text = if history::is_storable(&item.text) { &item.text } else { "…" };
            self.target.note(&format!("> {text}"));
        }
        let group = self.connection.own_writes.begin_group();
        let done = self.enclose_drops(item).and_then(|must_run| match item.kind {
            _ if !must_run => Ok(()),
            ItemKind::Command => (self.run_command)(self, &item.text),
            ItemKind::Statement => {
                self.last.text.clone_from(&item.text);
                self.run_statement(&item.text)
            }
        });
        // A script may have left writes of a transaction on the server queued.
        let done = if self.scripts.depth == 0 { done.and(self.catch_up()) } else { done };
        self.connection.record_writes(group, &done);
        let counts = self.last.counts.take();
        let is_queued = self.session.transaction.as_ref().is_some_and(|open| {
            open.live.as_ref().is_none_or(|live| live.affected.len() < open.statements.len())
        });
        let outcome = match &done {
            Ok(()) if item.kind == ItemKind::Statement && is_queued => Some("queued"),
            Ok(()) => counts.as_deref(),
            Err(failure) => failure.message.lines().next().or(Some("failed")),
        };
        if let Some(outcome) = outcome.filter(|_| is_copied) {
            self.target.note(outcome);
        }
        if let Some(log) = &mut self.log {
            // A script's statements have their own log entries. `.log` is not replayed: a log that reopened itself
            // would never end.
            let name = item.text.split_whitespace().next().unwrap_or_default();
            let is_own = item.kind == ItemKind::Command
                && (catalog::means(name, "log") || catalog::means(name, "exit"));
            let runs_again = done.is_ok() && !is_own && entries == Some(log.entries());
            log.add(item, (began.elapsed(), outcome.unwrap_or("done")), runs_again)?;
        }
        done
    }

    /// Runs a script from `source`. `name` identifies it in error messages.
    ///
    /// # Errors
    /// Returns the first item's error that occurred, with its location.
    pub(crate) fn run_script(
        &mut self,
        name: &str,
        source: impl Read + Send,
    ) -> Result<(), Failure> {
        self.run_source(name, source, ReadAhead::Full)
    }

    fn run_source(
        &mut self,
        name: &str,
        source: impl Read + Send,
        read_ahead: ReadAhead,
    ) -> Result<(), Failure> {
        if self.scripts.depth >= DEPTH_MAX {
            let message = format!(
                "{name}: scripts are nested {DEPTH_MAX} levels deep; does one read itself?"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        self.scripts.depth += 1;
        let mut outcome = ScriptProgress { name, ..ScriptProgress::default() };
        let outer = self.session.foreign_keys.script;
        let read = self.run_lines(&mut outcome, source, read_ahead);
        // An unreadable line is reached only if the inserts before it do not end the script.
        self.run_pending_inserts(&mut outcome);
        let read = if outcome.is_ended { Ok(()) } else { read };
        let mut done = read.and(outcome.first.map_or(Ok(()), Err));
        // Without a prompt, the next script of the command line may complete a rebuild.
        if self.invocation.is_interactive && self.scripts.depth == 1 {
            done = done.and_then(|()| self.commit_drops());
            if self.session.foreign_keys.drops.take().is_some() {
                self.discard_transaction();
            }
        }
        self.session.foreign_keys.script = outer;
        self.scripts.depth -= 1;
        done
    }

    /// Runs a file. Inside a script, also looks in that script's directory, so that scripts work from any directory.
    ///
    /// # Errors
    /// The file cannot be read, or see [`Shell::run_script`].
    pub(crate) fn run_file(&mut self, path: &Path) -> Result<(), Failure> {
        if path == Path::new("-") {
            let input = io::stdin().as_fd().try_clone_to_owned().map(File::from);
            let read_ahead = input.map_or(ReadAhead::Available, |input| read_ahead_of(&input));
            return self.run_source("standard input", io::stdin(), read_ahead);
        }
        let beside = self.scripts.directory.as_ref().map(|directory| directory.join(path));
        let beside = beside.filter(|beside| !path.exists() && beside.exists());
        let path = beside.as_deref().unwrap_or(path);
        let name = path.display().to_string();
        let file = File::open(path);
        let file =
            file.map_err(|error| Failure::new(Exit::NotFound, format!("{name}: {error}")))?;
        check_large_file(&name, &file)?;
        let read_ahead = read_ahead_of(&file);
        let outer =
            std::mem::replace(&mut self.scripts.directory, path.parent().map(Path::to_owned));
        let done = self.run_source(&name, file, read_ahead);
        self.scripts.directory = outer;
        done
    }

    /// Runs a script that the user has just edited. Its statements need the same confirmations as typed ones.
    ///
    /// # Errors
    /// The script fails.
    pub(crate) fn run_edited(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let outer = std::mem::replace(&mut self.scripts.edited_depth, self.scripts.depth + 1);
        let done = run(self);
        self.scripts.edited_depth = outer;
        done
    }

    fn run_lines(
        &mut self,
        outcome: &mut ScriptProgress<'_>,
        source: impl Read + Send,
        read_ahead: ReadAhead,
    ) -> Result<(), Failure> {
        let name = if outcome.name.is_empty() { "--command" } else { outcome.name };
        let source = Script::open(source).map_err(|error| unreadable(name, 1, &error))?;
        let source = UpSections::open(source, name, read_ahead);
        let mut source = source.map_err(|refusal| refused_at_start(&refusal))?;
        if let Some(notice) = source.notice() {
            terminal::say(&notice);
        }
        self.review_script((read_ahead == ReadAhead::Full).then(|| source.text_ahead()))?;
        outcome.has_undo = has_undo(source.text_ahead().0);

        let mut source = BufReader::with_capacity(Script::HEAD_BYTES, source);
        let mut script = ScriptParser::new(self.invocation.is_rqlite);
        let mut bytes = Vec::new();
        for number in 1.. {
            // The writer of a pipe may wait for the effect of what it has sent.
            if read_ahead == ReadAhead::Available && !source.buffer().contains(&b'\n') {
                self.run_pending_inserts(outcome);
                if outcome.is_ended {
                    return Ok(());
                }
            }

            bytes.clear();
            let wrong = |reason: String| {
                Failure::new(Exit::Usage, format!("{}:{number}: {reason}", outcome.name))
            };
            let length = source.read_until(b'\n', &mut bytes);
            if length.map_err(|error| unreadable(outcome.name, number, &error))? == 0 {
                break;
            }
            let line = std::str::from_utf8(&bytes);
            let line = line.map_err(|_| wrong("invalid UTF-8".to_owned()))?;
            let is_idle = script.is_idle();
            let line = if is_idle && line.trim() == RECOVER_PREAMBLE { "" } else { line };
            if is_idle && line.trim() == exports::FAILED_DUMP_END {
                self.discard_transaction();
                return Err(exports::failed_dump(&format!("{name}:{number}")));
            }
            for item in script.push(line.strip_suffix('\n').unwrap_or(line)) {
                self.run_or_defer(outcome, &item);
                if outcome.is_ended {
                    return Ok(());
                }
            }
        }
        if let Some(item) = script.finish() {
            self.run_or_defer(outcome, &item);
        }
        Ok(())
    }

    /// Runs an item, unless it is an insert that may share its request with the next ones.
    fn run_or_defer(&mut self, outcome: &mut ScriptProgress<'_>, item: &Item) {
        let may_defer = !outcome.has_undo && self.may_combine_inserts();
        if may_defer && outcome.inserts.try_add(item) {
            return;
        }
        self.run_pending_inserts(outcome);
        if outcome.is_ended {
            return;
        }
        if !(may_defer && outcome.inserts.try_add(item)) {
            self.run_item(outcome, item);
        }
    }

    fn run_pending_inserts(&mut self, outcome: &mut ScriptProgress<'_>) {
        let mut inserts = std::mem::take(&mut outcome.inserts);
        while !outcome.is_ended
            && let Some(step) = self.send_inserts(&mut inserts)
        {
            match step {
                InsertStep::RunAlone(item) => self.run_item(outcome, item),
                InsertStep::Ended(item, Err(failure)) if !outcome.name.is_empty() => {
                    self.end_item(outcome, item, exports::judge_failure(&item.text, failure));
                }
                InsertStep::Ended(item, done) => self.end_item(outcome, item, done),
            }
        }
    }

    /// Runs a statement of the file `name`, which another program may have exported.
    fn run_from_file(&mut self, name: &str, item: &Item) -> Result<(), Failure> {
        if storage_setting(&item.text).is_some() {
            self.say(&format!(
                "{name}:{}: skipped, because the cluster manages its storage: {}",
                item.line, item.text
            ));
            return Ok(());
        }
        if exports::is_unneeded(&item.text) {
            return Ok(());
        }
        self.run(item).or_else(|failure| exports::judge_failure(&item.text, failure))
    }

    /// Whether a failure ends all scripts even with `--keep-going`, because of Ctrl-C or another signal.
    pub(crate) fn is_stopped_by(&self, failure: &Failure) -> bool {
        failure.exit.is_signal() || self.connection.is_interrupted()
    }

    /// Runs one item of a script.
    fn run_item(&mut self, outcome: &mut ScriptProgress<'_>, item: &Item) {
        self.scripts.line = item.line;
        let is_from_file =
            item.kind == ItemKind::Statement && !outcome.name.is_empty() && !self.is_typed();
        let done = if self.connection.is_interrupted() {
            // Ctrl-C came while the shell was waiting for this item.
            Ok(())
        } else if is_from_file {
            self.run_from_file(outcome.name, item)
        } else {
            self.run(item)
        };
        self.end_item(outcome, item, done);
    }

    /// Reports the result of an item, and records whether the script continues.
    fn end_item(
        &mut self,
        outcome: &mut ScriptProgress<'_>,
        item: &Item,
        done: Result<(), Failure>,
    ) {
        self.scripts.line = 1;
        let done = done.and_then(|()| match self.connection.is_interrupted() {
            // Ctrl-C came during a write, which was allowed to finish.
            true => Err(Failure::new(
                Exit::Interrupted,
                "interrupted; the rest of the script was not run",
            )),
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
            let is_stopped = self.is_stopped_by(&failure);
            outcome.is_ended = self.options.stops_on_error || is_stopped;
            if self.invocation.is_rqlite && !self.invocation.is_interactive {
                // As in rqlite's shell: errors go to standard output, and SQL errors leave the exit code at 0.
                drop(print(format!("Error: {}\n", failure.message).as_bytes()));
                failure.message.clear();
                if failure.exit == Exit::Sql && !is_stopped {
                    return;
                }
            }
            if is_stopped || outcome.is_ended && outcome.first.is_none() {
                // Any earlier failure was printed already. This one says what became of a write.
                outcome.first = Some(failure);
            } else {
                report(&failure);
                let silent = Failure::new(failure.exit, "");
                outcome.first.get_or_insert(silent);
            }
        }
        outcome.is_ended |= self.scripts.exit_code.is_some();
    }
}

/// Whether a script has a line that may be `.undo`.
fn has_undo(text: &[u8]) -> bool {
    let text = std::str::from_utf8(text).unwrap_or_default();
    text.lines().any(|line| line.trim_start().starts_with(".un"))
}

/// The writer of a pipe may wait for the results of a statement before it sends the next one.
fn read_ahead_of(file: &File) -> ReadAhead {
    if file.metadata().is_ok_and(|metadata| metadata.is_file()) {
        ReadAhead::Full
    } else {
        ReadAhead::Available
    }
}

/// Checks the annotations in a file that is too large to be read ahead, and rewinds the file.
fn check_large_file(name: &str, mut file: &File) -> Result<(), Failure> {
    let is_large = file
        .metadata()
        .is_ok_and(|metadata| metadata.is_file() && metadata.len() > ReadAhead::BYTES_MAX as u64);
    if !is_large {
        return Ok(());
    }
    // The run itself reports any other error, with its line.
    if let Ok(script) = Script::open(file) {
        let sections = UpSections::open(script, name, ReadAhead::Available);
        let mut sections = sections.map_err(|refusal| refused_at_start(&refusal))?;
        if let Err(error) = io::copy(&mut sections, &mut io::sink())
            && let Some(refusal) = Refusal::of(&error)
        {
            return Err(refused_at_start(refusal));
        }
    }
    file.rewind().map_err(|error| unreadable(name, 1, &error))
}

fn refused_at_start(refusal: &Refusal) -> Failure {
    Failure::new(Exit::Invalid, format!("{refusal}. Nothing in this script was run"))
}

/// The failure for a script that cannot be read from this line on.
fn unreadable(name: &str, line: usize, error: &io::Error) -> Failure {
    match Refusal::of(error) {
        Some(refusal) => {
            Failure::new(Exit::Invalid, format!("{refusal}. The script was run up to that line"))
        }
        None => Failure::new(Exit::Usage, format!("{name}:{line}: {error}")),
    }
}

/// The progress of a running script.
#[derive(Default)]
struct ScriptProgress<'a> {
    name: &'a str,
    /// The first failure. Its message is empty if it was already printed.
    first: Option<Failure>,
    is_ended: bool,
    inserts: PendingInserts,
    /// Whether each statement needs its own entry in the history, because the script undoes some.
    has_undo: bool,
}
