//! `node roll` continues only while the cluster is no worse than before. It and `status` cope
//! with unreachable members.

use std::{process::Command, time::Duration};

use rq_tests::{Node, Process, binaries, free_addresses};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    members::{three, wait},
    operator::{data, rqctl},
};

fn voters(flags: &[&str]) -> Vec<Node> {
    let nodes = three(flags);
    for id in ["2", "3"] {
        assert_eq!(rqctl(&nodes, &["node", "wait", id, "--for", "voter,caught-up"]).0, 0);
    }
    nodes
}

/// The command line of a roll of node 2. Its command only announces the node, and exits as `ssh`
/// does when a reboot closes its connection.
fn roll_line(nodes: &[Node], options: &str) -> String {
    let hosts = nodes.iter().map(Node::http_addr).collect::<Vec<_>>().join(",");
    let command = "/bin/sh -c 'echo {id}; exit 255'";
    format!("rqctl --host {hosts} node roll --yes --only 2 {options} -- {command}")
}

/// A running roll, whose node the test restarts.
struct Roll(Process);

impl Roll {
    /// Runs a command line, with `within` in place of its own `--within`.
    fn start(line: &str, within: &str) -> Self {
        let words: Vec<_> = line.split(' ').filter(|word| !word.starts_with("--within=")).collect();
        let line = words.join(" ").replace("--yes", &format!("--yes --within={within}"));
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("exec {line}")]).env_clear();
        shell.env("PATH", binaries::rqctl().parent().unwrap());
        Self(Process::start_command(shell))
    }

    /// Returns false if the roll has ended instead of printing the line.
    fn wait_for_line(&mut self, is_wanted: impl Fn(&String) -> bool) -> bool {
        wait("the roll has not printed the line", || {
            self.0.try_wait().is_some() || self.0.stderr().iter().any(&is_wanted)
        });
        self.0.stderr().iter().any(&is_wanted)
    }

    /// Restarts node 2 with these flags when its turn comes.
    fn restart(&mut self, nodes: &mut [Node], flags: &[&str]) {
        if !self.wait_for_line(|line| line == "2") {
            return;
        }
        let node = &mut nodes[1];
        node.kill();
        let join = node.flags().iter().skip_while(|flag| *flag != "-join").take(2).cloned();
        let own = ["-node-id", "2"].into_iter().chain(flags.iter().copied()).map(str::to_owned);
        let flags: Vec<_> = own.chain(join).collect();
        node.reconfigure(None, &flags);
        node.restart();
    }

    /// Returns the exit code and the messages.
    fn finish(mut self) -> (Option<i32>, String) {
        let status = self.0.wait(Duration::from_secs(300));
        (status.code(), self.0.stderr().join("\n"))
    }
}

/// The values of `--within` for a roll that lasts so long. On a loaded machine, a short period can
/// end before the node has restarted, so the test then tries the next one.
const GROWING_TIMEOUTS: [&str; 3] = ["10s", "30s", "90s"];
/// The value of `--within` for a roll that ends earlier.
const LONG_TIMEOUT: &str = "4m";

fn continuation(output: &str) -> &str {
    output.split_once("continue with: ").expect(output).1
}

/// Checks that a restart with these flags stops a roll, and returns the roll's messages.
#[track_caller]
fn assert_stops(line: &str, nodes: &mut [Node], flags: &[&str], reason: &str) -> String {
    let mut outputs: Vec<String> = Vec::new();
    for within in GROWING_TIMEOUTS {
        let line = outputs.last().map_or(line, |output| continuation(output));
        let mut roll = Roll::start(line, within);
        roll.restart(nodes, flags);
        let (code, output) = roll.finish();
        assert_ne!(code, Some(0), "{output}");
        if code == Some(11) && output.contains(reason) {
            return output;
        }
        outputs.push(output);
    }
    panic!("no roll has stopped with {reason:?}: {outputs:#?}");
}

#[track_caller]
fn assert_completes(line: &str, nodes: &mut [Node], flags: &[&str]) {
    let mut roll = Roll::start(line, LONG_TIMEOUT);
    roll.restart(nodes, flags);
    let (code, output) = roll.finish();
    assert!(code == Some(0) && output.contains("1 node restarted"), "{code:?}: {output}");
}

#[test]
fn an_unreachable_node_stops_the_roll_and_its_continuation() {
    let mut nodes = voters(&[]);
    let wrong = ["-http-adv-addr", &free_addresses().0];
    let line = roll_line(&nodes, "--settle 0");
    let reason = "node 2 does not respond at its advertised address";
    let output = assert_stops(&line, &mut nodes, &wrong, reason);
    assert_stops(continuation(&output), &mut nodes, &wrong, "--accept=reachability");
    assert_completes(continuation(&output), &mut nodes, &[]);
}

#[test]
fn a_new_problem_stops_the_roll_unless_it_is_accepted() {
    let mut nodes = voters(&[]);
    let changed = ["-check-interval=7s"];
    let line = roll_line(&nodes, "--settle 0");
    // The roll does not wait for its timeout, which is longer than that of `finish`.
    let mut roll = Roll::start(&line, "1h");
    roll.restart(&mut nodes, &changed);
    let (code, output) = roll.finish();
    assert!(code == Some(11) && output.contains("add --accept=settings\n"), "{output}");
    assert_completes(continuation(&output), &mut nodes, &changed);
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
    let wrong = ["-archive", &url, "-auto-backup", &backups.to_string()];
    let line = roll_line(&nodes, "--settle 0 --accept backups");
    let reason = "node 2 has not reached the store of -archive";
    let output = assert_stops(&line, &mut nodes, &wrong, reason);
    assert!(output.contains("the store of -auto-backup"), "{output}");
    wait("status does not name both stores", || {
        rqctl(&nodes, &["status"]).1.matches("is inaccessible").count() == 2
    });
    assert_completes(continuation(&output), &mut nodes, &working);
}

