//! Checks the live database for damage, within one read transaction and without a copy.
//!
//! The check is the one that a backup must pass. Its connections read their pages from an
//! [`Export`], so they see the file rather than a cache, and end when the export is cancelled.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use rq_sync::lock;

use crate::{
    copy::{
        adopt::{AdoptError, check_pages},
        export::Export,
    },
    error::{LocalError, OpenError, local_error},
    file::{layout, sums::page_sum},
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

/// SQLite reports all problems of the B-trees in one row, below a heading.
fn first_problem(message: &str) -> &str {
    message.lines().find(|line| !line.starts_with("***")).unwrap_or(message)
}

fn unfinished(error: &AdoptError) -> LocalError {
    local_error("checking the database", &io::Error::other(error.to_string()))
}
