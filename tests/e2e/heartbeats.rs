//! Heartbeats are sent only while all is well, and their URL is never shown.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::mpsc::{self, Receiver},
    thread,
    time::Duration,
};

use rq_tests::{Node, cluster::Cluster};

use crate::{desk::Desk, members::wait, watcher};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Starts a monitor that responds with `status`. Returns its URL and its request lines.
fn monitor(status: u16) -> (String, Receiver<String>) {
    monitor_with_body(status, "OK")
}

fn monitor_with_body(status: u16, body: &'static str) -> (String, Receiver<String>) {
    let (listener, (sender, requests)) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}/hunter2", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            drop(sender.send(lines.take_while(|line| !line.is_empty()).collect()));
            drop(write!(client, "HTTP/1.1 {status} Status\r\nConnection: close\r\n\r\n{body}"));
        }
    });
    (url, requests)
}

#[test]
fn the_watcher_is_silent_while_a_database_fails() {
    let (desk, (url, requests)) = (Desk::new(), monitor(404));
    watcher::create(&desk, &["a.db"]);
    desk.ok("sqlite3 data/b.db 'CREATE TABLE t (v)'");
    let process = watcher::start(&desk, &["--heartbeat-url", &url]);
    watcher::wait_for(&process, "not in WAL mode");
    assert!(requests.recv_timeout(Duration::from_millis(1500)).is_err());
    desk.ok("rm data/b.db");
    assert!(requests.recv_timeout(TIMEOUT).unwrap().starts_with("GET /hunter2 "));
    watcher::wait_for(&process, "responded with 404");
    assert!(!process.stderr().concat().contains("hunter2"));
    drop(process);

    let (url, requests) = monitor(200);
    let watch = format!("RQ_HEARTBEAT_URL={url} rqctl archive watch data vault");
    desk.ok(&format!("{watch} --once"));
    assert_eq!(requests.try_iter().count(), 1);
    assert!(!desk.ok(&format!("{watch} -- env")).contains("hunter2"));
}

#[test]
fn the_watcher_is_silent_while_a_database_is_encrypted() {
    let (desk, (url, requests)) = (Desk::new(), monitor(200));
    watcher::create(&desk, &["a.db"]);
    // An application that has only read its database leaves the WAL empty.
    desk.ok("cd data; seq 999 >secret.db; touch secret.db-wal secret.db-shm");

    let once = format!("{} --once --heartbeat-url {url}", watcher::WATCH);
    desk.expect(&once, 1, "secret.db is not archived");
    let process = watcher::start(&desk, &["--heartbeat-url", &url]);
    watcher::wait_for(&process, "--skip-file");
    assert!(requests.recv_timeout(Duration::from_millis(1500)).is_err());

    desk.ok("rm data/secret.db*");
    assert!(requests.recv_timeout(TIMEOUT).is_ok());
}

#[test]
fn the_watcher_is_silent_while_a_database_is_stale() {
    let (url, requests) = monitor(200);
    let desk = crate::watched_deploys::stale_volume();
    watcher::create(&desk, &["b.db"]);
    let process = watcher::start(&desk, &["--heartbeat-url", &url]);
    watcher::wait_for(&process, "is stale");
    wait("b.db is not archived", || watcher::archived(&desk, "b.db") == "b.db");
    assert!(requests.recv_timeout(Duration::from_millis(1500)).is_err());
    desk.ok("rm data/a.db*");
    assert!(requests.recv_timeout(TIMEOUT).is_ok());
}

#[test]
fn only_the_leader_sends_heartbeats() {
    let mut cluster = Cluster::builder(2).prepare();
    let monitors = [monitor(200), monitor(200)];
    for (member, (url, _)) in monitors.iter().enumerate() {
        let flags =
            [cluster.flags(member), vec!["-heartbeat-url".to_owned(), url.clone()]].concat();
        cluster.launch_with(member, &flags);
    }
    let leader = cluster.wait_leader();
    assert!(monitors[leader].1.recv_timeout(TIMEOUT).is_ok(), "{}", cluster.logs());
    assert!(monitors[1 - leader].1.recv_timeout(Duration::from_millis(500)).is_err());
    let shown = ["/debug/vars", "/status"].map(|path| cluster.node(leader).get(path).text());
    assert!(!(shown.concat() + &cluster.logs()).contains("hunter2"));
}

#[test]
fn a_node_is_silent_while_its_archive_fails() {
    let (desk, (url, requests)) = (Desk::new(), monitor(200));
    let flag = format!("-heartbeat-url={url}");
    assert!(!desk.ok(&format!("rqd {flag} -print-config node; touch disk")).contains("hunter2"));
    assert!(!desk.expect("rqd -heartbeat-url hunter2 node", 1, "https://").contains("hunter2"));
    let flags = [&flag, "-archive", &desk.name("disk/archive")];
    let mut node = Node::start();
    node.execute(r#"["CREATE TABLE t (v)"]"#);
    node.stop();
    node.restart_with(&flags);
    wait("the log has no reason", || node.log().contains("heartbeats are withheld"));
    assert!(requests.try_recv().is_err());
    desk.ok("rm disk");
    assert!(requests.recv_timeout(TIMEOUT).is_ok(), "{}", node.log());
    assert!(!node.log().contains("hunter2"));
}

#[test]
fn a_node_is_silent_until_its_store_responds() {
    let (url, requests) = monitor(200);
    let silent_store = TcpListener::bind("127.0.0.1:0").unwrap();
    let archive = format!("webdav://{}/archive", silent_store.local_addr().unwrap());
    let mut node = Node::builder().errors_expected().start();
    node.execute(r#"["CREATE TABLE t (v)"]"#);
    node.stop();
    node.restart_with(&["-heartbeat-url", &url, "-archive", &archive]);
    assert!(requests.recv_timeout(Duration::from_secs(2)).is_err(), "{}", node.log());
    node.kill();
}

#[test]
fn a_heartbeat_to_an_unknown_check_gets_a_warning() {
    let desk = Desk::new();
    watcher::create(&desk, &["a.db"]);
    for (body, warns) in [("OK", false), ("OK (not found)", true)] {
        let (url, _) = monitor_with_body(200, body);
        let output = desk.ok(&format!("{} --once -q --heartbeat-url {url}", watcher::WATCH));
        assert_eq!(output.contains("no such check"), warns, "{output}");
    }
}
