//! A typical job through each interface, beside the same job in `sqlite3`.
//!
//! Each round has a new node and a new file, and times one shell command on each. `sqlite3` uses a
//! WAL and syncs every commit, as a node does.

use std::{fs, process::Command, time::Instant};

use serde_json::json;

use super::{Bench, programs::run, samples::median, table::Table};
use crate::{failure::Failure, output};

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, amount REAL);";
const ROWS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200000) \
                    INSERT INTO t SELECT i, 'customer number ' || i, i / 8.0 FROM n;";
const BLOBS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) \
                     INSERT INTO t (name) SELECT randomblob(100000) FROM n;";
const SEARCH: &str = "CREATE VIRTUAL TABLE search USING fts5 (name); \
                      CREATE TRIGGER indexing AFTER INSERT ON t \
                      BEGIN INSERT INTO search VALUES (new.name); END;";

/// The commands run in the directory of the input files, with the node's address in `RQ_HOST`.
struct Job {
    name: &'static str,
    /// What the database has besides [`TABLE`].
    contents: &'static str,
    command: &'static str,
    /// The arguments of `sqlite3` after the file.
    baseline: &'static str,
}

const JOBS: &[Job] = &[
    Job {
        name: "/db/query: 200,000 rows",
        contents: ROWS,
        command: r#"curl -fsS "$RQ_HOST/db/query?q=SELECT+*+FROM+t""#,
        baseline: "-json 'SELECT * FROM t'",
    },
    Job {
        name: "libSQL's sequence: 2,000 inserts",
        contents: "",
        command: r#"curl -fsS "$RQ_HOST/v3/pipeline" --data-binary @sequence.json"#,
        baseline: "<inserts.sql",
    },
    Job {
        name: "rqsh: 2,000 inserts",
        contents: "",
        command: "rqsh -f inserts.sql",
        baseline: "<inserts.sql",
    },
    Job {
        name: "rqsh: 500 writes with a full-text index",
        contents: SEARCH,
        command: "rqsh -f selects.sql",
        baseline: "<selects.sql",
    },
    Job {
        name: "rqsh: 500 new tables",
        contents: "",
        command: "rqsh -f tables.sql",
        baseline: "<tables.sql",
    },
    Job {
        name: "rqsh: 20 MB of BLOBs",
        contents: BLOBS,
        command: "rqsh -o quote -c 'SELECT * FROM t'",
        baseline: "-quote 'SELECT * FROM t'",
    },
    Job {
        name: "rqctl load: 200,000 rows of CSV",
        contents: "",
        command: "rqctl load rows.csv --table t --yes",
        baseline: "'.import --csv --skip 1 rows.csv t'",
    },
];

/// Measures all jobs, and prints their table.
pub(super) fn measure(bench: &Bench) -> Result<(), Failure> {
    write_inputs(bench)?;

    let mut table = Table::new(&["job", "rq, ms", "sqlite3, ms", "sqlite3 / rq"]);
    for (number, job) in JOBS.iter().enumerate() {
        output::note(job.name);
        let rounds = (0..bench.scale.rounds)
            .map(|round| measure_round(bench, job, &format!("job-{number}-{round}")))
            .collect::<Result<Vec<_>, _>>()?;
        table.push(vec![
            job.name.to_owned(),
            format!("{:.0}", median(rounds.iter().map(|[own, _]| *own))),
            format!("{:.0}", median(rounds.iter().map(|[_, baseline]| *baseline))),
            format!("{:.2}", median(rounds.iter().map(|[own, baseline]| baseline / own))),
        ]);
    }
    output::line(&table.render());
    Ok(())
}

fn write_inputs(bench: &Bench) -> Result<(), Failure> {
    let lines = |count: u32, line: fn(u32) -> String| (1..=count).map(line).collect::<String>();
    let inserts = lines(2000, |id| format!("INSERT INTO t VALUES ({id}, 'name {id}', 0.5);\n"));
    // Unlike plain inserts, these statements each get a request of their own.
    let selects = lines(500, |id| format!("INSERT INTO t SELECT {id}, 'name {id}', 0.5;\n"));
    let tables = lines(500, |id| format!("CREATE TABLE t{id} (id INTEGER PRIMARY KEY, a, b);\n"));
    let rows = lines(200_000, |id| format!("{id},customer number {id},{id}.25\n"));
    let sequence = json!({"requests": [{"type": "sequence", "sql": inserts}, {"type": "close"}]});

    for (name, text) in [
        ("sequence.json", sequence.to_string()),
        ("inserts.sql", inserts),
        ("selects.sql", selects),
        ("tables.sql", tables),
        ("rows.csv", format!("id,name,amount\n{rows}")),
    ] {
        fs::write(bench.directory.join(name), text).map_err(Failure::system("writing an input"))?;
    }
    Ok(())
}

/// The milliseconds that a job takes with rq, and with `sqlite3`.
fn measure_round(bench: &Bench, job: &Job, name: &str) -> Result<[f64; 2], Failure> {
    let schema = format!("{TABLE} {}", job.contents);
    let node = bench.node(name);
    node.execute(&json!([schema]).to_string());
    let file = bench.directory.join(format!("{name}.db"));
    run(Command::new("sqlite3").arg(file).args(["PRAGMA journal_mode = WAL", &schema]))?;

    let programs = bench.programs.rqd.with_file_name("");
    let time = |command: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!(r#"PATH="$0:$PATH"; {command} >/dev/null"#)]).arg(&programs);
        shell.current_dir(&bench.directory).env("RQ_HOST", node.http_addr());
        let began = Instant::now();
        run(&mut shell).map(|_| began.elapsed().as_secs_f64() * 1000.0)
    };
    Ok([time(job.command)?, time(&format!("sqlite3 {name}.db {}", job.baseline))?])
}
