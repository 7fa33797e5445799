//! A schema without rows, in memory, on which SQLite judges whether views, triggers and foreign keys work.

use std::collections::{BTreeSet, HashMap, HashSet};

use rq_sql::{
    quote_identifier,
    schema::{ObjectKind, SchemaObject},
    token::tokens,
};
use rusqlite::{Connection, config::DbConfig};

use crate::{connection::placeholders::with_placeholders, error::SqliteError};

/// How many objects should share a model. SQLite scans the whole schema for each object that it
/// creates, so the time to build a model grows with the square of its size.
pub(super) const OBJECTS_PER_MODEL: usize = 64;

/// Finds the part of a schema that a model needs for some objects.
pub(super) struct SchemaIndex<'a> {
    objects: Vec<&'a SchemaObject>,
    /// The positions of each table or view and of its indexes and triggers, by its lowercase name.
    positions: HashMap<String, Vec<usize>>,
}

impl<'a> SchemaIndex<'a> {
    pub(super) fn new(schema: impl IntoIterator<Item = &'a SchemaObject>) -> Self {
        let objects: Vec<_> = schema.into_iter().collect();
        let mut positions = HashMap::<String, Vec<usize>>::new();
        for (position, object) in objects.iter().enumerate() {
            positions.entry(object.table.to_ascii_lowercase()).or_default().push(position);
        }
        // SQLite creates `sqlite_sequence` together with the first table that has a counter.
        let first_counter = objects
            .iter()
            .position(|object| tokens(&object.sql).any(|token| token.is_word("AUTOINCREMENT")));
        positions.insert("sqlite_sequence".to_owned(), Vec::from_iter(first_counter));
        Self { objects, positions }
    }

    /// The objects that can affect [`SchemaModel::check`] of the `checked` ones, in the order of
    /// the schema. Every word of a definition counts as a name, so there may be more.
    pub(super) fn needed_by(&self, checked: &[&'a SchemaObject]) -> Vec<&'a SchemaObject> {
        let mut pending = checked.to_vec();
        let (mut names, mut needed) = (HashSet::new(), BTreeSet::new());
        while let Some(user) = pending.pop() {
            for name in tokens(&user.sql).filter_map(|token| token.name()) {
                let name = name.to_ascii_lowercase();
                let Some(positions) = self.positions.get(&name) else { continue };
                if !names.insert(name) {
                    continue;
                }
                needed.extend(positions.iter().copied());
                let found = positions.iter().map(|position| self.objects[*position]);
                pending.extend(found.filter(|object| uses_other_objects(object)));
            }
        }
        needed.into_iter().map(|position| self.objects[position]).collect()
    }
}

/// Whether a statement on this object in a model also needs the objects that its definition names.
/// A model enforces no foreign keys, and has no triggers on its tables.
fn uses_other_objects(object: &SchemaObject) -> bool {
    match object.kind {
        ObjectKind::View => true,
        ObjectKind::Trigger => is_instead_of(&object.sql),
        ObjectKind::Table => object.sql.starts_with("CREATE VIRTUAL"),
        ObjectKind::Index => false,
    }
}

/// A database with the objects that this process can create. Placeholders stand in for missing functions and collations.
pub(super) struct SchemaModel(Connection);

impl SchemaModel {
    /// Builds the model. The library must be prepared.
    pub(super) fn new<'a>(
        schema: impl IntoIterator<Item = &'a SchemaObject>,
    ) -> Result<Self, SqliteError> {
        let model = Self(Connection::open_in_memory()?);
        model.0.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
        model.0.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, true)?;
        // Triggers are tested one at a time, but those on views make the views writable for the others.
        let mut schema: Vec<_> = schema
            .into_iter()
            .filter(|object| object.kind != ObjectKind::Trigger || is_instead_of(&object.sql))
            .collect();
        // A virtual table creates its own shadow tables, so it comes first.
        schema.sort_by_key(|object| (!object.sql.starts_with("CREATE VIRTUAL"), object.kind));
        let mut postponed: Vec<&SchemaObject> = Vec::new();
        for object in schema {
            if postponed.iter().any(|index| is_fts4_shadow(&object.name, &index.name)) {
                continue;
            }
            // If an object cannot be created, the checks of its dependents fail.
            if model.execute(&object.sql).is_err() && object.sql.starts_with("CREATE VIRTUAL") {
                postponed.push(object);
            }
        }

        // An FTS4 index without columns of its own reads them from its content table or view.
        for index in postponed {
            drop(model.execute(&index.sql));
        }
        Ok(model)
    }

