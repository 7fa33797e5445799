//! `demo`: runs a local cluster with sample data until its shell exits.

mod cluster;
mod control;
mod layout;
mod mount;
mod processes;

use std::{
    env, io,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus},
    time::Duration,
};

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    report::{Format, Report},
    signals::{self, Action},
};
use rq_text::{command_line, counted};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tokio::{net::UnixListener, time::sleep};

use self::{cluster::DemoCluster, layout::Layout};
use crate::{cli::Demo, setup::files};

/// How often to check whether the shell or a node has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The variables that would point the shell, or `rqctl` inside it, at another cluster.
const CONNECTION_VARIABLES: [&str; 8] = [
    "RQ_PROFILE",
    "RQ_USER",
    "RQ_PASSWORD",
    "RQ_PASSWORD_FILE",
    "RQ_CA",
    "RQ_CERT",
    "RQ_KEY",
    "RQ_SERVER_NAME",
];

/// `demo`.
pub(super) async fn run(context: &Context, args: &Demo) -> Result<(), Failure> {
    if let Some(command) = &args.command {
        return control::send(context, command).await;
    }
    let rqd = match &args.rqd {
        Some(path) => Path::new(".").join(path),
        None => find_program("rqd", "install it, or set its path with --rqd")?,
    };
    let rqsh = (!args.no_shell).then(|| find_program("rqsh", "install it, or use --no-shell"));
    let rqsh = rqsh.transpose()?;
    if !context.agree("This starts a demo cluster on localhost", None, &[])? {
        return Ok(());
    }
    interruption::set_remainder("the demo was stopped");
    interruption::require_cleanup();
    // Fail here, before there is a temporary directory to remove.
    control::socket_path(args.port)?;
    let layout = Layout::open(args.dir.as_deref(), args.nodes.map(usize::from), args.port)?;
    let socket = control::socket_path(layout.ports[0][0])?;
    let mut cluster = DemoCluster::launch(layout, rqd, &socket)?;
    let listener = control::listen(&socket)?;
    let failed = |error: io::Error| Failure::new(Exit::Failed, format!("the demo failed: {error}"));
    cluster.prepare(!args.empty).await?;
    let mount =
        |directory| mount::DemoMount::start(directory, &cluster.layout, &CONNECTION_VARIABLES);
    let _mount = args.mount.as_deref().map(mount).transpose().map_err(failed)?;
    let report = report(&mut cluster, args);
    let shell = match rqsh {
        Some(rqsh) => {
            // In the shell, Ctrl-C cancels a statement.
            signals::set_action(signals::Signal::Interrupt, Action::Ignore);
            context.say(&report.text);
            Some(
                open_shell(&rqsh, &cluster.shell_hosts().await)
                    .map_err(|it| files::failed("run", &rqsh, &it))?,
            )
        }
        None if context.global.output == Format::Table => {
            context.print_unless_quiet(&report).map(|()| None)?
        }
        None => context.print(&report).map(|()| None)?,
    };
    cluster.processes.kill_after_crash(shell.as_ref().map(Child::id));
    match supervise(&mut cluster, &listener, shell).await.map_err(failed)? {
        Some(status) if !status.success() => {
            let is_sql = status.code() == Some(Exit::Sql as i32);
            Err(Failure::new(
                if is_sql { Exit::Sql } else { Exit::Failed },
                format!("rqsh: {status}"),
            ))
        }
        _ => Ok(()),
    }
}

/// Serves requests until the shell exits or a signal arrives. Returns the shell's status in the first case.
async fn supervise(
    cluster: &mut DemoCluster,
    listener: &UnixListener,
    mut shell: Option<Child>,
) -> io::Result<Option<ExitStatus>> {
    let mut stop = std::pin::pin!(interruption::stopped());
    loop {
        tokio::select! {
            // The failure of a client does not concern the demo.
            accepted = listener.accept() => drop(control::serve(accepted?.0, cluster).await),
            _ = &mut stop => break,
            () = sleep(POLL_INTERVAL) => cluster.processes.reap(),
        }
        if let Some(status) = shell.as_mut().map(Child::try_wait).transpose()?.flatten() {
            return Ok(Some(status));
        }
    }
    if let Some(shell) = &shell {
        kill_process(Pid::from_child(shell), Signal::TERM)?;
    }
    Ok(None)
}

