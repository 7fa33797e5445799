//! Requests from other nodes: authorization, timeouts, and the validity of responses.

use bytes::Bytes;
use prost::Message as _;
use rq_sql::{ErrorKind, Outcome};
use rq_transport::Lane;

use crate::{
    EffectKnown,
    base::call_kind::{RAFT, SERVICE},
    replication::rpc::{
        message::{Envelope, RpcRequest, RpcResponse},
        statements::EncodedRequest,
    },
    serving::read::gather::ValueCollector,
    testing::scenarios::cluster::*,
};

/// An address at which no node listens.
const NOWHERE: &str = "nowhere:4002";

impl Cluster {
    async fn of_three_and_a_replica() -> Self {
        let mut cluster = Self::of_three().await;
        let directory = TempDir::new().unwrap();
        let options = Options { replica: true, ..Self::node_options(&directory, "r") };
        let node = Node::open(options, cluster.environment("r")).await.unwrap();
        node.form(&join(&["a"])).await.unwrap();
        wait_ready(&node).await;
        cluster.members.push(Member { node, directory, name: "r".to_owned() });
        cluster
    }

    /// Sends bytes to a node as an internode call, and waits for the response without a timeout.
    async fn given(&self, to: &Member, request: Bytes) -> Bytes {
        let handler = self.board.handler(&address(&to.name)).expect("the node has a handler");
        let reply = handler.handle(Lane::Service, request);
        tokio::time::timeout(TEST_TIMEOUT, reply).await.expect("the node responds in time")
    }

    async fn asked(
        &self,
        to: &Member,
        operation: RpcRequest,
        time_left: Option<Duration>,
    ) -> RpcResponse {
        let cluster = to.node.inner().base.identity.id();
        let request = Envelope {
            origin: None,
            is_admitted: false,
            cluster,
            credentials: None,
            time_left,
            operation,
        };
        RpcResponse::decode(self.given(to, request.encode()).await).unwrap()
    }
}

