//! Everything around the rules: the files, the kernel's cache, the WAL index, the agent, the cluster and the faults.

use std::{collections::VecDeque, ops::Range, time::Duration};

use super::{
    connection::{Connection, Job, Locals, MARKS},
    dead_server::{DeadServer, Sealing},
};
use crate::{
    channel::{AgentResponse, CommitFrame, FileEvent},
    files::rules::{
        Access, CacheTask, Effect, Event, FRAME_HEADER_BYTES, FileKind, LockRequest, Policy,
        Request, Rule, Rules, Verdict,
        locks::{Holder, LockKind},
    },
};

pub(super) const PAGES: usize = 3;
pub(super) const FRAME_BYTES: usize = FRAME_HEADER_BYTES + 512;
pub(super) const UNUSED_MARK: usize = usize::MAX;
/// The IDs of the processes, which are also their handles. The applications are 1 and 2.
pub(super) const AGENT: usize = 0;
const FOREIGN_WRITER: usize = 3;
const LEASE: Duration = Duration::from_secs(1);

/// The version number in each page.
pub(super) type Pages = [u8; PAGES];

/// The header of the WAL index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Header {
    pub(super) commits: u8,
    pub(super) frames: usize,
    pub(super) salt: u8,
}

/// What the last committing transaction has read.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Submission {
    pub(super) read: Pages,
    /// Whether the kernel had yet to report a write that it showed: the documented window.
    pub(super) is_exempt: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    StaleReadCommitted,
    /// A transaction began after the lease of a dead file server had ended, and read pages.
    ReadWithoutLease,
    PartialCommit,
    /// An application that does not write keeps the agent from writing.
    AgentBlocked,
    /// In the end a request still waits, or the mount differs from the cluster.
    Unsettled,
}

/// Something that happens once, at any moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Incident {
    /// Another host changes this page.
    RemoteCommit(usize),
    IdleCheckpoint,
    Overwrite,
    LeaseLoss,
    /// Every deadline passes.
    Timeout,
    Kill(usize),
    KillServer(Sealing),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Step(usize),
    AgentReceives,
    AgentReconciles,
    ServerReceives,
    Timer,
    KernelReportsWrite,
    Renewal,
    Seal,
    Incident(Incident),
}

