//! Hosts that cannot start, lose their cache or their cluster, or run a command that misbehaves.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{Mount, Node, Process, app, signal_process, wait_until};
use rustix::process::Signal;

use super::{IDLE, Kind, LEASE, Site, cut_power, for_both, insert, starts, wait_for_start};
use crate::mount::{assert_fails, connect, hosts, number, shell};

/// The scenarios run at once, because they mostly wait for timeouts.
pub(crate) fn each_ends_with_its_cause_named() {
    thread::scope(|scope| {
        scope.spawn(a_host_whose_takeover_hangs_gives_way);
        scope.spawn(a_host_whose_files_stall_gives_way_without_waiting_for_its_command);
        scope.spawn(a_command_that_a_signal_has_stopped_may_outlast_a_stall);
        scope.spawn(a_deleted_cache_is_replaced);
        scope.spawn(a_read_beside_another_fails_without_the_agent);
        scope.spawn(no_command_starts_on_an_empty_cluster);
        scope.spawn(|| for_both(a_known_cluster_is_awaited));
        for_both(a_misconfigured_command_is_explained);
    });
}

pub(crate) fn a_hung_file_system_ends_in_a_takeover() {
    /// Suspends the threads of a process that wait for FUSE requests, for as long as the script runs.
    const SUSPEND: &str = "
import ctypes, pathlib, signal, sys
SEIZE, INTERRUPT = 0x4206, 0x4207
for task in pathlib.Path('/proc', sys.argv[1], 'task').iterdir():
    if (task / 'comm').read_text().startswith(('rq-files', 'fuser')):
        for request in SEIZE, INTERRUPT:
            assert ctypes.CDLL(None).ptrace(request, int(task.name), None, None) == 0
signal.pause()";
    for_both(|kind| {
        let site = Site::start(kind, false);
        let first = site.host("web1", &[], IDLE);
        wait_for_start(&first, 1);
        assert_eq!(insert(&first), 1);
        let mut second = site.host("web2", &[], IDLE);
        let tracer =
            Process::start("python3".as_ref(), &["-c", SUSPEND, &first.process().id().to_string()]);
        first.wait_for("the file system does not respond");
        wait_for_start(&second, 1);
        assert_eq!(insert(&second), 2);

        drop(tracer);
        second.stop();
        wait_for_start(&first, 2);
        assert_eq!(insert(&first), 3);
    });
}

/// Forwards a connection to the node. While `drops_files` is set, calls other than the renewals of
/// `web2` get no response.
fn forward(mut client: TcpStream, node: &str, drops_files: &AtomicBool) -> io::Result<()> {
    let mut server = TcpStream::connect(node)?;
    let (mut responses, mut to_client) = (server.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut responses, &mut to_client));
    let mut buffer = [0; 4096];
    loop {
        let length = client.read(&mut buffer)?;
        // Only a renewal has the host's name.
        let request = &buffer[..length];
        let passes =
            request.ends_with(b"\r\n\r\n") || String::from_utf8_lossy(request).contains("web2");
        if length == 0 || (drops_files.load(Ordering::Relaxed) && !passes) {
            return Ok(());
        }
        server.write_all(request)?;
    }
}

/// Starts a site, and a proxy that runs [`forward`]. Also returns the address of that proxy.
fn site_with_proxy(drops_files: &'static AtomicBool) -> (Site, [String; 1]) {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxied = [proxy.local_addr().unwrap().to_string()];
    // No host can bypass the proxy through the advertised address.
    let node = Node::builder().flags(["-http-adv-addr=127.0.0.1:1"]).start();
    let site = Site { kind: Kind::Directory, node, files: tempfile::tempdir().unwrap() };
    app::create(&site.nodes(), "shop", &["--size=1MB"]);
    let [address] = site.nodes();
    thread::spawn(move || {
        for client in proxy.incoming().flatten() {
            let address = address.clone();
            thread::spawn(move || forward(client, &address, drops_files));
        }
    });
    (site, proxied)
}

fn a_host_whose_files_stall_gives_way_without_waiting_for_its_command() {
    static DROPS_FILES: AtomicBool = AtomicBool::new(false);
    let (site, proxied) = site_with_proxy(&DROPS_FILES);
    let script = format!("trap '' TERM; {IDLE}");
    let mut active = site.kind.host(&proxied, &[LEASE, "--stop-timeout=1h"], &script).named("web2");
    wait_for_start(active.launch(), 1);
    let standby = site.host("web1", &[], IDLE);

    DROPS_FILES.store(true, Ordering::Relaxed);
    let database = active.database();
    let writer = thread::spawn(move || shell(&database, "CREATE TABLE t (x)"));
    active.wait_for("killing the command");
    wait_for_start(&standby, 1);
    writer.join().unwrap().unwrap_err();
    assert_eq!(insert(&standby), 1);
}

