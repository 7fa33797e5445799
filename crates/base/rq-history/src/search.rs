//! Finds writes: the filter, and the summary with which a search skips a whole segment of the history.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::{
    Damaged, Note, NoteKind, Write, WriteId,
    document::key_text,
    has_name, hash,
    row::{self, Change, Side, Table},
};

/// The size of a Bloom filter for each key. With [`PROBES`], one search in 500 reads a segment in vain.
const BYTES_PER_KEY: usize = 2;
const PROBES: u64 = 4;

/// The conditions of a search. A write must meet all that are set.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Filter {
    /// The write has one of these IDs, which are in ascending order.
    #[prost(message, repeated, tag = "1")]
    pub ids: Vec<WriteId>,
    /// The earliest time, in milliseconds since 1970.
    #[prost(int64, optional, tag = "2")]
    pub since_ms: Option<i64>,
    /// The latest time.
    #[prost(int64, optional, tag = "3")]
    pub until_ms: Option<i64>,
    /// The write concerns one of these tables.
    #[prost(string, repeated, tag = "4")]
    pub tables: Vec<String>,
    /// The sender.
    #[prost(string, optional, tag = "5")]
    pub user: Option<String>,
    /// The minimum number of changed rows, in `tables` if those are given.
    #[prost(uint64, tag = "6")]
    pub min_rows: u64,
    // Tag 7 is retired.
    /// The key of a changed row, with commas between its parts. The caller must check the rows of a large write.
    #[prost(string, optional, tag = "8")]
    pub row: Option<String>,
    /// Whether a write with a [`Note`] matches regardless of the other conditions.
    #[prost(bool, tag = "9")]
    pub includes_notes: bool,
    /// Whether only the writes of migrations are needed. Others may still be returned.
    #[prost(bool, tag = "10")]
    pub seeks_migrations: bool,
}

/// The result of searching consecutive log entries.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Page {
    /// The index of the first entry.
    #[prost(uint64, tag = "1")]
    pub first: u64,
    /// The index of the last entry.
    #[prost(uint64, tag = "2")]
    pub last: u64,
    /// Whether the entries are not recorded.
    #[prost(bool, tag = "3")]
    pub is_gap: bool,
    /// The writes that match, oldest first.
    #[prost(message, repeated, tag = "4")]
    pub writes: Vec<Write>,
    /// All undos, restores and vacuums, oldest first and without rows. They affect whether other writes can be undone.
    #[prost(message, repeated, tag = "5")]
    pub landmarks: Vec<Write>,
    /// The number of writes that might match if their rows had been recorded.
    #[prost(uint64, tag = "6")]
    pub writes_without_rows: u64,
    /// The time of the oldest write, whether or not it matches.
    #[prost(int64, optional, tag = "7")]
    pub oldest_ms: Option<i64>,
    /// The time of the newest write, whether or not it matches.
    #[prost(int64, optional, tag = "8")]
    pub newest_ms: Option<i64>,
}

/// What the writes of one segment have in common.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SegmentSummary {
    /// The result of a search that matches no write of the segment.
    #[prost(message, required, tag = "1")]
    pub page: Page,
    #[prost(uint64, tag = "2")]
    most_rows: u64,
    #[prost(string, repeated, tag = "3")]
    tables: Vec<String>,
    #[prost(string, repeated, tag = "4")]
    users: Vec<String>,
    #[prost(bool, tag = "5")]
    has_notes: bool,
    /// Whether `keys` lacks the rows of some write.
    #[prost(bool, tag = "6")]
    has_other_keys: bool,
    /// A Bloom filter of the keys of the changed rows.
    #[prost(bytes = "bytes", tag = "7")]
    keys: Bytes,
    #[prost(bool, tag = "8")]
    has_unknown_tables: bool,
}

impl Filter {
    /// Whether the changes of this table are wanted.
    pub fn matches_table(&self, name: &str) -> bool {
        self.tables.is_empty() || has_name(&self.tables, name)
    }

