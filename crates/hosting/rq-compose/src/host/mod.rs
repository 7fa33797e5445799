//! Runs a deployment on a host.
//!
//! ```text
//! supervisor ──▶ keeper               all the time: fetches images, rehearses, and removes a standby's containers
//!      └───────▶ watchdog ──▶ runner  under the lease: starts, restarts and stops the containers
//! ```
//!
//! The supervisor serves the mount and renews the lease, so it never calls Docker after its start. It exchanges `reports`
//! with the two other processes. No container outlives the lease, because each is in the [`ContainerFence`], and none has
//! a restart policy.

mod conformity;
mod edits;
mod folder;
mod keeper;
mod networks;
mod ports;
mod pulling;
mod readiness;
mod rehearsal;
mod reports;
mod restarts;
mod runner;
mod services;
mod start;

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs::{self, File},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{ExitCode, Stdio},
    time::{Duration, Instant},
};

use rq_supervisor::{
    cache,
    command::{ContainerFence, this_program},
};
use rq_terminal::failure::{Exit, Failure};

pub use self::pulling::is_still_pulling;
pub use self::reports::{DeploymentSummary, HostSettings, Revisions, RunReport};
use self::reports::{
    NO_VARIABLES, READINESS, RUN_REPORT, Readiness, SETTINGS, STARTED, WANTED, deployment_file,
};
use crate::{
    docker::{Docker, failed_at},
    runtime_directory::{MOUNT_POINT, RuntimeDirectory},
};

/// The default of `--stop-timeout`. The runner keeps to the project's grace periods, so this is only a last limit.
pub const STOP_TIMEOUT: Duration = Duration::from_mins(15);
/// For how long a host that could not start the containers is no standby. A broken project would circulate otherwise.
const START_FAULT_TIME: Duration = Duration::from_mins(2);

/// Runs the keeper or the runner, if the arguments are those of such a process.
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    let result = match arguments {
        [_, role, name] if role == keeper::ROLE => keeper::run(name.to_str()?),
        [_, role, name] if role == runner::ROLE => runner::run(name.to_str()?),
        _ => return None,
    };
    result.as_ref().err().inspect(|failure| rq_terminal::terminal::warn(&failure.message));
    Some(ExitCode::from(u8::from(result.is_err())))
}

/// The supervisor's side of a project.
pub struct ProjectHost {
    name: String,
    runtime: RuntimeDirectory,
    _lock: File,
    /// The process ID of the keeper.
    pub keeper: u32,
    wanted: Revisions,
    /// The revisions whose deployments are in the runtime directory.
    stored: BTreeSet<u64>,
    /// Why the current deployment has failed to start here, and until when that counts.
    start_fault: Option<(String, Instant)>,
}

/// What a host must tell the cluster about its project.
#[derive(Default)]
pub struct ProjectCondition {
    /// Whether the keeper has made its first check.
    pub is_checked: bool,
    /// The runner's report. On a standby, only the fault is set.
    pub run: RunReport,
    /// The revision of the checked candidate, and why this host could not run that candidate.
    pub candidate: Option<(u64, Option<String>)>,
    /// The facts about the current deployment.
    pub summary: DeploymentSummary,
}

impl ProjectHost {
    /// Starts the keeper. Call this on the main thread, before creating the supervisor.
    pub fn start(name: &str, directory: &Path, settings: &HostSettings) -> Result<Self, Failure> {
        // An engine that is down is a fault of this standby, which may pass.
        if let Some(failure) =
            Docker::connect().err().filter(|failure| failure.exit != Exit::NotReady)
        {
            return Err(failure);
        }
        let runtime = RuntimeDirectory::of(name);
        let lock = cache::create_private(&runtime.fence().0)
            .and_then(|()| cache::open(&runtime.0.join("host.lock")));
        let lock = lock.map_err(failed_at(&runtime.0))?;
        lock.try_lock().map_err(|_| {
            Failure::new(
                Exit::Locked,
                format!("this machine is a host of {name} already; stop that rqctl process first"),
            )
        })?;
        runtime.clear();
        runtime.write(MOUNT_POINT, &directory)?;
        runtime.write(SETTINGS, settings)?;
        runtime.write_bytes(NO_VARIABLES, b"")?;
        let keeper = this_program(keeper::ROLE)
            .arg(name)
            .current_dir("/")
            .stdin(Stdio::null())
            .process_group(0)
            .spawn();
        let keeper = keeper.map_err(failed_at("/proc/self/exe".as_ref()))?.id();
        Ok(Self {
            name: name.to_owned(),
            runtime,
            _lock: lock,
            keeper,
            wanted: Revisions::default(),
            stored: BTreeSet::new(),
            start_fault: None,
        })
    }

    /// The command that the supervisor runs under the lease.
    pub fn command(&self) -> Vec<OsString> {
        ["/proc/self/exe", runner::ROLE, &self.name].map(OsString::from).into()
    }

    /// The project's containers.
    pub fn fence(&self) -> ContainerFence {
        self.runtime.fence()
    }

    /// Passes the leader's revisions to the keeper, or returns one whose deployment must be stored first.
    pub fn prepare_for(&mut self, wanted: Revisions) -> Result<Option<u64>, Failure> {
        let missing = wanted.iter().find(|revision| !self.stored.contains(revision));
        if missing.is_none() && wanted != self.wanted {
            self.runtime.write(WANTED, &wanted)?;
            self.start_fault.take_if(|_| wanted.current != self.wanted.current);
            self.wanted = wanted;
            for outdated in self
                .stored
                .extract_if(.., |stored| wanted.iter().all(|revision| revision != *stored))
            {
                drop(fs::remove_file(self.runtime.0.join(deployment_file(outdated))));
            }
        }
        Ok(missing)
    }

    /// Stores a deployment for the keeper.
    pub fn store(&mut self, revision: u64, document: &[u8]) -> Result<(), Failure> {
        self.runtime.write_bytes(&deployment_file(revision), document)?;
        self.stored.insert(revision);
        Ok(())
    }

    /// Sets the deployment of the next runner. The deployment must have been read after the takeover.
    pub fn begin_run(&self, document: &[u8]) -> Result<(), Failure> {
        self.runtime.write(RUN_REPORT, &RunReport::starting())?;
        self.runtime.write_bytes(STARTED, document)
    }

    /// Reads the reports. `is_active` says whether the current epoch has a run.
    pub fn condition(&mut self, is_active: bool) -> ProjectCondition {
        let Some(readiness) = self.runtime.read::<Readiness>(READINESS) else {
            return ProjectCondition::default();
        };
        let mut run = RunReport::default();
        if is_active {
            run = self.runtime.read(RUN_REPORT).unwrap_or_default();
            self.start_fault = run
                .fault
                .clone()
                .filter(|_| run.has_start_failed)
                .map(|fault| (fault, Instant::now() + START_FAULT_TIME));
        } else {
            let recent = self.start_fault.as_ref().filter(|(_, end)| Instant::now() < *end);
            run.fault = readiness
                .faults
                .get(&self.wanted.current)
                .cloned()
                .flatten()
                .or(recent.map(|(fault, _)| fault.clone()));
        }
        run.fault = readiness.engine_fault.or(run.fault);
        let candidate = readiness
            .faults
            .get(&self.wanted.candidate)
            .map(|fault| (self.wanted.candidate, fault.clone()));
        ProjectCondition { is_checked: true, run, candidate, summary: readiness.summary }
    }
}

impl Drop for ProjectHost {
    fn drop(&mut self) {
        self.runtime.clear();
    }
}
