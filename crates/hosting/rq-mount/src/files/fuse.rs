//! Decodes the kernel's requests, and encodes the responses. Only this file knows the replies of FUSE.

use std::{
    ffi::OsStr,
    fs, io,
    os::unix::fs::FileExt as _,
    time::{Duration, SystemTime},
};

use fuser::{
    Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, LockType, Mode, OpenAccMode, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyLock, ReplyOpen,
    ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use rq_mount_protocol::rehearsal::Mark;
use rq_supervisor::{clock, procfs};
use rq_sync::lock;

use super::{
    FileServer,
    closed_index::IndexPhase,
    rules::{
        self, Access, FileKind, LockRequest,
        locks::{self, Holder, LockKind},
    },
    state::FileState,
    warnings::Warning,
};
use crate::channel::Report;

/// The first byte of the range of the database file that SQLite locks for its shared and exclusive locks.
const SHARED_FIRST: u64 = 0x4000_0002;
/// How long the kernel may cache names and attributes. Every change passes through the kernel, so they never go stale.
const TTL: Duration = Duration::from_secs(3600);

/// The response to a request that the rules decide, with what it carries on success.
pub(super) enum Reply {
    Empty(ReplyEmpty),
    Written(ReplyWrite, u32),
    Opened(ReplyOpen, FileHandle, FopenFlags),
}

impl Reply {
    pub(super) fn send(self, result: Result<(), i32>) {
        match (self, result.map_err(Errno::from_i32)) {
            (Self::Empty(reply), Ok(())) => reply.ok(),
            (Self::Written(reply, length), Ok(())) => reply.written(length),
            (Self::Opened(reply, handle, flags), Ok(())) => reply.opened(handle, flags),
            (Self::Empty(reply), Err(errno)) => reply.error(errno),
            (Self::Written(reply, _), Err(errno)) => reply.error(errno),
            (Self::Opened(reply, ..), Err(errno)) => reply.error(errno),
        }
    }
}

impl FileKind {
    pub(super) const ALL: [Self; 3] = [Self::Database, Self::Wal, Self::Index];

    pub(super) fn inode(self) -> INodeNo {
        INodeNo(self as u64)
    }

    pub(super) fn of(inode: INodeNo) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.inode() == inode)
    }

    pub(super) fn suffix(self) -> &'static str {
        match self {
            Self::Database => "",
            Self::Wal => "-wal",
            Self::Index => "-shm",
        }
    }
}

impl FileState {
    fn name(&self, kind: FileKind) -> String {
        format!("{}{}", self.settings.name, kind.suffix())
    }

    fn attributes(&self, ino: INodeNo) -> Result<FileAttr, Errno> {
        let kind = FileKind::of(ino);
        if kind == Some(FileKind::Wal) && self.index_phase >= IndexPhase::Failing {
            return Err(Errno::EIO);
        }
        let metadata =
            if kind == Some(FileKind::Wal) { &self.wal } else { &self.database }.metadata()?;
        let size = match kind {
            None => 0,
            Some(FileKind::Index) => self.index.len() as u64,
            Some(_) => metadata.len(),
        };
        let time = metadata.modified()?;
        Ok(FileAttr {
            ino,
            size,
            blocks: size.div_ceil(512),
            atime: time,
            mtime: time,
            ctime: time,
            crtime: time,
            kind: if kind.is_some() { FileType::RegularFile } else { FileType::Directory },
            perm: self.settings.mode | if kind.is_some() { 0 } else { 0o555 },
            nlink: if kind.is_some() { 1 } else { 2 },
            uid: self.settings.user,
            gid: self.settings.group,
            rdev: 0,
            blksize: 4096,
            flags: 0,
        })
    }

    fn reject_creation(&self, name: &OsStr) -> Errno {
        let message = format!(
            "creating {name:?} was rejected: a mount holds only the database {}, and nothing else in it would be \
             replicated. Rename the database with --name, or put it beside other files with --bind",
            self.settings.name
        );
        self.report(Report::warning("creating", message));
        Errno::EPERM
    }

    /// Logs the changes of attributes that are ignored. They succeed, because the entry points of containers depend on
    /// that. SQLite itself sets the owner and the mode, but to their current values.
    fn report_ignored(&self, old: &FileAttr, new: &FileAttr) {
        for (is_changed, attribute, remedy) in [
            ((old.uid, old.gid) != (new.uid, new.gid), "owner", "use --owner"),
            (old.perm != new.perm, "mode", "use --mode"),
            (old.mtime != new.mtime, "modification time", "only checkpoints set it"),
        ] {
            if is_changed {
                self.warn(Warning::IgnoredChange { attribute, remedy });
            }
        }
    }

    fn reject_change(&self, action: &'static str) -> Errno {
        self.warn(Warning::RejectedChange(action));
        Errno::EPERM
    }
}

