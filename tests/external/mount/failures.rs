//! What an application sees when a node, the agent or another application fails.

use std::{
    io::{Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, OnceLock, mpsc},
    thread,
    time::Duration,
};

use rq_tests::{Mount, Node, cluster::Cluster, signal_process, wait_until};
use rustix::process::Signal;

use super::{READ_LEASE, assert_fails, connect, hosts, number, rqctl};

const COUNT: &str = "SELECT count(*) FROM t";
const INSERT: &str = "INSERT INTO t VALUES (1)";

fn node_with_table(flags: &[&str]) -> Node {
    let node = Node::builder().flags(flags.iter().copied()).start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    node
}

pub(super) fn a_failover_is_a_pause() {
    let mut cluster = Cluster::start(3);
    // The mount learns the other addresses from its node.
    let mount = Mount::start(&hosts(cluster.node(cluster.wait_leader())), &[]);
    let connection = connect(&mount.database());
    connection.busy_timeout(Duration::ZERO).unwrap();
    connection.execute_batch("CREATE TABLE t (x); BEGIN; INSERT INTO t VALUES (1)").unwrap();
    let leader = cluster.wait_leader();
    cluster.kill(leader);
    connection.execute_batch("COMMIT").unwrap();
    cluster.launch_again(leader);
    cluster.wait_all_ready();

    // Now the mount does not hold the write lock, and its node hangs.
    let leader = cluster.wait_leader();
    cluster.node(leader).execute(&format!("[{INSERT:?}]"));
    cluster.pause(leader);
    connection.execute_batch(INSERT).unwrap();
    assert_eq!(number(&connection, COUNT), 3);
    cluster.resume(leader);
}

pub(super) fn an_agent_restart_fails_only_the_open_transaction() {
    let node = node_with_table(&[]);
    let mount = Mount::start(&hosts(&node), &[]);
    let [writer, reader] = [(); 2].map(|()| connect(&mount.database()));
    writer.execute_batch(&format!("{INSERT}; BEGIN; {INSERT}")).unwrap();
    signal_process(mount.agent(), Signal::KILL);
    mount.wait_for("was restarted");
    // The lease of the first agent ends.
    thread::sleep(Duration::from_millis(1200));
    assert_eq!(number(&reader, COUNT), 1);
    assert_fails(writer.execute_batch("COMMIT"), "disk I/O error");
    signal_process(mount.agent(), Signal::KILL);
    node.execute(&format!("[{INSERT:?}]"));
    assert_eq!(number(&reader, COUNT), 2);
    writer.execute_batch(INSERT).unwrap();
    assert_eq!(node.value(COUNT), 3);
}

/// The second connection of a process makes no system call to begin a read.
pub(super) fn a_shared_read_lock_does_not_outlast_the_lease() {
    let node = node_with_table(&[]);
    let mount = Mount::start(&hosts(&node), &[]);
    let [first, mut second] = [(); 2].map(|()| connect(&mount.database()));
    for (count, signal) in [(0, Signal::CONT), (1, Signal::KILL)] {
        wait_until("the WAL is checkpointed", || {
            number(&first, "PRAGMA wal_checkpoint(FULL)") == 0
        });
        first.execute_batch("BEGIN").unwrap();
        assert_eq!((number(&first, COUNT), number(&second, COUNT)), (count, count));
        let agent = mount.agent();
        signal_process(agent, Signal::STOP);
        node.execute(&format!("[{INSERT:?}]"));
        // Time for the file server's timer on a busy machine.
        thread::sleep(Duration::from_millis(500));
        let (sender, result) = mpsc::channel();
        thread::spawn(move || sender.send((number(&second, COUNT), second)).unwrap());
        thread::sleep(Duration::from_millis(300));
        signal_process(agent, signal);
        let seen;
        (seen, second) = result.recv().unwrap();
        assert_eq!((seen, number(&first, COUNT)), (count + 1, count));
        first.execute_batch("COMMIT").unwrap();
    }
}

