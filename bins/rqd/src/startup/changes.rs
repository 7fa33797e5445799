//! Change data capture: sends row changes to their destination while this node is the leader (`-cdc-config`).

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_archive::Service;
use rq_blob::JobProgress;
use rq_cdc::{Batch, Config as PushConfig, SendOutcome, Sender};
use rq_health::details::{ChangeDetails, merge};
use rq_http::{NodeSlot, ServiceStatus};
use rq_node::{Node, Recorded};
use rq_security::{Credentials, Users};
use rq_sync::lock;
use serde_json::json;
use tokio::{runtime::Handle, sync::watch};

use super::{
    directory_stamp::DirectoryStamp,
    undelivered::{NodeOrigin, RESPONSE_TIMEOUT, UndeliveredChanges},
};
use crate::config::Config;

/// How often the leader checks that its lease is still valid, and the delay before a failed request is retried.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The reason of the gap that follows a dropped message.
const DROPPED: &str = "the endpoint did not accept a message within transmit_max_retries";

/// The reason of the gap after the archive has shown that the cluster lacks writes that it once had.
const WENT_BACK: &str = "older data directories were put back, so writes were lost";

/// The reason of the gap that a leader sends after it has started from a copy of its data directory.
const COPIED: &str = "the data directory is a copy, which may lack writes";

/// Reads the configuration, if there is one.
///
/// # Errors
/// The configuration is invalid; the message says why.
pub(super) fn read(config: &Config) -> Result<Option<PushConfig>, String> {
    let Some(value) = &config.changes_to else { return Ok(None) };
    let failed =
        |error| format!("failed to create CDC Service: failed to create CDC config: {error}");
    PushConfig::read(value).map(Some).map_err(failed)
}

/// The running thread that sends changes.
pub(super) struct CdcThread {
    stop: watch::Sender<bool>,
    thread: JoinHandle<()>,
}

impl CdcThread {
    /// Starts the thread if it is configured, and registers its status.
    ///
    /// # Errors
    /// A message that says what is wrong with the certificates.
    pub(super) fn start(
        push: Option<PushConfig>,
        archive: Option<&Arc<Service>>,
        config: &Config,
        users: &Users,
        node: &Node,
        slot: &NodeSlot,
    ) -> Result<Option<Self>, String> {
        let Some(push) = push else { return Ok(None) };
        tracing::info!(
            component = "cdc-service",
            "row changes are sent to {} while this node is the leader: set -cdc-config on every voter",
            push.destination()
        );
        let sender = Sender::new(push, node.id());
        let sender =
            Arc::new(sender.map_err(|error| format!("failed to create CDC Service: {error}"))?);
        if sender.may_drop() {
            // A gap is retried without limit, and the operator has chosen gaps over a growing queue.
            node.limit_undelivered_changes();
        }
        let (stop, stopping) = watch::channel(false);
        let waiting = Arc::new(AtomicU64::new(0));
        let progress = JobProgress::default();
        let last_gap = Arc::default();
        show(slot, &sender, node, &waiting, progress.clone(), Arc::clone(&last_gap));
        let push = CdcSender {
            node: node.clone(),
            origin: NodeOrigin::of(node, &config.data_directory),
            archive: archive.map(Arc::downgrade).unwrap_or_default(),
            reported_rollback: Mutex::default(),
            stamp: archive.is_none().then(|| DirectoryStamp::check(&config.data_directory)),
            sender,
            stopping,
            // Invalid credentials are reported when the node joins.
            credentials: super::cluster::credentials(&config.cluster.join_as, users)
                .unwrap_or_default(),
            runtime: Handle::current(),
            waiting,
            progress,
            last_gap,
        };
        let thread = thread::Builder::new().name("rq-changes".to_owned()).spawn(move || push.run());
        let thread = thread.map_err(|error| format!("failed to create CDC Service: {error}"))?;
        Ok(Some(Self { stop, thread }))
    }

    /// Stops the thread. Undelivered changes are sent by the next leader, or after a restart.
    pub(super) fn stop(self) {
        self.stop.send_replace(true);
        // An error would be a panic, which has ended the process.
        drop(self.thread.join());
    }
}

