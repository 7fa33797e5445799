//! The ID of a write, such as `5012.3`.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// Identifies a write on all nodes. IDs are ordered as the writes were applied.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, prost::Message)]
#[serde(into = "String", try_from = "String")]
pub struct WriteId {
    /// The index of the log entry.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The position in the entry, from 1.
    #[prost(uint64, tag = "2")]
    pub position: u64,
}

impl WriteId {
    /// The ID of a request of an entry, where the first request has the number 0.
    pub fn of_request(index: u64, number: usize) -> Self {
        Self { index, position: number as u64 + 1 }
    }

    /// Lists IDs as a command line does.
    pub fn list<'a>(ids: impl IntoIterator<Item = &'a Self>) -> String {
        ids.into_iter().map(Self::to_string).collect::<Vec<_>>().join(" ")
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.index, self.position)
    }
}

impl FromStr for WriteId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let positive = |digits: &str| digits.parse().ok().filter(|number| *number > 0);
        let id = text.split_once('.').and_then(|(index, position)| {
            Some(Self { index: positive(index)?, position: positive(position)? })
        });
        id.ok_or("the ID of a write looks like 5012.3; rqctl history lists the IDs")
    }
}

impl From<WriteId> for String {
    fn from(id: WriteId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for WriteId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}
