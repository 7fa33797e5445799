//! The sections of `/status` about the two ports of a node, and about its users.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rq_api::latency;
use serde::{Deserialize, Serialize};

use crate::{links::Links, warnings::WarningKind};

/// The HTTP server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HttpDetails {
    /// The address on which the server listens.
    pub bind_addr: Option<String>,
    /// The server's certificates.
    pub tls: TlsDetails,
    /// With `-auth`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub users: Option<UsersStatus>,
    /// The kind of each of the server's warnings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warning_kinds: Vec<WarningKind>,
}

/// TLS on the HTTP port.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TlsDetails {
    /// The certificates that the server presents, beginning with its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chain: Option<Vec<Certificate>>,
}

/// A certificate in a chain.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Certificate {
    /// The name of the certificate's owner.
    pub subject: String,
    /// The name of the CA.
    pub issuer: String,
    /// The host names and addresses for which the certificate is valid.
    pub names: Vec<String>,
    /// The beginning of the validity period.
    pub valid_from: Option<Timestamp>,
    /// The end of the validity period.
    pub expires: Option<Timestamp>,
}

/// The users file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct UsersStatus {
    /// A value that is the same on nodes with the same users.
    pub digest: String,
    /// Whether the file is world-readable, and holds plain passwords.
    pub passwords_exposed: bool,
    /// Why the changed file was not loaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejected: Option<String>,
    /// The grants, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restrictions: Option<GrantReport>,
}

/// The grants of the users file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GrantReport {
    /// Each grant, with one of the users who have it.
    pub grants: BTreeMap<String, String>,
    /// The grants of each user that has any. Release 0.12.0 does not report them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub by_user: BTreeMap<String, Vec<String>>,
    /// The users with a permission that bypasses their grants, and that permission.
    pub bypassed: BTreeMap<String, String>,
}

/// The internode port.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MuxDetails {
    /// The address on which the node listens.
    pub bind_addr: Option<String>,
    /// The measurements, once the node has measured a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency: Option<latency::Report>,
    /// The broken links, if the cluster has other members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broken_links: Option<Links>,
    /// The kind of each of the port's warnings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warning_kinds: Vec<WarningKind>,
}
