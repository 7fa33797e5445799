//! Membership changes: permissions, addresses, promotion, leadership transfer and removal.

use std::{fs, sync::Arc};

use rq_security::{Credentials, Users};

use crate::{
    EffectKnown, Error, Formation, Node, Options, Reap,
    control::cluster::membership::JoinPermission,
    replication::{
        raft::change::RaftMember,
        rpc::message::{Newcomer, RpcRequest, RpcResponse},
    },
    testing::{
        scenarios::cluster::{Duration, TempDir},
        simulator::{
            cluster::{Cluster, Member, address, join, route, simulated_node},
            node::{TEST_TIMEOUT, simulated_runtime, wait_ready},
            switchboard::Switchboard,
        },
    },
};

async fn wait_for(complaint: &str, mut holds: impl FnMut() -> bool) {
    let held = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, held).await.unwrap_or_else(|_| panic!("{complaint}"));
}

impl Cluster {
    async fn leader_and_followers(&self) -> (&Member, Vec<&Member>) {
        let leader = self.leader().await;
        let followers = self.members.iter().filter(|member| member.name != leader.name);
        (leader, followers.collect())
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrongly_announced_address_is_forgotten_when_the_member_returns() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.leader().await.name.clone();
    let at = cluster.members.iter().position(|member| member.name != leader).unwrap();
    let Member { node, directory, name } = cluster.members.remove(at);
    let said = node.inner().control.membership.newcomer().await.unwrap();
    let raft_id = said.raft_id;
    node.shutdown().await;
    drop(node);
    let mistyped = Newcomer { raft_addr: "mistyped:4002".to_owned(), ..said.clone() };
    let dialled =
        |member: &Member| member.node.inner().base.identity.address(raft_id, &said.raft_addr);
    for member in &cluster.members {
        member.node.inner().control.membership.notified(mistyped.clone()).await.unwrap();
        assert_eq!(dialled(member), "mistyped:4002");
    }
    // Without join flags.
    let options = Cluster::node_options(&directory, &name);
    let node = Node::open(options, cluster.environment(&name)).await.unwrap();
    node.form(&Formation::Alone).await.unwrap();
    for member in &cluster.members {
        assert_eq!(dialled(member), said.raft_addr, "{}", member.name);
    }
    wait_ready(&node).await;
    // With join flags.
    let leader = cluster.leader().await;
    leader.node.inner().control.membership.notified(mistyped).await.unwrap();
    leader
        .node
        .inner()
        .control
        .membership
        .join(said.clone(), JoinPermission::Everybody)
        .await
        .unwrap();
    assert_eq!(dialled(leader), said.raft_addr);
    node.shutdown().await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn the_replica_join_permission_cannot_change_a_voter() {
    let place = TempDir::new().unwrap();
    let file = place.path().join("users.json");
    let text = r#"[{"username": "all", "password": "p", "perms": ["all"]},
        {"username": "plain", "password": "p", "perms": ["join"]},
        {"username": "old", "password": "p", "perms": ["join-read-only"]},
        {"username": "new", "password": "p", "perms": ["join-read-replica"]}]"#;
    fs::write(&file, text).unwrap();
    let users = Arc::new(Users::open(file).unwrap());
    let credentials = |name: &str| Credentials::new(name, "p");
    let mut cluster = Cluster::new();
    for name in ["a", "b", "c"] {
        let node = cluster.open_with(name, |options| options.users = Arc::clone(&users)).await;
        let formation = match join(&["a"]) {
            Formation::Join { addresses, attempts, interval, .. } if name != "a" => {
                let credentials = credentials("all");
                Formation::Join { addresses, attempts, interval, credentials }
            }
            _ => Formation::Alone,
        };
        node.form(&formation).await.unwrap();
        wait_ready(&node).await;
    }
    let at = cluster.members.iter().position(|member| !member.node.is_leader()).unwrap();
    let voter = cluster.members.remove(at);
    let (leader, followers) = cluster.leader_and_followers().await;
    let client = &followers[0].node.inner().replication.client;
    let ask = async |who: &str, newcomer: &Newcomer| {
        let ask = RpcRequest::Join(newcomer.clone());
        client.call(&address(&leader.name), ask, credentials(who), TEST_TIMEOUT).await
    };
    let refused = Err(Error::Unauthorized("join".to_owned()));
    let own = voter.node.inner().control.membership.newcomer().await.unwrap();
    let as_replica = Newcomer { replica: true, ..own.clone() };
    let moved = Newcomer { raft_addr: "elsewhere:4002".to_owned(), ..as_replica.clone() };
    for who in ["old", "new"] {
        for newcomer in [&own, &as_replica, &moved] {
            assert_eq!(ask(who, newcomer).await, refused, "{who}: {newcomer:?}");
        }
    }
    voter.node.shutdown().await;
    let empty = Newcomer { raft_id: 4242, cluster: None, ..moved };
    for who in ["old", "new"] {
        assert_eq!(ask(who, &empty).await, refused, "{who} would replace a voter");
        let replica = Newcomer { name: who.to_owned(), raft_id: who.len() as u64, ..empty.clone() };
        let replica = Newcomer { raft_addr: address(who), ..replica };
        let voter = Newcomer { replica: false, ..replica.clone() };
        assert_eq!(ask(who, &voter).await, refused, "{who} would add a voter");
        let replica = Newcomer { raft_id: if who == "old" { 4 } else { 5 }, ..replica };
        assert!(matches!(ask(who, &replica).await, Ok(RpcResponse::Joined(_))), "{who}");
    }
    let replica = Newcomer { name: "plain".to_owned(), raft_id: 6, ..empty.clone() };
    let replica = Newcomer { raft_addr: address("plain"), ..replica };
    let joined = ask("plain", &replica).await;
    assert!(matches!(joined, Ok(RpcResponse::Joined(_))), "who may add voters may add less");
    let renamed = Newcomer { name: "d".to_owned(), raft_addr: address("d"), ..own };
    assert!(
        matches!(ask("all", &renamed).await, Err(Error::Membership(_))),
        "one number, one name"
    );
    assert!(matches!(ask("all", &empty).await, Ok(RpcResponse::Joined(_))));
    let voters = leader.node.status().members.into_iter().filter(|member| member.voter);
    assert_eq!(voters.count(), 2);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_is_not_transferred_to_an_unreachable_node() {
    let cluster = Cluster::of_three().await;
    let (leader, followers) = cluster.leader_and_followers().await;
    let target = followers[0];
    let term = leader.node.status().raft.term;
    cluster.board.isolate(&address(&target.name), &cluster.addresses(), true);
    let handed = leader.node.step_down(Some(&target.name), &route()).await.unwrap_err();
    assert_eq!(handed.outcome(), EffectKnown::NotDone, "{handed}");
    assert!(handed.to_string().contains("is unreachable"), "{handed}");
    assert!(leader.node.is_leader() && leader.node.status().raft.term == term, "nothing was done");
    cluster.board.isolate(&address(&target.name), &cluster.addresses(), false);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_started_leadership_transfer_is_never_reported_as_not_done() {
    let cluster = Cluster::of_three().await;
    let (leader, followers) = cluster.leader_and_followers().await;
    // The node responds to calls, but its vote requests are lost.
    let target = followers[0];
    let others = [leader, followers[1]];
    let pair = |other: &Member| (address(&target.name), address(&other.name));
    cluster.board.cut_lines(&others.map(pair));
    let handed = leader.node.step_down(Some(&target.name), &route()).await.unwrap_err();
    assert_eq!(handed.outcome(), EffectKnown::Unknown, "{handed}");
    assert!(!target.node.is_leader());
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_another_leader_finishes_is_not_called_not_done() {
    let cluster = Cluster::filled(&["a", "b", "c", "d"]).await;
    let (leader, followers) = cluster.leader_and_followers().await;
    let [heir, other, removed] = followers[..] else { panic!("four nodes") };
    let late = [other, removed];
    // The first of the two entries reaches only the successor, which is not a majority.
    for member in late {
        cluster.board.hold_entries(&address(&member.name), true);
        member.node.inner().replication.consensus.set_elections_enabled(false);
    }
    let removing = {
        let (inner, name) = (leader.node.inner().clone(), removed.name.clone());
        tokio::spawn(async move { inner.control.membership.remove_here(&name).await })
    };
    wait_for("it is begun", || heir.node.inner().replication.consensus.is_joint_consensus()).await;
    cluster.board.isolate(&address(&leader.name), &cluster.addresses(), true);
    for member in late {
        cluster.board.hold_entries(&address(&member.name), false);
    }
    let voters = |member: &Member| {
        let members = member.node.status().members.into_iter();
        members.filter(|member| member.voter).count()
    };
    wait_for("another finishes it", || heir.node.is_leader() && voters(heir) == 3).await;
    cluster.board.isolate(&address(&leader.name), &cluster.addresses(), false);
    let response = removing.await.unwrap().unwrap_err();
    assert_eq!(response.outcome(), EffectKnown::Unknown, "{response}");
    wait_for("it is done", || voters(leader) == 3).await;
    cluster.close().await;
}

#[test]
fn unreachable_members_are_reaped_and_can_rejoin() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let adjust = |name: &str| {
            let replica = name.starts_with('r');
            move |options: &mut Options| {
                let (voters_after, replicas_after) =
                    (Duration::from_secs(40), Duration::from_secs(20));
                options.reap = Reap { voters_after, replicas_after };
                options.replica = replica;
            }
        };
        let names = ["a", "b", "c", "r"];
        let directories = names.map(|_| TempDir::new().unwrap());
        let mut nodes = Vec::new();
        for (name, directory) in names.into_iter().zip(&directories) {
            let node = simulated_node(&board, directory, name, adjust(name)).await;
            let formation = if name == "a" { Formation::Alone } else { join(&["a"]) };
            node.form(&formation).await.unwrap();
            wait_ready(&node).await;
            nodes.push(node);
        }
        let leads = |nodes: &[Node]| nodes.iter().find(|node| node.is_leader()).cloned();
        let leader = leads(&nodes).expect("the first one leads");
        let members = || -> Vec<_> {
            let members = leader.status().members.into_iter();
            members.map(|member| (member.id, member.voter)).collect()
        };
        let all = names.map(|name| (name.to_owned(), name != "r")).to_vec();
        assert_eq!(members(), all);
        for (lost, limit) in [(3, 20), (2, 40)] {
            let name = names[lost];
            nodes[lost].shutdown().await;
            nodes.remove(lost);
            let gone = tokio::time::Instant::now();
            wait_for("it is removed", || members().len() < all.len()).await;
            let took = gone.elapsed().as_secs();
            assert!((limit - 1..limit + 3).contains(&took), "{name} after {took} s");
            let others: Vec<_> = all.iter().filter(|(other, _)| other != name).cloned().collect();
            assert_eq!(members(), others, "and nobody else");
            let back = simulated_node(&board, &directories[lost], name, adjust(name)).await;
            back.form(&join(&["a", "b"])).await.unwrap();
            wait_ready(&back).await;
            wait_for("it is what it was", || members() == all).await;
            nodes.insert(lost, back);
        }
        drop(leader);
        for node in nodes {
            node.shutdown().await;
        }
    });
}

#[tokio::test(start_paused = true)]
async fn a_member_that_returned_or_was_replaced_is_not_reaped() {
    reap_while_another_joins(Some(4242)).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_rejoined_meanwhile_is_not_reaped() {
    reap_while_another_joins(None).await;
}

/// While a member is about to be reaped, it is removed and its node ID joins again, with the given Raft ID or its own.
async fn reap_while_another_joins(number: Option<u64>) {
    let after = Duration::from_secs(3600);
    let reap = Reap { voters_after: after, replicas_after: after };
    let mut cluster = Cluster::new();
    for (name, formation) in [("a", Formation::Alone), ("b", join(&["a"])), ("c", join(&["a"]))] {
        let node = cluster.open_with(name, |options| options.reap = reap).await;
        node.form(&formation).await.unwrap();
        wait_ready(&node).await;
    }
    let (leader, followers) = cluster.leader_and_followers().await;
    let (leader, lost) = (leader.node.inner().clone(), followers[0].name.clone());
    let seen: Vec<_> =
        leader.replication.consensus.members().into_iter().map(|one| (one, after * 2)).collect();
    let ids = || -> Vec<_> {
        leader.replication.consensus.members().iter().map(|one| one.raft_id).collect()
    };
    let before = ids();
    leader.control.membership.reap(&seen).await;
    assert_eq!(ids(), before, "all members respond");

    let at = cluster.members.iter().position(|member| member.name == lost).unwrap();
    cluster.members.remove(at).node.shutdown().await;
    // An earlier change is in progress while the decision is based on the old membership.
    let busy = leader.control.membership.joins.lock().await;
    let reaping = {
        let (leader, seen) = (leader.clone(), seen.clone());
        tokio::spawn(async move { leader.control.membership.reap(&seen).await })
    };
    let former = seen.iter().find(|(one, _)| one.peer.name == lost).unwrap().0.clone();
    let raft_id = number.unwrap_or(former.raft_id);
    let newcomer = RaftMember { raft_id, ..former.clone() };
    let deadline = tokio::time::Instant::now() + TEST_TIMEOUT;
    let removal = crate::replication::raft::change::MemberEdit::Remove;
    leader.replication.consensus.edit_member(&former, removal, None, deadline).await.unwrap();
    leader.replication.consensus.add(newcomer.raft_id, newcomer.peer, deadline).await.unwrap();
    drop(busy);
    reaping.await.unwrap();
    let replaced = ids();
    assert!(replaced.contains(&raft_id) && replaced.len() == 3, "{replaced:?}");
    drop(leader);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_of_another_cluster_with_the_same_id_is_not_the_member() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.leader().await.node.clone();
    let at = cluster.members.iter().position(|member| member.name != leader.id()).unwrap();
    let gone = cluster.members.remove(at);
    gone.node.shutdown().await;
    // A node that is contacted by a cluster does not bootstrap a new one.
    cluster.board.isolate(&address(&gone.name), &cluster.addresses(), true);
    cluster.start(&gone.name, &Formation::Alone).await;
    cluster.board.isolate(&address(&gone.name), &cluster.addresses(), false);
    // If the members contact the node before it is ready, it never becomes ready.
    let began = tokio::time::Instant::now();
    loop {
        let contacts = leader.contact_members(TEST_TIMEOUT, 0).await.unwrap();
        let (namesake, others): (Vec<_>, Vec<_>) =
            contacts.iter().partition(|contact| contact.member.id == gone.name);
        assert!(others.iter().all(|contact| contact.reached.is_ok()));
        let reason = &namesake[0].reached.as_ref().expect_err("a stranger is no member").text;
        if reason.contains("answers as a node of cluster") {
            break;
        }
        assert!(began.elapsed() < TEST_TIMEOUT, "{reason}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.close().await;
}
