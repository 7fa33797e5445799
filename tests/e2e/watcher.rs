//! `archive watch` of a directory, alone and as the entry point of an application.

use std::{fs, thread, time::Duration};

use rq_tests::{Process, binaries, free_addresses};
use rusqlite::Connection;
use rustix::process::Signal;

use crate::{
    desk::{Desk, after},
    members::wait,
};

pub(crate) const WATCH: &str = "rqctl archive watch data vault";
pub(crate) const SQLITE: &str = "sqlite3 -cmd '.timeout 60000'";
const TIMEOUT: Duration = Duration::from_secs(120);

/// Creates databases below `data`, each with its name as the only row.
pub(crate) fn create(desk: &Desk, names: &[&str]) {
    for name in names {
        let path = desk.path("data").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let sql = format!("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT '{name}' AS v");
        Connection::open(path).unwrap().execute_batch(&sql).unwrap();
    }
}

pub(crate) fn start(desk: &Desk, more: &[&str]) -> Process {
    let arguments =
        ["archive", "watch", "--interval=50ms", &desk.name("data"), &desk.name("vault")];
    Process::start(binaries::rqctl(), &[&arguments, more].concat())
}

pub(crate) fn wait_for(watcher: &Process, text: &str) {
    wait(text, || watcher.stderr().concat().contains(text));
}

pub(crate) fn stop(mut watcher: Process, code: i32) {
    watcher.signal(Signal::TERM);
    assert_eq!(watcher.wait(TIMEOUT).code(), Some(code), "{:?}", watcher.stderr());
}

pub(crate) fn archived(desk: &Desk, name: &str) -> String {
    desk.run(&format!("rm -f out.db*; rqctl restore run 'vault/{name}' --to out.db -q; sqlite3 out.db 'SELECT group_concat(v) FROM t'")).1
}

