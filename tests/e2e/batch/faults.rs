//! A job meets lost responses, other writers, Ctrl-C, a failover and a lagging member.

use std::{
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc::{self, Receiver},
    },
    thread,
    time::Duration,
};

use rq_tests::{
    Node, PausingRelay, Process, binaries, cluster::Cluster, free_addresses, wait_until,
};
use rustix::process::Signal;

use super::{KEYED, continuation, create_table, execute, updated_once};
use crate::desk::after;

const TIMEOUT: Duration = Duration::from_secs(120);
const UPDATE: &str = "UPDATE t SET n = n + 1";

/// A write that the proxy has not forwarded.
struct HeldWrite {
    bytes: Vec<u8>,
    client: TcpStream,
    server: TcpStream,
}

impl HeldWrite {
    fn forward(&mut self) {
        self.server.write_all(&self.bytes).unwrap();
    }

    fn disconnect_client(&self) {
        self.client.shutdown(Shutdown::Both).unwrap();
    }
}

/// Starts a node that advertises a proxy, which holds the second batch. Returns the proxy's address.
fn start_behind_proxy() -> (Node, String, Receiver<HeldWrite>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let node = Node::builder().flags(["-http-adv-addr", &address]).start();
    let (target, batches) = (node.http_addr().to_owned(), Arc::new(AtomicUsize::new(0)));
    let (sender, held) = mpsc::channel();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut server = TcpStream::connect(&target).unwrap();
            let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            thread::spawn(move || io::copy(&mut from, &mut to));
            let (sender, batches) = (sender.clone(), Arc::clone(&batches));
            thread::spawn(move || -> io::Result<()> {
                let mut buffer = [0; 8192];
                while let length @ 1.. = client.read(&mut buffer)? {
                    let bytes = buffer[..length].to_vec();
                    let is_batch = String::from_utf8_lossy(&bytes).contains("/* rq batch");
                    if is_batch && batches.fetch_add(1, Ordering::Relaxed) == 1 {
                        let (client, server) = (client.try_clone()?, server.try_clone()?);
                        sender.send(HeldWrite { bytes, client, server }).unwrap();
                    } else {
                        server.write_all(&bytes)?;
                    }
                }
                Ok(())
            });
        }
    });
    (node, address, held)
}

/// Starts a node that advertises a proxy, which reports the first `count` queries after a batch as cancelled.
fn start_behind_cancelling_proxy(count: usize) -> (Node, String) {
    const BODY: &str = r#"{"results":[{"error":"query cancelled","code":"cancelled"}]}"#;

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let node = Node::builder().flags(["-http-adv-addr", &address]).start();
    let target = node.http_addr().to_owned();

    // The client checks who has responded. The node's ID is its Raft address.
    let response = format!(
        "HTTP/1.1 200 OK\r\nConnection: close\r\nServer: rqd/{}\r\nX-Rqlite-Version: v10.2.7\r\n\
         X-Rq-Node: {}\r\nContent-Length: {}\r\n\r\n{BODY}",
        env!("CARGO_PKG_VERSION"),
        node.raft_addr(),
        BODY.len()
    );
    let counters = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut server = TcpStream::connect(&target).unwrap();
            let mut from = server.try_clone().unwrap();
            let mut to = client.try_clone().unwrap();
            thread::spawn(move || io::copy(&mut from, &mut to));

            let counters = Arc::clone(&counters);
            let response = response.clone();
            thread::spawn(move || -> io::Result<()> {
                let [batches, queries] = &*counters;
                let mut buffer = [0; 8192];
                while let length @ 1.. = client.read(&mut buffer)? {
                    let request = String::from_utf8_lossy(&buffer[..length]);
                    batches.fetch_add(request.matches("/* rq batch").count(), Ordering::Relaxed);
                    if request.contains("/db/query")
                        && batches.load(Ordering::Relaxed) > 0
                        && queries.fetch_add(1, Ordering::Relaxed) < count
                    {
                        client.write_all(response.as_bytes())?;
                        return io::copy(&mut client, &mut io::sink()).map(drop);
                    }
                    server.write_all(&buffer[..length])?;
                }
                Ok(())
            });
        }
    });
    (node, address)
}

