//! Finds the rows that a migration has lost and the references that it has broken, and collects
//! the findings of `lost_values`, `broken_objects` and `rq_undo::equivalence`.
//!
//! A migration may rename a table, renumber its rows, or convert its keys. So a row counts as kept if the new table has
//! its key, or else its other values.

use std::collections::BTreeMap;

use rq_history::document::RowCounts;
use rq_sql::{
    Value,
    literal::quote_text,
    quote_identifier,
    schema::{ObjectKind, is_migration_journal},
};
use rq_undo::equivalence::{KeptTable, LostObject, SchemaPart, default_value, lost_objects};

use super::{
    Comparison, DiffError, Difference,
    broken_objects::BrokenObject,
    file::{DatabaseFile, Table, position},
    lost_values::LostValues,
    merge::TablePair,
};
use crate::connection::name_at;

/// What a migration has done to the existing data. The journals of migration tools are ignored.
#[derive(Clone, Debug, Default)]
pub struct Damage {
    /// The number of lost rows, by the old name of their table.
    pub lost_rows: BTreeMap<String, u64>,
    /// The tables that were dropped with rows.
    pub dropped_tables: Vec<String>,
    /// For each table that was renamed, the new table that has its rows.
    pub renamed: BTreeMap<String, String>,
    /// The number of references that have become NULL, by `TABLE.COLUMN`.
    pub cleared_references: BTreeMap<String, u64>,
    /// The violations of foreign keys beyond those that existed before.
    pub violations: Vec<Violation>,
    /// SQLite's messages about foreign keys that can no longer be checked, by table.
    pub invalid_keys: BTreeMap<String, String>,
    /// The values that were lost from the remaining rows.
    pub lost_values: Vec<LostValues>,
    /// For each column whose values have all moved, the column that has them, as `TABLE.COLUMN`.
    pub renamed_columns: BTreeMap<String, String>,
    /// The objects and constraints that were lost.
    pub lost_objects: Vec<LostObject>,
    /// The objects that have stopped working.
    pub broken_objects: Vec<BrokenObject>,
    /// The counters that would generate IDs which were used before.
    pub lowered_counters: Vec<LoweredCounter>,
    /// The tables and columns that were filled with the name of the column.
    pub filled_with_name: Vec<(String, String)>,
}

impl Damage {
    /// Whether a dropped table or column is already reported with its rows or values.
    fn has_data_of(&self, object: &LostObject) -> bool {
        match object.part {
            SchemaPart::Object(ObjectKind::Table) => {
                position(&self.dropped_tables, &object.table).is_some()
            }
            SchemaPart::Column => self
                .lost_values
                .iter()
                .any(|loss| loss.table == object.table && object.columns.contains(&loss.column)),
            _ => false,
        }
    }

    /// The name that a table had before the migration.
    fn old_name<'a>(&'a self, name: &'a str) -> &'a str {
        let renamed = self.renamed.iter().find(|(_, new)| new.eq_ignore_ascii_case(name));
        renamed.map_or(name, |(old, _)| old)
    }
}

/// An `AUTOINCREMENT` counter that has decreased.
#[derive(Clone, Debug)]
pub struct LoweredCounter {
    /// The old name of the table.
    pub table: String,
    /// The old name of the key column.
    pub column: String,
    /// The highest ID that had been used.
    pub before: i64,
    /// The highest ID that now counts as used.
    pub after: i64,
}

/// Rows that refer to missing rows.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The table that declares the foreign key.
    pub table: String,
    /// The table referred to.
    pub parent: String,
    /// The number of references.
    pub rows: u64,
}

impl Comparison {
    /// Describes the tables and views before and after, as far as they matter to grants.
    ///
    /// # Errors
    /// A schema cannot be read.
    pub fn grant_targets(&self) -> Result<[crate::GrantTargets; 2], DiffError> {
        let [before, after] = [&self.before, &self.after].map(|file| {
            crate::grants::grant_targets(&file.connection).map_err(|it| DiffError::Read(it.message))
        });
        Ok([before?, after?])
    }