#[test]
fn new_replaced_and_deleted_databases_are_noticed_while_others_fail() {
    let (desk, (address, _)) = (Desk::new(), free_addresses());
    create(&desk, &["a.db", "gone.db", "blocked.db", "ltx/0/no \"suffix\" ü"]);
    desk.ok("seq 999 > data/text.db; mkfifo data/pipe; ln -s . data/loop; sqlite3 data/old.db 'CREATE TABLE t AS SELECT 1 AS v'");
    desk.ok("mkdir vault; touch vault/blocked.db");
    let watcher = start(&desk, &["--metrics-addr", &address]);
    wait_for(&watcher, "--enable-wal");
    wait_for(&watcher, "blocked.db: ");
    create(&desk, &["new/b.db"]);
    for name in ["a.db", "gone.db", "new/b.db", "ltx/0/no \"suffix\" ü"] {
        wait(name, || archived(&desk, name) == name);
    }
    let metrics = format!("curl -sf http://{address}/metrics");
    desk.expect(&metrics, 0, "rq_archive_writing{database=\"old.db\"} 0");
    wait("no metric", || {
        desk.ok(&metrics)
            .contains(r#"rq_archive_snapshots_total{database="ltx/0/no \"suffix\" ü"} 1"#)
    });
    desk.expect(&format!("{WATCH} --once"), 10, "already running");

    desk.ok("sqlite3 other.db 'PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 2 AS v'; mv other.db data/a.db; rm data/gone.db*");
    wait_for(&watcher, "gone.db was deleted");
    wait("the replacement is not archived", || archived(&desk, "a.db") == "2");
    desk.ok(&format!("rm vault/blocked.db; {SQLITE} data/old.db 'PRAGMA journal_mode = WAL'"));
    stop(watcher, 0);
    assert_eq!(["gone.db", "old.db"].map(|name| archived(&desk, name)), ["gone.db", "1"]);
    assert_eq!(
        desk.ok("rqctl archive show vault -o json | jq -c '[.databases[] | .deleted != null]'"),
        "[false,false,true,false,false,false]"
    );
}

#[test]
fn idle_databases_are_closed_and_miss_no_commit() {
    let (desk, names) = (Desk::new(), ["kept.db", "reopened.db", "truncated.db"]);
    create(&desk, &names);
    let watcher = start(&desk, &["--levels=100ms,300ms,1s"]);
    wait("a database stays open", || {
        names.iter().all(|name| desk.path(&format!("vault/{name}/rq/proof.json")).exists())
            && !desk.run(&format!("ls -l /proc/{}/fd", watcher.id())).1.contains(".db")
    });
    let write = |name: &str| {
        let open = || Connection::open(desk.path("data").join(name)).unwrap();
        let _kept = (name != "reopened.db")
            .then(open)
            .inspect(|kept| kept.execute_batch("ANALYZE").unwrap());
        for number in 0..100 {
            let connection = open();
            connection.busy_timeout(TIMEOUT).unwrap();
            connection
                .execute("INSERT INTO t VALUES (hex(randomblob(?1)))", [number * 10])
                .unwrap();
            if name == "truncated.db" {
                connection
                    .execute_batch("PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)")
                    .unwrap();
            }
            drop(connection);
            thread::sleep(Duration::from_millis(10));
        }
    };
    thread::scope(|scope| drop(names.map(|name| scope.spawn(move || write(name)))));
    stop(watcher, 0);
    for name in names {
        assert!(
            archived(&desk, name)
                == desk.ok(&format!("sqlite3 data/{name} 'SELECT group_concat(v) FROM t'")),
            "{name}"
        );
    }
    desk.ok("rqctl archive verify vault");
}

#[test]
fn a_command_gets_its_lost_databases_but_not_the_deleted_ones() {
    let desk = Desk::new();
    desk.ok(&format!(
        "{WATCH} --enable-wal -- {SQLITE} data/a.db 'CREATE TABLE t AS SELECT 1 AS v'"
    ));
    create(&desk, &["sub/lost.db", "deleted.db"]);
    desk.ok(&format!("{WATCH} --once"));
    desk.expect(&format!("{WATCH} -- sh -c 'rm data/deleted.db; exit 42'"), 42, "");
    desk.ok(": > data/sub/lost.db; echo stale > data/sub/lost.db-wal");
    let output = desk.expect(
        &format!("{WATCH} -- test -s data/sub/lost.db -a ! -e data/deleted.db"),
        0,
        "deleted.db was deleted at",
    );
    assert!(output.contains("lost.db-wal.orphaned"), "{output}");
    desk.expect(
        &format!("rm -r data; {WATCH} --restore --once; test -s data/deleted.db"),
        0,
        "all databases are missing",
    );
    desk.ok(&format!("rm data/deleted.db; {WATCH} -- test -s data/deleted.db"));
    desk.ok("rm -r data; rqctl archive watch data/a.db vault/a.db -- test -s data/a.db");
    desk.expect(&format!("{WATCH} -- sh -c 'kill -9 $$'"), 137, "");
    desk.expect(&format!("{WATCH} -- ./missing"), 9, "cannot be started");
    desk.expect(
        &format!("{WATCH} -- {SQLITE} data/journal.db 'CREATE TABLE t (v)'"),
        1,
        "were not archived",
    );
}

#[test]
fn commits_that_a_rename_leaves_behind_are_reported() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let application = Connection::open(desk.path("data/a.db")).unwrap();
    application.execute_batch("UPDATE t SET v = 2").unwrap();
    let watcher = start(&desk, &[]);
    wait_for(&watcher, "archiving 1 database");
    desk.ok("mv data/a.db data/b.db");
    wait_for(&watcher, "a.db-wal still has commits");
    stop(watcher, 1);

    desk.ok("mv data/b.db data/a.db");
    desk.ok(&format!("{WATCH} --once"));
    assert_eq!(archived(&desk, "a.db"), "2");
}

#[test]
fn a_change_to_every_database_fits_the_descriptor_limit() {
    let desk = Desk::new();
    create(&desk, &["0.db"]);
    let script = format!(
        "for n in $(seq 40); do until test -e vault/$n.db/rq/proof.json; do sleep 0.1; done; done
         for n in $(seq 40); do {SQLITE} data/$n.db 'UPDATE t SET v = 2'; done"
    );
    fs::write(desk.path("migrate"), script).unwrap();
    desk.ok("for n in $(seq 40); do cp data/0.db data/$n.db; done");
    desk.ok(&format!("ulimit -n 320; {WATCH} --interval 50ms -- timeout 120 sh migrate"));
    assert_eq!(archived(&desk, "40.db"), "2");
}

#[test]
fn a_command_is_not_started_in_doubt() {
    let desk = Desk::new();
    create(&desk, &["a.db", "b.db"]);
    desk.ok(&format!(
        "{WATCH} --once; rm -r data vault/b.db/ltx/9/*; mkdir other; echo 1 > other/dump.tar"
    ));
    for (location, code) in
        [("vault", 8), ("other", 8), ("other/dump.tar/below", 1), ("vault/a.db", 2)]
    {
        desk.expect(
            &format!("rqctl archive watch data/ {location} -- touch started"),
            code,
            "the command was not started",
        );
    }
    assert!(!desk.path("started").exists());
}

