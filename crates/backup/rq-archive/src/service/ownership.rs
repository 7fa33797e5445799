//! Runs the [rules of ownership](crate::ownership) for a node, and publishes its standing.

use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use rq_blob::Version;
use rq_sync::lock;

use super::{
    BACKOFF, POLL_INTERVAL, ServiceState, copies,
    local_files::LocalFile,
    notices,
    status::{ClaimState, Notice},
};
use crate::{
    Error, Head,
    ownership::{
        poller::{Poller, differ},
        rules::{
            Contender, Member, Office, Participant, Refusal, Role, Signs, Standing, StoredClaim,
        },
    },
};

/// The longest time between two steps of a node whose cluster does not own the archive.
pub(super) const CONTENDER_INTERVAL: Duration = Duration::from_secs(1);
/// An idle owner reads the head once in this many intervals.
const HEAD_INTERVALS: u32 = 7;
/// A failure is reported once this many polls in a row have failed.
const FAILURES_TO_REPORT: u32 = 2;

/// The result of the last step, and the head for which it holds.
#[derive(Clone)]
pub(super) struct Verdict {
    pub(super) standing: Standing,
    pub(super) head: Head,
    pub(super) version: Version,
}

/// The state of the thread.
struct OwnershipThread<'a> {
    shared: &'a ServiceState,
    poller: Poller,
    /// Whether the last step has found this cluster to be the uncontested owner.
    is_owner: bool,
    failures: u32,
}

/// Answers challenges, or makes them, until the service closes.
pub(super) fn run(shared: &ServiceState) {
    let mut poller = new_poller(shared);
    let has_writer_run = lock(&shared.suspicion).as_ref().is_some_and(|it| it.has_run);
    let record = LocalFile::Refusal.read(&*shared.database);
    let record = record.or_else(|| has_writer_run.then_some(Refusal::Answered { host: None }));
    LocalFile::Refusal.write(&*shared.database, record.as_ref());
    poller.participant = Participant::new(record);

    let mut thread = OwnershipThread { shared, poller, is_owner: false, failures: 0 };
    let mut next_poll = Instant::now();
    while shared.pause(4 * POLL_INTERVAL) {
        let is_rebuilding = shared.is_rebuilding.load(Ordering::Relaxed) && shared.database.leads();
        thread.poller.author.cluster = cluster(shared);
        if !is_rebuilding && thread.poller.author.cluster.is_none() {
            continue;
        }

        let is_wanted = shared.wants_verdict.swap(false, Ordering::Relaxed);
        let is_idle_owner = thread.is_owner && !is_rebuilding && !is_wanted;
        if !is_wanted && Instant::now() < next_poll {
            continue;
        }
        if is_idle_owner && office(shared, None) == Office::Silent {
            lock(&shared.status).ownership = None;
            continue;
        }

        let began = Instant::now();
        let result = thread.poll(is_rebuilding, is_idle_owner);
        next_poll = began + thread.conclude(result);
    }
}

fn new_poller(shared: &ServiceState) -> Poller {
    Poller::new(&shared.unobserved_archive, shared.started, shared.settings.poll_interval)
}

/// This process's cluster, as the head would name it; `None` before the cluster has formed.
fn cluster(shared: &ServiceState) -> Option<String> {
    let owner = shared.database.owner();
    owner.strip_prefix("cluster ").is_some_and(|id| !id.is_empty()).then_some(owner)
}

fn office(shared: &ServiceState, head: Option<&Head>) -> Office {
    let database = &shared.database;
    match database.leadership() {
        Some(own) if head.is_some_and(|head| own.term < head.term) => Office::Silent,
        Some(_) => Office::Leader,
        None if !database.is_ready() && database.is_voter() => Office::LeaderlessVoter,
        None => Office::Silent,
    }
}

/// Gathers what the rules need to know about a node with data.
fn member(shared: &ServiceState, head: Option<&Head>) -> Result<Member, Error> {
    let archive = &shared.unobserved_archive;
    let database = &shared.database;
    let mut member = Member {
        office: office(shared, head),
        may_be_copy: false,
        needs_archive: false,
        stored_claim: None,
    };

    if let Some(head) = head.filter(|head| head.owner == database.owner()) {
        member.may_be_copy = copies::is_suspected(shared, head);
        if member.may_be_copy
            && let Some(leadership) = database.leadership()
        {
            copies::record_suspicion(shared, archive, head, &leadership)?;
        }
    } else if let Some(claim) = archive.claim_of(&database.owner())? {
        let activity = head.map(|head| archive.activity_at(head)).transpose()?;
        let is_intact = activity == claim.activity;
        member.stored_claim =
            Some(if is_intact { StoredClaim::Intact } else { StoredClaim::Overtaken });
    } else {
        member.needs_archive = head.is_some_and(|head| database.needs_archive(head.cluster()));
    }
    Ok(member)
}

