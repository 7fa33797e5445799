//! `bench`: measures a cluster's throughput and latency.
//!
//! `script` generates requests from the user's SQL or a built-in `workload`. `load` sends them over each `connection`
//! on the schedule of `pace`; `outcome` classifies the responses and `tally` counts them. `measure` performs one run,
//! `report` and `compare` present its results, and `check` assesses the disk from two runs. `hrana` is the other protocol.

mod check;
mod compare;
mod connection;
mod hrana;
mod load;
mod measure;
mod outcome;
mod pace;
mod report;
mod script;
mod tally;
mod workload;

use rq_client::{Client, Request, StatusCode};
use rq_command::{Context, rqlite::RqliteNode};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption, terminal,
};

use self::{compare::Baseline, measure::measure, script::Delivery, workload::Table};
use crate::cli::{Bench, BenchCheck, BenchLoad, Workload};

/// `bench`.
pub(super) async fn run(context: &Context, args: &Bench) -> Result<(), Failure> {
    let change = "This puts load on the cluster. Built-in workloads write to a temporary table";
    if !context.agree(change, None, &[])? {
        return Ok(());
    }
    match args.question {
        Some(BenchCheck::Check) => check::run(context, &args.load).await,
        None => compared(context, &args.load).await,
    }
}

/// Runs the benchmark, and compares it with the `--compare` baseline if there is one.
async fn compared(context: &Context, args: &BenchLoad) -> Result<(), Failure> {
    let baseline = args.compare.as_deref();
    let baseline = baseline.map(|path| Baseline::read(path, args.figure, args.tolerance));
    let baseline = baseline.transpose()?;
    if args.scale.is_some() && args.workload != Workload::Tpcb {
        return Err(Failure::new(Exit::Usage, "--scale requires --workload tpcb"));
    }
    let client = context.client()?;
    let table = Table::new(&client, args.workload, args.scale.unwrap_or(1));
    let is_ours = args.files.is_empty();
    let scripts = if is_ours { table.scripts(args)? } else { workload::read(args)? };
    if args.queue && !scripts.iter().any(|script| script.is_queued) {
        let message = "--queue requires a script that only writes";
        return Err(Failure::new(Exit::Usage, message));
    }
    // Direct connections need each host's scheme confirmed. The load reports a host that fails.
    for host in client.hosts() {
        if !host.is_https() && client.direct(host)?.is_none() {
            drop(client.for_member(host.clone())?.send(Request::get("/health")).await);
        }
    }
    if args.queue {
        check_queue(&client).await?;
    }
    if Delivery::of(args) != Delivery::Native {
        check_hrana(&client).await?;
    }
    let settings = report::settings(args, &scripts);
    for difference in baseline.iter().flat_map(|baseline| baseline.differences(&settings)) {
        terminal::warn(&format!("the baseline was measured with different settings: {difference}"));
    }
    let environment = report::environment(&client).await?;
    interruption::set_remainder("the benchmark was not completed");
    let measured = measure(context, &client, scripts, args, true);
    let measured =
        if is_ours { table.during(args.keep, measured).await? } else { measured.await? };
    let report = report::report(&measured, &settings, &environment, baseline.as_ref());
    context.print(&report)?;
    if let Some(first) = &measured.first_failure {
        let (failed, total) = (measured.total.failed(), measured.total.total());
        let message = format!(
            "{failed} of {} failed; the first error: {}",
            rq_text::counted(total, "request"),
            first.message
        );
        return Err(Failure::new(Exit::Sql, message));
    }
    baseline.map_or(Ok(()), |baseline| baseline.check(&report.data))
}

/// Refuses a server that does not have libSQL's protocol.
async fn check_hrana(client: &Client) -> Result<(), Failure> {
    let response = client.send(Request::get("/v3")).await?;
    if response.status() == StatusCode::NOT_FOUND {
        let message = format!(
            "{} runs rqlite, which has neither Hrana nor interactive transactions; --transaction sends \
             each script as one atomic request to /db/*",
            response.host()
        );
        return Err(Failure::new(Exit::Incompatible, message));
    }
    Ok(())
}

/// Refuses queued writes through a follower of rqlite that has `-auth`. It forwards them without credentials and retries
/// forever, which blocks its queue until it restarts.
async fn check_queue(client: &Client) -> Result<(), Failure> {
    for host in client.hosts() {
        let node = RqliteNode::probe(&client.for_member(host.clone())?).await;
        if node.is_some_and(|node| node.has_auth && !node.is_leader) {
            let message = format!(
                "{host} runs rqlite with -auth, and is not known to be the leader. A follower would forward queued writes \
                 without credentials, and retry them until it is restarted. Point --host at the leader alone (rqctl leader \
                 show) as a user with the status permission, or omit --queue"
            );
            return Err(Failure::new(Exit::Incompatible, message));
        }
    }
    Ok(())
}
