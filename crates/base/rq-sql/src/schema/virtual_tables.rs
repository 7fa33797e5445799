//! Decides which tables belong to a virtual table. Dumps, exclusions, comparisons, restores and the
//! advice after a refused undo all use this decision. Applying an entry does not.
//!
//! SQLite cannot decide for these tools: `rqctl` loads no extensions, and a module need not declare
//! all its shadow tables. sqlite-vec omits those that hold the vectors.

use std::collections::{BTreeMap, BTreeSet};

use super::{ObjectKind, SchemaObject, TableDefinition};

/// The suffixes of the shadow tables that sqlite-vec has once for each virtual table.
const VECTOR_TABLES: [&str; 4] = ["auxiliary", "chunks", "info", "rowids"];

/// The suffixes of the shadow tables that sqlite-vec has for a column, without its number.
const VECTOR_COLUMN_TABLES: [&str; 8] = [
    "diskann_buffer",
    "diskann_nodes",
    "metadatachunks",
    "metadatatext",
    "rescore_chunks",
    "rescore_vectors",
    "vector_chunks",
    "vectors",
];

/// The virtual tables of a schema. As in SQL, the case of ASCII letters in names does not matter.
#[derive(Clone, Debug, Default)]
pub struct VirtualTables {
    /// The virtual tables by their lowercase names.
    tables: BTreeMap<String, VirtualTable>,
    /// The lowercase names of the views. A view is never a shadow table, whatever its name.
    views: BTreeSet<String>,
}

#[derive(Clone, Debug)]
struct VirtualTable {
    name: String,
    module: String,
    /// The lowercase name of the table from which a full-text index reads its rows.
    content: Option<String>,
}

/// The virtual table to which a shadow table belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner<'a> {
    /// The name of the virtual table.
    pub name: &'a str,
    /// How the shadow table was recognized.
    pub evidence: Evidence,
}

/// Why a table counts as a shadow table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// A module of SQLite itself reserves the name.
    BuiltIn,
    /// An extension whose tables we know uses the name.
    KnownExtension,
    /// The name only begins with that of an extension's virtual table, or the user has given a
    /// reserved name to the content of a full-text index. The table may be the user's, so a tool
    /// must not skip or change it without saying so.
    Guess,
}

impl VirtualTables {
    /// Finds the virtual tables among these objects.
    pub fn of(schema: &[SchemaObject]) -> Self {
        let mut found = Self::default();
        for object in schema {
            let key = object.name.to_ascii_lowercase();
            if object.kind == ObjectKind::View {
                found.views.insert(key);
            } else if let Some(definition) = TableDefinition::parse(&object.sql)
                && let Some(module) = definition.module.clone()
            {
                let content =
                    definition.module_option("content").map(|name| name.to_ascii_lowercase());
                found
                    .tables
                    .insert(key, VirtualTable { name: object.name.clone(), module, content });
            }
        }
        found
    }

    /// The virtual table to which the table with this name belongs, or may belong.
    pub fn owner(&self, table: &str) -> Option<Owner<'_>> {
        let table = table.to_ascii_lowercase();
        if self.tables.contains_key(&table) || self.views.contains(&table) {
            return None;
        }

        // Both the owner's name and the suffix may contain underscores. The longest name wins.
        table.rmatch_indices('_').find_map(|(position, _)| {
            let owner = self.tables.get(&table[..position])?;
            let mut evidence = evidence(&owner.module, &table[position + 1..])?;
            if owner.content.as_ref() == Some(&table) {
                evidence = Evidence::Guess;
            }
            Some(Owner { name: &owner.name, evidence })
        })
    }

    /// Whether the table is a virtual table of an extension, or is known to belong to one.
    pub fn needs_extension(&self, table: &str) -> bool {
        match self.tables.get(&table.to_ascii_lowercase()) {
            Some(table) => built_in_suffixes(&table.module).is_none(),
            None => {
                self.owner(table).is_some_and(|owner| owner.evidence == Evidence::KnownExtension)
            }
        }
    }
}

/// The sorted names of the ordinary and virtual tables, without those known to be shadow tables.
pub fn user_tables(schema: &[SchemaObject]) -> Vec<String> {
    let virtual_tables = VirtualTables::of(schema);
    let mut names = Vec::new();
    for table in schema.iter().filter(|object| object.kind == ObjectKind::Table) {
        if virtual_tables.owner(&table.name).is_none_or(|owner| owner.evidence == Evidence::Guess) {
            names.push(table.name.clone());
        }
    }
    names.sort();
    names
}

