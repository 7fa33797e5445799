//! Keeps a client for each node, and follows rotations of the password and the certificates.

use std::{
    collections::HashMap,
    fs,
    io::Read as _,
    process::{Command, Stdio},
    sync::Mutex,
    time::Duration,
};

use bytes::Bytes;
use rq_client::{Client, Credentials, Effect, Host, Options, Release, Request, Response};
use rq_sync::lock;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::Instant,
};

use crate::{Error, ErrorKind, PasswordSource};

/// The password is read at most this often.
const REREAD_INTERVAL: Duration = Duration::from_millis(500);

/// The connections of one runtime to the nodes.
pub struct Connections {
    options: Options,
    password_source: Option<PasswordSource>,
    nodes: Mutex<HashMap<Host, NodeState>>,
    passwords: tokio::sync::Mutex<Passwords>,
}

#[derive(Clone, Default)]
struct NodeState {
    /// `None` after a failure. A new client reads the certificates again.
    client: Option<Client>,
    /// The password to try first. During a rotation, the nodes differ in that.
    password: Option<String>,
}

struct Passwords {
    /// The current password, and the one before it.
    recent: Vec<String>,
    reading: Option<JoinHandle<Option<String>>>,
    next_read: Instant,
}

impl Connections {
    /// Validates the options, without connecting.
    pub fn new(options: Options, password_source: Option<PasswordSource>) -> Result<Self, Error> {
        Client::new(options.clone())?;
        let recent = options.credentials.iter().map(|it| it.password.clone()).collect();
        let passwords = Passwords { recent, reading: None, next_read: Instant::now() }.into();
        Ok(Self { options, password_source, nodes: Mutex::default(), passwords })
    }

    /// The hosts that the operator has named; at least one.
    pub fn configured_hosts(&self) -> &[Host] {
        &self.options.hosts
    }

    /// Whether only a restart of this process can obtain a new password.
    pub fn has_fixed_password(&self) -> bool {
        self.password_source.is_none()
    }

    /// The client with which a node last responded, and its password.
    pub fn working_client(&self, host: &Host) -> Option<(Client, Option<String>)> {
        let NodeState { client, password } = lock(&self.nodes).get(host).cloned()?;
        Some((client?, password))
    }

    /// Makes the next request to a node use a new connection.
    pub fn reset(&self, host: &Host) {
        lock(&self.nodes).entry(host.clone()).or_default().client = None;
    }

    /// Sends a request that may be repeated. If the password is rejected, reads it again and repeats the request.
    pub async fn post(
        &self,
        host: &Host,
        path: &str,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Response, Error> {
        let mut node = lock(&self.nodes).get(host).cloned().unwrap_or_default();
        node.password = node.password.or_else(|| Some(self.options.credentials.clone()?.password));
        let mut rejected = Vec::new();
        loop {
            let result =
                self.send(host, node.clone(), repeatable(path, body.clone(), timeout)).await;
            match (result.as_ref().err().map(|error| error.kind), &self.password_source) {
                (Some(ErrorKind::Unauthorized), _) => {}
                // A node hashes every wrong password, so a busy node may never get to reject an outdated one.
                (Some(_), Some(PasswordSource::File(_))) => {
                    self.choose_password(host, &rejected, timeout).await;
                    return result;
                }
                _ => return result,
            }
            rejected.extend(node.password);
            let password = self.choose_password(host, &rejected, timeout).await;
            if password.is_none() || rejected.len() > 2 {
                return result;
            }
            node = NodeState { client: None, password };
        }
    }

    async fn send(
        &self,
        host: &Host,
        NodeState { client, password }: NodeState,
        request: Request,
    ) -> Result<Response, Error> {
        let connect = || {
            let credentials = self.options.credentials.clone().zip(password.clone());
            let credentials = credentials.map(|(it, password)| Credentials { password, ..it });
            Client::new(Options { credentials, ..self.options.clone() })?.for_member(host.clone())
        };
        let client = client.map_or_else(connect, Ok)?;
        let response = Box::pin(client.send(request)).await.inspect_err(|_| self.reset(host))?;

        // A newer node decides itself whether it serves this host, but an older one cannot.
        let older = response.release().filter(|release| *release < Release::PREVIOUS);
        if let Some(message) = older.and_then(|release| release.node_mismatch(&host.to_string())) {
            return Err(Error::new(ErrorKind::Incompatible, message));
        }

        let response = response.accept().await.map_err(Error::from);
        if response.as_ref().is_err_and(|error| error.kind == ErrorKind::Unauthorized) {
            self.reset(host);
        } else {
            lock(&self.nodes).insert(host.clone(), NodeState { client: Some(client), password });
        }
        response
    }

    /// Makes all further requests to a node use the newest password that it has not rejected.
    async fn choose_password(
        &self,
        host: &Host,
        rejected: &[String],
        timeout: Duration,
    ) -> Option<String> {
        let recent = tokio::time::timeout(timeout, self.recent_passwords()).await.ok()?;
        let password = Some(recent.into_iter().find(|it| !rejected.contains(it))?);
        let mut nodes = lock(&self.nodes);
        let node = nodes.entry(host.clone()).or_default();
        if node.password != password {
            *node = NodeState { client: None, password: password.clone() };
        }
        password
    }

    async fn recent_passwords(&self) -> Vec<String> {
        let Some(source) = self.password_source.clone() else { return Vec::new() };
        let mut passwords = self.passwords.lock().await;
        if passwords.next_read <= Instant::now() {
            // A read that hangs is never started twice.
            let read = passwords
                .reading
                .get_or_insert_with(|| spawn_blocking(move || source.read()))
                .await;
            (passwords.reading, passwords.next_read) = (None, Instant::now() + REREAD_INTERVAL);
            if let Ok(Some(password)) = read {
                passwords.recent.insert(0, password);
                passwords.recent.dedup();
                passwords.recent.truncate(2);
            }
        }
        passwords.recent.clone()
    }
}

impl PasswordSource {
    fn read(&self) -> Option<String> {
        let mut bytes = Vec::new();
        match self {
            Self::File(path) => bytes = fs::read(path).ok()?,
            Self::Command(script) => {
                let mut command = Command::new("sh");
                command.args(["-c", script]).stdin(Stdio::null()).stdout(Stdio::piped());
                let mut child = command.spawn().ok()?;
                let read = child.stdout.take()?.read_to_end(&mut bytes);
                // A supervisor collects all its children, so the exit code may be gone.
                drop(child.wait());
                read.ok()?;
            }
        }
        rq_text::decode(&bytes).ok()?.lines().next().map(str::to_owned)
    }
}

/// A request that the client may send more than once.
pub fn repeatable(path: &str, body: Bytes, timeout: Duration) -> Request {
    Request { effect: Effect::Read, patience: Some(timeout), ..Request::post(path, body.into()) }
}
