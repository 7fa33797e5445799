//! Encodes the responses of execute, query and request into one buffer, from front to back.
//!
//! If a result fails after rows were written, they are removed from the buffer and replaced by its error. Rows that
//! were taken out of the buffer before, to be sent ahead ([`Results::take_part`]), stay, and the error follows them.
//!
//! A column in which text would lose bytes gets the type `blob`, and its earlier values are encoded again.

use std::{sync::Arc, time::Duration};

use rq_sql::{Column, End, ErrorKind, Origin, ResultSink, SinkError, SqlError, ValueRef};

use super::{
    budget::{MemoryBudget, Share},
    column::{Columns, Conversion},
    date,
};
use crate::{error::Code, json};

/// How results are to be written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent switch of the API")]
pub struct Options {
    /// Rows as objects instead of arrays.
    pub associative: bool,
    /// Report how long each result and the request took.
    pub timings: bool,
    /// BLOBs as arrays of integers instead of base64.
    pub blob_array: bool,
    /// Values as they are stored, whatever their columns are declared as: a REAL has a point or an exponent, an
    /// infinite one is an object, and BLOBs are arrays of integers. Text that is not UTF-8 is written as a BLOB.
    pub exact: bool,
    /// Names of columns with the names of their tables.
    pub qualify_columns: bool,
    /// Indent the response.
    pub pretty: bool,
    /// Add the error code to each failing result (`X-Rq-Strict`).
    pub codes: bool,
    /// Let an infinite number fail the whole response instead of writing `"Infinity"`.
    pub fail_on_infinity: bool,
}

/// Which fields report the failure of a statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ErrorFields {
    /// `error` and `error_v2`.
    #[default]
    Both,
    /// Only `error`, the message.
    V1,
    /// Only `error_v2`, an object with the message and SQLite's result codes.
    V2,
}

impl ErrorFields {
    /// The fields that the parameter `errors` of a query string selects. An unknown value selects both.
    pub fn of_query(query: &str) -> Self {
        match crate::params::value(query, "errors") {
            Some(value) if value.eq_ignore_ascii_case("v1") => Self::V1,
            Some(value) if value.eq_ignore_ascii_case("v2") => Self::V2,
            _ => Self::Both,
        }
    }
}

/// Limits on the size of a response. The result that would exceed them fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of rows in one result.
    pub rows_max: u64,
    /// Maximum bytes of all results together, before indentation.
    pub bytes_max: usize,
}

impl Default for Limits {
    /// No limits.
    fn default() -> Self {
        Self { rows_max: u64::MAX, bytes_max: usize::MAX }
    }
}

/// The fields of a response around its results.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Envelope<'a> {
    /// The error of the request as a whole.
    pub error: Option<&'a str>,
    /// How long the request took; written only with [`Options::timings`].
    pub elapsed: Option<Duration>,
    /// The number of a queued write.
    pub sequence_number: Option<i64>,
    /// The index of the log entry.
    pub raft_index: Option<u64>,
}

/// An encoded response.
#[derive(Debug)]
pub struct Answer {
    /// The body.
    pub body: Vec<u8>,
    /// The code of the first result that failed. The code of an error of the request as a whole is
    /// known to the caller.
    pub code: Option<Code>,
    /// Whether a statement may have taken effect: one without an error, or with an error that does not undo it.
    pub has_effect: bool,
    /// Whether a result was left out because all responses together reached their memory limit.
    pub exceeded_budget: bool,
    /// Its share of the memory limit for all responses. Keep it as long as the body; `None` if it is not counted.
    pub share: Option<Share>,
}

/// The first part of a response, or a later one.
#[derive(Debug)]
pub struct Part {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// Its share of the memory limit for all responses. Keep it as long as the bytes.
    pub share: Option<Share>,
}

/// The whole response fails, because a number is infinite. Displays as the text of the 500 response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "json: error calling MarshalJSON for type *http.DBResults: json: unsupported value: {}",
    if *negative { "-Inf" } else { "+Inf" }
)]
pub struct Unrepresentable {
    /// Whether it is negative infinity.
    pub negative: bool,
}

