//! The JSON documents of `/db/history` and `/db/undo`.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use rq_sql::{
    ValueRef,
    literal::{quote_text, readable},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Filter, WriteId,
    row::{Change, Operation, RowKey, Side, Table},
};

/// The values of a row, by column.
pub type RowValues = Map<String, Value>;

/// Chooses writes. A write must meet all conditions that are set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Criteria {
    /// The write has one of these IDs.
    pub ids: Vec<WriteId>,
    /// The earliest time.
    pub since: Option<Timestamp>,
    /// The latest time.
    pub until: Option<Timestamp>,
    /// The write has changed one of these tables. An undo leaves the other tables as they are.
    pub tables: Vec<String>,
    /// The user who sent the write.
    pub by: Option<String>,
    /// The minimum number of changed rows.
    pub min_rows: u64,
    /// The write has the statements of this one, with any values.
    pub like: Option<WriteId>,
    /// The write is older than this one.
    pub before: Option<WriteId>,
}

/// A request for a [`WriteList`].
#[derive(Clone, Debug, Default)]
pub struct HistoryRequest {
    /// The writes to list.
    pub criteria: Criteria,
    /// The key of a row, with commas between its parts.
    pub row: Option<String>,
    /// The maximum number of writes.
    pub limit: usize,
    /// The maximum number of changed rows that are returned with each write.
    pub rows: usize,
    /// Whether to list only changes of the schema, with their losses.
    pub is_schema_only: bool,
    /// The index of a log entry. Only later entries are searched.
    pub after: Option<u64>,
}

/// The result of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct WriteList {
    /// The writes, newest first.
    pub writes: Vec<WriteDocument>,
    /// Whether older writes match too.
    pub more: bool,
    /// The time of the oldest write that a reachable member has, unless the request names writes.
    #[serde(default)]
    pub oldest: Option<Timestamp>,
    /// The searched log entries that no reachable member has recorded.
    pub gaps: Vec<Gap>,
    /// Sentences that say what the search could not see, including the gaps.
    pub warnings: Vec<String>,
    /// With `after`, the newest `VACUUM` that the search has passed, whatever the criteria are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vacuum: Option<WriteId>,
}

impl WriteList {
    /// The warning of a node without a history. Version 0.6.0 reports that state in no other way.
    pub const DISABLED: &str = "this node records no history, because -history-keep is 0";

    /// Whether the node that has responded records no history.
    pub fn is_history_disabled(&self) -> bool {
        self.warnings.iter().any(|warning| warning == Self::DISABLED)
    }
}

/// Log entries that are not recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The index of the first entry.
    pub first: u64,
    /// The index of the last entry.
    pub last: u64,
}

/// One write.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriteDocument {
    /// The ID.
    pub id: WriteId,
    /// The leader's clock when it proposed the write.
    pub time: Timestamp,
    /// The user, unless the client was anonymous or is unknown.
    pub user: Option<String>,
    /// The client's name and address.
    pub client: Option<String>,
    /// The distinct statements, shortened, without bound parameters.
    pub statements: Vec<String>,
    /// The changed rows by table, including those of triggers and cascades.
    pub tables: BTreeMap<String, RowCounts>,
    /// The number of requests, which exceeds 1 for a batch of the queue.
    pub requests: u64,
    /// What else the write did, such as "dropped the table t".
    pub notes: Vec<String>,
    /// The writes that this one has reverted.
    pub undoes: Vec<WriteId>,
    /// The write that has wholly reverted this one.
    pub undone_by: Option<WriteId>,
    /// Why the write cannot be undone as a whole.
    pub cannot_undo: Option<String>,
    /// The changed rows, if they were requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<RowDocument>,
    /// Whether a limit has cut `rows` short.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more_rows: bool,
    /// The changed definitions, such as "table users: dropped column phone".
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schema: Vec<String>,
    /// In a list of migrations: all writes of the rebuild of which this write is a part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migration: Vec<WriteId>,
    /// In a list of migrations: what the migration has lost, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<Vec<String>>,
}

/// The changed rows of one table.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct RowCounts {
    /// The number of inserted rows.
    pub inserted: u64,
    /// The number of updated rows.
    pub updated: u64,
    /// The number of deleted rows.
    pub deleted: u64,
}

