//! `archive watch` as root, on the volumes of containers, whose applications run as another user.

use std::fs;

use rq_tests::binaries::tests_root;

use crate::{Suite, desk::Desk, full_disk::Disk};

const WATCH: &str = "rqctl archive watch data vault --interval 50ms";
const AS_USER: &str = "setpriv --reuid 1234 --regid 1234 --clear-groups";
const SQLITE: &str = "sqlite3 -cmd '.timeout 60000'";
const CREATE: &str = "'PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 1 AS v'";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || Disk::mount().map(drop);
    vec![
        Suite { name: "watched_volumes::a_small_volume", need, run: small_volume },
        Suite { name: "watched_volumes::a_full_volume", need, run: full_volume },
        Suite { name: "watched_volumes::another_user", need, run: another_user },
        Suite { name: "watched_volumes::a_one_off_container", need, run: one_off_container },
        Suite { name: "watched_volumes::without_leases", need, run: without_leases },
        Suite { name: "watched_volumes::a_member_of_the_group", need, run: group_member },
        Suite { name: "watched_volumes::the_user_of_the_command", need, run: command_user },
        Suite { name: "watched_volumes::a_sidecar", need, run: sidecar },
        Suite {
            name: "upgrade::format_8::a_volume_that_is_behind_is_restored",
            need,
            run: old_volume,
        },
    ]
}

