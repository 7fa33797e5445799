//! Runs three hosts against models of the leader, the network, the watchdog and the kernel, with random faults.

use std::{
    collections::HashSet,
    mem::{Discriminant, discriminant},
    time::Duration,
};

use fastrand::Rng;

use super::{Effect, Event, Grant, Instruction, Lifecycle, Phase, Policy, State};
use crate::{
    Error, ErrorKind,
    clock::BootTime,
    command::{CommandExit, LeaseDeadlines},
};

const STEP: Duration = Duration::from_millis(125);
const SECOND: Duration = Duration::from_secs(1);
const LEASE: Duration = Duration::from_secs(5);
const RESTART_CODE: u8 = 100;

/// What keeps a machine from running the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    FilesHang,
    AddressFails,
    RestartsForever,
}

/// A command under its watchdog, which works even if the supervisor is frozen.
#[derive(Debug)]
struct Watched {
    lease: LeaseDeadlines,
    has_expired: bool,
    deadline: Option<BootTime>,
    exit_code: Option<u8>,
}

#[derive(Debug)]
struct Host {
    id: u64,
    lifecycle: Lifecycle,
    command: Option<Watched>,
    /// When the kernel removes the address.
    address_end: Option<BootTime>,
    defect: Option<Defect>,
    frozen_until: BootTime,
    isolated_until: BootTime,
    /// The responses in transit, each with its time of arrival.
    responses: Vec<(BootTime, Grant)>,
    /// When the host last released the lease or started.
    standby_since: BootTime,
    has_warned: bool,
}

struct World {
    random: Rng,
    now: BootTime,
    hosts: Vec<Host>,
    /// The leader's record: the index of the holder's machine, the holder's ID, and its last renewal.
    holder: Option<(usize, u64, Grant)>,
    epochs: u64,
}

impl Host {
    fn new(random: &mut Rng, now: BootTime) -> Self {
        let policy = Policy {
            lease: Some(LEASE),
            stop_timeout: Some(SECOND * random.u32(1..10)),
            restart_codes: vec![RESTART_CODE],
            needs_addresses: true,
            is_maintenance: false,
        };
        Self {
            id: random.u64(..),
            lifecycle: Lifecycle::new(policy, now),
            command: None,
            address_end: None,
            defect: None,
            frozen_until: now,
            isolated_until: now,
            responses: Vec::new(),
            standby_since: now,
            has_warned: false,
        }
    }

    /// Replaces the supervisor's process. The watchdog kills the command, but the address may stay.
    fn respawn(&mut self, random: &mut Rng, now: BootTime) {
        *self =
            Self { address_end: self.address_end, defect: self.defect, ..Self::new(random, now) };
    }

    fn has_process(&self) -> bool {
        self.command.as_ref().is_some_and(|command| command.exit_code.is_none())
    }

    fn handle(&mut self, now: BootTime, event: Event) {
        let mut result = None;
        for effect in self.lifecycle.handle(now, event) {
            match (effect, &mut self.command) {
                (Effect::HoldAddresses { .. }, _) if self.defect == Some(Defect::AddressFails) => {
                    result = Some(Event::AddressesFailed("no interface".to_owned()));
                }
                (Effect::HoldAddresses { until }, _) => {
                    self.address_end =
                        Some(now + Duration::from_secs((until - now).as_secs()) + SECOND);
                    result = Some(Event::AddressesHeld);
                }
                (Effect::ReleaseAddresses, _) => self.address_end = None,
                (Effect::StartCommand(lease), command) => {
                    assert!(command.is_none() && self.address_end > Some(now));
                    *command = Some(Watched {
                        lease: lease.unwrap(),
                        has_expired: false,
                        deadline: None,
                        exit_code: None,
                    });
                }
                (Effect::RenewCommand(lease), Some(command)) if !command.has_expired => {
                    command.lease = lease;
                }
                (Effect::StopCommandBy(deadline), command) => {
                    command.as_mut().unwrap().deadline = Some(deadline);
                }
                (Effect::Warn(_), _) => self.has_warned = true,
                (Effect::RenewCommand(_) | Effect::Inform(_), _) => {}
            }
        }
        result.into_iter().for_each(|event| self.handle(now, event));
    }

    fn run_watchdog(&mut self, random: &mut Rng, now: BootTime) {
        let Some(command) = self.command.as_mut().filter(|command| command.exit_code.is_none())
        else {
            return;
        };
        command.has_expired |= now >= command.lease.terminate;
        if now >= command.lease.kill
            || command.deadline.is_some_and(|end| now >= end || random.u8(..30) == 0)
        {
            command.exit_code = Some(137);
        } else if self.defect == Some(Defect::RestartsForever) {
            command.exit_code = Some(RESTART_CODE);
        }
    }

    /// Passes what has happened to the state machine, in a random order.
    fn run_supervisor(&mut self, random: &mut Rng, now: BootTime) {
        let mut sources = [0, 1, 2, 3];
        random.shuffle(&mut sources);
        for source in sources {
            match (source, self.lifecycle.phase()) {
                (0, _) => {
                    let arrived: Vec<_> =
                        self.responses.extract_if(.., |(time, _)| *time <= now).collect();
                    arrived
                        .into_iter()
                        .for_each(|(_, grant)| self.handle(now, Event::Renewed(grant)));
                }
                (1, _)
                    if let Some(code) =
                        self.command.as_ref().and_then(|command| command.exit_code) =>
                {
                    self.handle(now, Event::Tick);
                    self.command = None;
                    self.handle(
                        now,
                        Event::CommandExited(CommandExit { code, has_left_processes: false }),
                    );
                }
                (2, Phase::Opening) if self.defect != Some(Defect::FilesHang) && random.bool() => {
                    self.handle(now, Event::FilesOpened);
                }
                (2, Phase::Closing { may_flush })
                    if !may_flush || (self.defect != Some(Defect::FilesHang) && random.bool()) =>
                {
                    self.handle(now, Event::FilesClosed);
                    self.standby_since = now;
                    let has_failed =
                        self.lifecycle.failure.is_some() && self.lifecycle.result.is_none();
                    assert!(
                        std::mem::take(&mut self.has_warned) || !has_failed,
                        "a failure is logged"
                    );
                }
                _ => self.handle(now, Event::Tick),
            }
        }
    }
}

