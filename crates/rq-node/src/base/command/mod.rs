//! The content of a log entry: its format, and its only constructor.
//!
//! A *command* is what the leader proposes: one batch of requests, one transaction of a session or a mount, or one maintenance operation.
//! The leader fixes everything that could differ between nodes (clock, seed, settings). A command is
//! encoded once, when it is proposed; log, network and applier share those bytes.
//!
//! # Format
//!
//! ```text
//! byte 0      the rules by which it is applied (`rq_sqlite::NEWEST_RULES`); they also say how the rest is written
//! byte 1      0 = plain, 1 = zstd
//! bytes 2–9   only if compressed: length of the plain message, little-endian
//! rest        the protobuf message `CommandMessage`
//! ```
//!
//! Field numbers are never reused. Reserved: 9 checks, 10, 11 idempotency keys.
//!
//! # Invariants
//! - [`Stamper::stamp`] is the only way to make a command that is not read back from bytes, so
//!   nothing nondeterministic enters the log.
//! - A decoded command equals the one that was encoded.
//! - Bytes that are not a command give an error, never a panic, and never take more memory than
//!   [`PLAIN_BYTES_MAX`].

pub(crate) mod checksum;
mod pages;
pub(crate) mod step;
pub(crate) mod tag;
pub(crate) mod transaction;

use std::{fmt, path::PathBuf, sync::Arc};

use bytes::Bytes;
use prost::Message as _;
use rq_sql::{Parameter, Statement, Value};
use rq_sqlite::{
    Budget, EXTENSIONS, Entry, EntryId, EntryRequest, EntryTransaction, Maintenance, Mode,
    MountState, NEWEST_RULES, OLDEST_RULES, Operation, PageCommit, RULES_5, SESSIONS, Settings,
    WalSize, versioned_extensions,
};

use crate::base::{
    command::{
        step::{ReplacementStep, StepMessage},
        tag::Tag,
        transaction::{SessionMessage, TransactionMessage},
    },
    environment::Environment,
    sqlite_version::SqliteVersion,
};

/// Commands beyond this many encoded bytes are compressed.
const COMPRESS_FROM_BYTES: usize = 16 * 1024;
/// A compressed command may decompress to this many bytes; more is treated as corruption.
const PLAIN_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
/// zstd's level: 1 costs about 2 ms a megabyte and finds nearly all repetition of SQL text.
const COMPRESSION_LEVEL: i32 = 1;
/// Pages a request may always add, however little disk space is left. Small writes then wait for space instead of
/// failing.
const PAGES_ALLOWED_MIN: u64 = 256;
/// Maximum length of a statement in a log line, in characters.
const EXCERPT_CHARACTERS: usize = 200;
const PLAIN: u8 = 0;
const ZSTD: u8 = 1;

/// A command: the content of a log entry of kind normal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Command {
    clock_ms: i64,
    seed: [u8; 16],
    settings: Settings,
    rules: u32,
    /// The SQLite version of the leader, encoded; see [`SqliteVersion::decode`].
    sqlite: u32,
    /// The extensions that the command's statements may use.
    extensions: Vec<String>,
    work: Work,
    /// One tag for each request; empty if no request is tagged.
    tags: Vec<Tag>,
}

/// What a command does.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Work {
    /// Runs requests, each independent of the others' failures.
    Batch(Vec<EntryRequest>),
    /// Maintenance of the whole database, such as VACUUM.
    Maintenance(Maintenance),
    /// A step of replacing the database with one that a client sends.
    Replace(ReplacementStep),
    /// Commits an interactive transaction.
    Transaction(EntryTransaction),
    /// Commits a transaction of a mount.
    Pages(PageCommit),
    /// Replaces the registry of the mounts.
    Mounts(MountState),
}

