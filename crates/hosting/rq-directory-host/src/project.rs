//! Connects a Compose project to the cluster: fetches its deployments, and adds its state to the renewals.

use std::{path::Path, time::Duration};

use rq_client::{Client, Request};
use rq_compose::host::{HostSettings, ProjectHost, Revisions};
use rq_mount_protocol::{
    Message as _,
    directory::{DeploymentRecord, DirectoryCall, DirectoryOutcome, Operation, ProjectReport},
};
use rq_supervisor::{
    Error, ErrorKind, Standing, Supervisor,
    cluster::operations::{directory_outcome, directory_path},
    mounting::{self, StaleMounts},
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
    pub(crate) fn start(
        options: &mut HostOptions,
        directory: &Path,
        cache: &Path,
    ) -> Result<Self, Error> {
        let settings =
            HostSettings { addresses: options.command.addresses.clone(), cache: cache.into() };
        let host = ProjectHost::start(&options.name, directory, &settings).map_err(error)?;
        // The mount is in use during `app exec`, and the next takeover reports any other failure.
        drop(mounting::uncover(&rq_compose::data_directory(&options.name), StaleMounts::Remove));
        (options.command.words, options.command.fence) = (host.command(), Some(host.fence()));
        Ok(Self {
            name: options.name.clone(),
            host,
            preparation: Fetch::new(),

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
        if let Some(revision) = self.host.prepare_for(wanted).map_err(error)?
            && let Some(record) = poll(&mut self.preparation, session, &self.name, revision)
        {
            self.host.store(record.revision, &record.document).map_err(error)?;
        }
        Ok(())
    }

    /// Sets the deployment that was read after the takeover, which fixes the deployment.
    pub(crate) fn begin_run(&mut self, record: &DeploymentRecord) -> Result<(), Error> {
        self.host.begin_run(&record.document).map_err(error)?;
        self.is_running = true;
        Ok(())
    }

    pub(crate) fn end_run(&mut self) {
        self.is_running = false;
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
        let summary = condition.summary;
        let [shared_networks, own_networks] = [summary.shared_networks, summary.own_networks]
            .map(|names| names.join("\n").chars().take(TEXT_CHARACTERS_MAX).collect());
        ProjectReport {
            candidate,
            candidate_fault,
            warnings,
            can_separate_data: true,
            has_separate_data: summary.has_separate_data,
            shared_networks,
            own_networks,
        }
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
        fetch.spawn(attempt(client, path, reading(session, revision)));
    }
    fetch.try_join_next()?.ok()?
}

/// Reads the deployment that is current when the future is awaited; `None` unless the directory is a Compose project.
pub(crate) fn current_deployment(
    session: &HostSession,
    config: &rq_directory::Config,
) -> impl Future<Output = Option<DeploymentRecord>> + use<> {
    let path = directory_path(&config.name).ok().filter(|_| session.renewed.deployment != 0);
    let (nodes, call) = (config.nodes.clone(), reading(session, 0));
    async move {
        loop {
            let client = nodes.borrow().clone();
            if let Some(record) = attempt(client, path.clone()?, call.clone()).await {
                return Some(record);
            }
        }
    }
}

fn reading(session: &HostSession, revision: u64) -> DirectoryCall {
    DirectoryCall {
        cluster: session.renewed.leases.cluster.clone(),
        host: session.id,
        operation: Some(Operation::ReadDeployment(revision)),
    }
}

/// Returns `None` after a failure and a pause. The renewals report whatever is wrong with the cluster.
async fn attempt(client: Client, path: String, call: DirectoryCall) -> Option<DeploymentRecord> {
    if let Ok(Ok(DirectoryOutcome::Deployment(record))) =
        timeout(FETCH_TIMEOUT, Box::pin(send(&client, path, &call))).await
    {
        return Some(record);
    }
    sleep(RETRY_PAUSE).await;
    None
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
