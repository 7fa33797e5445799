//! Runs the runner against models of the engine, Compose and a user, with random faults.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet, VecDeque},
    mem::{Discriminant, discriminant},
    time::{Duration, Instant},
};

use fastrand::Rng;
use jiff::Timestamp;
use serde_json::json;

use super::machine::{Effect, Event, Obstacle, Runner, State};
use crate::{Deployment, Instance, engine::Container};

const STEP: Duration = Duration::from_millis(500);
/// The services in the order of their dependencies. The first one runs once.
const SERVICES: [&str; 3] = ["migrate", "database", "web"];
/// Enough steps for the longest delay of a restart, and for the failures to be forgotten.
const SETTLING_STEPS: u32 = 200;

#[derive(Default)]
struct SimulatedContainer {
    id: u32,
    status: &'static str,
    exits: i64,
    is_deviant: bool,
    is_fenced: bool,
}

/// Who may have changed the containers.
#[derive(Default)]
struct Interference {
    /// The services that the user has stopped or removed.
    stopped: BTreeSet<&'static str>,
    has_deviated: bool,
}

struct World<'a> {
    random: Rng,
    now: Instant,
    runner: Runner<'a>,
    containers: BTreeMap<&'static str, SimulatedContainer>,
    /// The events that the runner has yet to receive.
    events: VecDeque<Event>,
    /// The services that a running Compose has yet to start.
    compose: Option<VecDeque<&'static str>>,
    user: Interference,
    migrations: u32,
    has_faults: bool,
    /// Whether the runner has received a signal, or the engine's failure.
    has_ended: bool,
}

impl World<'_> {
    fn fails(&mut self) -> bool {
        self.has_faults && self.random.u8(..4) == 0
    }

    fn describe(&self, service: &str) -> Container {
        let SimulatedContainer { id, status, exits, .. } = self.containers[service];
        let (time, code) = (Timestamp::from_second(exits).unwrap(), u8::from(service != "migrate"));
        Container(json!({
            "Id": id.to_string(),
            "Labels": { "com.docker.compose.service": service, "com.docker.compose.oneoff": "False" },
            "State": { "Status": status, "ExitCode": code, "StartedAt": time, "FinishedAt": time },
        }))
    }

    /// Applies one of the engine's actions to a service's container, and reports that action.
    fn act(&mut self, service: &'static str, action: &str) {
        let container = self.containers.entry(service).or_default();
        match action {
            "create" => (container.id, container.status) = (self.random.u32(..), "created"),
            "start" => container.status = "running",
            "update" => container.is_deviant = true,
            _ => (container.status, container.exits) = ("exited", container.exits + 1),
        }
        self.events.push_back(Event::Container {
            action: action.to_owned(),
            container: self.describe(service),
        });
        self.containers.retain(|name, _| *name != service || action != "destroy");
    }

    fn is_running(&self, service: &str) -> bool {
        self.containers.get(service).is_some_and(|container| container.status == "running")
    }

    fn start(&mut self, service: &'static str) {
        assert!(
            !self.user.stopped.remove(service) || self.user.has_deviated,
            "a user's stop of {service} was undone"
        );
        if !self.containers.contains_key(service) {
            self.act(service, "create");
        }
        self.act(service, "start");
        if service == "migrate" {
            self.migrations += 1;
            self.act(service, "die");
        }
        assert_eq!(self.migrations, 1, "the migration runs once, and first");
    }

    fn service_with(&self, id: &str) -> Option<&'static str> {
        self.containers
            .iter()
            .find(|(_, container)| container.id.to_string() == id)
            .map(|(service, _)| *service)
    }

    fn handle(&mut self, event: Event) {
        self.has_ended |= matches!(event, Event::StopSignal | Event::EngineFailed(_));
        for effect in self.runner.handle(self.now, event) {
            assert_eq!(self.has_ended, matches!(effect, Effect::StopAll), "{effect:?}");
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        let fails = self.fails();
        match effect {
            Effect::Create if fails => {
                let kind = self.random.usize(..3);
                let obstacle =
                    [Obstacle::MissingData, Obstacle::HostNotReady, Obstacle::Rejected][kind];
                self.handle(Event::CreationFailed(obstacle("cause".to_owned())));
                let report = self.runner.report(self.now);
                assert_eq!(
                    (report.problem.is_some(), report.fault.is_some()),
                    (kind == 0, kind != 0)
                );
            }
            Effect::Create => {
                assert!(self.containers.is_empty());
                SERVICES.into_iter().for_each(|service| self.act(service, "create"));
                self.handle(Event::Created);
            }
            Effect::Inspect => {
                self.containers.values_mut().for_each(|container| container.is_fenced = true);
                let inspected = self.containers.iter().map(|(service, container)| {
                    (self.describe(service), container.is_deviant.then_some("differed"))
                });
                self.handle(Event::Inspected(inspected.collect()));
            }
            Effect::StartAll => {
                assert!(self.containers.values().all(|container| container.is_fenced));
                assert!(self.compose.replace(SERVICES.into()).is_none());
            }
            Effect::StartServices(names) => {
                let services =
                    SERVICES.into_iter().filter(|service| names.iter().any(|name| name == service));
                assert!(self.compose.replace(services.collect()).is_none(), "Compose runs twice");
            }
            Effect::Restart(id) if fails => self.handle(Event::RestartFailed(id)),
            Effect::Restart(id) => {
                self.service_with(&id).into_iter().for_each(|service| self.start(service));
            }
            Effect::Remove(_) if fails => {}
            Effect::Remove(id) => self.act(self.service_with(&id).unwrap(), "destroy"),
            Effect::StopAll => (self.containers, self.compose) = (BTreeMap::new(), None),
            Effect::ForgetUdpFlows(_)
            | Effect::WatchEdits
            | Effect::Inform(_)
            | Effect::Warn(_) => {}
        }
    }

    fn inject_fault(&mut self) {
        let service = SERVICES[self.random.usize(1..3)];
        match self.random.u32(..200) {
            0 => self.events.push_back(Event::StopSignal),
            _ if !self.is_running(service) => {}
            1 => self.events.push_back(Event::EngineFailed("stopped".to_owned())),
            2..30 => self.act(service, "die"),
            number @ 30..38 => {
                self.user.stopped.insert(service);
                self.act(service, if number < 34 { "stop" } else { "destroy" });
            }
            38..44 => {
                self.user.has_deviated = true;
                self.act(service, "update");
            }
            _ => {}
        }
    }

    fn step(&mut self) {
        self.now += STEP;
        if self.random.bool()
            && let Some(next) = self.compose.as_mut().map(VecDeque::pop_front)
        {
            if let Some(service) = next.filter(|_| !self.fails()) {
                self.start(service);
            } else {
                self.compose = None;
                self.events.push_back(Event::StartFinished(next.map(str::to_owned)));
            }
        }
        // The runner may be waiting for the engine.
        if !self.fails() {
            for event in std::mem::take(&mut self.events).into_iter().chain([Event::Tick]) {
                self.handle(event);
            }
        }
    }

    fn assert_settled(&self) {
        let report = self.runner.report(self.now);
        if self.has_ended {
            return assert!(self.runner.has_stopped() || report.failure.is_some());
        }
        assert!(
            self.containers.values().all(|container| !container.is_deviant),
            "a deviation has survived"
        );
        for service in &self.user.stopped {
            let expected = format!("stopped or removed the service {service}");
            assert!(
                report.warnings.iter().any(|warning| warning.contains(&expected)),
                "{report:?}"
            );
        }
        if self.user.stopped.is_empty() {
            assert!(self.is_running("database") && self.is_running("web"), "{report:?}");
            assert!(!report.is_starting && report.problem.is_none(), "{report:?}");
        }
    }
}

