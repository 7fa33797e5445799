//! The agent's main loop: applies other hosts' commits, admits local transactions, and checkpoints.
//!
//! After each event, [`Replica::reconcile`] does whatever the new state allows.

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::{Action, Position, READ_LEASE, RejectionKind};
use rq_supervisor::{Error, ErrorKind, clock};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, sleep_until},
};

use super::{
    FileChannel,
    cluster_lock::{BUSY_WAIT, ClusterLock},
    commit,
    copy::{LocalCopy, SumChanges},
    link::{Download, Link},
    shared::AgentState,
};
use crate::{
    cache::{Cache, ChangeRecord},
    channel::{AgentResponse, CommitFrame, FileEvent, Report},
};

/// How long the start of a transaction waits for a failover, or for the copy to catch up.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The WAL is checkpointed when it has this many new frames, or has not changed for this long.
const CHECKPOINT_FRAMES: u32 = 1000;
const IDLE_TIME: Duration = Duration::from_millis(250);
/// The pauses before pages are applied again while an application writes, and fetched again after a failure.
const APPLY_RETRY: Duration = Duration::from_millis(2);
const FETCH_RETRY: Duration = Duration::from_millis(100);
/// Damage ends the mount only if it lasts this long. The agent may have read a write that is about to be rejected.
const DAMAGE_GRACE: Duration = Duration::from_secs(2);

/// How long the cluster's status shows a failed commit, unless a later one succeeds.
const COMMIT_FAILURE_REPORT: Duration = Duration::from_secs(60);

/// The write transaction of a local application.
enum LocalWrite {
    None,
    Waiting {
        id: u64,
        since: Instant,
    },
    Open,
    /// The cluster has the commit. Whether the copy has it shows at the end of the transaction.
    Committed(Position, SumChanges),
}

/// The main loop's state.
pub(super) struct Replica {
    link: Arc<Link>,
    files: FileChannel,
    copy: LocalCopy,
    cache: Cache,
    changes: ChangeRecord,
    lock: ClusterLock,
    write: LocalWrite,
    fetch: Option<JoinHandle<Result<Option<Download>, Error>>>,
    download: Option<Download>,
    /// Whether the node's history does not reach back to the position.
    needs_comparison: bool,
    /// Whether the last change of the copy came from another host, and the leader waits for its confirmation.
    must_confirm: bool,
    /// When the idle checkpoint is due, if the copy has changed since the last one.
    idle_at: Option<Instant>,
    /// How many frames the last checkpoint had to leave to readers.
    pinned_frames: u32,
    /// The epoch of the last [`Report::Ready`].
    ready_epoch: Option<u64>,
    /// The [`FileEvent::ResetCaches`] that waits for a writer to finish.
    pending_reset: Option<u64>,
    /// When the copy first appeared damaged, since the caches were last reset.
    damaged_since: Option<Instant>,
}

impl Replica {
    pub(super) fn new(
        link: Arc<Link>,
        files: FileChannel,
        copy: LocalCopy,
        cache: Cache,
        changes: ChangeRecord,
    ) -> Self {
        if let Some((position, _)) =
            cache.position().filter(|(_, total)| *total == copy.sums.total())
        {
            link.shared.advance(position);
        }
        Self {
            lock: ClusterLock::new(Arc::clone(&link)),
            link,
            files,
            copy,
            cache,
            changes,
            write: LocalWrite::None,
            fetch: None,
            download: None,
            needs_comparison: false,
            must_confirm: false,
            idle_at: None,
            pinned_frames: 0,
            ready_epoch: None,
            pending_reset: None,
            damaged_since: None,
        }
    }

    /// Runs until the file server stops or exits.
    pub(super) async fn run(mut self) -> Result<(), Error> {
        loop {
            let wake_at = match self.reconcile().await {
                Ok(wake_at) => wake_at,
                Err(error) => self.tolerate(error).await.map(|()| Instant::now() + READ_LEASE)?,
            };
            tokio::select! {
                biased;
                () = self.lock.advance() => {}
                Some(result) = async { Some(self.fetch.as_mut()?.await) } => self.finish_fetch(result.ok()),
                event = self.files.next() => match event {
                    None => break,
                    Some(FileEvent::Stop) => break self.stop().await,
                    Some(event) => if let Err(error) = self.handle(event).await {
                        self.tolerate(error).await?;
                    }
                },
                () = self.link.shared.renewed.notified() => {}
                () = sleep_until(wake_at) => {}
            }
        }
        Ok(())
    }

