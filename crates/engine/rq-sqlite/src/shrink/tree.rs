//! Finds the pointers between pages, by SQLite's file format. No content of a page causes a panic.

use std::collections::BTreeMap;

use super::{
    omission::ShrinkRule,
    pages::{Pages, ShrinkRefusal, damaged},
};
use crate::{
    entry::shrink_step::ShrinkStep,
    file::{checksum::big_endian, layout::HEADER_BYTES, page_set::PageSet},
};

// The first byte of a b-tree page.
const INDEX_INTERIOR: u8 = 2;
const TABLE_INTERIOR: u8 = 5;
const INDEX_LEAF: u8 = 10;
const TABLE_LEAF: u8 = 13;

/// The bytes at the start of an overflow page, which hold the number of the next one.
const NEXT_BYTES: usize = 4;

/// How a page is to be read. Only the pointer to a page tells that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PageKind {
    Tree,
    /// An overflow page, which this many more follow in its chain.
    Overflow(u32),
}

/// A page number that is stored in another page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pointer {
    /// The page to which the pointer leads.
    pub(super) page: u32,
    pub(super) kind: PageKind,
    /// The offset of the number in its parent.
    pub(super) offset: usize,
}

/// The page and the offset of each byte of a stored page number, most significant first. The number
/// of a root may have any width, and may be split between overflow pages of `sqlite_schema`.
pub(super) type Location = Vec<(u32, usize)>;

/// The root pages of all tables and indexes, and where `sqlite_schema` stores their numbers.
pub(super) type Roots = BTreeMap<u32, Location>;

/// The pointers in a page, ordered by the pages to which they lead.
pub(super) fn pointers<E: From<ShrinkRefusal>>(
    pages: &mut Pages<'_, E>,
    page: u32,
    kind: PageKind,
) -> Result<Vec<Pointer>, E> {
    let mut found = match kind {
        PageKind::Overflow(0) => Vec::new(),
        PageKind::Overflow(following) => {
            let next = big_endian(&pages.read(page)?, 0);
            vec![Pointer { page: next, kind: PageKind::Overflow(following - 1), offset: 0 }]
        }
        PageKind::Tree => {
            let data = pages.read(page)?;
            let parsed = TreePage::parse(page, &data).and_then(|parsed| parsed.pointers());
            parsed.ok_or_else(|| malformed::<E>(page))?
        }
    };
    found.sort_unstable_by_key(|pointer| pointer.page);
    let is_valid = |pointer: &Pointer| pointer.page != 1 && pages.exists(pointer.page);
    if !found.iter().all(is_valid) || found.windows(2).any(|pair| pair[0].page == pair[1].page) {
        return Err(malformed(page));
    }
    Ok(found)
}

fn malformed<E: From<ShrinkRefusal>>(page: u32) -> E {
    damaged(format!("page {page} is malformed"))
}

/// Reads the roots from `sqlite_schema`. Its own root, page 1, is not among them.
pub(super) fn roots<E: From<ShrinkRefusal>>(pages: &mut Pages<'_, E>) -> Result<Roots, E> {
    let (mut roots, mut visited, mut pending) = (Roots::new(), PageSet::default(), vec![1]);
    while let Some(page) = pending.pop() {
        let data = pages.read(page)?;
        let parsed = TreePage::parse(page, &data).filter(|_| visited.insert(page));
        let Some(parsed) = parsed else { return Err(malformed(page)) };
        if parsed.page_type == TABLE_INTERIOR {
            let children = parsed.pointers().ok_or_else(|| malformed::<E>(page))?;
            pending.extend(children.iter().map(|child| child.page));
            continue;
        }
        for index in 0..parsed.cell_count {
            let cell = parsed.cell(index).filter(|_| parsed.page_type == TABLE_LEAF);
            let Some(cell) = cell else { return Err(malformed(page)) };
            let (root, location) = root_of_row(pages, page, &data, cell)?;
            // Views, triggers and virtual tables have no root.
            if root == 0 {
                continue;
            }
            if root == 1 || !pages.exists(root) || roots.insert(root, location).is_some() {
                return Err(damaged(format!("the schema has the invalid root page {root}")));
            }
        }
    }
    Ok(roots)
}

