//! `--existing`: finds a table's unique keys, and builds the SQL that skips or updates existing rows.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use rq_api::results::Cell;
use rq_client::{Statement, Value};
use rq_sql::{
    literal::quote_text,
    quote_identifier,
    token::{TokenKind, tokens},
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    cli::Existing,
    table::{Column, Kind, Table},
};

/// The name under which the primary key is listed.
const PRIMARY: &str = "";

/// The keys and the required columns of a table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// The columns of the primary key and of each unique index. For an expression index, the columns that it mentions.
    keys: BTreeMap<String, Vec<String>>,
    /// The columns that are NOT NULL and have no default.
    required: Vec<String>,
    /// The keys that can let equal rows pass: indexes with a WHERE clause or an expression.
    partial: BTreeSet<String>,
    /// For such an index, the condition under which it keeps a row from being inserted twice.
    coverage: Vec<String>,
    /// The column that gets a new row ID in place of NULL.
    rowid: Option<String>,
    /// Whether a column may have a collation.
    has_collations: bool,
    /// Whether the table may have a row in `sqlite_sequence`.
    has_sequences: bool,
    /// The default of each column that has one, as SQL.
    defaults: BTreeMap<String, String>,
}

impl Keys {
    /// The query for the keys and the columns of a table. The first value of a row says what it describes.
    pub(crate) fn query(table: &str) -> Statement {
        let sql = "SELECT 'key', '', name, 0 FROM pragma_table_info(?1) WHERE pk UNION ALL \
                   SELECT 'rowid', '', name, 0 FROM pragma_table_info(?1) \
                   WHERE pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') UNION ALL \
                   SELECT 'sequences', '', '', 0 FROM sqlite_schema WHERE name = 'sqlite_sequence' AND EXISTS \
                   (SELECT 1 FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE AND sql LIKE '%autoincrement%') UNION ALL \
                   SELECT 'collations', '', '', 0 FROM sqlite_schema \
                   WHERE name = ?1 COLLATE NOCASE AND sql LIKE '%collate%' UNION ALL \
                   SELECT 'required', '', name, 0 FROM pragma_table_info(?1) WHERE \"notnull\" AND NOT pk AND dflt_value IS NULL UNION ALL \
                   SELECT 'default', name, dflt_value, 0 FROM pragma_table_info(?1) WHERE dflt_value IS NOT NULL UNION ALL \
                   SELECT 'index', l.name, s.sql, 0 FROM pragma_index_list(?1) l, sqlite_schema s \
                   WHERE s.name = l.name AND l.\"unique\" AND s.sql NOT NULL UNION ALL \
                   SELECT iif(i.name IS NULL, 'expression', 'key'), l.name, \
                   coalesce(i.name, (SELECT substr(sql, instr(sql, '(')) FROM sqlite_schema WHERE name = l.name)), \
                   l.partial OR i.name IS NULL \
                   FROM pragma_index_list(?1) l, pragma_index_info(l.name) i WHERE l.\"unique\"";
        Statement::with(sql, [Value::text(table)])
    }

    /// Describes the keys of a table, given the rows of [`Self::query`].
    pub(crate) fn new(table: &Table, rows: Vec<Vec<Cell>>) -> Self {
        let mut found = Self::default();
        let mut definitions = Vec::new();
        for row in rows {
            let Ok([Cell::Text(what), Cell::Text(name), Cell::Text(text), is_partial]) =
                <[Cell; 4]>::try_from(row)
            else {
                continue;
            };
            if matches!(is_partial, Cell::Integer(1)) {
                found.partial.insert(name.clone());
            }
            match what.as_str() {
                "key" => found.keys.entry(name).or_default().push(text),
                "rowid" => found.rowid = Some(text),
                "sequences" => found.has_sequences = true,
                "collations" => found.has_collations = true,
                "required" => found.required.push(text),
                "index" => definitions.push((name, text)),
                "default" => drop(found.defaults.insert(name, text)),
                _ => {
                    let words = tokens(&text).take_while(|token| !token.is_word("where"));
                    let named = words.filter_map(|token| table.position(&token.name()?));
                    let named = named.map(|column| table.columns[column].name.clone());
                    found.keys.entry(name).or_default().extend(named);
                }
            }
        }
        found.keys.retain(|_, columns| !columns.is_empty());

        definitions.retain(|(name, _)| found.partial.contains(name));
        found.coverage = definitions.iter().filter_map(|(_, sql)| coverage_of(sql)).collect();
        found
    }

    /// Whether this column is a part of a key.
    pub(crate) fn include(&self, column: &String) -> bool {
        self.keys.values().any(|key| key.contains(column))
    }

