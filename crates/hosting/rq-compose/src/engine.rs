//! Calls the Docker engine on its Unix socket. Unlike the `docker` program, a call is cheap and has a timeout.
//!
//! With HTTP/1.0, a response is not chunked, and ends with its connection. Paths have no API version, because no version
//! is accepted by all supported engines.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    time::Duration,
};

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rq_terminal::failure::{Exit, Failure};
use serde_json::{Value, json};

use crate::{
    activation,
    model::{items, text},
};

/// An engine that takes longer counts as hung.
const TIMEOUT: Duration = Duration::from_secs(20);
const LABEL_PREFIX: &str = "com.docker.compose.";

/// The path of the engine's socket.
#[derive(Clone, Debug)]
pub(crate) struct Engine(pub(crate) PathBuf);

/// A container, as the engine lists or inspects it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Container(pub(crate) Value);

pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

impl Engine {
    /// Sends a request, and returns the response; `None` if the object does not exist.
    pub(crate) fn call(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Option<Value>, Failure> {
        let (status, mut reader) =
            self.send(method, path, body).map_err(|error| self.unreachable(&error))?;
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).map_err(|error| self.unreachable(&error))?;
        let response: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        match status {
            404 => Ok(None),
            ..400 => Ok(Some(response)),
            _ => Err(Failure::new(
                Exit::Failed,
                format!("Docker reports: {}", text(&response["message"])),
            )),
        }
    }

    fn send(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> io::Result<(u16, BufReader<UnixStream>)> {
        if activation::would_restart_engine(&self.0) {
            return Err(io::Error::other("docker.service is stopped"));
        }
        let (mut socket, body) =
            (UnixStream::connect(&self.0)?, body.map(Value::to_string).unwrap_or_default());
        socket.set_read_timeout(Some(TIMEOUT))?;
        let headers = format!(
            "Host: docker\r\nContent-Type: application/json\r\nContent-Length: {}",
            body.len()
        );
        socket
            .write_all(format!("{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes())?;
        let (mut reader, mut head) = (BufReader::new(socket), String::new());
        while reader.read_line(&mut head)? > "\r\n".len() {}
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        Ok((status.ok_or(io::ErrorKind::UnexpectedEof)?, reader))
    }

    fn unreachable(&self, error: &io::Error) -> Failure {
        let cause = if error.kind() == io::ErrorKind::WouldBlock {
            "timeout".to_owned()
        } else {
            error.to_string()
        };
        Failure::new(
            Exit::NotReady,
            format!(
                "Docker does not respond at {} ({cause}); start or restart Docker",
                self.0.display()
            ),
        )
    }

    pub(crate) fn get(&self, path: &str) -> Result<Option<Value>, Failure> {
        self.call("GET", path, None)
    }

    pub(crate) fn image(&self, reference: &str) -> Result<Option<Value>, Failure> {
        self.get(&format!("/images/{}/json", encode(reference)))
    }

    pub(crate) fn volume(&self, name: &str) -> Result<Option<Value>, Failure> {
        self.get(&format!("/volumes/{}", encode(name)))
    }

    pub(crate) fn network(&self, name: &str) -> Result<Option<Value>, Failure> {
        // The engine would also accept the beginning of an ID.
        Ok(self
            .get(&format!("/networks/{}", encode(name)))?
            .filter(|network| network["Name"] == name || network["Id"] == name))
    }

    /// Lists the containers in all states, the newest first.
    pub(crate) fn containers(&self) -> Result<Vec<Container>, Failure> {
        Ok(items(&self.get("/containers/json?all=1")?.unwrap_or_default())
            .cloned()
            .map(Container)
            .collect())
    }

    /// Inspects the matching containers, the newest first.
    pub(crate) fn inspect_where(
        &self,
        matches: impl Fn(&Container) -> bool,
    ) -> Result<Vec<Container>, Failure> {
        let mut inspected = Vec::new();
        for listed in self.containers()?.into_iter().filter(matches) {
            inspected
                .extend(self.get(&format!("/containers/{}/json", listed.id()))?.map(Container));
        }
        Ok(inspected)
    }

    /// Starts or stops a container.
    pub(crate) fn control(&self, id: &str, action: &str) -> Result<(), Failure> {
        self.call("POST", &format!("/containers/{id}/{action}"), None).map(drop)
    }

    pub(crate) fn set_restart_policy(&self, id: &str, policy: &Value) -> Result<(), Failure> {
        self.call(
            "POST",
            &format!("/containers/{id}/update"),
            Some(&json!({ "RestartPolicy": policy })),
        )
        .map(drop)
    }

    /// Kills and removes a container. Its volumes stay, even the anonymous ones.
    pub(crate) fn remove(&self, id: &str) -> Result<(), Failure> {
        self.call("DELETE", &format!("/containers/{id}?force=1"), None).map(drop)
    }

    /// Subscribes to these events of containers. The iterator ends when the engine does.
    pub(crate) fn events(
        &self,
        actions: &[&str],
    ) -> Result<impl Iterator<Item = Value> + use<>, Failure> {
        let filters = encode(&json!({ "type": ["container"], "event": actions }).to_string());
        let subscribe = || {
            let (_, reader) = self.send("GET", &format!("/events?filters={filters}"), None)?;
            reader.get_ref().set_read_timeout(None).map(|()| reader)
        };
        let reader = subscribe().map_err(|error| self.unreachable(&error))?;
        Ok(serde_json::Deserializer::from_reader(reader).into_iter().map_while(Result::ok))
    }
}

impl Container {
    pub(crate) fn id(&self) -> &str {
        text(&self.0["Id"])
    }

    pub(crate) fn name(&self) -> &str {
        text(self.0.get("Name").unwrap_or(&self.0["Names"][0])).trim_start_matches('/')
    }

    /// `created`, `running`, `paused`, `restarting`, `exited`, `removing` or `dead`.
    pub(crate) fn status(&self) -> &str {
        text(self.0["State"].get("Status").unwrap_or(&self.0["State"]))
    }

    pub(crate) fn is_running(&self) -> bool {
        ["running", "paused", "restarting"].contains(&self.status())
    }

    pub(crate) fn labels(&self) -> &Value {
        &self.0.get("Config").unwrap_or(&self.0)["Labels"]
    }

    /// One of Compose's labels; empty if the container lacks it.
    pub(crate) fn label(&self, name: &str) -> &str {
        text(&self.labels()[format!("{LABEL_PREFIX}{name}")])
    }

    pub(crate) fn service(&self) -> &str {
        self.label("service")
    }

    /// Whether this is a service's own container, rather than one of `docker compose run` or of a hook.
    pub(crate) fn is_regular(&self) -> bool {
        self.label("oneoff") == "False"
    }

    /// Whether Compose has created this container from the folder with this canonical path.
    pub(crate) fn is_from(&self, directory: &Path) -> bool {
        let own = Path::new(self.label("project.working_dir"));
        own == directory || own.canonicalize().is_ok_and(|resolved| resolved == directory)
    }

    pub(crate) fn mounts(&self) -> impl Iterator<Item = &Value> {
        items(&self.0["Mounts"])
    }

    pub(crate) fn mount_at(&self, target: &Path) -> Option<&Value> {
        // Compose 1 has accepted targets without the leading slash.
        let absolute = Path::new("/").join(target);
        self.mounts().find(|mount| Path::new("/").join(text(&mount["Destination"])) == absolute)
    }

    pub(crate) fn restart_policy(&self) -> &Value {
        &self.0["HostConfig"]["RestartPolicy"]
    }
}
