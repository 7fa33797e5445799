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
            let host = *random.pick(&world.wait_for_progress());
            let fault = faults.swap_remove(random.index(faults.len()));
            println!("{fault:?}, host {host}");
            world.inject(fault, host);
        }
    }
    world.wait_for_progress();
    (0..2).for_each(|host| world.kill(host));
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
            .flags(["-limit-free-space=8MiB", "-limit-log-bytes=16MiB"])
            .errors_expected()
            .start();
        let (addresses, acknowledgements) = (cluster.http_addrs(), tempfile::tempdir().unwrap());
        for name in NAMES {
            app::create(&addresses, name, &["--size=80MB"]);
        }
        let launch = |host, name| {
            let paths = [
                source("app_python/uploads.py"),
                acknowledgements.path().join(format!("{name}-{host}")),
            ];
            let [script, file] = paths.each_ref().map(|it| it.to_str().unwrap());
            let mut mount =
                app::host(&addresses, name, &["--lease=3s", "--", "python3", script, name, file]);
            let namespace = cluster.network().unwrap().namespace(NODES + host);
            mount
                .launcher
                .splice(..0, ["nsenter".to_owned(), format!("--net=/run/netns/{namespace}")]);
            mount.launch();
            mount
        };
        let hosts = [0, 1].map(|host| NAMES.map(|name| launch(host, name)));
        Self { hosts, cluster, disks, acknowledgements }
    }

    fn acknowledged(&self, name: &str, host: usize) -> String {
        fs::read_to_string(self.acknowledgements.path().join(format!("{name}-{host}")))
            .unwrap_or_default()
    }

    /// Waits until each application has committed twice, and returns its host.
    fn wait_for_progress(&self) -> [usize; 3] {
        let rows = |name, host| self.acknowledged(name, host).matches("row").count();
        NAMES.map(|name| (name, [rows(name, 0), rows(name, 1)])).map(|(name, before)| {
            let active = || (0..2).find(|host| rows(name, *host) > before[*host] + 1);
            wait_until(&format!("the application {name} works"), || active().is_some());
            active().unwrap()
        })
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
    fn inject(&mut self, fault: Fault, host: usize) {
        let leader = self.cluster.wait_leader();
        match fault {
            Fault::KillHost | Fault::KillHostAndLeader => {
                self.kill(host);
                if matches!(fault, Fault::KillHostAndLeader) {
                    self.inject(Fault::KillLeader, host);
                }
                self.wait_for_progress();
                for mount in &mut self.hosts[host] {
                    mount.launch().wait_for("Standby");
                }
            }
            Fault::FreezeHost => {
                self.signal(host, Signal::STOP);
                self.wait_for_progress();
                self.signal(host, Signal::CONT);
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
            Fault::IsolateHost | Fault::IsolateLeader => {
                let victim =
                    if matches!(fault, Fault::IsolateHost) { NODES + host } else { leader };
                self.cluster.network().unwrap().isolate(&[victim]);
                self.wait_for_progress();
                self.cluster.network().unwrap().heal();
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
