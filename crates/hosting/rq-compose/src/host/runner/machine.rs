//! The decisions of the runner, as a state machine without I/O, threads or clocks.
//!
//! ```text
//! Creating ──▶ Fencing ──▶ FirstStart ──▶ Watching ◀──▶ LaterStart
//! ```
//!
//! A failure of the engine leads to `Failed`, and a signal to `Stopped`. `search` checks these invariants:
//!
//! - The containers of the deployment start only after an inspection has fenced them.
//! - At most one start by Compose is in progress, and nothing starts after a signal or a failure of the engine.
//! - A service that a user has stopped stays stopped, and is reported, unless a deviation is being repaired.

use std::time::{Duration, Instant};

use crate::{
    engine::Container,
    host::{conformity, reports::RunReport, restarts::WatchedContainer, services::Services},
    instance::Instance,
    model::text,
};

const TICK: Duration = Duration::from_secs(1);
/// The pause after a failed start, and after a user's command, which may still be in progress.
const RETRY_PAUSE: Duration = Duration::from_secs(3);
/// How long the status mentions a container that was removed for differing from the deployment.
const DEVIATION_REPORT: Duration = Duration::from_mins(10);
/// SIGINT, SIGQUIT, SIGKILL and SIGTERM. The other signals ask for a reload, unless a `stop` event follows.
const TERMINATING_SIGNALS: [&str; 4] = ["2", "3", "9", "15"];

