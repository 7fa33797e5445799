//! Keeps the local files of the last epoch that ended badly, because a log among them may explain the failure.

use std::{
    cmp::Reverse,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Component, Path},
};

use crate::local::{NAME_EXTENSION, UNSAVED_MARKER};

const KEPT_DIRECTORY: &str = "last-failure";
/// How much is copied, the newest files first. The rest is linked, so that a large cache does not delay a restart; the
/// next epoch can then still change those files.
const COPIED_BYTES_MAX: u64 = 64 << 20;

/// Keeps the files in [`Config::local`](crate::Config::local) under their own names, if the application has failed or the
/// last epoch was cut short. Call this while nothing is mounted. Returns a message for the operator.
pub fn keep_local_files(local: &Path, has_failed: bool) -> Option<String> {
    let marker = local.join(UNSAVED_MARKER);
    if !(marker.exists() || (has_failed && local.exists())) {
        return None;
    }
    let kept = local.join(KEPT_DIRECTORY);
    let result = copy_files(local, &kept);
    drop(fs::remove_file(marker));
    let kept = kept.display();
    match result {
        Ok(0) => None,
        Ok(_) => Some(format!(
            "the last run on this host ended badly; its local files are kept in {kept}"
        )),
        Err(error) => {
            Some(format!("cannot keep the local files of the failed run in {kept}: {error}"))
        }
    }
}

/// Replaces `kept`, unless there are no files. Returns their number.
fn copy_files(local: &Path, kept: &Path) -> io::Result<usize> {
    let mut files = Vec::new();
    for entry in fs::read_dir(local)? {
        let link = entry?.path();
        let source = link.with_extension("");
        if link.extension() == Some(NAME_EXTENSION.as_ref())
            && let (Ok(name), Ok(metadata)) = (link.read_link(), source.symlink_metadata())
            && metadata.is_file()
            && name.components().all(|part| matches!(part, Component::Normal(_)))
        {
            files.push((source, kept.join(name), metadata));
        }
    }
    if !files.is_empty() && kept.exists() {
        fs::remove_dir_all(kept)?;
    }
    files.sort_by_key(|(_, _, metadata)| Reverse(metadata.mtime()));
    let mut budget = COPIED_BYTES_MAX;
    for (source, target, metadata) in files.iter().filter(|(_, target, _)| !target.exists()) {
        fs::create_dir_all(target.parent().unwrap_or(kept))?;
        if metadata.len() <= budget && fs::copy(source, target).is_ok() {
            budget -= metadata.len();
        } else {
            // A full disk may have left a part of the copy.
            drop(fs::remove_file(target));
            fs::hard_link(source, target)?;
        }
    }
    Ok(files.len())
}
