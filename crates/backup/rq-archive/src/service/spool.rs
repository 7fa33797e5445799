//! Writes pages of the database into a local LTX file, where they await upload.

use std::io::{self, BufWriter, Write as _};

use rq_sqlite::{PacedFile, PageSet, TrackedSnapshot, canonical, lock_page};
use rq_storage::Disposable;

use super::{ServiceState, claim::NewestPoint, temporary};
use crate::{
    Error, File,
    archive::Layout,
    ltx::{Header, write::Encoder},
};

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
    pub(super) path: Disposable,
}

impl FilePlan {
    /// Bytes of its pages before they are compressed.
    pub(super) fn bytes(&self) -> u64 {
        self.pages.iter().count() as u64 * u64::from(self.to.sums.page_size)
    }

    /// Writes the file, reading the pages from `moment`, the state at its last txid.
    pub(super) fn spool(
        &self,
        moment: &mut TrackedSnapshot,
        shared: &ServiceState,
    ) -> Result<SpooledFile, Error> {
        let (scratch, recipients) = (&shared.settings.scratch, &shared.archive.recipients);
        let NewestPoint { txid: max, time, ref sums } = self.to;
        let (page_size, page_count, min) = (sums.page_size, sums.page_count(), self.from + 1);
        let header = Header { page_size, page_count, min, max, time, checksum: sums.total() };
        let failed = Error::file(scratch);
        let (out, path) = temporary::create_spool_file(shared).map_err(failed)?;
        let (out, path) = (PacedFile::new(out, CACHED_BYTES), Disposable(path));
        let out = recipients.encrypt(BufWriter::with_capacity(256 << 10, out)).map_err(failed)?;
        let mut encoder = Encoder::begin(out, &header).map_err(failed)?;
        let (mut written, mut differing): (io::Result<()>, _) = (Ok(()), None);
        let pages =
            self.pages.iter().filter(|page| *page <= page_count && *page != lock_page(page_size));
        moment.reader.read(pages, |number, data| {
            if sums.get(number) != Some(sums.of(number, data)) {
                differing = Some(number);
            }
            if written.is_ok() {
                written = encoder.page(number, &canonical(number, data));
            }
        })?;
        if let Some(page) = differing {
            return Err(Error::Database(format!(
                "page {page} of the database has changed without a commit; check the disk for faults"
            )));
        }
        written.and_then(|()| encoder.finish()?.finish()?.flush()).map_err(failed)?;
        let bytes = path.0.metadata().map_err(failed)?.len();
        let name = self.layout.name(self.level, min, max, !recipients.is_empty());
        Ok(SpooledFile {
            file: File { name, level: self.level, min, max, bytes, stored: time },
            header,
            path,
        })
    }
}
