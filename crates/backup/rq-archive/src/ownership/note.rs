//! `rq/alive.json`: the last message between the owner of an archive and its contenders.
//!
//! The file is separate from the head, so that a challenge does not disturb the writer's compare-and-swap.

use jiff::Timestamp;
use rq_blob::Version;
use serde::{Deserialize, Serialize};

use crate::{Archive, Error};

pub(crate) const NOTE: &str = "rq/alive.json";

/// The content of [`NOTE`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(untagged)]
pub(crate) enum Note {
    Message(Message),
    Heartbeat(Heartbeat),
}

/// A challenge, an answer or a stop.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) kind: MessageKind,
    pub(crate) author: Author,
    /// Every message repeats the mark of the one that it replaces.
    pub(crate) mark: Option<RivalMark>,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MessageKind {
    /// Asks this owner whether it runs. The challenge of a release causes no mark.
    Challenge { owner: String, is_release: bool },
    /// The owner runs.
    Answer,
    /// The owner's only node has ended its uploads. It holds while the head has this time of claim.
    Stop { claimed: Timestamp },
}

/// The process that has written a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Author {
    /// Its cluster, as the head would name it; `None` for a tool, or before the cluster has formed.
    pub(crate) cluster: Option<String>,
    pub(crate) host: String,
    /// When it started.
    pub(crate) process: Timestamp,
}

/// Records that an owner has answered another cluster. A rival without a disk cannot remember that itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RivalMark {
    /// The owner for which the mark holds.
    pub(crate) owner: String,
    /// The host of the rival.
    pub(crate) host: String,
}

/// What an owner of release 0.12.0 writes at an interval. It never answers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    /// The time of claim in the head. A later claim voids `stopped`.
    pub(crate) claimed: Timestamp,
    /// Makes each heartbeat differ.
    pub(crate) time: Timestamp,
    /// Whether the cluster's only node has shut down.
    pub(crate) stopped: bool,
    /// Whether the sender is the process that last claimed the archive, and not another voter.
    pub(crate) is_writer: bool,
}

impl Note {
    /// Decodes the file. A damaged one counts as missing, and the next message replaces it.
    pub(crate) fn decode(stored: Option<&Version>) -> Option<Self> {
        serde_json::from_slice(&stored?.content).ok()
    }
}

impl Archive {
    /// Replaces the note, if it is unchanged since `before`.
    pub(crate) fn send(
        &self,
        before: Option<&Version>,
        message: &Message,
    ) -> Result<Version, Error> {
        #[derive(Serialize)]
        struct Unique<'a> {
            #[serde(flatten)]
            message: &'a Message,
            /// Makes a repeated message differ. It is never compared with a clock.
            time: Timestamp,
        }
        self.swap(NOTE, before, &Unique { message, time: Timestamp::now() })
    }

    /// The message that has a mark for this owner, and the version of its file.
    pub(crate) fn marked_message(&self, owner: &str) -> Result<Option<(Message, Version)>, Error> {
        let Some(stored) = self.store.get(NOTE)? else { return Ok(None) };
        let Some(Note::Message(message)) = Note::decode(Some(&stored)) else { return Ok(None) };
        let is_marked = message.mark.as_ref().is_some_and(|mark| mark.owner == owner);
        Ok(is_marked.then_some((message, stored)))
    }
}
