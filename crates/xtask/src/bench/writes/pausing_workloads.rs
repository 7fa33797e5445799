//! The tables and scripts of the pausing clients, which are the same for rq and for Postgres.

use crate::cli::PausingWorkload;

/// How long a client waits after each statement.
pub(super) const PAUSE_MS: u32 = 2;

const TELLERS_PER_BRANCH: u32 = 10;
const ACCOUNTS_PER_BRANCH: u32 = 100_000;
const PRODUCTS_PER_BRANCH: u32 = 1000;

impl PausingWorkload {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Tpcb => "TPC-B-like",
            Self::Order => "Order",
        }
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
                    ("branches", 1, "0".to_owned()),
                    ("tellers", TELLERS_PER_BRANCH, "0".to_owned()),
                    ("accounts", ACCOUNTS_PER_BRANCH, format!("0, '{:84}'", "")),
                ],
            ),
            Self::Order => (
                vec![
                    create("products", "price INTEGER, stock INTEGER"),
                    create("orders", "customer INTEGER, time TIMESTAMP"),
                    create("lines", "order_id INTEGER, product INTEGER"),
                ],
                vec![("products", PRODUCTS_PER_BRANCH, "100, 1000000".to_owned())],
            ),
        };
        for (table, rows, values) in contents {
            for branch in 0..scale {
                let (first, last) = (branch * rows + 1, (branch + 1) * rows);
                statements.push(format!(
                    "INSERT INTO {table} WITH RECURSIVE numbers (n) AS \
                     (SELECT {first} UNION ALL SELECT n + 1 FROM numbers WHERE n < {last}) \
                     SELECT n, {values} FROM numbers"
                ));
            }
        }
        statements
    }

    /// The script for `rqctl bench`, which takes the pause as a flag.
    pub(super) fn rqctl_script(self, scale: u32) -> String {
        format!(
            "\\set id returned()\n{}{};\n",
            self.variables(scale),
            self.statements().join(";\n")
        )
    }

    pub(super) fn pgbench_script(self, scale: u32) -> String {
        let statements = self.statements().map(|sql| {
            let end = if sql.ends_with("RETURNING id") { r" \gset" } else { ";" };
            format!("{sql}{end}\n\\sleep {PAUSE_MS} ms\n")
        });
        format!("{}BEGIN;\n{}COMMIT;\n", self.variables(scale), statements.concat())
    }

    fn variables(self, scale: u32) -> String {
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
        };
        let lines = maxima.iter().map(|(name, max)| format!("\\set {name} random(1, {max})\n"));
        lines.collect()
    }

    fn statements(self) -> [&'static str; 5] {
        match self {
            Self::Tpcb => [
                "UPDATE accounts SET balance = balance + :delta WHERE id = :account",
                "SELECT balance FROM accounts WHERE id = :account",
                "UPDATE tellers SET balance = balance + :delta WHERE id = :teller",
                "UPDATE branches SET balance = balance + :delta WHERE id = :branch",
                "INSERT INTO history VALUES (:teller, :branch, :account, :delta, CURRENT_TIMESTAMP)",
            ],
            Self::Order => [
                "SELECT price FROM products WHERE id = :product",
                "INSERT INTO orders (customer, time) VALUES (:customer, CURRENT_TIMESTAMP) RETURNING id",
                "INSERT INTO lines (order_id, product) VALUES (:id, :product)",
                "INSERT INTO lines (order_id, product) VALUES (:id, :extra)",
                "UPDATE products SET stock = stock - 1 WHERE id = :product",
            ],
        }
    }
}
