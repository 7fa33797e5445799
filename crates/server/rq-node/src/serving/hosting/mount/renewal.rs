//! Grants the leases of mounts and of the hosts of directories, and proposes the changes of their registry.

use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use rq_mount_protocol::{
    Control, Departure, EXCLUSIVE_LEASES, KnownWrites, Leases, Message as _, Outcome,
    RENEWAL_INTERVAL, Renewal,
    directory::{LeaseAction, LeaseCall},
};
use rq_sqlite::EntryId;
use tokio::time::{Instant, sleep, timeout};

use super::{Mounts, entry_id, position_of, rejected, unknown_request};
use crate::{
    Error,
    serving::{
        hosting::leases::{LeaseTable, MOUNTED},
        read::LongEntryPolicy,
    },
};

/// How often the leader checks for expired leases.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum size of a renewal.
const RENEWAL_BYTES_MAX: usize = 32 << 10;

impl Mounts {
    /// Serves a call about the lease of a directory, which exists. This node is the leader.
    pub(crate) async fn serve_lease(
        &self,
        name: &str,
        host: u64,
        call: LeaseCall,
    ) -> Result<Outcome, Error> {
        assert_ne!(name, MOUNTED, "a directory has a name");
        match call.action {
            Some(LeaseAction::Renew(renewal)) => {
                let renewal = Renewal { wants_read_lease: false, holds_lock: false, ..renewal };
                self.renew(name, host, EntryId::default(), &renewal).await
            }
            Some(LeaseAction::Leave(departure)) => {
                self.leave(name, host, &departure);
                Ok(Outcome::Done(()))
            }
            Some(LeaseAction::HandOver(to)) => self.hand_over(name, &to).await,
            Some(LeaseAction::Control(control)) => self.control(name, control).await,
            None => Ok(unknown_request()),
        }
    }

    pub(super) fn leave(&self, name: &str, host: u64, departure: &Departure) {
        self.leases.update(|table| table.leave(name, host, departure));
        self.leases.registry_check.notify_one();
    }

    pub(super) async fn hand_over(&self, name: &str, to: &str) -> Result<Outcome, Error> {
        let result = self.leases.edit(|table| table.hand_over(name, to)).await?;
        Ok(result.map_or_else(rejected, Outcome::Done))
    }

    pub(super) async fn control(&self, name: &str, control: i32) -> Result<Outcome, Error> {
        let Ok(control) = Control::try_from(control) else { return Ok(unknown_request()) };
        let now_ms = self.leases.now_ms();
        let result = self.leases.edit(|table| table.control(name, control, now_ms)).await?;
        Ok(result.map_or_else(rejected, Outcome::Done))
    }

    /// Whether the cluster's history includes these writes, as far as this node can tell.
    fn includes(&self, table: &LeaseTable, known: &KnownWrites, commit_index: u64) -> bool {
        let EntryId { term, index } = entry_id(known.position);
        if self.base.identity.id().as_ref() != Some(&known.cluster) {
            return table.continues(&known.cluster, term, index);
        }
        let own = self.state.engine.readers.page_history(|history| history.id_at(index));
        index <= commit_index
            && term <= table.term
            && own.is_none_or(|it| it.term == term)
            && !table.registry.lineage.excludes(known)
    }

    /// Waits briefly until this node may serve reads at a read index, and returns whether it may.
    async fn catch_up(&self, read_index: u64, renewal: &Renewal) -> bool {
        let (policy, round_trips) = if renewal.wants_read_lease {
            (LongEntryPolicy::Pass, 1)
        } else {
            (LongEntryPolicy::Wait, 0)
        };
        let wait = RENEWAL_INTERVAL + self.replication.consensus.round_trips(round_trips);
        self.reads.catch_up_or_pass(read_index, wait, policy).await.is_ok()
    }

    /// The URL of the leader, followed by those of all members.
    fn api_urls(&self) -> Vec<String> {
        let view = self.replication.consensus.view();
        view.leader.into_iter().chain(view.members).map(|member| member.api_url).collect()
    }

