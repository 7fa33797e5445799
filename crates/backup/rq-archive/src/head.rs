//! `rq/head.json`: the owner of the archive, and its newest restore point.

use std::time::Duration;

use jiff::Timestamp;
use rq_blob::Version;
use serde::{Deserialize, Serialize};

use crate::{
    Archive, Error, File,
    archive::Layout,
    lineage::Lineage,
    ownership::rules::{Signs, Tenure},
    provenance::Author,
    timeline::{Fork, next_base},
};

pub(crate) const HEAD: &str = "rq/head.json";
/// The format of an unencrypted archive.
const FORMAT: u32 = 1;
/// The format of an archive with encrypted files, which earlier programs must neither restore nor continue.
pub(crate) const FORMAT_ENCRYPTED: u32 = 2;
/// The head is rewritten often, so it must stay small.
const GAPS_MAX: usize = 32;
const FORKS_MAX: usize = 32;

/// The owner of the archive, and its newest restore point.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub(crate) format: u32,
    pub(crate) layout: Layout,
    /// The owner: "cluster ID" or "file PATH".
    pub owner: String,
    /// Whether another cluster or file may take the archive over.
    pub released: bool,
    /// The interval at which the owner looks for challenges. A plain file answers none, nor does a release before
    /// 0.13.0, which drops this field when it claims the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) poll_ms: Option<u32>,
    /// The interval between the heartbeats of an owner that runs release 0.12.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) heartbeat_ms: Option<u32>,
    /// When a rebuilt cluster has fenced the writer, until the next claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) fenced: Option<Timestamp>,
    /// The Raft term of the writer; `None` for a plain file.
    pub(crate) term: Option<u64>,
    /// When the writing process started, and when it took the archive over. Together they identify a writer.
    pub(crate) process: Timestamp,
    pub(crate) claimed: Timestamp,
    /// Where that process runs. A plain file records none, nor does a release before 0.12.0. That release
    /// must not find the field, or it would wait for heartbeats after a downgrade.
    #[serde(default, rename = "writer_site", alias = "site")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) site: Option<Site>,
    /// The last txid before the current timeline.
    pub(crate) line_after: u64,
    /// In the current timeline, txid = base + log index.
    pub(crate) base: u64,
    /// The last txid that Litestream wrote before the archive had a head. Files up to it may overlap.
    pub(crate) inherited: u64,
    /// The txid of the newest point when the head was written.
    pub txid: u64,
    /// For a single node: the txid of the last entry after that point, if none of those entries has
    /// changed a page. Such entries create no point. With this txid, a node that starts again knows
    /// that its file must equal the point, and so can recognize damage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unchanged_until: Option<u64>,
    /// The last files of the chain, so that followers need not list the archive.
    pub(crate) recent: Vec<File>,
    /// Whether the writer is busy, and adds files without rewriting the head for each.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) continues: bool,
    /// The first txid of the files that a new writer must list to bring `rq/sums` up to date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sums_from: Option<u64>,
    /// The public keys to which the chain is encrypted since its last snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
    /// In a released archive: the txid of the point from which the next owner was restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restored_from: Option<u64>,
    /// Whether the owner expects the application of its exclusive mounts to run. The database does not record that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_application: bool,
    /// Where timelines have forked, as far as is known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) forks: Vec<Fork>,
    /// The periods without restore points, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    /// The periods in which the times of restore points are unreliable, because a clock was wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) misdated: Vec<Gap>,
    /// For a plain file: the author of the points after `base`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) author: Option<Author>,
    /// For a plain file: the author of the newest point up to `base`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) former_author: Option<Author>,
    /// For a plain file: how the archive has passed between its copies.
    #[serde(default, skip_serializing_if = "Lineage::is_empty")]
    pub(crate) lineage: Lineage,
}

/// Where a node runs. At most one process runs on a site at a time, and a copy of a data directory has another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// The node ID, which a copy shares.
    pub node: String,
    /// The ID of the machine's current boot, if the system has one.
    pub boot: Option<String>,
    /// The device number and the inode number of the data directory.
    pub directory: Option<(u64, u64)>,
}

/// A period in which the database may have changed but no restore point was written. The point at its end includes those changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The time of the point before it.
    pub since: Timestamp,
    /// The time of the point at its end.
    pub until: Timestamp,
}

/// The position of a restore point in the log of the cluster that owns the archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OwnerPosition {
    /// The cluster ID.
    pub cluster: String,
    /// The last entry in the point; 0 if the point was inherited from an earlier owner.
    pub index: u64,
    /// The term of the last writer.
    pub term: u64,
}

impl Head {
    /// The ID of the cluster that owns the archive, if a cluster does.
    pub fn cluster(&self) -> Option<&str> {
        self.owner.strip_prefix("cluster ")
    }

    /// The position of a point, if a cluster owns the archive.
    pub fn position(&self, txid: u64) -> Option<OwnerPosition> {
        let cluster = self.cluster()?.to_owned();
        Some(OwnerPosition { cluster, index: self.index_of(txid).unwrap_or(0), term: self.term? })
    }

    /// Like [`Self::position`], but includes the later entries that are known to have changed no page.
    pub fn covered_position(&self, txid: u64) -> Option<OwnerPosition> {
        let mut position = self.position(txid)?;
        if txid == self.txid {
            position.index = self.last_unchanged_index().unwrap_or(position.index);
        }
        Some(position)
    }

