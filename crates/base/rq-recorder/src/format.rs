//! The stored files, which later releases must read.
//!
//! Both files of a pair consist of [frames](rq_history::frame). A reader stops at a torn frame.
//!
//! In `SEQUENCE.samples`, the number of a frame is the node's uptime, and the first byte of the
//! payload is its kind. A reader skips the kinds that it does not know.
//!
//! | kind | content |
//! |---|---|
//! | 1 | the [`Header`] as JSON, in the first frame |
//! | 2 | a [`Sample`] as protobuf |
//! | 3 | [`Statements`] as protobuf |
//! | 4 | an [`Event`] as JSON |
//! | 5 | nothing: the process continues in the next file |
//!
//! `SEQUENCE.texts` has all that needs the permission `query`, and may be missing.
//!
//! | kind | number | content |
//! |---|---|---|
//! | 6 | the ID of a shape | the shape's text |
//! | 7 | the offset of an event's frame | the event's [`Names`] as JSON |

use std::collections::HashMap;

use prost::Message as _;
use rq_history::frame;
use serde::{Deserialize, Serialize};

use crate::{Condition, Event, Membership, Names, Usage};

/// The directory of the files, within the data directory.
pub const DIRECTORY: &str = "recorder";
/// The extension of the files with samples and events.
pub const SAMPLES: &str = "samples";
/// The extension of the files with texts.
pub const TEXTS: &str = "texts";

const HEADER: u8 = 1;
const SAMPLE: u8 = 2;
const STATEMENTS: u8 = 3;
const EVENT: u8 = 4;
const CONTINUED: u8 = 5;
const SHAPE_TEXT: u8 = 6;
const EVENT_NAMES: u8 = 7;

/// The stored value of one second.
pub(crate) const MICROSECONDS: f64 = 1e6;

/// The name of a file.
pub fn file_name(sequence: u64, extension: &str) -> String {
    format!("{sequence:010}.{extension}")
}

/// The sequence number of a file; `None` if the file is not the recorder's.
pub fn sequence_of(file_name: &str) -> Option<u64> {
    let (stem, extension) = file_name.split_once('.')?;
    if [SAMPLES, TEXTS].contains(&extension) { stem.parse().ok() } else { None }
}

/// What a reader needs to know to interpret a file without the others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Header {
    /// The node ID.
    pub node: String,
    /// The Raft ID, which is new for each data directory.
    pub incarnation: u64,
    /// Identifies the boot of the host.
    pub boot_id: Option<String>,
    /// The wall time at which the process started. It identifies the process.
    pub started_ms: i64,
    /// The wall time at which the previous process opened the data directory, if its release had no
    /// recorder.
    pub previous_start_ms: Option<i64>,
    /// The sum of all steps of the wall clock since then.
    pub clock_steps_ms: i64,
    /// The cluster and its members when the file was begun.
    pub membership: Membership,
    /// The conditions that applied then, each with the uptime at its beginning.
    pub conditions: Vec<(Condition, i64)>,
}

impl Header {
    /// The wall time at an uptime.
    pub fn wall_time(&self, uptime_ms: i64) -> i64 {
        self.started_ms.saturating_add(self.clock_steps_ms).saturating_add(uptime_ms)
    }
}

/// The values that have changed since the previous sample of the file. All series begin at zero.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Sample {
    /// The series that differ from zero for the first time. They are numbered in this order.
    #[prost(message, repeated, tag = "1")]
    pub(crate) new_series: Vec<Series>,
    /// One bit for each series, from the lowest bit of the first byte on: whether it has changed.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) changed: Vec<u8>,
    /// The change of each of those series.
    #[prost(sint64, repeated, tag = "3")]
    pub(crate) differences: Vec<i64>,
    /// Whether the sample only repeats the last one of the previous file.
    #[prost(bool, tag = "4")]
    pub(crate) is_baseline: bool,
}

impl Sample {
    /// Adds the change of a series. The numbers must ascend.
    pub(crate) fn add_change(&mut self, number: usize, difference: i64) {
        self.changed.resize((number / 8).saturating_add(1), 0);
        if let Some(byte) = self.changed.last_mut() {
            *byte |= 1 << (number % 8);
        }
        self.differences.push(difference);
    }
}

/// The definition of a series.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Series {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(bool, tag = "2")]
    pub(crate) is_counter: bool,
    /// Whether the stored values are microseconds, which a reader shows as seconds.
    #[prost(bool, tag = "3")]
    pub(crate) is_in_seconds: bool,
}

