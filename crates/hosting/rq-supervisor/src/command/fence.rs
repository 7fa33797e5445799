//! Kills an application's containers without their engine, which may be hung or dead.
//!
//! Docker names a container's control group after the container's ID, with both cgroup drivers and both cgroup versions.
//! The IDs are the names of empty files in a directory below `/run`. So several processes can add and read IDs without a
//! lock, the IDs outlast those processes, and no disk can block the watchdog.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use rustix::process::Signal;
use serde::{Deserialize, Serialize};

use super::processes::send_signal;
use crate::procfs;

/// The length of a container's ID. A shorter name could match other control groups.
const ID_LENGTH: usize = 64;

/// The directory that lists the containers which may run only under the lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ContainerFence(pub PathBuf);

impl ContainerFence {
    /// The link through which a unit's `ExecStopPost` finds the fence.
    pub(super) fn link_in(cache: &Path) -> Self {
        Self(cache.join("rq-containers"))
    }

    /// Adds a container. Do this before the container starts.
    pub fn add(&self, id: &str) -> io::Result<()> {
        fs::write(self.0.join(id), "")
    }

    /// Forgets a container whose removal the engine has confirmed.
    pub fn forget(&self, id: &str) {
        drop(fs::remove_file(self.0.join(id)));
    }

    /// The IDs of the containers.
    pub fn containers(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries
            .filter_map(|entry| entry.file_name().into_string().ok())
            .filter(|id| id.len() == ID_LENGTH)
            .collect()
    }

    /// Sends SIGKILL to all processes of the containers. Returns whether any of them had not exited yet.
    pub fn kill(&self) -> bool {
        let containers = self.containers();
        if containers.is_empty() {
            return false;
        }
        let mut members = Vec::new();
        for process in procfs::processes() {
            let groups = fs::read_to_string(format!("/proc/{process}/cgroup")).unwrap_or_default();
            if containers.iter().any(|id| groups.contains(id)) && send_signal(process, Signal::KILL)
            {
                members.push((process, groups));
            }
        }
        // With cgroup v1, a paused container dies only after it is thawed.
        let lines = members.iter().flat_map(|(_, groups)| groups.lines());
        for (_, group) in lines.filter_map(|line| line.split_once(":freezer:")) {
            drop(fs::write(format!("/sys/fs/cgroup/freezer{group}/freezer.state"), "THAWED"));
        }
        members.iter().any(|(process, _)| procfs::is_alive(*process))
    }
}
