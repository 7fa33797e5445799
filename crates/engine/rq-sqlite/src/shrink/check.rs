//! Checks the effect of a step inside its transaction, with other code than the step's.
//!
//! The roots come from a query, and the pointers from SQLite's own parser. So a mistake in `tree`,
//! `free_list` or `edit` does not repeat itself here. The check passes if:
//!
//! - each moved page is reachable from its root;
//! - each page on those paths is unchanged, except for its pointers to moved pages;
//! - the rows of `sqlite_schema` are unchanged, except for the numbers of moved roots;
//! - every other page that was written or truncated was free;
//! - the free list has lost exactly the destinations and the truncated pages, and gained the sources.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use rusqlite::Connection;

use super::{edit::Edit, pages::ShrinkRefusal};
use crate::{
    entry::shrink_step::ShrinkStep,
    error::SqliteError,
    file::{
        checksum::big_endian,
        layout,
        raw::{PagePointer, RawPages, SCHEMA_COOKIE},
        sums::lock_page,
    },
};

/// The bytes of page 1 that a step may change: the size, the free list and the schema cookie.
const CHANGED_HEADER: std::ops::Range<usize> = 28..44;

/// Why a step has no effect.
pub(crate) enum StepError {
    Refused(ShrinkRefusal),
    Sqlite(SqliteError),
}

impl From<ShrinkRefusal> for StepError {
    fn from(refusal: ShrinkRefusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<SqliteError> for StepError {
    fn from(error: SqliteError) -> Self {
        Self::Sqlite(error)
    }
}

fn failed<T>(description: String) -> Result<T, StepError> {
    Err(ShrinkRefusal::FailedCheck(description).into())
}

/// What the check remembers of the database before the step.
pub(crate) struct Check<'a> {
    step: &'a ShrinkStep,
    /// The new number of each moved page.
    destinations: BTreeMap<u32, u32>,
    /// The positions of the links that lead to a moved page.
    paths: BTreeSet<usize>,
    /// The old content of the pages in use that are moved or written, by their old numbers.
    old_pages: BTreeMap<u32, Vec<u8>>,
    /// The pages that may hold the number of a moved root. The schema's digest covers their content.
    schema_pages: BTreeSet<u32>,
    schema_digest: u64,
    /// The total that the free list must have afterwards.
    free_total: Total,
    page_count: u32,
    moves_roots: bool,
}

/// The count and the sum of some page numbers.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Total {
    count: u64,
    sum: u64,
}

impl Total {
    fn add(&mut self, page: u32) {
        (self.count, self.sum) = (self.count.wrapping_add(1), self.sum.wrapping_add(page.into()));
    }

    fn remove(&mut self, page: u32) {
        (self.count, self.sum) = (self.count.wrapping_sub(1), self.sum.wrapping_sub(page.into()));
    }
}

impl<'a> Check<'a> {
    /// Checks that the edit overwrites and truncates no data. Call this before anything is written.
    pub(crate) fn before(
        connection: &Connection,
        step: &'a ShrinkStep,
        edit: &Edit,
    ) -> Result<Self, StepError> {
        let pages = RawPages::of(connection);
        let destinations: BTreeMap<u32, u32> =
            edit.moves.iter().map(|page_move| (page_move.from, page_move.to)).collect();
        let mut paths = BTreeSet::new();
        for page_move in &edit.moves {
            let mut link = Some(page_move.link);
            while let Some(position) = link.filter(|position| paths.insert(*position)) {
                link = step.parent(position);
            }
        }
        let (schema_digest, roots) = read_schema(connection, &destinations)?;
        let moves_roots = destinations.values().any(|page| roots.contains(page));
        let mut schema_pages = BTreeSet::new();
        if moves_roots {
            schema_pages = layout::schema_pages(pages.count(), |page| pages.read(page))?;
        }

        let mut old_pages = BTreeMap::new();
        for page in paths.iter().map(|position| step.links[*position].page).chain([1]) {
            if destinations.contains_key(&page) || edit.writes.contains_key(&page) {
                old_pages.insert(page, pages.read(page)?);
            }
        }
        let lock_page = lock_page(pages.page_size());
        let truncated = (edit.page_count + 1..=pages.count()).filter(|page| *page != lock_page);
        let written = edit.writes.keys().copied();
        let overwritten: BTreeSet<u32> = written
            .filter(|page| !old_pages.contains_key(page) && !schema_pages.contains(page))
            .chain(truncated.clone().filter(|page| !destinations.contains_key(page)))
            .chain(destinations.values().copied())
            .collect();
        let (mut free_total, free) = read_free_list(pages, &overwritten)?;
        if let Some(page) = overwritten.difference(&free).next() {
            return failed(format!("page {page} is not free, but would be lost"));
        }
        destinations.keys().for_each(|page| free_total.add(*page));
        destinations.values().copied().chain(truncated).for_each(|page| free_total.remove(page));
        Ok(Self {
            step,
            destinations,
            paths,
            old_pages,
            schema_pages,
            schema_digest,
            free_total,
            page_count: edit.page_count,
            moves_roots,
        })
    }

    /// Checks the database after the edit was written.
    pub(crate) fn after(self, connection: &Connection) -> Result<(), StepError> {
        let pages = RawPages::of(connection);
        let (schema_digest, roots) = read_schema(connection, &BTreeMap::new())?;
        if schema_digest != self.schema_digest {
            return failed("the schema has changed".to_owned());
        }
        self.check_header(pages)?;
        self.check_paths(pages, &roots)?;

        let destinations: BTreeSet<u32> = self.destinations.values().copied().collect();
        let (total, still_free) = read_free_list(pages, &destinations)?;
        let count = u64::from(big_endian(&pages.read(1)?, 36));
        if total != self.free_total || total.count != count || !still_free.is_empty() {
            return failed("the free list has other pages than expected".to_owned());
        }
        Ok(())
    }

