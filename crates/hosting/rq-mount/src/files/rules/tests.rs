//! Tests of what the model leaves out: deadlines, messages, and the threads and children of one process.

use std::time::Duration;

use super::{
    Access, BUSY, CacheTask, Effect, Event, FileKind, LockRequest, Policy, Request, Rules, Verdict,
    Warning,
    locks::{
        CHECKPOINTER, FILE_READERS,
        LockKind::{self, Exclusive, Shared, Unlock},
        WAL_READERS, WRITER, mask,
    },
};
use crate::channel::AgentResponse;

/// The IDs of the processes, which are also their handles.
const AGENT: u32 = 1;
const APPLICATION: u32 = 2;
const OTHER: u32 = 3;
const MARK: u16 = FILE_READERS << 1;

struct Fixture(Rules);

impl Fixture {
    /// A mount with a lease of one second and a commit in its WAL, where the application reads.
    fn new() -> Self {
        let mut this = Self(Rules::new(Policy { page_size: 512, ..Policy::default() }));
        for process in [AGENT, APPLICATION, OTHER] {
            assert_eq!(this.open(process, Access::ReadWrite), Verdict::Grant);
        }
        this.hold(AGENT, WRITER, Exclusive);
        assert_eq!(this.commit(AGENT), Verdict::Grant);
        this.hold(AGENT, WRITER, Unlock);
        this.observe(Event::Lease(Duration::from_secs(1)));
        this.hold(APPLICATION, FILE_READERS, Shared);
        this
    }

    fn writing() -> Self {
        let mut this = Self::new();
        let transaction = ticket(this.lock(APPLICATION, WRITER, Exclusive));
        this.observe(Event::Agent(AgentResponse::Begin { transaction, is_granted: true }));
        this
    }

    fn request(&mut self, process: u32, request: Request<'_>) -> Verdict {
        self.0.request(self.0.now, process.into(), request)
    }

    fn observe(&mut self, event: Event) {
        self.0.observe(self.0.now, event);
    }

    fn wait(&mut self, seconds: u64) {
        self.0.observe(self.0.now + Duration::from_secs(seconds), Event::Tick);
    }

    fn open(&mut self, process: u32, access: Access) -> Verdict {
        self.request(
            process,
            Request::Open { file: FileKind::Database, access, process, is_agent: process == AGENT },
        )
    }

    fn lock(&mut self, process: u32, bytes: u16, kind: LockKind) -> Verdict {
        self.request(
            process,
            Request::LockIndex(LockRequest { owner: 0, bytes, kind, process, thread: process }),
        )
    }

    #[track_caller]
    fn hold(&mut self, process: u32, bytes: u16, kind: LockKind) {
        assert_eq!(self.lock(process, bytes, kind), Verdict::Grant);
    }

    fn commit(&mut self, process: u32) -> Verdict {
        match self.request(process, Request::WriteWal { offset: 32, data: &[1; 536] }) {
            Verdict::Grant => self.request(process, Request::FinishWalWrite(Ok(()))),
            refusal => refusal,
        }
    }

    #[track_caller]
    fn assert_effect(&self, effect: Effect) {
        assert!(self.0.effects.contains(&effect), "no {effect:?} in {:?}", self.0.effects);
    }
}

#[track_caller]
fn ticket(verdict: Verdict) -> u64 {
    let Verdict::Defer(ticket) = verdict else { panic!("{verdict:?} is not deferred") };
    ticket
}

#[test]
fn every_deferred_request_has_a_deadline() {
    let mut mount = Fixture::new();
    let begin = ticket(mount.lock(APPLICATION, WRITER, Exclusive));
    let checkpoint = ticket(mount.lock(OTHER, CHECKPOINTER, Exclusive));
    let open = ticket(mount.open(4, Access::Read));
    mount.wait(13);
    for (ticket, verdict) in [(begin, BUSY), (checkpoint, BUSY), (open, Verdict::Grant)] {
        mount.assert_effect(Effect::Resume(ticket, verdict));
    }
    assert_eq!(mount.request(4, Request::Close), Verdict::Grant);
    mount.assert_effect(Effect::Warn(Warning::IncompleteCopy));
}

