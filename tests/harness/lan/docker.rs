//! A Docker engine of a machine's own, and the files for images. No test touches another engine, or pulls a public image.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use super::{Machine, output};
use crate::wait_until;

/// A version of Docker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DockerRelease {
    /// The one in `PATH`, with the classic image store.
    Installed,
    /// That of Debian unstable, with containerd's image store. It uses the installed `runc`.
    Current,
}

impl DockerRelease {
    /// The `/usr` of [`Self::Current`].
    pub fn current_prefix() -> PathBuf {
        prerequisites().join("current-docker/usr")
    }
}

/// Where `.ci/prerequisites` installs programs.
fn prerequisites() -> PathBuf {
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    crate::binaries::workspace_root().join(target).join("programs")
}

/// The program of Compose 2.26.
pub fn old_compose() -> PathBuf {
    prerequisites().join("old-compose/bin/docker-compose")
}

/// The program of Compose 2 or later: Docker's plugin, or `docker-compose` anywhere in `PATH`.
pub fn compose_plugin() -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = env::split_paths(&path).chain(["/usr/libexec/docker/cli-plugins".into()]);
    directories.map(|directory| directory.join("docker-compose")).find(|program| {
        let metadata = Command::new(program).arg("docker-cli-plugin-metadata").output();
        metadata.is_ok_and(|output| output.status.success())
    })
}

/// Copies files and directories to the same paths below `root`, with the shared libraries that the files need.
pub fn copy_with_libraries(root: &Path, paths: &[&str]) {
    let script = r#"mkdir -p "$0"; cp -RL --parents "$@" "$0"
        ldd "$@" 2>/dev/null | grep -o '/[^ ]* (' | tr -d ' (' | sort -u | xargs -r cp -L --parents -t "$0"
        # The loader needs its cache for libraries outside the standard directories.
        cp --parents /etc/ld.so.cache "$0""#;
    let mut command = Command::new("sh");
    command.args(["-ec", script]).arg(root).args(paths);
    output(command).expect("the files exist");
}

impl Machine {
    /// Starts the service `docker`, and waits until the engine responds. Its images and volumes survive a power cut. It
    /// accepts registries without TLS on the machines' network.
    pub fn start_docker(&mut self) {
        let plugin = compose_plugin().expect("Compose is installed");
        // The private `/run` hides the sockets of any other engine.
        self.run(&format!(
            "test -e /run/own-engine.json || {{ mount -t tmpfs run /run
                 mkdir -p -m 700 /var/lib/rq-compose; mount -t tmpfs -o mode=700 data /var/lib/rq-compose; mount --make-rshared /; }}
             echo {{}} >/run/own-engine.json; rm -f /run/docker.pid
             mkdir -p .programs .docker/cli-plugins; ln -sf '{}' .docker/cli-plugins",
            plugin.display()
        ))
        .expect("the machine is prepared");
        let store = match self.docker {
            DockerRelease::Installed => "--storage-driver overlay2",
            DockerRelease::Current => {
                self.run(&format!(
                    "cd '{}'; cp -sf \"$PWD\"/sbin/docker* \"$PWD\"/bin/docker \"$PWD\"/bin/containerd* /srv/.programs
                     cp -sf \"$PWD\"/libexec/docker/cli-plugins/docker-buildx /srv/.docker/cli-plugins",
DockerRelease::current_prefix().display())).expect("the current Docker is installed");
                "--feature containerd-snapshotter=true"
            }
        };
        let command = format!(
            "dockerd --config-file /run/own-engine.json --data-root /srv/.engine {store} \
             --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent /{} --insecure-registry 192.0.2.0/24 --log-level error",
            self.control_group()
        );
        self.start("docker", &command);
        wait_until("Docker responds", || {
            self.run("sleep 0.2; test -S /run/docker.sock; docker version").is_ok()
        });
    }

    fn control_group(&self) -> String {
        self.disk.path().file_name().unwrap_or_default().display().to_string()
    }

    /// Control groups outlive the namespaces of their processes.
    pub(super) fn remove_control_groups(&self) {
        if self.path(".engine").exists() {
            let script = r#"for attempt in 1 2 3 4 5; do
                ls -d /sys/fs/cgroup/$0 /sys/fs/cgroup/*/$0 | xargs -I {} find {} -type d -delete && break; sleep 0.2
            done"#;
            drop(Command::new("sh").args(["-c", script, &self.control_group()]).output());
        }
    }
}
