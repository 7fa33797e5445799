//! Shows and copies the volumes and paths that a Compose project has outside its folder.

use std::{
    fs::{self, DirBuilder, File},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use rq_api::status::friendly_bytes;
use rq_compose::{
    DATA_PLACES, Instance,
    inventory::LocatedStorage,
    plan::{Place, Source, examine},
};
use rq_mount_protocol::{
    directory::{Inode, ROOT},
    patterns::Patterns,
};
use rq_terminal::{failure::Failure, report::table, terminal::warn};

use super::{
    local::{LocalFiles, list, refusal},
    tree::{Contents as _, failed_at},
};

/// How long the size of one path is measured. A media library could take minutes.
const MEASURING_TIME: Duration = Duration::from_secs(5);

/// The volumes and paths that are new to an application.
pub(super) struct Imports {
    pub(super) storage: Vec<LocatedStorage>,
    /// The paths whose contents are not copied.
    pub(super) omitted: Vec<PathBuf>,
    /// The external networks, which are only listed.
    pub(super) networks: Vec<String>,
}

impl Imports {
    /// A table of the volumes and paths, after a row for the folder if that is given.
    pub(super) fn describe(&self, folder: Option<&Path>) -> String {
        let first = folder.map(|path| {
            vec![
                "folder".to_owned(),
                path.display().to_string(),
                self.size(path),
                "replicated".to_owned(),
            ]
        });
        let rows = self.storage.iter().map(|LocatedStorage { storage, data }| {
            let kind = if matches!(storage.source, Source::Path(_)) { "path" } else { "volume" };
            let (no_size, place) = match &storage.place {
                Place::Replicated(_) => ("empty", "replicated".to_owned()),
                Place::Host(reason) => ("-", format!("stays on each host ({reason})")),
            };
            vec![
                kind.to_owned(),
                storage.source.to_string(),
                data.as_ref().map_or(no_size.to_owned(), |path| self.size(path)),
                place,
            ]
        });
        let networks = self.networks.iter().map(|name| {
            ["network", name, "-", "stays on each host (external)"].map(str::to_owned).to_vec()
        });
        table(&["KIND", "SOURCE", "SIZE", "PLACE"], first.into_iter().chain(rows).chain(networks))
            .trim_end()
            .to_owned()
    }

    /// Files may disappear meanwhile, because the project is still running.
    fn size(&self, root: &Path) -> String {
        let (start, mut pending, mut bytes) = (Instant::now(), vec![root.to_owned()], 0);
        while let Some(path) = pending.pop() {
            match path.symlink_metadata() {
                _ if start.elapsed() > MEASURING_TIME => {
                    return format!("over {}", friendly_bytes(bytes));
                }
                Ok(metadata) if metadata.is_dir() => pending.extend(
                    list(&path).into_iter().flatten().filter(|child| !self.omitted.contains(child)),
                ),
                metadata => bytes += metadata.map_or(0, |metadata| metadata.len()),
            }
        }
        friendly_bytes(bytes)
    }

    /// The stored place of each replicated item, and its existing data.
    fn copies(&self) -> impl Iterator<Item = (&Path, Option<&Path>)> {
        self.storage.iter().filter_map(|located| match &located.storage.place {
            Place::Replicated(place) => {
                Some((place.strip_prefix(".").unwrap_or(place), located.data.as_deref()))
            }
            Place::Host(_) => None,
        })
    }

    /// Adds the data to the files of the folder, for `create`.
    pub(super) fn graft(&self, files: &mut LocalFiles, local: &Patterns) -> Result<(), Failure> {
        files.tree.make_directories(".rq".as_ref(), 0o755)?;
        // Only root may enter these directories, as with Docker's own volumes.
        for private in DATA_PLACES {
            files.tree.make_directories(private.as_ref(), 0o700)?;
        }
        self.copies().try_for_each(|(place, data)| match data {
            Some(data) => files.graft(data, place, local, &self.omitted),
            None => files.tree.make_directories(place, 0o755).map(drop),
        })
    }

    /// Copies the data into the mounts of the running instance, for `deploy`. No deployed container uses those places yet.
    pub(super) fn copy_into(&self, running: &Instance, folder: &Path) -> Result<(), Failure> {
        for (place, data) in self.copies() {
            let target = running.locate(place);
            if examine(&target, folder, folder).resolved != target {
                return Err(refusal(
                    &target,
                    "this path leads through a symbolic link; remove that link",
                ));
            }
            let directory = target.parent().filter(|_| data.is_some()).unwrap_or(&target);
            DirBuilder::new()
                .recursive(true)
                .mode(0o755)
                .create(directory)
                .map_err(failed_at(directory))?;
            data.iter().try_for_each(|data| self.copy(data, &target))?;
        }
        // This replicates all earlier writes to the folder, including the user's edits.
        File::open(folder).and_then(|directory| directory.sync_all()).map_err(failed_at(folder))
    }

    fn copy(&self, source: &Path, target: &Path) -> Result<(), Failure> {
        let adds_nothing =
            target.is_dir() && list(source).is_ok_and(|children| children.is_empty());
        if adds_nothing || self.omitted.iter().any(|omitted| omitted == source) {
            return Ok(());
        }
        if self.omitted.iter().any(|omitted| omitted.starts_with(source)) {
            let prepare = |metadata: fs::Metadata| {
                fs::create_dir_all(target)?;
                chown(target, Some(metadata.uid()), Some(metadata.gid()))?;
                fs::set_permissions(target, metadata.permissions())
            };
            source.metadata().and_then(prepare).map_err(failed_at(target))?;
            let children = list(source).map_err(failed_at(source))?;
            return children.iter().try_for_each(|child| {
                self.copy(child, &target.join(child.file_name().unwrap_or_default()))
            });
        }
        let parent = target.parent().unwrap_or(target);
        let partial = tempfile::Builder::new()
            .prefix("rq-import-")
            .tempdir_in(parent)
            .map_err(failed_at(parent))?;
        let copy = partial.path().join("copy");
        copy_verified(source, &copy)?;
        // The target may be an earlier attempt's copy, or the user's. No restore point has been kept yet.
        if target.exists() && fs::remove_dir(target).is_err() {
            let aside = target.with_added_extension(format!("replaced-{:08x}", fastrand::u32(..)));
            fs::rename(target, &aside).map_err(failed_at(target))?;
            warn(&format!("the existing {} is kept as {}", target.display(), aside.display()));
        }
        fs::rename(&copy, target).map_err(failed_at(target))
    }
}

fn copy_verified(source: &Path, target: &Path) -> Result<(), Failure> {
    let output = Command::new("cp")
        .args(["-a", "--"])
        .args([source, target])
        .output()
        .map_err(failed_at("cp".as_ref()))?;
    if !output.status.success() {
        let log = String::from_utf8_lossy(&output.stderr);
        let cause = log.lines().next().unwrap_or_default();
        return Err(refusal(
            source,
            &format!("the copy has failed ({cause}); see rqctl app resize and --keep-on-host"),
        ));
    }
    if source.is_symlink() {
        return Ok(());
    }
    let scan = |path: &Path| {
        let mut files = LocalFiles::default();
        files.tree.inodes.insert(ROOT, Inode::default());
        files.graft(path, "data".as_ref(), &Patterns::default(), &[])?;
        files.tree.inodes.values_mut().for_each(|inode| (inode.ctime, inode.mtime) = (0, 0));
        Ok::<_, Failure>(files)
    };
    let (original, copy) = (scan(source)?, scan(target)?);
    let mut is_equal = original.tree == copy.tree;
    for range in original.tree.ranges() {
        is_equal = is_equal && original.read(range)? == copy.read(range)?;
    }
    if is_equal {
        Ok(())
    } else {
        Err(refusal(
            source,
            "the files changed while they were copied; stop whatever writes them, and try again",
        ))
    }
}
