//! A deployment under one name in one directory: its names in Docker, and the files that are generated for it.

use std::path::{Path, PathBuf};

use rq_terminal::failure::Failure;
use serde_json::{Value, json};

use crate::{
    deployment::Deployment,
    docker::{output, while_trying},
    engine::Container,
    images::{self, Pins, short_hash, slug},
    layout::{DATA_SUBDIRECTORY, DataLayout, data_directory, within_data},
    model::{items, items_mut, literal, members, path, text},
    project::{MARKER, OWN_VARIABLES, UserFolder, profile_flags, without_own_lines},
};

/// The generated Compose file, relative to the folder.
pub const OVERRIDE_FILE: &str = ".rq/override.yaml";
/// The override gives each container this label, whose value identifies the instance.
const LABEL: &str = "rq.instance";
/// Removes an attribute of an earlier Compose file.
const RESET: &str = "!reset null";
/// A service without containers. Its name or image is the only text that the override can make `docker compose pull` print.
const PULL_NOTICE: &str = "  nothing-is-upgraded.use-rqctl-app-deploy:
    image: rq.invalid/nothing-is-upgraded/use-rqctl-app-deploy
    pull_policy: never
    network_mode: none
    deploy: {replicas: 0}
";

/// The attributes of one definition in the override, with their values as YAML.
type Attributes = Vec<(&'static str, String)>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Production,
    /// The result of `restore --as`, which may run beside production.
    Copy,
    /// A folder that runs without rq.
    Export,
}

/// See the module documentation.
#[derive(Clone)]
pub struct Instance {
    /// What the instance runs.
    pub deployment: Deployment,
    pub(crate) name: String,
    pub(crate) directory: PathBuf,
    /// The name of the project in Docker.
    pub(crate) project: String,
    /// Begins the names of volumes. Docker keeps the device of an existing name, so no two folders may share a name.
    prefix: String,
    purpose: Purpose,
}

impl Instance {
    /// The instance that the hosts of the application `name` run.
    pub fn hosted(deployment: Deployment, name: &str, directory: &Path) -> Self {
        let prefix =
            format!("rq-{}-{}", slug(name), short_hash(&format!("{name} {}", directory.display())));
        let (purpose, project) = if deployment.application == name {
            (Purpose::Production, deployment.project.name().to_owned())
        } else {
            (Purpose::Copy, prefix.clone())
        };
        Self {
            deployment,
            name: name.to_owned(),
            directory: directory.to_owned(),
            project,
            prefix,
            purpose,
        }
    }

    /// An export, whose names contain a random number. In the original folder, the project keeps its name and networks.
    pub fn exported(deployment: Deployment, directory: &Path, random: u32) -> Self {
        let original = &deployment.project;
        let prefix = format!("{}-{random:08x}", original.name());
        let project = if directory == original.invocation.origin {
            original.name().to_owned()
        } else {
            prefix.clone()
        };
        Self {
            name: deployment.application.clone(),
            deployment,
            directory: directory.to_owned(),
            project,
            prefix,
            purpose: Purpose::Export,
        }
    }

    fn has_separate_data(&self) -> bool {
        self.deployment.layout == DataLayout::Separate && self.purpose != Purpose::Export
    }

    /// The directory with the replicated volumes and outside paths.
    pub fn data_directory(&self) -> PathBuf {
        if self.has_separate_data() {
            data_directory(&self.name)
        } else {
            self.directory.join(DATA_SUBDIRECTORY)
        }
    }

    /// A path of the plan as Compose must get it: absolute, or relative to the folder.
    pub(crate) fn source(&self, place: &Path) -> PathBuf {
        within_data(place)
            .filter(|_| self.has_separate_data())
            .map_or_else(|| place.to_owned(), |rest| self.data_directory().join(rest))
    }

    /// The absolute path on a host for a path of the plan.
    pub fn locate(&self, place: &Path) -> PathBuf {
        self.directory.join(self.source(place)).components().collect()
    }

    /// The sentence that names the paths which a backup job must read.
    pub fn backup_advice(&self) -> String {
        format!(
            "Backup jobs must read both {} (the folder) and {} (the volumes and outside paths) on the active host",
            self.directory.display(),
            self.data_directory().display()
        )
    }

    /// Whether a container runs a `pre_start` hook of this project. Compose gives it neither our label nor the folder's.
    fn runs_hook(&self, container: &Container) -> bool {
        let service = self.deployment.project.service(container.service());
        container.label("project") == self.project
            && container.label("project.working_dir").is_empty()
            && (service["pre_start"].is_array()
                || service.is_object() && !container.label("hook").is_empty())
    }