impl Work {
    /// Whether the effect of the work may depend on the version of SQLite.
    pub(crate) fn runs_sql(&self) -> bool {
        match self {
            Self::Batch(_) | Self::Maintenance(_) | Self::Transaction(_) => true,
            Self::Replace(_) | Self::Pages(_) | Self::Mounts(_) => false,
        }
    }

    /// Whether the work comes from a session, and so needs the rules that introduced sessions.
    fn needs_sessions(&self) -> bool {
        match self {
            Self::Batch(requests) => requests.iter().any(|it| matches!(it.mode, Mode::Session(_))),
            Self::Transaction(_) => true,
            Self::Maintenance(_) | Self::Replace(_) | Self::Pages(_) | Self::Mounts(_) => false,
        }
    }
}

/// An encoded command, with the decoded one cached if it was made or decoded on this node.
#[derive(Clone)]
pub(crate) struct Payload {
    bytes: Bytes,
    command: Option<Arc<Command>>,
}

/// Why bytes could not be decoded as a command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CommandError {
    /// The command needs apply rules that this version does not know.
    #[error(
        "it is applied by rules {0}, this program knows rules up to {NEWEST_RULES}: start the version of rqd that the \
         other nodes run"
    )]
    Rules(u8),
    /// The bytes are malformed.
    #[error("entry is damaged: {0}")]
    Damaged(String),
}

/// Creates commands: stamps work with clock, seed and settings. Only here do clock and randomness enter the log.
#[derive(Clone, Debug)]
pub(crate) struct Stamper {
    environment: Environment,
    settings: Settings,
    disk_limit: DiskLimit,
}

/// Determines how many pages a request may add, from the free disk space.
#[derive(Clone, Debug)]
pub(crate) struct DiskLimit {
    /// The data directory.
    pub(crate) directory: PathBuf,
    /// The WAL, whose frame size gives the disk space that a page takes.
    pub(crate) wal: WalSize,
}

impl DiskLimit {
    /// Lowers a page limit to what the disk has space for, because an entry that fills the disk blocks the node until
    /// space is freed. The limit is stored in the entry, so all nodes refuse the same statement.
    fn limit(&self, pages: u64, free: Option<u64>) -> u64 {
        let Some(free) = free else { return pages };
        let affordable = affordable_pages(free, self.wal.frame_bytes());
        if pages == 0 { affordable } else { pages.min(affordable) }
    }
}

/// How many pages a request may add if `free` bytes are left on the disk. Each page is written twice, to the WAL and to
/// the database, and as much again is left for concurrent work. Rounded down to a power of two, so that it rarely
/// changes.
fn affordable_pages(free: u64, page_bytes: u64) -> u64 {
    let pages = free / (4 * page_bytes.max(1));
    let rounded = pages.checked_ilog2().map_or(0, |power| 1 << power);
    rounded.max(PAGES_ALLOWED_MIN)
}

impl Stamper {
    pub(crate) fn new(environment: Environment, settings: Settings, disk_limit: DiskLimit) -> Self {
        Self { environment, settings, disk_limit }
    }

