//! Classifies a session's statement, once, for the session and for the protocol above it.

use rq_sql::classify::Refusal;
use rq_sql::{
    ErrorKind, Statement, Value,
    access::{Access, access},
    classify::{Kind, begins_with, kind, refusal},
    split::has_several,
    token::{Token, TokenKind, tokens},
};
use rq_sqlite::{ends_with_request, is_true};

use crate::{Begin, SessionError};

/// The maximum length of a setting's value, in characters. Real values are a word or a number.
const VALUE_CHARACTERS: usize = 64;

const NO_QUERY_ONLY: &str = "not authorized: PRAGMA query_only: use BEGIN READONLY, or a user without the permission execute";

/// An SQL text with its [`Intent`], before its parameters are bound.
#[derive(Debug, PartialEq, Eq)]
pub struct SessionSql {
    text: String,
    intent: Intent,
}

/// A statement with its [`Intent`].
#[derive(Clone, Debug)]
pub struct SessionStatement {
    pub(super) statement: Statement,
    pub(super) intent: Intent,
}

/// The kind of a statement, which determines how a session handles it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Intent {
    /// BEGIN.
    Begin(Begin),
    /// COMMIT or END.
    Commit,
    /// ROLLBACK of the whole transaction.
    Rollback,
    /// SAVEPOINT, with the savepoint's name.
    Savepoint(String),
    /// RELEASE, with the savepoint's name.
    Release(String),
    /// ROLLBACK TO, with the savepoint's name.
    RollbackTo(String),
    /// An invalid statement that begins with a keyword of transaction control.
    MalformedControl,
    /// A text with more than one statement.
    Several,
    /// A statement that no session may run, with its error.
    Unsupported(ErrorKind, &'static str),
    /// `PRAGMA foreign_keys`, with its value if it has one.
    ForeignKeys(Option<String>),
    /// `PRAGMA foreign_keys = ON EXCEPT DROP`.
    ForeignKeysExceptDrop,
    /// `PRAGMA query_only` without a value.
    QueryOnly,
    /// A PRAGMA that changes a setting of the connection: its name in lower case, and its value.
    Setting(String, String),
    /// A statement that SQLite runs.
    Run(Access),
}

impl SessionSql {
    /// Classifies a text.
    pub fn new(text: impl Into<String>) -> Self {
        let text = text.into();
        Self { intent: Intent::of(&text), text }
    }

    /// The text, as the client sent it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The kind of the statement.
    pub fn intent(&self) -> &Intent {
        &self.intent
    }

    /// The memory that the text and its intent take, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let copied_bytes = match &self.intent {
            Intent::Savepoint(name) | Intent::Release(name) | Intent::RollbackTo(name) => {
                name.len()
            }
            Intent::ForeignKeys(Some(value)) => value.len(),
            Intent::Setting(name, value) => name.len() + value.len(),
            _ => 0,
        };
        size_of::<Self>() + self.text.len() + copied_bytes
    }

    /// The statement with these values for its parameters, by position.
    pub fn with_values(&self, values: Vec<Value>) -> SessionStatement {
        let statement = Statement::with(self.text.clone(), values);
        SessionStatement { statement, intent: self.intent.clone() }
    }
}

impl From<Statement> for SessionStatement {
    fn from(statement: Statement) -> Self {
        Self { intent: Intent::of(&statement.sql), statement }
    }
}

impl SessionStatement {
    /// The kind of the statement.
    pub fn intent(&self) -> &Intent {
        &self.intent
    }

    /// The memory that the statement takes in a transcript, in bytes.
    pub fn memory_bytes(&self) -> usize {
        crate::serving::transaction::coordinator::memory_bytes(&self.statement)
    }
}

impl Intent {
    /// Whether the statement may open a transaction.
    pub fn may_begin(&self) -> bool {
        matches!(self, Self::Begin(_) | Self::Savepoint(_))
    }

    /// Whether the statement may make a change permanent.
    pub fn may_commit(&self, in_transaction: bool) -> bool {
        matches!(self, Self::Commit | Self::Release(_)) || (self.is_write() && !in_transaction)
    }

    /// Whether the statement may change the database.
    pub fn is_write(&self) -> bool {
        *self == Self::Run(Access::Write)
    }

    /// Whether the statement is a SELECT or VALUES.
    pub fn is_query(&self) -> bool {
        *self == Self::Run(Access::Query)
    }

    /// Rejects a text that no session may run.
    pub(super) fn check(&self) -> Result<(), SessionError> {
        match *self {
            Self::Several => Err(SessionError::statement(
                ErrorKind::Sql,
                "the text holds more than one statement",
            )),
            Self::Unsupported(kind, message) => Err(SessionError::statement(kind, message)),
            _ => Ok(()),
        }
    }

