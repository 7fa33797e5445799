//! Takes backups for clients and for `-auto-backup`, also when the disk is full.

use std::time::Duration;

use tokio::time::Instant;

use crate::{Backup, CopyError, CopyForm, DatabaseCopy, Error, Node};

/// How long a backup waits for a database that is about to leave the oldest apply rules.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(10);

impl Node {
    /// Takes a backup. `own` and `timeout` are as for [`Node::copy_database`]. If the disk has no space for a copy, the
    /// backup is read from the live database; [`CopyForm::Vacuumed`] is not possible then.
    ///
    /// # Errors
    /// See [`CopyError`].
    #[crate::boxed]
    pub async fn backup(
        &self,
        form: CopyForm,
        own: bool,
        timeout: Duration,
    ) -> Result<Backup, CopyError> {
        let own = own || self.is_stalled_leader(timeout).await?;
        match self.copy_after_upgrade(form, own, timeout).await {
            Err(error) if error.is_out_of_space() && form != CopyForm::Vacuumed => {
                self.inner().serving.reads.state.copier.live_backup(form).await?.ok_or(error)
            }
            Err(CopyError::Node(error)) => {
                Err(self.inner().serving.transactions.explain_timeout(error).into())
            }
            copied => copied.map(Backup::from),
        }
    }

    /// Takes a snapshot of this node's live database, which needs no disk space.
    ///
    /// # Errors
    /// See [`CopyError`].
    #[crate::boxed]
    pub async fn live_backup(&self, form: CopyForm) -> Result<Backup, CopyError> {
        let reads = &self.inner().serving.reads;
        reads.prepare_copy(true, Duration::ZERO).await?;
        reads.state.copier.live_backup(form).await?.ok_or(Error::NotReady.into())
    }

    /// Whether this node reports that its database is damaged. Its backups must then displace no others.
    pub fn reports_damage(&self) -> bool {
        self.inner().state.health.damage.is_reported()
    }

    /// Like [`Self::backup`], but reads nothing yet. The result can be written only as
    /// [`Content::Extract`](crate::Content::Extract).
    ///
    /// # Errors
    /// See [`CopyError`].
    #[crate::boxed]
    pub async fn backup_for_extract(
        &self,
        own: bool,
        timeout: Duration,
    ) -> Result<Backup, CopyError> {
        let own = own || self.is_stalled_leader(timeout).await?;
        let inner = self.inner();
        let prepared = inner.serving.reads.prepare_copy(own, timeout).await;
        prepared.map_err(|error| inner.serving.transactions.explain_timeout(error))?;
        inner.serving.reads.state.copier.unread_backup().await
    }

    /// Whether this node is the confirmed leader but cannot apply entries. It would wait in vain to catch up, and has no
    /// need to: the leader acknowledges a write only after applying it.
    async fn is_stalled_leader(&self, timeout: Duration) -> Result<bool, Error> {
        let inner = self.inner();
        if self.apply_fault().is_none() || self.leading_term().is_none() {
            return Ok(false);
        }
        let confirmed =
            tokio::time::timeout(timeout, inner.serving.reads.confirmations.join()).await;
        confirmed.map_err(|_| Error::DeadlineExceeded)??;
        Ok(self.leading_term().is_some())
    }

    /// Copies the database. Just after an upgrade, waits for the entry that ends the oldest rules.
    async fn copy_after_upgrade(
        &self,
        form: CopyForm,
        own: bool,
        timeout: Duration,
    ) -> Result<DatabaseCopy, CopyError> {
        let inner = self.inner();
        let deadline = Instant::now() + UPGRADE_TIMEOUT;
        loop {
            let next = inner.state.progress.applied().index + 1;
            let copied = self.copy_database(form, own, timeout).await;
            let remaining = deadline.saturating_duration_since(Instant::now());
            if !matches!(copied, Err(CopyError::OldRules))
                || remaining.is_zero()
                || inner.state.progress.wait_applied(next, remaining).await.is_err()
            {
                return copied;
            }
        }
    }
}