    /// Examines the result of [`Self::compare`].
    ///
    /// # Errors
    /// A file is corrupt.
    pub fn damage(&self, difference: &Difference) -> Result<Damage, DiffError> {
        let mut damage = Damage::default();
        let mut created: Vec<_> = self
            .after
            .tables
            .values()
            .filter(|table| table.obstacle.is_none() && self.before.table(&table.name).is_none())
            .collect();
        for (name, counts) in difference.tables.iter().filter(|(_, counts)| counts.deleted > 0) {
            let Some(old) = self.before.table(name) else { continue };
            let new = self.after.table(name);
            let mut lost =
                new.map_or(Ok(counts.deleted), |new| self.lost_rows(old, new, *counts))?;
            // While the name is in use, only a renamed table counts, and not a copy that the migration has set aside.
            let body = |table: &Table| table.sql.split_once('(').map(|(_, body)| body.to_owned());
            let candidates = created
                .iter()
                .copied()
                .filter(|table| lost > 0 && (new.is_none() || body(table) == body(old)));
            if let Some((missing, successor)) =
                self.find_successor(old, candidates)?.filter(|(missing, _)| *missing < lost)
            {
                created.retain(|table| table.name != successor);
                damage.renamed.insert(old.name.clone(), successor);
                lost = missing;
            } else if new.is_none() {
                damage.dropped_tables.push(old.name.clone());
            }
            damage.lost_rows.extend((lost > 0).then(|| (old.name.clone(), lost)));
        }
        self.follow_empty_tables(&mut damage);
        // A table that had rows of its own has been replaced by one that has none.
        for old in difference
            .not_compared
            .iter()
            .filter_map(|(name, _)| self.before.table(name))
            .filter(|old| old.is_virtual && old.obstacle.is_none())
        {
            let rows = self.before.count(old, "1")?;
            damage.lost_rows.extend((rows > 0).then(|| (old.name.clone(), rows)));
        }
        for (name, counts) in difference.tables.iter().filter(|(_, counts)| counts.updated > 0) {
            self.add_cleared_references(name, *counts, &mut damage)?;
        }
        if !difference.is_empty() {
            self.add_violations(&mut damage);
        }
        damage.lost_rows.retain(|table, _| !is_migration_journal(table));
        let kept = self.examine_kept_tables(difference, &mut damage)?;
        if !difference.is_empty() {
            let mut objects = lost_objects(&self.before.objects, &self.after.objects, kept);
            objects.retain(|object| !damage.has_data_of(object));
            damage.lost_objects = objects;
            self.add_columns_filled_with_name(&mut damage)?;
            damage.broken_objects = self.broken_objects()?;
        }
        Ok(damage)
    }

    /// Adds the renames of tables that have no rows to be recognized by.
    fn follow_empty_tables(&self, damage: &mut Damage) {
        for old in self.before.tables.values().filter(|old| old.obstacle.is_none()) {
            if self.after.table(&old.name).is_some()
                || damage.renamed.contains_key(&old.name)
                || damage.lost_rows.contains_key(&old.name)
            {
                continue;
            }
            let candidates = self.after.tables.values().filter(|new| {
                // Some columns may have been renamed too.
                let shared =
                    old.columns.iter().filter(|name| position(&new.columns, name).is_some());
                let is_similar = 2 * shared.count() >= old.columns.len()
                    && new.columns.len() == old.columns.len();
                self.before.table(damage.old_name(&new.name)).is_none()
                    && (new.has_columns(&old.columns)
                        || (is_similar && self.is_altered_in_place(old, new)))
            });
            if let Some(new) = candidates.max_by_key(|new| self.is_altered_in_place(old, new)) {
                damage.renamed.insert(old.name.clone(), new.name.clone());
            }
        }
    }

