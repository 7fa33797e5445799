//! Backups, restore tests and settings that look healthy and are not.

use std::{fs, os::unix::fs::chown};

use rq_tests::Node;

use crate::{desk::Desk, members::wait};

#[test]
fn doctor_fails_if_the_backups_that_it_was_given_have_stopped() {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-archive", &desk.name("archive")]).start();
    desk.connect(&node);
    let doctor = "rqctl doctor --skip voters,auth,tls,certificates,disk,latency,clocks";
    let date = |year| format!(r#"sed -i 's/"time": "..../"time": "{year}/' b/*.json"#);
    desk.ok("mkdir b; rqsh -c 'CREATE TABLE t (v)'; rqctl backup create b/1.db");

    // An old backup that has every write is enough.
    desk.ok(&format!("{}; {doctor} --backups b", date(2020)));

    // Neither the archive nor a backup to another place makes up for the job.
    desk.ok("rqsh -c 'INSERT INTO t VALUES (1)'; rqctl backup create other.db");
    desk.expect(&format!("{doctor} --backups b -q"), 8, "exceeds --max-age");
    desk.expect(&format!("{}; {doctor} --backups b -q", date(2920)), 8, "in the future");
    desk.ok(doctor);

    desk.ok("rm b/*; rqctl backup create b/; rqsh -c 'INSERT INTO t VALUES (2)'");
    assert_eq!(desk.ok(&format!("{doctor} --backups b -q")), "");
}

#[test]
fn misdated_missing_and_unfinished_backups_are_noticed() {
    let mut desk = Desk::new();
    let node = Node::start();
    desk.connect(&node);
    desk.expect("rqctl backup create empty.db", 0, "has no tables");
    desk.ok("mkdir b; rqsh -c 'CREATE TABLE t AS SELECT 1 AS v'; rqctl backup create b/1.db");
    desk.ok(r#"rqsh -c 'UPDATE t SET v = 2'; rqctl backup create b/2.db; sed -i 's/"time": "20/"time": "29/' b/2.db.manifest.json"#);
    // An empty target counts as missing.
    let restored = || {
        desk.expect(
            ": > out; rqctl restore run b/ --to out --if-missing; sqlite3 out 'SELECT v FROM t'",
            0,
            "b/2.db is dated in the future",
        )
    };
    assert!(restored().ends_with('2'));
    desk.ok("rqsh -c 'UPDATE t SET v = 3'; rqctl backup create b/3.db");
    assert!(restored().ends_with('3'));
    desk.expect("rqctl backup create b/ --max-age 1h", 0, "nothing to do: b/3.db");

    let leftovers =
        ["rqctl-scratch-abcdef", "b/.20260101T000000.000000Z.sqlite.age.abcdef.partial"];
    for command in ["prune b/ --yes --keep-within 1h --keep-monthly 1", "create b/4.db.gz"] {
        leftovers.iter().for_each(|name| fs::write(desk.path(name), "plaintext").unwrap());
        desk.ok(&format!("rqctl backup {command}"));
        assert!(leftovers.iter().all(|name| !desk.path(name).exists()), "{command}");
    }
    assert_eq!(desk.ok("rqctl backup verify b/ --all").matches("is valid").count(), 4);
    desk.expect("rm b/1.db; rqctl backup list b/", 0, "b/1.db is missing");
    let output =
        desk.expect("echo >> b/2.db; rqctl backup verify b/ --all", 8, "b/1.db is missing");
    assert!(output.contains("b/2.db is damaged") && output.contains("b/3.db is valid"), "{output}");
}

#[test]
fn new_keys_void_the_restore_test_and_differing_keys_are_reported() {
    let mut desk = Desk::new();
    desk.ok("rqctl backup keygen key > pub");
    let [archive, public, private] = ["archive", "pub", "key"].map(|name| desk.name(name));
    let plain = ["-archive", &archive];
    let encrypted = [&plain[..], &["-encrypt-to", &public, "-identity", &private]].concat();
    let mut node = Node::builder().flags(plain).errors_expected().start();
    desk.connect(&node);
    let tested = |node: &Node| node.get("/status?key=archive.proof.txid").json().as_u64().unwrap();
    node.post("/db/execute?archived", r#"["CREATE TABLE t(v)"]"#);
    wait("the first restore test", || tested(&node) > 0);
    let first = tested(&node);
    assert!(
        desk.expect("rqctl doctor", 8, "the archive is not encrypted")
            .contains("set -restore-from")
    );
    node.stop();
    node.restart_with(&[&encrypted[..], &["-archive-proof-interval=0"]].concat());
    wait("the test is void", || desk.ok("rqctl archive show archive").contains("not yet"));
    node.stop();
    node.restart_with(&encrypted);
    wait("another restore test", || tested(&node) > first);

    desk.expect("rqctl node add 2 --dry-run", 0, "-encrypt-to FILE -identity FILE");
    let _other = Node::builder()
        .flags(plain)
        .flags(["-node-id", "2", "-join", node.raft_addr()])
        .errors_expected()
        .start();
    desk.expect("rqctl node wait 2 --for voter; rqctl status", 0, "unset on 2");
}

#[test]
fn files_that_root_creates_belong_to_the_owner_of_their_directory() {
    let desk = Desk::new();
    fs::create_dir(desk.path("service")).unwrap();
    // Any other user can create only its own files.
    let owner = chown(desk.path("service"), Some(65534), None).map_or("$(id -u)", |()| "65534");
    desk.ok("sqlite3 app.db 'PRAGMA journal_mode = WAL; CREATE TABLE t(v)'; rqctl archive watch app.db service/a --once");
    desk.expect("rqctl archive release service/a --yes -q", 0, "is kept as restore point");
    desk.ok("rqctl archive hold service/a keep; rqctl tls create-ca --dir service");
    desk.ok(
        "rqctl restore run service/a --to service/1.db; rqctl restore run app.db --to service/2.db",
    );
    desk.ok(&format!("unset RQ_HOST; cd service; rqctl init db1 --encrypt --archive /archive; chown -R {owner} prod; rqctl init --add db2"));
    assert_eq!(desk.ok(&format!("find service ! -uid {owner}")), "");
}

#[test]
fn a_served_point_that_was_pruned_says_so() {
    let desk = Desk::new();
    let archive = "rqctl archive watch app.db a --once";
    desk.ok(&format!("sqlite3 app.db 'PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT randomblob(2000000) AS v'; {archive}"));
    let node = Node::builder()
        .flags(["-follow-archive", &desk.name("a"), "-archive-at", "tx1"])
        .errors_expected()
        .start();
    desk.ok("rm a/ltx/9/*");
    let response = node.post("/db/query", r#"["SELECT length(hex(v)) FROM t"]"#).text();
    assert!(response.contains("error"), "{response}");
    wait("the log names the cause", || node.log().contains("was pruned"));
}
