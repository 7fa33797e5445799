//! Enforces foreign keys: has each write reviewed, and sends the PRAGMA that the review asks for.

use std::time::{Duration, Instant};

use rq_api::{params::Level, results::Cell};
use rq_client::Statement;
use rq_command::foreign_keys::{advice, begin_review, refusal, schema_version};
use rq_sql::{
    classify::{Kind, begins_with, creates_temporary, kind, pragma_assignment},
    foreign_keys::{
        CHECK_EACH_COMMIT, DEFER_ORPHAN_CHECK, DISABLE, ENFORCE_EXCEPT_DROP, OrphanCheck, Review,
        TableRemoval,
    },
    literal::quote_text,
    split,
    sqlite_messages::is_missing_parent,
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    output::present::cells,
    session::{FailureCause, ScriptKnowledge},
    shell::Shell,
    sql::{self, StatementEffect},
};

/// For how long inserts, and the statements of a file, rely on the schema without checking its version.
const AGE_MAX: Duration = Duration::from_secs(1);

impl Shell {
    /// Whether to enforce foreign keys, if the user's PRAGMA, the flag or the profile says so.
    pub(crate) fn foreign_keys_choice(&self) -> Option<bool> {
        let pragma = self.session.pragmas.get("foreign_keys");
        let value = pragma.and_then(|pragma| pragma_assignment(&pragma.sql));
        value
            .map(|(_, value)| rq_command::foreign_keys::is_true(&value))
            .or(self.access.settings.fk)
    }

    /// Returns the review, with a schema that is recent enough for these statements. Returns `None` if they need none.
    ///
    /// # Errors
    /// The schema cannot be read.
    pub(crate) fn review_for(&mut self, texts: &[&str]) -> Result<Option<&mut Review>, Failure> {
        let choice = self.access.settings.fk;
        let is_decided = self.session.pragmas.contains_key("foreign_keys");
        // Scripts for rqlite's shell keep their effect.
        let is_exempt = self.options.is_read_only || self.invocation.is_rqlite && choice.is_none();
        if is_decided || is_exempt || !texts.iter().any(|text| needs_review(text)) {
            return Ok(None);
        }
        if self.options.stops_on_error
            && let Some(failure) = &self.scripts.plan.schema_failure
        {
            return Err(failure.clone());
        }

        let is_typed = self.is_typed();
        let (state, client) = (&mut self.session.foreign_keys, self.connection.client());
        let is_routine = state.script != ScriptKnowledge::Unknown
            || texts.iter().all(|text| begins_with(text, &["insert", "create"]));
        let is_recent = state.checked_at.is_some_and(|time| time.elapsed() < AGE_MAX);
        if state.is_stale || state.review.is_none() || is_typed || !(is_routine && is_recent) {
            let is_outdated = state.is_stale
                || state.review.is_none()
                || state.version.is_some()
                    && state.version != self.connection.wait(schema_version(client))?;
            if is_outdated {
                let (review, version) = self.connection.wait(begin_review(client, choice))?;
                state.review = Some(match state.review.take() {
                    Some(earlier) => review.continuing(earlier),
                    None => review,
                });
                state.version = version;
                state.is_stale = false;
            }
            state.checked_at = Some(Instant::now());
        }

        let Some(review) = &mut state.review else { return Ok(None) };
        review.begin_request();
        self.session.pragmas.values().for_each(|pragma| review.add(&pragma.sql));
        if is_typed {
            review.rule_out_dump();
        }
        Ok(Some(review))
    }

