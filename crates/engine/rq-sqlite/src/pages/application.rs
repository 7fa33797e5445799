//! A stand-in for an application on a mount, for tests of page entries that need no FUSE.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use rusqlite::Connection;

use crate::{
    connection::PAGE_SIZE,
    entry::page_commit::{PageCommit, PageRecord},
    file::sums::page_sum,
    read::readers::Readers,
};

/// A copy of a database in memory: its pages, page 1 first.
#[derive(Clone, Debug, Default)]
pub struct ApplicationCopy(pub Vec<Vec<u8>>);

impl ApplicationCopy {
    /// Copies the current database.
    pub fn of(readers: &Readers) -> Self {
        let mut reader = readers.page_reader().unwrap();
        let count = reader.begin().unwrap().page_count;
        let mut pages = Vec::new();
        reader.read(1..=count, |_, data| pages.push(data.to_vec())).unwrap();
        Self(pages)
    }

    /// The copy after an ordinary SQLite connection has run `sql` on it, in a file in `directory`.
    ///
    /// # Errors
    /// SQLite's message.
    pub fn after(&self, sql: &str, directory: &Path) -> Result<Self, String> {
        let path = directory.join("application.db");
        fs::write(&path, self.0.concat()).unwrap();
        let sql = format!("PRAGMA synchronous = OFF; {sql}");
        Connection::open(&path).unwrap().execute_batch(&sql).map_err(|error| error.to_string())?;
        Ok(Self(
            fs::read(path)
                .unwrap()
                .chunks(PAGE_SIZE.try_into().unwrap())
                .map(<[u8]>::to_vec)
                .collect(),
        ))
    }

    /// The commit that leads from this copy to `next`. It always includes page 1.
    pub fn commit_to(&self, next: &Self, id: u64, base: u64) -> PageCommit {
        let mut records = Vec::new();
        for (data, number) in next.0.iter().zip(1_u32..) {
            let old = self.0.get(number as usize - 1);
            if number == 1 || old != Some(data) {
                let before = old.map_or(0, |old| page_sum(number, old));
                PageRecord { number, before, data }.append_to(&mut records);
            }
        }
        PageCommit {
            id,
            base,
            page_count: next.0.len().try_into().unwrap(),
            records: records.into(),
        }
    }

    /// The checksums of the pages, as a mount sends them.
    pub fn checksums(&self) -> Vec<u8> {
        self.0
            .iter()
            .zip(1..)
            .flat_map(|(data, number)| page_sum(number, data).to_le_bytes())
            .collect()
    }
}
