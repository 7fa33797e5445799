//! The operations of the benchmark `large`. Each prepares its nodes, and then runs all its rounds.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, Request};
use serde_json::json;

use super::{
    super::{
        Bench,
        data::wait_for_rows,
        pauses::expect_success,
        programs::{curl, run},
    },
    usage::{SMALL_WRITE, Usage, measure},
};
use crate::failure::Failure;

/// The periodic checks read a new database once in the background, which would count against
/// whichever operation is running then. The limit on steps would reject the largest writes.
const FLAGS: [&str; 2] = ["-check-interval=0", "-limit-write-steps=0"];

/// How long the nodes may take to compute the checksums of their pages.
const CHECKS_TIMEOUT: Duration = Duration::from_secs(3600);

/// Runs operations on one database.
pub(super) struct Operations<'a> {
    pub(super) bench: &'a Bench,
    pub(super) rqctl: &'a Path,
    /// The SQLite file that the nodes are booted with.
    pub(super) source: &'a Path,
    /// The directory for all other files. The caller creates it, and removes it after each operation.
    pub(super) directory: PathBuf,
}

impl Operations<'_> {
    /// Transfers leadership among three nodes, until the new leader has archived a write.
    pub(super) fn resume_archive(&self) -> Result<Vec<Usage>, Failure> {
        let archive = format!("-archive=file://{}/archive", self.directory.display());
        let flags = [archive.as_str(), "-archive-proof-interval=0", "-check-interval=2s"];
        let mut nodes = vec![self.booted("1", &flags)?];
        let join = format!("-join={}", nodes[0].raft_addr());
        for id in ["2", "3"] {
            nodes.push(self.spawn(id, &[&flags[..], &[join.as_str()]].concat()));
            let words = ["node", "wait", id, "--for", "voter,caught-up", "--within", "1h"];
            self.rqctl(&nodes[0], &words)?;
        }
        execute(&nodes[0], "&archived=1h", SMALL_WRITE)?;
        wait_for_checksums(&nodes)?;
        self.rounds(|round| {
            let successor = (round + 1) % nodes.len();
            let id = (successor + 1).to_string();
            measure(&self.directory, Some(&nodes[0]), || {
                self.rqctl(&nodes[0], &["leader", "transfer", id.as_str()])?;
                execute(&nodes[successor], "&archived=1h", SMALL_WRITE)
            })
        })
    }

    /// Starts a second node, until that node has the database.
    pub(super) fn join(&self) -> Result<Vec<Usage>, Failure> {
        let leader = self.booted("leader", &FLAGS)?;
        let last_row = leader.value("SELECT max(id) FROM t");
        let join = format!("-join={}", leader.raft_addr());
        let flags = [&FLAGS[..], &[join.as_str(), "-raft-non-voter=true"]].concat();
        self.rounds(|round| {
            let id = format!("joining-{round}");
            let mut joining = None;
            let usage = measure(&self.directory, Some(&leader), || {
                let node: &Node = joining.insert(self.spawn(&id, &flags));
                wait_for_rows(&[node], &last_row).map(drop)
            })?;
            if let Some(node) = joining {
                discard(node)?;
            }
            let removal = Request::new("DELETE", "/remove", json!({ "id": id }).to_string());
            expect_success(&leader, &removal)?;
            Ok(usage)
        })
    }

    /// Boots an empty node, which has no table for small writes.
    pub(super) fn boot(&self) -> Result<Vec<Usage>, Failure> {
        self.rounds(|_| {
            let mut node = self.spawn("empty", &FLAGS);
            node.wait_ready();
            let usage = measure(&self.directory, None, || self.load_source(&node))?;
            discard(node)?;
            Ok(usage)
        })
    }

    /// Rehearses a migration that adds a column to the large table.
    pub(super) fn rehearse(&self) -> Result<Vec<Usage>, Failure> {
        let node = self.booted("node", &FLAGS)?;
        let script = self.directory.join("migration.sql").display().to_string();
        fs::write(&script, "ALTER TABLE t ADD COLUMN added TEXT;")
            .map_err(Failure::system("writing a script"))?;
        let rqd = self.bench.programs.rqd.display().to_string();
        let words = ["rehearse", script.as_str(), "--rqd", rqd.as_str()];
        self.rounds(|_| measure(&self.directory, Some(&node), || self.rqctl(&node, &words)))
    }

    /// Runs a large write on a new node in each round.
    pub(super) fn write(&self, sql: &str) -> Result<Vec<Usage>, Failure> {
        let body = json!([sql]).to_string();
        self.rounds(|_| {
            let node = self.booted("node", &FLAGS)?;
            let usage = measure(&self.directory, Some(&node), || execute(&node, "", &body))?;
            discard(node)?;
            Ok(usage)
        })
    }

    /// The baseline for [`Self::write`]. As on a node, the write ends before its checkpoint.
    pub(super) fn write_in_sqlite(&self, sql: &str) -> Result<Vec<Usage>, Failure> {
        let settings =
            "PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA secure_delete = OFF";
        self.rounds(|_| {
            let place = tempfile::tempdir_in(&self.directory)
                .map_err(Failure::system("making a directory"))?;
            let file = place.path().join("plain.db");
            fs::copy(self.source, &file).map_err(Failure::system("copying the database"))?;
            let mut sqlite = Command::new("sqlite3");
            sqlite.arg(&file).args([".dbconfig no_ckpt_on_close on", settings, sql]);
            measure(&self.directory, None, || run(&mut sqlite).map(drop))
        })
    }

    /// Restores a table of 100 rows from the source.
    pub(super) fn restore_table(&self) -> Result<Vec<Usage>, Failure> {
        let node = self.booted("node", &FLAGS)?;
        let cluster = node.get("/status?key=store.cluster_id").json();
        let confirmation = format!("--confirm={}", cluster.as_str().unwrap_or_default());
        let source = self.source.display().to_string();
        let words = ["restore", "run", source.as_str(), "--table=settings", confirmation.as_str()];
        self.rounds(|_| measure(&self.directory, Some(&node), || self.rqctl(&node, &words)))
    }

    /// Calls `round` with the number of each round, from 0.
    fn rounds(
        &self,
        round: impl FnMut(usize) -> Result<Usage, Failure>,
    ) -> Result<Vec<Usage>, Failure> {
        (0..self.bench.scale.rounds as usize).map(round).collect()
    }

    /// Starts a node with this node ID, and does not wait for it.
    fn spawn(&self, id: &str, flags: &[&str]) -> Node {
        let builder = Node::builder().program(&self.bench.programs.rqd).flags(["-node-id", id]);
        builder.flags(flags.iter().copied()).directory(&self.directory.join(id)).spawn()
    }

    /// Starts a node that has the database.
    fn booted(&self, id: &str, flags: &[&str]) -> Result<Node, Failure> {
        let mut node = self.spawn(id, flags);
        node.wait_ready();
        self.load_source(&node)?;
        Ok(node)
    }

    fn load_source(&self, node: &Node) -> Result<(), Failure> {
        self.rqctl(node, &["boot", &self.source.display().to_string()])
    }

    /// Runs `rqctl` without the user's profiles, and with its files on the measured disk.
    fn rqctl(&self, node: &Node, words: &[&str]) -> Result<(), Failure> {
        let mut command = Command::new(self.rqctl);
        command.args(["--host", node.http_addr(), "--yes"]).args(words);
        command.env_clear().env("PATH", env::var_os("PATH").unwrap_or_default());
        command.env("HOME", &self.directory).env("TMPDIR", &self.directory);
        run(&mut command).map(drop)
    }
}

