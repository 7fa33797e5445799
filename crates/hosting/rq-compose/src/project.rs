//! Lets Compose resolve the user's files, without the override.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    process::Command,
};

use rq_terminal::failure::{Exit, Failure};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use crate::{
    docker::{compose, failed_at, output, outputs, refusal},
    model::{edit_strings, items, literal, members, remove, section_mut, text},
    portable,
};

/// The file from which Compose reads its variables.
pub const ENVIRONMENT_FILE: &str = ".env";
/// Ends each line that rq adds to that file.
pub(crate) const MARKER: &str = " # written by rq";
/// The variables of those lines.
pub(crate) const OWN_VARIABLES: [&str; 3] =
    ["COMPOSE_FILE", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME"];
/// The files that Compose looks for, in its order of preference.
pub(crate) const MAIN_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// How the user ran Compose before rq took over. Later resolutions repeat that, on any host and in any directory.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Invocation {
    /// The original folder. All paths within the folder are expressed below this path.
    pub origin: PathBuf,
    /// What `~` means.
    pub(crate) home: PathBuf,
    /// The name of the project, once it is known.
    pub(crate) name: Option<String>,
    /// The values of `--file`, which apply unless `.env` sets `COMPOSE_FILE`.
    pub(crate) files: Vec<String>,
    /// The values of `--profile`, which apply unless `.env` sets `COMPOSE_PROFILES`.
    pub(crate) profiles: Vec<String>,
}

/// A project as the user has written it. It holds secrets.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Project {
    /// How the project is resolved.
    pub invocation: Invocation,
    /// The Compose files, relative to the folder.
    pub files: Vec<String>,
    pub(crate) profiles: Vec<String>,
    /// The model, if possible with all profiles. Dollar signs are not escaped.
    pub(crate) model: Value,
    /// The variables that secrets and configs name as their source.
    pub(crate) variables: BTreeMap<String, String>,
    /// Compose's warnings about variables without a value.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

impl Invocation {
    /// A plain `docker compose` in a folder.
    pub fn new(origin: PathBuf) -> Self {
        Self { origin, home: env::home_dir().unwrap_or_default(), ..Self::default() }
    }
}

impl Project {
    /// Resolves the files in the folder with this canonical path.
    pub fn resolve(directory: &Path, mut invocation: Invocation) -> Result<Self, Failure> {
        let folder = UserFolder::open(directory, &invocation)?;
        let Probe { variables: settings, creates_host_path } =
            folder.probe(OWN_VARIABLES.into_iter())?;
        let setting = |name: &str, separator: char| {
            let values = settings
                .get(name)?
                .split(separator)
                .map(str::trim)
                .filter(|value| !value.is_empty());
            Some(values.map(str::to_owned).collect::<Vec<_>>())
        };
        let profiles = setting("COMPOSE_PROFILES", ',').unwrap_or(invocation.profiles.clone());
        let files =
            folder.files(setting("COMPOSE_FILE", ':').unwrap_or(invocation.files.clone()))?;
        let (mut model, log) = folder.model(&files, &profiles)?;
        portable::state_bind_defaults(&mut model, creates_host_path);
        let sources = members(&model["secrets"]).chain(members(&model["configs"]));
        let variables = folder
            .probe(sources.filter_map(|(_, source)| source["environment"].as_str()))?
            .variables;
        let unset = log
            .lines()
            .filter(|line| line.contains("variable is not set"))
            .filter_map(|line| line.split("\\\"").nth(1));
        let mut warnings: Vec<_> = unset.map(|name| format!("the variable {name} is empty, because .env does not set it; the shell's variables do not apply")).collect();
        warnings.sort();
        warnings.dedup();
        invocation.name = Some(text(&model["name"]).to_owned());
        Ok(Self { invocation, files, profiles, model, variables, warnings })
    }

    /// This project as the Compose of this host prints it. Another version may have spelled the same model differently.
    pub(crate) fn reprinted(&self, directory: &Path) -> Result<Self, Failure> {
        let folder = UserFolder::open(directory, &self.invocation)?;
        // The current `.env` would fill the variables that were unset in this project, and so hide that edit.
        folder.write(ENVIRONMENT_FILE, b"")?;
        let file = folder.write("model.json", literal(self.model.clone()).as_bytes())?;
        Ok(Self { model: folder.model(&[file], &self.profiles)?.0, ..self.clone() })
    }

    /// The keys and definitions of the networks that active services use.
    pub(crate) fn networks(&self) -> impl Iterator<Item = (&String, &Value)> {
        members(&self.model["networks"]).filter(|(key, _)| {
            self.active_services().any(|(_, service)| service["networks"].get(key).is_some())
        })
    }

    /// The names of the networks that each host must have.
    pub fn external_networks(&self) -> BTreeSet<&str> {
        let declared = self
            .networks()
            .filter(|(_, network)| network["external"] == true)
            .map(|(_, network)| text(&network["name"]));
        let modes = self
            .active_services()
            .map(|(_, service)| text(&service["network_mode"]))
            .filter(|mode| !mode.contains(':'));
        declared
            .chain(modes)
            .filter(|name| !["", "bridge", "default", "host", "none"].contains(name))
            .collect()
    }