    /// Renews the leases that can be granted soon. The exclusive lease does not wait for a slow entry to be applied.
    pub(super) async fn renew(
        &self,
        name: &str,
        mount: u64,
        position: EntryId,
        renewal: &Renewal,
    ) -> Result<Outcome, Error> {
        if !is_within_limits(renewal) {
            return Ok(rejected(
                "the path of the mount or the duration of its lease is out of range",
            ));
        }
        if self.writes.awaits_initial_database.load(Ordering::Relaxed) {
            return Err(Error::NotReady);
        }
        if renewal.holds_lock {
            self.keep_lock(mount).await;
        }
        let term = self.state.progress.applied().term;
        if let Err(reason) = self.leases.update(|table| table.renew(name, mount, renewal)) {
            return Ok(rejected(reason));
        }
        self.leases.registry_check.notify_one();
        let read_index = self.replication.consensus.confirm().await?;
        let deadline = Instant::now() + RENEWAL_INTERVAL;
        let is_fresh = self.catch_up(read_index, renewal).await;
        let is_registered = |table: &mut LeaseTable| {
            table.version > 0 && (table.may_read(mount) || !renewal.wants_read_lease)
        };
        self.leases.wait_for(deadline, is_registered).await;
        if self.replication.consensus.term() != term || !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let has_applied = self.state.progress.applied().index >= read_index;
        let grants_reads = renewal.wants_read_lease && (has_applied || is_fresh);
        let members = self.api_urls();
        self.leases.update(|table| {
            if table.term != term
                || table.version == 0
                || table.renew(name, mount, renewal).is_err()
            {
                return Err(Error::NotReady);
            }
            let readers = &self.state.engine.readers;
            let (applied, is_current) =
                readers.page_history(|it| (it.applied(), it.is_current(position)));
            debug_assert!(
                !has_applied || applied.index >= read_index,
                "a read lease covers every write that was acknowledged before its request"
            );
            table.confirm(mount, if is_current { applied.index } else { position.index });
            let commit_index = read_index.max(applied.index);
            let unknown = renewal.known_writes.as_deref().filter(|it| {
                // The serial number of a directory shows a loss even where the log has reused its terms.
                (it.are_missing && name != MOUNTED) || !self.includes(table, it, commit_index)
            });
            if renewal.exclusive_ms > 0 {
                table.record_unknown_writes(name, mount, unknown);
            }
            let cluster = self.base.identity.id().unwrap_or_default();
            Ok(Outcome::Leases(Leases {
                term_start_ms: table.registry.lineage.latest_ms(&cluster),
                cluster,
                applied: position_of(applied),
                is_current,
                has_read_lease: grants_reads && table.may_read(mount),
                commit_bytes_max: self.base.write_limits.mount_commit_bytes(),
                briefing: table.briefing(name, mount, &members),
                members,
                commit_index,
                lacks_known_writes: unknown.is_some(),
                decision_ms: table.decision_ms(name),
                ..table.exclusive_lease(name, mount)
            }))
        })
    }
}

fn is_within_limits(renewal: &Renewal) -> bool {
    let exclusive = Duration::from_millis(renewal.exclusive_ms.into());
    renewal.encoded_len() <= RENEWAL_BYTES_MAX
        && (exclusive.is_zero() || EXCLUSIVE_LEASES.contains(&exclusive))
}

/// Proposes each change of the registry while this node is the leader. No other task does.
pub(crate) async fn maintain_registry(mounts: Weak<Mounts>) {
    while let Some(mounts) = mounts.upgrade().filter(|it| !it.state.health.is_stopping()) {
        let term = mounts.replication.consensus.term();
        let leads = mounts.replication.consensus.leads();
        mounts.leases.refresh_history();
        let (proposal, is_used) = mounts.leases.update(|table| {
            let may_propose = leads && table.term == term;
            if may_propose {
                table.record_term(mounts.state.progress.applied(), mounts.leases.now_ms());
            }
            (
                may_propose.then(|| table.next_proposal(mounts.leases.now_ms())).flatten(),
                table.version > 0,
            )
        });
        if let Some(state) = proposal {
            if mounts.writes.batcher.propose_mounts(state, term).await.is_err() {
                sleep(EXPIRY_INTERVAL).await;
            }
            continue;
        }
        let check = Arc::clone(&mounts.leases.registry_check);
        drop(mounts);
        let interval = if is_used { EXPIRY_INTERVAL } else { 20 * EXPIRY_INTERVAL };
        timeout(interval, check.notified()).await.ok();
    }
}
