//! Finds the SQLite databases below a directory, by their headers.
//!
//! A database behind a symbolic link is reported instead of archived: the link may lead to the data
//! of another user, and a restore could not bring the link back.
//!
//! A directory is listed again only if it has changed. A known database is never opened here, because closing a
//! descriptor would drop this process's SQLite locks.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, ErrorKind, Read as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use super::{Selection, WatchOptions, source::FileStamp};

const MAGIC: &[u8; 16] = b"SQLite format 3\0";
/// The first bytes of a WAL, for both byte orders of its checksums. Encryption leaves them as they are.
const WAL_MAGICS: [[u8; 4]; 2] = [[0x37, 0x7f, 0x06, 0x82], [0x37, 0x7f, 0x06, 0x83]];
/// The size of the smallest database.
const PAGE_BYTES_MIN: u64 = 512;
/// How long a listing is trusted. Overwriting another file with a database does not change the directory.
const LISTING_LIFETIME: Duration = Duration::from_secs(300);
/// How long after its last change a file may still be an incomplete database.
const GROWTH_TIME: Duration = Duration::from_secs(10);
/// The pause after a scan is this many times as long as the scan, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 50;
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Remembers the directories that were searched.
#[derive(Default)]
pub(super) struct Scanner {
    /// The listings by relative path, which is empty or ends with `/`.
    listings: BTreeMap<String, Listing>,
    /// The links that lead to unarchived databases, by relative path, each with one such database.
    linked: BTreeMap<String, PathBuf>,
    /// The relative paths of the files that cannot be read, but have had a WAL. A file stays listed
    /// after its application has removed the WAL.
    pub(super) unreadable: BTreeSet<String>,
    next_scan: Option<Instant>,
}

#[derive(Default)]
struct Listing {
    /// The directory's attributes and the time of the listing, if the listing can be reused.
    taken: Option<(FileStamp, Instant)>,
    directories: Vec<String>,
    /// The symbolic links to directories.
    links: Vec<String>,
    /// The files that may still become databases.
    candidates: Vec<String>,
    errors: Vec<String>,
}

enum FileKind {
    Database,
    /// A file with a WAL that cannot be read as a database, as if it is encrypted.
    Unreadable,
    Undecided,
    Other,
}

impl Scanner {
    pub(super) fn is_due(&self) -> bool {
        self.next_scan.is_none_or(|time| time <= Instant::now())
    }

    pub(super) fn forget_listings(&mut self) {
        self.listings.clear();
    }

    pub(super) fn errors(&self) -> Vec<String> {
        let errors = self.listings.values().flat_map(|listing| &listing.errors);
        let unreadable = self.unreadable.iter().map(|name| {
            format!(
                "{name} is not archived: it has a SQLite WAL, but is encrypted, damaged or not readable for this user. \
                 Back it up in another way, and add {}",
                rq_text::command_line(&["--skip-file", &exact_pattern(name)])
            )
        });
        errors.cloned().chain(self.link_errors()).chain(unreadable).collect()
    }

    pub(super) fn link_errors(&self) -> impl Iterator<Item = String> {
        self.linked.iter().map(|(link, database)| {
            format!(
                "{link} is a symbolic link, so {} is not archived. Replace the link with a bind mount, \
                 or give its target a watcher of its own and add {}",
                database.display(),
                rq_text::command_line(&["--skip-link", &exact_pattern(link)])
            )
        })
    }

