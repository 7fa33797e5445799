//! Makes an exported project run without rq.

use std::{collections::BTreeSet, path::Path};

use rq_compose::{ENVIRONMENT_FILE, Instance, OVERRIDE_FILE};
use rq_mount_protocol::directory::{FileType, Inode, ROOT};
use rq_terminal::failure::Failure;

use super::{
    stored::StoredDirectory,
    tree::{Contents as _, ranges},
};

/// The stored places of a host's override and its directory, if the volumes were outside the folder.
const HOST_FILES: [&str; 2] = [".rq/folder/override.yaml", ".rq/folder"];

/// Replaces the generated files of a Compose project. Returns the lines to print after the export.
pub(super) fn prepare_export(stored: &mut StoredDirectory, to: &Path) -> Result<String, Failure> {
    let Some(deployment) = stored.deployment.take() else { return Ok(String::new()) };
    let instance = Instance::exported(deployment, to, fastrand::u32(..));
    let pins = &instance.deployment.pins;
    rewrite(stored, ENVIRONMENT_FILE.as_ref(), |current| instance.environment_file(current))?;
    rewrite(stored, OVERRIDE_FILE.as_ref(), |_| instance.override_file(pins).into_bytes())?;
    HOST_FILES.iter().for_each(|path| stored.tree.remove_leaf(path.as_ref()));
    let images: BTreeSet<_> =
        pins.values().map(|image| format!("\n  {} was {}", image.tag, image.reference())).collect();
    Ok(format!(
        "\nThe volumes are now in .rq in that folder; protect it from git clean and rsync --delete.\nTo run the project, use docker compose up in that folder. Its tags must not name older images than these:{}",
        String::from_iter(images)
    ))
}

/// Replaces the contents of a file, or adds the file.
fn rewrite(
    stored: &mut StoredDirectory,
    path: &Path,
    edit: impl Fn(&[u8]) -> Vec<u8>,
) -> Result<(), Failure> {
    let (parent, name) = (
        stored.tree.make_directories(path.parent().unwrap_or(path), 0o755)?,
        path.file_name().unwrap_or_default(),
    );
    let existing = stored
        .tree
        .child(parent, name)
        .filter(|inode| inode.file_type() == Some(FileType::Regular))
        .cloned();
    let current: Vec<_> = existing
        .iter()
        .flat_map(ranges)
        .map(|range| stored.read(range))
        .collect::<Result<_, _>>()?;
    let contents = edit(&current.concat());
    let id = match existing {
        Some(inode) => inode.id,
        None => stored.tree.insert(
            parent,
            name,
            Inode { mode: 0o100_644, ..stored.tree.inodes[&ROOT].clone() },
        ),
    };
    stored.tree.inodes.entry(id).and_modify(|inode| inode.size = contents.len() as u64);
    stored.generated.insert(id, contents);
    Ok(())
}
