//! Finds the write that completes a transaction's commit frame.
//!
//! Older versions of SQLite write a frame's header before its page, and newer ones after it. The first frame of a
//! transaction shows which. Later writes cannot: a page may be overwritten in place, and its frame be reused after a
//! rollback to a savepoint. Any other pattern is rejected, because a commit that goes unnoticed would be lost.

/// The length of the WAL's own header.
const WAL_HEADER_BYTES: u64 = 32;
/// The length of a frame's header.
pub(crate) const FRAME_HEADER_BYTES: usize = 24;

/// The offset and the header of a commit frame, which is kept out of the WAL until the cluster has the commit.
pub(super) type CommitHeader = (u64, [u8; FRAME_HEADER_BYTES]);

/// What a transaction has written to the WAL.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct FrameTracker {
    /// Whether the application writes pages before their headers; `None` before its first frame.
    is_page_first: Option<bool>,
    /// The offset of the last frame whose header was written.
    last_frame: u64,
    /// The end of the previous write.
    last_end: u64,
    commit: Option<CommitHeader>,
}

/// The meaning of one write.
#[derive(Debug, Default)]
pub(super) struct FrameWrite {
    /// The commit frame, if this write completes it.
    pub(super) commit: Option<CommitHeader>,
}

impl FrameTracker {
    /// Whether the header of a commit frame was written at this offset.
    pub(super) fn is_commit_frame(&self, offset: u64) -> bool {
        self.commit.is_some_and(|(frame, _)| frame == offset)
    }

    /// Records a write. Returns `None` if no known version of SQLite would make this write.
    pub(super) fn record(
        &mut self,
        offset: u64,
        data: &[u8],
        frame_bytes: u64,
    ) -> Option<FrameWrite> {
        let end = offset + data.len() as u64;
        if end <= WAL_HEADER_BYTES {
            return Some(FrameWrite::default());
        }
        let frame = offset - offset.checked_sub(WAL_HEADER_BYTES)? % frame_bytes;
        let frame_end = frame + frame_bytes;
        let previous_end = std::mem::replace(&mut self.last_end, end);
        let is_page_first = *self.is_page_first.get_or_insert(offset > frame);
        if end > frame_end || (self.commit.is_some() && offset != previous_end) {
            return None;
        }
        if offset > frame {
            let is_page = offset >= frame + FRAME_HEADER_BYTES as u64;
            let commit = self.commit.filter(|_| end == frame_end);
            return (is_page && (is_page_first || frame <= self.last_frame))
                .then_some(FrameWrite { commit });
        }
        let header = *data.first_chunk::<FRAME_HEADER_BYTES>()?;
        self.last_frame = frame;
        if header[4..8] == [0; 4] {
            return Some(FrameWrite::default());
        }
        self.commit = Some((frame, header));
        let is_complete = end == frame_end || (is_page_first && previous_end == frame_end);
        (is_complete || !is_page_first)
            .then_some(FrameWrite { commit: self.commit.filter(|_| is_complete) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each write is a kind and a frame number: a header, a commit header, a page, a whole commit frame, or two frames.
    /// The result has `.` for an accepted write, `C` for the commit point and `!` for a rejected write.
    fn run(writes: &str) -> String {
        let mut tracker = FrameTracker::default();
        let outcome = |write: &str| {
            let (kind, frame) = write.split_at(1);
            let (start, data) = match kind {
                "h" => (0, vec![0; 24]),
                "c" => (0, vec![1; 24]),
                "p" => (24, vec![1; 512]),
                "w" => (0, vec![1; 536]),
                _ => (0, vec![1; 1072]),
            };
            match tracker.record(32 + frame.parse::<u64>().unwrap() * 536 + start, &data, 536) {
                Some(FrameWrite { commit: Some(_), .. }) => 'C',
                Some(_) => '.',
                None => '!',
            }
        };
        writes.split(' ').map(outcome).collect()
    }

    #[test]
    fn the_commit_point_is_found_in_either_order() {
        for (writes, expected) in [
            ("c3 p3", ".C"),
            ("p3 c3", ".C"),
            ("w3", "C"),
            ("h0 p0 h1 p1 p0 c2 p2", "......C"),
            ("p0 h0 p1 h1 p0 p2 c2", "......C"),
            // An overwritten page whose frame is reused after a rollback to a savepoint.
            ("h0 p0 p0 c0 p0", "....C"),
            ("p0 h0 p0 p0 c0", "....C"),
        ] {
            assert_eq!(run(writes), expected, "{writes}");
        }
    }

    #[test]
    fn unknown_patterns_are_rejected() {
        for (writes, expected) in
            [("h0 p0 p1", "..!"), ("p0 h0 c1", "..!"), ("h0 c1 p0", "..!"), ("t0", "!")]
        {
            assert_eq!(run(writes), expected, "{writes}");
        }
    }
}
