//! Bank transfers on two mounts, from Python and from a static Go program, beside HTTP writers and under faults.
//!
//! `RQ_SEED` selects the faults, and `RQ_NEMESIS_ROUNDS` how often each is injected.

use std::{
    collections::BTreeSet,
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use rq_tests::{
    Connection, Mount, Random, Request,
    cluster::{Cluster, Disk, Forming, Image, Network, StopClientsOnDrop},
    signal_process, wait_until,
};
use rustix::process::Signal;
use serde_json::json;

use super::{need_fuse, shell};
use crate::clients::{install, place, source, tool};

const SCHEMA: &str = r#"["CREATE TABLE transfers (id INTEGER PRIMARY KEY, payer, payee, amount, memo)",
    "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance)",
    "INSERT INTO accounts VALUES (0, 0), (1, 0), (2, 0), (3, 0)"]"#;
/// Counts the accounts whose balance does not follow from the transfers.
const WRONG_BALANCES: &str = "SELECT count(*) FROM accounts AS a WHERE balance <> \
                              (SELECT total(amount * ((payee = a.id) - (payer = a.id))) FROM transfers)";
const MAINTENANCE: [&str; 7] = [
    "PRAGMA wal_checkpoint(PASSIVE)",
    "PRAGMA wal_checkpoint(FULL)",
    "PRAGMA wal_checkpoint(RESTART)",
    "PRAGMA wal_checkpoint(TRUNCATE)",
    "VACUUM",
    "CREATE TABLE IF NOT EXISTS scratch AS SELECT zeroblob(50000); DROP TABLE IF EXISTS scratch",
    // The cluster rejects this commit.
    "BEGIN IMMEDIATE; UPDATE accounts SET balance = 1e9; PRAGMA schema_version = 0; COMMIT",
];

#[derive(Clone, Copy, Debug)]
enum Fault {
    KillApplications,
    KillAgent,
    KillFileServer,
    LoseCache,
    KillLeader,
    IsolateMount,
    IsolateLeader,
    FillCacheDisk,
    FillLeaderDisk,
}

/// What the clients share.
#[derive(Default)]
struct Bank {
    /// How many of the applications are written in Python. The others are written in Go.
    python_applications: usize,
    last_id: AtomicU64,
    /// The IDs of the acknowledged transfers, in that order.
    acknowledged: Mutex<Vec<u64>>,
    /// The number of checked reads of each application, and last the number of HTTP transfers.
    progress: [AtomicU64; 5],
    applications: [Mutex<Option<Child>>; 4],
    has_ended: AtomicBool,
}

pub(super) fn need() -> Result<(), String> {
    need_fuse()?;
    crate::skipping::need_go_proxy()?;
    install("mount_go", "main.go", |place| {
        let mut go = Command::new("go");
        go.args(["build", "-o"]).arg(place.join("worker")).env("CGO_ENABLED", "0");
        tool(go.current_dir(source("mount_go")))
    })
}

impl Bank {
    fn transfer(&self, random: &mut Random) -> (u64, String) {
        let id = self.last_id.fetch_add(1, Ordering::Relaxed);
        let [payer, payee, amount] = [4, 4, 100].map(|limit| random.below(limit));
        (
            id,
            format!(
                "UPDATE accounts SET balance = balance - {amount} WHERE id = {payer}; \
             INSERT INTO transfers VALUES ({id}, {payer}, {payee}, {amount}, randomblob(60)); \
             UPDATE accounts SET balance = balance + {amount} WHERE id = {payee}"
            ),
        )
    }