    /// Logs a failure that may pass, such as a full disk.
    async fn tolerate(&mut self, error: Error) -> Result<(), Error> {
        if error.kind != ErrorKind::Damaged {
            let message = format!(
                "cannot update the cache {}: {error}; check its disk",
                self.cache.0.display()
            );
            self.link.shared.report(&Report::warning("apply", message));
        } else if self.damaged_since.get_or_insert_with(Instant::now).elapsed() > DAMAGE_GRACE {
            return Err(error);
        }
        self.download = None;
        if let LocalWrite::Waiting { id, .. } = self.write {
            self.refuse(id).await;
        }
        if self.lock.is_held() {
            self.lock.release();
        }
        self.link.shared.state().holds_lock = false;
        Ok(())
    }

    async fn stop(&mut self) {
        drop(self.checkpoint());
        self.copy.database.set_read_barrier();
        // The supervisor has sent its last standing, which the renewer reads.
        let shared = &self.link.shared;
        shared.renew_now.notify_one();
        let deadline = Instant::now() + READ_LEASE;
        while !shared.state().standing.is_final && Instant::now() < deadline {
            sleep(APPLY_RETRY).await;
        }
        let departure = shared.state().standing.departure();
        drop(
            self.link
                .call(self.link.encode(Action::Leave(departure)), Duration::ZERO, READ_LEASE)
                .await,
        );
    }

    async fn handle(&mut self, event: FileEvent) -> Result<(), Error> {
        match event {
            FileEvent::Begin(id) => self.write = LocalWrite::Waiting { id, since: Instant::now() },
            FileEvent::Commit(frame) => self.commit(frame).await,
            FileEvent::End => self.end_write()?,
            FileEvent::Checkpoint(ticket) => {
                let backlog = self.copy.checkpoint(1, false);
                let is_complete = matches!(backlog, Ok(0));
                self.files.decide(AgentResponse::Checkpointed { ticket, is_complete }).await;
                self.pinned_frames = backlog?;
            }
            FileEvent::ResetCaches(overwrite) => self.pending_reset = Some(overwrite),
            FileEvent::Recover => self.copy.recover()?,
            FileEvent::Mounted | FileEvent::Stop => {}
        }
        Ok(())
    }

    fn end_write(&mut self) -> Result<(), Error> {
        let LocalWrite::Committed(position, changes) =
            std::mem::replace(&mut self.write, LocalWrite::None)
        else {
            return Ok(());
        };
        if self.copy.record(&changes)? {
            self.link.shared.advance(position);
            self.idle_at = Some(Instant::now() + IDLE_TIME);
        } else {
            // The pages are fetched instead.
            let message = format!(
                "an application failed or exited during its commit, but the cluster has that commit, at index {}; do \
                 not repeat the transaction",
                position.index
            );
            self.link.shared.report(&Report::warning(&message, &message));
        }
        Ok(())
    }

    async fn commit(&mut self, frame: CommitFrame) {
        let transaction = frame.transaction;
        let result = match self.write {
            LocalWrite::Open => commit::send(&self.link, &mut self.copy, frame).await,
            _ => Err(Error::new(ErrorKind::Local, "the mount's agent was restarted").into()),
        };
        match result {
            Ok((receipt, changes)) => {
                self.changes.record_change(receipt.position);
                self.files.decide(AgentResponse::Commit { transaction, errno: None }).await;
                self.lock.after_commit(receipt.keeps_lock);
                self.write = LocalWrite::Committed(receipt.position, changes);
                let mut state = self.link.shared.state();
                state.needed_index = state.needed_index.max(receipt.position.index);
                state.commit_failure = None;
            }
            Err(error) => {
                self.link.shared.report(&error.report(transaction));
                self.files
                    .decide(AgentResponse::Commit { transaction, errno: Some(error.errno()) })
                    .await;
                self.lock.release();
                if error.kind != RejectionKind::Conflict {
                    self.report_commit_failure(&error.cause);
                }
                if error.kind == RejectionKind::Diverged {
                    self.copy.distrust();
                    self.forget_position();
                }
            }
        }
        // A comparison that is in progress lacks this commit's pages.
        if self.needs_comparison {
            self.discard_fetch();
        }
    }

