//! Hands on what the library that brings SQLite's source says to build scripts behind it.

fn main() {
    // Built with the whole workspace, and not for a build script, the library brings bindings alone.
    let folder = std::env::var("DEP_SQLITE3_INCLUDE").unwrap_or_default();
    println!("cargo::rustc-env=RQ_SQLITE_SOURCE={folder}");
    println!("cargo::rerun-if-env-changed=DEP_SQLITE3_INCLUDE");
}
