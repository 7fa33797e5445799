//! Discovery through DNS, Consul and etcd: in any start order, at changing addresses, and during outages.

mod dns;
mod store;

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use rq_discovery::{DiscoverySource, LeaderKey, LocalNode, Mode, Timing};
use rq_tests::{Node, free_addresses};
use rustix::process::Signal;
use serde_json::{Value, json};

use self::{
    dns::Dns,
    store::{PASSWORD, Store},
};
use crate::members::wait;

const HOSTS: [&str; 4] = ["n1.db.test.", "n2.db.test.", "n3.db.test.", "n4.db.test."];

fn port(address: &str) -> u16 {
    address.rsplit_once(':').unwrap().1.parse().unwrap()
}

/// Spawns a read replica and then three voters, without waiting until they are ready.
fn four(flags: &[&str], voters: &[&str]) -> Vec<Node> {
    let node = |id: &str, more: &[&str]| {
        let flags = [&["-node-id", id], flags, more].concat();
        Node::builder().flags(flags).variable("TOKEN", PASSWORD).errors_expected().spawn()
    };
    let replica = node("4", &["-raft-non-voter"]);
    wait("the replica is not there", || replica.try_connect().is_ok());
    let mut nodes: Vec<_> = ["1", "2", "3"].into_iter().map(|id| node(id, voters)).collect();
    nodes.push(replica);
    nodes
}

/// Kills all nodes at once and starts them at other addresses.
fn move_all(nodes: &mut [Node]) {
    for node in &mut *nodes {
        node.process().signal(Signal::KILL);
    }
    for node in nodes {
        node.kill();
        let flags = node.flags().to_vec();
        node.reconfigure(Some(free_addresses()), &flags);
        node.launch_again();
    }
}

fn wait_all_ready(nodes: &mut [Node]) {
    for node in nodes {
        node.wait_ready();
    }
}

/// Asserts that the nodes form one cluster and have the same rows.
fn assert_one_cluster(nodes: &[Node], rows: usize) {
    for node in nodes {
        wait("a node does not know all members", || {
            let members = node.get("/nodes?nonvoters&ver=2").json();
            members["nodes"].as_array().is_some_and(|members| members.len() == nodes.len())
        });
        let rows_there = || node.post("/db/query?level=linearizable", r#"["SELECT * FROM t"]"#);
        let rows_there = rows_there().json();
        let values = rows_there["results"][0]["values"].as_array();
        assert_eq!(values.map_or(0, Vec::len), rows, "{rows_there}");
    }
}

#[test]
fn late_wrong_and_changed_dns_records_still_form_one_cluster() {
    let dns = Dns::start();
    let config =
        json!({ "name": "db.test", "service": "raft", "resolver": dns.address() }).to_string();
    let flags = ["-disco-mode=dns-srv", "-disco-config", &config];
    let mut nodes = four(&flags, &["-bootstrap-expect=3"]);
    let publish = |nodes: &[Node]| {
        let services: Vec<_> = HOSTS
            .into_iter()
            .zip(nodes)
            .map(|(host, node)| (host, port(node.raft_addr())))
            .collect();
        dns.set_service("_raft._tcp.db.test.", &services);
    };
    // DNS first has no record. Then it lists a node that does not exist, and two that appear once they are ready.
    wait("nobody is there", || nodes.iter().all(|node| node.try_connect().is_ok()));
    wait("nobody asks", || {
        nodes.iter().all(|node| node.get("/status?key=disco.last_error").json().is_string())
    });
    dns.set_host(HOSTS[0], &["127.0.0.1"]);
    dns.set_service(
        "_raft._tcp.db.test.",
        &[("n9.db.test.", 1), (HOSTS[0], port(nodes[0].raft_addr()))],
    );
    wait("the first is not seen", || {
        nodes[1].get("/status?key=disco.last_addresses").json() == json!([nodes[0].raft_addr()])
    });
    for host in HOSTS {
        dns.set_host(host, &["127.0.0.1"]);
    }
    publish(&nodes);
    wait_all_ready(&mut nodes);
    nodes[0].execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]"#);
    assert_one_cluster(&nodes, 1);
    let status = nodes[0].get("/status?key=disco").json();
    assert_eq!(
        (&status["mode"], &status["dns_name:"]),
        (&json!("dns-srv"), &json!("_raft._tcp.db.test"))
    );

    // All nodes restart at new addresses, and DNS is updated late.
    move_all(&mut nodes);
    thread::sleep(Duration::from_millis(300));
    publish(&nodes);
    wait_all_ready(&mut nodes);
    assert_one_cluster(&nodes, 1);

    // An existing member does not need DNS to find its peers.
    dns.set_silent(true);
    assert_eq!(nodes[1].stop(), 0);
    nodes[1].restart();
    assert_one_cluster(&nodes, 1);
}