    fn report_commit_failure(&self, cause: &str) {
        self.link.shared.state().commit_failure =
            Some((clock::now() + COMMIT_FAILURE_REPORT, cause.to_owned()));
    }

    /// Returns when to run again at the latest.
    async fn reconcile(&mut self) -> Result<Instant, Error> {
        if !self.is_writing() && !self.copy.verify()? {
            self.forget_position();
        }
        if let Some(overwrite) = self.pending_reset
            && !self.is_writing()
            && self.copy.reset_caches(&self.link.shared.config.database)?
        {
            self.pending_reset = None;
            self.damaged_since = None;
            self.idle_at = Some(Instant::now() + IDLE_TIME);
            self.files.decide(AgentResponse::CachesReset(overwrite)).await;
        }
        self.apply()?;
        let is_behind = self.link.shared.state().is_behind() || self.needs_comparison;
        if matches!(self.write, LocalWrite::Waiting { .. }) {
            self.lock.keep_for_waiter();
        }
        if !self.is_writing() && self.lock.release_time().is_some_and(|at| at <= Instant::now()) {
            self.lock.release();
        }
        let begin_deadline = self.admit(is_behind).await;
        self.link.shared.state().holds_lock = self.lock.is_held() || self.is_writing();
        // A recall waits for the pages that the lock was granted for, or a distant mount would never get to write.
        if !is_behind
            || self.download.is_some()
            || !matches!(self.write, LocalWrite::Waiting { .. })
        {
            self.lock.listen();
        }
        // Nothing changes elsewhere while this mount holds the lock.
        if is_behind || self.must_confirm || !self.lock.is_held() {
            self.start_fetch(is_behind);
        }
        if self.is_writing() {
            return Ok(Instant::now() + READ_LEASE);
        }
        self.maintain()?;
        let must_retry = self.download.is_some() || self.pending_reset.is_some();
        let retry = must_retry.then(|| Instant::now() + APPLY_RETRY);
        let times = [begin_deadline, retry, self.idle_at, self.lock.release_time()];
        Ok(times.into_iter().flatten().fold(Instant::now() + READ_LEASE, Instant::min))
    }

    fn is_writing(&self) -> bool {
        matches!(self.write, LocalWrite::Open | LocalWrite::Committed(..))
    }

    /// Lets a waiting transaction begin, or refuses it. If it keeps waiting, returns until when.
    async fn admit(&mut self, is_behind: bool) -> Option<Instant> {
        let LocalWrite::Waiting { id, since } = self.write else { return None };
        let (is_ready, silence) = {
            let state = self.link.shared.state();
            (state.is_ready(), clock::now().saturating_sub(state.last_contact))
        };
        if self.lock.is_held() && !is_behind && silence < READ_LEASE {
            self.write = LocalWrite::Open;
            self.lock.after_admission();
            self.files.decide(AgentResponse::Begin { transaction: id, is_granted: true }).await;
            return None;
        }
        if is_ready && !self.needs_comparison {
            self.lock.request();
        }
        let deadline = since + if self.lock.is_queued() { BUSY_WAIT } else { BEGIN_TIMEOUT };
        if Instant::now() < deadline && silence < BEGIN_TIMEOUT {
            return Some(deadline);
        }
        if !self.lock.is_queued() {
            let message = "a write could not begin (\"database is locked\"), because the cluster has no quorum or this \
                           mount lags behind it; check both with rqctl status";
            self.link.shared.report(&Report::warning("begin", message));
            if silence < READ_LEASE {
                self.report_commit_failure("the mount lags behind the cluster");
            }
        }
        self.refuse(id).await;
        None
    }

    async fn refuse(&mut self, transaction: u64) {
        self.write = LocalWrite::None;
        self.files.decide(AgentResponse::Begin { transaction, is_granted: false }).await;
    }

