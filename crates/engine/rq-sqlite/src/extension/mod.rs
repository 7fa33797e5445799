//! SQLite extensions: shared libraries with more functions, collations and virtual tables.
//!
//! Readers and copies load all extensions of this process. The writer loads exactly those that the entry names, because
//! a function that other members lack would change the entry's effect. An entry identifies an extension by name and
//! checksum. Each node keeps every version it ever had, so that it can apply entries from an earlier leader while
//! extensions are added, upgraded or removed in a rolling restart.

#![expect(unsafe_code, reason = "calls functions of SQLite for which rusqlite needs another build")]

pub(crate) mod functions;

use std::{
    collections::HashMap,
    ffi::{CStr, CString, c_char, c_int, c_void},
    fs, io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    ptr,
    sync::OnceLock,
};

use rusqlite::{Connection, ffi};
use twox_hash::XxHash3_128;

use crate::{error::SqliteError, file::sync_directory, library::prepare_library};

static INSTALLED: OnceLock<InstalledExtensions> = OnceLock::new();

/// The extensions of this process.
#[derive(Debug, Default)]
struct InstalledExtensions {
    /// The names of the extensions in use.
    names: Vec<String>,
    /// The names and checksums of the extensions in use, as entries refer to them: `vec0.so#…`.
    used: Vec<String>,
    /// The path of each version that this node has.
    paths: HashMap<String, PathBuf>,
}

unsafe extern "C" {
    fn sqlite3_load_extension(
        database: *mut ffi::sqlite3,
        file: *const c_char,
        entry_point: *const c_char,
        message: *mut *mut c_char,
    ) -> c_int;
}

/// Why extensions cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ExtensionError {
    /// The extension directory cannot be read.
    #[error("{path}: {source}")]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// An extension fails to load.
    #[error("{0}")]
    Load(String),
}

/// Makes the extensions in a directory available to all databases of this process, and returns their names. A copy of each
/// version stays in `store_directory`. Call it once, before the first database is opened. Writes may call the
/// `deterministic_functions`, even if their extensions do not declare them deterministic.
///
/// # Errors
/// An extension cannot be stored or loaded.
pub fn use_extensions(
    directory: &Path,
    store_directory: &Path,
    deterministic_functions: &[String],
) -> Result<&'static [String], ExtensionError> {
    let installed = install(directory, store_directory)
        .map_err(|source| ExtensionError::Directory { path: directory.to_owned(), source })?;
    let failed = |error: &dyn std::fmt::Display| ExtensionError::Load(error.to_string());
    prepare_library().map_err(|error| failed(&error))?;
    let probe = Connection::open_in_memory().map_err(|error| failed(&error))?;
    // An extension that writes while it is loaded, as sqlean's `define` does, would fail on every reader.
    probe.pragma_update(None, "query_only", true).map_err(|error| failed(&error))?;
    let functions = || functions::definitions(&probe).map_err(|error| failed(&error));
    let own_functions = functions()?;

    let installed = INSTALLED.get_or_init(|| installed);
    load_all(&probe).map_err(|error| {
        let writes = Connection::open_in_memory().is_ok_and(|other| load_all(&other).is_ok());
        let cause = if writes {
            " (it writes to the database as it is loaded, which cannot be replicated)"
        } else {
            ""
        };
        failed(&format_args!("{}{cause}", error.message))
    })?;
    functions::record(functions()?.difference(&own_functions), deterministic_functions);
    Ok(&installed.names)
}

/// Copies the extensions in `directory` to `store_directory`, and lists all intact versions there.
fn install(directory: &Path, store_directory: &Path) -> io::Result<InstalledExtensions> {
    let mut installed =
        InstalledExtensions { names: names_in(directory)?, ..InstalledExtensions::default() };
    for name in &installed.names {
        let bytes = fs::read(directory.join(name))?;
        let sum = checksum(&bytes);
        store_version(&store_directory.join(&sum), name, &bytes)?;
        installed.used.push(format!("{name}#{sum}"));
    }
    for sum in names_in(store_directory)? {
        for name in names_in(&store_directory.join(&sum))? {
            let path = store_directory.join(&sum).join(&name);
            // Loading a truncated library could crash the process.
            if fs::read(&path).is_ok_and(|bytes| checksum(&bytes) == sum) {
                installed.paths.insert(format!("{name}#{sum}"), path);
            }
        }
    }
    Ok(installed)
}

fn checksum(library: &[u8]) -> String {
    format!("{:032x}", XxHash3_128::oneshot(library))
}

