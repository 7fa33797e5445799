//! Sends an application's transaction to the cluster, and repeats that until the outcome is known.

use std::time::Duration;

use rq_mount_protocol::{Action, Commit, Outcome, Receipt, RejectionKind, commit_too_large};
use rq_supervisor::{Error, cluster::random_id};
use tokio::time::{Instant, sleep};

use super::{
    copy::{LocalCopy, SumChanges},
    link::{Link, OVERDUE},
};
use crate::channel::{CommitFrame, Report};

/// How long a commit is repeated, plus a second for every [`BYTES_PER_SECOND`].
const TIMEOUT: Duration = Duration::from_secs(30);
const BYTES_PER_SECOND: u64 = 5 << 20;
/// A commit is not overdue while a slow link may still be carrying it.
const SLOW_BYTES_PER_SECOND: u64 = 1 << 20;
const RETRY_PAUSE: Duration = Duration::from_millis(25);

/// Why the application's `COMMIT` fails.
pub(super) struct CommitError {
    pub(super) kind: RejectionKind,
    pub(super) cause: String,
    /// Whether an attempt may have taken effect, or may still do so.
    is_unknown: bool,
}

impl CommitError {
    /// SQLite reports `ENOSPC` as "database or disk is full", and everything else as "disk I/O error".
    pub(super) fn errno(&self) -> i32 {
        if self.kind == RejectionKind::Full && !self.is_unknown { libc::ENOSPC } else { libc::EIO }
    }

    pub(super) fn report(&self, transaction: u64) -> Report {
        let outcome = if self.is_unknown {
            "its outcome is unknown, so check before you repeat it, inside BEGIN IMMEDIATE"
        } else {
            "nothing was committed"
        };
        let message = format!("a commit failed, and {outcome}: {}", self.cause);
        // Every unknown outcome is logged. Other causes share a rate limit if they differ only in their numbers.
        let topic = match self.is_unknown {
            true => format!("commit {transaction}"),
            false => message.chars().filter(|it| !it.is_ascii_digit()).take(100).collect(),
        };
        Report::Warning { topic, message }
    }
}

impl From<Error> for CommitError {
    fn from(error: Error) -> Self {
        Self { kind: RejectionKind::Other, cause: error.message, is_unknown: false }
    }
}

pub(super) async fn send(
    link: &Link,
    copy: &mut LocalCopy,
    frame: CommitFrame,
) -> Result<(Receipt, SumChanges), CommitError> {
    let CommitFrame { epoch, page_count, .. } = frame;
    let frames = copy.frames_of(&frame)?;
    let bytes = copy.record_bytes(frames.len()) as u64;
    let max = link.shared.state().commit_bytes_max;
    if bytes > max {
        return Err(CommitError {
            kind: RejectionKind::Full,
            cause: commit_too_large(bytes, max),
            is_unknown: false,
        });
    }
    let (records, changes) = copy.encode(&frames, page_count).map_err(Error::from)?;
    let body = link.encode(Action::Commit(Commit {
        id: random_id()?,
        epoch,
        page_count,
        records: records.into(),
    }));
    let deadline = Instant::now() + TIMEOUT + Duration::from_secs(bytes / BYTES_PER_SECOND);
    let mut is_unknown = false;
    loop {
        let start = Instant::now();
        let expected = Duration::from_secs(bytes / SLOW_BYTES_PER_SECOND);
        let result = link.call(body.clone(), expected, deadline - start).await;
        // An overdue request was sent twice, and only one of the responses is known.
        is_unknown |= start.elapsed() >= expected + OVERDUE;
        match result {
            Ok(Outcome::Committed(receipt)) => return Ok((receipt, changes)),
            Ok(Outcome::Rejected(rejection)) => {
                let kind = rejection.kind();
                is_unknown &= kind != RejectionKind::Conflict;
                return Err(CommitError { kind, cause: rejection.message, is_unknown });
            }
            Ok(_) => {
                let cause = "the leader's response is not that of a commit".to_owned();
                return Err(CommitError { kind: RejectionKind::Other, cause, is_unknown: true });
            }
            Err(error) => {
                is_unknown |= error.is_transient();
                if !error.is_transient() || Instant::now() + 2 * RETRY_PAUSE >= deadline {
                    return Err(CommitError { is_unknown, ..error.into() });
                }
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}
