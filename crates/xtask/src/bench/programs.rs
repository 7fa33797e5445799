//! Builds and runs the programs that a benchmark needs.
//!
//! Every process is stopped when its handle is dropped, or exits after its given duration. No other process is
//! signalled.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use escargot::CargoBuild;
use rq_tests::{
    Process,
    binaries::{without_package_variables, workspace_root},
};

use super::load_report::LoadReport;
use crate::{
    cli::{BenchArguments, Benchmark},
    failure::Failure,
};

/// How long the null server may take to print its address.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The paths of the programs, and the choice of load generator.
#[derive(Debug)]
pub(crate) struct Programs {
    /// The path of `rqd`.
    pub(crate) rqd: PathBuf,
    /// The server to compare with `rqd`.
    pub(crate) peer: Option<PathBuf>,
    /// This program, for its null server and its load generator.
    runner: PathBuf,
    /// Whether wrk is installed. Otherwise the built-in load generator is used.
    wrk: bool,
    /// Where scripts for wrk are written.
    scratch: PathBuf,
    /// How the programs were built, for the report.
    built: &'static str,
}

/// A load that repeats one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Traffic<'a> {
    /// Host and port.
    pub(crate) address: &'a str,
    /// Path and query.
    pub(crate) target: &'a str,
    /// The body of a POST; `None` for a GET.
    pub(crate) body: Option<&'a str>,
    /// The number of connections.
    pub(crate) connections: u32,
    /// The duration in seconds.
    pub(crate) seconds: u64,
}

impl Programs {
    /// Finds or builds what is needed. Scripts will be written to `scratch`.
    pub(crate) fn prepare(arguments: &BenchArguments, scratch: &Path) -> Result<Self, Failure> {
        let profile = if arguments.dist { "dist" } else { "release" };
        let rqd = match &arguments.binary {
            // Mounts run in directories of their own.
            Some(path) if path.is_file() => {
                std::path::absolute(path).map_err(Failure::system("finding rqd"))?
            }
            Some(path) => return Err(Failure::NoProgram(path.clone())),
            None => build("rqd", "rqd", profile)?,
        };
        let peer = match &arguments.peer {
            Some(path) if !path.is_file() => return Err(Failure::NoProgram(path.clone())),
            Some(path) => Some(path.clone()),
            None => env::split_paths(&env::var_os("PATH").unwrap_or_default())
                .map(|folder| folder.join("rqlited"))
                .find(|path| path.is_file()),
        };
        // wrk exits with code 1 after printing its version, so check only that it starts.
        let wrk = Command::new("wrk").arg("-v").output().is_ok();
        let needs_null_server = matches!(arguments.benchmark, Benchmark::Node | Benchmark::Cluster);
        let needs_generator = matches!(arguments.benchmark, Benchmark::Writes) && !wrk;
        let runner = if arguments.unoptimized || !(needs_null_server || needs_generator) {
            env::current_exe().map_err(Failure::system("finding this program"))?
        } else {
            build("xtask", "xtask", profile)?
        };
        let built = match (&arguments.binary, arguments.unoptimized) {
            (_, true) => "the null server and the load are NOT OPTIMIZED",
            (Some(_), false) => "rqd as given",
            (None, false) => profile,
        };
        Ok(Self { rqd, peer, runner, wrk, scratch: scratch.to_owned(), built })
    }

    /// Describes the programs for the report.
    pub(crate) fn describe(&self) -> String {
        let generator = if self.wrk { "wrk" } else { "built-in (wrk is not installed)" };
        let peer = self.peer.as_ref().map_or("none".to_owned(), |peer| peer.display().to_string());
        format!("programs: {}; peer: {peer}; load generator for rates: {generator}", self.built)
    }

    /// The `rqctl` next to `rqd`, or a newly built one.
    pub(crate) fn rqctl(&self) -> Result<PathBuf, Failure> {
        let beside = self.rqd.with_file_name("rqctl");
        if beside.is_file() { Ok(beside) } else { build("rqctl", "rqctl", "release") }
    }

