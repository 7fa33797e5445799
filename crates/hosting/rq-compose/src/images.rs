//! Pins each service to an exact image, and keeps those images on a host.

use std::{collections::BTreeMap, io, path::Path, process::Command};

use jiff::Timestamp;
use rq_terminal::failure::Failure;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    docker::{Docker, output, program, refusal, while_trying},
    engine::{Engine, encode},
    model::{items, members, text},
    project::{Project, UserFolder},
};

/// The images of a project, by service.
pub type Pins = BTreeMap<String, Image>;

/// An exact image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The name in the user's files.
    pub tag: String,
    /// The ID on the host that pinned the image. Docker's two image stores compute different IDs.
    pub(crate) id: String,
    /// `REPOSITORY@DIGEST`, if the image has come from a registry.
    pub(crate) digest: Option<String>,
    pub(crate) platform: Option<String>,
    pub(crate) created: Option<Timestamp>,
    /// The paths of its `VOLUME` instructions.
    pub(crate) volumes: Vec<String>,
}

/// Which images are fetched.
#[derive(Clone, Copy)]
pub enum Refresh {
    /// None. A service whose image is missing gets no pin.
    Nothing,
    /// The missing images, and those that the flags select.
    Images {
        /// Whether all images of registries are pulled.
        pull: bool,
        /// Whether all images with a `build` section are built.
        build: bool,
    },
}

/// Chooses the images. A service keeps its `current` image while its tag is unchanged, wherever that tag points now.
pub fn pin(
    docker: &Docker,
    directory: &Path,
    project: &Project,
    current: &Pins,
    refresh: Refresh,
    say: &dyn Fn(&str),
) -> Result<Pins, Failure> {
    let (mut pins, mut fetched) = (Pins::new(), Vec::new());
    for (name, service) in project.active_services() {
        let (tag, builder) = (tag_of(project, name), builder_of(project, name));
        let kept =
            current.get(name).into_iter().chain(current.values()).find(|image| image.tag == tag);
        let may_pull = service["pull_policy"] != "never"
            && kept.map_or(builder.is_none(), |image| image.digest.is_some());
        let (pull, build) = match refresh {
            Refresh::Images { pull, build } => (pull, build),
            Refresh::Nothing => (false, false),
        };
        let is_present = docker.engine.image(&tag)?.is_some();
        let is_needed = kept.is_none() && !is_present && !matches!(refresh, Refresh::Nothing);
        let is_fresh = if fetched.contains(&tag) {
            true
        } else if let Some(builder) = builder.filter(|_| build || is_needed) {
            say(&format!("building {tag}"));
            build_image(directory, project, builder, pull)
                .map_err(while_trying(&format!("build {tag}")))?;
            true
        } else if may_pull && (pull || is_needed) {
            say(&format!("pulling {tag}"));
            let result = output(&mut pull_command(&tag, service["platform"].as_str()));
            // As in Compose, an image that can be built need not be in a registry.
            if builder.is_some() {
                result.is_ok()
            } else {
                result.map(|_| true).map_err(while_trying(&format!("pull {tag}")))?
            }
        } else {
            // The user replaces such an image with `docker build` or `docker load`.
            (pull || build) && is_present && !may_pull && builder.is_none()
        };
        fetched.extend(is_fresh.then(|| tag.clone()));
        if let Some(image) = kept.filter(|_| !is_fresh) {
            pins.insert(name.clone(), image.clone());
            continue;
        }
        match (docker.engine.image(&tag)?, refresh) {
            (Some(details), _) => {
                let image = Image::new(project, name, &details);
                pins.insert(
                    name.clone(),
                    kept.filter(|kept| kept.reference() == image.reference())
                        .cloned()
                        .unwrap_or(image),
                );
            }
            (None, Refresh::Nothing) => say(&format!(
                "{tag} is not on this host yet, so the volumes that it declares are not listed"
            )),
            (None, _) => {
                return Err(refusal(format!(
                    "the image {tag} of the service {name} is missing; load it with docker load"
                )));
            }
        }
    }
    pin_inactive_services(project, &mut pins);
    Ok(pins)
}

/// A tool in an inactive profile must not run another version of the application.
fn pin_inactive_services(project: &Project, pins: &mut Pins) {
    for (name, _) in project.services() {
        if let Some(image) = pins.values().find(|image| image.tag == tag_of(project, name)).cloned()
        {
            pins.entry(name.clone()).or_insert(image);
        }
    }
}

fn build_image(
    directory: &Path,
    project: &Project,
    service: &str,
    pulls_base: bool,
) -> Result<(), Failure> {
    let folder = UserFolder::open(directory, &project.invocation)?;
    let mut command = folder.compose(&project.files);
    command.arg("build").args(pulls_base.then_some("--pull")).args(["--", service]);
    output(command.stdout(io::stderr()).stderr(io::stderr())).map(drop)
}

pub(crate) fn tag_of(project: &Project, service: &str) -> String {
    project.service(service)["image"]
        .as_str()
        .map_or_else(|| format!("{}-{service}", project.name()), str::to_owned)
}

/// The service that builds the image of a service.
fn builder_of<'a>(project: &'a Project, service: &str) -> Option<&'a str> {
    let mut builders = project.services().filter(|(_, definition)| definition["build"].is_object());
    builders
        .find(|(name, _)| tag_of(project, name) == tag_of(project, service))
        .map(|(name, _)| name.as_str())
}

