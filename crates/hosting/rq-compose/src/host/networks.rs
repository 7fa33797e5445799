//! Restores a standby's external networks, and names the networks through which projects reach each other.
//!
//! No container uses such a network on a standby, so `docker system prune` removes it. The definition that comes back is
//! this host's own, because an interface or a subnet may differ between hosts.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::{Path, PathBuf},
};

use rq_terminal::{failure::Failure, terminal::warn};
use serde_json::{Value, json};

use super::reports::DeploymentSummary;
use crate::{
    docker::{failed_at, refusal},
    engine::Engine,
    instance::Instance,
    layout::DataLayout,
    model::text,
    runtime_directory::RuntimeDirectory,
};

/// The file in the host's cache with the definitions.
const RECORD: &str = "rq-networks.json";
/// The members of an inspection that the request to create a network has too.
const DEFINITION: [&str; 9] = [
    "Name",
    "Driver",
    "EnableIPv4",
    "EnableIPv6",
    "IPAM",
    "Internal",
    "Attachable",
    "Options",
    "Labels",
];

/// The external networks as this host has last had them.
pub(super) struct KnownNetworks {
    record: PathBuf,
    definitions: BTreeMap<String, Value>,
}

impl KnownNetworks {
    /// Reads the record. A missing or damaged record is written again from the networks that exist.
    pub(super) fn load(cache: &Path) -> Self {
        let record = cache.join(RECORD);
        let definitions =
            fs::read(&record).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { record, definitions: definitions.unwrap_or_default() }
    }

    /// Records the external networks of an instance, and creates those again that have disappeared.
    pub(super) fn provide(
        &mut self,
        engine: &Engine,
        runtime: &RuntimeDirectory,
        instance: &Instance,
    ) -> Result<(), Failure> {
        for name in instance.deployment.project.external_networks() {
            match (engine.network(name)?, self.definitions.get(name)) {
                (Some(network), _) => self.remember(name, definition(&network)),
                // A network of a swarm is not this host's to create.
                (None, Some(known)) if known["Name"] == name && known["Driver"] != "overlay" => {
                    recreate(engine, runtime, known)?;
                }
                (None, _) => {}
            }
        }
        Ok(())
    }

    fn remember(&mut self, name: &str, definition: Value) {
        if self.definitions.get(name) == Some(&definition) {
            return;
        }
        self.definitions.insert(name.to_owned(), definition);
        if let Err(error) = fs::write(&self.record, json!(self.definitions).to_string()) {
            warn(&format!(
                "cannot record the network {name} in {}: {error}",
                self.record.display()
            ));
        }
    }

    /// Describes an instance for the leader. Networks with other drivers than `bridge` can connect hosts.
    pub(super) fn summarize(&self, instance: &Instance) -> DeploymentSummary {
        let project = &instance.deployment.project;
        let is_bridge = |driver: &Value| ["", "bridge"].contains(&text(driver));
        let external = project.external_networks().into_iter().filter(|name| {
            self.definitions.get(*name).is_none_or(|known| is_bridge(&known["Driver"]))
        });
        let mut summary = DeploymentSummary {
            has_separate_data: instance.deployment.layout == DataLayout::Separate,
            shared_networks: external.map(str::to_owned).collect(),
            own_networks: Vec::new(),
        };
        for (key, network) in project
            .networks()
            .filter(|(_, network)| network["external"] != true && is_bridge(&network["driver"]))
        {
            // The networks of a copy always have their default names.
            let default = format!("{}_{key}", instance.project);
            if network["name"] == default || instance.project != project.name() {
                summary.own_networks.push(default);
            } else {
                summary.shared_networks.push(text(&network["name"]).to_owned());
            }
        }
        // A service can also join the network of another project's container, such as a VPN client.
        for (_, service) in project.active_services() {
            let mode =
                service["network_mode"].as_str().filter(|mode| mode.starts_with("container:"));
            let name =
                service["container_name"].as_str().filter(|_| instance.project == project.name());
            summary.shared_networks.extend(mode.map(str::to_owned));
            summary.own_networks.extend(name.map(|name| format!("container:{name}")));
        }
        summary
    }
}

fn definition(network: &Value) -> Value {
    // A network that takes its configuration from another must have none of its own.
    let keys: &[&str] = if text(&network["ConfigFrom"]["Network"]).is_empty() {
        &DEFINITION
    } else {
        &["Name", "Driver", "Attachable", "ConfigFrom"]
    };
    let members = keys.iter().filter_map(|key| Some((*key, network.get(key)?.clone())));
    members.chain([("CheckDuplicate", json!(true))]).collect()
}

fn recreate(
    engine: &Engine,
    runtime: &RuntimeDirectory,
    definition: &Value,
) -> Result<(), Failure> {
    // Older engines would let the keepers of two projects create two networks with one name.
    let (name, common) = (text(&definition["Name"]), runtime.0.parent().unwrap_or(&runtime.0));
    let lock = File::open(common).map_err(failed_at(common))?;
    lock.lock().map_err(failed_at(common))?;
    if engine.network(name)?.is_some() {
        return Ok(());
    }
    let created = engine.call("POST", "/networks/create", Some(definition)).map_err(|failure| {
        refusal(format!("the external network {name} was removed, and cannot be created as it was ({}); run docker network create {name}", failure.message))
    })?;
    created.inspect(|_| {
        warn(&format!("created the external network {name} again, which had been removed"));
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Deployment;

    #[test]
    fn the_network_of_a_named_container_connects_projects() {
        let summarize = |service: Value| {
            let mut deployment = Deployment::default();
            deployment.project.model = json!({ "name": "p", "services": { "a": service } });
            let known = KnownNetworks { record: PathBuf::new(), definitions: BTreeMap::new() };
            known.summarize(&Instance::hosted(deployment, "", "/opt/p".as_ref()))
        };
        assert_eq!(summarize(json!({ "container_name": "vpn" })).own_networks, ["container:vpn"]);
        assert_eq!(
            summarize(json!({ "network_mode": "container:vpn" })).shared_networks,
            ["container:vpn"]
        );
        assert!(summarize(json!({ "network_mode": "service:vpn" })).shared_networks.is_empty());
    }
}