    /// Whether a container was created with this instance's override, and so uses its volumes, even from a copied folder.
    pub(crate) fn has_override(&self, container: &Container) -> bool {
        container.labels()[LABEL] == self.prefix
    }

    /// Whether a container belongs to this instance. With `--env-file`, Compose chooses the project's name itself.
    pub(crate) fn owns(&self, container: &Container) -> bool {
        if self.has_override(container) || self.runs_hook(container) {
            return true;
        }
        let folder =
            self.directory.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        let folder = folder.replace(
            |character: char| !character.is_ascii_alphanumeric() && !"-_".contains(character),
            "",
        );
        [&self.project, self.deployment.project.name(), &folder]
            .contains(&container.label("project"))
            && container.is_from(&self.directory)
    }

    /// The name in Docker of the volume with this key.
    pub(crate) fn volume_name(&self, key: &str) -> String {
        let definition = &self.deployment.project.model["volumes"][key];
        if self.deployment.plan.device(key).is_some() {
            format!("{}_{key}", self.prefix)
        } else {
            text(&definition["name"]).to_owned()
        }
    }

    /// Adds rq's lines to the contents of `.env`, or replaces them.
    pub fn environment_file(&self, current: &[u8]) -> Vec<u8> {
        let (mut contents, project) = (without_own_lines(current), &self.deployment.project);
        if contents.last().is_some_and(|byte| *byte != b'\n') {
            contents.push(b'\n');
        }
        let files = format!("{}:{OVERRIDE_FILE}", project.files.join(":"));
        let profiles = if project.profiles == project.invocation.profiles {
            project.profiles.join(",")
        } else {
            String::new()
        };
        for (name, value) in OWN_VARIABLES
            .iter()
            .zip([&files, &profiles, &self.project])
            .filter(|(_, value)| !value.is_empty())
        {
            contents.extend(format!("{name}='{value}'{MARKER}\n").bytes());
        }
        contents
    }

    /// The contents of [`OVERRIDE_FILE`] on a host, for the commands that users type in the folder.
    pub(crate) fn interactive_override_file(&self, pins: &Pins) -> String {
        self.override_file(pins).replacen(
            "\nservices:\n",
            &format!("\nservices:\n{PULL_NOTICE}"),
            1,
        )
    }

    /// The file that adapts the user's files or the model, for the images as this host knows them.
    pub fn override_file(&self, pins: &Pins) -> String {
        let place = if self.has_separate_data() {
            self.data_directory().display().to_string()
        } else {
            "this folder".to_owned()
        };
        let mut file = format!(
            "# Written by rq. It connects the project to the data in {place}; see rqctl manual compose.\n"
        );
        let Deployment { project, plan, .. } = &self.deployment;
        for section in ["services", "volumes", "networks", "secrets", "configs"] {
            let paths = plan.definitions.get(section);
            let mut keys: Vec<_> = members(&project.model[section]).map(|(key, _)| key).collect();
            keys.extend(
                paths
                    .iter()
                    .flat_map(|paths| paths.keys())
                    .filter(|key| project.model[section][key].is_null()),
            );
            let mut heading = Some(format!("{section}:\n"));
            for key in keys {
                let definition = &project.model[section][key];
                let path = paths.and_then(|paths| paths.get(key)).map(|place| self.source(place));
                let attributes = match section {
                    "services" => self.service_attributes(key, definition, pins),
                    "volumes" => self.volume_attributes(key, definition, path),
                    "networks"
                        if self.purpose == Purpose::Copy && definition["external"] != true =>
                    {
                        vec![("name", literal(json!(format!("{}_{key}", self.project))))]
                    }
                    _ => Vec::from_iter(path.map(|path| ("file", literal(json!(path))))),
                };
                if !attributes.is_empty() {
                    file.push_str(&format!(
                        "{}  {}:\n",
                        heading.take().unwrap_or_default(),
                        json!(key)
                    ));
                    file.extend(attributes.iter().map(|(name, value)| {
                        format!("    {name}: {value}\n").replace(": \n", ":\n")
                    }));
                }
            }
        }
        file + "x-rq: generated\n"
    }