    /// Finds the result of selecting a missing column in double quotes, which SQLite reads as a
    /// string.
    fn add_columns_filled_with_name(&self, damage: &mut Damage) -> Result<(), DiffError> {
        for new in self.after.tables.values().filter(|new| new.obstacle.is_none()) {
            let old =
                self.before.table(damage.old_name(&new.name)).filter(|old| old.obstacle.is_none());
            for column in new.definition.columns.iter().filter(|column| !column.is_generated) {
                let name = &column.name;
                let condition =
                    format!("{} = {} COLLATE NOCASE", quote_identifier(name), quote_text(name));
                let is_default = matches!(
                    default_value(&new.definition, column),
                    Some(Value::Text(text)) if text.eq_ignore_ascii_case(name.as_bytes())
                );
                if is_default || !self.after.begins_with(new, &condition)? {
                    continue;
                }
                // The migration may also have inserted rows of its own.
                let mut copied_rows = self.after.count(new, "1")?;
                if let Some(old) = old {
                    let had_name = position(&old.columns, name).is_some()
                        && self.before.count(old, &condition)? > 0;
                    copied_rows =
                        if had_name { 0 } else { copied_rows.min(self.before.count(old, "1")?) };
                }
                if copied_rows > 0 && self.after.count(new, &condition)? >= copied_rows {
                    damage.filled_with_name.push((new.name.clone(), name.clone()));
                }
            }
        }
        Ok(())
    }

    /// Adds the lost values and lowered counters of the surviving tables, and returns those tables.
    fn examine_kept_tables(
        &self,
        difference: &Difference,
        damage: &mut Damage,
    ) -> Result<Vec<KeptTable>, DiffError> {
        let mut kept = Vec::new();
        for old in self.before.tables.values().filter(|old| !is_migration_journal(&old.name)) {
            let new_name = damage.renamed.get(&old.name).unwrap_or(&old.name);
            let Some(new) = self.after.table(new_name) else { continue };
            let mut table = KeptTable {
                old: old.definition.clone(),
                new: new.definition.clone(),
                renamed_columns: BTreeMap::new(),
            };
            let has_changed_rows = difference.tables.iter().any(|(name, counts)| {
                name.eq_ignore_ascii_case(&old.name) && counts.updated + counts.deleted > 0
            });
            let is_comparable = old.obstacle.is_none() && new.obstacle.is_none();
            let has_changed_rows = has_changed_rows && !self.keeps_vectors(old, new)?;
            if is_comparable && (has_changed_rows || !new.has_columns(&old.columns)) {
                let lost_rows = damage.lost_rows.get(&old.name).copied().unwrap_or_default();
                let outcome = self.compare_columns(old, new, lost_rows)?;
                damage.lost_values.extend(outcome.losses);
                for (source, target) in &outcome.renamed {
                    damage
                        .renamed_columns
                        .insert(format!("{}.{source}", old.name), format!("{}.{target}", new.name));
                }
                table.renamed_columns = outcome.renamed;
            }
            damage.lowered_counters.extend(self.lowered_counter(old, new));
            kept.push(table);
        }
        Ok(kept)
    }

    fn lowered_counter(&self, old: &Table, new: &Table) -> Option<LoweredCounter> {
        let before = self.before.counter(old)?;
        let after = self.after.counter(new).unwrap_or_default();
        let column = old.definition.rowid_alias.clone()?;
        let is_lowered = new.definition.has_autoincrement && after < before;
        is_lowered.then(|| LoweredCounter { table: old.name.clone(), column, before, after })
    }

    /// The lost rows of a table that both sides have.
    fn lost_rows(&self, old: &Table, new: &Table, counts: RowCounts) -> Result<u64, DiffError> {
        let is_renumbered = match &new.rowid {
            Some(rowid) if old.definition.primary_key.is_empty() && old.sql != new.sql => {
                self.after.count(new, &format!("{rowid} > {}", self.after.count(new, "1")?))? == 0
            }
            _ => false,
        };
        // An update looks like a deletion and an insertion if the row IDs are new, or if the key is the whole row.
        if counts.inserted == 0
            || is_renumbered
            || old.definition.primary_key.len() == old.columns.len()
        {
            return Ok(counts.deleted.saturating_sub(counts.inserted));
        }
        Ok(counts.deleted.min(self.missing_rows(old, new, true)?))
    }