/// A changed row. An update shows only the changed columns.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RowDocument {
    /// The name of the table.
    pub table: String,
    /// The latest key of the row.
    pub key: RowValues,
    /// The old values, unless the row was inserted.
    pub before: Option<RowValues>,
    /// The new values, unless the row was deleted.
    pub after: Option<RowValues>,
}

/// A request to remove writes from the history of all members.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForgetRequest {
    /// The time of the last write to remove.
    pub until: Timestamp,
}

/// A request to undo writes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent of each other")]
pub struct UndoRequest {
    /// The writes to revert.
    pub writes: Criteria,
    /// The columns that updated rows keep, as `COLUMN` or `TABLE.COLUMN`.
    pub keep_columns: Vec<String>,
    /// Whether to revert the other rows if some are in conflict.
    pub skip_conflicts: bool,
    /// Whether to revert columns to which later writes have only assigned the values that they had.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignore_reassignments: bool,
    /// Whether to proceed although later changes are hidden.
    pub confirm: bool,
    /// Whether to return the plan and change nothing.
    pub dry_run: bool,
    /// A unique name that makes the request safe to repeat.
    pub token: String,
    /// Whether to keep added tables and columns in new tables, if later writes have changed them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub set_aside: bool,
    /// The name of a new table for the lost values of one table. Nothing is reverted then.
    #[serde(rename = "as", skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// For each dropped column, as `TABLE.COLUMN`, the value that rows get which were inserted
    /// later.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub fill: BTreeMap<String, String>,
}

/// The plan or the result of an undo.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct UndoReport {
    /// How the request has ended.
    pub outcome: UndoOutcome,
    /// The ID of the undo, once it is done.
    pub id: Option<WriteId>,
    /// The cause of a refusal.
    pub refusal: Option<Refusal>,
    /// The number of chosen writes.
    pub write_count: u64,
    /// The number of requests in the chosen writes.
    pub request_count: u64,
    /// The newest chosen write.
    pub newest: Option<WriteId>,
    /// The newest few of the chosen writes.
    pub writes: Vec<WriteDocument>,
    /// What happens to each table.
    pub tables: BTreeMap<String, TablePlan>,
    /// The first few rows in conflict.
    pub conflicts: Vec<ConflictDocument>,
    /// What to do if an earlier partial undo causes the conflicts.
    pub advice: Option<String>,
    /// Sentences that say why later changes may be hidden.
    pub hidden: Vec<String>,
    /// Sentences that say what the undo leaves as it is.
    pub warnings: Vec<String>,
    /// Whether the writes are judged as a migration, by their net effect.
    #[serde(default)]
    pub is_migration: bool,
    /// How the undo changes the definitions.
    #[serde(default)]
    pub schema: Vec<String>,
    /// The later changes that keep the schema from being rolled back.
    #[serde(default)]
    pub schema_conflicts: Vec<SchemaConflict>,
    /// The new tables in which later changes are kept, each with what it holds.
    #[serde(default)]
    pub set_aside: BTreeMap<String, String>,
    /// Other writes that must be undone first or together.
    #[serde(default)]
    pub required_writes: Vec<WriteId>,
    /// Other writes that seem to be statements of the same migration.
    #[serde(default)]
    pub related_writes: Vec<WriteId>,
    /// The tables that may have lost rows or values, without the journals of migration tools.
    #[serde(default)]
    pub damaged_tables: Vec<String>,
    /// The indexes that the undo cannot bring up to date.
    #[serde(default)]
    pub stale_indexes: Vec<String>,
    /// A name for the copy, if the requested one is taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_name: Option<String>,
    /// The columns of `fill`, each with the SQL literal that later rows get.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub filled: BTreeMap<String, String>,
    /// The columns that need `fill`, each with an example of a value.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unfilled: BTreeMap<String, String>,
}

/// A conflict that cannot be skipped, because a later write would be lost.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SchemaConflict {
    /// The cause.
    pub reason: String,
    /// The first few of the later writes.
    pub writes: Vec<WriteId>,
    /// Whether `set_aside` resolves the conflict.
    pub can_set_aside: bool,
}

