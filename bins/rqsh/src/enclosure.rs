//! Runs several statements of a script as one transaction, although the script does not say so.
//!
//! Such an *enclosure* begins where the plan of the script says, at the drop of a parent table, or with a write that
//! has failed because its parent is missing. The script's own transactions become savepoints, and the enclosure is never
//! committed within one of them. If a commit would leave an orphan, it is postponed for as long as the script can continue,
//! because the parent may follow.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use rq_sql::{
    access::{Access, access},
    classify::{Kind, creates_temporary, kind},
    export::created_table,
    foreign_keys::{ENFORCE_EXCEPT_DROP, TableRemoval},
    script::Reason,
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::{
    catalog::CommandId,
    order::Dependence,
    script::{Item, ItemKind},
    server::Server,
    session::{
        EnclosedStep, Enclosure, EnclosureCause, FailureCause, Postponement, ScriptKnowledge,
        Transaction,
    },
    shell::Shell,
    sql, steps,
};

/// For how long an enclosure waits for a pipe, in all.
const WAIT_MAX: Duration = Duration::from_secs(5);

impl Shell {
    /// Runs an item of a script with `run`, and begins or ends an enclosure around it.
    ///
    /// # Errors
    /// The item or the enclosure fails. No enclosure is open then.
    pub(crate) fn run_step(
        &mut self,
        item: &Item,
        run: fn(&mut Self, &Item) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.end_before(item)?;
        self.scripts.line = item.line;
        let was_enclosed = self.session.enclosure.is_some();
        self.begin_before(item)?;

        let is_nested = matches!(item.command(), Some((CommandId::Read, _)));
        if let Err(failure) = run(self, item) {
            if is_nested || !self.may_repeat() {
                return Err(self.abandon_enclosure(failure));
            }
            self.repeat_enclosure()?;
            return self.run_step(item, run);
        }
        self.record_step(item);

        // The rebuild of a table ends with a rename, or with the script's own commit.
        let may_end_drop = was_enclosed
            && (TableRemoval::parse(&item.text).is_some() || kind(&item.text) == Kind::Commit)
            && self.encloses_drop();
        let is_planned_end = !self.session.is_in_own_transaction()
            && self.scripts.plan.end_spans()
            && self.session.enclosure.as_ref().is_some_and(|open| open.postponement.is_none());
        if may_end_drop || is_planned_end { self.offer_commit() } else { Ok(()) }
    }

    /// Commits the enclosure if an item needs that, or could fail although the script continues after errors.
    fn end_before(&mut self, item: &Item) -> Result<(), Failure> {
        if self.session.enclosure.is_none() || self.session.is_in_own_transaction() {
            return Ok(());
        }
        if steps::needs_commit(item) {
            // A program may run in the middle of a rebuild.
            let is_program = matches!(item.command(), Some((CommandId::Shell, _)));
            return if is_program && self.lacks_dropped_table() {
                self.offer_commit()
            } else {
                self.commit_enclosure()
            };
        }
        let is_setting = sql::setting(&item.text).is_some();
        if self.encloses_drop() && (item.kind == ItemKind::Command || is_setting) {
            return self.offer_commit();
        }
        Ok(())
    }

    fn begin_before(&mut self, item: &Item) -> Result<(), Failure> {
        if self.session.transaction.is_some() {
            return Ok(());
        }
        let cause = if self.options.stops_on_error
            && let Some(reason) = self.scripts.plan.current_reason()
        {
            EnclosureCause::Planned(reason.clone())
        } else if self.drops_parent(item)? {
            EnclosureCause::Drop
        } else {
            return Ok(());
        };
        if !self.may_enclose() {
            return Ok(());
        }
        match self.connection.identify_server() {
            Some(Server::Rq) => self.begin_enclosure(cause),
            Some(Server::Rqlite) => {}
            None => {
                self.scripts.is_abandoned = true;
                let message = "this statement must begin a transaction, but no node has responded; \
                               check the cluster with rqctl status, and run the rest of the script again";
                return Err(Failure::new(Exit::Unreachable, message));
            }
        }
        Ok(())
    }

    /// Whether an item drops a table to which others refer, so that the node must check its transaction.
    fn drops_parent(&mut self, item: &Item) -> Result<bool, Failure> {
        if TableRemoval::parse(&item.text).is_none() {
            return Ok(false);
        }
        let Some(mut review) = self.review_for(&[&item.text])?.cloned() else { return Ok(false) };
        review.add(&item.text);
        Ok(review.pragma() == Ok(Some(ENFORCE_EXCEPT_DROP)))
    }