    /// Classifies a text.
    pub fn of(sql: &str) -> Self {
        if has_several(sql) {
            return Self::Several;
        }
        if let Some(Refusal::OtherFile(reason) | Refusal::Pragma(reason)) = refusal(sql) {
            return Self::Unsupported(ErrorKind::NotAuthorized, reason);
        }
        if rq_sql::foreign_keys::drop_exception_length(sql).is_some() {
            return Self::ForeignKeysExceptDrop;
        }
        match kind(sql) {
            Kind::Begin => begin(sql),
            Kind::Commit => Self::Commit,
            Kind::Rollback => Self::Rollback,
            Kind::Savepoint { name } => Self::Savepoint(name.into_owned()),
            Kind::Release { name } => Self::Release(name.into_owned()),
            Kind::RollbackTo { name } => Self::RollbackTo(name.into_owned()),
            Kind::Pragma { name, has_argument, .. }
                if name.eq_ignore_ascii_case("foreign_keys") =>
            {
                Self::ForeignKeys(has_argument.then(|| value(sql)))
            }
            Kind::Pragma { name, has_argument: false, .. }
                if name.eq_ignore_ascii_case("query_only") =>
            {
                Self::QueryOnly
            }
            Kind::Pragma { name, .. }
                if name.eq_ignore_ascii_case("query_only") && is_true(&value(sql)) =>
            {
                Self::Unsupported(ErrorKind::NotAuthorized, NO_QUERY_ONLY)
            }
            Kind::Pragma { name, has_argument: true, .. } if ends_with_request(&name) => {
                Self::Setting(name.to_ascii_lowercase(), value(sql))
            }
            _ => match access(sql) {
                Access::Other if begins_with(sql, &["begin"]) => begin(sql),
                Access::Other
                    if begins_with(sql, &["commit", "end", "rollback", "savepoint", "release"]) =>
                {
                    Self::MalformedControl
                }
                access => Self::Run(access),
            },
        }
    }
}

fn words(sql: &str) -> impl Iterator<Item = Token<'_>> {
    tokens(sql).filter(|token| token.is_significant() && token.kind != TokenKind::Semicolon)
}

fn begin(sql: &str) -> Intent {
    // In `BEGIN TRANSACTION concurrent`, the last word is the name of the transaction.
    let is_name = words(sql).nth(1).is_some_and(|token| token.is_word("transaction"));
    let rest = words(sql).skip(1).filter(|token| !token.is_word("transaction"));
    match rest.take(2).collect::<Vec<_>>()[..] {
        [only] if only.is_word("readonly") => Intent::Begin(Begin::ReadOnly),
        _ if kind(sql) != Kind::Begin => Intent::MalformedControl,
        // libSQL also takes the kind after the word TRANSACTION.
        [first, ..] if first.is_word("immediate") || first.is_word("exclusive") => {
            Intent::Begin(Begin::Immediate)
        }
        [first, ..] if first.is_word("concurrent") && !is_name => Intent::Begin(Begin::Concurrent),
        _ => Intent::Begin(Begin::Deferred),
    }
}

/// The value of a PRAGMA, without quotes.
fn value(sql: &str) -> String {
    let value = words(sql).skip_while(|token| !["=", "==", "("].contains(&token.text)).skip(1);
    let parts = value.filter(|token| ![")", "+"].contains(&token.text));
    let text: String = parts.map(|token| token.name().unwrap_or(token.text.into())).collect();
    text.chars().take(VALUE_CHARACTERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_of_a_name_counts_as_memory() {
        let name = "a".repeat(1000);
        assert!(SessionSql::new(format!("SAVEPOINT {name}")).memory_bytes() > 2000);
        assert!(SessionSql::new(format!("SELECT {name}")).memory_bytes() < 2000);
    }

    #[test]
    fn control_statements_and_settings_are_recognized() {
        let text = str::to_owned;
        for (sql, expected) in [
            ("begin;", Intent::Begin(Begin::Deferred)),
            ("BEGIN TRANSACTION one", Intent::Begin(Begin::Deferred)),
            ("BEGIN /* now */ EXCLUSIVE TRANSACTION", Intent::Begin(Begin::Immediate)),
            ("BEGIN READONLY;", Intent::Begin(Begin::ReadOnly)),
            ("BEGIN TRANSACTION READONLY", Intent::Begin(Begin::ReadOnly)),
            ("BEGIN CONCURRENT TRANSACTION", Intent::Begin(Begin::Concurrent)),
            ("BEGIN TRANSACTION concurrent", Intent::Begin(Begin::Deferred)),
            ("BEGIN WORK", Intent::MalformedControl),
            ("COMMIT WORK", Intent::MalformedControl),
            ("END", Intent::Commit),
            ("rollback to savepoint \"a b\"", Intent::RollbackTo(text("a b"))),
            ("PRAGMA Foreign_Keys", Intent::ForeignKeys(None)),
            ("PRAGMA main.foreign_keys('ON');", Intent::ForeignKeys(Some(text("ON")))),
            ("PRAGMA Analysis_Limit = +5", Intent::Setting(text("analysis_limit"), text("5"))),
            ("PRAGMA recursive_triggers", Intent::Run(Access::Other)),
            ("DELETE FROM t", Intent::Run(Access::Write)),
        ] {
            assert_eq!(Intent::of(sql), expected, "{sql}");
        }
    }
}
