//! Links that fail in part, with real packets. The simulation in `rq-node` searches all such states,
//! but replaces the transport, and so cannot show that imperfect links raise no alarm.

use std::{
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Random, Request, SHORT_ELECTION_TIMEOUT,
    cluster::{Caller, Cluster, ClusterBuilder, Forming, Link, Network, RequestOutcome},
};
use serde_json::json;

use crate::{Suite, desk::Desk, nemesis::need_network, releases::previous_rqd};

/// How long a client waits for the response to a write that may be blocked.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// What `status` says of three voters only if they all reach each other.
const ALL_LINKS_GOOD: &str = "3 of 3 voters reachable, 1 more may fail";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    macro_rules! suite {
        ($test:ident, $need:expr) => {
            Suite { name: concat!("links::", stringify!($test)), need: $need, run: $test }
        };
    }
    let need_release = || need_network().and_then(|()| previous_rqd().map(drop));
    vec![
        suite!(a_leader_whose_large_packets_are_dropped_is_replaced, need_network),
        suite!(a_leader_whose_jumbo_frames_are_dropped_is_replaced, need_network),
        suite!(a_leader_that_keeps_only_its_heartbeats_is_replaced, need_network),
        suite!(blocked_writes_are_reported_and_resume_after_the_repair, need_network),
        suite!(the_runbook_replaces_a_node_behind_a_broken_link, need_network),
        suite!(a_read_replica_behind_a_broken_link_is_unready, need_network),
        suite!(a_replica_that_only_the_leader_reaches_is_reported_truly, need_network),
        suite!(nodes_are_ready_again_after_a_congested_link_has_recovered, need_network),
        suite!(a_follower_without_heartbeats_reports_the_leader, need_network),
        suite!(packet_loss_breaks_no_link, need_network),
        suite!(a_large_entry_breaks_no_slow_link, need_network),
        suite!(members_of_the_last_release_raise_no_alarm, need_release),
    ]
}