/// The program knows the registries' credentials, which the engine does not.
pub(crate) fn pull_command(reference: &str, platform: Option<&str>) -> Command {
    let mut command = program();
    command
        .args(["pull", "--quiet"])
        .args(platform.map(|platform| format!("--platform={platform}")))
        .args(["--", reference]);
    command
}

/// The repository of a reference, in the short form that the engine prints.
fn repository(reference: &str) -> &str {
    let name = reference.split('@').next().unwrap_or_default();
    let name =
        name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(name, _)| name);
    name.trim_start_matches("index.docker.io/")
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/")
}

/// A short, stable identifier that is valid in all of Docker's names.
pub(crate) fn short_hash(text: &str) -> String {
    format!("{:08x}", twox_hash::XxHash3_128::oneshot(text.as_bytes()) >> 96)
}

/// Reduces a text to lowercase words with hyphens between them.
pub(crate) fn slug(text: &str) -> String {
    let words = text
        .split(|character: char| !character.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-").to_lowercase()
}

/// The repository of the tags that keep an application's images. No registry can have its name.
fn keeping_repository(application: &str) -> String {
    match slug(application) {
        name if name == application => format!("rq.invalid/{name}"),
        name => format!("rq.invalid/{name}.{}", short_hash(application)),
    }
}

impl Image {
    /// Pins a service to an image that the engine has described.
    pub(crate) fn new(project: &Project, service: &str, details: &Value) -> Self {
        let (tag, id) = (tag_of(project, service), text(&details["Id"]).to_owned());
        let listed = items(&details["RepoDigests"])
            .map(text)
            .find(|digest| repository(digest) == repository(&tag));
        // In containerd's store, the ID is the digest. That store lists no digest once the tag has moved on.
        let implied =
            details["Descriptor"].is_object().then(|| format!("{}@{id}", repository(&tag)));
        Self {
            digest: listed
                .map(str::to_owned)
                .or(implied)
                .filter(|_| project.service(service)["image"].is_string()),
            platform: project.service(service)["platform"].as_str().map(str::to_owned),
            created: text(&details["Created"]).parse().ok(),
            volumes: members(&details["Config"]["Volumes"]).map(|(path, _)| path.clone()).collect(),
            tag,
            id,
        }
    }

    /// The registry's digest, or else the ID.
    pub fn reference(&self) -> &str {
        self.digest.as_ref().unwrap_or(&self.id)
    }

    pub(crate) fn short_id(&self) -> String {
        self.id.trim_start_matches("sha256:").chars().take(12).collect()
    }

    /// The tag that protects the image from `docker image prune`. Unlike a digest, a tag survives `docker save`.
    pub(crate) fn keeping_tag(&self, application: &str) -> String {
        format!("{}:{}", keeping_repository(application), self.short_id())
    }

    /// Finds the image on this host, and adds its keeping tag. The result has the ID and the digest that work here.
    pub(crate) fn keep(&self, engine: &Engine, application: &str) -> Result<Option<Self>, Failure> {
        let keeping_tag = self.keeping_tag(application);
        for reference in self.digest.iter().chain([&self.id, &keeping_tag]) {
            let Some(details) = engine.image(reference)? else { continue };
            let id = text(&details["Id"]).to_owned();
            if !items(&details["RepoTags"]).any(|tag| *tag == keeping_tag) {
                let (repository, tag) =
                    (encode(&keeping_repository(application)), encode(&self.short_id()));
                engine.call(
                    "POST",
                    &format!("/images/{id}/tag?repo={repository}&tag={tag}"),
                    None,
                )?;
            }
            // In containerd's store, a digest stops resolving when `docker pull` moves the tag.
            let digest =
                self.digest.clone().filter(|digest| digest == reference && !digest.ends_with(&id));
            return Ok(Some(Self { id, digest, ..self.clone() }));
        }
        Ok(None)
    }
}

/// Removes the keeping tags of all but these images. Docker deletes an image together with its last tag.
pub(crate) fn release_others(
    engine: &Engine,
    application: &str,
    kept: &[&Image],
) -> Result<(), Failure> {
    let (prefix, images) = (
        format!("{}:", keeping_repository(application)),
        engine.get("/images/json")?.unwrap_or_default(),
    );
    for tag in items(&images).flat_map(|image| items(&image["RepoTags"])).map(text) {
        if tag.starts_with(&prefix)
            && kept.iter().all(|image| image.keeping_tag(application) != tag)
        {
            // The engine refuses this while a container uses the image.
            drop(engine.call("DELETE", &format!("/images/{}", encode(tag)), None));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pin_is_the_digest_of_the_named_repository_or_else_the_id() {
        let digests = json!(["mirror:5000/redis@sha256:m", "redis@sha256:r"]);
        for (service, details, expected) in [
            (
                json!({ "image": "docker.io/library/redis:7" }),
                json!({ "RepoDigests": digests }),
                "redis@sha256:r",
            ),
            (
                json!({ "image": "mirror:5000/redis" }),
                json!({ "RepoDigests": digests }),
                "mirror:5000/redis@sha256:m",
            ),
            (
                json!({ "image": "mine" }),
                json!({ "Id": "sha256:i", "RepoDigests": digests }),
                "sha256:i",
            ),
            (json!({ "build": {} }), json!({ "Id": "sha256:i", "Descriptor": {} }), "sha256:i"),
            (
                json!({ "image": "redis:7" }),
                json!({ "Id": "sha256:i", "Descriptor": {} }),
                "redis@sha256:i",
            ),
        ] {
            let project =
                Project { model: json!({ "services": { "a": service } }), ..Project::default() };
            assert_eq!(Image::new(&project, "a", &details).reference(), expected);
        }
    }
}
