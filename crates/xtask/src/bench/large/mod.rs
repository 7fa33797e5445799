//! The cost of operations whose work can grow with the database, at two sizes a factor of ten apart.
//!
//! The multiples of the database's size show a pass over the file that an operation does not need,
//! even if the file fits into the page cache.

mod operations;
mod usage;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use self::{operations::Operations, usage::Usage};
use super::{Bench, programs::run, samples::median, table::Table};
use crate::{cli::LargeOperation, failure::Failure, output};

const HEADING: [&str; 8] = [
    "Operation",
    "Database",
    "Time, s",
    "CPU, s",
    "Read, ×",
    "Written, ×",
    "Disk, ×",
    "Write pause, ms",
];

/// The number of rows in a megabyte of the large table and its index.
const ROWS_PER_MEGABYTE: u64 = 10_000;

/// The numbers of tables for [`LargeOperation::ManyTables`].
const TABLE_COUNTS: [u32; 2] = [200, 2000];

/// The tables that every database has: one for the small writes, and one to restore.
const SMALL_TABLES: &str = "CREATE TABLE probe (n); INSERT INTO probe VALUES (0);
    CREATE TABLE settings (id INTEGER PRIMARY KEY, value TEXT);
    INSERT INTO settings SELECT value, hex(randomblob(10)) FROM generate_series(1, 100);";

const UPDATE: &str = "UPDATE t SET status = 'paid'";
const DROP_TABLE: &str = "DROP TABLE t";

/// The schema changes that `sqlite3` knows too, with their names.
const SCHEMA_CHANGES: [(&str, &str); 6] = [
    ("`ADD COLUMN`", "ALTER TABLE t ADD added NOT NULL DEFAULT 0"),
    ("`ADD COLUMN` with `CHECK`", "ALTER TABLE t ADD added DEFAULT 0 CHECK (added >= 0)"),
    ("`CREATE INDEX`", "CREATE INDEX by_total ON t (total)"),
    ("`DROP INDEX`", "DROP INDEX by_customer"),
    ("`DROP COLUMN`", "ALTER TABLE t DROP COLUMN status"),
    (
        "A table rebuild",
        "BEGIN; CREATE TABLE u (id INTEGER PRIMARY KEY, customer, status, total, note);
         INSERT INTO u SELECT * FROM t; DROP TABLE t; ALTER TABLE u RENAME TO t;
         CREATE INDEX by_customer ON t (customer); COMMIT",
    ),
];

/// The schema changes that Debian's `sqlite3` does not know.
const NEWER_SCHEMA_CHANGES: [(&str, &str); 2] = [
    ("`SET NOT NULL`", "ALTER TABLE t ALTER status SET NOT NULL"),
    ("`ALTER COLUMN … TO`", "ALTER TABLE t ALTER COLUMN status TO status TEXT DEFAULT 'new'"),
];

/// A SQLite file that operations start from.
struct Source {
    /// The size, as the table shows it.
    label: String,
    path: PathBuf,
}

/// Measures these operations with databases of `megabytes` and ten times as much. Needs `sqlite3`.
pub(super) fn measure(
    bench: &Bench,
    megabytes: u64,
    selected: &[LargeOperation],
) -> Result<(), Failure> {
    let rqctl = bench.programs.rqctl()?;
    let mut table = Table::new(&HEADING);
    for &operation in selected {
        for source in sources(bench, operation, megabytes)? {
            output::note(&format!("{operation:?}, {}", source.label));
            let bytes = fs::metadata(&source.path).map_err(Failure::system("a database"))?.len();
            let directory = bench.directory.join("operation");
            fs::create_dir(&directory).map_err(Failure::system("making a directory"))?;
            let operations = Operations { bench, rqctl: &rqctl, source: &source.path, directory };
            for (name, rounds) in run_operation(&operations, operation)? {
                let cells = row(name, &source.label, bytes, &rounds);
                output::note(&cells.join(" | "));
                table.push(cells);
            }
            fs::remove_dir_all(&operations.directory)
                .map_err(Failure::system("removing the files of an operation"))?;
        }
    }
    output::line(&table.render());
    Ok(())
}

