//! Reads the current value of every metric in the [`catalog`] that applies to this node.

use jiff::Timestamp;
use rq_api::metrics::{Family, Metric, Sample, SampleValue};
use rq_node::{ApplicationState, MountRole, Node, Role, Status, Times};
use rq_security::ServerTls;

use super::{catalog, debug, impairment, latency, process, transactions::Summary};
use crate::server::service::Service;

/// The metrics that are counters of `/debug/vars`, with their map and key there.
const DEBUG_VARS: &[(Metric, &str, &str)] = &[
    (catalog::CHECKS_TOTAL, "store", "num_checks"),
    (catalog::ENTRIES_SKIPPED_TOTAL, "store", "num_entries_skipped"),
    (catalog::WRITES_CANCELLED_TOTAL, "store", "num_writes_cancelled"),
    (catalog::READS_BESIDE_LONG_WRITES_TOTAL, "store", "num_reads_beside_long_writes"),
    (catalog::DIVERGENCES_TOTAL, "store", "num_divergences"),
    (catalog::REPAIRS_TOTAL, "store", "num_repairs"),
    (catalog::WRITES_RECOVERED_TOTAL, "store", "num_writes_recovered"),
    (catalog::WRITES_RETRIED_TOTAL, "store", "num_writes_retried"),
    (catalog::CHECKPOINTS_TOTAL, "db", "checkpoints"),
    (catalog::CHECKPOINT_ERRORS_TOTAL, "db", "checkpoint_errors"),
    (catalog::WRITE_STATEMENT_ERRORS_TOTAL, "db", "execution_errors"),
    (catalog::READS_CANCELLED_TOTAL, "db", "reads_cancelled"),
    (catalog::HTTP_UNAUTHORIZED_TOTAL, "http", "auth_fail"),
    (catalog::HTTP_FAILED_LOGINS_TOTAL, "http", "failed_logins"),
    (catalog::HTTP_CONNECTIONS_TOTAL, "http", "connections_accepted"),
    (catalog::HTTP_CONNECTIONS_REFUSED_TOTAL, "http", "connections_refused"),
    (catalog::HTTP_REQUESTS_OVERLOADED_TOTAL, "http", "requests_overloaded"),
    (catalog::HTTP_REQUESTS_TIMED_OUT_TOTAL, "http", "requests_timed_out"),
    (catalog::DATABASES_SENT_TOTAL, "snapshot", "num_sent"),
    (catalog::LEADER_CHANGES_TOTAL, "store", "leader_changes_observed"),
    (catalog::MEMBERS_SILENT_TOTAL, "store", "failed_heartbeat_observed"),
    (catalog::ENTRIES_TOTAL, "store", "num_batches"),
    (catalog::ENTRY_REQUESTS_TOTAL, "store", "num_batched_requests"),
    (catalog::SNAPSHOTS_TOTAL, "store", "num_snapshots"),
    (catalog::SNAPSHOTS_FAILED_TOTAL, "store", "num_snapshots_failed"),
];

/// Returns all metrics that have a value, each once.
pub(crate) fn collect(service: &Service) -> Vec<Family> {
    collect_with(service, service.slot.get().map(Node::status))
}

/// Like [`collect`], for a status of the node that the caller has taken.
pub(crate) fn collect_with(service: &Service, status: Option<Status>) -> Vec<Family> {
    let mut out = Families::default();
    this_process(&mut out, service);
    let node = service.slot.get().zip(status);
    if let Some((node, status)) = &node {
        out.add(catalog::NODE_INFO, &[("member", &status.node_id)], true);
        admission(&mut out, node);
    }
    out.set(catalog::READY, node.as_ref().is_some_and(|(_, status)| status.ready));
    if let Some((node, status)) = &node {
        // A node that follows an archive is the leader only of its own, empty database. Reporting that would hide a cluster
        // without a leader.
        if service.slot.followed_archive().is_none() {
            cluster(&mut out, status);
            latencies(&mut out, node);
            links(&mut out, node);
        }
        transactions(&mut out, node, status);
        mounts(&mut out, node);
        applications(&mut out, node);
        storage(&mut out, status);
        history(&mut out, node);
        impairments(&mut out, status);
        for (phase, times) in node.write_times() {
            out.add(catalog::WRITE_DURATION_SECONDS, &[("phase", phase)], times);
        }
    }
    requests(&mut out, service);
    sessions(&mut out, service);
    let counters = debug::counters(service);
    for (metric, map, key) in DEBUG_VARS {
        let value = counters.get(map).and_then(|counters| counters.get(key));
        out.set(*metric, value.copied().unwrap_or_default());
    }
    backups(&mut out, service);
    archive(&mut out, service);
    changes(&mut out, service);
    for (job, stall) in service.slot.jobs() {
        out.add(catalog::JOB_STALLED, &[("kind", job.name)], stall.is_some());
    }
    for (usage, tls) in
        [("http", &service.options.tls), ("internode", &service.options.cluster.tls)]
    {
        if let Some(at) = tls.as_deref().and_then(ServerTls::certificate_expires_at) {
            out.add(catalog::CERTIFICATE_EXPIRY_TIMESTAMP_SECONDS, &[("use", usage)], at);
        }
    }
    out.0
}