    /// The free bytes of the disk now, for [`Self::stamp`].
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        self.environment.files.free_space(&self.disk_limit.directory).ok()
    }

    pub(crate) fn environment(&self) -> &Environment {
        &self.environment
    }

    /// The settings of the next entry, given the free bytes of the disk.
    pub(crate) fn settings(&self, free_bytes: Option<u64>) -> Settings {
        let pages = self.disk_limit.limit(self.settings.budget.pages, free_bytes);
        Settings { budget: Budget { pages, ..self.settings.budget }, ..self.settings }
    }

    /// Gives a statement of an interactive transaction its clock and its seed.
    pub(crate) fn step(&self, statement: Statement) -> rq_sqlite::TransactionStep {
        let (clock_ms, seed) = self.clock_and_seed();
        rq_sqlite::TransactionStep { statement, clock_ms, seed }
    }

    fn clock_and_seed(&self) -> (i64, [u8; 16]) {
        let mut seed = [0; 16];
        self.environment.entropy.fill(&mut seed);
        (self.environment.clock.now_ms(), seed)
    }

    /// Makes a command. All members must know `rules`.
    pub(crate) fn stamp(
        &self,
        work: Work,
        tags: Vec<Tag>,
        rules: u32,
        free_bytes: Option<u64>,
    ) -> Payload {
        let (clock_ms, seed) = self.clock_and_seed();
        let mut settings = self.settings(free_bytes);
        if rules == OLDEST_RULES {
            // Programs that know only the oldest rules support only the default memory limit.
            settings.budget.memory = 0;
        }
        let extensions =
            if rules < EXTENSIONS { Vec::new() } else { versioned_extensions().to_vec() };
        // Before rules 5, a database stays readable by older programs until it uses what they lack.
        let rules = match (work.needs_sessions(), extensions.is_empty()) {
            _ if rules >= RULES_5 => rules,
            (true, _) => SESSIONS,
            (false, false) => EXTENSIONS,
            (false, true) => rules.min(EXTENSIONS - 1),
        };
        let sqlite = self.environment.sqlite().encode(rules);
        let command = Command { clock_ms, seed, settings, rules, sqlite, extensions, work, tags };
        Payload { bytes: command.encode(), command: Some(Arc::new(command)) }
    }
}

impl Payload {
    /// A payload read back from the log or received.
    pub(crate) fn from_bytes(bytes: Bytes) -> Self {
        Self { bytes, command: None }
    }

    /// The encoded command, shared.
    pub(crate) fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The command. A payload made from bytes is decoded at every call.
    pub(crate) fn command(&self) -> Result<Arc<Command>, CommandError> {
        match &self.command {
            Some(command) => Ok(Arc::clone(command)),
            None => Command::decode(&self.bytes).map(Arc::new),
        }
    }
}

/// Estimates a request's encoded size in bytes, before compression.
pub(crate) fn estimate(request: &EntryRequest) -> usize {
    request.statements.iter().map(size).sum::<usize>() + 8
}

