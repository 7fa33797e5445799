//! Writes the JSON of responses, within the limits on their size.

use std::{io, sync::Arc};

use base64::Engine as _;
use bytes::Bytes;
use rq_api::results::Share;
use rq_node::StatementOutput;
use rq_sql::{Column, ValueRef, messages::LoggedError};
use serde::Serialize;
use serde_json::{Serializer, ser::Formatter};

use crate::{
    Limits,
    decode::BASE64,
    failure::{HranaError, RESPONSE_TOO_LARGE},
};

/// The length of a message that is written even if the response is too large already.
const SHORT_MESSAGE_BYTES: usize = 512;

/// Also escapes the line separators that JSON allows in strings. Clients divide a cursor's response into lines, and
/// Python's `splitlines` divides at these characters.
struct SingleLine;

impl Formatter for SingleLine {
    fn write_string_fragment<W: io::Write + ?Sized>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        if text.is_ascii() {
            return out.write_all(text.as_bytes());
        }
        let mut written = 0;
        for (position, character) in text.char_indices() {
            if matches!(character, '\u{85}' | '\u{2028}' | '\u{2029}') {
                write!(out, "{}\\u{:04x}", &text[written..position], u32::from(character))?;
                written = position + character.len_utf8();
            }
        }
        out.write_all(&text.as_bytes()[written..])
    }
}

/// A response, or a part of one, that is being written.
pub(crate) struct Json {
    bytes: Vec<u8>,
    bytes_max: usize,
    /// The response's share of the memory for all responses.
    share: Share,
    nulls_infinity: bool,
    /// Whether [`Self::check`] accepts any size.
    pub(crate) waives_limits: bool,
}

impl Json {
    pub(crate) fn new(limits: &Limits) -> Self {
        let share = Share::new(Arc::clone(&limits.memory));
        Self {
            bytes: Vec::with_capacity(512),
            bytes_max: limits.result_bytes_max,
            share,
            nulls_infinity: false,
            waives_limits: false,
        }
    }

    /// Sets whether infinity is written as null; see [`crate::HranaRequest::nulls_infinity`].
    pub(crate) fn with_infinity_as_null(self, nulls_infinity: bool) -> Self {
        Self { nulls_infinity, ..self }
    }

    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(crate) fn raw(&mut self, json: impl AsRef<[u8]>) -> &mut Self {
        self.bytes.extend_from_slice(json.as_ref());
        self
    }

    /// Writes a string, a number, a boolean, or an optional one.
    pub(crate) fn put(&mut self, value: &(impl Serialize + ?Sized)) -> &mut Self {
        // Writing to a vector cannot fail.
        drop(value.serialize(&mut Serializer::with_formatter(&mut self.bytes, SingleLine)));
        self
    }

    /// Writes a comma, unless a list has just begun.
    pub(crate) fn write_separator(&mut self) -> &mut Self {
        if self.bytes.last() == Some(&b'[') { self } else { self.raw(",") }
    }

    /// Checks that the response is within its limits.
    pub(crate) fn check(&mut self) -> Result<(), HranaError> {
        if self.waives_limits {
            return Ok(());
        }
        let message = if self.bytes.len() > self.bytes_max {
            format!("the response exceeds {} bytes (-limit-result-bytes)", self.bytes_max)
        } else if self.share.hold(self.bytes.len()) {
            return Ok(());
        } else {
            "too much memory is in use for other responses or a large write".to_owned()
        };
        let message = format!("{message}; only the result is missing, and a write is not undone");
        Err(HranaError::new(RESPONSE_TOO_LARGE, message))
    }

    /// Runs `write`, and discards its output if it fails or exceeds the limits.
    pub(crate) fn attempt(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<(), HranaError>,
    ) -> Result<(), HranaError> {
        let before = self.bytes.len();
        let written = write(self).and_then(|()| self.check());
        if written.is_err() {
            self.bytes.truncate(before);
        }
        written
    }

    /// Writes an error. Its message may quote SQL, so it is shortened if it does not fit.
    pub(crate) fn failure(&mut self, failure: &HranaError) -> &mut Self {
        // `rqctl rehearse` reads this message.
        let logged = LoggedError(&failure.message);
        tracing::debug!(component = "http", code = LoggedError::code(failure.kind), "{logged}");
        let whole = self.attempt(|json| {
            json.put(failure);
            Ok(())
        });
        if whole.is_err() {
            let end = failure.message.floor_char_boundary(SHORT_MESSAGE_BYTES);
            self.put(&HranaError { message: failure.message[..end].to_owned(), ..*failure });
        }
        self
    }

