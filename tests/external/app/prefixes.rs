//! Records real workloads, and recovers from every prefix of their batches.
//!
//! A workload is a sequence of steps. Each prefix must have the state after the last step that had returned when the
//! next batch was committed, or after the step that was then in progress.

use std::{fs, path::Path};

use rq_tests::Random;

use super::{files::sh, recorder::Recorder};
use crate::mount::libraries::{Application, Progress, TIMEOUT, Version};

const INSERT: &str = "INSERT INTO t (data) VALUES (randomblob(900))";
const STEPS: [&str; 12] = [
    INSERT,
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) INSERT INTO t (data) SELECT randomblob(900) FROM n",
    INSERT,
    // The second statement overwrites spilled frames, so the checksums are repaired after the commit frame.
    "BEGIN; UPDATE t SET data = randomblob(900); UPDATE t SET data = randomblob(900) WHERE id < 90; COMMIT",
    "BEGIN; UPDATE t SET data = randomblob(900) WHERE id < 120; ROLLBACK",
    "PRAGMA wal_checkpoint(RESTART)",
    INSERT,
    "BEGIN; DELETE FROM t WHERE id % 3 > 0; SAVEPOINT s; UPDATE t SET data = 0; ROLLBACK TO s; COMMIT",
    "VACUUM",
    INSERT,
    "PRAGMA wal_checkpoint(TRUNCATE)",
    INSERT,
];
const DIGEST: &str = "SELECT count(*) || ' ' || total(id * instr(hex(data), 'AB')) FROM t";

/// The number of batches when each step returned, and the state after that step.
type History = Vec<(usize, String)>;

/// Recovers each prefix that has the first step.
fn check(recorder: &mut Recorder, history: &History, recover: impl Fn(&Path) -> String) {
    let mut checked = 0;
    recorder.for_each_prefix(|length, directory| {
        let Some(last) = history.iter().rposition(|(count, _)| *count <= length) else { return };
        let state = recover(directory);
        let is_permitted = history[last..].iter().take(2).any(|step| step.1 == state);
        assert!(is_permitted, "prefix {length} has {state:?}; the steps were {history:?}");
        checked += 1;
    });
    println!("{checked} prefixes");
    assert!(checked > history.len() / 2);
}

pub(super) fn old_sqlite() {
    every_journal_mode(Version::Oldest);
}

pub(super) fn new_sqlite() {
    every_journal_mode(Version::Bundled);
}

fn every_journal_mode(version: Version) {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let mut recorder = Recorder::start();
    for mode in ["WAL", "DELETE", "TRUNCATE", "PERSIST"] {
        for (locking, sync) in [("NORMAL", "OFF"), ("NORMAL", "FULL"), ("EXCLUSIVE", "NORMAL")] {
            println!("journal_mode {mode}, locking_mode {locking}, synchronous {sync}");
            let mut application = Application::start(version, &recorder.host.database());
            application.run(&format!(
                "PRAGMA locking_mode = {locking}; PRAGMA journal_mode = {mode}; PRAGMA synchronous = {sync}; \
                 PRAGMA cache_size = 10; CREATE TABLE t (id INTEGER PRIMARY KEY, data)"
            ));
            let mut history = vec![(recorder.count(), application.run(DIGEST))];
            for sql in STEPS {
                let call = 1 + random.below(if sql == INSERT { 30 } else { 300 });
                run_with_cut(&recorder, &mut application, sql, call);
                let count = recorder.count();
                application.run("STOP 0");
                history.push((count, application.run(DIGEST)));
            }
            check(&mut recorder, &history, |directory| {
                let mut successor = Application::start(version, &directory.join("app.db"));
                assert_eq!(successor.run("PRAGMA integrity_check"), "ok");
                successor.run(DIGEST)
            });
            drop(application);
            sh(&recorder.host.path("mnt"), "rm app.db*");
        }
    }
}

/// Runs SQL, and ends a batch before its system call with this number, as another writer would.
fn run_with_cut(recorder: &Recorder, application: &mut Application, sql: &str, call: u64) {
    application.run(&format!("STOP {call}"));
    application.send(sql);
    match application.progress(TIMEOUT) {
        Progress::Stopped(_) => {
            fs::write(recorder.host.path("mnt/other"), "").unwrap();
            application.run("continue");
        }
        Progress::Done(response) => assert!(response.is_ok, "{response:?}"),
        Progress::Waiting => panic!("{sql} hangs"),
    }
}

/// Runs shell scripts as steps. `digest` checks and prints the state.
fn check_scripts(steps: &[&str], digest: &str) {
    let mut recorder = Recorder::start();
    let directory = recorder.host.path("mnt");
    let run = |script: &&str| {
        sh(&directory, script);
        (recorder.count(), sh(&directory, digest))
    };
    let history: History = steps.iter().map(run).collect();
    check(&mut recorder, &history, |directory| sh(directory, digest));
    assert!(recorder.host.stop().is_some());
    recorder.host.launch().wait_for("Mounted");
    assert_eq!(sh(&directory, digest), history.last().unwrap().1);
}

pub(super) fn write_and_rename() {
    // The file is renamed while it is open, and is never synced.
    let replace =
        r#"perl -e 'open F, ">new"; syswrite F, rand() x 40000; rename "new", "settings"'"#;
    check_scripts(&[replace; 5], "cksum settings");
}

pub(super) fn git() {
    let start = "git init --quiet --template= && git config user.name Fiona && \
                 git config user.email fiona@example.com && git commit --allow-empty --message first";
    let commit = "mkdir -p notes && head -c 50000 /dev/urandom > notes/$$ && git add . && git commit --message next";
    let steps = [start, commit, commit, "git gc --prune=now", commit, "git reset --hard HEAD~2"];
    check_scripts(&steps, "git fsck --full >/dev/null 2>&1 && git rev-parse HEAD");
}
