//! Runs a test in a network namespace of its own, where other tests neither use ports nor change interfaces.

use std::{env, process::Command};

use rq_tests::binaries;

/// Set in the child process that runs a test inside its network namespace.
const ISOLATED: &str = "RQ_TEST_ISOLATED";

/// A command that runs its arguments in a new network namespace with only a loopback interface.
pub(crate) fn in_new_network() -> Command {
    let mut unshare = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        unshare.arg("--map-root-user");
    }
    unshare.args(["--net", "sh", "-c", r#"ip link set lo up && exec "$@""#, "sh"]);
    unshare
}

/// Runs the test called `name` again in a child process with its own network namespace.
pub(crate) fn isolated(name: &str, test: fn()) {
    run_in(in_new_network(), name, test);
}

/// A command that runs its arguments with their own network, mounts and processes, all of which end with them or after
/// a timeout.
pub(crate) fn in_new_machine() -> Command {
    let setup =
        r#"ip link set lo up && mkdir -p /run/netns && mount -t tmpfs none /run/netns && "$@""#;
    let is_extended =
        ["RQ_TEST_SWEEP", "RQ_TEST_SECONDS"].iter().any(|it| env::var_os(it).is_some());
    let mut command = Command::new("timeout");
    command.args([
        "--signal=KILL",
        if is_extended { "7200" } else { "900" },
        "unshare",
        "--net",
        "--pid",
        "--fork",
        "--kill-child",
        "--mount-proc",
    ]);
    command.args(["sh", "-c", setup, "sh"]);
    command
}

/// Like [`isolated`], with the namespaces of [`in_new_machine`].
pub(crate) fn on_own_machine(name: &str, test: fn()) {
    run_in(in_new_machine(), name, test);
}

/// Like [`on_own_machine`], for a test that needs downloads. `prepare` runs outside the namespaces, and may set variables
/// for the test. Its result is kept until the test ends.
pub(crate) fn on_prepared_machine<T>(name: &str, prepare: fn(&mut Command) -> T, test: fn()) {
    let mut child = in_new_machine();
    let _prepared = env::var_os(ISOLATED).is_none().then(|| prepare(&mut child));
    run_in(child, name, test);
}

fn run_in(mut child: Command, name: &str, test: fn()) {
    if env::var_os(ISOLATED).is_some() {
        return test();
    }
    child.arg(env::current_exe().unwrap()).args(["--exact", name]);
    child.env(ISOLATED, "1").env("RQ_TEST_REQUIRE_ALL", "1").envs(binaries::program_variables());
    let output = child.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    let passed = output.status.success() && printed.contains(" 1 passed");
    if !passed {
        // CI's summary repeats the child's own assertion from this output.
        println!("{printed}{}", String::from_utf8_lossy(&output.stderr));
        panic!("{name} failed in its namespaces, with {}", output.status);
    }
    if env::args().any(|argument| argument == "--nocapture") {
        println!("{printed}");
    }
}
