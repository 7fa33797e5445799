//! No wait on a mount outlasts its purpose.

use std::{
    env,
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Mount, Node, Random, signal_process};
use rustix::process::Signal;

use super::{
    connect, hosts,
    libraries::{Application, Progress, Version},
    number,
};

const CREATE: &str = r#"["CREATE TABLE t (x)"]"#;
const INSERT: &str = "INSERT INTO t VALUES (1)";
const COUNT: &str = "SELECT count(*) FROM t";

fn insert(node: &Node) {
    node.execute(&format!("[{INSERT:?}]"));
}

pub(super) fn a_waiting_checkpoint_stops_no_reader() {
    let node = Node::start();
    node.execute(CREATE);
    let mount = Mount::start(&hosts(&node), &[]);
    let reader = connect(&mount.database());
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    insert(&node);
    let mut checkpointer = Application::start(Version::System, &mount.database());
    checkpointer.send("PRAGMA wal_checkpoint(TRUNCATE)");
    for count in 2..6 {
        assert!(matches!(checkpointer.progress(Duration::from_millis(50)), Progress::Waiting));
        insert(&node);
        assert_eq!(number(&connect(&mount.database()), COUNT), count);
    }
    drop(reader);
    assert_eq!(checkpointer.value(), "0", "the checkpoint is not busy");
    assert_eq!(mount.path("mnt/app.db-wal").metadata().unwrap().len(), 0);
}

/// A commit waits for the agent in a write, for which the kernel has locked the WAL's inode.
pub(super) fn a_waiting_commit_does_not_block_the_agents_checkpoint() {
    let node = Node::start();
    node.execute(CREATE);
    let mount = Mount::start(&hosts(&node), &[]);
    let agent = mount.agent();
    let [mut writer, mut checkpointer] =
        [(); 2].map(|()| Application::start(Version::System, &mount.database()));
    checkpointer.run(COUNT);
    writer.run(&format!("{INSERT}; BEGIN IMMEDIATE; {INSERT}"));
    signal_process(agent, Signal::STOP);
    for (application, sql) in
        [(&mut checkpointer, "PRAGMA wal_checkpoint"), (&mut writer, "COMMIT")]
    {
        application.send(sql);
        thread::sleep(Duration::from_millis(200));
    }
    signal_process(agent, Signal::CONT);
    writer.value();
    checkpointer.value();
    assert_eq!(node.value(COUNT), 2);
}

/// Two writing and four reading threads beside an HTTP writer. `RQ_TEST_SECONDS` makes this a measurement for an idle
/// machine, with a busy timeout of 5 s and a limit of 1 s for each read.
pub(super) fn threads_of_one_process_never_block_the_agent() {
    let seconds = env::var("RQ_TEST_SECONDS").ok().map(|it| it.parse().unwrap());
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let node = Node::start();
    node.execute(CREATE);
    let mount = Mount::start(&hosts(&node), &[]);
    let end = Instant::now() + Duration::from_secs(seconds.unwrap_or(4));
    let work = |role, mut random: Random| {
        let connection = connect(&mount.database());
        if seconds.is_some() {
            connection.busy_timeout(Duration::from_secs(5)).unwrap();
        }
        let (mut count, mut slowest) = (0_u64, Duration::ZERO);
        while Instant::now() < end {
            let start = Instant::now();
            match role {
                "read" => assert!(number(&connection, "SELECT ifnull(max(rowid), 0) FROM t") >= 0),
                "write" => connection.execute_batch(INSERT).unwrap(),
                _ => insert(&node),
            }
            count += 1;
            slowest = slowest.max(start.elapsed());
            thread::sleep(Duration::from_micros(random.below(10_000)));
        }
        (role, count, slowest)
    };
    let results = thread::scope(|scope| {
        let threads =
            ["HTTP write", "write", "write", "read", "read", "read", "read"].map(|role| {
                let random = Random::new(random.number());
                scope.spawn(move || work(role, random))
            });
        threads.map(|thread| thread.join().unwrap())
    });
    let [remote, local, reads] = ["HTTP write", "write", "read"].map(|role| {
        let own = results.iter().filter(|it| it.0 == role);
        let count: u64 = own.clone().map(|it| it.1).sum();
        let slowest = own.map(|it| it.2).max().unwrap();
        println!("slowest {role} of {count}: {slowest:.1?}");
        (count, slowest)
    });
    assert_eq!(node.value(COUNT), remote.0 + local.0);
    assert!(!mount.log().contains("locking protocol"));
    assert!(seconds.is_none() || reads.1 <= Duration::from_secs(1), "a read took {:?}", reads.1);
}

/// A node that mounts reach only through a proxy, which delays everything by a millisecond. Raising the returned counter
/// freezes the connections that exist, as when a node behind a load balancer loses power.
fn behind_proxy() -> (Node, Mount, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let node = Node::builder().flags(["-http-adv-addr", &address]).start();
    node.execute(CREATE);
    let target = node.http_addr().to_owned();
    let counter = Arc::new(AtomicUsize::new(0));
    let freezes = Arc::clone(&counter);
    let forward = move |mut from: TcpStream, mut to: TcpStream| {
        let start = freezes.load(SeqCst);
        let mut buffer = vec![0; 1 << 16];
        drop(to.set_nodelay(true));
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            thread::sleep(Duration::from_millis(1));
            if freezes.load(SeqCst) == start {
                drop(to.write_all(&buffer[..length]));
            }
        }
        drop(to.shutdown(Shutdown::Write));
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&target) else { return };
            let reverse = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (from, to) in [(client, server), reverse] {
                let forward = forward.clone();
                thread::spawn(move || forward(from, to));
            }
        }
    });
    (node, Mount::start(&[address], &[]), counter)
}

pub(super) fn a_writer_whose_busy_handler_sleeps_gets_its_turn() {
    let (node, mount, _) = behind_proxy();
    let mut connection = connect(&mount.database());
    // SQLite's own handler sleeps this long once it has waited for a third of a second.
    let handler = |attempts| {
        thread::sleep(Duration::from_millis(100));
        attempts < 20
    };
    connection.busy_handler(Some(handler)).unwrap();
    let writer = thread::spawn(move || {
        for _ in 0..8 {
            thread::sleep(Duration::from_millis(50));
            connection.execute_batch(&format!("BEGIN IMMEDIATE; {INSERT}; COMMIT")).unwrap();
        }
    });
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                while !writer.is_finished() {
                    insert(&node);
                }
            });
        }
    });
    writer.join().unwrap();
}

pub(super) fn a_frozen_node_behind_a_load_balancer_is_a_pause() {
    let (node, mount, freezes) = behind_proxy();
    let connection = connect(&mount.database());
    insert(&node);
    freezes.fetch_add(1, SeqCst);
    insert(&node);
    assert_eq!(number(&connection, COUNT), 2);
    connection.execute_batch(&format!("BEGIN IMMEDIATE; {INSERT}")).unwrap();
    freezes.fetch_add(1, SeqCst);
    connection.execute_batch("COMMIT").unwrap();
    assert_eq!(node.value(COUNT), 3);
}
