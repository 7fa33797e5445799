//! Runs the system's `ssh` for SFTP, so that the user's configuration, agent and known hosts apply.
//!
//! A process has at most one connection to each server for each kind of [`Traffic`]. `ssh` never
//! prompts, and never accepts an unknown host key.

use std::{
    collections::BTreeMap,
    process::Stdio,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use object_store::{Error, Result};
use openssh_sftp_client::{Sftp, SftpOptions};
use rq_sync::lock;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, ChildStderr, Command},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::{
    file_server::{Address, Transfer, failure},
    settings::{StoreSettings, given},
};
use crate::blocking::RUNTIME;

/// The options that override the user's configuration.
const OPTIONS: [&str; 11] = [
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    "ConnectTimeout=20",
    "ServerAliveInterval=15",
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "ForwardX11=no",
    "PermitLocalCommand=no",
    "RemoteCommand=none",
    "RequestTTY=no",
    "ControlMaster=no",
];
/// The time limit for connecting, authenticating and starting SFTP.
const START_TIMEOUT: Duration = Duration::from_secs(40);
/// How long a failure to connect also applies to other requests. Servers ban clients that try often.
const FAILURE_LIFETIME: Duration = Duration::from_millis(900);
/// How many of the last lines of `ssh` an error shows.
const MESSAGE_LINES: usize = 3;
/// How many files may be open for each kind of [`Transfer`]; some servers allow 20 in all. The limits
/// are separate, so that long transfers hold up neither the head of an archive nor its owner's polls.
const OPEN_FILES_MAX: [usize; 4] = [8, 6, 4, 2];

/// The arguments of `ssh`, and the use of the connection.
type ClientKey = (Vec<String>, Traffic);

static CLIENTS: Mutex<BTreeMap<ClientKey, Arc<SshClient>>> = Mutex::new(BTreeMap::new());

/// What a connection is used for. A request waits behind all data that is in flight on its
/// connection, and the owner of an archive must answer a challenge within seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Traffic {
    Requests,
    LargeFiles,
}

