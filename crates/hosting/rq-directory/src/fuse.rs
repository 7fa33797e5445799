//! Decodes the kernel's requests, and encodes the responses. Operations that are missing here fail with `ENOSYS`, after
//! which the kernel handles them itself (locks, `copy_file_range`, `lseek`) or reports them as unsupported.

use std::{
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use fuser::{
    Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate,
    ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request,
    SecurityContext, SetAttr, TimeOrNow, WriteFlags,
};
use rq_mount_protocol::directory::{NAME_BYTES_MAX, ROOT};

use crate::{
    rules::{AttributeChange, NewFile, Node, RenameMode},
    server::{Access, Server, State, nanoseconds, now},
    view::View,
};

/// How long the kernel may cache attributes and names, also absent ones.
const TTL: Duration = Duration::from_secs(365 * 24 * 3600);
/// The kernel splits larger writes, so that no request overfills a batch by much.
const WRITE_BYTES_MAX: u32 = 128 << 10;
const BLOCK_BYTES: u32 = 4096;
/// A handle is only the access mode with which the file was opened.
const READ_ONLY: FileHandle = FileHandle(0);
const WRITE_ONLY: FileHandle = FileHandle(1);
const READ_WRITE: FileHandle = FileHandle(2);

/// The function that sends a result. The replies of `fuser` have no common trait for errors.
macro_rules! respond {
    ($reply:ident, $value:pat => $success:expr) => {
        move |result| match result {
            Ok($value) => $success,
            Err(errno) => $reply.error(Errno::from_i32(errno)),
        }
    };
}

pub(crate) struct Dispatcher {
    server: Arc<Server>,
    view: View,
}

impl Dispatcher {
    pub(crate) fn new(server: Arc<Server>, view: View) -> Self {
        Self { server, view }
    }

    fn serve_empty(
        &self,
        request: &Request,
        reply: ReplyEmpty,
        operation: impl FnOnce(&mut State) -> Result<(), i32>,
    ) {
        self.server.serve(request.pid(), operation, respond!(reply, () => reply.ok()));
    }

    fn serve_entry(
        &self,
        request: &Request,
        reply: ReplyEntry,
        operation: impl FnOnce(&mut State) -> Result<(FileAttr, Generation), i32>,
    ) {
        let respond = respond!(reply, (found, generation) => reply.entry(&TTL, &found, generation));
        self.server.serve(request.pid(), operation, respond);
    }

    fn serve_new(&self, request: &Request, reply: ReplyEntry, at: (u32, &[u8]), file: NewFile<'_>) {
        self.serve_entry(request, reply, |state| {
            state.rules.create(at, file).map(|node| entry(self.view, node))
        });
    }
}

impl Filesystem for Dispatcher {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // The parts of a large direct write must arrive in order, so that a successor sees a prefix of it.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);

        let optional = InitFlags::FUSE_PARALLEL_DIROPS | InitFlags::FUSE_CACHE_SYMLINKS;
        config.add_capabilities(optional & config.capabilities()).unwrap_or_default();
        let unsupported = |_| io::Error::other("cannot limit the size of FUSE requests");
        config.set_max_write(WRITE_BYTES_MAX).map(drop).map_err(unsupported)
    }

    fn lookup(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.serve_entry(request, reply, |state| {
            if self.view.is_folder(parent, name.as_bytes()) {
                return Ok(entry(self.view, state.rules.tree().get(ROOT)?));
            }
            // Unlike an error, inode 0 lets the kernel cache the absence.
            Ok(entry(
                self.view,
                state
                    .rules
                    .lookup(self.view.place(parent, name.as_bytes()))?
                    .unwrap_or(&Node::default()),
            ))
        });
    }

    fn forget(&self, _: &Request, ino: INodeNo, count: u64) {
        self.server.serve(0, |state| state.forget(self.view.id(ino), count), drop);
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let get = |state: &mut State| {
            state.rules.tree().get(self.view.id(ino)).map(|node| attributes(self.view, node))
        };
        self.server.serve(0, get, respond!(reply, found => reply.attr(&TTL, &found)));
    }

    fn setattr(
        &self,
        request: &Request,
        ino: INodeNo,
        SetAttr { mode, uid, gid, size, atime, mtime, .. }: SetAttr,
        _: Option<FileHandle>,
        _kill_suid_gid: bool,
        reply: ReplyAttr,
    ) {
        let now = now();
        let [atime, mtime] = [atime, mtime].map(|time| match time? {
            TimeOrNow::SpecificTime(time) => Some(nanoseconds(time)),
            TimeOrNow::Now => Some(now),
        });
        let mode = mode.map(|mode| mode.bits().into());
        let change = AttributeChange { mode, uid, gid, size, atime, mtime };
        let set = |state: &mut State| {
            state.set_attributes(self.view.id(ino), change).map(|node| attributes(self.view, node))
        };
        self.server.serve(request.pid(), set, respond!(reply, new => reply.attr(&TTL, &new)));
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let get =
            |state: &mut State| Ok(state.rules.tree().get(self.view.id(ino))?.inode.target.clone());
        self.server.serve(0, get, respond!(reply, target => reply.data(&target)));
    }

    fn mknod(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _umask: Mode,
        _device: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.serve_new(
            request,
            reply,
            self.view.place(parent, name.as_bytes()),
            new_file(kind, mode, owner),
        );
    }

    fn mkdir(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _umask: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.serve_new(
            request,
            reply,
            self.view.place(parent, name.as_bytes()),
            new_file(FileType::Directory, mode, owner),
        );
    }

    fn symlink(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let target = target.as_os_str().as_bytes();
        let mode = Mode::S_IRWXU | Mode::S_IRWXG | Mode::S_IRWXO;
        let link = NewFile { target, ..new_file(FileType::Symlink, mode, owner) };
        self.serve_new(request, reply, self.view.place(parent, name.as_bytes()), link);
    }

    fn create(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _umask: Mode,
        flags: OpenFlags,
        _kill_suid_gid: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let (handle, caching) = handle(flags);
        let create = |state: &mut State| {
            let file = new_file(FileType::RegularFile, mode, owner);
            let (new, generation) = entry(
                self.view,
                state.rules.create(self.view.place(parent, name.as_bytes()), file)?,
            );
            state.open(self.view.id(new.ino), access(handle)).map(|()| (new, generation))
        };
        let respond = respond!(reply, (new, generation) => {
            reply.created(&TTL, &new, generation, handle, caching);
        });
        self.server.serve(request.pid(), create, respond);
    }

    fn link(&self, request: &Request, ino: INodeNo, to: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let link = |state: &mut State| {
            state
                .link(self.view.id(ino), self.view.place(to, name.as_bytes()))
                .map(|node| entry(self.view, node))
        };
        self.serve_entry(request, reply, link);
    }

    fn unlink(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.serve_empty(request, reply, |state| {
            state.rules.unlink(self.view.place(parent, name.as_bytes()))
        });
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.unlink(request, parent, name, reply);
    }

    fn rename(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let mode = match flags.bits() {
            0 => RenameMode::Replace,
            libc::RENAME_NOREPLACE => RenameMode::Keep,
            libc::RENAME_EXCHANGE => RenameMode::Exchange,
            _ => return reply.error(Errno::EINVAL),
        };
        let (from, to) = (
            self.view.place(parent, name.as_bytes()),
            self.view.place(new_parent, new_name.as_bytes()),
        );
        self.serve_empty(request, reply, |state| state.rename(from, to, mode));
    }

    fn open(&self, _: &Request, ino: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let (handle, caching) = handle(flags);
        let open = |state: &mut State| state.open(self.view.id(ino), access(handle));
        self.server.serve(0, open, respond!(reply, () => reply.opened(handle, caching)));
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
        let range = offset..offset.saturating_add(size.into());
        self.server.read(self.view.id(ino), range, respond!(reply, data => reply.data(&data)));
    }

    fn write(
        &self,
        request: &Request,
        ino: INodeNo,
        fh: FileHandle,
        offset: u64,
        data: &[u8],
        origin: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        // The kernel sends a sync of its own after a synchronous write, but not after every direct one.
        let is_synced = flags.0 & libc::O_DSYNC != 0 && flags.0 & libc::O_DIRECT != 0;
        let write = |state: &mut State| {
            state.write(self.view.id(ino), offset, data)?;
            // SQLite has no such handle, so no commit point covers this write.
            if fh == WRITE_ONLY {
                state.rules.require_sync(self.view.id(ino));
            }
            if origin.contains(WriteFlags::FUSE_WRITE_CACHE) {
                state.rules.warn_of_mapping(self.view.id(ino));
            }
            if is_synced { state.rules.sync(self.view.id(ino)) } else { Ok(()) }
        };
        let length = u32::try_from(data.len()).unwrap_or(WRITE_BYTES_MAX);
        self.server.serve(request.pid(), write, respond!(reply, () => reply.written(length)));
    }

    fn flush(
        &self,
        request: &Request,
        ino: INodeNo,
        fh: FileHandle,
        _: LockOwner,
        reply: ReplyEmpty,
    ) {
        let is_own = |writer| fh != READ_ONLY && may_share_process(request.pid(), writer);
        self.serve_empty(request, reply, |state| state.rules.close(self.view.id(ino), is_own));
    }

    fn release(
        &self,
        request: &Request,
        ino: INodeNo,
        fh: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.serve_empty(request, reply, |state| state.release(self.view.id(ino), access(fh)));
    }

    fn fsync(&self, request: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.serve_empty(request, reply, |state| state.rules.sync(self.view.id(ino)));
    }

    fn fsyncdir(&self, request: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.serve_empty(request, reply, |state| state.rules.sync(self.view.id(ino)));
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        // Without this request the kernel would cache listings. A listing then misses names if another listing refills
        // that cache.
        reply.opened(FileHandle(0), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        // After an error, dropping the reply responds with `EIO`.
        let list = |state: &mut State| {
            for (position, name, node) in state.rules.tree().list(self.view.id(ino), offset)? {
                let Some(node) = self.view.listed(state.rules.tree(), ino, name, node) else {
                    continue;
                };
                if reply.add(
                    self.view.ino(node),
                    position,
                    file_type(node),
                    OsStr::from_bytes(name),
                ) {
                    break;
                }
            }
            Ok(reply)
        };
        self.server.serve(0, list, |result| result.map_or((), ReplyDirectory::ok));
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let count = |state: &mut State| {
            let usage = state.rules.usage();
            let blocks = (usage.used_bytes + usage.free_bytes) / u64::from(BLOCK_BYTES);
            let free = usage.free_bytes / u64::from(BLOCK_BYTES);
            Ok((blocks, free, usage.used_files + usage.free_files, usage.free_files))
        };
        let name_max = u32::try_from(NAME_BYTES_MAX).unwrap_or_default();
        let respond = respond!(reply, (blocks, free, files, free_files) => {
            reply.statfs(blocks, free, free, files, free_files, BLOCK_BYTES, name_max, BLOCK_BYTES);
        });
        self.server.serve(0, count, respond);
        self.server.record_probe();
    }
}

fn new_file(kind: FileType, mode: Mode, Owner { uid, gid, .. }: Owner) -> NewFile<'static> {
    let kind = match kind {
        FileType::RegularFile => libc::S_IFREG,
        FileType::Directory => libc::S_IFDIR,
        FileType::Symlink => libc::S_IFLNK,
        FileType::NamedPipe => libc::S_IFIFO,
        FileType::Socket => libc::S_IFSOCK,
        FileType::CharDevice => libc::S_IFCHR,
        FileType::BlockDevice => libc::S_IFBLK,
    };
    NewFile { mode: kind | u32::from(mode.bits()), uid, gid, target: &[] }
}

