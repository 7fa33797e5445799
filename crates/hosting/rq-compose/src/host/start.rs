//! Prepares the folder and the engine for a run, and creates the containers.

use std::{
    fs::{self, Permissions},
    io::Write as _,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use rq_supervisor::{mounting, procfs};
use rq_terminal::{failure::Failure, terminal::warn};

use super::{keeper::PULLING, readiness};
use crate::{
    docker::{self, Docker, failed_at, output, refusal, while_trying},
    engine::{Engine, encode},
    images::Pins,
    instance::{Instance, OVERRIDE_FILE},
    model::{bound_device, path},
    plan::examine,
    project::{ENVIRONMENT_FILE, profile_flags, read_environment},
    runtime_directory::RuntimeDirectory,
};

/// The files in the runtime directory from which the project is started. Nothing in the folder affects a start.
const COMPOSE_FILES: [&str; 2] = ["model.json", "override.yaml"];
const NO_VARIABLES: &str = "empty.env";
/// A removal fails while the keeper is removing the same container.
const REMOVAL_ATTEMPTS: usize = 50;
const REMOVAL_PAUSE: Duration = Duration::from_millis(200);

/// A deployment on a host that has everything for it.
pub(super) struct ReadyProject {
    pub(super) instance: Instance,
    pub(super) engine: Engine,
    pub(super) runtime: RuntimeDirectory,
    /// The images as this host knows them.
    pub(super) pins: Pins,
}

impl ReadyProject {
    /// Fails for the reasons that the keeper reports too.
    pub(super) fn check(runtime: &RuntimeDirectory, instance: &Instance) -> Result<Self, Failure> {
        let (engine, mut pins) = (Docker::locate()?.engine, Pins::new());
        readiness::check(&engine, instance, &engine.containers()?)?;
        for (service, image) in &instance.deployment.pins {
            let missing = || refusal(format!("{PULLING} {}", image.tag));
            pins.insert(service.clone(), image.keep(&engine, &instance.name)?.ok_or_else(missing)?);
        }
        Ok(Self { instance: instance.clone(), engine, runtime: runtime.clone(), pins })
    }

    /// A command of Compose for the deployment.
    pub(super) fn compose(&self, arguments: &[&str]) -> Result<Command, Failure> {
        readiness::check_project_name(&self.instance, &self.engine.containers()?)?;
        let project = &self.instance.deployment.project;
        let mut command =
            docker::compose(&self.instance.directory, &self.runtime.0.join(NO_VARIABLES));
        command.envs(&project.variables).arg(format!("--project-name={}", self.instance.project));
        for file in COMPOSE_FILES {
            command.arg("--file").arg(self.runtime.0.join(file));
        }
        command.args(profile_flags(&project.profiles)).args(arguments);
        Ok(command)
    }

    /// Replaces the project's containers with new ones, which are not started.
    pub(super) fn create(&self) -> Result<(), Failure> {
        let generated = self.instance.override_file(&self.pins);
        self.runtime.write_bytes(NO_VARIABLES, b"")?;
        for (file, contents) in
            COMPOSE_FILES.into_iter().zip([&self.instance.model_file(), &generated])
        {
            self.runtime.write_bytes(file, contents.as_bytes())?;
        }
        // A full directory must not keep the project from starting.
        if let Err(failure) = self.write_folder_files(&generated) {
            warn(&format!(
                "docker compose commands in the folder may not use the deployment: {}",
                failure.message
            ));
        }
        self.remove_containers()?;
        self.prepare_sources()?;
        for (key, device) in
            self.instance.deployment.plan.definitions.get("volumes").into_iter().flatten()
        {
            self.reset_volume(
                &self.instance.volume_name(key),
                &self.instance.directory.join(device),
            )?;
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

    /// Resolves a path within the folder. A container could have replaced a directory with a link to the host's files.
    fn within_folder(&self, relative: &Path) -> Result<PathBuf, Failure> {
        let directory = &self.instance.directory;
        let resolved = examine(&directory.join(relative), directory, directory).resolved;
        if resolved.starts_with(directory) {
            return Ok(resolved);
        }
        Err(refusal(format!(
            "{} leads to {}, outside the replicated directory; remove that symbolic link",
            relative.display(),
            resolved.display()
        )))
    }

    fn prepare_sources(&self) -> Result<(), Failure> {
        let plan = &self.instance.deployment.plan;
        let binds = plan
            .mounts
            .values()
            .flatten()
            .filter(|mount| mount["type"] == "bind")
            .map(|mount| path(&mount["source"]));
        let defined =
            plan.definitions.values().flat_map(|paths| paths.values()).map(PathBuf::as_path);
        for relative in binds.chain(defined).filter(|path| path.is_relative()) {
            let source = self.within_folder(relative)?;
            if relative.starts_with("./.rq/volumes") {
                fs::create_dir_all(&source).map_err(failed_at(&source))?;
            }
        }
        Ok(())
    }

    /// Makes `docker compose`, typed in the folder, use the replicated data and the deployed images.
    fn write_folder_files(&self, generated: &str) -> Result<(), Failure> {
        let directory = &self.instance.directory;
        replace_file(&self.within_folder(OVERRIDE_FILE.as_ref())?, generated.as_bytes())?;
        replace_file(
            &directory.join(ENVIRONMENT_FILE),
            &self.instance.environment_file(&read_environment(directory)?),
        )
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

/// Replaces a file atomically if its contents differ. The file keeps its owner and mode, or gets its directory's owner.
fn replace_file(path: &Path, contents: &[u8]) -> Result<(), Failure> {
    if path.is_file() && fs::read(path).is_ok_and(|current| current == contents) {
        return Ok(());
    }
    let replace = || {
        let directory = path.parent().unwrap_or(path);
        fs::create_dir_all(directory)?;
        let (mut file, model) = (
            tempfile::NamedTempFile::new_in(directory)?,
            path.metadata().or_else(|_| directory.metadata())?,
        );
        file.write_all(contents)?;
        fchown(&file, Some(model.uid()), Some(model.gid()))?;
        file.as_file().set_permissions(Permissions::from_mode(if model.is_file() {
            model.mode()
        } else {
            0o644
        }))?;
        Ok(file.persist(path).map(drop)?)
    };
    replace().map_err(failed_at(path))
}
