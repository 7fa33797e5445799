//! Loads this node's stored identity, or creates one for a new data directory.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_storage::{DataDirectory, Identity, NodeIdentity};
use rq_sync::lock;

use crate::{
    OpenError,
    base::{
        environment::{Clock, Environment},
        options::Options,
    },
};

/// For how long a new cluster yields to the members of an older one. A forgotten node that starts later than this must
/// not stop a cluster that was replaced on purpose.
const PROBATION_MS: i64 = 60 * 60 * 1000;

/// This node's identity, and the data directory that stores it. The cluster id may be set later than the rest.
#[derive(Debug)]
pub(crate) struct LocalIdentity {
    /// The node ID.
    pub(crate) name: String,
    /// The node's Raft id, a new one for each data directory.
    pub(crate) raft_id: u64,
    id: RwLock<Option<String>>,
    /// Whether the cluster id is final for this process. Read and written only with the id's lock held.
    is_id_final: AtomicBool,
    directory: Mutex<Option<DataDirectory>>,
    clock: Arc<dyn Clock>,
    /// The latest addresses of members that have moved since this node started, by Raft id. They come from the members
    /// themselves or from the membership. The membership alone does not suffice: if all nodes got new addresses, it
    /// cannot be updated before they have found each other.
    new_addresses: RwLock<BTreeMap<u64, String>>,
}

impl LocalIdentity {
    /// Stores a member's address, replacing an earlier one.
    pub(crate) fn record_address(&self, raft_id: u64, address: &str) {
        let mut new_addresses = self.new_addresses.write().unwrap_or_else(PoisonError::into_inner);
        new_addresses.insert(raft_id, address.to_owned());
    }

    /// The address to dial a member at: the one it has moved to, or else the `known` one.
    pub(crate) fn address(&self, raft_id: u64, known: &str) -> String {
        let new_addresses = self.new_addresses.read().unwrap_or_else(PoisonError::into_inner);
        new_addresses.get(&raft_id).map_or(known, String::as_str).to_owned()
    }

    /// The cluster this node belongs to; `None` until it has founded or joined one.
    pub(crate) fn id(&self) -> Option<String> {
        self.id.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether this node belongs to the cluster of this id.
    pub(crate) fn is(&self, id: &str) -> bool {
        self.id.read().unwrap_or_else(PoisonError::into_inner).as_deref() == Some(id)
    }

    /// Stores durably which cluster this node bootstraps. Only a `pristine` node (without vote and log) may change it:
    /// the stored id may belong to a cluster that was never founded. A [settled](Self::settle) id never changes.
    ///
    /// # Errors
    /// This node is a member of another cluster, or the disk fails.
    pub(crate) fn adopt(&self, cluster: &str, pristine: bool) -> Result<(), String> {
        self.adopt_into(
            &mut self.id.write().unwrap_or_else(PoisonError::into_inner),
            cluster,
            pristine,
            Some(self.clock.now_ms()),
        )
    }

    /// As [`Self::adopt`], but final: this node founds or has joined that cluster, or is about to handle a Raft message
    /// from it. The caller checks earlier whether the node is pristine. It may stop being so in between, but only by
    /// acting for a cluster that is already settled.
    ///
    /// # Errors
    /// As [`Self::adopt`].
    pub(crate) fn settle(&self, cluster: &str, pristine: bool) -> Result<(), String> {
        let mut id = self.id.write().unwrap_or_else(PoisonError::into_inner);
        self.adopt_into(&mut id, cluster, pristine, None)?;
        self.is_id_final.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Whether this node belongs to the cluster with this id; if so, settles the id. Cheap.
    pub(crate) fn settle_if_matches(&self, cluster: &str) -> bool {
        let id = self.id.read().unwrap_or_else(PoisonError::into_inner);
        let is_of = id.as_deref() == Some(cluster);
        if is_of {
            self.is_id_final.store(true, Ordering::Relaxed);
        }
        is_of
    }

    fn adopt_into(
        &self,
        id: &mut Option<String>,
        cluster: &str,
        pristine: bool,
        founded_ms: Option<i64>,
    ) -> Result<(), String> {
        match id.as_deref() {
            Some(own) if own == cluster => return Ok(()),
            Some(own) if !pristine || self.is_id_final.load(Ordering::Relaxed) => {
                return Err(format!("it belongs to cluster {cluster}, this node to {own}"));
            }
            _ => {}
        }
        self.store(|identity| {
            identity.cluster_id = Some(cluster.to_owned());
            identity.founded_ms = founded_ms;
        })?;
        *id = Some(cluster.to_owned());
        Ok(())
    }

    /// Moves this node to another cluster, durably. Only for recovery, before Raft runs.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) fn change(&self, cluster: &str) -> Result<(), String> {
        let mut id = self.id.write().unwrap_or_else(PoisonError::into_inner);
        if id.as_deref() != Some(cluster) {
            self.store(|identity| {
                identity.cluster_id = Some(cluster.to_owned());
                identity.removed_ms = None;
                identity.founded_ms = None;
                identity.displaced_cluster = None;
            })?;
            *id = Some(cluster.to_owned());
        }
        Ok(())
    }

    /// When this node learned that its cluster has removed it, in milliseconds since 1970.
    pub(crate) fn removed_ms(&self) -> Option<i64> {
        match lock(&self.directory).as_ref()?.identity() {
            Identity::Known(identity) => identity.removed_ms,
            _ => None,
        }
    }

    /// Stores durably that the cluster has removed this node; `None` clears the record.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) fn record_removed(&self, at_ms: Option<i64>) -> Result<(), String> {
        self.store(|identity| identity.removed_ms = at_ms)
    }

