//! Joins the instances of a table, and gives each of their columns a slot.
//!
//! A column that survives under a new name keeps its identity. All others match by name.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use bytes::Bytes;
use prost::Message as _;
use rq_history::{TableChanges, Write, WriteId, has_name, row::Table};

use super::{
    definitions::{Definitions, candidate_keys, table_definition},
    instances::{Instances, Occasion, ROWID, Version},
    table::{ColumnRole, MigratedTable, Placement, Sides, Slot, Storage},
};

/// The tables and definitions that some writes have changed.
#[derive(Debug, Default)]
pub(crate) struct Migration {
    pub(crate) tables: Vec<MigratedTable>,
    pub(crate) definitions: Definitions,
    instances: Instances,
    /// For each instance, its position in `tables`, and the versions of the rows that it holds.
    instance_roles: Vec<(usize, Sides)>,
    column_roles: Vec<ColumnRole>,
    /// A cache by the version and the recorded description.
    placements: HashMap<(usize, Bytes), Arc<Placement>>,
}

/// Stored columns of which each continues the previous one.
type Chain = Vec<usize>;

impl Migration {
    /// Follows writes in their order, each with whether it is effective (see [`Occasion`]).
    /// `other_tables` are added unless an event mentions them.
    pub(crate) fn new(writes: &[(&Write, bool)], other_tables: &[Table]) -> Self {
        Self::for_tables(writes, other_tables, &[])
    }

    /// Like [`Self::new`], for an undo of the `wanted` tables. If one of those was copied to
    /// another name and dropped, it counts as dropped and not as renamed.
    pub(crate) fn for_tables(
        writes: &[(&Write, bool)],
        other_tables: &[Table],
        wanted: &[String],
    ) -> Self {
        let mut instances = Instances::default();
        let (mut phase, mut previous_kind) = (0, None);
        for &(write, is_effective) in writes {
            let kind = Some((is_effective, write.undo.as_ref().map(|_| write.id)));
            phase += usize::from(kind != previous_kind);
            previous_kind = kind;
            for (count, event) in (1..).zip(&write.schema_events) {
                let moment = (write.id, count);
                instances.add_event(event, Occasion { moment, phase, is_effective });
            }
        }
        instances.link_successors();
        instances.link_copies(writes, wanted);
        for table in other_tables {
            instances.add_unchanged(table);
        }
        let effective = writes.iter().filter(|(_, is_effective)| *is_effective);
        let mut migration = Self {
            definitions: Definitions::new(effective.flat_map(|(write, _)| &write.schema_events)),
            instance_roles: vec![Default::default(); instances.instances.len()],
            column_roles: vec![ColumnRole::default(); instances.columns.len()],
            ..Self::default()
        };
        for (first, instance) in instances.instances.iter().enumerate() {
            if instance.predecessor.is_none() {
                let next = |instance: &usize| instances.instances[*instance].successor;
                let lineage: Vec<_> = std::iter::successors(Some(first), next).collect();
                migration.add_table(&instances, &lineage);
            }
        }
        Self { instances, ..migration }
    }

    /// Where the rows of a recorded table belong; `None` if the table is none of [`Self::tables`].
    pub(crate) fn place(
        &mut self,
        write: WriteId,
        changes: &TableChanges,
    ) -> Option<Arc<Placement>> {
        if self.tables.is_empty() || changes.is_index {
            return None;
        }
        let moment = (write, changes.events_before as usize);
        let number = self.instances.version_at(&changes.name, moment)?;
        let cache_key = (number, changes.description.clone());
        if let Some(placement) = self.placements.get(&cache_key) {
            return Some(Arc::clone(placement));
        }
        let version = &self.instances.versions[number];
        let recorded = Table::decode(&*changes.description).ok()?;
        let role = |column| Some(self.column_roles[version.namesake(&recorded, column)?]);
        let (table, sides) = self.instance_roles[version.instance];
        let placement = Arc::new(Placement {
            table,
            columns: (0..recorded.columns.len()).map(role).collect(),
            recorded,
            sides,
            is_temporary: number < self.instances.instances[version.instance].takeover,
        });
        self.placements.insert(cache_key, Arc::clone(&placement));
        Some(placement)
    }

