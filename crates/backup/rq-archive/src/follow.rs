//! Keeps a database file at the newest point of an archive, while others read it.
//!
//! The txid and checksum of its point are stored in the file, and are written in the same transaction as the pages.
//! The file is changed in place, so other programs can keep it open. Only a new page size requires a new file.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use bytes::{Buf as _, BufMut as _};
use rq_sqlite::{Label, PageWriter, Readers, WalKeeper};

use crate::{
    Archive, At, Catalog, Error, File, Head, Pace, download::Download, ltx::read::Decoder,
};

/// A database file that follows an archive.
#[derive(Debug)]
pub struct Mirror {
    archive: Archive,
    readers: Readers,
    wal_keeper: WalKeeper,
    /// Where a database with another page size is restored, before it replaces the file.
    replacement: PathBuf,
    /// Its point.
    txid: u64,
    checksum: u64,
    /// The head as of the last poll.
    head: Option<Head>,
}

/// The result of applying files of the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ApplyOutcome {
    Applied,
    /// Nothing was written, because a database in WAL mode cannot change its page size.
    PageSizeDiffers,
}

impl Mirror {
    /// Opens the file. If it is missing, the newest point is restored into it; otherwise the store is not contacted.
    pub fn open(archive: &Archive, path: &Path, scratch: &Path) -> Result<Self, Error> {
        let readers = Readers::of_file(path, scratch)?;
        let replacement = path.with_added_extension("new");
        // A crash may have left this file.
        drop(std::fs::remove_file(&replacement));
        if !path.exists() {
            // Remove a WAL left by a deleted database, or SQLite would apply it to the new file.
            for ending in ["-wal", "-shm"] {
                let mut beside = path.as_os_str().to_owned();
                beside.push(ending);
                drop(std::fs::remove_file(beside));
            }
            let mut catalog = archive.catalog()?;
            let point = catalog.plan(At::Latest)?.point;
            let sums = catalog.restore(point.txid, path, Pace::Fast, &mut drop)?;
            PageWriter::begin(&readers)?
                .commit(sums.page_count(), &label(point.txid, point.checksum))?;
        }
        let wal_keeper = WalKeeper::open(&readers)?;
        let mut label = &PageWriter::begin(&readers)?.label()[..];
        let (txid, checksum) = (label.get_u64(), label.get_u64());
        Ok(Self {
            archive: archive.clone(),
            readers,
            wal_keeper,
            replacement,
            txid,
            checksum,
            head: None,
        })
    }

    /// The connections that read the file.
    pub fn readers(&self) -> &Readers {
        &self.readers
    }

    /// The txid of its point.
    pub fn txid(&self) -> u64 {
        self.txid
    }

    /// The last log entry in the file, if that is known.
    pub fn raft_index(&self) -> Option<u64> {
        self.head.as_ref()?.index_of(self.txid)
    }

    /// Advances to the newest point in one transaction. Costs one request while the archive is idle.
    pub fn advance(&mut self) -> Result<(), Error> {
        if let Some(known) = &self.head
            && let Some((head, _)) =
                self.archive.head()?.filter(|(head, _)| head.claimed == known.claimed)
            && let Some(files) = self.next_files(&head)?
            && (files.is_empty() || matches!(self.apply(&files), Ok(ApplyOutcome::Applied)))
        {
            return Ok(());
        }
        let mut catalog = self.archive.catalog()?;
        let outcome = catalog.skipping_damaged(|catalog| {
            let newest = catalog.try_plan(At::Latest)?.point.txid;
            // Its point may have been pruned, or be that of another archive.
            let is_known = catalog.steps.contains_key(&self.txid)
                && catalog.point(self.txid)?.checksum == self.checksum;
            self.apply(&catalog.chain_from(if is_known { self.txid } else { 0 }, newest))
        })?;
        if outcome == ApplyOutcome::PageSizeDiffers {
            self.replace_file(&mut catalog)?;
        }
        self.head = catalog.head;
        Ok(())
    }

    /// Restores the newest point into a new file, which takes the place of the old one.
    fn replace_file(&mut self, catalog: &mut Catalog) -> Result<(), Error> {
        let point = catalog.plan(At::Latest)?.point;
        let sums = catalog.restore(point.txid, &self.replacement, Pace::Fast, &mut drop)?;

        // After a failure of the next steps, the file is at no known point.
        self.txid = 0;
        self.head = None;
        self.wal_keeper.replace_file(&self.readers, &self.replacement)?;
        PageWriter::begin(&self.readers)?
            .commit(sums.page_count(), &label(point.txid, point.checksum))?;
        self.txid = point.txid;
        self.checksum = point.checksum;

        tracing::warn!(
            component = "archive",
            "the page size of the database in {} has changed, so the local copy was replaced; \
             programs that read that file must open it again",
            self.archive
        );
        Ok(())
    }

    /// The files after its point, without listing the whole archive; `None` if they do not reach the head.
    fn next_files(&self, head: &Head) -> Result<Option<Vec<File>>, Error> {
        let mut listed = match head.continues {
            true => self.archive.list_level(head.layout, 0, self.txid + 1)?,
            false => Vec::new(),
        };
        // Of two files that begin at one point, the shorter is a late upload of the previous writer.
        listed.sort_by_key(|file| file.max);
        let by_start: BTreeMap<_, _> =
            listed.iter().chain(&head.recent).map(|file| (file.min, file)).collect();
        let after = |txid| by_start.get(&(txid + 1)).map(|file| File::clone(file));
        let files: Vec<_> =
            std::iter::successors(after(self.txid), |file| after(file.max)).collect();
        Ok((files.last().map_or(self.txid, |file| file.max) >= head.txid).then_some(files))
    }

    fn apply(&mut self, files: &[File]) -> Result<ApplyOutcome, Error> {
        let mut writer = PageWriter::begin(&self.readers)?;
        let (mut input, mut last) = (Download::of(&self.archive, files, 0), None);
        for file in files {
            let mut decoder = Decoder::begin(file, &mut input)?;
            if decoder.header.page_size as usize != writer.page_size() {
                return Ok(ApplyOutcome::PageSizeDiffers);
            }
            while let Some((number, page)) = decoder.next()? {
                writer.write(number, page)?;
            }
            last = Some(decoder.header);
        }
        if let Some(header) = last {
            writer.commit(header.page_count, &label(header.max, header.checksum))?;
            (self.txid, self.checksum) = (header.max, header.checksum);
        }
        Ok(ApplyOutcome::Applied)
    }
}

fn label(txid: u64, checksum: u64) -> Label {
    let mut label = Label::default();
    let mut rest = &mut label[..];
    rest.put_u64(txid);
    rest.put_u64(checksum);
    label
}
