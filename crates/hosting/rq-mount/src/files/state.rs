//! Connects the rules with the files in the cache, the agent and the log.

use std::{
    collections::HashMap,
    fs::File,
    io,
    os::unix::{fs::FileExt as _, net::UnixStream},
    path::{Path, PathBuf},
    sync::{Arc, Condvar},
};

use rq_mount_protocol::rehearsal::Mark;
use rq_supervisor::{clock, lines, procfs};
use tokio::sync::mpsc::Sender;

use super::{
    closed_index::IndexPhase,
    fuse::Reply,
    rules::{Effect, Event, FRAME_HEADER_BYTES, FileKind, Policy, Request, Rules, Verdict},
    warnings::Warning,
};
use crate::{cache::Cache, channel::Report};

/// The offset of the read barrier in the WAL index: an unused field in the second copy of its header.
pub(super) const BARRIER_OFFSET: u64 = 52;
/// The size limit of the WAL index, which is enough for a WAL of 500 GB.
const INDEX_BYTES_MAX: usize = 1 << 30;

/// How the files appear.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent of each other")]
pub(crate) struct FileSettings {
    pub(crate) name: String,
    pub(crate) user: u32,
    pub(crate) group: u32,
    pub(crate) mode: u16,
    pub(crate) allow_other: bool,
    pub(crate) read_only: bool,
    pub(crate) stale_reads: bool,
    pub(crate) is_exclusive: bool,
    /// The marks of the rehearsals for which this is the real database.
    pub(crate) refused_marks: Vec<Mark>,
    /// In a rehearsal, the file to create when an application first opens the database.
    pub(crate) open_marker: Option<PathBuf>,
}

/// Everything that the file server has.
pub(super) struct FileState {
    pub(super) settings: FileSettings,
    pub(super) rules: Rules,
    /// The device number of the mount.
    pub(super) device: Option<String>,
    pub(super) database: File,
    pub(super) wal: File,
    /// The pages of the WAL index that the kernel has written back. The current ones are in the kernel's cache.
    pub(super) index: Vec<u8>,
    pub(super) index_phase: IndexPhase,
    pub(super) last_handle: u64,
    /// The agent's process ID and socket.
    pub(super) agent: Option<(u32, UnixStream)>,
    /// Wakes the thread that changes the kernel's cache.
    pub(super) timer: Arc<Condvar>,
    /// The deferred requests, by ticket.
    deferred: HashMap<u64, Reply>,
    reports: Sender<Report>,
}

impl FileState {
    pub(super) fn new(
        cache: &Cache,
        page_size: u32,
        settings: FileSettings,
        reports: Sender<Report>,
    ) -> io::Result<Self> {
        let FileSettings { read_only, stale_reads, is_exclusive, .. } = settings;
        Ok(Self {
            settings,
            rules: Rules::new(Policy { page_size, read_only, stale_reads, is_exclusive }),
            device: None,
            database: cache.open("")?,
            wal: cache.open("-wal")?,
            index: vec![0; 32 << 10],
            index_phase: IndexPhase::Open,
            last_handle: 0,
            agent: None,
            timer: Arc::default(),
            deferred: HashMap::new(),
            reports,
        })
    }

    /// Serves a request that changes no file.
    pub(super) fn serve(&mut self, handle: u64, request: Request<'_>, reply: Reply) {
        let verdict = self.decide(handle, request);
        self.respond(reply, verdict);
    }

    pub(super) fn observe(&mut self, event: Event) {
        self.rules.observe(clock::now(), event);
        self.run_effects();
    }

    /// Responds, or keeps the reply for later. The cause of a refusal is logged before the application can exit.
    pub(super) fn respond(&mut self, reply: Reply, verdict: Verdict) {
        match verdict {
            Verdict::Grant => reply.send(Ok(())),
            Verdict::Refuse(errno) => {
                self.run_effects();
                reply.send(Err(errno));
            }
            Verdict::Defer(ticket) => {
                assert!(self.deferred.insert(ticket, reply).is_none(), "a ticket has one request");
            }
        }
        self.run_effects();
    }

    pub(super) fn run_effects(&mut self) {
        for effect in self.rules.take_effects() {
            match effect {
                Effect::Resume(ticket, verdict) => self.resume(ticket, verdict),
                Effect::Acknowledge(ticket, (offset, header)) => {
                    let result = self.store(&self.wal, offset, &header);
                    if result.is_err() {
                        self.observe(Event::CommitNotStored);
                    }
                    self.resume(
                        ticket,
                        result.map_or(Verdict::Refuse(libc::EIO), |()| Verdict::Grant),
                    );
                }
                Effect::Notify(event) => {
                    if let Some((_, socket)) = &self.agent {
                        lines::send(socket, &event);
                    }
                }
                Effect::Warn(warning) => self.warn(warning),
                Effect::WakeTimer => self.timer.notify_one(),
            }
        }
    }

