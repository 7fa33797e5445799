//! Keeps a new backup from destroying the only copy of a database.

use jiff::Timestamp;

use super::{Backups, Database, Treatment};
use crate::{
    PIN_SUFFIX,
    destination::{Origin, Target},
    error::Error,
    foreign::missing_if_denied,
    name,
    newest::preserved_name,
    stop::{Stop, unless_stopped},
};

impl<D: Database> Backups<D> {
    /// Preserves the `last` backup if it may be another cluster's: this node may have been started empty by mistake.
    /// Returns the name for the new backup, which is not the configured one if that cannot be overwritten.
    pub(super) async fn choose_name(
        &self,
        last: Option<Origin>,
        origin: &Origin,
        time: Timestamp,
        stop: &mut Stop,
    ) -> Result<String, Error> {
        let store = &self.config.store;
        let usual = match store.path() {
            path if self.config.timestamp => name::stamped(path, time),
            path => path.to_owned(),
        };
        let Some(cluster) = &origin.cluster else { return Ok(usual) };
        let preserved = match last.filter(|last| last.cluster.is_some()) {
            Some(last) if !last.is_foreign(origin) || self.has_restored(last.position()) => Ok(()),
            Some(last) => unless_stopped(stop, self.keep_foreign(&last)).await,
            None => unless_stopped(stop, self.keep_unidentified(cluster)).await,
        };
        let error = match preserved {
            Ok(()) => return Ok(usual),
            Err(Error::Stopped) => return Err(Error::Stopped),
            Err(error) => error,
        };

        // Some errors are permanent, like those of cold storage and S3's limit of 5 GB per copy. They must not block all backups.
        let (chosen, outcome) = if self.config.timestamp {
            unless_stopped(stop, self.pin_newest()).await?;
            (usual, "It is pinned instead".to_owned())
        } else {
            let other = preserved_name(store.path(), cluster);
            let outcome = format!("Until it is moved away, new backups are stored as {other}");
            (other, outcome)
        };
        tracing::warn!(
            component = "uploader",
            "the last backup at {store} may be from another cluster, and cannot be copied: {error}. {outcome}"
        );
        Ok(chosen)
    }

    /// The name of the last backup, if there is one that these credentials can see.
    async fn last_name(&self) -> Result<Option<String>, Error> {
        let store = &self.config.store;
        if !self.config.timestamp {
            return Ok(self.exists(store.path()).await?.then(|| store.path().to_owned()));
        }
        match store.newest().await {
            Err(Error::Store(error)) if error.is_unauthorized() => Ok(None),
            newest => newest,
        }
    }

    async fn exists(&self, name: &str) -> Result<bool, Error> {
        Ok(missing_if_denied(self.config.store.blob(name)?.exists().await)?)
    }

    /// Copies the last backup, which is of another cluster, to a name that is never replaced or pruned.
    async fn keep_foreign(&self, origin: &Origin) -> Result<(), Error> {
        let store = &self.config.store;
        let name = preserved_name(store.path(), origin.cluster.as_deref().unwrap_or_default());
        let newest = if self.config.timestamp { store.newest().await? } else { None };
        store.copy(newest.as_deref().unwrap_or(store.path()), &name).await?;
        self.foreign.record_preserved(store, &name, origin, self.database.cluster()).await;
        tracing::warn!(
            component = "uploader",
            "the last backup at {store} is from another cluster, and is kept as {name}; -auto-restore refuses the \
             newest backup while that file exists"
        );
        Ok(())
    }

    /// Copies the last backup if it does not name its cluster, like one of rqlite. Each cluster does so once.
    async fn keep_unidentified(&self, cluster: &str) -> Result<(), Error> {
        let has_replaced_it = {
            let state = self.state();
            state.counts.num_uploads_ok > 0 && state.other_name.is_none()
        };
        if has_replaced_it {
            return Ok(());
        }

        let store = &self.config.store;
        let name = name::of_unidentified(store.path(), cluster);
        if let Some(last) = self.last_name().await?
            && !self.exists(&name).await?
        {
            store.copy(&last, &name).await?;
            tracing::info!(
                component = "uploader",
                "the last backup at {store} does not name its cluster, and is kept as {name}"
            );
        }
        Ok(())
    }

