//! The web console in Chromium, driven by the scenarios in `console/`. A short scenario also runs in Firefox, and over
//! HTTPS behind the manual's proxy.
//!
//! `CHROMIUM` and `FIREFOX` name the browsers if they are not on the `PATH`. `CONSOLE_SOURCE=1` takes the console's files from the
//! source tree instead of from `rqd`. `console/screenshots.js` saves screenshots.

use std::{env, fs, path::PathBuf, process::Command};

use rq_tests::{
    Node, Random,
    binaries::{rqctl, rqd, tests_root},
    cluster::Cluster,
    scripts::RandomScript,
};

use crate::{
    Suite,
    clients::tool,
    deployments,
    isolation::{in_new_network, isolated},
};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "console",
            need: || need_browser("chromium"),
            run: || undisturbed("console", run),
        },
        Suite {
            name: "console::firefox",
            need: || need_browser("firefox"),
            run: || undisturbed("console::firefox", run_in_firefox),
        },
        Suite {
            name: "console::https_proxy",
            need: || need_browser("chromium").and_then(|()| deployments::need_proxy("haproxy")),
            run: || deployments::proxy("haproxy", "console"),
        },
    ]
}

/// Chromium aborts its requests whenever a network interface changes, and the nemesis tests add and remove interfaces.
/// Where namespaces are unavailable, those tests do not run either.
fn undisturbed(name: &str, test: fn()) {
    if tool(in_new_network().arg("true")).is_ok() { isolated(name, test) } else { test() }
}

fn scenarios() -> PathBuf {
    tests_root().join("external/console")
}

/// Checks that a browser is usable.
fn need_browser(name: &str) -> Result<(), String> {
    need_packages()?;
    tool(Command::new("node").args(["browser.js", name]).current_dir(scenarios()))
}

/// Installs the npm packages if necessary.
fn need_packages() -> Result<(), String> {
    crate::skipping::need_npm_registry()?;
    let folder = scenarios();

    // The tests of this module may start at the same time, in different processes.
    let lock_file = fs::File::open(folder.join("package-lock.json")).unwrap();
    lock_file.lock().unwrap();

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
    Ok(())
}

fn run_in_firefox() {
    let node = Node::builder().flags(["-record-changes"]).start();
    let output = Command::new("node")
        .args(["--test", "--test-reporter=spec", "smoke.js"])
        .current_dir(scenarios())
        .env("CONSOLE", format!("http://{}/console/", node.http_addr()))
        .env("CONSOLE_BROWSER", "firefox")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}\n{}", String::from_utf8_lossy(&output.stdout), node.log());
}

fn run() {
    let mut cluster = Cluster::start(3);
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let users = tempfile::NamedTempFile::new().unwrap();
    let entries = r#"[
        {"username": "reader", "password": "secret", "perms": ["ui", "query"]},
        {"username": "analyst", "password": "secret", "perms": ["ui", "select:customers.city"]},
        {"username": "till", "password": "secret", "perms": ["ui", "select:products", "insert:orders", "select:orders.id", "update:orders.status"]},
        {"username": "clerk", "password": "secret", "perms": ["ui", "select:orders.status", "update:orders"]},
        {"username": "o'neil", "password": "secret", "perms": ["ui", "query", "execute"]}]"#;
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
        .current_dir(scenarios())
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
