//! Tells other threads which statement of an entry the writer is running.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::entry::Operation;

/// The writer's position in its current entry. For display only: the parts are not updated together.
#[derive(Debug, Default)]
pub struct Position {
    request: AtomicUsize,
    /// How many statement strings of the request have begun.
    strings_begun: AtomicUsize,
    /// The offset of the statement in its string.
    offset: AtomicUsize,
}

impl Position {
    pub(crate) fn begin_request(&self, number: usize) {
        self.request.store(number, Relaxed);
        self.strings_begun.store(0, Relaxed);
        self.begin_statement(0);
    }

    pub(crate) fn begin_string(&self) {
        self.strings_begun.store(self.strings_begun.load(Relaxed) + 1, Relaxed);
    }

    pub(crate) fn begin_statement(&self, offset: usize) {
        self.offset.store(offset, Relaxed);
    }

    /// The index of the running statement string in its request.
    pub fn string_index(&self) -> usize {
        self.strings_begun.load(Relaxed).saturating_sub(1)
    }

    /// The number of the running request in `operation`, and its SQL text from the running statement on. `None` if the
    /// operation has no SQL text.
    pub fn locate<'a>(&self, operation: Operation<'a>) -> Option<(usize, &'a str)> {
        let request = self.request.load(Relaxed);
        let string = self.string_index();
        let statement = match operation {
            // The writes of a chain are numbered like requests, but belong to one.
            _ if let Some(chain) = operation.chain() => {
                let sql = &chain.link(request)?.nth(string)?.sql;
                return Some((0, sql.get(self.offset.load(Relaxed)..)?));
            }
            Operation::Batch(requests) => requests.get(request)?.statements.get(string)?,
            _ => &operation.transactions().get(request)?.steps.get(string)?.0.statement,
        };
        Some((request, statement.sql.get(self.offset.load(Relaxed)..)?))
    }
}
