//! Runs random programs on a replicated and a plain directory (`clients/app_python/differential.py`). After each
//! program, the exports and the next host must have the same files.

use std::{fs, path::Path, process::Command};

use rq_tests::{Random, app};
use rustix::process::Signal;

use super::files::{IDLE, export, sh, start};
use crate::{
    clients::source,
    mount::{hosts, text_of},
};

const EPOCHS: usize = 5;
const STEPS: &str = "1200";

/// The attributes and the contents of the files below some paths, except for times and WAL indexes.
fn contents(directory: &Path, paths: &str) -> String {
    let attributes = r"-printf '%p %y %m %U:%G %l\n' ! -type d -printf '%p %n %s\n'";
    sh(
        directory,
        &format!("find {paths} ! -name '*-shm' {attributes} -type f -exec cksum {{}} + | sort"),
    )
}

/// The times of the files, except for those that an export or a takeover may renew under any of their names.
fn times(directory: &Path) -> String {
    let is_kept = "! -type d -links 1 ! -name '*-shm' ! -name '*-wal' ! -name '*-journal'";
    sh(directory, &format!(r"find . {is_kept} -printf '%p %T@\n' | sort"))
}

#[track_caller]
fn assert_same(actual: &str, expected: &str, subject: &str) {
    let difference = actual.lines().zip(expected.lines()).find(|(left, right)| left != right);
    assert!(actual == expected, "{subject} differs: {difference:?}");
}

pub(super) fn random_programs_see_a_plain_directory() {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let (node, mut host) = start(&[]);
    // On a disk, because tmpfs may list a name twice while the directory changes.
    let plain = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let state = |directory: &Path| contents(directory, ".") + &times(directory);
    let killed_epoch = usize::try_from(random.below(EPOCHS as u64)).unwrap();
    for epoch in 0..EPOCHS {
        println!("epoch {epoch}");
        let directory = host.path("mnt");
        let mut python = Command::new("python3");
        python.arg(source("app_python/differential.py")).args([&format!("{seed}/{epoch}"), STEPS]);
        let output = python.arg(plain.path()).arg(&directory).output().unwrap();
        text_of(&output).unwrap_or_else(|output| panic!("{output}"));
        // What looks like a WAL index is not replicated.
        for root in [plain.path(), &directory] {
            sh(root, "find files -type f -name '*-shm' -delete; mkdir barrier; rmdir barrier");
        }
        // SQLite's files contain random numbers, so the program compares them with queries.
        assert_same(
            &contents(&directory, "files many"),
            &contents(plain.path(), "files many"),
            "the directory",
        );

        let expected = state(&directory);
        export(&node, &host.path("export"));
        export(&node, &host.path("export.tar"));
        fs::create_dir(host.path("unpacked")).unwrap();
        sh(&host.path("unpacked"), "tar -xpf ../export.tar");
        for name in ["export", "unpacked"] {
            assert_same(&state(&host.path(name)), &expected, name);
        }
        if epoch == killed_epoch {
            host.signal_host(Signal::KILL);
        } else {
            host.stop();
        }
        host = app::host(&hosts(&node), "files", &IDLE);
        host.launch().wait_for("Mounted");
        assert_same(&state(&host.path("mnt")), &expected, "the successor");
    }
}
