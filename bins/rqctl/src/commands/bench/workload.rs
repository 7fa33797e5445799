//! Chooses the workload: the user's scripts, or built-in ones with their own table.

use std::{fs, path::Path};

use fastrand::Rng;
use jiff::Timestamp;
use rq_api::params::Params;
use rq_client::{Client, Statement};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, Cleanup},
    terminal,
};

use super::script::Script;
use crate::cli::{BenchLoad, Workload};

/// The number of rows in the table for read workloads.
const ROWS: u64 = 10_000;

/// The numbers of tellers and accounts for each branch in TPC-B.
const TELLERS: u64 = 10;
const ACCOUNTS: u64 = 100_000;

/// The tables of pgbench: the suffix of the name, and the columns.
const TPCB_TABLES: [(&str, &str); 4] = [
    ("_branches", "bid INTEGER PRIMARY KEY, bbalance INTEGER, filler TEXT"),
    ("_tellers", "tid INTEGER PRIMARY KEY, bid INTEGER, tbalance INTEGER, filler TEXT"),
    ("_accounts", "aid INTEGER PRIMARY KEY, bid INTEGER, abalance INTEGER, filler TEXT"),
    ("_history", "tid INTEGER, bid INTEGER, aid INTEGER, delta INTEGER, mtime TEXT, filler TEXT"),
];

/// The uniquely named table of a built-in workload, for one run. TPC-B has four, whose names start with that name.
#[derive(Clone, Debug)]
pub(super) struct Table {
    name: String,
    client: Client,
    workload: Workload,
    /// The number of branches in TPC-B.
    scale: u64,
}

impl Table {
    /// Chooses a name. Nothing is sent.
    pub(super) fn new(client: &Client, workload: Workload, scale: u32) -> Self {
        let mut random = Rng::new();
        let suffix: String = (0..4).map(|_| random.lowercase()).collect();
        let name = format!("rqctl_bench_{}_{suffix}", Timestamp::now().as_second());
        Self { name, client: client.clone(), workload, scale: scale.into() }
    }

    /// Creates the table, fills it if the workload reads, and runs `work`. Afterwards the table is dropped, even on failure,
    /// unless `is_kept`.
    ///
    /// # Errors
    /// `work` fails, or the table cannot be created.
    pub(super) async fn during<T>(
        &self,
        is_kept: bool,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let (tables, were) = match self.workload {
            Workload::Tpcb => (format!("tables {}_*", self.name), "were"),
            _ => (format!("table {}", self.name), "was"),
        };
        let leftover = format!("{tables} may have been left behind");
        interruption::set_remainder(&leftover);
        self.create().await?;

        let table = self.clone();
        let mut removal = Cleanup::new(leftover, async move {
            if is_kept {
                terminal::say(&format!("{tables} {were} kept"));
                return Ok(());
            }
            table.remove().await
        });
        interruption::set_remainder("the benchmark was not completed");
        self.fill().await?;
        let measured = work.await?;
        removal.run().await;
        Ok(measured)
    }

    /// The name and the columns of each table.
    fn definitions(&self) -> impl Iterator<Item = (String, &'static str)> {
        let tables = match self.workload {
            Workload::Tpcb => &TPCB_TABLES[..],
            _ => &[("", "id INTEGER PRIMARY KEY, name TEXT")],
        };
        tables.iter().map(|(suffix, columns)| (format!("{}{suffix}", self.name), *columns))
    }

    async fn create(&self) -> Result<(), Failure> {
        let create = |(name, columns)| format!("CREATE TABLE {name} ({columns})");
        self.run(self.definitions().map(create).collect()).await
    }

