//! The pages of a database that may be shrunk, as one transaction sees them.

use thiserror::Error;

use super::omission::ShrinkRule;
use crate::file::{checksum::big_endian, sums::lock_page};

/// The offset in page 1 of the number of reserved bytes in each page.
const RESERVED_BYTES: usize = 20;
/// The offset in page 1 of the first trunk of the free list.
pub(super) const FIRST_TRUNK: usize = 32;
/// The offset in page 1 of the number of free pages.
pub(super) const FREE_COUNT: usize = 36;
/// The offset in page 1 of a number that is not 0 with `auto_vacuum`.
const LARGEST_ROOT: usize = 52;

/// Why a database is not shrunk.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ShrinkRefusal {
    /// The file has a feature, named here, that moving pages would corrupt.
    #[error(
        "the database uses {0}, so its pages cannot be moved. A restore converts the file: run \
         rqctl backup create, and then rqctl restore run with that backup"
    )]
    Format(&'static str),
    /// The pages are inconsistent, as described here.
    #[error(
        "the database is damaged, and moving its pages could lose data: {0}. See rqctl runbook \
         damaged-file"
    )]
    Damaged(String),
    /// A step would have had the wrong effect that is described here.
    #[error(
        "a step of the shrink failed its check, and was rolled back: {0}. Run PRAGMA \
         integrity_check; if that finds nothing, report this as a bug"
    )]
    FailedCheck(String),
}

/// The error for inconsistent pages.
pub(super) fn damaged<E: From<ShrinkRefusal>>(description: String) -> E {
    ShrinkRefusal::Damaged(description).into()
}

/// Reads the pages of one transaction. `E` is the error of the source.
pub(crate) struct Pages<'a, E> {
    source: &'a mut dyn FnMut(u32) -> Result<Vec<u8>, E>,
    /// The content of page 1.
    pub(super) first: Vec<u8>,
    /// The number of pages.
    pub(super) count: u32,
    /// The page size in bytes.
    pub(super) size: u32,
    /// How many pages were read.
    pub(super) reads: u32,
}

impl<'a, E: From<ShrinkRefusal>> Pages<'a, E> {
    /// Reads the header of a database of `count` pages.
    ///
    /// # Errors
    /// The source fails, or the database has a format that cannot be shrunk.
    pub(crate) fn open(
        count: u32,
        size: u32,
        source: &'a mut dyn FnMut(u32) -> Result<Vec<u8>, E>,
    ) -> Result<Self, E> {
        let mut pages = Self { source, first: Vec::new(), count, size, reads: 0 };
        pages.first = pages.read(1)?;
        if ShrinkRule::RefuseFormat.is_omitted() {
            return Ok(pages);
        }
        if pages.header(LARGEST_ROOT) != 0 {
            return Err(ShrinkRefusal::Format("auto_vacuum").into());
        }
        if pages.first[RESERVED_BYTES] != 0 {
            return Err(ShrinkRefusal::Format("reserved bytes in each page").into());
        }
        Ok(pages)
    }

    /// Reads a page. The result has the page size.
    pub(super) fn read(&mut self, page: u32) -> Result<Vec<u8>, E> {
        self.reads += 1;
        let data = if self.exists(page) { (self.source)(page)? } else { Vec::new() };
        if data.len() != self.size as usize {
            return Err(damaged(format!("page {page} is referenced, but does not exist")));
        }
        Ok(data)
    }

    /// Whether a page with this number can hold data.
    pub(super) fn exists(&self, page: u32) -> bool {
        (1..=self.count).contains(&page) && page != self.lock_page()
    }

    /// The number at an offset of the database header.
    pub(super) fn header(&self, offset: usize) -> u32 {
        big_endian(&self.first, offset)
    }

    pub(super) fn lock_page(&self) -> u32 {
        lock_page(self.size)
    }

    /// The number of pages that the file would have without its free pages.
    pub(super) fn bound(&self) -> u32 {
        let lock_page = self.lock_page();
        let unused = self.header(FREE_COUNT).saturating_add(u32::from(self.count > lock_page));
        let used = self.count.saturating_sub(unused);
        used + u32::from(used >= lock_page)
    }
}

/// Writes a big-endian number into a page.
pub(super) fn put_number(data: &mut [u8], offset: usize, number: u32) {
    data[offset..offset + 4].copy_from_slice(&number.to_be_bytes());
}
