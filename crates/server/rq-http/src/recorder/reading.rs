//! Reads this node's records for a request: one request at a time, on a thread of its own, and with
//! a deadline. If the disk does not respond, the request gets the records that are in memory.

use std::{
    fs,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_recorder::{
    FilePair, Journal,
    format::{SAMPLES, TEXTS},
};
use tokio::sync::oneshot;

use super::{Recorder, measurements, storage};

/// The error of a node without a recorder.
pub(crate) const IS_OFF: &str = "the recorder is turned off (-limit-recorder-bytes 0)";

/// Which records a request needs.
#[derive(Clone, Copy)]
pub(crate) struct Wanted {
    /// Older files are skipped, except for the last of them.
    pub(crate) since_ms: i64,
    /// Whether the caller may see the texts. Otherwise they are empty.
    pub(crate) has_texts: bool,
    /// Whether a sample of this moment is added, which is not stored.
    pub(crate) includes_present: bool,
    /// How long the disk may take.
    pub(crate) timeout: Duration,
}

/// The files of a node, oldest first.
pub(crate) struct Files<'a> {
    pub(crate) pairs: &'a mut dyn Iterator<Item = FilePair>,
    /// Whether the files on disk are missing, because they could not be read in time.
    pub(crate) is_partial: bool,
}

/// Passes the files to `work`, and returns its result.
pub(crate) async fn read<T: Send + 'static>(
    recorder: &Arc<Recorder>,
    wanted: Wanted,
    work: impl Fn(Files<'_>) -> T + Copy + Send + 'static,
) -> T {
    let deadline = Instant::now() + wanted.timeout;
    let from_disk = async {
        // A thread that hangs keeps the permit, so that no further threads pile up.
        let permit = Arc::clone(&recorder.reading).acquire_owned().await.ok()?;
        let (sender, result) = oneshot::channel();
        let recorder = Arc::clone(recorder);
        let read = move || {
            drop(sender.send(recorder.read_all(wanted, deadline, work)));
            drop(permit);
        };
        thread::Builder::new().name("recorder-reader".to_owned()).spawn(read).ok()?;
        result.await.ok()?
    };
    if let Ok(Some(result)) = tokio::time::timeout(wanted.timeout, from_disk).await {
        return result;
    }

    let mut journal = recorder.journal().clone();
    journal.settle(recorder.uptime_ms());
    work(Files { pairs: &mut in_memory(&journal, wanted), is_partial: true })
}

impl Recorder {
    /// Runs `work` on the files on disk and in memory; `None` if they cannot be read in time.
    fn read_all<T>(
        &self,
        wanted: Wanted,
        deadline: Instant,
        work: impl FnOnce(Files<'_>) -> T,
    ) -> Option<T> {
        let journal = self.copy_journal(wanted.includes_present);
        let mut sequences: Vec<_> = storage::list(&self.directory).ok()?.into_keys().collect();

        // The copy in memory is newer than the one on disk.
        if let Some((first, oldest)) = self.first_sequence.get().zip(journal.files().next()) {
            sequences.retain(|sequence| *sequence < first.saturating_add(oldest.number));
        }
        let first_wanted = sequences.iter().position(|it| !self.is_older(*it, wanted.since_ms));
        let first_read = first_wanted.unwrap_or(sequences.len()).saturating_sub(1);

        let read = |sequence, extension| {
            storage::read(&storage::path(&self.directory, sequence, extension))
        };
        let sequences =
            sequences.into_iter().skip(first_read).take_while(|_| Instant::now() < deadline);
        let on_disk = sequences.map(|sequence| FilePair {
            number: 0,
            samples: read(sequence, SAMPLES),
            texts: if wanted.has_texts { read(sequence, TEXTS) } else { Vec::new() },
        });
        let mut pairs = on_disk.chain(in_memory(&journal, wanted));
        let result = work(Files { pairs: &mut pairs, is_partial: false });
        (Instant::now() < deadline).then_some(result)
    }

    /// Copies the journal, with all that the sampler has not recorded yet if `includes_present`.
    fn copy_journal(&self, includes_present: bool) -> Journal {
        let mut journal = self.journal().clone();
        journal.settle(self.uptime_ms());
        if includes_present && let Some(service) = self.service.upgrade() {
            let measurements = measurements::take(&service, &self.node);
            let now = self.uptime_ms();
            self.node.with_statement_totals(|totals| journal.add_statements(now, totals));
            journal.add_sample(now, &measurements);
        }
        journal
    }

    /// Whether a file was last written before a time.
    fn is_older(&self, sequence: u64, time_ms: i64) -> bool {
        let file = fs::metadata(storage::path(&self.directory, sequence, SAMPLES));
        let modified = file.and_then(|file| file.modified()).ok();
        let modified = modified.and_then(|time| Timestamp::try_from(time).ok());
        modified.is_some_and(|time| time.as_millisecond() < time_ms)
    }
}

fn in_memory(journal: &Journal, wanted: Wanted) -> impl Iterator<Item = FilePair> {
    journal.files().cloned().map(move |mut pair| {
        if !wanted.has_texts {
            pair.texts.clear();
        }
        pair
    })
}
