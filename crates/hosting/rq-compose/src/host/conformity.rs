//! Detects a container that a user has created without the override, such as with `docker compose -f FILE up`.

use std::path::Path;

use serde_json::Value;

use super::start::ReadyProject;
use crate::{
    engine::Container,
    instance::Instance,
    model::{path, text},
    plan::{examine, is_system_path},
};

/// A deviation that the labels show, so that the event of the container's creation suffices to remove the container.
pub(super) fn deviation_by_labels(
    instance: &Instance,
    container: &Container,
) -> Option<&'static str> {
    if is_hook(container) {
        None
    } else if !instance.has_override(container) {
        Some("was not created from the deployment")
    } else if container.label("project") != instance.project
        || !container.is_from(&instance.directory)
    {
        Some("was a second instance on the same data (rqctl app restore --as makes a copy)")
    } else {
        None
    }
}

fn is_hook(container: &Container) -> bool {
    container.label("config-hash").is_empty()
}

/// How an inspected container differs from the deployment, if it does. The result follows "because it".
pub(super) fn deviation(project: &ReadyProject, container: &Container) -> Option<&'static str> {
    let (name, instance) = (container.service(), &project.instance);
    let service = instance.deployment.project.service(name);
    if !["", "no"].contains(&text(&container.restart_policy()["Name"])) {
        return Some("had a restart policy of its own");
    }
    if is_hook(container)
        || Path::new(container.label("project.config_files")).starts_with(&project.runtime.0)
    {
        return None;
    }
    if let Some(cause) = deviation_by_labels(instance, container) {
        return Some(cause);
    }
    let pin = project.pins.get(name);
    if pin.is_some_and(|image| container.0["Image"] != image.id) {
        return Some("had another image");
    }
    let mounts = || instance.deployment.plan.mounts_of(name);
    let is_unplanned = |actual: &Value| {
        actual["RW"] == true
            && actual["Type"] != "tmpfs"
            && !is_system_path(path(&actual["Source"]))
            && !mounts().any(|planned| container.mount_at(path(&planned["target"])) == Some(actual))
    };
    // `docker compose run` may add a mount, such as for a dump. The plan lacks inherited mounts.
    let is_plan_complete =
        container.is_regular() && pin.is_some() && service["volumes_from"].is_null();
    let differs = !mounts().all(|planned| has_mount(project, container, planned))
        || is_plan_complete && container.mounts().any(is_unplanned);
    differs.then_some("had other mounts")
}

fn has_mount(project: &ReadyProject, container: &Container, planned: &Value) -> bool {
    let (instance, source) = (&project.instance, text(&planned["source"]));
    let actual = container.mount_at(path(&planned["target"])).unwrap_or(&Value::Null);
    let resolve = |source: &str| {
        examine(&instance.locate(Path::new(source)), &instance.directory, &instance.directory)
            .resolved
    };
    match text(&planned["type"]) {
        "bind" => actual["Source"].as_str().map(resolve) == Some(resolve(source)),
        "volume" if !source.is_empty() => actual["Name"] == instance.volume_name(source),
        _ => true,
    }
}
