//! Rejoins the cluster as a new member when the database no longer records which entries it holds.
//!
//! This happens if another program rebuilt the file after the node was killed. The log cannot complete it then, but the
//! other members hold everything. So the old data is moved aside and the node joins with an empty directory. Once the
//! others have accepted it, the old data is removed. Until then the node never forms a cluster itself: its data may be
//! the only copy.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::config::Forming;

/// The parts of the data directory to move aside. The move is unfinished while the last one is still in place.
const PARTS: [&str; 5] = ["db.sqlite-shm", "db.sqlite-wal", "db.sqlite", "raft", IDENTITY];
const IDENTITY: &str = "node.json";
/// This file is never set aside, so it identifies an operator's copy of a whole data directory.
const LOCK: &str = "node.lock";
/// The delay between join attempts, for a node that is configured to bootstrap.
const JOIN_INTERVAL: Duration = Duration::from_secs(1);

/// The data that was set aside, if any.
pub(super) struct SetAsideData {
    directory: PathBuf,
    path: PathBuf,
}

impl SetAsideData {
    /// Finds set-aside data in a data directory, and completes a move that a crash interrupted.
    pub(super) fn of(directory: &Path) -> io::Result<Self> {
        let this = Self { directory: directory.to_owned(), path: directory.join("rebuilt") };
        if this.is_interrupted() {
            this.move_parts()?;
        }
        Ok(this)
    }

    /// Whether set-aside data exists.
    pub(super) fn exists(&self) -> bool {
        self.path.join(IDENTITY).exists() && !self.path.join(LOCK).exists()
    }

    /// Whether some parts were moved, and the last was not. A part that is in both places is a file of
    /// the operator.
    fn is_interrupted(&self) -> bool {
        let moved: Vec<_> = PARTS.iter().filter(|part| self.path.join(part).exists()).collect();
        !moved.is_empty()
            && self.directory.join(IDENTITY).exists()
            && moved.iter().all(|part| !self.directory.join(part).exists())
    }

    /// Sets the data aside.
    pub(super) fn fill(&self) -> io::Result<()> {
        fs::create_dir_all(&self.path)?;
        if fs::read_dir(&self.path)?.next().is_some() {
            return Err(io::Error::other(format!(
                "{} is not empty; move it away",
                self.path.display()
            )));
        }
        self.move_parts()
    }

    fn move_parts(&self) -> io::Result<()> {
        File::open(&self.directory)?.sync_all()?;
        for part in PARTS {
            match fs::rename(self.directory.join(part), self.path.join(part)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => File::open(&self.path)?.sync_all()?,
            }
        }
        File::open(&self.directory)?.sync_all()
    }

    /// How the node finds its cluster: as configured, except that it never bootstraps one while set-aside data exists.
    ///
    /// # Errors
    /// The configuration names no other members.
    pub(super) fn forming(&self, configured: &Forming) -> Result<Forming, String> {
        if !self.exists() {
            return Ok(configured.clone());
        }
        match configured {
            Forming::Alone => {
                Err("start the node with -join, it needs a snapshot from the cluster".to_owned())
            }
            Forming::Join { .. } => Ok(configured.clone()),
            Forming::Discovered { .. } => {
                let mut forming = configured.clone();
                if let Forming::Discovered { expect, .. } = &mut forming {
                    *expect = 0;
                }
                Ok(forming)
            }
            Forming::Together { addresses, timeout, expect: _ } => Ok(Forming::Join {
                addresses: addresses.clone(),
                attempts: timeout.as_secs().max(1),
                interval: JOIN_INTERVAL,
            }),
        }
    }

    /// Appends the location of the set-aside data to an error about joining.
    pub(super) fn explain(&self, reason: String) -> String {
        if !self.exists() {
            return reason;
        }
        format!("{reason}; the former data of this node is in {}", self.path.display())
    }

    /// Deletes the set-aside data: the node has rejoined, so the other members hold everything.
    pub(super) fn remove(&self) {
        if !self.exists() {
            return;
        }
        let parts = PARTS.iter().map(|part| self.path.join(part));
        let removed = parts.filter(|path| path.exists()).try_for_each(|path| {
            if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
        });
        drop(fs::remove_dir(&self.path));
        match removed {
            Ok(()) => tracing::info!("the former data of this node is removed"),
            Err(error) => tracing::warn!(
                "the former data of this node cannot be removed: {}: {error}",
                self.path.display()
            ),
        }
    }
}
