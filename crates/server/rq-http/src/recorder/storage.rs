//! The thread that copies the journal to the disk, and removes old files. It never syncs.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Read as _},
    os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rq_recorder::{
    FilePair,
    format::{self, SAMPLES, TEXTS},
    retention::{self, allocated_bytes},
};

use super::Recorder;

/// How long the samples of an idle node stay unwritten.
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// The time between attempts after an error.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// The files take at most this fraction of the disk.
const DISK_FRACTION: u64 = 100;
/// No more than this is read of a file. A larger one was not written by a recorder.
const FILE_BYTES_MAX: u64 = 4 << 20;

struct Storage<'a> {
    recorder: &'a Recorder,
    /// The value of `-limit-recorder-bytes`.
    configured_limit: u64,
    /// Below `-limit-free-space`, how much of the space of removed files is still unused.
    freed_bytes: u64,
    /// The number of the newest pair for which old files were removed.
    trimmed_for: Option<u64>,
    /// The time up to which forgotten texts are known to be erased.
    erased_until_ms: Option<i64>,
}

/// Writes the journal until `must_stop` is set, and then once more.
pub(super) fn run(recorder: &Recorder, configured_limit: u64, must_stop: &AtomicBool) {
    let mut storage = Storage {
        recorder,
        configured_limit,
        freed_bytes: 0,
        trimmed_for: None,
        erased_until_ms: None,
    };
    let mut next_write = Instant::now();
    let mut is_failing = false;
    loop {
        let is_last = must_stop.load(Ordering::Acquire);
        let forgotten_until_ms = recorder.node.forgotten_until_ms();
        let is_urgent =
            recorder.journal().take_urgency() || forgotten_until_ms != storage.erased_until_ms;

        if is_last || Instant::now() >= next_write || (is_urgent && !is_failing) {
            let result = storage.erase_texts(forgotten_until_ms).and_then(|()| storage.write());
            if let Err(error) = &result
                && !is_failing
            {
                tracing::warn!(
                    component = "recorder",
                    "cannot write to {}: {error}; the node continues, but rqctl report may have a gap",
                    recorder.directory.display()
                );
            }
            is_failing = result.is_err();
            next_write = Instant::now() + if is_failing { RETRY_INTERVAL } else { IDLE_INTERVAL };
        }
        if is_last {
            return;
        }
        thread::park_timeout(RETRY_INTERVAL);
    }
}

