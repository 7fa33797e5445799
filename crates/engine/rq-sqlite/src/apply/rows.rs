//! Collects the rows that statements return on the writer, within the result limits.
//!
//! A statement is always stepped to completion, because its effect and any failure must be the same on nodes that
//! collect nothing. Only the response is truncated. Reading a value may cost SQLite memory and work, so all nodes read
//! each row.

use rq_sql::{ErrorKind, Origin, Outcome, Rows, SqlError, Statement, ValueRef};

use crate::{
    entry::{EntryRequest, Mode},
    error::SqliteError,
    rules::RULES_5,
    statement::prepared::PreparedStatement,
};

/// The bytes that the results of a session's atomic request may have, in addition to twice the size of the request.
const BINDING_BYTES: u64 = 64 << 10;

/// The bytes of results that a request may have regardless of the other requests in its entry.
const GUARANTEED_BYTES: u64 = 64 << 10;

/// The largest results of one request, and of all requests of an entry together. When a limit is exceeded, the results
/// of the following statements are replaced by an error that says so; the statements still run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResultLimits {
    /// The maximum number of rows in one request's results.
    pub rows: u64,
    /// The maximum number of bytes in one request's results, and in the results buffered for all requests of an entry
    /// until it is committed. Text and blobs count by length; every value counts as at least 8 bytes.
    pub bytes: u64,
}

impl Default for ResultLimits {
    /// A million rows, 64 MiB.
    fn default() -> Self {
        Self { rows: 1_000_000, bytes: 64 << 20 }
    }
}

/// Collects the results of one entry, request after request.
#[derive(Debug)]
pub(crate) struct Collector {
    limits: ResultLimits,
    /// The number of rows in the current request's results.
    rows: u64,
    /// The size of the current request's results, in bytes.
    bytes: u64,
    /// Bytes of the results buffered for the entry. A result that exceeded a limit is not buffered.
    buffered_bytes: u64,
    /// Whether exceeding the limits undoes the request.
    is_binding: bool,
    /// The rows that the last statement returned before it failed.
    pub(crate) rows_before_error: Option<Rows>,
}

/// What a statement returned.
#[derive(Debug)]
pub(crate) enum CollectedRows {
    /// No results were requested.
    Nothing,
    /// The statement's rows, or an error if there were too many.
    Rows(Outcome),
}

impl Collector {
    /// Creates the collector for a new entry.
    pub(crate) fn new(limits: ResultLimits) -> Self {
        Self {
            limits,
            rows: 0,
            bytes: 0,
            buffered_bytes: 0,
            is_binding: false,
            rows_before_error: None,
        }
    }

    /// The collector for a session's atomic request, whose client takes a missing result for a rollback. The limit
    /// depends only on the request, so that all nodes undo the same requests.
    pub(crate) fn binding(request: &EntryRequest, rules: u32) -> Option<Self> {
        if rules < RULES_5 || !request.transaction || !matches!(request.mode, Mode::Session(_)) {
            return None;
        }
        let size = |statement: &Statement| {
            let values = statement.parameters.iter().map(|it| size_of(it.value.as_ref()));
            statement.sql.len() as u64 + values.sum::<u64>()
        };
        let bytes = BINDING_BYTES + 2 * request.statements.iter().map(size).sum::<u64>();
        Some(Self { is_binding: true, ..Self::new(ResultLimits { rows: u64::MAX, bytes }) })
    }

    /// Whether exceeding the limits undoes the request.
    pub(crate) fn is_binding(&self) -> bool {
        self.is_binding
    }

    /// Begins the next request.
    pub(crate) fn begin_request(&mut self) {
        self.rows = 0;
        self.bytes = 0;
    }

    /// Forgets all results so far, because they have been delivered.
    pub(crate) fn restart(&mut self) {
        *self = Self::new(self.limits);
    }

    /// Steps a statement to its end.
    ///
    /// # Errors
    /// The statement fails.
    pub(crate) fn collect(
        &mut self,
        prepared: &mut PreparedStatement,
    ) -> Result<CollectedRows, SqliteError> {
        let mut rows = Vec::new();
        let mut too_large = None;
        let bytes_before = self.bytes;
        if self.is_binding {
            // Even a result without rows has its columns. Their names may be random, so only their number counts.
            self.bytes += FIXED_SIZE * prepared.column_count() as u64;
            too_large = (self.bytes > self.limits.bytes).then(|| "too many columns".to_owned());
        }
        loop {
            match prepared.step() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => {
                    self.rows_before_error = (!rows.is_empty())
                        .then(|| Rows { columns: prepared.columns().to_vec(), rows });
                    return Err(error);
                }
            }
            if too_large.is_some() {
                prepared.read_row();
                continue;
            }
            // The first step may have compiled the statement again, for another schema.
            let columns = prepared.column_count();
            too_large = self.count(prepared, columns, bytes_before);
            if too_large.is_some() {
                rows = Vec::new();
                continue;
            }
            rows.push((0..columns).map(|column| prepared.value(column).to_owned()).collect());
        }
        let writes = !prepared.is_read_only();
        Ok(CollectedRows::Rows(match too_large {
            None => {
                self.buffered_bytes += self.bytes - bytes_before;
                Outcome::Rows(Rows { columns: prepared.columns().to_vec(), rows })
            }
            Some(reason) => Outcome::Error(too_large_error(&reason, writes && !self.is_binding)),
        }))
    }

    /// Counts the current row, and returns which limit it exceeds, if any. `before` is the request's size in bytes
    /// before this statement.
    fn count(
        &mut self,
        prepared: &PreparedStatement,
        columns: usize,
        before: u64,
    ) -> Option<String> {
        self.rows += 1;
        self.bytes += (0..columns).map(|column| size_of(prepared.value(column))).sum::<u64>();
        let ResultLimits { rows, bytes } = self.limits;
        if self.rows > rows {
            return Some(format!("the request's results exceed {rows} rows"));
        }
        if self.bytes > bytes {
            return Some(format!("the request's results exceed {bytes} bytes"));
        }
        (self.bytes > GUARANTEED_BYTES && self.buffered_bytes + self.bytes - before > bytes).then(|| {
            format!(
                "the results of the requests applied together with this one exceed {bytes} bytes"
            )
        })
    }
}

/// The minimum size in bytes that a value counts as.
const FIXED_SIZE: u64 = 8;

fn size_of(value: ValueRef<'_>) -> u64 {
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => (bytes.len() as u64).max(FIXED_SIZE),
        ValueRef::Null | ValueRef::Integer(_) | ValueRef::Real(_) => FIXED_SIZE,
    }
}

fn too_large_error(reason: &str, writes: bool) -> SqlError {
    let message = if writes {
        format!("done, but its result is left out: {reason}")
    } else {
        format!("result too large: {reason}")
    };
    let origin = if writes { Origin::Write } else { Origin::Read };
    SqlError::new(ErrorKind::ResultTooLarge, message, origin)
}
