//! Reads the history for this node's searches, and for those of other members.

use std::io;

use bytes::Bytes;
use prost::Message as _;
use rq_history::{Chunk, Filter, Page, SegmentSummary, Write, WriteId};
use rq_sync::lock;

use super::{
    History,
    format::{Frame, damaged, read_range},
};

/// Requests the page at one end of a range of entries.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PageQuery {
    #[prost(uint64, tag = "1")]
    pub(crate) first: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) last: u64,
    /// Whether the page ends at `last`, instead of beginning at `first`.
    #[prost(bool, tag = "3")]
    pub(crate) is_backward: bool,
    #[prost(message, required, tag = "4")]
    pub(crate) filter: Filter,
}

/// Requests changes of a large write from the member that has listed their chunk.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct ChunkQuery {
    #[prost(message, required, tag = "1")]
    pub(crate) write: WriteId,
    #[prost(message, required, tag = "2")]
    pub(crate) chunk: Chunk,
}

impl PageQuery {
    /// The entry that the page must include.
    pub(crate) fn start(&self) -> u64 {
        if self.is_backward { self.last } else { self.first }
    }

    fn gap(&self, first: u64, last: u64) -> Page {
        Page::gap(first.max(self.first), last.min(self.last))
    }
}

impl History {
    /// Searches at most one segment. Whatever cannot be read is a gap.
    pub(crate) fn page(&self, query: &PageQuery) -> Page {
        let state = lock(&self.state);
        if query.start() > state.applied {
            return query.gap(state.applied + 1, u64::MAX);
        }
        let end = state.end_of(query.start());
        let Some((&first, _)) = state.segments.range(..=query.start()).next_back() else {
            return query.gap(0, end);
        };
        drop(state);
        self.search_segment(first, end, query).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                self.warn(&error);
            }
            query.gap(first, end)
        })
    }

    pub(crate) fn chunk(&self, ChunkQuery { write, chunk }: ChunkQuery) -> io::Result<Bytes> {
        let path = self.path(write, "rows");
        let content =
            self.files.open(&path).and_then(|file| Frame::read(&*file, chunk.start)?.decompress());
        let mut changes = content.inspect_err(|error| {
            if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) {
                // The write is a gap from now on, so that searches use another member.
                lock(&self.state).large_writes.entry(write).and_modify(|length| *length = 0);
            }
        })?;
        changes.truncate(usize::try_from(chunk.length).unwrap_or(usize::MAX));
        Ok(changes)
    }

    fn search_segment(&self, first: u64, end: u64, query: &PageQuery) -> io::Result<Page> {
        // A journal is removed only after its sealed file is complete.
        let journal = match self.files.open(&self.path(first, "journal")) {
            Ok(file) => read_range(&*file, 0, u64::MAX)?,
            Err(_) => {
                let file = self.files.open(&self.path(first, "segment"))?;
                let header = Frame::read(&*file, 0)?;
                let summary = SegmentSummary::decode(header.payload.clone())?;
                let is_within = query.first <= first
                    && (query.start()..=end.min(query.last)).contains(&summary.page.last);
                if is_within && !summary.may_match(&query.filter) {
                    return Ok(summary.page);
                }
                Frame::read(&*file, header.encoded_length() as u64)?.decompress()?
            }
        };
        let entries = self.valid_entries(journal, first, end);
        let next = first + entries.len() as u64;
        if query.start() >= next {
            return Ok(query.gap(next, end));
        }
        let range = query.first.max(first)..=query.last.min(next - 1);
        let mut page = Page { first: *range.start(), last: *range.end(), ..Page::default() };
        for write in
            entries.iter().filter(|entry| range.contains(&entry.number)).flat_map(Frame::writes)
        {
            page.add(write.map_err(|_| damaged())?, &query.filter);
        }
        Ok(page)
    }

    /// The frames of a journal up to the first that is damaged, or whose rows a power cut has lost.
    pub(super) fn valid_entries(&self, mut journal: Bytes, first: u64, end: u64) -> Vec<Frame> {
        let mut entries: Vec<_> = (first..=end)
            .map_while(|index| Frame::decode(&mut journal).filter(|frame| frame.number == index))
            .collect();
        let has_rows = |write: Write| {
            write.chunks.last().is_none_or(|chunk| {
                lock(&self.state).large_writes.get(&write.id) >= Some(&chunk.end)
            })
        };
        entries.pop_if(|entry| !entry.writes().all(|write| write.is_ok_and(has_rows)));
        entries
    }
}
