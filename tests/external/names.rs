//! A remembered address is only a guess: nodes and hosts restart after the addresses of their names have changed.

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    process::Command,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use rq_tests::{Mount, Node, NodeBuilder, app, wait_until};
use tempfile::NamedTempFile;

use crate::{
    Suite,
    clients::tool,
    isolation::on_own_machine,
    mount::{need_fuse, rqctl},
};

pub(super) fn suites() -> Vec<Suite> {
    macro_rules! suite {
        ($test:ident) => {{
            const NAME: &str = concat!("names::", stringify!($test));
            Suite { name: NAME, need: need_fuse, run: || on_own_machine(NAME, $test) }
        }};
    }
    vec![
        suite!(nodes_with_swapped_addresses_find_each_other),
        suite!(a_moved_node_listens_at_its_new_address),
        suite!(a_node_leaves_the_stranger_at_a_remembered_address_alone),
        suite!(a_host_uses_a_remembered_address_only_for_its_own_cluster),
    ]
}

/// The DNS server of the test's namespaces.
struct Dns {
    /// The address and the delay of each name, by its first label.
    records: Arc<Mutex<BTreeMap<String, (Ipv4Addr, Duration)>>>,
    _configuration: NamedTempFile,
}

impl Dns {
    fn start() -> Self {
        let configuration = NamedTempFile::new().unwrap();
        fs::write(&configuration, "nameserver 127.0.0.1\n").unwrap();
        tool(Command::new("mount").arg("--bind").arg(configuration.path()).arg("/etc/resolv.conf"))
            .unwrap();
        let dns = Self { records: Arc::default(), _configuration: configuration };
        let (socket, records) =
            (Arc::new(UdpSocket::bind("127.0.0.1:53").unwrap()), Arc::clone(&dns.records));
        thread::spawn(move || {
            let mut query = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut query) {
                let label = String::from_utf8_lossy(&query[13..][..usize::from(query[12])]);
                let record = records.lock().unwrap().get(&*label).copied();
                let (response, socket) =
                    (respond(&query[..length], record.unzip().0), Arc::clone(&socket));
                thread::spawn(move || {
                    thread::sleep(record.unzip().1.unwrap_or_default());
                    socket.send_to(&response, client)
                });
            }
        });
        dns
    }

    /// Makes `NAME.test` resolve to `127.0.1.LAST`.
    fn set(&self, name: &str, last: u8, delay_ms: u64) {
        let record = (Ipv4Addr::new(127, 0, 1, last), Duration::from_millis(delay_ms));
        self.records.lock().unwrap().insert(name.to_owned(), record);
    }

    fn clear(&self) {
        self.records.lock().unwrap().clear();
    }
}

fn respond(query: &[u8], address: Option<Ipv4Addr>) -> Vec<u8> {
    const TYPE_A: [u8; 4] = [0, 1, 0, 1];
    let mut response = query.to_vec();
    response[2..4].copy_from_slice(&[0x81, 0x80]);
    if let Some(address) = address.filter(|_| query.ends_with(&TYPE_A)) {
        response[7] = 1;
        // A pointer to the name, the type, a lifetime of zero, and the data with its length.
        response.extend([&[0xc0, 12][..], &TYPE_A, &[0; 4], &[0, 4], &address.octets()].concat());
    }
    response
}

/// The HTTP and Raft addresses at `127.0.1.LAST`.
fn addresses(last: u8) -> (String, String) {
    (format!("127.0.1.{last}:4001"), format!("127.0.1.{last}:4002"))
}

/// A node that advertises `NAME.test`.
fn named(name: &str, last: u8) -> NodeBuilder {
    let (http, raft) = addresses(last);
    Node::builder().addresses(&http, &raft).errors_expected().flags([
        format!("-node-id={name}"),
        format!("-http-adv-addr={name}.test:4001"),
        format!("-raft-adv-addr={name}.test:4002"),
    ])
}

fn launch_at(node: &mut Node, last: u8) {
    let flags = node.flags().to_vec();
    node.reconfigure(Some(addresses(last)), &flags);
    node.launch_again();
    wait_until("the store opens", || node.log().contains("store opened"));
}

const NAMES: [&str; 3] = ["a", "b", "c"];

fn start_three(dns: &Dns) -> Vec<Node> {
    NAMES.iter().zip(1..).for_each(|(name, last)| dns.set(name, last, 0));
    let flags = ["-bootstrap-expect=3", "-join=a.test:4002,b.test:4002,c.test:4002"];
    let mut nodes: Vec<_> =
        NAMES.iter().zip(1..).map(|(name, last)| named(name, last).flags(flags).spawn()).collect();
    assert_whole(&mut nodes);
    nodes
}

