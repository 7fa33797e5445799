//! Predicts the orphans that a restore of tables would leave, by comparing the keys in the source with those in the cluster.
//!
//! Only the keys of the restored tables are transferred, as SQL literals. Rows that are orphans already do not count.

use std::{fmt, path::Path};

use rq_api::{params::Params, results::Cell};
use rq_client::{Client, Statement};
use rq_sql::{literal::quote_text, quote_identifier};
use rq_terminal::{
    failure::{Exit, Failure},
    results::first_rows,
    status_line::Phase,
};

/// How many keys one query compares.
const PAGE_KEYS: usize = 5000;

/// The size of the removed keys whose children one query seeks. Each such query scans the child table.
const REMOVED_KEY_BYTES: usize = 512 << 10;

/// Lists each column of each foreign key.
const FOREIGN_KEYS: &str = r#"SELECT child.name, CAST(key.id AS TEXT), key."table", key."from", ifnull(key."to", '')
    FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS key
    WHERE child.type = 'table' ORDER BY child.name, key.id, key.seq"#;

/// One of the two databases.
#[derive(Clone, Copy)]
enum Database<'a> {
    Source(&'a Path),
    Cluster(&'a Client),
}

/// A foreign key. Its text describes the orphans that it would have.
#[derive(Clone, Debug)]
pub(super) struct ForeignKey {
    child: String,
    parent: String,
    from: Vec<String>,
    /// Empty if the key refers to the primary key.
    to: Vec<String>,
}

/// The orphans that a restore would add.
#[derive(Debug, Default)]
pub(super) struct NewOrphans {
    /// The foreign keys that would have them.
    pub(super) keys: Vec<ForeignKey>,
    /// The further tables with which the restore would add none; empty if no tables help.
    pub(super) related_tables: Vec<String>,
}

/// The two databases, and their foreign keys.
struct KeyComparison<'a> {
    source: Database<'a>,
    cluster: Database<'a>,
    source_keys: Vec<ForeignKey>,
    cluster_keys: Vec<ForeignKey>,
    /// Whether the bytes of a text mean the same in both. The source may be in UTF-16.
    has_same_encoding: bool,
}

impl fmt::Display for ForeignKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rows of {} without their parent in {}", self.child, self.parent)
    }
}

impl NewOrphans {
    /// Finds the orphans that restoring `tables` from the file `source` would add.
    pub(super) async fn find(
        client: &Client,
        source: &Path,
        tables: &[String],
    ) -> Result<Self, Failure> {
        let _phase = Phase::begin("comparing the foreign keys");
        let (source, cluster) = (Database::Source(source), Database::Cluster(client));
        let comparison = KeyComparison {
            source,
            cluster,
            source_keys: source.foreign_keys().await?,
            cluster_keys: cluster.foreign_keys().await?,
            has_same_encoding: source.rows("PRAGMA encoding").await? == [["UTF-8"]],
        };
        let keys = comparison.violated_keys(tables).await?;
        let related_tables = comparison.related_tables(tables, keys.clone()).await?;
        Ok(Self { keys, related_tables })
    }

    /// Fails if there are any.
    pub(super) fn refuse(&self) -> Result<(), Failure> {
        if self.keys.is_empty() {
            return Ok(());
        }
        let orphans: Vec<_> = self.keys.iter().map(ToString::to_string).collect();
        let mut message =
            format!("the restore would leave {}. Nothing was changed\n", orphans.join(", and "));
        if !self.related_tables.is_empty() {
            let flags: Vec<_> = self.related_tables.iter().flat_map(|it| table_flag(it)).collect();
            message += &format!(
                "To restore the related tables too, which discards their later changes, add {}\n",
                rq_text::command_line(&flags)
            );
        }
        message +=
            "To take single rows from a copy, use --as NAME. To accept the orphans, add --fk=false";
        Err(Failure::new(Exit::Refused, message))
    }
}

/// The words that select a table.
pub(super) fn table_flag(table: &str) -> Vec<String> {
    // As a separate word, such a name would be taken for a flag.
    if table.starts_with('-') {
        vec![format!("--table={table}")]
    } else {
        vec!["--table".to_owned(), table.to_owned()]
    }
}

