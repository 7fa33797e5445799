//! Places named and anonymous volumes.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::{Place, Planner, Source, Usage};
use crate::{
    images::{short_hash, slug},
    model::{bound_device, members, path, replicas, text},
};

/// Holds the replicated volumes.
const VOLUMES: &str = "./.rq/volumes";

/// Why a volume stays on its host.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReasonToStay {
    External,
    OwnDriver,
    Requested,
}

impl ReasonToStay {
    fn label(self) -> &'static str {
        match self {
            Self::External => "external",
            Self::OwnDriver => "has its own driver",
            Self::Requested => "--keep-on-host",
        }
    }
}

fn has_local_driver(definition: &Value) -> bool {
    ["", "local"].contains(&text(&definition["driver"]))
}

/// The directory of a volume that is only another name for that directory.
pub(super) fn local_device(definition: &Value) -> Option<&Path> {
    bound_device(&definition["driver_opts"]).filter(|_| has_local_driver(definition))
}

impl Planner<'_> {
    /// Places the volume of a mount. A replicated anonymous volume gets a key.
    pub(super) fn place_volume(
        &mut self,
        service: &str,
        mount: &mut Value,
        mut usage: Usage,
    ) -> Result<(), String> {
        let (mut key, project) = (text(&mount["source"]).to_owned(), self.project);
        let definition = &project.model["volumes"][&key];
        if let Some(device) = local_device(definition) {
            if let Some(device) = self.place_path(device, usage) {
                self.define("volumes", &key, device);
            }
            return Ok(());
        }
        let source = if key.is_empty() {
            Source::Anonymous(service.to_owned(), path(&mount["target"]).components().collect())
        } else {
            Source::Volume(text(&definition["name"]).to_owned())
        };
        let name = source.to_string();
        self.unmatched.remove(&name);
        if let Some(reason) = self.reason_to_stay(&source, definition) {
            // Compose creates a missing volume, which is right only if the volume's driver provides the data.
            usage.is_active &= !key.is_empty() && reason != ReasonToStay::OwnDriver;
            self.record(source, Place::Host(reason.label().to_owned()), usage);
            return Ok(());
        }
        if key.is_empty() {
            if replicas(project.service(service)) > 1 {
                return Err(format!(
                    "has several replicas, each with its own anonymous volume; give the volume a name, or use --keep-on-host {}",
                    rq_text::command_line(&[&name])
                ));
            }
            key = format!("{}-{}", slug(&name), short_hash(&name));
            mount["source"] = json!(key);
        }
        let place = self.volume_place(name, &key);
        self.record(source, Place::Replicated(place.clone()), usage);
        self.define("volumes", &key, place);
        Ok(())
    }

    fn reason_to_stay(&self, source: &Source, definition: &Value) -> Option<ReasonToStay> {
        if self.plan.history.replicates(source) {
            None
        } else if definition["external"] == true {
            Some(ReasonToStay::External)
        } else if !has_local_driver(definition)
            || members(&definition["driver_opts"]).next().is_some()
        {
            Some(ReasonToStay::OwnDriver)
        } else {
            self.plan.history.kept.contains(&source.to_string()).then_some(ReasonToStay::Requested)
        }
    }

    /// A volume's directory is named after its key, unless another volume has had that key.
    fn volume_place(&mut self, name: String, key: &str) -> PathBuf {
        let (places, mut place) = (&mut self.plan.history.volumes, Path::new(VOLUMES).join(key));
        if key.starts_with('.') || places.values().any(|taken| *taken == place) {
            place = Path::new(VOLUMES).join(format!("{key}-{}", short_hash(&name)));
        }
        places.entry(name).or_insert(place).clone()
    }
}