/// How a request to undo has ended. Only `Done` changes the database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UndoOutcome {
    /// The undo is committed.
    Done,
    /// The undo is possible.
    Planned,
    /// The writes have changed nothing that could be reverted.
    NothingToUndo,
    /// Rows are in conflict.
    Conflicts,
    /// Later changes are hidden or a full-text index would be left stale, and the request lacks `confirm`.
    Unconfirmed,
    /// The writes cannot be undone.
    #[default]
    Refused,
    /// The user may not undo the writes.
    Unauthorized,
    /// Some member runs a version without undo.
    Unsupported,
}

/// Why writes cannot be undone, and what helps instead.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Refusal {
    /// The cause.
    pub message: String,
    /// If the obstacle is in the chosen writes, and not in the other options of the request: the
    /// message without the name of the refused write. Releases before 0.10.0 do not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// The log index before the write, if a restore to it would help.
    pub restore_index: Option<u64>,
    /// The tables to restore; empty if they are unknown, or include a dropped table of an extension.
    pub restore_tables: Vec<String>,
    /// The tables whose rows can be undone on their own.
    pub undoable_tables: Vec<String>,
}

impl Refusal {
    /// The refusal of a write or a migration that has an obstacle. Released tools parse this wording.
    pub fn of_obstacle(subject: &str, obstacle: &str) -> Self {
        let message = format!("{subject} cannot be undone, because it {obstacle}");
        Self { obstacle: Some(format!("it {obstacle}")), ..message.into() }
    }

    /// The refusal of writes that are only a part of a table's rebuild.
    pub fn of_partial_rebuild(table: &str, writes: &str) -> Self {
        let message = format!(
            "a part of a completed rebuild cannot be undone: the rebuild of {table} consists of \
             the writes {writes}"
        );
        Self { obstacle: Some(message.clone()), ..message.into() }
    }
}

/// What an undo does to one table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TablePlan {
    /// The number of reverted rows.
    pub rows: u64,
    /// The columns that the writes have updated, without those that are kept.
    pub columns: Vec<String>,
    /// The number of rows in conflict.
    pub conflicts: u64,
    /// How many of those are in conflict only because later writes have assigned the values that they had.
    #[serde(default)]
    pub reassigned: u64,
    /// For each column, the rows in which a later write has changed it too.
    pub conflicts_by_column: BTreeMap<String, u64>,
    /// Whether the table is created again.
    pub created: bool,
    /// Whether the table is dropped again.
    pub dropped: bool,
    /// Those of `columns` that the migration has added, and that lose their new values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub added_columns: Vec<String>,
}

/// A row that cannot be reverted, with its three versions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConflictDocument {
    /// The row before and after the chosen writes.
    #[serde(flatten)]
    pub row: RowDocument,
    /// The row that has the key now.
    pub now: Option<RowValues>,
    /// The later write, if it is known.
    pub write: Option<WriteId>,
    /// The cause of the conflict.
    pub reason: String,
}

impl Criteria {
    /// The filter for these criteria, except for `like`.
    pub fn filter(&self) -> Filter {
        let mut ids = self.ids.clone();
        ids.sort_unstable();
        ids.dedup();
        Filter {
            ids,
            since_ms: self.since.map(Timestamp::as_millisecond),
            until_ms: self.until.map(Timestamp::as_millisecond),
            tables: self.tables.clone(),
            user: self.by.clone(),
            min_rows: self.min_rows,
            ..Filter::default()
        }
    }

    /// Whether the criteria choose some writes, and not the whole history of the tables.
    pub fn is_selective(&self) -> bool {
        *self != Self { tables: self.tables.clone(), before: self.before, ..Self::default() }
    }
}

impl UndoRequest {
    /// Checks that the options fit together.
    ///
    /// # Errors
    /// They do not. The message names the keys of the JSON document.
    pub fn check(&self) -> Result<(), &'static str> {
        if !self.writes.is_selective() {
            return Err("writes must have ids, since, until, by, min_rows or like");
        }
        if self.set_aside && !self.writes.tables.is_empty() {
            return Err(
                "set_aside is for rolling a schema back, and so cannot be used with tables",
            );
        }
        if !self.fill.is_empty() && !self.writes.tables.is_empty() {
            return Err("fill is for rolling a schema back, and so cannot be used with tables");
        }
        if self.fill.values().any(|value| value.len() > 10_000 || value.contains('\0')) {
            return Err("a value of fill must have at most 10,000 bytes, and no NUL character");
        }
        let Some(name) = &self.copy else { return Ok(()) };
        if self.writes.tables.len() != 1 || self.skip_conflicts || !self.keep_columns.is_empty() {
            return Err(
                "as needs exactly one of tables, and neither skip_conflicts nor keep_columns",
            );
        }
        if name.trim().is_empty() || name.len() > 1000 || name.contains('\0') {
            return Err("as must be the name of a new table, of at most 1,000 bytes");
        }
        Ok(())
    }
}

