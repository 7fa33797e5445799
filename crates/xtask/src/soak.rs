//! Soak tests: runs a randomized suite for a long time through `cargo test`.
//!
//! This module knows only the names of the suites and of their environment variables.

use std::{
    hash::{BuildHasher as _, RandomState},
    process::ExitCode,
    time::Instant,
};

use crate::{
    cli::{ClusterPart, SoakArguments, Suite},
    failure::Failure,
    output,
    test_run::TestRun,
};

/// The default number of crash points for `crash`.
const CRASH_POINTS: u64 = 10_000;

/// The default number of seeds for `determinism`.
const DETERMINISM_SEEDS: u64 = 100;

/// The number of seeds that one run of the determinism suite covers.
const DETERMINISM_SEEDS_PER_RUN: u64 = 20;

/// The default number of seeds for `sql`.
const SQL_SEEDS: u64 = 10_000;

/// The default number of databases for `answers`.
const ANSWER_SEEDS: u64 = 50_000;

/// The default number of logs for `storage`.
const STORAGE_RUNS: u64 = 20_000;

/// The default number of kills for `kill`.
const KILL_ROUNDS: u64 = 500;

/// The default number of schedules for `schedules`.
const SCHEDULES: u64 = 2_000;

/// The default number of start orders for `cluster races`.
const CLUSTER_RACES: u64 = 200;

/// The default number of runs for `cluster images`.
const CLUSTER_IMAGES: u64 = 20;

/// The default duration of each cluster history, in seconds.
const CLUSTER_SECONDS: u64 = 300;

/// The default pause between restarts for `cluster rolling`, in seconds.
const CLUSTER_RESTART_SECONDS: u64 = 10;

/// All parts of the suite `cluster`, shortest first.
const CLUSTER_PARTS: [ClusterPart; 5] = [
    ClusterPart::Rolling,
    ClusterPart::Races,
    ClusterPart::Images,
    ClusterPart::Histories,
    ClusterPart::Nemesis,
];

/// Runs a suite, and stops at the first failing test run with that run's exit code.
pub(crate) fn run(arguments: &SoakArguments) -> Result<ExitCode, Failure> {
    let begin = Instant::now();
    // Keep the seed short enough to retype, with room for suites to count upwards.
    let random_seed = RandomState::new().hash_one(std::process::id()) >> 40;
    if arguments.suite != Suite::Cluster
        && (arguments.part.is_some() || arguments.seconds.is_some())
    {
        return Err(Failure::program("soak", "parts and seconds belong to the suite cluster"));
    }
    let starts = starts(arguments, random_seed);
    let count = starts.len();
    let mut code = 0;
    for (number, start) in (1..).zip(starts) {
        output::line(&format!("start {number} of {count}: {}", start.describe()));
        code = start.run()?;
        if code != 0 {
            break;
        }
    }
    let verdict = if code == 0 { "passed" } else { "FAILED" };
    output::line(&format!("{verdict} after {:.1} s", begin.elapsed().as_secs_f64()));
    Ok(ExitCode::from(code))
}

