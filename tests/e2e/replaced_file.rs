//! `archive watch` never archives a stale or mixed state of a file that was changed without SQLite.

use std::fs;

use rq_tests::{Process, binaries};
use rustix::process::Signal;

use crate::{desk::Desk, members::wait};

const SUMMARY: &str = "PRAGMA integrity_check; SELECT trim(v), count(*) FROM t GROUP BY 1";

/// A watched `app.db` with 300 rows, and `new.db` with other rows.
struct Watch {
    watcher: Process,
    desk: Desk,
}

impl Watch {
    fn start(new_rows: u32) -> Self {
        let desk = Desk::new();
        for (name, rows) in [("app", 300), ("new", new_rows)] {
            desk.ok(&format!(
                "sqlite3 {name}.db \"PRAGMA journal_mode = WAL;
                 CREATE TABLE t AS SELECT printf('%500s', '{name}') AS v FROM generate_series(1, {rows})\""
            ));
        }
        let arguments =
            ["archive", "watch", "--interval=100ms", &desk.name("app.db"), &desk.name("archive")];
        let watch = Self { watcher: Process::start(binaries::rqctl(), &arguments), desk };
        watch.wait_for("passed the restore test");
        watch
    }

    fn wait_for(&self, text: &str) {
        wait(text, || self.watcher.stderr().concat().contains(text));
    }

    fn sql(&self, sql: &str) -> String {
        self.desk.ok(&format!("sqlite3 -cmd '.timeout 60000' app.db \"{sql}\""))
    }

    fn archived(&self) -> String {
        self.desk.ok(&format!(
            "rm -f out.db*; rqctl restore run archive --to out.db -q; sqlite3 out.db '{SUMMARY}'"
        ))
    }

    /// Commits a row, and waits until the watcher has emptied the WAL and reset its index.
    fn write(&self) {
        self.sql("UPDATE t SET v = 'written' WHERE rowid = 1");
        wait("the WAL is kept", || {
            fs::read(self.desk.path("app.db-shm"))
                .is_ok_and(|index| index.get(16..24) == Some(&[0; 8]))
        });
    }

    fn assert_continues_with(&self, rows: &str) {
        self.write();
        let expected = format!("ok\n{rows}\nwritten|1");
        assert_eq!(self.sql(SUMMARY), expected);
        wait("the archive differs from the file", || self.archived() == expected);
    }

    /// Replaces the file directly after a commit, before the watcher can empty the WAL.
    fn replace_after_commit(&self, command: &str) {
        self.watcher.signal(Signal::STOP);
        self.sql("UPDATE t SET v = 'former' WHERE rowid = 2");
        self.desk.ok(command);
        self.watcher.signal(Signal::CONT);
    }
}

#[test]
fn a_new_file_is_noticed_and_archived() {
    for (command, rows) in [
        ("cp new.db app.db", 300),
        ("touch -r app.db new.db; cp -p new.db app.db", 300),
        ("cp new.db app.db", 900),
        ("mv new.db app.db", 900),
        ("rm app.db app.db-*; cp new.db app.db", 200),
    ] {
        println!("{command}, {rows} rows");
        let watch = Watch::start(rows);
        watch.write();
        watch.desk.ok(command);
        assert_eq!(watch.sql(SUMMARY), format!("ok\nnew|{rows}"));
        watch.wait_for("replaced or overwritten");
        watch.assert_continues_with(&format!("new|{}", rows - 1));
    }
}

#[test]
fn the_wal_goes_with_a_file_that_is_moved_away() {
    let watch = Watch::start(900);
    watch.replace_after_commit("mv app.db old.db; mv new.db app.db");
    watch.wait_for("archiving has recovered");
    watch.assert_continues_with("new|899");
    watch.desk.expect(&format!("sqlite3 old.db '{SUMMARY}'"), 0, "former|1");
}

#[test]
fn a_file_with_the_wal_of_another_is_not_archived() {
    let watch = Watch::start(300);
    watch.replace_after_commit("cp new.db app.db");
    watch.wait_for("delete the -wal and -shm files");
    assert_eq!(watch.archived(), "ok\napp|300");
    watch.desk.ok("rm app.db-wal app.db-shm; cp new.db app.db");
    watch.wait_for("archiving has recovered");
    watch.assert_continues_with("new|299");
}

#[test]
fn new_attributes_and_checkpoints_are_no_replacement() {
    let watch = Watch::start(1);
    watch.replace_after_commit("touch app.db; chmod 600 app.db");
    watch.sql("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)");
    watch.assert_continues_with("app|298\nformer|1");
    assert!(!watch.watcher.stderr().concat().contains("replaced"));
}
