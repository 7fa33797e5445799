//! Finds an interrupted checkpoint whose WAL has lost its header.
//!
//! SQLite then uses the file alone. That is harmless after a finished checkpoint, and also happens
//! without damage, if the write of a new header fails halfway. So only the pages can tell.
//! Nothing is found if the second frame is lost too, or if the checkpoint was in the first commit.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufReader, Seek as _, SeekFrom},
    path::Path,
};

use super::{Checksum, fill, number_at, wal_path};
use crate::file::header::Mark;

/// Whether the file at `path` has the mark of a commit in its WAL, but not all pages of that commit.
pub(super) fn has_partial_commit(path: &Path) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let mut header = [0; 100];
    if !fill(&mut file, &mut header)? || Mark::from_page(&header).is_cleared() {
        return Ok(false);
    }
    let page_size = match u16::from_be_bytes([header[16], header[17]]) {
        1 => 65536,
        size => usize::from(size),
    };
    if page_size < 512 {
        return Ok(false);
    }

    // The first frame shares a block with the header, so the second supplies the salts and the sum.
    let mut wal = BufReader::with_capacity(1 << 20, File::open(wal_path(path))?);
    let mut frame = vec![0; 24 + page_size];
    if !(fill(&mut wal, &mut [0; 32])?
        && fill(&mut wal, &mut frame)?
        && fill(&mut wal, &mut frame)?)
    {
        return Ok(false);
    }
    let salts = frame[8..16].to_vec();
    let sums = [number_at(&frame, 16), number_at(&frame, 20)];
    let mut sum = Checksum { big_endian: cfg!(target_endian = "big"), sums };

    let mut differing = BTreeSet::new();
    let mut stored = vec![0; page_size];
    let mut has_mark_of_file = false;
    let mut is_partial = false;
    while fill(&mut wal, &mut frame)? && frame[8..16] == salts {
        let (head, page) = frame.split_at(24);
        let number = number_at(head, 0);
        let pages_after_commit = number_at(head, 4);
        sum.add(&head[..8]);
        sum.add(page);
        if number == 0 || !sum.matches_at(head, 16) {
            break;
        }

        file.seek(SeekFrom::Start(u64::from(number - 1) * page_size as u64))?;
        if fill(&mut file, &mut stored)? && stored == page {
            differing.remove(&number);
        } else {
            differing.insert(number);
        }
        if number == 1 {
            has_mark_of_file = Mark::from_page(page) == Mark::from_page(&header);
        }

        // The commits of other programs keep the mark, so several commits can have that of the file.
        if pages_after_commit != 0 && has_mark_of_file {
            is_partial = differing.first().is_some_and(|first| *first <= pages_after_commit);
            if !is_partial {
                break;
            }
        }
    }
    Ok(is_partial)
}