fn a_command_that_a_signal_has_stopped_may_outlast_a_stall() {
    static DROPS_FILES: AtomicBool = AtomicBool::new(false);
    let (site, proxied) = site_with_proxy(&DROPS_FILES);
    let script = format!("trap '' TERM; echo ignoring >&2; {IDLE}");
    let mut host = site.kind.host(&proxied, &[LEASE, "--stop-timeout=1h"], &script).named("web2");
    host.launch().wait_for("ignoring");

    DROPS_FILES.store(true, Ordering::Relaxed);
    let database = host.database();
    let writer = thread::spawn(move || shell(&database, "CREATE TABLE t (x)"));
    host.process().signal(Signal::TERM);
    // A stall counts as a fault of the host after 20 s.
    thread::sleep(Duration::from_secs(25));
    DROPS_FILES.store(false, Ordering::Relaxed);

    writer.join().unwrap().unwrap();
    cut_power(&mut host);
}

fn a_host_whose_takeover_hangs_gives_way() {
    static DROPS_FILES: AtomicBool = AtomicBool::new(true);
    let (site, proxied) = site_with_proxy(&DROPS_FILES);
    let first = site.host("web1", &[], IDLE);
    first.wait_for("Mounted");
    let mut second = site.kind.host(&proxied, &[LEASE], IDLE).named("web2");
    second.launch().wait_for("Standby");
    assert_fails(site.app(&["handover"]), "on web2, the takeover did not finish");
    second.wait_for("file operations are waiting for the cluster");
    wait_for_start(&first, 2);
    site.wait_for("web2 is no standby");
}

fn a_deleted_cache_is_replaced() {
    let site = Site::start(Kind::Directory, false);
    let host = site.host("web1", &[], IDLE);
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 1);
    fs::remove_dir_all(host.path("cache")).unwrap();
    host.wait_for("was deleted");
    wait_for_start(&host, 2);
    connect(&host.database()).execute_batch("PRAGMA journal_mode = WAL").unwrap();
    assert_eq!(insert(&host), 2);
    assert!(host.path("cache/rq-seen-shop").exists());

    // The watchdog aborts the FUSE connection, and the host finds that before it finds the end of its lease.
    host.process().signal(Signal::STOP);
    site.wait_for("became unreachable");
    host.process().signal(Signal::CONT);
    host.wait_for("could not be renewed");
    assert!(!host.log().contains("was unmounted"));
}

fn a_read_beside_another_fails_without_the_agent() {
    const COUNT: &str = "SELECT count(*) FROM t";
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &[]);
    insert(&mount);
    let [first, second] = [(); 2].map(|()| connect(&mount.database()));
    first.execute_batch("BEGIN").unwrap();
    assert_eq!((number(&first, COUNT), number(&second, COUNT)), (1, 1));
    signal_process(mount.agent(), Signal::STOP);
    let reads = thread::spawn(move || {
        wait_until("a read fails", || second.query_row(COUNT, [], |_| Ok(())).is_err());
    });
    wait_until("the read has ended", || reads.is_finished());
    reads.join().unwrap();
    signal_process(mount.agent(), Signal::CONT);
}

fn no_command_starts_on_an_empty_cluster() {
    let [original, empty] = [(); 2].map(|()| Node::start());
    original.execute(r#"["CREATE TABLE users (id)"]"#);
    let mut mount =
        Mount::new(&hosts(&original), &["--", "sqlite3", "mnt/app.db", "SELECT * FROM users"]);
    assert_eq!(mount.launch().wait(), Some(0));
    mount.hosts = hosts(&empty).into();
    for _ in 0..2 {
        assert_eq!(mount.launch().wait(), Some(11));
        mount.wait_for("the command was not started");
    }
    empty.execute(r#"["CREATE TABLE users (id)"]"#);
    assert_eq!(mount.launch().wait(), Some(0));
}

fn a_known_cluster_is_awaited(kind: Kind) {
    let mut site = Site::start(kind, false);
    let mut host = site.host("web1", &[], "echo started >&2; exec sleep 1000");
    host.stop();
    site.node.stop();
    host.launcher.insert(0, "nohup".to_owned());
    host.launch().wait_for("no contact");
    let mut newcomer = kind.host(&site.nodes(), &[LEASE], IDLE);
    assert_ne!(newcomer.launch().wait(), Some(0));
    site.node.restart();
    host.wait_for("started");
    host.signal_host(Signal::HUP);
    thread::sleep(Duration::from_millis(500));
    assert_eq!((starts(&host), host.stop()), (1, Some(143)));
}

fn a_misconfigured_command_is_explained(kind: Kind) {
    let site = Site::start(kind, false);
    let mut daemon = site.host("web1", &[], "setsid sleep 1000 &");
    assert_eq!(daemon.wait(), Some(0));
    daemon.wait_for("stay in the foreground");
    site.wait_for("stay in the foreground");
    let slow = site.host("web1", &["--health-command=false", "--health-grace=1s"], IDLE);
    site.wait_for("raise --health-grace");
    slow.wait_for("raise --health-grace");
}
