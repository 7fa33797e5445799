//! `rqctl backup` and `restore` with real nodes: creating, pruning, verifying and restoring backups in directories and
//! buckets.

use std::{fs, process::Command, thread, time::Duration};

use rq_tests::{Node, Process, binaries};
use rusqlite::Connection;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{
    buckets::{
        rqctl,
        s3_server::{Fault, SECRET, Server},
    },
    members::three,
    operator,
};

/// Parses the JSON output of a command that must succeed.
fn data((code, said): (i32, String)) -> Value {
    assert_eq!(code, 0, "{said}");
    serde_json::from_str(&said).unwrap_or_else(|error| panic!("{error}: {said}"))
}

#[test]
fn backups_in_a_bucket_can_be_managed() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)"]"#);
    let run = |words: &[&str]| rqctl(&node, &server, SECRET, words);
    let json = |words: &[&str]| data(run(&[words, &["-q", "-o", "json"]].concat()));
    let folder = "s3://backups/daily/";
    assert_eq!(run(&["backup", "create", folder, "-q"]), (0, String::new()));
    assert_eq!(run(&["backup", "create", folder, "-q", "--compress"]), (0, String::new()));
    assert_eq!(run(&["backup", "create", folder, "-q", "--max-age", "1h"]), (0, String::new()));
    // A bucket works like a directory.
    assert_eq!(run(&["backup", "create", "s3://backups/", "-q"]), (0, String::new()));
    assert_eq!(json(&["backup", "list", "s3://backups"])[0]["checked"], true);
    // An object that another program stored.
    let other = server.object("daily/other.sqlite");
    let copies = json(&["backup", "list", folder]);
    let path = |at: usize| copies[at]["path"].as_str().unwrap().to_owned();
    let first = server.object(path(0).strip_prefix("s3://backups/").unwrap());
    fs::copy(&first, &other).unwrap();
    let copies = json(&["backup", "list", "s3://backups/daily"]);
    assert_eq!(copies.as_array().unwrap().len(), 3, "{copies}");
    for copy in copies.as_array().unwrap() {
        let path = copy["path"].as_str().unwrap();
        assert_eq!(copy["checked"], !path.ends_with("other.sqlite"), "{copies}");
        assert_eq!(run(&["backup", "verify", path, "-q"]), (0, String::new()));
    }

    // A download that differs from the stored bytes is reported.
    server.plan(&[("GET", ".manifest.json", Fault::Altered), ("GET", "Z.sqlite", Fault::Altered)]);
    let (code, said) = run(&["backup", "verify", &path(0)]);
    assert_eq!(code, 8, "{said}");
    assert_eq!(server.planned(), 0);

    let (code, said) = run(&["backup", "prune", folder, "--keep-last", "1", "--yes"]);
    assert_eq!(code, 0, "{said}");
    let copies = json(&["backup", "list", folder]);
    let left: Vec<_> = copies.as_array().unwrap().iter().map(|copy| &copy["checked"]).collect();
    assert_eq!(left.iter().filter(|checked| ***checked == json!(true)).count(), 1, "{copies}");
    assert_eq!(left.len(), 2, "{copies}");

    node.execute(r#"["DELETE FROM t", "CREATE TABLE u(a)", "CREATE VIEW v AS SELECT 1"]"#);
    let (_, plan) = run(&["restore", "plan", folder]);
    assert!(plan.lines().any(|line| line.split_whitespace().eq(["view", "v", "gone"])), "{plan}");
    assert!(plan.contains("was chosen over s3://backups/daily/other.sqlite"), "{plan}");
    fs::remove_file(other).unwrap();
    let plan = json(&["restore", "plan", folder]);
    assert_eq!(plan["differing"][1]["in_cluster"], "CREATE VIEW v AS SELECT 1");
    let tables = &plan["tables"];
    assert_eq!((&tables[0]["rows_in_copy"], &tables[0]["rows_in_cluster"]), (&json!(2), &json!(0)));
    assert_eq!((&tables[1]["in_copy"], &tables[1]["in_cluster"]), (&json!(false), &json!(true)));
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(0));
    let confirm = plan["confirm"].as_str().unwrap();
    let (code, said) = run(&["restore", "run", folder, "--confirm", confirm]);
    assert_eq!(code, 0, "{said}");
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(2));
}