impl KeyComparison<'_> {
    /// The foreign keys that would have new orphans after a restore of `tables`.
    async fn violated_keys(&self, tables: &[String]) -> Result<Vec<ForeignKey>, Failure> {
        let mut violated = Vec::new();
        for key in &self.cluster_keys {
            if !contains(tables, &key.child)
                && contains(tables, &key.parent)
                && self.loses_parent(key).await?
            {
                violated.push(key.clone());
            }
        }
        for key in self.source_keys.iter().filter(|key| contains(tables, &key.child)) {
            if self.restores_orphan(key, contains(tables, &key.parent)).await? {
                violated.push(key.clone());
            }
        }
        Ok(violated)
    }

    /// Adds the tables of `violated` keys until no key is violated. Returns none if that is impossible.
    async fn related_tables(
        &self,
        selected: &[String],
        mut violated: Vec<ForeignKey>,
    ) -> Result<Vec<String>, Failure> {
        let mut tables = selected.to_vec();
        while !violated.is_empty() {
            let count = tables.len();
            for table in violated.into_iter().flat_map(|key| [key.child, key.parent]) {
                if !contains(&tables, &table) && !self.source.columns(&table).await?.is_empty() {
                    tables.push(table);
                }
            }
            if tables.len() == count {
                return Ok(Vec::new());
            }
            violated = self.violated_keys(&tables).await?;
        }
        Ok(tables.split_off(selected.len()))
    }

    /// Whether a row of a table that stays refers to a row that the restore removes.
    async fn loses_parent(&self, key: &ForeignKey) -> Result<bool, Failure> {
        let Some(columns) = self.cluster.parent_columns(key).await? else { return Ok(false) };
        let is_restored = key.has_parent(self.source.parent_columns(key).await?.as_deref());
        let (parent, child) = (quote_identifier(&key.parent), quote_identifier(&key.child));
        let columns = qualified("parent", &columns);
        let list = columns.join(", ");
        let literal = self.literals(&columns);
        let is_set = not_null(&columns);
        let references = equalities(&columns, &qualified("+child", &key.from));
        let wanted = self.literals(&wanted_columns(columns.len()));

        let mut after_last = String::new();
        let mut removed = Vec::new();
        loop {
            // Find the keys of the next page that the source lacks.
            let sql = format!(
                "SELECT {literal} FROM {parent} AS parent WHERE {is_set}{after_last} ORDER BY {list} LIMIT {PAGE_KEYS}"
            );
            let page = self.cluster.rows(&sql).await?.concat();
            if let Some(last) = page.last() {
                after_last = format!(" AND ({list}) > ({last})");
                let sql = format!(
                    "SELECT {wanted} FROM (VALUES ({})) AS wanted WHERE NOT {is_restored}",
                    page.join("), (")
                );
                removed.extend(self.source.rows(&sql).await?.concat());
            }

            // Seek their children together with those of earlier pages.
            let is_last = page.len() < PAGE_KEYS;
            let removed_bytes: usize = removed.iter().map(String::len).sum();
            if !removed.is_empty() && (is_last || removed_bytes >= REMOVED_KEY_BYTES) {
                let sql = format!(
                    "SELECT '' FROM {child} AS child CROSS JOIN {parent} AS parent
                     WHERE {references} AND ({list}) IN (VALUES ({})) LIMIT 1",
                    removed.join("), (")
                );
                if !self.cluster.rows(&sql).await?.is_empty() {
                    return Ok(true);
                }
                removed.clear();
            }
            if is_last {
                return Ok(false);
            }
        }
    }

    /// Whether the restored rows include more orphans of some key than the cluster has now.
    async fn restores_orphan(
        &self,
        key: &ForeignKey,
        is_parent_restored: bool,
    ) -> Result<bool, Failure> {
        let (child, from) = (quote_identifier(&key.child), qualified("child", &key.from));
        let wanted = wanted_columns(from.len());
        let has_parent_now = key.has_parent(self.cluster.parent_columns(key).await?.as_deref());
        let rows_now = if self.cluster_keys.iter().any(|other| other.is_like(key)) {
            format!("(SELECT count(*) FROM {child} AS child WHERE {})", equalities(&from, &wanted))
        } else {
            "0".to_owned()
        };
        let rows = format!("wanted.column{}", from.len() + 1);
        let (is_candidate, is_new) = if is_parent_restored {
            let has_parent = key.has_parent(self.source.parent_columns(key).await?.as_deref());
            (format!("NOT {has_parent}"), format!("{has_parent_now} OR {rows} > {rows_now}"))
        } else {
            ("1".to_owned(), format!("NOT {has_parent_now} AND {rows} > {rows_now}"))
        };

        // Each row is a page of keys with their numbers of rows, as the operand of VALUES.
        let named =
            from.iter().enumerate().map(|(index, it)| format!("{it} AS column{}", index + 1));
        let pages = format!(
            "SELECT group_concat('(' || tuple || ')') FROM (
                 SELECT {} || ',' || amount AS tuple, row_number() OVER () / {PAGE_KEYS} AS page
                 FROM (SELECT {}, count(*) AS amount FROM {child} AS child WHERE {} GROUP BY {}) AS wanted
                 WHERE {is_candidate})
             GROUP BY page",
            self.literals(&wanted),
            Vec::from_iter(named).join(", "),
            not_null(&from),
            from.join(", ")
        );
        for page in self.source.rows(&pages).await?.concat() {
            let sql = format!("SELECT '' FROM (VALUES {page}) AS wanted WHERE {is_new} LIMIT 1");
            if !self.cluster.rows(&sql).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The expression for the values as SQL literals, separated by commas.
    fn literals(&self, values: &[String]) -> String {
        let literal = |value| {
            if !self.has_same_encoding {
                return format!("quote({value})");
            }

            // `quote` would lose what follows a NUL, and a response the bytes that are not UTF-8. Unlike a cast, the
            // concatenation gives the text no affinity.
            let bytes = format!("CAST({value} AS BLOB)");
            let is_unusual =
                format!("{value} GLOB '*[^ -~]*' OR length({value}) < length({bytes})");
            format!(
                "iif(typeof({value}) = 'text' AND ({is_unusual}), quote({bytes}) || '||''''', quote({value}))"
            )
        };
        Vec::from_iter(values.iter().map(literal)).join(" || ',' || ")
    }
}

