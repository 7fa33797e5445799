//! Checks page entries on the leader, and applies them on every node.
//!
//! Only the leader judges the pages, before it proposes them. During apply the one result besides success is a missed
//! base. Any other mismatch means that this node's database differs from the leader's, and is reported as corruption.

use rusqlite::ffi;
use thiserror::Error;

use crate::{
    apply::{
        history::catalog::{Catalog, HeaderField},
        writer::{ApplyError, Writer},
    },
    entry::{
        Applied, Entry, RequestOutcome,
        page_commit::{PageCommit, PageRecord},
    },
    error::{LocalError, LocalKind, SqliteError},
    file::{
        checksum::big_endian,
        header::RESERVED,
        layout::{self, HEADER_BYTES},
        raw::{RawPages, SCHEMA_COOKIE},
        sums::{lock_page, page_sum},
    },
    schema::schema_memory,
};

/// Why subscribers to row changes get a gap for a page entry.
const NO_ROWS: &str = "the transaction was committed on a mount, which replicates pages, not rows";

/// Why the leader does not propose a page entry.
#[derive(Debug, Error)]
pub enum PageRejection {
    /// A replaced page is not the one that the mount had.
    #[error("page {0} of the mount's copy differs from the cluster's")]
    Diverged(u32),
    /// The pages would make the database unusable for the nodes.
    #[error("{0}")]
    Invalid(String),
    /// The check itself failed.
    #[error(transparent)]
    Local(LocalError),
}

impl From<SqliteError> for PageRejection {
    fn from(error: SqliteError) -> Self {
        Self::Local(error.into_local("checking the pages of a commit"))
    }
}

impl Writer {
    /// Checks that a commit fits the current database, and leaves a valid header and schema. Returns whether it changes
    /// the schema.
    ///
    /// # Errors
    /// See [`PageRejection`]. The database is unchanged in any case.
    pub fn check_pages(&mut self, commit: &PageCommit) -> Result<bool, PageRejection> {
        self.end_dry_run().map_err(PageRejection::Local)?;
        self.session.lift_page_limit()?;
        self.session.begin()?;
        let result = self.check_in_transaction(commit);
        self.session.roll_back()?;
        if self.session.has_new_schema() && !matches!(result, Ok(false)) {
            self.session.check_schema()?;
        }
        result
    }

    fn check_in_transaction(&mut self, commit: &PageCommit) -> Result<bool, PageRejection> {
        let pages = RawPages::of(self.connection());
        check_numbers(commit, pages).map_err(|reason| {
            PageRejection::Invalid(format!("the pages of the commit are malformed: {reason}"))
        })?;
        if let Some(number) = first_mismatch(commit, pages)? {
            return Err(PageRejection::Diverged(number));
        }
        let old = pages.read(1)?;
        let first = commit.pages(pages.page_size()).next().filter(|page| page.number == 1);
        let new = first.map_or(&old[..], |page| page.data);
        check_header(&old, new).map_err(|reason| PageRejection::Invalid(reason.to_owned()))?;
        // The cookie alone does not tell: `writable_schema` changes the schema without it.
        let schema = layout::schema_pages(pages.count(), |number| pages.read(number))?;
        let mut others = commit.pages(pages.page_size()).filter(|page| page.number != 1);
        let changes_schema = old[SCHEMA_COOKIE..48] != new[SCHEMA_COOKIE..48]
            || old[HEADER_BYTES..] != new[HEADER_BYTES..]
            || commit.page_count < pages.count()
            || others.any(|page| schema.contains(&page.number));
        if !changes_schema {
            return Ok(false);
        }
        let limit = match self.session.proposed_schema_limit {
            Some(limit) => Some(limit.max(schema_memory::estimate(self.connection())?)),
            None => None,
        };
        self.write_pages(commit)?;
        let result = match limit {
            Some(limit) => self.session.check_schema_within(limit),
            None => self.session.check_schema(),
        };
        match result {
            Err(error) if error.code == ffi::SQLITE_TOOBIG => {
                Err(PageRejection::Invalid(error.message))
            }
            Err(error) if matches!(error.local_kind(), None | Some(LocalKind::Corrupt)) => {
                Err(PageRejection::Invalid(format!(
                    "the cluster's SQLite {} cannot read the new schema: {}; use only syntax that this version \
                     supports",
                    rusqlite::version(),
                    error.message
                )))
            }
            result => Ok(result.map(|()| true)?),
        }
    }

