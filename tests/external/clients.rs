//! Unmodified third-party client libraries at pinned versions, each with a scenario in `clients/`.
//!
//! Each library is installed once into the target directory. A test is ignored if its toolchain or registry is
//! unavailable. A scenario receives `host:port`, and exits with code 0 if all its checks pass.

use std::{
    env, fs,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::{Mutex, PoisonError},
};

use rq_tests::{Node, binaries::tests_root, cluster::Cluster};

use crate::{Suite, skipping};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite { name: "clients::pyrqlite", need: need_pyrqlite, run: pyrqlite },
        Suite { name: "clients::sqlalchemy_rqlite", need: need_sqlalchemy, run: sqlalchemy },
        Suite { name: "clients::rqlite_js", need: need_rqlite_js, run: rqlite_js },
        Suite { name: "clients::gorqlite", need: need_gorqlite, run: gorqlite },
        Suite {
            name: "clients::golang_migrate",
            need: || need_go("golang_migrate"),
            run: golang_migrate,
        },
        Suite {
            name: "clients::pyrqlite_starts_during_a_failover",
            need: need_pyrqlite,
            run: || starts_during_a_failover(&mut python_scenario("pyrqlite")),
        },
        Suite {
            name: "clients::rqlite_js_starts_during_a_failover",
            need: need_rqlite_js,
            run: || starts_during_a_failover(&mut rqlite_js_scenario()),
        },
        Suite {
            name: "clients::gorqlite_starts_during_a_failover",
            need: need_gorqlite,
            run: || starts_during_a_failover(&mut gorqlite_scenario()),
        },
        Suite {
            name: "clients::pyrqlite_writes_across_a_failover",
            need: need_pyrqlite,
            run: || writes_across_a_failover(&mut python_scenario("pyrqlite")),
        },
        Suite {
            name: "clients::rqlite_js_writes_across_a_failover",
            need: need_rqlite_js,
            run: || writes_across_a_failover(&mut rqlite_js_scenario()),
        },
        Suite {
            name: "clients::gorqlite_writes_across_a_failover",
            need: need_gorqlite,
            run: || writes_across_a_failover(&mut gorqlite_scenario()),
        },
    ]
}

fn need_pyrqlite() -> Result<(), String> {
    need_python("pyrqlite")
}

fn need_sqlalchemy() -> Result<(), String> {
    need_python("sqlalchemy")
}

pub(crate) fn need_python(name: &str) -> Result<(), String> {
    install(name, "requirements.txt", |place| {
        create_python_environment(&source(name).join("requirements.txt"), &place.join("venv"))
    })
}

/// Creates an environment with these requirements. If one of them has no build for the project's Python, the file
/// `.python-version` beside them names an older version, which comes from conda-forge.
pub(crate) fn create_python_environment(requirements: &Path, prefix: &Path) -> Result<(), String> {
    if let Ok(version) = fs::read_to_string(requirements.with_file_name(".python-version")) {
        let mut micromamba = Command::new("micromamba");
        micromamba.args(["create", "--quiet", "--yes", "--channel", "conda-forge", "--prefix"]);
        tool(micromamba.arg(prefix).args([&format!("python={}", version.trim()), "pip"]))?;
    } else {
        tool(Command::new("python3").args(["-m", "venv"]).arg(prefix).current_dir(tests_root()))?;
    }

    let mut pip = Command::new(prefix.join("bin/python"));
    pip.args(["-m", "pip", "install", "--quiet", "--requirement"]);
    tool(pip.arg(requirements))
}

fn need_rqlite_js() -> Result<(), String> {
    skipping::need_npm_registry()?;
    install("rqlite_js", "package-lock.json", |place| {
        tool(Command::new("node").arg("--version"))?;
        for file in ["package.json", "package-lock.json"] {
            fs::copy(source("rqlite_js").join(file), place.join(file))
                .map_err(|error| format!("copying {file}: {error}"))?;
        }
        tool(Command::new("npm").args(["ci", "--ignore-scripts", "--no-audit"]).current_dir(place))
    })
}

fn need_gorqlite() -> Result<(), String> {
    need_go("gorqlite")
}

pub(crate) fn need_go(name: &str) -> Result<(), String> {
    skipping::need_go_proxy()?;
    install(name, "main.go", |place| {
        let mut go = Command::new("go");
        go.args(["build", "-o"]).arg(place.join("scenario")).current_dir(source(name));
        tool(&mut go)
    })
}

fn pyrqlite() {
    run(&mut python_scenario("pyrqlite"));
}

fn sqlalchemy() {
    run(&mut python_scenario("sqlalchemy"));
}

fn rqlite_js() {
    run(&mut rqlite_js_scenario());
}

fn gorqlite() {
    run(&mut gorqlite_scenario());
}

fn golang_migrate() {
    let mut scenario = Command::new(place("golang_migrate").join("scenario"));
    run(scenario.arg(source("golang_migrate").join("migrations")));
}

