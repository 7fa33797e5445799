//! The directories of 0.4.0 and later open completely, and the hosts and nodes of the previous release work with
//! those of this one.

use std::{fs, path::Path, process::Command};

use rq_tests::{Mount, app, binaries, lan, wait_until};

use crate::{
    clients::{source, tool},
    mount::{need_fuse, rqctl, shell},
    releases::{
        FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8, FORMAT_9, FORMAT_10, FORMAT_11, RELEASE_0_10,
        RELEASE_0_11, Release, previous_rqctl, previous_rqd,
    },
    upgrade::start_at,
};

const RELEASES: [Release; 9] = [
    FORMAT_5,
    FORMAT_6,
    FORMAT_7,
    FORMAT_8,
    FORMAT_9,
    FORMAT_10,
    RELEASE_0_10,
    RELEASE_0_11,
    FORMAT_11,
];
/// The HTTP port of the first stored node.
const FIRST_PORT: u16 = 4921;
/// Connects to the node with the stored Compose project.
const RQCTL: &str = "rqctl --host 127.0.0.1:4931";

pub(super) fn need() -> Result<(), String> {
    need_fuse()?;
    previous_rqd().and(previous_rqctl()).map(drop)
}

#[track_caller]
fn assert_files(directory: &Path, expected: &Path) {
    let script = source("app_python").join("compare_tree.py");
    tool(Command::new("python3").arg(script).arg(directory).arg(expected)).unwrap();
}

pub(super) fn stored_directories_open() {
    RELEASES.iter().for_each(assert_directories_open);
}

fn assert_directories_open(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("apps");
    let path = |name: &str| data.join(name).display().to_string();
    let cluster = start_at(FIRST_PORT, &data, binaries::rqd());
    let hosts = cluster.http_addrs();
    let exports: [(&[&str], &str); 5] = [
        (&["wiki"], "expected.json"),
        (&["wiki", "--from", &path("archive")], "expected.json"),
        (&["wiki", "--at", "first"], "expected-first.json"),
        (&["wiki", "--from", &path("backups")], "expected-first.json"),
        (&["copy"], "expected-first.json"),
    ];
    for (number, (arguments, expected)) in exports.into_iter().enumerate() {
        let target = path(&format!("export-{number}"));
        rqctl(&hosts, &[&["app", "export", "--to", &target], arguments].concat()).unwrap();
        assert_files(Path::new(&target), &data.join(expected));
    }

    let mut host = app::host(&hosts, "wiki", &["--", "sleep", "1000"]);
    fs::rename(data.join("host-cache"), host.path("cache")).unwrap();
    host.launch().wait_for("Mounted");
    assert_files(&host.path("mnt"), &data.join("expected.json"));
    for database in ["mnt/wal.db", "mnt/journal.db"] {
        let result = shell(&host.path(database), "PRAGMA integrity_check; SELECT count(*) FROM t");
        assert_eq!(result.unwrap().trim(), "ok\n100", "{database}");
    }
}

/// The application moves between an old and a new host while none, some and all of the nodes are upgraded.
pub(super) fn an_application_runs_throughout_a_rolling_upgrade() {
    let directory = FORMAT_11.data();
    let data = directory.path().join("apps");
    let mut cluster = start_at(FIRST_PORT, &data, &previous_rqd().unwrap());
    let acknowledged = data.join("acknowledged");
    let script = r#"while sqlite3 mnt/wal.db 'CREATE TABLE IF NOT EXISTS new (x); INSERT INTO new VALUES (1)'
        do echo >> "$0"; sleep 0.05; done"#;
    let command = ["--lease=10s", "--", "sh", "-c", script, acknowledged.to_str().unwrap()];
    let commits = || fs::metadata(&acknowledged).map_or(0, |metadata| metadata.len());
    let wait_for_commits = || {
        let before = commits();
        wait_until("the application commits", || commits() > before + 2);
    };
    let programs = [binaries::rqctl(), &previous_rqctl().unwrap()];
    for step in 0..5 {
        let mut host = Mount::with_program(programs[step % 2], &cluster.http_addrs(), &command);
        host.subcommand = ["app", "run", "wiki"].map(str::to_owned).into();
        host.launch().wait_for("Mounted");
        wait_for_commits();
        if step < 3 {
            cluster.stop(step);
            cluster.node_mut(step).use_program(binaries::rqd());
            cluster.launch_again(step);
            cluster.wait_ready(step);
            wait_for_commits();
        }
        host.stop();
    }
    let export = data.join("export");
    rqctl(&cluster.http_addrs(), &["app", "export", "wiki", "--to", export.to_str().unwrap()])
        .unwrap();
    let rows = shell(&export.join("wal.db"), "SELECT count(*) FROM new").unwrap();
    assert!(rows.trim().parse::<u64>().unwrap() >= commits(), "{rows} rows of {}", commits());
    cluster.assert_equal_images();
}

fn start_compose_node() -> lan::Machine {
    let directory = FORMAT_6.data();
    let [mut machine, ..] = lan::boot_three();
    tool(
        Command::new("cp")
            .arg("-a")
            .arg(directory.path().join("compose"))
            .arg(machine.path("stored")),
    )
    .unwrap();
    machine.start(
        "node",
        "rqd -node-id 1 -http-addr 127.0.0.1:4931 -raft-addr 127.0.0.1:4932 stored/node-1",
    );
    wait_until("the node is ready", || machine.run(&format!("{RQCTL} health")).is_ok());
    machine
}

pub(super) fn the_stored_compose_project_is_exported() {
    // Each export has a random project name.
    let comparison = format!(
        "{RQCTL} app export wiki --to /srv/exported
         mkdir expected; tar -xf stored/expected-export.tar -C expected
         for tree in expected exported; do
             sed -Ei 's/wiki-[0-9a-f]+/wiki/' $tree/.env $tree/.rq/override.yaml
             find $tree -printf '%P %M %U %G\\n' | sort >$tree.list
         done
         diff expected.list exported.list && diff -r expected exported"
    );
    start_compose_node().run(&comparison).unwrap();
}

/// The image has no program, so the host gets only as far as starting the container.
pub(super) fn the_stored_compose_project_finds_its_image() {
    let mut machine = start_compose_node();
    machine.start_docker();
    machine.run("docker load -i stored/image.tar").unwrap();
    machine
        .start("host", &format!("{RQCTL} app run wiki /srv/wiki --compose --cache-dir /srv/cache"));
    wait_until("the host creates the service's container", || {
        machine.run("sleep 0.5; docker ps --all --no-trunc --format '{{.Command}} {{.Labels}}' | grep '/none.*model.json'").is_ok()
    });
}