fn show(
    slot: &NodeSlot,
    sender: &Arc<Sender>,
    node: &Node,
    waiting: &Arc<AtomicU64>,
    progress: JobProgress,
    last_gap: Arc<Mutex<Option<Instant>>>,
) {
    let (sender, node, waiting) = (Arc::clone(sender), node.clone(), Arc::clone(waiting));
    slot.show_changes(move || {
        let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let (counts, waiting) = (&sender.counts, count(&waiting));
        let mut status = json!({
            "node_id": node.id(),
            "highwater_mark": node.changes_delivered().unwrap_or_default(),
            "is_leader": node.is_leader(),
            "sink": sender.config().destination(),
            "fifo": { "has_next": waiting > 0, "length": waiting },
        });
        if !sender.config().service_id().is_empty() {
            status["service_id"] = json!(sender.config().service_id());
        }
        let details = ChangeDetails {
            stalled_seconds: progress.stalled_seconds(),
            seconds_since_gap: lock(&last_gap).map(|time| time.elapsed().as_secs()),
        };
        merge(&mut status, json!(details));
        ServiceStatus {
            status,
            counts: json!({
                "num_events_tx_ok": count(&counts.delivered),
                "dropped_failed_to_send": count(&counts.dropped),
                "gaps": count(&counts.gaps),
                "retries": count(&counts.retries),
                "num_bytes_tx": count(&counts.bytes),
                "fifo_size": waiting,
            }),
        }
    });
}

/// The state of the sending thread.
struct CdcSender {
    node: Node,
    origin: NodeOrigin,
    /// The archive's service, if there is one. It can tell that older data directories were put back.
    archive: Weak<Service>,
    /// When the archive found the last such rollback of which the consumer was told.
    reported_rollback: Mutex<Option<Timestamp>>,
    /// Takes the place of the archive, if there is none.
    stamp: Option<DirectoryStamp>,
    sender: Arc<Sender>,
    stopping: watch::Receiver<bool>,
    /// Presented to other members when they are asked for changes.
    credentials: Option<Credentials>,
    runtime: Handle,
    /// Entries that were read and are not delivered.
    waiting: Arc<AtomicU64>,
    progress: JobProgress,
    /// When this node last skipped changes that it could not deliver.
    last_gap: Arc<Mutex<Option<Instant>>>,
}

impl CdcSender {
    fn run(&self) {
        while !self.is_stopping() {
            if self.node.is_leader() {
                self.lead();
                self.progress.set_failing(false);
                continue;
            }
            // Another leader has every committed write, or reports its own copy.
            if let Some(stamp) = &self.stamp
                && self.node.leader().is_some_and(|leader| leader.id != self.node.id())
            {
                stamp.accept_copy();
            }

            self.runtime.block_on(self.node.learn_changes_delivered(RESPONSE_TIMEOUT));
            let is_known = self.node.changes_delivered().is_some();
            if !self.wait_as_follower(if is_known {
                self.sender.config().mark_interval
            } else {
                POLL_INTERVAL
            }) {
                return;
            }
        }
    }

    /// Waits until this node becomes the leader or `timeout` expires. Returns false if the node is shutting down.
    fn wait_as_follower(&self, timeout: Duration) -> bool {
        let (node, mut stopping) = (self.node.clone(), self.stopping.clone());
        // A task ends with the runtime, whereas a timer that is polled after the runtime has shut down panics.
        let waiting = self.runtime.spawn(async move {
            tokio::select! {
                is_running = node.until_leader() => is_running,
                () = tokio::time::sleep(timeout.max(POLL_INTERVAL)) => true,
                _ = stopping.wait_for(|stopping| *stopping) => false,
            }
        });
        self.runtime.block_on(waiting).unwrap_or(false)
    }

    fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    fn is_wanted(&self) -> bool {
        self.node.is_leader() && !self.is_stopping()
    }

