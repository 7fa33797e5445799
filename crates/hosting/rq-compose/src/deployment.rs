//! What the cluster stores of a project. The JSON form of [`Deployment`] is a stored format.

use std::path::Path;

use rq_terminal::failure::{Exit, Failure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    attributes, changes,
    docker::{Docker, refusal},
    images::{self, Image, Pins},
    layout::{DataLayout, within_data},
    plan::{self, PlanHistory, StoragePlan},
    portable,
    project::Project,
};

const FORMAT: u32 = 1;

/// Everything that a host needs to start a project, apart from the data. It holds secrets.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Deployment {
    format: u32,
    /// The name under which the application was created. Under any other name, the application is a copy.
    pub application: String,
    /// The user's files, resolved.
    pub project: Project,
    /// The images.
    pub pins: Pins,
    /// The images that an undo needs.
    pub(crate) previous_images: Vec<Image>,
    /// Where the data lives.
    pub plan: StoragePlan,
    /// Where hosts mount the replicated volumes and paths.
    #[serde(default)]
    pub layout: DataLayout,
}

impl Deployment {
    /// Plans a project whose folder is in `directory`, and whose replicated volumes and paths are in `data`. `keep` are
    /// the values of `--keep-on-host`.
    pub fn new(
        application: &str,
        directory: &Path,
        data: &Path,
        project: Project,
        pins: Pins,
        history: &PlanHistory,
        keep: &[String],
    ) -> Result<Self, Failure> {
        let origin = &project.invocation.origin;
        // As in Compose, a relative path begins with a dot, and any other word is a volume.
        let keep: Vec<_> = keep
            .iter()
            .map(|value| {
                if value.starts_with('.') {
                    origin.join(value).display().to_string()
                } else {
                    value.clone()
                }
            })
            .collect();
        let plan = plan::plan(&project, &pins, history, &keep, &|path| {
            let mut facts = plan::examine(path, origin, directory);
            if let Some(place) = path.strip_prefix(origin).ok().and_then(within_data) {
                facts.kind = plan::examine(&data.join(place), data, data).kind;
            }
            facts
        })
        .map_err(refusal)?;
        if project.active_services().next().is_none() {
            return Err(refusal(
                "the project has no service to start; set COMPOSE_PROFILES in its .env",
            ));
        }
        Ok(Self {
            format: FORMAT,
            application: application.to_owned(),
            project,
            pins,
            previous_images: Vec::new(),
            plan,
            layout: DataLayout::Separate,
        })
    }

    /// Makes hosts keep the images of the deployment that this one replaces.
    pub fn succeed(&mut self, previous: &Self) {
        self.previous_images = if self.pins == previous.pins {
            previous.previous_images.clone()
        } else {
            previous.pins.values().cloned().collect()
        };
    }

    /// Protects the images on this host from `docker image prune`.
    pub fn keep_images(&self, docker: &Docker, name: &str) -> Result<(), Failure> {
        self.pins.values().try_for_each(|image| image.keep(&docker.engine, name).map(drop))
    }

    /// Describes the differences, one per line, without any value that could be a secret.
    pub fn changes_since(&self, previous: &Self, directory: &Path) -> Vec<String> {
        let mut lines = changes::of_project(&previous.project, &self.project, directory);
        lines.extend(changes::of_images(&previous.pins, &self.pins));
        if lines.is_empty() && previous.plan.sources() != self.plan.sources() {
            lines.push("a bound path leads to another place".to_owned());
        }
        lines
    }

    /// The services whose new image was built before their current one.
    pub fn downgrades_since(&self, previous: &Self) -> Vec<&str> {
        let downgraded = self.pins.iter().filter(|(name, new)| {
            previous.pins.get(*name).is_some_and(|old| new.created < old.created)
        });
        downgraded.map(|(key, _)| images::service_of(key)).collect()
    }

    /// An image of a hook or a mount that 0.5.0 has left unpinned.
    pub(crate) fn unpinned_image(&self) -> Option<&str> {
        let mut named = self
            .project
            .active_services()
            .flat_map(|(_, service)| attributes::further_images(service));
        named.find(|name| images::find(&self.project, &self.pins, name).is_none())
    }

    /// The risks of a deployment that 0.5.0 has made. A semicolon precedes each remedy.
    pub(crate) fn risks(&self, name: &str) -> Vec<String> {
        let is_exposed =
            self.layout == DataLayout::InFolder && self.plan.replicated().next().is_some();
        let exposed = is_exposed.then(|| format!("the volumes are inside the project's folder, where git clean, rsync --delete or a bind of the folder can destroy them; upgrade all hosts, run rqctl app deploy {name} --move-volumes, and adjust your backup jobs"));
        let unpinned = self.unpinned_image().map(|image| format!("the image {image} is not pinned, so a standby may lack it or run another version; run rqctl app deploy {name}"));
        let unhandled = attributes::unhandled(&self.project.model).map(|attribute| format!("{attribute} uses images or containers that do not fail over; remove it, and run rqctl app deploy {name}"));
        [exposed, unpinned, unhandled].into_iter().flatten().collect()
    }

    /// The stored form.
    pub fn encode(&self) -> Result<Vec<u8>, Failure> {
        serde_json::to_vec(self)
            .map_err(|error| refusal(format!("cannot store the project: {error}")))
    }

    /// Reads the stored form.
    pub fn decode(document: &[u8]) -> Result<Self, Failure> {
        let document = serde_json::from_slice::<Value>(document)
            .ok()
            .filter(|document| document["format"] == FORMAT);
        // The parser's message could quote a secret.
        let mut deployment: Self = document
            .and_then(|document| serde_json::from_value(document).ok())
            .ok_or_else(|| {
                Failure::new(
                    Exit::Incompatible,
                    "the deployment has a format that this rqctl does not know; upgrade rqctl",
                )
            })?;
        // 0.5.0 has stored the model as Compose printed it.
        portable::rewrite(&mut deployment.project.model);
        Ok(deployment)
    }
}
