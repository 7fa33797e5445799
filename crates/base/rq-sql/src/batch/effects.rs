//! Follows a change through the triggers and foreign keys of a schema.

use std::collections::BTreeMap;

use super::{
    ROWID_NAMES,
    references::{Names, has_conflict_action, names},
    statement::{BatchStatement, clause},
};
use crate::frozen::cursor::{Cursor, significant_tokens};
use crate::schema::{ConstraintKind, ObjectKind, SchemaObject, TableDefinition};

/// What may happen to the rows of a table or view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Effect {
    /// The name of the table, in lowercase.
    pub(super) table: String,
    pub(super) operation: Operation,
    /// Whether `OR REPLACE` applies. The statements of a trigger inherit that clause.
    replaces: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Insert,
    Delete,
    /// An update of these columns.
    Update(Names),
    /// A foreign key without an action checks that no row has lost its parent.
    Check,
}

/// The definitions of a database.
pub(super) struct Schema<'a> {
    pub(super) objects: &'a [SchemaObject],
    /// The definition and the SQL of each table, by its name in lowercase.
    pub(super) tables: BTreeMap<String, (TableDefinition, &'a str)>,
    enforces_foreign_keys: bool,
}

impl Effect {
    /// The direct effect of a statement.
    pub(super) fn of(statement: &BatchStatement) -> Self {
        let operation = if statement.is_delete() {
            Operation::Delete
        } else {
            Operation::Update(statement.assigned.clone())
        };
        let replaces = statement.on_conflict == Some("REPLACE");
        Self { table: statement.table.to_ascii_lowercase(), operation, replaces }
    }
}

impl<'a> Schema<'a> {
    pub(super) fn new(objects: &'a [SchemaObject], enforces_foreign_keys: bool) -> Self {
        let mut tables = BTreeMap::new();
        for object in objects {
            if let Some(definition) = TableDefinition::parse(&object.sql) {
                tables.insert(object.name.to_ascii_lowercase(), (definition, object.sql.as_str()));
            }
        }
        Self { objects, tables, enforces_foreign_keys }
    }

    /// All indirect effects of `first`, each with the trigger or foreign key that causes it.
    ///
    /// # Errors
    /// The definition of a trigger is not understood.
    pub(super) fn consequences(&self, first: Effect) -> Result<BTreeMap<Effect, String>, String> {
        let mut found = BTreeMap::new();
        let mut pending = vec![first];
        while let Some(effect) = pending.pop() {
            let mut direct = self.foreign_key_effects(&effect);
            for SchemaObject { kind, name, table, sql } in self.objects {
                if *kind == ObjectKind::Trigger && table.eq_ignore_ascii_case(&effect.table) {
                    let cause = format!("the trigger {name}");
                    let effects = self.trigger_effects(sql, &effect).ok_or_else(|| {
                        format!("{cause} cannot be analyzed; run the statement on its own")
                    })?;
                    direct.extend(effects.into_iter().map(|effect| (effect, cause.clone())));
                }
            }
            for (next, cause) in direct {
                if !found.contains_key(&next) {
                    found.insert(next.clone(), cause);
                    pending.push(next);
                }
            }
        }
        Ok(found)
    }

    /// See [`changed_columns`].
    pub(super) fn changed_columns(&self, table: &str, assigned: &Names) -> Names {
        match self.tables.get(table) {
            Some((definition, _)) => changed_columns(definition, assigned),
            None => assigned.clone(),
        }
    }