    /// The tables that the effective writes have created, altered or dropped.
    pub(crate) fn changed_tables(&self) -> impl Iterator<Item = &MigratedTable> {
        self.tables.iter().filter(|table| table.storage != Storage::Unchanged)
    }

    /// The estimated memory of the net rows.
    pub(crate) fn memory_bytes(&self) -> usize {
        let tables = self.tables.iter().filter_map(|table| table.rows.as_ref());
        tables.map(super::net::NetRows::memory_bytes).sum()
    }

    fn add_table(&mut self, instances: &Instances, lineage: &[usize]) {
        let members = || lineage.iter().map(|instance| &instances.instances[*instance]);
        let versions: Vec<_> = members()
            .flat_map(|instance| &instance.versions)
            .map(|version| &instances.versions[*version])
            .collect();
        let before = versions.first().copied().filter(|version| {
            let is_defined =
                || table_definition(&self.definitions.before, &version.layout.name).is_some();
            version.since.phase == 0 || (!version.since.is_effective && is_defined())
        });
        let after = versions.last().copied().filter(|version| version.until.is_none());
        let mut table = MigratedTable {
            before: before.map(|version| version.layout.clone()),
            after: after.map(|version| version.layout.clone()),
            names: versions.iter().map(|version| version.layout.name.clone()).collect(),
            sequence: members().filter_map(|instance| instance.sequence).max(),
            ..MigratedTable::default()
        };
        table.names.dedup();
        let are_new: Vec<_> = members().map(|instance| instance.created.is_effective).collect();
        for (position, instance) in members().enumerate() {
            let sides = sides(&are_new, position, after.is_some());
            self.instance_roles[lineage[position]] = (self.tables.len(), sides);
            let storage = if position > 0 && are_new[position] {
                let keeps_rows = instance.source.as_ref().is_some_and(|source| source.keeps_rows);
                if keeps_rows { Storage::Copied } else { Storage::Rebuilt }
            } else if instance.is_reshaped {
                Storage::Reshaped
            } else if instance.is_changed {
                Storage::Altered
            } else {
                Storage::Unchanged
            };
            table.storage = table.storage.max(storage);
        }
        for chain in column_chains(instances, lineage, before, after) {
            let (first, last) = (chain[0], chain[chain.len() - 1]);
            let are_new: Vec<_> =
                chain.iter().map(|link| instances.columns[*link].is_new).collect();
            let name = instances.columns[last].names.last().cloned().unwrap_or_default();
            let slot = Slot {
                before: position_in(before, first),
                after: position_in(after, last),
                is_added: are_new[0],
                is_rowid: name == ROWID,
                default: instances.columns[last].default.clone(),
                renamed_from: None,
                name,
            };
            for (position, column) in chain.iter().enumerate() {
                let sides = sides(&are_new, position, slot.after.is_some());
                self.column_roles[*column] = ColumnRole { slot: table.slots.len(), sides };
            }
            table.slots.push(slot);
        }
        table.key = self.matching_key(&table).unwrap_or_default();
        self.tables.push(table);
    }

    fn matching_key(&self, table: &MigratedTable) -> Option<Vec<usize>> {
        let before = table.before.as_ref()?;
        let old_slot =
            |column: usize| table.slots.iter().position(|slot| slot.before == Some(column));
        let new_slot =
            |column: usize| table.slots.iter().position(|slot| slot.after == Some(column));
        let Some(after) = table.after.as_ref().filter(|_| table.storage >= Storage::Copied) else {
            return before.primary_key.iter().map(|column| old_slot(*column as usize)).collect();
        };
        let new_keys: Vec<BTreeSet<_>> = candidate_keys(&self.definitions.after, &after.name)
            .iter()
            .filter_map(|key| key.iter().map(|name| new_slot(after.column(name)?)).collect())
            .collect();
        candidate_keys(&self.definitions.before, &before.name)
            .iter()
            .filter_map(|key| key.iter().map(|name| old_slot(before.column(name)?)).collect())
            .find(|key: &Vec<_>| new_keys.contains(&key.iter().copied().collect()))
    }
}