/// The agent's main thread waits for the cluster when the file server dies.
pub(super) fn a_killed_mount_serves_no_read_although_its_agent_is_busy() {
    let mut node = node_with_table(&[]);
    let mount = Mount::start(&hosts(&node), &[]);
    let [reader, writer] = [(); 2].map(|()| connect(&mount.database()));
    wait_until("the WAL is checkpointed", || number(&reader, "PRAGMA wal_checkpoint(FULL)") == 0);
    reader.execute_batch("BEGIN").unwrap();
    assert_eq!(number(&reader, COUNT), 0);
    writer.execute_batch("BEGIN IMMEDIATE; INSERT INTO t VALUES (1)").unwrap();
    node.process().signal(Signal::STOP);
    let committing = thread::spawn(move || (writer.execute_batch("COMMIT"), writer));
    // The commit should reach the agent, and the lease should still be valid.
    thread::sleep(READ_LEASE / 10);
    mount.process().signal(Signal::KILL);
    let (commit, _writer) = committing.join().unwrap();
    assert!(commit.is_err());
    // This fails to release the read lock, so the next read needs no system call.
    reader.execute_batch("COMMIT").unwrap();
    thread::sleep(2 * READ_LEASE);
    reader.busy_timeout(Duration::ZERO).unwrap();
    assert_fails(reader.query_row(COUNT, [], |row| row.get::<_, i64>(0)), "lock");
    node.process().signal(Signal::CONT);
}

pub(super) fn without_a_cluster_only_stale_reads_continue() {
    let mut node = node_with_table(&[]);
    let mounts = [&[][..], &["--stale-reads"]].map(|flags| Mount::start(&hosts(&node), flags));
    let [fresh, stale] = mounts.each_ref().map(|mount| connect(&mount.database()));
    stale.execute_batch(INSERT).unwrap();
    node.kill();
    mounts[0].wait_for("no contact with a leader that has a quorum");
    assert_fails(fresh.execute_batch(COUNT), "locking protocol");
    assert_eq!(number(&stale, COUNT), 1);
    stale.busy_timeout(Duration::ZERO).unwrap();
    assert_fails(stale.execute_batch(INSERT), "database is locked");
    mounts[1].wait_for("a write could not begin");
    node.restart();
    fresh.execute_batch(INSERT).unwrap();
    wait_until("the stale mount catches up", || number(&stale, COUNT) == 2);
}

pub(super) fn a_stalled_writer_loses_the_lock() {
    let node = node_with_table(&["-limit-lock-hold=1s"]);
    let mount = Mount::start(&hosts(&node), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("BEGIN; INSERT INTO t VALUES (100)").unwrap();
    node.execute(&format!("[{INSERT:?}]"));
    let status = rqctl(&hosts(&node), &["status"]).unwrap_or_else(|text| text);
    assert!(status.contains("delays every write"), "{status}");
    // The error depends on whether SQLite needs a new read lock to commit.
    connection.execute_batch("COMMIT").unwrap_err();
    mount.wait_for("lost the write lock");
    assert_eq!(number(&connection, "SELECT sum(x) FROM t"), 1);
}

pub(super) fn a_commit_at_the_limit_causes_no_election() {
    // Unoptimized nodes need several times as long to encode and check the entry.
    let cluster = Cluster::builder(3).flags(["-limit-mount-commit=64MiB"]).start();
    let mount = Mount::start(&cluster.http_addrs(), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("CREATE TABLE t (x)").unwrap();
    let term = || cluster.status(cluster.wait_leader()).unwrap().term;
    // A stall of the machine can cause an election too, but not three times in a row.
    assert!((0..3).any(|_| {
        let before = term();
        connection.execute_batch("INSERT INTO t VALUES (randomblob(66800000))").unwrap();
        term() == before
    }));
    assert_fails(
        connection.execute_batch("INSERT INTO t VALUES (zeroblob(66900000))"),
        "disk is full",
    );
}

/// Such an entry takes the log past its limit, so that it is purged, and needs a segment of its own.
pub(super) fn a_commit_larger_than_the_log_limit_causes_no_election() {
    let cluster = Cluster::builder(3).flags(["-limit-mount-commit=300MiB"]).start();
    let mount = Mount::start(&cluster.http_addrs(), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("CREATE TABLE t (x)").unwrap();
    let term = || cluster.status(cluster.wait_leader()).unwrap().term;
    let insert = "INSERT INTO t SELECT randomblob(53000000) FROM (VALUES (1), (2), (3), (4), (5))";
    // A stall of the machine can cause an election too, but not twice in a row.
    assert!((0..2).any(|_| {
        let before = term();
        connection.execute_batch(insert).unwrap();
        term() == before
    }));
}

pub(super) fn damaged_pages_stop_no_node() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let mount = Mount::start(&cluster.http_addrs(), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("CREATE TABLE broken (x); CREATE TABLE t (x)").unwrap();
    connection
        .execute_batch("UPDATE sqlite_dbpage SET data = zeroblob(4096) WHERE pgno = 2")
        .unwrap();
    // During an election, the write fails with another error.
    wait_until("a write to the damaged table is skipped", || {
        let write = r#"["INSERT INTO broken VALUES (1)"]"#;
        cluster.node(0).post("/db/execute", write).text().contains("was skipped")
    });
    wait_until("the status reports the damage", || {
        rqctl(&cluster.http_addrs(), &["status"])
            .unwrap_or_else(|text| text)
            .contains("may be damaged")
    });
    cluster.restart_in_turn(Duration::ZERO);
    cluster.node(0).execute(&format!("[{INSERT:?}]"));
    connection.execute_batch(INSERT).unwrap();
    assert_eq!(number(&connection, COUNT), 2);
}

/// Starts a proxy to a node, and returns its address. The first proxy to carry a large response stores its port in
/// `frozen_port`, and forwards nothing from then on.
fn freezing_proxy(node: &Node, frozen_port: Arc<OnceLock<u16>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let target = node.http_addr().to_owned();
    let forward = move |mut from: TcpStream, mut to: TcpStream| {
        let mut buffer = [0; 8192];
        let mut total = 0;
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            total += length;
            if total > 1 << 20 {
                frozen_port.get_or_init(|| address.port());
            }
            if frozen_port.get() != Some(&address.port()) {
                drop(to.write_all(&buffer[..length]));
            }
        }
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(&target).unwrap();
            let reverse = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (from, to) in [(client, server), reverse] {
                let forward = forward.clone();
                thread::spawn(move || forward(from, to));
            }
        }
    });
    address.to_string()
}