    /// The addresses on which ports are published, apart from those that every host has.
    pub fn published_addresses(&self) -> BTreeSet<IpAddr> {
        let ports = self.active_services().flat_map(|(_, service)| items(&service["ports"]));
        ports
            .filter_map(|port| text(&port["host_ip"]).parse::<IpAddr>().ok())
            .filter(|address| !address.is_loopback() && !address.is_unspecified())
            .collect()
    }

    /// The image and the words of the command of each active service.
    pub fn commands(&self) -> impl Iterator<Item = (&str, Vec<&str>)> {
        self.active_services().map(|(_, service)| {
            (text(&service["image"]), items(&service["command"]).map(text).collect())
        })
    }

    pub(crate) fn name(&self) -> &str {
        text(&self.model["name"])
    }

    pub(crate) fn services(&self) -> impl Iterator<Item = (&String, &Value)> {
        members(&self.model["services"])
    }

    /// The definition of a service; null if there is none.
    pub(crate) fn service(&self, name: &str) -> &Value {
        &self.model["services"][name]
    }

    /// Whether `docker compose up` starts a service.
    pub(crate) fn is_active(&self, service: &Value) -> bool {
        let is_enabled = |profile: &Value| {
            self.profiles.iter().any(|enabled| enabled == "*" || profile == enabled)
        };
        service["profiles"][0].is_null() || items(&service["profiles"]).any(is_enabled)
    }

    pub(crate) fn active_services(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.services().filter(|(_, service)| self.is_active(service))
    }
}

/// A folder as it would be without rq's lines in `.env`.
pub(crate) struct UserFolder {
    directory: PathBuf,
    invocation: Invocation,
    /// Holds the user's part of `.env`.
    scratch: TempDir,
}

/// What Compose reveals by resolving a minimal project.
#[derive(Default)]
struct Probe {
    /// The requested variables of `.env` that are set.
    variables: BTreeMap<String, String>,
    /// What the absence of `create_host_path` means in the output of this version.
    creates_host_path: bool,
}

impl UserFolder {
    pub(crate) fn open(directory: &Path, invocation: &Invocation) -> Result<Self, Failure> {
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let scratch = tempfile::Builder::new()
            .prefix("rq-")
            .permissions(private)
            .tempdir()
            .map_err(failed_at(&env::temp_dir()))?;
        let folder =
            Self { directory: directory.to_owned(), invocation: invocation.clone(), scratch };
        folder.write(ENVIRONMENT_FILE, &without_own_lines(&read_environment(directory)?))?;
        Ok(folder)
    }

    /// Writes a temporary file, and returns its path.
    pub(crate) fn write(&self, name: &str, contents: &[u8]) -> Result<String, Failure> {
        let path = self.scratch.path().join(name);
        fs::write(&path, contents).map(|()| path.display().to_string()).map_err(failed_at(&path))
    }

    pub(crate) fn compose(&self, files: &[String]) -> Command {
        let mut command = compose(&self.directory, &self.scratch.path().join(ENVIRONMENT_FILE));
        let configuration = env::var_os("DOCKER_CONFIG")
            .map(PathBuf::from)
            .or_else(|| Some(env::home_dir()?.join(".docker")));
        command.envs(configuration.map(|path| ("DOCKER_CONFIG", path)));
        command.env("HOME", &self.invocation.home).env("PWD", &self.invocation.origin);
        command.args(self.invocation.name.iter().map(|name| format!("--project-name={name}")));
        for file in files {
            command.arg("--file").arg(self.directory.join(file));
        }
        command
    }

    /// Returns the normalized model of some files, and Compose's warnings.
    fn model(&self, files: &[String], profiles: &[String]) -> Result<(Value, String), Failure> {
        let resolve = |profiles: &[String]| {
            outputs(
                self.compose(files).args(profile_flags(profiles)).args(["config", "--format=json"]),
            )
        };
        // Profiles may exclude each other, and an unused one may lack its files.
        let [printed, log] = resolve(&["*".to_owned()])
            .or_else(|_| resolve(profiles))
            .map_err(invalid(&self.directory))?;
        let mut model = parse(&printed)?;
        normalize(&mut model, &self.directory, &self.invocation.origin);
        portable::rewrite(&mut model);
        Ok((model, log))
    }