    /// Rejects a file that contains no complete key, since all its rows would be inserted as duplicates.
    pub(crate) fn expect_one(&self, table: &Table) -> Result<(), Failure> {
        let is_given =
            |name: &String| table.columns.iter().any(|it| it.is_imported && it.name == *name);
        if self.keys.values().any(|columns| columns.iter().all(is_given)) {
            return Ok(());
        }
        let name = &table.name;
        let reason = match self.keys.values().next() {
            Some(key) => {
                format!("the file contains no key of table {name}, such as {}", key.join(", "))
            }
            None => format!("table {name} has no primary key and no unique index"),
        };
        let message =
            format!("{reason}, so --existing cannot match existing rows. Nothing was changed");
        Err(Failure::new(Exit::Invalid, message))
    }

    /// Whether the table could accept this row twice, because the row has NULL in every key. NULL equals nothing there.
    pub(crate) fn admits_twice(&self, table: &Table, cells: &[(usize, Value)]) -> bool {
        if self.keys.is_empty() {
            return false;
        }
        let has_value = |name: &String| {
            cells
                .iter()
                .any(|(it, value)| table.columns[*it].name == *name && *value != Value::Null)
        };
        let mut complete = self.keys.iter().filter(|(name, _)| !self.partial.contains(*name));
        !complete.any(|(_, columns)| columns.iter().all(has_value))
    }

    /// The condition that the table has no row that equals this one in all imported columns. `values` are the row's
    /// columns and their SQL expressions.
    pub(crate) fn absence(&self, table: &Table, values: &[(&str, String)]) -> String {
        let mut tests = vec!["1".to_owned()];
        for column in table.columns.iter().filter(|column| column.is_imported) {
            let given = values.iter().find(|(name, _)| *name == column.name);
            let Some(value) =
                given.map(|(_, value)| value.as_str()).or_else(|| self.default_of(&column.name))
            else {
                continue;
            };
            let name = quote_identifier(&column.name);
            if self.rowid.as_ref() == Some(&column.name) {
                tests.push(format!("({value} IS NULL OR {name} = {value})"));
                continue;
            }
            // An index is used only with the column's own collation, which may ignore differences.
            if self.include(&column.name) {
                tests.push(format!("{name} IS {value}"));
            }
            tests.push(format!("{name} IS {value} COLLATE BINARY"));
        }
        let name = quote_identifier(&table.name);
        let search = format!("NOT EXISTS (SELECT 1 FROM {name} WHERE {})", conjunction(&tests));

        // That search may read the whole table, so it is left to rows that no index would reject.
        let covered = self.coverage.iter().filter_map(|it| self.evaluate(it, table, values));
        covered.rfold(search, |rest, covered| format!("CASE WHEN {covered} THEN 1 ELSE {rest} END"))
    }

    /// A subquery for the value of `condition` on the new row; `None` if it needs a value that only
    /// the insert determines.
    fn evaluate(
        &self,
        condition: &str,
        table: &Table,
        values: &[(&str, String)],
    ) -> Option<String> {
        let names = || tokens(condition).filter_map(|token| token.name());
        if names().any(|name| table.computed.iter().any(|it| it.eq_ignore_ascii_case(&name))) {
            return None;
        }

        let named = names().filter_map(|name| table.position(&name));
        let has_string = tokens(condition).any(|token| token.kind == TokenKind::String);
        let mut row = vec!["1".to_owned()];
        for column in named.collect::<BTreeSet<_>>().into_iter().map(|at| &table.columns[at]) {
            // Outside of its column, a value lacks the collation, and a string is not read as a number.
            if has_string && (self.has_collations || column.kind != Kind::Plain) {
                return None;
            }
            let value = match values.iter().find(|(name, _)| *name == column.name) {
                Some((_, value)) => value.as_str(),
                None if self.rowid.as_ref() == Some(&column.name) => return None,
                None => self.default_of(&column.name)?,
            };
            row.push(format!("{} AS {}", as_stored(column, value), quote_identifier(&column.name)));
        }
        let name = quote_identifier(&table.name);
        Some(format!("(SELECT {condition} FROM (SELECT {}) AS {name})", row.join(",")))
    }

    /// If SQLite could give a row without an ID that of a later row of the file, which would then
    /// count as existing: the ID column, and an expression that avoids those IDs. It is NULL as long
    /// as SQLite's own choice is safe.
    pub(crate) fn safe_id(
        &self,
        table: &Table,
        after_gaps: &BTreeMap<usize, RangeInclusive<i64>>,
    ) -> Option<(&str, String)> {
        let column = self.rowid.as_deref()?;
        let later = after_gaps.get(&table.position(column)?)?;
        let (name, id) = (quote_identifier(&table.name), quote_identifier(column));

        let mut highest = format!("ifnull((SELECT max({id}) FROM {name}), 0)");
        if self.has_sequences {
            let sequence = format!(
                "SELECT seq FROM sqlite_sequence WHERE name = {} COLLATE NOCASE",
                quote_text(&table.name)
            );
            highest = format!("max({highest}, ifnull(({sequence}), 0))");
        }
        let (first, last) = (later.start(), later.end());
        Some((column, format!("iif({highest} + 1 BETWEEN {first} AND {last}, {last} + 1, NULL)")))
    }

