//! A decoded response of execute, query or request, and the decoding of its values. `visitors` decodes the rest.

use std::{fmt, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{
    Deserialize,
    de::{Deserializer, MapAccess, SeqAccess, Visitor},
};

/// A response, in the form with rows as arrays.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Received {
    /// The result of each statement.
    pub results: Vec<StatementResult>,
    /// The error of the request as a whole.
    pub error: Option<String>,
    /// How long the server worked, if requested.
    pub elapsed: Option<Duration>,
    /// How long the statements ran, if requested. Unlike `elapsed`, this excludes the waits.
    pub run_time: Option<Duration>,
    /// The number of a queued write.
    pub sequence_number: Option<i64>,
    /// The index of the log entry, if requested.
    pub raft_index: Option<u64>,
}

/// The result of one statement.
#[derive(Clone, Debug, PartialEq)]
pub enum StatementResult {
    /// Columns and rows.
    Rows(Table),
    /// A write, or a statement that returns no rows.
    Done {
        /// The rowid of the row inserted last; `None` also means 0.
        last_insert_id: Option<i64>,
        /// How many rows were inserted, changed or deleted.
        rows_affected: u64,
    },
    /// It failed.
    Error {
        /// The server's error message.
        message: String,
        /// The stable name of the kind of failure, if the server gives one.
        code: Option<String>,
    },
}

/// The columns in order, and rows with one value per column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Table {
    /// The names of the columns. Several may be equal.
    pub columns: Vec<String>,
    /// Their types, as declared or else as seen in the first row.
    pub types: Vec<String>,
    /// The rows.
    pub rows: Vec<Vec<Cell>>,
}

/// A value as JSON carries it.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    /// NULL.
    Null,
    /// An integer of a column declared BOOLEAN.
    Bool(bool),
    /// An integer, or a REAL without a fraction if the request did not ask for exact values.
    Integer(i64),
    /// A REAL.
    Real(f64),
    /// A text, or a date.
    Text(String),
    /// A text that is not UTF-8, if the request asked for exact values and tagged text.
    InvalidText(Vec<u8>),
    /// A BLOB, if the request asked for them as arrays or with tags.
    Blob(Vec<u8>),
}

impl Received {
    /// Decodes the body of a response.
    ///
    /// # Errors
    /// The body is not such a response, or its parts are inconsistent.
    pub fn decode(body: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(body)
    }
}

impl<'de> Deserialize<'de> for Cell {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(CellVisitor)
    }
}

struct CellVisitor;

