//! Where a host shows the replicated volumes and outside paths of a project.
//!
//! The cluster always stores them below [`DATA_SUBDIRECTORY`], beside the files of the folder. Only the mounts differ. So a
//! change of the layout copies nothing, and neither restore points nor exports depend on the layout.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The stored subdirectory with the volumes and outside paths.
pub const DATA_SUBDIRECTORY: &str = ".rq";
/// The stored places of the volumes and of the outside paths.
pub const DATA_PLACES: [&str; 2] = [".rq/volumes", ".rq/paths"];
/// Only root may enter this directory, as with Docker's own volumes.
const DATA_DIRECTORIES: &str = "/var/lib/rq-compose";

/// See the module documentation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataLayout {
    /// In the folder, as in the deployments of 0.5.0 and in exports. A host of 0.5.0 uses this layout for any deployment.
    #[default]
    InFolder,
    /// In the [`data_directory`], which nothing in the folder can reach.
    Separate,
}

/// The mount point of an application's volumes and outside paths, with [`DataLayout::Separate`].
pub fn data_directory(name: &str) -> PathBuf {
    let parent = Path::new(DATA_DIRECTORIES);
    crate::plan::examine(parent, parent, parent).resolved.join(name)
}

/// Whether a resolved path is the parent of all data directories, or lies within that parent.
pub(crate) fn is_in_data_directories(path: &Path) -> bool {
    path.starts_with(DATA_DIRECTORIES)
}

/// The part of a stored place below [`DATA_SUBDIRECTORY`], if the place is in a volume or an outside path.
pub(crate) fn within_data(place: &Path) -> Option<&Path> {
    let place = place.strip_prefix(".").unwrap_or(place);
    place
        .strip_prefix(DATA_SUBDIRECTORY)
        .ok()
        .filter(|_| DATA_PLACES.iter().any(|data| place.starts_with(data)))
}
