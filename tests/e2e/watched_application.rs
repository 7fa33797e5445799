//! An application runs under `archive watch` as it does alone.

use std::{fs, thread, time::Duration};

use crate::{
    desk::Desk,
    members::wait,
    watcher::{SQLITE, WATCH, archived, create, start, stop},
};

/// Reads the files of the database in the `sqlite3` shell, which thereby loses its locks.
const COPY_FILES: &str = "SELECT length(readfile('data/a.db')), length(readfile('data/a.db-shm'));";

#[test]
fn opening_a_database_spares_an_application_that_has_lost_its_locks() {
    for flags in ["--once", "--once --enable-wal", "-- true"] {
        let desk = Desk::new();
        create(&desk, &["a.db"]);
        let script = format!(
            "UPDATE t SET v = 1;\n{COPY_FILES}\nBEGIN IMMEDIATE;\n.shell {WATCH} {flags}\nINSERT INTO t VALUES (2); COMMIT;"
        );
        fs::write(desk.path("script"), script).unwrap();
        desk.expect(&format!("{SQLITE} data/a.db < script"), 0, "archived 1 database");
        assert_eq!(archived(&desk, "a.db"), "1");
    }
}

#[test]
fn a_transaction_that_has_lost_its_locks_keeps_its_wal() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let script = format!(
        "UPDATE t SET v = 1; BEGIN IMMEDIATE;\n{COPY_FILES}\n.shell sleep 2\n\
         SELECT 'kept' WHERE length(readfile('data/a.db-wal')) > 0; INSERT INTO t VALUES (2); COMMIT;"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.expect(&format!("{WATCH} --interval 50ms -- {SQLITE} data/a.db < script"), 0, "kept");
    assert_eq!(archived(&desk, "a.db"), "1,2");
}

#[test]
fn an_outdated_index_without_a_user_is_rebuilt() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok("mkdir crash; sqlite3 data/a.db 'UPDATE t SET v = 1' '.shell cp data/a.db-shm crash' \
        'UPDATE t SET v = 2' '.shell cp data/a.db data/a.db-wal crash'; rm -r data; mv crash data");
    desk.ok(&format!("{WATCH} --once"));
    assert_eq!(archived(&desk, "a.db"), "2");
}

#[test]
fn a_checkpoint_does_not_wait_for_the_next_restore_point() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let script = format!(
        "until grep -qs '\"txid\":1' vault/a.db/rq/proof.json; do sleep 0.1; done
         {SQLITE} data/a.db 'UPDATE t SET v = 1; PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO t VALUES (2)'"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.expect(
        "rqctl archive watch data/a.db vault/a.db --interval 1h -- timeout 120 sh script",
        0,
        "0|0|0",
    );
    assert_eq!(archived(&desk, "a.db"), "1,2");
}

#[test]
fn on_a_terminal_each_interrupt_reaches_the_command_once() {
    let desk = Desk::new();
    // The watcher is stopped during Ctrl-C, so that a forwarded signal could not merge with it.
    let script = "count=0; trap 'count=$((count + 1))' INT; trap 'synchronized=1' USR1
        kill -STOP $PPID; touch ready; until [ $count = 1 ]; do sleep 0.05; done
        kill -CONT $PPID; sleep 0.3; kill -USR1 $PPID; until [ $synchronized ]; do sleep 0.05; done
        echo typed $count
        kill -INT $PPID; until [ $count = 2 ]; do sleep 0.05; done; echo sent $count; touch ended";
    fs::write(desk.path("script"), script).unwrap();
    let wait_for = |file| format!("timeout 60 sh -c 'until [ -e {file} ]; do sleep 0.05; done'");
    let output = desk.ok(&format!(
        "({}; printf '\\003'; {}) | timeout 120 script -qec 'trap : INT; {WATCH} -- sh script; exit' /dev/null",
        wait_for("ready"),
        wait_for("ended")
    ));
    assert!(output.contains("typed 1") && output.contains("sent 2"), "{output}");
}

