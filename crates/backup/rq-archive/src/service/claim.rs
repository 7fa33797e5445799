//! Takes an archive over, and finds the checksums of the pages at its newest point.
//!
//! `rq/sums` holds them for a recent point: its txid, the page size, then one checksum for each page, all big-endian. The
//! few files after that point bring them up to date. So a new leader uploads only the pages that differ, and lists only
//! those few files.

use std::{
    io::{Read as _, Write as _},
    sync::{Arc, atomic::Ordering},
};

use bytes::{Buf as _, BufMut as _, Bytes};
use jiff::Timestamp;
use rq_blob::{Version, encryption::is_encrypted};
use rq_sqlite::Sums;
use rq_sync::lock;

use super::{
    Leadership, ServiceState,
    copies::{self, Suspicion, hold_before_rollback},
    ownership,
    upload::FILES_AT_ONCE,
};
use crate::{
    Archive, At, Catalog, Error, File, Head,
    archive::SNAPSHOTS,
    download::{Download, in_parallel},
    head::{FORMAT_ENCRYPTED, HEAD},
    ltx::{Header, read::Decoder},
    succession::ClaimFile,
};

const SUMS: &str = "rq/sums";

/// An archive that this process has taken over.
pub(super) struct Claim {
    pub(super) head: Head,
    pub(super) version: Version,
    pub(super) tip: NewestPoint,
    /// The txid and the time of the newest snapshot.
    pub(super) snapshot: (u64, Timestamp),
    /// Whether the operator had released the archive to another database.
    pub(super) was_released: bool,
}

/// The newest point.
#[derive(Clone, Default)]
pub(super) struct NewestPoint {
    pub(super) txid: u64,
    pub(super) time: Timestamp,
    /// The page checksums. If they are unknown, this is empty and a snapshot must follow.
    pub(super) sums: Arc<Sums>,
}

/// Whether this process has claimed the archive before.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ClaimAttempt {
    First,
    /// For a plain file, this fails if another process has claimed the archive since.
    Repeated,
    /// The archive is taken back from any other process.
    Resumed,
}

/// Takes the archive over.
pub(super) fn claim(
    shared: &ServiceState,
    leadership: &Leadership,
    attempt: ClaimAttempt,
) -> Result<Claim, Error> {
    let archive = &shared.archive;
    let (mut head, version) = match archive.head()? {
        Some((head, version)) => (head, Some(version)),
        None => {
            let (layout, files) = archive.list(None)?;
            // An archive that was emptied may still hold files that this process uploaded afterwards.
            let is_emptied =
                attempt != ClaimAttempt::First && files.iter().all(|file| file.level != SNAPSHOTS);
            if is_emptied {
                tracing::warn!(
                    component = "archive",
                    "{archive} was emptied: its restore points are lost, and archiving starts from scratch"
                );
                let mut status = lock(&shared.status);
                (status.emptied, status.gaps) = (Some(Timestamp::now()), status.gaps + 1);
            }
            (Head { released: files.is_empty() || is_emptied, ..Head::new(layout, 0) }, None)
        }
    };
    let (owner, was_released) = (shared.database.owner(), head.released);
    let is_own = head.owner == owner;
    let stored_claim = check_permission(shared, (&head, version.as_ref()), leadership, attempt)?;
    let suspicion = lock(&shared.suspicion).clone();
    if let Some(target) = stored_claim.as_ref().and_then(|claim| claim.target.as_deref()) {
        archive.record_target(target)?;
    }
    let is_first_point = !is_own || head.txid < head.base;
    if head.has_application && is_first_point {
        shared.database.inherit_application();
    }

    // This fences the previous writer: it can only finish uploads that it has already started. A
    // stored claim must stay intact if the takeover fails, so it leaves the rest of the head for later.
    let fenced = stored_claim.as_ref().map(|_| archive.fence(&head, version.as_ref()));
    shared.record_claim(&mut head, leadership.term);
    let version = fenced.unwrap_or_else(|| archive.swap(HEAD, version.as_ref(), &head))?;

    let (catalog, tip) = survey(shared, &head, is_own)?;
    head.former_author = if was_released { shared.author() } else { head.author_of(tip.txid) };
    head.author = shared.author();
    if let Some(claim) = &stored_claim {
        head.restored_from = Some(claim.restored_from);
    }
    begin_timeline(shared, &mut head, leadership, catalog.highest(), is_own, suspicion)?;
    if !archive.recipients.is_empty() {
        head.format = FORMAT_ENCRYPTED;
    }
    (head.owner, head.term) = (owner, leadership.term);
    if head.txid != tip.txid {
        head.unchanged_until = None;
    }
    (head.released, head.txid, head.recent, head.continues) = (false, tip.txid, Vec::new(), false);
    let version = archive.swap(HEAD, Some(&version), &head)?;
    copies::forget(shared);
    if stored_claim.is_some() {
        // The claim of an owner is never read.
        drop(archive.remove_claim(&head.owner));
    }
    shared.database.refuse_writes(None);
    shared.wants_verdict.store(true, Ordering::Relaxed);
    let snapshot = catalog.snapshot().map(|file| (file.max, file.stored)).unwrap_or_default();
    Ok(Claim { head, version, tip, snapshot, was_released })
}

