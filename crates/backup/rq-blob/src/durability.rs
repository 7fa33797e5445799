//! Syncs files that may be on a network share.

use std::{fs::File, io};

use rustix::io::Errno;

/// Makes a file or directory durable, as far as its file system can.
///
/// On macOS, [`File::sync_all`] uses `F_FULLFSYNC`, which an SMB share can refuse. This function
/// then uses `fsync`.
///
/// # Errors
/// The data could not be written.
pub fn sync_file(file: &File) -> io::Result<()> {
    match file.sync_all() {
        Err(error) if cfg!(target_os = "macos") && is_unsupported(&error) => {
            Ok(rustix::fs::fsync(file)?)
        }
        result => result,
    }
}

/// Whether a sync was refused. A sync that failed is never repeated, because the second one could
/// succeed although the data is lost.
fn is_unsupported(error: &io::Error) -> bool {
    let refusals = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY, Errno::INVAL];
    Errno::from_io_error(error).is_some_and(|code| refusals.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_sync_is_not_taken_for_an_unsupported_one() {
        assert!(is_unsupported(&Errno::NOTSUP.into()));
        assert!(!is_unsupported(&Errno::IO.into()));
        assert!(!is_unsupported(&Errno::NOSPC.into()));
    }
}
