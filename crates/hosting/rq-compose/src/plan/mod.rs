//! Decides where each volume and path of a project lives. This is a pure function of its inputs.
//!
//! Data is identified as Docker identifies it: a volume by its name, and a bind by its path. Once replicated, data keeps
//! its place through all later plans, because its original has become stale.

mod paths;
#[cfg(test)]
mod tests;
mod volumes;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(crate) use self::paths::is_system_path;
pub use self::paths::{PathFacts, PathKind, examine};
use crate::{
    attributes,
    images::Pins,
    model::{items, members, path, text},
    project::Project,
};

/// Where a project's data lives, and how its containers reach that data.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoragePlan {
    /// The volumes and paths that the project uses, apart from its folder.
    pub storage: Vec<Storage>,
    /// What all later plans must respect.
    pub history: PlanHistory,
    /// The mounts of each service, in Compose's long syntax. The source of a replicated bind is relative to the folder.
    pub(crate) mounts: BTreeMap<String, Vec<Value>>,
    /// The relative paths of the replicated `volumes`, `secrets` and `configs`, by section and key.
    pub(crate) definitions: BTreeMap<String, BTreeMap<String, PathBuf>>,
}

/// The decisions of all plans of a project so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PlanHistory {
    /// The values of `--keep-on-host`, and the paths that were bound with shared propagation.
    kept: BTreeSet<String>,
    /// The place of each replicated volume, by name.
    volumes: BTreeMap<String, PathBuf>,
    /// The replicated paths outside the folder.
    paths: BTreeSet<PathBuf>,
    /// Where sources outside the folder have led, because other hosts may lack the symbolic links.
    links: BTreeMap<PathBuf, PathBuf>,
}

/// A volume or a path.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Storage {
    /// What the user's files name.
    pub source: Source,
    /// Where the data lives.
    pub place: Place,
    /// Whether a service can write the data.
    pub is_writable: bool,
    /// Whether a host that lacks the source cannot run the project.
    pub(crate) is_required: bool,
}

/// Data as Docker knows it without rq.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// A volume with this name.
    Volume(String),
    /// The anonymous volume of a service, at this path in the container.
    Anonymous(String, PathBuf),
    /// A file or directory of the host.
    Path(PathBuf),
}

/// Where data lives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    /// At this path, relative to the root of the replicated directory.
    Replicated(PathBuf),
    /// On each host, for this reason.
    Host(String),
}

/// The form that `--keep-on-host` accepts.
impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Volume(name) => write!(formatter, "{name}"),
            Self::Anonymous(service, target) => write!(formatter, "{service}:{}", target.display()),
            Self::Path(path) => write!(formatter, "{}", path.display()),
        }
    }
}

impl PlanHistory {
    /// Whether the data of a source is in the replicated directory.
    pub fn replicates(&self, source: &Source) -> bool {
        match source {
            Source::Path(path) => {
                self.paths.iter().any(|root| path.starts_with(root)) && !self.keeps(path)
            }
            volume => self.volumes.contains_key(&volume.to_string()),
        }
    }

    fn kept_paths(&self) -> impl Iterator<Item = &Path> {
        self.kept.iter().map(Path::new).filter(|path| path.is_absolute())
    }

    fn keeps(&self, path: &Path) -> bool {
        self.kept_paths().any(|kept| path.starts_with(kept))
    }

    /// The paths that an import must leave out, because they stay on the host or were replicated `earlier`.
    pub fn excluded_paths(&self, earlier: &Self) -> Vec<PathBuf> {
        self.kept_paths().map(Path::to_owned).chain(earlier.paths.iter().cloned()).collect()
    }
}