    /// Lets Compose evaluate variables of `.env`. Without any name, Compose does not run.
    fn probe<'a>(&self, names: impl Iterator<Item = &'a str>) -> Result<Probe, Failure> {
        let wanted: Map<_, _> = names.map(|name| (name.to_owned(), Value::Null)).collect();
        if wanted.is_empty() {
            return Ok(Probe::default());
        }
        let probe = json!({ "name": "probe", "services": { "probe": { "image": "probe", "environment": wanted, "volumes": ["/probe:/probe"] } } });
        let file = self.write("probe.json", probe.to_string().as_bytes())?;
        let printed =
            output(self.compose(&[file]).args(["config", "--format=json"])).map_err(|failure| {
                let message = failure.message.replace(
                    &*self.scratch.path().to_string_lossy(),
                    &self.directory.to_string_lossy(),
                );
                invalid(&self.directory)(Failure::new(failure.exit, message))
            })?;
        let model = parse(&printed)?;
        let service = &model["services"]["probe"];
        Ok(Probe {
            variables: members(&service["environment"])
                .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
                .collect(),
            creates_host_path: service["volumes"][0]["bind"]["create_host_path"].is_null(),
        })
    }

    /// Checks the named files, or finds the default ones.
    fn files(&self, named: Vec<String>) -> Result<Vec<String>, Failure> {
        let (folder, files) = (
            self.directory.display(),
            if named.is_empty() { default_files(&self.directory) } else { named },
        );
        if files.is_empty() {
            return Err(Failure::new(
                Exit::NotFound,
                format!(
                    "{folder} has no compose.yaml; name the project's folder, or set COMPOSE_FILE in its .env"
                ),
            ));
        }
        let check = |file: &String| {
            let relative =
                Path::new(file).strip_prefix(&self.invocation.origin).unwrap_or(Path::new(file));
            let path = self.directory.join(relative);
            if !path.canonicalize().map_err(failed_at(&path))?.starts_with(&self.directory) {
                return Err(refusal(format!(
                    "the Compose file {file} is outside {folder}, so other hosts would lack it; move it into the folder"
                )));
            }
            if file.contains(['\'', ':', '\n', '\\']) {
                return Err(refusal(format!(
                    "COMPOSE_FILE cannot hold the name {file:?}; rename the file"
                )));
            }
            Ok(relative.display().to_string())
        };
        let files: Vec<_> = files.iter().map(check).collect::<Result<_, _>>()?;
        if self.directory.join(&files[0]).parent() != Some(&self.directory) {
            return Err(refusal(format!(
                "the first Compose file, {}, must be directly in {folder}",
                files[0]
            )));
        }
        Ok(files)
    }
}

pub(crate) fn profile_flags(profiles: &[String]) -> impl Iterator<Item = String> {
    profiles.iter().map(|profile| format!("--profile={profile}"))
}

/// The files that Compose uses without `--file`.
pub fn default_files(directory: &Path) -> Vec<String> {
    let find = |names: [&str; 4]| {
        names.into_iter().find(|name| directory.join(name).is_file()).map(str::to_owned)
    };
    [MAIN_FILES, OVERRIDE_FILES].into_iter().map_while(find).collect()
}

/// The contents of `.env`; empty if the file is absent.
pub(crate) fn read_environment(directory: &Path) -> Result<Vec<u8>, Failure> {
    let path = directory.join(ENVIRONMENT_FILE);
    match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Ok(metadata) if !metadata.is_file() => Err(refusal(format!(
            "{} must be a regular file, because rq adds lines to it; replace a link with a copy",
            path.display()
        ))),
        _ => fs::read(&path).map_err(failed_at(&path)),
    }
}

pub(crate) fn without_own_lines(environment: &[u8]) -> Vec<u8> {
    let lines = environment.split_inclusive(|byte| *byte == b'\n');
    lines
        .filter(|line| !line.trim_ascii_end().ends_with(MARKER.as_bytes()))
        .flatten()
        .copied()
        .collect()
}

/// Replaces the beginning of a path, if the path begins with `from`.
pub(crate) fn relocate(path: &Path, from: &Path, to: &Path) -> PathBuf {
    path.strip_prefix(from)
        .map_or(path.to_owned(), |rest| to.components().chain(rest.components()).collect())
}

fn invalid(directory: &Path) -> impl Fn(Failure) -> Failure {
    move |failure| {
        Failure::new(
            Exit::Invalid,
            format!("Compose rejects the project in {}: {}", directory.display(), failure.message),
        )
    }
}

/// Compose doubles every dollar sign in its output.
fn parse(printed: &str) -> Result<Value, Failure> {
    serde_json::from_str(&printed.replace("$$", "$")).map_err(|error| {
        Failure::new(
            Exit::Incompatible,
            format!("cannot read the output of docker compose config: {error}"),
        )
    })
}

/// Makes a model independent of the folder's current path, of other files, and of rq's lines in `.env`.
fn normalize(model: &mut Value, directory: &Path, origin: &Path) {
    let to_origin = |value: Option<&mut Value>| {
        if let Some(value) = value {
            edit_strings(value, &|path| {
                *path = relocate(Path::new(path), directory, origin).display().to_string();
            });
        }
    };
    for (_, service) in section_mut(model, "services") {
        to_origin(service.get_mut("build"));
        for mount in service.get_mut("volumes").and_then(Value::as_array_mut).into_iter().flatten()
        {
            to_origin(mount.get_mut("source"));
        }
        for resolved in ["env_file", "label_file", "develop"] {
            remove(service, resolved);
        }
        if let Some(environment) = service.get_mut("environment") {
            OWN_VARIABLES.iter().for_each(|name| remove(environment, name));
        }
    }
    for (section, pointer) in
        [("volumes", "/driver_opts/device"), ("secrets", "/file"), ("configs", "/file")]
    {
        section_mut(model, section)
            .for_each(|(_, definition)| to_origin(definition.pointer_mut(pointer)));
    }
}
