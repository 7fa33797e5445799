//! Lets SQLite read a point straight from the archive. Only the indexes of its files are fetched in advance.

use std::{
    collections::VecDeque,
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use rq_sqlite::{PageSource, Readers};
use rq_sync::lock;

use crate::{
    Archive, At, Catalog, Error, File, Point,
    download::in_parallel,
    ltx::{Header, read::IndexEntry},
};

/// Bytes of neighbouring pages that are fetched together.
const BLOCK_BYTES: u32 = 256 << 10;
/// The capacity of the block cache.
const BLOCKS_KEPT: usize = 256;

/// The pages of a point.
pub(crate) struct PointView {
    archive: Archive,
    header: Header,
    /// The files and their indexes, the oldest first.
    files: Vec<(File, Arc<[IndexEntry]>)>,
    /// An LRU cache of blocks, keyed by file and offset, most recently used first.
    blocks: Mutex<VecDeque<((usize, u64), Bytes)>>,
}

impl Catalog {
    /// Opens a point for queries. Memory: 16 bytes for each page of its files, and 64 MiB of pages.
    pub fn view(&mut self, at: At, scratch: &Path) -> Result<(Point, Readers), Error> {
        let (point, view) = self.pages_at(at)?;
        Ok((point, Readers::of_pages(Arc::new(view), scratch)?))
    }

    /// Fetches the indexes of the files of a point.
    pub(crate) fn pages_at(&mut self, at: At) -> Result<(Point, PointView), Error> {
        let known = std::mem::take(&mut self.indexes);
        let (point, view) = self.skipping_damaged(|this| {
            let (plan, archive) = (this.try_plan(at)?, this.archive.clone());
            let header = archive.header(plan.files.last().ok_or(Error::Empty)?)?;
            let index = |file: &File| match known.get(&file.name) {
                Some(index) => Ok((file.clone(), Arc::clone(index))),
                None => Ok((file.clone(), archive.index(file)?.into())),
            };
            let files = in_parallel(&plan.files, index)?;
            Ok((plan.point, PointView { archive, header, files, blocks: Mutex::default() }))
        })?;
        self.indexes =
            view.files.iter().map(|(file, index)| (file.name.clone(), Arc::clone(index))).collect();
        Ok((point, view))
    }
}

impl PointView {
    pub(crate) fn fetch(&self, number: u32) -> Result<Vec<u8>, Error> {
        let newest = self.files.iter().enumerate().rev().find_map(|(which, (_, entries))| {
            Some((which, entries.binary_search_by_key(&number, |entry| entry.page).ok()?))
        });
        // A page that SQLite never wrote may be in no file.
        let Some((which, at)) = newest else { return Ok(vec![0; self.header.page_size as usize]) };
        let (file, entries) = &self.files[which];
        let count = (BLOCK_BYTES / self.header.page_size) as usize;
        let neighbours = entries.chunks(count).nth(at / count).expect("the page is among them");
        let (first, last, entry) = (neighbours[0], neighbours[neighbours.len() - 1], entries[at]);
        let key = (which, first.offset);
        let kept = lock(&self.blocks)
            .iter()
            .find(|(kept, _)| *kept == key)
            .map(|(_, block)| block.clone());
        let end = last.offset + u64::from(last.length);
        let block = kept.map_or_else(|| self.archive.content(file)?.read(first.offset..end), Ok)?;
        let mut blocks = lock(&self.blocks);
        if blocks.front().is_none_or(|(front, _)| *front != key) {
            blocks.retain(|(kept, _)| *kept != key);
            blocks.push_front((key, block.clone()));
            blocks.truncate(BLOCKS_KEPT);
        }
        drop(blocks);
        let start = usize::try_from(entry.offset - first.offset).expect("it is within the block");
        entry.decompress(file, self.header, block.slice(start..start + entry.length as usize))
    }
}

impl PageSource for PointView {
    fn shape(&self) -> (u32, u32) {
        (self.header.page_size, self.header.page_count)
    }

    fn page(&self, number: u32) -> io::Result<Vec<u8>> {
        let mut page = self.fetch(number).map_err(|error| {
            let lacks_a_file = |now: Catalog| self.files.iter().any(|(file, _)| now.files.iter().all(|it| it.name != file.name));
            let may_be_missing = match &error { Error::Store(error) => error.is_missing(), other => matches!(other, Error::Damaged { .. }) };
            if may_be_missing && self.archive.catalog().is_ok_and(lacks_a_file) {
                tracing::warn!(
                    component = "archive",
                    "the restore point being read was pruned from {}: choose another, and keep it with rqctl archive hold",
                    self.archive
                );
            } else {
                tracing::warn!(component = "archive", "{}: {error}", self.archive);
            }
            io::Error::other(error)
        })?;
        if number == 1 {
            // The file has no WAL.
            page[18..20].fill(1);
        }
        Ok(page)
    }
}
