//! Finds the SQLite databases below a directory, by their headers. Symbolic links are not followed.
//!
//! A directory is listed again only if it has changed. A known database is never opened here, because closing a
//! descriptor would drop this process's SQLite locks.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, ErrorKind, Read as _},
    path::Path,
    time::{Duration, Instant},
};

use super::{Selection, WatchOptions, source::FileStamp};

const MAGIC: &[u8; 16] = b"SQLite format 3\0";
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
    next_scan: Option<Instant>,
}

#[derive(Default)]
struct Listing {
    /// The directory's attributes and the time of the listing, if the listing can be reused.
    taken: Option<(FileStamp, Instant)>,
    directories: Vec<String>,
    /// The files that may still become databases.
    candidates: Vec<String>,
    errors: Vec<String>,
}

enum FileKind {
    Database,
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
        self.listings.values().flat_map(|listing| &listing.errors).cloned().collect()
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
        let (began, mut earlier) = (Instant::now(), std::mem::take(&mut self.listings));
        let (mut found, mut pending) = (Vec::new(), vec![String::new()]);
        while let Some(prefix) = pending.pop() {
            let path = options.path.join(&prefix);
            let stamp = FileStamp::of(&path).ok().filter(FileStamp::is_settled);
            let is_current = |listing: &Listing| {
                listing.errors.is_empty()
                    && listing.taken.is_some_and(|(taken, time)| {
                        Some(taken) == stamp && time.elapsed() < LISTING_LIFETIME
                    })
            };
            let mut listing = earlier.remove(&prefix).filter(is_current).unwrap_or_else(|| {
                let mut listing = Listing { taken: stamp.zip(Some(began)), ..Listing::default() };
                if let Err(error) =
                    listing.read(&path, &prefix, &|name| !is_known(name) && is_selected(name))
                {
                    listing.record_error(&path, &error);
                }
                listing
            });
            for name in std::mem::take(&mut listing.candidates) {
                let path = options.path.join(&name);
                match examine(&path) {
                    Ok(FileKind::Database) => found.push(name),
                    Ok(FileKind::Undecided) => listing.candidates.push(name),
                    Ok(FileKind::Other) => {}
                    Err(error) => listing.record_error(&path, &error),
                }
            }
            pending.extend_from_slice(&listing.directories);
            self.listings.insert(prefix, listing);
        }
        self.next_scan = Some(Instant::now() + PAUSE_MAX.min(began.elapsed() * PAUSE_FACTOR));
        found
    }
}

impl Listing {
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
            let is_skipped = is_auxiliary(&name, kind.is_dir());
            if is_skipped || !(kind.is_dir() || kind.is_file() && is_wanted(&name)) {
                continue;
            }
            if entry.file_name().to_str().is_none() {
                if kind.is_dir() || matches!(examine(&entry.path()), Ok(FileKind::Database)) {
                    self.record_error(
                        &entry.path(),
                        &io::Error::other("the name is not UTF-8; rename it"),
                    );
                }
            } else if kind.is_dir() {
                self.directories.push(format!("{name}/"));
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

fn examine(path: &Path) -> io::Result<FileKind> {
    let stamp = FileStamp::of(path)?;
    if stamp.bytes >= PAGE_BYTES_MIN {
        let mut header = Vec::new();
        File::open(path)?.take(MAGIC.len() as u64).read_to_end(&mut header)?;
        if header == MAGIC {
            return Ok(FileKind::Database);
        }
    }
    Ok(if stamp.bytes == 0 || stamp.age() < GROWTH_TIME {
        FileKind::Undecided
    } else {
        FileKind::Other
    })
}