impl Filesystem for FileServer {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // The WAL is parsed as it is written, so the parts of a large direct write must arrive in order.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);

        let unsupported = |_| io::Error::other("this kernel's FUSE does not forward POSIX locks");
        config.add_capabilities(InitFlags::FUSE_POSIX_LOCKS).map_err(unsupported)
    }

    fn lookup(&self, request: &Request, _: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let state = lock(&self.0);
        if let Some(mark) = name.to_str().and_then(Mark::from_probe_name) {
            let is_refused = state.settings.refused_marks.contains(&mark);
            if !is_refused {
                return reply.error(Errno::EXDEV);
            }
            // The caller has the mark, but that is invisible if the caller is in another container.
            if procfs::rehearsal_mark(request.pid()) == Some(mark) {
                return reply.error(Errno::ECONNREFUSED);
            }
        }
        let kind = FileKind::ALL.into_iter().find(|kind| name == state.name(*kind).as_str());
        match kind.ok_or(Errno::ENOENT).and_then(|kind| state.attributes(kind.inode())) {
            Ok(attributes) => reply.entry(&TTL, &attributes, Generation(0)),
            Err(errno) => reply.error(errno),
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match lock(&self.0).attributes(ino) {
            Ok(attributes) => reply.attr(&TTL, &attributes),
            Err(errno) => reply.error(errno),
        }
    }

    /// Changes only the size.
    fn setattr(
        &self,
        request: &Request,
        ino: INodeNo,
        SetAttr { mode, uid, gid, size, mtime, .. }: SetAttr,
        fh: Option<FileHandle>,
        _kill_suid_gid: bool,
        reply: ReplyAttr,
    ) {
        let mut state = lock(&self.0);
        if let Some((kind, size)) = FileKind::of(ino).zip(size) {
            if let Err(errno) = state.truncate(fh.map_or(0, |fh| fh.0), kind, size) {
                return reply.error(Errno::from_i32(errno));
            }
        } else if let Ok(old) = state.attributes(ino) {
            let new = FileAttr {
                uid: uid.unwrap_or(old.uid),
                gid: gid.unwrap_or(old.gid),
                perm: mode.map_or(old.perm, |mode| mode.bits()),
                mtime: mtime.map_or(old.mtime, |_| SystemTime::UNIX_EPOCH),
                ..old
            };
            state.report_ignored(&old, &new);
        }
        drop(state);
        self.getattr(request, ino, fh, reply);
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let state = lock(&self.0);
        let own = [".", ".."].map(|name| (ino, FileType::Directory, name.to_owned()));
        let files =
            FileKind::ALL.map(|kind| (kind.inode(), FileType::RegularFile, state.name(kind)));
        for ((ino, kind, name), next) in own.into_iter().chain(files).zip(1..) {
            if next > offset && reply.add(ino, next, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let Ok(disk) = rustix::fs::fstatvfs(&lock(&self.0).database) else {
            return reply.error(Errno::EIO);
        };
        let block = u32::try_from(disk.f_frsize).unwrap_or(4096);
        reply.statfs(
            disk.f_blocks,
            disk.f_bfree,
            disk.f_bavail,
            disk.f_files,
            disk.f_ffree,
            block,
            255,
            block,
        );
    }

    fn open(&self, request: &Request, ino: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let process = procfs::process_of(request.pid());
        let mark = procfs::rehearsal_mark(request.pid());
        let mut state = lock(&self.0);
        if mark.is_some_and(|mark| state.settings.refused_marks.contains(&mark)) {
            let message = format!(
                "process {process} may not open the real database, because rqctl rehearse has \
                 started that process; mount the copy instead, as rqctl manual schema shows"
            );
            state.report(Report::warning("rehearsal", message));
            return reply.error(Errno::EACCES);
        }
        // The agent opens files on its main thread.
        let is_agent = state.agent.as_ref().is_some_and(|(agent, _)| *agent == request.pid());
        let Some(file) = FileKind::of(ino) else { return reply.error(Errno::EISDIR) };
        if file == FileKind::Database
            && !is_agent
            && let Some(marker) = state.settings.open_marker.take()
            && let Err(error) = fs::write(&marker, "")
        {
            let message = format!("cannot create {}: {error}", marker.display());
            state.report(Report::warning("rehearsal", message));
        }
        let access = match flags.acc_mode() {
            OpenAccMode::O_RDONLY => Access::Read,
            OpenAccMode::O_WRONLY => Access::Write,
            OpenAccMode::O_RDWR => Access::ReadWrite,
        };
        let mut caching = FopenFlags::FOPEN_KEEP_CACHE;
        caching.set(FopenFlags::FOPEN_DIRECT_IO, !file.is_cached(access));
        state.last_handle += 1;
        let id = state.last_handle;
        let reply = Reply::Opened(reply, FileHandle(id), caching);
        state.serve(id, rules::Request::Open { file, access, process, is_agent }, reply);
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let state = lock(&self.0);
        let file = match FileKind::of(ino) {
            Some(FileKind::Index) => return reply.data(&state.read_index(offset, size)),
            Some(FileKind::Wal) => &state.wal,
            _ => &state.database,
        };
        let mut data = vec![0; size as usize];
        match file.read_at(&mut data, offset) {
            Ok(length) => reply.data(&data[..length]),
            Err(error) => reply.error(error.into()),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        fh: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let mut state = lock(&self.0);
        let is_mapped = flags.contains(WriteFlags::FUSE_WRITE_CACHE);
        let verdict = match FileKind::of(ino) {
            Some(FileKind::Wal) => state.write_wal(fh.0, offset, data),
            Some(FileKind::Database) => state.write_database(fh.0, offset, data, is_mapped),
            Some(FileKind::Index) => state.write_index(fh.0, offset, data, is_mapped),
            None => return reply.error(Errno::EISDIR),
        };
        state
            .respond(Reply::Written(reply, u32::try_from(data.len()).unwrap_or_default()), verdict);
    }

    /// The copy is only a cache. After `ENOSYS` the kernel lets every sync succeed without a request.
    fn fsync(&self, _: &Request, _: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        reply.error(Errno::ENOSYS);
    }

    fn flush(&self, _: &Request, _: INodeNo, fh: FileHandle, owner: LockOwner, reply: ReplyEmpty) {
        let unlock = LockRequest {
            owner: owner.0,
            bytes: u16::MAX,
            kind: LockKind::Unlock,
            process: 0,
            thread: 0,
        };
        lock(&self.0).serve(fh.0, rules::Request::LockIndex(unlock), Reply::Empty(reply));
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        fh: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        lock(&self.0).serve(fh.0, rules::Request::Close, Reply::Empty(reply));
    }

    fn getlk(
        &self,
        _: &Request,
        ino: INodeNo,
        fh: FileHandle,
        owner: LockOwner,
        start: u64,
        end: u64,
        lock_type: LockType,
        reply: ReplyLock,
    ) {
        let bytes = if ino == FileKind::Index.inode() { locks::mask(start, end) } else { 0 };
        let holder = Holder { handle: fh.0, owner: owner.0 };
        let mut state = lock(&self.0);
        let found = match state.rules.test_lock(clock::now(), holder, bytes, lock_kind(lock_type)) {
            LockKind::Shared => LockType::Read,
            LockKind::Exclusive => LockType::Write,
            LockKind::Unlock => LockType::Unlock,
        };
        state.run_effects();
        reply.locked(start, end, found, 0);
    }

    fn setlk(
        &self,
        request: &Request,
        ino: INodeNo,
        fh: FileHandle,
        owner: LockOwner,
        start: u64,
        end: u64,
        lock_type: LockType,
        process: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let mut state = lock(&self.0);
        let owner = owner.0;
        let kind = lock_kind(lock_type);
        let request = match FileKind::of(ino) {
            Some(FileKind::Index) => {
                let bytes = locks::mask(start, end);
                let thread = request.pid();
                rules::Request::LockIndex(LockRequest { owner, bytes, kind, process, thread })
            }
            Some(FileKind::Database) if (start..=end).contains(&SHARED_FIRST) => {
                let user = state.rules.new_database_user(Holder { handle: fh.0, owner });
                let lacks_companions =
                    kind == LockKind::Shared && user.is_some_and(|it| state.lacks_companions(it));
                rules::Request::LockDatabase { owner, kind, lacks_companions }
            }
            _ => return reply.ok(),
        };
        state.serve(fh.0, request, Reply::Empty(reply));
    }

    fn create(
        &self,
        _: &Request,
        _: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        reply.error(lock(&self.0).reject_creation(name));
    }

    fn mkdir(
        &self,
        _: &Request,
        _: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        reply.error(lock(&self.0).reject_creation(name));
    }

    fn unlink(&self, _: &Request, _: INodeNo, _: &OsStr, reply: ReplyEmpty) {
        reply.error(lock(&self.0).reject_change("deleting"));
    }

    fn rename(
        &self,
        _: &Request,
        _: INodeNo,
        _: &OsStr,
        _: INodeNo,
        _: &OsStr,
        _: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        reply.error(lock(&self.0).reject_change("renaming"));
    }
}

fn lock_kind(lock_type: LockType) -> LockKind {
    match lock_type {
        LockType::Read => LockKind::Shared,
        LockType::Write => LockKind::Exclusive,
        LockType::Unlock => LockKind::Unlock,
    }
}
