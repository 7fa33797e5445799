//! The cost of the history of writes, beside a node with `-history-keep 0`; and the time to find and to undo a write.

use std::{path::Path, time::Instant};

use rq_tests::Node;
use serde_json::json;

use super::{Bench, encryption::time, samples::median, table::Table, transactions::load};
use crate::{failure::Failure, output};

/// The name of each figure with its samples, in the order of the first round.
#[derive(Default)]
struct Samples(Vec<(String, Vec<f64>)>);

impl Samples {
    fn add(&mut self, name: &str, value: f64) {
        match self.0.iter_mut().find(|(known, _)| known == name) {
            Some((_, values)) => values.push(value),
            None => self.0.push((name.to_owned(), vec![value])),
        }
    }
}

/// Measures all figures. A smoke test (`is_quick`) has a thousandth of the rows and of the writes.
pub(super) fn measure(bench: &Bench, is_quick: bool) -> Result<(), Failure> {
    let (rqctl, rows) = (bench.programs.rqctl()?, if is_quick { 1000 } else { 1_000_000 });
    let mut samples = Samples::default();
    for round in 1..=bench.scale.rounds {
        output::note(&format!("history, round {round} of {}", bench.scale.rounds));
        let mut nodes = [
            bench.node(&format!("history-{round}")),
            bench.node_with(&format!("no-history-{round}"), &["-history-keep", "0"]),
        ];
        for connections in ["1", "64"] {
            let mut rates = [0.0; 2];
            for side in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
                rates[side] = load(
                    &rqctl,
                    &nodes[side],
                    &["-c", connections, "--warmup", "300ms"],
                    bench.scale.seconds,
                    "/per_second",
                )?;
            }
            samples.add(
                &format!("small writes with -c {connections}: throughput, ratio"),
                rates[0] / rates[1],
            );
        }
        measure_large_writes(&rqctl, &mut nodes, rows, &mut samples)?;
        measure_migrations(&rqctl, &nodes, rows, &mut samples)?;
    }
    if bench.scale.large_bytes > 0 {
        measure_searches(bench, &rqctl, rows, &mut samples)?;
    }
    let mut table = Table::new(&["figure", "median", "lowest", "highest"]);
    for (name, mut values) in samples.0 {
        values.sort_by(f64::total_cmp);
        let figures = [median(values.iter().copied()), values[0], values[values.len() - 1]];
        table
            .push([name].into_iter().chain(figures.map(|figure| format!("{figure:.2}"))).collect());
    }
    output::line(&table.render());
    Ok(())
}

fn measure_large_writes(
    rqctl: &Path,
    nodes: &mut [Node; 2],
    rows: u32,
    samples: &mut Samples,
) -> Result<(), Failure> {
    for node in nodes.iter_mut() {
        fill(node, rows)?;
        // A restart resets the peak memory.
        node.stop();
        node.restart();
    }
    let [node, baseline] = nodes;
    for (name, sql) in [
        ("UPDATE", "UPDATE orders SET status = 'paid'"),
        ("DELETE", "DELETE FROM orders WHERE id > 0"),
    ] {
        let ((_, without), (id, with)) = (timed_write(baseline, sql)?, timed_write(node, sql)?);
        samples.add(&format!("{name} of {rows} rows: seconds"), with);
        samples.add(&format!("{name}: time, ratio"), with / without);
        if name == "UPDATE" {
            samples.add(
                "UPDATE: additional memory, MB",
                (node.peak_resident_bytes() as f64 - baseline.peak_resident_bytes() as f64) / 1e6,
            );
        }
        let (seconds, memory) = time(rqctl, &["--host", node.http_addr(), "undo", &id, "--yes"])?;
        samples.add(&format!("undo of {name}: time, ratio to the write"), seconds / with);
        samples.add(&format!("undo of {name}: memory of rqctl, MB"), memory as f64 / 1e6);
        samples.add(
            &format!("undo of {name}: memory of the node, MB"),
            node.peak_resident_bytes() as f64 / 1e6,
        );
    }
    Ok(())
}

fn measure_migrations(
    rqctl: &Path,
    nodes: &[Node; 2],
    rows: u32,
    samples: &mut Samples,
) -> Result<(), Failure> {
    for node in nodes {
        timed_write(node, "DROP TABLE orders")?;
        fill(node, rows)?;
    }
    let [node, baseline] = nodes;
    for (name, column, value) in [
        ("that loses nothing", ", note TEXT", ", note"),
        ("that drops a column", "", ""),
        ("that empties a column", ", note TEXT", ", NULL"),
    ] {
        let rebuild = format!(
            "CREATE TABLE new (id INTEGER PRIMARY KEY, customer INTEGER NOT NULL, status TEXT, total REAL{column});
             INSERT INTO new SELECT id, customer, status, total{value} FROM orders;
             DROP TABLE orders; ALTER TABLE new RENAME TO orders"
        );
        let (id, forward) = timed_write(node, &rebuild)?;
        let (backward, _) = time(rqctl, &["--host", node.http_addr(), "undo", &id, "--yes"])?;
        samples.add(&format!("rebuild {name}: seconds"), forward);
        samples.add(
            &format!("undo of a rebuild {name}: time, ratio to the rebuild"),
            backward / forward,
        );
    }
    let sql = "ALTER TABLE orders DROP COLUMN note";
    let ((_, without), (_, with)) = (timed_write(baseline, sql)?, timed_write(node, sql)?);
    samples.add("DROP COLUMN: time, ratio", with / without);
    Ok(())
}

/// Searches for a large write that is followed by ten times as many small ones as it has rows.
fn measure_searches(
    bench: &Bench,
    rqctl: &Path,
    rows: u32,
    samples: &mut Samples,
) -> Result<(), Failure> {
    output::note(&format!("sending {} small writes for the searches", 10 * rows));
    let node = bench.node("searches");
    fill(&node, rows)?;
    let mut writes = 0.0;
    while writes < 10.0 * f64::from(rows) {
        writes += load(
            rqctl,
            &node,
            &["-c", "256", "--warmup", "0"],
            bench.scale.seconds,
            "/per_second",
        )? * bench.scale.seconds as f64;
    }
    for _ in 0..bench.scale.rounds {
        for (name, flags) in [
            ("a large write", &["--min-rows", &rows.to_string()][..]),
            ("a row's changes", &["--table", "orders", "--row", "731"]),
        ] {
            let (seconds, _) =
                time(rqctl, &[&["--host", node.http_addr(), "history"], flags].concat())?;
            samples.add(&format!("finding {name} among {writes:.0} writes: seconds"), seconds);
        }
    }
    Ok(())
}

fn fill(node: &Node, rows: u32) -> Result<(), Failure> {
    let sql = format!(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER, status TEXT, total REAL, note TEXT);
         WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
         INSERT INTO orders SELECT i, i % 9973, 'new', i / 7.0, hex(randomblob(16)) FROM n"
    );
    timed_write(node, &sql).map(drop)
}

/// Returns the ID of the write, and its duration in seconds.
fn timed_write(node: &Node, sql: &str) -> Result<(String, f64), Failure> {
    let began = Instant::now();
    let response = node.post("/db/execute", json!([sql]).to_string());
    let id =
        response.header("x-rq-write").ok_or_else(|| Failure::program("rqd", response.text()))?;
    Ok((id.to_owned(), began.elapsed().as_secs_f64()))
}
