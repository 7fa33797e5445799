//! The containers that ran a project before `app create`. They show how the user has started the project.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rq_terminal::failure::Failure;
use serde_json::json;

use crate::{
    docker::{Docker, failed_at, program, refusal, uninterrupted_output, while_trying},
    engine::{Container, encode},
    images::{Image, Pins},
    instance::OVERRIDE_FILE,
    model::{RestartPolicy, items, members, path, text},
    project::{
        ENVIRONMENT_FILE, Invocation, MAIN_FILES, Project, UserFolder, default_files, profile_flags,
    },
};

/// See the module documentation.
pub struct OriginalContainers {
    docker: Docker,
    directory: PathBuf,
    /// The containers as they were found, the newest first.
    containers: Vec<Container>,
}

impl OriginalContainers {
    /// Finds the containers of the folder with this canonical path.
    pub fn find(docker: &Docker, directory: &Path) -> Result<Self, Failure> {
        let containers = docker.engine.inspect_where(|container| container.is_from(directory))?;
        if let Some([first, second]) =
            containers.windows(2).find(|pair| pair[0].label("project") != pair[1].label("project"))
        {
            let (first, second) = (first.label("project"), second.label("project"));
            return Err(refusal(format!(
                "the projects {first} and {second} share this folder; remove one with docker compose -p NAME down"
            )));
        }
        Ok(Self { docker: docker.clone(), directory: directory.to_owned(), containers })
    }