/// Stores a version atomically and durably, replacing a damaged copy.
fn store_version(directory: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let (path, unfinished) = (directory.join(name), directory.with_added_extension("new"));
    if !fs::read(&path).is_ok_and(|stored| stored == bytes) {
        fs::create_dir_all(directory)?;
        fs::write(&unfinished, bytes)?;
        fs::rename(unfinished, &path)?;
    }
    // Also for an existing copy: the process that wrote it may have been killed before this point. The four directories
    // reach from the version's own up to the data directory.
    fs::File::open(&path)?.sync_all()?;
    path.ancestors().take(4).try_for_each(sync_directory)
}

/// The names in a directory, sorted; none if it is missing.
fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    if !directory.is_dir() {
        return Ok(Vec::new());
    }
    let names = fs::read_dir(directory)?;
    let names = names.map(|file| Ok(file?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

/// The names of the extensions in use.
pub fn extensions() -> &'static [String] {
    INSTALLED.get().map_or(&[], |installed| &installed.names)
}

/// The extensions in use, as entries name them.
pub fn versioned_extensions() -> &'static [String] {
    INSTALLED.get().map_or(&[], |installed| &installed.used)
}

/// Loads all extensions into a connection that does not write entries.
pub(crate) fn load_all(connection: &Connection) -> Result<(), SqliteError> {
    versioned_extensions().iter().try_for_each(|name| load(connection, name))
}

/// Loads an extension that an entry names.
pub(crate) fn load(connection: &Connection, version: &str) -> Result<(), SqliteError> {
    let name = version.split('#').next().unwrap_or_default();
    let Some(path) = INSTALLED.get().and_then(|installed| installed.paths.get(version)) else {
        return Err(failure(format!(
            "this node lacks the SQLite extension {name}, or has another version: start it with the -extensions-path of \
             the leader. If it has that, the entry is from before a change of extensions: copy extensions/ from the \
             leader's data directory into this node's, and start it again"
        )));
    };
    let Ok(file) = CString::new(path.as_os_str().as_bytes()) else {
        return Err(failure(format!("{} is not a valid extension path", path.display())));
    };
    // SAFETY: the handle is used only for the next calls while the connection is borrowed.
    let database = unsafe { connection.handle() };
    let allow = |on: c_int| {
        let option = ffi::SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION;
        // SAFETY: this option takes an integer and an output pointer, which may be null. It enables only the C call
        // below, not the SQL function.
        unsafe { ffi::sqlite3_db_config(database, option, on, ptr::null_mut::<c_int>()) }
    };
    allow(1);
    let mut message = ptr::null_mut();
    // SAFETY: the path ends in a NUL byte; without an entry point SQLite looks for the usual ones.
    let code =
        unsafe { sqlite3_load_extension(database, file.as_ptr(), ptr::null(), &raw mut message) };
    allow(0);
    if code == ffi::SQLITE_OK {
        return Ok(());
    }
    let reason = if message.is_null() {
        format!("SQLite code {code}")
    } else {
        // SAFETY: SQLite returned a NUL-terminated string, which the caller must free.
        let reason = unsafe { CStr::from_ptr(message) }.to_string_lossy().into_owned();
        // SAFETY: SQLite allocated `message`, which is not used after this call.
        unsafe { ffi::sqlite3_free(message.cast::<c_void>()) };
        reason
    };
    Err(failure(format!("the SQLite extension {name} cannot be loaded: {reason}")))
}

/// Builds the error for an extension that cannot be loaded. It is a local failure, never a statement's result.
fn failure(message: String) -> SqliteError {
    SqliteError { code: ffi::SQLITE_CANTOPEN, message }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIBRARY: &[u8] = b"the bytes of a library";

    #[test]
    fn a_copy_that_a_crash_has_damaged_is_replaced_or_ignored() {
        let root = tempfile::tempdir().unwrap();
        let [used, kept] = ["used", "kept"].map(|name| root.path().join("extensions").join(name));
        fs::create_dir_all(&used).unwrap();
        fs::write(used.join("a.so"), LIBRARY).unwrap();
        let (version, directory) =
            (format!("a.so#{}", checksum(LIBRARY)), kept.join(checksum(LIBRARY)));
        let (copy, unfinished) = (directory.join("a.so"), directory.with_added_extension("new"));
        for damaged in [&unfinished, &copy] {
            for content in [&[], &LIBRARY[..5], &[0; LIBRARY.len()][..]] {
                drop(fs::remove_dir_all(&kept));
                fs::create_dir_all(&directory).unwrap();
                fs::write(damaged, content).unwrap();
                // Without the original, the damaged copy must not be offered.
                assert!(install(&root.path().join("none"), &kept).unwrap().paths.is_empty());
                let installed = install(&used, &kept).unwrap();
                assert_eq!(fs::read(&installed.paths[&version]).unwrap(), LIBRARY);
            }
        }
    }
}