fn small_volume() {
    let desk = Desk::new();
    let script = format!(
        "mkdir data; mount -t tmpfs -o size=256m volume data
         sqlite3 data/a.db {CREATE} 'UPDATE t SET v = zeroblob(20500000)'; {WATCH} --once"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.expect("unshare -m sh -e script", 0, "archived 1 database");
}

fn full_volume() {
    let desk = Desk::new();
    let script = format!(
        "mkdir data; mount -t tmpfs -o size=8m volume data
         sqlite3 data/a.db {CREATE} 'UPDATE t SET v = randomblob(3000000)'
         head -c 4500000 /dev/zero > data/filler; {WATCH} --once"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.expect("unshare -m sh -e script", 1, "not enough free disk space");
}

fn another_user() {
    for volume in ["chmod 777 data", "chown 1234 data"] {
        let desk = Desk::new();
        let new_volume = format!("chmod 755 .; umask 077; rm -rf data; mkdir data; {volume}");
        desk.ok(&format!(
            "{new_volume}; {AS_USER} mkdir data/sub; {WATCH} -- {AS_USER} {SQLITE} data/sub/a.db {CREATE}"
        ));
        // `tar` is repeated, because it also fails if a file changes meanwhile.
        let script = format!(
            "{AS_USER} {SQLITE} data/sub/a.db 'UPDATE t SET v = 2'
             until grep -qs '\"time\":\"' vault/sub/a.db/rq/proof.json && [ ! -s data/sub/a.db-wal ]; do sleep 0.1; done
             until {AS_USER} tar -c data > backup.tar; do sleep 0.1; done"
        );
        fs::write(desk.path("script"), script).unwrap();
        // Docker does not give root the capability for leases.
        desk.ok(&format!(
            "{new_volume}; setpriv --bounding-set -lease {WATCH} -- timeout 60 sh -e script"
        ));
        // Earlier releases did not record the owner.
        let head = "vault/sub/a.db/rq/head.json";
        let output = desk.ok(&format!(
            "jq 'del(.author)' {head} > head; mv head {head}; {new_volume}; {WATCH} -q -- true"
        ));
        assert_eq!(output.contains("only root can open"), volume.contains("777"), "{output}");
    }
}

fn group_member() {
    let desk = Desk::new();
    desk.ok(&format!(
        "chmod 777 .; cp bin/rqctl .; mkdir -m 775 data; mkdir -m 777 vault; sqlite3 data/a.db {CREATE}; chmod 664 data/a.db; chown -R 1234:1234 data"
    ));
    let member = "setpriv --reuid 1235 --regid 1235 --groups 1234 ./rqctl archive watch --once";
    for watch in [member, "setpriv --bounding-set -chown rqctl archive watch --once"] {
        for arguments in [
            "data vault",
            "data/a.db vault",
            "data vault --enable-wal",
            "data vault --if-stale fail",
        ] {
            desk.expect(&format!("{watch} {arguments}"), 11, "read-only");
            assert_eq!(desk.ok("ls -A data"), "a.db");
        }
    }
    desk.ok(&format!(
        "chmod g+s data; {member} data vault; {AS_USER} {SQLITE} data/a.db 'UPDATE t SET v = 2'"
    ));
    desk.expect(&format!("rm data/*; {member} data vault --restore"), 11, "was not restored");
}

/// The volume has the owner and mode that Kubernetes sets for an `fsGroup`.
fn sidecar() {
    let desk = Desk::new();
    desk.ok(&format!(
        "chmod 777 .; cp bin/rqctl .; mkdir data; sqlite3 data/a.db {CREATE}; chown 0:2345 data; chmod 2775 data; chown 1234:2345 data/a.db; chmod 664 data/a.db"
    ));
    desk.ok(
        "setpriv --reuid 1235 --regid 1235 --groups 2345 ./rqctl archive watch --once data vault",
    );
    desk.ok(&format!(
        "setpriv --reuid 1234 --regid 1234 --groups 2345 {SQLITE} data/a.db 'UPDATE t SET v = 2'"
    ));
}

/// Images that can run with any user ID give their files to group 0.
fn command_user() {
    for user in [AS_USER, "setpriv --reuid 1235 --regid 0 --clear-groups"] {
        let desk = Desk::new();
        desk.ok(&format!(
            "chmod 777 .; cp bin/rqctl .; mkdir -m 775 data; sqlite3 data/a.db {CREATE}; chmod 664 data/a.db; chown -R 1234:0 data"
        ));
        desk.ok(&format!("{user} ./{WATCH} -- {SQLITE} data/a.db 'UPDATE t SET v = 2'"));
        desk.ok("rqctl restore run vault/a.db --to copy.db");
        assert_eq!(desk.ok("sqlite3 copy.db 'SELECT v FROM t'"), "2");
    }
}

fn old_volume() {
    let desk = Desk::new();
    let stored = tests_root().join("data/format-8/stale-volume.tar.xz");
    desk.ok(&format!("tar --no-same-owner -xJf '{}'", stored.display()));

    // The archive names its file by the absolute path.
    desk.ok(&format!(
        "unshare -m sh -ec 'mount --bind . /mnt; cd /mnt; {WATCH} --if-stale restore -- true'"
    ));
    assert_eq!(desk.ok("sqlite3 data/a.db 'SELECT v FROM t'"), "4");
}

fn one_off_container() {
    let desk = Desk::new();
    let script = format!(
        "until rqctl archive verify vault/a.db && [ -e vault/a.db/rq/sums ]; do sleep 0.1; done; cp vault/a.db/rq/head.json head
         unshare -m sh -ec 'mount -t tmpfs volume data; {WATCH} -- test -s data/a.db'
         [ \"$(jq .process head)\" = \"$(jq .process vault/a.db/rq/head.json)\" ]
         {SQLITE} data/a.db 'UPDATE t SET v = 2'"
    );
    fs::write(desk.path("script"), script).unwrap();
    desk.ok(&format!(
        "mkdir data; sqlite3 data/a.db {CREATE}; {WATCH} -- timeout 120 sh -e script"
    ));
    desk.ok("rqctl restore run vault --to copy/");
    assert_eq!(desk.ok("sqlite3 copy/a.db 'SELECT v FROM t'"), "2");
}

/// Without these capabilities, root gets no lease on the files of another user.
fn without_leases() {
    let desk = Desk::new();
    let watch = format!("setpriv --bounding-set -lease,-setuid {WATCH}");
    desk.ok(&format!(
        "mkdir data; sqlite3 data/a.db {CREATE}; chown 1234 data/a.db; {watch} --once; cp -a data old"
    ));
    let script = "UPDATE t SET v = 2;\n\
        .shell until grep -qs '\"time\"' vault/a.db/rq/proof.json; do sleep 0.1; done\n\
        BEGIN IMMEDIATE; SELECT length(readfile('data/a.db')), length(readfile('data/a.db-shm'));\n\
        .shell sleep 2\n\
        UPDATE t SET v = 3; COMMIT;";
    fs::write(desk.path("script"), script).unwrap();
    desk.ok(&format!("{watch} -- timeout 120 {SQLITE} data/a.db < script"));
    desk.ok("test -s data/a.db-wal; rqctl restore run vault --to copy/");
    assert_eq!(desk.ok("sqlite3 copy/a.db 'SELECT v FROM t'"), "3");

    let start =
        format!("{watch} --if-stale restore -- {SQLITE} data/a.db \"SELECT 'v' || v FROM t\"");
    desk.expect(&format!("rm -r data; mv old data; {start}"), 11, "may have it open");
    desk.expect(&format!("mv data/a.db* .; {start}"), 0, "v3");

    let script = format!(
        "UPDATE t SET v = 4; SELECT length(readfile('data/a.db-shm')); BEGIN IMMEDIATE;\n\
         .shell {watch} --once\n\
         UPDATE t SET v = 5; COMMIT;"
    );
    fs::write(desk.path("script"), script).unwrap();
    let application = format!("chown 1234 data/a.db*; {SQLITE} data/a.db < script");
    desk.expect(&application, 0, "archived 1 database");
}
