//! Copies the SQLite extensions into the data directory and makes them available (`-extensions-path`).

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Component, Path},
};

use flate2::read::GzDecoder;
use rq_node::ExtensionFunctions;

use crate::config::Config;

/// Copies the extensions of all paths into one directory of the data directory, and loads them.
///
/// # Errors
/// A message that says which path or extension cannot be used.
pub(super) fn load(config: &Config) -> Result<(), String> {
    load_in(&config.data_directory.join("extensions"), config)?;
    if let Some(notice) = unlisted_functions() {
        tracing::info!(component = "db", "{notice}");
    }
    Ok(())
}

/// For `-check`: loads the extensions from a temporary directory, and warns of the functions that writes may not call.
///
/// # Errors
/// As for [`load`].
pub(super) fn check(config: &Config) -> Result<(), String> {
    if config.extension_paths.is_empty() {
        return Ok(());
    }
    let advice = "set TMPDIR to a directory that is writable, and not mounted with noexec";
    let root = tempfile::tempdir()
        .map_err(|error| format!("-extensions-path cannot be checked: {error}; {advice}"))?;
    load_in(root.path(), config).map_err(|error| {
        // This is how the dynamic loader reports a file system that forbids execution.
        if error.contains("failed to map segment") {
            return format!("-extensions-path: {error}; {advice}");
        }
        format!("-extensions-path: {error}")
    })?;
    if let Some(notice) = unlisted_functions() {
        tracing::warn!("{notice}");
    }
    Ok(())
}

/// Names the functions that writes may not call, if there are any.
fn unlisted_functions() -> Option<String> {
    let names: Vec<_> = ExtensionFunctions::get().unlisted.iter().map(String::as_str).collect();
    (!names.is_empty()).then(|| {
        format!(
            "writes may not call these functions, which their extensions do not declare deterministic: {}. List those \
             that use no clock, file or network in the environment of every node: RQ_DETERMINISTIC_FUNCTIONS=NAME,NAME",
            names.join(", ")
        )
    })
}

/// Copies the extensions below `root`, and loads them.
fn load_in(root: &Path, config: &Config) -> Result<(), String> {
    let (directory, kept) = (root.join("rq-used"), root.join("kept"));
    let failed = |error: io::Error| format!("{}: {error}", directory.display());
    if config.extension_paths.is_empty() && !kept.exists() {
        return Ok(());
    }
    match fs::remove_dir_all(&directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    fs::DirBuilder::new().mode(0o700).recursive(true).create(&directory).map_err(failed)?;
    for path in &config.extension_paths {
        gather(path, &directory)?;
    }

    let names = rq_node::use_extensions(&directory, &kept, &config.deterministic_functions).map_err(|error| {
        // A static binary can load the system's C library only if it matches the linked version.
        let advice = if cfg!(target_feature = "crt-static") {
            ". This rqd is statically linked, so many extensions cannot work: install the .deb or .rpm package, or \
             build rqd for glibc without +crt-static"
        } else {
            ""
        };
        format!("failed to open store: failed to create on-disk database: {error}{advice}")
    })?;
    if !names.is_empty() {
        tracing::info!(component = "db", "loaded extensions: {}", names.join(", "));
    }
    Ok(())
}

/// Copies the files of a directory or an archive, or a single file. A later file replaces one with the same name.
fn gather(path: &Path, directory: &Path) -> Result<(), String> {
    let failed = |error: io::Error| format!("{}: {error}", path.display());
    if path.is_dir() {
        for entry in fs::read_dir(path).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            if !is_hidden && entry.path().is_file() {
                fs::copy(entry.path(), directory.join(entry.file_name())).map_err(failed)?;
            }
        }
        return Ok(());
    }
    let mut file = File::open(path).map_err(failed)?;
    let mut magic = [0; 4];
    let non_negative = file.read(&mut magic).map_err(failed)?;
    file.rewind().map_err(failed)?;
    match &magic[..non_negative] {
        [0x1f, 0x8b, ..] => unpack_tar(file, directory)
            .map_err(|error| format!("failed to load extensions from tar.gz file: {error}")),
        b"PK\x03\x04" => unpack_zip(file, directory)
            .map_err(|error| format!("failed to load extensions from zip file: {error}")),
        _ => {
            let name = path.file_name().unwrap_or_default();
            fs::copy(path, directory.join(name)).map(drop).map_err(failed)
        }
    }
}

fn unpack_tar(file: File, directory: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(file));
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        // `tar -C directory .` stores the directory itself too.
        if name == Path::new(".") {
            continue;
        }
        if !entry.header().entry_type().is_file() || !is_flat(&name) {
            return Err(io::Error::other("tar.gz file contains subdirectories"));
        }
        io::copy(&mut entry, &mut File::create(directory.join(name))?)?;
    }
    Ok(())
}

fn unpack_zip(file: File, directory: &Path) -> io::Result<()> {
    let mut archive = zip::ZipArchive::new(file).map_err(io::Error::other)?;
    for number in 0..archive.len() {
        let mut entry = archive.by_index(number).map_err(io::Error::other)?;
        let name = Path::new(&*entry.name().map_err(io::Error::other)?).to_owned();
        if !entry.is_file() || !is_flat(&name) {
            return Err(io::Error::other("zip file contains subdirectories"));
        }
        io::copy(&mut entry, &mut File::create(directory.join(name))?)?;
    }
    Ok(())
}

/// Whether it is the name of a file, without any directory.
fn is_flat(name: &Path) -> bool {
    let mut parts = name.components().filter(|part| *part != Component::CurDir);
    matches!((parts.next(), parts.next()), (Some(Component::Normal(_)), None))
}
