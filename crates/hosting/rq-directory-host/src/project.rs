//! Connects a Compose project to the cluster: fetches its deployments, and adds its state to the renewals.

use std::{path::Path, time::Duration};

use rq_client::{Client, Request};
use rq_compose::host::{ProjectHost, Revisions};
use rq_mount_protocol::{
    Message as _,
    directory::{DeploymentRecord, DirectoryCall, DirectoryOutcome, Operation, ProjectReport},
};
use rq_supervisor::{
    Error, ErrorKind, Standing, Supervisor,
    cluster::operations::{directory_outcome, directory_path},
};
use rq_terminal::failure::{Exit, Failure};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{HostOptions, session::HostSession};

/// The timeout of a fetch, and the pause after a failed one.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Texts are cut to this length, so that no renewal is rejected for its size.
const TEXT_CHARACTERS_MAX: usize = 2000;

/// At most one request for a deployment. Its result is `None` after a failure.
type Fetch = JoinSet<Option<DeploymentRecord>>;

/// The Compose project of this host.
pub(crate) struct HostedProject {
    name: String,
    host: ProjectHost,
    /// Fetches a deployment for the keeper.
    preparation: Fetch,
    /// Fetches the deployment that the current epoch runs.
    start: Fetch,
    is_running: bool,
    /// The last fault or problem that was logged.
    logged: Option<String>,
}

pub(crate) fn error(failure: Failure) -> Error {
    let kind = match failure.exit {
        Exit::Incompatible => ErrorKind::Incompatible,
        Exit::Locked => ErrorKind::InUse,
        Exit::NotReady => ErrorKind::NotReady,
        Exit::Refused => ErrorKind::Refused,
        _ => ErrorKind::Local,
    };
    Error::new(kind, failure.message)
}

impl HostedProject {
    /// Starts the project's keeper, and makes the project the command of `options`.
    pub(crate) fn start(options: &mut HostOptions, directory: &Path) -> Result<Self, Error> {
        let host = ProjectHost::start(&options.name, directory).map_err(error)?;
        (options.command.words, options.command.fence) = (host.command(), Some(host.fence()));
        Ok(Self {
            name: options.name.clone(),
            host,
            preparation: Fetch::new(),
            start: Fetch::new(),
            is_running: false,
            logged: None,
        })
    }

    pub(crate) fn keeper(&self) -> u32 {
        self.host.keeper
    }

    /// Gives the keeper the deployments that the last renewal has named.
    pub(crate) fn prepare(&mut self, session: &HostSession) -> Result<(), Error> {
        let wanted =
            Revisions { current: session.renewed.deployment, candidate: session.renewed.candidate };
        if session.nodes.is_none() {
            return Ok(());
        }
        if wanted.current == 0 {
            return Err(Error::new(
                ErrorKind::Incompatible,
                "--compose needs rq 0.5.0 or later on all nodes",
            ));
        }
        if let Some(revision) = self.host.prepare_for(wanted).map_err(error)?
            && let Some(record) = poll(&mut self.preparation, session, &self.name, revision)
        {
            self.host.store(record.revision, &record.document).map_err(error)?;
        }
        Ok(())
    }

    /// Returns true once the command may start. Call this only after the takeover, which fixes the deployment.
    pub(crate) fn begin_run(&mut self, session: &HostSession) -> Result<bool, Error> {
        if let Some(record) = poll(&mut self.start, session, &self.name, 0) {
            self.host.begin_run(&record.document).map_err(error)?;
            self.is_running = true;
        }
        Ok(self.is_running)
    }

    /// Discards a fetch in progress, whose result may be outdated in the next epoch.
    pub(crate) fn end_run(&mut self) {
        (self.start, self.is_running) = (Fetch::new(), false);
    }

    /// Acts on the project's reports, and adds them to the next renewal.
    pub(crate) fn report(
        &mut self,
        supervisor: &mut Supervisor,
        standing: &mut Standing,
    ) -> ProjectReport {
        let condition = self.host.condition(self.is_running);
        let run = condition.run;
        if let Some(cause) = run.failure {
            supervisor.give_way(cause);
        }
        let trouble = run
            .fault
            .as_ref()
            .map(|fault| format!("this host is not ready: {fault}"))
            .or(run.problem.clone());
        if let Some(message) = trouble.as_ref().filter(|_| trouble != self.logged) {
            supervisor.warn(message, message);
        }
        self.logged = trouble;
        standing.is_admitted &= condition.is_checked;
        standing.is_starting |= run.is_starting;
        standing.fault = standing.fault.take().or(run.fault);
        standing.problem = standing.problem.take().or(run.problem);
        let (candidate, fault) = condition.candidate.unwrap_or_default();
        let [candidate_fault, warnings] = [fault.unwrap_or_default(), run.warnings.join("\n")]
            .map(|text| text.chars().take(TEXT_CHARACTERS_MAX).collect());
        ProjectReport { candidate, candidate_fault, warnings }
    }
}

/// Starts a fetch unless one is in progress, and returns the result once there is one.
fn poll(
    fetch: &mut Fetch,
    session: &HostSession,
    name: &str,
    revision: u64,
) -> Option<DeploymentRecord> {
    if fetch.is_empty() {
        let (client, path) = (session.nodes.as_ref()?.borrow().clone(), directory_path(name).ok()?);
        let call = DirectoryCall {
            cluster: session.renewed.leases.cluster.clone(),
            host: session.id,
            operation: Some(Operation::ReadDeployment(revision)),
        };
        fetch.spawn(async move {
            // The renewals report whatever is wrong with the cluster.
            if let Ok(Ok(DirectoryOutcome::Deployment(record))) =
                timeout(FETCH_TIMEOUT, Box::pin(send(&client, path, &call))).await
            {
                return Some(record);
            }
            sleep(RETRY_PAUSE).await;
            None
        });
    }
    fetch.try_join_next()?.ok()?
}

async fn send(
    client: &Client,
    path: String,
    call: &DirectoryCall,
) -> Result<DirectoryOutcome, Error> {
    let mut response =
        client.send(Request::post(path, call.encode_to_vec().into())).await?.accept().await?;
    let body = response.bytes().await?;
    directory_outcome(response.host(), &body)
}
