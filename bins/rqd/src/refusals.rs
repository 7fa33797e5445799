//! Refuses settings that are valid, but would leave a node open or lose data.
//!
//! Each rule is a function in [`RULES`] that returns its messages. All rules always run, so a start and `-check` report
//! every refusal at once. A rule changes nothing, and must cope with flags that are invalid in other ways. A rule about
//! the content of a file belongs to that file's reader, which `startup::check` calls.
//!
//! A message names the step that resolves it. That step must work with the previous release too, which rejects unknown
//! flags, so a new setting is shown as an [environment variable](crate::cli::variables).

use std::{fs, io, path::Path};

use rq_node::CompatibleRelease;
use serde_json::Value;

use crate::{
    cli::{
        Cli,
        variables::{ALLOW_ANONYMOUS, ALLOW_OPEN_RAFT},
    },
    config::{self, HostPort},
    protections,
};

const RULES: &[fn(&Cli) -> Vec<String>] = &[
    invalid_variables,
    empty_protections,
    unsupported_downgrade,
    incomplete_verification,
    anonymous_access,
    open_raft_port,
    missing_peers,
];

/// Returns the messages of all rules.
pub(crate) fn all(cli: &Cli) -> Vec<String> {
    RULES.iter().flat_map(|rule| rule(cli)).collect()
}

fn invalid_variables(cli: &Cli) -> Vec<String> {
    let message = |name| format!("the environment variable {name} must be true or false");
    cli.variables.invalid.iter().map(message).collect()
}

/// An empty value usually comes from an unset variable.
fn empty_protections(cli: &Cli) -> Vec<String> {
    let empty = protections::FLAGS.into_iter().filter(|name| cli.own.empty.contains(*name));
    let message = |name| {
        format!(
            "-{name} is empty, which would turn it off: check for an unset variable, and give it a \
             value or remove it"
        )
    };
    empty.map(message).collect()
}

/// With a release that it cannot honor, a node would complete the upgrade.
fn unsupported_downgrade(cli: &Cli) -> Vec<String> {
    let text = &cli.own.stay_compatible;
    let reason = text.parse::<CompatibleRelease>().err().filter(|_| !text.trim().is_empty());
    let message = |reason| format!("invalid value {text:?} for -stay-compatible: {reason}");
    Vec::from_iter(reason.map(message))
}

/// Flags that ask for the verification of certificates, but would not get it.
fn incomplete_verification(cli: &Cli) -> Vec<String> {
    let node = &cli.internode;
    let mut refusals = Vec::new();
    for (port, verifies_clients, authority) in [
        ("http", cli.http.http_verify_client.0, &cli.http.http_ca_cert),
        ("node", node.node_verify_client.0, &node.node_ca_cert),
    ] {
        if verifies_clients && authority.is_empty() {
            refusals.push(format!(
                "-{port}-verify-client requires -{port}-ca-cert, or a certificate of any public CA \
                 would be admitted: name the file of the CA that issues your certificates"
            ));
        }
    }

    for (name, is_set) in [
        ("node-verify-client", node.node_verify_client.0),
        ("node-verify-server-name", !node.node_verify_server_name.is_empty()),
    ] {
        if is_set && node.node_cert.is_empty() {
            refusals.push(format!(
                "-{name} requires -node-cert and -node-key, without which nodes connect without TLS \
                 and verify nothing: remove the flag, or set up TLS on all nodes at once"
            ));
        }
    }
    refusals
}

/// The image listens on all addresses, although its user has typed none.
fn anonymous_access(cli: &Cli) -> Vec<String> {
    let is_open = is_beyond_loopback(&cli.http.http_addr) || is_raft_port_open(cli);
    let is_required = cli.variables.requires_auth && !cli.variables.allows_anonymous;
    if !is_required || !is_open || authenticates_clients(cli) {
        return Vec::new();
    }
    vec![format!(
        "anyone who can reach this node could read and change all data: give it users with -auth, \
         or require client certificates with -http-verify-client. To run it without authentication, \
         set {ALLOW_ANONYMOUS}=true in its environment. See: rqctl manual install"
    )]
}