    fn regular(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| container.is_regular())
    }

    /// Whether any container was running.
    pub fn are_running(&self) -> bool {
        self.containers.iter().any(Container::is_running)
    }

    /// Resolves the project with the name, the files and the profiles that its containers show.
    pub fn resolve(&self) -> Result<Project, Failure> {
        let mut invocation = Invocation::new(self.directory.clone());
        if let Some(newest) = self.regular().next() {
            let list = |label| {
                let paths =
                    newest.label(label).split(',').filter(|file| !file.is_empty()).map(Path::new);
                paths.map(|file| {
                    file.strip_prefix(newest.label("project.working_dir"))
                        .unwrap_or(file)
                        .display()
                        .to_string()
                })
            };
            if let Some(file) =
                list("project.environment_file").find(|file| file != ENVIRONMENT_FILE)
            {
                return Err(refusal(format!(
                    "the project was started with --env-file {file}. Move those variables to .env, and run docker compose up -d --force-recreate"
                )));
            }
            let files: Vec<_> =
                list("project.config_files").filter(|file| file != OVERRIDE_FILE).collect();
            if default_files(&self.directory) != files
                && files.iter().all(|file| self.directory.join(file).exists())
            {
                invocation.files = files;
            }
            invocation.name = Some(newest.label("project").to_owned());
        }
        let mut project = Project::resolve(&self.directory, invocation)?;
        self.adopt_profiles(&mut project)?;
        for container in self.regular() {
            self.compare(container, &mut project)?;
        }
        let is_namesake = |container: &Container| {
            container.label("project") == project.name()
                && container.is_regular()
                && !container.is_from(&self.directory)
        };
        match self.docker.engine.containers()?.into_iter().find(is_namesake) {
            Some(other) => Err(refusal(format!(
                "the project {} also has the container {}, from the folder {}; name that folder, or remove the container",
                project.name(),
                other.name(),
                other.label("project.working_dir")
            ))),
            None => Ok(project),
        }
    }

    /// Enables the profiles of running services. A finished job, such as a restore, must not run again.
    fn adopt_profiles(&self, project: &mut Project) -> Result<(), Failure> {
        for container in self.regular() {
            let service = project.service(container.service());
            let was_in_use = container.is_running()
                || !self.are_running() && RestartPolicy::of(service) == RestartPolicy::Always;
            if project.is_active(service) || !was_in_use {
                continue;
            }
            // A profile qualifies only if it would start nothing that has not been started before.
            let is_complete = |profile: &&serde_json::Value| {
                let mut members = project
                    .services()
                    .filter(|(_, other)| items(&other["profiles"]).any(|name| name == *profile));
                members.all(|(name, _)| self.regular().any(|container| container.service() == name))
            };
            let profile = items(&service["profiles"])
                .find(is_complete)
                .filter(|_| project.profiles == project.invocation.profiles);
            let profile = profile.map(|profile| text(profile).to_owned()).ok_or_else(|| {
                refusal(format!("the container {} belongs to no enabled profile; add its profile to COMPOSE_PROFILES in .env, or remove the container", container.name()))
            })?;
            project.invocation.profiles.push(profile.clone());
            project.profiles.push(profile);
        }
        Ok(())
    }

    /// Checks that the files describe a container's mounts, because the wrong data would be copied otherwise.
    fn compare(&self, container: &Container, project: &mut Project) -> Result<(), Failure> {
        const REMEDY: &str = "Set the project's variables and COMPOSE_PROFILES in .env, and run docker compose up -d --remove-orphans. If a path begins with ~, use sudo --preserve-env=HOME";
        let (name, service) = (container.name(), project.service(container.service()).clone());
        if service.is_null() && container.is_running() {
            return Err(refusal(format!(
                "the container {name} belongs to no service of the Compose files. {REMEDY}"
            )));
        }
        let is_export = container.label("project.config_files").ends_with(OVERRIDE_FILE);
        for mount in
            items(&service["volumes"]).filter(|mount| !is_export && mount["source"].is_string())
        {
            let Some(actual) = container.mount_at(path(&mount["target"])) else { continue };
            let is_same = match text(&mount["type"]) {
                "bind" => {
                    path(&mount["source"]).canonicalize().ok()
                        == path(&actual["Source"]).canonicalize().ok()
                }
                "volume" => {
                    project.model["volumes"][text(&mount["source"])]["name"] == actual["Name"]
                }
                _ => true,
            };
            if !is_same {
                let (used, declared) =
                    (text(actual.get("Name").unwrap_or(&actual["Source"])), text(&mount["source"]));
                return Err(refusal(format!(
                    "the container {name} uses {used}, but the Compose files name {declared}. {REMEDY}"
                )));
            }
        }
        let used = text(&container.0["Config"]["Image"]);
        if let Some(tag) = service["image"].as_str().filter(|tag| {
            *tag != used && !used.starts_with("sha256:") && project.is_active(&service)
        }) {
            return Err(refusal(format!(
                "the container {name} runs {used}, but the Compose files name {tag}; revert that edit, or run docker compose up -d"
            )));
        }
        let is_declared = |actual| {
            items(&service["volumes"])
                .any(|mount| container.mount_at(path(&mount["target"])) == Some(actual))
        };
        for actual in container
            .mounts()
            .filter(|actual| actual["RW"] == true && service["volumes_from"].is_null())
        {
            let used = text(actual.get("Name").unwrap_or(&actual["Source"]));
            if !is_export
                && !is_declared(actual)
                && !used.chars().all(|digit| digit.is_ascii_hexdigit())
            {
                project.warnings.push(format!("the container {name} uses {used}, which its service no longer names; that data is not copied for it"));
            }
        }
        for (variable, value) in members(&service["environment"]) {
            let prefix = format!("{variable}=");
            if items(&container.0["Config"]["Env"])
                .find_map(|entry| text(entry).strip_prefix(&prefix))
                != value.as_str()
            {
                project.warnings.push(format!("{variable} has another value in the container {name} than in the files; the files will apply"));
            }
        }
        Ok(())
    }

    /// The images that the containers use, although their tags may have moved since.
    pub fn images(&self, project: &Project) -> Result<Pins, Failure> {
        let mut pins = Pins::new();
        for container in
            self.regular().filter(|container| project.service(container.service()).is_object())
        {
            let (service, name) = (container.service(), container.name());
            let Some(details) = self.image_of(container)? else {
                return Err(refusal(format!(
                    "the image of the container {name} has been deleted; run docker compose up -d --force-recreate first"
                )));
            };
            pins.entry(service.to_owned())
                .or_insert_with(|| Image::new(project, service, &details));
        }
        Ok(pins)
    }

    /// In containerd's store, a build deletes the former image, although the new one may have the container's manifest.
    fn image_of(&self, container: &Container) -> Result<Option<serde_json::Value>, Failure> {
        let engine = &self.docker.engine;
        if let Some(details) = engine.image(text(&container.0["Image"]))? {
            return Ok(Some(details));
        }
        let (tag, used) = (
            text(&container.0["Config"]["Image"]),
            text(&container.0["ImageManifestDescriptor"]["digest"]),
        );
        let tagged = engine.get(&format!("/images/{}/json?manifests=1", encode(tag)))?;
        Ok(tagged
            .filter(|details| items(&details["Manifests"]).any(|manifest| manifest["ID"] == used)))
    }

    /// Stops the containers, in the order of their dependencies.
    pub fn stop(&self, project: &Project) -> Result<(), Failure> {
        if self.are_running() {
            let folder = UserFolder::open(&self.directory, &project.invocation)?;
            uninterrupted_output(
                folder.compose(&project.files).args(profile_flags(&project.profiles)).arg("stop"),
            )
            .map_err(while_trying("stop the project"))?;
            // Compose leaves the containers of `docker compose run` alone, which may remove themselves.
            for container in self.containers.iter().filter(|container| !container.is_regular()) {
                drop(uninterrupted_output(program().args(["stop", container.id()])));
            }
        }
        Ok(())
    }

    /// Switches the restart policies off, so that no reboot starts a container on the original data.
    pub fn disable(&self) -> Result<(), Failure> {
        for container in self.regular() {
            self.docker.engine.set_restart_policy(container.id(), &json!({ "Name": "no" }))?;
        }
        if Self::find(&self.docker, &self.directory)?.are_running() {
            return Err(refusal("the project was started while its data was copied; try again"));
        }
        Ok(())
    }

    /// Returns the containers to the state in which they were found. Compose has created dependencies first.
    pub fn resume(&self) -> Result<(), Failure> {
        for container in self.containers.iter().rev().filter(|container| container.is_regular()) {
            self.docker.engine.set_restart_policy(container.id(), container.restart_policy())?;
            if container.is_running() {
                self.docker.engine.control(container.id(), "start")?;
            }
        }
        Ok(())
    }

    /// Renames the Compose files of the original folder, in which the user's shell may still be. Returns whether there
    /// were any.
    pub fn retire_files(project: &Project, folder: &Path) -> Result<bool, Failure> {
        let mut has_renamed = false;
        for name in MAIN_FILES.into_iter().chain(project.files.first().map(String::as_str)) {
            let file = folder.join(name);
            if file.symlink_metadata().is_ok() {
                fs::rename(&file, file.with_added_extension("retired"))
                    .map_err(failed_at(&file))?;
                has_renamed = true;
            }
        }
        Ok(has_renamed)
    }
}