/// Estimates a statement's encoded size in bytes.
pub(crate) fn size(statement: &Statement) -> usize {
    let values = statement.parameters.iter().map(|parameter| match &parameter.value {
        Value::Text(bytes) | Value::Blob(bytes) => bytes.len() + 8,
        _ => 12,
    });
    statement.sql.len() + values.sum::<usize>() + 8
}

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Payload({} bytes)", self.bytes.len())
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl Command {
    /// The entry that the engine applies for this command.
    pub(crate) fn entry(&self, id: EntryId) -> Entry<'_> {
        let operation = match &self.work {
            Work::Batch(requests) => Operation::Batch(requests),
            Work::Maintenance(maintenance) => Operation::Maintenance(maintenance),
            Work::Transaction(transaction) => Operation::Transaction(transaction),
            Work::Pages(commit) => Operation::Pages(commit),
            Work::Mounts(state) => Operation::Mounts(state),
            // A load step does not change the current database.
            Work::Replace(_) => Operation::Blank,
        };
        let Self { clock_ms, seed, settings, rules, .. } = *self;
        let extensions = &self.extensions;
        Entry { id, clock_ms, seed, settings, rules, extensions, operation }
    }

    /// The leader's clock when it proposed the command.
    pub(crate) fn clock_ms(&self) -> i64 {
        self.clock_ms
    }

    /// False for a change of leases, which must not make the database seem newer than its archive.
    pub(crate) fn may_change_data(&self) -> bool {
        !matches!(self.work, Work::Mounts(_))
    }

    /// The requests of a batch.
    pub(crate) fn requests(&self) -> Option<&[EntryRequest]> {
        match &self.work {
            Work::Batch(requests) => Some(requests),
            _ => None,
        }
    }

    /// The tag of each request; empty if none is tagged.
    pub(crate) fn tags(&self) -> &[Tag] {
        &self.tags
    }

    /// The load step, if the command is part of a database replacement.
    pub(crate) fn step(&self) -> Option<&ReplacementStep> {
        match &self.work {
            Work::Replace(step) => Some(step),
            _ => None,
        }
    }

    /// The apply rules of the command.
    pub(crate) fn rules(&self) -> u32 {
        self.rules
    }

    /// The SQLite version under which the command was proposed; `None` if the command runs no SQL.
    pub(crate) fn sqlite(&self) -> Option<SqliteVersion> {
        self.work.runs_sql().then(|| SqliteVersion::decode(self.rules, self.sqlite))
    }

    /// The random seed chosen by the leader.
    pub(crate) fn seed(&self) -> &[u8] {
        &self.seed
    }

    /// A summary for log lines: the beginning of the command's first statement, without parameters.
    pub(crate) fn excerpt(&self) -> String {
        let statements: Vec<&Statement> = match &self.work {
            Work::Batch(requests) => requests.iter().flat_map(|it| &it.statements).collect(),
            Work::Transaction(it) => it.steps.iter().map(|(step, _)| &step.statement).collect(),
            Work::Maintenance(maintenance) => {
                let name = match maintenance {
                    Maintenance::Vacuum { .. } => "VACUUM",
                    Maintenance::Analyze { .. } => "ANALYZE",
                    Maintenance::Optimize => "PRAGMA optimize",
                    Maintenance::Reindex { .. } => "REINDEX",
                };
                return name.to_owned();
            }
            Work::Replace(_) => return "a step of a load".to_owned(),
            Work::Pages(_) => return "a commit on a mount".to_owned(),
            Work::Mounts(_) => return "a change of the leases of mounts".to_owned(),
        };
        let mut statements = statements.into_iter();
        let first = statements.next().map_or("", |statement| statement.sql.as_str());
        let mut excerpt: String = first.chars().take(EXCERPT_CHARACTERS).collect();
        if excerpt.len() < first.len() {
            excerpt.push('…');
        }
        let excerpt = excerpt.split_whitespace().collect::<Vec<_>>().join(" ");
        match statements.count() {
            0 => excerpt,
            more => format!("{excerpt}; and {more} more"),
        }
    }

    fn encode(&self) -> Bytes {
        let message = CommandMessage::from(self);
        let rules = u8::try_from(self.rules).expect("there are few sets of rules");
        let length = message.encoded_len();
        let mut plain = Vec::with_capacity(length + 2);
        plain.extend_from_slice(&[rules, PLAIN]);
        message.encode_raw(&mut plain);
        if length < COMPRESS_FROM_BYTES {
            return plain.into();
        }
        match zstd::bulk::compress(&plain[2..], COMPRESSION_LEVEL) {
            Ok(compressed) if compressed.len() + 8 < length => {
                let mut bytes = Vec::with_capacity(compressed.len() + 10);
                bytes.extend_from_slice(&[rules, ZSTD]);
                bytes.extend_from_slice(&(length as u64).to_le_bytes());
                bytes.extend_from_slice(&compressed);
                bytes.into()
            }
            // Incompressible, or no memory for the compressor: store it uncompressed.
            Ok(_) | Err(_) => plain.into(),
        }
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// Newer rules, or bytes that are not a command.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        let (&rules, rest) = bytes.split_first().ok_or_else(|| damaged("it is empty"))?;
        if !(OLDEST_RULES..=NEWEST_RULES).contains(&rules.into()) {
            return Err(CommandError::Rules(rules));
        }
        let (&packing, rest) = rest.split_first().ok_or_else(|| damaged("it ends early"))?;
        let message = match packing {
            PLAIN => CommandMessage::decode(rest),
            ZSTD => {
                let (length, rest) =
                    rest.split_first_chunk::<8>().ok_or_else(|| damaged("it ends early"))?;
                let length = u64::from_le_bytes(*length);
                if length > PLAIN_BYTES_MAX {
                    return Err(damaged("its stated length is invalid"));
                }
                let length = usize::try_from(length).map_err(|_| damaged("it is too long"))?;
                let plain = zstd::bulk::decompress(rest, length)
                    .map_err(|error| CommandError::Damaged(error.to_string()))?;
                CommandMessage::decode(plain.as_slice())
            }
            _ => return Err(damaged("its compression is unknown")),
        };
        let message = message.map_err(|error| CommandError::Damaged(error.to_string()))?;
        let command: Self = message.try_into()?;
        Ok(Self { rules: rules.into(), ..command })
    }
}