    /// Applies a page entry if it directly follows its base.
    pub(super) fn apply_pages(
        &mut self,
        entry: &Entry<'_>,
        commit: &PageCommit,
    ) -> Result<Applied, ApplyError> {
        let follows_base = commit.base == self.base();
        self.attempt(entry.id, |writer| {
            writer.session.lift_page_limit()?;
            writer.session.begin()?;
            if follows_base {
                let pages = RawPages::of(writer.connection());
                let corrupt = |message| SqliteError { code: ffi::SQLITE_CORRUPT, message };
                check_numbers(commit, pages).map_err(|reason| corrupt(reason.to_owned()))?;
                if let Some(number) = first_mismatch(commit, pages)? {
                    return Err(corrupt(format!("page {number} differs from the leader's")));
                }
                let version = writer.schema_version();
                writer.write_pages(commit)?;
                if writer.schema_version() != version {
                    writer.publish_size_of_schema_pages();
                }
                writer.session.space.check_checkpoint_fits(writer.connection())?;
                writer.report_gap(entry, NO_ROWS);
            }
            writer.finish(entry.id)
        })?;
        let outcome = if follows_base {
            RequestOutcome::default()
        } else {
            RequestOutcome::failure(rq_sql::ErrorKind::Other, "another entry came first")
        };
        Ok(Applied { requests: vec![outcome] })
    }

    fn schema_version(&self) -> u32 {
        Catalog::of(self.connection()).header(HeaderField::SchemaVersion)
    }

    /// Limits the number of readers before they load a new schema. Damage is reported by them.
    fn publish_size_of_schema_pages(&self) {
        if let Ok(bytes) = schema_memory::estimate_pages(RawPages::of(self.connection())) {
            self.session.schema_gauge.set(bytes);
        }
    }

    fn write_pages(&mut self, commit: &PageCommit) -> Result<(), SqliteError> {
        // Statistics and the caches of virtual tables can be outdated although the schema cookie is the same.
        self.session.schema_changed();
        let pages = RawPages::of(self.connection());
        for PageRecord { number, data, .. } in commit.pages(pages.page_size()) {
            if number == 1 {
                let mut first = data.to_vec();
                first[RESERVED].fill(0);
                pages.write(1, &first)?;
            } else {
                pages.write(number, data)?;
            }
        }
        pages.finish(commit.page_count)
    }
}

/// Checks that the records are complete and ascending, and that they include every page that the commit adds.
fn check_numbers(commit: &PageCommit, pages: RawPages<'_>) -> Result<(), &'static str> {
    let record_bytes = PageRecord::HEADER_BYTES + pages.page_size() as usize;
    if commit.records.is_empty() || !commit.records.len().is_multiple_of(record_bytes) {
        return Err("they do not have the page size of the database");
    }
    let lock_page = lock_page(pages.page_size());
    let mut previous = 0;
    let mut new_pages = u32::from(pages.count() < lock_page && lock_page < commit.page_count);
    for PageRecord { number, .. } in commit.pages(pages.page_size()) {
        if number <= previous || number > commit.page_count || number == lock_page {
            return Err("a page number is out of order or out of range");
        }
        new_pages += u32::from(number > pages.count());
        previous = number;
    }
    if new_pages != commit.page_count.saturating_sub(pages.count()) {
        return Err("a new page is missing");
    }
    Ok(())
}

/// The first replaced page whose checksum is not the expected one. Free pages may differ between copies.
fn first_mismatch(commit: &PageCommit, pages: RawPages<'_>) -> Result<Option<u32>, SqliteError> {
    let mut mismatches = Vec::new();
    for page in commit.pages(pages.page_size()).filter(|page| page.number <= pages.count()) {
        if page_sum(page.number, &pages.read(page.number)?) != page.before {
            mismatches.push(page.number);
        }
    }
    if mismatches.is_empty() {
        return Ok(None);
    }
    let free = layout::free_pages(pages.count(), |number| pages.read(number))?;
    Ok(mismatches.into_iter().find(|number| !free.contains(*number)))
}

/// Checks the fields of the database header that a commit must not change.
fn check_header(old: &[u8], new: &[u8]) -> Result<(), &'static str> {
    let auto_vacuum = |header| (big_endian(header, 52) != 0, big_endian(header, 64));
    // A database without any text has no encoding yet.
    let encoding = |header| big_endian(header, 56).max(1);
    let cookie_step = big_endian(new, SCHEMA_COOKIE).wrapping_sub(big_endian(old, SCHEMA_COOKIE));
    if old[..24] != new[..24] {
        Err(
            "the commit changes the page size, the reserved bytes or the journal mode; convert the file with rqctl boot \
             or rqctl load instead",
        )
    } else if auto_vacuum(old) != auto_vacuum(new) {
        Err(
            "the commit changes auto_vacuum, which a cluster does not support; reclaim space with rqsh -c VACUUM \
             instead, or remove that PRAGMA",
        )
    } else if encoding(old) != encoding(new) {
        Err(
            "the commit changes the text encoding; a cluster stores UTF-8, so remove PRAGMA encoding",
        )
    } else if cookie_step > u32::MAX / 2 {
        Err(
            "the commit lowers the schema version, which could corrupt the database; remove PRAGMA schema_version, \
             and drop the tables instead of resetting the database",
        )
    } else {
        Ok(())
    }
}
