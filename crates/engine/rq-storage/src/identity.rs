//! The data directory: its lock, and the identity of the node it belongs to.
//!
//! A node's Raft ID, its *incarnation*, is a new random number for each data directory. It is stored twice: in
//! `node.json`, and in `raft/incarnation` next to the vote. The node may continue under it only if both exist and
//! agree. If half of a directory is lost, restored or mixed up, the node becomes a *new* member, never a second voter
//! under an old ID. [`read_identity`] implements this rule.
//!
//! The contents of the directory:
//!
//! | name | what |
//! |---|---|
//! | `node.json` | node ID, cluster ID, incarnation, format version |
//! | `node.lock` | locked by the running process, holds its pid, the name of its machine and its release |
//! | `db.sqlite` | the database, with `-wal` and `-shm`; not touched here |
//! | `raft/` | the log and the incarnation |
//! | `incoming/` | databases that are being loaded; not touched here |
//! | `changes/` | recorded changes of rows; not touched here |
//! | `scratch/` | temporary files, which are removed at start |
//!
//! Anything else is left alone. Until it is certain that opening succeeds, nothing is changed, except that
//! directories and the lock file are created.

use std::{
    fs,
    io::{self, Read as _, Seek as _, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    Error,
    files::{Files, parent, read_small, replace_small, sync_ancestors},
    foreign, log,
};

/// The newest format of a data directory this program reads; the one it writes.
pub const DIRECTORY_FORMAT: u32 = 1;

/// A longer `node.json` is refused.
const NODE_JSON_BYTES_MAX: usize = 64 * 1024;

const INCARNATION_MAGIC: &[u8; 8] = b"rqd-inca";
const INCARNATION_BYTES: usize = 24;

/// The identity of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    /// The node ID that the operator chose.
    pub node_id: String,
    /// The ID of the node's cluster; `None` until the node has joined or founded a cluster.
    pub cluster_id: Option<String>,
    /// The node's Raft ID: fresh for each data directory.
    pub incarnation: u64,
    /// When the directory was created, in milliseconds since 1970.
    pub created_ms: i64,
    /// When the node learned that its cluster has removed it, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_ms: Option<i64>,
    /// When the node took part in bootstrapping its cluster; `None` if the node has joined, or was recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founded_ms: Option<i64>,
    /// The ID of an older cluster in whose place the node has bootstrapped its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub displaced_cluster: Option<String>,
}

/// The node identity found in a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    /// No node yet: the directory is new.
    New,
    /// A known node, which may continue with its stored identity.
    Known(NodeIdentity),
    /// The directory was used before, but must not be continued under its old incarnation: the node
    /// becomes a new member.
    Doubtful {
        /// Why the identity cannot be trusted.
        doubt: IdentityProblem,
        /// The content of `node.json`, if it exists.
        stored: Option<NodeIdentity>,
    },
}

/// Why an incarnation must not be continued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityProblem {
    /// There is a log, but no `node.json`.
    #[error("node.json is missing, but there is a Raft log")]
    NodeFileMissing,
    /// There is a `node.json`, but no incarnation in `raft/`: log and vote may be gone.
    #[error("the incarnation in raft/ is missing")]
    RaftMissing,
    /// The incarnation in `raft/` cannot be read.
    #[error("the incarnation in raft/ is damaged")]
    RaftDamaged,
    /// The two incarnations differ: the parts come from different directories.
    #[error("node.json has incarnation {node}, raft/ has {raft}")]
    Differ {
        /// The incarnation in `node.json`.
        node: u64,
        /// The incarnation in `raft/`.
        raft: u64,
    },
}

/// `node.json`, as written.
#[derive(Serialize, Deserialize)]
struct NodeFile {
    format: u32,
    #[serde(flatten)]
    identity: NodeIdentity,
}

/// The fields of `node.json` that every format has.
#[derive(Deserialize)]
struct AnyNodeFile {
    format: u32,
}

/// A data directory this process has locked. Dropping it releases the lock.
#[derive(Debug)]
pub struct DataDirectory {
    files: Arc<dyn Files>,
    root: PathBuf,
    identity: Identity,
    _lock: Lock,
}

