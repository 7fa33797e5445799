//! Writes pages of the database into a local LTX file, where they await upload.

use std::io::{self, BufWriter, Write};

use rq_sqlite::{PacedFile, PageSet, TrackedSnapshot, canonical, lock_page};
use rq_storage::Disposable;

use super::{ServiceState, claim::NewestPoint, damage::ArchivedPages, temporary};
use crate::{
    Error, File,
    archive::Layout,
    ltx::{Header, write::Encoder},
};

/// Pages are read, and the file is written, in steps of about this many bytes.
const STEP_BYTES: usize = 256 << 10;

/// This much of a file may stay unsynced in the page cache. Most files are removed before they reach the disk.
const CACHED_BYTES: u64 = 64 << 20;

/// Describes an LTX file that is about to be written.
pub(super) struct FilePlan {
    pub(super) layout: Layout,
    pub(super) level: u8,
    /// The txid of the point at which it begins.
    pub(super) from: u64,
    pub(super) to: NewestPoint,
    pub(super) pages: PageSet,
}

/// A local file that awaits upload. It is removed when this is dropped.
pub(super) struct SpooledFile {
    pub(super) file: File,
    pub(super) header: Header,
    /// `None` if the file was streamed, and so is in the store already.
    pub(super) path: Option<Disposable>,
}

impl FilePlan {
    /// Bytes of its pages before they are compressed.
    pub(super) fn bytes(&self) -> u64 {
        self.page_numbers().count() as u64 * u64::from(self.to.sums.page_size)
    }

    /// The pages of the file. The database may have shrunk since some of `pages` were written.
    fn page_numbers(&self) -> impl Iterator<Item = u32> {
        let (page_count, unused) = (self.to.sums.page_count(), lock_page(self.to.sums.page_size));
        self.pages.iter().filter(move |page| *page <= page_count && *page != unused)
    }

    pub(super) fn header(&self) -> Header {
        let NewestPoint { txid: max, time, ref sums } = self.to;
        let (page_size, page_count, min) = (sums.page_size, sums.page_count(), self.from + 1);
        Header { page_size, page_count, min, max, time, checksum: sums.total() }
    }

    /// Describes the file, given its size.
    pub(super) fn file(&self, shared: &ServiceState, bytes: u64) -> File {
        let (level, min, max) = (self.level, self.from + 1, self.to.txid);
        let name = self.layout.name(level, min, max, !shared.archive.recipients.is_empty());
        File { name, level, min, max, bytes, stored: self.to.time }
    }

    /// Writes the file to the local disk, reading the pages from `moment`, the state at its last txid.
    pub(super) fn spool(
        &self,
        moment: &mut TrackedSnapshot,
        shared: &ServiceState,
    ) -> Result<SpooledFile, Error> {
        let failed = Error::file(&shared.settings.scratch);
        let (out, path) = temporary::create_spool_file(shared).map_err(failed)?;
        let (out, path) = (PacedFile::new(out, CACHED_BYTES), Disposable(path));
        self.write(moment, shared, out, failed)?;
        let bytes = path.0.metadata().map_err(failed)?.len();
        Ok(SpooledFile { file: self.file(shared, bytes), header: self.header(), path: Some(path) })
    }

    /// Writes the file into `out`, whose errors are converted by `failed`.
    pub(super) fn write(
        &self,
        moment: &mut TrackedSnapshot,
        shared: &ServiceState,
        out: impl Write,
        failed: impl Fn(io::Error) -> Error + Copy,
    ) -> Result<(), Error> {
        let sums = &self.to.sums;
        let page_size = sums.page_size as usize;
        let out = BufWriter::with_capacity(STEP_BYTES, out);
        let out = shared.archive.recipients.encrypt(out).map_err(failed)?;
        let mut encoder = Encoder::begin(out, &self.header()).map_err(failed)?;
        let (mut remaining, mut pages) = (self.page_numbers().peekable(), Vec::new());
        let (mut archived, mut changed) = (ArchivedPages::default(), PageSet::default());
        while remaining.peek().is_some() {
            // The reader cannot be closed while it reads, so it must not wait for a store meanwhile.
            let numbers: Vec<_> = remaining.by_ref().take(STEP_BYTES / page_size).collect();
            pages.clear();
            moment.reader.read(numbers.iter().copied(), |_, page| pages.extend_from_slice(page))?;
            for (&number, page) in numbers.iter().zip(pages.chunks(page_size)) {
                if sums.get(number) == Some(sums.of(number, page)) {
                    encoder.page(number, &canonical(number, page)).map_err(failed)?;
                    continue;
                }
                changed.insert(number);
                match archived.fetch(shared, number, sums) {
                    Ok(page) => encoder.page(number, &page).map_err(failed)?,
                    Err(error) => return report_changed(shared, moment, &changed).and(Err(error)),
                }
            }
        }
        report_changed(shared, moment, &changed)?;
        let finish = || encoder.finish()?.finish()?.flush();
        finish().map_err(failed)
    }
}

/// Reports those of the changed pages as damage that are in use.
fn report_changed(
    shared: &ServiceState,
    moment: &mut TrackedSnapshot,
    changed: &PageSet,
) -> Result<(), Error> {
    if let Some(writer) = shared.database.writer() {
        writer.report_changed_pages(&moment.find_changed_pages(changed.iter())?);
    }
    Ok(())
}