    /// Sends undelivered changes and then new ones, for as long as this node is the leader.
    fn lead(&self) {
        let mut changes = UndeliveredChanges::new(
            &self.node,
            self.origin,
            &self.runtime,
            self.credentials.as_ref(),
        );
        while self.is_wanted() {
            self.report_rollback();
            let Some((batch, last)) = self.gather(&mut changes) else { continue };
            self.waiting.store(batch.entries() as u64, Ordering::Relaxed);
            let is_empty = batch.entries() == 0;
            let _delivery = self.progress.begin();
            let sending = self.sender.send(batch, || self.is_wanted());
            let mut outcome = if is_empty { None } else { Some(self.runtime.block_on(sending)) };
            if outcome == Some(SendOutcome::Dropped) {
                // The dropped changes count as delivered only once the consumer knows of them.
                let mut notice = Batch::default();
                self.add_gap(&mut notice, last, DROPPED);
                let sending = self.sender.send(notice, || self.is_wanted());
                outcome = Some(self.runtime.block_on(sending));
            }
            self.waiting.store(0, Ordering::Relaxed);
            // A leader that was partitioned away cannot know which changes the other nodes have.
            if outcome == Some(SendOutcome::Interrupted) || is_empty && !self.is_wanted() {
                return;
            }
            self.node.record_changes_delivered(last);
        }
    }

    /// Sends a gap if the cluster has gone back in time. The consumer has changes that the cluster lacks, and would
    /// ignore new ones, whose indexes it has seen.
    fn report_rollback(&self) {
        if let Some(stamp) = &self.stamp
            && stamp.is_copy()
            && self.send_gap(COPIED)
        {
            stamp.accept_copy();
        }

        let found = self.archive.upgrade().and_then(|archive| archive.went_back());
        if found.is_some() && found != *lock(&self.reported_rollback) && self.send_gap(WENT_BACK) {
            *lock(&self.reported_rollback) = found;
        }
    }

    /// Sends a gap up to the last applied entry, and returns whether it was delivered.
    fn send_gap(&self, reason: &str) -> bool {
        let mut notice = Batch::default();
        self.report_gap(&mut notice, Some((self.node.applied_index(), reason.to_owned())));
        let _delivery = self.progress.begin();
        let sending = self.sender.send(notice, || self.is_wanted());
        self.runtime.block_on(sending) != SendOutcome::Interrupted
    }

    /// Waits for changes, and then for more that fit into the same message. Also returns the last entry in it; `None` if
    /// nothing has happened.
    fn gather(&self, changes: &mut UndeliveredChanges<'_>) -> Option<(Batch, u64)> {
        let config = self.sender.config();
        let (mut batch, mut last, mut deadline) = (Batch::default(), None, None);
        // On a full disk, each entry leaves a gap. Consecutive ones are reported as one.
        let mut gap = None;
        while batch.entries() < config.batch_entries_max && !batch.is_large() {
            let left = deadline.map_or(POLL_INTERVAL, |deadline: Instant| {
                deadline.saturating_duration_since(Instant::now())
            });
            let next = changes.next(left);
            self.progress.set_failing(next.is_err());
            match next {
                Ok(Some(Recorded::Entry { index, clock_ms, changes })) => {
                    self.report_gap(&mut batch, gap.take());
                    self.sender.add(&mut batch, index, clock_ms, changes);
                    last = Some(index);
                }
                Ok(Some(Recorded::Gap { index, reason })) => {
                    gap = Some((index, reason));
                    last = Some(index);
                }
                Ok(None) => break,
                Err(error) => {
                    if !self.is_stopping() {
                        tracing::warn!(
                            component = "cdc-service",
                            "changes cannot be read: {error}"
                        );
                        thread::sleep(POLL_INTERVAL);
                    }
                    break;
                }
            }
            deadline.get_or_insert_with(|| Instant::now() + config.batch_time_max);
        }
        self.report_gap(&mut batch, gap);
        last.map(|last| (batch, last))
    }

    fn add_gap(&self, batch: &mut Batch, index: u64, reason: &str) {
        self.sender.add_gap(batch, index, Timestamp::now().as_millisecond(), reason);
        *lock(&self.last_gap) = Some(Instant::now());
    }

    fn report_gap(&self, batch: &mut Batch, gap: Option<(u64, String)>) {
        let Some((index, reason)) = gap else { return };
        self.sender.counts.gaps.fetch_add(1, Ordering::Relaxed);
        self.add_gap(batch, index, &reason);
        tracing::error!(
            component = "cdc-service",
            "changes are missing up to entry {index}, and cannot be sent: {reason}"
        );
    }
}
