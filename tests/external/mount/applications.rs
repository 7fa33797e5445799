//! Unmodified applications on mounts: `clients/mount_django`, `clients/mount_pocketbase`, and the `sqlite3` shell.
//!
//! Both web applications store numbers, and start from a database that has the number 0 and an older schema.

use std::{env, fs, path::Path, process::Command, thread};

use rq_tests::{
    Connection, Mount, Process, Request, Response, binaries, cluster::Cluster, free_addresses,
    manual, wait_until,
};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{need_fuse, rqctl, shell, text_of};
use crate::clients::{install, need_python, place, source, tool};

/// The credentials of the superuser.
const EMAIL: &str = "admin@example.com";
const PASSWORD: &str = "a long password";

pub(super) fn need_django() -> Result<(), String> {
    need_fuse()?;
    need_python("mount_django")
}

pub(crate) fn need_pocketbase() -> Result<(), String> {
    need_fuse()?;
    crate::skipping::need_go_proxy()?;
    install("mount_pocketbase", "main.go", |directory| {
        let mut go = Command::new("go");
        go.args(["build", "-o"]).arg(directory.join("pocketbase")).env("CGO_ENABLED", "0");
        tool(go.current_dir(source("mount_pocketbase")))
    })
}

/// The HTTP API of an application on one host.
struct Api {
    address: String,
    /// The target that lists and adds numbers.
    target: &'static str,
}

fn post(target: &str, body: &Value) -> Request {
    Request::post(target, body.to_string()).header("Content-Type", "application/json")
}

impl Api {
    fn new(target: &'static str) -> Self {
        Self { address: free_addresses().0, target }
    }

    fn send(&self, request: &Request) -> Result<Response, String> {
        let response = Connection::open(&self.address).and_then(|mut it| it.request(request));
        let response = response.map_err(|error| error.to_string())?;
        if response.status < 300 { Ok(response) } else { Err(response.text()) }
    }

    fn wait_ready(&self) {
        wait_until("the application responds", || self.send(&Request::get(self.target)).is_ok());
    }

    fn add(&self, number: u64) -> Result<Response, String> {
        self.send(&post(self.target, &json!({ "number": number })))
    }

    /// Adds numbers, and asserts that no request fails.
    fn add_all(&self, numbers: impl Iterator<Item = u64>) {
        for number in numbers {
            self.add(number).unwrap();
        }
    }

    /// The stored numbers, in ascending order.
    fn numbers(&self) -> Vec<u64> {
        let list = self.send(&Request::get(self.target)).unwrap().json();
        let items = list["items"].as_array().unwrap();
        let mut numbers: Vec<u64> = items.iter().map(|it| it["number"].as_u64().unwrap()).collect();
        numbers.sort_unstable();
        numbers
    }
}

/// Starts a cluster, and loads an application's database.
fn cluster_with(database: &Path) -> Cluster {
    let cluster = Cluster::start(3);
    rqctl(&cluster.http_addrs(), &["load", database.to_str().unwrap(), "--yes"]).unwrap();
    cluster
}

/// Kills a host while its application writes, and then the leader. The other host must have every acknowledged number.
fn fail_over(cluster: &mut Cluster, host: &Mount, api: &Api, survivor: &Api) {
    let mut acknowledged = api.numbers();
    let added: Vec<u64> = thread::scope(|scope| {
        let writer = scope
            .spawn(|| (1000..1500).take_while(|it| api.add(*it).is_ok()).collect::<Vec<u64>>());
        wait_until("the application writes", || api.numbers().contains(&1010));
        // No process may notice that another has died, and give up the host's leases.
        host.signal_host(Signal::STOP);
        host.signal_host(Signal::KILL);
        writer.join().unwrap()
    });
    survivor.wait_ready();
    survivor.add_all(2000..2010);
    let leader = cluster.wait_leader();
    cluster.kill(leader);
    survivor.add_all(2010..2020);

    acknowledged.extend(added.into_iter().chain(2000..2020));
    let stored = survivor.numbers();
    acknowledged.retain(|number| !stored.contains(number));
    assert!(acknowledged.is_empty(), "acknowledged and lost: {acknowledged:?}");
    assert_eq!(cluster.node(cluster.wait_leader()).value("PRAGMA integrity_check"), "ok");
}

pub(super) fn django_runs_on_two_mounts() {
    let python = place("mount_django").join("venv/bin/python");
    let program = source("mount_django").join("app.py");
    let migrate = |database: &Path, target: &[&str]| {
        let mut command = Command::new(&python);
        command.arg(&program).arg(database).arg("migrate").args(target);
        text_of(&command.output().unwrap()).unwrap()
    };
    let directory = tempfile::tempdir().unwrap();
    let existing = directory.path().join("app.db");
    migrate(&existing, &["auth", "0001"]);
    shell(&existing, "INSERT INTO auth_group (name) VALUES ('0')").unwrap();
    let mut cluster = cluster_with(&existing);

    let apis = [Api::new("/notes"), Api::new("/notes")];
    let mounts = apis.each_ref().map(|api| {
        let mut words = vec!["--", python.to_str().unwrap(), program.to_str().unwrap()];
        words.extend(["mnt/app.db", "runserver", "--noreload", api.address.as_str()]);
        Mount::start(&cluster.http_addrs(), &words)
    });
    apis.iter().for_each(Api::wait_ready);
    assert!(migrate(&mounts[0].database(), &[]).contains("Applying auth.0012"));
    assert!(migrate(&mounts[1].database(), &[]).contains("No migrations to apply"));
    thread::scope(|scope| {
        scope.spawn(|| apis[0].add_all(1..30));
        apis[1].add_all(30..60);
    });
    for api in &apis {
        assert_eq!(api.numbers(), (0..60).collect::<Vec<u64>>());
    }

    fail_over(&mut cluster, &mounts[0], &apis[0], &apis[1]);
    let count = cluster.node(cluster.wait_leader()).value("SELECT count(*) FROM auth_group");
    assert_eq!(count, apis[1].numbers().len());
}

