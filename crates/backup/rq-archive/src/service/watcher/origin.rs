//! Compares a file with its archive before the application can change the file.

use std::path::Path;

use jiff::Timestamp;
use rq_sqlite::WatchedDatabase;

use super::life::{Baseline, FileFacts, PointFacts};
use crate::{
    Archive, At, Error, FileCopy, Head, Point,
    provenance::{ancestor_of, record_ancestor, wal_metadata},
    service::{
        plain::owner_of,
        sharing::{ApplicationUser, check_sharing},
    },
};

/// What was known about a file before its application started.
#[derive(Clone, Debug, Default)]
pub struct FileOrigin {
    /// The newest point, if the file is stale: it may lack commits of that point.
    pub stale: Option<Supersession>,
    pub(super) baseline: Option<Baseline>,
    pub(super) bytes: u64,
    /// The checksum of the file, if it was read or restored.
    pub(super) checksum: Option<u64>,
}

/// The newest restore point of an archive, which a file with other data is about to supersede.
#[derive(Clone, Debug)]
pub struct Supersession {
    /// The location of the archive.
    pub url: String,
    /// The txid of the point.
    pub txid: u64,
    /// The time of the point.
    pub time: Timestamp,
}

impl Supersession {
    pub(super) fn of(archive: &Archive, point: &PointFacts) -> Self {
        Self { url: archive.to_string(), txid: point.txid, time: point.time }
    }
}

impl FileOrigin {
    /// The origin of a file that has just been restored.
    pub fn restored(point: &Point) -> Self {
        let baseline = Baseline { point: point.checksum, unchanged: Some(point.checksum) };
        Self {
            stale: None,
            baseline: Some(baseline),
            bytes: point.database_bytes,
            checksum: Some(point.checksum),
        }
    }

    /// Compares a file that this process has not opened with its archive. The pages are read only
    /// if another file has written the newest point.
    ///
    /// # Errors
    /// The file or the archive cannot be read.
    pub fn examine(
        archive: &Archive,
        path: &Path,
        scratch: &Path,
        application: ApplicationUser,
    ) -> Result<Self, Error> {
        let copy = FileCopy::to_compare(path).map_err(Error::file(path))?;
        check_sharing(path, application)?;
        let bytes = match wal_metadata(path) {
            Some(_) => WatchedDatabase::bytes_of(path, scratch)?,
            None => path.metadata().map_err(Error::file(path))?.len(),
        };
        let mut origin = Self { bytes, ..Self::default() };
        if let Some(head) = binding_head(archive, path)?
            && !is_sole_author(&head, &copy)
            && let Some(point) = newest_point(archive, &head)?
        {
            let checksum = Some(WatchedDatabase::checksum_of(path, scratch)?);
            let file = FileFacts { copy, checksum, ancestor: ancestor_of(path) };
            if file.equals(&point) {
                record_ancestor(path, point.checksum);
            }
            origin.stale = file.is_stale(&point).then(|| Supersession::of(archive, &point));
            origin.baseline = Some(Baseline::at_start(&file, &point));
            origin.checksum = checksum;
        }
        Ok(origin)
    }

    /// Whether the newest point is proven to have all commits of the examined, stale file.
    ///
    /// # Errors
    /// The file or the archive cannot be read.
    pub fn is_behind(&self, archive: &Archive, path: &Path) -> Result<bool, Error> {
        let Some((head, checksum)) = binding_head(archive, path)?.zip(self.checksum) else {
            return Ok(false);
        };
        let modified = FileCopy::of(path).map_err(Error::file(path))?.modified;
        head.lineage.is_behind(archive, checksum, modified, ancestor_of(path) == Some(checksum))
    }
}

/// The head, if the archive belongs to this path and has not been released.
pub(super) fn binding_head(archive: &Archive, path: &Path) -> Result<Option<Head>, Error> {
    let head = archive.head()?.map(|(head, _)| head);
    Ok(head.filter(|head| !head.released && head.owner == owner_of(path)))
}

/// Whether both the last claim and the newest point come from this copy.
pub(super) fn is_sole_author(head: &Head, copy: &FileCopy) -> bool {
    let authors = [head.author, head.author_of(head.txid)];
    authors.iter().all(|author| author.is_some_and(|author| copy.continues(&author.file)))
}

/// The newest point; `None` if there is none that can be read and has a checksum.
pub(super) fn newest_point(archive: &Archive, head: &Head) -> Result<Option<PointFacts>, Error> {
    let facts = |txid, time, checksum| {
        (checksum != 0).then(|| PointFacts { txid, checksum, time, author: head.author_of(txid) })
    };
    // A busy writer adds files without changing the head.
    let later = archive.list_level(head.layout, 0, head.txid + 1)?;
    // The last file in the head may have been pruned, or be damaged.
    if let Some(file) = later.iter().chain(&head.recent).max_by_key(|file| file.max)
        && let Ok(header) = archive.header(file)
    {
        return Ok(facts(file.max, header.time, header.checksum));
    }
    match archive.catalog()?.plan(At::Latest) {
        Ok(plan) => Ok(facts(plan.point.txid, plan.point.time, plan.point.checksum)),
        Err(error @ Error::Store(_)) => Err(error),
        Err(_) => Ok(None),
    }
}