impl DataDirectory {
    /// Locks a data directory, creating it if needed, and reads which node it belongs to.
    ///
    /// `node_id` is the operator's choice; `None` uses the stored one. Fails if another process holds the directory, or
    /// if it belongs to another node ID, was written by a newer version, or cannot be read and written.
    pub fn open(files: Arc<dyn Files>, root: &Path, node_id: Option<&str>) -> Result<Self, Error> {
        if root.is_file() {
            return Err(Error::IsFile { path: root.to_owned() });
        }
        create_with_parents(&*files, root)?;
        let lock = Lock::take(root)?;
        let identity = read_identity(&*files, root)?;
        if let (Some(stored), Some(given)) = (identity.stored(), node_id)
            && stored.node_id != given
        {
            return Err(Error::NodeIdDiffers {
                directory: root.to_owned(),
                stored: stored.node_id.clone(),
                given: given.to_owned(),
            });
        }
        if identity == Identity::New {
            foreign::refuse(&*files, root)?;
        }
        if matches!(identity, Identity::Known(_)) {
            // A killed process may have left the names of both files only in the page cache. Sync them
            // before relying on them, or a power cut could still remove them.
            let raft = raft_path(root);
            files.sync_directory(&raft).map_err(|error| Error::io("sync", &raft, error))?;
            sync_ancestors(&*files, &raft)?;
        }
        let directory = Self { files, root: root.to_owned(), identity, _lock: lock };
        directory.remove_temporary_files()?;
        Ok(directory)
    }

    /// Returns the identity found at opening, or stored since.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Stores this node's identity durably in both places. `raft/` comes first, so that a crash
    /// in between leaves a directory that counts as new.
    pub fn store_identity(&mut self, identity: NodeIdentity) -> Result<(), Error> {
        let raft = self.raft();
        create_directory(&*self.files, &raft)?;
        // From here on the directory must survive a power cut. A process that created it, or one of
        // its parents, may have been killed before the name was durable.
        sync_ancestors(&*self.files, &raft)?;
        replace_small(
            &*self.files,
            &incarnation_path(&self.root),
            &encode_incarnation(identity.incarnation),
        )?;
        let path = node_json_path(&self.root);
        let file = NodeFile { format: DIRECTORY_FORMAT, identity: identity.clone() };
        let mut json = serde_json::to_vec_pretty(&file)
            .map_err(|error| Error::io("encode", &path, io::Error::other(error)))?;
        json.push(b'\n');
        replace_small(&*self.files, &path, &json)?;
        self.identity = Identity::Known(identity);
        Ok(())
    }

    /// Returns the path of the data directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the path of the database.
    pub fn database(&self) -> PathBuf {
        database_path(&self.root)
    }

    /// Returns the directory of the log.
    pub fn raft(&self) -> PathBuf {
        raft_path(&self.root)
    }

    /// Returns the directory for temporary files; it exists, and has none from before the start.
    pub fn scratch(&self) -> PathBuf {
        self.root.join("scratch")
    }

    fn remove_temporary_files(&self) -> Result<(), Error> {
        let scratch = self.scratch();
        if create_directory(&*self.files, &scratch)? {
            return Ok(());
        }
        let entries =
            self.files.list(&scratch).map_err(|error| Error::io("list", &scratch, error))?;
        for entry in entries.iter().filter(|entry| crate::scratch::is_temporary(&entry.name)) {
            let removed = if entry.is_directory {
                self.files.remove_tree(&entry.path)
            } else {
                self.files.remove(&entry.path)
            };
            removed.map_err(|error| Error::io("remove", &entry.path, error))?;
        }
        Ok(())
    }
}

impl Identity {
    /// Returns the content of `node.json`, if it existed.
    pub fn stored(&self) -> Option<&NodeIdentity> {
        match self {
            Self::New => None,
            Self::Known(identity) => Some(identity),
            Self::Doubtful { stored, .. } => stored.as_ref(),
        }
    }
}

