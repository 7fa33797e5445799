//! Writes the SQL script that puts tables of a database file into another database.
//!
//! Foreign keys are off, so dropping a table cascades to nothing, and triggers are created after the rows. Rowids are
//! kept, because a full-text index may refer to them.

use std::{
    io::{BufWriter, Write},
    path::Path,
};

use rq_sql::{
    ValueRef,
    literal::quote_text,
    quote_identifier,
    schema::{ObjectKind, SchemaObject, TableDefinition},
    token::{Token, tokens},
};

use super::{CHUNK_BYTES, Dump, DumpError, Table, open, text};
use crate::{
    copy::{
        schema_model::{OBJECTS_PER_MODEL, SchemaModel},
        survey::with_dependent_views,
    },
    error::SqliteError,
};

/// The prefix under which a counter outlasts `DROP TABLE` in `sqlite_sequence`. No table can have such a name.
const SAVED_COUNTER: &str = "sqlite_saved_";
/// A larger value in a foreign key is taken for a marker. As a counter, it could exhaust the table's IDs.
const LARGEST_PLAUSIBLE_ID: i64 = 1 << 62;

/// The size of the rows in one INSERT. Writes wait while the node compiles the script, and each statement has a cost.
const STATEMENT_BYTES: usize = 16 << 10;

/// The tables to restore.
#[derive(Clone, Debug)]
pub struct TableRestore {
    /// The names of the tables, as the source spells them. They replace the tables of those names.
    pub tables: Vec<String>,
    /// A new name for the only table. Its indexes get that name as a prefix, and its triggers are left out: they would
    /// change other tables on behalf of a copy.
    pub new_name: Option<String>,
    /// The schema of the database on which the script will run.
    pub target_schema: Vec<SchemaObject>,
}

