//! Pins each service to an exact image, and keeps those images on a host.

mod pinning;

use std::{collections::BTreeMap, process::Command};

use jiff::Timestamp;
use rq_terminal::failure::Failure;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::pinning::{Refresh, pin};
use crate::{
    docker::program,
    engine::{Engine, encode},
    model::{items, members, text},
    project::Project,
};

/// The images of a project, by service. A further image of a hook or a mount has the key `SERVICE TAG`.
pub type Pins = BTreeMap<String, Image>;

/// An exact image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The name in the user's files.
    pub tag: String,
    /// The ID on the host that pinned the image. Docker's two image stores compute different IDs.
    pub(crate) id: String,
    /// `REPOSITORY@DIGEST`, if the image may have come from a registry.
    pub(crate) digest: Option<String>,
    pub(crate) platform: Option<String>,
    pub(crate) created: Option<Timestamp>,
    /// The paths of its `VOLUME` instructions.
    pub(crate) volumes: Vec<String>,
}

/// The service to which a key of [`Pins`] belongs.
pub(crate) fn service_of(key: &str) -> &str {
    key.split(' ').next().unwrap_or(key)
}

/// The tag of an image of a hook or a mount. A mount may name a service instead of that service's image.
fn further_tag(project: &Project, name: &str) -> String {
    let mut mounts = project.services().flat_map(|(_, service)| items(&service["volumes"]));
    let is_service = project.service(name).is_object()
        && mounts.any(|mount| mount["type"] == "image" && mount["source"] == name);
    if is_service { tag_of(project, name) } else { name.to_owned() }
}

/// The pin of an image of a hook or a mount.
pub(crate) fn find<'a>(project: &Project, pins: &'a Pins, name: &str) -> Option<&'a Image> {
    let tag = further_tag(project, name);
    pins.values().find(|image| image.tag == tag)
}

pub(crate) fn tag_of(project: &Project, service: &str) -> String {
    project.service(service)["image"]
        .as_str()
        .map_or_else(|| format!("{}-{service}", project.name()), str::to_owned)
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
        Self::with_tag(project.service(service), tag_of(project, service), details)
    }

    fn with_tag(service: &Value, tag: String, details: &Value) -> Self {
        let id = text(&details["Id"]).to_owned();
        let listed = items(&details["RepoDigests"])
            .map(text)
            .find(|digest| repository(digest) == repository(&tag));
        // In containerd's store, the ID is the digest. That store lists no digest once the tag has moved on.
        let implied =
            details["Descriptor"].is_object().then(|| format!("{}@{id}", repository(&tag)));
        Self {
            digest: listed.map(str::to_owned).or(implied).filter(|_| service["image"].is_string()),
            platform: service["platform"].as_str().map(str::to_owned),
            created: text(&details["Created"]).parse().ok(),
            volumes: members(&details["Config"]["Volumes"]).map(|(path, _)| path.clone()).collect(),
            tag,
            id,
        }
    }

    /// Whether the digest is no evidence of a registry, because containerd's store gives one to every image.
    fn has_unknown_origin(&self) -> bool {
        self.digest.as_ref().is_some_and(|digest| digest.ends_with(&self.id))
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