    async fn fill(&self) -> Result<(), Failure> {
        let insert = |suffix: &str, rows: u64, values: &str| {
            let numbers = format!("SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < {rows}");
            format!(
                "INSERT INTO {}{suffix} WITH RECURSIVE numbers (n) AS ({numbers}) SELECT NULL, {values} FROM numbers",
                self.name
            )
        };
        match self.workload {
            Workload::Insert => {}
            Workload::Read | Workload::Mixed => {
                self.run(vec![insert("", ROWS, "'row ' || n")]).await?;
            }
            Workload::Tpcb => {
                for branch in 1..=self.scale {
                    let statements = vec![
                        insert("_branches", 1, "0, NULL"),
                        insert("_tellers", TELLERS, &format!("{branch}, 0, NULL")),
                        insert("_accounts", ACCOUNTS, &format!("{branch}, 0, format('%84s', '')")),
                    ];
                    self.run(statements).await?;
                }
            }
        }
        Ok(())
    }

    async fn remove(&self) -> Result<(), Failure> {
        self.run(self.definitions().map(|(name, _)| format!("DROP TABLE {name}")).collect()).await
    }

    async fn run(&self, statements: Vec<String>) -> Result<(), Failure> {
        for sql in statements {
            let received = self.client.execute(&[Statement::new(sql)], &Params::default()).await?;
            rq_terminal::results::first_rows(received)?;
        }
        Ok(())
    }

    /// Returns the workload's scripts for this table.
    pub(super) fn scripts(&self, load: &BenchLoad) -> Result<Vec<Script>, Failure> {
        let table = &self.name;
        let insert = format!("\\set name text(10)\nINSERT INTO {table} (name) VALUES (:name)");
        let read =
            format!("\\set id random(1, {ROWS})\nSELECT id, name FROM {table} WHERE id = :id");
        let scripts: &[_] = match self.workload {
            Workload::Insert => &[("insert", 1, insert)],
            Workload::Read => &[("read", 1, read)],
            Workload::Mixed => &[("read", 9, read), ("insert", 1, insert)],
            Workload::Tpcb => &[("tpcb", 1, self.tpcb())],
        };
        let scripts =
            scripts.iter().map(|(name, weight, text)| Script::parse(name, *weight, text, load));
        scripts.collect::<Result<_, _>>().map_err(|error| Failure::new(Exit::Usage, error))
    }

    /// Moves a random amount into an account, through a teller of a branch, and records that.
    fn tpcb(&self) -> String {
        let (table, branches) = (&self.name, self.scale);
        let (tellers, accounts) = (branches * TELLERS, branches * ACCOUNTS);
        format!(
            r"\set aid random(1, {accounts})
              \set tid random(1, {tellers})
              \set bid random(1, {branches})
              \set delta random(-5000, 5000)
              UPDATE {table}_accounts SET abalance = abalance + :delta WHERE aid = :aid;
              SELECT abalance FROM {table}_accounts WHERE aid = :aid;
              UPDATE {table}_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
              UPDATE {table}_branches SET bbalance = bbalance + :delta WHERE bid = :bid;
              INSERT INTO {table}_history VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP, NULL);"
        )
    }
}

/// Reads the user's scripts.
///
/// # Errors
/// A script is unreadable or invalid.
pub(super) fn read(load: &BenchLoad) -> Result<Vec<Script>, Failure> {
    load.files.iter().map(|argument| read_one(argument, load)).collect()
}

fn read_one(argument: &str, load: &BenchLoad) -> Result<Script, Failure> {
    let weighted = argument.rsplit_once('@').and_then(|(path, weight)| {
        let weight: u32 = weight.parse().ok()?;
        Some((path, weight))
    });
    let (path, weight) = weighted.unwrap_or((argument, 1));
    if !(1..=1_000_000).contains(&weight) {
        let message = format!("{argument}: the weight must be between 1 and 1000000");
        return Err(Failure::new(Exit::Usage, message));
    }
    let bytes =
        fs::read(path).map_err(|error| Failure::new(Exit::NotFound, format!("{path}: {error}")))?;
    let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
    let wrong = |reason: String| Failure::new(Exit::Usage, format!("{path}:{reason}"));
    let text = rq_text::decode(&bytes).map_err(|error| wrong(format!(" {error}")))?;
    Script::parse(&name, weight, text, load).map_err(wrong)
}
