//! Backups, loads and restores of a whole database, compared with standard programs on the same file.

use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Node, Request,
    cluster::{Cluster, ClusterBuilder, Forming},
};
use serde_json::{Value, json};

use super::{
    Bench,
    programs::{curl, discard, run},
    samples::median,
    table::Table,
};
use crate::{failure::Failure, output};

/// How long a step may take.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// The duration of each step in each round, with the peak memory if a node performed the step.
#[derive(Default)]
struct Steps(Vec<(&'static str, Vec<f64>, u64)>);

impl Steps {
    /// Times a step, which returns its peak memory. Earlier writes are flushed to disk first.
    fn time(
        &mut self,
        name: &'static str,
        step: impl FnOnce() -> Result<u64, Failure>,
    ) -> Result<(), Failure> {
        rustix::fs::sync();
        let began = Instant::now();
        let (memory, seconds) = (step()?, began.elapsed().as_secs_f64());
        output::note(&format!("{name}: {seconds:.2} s"));
        match self.0.iter_mut().find(|step| step.0 == name) {
            Some((_, times, most)) => {
                times.push(seconds);
                *most = memory.max(*most);
            }
            None => self.0.push((name, vec![seconds], memory)),
        }
        Ok(())
    }
}

/// Measures with a database of the given size.
pub(super) fn measure(bench: &mut Bench, megabytes: u64) -> Result<(), Failure> {
    output::note(&format!("making a database of {megabytes} MB"));
    let source = filled(bench, megabytes);
    let rows = source.value("SELECT count(*) FROM t");
    let [file, dump, round] =
        ["source.db", "dump.sql", "round"].map(|name| bench.directory.join(name));
    run(curl(source.http_addr(), "/db/backup").arg("--output").arg(&file))?;
    run(curl(source.http_addr(), "/db/backup?fmt=sql").arg("--output").arg(&dump))?;
    drop(source);
    let mut steps = Steps::default();
    for _ in 0..bench.scale.rounds {
        drop(fs::remove_dir_all(&round));
        fs::create_dir(&round).map_err(Failure::system("making a directory"))?;
        measure_file(bench, &mut steps, &file, &rows)?;
    }
    let text = File::open(&dump).map_err(Failure::system("reading the dump"))?;
    let plain = || run(Command::new("sqlite3").arg(round.join("plain.db")).stdin(text)).map(|_| 0);
    if steps.time("sqlite3 runs the dump", plain).is_err() {
        bench.warnings.push("sqlite3 is not installed".to_owned());
    }
    let node = bench.node("text");
    steps.time("/db/load of the dump, one node", || upload(&node, "/db/load", &dump))?;

    let mut table = Table::new(&["step", "seconds", "× cp", "memory"]);
    let copied = median(steps.0[0].1.clone());
    for (name, times, memory) in steps.0 {
        let memory = if memory == 0 { String::new() } else { format!("{} MB", memory >> 20) };
        let seconds = median(times);
        table.push(vec![
            name.to_owned(),
            format!("{seconds:.2}"),
            format!("{:.1}", seconds / copied),
            memory,
        ]);
    }
    output::line(&table.render());
    Ok(())
}

fn measure_file(
    bench: &Bench,
    steps: &mut Steps,
    file: &Path,
    rows: &Value,
) -> Result<(), Failure> {
    let [copied, restore] =
        ["round/copy.db", "round/restore.json"].map(|name| bench.directory.join(name));
    steps.time("cp and fsync", || {
        copy(file, &copied).map(|()| 0).map_err(Failure::system("copying"))
    })?;
    let mut node = bench.node("round/one");
    steps.time("/boot, one node", || upload(&node, "/boot", file))?;
    // Restart, so that the previous step does not count towards the backup's peak memory.
    node.restart();
    steps.time("/db/backup", || {
        discard(node.http_addr(), "/db/backup").map(|()| node.peak_resident_bytes())
    })?;
    steps.time("transfer to two more nodes", || {
        let others = ["round/two", "round/three"].map(|name| {
            let builder =
                Node::builder().program(&bench.programs.rqd).flags(["-join", node.raft_addr()]);
            builder.directory(&bench.directory.join(name)).spawn()
        });
        wait_for_rows(&[&others[0], &others[1], &node], rows)
    })?;
    drop(node);

    let cluster = three(bench, "round/data").start();
    steps.time("/db/load, until three nodes have it", || {
        upload(cluster.node(cluster.wait_leader()), "/db/load", file)?;
        wait_for_rows(&[0, 1, 2].map(|member| cluster.node(member)), rows)
    })?;
    // The second load replaces a large database. It is not timed, because the reader competes for the CPUs.
    let wait = longest_read(cluster.node(cluster.wait_leader()), file)?;
    output::line(&format!("the longest read during a load: {} ms", wait.as_millis()));
    drop(cluster);

    let sub = json!({ "dir": bench.directory, "name": "source.db" });
    fs::write(&restore, json!({ "type": "file", "timeout": "1h", "sub": sub }).to_string())
        .map_err(Failure::system("writing a file"))?;
    let mut again = three(bench, "round/again")
        .flags([format!("-auto-restore={}", restore.display())])
        .prepare();
    steps.time("all is gone, until three new nodes answer", || {
        (0..3).for_each(|member| again.launch(member));
        wait_for_rows(&[0, 1, 2].map(|member| again.node(member)), rows)
    })
}

/// Sends a file, and returns the peak of the node's memory.
fn upload(node: &Node, target: &str, file: &Path) -> Result<u64, Failure> {
    let response =
        run(curl(node.http_addr(), target).args(["-X", "POST", "--upload-file"]).arg(file))?;
    let response = String::from_utf8_lossy(&response);
    if response.contains("error") {
        Err(Failure::program(target, response))
    } else {
        Ok(node.peak_resident_bytes())
    }
}

/// Loads a file, and returns the longest wait of a client that reads a hundred times a second meanwhile.
fn longest_read(node: &Node, file: &Path) -> Result<Duration, Failure> {
    thread::scope(|scope| {
        let (load, mut longest) = (scope.spawn(|| upload(node, "/db/load", file)), Duration::ZERO);
        while !load.is_finished() {
            let began = Instant::now();
            let response = node.get("/db/query?level=none&q=SELECT%20max(id)%20FROM%20t").text();
            longest = longest.max(began.elapsed());
            if !response.contains("values") {
                return Err(Failure::program("a read during a load", response));
            }
            thread::sleep(Duration::from_millis(10));
        }
        load.join().expect("loading does not panic").map(|_| longest)
    })
}

/// A builder for three nodes whose data directories have this name.
pub(super) fn three(bench: &Bench, name: &str) -> ClusterBuilder {
    Cluster::builder(3)
        .forming(Forming::Expect)
        .program(bench.programs.rqd.clone())
        .directories(super::cluster::directories(bench, name, 3))
}

/// Waits until each node has the last row, and returns the highest peak of their memory.
pub(super) fn wait_for_rows(nodes: &[&Node], rows: &Value) -> Result<u64, Failure> {
    let count = Request::get("/db/query?level=none&q=SELECT%20max(id)%20FROM%20t");
    let began = Instant::now();
    for node in nodes {
        loop {
            // A starting node refuses connections or returns a plain-text error.
            let response = node.try_connect().and_then(|mut connection| connection.request(&count));
            let response =
                response.ok().and_then(|response| serde_json::from_slice(&response.body).ok());
            let found: Value = response.unwrap_or_default();
            if found["results"][0]["values"][0][0] == *rows {
                break;
            }
            if began.elapsed() > TIMEOUT {
                return Err(Failure::program(node.http_addr(), node.log()));
            }
            thread::sleep(Duration::from_millis(20));
        }
    }
    Ok(nodes.iter().map(|node| node.peak_resident_bytes()).max().unwrap_or_default())
}

/// Starts a node whose database has short rows, mostly unique text, and an index.
pub(super) fn filled(bench: &Bench, megabytes: u64) -> Node {
    let node = bench.node("source");
    node.execute(
        r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, note TEXT, amount REAL)"]"#,
    );
    // Each row takes about 200 bytes, including its index entry.
    let fill = r#"["INSERT INTO t(name, note, amount) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) SELECT hex(randomblob(10)), hex(randomblob(60)), random() / 1e9 FROM n"]"#;
    for _ in 0..megabytes {
        node.execute(fill);
    }
    node.execute(r#"["CREATE INDEX by_name ON t(name)"]"#);
    node
}

pub(super) fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    let mut to = File::create(to)?;
    std::io::copy(&mut File::open(from)?, &mut to)?;
    to.flush()?;
    to.sync_all()
}
