//! The restore test (`proof` in flags and status): verifies the archive by restoring it.
//!
//! `rq/proof.json` holds the last result for all nodes. The first node to record a start time there runs the next test.
//! The leader waits a little longer, so that a follower runs it if there is one.
//!
//! The database keeps changing during the test. So it is read once before the newest point is chosen and once after:
//! each page in use that was not written in between must be the same in the point.
//!
//! If the disk has no space for the restored database, the point's files are only read, and the checksums of their pages
//! compared. That omits the integrity check, so it does not count as a restore test.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_sqlite::{ChangedPage, PageSet, Sums};
use rq_sync::lock;
use serde::{Deserialize, Serialize};

use super::{CATCH_UP_TIMEOUT, POLL_INTERVAL, ServiceState, claim, damage, is_older, temporary};
use crate::{Archive, At, Catalog, Depth, Error, Head, Pace, Point, archive::json};

const PROOF: &str = "rq/proof.json";
/// The maximum interval between two reads of the last result.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// The results of the latest restore tests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Proof {
    /// The txid of the last point that passed.
    pub txid: u64,
    /// That point contains every write before this time. `None` if no test has passed.
    pub time: Option<Timestamp>,
    /// When the last attempt began.
    pub began: Option<Timestamp>,
    /// When the last attempt ended.
    pub ended: Option<Timestamp>,
    /// Why the last attempt failed.
    pub error: Option<String>,
    /// The point whose content it found wrong.
    pub wrong_txid: Option<u64>,
    /// The files that it found damaged, and how.
    pub damaged: BTreeMap<String, String>,
    /// The first txid of the timeline, and the recipients, when the last attempt began. Earlier releases recorded neither.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<(u64, Vec<String>)>,
    /// Set if the last attempt has succeeded, but could only verify checksums.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checksums_only: Option<ChecksumTest>,
}

/// The verification of a point's checksums, in place of a restore test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChecksumTest {
    /// The txid of the point.
    pub txid: u64,
    /// The point contains every write before this time.
    pub time: Timestamp,
    /// Why the point was not restored.
    pub reason: String,
}

impl Proof {
    /// Whether the interval between two tests has passed. It is shorter after a failure.
    pub(super) fn is_due(&self, every: Duration) -> bool {
        let has_failed = self.error.is_some() || self.ended < self.began;
        self.began.is_none_or(|began| is_older(began, if has_failed { every / 8 } else { every }))
    }

    /// Discards results from another timeline or other keys, which say nothing about the newest point.
    fn valid_for(self, head: Option<&Head>) -> Self {
        let is_valid = head.is_none_or(|head| match &self.scope {
            Some(scope) => *scope == scope_of(head),
            None => self.time.is_none() || self.txid > head.line_after,
        });
        if is_valid { self } else { Self { damaged: self.damaged, ..Self::default() } }
    }
}

fn scope_of(head: &Head) -> (u64, Vec<String>) {
    (head.line_after + 1, head.recipients.clone())
}

impl Archive {
    /// Fetches the results of the latest restore tests.
    pub fn proof(&self) -> Result<Proof, Error> {
        let (proof, _) = self.proof_and_version()?;
        let head = self.head().ok().flatten().map(|(head, _)| head);
        Ok(proof.valid_for(head.as_ref()))
    }

    /// The txid of the last point that has passed a restore test.
    pub(crate) fn verified_txid(&self, head: Option<&Head>) -> Result<Option<u64>, Error> {
        let proof = self.proof_and_version()?.0.valid_for(head);
        Ok(proof.time.map(|_| proof.txid))
    }

    /// A damaged file is treated as missing.
    fn proof_and_version(&self) -> Result<(Proof, Option<rq_blob::Version>), Error> {
        let version = self.store.get(PROOF)?;
        let proof = version.as_ref().and_then(|it| serde_json::from_slice(&it.content).ok());
        Ok((proof.unwrap_or_default(), version))
    }
}

