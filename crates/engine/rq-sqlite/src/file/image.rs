//! Computes checksums of all pages of a database, as of one transaction, for tests that compare nodes.
//!
//! Two nodes that applied the same entries hold equal images. The comparison ignores what does not affect the data: the
//! change counter and the version numbers in the header (bytes 24–27 and 92–99 of page 1), and the content of free
//! pages, which counts as zeros, because a page that was spilled and rolled back keeps the spilled content.

use std::collections::HashSet;

use rusqlite::Connection;

use crate::{
    entry::EntryId,
    error::SqliteError,
    file::checksum::{big_endian, checksum_of_page, page_checksum},
    file::metadata::Metadata,
    file::state,
};

/// The offset in page 1 of the first freelist trunk page number.
const FIRST_TRUNK: usize = 32;

/// The page checksums of a database as of one entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    /// The last entry whose effects the image holds.
    pub applied: Option<EntryId>,
    /// The checksum of each page, starting with page 1.
    pub pages: Vec<u128>,
}

impl Image {
    /// The checksum of the whole database.
    pub fn checksum(&self) -> u128 {
        self.pages.iter().fold(0, |sum, page| sum.wrapping_add(*page))
    }

    /// The numbers (from 1) of the pages that differ, or that only one of the images has.
    pub fn differing_pages(&self, other: &Self) -> Vec<usize> {
        let longest = self.pages.len().max(other.pages.len());
        (1..=longest).filter(|page| self.pages.get(page - 1) != other.pages.get(page - 1)).collect()
    }
}

pub(crate) fn read_image(
    connection: &Connection,
    metadata: &Metadata,
) -> Result<Image, SqliteError> {
    let transaction = connection.unchecked_transaction()?;
    let applied = state::read(&transaction, metadata)?.and_then(|state| state.applied);
    let free = free_pages(&transaction)?;
    let mut pages = Vec::new();
    {
        let mut statement = transaction.prepare("SELECT pgno, data FROM sqlite_dbpage")?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            let number: u32 = row.get(0)?;
            let data = row.get_ref(1)?.as_blob().map_err(rusqlite::Error::from)?;
            pages.push(if free.contains(&number) {
                page_checksum(number, &vec![0; data.len()])
            } else {
                checksum_of_page(number, data)
            });
        }
    }
    transaction.finish()?;
    Ok(Image { applied, pages })
}

/// The numbers of all pages on the free list, trunk pages included.
fn free_pages(connection: &Connection) -> Result<HashSet<u32>, SqliteError> {
    let mut free = HashSet::new();
    let mut statement = connection.prepare("SELECT data FROM sqlite_dbpage WHERE pgno = ?1")?;
    let mut page = |number: u32| statement.query_row([number], |row| row.get::<_, Vec<u8>>(0));
    let mut trunk = big_endian(&page(1)?, FIRST_TRUNK);
    // Stop if a corrupt freelist contains a cycle.
    while trunk != 0 && free.insert(trunk) {
        let data = page(trunk)?;
        let leaves = usize::try_from(big_endian(&data, 4)).unwrap_or_default();
        let slot_count = data.len() / 4;
        free.extend(
            (2..slot_count.min(leaves.saturating_add(2))).map(|slot| big_endian(&data, slot * 4)),
        );
        trunk = big_endian(&data, 0);
    }
    Ok(free)
}