/// Receives results and encodes them as they arrive.
#[expect(clippy::struct_excessive_bools, reason = "each is independent of the others")]
pub struct Results {
    options: Options,
    tags_blobs: bool,
    tags_text: bool,
    marks_kept_changes: bool,
    error_fields: ErrorFields,
    limits: Limits,
    out: Vec<u8>,
    columns: Columns,
    /// The bytes that were taken out of `out`.
    taken: usize,
    /// Where the current result begins in `out`, with the comma before it. If a part of it was taken: where its last
    /// complete row ends.
    result_start: usize,
    /// Where the types and the first row of the current result begin in `out`, unless it is split.
    types_start: usize,
    rows_start: usize,
    /// Whether a part of the current result was taken.
    is_split: bool,
    /// The rows of the current result; `None` if it has no columns.
    rows: Option<u64>,
    /// The first infinite number of the current result.
    infinity: Option<Unrepresentable>,
    failure: Option<Unrepresentable>,
    code: Option<Code>,
    has_effect: bool,
    exceeded_budget: bool,
    share: Option<Share>,
}

/// Most responses fit in this, so most need only one allocation.
const SMALL_RESPONSE_BYTES: usize = 256;

/// For a row larger than this, in bytes, memory is reserved exactly, and freed if the row fails.
const LARGE_ROW_BYTES: usize = 1 << 20;

/// The bits of an extended result code of SQLite that hold its primary code.
const PRIMARY_CODE_MASK: i32 = 0xff;

const OPENING: &[u8] = b"{\"results\":[";

impl Results {
    /// An encoder with an empty list of results.
    pub fn new(options: Options, limits: Limits) -> Self {
        let mut out = Vec::with_capacity(SMALL_RESPONSE_BYTES);
        out.extend_from_slice(OPENING);
        Self {
            options,
            tags_blobs: false,
            tags_text: false,
            marks_kept_changes: false,
            error_fields: ErrorFields::default(),
            limits,
            out,
            columns: Columns::default(),
            taken: 0,
            result_start: OPENING.len(),
            types_start: 0,
            rows_start: 0,
            is_split: false,
            rows: None,
            infinity: None,
            failure: None,
            code: None,
            has_effect: false,
            exceeded_budget: false,
            share: None,
        }
    }

    /// Counts the response's memory against a shared limit. When that is reached, results fail.
    #[must_use]
    pub fn within(self, room: Arc<MemoryBudget>) -> Self {
        Self { share: Some(Share::new(room)), ..self }
    }

    /// Sets whether BLOBs are written as `{"base64":"…"}`, instead of as the options say.
    #[must_use]
    pub fn with_tagged_blobs(self, tags_blobs: bool) -> Self {
        Self { tags_blobs, ..self }
    }

    /// Sets whether exact text that is not UTF-8 is written as `{"text_base64":"…"}`, instead of as a BLOB.
    #[must_use]
    pub fn with_tagged_text(self, tags_text: bool) -> Self {
        Self { tags_text, ..self }
    }

    /// Sets whether a failed statement that keeps changes, as with `OR FAIL`, gets `"changes_kept":true`.
    #[must_use]
    pub fn with_kept_changes(self, marks_kept_changes: bool) -> Self {
        Self { marks_kept_changes, ..self }
    }

    /// Sets the fields that report the failure of a statement.
    #[must_use]
    pub fn with_error_fields(self, error_fields: ErrorFields) -> Self {
        Self { error_fields, ..self }
    }

    /// Replaces the limits: the response may grow by `bytes` from here, in any number of rows.
    pub fn allow_further(&mut self, bytes: usize) {
        let bytes_max = (self.taken + self.out.len()).saturating_add(bytes);
        self.limits = Limits { rows_max: u64::MAX, bytes_max };
    }

    /// Whether the first result that failed has exceeded a limit on its size.
    pub fn is_too_large(&self) -> bool {
        self.code == Some(Code::ResultTooLarge)
    }

    /// Whether there is no result yet.
    pub fn is_empty(&self) -> bool {
        self.taken == 0 && self.out.len() == OPENING.len()
    }

    /// Whether the beginning may be sent before the end is known: not if the whole may still fail or be indented.
    pub fn is_divisible(&self) -> bool {
        !self.options.pretty && (self.options.exact || !self.options.fail_on_infinity)
    }

    /// The bytes that are held: all but those taken.
    pub fn held_bytes(&self) -> usize {
        self.out.len()
    }

