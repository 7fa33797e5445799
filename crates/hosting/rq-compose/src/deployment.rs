//! What the cluster stores of a project. The JSON form of [`Deployment`] is a stored format.

use std::path::Path;

use rq_terminal::failure::{Exit, Failure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    changes,
    docker::{Docker, refusal},
    images::{Image, Pins},
    plan::{self, PlanHistory, StoragePlan},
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
}

impl Deployment {
    /// Plans a project whose folder is in `directory`. `keep` are the values of `--keep-on-host`.
    pub fn new(
        application: &str,
        directory: &Path,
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
            plan::examine(path, origin, directory)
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
    pub fn changes_since(&self, previous: &Self) -> Vec<String> {
        let mut lines = changes::of_project(&previous.project, &self.project);
        lines.extend(changes::of_images(&previous.pins, &self.pins));
        if lines.is_empty() && changes::differ(&previous.plan.mounts, &self.plan.mounts) {
            lines.push("a bound path leads to another place".to_owned());
        }
        lines
    }

    /// The services whose new image was built before their current one.
    pub fn downgrades_since(&self, previous: &Self) -> Vec<&str> {
        let downgraded = self.pins.iter().filter(|(name, new)| {
            previous.pins.get(*name).is_some_and(|old| new.created < old.created)
        });
        downgraded.map(|(name, _)| name.as_str()).collect()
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
        document.and_then(|document| serde_json::from_value(document).ok()).ok_or_else(|| {
            Failure::new(
                Exit::Incompatible,
                "the deployment has a format that this rqctl does not know; upgrade rqctl",
            )
        })
    }
}
