//! Notices edits of the Compose files that are not deployed, and the loss of rq's files in the folder.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use super::{folder, start::ReadyProject};
use crate::{changes, instance::Instance, project::Project};

/// How often the usual files are checked for a change.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How often Compose resolves the project anyway, for the files that those files include.
const RESOLUTION_INTERVAL: Duration = Duration::from_mins(10);

/// Calls `report` with the current warning after each resolution, until `report` returns false.
pub(super) fn watch(project: &ReadyProject, report: impl Fn(Option<String>) -> bool) {
    let instance = &project.instance;
    let pause = || {
        thread::sleep(POLL_INTERVAL);
        // The start has warned if the folder cannot be written.
        drop(folder::restore_files(instance, &project.pins));
    };
    loop {
        let (before, start) = (change_times(instance), Instant::now());
        if !report(warning(instance)) {
            return;
        }
        while start.elapsed() < RESOLUTION_INTERVAL && change_times(instance) == before {
            pause();
        }
        // An application may rewrite one of the files all the time.
        pause();
    }
}

fn warning(instance: &Instance) -> Option<String> {
    let (deployed, name) = (&instance.deployment.project, &instance.name);
    // Compose's message could quote a secret.
    let detail = match Project::resolve(&instance.directory, deployed.invocation.clone()) {
        Ok(edited) => {
            changes::of_project(deployed, &edited, &instance.directory).into_iter().next()?
        }
        Err(_) => "or need a file that this host lacks: see docker compose config".to_owned(),
    };
    Some(format!(
        "the project's files have edits that are not deployed ({detail}); revert them, or run rqctl app deploy {name} on that host"
    ))
}

fn change_times(instance: &Instance) -> BTreeMap<PathBuf, (i64, i64)> {
    let entries = fs::read_dir(&instance.directory).into_iter().flatten().flatten();
    let usual = entries.filter(|entry| {
        ["compose", ".env"].iter().any(|part| entry.file_name().to_string_lossy().contains(part))
    });
    let named = instance.deployment.project.files.iter().map(|file| instance.directory.join(file));
    let paths = usual.map(|entry| entry.path()).chain(named);
    paths
        .filter_map(|path| {
            path.metadata()
                .ok()
                .filter(fs::Metadata::is_file)
                .map(|metadata| (path, (metadata.ctime(), metadata.ctime_nsec())))
        })
        .collect()
}
