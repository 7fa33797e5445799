//! Plans and runs Docker Compose projects. This is the only crate that knows Docker, and it knows no cluster.
//!
//! A project's folder and its volumes are one replicated directory, whose [`DataLayout`] says where hosts mount the
//! volumes. Compose itself resolves the user's files, which are never edited.
//!
//! 1. [`Project::resolve`] asks Compose for the *model*: the merged and interpolated files.
//! 2. [`images::pin`] chooses the exact image of each service.
//! 3. [`plan::plan`] decides, without I/O, where each volume and path lives.
//! 4. A [`Deployment`] holds those three results. The cluster stores it, and hosts start nothing else.
//! 5. An [`Instance`] is a deployment under one name in one directory. It generates the override file.
//!
//! [`inventory`] and [`OriginalContainers`] deal with the data and containers that exist before rq takes over. `host` runs
//! a deployment.

#![cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "hosts need Linux"))]

mod activation;
mod attributes;
mod changes;
mod deployment;
mod docker;
mod engine;
#[cfg(target_os = "linux")]
pub mod host;
pub mod images;
mod instance;
pub mod inventory;
mod layout;
mod model;
mod original;
pub mod plan;
mod portable;
mod project;
mod runtime_directory;

pub use self::{
    deployment::Deployment,
    docker::Docker,
    instance::{Instance, OVERRIDE_FILE},
    layout::{DATA_PLACES, DATA_SUBDIRECTORY, DataLayout, data_directory},
    original::OriginalContainers,
    project::{ENVIRONMENT_FILE, Invocation, Project, default_files},
    runtime_directory::mounted_directory,
};
