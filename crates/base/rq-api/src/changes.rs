//! Writes row changes as JSON, byte for byte as rqlite sends them.
//!
//! ```json
//! {"index":42,"commit_timestamp":1757892884812,"events":[
//!   {"op":"UPDATE","table":"t","new_row_id":7,"old_row_id":7,"before":{"id":7,"name":"x"},"after":{"id":7,"name":"y"}}]}
//! ```
//!
//! Keys within `before` and `after` are sorted. BLOBs are base64, infinite numbers are the strings `Infinity` and
//! `-Infinity`, unless the client asks for [exact](Values::Exact) values.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_sql::{ChangeKind, RowChange, Value};

use crate::json::{
    write_byte_array, write_exact_real, write_integer, write_real, write_string, write_unsigned,
};

/// How the values of a changed row are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// Not at all: an event has only its row IDs.
    Omitted,
    /// As rqlite writes them.
    Plain,
    /// As in a result with the parameter `exact`, so that each shows its type.
    Exact,
}

/// Appends the changes of one entry.
pub fn write_entry(
    out: &mut Vec<u8>,
    index: u64,
    clock_ms: i64,
    changes: &[RowChange],
    form: Values,
) {
    out.extend_from_slice(b"{\"index\":");
    write_unsigned(out, index);
    if clock_ms != 0 {
        out.extend_from_slice(b",\"commit_timestamp\":");
        write_integer(out, clock_ms);
    }
    out.extend_from_slice(b",\"events\":[");
    for (number, change) in changes.iter().enumerate() {
        if number > 0 {
            out.push(b',');
        }
        write_event(out, change, form);
    }
    out.extend_from_slice(b"]}");
}

/// Appends a gap event: changes are missing up to an entry.
pub fn write_gap(out: &mut Vec<u8>, index: u64, reason: &str) {
    out.extend_from_slice(b"{\"index\":");
    write_unsigned(out, index);
    out.extend_from_slice(b",\"gap\":");
    write_string(out, reason.as_bytes());
    out.push(b'}');
}

/// Appends the start of a batch. The entries follow, separated by commas, then `]}`.
pub fn begin_envelope(out: &mut Vec<u8>, service_id: &str, node_id: &str) {
    out.push(b'{');
    if !service_id.is_empty() {
        out.extend_from_slice(b"\"service_id\":");
        write_string(out, service_id.as_bytes());
        out.push(b',');
    }
    out.extend_from_slice(b"\"node_id\":");
    write_string(out, node_id.as_bytes());
    out.extend_from_slice(b",\"payload\":[");
}

fn write_event(out: &mut Vec<u8>, change: &RowChange, form: Values) {
    out.extend_from_slice(match change.kind {
        ChangeKind::Insert => b"{\"op\":\"INSERT\"",
        ChangeKind::Update => b"{\"op\":\"UPDATE\"",
        ChangeKind::Delete => b"{\"op\":\"DELETE\"",
    });
    if !change.table.name.is_empty() {
        out.extend_from_slice(b",\"table\":");
        write_string(out, change.table.name.as_bytes());
    }
    for (key, rowid) in [("new_row_id", change.new_rowid), ("old_row_id", change.old_rowid)] {
        if rowid != 0 {
            out.extend_from_slice(format!(",\"{key}\":").as_bytes());
            write_integer(out, rowid);
        }
    }
    if form != Values::Omitted {
        let mut order: Vec<_> = change.table.columns.iter().enumerate().collect();
        order.sort_unstable_by_key(|(_, name)| name.as_bytes());
        for (key, values) in [("before", &change.before), ("after", &change.after)] {
            if !values.is_empty() {
                out.extend_from_slice(format!(",\"{key}\":").as_bytes());
                write_row(out, &order, values, form);
            }
        }
        if let Some(error) = &change.error {
            out.extend_from_slice(b",\"error\":");
            write_string(out, error.as_bytes());
        }
    }
    out.push(b'}');
}