    /// Whether the shell may add a transaction, provided that the server is rq.
    fn may_enclose(&self) -> bool {
        self.scripts.depth > 0
            && self.session.foreign_keys.script != ScriptKnowledge::Unknown
            && !self.options.is_read_only
    }

    fn encloses_drop(&self) -> bool {
        self.session.enclosure.as_ref().is_some_and(|open| open.cause == EnclosureCause::Drop)
    }

    /// Makes the open transaction an enclosure, or begins one.
    fn begin_enclosure(&mut self, cause: EnclosureCause) {
        let start = self.session.carryover.position();
        self.session
            .transaction
            .get_or_insert_with(|| Transaction { start, ..Transaction::default() });
        let first_place = self.scripts.places.first().cloned().flatten();
        let place = first_place.unwrap_or_else(|| self.scripts.place());
        self.session.enclosure = Some(Enclosure::new(cause, place, &self.session.parameters));
    }

    /// Whether a failed write should be run again together with the rest of its script.
    pub(crate) fn may_postpone(&mut self) -> bool {
        self.last.failure_cause == FailureCause::MissingParent
            && self.options.stops_on_error
            && self.session.enclosure.is_none()
            && self.session.live().is_none()
            && !self.session.is_one_transaction
            && !self.is_typed()
            && self.may_enclose()
            && self.connection.identify_server() == Some(Server::Rq)
    }

    /// Begins an enclosure with the statements of the open transaction, which have just failed.
    pub(crate) fn postpone(&mut self, failure: Failure) {
        self.begin_enclosure(EnclosureCause::MissingParent);
        self.record_postponement(failure);
    }

    /// Keeps the first failure on a foreign key, and the number of writes that are known to fail.
    fn record_postponement(&mut self, failure: Failure) {
        let place = self.scripts.failed_at.take().unwrap_or_else(|| self.scripts.place());
        let writes = self.count_writes();
        if let Some(enclosure) = &mut self.session.enclosure {
            let first = Postponement { failure, place, first_writes: writes, writes };
            enclosure.postponement.get_or_insert(first).writes = writes;
        }
    }

    fn count_writes(&self) -> usize {
        let statements = self.session.transaction.iter().flat_map(|open| &open.statements);
        statements.filter(|statement| access(&statement.sql) == Access::Write).count()
    }

    /// Whether the enclosure has dropped a table, and has not replaced it yet.
    fn lacks_dropped_table(&self) -> bool {
        let mut missing = BTreeSet::new();
        for statement in self.session.transaction.iter().flat_map(|open| &open.statements) {
            match TableRemoval::parse(&statement.sql) {
                Some(TableRemoval::Drop(table)) => drop(missing.insert(table)),
                Some(TableRemoval::Rename { new, .. }) => drop(missing.remove(&new)),
                None => drop(created_table(&statement.sql).map(|table| missing.remove(&table))),
            }
        }
        !missing.is_empty()
    }

    /// Commits the enclosure, unless it would leave an orphan, or end something that the script may still need.
    fn offer_commit(&mut self) -> Result<(), Failure> {
        let may_need_temporary = !self.scripts.plan.is_complete
            && self.session.carryover.has_temporary_since(self.session.transaction_start());
        if self.session.enclosure.is_none()
            || self.session.is_in_own_transaction()
            || may_need_temporary
        {
            return Ok(());
        }
        self.try_commit_enclosure()
    }