/// Checks that the keys and configuration files of all SFTP stores that this process has opened can be read. Opening a
/// store does not read them.
///
/// # Errors
/// A message that names each unreadable file.
pub fn check_ssh_files() -> Result<(), String> {
    let mut problems = Vec::new();
    for (arguments, _) in lock(&CLIENTS).keys().filter(|(_, it)| *it == Traffic::Requests) {
        for pair in arguments.windows(2).filter(|pair| pair[0] == "-F" || pair[0] == "-i") {
            let path = &pair[1];
            let is_interpreted_by_ssh = path == "none" || path.contains(['~', '%', '$']);
            if !is_interpreted_by_ssh && let Err(error) = std::fs::File::open(path) {
                problems.push(format!("the SSH file {path} cannot be read: {error}"));
            }
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
}

/// Connects to one server on demand.
#[derive(Debug)]
pub(super) struct SshClient {
    arguments: Vec<String>,
    state: tokio::sync::Mutex<ConnectionState>,
    open_files: [Arc<Semaphore>; 4],
}

#[derive(Debug, Default)]
enum ConnectionState {
    #[default]
    Closed,
    Open(Box<Child>, Arc<Sftp>),
    Failed(Instant, String),
}

impl SshClient {
    /// The client of this process for a server.
    pub(super) fn shared(
        address: &Address,
        settings: &StoreSettings,
        traffic: Traffic,
    ) -> Arc<Self> {
        let port = address.port.map(|port| port.to_string());
        let flags = [
            ("-F", given(&settings.ssh_config)),
            ("-i", given(&settings.key_path)),
            ("-l", address.user.as_deref()),
            ("-p", port.as_deref()),
        ];
        let flags = flags.into_iter().filter_map(|(flag, value)| Some([flag, value?])).flatten();
        let host = address.host.trim_matches(['[', ']']);
        let arguments = flags.chain(["-s", "--", host, "sftp"]).map(str::to_owned).collect();
        let new = |(arguments, _): &ClientKey| {
            let open_files = OPEN_FILES_MAX.map(|limit| Arc::new(Semaphore::new(limit)));
            Arc::new(Self { arguments: arguments.clone(), state: Default::default(), open_files })
        };
        Arc::clone(lock(&CLIENTS).entry((arguments, traffic)).or_insert_with_key(new))
    }

    /// The current session, or a new one if the connection has ended.
    pub(super) async fn session(&self) -> Result<Arc<Sftp>> {
        let mut state = self.state.lock().await;
        loop {
            match &mut *state {
                ConnectionState::Open(child, session) => {
                    if matches!(child.try_wait(), Ok(None)) {
                        return Ok(Arc::clone(session));
                    }
                }
                ConnectionState::Failed(time, message) if time.elapsed() < FAILURE_LIFETIME => {
                    return Err(explain(message));
                }
                ConnectionState::Failed(..) | ConnectionState::Closed => {}
            }
            // The connection must outlive the runtime of the caller.
            match RUNTIME.spawn(connect(self.arguments.clone())).await? {
                Ok((child, session)) => {
                    *state = ConnectionState::Open(Box::new(child), Arc::clone(&session));
                    return Ok(session);
                }
                Err(message) => *state = ConnectionState::Failed(Instant::now(), message),
            }
        }
    }

    /// Waits until another file may be opened.
    pub(super) async fn admit(&self, transfer: Transfer) -> OwnedSemaphorePermit {
        let semaphore = Arc::clone(&self.open_files[transfer as usize]);
        semaphore.acquire_owned().await.expect("the semaphore is never closed")
    }

    /// Ends the current session, which fails all its requests.
    pub(super) async fn close(&self) {
        let mut state = self.state.lock().await;
        if matches!(&*state, ConnectionState::Open(..)) {
            *state = ConnectionState::Closed;
        }
    }

    /// Ends a session that has failed, unless it was replaced already.
    pub(super) async fn disconnect(&self, failed: &Arc<Sftp>) {
        let mut state = self.state.lock().await;
        if matches!(&*state, ConnectionState::Open(_, session) if Arc::ptr_eq(session, failed)) {
            *state = ConnectionState::Closed;
        }
    }
}

async fn connect(arguments: Vec<String>) -> Result<(Child, Arc<Sftp>), String> {
    let mut child = Command::new("ssh")
        .args(OPTIONS.iter().flat_map(|option| ["-o", option]))
        .args(arguments)
        // The options do not reach the `ssh` for a jump host, whose prompts fail this way.
        .envs([("SSH_ASKPASS_REQUIRE", "force"), ("SSH_ASKPASS", "false")])
        // The connection is still needed after Ctrl-C, for the last uploads.
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| format!("ssh cannot be started: {error}; install the OpenSSH client"))?;
    let (Some(input), Some(output), Some(errors)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        unreachable!("the streams are piped")
    };
    let messages = tokio::spawn(last_lines(errors));
    let cause = match timeout(START_TIMEOUT, Sftp::new(input, output, SftpOptions::new())).await {
        Ok(Ok(session)) => return Ok((child, Arc::new(session))),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no response within {} s", START_TIMEOUT.as_secs()),
    };
    match timeout(Duration::from_secs(2), messages).await {
        Ok(Ok(messages)) if !messages.is_empty() => Err(messages),
        _ => Err(format!("the server did not start SFTP: {cause}")),
    }
}

async fn last_lines(errors: ChildStderr) -> String {
    let (mut lines, mut last) = (BufReader::new(errors).split(b'\n'), Vec::new());
    while let Ok(Some(line)) = lines.next_segment().await {
        last.push(String::from_utf8_lossy(&line).trim().to_owned());
        last.drain(..last.len().saturating_sub(MESSAGE_LINES));
    }
    last.join(" ")
}

fn explain(message: &str) -> Error {
    if message.contains("Host key verification failed") {
        failure(format!(
            "{message} Connect once with ssh as this user, and check the server's fingerprint"
        ))
    } else if message.contains("No user exists for uid") {
        failure(format!("{message}; ssh needs an entry for this user in /etc/passwd"))
    } else if message.contains("Permission denied (") {
        let advice = "Use a key in the agent, in ~/.ssh/config or in the setting key-path; passwords are not supported";
        Error::Unauthenticated {
            path: "/".to_owned(),
            source: format!("{message} {advice}").into(),
        }
    } else {
        failure(message)
    }
}

#[cfg(test)]
impl SshClient {
    /// A client whose server completes the handshake, and then never responds.
    pub(super) async fn stalled() -> Arc<Self> {
        const VERSION_PACKET: &[u8] = &[0, 0, 0, 5, 2, 0, 0, 0, 3];
        use tokio::io::AsyncReadExt as _;

        let mut command = Command::new("sleep");
        let mut child =
            command.arg("600").stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let responses = VERSION_PACKET.chain(child.stdout.take().unwrap());
        let session = Sftp::new(tokio::io::sink(), responses, SftpOptions::new()).await.unwrap();
        let client = Self::shared(
            &Address::parse("127.0.0.1:1").unwrap(),
            &StoreSettings::default(),
            Traffic::Requests,
        );
        *client.state.lock().await = ConnectionState::Open(Box::new(child), Arc::new(session));
        client
    }

    pub(super) async fn is_connected(&self) -> bool {
        matches!(*self.state.lock().await, ConnectionState::Open(..))
    }
}