impl UndoReport {
    /// The report of a request that has ended without a plan.
    pub fn rejected(outcome: UndoOutcome, refusal: impl Into<Refusal>) -> Self {
        Self { outcome, refusal: Some(refusal.into()), ..Self::default() }
    }
}

impl From<String> for Refusal {
    fn from(message: String) -> Self {
        Self { message, ..Self::default() }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, last } = self;
        write!(f, "the history has a gap: no reachable member has log entries {first} to {last}")?;
        if *first <= 1 {
            f.write_str(
                ", which have expired, were forgotten or were not recorded (-history-keep, -limit-history-bytes)",
            )?;
        }
        Ok(())
    }
}

impl RowDocument {
    /// Describes the change of a row.
    pub fn new(table: &Table, change: &Change<'_>) -> Self {
        let is_update = change.operation == Operation::Update;
        let values = |side| {
            let cells = change.cells.iter().filter(|cell| {
                if is_update { cell.differs() } else { !table.is_hidden_rowid(cell.column) }
            });
            row_values(
                table,
                cells.filter_map(|cell| Some((cell.column, change.value(cell.column, side)?))),
            )
        };
        Self {
            table: table.name.clone(),
            key: row_values(table, latest_key(table, change)),
            before: (change.operation != Operation::Insert).then(|| values(Side::Before)),
            after: (change.operation != Operation::Delete).then(|| values(Side::After)),
        }
    }
}

/// The key of a row after a change, or before it if the row was deleted.
pub fn latest_key<'a>(table: &Table, change: &Change<'a>) -> RowKey<'a> {
    table.key(change, Side::After).or_else(|| table.key(change, Side::Before)).unwrap_or_default()
}

/// Names the values of some columns, and converts them to JSON.
pub fn row_values<'a>(
    table: &Table,
    values: impl IntoIterator<Item = (usize, ValueRef<'a>)>,
) -> RowValues {
    values
        .into_iter()
        .map(|(column, value)| (table.columns[column].name.clone(), to_json(value)))
        .collect()
}

/// Converts a value without loss. What JSON cannot express becomes an object with a SQL expression.
pub fn to_json(value: ValueRef<'_>) -> Value {
    let sql = match value {
        ValueRef::Null => return Value::Null,
        ValueRef::Integer(integer) => return integer.into(),
        ValueRef::Real(real) if real.is_finite() => return real.into(),
        ValueRef::Real(real) => format!("{}e999", real.signum()),
        ValueRef::Text(bytes) => match str::from_utf8(bytes) {
            Ok(text) => return text.into(),
            Err(_) => readable(value),
        },
        ValueRef::Blob(_) => readable(value),
    };
    json!({ "sql": sql })
}

/// Formats a value of a document for people: as in SQL, and shortened.
pub fn literal(value: &Value) -> String {
    shortened(&whole_literal(value))
}

/// Formats a value of a document as in SQL.
pub fn whole_literal(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::String(text) => quote_text(text),
        other => other["sql"].as_str().map_or_else(|| other.to_string(), str::to_owned),
    }
}

/// Cuts a long literal off.
pub fn shortened(text: &str) -> String {
    const CHARACTERS_MAX: usize = 80;
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A key as users type it.
pub fn key_text(key: &RowKey<'_>) -> String {
    let part = |value: ValueRef<'_>| match value {
        ValueRef::Null => String::new(),
        ValueRef::Integer(integer) => integer.to_string(),
        ValueRef::Real(real) => format!("{real:?}"),
        ValueRef::Text(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        ValueRef::Blob(_) => readable(value),
    };
    let parts = key.iter().map(|(_, value)| part(*value));
    parts.reduce(|text, next| text + "," + &next).unwrap_or_default()
}
