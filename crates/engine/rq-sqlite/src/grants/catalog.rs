//! Reads the definitions of the real schema, and notices when they change.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use rq_sql::token::{TokenKind, tokens};
use rusqlite::Connection;

use super::GrantChecker;
use crate::{connection::name_at, error::SqliteError, statement::prepared::PreparedStatement};

/// The tables and views of one state of the schema.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Catalog {
    /// The key is the name in lower case.
    tables: HashMap<String, Table>,
    /// The length of the longest name. No longer token needs to be looked up.
    name_bytes_max: usize,
    pub(crate) names: SchemaNames,
}

/// The words in the definitions of a schema, which include the names of all tables and columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaNames(Arc<HashSet<String>>);

impl SchemaNames {
    /// Whether a definition has this word, in any ASCII case.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(&name.to_ascii_lowercase())
    }
}

/// A table or a view.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Table {
    pub(super) kind: TableKind,
    pub(super) definition: String,
    /// The definitions of its indexes.
    pub(super) indexes: Vec<String>,
    pub(super) has_triggers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TableKind {
    Ordinary,
    Virtual,
    View,
}

/// Keeps the catalog of one connection. It must be dropped before that connection.
#[derive(Default)]
pub(crate) struct CatalogReader {
    /// SQLite compiles this statement again whenever the connection's schema may have changed.
    probe: Option<PreparedStatement>,
    /// The catalog, and how often the probe had been compiled when it was read.
    cached: Option<(i32, Arc<Catalog>)>,
}

impl Catalog {
    pub(super) fn read(connection: &Connection) -> Result<Self, SqliteError> {
        // The tables come first, so that their indexes and triggers find them.
        let mut query = connection.prepare(
            "SELECT type, tbl_name, sql, rootpage IS 0 FROM main.sqlite_schema \
             WHERE sql NOT NULL ORDER BY type IN ('index', 'trigger'), rowid",
        )?;
        let mut rows = query.query([])?;

        let mut tables = HashMap::<String, Table>::new();
        while let Some(row) = rows.next()? {
            let name = name_at(row, 1)?.to_ascii_lowercase();
            let definition = name_at(row, 2)?;
            let kind = match (name_at(row, 0)?.as_str(), tables.get_mut(&name)) {
                ("table", _) if row.get(3)? => TableKind::Virtual,
                ("table", _) => TableKind::Ordinary,
                ("view", _) => TableKind::View,
                ("index", Some(table)) => {
                    table.indexes.push(definition);
                    continue;
                }
                ("trigger", Some(table)) => {
                    table.has_triggers = true;
                    continue;
                }
                _ => continue,
            };
            tables
                .insert(name, Table { kind, definition, indexes: Vec::new(), has_triggers: false });
        }

        let name_bytes_max = tables.keys().map(String::len).max().unwrap_or_default();
        let words = tables.values().flat_map(|table| tokens(&table.definition));
        let names = words.filter(|it| it.kind != TokenKind::String).filter_map(|it| it.name());
        let names = SchemaNames(Arc::new(names.map(|name| name.to_ascii_lowercase()).collect()));
        Ok(Self { tables, name_bytes_max, names })
    }

    /// All tables and views, with their names in lower case.
    pub(super) fn tables(&self) -> impl Iterator<Item = (&str, &Table)> {
        self.tables.iter().map(|(name, table)| (name.as_str(), table))
    }

    /// The table with this name, which is in lower case.
    pub(super) fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(name)
    }

    /// The tables that any token of a text names, even a string: SQLite accepts one as a name.
    pub(super) fn named_in<'a>(&'a self, sql: &'a str) -> impl Iterator<Item = &'a str> {
        let names = tokens(sql).filter_map(|token| token.name());
        names.filter(|name| name.len() <= self.name_bytes_max).filter_map(|name| {
            self.tables.get_key_value(&name.to_ascii_lowercase()).map(|(name, _)| name.as_str())
        })
    }

    /// The other tables that the definition of a virtual table names.
    pub(super) fn sources_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let table = self.table(name).filter(|table| table.kind == TableKind::Virtual);
        let named = table.into_iter().flat_map(|table| self.named_in(&table.definition));
        named.filter(move |source| *source != name)
    }

    /// The virtual tables that may own a table with this name as one of their shadow tables.
    pub(super) fn possible_owners<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let prefixes = name.match_indices('_').map(|(position, _)| &name[..position]);
        prefixes.filter(|it| self.table(it).is_some_and(|table| table.kind == TableKind::Virtual))
    }
}

impl CatalogReader {
    /// Returns the catalog of the connection, which sees the same snapshot until [`Self::release`].
    /// That holds even across a COMMIT, because the probe is still running.
    ///
    /// # Errors
    /// The schema cannot be read.
    pub(crate) fn pin(
        &mut self,
        connection: &Connection,
        checker: &GrantChecker,
    ) -> Result<Arc<Catalog>, SqliteError> {
        let probe = match self.probe.take() {
            Some(probe) => probe,
            None => PreparedStatement::internal(
                connection,
                "SELECT EXISTS (SELECT 1 FROM main.sqlite_schema)",
            )?,
        };
        let probe = self.probe.insert(probe);
        probe.step()?;

        let compilations = probe.recompilations();
        match &self.cached {
            Some((known, catalog)) if *known == compilations => Ok(Arc::clone(catalog)),
            _ => {
                let catalog = checker.share(Catalog::read(connection)?);
                self.cached = Some((compilations, Arc::clone(&catalog)));
                Ok(catalog)
            }
        }
    }

    /// Ends [`Self::pin`], even if that has failed.
    pub(crate) fn release(&mut self) {
        if let Some(probe) = &mut self.probe {
            probe.reset();
        }
    }
}