fn this_process(out: &mut Families, service: &Service) {
    let usage = process::usage();
    out.add(catalog::BUILD_INFO, &[("version", &service.options.build.version)], true);
    out.set(catalog::PROCESS_START_TIME_SECONDS, service.started_at.as_second());
    out.set(catalog::PROCESS_RESIDENT_MEMORY_BYTES, usage.resident_bytes);
    out.set(catalog::PROCESS_OPEN_FDS, usage.open_files);
    if let Some(limit) = usage.open_files_max {
        out.set(catalog::PROCESS_MAX_FDS, limit);
    }
    out.set(catalog::PROCESS_CPU_SECONDS_TOTAL, usage.cpu.as_secs_f64());
    out.set(catalog::LOG_LINES_DROPPED_TOTAL, service.options.dropped_log_lines.get());
}

fn cluster(out: &mut Families, status: &Status) {
    let raft = &status.raft;
    out.set(catalog::LEADER, status.role == Role::Leader);
    out.set(catalog::LEADER_KNOWN, status.leader.is_some());
    out.set(catalog::VOTER, raft.voter);
    out.set(catalog::MEMBERS, status.members.len());
    out.set(catalog::VOTERS, status.members.iter().filter(|member| member.voter).count());
    out.set(catalog::RAFT_TERM, raft.term);
    out.set(catalog::RAFT_LAST_LOG_INDEX, raft.last_log_index);
    out.set(catalog::RAFT_COMMIT_INDEX, raft.commit_index);
    out.set(catalog::RAFT_APPLIED_INDEX, raft.applied_index);
    if let Some(elapsed) = raft.last_contact {
        out.set(catalog::LEADER_CONTACT_SECONDS, elapsed.as_secs_f64());
    }
}

fn latencies(out: &mut Families, node: &Node) {
    for (id, latency) in &latency::report(node).members {
        out.add(catalog::MEMBER_RTT_SECONDS, &[("member", id)], latency.rtt);
        if let Some(skew) = latency.clock_skew {
            out.add(catalog::MEMBER_CLOCK_SKEW_SECONDS, &[("member", id)], skew);
        }
    }
}

fn links(out: &mut Families, node: &Node) {
    for (id, traffic, is_broken) in node.link_states() {
        let labels = [("member", id.as_str()), ("traffic", &traffic.to_string())];
        out.add(catalog::LINK_BROKEN, &labels, is_broken);
    }
}

fn applications(out: &mut Families, node: &Node) {
    for application in node.applications() {
        // A cluster has either mounts or directories, so the names cannot collide.
        let name =
            ("application", if application.name.is_empty() { "mount" } else { &application.name });
        let state = application.state.to_string();
        out.add(catalog::APP_STATE, &[name, ("state", state.as_str())], true);
        if !matches!(application.state, ApplicationState::Disabled | ApplicationState::Forgotten) {
            out.add(catalog::APP_UP, &[name], application.state == ApplicationState::Running);
        }
        out.add(catalog::APP_STANDBYS, &[name], application.standbys.len());
        if let Some(time_ms) = application.last_failover_ms {
            out.add(
                catalog::APP_FAILOVER_TIMESTAMP_SECONDS,
                &[name],
                time_ms.unsigned_abs() / 1000,
            );
        }
        if let Some((used, limit)) = application.used_bytes.zip(application.limit_bytes) {
            out.add(catalog::APP_USED_BYTES, &[name], used);
            out.add(catalog::APP_LIMIT_BYTES, &[name], limit);
        }
    }
}

fn mounts(out: &mut Families, node: &Node) {
    let mounts = node.mounts();
    out.set(catalog::MOUNTS, mounts.len());
    out.set(
        catalog::MOUNT_STANDBYS,
        mounts.iter().filter(|it| it.role == MountRole::Standby).count(),
    );
    for mount in &mounts {
        let labels = [("host", mount.host.as_str()), ("mount", &mount.id)];
        out.add(catalog::MOUNT_LAG_ENTRIES, &labels, mount.lag);
        out.add(catalog::MOUNT_HOLDS_LOCK, &labels, mount.holds_lock);
        out.add(catalog::MOUNT_SLOW, &labels, mount.is_slow);
    }
}

