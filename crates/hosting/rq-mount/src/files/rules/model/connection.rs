//! SQLite's WAL protocol, with one step for each lock and each access to shared state.
//!
//! Applications have the checkpoint of SQLite before 3.51.3. Where SQLite would retry a refused lock for seconds, the
//! model gives up at once, which stands for a refusal that outlasts the retries.

use super::dead_server::DeadServer;
use super::world::{
    AGENT, FRAME_BYTES, Header, PAGES, Pages, Submission, UNUSED_MARK, Violation, World,
};
use crate::files::rules::{
    FileKind, Request, Verdict,
    locks::{
        CHECKPOINTER, FILE_READERS,
        LockKind::{Exclusive, Shared, Unlock},
        READERS, WAL_READERS, WRITER,
    },
};

/// The number of read marks, without that of the readers who ignore the WAL.
pub(super) const MARKS: usize = 2;

/// What a connection does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Job {
    Read,
    /// Reads all pages, and changes the last two in one statement that spills between them.
    Write,
    /// The agent writes the first page, and those that differ from these.
    Apply(Pages),
    Checkpoint,
    /// A checkpoint that writes the database file through a mapping.
    MappedCheckpoint,
    Truncate,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Step {
    Read(ReadStep),
    Write(WriteStep),
    Checkpoint(CheckpointStep),
    /// Releases these bytes, and then the others.
    Finish(u16),
}

/// `walTryBeginRead`, and the reading of pages.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum ReadStep {
    Header,
    ChooseMark,
    ClaimMark(usize),
    SetMark(usize),
    Lock,
    Validate,
    Pages,
}

/// `sqlite3WalBeginWriteTransaction`, `walRestartLog` and `walFrames`.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum WriteStep {
    Lock,
    LockForRestart,
    Restart,
    ReleaseReader,
    Frame(usize),
    Publish,
}

/// `sqlite3WalCheckpoint` and `walCheckpoint`.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum CheckpointStep {
    Lock,
    LockWriter,
    Header,
    ClaimMark(usize),
    SetMark(usize),
    LockFile,
    Copy,
    SetBackfill,
    LockForRestart,
    Restart,
}

/// A connection, each in a process of its own.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Connection {
    pub(super) id: usize,
    pub(super) task: Option<(Job, Step)>,
    /// The verdict on a deferred request. The step is repeated once the verdict is final.
    pub(super) deferred: Option<Verdict>,
    header: Option<Header>,
    cache: Option<Pages>,
    pub(super) locals: Locals,
}

/// The variables of one job.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Locals {
    /// The chosen read mark, and its value.
    mark: Option<(usize, usize)>,
    backfill: usize,
    /// How far a checkpoint may copy, or how many frames a transaction has written.
    frames: usize,
    pub(super) is_reading: bool,
    is_writer: bool,
    /// The state of a dead file server when the read began.
    dead_server: Option<DeadServer>,
    pub(super) has_committed: bool,
}

const FINISH: Step = Step::Finish(WRITER);

impl Connection {
    pub(super) fn new(id: usize) -> Self {
        Self { id, ..Self::default() }
    }

