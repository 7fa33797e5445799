//! The directory below `/run` through which the processes of one host communicate. Only root can read it, and a reboot
//! empties it. Each file has one writer, and is replaced atomically.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use rq_terminal::failure::Failure;
use serde::{Serialize, de::DeserializeOwned};

use crate::docker::{failed_at, refusal};

/// The path of the mount point.
pub(crate) const MOUNT_POINT: &str = "mount-point.json";
/// Locked while the runner exists.
pub(crate) const RUNNER_LOCK: &str = "runner.lock";

#[derive(Clone)]
pub(crate) struct RuntimeDirectory(pub(crate) PathBuf);

/// The folder of a Compose project, if this host runs the project now.
pub fn mounted_directory(name: &str) -> Option<PathBuf> {
    let runtime = RuntimeDirectory::of(name);
    runtime.read(MOUNT_POINT).filter(|_| runtime.has_runner())
}

impl RuntimeDirectory {
    pub(crate) fn of(name: &str) -> Self {
        Self(Path::new("/run/rq-compose").join(name))
    }

    pub(crate) fn has_runner(&self) -> bool {
        File::open(self.0.join(RUNNER_LOCK)).is_ok_and(|file| file.try_lock_shared().is_err())
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.0.join(name)).ok()?).ok()
    }

    pub(crate) fn write(&self, name: &str, value: &impl Serialize) -> Result<(), Failure> {
        self.write_bytes(
            name,
            &serde_json::to_vec(value).map_err(|error| refusal(error.to_string()))?,
        )
    }

    pub(crate) fn write_bytes(&self, name: &str, contents: &[u8]) -> Result<(), Failure> {
        let (path, partial) = (self.0.join(name), self.0.join(format!("{name}.partial")));
        fs::write(&partial, contents)
            .and_then(|()| fs::rename(&partial, &path))
            .map_err(failed_at(&path))
    }
}
