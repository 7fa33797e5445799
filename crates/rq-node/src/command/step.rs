//! The steps in which a database file is loaded, and their encoding.

use bytes::Bytes;

/// What the leader answers to a step of a load it does not know.
pub(crate) const NO_SUCH_LOAD: &str = "what was being loaded was given up: begin it again";
/// What it answers if somebody has written since the copy was made.
pub(crate) const CHANGED: &str =
    "the database was changed while the text was run on a copy of it: load it again";

/// A step of one load.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Step {
    /// A random number that the steps of one file share.
    pub(crate) load: u64,
    /// What is done.
    pub(crate) part: Part,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Part {
    /// Asks the leader what it has written so far, and to [hold](crate::write::holds) writes unless the load is 0. Never in the log.
    Look,
    /// Begins an empty file.
    Begin,
    /// Writes into it.
    Bytes {
        /// Where, in bytes.
        offset: u64,
        /// What.
        bytes: Bytes,
    },
    /// Puts the file in the place of the database.
    Commit {
        /// Its length, in bytes.
        length: u64,
        /// Its [sum](super::sum); an older program names none.
        sum: Option<u64>,
    },
    /// Removes it.
    Abort,
}

impl Step {
    pub(crate) fn new(load: u64, part: Part) -> Self {
        Self { load, part }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StepMessage {
    #[prost(fixed64, tag = "1")]
    load: u64,
    #[prost(uint32, tag = "2")]
    kind: u32,
    /// The offset of a piece, or the length of the whole.
    #[prost(uint64, tag = "3")]
    place: u64,
    #[prost(bytes = "bytes", tag = "4")]
    bytes: Bytes,
    #[prost(fixed64, optional, tag = "5")]
    sum: Option<u64>,
}

const LOOK: u32 = 1;
const BEGIN: u32 = 2;
const BYTES: u32 = 3;
const COMMIT: u32 = 4;
const ABORT: u32 = 5;

impl From<Step> for StepMessage {
    fn from(Step { load, part }: Step) -> Self {
        let sum = if let Part::Commit { sum, .. } = part { sum } else { None };
        let (kind, place, bytes) = match part {
            Part::Look => (LOOK, 0, Bytes::new()),
            Part::Begin => (BEGIN, 0, Bytes::new()),
            Part::Bytes { offset, bytes } => (BYTES, offset, bytes),
            Part::Commit { length, .. } => (COMMIT, length, Bytes::new()),
            Part::Abort => (ABORT, 0, Bytes::new()),
        };
        Self { load, kind, place, bytes, sum }
    }
}

impl TryFrom<StepMessage> for Step {
    type Error = String;

    fn try_from(message: StepMessage) -> Result<Self, String> {
        let StepMessage { load, kind, place, bytes, sum } = message;
        let part = match kind {
            LOOK => Part::Look,
            BEGIN => Part::Begin,
            BYTES => Part::Bytes { offset: place, bytes },
            COMMIT => Part::Commit { length: place, sum },
            ABORT => Part::Abort,
            _ => return Err(format!("a step of kind {kind}")),
        };
        Ok(Self { load, part })
    }
}
