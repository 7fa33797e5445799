//! Reads a local directory as a tree, and checks that it is safe to copy.

use std::{
    collections::{HashMap, VecDeque},
    fs::{self, File, Metadata},
    io,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileExt as _, FileTypeExt as _, MetadataExt as _},
    },
    path::{Component, Path, PathBuf},
};

use rq_mount_protocol::{
    directory::{Entry, FILES_MAX, FileRange, Inode, ROOT},
    patterns::Patterns,
    sqlite_files::{Companion, super_journal_suffix},
};
use rq_terminal::failure::{Exit, Failure};
use rustix::fs::{Mode, OFlags, lgetxattr};

use super::tree::{Contents, Tree, failed_at};

/// The suffix of the original's new name, or the subdirectory for the contents of a mount point.
pub(super) const ASIDE: &str = ".before-rq";
/// What a file system keeps at its root. It is neither copied nor moved.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

/// The files of a local directory.
#[derive(Default)]
pub(super) struct LocalFiles {
    pub(super) tree: Tree,
    /// Describes the access control lists, which the copy will lack.
    pub(super) warnings: Vec<String>,
    /// The symbolic links that leave the directory, each with its target.
    pub(super) outward_links: Vec<(PathBuf, PathBuf)>,
    /// The files and subdirectories whose contents match a local pattern.
    pub(super) excluded: Vec<PathBuf>,
    /// A path of each inode, in the order of their numbers.
    paths: Vec<PathBuf>,
    /// The numbers in the tree of all but directories, by local inode number and device.
    numbers: HashMap<u64, Vec<(u64, u32)>>,
}

pub(super) fn refusal(path: &Path, problem: &str) -> Failure {
    Failure::new(Exit::Refused, format!("{}: {problem}", path.display()))
}

