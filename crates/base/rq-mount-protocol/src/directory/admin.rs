//! The messages that create, change and remove a directory.
//!
//! A new or restored directory begins as a *staged copy*, which hosts cannot see. The client fills the copy with
//! batches, reads the copy back, and publishes it.

use prost::Message;

use super::{DeploymentChange, DeploymentRecord, Space, Version};

/// A request that needs the permission for all directories.
#[derive(Clone, PartialEq, Message)]
pub struct AdminCall {
    /// The action; `None` if this version does not know the action.
    #[prost(oneof = "AdminAction", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11")]
    pub action: Option<AdminAction>,
    /// For a suspension: the application resumes unless the call is repeated within this many milliseconds. 0 means never.
    #[prost(uint32, tag = "15")]
    pub expiry_ms: u32,
}

/// The action of an [`AdminCall`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum AdminAction {
    /// Creates an empty staged copy, and discards earlier ones of the same name.
    #[prost(message, tag = "1")]
    Stage(Staging),
    /// Makes a staged copy the directory.
    #[prost(message, tag = "2")]
    Publish(Publication),
    /// Removes the directory with this ID.
    #[prost(fixed64, tag = "3")]
    Remove(u64),
    /// Sets the size limit.
    #[prost(uint64, tag = "4")]
    Resize(u64),
    /// Stops the application. The result is `Done` once no host has a grant, and a description until then.
    #[prost(message, tag = "5")]
    Suspend(()),
    /// Lets the application start again. The value says whether the directory was restored.
    #[prost(bool, tag = "6")]
    Resume(bool),
    /// Removes the staged copy with this ID, unless the copy has been published.
    #[prost(fixed64, tag = "7")]
    Discard(u64),
    /// Replaces the local patterns of a stopped application.
    #[prost(message, tag = "8")]
    SetLocal(PatternChange),
    /// Makes a deployment the *candidate*, whose images the hosts fetch. That lasts while the call is repeated.
    #[prost(message, tag = "9")]
    Prepare(DeploymentRecord),
    /// Replaces the deployment, and ends the suspension.
    #[prost(message, tag = "10")]
    Deploy(DeploymentChange),
    /// Waits a limited time until the archive has every change.
    #[prost(message, tag = "11")]
    AwaitArchive(()),
}

/// The patterns of the paths that stay on the host.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct LocalPatterns {
    /// The patterns.
    #[prost(string, repeated, tag = "1")]
    pub patterns: Vec<String>,
}

/// The request to replace the local patterns.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct PatternChange {
    /// The new patterns.
    #[prost(string, repeated, tag = "1")]
    pub patterns: Vec<String>,
    /// A new random epoch, so that no host keeps local files that the old patterns selected.
    #[prost(fixed64, tag = "2")]
    pub epoch: u64,
}

/// The settings of a staged copy.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Staging {
    /// The random ID of the copy, which is also its first epoch. Its first serial number is 0.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The size limit.
    #[prost(uint64, tag = "2")]
    pub limit: u64,
    /// The space that the complete copy will use.
    #[prost(uint64, tag = "3")]
    pub bytes: u64,
    /// The patterns of the paths that stay on the host.
    #[prost(string, repeated, tag = "4")]
    pub local_patterns: Vec<String>,
    /// The deployment of a Compose project.
    #[prost(message, optional, tag = "5")]
    pub deployment: Option<DeploymentRecord>,
}

/// The request to publish a staged copy.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Publication {
    /// The state of the copy.
    #[prost(message, required, tag = "1")]
    pub copy: Version,
    /// The state of the directory that the copy replaces; `None` if the name must be unused.
    #[prost(message, optional, tag = "2")]
    pub replaces: Option<Version>,
}

/// The state of a directory.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Description {
    /// The random ID, which changes only at a restore.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The current version.
    #[prost(message, required, tag = "2")]
    pub version: Version,
    /// The directory's space.
    #[prost(message, required, tag = "3")]
    pub space: Space,
    /// The host that runs the application.
    #[prost(string, optional, tag = "4")]
    pub active_host: Option<String>,
    /// A warning that the size limits together exceed what the nodes can hold.
    #[prost(string, optional, tag = "5")]
    pub warning: Option<String>,
    /// The local patterns.
    #[prost(message, optional, tag = "6")]
    pub local: Option<LocalPatterns>,
    /// The revision of the deployment; 0 for none.
    #[prost(fixed64, tag = "7")]
    pub deployment: u64,
}