#[test]
fn a_wait_ends_when_its_process_obstructs_the_agent() {
    for bytes in [WRITER, CHECKPOINTER] {
        let mut mount = Fixture::new();
        mount.hold(APPLICATION, MARK, Exclusive);
        let wait = ticket(mount.lock(APPLICATION, bytes, Exclusive));
        assert_eq!(mount.lock(AGENT, MARK, Shared), BUSY);
        mount.assert_effect(Effect::Resume(wait, BUSY));
    }
}

#[test]
fn a_stop_waits_until_the_application_has_finished_an_accepted_commit() {
    for finishes in [true, false] {
        let mut mount = Fixture::writing();
        let transaction = ticket(mount.commit(APPLICATION));
        mount.observe(Event::Stopping);
        mount.observe(Event::Agent(AgentResponse::Commit { transaction, errno: None }));
        if finishes {
            mount.hold(APPLICATION, WRITER, Unlock);
        }
        assert_eq!(mount.0.has_unfinished_commit(), !finishes);
        mount.observe(Event::Stopped);
        let is_report =
            |effect: &Effect| matches!(effect, Effect::Warn(Warning::UnknownOutcome { .. }));
        assert_eq!(mount.0.effects.iter().any(is_report), !finishes);
    }
}

#[test]
fn a_commit_that_the_agent_did_not_decide_is_logged_as_unknown() {
    let exits: [fn(&mut Fixture); 6] = [
        |mount| mount.wait(151),
        |mount| mount.observe(Event::Epoch(0)),
        |mount| mount.observe(Event::AgentStarted),
        |mount| mount.observe(Event::Stopped),
        |mount| mount.hold(APPLICATION, WRITER, Unlock),
        |mount| assert_eq!(mount.request(APPLICATION, Request::Close), Verdict::Grant),
    ];
    for exit in exits {
        let mut mount = Fixture::writing();
        let transaction = ticket(mount.commit(APPLICATION));
        mount.observe(Event::Agent(AgentResponse::Begin { transaction, is_granted: true }));
        mount.observe(Event::Stopping);
        assert!(mount.0.is_committing());
        exit(&mut mount);
        mount.observe(Event::Agent(AgentResponse::Commit { transaction, errno: None }));
        mount.assert_effect(Effect::Resume(transaction, Verdict::Refuse(libc::EIO)));
        let effects = &mount.0.effects;
        assert!(
            effects.iter().any(|it| matches!(it, Effect::Warn(Warning::UnknownOutcome { .. })))
        );
        assert!(!effects.iter().any(|it| matches!(it, Effect::Acknowledge(..))));
    }
}

#[test]
fn a_writer_changes_its_read_lock_behind_the_barrier() {
    let mut mount = Fixture::writing();
    mount.hold(APPLICATION, FILE_READERS, Unlock);
    mount.wait(20);
    assert_eq!(mount.0.next_cache_task(), Some(CacheTask::SetBarrier(true)));
    assert_eq!(mount.lock(APPLICATION, WAL_READERS, Exclusive), BUSY);
    assert_eq!(mount.lock(OTHER, MARK, Shared), BUSY);
    mount.hold(APPLICATION, MARK, Shared);
    ticket(mount.commit(APPLICATION));
}

#[test]
fn a_writer_that_misses_its_read_lock_cannot_commit() {
    let mut mount = Fixture::writing();
    mount.hold(APPLICATION, FILE_READERS, Unlock);
    assert_eq!(mount.commit(APPLICATION), Verdict::Refuse(libc::EIO));

    // Here another connection of the process keeps its read lock.
    let mut mount = Fixture::writing();
    mount.hold(OTHER, MARK, Exclusive);
    for _ in 0..10 {
        assert_eq!(mount.lock(APPLICATION, MARK, Shared), BUSY);
        mount.wait(1);
    }
    assert_eq!(mount.commit(APPLICATION), Verdict::Refuse(libc::EIO));
}

