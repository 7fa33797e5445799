//! Follows stored tables and columns through the events of a migration.
//!
//! An *instance* is a table from its `CREATE` to its `DROP`, under any names. A new instance
//! *succeeds* a dropped one if it takes one of that one's names.

use std::collections::BTreeMap;

use rq_history::{CopySource, SchemaEvent, WriteId, row::Table};
use rq_sql::{Value, schema::TableDefinition};

use super::default_value::constant_default;

/// The name of a hidden row ID here, which no declared column can have.
pub(super) const ROWID: &str = "\0";

/// A write, and the number of its events that have happened.
pub(super) type Moment = (WriteId, usize);

/// When an event has happened, and on whose behalf.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Occasion {
    pub(super) moment: Moment,
    /// Events with the same number can be parts of one rebuild. 0 is before all events.
    pub(super) phase: usize,
    /// False for a write that its undo has cancelled, and for that undo. Such events change no
    /// table in the end, but the writes between them use other names.
    pub(super) is_effective: bool,
}

#[derive(Debug, Default)]
pub(super) struct Instance {
    pub(super) created: Occasion,
    pub(super) dropped: Option<Occasion>,
    pub(super) versions: Vec<usize>,
    /// The version with which the instance took the place of its predecessor, or else the first.
    pub(super) takeover: usize,
    /// The version of the predecessor whose place the instance took.
    pub(super) predecessor: Option<usize>,
    pub(super) successor: Option<usize>,
    pub(super) source: Option<CopySource>,
    pub(super) sequence: Option<i64>,
    pub(super) is_changed: bool,
    /// Whether the instance has lost one of its first columns, or has other constraints.
    pub(super) is_reshaped: bool,
}

/// An instance between two events.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) instance: usize,
    pub(super) since: Occasion,
    pub(super) until: Option<Moment>,
    pub(super) layout: Table,
    /// The stored column behind each column of `layout` that is not generated.
    pub(super) columns: Vec<Option<usize>>,
}

/// A column of one instance.
#[derive(Debug)]
pub(super) struct StoredColumn {
    /// All its names, oldest first.
    pub(super) names: Vec<String>,
    /// Whether an effective event has created the column.
    pub(super) is_new: bool,
    pub(super) default: Option<Value>,
}

#[derive(Debug, Default)]
pub(super) struct Instances {
    pub(super) instances: Vec<Instance>,
    pub(super) versions: Vec<Version>,
    pub(super) columns: Vec<StoredColumn>,
    /// The versions with each lowercase name, oldest first.
    by_name: BTreeMap<String, Vec<usize>>,
}

impl Version {
    /// The stored column with the name that a column has in another layout.
    pub(super) fn namesake(&self, other: &Table, position: usize) -> Option<usize> {
        let name = column_name(other, position);
        let mut positions = 0..self.columns.len();
        self.columns
            [positions.find(|own| column_name(&self.layout, *own).eq_ignore_ascii_case(name))?]
    }
}

impl Instances {
    pub(super) fn add_event(&mut self, event: &SchemaEvent, occasion: Occasion) {
        let previous = event.table_before.as_ref().map(|layout| self.current_version(layout));
        let instance = match previous {
            Some(previous) => {
                self.versions[previous].until = Some(occasion.moment);
                self.versions[previous].instance
            }
            None if event.table_after.is_some() => self.create(occasion, event.source.as_ref()),
            None => return,
        };
        self.instances[instance].is_changed |= occasion.is_effective;
        let Some(layout) = &event.table_after else {
            self.instances[instance].dropped = Some(occasion);
            self.instances[instance].sequence = event.sequence;
            return;
        };
        let mut inherited = Vec::new();
        if let Some(previous) = previous.map(|previous| &self.versions[previous]) {
            inherited.clone_from(&previous.columns);
            // An ALTER TABLE that changes no stored column may have changed a constraint.
            let mut is_reshaped = previous.layout == *layout;
            if let Some(position) = dropped_position(&previous.layout, layout) {
                let dropped = inherited.remove(position);
                is_reshaped = dropped.is_none_or(|column| !self.columns[column].is_new);
            }
            self.instances[instance].is_reshaped |= is_reshaped && occasion.is_effective;
        }
        let mut tables = event.added.iter().filter(|object| object.name == layout.name);
        let definition = tables.find_map(|object| TableDefinition::parse(&object.sql));
        self.add_version(instance, occasion, layout, inherited, definition.as_ref());
    }

    /// Adds a table that no event mentions.
    pub(super) fn add_unchanged(&mut self, layout: &Table) {
        if !self.by_name.contains_key(&layout.name.to_ascii_lowercase()) {
            self.current_version(layout);
        }
    }

    /// The version that has a name at some moment.
    pub(super) fn version_at(&self, name: &str, moment: Moment) -> Option<usize> {
        self.versions_named(name).find(|version| {
            let Version { since, until, .. } = &self.versions[*version];
            since.moment <= moment && until.is_none_or(|until| moment < until)
        })
    }