async fn fresh(node: &Node, freshness: Duration) -> Result<(), Error> {
    let read = Request {
        statements: vec![rq_sql::Statement::new("SELECT 1")],
        level: Level::None,
        freshness: Some(freshness),
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    node.query(read, ValueCollector::default(), &route()).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_lost_its_quorum_is_no_contact_for_a_replica_that_still_hears_it() {
    let cluster = Cluster::of_three_and_a_replica().await;
    let leader = cluster.leader().await;
    let replica = &cluster.members[3].node;
    assert_eq!(fresh(replica, Duration::from_secs(1)).await, Ok(()));
    assert!(replica.leader().is_some() && replica.is_ready());
    let voters = cluster.members[..3].iter();
    for follower in voters.filter(|member| member.name != leader.name) {
        cluster.board.isolate(&address(&follower.name), &cluster.addresses(), true);
    }
    let lost = async {
        while fresh(replica, Duration::from_secs(1)).await.is_ok()
            || replica.leader().is_some()
            || replica.is_ready()
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, lost).await.expect("the leader counts as gone");
    assert_eq!(fresh(replica, Duration::from_secs(1)).await, Err(Error::StaleRead));
    assert_eq!(insert(replica, 1).await.err(), Some(Error::LeaderNotFound));
    for member in &cluster.members {
        cluster.board.isolate(&address(&member.name), &cluster.addresses(), false);
    }
    // Waiting tasks are woken when contact with the leader resumes.
    let found = async {
        while fresh(replica, Duration::from_secs(1)).await.is_err() || !replica.is_ready() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, found).await.expect("the leader is found again");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_forwarded_request_respects_its_clients_timeout() {
    use_threads();
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    leader.node.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    let soon = Some(Duration::from_millis(100));
    let endless = Request {
        statements: vec![rq_sql::Statement::new(
            "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c",
        )],
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let reply = cluster.asked(leader, RpcRequest::from(EncodedRequest::new(&endless)), soon).await;
    assert_eq!(reply, Error::DeadlineExceeded.into());
    match cluster
        .asked(
            leader,
            RpcRequest::from(EncodedRequest::new(&crate::testing::simulator::node::mixed(endless))),
            soon,
        )
        .await
    {
        RpcResponse::Results(results) => {
            let (results, ..) = results.into_parts().unwrap();
            let [crate::TimedOutcome { outcome: Outcome::Error(error), .. }] = &results[..] else {
                panic!("{results:?}")
            };
            assert_eq!(error.kind, ErrorKind::Timeout);
        }
        // Either limit may be hit first.
        RpcResponse::Failed(error) => {
            assert_eq!(Error::from(error).outcome(), EffectKnown::Unknown);
        }
        other => panic!("{other:?}"),
    }
    cluster.board.isolate(&address(&leader.name), &cluster.addresses(), true);
    let statements = vec![rq_sql::Statement::new("INSERT INTO t VALUES (1)")];
    let insert = Request::execute(statements, Rights::Unrestricted);
    let RpcResponse::Failed(error) =
        cluster.asked(leader, RpcRequest::from(EncodedRequest::new(&insert)), soon).await
    else {
        panic!("without a majority nothing is acknowledged")
    };
    let error = Error::from(error);
    assert_eq!(error.outcome(), EffectKnown::Unknown, "it was proposed: {error}");
    assert!(error.to_string().contains("client's timeout has expired"), "{error}");
    cluster.close().await;
}

#[derive(Clone, PartialEq, prost::Message)]
struct Stranger {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(bytes = "vec", tag = "4")]
    append: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    execute: Vec<u8>,
}

/// The error in a response, if it reports one.
fn failure(response: &RpcResponse) -> Option<Error> {
    if let RpcResponse::Failed(error) = response { Some(error.clone().into()) } else { None }
}

fn tagged(kind: u8, message: &Stranger) -> Bytes {
    let mut bytes = vec![kind];
    message.encode_raw(&mut bytes);
    bytes.into()
}

#[tokio::test(start_paused = true)]
async fn an_unauthorized_request_is_rejected_before_it_is_decoded() {
    let mut cluster = Cluster::new();
    cluster.start("a", &Formation::Alone).await;
    let node = &cluster.members[0];
    wait_ready(&node.node).await;
    let id = node.node.inner().base.identity.id().expect("it is a cluster");
    let execute = |cluster: &str| {
        let cluster = cluster.to_owned();
        tagged(SERVICE, &Stranger { cluster, append: vec![], execute: b"\xff\xff".to_vec() })
    };
    let refused = RpcResponse::decode(cluster.given(node, execute("another")).await).unwrap();
    assert!(matches!(failure(&refused), Some(Error::Membership(_))), "{refused:?}");
    let malformed = RpcResponse::decode(cluster.given(node, execute(&id)).await).unwrap();
    assert!(matches!(failure(&malformed), Some(Error::Request(..))), "{malformed:?}");
    let append = Stranger { cluster: id, append: b"\xff\xff".to_vec(), execute: vec![] };
    let refused = cluster.given(node, tagged(RAFT, &append)).await;
    let text = String::from_utf8_lossy(&refused);
    assert!(text.contains("the request is for Raft ID"), "{text}");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn internode_requests_are_counted_by_kind() {
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    let follower = cluster.members.iter().find(|member| !member.node.is_leader()).unwrap();
    let counted = |key: &'static str| leader.node.counters()["cluster"][key];
    let keys = ["num_execute_req", "num_query_req", "num_read_index_req", "num_get_node_api_req"];
    let before = keys.map(counted);
    let create = write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"]);
    follower.node.execute(create, &route()).await.unwrap();
    insert(&follower.node, 1).await.unwrap();
    count(&follower.node, Level::Weak).await.unwrap();
    count(&follower.node, Level::Linearizable).await.unwrap();
    let client = &follower.node.inner().replication.client;
    client.metadata(&address(&leader.name), TEST_TIMEOUT).await.unwrap();
    let after = keys.map(counted);
    let more: Vec<i64> = after.iter().zip(before).map(|(after, before)| after - before).collect();
    // A member also requests the leader's addresses itself during formation.
    assert!(more[..3] == [2, 1, 1] && more[3] >= 1, "{more:?}");
    assert_eq!(counted("num_join_req"), if leader.name == "a" { 2 } else { 0 });
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_error_names_the_address_once() {
    let mut cluster = Cluster::new();
    cluster.start("a", &Formation::Alone).await;
    let client = &cluster.members[0].node.inner().replication.client;
    let failed = client.metadata(NOWHERE, TEST_TIMEOUT).await.unwrap_err();
    assert_eq!(failed, Error::Unreachable(format!("{NOWHERE}: connection refused").into()));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_reports_its_status_under_its_own_id_and_within_its_cluster() {
    let cluster = Cluster::of_three().await;
    let (caller, target) = (&cluster.members[0], &cluster.members[1]);
    let member = caller.node.members().into_iter().find(|it| it.id == target.name).unwrap();
    assert_eq!(caller.node.member_status(&member, None, TEST_TIMEOUT).await, Err(Error::NotOpen));

    target.node.share_status(|| Some(Bytes::from_static(b"{}")));
    let status = caller.node.member_status(&member, None, TEST_TIMEOUT).await;
    assert_eq!(status, Ok(Bytes::from_static(b"{}")));

    let former = crate::Member { id: "former".to_owned(), ..member };
    let error = caller.node.member_status(&former, None, TEST_TIMEOUT).await.unwrap_err();
    assert_eq!(error.to_string(), format!("node {} has taken over its address", target.name));

    let operation = RpcRequest::Status(target.name.clone());
    let request = Envelope {
        origin: None,
        is_admitted: false,
        cluster: None,
        credentials: None,
        time_left: None,
        operation,
    };
    let response = RpcResponse::decode(cluster.given(target, request.encode()).await).unwrap();
    assert!(matches!(response, RpcResponse::Failed(_)));
    cluster.close().await;
}
