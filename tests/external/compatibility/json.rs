//! Runs the same commands with the programs of the last release and with today's, and compares the
//! exit codes and the keys of the JSON.

use std::{path::Path, process::Command};

use rq_tests::{Node, binaries, wait_until};
use serde_json::Value;
use tempfile::TempDir;

use super::{Interface, unintended};
use crate::releases::{previous_rqctl, previous_rqd};

/// The commands, in their order. Commas separate the arguments.
const COMMANDS: &[&str] = &[
    "version",
    "status",
    "health",
    "doctor",
    "auth,check",
    "node,list",
    "node,show,1",
    "node,wait,1",
    "leader,show",
    "query,stats",
    "store,check,backups",
    "backup,create,backups",
    "backup,create,backups,--max-age,1h",
    "backup,list,backups",
    "backup,show,backups",
    "backup,verify,backups",
    "backup,prune,backups,--keep-last,1",
    "archive,show,archive",
    "archive,points,archive",
    "archive,verify,archive",
    "batch,UPDATE t SET a = 2",
    "history",
    "diff,backups",
    "undo,--since,1h,--dry-run",
    "shrink,--dry-run",
    "shrink",
    "restore,run,backups,--to,restored.sqlite",
    "restore,run,backups,--confirm,1",
    "load,restored.sqlite,--confirm,1",
    // Failures.
    "node,remove,unknown",
    "node,remove,1",
    "backup,show,missing",
    "batch,SELECT 1",
    "batch,DELETE FROM missing",
    "snapshot",
];

pub(super) fn need() -> Result<(), String> {
    previous_rqd().and(previous_rqctl()).map(drop)
}

pub(super) fn keys_and_exit_codes_are_kept() {
    let released = observe(&previous_rqd().unwrap(), &previous_rqctl().unwrap());
    let current = observe(binaries::rqd(), binaries::rqctl());
    assert!(released.offers.contains("backup,list,backups: $[].manifest.sha256"));
    assert!(released.offers.contains("backup,show,missing: exit code 9"));
    assert_eq!(unintended(released.breaking_changes(&current)), [""; 0]);
}

fn observe(rqd: &Path, rqctl: &Path) -> Interface {
    let directory = TempDir::new().unwrap();
    std::fs::create_dir(directory.path().join("backups")).unwrap();
    let archive = format!("-archive={}", directory.path().join("archive").display());
    let node = Node::builder().program(rqd).flags(["-node-id=1", &archive]).start();
    node.post("/db/execute?archived=2m", r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    // Some keys exist only after the first restore test.
    wait_until("the archive is tested", || {
        node.get("/status").json()["archive"]["proof"]["time"].is_string()
    });

    let mut interface = Interface::default();
    for arguments in COMMANDS {
        let mut command = Command::new(rqctl);
        command
            .args(["--host", node.http_addr(), "--yes", "-o", "json"])
            .args(arguments.split(','));
        command.current_dir(directory.path()).env("HOME", directory.path());
        let output = command.output().unwrap();
        interface.offer(&format!("{arguments}: exit code {}", output.status.code().unwrap()));

        // A failure is the last line of standard error.
        let errors = String::from_utf8_lossy(&output.stderr);
        let documents = [&output.stdout[..], errors.lines().last().unwrap_or_default().as_bytes()];
        for document in documents.into_iter().flat_map(serde_json::from_slice::<Value>) {
            offer_keys(&mut interface, &format!("{arguments}: $"), &document);
        }
    }
    interface
}

fn offer_keys(interface: &mut Interface, path: &str, value: &Value) {
    match value {
        Value::Array(items) => {
            for item in items {
                offer_keys(interface, &format!("{path}[]"), item);
            }
        }
        Value::Object(members) => {
            for (key, member) in members {
                let path = format!("{path}.{key}");
                interface.offer(&path);
                offer_keys(interface, &path, member);
            }
        }
        _ => {}
    }
}
