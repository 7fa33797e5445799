//! Splits an `UPDATE` or `DELETE` into its clauses.

use super::references::{Names, function_among, function_of_many_rows, names, tables_read};
use crate::{
    frozen::cursor::{Cursor, significant_tokens},
    token::TokenKind,
};

/// The functions whose results depend on earlier statements of the same request.
const COUNTERS: &[&str] = &["changes", "total_changes", "last_insert_rowid"];

/// The clauses of an `UPDATE` or `DELETE`. No clause begins or ends with a comment.
#[derive(Clone, Debug, Default)]
pub struct BatchStatement {
    /// The `WITH` clause with its keyword, or an empty string.
    pub with: String,
    /// `DELETE FROM`, `UPDATE`, or `UPDATE OR …`.
    pub verb: String,
    /// The name of the target table.
    pub table: String,
    /// The alias of the target table.
    pub alias: Option<String>,
    /// What follows `SET`; `None` for a `DELETE`.
    pub assignments: Option<String>,
    /// What follows `FROM` in an `UPDATE`.
    pub from: Option<String>,
    /// What follows `WHERE`.
    pub condition: Option<String>,
    /// The columns that an `UPDATE` sets.
    pub(super) assigned: Names,
    /// The keyword after `UPDATE OR`.
    pub(super) on_conflict: Option<&'static str>,
    /// Whether the statement has `RETURNING`, `ORDER BY` or `LIMIT`.
    has_tail: bool,
}

impl BatchStatement {
    /// Like [`Self::parse_clauses`], and also refuses a statement that names its table a second time.
    ///
    /// # Errors
    /// The reason why batches could change the meaning of the statement on any schema, with advice.
    pub fn parse(sql: &str) -> Result<Self, String> {
        let statement = Self::parse_clauses(sql)?;
        let texts = [statement.selection(), statement.assignments.clone().unwrap_or_default()];
        let target = statement.table.to_ascii_lowercase();
        if texts.iter().any(|text| tables_read(text).contains(&target)) {
            return Err(second_read(&statement.table));
        }
        Ok(statement)
    }

    /// Parses a statement. Whether it is valid SQL is left to SQLite.
    ///
    /// # Errors
    /// The reason why the statement can never run in batches, with advice.
    pub fn parse_clauses(sql: &str) -> Result<Self, String> {
        let mut tokens = significant_tokens(sql);
        while tokens.pop_if(|token| token.kind == TokenKind::Semicolon).is_some() {}
        if tokens.iter().any(|token| token.kind == TokenKind::Semicolon) {
            return Err("the text has several statements; run them one at a time".to_owned());
        }
        let statement = Self::read(Cursor { sql, tokens: &tokens })
            .ok_or("expected UPDATE TABLE SET … or DELETE FROM TABLE …")?;
        if statement.has_tail {
            return Err("LIMIT, ORDER BY and RETURNING would apply to each batch; remove them, \
                        and choose the rows with WHERE"
                .to_owned());
        }
        if let Some(action @ ("REPLACE" | "IGNORE")) = statement.on_conflict {
            return Err(format!(
                "the result of OR {action} depends on the order of the rows; remove the clause, \
                 and resolve the conflicts first"
            ));
        }
        if let Some(function) = function_among(sql, COUNTERS) {
            return Err(format!("{function}() would start again in each batch; use a constant"));
        }
        // SQLite accepts these functions in `SET` if the statement has `FROM`.
        if let Some(function) = statement.assignments.as_deref().and_then(function_of_many_rows) {
            return Err(format!(
                "{function}() would see only the rows of one batch; store its results in another \
                 table first, and read that table"
            ));
        }
        Ok(statement)
    }

    /// Reads the clauses of a statement, which may also be one of a trigger.
    pub(super) fn read(mut cursor: Cursor<'_>) -> Option<Self> {
        let mut statement = Self::default();
        if cursor.is_at_any(&["WITH"]) {
            statement.with = clause(&mut cursor, &["UPDATE", "DELETE", "INTO"]).text().to_owned();
        }
        let start = cursor;
        let is_update = cursor.accept_any(&["UPDATE", "DELETE FROM"])? == "UPDATE";
        if cursor.accept("OR") {
            statement.on_conflict =
                cursor.accept_any(&["ABORT", "FAIL", "IGNORE", "REPLACE", "ROLLBACK"]);
        }
        statement.verb = cursor.since(start).text().to_owned();
        statement.table = cursor.object_name()?;
        if cursor.accept("AS") {
            statement.alias = cursor.name();
        }
        // A batch finds its rows by their keys, so it has no use for a hint.
        if cursor.accept("INDEXED BY") {
            cursor.name()?;
        }
        cursor.accept("NOT INDEXED");
        let ends = ["FROM", "WHERE", "RETURNING", "ORDER BY", "LIMIT"];
        if is_update {
            cursor.expect("SET")?;
            let assignments = clause(&mut cursor, &ends);
            for mut assignment in assignments.items() {
                let columns = clause(&mut assignment, &["=", "=="]);
                statement.assigned.extend(names(columns.text()));
            }
            statement.assignments = Some(assignments.text().to_owned());
            if cursor.accept("FROM") {
                statement.from = Some(clause(&mut cursor, &ends).text().to_owned());
            }
        }
        if cursor.accept("WHERE") {
            statement.condition = Some(clause(&mut cursor, &ends).text().to_owned());
        }
        statement.has_tail = cursor.is_at_any(&["RETURNING", "ORDER BY", "LIMIT"]);
        (statement.has_tail || cursor.is_empty()).then_some(statement)
    }

    /// Whether the statement is a `DELETE`.
    pub fn is_delete(&self) -> bool {
        self.assignments.is_none()
    }

    /// Whether the statement sets this column.
    pub fn assigns(&self, column: &str) -> bool {
        self.assigned.iter().any(|name| name.eq_ignore_ascii_case(column))
    }

    /// The clauses that choose the rows, without the target table.
    pub(super) fn selection(&self) -> String {
        let from = self.from.as_ref().map(|from| format!("FROM {from}")).unwrap_or_default();
        format!("{} {from} WHERE {}", self.with, self.condition.as_deref().unwrap_or_default())
    }

    /// The clauses from which an `UPDATE` takes its new values.
    pub(super) fn values(&self) -> String {
        let from = self.from.as_ref().map(|from| format!("FROM {from}")).unwrap_or_default();
        let text = format!("{} {from}", self.assignments.as_deref().unwrap_or_default());
        if tables_read(&text).is_disjoint(&names(&self.with)) {
            return text;
        }
        format!("{} SELECT {text}", self.with)
    }
}

/// The refusal of a statement that reads other rows of its target.
pub(super) fn second_read(table: &str) -> String {
    format!(
        "a subquery, a view or FROM reads {table} a second time, and would see the changes of \
         earlier batches; store its result in another table with a primary key first, and read \
         that table"
    )
}

/// Reads up to the first of the phrases that is outside parentheses.
pub(crate) fn clause<'a>(cursor: &mut Cursor<'a>, ends: &[&'static str]) -> Cursor<'a> {
    let start = *cursor;
    while !cursor.is_empty() && !cursor.is_at_any(ends) {
        if !cursor.accept("DISTINCT FROM") {
            cursor.skip();
        }
    }
    cursor.since(start)
}
