//! Scripted membership changes and rolling restarts, with `rqctl` and real nodes.

use std::{fs, process::Command, sync::mpsc, thread, time::Duration};

use rq_tests::{Node, Process, binaries};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    members::{three, wait},
    operator::{data, rqctl},
};

/// Starts this many voters, of which node 1 is the leader.
fn voters(count: usize) -> Vec<Node> {
    let mut nodes = three(&[]);
    for id in 4..=count {
        let flags = ["-node-id", &id.to_string(), "-join", nodes[0].raft_addr()];
        nodes.push(Node::builder().flags(flags).errors_expected().start());
    }
    for id in 1..=count {
        expect(&nodes, &format!("node wait {id} --for voter,caught-up"), 0, "");
    }
    nodes
}

/// Runs a command, checks its exit code and a part of its output, and returns its standard output.
#[track_caller]
fn expect(nodes: &[Node], line: &str, expected: i32, text: &str) -> String {
    let (code, stdout, stderr) = rqctl(nodes, &line.split(' ').collect::<Vec<_>>());
    let output = format!("{stdout}{stderr}");
    assert!(code == expected && output.contains(text), "{line}: {code}: {output}");
    stdout
}

/// Runs a command for several node IDs at once, and returns the only ID that is not refused.
fn only_winner<'a>(nodes: &[Node], line: &str, ids: [&'a str; 3]) -> &'a str {
    let results = thread::scope(|scope| {
        let runs = ids.map(|id| {
            scope.spawn(move || rqctl(nodes, &line.split(' ').chain([id]).collect::<Vec<_>>()))
        });
        runs.map(|run| run.join().unwrap())
    });
    let codes = results.each_ref().map(|result| result.0);
    assert_eq!(codes.iter().filter(|code| **code == 11).count(), 2, "{results:?}");
    ids[codes.iter().position(|code| *code == 0).unwrap_or_else(|| panic!("{results:?}"))]
}

#[test]
fn a_removed_node_does_not_speak_for_the_cluster() {
    let nodes = voters(4);
    expect(&nodes, "node remove 1 --yes", 0, "was removed");
    for hosts in [&nodes[..], &nodes[..1]] {
        assert_eq!(expect(hosts, "node list -o name", 0, ""), "2\n3\n4\n");
        expect(hosts, "node remove 2 --yes", 11, "--confirm=2");
        expect(hosts, "node remove 1 --if-exists", 0, "not a member");
        expect(hosts, "node remove 1 --yes", 9, "no node");
        expect(hosts, "node wait 1 --for gone", 0, "gone");
        expect(hosts, "node add 1 --dry-run", 0, "Start the new node");
    }
    let url = format!("http://{}", nodes[1].http_addr());
    for name in ["", nodes[1].raft_addr(), nodes[1].http_addr(), &url] {
        expect(&nodes, &format!("node wait {name} --for gone"), 2, "node ID");
        expect(&nodes, &format!("node remove {name} --if-exists"), 2, "node ID");
    }
}

#[test]
fn concurrent_removals_are_rated_again() {
    let nodes = voters(4);
    let version = nodes[0].get("/status?key=membership.version").json();
    only_winner(&nodes, "node remove --yes", ["2", "3", "4"]);
    for (path, action, status) in [
        ("/members/change", json!("force_remove"), 409),
        ("/members/drain", json!("force_remove"), 400),
        ("/members/drain", json!({ "drain": { "hold_ms": u64::MAX } }), 400),
        ("/members/change", json!("other"), 400),
    ] {
        let body = json!({ "id": "1", "action": action, "version": version }).to_string();
        assert_eq!(nodes[0].post(path, &body).status, status, "{body}");
    }
    assert_eq!(data(&nodes, &["status"])["voters"], 3);
}

#[test]
fn the_advice_to_resume_a_node_quotes_its_id() {
    let mut nodes = voters(3);
    let flags = ["-node-id", "a;b", "-join", nodes[0].raft_addr()];
    nodes.push(Node::builder().flags(flags).errors_expected().start());
    expect(&nodes, "node wait a;b --for voter,caught-up", 0, "");
    expect(&nodes, "node drain a;b --hold 1h --yes", 0, "can be stopped");
    expect(&nodes, "status", 0, "rqctl node resume 'a;b'");
    expect(&nodes, "node drain 2 --confirm 2", 11, "rqctl node resume 'a;b'");
}

