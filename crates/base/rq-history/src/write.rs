//! What is recorded about one write.

use bytes::Bytes;
use prost::Message as _;

use crate::{
    Damaged, SchemaEvent, WriteId,
    row::{Change, Table},
};

/// The maximum size of the uncompressed rows of one undo, which is one log entry.
pub const UNDO_BYTES_MAX: u64 = 512 << 20;

/// The length at which the text of a statement is cut.
const STATEMENT_BYTES_MAX: usize = 2000;
/// The total length after which further statements are omitted.
const STATEMENTS_BYTES_MAX: usize = 4000;

/// The sender of a write. The origin travels in the log entry, and has no effect on the database.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Origin {
    /// The user; empty for an anonymous client.
    #[prost(string, tag = "1")]
    pub user: String,
    /// The client's IP address.
    #[prost(string, tag = "2")]
    pub address: String,
    /// The name that the client gives itself.
    #[prost(string, tag = "3")]
    pub program: String,
    /// The number of requests in a batch of the queue; otherwise 0.
    #[prost(uint64, tag = "4")]
    pub queued_requests: u64,
    /// Whether a file that replaces the database is the result of a script, as opposed to a restore.
    #[prost(bool, tag = "5")]
    pub is_script: bool,
    /// The random number by which the client can name this write while it runs.
    #[prost(fixed64, optional, tag = "15")]
    pub cancel_key: Option<u64>,
}

/// A request, interactive transaction, script or batch of the queue that has changed the database.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Write {
    /// The ID.
    #[prost(message, required, tag = "1")]
    pub id: WriteId,
    /// The leader's clock, in milliseconds since 1970.
    #[prost(int64, tag = "2")]
    pub time_ms: i64,
    /// The sender, unless the write passed through an older version or came from a node itself.
    #[prost(message, optional, tag = "3")]
    pub origin: Option<Origin>,
    /// See [`shorten_statements`].
    #[prost(string, repeated, tag = "4")]
    pub statements: Vec<String>,
    /// The tables to which the rows refer. A table that was altered can appear twice.
    #[prost(message, repeated, tag = "5")]
    pub tables: Vec<TableChanges>,
    /// What the write did besides changing the recorded rows.
    #[prost(message, repeated, tag = "6")]
    pub notes: Vec<Note>,
    /// The changes that are stored in a file of their own, in order.
    #[prost(message, repeated, tag = "7")]
    pub chunks: Vec<Chunk>,
    /// The encoded changes that follow those of `chunks`.
    #[prost(bytes = "bytes", tag = "8")]
    pub rows: Bytes,
    /// Present if the write is an undo.
    #[prost(message, optional, tag = "9")]
    pub undo: Option<UndoMark>,
    /// The changes of the schema, in order. Version 0.6.0 recorded only their `notes`.
    #[prost(message, repeated, tag = "10")]
    pub schema_events: Vec<SchemaEvent>,
}

/// How many rows of one table a write has changed.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TableChanges {
    /// The name of the table.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The encoded [`Table`], which most searches do not need.
    #[prost(bytes = "bytes", tag = "2")]
    pub description: Bytes,
    /// The number of inserted rows.
    #[prost(uint64, tag = "3")]
    pub inserted: u64,
    /// The number of updated rows.
    #[prost(uint64, tag = "4")]
    pub updated: u64,
    /// The number of deleted rows.
    #[prost(uint64, tag = "5")]
    pub deleted: u64,
    /// Whether the table is an external-content full-text index. Its rows are only the IDs of the indexed documents.
    #[prost(bool, tag = "6")]
    pub is_index: bool,
    /// How many of the write's schema events precede these changes.
    #[prost(uint32, tag = "7")]
    pub events_before: u32,
    /// Whether the changes only hold the values of a dropped column, as updates to NULL.
    #[prost(bool, tag = "8")]
    pub is_dropped_column: bool,
    /// The columns that each of these updates has assigned, if some of them kept their values. Such an update is
    /// recorded even if it has changed nothing. In a full-text table, the deletions with which updates begin have
    /// them. Releases before 0.13.0 did not record assignments.
    #[prost(uint32, repeated, tag = "9")]
    pub assigned_columns: Vec<u32>,
}

/// The location of compressed changes in the file of a large write.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Chunk {
    /// The offset of the first byte in the file.
    #[prost(uint64, tag = "1")]
    pub start: u64,
    /// The offset after the last byte.
    #[prost(uint64, tag = "2")]
    pub end: u64,
    /// How many of the uncompressed bytes count. Any others were rolled back.
    #[prost(uint64, tag = "3")]
    pub length: u64,
}