pub(super) fn pocketbase_fails_over_and_stays_on_the_cluster() {
    let program = place("mount_pocketbase").join("pocketbase");
    let existing = tempfile::tempdir().unwrap();
    for words in [vec!["migrate"], vec!["superuser", "create", EMAIL, PASSWORD]] {
        tool(Command::new(&program).args(words).arg("--dir").arg(existing.path())).unwrap();
    }
    let mut cluster = cluster_with(&existing.path().join("data.db"));
    let start = |api: &Api| {
        let mut words = vec!["--exclusive", "--lease=8s", "--bind=data/data.db", "--"];
        words.extend(["env", "SCHEMA_VERSION=2", program.to_str().unwrap(), "serve"]);
        words.extend(["--dev=false", "--dir=data", "--http", api.address.as_str()]);
        let mut mount = Mount::new(&cluster.http_addrs(), &words);
        fs::create_dir(mount.path("data")).unwrap();
        mount.launch().wait_for("Standby");
        mount
    };
    let apis = ["/api/collections/notes/records?perPage=1000"; 2].map(Api::new);
    let first = start(&apis[0]);
    apis[0].wait_ready();
    let mut second = start(&apis[1]);
    apis[0].add_all(1..60);
    assert_eq!(apis[0].numbers(), (0..60).collect::<Vec<u64>>());
    assert!(apis[1].add(60).is_err(), "a standby runs no application");

    fail_over(&mut cluster, &first, &apis[0], &apis[1]);
    back_up_and_try_to_restore(&second, &apis[1]);
    apis[1].add(4000).unwrap();
    // The migration has added this column.
    let count = cluster.node(cluster.wait_leader()).value("SELECT count(author) FROM notes");
    assert_eq!(count, apis[1].numbers().len());
    assert_eq!(second.log().matches("Mounted").count(), 1);
    assert_eq!(second.stop(), Some(0));
}

/// The backup checkpoints and copies the files. The restore tries to rename them.
fn back_up_and_try_to_restore(host: &Mount, api: &Api) {
    let credentials = json!({ "identity": EMAIL, "password": PASSWORD });
    let login = post("/api/collections/_superusers/auth-with-password", &credentials);
    let session = api.send(&login).unwrap().json();
    let token = session["token"].as_str().unwrap();
    let send = |request: Request| api.send(&request.header("Authorization", token)).unwrap();

    api.add_all(3000..3100);
    send(post("/api/backups", &json!({ "name": "all.zip" })));
    let mut unzip = Command::new("python3");
    unzip.args(["-m", "zipfile", "--extract", "data/backups/all.zip", "backup"]);
    tool(unzip.current_dir(host.path("."))).unwrap();
    let check = "PRAGMA integrity_check; SELECT count(*) FROM notes";
    let expected = format!("ok\n{}", api.numbers().len());
    assert_eq!(shell(&host.path("backup/data.db"), check).unwrap(), expected);

    api.add(3100).unwrap();
    send(Request::post("/api/backups/all.zip/restore", ""));
    wait_until("the restore fails", || {
        send(Request::get("/api/logs?filter=level=8")).text().contains("resource busy")
    });
    assert!(api.numbers().contains(&3100));
}

pub(super) fn the_documented_shell_commands_survive_a_failover() {
    let [rqctl_directory, rqd_directory] =
        [binaries::rqctl(), binaries::rqd()].map(|it| it.parent().unwrap().display());
    let path = format!("{rqctl_directory}:{rqd_directory}:{}", env::var("PATH").unwrap());
    let home = tempfile::tempdir().unwrap();
    let command = |script: &str| {
        let mut sh = Command::new("sh");
        sh.args(["-ec", script]).current_dir(home.path()).env_clear().env("PATH", &path);
        sh.env("HOME", home.path()).env("TMPDIR", home.path());
        sh
    };
    let mut demo = Process::start_command(command("exec rqctl demo --no-shell --mount mnt"));
    wait_until("the demo is mounted", || {
        assert!(demo.try_wait().is_none(), "{:?}", demo.stderr());
        demo.stdout().concat().contains("sqlite3 mnt/app.db")
    });
    let blocks = manual::blocks(&manual::read("man/tutorial.md"), "sh");
    let block = blocks.iter().find(|lines| lines.concat().starts_with("sqlite3 mnt/app.db"));
    let output = text_of(&command(&block.unwrap().join("\n")).output().unwrap()).unwrap();
    assert!(output.contains("was killed"), "{output}");
    assert!(output.lines().any(|line| line == "100"), "{output}");
    demo.signal(Signal::TERM);
    wait_until("the demo exits", || demo.try_wait().is_some());
    assert!(!home.path().join("mnt/app.db").exists());
}
