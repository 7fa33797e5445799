//! The process that runs a project under the lease.
//!
//! The runner exits only when it is signalled. A project that does not work keeps its mount, so that the operator can read
//! its logs, correct its files and deploy again. The supervisor decides by the reports whether another host takes over.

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

use super::{
    conformity, edits,
    reports::{READINESS, RUN_REPORT, Readiness, RunReport, STARTED},
    services::Services,
    start::ReadyProject,
};
use crate::{
    docker::{failed_at, output, refusal},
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
const TICK: Duration = Duration::from_secs(1);
/// The pause after a failed start, and after a user's command, which may still be in progress.
const RETRY_PAUSE: Duration = Duration::from_secs(3);
/// Docker's default grace period, and what a stop may take beyond the grace periods.
const DEFAULT_GRACE: Duration = Duration::from_secs(10);
const STOP_MARGIN: Duration = Duration::from_secs(20);
/// How long the status mentions a container that was removed for differing from the deployment.
const DEVIATION_REPORT: Duration = Duration::from_mins(10);

/// What the other threads tell the main one.
enum Message {
    Stop,
    /// Something has happened to a container, of which only the ID and the labels are known.
    Event {
        action: String,
        container: Container,
    },
    EngineStopped,
    /// Compose has finished starting services.
    Started(Result<String, Failure>),
    /// The warning about edits that are not deployed.
    Edits(Option<String>),
}

struct Runner<'a> {
    project: &'a ReadyProject,
    sender: Sender<Message>,
    services: Services,
    /// When Compose may next start services; `None` while it does so.
    next_start: Option<Instant>,
    start_error: Option<String>,
    /// Whether the deployed containers are being restored after a deviation.
    is_repairing: bool,
    /// The warning about the last deviation, and its time.
    deviation: Option<(String, Instant)>,
    /// Whether a container that differs from the deployment was started before its removal.
    has_deviation_run: bool,
    is_watching_edits: bool,
    edits: Option<String>,
}

pub(super) fn run(name: &str) -> Result<(), Failure> {
    rustix::thread::set_name(c"rq-runner").ok();
    let (runtime, (sender, messages)) = (RuntimeDirectory::of(name), mpsc::channel());
    forward_stop_signal(sender.clone())
        .map_err(|error| refusal(format!("cannot handle signals: {error}")))?;
    let lock = File::create(runtime.0.join(RUNNER_LOCK)).map_err(failed_at(&runtime.0))?;
    lock.lock().map_err(failed_at(&runtime.0))?;
    let Some(project) = create_containers(&runtime, &runtime.instance(name, STARTED)?, &messages)?
    else {
        return Ok(());
    };
    let mut runner = Runner {
        project: &project,
        sender,
        services: Services::default(),
        next_start: None,
        start_error: None,
        is_repairing: false,
        deviation: None,
        has_deviation_run: false,
        is_watching_edits: false,
        edits: None,
    };
    if let Err(failure) = runner.supervise(&messages) {
        runtime.write(
            RUN_REPORT,
            &RunReport { failure: Some(failure.message), ..RunReport::default() },
        )?;
        messages.iter().find(|message| matches!(message, Message::Stop));
    }
    if let Err(failure) = stop(&project) {
        warn(&format!("the containers are killed instead of stopped: {}", failure.message));
    }
    Ok(())
}

fn forward_stop_signal(sender: Sender<Message>) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut signals = runtime.block_on(async { Signals::install() })?;
    thread::spawn(move || {
        while !STOP_SIGNALS.contains(&runtime.block_on(signals.next())) {}
        kill_children();
        drop(sender.send(Message::Stop));
    });
    Ok(())
}

/// Ends the commands of Compose that are in progress.
fn kill_children() {
    for process in procfs::descendants() {
        send_signal(process, Signal::KILL);
    }
}