#[test]
fn signals_reach_the_command_and_its_last_commit_is_archived() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let script = format!(
        "last() {{ {SQLITE} {} 'UPDATE t SET v = 7'; exit 3; }}; trap last TERM; trap 'echo reloaded >&2' HUP
         echo ready >&2; while kill -0 $PPID; do sleep 0.05; done",
        desk.name("data/a.db")
    );
    let watcher = start(&desk, &["--", "sh", "-c", &script]);
    wait_for(&watcher, "ready");
    watcher.signal(Signal::HUP);
    wait_for(&watcher, "reloaded");
    stop(watcher, 3);
    assert_eq!(archived(&desk, "a.db"), "7");
}

#[test]
fn a_recreated_database_does_not_hide_its_archive() {
    let desk = Desk::new();
    create(&desk, &["a.db", "b.db"]);
    desk.ok(&format!("sqlite3 data/a.db 'CREATE TABLE big AS SELECT zeroblob(99999)'; {WATCH} --once; rm data/a.db*"));
    create(&desk, &["a.db"]);
    desk.expect(
        &format!("sqlite3 data/b.db 'UPDATE t SET v = 2'; {WATCH} --once"),
        11,
        "less than a quarter",
    );
    assert_eq!(archived(&desk, "b.db"), "2");
    desk.ok(&format!("rqctl archive release vault --yes; {WATCH} --once"));
}

#[test]
fn a_prefix_is_verified_and_restored_as_of_a_time() {
    let desk = Desk::new();
    create(&desk, &["a.db", "0009/b.db", "skipped.cache"]);
    let archive = format!("{WATCH} --once --pattern '*.db' -q");
    let time = desk.ok(&format!("{archive}; date -u +%FT%T.%NZ"));
    create(&desk, &["later.db"]);
    desk.ok(&format!("sqlite3 data/a.db 'UPDATE t SET v = 2'; {archive}"));
    desk.expect(
        &format!("rqctl restore run vault --to past --at {time}"),
        0,
        "later.db is skipped",
    );
    assert_eq!(
        desk.ok("find past -type f | sort; sqlite3 past/a.db 'SELECT v FROM t'"),
        "past/0009/b.db\npast/a.db\na.db"
    );
    for (line, code, text) in [
        (&*format!("archive show vault --at {time}"), 0, "tx1"),
        (&format!("archive verify vault --at {time}"), 0, "2 databases passed"),
        ("restore run vault --to past", 11, "nothing was restored"),
        ("restore run vault --to past --if-missing", 0, "restored 1 database "),
        ("restore run vault --to new/ --dry-run; test ! -e new", 0, "3 databases"),
        ("restore run vault --to new/ --at tx1", 2, "requires a time"),
        ("restore run vault --to new/ --at 2001-01-01T00:00Z", 9, "no database"),
        ("restore run vault --to one.db", 9, "--to DIR/"),
        ("archive watch data ada@vault:app --dry-run", 2, "./ada@vault:app"),
        ("archive watch data ./ada@vault:app --dry-run", 0, "Nothing was changed"),
        ("archive watch data/a.db vault --once", 2, "vault/a.db"),
        ("archive points vault", 9, "vault/0009/b.db"),
        ("archive watch data vault --once --pattern '*.none'", 9, "no SQLite database"),
        ("archive verify vault; truncate -s 200 vault/later.db/ltx/9/*", 0, "valid"),
        ("archive verify vault", 8, "1 of 3 archives"),
    ] {
        desk.expect(&format!("rqctl {line}"), code, text);
    }
}

#[test]
fn an_encrypted_database_is_a_failure_until_it_is_skipped() {
    let (desk, (address, _)) = (Desk::new(), free_addresses());
    create(&desk, &["a.db"]);
    desk.ok(r"cd data; seq 999 | tee secret.db text text-wal >/dev/null; printf '\067\177\006\202' > secret.db-wal");
    let output = desk.expect(&format!("{WATCH} --once"), 1, "secret.db is not archived");
    assert_eq!(archived(&desk, "a.db"), "a.db");
    let flag = after(&output, "and add ");
    desk.expect(&format!("{WATCH} --once {flag}"), 0, "archived 1 database");
    desk.expect(&format!("{WATCH} -- echo running"), 1, "running");

    // The failure outlasts the WAL.
    let watcher = start(&desk, &["--metrics-addr", &address]);
    wait_for(&watcher, "--skip-file");
    desk.ok("rm data/secret.db-wal");
    let metric = "rq_archive_writing{database=\"secret.db\"} 0";
    wait("no metric", || desk.ok(&format!("curl -sf http://{address}/metrics")).contains(metric));
    stop(watcher, 1);
}