    /// Returns the PRAGMAs that must precede the statements of a request.
    ///
    /// # Errors
    /// A statement could cascade, and nothing has decided whether it should.
    pub(crate) fn settings_for(
        &mut self,
        statements: &[Statement],
        is_transaction: bool,
    ) -> Result<Vec<Statement>, Failure> {
        self.session.foreign_keys.awaits_confirmation = false;
        // A statement that only changes a setting does not need the session's settings sent before it.
        if matches!(statements, [only] if sql::setting(&only.sql).is_some()) {
            return Ok(Vec::new());
        }

        let texts = texts_of(statements);
        let mut pragma = Ok(None);
        if let Some(review) = self.review_for(&texts)? {
            texts.iter().for_each(|text| review.add(text));
            pragma = review.pragma();

            // The review has followed the statements, but they may fail. A dump must not read the schema for each table.
            let is_dump = review.is_dump();
            let is_uncertain = |text: &&str| {
                sql::changes_schema(text) && !(is_dump && begins_with(text, &["create"]))
            };
            self.session.foreign_keys.is_stale = texts.iter().any(is_uncertain);
            self.session.foreign_keys.awaits_confirmation = true;
        }

        // A drop that is sent alone needs no exception: it runs without enforcement.
        let mut pragma = pragma.map_err(|undecided| refusal(&undecided))?;
        pragma.take_if(|pragma| *pragma == ENFORCE_EXCEPT_DROP && !is_transaction);
        self.session.foreign_keys.pragma = pragma;
        let defers_check =
            self.session.foreign_keys.defers_check && pragma.is_some_and(|it| it != DISABLE);
        let checks_commits = is_transaction && self.checks_each_commit();
        let pragmas = pragma
            .into_iter()
            .chain(defers_check.then_some(DEFER_ORPHAN_CHECK))
            .chain(checks_commits.then_some(CHECK_EACH_COMMIT));
        Ok(pragmas.map(Statement::new).chain(self.session.pragmas.values().cloned()).collect())
    }

    /// Records whether all statements of the last request have succeeded. The review then knows the schema that they
    /// have left, so a migration need not read it after each of them.
    pub(crate) fn confirm_review(&mut self, statements: &[Statement], has_succeeded: bool) {
        let state = &mut self.session.foreign_keys;
        let was_reviewed = std::mem::take(&mut state.awaits_confirmation);

        // The review cannot follow a schema that the user may not read, nor the end of a temporary table.
        let is_exact =
            state.version.is_some() && !statements.iter().any(|it| creates_temporary(&it.sql));
        if was_reviewed && has_succeeded && is_exact {
            state.is_stale = false;
        }
    }

    /// Whether an enclosure is open whose script has turned enforcement on, so that its own commits can fail.
    pub(crate) fn checks_each_commit(&self) -> bool {
        self.session.enclosure.is_some()
            && self.session.pragmas.contains_key("foreign_keys")
            && self.foreign_keys_choice() == Some(true)
    }

    /// Whether an error says that a parent is missing, and it is the shell that has enforced that.
    pub(crate) fn lacks_enforced_parent(&self, message: &str) -> bool {
        is_missing_parent(message) && advice(self.session.foreign_keys.pragma, message).is_some()
    }