impl Storage<'_> {
    /// Brings the files up to date with the journal.
    fn write(&mut self) -> io::Result<()> {
        let Recorder { node, directory, .. } = self.recorder;
        let disk = node.recorder_disk();
        let limit = self.configured_limit.min(disk.total_bytes.unwrap_or(u64::MAX) / DISK_FRACTION);
        let file_bytes = retention::file_bytes(limit);
        if !disk.is_below_limit {
            self.freed_bytes = 0;
        }

        let pairs: Vec<FilePair> = {
            let mut journal = self.recorder.journal();
            journal.set_file_bytes(file_bytes);
            journal.files().cloned().collect()
        };
        let first_sequence = self.first_sequence()?;
        for (position, pair) in pairs.iter().enumerate() {
            let sequence = first_sequence.saturating_add(pair.number);
            if self.trimmed_for < Some(pair.number) {
                self.remove_old(sequence, |used, _| {
                    used.saturating_add(file_bytes as u64) > limit
                })?;
                self.trimmed_for = Some(pair.number);
            }

            for (extension, content) in [(SAMPLES, &pair.samples), (TEXTS, &pair.texts)] {
                // The length on disk says what is missing, also after an error or a deletion.
                let path = path(directory, sequence, extension);
                let length = fs::metadata(&path).map_or(0, |file| file.len());
                let growth =
                    allocated_bytes(content.len() as u64).saturating_sub(allocated_bytes(length));
                if disk.is_below_limit && !self.free_space(sequence, growth)? {
                    return Ok(());
                }
                append(&path, length, content)?;
            }
            if position + 1 < pairs.len() {
                self.recorder.journal().release(pair.number);
            }
        }
        Ok(())
    }

    /// Creates the directory if it is missing, and returns the number of this process's first file.
    fn first_sequence(&self) -> io::Result<u64> {
        let Recorder { directory, first_sequence, .. } = self.recorder;
        if !directory.is_dir() {
            DirBuilder::new().mode(0o700).create(directory)?;
        }
        if let Some(sequence) = first_sequence.get() {
            return Ok(*sequence);
        }
        let last = list(directory)?.pop_last().map_or(0, |(sequence, _)| sequence);
        Ok(*first_sequence.get_or_init(|| last.saturating_add(1)))
    }

    /// Takes `bytes` from the space of removed files, on a disk that is below its limit. Returns
    /// false if no older file is left to remove.
    fn free_space(&mut self, sequence: u64, bytes: u64) -> io::Result<bool> {
        if self.freed_bytes < bytes {
            let missing = bytes - self.freed_bytes;
            self.freed_bytes += self.remove_old(sequence, |_, freed| freed < missing)?;
        }
        let Some(rest) = self.freed_bytes.checked_sub(bytes) else { return Ok(false) };
        self.freed_bytes = rest;
        Ok(true)
    }

    /// Removes pairs that precede `sequence`, while `is_needed` holds for the bytes that those
    /// still use and the bytes that were freed. Returns the latter.
    fn remove_old(&self, sequence: u64, is_needed: impl Fn(u64, u64) -> bool) -> io::Result<u64> {
        let directory = &self.recorder.directory;
        let older = list(directory)?.into_iter().filter(|(older, _)| *older < sequence);
        let (mut sequences, mut sizes): (Vec<_>, Vec<_>) = older.unzip();

        let mut freed = 0_u64;
        while is_needed(sizes.iter().copied().fold(0, u64::saturating_add), freed)
            && let Some(position) = retention::next_to_remove(&sizes)
        {
            remove_pair(directory, sequences.remove(position))?;
            freed = freed.saturating_add(sizes.remove(position));
        }
        Ok(freed)
    }

    /// Deletes the texts of all files that were begun before `rqctl history forget`'s time.
    fn erase_texts(&mut self, forgotten_until_ms: Option<i64>) -> io::Result<()> {
        let Some(until_ms) = forgotten_until_ms else { return Ok(()) };
        if forgotten_until_ms == self.erased_until_ms {
            return Ok(());
        }
        let Recorder { directory, .. } = self.recorder;
        self.recorder.journal().forget_texts(self.recorder.uptime_ms(), until_ms);

        for sequence in list(directory)?.into_keys() {
            let texts = path(directory, sequence, TEXTS);
            let start_time = || format::start_time(&read(&path(directory, sequence, SAMPLES)));
            if texts.exists() && start_time().is_none_or(|start| start <= until_ms) {
                remove(&texts)?;
            }
        }
        self.erased_until_ms = forgotten_until_ms;
        Ok(())
    }
}

pub(super) fn path(directory: &Path, sequence: u64, extension: &str) -> PathBuf {
    directory.join(format::file_name(sequence, extension))
}

/// The space that each pair of files takes, by its sequence number.
pub(super) fn list(directory: &Path) -> io::Result<BTreeMap<u64, u64>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        entries => entries?,
    };
    let mut sizes = BTreeMap::<u64, u64>::new();
    for entry in entries {
        let entry = entry?;
        if let Some(sequence) = entry.file_name().to_str().and_then(format::sequence_of)
            && let Ok(file) = entry.metadata()
            && file.is_file()
        {
            let size = sizes.entry(sequence).or_default();
            *size = size.saturating_add(allocated_bytes(file.len()));
        }
    }
    Ok(sizes)
}

/// The content of a file, as far as it can be read.
pub(super) fn read(path: &Path) -> Vec<u8> {
    let mut content = Vec::new();
    drop(File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut content)));
    content
}

/// Removes all files of the recorder, and their directory if nothing else is in it.
pub(super) fn remove_all(directory: &Path) {
    let removed = list(directory).and_then(|pairs| {
        pairs.into_keys().try_for_each(|sequence| remove_pair(directory, sequence))
    });
    match removed {
        Ok(()) => drop(fs::remove_dir(directory)),
        Err(error) => {
            tracing::warn!(component = "recorder", "cannot empty {}: {error}", directory.display());
        }
    }
}

/// Writes the part of `content` that follows the first `length` bytes.
fn append(path: &Path, length: u64, content: &[u8]) -> io::Result<()> {
    let missing = usize::try_from(length).ok().and_then(|length| content.get(length..));
    let Some(missing) = missing.filter(|missing| !missing.is_empty()) else { return Ok(()) };
    let file =
        OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    file.write_all_at(missing, length)
}

fn remove_pair(directory: &Path, sequence: u64) -> io::Result<()> {
    remove(&path(directory, sequence, TEXTS))?;
    remove(&path(directory, sequence, SAMPLES))
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