/// Says which writes an undo has reverted.
#[derive(Clone, PartialEq, prost::Message)]
pub struct UndoMark {
    /// The reverted writes, in ascending order.
    #[prost(message, repeated, tag = "1")]
    pub writes: Vec<WriteId>,
    /// Whether all their changes were reverted.
    #[prost(bool, tag = "2")]
    pub is_whole: bool,
    /// The client's name for the undo, by which a repeated request is recognized.
    #[prost(string, tag = "3")]
    pub token: String,
}

/// An effect of a write other than a recorded change of a row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Note {
    /// What happened.
    #[prost(enumeration = "NoteKind", tag = "1")]
    pub kind: i32,
    /// The table concerned, if any.
    #[prost(string, tag = "2")]
    pub table: String,
    /// The column of [`NoteKind::ColumnRemoved`].
    #[prost(string, tag = "3")]
    pub column: String,
    /// The definition of [`NoteKind::TableDropped`].
    #[prost(message, optional, tag = "4")]
    pub definition: Option<Definition>,
}

/// The kinds of [`Note`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum NoteKind {
    /// Anything may have changed. This is also the meaning of the kinds that later versions add.
    Unknown = 0,
    /// The schema was changed, other than by `DROP TABLE`.
    SchemaChanged = 1,
    /// A table was renamed, or a virtual table was dropped.
    TableRemoved = 2,
    /// A column was renamed or dropped.
    ColumnRemoved = 3,
    /// A table was dropped. Its rows are recorded as deleted.
    TableDropped = 4,
    /// An undo created a table: a dropped one, or a copy of lost values.
    TableRecreated = 5,
    /// A table was written whose rows cannot be recorded.
    TableUnrecorded = 6,
    /// The rows exceeded the limit, and only their counts are kept.
    TooLarge = 7,
    /// The database was vacuumed.
    Vacuum = 8,
    /// The whole database was restored.
    Restore = 9,
    /// A script ran on a copy of the database.
    Script = 10,
    /// A transaction was committed on a mount.
    Mount = 11,
}

/// What is needed to create a dropped table again.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Definition {
    /// The name of the table.
    #[prost(string, tag = "1")]
    pub table: String,
    /// The statements that create the table, its indexes and its triggers.
    #[prost(string, repeated, tag = "2")]
    pub statements: Vec<String>,
    /// The `AUTOINCREMENT` counter.
    #[prost(sint64, optional, tag = "3")]
    pub sequence: Option<i64>,
}

impl Origin {
    /// The user, unless the client was anonymous.
    pub fn named_user(&self) -> Option<String> {
        (!self.user.is_empty()).then(|| self.user.clone())
    }

    /// The client's name and address, as far as they are known.
    pub fn client(&self) -> Option<String> {
        let parts = [&self.program, &self.address].into_iter().filter(|part| !part.is_empty());
        parts.cloned().reduce(|program, address| format!("{program}, {address}"))
    }
}

impl Note {
    /// A note about a table, or about the database if `table` is empty.
    pub fn new(kind: NoteKind, table: &str) -> Self {
        Self { kind: kind.into(), table: table.to_owned(), ..Self::default() }
    }

    /// Completes a sentence whose subject is the write.
    pub fn predicate(&self) -> String {
        let Self { table, column, .. } = self;
        match self.kind() {
            NoteKind::Unknown => "made changes that were not recorded".to_owned(),
            NoteKind::SchemaChanged => "changed the schema".to_owned(),
            NoteKind::TableRemoved => format!("renamed or dropped the table {table}"),
            NoteKind::ColumnRemoved => format!("renamed or dropped the column {table}.{column}"),
            NoteKind::TableDropped => format!("dropped the table {table}"),
            NoteKind::TableRecreated => format!("created the table {table}"),
            NoteKind::TableUnrecorded => format!("changed {table}, whose rows cannot be recorded"),
            NoteKind::TooLarge => "was too large to record (-limit-history-bytes)".to_owned(),
            NoteKind::Vacuum => "was a VACUUM".to_owned(),
            NoteKind::Restore => "restored the whole database".to_owned(),
            NoteKind::Script => "was a long script, whose rows are not recorded".to_owned(),
            NoteKind::Mount => "came from a mount, whose rows are not recorded".to_owned(),
        }
    }

