//! Reads the rows of a file in a thread, and divides them into batches.

use std::{collections::VecDeque, mem, thread};

use rq_rows::FileError;
use tokio::sync::mpsc;

use crate::{
    check::Checked,
    inserts::{Builder, Inserts},
    job::Job,
    spool::Input,
    walk::{Record, Walk},
};

/// The number of rows in a batch, without `--batch`.
pub(super) const DEFAULT_ROWS: u32 = 1000;

/// The maximum size of a request's rows in the file, unless a single row is larger.
const REQUEST_BYTES_MAX: usize = 2 << 20;

/// Without `--batch`, this many batches are read ahead, and each is at most this fraction of a request.
const BATCHES_AHEAD: usize = 16;

/// Rows that are committed together.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) rows: Vec<PendingRow>,
    /// The statements that insert the rows, except those already rejected.
    pub(super) inserts: Inserts,
    pub(super) bytes: usize,
}

/// A row in a batch.
pub(super) struct PendingRow {
    pub(super) line: usize,
    /// Its original text in the file.
    pub(super) text: String,
    /// Why it cannot be inserted, if that is known.
    pub(super) refusal: Option<String>,
}

/// The size of a [`Batch`] before another was appended to it.
#[derive(Clone, Copy)]
pub(super) struct Seam {
    rows: usize,
    statements: usize,
    bytes: usize,
}

impl Batch {
    /// The first and the last line.
    pub(super) fn lines(&self) -> (usize, usize) {
        self.rows
            .first()
            .zip(self.rows.last())
            .map_or((0, 0), |(first, last)| (first.line, last.line))
    }

    /// Adds the rows of the next batch.
    pub(super) fn append(&mut self, next: Self) -> Seam {
        let statements = self.inserts.statements.len();
        let seam = Seam { rows: self.rows.len(), statements, bytes: self.bytes };
        self.rows.extend(next.rows);
        self.inserts.statements.extend(next.inserts.statements);
        self.inserts.groups.extend(next.inserts.groups);
        self.bytes += next.bytes;
        seam
    }

    /// Reverses [`Self::append`].
    fn split_off(&mut self, seam: Seam) -> Self {
        let inserts = Inserts {
            statements: self.inserts.statements.split_off(seam.statements),
            groups: self.inserts.groups.split_off(seam.statements),
        };
        let bytes = mem::replace(&mut self.bytes, seam.bytes) - seam.bytes;
        Self { rows: self.rows.split_off(seam.rows), inserts, bytes }
    }
}

/// The batches that were not sent yet.
pub(super) struct LaterBatches {
    /// Those that were received, and then put back.
    returned: VecDeque<Result<Batch, FileError>>,
    receiver: mpsc::Receiver<Result<Batch, FileError>>,
}

impl LaterBatches {
    /// Starts to read a validated file.
    pub(super) fn read(job: Job, file: Input, checked: Checked) -> Self {
        let ahead = if job.rows.batch.is_some() { 1 } else { BATCHES_AHEAD };
        let (sender, receiver) = mpsc::channel(ahead);
        thread::spawn(move || read(&job, &file, &checked, REQUEST_BYTES_MAX / ahead, &sender));
        Self { returned: VecDeque::new(), receiver }
    }

    /// The next batch, or `None` at the end of the file.
    pub(super) async fn next(&mut self) -> Option<Result<Batch, FileError>> {
        match self.returned.pop_front() {
            Some(batch) => Some(batch),
            None => self.receiver.recv().await,
        }
    }

    /// Appends the next batches to `batch`, as long as it fits a request of `rows_max` rows.
    pub(super) async fn fill(&mut self, batch: &mut Batch, rows_max: usize) -> Vec<Seam> {
        let mut seams = Vec::new();
        while batch.rows.len() < rows_max
            && let Some(next) = self.next().await
        {
            match next {
                Ok(next)
                    if batch.rows.len() + next.rows.len() <= rows_max
                        && batch.bytes + next.bytes <= REQUEST_BYTES_MAX =>
                {
                    seams.push(batch.append(next));
                }
                other => {
                    self.returned.push_front(other);
                    break;
                }
            }
        }
        seams
    }

    /// Reverses [`Self::fill`].
    pub(super) fn take_back(&mut self, batch: &mut Batch, seams: Vec<Seam>) {
        for seam in seams.into_iter().rev() {
            self.returned.push_front(Ok(batch.split_off(seam)));
        }
    }
}

/// Reads rows and sends them to the channel in batches, with backpressure.
fn read(
    job: &Job,
    file: &Input,
    checked: &Checked,
    bytes_max: usize,
    batches: &mpsc::Sender<Result<Batch, FileError>>,
) {
    let walk = match Walk::begin(job, file, checked.table.clone(), "loading") {
        Ok(walk) => walk,
        Err(wrong) => return drop(batches.blocking_send(Err(wrong))),
    };
    let mut batch = Batch::default();
    let mut builder = Builder::new(job, checked);
    let rows_max = job.rows.batch.unwrap_or(DEFAULT_ROWS) as usize;
    let skipped = usize::try_from(job.rows.skip_rows).unwrap_or(usize::MAX);

    for record in walk.skip(skipped) {
        let (line, text, refusal) = match record {
            Ok(Record { line, text, cells, .. }) => (line, text, builder.add(cells).err()),
            Err(FileError { line, text: Some(text), column, reason }) => {
                let column = column.map_or_else(String::new, |column| format!("column {column}: "));
                (line, text, Some(format!("{column}{reason}")))
            }
            Err(wrong) => return drop(batches.blocking_send(Err(wrong))),
        };
        batch.bytes += text.len();
        batch.rows.push(PendingRow { line, text, refusal });
        if batch.rows.len() >= rows_max || batch.bytes >= bytes_max {
            batch.inserts = builder.take();
            // The receiver has stopped and reports its own error.
            if batches.blocking_send(Ok(mem::take(&mut batch))).is_err() {
                return;
            }
        }
    }
    if !batch.rows.is_empty() {
        batch.inserts = builder.take();
        drop(batches.blocking_send(Ok(batch)));
    }
}
