//! Decides how rq's tools enforce foreign keys: `rqsh`, `rqctl` and the console.
//!
//! A tool gives the statements of a request to a [`Review`], which follows them through the schema.
//! The review returns the PRAGMA that must precede them, or refuses them because they could cascade
//! although nobody has chosen that. Statements that concern no foreign key are sent as they are.

mod drops;
mod review;
mod schema;
mod write;

pub use drops::{OrphanCheck, TableRemoval};
pub use review::{Review, Undecided};
pub use schema::Schema;

use crate::token::{Token, TokenKind, tokens};

/// Turns enforcement off.
pub const DISABLE: &str = "PRAGMA foreign_keys = OFF";

/// Turns enforcement on. Unlike a script's own PRAGMA, it lets a script that is loaded fill its new
/// tables in any order.
pub const ENFORCE: &str = "PRAGMA foreign_keys = ON /* for rq's tools */";

/// Like [`ENFORCE`], but a [`TableRemoval`] runs without enforcement. Outside a session, its
/// transaction must then pass an [`OrphanCheck`]. The PRAGMA does nothing if enforcement is on already.
///
/// SQLite has no such syntax, so a server that cannot keep a drop from cascading rejects it.
pub const ENFORCE_EXCEPT_DROP: &str = "PRAGMA foreign_keys = ON EXCEPT DROP";

/// The length of the first statement with its semicolon, if that statement is [`ENFORCE_EXCEPT_DROP`].
///
/// Nodes apply log entries with this function, so a change of its results needs new apply rules.
pub fn drop_exception_length(sql: &str) -> Option<usize> {
    let mut tokens = first_statement(sql);
    for word in ENFORCE_EXCEPT_DROP.split(' ') {
        tokens.next().filter(|token| token.text.eq_ignore_ascii_case(word))?;
    }
    match tokens.next() {
        Some(token) => (token.kind == TokenKind::Semicolon).then_some(token.start + 1),
        None => Some(sql.len()),
    }
}

/// A script without the PRAGMA by which a tool has turned enforcement on.
pub fn without_enforcement(script: &str) -> &str {
    let rest = [ENFORCE, ENFORCE_EXCEPT_DROP].iter().find_map(|pragma| script.strip_prefix(pragma));
    rest.unwrap_or(script)
}

/// The significant tokens of a text, from the start of its first statement on.
fn first_statement(sql: &str) -> impl Iterator<Item = Token<'_>> {
    tokens(sql).filter(Token::is_significant).skip_while(|token| token.kind == TokenKind::Semicolon)
}

#[cfg(test)]
mod tests;
