//! The messages about a *deployment*: what the hosts of a Compose project run. Nodes store it without interpreting it.

use bytes::Bytes;
use prost::Message;

use super::Version;

/// The size limit of a deployment.
pub const DEPLOYMENT_BYTES_MAX: usize = 768 << 10;

/// A deployment in its stored form. It may hold secrets.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct DeploymentRecord {
    /// A random number other than 0, which identifies the document.
    #[prost(fixed64, tag = "1")]
    pub revision: u64,
    /// The document, which `rq-compose` defines.
    #[prost(bytes = "bytes", tag = "2")]
    pub document: Bytes,
}

/// The request to replace the deployment of a stopped application.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct DeploymentChange {
    /// The new deployment.
    #[prost(message, required, tag = "1")]
    pub record: DeploymentRecord,
    /// The state of the directory that was kept for the undo.
    #[prost(message, required, tag = "2")]
    pub base: Version,
}

/// What the host of a Compose project adds to each renewal.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ProjectReport {
    /// The revision of the candidate that the host has checked; 0 for none.
    #[prost(fixed64, tag = "1")]
    pub candidate: u64,
    /// Why the host could not run that candidate; empty if it could.
    #[prost(string, tag = "2")]
    pub candidate_fault: String,
    /// Problems that do not stop the project, one per line. A semicolon precedes each remedy.
    #[prost(string, tag = "3")]
    pub warnings: String,
    /// Whether the host can keep volumes outside the project's folder, which 0.5.0 cannot.
    #[prost(bool, tag = "4")]
    pub can_separate_data: bool,
    /// Whether the current deployment keeps them there.
    #[prost(bool, tag = "5")]
    pub has_separate_data: bool,
    /// The project's external and explicitly named networks that do not extend beyond one host, one per line.
    #[prost(string, tag = "6")]
    pub shared_networks: String,
    /// The networks that are named after the project, one per line. Other projects may use them as external networks.
    #[prost(string, tag = "7")]
    pub own_networks: String,
}

/// How far the hosts are in preparing for a candidate.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Preparation {
    /// The connected hosts.
    #[prost(message, repeated, tag = "1")]
    pub hosts: Vec<HostPreparation>,
}

/// One host in a [`Preparation`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HostPreparation {
    /// The host name.
    #[prost(string, tag = "1")]
    pub host: String,
    /// Whether the host holds the lease.
    #[prost(bool, tag = "2")]
    pub is_active: bool,
    /// [`ProjectReport::candidate_fault`]; `None` until the host has checked the candidate.
    #[prost(string, optional, tag = "3")]
    pub fault: Option<String>,
    /// [`ProjectReport::can_separate_data`].
    #[prost(bool, tag = "4")]
    pub can_separate_data: bool,
}
