//! Formats single values, so that NULL, the empty string and the string `NULL` never look the same.

use std::{borrow::Cow, io::Write as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_api::results::Cell;
use rq_sql::{
    ValueRef,
    literal::{quote_text, readable},
};
use serde_json::value::RawValue;

/// A result column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Column {
    /// The column's name, which need not be unique.
    pub(crate) name: String,
    /// The column's type as the server reports it; empty if it has none.
    pub(crate) type_name: String,
    /// Whether the column's declared type is BLOB.
    pub(crate) is_blob: bool,
}

impl Column {
    /// Creates a column from the name and type in an API response.
    pub(crate) fn new(name: String, type_name: &str) -> Self {
        Self {
            name,
            type_name: type_name.to_owned(),
            is_blob: type_name.to_ascii_lowercase().contains("blob"),
        }
    }
}

/// Formats a value for display. A string that could be mistaken for the NULL placeholder is quoted.
pub(crate) fn display<'a>(cell: &'a Cell, null: &'a str) -> Cow<'a, str> {
    match cell {
        Cell::Null => null.into(),
        Cell::Text(text) if text.trim_matches('\'') == null && !null.is_empty() => {
            quote_text(text).into()
        }
        Cell::Text(text) => text.as_str().into(),
        other => plain(other),
    }
}

/// Formats a value without quotes; NULL is empty.
pub(crate) fn plain(cell: &Cell) -> Cow<'_, str> {
    if let Cell::Text(text) = cell {
        return text.as_str().into();
    }
    let mut text = Vec::new();
    push_plain(&mut text, cell);
    String::from_utf8_lossy(&text).into_owned().into()
}

/// Like [`plain`], but appends to a buffer, which is faster for many values.
pub(crate) fn push_plain(line: &mut Vec<u8>, cell: &Cell) {
    let written = match cell {
        Cell::Null => Ok(()),
        Cell::Bool(value) => write!(line, "{value}"),
        // `serde_json` is faster than `write!`, and its output is the same when no exponent is needed.
        Cell::Integer(integer) => serde_json::to_writer(line, integer).map_err(Into::into),
        Cell::Real(real) if (1e-4..1e15).contains(&real.abs()) => {
            serde_json::to_writer(line, real).map_err(Into::into)
        }
        // This notation is valid in both SQL and JSON.
        Cell::Real(real) if real.is_infinite() => write!(line, "{}e999", 9_f64.copysign(*real)),
        Cell::Real(real) => write!(line, "{real:?}"),
        Cell::Text(text) => line.write_all(text.as_bytes()),
        Cell::InvalidText(text) => line.write_all(readable(ValueRef::Text(text)).as_bytes()),
        Cell::Blob(blob) => line.write_all(readable(ValueRef::Blob(blob)).as_bytes()),
    };
    written.expect("writing to a Vec cannot fail");
}

/// Formats a value as a SQL literal.
pub(crate) fn literal(cell: &Cell) -> String {
    match cell {
        Cell::Null => "NULL".to_owned(),
        Cell::Bool(value) => value.to_string().to_uppercase(),
        Cell::Integer(integer) => readable(ValueRef::Integer(*integer)),
        Cell::Real(real) => readable(ValueRef::Real(*real)),
        Cell::Text(text) => readable(ValueRef::Text(text.as_bytes())),
        Cell::InvalidText(text) => readable(ValueRef::Text(text)),
        Cell::Blob(blob) => readable(ValueRef::Blob(blob)),
    }
}

/// Appends a value as JSON. BLOBs are base64, as in the API.
pub(crate) fn push_json(line: &mut Vec<u8>, cell: &Cell) {
    let text: Cow<'_, str> = match cell {
        Cell::Text(text) => text.into(),
        Cell::Blob(blob) => STANDARD.encode(blob).into(),
        Cell::InvalidText(text) => {
            let object = serde_json::json!({ "$base64": true, "encoded": STANDARD.encode(text), "text": true });
            return serde_json::to_writer(line, &object).expect("writing to a Vec cannot fail");
        }
        Cell::Null => return line.extend_from_slice(b"null"),
        other => return push_plain(line, other),
    };
    serde_json::to_writer(line, &text).expect("writing to a Vec cannot fail");
}

/// Appends a BLOB as a JSON object that no string can be mistaken for, in Datasette's notation.
pub(crate) fn push_json_blob(line: &mut Vec<u8>, blob: &[u8]) {
    let object = serde_json::json!({ "$base64": true, "encoded": STANDARD.encode(blob) });
    serde_json::to_writer(line, &object).expect("writing to a Vec cannot fail");
}

/// Returns a string that is a JSON object or array on one line, with its numbers and keys as they are.
pub(crate) fn nested(text: &str) -> Option<String> {
    let json = text.trim_ascii();
    let is_json = json.starts_with(['{', '[']) && serde_json::from_str::<&RawValue>(json).is_ok();
    // Valid JSON has line breaks only between tokens.
    is_json.then(|| json.split(['\n', '\r']).map(str::trim_ascii).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_is_distinguishable_from_similar_strings() {
        let text = |text: &str| Cell::Text(text.to_owned());
        for (cell, shown) in [
            (Cell::Null, "NULL"),
            (text(""), ""),
            (text("NULL"), "'NULL'"),
            (text("'NULL'"), "'''NULL'''"),
            (text("null"), "null"),
            (text("it's"), "it's"),
        ] {
            assert_eq!(display(&cell, "NULL"), shown);
        }
    }

    #[test]
    fn only_valid_objects_and_arrays_are_nested() {
        let json = nested(" {\r\n  \"a b\": [1.50, 12345678901234567890]\n}");
        assert_eq!(json.as_deref(), Some(r#"{"a b": [1.50, 12345678901234567890]}"#));
        for text in ["1", "null", "\"a\"", "[1", "[1],[2]", "{a: 1}", "[\"a\nb\"]", ""] {
            assert_eq!(nested(text), None, "{text}");
        }
    }

    #[test]
    fn numbers_keep_their_type_and_precision() {
        assert_eq!(plain(&Cell::Integer(9_007_199_254_740_993)), "9007199254740993");
        assert_eq!(plain(&Cell::Real(2.0)), "2.0");
        assert_eq!(plain(&Cell::Integer(i64::MIN)), "-9223372036854775808");
        assert_eq!(plain(&Cell::Real(0.1)), "0.1");
        for real in [1e-4, -9e-5, 1e14, 1e15, 1e16, 1.0 / 3.0] {
            assert_eq!(plain(&Cell::Real(real)), format!("{real:?}"));
        }
        assert_eq!(literal(&Cell::Text("a\0'".to_owned())), "CAST(x'610027' AS TEXT)");
        assert_eq!(literal(&Cell::Text("a\r\n".to_owned())), "replace('a\\r\n','\\r',char(13))");
        assert_eq!(literal(&Cell::Bool(true)), "TRUE");
    }
}
