//! `node roll` continues only while the cluster is no worse than before.

use std::{process::Command, time::Duration};

use rq_tests::{Node, Process, binaries, free_addresses};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    members::{three, wait},
    operator::rqctl,
};

fn voters(flags: &[&str]) -> Vec<Node> {
    let nodes = three(flags);
    for id in ["2", "3"] {
        assert_eq!(rqctl(&nodes, &["node", "wait", id, "--for", "voter,caught-up"]).0, 0);
    }
    nodes
}

/// A roll whose command only announces the node, which the test then restarts.
struct Roll(Process);

impl Roll {
    /// The command exits as `ssh` does when a reboot closes its connection.
    fn start(nodes: &[Node], options: &str) -> Self {
        let hosts = nodes.iter().map(Node::http_addr).collect::<Vec<_>>().join(",");
        Self::run(&format!(
            "rqctl --host {hosts} node roll --yes {options} -- /bin/sh -c 'echo {{id}}; exit 255'"
        ))
    }

    fn run(line: &str) -> Self {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("exec {line}")]).env_clear();
        shell.env("PATH", binaries::rqctl().parent().unwrap());
        Self(Process::start_command(shell))
    }

    fn wait_for_line(&mut self, is_wanted: impl Fn(&String) -> bool) {
        wait("the roll has not printed the line", || {
            assert!(self.0.try_wait().is_none(), "{:?}", self.0.stderr());
            self.0.stderr().iter().any(&is_wanted)
        });
    }

    /// Restarts a node with these flags when its turn comes.
    fn restart(&mut self, nodes: &mut [Node], id: usize, flags: &[&str]) {
        let (node, id) = (&mut nodes[id - 1], id.to_string());
        self.wait_for_line(|line| *line == id);
        node.kill();
        let join = node.flags().iter().skip_while(|flag| *flag != "-join").take(2).cloned();
        let own = ["-node-id", &id].into_iter().chain(flags.iter().copied()).map(str::to_owned);
        let flags: Vec<_> = own.chain(join).collect();
        node.reconfigure(None, &flags);
        node.restart();
    }

    /// Checks how the roll ends, and returns its messages.
    #[track_caller]
    fn expect(mut self, code: i32, text: &str) -> String {
        let status = self.0.wait(Duration::from_secs(120));
        let output = self.0.stderr().join("\n");
        assert!(status.code() == Some(code) && output.contains(text), "{status}: {output}");
        output
    }
}

/// Options with which a roll soon gives up on node 2.
const BRIEF: &str = "--only 2 --within 15s --settle 0";

fn continuation(output: &str) -> &str {
    output.split_once("continue with: ").unwrap().1
}

#[test]
fn an_unreachable_node_stops_the_roll_and_its_continuation() {
    let mut nodes = voters(&[]);
    let wrong = ["-http-adv-addr", &free_addresses().0];
    let mut roll = Roll::start(&nodes, BRIEF);
    roll.restart(&mut nodes, 2, &wrong);
    let output = roll.expect(11, "node 2 does not respond at its advertised address");
    for (flags, code, text) in
        [(&wrong[..], 11, "--accept=reachability"), (&[], 0, "1 node restarted")]
    {
        let mut roll = Roll::run(continuation(&output));
        roll.restart(&mut nodes, 2, flags);
        roll.expect(code, text);
    }
}

#[test]
fn a_new_problem_stops_the_roll_unless_it_is_accepted() {
    let mut nodes = voters(&[]);
    let mut roll = Roll::start(&nodes, BRIEF);
    roll.restart(&mut nodes, 2, &["-check-interval=7s"]);
    let output = roll.expect(11, "add --accept=settings\n");
    let mut roll = Roll::run(&continuation(&output).replace("--yes", "--yes --accept=settings"));
    roll.restart(&mut nodes, 2, &["-check-interval=7s"]);
    roll.expect(0, "1 node restarted");
}

#[test]
fn a_follower_must_reach_its_stores() {
    let directory = TempDir::new().unwrap();
    let working = ["-archive", directory.path().to_str().unwrap()];
    let mut nodes = voters(&working);
    // Nothing listens at this address.
    let url = format!("webdav://{}/store", free_addresses().0);
    let store = json!({ "url": url, "name": "db" });
    let backups = json!({ "version": 1, "type": "webdav", "interval": "1h", "sub": store });
    let mut roll = Roll::start(&nodes, &format!("{BRIEF} --accept backups"));
    roll.restart(&mut nodes, 2, &["-archive", &url, "-auto-backup", &backups.to_string()]);
    let output = roll.expect(11, "node 2 has not reached the store of -archive");
    assert!(output.contains("the store of -auto-backup"), "{output}");
    wait("status does not name both stores", || {
        rqctl(&nodes, &["status"]).1.matches("is inaccessible").count() == 2
    });
    let mut roll = Roll::run(continuation(&output));
    roll.restart(&mut nodes, 2, &working);
    roll.expect(0, "1 node restarted");
}

#[test]
fn a_node_must_stay_up_while_it_settles() {
    let mut nodes = voters(&[]);
    let mut roll = Roll::start(&nodes, "--settle 1h");
    roll.restart(&mut nodes, 2, &[]);
    roll.wait_for_line(|line| line.contains("stays healthy"));
    roll.restart(&mut nodes, 2, &[]);
    roll.expect(11, "0 of 3 nodes: node 2 has restarted again");
}

#[test]
fn settling_may_take_longer_than_the_timeout() {
    let mut nodes = voters(&[]);
    let mut roll = Roll::start(&nodes, "--only 2 --within 15s");
    roll.restart(&mut nodes, 2, &[]);
    roll.expect(0, "stays healthy for 15s");
}

#[test]
fn a_lost_connection_without_a_restart_is_a_failure() {
    let nodes = voters(&[]);
    Roll::start(&nodes, "--within 2s").expect(1, "the command for node 2 failed");
}