    /// Whether this change of a row is wanted.
    pub fn matches_change(&self, table: &Table, change: &Change<'_>) -> bool {
        self.matches_table(&table.name)
            && self.row.as_ref().is_none_or(|row| key_texts(table, change).any(|key| key == *row))
    }

    /// Whether a write meets all conditions.
    pub fn matches_write(&self, write: &Write) -> bool {
        self.matches_origin(write) && self.matches_effect(write)
    }

    fn overlaps(&self, oldest_ms: i64, newest_ms: i64) -> bool {
        self.since_ms.is_none_or(|since| newest_ms >= since)
            && self.until_ms.is_none_or(|until| oldest_ms <= until)
    }

    /// Whether a write meets the conditions on its ID, its time and its user.
    pub fn matches_origin(&self, write: &Write) -> bool {
        (self.ids.is_empty() || self.ids.binary_search(&write.id).is_ok())
            && self.overlaps(write.time_ms, write.time_ms)
            && self.user.as_deref().is_none_or(|user| write.user() == Some(user))
    }

    fn matches_effect(&self, write: &Write) -> bool {
        let tables = write.changed_tables().filter(|table| self.matches_table(&table.name));
        (self.tables.is_empty()
            || write.data_table_names().any(|name| self.matches_table(name))
            || (self.seeks_migrations && write.table_names().any(|name| self.matches_table(name))))
            && tables.map(crate::TableChanges::rows).sum::<u64>() >= self.min_rows
    }

    fn may_match_row(&self, write: &Write) -> bool {
        if self.row.is_none() || !write.chunks.is_empty() {
            return true;
        }
        let Ok(tables) = write.described_tables() else { return true };
        let mut changes = row::changes(&write.rows, &tables).flatten();
        changes.any(|change| {
            !write.tables[change.table].only_reassigns(&change)
                && self.matches_change(&tables[change.table], &change)
        })
    }
}

impl Page {
    /// The page for entries that are not recorded.
    pub fn gap(first: u64, last: u64) -> Self {
        Self { first, last, is_gap: true, ..Self::default() }
    }

    /// Adds the next write to the result of a search.
    pub fn add(&mut self, write: Write, filter: &Filter) {
        self.observe(&write);
        if filter.includes_notes && !write.notes.is_empty() {
            self.writes.push(write);
        } else if filter.matches_origin(&write) {
            let matches_effect = filter.matches_effect(&write);
            if matches_effect && filter.may_match_row(&write) {
                self.writes.push(write);
            } else if write.notes.iter().any(Note::hides_all_rows)
                || (matches_effect && lacks_rows(&write))
            {
                self.writes_without_rows += 1;
            }
        }
    }

    fn observe(&mut self, write: &Write) {
        self.oldest_ms = Some(self.oldest_ms.unwrap_or(i64::MAX).min(write.time_ms));
        self.newest_ms = self.newest_ms.max(Some(write.time_ms));
        if write.undo.is_some() {
            self.landmarks.push(Write {
                id: write.id,
                undo: write.undo.clone(),
                ..Write::default()
            });
        } else if write.has_note(NoteKind::Restore) || write.has_note(NoteKind::Vacuum) {
            self.landmarks.push(write.clone());
        }
    }
}