#[test]
fn a_held_node_counts_as_down() {
    let nodes = voters(3);
    for line in ["node drain 2", "node drain 3 --hold 1h --dry-run"] {
        expect(&nodes, line, 0, "");
    }
    assert!(!expect(&nodes, "status", 0, "").contains("drained"));
    let winner = only_winner(&nodes, "node drain --hold 15min --yes", ["1", "2", "3"]);
    expect(&nodes, &format!("node resume {winner}"), 0, "no longer drained");
    expect(&nodes, &format!("node resume {winner}"), 0, "not drained");

    expect(&nodes, "node drain 1 --hold 1h --yes", 0, "can be stopped");
    expect(&nodes, "node drain 1 --hold 1h", 0, "can be stopped");
    expect(&nodes, "status", 0, "follower, drained");
    for line in ["node drain 2", "node demote 2", "node remove 2", "leader transfer 1"] {
        expect(&nodes, &format!("{line} --confirm 2"), 11, "rqctl node resume 1");
    }
    expect(&nodes, "node remove 1 --yes", 11, "--confirm=1");
    expect(&nodes, "node drain 2 --wait --within 100ms --yes", 124, "node 1 is drained");
    expect(
        &nodes,
        "node roll --only 2 --within 100ms --yes -- /bin/false",
        124,
        "node 1 is drained",
    );
    expect(&nodes, "node remove 2 --force --confirm 2", 0, "was removed");
    expect(&nodes, "node roll --yes -- /bin/false", 11, "needs three voters");
}

#[test]
fn a_cluster_without_a_leader_is_rated_but_not_changed() {
    let mut nodes = voters(3);
    nodes[0].kill();
    nodes[1].kill();
    let survivor = &nodes[2..];
    wait("there is still a leader", || rqctl(survivor, &["leader", "show"]).0 == 6);
    thread::scope(|scope| {
        for (line, code, text) in [
            ("node drain 3", 11, "writes would stop"),
            ("node demote 3", 11, "Writes would stop"),
            ("node promote 3", 0, "already a voter"),
            ("node remove 9", 9, "no node"),
            ("node remove 9 --if-exists", 6, "no leader"),
            ("node remove 1 --force --confirm 1", 6, "no leader"),
            ("node drain 3 --hold 1h", 6, "no leader"),
            ("node resume 3", 6, "no leader"),
            ("node roll --yes -- /bin/false", 6, "no leader"),
        ] {
            scope.spawn(move || expect(survivor, line, code, text));
        }
    });
}

#[test]
fn restricted_users_change_members_through_a_follower() {
    let directory = TempDir::new().unwrap();
    let users = directory.path().join("users.json");
    let listed = json!([
        { "username": "*", "perms": ["status", "join"] },
        { "username": "drainer", "password": "secret", "perms": ["leader-ops"] },
        { "username": "roller", "password": "secret", "perms": ["leader-ops", "ready"] },
        { "username": "remover", "password": "secret", "perms": ["remove", "ready"] },
    ]);
    fs::write(&users, listed.to_string()).unwrap();
    let start = |id: &str, join: &[&str]| {
        let flags = ["-node-id", id, "-auth", users.to_str().unwrap()];
        Node::builder().flags(flags).flags(join.iter().copied()).errors_expected().start()
    };
    let leader = start("1", &[]);
    let followers = ["2", "3"].map(|id| start(id, &["-join", leader.raft_addr()]));
    for (user, line, code, text) in [
        ("roller", "node wait 2 --for voter,caught-up", 0, ""),
        ("roller", "node wait 3 --for voter,caught-up", 0, ""),
        ("drainer", "node roll --yes -- /bin/false {id}", 4, "status, ready and leader-ops"),
        ("remover", "node roll --yes -- /bin/false {id}", 4, "Nothing was restarted"),
        ("roller", "node roll --yes -- /bin/false {id}", 1, "running /bin/false"),
        ("remover", "node drain 3 --hold 1h --yes", 4, "permission leader-ops"),
        ("drainer", "node remove 3 --confirm 3", 4, "permission remove"),
        ("remover", "node drain 3", 0, "can be stopped"),
        ("remover", "node demote 3 --confirm 3", 0, "now a read replica"),
        ("remover", "node promote 3 --yes", 0, "now a voter"),
        ("remover", "node remove 3 --confirm 3", 0, "was removed"),
    ] {
        let host = format!("http://{user}:secret@{}", followers[0].http_addr());
        expect(&[], &format!("--host {host} {line}"), code, text);
    }
}