    pub(crate) fn columns(&mut self, columns: &[Column]) -> &mut Self {
        self.raw("[");
        for column in columns {
            self.write_separator().raw(r#"{"name":"#).put(&column.name);
            self.raw(r#","decltype":"#).put(&column.declared_type).raw("}");
        }
        self.raw("]")
    }

    pub(crate) fn row<'a>(&mut self, row: impl Iterator<Item = ValueRef<'a>>) -> &mut Self {
        self.raw("[");
        for value in row {
            self.write_separator();
            match value {
                ValueRef::Null => self.raw(r#"{"type":"null""#),
                ValueRef::Integer(integer) => {
                    self.raw(r#"{"type":"integer","value":""#).put(&integer).raw("\"")
                }
                ValueRef::Real(_) => self.raw(r#"{"type":"float","value":"#).plain(value),
                ValueRef::Text(text) => self.raw(r#"{"type":"text","value":"#).text(text),
                ValueRef::Blob(blob) => self.raw(r#"{"type":"blob","base64":"#).base64(blob),
            };
            self.raw("}");
        }
        self.raw("]")
    }

    /// Writes the value of a text. If it is not UTF-8, its bytes follow under a key that only our own clients read.
    fn text(&mut self, text: &[u8]) -> &mut Self {
        match str::from_utf8(text) {
            Ok(text) => self.put(&text),
            Err(_) => self.plain(ValueRef::Text(text)).raw(r#","text_base64":"#).base64(text),
        }
    }

    /// Writes a value as plain JSON.
    pub(crate) fn plain(&mut self, value: ValueRef<'_>) -> &mut Self {
        match value {
            ValueRef::Null => self.raw("null"),
            ValueRef::Integer(integer) => self.put(&integer),
            ValueRef::Real(real) if real.is_infinite() && self.nulls_infinity => self.raw("null"),
            // JavaScript and Python read this as infinity.
            ValueRef::Real(f64::INFINITY) => self.raw("9e999"),
            ValueRef::Real(f64::NEG_INFINITY) => self.raw("-9e999"),
            ValueRef::Real(real) => self.put(&real),
            ValueRef::Text(text) => self.put(&String::from_utf8_lossy(text)),
            ValueRef::Blob(blob) => self.raw(r#"{"base64":"#).base64(blob).raw("}"),
        }
    }

    fn base64(&mut self, blob: &[u8]) -> &mut Self {
        self.raw("\"").raw(BASE64.encode(blob)).raw("\"")
    }

    /// Writes the counters of a statement, as members of an object.
    pub(crate) fn counters(&mut self, executed: &StatementOutput) -> &mut Self {
        self.raw(r#""affected_row_count":"#).put(&executed.rows_affected);
        self.raw(r#","last_insert_rowid":"#);
        match executed.last_insert_id {
            Some(rowid) => self.raw("\"").put(&rowid).raw("\""),
            None => self.raw("null"),
        };
        // Formatting a float with a fixed precision would take longer than the rest of a small result.
        let micros = executed.elapsed.subsec_micros();
        let fraction = [100, 10, 1].map(|unit| b"0123456789"[(micros / unit % 10) as usize]);
        self.raw(r#","query_duration_ms":"#)
            .put(&executed.elapsed.as_millis())
            .raw(".")
            .raw(fraction)
    }

    /// Writes the result of a statement.
    pub(crate) fn result(&mut self, executed: &StatementOutput) -> Result<(), HranaError> {
        self.raw(r#"{"cols":"#).columns(&executed.rows.columns).raw(r#","rows":["#);
        for row in &executed.rows.rows {
            self.write_separator().row(row.iter().map(rq_sql::Value::as_ref)).check()?;
        }
        self.raw("],").counters(executed);
        self.raw(r#","rows_read":"#).put(&executed.rows.rows.len());
        self.raw(r#","rows_written":"#).put(&executed.rows_affected).raw("}");
        Ok(())
    }

    /// The bytes, which count towards the memory for all responses until they are dropped.
    pub(crate) fn into_bytes(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Json {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