    /// The first head of an archive whose newest point is `txid`.
    pub(crate) fn new(layout: Layout, txid: u64) -> Self {
        Self {
            format: FORMAT,
            layout,
            owner: "another program".to_owned(),
            released: true,
            poll_ms: None,
            heartbeat_ms: None,
            fenced: None,
            term: None,
            process: Timestamp::UNIX_EPOCH,
            claimed: Timestamp::UNIX_EPOCH,
            site: None,
            line_after: txid,
            base: 0,
            inherited: txid,
            txid,
            unchanged_until: None,
            recent: Vec::new(),
            continues: false,
            sums_from: None,
            recipients: Vec::new(),
            restored_from: None,
            has_application: false,
            forks: Vec::new(),
            gaps: Vec::new(),
            misdated: Vec::new(),
            author: None,
            former_author: None,
            lineage: Lineage::default(),
        }
    }

    /// What the rules of ownership need to know.
    pub(crate) fn tenure(&self) -> Tenure<'_> {
        let duration = |milliseconds: u32| Duration::from_millis(milliseconds.into());
        let signs = match (self.poll_ms, self.heartbeat_ms) {
            (Some(interval), _) => Signs::Answers(duration(interval)),
            (None, Some(interval)) => Signs::Heartbeats(duration(interval)),
            (None, None) => Signs::None,
        };
        Tenure {
            owner: &self.owner,
            is_released: self.released,
            process: self.process,
            claimed: self.claimed,
            signs,
        }
    }

    /// Checks that a writer with the keys of `archive` would not add plain files to encrypted ones.
    pub(crate) fn require_encryption(&self, archive: &Archive) -> Result<(), Error> {
        match self.format == FORMAT_ENCRYPTED && archive.recipients.is_empty() {
            true => Err(Error::Unencrypted),
            false => Ok(()),
        }
    }

    /// Begins a timeline after the txid `highest`, with the database of the point `restored_from` if that is known.
    pub(crate) fn begin_timeline(&mut self, highest: u64, restored_from: Option<u64>) {
        let base = next_base(highest);
        (self.line_after, self.base) = (highest, base);
        self.forks.retain(|fork| fork.base < base);
        self.forks.extend(restored_from.map(|from| Fork { base, from }));
        self.forks.drain(..self.forks.len().saturating_sub(FORKS_MAX));
    }

    /// The author of the newest point, which has this txid. Releases before 0.7.0 recorded none.
    pub(crate) fn author_of(&self, txid: u64) -> Option<Author> {
        if txid > self.base { self.author } else { self.former_author }
    }

    /// Records a gap. Beyond [`GAPS_MAX`], the two closest are merged, so that none is forgotten.
    pub(crate) fn add_gap(&mut self, gap: Gap) {
        self.gaps.push(gap);
        if self.gaps.len() > GAPS_MAX {
            let between = |at: &usize| self.gaps[at + 1].since.duration_since(self.gaps[*at].until);
            let closest = (0..GAPS_MAX).min_by_key(between).unwrap_or_default();
            let later = self.gaps.remove(closest + 1);
            self.gaps[closest].until = later.until;
        }
    }

    /// The index of a point in the log of the cluster that owns the archive, if it has one there.
    pub(crate) fn index_of(&self, txid: u64) -> Option<u64> {
        txid.checked_sub(self.base).filter(|_| self.term.is_some() && txid > self.line_after)
    }

    /// The last log entry after which the database is known to equal the newest point.
    pub(crate) fn last_unchanged_index(&self) -> Option<u64> {
        // A point of an earlier timeline has no position in this cluster's log.
        self.index_of(self.txid)?;
        self.index_of(self.unchanged_until.unwrap_or(self.txid))
    }
}

impl Archive {
    /// Fetches the head. An archive written by Litestream has none.
    pub(crate) fn head(&self) -> Result<Option<(Head, Version)>, Error> {
        match self.get::<Head>(HEAD)? {
            Some((head, _)) if head.format > FORMAT_ENCRYPTED => Err(Error::Format(head.format)),
            found => Ok(found),
        }
    }
}

impl crate::Catalog {
    /// Lets another cluster or file take the archive over. An owner that is still writing reclaims it. `restored_from` is
    /// the txid of the point from which the next owner was restored, if that is known.
    ///
    /// # Errors
    /// [`Error::Fenced`] if the archive was written since this catalog was made.
    pub fn release(&self, restored_from: Option<u64>) -> Result<(), Error> {
        let head = self.head.clone().unwrap_or_else(|| Head::new(self.layout, self.highest()));
        // A busy writer adds files without changing the head.
        let require_idle = || match head.continues
            && !self.archive.list_level(self.layout, 0, self.highest() + 1)?.is_empty()
        {
            true => Err(Error::Fenced),
            false => Ok(()),
        };
        require_idle()?;
        let released = Head { released: true, restored_from, ..head.clone() };
        let version = self.archive.swap(HEAD, self.version.as_ref(), &released)?;
        // From now on the writer acknowledges nothing, so this second check is final.
        require_idle()
            .or_else(|error| self.archive.swap(HEAD, Some(&version), &head).and(Err(error)))?;
        self.clear_mark()
    }
}