#[test]
fn a_new_id_at_an_old_address_is_told_to_remove_the_old_member() {
    let mut nodes = voters(3);
    nodes[2].kill();
    let flags = [
        "-node-id",
        "new",
        "-join",
        nodes[0].raft_addr(),
        "-join-interval=200ms",
        "-join-attempts=1000",
    ];
    let builder = Node::builder().addresses(nodes[2].http_addr(), nodes[2].raft_addr());
    let mut rebuilt = builder.flags(flags).errors_expected().spawn();
    wait("the log names no cure", || rebuilt.log().contains("rqctl node remove 3"));
    expect(&nodes[..2], "status", 0, "rqctl node remove 3");
    assert_eq!(nodes[0].get("/nodes").json()["3"]["error_codes"], json!(["other_node"]));
    expect(&nodes[..2], "node remove 3 --yes", 0, "was removed");
    rebuilt.wait_ready();
}

#[test]
fn a_roll_stops_at_a_failure_and_continues_without_failed_writes() {
    let mut nodes = voters(3);
    expect(&nodes, "node roll --dry-run -- echo {id}", 0, "  echo 2\n  echo 3\n  echo 1\n");
    expect(&nodes, "node roll -- /bin/false", 11, "--yes");
    for program in ["/bin/false", "/no/such/program"] {
        expect(&nodes, &format!("node roll --yes -- {program} {{id}}"), 1, "--only=2,3,1");
        assert!(!expect(&nodes, "status", 0, "").contains("drained"));
    }
    // A command that succeeds is not yet a restart.
    let report = expect(
        &nodes,
        "node roll --yes --within 1s --settle 0 -o json -- /bin/echo restart {id}",
        124,
        "node 2",
    );
    let report: Value = serde_json::from_str(&report).unwrap();
    expect(
        &nodes,
        "node roll --yes --within 100ms -- /bin/false",
        124,
        "node 2 is already drained",
    );

    nodes[0].execute(r#"["CREATE TABLE t (a)"]"#);
    let hosts = nodes.iter().map(|node| node.http_addr().parse().unwrap()).collect();
    let client =
        rq_client::Client::new(rq_client::Options { hosts, ..Default::default() }).unwrap();
    let (stop, stopped) = mpsc::channel::<()>();
    let writer = thread::spawn(move || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let insert = [rq_client::Statement::new("INSERT INTO t VALUES (1)")];
        let mut count = 0;
        while stopped.recv_timeout(Duration::from_millis(5)) == Err(mpsc::RecvTimeoutError::Timeout)
        {
            runtime.block_on(client.execute(&insert, &rq_api::params::Params::default())).unwrap();
            count += 1;
        }
        count
    });
    let line = report["continue"].as_str().unwrap().replace("--within=1s", "-o json");
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", &format!("exec {line}")])
        .env_clear()
        .env("PATH", binaries::rqctl().parent().unwrap());
    let mut roll = Process::start_command(shell);
    for id in [2, 3, 1] {
        wait("the command was not run", || {
            assert!(roll.try_wait().is_none(), "{:?}", roll.stderr());
            roll.stderr().contains(&format!("restart {id}"))
        });
        assert_eq!(nodes[id - 1].stop(), 0);
        nodes[id - 1].restart();
    }
    assert!(roll.wait(Duration::from_secs(60)).success(), "{:?}", roll.stderr());
    let report: Value = serde_json::from_str(&roll.stdout().concat()).unwrap();
    assert_eq!((&report["restarted"][2]["id"], &report["remaining"]), (&json!("1"), &json!([])));
    drop(stop);
    let written = writer.join().unwrap();
    assert_eq!(nodes[0].value("SELECT count(*) FROM t"), written);
    assert!(!expect(&nodes, "status", 0, "").contains("drained"));
}
