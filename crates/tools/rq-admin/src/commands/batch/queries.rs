//! Builds the SQL of a job: the searches for keys, and the write of one batch.

use std::time::Duration;

use rq_client::{Statement, Value};
use rq_sql::{
    batch::{BatchStatement, marker},
    quote_identifier,
    schema::SchemaObject,
};

use super::key::{self, Key, RowIdRange};

/// The timeout of each query. The plan does without a count that takes longer, and the search
/// examines fewer rows at a time.
pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The alias of a subquery that has one row, and only affects the plan.
pub(super) const ONE_ROW: &str = "batch_one_row";

/// A statement that was checked against one version of the schema, and the key of its table.
#[derive(Clone, Debug)]
pub(super) struct Queries {
    /// The statement as the user has written it.
    pub(super) sql: String,
    pub(super) statement: BatchStatement,
    pub(super) key: TableKey,
    pub(super) schema_version: i64,
    /// The definitions of that version.
    pub(super) objects: Vec<SchemaObject>,
    pub(super) enforces_foreign_keys: bool,
    /// Whether SQLite computes a subquery, view or common table expression of the statement whole.
    pub(super) computes_whole_subquery: bool,
    pub(super) joins: Joins,
}

/// The statements in which SQLite chooses how to join the target with the `FROM` clause. The
/// others search that clause for each row of the target.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent finding")]
pub(super) struct Joins {
    /// The queries on the whole table.
    pub(super) in_table: bool,
    /// The search in a range of keys.
    pub(super) in_range: bool,
    /// The write of a batch.
    pub(super) in_write: bool,
    /// Whether SQLite has no index for either order, so that the single statement is quadratic too.
    pub(super) lacks_index: bool,
}

/// The columns in whose order a job visits the rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TableKey {
    pub(super) columns: Vec<String>,
    /// The `COLLATE` clause of each column. It is empty if the key has the column's own collation.
    pub(super) collations: Vec<String>,
    /// The index of the primary key; `None` if the key is the row ID.
    pub(super) index: Option<String>,
    /// Whether `VACUUM` leaves the values unchanged.
    pub(super) is_stable: bool,
}

impl Queries {
    /// The condition that the statement changes a row.
    pub(super) fn matches(&self) -> String {
        if self.joins.in_table { self.matches_by_join("1") } else { self.matches_for_each_row() }
    }

    /// Like [`Self::matches`], at a cost that depends only on the rows that meet `range`.
    pub(super) fn matches_in(&self, range: &str) -> String {
        if self.joins.in_range { self.matches_by_join(range) } else { self.matches_without_index() }
    }

    /// The condition that a row meets `range`, and is in the statement's join.
    pub(super) fn matches_by_join(&self, range: &str) -> String {
        let Some(from) = &self.statement.from else { return self.matches_for_each_row() };
        let condition = self.statement.condition.as_deref().unwrap_or("1");
        let columns = self.columns();
        format!(
            "({}) IN (SELECT {} FROM {from}, {} WHERE ({condition}) AND {range})",
            self.collated(&columns, ""),
            columns.join(", "),
            self.target()
        )
    }

    /// Like [`Self::matches`], but SQLite always searches the `FROM` clause for each row.
    pub(super) fn matches_for_each_row(&self) -> String {
        let condition = self.statement.condition.as_deref().unwrap_or("1");
        match &self.statement.from {
            // SQLite runs the first subquery of FROM again for each row. It computes any later one
            // once, and indexes the result.
            Some(from) if self.computes_whole_subquery => {
                format!(
                    "EXISTS (SELECT 1 FROM (SELECT 1) AS {ONE_ROW} CROSS JOIN {from} WHERE {condition})"
                )
            }
            Some(from) => format!("EXISTS (SELECT 1 FROM {from} WHERE {condition})"),
            None => format!("({condition})"),
        }
    }

    /// Like [`Self::matches`], but SQLite can use no index for it. With an index other than the
    /// key's, each batch would visit all matching rows.
    fn matches_without_index(&self) -> String {
        without_index(&self.matches_for_each_row())
    }

    /// A range of keys whose bounds SQLite does not know, for a query that is only explained.
    pub(super) fn any_range(&self) -> String {
        let columns = self.columns().join(", ");
        let bound = self.collated(&vec!["(SELECT 0)".to_owned(); self.key.columns.len()], "");
        format!("({columns}) > ({bound}) AND ({columns}) <= ({bound})")
    }

    /// The condition that compares a row's key with `key`.
    pub(super) fn compare(&self, operator: &str, key: &Key) -> String {
        let (columns, values) = (self.columns().join(", "), self.collated(&key.literals(), ""));
        format!("({columns}) {operator} ({values})")
    }

    /// A query on the target table.
    pub(super) fn select(&self, results: &str, condition: &str) -> String {
        let sql = format!("SELECT {results} FROM {} WHERE {condition}", self.target());
        self.after_with_clause(&sql)
    }

    /// A query for encoded keys. `direction` is empty or ` DESC`.
    pub(super) fn select_keys(&self, condition: &str, direction: &str, limit: &str) -> String {
        let mut results = self.columns();
        if self.key.index.is_some() {
            results = results.iter().map(|column| key::encode(column)).collect();
        }
        let order = self.collated(&self.columns(), direction);
        format!("{} ORDER BY {order} LIMIT {limit}", self.select(&results.join(", "), condition))
    }