    /// What a column gets if a row omits it, or `None` if that is not a constant.
    fn default_of(&self, column: &str) -> Option<&str> {
        let default = self.defaults.get(column).map_or("NULL", String::as_str);
        let is_constant = tokens(default).all(|token| match token.kind {
            TokenKind::Word => ["null", "true", "false"].iter().any(|word| token.is_word(word)),
            TokenKind::String | TokenKind::Number | TokenKind::Blob => true,
            _ => token.text == "-",
        });
        is_constant.then_some(default)
    }

    /// The required columns that a row lacks, each with a subquery for the existing value. SQLite checks NOT NULL
    /// before it looks for a conflict. `values` are the row's columns and their SQL expressions.
    pub(crate) fn kept(&self, table: &str, values: &[(&str, String)]) -> Vec<(&str, String)> {
        let value = |name: &String| values.iter().find(|(column, _)| column == name);
        let test = |name: &String| Some(format!("{}={}", quote_identifier(name), value(name)?.1));
        let mut keys = self.keys.values();
        let key = keys.find_map(|key| key.iter().map(test).collect::<Option<Vec<_>>>());
        let Some(key) = key.map(|tests| tests.join(" AND ")) else { return Vec::new() };
        let lacking = self.required.iter().filter(|name| value(name).is_none());
        let kept = |name: &str| {
            format!(
                "(SELECT {} FROM {} WHERE {key})",
                quote_identifier(name),
                quote_identifier(table)
            )
        };
        lacking.map(|name| (name.as_str(), kept(name))).collect()
    }

    /// The `ON CONFLICT` clause for inserting these cells.
    pub(crate) fn clause(
        &self,
        existing: Existing,
        table: &Table,
        cells: &[(usize, Value)],
    ) -> String {
        let names = cells.iter().map(|(column, _)| &table.columns[*column].name);
        let changes: Vec<_> = names
            .filter(|name| self.keys.get(PRIMARY).is_none_or(|key| !key.contains(name)))
            .map(|name| format!("{0}=excluded.{0}", quote_identifier(name)))
            .collect();
        match existing {
            // SQLite allows no such clause after DEFAULT VALUES.
            _ if cells.is_empty() => String::new(),
            Existing::Update if !changes.is_empty() => {
                format!(" ON CONFLICT DO UPDATE SET {}", changes.join(","))
            }
            _ => " ON CONFLICT DO NOTHING".to_owned(),
        }
    }
}

/// Converts the expression `value` as the column's affinity would. Numbers may be sent as text.
fn as_stored(column: &Column, value: &str) -> String {
    let type_name = column.type_name.to_uppercase();
    match column.kind {
        Kind::Plain if ["CHAR", "CLOB", "TEXT"].iter().any(|it| type_name.contains(it)) => {
            format!("CAST({value} AS TEXT)")
        }
        Kind::Plain | Kind::Any => value.to_owned(),
        Kind::Numeric | Kind::Real | Kind::Truth | Kind::Date => {
            let affinity = if column.kind == Kind::Real { "REAL" } else { "NUMERIC" };
            let number = format!("CAST({value} AS {affinity})");
            format!("iif({value} = {number}, {number}, {value})")
        }
    }
}

/// The condition that a unique index has a row, with no NULL in its key. `None` if the definition has
/// a word that would not work outside of it.
fn coverage_of(definition: &str) -> Option<String> {
    let mut terms = String::new();
    let mut filter = None;
    for token in tokens(definition).skip_while(|token| token.kind != TokenKind::OpenParenthesis) {
        if ["asc", "desc", "rowid", "oid", "_rowid_", "main"].iter().any(|it| token.is_word(it)) {
            return None;
        }
        if token.is_word("where") {
            filter = Some(String::new());
        } else {
            let text = if token.is_significant() { token.text } else { " " };
            filter.as_mut().unwrap_or(&mut terms).push_str(text);
        }
    }

    // A row value equals itself only if it has no NULL.
    Some(format!("{terms} = {terms} AND ({})", filter.as_deref().unwrap_or("1")))
}

/// Joins conditions with AND. They are grouped, because SQLite limits the depth of an expression to 1000.
fn conjunction(tests: &[String]) -> String {
    let groups: Vec<_> = tests.chunks(100).map(|it| format!("({})", it.join(" AND "))).collect();
    groups.join(" AND ")
}