    /// Takes the bytes written since the last part, so that they can be sent early. Call it only between rows or
    /// results, and only if [`Self::is_divisible`].
    pub fn take_part(&mut self) -> Part {
        let next = Vec::with_capacity(self.out.len());
        let bytes = std::mem::replace(&mut self.out, next);
        self.taken += bytes.len();
        self.result_start = 0;
        self.is_split = self.rows.is_some();
        let share = self.share.as_mut().map(|share| share.split_off(bytes.len()));
        Part { bytes, share }
    }

    /// Closes the response.
    ///
    /// # Errors
    /// With [`Options::fail_on_infinity`], if an infinite number was among the results.
    pub fn finish(mut self, envelope: &Envelope<'_>) -> Result<Answer, Unrepresentable> {
        if let Some(failure) = self.failure {
            return Err(failure);
        }
        self.out.push(b']');
        if let Some(error) = envelope.error.filter(|error| !error.is_empty()) {
            self.out.extend_from_slice(b",\"error\":");
            json::write_string(&mut self.out, error.as_bytes());
        }
        self.write_time(envelope.elapsed.unwrap_or_default(), b",\"time\":");
        if let Some(number) = envelope.sequence_number.filter(|&number| number != 0) {
            self.out.extend_from_slice(b",\"sequence_number\":");
            json::write_integer(&mut self.out, number);
        }
        if let Some(index) = envelope.raft_index.filter(|&index| index != 0) {
            self.out.extend_from_slice(b",\"raft_index\":");
            json::write_unsigned(&mut self.out, index);
        }
        self.out.push(b'}');
        let body = json::finish(self.out, self.options.pretty);
        if let Some(share) = &mut self.share {
            share.settle(body.len());
        }
        Ok(Answer {
            body,
            code: self.code,
            has_effect: self.has_effect,
            exceeded_budget: self.exceeded_budget,
            share: self.share.filter(|share| !share.is_empty()),
        })
    }

    fn begin_result(&mut self) {
        self.result_start = self.out.len();
        if !self.is_empty() {
            self.out.push(b',');
        }
    }

    fn write_time(&mut self, elapsed: Duration, key: &[u8]) {
        if self.options.timings && !elapsed.is_zero() {
            self.out.extend_from_slice(key);
            json::write_real(&mut self.out, elapsed.as_secs_f64());
        }
    }

    /// Writes the JSON between the column names and the first value.
    fn write_types(&mut self) {
        if self.columns.is_empty() {
            self.out.extend_from_slice(if self.options.associative { b"{" } else { b"" });
            return;
        }
        if self.options.associative {
            self.out.extend_from_slice(b"{\"types\":{");
            for (position, &index) in self.columns.order().iter().enumerate() {
                if position > 0 {
                    self.out.push(b',');
                }
                self.out.extend_from_slice(self.columns.key(index));
                self.out.push(b':');
                json::write_string(&mut self.out, self.columns.type_name(index).as_bytes());
            }
            self.out.extend_from_slice(b"},");
        } else {
            self.out.extend_from_slice(b",\"types\":[");
            for index in 0..self.columns.count() {
                if index > 0 {
                    self.out.push(b',');
                }
                json::write_string(&mut self.out, self.columns.type_name(index).as_bytes());
            }
            self.out.push(b']');
        }
    }

    /// Writes the types, and opens the list of rows.
    fn begin_rows(&mut self) {
        self.types_start = self.out.len();
        self.write_types();
        self.out.extend_from_slice(if self.options.associative {
            b"\"rows\":["
        } else if self.columns.is_empty() {
            b"\"values\":["
        } else {
            b",\"values\":["
        });
        self.rows_start = self.out.len();
    }

    /// Changes the type to `blob` for each column whose value in the next row would lose bytes as text. Clients decode
    /// by the column's type, so all of its strings must then be encoded as BLOBs.
    fn keep_bytes(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let lossy = |index: &usize| self.columns.would_lose_bytes(*index, row[*index]);
        let changed: Vec<_> = (0..row.len()).filter(lossy).collect();
        let Some(&first) = changed.first() else { return Ok(()) };
        let has_rows = self.rows.is_some_and(|rows| rows > 0);
        if has_rows && self.is_split {
            let message = format!(
                "column {} has bytes that are not UTF-8, but its first rows were already sent as text; add the \
                 parameter exact, and cast the column to BLOB if it is a text",
                String::from_utf8_lossy(self.columns.key(first))
            );
            return Err(SinkError { kind: ErrorKind::Value, message });
        }

        for &index in &changed {
            self.columns.make_binary(index);
        }
        if has_rows {
            let rows = self.out.split_off(self.rows_start);
            self.out.truncate(self.types_start);
            self.begin_rows();
            self.rewrite_rows(&rows, &changed);
        }
        Ok(())
    }

