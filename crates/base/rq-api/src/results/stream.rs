//! Decodes responses like [`Received`], but as they arrive: a result of any size takes only the memory
//! of one row.

use std::{cell::RefCell, io::Read, ops::ControlFlow, time::Duration};

use serde::Deserializer as _;

use super::{
    Cell, Received, StatementResult,
    source::{Bytes, ResponseReader},
    visitors::{BodyVisitor, Stream, check_row},
};

/// Receives the results of a response in order. Returning [`ControlFlow::Break`] stops the reading.
///
/// Per statement: `columns` once if it has any, `row` any number of times, then `end` exactly once.
pub trait Receiver {
    /// Begins a result that has columns, with their types as declared or else as seen in the first row.
    fn columns(&mut self, names: Vec<String>, types: Vec<String>) -> ControlFlow<()>;

    /// Receives a row, with one value per column.
    fn row(&mut self, row: Vec<Cell>) -> ControlFlow<()>;

    /// Ends the result of a statement. `elapsed` is its execution time on the server, if requested.
    fn end(&mut self, end: ResultEnd, elapsed: Option<Duration>) -> ControlFlow<()>;
}

/// How the result of a statement ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResultEnd {
    /// All rows were delivered.
    Rows,
    /// It was a write, or a statement that returns no rows.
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

/// The fields of the response other than its results.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tail {
    /// The error of the request as a whole.
    pub error: Option<String>,
    /// How long the server worked, if requested.
    pub elapsed: Option<Duration>,
    /// The index of the log entry, if requested.
    pub raft_index: Option<u64>,
}

/// Reads a response to its end and passes its results to the receiver. Returns `None` if the receiver stopped early.
///
/// # Errors
/// The input cannot be read, or is not such a response.
pub fn read(
    mut body: impl Read,
    receiver: &mut dyn Receiver,
) -> Result<Option<Tail>, serde_json::Error> {
    let source = ResponseReader::new(&mut body);
    let mut deserializer = serde_json::Deserializer::from_reader(Bytes(&source));
    let mut reader = Reader { source: &source, receiver, is_stopped: false };
    match deserializer.deserialize_map(BodyVisitor(Some(&mut reader))) {
        Ok(Received { error, elapsed, raft_index, .. }) => {
            deserializer.end().map(|()| Some(Tail { error, elapsed, raft_index }))
        }
        Err(_) if reader.is_stopped => Ok(None),
        Err(error) => Err(error),
    }
}

/// The receiver, and whether it has asked to stop.
struct Reader<'a> {
    source: &'a RefCell<ResponseReader<'a>>,
    receiver: &'a mut dyn Receiver,
    is_stopped: bool,
}

impl Reader<'_> {
    /// Passes an event to the receiver.
    fn give(
        &mut self,
        give: impl FnOnce(&mut dyn Receiver) -> ControlFlow<()>,
    ) -> Result<(), String> {
        self.is_stopped = give(self.receiver).is_break();
        if self.is_stopped { Err("no more is wanted".to_owned()) } else { Ok(()) }
    }
}

