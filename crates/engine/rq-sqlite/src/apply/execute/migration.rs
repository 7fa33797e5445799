//! Keeps the table rebuilds of libSQL's clients from losing data.
//!
//! These clients send `PRAGMA foreign_keys=OFF` on a session that they then close, so the `DROP TABLE` of a rebuild
//! would cascade. They also rely on libSQL to reject a double-quoted name that is not a column, which SQLite would copy
//! into every row as a string.

use rq_sql::{
    SqlError, Statement,
    frozen::{
        classify::begins_with,
        messages::is_missing_column_in_expression,
        token::{Token, TokenKind, tokens},
    },
};

use super::{Execution, StatementResult};
use crate::{apply::plan::Stop, entry::Mode, rules::RULES_5, statement::text::SqlText};

impl Execution<'_> {
    /// Runs a statement string with the safeguards of its session. A session's string holds one statement.
    pub(super) fn run_guarded(&mut self, statement: &Statement) -> Result<StatementResult, Stop> {
        self.session.position.begin_string();
        let state = match self.request.mode {
            Mode::Session(state) if self.session.rules() >= RULES_5 => state,
            _ => return self.run_string(statement),
        };
        if state.rejects_quoted_strings
            && let Some(error) = self.missing_column(&statement.sql)?
        {
            return Ok(Err(error));
        }
        if !(state.foreign_keys
            && state.drops_ignore_foreign_keys
            && begins_with(&statement.sql, &["drop"]))
        {
            return self.run_string(statement);
        }
        self.session.set_foreign_keys(false)?;
        let result = self.run_string(statement)?;
        self.session.set_foreign_keys(true)?;
        Ok(result)
    }

    /// The error of an `INSERT … SELECT` whose own text names a missing column in double quotes.
    ///
    /// SQLite's switch for this would also apply to the views and triggers that the statement uses. So a copy of the
    /// text with backticks, which never denote a string, is compiled instead. The copy is not run.
    fn missing_column(&mut self, sql: &str) -> Result<Option<SqlError>, Stop> {
        if !sql.contains('"') || !is_insert_select(sql) {
            return Ok(None);
        }
        if let Err(error) = self.charge_compilation(crate::apply::budget::compile_steps(sql.len()))
        {
            return Ok(Some(error));
        }
        let copy = with_backticks(sql);
        match self.compile(&mut SqlText::new(&copy)) {
            Ok(statement) => {
                self.session.return_to_cache(statement, &copy);
                Ok(None)
            }
            // Any other error is reported for the original text.
            Err(refusal) => Ok(Some(self.compile_error(refusal)?)
                .filter(|error| is_missing_column_in_expression(&error.message))),
        }
    }
}

fn is_insert_select(sql: &str) -> bool {
    let mut depth = 0_usize;
    let mut outermost = tokens(sql).filter(|token| {
        match token.kind {
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    });
    begins_with(sql, &["insert", "replace", "with"])
        && outermost.any(|token| token.is_word("into"))
        && outermost.any(|token| token.is_word("select"))
}

fn with_backticks(sql: &str) -> String {
    let convert = |token: Token<'_>| match token.name() {
        Some(name) if token.text.starts_with('"') => format!(" `{}` ", name.replace('`', "``")),
        _ => token.text.to_owned(),
    };
    tokens(sql).map(convert).collect()
}