    /// Writes encoded rows again, with the strings of the `changed` columns, which are sorted, as BLOBs.
    fn rewrite_rows(&mut self, mut rows: &[u8], changed: &[usize]) {
        // The depth is 1 within a row, and 2 within an array of bytes or a tagged BLOB.
        let mut depth = 0;
        let mut position = 0;
        while let Some(&byte) = rows.first() {
            let length = if byte == b'"' { 1 + json::string_length(&rows[1..]) } else { 1 };
            let (token, rest) = rows.split_at(length);
            rows = rest;
            match byte {
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth -= 1,
                b',' if depth == 0 => position = 0,
                b',' if depth == 1 => position += 1,
                // A string before a colon is a key.
                b'"' if depth == 1 && !rest.starts_with(b":") => {
                    let index = if self.options.associative {
                        self.columns.order()[position]
                    } else {
                        position
                    };
                    if changed.binary_search(&index).is_ok() {
                        let text: String =
                            serde_json::from_slice(token).expect("this encoder wrote the string");
                        self.write_blob(text.as_bytes(), false);
                        continue;
                    }
                }
                _ => {}
            }
            self.out.extend_from_slice(token);
        }
    }

    fn write_row(&mut self, row: &[ValueRef<'_>]) {
        if !self.options.associative {
            self.out.push(b'[');
            for (index, value) in row.iter().enumerate() {
                if index > 0 {
                    self.out.push(b',');
                }
                self.write_value(index, *value);
            }
            self.out.push(b']');
            return;
        }
        self.out.push(b'{');
        for position in 0..self.columns.order().len() {
            if position > 0 {
                self.out.push(b',');
            }
            let index = self.columns.order()[position];
            self.out.extend_from_slice(self.columns.key(index));
            self.out.push(b':');
            self.write_value(index, row.get(index).copied().unwrap_or(ValueRef::Null));
        }
        self.out.push(b'}');
    }

    fn write_value(&mut self, index: usize, value: ValueRef<'_>) {
        let conversion = self.columns.conversion(index);
        match (value, conversion) {
            (ValueRef::Integer(integer), Conversion::Date) => {
                date::write_integer(&mut self.out, integer);
            }
            (ValueRef::Text(text), Conversion::Date) => {
                date::write_text(&mut self.out, text);
            }
            // A negative number is true in SQL, but rqlite's rule would make it false.
            (ValueRef::Integer(integer @ 0..), Conversion::Boolean) => {
                self.out.extend_from_slice(if integer > 0 { b"true" } else { b"false" });
            }
            (ValueRef::Integer(integer), Conversion::Plain | Conversion::Boolean) => {
                json::write_integer(&mut self.out, integer);
            }
            (ValueRef::Text(text), _) if self.options.exact && str::from_utf8(text).is_err() => {
                self.write_invalid_text(text);
            }
            (ValueRef::Text(text), _) if self.columns.is_binary(index) => {
                self.write_blob(text, false);
            }
            (ValueRef::Text(text), _) => {
                json::write_string(&mut self.out, text);
            }
            (ValueRef::Null, _) => {
                self.out.extend_from_slice(b"null");
            }
            (ValueRef::Real(real), _) if self.options.exact => {
                json::write_exact_real(&mut self.out, real);
            }
            // JSON has no such number.
            (ValueRef::Real(real), _) if real.is_infinite() => {
                self.infinity.get_or_insert(Unrepresentable { negative: real < 0.0 });
                let text: &[u8] = if real < 0.0 { b"-Infinity" } else { b"Infinity" };
                self.write_value(index, ValueRef::Text(text));
            }
            (ValueRef::Real(real), _) => {
                json::write_real(&mut self.out, real);
            }
            (ValueRef::Blob(blob), _) => {
                self.write_blob(blob, self.columns.is_textual(index));
            }
        }
    }

    /// Writes text that no JSON string can hold.
    fn write_invalid_text(&mut self, text: &[u8]) {
        if self.tags_text {
            self.out.extend_from_slice(b"{\"text_base64\":");
            json::write_base64(&mut self.out, text);
            self.out.push(b'}');
        } else {
            self.write_blob(text, false);
        }
    }

    fn write_blob(&mut self, blob: &[u8], textual: bool) {
        if textual && !self.options.exact {
            json::write_string(&mut self.out, blob);
        } else if self.tags_blobs {
            self.out.extend_from_slice(b"{\"base64\":");
            json::write_base64(&mut self.out, blob);
            self.out.push(b'}');
        } else if self.options.blob_array || self.options.exact {
            json::write_byte_array(&mut self.out, blob);
        } else {
            json::write_base64(&mut self.out, blob);
        }
    }

    /// Checks the number of rows, and the bytes written so far together with `more`.
    fn check_limits(&self, rows: u64, more: usize) -> Result<(), SinkError> {
        let message = if rows > self.limits.rows_max {
            format!("result too large: more than {} rows", self.limits.rows_max)
        } else if (self.taken + self.out.len()).saturating_add(more) > self.limits.bytes_max {
            format!("result too large: response longer than {} bytes", self.limits.bytes_max)
        } else {
            return Ok(());
        };
        Err(SinkError { kind: ErrorKind::ResultTooLarge, message })
    }

    /// Reserves memory for a row whose values take at least `more` bytes, which SQLite holds as well.
    fn make_room(&mut self, more: usize) -> Result<(), SinkError> {
        let Some(share) = &mut self.share else { return Ok(()) };
        let copies = if self.options.pretty { 2 } else { 1 };
        let needed = self.out.len().saturating_add(more);
        if !self.exceeded_budget && share.hold(needed.saturating_mul(copies).saturating_add(more)) {
            if more > LARGE_ROW_BYTES {
                // Reserve exactly: a growing vector would double its capacity.
                self.out.reserve_exact(more + more / 2);
            }
            return Ok(());
        }
        self.exceeded_budget = true;
        let message = "pending responses have reached their memory limit; try again later";
        Err(SinkError { kind: ErrorKind::ResultTooLarge, message: message.to_owned() })
    }

    fn end_rows(&mut self, elapsed: Duration) {
        let rows = self.rows.unwrap_or_default();
        if rows == 0 {
            self.write_types();
        }
        match (self.options.associative, rows) {
            (true, 0) => self.out.extend_from_slice(b"\"rows\":[]"),
            (false, 0) => {}
            (_, _) => self.out.push(b']'),
        }
        let nothing = self.columns.is_empty() && rows == 0 && !self.options.associative;
        let key: &[u8] = if nothing { b"\"time\":" } else { b",\"time\":" };
        self.write_time(elapsed, key);
        self.out.push(b'}');
    }

    fn end_done(&mut self, last_insert_id: i64, rows_affected: u64, elapsed: Duration) {
        self.begin_result();
        self.out.push(b'{');
        let start = self.out.len();
        if last_insert_id != 0 {
            self.out.extend_from_slice(b"\"last_insert_id\":");
            json::write_integer(&mut self.out, last_insert_id);
        }
        if rows_affected != 0 {
            self.separate(start);
            self.out.extend_from_slice(b"\"rows_affected\":");
            json::write_unsigned(&mut self.out, rows_affected);
        }
        if self.options.timings && !elapsed.is_zero() {
            self.separate(start);
            self.write_time(elapsed, b"\"time\":");
        }
        if self.options.associative {
            self.separate(start);
            self.out.extend_from_slice(b"\"rows\":null");
        }
        self.out.push(b'}');
    }

    /// Writes a comma unless nothing was written since `start`.
    fn separate(&mut self, start: usize) {
        if self.out.len() > start {
            self.out.push(b',');
        }
    }

    fn end_error(&mut self, error: &SqlError) {
        if self.rows.is_some() {
            self.out.truncate(self.result_start);
            if self.out.capacity() > LARGE_ROW_BYTES {
                self.out.shrink_to(self.result_start);
                if let Some(share) = &mut self.share {
                    share.settle(self.out.len());
                }
            }
        }
        if self.is_split {
            self.out.extend_from_slice(b"],");
        } else {
            self.begin_result();
            let with_rows = self.options.associative && error.origin == Origin::Read;
            self.out.extend_from_slice(if with_rows { b"{\"rows\":[]," } else { b"{" });
        }
        self.write_error_fields(error);
        if self.marks_kept_changes && error.kind == ErrorKind::ConstraintKept {
            self.out.extend_from_slice(b",\"changes_kept\":true");
        }
        let code = Code::from(error.kind);
        if self.options.codes {
            self.out.extend_from_slice(b",\"code\":");
            json::write_string(&mut self.out, code.name().as_bytes());
        }
        self.out.push(b'}');
        self.code.get_or_insert(code);
    }

    fn write_error_fields(&mut self, error: &SqlError) {
        let message = crate::messages::for_client(error.kind, &error.message);
        let start = self.out.len();
        if self.error_fields != ErrorFields::V2 {
            self.out.extend_from_slice(b"\"error\":");
            json::write_string(&mut self.out, message.as_bytes());
        }
        if self.error_fields == ErrorFields::V1 {
            return;
        }

        self.separate(start);
        self.out.extend_from_slice(b"\"error_v2\":{\"message\":");
        json::write_string(&mut self.out, message.as_bytes());
        if let Some(extended_code) = error.sqlite_code {
            self.out.extend_from_slice(b",\"sqlite\":{\"code\":");
            json::write_integer(&mut self.out, (extended_code & PRIMARY_CODE_MASK).into());
            self.out.extend_from_slice(b",\"extended_code\":");
            json::write_integer(&mut self.out, extended_code.into());
            self.out.push(b'}');
        }
        self.out.push(b'}');
    }
}

/// A lower bound on the encoded size of a text or BLOB.
fn least_bytes(value: &ValueRef<'_>) -> usize {
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.len(),
        ValueRef::Null | ValueRef::Integer(_) | ValueRef::Real(_) => 0,
    }
}