/// The test runs of a suite. `random_seed` is the seed to use if none was given.
fn starts(arguments: &SoakArguments, random_seed: u64) -> Vec<TestRun> {
    let SoakArguments { suite, part, points, seconds, seed } = *arguments;
    let first = seed.unwrap_or(random_seed);
    match suite {
        Suite::Cluster => {
            let parts = part.map_or_else(|| CLUSTER_PARTS.to_vec(), |part| vec![part]);
            parts.into_iter().map(|part| cluster_start(part, points, seconds, first)).collect()
        }
        Suite::Crash => vec![optimized(
            &["-p", "rq-node", "--lib", "crash"],
            vec![
                ("RQ_SOAK_POINTS", points.unwrap_or(CRASH_POINTS).to_string()),
                ("RQ_SEED", first.to_string()),
            ],
        )],
        Suite::Determinism => {
            let seeds = points.unwrap_or(DETERMINISM_SEEDS);
            (0..seeds.div_ceil(DETERMINISM_SEEDS_PER_RUN))
                .map(|number| first + number * DETERMINISM_SEEDS_PER_RUN)
                .map(|seed| {
                    optimized(
                        &["-p", "rq-sqlite", "--test", "apply", "determinism"],
                        vec![("RQ_SOAK", "1".to_owned()), ("RQ_SEED", seed.to_string())],
                    )
                })
                .collect()
        }
        Suite::Sql => vec![optimized(
            &["-p", "rq-sqlite", "--test", "apply", "fuzz::tier2_writers"],
            vec![
                ("RQ_FUZZ_SEEDS", points.unwrap_or(SQL_SEEDS).to_string()),
                ("RQ_SEED", first.to_string()),
            ],
        )],
        Suite::Answers => vec![optimized(
            &["-p", "rq-sqlite", "--test", "apply", "answers::queries_give"],
            vec![
                ("RQ_ANSWER_SEEDS", points.unwrap_or(ANSWER_SEEDS).to_string()),
                ("RQ_SEED", first.to_string()),
            ],
        )],
        Suite::Storage => vec![optimized(
            &["-p", "rq-storage", "--lib", "log::crash"],
            vec![
                ("RQ_CRASH_RUNS", points.unwrap_or(STORAGE_RUNS).to_string()),
                ("RQ_SEED", first.to_string()),
            ],
        )],
        // Enable debug assertions, because openraft's check invariants that the test cannot observe.
        Suite::Schedules => vec![optimized(
            &["-p", "rq-node", "--lib", "schedules::clusters"],
            vec![
                ("RQ_SCHEDULES", points.unwrap_or(SCHEDULES).to_string()),
                ("RQ_SEED", first.to_string()),
                ("CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS", "true".to_owned()),
            ],
        )],
        Suite::Kill => vec![optimized(
            &["-p", "rq-tests", "--test", "e2e", "kill::"],
            vec![
                ("RQ_KILL_ROUNDS", points.unwrap_or(KILL_ROUNDS).to_string()),
                ("RQ_SEED", first.to_string()),
                ("RQ_TEST_PROFILE", "release".to_owned()),
            ],
        )],
    }
}

fn cluster_start(
    part: ClusterPart,
    points: Option<u64>,
    seconds: Option<u64>,
    seed: u64,
) -> TestRun {
    let runs = |default: u64| ("RQ_CLUSTER_RUNS", points.unwrap_or(default).to_string());
    let seconds = |default: u64| ("RQ_CLUSTER_SECONDS", seconds.unwrap_or(default).to_string());
    let (binary, test, scale) = match part {
        ClusterPart::Races => ("e2e", "cluster::forming::races", runs(CLUSTER_RACES)),
        ClusterPart::Images => ("e2e", "cluster::images::hostile", runs(CLUSTER_IMAGES)),
        ClusterPart::Histories => ("e2e", "cluster::histories::", seconds(CLUSTER_SECONDS)),
        ClusterPart::Rolling => ("e2e", "cluster::rolling::", seconds(CLUSTER_RESTART_SECONDS)),
        ClusterPart::Nemesis => ("external", "nemesis::everything", seconds(CLUSTER_SECONDS)),
    };
    let variables =
        vec![scale, ("RQ_SEED", seed.to_string()), ("RQ_TEST_PROFILE", "release".to_owned())];
    // Run one test at a time, so that clusters do not compete for the CPUs.
    let mut start = optimized(&["-p", "rq-tests", "--test", binary, test], variables);
    start.arguments.push("--test-threads=1".to_owned());
    start
}