    pub(super) fn start(&mut self, job: Job) {
        let step = match job {
            Job::Read | Job::Write | Job::Apply(_) => Step::Read(ReadStep::Header),
            _ => Step::Checkpoint(CheckpointStep::Lock),
        };
        self.task = Some((job, step));
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.deferred, Some(Verdict::Defer(_)))
    }

    pub(super) fn advance(&mut self, world: &mut World) {
        let (job, step) = self.task.unwrap();
        let next = match step {
            Step::Read(step) => Some(self.read(world, job, step)),
            Step::Write(step) => self.write(world, job, step),
            Step::Checkpoint(step) => self.checkpoint(world, job, step),
            Step::Finish(WRITER) if self.locals.is_writer => {
                world.try_lock(self.id, WRITER, Unlock);
                Some(Step::Finish(READERS))
            }
            Step::Finish(_) => {
                world.try_lock(self.id, u16::MAX, Unlock);
                self.task = None;
                return;
            }
        };
        self.task = Some((job, next.unwrap_or(step)));
    }

    /// Whether a request is granted; `None` while it is deferred.
    fn call(&mut self, request: impl FnOnce(usize) -> Verdict) -> Option<bool> {
        let verdict = self.deferred.take().unwrap_or_else(|| request(self.id));
        self.deferred = matches!(verdict, Verdict::Defer(_)).then_some(verdict);
        self.deferred.is_none().then_some(verdict == Verdict::Grant)
    }

    fn load_header(&mut self, world: &World) {
        if self.header.replace(world.header) != Some(world.header) {
            self.cache = None;
        }
    }

    fn read(&mut self, world: &mut World, job: Job, step: ReadStep) -> Step {
        let frames = self.header.unwrap_or_default().frames;
        let Locals { mark, is_writer, .. } = self.locals;
        Step::Read(match step {
            ReadStep::Header if world.has_barrier && self.id != AGENT => return FINISH,
            ReadStep::Header => {
                self.locals.dead_server = world.dead_server;
                self.load_header(world);
                ReadStep::ChooseMark
            }
            ReadStep::ChooseMark => {
                let first = (!is_writer && world.backfill == frames).then_some((0, frames));
                let marks = (1..=MARKS).map(|it| (it, world.marks[it])).filter(|it| it.1 <= frames);
                self.locals.mark = first.or(marks.max_by_key(|it| it.1));
                let is_current = self.locals.mark.is_some_and(|it| it.1 == frames);
                if is_current { ReadStep::Lock } else { ReadStep::ClaimMark(1) }
            }
            ReadStep::ClaimMark(at) if world.try_lock(self.id, FILE_READERS << at, Exclusive) => {
                ReadStep::SetMark(at)
            }
            ReadStep::ClaimMark(MARKS) => ReadStep::Lock,
            ReadStep::ClaimMark(at) => ReadStep::ClaimMark(at + 1),
            ReadStep::SetMark(at) => {
                world.marks[at] = frames;
                self.locals.mark = Some((at, frames));
                world.try_lock(self.id, FILE_READERS << at, Unlock);
                ReadStep::Lock
            }
            ReadStep::Lock
                if mark.is_some_and(|it| world.try_lock(self.id, FILE_READERS << it.0, Shared)) =>
            {
                ReadStep::Validate
            }
            // The statement fails without a rollback, and the application commits what is left of it.
            ReadStep::Lock if is_writer && job == Job::Write => {
                return Step::Write(WriteStep::Frame(PAGES - 1));
            }
            ReadStep::Lock if self.id == AGENT => {
                world.stall_agent();
                return FINISH;
            }
            ReadStep::Lock => return FINISH,
            ReadStep::Validate
                if self.header != Some(world.header)
                    || mark.is_some_and(|(at, value)| at > 0 && world.marks[at] != value) =>
            {
                world.try_lock(self.id, READERS, Unlock);
                if is_writer { ReadStep::ChooseMark } else { ReadStep::Header }
            }
            ReadStep::Validate if is_writer => return first_frame(job),
            ReadStep::Validate if self.id == AGENT => return Step::Write(WriteStep::Lock),
            ReadStep::Validate => {
                self.locals.backfill = if self.ignores_wal() { frames } else { world.backfill };
                self.locals.is_reading = true;
                ReadStep::Pages
            }
            ReadStep::Pages => {
                if self.locals.dead_server.is_some_and(|server| server.is_lease_over) {
                    world.violation = Some(Violation::ReadWithoutLease);
                }
                self.cache.get_or_insert(world.overlay(world.kernel, self.locals.backfill..frames));
                return if job == Job::Read { FINISH } else { Step::Write(WriteStep::Lock) };
            }
        })
    }

    pub(super) fn ignores_wal(&self) -> bool {
        matches!(self.locals.mark, Some((0, _)))
    }

    fn write(&mut self, world: &mut World, job: Job, step: WriteStep) -> Option<Step> {
        Some(Step::Write(match step {
            WriteStep::Lock => {
                self.locals.is_writer = self.call(|id| world.lock(id, WRITER, Exclusive))?;
                if !self.locals.is_writer || self.header != Some(world.header) {
                    return Some(FINISH);
                }
                if !self.ignores_wal() {
                    return Some(first_frame(job));
                }
                WriteStep::LockForRestart
            }
            WriteStep::LockForRestart
                if world.backfill > 0 && world.try_lock(self.id, WAL_READERS, Exclusive) =>
            {
                WriteStep::Restart
            }
            WriteStep::Restart => {
                self.restart(world);
                WriteStep::ReleaseReader
            }
            WriteStep::LockForRestart | WriteStep::ReleaseReader => {
                world.try_lock(self.id, FILE_READERS, Unlock);
                return Some(Step::Read(ReadStep::ChooseMark));
            }
            WriteStep::Frame(page) => {
                let this = *self;
                let is_needed = |page: &usize| !matches!(job, Job::Apply(pages) if pages[*page] == world.stored()[*page]);
                let next = (page + 1..PAGES).find(is_needed);
                if !self.call(|_| this.write_frame(world, job, page, next.is_none()))? {
                    return Some(FINISH);
                }
                self.locals.frames += 1;
                next.map_or(WriteStep::Publish, WriteStep::Frame)
            }
            WriteStep::Publish => {
                let start = world.header.frames;
                world.header.frames += self.locals.frames;
                world.header.commits += 1;
                world.has_barrier = false;
                self.header = Some(world.header);
                self.cache = self.cache.map(|it| world.overlay(it, start..world.header.frames));
                self.locals.has_committed = true;
                return Some(FINISH);
            }
        }))
    }

    fn write_frame(&self, world: &mut World, job: Job, page: usize, is_commit: bool) -> Verdict {
        let frame = world.header.frames + self.locals.frames;
        let read = self.cache.unwrap_or_default();
        let version = if let Job::Apply(pages) = job { pages[page] } else { read[page] + 1 };
        let data = &[u8::from(is_commit); FRAME_BYTES];
        let offset = (32 + frame * FRAME_BYTES) as u64;
        let verdict = world.request(self.id, Request::WriteWal { offset, data });
        if verdict != Verdict::Grant {
            return verdict;
        }
        world.wal.resize(world.wal.len().max(frame + 1), (0, 0));
        world.wal[frame] = (page, version);
        if is_commit && job == Job::Write {
            world.submission =
                Some(Submission { read, is_exempt: world.unreported_write.is_some() });
        }
        world.request(self.id, Request::FinishWalWrite(Ok(())))
    }

    fn restart(&mut self, world: &mut World) {
        world.header = Header { frames: 0, salt: world.header.salt + 1, ..world.header };
        world.has_barrier = false;
        world.backfill = 0;
        world.marks = [0, 0, UNUSED_MARK];
        world.repeat_seal();
        self.header = Some(world.header);
        world.try_lock(self.id, WAL_READERS, Unlock);
    }

    fn checkpoint(&mut self, world: &mut World, job: Job, step: CheckpointStep) -> Option<Step> {
        use CheckpointStep as S;
        let header = self.header.unwrap_or_default();
        let Locals { frames, is_writer, .. } = self.locals;
        Some(Step::Checkpoint(match step {
            S::Lock if !self.call(|id| world.lock(id, CHECKPOINTER, Exclusive))? => {
                return Some(FINISH);
            }
            S::Lock if job == Job::Truncate => S::LockWriter,
            S::Lock => S::Header,
            S::LockWriter => {
                self.locals.is_writer = self.call(|id| world.lock(id, WRITER, Exclusive))?;
                S::Header
            }
            S::Header if world.has_barrier => return Some(FINISH),
            S::Header => {
                self.load_header(world);
                self.locals.frames = world.header.frames;
                S::ClaimMark(1)
            }
            S::ClaimMark(1) if world.backfill >= frames => S::LockForRestart,
            S::ClaimMark(first) => match (first..=MARKS).find(|at| world.marks[*at] < frames) {
                Some(at) if self.lock_or_sleep(world, FILE_READERS << at) => S::SetMark(at),
                Some(at) => {
                    self.locals.frames = world.marks[at];
                    S::ClaimMark(at + 1)
                }
                None => S::LockFile,
            },
            S::SetMark(at) => {
                world.marks[at] = if at == 1 { frames } else { UNUSED_MARK };
                world.try_lock(self.id, FILE_READERS << at, Unlock);
                S::ClaimMark(at + 1)
            }
            S::LockFile if world.backfill < frames && self.lock_or_sleep(world, FILE_READERS) => {
                S::Copy
            }
            // Only newer versions notice that the WAL was restarted.
            S::Copy if self.id != AGENT || header.salt == world.header.salt => {
                world.copy_frames(frames, job == Job::MappedCheckpoint);
                S::SetBackfill
            }
            S::SetBackfill => {
                world.backfill = frames;
                world.try_lock(self.id, FILE_READERS, Unlock);
                S::LockForRestart
            }
            S::LockForRestart
                if is_writer
                    && world.backfill >= header.frames
                    && self.lock_or_sleep(world, WAL_READERS) =>
            {
                S::Restart
            }
            S::Restart => {
                let truncate = Request::Truncate { file: FileKind::Wal, size: 0 };
                assert_eq!(world.request(self.id, truncate), Verdict::Grant);
                world.wal.clear();
                self.restart(world);
                return Some(FINISH);
            }
            S::LockFile | S::Copy | S::LockForRestart => return Some(FINISH),
        }))
    }

    /// A checkpoint that has the writer's lock waits for other locks, which only a brief holder may cause.
    fn lock_or_sleep(&self, world: &mut World, bytes: u16) -> bool {
        let is_granted = world.try_lock(self.id, bytes, Exclusive);
        if !is_granted && self.locals.is_writer && !world.is_briefly_locked(self.id, bytes) {
            world.violation = Some(Violation::AgentBlocked);
        }
        is_granted
    }
}

fn first_frame(job: Job) -> Step {
    Step::Write(WriteStep::Frame(usize::from(job == Job::Write)))
}
