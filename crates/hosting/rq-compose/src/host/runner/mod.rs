//! The process that runs a project under the lease. [`Runner`] decides, and this file carries its decisions out.
//!
//! The runner exits only when it is signalled. A project that does not work keeps its mount, so that the operator can read
//! its logs, correct its files and deploy again. The supervisor decides by the reports whether another host takes over.

mod machine;
#[cfg(test)]
mod search;

use std::{
    fs::File,
    sync::mpsc::{self, Receiver, Sender},
    thread,
    time::{Duration, Instant},
};

use rq_supervisor::{
    Signals, address,
    command::{STOP_SIGNALS, send_signal},
    procfs,
};
use rq_terminal::{
    failure::Failure,
    terminal::{say, warn},
};
use rustix::process::Signal;
use serde_json::json;

use self::machine::{Effect, Event, Obstacle, Runner};
use super::{
    conformity, edits, folder, rehearsal,
    reports::{READINESS, RUN_REPORT, Readiness, STARTED},
    start::ReadyProject,
};
use crate::{
    docker::{Docker, failed_at, output, refusal},
    engine::Container,
    instance::Instance,
    model::{duration, items, members, text},
    runtime_directory::{RUNNER_LOCK, RuntimeDirectory},
};

/// The first argument of the runner's process. The application's name follows.
pub(super) const ROLE: &str = "--compose-runner";
const EVENTS: [&str; 10] = [
    "create",
    "start",
    "kill",
    "stop",
    "die",
    "destroy",
    "pause",
    "unpause",
    "update",
    "health_status",
];
/// How long a failed creation waits for the signal that may have caused the failure.
const SIGNAL_DELAY: Duration = Duration::from_millis(100);
/// Docker's default grace period, and what a stop may take beyond the grace periods.
const DEFAULT_GRACE: Duration = Duration::from_secs(10);
const STOP_MARGIN: Duration = Duration::from_secs(20);

/// Performs the effects of a [`Runner`].
struct Driver<'a> {
    runtime: RuntimeDirectory,
    instance: &'a Instance,
    /// Through this, other threads report their events.
    sender: Sender<Event>,
    events: Receiver<Event>,
    /// The project, once its containers exist.
    project: Option<ReadyProject>,
}

pub(super) fn run(name: &str) -> Result<(), Failure> {
    rustix::thread::set_name(c"rq-runner").ok();
    let (runtime, (sender, events)) = (RuntimeDirectory::of(name), mpsc::channel());
    forward_stop_signal(sender.clone())
        .map_err(|error| refusal(format!("cannot handle signals: {error}")))?;
    let lock = File::create(runtime.0.join(RUNNER_LOCK)).map_err(failed_at(&runtime.0))?;
    lock.lock().map_err(failed_at(&runtime.0))?;
    drop(rehearsal::lock(&runtime)?);
    let instance = &runtime.instance(name, STARTED)?;
    let mut driver = Driver { runtime, instance, sender, events, project: None };
    let (mut runner, mut published) = (Runner::new(instance, Instant::now()), None);
    while !runner.has_stopped() {
        let report = runner.report(Instant::now());
        if published.as_ref() != Some(&report) {
            driver.runtime.write(RUN_REPORT, published.insert(report))?;
        }
        let first = driver.events.recv_timeout(runner.pause(Instant::now()));
        let events: Vec<_> = first.into_iter().chain(driver.events.try_iter()).collect();
        for event in events.into_iter().chain([Event::Tick]) {
            driver.dispatch(&mut runner, event);
        }
    }
    Ok(())
}

fn forward_stop_signal(sender: Sender<Event>) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut signals = runtime.block_on(async { Signals::install() })?;
    thread::spawn(move || {
        while !STOP_SIGNALS.contains(&runtime.block_on(signals.next())) {}
        kill_children();
        drop(sender.send(Event::StopSignal));
    });
    Ok(())
}

/// Ends the commands of Compose that are in progress.
fn kill_children() {
    for process in procfs::descendants() {
        send_signal(process, Signal::KILL);
    }
}

/// Stops the containers with their grace periods, and removes them.
fn stop(project: &ReadyProject) -> Result<(), Failure> {
    kill_children();
    let services = project.instance.deployment.project.services();
    let grace: Duration = services
        .map(|(_, service)| duration(&service["stop_grace_period"]).unwrap_or(DEFAULT_GRACE))
        .sum();
    let (mut command, (sender, result)) =
        (project.compose(&["--profile=*", "stop"])?, mpsc::channel());
    thread::spawn(move || sender.send(output(&mut command)));
    let stopped = result.recv_timeout(grace + STOP_MARGIN);
    kill_children();
    stopped.map_err(|_| refusal("docker compose stop has exceeded the grace periods"))??;
    project.remove_containers()
}