/// Finds a program next to this one, or else in `PATH`.
fn find_program(name: &str, advice: &str) -> Result<PathBuf, Failure> {
    let mut candidates = search_path().into_iter().map(|directory| directory.join(name));
    candidates.find(|path| path.is_file()).ok_or_else(|| {
        let message = format!("{name} is neither next to this program nor in PATH: {advice}");
        Failure::new(Exit::NotFound, message)
    })
}

/// The directory of this program, followed by those of `PATH`.
fn search_path() -> Vec<PathBuf> {
    let own = env::current_exe().ok().and_then(|program| Some(program.parent()?.to_owned()));
    own.into_iter().chain(env::split_paths(&env::var_os("PATH").unwrap_or_default())).collect()
}

/// Starts `rqsh` in an environment in which it and `rqctl` reach the demo.
fn open_shell(rqsh: &Path, hosts: &[String]) -> io::Result<Child> {
    let mut command = Command::new(rqsh);
    for name in CONNECTION_VARIABLES {
        command.env_remove(name);
    }
    let path = env::join_paths(search_path()).map_err(io::Error::other)?;
    command.env("RQ_HOST", hosts.join(",")).env("RQ_FK", "true").env("PATH", path).spawn()
}

/// The addresses of the demo, and what to try.
fn report(cluster: &mut DemoCluster, args: &Demo) -> Report {
    let DemoCluster { layout, processes, .. } = cluster;
    let hosts = layout.hosts();
    let urls: Vec<_> = hosts.iter().map(|host| format!("http://{host}")).collect();
    let (directory, archive) = (&layout.directory, files::join(&layout.directory, "archive"));
    let has_sample = layout.is_new && !args.empty;
    let fate = if layout.is_temporary { "removed at exit" } else { "kept at exit" };
    let mut text = format!(
        "A demo cluster of {} is running, on localhost only and without passwords.\n\n  \
         Console     {}/console/\n  Clients     {} (rqlite and libSQL)\n  Tools       export RQ_HOST={} RQ_FK=true\n  \
         Data, logs  {} ({fate})\n  Archive     {}\n\n",
        counted(hosts.len(), "node"),
        urls[0],
        urls.join(" "),
        hosts.join(","),
        command_line(&[directory.display().to_string()]),
        command_line(&[archive.display().to_string()]),
    );
    if let Some(directory) = &args.mount {
        let database = command_line(&[directory.join("app.db").display().to_string()]);
        text.insert_str(text.len() - 1, &format!("  Mount       sqlite3 {database}\n"));
    }
    if args.no_shell {
        text.push_str("Press Ctrl-C to stop it.\n");
    } else {
        let query = if has_sample {
            "SELECT * FROM riders;          "
        } else {
            ".tables                        "
        };
        text.push_str(&format!(
            "Try:\n  {query} read the data\n  .shell rqctl demo kill leader   crash the leader\n  \
             .status                         watch the failover\n  \
             .shell rqctl demo start         start the node again\n  \
             .quit                           stop the cluster\n"
        ));
    }
    let nodes = urls.iter().enumerate().map(|(node, url)| {
        json!({ "id": (node + 1).to_string(), "url": url, "pid": processes.id(node) })
    });
    let data = json!({
        "url": urls[0],
        "console": format!("{}/console/", urls[0]),
        "nodes": nodes.collect::<Vec<_>>(),
        "directory": directory.display().to_string(),
        "archive": archive.display().to_string(),
    });
    Report { data, names: urls, text }
}
