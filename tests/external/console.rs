//! The web console in Chromium, driven by the scenarios in `console/`.
//!
//! `CHROMIUM` names the browser if it is not on the `PATH`. `CONSOLE_SOURCE=1` takes the console's files from the
//! source tree instead of from `rqd`. `console/screenshots.js` saves screenshots.

use std::{env, fs, process::Command};

use rq_tests::{
    Node, Random,
    binaries::{rqctl, rqd, tests_root},
    cluster::Cluster,
    scripts::RandomScript,
};

use crate::{
    Suite,
    clients::tool,
    isolation::{in_new_network, isolated},
};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![Suite { name: "console", need, run: run_undisturbed }]
}

/// Chromium aborts its requests whenever a network interface changes, and the nemesis tests add and remove interfaces.
/// Where namespaces are unavailable, those tests do not run either.
fn run_undisturbed() {
    if tool(in_new_network().arg("true")).is_ok() { isolated("console", run) } else { run() }
}

/// Installs the npm packages if necessary, and checks that the browser starts.
fn need() -> Result<(), String> {
    crate::skipping::need_npm_registry()?;
    let folder = tests_root().join("external/console");
    let wanted = fs::read(folder.join("package-lock.json")).unwrap();
    let mark = folder.join("node_modules/installed");
    if !fs::read(&mark).is_ok_and(|installed| installed == wanted) {
        if env::var_os("RQ_TEST_OFFLINE").is_some() {
            return Err("not installed, and RQ_TEST_OFFLINE is set".to_owned());
        }
        let mut npm = Command::new("npm");
        tool(npm.args(["ci", "--ignore-scripts", "--no-audit"]).current_dir(&folder))?;
        fs::write(mark, wanted).map_err(|error| error.to_string())?;
    }
    tool(Command::new("node").arg("browser.js").current_dir(folder))
}

fn run() {
    let mut cluster = Cluster::start(3);
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let users = tempfile::NamedTempFile::new().unwrap();
    let entries = r#"[
        {"username": "reader", "password": "secret", "perms": ["ui", "query"]},
        {"username": "owner", "password": "secret", "perms": ["execute"]},
        {"username": "analyst", "password": "secret", "perms": ["ui", "select:customers.city"]}]"#;
    fs::write(users.path(), entries).unwrap();
    let guarded = Node::builder().flags(["-auth", users.path().to_str().unwrap()]).start();
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let scripts: Vec<_> = (0..40).map(|_| RandomScript::new(&mut random).to_json()).collect();
    let scripts_file = tempfile::NamedTempFile::new().unwrap();
    fs::write(scripts_file.path(), serde_json::to_string(&scripts).unwrap()).unwrap();

    let output = Command::new("node")
        // The files share the cluster's tables.
        .args(["--test", "--test-concurrency=1", "--test-reporter=spec"])
        .current_dir(tests_root().join("external/console"))
        .env("NODE", cluster.http_addr(leader))
        .env("GUARDED", guarded.http_addr())
        .env("SCRIPTS", scripts_file.path())
        .env("RQD", rqd())
        .env("RQCTL", rqctl())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}\n{}",
        String::from_utf8_lossy(&output.stdout),
        cluster.logs()
    );
}
