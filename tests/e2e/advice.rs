//! Advice is safe to follow: in each state, the printed commands are run literally, and every acknowledged write is then in
//! the cluster or can be restored.

use std::fs;

use rq_tests::{Node, Request};
use serde_json::json;

use crate::{
    desk::{Desk, after},
    members::{three, wait},
};

const ALL: &str = "SELECT group_concat(v, ' ') FROM t";

fn insert(node: &Node, value: &str, parameters: &str) {
    let body = format!(r#"["CREATE TABLE IF NOT EXISTS t(v)", "INSERT INTO t VALUES('{value}')"]"#);
    assert_eq!(node.post(&format!("/db/execute?{parameters}"), body).status, 200);
}

fn voters(desk: &mut Desk, flags: &[&str]) -> Vec<Node> {
    let nodes = three(flags);
    desk.connect(&nodes[0]);
    desk.ok("rqctl node wait 2 --for voter; rqctl node wait 3 --for voter");
    nodes
}

/// Runs the commands that `status` advises for the archive, confirming each, and returns the status and their output.
fn follow_advice(desk: &Desk, leader: &str) -> String {
    let label = "it is the archive of cluster";
    wait("the archive is compared", || desk.run("rqctl status").1.contains(label));
    let status = desk.ok("rqctl status");
    let advice = after(after(status.split_once(label).unwrap().1, "→ "), ": rqctl ");
    desk.expect("rqctl doctor", 8, advice);
    let output =
        desk.ok(&format!("rqctl() {{ command rqctl \"$@\" --confirm {leader}; }}; rqctl {advice}"));
    status + &output
}

/// The stopped survivor of a quorum recovery. Several cases can continue from this state, without a cluster for each.
struct Recovery {
    survivor: Node,
    desk: Desk,
    copies: Desk,
}

impl Recovery {
    fn save(desk: Desk, survivor: Node) -> Self {
        let copies = Desk::new();
        copies.ok(&format!(
            "cp -a {} desk; cp -a {} data",
            desk.name(""),
            survivor.directory().display()
        ));
        Self { survivor, desk, copies }
    }

    /// Stops the survivor, and puts back its files and those of the operator.
    fn reset(&mut self) -> (&mut Desk, &mut Node) {
        if self.survivor.process().try_wait().is_none() {
            self.survivor.kill();
        }
        let (desk, data) = (self.desk.name(""), self.survivor.directory().display());
        self.copies
            .ok(&format!("rm -rf '{desk}' '{data}'; cp -a desk '{desk}'; cp -a data '{data}'"));
        (&mut self.desk, &mut self.survivor)
    }
}

/// Recovers one of three voters that had an archive. If `misses` is set, that voter lacks the last write.
fn recover_with_archive(misses: bool) -> Recovery {
    let mut desk = Desk::new();
    let archive = desk.name("archive");
    let mut nodes = voters(&mut desk, &["-archive", &archive]);
    insert(&nodes[0], "old", "archived");
    desk.ok("rqctl node wait 3 --for caught-up");
    let mut survivor = nodes.pop().unwrap();
    survivor.kill();
    if misses {
        insert(&nodes[0], "missed", "archived");
    }
    nodes.iter_mut().for_each(Node::kill);
    for command in ["inspect", "run --confirm 3 --no-copy --data-dir"] {
        let output =
            desk.ok(&format!("rqctl recover {command} {}", survivor.directory().display()));
        assert_eq!(output.contains("writes that the archive has"), misses, "{output}");
    }
    Recovery::save(desk, survivor)
}

#[test]
fn after_a_quorum_recovery_no_write_is_lost() {
    let mut recoveries = [false, true].map(recover_with_archive);
    // Whether the survivor misses a write, whether it takes a new one, what is said, and what the cluster has in the end.
    for (misses, writes, words, expected) in [
        (false, false, "have the same writes", "old last"),
        (false, true, "is ahead of the archive", "old new last"),
        (true, false, "lacks acknowledged writes", "old missed last"),
        (true, true, "also has newer writes", "old new last"),
    ] {
        let (desk, survivor) = recoveries[usize::from(misses)].reset();
        let archive = desk.name("archive");
        survivor.restart_with(&["-node-id", "3", "-archive", &archive]);
        desk.connect(survivor);
        if writes {
            insert(survivor, "new", "");
        }
        let output = follow_advice(desk, "3");
        assert!(output.contains(words), "{output}");
        insert(survivor, "last", "archived=60s");
        assert_eq!(survivor.value(ALL), expected, "{output}");
        assert_eq!(
            desk.ok(&format!("rqctl restore run archive --to now.db -q; sqlite3 now.db \"{ALL}\"")),
            expected
        );
        if misses && writes {
            assert_eq!(desk.ok(&format!("sqlite3 archived.sqlite \"{ALL}\"")), "old missed");
            desk.expect("rqctl archive show archive", 0, "before-release-tx");
        }
    }
}

/// Writes a configuration for automatic backups to `auto/db`, and returns its path.
fn auto_backup(desk: &Desk, interval: &str) -> String {
    let sub = json!({ "dir": desk.name("auto"), "name": "db" });
    let config = json!({ "type": "file", "interval": interval, "sub": sub });
    fs::write(desk.path("auto.json"), config.to_string()).unwrap();
    desk.name("auto.json")
}

/// Waits until the automatic backup has these values.
fn wait_backed_up(desk: &Desk, values: &str) {
    let read = format!(
        "rm -f seen.db; rqctl restore run auto/db --to seen.db -q; sqlite3 seen.db \"{ALL}\""
    );
    wait("the writes are backed up", || desk.run(&read).1.ends_with(values));
}

/// Like [`recover_with_archive`], but with automatic backups, and with manual ones in `nightly`.
fn recover_with_backups(misses: bool) -> Recovery {
    let mut desk = Desk::new();
    let config = auto_backup(&desk, "100ms");
    let mut nodes = voters(&mut desk, &["-auto-backup", &config]);
    insert(&nodes[0], "old", "");
    desk.ok("mkdir nightly; rqctl backup create nightly/; rqctl node wait 3 --for caught-up");
    let mut survivor = nodes.pop().unwrap();
    survivor.kill();
    if misses {
        insert(&nodes[0], "missed", "");
        wait_backed_up(&desk, "old missed");
        desk.ok("rqctl backup create nightly/");
    }
    nodes.iter_mut().for_each(Node::kill);
    for command in ["inspect", "run --confirm 3 --no-copy --data-dir"] {
        let line = format!("rqctl recover {command} {}", survivor.directory().display());
        let output = desk.ok(&format!("{line} --backups nightly"));
        assert_eq!(output.contains("lacks acknowledged writes"), misses, "{output}");
    }
    Recovery::save(desk, survivor)
}

#[test]
fn after_a_quorum_recovery_no_write_in_a_backup_is_lost() {
    const DOCTOR: &str = "rqctl doctor --backups nightly";
    let mut recoveries = [false, true].map(recover_with_backups);
    // The command that advises, the survivor's backup interval, and the columns of the table for the archive.
    for (adviser, interval, misses, writes, words, expected) in [
        (DOCTOR, None, false, false, "have the same writes", "old"),
        (DOCTOR, None, false, true, "is ahead of the backup", "old new"),
        (DOCTOR, None, true, false, "lacks acknowledged writes", "old missed"),
        (DOCTOR, None, true, true, "also has newer writes", "old new"),
        ("rqctl status", Some("1h"), true, false, "lacks acknowledged writes", "old missed"),
        ("rqctl status", Some("100ms"), true, true, "also has newer writes", "old new"),
    ] {
        let (desk, survivor) = recoveries[usize::from(misses)].reset();
        if let Some(interval) = interval {
            survivor.restart_with(&["-node-id", "3", "-auto-backup", &auto_backup(desk, interval)]);
        } else {
            survivor.restart_with(&["-node-id", "3"]);
        }
        desk.connect(survivor);
        if writes {
            insert(survivor, "new", "");
        }
        if writes && interval.is_some() {
            wait_backed_up(desk, "old new");
        }
        // Without a recent backup, `doctor` shows no passed check of backups.
        desk.ok("rqctl backup create recent.db");
        wait(words, || desk.run(adviser).1.contains(words));
        let output = desk.run(adviser).1;
        assert_eq!(output.contains("rqctl restore run"), misses, "{output}");
        if misses {
            desk.ok(&format!("rqctl restore {} --confirm 3", after(&output, ": rqctl restore ")));
        }
        assert_eq!(survivor.value(ALL), expected, "{output}");
        if misses && writes {
            assert_eq!(desk.ok(&format!("sqlite3 backed-up.sqlite \"{ALL}\"")), "old missed");
        }
        desk.ok("rqctl backup create nightly/ --force; rm -f auto/db*");
        wait("the warning ends", || !desk.run(adviser).1.contains("rqctl restore run"));
    }
}

#[test]
fn an_unusable_backup_location_does_not_prevent_a_report() {
    const WARNING: &str = "no backup was compared: ";
    const LOCATIONS: [&str; 3] = ["missing", "bin", "file/below"];
    let mut desk = Desk::new();
    let mut node = Node::builder().flags(["-node-id", "1"]).start();
    desk.connect(&node);
    insert(&node, "old", "");
    desk.ok("touch file");
    for location in LOCATIONS {
        let line = format!("rqctl doctor --backups {location} 2>/dev/null");
        let output = desk.expect(&line, 8, &format!("warning   backups       {WARNING}"));
        assert!(output.contains("versions"), "{output}");
    }

    // The profile's store is optional, so its failure is not a finding.
    desk.ok(&format!(
        "rqctl profile set p --host {} --store \"$PWD/file/below\"",
        node.http_addr()
    ));
    desk.expect("rqctl doctor --profile p >/dev/null", 8, WARNING);
    for flags in ["--profile p", "--backups missing"] {
        let output = desk.expect(&format!("rqctl doctor {flags} --skip backups"), 8, "versions");
        assert!(!output.contains(WARNING), "{output}");
    }

    node.kill();
    let directory = node.directory().display().to_string();
    for location in LOCATIONS {
        let line = format!("rqctl recover inspect {directory} --backups {location}");
        let output = desk.expect(&line, 0, WARNING);
        assert!(output.contains("LAST ENTRY"), "{output}");
    }
    // A recovery changes the directory, so it does not proceed without the requested comparison.
    let line = format!("rqctl recover run --confirm 1 --data-dir {directory} --backups bin");
    desk.expect(&line, 9, "no full backup");
}

#[test]
fn a_cluster_that_restarts_empty_takes_no_writes_until_it_is_restored() {
    let mut desk = Desk::new();
    let builder = || {
        Node::builder()
            .flags(["-node-id", "1", "-archive", &desk.name("archive")])
            .errors_expected()
    };
    let mut lost = builder().start();
    insert(&lost, "old", "archived");
    lost.kill();
    let mut empty = builder().spawn();
    desk.connect(&empty);
    wait("the node explains itself", || empty.log().contains("writes are refused until"));
    assert_eq!(empty.get("/readyz").status, 503);
    assert_eq!(
        empty.post("/db/execute?timeout=1s", r#"["CREATE TABLE t(v)"]"#).json()["error"],
        "store not ready"
    );
    assert!(follow_advice(&desk, "1").starts_with("Writes are refused"));
    empty.wait_ready();
    insert(&empty, "new", "archived=60s");
    assert_eq!(empty.value(ALL), "old new");
}

#[test]
fn every_restore_can_be_undone() {
    for (has_archive, kept) in [(false, "is kept in "), (true, "is kept as restore point")] {
        let mut desk = Desk::new();
        let node = Node::builder()
            .flags(["-node-id", "1", "-archive-interval", "1h"])
            .flags(has_archive.then(|| format!("-archive={}", desk.name("archive"))))
            .start();
        desk.connect(&node);
        // Until the archive exists, a restore keeps a backup instead of a restore point.
        insert(&node, "old", if has_archive { "archived=60s" } else { "" });
        desk.ok("rqctl backup create old.db");
        for command in [
            "restore run",
            "boot",
            "load",
            "restore run --table t",
            "restore run -q",
            "restore run -q --table t",
        ] {
            insert(&node, "new", "");
            let before = node.value(ALL);
            let output =
                desk.expect(&format!("rqctl {command} old.db --confirm 1 >/dev/null"), 0, kept);
            assert_eq!(node.value(ALL), "old");
            desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
            assert_eq!(node.value(ALL), before);
        }
        desk.expect("rqctl restore run old.db", 11, "the cluster is ahead of the source");
        if !has_archive {
            desk.expect("HOME= TMPDIR=old.db rqctl restore run old.db", 11, "CANNOT BE UNDONE");
            desk.expect(
                "XDG_STATE_HOME=old.db rqctl restore run old.db --confirm 1-without-undo",
                0,
                "CANNOT BE UNDONE",
            );
            assert_eq!(node.value(ALL), "old");
        }
    }
}

#[test]
fn the_server_guards_the_quorum_and_reports_on_the_whole_cluster() {
    let mut desk = Desk::new();
    let mut nodes = voters(&mut desk, &[]);
    nodes[1].request(&Request::new("DELETE", "/db/statements?members", ""));
    for node in &nodes {
        node.post("/db/query?level=none", r#"["SELECT 1", "/*rq*/SELECT 1, 'console'"]"#);
    }
    let statements =
        || nodes[1].get("/db/statements?members").json()["statements"].as_array().unwrap().clone();
    assert!(matches!(&statements()[..], [only] if only["runs"] == 3), "{:?}", statements());
    nodes[1].request(&Request::new("DELETE", "/db/statements?members", ""));
    assert!(statements().is_empty());

    nodes[2].kill();
    let verdict = nodes[1].get("/status?members&key=verdict").json();
    assert_eq!(verdict["state"], "Available, with problems");
    desk.expect("rqctl status", 0, verdict["detail"].as_str().unwrap());
    desk.expect("rqctl status --verbose", 0, "key=verdict");
    let remove =
        |node: &Node, target: &str| node.request(&Request::new("DELETE", target, r#"{"id":"2"}"#));
    for node in &nodes[..2] {
        assert!(remove(node, "/remove").text().contains("is needed for the quorum"));
    }
    insert(&nodes[1], "still writable", "");
    assert!(
        !remove(&nodes[0], "/remove?force&timeout=1s").text().contains("is needed for the quorum")
    );
}

#[test]
fn voters_compare_their_check_intervals() {
    let first = Node::builder().flags(["-node-id", "1"]).errors_expected().start();
    let flags = ["-node-id", "2", "-join", first.raft_addr(), "-check-interval", "7s"];
    let _second = Node::builder().flags(flags).errors_expected().start();
    wait("the difference is not reported", || {
        let verdict = first.get("/status?members&key=verdict").json().to_string();
        verdict.contains("-check-interval differs: 10s on 1; 7s on 2")
    });
}

#[test]
fn the_rescue_backup_is_of_the_node_with_the_data() {
    let mut desk = Desk::new();
    let mut nodes = voters(&mut desk, &[]);
    insert(&nodes[0], "old", "");
    desk.ok("rqctl node wait 3 --for caught-up");
    nodes[..2].iter_mut().for_each(Node::kill);
    let join = nodes[2].raft_addr().to_owned();
    fs::remove_dir_all(nodes[0].directory()).unwrap();
    nodes[0].reconfigure(
        None,
        &["-node-id", "1", "-join", &join, "-join-attempts", "1000"].map(str::to_owned),
    );
    nodes[0].launch_again();
    desk.connect(&nodes[2]);
    wait("the empty node is back", || desk.run("rqctl status").1.contains("empty disk"));
    let node =
        after(&desk.expect("rqctl backup create rescue.db", 6, "--node"), "--node").to_owned();
    assert_eq!(
        desk.ok(&format!(
            "rqctl backup create rescue.db -q --node {node}; sqlite3 rescue.db \"{ALL}\""
        )),
        "old"
    );
}

#[test]
fn a_node_with_an_old_disk_is_not_told_to_restart() {
    let mut desk = Desk::new();
    let mut nodes = voters(&mut desk, &[]);
    let directory = nodes[2].directory().display().to_string();
    nodes[2].stop();
    desk.ok(&format!("cp -a {directory} old"));
    nodes[2].restart();
    insert(&nodes[0], "new", "");
    // With node 2 stopped, the write proves that the leader has the acknowledgement of node 3.
    nodes[1].stop();
    insert(&nodes[0], "newer", "");
    nodes[1].restart();
    nodes[2].kill();
    desk.ok(&format!("rm -r {directory} && cp -a old {directory}"));
    nodes[2].launch_again();
    wait("the loss is not noticed", || nodes[0].log().contains("lost entries"));
    nodes[2].process().wait(std::time::Duration::from_secs(60));
    // A follower learns the cause from the leader.
    desk.connect(&nodes[1]);
    let status = desk.expect("rqctl status", 0, "Move that directory aside");
    assert!(status.contains("lost entries") && !status.contains("restart it"), "{status}");

    desk.ok(&format!("mv {directory} aside"));
    nodes[2].restart();
    wait("the node does not rejoin", || desk.run("rqctl status").1.contains("All is well"));
}
