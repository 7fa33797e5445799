//! Three applications on two hosts store files, and rows that name them, under faults: `clients/app_python/uploads.py`.
//!
//! `RQ_SEED` selects the order of the faults, and `RQ_NEMESIS_ROUNDS` how often each is injected.

use std::{collections::BTreeSet, env, fs, thread, time::Duration};

use rq_tests::{
    Mount, Random, app,
    cluster::{Cluster, Disk, Forming, Network},
    wait_until,
};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::{clients::source, mount::shell};

/// The names of the directories, which are also their journal modes.
const NAMES: [&str; 3] = ["wal", "delete", "persist"];
const NODES: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Fault {
    KillHost,
    FreezeHost,
    IsolateHost,
    KillLeader,
    KillHostAndLeader,
    FreezeLeader,
    IsolateLeader,
    FillLeaderDisk,
    FillAllDisks,
}

const FAULTS: [Fault; 9] = [
    Fault::KillHost,
    Fault::FreezeHost,
    Fault::IsolateHost,
    Fault::KillLeader,
    Fault::KillHostAndLeader,
    Fault::FreezeLeader,
    Fault::IsolateLeader,
    Fault::FillLeaderDisk,
    Fault::FillAllDisks,
];

struct World {
    /// The supervisors of each application on each host.
    hosts: [[Mount; 3]; 2],
    /// The host that runs. The other starts only for a fault of this host, which keeps the test's load low.
    active: usize,
    cluster: Cluster,
    disks: [Disk; NODES],
    /// Has a file `NAME-HOST` with what each application was told is stored.
    acknowledgements: TempDir,
}

pub(super) fn no_commit_or_synced_file_is_lost() {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let mut world = World::start(seed);
    for _ in 0..env::var("RQ_NEMESIS_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap()) {
        let mut faults = FAULTS.to_vec();
        while !faults.is_empty() {
            world.wait_for_progress();
            let fault = faults.swap_remove(random.index(faults.len()));
            println!("{fault:?}");
            world.inject(fault);
        }
    }
    world.wait_for_progress();
    world.kill(world.active);
    NAMES.into_iter().for_each(|name| world.check(name));
    world.cluster.assert_equal_images();
}

impl World {
    fn start(seed: u64) -> Self {
        let disks = [(); NODES].map(|()| Disk::create(400 << 20).unwrap());
        let cluster = Cluster::builder(NODES)
            .forming(Forming::Expect)
            .network(Network::create(NODES + 2, seed).unwrap())
            .directories(disks.iter().map(|disk| disk.path().join("data")).collect())
            .flags([
                "-limit-free-space=8MiB",
                "-limit-log-bytes=16MiB",
                "-raft-election-timeout=2s",
            ])
            .errors_expected()
            .start();
        let (addresses, acknowledgements) = (cluster.http_addrs(), tempfile::tempdir().unwrap());
        for name in NAMES {
            app::create(&addresses, name, &["--size=80MB"]);
        }
        let prepare = |host, name| {
            let paths = [
                source("app_python/uploads.py"),
                acknowledgements.path().join(format!("{name}-{host}")),
            ];
            let [script, file] = paths.each_ref().map(|it| it.to_str().unwrap());
            let mut mount =
                app::host(&addresses, name, &["--lease=5s", "--", "python3", script, name, file]);
            let namespace = cluster.network().unwrap().namespace(NODES + host);
            mount
                .launcher
                .splice(..0, ["nsenter".to_owned(), format!("--net=/run/netns/{namespace}")]);
            mount
        };
        let hosts = [0, 1].map(|host| NAMES.map(|name| prepare(host, name)));
        let mut world = Self { hosts, active: 1, cluster, disks, acknowledgements };
        world.start_other_host();
        world
    }

    fn acknowledged(&self, name: &str, host: usize) -> String {
        fs::read_to_string(self.acknowledgements.path().join(format!("{name}-{host}")))
            .unwrap_or_default()
    }

    /// Waits until each application has committed twice on the active host.
    fn wait_for_progress(&self) {
        let rows = |name| self.acknowledged(name, self.active).matches("row").count();
        for (name, before) in NAMES.map(|name| (name, rows(name))) {
            wait_until(&format!("the application {name} works"), || rows(name) > before + 1);
        }
    }

