//! Gathers a node's status from Raft's metrics, the log, and the database.

use std::{collections::BTreeMap, os::unix::fs::MetadataExt as _, time::Duration};

use rq_sql::{Rights, Statement, Value};
use rq_sqlite::{ExtensionFunctions, Query, QueryEnd};
use rq_sync::lock;

use crate::{
    CounterMaps, DatabaseStatus, FollowerStatus, Impairment, Member, RaftStatus, RunningDryRun,
    RunningWrite, SettingsStatus, Status, TransferStatus,
    api::node::{Inner, Node},
    base::{
        error_codes::ErrorCodes,
        observe::{clients::Client, histogram::Times, metrics::WriteTimes},
    },
    control::local_time,
    replication::{raft::consensus::View, rpc::message::Metadata},
    serving::{hosting::Hosting, read::gather::ValueCollector},
};

/// VM steps allowed for a query of page statistics.
const STATISTICS_STEPS: u64 = 20_000;

/// A write is listed as running after this time.
const LONG_WRITE: Duration = Duration::from_secs(1);

/// How long the leader may take to say whether it has finished a write.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);

/// VM steps allowed for reading the schema, which takes a few for each object.
const SCHEMA_STEPS: u64 = 1_000_000;

/// Page statistics of the database file.
#[derive(Default)]
struct PageStatistics {
    page_size: u64,
    page_count: u64,
    freelist_count: u64,
    max_page_count: u64,
    cache_pages: i64,
    compile_options: Vec<String>,
    settings: Vec<(&'static str, String)>,
}

/// The PRAGMAs of the reader connections that the status reports.
const SETTINGS: [&str; 5] =
    ["synchronous", "journal_mode", "foreign_keys", "wal_autocheckpoint", "busy_timeout"];

impl Node {
    /// The time zone of SQL's date functions.
    pub fn local_time(&self) -> crate::LocalTimeStatus {
        crate::LocalTimeStatus::of(&self.inner.state.engine.readers, &self.inner.base.environment)
    }

    /// The write that this node has been applying for a second or more, unless the leader has finished it.
    #[crate::boxed]
    pub async fn running_write(&self) -> Option<RunningWrite> {
        let inner = self.inner();
        let (entry, time) = inner.state.progress.entry_running_for(LONG_WRITE)?;
        // An entry that this node only replays keeps no other write waiting, and cannot be cancelled.
        if let Some(leader) = inner.replication.consensus.leader()
            && leader.id != inner.base.identity.name
            && let Ok(report) =
                inner.replication.client.metadata(&leader.raft_addr, LEADER_TIMEOUT).await
            && report.leads
            && report.applied_index >= entry.index
        {
            return None;
        }
        let (user, address) =
            inner.slow_client().map(|client| (client.user, client.address)).unwrap_or_default();
        let client = address.map(|address| address.to_string());
        Some(RunningWrite { index: entry.index, time, sql: entry.statement(), user, client })
    }

    /// The statement of an open transaction that this leader has been running for a second or more.
    pub fn running_dry_run(&self) -> Option<RunningDryRun> {
        self.inner().serving.transactions.writer_use.running_for(LONG_WRITE)
    }

    /// The node's status. Never waits for a write or for another node.
    pub fn status(&self) -> Status {
        let inner = self.inner();
        Status {
            database: inner.database_status(),
            disk_users: inner.state.disk_users(&inner.base.options.directory),
            ..self.status_without_sql()
        }
    }

    /// Like [`Self::status`], without the parts that need a query: most of `database`, and `disk_users`.
    pub fn status_without_sql(&self) -> Status {
        let inner = self.inner();
        let view = inner.replication.consensus.view();
        let own = view.members.iter().find(|member| member.id == inner.base.identity.name);
        Status {
            node_id: inner.base.identity.name.clone(),
            member: own.cloned().unwrap_or_else(|| inner.own_member()),
            role: view.role,
            ready: self.is_ready(),
            operational: self.is_operational(),
            impairments: inner.impairments(),
            transfers: inner.transfer_status(),
            raft: inner.raft_status(&view),
            database: inner.database_files(),
            directory: inner.base.options.directory.clone(),
            free_bytes: inner.state.space.gauge.free_bytes(),
            apply_state: inner.replication.apply_state(&inner.state.health),
            disk_users: Vec::new(),
            temporary_bytes: inner.state.space.temporary_bytes(),
            lagging_voters: inner.control.probes.lagging_voters(),
            followers: inner.follower_status(),
            snapshot_error: inner.replication.receiver.recent_failure(),
            replaced_database: inner.control.checks.replaced_database(),
            settings: inner.settings_status(),
            // A node is not ready until it has caught up after startup, even if it knows a leader.
            leader: view.leader.clone().filter(|_| inner.has_caught_up(&view)),
            members: view.members,
        }
    }

