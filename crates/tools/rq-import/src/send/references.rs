//! Sends a batch with its foreign keys enforced.
//!
//! A row may refer to a later row of the same file. So the keys of such a table are checked at the end of the batch, and
//! a batch that fails is sent again together with the following ones. No orphan is ever committed.

use std::{collections::BTreeMap, mem};

use rq_api::{
    params::Params,
    paths,
    results::{Cell, Received, StatementResult},
};
use rq_client::{Effect, Statement};
use rq_command::foreign_keys::refusal;
use rq_sql::{literal::quote_text, sqlite_messages::is_foreign_key_violation};
use rq_terminal::{
    failure::{Exit, Failure},
    results,
};

use super::{Batch, LaterBatches, Sender, Stop};

/// Defers the keys, whether or not the request is a transaction.
const OPENING: [&str; 2] = ["SAVEPOINT rq_import", "PRAGMA defer_foreign_keys = ON"];

/// A batch that has this size stops growing. Each row counts with its text and [`ROW_BYTES`].
const GROWN_BYTES_MAX: usize = 32 << 20;
const ROW_BYTES: usize = 100;

const VIOLATION: &str = "FOREIGN KEY constraint failed";

/// For the position of each statement whose row lacks a parent, whether a later row could be that parent.
type Orphans = BTreeMap<usize, bool>;

