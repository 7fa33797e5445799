//! Finds out whether a host could start a deployment, by going as far as is possible without the lease.
//!
//! 1. The host's own Compose reads exactly the files of a start.
//! 2. On a standby, Compose also creates the networks and the containers, so that the engine checks runtimes, drivers,
//!    limits and subnets. Those containers have none of the project's data, are never started, and are removed at once.

use std::{
    fs::File,
    time::{Duration, Instant},
};

use rq_terminal::failure::Failure;
use serde_json::{Value, json};

use super::start::ReadyProject;
use crate::{
    attributes,
    deployment::Deployment,
    docker::{failed_at, output_within, refusal},
    model::{items, remove, section_mut, text},
    plan::StoragePlan,
    runtime_directory::RuntimeDirectory,
};

/// The model and the override of a rehearsal.
const FILES: [&str; 2] = ["rehearsal.json", "rehearsal.yaml"];
/// Locked while the containers of a rehearsal may exist.
const LOCK: &str = "rehearsal.lock";
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the success of each step counts, and how long a failure does.
const READING_INTERVAL: Duration = Duration::from_secs(30);
const CREATION_INTERVAL: Duration = Duration::from_mins(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The latest results for one deployment.
#[derive(Default)]
pub(super) struct Rehearsal {
    reading: StepResult,
    creation: StepResult,
}

#[derive(Default)]
struct StepResult {
    fault: Option<String>,
    expiry: Option<Instant>,
}

impl Rehearsal {
    /// Repeats the steps that are due, and returns the first failure.
    pub(super) fn check(
        &mut self,
        mut project: ReadyProject,
        may_create: bool,
    ) -> Result<(), Failure> {
        project.files = FILES;
        self.reading.refresh(READING_INTERVAL, || {
            run(&project, &["config", "--quiet"]).map_err(|failure| {
                format!("its Compose rejects the deployment; install the version that made the deployment ({})", failure.message)
            })
        })?;
        let deployment = &project.instance.deployment;
        // Compose would fetch whatever a deployment of 0.5.0 has left unpinned.
        if !may_create
            || deployment.unpinned_image().is_some()
            || attributes::unhandled(&deployment.project.model).is_some()
        {
            return Ok(());
        }
        let _lock = lock(&project.runtime)?;
        if project.runtime.has_runner() {
            return Ok(());
        }
        self.creation.refresh(CREATION_INTERVAL, || {
            create(project).map_err(|failure| {
                format!("its Docker cannot create the project's containers: {}", failure.message)
            })
        })
    }
}

impl StepResult {
    fn refresh(
        &mut self,
        interval: Duration,
        step: impl FnOnce() -> Result<(), String>,
    ) -> Result<(), Failure> {
        if self.expiry.is_none_or(|expiry| expiry <= Instant::now()) {
            self.fault = step().err();
            self.expiry =
                Some(Instant::now() + if self.fault.is_some() { RETRY_INTERVAL } else { interval });
        }
        self.fault.as_ref().map_or(Ok(()), |fault| Err(refusal(fault)))
    }
}

/// Waits for the end of a rehearsal. A runner calls this once it has its own lock, after which no rehearsal begins.
pub(super) fn lock(runtime: &RuntimeDirectory) -> Result<File, Failure> {
    let path = runtime.0.join(LOCK);
    File::create(&path).and_then(|file| file.lock().map(|()| file)).map_err(failed_at(&path))
}

fn run(project: &ReadyProject, arguments: &[&str]) -> Result<(), Failure> {
    project.write_compose_files()?;
    output_within(&mut project.compose(arguments)?, TIMEOUT).map(drop)
}

fn create(mut project: ReadyProject) -> Result<(), Failure> {
    remove_data(&mut project.instance.deployment);
    project.remove_containers()?;
    run(&project, &["create"]).and(project.remove_containers())
}

/// Removes whatever needs the mount, or a container of another project.
fn remove_data(Deployment { project, plan, pins, .. }: &mut Deployment) {
    *plan = StoragePlan::default();
    let volumes = project.model["volumes"].take();
    let has_plugin = |volume: &Value| !["", "local"].contains(&text(&volume["driver"]));
    project.model["volumes"] = crate::model::members(&volumes)
        .filter(|(_, volume)| has_plugin(volume))
        .map(|(key, volume)| (key, volume.clone()))
        .collect();
    for (name, service) in section_mut(&mut project.model, "services") {
        let mut mounts = Vec::new();
        for (index, mount) in items(&service["volumes"]).enumerate() {
            let (source, target) = (text(&mount["source"]), format!("/rq-rehearsal-{index}"));
            if mount["type"] == "image" {
                mounts.push(json!({ "type": "image", "source": source, "target": target }));
            } else if has_plugin(&volumes[source]) {
                mounts.push(json!({ "type": "volume", "source": source, "target": target, "volume": { "nocopy": true } }));
            }
        }
        // The engine would create and fill an anonymous volume for each of these paths.
        let declared = pins.get(name).into_iter().flat_map(|image| &image.volumes);
        let targets: std::collections::BTreeSet<_> =
            declared.map(|path| format!("/{}", path.trim_matches('/'))).collect();
        mounts.extend(targets.iter().map(|target| json!({ "type": "tmpfs", "target": target })));
        service["volumes"] = json!(mounts);
        plan.mounts.insert(name.clone(), mounts);
        // A seccomp profile is a file in the folder.
        for key in ["secrets", "configs", "tmpfs", "volumes_from", "external_links", "security_opt"]
        {
            remove(service, key);
        }
        for (key, replacement) in [("network_mode", "none"), ("ipc", "private"), ("pid", "")] {
            if text(&service[key]).starts_with("container:") {
                service[key] = json!(replacement);
            }
        }
    }
}
