//! Checks the mounted files of a project before a start, and keeps rq's own files in the folder.

use std::{
    fs::{self, File, Permissions},
    io::Write as _,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

use rq_terminal::failure::Failure;
use rustix::fs::{Mode, OFlags};

use crate::{
    docker::{failed_at, refusal},
    images::Pins,
    instance::{Instance, OVERRIDE_FILE},
    model::path,
    plan::examine,
    project::{ENVIRONMENT_FILE, read_environment, without_own_lines},
};

/// The problem and its remedy, if replicated data has been deleted. `create` and `deploy` have created every place.
pub(super) fn missing_data(instance: &Instance) -> Option<String> {
    let mut located = instance
        .deployment
        .plan
        .replicated()
        .map(|(source, place)| (source, instance.locate(place)));
    let (source, path) = located.find(|(_, path)| path.try_exists().is_ok_and(|exists| !exists))?;
    Some(format!(
        "the data of {source} is missing, so the project is not started; restore it with rqctl app restore {} --at TIME, or create {} to start without it",
        instance.name,
        path.display()
    ))
}

/// Checks that all replicated sources stay within their mounts.
pub(super) fn check_sources(instance: &Instance) -> Result<(), Failure> {
    let plan = &instance.deployment.plan;
    let binds = plan
        .mounts
        .values()
        .flatten()
        .filter(|mount| mount["type"] == "bind")
        .map(|mount| path(&mount["source"]));
    let defined = plan.definitions.values().flat_map(|paths| paths.values()).map(PathBuf::as_path);
    binds
        .chain(defined)
        .filter(|path| path.is_relative())
        .try_for_each(|place| resolve(instance, place).map(drop))
}

/// Resolves a stored place. A container could have replaced a directory with a link to the host's files, or to a volume.
fn resolve(instance: &Instance, place: &Path) -> Result<PathBuf, Failure> {
    let source = instance.source(place);
    let root =
        if source.is_relative() { instance.directory.clone() } else { instance.data_directory() };
    let resolved = examine(&instance.locate(place), &root, &root).resolved;
    if resolved.starts_with(&root) {
        return Ok(resolved);
    }
    Err(refusal(format!(
        "{} leads to {}, outside the replicated directory {}; remove that symbolic link",
        source.display(),
        resolved.display(),
        root.display()
    )))
}

/// Makes `docker compose`, typed in the folder, use the replicated data and the deployed images.
pub(super) fn write_files(instance: &Instance, pins: &Pins) -> Result<(), Failure> {
    write_override(instance, pins)?;
    let contents = instance.environment_file(&read_environment(&instance.directory)?);
    replace_file(instance, &instance.directory.join(ENVIRONMENT_FILE), &contents)
}

/// Restores what `git clean` or `rsync` has removed. This only appends to `.env`, which the user may be writing too.
pub(super) fn restore_files(instance: &Instance, pins: &Pins) -> Result<(), Failure> {
    let (path, current) =
        (instance.directory.join(ENVIRONMENT_FILE), read_environment(&instance.directory)?);
    // A folder without its first Compose file is being replaced, perhaps by a `git clone` that needs an empty directory.
    if instance
        .deployment
        .project
        .files
        .first()
        .is_some_and(|file| !instance.directory.join(file).exists())
    {
        return Ok(());
    }
    if !path.exists() {
        create_empty(&path, &instance.directory).map_err(failed_at(&path))?;
    }
    write_override(instance, pins)?;
    if without_own_lines(&current) != current {
        return Ok(());
    }
    let flags =
        OFlags::WRONLY | OFlags::APPEND | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let append = || {
        File::from(rustix::fs::open(&path, flags, Mode::empty())?)
            .write_all(&instance.environment_file(&current)[current.len()..])
    };
    append().map_err(failed_at(&path))
}

/// Creates a file for the folder's owner. Unlike a rename, this cannot replace a file that the user has just put there.
fn create_empty(path: &Path, folder: &Path) -> std::io::Result<()> {
    let (owner, file) = (folder.metadata()?, File::create_new(path)?);
    fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
    file.set_permissions(Permissions::from_mode(0o644))
}

fn write_override(instance: &Instance, pins: &Pins) -> Result<(), Failure> {
    replace_file(
        instance,
        &resolve(instance, OVERRIDE_FILE.as_ref())?,
        instance.interactive_override_file(pins).as_bytes(),
    )
}

/// Replaces a file atomically if its contents differ. The file may hold secrets, so it gets the owner and the mode of
/// `.env`, or else the folder's owner.
fn replace_file(instance: &Instance, path: &Path, contents: &[u8]) -> Result<(), Failure> {
    if path.is_file() && fs::read(path).is_ok_and(|current| current == contents) {
        return Ok(());
    }
    let replace = || {
        let (directory, folder) = (path.parent().unwrap_or(path), instance.directory.metadata()?);
        if !directory.is_dir() {
            fs::create_dir(directory)?;
            // The folder's owner must be able to run `git clean`.
            std::os::unix::fs::lchown(directory, Some(folder.uid()), Some(folder.gid()))?;
        }
        let model = instance.directory.join(ENVIRONMENT_FILE).metadata().unwrap_or(folder);
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        file.write_all(contents)?;
        fchown(&file, Some(model.uid()), Some(model.gid()))?;
        let mode = if model.is_file() { model.mode() } else { 0o644 };
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        Ok(file.persist(path).map(drop)?)
    };
    replace().map_err(failed_at(path))
}
