//! Keeps damage to a node's file out of its archive.
//!
//! A page in use that changes although no commit wrote it is damaged. The node reports it, and
//! remembers its former checksum. The archive then treats the page as unchanged: restore points
//! keep the former checksum, and a file that must contain the page takes it from the archive.
//!
//! | such a page is found | by comparing it with |
//! |---|---|
//! | when a file of a higher level is written (`spool`) | the recorder's checksum |
//! | by a restore test | the restored page, and then the recorder's checksum |
//! | at the first restore point after a restart | the checksum at the newest point |
//! | by the node's periodic checks | their own checksum |
//!
//! Nothing here applies to a plain file, whose writes this process may miss.

use std::sync::Arc;

use rq_sqlite::{ChangedPage, Sums, TrackedSnapshot};
use rq_sync::lock;

use super::{CATCH_UP_TIMEOUT, DatabaseWriter, ServiceState, claim::NewestPoint};
use crate::{At, Error, view::PointView};

/// Reports the pages that differ between the newest point and `moment`, although no entry after
/// `index` has written them. At `index`, the database was equal to that point.
pub(super) fn compare_with_newest_point(
    writer: &dyn DatabaseWriter,
    (newest, index): (&NewestPoint, u64),
    moment: &mut TrackedSnapshot,
) -> Result<(), Error> {
    if !moment.is_comparable || moment.sums.page_size != newest.sums.page_size {
        return Ok(());
    }
    let Some(written) = writer.pages_written_since(index) else { return Ok(()) };
    let differing = moment.sums.differing(&newest.sums);
    let mut unwritten = differing.iter().filter(|number| !written.contains(*number)).peekable();
    // The node has opened the database by its first page. If that differs, the file is another one.
    if matches!(unwritten.peek(), None | Some(1)) {
        return Ok(());
    }
    let free = moment.free_pages()?;
    let changed = unwritten.filter(|number| !free.contains(*number)).filter_map(|number| {
        let (before, after) = (newest.sums.get(number)?, moment.sums.get(number)?);
        Some(ChangedPage { number, before, after })
    });
    writer.report_changed_pages(&Vec::from_iter(changed.take(ChangedPage::LISTED_MAX)));
    Ok(())
}

/// Rereads the pages that a restore test has doubted. The test cannot judge them itself, because it
/// does not know whether another program has written to the file.
pub(super) fn examine_doubted_pages(
    shared: &ServiceState,
    writer: &dyn DatabaseWriter,
    moment: &mut TrackedSnapshot,
) -> Result<(), Error> {
    let Some(doubted) = lock(&shared.doubted_pages).clone() else { return Ok(()) };
    writer.report_changed_pages(&moment.find_changed_pages(doubted.iter())?);
    *lock(&shared.doubted_pages) = None;
    shared.changed.notify();
    Ok(())
}

/// Has the recorder examine these pages, if it runs in this process, and waits for it.
pub(super) fn doubt_pages(shared: &ServiceState, pages: impl Iterator<Item = u32>) {
    if shared.database.writer().is_some() && lock(&shared.status).writing {
        *lock(&shared.doubted_pages) = Some(pages.collect());
        shared.changed.wait_until(CATCH_UP_TIMEOUT, || lock(&shared.doubted_pages).is_none());
    }
}

/// The pages that the node reports as damaged now.
pub(super) fn reported_pages(shared: &ServiceState) -> Vec<ChangedPage> {
    let Some(writer) = shared.database.writer() else { return Vec::new() };
    writer.changed_pages()
}

/// Replaces the checksums of the `damaged` pages in `live` with those in `archived`, where the
/// archive has the content from before the damage.
pub(super) fn keep_archived_pages(damaged: &[ChangedPage], archived: &Sums, live: &mut Arc<Sums>) {
    for &ChangedPage { number, before, after } in damaged {
        if archived.get(number) == Some(before) && live.get(number) == Some(after) {
            Arc::make_mut(live).pages[number as usize - 1] = before;
        }
    }
}

/// Fetches the archive's copies of pages that have changed in the database.
#[derive(Default)]
pub(super) struct ArchivedPages {
    /// The newest point, once a page was needed.
    view: Option<PointView>,
}

impl ArchivedPages {
    /// The content of a page that has the checksum in `sums`.
    ///
    /// # Errors
    /// The store fails, or the archive does not have that content.
    pub(super) fn fetch(
        &mut self,
        shared: &ServiceState,
        number: u32,
        sums: &Sums,
    ) -> Result<Vec<u8>, Error> {
        if self.view.is_none() && shared.database.writer().is_some() {
            match shared.archive.catalog()?.pages_at(At::Latest) {
                Err(Error::Empty | Error::Lost { .. }) => {}
                found => self.view = Some(found?.1),
            }
        }
        let page = self.view.as_ref().map(|view| view.fetch(number)).transpose()?;
        page.filter(|page| sums.get(number) == Some(sums.of(number, page))).ok_or_else(|| {
            Error::Database(format!(
                "page {number} of the database has changed without a commit; check the disk for faults"
            ))
        })
    }
}
