//! The unmodified `litestream` program restores from an rq archive, and rq restores from Litestream's.

use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_archive::{Archive, Catalog};
use rq_tests::{Node, Process, binaries};
use rusqlite::Connection;
use tempfile::TempDir;

use crate::{Suite, clients::tool, desk::Desk};

const WRITES: [&str; 5] = [
    "CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (randomblob(60000))",
    "INSERT INTO t VALUES (hex(zeroblob(30000))), (1), (2)",
    "DELETE FROM t WHERE length(a) > 100",
    "VACUUM",
    "UPDATE t SET a = random()",
];

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || tool(Command::new("litestream").arg("version"));
    vec![
        Suite { name: "litestream::restores_from_our_archive", need, run: ours },
        Suite { name: "litestream::has_an_archive_that_we_restore", need, run: theirs },
        Suite { name: "litestream::lays_out_a_directory_as_we_do", need, run: directories },
    ]
}

fn ours() {
    let folder = TempDir::new().unwrap();
    let url = format!("file://{}/archive", folder.path().display());
    let mut node =
        Node::builder().flags(["-archive", &url, "-archive-levels", "300ms,1s,2s"]).start();
    for (number, sql) in WRITES.repeat(5).iter().enumerate() {
        assert_eq!(node.post("/db/execute?archived=1m", format!("[{sql:?}]")).status, 200);
        if number == 7 {
            node.kill();
            node.restart();
        }
    }
    node.kill();
    let mut catalog = list(&url);
    let points = catalog.points(&catalog.txids()).unwrap();
    assert!(points.len() >= 25);
    for point in &points {
        both_restore(&url, point.txid, ["-txid", &format!("{:016x}", point.txid)], &[]);
    }
    // Litestream restores the last point before the given time.
    both_restore(&url, points[11].txid, ["-timestamp", &points[12].time.to_string()], &[]);
}

fn theirs() {
    let folder = TempDir::new().unwrap();
    let (here, config) = (folder.path().display(), folder.path().join("litestream.yml"));
    let url = format!("file://{here}/archive");
    let program = Connection::open(folder.path().join("app.db")).unwrap();
    program.execute_batch(&format!("PRAGMA journal_mode = WAL; {}", WRITES[0])).unwrap();
    let database = format!(
        "{{path: '{here}/app.db', monitor-interval: 50ms, replica: {{url: '{url}', sync-interval: 50ms}}}}"
    );
    fs::write(
        &config,
        format!("levels: [{{interval: 1s}}, {{interval: 2s}}]\ndbs: [{database}]\n"),
    )
    .unwrap();
    fs::create_dir(folder.path().join("archive")).unwrap();
    let replicating = Process::start(
        Path::new("litestream"),
        &["replicate", "-config", config.to_str().unwrap()],
    );
    let (began, mut writes) = (Instant::now(), WRITES.iter().cycle());
    while !list(&url).files.iter().any(|file| file.level == 2 && file.max > 10) {
        // A snapshot that Litestream takes during writes may hold later transactions than its name says.
        if list(&url).files.iter().any(|file| file.level == 9) {
            program.execute_batch(writes.next().unwrap()).unwrap();
        }
        thread::sleep(Duration::from_millis(100));
        assert!(
            began.elapsed() < Duration::from_secs(120),
            "{:?} {:?}",
            replicating.stdout(),
            replicating.stderr()
        );
    }
    let follower =
        Node::builder().flags(["-follow-archive", &url, "-archive-interval", "50ms"]).start();
    program.execute_batch("INSERT INTO t VALUES ('last')").unwrap();
    while follower.value("SELECT count(*) FROM t WHERE a = 'last'") == 0 {
        assert!(began.elapsed() < Duration::from_secs(240), "{}", follower.log());
        thread::sleep(Duration::from_millis(50));
    }
    drop(replicating);
    for txid in list(&url).txids().into_iter().rev().step_by(3) {
        both_restore(&url, txid, ["-txid", &format!("{txid:016x}")], &[]);
    }
    let past = Node::builder().flags(["-follow-archive", &url, "-archive-at", "latest"]).start();
    assert_eq!(past.value("SELECT count(*) FROM t WHERE a = 'last'"), 1);
}

fn directories() {
    let desk = Desk::new();
    desk.ok("mkdir -p data/sub; for name in a sub/b; do
        sqlite3 data/$name.db \"PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT '$name' AS v\"; done");
    let database = format!(
        "{{dir: '{}', pattern: '*.db', recursive: true, replica: {{path: '{}'}}}}",
        desk.name("data"),
        desk.name("theirs")
    );
    fs::write(desk.path("litestream.yml"), format!("dbs: [{database}]\n")).unwrap();
    let replicating = Process::start(
        Path::new("litestream"),
        &["replicate", "-config", &desk.name("litestream.yml")],
    );
    rq_tests::wait_until("both replicas", || {
        desk.run("ls theirs/a.db/ltx/0/*.ltx theirs/sub/b.db/ltx/0/*.ltx").0 == 0
    });
    drop(replicating);
    desk.expect("rm -r data; rqctl restore run theirs --to data/", 0, "restored 2 databases");
    desk.ok(
        "sqlite3 data/sub/b.db \"UPDATE t SET v = v || '!'\"; rqctl archive watch data ours --once",
    );
    desk.expect("rqctl archive watch data theirs --once", 11, "rqctl archive release");
    desk.ok("rqctl archive release theirs --yes; rqctl archive watch data theirs --once");
    for prefix in ["ours", "theirs"] {
        let restore = format!("litestream restore -o {prefix}.db file://$PWD/{prefix}/sub/b.db");
        desk.expect(&format!("{restore}; sqlite3 {prefix}.db 'SELECT v FROM t'"), 0, "sub/b!");
    }
}

fn list(url: &str) -> Catalog {
    Archive::open(url).unwrap().catalog().unwrap()
}

/// Has both programs restore a point, and compares the files byte by byte.
pub(crate) fn both_restore(
    url: &str,
    txid: u64,
    their_words: [&str; 2],
    variables: &[(&str, &str)],
) {
    let folder = TempDir::new().unwrap();
    let (mut ours, mut theirs) = (Command::new(binaries::rqctl()), Command::new("litestream"));
    let plain = url.split('?').next().unwrap();
    ours.args(["restore", "run", plain, "--at", &format!("tx{txid}"), "--to", "ours"]);
    theirs.args(["restore", "-o", "theirs"]).args(their_words).arg(url);
    let [ours, theirs] = [(ours, "ours"), (theirs, "theirs")].map(|(mut command, file)| {
        // Ignore the developer's cloud settings.
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        let output = command.current_dir(&folder).envs(variables.iter().copied()).output().unwrap();
        assert!(output.status.success(), "{command:?}: {output:?}");
        fs::read(folder.path().join(file)).unwrap()
    });
    assert!(ours == theirs, "tx{txid}");
}
