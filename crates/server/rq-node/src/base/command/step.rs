//! The steps in which a database file is loaded, and their encoding.

use bytes::Bytes;

/// The leader's error for a step of an unknown load.
pub(crate) const NO_SUCH_LOAD: &str = "what was being loaded was given up: begin it again";
/// The error if the mark that a client has sent is no longer current.
pub(crate) const STALE_MARK: &str = "nothing was loaded, because the write freeze was interrupted, for example by a \
    failover, and the kept data may be incomplete; run the command again";

/// A step of one load.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ReplacementStep {
    /// A random number that the steps of one file share.
    pub(crate) load: u64,
    /// The action of this step.
    pub(crate) part: Part,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Part {
    /// Requests the leader's change mark and, unless the load is 0, a [hold](crate::serving::write::holds) on writes. Never
    /// appended to the log.
    ChangeMark,
    /// Begins an empty file.
    Begin,
    /// Writes a chunk to the file.
    Bytes {
        /// The offset in the file, in bytes.
        offset: u64,
        /// The content of the chunk.
        bytes: Bytes,
    },
    /// Replaces the database with the file.
    Commit {
        /// The file's length, in bytes.
        length: u64,
        /// The file's [checksum](super::checksum); older programs send none.
        sum: Option<u64>,
    },
    /// Removes the file.
    Abort,
}

impl ReplacementStep {
    pub(crate) fn new(load: u64, part: Part) -> Self {
        Self { load, part }
    }

    /// A step that changes nothing, and keeps an idle load from being aborted.
    pub(crate) fn keep_alive(load: u64) -> Self {
        Self::new(load, Part::Bytes { offset: 0, bytes: Bytes::new() })
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StepMessage {
    #[prost(fixed64, tag = "1")]
    load: u64,
    #[prost(uint32, tag = "2")]
    kind: u32,
    /// The offset of a chunk, or the length of the file.
    #[prost(uint64, tag = "3")]
    place: u64,
    #[prost(bytes = "bytes", tag = "4")]
    bytes: Bytes,
    #[prost(fixed64, optional, tag = "5")]
    sum: Option<u64>,
}

const CHANGE_MARK: u32 = 1;
const BEGIN: u32 = 2;
const BYTES: u32 = 3;
const COMMIT: u32 = 4;
const ABORT: u32 = 5;

impl From<ReplacementStep> for StepMessage {
    fn from(ReplacementStep { load, part }: ReplacementStep) -> Self {
        let sum = if let Part::Commit { sum, .. } = part { sum } else { None };
        let (kind, place, bytes) = match part {
            Part::ChangeMark => (CHANGE_MARK, 0, Bytes::new()),
            Part::Begin => (BEGIN, 0, Bytes::new()),
            Part::Bytes { offset, bytes } => (BYTES, offset, bytes),
            Part::Commit { length, .. } => (COMMIT, length, Bytes::new()),
            Part::Abort => (ABORT, 0, Bytes::new()),
        };
        Self { load, kind, place, bytes, sum }
    }
}

impl TryFrom<StepMessage> for ReplacementStep {
    type Error = String;

    fn try_from(message: StepMessage) -> Result<Self, String> {
        let StepMessage { load, kind, place, bytes, sum } = message;
        let part = match kind {
            CHANGE_MARK => Part::ChangeMark,
            BEGIN => Part::Begin,
            BYTES => Part::Bytes { offset: place, bytes },
            COMMIT => Part::Commit { length: place, sum },
            ABORT => Part::Abort,
            _ => return Err(format!("a step of kind {kind}")),
        };
        Ok(Self { load, part })
    }
}
