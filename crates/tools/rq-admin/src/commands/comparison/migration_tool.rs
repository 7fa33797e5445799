//! Runs a migration tool or the shell on a temporary node, in an environment that does not lead to the real cluster.

use std::{
    env, io,
    process::{Child, Command},
    time::Duration,
};

use rq_terminal::{
    failure::{Exit, Failure},
    report::Format,
};

use crate::{
    Context,
    backup::{integrity::scratch, temporary_node::TemporaryNode},
};

/// The prefixes of the variables in which libraries conventionally look for their database.
const DATABASE_VARIABLES: [&str; 5] =
    ["DATABASE_URL", "DATABASE_AUTH_TOKEN", "LIBSQL_", "RQLITE_", "TURSO_"];

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Kills the tool if the rehearsal is interrupted.
struct RunningTool(Child);

impl Drop for RunningTool {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// Runs a command line until it exits. `addresses` are those of the real cluster, as `HOST:PORT`.
pub(super) async fn run(
    context: &Context,
    words: &[String],
    node: &TemporaryNode,
    addresses: &[String],
) -> Result<(), Failure> {
    let (user, password) = (&node.credentials.user, &node.credentials.password);
    let (host, token) = (&node.address, format!("{user}:{password}"));
    let url = format!("http://{token}@{host}");
    let program = &words[0];
    let mut command = Command::new(program);
    command.args(words[1..].iter().map(|word| {
        word.replace("{url}", &url).replace("{host}", host).replace("{token}", &token)
    }));
    hide_cluster(context, &mut command, addresses);
    // Profiles and saved passwords are in these directories.
    let configuration = scratch()?;
    command.envs(["XDG_CONFIG_HOME", "XDG_CONFIG_DIRS"].map(|name| (name, configuration.path())));
    command.envs([
        ("RQ_HOST", &format!("http://{host}")),
        ("RQ_USER", user),
        ("RQ_PASSWORD", password),
    ]);
    if context.global.output != Format::Table {
        command.stdout(io::stderr());
    }
    let failed = |error: io::Error| {
        let exit =
            if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
        Failure::new(exit, format!("cannot run {program}: {error}"))
    };
    let mut tool = RunningTool(command.spawn().map_err(failed)?);
    loop {
        match tool.0.try_wait().map_err(failed)? {
            None => tokio::time::sleep(POLL_INTERVAL).await,
            Some(status) if status.success() => return Ok(()),
            Some(status) => {
                return Err(Failure::new(
                    Exit::Sql,
                    format!("{program} failed on the copy ({status})"),
                ));
            }
        }
    }
}

fn hide_cluster(context: &Context, command: &mut Command, addresses: &[String]) {
    let canonical = |text: &str| text.to_lowercase().replace("localhost", "127.0.0.1");
    for (variable, value) in env::vars_os() {
        let (name, value) = (variable.to_string_lossy(), canonical(&value.to_string_lossy()));
        // The session bus leads to the keyring.
        if name.starts_with("RQ_") || name == "DBUS_SESSION_BUS_ADDRESS" {
            command.env_remove(&variable);
        } else if DATABASE_VARIABLES.iter().any(|prefix| name.starts_with(prefix))
            || addresses.iter().any(|address| value.contains(&canonical(address)))
        {
            // A tool would fill a missing variable from its `.env` file.
            command.env(&variable, "");
            context
                .say(&format!("{name} is not inherited, because it may lead to the real cluster"));
        }
    }
}