impl<'de> Visitor<'de> for CellVisitor {
    type Value = Cell;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("null, a boolean, a number, a string or a BLOB")
    }

    fn visit_unit<E>(self) -> Result<Cell, E> {
        Ok(Cell::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Cell, E> {
        Ok(Cell::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Cell, E> {
        Ok(Cell::Integer(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Cell, E> {
        // SQLite has no such integers: it was a REAL, written without an exponent.
        #[expect(clippy::cast_precision_loss, reason = "the digits are those of a double")]
        Ok(i64::try_from(value).map_or(Cell::Real(value as f64), Cell::Integer))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Cell, E> {
        Ok(Cell::Real(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Cell, E> {
        Ok(Cell::Text(value.to_owned()))
    }

    fn visit_string<E>(self, value: String) -> Result<Cell, E> {
        Ok(Cell::Text(value))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Cell, A::Error> {
        match map.next_key::<String>()?.as_deref() {
            Some("infinity") => Ok(Cell::Real(f64::INFINITY.copysign(map.next_value()?))),
            Some(key @ ("base64" | "text_base64")) => {
                let text: String = map.next_value()?;
                let bytes = STANDARD.decode(text).map_err(serde::de::Error::custom)?;
                Ok(if key == "base64" { Cell::Blob(bytes) } else { Cell::InvalidText(bytes) })
            }
            _ => Err(serde::de::Error::invalid_type(serde::de::Unexpected::Map, &self)),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Cell, A::Error> {
        let mut blob = Vec::with_capacity(sequence.size_hint().unwrap_or_default());
        while let Some(byte) = sequence.next_element()? {
            blob.push(byte);
        }
        Ok(Cell::Blob(blob))
    }
}

#[cfg(test)]
mod tests {
    use rq_sql::{Column, End, ResultSink as _, ValueRef};

    use super::*;
    use crate::results::{Envelope, Limits, Options, Results};

    #[test]
    fn what_the_encoder_writes_is_read_back_in_order_and_exactly() {
        let options = Options { blob_array: true, timings: true, ..Options::default() };
        let mut results = Results::new(options, Limits::default());
        let values = [
            ValueRef::Integer(i64::MAX),
            ValueRef::Integer(i64::MIN),
            ValueRef::Real(0.1),
            ValueRef::Real(1e19),
            ValueRef::Text("ä\0\"".as_bytes()),
            ValueRef::Blob(&[0, 255]),
            ValueRef::Null,
        ];
        let declared = |name: &str| Column {
            name: name.to_owned(),
            declared_type: Some("BLOB".to_owned()),
            table: None,
        };
        results.columns(&["b", "a", "b", "0", "z", "y", "x"].map(declared));
        results.row(&values).expect("a row");
        results.end(End::Rows, Duration::from_millis(250));
        results.end(
            End::Done { last_insert_id: Some(i64::MAX), rows_affected: Some(2) },
            Duration::from_millis(500),
        );
        results.end(End::Empty, Duration::ZERO);
        let envelope = Envelope {
            error: Some("e"),
            elapsed: Some(Duration::from_millis(1500)),
            sequence_number: Some(1_700_000_000_000_000_001),
            raft_index: Some(7),
        };
        let body = results.finish(&envelope).expect("a valid response").body;
        let table = Table {
            columns: ["b", "a", "b", "0", "z", "y", "x"].map(str::to_owned).to_vec(),
            types: vec!["blob".to_owned(); 7],
            rows: vec![vec![
                Cell::Integer(i64::MAX),
                Cell::Integer(i64::MIN),
                Cell::Real(0.1),
                Cell::Real(1e19),
                Cell::Text("ä\0\"".to_owned()),
                Cell::Blob(vec![0, 255]),
                Cell::Null,
            ]],
        };
        let expected = Received {
            results: vec![
                StatementResult::Rows(table),
                StatementResult::Done { last_insert_id: Some(i64::MAX), rows_affected: 2 },
                StatementResult::Done { last_insert_id: None, rows_affected: 0 },
            ],
            error: Some("e".to_owned()),
            elapsed: Some(Duration::from_millis(1500)),
            run_time: Some(Duration::from_millis(750)),
            sequence_number: Some(1_700_000_000_000_000_001),
            raft_index: Some(7),
        };
        assert_eq!(Received::decode(&body).expect("a valid response"), expected);
    }

    #[test]
    fn floating_point_numbers_are_read_to_the_last_digit() {
        for real in (1..2000).map(|number| f64::from(number) / 7.0) {
            assert_eq!(
                serde_json::from_str::<Cell>(&format!("{real:?}")).unwrap(),
                Cell::Real(real)
            );
        }
    }

    #[test]
    fn errors_and_booleans_are_read() {
        let body = r#"{"results":[{"error":"no","code":"sql_error"},
            {"columns":["b"],"types":["boolean"],"values":[[true]]},{"columns":["b"],"types":[""]}]}"#;
        let received = Received::decode(body.as_bytes()).expect("a valid response");
        let [StatementResult::Error { message, code }, _, StatementResult::Rows(empty)] =
            received.results.as_slice()
        else {
            panic!("{received:?}")
        };
        assert_eq!((message.as_str(), code.as_deref()), ("no", Some("sql_error")));
        assert!(empty.rows.is_empty() && empty.columns == ["b"]);
    }

    #[test]
    fn keys_may_be_null_or_in_any_order() {
        let result = r#"{"values":[[1]],"error":null,"types":["x"],"columns":["a"]}"#;
        let Ok(StatementResult::Rows(table)) = serde_json::from_str(result) else { panic!() };
        assert_eq!(table.rows, [[Cell::Integer(1)]]);
    }

    #[test]
    fn inconsistent_results_are_rejected() {
        for bad in [
            "",
            "<html></html>",
            "{}",
            r#"{"results":null}"#,
            r#"{"results":[1]}"#,
            r#"{"results":[{"columns":["a"],"types":[]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[1,2]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[[256]]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[{}]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[{"base64":"*"}]]}]}"#,
            r#"{"results":[]} trailing"#,
        ] {
            assert!(Received::decode(bad.as_bytes()).is_err(), "{bad}");
        }
    }
}
