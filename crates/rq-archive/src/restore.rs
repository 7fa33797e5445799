//! Restores a point into a file.
//!
//! The file grows as `NAME.partial`. Now and then it is synced, and `NAME.partial.json` notes how far it is. A restore that
//! was interrupted goes on from there, because writing the same pages again changes nothing.

use std::{
    fs,
    io::{self, BufReader, Read as _},
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_sqlite::Sums;
use serde::{Deserialize, Serialize};

use crate::{
    Archive, At, Catalog, Error, File, Plan,
    archive::json,
    download::Download,
    ltx::{
        Header,
        read::{Decoder, Position},
    },
};

/// Adjacent pages are written in runs of up to this many bytes. Progress is reported at the same interval.
const RUN_BYTES: usize = 1 << 20;
/// After this many bytes of pages it is noted how far the restore is.
const NOTE_BYTES: usize = 64 << 20;
/// So many bytes are fetched to see how fast the store is.
const SAMPLE_BYTES: u64 = 32 << 20;

/// How a restore treats the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// As fast as it goes.
    Fast,
    /// With small syncs, so that a log on the same disk never waits long.
    Gentle,
}

/// How far a restore is.
#[derive(Serialize, Deserialize)]
struct Note {
    /// All files of its plan. Pages of any of them may have been written.
    files: Vec<File>,
    /// How many of them are done, and the place in the next.
    done: usize,
    position: Position,
}

impl Catalog {
    /// Restores a point into the file `to`, which is replaced, and compares it with the point's checksum. Damaged files are
    /// left out if others hold the same. `progress` gets the bytes that were fetched since its last call.
    ///
    /// # Errors
    /// `to` is unchanged then.
    pub fn restore(
        &mut self,
        txid: u64,
        to: &Path,
        pace: Pace,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Sums, Error> {
        let mut partial = Partial::open(to, pace)?;
        let restored = self.around_damage(|this| {
            let plan = this.try_plan(At::Txid(txid))?;
            let header = partial.fill(&this.archive, &plan.files, progress)?;
            let sums = partial.sums(&header).map_err(Error::file(&partial.path))?;
            if [0, sums.total()].contains(&header.checksum) {
                return Ok(sums);
            }
            Err(Error::Differs(format!(
                "the files of {} do not give the database that was archived",
                plan.point
            )))
        });
        match &restored {
            Ok(_) => partial.name(to).map_err(Error::file(to))?,
            Err(Error::Store(_)) if partial.note.exists() => return restored,
            Err(_) => drop(fs::remove_file(&partial.path)),
        }
        drop(fs::remove_file(&partial.note));
        restored
    }

    /// Estimates how long fetching the files of a plan takes, by fetching some of them.
    pub fn estimate(&self, plan: &Plan) -> Result<Duration, Error> {
        let (began, mut taken) = (Instant::now(), 0);
        let mut input = Download::of(&self.archive, &plan.files, 0);
        while let left @ 1.. = plan.bytes().min(SAMPLE_BYTES) - taken {
            taken += input.take(left.min(RUN_BYTES as u64))?.len() as u64;
        }
        Ok(began.elapsed().mul_f64(plan.bytes() as f64 / taken.max(1) as f64))
    }
}

/// The file while it grows.
struct Partial {
    file: fs::File,
    path: PathBuf,
    note: PathBuf,
    pace: Pace,
    /// Neighbouring pages that are not written yet, and their offset.
    run: Vec<u8>,
    run_at: u64,
}

impl Partial {
    fn open(to: &Path, pace: Pace) -> Result<Self, Error> {
        let path = to.with_added_extension("partial");
        let mut options = fs::File::options();
        let file =
            options.read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = file.map_err(Error::file(&path))?;
        if let Err(fs::TryLockError::WouldBlock) = file.try_lock() {
            return Err(Error::file(&path)(io::Error::other("another restore is writing it")));
        }
        let note = path.with_added_extension("json");
        if file.metadata().map_err(Error::file(&path))?.len() == 0 {
            drop(fs::remove_file(&note));
        }
        Ok(Self { file, note, path, pace, run: Vec::new(), run_at: 0 })
    }

    /// Applies the files, and returns the header of the last.
    fn fill(
        &mut self,
        archive: &Archive,
        files: &[File],
        progress: &mut dyn FnMut(u64),
    ) -> Result<Header, Error> {
        let path = self.path.clone();
        let failed = Error::file(&path);
        let (first, mut resumed) = self.resume(files).map_err(failed)?;
        progress(files[..first].iter().map(|file| file.bytes).sum());
        let mut input = Download::of(archive, &files[first..], resumed.map_or(0, |at| at.offset));
        let (mut written, mut last) = (0, None);
        for (done, file) in files.iter().enumerate().skip(first) {
            let mut decoder = match resumed.take() {
                Some(at) => Decoder::resume(file, &mut input, archive.header(file)?, at),
                None => Decoder::begin(file, &mut input)?,
            };
            let mut told = 0;
            while let Some((number, page)) = decoder.next()? {
                self.write(number, page).map_err(failed)?;
                written += page.len();
                if written.is_multiple_of(RUN_BYTES) {
                    let position = decoder.position();
                    let note = || Note { files: files.to_vec(), done, position };
                    self.settle(written.is_multiple_of(NOTE_BYTES).then(note)).map_err(failed)?;
                    progress(position.offset - std::mem::replace(&mut told, position.offset));
                }
            }
            self.flush()
                .and_then(|()| self.file.set_len(decoder.header.database_bytes()))
                .map_err(failed)?;
            progress(file.bytes - told);
            last = Some(decoder.header);
        }
        last.ok_or(Error::Empty)
    }

    /// Where to go on: the file, and the place in it. Empties what an earlier restore left if it is of no use.
    fn resume(&mut self, files: &[File]) -> io::Result<(usize, Option<Position>)> {
        self.run.clear();
        let note =
            fs::read(&self.note).ok().and_then(|note| serde_json::from_slice::<Note>(&note).ok());
        match note.filter(|note| files.starts_with(&note.files) && note.done < files.len()) {
            Some(Note { done, position, .. }) => {
                self.settle(Some(Note { files: files.to_vec(), done, position }))?;
                Ok((done, Some(position)))
            }
            None => {
                drop(fs::remove_file(&self.note));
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

    fn settle(&mut self, note: Option<Note>) -> io::Result<()> {
        self.flush()?;
        if note.is_some() || self.pace == Pace::Gentle {
            self.file.sync_data()?;
        }
        // A note that is torn is no JSON, and counts as none.
        note.map_or(Ok(()), |note| fs::write(&self.note, json(&note)))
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

    fn name(&self, to: &Path) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.path, to)?;
        fs::File::open(to.with_file_name("."))?.sync_all()
    }
}
