//! A temporary Postgres server with default settings, so with durable commits, as a baseline.

use std::{
    env, fs,
    os::unix::{
        fs::{DirBuilderExt as _, chown},
        process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Process, cluster::DelayProxy, free_addresses};
use rustix::process::{Signal, geteuid};

use super::programs::run;
use crate::failure::Failure;

/// How long the server may take to start or to stop.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The user and group `nobody`, as whom the server runs if this program runs as root, which Postgres refuses.
const NOBODY: u32 = 65_534;

/// A running server, which is stopped when this value is dropped.
pub(super) struct Postgres {
    programs: PathBuf,
    address: String,
    process: Process,
    /// The delayed link from a standby to its primary.
    link: Option<DelayProxy>,
}

impl Postgres {
    /// Starts a server in a new directory, and creates pgbench's tables at scale 1. Returns `None` if Postgres is not
    /// installed.
    pub(super) fn start(directory: &Path) -> Result<Option<Self>, Failure> {
        let Some(programs) = find_programs() else { return Ok(None) };
        let flags = ["--auth=trust", "--username=postgres", "--no-sync"];
        let this = Self::create(programs, directory, "initdb", &flags)?;
        run(this.client("pgbench").args(["--initialize", "--scale=1"]))?;
        Ok(Some(this))
    }

    /// Starts a standby in a new directory, at this round-trip time. From then on, each commit waits until
    /// any one standby has synced it.
    pub(super) fn add_standby(
        &self,
        directory: &Path,
        round_trip: Duration,
    ) -> Result<Self, Failure> {
        let link = (!round_trip.is_zero()).then(|| DelayProxy::start(&self.address, round_trip));
        let address = link.as_ref().map_or(self.address.as_str(), DelayProxy::address);
        let source = format!("--dbname=postgresql://postgres@{address}");
        let flags = [&source, "--write-recovery-conf", "--checkpoint=fast"];
        let mut standby = Self::create(self.programs.clone(), directory, "pg_basebackup", &flags)?;
        standby.link = link;
        self.execute("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")?;
        self.execute("SELECT pg_reload_conf()")?;
        Ok(standby)
    }

    /// Has `initializer` fill a new directory, and starts a server there.
    fn create(
        programs: PathBuf,
        directory: &Path,
        initializer: &str,
        flags: &[&str],
    ) -> Result<Self, Failure> {
        let user = geteuid().is_root().then_some(NOBODY);
        fs::DirBuilder::new()
            .mode(0o700)
            .create(directory)
            .and_then(|()| chown(directory, user, user))
            .map_err(Failure::system("a directory for PostgreSQL"))?;
        let server_command = |name: &str| {
            let mut command = Command::new(programs.join(name));
            command.current_dir("/").arg("-D").arg(directory);
            if let Some(user) = user {
                command.uid(user).gid(user);
            }
            command
        };
        run(server_command(initializer).args(flags))?;
        let (address, _) = free_addresses();
        let (host, port) = address.rsplit_once(':').unwrap_or_default();
        let mut server = server_command("postgres");
        server.args(["-h", host, "-p", port, "-k", ""]);
        let mut this =
            Self { programs, address, process: Process::start_command(server), link: None };
        let began = Instant::now();
        while run(&mut this.client("pg_isready")).is_err() {
            if this.process.try_wait().is_some() || began.elapsed() > TIMEOUT {
                return Err(Failure::program("postgres", this.process.stderr().join("\n")));
            }
            thread::sleep(Duration::from_millis(100));
        }
        Ok(this)
    }

    /// Runs a statement, and returns its result without headings.
    pub(super) fn execute(&self, sql: &str) -> Result<String, Failure> {
        let printed = run(self.client("psql").args(["-XAtc", sql]))?;
        Ok(String::from_utf8_lossy(&printed).trim().to_owned())
    }

    /// Puts later clients at this round-trip time from the server. They need the returned proxy.
    pub(super) fn connect_through_proxy(&mut self, round_trip: Duration) -> DelayProxy {
        let proxy = DelayProxy::start(&self.address, round_trip);
        proxy.address().clone_into(&mut self.address);
        proxy
    }

    /// Runs pgbench's TPC-B-like workload over TCP, and returns the transactions per second.
    pub(super) fn tpcb(&self, clients: &str, seconds: u64) -> Result<f64, Failure> {
        self.pgbench(&["-c", clients], seconds)
    }

    /// Runs pgbench over TCP, and returns the transactions per second.
    pub(super) fn pgbench(&self, flags: &[&str], seconds: u64) -> Result<f64, Failure> {
        let printed = run(self.client("pgbench").args(flags).args(["-T", &seconds.to_string()]))?;
        let printed = String::from_utf8_lossy(&printed);
        let rate = printed.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next());
        let rate = rate.and_then(|rate| rate.parse().ok());
        rate.ok_or_else(|| Failure::program("pgbench", format!("printed no rate: {printed}")))
    }

    /// The command of a client program that connects to this server.
    pub(super) fn client(&self, name: &str) -> Command {
        let (host, port) = self.address.rsplit_once(':').unwrap_or_default();
        let mut command = Command::new(self.programs.join(name));
        // Variables such as PGOPTIONS could change the settings.
        command
            .env_clear()
            .env("PGDATABASE", "postgres")
            .args(["-h", host, "-p", port, "-U", "postgres"]);
        command
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // A fast shutdown. Killing the server would leave its child processes behind.
        if self.process.try_wait().is_none() {
            self.process.signal(Signal::INT);
            self.process.wait(TIMEOUT);
        }
    }
}

/// The directory of Postgres's programs: in `PATH`, or Debian's newest version.
fn find_programs() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut debian: Vec<_> = versions.map(|version| version.path().join("bin")).collect();
    debian.sort();
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = env::split_paths(&path).chain(debian.into_iter().rev());
    candidates.find(|it| {
        ["initdb", "postgres", "pgbench", "pg_basebackup", "psql"]
            .iter()
            .all(|name| it.join(name).is_file())
    })
}
