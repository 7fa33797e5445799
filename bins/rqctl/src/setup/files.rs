//! Reads and copies the files of a cluster, and finds the host directories of `rqctl init`.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

pub(crate) use rq_command::files::{PUBLIC, SECRET, create, failed, refuse_existing, replace};
use rq_terminal::failure::{Exit, Failure};

/// The name of a node's configuration file in its host directory.
pub(crate) const CONFIG: &str = "rqd.toml";

/// The directory that contains `path`.
pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}

/// Joins a name to a directory, without a leading `./`.
pub(crate) fn join(directory: &Path, name: &str) -> PathBuf {
    if directory == Path::new(".") { name.into() } else { directory.join(name) }
}

/// Reads a text file.
pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    let bytes = fs::read(path).map_err(|error| failed("read", path, &error))?;
    let text = rq_text::decode(&bytes);
    text.map(str::to_owned)
        .map_err(|error| Failure::new(Exit::Invalid, format!("{}: {error}", path.display())))
}

/// The settings in the `rqd.toml` of a directory, if that file is readable and valid.
pub(crate) fn read_config(directory: &Path) -> Option<toml::Table> {
    toml::from_str(&read(&directory.join(CONFIG)).ok()?).ok()
}

/// The entries of a directory, sorted; none if it cannot be listed.
pub(crate) fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let visible = names.filter(|name| !name.starts_with('.'));
    let mut paths: Vec<_> = visible.map(|name| join(directory, &name)).collect();
    paths.sort();
    paths
}

/// The subdirectories that hold the files of a node.
pub(crate) fn host_directories(directory: &Path) -> Vec<PathBuf> {
    entries(directory).into_iter().filter(|path| path.join(CONFIG).is_file()).collect()
}

/// The host directories of the cluster that has this CA file.
pub(crate) fn host_directories_of(authority: &Path) -> Vec<PathBuf> {
    // On a node, the subdirectories beside the CA file belong to other instances.
    let directory = parent(authority);
    if directory.join(CONFIG).exists() {
        return vec![directory.to_owned()];
    }
    host_directories(directory)
}

/// Copies a file or a directory with its permissions, and creates the directories above `to`.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    if from.is_dir() {
        return entries(from)
            .iter()
            .try_for_each(|entry| copy(entry, &to.join(entry.file_name().unwrap_or_default())));
    }
    let copied = fs::create_dir_all(parent(to)).and_then(|()| fs::copy(from, to));
    copied.map(drop).map_err(|error| failed("copy", from, &error))
}

/// Under `sudo`, gives `staged` and everything in it to the owner of the directory that will contain `destination`.
pub(crate) fn inherit_owner(staged: &Path, destination: &Path) -> io::Result<()> {
    // A directory changes its owner last, so that the new owner cannot replace entries meanwhile.
    if staged.is_dir() {
        for entry in fs::read_dir(staged)? {
            inherit_owner(&entry?.path(), destination)?;
        }
    }
    rq_blob::keep_directory_owner(&fs::File::open(staged)?, destination);
    Ok(())
}
