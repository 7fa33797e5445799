//! Keeps a continuous archive of a database's pages in a directory or a bucket, for point-in-time recovery (PITR).
//!
//! A *restore point*, or *point* for short, is a state of the database that can be restored. It has a transaction ID
//! (*txid*), a time and a checksum. Each [`File`] of the archive holds the pages that changed between one point and a
//! later one, in Litestream's format (`ltx`).
//!
//! | level | one file covers |
//! |---|---|
//! | 0 | the changes up to the next point |
//! | 2, 3 | minutes, or an hour, so that a restore needs fewer files and level 0 can be pruned |
//! | 9 | the whole database at one point: a snapshot |
//!
//! # Writing (`service`)
//! The recorder knows the checksum of each page at the newest point. It compares them with those of the database, and
//! writes the pages that differ. This one mechanism serves ordinary writes, VACUUM, a loaded database, a new leader and
//! an outage of the store. Files of higher levels (*shortcuts*) are also written from the database, never merged from
//! lower ones: they need no downloads, and inherit no damage. The exception is a page that the disk has changed: the
//! archive then keeps its own copy. If the disk has no space for a file, a node streams it into the store.
//!
//! A node runs a [`Service`]. A [`Watcher`] archives many plain files, each below a common prefix (`tree`).
//!
//! # Reading
//! The [`Catalog`] lists the files and finds the cheapest chain to each point. `restore`, `follow` and `view` apply a chain;
//! `prune` deletes files that no retained point needs; `verify` finds damage.
//!
//! # Encryption
//! With recipients, each file is the age encryption of an LTX file (`content`). The JSON files stay readable, so an archive
//! can be listed, held and pruned without a key.
//!
//! # Invariants
//! - A file applies to exactly the point before its first txid. So a late upload by a deposed leader never becomes part
//!   of a chain.
//! - The writer replaces the [`Head`] by compare-and-swap, after at most ten files. It reports a write as archived only
//!   if it still owned the head after uploading it, so the next writer's listing includes that write.
//! - A rebuilt cluster loads its database only once the head names it, and takes the archive without a release only
//!   from an owner that has stopped, or does not answer (`ownership`).
//! - A file of a higher level is uploaded only after the head has reached the file's last txid.
//! - The point at which a file begins is kept as long as the file. So a file that no chain reaches indicates a [`Loss`].
//!
//! All calls block. Never make them on an async worker.

mod archive;
mod catalog;
mod clock;
mod content;
mod download;
mod error;
mod follow;
mod head;
mod lineage;
mod ltx;
mod newest;
mod ownership;
mod provenance;
mod prune;
mod restore;
mod search;
mod service;
mod succession;
mod timeline;
mod tree;
mod verify;
mod view;
mod when;

pub use archive::{Archive, File};
pub use catalog::{Catalog, Loss, Plan, Point};
pub use error::Error;
pub use follow::Mirror;
pub use head::{Gap, Head, OwnerPosition, Site};
pub use ownership::{
    poller::{OwnerCheck, OwnerState},
    rules::OWNER_POLL_INTERVAL,
};
pub use provenance::FileCopy;
pub use prune::Hold;
pub use restore::Pace;
pub use search::{Found, find_last};
pub use service::{
    Database, DatabaseWriter, Leadership, Service, Settings, TakeSnapshot,
    local_files::forget_archive,
    plain::PlainFile,
    proof::{ChecksumTest, Proof},
    sharing::ApplicationUser,
    status::{ClaimState, Notice, Restorable, Status},
    takeover::Takeover,
    temporary::{create_scratch_directory, remove_temporary_files},
    watcher::{
        FileOrigin, FileProgress, FileStatus, Selection, Supersession, WatchOptions, Watcher,
    },
};
pub use succession::Restoration;
pub use timeline::Timeline;
pub use verify::Depth;
pub use when::{At, Tiers};