    fn start_fetch(&mut self, is_behind: bool) {
        let position = self.link.shared.state().position;
        let must_wait = matches!(self.write, LocalWrite::Committed(..))
            || (self.is_writing() && position.is_none());
        if self.fetch.is_some() || self.download.is_some() || must_wait {
            return;
        }
        self.must_confirm = false;
        self.needs_comparison |= position.is_none();
        let checksums = self.needs_comparison.then_some(&self.copy.sums);
        let mut request = self.link.pages_request(position.unwrap_or_default(), checksums);
        request.waits = !is_behind;
        let link = Arc::clone(&self.link);
        self.fetch = Some(tokio::spawn(async move {
            let start = Instant::now();
            let result = link.fetch(request).await;
            if result.is_err() {
                sleep(FETCH_RETRY.saturating_sub(start.elapsed())).await;
            }
            result
        }));
    }

    fn finish_fetch(&mut self, result: Option<Result<Option<Download>, Error>>) {
        self.fetch = None;
        match result {
            Some(Ok(Some(download))) => self.download = Some(download),
            Some(Ok(None)) => self.needs_comparison = true,
            // The renewer logs outages.
            Some(Err(error)) if !error.is_transient() || !self.link.shared.state().is_ready() => {
                self.link
                    .shared
                    .report(&Report::warning("fetch", format!("cannot fetch changes: {error}")));
            }
            Some(Err(_)) | None => {}
        }
    }

    fn discard_fetch(&mut self) {
        self.fetch.take().inspect(JoinHandle::abort);
        self.download = None;
    }

    fn forget_position(&mut self) {
        self.link.shared.state().position = None;
        self.discard_fetch();
    }

    /// Applies the downloaded pages, unless an application is in the way.
    fn apply(&mut self) -> Result<(), Error> {
        let is_writing = self.is_writing();
        let is_committing = matches!(self.write, LocalWrite::Committed(..));
        let Some(download) = self.download.as_mut().filter(|_| !is_committing) else {
            return Ok(());
        };
        let target = download.read()?.header.position;
        let position = self.link.shared.state().position;
        // The copy may have passed the download with its own commits.
        if position.is_none_or(|it| {
            it.index < target.index || (it.index == target.index && self.needs_comparison)
        }) {
            let version = self.copy.version;
            if !self.copy.apply(download, is_writing)? {
                return Ok(());
            }
            if self.copy.version != version {
                self.changes.record_change(target);
            }
            self.link.shared.advance(target);
            self.must_confirm = true;
            self.idle_at = Some(Instant::now() + IDLE_TIME);
        }
        self.download = None;
        self.needs_comparison = false;
        Ok(())
    }

    /// Checkpoints when that is due, and reports when a command may start.
    fn maintain(&mut self) -> Result<(), Error> {
        let AgentState { decision_ms, term_start_ms, readable_epoch: epoch, .. } =
            *self.link.shared.state();
        self.changes.record_times(decision_ms, term_start_ms);
        if epoch != self.ready_epoch || self.idle_at.is_some_and(|at| at <= Instant::now()) {
            self.checkpoint()?;
        } else if self.idle_at.is_some() {
            let due = self.pinned_frames + CHECKPOINT_FRAMES;
            let backlog = self.copy.checkpoint(due, true)?;
            self.pinned_frames =
                if backlog >= due { backlog } else { self.pinned_frames.min(backlog) };
        }
        if let Some(epoch) = epoch.filter(|_| epoch != self.ready_epoch) {
            self.link.shared.report(&Report::Ready { epoch, has_tables: self.copy.has_tables()? });
            self.ready_epoch = Some(epoch);
        }
        Ok(())
    }

    /// Checkpoints everything, for programs that copy the database file alone, and stores the position.
    fn checkpoint(&mut self) -> Result<(), Error> {
        if let Some(position) = self.link.shared.state().position {
            self.cache.store_position(position, self.copy.sums.total());
        }
        self.idle_at = Some(Instant::now() + READ_LEASE);
        self.pinned_frames = self.copy.checkpoint(0, true)?;
        self.idle_at = self.idle_at.filter(|_| self.pinned_frames > 0);
        Ok(())
    }
}
