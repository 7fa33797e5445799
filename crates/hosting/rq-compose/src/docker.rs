//! Finds the Docker installation, checks that it is supported, and runs its programs.

use std::{
    env,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Command, Output, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rq_terminal::failure::{Exit, Failure};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;

use crate::{
    activation,
    engine::Engine,
    model::{items, text},
};

/// Earlier versions of Compose merge override files by other rules.
const COMPOSE_MIN: [u32; 2] = [2, 24];
/// Compose gets only the variables that begin like this, so that a project means the same in every shell and service.
const INHERITED: [&str; 8] = [
    "PATH",
    "HOME",
    "TMPDIR",
    "DOCKER_HOST",
    "DOCKER_CON",
    "DOCKER_BUILDKIT",
    "BUILDX_",
    "SSH_AUTH_SOCK",
];

const SNAP: &str = "Docker is installed as a snap, whose confinement hides rq's files; install it from a deb or rpm package";

/// The Docker installation of this machine.
#[derive(Clone, Debug)]
pub struct Docker {
    pub(crate) engine: Engine,
}

fn unsupported(problem: &str) -> Failure {
    Failure::new(
        Exit::Incompatible,
        format!("{problem}; see rqctl manual compose for the requirements"),
    )
}

impl Docker {
    /// Finds and checks the installation.
    ///
    /// # Errors
    /// [`Exit::NotReady`] if the engine does not respond. Any other failure is permanent.
    pub fn connect() -> Result<Self, Failure> {
        if !cfg!(target_os = "linux") || !rustix::process::geteuid().is_root() {
            return Err(Failure::new(
                Exit::Refused,
                "a Compose project needs root on Linux; use sudo",
            ));
        }
        let client =
            output(program().arg("--version")).map_err(|failure| unsupported(&failure.message))?;
        if is_snap_program() {
            return Err(unsupported(SNAP));
        }
        // A plugin may connect to the engine, so Compose must not run while the engine is stopped.
        let docker = Self::locate();
        if docker.as_ref().is_ok_and(|docker| activation::would_restart_engine(&docker.engine.0)) {
            return Err(Failure::new(
                Exit::NotReady,
                "docker.service is stopped; run systemctl start docker",
            ));
        }
        let compose = output(program().args(["compose", "version", "--short"])).unwrap_or_default();
        check_programs(&client, &compose).map_err(unsupported)?;
        let docker = docker?;
        let version = docker.engine.get("/version")?.unwrap_or_default();
        let information = docker.engine.get("/info")?.unwrap_or_default();
        check_engine(&version, &information, &rustix::system::uname().nodename().to_string_lossy())
            .map_err(unsupported)?;
        Ok(docker)
    }

    /// Finds the engine that the `docker` program uses.
    pub(crate) fn locate() -> Result<Self, Failure> {
        let endpoint = output(program().args([
            "context",
            "inspect",
            "--format",
            "{{.Endpoints.docker.Host}}",
        ]))?;
        let socket = endpoint.strip_prefix("unix://").ok_or_else(|| {
            unsupported("DOCKER_HOST or the Docker context selects a remote engine, which cannot use this host's directory")
        })?;
        Ok(Self { engine: Engine(socket.into()) })
    }
}

/// The programs of a snap are links to the program `snap`.
fn is_snap_program() -> bool {
    let program = env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .find_map(|directory| directory.join("docker").canonicalize().ok());
    program.is_some_and(|path| path.ends_with("snap") || path.starts_with("/snap"))
}

fn check_programs(client: &str, compose: &str) -> Result<(), &'static str> {
    let version: Vec<u32> = compose
        .trim_start_matches('v')
        .split('.')
        .map_while(|number| number.parse().ok())
        .collect();
    // Some distributions build Compose without a version number.
    let is_outdated = !version.is_empty() && version[..] < COMPOSE_MIN[..];
    if client.to_lowercase().contains("podman") {
        Err("the program docker is Podman, which is not supported")
    } else if compose.is_empty() || is_outdated {
        Err("docker compose 2.24 or later is not installed, and docker-compose 1 is not supported")
    } else {
        Ok(())
    }
}

fn check_engine(version: &Value, information: &Value, host: &str) -> Result<(), &'static str> {
    let has_option =
        |name| items(&information["SecurityOptions"]).any(|option| text(option).starts_with(name));
    if items(&version["Components"]).any(|component| text(&component["Name"]).contains("Podman")) {
        Err("the engine is Podman, which is not supported")
    } else if text(&information["DockerRootDir"]).starts_with("/var/snap/")
        || text(&information["OperatingSystem"]).starts_with("Ubuntu Core")
    {
        Err(SNAP)
    } else if has_option("name=rootless") {
        Err("the Docker engine is rootless, which is not supported")
    } else if has_option("name=userns") {
        Err(
            "the Docker engine remaps users (userns-remap), so files would have other owners on each host",
        )
    } else if information["Name"] != host {
        Err(
            "the Docker engine runs on another machine, as with Docker Desktop, or rqctl runs in a container",
        )
    } else {
        Ok(())
    }
}

