//! Finds the rows that a migration has lost, and the references that it has broken.
//!
//! A migration may rename a table, renumber its rows, or convert its keys. So a row counts as kept if the new table has
//! its key, or else its other values.

use std::collections::BTreeMap;

use super::{
    Comparison, DiffError, Difference,
    file::{DatabaseFile, Table, position},
    merge::TablePair,
};
use crate::connection::name_at;

/// What a migration has done to the existing data.
#[derive(Clone, Debug, Default)]
pub struct Damage {
    /// The number of lost rows, by the old name of their table.
    pub lost_rows: BTreeMap<String, u64>,
    /// For each table that is gone, the new table that has its rows.
    pub renamed: BTreeMap<String, String>,
    /// The violations of foreign keys beyond those that existed before.
    pub violations: Vec<Violation>,
    /// SQLite's messages about foreign keys that can no longer be checked.
    pub invalid_keys: Vec<String>,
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
            let mut lost = counts.deleted;
            match self.after.table(name) {
                Some(_) if counts.inserted == 0 => {}
                // Row IDs do not survive a rebuild, and the values may have been converted.
                Some(new) if old.primary_key.is_empty() && old.sql != new.sql => {
                    lost = lost.saturating_sub(counts.inserted);
                }
                Some(new) => lost = lost.min(self.missing_rows(old, new, true)?),
                None => {
                    if let Some((missing, successor)) = self.find_successor(old, lost, &created)? {
                        damage
                            .renamed
                            .insert(old.name.clone(), created.remove(successor).name.clone());
                        lost = missing;
                    }
                }
            }
            damage.lost_rows.extend((lost > 0).then(|| (old.name.clone(), lost)));
        }
        if !difference.is_empty() {
            self.add_violations(&mut damage);
        }
        Ok(damage)
    }

    /// Finds the candidate that has most of a dropped table's rows. Returns the number that it lacks, and its position.
    fn find_successor(
        &self,
        old: &Table,
        rows: u64,
        candidates: &[&Table],
    ) -> Result<Option<(u64, usize)>, DiffError> {
        // Any two tables may have the keys 1 to N, so keys count only if the values have not decided.
        let mut ranking = Vec::new();
        for (number, new) in candidates.iter().enumerate() {
            let by_values = self.missing_rows(old, new, false)?;
            let is_alike = by_values > 0
                && new.has_columns(&old.columns)
                && self.after.count(new, "1")? == rows;
            let missing = if is_alike { self.missing_rows(old, new, true)? } else { by_values };
            ranking.push((missing, by_values, number));
        }
        Ok(ranking
            .into_iter()
            .min()
            .filter(|(missing, ..)| *missing < rows)
            .map(|(missing, _, number)| (missing, number)))
    }

    /// The fewest rows that are missing under any plausible way to match them; `u64::MAX` if there is no such way.
    fn missing_rows(&self, old: &Table, new: &Table, trusts_keys: bool) -> Result<u64, DiffError> {
        let pair = TablePair::new(self, Some(old), Some(new));
        let mut ways = Vec::from_iter(trusts_keys.then(|| pair.keys.clone()));
        let mut values = old.columns.clone();
        if values.len() > old.primary_key.len() {
            values.retain(|name| position(&old.primary_key, name).is_none());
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

    fn add_violations(&self, damage: &mut Damage) {
        let old_name = |name: &str| {
            let renamed = damage.renamed.iter().find(|(_, new)| new.eq_ignore_ascii_case(name));
            renamed.map_or(name, |(old, _)| old).to_owned()
        };
        for table in self.after.tables.values().filter(|table| !table.is_virtual) {
            let before = || {
                self.before
                    .table(&old_name(&table.name))
                    .map_or(Ok(Vec::new()), |old| violations(&self.before, old))
            };
            match violations(&self.after, table) {
                Ok(found) if found.is_empty() => {}
                Ok(found) => {
                    let known = before().unwrap_or_default();
                    for mut violation in found {
                        let old = known.iter().find(|old| {
                            old.parent.eq_ignore_ascii_case(&old_name(&violation.parent))
                        });
                        violation.rows =
                            violation.rows.saturating_sub(old.map_or(0, |old| old.rows));
                        damage.violations.extend((violation.rows > 0).then_some(violation));
                    }
                }
                Err(error) => {
                    damage.invalid_keys.extend(before().is_ok().then(|| error.to_string()));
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
