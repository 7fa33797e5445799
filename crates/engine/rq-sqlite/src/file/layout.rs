//! Finds the pages of the freelist and of the schema table. Both walks tolerate any content, cycles included.

use std::collections::BTreeSet;

use crate::file::{checksum::big_endian, page_set::PageSet};

/// The length of the database header at the start of page 1.
pub(crate) const HEADER_BYTES: usize = 100;
/// The offset in page 1 of the number of the first freelist trunk page.
const FIRST_TRUNK: usize = 32;
/// The first byte of an interior page of a table.
const INTERIOR: u8 = 5;

/// The pages that hold no data, in a database of `count` pages.
pub(crate) fn free_pages<E>(
    count: u32,
    mut read: impl FnMut(u32) -> Result<Vec<u8>, E>,
) -> Result<PageSet, E> {
    let mut free = PageSet::default();
    let exists = |page: &u32| (1..=count).contains(page);
    let mut trunk = big_endian(&read(1)?, FIRST_TRUNK);
    while exists(&trunk) && free.insert(trunk) {
        let data = read(trunk)?;
        let slots = (8..data.len()).step_by(4).take(big_endian(&data, 4) as usize);
        free.extend(slots.map(|at| big_endian(&data, at)).filter(exists));
        trunk = big_endian(&data, 0);
    }
    Ok(free)
}

/// The pages of `sqlite_schema`, overflow pages included, in a database of `count` pages.
pub(crate) fn schema_pages<E>(
    count: u32,
    mut read: impl FnMut(u32) -> Result<Vec<u8>, E>,
) -> Result<BTreeSet<u32>, E> {
    let mut found = BTreeSet::new();
    let mut is_new = |page: u32| (1..=count).contains(&page) && found.insert(page);
    let mut pending = vec![1];
    while let Some(number) = pending.pop() {
        if !is_new(number) {
            continue;
        }
        let page = read(number)?;
        let header = &page[if number == 1 { HEADER_BYTES } else { 0 }..];
        let is_interior = header[0] == INTERIOR;
        let short = |bytes: &[u8]| usize::from(u16::from_be_bytes([bytes[0], bytes[1]]));
        let pointers = header[if is_interior { 12 } else { 8 }..].as_chunks::<2>().0.iter();
        let cells = pointers.take(short(&header[3..])).filter_map(|at| page.get(short(at)..));
        if is_interior {
            pending.push(big_endian(header, 8));
            pending.extend(cells.map(|cell| big_endian(cell, 0)));
            continue;
        }
        for mut overflow in cells.filter_map(|cell| first_overflow_page(cell, page.len())) {
            while is_new(overflow) {
                overflow = big_endian(&read(overflow)?, 0);
            }
        }
    }
    Ok(found)
}

/// The first overflow page of a cell in a table's leaf, by the formulas of SQLite's file format.
fn first_overflow_page(cell: &[u8], page_size: usize) -> Option<u32> {
    let varint_length = |bytes: &[u8]| bytes.iter().take(8).take_while(|it| **it > 127).count() + 1;
    let (size, rest) = cell.split_at_checked(varint_length(cell))?;
    let size = size.iter().fold(0, |size, byte| size << 7 | usize::from(byte & 127));
    let local_max = page_size - 35;
    let local_min = (page_size - 12) * 32 / 255 - 23;
    if size <= local_max {
        return None;
    }
    let local = local_min + (size - local_min) % (page_size - 4);
    Some(big_endian(rest, varint_length(rest) + if local <= local_max { local } else { local_min }))
}
