//! Compiles SQLite with the options the engine needs.
//!
//! They influence results and pages: a change of them is a change of the rules by which entries are applied.

#[path = "build/arithmetic.rs"]
mod arithmetic;
#[path = "build/charges.rs"]
mod charges;
#[path = "build/fixes/mod.rs"]
mod fixes;
#[path = "build/patches.rs"]
mod patches;

use std::{env, fs, path::Path};

/// Defined as they stand here. What is *not* here matters as much: no `ENABLE_MATH_FUNCTIONS` (ours are equal on
/// every CPU), no `ENABLE_STAT4` (its samples are drawn at random).
const OPTIONS: &[(&str, Option<&str>)] = &[
    ("HAVE_ISNAN", None),
    ("HAVE_LOCALTIME_R", None),
    ("HAVE_USLEEP", Some("1")),
    ("SQLITE_CORE", None),
    ("SQLITE_DEFAULT_FOREIGN_KEYS", Some("0")),
    ("SQLITE_DEFAULT_MEMSTATUS", Some("0")),
    ("SQLITE_DQS", Some("3")),
    ("SQLITE_ENABLE_API_ARMOR", None),
    ("SQLITE_ENABLE_COLUMN_METADATA", None),
    ("SQLITE_ENABLE_DBPAGE_VTAB", None),
    ("SQLITE_ENABLE_DBSTAT_VTAB", None),
    ("SQLITE_ENABLE_FTS3", None),
    ("SQLITE_ENABLE_FTS3_PARENTHESIS", None),
    ("SQLITE_ENABLE_FTS4", None),
    ("SQLITE_ENABLE_FTS5", None),
    ("SQLITE_ENABLE_GEOPOLY", None),
    ("SQLITE_ENABLE_LOAD_EXTENSION", Some("1")),
    ("SQLITE_ENABLE_PREUPDATE_HOOK", None),
    ("SQLITE_ENABLE_RTREE", None),
    ("SQLITE_ENABLE_SESSION", None),
    ("SQLITE_SOUNDEX", None),
    ("SQLITE_THREADSAFE", Some("1")),
    ("SQLITE_USE_URI", None),
    // On macOS, allocations would have other sizes, which count against an entry's memory limit.
    ("SQLITE_WITHOUT_ZONEMALLOC", None),
];

fn main() {
    let folder = rq_sqlite_source::FOLDER;
    assert!(!folder.is_empty(), "libsqlite3-sys was built for build scripts without its source");
    let source = fs::read_to_string(Path::new(folder).join("sqlite3.c")).expect("SQLite's source");
    let out = env::var("OUT_DIR").expect("Cargo sets OUT_DIR");
    let patched = fixes::apply(&arithmetic::apply(patches::apply(source)));
    fs::write(Path::new(&out).join("sqlite3.c"), patched).expect("a writable OUT_DIR");
    let mut build = cc::Build::new();
    build.file("src/c/sqlite.c").include(out).include(folder).warnings(false).debug(false);
    for (name, value) in OPTIONS {
        build.define(name, *value);
    }
    // Without optimization SQLite would dominate the tests.
    if env::var("OPT_LEVEL").is_ok_and(|level| level == "0") {
        build.opt_level(1);
    }
    build.compile("rq_sqlite3");
    println!("cargo::rerun-if-changed=src/c");
    println!("cargo::rerun-if-changed=build.rs");
}