#[test]
fn a_node_must_stay_up_while_it_settles() {
    let mut nodes = voters(&[]);
    let mut roll = Roll::start(&roll_line(&nodes, "--settle 1h"), LONG_TIMEOUT);
    roll.restart(&mut nodes, &[]);
    assert!(roll.wait_for_line(|line| line.contains("stays healthy")), "{:?}", roll.0.stderr());
    roll.restart(&mut nodes, &[]);
    let (code, output) = roll.finish();
    assert_eq!(code, Some(11), "{output}");
    assert!(output.contains("0 of 1 node: node 2 has restarted again"), "{output}");
}

#[test]
fn settling_may_take_longer_than_the_timeout() {
    let mut nodes = voters(&[]);
    let mut outputs = Vec::new();
    for within in GROWING_TIMEOUTS {
        // After the timeout, even one slow round trip would stop the roll.
        let options = format!("--settle {within} --accept latency,clocks");
        let mut roll = Roll::start(&roll_line(&nodes, &options), within);
        roll.restart(&mut nodes, &[]);
        let (code, output) = roll.finish();
        if code == Some(0) && output.contains("stays healthy") {
            return;
        }
        outputs.push(output);
    }
    panic!("no roll has completed: {outputs:#?}");
}

#[test]
fn a_lost_connection_without_a_restart_is_a_failure() {
    let nodes = voters(&[]);
    let line = roll_line(&nodes, "");
    let (mut code, mut output) = Roll::start(&line, "2s").finish();
    // On a loaded machine, the drain or the command itself may time out.
    if code == Some(124) {
        (code, output) = Roll::start(&line, "1m").finish();
    }
    assert_eq!(code, Some(1), "{output}");
    assert!(output.contains("the command for node 2 failed"), "{output}");
    assert!(continuation(&output).contains("--settle=15s"), "{output}");
}

/// Starts a read replica, and waits until it has caught up.
fn add_replica(nodes: &mut Vec<Node>, id: &str) {
    let flags = ["-node-id", id, "-raft-non-voter", "-join", nodes[0].raft_addr()];
    let replica = Node::builder().flags(flags).errors_expected().start();
    nodes.push(replica);
    assert_eq!(rqctl(nodes, &["node", "wait", id, "--for", "caught-up"]).0, 0);
}

#[test]
fn unreachable_read_replicas_are_skipped_and_named() {
    let mut nodes = voters(&[]);
    add_replica(&mut nodes, "4");
    add_replica(&mut nodes, "5");
    nodes[3].kill();
    let (code, plan, warnings) =
        rqctl(&nodes[..3], &["node", "roll", "--dry-run", "--", "echo", "{id}"]);
    assert!(code == 0 && plan.contains("4 nodes") && !plan.contains("echo 4"), "{plan}{warnings}");
    assert!(warnings.contains("skipping the read replica 4: node 4 is unreachable"), "{warnings}");

    // The other replica fails during the roll, before its turn.
    let line = roll_line(&nodes[..3], "--settle 0").replace("--only 2", "--only 2,4,5");
    let mut roll = Roll::start(&line, LONG_TIMEOUT);
    assert!(roll.wait_for_line(|line| line == "2"), "{:?}", roll.0.stderr());
    nodes[4].kill();
    roll.restart(&mut nodes, &[]);
    let (code, output) = roll.finish();
    assert_eq!(code, Some(0), "{output}");
    assert!(
        output.ends_with("1 node restarted; 2 unreachable read replicas skipped: 4, 5"),
        "{output}"
    );
}

#[test]
fn status_shows_the_last_contact_and_the_lag_of_unreachable_members() {
    let mut nodes = voters(&[]);
    add_replica(&mut nodes, "4");
    for index in [2, 3] {
        nodes[index].kill();
    }
    for table in ["a", "b", "c"] {
        let body = json!([format!("CREATE TABLE {table} (x)")]).to_string();
        assert_eq!(rqctl(&nodes[..2], &["api", "POST", "/db/execute", "-d", &body]).0, 0);
    }

    let status = data(&nodes[..2], &["status"]);
    let applied = status["nodes"][0]["applied_index"].as_u64().unwrap();
    for member in &status["nodes"].as_array().unwrap()[2..] {
        assert!(member["last_contact"].as_f64() > Some(0.0), "{member}");
        assert!((3..applied).contains(&member["behind"].as_u64().unwrap()), "{member}");
    }
    let text = rqctl(&nodes[..2], &["status"]).1;
    assert_eq!(text.matches("The leader's last contact with node").count(), 2, "{text}");

    // A later leader knows nothing about the members that were already down.
    nodes[2].restart();
    assert_eq!(rqctl(&nodes[..3], &["node", "wait", "3", "--for", "caught-up"]).0, 0);
    assert_eq!(rqctl(&nodes[..3], &["leader", "transfer", "2", "--yes"]).0, 0);
    let text = rqctl(&nodes[..3], &["status"]).1;
    assert!(text.contains("no contact with node 4 since its election"), "{text}");
}