fn transactions(out: &mut Families, node: &Node, status: &Status) {
    let summary = Summary::of(&node.transactions(), &status.node_id);
    out.set(catalog::TRANSACTIONS_OPEN, summary.open);
    out.set(catalog::TRANSACTION_OLDEST_AGE_SECONDS, summary.oldest_age);
    out.set(catalog::TRANSACTIONS_WAITING, summary.waiting);
    out.set(catalog::WRITES_WAITING, summary.waiting_writes);
    let counters = node.transaction_counters();
    out.set(catalog::TRANSACTIONS_COMMITTED_TOTAL, counters.committed.get());
    out.set(catalog::TRANSACTIONS_ROLLED_BACK_TOTAL, counters.rolled_back.get());
    out.set(catalog::TRANSACTIONS_ABORTED_TOTAL, counters.aborted.get());
    out.set(catalog::TRANSACTION_REVALIDATIONS_TOTAL, counters.revalidations.get());
    out.set(catalog::TRANSACTION_CONFLICTS_TOTAL, counters.conflicts.get());
    out.set(catalog::TRANSACTION_LOCK_FALLBACKS_TOTAL, counters.lock_fallbacks.get());
    out.set(catalog::TRANSACTION_CONFLICT_WAITS_TOTAL, counters.conflict_waits.get());
    out.set(catalog::WRITE_LOCK_REVOCATIONS_TOTAL, counters.lock_revocations.get());
    out.set(catalog::WRITE_LOCK_TIMEOUTS_TOTAL, counters.lock_timeouts.get());
}

fn storage(out: &mut Families, status: &Status) {
    let database = &status.database;
    out.set(catalog::DATABASE_BYTES, database.file_bytes);
    // The page size is zero if no reader was available.
    if database.page_size > 0 {
        let free_bytes = database.freelist_count.saturating_mul(database.page_size);
        out.set(catalog::DATABASE_FREE_BYTES, free_bytes);
    }
    out.set(catalog::WAL_BYTES, database.wal_bytes);
    out.set(catalog::LOG_BYTES, status.raft.log_bytes);
    if let Some(free) = status.free_bytes {
        out.set(catalog::DISK_FREE_BYTES, free);
    }
    out.set(catalog::DISK_TEMPORARY_BYTES, status.temporary_bytes);
    out.set(catalog::LAGGING_VOTERS, status.lagging_voters.len() as u64);
    out.set(catalog::READERS_BUSY, database.readers_busy);
    out.set(catalog::READERS_MAX, database.readers_max);
}

fn admission(out: &mut Families, node: &Node) {
    for (kind, gate) in node.admission_status() {
        let labels = [("kind", kind)];
        out.add(catalog::ADMISSION_WAITING, &labels, gate.waiting as u64);
        out.add(catalog::ADMISSION_WAIT_SECONDS_TOTAL, &labels, gate.total_wait.as_secs_f64());
        out.add(catalog::ADMISSION_REFUSALS_TOTAL, &labels, gate.refusals);
    }
}

fn impairments(out: &mut Families, status: &Status) {
    let present: Vec<_> = status.impairments.iter().map(impairment::kind).collect();
    for kind in impairment::KINDS {
        out.add(catalog::IMPAIRED, &[("kind", &kind.to_string())], present.contains(kind));
    }
}

fn requests(out: &mut Families, service: &Service) {
    for stats in service.traffic.read() {
        let endpoint = ("endpoint", stats.endpoint);
        out.add(catalog::HTTP_REQUEST_DURATION_SECONDS, &[endpoint], stats.times);
        for (class, count) in stats.classes {
            out.add(catalog::HTTP_REQUESTS_TOTAL, &[endpoint, ("status", class)], count);
        }
    }
}

fn sessions(out: &mut Families, service: &Service) {
    let (hrana, unused) = (service.hrana.get(), rq_hrana::StreamCounters::default());
    let counters = hrana.map_or(&unused, |hrana| hrana.counters());
    out.set(catalog::SESSIONS, hrana.map_or(0, |hrana| hrana.streams()));
    out.set(catalog::SESSIONS_EXPIRED_TOTAL, counters.expired.get());
    out.set(catalog::SESSIONS_REJECTED_TOTAL, counters.rejected.get());
    out.set(catalog::SESSIONS_LOST_TOTAL, counters.lost.get());
    out.set(catalog::SESSION_FORWARDS_TOTAL, counters.forwarded.get());
}

/// Automatic backups, if they are configured. Only the leader takes them.
fn backups(out: &mut Families, service: &Service) {
    let Some(backups) = service.slot.backups() else { return };
    for (metric, key) in [
        (catalog::AUTO_BACKUPS_TOTAL, "num_uploads_ok"),
        (catalog::AUTO_BACKUPS_FAILED_TOTAL, "num_uploads_fail"),
        (catalog::AUTO_BACKUP_LAST_TIMESTAMP_SECONDS, "last_upload_timestamp"),
        (catalog::AUTO_BACKUP_LAST_BYTES, "last_upload_bytes"),
        (catalog::AUTO_BACKUP_VERIFIED_TIMESTAMP_SECONDS, "last_verified_timestamp"),
    ] {
        out.set(metric, backups.counts[key].as_i64().unwrap_or_default());
    }
}

