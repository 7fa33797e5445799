//! Where the source of SQLite stands, so that `rq-sqlite` can compile it with options of its own.
//!
//! To be used by build scripts only: as an ordinary dependency it would link a second SQLite.

/// The folder with `sqlite3.c` and `sqlite3.h`.
pub const FOLDER: &str = env!("RQ_SQLITE_SOURCE");