    /// Returns the relative paths of the databases that are not known yet.
    pub(super) fn scan(
        &mut self,
        options: &WatchOptions,
        is_known: &dyn Fn(&str) -> bool,
    ) -> Vec<String> {
        let Selection::Directory(is_selected) = &options.selection else {
            let is_new = !is_known("") && options.path.metadata().is_ok_and(|file| file.len() > 0);
            return Vec::from_iter(is_new.then(String::new));
        };
        let began = Instant::now();
        let mut earlier = std::mem::take(&mut self.listings);
        self.linked.clear();
        let mut found = Vec::new();
        let mut visited = BTreeSet::new();

        // Each directory comes with the first link on the way to it, if there is one.
        let mut pending = vec![(String::new(), None::<String>)];
        while let Some((prefix, link)) = pending.pop() {
            let path = options.path.join(&prefix);
            if let Some(link) = &link {
                let is_unexplored = path.canonicalize().is_ok_and(|target| {
                    !target.starts_with(&options.path) && visited.insert((link.clone(), target))
                });
                if !is_unexplored || self.linked.contains_key(link) || (options.skips_link)(link) {
                    continue;
                }
            }

            let is_wanted = |name: &str| !is_known(name) && is_selected(name);
            let mut listing = Listing::renew(earlier.remove(&prefix), &path, &prefix, &is_wanted);
            for name in std::mem::take(&mut listing.candidates) {
                let path = options.path.join(&name);
                let link = link.as_ref().or(path.is_symlink().then_some(&name));
                let kind = match link {
                    Some(link) => Ok(self.examine_linked(options, link, &path)),
                    None => examine(&path),
                };
                match kind {
                    Ok(FileKind::Unreadable) => _ = self.unreadable.insert(name.clone()),
                    Ok(FileKind::Database) => _ = self.unreadable.remove(&name),
                    _ => {}
                }
                match kind {
                    Ok(FileKind::Database) if link.is_none() => found.push(name),
                    Ok(FileKind::Database | FileKind::Unreadable | FileKind::Undecided) => {
                        listing.candidates.push(name);
                    }
                    Ok(FileKind::Other) => {}
                    Err(error) => listing.record_error(&path, &error),
                }
            }

            if link.is_some() {
                // A link may lead to the files of other users, which are not the application's data.
                listing.errors.clear();
            }
            pending.extend(listing.directories.iter().map(|name| (name.clone(), link.clone())));
            for name in &listing.links {
                pending.push((format!("{name}/"), Some(link.as_ref().unwrap_or(name).clone())));
            }
            self.listings.insert(prefix, listing);
        }
        self.unreadable.retain(|name| options.path.join(name).exists());
        self.next_scan = Some(Instant::now() + PAUSE_MAX.min(began.elapsed() * PAUSE_FACTOR));
        found
    }

    /// Examines a file behind `link`, and records the link if the file is an unarchived database.
    fn examine_linked(&mut self, options: &WatchOptions, link: &str, path: &Path) -> FileKind {
        let Ok(target) = path.canonicalize() else { return FileKind::Undecided };
        let own_name = target.strip_prefix(&options.path).ok().and_then(Path::to_str);
        let is_archived = own_name.is_some_and(|name| match &options.selection {
            Selection::Directory(is_selected) => is_selected(name),
            Selection::File => false,
        });
        if is_archived || !target.is_file() || (options.skips_link)(link) {
            return FileKind::Other;
        }

        let kind = examine(&target).unwrap_or(FileKind::Other);
        if matches!(kind, FileKind::Database) {
            self.linked.entry(link.to_owned()).or_insert(target);
        }
        kind
    }
}