/// Determines which node a directory belongs to, and whether that node may continue. Changes nothing.
pub(crate) fn read_identity(files: &dyn Files, root: &Path) -> Result<Identity, Error> {
    let stored = read_node_file(files, root)?;
    let raft = read_incarnation(files, root)?;
    let doubtful = |doubt, stored| Ok(Identity::Doubtful { doubt, stored });
    let Some(stored) = stored else {
        // Without a log, the node has neither voted nor stored anything: its first start was interrupted.
        return if log::exists(files, &raft_path(root))? {
            doubtful(IdentityProblem::NodeFileMissing, None)
        } else {
            Ok(Identity::New)
        };
    };
    match raft {
        Incarnation::Missing => doubtful(IdentityProblem::RaftMissing, Some(stored)),
        Incarnation::Damaged => doubtful(IdentityProblem::RaftDamaged, Some(stored)),
        Incarnation::Stored(raft) if raft == stored.incarnation => Ok(Identity::Known(stored)),
        Incarnation::Stored(raft) => {
            doubtful(IdentityProblem::Differ { node: stored.incarnation, raft }, Some(stored))
        }
    }
}

fn read_node_file(files: &dyn Files, root: &Path) -> Result<Option<NodeIdentity>, Error> {
    let path = node_json_path(root);
    let Some(bytes) = read_small(files, &path, NODE_JSON_BYTES_MAX)? else { return Ok(None) };
    let bad = |error: serde_json::Error| {
        Error::corrupt(&path, 0, format!("it is not a valid node.json: {error}"))
    };
    let json = rq_text::without_mark(&bytes);
    let AnyNodeFile { format: found } = serde_json::from_slice(json).map_err(bad)?;
    if found > DIRECTORY_FORMAT {
        return Err(Error::NewerFormat { path, found, supported: DIRECTORY_FORMAT });
    }
    let file: NodeFile = serde_json::from_slice(json).map_err(bad)?;
    Ok(Some(file.identity))
}

/// The content of `raft/incarnation`.
enum Incarnation {
    Missing,
    Damaged,
    Stored(u64),
}

fn read_incarnation(files: &dyn Files, root: &Path) -> Result<Incarnation, Error> {
    let path = incarnation_path(root);
    let Some(bytes) = read_small(files, &path, INCARNATION_BYTES + 1)? else {
        return Ok(Incarnation::Missing);
    };
    let Ok(bytes) = <[u8; INCARNATION_BYTES]>::try_from(bytes) else {
        return Ok(Incarnation::Damaged);
    };
    let word =
        |at: usize| u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
    if &bytes[0..8] != INCARNATION_MAGIC || word(20) != crc32c::crc32c(&bytes[..20]) {
        return Ok(Incarnation::Damaged);
    }
    let found = word(8);
    if found > DIRECTORY_FORMAT {
        return Err(Error::NewerFormat { path, found, supported: DIRECTORY_FORMAT });
    }
    Ok(Incarnation::Stored(u64::from(word(12)) | u64::from(word(16)) << 32))
}

/// Encodes the incarnation file: magic, format (4 bytes), incarnation (8), CRC-32C of these 20 (4); little-endian.
fn encode_incarnation(incarnation: u64) -> Vec<u8> {
    let mut bytes = INCARNATION_MAGIC.to_vec();
    bytes.extend_from_slice(&DIRECTORY_FORMAT.to_le_bytes());
    bytes.extend_from_slice(&incarnation.to_le_bytes());
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

pub(crate) fn database_path(root: &Path) -> PathBuf {
    root.join("db.sqlite")
}

pub(crate) fn raft_path(root: &Path) -> PathBuf {
    root.join("raft")
}

fn incarnation_path(root: &Path) -> PathBuf {
    raft_path(root).join("incarnation")
}

fn node_json_path(root: &Path) -> PathBuf {
    root.join("node.json")
}

/// Creates a directory and its parents. Not durable yet.
fn create_with_parents(files: &dyn Files, directory: &Path) -> Result<(), Error> {
    let above = parent(directory);
    if above != directory
        && !files.exists(above).map_err(|error| Error::io("check for", above, error))?
    {
        create_with_parents(files, above)?;
    }
    create_directory(files, directory).map(drop)
}

/// Creates a directory if it does not exist, and returns whether it did so. Not durable yet.
fn create_directory(files: &dyn Files, directory: &Path) -> Result<bool, Error> {
    if files.exists(directory).map_err(|error| Error::io("check for", directory, error))? {
        return Ok(false);
    }
    match files.create_directory(directory) {
        // Nodes that start at the same time may share a parent directory.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.is_dir() => {
            Ok(true)
        }
        created => created.map(|()| true).map_err(|error| Error::io("create", directory, error)),
    }
}

