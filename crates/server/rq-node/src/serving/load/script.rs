//! Runs a long SQL script on a copy of the database while the script is still being uploaded. A slow upload then
//! overlaps with the run, and errors are reported early.
//!
//! Writers do not wait for a client, however slowly it sends. So an early run counts only if nobody has written by the
//! time the script is complete. Otherwise it is dropped, and the script runs from its file while writes wait. An error
//! always counts: the copy had all writes from before the request.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_sqlite::ScriptError;
use tokio::{task::spawn_blocking, time::sleep};

use super::{Loads, ReplacementError, STEP_TIMEOUT};
use crate::{
    CopyForm, DatabaseCopy, Error, Route,
    base::command::step::{Part, ReplacementStep},
    serving::write::damage,
};

/// How often the script's file is polled for more data.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A script running on a copy. Dropping this cancels the run and removes the copy.
#[derive(Debug)]
pub struct ScriptRun {
    /// The leader's change mark before the copy was made.
    pub(super) mark: u64,
    pub(super) copy: DatabaseCopy,
    is_complete: Arc<AtomicBool>,
    run: tokio::task::JoinHandle<Result<(), ScriptError>>,
}

impl ScriptRun {
    /// Signals that the upload is complete, and waits for the run to finish.
    pub(super) async fn finish(&mut self) -> Result<(), ReplacementError> {
        self.is_complete.store(true, Ordering::Release);
        Ok((&mut self.run).await.map_err(|_| Error::ShuttingDown)??)
    }
}

impl Loads {
    /// Copies the database, and starts running a script on the copy.
    pub(super) async fn begin_run(
        &self,
        text: &Path,
        mark: u64,
    ) -> Result<ScriptRun, ReplacementError> {
        self.reads.sync(STEP_TIMEOUT).await?;
        self.writes.kind.forget();
        self.writes.kind.check_accepts_sql()?;
        if self.state.health.damage.is_reported() {
            let work = "a long script, which runs on a copy of that database,";
            return Err(Error::conflict(damage::refusal(work, &self.base.identity.name)).into());
        }
        let copy = self.reads.copy_database(CopyForm::Rollback, false, STEP_TIMEOUT).await?;
        let (path, is_complete) = (copy.path().to_owned(), Arc::default());
        let mut text = GrowingFile {
            file: File::open(text)?,
            is_complete: Arc::clone(&is_complete),
            copy: path.clone(),
        };
        let foreign_keys = self.base.options.foreign_keys;
        let memory = self.base.write_limits.settings().budget.memory;
        let local_time = Arc::clone(self.state.engine.readers.local_time());
        let run = spawn_blocking(move || {
            rq_sqlite::run_script_within(&path, foreign_keys, &mut text, memory, &local_time)
        });
        Ok(ScriptRun { mark, copy, is_complete, run })
    }

    /// See [`crate::Node::run_early`].
    pub(crate) async fn run_early(
        &self,
        text: &Path,
        route: &Route,
        place: &mut Option<ScriptRun>,
    ) -> Option<ReplacementError> {
        // An error here recurs, and is reported, when the upload is complete.
        let mark = self.step(ReplacementStep::new(0, Part::ChangeMark), route).await.ok()?;
        let early = place.insert(self.begin_run(text, mark).await.ok()?);
        while !early.run.is_finished()
            && self.state.progress.last_change() <= early.copy.applied.index
        {
            sleep(POLL_INTERVAL).await;
        }
        // Before the upload is complete, a run ends only with an error.
        let finished_run = place.take().filter(|early| early.run.is_finished())?;
        finished_run.run.await.ok()?.err().map(Into::into)
    }
}

/// Reads a file that is still being written.
struct GrowingFile {
    file: File,
    is_complete: Arc<AtomicBool>,
    /// The path of the database copy. Reading stops once the copy has been removed.
    copy: PathBuf,
}

impl Read for GrowingFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.copy.exists() {
            let is_complete = self.is_complete.load(Ordering::Acquire);
            match self.file.read(buffer)? {
                0 if !is_complete => std::thread::sleep(POLL_INTERVAL),
                count => return Ok(count),
            }
        }
        Err(io::Error::other("the load was aborted"))
    }
}
