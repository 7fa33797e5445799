//! Compares a new cluster with those of the existing profiles: their hosts, ports and archives.

use std::path::{Component, Path, PathBuf};

use rq_blob::{Provider, split_query};
use rq_terminal::{failure::Failure, profile::Profiles, settings::Settings, terminal};

use super::config::{self, ExistingHost};
use crate::setup::{files, host::NewHost};

/// The HTTP port of the first instance. The service `rqd` keeps 4001, even if no profile names it.
const FIRST_INSTANCE_PORT: u16 = 4011;
/// The distance between the HTTP ports of instances.
const PORT_STEP: usize = 10;

/// The clusters that the profiles name.
pub(super) struct Neighbors(Vec<Neighbor>);

/// The cluster of one profile.
struct Neighbor {
    profile: String,
    /// The CA file, which the profiles of one cluster share.
    authority: Option<PathBuf>,
    hosts: Vec<NewHost>,
    archives: Vec<String>,
    /// Whether the nodes are known to run as an instance.
    is_instance: bool,
}

impl Neighbor {
    fn of(profile: String, settings: Settings) -> Self {
        let directories =
            settings.ca.as_deref().map(files::host_directories_of).unwrap_or_default();
        let nodes: Vec<_> =
            directories.iter().filter_map(|directory| ExistingHost::read(directory).ok()).collect();

        // A profile may name only a proxy, and has no archive that contains a variable.
        let expanded = settings.clone().expand_url().unwrap_or_default();
        let urls = expanded.hosts.iter().filter_map(|host| expanded.address(host).ok());
        let mut addresses: Vec<_> = urls.map(|(url, _)| address_of(&url.to_string())).collect();
        addresses.extend(nodes.iter().map(|node| node.advertised[0].clone()));
        let archives = directories.iter().filter_map(|directory| config::archive_of(directory));
        Self {
            profile,
            authority: settings.ca.and_then(|file| file.canonicalize().ok()),
            hosts: addresses.iter().filter_map(|address| NewHost::at(address)).collect(),
            archives: archives.chain(settings.store).collect(),
            is_instance: nodes.iter().any(|node| node.service().instance.is_some()),
        }
    }

    fn uses_port_of(&self, host: &NewHost) -> bool {
        // Each node also uses the port after its HTTP port.
        self.hosts
            .iter()
            .any(|own| own.shares_machine(host) && own.port().abs_diff(host.port()) < 2)
    }
}

impl Neighbors {
    /// Reads the profiles, except those with the CA file `own_authority`.
    pub(super) fn load(own_authority: Option<&Path>) -> Result<Self, Failure> {
        let own_authority = own_authority.and_then(|file| file.canonicalize().ok());
        let profiles = Profiles::load()?.profiles.into_iter();
        let mut all: Vec<_> =
            profiles.map(|(name, settings)| Neighbor::of(name, settings)).collect();
        all.retain(|neighbor| own_authority.is_none() || neighbor.authority != own_authority);
        Ok(Self(all))
    }

    /// The first HTTP port for an instance that is free on all those `hosts` that have no port yet.
    pub(super) fn free_port(&self, hosts: &[NewHost]) -> Option<u16> {
        (FIRST_INSTANCE_PORT..u16::MAX).step_by(PORT_STEP).find(|port| {
            let mut placed =
                hosts.iter().filter(|host| !host.has_port()).map(|host| host.or_port(*port));
            placed.all(|host| !self.0.iter().any(|neighbor| neighbor.uses_port_of(&host)))
        })
    }

    /// Warns of ports that are taken, and of hosts whose service `rqd` may be taken if the new
    /// nodes need it.
    pub(super) fn warn_about_hosts(&self, hosts: &[NewHost], needs_default_service: bool) {
        for host in hosts {
            if let Some(neighbor) = self.0.iter().find(|neighbor| neighbor.uses_port_of(host)) {
                let [http, raft] = host.advertised();
                terminal::warn(&format!(
                    "the cluster of the profile {} already uses {http} or {raft}; to run both, name a free \
                     port as HOST:PORT, or let --instance choose the ports of a new cluster",
                    neighbor.profile
                ));
                return;
            }
        }
        if !needs_default_service {
            return;
        }
        for neighbor in self.0.iter().filter(|neighbor| !neighbor.is_instance) {
            let is_shared =
                |host: &&NewHost| neighbor.hosts.iter().any(|own| own.shares_machine(host));
            if let Some(host) = hosts.iter().find(is_shared) {
                terminal::warn(&format!(
                    "the cluster of the profile {} also runs on {}; to run both, use --instance",
                    neighbor.profile, host.name
                ));
                return;
            }
        }
    }

    /// Describes the first cluster whose archive is at `location`, inside it or around it.
    pub(super) fn archive_conflict(&self, location: &str) -> Option<String> {
        let new = comparable(location);
        let overlaps = |archive: &&String| {
            let existing = comparable(archive);
            existing.starts_with(&new) || new.starts_with(&existing)
        };
        self.0.iter().find_map(|neighbor| {
            let archive = url_of(neighbor.archives.iter().find(overlaps)?);
            let (profile, shown) = (&neighbor.profile, rq_text::without_credentials(&archive));
            let effect = if comparable(&archive) == new {
                "The new cluster would start with its data, and take over the archive"
            } else {
                "One of the two locations contains the other"
            };
            Some(format!(
                "the cluster of the profile {profile} archives to {shown}. {effect}. Unless that cluster is lost, \
                 choose another --archive"
            ))
        })
    }
}

/// The host and port of a URL.
fn address_of(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let address = rest.split('/').next().unwrap_or_default();
    if address.contains(':') && !address.ends_with(']') {
        return address.to_owned();
    }
    format!("{address}:{}", if scheme == "https" { 443 } else { 80 })
}

/// The URL or path of a location, which may be a JSON object that also has keys.
fn url_of(location: &str) -> String {
    let object = serde_json::from_str::<serde_json::Value>(location).unwrap_or_default();
    object["url"].as_str().unwrap_or(location).to_owned()
}

/// Turns a location into a path that is the same for all its spellings.
///
/// Endpoints, ports and users are ignored. One store has many names, which may also come from the
/// nodes' environment, and a needless question costs less than a lost archive.
fn comparable(location: &str) -> PathBuf {
    let url = url_of(location);
    let Some((provider, rest)) = Provider::of_url(split_query(&url).0) else {
        let path =
            url.strip_prefix("file://").map_or(&*url, |rest| rest.trim_start_matches("localhost"));
        return resolved(Path::new(path));
    };
    let provider = if provider == Provider::WebDavTls { Provider::WebDav } else { provider };
    let (authority, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let server = authority.rsplit('@').next().unwrap_or_default();
    let name = server.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let name = name.map_or(server, |(name, _)| name).to_lowercase();
    without_dots(Path::new(&format!("{provider:?}:/{name}/{prefix}")))
}

/// Follows the symbolic links in the part of a path that exists on this machine.
fn resolved(path: &Path) -> PathBuf {
    let resolve = |ancestor: &Path| {
        Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?))
    };
    without_dots(&path.ancestors().find_map(resolve).unwrap_or_else(|| path.to_owned()))
}

fn without_dots(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            result.pop();
        } else {
            result.push(component);
        }
    }
    result
}