    /// The write of the rows with these keys, and the size of the list of keys that it needs.
    ///
    /// It changes nothing if the schema has changed. It begins with the job's marker, by which `undo --like` finds it.
    pub(super) fn write(&self, job: &str, keys: &[Key]) -> (Statement, usize) {
        // The plans of joins have been checked only for a list of keys.
        let may_use_range = self.key.index.is_none() && self.statement.from.is_none();
        let Some(RowIdRange { first, last, gaps }) =
            may_use_range.then(|| RowIdRange::of(keys)).flatten()
        else {
            let list = Key::list(keys);
            let bytes = list.len();
            return (self.write_if(job, &self.is_in_batch(job), list, &[]), bytes);
        };

        // A scan of the range is faster than a search for each row.
        let row_id = self.columns().concat();
        let is_in_range = format!(
            "{row_id} BETWEEN ?3 AND ?4 AND {row_id} NOT IN (SELECT value FROM json_each(?1) AS batch_{job})"
        );
        let gaps = serde_json::Value::from(gaps).to_string();
        let bytes = gaps.len();
        (self.write_if(job, &is_in_range, gaps, &[first, last]), bytes)
    }

    /// The write of the matching rows that meet `is_in_batch`. That condition has `list` as its first parameter, and
    /// `bounds` from the third on.
    fn write_if(&self, job: &str, is_in_batch: &str, list: String, bounds: &[i64]) -> Statement {
        let BatchStatement { verb, assignments, from, condition, .. } = &self.statement;
        let mut sql = format!("{verb} {}", self.target());
        let condition = if from.is_some() {
            // The join needs the indexes of the other tables, so only the target's are ruled out.
            sql += &match &self.key.index {
                _ if self.joins.in_write => String::new(),
                Some(index) => format!(" INDEXED BY {}", quote_identifier(index)),
                None => " NOT INDEXED".to_owned(),
            };
            format!("({})", condition.as_deref().unwrap_or("1"))
        } else {
            self.matches_without_index()
        };
        sql.extend(assignments.iter().map(|assignments| format!(" SET {assignments}")));
        sql.extend(from.iter().map(|from| format!(" FROM {from}")));
        sql += &format!(
            " WHERE {condition} AND {is_in_batch} AND (SELECT schema_version FROM pragma_schema_version) = ?2"
        );
        let integers = [&[self.schema_version], bounds].concat();
        Statement::with(
            format!("{} {}", marker(job), self.after_with_clause(&sql)),
            std::iter::once(Value::text(list)).chain(integers.into_iter().map(Value::Integer)),
        )
    }

    /// The condition that a row's key is in the first parameter.
    fn is_in_batch(&self, job: &str) -> String {
        let (columns, values) = self.operands_of_in();
        let is_listed =
            format!("({columns}) IN (SELECT {values} FROM json_each(?1) AS batch_{job})");
        if !self.joins.in_write {
            return is_listed;
        }

        // The join finds the rows. Every index ends with the row ID, so a range narrows its search.
        let filter = without_index(&is_listed);
        match self.key.index {
            Some(_) => filter,
            None => format!("{columns} BETWEEN ?1 ->> '$[0]' AND ?1 ->> '$[#-1]' AND {filter}"),
        }
    }

    /// The query for the plan of a batch.
    pub(super) fn explain_write(&self) -> Statement {
        let (mut write, _) = self.write("0", &[]);
        // Only real batches have the marker.
        write.sql = write.sql.replacen(&marker("0"), "EXPLAIN QUERY PLAN", 1);
        write
    }

    /// SQLite uses the key's index only if the collation is on the left for one column, and on the
    /// right for several.
    fn operands_of_in(&self) -> (String, String) {
        let columns = self.columns();
        if self.key.index.is_none() {
            return (columns.concat(), "value".to_owned());
        }
        if columns.len() == 1 {
            return (self.collated(&columns, ""), key::decode("value"));
        }
        let values: Vec<_> =
            (0..columns.len()).map(|number| key::decode(&format!("value ->> {number}"))).collect();
        (columns.join(", "), self.collated(&values, ""))
    }

    pub(super) fn after_with_clause(&self, sql: &str) -> String {
        format!("{} {sql}", self.statement.with).trim_start().to_owned()
    }

    fn target(&self) -> String {
        let table = quote_identifier(&self.statement.table);
        match &self.statement.alias {
            Some(alias) => format!("main.{table} AS {}", quote_identifier(alias)),
            None => format!("main.{table}"),
        }
    }

    fn columns(&self) -> Vec<String> {
        let table =
            quote_identifier(self.statement.alias.as_ref().unwrap_or(&self.statement.table));
        self.key.columns.iter().map(|name| format!("{table}.{}", quote_identifier(name))).collect()
    }

    /// Lists one expression for each column of the key, with its collation and `suffix`.
    fn collated(&self, expressions: &[String], suffix: &str) -> String {
        let pairs = expressions.iter().zip(&self.key.collations);
        let terms: Vec<_> =
            pairs.map(|(sql, collation)| format!("{sql}{collation}{suffix}")).collect();
        terms.join(", ")
    }
}

/// The same condition, for which SQLite can use no index.
fn without_index(condition: &str) -> String {
    format!("CASE WHEN {condition} THEN 1 END")
}