    /// Everything the node counts, under the names of `/debug/vars`.
    pub fn counters(&self) -> CounterMaps {
        let mut maps = self.inner().base.metrics.maps();
        let sent = self.inner().replication.transfers.counters();
        let counted = [
            ("num_sent_begun", sent.begun),
            ("num_sent", sent.done),
            ("pages_sent", sent.pages),
            ("bytes_sent", sent.bytes),
        ];
        let counted = counted.map(|(name, count)| (name, i64::try_from(count).unwrap_or(i64::MAX)));
        maps.entry("snapshot").or_default().extend(counted);
        maps
    }
}

impl Node {
    /// How long the phases of writes took on this node. Only a leader has them all.
    pub fn write_times(&self) -> [(&'static str, Times); 4] {
        let WriteTimes { queue, log, replicate, apply } = &self.inner().base.metrics.write_times;
        let phases = [("queue", queue), ("log", log), ("replicate", replicate), ("apply", apply)];
        phases.map(|(phase, times)| (phase, times.read()))
    }
}

impl Inner {
    /// The client of this node whose write is taking long to apply.
    fn slow_client(&self) -> Option<Client> {
        let (entry, _) = self.state.progress.entry_running_for(LONG_WRITE)?;
        let Some(id) = entry.transaction() else {
            return self.state.engine.applier.attempts().clients.find(entry.tag()?);
        };
        let open =
            self.serving.transactions.list().transactions.into_iter().find(|it| it.id == id)?;
        Some(Client { user: open.user, address: None })
    }

    /// The node's current impairments.
    pub(super) fn impairments(&self) -> Vec<Impairment> {
        let mut impairments = self.state.health.impairments();
        for impairment in &mut impairments {
            if let Impairment::SlowEntry { client, .. } = impairment {
                *client = self.slow_client().map(|client| client.to_string());
            }
        }
        impairments.extend(self.serving.writes.space.impairment());
        let lock_queue = self.serving.transactions.lock.queue();
        impairments
            .extend(self.serving.writes.admission.impairment(&self.state.progress, lock_queue));
        impairments.extend(self.control.membership.waiting_impairment());
        impairments.extend(self.serving.transactions.writer_use.impairment());
        impairments.extend(self.control.maintainer.unpurgeable_log_bytes().map(|bytes| {
            Impairment::LogGrows { bytes, max: self.base.options.snapshots.log_bytes_max }
        }));
        impairments.extend(
            self.control.maintainer.wal_holder().map(|sentence| Impairment::WalHeld { sentence }),
        );
        impairments.extend(self.control.checks.upgrade_impairments());
        impairments
    }

    fn own_member(&self) -> Member {
        Member {
            id: self.base.identity.name.clone(),
            raft_addr: self.base.options.raft_addr.clone(),
            api_url: self.base.options.api_url.clone(),
            voter: false,
        }
    }

    fn transfer_status(&self) -> Vec<TransferStatus> {
        let sent = self.replication.transfers.status().into_iter().map(|sending| TransferStatus {
            to: Some(sending.to),
            index: sending.index,
            round: sending.round,
            page_count: sending.page_count,
            pages_compared: sending.pages_seen,
            pages_sent: sending.pages_sent,
            bytes_sent: sending.bytes_sent,
            installing: false,
        });
        let received = self.replication.receiver.status().map(|receiving| TransferStatus {
            to: None,
            index: receiving.index,
            round: receiving.round.into(),
            page_count: receiving.page_count.into(),
            pages_compared: receiving.pages_kept,
            pages_sent: receiving.pages_received,
            bytes_sent: 0,
            installing: receiving.installing,
        });
        sent.chain(received).collect()
    }

    fn follower_status(&self) -> BTreeMap<String, FollowerStatus> {
        let members = self.replication.consensus.members().into_iter();
        let others = members.filter(|member| member.raft_id != self.base.identity.raft_id);
        let followers = others.filter_map(|member| {
            let status = FollowerStatus {
                last_contact: member.since_response?,
                matched_index: member.matched?,
            };
            Some((member.peer.name, status))
        });
        followers.collect()
    }

