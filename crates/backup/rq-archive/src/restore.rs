//! Restores a point into a file.
//!
//! The file is built as `NAME.rq.partial`. It is synced periodically, and `NAME.rq.partial.json` records the progress. An
//! interrupted restore resumes from there, which is safe because writing pages is idempotent.

use std::{
    fs,
    io::{self, BufReader, Read as _},
    os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, lchown},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_sqlite::Sums;
use serde::{Deserialize, Serialize};
use tempfile::TempPath;

use crate::{
    Archive, At, Catalog, Error, File, Plan,
    archive::json,
    download::Download,
    ltx::{
        Header,
        read::{Decoder, Position},
    },
    provenance::{FileAccess, record_ancestor},
};

/// Adjacent pages are written in runs of up to this many bytes. Progress is reported at the same interval.
const RUN_BYTES: usize = 1 << 20;
/// Progress is saved after this many bytes of pages.
const SAVE_INTERVAL_BYTES: usize = 64 << 20;
/// This many bytes are downloaded to measure the store's throughput.
const SAMPLE_BYTES: u64 = 32 << 20;

/// Gives a complete file its final name.
type Rename = fn(&Path, &Path, &Sums) -> io::Result<()>;

/// How a restore treats the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// At full speed.
    Fast,
    /// With small syncs, so that a log on the same disk never waits long.
    Gentle,
}

/// The saved progress of a restore.
#[derive(Serialize, Deserialize)]
struct SavedProgress {
    /// All files of its plan. Pages of any of them may have been written.
    files: Vec<File>,
    /// The number of completed files. `position` is within the next one.
    done: usize,
    position: Position,
}

