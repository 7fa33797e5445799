//! The decoder of responses. It collects the results, or passes them to a [`Stream`] as they arrive.

use std::{fmt, time::Duration};

use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor,
};

use super::{Cell, Received, StatementResult, Table};

/// Takes the parts of results in order. An error ends the decoding.
pub(super) trait Stream {
    fn columns(&mut self, names: Vec<String>, types: Vec<String>) -> Result<(), String>;

    /// Reads an array of rows from the input, which the deserializer has read up to the colon before that array.
    fn rows(&mut self, width: usize) -> Result<(), String>;

    /// Ends a result, whose table is empty.
    fn end(&mut self, result: StatementResult, elapsed: Option<Duration>) -> Result<(), String>;
}

pub(super) fn check_row(row: &[Cell], width: usize) -> Result<(), &'static str> {
    if row.len() == width { Ok(()) } else { Err("a row is longer or shorter than its columns") }
}

fn check_types<E: Error>(names: &[String], types: &[String]) -> Result<(), E> {
    if names.len() == types.len() {
        Ok(())
    } else {
        Err(E::custom("a result has more or fewer types than columns"))
    }
}

fn duration(seconds: Option<f64>) -> Option<Duration> {
    Duration::try_from_secs_f64(seconds?).ok()
}

impl<'de> Deserialize<'de> for Received {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(BodyVisitor(None))
    }
}

impl<'de> Deserialize<'de> for StatementResult {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(ResultVisitor(None).deserialize(deserializer)?.0)
    }
}

/// The result of a statement, and its time.
struct TimedResult(StatementResult, Option<Duration>);

impl<'de> Deserialize<'de> for TimedResult {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (result, time) = ResultVisitor(None).deserialize(deserializer)?;
        Ok(Self(result, time))
    }
}

#[derive(serde::Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum Key {
    Results,
    SequenceNumber,
    RaftIndex,
    Error,
    Time,
    Columns,
    Types,
    Values,
    LastInsertId,
    RowsAffected,
    Code,
    #[serde(other)]
    Unknown,
}

/// Decodes a response. With a stream, the returned value has no results.
pub(super) struct BodyVisitor<'a>(pub(super) Option<&'a mut dyn Stream>);

impl<'de> Visitor<'de> for BodyVisitor<'_> {
    type Value = Received;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object with results")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Received, A::Error> {
        let (mut body, mut results) = (Received::default(), None);
        while let Some(key) = map.next_key()? {
            match key {
                Key::Results => {
                    results = Some(match &mut self.0 {
                        Some(stream) => {
                            map.next_value_seed(StreamedResults(*stream)).map(|()| Vec::new())?
                        }
                        None => {
                            let timed: Vec<TimedResult> = map.next_value()?;
                            let times = timed.iter().filter_map(|TimedResult(_, time)| *time);
                            body.run_time = times.reduce(Duration::saturating_add);
                            timed.into_iter().map(|TimedResult(result, _)| result).collect()
                        }
                    });
                }
                Key::Error => body.error = map.next_value()?,
                Key::Time => body.elapsed = duration(map.next_value()?),
                Key::SequenceNumber => body.sequence_number = map.next_value()?,
                Key::RaftIndex => body.raft_index = map.next_value()?,
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(Received { results: results.ok_or_else(|| Error::missing_field("results"))?, ..body })
    }
}

struct StreamedResults<'a>(&'a mut dyn Stream);

impl<'de> DeserializeSeed<'de> for StreamedResults<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for StreamedResults<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list of results")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<(), A::Error> {
        while let Some((result, elapsed)) =
            sequence.next_element_seed(ResultVisitor(Some(&mut *self.0)))?
        {
            self.0.end(result, elapsed).map_err(Error::custom)?;
        }
        Ok(())
    }
}

/// Decodes the result of a statement, and its time. A stream needs the names, the types and the rows in this order.
struct ResultVisitor<'a>(Option<&'a mut dyn Stream>);

impl<'de> DeserializeSeed<'de> for ResultVisitor<'_> {
    type Value = (StatementResult, Option<Duration>);

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for ResultVisitor<'_> {
    type Value = (StatementResult, Option<Duration>);

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the result of a statement")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self::Value, A::Error> {
        let (mut names, mut table) = (None::<Vec<String>>, Table::default());
        let mut streamed_width = None;
        let (mut error, mut code, mut elapsed) = (None, None, None);
        let (mut last_insert_id, mut rows_affected) = (None, 0);
        while let Some(key) = map.next_key()? {
            match (key, &mut self.0) {
                (Key::Columns, _) => names = map.next_value()?,
                (Key::Types, None) => table.types = map.next_value()?,
                (Key::Types, Some(stream)) => {
                    let (names, types): (_, Vec<_>) =
                        (names.take().unwrap_or_default(), map.next_value()?);
                    check_types(&names, &types)?;
                    streamed_width = Some(names.len());
                    stream.columns(names, types).map_err(Error::custom)?;
                }
                (Key::Values, None) => table.rows = map.next_value()?,
                (Key::Values, Some(stream)) => {
                    let width = streamed_width
                        .ok_or_else(|| Error::custom("rows come before their columns"))?;
                    map.next_value_seed(StreamedRows(*stream, width))?;
                }
                (Key::LastInsertId, _) => last_insert_id = map.next_value()?,
                (Key::RowsAffected, _) => rows_affected = map.next_value()?,
                (Key::Error, _) => error = map.next_value()?,
                (Key::Code, _) => code = map.next_value()?,
                (Key::Time, _) => elapsed = duration(map.next_value()?),
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        let result = match (error, names) {
            (Some(message), _) => StatementResult::Error { message, code },
            _ if streamed_width.is_some() => StatementResult::Rows(table),
            (None, Some(columns)) if self.0.is_none() => {
                check_types(&columns, &table.types)?;
                table
                    .rows
                    .iter()
                    .try_for_each(|row| check_row(row, columns.len()))
                    .map_err(Error::custom)?;
                StatementResult::Rows(Table { columns, ..table })
            }
            _ => StatementResult::Done { last_insert_id, rows_affected },
        };
        Ok((result, elapsed))
    }
}

/// Lets a stream read rows of this width.
struct StreamedRows<'a>(&'a mut dyn Stream, usize);

impl<'de> DeserializeSeed<'de> for StreamedRows<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, _: D) -> Result<(), D::Error> {
        self.0.rows(self.1).map_err(Error::custom)
    }
}