impl SegmentSummary {
    /// Summarizes the writes of the entries from `first` to `last`.
    ///
    /// # Errors
    /// A record is malformed.
    pub fn new(
        first: u64,
        last: u64,
        writes: impl Iterator<Item = Result<Write, Damaged>>,
    ) -> Result<Self, Damaged> {
        let mut summary = Self { page: Page { first, last, ..Page::default() }, ..Self::default() };
        let (mut table_names, mut users, mut keys) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        let (mut descriptions, mut tables) = (Vec::new(), Vec::new());
        for write in writes {
            let write = write?;
            summary.page.observe(&write);
            summary.most_rows = summary.most_rows.max(write.row_count());
            summary.has_notes |= !write.notes.is_empty();
            summary.has_unknown_tables |= write.notes.iter().any(Note::hides_all_rows);
            summary.has_other_keys |= !write.chunks.is_empty() || lacks_rows(&write);
            for name in write.table_names() {
                if !table_names.contains(name) {
                    table_names.insert(name.clone());
                }
            }
            users.extend(write.user().map(str::to_owned));
            // Consecutive writes often change the same tables.
            let own_descriptions = write.tables.iter().map(|table| &table.description);
            if own_descriptions.clone().ne(&descriptions) {
                descriptions = own_descriptions.cloned().collect();
                tables = write.described_tables()?;
            }
            for change in row::changes(&write.rows, &tables) {
                let change = change?;
                let table = &tables[change.table];
                keys.extend(key_texts(table, &change).map(|key| key_hash(&table.name, &key)));
            }
        }
        keys.dedup();
        let mut bits = vec![0_u8; keys.len() * BYTES_PER_KEY];
        for key in keys {
            for (byte, mask) in probes(key, bits.len()) {
                bits[byte] |= mask;
            }
        }
        let (tables, users) = (table_names.into_iter().collect(), users.into_iter().collect());
        Ok(Self { keys: bits.into(), tables, users, ..summary })
    }

    /// Whether a search must read the writes of the segment.
    pub fn may_match(&self, filter: &Filter) -> bool {
        let Page { first, last, oldest_ms, newest_ms, .. } = self.page;
        let next_id = filter.ids.get(filter.ids.partition_point(|id| id.index < first));
        let matches_origin = (filter.ids.is_empty() || next_id.is_some_and(|id| id.index <= last))
            && oldest_ms
                .zip(newest_ms)
                .is_some_and(|(oldest, newest)| filter.overlaps(oldest, newest))
            && filter.user.as_ref().is_none_or(|user| self.users.contains(user));
        let may_have_row = |table: &String| {
            filter.matches_table(table)
                && filter.row.as_ref().is_none_or(|row| self.may_have_key(key_hash(table, row)))
        };
        let matches_effect = self.most_rows >= filter.min_rows
            && (!filter.seeks_migrations || self.has_notes || self.has_other_keys)
            && (filter.tables.is_empty() || self.tables.iter().any(may_have_row));
        (filter.includes_notes && self.has_notes)
            || (matches_origin && (matches_effect || self.has_unknown_tables))
    }

    fn may_have_key(&self, key: u64) -> bool {
        let is_set =
            |(byte, mask): (usize, u8)| self.keys.get(byte).is_some_and(|bits| bits & mask != 0);
        self.has_other_keys || probes(key, self.keys.len()).all(is_set)
    }
}

fn lacks_rows(write: &Write) -> bool {
    write.has_note(NoteKind::TooLarge) || write.has_note(NoteKind::TableUnrecorded)
}

fn key_texts(table: &Table, change: &Change<'_>) -> impl Iterator<Item = String> {
    let before = table.key(change, Side::Before);
    let after = table.key(change, Side::After).filter(|key| Some(key) != before.as_ref());
    before.into_iter().chain(after).map(|key| key_text(&key))
}

fn key_hash(table: &str, key: &str) -> u64 {
    hash(table.as_bytes()).rotate_left(1) ^ hash(key.as_bytes())
}

/// The bytes and the bits of a key in a Bloom filter of this length.
fn probes(key: u64, length: usize) -> impl Iterator<Item = (usize, u8)> {
    (0..PROBES).map(move |probe| {
        let bit =
            key.wrapping_add(probe.wrapping_mul(key.rotate_left(32))) % (8 * length as u64).max(1);
        (usize::try_from(bit / 8).unwrap_or_default(), 1 << (bit % 8))
    })
}
