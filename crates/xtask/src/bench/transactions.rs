//! Sessions and interactive transactions: their throughput, how their time grows with their length, and their memory.
//!
//! `rqctl bench` generates the load, so both sides of each comparison have the same client.

use std::{path::Path, process::Command};

use rq_tests::{Node, Request};
use serde_json::{Value, json};

use super::{Bench, figures::Figure, programs::run, throughput::create_table, writes};
use crate::{
    cli::{BenchArguments, TransactionKind, TransactionPart},
    failure::Failure,
    output,
};

/// The workloads that run over both protocols: the name of their figures, and the flags of `rqctl bench`.
const WORKLOADS: [(&str, &[&str]); 3] = [
    ("insert", &[]),
    ("read", &["--workload", "read", "--level", "linearizable"]),
    ("batch", &["--transaction", "--batch", "5"]),
];

/// The number of idle sessions.
const SESSIONS: u32 = 10_000;

/// Measures the selected parts. A smoke test has a tenth of the statements and sessions.
pub(super) fn measure(bench: &mut Bench, arguments: &BenchArguments) -> Result<(), Failure> {
    let divisor = if arguments.quick { 10 } else { 1 };
    let has = |part| arguments.transactions.parts.contains(&part);
    if has(TransactionPart::Pausing) || has(TransactionPart::Neighbor) {
        writes::pausing::measure(bench, arguments)?;
    }
    if has(TransactionPart::Tpcb) {
        writes::measure_tpcb(bench)?;
    }
    if has(TransactionPart::Protocols) {
        measure_protocols(bench)?;
    }
    if has(TransactionPart::Long) {
        measure_long(bench, &arguments.transactions.kinds, divisor)?;
    }
    if has(TransactionPart::Sessions) {
        measure_sessions(bench, SESSIONS / divisor)?;
    }
    Ok(())
}

fn measure_protocols(bench: &mut Bench) -> Result<(), Failure> {
    let rqctl = bench.programs.rqctl()?;
    let (node, peer, seconds) = (bench.node("transactions"), bench.peer(), bench.scale.seconds);
    let rate = |node: &Node, flags: &[&str]| {
        load(&rqctl, node, &[flags, &["--warmup", "1s"]].concat(), seconds, "/per_second")
    };
    for round in 1..=bench.scale.rounds {
        output::note(&format!("transactions, round {round} of {}", bench.scale.rounds));
        for (name, flags) in WORKLOADS {
            let flags = [flags, &["-c", "64"]].concat();
            let over_hrana = [&flags[..], &["--hrana"]].concat();
            bench.figures.note(Figure::Hrana(name), rate(&node, &over_hrana)?);
            bench.figures.note(Figure::Native(name), rate(&node, &flags)?);
            if let Some(peer) = &peer {
                bench.figures.note_peer(Figure::Native(name), rate(peer, &flags)?);
            }
        }
    }
    Ok(())
}

fn measure_long(bench: &mut Bench, kinds: &[TransactionKind], divisor: u32) -> Result<(), Failure> {
    let (rqctl, node) = (bench.programs.rqctl()?, bench.node("long"));
    for round in 1..=bench.scale.rounds {
        output::note(&format!("long transactions, round {round} of {}", bench.scale.rounds));
        for kind in kinds {
            for statements in [1000, 10_000] {
                let (flag, figure) = match kind {
                    TransactionKind::Locking => {
                        ("--interactive", Figure::LongTransaction(statements))
                    }
                    TransactionKind::Concurrent => {
                        ("--concurrent", Figure::LongConcurrent(statements))
                    }
                    TransactionKind::Postgres => continue,
                };
                let batch = (statements / divisor).to_string();
                let flags = [flag, "--batch", &batch, "-c", "1", "--warmup", "0"];
                let milliseconds =
                    load(&rqctl, &node, &flags, bench.scale.seconds, "/latency_ms/p50")?;
                bench.figures.note(figure, milliseconds * 1e3);
            }
        }
    }
    Ok(())
}

/// The command `rqctl bench`, with its result in JSON.
pub(super) fn load_command(rqctl: &Path, node: &Node, seconds: u64) -> Command {
    let mut command = Command::new(rqctl);
    command.args(["bench", "--host", node.http_addr(), "-o", "json", "--timeout", "2m"]);
    command.args(["--duration", &format!("{seconds}s")]);
    command
}

/// Runs `rqctl bench`, and returns the number at a JSON pointer of its result. A failed request is an error.
pub(super) fn load(
    rqctl: &Path,
    node: &Node,
    flags: &[&str],
    seconds: u64,
    pointer: &str,
) -> Result<f64, Failure> {
    let printed = run(load_command(rqctl, node, seconds).args(flags))?;
    let result: Value = serde_json::from_slice(&printed).unwrap_or_default();
    let number = result.pointer(pointer).and_then(Value::as_f64);
    number.ok_or_else(|| Failure::program("rqctl bench", format!("no {pointer} in {result}")))
}

/// Measures the memory of sessions on a new node. Each has a transaction that has read a row, because a session without
/// state takes no memory at all.
fn measure_sessions(bench: &mut Bench, count: u32) -> Result<(), Failure> {
    let node = bench.node("sessions");
    create_table(&node);
    let execute = |sql| json!({ "type": "execute", "stmt": { "sql": sql } });
    let body = json!({ "requests": [execute("BEGIN"), execute("SELECT count(*) FROM foo")] });
    let request = Request::post("/v3/pipeline", body.to_string());
    let (mut connection, before) = (node.connect(), node.resident_bytes());
    for _ in 0..count {
        connection.request(&request).map_err(Failure::system("opening a session"))?;
    }
    bench.figures.note(Figure::SessionMemory, node.resident_bytes().saturating_sub(before) as f64);
    let open = node.get("/status?key=transactions.open").json();
    if open != count {
        bench.warnings.push(format!("only {open} of {count} sessions were open"));
    }
    Ok(())
}