/// Starts a job with batches of 10 rows.
fn start_job(host: &str, arguments: &[&str]) -> Process {
    let mut command = Command::new(binaries::rqctl());
    command.env_clear().args([
        "batch",
        "--yes",
        "--max-rows=10",
        "--batch-time=1m",
        "--host",
        host,
    ]);
    command.args(arguments);
    Process::start_command(command)
}

#[track_caller]
fn finish(mut job: Process, code: i32) -> String {
    let status = job.wait(TIMEOUT);
    let output = job.stderr().join("\n");
    assert_eq!(status.code(), Some(code), "{output}");
    output
}

fn wait_for_message(job: &Process, text: &str) {
    wait_until(text, || job.stderr().concat().contains(text));
}

#[test]
fn a_cancelled_search_is_repeated_a_few_times() {
    for (cancelled, code, updated) in [(2, 0, 40), (usize::MAX, 3, 10)] {
        let (node, host) = start_behind_cancelling_proxy(cancelled);
        create_table(&node, KEYED, 40);
        finish(start_job(&host, &[UPDATE]), code);
        assert_eq!(updated_once(&node), updated);
    }
}

#[test]
fn an_update_with_an_unknown_outcome_stops_and_names_its_keys() {
    for (is_applied, label) in [(true, "If they were updated: "), (false, "If they were not: ")] {
        let (node, host, held) = start_behind_proxy();
        let desk = create_table(&node, KEYED, 40);
        let job = start_job(&host, &[UPDATE]);
        let mut write = held.recv_timeout(TIMEOUT).unwrap();
        write.disconnect_client();
        let output = finish(job, 7);
        assert!(output.contains("10 rows with id from (11) to (20)"), "{output}");
        if is_applied {
            write.forward();
            wait_until("the batch is applied", || updated_once(&node) == 20);
            desk.expect(after(&output, "If they were not: "), 11, "updated twice");
        }
        let check = format!("rqsh --level strong -c '{}'", after(&output, "--level strong: "));
        desk.expect(&check, 0, &format!("11,{}", u8::from(is_applied)));
        desk.expect(after(&output, label), 0, "To undo");
        assert_eq!(updated_once(&node), 40);
    }
}

#[test]
fn a_delete_and_a_repeatable_update_are_repeated() {
    for arguments in [&["DELETE FROM t"][..], &["UPDATE t SET n = 1", "--repeatable"]] {
        let (node, host, held) = start_behind_proxy();
        create_table(&node, KEYED, 40);
        let job = start_job(&host, &[arguments, &["--verbose"]].concat());
        held.recv_timeout(TIMEOUT).unwrap().disconnect_client();
        let output = finish(job, 0);
        let (_, after_failure) = output.split_once("retrying after").unwrap();
        assert!(after(after_failure, "/db/query").contains("level=strong"), "{output}");
        assert_eq!(node.value("SELECT count(*) FROM t WHERE n = 0"), 0);
    }
}

#[test]
fn a_batch_notices_what_has_changed_since_its_search() {
    let trigger = "CREATE TRIGGER wipe AFTER UPDATE ON t BEGIN DELETE FROM t; END";
    for (definition, meanwhile, code, text, updated) in [
        (KEYED, "UPDATE t SET n = 7 WHERE id = 15", 0, "39 rows of t updated", 39),
        (KEYED, "VACUUM", 0, "40 rows of t updated", 40),
        (KEYED, trigger, 11, "the trigger wipe", 10),
        ("(id, n)", "CREATE TABLE other (x); CREATE INDEX i ON t (n)", 0, "40 rows of t", 40),
        ("(id, n)", "DELETE FROM t WHERE id = 1; VACUUM", 11, "Start a new job", 9),
    ] {
        let (node, host, held) = start_behind_proxy();
        create_table(&node, definition, 40);
        let job = start_job(&host, &["UPDATE t SET n = 1 WHERE n = 0"]);
        let mut write = held.recv_timeout(TIMEOUT).unwrap();
        execute(&node, meanwhile);
        write.forward();
        let output = finish(job, code);
        assert!(output.contains(text), "{output}");
        assert_eq!(updated_once(&node), updated, "{meanwhile}");
    }
}