    /// Starts a null server.
    pub(crate) fn null_server(&self) -> Result<NullServer, Failure> {
        NullServer::start(&self.runner)
    }

    /// Runs a load with wrk or the built-in generator, and returns its report.
    pub(crate) fn send(&self, traffic: Traffic<'_>) -> Result<LoadReport, Failure> {
        if !self.wrk {
            return self.send_builtin(traffic);
        }
        let mut command = Command::new("wrk");
        command
            .args(["-t1", "--latency", &format!("-c{}", traffic.connections)])
            .arg(format!("-d{}s", traffic.seconds));
        if let Some(body) = traffic.body {
            let script = self.scratch.join("post.lua");
            fs::write(&script, post_script(body))
                .map_err(Failure::system("writing a script for wrk"))?;
            command.arg("-s").arg(script);
        }
        command.arg(format!("http://{}{}", traffic.address, traffic.target));
        report(command)
    }

    /// Runs a load with the built-in generator.
    fn send_builtin(&self, traffic: Traffic<'_>) -> Result<LoadReport, Failure> {
        let mut command = Command::new(&self.runner);
        command
            .args(["load", "--address", traffic.address, "--target", traffic.target])
            .args(["--connections", &traffic.connections.to_string()])
            .args(["--seconds", &traffic.seconds.to_string()]);
        if let Some(body) = traffic.body {
            command.args(["--body", body]);
        }
        report(command)
    }
}

/// A running null server, which is killed when this value is dropped.
#[derive(Debug)]
pub(crate) struct NullServer {
    _process: Process,
    address: String,
}

impl NullServer {
    fn start(runner: &Path) -> Result<Self, Failure> {
        let mut process = Process::start(runner, &["null-server"]);
        let begin = Instant::now();
        loop {
            if let Some(address) = process.stdout().first() {
                return Ok(Self { address: address.clone(), _process: process });
            }
            if process.try_wait().is_some() || begin.elapsed() > TIMEOUT {
                let said = process.stderr().join("\n");
                return Err(Failure::program("null-server", format!("does not serve: {said}")));
            }
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Host and port.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }
}

/// Builds a program of the workspace.
pub(super) fn build(
    package: &str,
    program: &'static str,
    profile: &str,
) -> Result<PathBuf, Failure> {
    let run = without_package_variables(CargoBuild::new())
        .manifest_path(workspace_root().join("Cargo.toml"))
        .package(package)
        .bin(program)
        .profile(profile)
        .run()
        .map_err(|error| Failure::Build { program, reason: error.to_string() })?;
    Ok(run.path().to_owned())
}

/// Runs a program to completion, and returns its standard output.
pub(super) fn run(command: &mut Command) -> Result<Vec<u8>, Failure> {
    let name = format!("{command:?}");
    let output = command.output().map_err(Failure::system(name.clone()))?;
    if !output.status.success() {
        return Err(Failure::program(&name, String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    Ok(output.stdout)
}

/// A `curl` command that requests this path and query from a node.
pub(super) fn curl(address: &str, target: &str) -> Command {
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--fail", &format!("http://{address}{target}")]);
    command
}

/// Fetches a response of any length and discards it.
pub(super) fn discard(address: &str, target: &str) -> Result<(), Failure> {
    run(curl(address, target).args(["--output", "/dev/null"])).map(drop)
}

/// The script that makes wrk send a POST. The brackets let the body hold quotes.
fn post_script(body: &str) -> String {
    format!(
        "wrk.method = \"POST\"\nwrk.headers[\"Content-Type\"] = \"application/json\"\n\
         wrk.body = [==[{body}]==]\n"
    )
}

fn report(mut command: Command) -> Result<LoadReport, Failure> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(Failure::system(format!("starting {program}")))?;
    let text = String::from_utf8_lossy(&output.stdout);
    LoadReport::parse(&text).ok_or_else(|| {
        let said = String::from_utf8_lossy(&output.stderr);
        Failure::program(program, format!("{}: {text}{said}", output.status))
    })
}