impl World {
    fn inject_fault(&mut self) {
        let Self { random, now, hosts, holder, .. } = self;
        let now = *now;
        let host = &mut hosts
            [holder.filter(|_| random.bool()).map_or(random.usize(..3), |holder| holder.0)];
        match random.u32(..300) {
            0 => host.frozen_until = now + STEP * random.u32(..80),
            1 | 2 => host.isolated_until = now + STEP * random.u32(..80),
            3 => host.respawn(random, now),
            4 => holder.iter_mut().for_each(|holder| holder.2.instruction = Instruction::Stop),
            5 => holder.iter_mut().for_each(|holder| holder.2.instruction = Instruction::Kill),
            6 | 7 if let Some(command) = &mut host.command => {
                command.exit_code = random.choice([0, 1, RESTART_CODE]);
            }
            _ if now < host.frozen_until => {}
            8 => host.handle(now, Event::Unhealthy("unhealthy".to_owned())),
            9 => host.handle(now, Event::FilesInvalid("fenced".to_owned())),
            10 => host.handle(now, Event::Failed(Error::new(ErrorKind::Local, "failed"))),
            11 => {
                if let Some(command) = &mut host.command {
                    command.deadline.get_or_insert(now + SECOND);
                }
                host.handle(now, Event::StopSignal);
            }
            _ => {}
        }
    }

    /// Advances the time by one step. A response takes up to `delay` steps.
    fn step(&mut self, delay: u32) {
        self.now += STEP;
        let Self { random, now, hosts, holder, epochs } = self;
        let now = *now;
        holder.take_if(|(_, _, grant)| now >= grant.sent + LEASE);
        for host in &mut *hosts {
            host.run_watchdog(random, now);
            if now < host.frozen_until {
                continue;
            }
            host.run_supervisor(random, now);
            let has_exited = host.lifecycle.phase() == Phase::Exited;
            if let Some((_, _, grant)) =
                holder.as_mut().filter(|holder| holder.1 == host.id && now >= host.isolated_until)
            {
                grant.sent = now;
                host.responses.push((now + STEP * random.u32(..=delay), *grant));
                holder.take_if(|holder| {
                    has_exited || host.lifecycle.ended_epoch >= Some(holder.2.epoch)
                });
            }
            if has_exited {
                host.respawn(random, now);
            }
        }
        for (index, host) in hosts.iter().enumerate() {
            let is_active = host.has_process() || host.address_end > Some(now);
            assert!(
                !is_active || holder.is_some_and(|holder| holder.0 == index),
                "no lease at {now:?}: {host:#?}"
            );
        }
        let connected = hosts
            .iter()
            .enumerate()
            .filter(|(_, host)| now >= host.frozen_until.max(host.isolated_until));
        let best = connected
            .min_by_key(|(_, host)| (host.lifecycle.start_fault().is_some(), host.standby_since));
        if let (None, Some((index, host))) = (&holder, best) {
            *epochs += 1;
            *holder = Some((
                index,
                host.id,
                Grant { epoch: *epochs, sent: now, instruction: Instruction::Run },
            ));
        }
    }
}

/// Runs one schedule, and adds the states that it has visited.
fn run_schedule(mut random: Rng, states: &mut HashSet<Discriminant<State>>) {
    let mut hosts: Vec<_> = (0..3).map(|_| Host::new(&mut random, LEASE)).collect();
    let defects = [Defect::FilesHang, Defect::AddressFails, Defect::RestartsForever];
    hosts.iter_mut().for_each(|host| host.defect = defects.get(random.usize(..6)).copied());
    let (steps, delay) = (random.u32(..600), random.choice([1, 8, 60]).unwrap());
    let mut world = World { random, now: LEASE, hosts, holder: None, epochs: 0 };
    for _ in 0..steps {
        world.inject_fault();
        world.step(delay);
        states.extend(world.hosts.iter().map(|host| discriminant(&host.lifecycle.state)));
    }
    // Each of two other hosts may use up its time to start and to flush.
    let deadline = world.now + SECOND * 240;
    let could_run = world.hosts.iter().any(|host| host.defect.is_none());
    let mut steady_since = world.now;
    while world.now < steady_since + LEASE * 3 {
        world.step(1);
        let works = |host: &Host| {
            host.defect.is_none() && host.has_process() && host.address_end > Some(world.now)
        };
        let explains = |host: &Host| host.lifecycle.failure.is_some();
        if !(if could_run {
            world.hosts.iter().any(works)
        } else {
            world.hosts.iter().any(explains)
        }) {
            steady_since = world.now;
        }
        assert!(world.now < deadline, "the application runs nowhere: {:#?}", world.hosts);
    }
}

#[test]
fn the_application_runs_soon_and_only_under_its_lease() {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("RQ_SEED={seed}");
    let (mut random, mut states) = (Rng::with_seed(seed), HashSet::new());
    (0..300).for_each(|_| run_schedule(random.fork(), &mut states));
    assert_eq!(states.len(), 6, "every state but Exited lasts for a step in some schedule");
}
