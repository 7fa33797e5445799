//! Checks that this host has what a deployment needs, apart from the images. Nothing here needs the mount.

use std::path::Path;

use rq_supervisor::procfs;
use rq_terminal::failure::Failure;

use crate::{
    docker::refusal,
    engine::{Container, Engine},
    instance::Instance,
    layout::DataLayout,
    model::{items, text},
    plan::Source,
};

/// Fails with the first thing that is missing, and the remedy.
pub(super) fn check(
    engine: &Engine,
    instance: &Instance,
    containers: &[Container],
) -> Result<(), Failure> {
    let project = &instance.deployment.project;
    check_project_name(instance, containers)?;
    for storage in instance.deployment.plan.storage.iter().filter(|storage| storage.is_required) {
        match &storage.source {
            Source::Path(path) if !path.exists() => {
                return Err(refusal(format!(
                    "{} is missing, and is not replicated; create, copy or mount it",
                    path.display()
                )));
            }
            Source::Volume(name) if engine.volume(name)?.is_none() => {
                return Err(refusal(format!(
                    "the volume {name} is missing, and is not replicated; create it with docker volume create if each host may have its own data, or else replicate it (rqctl manual compose)"
                )));
            }
            _ => {}
        }
    }
    for network in project.external_networks() {
        if engine.network(network)?.is_none() {
            return Err(refusal(format!(
                "the external network {network} is missing; run docker network create {network}, or enable the project that defines it"
            )));
        }
    }
    for (name, service) in project.active_services() {
        let mut devices = items(&service["devices"])
            .filter_map(|device| text(device.get("source").unwrap_or(device)).split(':').next());
        if let Some(device) =
            devices.find(|device| device.starts_with('/') && !Path::new(device).exists())
        {
            return Err(refusal(format!(
                "the device {device} of the service {name} is missing; attach it"
            )));
        }
        let has_name = |container: &&Container| {
            service["container_name"] == container.name() && !instance.owns(container)
        };
        if let Some(other) =
            containers.iter().find(has_name).filter(|_| instance.project == project.name())
        {
            return Err(refusal(format!(
                "another container is named {}, as the service {name} is; remove or rename it",
                other.name()
            )));
        }
    }
    Ok(())
}

/// Checks that the mount of the data directory would hide no file, which would fail the takeover.
pub(super) fn check_data_mount_point(instance: &Instance) -> Result<(), Failure> {
    let path = instance.data_directory();
    let is_mounted = || procfs::mount_at(&path).is_some();
    if instance.deployment.layout == DataLayout::InFolder || is_mounted() {
        return Ok(());
    }
    // A takeover may have mounted the directory meanwhile.
    if path.read_dir().is_ok_and(|mut entries| entries.next().is_some()) && !is_mounted() {
        return Err(refusal(format!(
            "{} is not empty, and the mount of the volumes would hide its files; move them away",
            path.display()
        )));
    }
    Ok(())
}

/// Compose selects containers by the project's name alone, so it must not run while another folder uses that name.
pub(super) fn check_project_name(
    instance: &Instance,
    containers: &[Container],
) -> Result<(), Failure> {
    let is_namesake = |container: &&Container| {
        container.is_regular()
            && container.label("project") == instance.project
            && !instance.owns(container)
    };
    let Some(other) = containers.iter().find(is_namesake) else { return Ok(()) };
    Err(refusal(format!(
        "the container {} from {} also has the project name {}; remove that project, or give it another name",
        other.name(),
        other.label("project.working_dir"),
        instance.project
    )))
}