/// What has happened.
pub(super) enum Event {
    /// Time has passed, and all earlier events have been handled.
    Tick,
    StopSignal,
    /// The containers exist, and the engine's events are followed.
    Created,
    CreationFailed(Obstacle),
    /// These are all containers, each with its difference from the deployment. All of them are fenced.
    Inspected(Vec<(Container, Option<&'static str>)>),
    /// Something has happened to a container, of which only the ID and the labels are known.
    Container {
        action: String,
        container: Container,
    },
    /// Compose has finished starting services, possibly with an error.
    StartFinished(Option<String>),
    RestartFailed(String),
    EngineFailed(String),
    /// The warning about edits that are not deployed.
    Edits(Option<String>),
}

/// What the process must do. The results of `Create`, `Inspect` and `Restart` must be the next events.
#[derive(Debug)]
pub(super) enum Effect {
    Create,
    Inspect,
    StartAll,
    StartServices(Vec<String>),
    /// Starts a container by its ID, because Compose would also repeat the one-shot services that it depends on.
    Restart(String),
    Remove(String),
    ForgetUdpFlows(Container),
    WatchEdits,
    StopAll,
    Inform(String),
    Warn(String),
}

/// Why the containers do not exist yet.
pub(super) enum Obstacle {
    /// This host lacks something, which the keeper reports too.
    HostNotReady(String),
    /// Compose or the engine has refused, which may not happen on another host.
    Rejected(String),
    /// Replicated data has been deleted, so no other host would do better.
    MissingData(String),
}

pub(super) enum State {
    Creating {
        next_attempt: Instant,
        obstacle: Option<Obstacle>,
    },
    /// The containers await their first inspection.
    Fencing,
    /// Compose starts all services.
    FirstStart,
    /// Compose does not run, and may start the services that wait from `next_start` on.
    Watching {
        next_start: Instant,
        last_error: Option<String>,
    },
    /// Compose starts the services that have waited.
    LaterStart {
        last_error: Option<String>,
    },
    /// The run must end for this reason, and awaits its signal.
    Failed(String),
    Stopped,
}

/// The last container that was removed for differing from the deployment.
struct Deviation {
    warning: String,
    time: Instant,
    /// Whether that container or an earlier one was started before its removal.
    has_run: bool,
    /// Whether all deployed containers have run again since.
    is_repaired: bool,
}

/// See the module documentation.
pub(super) struct Runner<'a> {
    instance: &'a Instance,
    pub(super) state: State,
    services: Services,
    /// Whether the containers may have changed since the last inspection.
    is_outdated: bool,
    deviation: Option<Deviation>,
    edits: Option<String>,
    effects: Vec<Effect>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(instance: &'a Instance, now: Instant) -> Self {
        Self {
            instance,
            state: State::Creating { next_attempt: now, obstacle: None },
            services: Services::default(),
            is_outdated: false,
            deviation: None,
            edits: None,
            effects: Vec::new(),
        }
    }

    pub(super) fn has_stopped(&self) -> bool {
        matches!(self.state, State::Stopped)
    }

    /// How long the process may wait for an event before the next tick.
    pub(super) fn pause(&self, now: Instant) -> Duration {
        let next = match self.state {
            State::Creating { next_attempt, .. } => Some(next_attempt),
            State::Fencing | State::Failed(_) | State::Stopped => None,
            State::FirstStart | State::Watching { .. } | State::LaterStart { .. } => {
                self.services.containers.values().filter_map(WatchedContainer::restart_time).min()
            }
        };
        next.map_or(TICK, |time| time.saturating_duration_since(now).min(TICK))
    }

    /// Applies an event, and returns what must be done, in order.
    pub(super) fn handle(&mut self, now: Instant, event: Event) -> Vec<Effect> {
        match (event, &self.state) {
            (Event::StopSignal, State::Creating { .. } | State::Stopped) => {
                self.state = State::Stopped;
            }
            (Event::StopSignal, _) => self.enter(State::Stopped, Effect::StopAll),
            (_, State::Failed(_) | State::Stopped) => {}
            (Event::EngineFailed(cause), _) => self.state = State::Failed(cause),
            (Event::Tick, State::Creating { next_attempt, .. }) => {
                self.effects.extend((*next_attempt <= now).then_some(Effect::Create));
            }
            (Event::Tick, _) => self.tick(now),
            (Event::Created, _) => self.enter(State::Fencing, Effect::Inspect),
            (Event::CreationFailed(obstacle), _) => {
                self.state =
                    State::Creating { next_attempt: now + RETRY_PAUSE, obstacle: Some(obstacle) }
            }
            (Event::Inspected(containers), _) => self.observe(containers, now),
            (Event::Container { action, container }, _) => {
                self.record_action(&action, &container, now);
            }
            (Event::StartFinished(last_error), state) => {
                self.effects
                    .extend(matches!(state, State::FirstStart).then_some(Effect::WatchEdits));
                let next_start = if last_error.is_some() { now + RETRY_PAUSE } else { now };
                (self.state, self.is_outdated) = (State::Watching { next_start, last_error }, true);
            }
            (Event::RestartFailed(id), _) => {
                self.services
                    .containers
                    .entry(id)
                    .and_modify(|watched| watched.schedule_restart(Duration::ZERO, now));
            }
            (Event::Edits(warning), _) => self.edits = warning,
        }
        std::mem::take(&mut self.effects)
    }

    pub(super) fn report(&self, now: Instant) -> RunReport {
        let running = |error: Option<&str>| self.services.report(self.instance, error, now);
        let mut report = match &self.state {
            State::Creating { obstacle: Some(obstacle), .. } => obstacle.report(),
            State::Creating { obstacle: None, .. } | State::Fencing | State::Stopped => {
                RunReport::starting()
            }
            State::FirstStart => RunReport { is_starting: true, ..running(None) },
            State::LaterStart { last_error } => {
                RunReport { is_starting: true, ..running(last_error.as_deref()) }
            }
            State::Watching { last_error, .. } => running(last_error.as_deref()),
            State::Failed(cause) => {
                return RunReport { failure: Some(cause.clone()), ..RunReport::default() };
            }
        };
        report.is_starting |= self.is_repairing();
        let recent =
            self.deviation.iter().filter(|deviation| now < deviation.time + DEVIATION_REPORT);
        report
            .warnings
            .splice(0..0, recent.map(|deviation| &deviation.warning).chain(&self.edits).cloned());
        report.warnings.extend(self.instance.deployment.risks(&self.instance.name));
        report
    }

    fn enter(&mut self, state: State, effect: Effect) {
        self.state = state;
        self.effects.push(effect);
    }

    fn is_repairing(&self) -> bool {
        self.deviation.as_ref().is_some_and(|deviation| !deviation.is_repaired)
    }

    fn tick(&mut self, now: Instant) {
        for (id, watched) in &mut self.services.containers {
            if watched.take_restart(now) {
                let (service, code) = (watched.container.service(), watched.last_code);
                self.effects.push(Effect::Inform(format!(
                    "Restarting the service {service}, which exited with code {code}"
                )));
                self.effects.push(Effect::Restart(id.clone()));
                self.is_outdated = true;
            }
        }
        if self.is_outdated {
            self.effects.push(Effect::Inspect);
        } else {
            self.start_waiting_services(now);
        }
    }

    fn observe(&mut self, containers: Vec<(Container, Option<&str>)>, now: Instant) {
        // A removal that fails causes no event, so only another inspection repeats it.
        self.is_outdated = containers.iter().any(|(_, deviation)| deviation.is_some());
        let mut conforming = Vec::new();
        for (container, deviation) in containers {
            if let Some(cause) = deviation {
                self.record_deviation(&container, cause, false, now);
                self.effects.push(Effect::Remove(container.id().to_owned()));
            } else {
                conforming.push(container);
            }
        }
        self.services.observe(&self.instance.deployment.project, conforming, now);
        if matches!(self.state, State::Fencing) {
            self.enter(State::FirstStart, Effect::StartAll);
        }
        self.start_waiting_services(now);
    }

    fn record_action(&mut self, action: &str, container: &Container, now: Instant) {
        self.is_outdated = true;
        if ["create", "kill", "stop", "destroy"].contains(&action) && container.is_regular() {
            self.postpone_start(now);
        }
        if ["create", "start"].contains(&action)
            && let Some(cause) = conformity::deviation_by_labels(self.instance, container)
        {
            self.record_deviation(container, cause, action == "start", now);
        }
        let Some(watched) = self.services.containers.get_mut(container.id()) else { return };
        match action {
            "kill" if TERMINATING_SIGNALS.contains(&text(&container.labels()["signal"])) => {
                watched.is_stopped_by_user = true;
            }
            "stop" => watched.is_stopped_by_user = true,
            "start" => {
                watched.is_stopped_by_user = false;
                self.effects.push(Effect::ForgetUdpFlows(watched.container.clone()));
            }
            _ => {}
        }
    }

    fn record_deviation(
        &mut self,
        container: &Container,
        cause: &str,
        has_run: bool,
        now: Instant,
    ) {
        let (name, folder) = (&self.instance.name, self.instance.directory.display());
        let has_run = has_run || self.deviation.as_ref().is_some_and(|earlier| earlier.has_run);
        let risk =
            if has_run { ". Such a container has run briefly, so check the data" } else { "" };
        let warning = format!(
            "a container of the service {} was removed, because it {cause}{risk}; change the project with rqctl app deploy {name}, \
             and run docker compose only in {folder}, without -f, -p or --env-file",
            container.service()
        );
        self.effects.push(Effect::Warn(warning.clone()));
        self.deviation = Some(Deviation { warning, time: now, has_run, is_repaired: false });
        self.postpone_start(now);
    }

    fn postpone_start(&mut self, now: Instant) {
        if let State::Watching { next_start, .. } = &mut self.state {
            *next_start = now + RETRY_PAUSE;
        }
    }

    /// Compose gives up when a dependency fails once. Nobody is there to repeat the command after a failover.
    fn start_waiting_services(&mut self, now: Instant) {
        let last_error = match &self.state {
            State::Watching { next_start, last_error } if *next_start <= now => last_error.clone(),
            _ => return,
        };
        let project = &self.instance.deployment.project;
        if let Some(deviation) = &mut self.deviation {
            deviation.is_repaired |= self.services.are_intact(project);
        }
        let services = self.services.startable(project, self.is_repairing());
        if !services.is_empty() {
            let services = services.into_iter().map(str::to_owned).collect();
            self.enter(State::LaterStart { last_error }, Effect::StartServices(services));
        }
    }
}

impl Obstacle {
    fn report(&self) -> RunReport {
        let mut report = RunReport::starting();
        match self {
            Self::HostNotReady(fault) => report.fault = Some(fault.clone()),
            Self::Rejected(fault) => {
                (report.fault, report.has_start_failed) = (Some(fault.clone()), true);
            }
            Self::MissingData(problem) => report.problem = Some(problem.clone()),
        }
        report
    }
}