/// Tries until the containers exist; `None` if a signal has come first.
fn create_containers(
    runtime: &RuntimeDirectory,
    instance: &Instance,
    messages: &Receiver<Message>,
) -> Result<Option<ReadyProject>, Failure> {
    loop {
        let (fault, has_start_failed) = match ReadyProject::check(runtime, instance)
            .map(|project| project.create().map(|()| project))
        {
            Ok(Ok(project)) => return Ok(Some(project)),
            Ok(Err(failure)) => (failure.message, true),
            // The keeper knows why an image is missing.
            Err(failure) => {
                let faults = runtime.read::<Readiness>(READINESS).unwrap_or_default().faults;
                (faults.into_values().flatten().next().unwrap_or(failure.message), false)
            }
        };
        // A signal also fails the attempt, which is no fault.
        if messages.recv_timeout(TICK / 10).is_ok() {
            return Ok(None);
        }
        runtime.write(
            RUN_REPORT,
            &RunReport { fault: Some(fault), has_start_failed, ..RunReport::starting() },
        )?;
        if messages.recv_timeout(RETRY_PAUSE).is_ok() {
            return Ok(None);
        }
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

impl Runner<'_> {
    /// Starts the containers, and looks after them until a signal arrives.
    fn supervise(&mut self, messages: &Receiver<Message>) -> Result<(), Failure> {
        self.follow_events()?;
        self.inspect()?;
        self.start(&["start"]);
        let mut published = None;
        loop {
            let report = self.report();
            if published.as_ref() != Some(&report) {
                self.project.runtime.write(RUN_REPORT, published.insert(report))?;
            }
            let restarts = self
                .services
                .containers
                .values()
                .filter_map(super::restarts::WatchedContainer::restart_time);
            let pause = restarts
                .map(|time| time.saturating_duration_since(Instant::now()))
                .fold(TICK, Duration::min);
            let mut has_news = false;
            for message in messages.recv_timeout(pause).into_iter().chain(messages.try_iter()) {
                has_news = true;
                match message {
                    Message::Stop => return Ok(()),
                    Message::EngineStopped => return Err(refusal("Docker has stopped")),
                    Message::Event { action, container } => self.record_event(&action, &container),
                    Message::Started(result) => self.finish_start(result.err()),
                    Message::Edits(warning) => self.edits = warning,
                }
            }
            if self.restart_due_containers() || has_news {
                self.inspect()?;
            }
            self.start_waiting_services();
        }
    }

    /// The thread fences or removes a new container at once, even while the main thread waits for the engine.
    fn follow_events(&self) -> Result<(), Failure> {
        let engine = self.project.engine.clone();
        let events = engine.events(&EVENTS)?;
        let (instance, fence, sender) =
            (self.project.instance.clone(), self.project.runtime.fence(), self.sender.clone());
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
                    drop(sender.send(Message::Event { action, container }));
                }
            }
            drop(sender.send(Message::EngineStopped));
        });
        Ok(())
    }

    fn record_event(&mut self, action: &str, container: &Container) {
        if ["create", "kill", "stop", "destroy"].contains(&action) && container.is_regular() {
            self.next_start = self.next_start.map(|_| Instant::now() + RETRY_PAUSE);
        }
        if ["create", "start"].contains(&action)
            && let Some(cause) = conformity::deviation_by_labels(&self.project.instance, container)
        {
            self.record_deviation(container, cause, action == "start");
        }
        let Some(watched) = self.services.containers.get_mut(container.id()) else { return };
        // The other signals ask for a reload, unless a `stop` event follows.
        let is_terminating =
            ["2", "3", "9", "15"].contains(&text(&container.0["Labels"]["signal"]));
        match action {
            "kill" if is_terminating => watched.is_stopped_by_user = true,
            "stop" => watched.is_stopped_by_user = true,
            "start" => {
                watched.is_stopped_by_user = false;
                forget_udp_flows(&watched.container);
            }
            _ => {}
        }
    }

    /// Reads the state of all containers, fences them, and removes those that differ from the deployment.
    fn inspect(&mut self) -> Result<(), Failure> {
        let ReadyProject { instance, engine, runtime, .. } = self.project;
        let (fence, mut conforming) = (runtime.fence(), Vec::new());
        for container in engine.inspect_where(|container| {
            instance.owns(container) && container.status() != "removing"
        })? {
            fence.add(container.id()).map_err(failed_at(&fence.0))?;
            let Some(cause) = conformity::deviation(self.project, &container) else {
                conforming.push(container);
                continue;
            };
            self.record_deviation(&container, cause, false);
            // The user's command may be removing the container too.
            drop(engine.remove(container.id()));
        }
        self.services.observe(&instance.deployment.project, conforming, Instant::now());
        Ok(())
    }

    fn record_deviation(&mut self, container: &Container, cause: &str, has_run: bool) {
        let (name, folder) =
            (&self.project.instance.name, self.project.instance.directory.display());
        self.has_deviation_run |= has_run;
        let risk = if self.has_deviation_run {
            ". Such a container has run briefly, so check the data"
        } else {
            ""
        };
        let warning = format!(
            "a container of the service {} was removed, because it {cause}{risk}; change the project with rqctl app deploy {name}, \
             and run docker compose only in {folder}, without -f, -p or --env-file",
            container.service()
        );
        warn(&warning);
        (self.deviation, self.is_repairing) = (Some((warning, Instant::now())), true);
        self.next_start = self.next_start.map(|_| Instant::now() + RETRY_PAUSE);
    }

    /// Restarts by ID, because Compose would also repeat the one-shot services that a service depends on.
    fn restart_due_containers(&mut self) -> bool {
        let mut has_restarted = false;
        for (id, watched) in &mut self.services.containers {
            if watched.take_restart(Instant::now()) {
                has_restarted = true;
                say(&format!(
                    "Restarting the service {}, which exited with code {}",
                    watched.container.service(),
                    watched.last_code
                ));
                if self.project.engine.control(id, "start").is_err() {
                    watched.schedule_restart(Duration::ZERO, Instant::now());
                }
            }
        }
        has_restarted
    }

    /// Compose gives up when a dependency fails once. Nobody is there to repeat the command after a failover.
    fn start_waiting_services(&mut self) {
        if self.next_start.is_none_or(|time| Instant::now() < time) {
            return;
        }
        let project = &self.project.instance.deployment.project;
        self.is_repairing &= !self.services.are_intact(project);
        let services = self.services.startable(project, self.is_repairing);
        if !services.is_empty() {
            self.start(
                &[&["up", "--detach", "--no-deps", "--no-recreate", "--"], &services[..]].concat(),
            );
        }
    }

    fn start(&mut self, arguments: &[&str]) {
        let (command, sender) = (self.project.compose(arguments), self.sender.clone());
        self.next_start = None;
        thread::spawn(move || {
            drop(
                sender.send(Message::Started(command.and_then(|mut command| output(&mut command)))),
            );
        });
    }

    fn finish_start(&mut self, failure: Option<Failure>) {
        self.next_start =
            Some(Instant::now() + if failure.is_some() { RETRY_PAUSE } else { Duration::ZERO });
        self.start_error = failure.map(|failure| failure.message);
        if !std::mem::replace(&mut self.is_watching_edits, true) {
            let (instance, sender) = (self.project.instance.clone(), self.sender.clone());
            thread::spawn(move || {
                edits::watch(&instance, |warning| sender.send(Message::Edits(warning)).is_ok());
            });
        }
    }

    fn report(&self) -> RunReport {
        let mut report = self.services.report(
            &self.project.instance,
            self.start_error.as_deref(),
            Instant::now(),
        );
        report.is_starting |= self.next_start.is_none() || self.is_repairing;
        let deviation = self.deviation.iter().filter(|(_, time)| time.elapsed() < DEVIATION_REPORT);
        report
            .warnings
            .splice(0..0, deviation.map(|(warning, _)| warning).chain(&self.edits).cloned());
        report
    }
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
