//! What an operator learns about local files and about the errors that a directory causes.

use std::{fs, io::ErrorKind};

use rq_tests::{Mount, app};
use rustix::process::Signal;

use super::files::{IDLE, export, sh, start};
use crate::mount::{assert_fails, hosts, rqctl};

pub(super) fn errors_are_explained_and_patterns_can_be_changed() {
    let (node, mut host) = start(&["--local=data/tmp", "--size=1MiB"]);
    let directory = host.path("mnt");
    let run = |line: &str| rqctl(&hosts(&node), &line.split(' ').collect::<Vec<_>>());
    sh(
        &directory,
        "mkdir -p data/tmp logs; echo 1 > data/tmp/upload; echo 2 > logs/old; ! truncate -s 2M data/hole",
    );
    host.wait_for(r#""data/hole" to 2097152 bytes failed with ENOSPC, because the size limit"#);
    let rename = |from, to| fs::rename(directory.join(from), directory.join(to));
    assert_eq!(rename("data/tmp/upload", "file").unwrap_err().kind(), ErrorKind::CrossesDevices);
    host.wait_for(
        r#""data/tmp/upload" to "file" failed with EXDEV, because the local pattern "data/tmp""#,
    );
    assert!(run("app list files").unwrap().contains(r#"Local patterns: "data/tmp""#));
    assert_fails(run("app set-local files logs --yes"), "stop it first");
    host.stop();
    assert_fails(run("app set-local files"), "PATTERN");
    assert_fails(run("app set-local files ../logs"), "not a path inside");
    assert_fails(run("app set-local files logs"), "--yes");
    assert!(run("app set-local files logs --yes").unwrap().contains("set-local files data/tmp"));

    host.launch().wait_for("Mounted");
    sh(&directory, "echo 3 >> data/tmp/upload; echo 4 > logs/new; echo 5 >> logs/old");
    rename("data/tmp/upload", "file").and(rename("logs/old", "logs/older")).unwrap();
    export(&node, &host.path("export"));
    assert_eq!(sh(&host.path("export"), "cat file logs/*"), "3\n2\n5");
}

pub(super) fn the_local_files_of_a_failed_run_are_kept() {
    let (node, mut host) = start(&["--local=*.log"]);
    let kept = |host: &Mount| {
        host.wait_for("are kept in ");
        let log = host.log();
        let path = log.split_once("are kept in ").unwrap().1.lines().next().unwrap();
        sh(path.as_ref(), "grep -r ''")
    };
    sh(
        &host.path("mnt"),
        "mkdir a; echo killed > a/1.log; mv a/1.log a/2.log; echo x > x.log; rm x.log; mv a b",
    );
    host.signal_host(Signal::KILL);
    let mut other = app::host(&hosts(&node), "files", &IDLE);
    other.launch().wait_for("Mounted");
    host.arguments =
        ["--", "sh", "-c", "echo crashed > mnt/3.log; exit 3"].map(String::from).into();
    assert_eq!(kept(host.launch()), "b/2.log:killed", "a standby shows the files");
    other.stop();
    assert_eq!(host.wait(), Some(3));
    assert_eq!(kept(&host), "3.log:crashed");

    host.arguments[3] = "grep crashed mnt/3.log && echo fine > mnt/3.log".to_owned();
    assert_eq!(host.launch().wait(), Some(0));
    assert!(!host.log().contains("are kept in"));
    assert_eq!(sh(&host.path("cache"), "cat */last-failure/3.log"), "crashed");
}
