//! Makes an empty cluster the owner of the archive from which it is restored, before it loads the database.

use std::sync::{Arc, atomic::Ordering};

use rq_sync::lock;

use super::{Service, ServiceState};
use crate::{
    Catalog, Error,
    head::HEAD,
    ownership::{poller::differ, rules::Standing},
};

/// A rebuild in progress. While it exists, this node challenges the owner whenever it leads its cluster.
pub struct Takeover(Arc<ServiceState>);

impl Service {
    /// Begins a rebuild. Call it once the cluster is known to be empty, and a restore point has been chosen.
    pub fn begin_takeover(&self) -> Takeover {
        self.shared.is_rebuilding.store(true, Ordering::Relaxed);
        self.shared.wants_verdict.store(true, Ordering::Relaxed);
        Takeover(Arc::clone(&self.shared))
    }
}

impl Takeover {
    /// Whether the owner is gone, has been released, or is this cluster. Makes no request.
    pub fn is_granted(&self) -> bool {
        lock(&self.0.verdict).as_ref().is_some_and(|verdict| verdict.standing == Standing::Granted)
    }

    /// Fences the owner, and returns a catalog with every write that it has confirmed.
    ///
    /// # Errors
    /// After [`Error::Fenced`] or a failure of the store, wait until the takeover is granted again.
    pub fn fence(&self) -> Result<Catalog, Error> {
        let ServiceState { archive, database, verdict, .. } = &*self.0;
        let granted = lock(verdict).take_if(|verdict| verdict.standing == Standing::Granted);
        let granted = granted.ok_or(Error::Fenced)?;
        granted.head.require_encryption(archive)?;

        let version = match granted.head.owner == database.owner() {
            true => granted.version,
            false => archive.fence(&granted.head, Some(&granted.version))?,
        };
        let catalog = archive.catalog()?;
        if differ(catalog.version.as_ref(), Some(&version)) {
            return Err(Error::Fenced);
        }
        Ok(catalog)
    }

    /// Names this cluster in the head, if that is still as [`Self::fence`] left it. `restored_from` is
    /// the txid of the point that the cluster will load, and `target` the operator's name for it.
    ///
    /// # Errors
    /// As for [`Self::fence`].
    pub fn complete(
        &self,
        catalog: &Catalog,
        restored_from: Option<u64>,
        target: Option<&str>,
    ) -> Result<(), Error> {
        let shared = &self.0;
        let mut head = catalog.head.clone().ok_or(Error::Fenced)?;
        let owner = shared.database.owner();
        if head.owner != owner {
            // The first leader that archives records its term.
            shared.record_claim(&mut head, Some(0));
            head.owner = owner;
            head.term = Some(0);
            head.released = false;
            head.restored_from = None;
            if catalog.highest() > 0 {
                head.begin_timeline(catalog.highest(), restored_from);
            }
            shared.archive.swap(HEAD, catalog.version.as_ref(), &head)?;
        }

        // A cluster that crashes before this has used nothing, so its successor may have the same target.
        target.map_or(Ok(()), |target| shared.archive.record_target(target))
    }
}

impl Drop for Takeover {
    fn drop(&mut self) {
        self.0.is_rebuilding.store(false, Ordering::Relaxed);
        self.0.wants_verdict.store(true, Ordering::Relaxed);
    }
}
