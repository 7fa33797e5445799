//! Finds the existing data that a plan replicates, and checks that nothing else uses that data.

use std::path::{Path, PathBuf};

use rq_terminal::{failure::Failure, terminal::warn};
use rq_text::command_line;

use crate::{
    docker::{Docker, refusal},
    engine::Container,
    instance::Instance,
    model::{bound_device, members, path, text},
    plan::{Place, PlanHistory, Source, Storage, is_system_path},
};

/// A volume or a path, with its data on this host.
pub struct LocatedStorage {
    /// The volume or the path.
    pub storage: Storage,
    /// The file or directory that has the data now; `None` if there is no data, or none that can be copied.
    pub data: Option<PathBuf>,
}

/// Locates the storage of an instance, except for what was replicated `earlier`.
///
/// # Errors
/// Data that would be copied is in use by another container, or is not a plain directory.
pub fn locate(
    docker: &Docker,
    instance: &Instance,
    earlier: Option<&PlanHistory>,
) -> Result<Vec<LocatedStorage>, Failure> {
    let (own, others): (Vec<_>, Vec<_>) =
        docker.engine.containers()?.into_iter().partition(|container| instance.owns(container));
    if earlier.is_none()
        && let Some(user) =
            others.iter().find(|container| mounts_within(container, &instance.directory))
    {
        return Err(refusal(format!(
            "the container {} uses files in {}, but is not part of the project. Remove that container, or move the shared files \
             out of the folder and name them with --keep-on-host",
            user.name(),
            instance.directory.display()
        )));
    }
    let sees_only_mount_point = |mount: &serde_json::Value| {
        mount["Propagation"] == "rprivate"
            && resolved_source(mount).is_some_and(|source| instance.directory.starts_with(source))
    };
    for user in others
        .iter()
        .filter(|container| earlier.is_none() && container.mounts().any(sees_only_mount_point))
    {
        warn(&format!(
            "the container {} binds a directory above the folder, and will not see the project's files unless that bind has the option rslave",
            user.name()
        ));
    }
    let mut located = Vec::new();
    for storage in &instance.deployment.plan.storage {
        let source = &storage.source;
        let data = match &storage.place {
            _ if earlier.is_some_and(|history| history.replicates(source)) => continue,
            Place::Host(_) => data_of(docker, source, &own)
                .unwrap_or_default()
                .filter(|_| !is_system_path(source.to_string().as_ref())),
            // The folder is an export, which has newer data than the source.
            Place::Replicated(place)
                if earlier.is_none() && instance.directory.join(place).exists() =>
            {
                continue;
            }
            Place::Replicated(_) => {
                let data = data_of(docker, source, if earlier.is_none() { &own } else { &[] })?;
                // `create` stops the project before it copies, but `deploy` does not.
                let running =
                    own.iter().filter(|container| earlier.is_some() && container.is_running());
                data.iter()
                    .try_for_each(|data| check_unshared(source, data, &others, running.clone()))?;
                data
            }
        };
        located.push(LocatedStorage { storage: storage.clone(), data });
    }
    Ok(located)
}

fn keep_flag(source: &Source) -> String {
    command_line(&["--keep-on-host", &source.to_string()])
}

fn data_of(
    docker: &Docker,
    source: &Source,
    own: &[Container],
) -> Result<Option<PathBuf>, Failure> {
    let name = match source {
        Source::Path(path) => return Ok(path.canonicalize().ok()),
        Source::Volume(name) => Some(name.as_str()),
        Source::Anonymous(service, target) => {
            let container = own
                .iter()
                .find(|container| container.is_regular() && container.service() == service);
            container.and_then(|container| container.mount_at(target)?["Name"].as_str())
        }
    };
    let Some(volume) = name.map(|name| docker.engine.volume(name)).transpose()?.flatten() else {
        return Ok(None);
    };
    let is_plain = volume["Driver"] == "local" && members(&volume["Options"]).next().is_none();
    let directory =
        bound_device(&volume["Options"]).or(is_plain.then(|| path(&volume["Mountpoint"])));
    directory.and_then(|directory| directory.canonicalize().ok()).map(Some).ok_or_else(|| {
        refusal(format!(
            "the volume {source} is not a directory of this host, so it cannot be copied; use {}",
            keep_flag(source)
        ))
    })
}

fn resolved_source(mount: &serde_json::Value) -> Option<PathBuf> {
    path(&mount["Source"]).canonicalize().ok().filter(|source| !is_system_path(source))
}

fn mounts_within(container: &Container, directory: &Path) -> bool {
    container.mounts().filter_map(resolved_source).any(|source| source.starts_with(directory))
}

fn check_unshared<'a>(
    source: &Source,
    data: &Path,
    others: &[Container],
    mut running: impl Iterator<Item = &'a Container>,
) -> Result<(), Failure> {
    let uses = |mount: &serde_json::Value| {
        let volume = text(&mount["Name"]);
        // The engine may list a volume without its path, whose last directory but one is the volume's name.
        let is_volume = !volume.is_empty()
            && (volume == source.to_string()
                || data.parent().is_some_and(|parent| parent.ends_with(volume))
                    && data.ends_with("_data"));
        is_volume
            || resolved_source(mount)
                .is_some_and(|path| path.starts_with(data) || data.starts_with(path))
    };
    if let Some(user) = others.iter().find(|container| container.mounts().any(uses)) {
        return Err(refusal(format!(
            "the container {} uses {source} too, and would be left with outdated data. Remove that container, or use {}",
            user.name(),
            keep_flag(source)
        )));
    }
    match running
        .find(|container| container.mounts().any(|mount| mount["RW"] == true && uses(mount)))
    {
        Some(writer) => Err(refusal(format!(
            "{source} cannot be copied while it is written; run docker stop {} first",
            writer.name()
        ))),
        None => Ok(()),
    }
}
