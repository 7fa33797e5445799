//! Describes how a migration changes the definitions, or how its undo does.

use rq_history::row::Side;
use rq_sql::schema::{ObjectChange, ObjectKind};

use super::{MigratedTable, Migration, definitions::find};

/// The maximum number of lines in a description.
const LINES_MAX: usize = 200;

impl Migration {
    /// One line for each object, column or constraint that changes on the way to `target`.
    pub(crate) fn describe(&self, target: Side) -> Vec<String> {
        let [from, to] = towards(target, [&self.definitions.before, &self.definitions.after]);
        let mut lines = Vec::new();
        for table in self.changed_tables() {
            let [old, new] = towards(target, [&table.before, &table.after]).map(Option::as_ref);
            let before = old.and_then(|layout| find(from, ObjectKind::Table, &layout.name));
            let after = new.and_then(|layout| find(to, ObjectKind::Table, &layout.name));
            if before.or(after).is_some() {
                lines.extend(describe_change(ObjectChange { before, after }, Some(table), target));
            }
        }
        for change in ObjectChange::in_text(from, to) {
            let name = std::slice::from_ref(&change.object().name);
            let is_described = change.object().kind == ObjectKind::Table
                && self.changed_tables().any(|table| table.is_among(name));
            if !is_described {
                lines.extend(describe_change(change, None, target));
            }
        }
        match (self.definitions.old_user_version, target) {
            (Some(old), Side::Before) => lines.push(format!("user_version: set to {old}")),
            (Some(old), Side::After) => lines.push(format!("user_version: changed from {old}")),
            (None, _) => {}
        }
        if lines.len() > LINES_MAX {
            let omitted = lines.drain(LINES_MAX - 1..).count();
            lines.push(format!("and {omitted} further changes"));
        }
        lines
    }
}

/// Orders the states before and after the migration so that `target` comes last.
fn towards<T>(target: Side, [before, after]: [T; 2]) -> [T; 2] {
    if target == Side::After { [before, after] } else { [after, before] }
}

fn describe_change(
    change: ObjectChange<'_>,
    table: Option<&MigratedTable>,
    target: Side,
) -> Vec<String> {
    let mut details = change.details();
    for [old, new] in
        table.into_iter().flat_map(renamed_columns).map(|names| towards(target, names))
    {
        // The comparison knows only names, and so sees a dropped and an added column.
        details.retain(|detail| {
            let plain = detail.replace('"', "");
            plain != format!("dropped column {old}")
                && !plain.starts_with(&format!("added column {new} "))
        });
        details.push(format!("renamed column {old} to {new}"));
    }
    match (change.before, change.after) {
        (None, _) => details.push("created".to_owned()),
        (_, None) => details.push("dropped".to_owned()),
        (Some(old), Some(new)) if old.name != new.name => {
            details.insert(0, format!("renamed from {}", old.name));
        }
        _ if details.is_empty() && !change.is_only_spelling() => {
            details.push("redefined".to_owned());
        }
        _ => {}
    }
    let object = change.object();
    details
        .iter()
        .map(|detail| format!("{} {}: {detail}", object.kind.as_str(), object.name))
        .collect()
}

/// The names before and after the migration.
pub(super) fn renamed_columns(table: &MigratedTable) -> impl Iterator<Item = [&str; 2]> {
    table.surviving_slots().into_iter().filter_map(|slot| {
        let slot = &table.slots[slot];
        let old = &table.before.as_ref()?.columns[slot.before?].name;
        (*old != slot.name).then_some([old.as_str(), slot.name.as_str()])
    })
}