impl ResultSink for Results {
    fn columns(&mut self, columns: &[Column]) {
        self.begin_result();
        self.rows = Some(0);
        self.columns.set(columns, &self.options);
        if self.options.associative {
            return;
        }
        self.out.push(b'{');
        if !columns.is_empty() {
            self.out.extend_from_slice(b"\"columns\":[");
            for index in 0..columns.len() {
                if index > 0 {
                    self.out.push(b',');
                }
                self.out.extend_from_slice(self.columns.key(index));
            }
            self.out.push(b']');
        }
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let rows = self.rows.unwrap_or_default() + 1;
        // Before anything is written: one value can be far larger than the limit.
        let more = row.iter().map(least_bytes).sum();
        self.check_limits(rows, more)?;
        if rows == 1 {
            self.columns.infer(row);
        }
        if !self.options.exact {
            self.keep_bytes(row)?;
        }
        self.make_room(more)?;
        if rows == 1 {
            self.begin_rows();
        } else {
            self.out.push(b',');
        }
        self.rows = Some(rows);
        self.write_row(row);
        self.check_limits(rows, 0)?;
        if self.is_split {
            self.result_start = self.out.len();
        }
        Ok(())
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        self.has_effect |= match &end {
            End::Error(error) => error.kind.may_keep_effect(),
            End::Empty => false,
            End::Done { .. } | End::Rows => true,
        };
        match end {
            End::Rows if self.rows.is_some() => {
                self.end_rows(elapsed);
                if self.options.fail_on_infinity {
                    self.failure = self.failure.or(self.infinity);
                }
            }
            // A result without columns is that of an empty statement.
            End::Rows | End::Empty => {
                self.begin_result();
                self.columns.set(&[], &Options::default());
                self.out.extend_from_slice(if self.options.associative { b"" } else { b"{" });
                self.end_rows(elapsed);
            }
            End::Done { last_insert_id, rows_affected } => {
                let last_insert_id = last_insert_id.unwrap_or_default();
                self.end_done(last_insert_id, rows_affected.unwrap_or_default(), elapsed);
            }
            End::Error(error) => self.end_error(&error),
        }
        self.rows = None;
        self.is_split = false;
        self.infinity = None;
    }

    fn reset(&mut self) {
        // A read that starts over may wait for long, and must keep no memory meanwhile.
        self.out.truncate(OPENING.len());
        self.out.shrink_to_fit();
        if let Some(share) = &mut self.share {
            share.settle(0);
        }
        self.rows = None;
        self.infinity = None;
        self.failure = None;
        self.code = None;
        self.has_effect = false;
        self.exceeded_budget = false;
    }
}
