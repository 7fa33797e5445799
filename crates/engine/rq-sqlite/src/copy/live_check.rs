//! Checks the live database for damage, within one read transaction and without a copy.
//!
//! The check is the one that a backup must pass. Its connections read their pages from an
//! [`Export`], so they see the file rather than a cache, and end when the export is cancelled.

use std::{
    collections::BTreeSet,
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use rq_sql::sqlite_messages::first_problem;
use rq_sync::lock;
use rusqlite::Connection;

use crate::{
    connection::{Access, name_at, open_copy_through},
    copy::{
        adopt::{AdoptError, check_pages},
        export::Export,
    },
    error::{LocalError, OpenError, SqliteError, local_error},
    file::{layout, page_set::PageSet, sums::page_sum},
    read::page_reader::PageReadError,
    vfs::remote::PageSource,
};

/// The pages of an export. SQLite would report a failure to read them as damage, so the first
/// failure is kept.
struct CheckedPages {
    export: Arc<Export>,
    failure: Mutex<Option<PageReadError>>,
}

impl PageSource for CheckedPages {
    fn shape(&self) -> (u32, u32) {
        self.export.shape()
    }

    fn page(&self, number: u32) -> io::Result<Vec<u8>> {
        self.export.read_page(number).map_err(|error| {
            lock(&self.failure).get_or_insert_with(|| error.clone());
            io::Error::other(error)
        })
    }
}

impl Export {
    /// Checks the structure of the database and its indexes. Returns the first damage, if there is
    /// any. `scratch` is the directory for temporary files.
    ///
    /// # Errors
    /// The check could not finish. An error of the kind [`Corrupt`](crate::LocalKind::Corrupt)
    /// means damage too.
    pub fn find_damage(self: &Arc<Self>, scratch: &Path) -> Result<Option<String>, PageReadError> {
        let pages = Arc::new(CheckedPages { export: Arc::clone(self), failure: Mutex::default() });
        let checked = check_pages(&scratch.join("checked.sqlite"), Arc::clone(&pages) as _);
        if let Some(failure) = lock(&pages.failure).take() {
            return Err(failure);
        }
        match checked {
            Ok(report) => {
                report.log();
                Ok(None)
            }
            Err(
                AdoptError::Damaged(message)
                | AdoptError::Open(OpenError::NotADatabase { message, .. }),
            ) => Ok(Some(first_problem(&message).to_owned())),
            Err(error) => Err(unfinished(&error).into()),
        }
    }

    /// The tables and indexes that own these pages, as in "table orders". Reads the whole database.
    /// Damage may hide an owner.
    ///
    /// # Errors
    /// The export could not be read.
    pub fn owners_of(
        self: &Arc<Self>,
        wanted: &PageSet,
        scratch: &Path,
    ) -> Result<BTreeSet<String>, PageReadError> {
        let pages = Arc::new(CheckedPages { export: Arc::clone(self), failure: Mutex::default() });
        let (_, page_count) = self.shape();
        let source = Some(Arc::clone(&pages) as _);
        let owners = open_copy_through(&scratch.join("checked.sqlite"), Access::Immutable, source)
            .and_then(|connection| find_owners(&connection, wanted, page_count));
        match lock(&pages.failure).take() {
            Some(failure) => Err(failure),
            None => Ok(owners.unwrap_or_default()),
        }
    }

    /// The checksums of these pages; `None` for a page that is free or beyond the end.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn checksums_in_use(&self, pages: &[u32]) -> Result<Vec<Option<u64>>, PageReadError> {
        let (_, page_count) = self.shape();
        let free = layout::free_pages(page_count, |number| self.read_page(number))?;
        let mut checksums = Vec::new();
        for &number in pages {
            if (1..=page_count).contains(&number) && !free.contains(number) {
                checksums.push(Some(page_sum(number, &self.read_page(number)?)));
            } else {
                checksums.push(None);
            }
        }
        Ok(checksums)
    }

    fn read_page(&self, number: u32) -> Result<Vec<u8>, PageReadError> {
        let mut page = Vec::new();
        self.read(number, 1, &mut page)?;
        Ok(page)
    }
}

fn find_owners(
    connection: &Connection,
    wanted: &PageSet,
    page_count: u32,
) -> Result<BTreeSet<String>, SqliteError> {
    let mut trees = connection.prepare(
        "SELECT type, name FROM sqlite_schema WHERE rootpage > 0
         UNION ALL SELECT 'table', 'sqlite_schema'",
    )?;
    // A damaged tree may contain a cycle.
    let mut pages = connection.prepare("SELECT pageno FROM dbstat WHERE name = ?1 LIMIT ?2")?;

    let mut owners = BTreeSet::new();
    let mut trees = trees.query([])?;
    while let Some(tree) = trees.next()? {
        let name = name_at(tree, 1)?;
        let numbers = pages.query_map((&name, page_count), |row| row.get(0))?;
        // The walk of a damaged tree ends with an error, which must not hide the other trees.
        if numbers.map_while(Result::ok).any(|number| wanted.contains(number)) {
            owners.insert(format!("{} {name}", name_at(tree, 0)?));
        }
    }
    Ok(owners)
}

fn unfinished(error: &AdoptError) -> LocalError {
    local_error("checking the database", &io::Error::other(error.to_string()))
}
