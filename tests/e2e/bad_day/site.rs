//! Three nodes with an archive and automatic backups, on which a condition is imposed.
//!
//! The leader is `n1`, the follower that commands reach is `n2`, and `n3` is the member that
//! commands act on, or that is down. `n4` can join.

use std::{
    env, fs,
    path::Path,
    process::Command,
    thread::{self, JoinHandle},
    time::Duration,
};

use rq_tests::{
    Node, Request,
    cluster::{Caller, Cluster},
};
use serde_json::{Value, json};

use super::{application, condition::Condition};
use crate::{desk::Desk, extensions};

const LEADER: usize = 0;
const FOLLOWER: usize = 1;
const THIRD: usize = 2;
const NEW: usize = 3;

/// A function that sleeps, so that a long write needs no CPU time.
const EXTENSION: &str = r#"
#include <unistd.h>
#include "sqlite3ext.h"
SQLITE_EXTENSION_INIT1
static void nap(sqlite3_context *context, int count, sqlite3_value **values){
  usleep(10000);
  sqlite3_result_int(context, 1);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api){
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "nap", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, nap, 0, 0);
}
"#;

/// Runs until it is cancelled.
const LONG_WRITE: &str = "INSERT INTO totals WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT sum(nap(i)) FROM c";

/// The shell functions that rows can use.
const FUNCTIONS: &str = r#"
sql() { rqctl api POST '/db/execute?archived' -d "[\"$1\"]" --jq '.results[0].error // "ok"' | grep -x ok; }
holds() { rqctl api POST '/db/query?level=strong' -d "[\"SELECT $1\"]" --jq '.results[0].values[0][0]' | grep -x 1; }
member() { rqctl node list -o json | jq "any(.id == \"$1\" and ($2))" | grep -x true; }
"#;

pub(super) struct Site {
    cluster: Cluster,
    condition: Condition,
    /// The thread that waits for the response to the long write.
    long_write: Option<JoinHandle<()>>,
    /// Has the programs, the stores and a directory for each cell.
    pub(super) desk: Desk,
}

impl Site {
    /// Starts the nodes. Of the conditions, only `-stay-compatible` applies from the start.
    pub(super) fn start(condition: Condition) -> Self {
        let desk = Desk::new();
        fs::create_dir_all(desk.path("stores/backups")).unwrap();
        fs::create_dir_all(desk.path("stores/archive")).unwrap();
        let place = json!({ "dir": desk.name("stores/backups"), "name": "automatic.sqlite" });
        let backups = json!({ "type": "file", "interval": "10s", "sub": place });
        let mut flags = vec![
            format!("-archive={}", desk.name("stores/archive")),
            format!("-auto-backup={backups}"),
        ];
        if condition == Condition::StayCompatible {
            flags.push(format!("-stay-compatible={}", previous_release(&desk)));
        }
        if condition.hold_time().is_some() {
            extensions::build(&desk.path(""), EXTENSION);
            flags.push(format!("-extensions-path={}", desk.name("twice.so")));
        }
        let mut cluster = Cluster::builder(4).flags(flags).errors_expected().prepare();
        for member in [LEADER, FOLLOWER, THIRD] {
            cluster.launch(member);
            cluster.wait_ready(member);
        }
        let site = Self { cluster, condition, long_write: None, desk };
        site.wait_for_voters();
        site.make_first_node_lead();
        site.node().execute(
            r#"["CREATE TABLE orders (id INTEGER PRIMARY KEY)", "CREATE TABLE totals (x)"]"#,
        );
        site
    }

    /// A node that no command stops or removes.
    pub(super) fn node(&self) -> &Node {
        self.cluster.node(FOLLOWER)
    }

    /// The addresses that the application uses.
    pub(super) fn addresses(&self) -> Vec<String> {
        self.cluster.http_addrs()[..THIRD].to_vec()
    }

    fn wait_for_voters(&self) {
        self.cluster.wait("the nodes do not all vote", || {
            let members = self.cluster.status(LEADER)?.members;
            (members.iter().filter(|(_, is_voter)| *is_voter).count() == 3).then_some(())
        });
    }

    fn make_first_node_lead(&self) {
        self.cluster.wait("n1 does not become the leader", || {
            if self.cluster.leader() == Some(LEADER) {
                return Some(());
            }
            self.run("rqctl leader transfer n1 --yes");
            None
        });
    }