impl StoragePlan {
    /// Lists the data that services write, but that stays on each host; `None` if there is none.
    pub fn unreplicated_data(&self) -> Option<String> {
        let is_data = |storage: &&Storage| {
            storage.is_writable
                && matches!(&storage.place, Place::Host(reason) if reason != paths::SYSTEM)
        };
        self.storage
            .iter()
            .filter(is_data)
            .map(|storage| storage.source.to_string())
            .reduce(|list, next| format!("{list}, {next}"))
    }

    /// The replicated volumes and paths, each with its stored place.
    pub(crate) fn replicated(&self) -> impl Iterator<Item = (&Source, &Path)> {
        self.storage.iter().filter_map(|storage| match &storage.place {
            Place::Replicated(place) => Some((&storage.source, place.as_path())),
            Place::Host(_) => None,
        })
    }

    /// The service, the source and the target of each mount.
    pub(crate) fn sources(&self) -> BTreeSet<(&String, &Path, &Path)> {
        self.mounts
            .iter()
            .flat_map(|(service, mounts)| {
                mounts
                    .iter()
                    .map(move |mount| (service, path(&mount["source"]), path(&mount["target"])))
            })
            .collect()
    }

    pub(crate) fn mounts_of(&self, service: &str) -> impl Iterator<Item = &Value> + use<'_> {
        self.mounts.get(service).into_iter().flatten()
    }

    /// The relative path of a replicated volume.
    pub(crate) fn device(&self, key: &str) -> Option<&PathBuf> {
        self.definitions.get("volumes")?.get(key)
    }
}

/// A plan in progress.
struct Planner<'a> {
    project: &'a Project,
    pins: &'a Pins,
    examine: &'a dyn Fn(&Path) -> PathFacts,
    plan: StoragePlan,
    /// The new values of `--keep-on-host` that have matched nothing so far.
    unmatched: BTreeSet<String>,
    /// The paths that are bound with shared propagation.
    shared: Vec<PathBuf>,
}

/// How a service uses a volume or a path.
#[derive(Clone, Copy)]
struct Usage {
    is_writable: bool,
    is_active: bool,
}

/// Plans a project. `keep` are the values of `--keep-on-host`, with absolute paths.
///
/// # Errors
/// Why the project cannot be replicated, and the remedy.
pub fn plan(
    project: &Project,
    pins: &Pins,
    history: &PlanHistory,
    keep: &[String],
    examine: &dyn Fn(&Path) -> PathFacts,
) -> Result<StoragePlan, String> {
    if let Some(attribute) = attributes::unhandled(&project.model) {
        return Err(format!(
            "{attribute} uses images or containers that cannot fail over; remove it, or move it to a project that rq does not run"
        ));
    }
    let plan = StoragePlan { history: history.clone(), ..StoragePlan::default() };
    let mut planner =
        Planner { project, pins, examine, plan, unmatched: BTreeSet::new(), shared: Vec::new() };
    for value in keep {
        planner.keep(value)?;
    }
    planner.reject_links_to_data()?;
    planner.keep_shared_binds()?;
    planner.choose_replicated_paths()?;
    for (name, service) in project.services() {
        let mounts = planner
            .plan_service(name, service)
            .map_err(|problem| format!("the service {name} {problem}"))?;
        planner.plan.mounts.insert(name.clone(), mounts);
    }
    planner.plan_files("secrets");
    planner.plan_files("configs");
    match planner.unmatched.first() {
        Some(value) => Err(format!(
            "--keep-on-host {value} matches no volume or path of the project; --dry-run without that flag lists them"
        )),
        None => Ok(planner.plan),
    }
}

