//! The content of a page entry: the pages of one transaction that an application committed on a mount.
//!
//! The pages are one run of records in ascending order, which travels unchanged from the mount into the log:
//!
//! ```text
//! 4 bytes     the page number, big-endian
//! 8 bytes     the checksum of the page that is replaced (`Sums`), big-endian; ignored for new and free pages
//! page size   the new content
//! ```

use bytes::Bytes;

/// The pages of one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageCommit {
    /// A random ID, by which a resent commit is recognized.
    pub id: u64,
    /// The commit takes effect only as the entry after this index.
    pub base: u64,
    /// The number of pages in the database after the commit.
    pub page_count: u32,
    /// The encoded [`PageRecord`]s.
    pub records: Bytes,
}

/// One page of a [`PageCommit`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRecord<'a> {
    /// The page number, from 1.
    pub number: u32,
    /// The checksum of the page's previous content.
    pub before: u64,
    /// The new content.
    pub data: &'a [u8],
}

impl PageRecord<'_> {
    /// The length of a record without its page.
    pub const HEADER_BYTES: usize = 12;

    /// Appends the encoded record.
    pub fn append_to(&self, records: &mut Vec<u8>) {
        records.extend_from_slice(&self.number.to_be_bytes());
        records.extend_from_slice(&self.before.to_be_bytes());
        records.extend_from_slice(self.data);
    }
}

impl PageCommit {
    /// Decodes the complete records.
    pub(crate) fn pages(&self, page_size: u32) -> impl Iterator<Item = PageRecord<'_>> {
        let records = self.records.chunks_exact(PageRecord::HEADER_BYTES + page_size as usize);
        records.filter_map(|record| {
            let (number, rest) = record.split_first_chunk()?;
            let (before, data) = rest.split_first_chunk()?;
            let number = u32::from_be_bytes(*number);
            Some(PageRecord { number, before: u64::from_be_bytes(*before), data })
        })
    }
}