    /// Checks a view, a trigger, or the foreign keys of a table. The second result is that without SQLite's rule by
    /// which the double-quoted name of a missing column is a string.
    pub(super) fn check(&self, object: &SchemaObject) -> [Result<(), String>; 2] {
        let name = &object.name;
        let check = |allows_strings| {
            self.0.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, allows_strings)?;
            match object.kind {
                ObjectKind::View => {
                    self.compile(&format!("SELECT * FROM {}", quote_identifier(name)))
                }
                ObjectKind::Trigger => self.check_trigger(object),
                ObjectKind::Table => self.check_foreign_keys(name),
                ObjectKind::Index => Ok(()),
            }
        };
        [true, false].map(|allows_strings| check(allows_strings).map_err(|error| error.message))
    }

    /// The tables and columns that refer to the primary key `key` of `parent`, which need not exist.
    pub(super) fn references(
        &self,
        parent: &str,
        key: &str,
    ) -> Result<Vec<[String; 2]>, SqliteError> {
        let mut statement = self.0.prepare(
            r#"SELECT name, "from" FROM sqlite_schema, pragma_foreign_key_list(name)
               WHERE type = 'table' AND "table" = ?1 COLLATE NOCASE AND coalesce("to", ?2) = ?2 COLLATE NOCASE"#,
        )?;
        let rows = statement.query_map([parent, key], |row| Ok([row.get(0)?, row.get(1)?]))?;
        Ok(rows.collect::<Result<_, _>>()?)
    }

    fn check_foreign_keys(&self, table: &str) -> Result<(), SqliteError> {
        let mut parents = self.0.prepare("SELECT [table] FROM pragma_foreign_key_list(?1)")?;
        for parent in parents.query_map([table], |row| row.get::<_, String>(0))?.collect::<Vec<_>>()
        {
            self.compile(&format!("SELECT 1 FROM {}", quote_identifier(&parent?)))?;
        }
        self.compile(&format!("PRAGMA foreign_key_check({})", quote_identifier(table)))
    }

    fn check_trigger(&self, trigger: &SchemaObject) -> Result<(), SqliteError> {
        let SchemaObject { name, table, sql, .. } = trigger;
        let quoted = quote_identifier(table);
        let event = tokens(sql).find_map(|token| {
            ["INSERT", "UPDATE", "DELETE"].into_iter().find(|it| token.is_word(it))
        });
        let statement = match event {
            Some("INSERT") => format!("INSERT INTO {quoted} DEFAULT VALUES"),
            Some("UPDATE") => {
                self.compile(&format!("SELECT * FROM {quoted}"))?;
                // SQLite accepts a missing column after UPDATE OF, and never fires for it.
                let header = tokens(sql).take_while(|token| !token.is_word("ON"));
                let names = header
                    .skip_while(|token| !token.is_word("UPDATE"))
                    .filter_map(|token| token.name());
                for column in names.skip(2) {
                    self.compile(&format!(
                        "SELECT {quoted}.{} FROM {quoted}",
                        quote_identifier(&column)
                    ))?;
                }
                let query = r#"SELECT group_concat(format('"%w" = NULL', name)) FROM pragma_table_info(?1)"#;
                let assignments: String = self.0.query_row(query, [table], |row| row.get(0))?;
                format!("UPDATE {quoted} SET {assignments}")
            }
            _ => format!("DELETE FROM {quoted}"),
        };
        if is_instead_of(sql) {
            return self.compile(&statement);
        }
        self.execute(sql)?;
        let compiled = self.compile(&statement);
        self.execute(&format!("DROP TRIGGER {}", quote_identifier(name))).and(compiled)
    }

    fn execute(&self, sql: &str) -> Result<(), SqliteError> {
        self.compile(sql)?;
        Ok(self.0.execute(sql, []).map(drop)?)
    }

    fn compile(&self, sql: &str) -> Result<(), SqliteError> {
        with_placeholders(&self.0, || Ok(self.0.prepare(sql).map(drop)?))
    }
}

fn is_fts4_shadow(table: &str, index: &str) -> bool {
    let suffix = table.strip_prefix(index);
    suffix.is_some_and(|suffix| ["_segments", "_segdir", "_docsize", "_stat"].contains(&suffix))
}

fn is_instead_of(trigger: &str) -> bool {
    tokens(trigger).take_while(|token| !token.is_word("ON")).any(|token| token.is_word("INSTEAD"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{schema::definitions::read_definitions, testing::plain_connection};

    #[test]
    fn a_model_of_the_needed_objects_judges_like_one_of_the_whole_schema() {
        let database = plain_connection();
        let mut script = "CREATE TABLE t0(id INTEGER PRIMARY KEY AUTOINCREMENT);".to_owned();
        for number in 1..100 {
            let parent = number - 1;
            script += &format!(
                "CREATE TABLE t{number}(id INTEGER PRIMARY KEY, code, parent REFERENCES t{parent});"
            );
        }
        script += "CREATE UNIQUE INDEX by_code ON t7(code);
            CREATE TABLE keyed(code REFERENCES [T7](code));
            CREATE TABLE unkeyed(code REFERENCES t8(code));
            CREATE VIRTUAL TABLE search USING fts4(content='t9');
            CREATE VIEW inner_view AS SELECT code FROM search;
            CREATE VIEW outer_view AS SELECT * FROM Inner_View;
            CREATE VIEW counters AS SELECT * FROM sqlite_sequence;
            CREATE VIEW broken AS SELECT absent FROM t10;
            CREATE TRIGGER redirect INSTEAD OF DELETE ON outer_view BEGIN DELETE FROM t11; END;
            CREATE TRIGGER chained AFTER INSERT ON t12 BEGIN DELETE FROM outer_view; END;";
        database.execute_batch(&script).unwrap();
        let schema = read_definitions(&database).unwrap();
        let (index, whole) = (SchemaIndex::new(&schema), SchemaModel::new(&schema).unwrap());
        for object in &schema {
            let needed = index.needed_by(&[object]);
            assert!(needed.len() < 10, "{} needs {needed:?}", object.name);
            let partial = SchemaModel::new(needed).unwrap();
            assert_eq!(partial.check(object), whole.check(object), "{}", object.name);
            if ["search", "outer_view", "chained"].contains(&object.name.as_str()) {
                assert_eq!(whole.check(object), [Ok(()), Ok(())], "{}", object.name);
            }
        }
    }
}