impl Series {
    /// Converts a stored value to the unit of the series.
    pub(crate) fn value(&self, stored: i64) -> f64 {
        if self.is_in_seconds { stored as f64 / MICROSECONDS } else { stored as f64 }
    }
}

/// The statements that have ended in an interval, which ends at the time of the frame.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Statements {
    #[prost(int64, tag = "1")]
    pub(crate) interval_ms: i64,
    /// The shapes that the file has for the first time. They are numbered in this order.
    #[prost(message, repeated, tag = "2")]
    pub(crate) new_shapes: Vec<Shape>,
    /// The sum of all other shapes.
    #[prost(message, required, tag = "3")]
    pub(crate) others: Usage,
    /// The number, the runs, the microseconds and the steps of each shape with the most time or runs.
    #[prost(uint64, repeated, tag = "4")]
    pub(crate) usages: Vec<u64>,
    /// The errors of those shapes, in the same order. Zeros at the end are left out.
    #[prost(uint64, repeated, tag = "5")]
    pub(crate) errors: Vec<u64>,
}

impl Statements {
    pub(crate) fn add_usage(&mut self, number: usize, usage: Usage) {
        if usage.errors > 0 {
            self.errors.resize(self.usages.as_chunks::<4>().0.len(), 0);
            self.errors.push(usage.errors);
        }
        self.usages.extend([number as u64, usage.runs, usage.time_us, usage.steps]);
    }

    /// The usage of each shape by its ID, given the IDs of all shapes that the file has so far.
    pub(crate) fn usages(&self, ids: &[u64]) -> Vec<(u64, Usage)> {
        let errors = self.errors.iter().copied().chain(std::iter::repeat(0));
        let rows = self.usages.as_chunks().0.iter().zip(errors);
        let usages = rows.filter_map(|(&[number, runs, time_us, steps], errors)| {
            Some((*ids.get(usize::try_from(number).ok()?)?, Usage { runs, time_us, steps, errors }))
        });
        usages.collect()
    }
}

/// The definition of a statement shape.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct Shape {
    /// The hash of the shape's text.
    #[prost(fixed64, tag = "1")]
    pub(crate) id: u64,
    /// The usage from the start of the process to the beginning of the interval.
    #[prost(message, required, tag = "2")]
    pub(crate) earlier: Usage,
}

/// The content of a frame in a file of samples.
pub(crate) enum Record {
    Header(Header),
    Sample(Sample),
    Statements(Statements),
    Event(Event),
    Continued,
}

impl Record {
    pub(crate) fn append_to(&self, file: &mut Vec<u8>, uptime_ms: i64) {
        let (kind, content) = match self {
            Self::Header(header) => (HEADER, to_json(header)),
            Self::Sample(sample) => (SAMPLE, sample.encode_to_vec()),
            Self::Statements(statements) => (STATEMENTS, statements.encode_to_vec()),
            Self::Event(event) => (EVENT, to_json(event)),
            Self::Continued => (CONTINUED, Vec::new()),
        };
        append_frame(file, uptime_ms.cast_unsigned(), kind, &content);
    }

    fn decode(payload: &[u8]) -> Option<Self> {
        match payload.split_first()? {
            (&HEADER, content) => serde_json::from_slice(content).ok().map(Self::Header),
            (&SAMPLE, content) => Sample::decode(content).ok().map(Self::Sample),
            (&STATEMENTS, content) => Statements::decode(content).ok().map(Self::Statements),
            (&EVENT, content) => serde_json::from_slice(content).ok().map(Self::Event),
            (&CONTINUED, _) => Some(Self::Continued),
            _ => None,
        }
    }
}

/// Iterates over the known records of a file of samples: each with its offset and its uptime.
pub(crate) struct Records<'a> {
    file_bytes: usize,
    rest: &'a [u8],
}

impl<'a> Records<'a> {
    /// Returns the header, its uptime and the other records; `None` if the header is damaged.
    pub(crate) fn open(file: &'a [u8]) -> Option<(Header, i64, Self)> {
        let mut records = Self { file_bytes: file.len(), rest: file };
        match records.next()? {
            (0, uptime_ms, Record::Header(header)) => Some((header, uptime_ms, records)),
            _ => None,
        }
    }

    /// Whether the iteration has stopped at a torn or damaged frame.
    pub(crate) fn is_torn(&self) -> bool {
        !self.rest.is_empty()
    }
}