    fn raft_status(&self, view: &View) -> RaftStatus {
        let log = self.replication.log.state();
        let applied = self.state.progress.applied();
        RaftStatus {
            term: view.term,
            last_log_index: log.last.map_or(0, |last| last.index),
            last_log_term: log.last.map_or(0, |last| last.term),
            commit_index: view.commit_index,
            applied_index: applied.index,
            applied_term: applied.term,
            applied_at_ms: self.state.progress.applied_at_ms(),
            snapshot_index: view.snapshot.index,
            snapshot_term: view.snapshot.term,
            first_log_index: log.first,
            log_bytes: log.bytes_on_disk,
            log_segments: log.segments as u64,
            peers: view.peers,
            membership_index: view.membership_index,
            voter: view.voter,
            last_contact: if view.leads {
                Some(Duration::ZERO)
            } else {
                self.state.progress.time_since_leader_contact()
            },
            raft_id: self.base.identity.raft_id,
        }
    }

    /// The part of the database's status that needs no query.
    fn database_files(&self) -> DatabaseStatus {
        let path = self.base.options.directory.join("db.sqlite");
        let file = std::fs::metadata(&path).ok();
        let readers = self.state.engine.readers.status();
        DatabaseStatus {
            file_bytes: file.as_ref().map_or(0, std::fs::Metadata::len),
            modified_at_ms: file
                .as_ref()
                .map_or(0, |file| file.mtime() * 1000 + file.mtime_nsec() / 1_000_000),
            path,
            wal_bytes: self.state.engine.wal_file_bytes(),
            sqlite_version: rq_sqlite::sqlite_version().to_owned(),
            readers_open: readers.open as u64,
            readers_busy: readers.busy as u64,
            readers_max: self.base.options.readers_max.map_or(0, |max| max as u64),
            foreign_keys: self.base.options.foreign_keys,
            ..DatabaseStatus::default()
        }
    }

    fn database_status(&self) -> DatabaseStatus {
        let files = self.database_files();
        let pages = self.page_statistics();
        DatabaseStatus {
            compile_options: pages.compile_options,
            unlisted_calls: self.unlisted_calls(),
            reader_settings: pages.settings,
            page_size: pages.page_size,
            page_count: pages.page_count,
            freelist_count: pages.freelist_count,
            max_page_count: pages.max_page_count,
            cache_pages: pages.cache_pages,
            ..files
        }
    }

    /// The values that a query returns on a free reader; none if it fails, or takes more than `steps`.
    fn query_values(&self, sql: &str, steps: u64) -> Vec<Value> {
        let statements = [Statement::new(sql)];
        let query =
            Query { step_allowance: Some(steps), ..Query::new(&statements, &Rights::Unrestricted) };
        let mut sink = ValueCollector::default();
        match self.state.engine.readers.query(&query, &mut sink) {
            Ok(QueryEnd::Done) => sink.values,
            Ok(QueryEnd::Yielded) | Err(_) => Vec::new(),
        }
    }

    /// See [`DatabaseStatus::unlisted_calls`].
    fn unlisted_calls(&self) -> Vec<(String, String)> {
        let functions = ExtensionFunctions::get();
        if functions.unlisted.is_empty() || self.state.health.log_hangs() {
            return Vec::new();
        }

        let sql = "SELECT type || ' ' || name || x'00' || sql FROM sqlite_schema";
        let mut calls = Vec::new();
        for value in self.query_values(sql, SCHEMA_STEPS) {
            let Value::Text(text) = value else { continue };
            if let Some((object, definition)) = String::from_utf8_lossy(&text).split_once('\0') {
                let called = functions.unlisted_in(definition);
                calls.extend(called.into_iter().map(|function| (object.to_owned(), function)));
            }
        }
        calls
    }

    /// Queries a free reader. The statistics stay zero if there is none, if the database is
    /// closing, or if the log hangs.
    fn page_statistics(&self) -> PageStatistics {
        // A query would hang on the same disk, and the status must report that disk.
        if self.state.health.log_hangs() {
            return PageStatistics::default();
        }

        let query_values = |sql: &str| self.query_values(sql, STATISTICS_STEPS);
        let number = |sql: &str| match query_values(sql).first() {
            Some(Value::Integer(integer)) => *integer,
            _ => 0,
        };
        let count = |sql: &str| u64::try_from(number(sql)).unwrap_or(0);
        let texts = |sql: &str| -> Vec<String> {
            let texts = query_values(sql).into_iter().filter_map(|value| match value {
                Value::Text(text) => String::from_utf8(text).ok(),
                _ => None,
            });
            texts.collect()
        };
        let setting = |name: &'static str| {
            let value = match query_values(&format!("PRAGMA {name}")).into_iter().next()? {
                Value::Integer(integer) => integer.to_string(),
                Value::Text(text) => String::from_utf8(text).ok()?,
                _ => return None,
            };
            Some((name, value))
        };
        PageStatistics {
            settings: SETTINGS.into_iter().filter_map(setting).collect(),
            page_size: count("PRAGMA page_size"),
            page_count: count("PRAGMA page_count"),
            freelist_count: count("PRAGMA freelist_count"),
            max_page_count: count("PRAGMA max_page_count"),
            cache_pages: number("PRAGMA cache_size"),
            compile_options: texts("PRAGMA compile_options"),
        }
    }