#[test]
fn a_wait_does_not_shrink_the_batches() {
    let (node, host, held) = start_behind_proxy();
    create_table(&node, KEYED, 210);
    let arguments = ["batch", UPDATE, "--yes", "--batch-time=2s", "--host", &host];
    let job = Process::start(binaries::rqctl(), &arguments);
    let mut write = held.recv_timeout(TIMEOUT).unwrap();
    thread::sleep(Duration::from_secs(3));
    write.forward();
    // The batches have 10, 40 and 160 rows.
    let output = finish(job, 0);
    assert!(output.contains("in 3 batches"), "{output}");
}

#[test]
fn a_job_continues_after_a_hangup() {
    let (node, host, held) = start_behind_proxy();
    create_table(&node, KEYED, 40);
    let job = start_job(&host, &[UPDATE]);
    let mut write = held.recv_timeout(TIMEOUT).unwrap();
    job.signal(Signal::HUP);
    write.forward();
    finish(job, 0);
    assert_eq!(updated_once(&node), 40);
}

#[test]
fn ctrl_c_waits_for_the_running_batch() {
    let (node, host, held) = start_behind_proxy();
    let desk = create_table(&node, KEYED, 40);
    let job = start_job(&host, &[UPDATE]);
    let mut write = held.recv_timeout(TIMEOUT).unwrap();
    job.signal(Signal::INT);
    wait_for_message(&job, "stopping after this batch");
    write.forward();
    desk.expect(&continuation(&finish(job, 130)), 0, "20 rows of t updated");
    assert_eq!(updated_once(&node), 40);
}

#[test]
fn an_update_continues_when_the_only_named_host_dies_as_the_leader() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let desk = create_table(cluster.node(leader), KEYED, 2000);
    let job = start_job(cluster.http_addr(leader), &[UPDATE]);
    wait_until("the job has begun", || updated_once(cluster.node(leader)) != 0);
    cluster.kill(leader);
    let output = finish(job, 0);
    let survivor = cluster.node(cluster.wait_leader());
    assert_eq!(updated_once(survivor), 2000, "{output}");
    desk.ok(&format!("{} --yes", after(&output, "To undo: ")));
    assert_eq!(updated_once(survivor), 0);
}

#[test]
fn a_job_waits_for_a_lagging_member_until_that_member_stops() {
    let leader = Node::builder().errors_expected().start();
    create_table(&leader, KEYED, 100);
    let (http, raft) = free_addresses();
    let relay = PausingRelay::start("127.0.0.1", &raft, 1 << 20);
    let mut replica = Node::builder()
        .addresses(&http, &raft)
        .flags(["-node-id", "slow", "-raft-non-voter", "-join", leader.raft_addr()])
        .flags(["-raft-adv-addr", relay.address()])
        .errors_expected()
        .start();
    let job = start_job(leader.http_addr(), &[UPDATE, "--max-lag=1ms", "--pause=500ms"]);
    wait_until("the job has begun", || updated_once(&leader) != 0);
    job.signal(Signal::STOP);
    // This write exhausts the relay, so that no later entry reaches the replica.
    let noise = leader.value("SELECT hex(randomblob(1500000))");
    execute(
        &leader,
        &format!("CREATE TABLE u AS SELECT length('{}') AS a", noise.as_str().unwrap()),
    );
    wait_until("the relay is paused", || relay.is_paused());
    job.signal(Signal::CONT);
    wait_for_message(&job, "waiting for node slow");
    assert_ne!(updated_once(&leader), 100);
    replica.kill();
    finish(job, 0);
    assert_eq!(updated_once(&leader), 100);
}