/// Runs a write that may take long. `parameters` are appended to the query string.
fn execute(node: &Node, parameters: &str, body: &str) -> Result<(), Failure> {
    let target = format!("/db/execute?timeout=1h{parameters}");
    let response = run(curl(node.http_addr(), &target).args(["--data-binary", body]))?;
    let response = String::from_utf8_lossy(&response);
    if response.contains("error") { Err(Failure::program(body, response)) } else { Ok(()) }
}

/// Waits until each node has made a consistency check that began after this call.
fn wait_for_checksums(nodes: &[Node]) -> Result<(), Failure> {
    let checks = |node: &Node| {
        let counters = node.get("/debug/vars").json();
        counters["store"]["num_checks"].as_u64().unwrap_or_default()
    };
    let awaited: Vec<u64> = nodes.iter().map(|node| checks(node) + 2).collect();
    let began = Instant::now();
    for (node, awaited) in nodes.iter().zip(awaited) {
        while checks(node) < awaited {
            if began.elapsed() > CHECKS_TIMEOUT {
                return Err(Failure::program("waiting for a consistency check", node.log()));
            }
            thread::sleep(Duration::from_millis(100));
        }
    }
    Ok(())
}

/// Kills a node, and removes its data directory.
fn discard(node: Node) -> Result<(), Failure> {
    let directory = node.directory().to_owned();
    drop(node);
    fs::remove_dir_all(directory).map_err(Failure::system("removing a data directory"))
}
