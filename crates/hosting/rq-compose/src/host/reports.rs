//! The files that the supervisor, the keeper and the runner exchange.

use std::{collections::BTreeMap, fs, net::IpAddr, path::PathBuf};

use rq_supervisor::command::ContainerFence;
use rq_terminal::failure::Failure;
use serde::{Deserialize, Serialize};

use crate::{
    deployment::Deployment,
    docker::{failed_at, refusal},
    instance::Instance,
    runtime_directory::{MOUNT_POINT, RuntimeDirectory},
};

/// [`HostSettings`], from the supervisor to the keeper.
pub(super) const SETTINGS: &str = "settings.json";
/// An empty file, which Compose reads instead of `.env`.
pub(super) const NO_VARIABLES: &str = "empty.env";
/// [`Revisions`], from the supervisor to the keeper.
pub(super) const WANTED: &str = "wanted.json";
/// [`Readiness`], from the keeper to the supervisor.
pub(super) const READINESS: &str = "readiness.json";
/// A deployment, from the supervisor to the runner.
pub(super) const STARTED: &str = "started.json";
/// [`RunReport`], from the runner to the supervisor.
pub(super) const RUN_REPORT: &str = "run.json";

/// A deployment, from the supervisor to the keeper.
pub(super) fn deployment_file(revision: u64) -> String {
    format!("deployment-{revision:016x}.json")
}

/// The options of a host that affect its readiness.
#[derive(Serialize, Deserialize)]
pub struct HostSettings {
    /// The floating addresses, which the host has only while it is active.
    pub addresses: Vec<IpAddr>,
    /// The directory for state that survives a reboot. JSON cannot hold every path as a string.
    pub cache: std::ffi::OsString,
}

/// What the leader must know about the current deployment, which it does not interpret.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct DeploymentSummary {
    /// Whether the volumes are outside the folder.
    pub has_separate_data: bool,
    /// The external and explicitly named networks that do not extend beyond one host.
    pub shared_networks: Vec<String>,
    /// The networks that are named after the project.
    pub own_networks: Vec<String>,
}

/// The deployments for which a host must be ready. 0 means none.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revisions {
    /// What a takeover would start.
    pub current: u64,
    /// What a `deploy` or a restore is about to make current.
    pub candidate: u64,
}

impl Revisions {
    pub(super) fn iter(self) -> impl Iterator<Item = u64> {
        [self.current, self.candidate].into_iter().filter(|revision| *revision != 0)
    }
}

/// What keeps this host from running deployments. Each text includes the remedy.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Readiness {
    pub(super) engine_fault: Option<String>,
    /// The result for each checked revision.
    pub(super) faults: BTreeMap<u64, Option<String>>,
    pub(super) summary: DeploymentSummary,
}

/// The state of a running project.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunReport {
    /// Whether a service has yet to start, or to become healthy.
    pub is_starting: bool,
    /// Why the project does not work.
    pub problem: Option<String>,
    /// Why a ready standby should take over.
    pub fault: Option<String>,
    /// Whether the fault is one that the keeper cannot detect.
    pub(super) has_start_failed: bool,
    /// Why the run must end, even without a standby.
    pub failure: Option<String>,
    /// Lesser problems. A semicolon precedes each remedy.
    pub warnings: Vec<String>,
}

impl RunReport {
    pub(super) fn starting() -> Self {
        Self { is_starting: true, ..Self::default() }
    }
}

impl RuntimeDirectory {
    pub(super) fn fence(&self) -> ContainerFence {
        ContainerFence(self.0.join("containers"))
    }

    /// The instance for the deployment in a file.
    pub(super) fn instance(&self, name: &str, file: &str) -> Result<Instance, Failure> {
        let path = self.0.join(file);
        let deployment = Deployment::decode(&fs::read(&path).map_err(failed_at(&path))?)?;
        let directory: PathBuf =
            self.read(MOUNT_POINT).ok_or_else(|| refusal("the host has exited"))?;
        Ok(Instance::hosted(deployment, name, &directory))
    }

    /// Deletes the reports and the secrets. The fence and the locks stay.
    pub(super) fn clear(&self) {
        let paths = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|entry| entry.path());
        paths
            .filter(|path| {
                path.extension().is_some_and(|extension| extension == "json" || extension == "yaml")
            })
            .for_each(|path| drop(fs::remove_file(path)));
    }
}