/// The `docker` program. It does not use the current directory, which may be a mount that has ended.
pub(crate) fn program() -> Command {
    let mut command = Command::new("docker");
    command.current_dir("/").stdin(Stdio::null());
    command
}

/// `docker compose` for a folder, with the variables of one file.
pub(crate) fn compose(directory: &Path, variables: &Path) -> Command {
    let inherited = env::vars_os().filter(|(name, _)| {
        INHERITED.iter().any(|prefix| name.to_string_lossy().starts_with(prefix))
    });
    let mut command = program();
    command.env_clear().envs(inherited);
    command
        .args(["compose", "--ansi=never", "--project-directory"])
        .arg(directory)
        .arg("--env-file")
        .arg(variables);
    command
}

/// Runs a program, and returns its standard output and error.
pub(crate) fn outputs(command: &mut Command) -> Result<[String; 2], Failure> {
    evaluate(command.output())
}

/// Like [`output`], but out of the reach of Ctrl-C. The engine would continue the work of a client
/// that has died, and nothing would wait for its end.
pub(crate) fn uninterrupted_output(command: &mut Command) -> Result<String, Failure> {
    output(command.process_group(0))
}

/// Like [`output`], but kills the program and its plugin after a timeout.
pub(crate) fn output_within(command: &mut Command, timeout: Duration) -> Result<String, Failure> {
    let child = command
        .process_group(0)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed_at("docker".as_ref()))?;
    let (group, (sender, finished)) = (Pid::from_child(&child), mpsc::channel());
    thread::spawn(move || sender.send(child.wait_with_output()));
    let Ok(output) = finished.recv_timeout(timeout) else {
        kill_process_group(group, Signal::KILL).ok();
        return Err(Failure::new(
            Exit::TimedOut,
            format!("docker has not finished within {timeout:?}"),
        ));
    };
    evaluate(output).map(|[result, _]| result)
}

fn evaluate(output: std::io::Result<Output>) -> Result<[String; 2], Failure> {
    let output = output
        .map_err(|error| Failure::new(Exit::Failed, format!("cannot run docker: {error}")))?;
    let [result, log] = [output.stdout, output.stderr]
        .map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
    if output.status.success() {
        return Ok([result, log]);
    }
    // Progress and warnings precede the error.
    let is_progress = |line: &&str| {
        ["time=", "Container ", "Network ", "Volume ", "Image "]
            .iter()
            .any(|prefix| line.starts_with(prefix))
    };
    let cause: Vec<_> = log.lines().map(str::trim).filter(|line| !is_progress(line)).collect();
    Err(Failure::new(
        Exit::Failed,
        if cause.is_empty() {
            format!("docker ended with {}", output.status)
        } else {
            cause.join(" ")
        },
    ))
}

/// Runs a program, and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String, Failure> {
    outputs(command).map(|[result, _]| result)
}

/// Returns a function that says what has failed.
pub(crate) fn while_trying(action: &str) -> impl Fn(Failure) -> Failure {
    move |failure| Failure::new(failure.exit, format!("cannot {action}: {}", failure.message))
}

/// Returns a function that adds the path to an error.
pub(crate) fn failed_at(path: &Path) -> impl Fn(std::io::Error) -> Failure {
    move |error| Failure::new(Exit::Failed, format!("{}: {error}", path.display()))
}

pub(crate) fn refusal(message: impl Into<String>) -> Failure {
    Failure::new(Exit::Refused, message)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unsupported_installations_are_named() {
        for version in ["2.24.0", "v2.26.1-4", "2.40.3+ds1", "5.0.0", "dev"] {
            assert_eq!(check_programs("Docker version 28", version), Ok(()));
        }
        for version in ["", "1.29.2", "2.3.3"] {
            assert!(check_programs("Docker version 28", version).unwrap_err().contains("2.24"));
        }
        assert!(check_programs("podman version 5", "5.0.0").unwrap_err().contains("Podman"));
        let snap =
            json!({ "Name": "web1", "DockerRootDir": "/var/snap/docker/common/var-lib-docker" });
        assert_eq!(check_engine(&Value::Null, &snap, "web1"), Err(SNAP));
        for (component, option, host, expected) in [
            ("Engine", "name=seccomp,profile=builtin", "web1", "supported engine"),
            ("Podman Engine", "", "web1", "Podman"),
            ("Engine", "name=rootless", "web1", "rootless"),
            ("Engine", "name=userns", "web1", "remaps users"),
            ("Engine", "", "docker-desktop", "another machine"),
        ] {
            let (version, information) = (
                json!({ "Components": [{ "Name": component }] }),
                json!({ "SecurityOptions": [option], "Name": host }),
            );
            assert!(
                check_engine(&version, &information, "web1")
                    .err()
                    .unwrap_or("supported engine")
                    .contains(expected)
            );
        }
    }
}