/// The sides of one of several tables or columns that replace each other. `are_new` says which of
/// them the migration has created; any other only continues its predecessor.
fn sides(are_new: &[bool], position: usize, survives: bool) -> Sides {
    let (earlier, later) = are_new[1..].split_at(position);
    Sides { is_old: !earlier.contains(&true), is_new: survives && !later.contains(&true) }
}

fn position_in(version: Option<&Version>, column: usize) -> Option<usize> {
    version?.columns.iter().position(|stored| *stored == Some(column))
}

/// Sorts the stored columns of a table's instances into chains, one for each slot.
fn column_chains(
    instances: &Instances,
    lineage: &[usize],
    before: Option<&Version>,
    after: Option<&Version>,
) -> Vec<Chain> {
    let is_dropped = |chain: &Chain| position_in(after, chain[chain.len() - 1]).is_none();
    let is_added = |chain: &Chain| position_in(before, chain[0]).is_none();
    let mut chains: Vec<Chain> = Vec::new();
    for chain in copied_columns(instances, lineage) {
        // A column that is dropped and added again is the same column.
        let all_names =
            chain.iter().rev().flat_map(|link| instances.columns[*link].names.iter().rev());
        let mut names =
            all_names.take(if instances.columns[chain[0]].is_new { 1 } else { usize::MAX });
        let namesake = names.find_map(|name| {
            let has_had_name = |link: &usize| has_name(&instances.columns[*link].names, name);
            chains.iter().position(|older| is_dropped(older) && older.iter().any(has_had_name))
        });
        match namesake {
            Some(older) if is_added(&chain) => chains[older].extend(chain),
            _ => chains.push(chain),
        }
    }
    // A rebuild may have renamed a part of the primary key. If not, the rows will fail to match.
    if let Some((before, after)) = before.zip(after)
        && before.layout.primary_key.len() == after.layout.primary_key.len()
    {
        for (old, new) in before.layout.primary_key.iter().zip(&after.layout.primary_key) {
            let chain_of = |version: &Version, column: &u32| {
                let stored = (*version.columns.get(*column as usize)?)?;
                chains.iter().position(|chain| chain.contains(&stored))
            };
            if let Some((old, new)) = chain_of(before, old).zip(chain_of(after, new))
                && is_dropped(&chains[old])
                && is_added(&chains[new])
            {
                let renamed = chains.remove(new);
                chains[old].extend(renamed);
            }
        }
    }
    chains
}

/// Chains each column with the one that it has replaced when its instance took over.
fn copied_columns(instances: &Instances, lineage: &[usize]) -> Vec<Chain> {
    let mut chains: Vec<Chain> = Vec::new();
    let mut chain_of = BTreeMap::new();
    for instance in lineage.iter().map(|instance| &instances.instances[*instance]) {
        let takeover = &instances.versions[instance.takeover];
        let replaced_column = |column: usize| {
            let predecessor = &instances.versions[instance.predecessor?];
            let position = position_in(Some(takeover), column)?;
            let Some(source) = &instance.source else {
                return predecessor.namesake(&takeover.layout, position);
            };
            *predecessor.columns.get(source.columns.get(position)?.checked_sub(1)? as usize)?
        };
        let versions = instance.versions.iter().map(|version| &instances.versions[*version]);
        let columns = versions.flat_map(|version| version.columns.iter().flatten().copied());
        for column in columns.collect::<BTreeSet<_>>() {
            let replaced = replaced_column(column).and_then(|older| chain_of.remove(&older));
            let chain = replaced.unwrap_or(chains.len());
            if chain == chains.len() {
                chains.push(Chain::new());
            }
            chains[chain].push(column);
            chain_of.insert(column, chain);
        }
    }
    chains
}
