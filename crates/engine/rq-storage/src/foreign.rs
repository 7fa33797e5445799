//! Detects other programs' data in a new data directory. If a node started beside such data, it would look as if the
//! node had lost it.

use std::{io, path::Path};

use crate::{
    Error,
    error::ForeignData,
    files::{Files, read_full},
};

/// Files that identify an rqlite data directory, by version, newest first.
const RQLITE: [(&str, &str); 3] =
    [("wsnapshots", "10"), ("rsnapshots", "8 or 9"), ("raft.db", "7 or older")];
/// Files that identify the data directories of other databases.
const OTHERS: [(&str, &str); 8] = [
    ("PG_VERSION", "PostgreSQL"),
    ("ibdata1", "MySQL or MariaDB"),
    ("WiredTiger", "MongoDB"),
    ("metadata1", "dqlite"),
    ("member", "etcd"),
    ("appendonlydir", "Redis"),
    ("dump.rdb", "Redis"),
    ("serf", "Consul"),
];
/// The name of a node's own database.
const OURS: &str = "db.sqlite";
/// The first bytes of a SQLite database.
const SQLITE: &[u8; 16] = b"SQLite format 3\0";

/// Refuses a directory that holds another program's data.
///
/// # Errors
/// The directory holds such data, or cannot be read.
pub(crate) fn refuse(files: &dyn Files, directory: &Path) -> Result<(), Error> {
    let entries = files.list(directory).map_err(|error| Error::io("list", directory, error))?;
    let has = |name: &str| entries.iter().any(|entry| entry.name == name);
    let refuse = |found| Err(Error::Foreign { directory: directory.to_owned(), found });
    if let Some((file, version)) = RQLITE.into_iter().find(|(file, _)| has(file)) {
        return refuse(ForeignData::Rqlite { version, file });
    }
    if let Some((file, program)) = OTHERS.into_iter().find(|(file, _)| has(file)) {
        return refuse(ForeignData::Other { program, file });
    }
    // An interrupted first start of a node leaves `db.sqlite`. Opening it later shows whose it is.
    let files_of_others = entries.iter().filter(|entry| !entry.is_directory && entry.name != OURS);
    for entry in files_of_others {
        if is_sqlite(files, &entry.path).unwrap_or(false) {
            return refuse(ForeignData::Sqlite { path: entry.path.clone() });
        }
    }
    Ok(())
}

fn is_sqlite(files: &dyn Files, path: &Path) -> io::Result<bool> {
    let file = files.open(path)?;
    let mut beginning = [0; SQLITE.len()];
    Ok(read_full(&*file, &mut beginning, 0)? == SQLITE.len() && &beginning == SQLITE)
}