    fn foreign_key_effects(&self, effect: &Effect) -> Vec<(Effect, String)> {
        let mut effects = Vec::new();
        let parent = self.tables.get(&effect.table).filter(|_| self.enforces_foreign_keys);
        let Some((parent, _)) = parent else { return effects };
        for (table, (child, _)) in &self.tables {
            for constraint in &child.constraints {
                let ConstraintKind::ForeignKey(reference) = &constraint.kind else { continue };
                if !reference.table.eq_ignore_ascii_case(&effect.table) {
                    continue;
                }
                let key = if reference.columns.is_empty() {
                    &parent.primary_key
                } else {
                    &reference.columns
                };
                let action = match &effect.operation {
                    Operation::Delete => reference.on_delete,
                    Operation::Update(assigned)
                        if !self
                            .changed_columns(&effect.table, assigned)
                            .is_disjoint(&lowercase(key)) =>
                    {
                        reference.on_update
                    }
                    Operation::Update(_) | Operation::Insert | Operation::Check => continue,
                };
                let operation = match action {
                    None | Some("RESTRICT") => Operation::Check,
                    Some("CASCADE") if effect.operation == Operation::Delete => Operation::Delete,
                    Some(_) => Operation::Update(lowercase(&constraint.columns)),
                };
                let cause = format!("the foreign key from {} to {}", child.name, parent.name);
                effects.push((Effect { table: table.clone(), operation, replaces: false }, cause));
            }
        }
        effects
    }

    /// The effects of a trigger's statements, if `effect` fires the trigger.
    fn trigger_effects(&self, sql: &str, effect: &Effect) -> Option<Vec<Effect>> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        let events = ["INSERT", "UPDATE OF", "UPDATE", "DELETE"];
        clause(&mut cursor, &events);
        let fires = match (cursor.accept_any(&events)?, &effect.operation) {
            ("UPDATE OF", Operation::Update(assigned)) => {
                !names(clause(&mut cursor, &["ON"]).text()).is_disjoint(assigned)
            }
            ("INSERT", Operation::Insert)
            | ("UPDATE", Operation::Update(_))
            | ("DELETE", Operation::Delete) => true,
            _ => false,
        };
        let mut effects = Vec::new();
        while fires && !cursor.is_empty() {
            // These phrases are reserved, so they can only begin a write.
            clause(&mut cursor, &["INSERT", "REPLACE INTO", "UPDATE", "DELETE"]);
            let statement = clause(&mut cursor, &[";"]);
            if statement.is_at_any(&["UPDATE", "DELETE"]) {
                effects.push(Effect::of(&BatchStatement::read(statement)?));
            } else if !statement.is_empty() {
                effects.extend(insert_effects(statement)?);
            }
        }
        let mut replaced = Vec::new();
        for next in &mut effects {
            next.replaces |= effect.replaces;
            let table = self.tables.get(&next.table);
            if next.replaces || table.is_some_and(|(_, sql)| has_conflict_action(sql, "REPLACE")) {
                replaced.push(Effect { operation: Operation::Delete, ..next.clone() });
            }
        }
        Some([effects, replaced].concat())
    }
}

/// Adds the other names of the row ID, and the generated columns that change with `assigned`.
pub(crate) fn changed_columns(definition: &TableDefinition, assigned: &Names) -> Names {
    let mut changed = assigned.clone();
    let columns = lowercase(definition.columns.iter().map(|column| &column.name));
    let mut rowid_names = &Names::from(ROWID_NAMES.map(str::to_owned)) - &columns;
    rowid_names.extend(lowercase(&definition.rowid_alias));
    if !changed.is_disjoint(&rowid_names) {
        changed.extend(rowid_names);
    }
    loop {
        let count = changed.len();
        for column in &definition.columns {
            if column.generated_as.as_ref().is_some_and(|sql| !names(sql).is_disjoint(&changed)) {
                changed.insert(column.name.to_ascii_lowercase());
            }
        }
        if changed.len() == count {
            return changed;
        }
    }
}

fn insert_effects(mut cursor: Cursor<'_>) -> Option<Vec<Effect>> {
    let replaces = names(clause(&mut cursor, &["INTO"]).text()).contains("replace");
    cursor.expect("INTO")?;
    let table = cursor.object_name()?.to_ascii_lowercase();
    let mut effects = vec![Effect { table: table.clone(), operation: Operation::Insert, replaces }];
    clause(&mut cursor, &["DO UPDATE"]);
    if !cursor.is_empty() {
        effects.push(Effect {
            table,
            operation: Operation::Update(names(cursor.text())),
            replaces,
        });
    }
    Some(effects)
}

pub(crate) fn lowercase<'a>(names: impl IntoIterator<Item = &'a String>) -> Names {
    names.into_iter().map(|name| name.to_ascii_lowercase()).collect()
}
