//! Tells other threads the highest entry whose effect a reader may have seen.
//!
//! The applied index is published after a commit, which is too late for that purpose. The start of
//! COMMIT is too early, because a large commit takes seconds, and VACUUM has no separate COMMIT. So
//! SQLite calls us between writing the commit frame and publishing that frame to readers.

#![expect(unsafe_code, reason = "declares a function of wal_io.c")]

use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

unsafe extern "C" {
    safe fn rq_observe_commits(observer: Option<extern "C" fn()>);
}

thread_local! {
    /// The reach that the commits of this thread raise, and the index to which they raise it.
    static OBSERVER: RefCell<Option<(Reach, u64)>> = const { RefCell::new(None) };
}

/// The highest entry that may be visible in a database. Clones share the value.
#[derive(Clone, Debug, Default)]
pub struct Reach(Arc<AtomicU64>);

impl Reach {
    /// The index of that entry.
    pub fn index(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }

    /// Records that the entry at `index` is about to become visible.
    pub fn raise(&self, index: u64) {
        self.0.fetch_max(index, Ordering::SeqCst);
    }

    /// Runs `apply`, and raises the reach to `index` just before any of its commits becomes visible.
    pub fn raise_at_commit<T>(&self, index: u64, apply: impl FnOnce() -> T) -> T {
        OBSERVER.set(Some((self.clone(), index)));
        rq_observe_commits(Some(before_commit));
        let result = apply();
        rq_observe_commits(None);
        OBSERVER.set(None);
        result
    }
}

extern "C" fn before_commit() {
    OBSERVER.with_borrow(|observer| {
        if let Some((reach, index)) = observer {
            reach.raise(*index);
        }
    });
}

#[cfg(test)]
mod tests {
    use rusqlite::Connection;

    use super::*;

    #[test]
    fn the_reach_rises_after_the_work_and_before_the_end_of_the_commit() {
        let directory = tempfile::tempdir().unwrap();
        let options =
            crate::Options::new(directory.path().join("db"), directory.path().join("scratch"));
        // Opening a database configures the library.
        drop(crate::Database::open(&options, crate::WriterOptions::default()).unwrap());
        let mut connection = Connection::open(directory.path().join("plain")).unwrap();
        connection
            .execute_batch("PRAGMA journal_mode = WAL; PRAGMA cache_size = 5; CREATE TABLE t (x)")
            .unwrap();
        let reach = Reach::default();
        let (observed, at_commit) = (reach.clone(), Reach::default());
        let recorded = at_commit.clone();
        let record = move |_: &mut rusqlite::hooks::Wal, _| {
            recorded.raise(observed.index());
            Ok(())
        };
        connection.wal_hook(Some(record)).unwrap();
        let run = |index, sql| reach.raise_at_commit(index, || connection.execute_batch(sql));

        run(1, "BEGIN; INSERT INTO t VALUES (zeroblob(1000000))").unwrap();
        assert_eq!(reach.index(), 0, "frames that spill into the WAL are not visible");
        run(1, "COMMIT").unwrap();
        assert_eq!(at_commit.index(), 1);
        run(2, "VACUUM").unwrap();
        assert_eq!(at_commit.index(), 2);
        run(3, "BEGIN; DELETE FROM t; ROLLBACK").unwrap();
        assert_eq!(reach.index(), 2);
    }
}
