//! Reruns short workloads with one fault at each system call of the application.
//!
//! The application continues after errors and commits, as the shell does. The cluster and the mount must then equal a plain
//! file on which the successful statements were replayed. `RQ_TEST_SWEEP` is the number of cases for each version of SQLite,
//! or `all`; the default is a small seeded sample.

use std::{
    env,
    fs::{self, File},
    os::unix::fs::FileExt as _,
    sync::{Mutex, mpsc},
    thread::{self, Scope},
    time::Duration,
};

use rq_tests::{Mount, Node, Random, signal_process};
use rusqlite::Connection;
use rustix::process::Signal;

use super::{
    connect, hosts,
    libraries::{Application, Progress, Response, TIMEOUT, Version},
};

const SAMPLE: usize = 16;
/// A case mostly waits, so a large sweep uses several nodes, each with its mount.
const RIGS_MAX: usize = 6;
/// A process that makes no progress for this long is taken to wait for another. A mistake only varies the interleaving.
const BLOCKED: Duration = Duration::from_millis(200);

const SCHEMA: &str = "CREATE TABLE t (k, v); CREATE INDEX i ON t (k); CREATE TABLE a AS SELECT -1 n; CREATE TABLE b AS SELECT -1 n";
const RESET: &str =
    "DELETE FROM t; INSERT INTO t VALUES (1, 'v'); UPDATE a SET n = 0; UPDATE b SET n = 0";
const SUMMARY: &str = "SELECT concat_ws(' ', (SELECT group_concat(k || ':' || length(v)) FROM t), a.n, b.n, \
                       (SELECT group_concat(integrity_check) FROM pragma_integrity_check)) FROM a, b";
/// SQLite runs this without a statement journal, and spills between the index and the table.
const SPILL: &str = "INSERT INTO t VALUES (2, zeroblob(14000))";
/// These writes commute, so their order does not matter. The first would erase the last after a stale read.
const INCREMENT: &str = "UPDATE b SET n = n + 1";
const REMOTE_WRITES: [&str; 2] = ["UPDATE a SET n = n + 100", "UPDATE b SET n = n + 100"];
const MAPPED: &str = "PRAGMA mmap_size = 1000000; SELECT * FROM t, a, b";
const SMALL_CACHE: &str = "PRAGMA cache_size = 1";