/// The paths in a directory, ordered by name.
pub(super) fn list(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths =
        fs::read_dir(directory)?.map(|it| Ok(it?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort_by(|a, b| a.as_os_str().cmp(b.as_os_str()));
    Ok(paths)
}

/// Sets or clears the flag with which a directory rejects even the writes of root.
#[cfg(target_os = "linux")]
pub(super) fn set_immutable(path: &Path, is_immutable: bool) -> io::Result<()> {
    use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
    let directory = File::open(path)?;
    let mut flags = ioctl_getflags(&directory)?;
    flags.set(IFlags::IMMUTABLE, is_immutable);
    Ok(ioctl_setflags(&directory, flags)?)
}

/// Whether a canonical path is a mount point. Fails if rq is mounted there, or anything below it.
pub(super) fn is_mount_point(root: &Path) -> Result<bool, Failure> {
    let table = fs::read("/proc/self/mountinfo").unwrap_or_default();
    let (name, mut is_listed) = (root.to_string_lossy(), false);
    for line in String::from_utf8_lossy(&table).lines() {
        let field = line.split(' ').nth(4).unwrap_or_default();
        let path = PathBuf::from(
            field
                .replace("\\040", " ")
                .replace("\\011", "\t")
                .replace("\\012", "\n")
                .replace("\\134", "\\"),
        );
        if path == Path::new(&*name)
            && !line.contains(" - fuse.rq ")
            && !line.contains(" - fuse rq ")
        {
            is_listed = true;
        } else if path.starts_with(&*name) {
            return Err(refusal(&path, "another file system is mounted here; unmount it first"));
        }
    }
    let device = |path: &Path| path.metadata().ok().map(|it| it.dev());
    Ok(is_listed || root.parent().and_then(device) != device(root))
}

impl LocalFiles {
    /// Reads the metadata below a canonical path. Unchanged files give the same tree each time.
    pub(super) fn scan(root: &Path, local: &Patterns) -> Result<Self, Failure> {
        let mut files = Self::default();
        let metadata = root.metadata().map_err(failed_at(root))?;
        if !metadata.is_dir() {
            return Err(refusal(
                root,
                "not a directory; name the directory that contains the application's data",
            ));
        }
        files.add(root, &metadata)?;
        files.add_contents(ROOT, root, Path::new(""), local, &[])?;
        Ok(files)
    }

    /// Adds a file or a directory from elsewhere at a relative `place`, without the contents of the `omitted` paths.
    pub(super) fn graft(
        &mut self,
        source: &Path,
        place: &Path,
        local: &Patterns,
        omitted: &[PathBuf],
    ) -> Result<(), Failure> {
        let parent = self.tree.make_directories(place.parent().unwrap_or(place), 0o755)?;
        self.paths.resize(self.tree.inodes.len(), PathBuf::new());
        let metadata = source.metadata().map_err(failed_at(source))?;
        let inode = self.add(source, &metadata)?;
        self.tree.link(parent, place.file_name().unwrap_or_default(), inode);
        if metadata.is_dir() {
            self.add_contents(inode, source, place, local, omitted)
        } else {
            Ok(())
        }
    }

    /// Adds everything below `root`, which is the newest inode, so that the entries stay in order.
    fn add_contents(
        &mut self,
        inode: u32,
        root: &Path,
        place: &Path,
        local: &Patterns,
        omitted: &[PathBuf],
    ) -> Result<(), Failure> {
        // The links in a volume are meant for a container, so their targets on the host say nothing.
        let is_folder = inode == ROOT;
        let mut pending = VecDeque::from([(inode, root.to_owned())]);
        while let Some((parent, directory)) = pending.pop_front() {
            if directory.join("db.sqlite").is_file() && directory.join("raft").is_dir() {
                return Err(refusal(
                    &directory,
                    "this is the data directory of a node; name only the application's data",
                ));
            }
            for path in list(&directory).map_err(failed_at(&directory))? {
                let metadata = path.symlink_metadata().map_err(failed_at(&path))?;
                let relative = &place.join(path.strip_prefix(root).unwrap_or(&path));
                let bytes = relative.as_os_str().as_bytes();
                let is_local = local.matches(bytes) && super_journal_suffix(bytes).is_none();
                self.excluded.extend(is_local.then(|| relative.to_owned()));
                let is_local = is_local || omitted.contains(&path);
                if (is_local && !metadata.is_dir())
                    || metadata.file_type().is_socket()
                    || path == root.join(LOST_AND_FOUND)
                    || is_wal_index(&path)
                {
                    continue;
                }
                let inode = self.add(&path, &metadata)?;
                self.tree.entries.push(Entry {
                    parent,
                    name: path.file_name().unwrap_or_default().as_bytes().to_vec().into(),
                    inode,
                });
                if let Some(target) = (metadata.is_symlink() && is_folder)
                    .then(|| resolve(&path))
                    .filter(|target| !target.starts_with(root))
                {
                    self.outward_links.push((path.clone(), target));
                }
                if metadata.is_dir() && !is_local {
                    pending.push_back((inode, path));
                }
            }
        }
        Ok(())
    }

    /// Adds an inode, or counts another hard link to one. Returns its number.
    fn add(&mut self, path: &Path, metadata: &Metadata) -> Result<u32, Failure> {
        if let Some(known) =
            self.number(metadata.ino(), metadata.dev()).and_then(|id| self.tree.inodes.get_mut(&id))
        {
            known.links += 1;
            return Ok(known.id);
        }
        let id = u32::try_from(self.paths.len() + 1).ok().filter(|id| *id <= FILES_MAX);
        let id = id.ok_or_else(|| {
            refusal(
                path,
                &format!("a directory has at most {FILES_MAX} files; exclude some with --local"),
            )
        })?;
        let target = if metadata.is_symlink() {
            path.read_link().map_err(failed_at(path))?
        } else {
            PathBuf::new()
        };
        let time = |seconds: i64, nanoseconds| {
            seconds.saturating_mul(1_000_000_000).saturating_add(nanoseconds)
        };
        let inode = Inode {
            id,
            mode: mode_without_access_control_list(path, metadata.mode()),
            uid: metadata.uid(),
            gid: metadata.gid(),
            links: 1,
            size: if metadata.is_file() { metadata.len() } else { target.as_os_str().len() as u64 },
            mtime: time(metadata.mtime(), metadata.mtime_nsec()),
            ctime: time(metadata.ctime(), metadata.ctime_nsec()),
            target: target.as_os_str().as_bytes().to_vec().into(),
        };
        inode.check().map_err(|problem| {
            refusal(path, &format!("{problem}; move the file, or exclude it with --local"))
        })?;
        if !metadata.is_dir() {
            self.numbers.entry(metadata.ino()).or_default().push((metadata.dev(), id));
        }
        if has_access_control_list(path) {
            self.warnings.push(format!(
                "{} has an access control list, which is not copied; only the mode {:o} will apply",
                path.display(),
                inode.mode & 0o777
            ));
        }
        self.tree.inodes.insert(id, inode);
        self.paths.push(path.to_owned());
        Ok(id)
    }

    fn number(&self, inode: u64, device: u64) -> Option<u32> {
        self.numbers.get(&inode)?.iter().find(|it| it.0 == device).map(|it| it.1)
    }

    fn path(&self, id: u32) -> &Path {
        &self.paths[id as usize - 1]
    }

    /// Checks that no visible process has a file open or mapped. Inodes are compared, because containers see other paths.
    pub(super) fn check_unused(&self) -> Result<(), Failure> {
        for process in processes() {
            let opened = |descriptor: PathBuf| {
                // Examining an unrelated file could hang on its file system.
                let details = text(process.join("fdinfo").join(descriptor.file_name()?));
                if let Some(inode) = details.lines().find_map(|it| it.strip_prefix("ino:")) {
                    self.numbers.get(&inode.trim().parse().ok()?)?;
                }
                descriptor.metadata().ok().and_then(|it| self.number(it.ino(), it.dev()))
            };
            let mapped = |line: &str| {
                let candidates =
                    self.numbers.get(&line.split_whitespace().nth(4)?.parse().ok()?)?;
                candidates
                    .iter()
                    .map(|it| it.1)
                    .find(|id| Path::new(line).file_name() == self.path(*id).file_name())
            };
            let used = list(&process.join("fd")).unwrap_or_default().into_iter().find_map(opened);
            if let Some(id) = used.or_else(|| text(process.join("maps")).lines().find_map(mapped)) {
                let problem =
                    format!("{} uses this file; stop the application first", describe(&process));
                return Err(refusal(self.path(id), &problem));
            }
        }
        Ok(())
    }
}

impl Contents for LocalFiles {
    fn read(&self, range: FileRange) -> Result<Vec<u8>, Failure> {
        let (path, mut bytes) = (self.path(range.inode), vec![0; range.length as usize]);
        read_at(path, range.offset, &mut bytes).map(|()| bytes).map_err(failed_at(path))
    }
}

/// The other visible processes whose working directory is at or below a canonical path.
pub(super) fn processes_within(root: &Path) -> impl Iterator<Item = String> {
    let is_within = move |process: &PathBuf| {
        !process.ends_with(std::process::id().to_string())
            && process.join("cwd").read_link().is_ok_and(|it| it.starts_with(root))
    };
    processes().filter(is_within).map(|it| describe(&it))
}

/// The directories of the visible processes in `/proc`.
fn processes() -> impl Iterator<Item = PathBuf> {
    let is_process = |path: &PathBuf| {
        path.file_name().is_some_and(|it| it.as_bytes().iter().all(u8::is_ascii_digit))
    };
    list(Path::new("/proc")).unwrap_or_default().into_iter().filter(is_process)
}

fn describe(process: &Path) -> String {
    let id = process.file_name().unwrap_or_default().display();
    format!("process {id} ({})", text(process.join("comm")).trim())
}

/// The contents of a file in `/proc`; empty if the process has exited.
fn text(path: PathBuf) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn has_access_control_list(path: &Path) -> bool {
    ["system.posix_acl_access", "system.posix_acl_default"]
        .into_iter()
        .any(|name| lgetxattr(path, name, &mut [0_u8; 0][..]).is_ok())
}

/// With an access control list, the group's bits of a mode are the most that any entry grants. Without
/// the list, they would open the file to its group, so they are reduced to the group's own entry.
fn mode_without_access_control_list(path: &Path, mode: u32) -> u32 {
    /// The list has a version of 4 bytes, and then entries with a tag, permissions and an ID.
    const VERSION_BYTES: usize = 4;
    const OWNING_GROUP_TAG: u8 = 4;
    const LIST_BYTES_MAX: usize = 4096;

    let mut list = [0_u8; LIST_BYTES_MAX];
    let length = lgetxattr(path, "system.posix_acl_access", &mut list[..]).unwrap_or(0);
    let (entries, _) = list.get(VERSION_BYTES..length).unwrap_or_default().as_chunks::<8>();
    match entries.iter().find(|entry| entry[0] == OWNING_GROUP_TAG) {
        Some([_, _, permissions, ..]) => mode & (!0o070 | u32::from(*permissions) << 3),
        None => mode,
    }
}

/// Reads a regular file, without following a link or waiting for a FIFO that has taken its place.
fn read_at(path: &Path, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    File::from(rustix::fs::open(path, flags, Mode::empty())?).read_exact_at(bytes, offset)
}

/// Whether a file is the `-shm` file of a SQLite database, which SQLite rebuilds. Of an encrypted database, only the
/// WAL is recognizable.
fn is_wal_index(path: &Path) -> bool {
    let Some(database) = path.as_os_str().as_bytes().strip_suffix(b"-shm") else { return false };
    let header = |suffix: &[u8]| {
        let (path, mut header) = ([database, suffix].concat(), [0; 16]);
        read_at(Path::new(std::ffi::OsStr::from_bytes(&path)), 0, &mut header).map(|()| header)
    };
    let is_in_use = header(b"").is_ok_and(|bytes| bytes.starts_with(rq_backup::SQLITE_MAGIC))
        || header(Companion::Wal.suffix()).is_ok_and(|bytes| Companion::Wal.has_header(&bytes));
    is_in_use && path.is_file()
}

/// The path to which a symbolic link leads, even if nothing exists there.
fn resolve(link: &Path) -> PathBuf {
    link.canonicalize().unwrap_or_else(|_| {
        let mut path = PathBuf::new();
        for part in link.with_file_name(link.read_link().unwrap_or_default()).components() {
            if part == Component::ParentDir {
                path.pop();
            } else {
                path.push(part);
            }
        }
        path
    })
}