/// Returns the name and the rounds of the operation, and of its baseline if it has one.
fn run_operation(
    operations: &Operations<'_>,
    operation: LargeOperation,
) -> Result<Vec<(&'static str, Vec<Usage>)>, Failure> {
    let with_baseline = |name: &'static str, sql: &str| -> Result<_, Failure> {
        let baseline = ("The same in `sqlite3`", operations.write_in_sqlite(sql)?);
        Ok(vec![(name, operations.write(sql)?), baseline])
    };
    Ok(match operation {
        LargeOperation::Archive => {
            vec![("A new leader resumes the archive", operations.resume_archive()?)]
        }
        LargeOperation::Join => vec![("A node joins", operations.join()?)],
        LargeOperation::Boot => vec![("`boot`", operations.boot()?)],
        LargeOperation::Rehearse => vec![("`rehearse` of `ADD COLUMN`", operations.rehearse()?)],
        LargeOperation::Update => with_baseline("`UPDATE` of all rows", UPDATE)?,
        LargeOperation::DropTable => with_baseline("`DROP TABLE`", DROP_TABLE)?,
        LargeOperation::Schema => {
            let mut results = Vec::new();
            for (name, sql) in SCHEMA_CHANGES {
                results.extend(with_baseline(name, sql)?);
            }
            for (name, sql) in NEWER_SCHEMA_CHANGES {
                results.push((name, operations.write(sql)?));
            }
            results
        }
        LargeOperation::RestoreTable | LargeOperation::ManyTables => {
            vec![("`restore run --table`, 100 rows", operations.restore_table()?)]
        }
    })
}

/// The medians of the rounds, in the order of [`HEADING`].
fn row(name: &str, label: &str, database_bytes: u64, rounds: &[Usage]) -> Vec<String> {
    let median_of = |figure: fn(&Usage) -> f64| median(rounds.iter().map(figure));
    let multiple = |bytes: f64| format!("{:.1}", bytes / database_bytes as f64);
    let pause = median(rounds.iter().filter_map(|usage| usage.pause_seconds));
    vec![
        name.to_owned(),
        label.to_owned(),
        format!("{:.2}", median_of(|usage| usage.seconds)),
        format!("{:.2}", median_of(|usage| usage.cpu_seconds)),
        multiple(median_of(|usage| usage.read_bytes)),
        multiple(median_of(|usage| usage.written_bytes)),
        multiple(median_of(|usage| usage.disk_bytes)),
        if pause.is_nan() { String::new() } else { format!("{:.0}", pause * 1000.0) },
    ]
}

/// The small and the large database of an operation.
fn sources(
    bench: &Bench,
    operation: LargeOperation,
    megabytes: u64,
) -> Result<Vec<Source>, Failure> {
    let mut sources = Vec::new();
    if operation == LargeOperation::ManyTables {
        for count in TABLE_COUNTS {
            sources.push(source(&bench.directory, format!("{count} tables"), &many_tables(count))?);
        }
    } else {
        for size in [megabytes, 10 * megabytes] {
            sources.push(source(&bench.directory, format!("{size} MB"), &large_table(size))?);
        }
    }
    Ok(sources)
}

/// Builds a database with this SQL, unless an earlier operation has built it.
fn source(directory: &Path, label: String, sql: &str) -> Result<Source, Failure> {
    let path = directory.join(format!("{}.db", label.replace(' ', "-")));
    if !path.exists() {
        output::note(&format!("making a database of {label}"));
        // The schema with many tables is too long for an argument.
        let script = directory.join("source.sql");
        let input = fs::write(&script, format!("BEGIN; {SMALL_TABLES}\n{sql}\nCOMMIT;\n"))
            .and_then(|()| File::open(&script))
            .map_err(Failure::system("writing a script"))?;
        run(Command::new("sqlite3").arg("-bail").arg(&path).stdin(input))?;
    }
    Ok(Source { label, path })
}

fn large_table(megabytes: u64) -> String {
    let rows = megabytes * ROWS_PER_MEGABYTE;
    format!(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, customer INTEGER, status TEXT, total REAL, note TEXT);
         INSERT INTO t SELECT value, value % 9973, 'new', value / 7.0, hex(randomblob(31))
         FROM generate_series(1, {rows});
         CREATE INDEX by_customer ON t (customer);"
    )
}

fn many_tables(count: u32) -> String {
    let table = |number: u32| {
        format!(
            "CREATE TABLE t{number} (id INTEGER PRIMARY KEY, name TEXT);
             CREATE INDEX by_name{number} ON t{number} (name);
             INSERT INTO t{number} VALUES (1, 'first');"
        )
    };
    (0..count).map(table).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_medians_as_multiples_of_the_database() {
        let round = |factor: f64| Usage {
            seconds: factor,
            cpu_seconds: factor / 2.0,
            read_bytes: factor * 1000.0,
            written_bytes: factor * 500.0,
            disk_bytes: 100.0,
            pause_seconds: None,
        };
        let cells = row("`boot`", "1 kB", 1000, &[round(9.0), round(3.0), round(1.0)]);
        assert_eq!(cells, ["`boot`", "1 kB", "3.00", "1.50", "3.0", "1.5", "0.1", ""]);
        let paused = Usage { pause_seconds: Some(0.25), ..round(1.0) };
        assert_eq!(row("", "", 1000, &[paused])[HEADING.len() - 1], "250");
    }
}