    fn decide(&mut self, handle: u64, request: Request<'_>) -> Verdict {
        self.rules.request(clock::now(), handle, request)
    }

    fn resume(&mut self, ticket: u64, verdict: Verdict) {
        let reply = self.deferred.remove(&ticket).expect("a deferred request is resumed once");
        self.respond(reply, verdict);
    }

    pub(super) fn read_index(&self, offset: u64, size: u32) -> Vec<u8> {
        let rest =
            usize::try_from(offset).ok().and_then(|it| self.index.get(it..)).unwrap_or_default();
        let mut data = rest[..rest.len().min(size as usize)].to_vec();
        let barrier = BARRIER_OFFSET.checked_sub(offset).and_then(|at| usize::try_from(at).ok());
        if let Some(barrier) = barrier.and_then(|at| data.get_mut(at)) {
            *barrier = self.rules.has_barrier().into();
        }
        data
    }

    pub(super) fn write_index(
        &mut self,
        handle: u64,
        offset: u64,
        data: &[u8],
        is_mapped: bool,
    ) -> Verdict {
        let Some(start) = usize::try_from(offset).ok().filter(|it| *it < INDEX_BYTES_MAX) else {
            return Verdict::Refuse(libc::EFBIG);
        };
        let length = self.index.len();
        let is_ordinary = is_mapped || (length..=length + (64 << 10)).contains(&start);
        let verdict = self.decide(handle, Request::WriteIndex { is_ordinary });
        if verdict == Verdict::Grant {
            self.index.resize(length.max(start + data.len()), 0);
            self.index[start..][..data.len()].copy_from_slice(data);
        }
        verdict
    }

    pub(super) fn write_database(
        &mut self,
        handle: u64,
        offset: u64,
        data: &[u8],
        is_mapped: bool,
    ) -> Verdict {
        match self.decide(handle, Request::WriteDatabase { is_mapped }) {
            Verdict::Grant => self
                .store(&self.database, offset, data)
                .map_or_else(Verdict::Refuse, |()| Verdict::Grant),
            refusal => refusal,
        }
    }

    pub(super) fn write_wal(&mut self, handle: u64, offset: u64, data: &[u8]) -> Verdict {
        let result = match self.decide(handle, Request::WriteWal { offset, data }) {
            Verdict::Grant if self.rules.withholds_header_at(offset) => {
                let data = [&[0; FRAME_HEADER_BYTES], &data[FRAME_HEADER_BYTES..]].concat();
                self.store(&self.wal, offset, &data)
            }
            Verdict::Grant => self.store(&self.wal, offset, data),
            refusal => return refusal,
        };
        self.decide(handle, Request::FinishWalWrite(result))
    }

    /// Truncates a file; `handle` is 0 if the file is not open.
    pub(super) fn truncate(&mut self, handle: u64, file: FileKind, size: u64) -> Result<(), i32> {
        let verdict = self.decide(handle, Request::Truncate { file, size });
        self.run_effects();
        let file = match (verdict, file) {
            (Verdict::Grant, FileKind::Database) => &self.database,
            (Verdict::Grant, FileKind::Wal) => &self.wal,
            _ => return Err(libc::EPERM),
        };
        file.set_len(size).map_err(|error| self.cache_failure(&error))
    }

    fn store(&self, file: &File, offset: u64, data: &[u8]) -> Result<(), i32> {
        file.write_all_at(data, offset).map_err(|error| self.cache_failure(&error))
    }

    fn cache_failure(&self, error: &io::Error) -> i32 {
        let message = format!(
            "cannot write to the cache: {error}; free space there, or use another --cache-dir"
        );
        self.report(Report::Fault(message));
        error.raw_os_error().unwrap_or(libc::EIO)
    }

    /// Whether a process reaches the database through a bind mount that lacks the WAL or its index.
    pub(super) fn lacks_companions(&self, process: u32) -> bool {
        let mut mounts = procfs::mounts(&process.to_string());
        mounts.retain(|mount| Some(&mount.device) == self.device.as_ref());
        let is_bound = |point: &Path, suffix| {
            let companion = format!("{}{suffix}", point.display());
            mounts.iter().any(|mount| mount.point == Path::new(&companion))
        };
        mounts.iter().filter(|mount| mount.root.ends_with(&self.settings.name)).any(|mount| {
            !(is_bound(&mount.point, "-wal") && is_bound(&mount.point, "-shm"))
                && (mounts.len() == 1 || procfs::has_open(process, &mount.point) == Some(true))
        })
    }

    pub(super) fn warn(&self, warning: Warning) {
        let report = warning.report(&self.settings.name);
        match warning {
            Warning::UnknownOutcome { .. } => drop(self.reports.try_send(report)),
            _ => self.report(report),
        }
    }

    /// Logs a problem. Under a flood, messages are dropped, which leaves capacity for the outcomes of commits.
    pub(super) fn report(&self, report: Report) {
        if self.reports.capacity() > self.reports.max_capacity() / 2 {
            drop(self.reports.try_send(report));
        }
    }
}
