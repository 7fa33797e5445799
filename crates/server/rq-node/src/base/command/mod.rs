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
mod message;
mod pages;
pub(crate) mod step;
pub(crate) mod tag;
pub(crate) mod transaction;

use std::{fmt, sync::Arc};

use bytes::Bytes;
use prost::Message as _;
use rq_history::Origin;
use rq_sql::{Statement, Value};
use rq_sqlite::{
    Budget, Entry, EntryId, EntryRequest, EntryTransaction, IdFloor, IdReservations, Maintenance,
    MountState, NEWEST_RULES, OLDEST_RULES, Operation, PageCommit, Settings, SpaceLimit, WalSize,
    Zone, versioned_extensions,
};
use rq_undo::plan::UndoEntry;

pub(crate) use self::message::{CellMessage, StatementMessage, ValueMessage};
use crate::base::{
    command::{message::CommandMessage, step::ReplacementStep, tag::Tag},
    environment::Environment,
    shape_text::without_values,
    sqlite_version::SqliteVersion,
    write_limits::WriteLimits,
};

/// Commands beyond this many encoded bytes are compressed.
const COMPRESS_FROM_BYTES: usize = 16 * 1024;
/// From this size on, a sample decides whether a command is compressed.
const SAMPLE_FROM_BYTES: usize = 128 * 1024;
/// The sample consists of this many evenly spaced parts of [`SAMPLE_PART_BYTES`].
const SAMPLE_PARTS: usize = 16;
const SAMPLE_PART_BYTES: usize = 512;
/// A compressed command may decompress to this many bytes; more is treated as corruption.
const PLAIN_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
/// zstd's level: 1 costs about 2 ms a megabyte and finds nearly all repetition of SQL text.
const COMPRESSION_LEVEL: i32 = 1;
/// Pages a request may always add, however little disk space is left. Small writes then wait for space instead of
/// failing.
const PAGES_ALLOWED_MIN: u64 = 256;
/// Maximum length of a statement in a log line, in characters.
const EXCERPT_CHARACTERS: usize = 200;
/// How much of a statement is read for its excerpt.
const EXCERPT_SOURCE_BYTES: usize = 4096;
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
    /// The floors of the IDs that a batch generates.
    floors: Vec<IdFloor>,
    /// The disk space for the command's statements.
    space: Option<SpaceLimit>,
    work: Work,
    /// One tag for each request; empty if no request is tagged.
    tags: Vec<Tag>,
    /// The origin of each request, up to the last that has one.
    origins: Vec<Origin>,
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
    /// Commits concurrent transactions.
    Group(Vec<EntryTransaction>),
    /// Commits a transaction of a mount.
    Pages(PageCommit),
    /// Replaces the registry of the mounts.
    Mounts(MountState),
    /// Reverts earlier writes.
    Undo(Box<UndoEntry>),
    /// Removes the writes up to this time, in milliseconds since 1970, from the history.
    ForgetHistory(i64),
    /// Sets the time zone of the date functions. Needs rules 11.
    Zone(Zone),
}

impl Work {
    /// Whether the work can be applied only under rules 12 or newer.
    pub(crate) fn needs_rules_12(&self) -> bool {
        self.is_chain() || matches!(self, Self::Undo(undo) if undo.is_untried)
    }

    fn is_chain(&self) -> bool {
        matches!(self, Self::Batch(requests) if Operation::Batch(requests).chain().is_some())
    }