    async fn pin_newest(&self) -> Result<(), Error> {
        let Some(newest) = self.last_name().await? else { return Ok(()) };
        let pin = self.config.store.blob(&format!("{newest}{PIN_SUFFIX}"))?;
        Ok(pin.put(Vec::new().into()).await?)
    }

    /// Stores a second copy under a name of this cluster, if the credentials may not read the backup that `target`
    /// replaces. A later cluster with these credentials could not preserve that backup. Returns the name of the copy.
    pub(super) async fn store_own_copy(
        &self,
        target: Target<'_>,
        stop: &mut Stop,
    ) -> Result<Option<String>, Error> {
        let Some(cluster) = &target.origin.cluster else { return Ok(None) };
        let blob = self.config.store.blob(target.name)?;
        let found = unless_stopped(stop, async { Ok(blob.exists().await) }).await?;
        if !found.is_err_and(|error| error.is_unauthorized()) {
            return Ok(None);
        }

        let name = name::of_own_copy(target.name, cluster);
        let copy = Target { name: &name, ..target };
        match self.store_database(Treatment::AsConfigured, copy, stop).await {
            Ok(_) => Ok(Some(name)),
            Err(Error::Store(source)) if source.is_unauthorized() => {
                Err(Error::Unprotected { name: target.name.to_owned(), source })
            }
            Err(error) => Err(error),
        }
    }

    /// Deletes the second `copy` if the backup `stored` is readable after all. S3 also denies the read of a missing
    /// object, to a client that may not list the bucket.
    pub(super) async fn remove_own_copy(&self, stored: &str, copy: &str) -> Result<(), Error> {
        if self.exists(stored).await.unwrap_or(false) {
            self.remove_copy(copy).await?;
        }
        Ok(())
    }

    /// Whether a failed backup can take its predecessor with it: a WebDAV server deletes a file before it replaces it,
    /// and a verification happens after the replacement.
    fn needs_spare(&self) -> bool {
        !self.config.timestamp && (self.config.verify || self.config.store.is_webdav())
    }

    /// Copies the backup `name` before it is replaced, if that is needed. Returns the name of the copy.
    pub(super) async fn make_spare(&self, name: &str) -> Result<Option<String>, Error> {
        if !self.needs_spare() || !self.exists(name).await? {
            return Ok(None);
        }
        let store = &self.config.store;
        let spare = name::of_spare(name);
        match store.copy(name, &spare).await {
            Ok(()) => Ok(Some(spare)),
            Err(error) if store.is_webdav() => Err(error),
            // Other stores replace a file atomically, and may be unable to copy a large one.
            Err(error) => {
                tracing::info!(component = "uploader", "cannot copy {name} to {spare}: {error}");
                Ok(None)
            }
        }
    }

    /// Puts the spare copy back if a failed backup has destroyed the original. Returns whether it did.
    pub(super) async fn recover_spare(&self) -> Result<bool, Error> {
        let store = &self.config.store;
        let spare = name::of_spare(store.path());
        if !self.needs_spare() || self.exists(store.path()).await? || !self.exists(&spare).await? {
            return Ok(false);
        }
        store.copy(&spare, store.path()).await?;
        Ok(true)
    }

    /// Deletes the copies that the backup just `stored` has made redundant.
    pub(super) async fn remove_redundant(
        &self,
        stored: &str,
        spare: Option<String>,
    ) -> Result<(), Error> {
        let store = &self.config.store;
        let is_other_name = !self.config.timestamp && stored != store.path();
        let other_name = is_other_name.then(|| stored.to_owned());
        let former = std::mem::replace(&mut self.state().other_name, other_name);
        for name in spare.into_iter().chain(former.filter(|former| former != stored)) {
            self.remove_copy(&name).await?;
        }
        Ok(())
    }

    /// Deletes a redundant backup. A failure of the store leaves only an extra file.
    pub(super) async fn remove_copy(&self, name: &str) -> Result<(), Error> {
        if let Err(error) = self.config.store.blob(name)?.delete().await {
            tracing::warn!(component = "uploader", "cannot delete the old backup {name}: {error}");
        }
        Ok(())
    }
}