/// The agent's main loop.
#[derive(Clone, Debug, Default, Hash)]
struct Agent {
    events: VecDeque<FileEvent>,
    decisions: VecDeque<AgentResponse>,
    waiting: Option<u64>,
    is_admitted: bool,
    checkpoint: Option<u64>,
    reset: Option<u64>,
}

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct World {
    rules: Rules,
    now: Duration,
    is_timer_due: bool,
    cluster: Pages,
    database: Pages,
    pub(super) kernel: Pages,
    /// Whether a write that only the kernel's cache has is a mapped one.
    pub(super) unreported_write: Option<bool>,
    /// The page number and the version in each frame.
    pub(super) wal: Vec<(usize, u8)>,
    pub(super) header: Header,
    pub(super) has_barrier: bool,
    pub(super) backfill: usize,
    pub(super) marks: [usize; MARKS + 1],
    pub(super) connections: [Connection; 3],
    jobs: [&'static [Job]; 3],
    incidents: Vec<Incident>,
    agent: Agent,
    pub(super) dead_server: Option<DeadServer>,
    pub(super) submission: Option<Submission>,
    pub(super) commits: usize,
    pub(super) violation: Option<Violation>,
}

impl World {
    /// An idle mount, whose WAL has four checkpointed frames.
    pub(super) fn new(
        jobs: [&'static [Job]; 2],
        incidents: &[Incident],
        removed_rule: Option<Rule>,
    ) -> Self {
        let mut world = Self {
            rules: Rules {
                removed_rule,
                ..Rules::new(Policy { page_size: 512, ..Policy::default() })
            },
            cluster: [1; PAGES],
            database: [1; PAGES],
            kernel: [1; PAGES],
            wal: vec![(0, 1); 4],
            header: Header { frames: 4, ..Header::default() },
            backfill: 4,
            marks: [0, 4, UNUSED_MARK],
            connections: [0, 1, 2].map(Connection::new),
            jobs: [&[], jobs[0], jobs[1]],
            incidents: incidents.to_vec(),
            ..Self::default()
        };
        for (id, process) in (AGENT..=FOREIGN_WRITER).zip(0..) {
            let open = Request::Open {
                file: FileKind::Index,
                access: Access::ReadWrite,
                process,
                is_agent: id == AGENT,
            };
            assert_eq!(world.request(id, open), Verdict::Grant);
        }
        world.perform(Action::Renewal);
        world.perform(Action::Timer);
        world
    }

    pub(super) fn actions(&self) -> Vec<Action> {
        let agent = &self.agent;
        let is_idle = self.connections[AGENT].task.is_none();
        let is_behind = self.stored() != self.cluster;
        let has_work = is_behind || agent.reset.is_some() || agent.waiting.is_some();
        let steps = self.connections.iter().map(|it| {
            (
                Action::Step(it.id),
                !it.is_waiting() && (it.task.is_some() || !self.jobs[it.id].is_empty()),
            )
        });
        if self.dead_server.is_some() {
            return steps
                .chain([(Action::Seal, self.can_seal())])
                .filter_map(|(action, is_enabled)| is_enabled.then_some(action))
                .collect();
        }
        let incidents = self.incidents.iter().map(|&incident| {
            let is_possible = match incident {
                Incident::IdleCheckpoint => is_idle,
                Incident::Overwrite => self.unreported_write.is_none(),
                Incident::Kill(id) => !self.connections[id].is_waiting(),
                _ => true,
            };
            (Action::Incident(incident), is_possible)
        });
        let others = [
            (Action::AgentReceives, is_idle && !agent.events.is_empty()),
            (Action::AgentReconciles, is_idle && has_work && !agent.is_admitted),
            (Action::ServerReceives, !agent.decisions.is_empty()),
            (Action::Timer, self.is_timer_due),
            (Action::KernelReportsWrite, self.unreported_write.is_some()),
            (Action::Renewal, !is_behind && !self.rules.has_lease()),
        ];
        steps
            .chain(others)
            .chain(incidents)
            .filter_map(|(action, is_enabled)| is_enabled.then_some(action))
            .collect()
    }

    pub(super) fn perform(&mut self, action: Action) {
        match action {
            Action::Step(id) => self.step(id),
            Action::AgentReceives => self.receive_event(),
            Action::AgentReconciles
                if self.agent.reset.is_some() || self.stored() != self.cluster =>
            {
                self.connections[AGENT].start(Job::Apply(self.cluster));
            }
            Action::AgentReconciles => {
                let transaction = self.agent.waiting.take().unwrap();
                self.agent.is_admitted = true;
                self.agent
                    .decisions
                    .push_back(AgentResponse::Begin { transaction, is_granted: true });
            }
            Action::ServerReceives => {
                self.rules
                    .observe(self.now, Event::Agent(self.agent.decisions.pop_front().unwrap()));
            }
            Action::Timer => match self.rules.next_cache_task() {
                Some(CacheTask::SetBarrier(is_set)) => self.has_barrier = is_set,
                Some(CacheTask::Invalidate(overwrite)) => {
                    self.kernel = self.database;
                    self.rules.observe(self.now, Event::Invalidated(overwrite));
                }
                None => self.is_timer_due = false,
            },
            Action::KernelReportsWrite => {
                let is_mapped = self.unreported_write.take().unwrap();
                assert_ne!(
                    self.request(FOREIGN_WRITER, Request::WriteDatabase { is_mapped }),
                    Verdict::Grant
                );
                // Even dropping the pages at once does not replace the rule.
                if !self.rules.enforces(Rule::NoForeignPages) {
                    self.kernel = self.database;
                }
            }
            Action::Renewal => self.rules.observe(self.now, Event::Lease(self.now + LEASE)),
            Action::Seal => self.seal(),
            Action::Incident(incident) => self.suffer(incident),
        }
        for effect in self.rules.take_effects() {
            match effect {
                Effect::Resume(ticket, verdict) => self.resume(ticket, verdict),
                Effect::Acknowledge(ticket, _) => self.resume(ticket, Verdict::Grant),
                Effect::Notify(event) => self.agent.events.push_back(event),
                Effect::WakeTimer => self.is_timer_due = true,
                Effect::Warn(_) => {}
            }
        }
    }

    /// Whether nothing waits, and a new reader would see the cluster's pages.
    pub(super) fn is_settled(&self) -> bool {
        let is_idle = self.connections.iter().all(|connection| connection.task.is_none());
        if self.dead_server.is_some() {
            return is_idle;
        }
        is_idle
            && self.rules.kernel_cache.is_clean()
            && self.overlay(self.kernel, self.backfill..self.header.frames) == self.cluster
    }

    fn resume(&mut self, ticket: u64, verdict: Verdict) {
        let waiter =
            self.connections.iter_mut().find(|it| it.deferred == Some(Verdict::Defer(ticket)));
        waiter.expect("a deferred request is resumed once").deferred = Some(verdict);
    }

    fn step(&mut self, id: usize) {
        let mut connection = self.connections[id];
        if connection.task.is_none() {
            connection.start(*self.jobs[id].split_off_first().unwrap());
        }
        connection.advance(self);
        if id == AGENT {
            self.repeat_seal();
        }
        if connection.task.is_none() {
            let Locals { has_committed, .. } = std::mem::take(&mut connection.locals);
            let is_complete = self.backfill >= self.header.frames;
            if let Some(ticket) = self.agent.checkpoint.take_if(|_| id == AGENT) {
                self.agent.decisions.push_back(AgentResponse::Checkpointed { ticket, is_complete });
            }
            let reset = self.agent.reset.take_if(|_| id == AGENT && has_committed);
            self.agent.decisions.extend(reset.map(AgentResponse::CachesReset));
        }
        self.connections[id] = connection;
    }

    fn receive_event(&mut self) {
        match self.agent.events.pop_front().unwrap() {
            FileEvent::Begin(id) => self.agent.waiting = Some(id),
            FileEvent::Commit(frame) => self.commit(frame),
            FileEvent::End => {
                self.agent.waiting = None;
                self.agent.is_admitted = false;
            }
            FileEvent::Checkpoint(ticket) => {
                self.agent.checkpoint = Some(ticket);
                self.connections[AGENT].start(Job::Checkpoint);
            }
            FileEvent::ResetCaches(overwrite) => self.agent.reset = Some(overwrite),
            FileEvent::Mounted | FileEvent::Recover | FileEvent::Stop => {}
        }
    }

    /// The leader sees only the stored pages, never what the transaction has read.
    fn commit(&mut self, CommitFrame { transaction, frame, .. }: CommitFrame) {
        let Submission { read, is_exempt } = self.submission.take().unwrap();
        let end = frame as usize;
        let is_accepted = self.stored() == self.cluster && end <= self.wal.len();
        if is_accepted {
            let pages = self.overlay(self.cluster, self.header.frames..end);
            if read != self.cluster && !is_exempt {
                self.violation = Some(Violation::StaleReadCommitted);
            } else if pages != [self.cluster[0], read[1] + 1, read[2] + 1] {
                self.violation = Some(Violation::PartialCommit);
            }
            self.cluster = pages;
            self.commits += 1;
        }
        self.agent.decisions.push_back(AgentResponse::Commit {
            transaction,
            errno: (!is_accepted).then_some(libc::EIO),
        });
    }

    fn suffer(&mut self, incident: Incident) {
        self.incidents.remove(self.incidents.iter().position(|it| *it == incident).unwrap());
        match incident {
            Incident::RemoteCommit(page) => self.cluster[page] += 10,
            Incident::IdleCheckpoint => self.connections[AGENT].start(Job::Checkpoint),
            // No transaction of an application writes this page, so no checksum would reveal the stale read.
            Incident::Overwrite => {
                self.kernel[0] = 0;
                self.unreported_write = Some(false);
            }
            Incident::LeaseLoss | Incident::Timeout => {
                self.now += LEASE * if incident == Incident::Timeout { 1000 } else { 1 };
                self.rules.observe(self.now, Event::Tick);
                self.is_timer_due = true;
            }
            Incident::KillServer(sealing) => {
                self.dead_server =
                    Some(DeadServer { sealing, is_sealed: false, is_lease_over: false });
                for connection in &mut self.connections {
                    if connection.is_waiting() {
                        connection.deferred = Some(Verdict::Refuse(libc::ENOTCONN));
                    }
                }
            }
            Incident::Kill(id) => {
                self.try_lock(id, u16::MAX, LockKind::Unlock);
                self.connections[id] = Connection::new(id);
                if id == AGENT {
                    self.agent = Agent::default();
                    self.rules.observe(self.now, Event::AgentStarted);
                }
            }
        }
    }

    pub(super) fn request(&mut self, id: usize, request: Request<'_>) -> Verdict {
        if self.dead_server.is_some() {
            return Verdict::Refuse(libc::ENOTCONN);
        }
        self.rules.request(self.now, id as u64, request)
    }

    pub(super) fn lock(&mut self, id: usize, bytes: u16, kind: LockKind) -> Verdict {
        // SQLite does not request a shared lock again that its process has failed to release.
        let held = self.rules.locks.of(Holder { handle: id as u64, owner: 0 }).shared;
        if self.dead_server.is_some() && kind == LockKind::Shared && held & bytes == bytes {
            return Verdict::Grant;
        }
        let process = id.try_into().unwrap();
        self.request(
            id,
            Request::LockIndex(LockRequest { owner: 0, bytes, kind, process, thread: process }),
        )
    }

    /// Requests a lock that is never deferred.
    pub(super) fn try_lock(&mut self, id: usize, bytes: u16, kind: LockKind) -> bool {
        let verdict = self.lock(id, bytes, kind);
        assert!(!matches!(verdict, Verdict::Defer(_)));
        verdict == Verdict::Grant
    }

    /// Whether another connection holds one of the bytes, but not for a read transaction.
    pub(super) fn is_briefly_locked(&self, id: usize, bytes: u16) -> bool {
        let holder = Holder { handle: id as u64, owner: 0 };
        self.rules.locks.conflict(holder, bytes, LockKind::Exclusive).is_some()
            && self.connections.iter().all(|it| !it.locals.is_reading || it.ignores_wal())
    }

    /// The committed pages as the agent reads them, from the stored files.
    pub(super) fn stored(&self) -> Pages {
        self.overlay(self.database, 0..self.header.frames)
    }

    pub(super) fn overlay(&self, mut pages: Pages, frames: Range<usize>) -> Pages {
        for &(page, version) in self.wal.get(frames).unwrap_or_default() {
            pages[page] = version;
        }
        pages
    }

    /// Copies the indexed frames before `end` to the database file, for the holder of a checkpoint's locks.
    pub(super) fn copy_frames(&mut self, end: usize, is_mapped: bool) {
        let frames = self.backfill..end.min(self.header.frames);
        self.kernel = self.overlay(self.kernel, frames.clone());
        if is_mapped {
            self.unreported_write = Some(true);
        } else {
            self.database = self.overlay(self.database, frames);
        }
    }
}