/// An optimized run of a suite that shows the suite's output.
fn optimized(suite: &[&str], variables: Vec<(&'static str, String)>) -> TestRun {
    TestRun::new(&[&["--release"], suite, &["--", "--nocapture"]].concat(), variables)
}

#[cfg(test)]
mod tests {
    use rq_tests::binaries::workspace_root;

    use super::*;

    fn arguments(suite: Suite, points: Option<u64>, seed: Option<u64>) -> SoakArguments {
        SoakArguments { suite, part: None, points, seconds: None, seed }
    }

    fn described(suite: Suite, points: Option<u64>, seed: Option<u64>) -> Vec<String> {
        starts(&arguments(suite, points, seed), 7).iter().map(TestRun::describe).collect()
    }

    #[test]
    fn points_and_seed_reach_the_suite() {
        let cases = [
            (
                Suite::Crash,
                "RQ_SOAK_POINTS=20 RQ_SEED=3 cargo test --release -p rq-node --lib crash",
            ),
            (
                Suite::Determinism,
                "RQ_SOAK=1 RQ_SEED=3 cargo test --release -p rq-sqlite --test apply determinism",
            ),
            (
                Suite::Storage,
                "RQ_CRASH_RUNS=20 RQ_SEED=3 cargo test --release -p rq-storage --lib log::crash",
            ),
            (
                Suite::Schedules,
                "RQ_SCHEDULES=20 RQ_SEED=3 CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS=true \
                 cargo test --release -p rq-node --lib schedules::clusters",
            ),
            (
                Suite::Kill,
                "RQ_KILL_ROUNDS=20 RQ_SEED=3 RQ_TEST_PROFILE=release \
                 cargo test --release -p rq-tests --test e2e kill::",
            ),
        ];
        for (suite, line) in cases {
            assert_eq!(described(suite, Some(20), Some(3)), [format!("{line} -- --nocapture")]);
        }
    }

    #[test]
    fn without_a_seed_one_is_chosen_and_shown() {
        assert!(described(Suite::Crash, None, None)[0].contains("RQ_SEED=7 "));
        assert!(described(Suite::Kill, None, None)[0].contains("RQ_SEED=7 "));
        assert!(described(Suite::Storage, None, None)[0].contains("RQ_SEED=7 "));
    }

    #[test]
    fn the_suites_read_these_variables() {
        let files = [
            (Suite::Crash, "crates/server/rq-node/src/testing/scenarios/crash.rs"),
            (Suite::Determinism, "crates/engine/rq-sqlite/tests/apply/determinism.rs"),
            (Suite::Sql, "crates/engine/rq-sqlite/tests/apply/fuzz.rs"),
            (Suite::Answers, "crates/engine/rq-sqlite/tests/apply/answers.rs"),
            (Suite::Storage, "crates/engine/rq-storage/src/log/crash.rs"),
            (Suite::Schedules, "crates/server/rq-node/src/testing/scenarios/schedules.rs"),
            (Suite::Kill, "tests/e2e/kill.rs"),
        ];
        for (suite, file) in files {
            let text = std::fs::read_to_string(workspace_root().join(file)).unwrap();
            for seed in [None, Some(1)] {
                for start in starts(&arguments(suite, None, seed), 7) {
                    let mut variables = start.variables.iter().map(|(name, _)| *name);
                    // These are for the harness and for Cargo.
                    let others = ["RQ_TEST_PROFILE", "CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS"];
                    let missing =
                        variables.find(|name| !others.contains(name) && !text.contains(name));
                    assert_eq!(missing, None, "{file}");
                }
            }
        }
    }

    #[test]
    fn every_cluster_part_names_an_existing_test() {
        let asked = SoakArguments {
            part: Some(ClusterPart::Races),
            ..arguments(Suite::Cluster, Some(20), Some(3))
        };
        let line = starts(&asked, 7)[0].describe();
        assert_eq!(
            line,
            "RQ_CLUSTER_RUNS=20 RQ_SEED=3 RQ_TEST_PROFILE=release cargo test --release \
             -p rq-tests --test e2e cluster::forming::races -- --nocapture --test-threads=1"
        );
        let all = described(Suite::Cluster, None, None);
        assert_eq!(all.len(), CLUSTER_PARTS.len());
        let mut text = String::new();
        for file in [
            "e2e/cluster",
            "e2e/cluster/forming",
            "e2e/cluster/images",
            "e2e/cluster/histories",
            "external/nemesis",
        ] {
            let path = workspace_root().join(format!("tests/{file}.rs"));
            text.push_str(&std::fs::read_to_string(path).unwrap());
        }
        for (line, name) in
            all.iter().zip(["mod rolling", "fn races", "fn hostile", "mod histories", "everything"])
        {
            assert!(text.contains(name), "{line}");
        }
        for variable in ["RQ_CLUSTER_RUNS", "RQ_CLUSTER_SECONDS", "RQ_SEED"] {
            assert!(text.contains(&format!("(\"{variable}\"")), "{variable}");
        }
    }

    #[test]
    fn determinism_runs_use_consecutive_seeds() {
        let lines = described(Suite::Determinism, Some(41), Some(100));
        assert_eq!(lines.len(), 3);
        for (line, seed) in lines.iter().zip([100, 120, 140]) {
            assert!(line.contains(&format!("RQ_SEED={seed} ")), "{line}");
        }
    }
}
