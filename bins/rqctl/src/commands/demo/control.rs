//! The socket through which `demo kill` and `demo start` reach a running demo.
//!
//! It is named after the HTTP port of node 1, so the usual connection settings select the demo. Only the user who started
//! the demo can reach it. A request is a JSON array of the command and the node ID; the response is an array of the exit
//! code and the message.

use std::{
    env,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use rq_command::Context;
use rq_terminal::failure::{Exit, Failure};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{UnixListener, UnixStream},
    time::timeout,
};

use super::cluster::DemoCluster;
use crate::{cli::DemoCommand, setup::files};

/// How long a client may take to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum size of a request or response.
const MESSAGE_BYTES_MAX: u64 = 64 * 1024;

/// The path of the socket of the demo whose first node has this port. Creates its directory.
pub(super) fn socket_path(port: u16) -> Result<PathBuf, Failure> {
    let user = rustix::process::geteuid().as_raw();
    let directory = env::temp_dir().join(format!("rqctl-{user}"));
    let created = DirBuilder::new().recursive(true).mode(0o700).create(&directory);
    let found = created.and_then(|()| directory.symlink_metadata());
    let found = found.map_err(|error| files::failed("create", &directory, &error))?;
    if !found.is_dir() || found.uid() != user || found.mode() & 0o077 != 0 {
        let message = format!(
            "{} is not a private directory of this user: remove it, or set TMPDIR",
            directory.display()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    Ok(directory.join(format!("demo-{port}")))
}

/// Listens on a socket. A previous one is stale, because its port was free.
pub(super) fn listen(path: &Path) -> Result<UnixListener, Failure> {
    drop(fs::remove_file(path));
    UnixListener::bind(path).map_err(|error| files::failed("listen on", path, &error))
}

/// Executes the request of one client.
///
/// # Errors
/// The client has gone, or is not `rqctl`.
pub(super) async fn serve(mut stream: UnixStream, cluster: &mut DemoCluster) -> io::Result<()> {
    let request = timeout(REQUEST_TIMEOUT, receive(&mut stream)).await??;
    let (command, node): (String, Option<String>) = serde_json::from_slice(&request)?;
    let result = match (command.as_str(), node.as_deref()) {
        ("kill", Some(node)) => cluster.kill(node),
        ("start", node) => cluster.start(node).await,
        _ => Err(Failure::new(Exit::Failed, "the demo runs another version of rqctl")),
    };
    let response = match result {
        Ok(message) => json!([0, message]),
        Err(Failure { exit, message }) => json!([exit as u8, message]),
    };
    stream.write_all(response.to_string().as_bytes()).await
}

/// `demo kill` and `demo start`.
pub(super) async fn send(context: &Context, command: &DemoCommand) -> Result<(), Failure> {
    let mut stream = connect(context).await?;
    let (verb, node) = match command {
        DemoCommand::Kill { node } if node == "leader" => {
            // Reconnect afterwards: finding the leader can take longer than the demo waits for a request.
            drop(stream);
            let leader = context.client()?.leader().await?.id;
            stream = connect(context).await?;
            ("kill", Some(leader))
        }
        DemoCommand::Kill { node } => ("kill", Some(node.clone())),
        DemoCommand::Start { node } => ("start", node.clone()),
    };
    let target = node.as_ref().map_or("the stopped nodes".to_owned(), |id| format!("node {id}"));
    if !context.agree(&format!("This {verb}s {target} of the demo"), None, &[])? {
        return Ok(());
    }
    let exchange = async {
        stream.write_all(json!([verb, node]).to_string().as_bytes()).await?;
        stream.shutdown().await?;
        Ok::<(u8, String), io::Error>(serde_json::from_slice(&receive(&mut stream).await?)?)
    };
    match exchange.await {
        Ok((0, message)) => {
            let data = json!({ "node": node, "message": message });
            context.done(&message, node.as_deref().unwrap_or_default(), data)
        }
        Ok((code, message)) if code == Exit::NotFound as u8 => {
            Err(Failure::new(Exit::NotFound, message))
        }
        Ok((_, message)) => Err(Failure::new(Exit::Failed, message)),
        Err(error) => Err(Failure::new(Exit::Failed, format!("the demo did not respond: {error}"))),
    }
}

/// Connects to the demo whose first node is one of the configured hosts.
async fn connect(context: &Context) -> Result<UnixStream, Failure> {
    let settings = context.settings()?;
    for host in settings.addresses()?.0.iter().map(ToString::to_string) {
        let local = ["http://localhost:", "http://127.0.0.1:"];
        let port = local.iter().find_map(|prefix| host.strip_prefix(prefix)?.parse().ok());
        if let Some(port) = port
            && let Ok(stream) = UnixStream::connect(socket_path(port)?).await
        {
            return Ok(stream);
        }
    }
    let message = format!(
        "no demo is running at {}: start one with rqctl demo, or give the address of its node 1 with --host",
        rq_text::without_credentials(settings.first_host())
    );
    Err(Failure::new(Exit::NotFound, message))
}

async fn receive(stream: &mut UnixStream) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    stream.take(MESSAGE_BYTES_MAX).read_to_end(&mut bytes).await?;
    Ok(bytes)
}