// The wire messages. They live here and nowhere else: internal types are not serialisable.

/// A value in a row; `None` is NULL.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CellMessage {
    #[prost(oneof = "ValueMessage", tags = "2, 3, 4, 5")]
    pub(crate) value: Option<ValueMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct CommandMessage {
    /// The number of the target database; always 0, because a cluster has one database.
    #[prost(uint64, tag = "1")]
    database: u64,
    #[prost(sint64, tag = "2")]
    clock_ms: i64,
    #[prost(bytes = "vec", tag = "3")]
    seed: Vec<u8>,
    #[prost(bool, tag = "4")]
    foreign_keys: bool,
    #[prost(uint64, tag = "5")]
    budget_steps: u64,
    #[prost(uint64, tag = "12")]
    budget_pages: u64,
    #[prost(uint64, tag = "13")]
    budget_memory: u64,
    #[prost(message, repeated, tag = "6")]
    requests: Vec<RequestMessage>,
    #[prost(message, optional, tag = "7")]
    maintenance: Option<MaintenanceMessage>,
    #[prost(message, optional, tag = "8")]
    step: Option<StepMessage>,
    #[prost(string, repeated, tag = "14")]
    extensions: Vec<String>,
    #[prost(message, optional, tag = "15")]
    transaction: Option<TransactionMessage>,
    #[prost(message, repeated, tag = "16")]
    tags: Vec<Tag>,
    #[prost(uint32, tag = "30")]
    sqlite: u32,
    #[prost(oneof = "pages::MountMessage", tags = "60, 61")]
    mount: Option<pages::MountMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RequestMessage {
    #[prost(uint32, tag = "1")]
    mode: u32,
    #[prost(bool, tag = "2")]
    transaction: bool,
    #[prost(message, repeated, tag = "3")]
    statements: Vec<StatementMessage>,
    #[prost(message, optional, tag = "4")]
    session: Option<SessionMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StatementMessage {
    #[prost(string, tag = "1")]
    sql: String,
    #[prost(message, repeated, tag = "2")]
    parameters: Vec<ParameterMessage>,
}

impl StatementMessage {
    /// The field number of the parameters.
    pub(crate) const PARAMETERS: u32 = 2;
}

#[derive(Clone, PartialEq, prost::Message)]
struct ParameterMessage {
    #[prost(string, optional, tag = "1")]
    name: Option<String>,
    #[prost(oneof = "ValueMessage", tags = "2, 3, 4, 5")]
    value: Option<ValueMessage>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum ValueMessage {
    #[prost(sint64, tag = "2")]
    Integer(i64),
    #[prost(double, tag = "3")]
    Real(f64),
    #[prost(bytes, tag = "4")]
    Text(Vec<u8>),
    #[prost(bytes, tag = "5")]
    Blob(Vec<u8>),
}

#[derive(Clone, PartialEq, prost::Message)]
struct MaintenanceMessage {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, optional, tag = "2")]
    target: Option<String>,
    #[prost(uint32, optional, tag = "3")]
    page_size: Option<u32>,
    #[prost(uint32, optional, tag = "4")]
    auto_vacuum: Option<u32>,
}

impl ValueMessage {
    /// Encodes a value; NULL becomes an absent field.
    pub(crate) fn write(value: Value) -> Option<Self> {
        match value {
            Value::Null => None,
            Value::Integer(integer) => Some(Self::Integer(integer)),
            Value::Real(real) => Some(Self::Real(real)),
            Value::Text(text) => Some(Self::Text(text)),
            Value::Blob(blob) => Some(Self::Blob(blob)),
        }
    }

    /// Decodes a value; an absent field is NULL.
    pub(crate) fn read(field: Option<Self>) -> Value {
        match field {
            None => Value::Null,
            Some(Self::Integer(integer)) => Value::Integer(integer),
            Some(Self::Real(real)) => Value::Real(real),
            Some(Self::Text(text)) => Value::Text(text),
            Some(Self::Blob(blob)) => Value::Blob(blob),
        }
    }
}

const MODE_EXECUTE: u32 = 0;
const MODE_UNIFIED: u32 = 1;
const MODE_SESSION: u32 = 2;
const KIND_VACUUM: u32 = 1;
const KIND_ANALYZE: u32 = 2;
const KIND_OPTIMIZE: u32 = 3;
const KIND_REINDEX: u32 = 4;

impl From<&Command> for CommandMessage {
    fn from(command: &Command) -> Self {
        let mut message = Self {
            clock_ms: command.clock_ms,
            seed: command.seed.to_vec(),
            foreign_keys: command.settings.foreign_keys,
            budget_steps: command.settings.budget.steps,
            budget_pages: command.settings.budget.pages,
            budget_memory: command.settings.budget.memory,
            extensions: command.extensions.clone(),
            tags: command.tags.clone(),
            sqlite: command.sqlite,
            ..Self::default()
        };
        match &command.work {
            Work::Batch(requests) => message.requests = requests.iter().map(Into::into).collect(),
            Work::Maintenance(maintenance) => message.maintenance = Some(maintenance.into()),
            Work::Replace(step) => message.step = Some(step.clone().into()),
            Work::Transaction(transaction) => message.transaction = Some(transaction.into()),
            Work::Pages(commit) => message.mount = Some(commit.clone().into()),
            Work::Mounts(state) => message.mount = Some(state.clone().into()),
        }
        message
    }
}

impl From<&EntryRequest> for RequestMessage {
    fn from(request: &EntryRequest) -> Self {
        let (mode, session) = match request.mode {
            Mode::Execute => (MODE_EXECUTE, None),
            Mode::Unified => (MODE_UNIFIED, None),
            Mode::Session(state) => (MODE_SESSION, Some(state.into())),
        };
        let statements = request.statements.iter().map(Into::into).collect();
        Self { mode, transaction: request.transaction, statements, session }
    }
}

impl From<&Statement> for StatementMessage {
    fn from(statement: &Statement) -> Self {
        let parameters = statement
            .parameters
            .iter()
            .map(|parameter| ParameterMessage {
                name: parameter.name.clone(),
                value: ValueMessage::write(parameter.value.clone()),
            })
            .collect();
        Self { sql: statement.sql.clone(), parameters }
    }
}

impl From<&Maintenance> for MaintenanceMessage {
    fn from(maintenance: &Maintenance) -> Self {
        let empty = Self { kind: 0, target: None, page_size: None, auto_vacuum: None };
        match maintenance {
            Maintenance::Vacuum { page_size, auto_vacuum } => Self {
                kind: KIND_VACUUM,
                page_size: *page_size,
                auto_vacuum: auto_vacuum.map(u32::from),
                ..empty
            },
            Maintenance::Analyze { target } => {
                Self { kind: KIND_ANALYZE, target: target.clone(), ..empty }
            }
            Maintenance::Optimize => Self { kind: KIND_OPTIMIZE, ..empty },
            Maintenance::Reindex { target } => {
                Self { kind: KIND_REINDEX, target: target.clone(), ..empty }
            }
        }
    }
}

impl TryFrom<CommandMessage> for Command {
    type Error = CommandError;

    fn try_from(message: CommandMessage) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        if message.database != 0 {
            return Err(damaged("it is for another database"));
        }
        let seed = message.seed.try_into().map_err(|_| damaged("its seed is not 16 bytes long"))?;
        let work = match (message.maintenance, message.step, message.transaction, message.mount) {
            (Some(maintenance), None, None, None) if message.requests.is_empty() => {
                Work::Maintenance(maintenance.try_into()?)
            }
            (None, Some(step), None, None) if message.requests.is_empty() => {
                Work::Replace(step.try_into().map_err(CommandError::Damaged)?)
            }
            (None, None, Some(transaction), None) if message.requests.is_empty() => {
                Work::Transaction(transaction.try_into().map_err(CommandError::Damaged)?)
            }
            (None, None, None, Some(mount)) if message.requests.is_empty() => mount.into(),
            (None, None, None, None) => Work::Batch(
                message.requests.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            ),
            _ => return Err(damaged("it does several things at once")),
        };
        let budget = Budget {
            steps: message.budget_steps,
            pages: message.budget_pages,
            memory: message.budget_memory,
        };
        let settings = Settings { foreign_keys: message.foreign_keys, budget };
        // The caller sets the rules: they are encoded before the message.
        let (clock_ms, extensions, tags) = (message.clock_ms, message.extensions, message.tags);
        let sqlite = message.sqlite;
        Ok(Self { clock_ms, seed, settings, rules: OLDEST_RULES, sqlite, extensions, work, tags })
    }
}