    /// The PRAGMA with which a transaction on the server must begin.
    ///
    /// # Errors
    /// The user pressed Ctrl-C.
    pub(crate) fn session_pragma(&mut self) -> Result<Option<&'static str>, Failure> {
        let is_dump = self.session.foreign_keys.script == ScriptKnowledge::Dump;
        let is_off = self.access.settings.fk == Some(false);
        match self.review_for(&["BEGIN"]) {
            Ok(_) if is_dump && !is_off => Ok(None),
            Ok(review) => Ok(review.and_then(|review| review.session_pragma())),
            Err(failure) if failure.exit.is_signal() => Err(failure),
            // If the transaction can begin all the same, it must not run unchecked.
            Err(_) => Ok((!is_off).then_some(ENFORCE_EXCEPT_DROP)),
        }
    }

    /// Reviews the next statements of the transaction on the server.
    ///
    /// # Errors
    /// A statement could cascade, and nothing has decided whether it should.
    pub(crate) fn review_live(&mut self, statements: &[Statement]) -> Result<(), Failure> {
        let session_pragma = self.session.foreign_keys.session_pragma;
        self.session.foreign_keys.pragma = session_pragma;
        if session_pragma != Some(ENFORCE_EXCEPT_DROP) {
            return Ok(());
        }
        let texts = texts_of(statements);
        let Some(mut review) = self.review_for(&texts)?.cloned() else { return Ok(()) };

        review.rule_out_dump();
        review.add("BEGIN");
        let earlier = self.session.live().into_iter().flat_map(|live| &live.reviewed);
        let earlier = earlier.map(String::as_str);
        earlier.chain(texts).for_each(|text| review.add(text));
        review.pragma().map(drop).map_err(|undecided| refusal(&undecided))
    }

    /// Whether the running script is a dump that has created this table, and has no PRAGMA of its own.
    pub(crate) fn is_table_of_dump(&self, table: &str) -> bool {
        let review = self.session.foreign_keys.review.as_ref();
        !self.is_typed()
            && !self.session.pragmas.contains_key("foreign_keys")
            && review.is_some_and(|review| review.is_table_of_dump(table))
    }

    /// Defers the foreign keys of the transaction on the server, if the rows of a table refer to each other.
    ///
    /// # Errors
    /// The transaction is aborted.
    pub(crate) fn allow_later_parents(&mut self, table: &str) -> Result<(), Failure> {
        let name = quote_text(table);
        let query = format!(
            "SELECT 1 FROM pragma_foreign_key_list({name}) WHERE \"table\" = {name} COLLATE NOCASE"
        );
        if !self.look_up_live(Statement::new(query))?.rows.is_empty() {
            self.look_up_live(Statement::new("PRAGMA defer_foreign_keys = ON"))?;
        }
        Ok(())
    }

    /// Checks a script's transaction on the server before its commit. The server checks the drops of a queued one.
    ///
    /// # Errors
    /// Its drops have left a new orphan.
    pub(crate) fn check_live_drops(&mut self) -> Result<(), Failure> {
        self.session.foreign_keys.is_stale = true;
        let pragma = self.session.foreign_keys.session_pragma;
        let statements = self.session.transaction.iter().flat_map(|open| &open.statements);
        let removals: Vec<_> = statements.map(|it| TableRemoval::parse(&it.sql)).collect();
        let first_drop =
            removals.iter().position(|removal| matches!(removal, Some(TableRemoval::Drop(_))));
        let Some(first_drop) = first_drop else { return Ok(()) };
        if self.is_typed() || pragma != Some(ENFORCE_EXCEPT_DROP) {
            return Ok(());
        }

        let mut check = OrphanCheck::default();
        for removal in removals.iter().flatten() {
            check.before(removal, &mut |sql| {
                self.committed_rows(Statement::new(sql), Level::Weak).map(texts)
            })?;
        }
        let violation = check.find_violation(&mut |sql| {
            let rows = self.look_up_live(Statement::new(sql))?.rows;
            Ok::<_, Failure>(texts(rows.into_iter().map(cells).collect()))
        })?;
        let Some(mut message) = violation else { return Ok(()) };

        self.scripts.blame(first_drop);
        self.last.failure_cause = FailureCause::MissingParent;
        message.extend(advice(pragma, &message).map(|advice| format!("\n{advice}")));
        // An enclosure may still supply the parents.
        if self.session.enclosure.is_none() {
            self.abort_live();
            message += "\nThe transaction was rolled back";
        }
        Err(Failure::new(Exit::Sql, message))
    }
}

/// The single statements of these strings. The review reads one statement at a time.
fn texts_of(strings: &[Statement]) -> Vec<&str> {
    let segments = strings.iter().flat_map(|string| split::statements(&string.sql));
    segments.filter(|segment| !segment.is_empty).map(|segment| segment.text).collect()
}

/// Whether a statement writes, or asks whether foreign keys are enforced.
fn needs_review(text: &str) -> bool {
    sql::effect(text) == StatementEffect::Writes
        || matches!(kind(text), Kind::Pragma { name, has_argument: false, .. } if name.eq_ignore_ascii_case("foreign_keys"))
}

fn texts(rows: Vec<Vec<Cell>>) -> Vec<Vec<String>> {
    let text = |cell| if let Cell::Text(text) = cell { text } else { String::new() };
    rows.into_iter().map(|row| row.into_iter().map(text).collect()).collect()
}