    /// Commits the enclosure, if one is open.
    ///
    /// # Errors
    /// It fails, and is then over too.
    fn commit_enclosure(&mut self) -> Result<(), Failure> {
        while self.session.enclosure.is_some() {
            self.try_commit_enclosure()?;
            let writes = self.count_writes();
            let postponed = self
                .session
                .enclosure
                .as_mut()
                .and_then(|open| open.postponement.take_if(|it| it.writes == writes));
            if let Some(Postponement { failure, place, first_writes, .. }) = postponed {
                self.scripts.failed_at = Some(place);
                // A write that has failed on its own needs no explanation.
                self.session.enclosure.take_if(|open| {
                    open.cause == EnclosureCause::MissingParent && first_writes == writes
                });
                let failure = self.abandon_enclosure(failure);
                self.discard_transaction();
                self.session.settle();
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Commits the enclosure, or postpones that because of a foreign key.
    fn try_commit_enclosure(&mut self) -> Result<(), Failure> {
        let postponement =
            self.session.enclosure.as_ref().and_then(|open| open.postponement.as_ref());
        if postponement.is_some_and(|earlier| earlier.writes == self.count_writes()) {
            return Ok(());
        }

        self.last.failure_cause = FailureCause::Other;
        let group = self.connection.own_writes.begin_group();
        let committed = self.allow_unused_temporary().and_then(|()| self.try_commit());
        self.connection.record_writes(group, &committed);
        if self.session.transaction.is_none() {
            self.session.enclosure = None;
            self.scripts.places.clear();
            self.session.settle();
        }

        match committed {
            Ok(()) => Ok(()),
            Err(failure)
                if self.last.failure_cause == FailureCause::MissingParent
                    && !self.session.is_aborted() =>
            {
                self.record_postponement(failure);
                Ok(())
            }
            Err(_) if self.may_repeat() => self.repeat_enclosure(),
            Err(failure) => Err(self.abandon_enclosure(failure)),
        }
    }

    /// Moves an enclosure to the server if it ends by creating a temporary object. The node refuses such a request.
    fn allow_unused_temporary(&mut self) -> Result<(), Failure> {
        let last = self.session.transaction.as_ref().and_then(|open| open.statements.last());
        if last.is_some_and(|statement| creates_temporary(&statement.sql)) {
            self.move_to_server()?;
        }
        Ok(())
    }

    /// Records a statement, an import or new parameter values, in case the enclosure must be repeated.
    fn record_step(&mut self, item: &Item) {
        let Some(Enclosure { steps: Some(steps), .. }) = &mut self.session.enclosure else {
            return;
        };
        match item.command() {
            Some((CommandId::Param, _)) => {
                steps.push(EnclosedStep::Parameters(self.session.parameters.clone()));
            }
            None | Some((CommandId::Import, _)) => {
                steps.push(EnclosedStep::Item(Arc::clone(&self.scripts.name), item.clone()));
            }
            Some(_) => {}
        }
    }

    /// The statements of the open transaction whose rows have been printed.
    fn printed_statements(&self) -> impl Iterator<Item = &str> {
        let count = self.session.live().map_or(0, |live| live.affected.len());
        let statements = self.session.transaction.iter().flat_map(|open| &open.statements);
        statements.take(count).map(|it| it.sql.as_str()).filter(|text| sql::prints_rows(text))
    }

    /// Whether the enclosure has failed only because of its size, and its items can run again without showing twice.
    fn may_repeat(&self) -> bool {
        self.last.failure_cause == FailureCause::Limit
            && self.session.enclosure.as_ref().is_some_and(|open| open.steps.is_some())
            && self.printed_statements().all(|text| access(text) != Access::Write)
    }

    /// Runs the items of the enclosure again, and encloses only those that cannot be committed without it.
    fn repeat_enclosure(&mut self) -> Result<(), Failure> {
        let mut printed_queries = self.printed_statements().count();
        let steps = self.session.enclosure.take().and_then(|open| open.steps).unwrap_or_default();
        self.session.later_pragmas.clear();
        self.discard_transaction();
        self.session.settle();
        self.scripts.places.clear();
        self.scripts.failed_at = None;
        self.scripts.plan.skip_current_span();

        let name = Arc::clone(&self.scripts.name);
        let plan = std::mem::take(&mut self.scripts.plan);
        // The end of the input counts as part of its script.
        self.scripts.depth += 1;
        let done = steps.into_iter().try_for_each(|step| match step {
            EnclosedStep::Parameters(parameters) => {
                self.session.parameters = parameters;
                Ok(())
            }
            EnclosedStep::Item(_, item) if printed_queries > 0 && sql::prints_rows(&item.text) => {
                printed_queries -= 1;
                Ok(())
            }
            EnclosedStep::Item(script, item) => {
                self.scripts.name = script;
                self.run_step(&item, Self::run_item_of_script).inspect_err(|_| {
                    let place = self.scripts.place();
                    self.scripts.failed_at.get_or_insert(place);
                })
            }
        });
        self.scripts.depth -= 1;
        self.scripts.name = name;
        self.scripts.plan = plan;
        done
    }

    /// Ends the enclosure after a failure, if one is open, and explains it. That ends the script too.
    pub(crate) fn abandon_enclosure(&mut self, mut failure: Failure) -> Failure {
        let Some(Enclosure { cause, start, .. }) = self.session.enclosure.take() else {
            return failure;
        };
        self.discard_transaction();
        self.session.settle();
        self.scripts.is_abandoned = true;

        let reason = match cause {
            EnclosureCause::Planned(reason) => reason.to_string(),
            EnclosureCause::Drop => {
                "foreign keys are enforced, and they drop a parent table".to_owned()
            }
            EnclosureCause::MissingParent => "a row precedes its parent".to_owned(),
        };
        let fate =
            if failure.exit == Exit::OutcomeUnknown { "" } else { ". None of them was committed" };
        let separator = if failure.message.is_empty() { "" } else { "\n" };
        failure.message += &format!(
            "{separator}The statements from {start} on form one transaction, because {reason}{fate}"
        );
        failure
    }

    /// Commits the enclosure if possible, before the shell reads more of a script. If it `may_wait` for that, the
    /// writer of the pipe gets its results in any case.
    ///
    /// # Errors
    /// The enclosure fails.
    pub(crate) fn end_part(&mut self, may_wait: bool) -> Result<(), Failure> {
        self.offer_commit()?;
        if may_wait && self.session.enclosure.is_some() && !self.session.is_in_own_transaction() {
            self.run_earlier(Dependence::Results)
                .map_err(|failure| self.abandon_enclosure(failure))?;
        }
        Ok(())
    }

    /// How long the shell may still wait for a pipe.
    pub(crate) fn wait_max(&self) -> Duration {
        match &self.session.enclosure {
            Some(enclosure) if !enclosure.savepoints.is_open() => {
                WAIT_MAX.saturating_sub(enclosure.waited)
            }
            _ => Duration::MAX,
        }
    }

    /// Counts a wait for a pipe, unless the script has an open transaction of its own.
    pub(crate) fn record_wait(&mut self, waited: Duration) {
        if let Some(enclosure) =
            self.session.enclosure.as_mut().filter(|open| !open.savepoints.is_open())
        {
            enclosure.waited += waited;
        }
    }

    /// Ends the enclosure, because the rest of it has not arrived.
    pub(crate) fn time_out_enclosure(&mut self) -> Failure {
        let advice = format!(
            "the rest of the script has not arrived within {} s; send it at once, or put BEGIN and COMMIT around it",
            WAIT_MAX.as_secs()
        );
        let failure =
            match self.session.enclosure.as_mut().and_then(|open| open.postponement.take()) {
                Some(Postponement { failure, place, .. }) => Failure::new(
                    failure.exit,
                    place.before(format!(
                        "{}\nThe parent may follow, but {advice}",
                        failure.message
                    )),
                ),
                None => Failure::new(Exit::Sql, format!("{}: {advice}", self.scripts.name)),
            };
        self.abandon_enclosure(failure)
    }

    /// Ends the enclosure at the end of the outermost script.
    ///
    /// # Errors
    /// The enclosure fails.
    pub(crate) fn end_enclosure(&mut self) -> Result<(), Failure> {
        if self.session.enclosure.is_none() || !self.session.is_in_own_transaction() {
            return self.commit_enclosure().map_err(|failure| self.scripts.locate(failure));
        }
        // At the prompt, the user's COMMIT or ROLLBACK decides for the whole.
        let message = self.scripts.missing_commit();
        if let Some(Enclosure { start, .. }) =
            self.session.enclosure.take_if(|_| self.invocation.is_interactive)
        {
            warn(&format!(
                "{message}; your COMMIT or ROLLBACK decides for all statements from {start} on"
            ));
            return Ok(());
        }
        Err(self.abandon_enclosure(Failure::new(Exit::Sql, message)))
    }

    /// Whether the transaction may write children before their parents, so that only its end can be checked.
    pub(crate) fn expects_missing_parents(&self) -> bool {
        self.session.enclosure.as_ref().is_some_and(|open| {
            let is_for_keys =
                !matches!(open.cause, EnclosureCause::Planned(Reason::Need(_) | Reason::Temporary));
            is_for_keys || open.postponement.is_some()
        })
    }
}