    /// Finds the candidate that has most of a table's rows. Returns the number that it lacks, and its name.
    fn find_successor<'a>(
        &self,
        old: &Table,
        candidates: impl Iterator<Item = &'a Table>,
    ) -> Result<Option<(u64, String)>, DiffError> {
        // Any two tables may have the keys 1 to N, so keys count only for a table of the same size and with similar columns.
        let mut ranking = Vec::new();
        for new in candidates {
            let by_values = self.missing_rows(old, new, false)?;
            let shared =
                old.columns.iter().filter(|name| position(&new.columns, name).is_some()).count();
            let is_alike = by_values > 0
                && 2 * shared > old.columns.len()
                && self.after.count(new, "1")? == self.before.count(old, "1")?;
            let missing = if is_alike { self.missing_rows(old, new, true)? } else { by_values };
            ranking.push((missing, by_values, &new.name));
        }
        Ok(ranking.into_iter().min().map(|(missing, _, name)| (missing, name.clone())))
    }

    /// The fewest rows that are missing under any plausible way to match them; `u64::MAX` if there is no such way.
    fn missing_rows(&self, old: &Table, new: &Table, trusts_keys: bool) -> Result<u64, DiffError> {
        let pair = TablePair::new(self, Some(old), Some(new));
        let mut ways = Vec::from_iter(trusts_keys.then(|| pair.keys.clone()));
        let mut values = old.columns.clone();
        if values.len() > old.definition.primary_key.len() {
            values.retain(|name| position(&old.definition.primary_key, name).is_none());
        }
        let common: Vec<_> =
            values.iter().filter(|name| position(&new.columns, name).is_some()).cloned().collect();
        if 2 * common.len() >= values.len() {
            ways.push([common.clone(), common]);
        }
        if let Some(renamed) =
            new.columns.get(..old.columns.len()).filter(|_| !new.has_columns(&old.columns))
        {
            ways.push([old.columns.clone(), renamed.to_vec()]);
        }
        ways.into_iter().try_fold(u64::MAX, |fewest, keys| {
            Ok(if fewest == 0 { 0 } else { fewest.min(pair.count_missing(keys)?) })
        })
    }

    fn add_cleared_references(
        &self,
        name: &str,
        counts: RowCounts,
        damage: &mut Damage,
    ) -> Result<(), DiffError> {
        let Some((old, new)) = self.before.table(name).zip(self.after.table(name)) else {
            return Ok(());
        };
        let columns = self.before.texts(
            "SELECT [from] FROM pragma_foreign_key_list(?) WHERE on_delete LIKE 'SET %'",
            old,
        )?;
        for column in columns.iter().filter(|column| position(&new.columns, column).is_some()) {
            let condition = format!("{} NOT NULL", quote_identifier(column));
            let rows = self
                .before
                .count(old, &condition)?
                .saturating_sub(self.after.count(new, &condition)? + counts.deleted);
            damage
                .cleared_references
                .extend((rows > 0).then(|| (format!("{name}.{column}"), rows)));
        }
        Ok(())
    }

    fn add_violations(&self, damage: &mut Damage) {
        for table in self.after.tables.values().filter(|table| !table.is_virtual) {
            let old = self.before.table(damage.old_name(&table.name));
            let before = || old.map_or(Ok(Vec::new()), |old| violations(&self.before, old));
            match violations(&self.after, table) {
                Ok(found) if found.is_empty() => {}
                Ok(found) => {
                    let known = before().unwrap_or_default();
                    for mut violation in found {
                        let old = known.iter().find(|old| {
                            old.parent.eq_ignore_ascii_case(damage.old_name(&violation.parent))
                        });
                        violation.rows =
                            violation.rows.saturating_sub(old.map_or(0, |old| old.rows));
                        damage.violations.extend((violation.rows > 0).then_some(violation));
                    }
                }
                Err(error) => {
                    damage
                        .invalid_keys
                        .extend(before().is_ok().then(|| (table.name.clone(), error.to_string())));
                }
            }
        }
    }
}

fn violations(file: &DatabaseFile, table: &Table) -> rusqlite::Result<Vec<Violation>> {
    let mut query = file.connection.prepare(
        "SELECT parent, count(*) FROM pragma_foreign_key_check(?) GROUP BY lower(parent)",
    )?;
    let rows = query.query_map([&table.name], |row| {
        Ok(Violation {
            table: table.name.clone(),
            parent: name_at(row, 0)?,
            rows: row.get::<_, i64>(1)?.unsigned_abs(),
        })
    })?;
    rows.collect()
}
