//! The second and third test tiers, `e2e` and `external`. The first tier is README's test command.
//!
//! Every run selects the whole workspace. With fewer packages Cargo would resolve other features, and compile everything
//! a second time.

use std::{env, num::NonZero, process::ExitCode, thread};

use crate::{cli::TierArguments, failure::Failure, output, test_run::TestRun};

/// Selects the randomized tests that otherwise run at lower counts.
const SIMULATIONS: [&str; 6] = [
    "scenarios::crash::acknowledged",
    "scenarios::schedules::clusters",
    "scripted::links::tier2_states",
    "log::crash::",
    "determinism::tier2_hostile",
    "fuzz::",
];

/// The full counts of [`SIMULATIONS`].
const FULL_COUNTS: [(&str, u64); 6] = [
    ("RQ_SOAK_POINTS", 300),
    ("RQ_SCHEDULES", 100),
    ("RQ_LINK_STATES", 520),
    ("RQ_CRASH_RUNS", 700),
    ("RQ_DETERMINISM_SEEDS", 2),
    ("RQ_FUZZ_SECONDS", 3),
];

/// The runs of the end-to-end tier. Arguments select among the end-to-end tests, and leave out the other runs.
pub(crate) fn e2e(arguments: &TierArguments) -> Vec<TestRun> {
    let mut runs = vec![test_binary("e2e", arguments)];
    if arguments.test_arguments.is_empty() {
        runs.extend(slow());
    }
    runs
}

/// The runs of the end-to-end tier besides `tests/e2e`.
pub(crate) fn slow() -> [TestRun; 2] {
    [slow_tests(), simulations()]
}

/// The runs of the external tier.
pub(crate) fn external(arguments: &TierArguments) -> Vec<TestRun> {
    vec![test_binary("external", arguments)]
}

fn test_binary(name: &str, arguments: &TierArguments) -> TestRun {
    let mut run = TestRun::new(&["--workspace", "--test", name, "--"], Vec::new());
    run.arguments.extend_from_slice(&arguments.test_arguments);
    if !run.arguments.iter().any(|word| word.starts_with("--test-threads")) {
        // These tests spend much of their time waiting for timers.
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let threads = env::var("RUST_TEST_THREADS").unwrap_or_else(|_| (cores + 1).to_string());
        run.arguments.push(format!("--test-threads={threads}"));
    }
    run
}

/// The tests that the first tier skips, such as those that inject a fault at each file operation.
fn slow_tests() -> TestRun {
    TestRun::new(&["--workspace", "--tests", "--no-fail-fast", "--", "tier2_"], Vec::new())
}

fn simulations() -> TestRun {
    let targets = ["--workspace", "--lib", "--test", "apply", "--test", "repo", "--no-fail-fast"];
    let counts = FULL_COUNTS.map(|(variable, count)| (variable, count.to_string()));
    TestRun::new(&[&targets[..], &["--"], &SIMULATIONS].concat(), counts.to_vec())
}

/// Performs all runs, also after one has failed. The exit code is that of the last failure.
pub(crate) fn run(runs: &[TestRun]) -> Result<ExitCode, Failure> {
    let mut result = ExitCode::SUCCESS;
    for run in runs {
        output::note(&format!("$ {}", run.describe()));
        match run.run()? {
            0 => {}
            code => result = ExitCode::from(code),
        }
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use rq_tests::binaries::workspace_root;

    use super::*;

    fn arguments(words: &[&str]) -> TierArguments {
        TierArguments { test_arguments: words.iter().map(|&word| word.to_owned()).collect() }
    }

    #[test]
    fn a_filter_reaches_the_test_binary_and_leaves_out_the_simulations() {
        let runs = e2e(&arguments(&["kill::", "--test-threads=1"]));
        let commands: Vec<_> = runs.iter().map(TestRun::describe).collect();
        assert_eq!(commands, ["cargo test --workspace --test e2e -- kill:: --test-threads=1"]);
        assert_eq!(e2e(&arguments(&[]))[1..], [slow_tests(), simulations()]);
    }

    /// A filter or variable that matches nothing would silently leave a simulation at its low count.
    #[test]
    fn every_simulation_exists_and_reads_its_variable() {
        let files = [
            "crates/server/rq-node/src/testing/scenarios/crash.rs",
            "crates/server/rq-node/src/testing/scenarios/schedules.rs",
            "crates/server/rq-node/src/testing/scenarios/scripted/links.rs",
            "crates/engine/rq-storage/src/log/crash.rs",
            "crates/engine/rq-sqlite/tests/apply/determinism.rs",
            "tests/repo/fuzz.rs",
        ];
        for ((filter, (variable, _)), file) in SIMULATIONS.iter().zip(FULL_COUNTS).zip(files) {
            let source = std::fs::read_to_string(workspace_root().join(file)).unwrap();
            let (module, function) = filter.rsplit_once("::").unwrap();
            assert!(file.contains(&module.replace("::", "/")), "{filter} is not in {file}");
            assert!(source.contains(&format!("fn {function}")), "{filter} is not in {file}");
            assert!(source.contains(&format!("\"{variable}\"")), "{file} lacks {variable}");
        }
    }
}
