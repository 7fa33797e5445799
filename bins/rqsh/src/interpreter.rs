//! Runs scripts, and the individual statements and dot commands in them.

use std::{
    borrow::Cow,
    fs::File,
    io::{self, Read},
    os::fd::AsFd as _,
    path::Path,
    time::Instant,
};

use rq_sql::export::storage_setting;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{self, print},
};

use crate::{
    catalog::{self, CommandId},
    exports,
    forecast::{DEPTH_MAX, Extent, Forecast, find_script},
    history,
    log::Log,
    output::mode::Mode,
    reading::{Delivery, Part, ScriptEnd, ScriptReader, refused_at_start, unreadable},
    script::{Item, ItemKind, Place},
    session::{FailureCause, ScriptKnowledge},
    shell::{Shell, report},
    write_runs::{PendingWrites, WriteStep},
};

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
        (self.last.failure_cause, self.scripts.failed_at) = (FailureCause::Other, None);
        let done = match item.kind {
            ItemKind::Command => (self.run_command)(self, &item.text),
            ItemKind::Statement => {
                self.last.text.clone_from(&item.text);
                self.run_statement(&item.text)
            }
        };
        // A script may have left writes of a transaction on the server queued.
        let done = if self.scripts.depth == 0 { done.and(self.catch_up()) } else { done };
        self.connection.record_writes(group, &done);
        self.session.settle();
        let count = self.session.transaction.as_ref().map_or(0, |open| open.statements.len());
        let place = (self.scripts.depth > 0).then(|| self.scripts.place());
        self.scripts.places.resize(count, place);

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
        source: impl Read + Send + 'static,
    ) -> Result<(), Failure> {
        self.enter_script(name, |shell, is_planned| {
            shell.run_parts(source, Delivery::Stored, is_planned)
        })
    }

    /// Runs a file, or standard input for `-`.
    ///
    /// # Errors
    /// The file cannot be read, or see [`Shell::run_script`].
    pub(crate) fn run_file(&mut self, path: &Path) -> Result<(), Failure> {
        if path == Path::new("-") {
            let name = "standard input";
            let input = io::stdin()
                .as_fd()
                .try_clone_to_owned()
                .map_err(|error| unreadable(name, 1, &error))?;
            return self.run_open_file(name, &input.into(), io::stdin());
        }

        let path = find_script(path, self.scripts.directory.as_deref());
        let name = path.display().to_string();
        let opened = File::open(&path).and_then(|file| Ok((file.try_clone()?, file)));
        let (file, source) =
            opened.map_err(|error| Failure::new(Exit::NotFound, format!("{name}: {error}")))?;
        let outer =
            std::mem::replace(&mut self.scripts.directory, path.parent().map(Path::to_owned));
        let done = self.run_open_file(&name, &file, source);
        self.scripts.directory = outer;
        done
    }

    /// Runs a `source` that reads from `file`.
    fn run_open_file(
        &mut self,
        name: &str,
        file: &File,
        source: impl Read + Send + 'static,
    ) -> Result<(), Failure> {
        self.enter_script(name, |shell, is_planned| {
            shell.survey_large_file(name, file)?;
            shell.run_parts(source, Delivery::of(file), is_planned)
        })
    }

    /// Calls `run` within the script `name`, and tells it whether the plan of the outer script covers this one.
    fn enter_script(
        &mut self,
        name: &str,
        run: impl FnOnce(&mut Self, bool) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if self.scripts.depth >= DEPTH_MAX {
            let message = format!(
                "{name}: scripts are nested {DEPTH_MAX} levels deep; does one read itself?"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let is_planned = self.scripts.plan.includes_next_script();
        let outer_plan = (!is_planned).then(|| std::mem::take(&mut self.scripts.plan));
        let outer_name = std::mem::replace(&mut self.scripts.name, name.into());
        let outer_line = self.scripts.line;
        let outer_knowledge = self.session.foreign_keys.script;
        if !is_planned && let Some(review) = &mut self.session.foreign_keys.review {
            review.allow_dump();
        }

        self.scripts.depth += 1;
        let mut done = run(self, is_planned).map_err(|failure| self.abandon_enclosure(failure));
        // Without a prompt, the next script of the command line may continue the enclosure.
        if self.invocation.is_interactive && self.scripts.depth == 1 {
            done = done.and(self.end_enclosure());
            self.scripts.is_abandoned = false;
        }
        self.scripts.depth -= 1;

        self.scripts.name = outer_name;
        self.scripts.line = outer_line;
        self.session.foreign_keys.script = outer_knowledge;
        if let Some(plan) = outer_plan {
            self.scripts.plan = plan;
        }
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

    /// Reads and runs the innermost script.
    fn run_parts(
        &mut self,
        source: impl Read + Send + 'static,
        delivery: Delivery,
        is_planned: bool,
    ) -> Result<(), Failure> {
        let (mut reader, notice) =
            ScriptReader::open(&self.scripts.name, source, delivery, self.invocation.is_rqlite)?;
        notice.iter().for_each(|notice| terminal::say(notice));

        let mut progress = ScriptProgress::default();
        let mut has_start = true;
        loop {
            let part =
                reader.next_part(self.wait_max()).ok_or_else(|| self.time_out_enclosure())?;
            self.record_wait(part.waited);
            if has_start && let Some(ScriptEnd::Refused(reason)) = &part.end {
                return Err(refused_at_start(reason));
            }
            if !is_planned {
                self.plan_part(&part, delivery, has_start)?;
            }
            has_start &= part.items.is_empty();
            self.run_items(&mut progress, &part.items);

            match part.end {
                // An unreadable line is reached only if the items before it do not end the script.
                _ if progress.is_ended => break,
                Some(ScriptEnd::Complete) => break,
                Some(ScriptEnd::Refused(reason)) => {
                    return Err(Failure::new(
                        Exit::Invalid,
                        format!("{reason}. The script was run up to that line"),
                    ));
                }
                Some(ScriptEnd::FailedDump(failure)) => {
                    self.discard_transaction();
                    return Err(failure);
                }
                Some(ScriptEnd::Unreadable(failure)) => return Err(failure),
                None if is_planned => {}
                None => self
                    .end_part(delivery == Delivery::Pipe)
                    .map_err(|failure| self.scripts.locate(failure))?,
            }
        }
        progress.first.map_or(Ok(()), Err)
    }

    /// Makes the plan for a part of the innermost script.
    fn plan_part(
        &mut self,
        part: &Part,
        delivery: Delivery,
        has_start: bool,
    ) -> Result<(), Failure> {
        // Another client may have changed the schema while the shell was waiting.
        if delivery != Delivery::Stored {
            self.session.foreign_keys.script = ScriptKnowledge::Unknown;
        }
        if delivery == Delivery::Terminal {
            return Ok(());
        }
        let mut forecast = Forecast::new(self.invocation.is_rqlite);
        let (name, directory) = (&self.scripts.name, self.scripts.directory.as_deref());
        forecast.add_items(
            name,
            part.items.iter().map(Cow::Borrowed),
            directory,
            self.scripts.depth,
        );
        let has_end = matches!(part.end, Some(ScriptEnd::Complete));
        self.plan_script(&forecast, Extent { has_start, has_end, is_all_input: false })
    }

    fn run_items(&mut self, progress: &mut ScriptProgress, items: &[Item]) {
        progress.has_undo |=
            items.iter().any(|item| matches!(item.command(), Some((CommandId::Undo, _))));
        for item in items {
            self.run_or_defer(progress, item);
            if progress.is_ended {
                return;
            }
        }
        // The writer of a pipe may wait for the effect of what it has sent.
        self.run_pending_writes(progress);
    }

    /// Runs an item, unless it is a write that may share its request with the next ones.
    fn run_or_defer(&mut self, progress: &mut ScriptProgress, item: &Item) {
        let may_defer = !progress.has_undo
            && self.may_share_request(&item.text)
            && !self.scripts.plan.encloses_next_step()
            && self.session.carryover.temporary_need_of(&item.text).is_none();
        let mut is_deferred = may_defer && progress.writes.try_add(item);
        if !is_deferred {
            self.run_pending_writes(progress);
            if progress.is_ended {
                return;
            }
            // One of the earlier writes may have begun an enclosure.
            is_deferred =
                may_defer && self.may_share_request(&item.text) && progress.writes.try_add(item);
        }

        self.scripts.plan.steps_begun += 1;
        if is_deferred {
            self.session.carryover.add(&item.text);
        } else {
            self.run_item(progress, item);
        }
    }

    fn run_pending_writes(&mut self, progress: &mut ScriptProgress) {
        let mut writes = std::mem::take(&mut progress.writes);
        while !progress.is_ended
            && let Some(step) = self.send_writes(&mut writes)
        {
            match step {
                WriteStep::RunAlone(item) => self.run_item(progress, item),
                WriteStep::Ended(item, Err(failure)) if !self.scripts.name.is_empty() => {
                    self.end_item(progress, item, exports::judge_failure(&item.text, failure));
                }
                WriteStep::Ended(item, done) => self.end_item(progress, item, done),
            }
        }
    }

    /// Runs an item of the innermost script. If that is a file, another program may have exported it.
    ///
    /// # Errors
    /// See [`Shell::run`].
    pub(crate) fn run_item_of_script(&mut self, item: &Item) -> Result<(), Failure> {
        if item.kind == ItemKind::Command || self.scripts.name.is_empty() || self.is_typed() {
            return self.run(item);
        }
        if storage_setting(&item.text).is_some() {
            let place = self.scripts.place();
            self.say(&format!(
                "{place}: skipped, because the cluster manages its storage: {}",
                item.text
            ));
            return Ok(());
        }
        if exports::is_unneeded(&item.text) {
            return Ok(());
        }
        self.run(item).or_else(|failure| exports::judge_failure(&item.text, failure))
    }

    /// Whether a failure ends all scripts even with `--keep-going`, because of a signal, or because the following
    /// statements rely on earlier ones that were rolled back.
    pub(crate) fn is_stopped_by(&self, failure: &Failure) -> bool {
        failure.exit.is_signal() || self.connection.is_interrupted() || self.scripts.is_abandoned
    }

    /// Runs one item of a script.
    fn run_item(&mut self, progress: &mut ScriptProgress, item: &Item) {
        // Ctrl-C may have come while the shell was waiting for this item.
        let is_wanted = !self.connection.is_interrupted();
        let done = if is_wanted { self.run_step(item, Self::run_item_of_script) } else { Ok(()) };
        self.end_item(progress, item, done);
    }

    /// Reports the result of an item, and records whether the script continues.
    fn end_item(&mut self, progress: &mut ScriptProgress, item: &Item, done: Result<(), Failure>) {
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
            let own_place = Place { line: item.line, ..self.scripts.place() };
            failure.message =
                self.scripts.failed_at.take().unwrap_or(own_place).before(failure.message);
            let is_stopped = self.is_stopped_by(&failure);
            progress.is_ended = self.options.stops_on_error || is_stopped;
            if self.invocation.is_rqlite && !self.invocation.is_interactive {
                // As in rqlite's shell: errors go to standard output, and SQL errors leave the exit code at 0.
                drop(print(format!("Error: {}\n", failure.message).as_bytes()));
                failure.message.clear();
                if failure.exit == Exit::Sql && !is_stopped {
                    return;
                }
            }
            if is_stopped || progress.is_ended && progress.first.is_none() {
                // Any earlier failure was printed already. This one says what became of a write.
                progress.first = Some(failure);
            } else {
                report(&failure);
                let silent = Failure::new(failure.exit, "");
                progress.first.get_or_insert(silent);
            }
        }
        progress.is_ended |= self.scripts.exit_code.is_some();
    }
}

/// The progress of a running script.
#[derive(Default)]
struct ScriptProgress {
    /// The first failure. Its message is empty if it was already printed.
    first: Option<Failure>,
    is_ended: bool,
    writes: PendingWrites,
    /// Whether each statement needs its own entry in the history, because the script undoes some.
    has_undo: bool,
}
