//! Looks nodes up in DNS.
//!
//! Nothing is cached, neither `/etc/resolv.conf` nor responses, because names appear and change while nodes start.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use futures_util::future::join_all;
use hickory_resolver::{
    TokioResolver,
    config::{NameServerConfig, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::rr::RData,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::{config::ConfigError, contact::LookupLog};

/// The timeout of one DNS query, after which it is retried or sent to another server.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout of a whole lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(6);

/// Looks up the addresses of nodes in DNS.
#[derive(Debug)]
pub struct DnsDiscovery {
    query: DnsQuery,
    /// The DNS server to query instead of the system's.
    resolver: Option<SocketAddr>,
    /// If not empty, these addresses are used instead of a lookup.
    fixed: Vec<String>,
    contact: LookupLog,
}

#[derive(Debug)]
enum DnsQuery {
    /// All addresses of a name; the port is the same everywhere.
    Hosts { name: String, port: u16 },
    /// All hosts and ports of a service.
    Services { name: String, service: String },
}

/// The configuration keys of both DNS modes. An empty name and port 0 select the defaults.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct DnsKeys {
    name: String,
    port: u16,
    service: String,
    resolver: Option<SocketAddr>,
}

fn name_or_default(name: String) -> String {
    if name.is_empty() { "rqlite".to_owned() } else { name }
}

/// Parses and sorts a comma-separated list of `host:port`.
fn fixed_addresses(list: &str) -> Result<Vec<String>, ConfigError> {
    let mut addresses = Vec::new();
    for address in list.split(',').map(str::trim).filter(|address| !address.is_empty()) {
        let (host, port) = address.rsplit_once(':').unwrap_or_default();
        let is_name = !host.is_empty() && !host.contains([':', '/']) && port.parse::<u16>().is_ok();
        if !is_name && address.parse::<SocketAddr>().is_err() {
            return Err(ConfigError::FixedHost(address.to_owned()));
        }
        addresses.push(address.to_owned());
    }
    addresses.sort_unstable();
    Ok(addresses)
}

impl DnsDiscovery {
    /// Looks up A and AAAA records, unless `fixed` lists the addresses.
    pub(crate) fn hosts(
        keys: DnsKeys,
        default_port: u16,
        fixed: Option<&str>,
    ) -> Result<Self, ConfigError> {
        let DnsKeys { name, port, resolver, .. } = keys;
        let port = if port == 0 { default_port } else { port };
        let query = DnsQuery::Hosts { name: name_or_default(name), port };
        let fixed = fixed_addresses(fixed.unwrap_or_default())?;
        Ok(Self { query, resolver, fixed, contact: LookupLog::new("disco-dns") })
    }

    /// Looks up SRV records.
    pub(crate) fn services(keys: DnsKeys) -> Self {
        let DnsKeys { name, service, resolver, .. } = keys;
        let query =
            DnsQuery::Services { name: name_or_default(name), service: name_or_default(service) };
        Self { query, resolver, fixed: Vec::new(), contact: LookupLog::new("disco-dnssrv") }
    }

    /// Looks the addresses up. If that fails, returns the last ones found.
    pub async fn addresses(&self) -> Vec<String> {
        if !self.fixed.is_empty() {
            self.contact.note(&self.fixed);
            return self.fixed.clone();
        }
        let found = timeout(LOOKUP_TIMEOUT, self.look_up()).await;
        match found.unwrap_or(Err(NetError::Timeout)) {
            Ok(found) => {
                let addresses: Vec<_> = found.iter().map(ToString::to_string).collect();
                self.contact.note(&addresses);
            }
            Err(error) => self.contact.fail(format!("failed to look up {}: {error}", self.name())),
        }
        self.contact.addresses()
    }

    /// The `disco` section of `/status`.
    pub fn status(&self) -> Value {
        self.contact.status(match &self.query {
            DnsQuery::Hosts { name, port } => json!({ "mode": "dns", "name": name, "port": port }),
            DnsQuery::Services { name, service } => json!({
                "mode": "dns-srv",
                "name": name,
                "service": service,
                // rqlite's key includes the colon.
                "dns_name:": self.name(),
            }),
        })
    }

    /// The name that is looked up.
    fn name(&self) -> String {
        match &self.query {
            DnsQuery::Hosts { name, .. } => name.clone(),
            DnsQuery::Services { name, service } => format!("_{service}._tcp.{name}"),
        }
    }

    async fn look_up(&self) -> Result<BTreeSet<SocketAddr>, NetError> {
        let resolver = self.resolver()?;
        let at = async |name: String, port| {
            let found = resolver.lookup_ip(name).await?;
            Ok::<_, NetError>(found.iter().map(|ip| SocketAddr::new(ip, port)).collect::<Vec<_>>())
        };
        let DnsQuery::Hosts { port, .. } = &self.query else {
            let services = resolver.srv_lookup(self.name()).await?;
            let services = services.answers().iter().filter_map(|record| match &record.data {
                RData::SRV(service) => Some(at(service.target.to_string(), service.port)),
                _ => None,
            });
            // A node whose name does not resolve yet must not hide the others.
            return Ok(join_all(services).await.into_iter().flatten().flatten().collect());
        };
        Ok(at(self.name(), *port).await?.into_iter().collect())
    }

    fn resolver(&self) -> Result<TokioResolver, NetError> {
        let mut builder = match self.resolver {
            None => TokioResolver::builder_tokio()?,
            Some(address) => {
                let mut server = NameServerConfig::udp_and_tcp(address.ip());
                for connection in &mut server.connections {
                    connection.port = address.port();
                }
                let config = ResolverConfig::from_name_servers(vec![server]);
                TokioResolver::builder_with_config(config, TokioRuntimeProvider::default())
            }
        };
        let options = builder.options_mut();
        options.timeout = QUERY_TIMEOUT;
        options.cache_size = 0;
        builder.build()
    }
}
