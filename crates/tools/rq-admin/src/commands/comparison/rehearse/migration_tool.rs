//! Runs a migration tool or the shell on a temporary node, in an environment that does not lead to the real cluster.

use std::{
    env, fs, io,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use rq_command::Context;
use rq_mount_protocol::rehearsal::{CACHE_VARIABLE, OPEN_MARKER_VARIABLE};
use rq_recovery::backup::{integrity::scratch, temporary_node::TemporaryNode};
use rq_terminal::{
    failure::{Exit, Failure},
    report::Format,
    status_line::Pause,
};

use super::{
    confinement,
    environment::{CopyAddress, find_address, read_configuration, redirections},
    setup::ClusterSetup,
};

/// Tools whose configuration files commonly contain the address of the database.
const CONFIGURATION_FILES: [(&str, &[&str]); 3] = [
    ("alembic", &["alembic.ini"]),
    ("drizzle-kit", &["drizzle.config.ts", "drizzle.config.js", "drizzle.config.json"]),
    ("prisma", &["prisma.config.ts"]),
];

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Kills the tool if the rehearsal is interrupted.
struct RunningTool(Child);

impl Drop for RunningTool {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// Refuses a command whose arguments or configuration name the real cluster, as the usual ones may.
pub(super) fn check_command(words: &[String], addresses: &[String]) -> Result<(), Failure> {
    let line = words.join(" ");
    if let Some(address) = find_address(&line, addresses) {
        return Err(refusal("it", address, "write {url} or {host} for the copy"));
    }
    // An argument of the tool itself overrides the tool's configuration.
    let uses_configuration = |tool: &str| {
        line.split_once(tool).is_some_and(|(_, arguments)| {
            ["{url}", "{host}", " -c ", " --config"].iter().all(|word| !arguments.contains(word))
        })
    };
    let tools = CONFIGURATION_FILES.iter().filter(|(tool, _)| uses_configuration(tool));
    for file in tools.flat_map(|(_, files)| *files) {
        let text = read_configuration(Path::new(file)).unwrap_or_default();
        let mut settings = text
            .lines()
            .filter(|line| !line.trim_start().starts_with(['#', ';', '/']))
            .map(without_defaults);
        if let Some(address) = settings.find_map(|line| find_address(&line, addresses)) {
            return Err(refusal(
                file,
                address,
                "remove the address there, and have the tool read DATABASE_URL",
            ));
        }
    }
    Ok(())
}

/// Removes the rest of each property that reads the environment, as in `url: process.env.URL ?? …`.
/// An address there is only a default, unlike an address in another property on the same line.
fn without_defaults(line: &str) -> String {
    let mut kept = Vec::new();
    let mut is_default = false;
    for part in line.split([',', '{', ';']) {
        // The colon of a URL or of a port does not end the name of a property.
        let is_property = part.split_once(':').is_some_and(|(_, value)| {
            !value.starts_with(|first: char| first == '/' || first.is_ascii_digit())
        });
        if is_default && !is_property {
            continue;
        }
        let before_variable = part.split_once(".env").map(|(before, _)| before);
        is_default = before_variable.is_some();
        kept.push(before_variable.unwrap_or(part));
    }
    kept.join(" ")
}

/// Refuses a script of the shell that would connect to the real cluster.
pub(super) fn check_dot_commands(commands: &[String], addresses: &[String]) -> Result<(), Failure> {
    match find_address(&commands.join(" "), addresses) {
        Some(address) => Err(refusal("a dot command", address, "remove that line")),
        None => Ok(()),
    }
}

fn refusal(place: &str, address: &str, remedy: &str) -> Failure {
    let message = format!(
        "the command was not run, because {place} names the real cluster, {address}; {remedy}"
    );
    Failure::new(Exit::Refused, message)
}

/// Runs a command line until it exits. A mount of the copy creates `open_marker` if it is used.
pub(super) async fn run(
    context: &Context,
    words: &[String],
    input: Stdio,
    node: &TemporaryNode,
    setup: &ClusterSetup,
    open_marker: Option<&Path>,
) -> Result<(), Failure> {
    let (user, password) = (&node.credentials.user, &node.credentials.password);
    let host = &node.address;
    let copy = CopyAddress { host, user, password };
    let token = copy.token();
    let url = format!("http://{token}@{host}");
    let program = &words[0];
    let mut command = Command::new(program);
    command.args(words[1..].iter().map(|word| {
        word.replace("{url}", &url).replace("{host}", host).replace("{token}", &token)
    }));
    command.stdin(input).envs(redirections(words, &setup.addresses, &copy));
    for (name, _) in env::vars_os() {
        // The session bus leads to the keyring.
        if name.to_string_lossy().starts_with("RQ_") || name == "DBUS_SESSION_BUS_ADDRESS" {
            command.env_remove(name);
        }
    }
    // Profiles and saved passwords are in these directories.
    let configuration = scratch()?;
    command.envs(["XDG_CONFIG_HOME", "XDG_CONFIG_DIRS"].map(|name| (name, configuration.path())));
    command.envs([
        ("RQ_HOST", &format!("http://{host}")),
        ("RQ_USER", user),
        ("RQ_PASSWORD", password),
    ]);
    command.envs(setup.fk.map(|fk| ("RQ_FK", fk.to_string())));
    command.env(CACHE_VARIABLE, configuration.path().join("mount"));
    command.envs(open_marker.map(|path| (OPEN_MARKER_VARIABLE, path)));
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
    let port = host.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or_default();
    let _pause = Pause::begin();
    let (child, hints) = confinement::spawn(&mut command, setup, words, port)?;
    let mut tool = RunningTool(child.map_err(failed)?);
    loop {
        match tool.0.try_wait().map_err(failed)? {
            None => tokio::time::sleep(POLL_INTERVAL).await,
            Some(status) if status.success() => return Ok(()),
            Some(status) => {
                // Ctrl-C reaches the tool too. The caller must see its own signal first.
                tokio::time::sleep(POLL_INTERVAL).await;
                for hint in hints {
                    context.say(&format!("note: {hint}"));
                }
                return Err(Failure::new(Exit::Sql, format!("{program} failed ({status})")));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_of_a_variable_may_name_the_cluster() {
        for (line, names_cluster) in [
            ("credentials: { url: 'http://db:4001', authToken: process.env.TOKEN },", true),
            ("credentials: { authToken: process.env.TOKEN, url: 'http://db:4001' },", true),
            ("url: 'http://db:4001' // not in .env", true),
            ("url: `http://db:4001?authToken=${process.env.TOKEN}`", true),
            ("url: process.env.DATABASE_URL ?? 'http://db:4001', authToken: 'a'", false),
            ("url: Deno.env.get('DATABASE_URL', 'http://db:4001')", false),
        ] {
            assert_eq!(without_defaults(line).contains("db:4001"), names_cluster, "{line}");
        }
    }
}
