//! Supplies change records to a leader that lacks them. A member that received a snapshot has no records for the
//! entries in it.

use std::io;

use bytes::Bytes;
use rq_sync::lock;

use super::{
    Changes, Recorded, record,
    store::{NextRecord, Store},
};
use crate::Error;

/// An excerpt ends with the record that takes it beyond this many bytes.
const BYTES_MAX: usize = 1 << 20;

/// The range of CDC records that a leader requests from another member.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Wanted {
    /// The records begin after this entry.
    #[prost(uint64, tag = "1")]
    pub after: u64,
    /// The records end with this entry at the latest.
    #[prost(uint64, tag = "2")]
    pub upto: u64,
}

/// The result of fetching change records from the other members.
#[derive(Debug)]
pub enum FetchOutcome {
    /// A member has the first of the requested records.
    Entries {
        /// The entries that changed rows.
        entries: Vec<Recorded>,
        /// The records are complete up to this entry.
        reaches: u64,
    },
    /// No member that responded has the first record.
    Missing {
        /// A member may have the records after this entry.
        upto: u64,
        /// Why a member did not respond.
        failure: Option<Error>,
    },
}

/// A contiguous prefix of the requested CDC records.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Excerpt {
    /// The records are complete up to this entry.
    #[prost(uint64, tag = "1")]
    pub(crate) reaches: u64,
    #[prost(message, repeated, tag = "2")]
    records: Vec<Record>,
    /// If a gap follows, its last entry.
    #[prost(uint64, optional, tag = "3")]
    pub(crate) gap_upto: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(bytes = "bytes", tag = "2")]
    payload: Bytes,
}

impl Excerpt {
    /// Decodes the excerpt's records; `None` if one is damaged.
    pub(crate) fn entries(&self) -> Option<Vec<Recorded>> {
        self.records.iter().map(|it| record::decode(it.index, &it.payload).ok()).collect()
    }
}

impl Changes {
    /// Reads the wanted records, up to the first gap.
    pub(crate) fn excerpt(&self, wanted: Wanted) -> io::Result<Excerpt> {
        let state = lock(&self.state);
        let (view, recorded) = (state.store.as_ref().map(Store::view), state.recorded);
        drop(state);
        let mut excerpt = Excerpt { reaches: wanted.after, ..Excerpt::default() };
        let (view, mut place, mut bytes) = (view.unwrap_or_default(), None, 0);
        while bytes < BYTES_MAX {
            let (index, payload) = match view.next(excerpt.reaches, &mut place)? {
                NextRecord::Record(index, payload)
                    if matches!(record::decode(index, &payload), Ok(Recorded::Entry { .. })) =>
                {
                    (index, payload)
                }
                NextRecord::Record(index, _)
                | NextRecord::Removed(index)
                | NextRecord::Damaged(index) => {
                    excerpt.gap_upto = Some(index);
                    break;
                }
                NextRecord::End => {
                    excerpt.reaches =
                        recorded.map_or(0, |last| last.min(wanted.upto)).max(excerpt.reaches);
                    break;
                }
            };
            excerpt.reaches = index.min(wanted.upto);
            if index > wanted.upto {
                break;
            }
            bytes += payload.len();
            excerpt.records.push(Record { index, payload: payload.into() });
        }
        Ok(excerpt)
    }
}