impl TryFrom<RequestMessage> for EntryRequest {
    type Error = CommandError;

    fn try_from(message: RequestMessage) -> Result<Self, CommandError> {
        let mode = match message.mode {
            MODE_EXECUTE => Mode::Execute,
            MODE_UNIFIED => Mode::Unified,
            MODE_SESSION => Mode::Session(message.session.unwrap_or_default().into()),
            _ => return Err(CommandError::Damaged("its mode is unknown".to_owned())),
        };
        let statements = message.statements.into_iter().map(Into::into).collect();
        Ok(Self { mode, transaction: message.transaction, statements })
    }
}

impl From<StatementMessage> for Statement {
    fn from(message: StatementMessage) -> Self {
        let parameters = message
            .parameters
            .into_iter()
            .map(|parameter| Parameter {
                name: parameter.name,
                value: ValueMessage::read(parameter.value),
            })
            .collect();
        Self { sql: message.sql, parameters }
    }
}

impl TryFrom<MaintenanceMessage> for Maintenance {
    type Error = CommandError;

    fn try_from(message: MaintenanceMessage) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        Ok(match message.kind {
            KIND_VACUUM => Self::Vacuum {
                page_size: message.page_size,
                auto_vacuum: message
                    .auto_vacuum
                    .map(u8::try_from)
                    .transpose()
                    .map_err(|_| damaged("its auto_vacuum mode is unknown"))?,
            },
            KIND_ANALYZE => Self::Analyze { target: message.target },
            KIND_OPTIMIZE => Self::Optimize,
            KIND_REINDEX => Self::Reindex { target: message.target },
            _ => return Err(damaged("its kind of maintenance is unknown")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(work: Work) -> Command {
        let budget = Budget { steps: 10_000_000_000, pages: 0, memory: 0 };
        let settings = Settings { foreign_keys: true, budget };
        Command {
            clock_ms: -5,
            seed: [7; 16],
            settings,
            rules: NEWEST_RULES,
            sqlite: 3_056_000,
            extensions: vec!["a.so".to_owned()],
            work,
            tags: vec![Tag::default(), Tag { origin: u64::MAX, sequence: 2, term: 3 }],
        }
    }

    #[test]
    fn an_excerpt_is_the_beginning_of_the_first_statement_in_one_line() {
        let of = |statements: &[&str]| {
            let statements = statements.iter().map(|sql| Statement::new(*sql)).collect();
            let request = EntryRequest { mode: Mode::Execute, transaction: false, statements };
            command(Work::Batch(vec![request])).excerpt()
        };
        assert_eq!(of(&["UPDATE t\n  SET a = 1"]), "UPDATE t SET a = 1");
        assert_eq!(of(&["BEGIN", "SELECT 1", "COMMIT"]), "BEGIN; and 2 more");
        assert_eq!(of(&[&"é".repeat(300)]), format!("{}…", "é".repeat(200)));
        assert_eq!(of(&[]), "");
        assert_eq!(command(Work::Maintenance(Maintenance::Optimize)).excerpt(), "PRAGMA optimize");
    }

    #[test]
    fn the_limit_of_pages_leaves_room_for_wal_database_and_others() {
        for (free, page_bytes, expected) in [
            (0, 4120, PAGES_ALLOWED_MIN),
            (4 * 4120 * 4095, 4120, 2048),
            (4 * 4120 * 4096, 4120, 4096),
            (4 * 65560 * 4096, 65560, 4096),
            (600 << 20, 4120, 32_768),
            (u64::MAX, 0, 1 << 61),
        ] {
            assert_eq!(affordable_pages(free, page_bytes), expected, "{free} of {page_bytes}");
        }
    }

    fn requests() -> Vec<EntryRequest> {
        let values = [
            Value::Null,
            Value::Integer(i64::MIN),
            Value::Real(-0.0),
            Value::text("π"),
            Value::Text(vec![0xff]),
            Value::Blob(Vec::new()),
        ];
        let mut statement = Statement::with("INSERT INTO t VALUES (?,?,?,?,?,?)", values);
        statement.parameters[1].name = Some("id".to_owned());
        statement.parameters[2].name = Some(String::new());
        vec![
            EntryRequest { mode: Mode::Execute, transaction: true, statements: vec![statement] },
            EntryRequest { mode: Mode::Unified, transaction: false, statements: Vec::new() },
        ]
    }

    #[test]
    fn a_decoded_command_equals_the_encoded_one() {
        let vacuum = Maintenance::Vacuum { page_size: Some(8192), auto_vacuum: Some(2) };
        let works = [
            Work::Batch(requests()),
            Work::Batch(Vec::new()),
            Work::Maintenance(vacuum),
            Work::Maintenance(Maintenance::Optimize),
            Work::Maintenance(Maintenance::Analyze { target: Some("t".to_owned()) }),
            Work::Maintenance(Maintenance::Reindex { target: None }),
        ];
        for work in works {
            let command = command(work);
            assert_eq!(Command::decode(&command.encode()), Ok(command));
        }
    }

    #[test]
    fn large_commands_are_compressed_and_come_back() {
        let statement = Statement::new("SELECT 1 -- ".to_owned() + &"x".repeat(1_000_000));
        let request =
            EntryRequest { mode: Mode::Execute, transaction: false, statements: vec![statement] };
        let command = command(Work::Batch(vec![request]));
        let bytes = command.encode();
        assert!(bytes.len() < 10_000, "{} bytes", bytes.len());
        assert_eq!(Command::decode(&bytes), Ok(command));
    }

    #[test]
    fn every_truncation_and_many_mutations_are_refused_or_decoded_but_never_panic() {
        let bytes = command(Work::Batch(requests())).encode();
        for length in 0..bytes.len() {
            drop(Command::decode(&bytes[..length]));
        }
        for position in 0..bytes.len() {
            for bit in 0..8 {
                let mut mutated = bytes.to_vec();
                mutated[position] ^= 1 << bit;
                drop(Command::decode(&mutated));
            }
        }
        assert_eq!(Command::decode(&[99, 0]), Err(CommandError::Rules(99)));
        let absurd = [&[1, 1][..], &u64::MAX.to_le_bytes(), &[0; 8]].concat();
        assert!(matches!(Command::decode(&absurd), Err(CommandError::Damaged(_))));
    }
}