impl OwnershipThread<'_> {
    /// The interval that contenders expect of this cluster.
    fn interval(&self) -> Duration {
        let own = self.shared.settings.poll_interval;
        match self.poller.head.as_ref().map(|(head, _)| head.tenure().signs) {
            Some(Signs::Answers(recorded)) => own.min(recorded),
            _ => own,
        }
    }

    /// Makes a step, unless an idle owner finds the note unchanged.
    fn poll(&mut self, is_rebuilding: bool, is_idle_owner: bool) -> Result<(), Error> {
        let shared = self.shared;
        let is_head_fresh = self.poller.stepped.elapsed() < self.interval() * HEAD_INTERVALS;
        if is_idle_owner && is_head_fresh && !self.poller.needs_step()? {
            return Ok(());
        }

        // The check also finds out how to make conditional writes to this store.
        if is_rebuilding && !shared.is_store_checked.load(Ordering::Relaxed) {
            shared.check_store()?;
        }

        let was_writing = lock(&shared.status).writing;
        let former_record = self.poller.participant.record.clone();
        let mut may_be_copy = false;
        let result = self.poller.step(|head| match is_rebuilding {
            true => Ok(Role::Rebuild),
            false => {
                member(shared, head).inspect(|it| may_be_copy = it.may_be_copy).map(Role::Member)
            }
        });
        let record = self.poller.participant.record.as_ref();
        if record != former_record.as_ref() {
            LocalFile::Refusal.write(&*shared.database, record);
        }
        let standing = result?;

        // An idle writer would not notice otherwise. It claims the archive again, or reports the new owner.
        let head = self.poller.head.as_ref().map(|(head, _)| head);
        let is_named = head.is_some_and(|head| head.owner == shared.database.owner());
        self.is_owner = is_named && !may_be_copy && standing == Standing::Uncontested;
        if was_writing && !is_rebuilding && head.is_some() && !self.is_owner {
            shared.is_taken.store(true, Ordering::Relaxed);
        }
        self.publish(standing);
        Ok(())
    }

    /// Shows the standing in the status, and to the threads that wait for it.
    fn publish(&self, standing: Standing) {
        let shared = self.shared;
        let head = self.poller.head.clone();
        let owner = head.as_ref().map_or("another program", |(head, _)| &head.owner);
        let notice = notices::of_standing(&shared.archive, owner, &standing);
        let refusal = notice.as_ref().filter(|_| standing.refuses_writes()).map(Notice::to_string);
        shared.database.refuse_writes(refusal.as_deref());

        lock(&shared.status).claim = match &standing {
            Standing::Uncontested | Standing::Granted => None,
            Standing::Waiting(Contender::Rebuild | Contender::Copy, _)
            | Standing::Refused(Contender::Copy, _) => Some(ClaimState::Pending),
            _ => Some(ClaimState::Refused),
        };
        let rival = self.poller.rival.as_deref().filter(|_| self.is_owner);
        self.show(notice.or_else(|| Some(notices::of_mark(&shared.archive, rival?))));

        *lock(&shared.verdict) = head.map(|(head, version)| Verdict { standing, head, version });
        shared.changed.notify();
    }

    fn show(&self, notice: Option<Notice>) {
        let mut status = lock(&self.shared.status);
        if notice != status.ownership
            && let Some(new) = &notice
        {
            tracing::warn!(component = "archive", "{new}");
        }
        status.ownership = notice;
    }

    fn show_failure(&self, error: &Error) {
        // The recorder reports an outage of the store, unless it waits for this thread.
        let is_awaited = lock(&self.shared.suspicion).is_some();
        let is_reported = !is_awaited && lock(&self.shared.status).error.is_some();
        let notice = (!is_reported).then(|| notices::of_failure(self.is_owner, error));

        // The text of an error may differ each time, so only the first is logged.
        if self.failures == FAILURES_TO_REPORT {
            self.show(notice);
        } else {
            lock(&self.shared.status).ownership = notice;
        }
    }

    /// Reports a lasting failure, and returns the time until the next poll.
    fn conclude(&mut self, result: Result<(), Error>) -> Duration {
        let interval = self.interval();
        match result {
            Ok(()) => self.failures = 0,
            // Another process has written the note first, so it must be read again.
            Err(Error::Fenced) => return Duration::ZERO,
            Err(error) => {
                *lock(&self.shared.verdict) = None;
                self.failures += 1;
                if self.failures >= FAILURES_TO_REPORT {
                    self.show_failure(&error);
                }
            }
        }
        if self.is_owner { interval } else { CONTENDER_INTERVAL.min(interval / 2) }
    }
}

/// Checks that a contender has been granted the archive at this version of the head.
pub(super) fn require_grant(shared: &ServiceState, version: Option<&Version>) -> Result<(), Error> {
    let standing = || {
        let verdict = lock(&shared.verdict);
        let verdict =
            verdict.as_ref().filter(|verdict| !differ(Some(&verdict.version), version))?;
        (verdict.standing != Standing::Uncontested).then(|| verdict.standing.clone())
    };
    if standing().is_none() {
        shared.wants_verdict.store(true, Ordering::Relaxed);
        shared.changed.wait_until(BACKOFF.1, || standing().is_some());
    }
    if standing() == Some(Standing::Granted) {
        return Ok(());
    }

    let notice = lock(&shared.status).ownership.as_ref().map(Notice::to_string);
    Err(Error::ClaimPending(notice.unwrap_or_else(|| {
        "it is not known yet whether the process that last wrote the archive still runs".to_owned()
    })))
}

/// Tells a successor that it need not wait. Returns false if that has failed until the `deadline`.
pub(super) fn announce_stop(shared: &ServiceState, deadline: Instant) -> bool {
    let mut poller = new_poller(shared);
    poller.author.cluster = cluster(shared);
    while let Err(error) = poller.step(|_| Ok(Role::Stopping)) {
        if Instant::now() >= deadline {
            tracing::debug!(component = "archive", "cannot announce the stop: {error}");
            return false;
        }
        shared.pause(POLL_INTERVAL);
    }
    true
}
