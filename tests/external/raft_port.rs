//! A running cluster with users and an open Raft port adopts a secret.

use std::{fs, process::Command, time::Duration};

use rq_tests::{Node, Process, binaries, free_addresses, wait_until};

use crate::{
    Suite,
    clients::tool,
    desk::Desk,
    isolation::{in_new_network, isolated},
};

const NAME: &str = "raft_port::a_running_cluster_adopts_a_secret";
const WAIVER: &str = "RQ_ALLOW_OPEN_RAFT";
const USERS: &str = r#"[{"username": "*", "perms": ["all"]}]"#;

pub(super) fn suites() -> Vec<Suite> {
    vec![Suite {
        name: NAME,
        need: || tool(in_new_network().arg("true")),
        run: || isolated(NAME, run),
    }]
}

/// Three nodes whose Raft ports listen on all addresses of the test's network namespace.
struct Site {
    nodes: Vec<Node>,
    desk: Desk,
    writes: u64,
}

impl Site {
    fn start() -> Self {
        let mut desk = Desk::new();
        fs::write(desk.path("users.json"), USERS).unwrap();
        fs::write(desk.path("secret"), "the secret of this cluster").unwrap();

        let mut nodes: Vec<Node> = Vec::new();
        for id in ["0", "1", "2"] {
            let (http, raft) = free_addresses();
            let everywhere = raft.replace("127.0.0.1", "0.0.0.0");
            let node = Node::builder()
                .variable(WAIVER, "true")
                .addresses(&http, &raft)
                .flags(["-node-id", id, "-raft-addr", &everywhere, "-raft-adv-addr", &raft])
                .flags(["-auth", &desk.name("users.json")])
                .flags(nodes.first().map(|first| format!("-join={}", first.raft_addr())));
            nodes.push(node.errors_expected().start());
        }
        desk.connect(&nodes[0]);
        for id in ["1", "2"] {
            desk.ok(&format!("rqctl node wait {id} --for voter,caught-up"));
        }
        nodes[0].execute(r#"["CREATE TABLE t (x)"]"#);
        Self { nodes, desk, writes: 0 }
    }

    /// Restarts a node after a change, and checks that each node can write, and read all writes.
    fn restart(&mut self, position: usize, change: impl FnOnce(&mut Node)) {
        let node = &mut self.nodes[position];
        assert_eq!(node.stop(), 0);
        change(node);
        node.restart();

        for node in &self.nodes {
            wait_until("the node is ready", || node.get("/readyz?sync").status == 200);
            node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
            self.writes += 1;
            assert_eq!(node.value("SELECT count(*) FROM t"), self.writes);
        }
    }

    /// Runs a printed `rqctl node roll`, whose command only announces the node to restart.
    fn roll(&mut self, line: &str, change: impl Fn(&mut Node)) {
        let (options, _) = line.split_once(" -- ").unwrap();
        let hosts: Vec<_> = self.nodes.iter().map(Node::http_addr).collect();
        let mut command = Command::new(binaries::rqctl());
        command.args(options.split_whitespace().skip(1)).args(["--host", &hosts.join(",")]);
        command.args(["--yes", "--settle=3s", "--", "echo", "{id}"]);

        let mut roll = Process::start_command(command);
        for turn in 0..self.nodes.len() {
            let mut position = None;
            wait_until("the roll announces a node", || {
                position = roll.stderr().iter().filter_map(|line| line.parse().ok()).nth(turn);
                position.is_some() || roll.try_wait().is_some()
            });
            self.restart(position.unwrap_or_else(|| panic!("{:?}", roll.stderr())), &change);
        }
        assert!(roll.wait(Duration::from_secs(300)).success(), "{:?}", roll.stderr());
    }
}

fn run() {
    let mut site = Site::start();
    let secret = site.desk.name("secret");
    let add_secret = |node: &mut Node| {
        let flags = [node.flags(), &[format!("-cluster-secret-file={secret}")]].concat();
        node.reconfigure(None, &flags);
    };

    // The first node has no -join, and is told of the rolls nevertheless.
    let first = &site.nodes[0];
    let check = format!("rqd -check {} {}", first.flags().join(" "), first.directory().display());
    let refusal = site.desk.expect(&check, 1, &format!("{WAIVER}=true"));
    let rolls: Vec<_> = refusal.lines().filter(|line| line.contains("rqctl node roll")).collect();
    assert_eq!(rolls.len(), 3, "{refusal}");

    // The three rolls. The nodes could not have started without the variable of the first.
    site.roll(rolls[0], |_| {});
    site.roll(rolls[1], add_secret);
    site.desk.expect("rqctl status", 8, &format!("unset {WAIVER}"));
    site.roll(rolls[2], |node| node.set_variable(WAIVER, ""));
    wait_until("all is well", || site.desk.ok("rqctl status").contains("All is well"));

    let stranger = format!("rqd -join-attempts 1 -join {} stranger", site.nodes[0].raft_addr());
    site.desk.expect(&stranger, 1, "it requires a cluster secret");
}