#[test]
fn the_watcher_deletes_only_its_own_files() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok(&format!("{WATCH} --once; test ! -e data/.rq-archive; rm data/*"));
    let files = "data/a.db.partial data/a.db.partial.json data/.rq-archive/archive-backup data/.rq-archive/proof-photos/a";
    desk.ok(&format!("mkdir -p data/.rq-archive/proof-photos; echo mine | tee {files}"));
    for preparation in ["true", "mv data/.rq-archive linked; ln -s ../linked data/.rq-archive"] {
        let leftover = "data/.rq-archive/rq-archive-abcdef.rq-temporary";
        desk.ok(&format!(
            "{preparation}; touch {leftover}; {WATCH} -- test -s data/a.db -a ! -e {leftover}"
        ));
        assert_eq!(desk.ok(&format!("cat {files}")), ["mine"; 4].join("\n"));
    }
}

#[test]
fn spooled_changes_are_as_private_as_their_database() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok("chmod 640 data/a.db");
    let watcher = start(&desk, &[]);
    wait("nothing is archived", || archived(&desk, "a.db") == "a.db");
    desk.ok(&format!("touch vault/a.db/ltx/0; {SQLITE} data/a.db 'UPDATE t SET v = 1'"));
    wait("the spool has another mode", || {
        desk.run("stat -c %a data/.rq-archive/rq-archive-* | uniq").1 == "640"
    });
    desk.ok("rm vault/a.db/ltx/0");
    stop(watcher, 0);
}

#[test]
fn a_large_wal_is_kept_until_the_last_process_closes_it() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let idle_worker = rusqlite::Connection::open(desk.path("data/a.db")).unwrap();
    idle_worker.execute_batch("UPDATE t SET v = 1").unwrap();
    let script = format!(
        "PRAGMA wal_autocheckpoint = 0; CREATE TABLE large AS SELECT zeroblob(17000000);\n\
         BEGIN IMMEDIATE;\n{COPY_FILES}\n.shell {WATCH} --once\nINSERT INTO t VALUES (2); COMMIT;"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.expect(&format!("{SQLITE} data/a.db < script"), 0, "archived 1 database");
    let watcher = start(&desk, &[]);
    wait("the commit is not archived", || archived(&desk, "a.db") == "1,2");
    drop(idle_worker);
    wait("the WAL is kept", || wal_bytes(&desk) == 0);
    stop(watcher, 0);
}

#[test]
fn a_wal_is_not_emptied_under_a_connection_that_has_yet_to_open_the_index() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok("sqlite3 data/a.db '.dbconfig no_ckpt_on_close on' 'UPDATE t SET v = 1'");
    let wal = fs::File::open(desk.path("data/a.db-wal")).unwrap();
    desk.ok(&format!("{WATCH} --once"));
    assert_ne!(wal_bytes(&desk), 0);
    drop(wal);
    let watcher = start(&desk, &[]);
    wait("the WAL is kept", || wal_bytes(&desk) == 0);
    stop(watcher, 0);
    assert_eq!(desk.ok("sqlite3 data/a.db 'SELECT v FROM t'"), "1");
    assert_eq!(archived(&desk, "a.db"), "1");
}

#[test]
fn an_idle_database_stays_open_until_its_wal_can_be_emptied() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok("sqlite3 data/a.db '.dbconfig no_ckpt_on_close on' 'UPDATE t SET v = 1'");
    let wal = fs::File::open(desk.path("data/a.db-wal")).unwrap();
    let watcher = start(&desk, &[]);
    wait("the archive is not tested", || desk.path("vault/a.db/rq/proof.json").exists());

    // Without a WAL, the watcher would close the database in this time.
    thread::sleep(Duration::from_secs(1));
    drop(wal);
    wait("the WAL is kept", || wal_bytes(&desk) == 0);
    stop(watcher, 0);
}

fn wal_bytes(desk: &Desk) -> u64 {
    desk.path("data/a.db-wal").metadata().map_or(0, |file| file.len())
}
