//! Sets up SQLite once for the process: allocator, random numbers, system calls.

pub(crate) mod compile_options;

use crate::{error::OpenError, memory, prng, vfs::disk_full};

/// Sets up what all connections of the process share, once. Must be called before SQLite is used.
///
/// # Errors
/// SQLite was already initialized, so its internal random numbers would differ between nodes.
pub(crate) fn prepare_library() -> Result<(), OpenError> {
    memory::install();
    if !prng::install() {
        let reason = "SQLite was used before the first database was opened".to_owned();
        return Err(OpenError::Build(reason));
    }
    disk_full::install();
    Ok(())
}