    /// Whether this node has bootstrapped its cluster in the place of `cluster`, which lists this node as a member.
    pub(crate) fn has_displaced(&self, cluster: &str) -> bool {
        let directory = lock(&self.directory);
        let Some(Identity::Known(identity)) = directory.as_ref().map(DataDirectory::identity)
        else {
            return false;
        };
        let is_recent = |at_ms| self.clock.now_ms().saturating_sub(at_ms) < PROBATION_MS;
        identity.founded_ms.is_some_and(is_recent)
            || identity.displaced_cluster.as_deref() == Some(cluster)
    }

    /// Stores durably that [`Self::has_displaced`] holds, however late this node restarts.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) fn record_displaced(&self, cluster: &str) -> Result<(), String> {
        self.store(|identity| identity.displaced_cluster = Some(cluster.to_owned()))
    }

    fn store(&self, change: impl FnOnce(&mut NodeIdentity)) -> Result<(), String> {
        let mut directory = lock(&self.directory);
        let directory = directory.as_mut().ok_or("the data directory has been closed")?;
        let Identity::Known(identity) = directory.identity() else {
            return Err("the data directory has no node identity".to_owned());
        };
        let mut identity = identity.clone();
        change(&mut identity);
        directory.store_identity(identity).map_err(|error| error.to_string())
    }

    /// Releases the lock on the data directory.
    pub(crate) fn close(&self) {
        drop(lock(&self.directory).take());
    }
}

/// Paths within the data directory.
#[derive(Clone, Debug)]
pub(crate) struct Paths {
    pub(crate) database: PathBuf,
    pub(crate) raft: PathBuf,
    pub(crate) node_file: PathBuf,
    pub(crate) scratch: PathBuf,
}

/// Locks the data directory, and reads this node's identity or creates it.
///
/// # Errors
/// Another process has locked the directory, it belongs to another node, its parts do not belong together, or it cannot
/// be read or written.
pub(crate) fn open(
    options: &Options,
    environment: &Environment,
) -> Result<(Paths, Arc<LocalIdentity>), OpenError> {
    let files = Arc::clone(&environment.files);
    let mut directory = DataDirectory::open(files, &options.directory, options.node_id.as_deref())?;
    let identity = match directory.identity() {
        Identity::Known(identity) => identity.clone(),
        Identity::New => {
            let identity = NodeIdentity {
                node_id: options.node_id.clone().unwrap_or_else(|| options.raft_addr.clone()),
                cluster_id: None,
                incarnation: random(environment),
                created_ms: environment.clock.now_ms(),
                removed_ms: None,
                founded_ms: None,
                displaced_cluster: None,
            };
            directory.store_identity(identity.clone())?;
            identity
        }
        Identity::Doubtful { doubt, .. } => {
            return Err(OpenError::Doubtful {
                directory: options.directory.clone(),
                doubt: doubt.to_string(),
            });
        }
    };
    let paths = Paths {
        database: directory.database(),
        raft: directory.raft(),
        node_file: directory.root().join("node.json"),
        scratch: directory.scratch(),
    };
    let cluster = LocalIdentity {
        name: identity.node_id,
        raft_id: identity.incarnation,
        id: RwLock::new(identity.cluster_id),
        is_id_final: AtomicBool::new(false),
        directory: Mutex::new(Some(directory)),
        new_addresses: RwLock::default(),
        clock: Arc::clone(&environment.clock),
    };
    Ok((paths, Arc::new(cluster)))
}

/// Generates the id of a new cluster.
pub(crate) fn new_cluster_id(environment: &Environment) -> String {
    format!("{:016x}", random(environment))
}

/// Logs the identity of the node being opened.
pub(crate) fn log_identity(options: &Options, who: &LocalIdentity) {
    tracing::info!(
        component = "store",
        "opening store with node ID {}, listening on {}",
        who.name,
        options.raft_addr
    );
    tracing::info!(
        component = "store",
        "ensuring data directory exists at {}",
        options.directory.display()
    );
}

/// A random number that is not 0 and fits a signed integer, which some tools print.
pub(crate) fn random(environment: &Environment) -> u64 {
    let mut bytes = [0; 8];
    environment.entropy.fill(&mut bytes);
    (u64::from_le_bytes(bytes) >> 1).max(1)
}