impl Catalog {
    /// Restores a point into the file `to`, which is replaced, and compares it with the point's checksum. Damaged files
    /// are skipped if other files cover the same changes. `progress` receives the bytes downloaded since its last call.
    ///
    /// # Errors
    /// On any error, `to` is unchanged.
    pub fn restore(
        &mut self,
        txid: u64,
        to: &Path,
        pace: Pace,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Sums, Error> {
        let partial = PartialFile::open(to, pace)?;
        self.restore_with(txid, to, partial, progress, |from, to, _| fs::rename(from, to))
    }

    /// Changes a file that holds the point `from`, if that is known, to the point `txid`. Downloads only the files
    /// between the two, if they lead there.
    ///
    /// # Errors
    /// After an error, the file holds no known point.
    pub fn update(&mut self, from: Option<u64>, txid: u64, path: &Path) -> Result<(), Error> {
        let apply_later_files = |from| {
            let mut file = PartialFile::lock(path.to_owned(), Pace::Fast)?;
            let files = self.chain_from(from, txid);
            let applied = file.apply(&self.archive, &files, (0, None), &mut drop);
            drop(fs::remove_file(&file.saved));
            let header = applied?;
            let sums = file.sums(&header).map_err(Error::file(path))?;
            rq_blob::sync_file(&file.file).map_err(Error::file(path))?;
            Ok::<_, Error>([0, sums.total()].contains(&header.checksum))
        };
        if from == Some(txid) || matches!(from.map(apply_later_files), Some(Ok(true))) {
            return Ok(());
        }

        // The disk need not have space for both files.
        drop(fs::remove_file(path));
        self.restore(txid, path, Pace::Fast, &mut drop).map(drop)
    }

    /// Like [`Self::restore`], but never replaces a file, not even one that appears during the download.
    ///
    /// # Errors
    /// On any error, `to` is unchanged.
    pub fn restore_new(
        &mut self,
        txid: u64,
        to: &Path,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Sums, Error> {
        self.restore_with(txid, to, PartialFile::open(to, Pace::Fast)?, progress, rename_new)
    }

    /// Like [`Self::restore_new`], into the directory of the application whose file was archived.
    /// The file gets its former permissions and, in a directory of root, its former owner, who also
    /// gets the new directories.
    ///
    /// # Errors
    /// On any error, `to` is unchanged.
    pub fn restore_for_application(&mut self, txid: u64, to: &Path) -> Result<Sums, Error> {
        let access =
            self.head.as_ref().and_then(|head| head.author).map(|author| author.file.access);
        create_parents_for(to, access).map_err(Error::file(to))?;
        let partial = PartialFile::open(to, Pace::Fast)?;
        if let Some(access) = access {
            access.apply(&partial.file);
        }
        self.restore_with(txid, to, partial, &mut drop, rename_new)
    }

    fn restore_with(
        &mut self,
        txid: u64,
        to: &Path,
        mut partial: PartialFile,
        progress: &mut dyn FnMut(u64),
        rename: Rename,
    ) -> Result<Sums, Error> {
        let restored = self.skipping_damaged(|this| {
            let plan = this.try_plan(At::Txid(txid))?;
            let header = partial.fill(&this.archive, &plan.files, progress)?;
            let sums = partial.sums(&header).map_err(Error::file(&partial.path))?;
            if [0, sums.total()].contains(&header.checksum) {
                return Ok(sums);
            }
            Err(Error::Differs(format!(
                "the files of {} do not reproduce the archived database",
                plan.point
            )))
        });
        match &restored {
            Ok(sums) => {
                // A failed rename may remove the partial file, which must then not be resumed.
                drop(fs::remove_file(&partial.saved));
                partial.commit(to, rename, sums).map_err(Error::file(to))?;
            }
            Err(Error::Store(_) | Error::Key(_)) if partial.saved.exists() => return restored,
            Err(_) => drop(fs::remove_file(&partial.path)),
        }
        drop(fs::remove_file(&partial.saved));
        restored
    }

    /// Estimates how long fetching the files of a plan takes, by fetching some of them.
    pub fn estimate(&self, plan: &Plan) -> Result<Duration, Error> {
        let (began, mut taken) = (Instant::now(), 0);
        let mut input = Download::of(&self.archive, &plan.files, 0);
        for file in &plan.files {
            let end = SAMPLE_BYTES.min(taken + input.bytes_of(file)?);
            while taken < end {
                taken += input.take((end - taken).min(RUN_BYTES as u64))?.len() as u64;
            }
            if taken == SAMPLE_BYTES {
                break;
            }
        }
        Ok(began.elapsed().mul_f64(plan.bytes() as f64 / taken.max(1) as f64))
    }
}

fn rename_new(from: &Path, to: &Path, sums: &Sums) -> io::Result<()> {
    record_ancestor(from, sums.total());
    Ok(TempPath::try_from_path(from)?.persist_noclobber(to)?)
}

/// Creates the directories above a database. Those that would belong to root get its owner.
fn create_parents_for(database: &Path, access: Option<FileAccess>) -> io::Result<()> {
    let missing: Vec<_> =
        database.ancestors().skip(1).take_while(|parent| !parent.exists()).collect();
    rq_blob::create_parents(database)?;
    let Some(access) = access else { return Ok(()) };
    for directory in missing {
        if directory.metadata()?.uid() == 0 {
            // Some file systems have no owners.
            drop(lchown(directory, Some(access.user), Some(access.group)));
        }
    }
    Ok(())
}

/// The database file during a restore.
struct PartialFile {
    file: fs::File,
    path: PathBuf,
    saved: PathBuf,
    pace: Pace,
    /// Adjacent pages that are not written yet, and their offset.
    run: Vec<u8>,
    run_at: u64,
}

impl PartialFile {
    fn open(to: &Path, pace: Pace) -> Result<Self, Error> {
        Self::lock(to.with_added_extension("rq.partial"), pace)
    }

    /// Opens or creates the file at exactly this path.
    fn lock(path: PathBuf, pace: Pace) -> Result<Self, Error> {
        let mut options = fs::File::options();
        // The file may be given to another user, who must not choose it with a symbolic link.
        options.custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed());
        let file =
            options.read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = file.map_err(Error::file(&path))?;
        if let Err(fs::TryLockError::WouldBlock) = file.try_lock() {
            return Err(Error::file(&path)(io::Error::other("another restore is writing it")));
        }
        let saved = path.with_added_extension("json");
        if file.metadata().map_err(Error::file(&path))?.len() == 0 {
            drop(fs::remove_file(&saved));
        }
        Ok(Self { file, saved, path, pace, run: Vec::new(), run_at: 0 })
    }

    /// Applies the files that an earlier restore has not, and returns the header of the last.
    fn fill(
        &mut self,
        archive: &Archive,
        files: &[File],
        progress: &mut dyn FnMut(u64),
    ) -> Result<Header, Error> {
        let start = self.resume(files).map_err(Error::file(&self.path))?;
        self.apply(archive, files, start, progress)
    }

    /// Applies the files from a position in one of them on, and returns the header of the last.
    fn apply(
        &mut self,
        archive: &Archive,
        files: &[File],
        (first, mut resumed): (usize, Option<Position>),
        progress: &mut dyn FnMut(u64),
    ) -> Result<Header, Error> {
        let path = self.path.clone();
        let failed = Error::file(&path);
        progress(files[..first].iter().map(|file| file.bytes).sum());
        let mut input = Download::of(archive, &files[first..], resumed.map_or(0, |at| at.offset));
        let (mut written, mut last) = (0, None);
        for (done, file) in files.iter().enumerate().skip(first) {
            let mut decoder = match resumed.take() {
                Some(at) => Decoder::resume(file, &mut input, archive.header(file)?, at)?,
                None => Decoder::begin(file, &mut input)?,
            };
            let mut reported = 0;
            while let Some((number, page)) = decoder.next()? {
                self.write(number, page).map_err(failed)?;
                written += page.len();
                if written.is_multiple_of(RUN_BYTES) {
                    let position = decoder.position();
                    let saved = || SavedProgress { files: files.to_vec(), done, position };
                    self.sync_and_save(written.is_multiple_of(SAVE_INTERVAL_BYTES).then(saved))
                        .map_err(failed)?;
                    progress(position.offset - std::mem::replace(&mut reported, position.offset));
                }
            }
            self.flush()
                .and_then(|()| self.file.set_len(decoder.header.database_bytes()))
                .map_err(failed)?;
            progress(file.bytes - reported);
            last = Some(decoder.header);
        }
        last.ok_or(Error::Empty)
    }

    /// Returns the file and position at which to resume. Truncates the result of an earlier restore if it does not fit this plan.
    fn resume(&mut self, files: &[File]) -> io::Result<(usize, Option<Position>)> {
        self.run.clear();
        let saved = fs::read(&self.saved)
            .ok()
            .and_then(|saved| serde_json::from_slice::<SavedProgress>(&saved).ok());
        match saved.filter(|saved| files.starts_with(&saved.files) && saved.done < files.len()) {
            Some(SavedProgress { done, position, .. }) => {
                self.sync_and_save(Some(SavedProgress { files: files.to_vec(), done, position }))?;
                Ok((done, Some(position)))
            }
            None => {
                drop(fs::remove_file(&self.saved));
                self.file.set_len(0).map(|()| (0, None))
            }
        }
    }

    fn write(&mut self, number: u32, page: &[u8]) -> io::Result<()> {
        let offset = u64::from(number - 1) * page.len() as u64;
        if offset != self.run_at + self.run.len() as u64 {
            self.flush()?;
            self.run_at = offset;
        }
        self.run.extend_from_slice(page);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.run, self.run_at)?;
        self.run.clear();
        Ok(())
    }

    fn sync_and_save(&mut self, saved: Option<SavedProgress>) -> io::Result<()> {
        self.flush()?;
        if saved.is_some() || self.pace == Pace::Gentle {
            rq_blob::sync_file(&self.file)?;
        }
        // A torn write leaves invalid JSON, which is treated as no saved progress.
        saved.map_or(Ok(()), |saved| fs::write(&self.saved, json(&saved)))
    }

    /// Computes the checksums of the file's actual contents.
    fn sums(&self, header: &Header) -> io::Result<Sums> {
        let mut sums = Sums::default();
        sums.resize(header.page_size, header.page_count);
        let mut reader = BufReader::with_capacity(RUN_BYTES, fs::File::open(&self.path)?);
        let mut page = vec![0; header.page_size as usize];
        for number in 1..=header.page_count {
            reader.read_exact(&mut page)?;
            sums.set(number, &page);
        }
        Ok(sums)
    }

    fn commit(&self, to: &Path, rename: Rename, sums: &Sums) -> io::Result<()> {
        rq_blob::sync_file(&self.file)?;
        rq_blob::keep_directory_owner(&self.file, to);
        rename(&self.path, to, sums)?;
        rq_blob::sync_file(&fs::File::open(to.with_file_name("."))?)
    }
}
