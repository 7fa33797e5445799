//! A mount or host of an unsupported release cannot start, but keeps a lease that it has.

use rq_api::status::Release;
use rq_mount_protocol::{
    Action, CALL_PATH, Leases, Message as _, MountCall, MountReply, Origin, Outcome, Renewal,
    directory::{
        DirectoryCall, DirectoryOutcome, DirectoryReply, LeaseAction, LeaseCall, Operation,
        PATH_PREFIX,
    },
};
use rq_tests::{Node, Request, cluster::Cluster, wait_until};

use crate::desk::Desk;

const UNSUPPORTED: &str = "0.4.0";
const HOST_ID: u64 = 7;

/// Renews a lease for a release and a cluster ID. `None` means that the node is not ready.
type Renew = fn(&Node, &str, &str) -> Option<Result<Leases, String>>;

fn renewal() -> Renewal {
    Renewal {
        host: "web-1".to_owned(),
        path: "/srv/app".to_owned(),
        exclusive_ms: 2000,
        is_ready: true,
        ..Renewal::default()
    }
}

fn post(node: &Node, path: &str, version: &str, body: Vec<u8>) -> Option<Vec<u8>> {
    let request = Request::post(path, body).header("User-Agent", &format!("rq/{version}"));
    let response = node.request(&request);
    (response.status == 200).then_some(response.body)
}

fn renew_mount(node: &Node, version: &str, cluster: &str) -> Option<Result<Leases, String>> {
    let origin = Origin { cluster: cluster.to_owned(), mount: HOST_ID, ..Origin::default() };
    let call = MountCall { origin, action: Some(Action::Renew(renewal())) };
    let body = post(node, CALL_PATH, version, call.encode_to_vec())?;
    match MountReply::decode(&body[..]).unwrap().outcome {
        Some(Outcome::Leases(leases)) => Some(Ok(leases)),
        Some(Outcome::Rejected(rejection)) => Some(Err(rejection.message)),
        _ => panic!("not the result of a renewal"),
    }
}

fn renew_directory(node: &Node, version: &str, cluster: &str) -> Option<Result<Leases, String>> {
    let operation = Operation::Lease(LeaseCall { action: Some(LeaseAction::Renew(renewal())) });
    let call =
        DirectoryCall { cluster: cluster.to_owned(), host: HOST_ID, operation: Some(operation) };
    let body = post(node, &format!("{PATH_PREFIX}wiki"), version, call.encode_to_vec())?;
    match DirectoryReply::decode(&body[..]).unwrap().outcome {
        Some(DirectoryOutcome::Renewed(renewed)) => Some(Ok(renewed.leases)),
        Some(DirectoryOutcome::Rejected(rejection)) => Some(Err(rejection.message)),
        _ => panic!("not the result of a renewal"),
    }
}

/// Waits until a running host of an unsupported release has the lease, and `status` names it.
fn assert_keeps_lease(cluster: &Cluster, renew: Renew, cluster_id: &str) {
    let (mut desk, node) = (Desk::new(), cluster.node(cluster.a_follower()));
    desk.connect(node);
    wait_until("the host has the lease, and is reported", || {
        let leases = renew(node, UNSUPPORTED, cluster_id).map(Result::unwrap);
        leases.is_some_and(|leases| leases.epoch > 0)
            && desk.run("rqctl status").1.contains("web-1 runs rq 0.4, which the nodes do not")
    });
}

fn assert_only_new_leases_are_refused(preparation: &str, renew: Renew) {
    let mut cluster = Cluster::builder(3).flags(["-limit-log-bytes", "32MiB"]).start();
    let mut desk = Desk::new();
    desk.connect(cluster.node(0));
    desk.ok(preparation);

    for version in [UNSUPPORTED, "0.10.3", "99.1.0"] {
        let refusal = renew(cluster.node(0), version, "").unwrap().unwrap_err();
        assert!(refusal.contains(&format!("install rqctl {}", Release::CURRENT)), "{refusal}");
    }
    let previous = Release::PREVIOUS.to_string();
    let first =
        cluster.wait("the previous release starts", || renew(cluster.node(0), &previous, ""));
    let cluster_id = first.unwrap().cluster;
    assert_keeps_lease(&cluster, renew, &cluster_id);

    // No node remembers the host after this.
    (0..3).for_each(|member| cluster.kill(member));
    (0..3).for_each(|member| cluster.launch_again(member));
    cluster.wait_all_ready();
    assert_keeps_lease(&cluster, renew, &cluster_id);
}

#[test]
fn an_unsupported_mount_cannot_start_but_keeps_its_lease() {
    assert_only_new_leases_are_refused("rqsh -c 'CREATE TABLE t (a)'", renew_mount);
}

#[test]
fn an_unsupported_host_cannot_start_but_keeps_its_lease() {
    assert_only_new_leases_are_refused("rqctl app create wiki", renew_directory);
}