/// Three voters with the default timeouts in a network of their own.
fn three_voters(replicas: usize) -> ClusterBuilder {
    let (_, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    Cluster::builder(3)
        .replicas(replicas)
        .forming(Forming::Expect)
        .network(Network::create(3 + replicas, seed).unwrap())
        .flags([SHORT_ELECTION_TIMEOUT])
        .errors_expected()
}

/// Starts the cluster, and waits until every node has committed a write.
fn start(builder: ClusterBuilder) -> Cluster {
    let cluster = builder.start();
    cluster.node(0).execute(r#"["CREATE TABLE t (value)"]"#);
    for member in 0..cluster.size() {
        wait_for_write(&cluster, member);
    }
    cluster
}

/// Inserts a value that cannot be compressed to fewer than `bytes`.
fn writes(cluster: &Cluster, member: usize, bytes: usize, timeout: Duration) -> bool {
    let value = Random::new(1).bytes(bytes);
    let value: String = value.iter().map(|byte| format!("{byte:02x}")).collect();
    let body = json!([["INSERT INTO t VALUES (?)", value]]).to_string();
    let request = Request::post(&format!("/db/execute?timeout={}s", timeout.as_secs()), body);
    let mut client = Caller::new(vec![cluster.http_addr(member).to_owned()], 0, timeout);
    matches!(client.call(&request), RequestOutcome::Done(_))
}

fn wait_for_write(cluster: &Cluster, member: usize) {
    cluster
        .wait("a write succeeds", || writes(cluster, member, 20_000, WRITE_TIMEOUT).then_some(()));
}

fn wait_until_unready(cluster: &Cluster, member: usize, reason: &str) {
    cluster.wait(reason, || {
        let response = cluster.node(member).get("/readyz?timeout=1s");
        (response.status == 503 && response.text().contains(reason)).then_some(())
    });
    cluster.wait("the metric and the status agree", || {
        let node = cluster.node(member);
        let agrees = node.get("/metrics").text().contains("rq_ready 0")
            && node.get("/status").json()["store"]["ready"] == false;
        agrees.then_some(())
    });
    assert_eq!(cluster.node(member).get("/readyz?noleader").status, 200);
    assert_eq!(cluster.node(member).get("/db/query?level=none&q=SELECT+1").status, 200);
}

/// Runs `rqctl` with the address of one member. Returns its exit code and its output.
fn rqctl(cluster: &Cluster, member: usize, arguments: &str) -> (i32, String) {
    Desk::new().run(&format!("rqctl --yes --host {} {arguments}", cluster.http_addr(member)))
}

/// Waits until `status` contains all of these texts.
fn wait_for_status(cluster: &Cluster, member: usize, texts: &[&str]) {
    cluster.wait(&format!("status says {texts:?}"), || {
        let (_, status) = rqctl(cluster, member, "status");
        println!("{status}");
        texts.iter().all(|text| status.contains(text)).then_some(())
    });
}

fn broken_link(from: usize, to: usize) -> String {
    format!("the link from node {} to node {} is broken", Cluster::id(from), Cluster::id(to))
}

fn followers_of(leader: usize) -> [usize; 2] {
    [(leader + 1) % 3, (leader + 2) % 3]
}

fn dropping_above(packet_bytes_max: usize) -> Link {
    Link { packet_bytes_max, ..Link::default() }
}

fn assert_no_link_has_broken(cluster: &Cluster) {
    let logs: String = (0..cluster.size()).map(|member| cluster.node(member).log()).collect();
    assert!(!logs.contains("is broken") && !logs.contains("suspending heartbeats"), "{logs}");
}

fn assert_leader_is_replaced(uplink: Link, cause: &str) {
    let cluster = start(three_voters(0));
    let leader = cluster.wait_leader();
    let followers = followers_of(leader);
    for follower in followers {
        cluster.network().unwrap().set(leader, follower, uplink);
    }

    let began = Instant::now();
    followers.iter().for_each(|follower| wait_for_write(&cluster, *follower));
    println!("writes resumed after {:?}", began.elapsed());

    wait_until_unready(&cluster, leader, "is broken");
    let lines = followers.map(|follower| format!("{}: {cause}", broken_link(leader, follower)));
    let tolerance = "cannot tolerate another failure";
    wait_for_status(&cluster, followers[0], &["Available, with", tolerance, &lines[0], &lines[1]]);
    let member = Cluster::id(followers[0]);
    let metric = format!(r#"rq_link_broken{{member="{member}",traffic="entries"}} 1"#);
    assert!(cluster.node(leader).get("/metrics").text().contains(&metric));

    let (code, refusal) =
        rqctl(&cluster, followers[0], &format!("leader transfer {}", Cluster::id(leader)));
    assert!(code != 0 && refusal.contains("link"), "{refusal}");

    cluster.network().unwrap().heal();
    wait_for_write(&cluster, leader);
    wait_for_status(&cluster, leader, &[ALL_LINKS_GOOD]);
}

fn a_leader_whose_large_packets_are_dropped_is_replaced() {
    assert_leader_is_replaced(dropping_above(1400), "connections open, but large packets");
}

/// The regular probes pass, so only a large entry reveals this fault.
fn a_leader_whose_jumbo_frames_are_dropped_is_replaced() {
    let cluster = start(three_voters(0));
    let leader = cluster.wait_leader();
    for follower in followers_of(leader) {
        cluster.network().unwrap().set(leader, follower, dropping_above(8500));
    }
    wait_for_write(&cluster, followers_of(leader)[0]);
    assert_ne!(cluster.wait_leader(), leader);
}

fn a_leader_that_keeps_only_its_heartbeats_is_replaced() {
    let uplink = Link { passes_only_open_control: true, ..Link::default() };
    assert_leader_is_replaced(uplink, "no connection can be opened");
}

fn blocked_writes_are_reported_and_resume_after_the_repair() {
    let cluster = start(three_voters(0));
    cluster.network().unwrap().set_all(dropping_above(1400));
    for member in 0..3 {
        wait_until_unready(&cluster, member, "node n");
    }
    wait_for_status(&cluster, 0, &["Writes are blocked", &broken_link(0, 1), &broken_link(2, 0)]);

    cluster.network().unwrap().heal();
    (0..3).for_each(|member| wait_for_write(&cluster, member));
    wait_for_status(&cluster, 0, &[ALL_LINKS_GOOD]);
}

fn the_runbook_replaces_a_node_behind_a_broken_link() {
    let cluster = start(three_voters(0));
    let leader = cluster.wait_leader();
    let [cut_off, third] = followers_of(leader);
    cluster.network().unwrap().set_both(leader, cut_off, Link::CUT);

    // Every node gives the same picture.
    let lines = [broken_link(leader, cut_off), broken_link(cut_off, leader)];
    for member in 0..3 {
        wait_for_status(
            &cluster,
            member,
            &["Available, with", "cannot tolerate", &lines[0], &lines[1]],
        );
    }

    for command in ["drain", "remove"] {
        let (code, refusal) =
            rqctl(&cluster, third, &format!("node {command} {}", Cluster::id(third)));
        assert!(code != 0 && refusal.contains("Repair that link first"), "{refusal}");
    }

    // Without the leader, the other two voters work together.
    let (code, output) =
        rqctl(&cluster, leader, &format!("node drain {} --hold 1h", Cluster::id(leader)));
    assert_eq!(code, 0, "{output}");
    wait_for_write(&cluster, cut_off);
    let name = Cluster::id(leader);
    let (code, output) = rqctl(&cluster, third, &format!("node remove {name} --confirm {name}"));
    assert_eq!(code, 0, "{output}");
    wait_for_write(&cluster, cut_off);
}

fn a_read_replica_behind_a_broken_link_is_unready() {
    let cluster = start(three_voters(1));
    for voter in 0..3 {
        cluster.network().unwrap().set(voter, 3, dropping_above(1400));
    }
    wait_until_unready(&cluster, 3, "to node n4 is broken");
    wait_for_status(
        &cluster,
        0,
        &["Available, with", "1 more may fail", "Node n4 receives no writes"],
    );
    (0..3).for_each(|voter| wait_for_write(&cluster, voter));
}

fn a_replica_that_only_the_leader_reaches_is_reported_truly() {
    let cluster = start(three_voters(1));
    let leader = cluster.wait_leader();
    let followers = followers_of(leader);
    for follower in followers {
        cluster.network().unwrap().set_both(follower, 3, Link { cut: true, ..Link::default() });
    }
    wait_for_status(&cluster, leader, &["3 of 3 voters reachable"]);
    let (_, status) = rqctl(&cluster, leader, "status");
    assert!(!status.contains("unreachable") && !status.contains("broken"), "{status}");
    wait_for_status(&cluster, followers[0], &["the leader reaches node n4"]);
    let (_, status) = rqctl(&cluster, followers[0], "status");
    assert!(!status.contains("unreachable") && !status.contains("remove"), "{status}");

    let (code, output) = rqctl(&cluster, leader, &format!("node drain {}", Cluster::id(leader)));
    assert_eq!(code, 0, "{output}");
    assert!(
        output.contains("cannot reach these read replicas, which receive no writes: n4"),
        "{output}"
    );
}

fn nodes_are_ready_again_after_a_congested_link_has_recovered() {
    let cluster = start(three_voters(0));
    let leader = cluster.wait_leader();
    let [follower, _] = followers_of(leader);
    let network = cluster.network().unwrap();

    // The probes become rare on the slow link, which then passes no large packets at all.
    let slow = Link { bytes_per_second: 2_500, ..Link::default() };
    network.set_both(leader, follower, slow);
    thread::sleep(Duration::from_secs(12));
    network.set_both(leader, follower, Link { packet_bytes_max: 1000, ..slow });
    wait_until_unready(&cluster, follower, "is broken");

    network.heal();
    let began = Instant::now();
    cluster.wait("the follower is ready", || {
        (cluster.node(follower).get("/readyz?timeout=1s").status == 200).then_some(())
    });
    println!("ready again after {:?}", began.elapsed());
    wait_for_write(&cluster, follower);
}

/// The follower knows no leader, but its own connections to the leader work.
fn a_follower_without_heartbeats_reports_the_leader() {
    let cluster = start(three_voters(0));
    let leader = cluster.wait_leader();
    let [follower, _] = followers_of(leader);
    let firewall = Link { blocks_internode_port: true, ..Link::default() };
    cluster.network().unwrap().set(leader, follower, firewall);
    wait_until_unready(&cluster, follower, "leader does not exist");

    let leads = format!("node {} is the leader", Cluster::id(leader));
    wait_for_status(&cluster, follower, &[&leads, &broken_link(leader, follower)]);
    let (_, findings) = rqctl(&cluster, follower, "doctor");
    assert!(findings.contains("3 voters tolerate 0 failures"), "{findings}");
    let (code, output) =
        rqctl(&cluster, follower, &format!("node drain {}", Cluster::id(follower)));
    assert_eq!(code, 0, "{output}");
}

fn packet_loss_breaks_no_link() {
    let cluster = start(three_voters(0));
    let network = cluster.network().unwrap();
    network.set_all(Link { loss_permille: 200, ..Link::default() });
    let began = Instant::now();
    let mut successes = 0;
    for member in (0..3).cycle().take_while(|_| began.elapsed() < Duration::from_secs(30)) {
        successes += u32::from(writes(&cluster, member, 2000, WRITE_TIMEOUT));
        thread::sleep(Duration::from_millis(100));
    }
    assert!(successes > 0 && network.lost_packets() > 0);
    assert_no_link_has_broken(&cluster);
}

/// Commits an entry that takes several times as long as a link may be silent.
fn commit_on_slow_links(cluster: &Cluster) {
    let network = cluster.network().unwrap();
    let slow =
        Link { bytes_per_second: 400_000, delay: Duration::from_millis(20), ..Link::default() };
    network.set_all(slow);
    // A stall of the machine can cause an election, which loses the entry.
    assert!((0..3).any(|_| writes(
        cluster,
        cluster.wait_leader(),
        3_000_000,
        Duration::from_secs(120)
    )));
    network.heal();
    assert_no_link_has_broken(cluster);
}

fn a_large_entry_breaks_no_slow_link() {
    commit_on_slow_links(&start(three_voters(0)));
}

fn members_of_the_last_release_raise_no_alarm() {
    let mut cluster = start(three_voters(0).program(previous_rqd().unwrap()));
    cluster.stop(0);
    cluster.node_mut(0).use_program(rq_tests::binaries::rqd());
    cluster.launch_again(0);
    cluster.wait_all_ready();
    cluster.wait("the new release leads", || {
        (rqctl(&cluster, 0, "leader transfer n1").0 == 0).then_some(())
    });
    commit_on_slow_links(&cluster);
    (0..3).for_each(|member| wait_for_write(&cluster, member));

    // Either release can be elected with the vote of the other.
    cluster.kill(0);
    wait_for_write(&cluster, 1);
    cluster.launch_again(0);
    cluster.wait_all_ready();
    let old_leader = cluster.wait_leader();
    cluster.kill(old_leader);
    wait_for_write(&cluster, (old_leader + 1) % 3);
}