/// Waits until each node reaches all others, forwards writes, and receives entries.
fn assert_whole(nodes: &mut [Node]) {
    for node in nodes {
        node.wait_ready();
        wait_until("the node reaches all members", || {
            node.get("/nodes").text().matches(r#""reachable":true"#).count() == 3
        });
        wait_until("the node accepts writes", || {
            node.post("/db/execute", r#"["CREATE TABLE IF NOT EXISTS t (x)"]"#)
                .header("x-rq-error")
                .is_none()
        });
        wait_until("the node catches up", || node.get("/readyz?sync").status == 200);
    }
}

fn nodes_with_swapped_addresses_find_each_other() {
    let dns = Dns::start();
    let mut nodes = start_three(&dns);
    for (order, delay_ms, keeps_old_records) in
        [([1, 2, 0], 0, false), ([2, 0, 1], 300, false), ([0, 1, 2], 0, true)]
    {
        nodes.iter_mut().for_each(Node::kill);
        if !keeps_old_records {
            dns.clear();
        }
        for (member, last) in order.into_iter().zip(1..) {
            dns.set(NAMES[member], last, delay_ms);
            launch_at(&mut nodes[member], last);
            // The node dials the others before their records are right.
            nodes[member].get("/nodes");
        }
        assert_whole(&mut nodes);
    }
}

fn a_moved_node_listens_at_its_new_address() {
    let dns = Dns::start();
    dns.set("a", 1, 0);
    let mut node = Node::builder().addresses("a.test:4001", "a.test:4002").start();
    let accepts = |last| {
        <[String; 2]>::from(addresses(last)).map(|address| TcpStream::connect(address).is_ok())
    };
    // Whether the old address is unusable, the delay of lookups, and what the node logs while DNS is down.
    let cases = [
        (true, 300, None),
        (true, 0, Some("waiting until a.test:4002 resolves")),
        (false, 0, Some("store opened")),
        (false, 1500, None),
    ];
    for (old, (is_taken, delay_ms, without_dns)) in (1..).zip(cases) {
        assert_eq!(node.stop(), 0);
        let occupant = is_taken.then(|| TcpListener::bind(addresses(old).1).unwrap());
        match without_dns {
            Some(_) => dns.clear(),
            None => dns.set("a", old + 1, delay_ms),
        }
        node.launch_again();
        wait_until("the node starts", || node.log().contains(without_dns.unwrap_or_default()));
        dns.set("a", old + 1, delay_ms);
        wait_until("the node listens at its new address", || accepts(old + 1) == [true; 2]);
        drop(occupant);
        wait_until("the old address is free", || accepts(old) == [false; 2]);
        wait_until("the node is ready", || node.log().contains("API available"));
    }
}

fn a_node_leaves_the_stranger_at_a_remembered_address_alone() {
    let dns = Dns::start();
    let mut nodes = start_three(&dns);
    dns.clear();
    nodes[2].kill();
    // Another project has a node with the same names. A Raft request for the member would stop that node.
    let stranger = named("c", 3).start();
    for node in &nodes[..2] {
        wait_until("the member is missed", || node.get("/nodes").text().contains("cannot resolve"));
    }
    dns.set("c", 4, 0);
    launch_at(&mut nodes[2], 4);
    assert_whole(&mut nodes);
    stranger.execute(r#"["CREATE TABLE own (x)"]"#);
    assert!(!stranger.log().contains("rejected"), "{}", stranger.log());
}

fn a_host_uses_a_remembered_address_only_for_its_own_cluster() {
    let dns = Dns::start();
    let (name, first_address) = (["a.test:4001".to_owned()], [addresses(1).0]);
    for is_directory in [true, false] {
        let start_node = || {
            let node = named("a", 1).start();
            if is_directory {
                app::create(&first_address, "shop", &["--size=1MB"]);
            } else {
                node.execute(r#"["CREATE TABLE t (x)"]"#);
            }
            node
        };
        dns.set("a", 1, 0);
        let mut node = start_node();
        let arguments = ["--exclusive", "--", "sleep", "1000"];
        let mut host = if is_directory {
            app::host(&name, "shop", &arguments[1..])
        } else {
            Mount::new(&name, &arguments)
        };
        host.launcher.insert(0, "NO_PROXY=*".to_owned());
        host.launch().wait_for("Mounted");
        host.stop();
        node.stop();

        dns.clear();
        let stranger = start_node();
        let state_of_stranger = || {
            ["mounts", "store.raft.applied_index"]
                .map(|key| stranger.get(&format!("/status?key={key}")).json())
        };
        launch_at(&mut node, 2);
        let before = state_of_stranger();
        host.launch().wait_for("no contact with a leader");
        dns.set("a", 2, 0);
        host.wait_for("Mounted");
        assert_eq!(state_of_stranger(), before);

        // A recovery changes the cluster's ID.
        host.stop();
        node.stop();
        let directory = node.directory().to_str().unwrap();
        rqctl(
            &name,
            &[
                "recover",
                "run",
                "--data-dir",
                directory,
                "--raft-addr=a.test:4002",
                "--no-copy",
                "--confirm=a",
            ],
        )
        .unwrap();
        dns.clear();
        node.restart();
        host.launch().wait_for("Mounted");
    }
}