/// The Raft port bypasses the authentication of clients.
fn open_raft_port(cli: &Cli) -> Vec<String> {
    if !authenticates_clients(cli) || !is_raft_port_open(cli) || cli.variables.allows_open_raft {
        return Vec::new();
    }

    let mut message = format!(
        "clients must authenticate, but anyone who can reach the Raft port {} could act as a node, \
         and read and change all data. For a single node or a new cluster, set -cluster-secret-file \
         to a file with at least 16 random bytes, the same on all nodes; or use mTLS \
         (-node-verify-client); or bind -raft-addr to localhost. If the network protects that port, \
         set {ALLOW_OPEN_RAFT}=true in the environment instead.",
        cli.internode.raft_addr
    );

    // The first node of a cluster has no flag that names its peers.
    if names_peers(cli) || !is_empty_node(cli) {
        let restart = "ssh {host} sudo systemctl restart rqd";
        message.push_str(&format!(
            "\nIn a running cluster, the first node with a secret would be cut off. Adopt the secret \
             in three rolling restarts, with your own command after the --:\n\
             1. Set {ALLOW_OPEN_RAFT}=true for every node, start any node that is down, and run:\n   \
             rqctl node roll -- {restart}\n\
             2. Give every node the same -cluster-secret-file, and run:\n   \
             rqctl node roll --accept auth -- {restart}\n\
             3. Unset the variable for every node, and run:\n   \
             rqctl node roll -- {restart}"
        ));
    }
    vec![message]
}

/// Each empty node would form a cluster of its own, and their data could never be merged.
fn missing_peers(cli: &Cli) -> Vec<String> {
    let flags = &cli.cluster;
    // A node that follows an archive accepts no writes.
    if !cli.own.follow_archive.is_empty() || !is_empty_node(cli) {
        return Vec::new();
    }

    let mut refusals = Vec::new();
    if flags.bootstrap_expect > 1 && !names_peers(cli) {
        refusals.push(format!(
            "-bootstrap-expect {} requires -join or -disco-mode, or each node would form a cluster \
             of its own: check for an unset variable. For a single node, remove -bootstrap-expect",
            flags.bootstrap_expect
        ));
    }
    if flags.disco_mode.is_empty() && !flags.disco_config.is_empty() {
        refusals.push(
            "-disco-config requires -disco-mode, or this node would not discover its cluster: check \
             for an unset variable. To run without discovery, remove -disco-config"
                .to_owned(),
        );
    }

    // Consul and etcd need no other flag than their mode and key.
    if cli.own.empty.contains("disco-mode")
        && cli.own.explicit.contains("disco-key")
        && !names_peers(cli)
    {
        refusals.push(
            "-disco-key is set, but -disco-mode is empty, so this node would form a cluster of its \
             own: check for an unset variable. For a single node, remove both flags"
                .to_owned(),
        );
    }
    refusals
}

fn authenticates_clients(cli: &Cli) -> bool {
    !cli.services.auth.is_empty() || cli.http.http_verify_client.0
}

fn is_raft_port_open(cli: &Cli) -> bool {
    let node = &cli.internode;
    let has_mutual_tls = node.node_verify_client.0 && !node.node_cert.is_empty();
    is_beyond_loopback(&node.raft_addr) && !has_mutual_tls && cli.own.cluster_secret_file.is_empty()
}

fn is_beyond_loopback(address: &str) -> bool {
    HostPort::parse(address).is_some_and(|address| !address.is_loopback())
}

fn names_peers(cli: &Cli) -> bool {
    !cli.cluster.join.is_empty() || !cli.cluster.disco_mode.is_empty()
}

/// Whether the node is known to belong to no cluster. A start that has failed to join leaves it so.
fn is_empty_node(cli: &Cli) -> bool {
    config::data_directory(&cli.args).is_ok_and(|directory| has_no_cluster(&directory))
}

/// Whether a data directory is known to belong to no cluster.
pub(crate) fn has_no_cluster(directory: &Path) -> bool {
    match fs::read(directory.join("node.json")) {
        Ok(bytes) => {
            let identity = serde_json::from_slice::<Value>(&bytes);
            identity.is_ok_and(|identity| identity["cluster_id"].is_null())
                || !directory.join("raft").exists()
        }
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

#[cfg(test)]
mod tests;