impl ForeignKey {
    /// The condition that the key in the row `wanted` is in these `columns` of the parent.
    fn has_parent(&self, columns: Option<&[String]>) -> String {
        let Some(columns) = columns else { return "0".to_owned() };
        // As in SQLite's own check, the parent's affinity and collation apply.
        let values =
            Vec::from_iter(wanted_columns(columns.len()).iter().map(|it| format!("+{it}")));
        format!(
            "EXISTS (SELECT 1 FROM {} AS parent WHERE {})",
            quote_identifier(&self.parent),
            equalities(&qualified("parent", columns), &values)
        )
    }

    fn is_like(&self, other: &Self) -> bool {
        self.child.eq_ignore_ascii_case(&other.child)
            && self.parent.eq_ignore_ascii_case(&other.parent)
            && self.from.join("\0").eq_ignore_ascii_case(&other.from.join("\0"))
    }
}

impl Database<'_> {
    /// Runs a query whose values are all text.
    async fn rows(self, sql: &str) -> Result<Vec<Vec<String>>, Failure> {
        let unchecked = |exit, reason: &str| {
            let message = format!(
                "nothing was changed, because the foreign keys cannot be checked: {reason}; to accept orphans, add --fk=false"
            );
            Failure::new(exit, message)
        };
        match self {
            Self::Source(path) => rq_sqlite::query_file(path, sql)
                .map_err(|error| unchecked(Exit::Invalid, &error.to_string())),
            Self::Cluster(client) => {
                // The comment keeps the query out of the statistics.
                let statements = [Statement::new(format!("/*rq*/{sql}"))];
                let params = Params::default();
                let received = Box::pin(client.query(&statements, &params)).await?;
                let rows = first_rows(received).map_err(|it| unchecked(it.exit, &it.message))?;
                let text = |cell| if let Cell::Text(text) = cell { text } else { String::new() };
                Ok(rows.into_iter().map(|row| row.into_iter().map(text).collect()).collect())
            }
        }
    }

    async fn foreign_keys(self) -> Result<Vec<ForeignKey>, Failure> {
        let rows = self.rows(FOREIGN_KEYS).await?;
        let key = |rows: &[Vec<String>]| ForeignKey {
            child: rows[0][0].clone(),
            parent: rows[0][2].clone(),
            from: rows.iter().map(|row| row[3].clone()).collect(),
            to: rows.iter().map(|row| row[4].clone()).filter(|name| !name.is_empty()).collect(),
        };
        Ok(rows.chunk_by(|one, other| one[..2] == other[..2]).map(key).collect())
    }

    /// The name of each column of a table, and its position in the primary key or "0".
    async fn columns(self, table: &str) -> Result<Vec<Vec<String>>, Failure> {
        let table = quote_text(table);
        self.rows(&format!(
            "SELECT name, CAST(pk AS TEXT) FROM pragma_table_xinfo({table}) ORDER BY pk"
        ))
        .await
    }

    /// The columns to which a key refers; `None` if this database lacks any of them.
    async fn parent_columns(self, key: &ForeignKey) -> Result<Option<Vec<String>>, Failure> {
        let all = self.columns(&key.parent).await?;
        let columns: Vec<_> = if key.to.is_empty() {
            all.iter().filter(|row| row[1] != "0").map(|row| row[0].clone()).collect()
        } else {
            let exists = |name: &&String| all.iter().any(|row| row[0].eq_ignore_ascii_case(name));
            key.to.iter().filter(exists).cloned().collect()
        };
        Ok((columns.len() == key.from.len()).then_some(columns))
    }
}

fn contains(tables: &[String], name: &str) -> bool {
    tables.iter().any(|table| table.eq_ignore_ascii_case(name))
}

fn qualified(table: &str, columns: &[String]) -> Vec<String> {
    columns.iter().map(|column| format!("{table}.{}", quote_identifier(column))).collect()
}

/// The first columns of a `VALUES` clause with the alias `wanted`.
fn wanted_columns(count: usize) -> Vec<String> {
    (1..=count).map(|number| format!("wanted.column{number}")).collect()
}

fn not_null(values: &[String]) -> String {
    Vec::from_iter(values.iter().map(|value| format!("{value} NOT NULL"))).join(" AND ")
}

fn equalities(left: &[String], right: &[String]) -> String {
    let pairs = left.iter().zip(right).map(|(left, right)| format!("{left} = {right}"));
    Vec::from_iter(pairs).join(" AND ")
}