/// Judges the part of a lowercase table name that follows a virtual table's name and an underscore.
fn evidence(module: &str, suffix: &str) -> Option<Evidence> {
    if let Some(suffixes) = built_in_suffixes(module) {
        return suffixes.contains(&suffix).then_some(Evidence::BuiltIn);
    }
    if module != "vec0" {
        return Some(Evidence::Guess);
    }

    // sqlite-vec numbers the tables of its columns with two digits.
    let stem = suffix.trim_end_matches(|character: char| character.is_ascii_digit());
    match suffix.len() - stem.len() {
        0 if VECTOR_TABLES.contains(&stem) => Some(Evidence::KnownExtension),
        2 if VECTOR_COLUMN_TABLES.contains(&stem) => Some(Evidence::KnownExtension),
        // A later version may have another kind of index.
        2 if stem.ends_with(|character: char| character.is_ascii_alphabetic()) => {
            Some(Evidence::Guess)
        }
        _ => None,
    }
}

/// The suffixes that a module of SQLite reserves for its shadow tables; `None` for other modules.
fn built_in_suffixes(module: &str) -> Option<&'static [&'static str]> {
    match module {
        "fts3" | "fts4" => Some(&["content", "docsize", "segdir", "segments", "stat"]),
        "fts5" => Some(&["config", "content", "data", "docsize", "idx"]),
        "geopoly" | "rtree" | "rtree_i32" => Some(&["node", "parent", "rowid"]),
        "dbstat" | "fts3tokenize" | "fts4aux" | "fts5vocab" | "sqlite_dbpage" => Some(&[]),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(kind: ObjectKind, name: &str, definition: &str) -> SchemaObject {
        let sql = definition.replace('@', &crate::quote_identifier(name));
        SchemaObject { kind, name: name.to_owned(), table: name.to_owned(), sql }
    }

    #[test]
    fn only_the_tables_of_extensions_are_guessed() {
        let virtual_table = |name, module| {
            object(ObjectKind::Table, name, &format!("CREATE VIRTUAL TABLE @ USING {module}(a)"))
        };
        let schema = [
            virtual_table("My \"Vectors\"", "VEC0"),
            virtual_table("vec", "vec0"),
            virtual_table("items", "other"),
            virtual_table("items_search", "fts5"),
            virtual_table("words", "fts4"),
            object(
                ObjectKind::Table,
                "notes",
                "CREATE VIRTUAL TABLE @ USING fts5(a, content='Notes_content')",
            ),
            object(ObjectKind::View, "words_content", "CREATE VIEW @ AS SELECT 1"),
            object(ObjectKind::Table, "plain", "CREATE TABLE @ (a)"),
        ];
        let tables = VirtualTables::of(&schema);
        for (table, expected) in [
            ("my \"vectors\"_VECTOR_chunks01", Some(("My \"Vectors\"", Evidence::KnownExtension))),
            ("vec_metadatatext00", Some(("vec", Evidence::KnownExtension))),
            ("vec_rowids", Some(("vec", Evidence::KnownExtension))),
            ("vec_vectors00", Some(("vec", Evidence::KnownExtension))),
            ("vec_rescore_chunks00", Some(("vec", Evidence::KnownExtension))),
            ("vec_rescore_vectors01", Some(("vec", Evidence::KnownExtension))),
            ("vec_diskann_nodes00", Some(("vec", Evidence::KnownExtension))),
            ("vec_diskann_buffer00", Some(("vec", Evidence::KnownExtension))),
            ("vec_ivf_cells00", Some(("vec", Evidence::Guess))),
            ("vec_vectors", None),
            ("vec_log_2026_12", None),
            ("vec_archive", None),
            ("vec_archive_2024", None),
            ("items_archive", Some(("items", Evidence::Guess))),
            ("items_search", None),
            ("items_search_data", Some(("items_search", Evidence::BuiltIn))),
            ("notes_content", Some(("notes", Evidence::Guess))),
            ("notes_data", Some(("notes", Evidence::BuiltIn))),
            ("words_archive", None),
            ("words_content", None),
            ("plain_data", None),
        ] {
            let owner = tables.owner(table).map(|owner| (owner.name, owner.evidence));
            assert_eq!(owner, expected, "{table}");
        }

        for table in ["VEC", "vec_rowids", "items"] {
            assert!(tables.needs_extension(table), "{table}");
        }
        for table in ["vec_archive", "items_archive", "words", "words_stat", "plain"] {
            assert!(!tables.needs_extension(table), "{table}");
        }
    }
}