    fn settings_status(&self) -> SettingsStatus {
        let options = &self.base.options;
        SettingsStatus {
            leader_priority: options.leader_priority,
            apply_timeout: options.limits.enqueue_timeout,
            heartbeat_timeout: options.timing.heartbeat_timeout,
            election_timeout: options.timing.election_timeout,
            commit_timeout: options.timing.commit_timeout,
            lease_timeout: options.timing.lease_timeout,
            snapshot_threshold: options.snapshots.entries,
            snapshot_interval: options.snapshots.interval,
            snapshot_wal_bytes: options.snapshots.wal_bytes,
            trailing_logs: options.snapshots.trailing_entries,
            auto_vacuum_interval: options.auto_vacuum_interval,
            auto_optimize_interval: options.auto_optimize_interval,
        }
    }

    /// What this node tells other nodes about itself.
    pub(crate) fn metadata(&self) -> Metadata {
        let view = self.replication.consensus.view();
        let last = self.replication.log.state().last;
        let has_stopped = self.state.health.stop_reason().is_some();
        let links = &self.replication.consensus.links;
        let leadership = &self.control.leadership;
        let space = self.serving.hosting.space_report();
        let lacks_hosting_space = space.is_some_and(|space| !Hosting::has_space_to_lead(space));
        let (membership_index, member_ids) = self.replication.consensus.committed_members();
        let refusals = if view.leads { self.refusals() } else { [].into() };
        self.state.space.gauge.measure();
        Metadata {
            membership_index,
            member_ids,
            uptime_ms: self.control.membership.opened_at.elapsed().as_millis().try_into().ok(),
            name: self.base.identity.name.clone(),
            raft_id: self.base.identity.raft_id,
            cluster: self.base.identity.id(),
            api_url: self.base.options.api_url.clone(),
            version: self.base.options.api_version.clone(),
            commit_index: view.commit_index,
            leads: view.leads,
            last_term: last.map_or(0, |last| last.term),
            last_index: last.map_or(0, |last| last.index),
            fitness: leadership.fitness(),
            settings: Some(self.base.write_limits.settings().into()),
            process: (!has_stopped).then_some(self.control.membership.process),
            free_bytes: self.state.space.gauge.free_bytes(),
            disk_report: self.serving.writes.space.own_report(),
            is_damaged: self.state.health.damage.is_reported(),
            cannot_apply: self.replication.apply_state(&self.state.health).obstacle().is_some(),
            broken_links: links.messages(),
            lacks_majority: links.lacks_majority(),
            log_hangs: self.state.health.log_hangs(),
            memory_bytes: Some(self.base.options.limits.memory_bytes),
            space,
            bootstraps: self.control.membership.candidates.is_candidate(),
            lacks_initial_database: self.state.health.lacks_initial_database(),
            recovered_from: self.serving.hosting.recovered_from(),
            refusal_codes: refusals
                .iter()
                .map(|(id, refusal)| (id.clone(), ErrorCodes::of(refusal)))
                .collect(),
            refusals: refusals.into_iter().map(|(id, refusal)| (id, refusal.text)).collect(),
            database_user: self.state.engine.other_user(),
            changes_delivered: self.state.changes.delivered(),
            checks: lock(&self.control.checks.checksums).clone(),
            clock_ms: Some(self.base.environment.clock.now_ms()),
            silent_term: self.replication.consensus.silent_term().filter(|_| !has_stopped),
            leader_priority: leadership.reported_priority(lacks_hosting_space),
            applied_index: self.state.progress.applied().index,
            // Read after the applied index, so that no skipped entry appears as applied.
            parking: Some(Box::new(self.state.engine.parking.report())),
            rules: self.base.environment.rules,
            sqlite: self.base.environment.sqlite_field(),
            zone: local_time::machine_report(&self.base.environment),
        }
    }
}
