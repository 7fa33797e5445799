//! Parses libSQL's `ALTER TABLE … ALTER COLUMN … TO`, which SQLite does not have.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use super::{
    classify::begins_with,
    cursor::{Cursor, significant_tokens},
    token::{Token, TokenKind, tokens},
};

/// The statement `ALTER TABLE [schema.]table ALTER [COLUMN] column TO definition`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterColumn {
    /// The schema, if the statement names one.
    pub schema: Option<String>,
    /// The name of the table.
    pub table: String,
    /// The name of the column.
    pub column: String,
    /// The text after `TO`, which has not been validated.
    pub definition: String,
    /// The offset of the text that follows the statement and its semicolon.
    pub end: usize,
}

impl AlterColumn {
    /// Parses the first statement of a script; `None` if that is another kind of statement.
    pub fn parse(sql: &str) -> Option<Self> {
        if !begins_with(sql, &["alter"]) {
            return None;
        }
        let is_semicolon = |token: &Token<'_>| token.kind == TokenKind::Semicolon;
        let mut rest =
            tokens(sql).filter(Token::is_significant).skip_while(is_semicolon).peekable();
        let mut head = Vec::new();
        // `TO` is a reserved word, and at most the ninth token.
        while !head.last().is_some_and(|token: &Token<'_>| token.is_word("to")) && head.len() < 9 {
            head.push(rest.next()?);
        }
        let mut cursor = Cursor { sql, tokens: &head };
        cursor.expect("ALTER TABLE")?;
        let (mut schema, mut table) = (None, cursor.name()?);
        if cursor.accept(".") {
            (schema, table) = (Some(table), cursor.name()?);
        }
        cursor.expect("ALTER")?;
        cursor.accept("COLUMN");
        let column = cursor.name()?;
        cursor.expect("TO")?;

        let start = rest.peek().map_or(sql.len(), |token| token.start);
        let mut definition_end = start;
        while let Some(token) = rest.next_if(|token| !is_semicolon(token)) {
            definition_end = token.start + token.text.len();
        }
        let end = rest.next().map_or(sql.len(), |semicolon| semicolon.start + 1);
        Some(Self { schema, table, column, definition: sql[start..definition_end].to_owned(), end })
    }

    /// The name with which the definition begins. `None` unless the definition is exactly one item
    /// of a list of columns: it has balanced parentheses, and no comma outside of them.
    pub fn defined_name(&self) -> Option<String> {
        let mut depth = 0_usize;
        for token in tokens(&self.definition) {
            match token.kind {
                TokenKind::OpenParenthesis => depth += 1,
                TokenKind::CloseParenthesis => depth = depth.checked_sub(1)?,
                TokenKind::Operator if token.text == "," && depth == 0 => return None,
                TokenKind::Illegal => return None,
                _ => {}
            }
        }
        if depth > 0 {
            return None;
        }
        Some(tokens(&self.definition).next()?.name()?.into_owned())
    }

    /// Replaces the column at `position` of a `CREATE TABLE` statement, and keeps all other text.
    /// Returns the text that follows the keyword `TABLE`.
    pub fn replace_in(&self, sql: &str, position: usize) -> Option<String> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("CREATE TABLE")?;
        let name_start = cursor.tokens.first()?.start;
        cursor.object_name()?;
        let column = *cursor.group()?.items().get(position)?;
        let start = column.tokens.first()?.start;
        let (before, after) = (&sql[name_start..start], &sql[start + column.text().len()..]);
        Some(format!("{before}{}{after}", self.definition))
    }
}