/// Tracks the results of other nodes, and runs a test when one is due, until the service is stopped.
pub(super) fn run(shared: &ServiceState) {
    let every = shared.settings.proof_interval;
    let longest =
        every.map_or(REFRESH_INTERVAL, |every| (every / 8).clamp(POLL_INTERVAL, REFRESH_INTERVAL));
    // Start with short pauses, so that a new archive is tested soon.
    let (mut pause, mut overdue) = (longest.min(Duration::from_secs(1)), 0);
    let mut lacks_space = false;
    while shared.pause(pause) {
        pause = longest.min(pause * 2);
        let Ok((proof, version, head)) = fetch_result(&shared.tested_archive) else {
            shared.test_progress.set_failing(true);
            continue;
        };
        if head.is_some_and(|head| head.owner != shared.database.owner()) {
            // Clearing the result also triggers maintenance on an idle leader, which then notices the takeover.
            lock(&shared.status).proof = Proof::default();
            shared.test_progress.set_failing(false);
            // Test soon after this cluster has taken the archive over.
            pause = pause.min(super::BACKOFF.1);
            continue;
        }
        lock(&shared.status).proof = proof.clone();
        let is_due = every.is_some_and(|every| proof.is_due(every));
        overdue = if is_due { overdue + 1 } else { 0 };
        let database = &shared.database;
        // A follower goes before the leader, and both before a node that has lacked the space.
        let rounds = if lacks_space { 6 } else { 3 * u32::from(database.leadership().is_some()) };
        let yields = !database.is_alone() && overdue <= rounds;
        if !is_due
            || yields
            || !database.is_ready()
            || !database.wait_archived(database.applied(), CATCH_UP_TIMEOUT)
        {
            // The store has responded, and this node has no test to run.
            shared.test_progress.set_failing(false);
            continue;
        }
        match claim_and_attempt(shared, proof, version.as_ref()) {
            Ok(()) => lacks_space = lock(&shared.status).proof.checksums_only.is_some(),
            // Any other error means that another node runs the test, or that it has nothing to test.
            Err(error) => shared.test_progress.set_failing(matches!(error, Error::Store(_))),
        }
    }
}

/// Fetches the last result with its version, and the head for which the result is valid.
fn fetch_result(
    archive: &Archive,
) -> Result<(Proof, Option<rq_blob::Version>, Option<Head>), Error> {
    let (proof, version) = archive.proof_and_version()?;
    let head = archive.head()?.map(|(head, _)| head);
    Ok((proof.valid_for(head.as_ref()), version, head))
}

/// Fetches the last result, and runs a test if `is_needed` still holds then. For an archive without other nodes.
pub(super) fn run_once(shared: &ServiceState, is_needed: impl Fn() -> bool) -> Result<(), Error> {
    let (proof, version, head) = fetch_result(&shared.tested_archive)?;
    if head.is_none_or(|head| head.process != shared.started) {
        return Err(Error::Fenced);
    }
    lock(&shared.status).proof = proof.clone();
    if !is_needed() {
        return Ok(());
    }
    claim_and_attempt(shared, proof, version.as_ref())
}

/// Runs a test, unless another node has begun one since `version`.
fn claim_and_attempt(
    shared: &ServiceState,
    proof: Proof,
    version: Option<&rq_blob::Version>,
) -> Result<(), Error> {
    // The first snapshot, or new keys, may have arrived meanwhile.
    let (head, _) = shared.tested_archive.head()?.ok_or(Error::Empty)?;
    let (scope, began) = (Some(scope_of(&head)), Some(Timestamp::now()));
    let former = proof.valid_for(Some(&head));
    let proof = Proof { scope, began, ..former.clone() };
    shared.tested_archive.swap(PROOF, version, &proof)?;
    shared.test_progress.set_failing(false);
    attempt(shared, proof, former);
    Ok(())
}

/// Runs a test and stores its result. `former` is the result before this attempt was claimed.
fn attempt(shared: &ServiceState, mut proof: Proof, former: Proof) {
    let archive = &shared.tested_archive;
    (proof.wrong_txid, proof.checksums_only) = (None, None);
    let result = test_newest_point(shared, &mut proof);
    // A shutdown may have removed the temporary files.
    if !shared.pause(Duration::ZERO)
        || (result.is_err() && shared.is_closing.load(Ordering::Relaxed))
    {
        return;
    }
    // A replacement of the database says nothing about the archive, so the test stays due.
    if matches!(result, Err(Error::Interrupted)) {
        publish(shared, former);
        return;
    }
    match (&result, &proof.checksums_only) {
        (Ok(()), None) => tracing::info!(
            component = "archive",
            "restore test passed: tx{} of {archive}",
            proof.txid
        ),
        (Ok(()), Some(ChecksumTest { txid, reason, .. })) => tracing::warn!(
            component = "archive",
            "tx{txid} of {archive} had no restore test, and only its checksums were verified: {reason}"
        ),
        (Err(error), _) => {
            tracing::warn!(component = "archive", "restore test of {archive} failed: {error}");
        }
    }
    (proof.ended, proof.error) =
        (Some(Timestamp::now()), result.err().map(|error| error.to_string()));
    publish(shared, proof);
}

/// Stores a result for all nodes, and shows it in the status.
fn publish(shared: &ServiceState, proof: Proof) {
    let store = &shared.tested_archive.store;
    while store.put(PROOF, json(&proof)).is_err() && shared.pause(super::BACKOFF.1) {
        shared.test_progress.set_failing(true);
    }
    shared.test_progress.set_failing(false);
    lock(&shared.status).proof = proof;
}

/// The checksums of the database, and the pages that the newest point must share with it.
struct LiveDatabase {
    sums: Arc<Sums>,
    unchanged: PageSet,
    /// The pages that were reported as damaged when `sums` was taken. A repair during the test ends
    /// that report, but leaves their damaged checksums in `sums`.
    damaged: Vec<ChangedPage>,
}