    /// Runs one process of an application until it dies.
    fn run_application(&self, number: usize, database: &Path, random: &mut Random) -> Option<()> {
        let is_python = number < self.python_applications;
        let mut command = Command::new(if is_python {
            PathBuf::from("python3")
        } else {
            place("mount_go").join("worker")
        });
        command.args(is_python.then(|| source("mount_python").join("worker.py"))).arg(database);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut input = child.stdin.take().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap()).lines();
        let former = self.applications[number].lock().unwrap().replace(child);
        drop(former.map(|mut child| child.wait()));
        let mut run = |sql: &str| {
            writeln!(input, "{sql}").ok()?;
            let line = output.next()?.ok()?;
            // `READ SHM` finds no file while the mount restarts.
            let lacks_object = line.replace("-shm: no such file", "").contains("no such");
            assert!(!line.contains("malformed") && !lacks_object, "{sql}: {line}");
            Some(line)
        };
        while !self.has_ended.load(Ordering::Relaxed) {
            let (id, sql) = self.transfer(random);
            let begin = random.pick(&["BEGIN", "BEGIN IMMEDIATE", "BEGIN IMMEDIATE; READ SHM"]);
            let is_committed = run(&format!("{begin}; {sql}; COMMIT"))?.starts_with("ok");
            self.acknowledged.lock().unwrap().extend(is_committed.then_some(id));
            if random.below(6) == 0 {
                run(random.pick::<&str>(&MAINTENANCE))?;
            }
            thread::sleep(Duration::from_millis(random.below(40)));
            let Some(newest) = self.acknowledged.lock().unwrap().last().copied() else { continue };
            let seen = run(&format!(
                "BEGIN; SELECT 1 FROM accounts; READ SHM; \
                 SELECT count(*) || ' newest, ' || ({WRONG_BALANCES}) || ' wrong' FROM transfers WHERE id = {newest}; COMMIT"
            ))?;
            if seen.starts_with("ok") {
                assert_eq!(seen, "ok 1 newest, 0 wrong", "application {number}, transfer {newest}");
                self.progress[number].fetch_add(is_committed.into(), Ordering::Relaxed);
            }
        }
        Some(())
    }

    fn write_over_http(&self, addresses: &[String], random: &mut Random) {
        let (id, sql) = self.transfer(random);
        let request = Request::post("/db/execute?transaction", json!([sql]).to_string());
        let connection =
            Connection::open_within(random.pick::<String>(addresses), Duration::from_secs(3));
        if connection
            .and_then(|mut it| it.request(&request))
            .is_ok_and(|it| it.status == 200 && !it.text().contains("error"))
        {
            self.acknowledged.lock().unwrap().push(id);
            self.progress[4].fetch_add(1, Ordering::Relaxed);
        }
        thread::sleep(Duration::from_millis(random.below(60)));
    }

    fn wait_for_progress(&self) {
        let before = self.progress.each_ref().map(|count| count.load(Ordering::Relaxed));
        for (count, before) in self.progress.iter().zip(before) {
            wait_until("every client works again", || count.load(Ordering::Relaxed) > before + 2);
        }
    }
}

pub(super) fn bank_transfers() {
    run_bank(&Bank { python_applications: 2, ..Bank::default() });
}

/// Also runs on machines that cannot build the Go program.
pub(super) fn bank_transfers_from_python() {
    run_bank(&Bank { python_applications: 4, ..Bank::default() });
}

fn run_bank(bank: &Bank) {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let disks = [(); 5].map(|()| Disk::create(400 << 20).unwrap());
    let builder = Cluster::builder(3)
        .flags([rq_tests::SHORT_ELECTION_TIMEOUT])
        .forming(Forming::Expect)
        .network(Network::create(5, seed).unwrap());
    let builder =
        builder.directories(disks[..3].iter().map(|disk| disk.path().join("data")).collect());
    let mut cluster = builder.flags(["-limit-free-space=8MiB"]).errors_expected().start();
    let addresses = cluster.http_addrs();
    cluster.node(0).execute(SCHEMA);
    let mut mounts = [3, 4].map(|host| {
        let mut mount = Mount::new(&addresses, &[]);
        let namespace = cluster.network().unwrap().namespace(host);
        mount.launcher.splice(..0, ["nsenter".to_owned(), format!("--net=/run/netns/{namespace}")]);
        std::os::unix::fs::symlink(disks[host].path(), mount.path("cache")).unwrap();
        mount.launch().wait_for("Mounted");
        mount
    });
    thread::scope(|scope| {
        let _stop = StopClientsOnDrop(&bank.has_ended);
        for number in 0..5 {
            let database = mounts[number % 2].database();
            let mut random = Random::new(random.number());
            let addresses = &addresses;
            scope.spawn(move || {
                while !bank.has_ended.load(Ordering::Relaxed) {
                    match number {
                        4 => bank.write_over_http(addresses, &mut random),
                        _ => drop(bank.run_application(number, &database, &mut random)),
                    }
                }
            });
        }
        for _ in 0..env::var("RQ_NEMESIS_ROUNDS").map_or(2, |rounds| rounds.parse().unwrap()) {
            let mut faults = Fault::ALL.to_vec();
            while !faults.is_empty() {
                bank.wait_for_progress();
                let host = random.index(2);
                let fault = faults.swap_remove(random.index(faults.len()));
                println!("{fault:?}, host {host}");
                fault.inject(bank, &mut cluster, &mut mounts[host], 3 + host, &disks);
            }
        }
        bank.wait_for_progress();
    });
    compare_copies(bank, &mut cluster, &mut mounts);
}