/// Reads the column `rootpage` from a row of `sqlite_schema` in the leaf `page`.
fn root_of_row<E: From<ShrinkRefusal>>(
    pages: &mut Pages<'_, E>,
    page: u32,
    data: &[u8],
    cell: Cell,
) -> Result<(u32, Location), E> {
    let local = &data[cell.payload..cell.payload + cell.local_bytes];
    let column = root_column(local).filter(|(start, width)| start + width <= cell.payload_bytes);
    let Some((start, width)) = column else { return Err(malformed(page)) };

    // The chunk of the record that one page holds: its page, content, offset in that page, and range
    // in the record. Long names push the column into a later chunk.
    let (mut chunk_page, mut chunk_data, mut chunk_offset) = (page, None, cell.payload);
    let mut chunk = 0..cell.local_bytes;
    let mut next = cell.overflow_offset().map_or(0, |offset| big_endian(data, offset));
    let (mut root, mut location) = (0_u64, Location::new());
    for position in start..start + width {
        while position >= chunk.end {
            let overflow = pages.read(next)?;
            chunk = chunk.end..chunk.end + overflow.len() - NEXT_BYTES;
            (chunk_page, chunk_offset) = (next, NEXT_BYTES);
            next = big_endian(&overflow, 0);
            chunk_data = Some(overflow);
        }
        let offset = chunk_offset + position - chunk.start;
        root = root << 8 | u64::from(chunk_data.as_deref().unwrap_or(data)[offset]);
        location.push((chunk_page, offset));
    }
    let root = u32::try_from(root).map_err(|_| malformed::<E>(page))?;
    Ok((root, location))
}

/// The offset and the width of the fourth column of a record, if that column is an integer.
fn root_column(record: &[u8]) -> Option<(usize, usize)> {
    let (mut start, mut offset) = length(record, 0)?;
    // The columns `type`, `name` and `tbl_name` come first.
    for _ in 0..3 {
        let (serial_type, end) = length(record, offset)?;
        start = start.checked_add(column_bytes(serial_type)?)?;
        offset = end;
    }
    let (serial_type, _) = length(record, offset)?;
    // Type 8 is the integer 0.
    matches!(serial_type, 1..=6 | 8).then_some((start, column_bytes(serial_type)?))
}

/// The size of a column in a record.
fn column_bytes(serial_type: usize) -> Option<usize> {
    match serial_type {
        0..=4 => Some(serial_type),
        5 => Some(6),
        6 | 7 => Some(8),
        8 | 9 => Some(0),
        10 | 11 => None,
        _ => Some((serial_type - 12) / 2),
    }
}

/// Decodes the variable-length integer at `offset`, which must fit into 31 bits, and returns its end.
fn length(data: &[u8], offset: usize) -> Option<(usize, usize)> {
    let end = varint_end(data, offset)?;
    let value = data[offset..end].iter().fold(0, |value, byte| value << 7 | u64::from(byte & 127));
    let value = usize::try_from(i32::try_from(value).ok()?).ok()?;
    (end - offset < 9).then_some((value, end))
}

/// The end of the variable-length integer at `offset`.
fn varint_end(data: &[u8], offset: usize) -> Option<usize> {
    let continued = data.get(offset..)?.iter().take(8).take_while(|byte| **byte > 127).count();
    Some(offset + continued + 1).filter(|end| *end <= data.len())
}

/// A page of a b-tree.
struct TreePage<'a> {
    data: &'a [u8],
    /// The offset of the page's header.
    header: usize,
    page_type: u8,
    cell_count: usize,
}

/// Where a cell keeps its payload.
#[derive(Clone, Copy)]
struct Cell {
    /// The offset of the payload in the page.
    payload: usize,
    payload_bytes: usize,
    /// How much of the payload is in the page. The rest is in a chain of overflow pages.
    local_bytes: usize,
}

impl Cell {
    /// The offset of the pointer to the first overflow page.
    fn overflow_offset(self) -> Option<usize> {
        (self.local_bytes < self.payload_bytes).then_some(self.payload + self.local_bytes)
    }
}

impl<'a> TreePage<'a> {
    fn parse(page: u32, data: &'a [u8]) -> Option<Self> {
        let header = if page == 1 { HEADER_BYTES } else { 0 };
        let (page_type, cell_count) = (data[header], short(data, header + 3)?);
        matches!(page_type, INDEX_INTERIOR | TABLE_INTERIOR | INDEX_LEAF | TABLE_LEAF)
            .then_some(Self { data, header, page_type, cell_count })
    }

