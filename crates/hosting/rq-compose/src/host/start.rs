//! Prepares the folder and the engine for a run, and creates the containers.

use std::{path::Path, process::Command, thread, time::Duration};

use rq_supervisor::{mounting, procfs};
use rq_terminal::{failure::Failure, terminal::warn};

use super::{folder, pulling::StillPulling, readiness, reports::NO_VARIABLES};
use crate::{
    docker::{self, failed_at, output, refusal, while_trying},
    engine::{Engine, encode},
    images::Pins,
    instance::Instance,
    model::{bound_device, path},
    project::profile_flags,
    runtime_directory::RuntimeDirectory,
};

/// The files in the runtime directory from which the project is started. Nothing in the folder affects a start.
const COMPOSE_FILES: [&str; 2] = ["model.json", "override.yaml"];

/// A removal fails while the keeper is removing the same container.
const REMOVAL_ATTEMPTS: usize = 50;
const REMOVAL_PAUSE: Duration = Duration::from_millis(200);

/// A deployment on a host that has everything for it.
#[derive(Clone)]
pub(super) struct ReadyProject {
    pub(super) instance: Instance,
    pub(super) engine: Engine,
    pub(super) runtime: RuntimeDirectory,
    /// The images as this host knows them.
    pub(super) pins: Pins,
    /// The names of the model and the override in the runtime directory.
    pub(super) files: [&'static str; 2],
}

impl ReadyProject {
    /// Fails for the reasons that the keeper reports too.
    pub(super) fn check(
        engine: Engine,
        runtime: &RuntimeDirectory,
        instance: &Instance,
    ) -> Result<Self, Failure> {
        readiness::check(&engine, instance, &engine.containers()?)?;
        let mut pins = Pins::new();
        for (service, image) in &instance.deployment.pins {
            let missing = || refusal(StillPulling { tag: &image.tag }.to_string());
            pins.insert(service.clone(), image.keep(&engine, &instance.name)?.ok_or_else(missing)?);
        }
        Ok(Self {
            instance: instance.clone(),
            engine,
            runtime: runtime.clone(),
            pins,
            files: COMPOSE_FILES,
        })
    }

    /// A command of Compose for the deployment.
    pub(super) fn compose(&self, arguments: &[&str]) -> Result<Command, Failure> {
        readiness::check_project_name(&self.instance, &self.engine.containers()?)?;
        let project = &self.instance.deployment.project;
        let mut command =
            docker::compose(&self.instance.directory, &self.runtime.0.join(NO_VARIABLES));
        command.envs(&project.variables).arg(format!("--project-name={}", self.instance.project));
        for file in self.files {
            command.arg("--file").arg(self.runtime.0.join(file));
        }
        command.args(profile_flags(&project.profiles)).args(arguments);
        Ok(command)
    }

    pub(super) fn write_compose_files(&self) -> Result<(), Failure> {
        self.runtime.write_bytes(self.files[0], self.instance.model_file().as_bytes())?;
        self.runtime.write_bytes(self.files[1], self.instance.override_file(&self.pins).as_bytes())
    }

    /// Replaces the project's containers with new ones, which are not started.
    pub(super) fn create(&self) -> Result<(), Failure> {
        self.write_compose_files()?;
        // A full directory must not keep the project from starting.
        if let Err(failure) = folder::write_files(&self.instance, &self.pins) {
            warn(&format!(
                "docker compose commands in the folder may not use the deployment: {}",
                failure.message
            ));
        }
        self.remove_containers()?;
        folder::check_sources(&self.instance)?;
        for (key, device) in
            self.instance.deployment.plan.definitions.get("volumes").into_iter().flatten()
        {
            self.reset_volume(&self.instance.volume_name(key), &self.instance.locate(device))?;
        }
        output(&mut self.compose(&["create"])?)
            .map(drop)
            .map_err(while_trying("create the containers"))
    }

    pub(super) fn remove_containers(&self) -> Result<(), Failure> {
        let fence = self.runtime.fence();
        for container in
            self.engine.containers()?.iter().filter(|container| self.instance.owns(container))
        {
            fence.add(container.id()).map_err(failed_at(&fence.0))?;
            for attempt in 1.. {
                match self.engine.remove(container.id()) {
                    Err(failure)
                        if attempt < REMOVAL_ATTEMPTS
                            && failure.message.contains("in progress") =>
                    {
                        thread::sleep(REMOVAL_PAUSE);
                    }
                    Err(failure) => return Err(failure),
                    Ok(()) => break,
                }
            }
            fence.forget(container.id());
        }
        Ok(())
    }

    /// Removes a volume's definition, so that Compose defines the volume for this mount. That deletes no data.
    fn reset_volume(&self, name: &str, device: &Path) -> Result<(), Failure> {
        let Some(volume) = self.engine.volume(name)? else { return Ok(()) };
        let Some(actual) = bound_device(&volume["Options"]) else {
            return Err(refusal(format!(
                "the volume {name} was not created by rq; remove it with docker volume rm"
            )));
        };
        let mut users = self.engine.containers()?;
        users.retain(|container| container.mounts().any(|mount| mount["Name"] == name));
        // The engine would give the new containers the mount of the running one, which belongs to an earlier epoch.
        if let Some(user) = users.iter().find(|user| user.is_running() || actual != device) {
            return Err(refusal(format!(
                "the container {} uses the volume {name}; remove that container",
                user.name()
            )));
        }
        // A killed engine leaves its mounts behind.
        let mount_point = path(&volume["Mountpoint"]);
        while procfs::mount_at(mount_point).is_some() {
            mounting::detach(mount_point).map_err(failed_at(mount_point))?;
        }
        if users.is_empty() {
            self.engine.call("DELETE", &format!("/volumes/{}", encode(name)), None)?;
        }
        Ok(())
    }
}
