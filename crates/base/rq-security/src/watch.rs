//! Detects that files have changed.
//!
//! Nothing runs in the background: callers poll, and the file system is checked at most once per interval. Changes are
//! detected by identity, size and modification time, following symbolic links, so a rename, a rewrite and a swapped
//! link all count.

use std::{
    fmt::Display,
    fs,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    sync::{Mutex, TryLockError},
    time::{Duration, Instant},
};

use rq_sync::lock;

/// The minimum time between checks of the files. The first use after that notices a change.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A group of files that are loaded together.
pub(crate) struct Watch {
    paths: Vec<PathBuf>,
    interval: Duration,
    state: Mutex<LastCheck>,
}

struct LastCheck {
    checked_at: Instant,
    seen: Vec<Option<Signature>>,
    /// The text of the last failure, so that it is reported once and not at every check.
    failure: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Signature {
    device: u64,
    inode: u64,
    size: u64,
    modified: (i64, i64),
}

/// The result of checking the files.
pub(crate) enum Refresh<E> {
    /// No check is due, nothing changed, or another thread is checking.
    Unchanged,
    /// The files changed and were loaded.
    Loaded,
    /// The files changed and loading them failed for a reason not reported before.
    Failed(E),
}

impl Watch {
    /// Records the current state of the files. Call it before first reading them, so that a concurrent change is detected later.
    pub(crate) fn new(paths: Vec<PathBuf>, interval: Duration) -> Self {
        let seen = signatures(&paths);
        let state = Mutex::new(LastCheck { checked_at: Instant::now(), seen, failure: None });
        Self { paths, interval, state }
    }

    /// The error of the last load, if the current files are invalid.
    pub(crate) fn failure(&self) -> Option<String> {
        lock(&self.state).failure.clone()
    }

    /// Checks the files if the interval has passed, and calls `load` if they changed or if the last load
    /// failed. Loads never overlap; a concurrent caller continues with the previous state.
    pub(crate) fn refresh<E: Display>(&self, load: impl FnOnce() -> Result<(), E>) -> Refresh<E> {
        let mut state = match self.state.try_lock() {
            Ok(state) => state,
            Err(TryLockError::WouldBlock) => return Refresh::Unchanged,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
        };
        if state.checked_at.elapsed() < self.interval {
            return Refresh::Unchanged;
        }
        let now = signatures(&self.paths);
        state.checked_at = Instant::now();
        if now == state.seen && state.failure.is_none() {
            return Refresh::Unchanged;
        }
        state.seen = now;
        match load() {
            Ok(()) => {
                state.failure = None;
                Refresh::Loaded
            }
            // A certificate without its key, or half a file, is normal during a rotation. Report it only if the next
            // check fails too.
            Err(_) if self.was_just_written() => {
                state.seen.clear();
                Refresh::Unchanged
            }
            Err(error) => {
                let text = error.to_string();
                if state.failure.as_ref() == Some(&text) {
                    return Refresh::Unchanged;
                }
                state.failure = Some(text);
                Refresh::Failed(error)
            }
        }
    }

    fn was_just_written(&self) -> bool {
        let age = |path: &PathBuf| fs::metadata(path).ok()?.modified().ok()?.elapsed().ok();
        self.paths.iter().filter_map(age).any(|age| age < self.interval)
    }
}

fn signatures(paths: &[PathBuf]) -> Vec<Option<Signature>> {
    paths
        .iter()
        .map(|path| {
            let metadata = fs::metadata(path).ok()?;
            Some(Signature {
                device: metadata.dev(),
                inode: metadata.ino(),
                size: metadata.size(),
                modified: (metadata.mtime(), metadata.mtime_nsec()),
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::{fs::File, os::unix::fs::symlink, time::SystemTime};

    use super::*;

    fn loads(watch: &Watch) -> bool {
        matches!(watch.refresh(|| Ok::<_, String>(())), Refresh::Loaded)
    }

    #[test]
    fn each_kind_of_change_is_noticed_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, "one").unwrap();
        let watch = Watch::new(vec![path.clone()], Duration::ZERO);
        assert!(!loads(&watch), "nothing changed");

        fs::write(&path, "longer").unwrap();
        assert!(loads(&watch), "size");
        assert!(!loads(&watch));

        File::options()
            .write(true)
            .open(&path)
            .unwrap()
            .set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(1))
            .unwrap();
        assert!(loads(&watch), "an older modification time is a change too");

        let other = folder.path().join("other");
        fs::write(&other, "longer").unwrap();
        fs::rename(&other, &path).unwrap();
        assert!(loads(&watch), "renamed over");

        fs::remove_file(&path).unwrap();
        assert!(loads(&watch), "gone");
        assert!(!loads(&watch), "still gone");
    }

    #[test]
    fn swapped_symbolic_links_are_followed() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::write(path("a"), "same").unwrap();
        fs::write(path("b"), "same").unwrap();
        symlink(path("a"), path("link")).unwrap();
        let watch = Watch::new(vec![path("link")], Duration::ZERO);
        symlink(path("b"), path("new")).unwrap();
        fs::rename(path("new"), path("link")).unwrap();
        assert!(loads(&watch));
    }

    #[test]
    fn a_failure_is_reported_once_and_retried() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let watch = Watch::new(vec![path.clone()], Duration::ZERO);
        fs::write(&path, "x").unwrap();
        let fail =
            |text: &str| matches!(watch.refresh(|| Err(text.to_owned())), Refresh::Failed(_));
        assert!(fail("first"));
        assert!(!fail("first"));
        assert!(fail("second"), "another reason is news");
        assert!(loads(&watch), "tried again although the file did not change");
        assert!(!loads(&watch));
    }

    #[test]
    fn a_rotation_in_progress_is_not_reported_as_a_failure() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let interval = Duration::from_secs(10);
        let watch = Watch::new(vec![path.clone()], interval);
        let fails = || {
            watch.state.lock().unwrap().checked_at = Instant::now().checked_sub(interval).unwrap();
            matches!(watch.refresh(|| Err("half a file")), Refresh::Failed(_))
        };
        fs::write(&path, "x").unwrap();
        assert!(!fails());
        assert_eq!(watch.failure(), None);
        let file = File::options().write(true).open(&path).unwrap();
        file.set_modified(file.metadata().unwrap().modified().unwrap() - interval).unwrap();
        assert!(fails(), "it has stayed that way");
    }

    #[test]
    fn files_are_not_checked_again_within_the_interval() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let watch = Watch::new(vec![path.clone()], Duration::from_secs(3600));
        fs::write(&path, "x").unwrap();
        assert!(!loads(&watch));
    }
}
