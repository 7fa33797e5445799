//! The record of the running request. It grows in chunks that leave the memory, and can be rolled back to a mark.

use std::{io, sync::Arc};

use rq_history::{
    Chunk, Note, NoteKind, SchemaEvent, TableChanges, Write, WriteId,
    row::{Change, LongValue, Operation, with_long_values},
};

use super::{HistorySink, RecordedTable};

/// The size of a write's definitions above which no further ones are recorded.
const EVENT_BYTES_MAX: usize = 4 << 20;

/// A point to which a [`PendingWrite`] can be rolled back.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Mark {
    bytes: u64,
    tallies: usize,
    notes: usize,
    events: usize,
    event_bytes: usize,
    is_too_large: bool,
}

/// What a request has done so far.
#[derive(Debug, Default)]
pub(super) struct PendingWrite {
    /// The number of the request in its entry.
    request: usize,
    /// The changed tables, each with the number of events before its changes, and with its assigned columns.
    tables: Vec<(Arc<RecordedTable>, usize, Vec<u32>)>,
    /// A position in `tables`, and the number of rows for each [`Operation`].
    tallies: Vec<(usize, [u64; 3])>,
    /// The number of tallies before the last mark. Those no longer change.
    closed_tallies: usize,
    notes: Vec<Note>,
    pub(super) events: Vec<SchemaEvent>,
    event_bytes: usize,
    chunks: Vec<Chunk>,
    /// The sum of the lengths of `chunks`.
    stored_bytes: u64,
    /// The encoded changes after those of `chunks`.
    pub(super) buffer: Vec<u8>,
    /// Whether rows are only counted.
    pub(super) is_too_large: bool,
}

impl PendingWrite {
    pub(super) fn new(request: usize) -> Self {
        Self { request, ..Self::default() }
    }

    pub(super) fn mark(&mut self) -> Mark {
        self.closed_tallies = self.tallies.len();
        Mark {
            bytes: self.stored_bytes + self.buffer.len() as u64,
            tallies: self.tallies.len(),
            notes: self.notes.len(),
            events: self.events.len(),
            event_bytes: self.event_bytes,
            is_too_large: self.is_too_large,
        }
    }

    pub(super) fn roll_back_to(&mut self, mark: Mark) {
        self.tallies.truncate(mark.tallies);
        self.closed_tallies = self.tallies.len();
        self.notes.truncate(mark.notes);
        self.events.truncate(mark.events);
        self.event_bytes = mark.event_bytes;
        self.is_too_large = mark.is_too_large;
        self.buffer.truncate(
            usize::try_from(mark.bytes.saturating_sub(self.stored_bytes)).unwrap_or(usize::MAX),
        );
        while self.stored_bytes > mark.bytes
            && let Some(chunk) = self.chunks.last_mut()
        {
            let excess = chunk.length.min(self.stored_bytes - mark.bytes);
            chunk.length -= excess;
            self.stored_bytes -= excess;
            self.chunks.pop_if(|chunk| chunk.length == 0);
        }
    }

    pub(super) fn add_note(&mut self, note: Note) {
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    pub(super) fn accepts_events(&self) -> bool {
        self.events.last().is_none_or(|event| !event.is_incomplete)
    }

    pub(super) fn add_event(&mut self, event: SchemaEvent) {
        if self.accepts_events() {
            self.event_bytes += size_of::<SchemaEvent>()
                + event.objects().map(|object| object.sql.len()).sum::<usize>();
            self.events.push(if self.event_bytes > EVENT_BYTES_MAX {
                SchemaEvent::incomplete()
            } else {
                event
            });
        }
    }

    /// The position of a table. After an event, its name and columns may be those of another table.
    /// It has another position for each list of [`TableChanges::assigned_columns`], whose rows are not counted there.
    pub(super) fn position(&mut self, table: &Arc<RecordedTable>, assigned: &[u32]) -> usize {
        let is_same = |(known, events_before, columns): &(Arc<RecordedTable>, usize, Vec<u32>)| {
            *events_before == self.events.len()
                && columns == assigned
                && known.is_dropped_column == table.is_dropped_column
                && (Arc::ptr_eq(known, table) || known.description == table.description)
        };
        self.tables.iter().rposition(is_same).unwrap_or_else(|| {
            self.tables.push((Arc::clone(table), self.events.len(), assigned.to_vec()));
            self.tables.len() - 1
        })
    }

    /// Counts a change, and returns the position of its table.
    pub(super) fn count(&mut self, table: &Arc<RecordedTable>, operation: Operation) -> usize {
        let position = self.position(table, &[]);
        let open = (self.closed_tallies..self.tallies.len())
            .rfind(|tally| self.tallies[*tally].0 == position);
        let tally = open.unwrap_or_else(|| {
            self.tallies.push((position, [0; 3]));
            self.tallies.len() - 1
        });
        self.tallies[tally].1[operation as usize] += 1;
        position
    }

    /// Appends a change, and moves a full buffer to the sink. A value that would fill the buffer bypasses it.
    pub(super) fn add_change(
        &mut self,
        sink: &dyn HistorySink,
        change: &Change<'_>,
    ) -> io::Result<()> {
        let chunk_bytes = sink.chunk_bytes();
        let long_values = change.encode_without_long_values(&mut self.buffer, chunk_bytes);
        if long_values.is_empty() && self.buffer.len() < chunk_bytes {
            return Ok(());
        }
        self.store_buffer(sink, &long_values)
    }

    /// Moves the buffer to the sink, with the values that were left out of its last change.
    pub(super) fn store_buffer(
        &mut self,
        sink: &dyn HistorySink,
        long_values: &[LongValue<'_>],
    ) -> io::Result<()> {
        let offset = self.chunks.last().map_or(0, |chunk| chunk.end);
        match sink.store_chunk(
            self.request,
            offset,
            &with_long_values(&self.buffer, long_values),
        )? {
            Some(chunk) => {
                self.stored_bytes += chunk.length;
                self.chunks.push(chunk);
                self.buffer.clear();
            }
            // The buffer stays, because a rollback may make the write small enough again. That rollback also removes
            // the last change, which lacks its long values.
            None => self.is_too_large = true,
        }
        Ok(())
    }

    /// The record, with only the position in its ID; `None` if the request has changed nothing.
    pub(super) fn finish(self) -> Option<Write> {
        if self.tallies.is_empty() && self.notes.is_empty() {
            return None;
        }
        let tables = self.tables.iter().map(|(table, events_before, assigned)| TableChanges {
            assigned_columns: assigned.clone(),
            events_before: u32::try_from(*events_before).unwrap_or(u32::MAX),
            is_dropped_column: table.is_dropped_column,
            name: table.layout.table.name.clone(),
            description: table.description.clone(),
            is_index: table.layout.is_index,
            ..TableChanges::default()
        });
        let id = WriteId::of_request(0, self.request);
        let mut write = Write {
            id,
            tables: tables.collect(),
            notes: self.notes,
            schema_events: self.events,
            ..Write::default()
        };
        for (position, [inserted, updated, deleted]) in self.tallies {
            let table = &mut write.tables[position];
            table.inserted += inserted;
            table.updated += updated;
            table.deleted += deleted;
        }
        if self.is_too_large {
            write.notes.insert(0, Note::new(NoteKind::TooLarge, ""));
            return Some(write);
        }
        Some(Write { chunks: self.chunks, rows: self.buffer.into(), ..write })
    }
}
