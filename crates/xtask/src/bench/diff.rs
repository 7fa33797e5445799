//! The time and the memory of `rqctl diff`, beside `sqldiff --summary`.

use std::{fs, path::Path};

use super::{Bench, encryption::time, samples::median};
use crate::{failure::Failure, output};

/// The number of rows in a megabyte of the table.
const ROWS_PER_MEGABYTE: u64 = 4300;

/// Compares two files in which a thousandth of the rows differ. Needs `sqlite3` and `sqldiff`.
pub(super) fn measure(bench: &Bench, megabytes: u64) -> Result<(), Failure> {
    let rqctl = bench.programs.rqctl()?;
    let [before, after] =
        ["before", "after"].map(|name| bench.directory.join(name).display().to_string());
    let fill = format!(
"CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER, status TEXT, total REAL, note TEXT);
         INSERT INTO orders SELECT value, value % 9973, 'new', value / 7.0, hex(randomblob(100)) FROM generate_series(1, {})", megabytes * ROWS_PER_MEGABYTE);
    time(Path::new("sqlite3"), &[&before, &fill])?;
    fs::copy(&before, &after).map_err(Failure::system("copying the database"))?;
    time(Path::new("sqlite3"), &[&after, "UPDATE orders SET status = 'paid' WHERE id % 1000 = 0"])?;
    let (mut rounds, mut peak) = (Vec::new(), 0);
    for _ in 0..bench.scale.rounds {
        let (baseline, _) = time(Path::new("sqldiff"), &["--summary", &before, &after])?;
        let (seconds, memory) = time(&rqctl, &["diff", &before, &after])?;
        rounds.push([seconds, seconds / baseline]);
        peak = peak.max(memory);
    }
    let [seconds, ratio] = [0, 1].map(|figure| median(rounds.iter().map(|round| round[figure])));
    output::line(&format!(
        "diff of {megabytes} MB: {seconds:.2} s, {ratio:.2} times as long as sqldiff; {} MB of memory",
        peak / 1_000_000
    ));
    Ok(())
}