impl Stream for Reader<'_> {
    fn columns(&mut self, names: Vec<String>, types: Vec<String>) -> Result<(), String> {
        self.give(|receiver| receiver.columns(names, types))
    }

    fn rows(&mut self, width: usize) -> Result<(), String> {
        let source = self.source;
        let mut before = b'[';
        while let Some(row) = source.borrow_mut().row(before).map_err(|error| error.to_string())? {
            check_row(&row, width)?;
            self.give(|receiver| receiver.row(row))?;
            before = b',';
        }
        Ok(())
    }

    fn end(&mut self, result: StatementResult, elapsed: Option<Duration>) -> Result<(), String> {
        let end = match result {
            StatementResult::Rows(_) => ResultEnd::Rows,
            StatementResult::Done { last_insert_id, rows_affected } => {
                ResultEnd::Done { last_insert_id, rows_affected }
            }
            StatementResult::Error { message, code } => ResultEnd::Error { message, code },
        };
        self.give(|receiver| receiver.end(end, elapsed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records the events it receives, and stops after a number of rows.
    #[derive(Default)]
    struct RecordingReceiver(Vec<String>, Option<usize>);

    impl Receiver for RecordingReceiver {
        fn columns(&mut self, names: Vec<String>, types: Vec<String>) -> ControlFlow<()> {
            self.0.push(format!("{names:?} {types:?}"));
            ControlFlow::Continue(())
        }

        fn row(&mut self, row: Vec<Cell>) -> ControlFlow<()> {
            self.0.push(format!("{row:?}"));
            if self.1 == Some(self.0.len()) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        }

        fn end(&mut self, end: ResultEnd, elapsed: Option<Duration>) -> ControlFlow<()> {
            self.0.push(format!("{end:?} {elapsed:?}"));
            ControlFlow::Continue(())
        }
    }

    const RESPONSE: &str = r#"{"results":[
        {"columns":["a","a"],"types":["integer","text"],"values":[[9223372036854775807,"x"],[null,[1]]],"time":0.5},
        {"last_insert_id":3,"rows_affected":1},{"error":"no","code":"sql_error"},{"columns":["b"],"types":[""]}],
        "time":1.5,"raft_index":7,"new":{"x":[1]}}"#;

    #[test]
    fn results_are_handed_over_in_their_order() {
        let mut recorder = RecordingReceiver::default();
        let tail = read(RESPONSE.as_bytes(), &mut recorder).expect("a valid response");
        let expected = [
            r#"["a", "a"] ["integer", "text"]"#,
            r#"[Integer(9223372036854775807), Text("x")]"#,
            "[Null, Blob([1])]",
            "Rows Some(500ms)",
            "Done { last_insert_id: Some(3), rows_affected: 1 } None",
            r#"Error { message: "no", code: Some("sql_error") } None"#,
            r#"["b"] [""]"#,
            "Rows None",
        ];
        assert_eq!(recorder.0, expected);
        let elapsed = Some(Duration::from_millis(1500));
        assert_eq!(tail, Some(Tail { error: None, elapsed, raft_index: Some(7) }));
    }

    /// A reader that returns only a few bytes at a time.
    struct Drops<'a>(&'a [u8], usize);

    impl Read for Drops<'_> {
        fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
            let count = self.1.min(self.0.len()).min(into.len());
            let (now, later) = self.0.split_at(count);
            into[..count].copy_from_slice(now);
            self.0 = later;
            Ok(count)
        }
    }

    #[test]
    fn tier2_chunk_boundaries_do_not_affect_decoding() {
        let long = "ü\\n\"".repeat(20_000);
        let response = RESPONSE.replace("\"x\"", &serde_json::Value::from(long).to_string());
        let read = |count| {
            let mut recorder = RecordingReceiver::default();
            let tail =
                read(Drops(response.as_bytes(), count), &mut recorder).expect("a valid response");
            (recorder.0, tail)
        };
        let expected = read(usize::MAX);
        for count in [7, 1000, 4096] {
            assert!(read(count) == expected, "{count} bytes at a time");
        }
    }

    #[test]
    fn a_receiver_can_stop_early() {
        let mut recorder = RecordingReceiver(Vec::new(), Some(2));
        assert_eq!(read(RESPONSE.as_bytes(), &mut recorder).expect("a valid response"), None);
        assert_eq!(recorder.0.len(), 2);
    }

    #[test]
    fn truncated_or_inconsistent_responses_are_rejected() {
        for bad in [
            "",
            "<html></html>",
            "{}",
            &RESPONSE[..RESPONSE.len() - 1],
            &RESPONSE[..120],
            r#"{"results":[{"columns":["a"],"types":[]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[1,2]]}]}"#,
            r#"{"results":[{"values":[[1]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[1],]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[,[1]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":[[1][2]]}]}"#,
            r#"{"results":[{"columns":["a"],"types":["x"],"values":{}}]}"#,
            r#"{"results":[]} trailing"#,
        ] {
            assert!(read(bad.as_bytes(), &mut RecordingReceiver::default()).is_err(), "{bad}");
        }
    }
}