    fn start_other_host(&mut self) {
        self.active = 1 - self.active;
        for mount in &mut self.hosts[self.active] {
            mount.launch().wait_for("Standby");
        }
    }

    /// Cuts the active host off until the other has taken over, and lets the former host find that out.
    fn replace_host(&mut self, set_cut_off: impl Fn(&Self, usize, bool)) {
        let former = self.active;
        self.start_other_host();
        set_cut_off(self, former, true);
        self.wait_for_progress();
        set_cut_off(self, former, false);
        for mount in &self.hosts[former] {
            wait_until("the former host stops its application", || mount.children().is_empty());
        }
        self.kill(former);
    }

    fn set_isolated(&self, member: usize, is_isolated: bool) {
        let network = self.cluster.network().unwrap();
        if is_isolated {
            network.isolate(&[member]);
        } else {
            network.heal();
        }
    }

    fn signal(&self, host: usize, signal: Signal) {
        self.hosts[host].iter().for_each(|mount| mount.signal_host(signal));
    }

    fn kill(&self, host: usize) {
        self.signal(host, Signal::STOP);
        for mount in &self.hosts[host] {
            assert!(!mount.log().contains("Traceback"), "an application got an error");
        }
        self.signal(host, Signal::KILL);
    }

    /// Injects a fault, waits until all applications work in spite of the fault if they can, and undoes the fault.
    fn inject(&mut self, fault: Fault) {
        let leader = self.cluster.wait_leader();
        match fault {
            Fault::KillHost | Fault::KillHostAndLeader => {
                self.start_other_host();
                self.kill(1 - self.active);
                if matches!(fault, Fault::KillHostAndLeader) {
                    self.inject(Fault::KillLeader);
                }
            }
            Fault::FreezeHost => self.replace_host(|world, host, is_frozen| {
                world.signal(host, if is_frozen { Signal::STOP } else { Signal::CONT });
            }),
            Fault::IsolateHost => {
                self.replace_host(|world, host, is_cut| world.set_isolated(NODES + host, is_cut));
            }
            Fault::KillLeader => {
                self.cluster.kill(leader);
                self.wait_for_progress();
                self.cluster.launch_again(leader);
            }
            Fault::FreezeLeader => {
                self.cluster.pause(leader);
                self.wait_for_progress();
                self.cluster.resume(leader);
            }
            Fault::IsolateLeader => {
                self.set_isolated(leader, true);
                self.wait_for_progress();
                self.set_isolated(leader, false);
            }
            Fault::FillLeaderDisk | Fault::FillAllDisks => {
                let disks = if matches!(fault, Fault::FillAllDisks) {
                    &self.disks[..]
                } else {
                    &self.disks[leader..=leader]
                };
                disks.iter().for_each(|disk| disk.fill(0));
                thread::sleep(Duration::from_secs(2));
                disks.iter().for_each(Disk::release);
            }
        }
        self.cluster.wait_all_ready();
    }

    fn check(&self, name: &str) {
        let mut host =
            app::host(&self.cluster.http_addrs(), name, &["--lease=8s", "--", "sleep", "1000"]);
        host.launch().wait_for("Mounted");
        assert_eq!(shell(&host.database(), "PRAGMA integrity_check").unwrap(), "ok");
        let rows = shell(&host.database(), "SELECT name FROM uploads").unwrap();
        let rows: BTreeSet<_> = rows.lines().collect();
        let acknowledged = self.acknowledged(name, 0) + &self.acknowledged(name, 1);
        let of_kind = |kind| acknowledged.lines().filter_map(move |line| line.strip_prefix(kind));
        assert_eq!(of_kind("row ").find(|row| !rows.contains(row)), None, "{name} lost a commit");
        for file in of_kind("file ").chain(rows.iter().copied()) {
            let contents = fs::read_to_string(host.path("mnt").join(file));
            assert!(contents.is_ok_and(|it| it == file.repeat(600)), "{name} lost the file {file}");
        }
        println!("{name}: {} commits were acknowledged", of_kind("row ").count());
        host.stop();
    }
}