/// Checks that this process may take the archive over. Returns its cluster's stored claim, if it has one.
fn check_permission(
    shared: &ServiceState,
    (head, version): (&Head, Option<&Version>),
    leadership: &Leadership,
    attempt: ClaimAttempt,
) -> Result<Option<ClaimFile>, Error> {
    let owner = shared.database.owner();
    let is_outsider = head.owner != owner && leadership.term.is_some();
    let stored_claim = if is_outsider { shared.archive.claim_of(&owner)? } else { None };
    if stored_claim.is_none() {
        shared.record_owner(head)?;
    }
    let may_be_copy = copies::is_suspected(shared, head);

    // A writer on this site has ended, so its later term means that the data has gone back in time.
    let is_own_site = head.site.is_some() && head.site == shared.site;
    let has_successor = leadership.term < head.term && !is_own_site;
    let is_outdated = match leadership.term {
        // The test for a copy holds only for a node that has been the leader throughout.
        Some(_) => has_successor || shared.database.leadership().as_ref() != Some(leadership),
        None => attempt == ClaimAttempt::Repeated && head.process != shared.started,
    };
    match &stored_claim {
        _ if head.released => {}
        Some(_) => ownership::require_grant(shared, version)?,
        None if head.owner != owner => return Err(Error::Foreign(head.owner.clone())),
        None if is_outdated => return Err(Error::Fenced),
        None if may_be_copy => ownership::require_grant(shared, version)?,
        None => {}
    }
    head.require_encryption(&shared.archive)?;
    Ok(stored_claim)
}

/// Chooses the txids for a writer, after the highest one that was used.
fn begin_timeline(
    shared: &ServiceState,
    head: &mut Head,
    leadership: &Leadership,
    highest: u64,
    is_own: bool,
    suspicion: Option<Suspicion>,
) -> Result<(), Error> {
    let (archive, restored_from) = (&shared.archive, head.restored_from.take());
    let (index, found) = match suspicion {
        Some(suspicion) => (suspicion.common_index, suspicion.since),
        None => (shared.common_index(leadership), Timestamp::now()),
    };
    let went_back = is_own && leadership.term.is_some() && head.base + index < highest;
    if went_back {
        hold_before_rollback(archive, highest)?;
        let mut status = lock(&shared.status);
        (status.went_back, status.newer_point) = (Some(found), (highest, highest - head.base));
    }
    if highest == 0 {
        tracing::info!(
            component = "archive",
            "{archive} has no restore points yet; starting a new archive"
        );
    }
    if went_back || (highest > 0 && !is_own) {
        head.begin_timeline(highest, restored_from);
    } else if highest > 0 && leadership.term.is_none() {
        // A plain file's points are numbered consecutively, so skip the txids that late uploads may still use.
        head.base = highest + u64::from(FILES_AT_ONCE);
    }
    Ok(())
}

