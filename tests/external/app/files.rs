//! What applications see of a replicated directory, through the kernel.

use std::{
    fs::{self, File},
    io::{ErrorKind, Write as _},
    mem::MaybeUninit,
    os::unix::net::UnixListener,
    path::Path,
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use rq_tests::{Mount, Node, app, cluster::Cluster, wait_until};
use rustix::{fs::RawDir, process::Signal};

use super::recorder::Recorder;
use crate::{
    clients::tool,
    mount::{assert_fails, connect, hosts, number, rqctl, shell, text_of},
};

pub(super) const IDLE: [&str; 4] = ["--lease=8s", "--", "sleep", "1000"];

/// Runs a shell script in a directory, and returns its output.
#[track_caller]
pub(super) fn sh(directory: &Path, script: &str) -> String {
    let mut sh = Command::new("sh");
    sh.args(["-ec", script]).current_dir(directory).env("GIT_CONFIG_GLOBAL", "/dev/null");
    text_of(&sh.output().unwrap()).unwrap_or_else(|output| panic!("{script}\n{output}"))
}

/// Creates a directory with these flags, and mounts it for all users.
pub(super) fn start(flags: &[&str]) -> (Node, Mount) {
    let node = Node::start();
    app::create(&hosts(&node), "files", flags);
    let mut host = app::host(&hosts(&node), "files", &[&["--allow-other"], &IDLE[..]].concat());
    host.launch().wait_for("Mounted");
    (node, host)
}

/// Starts a new epoch, which has no cached contents.
pub(super) fn remount(host: &mut Mount) {
    host.stop();
    host.launch().wait_for("Mounted");
}

/// Exports the directory of [`start`].
pub(super) fn export(node: &Node, to: &Path) {
    rqctl(&hosts(node), &["app", "export", "files", "--to", to.to_str().unwrap()]).unwrap();
}

pub(super) fn every_kind_of_file_reaches_the_successor() {
    let (_node, mut host) = start(&[]);
    let directory = host.path("mnt");
    sh(
        &directory,
        r#"umask 022; mkdir -p a/b many; chown 7:8 a; chmod 2750 a; mkdir a/inherits; mkfifo fifo
        cp /bin/true program; ./program; ln program a/hard; ln -s ../program a/soft
        head -c 3000000 /dev/urandom > large; truncate -s 2500001 large; truncate -s 4M large; echo end >> large
        touch -d '1960-01-01 00:00:00.5' "$(printf 'old\377\n.')" "$(printf %255s x)"
        if touch "$(printf %256s x)" || mknod device c 1 3 || rmdir a || flock program flock -n program true; then exit 1; fi
        seq 150 | split -l 1 - many/a-name-that-makes-the-listing-longer-than-a-page; mv many a/b
        exec 3> deleted 4< deleted; rm deleted; echo kept >&3; test "$(cat <&4)" = kept"#,
    );
    let list = "find . -printf '%p %y %m %U:%G %n %s %T@ %l\n' -type f -exec cksum {} + | sort";
    let before = sh(&directory, list);
    assert!(before.contains("./a/inherits d 2755 0:8 2 "), "{before}");
    let _socket = UnixListener::bind(directory.join("socket")).unwrap();
    fs::remove_file(directory.join("socket")).unwrap();
    remount(&mut host);
    assert_eq!(sh(&directory, list), before);
    assert!(sh(&directory, "findmnt --output OPTIONS .").contains("nosuid,nodev"));
    assert_eq!(sh(&directory, "rm -r ./*; ls -A"), "");
}

pub(super) fn local_files_last_until_another_host_runs() {
    let (node, mut host) = start(&["--local=*.log", "--local=data/cache"]);
    let directory = host.path("mnt");
    sh(
        &directory,
        "mkdir -p data/cache/x; echo 1 > data/cache/x/y; echo 2 > data/a.log; echo 3 > b.log; mv b.log moved",
    );
    shell(&directory.join("data/cache/db"), "PRAGMA journal_mode = WAL; CREATE TABLE t (x)")
        .unwrap();
    remount(&mut host);
    assert_eq!(
        sh(&directory, "cat data/cache/x/y data/a.log; sqlite3 data/cache/db .tables"),
        "1\n2\nt"
    );
    // A restore within one epoch must not keep a cache of later data.
    let backup = node.get("/db/backup").body;
    sh(&directory, "echo 4 > later; echo 4 > later.log");
    host.stop();
    assert_eq!(node.post("/db/load", backup).status, 200);
    host.launch().wait_for("Mounted");
    assert_eq!(sh(&directory, "find * -type f; echo 5 > c.log"), "moved");
    host.stop();
    let mut other = app::host(&hosts(&node), "files", &IDLE);
    for host in [&mut other, &mut host] {
        host.launch().wait_for("Mounted");
        assert_eq!(sh(&host.path("mnt"), "find * | sort; cat moved"), "data\ndata/cache\nmoved\n3");
        host.stop();
    }
}

pub(super) fn a_full_directory_can_delete_rows_and_files() {
    let (node, host) = start(&["--size=1MiB"]);
    let directory = host.path("mnt");
    let df = |column| sh(&directory, &format!("df -k --output={column} . | tail -n 1"));
    assert_eq!(df("size"), "1024");
    for mode in ["DELETE", "WAL"] {
        let database = connect(&host.database());
        database
            .execute_batch(&format!("PRAGMA journal_mode = {mode}; CREATE TABLE t (x)"))
            .unwrap();
        let insert = || database.execute_batch("INSERT INTO t VALUES (randomblob(20000))");
        let rows = (0..60).take_while(|_| insert().is_ok()).count();
        assert!((40..53).contains(&rows), "{mode}: {rows}");
        assert_fails(insert(), "disk is full");
        let error = fs::write(directory.join("file"), vec![1; 200_000]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
        database.execute_batch("PRAGMA secure_delete = ON; DELETE FROM t WHERE rowid > 2").unwrap();
        database.execute_batch("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
        insert().unwrap();
        assert_eq!(
            shell(&host.database(), "PRAGMA integrity_check; SELECT count(*) FROM t").unwrap(),
            "ok\n3"
        );
        drop(database);
        sh(&directory, "rm ./*");
        wait_until("the space is free", || df("avail") == "1020");
    }
    rqctl(&hosts(&node), &["app", "resize", "files", "2MiB"]).unwrap();
    wait_until("the host knows the new limit", || df("size") == "2048");
    fs::write(directory.join("file"), vec![1; 1_500_000]).unwrap();
}

pub(super) fn without_a_quorum_commits_wait_and_stay_invisible() {
    let (mut node, host) = start(&[]);
    for mode in ["WAL", "DELETE", "TRUNCATE", "PERSIST"] {
        let path = host.path("mnt").join(mode);
        let (writer, reader) = (connect(&path), connect(&path));
        let setup =
            format!("PRAGMA journal_mode = {mode}; PRAGMA synchronous = OFF; CREATE TABLE t (x)");
        writer.execute_batch(&setup).unwrap();
        let count = "SELECT count(*) FROM t";
        assert_eq!(number(&reader, count), 0);
        node.process().signal(Signal::STOP);
        // Neither an unsynced write waits, nor a child that closes the inherited descriptor.
        let mut log = File::create(path.with_extension("log")).unwrap();
        log.write_all(b"line").unwrap();
        tool(&mut Command::new("true")).unwrap();
        let close = thread::spawn(|| drop(log));
        let commit = thread::spawn(move || writer.execute_batch("INSERT INTO t VALUES (1)"));
        let read =
            thread::spawn(move || wait_until("the row is visible", || number(&reader, count) == 1));
        thread::sleep(Duration::from_millis(400));
        let finished = [close.is_finished(), commit.is_finished(), read.is_finished()];
        node.process().signal(Signal::CONT);
        assert_eq!(finished, [false; 3], "{mode}");
        commit.join().unwrap().unwrap();
        read.join().and(close.join()).unwrap();
    }
}

pub(super) fn unsynced_and_mapped_writes_arrive() {
    let mut recorder = Recorder::start();
    let script = "import mmap, os, time; file = os.open('mnt/file', os.O_RDWR | os.O_CREAT); os.write(file, b'written ......'); \
                  mapping = mmap.mmap(file, 0); mapping[8:] = b'mapped'; time.sleep(1000)";
    let mut python = Command::new("python3");
    python.args(["-c", script]).current_dir(recorder.host.path("."));
    let _writer = rq_tests::Process::start_command(python);
    let mut stored = None;
    wait_until("both writes are stored", || {
        recorder.for_each_prefix(|_, files| stored = fs::read_to_string(files.join("file")).ok());
        stored.as_deref() == Some("written mapped")
    });
    recorder.host.wait_for("shared mapping");
}

pub(super) fn a_listing_returns_each_lasting_name_once() {
    let (_node, host) = start(&[]);
    let directory = host.path("mnt");
    // These names need several requests.
    let names: Vec<_> = (0..130).map(|number| directory.join(format!("{number:0250}"))).collect();
    names.iter().for_each(|path| fs::write(path, "").unwrap());
    let mut listed = Vec::new();
    for entry in fs::read_dir(&directory).unwrap().take(2 * names.len()) {
        let path = entry.unwrap().path();
        for replaced in [&path, &names[listed.len() % names.len()]] {
            fs::write(directory.join("new"), "converted").unwrap();
            fs::rename(directory.join("new"), replaced).unwrap();
        }
        fs::hard_link(&path, directory.join(format!("copy-{}", listed.len()))).unwrap();
        listed.push(path);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), names.len() + listed.len());
    }
    listed.sort();
    assert!(listed == names, "{} names", listed.len());

    // If the kernel cached listings, this one would end early: its position is gone, and the rest fills exactly a page.
    sh(&directory, "mkdir page; cd page; seq 127 | xargs touch");
    let (page, mut buffer) = (directory.join("page"), [MaybeUninit::uninit(); 40]);
    let mut listing = RawDir::new(File::open(&page).unwrap(), &mut buffer);
    let mut next = || Some(listing.next()?.unwrap().file_name().to_str().unwrap().to_owned());
    let [_, _, first] = [next(), next(), next()];
    fs::remove_file(page.join(first.unwrap())).unwrap();
    assert_eq!(fs::read_dir(&page).unwrap().count(), 126);
    assert_eq!(std::iter::from_fn(next).count(), 126);
}

/// Old kernels write mapped pages back after the exit. Here, a process outside the application delays them instead.
pub(super) fn a_clean_stop_waits_for_mapped_pages() {
    let (node, mut host) = start(&[]);
    let script = "import mmap, os, sys; file = os.open('mnt/file', os.O_RDWR | os.O_CREAT); os.write(file, b'....'); \
                  mapping = mmap.mmap(file, 0); os.close(file); os.mkdir('mapped'); sys.stdin.read(); mapping[:] = b'late'";
    let mut python = Command::new("python3");
    python.args(["-c", script]).current_dir(host.path(".")).stdin(Stdio::piped());
    let mut writer = python.spawn().unwrap();
    wait_until("the file is mapped", || host.path("mapped").exists());
    host.process().signal(Signal::TERM);
    host.wait_for("still open for writing");
    assert!(writer.wait().unwrap().success());
    host.wait();
    export(&node, &host.path("export"));
    assert_eq!(fs::read_to_string(host.path("export/file")).unwrap(), "late");
}

pub(super) fn a_leader_failover_is_a_pause() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    app::create(&cluster.http_addrs(), "files", &[]);
    let mut host =
        app::host(&cluster.http_addrs(), "files", &["--lease=20s", "--", "sleep", "1000"]);
    host.launch().wait_for("Mounted");
    sh(&host.path("mnt"), "echo uncached > file");
    remount(&mut host);
    let database = connect(&host.database());
    database.execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t (x)").unwrap();
    let leader = cluster.wait_leader();
    cluster.pause(leader);
    let path = host.path("mnt/file");
    let read = thread::spawn(|| fs::read_to_string(path).unwrap());
    database.execute_batch("INSERT INTO t VALUES (1)").unwrap();
    assert_eq!(read.join().unwrap(), "uncached\n");
    cluster.resume(leader);
    cluster.wait_all_ready();
    cluster.kill(cluster.wait_leader());
    database.execute_batch("INSERT INTO t VALUES (2)").unwrap();
    assert_eq!(number(&database, "SELECT sum(x) FROM t"), 3);
}