impl Listing {
    /// Returns the `earlier` listing if it is still valid, and otherwise lists the directory.
    fn renew(
        earlier: Option<Self>,
        directory: &Path,
        prefix: &str,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Self {
        let stamp = FileStamp::of(directory).ok().filter(FileStamp::is_settled);
        let is_current = |listing: &Self| {
            listing.errors.is_empty()
                && listing.taken.is_some_and(|(taken, time)| {
                    Some(taken) == stamp && time.elapsed() < LISTING_LIFETIME
                })
        };
        earlier.filter(is_current).unwrap_or_else(|| {
            let mut listing = Self { taken: stamp.zip(Some(Instant::now())), ..Self::default() };
            if let Err(error) = listing.read(directory, prefix, is_wanted) {
                listing.record_error(directory, &error);
            }
            listing
        })
    }

    fn read(
        &mut self,
        directory: &Path,
        prefix: &str,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> io::Result<()> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let Ok(kind) = entry.file_type() else { continue };
            let name = format!("{prefix}{}", entry.file_name().display());
            let is_directory = kind.is_dir() || kind.is_symlink() && entry.path().is_dir();
            let may_be_file = kind.is_file() || kind.is_symlink();
            let is_skipped = is_auxiliary(&name, is_directory);
            if is_skipped || !(is_directory || may_be_file && is_wanted(&name)) {
                continue;
            }
            if entry.file_name().to_str().is_none() {
                let is_database = || matches!(examine(&entry.path()), Ok(FileKind::Database));
                if kind.is_dir() || kind.is_file() && is_database() {
                    self.record_error(
                        &entry.path(),
                        &io::Error::other("the name is not UTF-8; rename it"),
                    );
                }
            } else if kind.is_dir() {
                self.directories.push(format!("{name}/"));
            } else if is_directory {
                self.links.push(name);
            } else {
                self.candidates.push(name);
            }
        }
        Ok(())
    }

    fn record_error(&mut self, path: &Path, error: &io::Error) {
        if error.kind() != ErrorKind::NotFound {
            self.errors.push(format!("{} is not archived: {error}", path.display()));
        }
    }
}

/// Whether a path belongs to a watcher, to the file system, or to an unfinished restore, or is a WAL, its
/// index, or a stale file that was set aside.
fn is_auxiliary(name: &str, is_directory: bool) -> bool {
    let endings: &[&str] = if is_directory {
        &[".rq-archive", "lost+found"]
    } else {
        &["-wal", "-shm", ".partial", ".rq-stale"]
    };
    endings.iter().any(|ending| name.ends_with(ending))
}

/// The pattern that matches a relative path.
fn exact_pattern(name: &str) -> String {
    // The wildcard stands for the characters that a pattern cannot have.
    format!("/{}", name.replace(['[', '{', '\\'], "?"))
}

/// The path of a database's WAL or WAL index.
fn companion(database: &Path, suffix: &str) -> PathBuf {
    let mut path = database.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// The first bytes of the file that would be the WAL of `database`.
fn read_wal_magic(database: &Path) -> io::Result<[u8; 4]> {
    let wal = companion(database, "-wal");
    // Opening a pipe would block.
    if !fs::metadata(&wal)?.is_file() {
        return Err(ErrorKind::NotFound.into());
    }
    let mut magic = [0; 4];
    File::open(wal)?.read_exact(&mut magic).map(|()| magic)
}

fn examine(path: &Path) -> io::Result<FileKind> {
    let stamp = FileStamp::of(path)?;
    if stamp.bytes >= PAGE_BYTES_MIN {
        let mut header = Vec::new();
        let read = File::open(path)
            .and_then(|file| file.take(MAGIC.len() as u64).read_to_end(&mut header));
        if header == MAGIC {
            return Ok(FileKind::Database);
        }
        match (read_wal_magic(path), read) {
            (Ok(magic), _) if WAL_MAGICS.contains(&magic) => return Ok(FileKind::Unreadable),
            (Err(error), Err(_)) if error.kind() == ErrorKind::PermissionDenied => {
                return Ok(FileKind::Unreadable);
            }
            (_, Err(error)) => return Err(error),
            // The WAL is empty until the first commit, and after some checkpoints. Its index shows that it is one.
            (Err(error), _) if error.kind() == ErrorKind::UnexpectedEof => {
                let has_index = companion(path, "-shm").is_file();
                return Ok(if has_index { FileKind::Unreadable } else { FileKind::Undecided });
            }
            _ => {}
        }
    }
    Ok(if stamp.bytes == 0 || stamp.age() < GROWTH_TIME {
        FileKind::Undecided
    } else {
        FileKind::Other
    })
}
