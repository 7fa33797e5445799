//! The process that keeps a host ready: it checks the engine, provides images and networks, rehearses deployments, and
//! removes a standby's containers.

use std::{
    collections::HashMap,
    os::unix::process::parent_id,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rq_terminal::{failure::Failure, terminal::warn};
use rustix::process::{Signal, set_parent_process_death_signal};

use super::{
    networks::KnownNetworks,
    ports,
    pulling::StillPulling,
    readiness,
    rehearsal::Rehearsal,
    reports::{
        DeploymentSummary, HostSettings, READINESS, Readiness, Revisions, SETTINGS, WANTED,
        deployment_file,
    },
    start::ReadyProject,
};
use crate::{
    docker::{Docker, output, refusal},
    engine::{Container, Engine},
    images::{self, Image},
    instance::Instance,
    runtime_directory::RuntimeDirectory,
};

/// The first argument of the keeper's process. The application's name follows.
pub(super) const ROLE: &str = "--compose-keeper";
/// How often the supervisor's wishes are read, and how often Docker is checked without a reason.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// The pause after a failed pull doubles within these limits, because registries limit the rate of requests.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// For this long after a run, no containers are created for a rehearsal, which would delay a restart or a deployment.
const RESTART_TIME: Duration = Duration::from_secs(15);

struct Keeper {
    name: String,
    runtime: RuntimeDirectory,
    /// The installation, while its engine responds.
    docker: Option<Docker>,
    /// The pulls of missing images, by digest.
    pulls: HashMap<String, Pull>,
    /// The current revision at the last check; 0 before the first.
    revision: u64,
    settings: HostSettings,
    networks: KnownNetworks,
    /// By revision.
    rehearsals: HashMap<u64, Rehearsal>,
    /// When a runner was last seen.
    last_run: Option<Instant>,
    summary: DeploymentSummary,
}

#[derive(Default)]
struct Pull {
    attempt: Option<JoinHandle<Result<String, Failure>>>,
    /// Why the last attempt has failed, and when.
    failure: Option<(String, Instant)>,
    pause: Duration,
}

pub(super) fn run(name: &str) -> Result<(), Failure> {
    let supervisor = parent_id();
    set_parent_process_death_signal(Some(Signal::KILL)).ok();
    rustix::thread::set_name(c"rq-keeper").ok();
    let runtime = RuntimeDirectory::of(name);
    let settings: HostSettings =
        runtime.read(SETTINGS).ok_or_else(|| refusal("the host has exited"))?;
    let mut keeper = Keeper {
        name: name.to_owned(),
        runtime,
        docker: None,
        pulls: HashMap::new(),
        revision: 0,
        networks: KnownNetworks::load(settings.cache.as_ref()),
        settings,
        rehearsals: HashMap::new(),
        last_run: None,
        summary: DeploymentSummary::default(),
    };
    let (mut checked, mut next_check) = (Revisions::default(), Instant::now());
    while parent_id() == supervisor {
        let has_pulled = keeper.pulls.values_mut().any(Pull::finish);
        if let Some(wanted) = keeper.runtime.read::<Revisions>(WANTED)
            && (wanted != checked || has_pulled || next_check <= Instant::now())
        {
            if wanted != checked {
                keeper.pulls.retain(|_, pull| pull.attempt.is_some());
            }
            let readiness = keeper.check(wanted).unwrap_or_else(|failure| Readiness {
                faults: wanted
                    .iter()
                    .map(|revision| (revision, Some(failure.message.clone())))
                    .collect(),
                engine_fault: Some(failure.message),
                summary: keeper.summary.clone(),
            });
            keeper.runtime.write(READINESS, &readiness)?;
            (checked, next_check) = (wanted, Instant::now() + CHECK_INTERVAL);
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

impl Keeper {
    /// Fails only if the engine is unusable.
    fn check(&mut self, wanted: Revisions) -> Result<Readiness, Failure> {
        // An engine that has been down may have another version or configuration.
        self.rehearsals.retain(|revision, _| {
            self.docker.is_some() && wanted.iter().any(|other| other == *revision)
        });
        let docker = self.docker.take().map_or_else(Docker::connect, Ok)?;
        let (engine, fenced) = (&docker.engine, self.runtime.fence().containers());
        let containers = engine.containers()?;
        // A runner that starts after this moment has created none of the listed containers.
        let is_standby = !self.runtime.has_runner();
        if !is_standby {
            self.last_run = Some(Instant::now());
        }
        let (mut readiness, mut instances) = (Readiness::default(), Vec::new());
        for revision in wanted.iter() {
            let result = self.runtime.instance(&self.name, &deployment_file(revision)).and_then(
                |instance| {
                    let is_current = revision == wanted.current;
                    if is_current && is_standby {
                        self.remove_containers(engine, &instance, &containers, &fenced);
                    }
                    let mut result = self.prepare(engine, &instance, &containers);
                    if is_standby || !is_current {
                        result = result.and_then(|()| self.rehearse(engine, revision, &instance));
                    }
                    if is_current {
                        self.summary = self.networks.summarize(&instance);
                    }
                    instances.push(instance);
                    result
                },
            );
            readiness.faults.insert(revision, result.err().map(|failure| failure.message));
        }
        readiness.summary = self.summary.clone();
        // At any other time, an unknown tag may belong to an image that the operator has loaded for the next deployment.
        if instances.len() == wanted.iter().count()
            && ![0, wanted.current].contains(&std::mem::replace(&mut self.revision, wanted.current))
        {
            let deployments = instances.iter().map(|instance| &instance.deployment);
            let kept: Vec<_> = deployments
                .flat_map(|deployment| deployment.pins.values().chain(&deployment.previous_images))
                .collect();
            drop(images::release_others(engine, &self.name, &kept));
        }
        self.docker = Some(docker);
        Ok(readiness)
    }

    /// Provides the images and the networks, and checks what only the operator can provide.
    fn prepare(
        &mut self,
        engine: &Engine,
        instance: &Instance,
        containers: &[Container],
    ) -> Result<(), Failure> {
        let images: Vec<_> =
            instance.deployment.pins.values().map(|image| self.provide(engine, image)).collect();
        self.networks.provide(engine, &self.runtime, instance)?;
        readiness::check(engine, instance, containers)?;
        images.into_iter().collect()
    }

    fn rehearse(
        &mut self,
        engine: &Engine,
        revision: u64,
        instance: &Instance,
    ) -> Result<(), Failure> {
        readiness::check_data_mount_point(instance)?;
        let is_idle = self.last_run.is_none_or(|time| time.elapsed() >= RESTART_TIME)
            && !self.runtime.has_runner();
        let project = ReadyProject::check(engine.clone(), &self.runtime, instance)?;
        self.rehearsals.entry(revision).or_default().check(project, is_idle)?;
        ports::check_addresses(&instance.deployment.project, &self.settings.addresses)?;
        if is_idle {
            ports::check_unused(&instance.deployment.project, &engine.containers()?)?;
        }
        Ok(())
    }

    /// `fenced` was read before `containers`. A failed removal is repeated at the next check.
    fn remove_containers(
        &self,
        engine: &Engine,
        instance: &Instance,
        containers: &[Container],
        fenced: &[String],
    ) {
        let fence = self.runtime.fence();
        for id in
            fenced.iter().filter(|id| containers.iter().all(|container| container.id() != *id))
        {
            fence.forget(id);
        }
        for container in containers.iter().filter(|container| instance.owns(container)) {
            if container.is_running() {
                warn(&format!(
                    "removing the container {}, because this host is a standby",
                    container.name()
                ));
            }
            drop(fence.add(container.id()));
            drop(engine.remove(container.id()));
        }
    }

    /// Succeeds if this host has an image, and begins to pull the image otherwise.
    fn provide(&mut self, engine: &Engine, image: &Image) -> Result<(), Failure> {
        if image.keep(engine, &self.name)?.is_some() {
            self.pulls.remove(image.reference());
            return Ok(());
        }
        let (tag, host) =
            (&image.tag, rustix::system::uname().nodename().to_string_lossy().into_owned());
        let copy = format!(
            "on a host that has it, run docker save {} | ssh {host} docker load",
            image.keeping_tag(&self.name)
        );
        let Some(digest) = &image.digest else {
            return Err(refusal(format!(
                "the image {tag} is missing, and is in no registry; {copy}"
            )));
        };
        let pull = self.pulls.entry(digest.clone()).or_default();
        if pull.attempt.is_none()
            && pull.failure.as_ref().is_none_or(|(_, time)| time.elapsed() >= pull.pause)
        {
            let mut command = images::pull_command(digest, image.platform.as_deref());
            pull.attempt = Some(thread::spawn(move || output(&mut command)));
        }
        Err(refusal(match &pull.failure {
            None => StillPulling { tag }.to_string(),
            Some((cause, _)) => format!(
                "{tag} cannot be pulled; check the registry and root's docker login, or {copy} ({cause})"
            ),
        }))
    }
}

impl Pull {
    /// Collects an attempt that has ended, and returns whether there was one.
    fn finish(&mut self) -> bool {
        let Some(attempt) = self.attempt.take_if(|attempt| attempt.is_finished()) else {
            return false;
        };
        let cause = attempt
            .join()
            .ok()
            .and_then(Result::err)
            .map_or("the image has disappeared".to_owned(), |failure| failure.message);
        self.failure = Some((cause, Instant::now()));
        self.pause = (self.pause * 2).clamp(FIRST_PAUSE, PAUSE_MAX);
        true
    }
}
