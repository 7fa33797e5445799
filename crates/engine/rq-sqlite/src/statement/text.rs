//! Steps through an SQL text, one statement after the other.
//!
//! SQLite is given one buffer that ends in a NUL byte, at growing offsets. Without the NUL it would copy the rest of
//! the text for each statement, and the time for many statements would grow with the square of the text's length. So
//! the work for each statement must not depend on the length of the rest. The whole text is searched for NUL bytes and
//! copied when its first statement is compiled. A large copy is freed once most of it is compiled, so that a large
//! statement runs without it.

use std::ffi::CString;

use rusqlite::ffi;

use crate::{error::SqliteError, limits::LONGEST_TEXT};

/// A copy of up to this many bytes is kept to the end of the text.
const KEPT_COPY_BYTES: usize = 1 << 20;

/// A text and the current position in it.
#[derive(Debug)]
pub(crate) struct SqlText<'a> {
    text: &'a str,
    position: usize,
    /// A copy of the text from some position on, with a NUL byte appended.
    terminated: Option<TerminatedCopy>,
}

#[derive(Debug)]
struct TerminatedCopy {
    copy: CString,
    /// The offset of the buffer in the text.
    start: usize,
}

impl<'a> SqlText<'a> {
    /// Starts at the beginning of `text`.
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, position: 0, terminated: None }
    }

    /// The unprocessed rest of the text.
    pub(crate) fn rest(&self) -> &'a str {
        self.text.get(self.position..).unwrap_or_default()
    }

    /// Whether nothing is left.
    pub(crate) fn is_at_end(&self) -> bool {
        self.position >= self.text.len()
    }

    /// Whether any of the text has been consumed.
    pub(crate) fn is_begun(&self) -> bool {
        self.position > 0
    }

    /// Consumes this many bytes.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.position = self.position.saturating_add(bytes).min(self.text.len());
    }

    /// The rest of the text, with the only NUL byte at its end. (Not a `CStr`: creating one searches for the NUL byte.)
    ///
    /// # Errors
    /// The text that remained at the first call contains a NUL byte, or is longer than [`LONGEST_TEXT`].
    pub(crate) fn terminated(&mut self) -> Result<&[u8], SqliteError> {
        let terminated = match self.terminated.take() {
            Some(terminated) => terminated,
            None => TerminatedCopy { copy: terminate(self.rest())?, start: self.position },
        };
        let TerminatedCopy { copy, start } = self.terminated.insert(terminated);
        Ok(&copy.as_bytes_with_nul()[self.position - *start..])
    }

    /// Frees a large copy if little of it follows the next `compiled_bytes`. Each new copy is then at most a quarter of
    /// the previous one, so the time for all copies stays proportional to the length of the text.
    pub(crate) fn release_copy(&mut self, compiled_bytes: usize) {
        let remaining_bytes = self.rest().len().saturating_sub(compiled_bytes);
        self.terminated.take_if(|TerminatedCopy { copy, .. }| {
            copy.count_bytes() > KEPT_COPY_BYTES && remaining_bytes <= copy.count_bytes() / 4
        });
    }
}

fn terminate(text: &str) -> Result<CString, SqliteError> {
    let copy = CString::new(text).map_err(|_| SqliteError {
        code: ffi::SQLITE_ERROR,
        message: "SQL text contains a NUL character".to_owned(),
    })?;
    if text.len() > LONGEST_TEXT {
        let message = "statement too long".to_owned();
        return Err(SqliteError { code: ffi::SQLITE_TOOBIG, message });
    }
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_is_compiled_from_one_terminated_buffer() {
        let sql = "SELECT 1; SELECT 'é'; ";
        let mut text = SqlText::new(sql);
        text.advance(9);
        let first = text.terminated().unwrap();
        assert_eq!(first, " SELECT 'é'; \0".as_bytes());
        let end = first.as_ptr_range().end;
        while !text.is_at_end() {
            let left = text.rest().len();
            let bytes = text.terminated().unwrap();
            assert_eq!((bytes.len(), bytes.as_ptr_range().end), (left + 1, end), "copied again");
            let next = text.rest().chars().next().map_or(1, char::len_utf8);
            text.advance(next);
        }
        assert_eq!((text.rest(), text.terminated().unwrap()), ("", &b"\0"[..]));
    }

    #[test]
    fn a_large_copy_is_released_when_most_of_it_is_compiled() {
        let statement = format!("SELECT '{}';", "x".repeat(KEPT_COPY_BYTES));
        let sql = statement.repeat(16);
        let mut text = SqlText::new(&sql);
        let mut released_after = Vec::new();
        for number in 1..=16 {
            assert_eq!(text.terminated().unwrap().len(), (17 - number) * statement.len() + 1);
            text.release_copy(statement.len());
            released_after.extend(text.terminated.is_none().then_some(number));
            text.advance(statement.len());
        }
        assert_eq!(released_after, [12, 15, 16]);
    }

    #[test]
    fn nul_bytes_and_oversized_scripts_are_refused() {
        let refusal = |sql: &str| SqlText::new(sql).terminated().unwrap_err();
        assert_eq!(refusal("SELECT 1;\0").message, "SQL text contains a NUL character");
        let longest = " ".repeat(LONGEST_TEXT);
        assert!(SqlText::new(&longest).terminated().is_ok());
        assert_eq!(refusal(&(longest + " ")).code, ffi::SQLITE_TOOBIG);
    }
}