#[test]
fn one_node_bootstraps_through_dns_and_shutdown_does_not_wait_for_dns() {
    let dns = Dns::start();
    dns.set_silent(true);
    let config = json!({ "name": "db.test", "resolver": dns.address() }).to_string();
    let flags = ["-disco-mode=dns", "-bootstrap-expect=1", "-disco-config", &config];
    let mut node = Node::builder().flags(flags).errors_expected().spawn();
    wait("DNS is not asked", || dns.was_asked());
    assert_eq!(node.stop(), 1, "{}", node.log());
    assert!(node.log().contains("boot canceled"), "{}", node.log());
    dns.set_silent(false);
    dns.set_host("db.test.", &["127.0.0.1", "::1"]);
    node.restart();
    let port = port(node.raft_addr());
    let status = node.get("/status?key=disco").json();
    assert_eq!(status["port"], port, "{status}");
    assert_eq!(
        status["last_addresses"],
        json!([format!("127.0.0.1:{port}"), format!("[::1]:{port}")])
    );
}

#[test]
fn discovered_empty_voters_wait_beside_a_surviving_replica() {
    let (dns, store) = (Dns::start(), Store::start());
    dns.set_host(HOSTS[0], &["127.0.0.1"]);
    let names = json!({ "name": "db.test", "service": "raft", "resolver": dns.address() });
    let key = json!({ "address": store.address().to_string(), "token": "${TOKEN}" });
    for (mode, config, voters) in
        [("dns-srv", names, &["-bootstrap-expect=3"][..]), ("consul-kv", key, &[])]
    {
        let mut nodes = four(&["-disco-mode", mode, "-disco-config", &config.to_string()], voters);
        let services: Vec<_> =
            nodes.iter().map(|node| (HOSTS[0], port(node.raft_addr()))).collect();
        dns.set_service("_raft._tcp.db.test.", &services);
        wait_all_ready(&mut nodes);
        // A voter is ready before the replica and the key have learned of the last join.
        wait("the replica does not know all members", || {
            nodes[3].get("/status?key=store.nodes").json().as_array().map(Vec::len) == Some(4)
        });
        wait("the key does not name the replica", || {
            mode == "dns-srv" || store.value("rqlite/leader")["nodes"]["4"].is_string()
        });
        nodes[..3].iter_mut().for_each(Node::kill);
        for node in &mut nodes[..3] {
            std::fs::remove_dir_all(node.directory()).unwrap();
            node.launch_again();
        }
        for node in &nodes[..3] {
            wait("the survivor is not named", || {
                node.try_connect().is_ok()
                    && node.get("/status?key=store.impairments").text().contains("node 4 at")
            });
        }
        // Several attempts to bootstrap would fit into this time.
        thread::sleep(Duration::from_secs(2));
        for node in &nodes[..3] {
            assert_eq!(node.get("/status?key=store.nodes").json(), json!([]), "{mode}");
        }
    }
}

#[test]
fn a_key_forms_one_cluster_and_tracks_its_leader() {
    let store = Store::start();
    let address = store.address().to_string();
    let config = json!({ "address": address, "token": "${TOKEN}" }).to_string();
    let flags = ["-disco-mode=consul-kv", "-disco-key=/shop/", "-disco-config", &config];
    store.set_down(true);
    let mut nodes = four(&flags, &[]);
    wait("nobody asks", || nodes.iter().all(|node| node.log().contains("No cluster leader")));
    store.set_down(false);
    wait_all_ready(&mut nodes);
    nodes[0].execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]"#);
    assert_one_cluster(&nodes, 1);
    let names_the_leader = |nodes: &[Node]| {
        let value = store.value("shop/leader");
        let leader = nodes[0].get("/status?key=store.leader").json();
        let at = nodes.iter().map(|node| json!(node.raft_addr()));
        value["addr"] == leader["addr"]
            && value["id"] == leader["node_id"]
            && at
                .clone()
                .all(|at| value["nodes"].as_object().unwrap().values().any(|one| *one == at))
    };
    wait("the key does not name the members", || names_the_leader(&nodes));

    move_all(&mut nodes);
    wait_all_ready(&mut nodes);
    assert_one_cluster(&nodes, 1);
    wait("the key does not follow", || names_the_leader(&nodes));

    // A new voter does not bootstrap a second cluster when the key has been lost.
    store.lose_keys();
    let fifth = Node::builder().flags(["-node-id", "5"]).flags(flags);
    nodes.push(fifth.variable("TOKEN", PASSWORD).errors_expected().start());
    assert_one_cluster(&nodes, 1);

    store.set_down(true);
    assert_eq!(nodes[1].stop(), 0);
    nodes[1].restart();
    assert_one_cluster(&nodes, 1);
}

/// Short timings: poll every few milliseconds, and soon treat a node that stops reporting as dead.
const QUICK: Timing = Timing {
    poll_interval: Duration::from_millis(1),
    report: Duration::from_millis(50),
    silence: Duration::from_millis(400),
    absence: Duration::from_millis(20),
};

fn key(mode: Mode, config: &Value) -> LeaderKey {
    let source = DiscoverySource::read(mode, &config.to_string(), "rqlite", 0, |name| {
        (name == "PASSWORD").then(|| PASSWORD.to_owned())
    });
    let Ok(DiscoverySource::Key(key)) = source else { panic!("{source:?}") };
    key.with_timing(QUICK)
}

