//! Changes of the registry that operators cause. Each runs on the leader, and returns once it is replicated.

use std::time::Duration;

use tokio::time::Instant;

use super::{
    LeaseTable, MOUNTED, MountLeases,
    registry::{Application, Grant},
};
use crate::Error;

/// How long a change of the registry may take.
const EDIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Keeps the leases of directories from being granted until it is dropped.
pub(crate) struct GrantPause<'a>(&'a MountLeases);

impl Drop for GrantPause<'_> {
    fn drop(&mut self) {
        self.0.update(|table| table.loads -= 1);
    }
}

impl MountLeases {
    /// Runs an action that may be repeated, and waits until its changes are applied.
    ///
    /// # Errors
    /// This node is not the leader, or the outcome is unknown.
    pub(crate) async fn edit<T>(
        &self,
        action: impl FnOnce(&mut LeaseTable) -> T,
    ) -> Result<T, Error> {
        self.refresh_history();
        let term = self.consensus.term();
        let leads = || self.consensus.leads() && self.consensus.term() == term;
        let edited = self.update(|table| {
            (leads() && table.term == term).then(|| (action(table), table.pending_version()))
        });
        let (result, version) = edited.ok_or(Error::NotReady)?;
        self.registry_check.notify_one();
        let is_applied = |table: &mut LeaseTable| {
            table.term == term
                && (Some(table.version) >= version || table.pending_version().is_none())
        };
        self.wait_for(Instant::now() + EDIT_TIMEOUT, |table| is_applied(table) || !leads()).await;
        if self.with_table(is_applied) {
            return Ok(result);
        }
        Err(Error::OutcomeUnknown(
            "the change of the application was not confirmed; repeat the command".to_owned(),
        ))
    }

    /// Whether a host may write to a directory under this grant.
    pub(crate) fn holds(&self, name: &str, host: u64, grant: u64) -> bool {
        let held = self.with_table(|table| table.registry.grant_of(name, host));
        held.is_some_and(|it| it.epoch == grant && !it.is_revoked)
    }

    /// The name of the host that holds the lease of a directory.
    pub(crate) fn active_host(&self, name: &str) -> Option<String> {
        self.with_table(|table| {
            let application = table.registry.applications.get(name)?;
            application.grant.map(|_| application.host.clone())
        })
    }

    /// Stops an application for a restore or a deployment. Returns whether its command has exited.
    pub(crate) async fn suspend(
        &self,
        name: &str,
        expiry_ms: u32,
        keeps_host: bool,
    ) -> Result<bool, Error> {
        self.edit(|table| {
            let application = table.application(name);
            application.is_suspended = true;
            application.suspension_ms = expiry_ms;
            if let Some(grant) = application.grant.filter(|_| keeps_host) {
                application.successor = Some(grant.holder);
                application.recall("an operator deployed or restored the project");
            } else {
                application.recall("an operator restored the directory");
            }
            application.grant.is_none()
        })
        .await
    }

    /// The suspended applications that resume automatically, each with the milliseconds that a renewal lasts.
    pub(crate) fn expiring_suspensions(&self) -> Vec<(String, u32)> {
        self.with_table(|table| {
            let applications = table.desired.applications.iter();
            applications
                .filter(|(_, application)| {
                    application.is_suspended && application.suspension_ms > 0
                })
                .map(|(name, application)| (name.clone(), application.suspension_ms))
                .collect()
        })
    }

    /// Ends a suspension.
    pub(crate) async fn resume(&self, name: &str, is_restored: bool) -> Result<(), Error> {
        self.edit(|table| {
            table.application(name).is_suspended = false;
            table.application(name).is_removed = false;
            if is_restored {
                table.decide(name, self.now_ms());
            }
        })
        .await
    }

    /// Removes an application. Its grant stays until it is released or expires, because the name may be used again.
    pub(crate) async fn remove(&self, name: &str) -> Result<(), Error> {
        self.edit(|table| {
            let Application { grant, host, .. } =
                table.desired.applications.remove(name).unwrap_or_default();
            if let Some(grant) = grant {
                let grant = Some(Grant { is_revoked: true, ..grant });
                *table.application(name) =
                    Application { grant, host, is_removed: true, ..Application::default() };
                table.application(name).recall("an operator removed the application");
            } else {
                table.hosts.remove(name);
            }
        })
        .await
    }

    /// Revokes the grants of all directories, before a load replaces the database. Mounts follow a load instead.
    pub(crate) async fn revoke_directories(&self) -> Result<GrantPause<'_>, Error> {
        self.with_table(|table| table.loads += 1);
        let pause = GrantPause(self);
        // A new leader may not have applied the last grants yet.
        let current = self.progress.wait_term(self.consensus.term(), EDIT_TIMEOUT).await;
        current.map_err(|_| Error::NotReady)?;
        if self.with_table(|table| table.desired.applications.keys().all(|name| name == MOUNTED)) {
            return Ok(pause);
        }
        let revocation = self.edit(|table| {
            for (name, application) in &mut table.desired.applications {
                if let Some(grant) = application.grant.as_mut().filter(|_| name != MOUNTED) {
                    grant.is_revoked = true;
                    application.recall("an operator restored the cluster");
                }
            }
        });
        revocation.await.map(|()| pause).map_err(|_| Error::NotReady)
    }

    /// Records that the cluster has begun with a backup or an archive.
    pub(crate) async fn record_initial_restore(&self) {
        drop(self.edit(|table| table.desired.has_restored_itself = true).await);
    }

    /// Records that the operator has replaced the whole database. If the record is lost, applications keep waiting.
    pub(crate) async fn record_restore(&self) {
        drop(self.edit(|table| table.record_restore(self.now_ms())).await);
    }
}
