//! Runs one benchmark from the first request to the last response, and shows its progress.

use std::{
    io::{IsTerminal as _, stderr},
    sync::Arc,
    time::{Duration, Instant},
};

use rq_client::Client;
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, versioned},
    terminal,
};
use serde_json::{Map, Value, json};
use tokio::time::interval_at;

use super::{
    load::{Load, LoadLimits, RunningLoad},
    outcome::Outcome,
    pace::Pace,
    script::Script,
    tally::Tally,
};
use crate::cli::{BenchLoad, Metric};

/// The default timeout for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval between progress reports.
const SECOND: Duration = Duration::from_secs(1);

/// The results of a run.
pub(super) struct Measurement {
    /// The name, weight and counts of each script.
    pub(super) scripts: Vec<(String, u32, Tally)>,
    /// The counts of all scripts together.
    pub(super) total: Tally,
    /// The time from the end of the warm-up to the last successful request.
    pub(super) elapsed: Duration,
    /// The CPU utilization of the busiest sender thread, from 0 to 1.
    pub(super) busy: f64,
    /// Why the first request failed, if any did.
    pub(super) first_failure: Option<Failure>,
}

/// Runs the benchmark and returns its results.
///
/// # Errors
/// No request succeeded.
pub(super) async fn measure(
    context: &Context,
    client: &Client,
    scripts: Vec<Script>,
    args: &BenchLoad,
    is_shown: bool,
) -> Result<Measurement, Failure> {
    let begin = Instant::now();
    let from = begin + args.warmup;
    let pace = Pace::new(begin, from + args.duration, args.rate);
    let extent = LoadLimits {
        connections: args.connections,
        threads: args.threads,
        connect_timeout: context.global.connect_timeout,
        response_timeout: context.global.timeout.unwrap_or(RESPONSE_TIMEOUT),
    };
    let mut running = Load::begin(client, scripts, pace, from, extent)?;
    let load = Arc::clone(&running.load);
    let mut tallies: Vec<_> = load.scripts().iter().map(|_| Tally::new()).collect();
    let work = watch(context, &mut running, from, &mut tallies, is_shown).await;
    let total = sum(&tallies);
    let first_failure = load.first_failure().cloned();
    if total.count(Outcome::Done) == 0 {
        return Err(match first_failure {
            Some(Failure { exit, message }) => {
                let count = total.total();
                Failure::new(
                    exit,
                    format!("no request succeeded ({count} sent); the first error: {message}"),
                )
            }
            None => Failure::new(
                Exit::Failed,
                "no request was scheduled in that time: increase --duration",
            ),
        });
    }
    let names = load.scripts().iter().map(|script| (script.name.clone(), script.weight));
    Ok(Measurement {
        scripts: names.zip(tallies).map(|((name, weight), tally)| (name, weight, tally)).collect(),
        elapsed: total.elapsed(from, load.end()),
        total,
        busy: work.as_secs_f64() / begin.elapsed().as_secs_f64(),
        first_failure,
    })
}

/// Collects the counts every second until all threads finish, and returns the CPU time of the busiest one.
async fn watch(
    context: &Context,
    running: &mut RunningLoad,
    from: Instant,
    tallies: &mut [Tally],
    is_shown: bool,
) -> Duration {
    let load = Arc::clone(&running.load);
    let mut ticks = interval_at((from + SECOND).into(), SECOND);
    let (mut work, mut number, mut shown_at) = (Duration::ZERO, 0, from);
    loop {
        let is_over = tokio::select! {
            biased;
            ended = running.ended() => match ended {
                Some(time) => {
                    work = work.max(time);
                    continue;
                }
                None => true,
            },
            tick = ticks.tick() => {
                // The remaining responses are in flight, and belong to the last second.
                if tick.into_std() == load.end() {
                    continue;
                }
                false
            }
        };
        let taken = load.take();
        for (tally, taken) in tallies.iter_mut().zip(&taken) {
            tally.add(taken);
        }
        number += 1;
        if is_shown {
            show(context, number, &sum(&taken), shown_at.elapsed());
        }
        shown_at = Instant::now();
        // SQL and authorization errors will persist if no request has succeeded yet.
        let is_permanent = sum(tallies).count(Outcome::Done) == 0
            && load
                .first_failure()
                .is_some_and(|failure| matches!(failure.exit, Exit::Sql | Exit::Unauthorized));
        if is_over || is_permanent {
            return work;
        }
    }
}

fn sum(tallies: &[Tally]) -> Tally {
    let mut sum = Tally::new();
    tallies.iter().for_each(|tally| sum.add(tally));
    sum
}

/// Prints one second's metrics: as data in line-oriented formats, otherwise as text if there is a terminal.
fn show(context: &Context, number: u64, tally: &Tally, elapsed: Duration) {
    let mut data = Map::new();
    data.insert("second".to_owned(), json!(number));
    data.extend(tally.data(elapsed));
    let data = versioned(Value::Object(data));
    if context.global.output == Format::Ndjson {
        // A closed stream is reported later, when the result is printed.
        drop(terminal::print(format!("{data}\n").as_bytes()));
    } else if stderr().is_terminal() {
        let figures = [Metric::PerSecond, Metric::P50, Metric::P99, Metric::Longest];
        let figures = figures.map(|figure| format!("{} {}", figure.name(), figure.show(&data)));
        let failed = match tally.failed() {
            0 => String::new(),
            failed => format!(", {failed} failed"),
        };
        context.say(&format!("{number:>4} s: {}{failed}", figures.join(", ")));
    }
}
