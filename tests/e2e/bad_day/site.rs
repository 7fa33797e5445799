//! Three nodes with an archive and automatic backups, on which a condition is imposed.
//!
//! The leader is `n1`, the follower that commands reach is `n2`, and `n3` is the member that
//! commands act on, or that is down. `n4` can join. Each node advertises the address of its relay.

use std::{
    env, fs,
    path::Path,
    process::Command,
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use rq_tests::{
    Node, Request,
    cluster::{Caller, Cluster},
    free_addresses,
};
use serde_json::{Value, json};

use super::{
    application,
    condition::Condition,
    relay::{Relay, Traffic},
    row::Layout,
    store::Store,
};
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

/// The shell functions that rows can use. All but `sql` print `true` or `false`, unless they fail.
const FUNCTIONS: &str = r#"
sql() { rqctl api POST "/db/execute$ARCHIVED" -d "[\"$1\"]" --jq '.results[0].error // "ok"' | grep -x ok; }
holds() { rqctl api POST '/db/query?level=strong' -d "[\"SELECT $1\"]" --jq '.results[0].values[0][0] | numbers | . == 1'; }
member() { rqctl node list -o json | jq "any(.id == \"$1\" and ($2))"; }
is() { "$@" >/dev/null && echo true || { test $? = 1 && echo false; }; }
"#;

pub(super) struct Site {
    cluster: Cluster,
    condition: Condition,
    layout: Layout,
    /// The relay of each node, unless that node is down.
    relays: Vec<Option<Relay>>,
    store: Store,
    /// What the commands send to the nodes and to a bucket.
    pub(super) traffic: Arc<Traffic>,
    /// The thread that waits for the response to the long write.
    long_write: Option<JoinHandle<()>>,
    /// The number of voters before the commands run, under the condition `Failover`.
    initial_voters: usize,
    /// Has the programs, the stores and a directory for each cell.
    pub(super) desk: Desk,
}

impl Site {
    /// Starts the nodes. Of the conditions, only `-stay-compatible` applies from the start.
    pub(super) fn start(condition: Condition, layout: Layout) -> Self {
        let desk = Desk::new();
        let traffic = Arc::default();
        let store = if condition == Condition::StoreHangs || condition.strikes_halfway() {
            Store::bucket(&traffic)
        } else {
            Store::directory(desk.path("stores"))
        };

        let mut flags = vec![format!("-auto-backup={}", store.automatic_backups())];
        if layout.has_archive() {
            flags.push(format!("-archive={}/archive", store.url()));
        }
        if condition == Condition::StayCompatible {
            flags.push(format!("-stay-compatible={}", previous_release(&desk)));
        }
        if condition.hold_time().is_some() {
            extensions::build(&desk.path(""), EXTENSION);
            flags.push(format!("-extensions-path={}", desk.name("twice.so")));
        }

        let variables = vec![store.variables_of_nodes(); NEW + 1];
        let cluster =
            Cluster::builder(NEW + 1).flags(flags).variables(variables).errors_expected().prepare();
        let relay = |target: &String| Some(Relay::start(&free_addresses().0, target, &traffic));
        let relays = cluster.http_addrs().iter().map(relay).collect();
        let mut site = Self {
            cluster,
            condition,
            layout,
            relays,
            store,
            traffic,
            long_write: None,
            initial_voters: 0,
            desk,
        };

        for &member in site.members() {
            site.cluster.launch_with(member, &site.flags(member));
            site.cluster.wait_ready(member);
        }
        site.wait_for_voters();
        site.make_first_node_lead();
        site.node().execute(
            r#"["CREATE TABLE orders (id INTEGER PRIMARY KEY)", "CREATE TABLE totals (x)"]"#,
        );
        site
    }

    fn members(&self) -> &'static [usize] {
        if self.layout == Layout::SingleNode { &[LEADER] } else { &[LEADER, FOLLOWER, THIRD] }
    }

    /// The member that no command stops or removes.
    fn stable_member(&self) -> usize {
        if self.layout == Layout::SingleNode { LEADER } else { FOLLOWER }
    }

    pub(super) fn node(&self) -> &Node {
        self.cluster.node(self.stable_member())
    }

    /// The addresses that the application uses.
    pub(super) fn addresses(&self) -> Vec<String> {
        self.cluster.http_addrs()[..=self.stable_member()].to_vec()
    }

    fn relay_address(&self, member: usize) -> &str {
        self.relays[member].as_ref().unwrap().address()
    }

    fn flags(&self, member: usize) -> Vec<String> {
        let mut flags = self.cluster.flags(member);
        flags.push(format!("-http-adv-addr={}", self.relay_address(member)));
        flags
    }

    fn wait_for_voters(&self) {
        self.cluster.wait("the nodes do not all vote", || {
            let members = self.cluster.status(LEADER)?.members;
            (members.iter().filter(|(_, is_voter)| *is_voter).count() == self.members().len())
                .then_some(())
        });
    }

    pub(super) fn make_first_node_lead(&self) {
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
            Condition::MemberDown => {
                self.cluster.kill(THIRD);
                self.relays[THIRD] = None;
            }
            Condition::Failover => self.initial_voters = self.voters_known_to(LEADER),
            Condition::StoresDown | Condition::StoreHangs => self.store.impair(),
            Condition::DisksFull => {
                for &member in self.members().iter().rev() {
                    self.cluster.stop(member);
                    let mut flags = self.flags(member);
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

    /// Makes the store usable again, so that the effects of commands can be checked.
    pub(super) fn repair_store(&self) {
        if matches!(self.condition, Condition::StoresDown | Condition::StoreHangs) {
            self.store.repair();
        }
    }

    fn voters_known_to(&self, member: usize) -> usize {
        let members = self.cluster.status(member).map(|status| status.members).unwrap_or_default();
        members.iter().filter(|(_, is_voter)| *is_voter).count()
    }

    /// Kills the leader, and restarts it once the others have elected a new one.
    pub(super) fn fail_over(&mut self) {
        let leader = self.cluster.wait_leader();
        let mut others = self.members().to_vec();
        others.retain(|member| *member != leader);
        self.cluster.kill(leader);

        // The others cannot elect a leader if the command has already removed a vote. While a vote
        // is being added, an election also needs a majority of the former voters.
        if self.initial_voters.min(self.voters_known_to(others[0])) >= 3 {
            self.cluster.wait_leader_among(&others);
        }
        self.cluster.launch_again(leader);
        self.cluster.wait_ready(leader);
    }

    /// Returns once the long write runs on all nodes, and later writes wait outside the log.
    pub(super) fn begin_long_write(&mut self) {
        let mut connection = self.cluster.node(LEADER).connect();
        let request = Request::post("/db/execute", json!([LONG_WRITE]).to_string());
        self.long_write = Some(thread::spawn(move || drop(connection.request(&request))));
        for &member in self.members() {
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
            let Some(write) = self.long_write_on(self.stable_member()) else { return Some(()) };
            let target = format!("/db/running/writes/{}", write["index"]);
            self.node().request(&Request::new("DELETE", &target, ""));
            None
        });
        client.join().unwrap();
    }

    pub(super) fn launch_new_node(&mut self) {
        self.cluster.launch_with(NEW, &self.flags(NEW));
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

    pub(super) fn has_archive(&self) -> bool {
        self.layout.has_archive()
    }

    /// Whether the condition lets the application write, once any long write has ended.
    pub(super) fn expects_writes(&self) -> bool {
        self.condition != Condition::DisksFull
    }

    /// Whether a write of the application is acknowledged now.
    pub(super) fn accepts_write(&self) -> bool {
        let mut caller =
            Caller::new(self.addresses(), self.stable_member(), Duration::from_secs(20));
        application::write(&mut caller, "INSERT INTO totals VALUES (0)")
    }

    /// Runs a command of the test itself, and returns its output.
    pub(super) fn run(&self, line: &str) -> String {
        let mut shell = self.shell(&self.desk.path(""), "", &format!("exec 2>&1; {line}"));
        let output =
            shell.env("RQ_HOST", self.relay_address(self.stable_member())).output().unwrap();
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// A shell for a script of a cell, whose files are below `directory`.
    pub(super) fn shell(&self, directory: &Path, table: &str, script: &str) -> Command {
        let reaches_follower = self.condition == Condition::Follower
            || self.condition.hold_time().is_some()
            || self.condition.strikes_halfway();
        let host = if reaches_follower { self.stable_member() } else { LEADER };

        let mut command = Command::new("env");
        // The test itself may have been started with some signals ignored.
        command.args(["--default-signal", "sh", "-ec", &format!("{FUNCTIONS}{script}")]);
        command.current_dir(directory).env_clear();
        command.env("PATH", format!("{}:{}", self.desk.name("bin"), env::var("PATH").unwrap()));
        command.env("HOME", directory).env("TMPDIR", directory.join("tmp"));
        command.env("RQ_HOST", self.relay_address(host));
        command.env("STORE", self.store.url()).envs(self.store.variables_of_commands());
        command.env("ARCHIVED", if self.layout.has_archive() { "?archived" } else { "" });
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
