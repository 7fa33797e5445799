//! Carries the keys of rows to the client and back without changing them.
//!
//! JSON cannot hold every SQLite value, such as text that is not UTF-8. So SQL encodes each value
//! other than an integer as a string: a letter for its type, and then its digits.

use rq_api::results::Cell;
use rq_sql::{
    ValueRef,
    literal::{decode_hex, readable},
};
use serde::{Deserialize, Serialize};

/// The encoded values of a row's key columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Key(Vec<EncodedValue>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum EncodedValue {
    Integer(i64),
    Tagged(String),
}

/// The SQL that encodes the value of a column.
pub(super) fn encode(column: &str) -> String {
    format!(
        "CASE typeof({column}) WHEN 'integer' THEN {column} WHEN 'real' THEN 'r' || quote({column}) \
         WHEN 'text' THEN 't' || hex({column}) ELSE 'b' || hex({column}) END"
    )
}

/// The SQL that reverses [`encode`]. Its result has no affinity.
pub(super) fn decode(value: &str) -> String {
    let digits = format!("substr({value}, 2)");
    format!(
        "CASE substr({value}, 1, 1) WHEN 't' THEN CAST(unhex({digits}) AS TEXT) \
         WHEN 'b' THEN unhex({digits}) WHEN 'r' THEN CAST({digits} AS REAL) ELSE {value} END"
    )
}

impl Key {
    /// Converts a row of encoded values; `None` for any other row.
    pub(super) fn from_row(row: Vec<Cell>) -> Option<Self> {
        let values = row.into_iter().map(|cell| match cell {
            Cell::Integer(integer) => Some(EncodedValue::Integer(integer)),
            Cell::Text(text) => Some(EncodedValue::Tagged(text)),
            _ => None,
        });
        values.collect::<Option<_>>().map(Self)
    }

    /// A JSON array of keys. A key of several columns is itself an array.
    pub(super) fn list(keys: &[Self]) -> String {
        let json = if keys.iter().all(|key| key.0.len() == 1) {
            serde_json::to_string(&Vec::from_iter(keys.iter().flat_map(|key| &key.0)))
        } else {
            serde_json::to_string(keys)
        };
        json.expect("integers and strings are valid JSON")
    }

    /// The values as SQL expressions without an affinity.
    pub(super) fn literals(&self) -> Vec<String> {
        self.0.iter().map(|value| value.literal().unwrap_or_else(|| "NULL".to_owned())).collect()
    }
}

impl EncodedValue {
    fn literal(&self) -> Option<String> {
        let (tag, digits) = match self {
            Self::Integer(integer) => return Some(integer.to_string()),
            Self::Tagged(text) => text.split_at_checked(1)?,
        };
        if tag == "r" {
            // These are SQLite's own digits, which it reads back exactly.
            return digits.parse::<f64>().is_ok().then(|| digits.to_owned());
        }
        let bytes = decode_hex(digits)?;
        Some(match str::from_utf8(&bytes) {
            _ if tag == "b" => readable(ValueRef::Blob(&bytes)),
            Ok(text) if !text.contains(char::is_control) => readable(ValueRef::Text(&bytes)),
            _ => format!("+CAST({} AS TEXT)", readable(ValueRef::Blob(&bytes))),
        })
    }
}
