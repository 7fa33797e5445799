//! Loads that run concurrently with backups, writes and joins, and loads whose sender disappears.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_transport::{Call, CallError, Handler, Network};

use crate::{
    CopyForm, Environment, Formation, Level, LoadProgress, Node, Replacement,
    base::{
        call_kind::SERVICE,
        command::step::{Part, ReplacementStep},
    },
    replication::rpc::message::{Envelope, LoadStep, RpcRequest},
    state_machine::apply::unlogged::UnloggedMarker,
    testing::{
        scenarios::cluster::disks::until,
        simulator::{
            cluster::{Cluster, address, count, insert, join, route},
            node::{TEST_TIMEOUT, wait_ready, write},
            threads::use_threads,
        },
    },
};

/// Makes the database three chunks long.
pub(super) const PAD: &str = "CREATE TABLE pad AS SELECT zeroblob(5000000)";

/// A cluster of one node, with an empty table.
async fn single() -> (Cluster, Node) {
    let mut cluster = Cluster::new();
    cluster.start("a", &Formation::Alone).await;
    let node = cluster.members[0].node.clone();
    wait_ready(&node).await;
    node.execute(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)", PAD]), &route()).await.unwrap();
    (cluster, node)
}

pub(super) async fn copy(node: &Node) -> Replacement {
    let copy = node.copy_database(CopyForm::Rollback, false, TEST_TIMEOUT).await.unwrap();
    Replacement::Database(copy.into_file())
}