    /// Whether the effect of the work may depend on the version of SQLite.
    pub(crate) fn runs_sql(&self) -> bool {
        match self {
            Self::Batch(_)
            | Self::Maintenance(_)
            | Self::Undo(_)
            | Self::Transaction(_)
            | Self::Group(_) => true,
            Self::Replace(_)
            | Self::Pages(_)
            | Self::Mounts(_)
            | Self::ForgetHistory(_)
            | Self::Zone(_) => false,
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
    pub(crate) limits: Arc<WriteLimits>,
    disk_limit: DiskLimit,
    reservations: Arc<IdReservations>,
}

/// How an entry's use of the disk is limited.
#[derive(Clone, Debug)]
pub(crate) struct DiskAllowance {
    /// The free bytes of this node's disk, which limit the growth of an entry without `space`.
    pub(crate) free_bytes: Option<u64>,
    pub(crate) space: Option<SpaceLimit>,
}

/// Determines how many pages a request may add, from the free disk space, if its entry has no [`SpaceLimit`].
#[derive(Clone, Debug)]
pub(crate) struct DiskLimit {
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
    pub(crate) fn new(
        environment: Environment,
        limits: Arc<WriteLimits>,
        disk_limit: DiskLimit,
        reservations: Arc<IdReservations>,
    ) -> Self {
        Self { environment, limits, disk_limit, reservations }
    }

    pub(crate) fn environment(&self) -> &Environment {
        &self.environment
    }

    /// The settings of the next entry.
    pub(crate) fn settings(&self, disk: &DiskAllowance) -> Settings {
        let free_bytes = disk.free_bytes.filter(|_| disk.space.is_none());
        let settings = self.limits.settings();
        let pages = self.disk_limit.limit(settings.budget.pages, free_bytes);
        Settings { budget: Budget { pages, ..settings.budget }, ..settings }
    }

    /// Gives a statement of an interactive transaction its clock and its seed.
    pub(crate) fn step(&self, statement: Statement) -> rq_sqlite::TransactionStep {
        let (clock_ms, seed) = self.clock_and_seed();
        rq_sqlite::TransactionStep { statement, clock_ms, seed, ids: Vec::new() }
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
        origins: Vec<Origin>,
        rules: u32,
        disk: DiskAllowance,
    ) -> Payload {
        let (clock_ms, seed) = self.clock_and_seed();
        let settings = self.settings(&disk);
        let mut floors = Vec::new();
        if matches!(work, Work::Batch(_)) {
            self.reservations.expire(tokio::time::Instant::now().into_std());
            floors = self.reservations.floors();
        }
        let sqlite = self.environment.sqlite().encode(rules);
        let command = Command {
            clock_ms,
            seed,
            settings,
            rules,
            sqlite,
            extensions: versioned_extensions().to_vec(),
            floors,
            space: disk.space,
            work,
            tags,
            origins,
        };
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

    /// The length of the command before compression, on which the memory of the decoded one depends.
    pub(crate) fn plain_length(&self) -> usize {
        if let [_, ZSTD, rest @ ..] = &self.bytes[..]
            && let Some(length) = rest.first_chunk()
        {
            let length = u64::from_le_bytes(*length).min(PLAIN_BYTES_MAX);
            return usize::try_from(length).unwrap_or(usize::MAX);
        }
        self.bytes.len()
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
pub(crate) fn estimate(statements: &[Statement]) -> usize {
    statements.iter().map(size).sum::<usize>() + 8
}

/// Estimates a statement's encoded size in bytes.
pub(crate) fn size(statement: &Statement) -> usize {
    let values = statement.parameters.iter().map(|parameter| match &parameter.value {
        Value::Text(bytes) | Value::Blob(bytes) => bytes.len() + 8,
        _ => 12,
    });
    statement.sql.len() + values.sum::<usize>() + 8
}

/// Whether a sample of a large command shrinks by less than a sixteenth, as media and encrypted files do.
fn seems_incompressible(plain: &[u8]) -> bool {
    if plain.len() < SAMPLE_FROM_BYTES {
        return false;
    }
    let sections = plain.chunks_exact(plain.len() / SAMPLE_PARTS);
    let parts: Vec<_> =
        sections.map(|section| &section[section.len() / 3..][..SAMPLE_PART_BYTES]).collect();
    let sample = parts.concat();
    zstd::bulk::compress(&sample, COMPRESSION_LEVEL)
        .is_ok_and(|compressed| compressed.len() > sample.len() - sample.len() / 16)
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
            Work::Group(members) => Operation::Group(members),
            Work::Pages(commit) => Operation::Pages(commit),
            Work::Mounts(state) => Operation::Mounts(state),
            Work::Undo(undo) => Operation::Undo(undo),
            Work::Zone(zone) => Operation::Zone(zone),
            // These do not change the current database.
            Work::Replace(_) | Work::ForgetHistory(_) => Operation::Blank,
        };
        let Self { clock_ms, seed, settings, rules, .. } = *self;
        let (extensions, floors, space) = (&self.extensions, &self.floors, self.space.as_ref());
        Entry { id, clock_ms, seed, settings, rules, extensions, floors, space, operation }
    }

    /// The leader's clock when it proposed the command.
    pub(crate) fn clock_ms(&self) -> i64 {
        self.clock_ms
    }

    /// False for a change of the leases, the history or the zone, which must not make the database seem newer than its archive.
    pub(crate) fn may_change_data(&self) -> bool {
        !matches!(self.work, Work::Mounts(_) | Work::ForgetHistory(_) | Work::Zone(_))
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

    /// The sender of a request, or of a chain's write with this number, if it is known.
    pub(crate) fn origin(&self, request: usize) -> Option<&Origin> {
        let request = if self.work.is_chain() { 0 } else { request };
        self.origins.get(request).filter(|origin| **origin != Origin::default())
    }

    /// The load step, if the command is part of a database replacement.
    pub(crate) fn step(&self) -> Option<&ReplacementStep> {
        match &self.work {
            Work::Replace(step) => Some(step),
            _ => None,
        }
    }

    /// The time up to which the command removes writes from the history.
    pub(crate) fn forgets_until_ms(&self) -> Option<i64> {
        match self.work {
            Work::ForgetHistory(until_ms) => Some(until_ms),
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

    /// A summary for log lines: the beginning of the command's first statement, without its values.
    pub(crate) fn excerpt(&self) -> String {
        let statements: Vec<&Statement> = match &self.work {
            Work::Batch(requests) => requests.iter().flat_map(|it| &it.statements).collect(),
            Work::Transaction(it) => it.steps.iter().map(|(step, _)| &step.statement).collect(),
            Work::Group(members) => {
                let steps = members.iter().flat_map(|member| &member.steps);
                steps.map(|(step, _)| &step.statement).collect()
            }
            Work::Maintenance(maintenance) => {
                let name = match maintenance {
                    Maintenance::Vacuum { .. } => "VACUUM",
                    Maintenance::Analyze { .. } => "ANALYZE",
                    Maintenance::Optimize => "PRAGMA optimize",
                    Maintenance::Reindex { .. } => "REINDEX",
                    Maintenance::Shrink(_) => "a step of a shrink",
                };
                return name.to_owned();
            }
            Work::Undo(_) => return "an undo".to_owned(),
            Work::ForgetHistory(_) => return "a removal from the history".to_owned(),
            Work::Zone(_) => return "a change of the time zone".to_owned(),
            Work::Replace(_) => return "a step of a load".to_owned(),
            Work::Pages(_) => return "a commit on a mount".to_owned(),
            Work::Mounts(_) => return "a change of the leases of mounts".to_owned(),
        };
        let mut statements = statements.into_iter();
        let first = statements.next().map_or("", |statement| statement.sql.as_str());
        let first =
            without_values(&first[..first.floor_char_boundary(EXCERPT_SOURCE_BYTES)], |_| false);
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
        // The message holds a copy of every statement.
        drop(message);
        if length < COMPRESS_FROM_BYTES || seems_incompressible(&plain) {
            return plain.into();
        }
        match zstd::bulk::compress(&plain[2..], COMPRESSION_LEVEL) {
            Ok(compressed) if compressed.len() + 8 < length => {
                drop(plain);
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
    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        let (&rules, rest) = bytes.split_first().ok_or_else(|| damaged("it is empty"))?;
        if !(OLDEST_RULES..=NEWEST_RULES).contains(&rules.into()) {
            return Err(CommandError::Rules(rules));
        }
        let (&packing, rest) = rest.split_first().ok_or_else(|| damaged("it ends early"))?;
        let message = match packing {
            // From a slice, prost would copy each value twice.
            PLAIN => CommandMessage::decode(bytes.slice_ref(rest)),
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
                CommandMessage::decode(Bytes::from(plain))
            }
            _ => return Err(damaged("its compression is unknown")),
        };
        let message = message.map_err(|error| CommandError::Damaged(error.to_string()))?;
        let command: Self = message.try_into()?;
        Ok(Self { rules: rules.into(), ..command })
    }
}

#[cfg(test)]
mod tests {
    use rq_sqlite::Mode;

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
            floors: vec![IdFloor { table: "t".to_owned(), id: -3 }],
            space: Some(SpaceLimit { node: "n".to_owned(), capacity: 1 << 40 }),
            work,
            tags: vec![Tag::default(), Tag { origin: u64::MAX, sequence: 2, term: 3 }],
            origins: vec![
                Origin::default(),
                Origin { user: "ada".to_owned(), ..Origin::default() },
            ],
        }
    }

    #[test]
    fn an_excerpt_is_the_beginning_of_the_first_statement_in_one_line() {
        let of = |statements: &[&str]| {
            let statements = statements.iter().map(|sql| Statement::new(*sql)).collect();
            let request = EntryRequest { mode: Mode::Execute, transaction: false, statements };
            command(Work::Batch(vec![request])).excerpt()
        };
        assert_eq!(of(&["UPDATE t\n  SET a = 1"]), "UPDATE t SET a = ?");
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
            EntryRequest {
                mode: Mode::Chain { settings: 2 },
                transaction: false,
                statements: Vec::new(),
            },
        ]
    }

    #[test]
    fn a_decoded_command_equals_the_encoded_one() {
        let vacuum = Maintenance::Vacuum { page_size: Some(8192), auto_vacuum: Some(2) };
        let mut step = rq_sqlite::ShrinkStep::default();
        let root = step.push(None, 2, false);
        step.push(Some(root), u32::MAX, true);
        let works = [
            Work::Batch(requests()),
            Work::Batch(Vec::new()),
            Work::ForgetHistory(0),
            Work::Zone(Zone::default()),
            Work::Zone("3600,5:-7200".parse().unwrap()),
            Work::Maintenance(vacuum),
            Work::Maintenance(Maintenance::Optimize),
            Work::Maintenance(Maintenance::Shrink(rq_sqlite::ShrinkStep::default())),
            Work::Maintenance(Maintenance::Shrink(step)),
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
        assert!(Payload::from_bytes(bytes.clone()).plain_length() > 1_000_000);
        assert_eq!(Command::decode(&bytes), Ok(command));
    }

    #[test]
    fn compression_is_skipped_only_if_no_large_part_shrinks() {
        let random = crate::testing::simulator::seeded::Seeded::new(1, 0);
        let noise: Vec<u8> =
            (0..SAMPLE_FROM_BYTES / 8).flat_map(|_| random.next().to_le_bytes()).collect();
        let text = b"some text ".repeat(noise.len() / 30);
        assert!(seems_incompressible(&noise));
        assert!(!seems_incompressible(&noise[1..]), "too short for a sample");
        assert!(!seems_incompressible(&[&noise[..], &text].concat()));
        assert!(!seems_incompressible(&[&text[..], &noise].concat()));
    }

    #[test]
    fn every_truncation_and_many_mutations_are_refused_or_decoded_but_never_panic() {
        let bytes = command(Work::Batch(requests())).encode();
        for length in 0..bytes.len() {
            drop(Command::decode(&bytes.slice(..length)));
        }
        for position in 0..bytes.len() {
            for bit in 0..8 {
                let mut mutated = bytes.to_vec();
                mutated[position] ^= 1 << bit;
                drop(Command::decode(&mutated.into()));
            }
        }
        assert_eq!(Command::decode(&vec![99, 0].into()), Err(CommandError::Rules(99)));
        let absurd = [&[1, 1][..], &u64::MAX.to_le_bytes(), &[0; 8]].concat();
        assert!(matches!(Command::decode(&absurd.into()), Err(CommandError::Damaged(_))));
    }
}
