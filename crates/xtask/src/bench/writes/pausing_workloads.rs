//! The tables and scripts of the pausing clients, which are the same for rq and for Postgres.

use super::tpcc;
use crate::cli::PausingWorkload;

/// How long a client waits after each statement.
pub(super) const PAUSE_MS: u32 = 2;

const TELLERS_PER_BRANCH: u32 = 10;
const ACCOUNTS_PER_BRANCH: u32 = 100_000;
const PRODUCTS_PER_BRANCH: u32 = 1000;
const WAITING_JOBS: usize = 1000;
/// The number of rows whose changes go to the outbox.
const DOCUMENTS: u32 = 4;
/// The most rows that one statement of the setup inserts.
const ROWS_PER_INSERT: u32 = 100_000;

impl PausingWorkload {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Tpcb => "TPC-B-like",
            Self::Order => "Order",
            Self::Queue => "Job queue",
            Self::Outbox => "Outbox",
            Self::HotRow => "One hot row",
            Self::Tpcc => "TPC-C",
        }
    }

    /// Whether the transactions compete for a few rows. Postgres then runs them at SERIALIZABLE.
    pub(super) fn has_hot_rows(self) -> bool {
        !matches!(self, Self::Tpcb | Self::Order)
    }

    /// The statements that create and fill the tables. `serial` is the type of a generated ID.
    pub(super) fn setup(self, scale: u32, serial: &str) -> Vec<String> {
        let create = |table: &str, columns: &str| {
            format!("CREATE TABLE {table} (id {serial} PRIMARY KEY, {columns})")
        };
        let (mut statements, contents) = match self {
            Self::Tpcb => (
                vec![
                    create("branches", "balance INTEGER"),
                    create("tellers", "balance INTEGER"),
                    create("accounts", "balance INTEGER, filler TEXT"),
                    "CREATE TABLE history (teller INTEGER, branch INTEGER, account INTEGER, \
                     delta INTEGER, time TIMESTAMP)"
                        .to_owned(),
                ],
                vec![
                    ("branches", scale, "0".to_owned()),
                    ("tellers", scale * TELLERS_PER_BRANCH, "0".to_owned()),
                    ("accounts", scale * ACCOUNTS_PER_BRANCH, format!("0, '{:84}'", "")),
                ],
            ),
            Self::Order => (
                vec![
                    create("products", "price INTEGER, stock INTEGER"),
                    create("orders", "customer INTEGER, time TIMESTAMP"),
                    create("lines", "order_id INTEGER, product INTEGER"),
                ],
                vec![("products", scale * PRODUCTS_PER_BRANCH, "100, 1000000".to_owned())],
            ),
            Self::Queue => (
                vec![
                    create("jobs", "worker INTEGER"),
                    "CREATE INDEX jobs_by_worker ON jobs (worker, id)".to_owned(),
                    format!(
                        "INSERT INTO jobs (worker) VALUES {}",
                        ["(0)"; WAITING_JOBS].join(", ")
                    ),
                ],
                Vec::new(),
            ),
            Self::Outbox => (
                vec![
                    create("documents", "version INTEGER"),
                    create("outbox", "document INTEGER, author INTEGER"),
                ],
                vec![("documents", DOCUMENTS, "0".to_owned())],
            ),
            Self::HotRow => {
                (vec![create("counter", "n INTEGER")], vec![("counter", 1, "0".to_owned())])
            }
            Self::Tpcc => (tpcc::tables(), tpcc::contents()),
        };
        for (table, rows, values) in contents {
            for first in (1..=rows).step_by(ROWS_PER_INSERT as usize) {
                let last = rows.min(first + ROWS_PER_INSERT - 1);
                statements.push(format!(
                    "INSERT INTO {table} WITH RECURSIVE numbers (n) AS \
                     (SELECT {first} UNION ALL SELECT n + 1 FROM numbers WHERE n < {last}) \
                     SELECT n, {values} FROM numbers"
                ));
            }
        }
        statements
    }

    /// The scripts for `rqctl bench`, which takes the pause as a flag.
    pub(super) fn rqctl_scripts(self, scale: u32) -> Vec<String> {
        let script = |statements: Vec<String>| {
            format!(
                "\\set id returned()\n{}{};\n",
                self.set_commands(scale),
                statements.join(";\n")
            )
        };
        self.transactions().into_iter().map(script).collect()
    }

    pub(super) fn pgbench_scripts(self, scale: u32) -> Vec<String> {
        let begin =
            if self.has_hot_rows() { "BEGIN ISOLATION LEVEL SERIALIZABLE" } else { "BEGIN" };
        let with_pause = |sql: String| {
            let returns_id = sql.ends_with("RETURNING id") || sql.contains(" AS id");
            let end = if returns_id { r" \gset" } else { ";" };
            format!("{sql}{end}\n\\sleep {PAUSE_MS} ms\n")
        };
        let script = |statements: Vec<String>| {
            let body: String = statements.into_iter().map(with_pause).collect();
            format!("{}{begin};\n{body}COMMIT;\n", self.set_commands(scale))
        };
        self.transactions().into_iter().map(script).collect()
    }

    fn set_commands(self, scale: u32) -> String {
        let command = |(name, max)| format!("\\set {name} random(1, {max})\n");
        self.variables(scale).into_iter().map(command).collect()
    }

    /// The random variables, each with its maximum.
    fn variables(self, scale: u32) -> Vec<(String, u32)> {
        let maxima: &[_] = match self {
            Self::Tpcb => &[
                ("account", scale * ACCOUNTS_PER_BRANCH),
                ("teller", scale * TELLERS_PER_BRANCH),
                ("branch", scale),
                ("delta", 100),
            ],
            Self::Order => &[
                ("customer", scale * ACCOUNTS_PER_BRANCH),
                ("product", scale * PRODUCTS_PER_BRANCH),
                ("extra", scale * PRODUCTS_PER_BRANCH),
            ],
            Self::Queue => &[("worker", 1000)],
            Self::Outbox => &[("document", DOCUMENTS), ("author", 1000)],
            Self::HotRow => &[],
            Self::Tpcc => return tpcc::variables(),
        };
        maxima.iter().map(|&(name, max)| (name.to_owned(), max)).collect()
    }

    /// The statements of each kind of transaction. All kinds are equally frequent.
    fn transactions(self) -> Vec<Vec<String>> {
        let statements: &[_] = match self {
            Self::Tpcb => &[
                "UPDATE accounts SET balance = balance + :delta WHERE id = :account",
                "SELECT balance FROM accounts WHERE id = :account",
                "UPDATE tellers SET balance = balance + :delta WHERE id = :teller",
                "UPDATE branches SET balance = balance + :delta WHERE id = :branch",
                "INSERT INTO history VALUES (:teller, :branch, :account, :delta, CURRENT_TIMESTAMP)",
            ],
            Self::Order => &[
                "SELECT price FROM products WHERE id = :product",
                "INSERT INTO orders (customer, time) VALUES (:customer, CURRENT_TIMESTAMP) RETURNING id",
                "INSERT INTO lines (order_id, product) VALUES (:id, :product)",
                "INSERT INTO lines (order_id, product) VALUES (:id, :extra)",
                "UPDATE products SET stock = stock - 1 WHERE id = :product",
            ],
            Self::Queue => &[
                "SELECT min(id) AS id FROM jobs WHERE worker = 0",
                "UPDATE jobs SET worker = :worker WHERE id = :id",
                "INSERT INTO jobs (worker) VALUES (0)",
            ],
            Self::Outbox => &[
                "UPDATE documents SET version = version + 1 WHERE id = :document",
                "INSERT INTO outbox (document, author) VALUES (:document, :author)",
            ],
            Self::HotRow => &["SELECT n AS id FROM counter", "UPDATE counter SET n = :id + 1"],
            Self::Tpcc => return vec![tpcc::new_order(), tpcc::payment()],
        };
        vec![statements.iter().copied().map(str::to_owned).collect()]
    }
}