/// When a release without a recorder opened a data directory, in milliseconds since 1970. `None` if
/// the last process to open it was of a later release, even one whose start failed.
pub fn unrecorded_start_ms(root: &Path) -> Option<i64> {
    let path = root.join("node.lock");
    // Those releases write only the pid and the host name. The file is empty after a full disk.
    if fs::read_to_string(&path).ok()?.lines().count() != 2 {
        return None;
    }
    let written = fs::metadata(path).ok()?.modified().ok()?;
    i64::try_from(written.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis()).ok()
}

/// The lock on a data directory. It does not use [`Files`]: a lock ends with its process, so there is nothing a
/// simulated crash could lose.
#[derive(Debug)]
pub(crate) struct Lock {
    _file: fs::File,
}

impl Lock {
    fn take(root: &Path) -> Result<Self, Error> {
        let path = root.join("node.lock");
        let mut file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&path)
            .map_err(|error| Error::io("open", &path, error))?;
        let wish = rustix::fs::FlockOperation::NonBlockingLockExclusive;
        match rustix::fs::flock(&file, wish) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => return Err(in_use(root, &mut file)),
            Err(error) => return Err(Error::io("lock", &path, error.into())),
        }
        let write = |file: &mut fs::File| {
            file.set_len(0)?;
            file.rewind()?;
            // The host name is needed because in containers every program may be process 1.
            writeln!(file, "{}\n{}\n{}", std::process::id(), host_name(), env!("CARGO_PKG_VERSION"))
        };
        match write(&mut file) {
            Ok(()) => {}
            // The pid is only informative: on a full disk the lock is held without it.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            Err(error) => return Err(Error::io("write", &path, error)),
        }
        Ok(Self { _file: file })
    }

    /// Takes a shared lock, without writing to the directory, which keeps nodes from starting on it. `None` if no node
    /// ever started there.
    pub(crate) fn share(root: &Path) -> Result<Option<fs::File>, Error> {
        let path = root.join("node.lock");
        let mut file = match fs::File::open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(Error::io("open", &path, error)),
        };
        match rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockShared) {
            Ok(()) => Ok(Some(file)),
            Err(rustix::io::Errno::WOULDBLOCK) => Err(in_use(root, &mut file)),
            Err(error) => Err(Error::io("lock", &path, error.into())),
        }
    }
}

/// The error for a directory whose lock is held.
fn in_use(root: &Path, lock: &mut fs::File) -> Error {
    let mut text = String::new();
    // If the file cannot be read, the error does not name the process.
    let _unreadable = lock.read_to_string(&mut text);
    let mut lines = text.lines();
    let pid = lines.next().and_then(|pid| pid.trim().parse().ok());
    let host = match lines.next() {
        Some(host) if host != host_name() => Some(host.to_owned()),
        _ if pid.is_some_and(is_in_other_container) => Some("another container".to_owned()),
        _ => None,
    };
    Error::Locked { directory: root.to_owned(), pid, host }
}

/// Whether the lock's holder runs in another container, although the host name is the same. That is so if the local
/// process with this pid is this one, or runs another program.
fn is_in_other_container(pid: u32) -> bool {
    let name = |process: &str| fs::read(format!("/proc/{process}/comm")).ok();
    pid == std::process::id() || name(&pid.to_string()) != name("self")
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests;
