//! The requests a node accepts from clients, and their results.

use std::time::Duration;

use rq_api::error::Code;
pub use rq_api::params::Level;
use rq_sql::classify::Refusal;
use rq_sql::{
    Rights, Statement, classify, split,
    token::{Token, tokens},
};
use rq_sqlite::{ExtensionFunctions, Mode, SessionState};

use crate::{Error, base::observe::metrics::Metrics};

/// Statements to run, and how. [`RequestKind::Execute`] uses only `statements`, `rights`, `transaction`,
/// `timeout` and `session`.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent option")]
pub struct Request {
    /// Whether the statements write, read, or may do both.
    pub kind: RequestKind,
    /// The statement strings, none empty.
    pub statements: Vec<Statement>,
    /// What the statements may do on this node. Another node takes the rights from its own users.
    pub rights: Rights,
    /// Whether all statements run in one transaction.
    pub transaction: bool,
    /// The read consistency level.
    pub level: Level,
    /// For level none on a node that is not the leader: how old the last contact with the leader may be.
    pub freshness: Option<Duration>,
    /// Whether `freshness` limits the age of the data rather than the time since the last contact with the leader.
    pub freshness_strict: bool,
    /// How long a linearizable read may wait for the leader's read index and for the state machine.
    pub linearizable_timeout: Duration,
    /// `db_timeout`. For reads: how long connection and statements may take together; `None` is the node's own limit.
    /// For writes: how long they may wait before they are proposed. It does not limit their execution.
    pub timeout: Option<Duration>,
    /// Waits until the entry of this index is applied here: read-your-writes.
    pub min_index: Option<u64>,
    /// The state that the statements continue from, if a session sends them.
    pub session: Option<SessionState>,
    /// For a query: whether its last statement is only compiled, for its columns.
    pub describes: bool,
    /// For [`RequestKind::Execute`]: the mark of [`crate::Node::hold_writes`]. The write then passes the hold, but fails
    /// unless the mark is still current.
    pub unless_changed: Option<u64>,
    /// For [`RequestKind::Execute`]: whether each string is a write of its own, which runs only if the one before it has
    /// succeeded. The PRAGMAs at the start precede each write. The node may end such a *chain* after any write.
    pub is_chain: bool,
}

/// What the statements of a request may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum RequestKind {
    /// `/db/execute`: the statements go through the log.
    Execute,
    /// `/db/query`: the statements only read.
    #[default]
    Query,
    /// `/db/request`: the statements go through the log if one of them writes.
    Unified,
}

/// How a request was served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceReport {
    /// The level really used; strong for a write.
    pub level: Level,
    /// The index of the log entry the request went through, if it did.
    pub index: Option<u64>,
    /// The internode address of the leader that ran the request, if that was another node.
    pub served_by: Option<String>,
}

impl Request {
    /// A write request whose statements commit independently.
    pub fn execute(statements: Vec<Statement>, rights: Rights) -> Self {
        Self { kind: RequestKind::Execute, ..Self::query(statements, Level::default(), rights) }
    }

    /// A read request at this consistency level.
    pub fn query(statements: Vec<Statement>, level: Level, rights: Rights) -> Self {
        Self {
            kind: RequestKind::Query,
            statements,
            rights,
            transaction: false,
            level,
            freshness: None,
            freshness_strict: false,
            linearizable_timeout: Duration::ZERO,
            timeout: None,
            min_index: None,
            session: None,
            describes: false,
            unless_changed: None,
            is_chain: false,
        }
    }

    /// How the request runs in a log entry.
    pub(crate) fn mode(&self) -> Mode {
        match (self.session, self.kind) {
            (Some(state), _) => Mode::Session(state),
            (None, RequestKind::Execute) if self.is_chain => {
                Mode::Chain { settings: self.leading_pragmas() }
            }
            (None, RequestKind::Execute) => Mode::Execute,
            (None, _) => Mode::Unified,
        }
    }

    /// Reduces a chain to an ordinary request for its first write.
    pub(crate) fn keep_first_write(&mut self) {
        self.statements.truncate(self.leading_pragmas() + 1);
        self.is_chain = false;
    }

    /// How many strings at the start consist of one PRAGMA. The last string does not count, so a chain has a write.
    fn leading_pragmas(&self) -> usize {
        let is_pragma = |string: &&Statement| {
            classify::begins_with(&string.sql, &["pragma"]) && !split::has_several(&string.sql)
        };
        let before_last = self.statements.len().saturating_sub(1);
        self.statements[..before_last].iter().take_while(is_pragma).count()
    }

    /// Counts this request as one that this node runs.
    pub(crate) fn count_in(&self, metrics: &Metrics) {
        let (requests, transactions) = match self.kind {
            RequestKind::Execute => (&metrics.executions, &metrics.execute_transactions),
            RequestKind::Query => (&metrics.queries, &metrics.query_transactions),
            RequestKind::Unified => (&metrics.requests, &metrics.request_transactions),
        };
        requests.add(1);
        if self.transaction {
            transactions.add(1);
        }
    }
}

const SESSION_BEGIN: &str = "BEGIN CONCURRENT and BEGIN READONLY are only for interactive \
                             transactions, so nothing was run; in a single request, use BEGIN";

/// Whether a text has a BEGIN that only sessions know. SQLite would report a syntax error, and the
/// following statements of the request would be committed one by one.
fn has_session_begin(sql: &str) -> bool {
    classify::mentions(sql, "begin")
        && split::statements(sql).any(|statement| {
            let mut words = tokens(statement.text).filter(Token::is_significant);
            words.next().is_some_and(|first| first.is_word("begin"))
                && words
                    .next()
                    .is_some_and(|mode| mode.is_word("concurrent") || mode.is_word("readonly"))
        })
}

/// Refuses statements that no client may run.
pub(crate) fn refuse_disallowed(statements: &[Statement]) -> Result<(), Error> {
    for statement in statements {
        let (code, reason) = match classify::refusal(&statement.sql) {
            Some(Refusal::OtherFile(reason)) => (Code::NotAuthorizedStatement, reason),
            Some(Refusal::Pragma(reason)) => (Code::DisallowedPragma, reason),
            None if has_session_begin(&statement.sql) => (Code::TransactionMisuse, SESSION_BEGIN),
            None => continue,
        };
        return Err(Error::Refused(code, reason.to_owned()));
    }
    Ok(())
}

/// Refuses a write that calls a function whose result may differ between nodes.
pub(crate) fn refuse_unlisted_functions(statements: &[Statement]) -> Result<(), Error> {
    let functions = ExtensionFunctions::get();
    match statements.iter().find_map(|statement| functions.refusal(&statement.sql)) {
        Some(reason) => Err(Error::Refused(Code::InvalidRequest, reason)),
        None => Ok(()),
    }
}

/// Whether a text may read `sqlite_dbpage`. SQLite does not allow that table in views and triggers, so the text must
/// name it. The writer never reads the table, but could create a full-text index with it as the content.
pub(crate) fn reads_pages(sql: &str, kind: RequestKind) -> bool {
    const TABLE: &str = "sqlite_dbpage";
    classify::mentions(sql, TABLE)
        && (kind != RequestKind::Execute || classify::mentions(sql, "virtual"))
        && tokens(sql).filter_map(|token| token.name()).any(|name| name.eq_ignore_ascii_case(TABLE))
}