/// Runs one schedule, and adds the states that it has visited.
fn run_schedule(instance: &Instance, random: Rng, states: &mut HashSet<Discriminant<State>>) {
    let now = Instant::now();
    let mut world = World {
        random,
        now,
        runner: Runner::new(instance, now),
        containers: BTreeMap::new(),
        events: VecDeque::new(),
        compose: None,
        user: Interference::default(),
        migrations: 0,
        has_faults: true,
        has_ended: false,
    };
    for _ in 0..world.random.u32(..100) {
        world.inject_fault();
        world.step();
        states.insert(discriminant(&world.runner.state));
    }
    world.has_faults = false;
    (0..SETTLING_STEPS).for_each(|_| world.step());
    world.assert_settled();
    world.handle(Event::StopSignal);
    assert!(world.runner.has_stopped() && world.containers.is_empty());
}

#[test]
fn the_deployed_services_run_soon_and_nothing_else_does() {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("RQ_SEED={seed}");
    let mut deployment = Deployment::default();
    deployment.project.model = json!({ "services": {
        "migrate": {},
        "database": { "restart": "always", "depends_on": { "migrate": { "condition": "service_completed_successfully" } } },
        "web": { "restart": "on-failure", "depends_on": { "database": {} } },
    } });
    let instance = Instance::hosted(deployment, "wiki", "/opt/wiki".as_ref());
    let (mut random, mut states) = (Rng::with_seed(seed), HashSet::new());
    (0..300).for_each(|_| run_schedule(&instance, random.fork(), &mut states));
    assert_eq!(states.len(), 6, "every state but Fencing lasts for a step in some schedule");
}
