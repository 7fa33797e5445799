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

/// The query that returns the row IDs of another query as one JSON array.
pub(super) fn list_row_ids(query: &str) -> String {
    // The name is unusual, because it would hide a table of the same name from the query.
    let name = "rq_batch_row_ids";
    format!("WITH {name} (id) AS ({query}) SELECT json_group_array(id) FROM {name}")
}

impl Key {
    /// Converts the result of [`list_row_ids`] into ascending keys; `None` for any other result.
    pub(super) fn from_row_ids(rows: &[Vec<Cell>]) -> Option<Vec<Self>> {
        let Cell::Text(list) = rows.first()?.first()? else { return None };
        let mut ids: Vec<i64> = serde_json::from_str(list).ok()?;
        // SQLite does not promise an order within an aggregate.
        ids.sort_unstable();
        Some(ids.into_iter().map(|id| Self(vec![EncodedValue::Integer(id)])).collect())
    }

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

    /// The value of a key that is one integer.
    fn integer(&self) -> Option<i64> {
        match self.0[..] {
            [EncodedValue::Integer(integer)] => Some(integer),
            _ => None,
        }
    }

    /// The values as SQL expressions without an affinity.
    pub(super) fn literals(&self) -> Vec<String> {
        self.0.iter().map(|value| value.literal().unwrap_or_else(|| "NULL".to_owned())).collect()
    }
}

/// A set of row IDs, as a range and the IDs in it that do not belong to the set.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RowIdRange {
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) gaps: Vec<i64>,
}

impl RowIdRange {
    /// Describes ascending keys. Returns `None` unless they are integers, and more than half of those in their range.
    pub(super) fn of(keys: &[Key]) -> Option<Self> {
        let (first, last) = (keys.first()?.integer()?, keys.last()?.integer()?);
        if last.abs_diff(first) >= 2 * keys.len() as u64 - 1 {
            return None;
        }

        let mut gaps = Vec::new();
        for [previous, next] in keys.array_windows() {
            gaps.extend(previous.integer()? + 1..next.integer()?);
        }
        Some(Self { first, last, gaps })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_describes_exactly_its_keys() {
        let of = |ids: &[i64]| {
            let keys: Vec<_> = ids.iter().map(|id| Key(vec![EncodedValue::Integer(*id)])).collect();
            RowIdRange::of(&keys).map(|range| (range.first, range.last, range.gaps))
        };
        assert_eq!(of(&[-1, 0, 2, 5]), Some((-1, 5, vec![1, 3, 4])));
        assert_eq!(of(&[i64::MAX]), Some((i64::MAX, i64::MAX, vec![])));
        assert_eq!(of(&[1, 4]), None);
        assert_eq!(of(&[i64::MIN, i64::MAX]), None);
        assert_eq!(of(&[]), None);
    }
}
