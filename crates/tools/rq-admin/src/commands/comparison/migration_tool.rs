//! Runs a migration tool or the shell on a temporary node, in an environment that does not lead to the real cluster.

use std::{
    env, fs, io,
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

/// Refuses a command line that names the real cluster, as the user's usual one may.
pub(super) fn check_arguments(words: &[String], addresses: &[String]) -> Result<(), Failure> {
    find_address(&words.join(" "), addresses).map_or(Ok(()), |address| Err(Failure::new(Exit::Refused, format!("the command was not run, because it names the real cluster, {address}; write {{url}} or {{host}} for the copy"))))
}

fn find_address<'a>(text: &str, addresses: &'a [String]) -> Option<&'a String> {
    let canonical = |text: &str| text.to_lowercase().replace("localhost", "127.0.0.1");
    let text = canonical(text);
    addresses.iter().find(|address| text.contains(&canonical(address)))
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
    let folder = configuration.path().join("rq");
    fs::create_dir(&folder)
        .and_then(|()| fs::write(folder.join("rqshrc"), ".prompt 'copy {state}>'\n"))
        .map_err(failed)?;
    let mut tool = RunningTool(command.spawn().map_err(failed)?);
    loop {
        match tool.0.try_wait().map_err(failed)? {
            None => tokio::time::sleep(POLL_INTERVAL).await,
            Some(status) if status.success() => return Ok(()),
            Some(status) => {
                // Ctrl-C reaches the tool too. The caller must see its own signal first.
                tokio::time::sleep(POLL_INTERVAL).await;
                return Err(Failure::new(
                    Exit::Sql,
                    format!("{program} failed on the copy ({status})"),
                ));
            }
        }
    }
}

fn hide_cluster(context: &Context, command: &mut Command, addresses: &[String]) {
    for (variable, value) in env::vars_os() {
        let (name, value) = (variable.to_string_lossy(), value.to_string_lossy());
        // The session bus leads to the keyring.
        if name.starts_with("RQ_") || name == "DBUS_SESSION_BUS_ADDRESS" {
            command.env_remove(&variable);
        } else if DATABASE_VARIABLES.iter().any(|prefix| name.starts_with(prefix))
            || find_address(&value, addresses).is_some()
        {
            // A tool would fill a missing variable from its `.env` file.
            command.env(&variable, "");
            context
                .say(&format!("{name} is not inherited, because it may lead to the real cluster"));
        }
    }
}