    fn is_interior(&self) -> bool {
        matches!(self.page_type, INDEX_INTERIOR | TABLE_INTERIOR)
    }

    fn pointers(&self) -> Option<Vec<Pointer>> {
        let pointer = |offset, kind| Pointer { page: big_endian(self.data, offset), kind, offset };
        let mut found = Vec::new();
        if self.is_interior() {
            found.push(pointer(self.header + 8, PageKind::Tree));
        }
        for index in 0..self.cell_count {
            if self.is_interior() {
                found.push(pointer(self.cell_offset(index)?, PageKind::Tree));
            }
            if self.page_type == TABLE_INTERIOR {
                continue;
            }
            let cell = self.cell(index)?;
            if let Some(offset) = cell.overflow_offset() {
                let overflow_bytes = cell.payload_bytes - cell.local_bytes;
                let chain = overflow_bytes.div_ceil(self.data.len() - NEXT_BYTES);
                found.push(pointer(offset, PageKind::Overflow(u32::try_from(chain - 1).ok()?)));
            }
        }
        Some(found)
    }

    /// The offset of a cell, which has at least four bytes.
    fn cell_offset(&self, index: usize) -> Option<usize> {
        let offsets = self.header + if self.is_interior() { 12 } else { 8 };
        let valid = offsets + 2 * self.cell_count..=self.data.len() - 4;
        short(self.data, offsets + 2 * index).filter(|offset| valid.contains(offset))
    }

    /// A cell of any page but an interior page of a table, whose cells have no payload.
    fn cell(&self, index: usize) -> Option<Cell> {
        let child_bytes = if self.is_interior() { 4 } else { 0 };
        let (payload_bytes, mut payload) =
            length(self.data, self.cell_offset(index)? + child_bytes)?;
        let size = self.data.len();
        let mut local_max = (size - 12) * 64 / 255 - 23;
        if self.page_type == TABLE_LEAF {
            // The row ID precedes the payload.
            payload = varint_end(self.data, payload)?;
            local_max = size - 35;
        }
        if payload_bytes <= local_max {
            let cell = Cell { payload, payload_bytes, local_bytes: payload_bytes };
            return (payload + payload_bytes <= size).then_some(cell);
        }
        // If possible, the page keeps so much that the overflow pages are exactly full.
        let local_min = (size - 12) * 32 / 255 - 23;
        let exact = local_min + (payload_bytes - local_min) % (size - NEXT_BYTES);
        let local_bytes = if exact <= local_max { exact } else { local_min };
        (payload + local_bytes + 4 <= size).then_some(Cell { payload, payload_bytes, local_bytes })
    }
}

fn short(data: &[u8], offset: usize) -> Option<usize> {
    Some(u16::from_be_bytes(*data.get(offset..)?.first_chunk()?).into())
}

/// Follows the paths of a step through the current pages. For each link, returns the pointer to its
/// page if the whole path exists. The offset of a root's pointer is meaningless.
pub(super) fn prove<E: From<ShrinkRefusal>>(
    pages: &mut Pages<'_, E>,
    roots: &Roots,
    step: &ShrinkStep,
) -> Result<Vec<Option<Pointer>>, E> {
    let mut proven: Vec<Option<Pointer>> = Vec::with_capacity(step.links.len());
    let mut children: Vec<Option<Vec<Pointer>>> = vec![None; step.links.len()];
    for (position, link) in step.links.iter().enumerate() {
        let as_tree = Pointer { page: link.page, kind: PageKind::Tree, offset: 0 };
        let mut pointer = None;
        if link.parent_distance == 0 {
            pointer = (link.page == 1 || roots.contains_key(&link.page)).then_some(as_tree);
        } else if let Some(parent) = step.parent(position)
            && let Some(Pointer { page, kind, .. }) = proven[parent]
        {
            let siblings = match &mut children[parent] {
                Some(siblings) => siblings,
                unread => unread.insert(pointers(pages, page, kind)?),
            };
            let found = siblings.binary_search_by_key(&link.page, |sibling| sibling.page);
            pointer = found.ok().map(|index| siblings[index]);
        }
        if pointer.is_none() && !link.is_moved && ShrinkRule::ProveWholePath.is_omitted() {
            pointer = pointers(pages, link.page, PageKind::Tree).is_ok().then_some(as_tree);
        }
        proven.push(pointer);
    }
    Ok(proven)
}
