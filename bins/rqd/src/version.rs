//! Prints the version line, with Go's names for systems and processors.

pub use rq_http::{architecture, operating_system};

/// The version of this program.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));
/// The commit it was built from, or `unknown` if the builder did not say.
pub const COMMIT: &str = env!("RQ_BUILD_COMMIT");
/// The compiler it was built with, for example `rustc1.100.0`.
pub const COMPILER: &str = concat!("rustc", env!("RQ_BUILD_RUSTC"));

/// Gives the line of `-version`, under the name the program was called by.
pub fn line(program: &str, sqlite_version: &str) -> String {
    let (system, processor) = (operating_system(), architecture());
    format!(
        "{program} {VERSION} {system} {processor} {COMPILER} sqlite{sqlite_version} \
         (commit {COMMIT}, compiler rustc)\n"
    )
}
