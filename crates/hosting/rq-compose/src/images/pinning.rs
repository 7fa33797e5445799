//! Chooses the exact images of a project, and pulls or builds them as requested.

use std::{io, path::Path};

use rq_terminal::{failure::Failure, terminal::warn};
use serde_json::{Value, json};

use super::{Image, Pins, further_tag, pull_command, tag_of};
use crate::{
    attributes,
    docker::{Docker, output, refusal, while_trying},
    engine::Engine,
    project::{Project, UserFolder},
};

/// How registries say that they lack an image. Docker Hub denies access to a repository that does not exist.
const ABSENCE_MESSAGES: [&str; 3] =
    [": not found", "manifest unknown", "repository does not exist"];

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

/// A choice of images in progress.
struct Pinning<'a> {
    engine: &'a Engine,
    directory: &'a Path,
    project: &'a Project,
    current: &'a Pins,
    refresh: Refresh,
    say: &'a dyn Fn(&str),
    /// The tags whose images on this host replace the current ones.
    fresh: Vec<String>,
    pins: Pins,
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
    let mut pinning = Pinning {
        engine: &docker.engine,
        directory,
        project,
        current,
        refresh,
        say,
        fresh: Vec::new(),
        pins: Pins::new(),
    };
    for (name, service) in project.active_services() {
        pinning.choose(name, &tag_of(project, name), service)?;
    }
    for (name, service) in project.active_services() {
        for tag in attributes::further_images(service).map(|image| further_tag(project, image)) {
            if pinning.pins.values().all(|image| image.tag != tag) {
                let definition = json!({ "image": tag, "pull_policy": service["pull_policy"] });
                pinning.choose(&format!("{name} {tag}"), &tag, &definition)?;
            }
        }
    }
    // A tool in an inactive profile must not run another version of the application.
    let mut pins = pinning.pins;
    for (name, _) in project.services() {
        if let Some(image) = pins.values().find(|image| image.tag == tag_of(project, name)).cloned()
        {
            pins.entry(name.clone()).or_insert(image);
        }
    }
    Ok(pins)
}

impl Pinning<'_> {
    fn choose(&mut self, key: &str, tag: &str, service: &Value) -> Result<(), Failure> {
        let kept = self
            .current
            .get(key)
            .into_iter()
            .chain(self.current.values())
            .find(|image| image.tag == tag);
        if self.fresh.iter().any(|fresh| fresh == tag) || self.fetch(tag, service, kept)? {
            self.fresh.push(tag.to_owned());
        } else if let Some(image) = kept {
            self.pins.insert(key.to_owned(), image.clone());
            return Ok(());
        }
        match (self.engine.image(tag)?, self.refresh) {
            (Some(details), _) => {
                let mut image = Image::with_tag(service, tag.to_owned(), &details);
                if let Some(kept) = kept
                    && (kept.reference() == image.reference() || self.is_rebuild(kept, &details)?)
                {
                    image = kept.clone();
                }
                self.pins.insert(key.to_owned(), image);
            }
            (None, Refresh::Nothing) => (self.say)(&format!(
                "{tag} is not on this host yet, so the volumes that it declares are not listed"
            )),
            (None, Refresh::Images { .. }) => {
                let name = super::service_of(key);
                return Err(refusal(format!(
                    "the image {tag} of the service {name} is missing; load it with docker load"
                )));
            }
        }
        Ok(())
    }

    /// Pulls or builds an image if that is due. Returns whether the image that now has the tag replaces `kept`.
    fn fetch(&self, tag: &str, service: &Value, kept: Option<&Image>) -> Result<bool, Failure> {
        let Refresh::Images { pull, build } = self.refresh else { return Ok(false) };
        let (builder, present) = (self.builder_of(tag), self.engine.image(tag)?);
        let is_needed = kept.is_none() && present.is_none();
        if let Some(builder) = builder.filter(|_| build || is_needed) {
            (self.say)(&format!("building {tag}"));
            return self
                .build(builder, pull)
                .map(|()| true)
                .map_err(while_trying(&format!("build {tag}")));
        }
        if service["pull_policy"] == "never"
            || kept.map_or(builder.is_some(), |image| image.digest.is_none())
        {
            // The user replaces such an image with `docker build` or `docker load`.
            return Ok((pull || build) && present.is_some() && builder.is_none());
        }
        let pull_image =
            |reference: &str| output(&mut pull_command(reference, service["platform"].as_str()));
        // Only the registry can tell whether such an image was merely built or loaded here.
        let doubtful = kept.filter(|image| image.has_unknown_origin());
        let is_local = |image: &Image| {
            pull_image(image.reference()).is_err_and(|failure| is_absence(&failure))
        };
        if !pull && !is_needed {
            let has_moved =
                |image: &&Image| present.as_ref().is_some_and(|details| details["Id"] != image.id);
            let Some(image) = doubtful.filter(|_| build).filter(has_moved) else {
                return Ok(false);
            };
            let is_replaced = is_local(image);
            if !is_replaced {
                warn(&format!(
                    "{tag} keeps its deployed image, which may be from a registry; add --pull, or set pull_policy: never to deploy the local image"
                ));
            }
            return Ok(is_replaced);
        }
        if builder.is_some() && doubtful.is_some_and(is_local) {
            return Ok(false);
        }
        (self.say)(&format!("pulling {tag}"));
        match pull_image(tag) {
            Ok(_) => Ok(true),
            // As in Compose, an image that can be built need not be in a registry.
            Err(_) if builder.is_some() => Ok(false),
            Err(failure) if doubtful.is_some() && is_absence(&failure) => {
                warn(&format!(
                    "{tag} counts as a local image, because its registry does not offer it ({})",
                    failure.message
                ));
                Ok(present.is_some())
            }
            Err(mut failure) => {
                failure.message.extend(
                    doubtful.map(|_| ". If the image is in no registry, set pull_policy: never"),
                );
                Err(while_trying(&format!("pull {tag}"))(failure))
            }
        }
    }

    /// Whether a build has produced the same contents again. In containerd's store, the ID differs nevertheless.
    fn is_rebuild(&self, kept: &Image, details: &Value) -> Result<bool, Failure> {
        let is_same = |former: Value| {
            ["RootFS", "Config", "Architecture"].iter().all(|key| former[key] == details[key])
        };
        Ok(details["Descriptor"].is_object()
            && self.builder_of(&kept.tag).is_some()
            && self.engine.image(&kept.id)?.is_some_and(is_same))
    }

    /// The service that builds the image with a tag.
    fn builder_of(&self, tag: &str) -> Option<&str> {
        let mut builders =
            self.project.services().filter(|(_, service)| service["build"].is_object());
        builders.find(|(name, _)| tag_of(self.project, name) == tag).map(|(name, _)| name.as_str())
    }

    fn build(&self, service: &str, pulls_base: bool) -> Result<(), Failure> {
        let folder = UserFolder::open(self.directory, &self.project.invocation)?;
        let mut command = folder.compose(&self.project.files);
        command.arg("build").args(pulls_base.then_some("--pull")).args(["--", service]);
        output(command.stdout(io::stderr()).stderr(io::stderr())).map(drop)
    }
}

fn is_absence(failure: &Failure) -> bool {
    ABSENCE_MESSAGES.iter().any(|message| failure.message.contains(message))
}