fn handle(flags: OpenFlags) -> (FileHandle, FopenFlags) {
    let caching = FopenFlags::FOPEN_KEEP_CACHE;
    match flags.0 & libc::O_ACCMODE {
        libc::O_RDONLY => (READ_ONLY, caching | FopenFlags::FOPEN_NOFLUSH),
        libc::O_RDWR => (READ_WRITE, caching),
        _ => (WRITE_ONLY, caching),
    }
}

fn access(handle: FileHandle) -> Access {
    match handle {
        READ_ONLY => Access::ReadOnly,
        READ_WRITE => Access::ReadWrite,
        _ => Access::WriteOnly,
    }
}

/// False only if two threads are known to belong to different processes. A thread may have exited or be invisible, and
/// `/proc` may belong to another namespace.
fn may_share_process(first: u32, second: u32) -> bool {
    let has = |process, thread| Path::new(&format!("/proc/{process}/task/{thread}")).exists();
    let is_own = |link: std::path::PathBuf| link == Path::new(&std::process::id().to_string());
    first == second
        || has(first, second)
        || !(has(first, first) && has(second, second))
        || !std::fs::read_link("/proc/self").is_ok_and(is_own)
}

fn file_type(node: &Node) -> FileType {
    match node.kind() {
        libc::S_IFDIR => FileType::Directory,
        libc::S_IFLNK => FileType::Symlink,
        libc::S_IFIFO => FileType::NamedPipe,
        libc::S_IFSOCK => FileType::Socket,
        _ => FileType::RegularFile,
    }
}

fn entry(view: View, node: &Node) -> (FileAttr, Generation) {
    (attributes(view, node), Generation(node.generation.into()))
}

fn attributes(view: View, node: &Node) -> FileAttr {
    let time = |nanoseconds: i64| {
        let (epoch, distance) =
            (SystemTime::UNIX_EPOCH, Duration::from_nanos(nanoseconds.unsigned_abs()));
        if nanoseconds < 0 { epoch - distance } else { epoch + distance }
    };
    let inode = &node.inode;
    FileAttr {
        ino: view.ino(node),
        size: inode.size,
        blocks: inode.size.div_ceil(512),
        atime: time(node.atime),
        mtime: time(inode.mtime),
        ctime: time(inode.ctime),
        crtime: time(inode.ctime),
        kind: file_type(node),
        perm: (inode.mode & 0o7777) as u16,
        nlink: if node.is_directory() {
            2 * inode.links + node.subdirectories
        } else {
            inode.links
        },
        uid: inode.uid,
        gid: inode.gid,
        rdev: 0,
        blksize: BLOCK_BYTES,
        flags: 0,
    }
}