#[test]
fn another_thread_writes_during_a_passive_checkpoint() {
    let mut mount = Fixture::new();
    let wait = ticket(mount.lock(APPLICATION, CHECKPOINTER, Exclusive));
    mount.observe(Event::Agent(AgentResponse::Checkpointed { ticket: wait, is_complete: false }));
    let lock =
        LockRequest { owner: 0, bytes: WRITER, kind: Exclusive, process: APPLICATION, thread: 9 };
    let transaction = ticket(mount.request(APPLICATION, Request::LockIndex(lock)));
    mount.observe(Event::Agent(AgentResponse::Begin { transaction, is_granted: true }));
    mount.assert_effect(Effect::Resume(transaction, Verdict::Grant));
}

#[test]
fn the_two_limits_of_waiting_are_logged() {
    let mut mount = Fixture::writing();
    ticket(mount.commit(APPLICATION));
    mount.wait(6);
    mount.assert_effect(Effect::Warn(Warning::SlowCommit));
    mount.assert_effect(Effect::Warn(Warning::Stalled));
}

#[test]
fn a_connection_that_opens_during_a_slow_commit_is_not_reported() {
    let mut mount = Fixture::writing();
    ticket(mount.commit(APPLICATION));
    let lock = Request::LockDatabase { owner: 1, kind: Shared, lacks_companions: false };
    assert_eq!(mount.request(OTHER, lock), Verdict::Grant);
    mount.wait(10);
    assert!(
        !mount.0.effects.iter().any(|it| matches!(it, Effect::Warn(Warning::MissingCompanions(_))))
    );
}

#[test]
fn a_checkpoint_that_makes_progress_is_awaited() {
    let mut mount = Fixture::new();
    let wait = ticket(mount.lock(OTHER, CHECKPOINTER, Exclusive));
    for _ in 0..10 {
        mount.wait(3);
        assert_eq!(
            mount.request(AGENT, Request::WriteDatabase { is_mapped: false }),
            Verdict::Grant
        );
    }
    mount.observe(Event::Agent(AgentResponse::Checkpointed { ticket: wait, is_complete: true }));
    mount.assert_effect(Effect::Resume(wait, Verdict::Grant));
}

/// Any program can lock any range, in any phase of a transaction.
#[test]
fn no_pair_of_lock_requests_breaks_an_assertion() {
    let ranges =
        [(0, 0), (120, 120), (121, 121), (120, 121), (123, 123), (124, 127), (0, u64::MAX)];
    let requests =
        ranges.map(|(start, end)| [Shared, Exclusive, Unlock].map(|kind| (mask(start, end), kind)));
    let requests = requests.as_flattened();
    let mut beginning = Fixture::new();
    ticket(beginning.lock(APPLICATION, WRITER, Exclusive));
    let mut committing = Fixture::writing();
    ticket(committing.commit(APPLICATION));
    for start in [Fixture::new(), beginning, Fixture::writing(), committing] {
        for pair in
            requests.iter().flat_map(|first| requests.iter().map(|second| [*first, *second]))
        {
            let mut mount = Fixture(start.0.clone());
            let verdicts = pair.map(|(bytes, kind)| mount.lock(APPLICATION, bytes, kind));
            mount.observe(Event::Agent(AgentResponse::Checkpointed {
                ticket: mount.0.last_ticket,
                is_complete: true,
            }));
            mount.observe(Event::Agent(AgentResponse::Begin { transaction: 1, is_granted: true }));
            mount.hold(APPLICATION, u16::MAX, Unlock);
            assert!(mount.0.transaction.is_none(), "{pair:?}: {verdicts:?}");
            mount.hold(AGENT, WRITER, Exclusive);
        }
    }
}
