//! A Compose project: the pause at a power cut beside the project's own start, and the CPU time of idle hosts.

use std::{
    env,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::compose::{ADDRESS, ComposeLab, WritingClient};

use super::{Bench, programs::run, samples::Samples, table::Table};
use crate::{failure::Failure, output};

/// Holds the number of rounds, in the process that measures within its own namespaces.
const ISOLATED_ROUNDS: &str = "RQ_BENCH_COMPOSE_ROUNDS";
const LEASE: Duration = Duration::from_secs(5);
const IDLE_TIME: Duration = Duration::from_secs(6);
/// Prints the nanoseconds for which all threads of a machine's `rqctl` processes have run.
const CPU_TIME: &str = r#"for process in $(pgrep --full '^rqctl|^/proc/self/exe --compose'); do cat /proc/$process/task/*/schedstat; done |
    awk '{ sum += $1 } END { printf "%.0f", sum }'"#;

/// Runs this program again in new namespaces.
pub(super) fn measure(bench: &Bench) -> Result<(), Failure> {
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--kill-child", "--mount-proc"]);
    command
        .arg(env::current_exe().map_err(Failure::system("locating xtask"))?)
        .args(["bench", "compose"]);
    command.env(ISOLATED_ROUNDS, bench.scale.rounds.to_string()).env("TMPDIR", &bench.directory);
    command.env("RQ_TEST_RQD", &bench.programs.rqd).env("RQ_TEST_RQCTL", bench.programs.rqctl()?);
    output::line(&String::from_utf8_lossy(&run(&mut command)?));
    Ok(())
}

/// Measures if this is the process that [`measure`] has started, and returns whether it is.
pub(super) fn measure_if_isolated() -> bool {
    let Some(rounds) =
        env::var(ISOLATED_ROUNDS).ok().and_then(|rounds| rounds.parse::<usize>().ok())
    else {
        return false;
    };
    let mut lab = ComposeLab::start(LEASE);
    lab.add_postgres();
    lab.run(0, "cd wiki; docker compose up -d");
    let own_starts: Vec<_> = (0..rounds).map(|_| own_start(&lab)).collect();
    lab.run(0, "rqctl app create wiki --from /srv/wiki --compose --yes");
    lab.start_hosts();
    let results: Vec<_> = own_starts
        .iter()
        .enumerate()
        .map(|(round, own)| {
            let [active, standby] = idle_percentages(&lab, round % 2);
            let pause = power_cut(&mut lab, round % 2);
            [
                *own,
                pause,
                pause - LEASE.as_secs_f64() - own,
                pause / (LEASE.as_secs_f64() + own),
                active,
                standby,
            ]
        })
        .collect();
    let mut table = Table::new(&["figure", "median", "least", "most"]);
    for (column, name) in [
        "docker compose up after a crash, without rq (s)",
        "pause at a power cut (s)",
        "pause beyond the lease and that start (s; target: 1.5)",
        "pause relative to the lease and that start",
        "idle active host (% of a core; target: 1)",
        "idle standby (% of a core; target: 1)",
    ]
    .into_iter()
    .enumerate()
    {
        let samples: Samples = results.iter().map(|round| round[column]).collect();
        let cells = [samples.median(), samples.smallest(), samples.largest()]
            .map(|value| format!("{:.2}", value.unwrap_or_default()));
        table.push([name.to_owned()].into_iter().chain(cells).collect());
    }
    output::line(&table.render());
    true
}

/// The seconds until the first write, if Compose creates and starts the containers on plain volumes.
fn own_start(lab: &ComposeLab) -> f64 {
    lab.run(0, "cd wiki; docker compose kill");
    let (client, start) = (WritingClient::start("192.0.2.1"), Instant::now());
    lab.run(0, "cd wiki; docker compose up -d --force-recreate");
    client.pause_since(start).as_secs_f64()
}

fn idle_percentages(lab: &ComposeLab, active: usize) -> [f64; 2] {
    let read = || {
        [active, 1 - active]
            .map(|number| lab.run(number, CPU_TIME).parse::<f64>().expect("a number"))
    };
    let (before, start) = (read(), Instant::now());
    thread::sleep(IDLE_TIME);
    let after = read();
    [0, 1].map(|host| (after[host] - before[host]) / start.elapsed().as_secs_f64() / 1e7)
}

/// The seconds until the first write after the active server has lost power. That server becomes the standby.
fn power_cut(lab: &mut ComposeLab, active: usize) -> f64 {
    let client = WritingClient::start(ADDRESS);
    client.pause_since(Instant::now());
    let start = Instant::now();
    lab.machines[active].power_off();
    let pause = start.elapsed() + client.pause_since(Instant::now());
    lab.machines[active].boot();
    lab.start_services(active);
    lab.start_host(active);
    lab.wait_for_standby(active);
    pause.as_secs_f64()
}