impl Driver<'_> {
    fn dispatch(&mut self, runner: &mut Runner<'_>, event: Event) {
        for effect in runner.handle(Instant::now(), event) {
            if let Some(result) = self.perform(effect) {
                self.dispatch(runner, result);
            }
        }
    }

    /// Returns the result of an effect, unless there is none or another thread reports it.
    fn perform(&mut self, effect: Effect) -> Option<Event> {
        let engine_failure = |failure: Failure| Event::EngineFailed(failure.message);
        match (effect, &self.project) {
            (Effect::Create, _) => return Some(self.create()),
            (Effect::Inform(message), _) => say(&message),
            (Effect::Warn(message), _) => warn(&message),
            (Effect::ForgetUdpFlows(container), _) => forget_udp_flows(&container),
            (_, None) => unreachable!("the other effects follow the creation"),
            (Effect::Inspect, Some(project)) => {
                return Some(inspect(project).unwrap_or_else(engine_failure));
            }
            (Effect::StartAll, Some(project)) => self.start(project, &["start"], &[]),
            (Effect::StartServices(services), Some(project)) => self.start(
                project,
                &["up", "--detach", "--no-deps", "--no-recreate", "--"],
                &services,
            ),
            (Effect::Restart(id), Some(project)) => {
                return project
                    .engine
                    .control(&id, "start")
                    .is_err()
                    .then_some(Event::RestartFailed(id));
            }
            // The user's command may be removing the container too.
            (Effect::Remove(id), Some(project)) => drop(project.engine.remove(&id)),
            (Effect::WatchEdits, Some(project)) => {
                let (project, sender) = (project.clone(), self.sender.clone());
                thread::spawn(move || {
                    edits::watch(&project, |warning| sender.send(Event::Edits(warning)).is_ok());
                });
            }
            (Effect::StopAll, Some(project)) => {
                if let Err(failure) = stop(project) {
                    warn(&format!(
                        "the containers are killed instead of stopped: {}",
                        failure.message
                    ));
                }
            }
        }
        None
    }

    fn create(&mut self) -> Event {
        match self.create_containers() {
            Ok(project) => {
                let following = self.follow_events(&project);
                self.project = Some(project);
                following.map_or_else(
                    |failure| Event::EngineFailed(failure.message),
                    |()| Event::Created,
                )
            }
            // A signal also fails the attempt, which is no fault. No other thread sends events yet.
            Err(obstacle) => {
                self.events.recv_timeout(SIGNAL_DELAY).unwrap_or(Event::CreationFailed(obstacle))
            }
        }
    }

    fn create_containers(&self) -> Result<ReadyProject, Obstacle> {
        if let Some(problem) = folder::missing_data(self.instance) {
            return Err(Obstacle::MissingData(problem));
        }
        let project = Docker::locate()
            .and_then(|docker| ReadyProject::check(docker.engine, &self.runtime, self.instance));
        let project = project.map_err(|failure| {
            // The keeper knows why an image is missing.
            let faults = self.runtime.read::<Readiness>(READINESS).unwrap_or_default().faults;
            Obstacle::HostNotReady(faults.into_values().flatten().next().unwrap_or(failure.message))
        })?;
        project.create().map_err(|failure| Obstacle::Rejected(failure.message))?;
        Ok(project)
    }

    fn start(&self, project: &ReadyProject, arguments: &[&str], services: &[String]) {
        let (command, services, sender) =
            (project.compose(arguments), services.to_vec(), self.sender.clone());
        thread::spawn(move || {
            let result = command.and_then(|mut command| output(command.args(services)));
            drop(sender.send(Event::StartFinished(result.err().map(|failure| failure.message))));
        });
    }

    /// The thread fences or removes a new container at once, even while the main thread waits for the engine.
    fn follow_events(&self, project: &ReadyProject) -> Result<(), Failure> {
        let engine = project.engine.clone();
        let events = engine.events(&EVENTS)?;
        let (instance, fence, sender) =
            (self.instance.clone(), self.runtime.fence(), self.sender.clone());
        thread::spawn(move || {
            for event in events {
                let container = Container(
                    json!({ "Id": event["Actor"]["ID"], "Labels": event["Actor"]["Attributes"] }),
                );
                let action = text(&event["Action"]).to_owned();
                if instance.owns(&container) {
                    if action == "destroy" {
                        fence.forget(container.id());
                    } else {
                        drop(fence.add(container.id()));
                    }
                    if action == "create"
                        && conformity::deviation_by_labels(&instance, &container).is_some()
                    {
                        let (engine, id) = (engine.clone(), container.id().to_owned());
                        thread::spawn(move || engine.remove(&id));
                    }
                    drop(sender.send(Event::Container { action, container }));
                }
            }
            drop(sender.send(Event::EngineFailed("Docker has stopped".to_owned())));
        });
        Ok(())
    }
}

/// Reads the state of all containers, fences them, and compares them with the deployment.
fn inspect(project: &ReadyProject) -> Result<Event, Failure> {
    let ReadyProject { instance, engine, runtime, .. } = project;
    let (fence, mut inspected) = (runtime.fence(), Vec::new());
    for container in engine
        .inspect_where(|container| instance.owns(container) && container.status() != "removing")?
    {
        fence.add(container.id()).map_err(failed_at(&fence.0))?;
        let deviation = conformity::deviation(project, &container);
        inspected.push((container, deviation));
    }
    Ok(Event::Inspected(inspected))
}

/// Lets clients that were sending before a container started reach its published UDP ports.
fn forget_udp_flows(container: &Container) {
    let published = members(&container.0["HostConfig"]["PortBindings"])
        .filter(|(port, _)| port.ends_with("/udp"));
    let ports: Vec<u16> = published
        .flat_map(|(_, bindings)| items(bindings))
        .filter_map(|binding| text(&binding["HostPort"]).parse().ok())
        .collect();
    if !ports.is_empty()
        && let Err(error) = address::forget_udp_flows(&ports)
    {
        warn(&format!(
            "cannot reset the connection tracking of UDP, so clients may have to reconnect: {error}"
        ));
    }
}