/// What a connection runs before the faults begin, and its statements. The WAL is checkpointed in between.
type Workload = (&'static str, &'static [&'static str]);

const WORKLOADS: [Workload; 9] = [
    ("", &[INCREMENT]),
    (SMALL_CACHE, &["BEGIN", SPILL, "UPDATE t SET k = 3 WHERE k = 1", "COMMIT"]),
    (SMALL_CACHE, &["BEGIN IMMEDIATE", INCREMENT, "SAVEPOINT s", SPILL, "ROLLBACK TO s", "COMMIT"]),
    (MAPPED, &["PRAGMA wal_checkpoint", INCREMENT]),
    (
        MAPPED,
        &[INCREMENT, "PRAGMA wal_checkpoint(PASSIVE)", "INSERT INTO t SELECT n % 100, '' FROM b"],
    ),
    (SMALL_CACHE, &[INCREMENT, "PRAGMA wal_checkpoint(FULL)", INCREMENT]),
    (SMALL_CACHE, &[INCREMENT, "PRAGMA wal_checkpoint(RESTART)", INCREMENT]),
    (MAPPED, &[INCREMENT, "PRAGMA wal_checkpoint(TRUNCATE)", INCREMENT]),
    ("PRAGMA temp_store = MEMORY; SELECT * FROM t", &["VACUUM"]),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Error,
    Kill,
    /// The lease is missing until a statement fails, or waits for the agent.
    LeaseLoss,
    Overwrite,
    /// One remote commit during a pause before the call, and another after the statement.
    RemoteCommits,
}

const FAULTS: [Fault; 5] =
    [Fault::Error, Fault::Kill, Fault::LeaseLoss, Fault::Overwrite, Fault::RemoteCommits];

#[derive(Clone, Copy, Debug)]
struct Case {
    version: Version,
    workload: Workload,
    /// The number of the system call, from 1; 0 for no fault.
    call: usize,
    fault: Fault,
}

/// What the application has seen.
#[derive(Debug, Default)]
struct History {
    /// The name of the system call at which the fault was injected.
    faulty_call: Option<String>,
    responses: Vec<Response>,
}

/// A node with a mount, which serve one case after another.
struct Rig {
    mount: Mount,
    node: Node,
    agent: u32,
    /// A valid database file whose rows no case has.
    old_file: Vec<u8>,
}

pub(super) fn sqlite_3_9_2() {
    sweep(Version::Oldest);
}

pub(super) fn system_sqlite() {
    sweep(Version::System);
}

pub(super) fn sqlite_3_51_2() {
    sweep(Version::LastWithRace);
}

pub(super) fn bundled_sqlite() {
    sweep(Version::Bundled);
}

fn sweep(version: Version) {
    let (_, seed) = Random::from_environment(1);
    let mut random = Random::new(seed ^ (version as u64) << 32);
    let rig = Rig::start();
    let name = Application::start(version, &rig.mount.database()).run("SELECT sqlite_version()");
    let mut cases = Vec::new();
    for workload in WORKLOADS {
        let case = Case { version, workload, call: 0, fault: Fault::Error };
        let History { responses, .. } = rig.check(case);
        assert!(responses.iter().all(|it| it.is_ok), "{case:?}: {responses:?}");
        let calls = 1..=responses.last().unwrap().calls;
        cases.extend(calls.flat_map(|call| FAULTS.map(|fault| Case { call, fault, ..case })));
    }
    let total = cases.len();
    cases.sort_by_cached_key(|_| random.number());
    cases.truncate(match env::var("RQ_TEST_SWEEP").as_deref() {
        Ok("all") => total,
        Ok(number) => number.parse().expect("RQ_TEST_SWEEP is a number, or all"),
        Err(_) => SAMPLE,
    });
    println!("RQ_SEED={seed}: SQLite {name}, {} of {total} cases", cases.len());
    let histories = Mutex::new(Vec::new());
    let mut first = Some(rig);
    thread::scope(|scope| {
        for share in cases.chunks(cases.len().div_ceil(RIGS_MAX).max(SAMPLE)) {
            let rig = first.take().unwrap_or_else(Rig::start);
            let histories = &histories;
            scope.spawn(move || {
                let own: Vec<_> = share.iter().map(|case| rig.check(*case)).collect();
                histories.lock().unwrap().extend(own);
            });
        }
    });
    let histories = histories.into_inner().unwrap();
    let injected = histories.iter().filter(|it| it.faulty_call.is_some()).count();
    let failed = histories.iter().filter(|it| it.responses.iter().any(|it| !it.is_ok)).count();
    println!(
        "SQLite {name}: {injected} cases reached their call, and a statement failed in {failed}"
    );
    assert!(injected > 0);
}

impl Rig {
    fn start() -> Self {
        let node = Node::start();
        let mount = Mount::start(&hosts(&node), &[]);
        connect(&mount.database()).execute_batch(SCHEMA).unwrap();
        let plain = connect(&mount.path("plain.db"));
        plain.execute_batch(&format!("PRAGMA journal_mode = WAL; {SCHEMA}")).unwrap();
        drop(plain);
        Self {
            old_file: fs::read(mount.path("plain.db")).unwrap(),
            agent: mount.agent(),
            mount,
            node,
        }
    }

    fn check(&self, case: Case) -> History {
        let mut application = Application::start(case.version, &self.mount.database());
        application.run(case.workload.0);
        let observer = connect(&self.mount.database());
        observer.execute_batch(&format!("BEGIN IMMEDIATE; {RESET}; COMMIT")).unwrap();
        super::number(&observer, "PRAGMA wal_checkpoint");
        let history = thread::scope(|scope| self.run(case, application, scope));
        // With the write lock, the mount also has a commit whose application died before it could finish.
        let mounted = observer.execute_batch("BEGIN IMMEDIATE").and_then(|()| summary(&observer));
        let cluster = self.node.value(SUMMARY);
        let expected = self.replay(case, &history, false);
        // A statement that is cut short after its commit point appears whole.
        let may_appear = matches!(case.fault, Fault::Error | Fault::Kill);
        assert!(
            mounted.as_ref().is_ok_and(|it| cluster == *it)
                && (cluster == expected
                    || may_appear && cluster == self.replay(case, &history, true)),
            "{case:?}: the cluster has {cluster}, the mount {mounted:?}, and a plain file {expected:?}, after {history:?}"
        );
        history
    }

    fn run<'a>(
        &'a self,
        case: Case,
        mut application: Application,
        scope: &'a Scope<'a, '_>,
    ) -> History {
        if case.call > 0 {
            // After a failed unlock, the application waits for itself.
            application.run("PRAGMA busy_timeout = 1000");
        }
        application.run(&format!("STOP {}", case.call));
        let mut history = History::default();
        let mut is_frozen = false;
        for sql in case.workload.1 {
            let had_fault = history.faulty_call.is_some();
            application.send(sql);
            let response = loop {
                let progress = application.progress(if is_frozen { BLOCKED } else { TIMEOUT });
                let must_thaw = is_frozen && !matches!(&progress, Progress::Done(it) if it.is_ok);
                if must_thaw {
                    is_frozen = false;
                    signal_process(self.agent, Signal::CONT);
                }
                match progress {
                    Progress::Done(response) => break response,
                    Progress::Waiting => assert!(must_thaw, "{case:?} hangs after {history:?}"),
                    Progress::Stopped(name) => {
                        history.faulty_call = Some(name);
                        let Some(order) = self.inject(case.fault, scope) else {
                            history.responses.push(Response::default());
                            return history;
                        };
                        is_frozen = case.fault == Fault::LeaseLoss;
                        application.send(order);
                    }
                }
            };
            history.responses.push(response);
            if case.fault == Fault::RemoteCommits && !had_fault && history.faulty_call.is_some() {
                self.write_remotely(REMOTE_WRITES[1], scope);
            }
        }
        signal_process(self.agent, Signal::CONT);
        history
    }

    /// Returns the order for the stopped application; `None` to kill it.
    fn inject<'a>(&'a self, fault: Fault, scope: &'a Scope<'a, '_>) -> Option<&'static str> {
        match fault {
            Fault::Error => return Some("fail"),
            Fault::Kill => return None,
            Fault::LeaseLoss => {
                signal_process(self.agent, Signal::STOP);
                thread::sleep(super::READ_LEASE);
                return Some("hurry");
            }
            Fault::Overwrite => {
                let file = File::options().read(true).write(true).open(self.mount.database());
                file.unwrap().write_at(&self.old_file, 0).unwrap_err();
            }
            Fault::RemoteCommits => self.write_remotely(REMOTE_WRITES[0], scope),
        }
        Some("continue")
    }

    /// Writes over HTTP, and waits for the response unless the application is in the way.
    fn write_remotely<'a>(&'a self, sql: &'static str, scope: &'a Scope<'a, '_>) {
        let (sender, done) = mpsc::channel();
        scope.spawn(move || sender.send(self.node.execute(&format!("[{sql:?}]"))));
        drop(done.recv_timeout(BLOCKED));
    }

    /// The summary of a plain file after the successful statements, and perhaps the first one that failed.
    fn replay(&self, case: Case, history: &History, mut includes_failure: bool) -> String {
        let plain = connect(&self.mount.path("plain.db"));
        plain.execute_batch(&format!("PRAGMA synchronous = OFF; {RESET}")).unwrap();
        if case.fault == Fault::RemoteCommits && history.faulty_call.is_some() {
            plain.execute_batch(&REMOTE_WRITES.join(";")).unwrap();
        }
        for (sql, response) in case.workload.1.iter().zip(&history.responses) {
            let is_included = response.is_ok
                || (std::mem::take(&mut includes_failure) && !response.is_in_transaction);
            if is_included && !sql.starts_with("PRAGMA") {
                plain.execute_batch(sql).unwrap();
            }
            if !response.is_in_transaction && !plain.is_autocommit() {
                plain.execute_batch("ROLLBACK").unwrap();
            }
        }
        drop(plain);
        summary(&connect(&self.mount.path("plain.db"))).unwrap()
    }
}

fn summary(connection: &Connection) -> rusqlite::Result<String> {
    connection.query_row(SUMMARY, [], |row| row.get(0))
}