    /// Whether the write may have changed any row of any table.
    pub fn hides_all_rows(&self) -> bool {
        matches!(
            self.kind(),
            NoteKind::Unknown | NoteKind::Restore | NoteKind::Script | NoteKind::Mount
        )
    }

    /// Whether the note is about a change that an undo can revert.
    pub fn is_reversible(&self) -> bool {
        matches!(self.kind(), NoteKind::TableDropped | NoteKind::TableRecreated)
    }
}

impl TableChanges {
    /// The number of changed rows.
    pub fn rows(&self) -> u64 {
        self.inserted + self.updated + self.deleted
    }

    /// Whether one of these changes is recorded only because of its [`Self::assigned_columns`].
    pub fn only_reassigns(&self, change: &Change<'_>) -> bool {
        !self.assigned_columns.is_empty() && change.is_idle()
    }

    /// Whether the changes have deleted or overwritten any of the user's values.
    pub fn loses_values(&self) -> bool {
        !self.is_index && self.updated + self.deleted > 0
    }
}

impl Write {
    /// Decodes the tables to which the rows refer.
    pub fn described_tables(&self) -> Result<Vec<Table>, Damaged> {
        let decode = |table: &TableChanges| Table::decode(&*table.description).map_err(|_| Damaged);
        self.tables.iter().map(decode).collect()
    }

    /// The tables with changed rows that users know as theirs.
    pub fn changed_tables(&self) -> impl Iterator<Item = &TableChanges> {
        self.tables.iter().filter(|table| !table.is_index && table.rows() > 0)
    }

    /// The tables whose data the write concerns, possibly with repetitions.
    pub fn data_table_names(&self) -> impl Iterator<Item = &String> {
        let changed = self.tables.iter().filter(|table| table.rows() > 0).map(|table| &table.name);
        changed.chain(self.notes.iter().map(|note| &note.table).filter(|name| !name.is_empty()))
    }

    /// The tables whose data or definitions the write concerns, possibly with repetitions.
    pub fn table_names(&self) -> impl Iterator<Item = &String> {
        let objects = self.schema_events.iter().flat_map(SchemaEvent::objects);
        self.data_table_names().chain(objects.map(|object| &object.table))
    }

    /// Whether the write has changed the schema.
    pub fn changes_schema(&self) -> bool {
        self.notes.iter().any(|note| note.kind() == NoteKind::SchemaChanged || note.is_reversible())
    }

    /// Whether the write has changed definitions that its record does not hold.
    pub fn lacks_definitions(&self) -> bool {
        let events = &self.schema_events;
        self.changes_schema()
            && (events.is_empty() || events.iter().any(|event| event.is_incomplete))
    }

    /// A copy that keeps neither the rows nor the buffer of its page in memory.
    pub fn without_rows(&self) -> Self {
        let mut summary = Self { rows: Bytes::new(), chunks: Vec::new(), ..self.clone() };
        for table in &mut summary.tables {
            table.description = Bytes::copy_from_slice(&table.description);
        }
        summary
    }

    /// The number of changed rows.
    pub fn row_count(&self) -> u64 {
        self.changed_tables().map(TableChanges::rows).sum()
    }

    /// The uncompressed size of the changes.
    pub fn row_bytes(&self) -> u64 {
        self.chunks.iter().map(|chunk| chunk.length).sum::<u64>() + self.rows.len() as u64
    }

    /// Whether the write has a note of this kind.
    pub fn has_note(&self, kind: NoteKind) -> bool {
        self.notes.iter().any(|note| note.kind() == kind)
    }

    /// The user, if the origin is known. An anonymous client has the empty name.
    pub fn user(&self) -> Option<&str> {
        self.origin.as_ref().map(|origin| origin.user.as_str())
    }
}

/// Keeps a few kilobytes of a write's distinct statements. An ellipsis marks what is omitted.
pub fn shorten_statements<'a>(statements: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut kept: Vec<String> = Vec::new();
    let mut bytes = 0;
    for sql in statements.map(str::trim) {
        let start = &sql[..sql.floor_char_boundary(STATEMENT_BYTES_MAX)];
        if kept.iter().any(|known| known.trim_end_matches('…') == start) {
            continue;
        }
        if bytes >= STATEMENTS_BYTES_MAX {
            kept.push("…".to_owned());
            break;
        }
        bytes += start.len();
        kept.push(if start.len() < sql.len() { format!("{start}…") } else { sql.to_owned() });
    }
    kept
}