fn python_scenario(name: &str) -> Command {
    let mut python = Command::new(place(name).join("venv/bin/python"));
    python.arg(source(name).join("scenario.py"));
    python
}

fn rqlite_js_scenario() -> Command {
    let mut node = Command::new("node");
    node.env("NODE_PATH", place("rqlite_js").join("node_modules"));
    node.arg(source("rqlite_js").join("scenario.js"));
    node
}

fn gorqlite_scenario() -> Command {
    Command::new(place("gorqlite").join("scenario"))
}

/// A client writes continuously through a follower while the leader is killed. Every acknowledged write must be stored
/// exactly once.
fn writes_across_a_failover(scenario: &mut Command) {
    // The client writes for only six seconds, in which the election must end.
    let mut cluster = Cluster::builder(3).flags([rq_tests::SHORT_ELECTION_TIMEOUT]).start();
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let follower = cluster.a_follower();
    let scenario = scenario.arg(cluster.http_addr(follower)).arg("steadily");
    let mut client = scenario.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(client.stdout.take().unwrap()).lines();
    let mut acknowledged: Vec<u64> = Vec::new();
    let mut next = |acknowledged: &mut Vec<u64>| {
        let line = lines.next().map(|line| line.unwrap().parse::<u64>().expect("a number"));
        acknowledged.extend(line);
        line.is_some()
    };
    while acknowledged.len() < 20 {
        assert!(next(&mut acknowledged), "the client ended before the leader was killed");
    }
    cluster.kill(leader);
    let before = acknowledged.len();
    while next(&mut acknowledged) {}
    assert!(client.wait().unwrap().success(), "{}", cluster.logs());
    println!(
        "{before} writes before the leader was killed, {} afterwards",
        acknowledged.len() - before
    );
    assert!(acknowledged.len() > before + 5, "the client does not resume:\n{}", cluster.logs());
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    let read =
        cluster.node(leader).post("/db/query?level=linearizable", r#"["SELECT n FROM steady"]"#);
    let rows = read.json()["results"][0]["values"].as_array().cloned().unwrap();
    let mut stored: Vec<u64> = rows.iter().map(|row| row[0].as_u64().unwrap()).collect();
    stored.sort_unstable();
    let count = stored.len();
    stored.dedup();
    assert_eq!(stored.len(), count, "a write was done twice");
    let lost: Vec<_> = acknowledged.iter().filter(|n| stored.binary_search(n).is_err()).collect();
    assert!(lost.is_empty(), "acknowledged and gone: {lost:?}");
    cluster.assert_equal_images();
}

/// Runs a scenario against a follower, starting just as the leader is killed. The first writes wait for the new leader,
/// and the client must not notice the failover.
fn starts_during_a_failover(scenario: &mut Command) {
    let mut cluster = Cluster::start(3);
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let follower = cluster.a_follower();
    cluster.kill(leader);
    let output = scenario.arg(cluster.http_addr(follower)).arg("several nodes").output().unwrap();
    assert!(
        output.status.success(),
        "{}\n{}{}\n{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
        cluster.logs()
    );
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    cluster.assert_equal_images();
}

/// Runs a scenario against a new node, and shuts the node down gracefully.
fn run(scenario: &mut Command) {
    let mut node = Node::start();
    let output = scenario.arg(node.http_addr()).output().unwrap();
    assert!(
        output.status.success(),
        "{}\n{}{}\n{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
        node.log()
    );
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    assert_eq!(node.stop(), 0);
}

/// The directory of a scenario.
pub(crate) fn source(name: &str) -> PathBuf {
    tests_root().join("external/clients").join(name)
}

/// The directory in which a scenario's library is installed.
pub(crate) fn place(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("clients").join(name)
}

/// Installs a library unless the same version is there already. `pin` is the file of the scenario
/// that names the version; a copy of it marks a complete installation.
pub(crate) fn install(
    name: &str,
    pin: &str,
    steps: impl FnOnce(&Path) -> Result<(), String>,
) -> Result<(), String> {
    // Several tests use the same library.
    static INSTALLING: Mutex<()> = Mutex::new(());
    let _installing = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let place = place(name);
    let mark = place.join("installed");
    let wanted = fs::read(source(name).join(pin)).unwrap();
    if fs::read(&mark).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    if env::var_os("RQ_TEST_OFFLINE").is_some() {
        return Err("not installed, and RQ_TEST_OFFLINE is set".to_owned());
    }
    drop(fs::remove_dir_all(&place));
    fs::create_dir_all(&place).map_err(|error| format!("{}: {error}", place.display()))?;
    steps(&place)?;
    fs::write(mark, wanted).map_err(|error| error.to_string())
}

/// Runs a step of an installation.
pub(crate) fn tool(command: &mut Command) -> Result<(), String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let Output { status, stderr, .. } =
        command.output().map_err(|error| format!("{program}: {error}"))?;
    if status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&stderr);
    let last = stderr.trim().lines().last().unwrap_or_default();
    Err(format!("{program} ended with {status}: {last}"))
}