pub(super) fn a_stalled_download_moves_to_another_address() {
    // Nothing responds at the advertised address, so the mount stays with the proxies.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let node = node_with_table(&["-http-adv-addr", &silent.local_addr().unwrap().to_string()]);
    let frozen_port = Arc::default();
    let proxies = [(); 2].map(|()| freezing_proxy(&node, Arc::clone(&frozen_port)));
    node.execute(r#"["INSERT INTO t VALUES (randomblob(2 << 20))"]"#);
    let mount = Mount::start(&proxies, &[]);
    assert!(mount.log().contains("stopped sending pages"), "{}", mount.log());
    assert_eq!(number(&connect(&mount.database()), COUNT), 1);
}

pub(super) fn a_stop_hides_no_commit_and_resembles_no_corruption() {
    let node = node_with_table(&[]);
    let mut mount = Mount::new(&hosts(&node), &[]);
    let database = mount.database();
    let stored = || node.value(COUNT).as_u64().unwrap();
    // Without `psow`, SQLite pads the WAL after the commit frame, and so writes after the commit point.
    let uri = format!("file:{}?psow=0", database.display());
    let write_until_failure = || {
        let connection = rusqlite::Connection::open(&uri).unwrap();
        connection.busy_timeout(Duration::from_secs(20)).unwrap();
        (0_u64..u64::MAX)
            .find_map(|count| Some((count, connection.execute_batch(INSERT).err()?)))
            .unwrap()
    };
    for _ in 0..3 {
        mount.launch().wait_for("Mounted");
        let before = stored();
        let idle = connect(&database);
        number(&idle, COUNT);
        let (acknowledged, error) = thread::scope(|scope| {
            let writer = scope.spawn(write_until_failure);
            wait_until("the application writes", || stored() > before + 5 || writer.is_finished());
            assert_eq!(mount.stop(), Some(0));
            writer.join().unwrap()
        });
        println!("after {acknowledged} commits: {error}");
        assert!(stored() == before + acknowledged || mount.log().contains("outcome is unknown"));
        assert_eq!(error.to_string(), "disk I/O error");
        for sql in [COUNT, INSERT] {
            assert_fails(idle.execute_batch(sql), "unable to open database");
        }
        assert_fails(rusqlite::Connection::open(&database), "unable to open database");
    }
}
