//! Keeps a script from leaving orphans by dropping a parent table.
//!
//! Only the end of a rebuild shows whether every child has its parent again. So the drop and the statements after it
//! form one transaction, which fails if it leaves a new orphan.

use rq_api::results::Cell;
use rq_client::Statement;
use rq_command::foreign_keys::explain;
use rq_sql::{
    classify::{Kind, kind},
    foreign_keys::{ENFORCE_EXCEPT_DROP, OrphanCheck, TableRemoval},
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    output::present::cells,
    script::{Item, ItemKind},
    session::{ScriptKnowledge, Transaction},
    shell::Shell,
    sql,
};

/// Marks the script's BEGIN within the transaction of a drop.
const SAVEPOINT: &str = "rq_begin";

impl Shell {
    /// Begins or ends the transaction of a drop before an item runs. Returns whether the item must still be run.
    ///
    /// # Errors
    /// That transaction fails.
    pub(crate) fn enclose_drops(&mut self, item: &Item) -> Result<bool, Failure> {
        let is_statement = item.kind == ItemKind::Statement;
        if kind(&item.text) == Kind::Rollback && self.return_to_drops()? {
            return Ok(false);
        }
        if let Some(review) = &mut self.session.foreign_keys.drops {
            let is_over = match kind(&item.text) {
                _ if !review.has_dependents() => true,
                // The script's own transaction may still supply the parents, so it takes over.
                Kind::Begin => {
                    self.run_statement(&format!("SAVEPOINT {SAVEPOINT}"))?;
                    let open = self.session.transaction.get_or_insert_default();
                    open.earlier_drops = self.session.foreign_keys.drops.take();
                    return Ok(false);
                }
                Kind::Commit | Kind::Rollback | Kind::Vacuum { .. } => true,
                // A transaction would refuse some commands, and forget a setting.
                _ => {
                    (!is_statement || sql::setting(&item.text).is_some()) && !review.lacks_parent()
                }
            };
            if !is_over {
                review.add(&item.text);
                return Ok(true);
            }
            self.commit_drops()?;
        }

        let is_known = self.session.foreign_keys.script != ScriptKnowledge::Unknown;
        if is_known
            && self.session.transaction.is_none()
            && TableRemoval::parse(&item.text).is_some()
            && let Some(mut review) = self.review_for(&[&item.text])?.cloned()
        {
            review.add(&item.text);
            if review.pragma() == Ok(Some(ENFORCE_EXCEPT_DROP)) {
                self.session.foreign_keys.drops = Some(review);
                self.session.transaction = Some(Transaction::default());
            }
        }
        Ok(true)
    }

    /// Rolls back only to the script's BEGIN, if that has followed a drop. Returns whether it has.
    fn return_to_drops(&mut self) -> Result<bool, Failure> {
        let open = self.session.transaction.as_mut();
        let Some(review) = open.and_then(|open| open.earlier_drops.take()) else {
            return Ok(false);
        };
        self.run_statement(&format!("ROLLBACK TO {SAVEPOINT}"))?;
        self.run_statement(&format!("RELEASE {SAVEPOINT}"))?;
        self.session.foreign_keys.drops = Some(review);
        Ok(true)
    }

    /// Commits the transaction of a drop, if one is open.
    ///
    /// # Errors
    /// It fails, and is then over too.
    pub(crate) fn commit_drops(&mut self) -> Result<(), Failure> {
        if self.session.foreign_keys.drops.take().is_none() || self.session.transaction.is_none() {
            return Ok(());
        }
        self.commit().map_err(|mut failure| {
            failure.message += "\nUnder enforced foreign keys, the DROP TABLE of a parent and the statements after it \
                                form one transaction";
            failure
        })
    }

    /// Checks a script's transaction on the server before its commit. Only a queued one is checked by the server.
    ///
    /// # Errors
    /// Its drops have left a new orphan. The transaction is then aborted.
    pub(crate) fn check_live_drops(&mut self) -> Result<(), Failure> {
        self.session.foreign_keys.is_stale = true;
        let pragma = self.session.foreign_keys.session_pragma;
        let statements = self.session.transaction.iter().flat_map(|open| &open.statements);
        let removals: Vec<_> = statements.filter_map(|it| TableRemoval::parse(&it.sql)).collect();
        let has_drop = removals.iter().any(|removal| matches!(removal, TableRemoval::Drop(_)));
        if !has_drop || self.is_typed() || pragma != Some(ENFORCE_EXCEPT_DROP) {
            return Ok(());
        }

        let mut check = OrphanCheck::default();
        for removal in &removals {
            check.before(removal, &mut |sql| {
                self.committed_rows(Statement::new(sql), rq_api::params::Level::Weak).map(texts)
            })?;
        }
        let violation = check.find_violation(&mut |sql| {
            let rows = self.look_up_live(Statement::new(sql))?.rows;
            Ok::<_, Failure>(texts(rows.into_iter().map(cells).collect()))
        })?;
        let Some(message) = violation else { return Ok(()) };
        self.abort_live();
        Err(explain(
            pragma,
            Failure::new(Exit::Sql, format!("{message}\nThe transaction was rolled back")),
        ))
    }
}

fn texts(rows: Vec<Vec<Cell>>) -> Vec<Vec<String>> {
    let text = |cell| if let Cell::Text(text) = cell { text } else { String::new() };
    rows.into_iter().map(|row| row.into_iter().map(text).collect()).collect()
}