    fn service_attributes(&self, name: &str, service: &Value, pins: &Pins) -> Attributes {
        let mut attributes = Attributes::new();
        if self.purpose != Purpose::Export {
            attributes.push(("labels", literal(json!({ LABEL: self.prefix }))));
            // Even `on-failure` would start a container after a power cut, without the lease.
            attributes.push(("restart", "\"no\"".to_owned()));
            if service["deploy"]["restart_policy"].is_object() {
                attributes.push(("deploy", format!("{{restart_policy: {RESET}}}")));
            }
            if service["pre_start"].is_array() {
                attributes.push((
                    "pre_start",
                    format!("!override {}", literal(self.pinned_hooks(service, pins))),
                ));
            }
            if let Some(image) = pins.get(name) {
                attributes.extend([
                    ("image", literal(json!(image.reference()))),
                    ("pull_policy", "never".to_owned()),
                ]);
                // Compose would build a missing image despite the pull policy.
                attributes.extend(service.get("build").map(|_| ("build", RESET.to_owned())));
            }
        }
        if self.purpose == Purpose::Copy
            && let Some(container) = service["container_name"].as_str()
        {
            // The other services may still use the container's former name as a host name.
            let aliases = members(&service["networks"])
                .filter(|(key, _)| {
                    self.deployment.project.model["networks"][key]["external"] != true
                })
                .map(|(key, _)| (key.clone(), json!({ "aliases": [container] })));
            attributes
                .push(("container_name", literal(json!(format!("{}-{container}", self.prefix)))));
            attributes
                .extend(service.get("networks").map(|_| ("networks", literal(aliases.collect()))));
        }
        let mounts = self.changed_mounts(name, service);
        attributes.extend((!mounts.is_empty()).then_some(("volumes", mounts)));
        attributes
    }

    fn pinned_hooks(&self, service: &Value, pins: &Pins) -> Value {
        let mut hooks = service["pre_start"].clone();
        for name in items_mut(&mut hooks).filter_map(|hook| hook.get_mut("image")) {
            if let Some(image) = images::find(&self.deployment.project, pins, text(name)) {
                *name = json!(image.reference());
            }
        }
        hooks
    }

    /// A mount of the plan, with its source on this host.
    fn host_mount(&self, planned: &Value) -> Value {
        let mut mount = planned.clone();
        if planned["type"] == "bind" {
            mount["source"] = json!(self.source(path(&planned["source"])));
        } else if planned["type"] == "image"
            && self.purpose != Purpose::Export
            && let Some(image) = images::find(
                &self.deployment.project,
                &self.deployment.pins,
                text(&planned["source"]),
            )
        {
            // The engine puts the reference into a file name, for which a digest can be too long.
            // The tag has the deployed ID, even if this host's image store computes another.
            mount["source"] = json!(image.keeping_tag(&self.name));
        }
        mount
    }

    /// The mounts that differ from the user's, as a YAML list. Compose merges mounts by their target.
    fn changed_mounts(&self, name: &str, service: &Value) -> String {
        let changed = self
            .deployment
            .plan
            .mounts_of(name)
            .map(|mount| self.host_mount(mount))
            .filter(|mount| !items(&service["volumes"]).any(|original| original == mount));
        // In the original folder, the user's own binds are right, and remain editable after an export.
        let origin = &self.deployment.project.invocation.origin;
        let is_own_bind = |mount: &Value| {
            self.purpose == Purpose::Export
                && self.directory == *origin
                && items(&service["volumes"]).any(|original| {
                    original["target"] == mount["target"]
                        && Path::new(text(&original["source"]))
                            == origin.join(text(&mount["source"]))
                })
        };
        changed
            .filter(|mount| !is_own_bind(mount))
            .map(|mount| format!("\n      - {}", literal(mount)))
            .collect()
    }

    /// A volume, unlike a bind, is filled from the image while it is empty.
    fn volume_attributes(
        &self,
        key: &str,
        definition: &Value,
        device: Option<PathBuf>,
    ) -> Attributes {
        let mut attributes = vec![("name", literal(json!(self.volume_name(key))))];
        if let Some(device) = device {
            attributes.push(("driver", "local".to_owned()));
            attributes.push((
                "driver_opts",
                literal(json!({ "type": "none", "o": "bind", "device": device })),
            ));
            attributes.extend(definition.get("external").map(|_| ("external", RESET.to_owned())));
        }
        attributes
    }

    /// The resolved model as a Compose file.
    pub(crate) fn model_file(&self) -> String {
        literal(self.deployment.project.model.clone())
    }

    /// Checks that Compose accepts what a host will start.
    pub fn validate(&self) -> Result<(), Failure> {
        let project = &self.deployment.project;
        let folder = UserFolder::open(&self.directory, &project.invocation)?;
        let files = [
            folder.write("model.json", self.model_file().as_bytes())?,
            folder.write("override.yaml", self.override_file(&self.deployment.pins).as_bytes())?,
        ];
        let mut command = folder.compose(&files);
        command.args(profile_flags(&project.profiles));
        output(command.args(["config", "--quiet"]))
            .map(drop)
            .map_err(while_trying("run this project"))
    }
}