fn own(id: &str) -> LocalNode {
    LocalNode {
        id: id.to_owned(),
        api_addr: format!("http://{id}:4001"),
        addr: format!("{id}:4002"),
    }
}

#[test]
fn a_key_is_claimed_once_and_again_when_its_cluster_is_dead() {
    let store = Store::start();
    let consul = json!({ "address": store.address().to_string(), "token": "$PASSWORD" });
    let endpoints = ["127.0.0.1:1".to_owned(), store.address().to_string()];
    let etcd = json!({ "endpoints": endpoints, "username": "rq", "password": "$PASSWORD" });
    for (mode, config, name) in
        [(Mode::ConsulKv, consul, "rqlite/leader"), (Mode::EtcdKv, etcd, "/rqlite/leader")]
    {
        let (one, two) = (key(mode, &config), key(mode, &config));
        let (a, b, c) = (own("a"), own("b"), own("c"));
        store.runtime().block_on(async {
            for key in [&one, &two] {
                assert!(!key.poll().await.unwrap().may_be_claimed(&a), "a leader may put it back");
            }
            tokio::time::sleep(QUICK.absence).await;
            let (seen, seen_too) = (one.poll().await.unwrap(), two.poll().await.unwrap());
            assert!(seen.may_be_claimed(&a) && seen_too.may_be_claimed(&b));
            assert!(one.claim(&seen, &a).await && !two.claim(&seen_too, &b).await, "{mode:?}");
            let seen = two.poll().await.unwrap();
            assert!(!seen.may_be_claimed(&b));
            assert_eq!(seen.others(&b), ["a:4002"]);
            // A node that claimed the key and crashed before bootstrapping can resume.
            assert!(seen.may_be_claimed(&a));

            // While the leader keeps reporting, another cluster cannot take over the key.
            let members: BTreeMap<_, _> =
                [&a, &b].map(|own| (own.id.clone(), own.addr.clone())).into();
            let begin = Instant::now();
            while begin.elapsed() < 2 * QUICK.silence {
                let reported = Instant::now();
                one.report(&a, "first", &members).await;
                two.report(&c, "second", &BTreeMap::from([(c.id.clone(), c.addr.clone())])).await;
                let error = two.status()["last_error"].to_string();
                assert!(error.contains("another cluster, with a node at a:4002"), "{error}");
                let is_free = two.poll().await.unwrap().may_be_claimed(&c);
                assert!(!is_free || reported.elapsed() >= QUICK.silence);
                tokio::time::sleep(QUICK.report).await;
            }
            assert_eq!(store.value(name)["cluster"], "first");

            // A member that has moved registers its new address, and only once.
            let begin = Instant::now();
            store.expire_tokens();
            let moved = LocalNode { addr: "b2:4002".to_owned(), ..b.clone() };
            for _ in 0..2 {
                two.register(&two.poll().await.unwrap(), &moved, "first").await;
            }
            assert_eq!(one.poll().await.unwrap().others(&a), ["b2:4002"]);

            while !two.poll().await.unwrap().may_be_claimed(&c) {
                assert!(begin.elapsed() < Duration::from_secs(60), "the claim never expires");
            }
            assert!(begin.elapsed() > QUICK.silence / 2);
            assert!(two.claim(&two.poll().await.unwrap(), &c).await);
            assert_eq!(store.value(name)["nodes"], json!({ "c": "c:4002" }));
        });
    }
}

#[test]
fn the_manuals_commands_find_a_cluster() {
    for line in rq_tests::manual::block_with("discovery", "sh", "-disco-mode") {
        let (dns, store, (http, raft)) = (Dns::start(), Store::start(), free_addresses());
        dns.set_host("rq.example.com.", &["127.0.0.1"]);
        dns.set_service("_rq._tcp.example.com.", &[("rq.example.com.", port(&raft))]);
        // One node, with this test's DNS server and stores.
        let (resolver, store) = (dns.address(), store.address());
        let line = line
            .replace("-bootstrap-expect 3", "-bootstrap-expect 1")
            .replace("4002", &port(&raft).to_string())
            .replace(r#"{"name""#, &format!(r#"{{"resolver": "{resolver}", "name""#))
            .replace("consul:8500", &store.to_string())
            .replace(
                r#""https://etcd1:2379", "https://etcd2:2379"]"#,
                &format!(r#""{store}"], "username": "rq", "password": "$CONSUL_TOKEN""#),
            );
        let [before, config, after] = line.split('\'').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let flags =
            [&words(before)[2..], &[config.to_owned()], &words(&after.replace("/var/lib/rq", ""))]
                .concat();
        let node = Node::builder().addresses(&http, &raft).flags(flags);
        let node = node.variable("CONSUL_TOKEN", PASSWORD).start();
        node.execute(r#"["CREATE TABLE t(a)"]"#);
        let shown = node.log() + &node.get("/debug/vars").text();
        assert!(!shown.contains("CONSUL_TOKEN"), "a token in its place would show: {shown}");
    }
}
