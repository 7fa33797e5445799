//! Holds the node once it is open, and the status of its background services.
//!
//! The server accepts requests before the store is open; until then the slot is empty, and handlers reply that the
//! store is not open.

use std::sync::{Arc, OnceLock};

use rq_api::status::{self, Archive, FollowedArchive};
use rq_health::{
    details::Details,
    jobs::{JOBS, Job},
};
use rq_node::Node;
use serde_json::Value;
use tokio::sync::SetOnce;

/// Holds the node once it is open. Clones share the same slot.
#[derive(Clone, Default)]
pub struct NodeSlot {
    node: Arc<SetOnce<Node>>,
    backups: Arc<OnceLock<StatusFn<ServiceStatus>>>,
    changes: Arc<OnceLock<StatusFn<ServiceStatus>>>,
    discovery: Arc<OnceLock<StatusFn>>,
    archive: Arc<OnceLock<StatusFn>>,
    followed_archive: Arc<OnceLock<StatusFn<FollowedArchive>>>,
    downloads: Arc<OnceLock<Value>>,
    collector: Arc<OnceLock<Value>>,
    setup: Arc<OnceLock<Details>>,
}

/// Returns a part of `/status`.
type StatusFn<T = Value> = Box<dyn Fn() -> T + Send + Sync>;

/// The status of a background service, as shown to users.
#[derive(Clone, Debug)]
pub struct ServiceStatus {
    /// `auto_backups` or `cdc` in `/status`.
    pub status: Value,
    /// `uploader` or `cdc.service` in `/debug/vars`.
    pub counts: Value,
}

impl NodeSlot {
    /// An empty slot.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the node; requests are served from now on. Only the first call has an effect, and only it returns true.
    pub fn fill(&self, node: Node) -> bool {
        self.node.set(node).is_ok()
    }

    /// Sets the function that reports the status of automatic backups. Only the first call has an effect.
    pub fn show_backups(&self, show: impl Fn() -> ServiceStatus + Send + Sync + 'static) {
        self.backups.get_or_init(|| Box::new(show));
    }

    /// Sets the function that reports the status of change data capture. Only the first call has an effect.
    pub fn show_changes(&self, show: impl Fn() -> ServiceStatus + Send + Sync + 'static) {
        self.changes.get_or_init(|| Box::new(show));
    }

    /// Sets what `/status` shows as `disco`. Only the first call has an effect.
    pub fn show_discovery(&self, show: impl Fn() -> Value + Send + Sync + 'static) {
        self.discovery.get_or_init(|| Box::new(show));
    }

    /// Sets what `/status` shows as `archive`. Call it before [`Self::fill`], or writes that wait for it are refused.
    pub fn show_archive(&self, show: impl Fn() -> Value + Send + Sync + 'static) {
        self.archive.get_or_init(|| Box::new(show));
    }

    /// Sets what `/status` shows as `followed_archive`.
    pub fn show_followed_archive(
        &self,
        show: impl Fn() -> FollowedArchive + Send + Sync + 'static,
    ) {
        self.followed_archive.get_or_init(|| Box::new(show));
    }

    /// Sets what `/debug/vars` shows as `downloader`.
    pub fn show_downloads(&self, counts: Value) {
        self.downloads.get_or_init(|| counts);
    }

    /// Sets what `/status` shows as `otlp_metrics`.
    pub fn show_collector(&self, status: Value) {
        self.collector.get_or_init(|| status);
    }

    /// Sets the sections of `/status` that never change: the node's configuration and origin.
    pub fn show_setup(&self, sections: Details) {
        self.setup.get_or_init(|| sections);
    }

    /// The sections of [`Self::show_setup`].
    pub(crate) fn setup(&self) -> Details {
        self.setup.get().cloned().unwrap_or_default()
    }

    /// The status of the OTLP exporter, if one is configured.
    pub(crate) fn collector(&self) -> Option<Value> {
        self.collector.get().cloned()
    }

    /// The download counters, if `-auto-restore` is configured.
    pub(crate) fn downloads(&self) -> Option<Value> {
        self.downloads.get().cloned()
    }

    /// The jobs that are configured, each with the description of its stall, if it has one.
    pub fn jobs(&self) -> Vec<(&'static Job, Option<String>)> {
        let (details, _) = Details::read(&self.job_sections());
        let configured = JOBS.iter().filter(|job| job.is_configured(&details));
        configured.map(|job| (job, job.stall(&details))).collect()
    }

    /// Each job, with whether its last attempt has failed, and the seconds of its stall if it has one.
    pub(crate) fn job_faults(&self) -> Vec<(&'static Job, bool, Option<u64>)> {
        let sections = self.job_sections();
        let (details, _) = Details::read(&sections);
        let status = status::read(sections);
        let faults = |job: &'static Job| {
            (job, job.is_failing(&status, &details), job.stalled_seconds(&details))
        };
        JOBS.iter().map(faults).collect()
    }

    /// The sections of `/status` that describe the jobs.
    fn job_sections(&self) -> Value {
        serde_json::json!({
            "archive": self.archive.get().map(|show| show()),
            "auto_backups": self.backups().map(|backups| backups.status),
            "cdc": self.changes().map(|changes| changes.status),
        })
    }

    /// The node, once it is open.
    pub fn get(&self) -> Option<&Node> {
        self.node.get()
    }

    /// The state of automatic backups, if there are any.
    pub(crate) fn backups(&self) -> Option<ServiceStatus> {
        self.backups.get().map(|show| show())
    }

    /// The status of change data capture, if it is configured.
    pub(crate) fn changes(&self) -> Option<ServiceStatus> {
        self.changes.get().map(|show| show())
    }

    /// Whether this node writes an archive while it is the leader.
    pub(crate) fn has_archive(&self) -> bool {
        self.archive.get().is_some()
    }

    /// The status of the archive that this node writes.
    pub(crate) fn archive(&self) -> Option<Archive> {
        self.archive.get().map(|show| status::read(show()))
    }

    /// The state of the archive that this node serves, if any.
    pub(crate) fn followed_archive(&self) -> Option<FollowedArchive> {
        self.followed_archive.get().map(|show| show())
    }

    /// The status of node discovery, if it is configured.
    pub(crate) fn discovery(&self) -> Option<Value> {
        self.discovery.get().map(|show| show())
    }

    /// Waits until the node is open.
    pub(crate) async fn wait_for_node(&self) {
        self.node.wait().await;
    }
}
