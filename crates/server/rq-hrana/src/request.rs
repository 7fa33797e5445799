//! Requests, after decoding.

use rq_node::{Intent, SessionSql};
use rq_sql::{Value, split::statements};

/// The forms of request bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// `POST /v2/pipeline` and `POST /v3/pipeline`.
    Pipeline,
    /// `POST /v3/cursor`.
    Cursor,
    /// `POST /v1/execute`.
    Execute,
    /// `POST /v1/batch`.
    Batch,
    /// `POST /`, which is older than Hrana and has no streams.
    Legacy,
}

/// The operation that a request body specifies.
#[derive(Debug, PartialEq)]
pub(crate) enum Work {
    Pipeline(Vec<StreamRequest>),
    Cursor(Vec<BatchStep>),
    Execute(Stmt),
    Batch(Vec<BatchStep>),
    Legacy(Vec<Stmt>),
}

/// One request of a pipeline.
#[derive(Debug, PartialEq)]
pub(crate) enum StreamRequest {
    Execute(Stmt),
    Batch(Vec<BatchStep>),
    Sequence(Sql),
    Describe(Sql),
    StoreSql(i32, String),
    CloseSql(i32),
    GetAutocommit,
    /// Ends the stream; always the last request.
    Close,
}

/// An SQL text.
#[derive(Debug, PartialEq)]
pub(crate) enum Sql {
    Text(SessionSql),
    /// The text that the stream has stored under this number.
    Stored(i32),
}

/// A statement with its arguments.
#[derive(Debug, PartialEq)]
pub(crate) struct Stmt {
    pub(crate) sql: Sql,
    pub(crate) args: Vec<Value>,
    pub(crate) named_args: Vec<(String, Value)>,
    pub(crate) want_rows: bool,
}

/// A step of a batch.
#[derive(Debug, PartialEq)]
pub(crate) struct BatchStep {
    pub(crate) stmt: Stmt,
    pub(crate) condition: Option<Condition>,
}

/// When a step runs. A condition names only earlier steps.
#[derive(Debug, PartialEq)]
pub(crate) enum Condition {
    /// The step with this index ran and succeeded. The protocol's `error` is its negation, and so is true for a skipped
    /// step.
    Ok(usize),
    Not(Box<Self>),
    And(Vec<Self>),
    Or(Vec<Self>),
    IsAutocommit,
}

impl Stmt {
    /// A statement without arguments.
    pub(crate) fn new(sql: impl Into<String>) -> Self {
        let sql = Sql::Text(SessionSql::new(sql));
        Self { sql, args: Vec::new(), named_args: Vec::new(), want_rows: true }
    }
}

impl Sql {
    /// The kind of the statement, unless its text is stored in the stream.
    pub(crate) fn intent(&self) -> Option<&Intent> {
        match self {
            Self::Text(sql) => Some(sql.intent()),
            Self::Stored(_) => None,
        }
    }
}

/// Whether a script has a statement that may commit an open transaction.
pub(crate) fn has_commit(script: &str) -> bool {
    statements(script).any(|segment| Intent::of(segment.text).may_commit(true))
}

impl Work {
    /// Whether `test` holds for a statement that may run, in their order. A stored text has no known intent.
    pub(crate) fn any_statement(&self, mut test: impl FnMut(Option<&Intent>) -> bool) -> bool {
        match self {
            Self::Execute(stmt) => test(stmt.sql.intent()),
            Self::Cursor(steps) | Self::Batch(steps) => {
                steps.iter().any(|step| test(step.stmt.sql.intent()))
            }
            Self::Legacy(stmts) => stmts.iter().any(|stmt| test(stmt.sql.intent())),
            Self::Pipeline(requests) => requests.iter().any(|request| match request {
                StreamRequest::Execute(stmt) => test(stmt.sql.intent()),
                StreamRequest::Batch(steps) => {
                    steps.iter().any(|step| test(step.stmt.sql.intent()))
                }
                StreamRequest::Sequence(Sql::Text(script)) => {
                    statements(script.text()).any(|segment| test(Some(&Intent::of(segment.text))))
                }
                StreamRequest::Sequence(Sql::Stored(_)) => test(None),
                _ => false,
            }),
        }
    }

    /// Whether the work may open a transaction.
    fn may_begin(&self) -> bool {
        self.any_statement(|intent| intent.is_none_or(Intent::may_begin))
    }

    /// Whether the work may make any change permanent.
    pub(crate) fn may_commit(&self, mut in_transaction: bool) -> bool {
        self.any_statement(|intent| {
            in_transaction &= intent != Some(&Intent::Rollback);
            intent.is_none_or(|intent| intent.may_commit(in_transaction))
        })
    }

    /// Whether the first thing that the work does is ROLLBACK.
    pub(crate) fn begins_with_rollback(&self) -> bool {
        let Self::Pipeline(requests) = self else { return false };
        matches!(requests.first(), Some(StreamRequest::Execute(stmt)) if stmt.sql.intent() == Some(&Intent::Rollback))
    }

    /// Whether the work may commit the transaction that is open at its start. `stores_commit` says whether a text that
    /// the stream has stored could do so.
    pub(crate) fn may_commit_open_transaction(&self, mut stores_commit: bool) -> bool {
        if let Self::Pipeline(requests) = self {
            stores_commit |= requests.iter().any(
                |request| matches!(request, StreamRequest::StoreSql(_, sql) if has_commit(sql)),
            );
        }
        self.any_statement(|intent| intent.map_or(stores_commit, |intent| intent.may_commit(true)))
    }

    /// Whether the work may leave a stream with an open transaction or stored SQL.
    pub(crate) fn may_leave_state(&self) -> bool {
        match self {
            Self::Pipeline(requests) if requests.last() == Some(&StreamRequest::Close) => false,
            Self::Pipeline(requests) => {
                requests.iter().any(|request| matches!(request, StreamRequest::StoreSql(..)))
                    || self.may_begin()
            }
            Self::Cursor(_) => self.may_begin(),
            Self::Execute(_) | Self::Batch(_) | Self::Legacy(_) => false,
        }
    }
}