    fn check_header(&self, pages: RawPages<'_>) -> Result<(), StepError> {
        let (old, new) = (&self.old_pages[&1], pages.read(1)?);
        let cookie = big_endian(old, SCHEMA_COOKIE).wrapping_add(self.moves_roots.into());
        let is_unchanged = |range: std::ops::Range<usize>| old[range.clone()] == new[range];
        let is_on_a_path = self.paths.iter().any(|position| self.step.links[*position].page == 1);
        let end = if is_on_a_path || self.moves_roots { layout::HEADER_BYTES } else { new.len() };
        if !is_unchanged(0..CHANGED_HEADER.start)
            || !is_unchanged(CHANGED_HEADER.end..end)
            || big_endian(&new, SCHEMA_COOKIE) != cookie
            || big_endian(&new, CHANGED_HEADER.start) != self.page_count
        {
            return failed("the database header is wrong".to_owned());
        }
        Ok(())
    }

    /// Follows the paths through the new pages, and compares each changed page with the old one.
    fn check_paths(&self, pages: RawPages<'_>, roots: &BTreeSet<u32>) -> Result<(), StepError> {
        // For each link, the pages to which it points, and whether those are overflow pages.
        let mut children: BTreeMap<usize, BTreeMap<u32, bool>> = BTreeMap::new();
        for position in self.paths.iter().copied() {
            let old_number = self.step.links[position].page;
            let page = self.new_number(old_number);
            let is_overflow = match self.step.parent(position) {
                None => (page == 1 || roots.contains(&page)).then_some(false),
                Some(parent) => children[&parent].get(&page).copied(),
            };
            let Some(is_overflow) = is_overflow.filter(|_| page <= self.page_count) else {
                return failed(format!("page {page} is not reachable from its root"));
            };
            let data = pages.read(page)?;
            let pointers = if is_overflow {
                vec![PagePointer { offset: 0, is_overflow }]
            } else {
                pages.pointers(page)?
            };
            if let Some(old) = self.old_pages.get(&old_number)
                && !self.schema_pages.contains(&old_number)
            {
                let start = if page == 1 { layout::HEADER_BYTES } else { 0 };
                if self.with_new_numbers(old, &pointers)[start..] != data[start..] {
                    return failed(format!("page {page} differs from the old page {old_number}"));
                }
            }
            let targets = pointers
                .iter()
                .map(|pointer| (big_endian(&data, pointer.offset), pointer.is_overflow));
            children.insert(position, targets.collect());
        }
        Ok(())
    }

    fn new_number(&self, page: u32) -> u32 {
        self.destinations.get(&page).copied().unwrap_or(page)
    }

    /// An old page whose pointers to moved pages are updated.
    fn with_new_numbers(&self, old: &[u8], pointers: &[PagePointer]) -> Vec<u8> {
        let mut data = old.to_vec();
        for PagePointer { offset, .. } in pointers.iter().copied() {
            let number = self.new_number(big_endian(old, offset));
            data[offset..offset + 4].copy_from_slice(&number.to_be_bytes());
        }
        data
    }
}

/// Returns a digest of the rows of `sqlite_schema`, and their roots, as they are after `moves`.
fn read_schema(
    connection: &Connection,
    moves: &BTreeMap<u32, u32>,
) -> Result<(u64, BTreeSet<u32>), SqliteError> {
    let sql = "SELECT rootpage, rowid, type, name, tbl_name, sql FROM main.sqlite_schema";
    let mut statement = connection.prepare(sql)?;
    let mut rows = statement.query([])?;
    let (mut digest, mut roots) = (DefaultHasher::new(), BTreeSet::new());
    while let Some(row) = rows.next()? {
        let root: u32 = row.get(0)?;
        let root = moves.get(&root).copied().unwrap_or(root);
        roots.insert(root);
        (root, row.get::<_, i64>(1)?).hash(&mut digest);
        for column in 2..6 {
            row.get_ref(column)?.as_bytes().ok().hash(&mut digest);
        }
    }
    Ok((digest.finish(), roots))
}

/// Returns the total of the free list, and which of the `wanted` pages are on it.
fn read_free_list(
    pages: RawPages<'_>,
    wanted: &BTreeSet<u32>,
) -> Result<(Total, BTreeSet<u32>), StepError> {
    let (mut total, mut found) = (Total::default(), BTreeSet::new());
    let (mut trunk, mut members) = (big_endian(&pages.read(1)?, 32), Vec::new());
    while trunk != 0 {
        if trunk > pages.count() || total.count > pages.count().into() {
            return failed("the free list does not end within the file".to_owned());
        }
        let data = pages.read(trunk)?;
        let leaves = data[8..].as_chunks().0.iter().take(big_endian(&data, 4) as usize);
        members.clear();
        members.extend(leaves.map(|leaf| u32::from_be_bytes(*leaf)));
        members.push(trunk);
        let (mut lowest, mut highest) = (trunk, trunk);
        for page in members.iter().copied() {
            total.add(page);
            (lowest, highest) = (lowest.min(page), highest.max(page));
        }
        // Most trunks cover a range without any wanted page.
        if wanted.range(lowest..=highest).next().is_some() {
            found.extend(members.iter().filter(|page| wanted.contains(page)));
        }
        trunk = big_endian(&data, 0);
    }
    Ok((total, found))
}