    pub(super) fn impose_condition(&mut self) {
        match self.condition {
            Condition::MemberDown => self.cluster.kill(THIRD),
            Condition::StoresDown => {
                // A path below a regular file is unusable even for root.
                fs::rename(self.desk.path("stores"), self.desk.path("stores-away")).unwrap();
                fs::write(self.desk.path("stores"), "").unwrap();
            }
            Condition::DisksFull => {
                for member in [THIRD, FOLLOWER, LEADER] {
                    self.cluster.stop(member);
                    let mut flags = self.cluster.flags(member);
                    flags.push("-limit-free-space=1000000GiB".to_owned());
                    self.cluster.node_mut(member).reconfigure(None, &flags);
                    self.cluster.launch_again(member);
                    self.cluster.wait("the node does not return", || {
                        self.cluster.status(member).filter(|status| !status.leader.is_empty())
                    });
                }
                self.make_first_node_lead();
            }
            _ => {}
        }
    }

    /// Returns once the long write runs on all nodes, and later writes wait outside the log.
    pub(super) fn begin_long_write(&mut self) {
        let mut connection = self.cluster.node(LEADER).connect();
        let request = Request::post("/db/execute", json!([LONG_WRITE]).to_string());
        self.long_write = Some(thread::spawn(move || drop(connection.request(&request))));
        for member in [LEADER, FOLLOWER, THIRD] {
            self.cluster.wait("the long write does not run", || {
                let write = self.long_write_on(member)?;
                (write["seconds"].as_f64()? > 0.5).then_some(())
            });
        }
    }

    fn long_write_on(&self, member: usize) -> Option<Value> {
        let running = self.cluster.node(member).get("/db/running").json();
        let write = running["writes"].get(0)?;
        write["sql"].as_str()?.contains("totals").then(|| write.clone())
    }

    pub(super) fn end_long_write(&mut self) {
        let Some(client) = self.long_write.take() else { return };
        self.cluster.wait("the long write cannot be cancelled", || {
            let Some(write) = self.long_write_on(FOLLOWER) else { return Some(()) };
            let target = format!("/db/running/writes/{}", write["index"]);
            self.node().request(&Request::new("DELETE", &target, ""));
            None
        });
        client.join().unwrap();
    }

    pub(super) fn launch_new_node(&mut self) {
        self.cluster.launch(NEW);
    }

    /// Restarts `n3` if the command of a roll has requested that.
    pub(super) fn serve_restart(&mut self) {
        if fs::rename(self.desk.path("restart"), self.desk.path("restarted")).is_ok() {
            if self.cluster.is_running(THIRD) {
                self.cluster.stop(THIRD);
            }
            self.cluster.launch_again(THIRD);
        }
    }

    /// Whether the condition lets the application write, once any long write has ended.
    pub(super) fn expects_writes(&self) -> bool {
        self.condition != Condition::DisksFull
    }

    /// Whether a write of the application is acknowledged now.
    pub(super) fn accepts_write(&self) -> bool {
        let mut caller = Caller::new(self.addresses(), FOLLOWER, Duration::from_secs(20));
        application::write(&mut caller, "INSERT INTO totals VALUES (0)")
    }

    /// Runs a command of the test itself.
    pub(super) fn run(&self, line: &str) -> (i32, String) {
        self.desk.run(&format!("export RQ_HOST={}; {line}", self.node().http_addr()))
    }

    /// A shell for a script of a cell, whose files are below `directory`.
    pub(super) fn shell(&self, directory: &Path, table: &str, script: &str) -> Command {
        let reaches_follower =
            self.condition == Condition::Follower || self.condition.hold_time().is_some();
        let mut command = Command::new("env");
        // The test itself may have been started with some signals ignored.
        command.args(["--default-signal", "sh", "-ec", &format!("{FUNCTIONS}{script}")]);
        command.current_dir(directory).env_clear();
        command.env("PATH", format!("{}:{}", self.desk.name("bin"), env::var("PATH").unwrap()));
        command.env("HOME", directory).env("TMPDIR", directory.join("tmp"));
        command.env(
            "RQ_HOST",
            self.cluster.http_addr(if reaches_follower { FOLLOWER } else { LEADER }),
        );
        command.env("SITE", self.desk.path("")).env("T", table);
        command
    }
}

/// The release that `-stay-compatible` accepts.
fn previous_release(desk: &Desk) -> String {
    let version = desk.ok("rqd -version");
    let minor: u32 = version.split('.').nth(1).unwrap().parse().unwrap();
    format!("0.{}", minor - 1)
}
