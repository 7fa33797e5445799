//! What the recorder observes of a node. The recorder itself is in `rq-http`, which has the metrics.

use std::{path::PathBuf, sync::Arc, time::Duration};

use rq_history::Origin;
use rq_recorder::{
    Condition, Event, Membership, Names, ShapeTotals,
    format::{self, Header},
};

use crate::{
    ClientScope, Impairment, Node, base::observe::events::EventSink,
    state_machine::current_entry::LONG_ENTRY,
};

/// The disk of the data directory.
#[derive(Clone, Copy, Debug)]
pub struct RecorderDisk {
    /// The size of the file system, if it reports one.
    pub total_bytes: Option<u64>,
    /// Whether the free space is below `-limit-free-space`.
    pub is_below_limit: bool,
}

impl Node {
    /// Passes all further events to `sink`, which must never wait. Only the first call has an effect.
    pub fn send_events_to(&self, sink: impl Fn(Event, Names) + Send + Sync + 'static) {
        let sink: EventSink = Arc::new(sink);
        self.inner.base.metrics.events.connect(&sink);
        self.inner.state.history.events.connect(&sink);

        // The statistics know no clients, but count each statement in the scope of its client.
        let with_user: EventSink = Arc::new(move |event, names| {
            let user = ClientScope::current().origin().and_then(Origin::named_user);
            sink(event, Names { user, ..names });
        });
        self.inner.serving.writes.shapes.events.connect(&with_user);
    }

    /// The directory of the recorder's files.
    pub fn recorder_directory(&self) -> PathBuf {
        self.inner.base.options.directory.join(format::DIRECTORY)
    }

    /// The header of the first file of a recorder that starts now.
    pub fn recorder_header(&self) -> Header {
        let base = &self.inner.base;
        Header {
            node: base.identity.name.clone(),
            incarnation: base.identity.raft_id,
            boot_id: base.environment.boot_id.clone(),
            started_ms: base.environment.clock.now_ms(),
            membership: self.membership(),
            ..Header::default()
        }
    }

    /// Describes the disk. This may block.
    pub fn recorder_disk(&self) -> RecorderDisk {
        let gauge = &self.inner.state.space.gauge;
        RecorderDisk {
            total_bytes: gauge.total_bytes(),
            is_below_limit: gauge.last().is_below_limit(),
        }
    }

    /// The size of the database after the last applied entry; 0 before the first one.
    pub fn database_bytes(&self) -> u64 {
        self.inner.state.space.gauge.database_bytes()
    }

    /// The members by their roles.
    pub fn membership(&self) -> Membership {
        let mut members = self.inner.replication.consensus.members();
        members.sort_by(|a, b| a.peer.name.cmp(&b.peer.name));

        let mut membership = Membership { cluster: self.cluster_id(), ..Membership::default() };
        for member in members {
            if member.peer.drain.is_some() {
                membership.drained.push(member.peer.name.clone());
            }
            let role = if member.voter { &mut membership.voters } else { &mut membership.replicas };
            role.push(member.peer.name);
        }
        membership
    }

    /// The node's current impairments.
    pub fn impairments(&self) -> Vec<Impairment> {
        self.inner.impairments()
    }

    /// The stalls of the disk and the broken links, each with the time for which it has lasted.
    pub fn stalls_and_broken_links(&self) -> Vec<(Condition, Duration)> {
        let state = &self.inner.state;
        let mut conditions = Vec::new();
        conditions.extend(state.health.log_stall().map(|time| (Condition::DiskStalled, time)));
        if state.progress.entry_running_for(LONG_ENTRY).is_some() {
            let stall = state.progress.disk_wait.stall();
            conditions.extend(stall.map(|time| (Condition::WriteWaitsForDisk, time)));
        }

        for unreachable in self.inner.replication.consensus.links.unreachable_members() {
            let member = unreachable.node_id;
            let condition = if unreachable.has_shut_down {
                Condition::MemberStopped { member }
            } else {
                Condition::LinkBroken { member }
            };
            conditions.push((condition, unreachable.time));
        }
        conditions
    }

    /// Tells the other members that this node shuts down on request, so that their records show no incident.
    #[crate::boxed]
    pub async fn announce_shutdown(&self) {
        self.inner.replication.announce_shutdown().await;
    }

    /// Passes the totals of all statement shapes to `record`.
    pub fn with_statement_totals(&self, record: impl FnOnce(&[ShapeTotals<'_>])) {
        self.inner.serving.writes.shapes.with_totals(record);
    }

    /// The time up to which `rqctl history forget` has erased the writes. This may block.
    pub fn forgotten_until_ms(&self) -> Option<i64> {
        self.inner.state.history.forgotten_until_ms()
    }
}
