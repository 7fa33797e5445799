//! Executes the commands of `README.md`, the manual and the runbooks against the real programs.
//!
//! Each document is one terminal session in an empty directory: see [`session`] for how its `console` blocks are run, and
//! [`output`] for how the output is compared. With `UPDATE=1`, output that differs is written into the document instead.
//!
//! Other code blocks need their own environment, so the suite for their topic executes them.

mod output;
mod picture;
mod rust_client;
mod session;

use rq_tests::{
    LONG_ELECTION_TIMEOUT, Node,
    manual::{blocks, documents, read},
};

use self::session::PageRun;

/// Defines a test for each document, given its path below `man/` without the extension.
macro_rules! executed {
    ($($test:ident $name:literal,)*) => {
        const EXECUTED: &[&str] = &[$(concat!("man/", $name, ".md")),*];
        $(
            #[test]
            fn $test() {
                let session =
                    if $name.starts_with("runbooks/") { practice(&[]) } else { PageRun::new() };
                session.run_document(concat!("man/", $name, ".md"), |_, _| {});
            }
        )*
    };
}

executed! {
    connecting "connecting",
    multi_region "multi-region",
    nodes "nodes",
    history "history",
    schema "schema",
    diff "diff",
    backups "backups",
    archive "archive",
    stores "stores",
    encryption "encryption",
    watch "watch",
    configuration "configuration",
    security "security",
    monitoring "monitoring",
    operation "operation",
    rows "rows",
    large_tables "large-tables",
    changes "changes",
    local_reads "local-reads",
    troubleshooting "troubleshooting",
    http_api "http-api",
    hrana "hrana",
    sql "sql",
    shell "shell",
    rqctl "rqctl",
    console "console",
    runbook_lost_node "runbooks/lost-node",
    runbook_lost_quorum "runbooks/lost-quorum",
    runbook_lost_cluster "runbooks/lost-cluster",
    runbook_lost_key "runbooks/lost-key",
    runbook_roll_back "runbooks/roll-back",
    runbook_after_an_incident "runbooks/after-an-incident",
    runbook_full_disk "runbooks/full-disk",
    runbook_two_clusters "runbooks/two-clusters",
    runbook_upgrade "runbooks/upgrade",
    runbook_certificates "runbooks/certificates",
    runbook_new_cluster "runbooks/new-cluster",
    runbook_from_rqlite "runbooks/from-rqlite",
    runbook_from_sqlite "runbooks/from-sqlite",
    runbook_from_litestream "runbooks/from-litestream",
}

/// A session that has run the practice setup of the runbooks, without the hosts in `omitted`.
fn practice(omitted: &[&str]) -> PageRun {
    let mut session = PageRun::new();
    session.map_ports("50");
    for (host, http) in [("db1", 1), ("db3", 5)] {
        session.substitute(&format!("{host}:4001"), &session.address(http));
    }
    session.substitute("s3://my-bucket", &format!("{}/bucket", session.directory()));
    session.substitute("node roll", "node roll --settle 0");
    session.run(&format!("export RQD_FLAGS={LONG_ELECTION_TIMEOUT}"));
    for command in session::commands(&read("man/recovery.md")) {
        let is_omitted =
            |word: &str| word.split_once('=').is_some_and(|(host, _)| omitted.contains(&host));
        let words: Vec<_> = command.split(' ').filter(|word| !is_omitted(word)).collect();
        session.run(&words.join(" "));
    }
    session
}

#[test]
fn runbook_damaged_file() {
    practice(&["db2", "db3"]).run_document("man/runbooks/damaged-file.md", |_, _| {});
}

#[test]
fn runbook_split_network() {
    practice(&[]).run_document("man/runbooks/split-network.md", |session, command| {
        if command.ends_with("--for caught-up") {
            session.run("kill -CONT $(cat prod/db3/pid)");
        }
    });
}

/// The test causes elections itself, so that its tolerance of them is tested too.
#[test]
fn tutorial() {
    PageRun::new().tolerating_elections().run_document("man/tutorial.md", |session, command| {
        if command == "rqctl status" || command.starts_with("rqctl restore run") {
            session.run("rqctl leader stepdown --yes || true");
        }
    });
}

#[test]
fn readme() {
    PageRun::new().tolerating_elections().run_document("README.md", |_, _| {});
}

/// Runs the guide's three machines on loopback ports, with a directory as the bucket.
#[test]
fn production() {
    let mut session = PageRun::new();
    let mut hosts = Vec::new();
    for (host, http) in [("db1", 1), ("db2", 3), ("db3", 5)] {
        session.substitute(&format!("{host}:4001"), &session.address(http));
        hosts.push(format!("{host}={}", session.address(http)));
    }
    // The guide's own `init` runs as shown, and is then repeated for addresses that exist here.
    session.run_document("man/production.md", |session, command| {
        if command.starts_with("export RQ_PROFILE") {
    session.substitute("s3://my-bucket/prod", &format!("{}/bucket", session.directory()));
            session.run("rm -r prod; for p in prod prod-app-host prod-backup prod-mount; do rqctl profile remove $p; done");
            session.run(&format!(
                "rqctl init {} --archive s3://my-bucket/prod --encrypt",
                hosts.join(" ")
            ));
            for host in ["db1", "db2", "db3"] {
                session.run(&format!("rqd -config prod/{host}/rqd.toml"));
            }
            let review = "rqctl doctor --profile prod --fail-on note";
            session.run(&format!("timeout 120 sh -c 'until {review}; do sleep 0.1; done'"));
        }
    });
}

#[test]
fn the_rust_example_prints_hello() {
    let (node, runtime) = (Node::start(), tokio::runtime::Runtime::new().unwrap());
    runtime.block_on(rust_client::hello(node.http_addr())).unwrap();
    assert_eq!(node.value("SELECT text FROM notes"), "hello");
}

#[test]
fn every_document_with_commands_is_executed() {
    let with_own_test =
        ["production", "tutorial", "recovery", "runbooks/damaged-file", "runbooks/split-network"];
    for path in documents() {
        let has_commands = !blocks(&read(&path), "console").is_empty();
        let is_executed = EXECUTED.contains(&path.as_str())
            || path == "README.md"
            || with_own_test.iter().any(|name| path == format!("man/{name}.md"));
        assert_eq!(has_commands, is_executed, "{path}");
    }
}
