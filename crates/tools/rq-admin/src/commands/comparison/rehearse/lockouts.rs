//! Finds what restricted users can do before a migration, and no longer after it.

use std::collections::BTreeMap;

use rq_health::details::Details;
use rq_sql::grants::{Grant, Privilege, TableGrants};
use rq_sqlite::{Damage, GrantTargets};
use rq_text::command_line;
use serde_json::{Value, json};

use super::findings::Finding;

/// The grants of the cluster's users.
#[derive(Default)]
pub(super) struct UserGrants(BTreeMap<String, Vec<Grant>>);

/// A statement of a user that the migration makes fail.
pub(super) struct Lockout {
    user: String,
    table: String,
    cause: Cause,
}

enum Cause {
    /// The grant names nothing any more. `successor` is the grant for the new name, if that is known.
    Unmatched { grant: Grant, successor: Option<Grant> },
    /// The table has got its first trigger.
    Trigger,
    /// The table's definition now has `REPLACE`, which the user may not use.
    Replace,
}

impl UserGrants {
    /// Reads the grants from the status of a node.
    pub(super) fn of(status: &Details) -> Self {
        let Some(report) = status.users().and_then(|users| users.restrictions.as_ref()) else {
            return Self::default();
        };
        let mut by_user = report.by_user.clone();
        if by_user.is_empty() {
            for (grant, user) in &report.grants {
                by_user.entry(user.clone()).or_default().push(grant.clone());
            }
        }
        let parse = |texts: Vec<String>| -> Vec<Grant> {
            texts.iter().filter_map(|text| Grant::parse(text).ok().flatten()).collect()
        };
        Self(by_user.into_iter().map(|(user, texts)| (user, parse(texts))).collect())
    }

    pub(super) fn lockouts(&self, targets: &[GrantTargets; 2], damage: &Damage) -> Vec<Lockout> {
        let [before, after] = targets;
        let mut lockouts = Vec::new();
        for (user, grants) in &self.0 {
            let mut held = TableGrants::default();
            held.extend(grants.iter().chain(self.0.get("*").into_iter().flatten()).cloned());
            let mut add = |table: &str, cause| {
                lockouts.push(Lockout { user: user.clone(), table: table.to_owned(), cause });
            };

            for grant in grants.iter().filter(|it| matches(it, before) && !matches(it, after)) {
                let successor = successor(grant, damage).filter(|it| matches(it, after));
                if !successor.as_ref().is_some_and(|it| is_covered(it, &held)) {
                    add(&grant.table, Cause::Unmatched { grant: grant.clone(), successor });
                }
            }

            for (old_name, old) in before {
                let name = if after.contains_key(old_name) {
                    old_name.clone()
                } else {
                    new_name(&damage.renamed, old_name).unwrap_or_default()
                };
                let Some(new) = after.get(&name) else { continue };
                if !grants.iter().any(|grant| writes(grant, &name)) {
                    continue;
                }
                let may_replace = !new.has_triggers && held.covers_table(Privilege::Delete, &name);
                if new.replaces && !old.replaces && !may_replace {
                    add(&name, Cause::Replace);
                } else if new.has_triggers && !old.has_triggers {
                    add(&name, Cause::Trigger);
                }
            }
        }
        lockouts
    }
}

impl Lockout {
    pub(super) fn finding(&self) -> Finding {
        let Self { user, table, cause } = self;
        let mut names = vec![format!("{table}:grants"), table.clone()];
        let description = match cause {
            Cause::Unmatched { grant, successor: Some(successor) } => format!(
                "The grant {grant} of user {user:?} is broken, because it does not follow a rename; \
                 first run: {}",
                command_line(&["rqctl", "user", "grant", user, &successor.to_string()])
            ),
            Cause::Unmatched { grant, successor: None } => {
                // What accepts the drop of a table or column also accepts the end of its grants.
                if let Some(column) = &grant.column {
                    names
                        .extend([format!("{table}.{column}:dropped"), format!("{table}.{column}")]);
                }
                names.extend([format!("{table}:dropped"), format!("{table}:view")]);
                format!(
                    "The grant {grant} of user {user:?} is broken, because it names nothing any more; \
                     revoke it, and after a rename grant the new name"
                )
            }
            Cause::Trigger => format!(
                "INSERT OR, UPDATE OR and REPLACE on {table} are broken for user {user:?}, because \
                 grants do not allow them on a table with triggers; make its application use \
                 INSERT … ON CONFLICT"
            ),
            Cause::Replace => format!(
                "Writes to {table} are broken for user {user:?}, because its ON CONFLICT REPLACE \
                 needs the grant delete:{table} and a table without triggers; grant that, or omit the clause"
            ),
        };
        Finding::new(description, format!("breaks grants on {table}"), names)
    }

    pub(super) fn to_json(&self) -> Value {
        let (cause, grant, successor) = match &self.cause {
            Cause::Unmatched { grant, successor } => ("unmatched", Some(grant), successor.as_ref()),
            Cause::Trigger => ("trigger", None, None),
            Cause::Replace => ("replace", None, None),
        };
        json!({
            "user": self.user, "table": self.table, "cause": cause,
            "grant": grant.map(Grant::to_string), "new_grant": successor.map(Grant::to_string),
        })
    }
}

/// Whether a grant names a table or column of a schema. A broken view has a finding of its own.
fn matches(grant: &Grant, targets: &GrantTargets) -> bool {
    targets.get(&grant.table).is_some_and(|target| match (&grant.column, &target.columns) {
        (Some(column), Some(columns)) => columns.contains(column),
        _ => true,
    })
}

fn is_covered(grant: &Grant, held: &TableGrants) -> bool {
    match &grant.column {
        Some(column) => held.covers_column(grant.privilege, &grant.table, column),
        None => held.covers_table(grant.privilege, &grant.table),
    }
}

/// Whether a grant allows inserts or updates of a table.
fn writes(grant: &Grant, table: &str) -> bool {
    matches!(grant.privilege, Privilege::Insert | Privilege::Update)
        && (grant.table == table || grant.table == rq_sql::grants::ALL_TABLES)
}

/// The same grant for the table or column to which the data have moved.
fn successor(grant: &Grant, damage: &Damage) -> Option<Grant> {
    let moved_column = grant
        .column
        .as_ref()
        .and_then(|column| new_name(&damage.renamed_columns, &format!("{}.{column}", grant.table)));
    if let Some(moved) = moved_column {
        let (table, column) = moved.split_once('.')?;
        let (table, column) = (table.to_owned(), Some(column.to_owned()));
        return Some(Grant { privilege: grant.privilege, table, column });
    }
    Some(Grant { table: new_name(&damage.renamed, &grant.table)?, ..grant.clone() })
}

/// Looks a name up without regard to case, and returns its new name in lower case.
fn new_name(renamed: &BTreeMap<String, String>, name: &str) -> Option<String> {
    let entry = renamed.iter().find(|(old, _)| old.eq_ignore_ascii_case(name));
    entry.map(|(_, new)| new.to_ascii_lowercase())
}
