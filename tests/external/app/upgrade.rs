//! The directories of 0.4.0 open completely, and its hosts and nodes work with those of this version.

use std::{fs, path::Path, process::Command};

use rq_tests::{Mount, app, binaries, wait_until};

use crate::{
    clients::{source, tool},
    mount::{need_fuse, rqctl, shell},
    releases::FORMAT_5,
    upgrade::start_at,
};

/// The HTTP port of the first stored node.
const FIRST_PORT: u16 = 4921;

pub(super) fn need() -> Result<(), String> {
    need_fuse()?;
    FORMAT_5.rqd()?;
    FORMAT_5.rqctl().map(drop)
}

#[track_caller]
fn assert_files(directory: &Path, expected: &Path) {
    let script = source("app_python").join("compare_tree.py");
    tool(Command::new("python3").arg(script).arg(directory).arg(expected)).unwrap();
}

pub(super) fn stored_directories_open() {
    let directory = FORMAT_5.data();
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
    let directory = FORMAT_5.data();
    let data = directory.path().join("apps");
    let mut cluster = start_at(FIRST_PORT, &data, &FORMAT_5.rqd().unwrap());
    let acknowledged = data.join("acknowledged");
    let script = r#"while sqlite3 mnt/wal.db 'CREATE TABLE IF NOT EXISTS new (x); INSERT INTO new VALUES (1)'
        do echo >> "$0"; sleep 0.05; done"#;
    let command = ["--lease=10s", "--", "sh", "-c", script, acknowledged.to_str().unwrap()];
    let commits = || fs::metadata(&acknowledged).map_or(0, |metadata| metadata.len());
    let wait_for_commits = || {
        let before = commits();
        wait_until("the application commits", || commits() > before + 2);
    };
    let programs = [binaries::rqctl(), &FORMAT_5.rqctl().unwrap()];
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