impl Planner<'_> {
    fn keep(&mut self, value: &str) -> Result<(), String> {
        let definition = &self.project.model["volumes"][value];
        let source = match volumes::local_device(definition).unwrap_or(Path::new(value)) {
            path if path.is_absolute() => Source::Path(self.resolve(path).resolved),
            _ => Source::Volume(definition["name"].as_str().unwrap_or(value).to_owned()),
        };
        let (history, name) = (&mut self.plan.history, source.to_string());
        if history.replicates(&source) || history.paths.iter().any(|root| root.starts_with(&name)) {
            return Err(format!(
                "--keep-on-host {value}: that data is replicated already, and its original is outdated. Copy the data to a new path, and bind that path"
            ));
        }
        if Path::new(&name).starts_with(&self.project.invocation.origin) {
            return Err(format!(
                "--keep-on-host {value}: the whole folder is replicated. Move that path out of the folder, and bind its new location at the same path in the container"
            ));
        }
        if history.kept.insert(name.clone()) {
            self.unmatched.insert(name);
        }
        Ok(())
    }

    fn plan_service(&mut self, name: &str, service: &Value) -> Result<Vec<Value>, String> {
        let mut declared: Vec<Value> = items(&service["volumes"]).cloned().collect();
        let mut covered = self.covered_targets(name);
        for target in self.image_volumes(name) {
            if covered.insert(target.clone()) {
                declared.push(json!({ "type": "volume", "target": target }));
            }
        }
        let mut mounts = Vec::new();
        for mut mount in declared {
            let usage = Usage {
                is_writable: mount["read_only"] != true,
                is_active: self.project.is_active(service),
            };
            let nested = self.nested_mounts(&mount, usage);
            match text(&mount["type"]) {
                "bind" => {
                    if let Some(source) = self.place_path(path(&mount["source"]), usage) {
                        mount["source"] = json!(source);
                    }
                }
                "volume" => self.place_volume(name, &mut mount, usage)?,
                _ => {}
            }
            mounts.push(mount);
            mounts.extend(
                nested
                    .into_iter()
                    .filter(|mount| covered.insert(path(&mount["target"]).to_owned())),
            );
        }
        Ok(mounts)
    }

    fn image_volumes(&self, service: &str) -> Vec<PathBuf> {
        let declared = self.pins.get(service).into_iter().flat_map(|image| &image.volumes);
        declared.map(|target| Path::new("/").join(target).components().collect()).collect()
    }

    /// The paths in a container at which Docker creates no volume for the image. Compose has rejected cycles.
    fn covered_targets(&self, name: &str) -> BTreeSet<PathBuf> {
        let service = self.project.service(name);
        let before_options = |value| text(value).split(':').next().unwrap_or_default();
        let own = items(&service["volumes"]).map(|mount| text(&mount["target"]));
        let mut targets: BTreeSet<_> =
            own.chain(items(&service["tmpfs"]).map(before_options)).map(PathBuf::from).collect();
        for donor in items(&service["volumes_from"]).map(before_options) {
            targets
                .extend(self.covered_targets(donor).into_iter().chain(self.image_volumes(donor)));
        }
        targets
    }

    /// Plans the files of secrets or of configs, which Compose binds read-only.
    fn plan_files(&mut self, section: &str) {
        let project = self.project;
        for (key, definition) in members(&project.model[section])
            .filter(|(_, definition)| definition["file"].is_string())
        {
            let is_active = project
                .active_services()
                .any(|(_, service)| items(&service[section]).any(|used| used["source"] == *key));
            if let Some(file) =
                self.place_path(path(&definition["file"]), Usage { is_writable: false, is_active })
            {
                self.define(section, key, file);
            }
        }
    }

    fn define(&mut self, section: &str, key: &str, path: PathBuf) {
        self.plan.definitions.entry(section.to_owned()).or_default().insert(key.to_owned(), path);
    }

    fn record(&mut self, source: Source, place: Place, Usage { is_writable, is_active }: Usage) {
        let is_required = is_active && matches!(place, Place::Host(_));
        match self
            .plan
            .storage
            .iter_mut()
            .find(|known| known.source == source && known.place == place)
        {
            Some(known) => {
                known.is_writable |= is_writable;
                known.is_required |= is_required;
            }
            None => self.plan.storage.push(Storage { source, place, is_writable, is_required }),
        }
    }
}
