//! Operates clusters where they are usually deployed. Each scenario is an operator's shell session in `deployments/`.

use std::{
    env, fs,
    path::PathBuf,
    process::Command,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use rq_tests::{binaries, lan};
use tempfile::TempDir;

use crate::{
    Suite, clients::tool, isolation, mount::need_fuse, packages, releases::previous_rqd, skipping,
};

/// The commands that `one-address.sh` leaves out. They contact no existing cluster, or need Docker, systemd or a keyring.
const NOT_THROUGH_ONE_ADDRESS: &[&str] = &[
    "app deploy",
    "app disable",
    "app enable",
    "archive serve",
    "archive watch",
    "auth login",
    "auth logout",
    "backup keygen",
    "completion",
    "demo",
    "help",
    "manual",
    "profile",
    "recover inspect",
    "recover run",
    "recover void",
    "runbook",
    "store",
    "tls create-ca",
    "tls issue",
    "tls renew",
    "user",
];

/// Defines the suite that runs one scenario of `docker.sh`.
macro_rules! docker_suite {
    ($scenario:literal) => {{
        const NAME: &str = concat!("deployments::docker::", $scenario);
        Suite {
            name: NAME,
            need: need_engine,
            run: || isolation::on_prepared_machine(NAME, provide_image, || docker($scenario)),
        }
    }};
}

/// How many lines of a failed assertion the summary of `.ci/run` repeats.
const REPEATED_LINES: usize = 12;

pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "deployments::one_address::database",
            need: need_balancer,
            run: || one_address("database"),
        },
        Suite {
            name: "deployments::one_address::applications",
            need: need_balancer,
            run: || one_address("applications"),
        },
        Suite {
            name: "deployments::one_address::covers_every_command",
            need: || Ok(()),
            run: covers_every_command,
        },
        Suite {
            name: "deployments::proxy::haproxy",
            need: || need_proxy("haproxy"),
            run: || proxy("haproxy", "api"),
        },
        Suite {
            name: "deployments::proxy::nginx",
            need: || need_proxy("nginx"),
            run: || proxy("nginx", "api"),
        },
        docker_suite!("single_container"),
        docker_suite!("volumes_that_root_owns"),
        docker_suite!("compose_cluster"),
        docker_suite!("lost_quorum"),
        docker_suite!("compose_mount"),
        docker_suite!("dockerfile"),
        Suite { name: "deployments::kubernetes", need: skipping::need_kubernetes, run: kubernetes },
    ]
}

fn need_balancer() -> Result<(), String> {
    need_fuse()?;
    tool(Command::new("tmux").arg("-V"))?;
    tool(Command::new("haproxy").arg("-v"))
}

pub(crate) fn need_proxy(program: &str) -> Result<(), String> {
    tool(isolation::in_new_machine().arg("true"))?;
    tool(Command::new(program).arg("-v"))
}

fn need_engine() -> Result<(), String> {
    skipping::need_docker()?;
    packages::need_image()?;
    previous_rqd().map(drop)
}

fn script(name: &str) -> PathBuf {
    binaries::tests_root().join("external/deployments").join(name)
}

/// Puts the programs under test into a command's `PATH`.
fn provide_programs(command: &mut Command) {
    let programs = [binaries::rqd(), binaries::rqctl(), binaries::rqsh()];
    let directories = programs.map(|program| program.parent().unwrap().to_owned());
    let inherited = env::var_os("PATH").unwrap();
    command.env(
        "PATH",
        env::join_paths(directories.into_iter().chain(env::split_paths(&inherited))).unwrap(),
    );
}

/// Gives a command the image, which exists as long as the result. Tests that overlap share one image.
fn provide_image(command: &mut Command) -> Arc<(TempDir, PathBuf)> {
    static SHARED: Mutex<Weak<(TempDir, PathBuf)>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let image =
        shared.upgrade().unwrap_or_else(|| Arc::new(packages::release("image", ".oci.tar")));
    *shared = Arc::downgrade(&image);
    provide_programs(command.env("IMAGE_FILE", &image.1));
    image
}

/// Runs a scenario in an empty directory.
fn run(command: &mut Command) {
    let directory = TempDir::new().unwrap();
    provide_programs(command);
    let output = command.current_dir(&directory).output().unwrap();
    rq_tests::app::unprotect(directory.path());
    if !output.status.success() {
        fail_with_transcript(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    }
}

/// Prints the transcript of a failed scenario, and panics with its last lines, which name the failed command.
fn fail_with_transcript(transcript: &str) -> ! {
    println!("--- transcript ---\n{transcript}");
    let lines: Vec<_> = transcript.lines().collect();
    panic!("{}", lines[lines.len().saturating_sub(REPEATED_LINES)..].join("\n"));
}

fn one_address(kind: &str) {
    run(isolation::in_new_machine().arg(script("one-address.sh")).arg(kind));
}

/// Runs the scenario `api` or `console` behind a proxy.
pub(crate) fn proxy(program: &str, scenario: &str) {
    run(isolation::in_new_machine().arg(script("proxy.sh")).args([program, scenario]));
}

fn covers_every_command() {
    let scenario = fs::read_to_string(script("one-address.sh")).unwrap();
    let root = rqctl::cli::command();
    let mut pending: Vec<_> =
        root.get_subcommands().map(|command| (command.get_name().to_owned(), command)).collect();
    let mut missing = Vec::new();
    while let Some((name, command)) = pending.pop() {
        if NOT_THROUGH_ONE_ADDRESS.contains(&name.as_str())
            || command.is_hide_set()
            || name.ends_with(" help")
        {
            continue;
        }
        pending.extend(
            command.get_subcommands().map(|child| (format!("{name} {}", child.get_name()), child)),
        );
        if !scenario.contains(&format!("rqctl {name}")) {
            missing.push(name);
        }
    }
    assert!(missing.is_empty(), "one-address.sh does not run {missing:?}");
}

fn docker(scenario: &str) {
    let [mut machine, ..] = lan::boot_three();
    machine.start_docker();
    lan::copy_with_libraries(&machine.path("application/root"), &["/usr/bin/sqlite3"]);
    fs::create_dir(machine.path("older")).unwrap();
    fs::copy(previous_rqd().unwrap(), machine.path("older/rqd")).unwrap();
    if let Err(transcript) = machine.run(&format!("'{}' {scenario}", script("docker.sh").display()))
    {
        let print_logs = "for name in $(docker ps --all --format '{{.Names}}'); do
            echo \"--- container $name ---\"; docker logs --tail 40 $name 2>&1
        done";
        let (Ok(logs) | Err(logs)) = machine.run(print_logs);
        println!("{logs}");
        fail_with_transcript(&transcript);
    }
}

fn kubernetes() {
    let mut command = Command::new(script("with-kubernetes.sh"));
    let _image = provide_image(&mut command);
    run(command.args(["timeout", "1800"]).arg(script("kubernetes.sh")));
}
