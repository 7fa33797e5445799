//! Gives up on an operation that makes no progress, if the process has set a timeout.
//!
//! A system call on a network share may never return, and cannot be cancelled. So local operations
//! run on a thread of their own, which is left behind when the timeout expires.

use std::{
    io::{self, BufReader, ErrorKind, Read},
    path::Path,
    sync::{
        Mutex,
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use rq_sync::lock;
use rq_text::duration::GoDuration;

use crate::{Step, local::TRANSFER_BYTES};

/// How often [`while_responsive`] checks the file system.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

static TIMEOUT: Mutex<Option<Duration>> = Mutex::new(None);

/// The last operation that has timed out, until [`take_expired`] returns it.
static EXPIRED: Mutex<Option<Expired>> = Mutex::new(None);

/// An operation that has timed out.
#[derive(Debug)]
pub struct Expired {
    /// What has made no progress, and for how long.
    pub message: String,
    /// The thread of a local operation.
    thread: Option<thread::JoinHandle<()>>,
}

impl Expired {
    /// Whether the operation's system call has still not returned.
    pub fn is_blocked(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| !thread.is_finished())
    }
}

/// Sets how long any operation of this process may go without progress. The default is no limit.
pub fn set(timeout: Option<Duration>) {
    *lock(&TIMEOUT) = timeout.filter(|timeout| !timeout.is_zero());
}

pub(crate) fn get() -> Option<Duration> {
    *lock(&TIMEOUT)
}

/// Returns the last operation that has timed out, and lets local operations begin again.
pub fn take_expired() -> Option<Expired> {
    lock(&EXPIRED).take()
}

/// Runs `work`, which accesses `path`, and waits for as long as it makes progress.
///
/// # Errors
/// Those of `work`, or [`ErrorKind::TimedOut`]. While an earlier operation is still blocked, this
/// fails at once, or else each step of a cleanup would wait as long again.
pub fn bounded<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let Some(timeout) = get() else { return work(path) };
    let step = Step::current();
    step.advance();
    let (thread, result) = start(path, work)?;

    while let Some(remaining) = timeout.checked_sub(step.idle_time()) {
        match result.recv_timeout(remaining) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Err(ErrorKind::Interrupted.into()),
        }
    }

    let reason = describe(timeout);
    let message = format!("{}: {reason}", path.display());
    *lock(&EXPIRED) = Some(Expired { message, thread: Some(thread) });
    Err(io::Error::new(ErrorKind::TimedOut, reason))
}

/// Like [`bounded`], for work that cannot report its progress, such as SQLite's reading of a file.
/// Waits for as long as the file system of `path` responds.
///
/// # Errors
/// [`ErrorKind::TimedOut`].
pub fn while_responsive<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> T + Send + 'static,
) -> io::Result<T> {
    if get().is_none() {
        return Ok(work(path));
    }
    let (_, result) = start(path, work)?;
    loop {
        match result.recv_timeout(PROBE_INTERVAL) {
            Ok(result) => return Ok(result),
            // Unlike the attributes of a file, those of a file system are not cached.
            Err(RecvTimeoutError::Timeout) => {
                bounded(path, |path| Ok(rustix::fs::statvfs(path).is_ok()))?;
            }
            Err(RecvTimeoutError::Disconnected) => return Err(ErrorKind::Interrupted.into()),
        }
    }
}

/// Starts `work` on a thread, in the scope of the current step.
fn start<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> T + Send + 'static,
) -> io::Result<(thread::JoinHandle<()>, Receiver<T>)> {
    if lock(&EXPIRED).as_ref().is_some_and(Expired::is_blocked) {
        #[expect(
            clippy::mem_forget,
            reason = "dropping the work could close a file, and so block"
        )]
        std::mem::forget(work);
        return Err(io::Error::new(ErrorKind::TimedOut, describe(get().unwrap_or_default())));
    }
    let step = Step::current();
    let path = path.to_owned();
    let (sender, receiver) = mpsc::channel();
    let run = move || drop(sender.send(step.blocking_scope(|| work(&path))));
    Ok((thread::Builder::new().spawn(run)?, receiver))
}

/// Returns a reader of the file at `path` whose reads are [`bounded`].
pub fn bounded_reader(path: &Path, file: impl Read + Send + 'static) -> Box<dyn Read + Send> {
    if get().is_none() {
        return Box::new(file);
    }
    let reader = BoundedReader { path: path.into(), file: Some(file) };
    Box::new(BufReader::with_capacity(TRANSFER_BYTES, reader))
}

struct BoundedReader<R> {
    path: Box<Path>,
    /// `None` after a failed read.
    file: Option<R>,
}

impl<R: Read + Send + 'static> Read for BoundedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = self.file.take().ok_or(io::Error::other("an earlier read has failed"))?;
        let mut bytes = vec![0; buffer.len().min(TRANSFER_BYTES)];
        let (count, bytes, file) =
            bounded(&self.path, move |_| Ok((file.read(&mut bytes)?, bytes, file)))?;
        self.file = Some(file);
        buffer[..count].copy_from_slice(&bytes[..count]);
        Ok(count)
    }
}

/// Awaits a request to an object store or a file server, for as long as it makes progress.
pub(crate) async fn bounded_request<T>(
    request: impl Future<Output = object_store::Result<T>>,
) -> object_store::Result<T> {
    let step = Step::current();
    let result = match get() {
        None => request.await,
        Some(timeout) => unless_idle(&step, timeout, request).await.unwrap_or_else(|| {
            let message = describe(timeout);
            *lock(&EXPIRED) = Some(Expired { message: message.clone(), thread: None });
            Err(crate::cloud::failure(message))
        }),
    };
    if result.is_ok() {
        step.advance();
    }
    result
}

/// Awaits `work`; `None` if `step` does not advance for `timeout`.
async fn unless_idle<T>(
    step: &Step,
    timeout: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut work = Box::pin(work);
    let mut remaining = timeout;
    while !remaining.is_zero() {
        if let Ok(result) = tokio::time::timeout(remaining, &mut work).await {
            return Some(result);
        }
        remaining = timeout.saturating_sub(step.idle_time());
    }
    None
}

fn describe(timeout: Duration) -> String {
    format!("the store has made no progress for {}", GoDuration::from(timeout))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::JobProgress;

    #[tokio::test(start_paused = true)]
    async fn a_request_may_take_longer_than_the_timeout_while_it_advances() {
        let timeout = Duration::from_secs(10);
        let step = JobProgress::default().begin();
        let slow = async {
            for _ in 0..10 {
                sleep(timeout / 2).await;
                step.advance();
            }
        };
        assert_eq!(unless_idle(&step, timeout, slow).await, Some(()));
        assert_eq!(unless_idle(&step, timeout, sleep(2 * timeout)).await, None);
    }
}
