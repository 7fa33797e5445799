//! Grants the leases of mounts, and proposes the changes of their registry.

use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use rq_mount_protocol::{EXCLUSIVE_LEASES, Leases, Outcome, RENEWAL_INTERVAL, Renewal};
use rq_sqlite::EntryId;
use tokio::time::{Instant, sleep, timeout};

use super::{Mounts, position_of, rejected};
use crate::{Error, serving::leases::LeaseTable};

/// How often the leader checks for expired leases.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum total length of the texts in a renewal.
const TEXT_BYTES_MAX: usize = 8192;

impl Mounts {
    /// Renews the leases that can be granted soon. The exclusive lease does not wait for a slow entry to be applied.
    pub(super) async fn renew(
        &self,
        mount: u64,
        position: EntryId,
        renewal: &Renewal,
    ) -> Result<Outcome, Error> {
        let exclusive = Duration::from_millis(renewal.exclusive_ms.into());
        if renewal.host.len() + renewal.path.len() + renewal.warning.len() > TEXT_BYTES_MAX
            || !(exclusive.is_zero() || EXCLUSIVE_LEASES.contains(&exclusive))
        {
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
        if let Err(reason) = self.leases.update(|table| table.renew(mount, renewal)) {
            return Ok(rejected(reason));
        }
        self.registry_check.notify_one();
        let read_index = self.replication.consensus.confirm().await?;
        let deadline = Instant::now() + RENEWAL_INTERVAL;
        drop(self.state.progress.wait_applied(read_index, RENEWAL_INTERVAL).await);
        let is_registered = |table: &mut LeaseTable| {
            table.version > 0 && (table.may_read(mount) || !renewal.wants_read_lease)
        };
        self.leases.wait_for(deadline, is_registered).await;
        if self.replication.consensus.term() != term || !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let has_applied = self.state.progress.applied().index >= read_index;
        let view = self.replication.consensus.view();
        let members = view.leader.into_iter().chain(view.members).map(|it| it.api_url).collect();
        self.leases.update(|table| {
            if table.term != term || table.version == 0 || table.renew(mount, renewal).is_err() {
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
            let (epoch, must_hand_over) = table.exclusive_lease(mount);
            Ok(Outcome::Leases(Leases {
                cluster: self.base.identity.id().unwrap_or_default(),
                applied: position_of(applied),
                is_current,
                has_read_lease: renewal.wants_read_lease && has_applied && table.may_read(mount),
                epoch,
                must_hand_over,
                commit_bytes_max: self.base.options.transactions.mount_commit_bytes,
                members,
                commit_index: read_index.max(applied.index),
            }))
        })
    }
}

/// Proposes each change of the registry while this node is the leader. No other task does.
pub(crate) async fn maintain_registry(mounts: Weak<Mounts>) {
    while let Some(mounts) = mounts.upgrade().filter(|it| !it.state.progress.is_stopping()) {
        let term = mounts.replication.consensus.term();
        let leads = mounts.replication.consensus.leads();
        let (proposal, is_used) = mounts.leases.update(|table| {
            let may_propose = leads && table.term == term;
            (may_propose.then(|| table.next_proposal()).flatten(), table.version > 0)
        });
        if let Some(state) = proposal {
            if mounts.writes.batcher.propose_mounts(state, term).await.is_err() {
                sleep(EXPIRY_INTERVAL).await;
            }
            continue;
        }
        let check = Arc::clone(&mounts.registry_check);
        drop(mounts);
        let interval = if is_used { EXPIRY_INTERVAL } else { 20 * EXPIRY_INTERVAL };
        timeout(interval, check.notified()).await.ok();
    }
}