    /// Finds the successors, once all events are known.
    pub(super) fn link_successors(&mut self) {
        for number in 0..self.versions.len() {
            let Version { instance, since, .. } = self.versions[number];
            if since.phase > 0
                && self.instances[instance].created.phase == since.phase
                && self.instances[instance].source.is_none()
                && let Some(predecessor) = self.replaced_version(number)
            {
                self.link(predecessor, instance, number);
            }
        }
    }

    /// The version of another instance whose place a version takes.
    fn replaced_version(&self, number: usize) -> Option<usize> {
        let version = &self.versions[number];
        let created = self.instances[version.instance].created.moment;
        let own_root = self.root(version.instance);
        let is_established =
            |root: usize| self.instances[root].created.phase != version.since.phase;
        let earlier = self.versions_named(&version.layout.name).filter(|other| *other < number);
        // Only the version that takes the name counts.
        let mut earlier =
            earlier.take_while(|other| self.versions[*other].instance != version.instance);
        earlier.find(|other| {
            let instance = &self.instances[self.versions[*other].instance];
            let root = self.root(self.versions[*other].instance);
            // A rebuild often moves the old table to a name that a scratch table has had.
            let has_coexisted = instance.created.moment < created
                && instance.dropped.is_none_or(|dropped| created < dropped.moment);
            *other >= instance.takeover
                && (has_coexisted || created == version.since.moment || is_established(root))
                && instance.successor.is_none()
                && instance.dropped.is_some_and(|dropped| dropped.phase <= version.since.phase)
                && root != own_root
                && (is_established(root) || !is_established(own_root))
        })
    }

    pub(super) fn root(&self, mut instance: usize) -> usize {
        while let Some(version) = self.instances[instance].predecessor {
            instance = self.versions[version].instance;
        }
        instance
    }

    pub(super) fn link(&mut self, predecessor: usize, instance: usize, takeover: usize) {
        if let Some(former) = self.instances[instance].predecessor.replace(predecessor) {
            self.instances[self.versions[former].instance].successor = None;
        }
        self.instances[instance].takeover = takeover;
        self.instances[self.versions[predecessor].instance].successor = Some(instance);
    }

    /// The versions with a name, newest first.
    fn versions_named(&self, name: &str) -> impl Iterator<Item = usize> {
        self.by_name.get(&name.to_ascii_lowercase()).into_iter().flatten().rev().copied()
    }

    fn create(&mut self, created: Occasion, source: Option<&CopySource>) -> usize {
        let (instance, takeover) = (self.instances.len(), self.versions.len());
        self.instances.push(Instance { created, takeover, ..Instance::default() });
        if let Some(source) = source
            && let Some(predecessor) = self.version_at(&source.table, created.moment)
        {
            self.instances[instance].source = Some(source.clone());
            self.link(predecessor, instance, takeover);
        }
        instance
    }

    /// The version that an event finds. A table that is unknown so far has existed all along.
    fn current_version(&mut self, layout: &Table) -> usize {
        let known = self.versions_named(&layout.name).next();
        let Some(number) = known.filter(|version| self.versions[*version].until.is_none()) else {
            let instance = self.create(Occasion::default(), None);
            return self.add_version(instance, Occasion::default(), layout, Vec::new(), None);
        };
        let known = &self.versions[number];
        if known.layout == *layout {
            return number;
        }
        // A write that is not followed here has altered the table.
        let inherited = (0..layout.columns.len()).map(|column| known.namesake(layout, column));
        let (instance, since, inherited) = (known.instance, known.since, inherited.collect());
        self.versions[number].until = Some(since.moment);
        self.add_version(instance, since, layout, inherited, None)
    }

    fn add_version(
        &mut self,
        instance: usize,
        since: Occasion,
        layout: &Table,
        mut columns: Vec<Option<usize>>,
        definition: Option<&TableDefinition>,
    ) -> usize {
        columns.resize(layout.columns.len(), None);
        for (position, column) in layout.columns.iter().enumerate() {
            if column.is_generated {
                continue;
            }
            let stored = *columns[position].get_or_insert(self.columns.len());
            if stored == self.columns.len() {
                let declared = definition.and_then(|table| table.column(&column.name));
                let default = declared.and_then(|declared| {
                    constant_default(declared.default.as_deref(), column.affinity())
                });
                let is_new = since.is_effective;
                self.columns.push(StoredColumn { names: Vec::new(), is_new, default });
            }
            self.columns[stored].names.push(column_name(layout, position).to_owned());
            self.columns[stored].names.dedup();
        }
        let number = self.versions.len();
        self.instances[instance].versions.push(number);
        self.by_name.entry(layout.name.to_ascii_lowercase()).or_default().push(number);
        self.versions.push(Version {
            instance,
            since,
            until: None,
            layout: layout.clone(),
            columns,
        });
        number
    }
}

fn column_name(layout: &Table, position: usize) -> &str {
    if layout.is_hidden_rowid(position) { ROWID } else { &layout.columns[position].name }
}

fn dropped_position(before: &Table, after: &Table) -> Option<usize> {
    let count = after.columns.len();
    let differs =
        |position: &usize| column_name(before, *position) != column_name(after, *position);
    (count < before.columns.len()).then(|| (0..count).find(differs).unwrap_or(count))
}
