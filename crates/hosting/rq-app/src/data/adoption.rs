//! The steps that `app create --compose` adds: plans the project, and takes it away from Docker.

use std::path::Path;

use rq_command::Context;
use rq_compose::{
    Deployment, Docker, Instance, OriginalContainers,
    images::{self, Refresh},
    inventory,
    plan::PlanHistory,
};
use rq_mount_protocol::directory::DeploymentRecord;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{imports::Imports, rollout};
use crate::cli::AppCreate;

/// A project that is about to become an application.
pub(super) struct Adoption {
    docker: Docker,
    containers: OriginalContainers,
    pub(super) deployment: Deployment,
    pub(super) record: DeploymentRecord,
}

impl Adoption {
    /// Plans the project in a folder. This changes nothing, but fetches missing images.
    pub(super) fn plan(
        context: &Context,
        args: &AppCreate,
        folder: &Path,
    ) -> Result<(Self, Imports), Failure> {
        if !folder.is_dir() {
            return Err(Failure::new(
                Exit::Usage,
                "--from takes the project's folder, not a file in it",
            ));
        }
        let (docker, history) = (Docker::connect()?, PlanHistory::default());
        let containers = OriginalContainers::find(&docker, folder)?;
        let project = containers.resolve()?;
        project.warnings.iter().for_each(|warning| warn(warning));
        for address in project.published_addresses() {
            warn(&format!(
                "a port is published on {address}, so only a host with that address can take over; unless it is the floating address, omit it in the Compose files"
            ));
        }
        let refresh = if context.global.dry_run {
            Refresh::Nothing
        } else {
            Refresh::Images { pull: false, build: false }
        };
        let pins = images::pin(
            &docker,
            folder,
            &project,
            &containers.images(&project)?,
            refresh,
            &|text| context.say(text),
        )?;
        let deployment = Deployment::new(
            &args.name,
            folder,
            &folder.join(rq_compose::DATA_SUBDIRECTORY),
            project,
            pins,
            &history,
            &args.keep_on_host,
        )?;
        let instance = Instance::hosted(deployment, &args.name, folder);
        instance.validate()?;
        let storage = inventory::locate(&docker, &instance, None)?;
        let deployment = instance.deployment;
        let imports = Imports {
            storage,
            omitted: deployment.plan.history.excluded_paths(&history),
            networks: deployment
                .project
                .external_networks()
                .into_iter()
                .map(str::to_owned)
                .collect(),
        };
        Ok((
            Self { docker, containers, record: rollout::record(&deployment)?, deployment },
            imports,
        ))
    }

    /// What the user must know before the question, beyond the table of volumes and paths.
    pub(super) fn notes(&self) -> String {
        let unreplicated = self.deployment.plan.unreplicated_data().map(|list| {
            format!("\nServices write to {list}, which neither fails over nor is restored; rqctl manual compose says how to replicate such data.")
        });
        format!(
            "Compose files: {}\nThe containers will be replaced, so files outside these volumes and paths are lost.\n\
             Every node stores all replicated data. To leave out a media library, use --keep-on-host PATH|VOLUME.{}",
            self.deployment.project.files.join(", "),
            unreplicated.unwrap_or_default()
        )
    }

    /// The beginning of the question.
    pub(super) fn verb(&self) -> &'static str {
        if self.containers.are_running() { "stops the project, creates" } else { "creates" }
    }

    pub(super) fn stop(&self) -> Result<(), Failure> {
        self.containers.stop(&self.deployment.project)
    }

    /// The last step before the publication. Until then, a killed command leaves containers that are merely stopped.
    pub(super) fn disable(&self) -> Result<(), Failure> {
        self.deployment.keep_images(&self.docker, &self.deployment.application)?;
        self.containers.disable()
    }

    /// Lets the project run as before, unless the application may have been created.
    pub(super) fn abandon(&self, mut failure: Failure) -> Failure {
        if failure.exit == Exit::OutcomeUnknown || self.containers.resume().is_err() {
            failure.message += ". The project is stopped: repeat the command, or run docker compose up -d --force-recreate";
        } else if self.containers.are_running() {
            failure.message += ". The project is running again";
        }
        failure
    }
}