impl Sender<'_> {
    /// Sends a batch that has one statement per row: as one transaction or, with `--rejects`, independently. It may take
    /// over later batches. Returns the results of its statements.
    pub(super) async fn insert_singly(
        &mut self,
        batch: &mut Batch,
        later: &mut LaterBatches,
        stop: &mut Stop<'_>,
    ) -> Result<Vec<StatementResult>, Failure> {
        let is_transaction = self.rejects.is_none();
        while !batch.inserts.statements.is_empty() {
            let settings = self.settings(batch)?;
            let Some(table) = self.self_referencing.clone() else {
                return self.send_between(&settings, batch, &[], is_transaction, stop).await;
            };
            let opening = [settings.clone(), OPENING.map(Statement::new).to_vec()].concat();
            let closing = [Statement::new("RELEASE rq_import")];
            let mut results =
                self.send_between(&opening, batch, &closing, is_transaction, stop).await?;
            // A transaction that stops at a row has no result for the closing statement.
            let closed =
                if results.len() > batch.inserts.statements.len() { results.pop() } else { None };
            match closed {
                Some(StatementResult::Error { message, .. })
                    if is_foreign_key_violation(&message) => {}
                Some(StatementResult::Error { message, .. }) => {
                    let (first, last) = batch.lines();
                    let reason =
                        format!("lines {first} to {last} may be inserted in part: {message}");
                    return Err(self.ended(Exit::OutcomeUnknown, &reason));
                }
                _ => return Ok(results),
            }

            // The batch was rolled back. Later rows may supply the parents.
            let mut orphans = self.find_orphans(&table, opening, batch, &results).await?;
            if orphans.values().any(|may_follow| !may_follow) {
                orphans.retain(|_, may_follow| !*may_follow);
            } else if self.grow(batch, later).await? {
                continue;
            }
            if orphans.is_empty() {
                // Without row IDs, only an immediate check can name the row.
                return self.send_between(&settings, batch, &[], is_transaction, stop).await;
            }
            self.reject(batch, &orphans)?;
        }
        Ok(Vec::new())
    }

    /// Reviews the templates of a batch, unless an earlier one had them. Returns whether its rows must be checked for
    /// their foreign keys one by one.
    pub(super) fn may_hide_violation(&mut self, batch: &Batch) -> bool {
        let mut may_hide = false;
        for (template, _) in &batch.inserts.groups {
            may_hide |= *template.may_hide_violation.get_or_init(|| {
                let sql = template.sql(1);
                self.review.add(&sql);
                self.review.may_hide_violation(&sql)
            });
        }
        may_hide
    }

    /// The PRAGMAs that must precede a batch. They also cover the templates of all earlier ones.
    pub(super) fn settings(&mut self, batch: &Batch) -> Result<Vec<Statement>, Failure> {
        self.may_hide_violation(batch);
        self.pragma = self.review.pragma().map_err(|undecided| {
            let Failure { exit, message } = refusal(&undecided);
            self.ended(exit, &message)
        })?;
        Ok(self.job.pragmas.iter().cloned().chain(self.pragma.map(Statement::new)).collect())
    }

    /// Repeats the statements that had succeeded, has SQLite list the violations, and rolls back.
    async fn find_orphans(
        &self,
        table: &str,
        mut statements: Vec<Statement>,
        batch: &Batch,
        earlier: &[StatementResult],
    ) -> Result<Orphans, Failure> {
        let opening_count = statements.len();
        let has_succeeded =
            |position: &usize| !matches!(earlier[*position], StatementResult::Error { .. });
        let positions: Vec<_> = (0..earlier.len()).filter(has_succeeded).collect();
        statements
            .extend(positions.iter().map(|position| batch.inserts.statements[*position].clone()));
        let name = quote_text(table);
        statements.push(Statement::new(format!(
            "SELECT rowid, min(parent = {name} COLLATE NOCASE) FROM pragma_foreign_key_check({name}) GROUP BY 1"
        )));
        statements.push(Statement::new("ROLLBACK TO rq_import"));

        let params = Params { transaction: true, ..Params::default() };
        let trial = async {
            let mut response =
                self.client.begin(paths::REQUEST, Effect::Write, &statements, &params).await?;
            let body = response.bytes().await?;
            Received::decode(&body)
                .map_err(|error| response.lost(format!("invalid response: {error}")))
        };
        // The trial commits nothing, whatever became of it.
        let received = trial.await.map_err(|error| {
            self.ended(Exit::Failed, &format!("{VIOLATION}, and then: {error}"))
        })?;

        let mut results = received.results.into_iter().skip(opening_count);
        let mut position_of = BTreeMap::new();
        for (position, result) in positions.into_iter().zip(results.by_ref()) {
            if let StatementResult::Done { last_insert_id, rows_affected: 1.., .. } = result {
                position_of.insert(last_insert_id.unwrap_or_default(), position);
            }
        }
        let mut orphans = Orphans::new();
        for row in results.next().and_then(|result| results::rows(result).ok()).unwrap_or_default()
        {
            if let [Cell::Integer(rowid), Cell::Integer(may_follow)] = row[..]
                && let Some(position) = position_of.get(&rowid)
            {
                orphans.insert(*position, may_follow == 1);
            }
        }
        Ok(orphans)
    }

    /// Doubles a batch with later rows. Returns `false` if the file has no more.
    async fn grow(&self, batch: &mut Batch, later: &mut LaterBatches) -> Result<bool, Failure> {
        let (first, last) = batch.lines();
        let count = batch.rows.len();
        let is_full = |batch: &Batch| batch.bytes + batch.rows.len() * ROW_BYTES > GROWN_BYTES_MAX;
        let was_full = is_full(batch);
        while let Some(next) = later.next().await {
            if was_full {
                let reason = format!(
                    "{}: {VIOLATION}: a row in lines {first} to {last} lacks its parent, and no more rows fit their \
                     transaction; put parents before their children",
                    self.job.name
                );
                return Err(self.ended(Exit::Sql, &reason));
            }
            let mut next = next.map_err(|wrong| {
                self.ended(Exit::Invalid, &format!("{}:{wrong}", self.job.name))
            })?;
            next.inserts = next.inserts.separated();
            batch.append(next);
            if batch.rows.len() >= 2 * count || is_full(batch) {
                break;
            }
        }
        Ok(batch.rows.len() > count)
    }

    /// Takes the orphans out of a batch, or fails without `--rejects`.
    fn reject(&self, batch: &mut Batch, orphans: &Orphans) -> Result<(), Failure> {
        let inserts = mem::take(&mut batch.inserts);
        let statements = inserts.statements.into_iter().zip(inserts.groups);
        let sent_rows = batch.rows.iter_mut().filter(|row| row.refusal.is_none());
        for (position, (row, (statement, group))) in sent_rows.zip(statements).enumerate() {
            if !orphans.contains_key(&position) {
                batch.inserts.statements.push(statement);
                batch.inserts.groups.push(group);
            } else if self.rejects.is_some() {
                row.refusal = Some(VIOLATION.to_owned());
            } else {
                return Err(
                    self.ended(Exit::Sql, &format!("{}:{}: {VIOLATION}", self.job.name, row.line))
                );
            }
        }
        Ok(())
    }
}