fn test_newest_point(shared: &ServiceState, proof: &mut Proof) -> Result<(), Error> {
    let mut take_snapshot = shared.database.track(true)?;
    take_snapshot()?;
    let time = Timestamp::now();
    let mut catalog = catch_up(shared)?;
    let damaged = damage::reported_pages(shared);
    let mut moment = take_snapshot()?;
    let (free, sums) = (moment.free_pages()?, Arc::clone(&moment.sums));
    let unchanged =
        (1..=sums.page_count()).filter(|page| !free.contains(*page) && !moment.was_written(*page));
    let unchanged = unchanged.filter(|_| moment.is_comparable).collect();
    let mut live = LiveDatabase { sums, unchanged, damaged };
    drop((moment, take_snapshot));

    catalog.remember(&proof.damaged);
    let tested = catalog.plan(At::Latest).and_then(|plan| {
        let point = plan.point;
        catalog.check_keys(&plan)?;
        let shortage = shared.database.admit_copy(point.database_bytes).err();
        let compared = match shortage {
            None => restore_and_check(shared, &mut catalog, point, &mut live),
            Some(_) => read_checksums(&mut catalog, point)
                .and_then(|archived| live.compare(shared, point, &archived)),
        };
        proof.wrong_txid = matches!(compared, Err(Error::Differs(_))).then_some(point.txid);
        compared.map(|()| (point.txid, shortage))
    });
    proof.damaged = catalog.damaged.clone();
    let (txid, shortage) = tested?;
    if shortage.is_none() {
        (proof.txid, proof.time) = (txid, Some(time));
    }
    catalog.verify(Depth::Sample, &mut drop)?;
    proof.damaged.append(&mut catalog.damaged);
    proof.checksums_only =
        shortage.map(|shortage| ChecksumTest { txid, time, reason: shortage.to_string() });
    Ok(())
}

/// Restores a point into a temporary file, compares it with the database, and checks its integrity.
fn restore_and_check(
    shared: &ServiceState,
    catalog: &mut Catalog,
    point: Point,
    live: &mut LiveDatabase,
) -> Result<(), Error> {
    let directory =
        temporary::create_test_directory(shared).map_err(Error::file(&shared.settings.scratch))?;
    let file = rq_storage::Disposable(directory.path().join(temporary::RESTORED_NAME));
    let archived = catalog.restore(point.txid, &file.0, Pace::Gentle, &mut drop)?;
    live.compare(shared, point, &archived)?;
    rq_sqlite::check_file(&file.0).map_err(|error| Error::Database(format!("{point}: {error}")))
}

/// Reads all files of a point, and returns the checksums of the pages that a restore would write.
fn read_checksums(catalog: &mut Catalog, point: Point) -> Result<Sums, Error> {
    catalog.skipping_damaged(|catalog| {
        let mut sums = Sums::default();
        claim::apply(&catalog.archive, &catalog.try_plan(At::Txid(point.txid))?.files, &mut sums)?;
        if [0, sums.total()].contains(&point.checksum) {
            return Ok(sums);
        }
        Err(Error::Differs(format!("the files of {point} do not reproduce the archived database")))
    })
}

impl LiveDatabase {
    /// Checks that a point has the unchanged pages, except for those that the disk has damaged here.
    fn compare(
        &mut self,
        shared: &ServiceState,
        point: Point,
        archived: &Sums,
    ) -> Result<(), Error> {
        damage::keep_archived_pages(&self.damaged, archived, &mut self.sums);
        if self.differing(archived).next().is_some() {
            damage::doubt_pages(shared, self.differing(archived));
            damage::keep_archived_pages(&damage::reported_pages(shared), archived, &mut self.sums);
        }
        match self.differing(archived).next() {
            Some(page) => {
                Err(Error::Differs(format!("page {page} of {point} differs from the database")))
            }
            None => Ok(()),
        }
    }

    fn differing(&self, archived: &Sums) -> impl Iterator<Item = u32> {
        self.unchanged.iter().filter(|page| archived.get(*page) != self.sums.get(*page))
    }
}

/// Waits for the archive to catch up with the database, lists it, then waits for the database to catch up with that listing.
fn catch_up(shared: &ServiceState) -> Result<Catalog, Error> {
    let database = &shared.database;
    if !database.wait_archived(database.applied(), CATCH_UP_TIMEOUT) {
        return Err(Error::Database(
            "the archive lags more than a minute behind the database".to_owned(),
        ));
    }
    let (catalog, began) = (shared.tested_archive.catalog()?, Instant::now());
    let index = catalog.head.as_ref().and_then(|head| head.index_of(catalog.highest()));
    while Some(database.applied()) < index {
        if began.elapsed() > CATCH_UP_TIMEOUT || !shared.pause(POLL_INTERVAL) {
            return Err(Error::Database(
                "this node lags more than a minute behind the archive".to_owned(),
            ));
        }
    }
    Ok(catalog)
}
