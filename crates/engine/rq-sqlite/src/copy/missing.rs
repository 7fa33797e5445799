//! Finds the collations, functions and modules that a schema uses and this process lacks. The application that created
//! the database had its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::Path,
};

use rq_sql::sqlite_messages::missing_function;
use rq_sql::{
    quote_identifier,
    schema::ObjectKind,
    token::{Token, TokenKind, tokens},
};
use rusqlite::{Connection, functions::FunctionFlags, types::Null};

use super::{
    adopt::{self, AdoptError},
    survey::list_definitions,
};
use crate::{connection::placeholders::add_placeholder_collation, error::SqliteError};

/// The function by which libSQL marks a vector index. The entries of such an index are stored elsewhere.
const VECTOR_INDEX: &str = "libsql_vector_idx";

/// A collation, function or module that is not available. Displays as a warning that says what will fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// `collation`, `function` or `module`.
    pub kind: &'static str,
    /// The name by which the schema refers to the missing item.
    pub name: String,
    /// The type and quoted name of each schema object that uses the missing item.
    pub objects: BTreeSet<String>,
}

impl Missing {
    /// The [`kind`](Self::kind) of a collation.
    pub const COLLATION: &str = "collation";
    const FUNCTION: &str = "function";
    const MODULE: &str = "module";
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, name, objects } = self;
        let objects = Vec::from_iter(objects.iter().map(String::as_str));
        let effect = match *kind {
            _ if name.eq_ignore_ascii_case(VECTOR_INDEX) => {
                return write!(
                    f,
                    "libSQL's vector indexes are not supported: writes to their tables fail, and count(*) may be wrong, until you run: DROP {}",
                    objects.join("; DROP ")
                );
            }
            Self::COLLATION => {
                "Statements that compare or index those columns will fail, and so may VACUUM"
            }
            Self::MODULE => "Every statement on those tables will fail",
            _ => "Writes and queries that evaluate the function will fail, and so may VACUUM",
        };
        write!(
            f,
            "the cluster lacks the {kind} {name}, used by {}. {effect}, except in an application on a mount. An extension can add it: rqd -extensions-path",
            objects.join(", ")
        )
    }
}

/// Lists what the schema of an immutable file needs and this process lacks. No rows are read.
///
/// # Errors
/// The schema cannot be read.
pub fn missing_in_schema(path: &Path) -> Result<Vec<Missing>, AdoptError> {
    let definitions = list_definitions(path)?;
    let connection = adopt::open(path)?;
    let mut candidates = BTreeMap::new();
    for object in &definitions {
        for (kind, name) in references(&object.sql) {
            let key = (kind, name.to_ascii_lowercase());
            let entry =
                candidates.entry(key).or_insert(Missing { kind, name, objects: BTreeSet::new() });
            entry.objects.insert(format!(
                "{} {}",
                object.kind.as_str().to_uppercase(),
                quote_identifier(&object.name)
            ));
        }
    }
    candidates.retain(|(kind, name), _| match *kind {
        Missing::COLLATION => connection
            .prepare(&format!("SELECT 'a' < 'b' COLLATE {}", quote_identifier(name)))
            .is_err(),
        Missing::MODULE => connection
            .query_row(
                "SELECT 1 FROM pragma_module_list WHERE lower(name) = ?1",
                [name],
                |_| Ok(()),
            )
            .is_err(),
        _ => true,
    });
    for (_, name) in candidates.keys().filter(|(kind, _)| *kind == Missing::COLLATION) {
        add_placeholder_collation(&connection, name);
    }
    // A name before a parenthesis may also be a type, a table or a keyword. Only SQLite can tell.
    let mut functions = BTreeSet::new();
    // On a read-only file SQLite ignores triggers, but not temporary ones.
    drop(connection.pragma_update(None, "temp_store", "MEMORY"));
    for trigger in
        definitions.iter().filter_map(|object| object.sql.strip_prefix("CREATE TRIGGER "))
    {
        drop(connection.execute(&format!("CREATE TEMP TRIGGER {trigger}"), []));
    }
    for object in definitions
        .iter()
        .filter(|object| matches!(object.kind, ObjectKind::Table | ObjectKind::View))
    {
        find_functions(&connection, &object.name, &object.sql, &mut functions);
    }
    candidates.retain(|(kind, name), _| *kind != Missing::FUNCTION || functions.contains(name));
    Ok(candidates.into_values().collect())
}

/// The collations and modules that a definition names, and the names that may be functions.
fn references(sql: &str) -> Vec<(&'static str, String)> {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let reference = |pair: &[Token<'_>]| {
        let (kind, token) = match pair {
            [keyword, name] if keyword.is_word("COLLATE") => (Missing::COLLATION, name),
            [keyword, name] if keyword.is_word("USING") => (Missing::MODULE, name),
            [name, next] if next.kind == TokenKind::OpenParenthesis || name.is_word("REGEXP") => {
                (Missing::FUNCTION, name)
            }
            _ => return None,
        };
        Some((kind, token.name()?.into_owned()))
    };
    tokens.windows(2).filter_map(reference).collect()
}

/// Compiles each kind of statement for a table or view, and adds the functions that are missing. SQLite names only the
/// first, so each gets a placeholder.
fn find_functions(
    connection: &Connection,
    table: &str,
    definition: &str,
    functions: &mut BTreeSet<String>,
) {
    let assignments =
        r#"SELECT group_concat(format('"%w" = NULL', name)) FROM pragma_table_info(?1)"#;
    let assignments: String =
        connection.query_row(assignments, [table], |row| row.get(0)).unwrap_or_default();
    let table = quote_identifier(table);
    // On a read-only file SQLite also ignores CHECK constraints.
    let checks = check_expressions(definition)
        .into_iter()
        .map(|check| format!("SELECT {check} FROM {table}"));
    for sql in checks.chain([
        format!("SELECT * FROM {table}"),
        format!("INSERT INTO {table} DEFAULT VALUES"),
        format!("UPDATE {table} SET {assignments}"),
        format!("DELETE FROM {table}"),
    ]) {
        while let Err(error) = connection.prepare(&sql).map_err(SqliteError::from)
            && let Some(name) = missing_function(&error.message)
            && functions.insert(name.to_ascii_lowercase())
        {
            let flags = FunctionFlags::SQLITE_DETERMINISTIC | FunctionFlags::SQLITE_INNOCUOUS;
            // After a failure the same error recurs, which ends the loop.
            drop(connection.create_scalar_function(name, -1, flags, |_| Ok(Null)));
        }
    }
}

/// The parenthesized expressions of a table's CHECK constraints.
fn check_expressions(definition: &str) -> Vec<&str> {
    let expression = |keyword: Token<'_>| {
        let rest = &definition[keyword.start + keyword.text.len()..];
        let mut depth = 0;
        let end = tokens(rest).filter(Token::is_significant).find(|token| {
            depth += i32::from(token.kind == TokenKind::OpenParenthesis)
                - i32::from(token.kind == TokenKind::CloseParenthesis);
            depth == 0
        })?;
        Some(&rest[..end.start + end.text.len()])
    };
    tokens(definition).filter(|token| token.is_word("CHECK")).filter_map(expression).collect()
}
