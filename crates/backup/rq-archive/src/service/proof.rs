//! The restore test (`proof` in flags and status): verifies the archive by restoring it.
//!
//! `rq/proof.json` holds the last result for all nodes. The first node to record a start time there runs the next test.
//! The leader waits a little longer, so that a follower runs it if there is one.
//!
//! The database keeps changing during the test. So it is read once before the newest point is chosen and once after:
//! each page in use that was not written in between must be the same in the point.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_sqlite::PageSet;
use rq_sync::lock;
use serde::{Deserialize, Serialize};

use super::{POLL_INTERVAL, ServiceState, is_older, temporary};
use crate::{Archive, At, Catalog, Depth, Error, Head, Pace, archive::json};

const PROOF: &str = "rq/proof.json";
/// The maximum interval between two reads of the last result.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// How long a test waits for the archive to catch up with the database, and vice versa.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);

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
    while shared.pause(pause) {
        pause = longest.min(pause * 2);
        // A failing store is reported by the leader, and shows in the age of the last test.
        let Ok((proof, version)) = shared.archive.proof_and_version() else { continue };
        let Ok(head) = shared.archive.head() else { continue };
        let head = head.map(|(head, _)| head);
        let proof = proof.valid_for(head.as_ref());
        if head.is_some_and(|head| head.owner != shared.database.owner()) {
            // Clearing the result also triggers maintenance on an idle leader, which then notices the takeover.
            lock(&shared.status).proof = Proof::default();
            // Test soon after this cluster has taken the archive over.
            pause = pause.min(super::BACKOFF.1);
            continue;
        }
        lock(&shared.status).proof = proof.clone();
        let is_due = every.is_some_and(|every| proof.is_due(every));
        overdue = if is_due { overdue + 1 } else { 0 };
        let database = &shared.database;
        let yields = database.leadership().is_some() && !database.is_alone() && overdue <= 3;
        if !is_due
            || yields
            || !database.is_ready()
            || !database.wait_archived(database.applied(), CATCH_UP_TIMEOUT)
        {
            continue;
        }
        drop(claim_and_attempt(shared, proof, version.as_ref()));
    }
}

/// Fetches the last result, and runs a test if `is_needed` still holds then. For an archive without other nodes.
pub(super) fn run_once(shared: &ServiceState, is_needed: impl Fn() -> bool) -> Result<(), Error> {
    let (proof, version) = shared.archive.proof_and_version()?;
    let head = shared.archive.head()?.map(|(head, _)| head);
    if head.as_ref().is_none_or(|head| head.process != shared.started) {
        return Err(Error::Fenced);
    }
    let proof = proof.valid_for(head.as_ref());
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
    let (head, _) = shared.archive.head()?.ok_or(Error::Empty)?;
    let (scope, began) = (Some(scope_of(&head)), Some(Timestamp::now()));
    let proof = Proof { scope, began, ..proof.valid_for(Some(&head)) };
    shared.archive.swap(PROOF, version, &proof)?;
    attempt(shared, proof);
    Ok(())
}

fn attempt(shared: &ServiceState, mut proof: Proof) {
    let (archive, scratch) = (&shared.archive, &shared.settings.scratch);
    proof.wrong_txid = None;
    let directory = temporary::create_test_directory(shared).map_err(Error::file(scratch));
    let result = directory.and_then(|directory| {
        restore_and_compare(shared, &mut proof, &directory.path().join(temporary::RESTORED_NAME))
    });
    // A shutdown may have removed the temporary files.
    if !shared.pause(Duration::ZERO)
        || (result.is_err() && shared.is_closing.load(Ordering::Relaxed))
    {
        return;
    }
    match &result {
        Ok(()) => tracing::info!(
            component = "archive",
            "restore test passed: tx{} of {archive}",
            proof.txid
        ),
        Err(error) => {
            tracing::warn!(component = "archive", "restore test of {archive} failed: {error}");
        }
    }
    (proof.ended, proof.error) =
        (Some(Timestamp::now()), result.err().map(|error| error.to_string()));
    while archive.store.put(PROOF, json(&proof)).is_err() && shared.pause(super::BACKOFF.1) {}
    lock(&shared.status).proof = proof;
}

fn restore_and_compare(shared: &ServiceState, proof: &mut Proof, file: &Path) -> Result<(), Error> {
    let _removed = rq_storage::Disposable(file.to_owned());
    let database = &shared.database;
    let mut moments = database.track(true)?;
    moments()?;
    let time = Timestamp::now();
    let mut catalog = catch_up(shared)?;
    let mut moment = moments()?;
    let (free, live) = (moment.free_pages()?, std::sync::Arc::clone(&moment.sums));
    let unchanged =
        (1..=live.page_count()).filter(|page| !free.contains(*page) && !moment.was_written(*page));
    let unchanged: PageSet = unchanged.filter(|_| moment.is_comparable).collect();
    drop((moment, moments));

    catalog.remember(&proof.damaged);
    let restored = catalog.plan(At::Latest).and_then(|plan| {
        let point = plan.point;
        catalog.check_keys(&plan)?;
        database.admit_copy(point.database_bytes)?;
        let compared =
            catalog.restore(point.txid, file, Pace::Gentle, &mut drop).and_then(|sums| {
                match unchanged.iter().find(|page| sums.get(*page) != live.get(*page)) {
                    Some(page) => Err(Error::Differs(format!(
                        "page {page} of {point} differs from the database"
                    ))),
                    None => Ok(point),
                }
            });
        proof.wrong_txid = matches!(compared, Err(Error::Differs(_))).then_some(point.txid);
        compared
    });
    proof.damaged = catalog.damaged.clone();
    let point = restored?;
    rq_sqlite::check_file(file).map_err(|error| Error::Database(format!("{point}: {error}")))?;
    (proof.txid, proof.time) = (point.txid, Some(time));
    catalog.verify(Depth::Sample, &mut drop)?;
    proof.damaged.append(&mut catalog.damaged);
    Ok(())
}

/// Waits for the archive to catch up with the database, lists it, then waits for the database to catch up with that listing.
fn catch_up(shared: &ServiceState) -> Result<Catalog, Error> {
    let database = &shared.database;
    if !database.wait_archived(database.applied(), CATCH_UP_TIMEOUT) {
        return Err(Error::Database(
            "the archive lags more than a minute behind the database".to_owned(),
        ));
    }
    let (catalog, began) = (shared.archive.catalog()?, Instant::now());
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
