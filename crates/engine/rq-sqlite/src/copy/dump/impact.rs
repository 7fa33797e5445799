//! Predicts what restoring tables does to the rest of a schema that has changed since the backup.

use std::path::Path;

use rq_sql::token::{Token, TokenKind, tokens};

use super::{
    restore::TableRestore,
    schema_model::{SchemaModel, table_of},
};
use crate::copy::{
    adopt::AdoptError,
    survey::{Definition, list_definitions},
};

/// The effects of a [`TableRestore`] on the schema, as phrases for the operator.
#[derive(Debug, Default)]
pub struct RestoreImpact {
    /// How the replaced tables, their indexes and their triggers change.
    pub differences: Vec<String>,
    /// The other objects that use the restored tables.
    pub dependents: Vec<String>,
    /// The objects that would stop working, each with SQLite's error.
    pub broken: Vec<String>,
    /// The affected objects that fail here even without the restore, as they do if they need an extension.
    pub unchecked: Vec<String>,
}

impl RestoreImpact {
    /// Compares the target's schema with the one that the restore from the file `source` would leave.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn of(restore: &TableRestore, source: &Path) -> Result<Self, AdoptError> {
        let mut impact = Self::default();
        if restore.new_name.is_some() {
            return Ok(impact);
        }
        let source = list_definitions(source)?;
        let is_selected =
            |object: &&Definition| restore.tables.iter().any(|it| belongs_to(object, it));
        let restored: Vec<_> = source.iter().filter(is_selected).collect();
        let (replaced, kept): (Vec<_>, Vec<_>) =
            restore.target_schema.iter().partition(is_selected);
        impact.differences = differences(&replaced, &restored);
        let changed = restore.changed_names();
        let dependents: Vec<_> = kept.iter().copied().filter(|it| uses_any(it, &changed)).collect();
        impact.dependents = dependents.iter().copied().map(describe).collect();

        let model = |schema: Vec<&Definition>| {
            SchemaModel::new(schema).map_err(|error| AdoptError::Sqlite(error.message))
        };
        let result = model([&restored[..], &kept].concat())?;
        for (objects, origin) in [(dependents, &restore.target_schema), (restored, &source)] {
            let origin = model(origin.iter().collect())?;
            for object in objects {
                let (list, error) = match (origin.check(object), result.check(object)) {
                    ([Ok(()), _], [Err(error), _]) | ([_, Ok(())], [_, Err(error)]) => {
                        (&mut impact.broken, error)
                    }
                    (_, [Err(error), _]) => (&mut impact.unchecked, error),
                    _ => continue,
                };
                list.push(format!("{} ({error})", describe(object)));
            }
        }
        Ok(impact)
    }
}

fn describe([kind, name, _]: &Definition) -> String {
    if kind == "table" { format!("a foreign key of {name}") } else { format!("{kind} {name}") }
}

/// Whether the object is the table, or one of its indexes or triggers.
fn belongs_to([kind, name, sql]: &Definition, table: &str) -> bool {
    match kind.as_str() {
        "table" => name.eq_ignore_ascii_case(table),
        "view" => false,
        _ => table_of(sql).is_some_and(|it| it.eq_ignore_ascii_case(table)),
    }
}

/// Whether a view, a trigger or a foreign key mentions one of these lowercase names.
fn uses_any([kind, _, sql]: &Definition, names: &[String]) -> bool {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    tokens.windows(2).any(|pair| {
        (kind == "view" || kind == "trigger" || pair[0].is_word("REFERENCES"))
            && pair[1].name().is_some_and(|it| names.contains(&it.to_ascii_lowercase()))
    })
}

fn differences(current: &[&Definition], restored: &[&Definition]) -> Vec<String> {
    let is_same = |one: &Definition, other: &Definition| {
        one[0] == other[0] && one[1].eq_ignore_ascii_case(&other[1])
    };
    let mut found = Vec::new();
    for object @ [kind, name, sql] in current.iter().copied() {
        match restored.iter().find(|it| is_same(it, object)) {
            None => found.push(format!("{kind} {name} is dropped")),
            Some([.., older]) if normalize(older) == normalize(sql) => {}
            Some([.., older]) => {
                let count = found.len();
                for (verb, one, other) in [("loses", sql, older), ("gains", older, sql)] {
                    let others: Vec<_> = clauses(other).into_iter().map(normalize).collect();
                    let mut own = clauses(one);
                    own.retain(|it| !others.contains(&normalize(it)));
                    if kind == "table" && !own.is_empty() {
                        found.push(format!("table {name} {verb}: {}", one_line(&own.join(", "))));
                    }
                }
                if found.len() == count {
                    found.push(format!("{kind} {name} becomes: {}", one_line(older)));
                }
            }
        }
    }
    for object @ [kind, name, _] in restored.iter().copied() {
        let is_on_existing =
            current.iter().any(|[kind, table, _]| kind == "table" && belongs_to(object, table));
        if is_on_existing && !current.iter().any(|it| is_same(it, object)) {
            found.push(format!("{kind} {name} is created"));
        }
    }
    found
}

/// The columns, constraints and options in the definition of a table.
fn clauses(sql: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut borders = Vec::new();
    for token in tokens(sql) {
        depth += i32::from(token.kind == TokenKind::OpenParenthesis);
        if depth == 1 && ["(", ",", ")"].contains(&token.text) {
            borders.push(token.start);
        }
        depth -= i32::from(token.kind == TokenKind::CloseParenthesis);
    }
    borders.push(sql.len());
    borders.windows(2).map(|it| sql[it[0] + 1..it[1]].trim()).filter(|it| !it.is_empty()).collect()
}

/// The tokens, without the spacing, case and quoting that rebuilding a table may change.
fn normalize(sql: &str) -> Vec<String> {
    let word = |token: Token<'_>| match token.name() {
        Some(name) if !token.text.starts_with('\'') => name.to_ascii_lowercase(),
        _ => token.text.to_owned(),
    };
    tokens(sql).filter(Token::is_significant).map(word).collect()
}

fn one_line(sql: &str) -> String {
    sql.split_whitespace().collect::<Vec<_>>().join(" ")
}
