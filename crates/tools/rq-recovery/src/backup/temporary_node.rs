//! Runs a temporary local node.
//!
//! A shell supervises the node. However this process exits, the shell's standard input closes, and the shell then stops
//! the node and removes its files. If the shell is killed too, the next run removes them.

use std::{
    env, fs,
    io::{self, BufRead as _, BufReader},
    net::TcpListener,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use rq_api::params::Params;
use rq_client::{Client, Credentials, Host, Options, TimeLimits, TlsOptions};
use rq_terminal::failure::{Exit, Failure};
use serde_json::json;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

use super::leftovers::ScratchDirectory;

/// The supervisor script: starts the node, waits for end of input, and stops the node. The first argument is the
/// directory to remove.
const SUPERVISOR: &str = r#"folder=$1; shift; "$@" </dev/null & exec >/dev/null 2>&1; read -r _; kill -KILL $!; wait; rm -rf -- "$folder""#;

/// The name of the node's data directory within its scratch directory.
const DATA_DIRECTORY: &str = "data";

/// How long the node may take to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// How often to check whether it is ready.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How many log lines to show if it fails to start.
const LINES_SHOWN: usize = 5;

/// A running temporary node. On drop it is stopped, and its files are removed.
pub struct TemporaryNode {
    supervisor: Child,
    /// The node's log lines. The channel closes when the node exits.
    log: mpsc::UnboundedReceiver<String>,
    /// A client for the node.
    pub client: Client,
    /// The node's HTTP address.
    pub address: String,
    /// The credentials of the node's only user.
    pub credentials: Credentials,
    directory: ScratchDirectory,
}

/// The properties of a cluster's machines that affect the results of SQL.
#[derive(Default)]
pub struct ClusterConditions {
    /// The memory of the smallest voter, which limits writes and undos.
    pub memory_bytes: Option<u64>,
    /// The recorded time zone, as `/status` shows it.
    pub zone: Option<String>,
}

impl TemporaryNode {
    /// Starts a node with an empty database, and waits until it is ready.
    ///
    /// # Errors
    /// `rqd` cannot be run, or exits immediately.
    pub(crate) async fn start(rqd: &Path, flags: &[&str]) -> Result<Self, Failure> {
        Self::start_with(rqd, None, flags, &ClusterConditions::default()).await
    }

    /// Like [`Self::start`], with the conditions of a real cluster instead of those of this machine.
    #[crate::boxed(?Send)]
    pub async fn start_like(
        rqd: &Path,
        flags: &[&str],
        conditions: &ClusterConditions,
    ) -> Result<Self, Failure> {
        Self::start_with(rqd, None, flags, conditions).await
    }

    /// Starts a node with additional flags whose only user is `reader`, who may read at `address`.
    pub(crate) async fn start_for_readers(
        rqd: &Path,
        address: &str,
        reader: Credentials,
        flags: &[&str],
    ) -> Result<Self, Failure> {
        Self::start_with(
            rqd,
            Some((address, reader)),
            &[flags, &["-log-level", "warn"]].concat(),
            &ClusterConditions::default(),
        )
        .await
    }

    async fn start_with(
        rqd: &Path,
        public: Option<(&str, Credentials)>,
        flags: &[&str],
        conditions: &ClusterConditions,
    ) -> Result<Self, Failure> {
        let failed = |error: io::Error| {
            Failure::new(Exit::Failed, format!("cannot start a temporary node: {error}"))
        };
        let folder = ScratchDirectory::create().map_err(failed)?;
        let [http, raft] = free_addresses().map_err(failed)?;
        let (http, credentials, permissions) = if let Some((address, reader)) = public {
            (address.to_owned(), reader, json!(["query", "status", "ready", "ui"]))
        } else {
            (
                http,
                Credentials { user: "drill".to_owned(), password: random_word()? },
                json!(["all"]),
            )
        };
        let (users, secret) = (folder.path().join("users.json"), folder.path().join("secret"));
        let Credentials { user, password } = &credentials;
        let all = json!([
            { "username": user, "password": password, "perms": permissions },
            { "username": "*", "perms": ["ready"] },
        ]);
        fs::write(&users, all.to_string()).map_err(failed)?;
        fs::write(&secret, random_word()?).map_err(failed)?;
        for file in [&users, &secret] {
            fs::set_permissions(file, fs::Permissions::from_mode(0o600)).map_err(failed)?;
        }
        let hosts = vec![http.parse::<Host>()?];
        let (tls, limits) = (TlsOptions::default(), TimeLimits::default());
        let client =
            Client::new(Options { hosts, credentials: Some(credentials.clone()), tls, limits })?;
        let mut command = Command::new("sh");
        command.args(["-c", SUPERVISOR, "sh"]).arg(folder.path()).arg(rqd);
        command.args(["-http-addr", &http, "-raft-addr", &raft]).args(flags);
        command.arg("-auth").arg(users).arg("-cluster-secret-file").arg(secret);
        command.arg(folder.path().join(DATA_DIRECTORY));
        // With this variable, the secret would not keep other local users out.
        command.env_remove("RQ_ALLOW_OPEN_RAFT");
        // The node need not listen for an existing cluster before it starts its own.
        command.env("RQ_TEMPORARY_NODE", "1");
        if let Some(bytes) = conditions.memory_bytes {
            command.env("RQ_LEADER_MEMORY_BYTES", bytes.to_string());
        }
        if let Some(zone) = &conditions.zone {
            command.env("RQ_LEADER_ZONE", zone);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        // Use a new process group, so that Ctrl-C reaches only this process, which then stops the node.
        let mut supervisor = command.process_group(0).spawn().map_err(failed)?;
        let stderr = BufReader::new(supervisor.stderr.take().expect("the stream is piped"));
        let (lines, log) = mpsc::unbounded_channel();
        thread::spawn(move || {
            stderr.lines().map_while(Result::ok).try_for_each(|line| lines.send(line))
        });
        let mut node =
            Self { supervisor, log, client, address: http, credentials, directory: folder };
        node.wait_ready(rqd).await?;
        Ok(node)
    }

    /// The path of the node's database, which is in WAL mode.
    pub fn database_path(&self) -> PathBuf {
        self.directory.path().join(DATA_DIRECTORY).join("db.sqlite")
    }

    /// Waits for the next line of the node's log; `None` once the node has exited.
    #[crate::boxed(?Send)]
    pub async fn next_log_line(&mut self) -> Option<String> {
        self.log.recv().await
    }

    /// Prints the node's log until the node exits.
    pub(crate) async fn relay_log(&mut self, rqd: &Path) -> Failure {
        while let Some(line) = self.log.recv().await {
            rq_terminal::terminal::say(&line);
        }
        Failure::new(Exit::Failed, format!("{} has exited", rqd.display()))
    }

    async fn wait_ready(&mut self, rqd: &Path) -> Result<(), Failure> {
        let until = Instant::now() + START_TIMEOUT;
        loop {
            let response = self.client.ready(&Params::default()).await;
            if response.is_ok_and(|response| response.is_ready) {
                return Ok(());
            }
            let name = rqd.display();
            if self.log.is_closed() {
                let lines: Vec<_> = std::iter::from_fn(|| self.log.try_recv().ok()).collect();
                let last = lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n");
                return Err(Failure::new(
                    Exit::Failed,
                    format!("{name} exited immediately:\n{last}"),
                ));
            }
            if Instant::now() > until {
                let message = format!("{name} is not ready after {} s", START_TIMEOUT.as_secs());
                return Err(Failure::new(Exit::Failed, message));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Drop for TemporaryNode {
    fn drop(&mut self) {
        drop(self.supervisor.stdin.take());
        // Ignore errors: nothing more can be cleaned up.
        drop(self.supervisor.wait());
    }
}

/// Finds `rqd`: at the given path, else next to this program, else in `PATH`.
///
/// # Errors
/// `rqd` cannot be found.
pub fn find_rqd(named: Option<&Path>) -> Result<PathBuf, Failure> {
    if let Some(named) = named {
        if named.is_file() {
            // Add `./`, or the supervisor would search `PATH` for a bare name.
            return Ok(Path::new(".").join(named));
        }
        let message = format!("{} does not exist", named.display());
        return Err(Failure::new(Exit::NotFound, message));
    }
    find_program("rqd").ok_or_else(|| {
        let message = "rqd is neither next to this program nor in PATH; set its path with --rqd";
        Failure::new(Exit::NotFound, message)
    })
}

/// Finds a program of rq next to this one, or else in `PATH`.
pub fn find_program(name: &str) -> Option<PathBuf> {
    let own = env::current_exe().ok().and_then(|program| Some(program.parent()?.to_owned()));
    let path = env::var_os("PATH").unwrap_or_default();
    let folders = own.into_iter().chain(env::split_paths(&path));
    folders.map(|folder| folder.join(name)).find(|program| program.is_file())
}

/// Returns two loopback addresses whose ports are currently free.
fn free_addresses() -> io::Result<[String; 2]> {
    let [first, second] = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
    Ok([first.local_addr()?.to_string(), second.local_addr()?.to_string()])
}

/// Returns 32 unpredictable characters.
pub(crate) fn random_word() -> Result<String, Failure> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled
        .map_err(|_| Failure::new(Exit::Failed, "the system's random number generator failed"))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}
