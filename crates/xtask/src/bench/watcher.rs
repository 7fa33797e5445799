//! The memory, CPU time and restore speed of `rqctl archive watch`, beside Litestream.
//!
//! Both run at the same time with their defaults, each on its own copy of the files, and archive to a directory. A busy
//! file has ten commits per second.

use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::Process;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Bench, programs::run, samples::median};
use crate::{failure::Failure, output};

const TOOLS: [&str; 2] = ["rq", "litestream"];
const BUSY_FILES: usize = 10;
/// Litestream restores one file per run, which takes too long for more files than this.
const RESTORED_FILES_MAX: usize = 100;
const TIMEOUT: Duration = Duration::from_secs(600);
/// The pause between the end of the first uploads and the first measurement.
const SETTLING_TIME: Duration = Duration::from_secs(4);
/// Both tools work in one burst per second, so a short round may contain the burst of only one.
pub(super) const ROUND_SECONDS_MIN: u64 = 5;

/// Prints one row for each figure.
pub(super) fn measure(bench: &Bench, is_quick: bool) -> Result<(), Failure> {
    let (rqctl, version) =
        (bench.programs.rqctl()?, run(Command::new("litestream").arg("version"))?);
    output::line(&format!(
        "| Files | Figure | rq | Litestream {} | Ratio |\n|---|---|---|---|---|",
        String::from_utf8_lossy(&version).trim()
    ));
    for count in if is_quick { [1, 10, 30] } else { [1, 100, 1000] } {
        let directory = bench.directory.join(count.to_string());
        let mut processes = start(&rqctl, &directory, count)?;
        for busy in [0, BUSY_FILES.min(count)] {
            let files = (0..busy)
                .flat_map(|number| TOOLS.map(|tool| directory.join(format!("{tool}/{number}.db"))));
            let arguments = json!({
                "processes": processes.each_ref().map(Process::id), "busy": files.collect::<Vec<_>>(),
                "rounds": bench.scale.rounds, "seconds": bench.scale.seconds.max(ROUND_SECONDS_MIN),
            });
            let rounds: Vec<[[f64; 2]; 2]> =
                serde_json::from_slice(&application("measure", &arguments)?)
                    .map_err(|error| Failure::program("python3", error.to_string()))?;
            let load = if busy == 0 { "idle".to_owned() } else { format!("{busy} busy") };
            for (figure, name) in ["memory in MB", "% of a core"].into_iter().enumerate() {
                let medians = [0, 1].map(|tool| {
                    median(rounds.iter().map(|round| round[tool][figure]).collect::<Vec<_>>())
                });
                print_row(count, &format!("{load}, {name}"), medians);
            }
        }
        processes[0].signal(Signal::TERM);
        if !processes[0].wait(TIMEOUT).success() {
            return Err(Failure::program("rqctl", processes[0].stderr().join("\n")));
        }
        drop(processes);
        if count <= RESTORED_FILES_MAX {
            let rounds = (0..bench.scale.rounds)
                .map(|_| restore(&rqctl, &directory, count))
                .collect::<Result<Vec<_>, _>>()?;
            print_row(
                count,
                "restore of all, ms",
                [0, 1]
                    .map(|tool| median(rounds.iter().map(|round| round[tool]).collect::<Vec<_>>())),
            );
        }
    }
    Ok(())
}

/// Starts both tools, and waits until they have archived every file, and rq has tested its restore.
fn start(rqctl: &Path, directory: &Path, count: usize) -> Result<[Process; 2], Failure> {
    let path = |name: &str| directory.join(name).display().to_string();
    for tool in TOOLS {
        application("create", &json!({ "directory": path(tool), "count": count }))?;
    }
    let replica = json!({ "path": path("litestream-archive") });
    let config = json!({
        "logging": { "level": "error" },
        "dbs": [{ "dir": path("litestream"), "pattern": "*.db", "watch": true, "replica": replica }],
    });
    fs::write(path("litestream.yml"), config.to_string())
        .map_err(Failure::system("writing litestream.yml"))?;
    let mut processes = [
        Process::start(rqctl, &["archive", "watch", &path("rq"), &path("rq-archive")]),
        Process::start(Path::new("litestream"), &["replicate", "-config", &path("litestream.yml")]),
    ];
    let began = Instant::now();
    for ((tool, marker), process) in
        TOOLS.into_iter().zip(["rq/proof.json", "ltx/0"]).zip(&mut processes)
    {
        while !(0..count)
            .all(|number| directory.join(format!("{tool}-archive/{number}.db/{marker}")).exists())
        {
            if process.try_wait().is_some() || began.elapsed() > TIMEOUT {
                let log = [process.stdout(), process.stderr()].concat().join("\n");
                return Err(Failure::program(tool, format!("has not archived all files: {log}")));
            }
            thread::sleep(Duration::from_millis(200));
        }
    }
    thread::sleep(SETTLING_TIME);
    Ok(processes)
}

/// The milliseconds in which each tool restores all files from its own archive, without an integrity check.
fn restore(rqctl: &Path, directory: &Path, count: usize) -> Result<[f64; 2], Failure> {
    let target =
        tempfile::tempdir_in(directory).map_err(Failure::system("creating a directory"))?;
    let began = Instant::now();
    run(Command::new(rqctl)
        .args(["restore", "run", "--no-check", "--to"])
        .arg(target.path())
        .arg(directory.join("rq-archive")))?;
    let ours = began.elapsed();
    for number in 0..count {
        let url = format!("file://{}/litestream-archive/{number}.db", directory.display());
        run(Command::new("litestream")
            .args(["restore", "-o"])
            .arg(target.path().join(number.to_string()))
            .arg(url))?;
    }
    Ok([ours, began.elapsed() - ours].map(|time| time.as_secs_f64() * 1000.0))
}

fn application(action: &str, arguments: &Value) -> Result<Vec<u8>, Failure> {
    run(Command::new("python3").args([
        "-c",
        include_str!("watcher.py"),
        action,
        &arguments.to_string(),
    ]))
}

fn print_row(count: usize, figure: &str, [ours, theirs]: [f64; 2]) {
    output::line(&format!(
        "| {count} | {figure} | {ours:.2} | {theirs:.2} | {:.2} |",
        ours / theirs
    ));
}