impl Iterator for Records<'_> {
    type Item = (u64, i64, Record);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let offset = self.file_bytes.saturating_sub(self.rest.len());
            let (number, payload) = frame::decode(&mut self.rest)?;
            if let Some(record) = Record::decode(payload) {
                return Some((offset as u64, number.cast_signed(), record));
            }
        }
    }
}

/// The series of a file, with their stored values as of the last sample.
#[derive(Default)]
pub(crate) struct Values(pub(crate) Vec<(Series, i64)>);

impl Values {
    /// Applies a sample, and calls `on_change` with the number and the change of each series.
    pub(crate) fn apply(&mut self, sample: Sample, mut on_change: impl FnMut(usize, i64)) {
        self.0.extend(sample.new_series.into_iter().map(|series| (series, 0)));
        let mut differences = sample.differences.into_iter();
        for (number, (_, value)) in self.0.iter_mut().enumerate() {
            let byte = sample.changed.get(number / 8).copied().unwrap_or_default();
            if byte & (1 << (number % 8)) != 0
                && let Some(difference) = differences.next()
            {
                *value = value.wrapping_add(difference);
                on_change(number, difference);
            }
        }
    }
}

/// The content of a file of texts.
#[derive(Default)]
pub(crate) struct Texts<'a> {
    /// The texts of shapes, by their IDs.
    pub(crate) shapes: HashMap<u64, &'a str>,
    /// The names of events, by the offsets of those events.
    pub(crate) names: HashMap<u64, Names>,
}

impl<'a> Texts<'a> {
    pub(crate) fn decode(mut file: &'a [u8]) -> Self {
        let mut texts = Self::default();
        while let Some((number, payload)) = frame::decode(&mut file) {
            match payload.split_first() {
                Some((&SHAPE_TEXT, content)) if let Ok(text) = str::from_utf8(content) => {
                    texts.shapes.insert(number, text);
                }
                Some((&EVENT_NAMES, content))
                    if let Ok(names) = serde_json::from_slice(content) =>
                {
                    texts.names.insert(number, names);
                }
                _ => {}
            }
        }
        texts
    }

    pub(crate) fn append_shape(file: &mut Vec<u8>, id: u64, text: &str) {
        append_frame(file, id, SHAPE_TEXT, text.as_bytes());
    }

    pub(crate) fn append_names(file: &mut Vec<u8>, event_offset: u64, names: &Names) {
        append_frame(file, event_offset, EVENT_NAMES, &to_json(names));
    }
}

/// The wall time at which a file of samples was begun; `None` if its header is damaged.
pub fn start_time(file: &[u8]) -> Option<i64> {
    Records::open(file).map(|(header, uptime_ms, _)| header.wall_time(uptime_ms))
}

/// Calls `visit` with the wall time of each sample in a file, and the series that are not zero.
pub fn for_each_sample(
    file: &[u8],
    mut visit: impl FnMut(i64, &mut dyn Iterator<Item = (&str, f64)>),
) {
    let Some((header, _, records)) = Records::open(file) else { return };
    let mut values = Values::default();
    for (_, uptime_ms, record) in records {
        let Record::Sample(sample) = record else { continue };
        let is_baseline = sample.is_baseline;
        values.apply(sample, |_, _| {});
        if !is_baseline {
            let mut named = values.0.iter().map(|(it, stored)| (&*it.name, it.value(*stored)));
            visit(header.wall_time(uptime_ms), &mut named);
        }
    }
}

/// Removes the samples and statements from a file whose records all precede a time.
pub fn thin_out(file: &[u8], before_ms: i64) -> Vec<u8> {
    let Some((header, first_uptime_ms, records)) = Records::open(file) else { return Vec::new() };
    let mut kept = Vec::new();
    Record::Header(header.clone()).append_to(&mut kept, first_uptime_ms);
    for (_, uptime_ms, record) in records {
        if header.wall_time(uptime_ms) >= before_ms {
            return file.to_vec();
        }
        if matches!(record, Record::Event(_) | Record::Continued) {
            record.append_to(&mut kept, uptime_ms);
        }
    }
    kept
}

fn append_frame(file: &mut Vec<u8>, number: u64, kind: u8, content: &[u8]) {
    // Only a payload of 4 GiB has no frame.
    file.extend(frame::encode(number, &[&[kind], content].concat()).unwrap_or_default());
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_default()
}