pub(super) async fn load(node: &Node, replacement: Replacement) -> u64 {
    node.replace_database(replacement, &route(), &LoadProgress::default()).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_backup_during_the_swap_is_whole() {
    use_threads();
    let (cluster, node) = single().await;
    let files = [copy(&node).await, copy(&node).await, copy(&node).await];
    let loader = node.clone();
    let loads = tokio::spawn(async move {
        for file in files {
            load(&loader, file).await;
        }
    });
    while !loads.is_finished() {
        let backup = node.copy_database(CopyForm::Rollback, true, TEST_TIMEOUT).await.unwrap();
        rq_sqlite::check_file(backup.path()).unwrap();
    }
    loads.await.unwrap();
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_load_whose_sender_has_died_is_aborted_at_its_deadline() {
    let directory = tempfile::tempdir().unwrap();
    let node = crate::testing::simulator::cluster::simulated_node(
        &Cluster::new().board,
        &directory,
        "a",
        |_| {},
    )
    .await;
    node.form(&Formation::Alone).await.unwrap();
    wait_ready(&node).await;
    let step = async |part| {
        node.inner().serving.loads.step_here(ReplacementStep::new(7, part), None).await
    };
    let files = || fs::read_dir(directory.path().join("incoming")).unwrap().count();
    step(Part::Begin).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    step(Part::Bytes { offset: 0, bytes: vec![1, 2].into() }).await.unwrap();
    tokio::time::sleep(Duration::from_secs(175)).await;
    assert_eq!(files(), 1);
    until("its file is gone", || files() == 0).await;
    let late = step(Part::Commit { length: 2, sum: Some(0) }).await.unwrap_err();
    assert!(late.to_string().contains("was given up"), "{late}");
    node.execute(write(&["CREATE TABLE t (n)"]), &route()).await.unwrap();
    insert(&node, 1).await.unwrap();
    assert_eq!(count(&node, Level::Linearizable).await, Ok(1));
    node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_long_script_loads_during_steady_writes_and_none_is_lost() {
    let cluster = Cluster::filled(&["a", "b"]).await;
    let (leader, follower) = (&cluster.member("a").node, cluster.member("b").node.clone());
    let script = script(&follower, "INSERT INTO t VALUES (-1)");
    let mut rows = count(leader, Level::Linearizable).await.unwrap();
    let loading = tokio::spawn(async move { load(&follower, script).await });
    while !loading.is_finished() {
        insert(leader, rows).await.unwrap();
        rows += 1;
    }
    loading.await.unwrap();
    assert_eq!(count(leader, Level::Linearizable).await, Ok(rows + 1));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_joins_a_single_node_gets_its_unlogged_load() {
    for restarts in [false, true] {
        let (mut cluster, mut node) = single().await;
        let file = copy(&node).await;
        let before = insert(&node, 1).await.unwrap().index;
        let index = load(&node, file).await;
        assert_eq!(index, before + 2, "a beginning and an end");
        if restarts {
            drop(node);
            let stopped = cluster.stop("a").await;
            node = cluster.start_again(stopped).await;
            wait_ready(&node).await;
        }
        cluster.start("b", &join(&["a"])).await;
        cluster.wait_equal(&["a", "b"]).await;
        assert!(node.status().raft.first_log_index > index);
        assert_eq!(count(&cluster.member("b").node, Level::None).await, Ok(0));
        until("the note is gone", || !has_note(&node)).await;
        cluster.close().await;
    }
}

fn has_note(node: &Node) -> bool {
    node.inner().state.engine.incoming_loads.unlogged.get().is_some()
}

/// Three nodes, and a file with one row fewer than their database. Also returns its row count.
async fn three() -> (Cluster, Replacement, i64) {
    let cluster = Cluster::filled(&["a", "b", "c"]).await;
    let node = &cluster.member("a").node;
    // More chunks than can be in flight at once.
    node.execute(write(&["CREATE TABLE pad AS SELECT zeroblob(20000000)"]), &route())
        .await
        .unwrap();
    let (rows, file) = (count(node, Level::Linearizable).await.unwrap(), copy(node).await);
    insert(node, -1).await.unwrap();
    cluster.wait_equal(&["a", "b", "c"]).await;
    (cluster, file, rows)
}

#[tokio::test(start_paused = true)]
async fn a_new_member_gets_a_snapshot_whichever_holder_is_the_leader() {
    let (mut cluster, file, rows) = three().await;
    let [a, b, c] = ["a", "b", "c"].map(|name| cluster.member(name).node.clone());
    load(&b, file).await;
    until("all have a note", || [&a, &b, &c].into_iter().all(has_note)).await;
    a.inner().control.leadership.step_down_here(Some("c")).await.unwrap();
    cluster.start("d", &join(&["a", "b", "c"])).await;
    cluster.wait_equal(&["a", "b", "c", "d"]).await;
    assert_eq!(count(&cluster.member("d").node, Level::None).await, Ok(rows));
    until("the notes are gone", || ![&a, &b, &c].into_iter().any(has_note)).await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_load_falls_back_to_the_log_when_a_holder_stops_and_another_node_joins() {
    let (mut cluster, file, rows) = three().await;
    let a = cluster.member("a").node.clone();
    let progress = LoadProgress::default();
    let route = route();
    let mut loading = Box::pin(a.replace_database(file, &route, &progress));
    // The load stalls after its first chunk, because its future is not polled.
    while progress.bytes().is_none_or(|(sent, _)| sent == 0) {
        assert!(futures_util::FutureExt::now_or_never(&mut loading).is_none());
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let stopped = cluster.stop("c").await;
    cluster.start("d", &join(&["a"])).await;
    loading.await.unwrap();
    cluster.start_again(stopped).await;
    cluster.wait_equal(&["a", "b", "c", "d"]).await;
    for name in ["c", "d"] {
        assert_eq!(count(&cluster.member(name).node, Level::None).await, Ok(rows), "{name}");
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_joins_during_a_load_receives_its_chunks() {
    let (mut cluster, node) = single().await;
    let file = copy(&node).await;
    insert(&node, 1).await.unwrap();
    let mut loading = Box::pin(load(&node, file));
    // The load stalls at its beginning, because its future is not polled.
    while node.inner().state.engine.incoming_loads.needed_from().is_none() {
        assert!(futures_util::FutureExt::now_or_never(&mut loading).is_none());
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    cluster.start("b", &join(&["a"])).await;
    loading.await;
    cluster.wait_equal(&["a", "b"]).await;
    assert_eq!(count(&cluster.member("b").node, Level::None).await, Ok(0));
    cluster.close().await;
}

/// A node that recorded a load without knowing of a member must not wait for that member forever.
#[tokio::test(start_paused = true)]
async fn a_note_never_costs_the_quorum() {
    let mut cluster = Cluster::filled(&["a", "b"]).await;
    let a = cluster.member("a").node.clone();
    let step = async |part| {
        a.inner().serving.loads.step_here(ReplacementStep::new(7, part), None).await.unwrap()
    };
    let note = UnloggedMarker {
        begun: step(Part::Begin).await,
        holders: vec![a.inner().base.identity.raft_id],
    };
    let refused = a
        .inner()
        .serving
        .loads
        .take_direct(ReplacementStep::new(7, Part::Begin), note)
        .await
        .unwrap_err();
    assert!(refused.to_string().contains("a member has joined") && has_note(&a), "{refused}");
    insert(&a, -1).await.unwrap();
    // A new node gets neither log entries nor voting rights while the load is in progress.
    cluster.start("c", &join(&["a"])).await;
    let c = cluster.member("c").node.clone();
    insert(&a, -2).await.unwrap();
    assert_eq!((c.status().raft.applied_index, c.status().raft.voter), (0, false));
    step(Part::Abort).await;
    until("it votes", || c.status().raft.voter).await;
    cluster.wait_equal(&["a", "b", "c"]).await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_member_does_not_wait_long_for_a_load_whose_sender_has_died() {
    let (board, directories) =
        (Cluster::new().board, [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let a =
        crate::testing::simulator::cluster::simulated_node(&board, &directories[0], "a", |_| {})
            .await;
    a.form(&Formation::Alone).await.unwrap();
    wait_ready(&a).await;
    let begun = a
        .inner()
        .serving
        .loads
        .step_here(ReplacementStep::new(7, Part::Begin), None)
        .await
        .unwrap();
    let note = UnloggedMarker { begun, holders: vec![a.inner().base.identity.raft_id] };
    a.inner().serving.loads.take_direct(ReplacementStep::new(7, Part::Begin), note).await.unwrap();
    let b =
        crate::testing::simulator::cluster::simulated_node(&board, &directories[1], "b", |_| {})
            .await;
    b.form(&join(&["a"])).await.unwrap();
    tokio::time::sleep(Duration::from_secs(25)).await;
    assert_eq!(b.status().raft.applied_index, 0);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(a.inner().state.engine.incoming_loads.needed_from(), None);
    until("it votes", || b.status().raft.voter).await;
    b.shutdown().await;
    a.shutdown().await;
}

/// What happens to the first request to commit a load. In every case the sender gets no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mishap {
    /// The leader commits the load, and the response is lost.
    ResponseLost,
    /// The request never arrives.
    RequestLost,
    /// The request never arrives, and the leader aborts the load.
    Aborted,
}

#[derive(Debug)]
struct Unlucky {
    line: Arc<dyn Network>,
    mishap: Mishap,
    has_happened: AtomicBool,
}

impl Network for Unlucky {
    fn call(&self, mut call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let service = call.request.strip_prefix(&[SERVICE]).map(Bytes::copy_from_slice);
        let Some(Ok(mut request)) = service.map(Envelope::decode) else {
            return self.line.call(call);
        };
        let RpcRequest::Load(LoadStep { step, unless_changed, .. }) = &mut request.operation else {
            return self.line.call(call);
        };
        let decoded = ReplacementStep::try_from(step.clone()).unwrap();
        if !matches!(decoded.part, Part::Commit { .. })
            || self.has_happened.swap(true, Ordering::Relaxed)
        {
            return self.line.call(call);
        }
        if self.mishap == Mishap::Aborted {
            (*step, *unless_changed) =
                (ReplacementStep::new(decoded.load, Part::Abort).into(), None);
            call.request = request.encode();
        }
        let done = (self.mishap != Mishap::RequestLost).then(|| self.line.call(call));
        Box::pin(async move {
            if let Some(done) = done {
                done.await?;
            }
            Err(CallError::NoResponse("the line broke".to_owned()))
        })
    }

    fn resolve(&self, address: &str) -> BoxFuture<'static, Result<(), String>> {
        self.line.resolve(address)
    }

    fn listen(&self, handler: Option<Arc<dyn Handler>>) {
        self.line.listen(handler);
    }
}

pub(super) fn script(node: &Node, sql: &str) -> Replacement {
    let script = node.scratch_file();
    fs::write(script.path(), sql).unwrap();
    Replacement::Script(script, None, None)
}

#[tokio::test(start_paused = true)]
async fn a_load_whose_last_response_is_lost_commits_once_or_fails() {
    use_threads();
    for mishap in [Mishap::ResponseLost, Mishap::RequestLost, Mishap::Aborted] {
        let (mut cluster, leader) = single().await;
        let line = cluster.board.line(&address("b"));
        let network = Arc::new(Unlucky { line, mishap, has_happened: false.into() });
        let environment = Environment { network: Arc::clone(&network) as _, ..Environment::real() };
        // As a read replica it never becomes the leader, so the last step crosses the network.
        cluster.start_with("b", &join(&["a"]), environment, |options| options.replica = true).await;
        let sender = cluster.member("b").node.clone();
        wait_ready(&sender).await;
        let script = script(&sender, "INSERT INTO t VALUES (NULL)");
        let loaded = sender.replace_database(script, &route(), &LoadProgress::default()).await;
        assert!(network.has_happened.load(Ordering::Relaxed), "{loaded:?}");
        let rows = count(&leader, Level::Linearizable).await.unwrap();
        match loaded {
            Ok(_) => assert_eq!((rows, mishap == Mishap::Aborted), (1, false), "{mishap:?}"),
            Err(error) => {
                assert_eq!((rows, mishap), (0, Mishap::Aborted), "{error}");
                assert!(error.to_string().contains("was given up"), "{error}");
            }
        }
        cluster.close().await;
    }
}