fn write_row(out: &mut Vec<u8>, order: &[(usize, &String)], values: &[Value], form: Values) {
    out.push(b'{');
    for (number, (column, name)) in order.iter().enumerate() {
        if number > 0 {
            out.push(b',');
        }
        write_string(out, name.as_bytes());
        out.push(b':');
        match values.get(*column).unwrap_or(&Value::Null) {
            Value::Null => out.extend_from_slice(b"null"),
            Value::Integer(integer) => write_integer(out, *integer),
            Value::Real(real) if form == Values::Exact => write_exact_real(out, *real),
            Value::Blob(blob) if form == Values::Exact => write_byte_array(out, blob),
            Value::Text(text) if form == Values::Exact && str::from_utf8(text).is_err() => {
                write_byte_array(out, text);
            }
            Value::Real(real) if real.is_infinite() => {
                let text: &[u8] = if *real > 0.0 { b"\"Infinity\"" } else { b"\"-Infinity\"" };
                out.extend_from_slice(text);
            }
            Value::Real(real) => write_real(out, *real),
            Value::Text(text) => write_string(out, text),
            Value::Blob(blob) => {
                out.push(b'"');
                out.extend_from_slice(STANDARD.encode(blob).as_bytes());
                out.push(b'"');
            }
        }
    }
    out.push(b'}');
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rq_sql::ChangedTable;

    use super::*;

    fn change(kind: ChangeKind, before: Vec<Value>, after: Vec<Value>) -> RowChange {
        let columns = ["id", "b", "a<"].map(str::to_owned).to_vec();
        let table = Arc::new(ChangedTable { name: "t".to_owned(), columns });
        let rowid = |values: &[Value]| if values.is_empty() { 0 } else { 7 };
        let (old_rowid, new_rowid) = (rowid(&before), rowid(&after));
        RowChange { table, kind, old_rowid, new_rowid, before, after, error: None }
    }

    #[test]
    fn changes_are_written_as_rqlite_does() {
        let row = || vec![Value::Integer(7), Value::Real(1.0), Value::text("x\n&")];
        let odd = vec![Value::Null, Value::Real(f64::NEG_INFINITY), Value::Blob(vec![1, 2])];
        let changes = [
            change(ChangeKind::Insert, Vec::new(), row()),
            change(ChangeKind::Update, row(), odd),
            RowChange {
                error: Some("why".to_owned()),
                ..change(ChangeKind::Delete, vec![], vec![])
            },
        ];
        let written = |form| {
            let mut out = Vec::new();
            write_entry(&mut out, 42, 1_757_892_884_812, &changes, form);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(
            written(Values::Plain),
            concat!(
                r#"{"index":42,"commit_timestamp":1757892884812,"events":["#,
                r#"{"op":"INSERT","table":"t","new_row_id":7,"after":{"a\u003c":"x\n\u0026","b":1,"id":7}},"#,
                r#"{"op":"UPDATE","table":"t","new_row_id":7,"old_row_id":7,"before":{"a\u003c":"x\n\u0026","b":1,"id":7},"#,
                r#""after":{"a\u003c":"AQI=","b":"-Infinity","id":null}},"#,
                r#"{"op":"DELETE","table":"t","error":"why"}]}"#
            )
        );
        let exact = written(Values::Exact);
        assert!(exact.contains(r#""b":1.0,"id":7},"after":{"a\u003c":[1,2],"b":{"infinity":-1}"#));
        assert_eq!(
            written(Values::Omitted),
            concat!(
                r#"{"index":42,"commit_timestamp":1757892884812,"events":["#,
                r#"{"op":"INSERT","table":"t","new_row_id":7},"#,
                r#"{"op":"UPDATE","table":"t","new_row_id":7,"old_row_id":7},"#,
                r#"{"op":"DELETE","table":"t"}]}"#
            )
        );
    }

    #[test]
    fn an_envelope_names_its_sender() {
        let written = |service| {
            let mut out = Vec::new();
            begin_envelope(&mut out, service, "n1");
            String::from_utf8(out).unwrap()
        };
        assert_eq!(written(""), r#"{"node_id":"n1","payload":["#);
        assert_eq!(written("s"), r#"{"service_id":"s","node_id":"n1","payload":["#);
    }
}
