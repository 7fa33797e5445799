//! Finds other processes that have the database open.

use std::path::Path;

use super::wal_index::WalIndex;
use crate::read::readers::Readers;

impl Readers {
    /// The ID of another process that has the database open, if the operating system reports one. While there is one,
    /// the file cannot be replaced.
    pub fn other_user(&self) -> Option<u32> {
        other_user(self.file().0)
    }
}

/// Each connection that has read anything holds a lock on the WAL index. [`WalIndex`] keeps its
/// descriptor open, so this process does not lose its own locks.
fn other_user(database: &Path) -> Option<u32> {
    WalIndex::open(database).ok()?.other_user()
}

#[cfg(test)]
mod tests {
    use std::{env, os::unix::process::parent_id, process::Command};

    use super::*;
    use crate::testing::BareDatabase;

    /// Set in the child process, to the path of its parent's database.
    const DATABASE: &str = "RQ_TEST_PARENT_DATABASE";

    #[test]
    fn a_process_is_found_by_others_even_after_it_has_searched_itself() {
        if let Some(path) = env::var_os(DATABASE) {
            assert_eq!(other_user(Path::new(&path)), Some(parent_id()));
            return;
        }
        let database = BareDatabase::new();
        let readers = &database.parts.readers;
        database.ask("SELECT 'tables: ' || count(*) FROM sqlite_schema");
        assert_eq!(readers.other_user(), None);

        let mut child = Command::new(env::current_exe().unwrap());
        child.arg("a_process_is_found_by_others").env(DATABASE, readers.file().0);
        let output = String::from_utf8(child.output().unwrap().stdout).unwrap();
        assert!(output.contains("ok. 1 passed"), "{output}");
    }
}