impl TableRestore {
    /// Writes the script, as one transaction. Uses as much memory as the largest row.
    ///
    /// # Errors
    /// The file cannot be read, or writing to `out` fails. The script then lacks its COMMIT.
    pub fn write_script(&self, source: &Path, out: &mut dyn Write) -> Result<(), DumpError> {
        debug_assert!(self.new_name.is_none() || self.tables.len() == 1);
        let mut connection = open(source)?;
        let mut dump = Dump {
            connection: &mut connection,
            out: BufWriter::with_capacity(CHUNK_BYTES, out),
            keeps_rowids: true,
        };
        let tables = dump.named_tables(&self.tables)?;
        dump.out.write_all(b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")?;
        // The script reads the current counters itself, because rows may be inserted until it runs.
        for table in
            tables.iter().filter(|it| has_counter(&it.sql) && self.replaces_counter(&it.name))
        {
            let [name, saved] = counter_names(&table.name);
            writeln!(
                dump.out,
                "UPDATE sqlite_sequence SET name = {saved} WHERE name = {name} COLLATE NOCASE;"
            )?;
        }
        for name in self.tables.iter().filter(|_| self.new_name.is_none()) {
            writeln!(dump.out, "DROP TABLE IF EXISTS {};", quote_identifier(name))?;
        }
        let has_virtual = tables.iter().any(|table| table.is_virtual);
        if has_virtual {
            dump.out.write_all(b"PRAGMA writable_schema=ON;\n")?;
        }
        for table in &tables {
            self.write_table(&mut dump, table)?;
        }
        if has_virtual {
            dump.out.write_all(b"PRAGMA writable_schema=RESET;\n")?;
            // Other connections reload the schema only if its version changes.
            dump.out.write_all(
                b"CREATE VIEW [rq schema change] AS SELECT 1;\nDROP VIEW [rq schema change];\n",
            )?;
        }
        for table in &tables {
            self.write_definitions(&mut dump, &table.name)?;
        }
        for index in self.stale_search_indexes(&tables) {
            writeln!(
                dump.out,
                "INSERT INTO {0}({0}) VALUES('rebuild');",
                quote_identifier(&index)
            )?;
        }
        dump.out.write_all(b"COMMIT;\n")?;
        Ok(dump.out.flush()?)
    }

    /// The name of a table in the target. A shadow table keeps its suffix.
    fn target_name(&self, table: &str) -> String {
        match &self.new_name {
            Some(name) => format!("{name}{}", &table[self.tables[0].len()..]),
            None => table.to_owned(),
        }
    }

    fn write_table(&self, dump: &mut Dump<'_, impl Write>, table: &Table) -> Result<(), DumpError> {
        let name = self.target_name(&table.name);
        let sql = rename_in_definition(&table.sql, &table.name, &name);
        if table.is_virtual {
            return dump.table(&Table { name, sql, is_virtual: true });
        }
        dump.statement(&sql)?;
        if has_counter(&sql) {
            self.write_counter(dump, &table.name)?;
        }
        dump.rows_into(&table.name, &name, "", STATEMENT_BYTES)
    }

    /// Whether the table replaces one that has an AUTOINCREMENT counter.
    fn replaces_counter(&self, table: &str) -> bool {
        self.new_name.is_none()
            && self
                .target_schema
                .iter()
                .any(|object| object.is(ObjectKind::Table, table) && has_counter(&object.sql))
    }

    /// Sets the counter to the highest ID that is known to have been used.
    fn write_counter(&self, dump: &mut Dump<'_, impl Write>, table: &str) -> Result<(), DumpError> {
        let query = "SELECT (SELECT format('%d', max(seq)) FROM sqlite_sequence WHERE name = ?1), name \
                     FROM pragma_table_info(?1) WHERE pk";
        let (mut counter, mut key) = ("0".to_owned(), String::new());
        dump.each_row(query, &[ValueRef::Text(table.as_bytes())], "the counters", |row| {
            (counter, key) = (text(row, 0, 0)?, text(row, 1, 1)?);
            Ok(())
        })?;
        let [name, saved] = counter_names(&self.target_name(table));
        writeln!(dump.out, "INSERT INTO sqlite_sequence VALUES({saved}, {counter});")?;
        // The counter of a dropped table is lost, but other tables may still refer to its later rows.
        if self.target_name(table) == table && !self.replaces_counter(table) {
            let references = self.references(table, &key).map_err(|error| {
                error.into_open_error(Path::new(table), "listing the foreign keys")
            })?;
            for reference in references {
                let [child, column] = reference.map(|it| quote_identifier(&it));
                let id = format!("CAST({child}.{column} AS INTEGER)");
                writeln!(
                    dump.out,
                    "INSERT INTO sqlite_sequence SELECT {saved}, max({id}) FROM {child} WHERE {id} <= {LARGEST_PLAUSIBLE_ID};"
                )?;
            }
        }
        writeln!(
            dump.out,
            "INSERT INTO sqlite_sequence SELECT {name}, max(CAST(seq AS INTEGER)) FROM sqlite_sequence WHERE name = {saved};"
        )?;
        Ok(writeln!(dump.out, "DELETE FROM sqlite_sequence WHERE name = {saved};")?)
    }

    /// The tables and columns of the target that refer to the primary key `key` of `parent`, and
    /// are not restored.
    fn references(&self, parent: &str, key: &str) -> Result<Vec<[String; 2]>, SqliteError> {
        let may_refer = |object: &&SchemaObject| {
            object.kind == ObjectKind::Table
                && !self.tables.iter().any(|table| table.eq_ignore_ascii_case(&object.name))
                && tokens(&object.sql)
                    .any(|token| token.name().is_some_and(|name| name.eq_ignore_ascii_case(parent)))
        };
        let children: Vec<_> = self.target_schema.iter().filter(may_refer).collect();
        let mut references = Vec::new();
        for group in children.chunks(OBJECTS_PER_MODEL) {
            references.extend(SchemaModel::new(group.iter().copied())?.references(parent, key)?);
        }
        Ok(references)
    }

    /// Writes the indexes and triggers of a table in the order of their creation, which decides the order of firing.
    fn write_definitions(
        &self,
        dump: &mut Dump<'_, impl Write>,
        table: &str,
    ) -> Result<(), DumpError> {
        let query = "SELECT name, sql, type FROM sqlite_schema \
                     WHERE type IN ('index', 'trigger') AND sql IS NOT NULL AND tbl_name = ? COLLATE NOCASE ORDER BY rowid";
        let mut statements = Vec::new();
        dump.each_row(query, &[ValueRef::Text(table.as_bytes())], "the schema", |row| {
            let sql = text(row, 1, 0)?;
            match &self.new_name {
                None => statements.push(sql),
                Some(prefix) if text(row, 2, 0)? == "index" => {
                    let index = text(row, 0, 0)?;
                    let sql = rename_in_definition(&sql, &index, &format!("{prefix}_{index}"));
                    statements.push(rename_in_definition(&sql, table, &self.target_name(table)));
                }
                Some(_) => {}
            }
            Ok(())
        })?;
        for sql in statements {
            dump.statement(&sql)?;
        }
        Ok(())
    }

    /// The full-text indexes that no longer match their content table, because only one of the two is restored.
    fn stale_search_indexes(&self, restored: &[Table]) -> Vec<String> {
        let is_replaced = |name: &str| {
            self.new_name.is_none() && self.tables.iter().any(|it| it.eq_ignore_ascii_case(name))
        };
        let of_source = restored
            .iter()
            .filter(|table| content_table(&table.sql).is_some_and(|it| !is_replaced(&it)));
        let mut indexes: Vec<_> = of_source.map(|table| self.target_name(&table.name)).collect();
        indexes.extend(self.rebuilt_indexes());
        indexes
    }

    /// The target's full-text indexes that the restore rebuilds, because it replaces their content.
    pub fn rebuilt_indexes(&self) -> Vec<String> {
        let changed = self.changed_names();
        let is_rebuilt = |SchemaObject { name, sql, .. }: &&SchemaObject| {
            !self.tables.iter().any(|table| table.eq_ignore_ascii_case(name))
                && content_table(sql)
                    .is_some_and(|content| changed.contains(&content.to_ascii_lowercase()))
        };
        self.target_schema.iter().filter(is_rebuilt).map(|index| index.name.clone()).collect()
    }

    /// The lowercase names of the replaced tables, and of the target's views that name them, directly or through views.
    pub(super) fn changed_names(&self) -> Vec<String> {
        if self.new_name.is_some() {
            return Vec::new();
        }
        with_dependent_views(&self.tables, &self.target_schema)
    }
}

fn has_counter(sql: &str) -> bool {
    TableDefinition::parse(sql).is_some_and(|table| table.has_autoincrement)
}

/// The names of a table's counter and of its saved values, as SQL literals.
fn counter_names(table: &str) -> [String; 2] {
    ["", SAVED_COUNTER].map(|prefix| quote_text(&format!("{prefix}{table}")))
}

/// The external content table in the definition of an FTS4 or FTS5 table.
pub(crate) fn content_table(sql: &str) -> Option<String> {
    let table = TableDefinition::parse(sql)?;
    let is_full_text = matches!(table.module.as_deref(), Some("fts4" | "fts5"));
    table.module_option("content").filter(|name| is_full_text && !name.is_empty())
}

/// Renames a table or index in a stored `CREATE TABLE` or `CREATE INDEX`. A column of the same name is not changed.
fn rename_in_definition(sql: &str, old: &str, new: &str) -> String {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let mut result = sql.to_owned();
    for window in tokens.windows(3).rev().filter(|_| old != new) {
        let [before, token, after] = window else { continue };
        let is_object = after.text == "."
            || ["TABLE", "INDEX", "REFERENCES"].iter().any(|word| before.is_word(word))
            || (before.is_word("ON") && after.text == "(");
        if is_object && token.name().is_some_and(|name| name.eq_ignore_ascii_case(old)) {
            result
                .replace_range(token.start..token.start + token.text.len(), &quote_identifier(new));
        }
    }
    result
}