#[test]
fn a_drill_queries_a_temporary_node() {
    let node = Node::start();
    node.execute(
        r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)", "CREATE INDEX i ON t(sqrt(a))"]"#,
    );
    let home = TempDir::new().unwrap();
    let temporary = home.path().join("tmp");
    fs::create_dir(&temporary).unwrap();
    fs::write(home.path().join("good.sql"), "\u{feff}SELECT count(*) = 2 FROM t;\r\nSELECT 1")
        .unwrap();
    fs::write(home.path().join("bad.sql"), "SELECT 1;\n\n-- All\nSELECT max(a) > 5 FROM t;")
        .unwrap();
    let command = |words: &[&str]| {
        let mut command = Command::new(binaries::rqctl());
        command.args(words).env_clear().env("HOME", home.path()).env("TMPDIR", &temporary);
        command.env("PATH", std::env::var_os("PATH").unwrap()).current_dir(home.path());
        command.args(["--host", node.http_addr()]);
        command
    };
    let run = |words: &[&str]| {
        let output = command(words).output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code().unwrap(), String::from_utf8(said).unwrap())
    };
    assert_eq!(run(&["backup", "create", "copy"]).0, 0);
    assert_eq!(run(&["backup", "create", "dump.gz", "--format", "sql", "--compress"]).0, 0);
    let rqd = binaries::rqd().to_str().unwrap();
    for copy in ["copy", "dump.gz"] {
        let drill = ["backup", "drill", copy, "--rqd", rqd, "--check"];
        let (code, said) = run(&[&drill[..], &["good.sql"]].concat());
        assert_eq!(code, 0, "{said}");
        let (code, said) = run(&[&drill[..], &["bad.sql", "--quiet"]].concat());
        assert_eq!(code, 8, "{said}");
        assert!(
            said.contains("1 of 2 checks failed") && said.contains("line 3: returned 0"),
            "{said}"
        );
    }
    // Whichever signal stops the command, the temporary node and its files are removed.
    for signal in [Signal::INT, Signal::TERM, Signal::KILL] {
        let mut drill = Process::start_command(command(&["backup", "drill", "copy", "--rqd", rqd]));
        let node_of_drill = loop {
            let found = fs::read_dir(&temporary).unwrap().map(|entry| entry.unwrap().path());
            let mut found = found.filter(|path| path.join("data/db.sqlite").exists());
            if let Some(found) = found.next() {
                break found;
            }
            assert!(drill.try_wait().is_none(), "{:?}", drill.stderr());
            thread::sleep(Duration::from_millis(2));
        };
        drill.signal(signal);
        drill.wait(Duration::from_secs(60));
        rq_tests::wait_until("the temporary node is removed", || !node_of_drill.exists());
    }
}

#[test]
fn a_restore_reports_restored_and_unreachable_nodes() {
    let mut nodes = three(&[]);
    nodes[0].execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(7)"]"#);
    let home = TempDir::new().unwrap();
    let copy = home.path().join("copy");
    let copy = copy.to_str().unwrap();
    let host = nodes[0].http_addr().to_owned();
    let run = |words: &[&str]| {
        let mut command = Command::new(binaries::rqctl());
        command.args(words).args(["-q", "--host", &host]).env_clear().env("HOME", home.path());
        let output = command.output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code().unwrap(), String::from_utf8(said).unwrap())
    };
    for name in ["2", "3"] {
        assert_eq!(run(&["node", "wait", name, "--for", "voter"]).0, 0);
    }
    assert_eq!(run(&["backup", "create", copy]).0, 0);
    nodes[2].kill();
    let leader = data(run(&["status", "-o", "json"]))["leader"].as_str().unwrap().to_owned();
    let restored = data(run(&["restore", "run", copy, "--confirm", &leader, "-o", "json"]));
    assert_eq!(restored["nodes"], json!(["1", "2"]), "{restored}");
    assert_eq!(restored["silent"], json!(["3"]), "{restored}");
}

#[test]
fn a_backup_has_the_requested_format() {
    let nodes = [Node::start()];
    nodes[0].execute(
        r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(randomblob(900000)), (7)", "DELETE FROM t WHERE a <> 7"]"#,
    );
    let home = TempDir::new().unwrap();
    let copy = |name: &str, flags: &[&str]| {
        let path = home.path().join(name);
        let created = ["backup", "create", path.to_str().unwrap()];
        operator::data(&nodes, &[&created[..], flags].concat());
        let file = fs::read(&path).unwrap();
        let rows =
            Connection::open(path).unwrap().query_row("SELECT a FROM t", (), |row| row.get(0));
        assert_eq!(rows, Ok(7), "{flags:?}");
        // The journal mode bytes in the header, and the size of the file.
        ([file[18], file[19]], file.len())
    };
    let (plain, vacuumed) = (copy("plain", &[]), copy("small", &["--vacuum"]));
    let delete = copy("delete", &["--format", "delete"]);
    assert_eq!([plain.0, delete.0], [[2, 2], [1, 1]]);
    assert!(plain.1 > 900_000 && delete.1 == plain.1, "{plain:?}, {delete:?}");
    assert!(vacuumed.1 < 50_000, "{vacuumed:?}");
}

#[test]
fn the_manuals_commands_for_ssh_and_cron_run() {
    let (node, home) =
        (Node::builder().flags(["-node-id", "LEADER"]).start(), TempDir::new().unwrap());
    node.execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]"#);
    fs::write(home.path().join("expected.sql"), "SELECT count(*) = 1 FROM t").unwrap();
    for folder in ["vault", "backups"] {
        fs::create_dir(home.path().join(folder)).unwrap();
    }
    let programs =
        [binaries::rqctl(), binaries::rqd()].map(|path| path.parent().unwrap().display());
    let run = |script: &str| {
        // A local directory takes the place of the remote machine.
        let script = format!(
            "set -e; PATH={}:{}:$PATH; ssh() ( cd \"$1\"; shift; sh -c \"$*\" ); {script}",
            programs[0], programs[1]
        );
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(&home).env("HOME", home.path());
        let output = shell.env("RQ_HOST", node.http_addr()).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    };
    let ssh = rq_tests::manual::block_with("backups", "bash", "ssh vault");
    run(&ssh[..2].join("\n"));
    node.execute(r#"["DELETE FROM t"]"#);
    run(&ssh[2..].join("\n"));
    assert_eq!(node.value("SELECT count(*) FROM t"), 1);
    for job in rq_tests::manual::block_with("backups", "crontab", "rqctl") {
        let Some(start) = job.find("rqctl ") else { continue };
        let job = job[start..].replace(" /backups/", " ./backups/").replace(" /run/lock/", " ./");
        run(&job);
    }
    run("rqctl backup verify backups/");
}