/// Finds the newest point. The catalog has at least the newest files, and the snapshots.
fn survey(
    shared: &ServiceState,
    head: &Head,
    is_own: bool,
) -> Result<(Catalog, NewestPoint), Error> {
    let archive = &shared.archive;
    // New keys begin with a snapshot, so that they alone can restore what follows.
    let is_trusted = !shared.needs_snapshot.load(Ordering::Relaxed)
        && head.recipients == archive.recipient_names();
    let sums = if is_trusted { archive.sums()? } else { None };
    // Only the whole listing shows whether the chain is intact. Maintenance makes one at once, if it is enabled.
    if let (Some(from), Some(sums)) =
        (head.sums_from.filter(|_| is_own && shared.settings.keep.is_some()), &sums)
    {
        let levels = [(0, from), (SNAPSHOTS, 0)];
        let files =
            in_parallel(&levels, |(level, from)| archive.list_level(head.layout, *level, *from))?;
        let catalog = Catalog::of(archive, Some(head.clone()), head.layout, files.concat());
        match recent_tip(&catalog, sums.clone()) {
            Ok(Some(tip)) => return Ok((catalog, tip)),
            Err(error @ Error::Store(_)) => return Err(error),
            _ => {}
        }
    }
    let mut catalog = archive.catalog()?;
    let tip = catalog.skipping_damaged(|catalog| {
        let point = catalog.try_plan(At::Latest)?.point;
        let mut tip = NewestPoint { txid: point.txid, time: point.time, sums: Arc::default() };
        if let Some((txid, mut sums)) = sums.clone() {
            apply(archive, &catalog.chain_from(txid, point.txid), &mut sums)?;
            if sums.total() == point.checksum {
                tip.sums = Arc::new(sums);
            }
        }
        Ok(tip)
    });
    let tip = match tip {
        Err(Error::Empty | Error::Lost { .. } | Error::Key(_)) => {
            NewestPoint { txid: catalog.highest(), ..NewestPoint::default() }
        }
        tip => tip?,
    };
    Ok((catalog, tip))
}

/// The newest point, if the files of a partial catalog lead to it from the stored checksums.
fn recent_tip(
    catalog: &Catalog,
    (from, mut sums): (u64, Sums),
) -> Result<Option<NewestPoint>, Error> {
    let (archive, txid) = (&catalog.archive, catalog.highest());
    let header =
        match (apply(archive, &catalog.chain_from(from, txid), &mut sums)?, catalog.files.last()) {
            (Some(header), _) => header,
            (None, Some(newest)) if (from, newest.max) == (txid, txid) => archive.header(newest)?,
            (None, _) => return Ok(None),
        };
    Ok((sums.total() == header.checksum).then(|| NewestPoint {
        txid,
        time: header.time,
        sums: Arc::new(sums),
    }))
}

/// Updates the checksums with the pages of these files, and returns the header of the last.
pub(super) fn apply(
    archive: &Archive,
    files: &[File],
    sums: &mut Sums,
) -> Result<Option<Header>, Error> {
    let (mut input, mut last) = (Download::of(archive, files, 0), None);
    for file in files {
        let mut decoder = Decoder::begin(file, &mut input)?;
        let (header, mut changed) = (decoder.header, Vec::new());
        sums.page_size = header.page_size;
        while let Some((number, page)) = decoder.next()? {
            changed.push((number as usize - 1, sums.of(number, page)));
        }
        // Only now is the header known to be intact.
        sums.resize(header.page_size, header.page_count);
        changed.into_iter().for_each(|(position, sum)| sums.pages[position] = sum);
        last = Some(header);
    }
    Ok(last)
}

impl Archive {
    /// Fetches the checksums and the txid of their point; `None` if they are missing or unreadable.
    fn sums(&self) -> Result<Option<(u64, Sums)>, Error> {
        Ok(self.store.get(SUMS)?.and_then(|Version { mut content, .. }| {
            if is_encrypted(&content) {
                let mut plain = Vec::new();
                self.identities.decrypt(&content[..]).ok()?.read_to_end(&mut plain).ok()?;
                content = Bytes::from(plain);
            }
            let (txid, page_size) = (content.try_get_u64().ok()?, content.try_get_u32().ok()?);
            let pages = std::iter::from_fn(|| content.try_get_u64().ok()).collect();
            Some((txid, Sums { page_size, pages }))
        }))
    }

    /// Stores the checksums. They are encrypted like the pages, whose content could be guessed from them.
    pub(super) fn store_sums(&self, txid: u64, sums: &Sums) -> Result<(), Error> {
        let mut content = Vec::with_capacity(12 + 8 * sums.pages.len());
        content.put_u64(txid);
        content.put_u32(sums.page_size);
        sums.pages.iter().for_each(|sum| content.put_u64(*sum));
        if !self.recipients.is_empty() {
            let encrypted = self
                .recipients
                .encrypt(Vec::new())
                .and_then(|mut out| out.write_all(&content).and_then(|()| out.finish()));
            content = encrypted.map_err(rq_blob::Error::file(SUMS))?;
        }
        Ok(self.store.put(SUMS, content.into())?)
    }
}