/// The archive that this node follows, or writes while it is the leader.
fn archive(out: &mut Families, service: &Service) {
    let seconds = |time: Option<Timestamp>| time.map_or(0, Timestamp::as_second);
    if let Some(followed) = service.slot.followed_archive() {
        out.set(catalog::ARCHIVE_FOLLOWED_TIMESTAMP_SECONDS, seconds(followed.seen));
    }
    let Some(archive) = service.slot.archive() else { return };
    let lag =
        archive.behind_since.map_or(0, |since| Timestamp::now().as_second() - since.as_second());
    out.set(catalog::ARCHIVE_FILES_TOTAL, archive.files);
    out.set(catalog::ARCHIVE_BYTES_TOTAL, archive.bytes);
    out.set(catalog::ARCHIVE_SNAPSHOTS_TOTAL, archive.snapshots);
    out.set(catalog::ARCHIVE_GAPS_TOTAL, archive.gaps);
    out.set(catalog::ARCHIVE_FAILURES_TOTAL, archive.failures);
    out.set(catalog::ARCHIVE_WRITING, archive.writing);
    out.set(catalog::ARCHIVE_LAG_SECONDS, lag.max(0));
    out.set(catalog::ARCHIVE_WAITING_BYTES, archive.waiting_bytes);
    out.set(catalog::ARCHIVE_LOST_WINDOWS, archive.lost.len());
    out.set(catalog::ARCHIVE_PROVED_TIMESTAMP_SECONDS, seconds(archive.proof.time));
    out.set(catalog::ARCHIVE_PROOF_FAILED, archive.proof.error.is_some());
}

fn history(out: &mut Families, node: &Node) {
    let history = node.history_status();
    out.set(catalog::HISTORY_BYTES, history.bytes);
    if let Some(oldest) = history.oldest {
        out.set(catalog::HISTORY_OLDEST_TIMESTAMP_SECONDS, oldest.as_second());
    }
}

/// Change data capture, if it is configured. Only the leader delivers changes.
fn changes(out: &mut Families, service: &Service) {
    let Some(changes) = service.slot.changes() else { return };
    for (metric, key) in [
        (catalog::CHANGES_SENT_TOTAL, "num_events_tx_ok"),
        (catalog::CHANGES_RETRIES_TOTAL, "retries"),
        (catalog::CHANGES_DROPPED_TOTAL, "dropped_failed_to_send"),
        (catalog::CHANGES_GAPS_TOTAL, "gaps"),
        (catalog::CHANGES_WAITING, "fifo_size"),
    ] {
        out.set(metric, changes.counts[key].as_u64().unwrap_or_default());
    }
}

/// Samples, grouped by metric.
#[derive(Default)]
struct Families(Vec<Family>);

impl Families {
    /// Adds the only sample of a metric without labels.
    fn set(&mut self, metric: Metric, value: impl IntoSampleValue) {
        self.add(metric, &[], value);
    }

    /// Adds a sample to its metric's family.
    fn add(
        &mut self,
        metric: Metric,
        labels: &[(&'static str, &str)],
        value: impl IntoSampleValue,
    ) {
        let labels = labels.iter().map(|(name, text)| (*name, (*text).to_owned())).collect();
        let sample = Sample { labels, value: value.into_sample_value() };
        match self.0.iter_mut().find(|family| family.metric.name == metric.name) {
            Some(family) => family.samples.push(sample),
            None => self.0.push(Family { metric, samples: vec![sample] }),
        }
    }
}

/// A type that can be the value of a sample.
trait IntoSampleValue {
    fn into_sample_value(self) -> SampleValue;
}

macro_rules! integer_samples {
    ($($integer:ty),*) => {$(
        impl IntoSampleValue for $integer {
            #[expect(clippy::cast_precision_loss, reason = "Prometheus stores every sample as a float")]
            fn into_sample_value(self) -> SampleValue {
                SampleValue::Number(self as f64)
            }
        }
    )*};
}
integer_samples!(u64, i64, usize);

impl IntoSampleValue for f64 {
    fn into_sample_value(self) -> SampleValue {
        SampleValue::Number(self)
    }
}

impl IntoSampleValue for bool {
    fn into_sample_value(self) -> SampleValue {
        SampleValue::Number(u8::from(self).into())
    }
}

impl IntoSampleValue for Times {
    fn into_sample_value(self) -> SampleValue {
        SampleValue::Histogram { buckets: self.buckets, count: self.count, sum: self.sum }
    }
}
