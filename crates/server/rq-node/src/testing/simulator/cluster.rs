//! A cluster in one process, whose nodes a test starts and stops by name.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sql::Rights;
use tempfile::TempDir;

use crate::{
    Environment, Error, Formation, Level, Node, Options, Request, Route,
    testing::simulator::{
        node::{TEST_TIMEOUT, Written, options, simulated, wait_ready, write},
        switchboard::Switchboard,
        world::{Disks, World},
    },
};

/// A node and its data directory.
pub(crate) struct Member {
    pub(crate) node: Node,
    pub(crate) directory: TempDir,
    pub(crate) name: String,
}

/// A cluster whose nodes share an in-process network.
pub(crate) struct Cluster {
    pub(crate) board: Switchboard,
    pub(crate) members: Vec<Member>,
    /// Each simulated node needs a seed of its own, also after a restart.
    pub(crate) last_seed: AtomicU64,
}

/// Prints the nodes' logs if `RQ_LOG=1` is set.
pub(crate) fn tell() {
    if std::env::var_os("RQ_LOG").is_some() {
        // Another test may have installed the logger already.
        drop(tracing_subscriber::fmt().with_max_level(tracing::Level::INFO).try_init());
    }
}

pub(crate) fn address(name: &str) -> String {
    format!("{name}:4002")
}

pub(crate) fn route() -> Route {
    Route { credentials: None, forward: true, timeout: Duration::from_secs(5), retries: 0 }
}

pub(crate) fn join(addresses: &[&str]) -> Formation {
    Formation::Join {
        addresses: addresses.iter().map(|name| address(name)).collect(),
        attempts: 50,
        interval: Duration::from_millis(100),
        credentials: None,
    }
}

impl Cluster {
    pub(crate) fn new() -> Self {
        tell();
        Self { board: Switchboard::default(), members: Vec::new(), last_seed: AtomicU64::new(0) }
    }

    pub(crate) fn node_options(directory: &TempDir, name: &str) -> Options {
        Options {
            node_id: Some(name.to_owned()),
            raft_addr: address(name),
            api_url: format!("http://{name}:4001"),
            ..options(directory.path())
        }
    }

    /// The environment of a node on this cluster's network.
    pub(crate) fn environment(&self, name: &str) -> Environment {
        let base = super::threads::environment(self.last_seed.fetch_add(1, Ordering::Relaxed) + 1);
        Environment { network: self.board.line(&address(name)), ..base }
    }

    pub(crate) async fn start(&mut self, name: &str, formation: &Formation) {
        self.start_on(name, formation, self.environment(name)).await;
    }

    pub(crate) async fn start_on(
        &mut self,
        name: &str,
        formation: &Formation,
        environment: Environment,
    ) {
        self.start_with(name, formation, environment, |_| {}).await;
    }

    pub(crate) async fn start_with(
        &mut self,
        name: &str,
        formation: &Formation,
        environment: Environment,
        change: impl FnOnce(&mut Options),
    ) {
        let directory = TempDir::new().unwrap();
        let mut options = Self::node_options(&directory, name);
        options.log.segment_bytes = 64 << 10;
        change(&mut options);
        let node = Node::open(options, environment).await.unwrap();
        node.form(formation).await.unwrap();
        self.members.push(Member { node, directory, name: name.to_owned() });
    }

    /// Opens a node with custom options. The caller then makes it form or join a cluster.
    pub(crate) async fn open_with(
        &mut self,
        name: &str,
        adjust: impl FnOnce(&mut Options),
    ) -> Node {
        let directory = TempDir::new().unwrap();
        let mut options = Self::node_options(&directory, name);
        adjust(&mut options);
        let node = Node::open(options, self.environment(name)).await.unwrap();
        self.members.push(Member { node: node.clone(), directory, name: name.to_owned() });
        node
    }

    pub(crate) async fn of_three() -> Self {
        let mut cluster = Self::new();
        cluster.start("a", &Formation::Alone).await;
        cluster.start("b", &join(&["a"])).await;
        cluster.start("c", &join(&["b"])).await;
        for member in &cluster.members {
            wait_ready(&member.node).await;
        }
        cluster
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.members.iter().map(|member| address(&member.name)).collect()
    }

    pub(crate) async fn leader(&self) -> &Member {
        let led = async {
            loop {
                if let Some(leader) = self.members.iter().find(|member| member.node.is_leader()) {
                    return leader;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, led).await.expect("somebody leads")
    }

    pub(crate) async fn close(self) {
        for member in self.members {
            member.node.shutdown().await;
        }
    }
}

/// Opens a node in simulated time, with other options.
pub(crate) async fn simulated_node(
    board: &Switchboard,
    directory: &TempDir,
    name: &str,
    adjust: impl FnOnce(&mut Options),
) -> Node {
    let mut options = Cluster::node_options(directory, name);
    adjust(&mut options);
    let seed = name.bytes().map(u64::from).sum();
    let environment = Environment { network: board.line(&address(name)), ..simulated(seed) };
    Node::open(options, environment).await.unwrap()
}

pub(crate) async fn count(node: &Node, level: Level) -> Result<i64, Error> {
    let read = Request {
        statements: vec![rq_sql::Statement::new("SELECT count(*) FROM t")],
        level,
        linearizable_timeout: Duration::from_secs(10),
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let (collected, _) =
        node.query(read, crate::serving::read::gather::ValueCollector::default(), &route()).await?;
    assert_eq!(collected.error, None);
    match collected.values.as_slice() {
        [rq_sql::Value::Integer(count)] => Ok(*count),
        other => panic!("{other:?}"),
    }
}

pub(crate) async fn insert(node: &Node, n: i64) -> Result<Written, Error> {
    node.execute(write(&[&format!("INSERT INTO t VALUES ({n})")]), &route()).await
}

/// Three nodes, the first on disks that can be filled.
pub(crate) async fn with_a_small_disk() -> (Cluster, Arc<World>) {
    let mut cluster = Cluster::new();
    let disks = Disks::new();
    let environment = Environment {
        execution: rq_storage::Execution::Threads,
        network: cluster.board.line(&address("a")),
        ..disks.environment(1)
    };
    cluster.start_on("a", &Formation::Alone, environment).await;
    cluster.start("b", &join(&["a"])).await;
    cluster.start("c", &join(&["a"])).await;
    for member in &cluster.members {
        wait_ready(&member.node).await;
    }
    (cluster, Arc::clone(&disks.world))
}