impl Fault {
    const ALL: [Self; 9] = [
        Self::KillApplications,
        Self::KillAgent,
        Self::KillFileServer,
        Self::LoseCache,
        Self::KillLeader,
        Self::IsolateMount,
        Self::IsolateLeader,
        Self::FillCacheDisk,
        Self::FillLeaderDisk,
    ];

    /// Injects the fault, and undoes it. `host` is the mount's number in the network, and that of its disk.
    fn inject(
        self,
        bank: &Bank,
        cluster: &mut Cluster,
        mount: &mut Mount,
        host: usize,
        disks: &[Disk],
    ) {
        let leader = cluster.wait_leader();
        let victim =
            if matches!(self, Self::IsolateLeader | Self::FillLeaderDisk) { leader } else { host };
        let pause = |milliseconds| thread::sleep(Duration::from_millis(milliseconds));
        match self {
            Self::KillApplications => {
                for application in bank.applications.iter().cycle().take(16) {
                    application.lock().unwrap().as_mut().unwrap().kill().unwrap();
                    pause(110);
                }
            }
            Self::KillAgent => {
                for _ in 0..3 {
                    signal_process(mount.agent(), Signal::KILL);
                    pause(600);
                }
            }
            Self::KillFileServer => mount.launch().wait_for("Mounted"),
            Self::LoseCache => {
                mount.signal_host(Signal::KILL);
                mount.wait();
                // A power cut loses any part of the unsynced files.
                let lost = ["db.sqlite-wal", "db.sqlite"][host % 2];
                fs::remove_file(mount.path("cache/rq-copy").join(lost)).unwrap();
                mount.launch().wait_for("Mounted");
            }
            Self::KillLeader => {
                cluster.kill(leader);
                bank.wait_for_progress();
                cluster.launch_again(leader);
                cluster.wait_all_ready();
            }
            Self::IsolateMount | Self::IsolateLeader => {
                cluster.network().unwrap().isolate(&[victim]);
                pause(2500);
                cluster.network().unwrap().heal();
            }
            Self::FillCacheDisk | Self::FillLeaderDisk => {
                disks[victim].fill(0);
                pause(2000);
                disks[victim].release();
            }
        }
    }
}

fn compare_copies(bank: &Bank, cluster: &mut Cluster, mounts: &mut [Mount]) {
    let acknowledged: BTreeSet<u64> = bank.acknowledged.lock().unwrap().iter().copied().collect();
    println!("{} transfers were acknowledged", acknowledged.len());
    // After this acknowledged write, every mount also has the commits whose outcome was unknown.
    shell(&mounts[0].database(), "PRAGMA user_version = 1").unwrap();
    for mount in &mut *mounts {
        let stored = shell(&mount.database(), "SELECT id FROM transfers").unwrap();
        let stored: BTreeSet<u64> = stored.lines().map(|id| id.parse().unwrap()).collect();
        assert_eq!(
            acknowledged.difference(&stored).next(),
            None,
            "an acknowledged transfer is lost"
        );
        assert_eq!(
            shell(&mount.database(), &format!("PRAGMA integrity_check; {WRONG_BALANCES}")).unwrap(),
            "ok\n0"
        );
        assert_eq!(mount.stop(), Some(0));
        assert!(!mount.log().contains("differs from the cluster's"));
    }
    cluster.assert_equal_images();
    let image = |path: PathBuf| Image::read(&path).unwrap().without_applied_index();
    let expected = image(cluster.directory(0).join("db.sqlite"));
    for mount in mounts {
        assert_eq!(image(mount.path("cache/rq-copy/db.sqlite")).differing_pages(&expected), [0; 0]);
    }
}
