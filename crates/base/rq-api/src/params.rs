//! Parses the query string: decoding, validation, and the typed parameters.
//!
//! Validation is the same for every path. If a key is repeated, its first value counts; unknown keys are ignored; a
//! switch is on when its key is present, unless its value says off. `atomic`, which rqlite-js sends, means `transaction`.

mod encode;

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

pub use self::encode::percent_encode;
use crate::{duration::GoDuration, json};

/// All parameters of a request.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent switch of the API")]
pub struct Params {
    /// Indent JSON responses.
    pub pretty: bool,
    /// Report how long things took.
    pub timings: bool,
    /// Run all statements in one transaction.
    pub transaction: bool,
    /// Queue the writes and respond at once.
    pub queue: bool,
    /// Wait for the queue, or for the transfer of leadership.
    pub wait: bool,
    /// Do not require a leader.
    pub noleader: bool,
    /// Respond with 301 instead of forwarding.
    pub redirect: bool,
    /// Rows as objects instead of arrays.
    pub associative: bool,
    /// BLOBs as arrays of integers.
    pub blob_array: bool,
    /// Return values as they are stored, without conversion to dates, booleans or text. BLOBs are arrays of integers.
    pub exact: bool,
    /// BLOBs as `{"base64": "…"}`, instead of as `blob_array` or `exact` say. Older servers ignore it.
    pub tagged_blobs: bool,
    /// With `exact`, text that is not UTF-8 as `{"text_base64": "…"}`, instead of as a BLOB. Older servers ignore it.
    pub tagged_text: bool,
    /// Column names with the names of their tables.
    pub qualify_columns: bool,
    /// Report the index of the log entry.
    pub raft_index: bool,
    /// Accepted for compatibility; has no effect.
    pub noparse: bool,
    /// Accepted for compatibility; has no effect.
    pub norwrandom: bool,
    /// Accepted for compatibility; has no effect.
    pub norwtime: bool,
    /// Accepted for compatibility; has no effect.
    pub bypass: bool,
    /// Judge staleness also by the entries that the leader appended; requires `freshness`.
    pub freshness_strict: bool,
    /// Include nodes without a vote.
    pub nonvoters: bool,
    /// Include the status of every member.
    pub members: bool,
    /// Wait until this node has caught up.
    pub sync: bool,
    /// Vacuum the backup.
    pub vacuum: bool,
    /// How to compress the backup.
    pub compress: Option<Compression>,
    /// How long to wait for other nodes and for the queue; zero and less expire at once.
    pub timeout: GoDuration,
    /// How old a read at level none may be; zero means any age.
    pub freshness: GoDuration,
    /// The timeout for the SQL; zero or less means none.
    pub db_timeout: GoDuration,
    /// How long a linearizable read waits for the state machine.
    pub linearizable_timeout: GoDuration,
    /// How often to try a forwarded request over pooled connections.
    pub retries: i64,
    /// Log entries to keep after a snapshot is taken; zero means the configured number.
    pub trailing_logs: i64,
    /// How long a write waits to be archived; `None` means that it does not wait.
    pub archived: Option<GoDuration>,
    /// The log index that must be applied before reading.
    pub min_index: Option<u64>,
    /// The read level.
    pub level: Level,
    /// The statement of a GET request; never empty.
    pub query: Option<String>,
    /// Whether the statement contained invalid UTF-8, which `query` has replaced with U+FFFD.
    pub is_query_broken: bool,
    /// The part of a status document that is wanted; empty for all.
    pub key: String,
    /// The form of the list of nodes.
    pub nodes_version: NodesVersion,
    /// The format of a backup.
    pub backup_format: BackupFormat,
    /// The tables a dump or a stream of changes is limited to; empty for all.
    pub tables: Vec<String>,
    /// The entry after which a stream of changes begins.
    pub since: Option<String>,
}

/// How consistent a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Level {
    /// This node's database as it is.
    None,
    /// The leader's database, without confirming its leadership.
    #[default]
    Weak,
    /// Sees everything acknowledged before the read began.
    Linearizable,
    /// As linearizable, through the log.
    Strong,
    /// Weak on a voter, none elsewhere.
    Auto,
}

/// The form of the list of nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum NodesVersion {
    /// An object keyed by node id.
    #[default]
    Legacy,
    /// An array in an object; `ver=2`.
    Two,
}

/// The format of a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum BackupFormat {
    /// The database file.
    #[default]
    Binary,
    /// A SQL dump.
    Sql,
    /// The database file in rollback-journal mode.
    Delete,
}

/// How a backup is compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Compression {
    /// `compress` with any other value that is not off, or none.
    Gzip,
    /// `compress=zstd`.
    Zstd,
}

/// Why a query string is refused. Displays as the text of the 400 response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParamsError {
    /// A `%` without two hexadecimal digits after it.
    #[error("invalid URL escape {}", quote(.0))]
    Escape(Vec<u8>),
    /// A raw `;`.
    #[error("invalid semicolon separator in query")]
    Semicolon,
    /// `freshness_strict` without `freshness`.
    #[error("freshness_strict requires freshness")]
    FreshnessStrict,
    /// Not a duration.
    #[error("{0} is not a valid duration")]
    Duration(&'static str),
    /// Not an integer.
    #[error("{0} is not a valid integer")]
    Integer(&'static str),
    /// `q` is present but empty.
    #[error("query parameter not set")]
    EmptyQuery,
    /// `level` names no read level.
    #[error("unknown level {0:?}; use none, weak, linearizable, strong or auto")]
    Level(String),
    /// `fmt` names no format of backups.
    #[error("unknown fmt {0:?}; use binary, sql or delete")]
    Format(String),
}

/// How long to wait for other nodes unless `timeout` says otherwise.
pub const TIMEOUT: GoDuration = GoDuration::from_seconds(30);
/// How long a read waits for the state machine unless `linearizable_timeout` says otherwise.
pub const LINEARIZABLE_TIMEOUT: GoDuration = GoDuration::from_seconds(10);

impl Default for Params {
    /// The parameters of a request without a query string.
    fn default() -> Self {
        Self {
            pretty: false,
            timings: false,
            transaction: false,
            queue: false,
            wait: false,
            noleader: false,
            redirect: false,
            associative: false,
            blob_array: false,
            exact: false,
            tagged_blobs: false,
            tagged_text: false,
            qualify_columns: false,
            raft_index: false,
            noparse: false,
            norwrandom: false,
            norwtime: false,
            bypass: false,
            freshness_strict: false,
            nonvoters: false,
            members: false,
            sync: false,
            vacuum: false,
            compress: None,
            timeout: TIMEOUT,
            freshness: GoDuration::ZERO,
            db_timeout: GoDuration::ZERO,
            linearizable_timeout: LINEARIZABLE_TIMEOUT,
            retries: 0,
            trailing_logs: 0,
            archived: None,
            min_index: None,
            level: Level::default(),
            query: None,
            is_query_broken: false,
            key: String::new(),
            nodes_version: NodesVersion::default(),
            backup_format: BackupFormat::default(),
            tables: Vec::new(),
            since: None,
        }
    }
}

impl Params {
    /// Decodes and validates a query string, the part of the target after `?`.
    ///
    /// Bytes that are not UTF-8 after decoding become U+FFFD, as in JSON bodies. A `q` changed in this way must not be
    /// run: see [`Params::is_query_broken`].
    ///
    /// # Errors
    /// The first violation, in a fixed order: semicolons, escapes from left to right,
    /// `freshness_strict`, durations, integers, `q`, `level`, `fmt`.
    pub fn parse(query: &str) -> Result<Self, ParamsError> {
        let mut params = Self::default();
        if query.is_empty() {
            return Ok(params);
        }
        let values = Values::decode(query)?;
        if values.is_on("freshness_strict") && values.get("freshness").is_none() {
            return Err(ParamsError::FreshnessStrict);
        }
        values.duration("timeout", &mut params.timeout)?;
        values.duration("freshness", &mut params.freshness)?;
        values.duration("db_timeout", &mut params.db_timeout)?;
        values.duration("linearizable_timeout", &mut params.linearizable_timeout)?;
        values.integer("retries", &mut params.retries)?;
        values.integer("trailing_logs", &mut params.trailing_logs)?;
        if let Some(text) = values.get("archived").filter(|text| is_on(text)) {
            let wait_timeout = params.archived.insert(GoDuration::from_seconds(10));
            if !text.is_empty() && text != "true" {
                values.duration("archived", wait_timeout)?;
            }
        }
        if let Some(text) = values.get("min_index") {
            let index = text.parse().map_err(|_| ParamsError::Integer("min_index"))?;
            params.min_index = Some(index);
        }
        if let Some(query) = values.get("q") {
            if query.is_empty() {
                return Err(ParamsError::EmptyQuery);
            }
            params.query = Some(query.to_owned());
            // The replacement character is rare, so only statements that contain it are decoded a second time.
            params.is_query_broken = query.contains('\u{fffd}') && is_broken(values.raw("q"))?;
        }
        params.set_flags(&values);
        params.set_choices(&values)?;
        Ok(params)
    }

    fn set_flags(&mut self, values: &Values<'_>) {
        self.pretty = values.is_on("pretty");
        self.timings = values.is_on("timings");
        self.transaction = values.is_on("transaction") || values.is_on("atomic");
        self.queue = values.is_on("queue");
        self.wait = values.is_on("wait");
        self.noleader = values.is_on("noleader");
        self.redirect = values.is_on("redirect");
        self.associative = values.is_on("associative");
        self.blob_array = values.is_on("blob_array");
        self.exact = values.is_on("exact");
        self.tagged_blobs = values.is_on("tagged_blobs");
        self.tagged_text = values.is_on("tagged_text");
        self.qualify_columns = values.is_on("qualify_columns");
        self.raft_index = values.is_on("raft_index");
        self.noparse = values.is_on("noparse");
        self.norwrandom = values.is_on("norwrandom");
        self.norwtime = values.is_on("norwtime");
        self.bypass = values.is_on("bypass");
        self.freshness_strict = values.is_on("freshness_strict");
        self.nonvoters = values.is_on("nonvoters");
        self.members = values.is_on("members");
        self.sync = values.is_on("sync");
        self.vacuum = values.is_on("vacuum");
    }

    fn set_choices(&mut self, values: &Values<'_>) -> Result<(), ParamsError> {
        let is = |key: &str, wanted: &str| {
            values.get(key).is_some_and(|value| value.eq_ignore_ascii_case(wanted))
        };
        if let Some(name) = values.get("level").filter(|name| !name.is_empty()) {
            let levels =
                [Level::None, Level::Weak, Level::Linearizable, Level::Strong, Level::Auto];
            let level = levels.into_iter().find(|level| name.eq_ignore_ascii_case(level.name()));
            self.level = level.ok_or_else(|| ParamsError::Level(name.to_owned()))?;
        }
        self.backup_format =
            match values.get("fmt").unwrap_or_default().to_ascii_lowercase().as_str() {
                "" | "binary" | "sqlite" => BackupFormat::Binary,
                "sql" => BackupFormat::Sql,
                "delete" => BackupFormat::Delete,
                unknown => return Err(ParamsError::Format(unknown.to_owned())),
            };
        if values.is_on("compress") {
            let zstd = is("compress", "zstd");
            self.compress = Some(if zstd { Compression::Zstd } else { Compression::Gzip });
        }
        if values.get("ver") == Some("2") {
            self.nodes_version = NodesVersion::Two;
        }
        values.get("key").unwrap_or_default().clone_into(&mut self.key);
        self.since = values.get("since").map(str::to_owned);
        let tables = values.get("tables").unwrap_or_default();
        let tables = tables.split(',').map(str::trim).filter(|table| !table.is_empty());
        self.tables = tables.map(str::to_owned).collect();
        Ok(())
    }
}

impl Level {
    /// The name, as in the parameter.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Weak => "weak",
            Self::Linearizable => "linearizable",
            Self::Strong => "strong",
            Self::Auto => "auto",
        }
    }
}

/// The decoded value of a parameter that [`Params`] does not hold, in a query string that [`Params::parse`] accepts.
pub fn value(query: &str, key: &str) -> Option<String> {
    // Most requests lack the parameter, and are not decoded again.
    if !query.contains(key) {
        return None;
    }
    Values::decode(query).ok()?.get(key).map(str::to_owned)
}

/// Whether a switch with this value is on. Python writes `False`, so the case does not matter.
pub fn is_on(value: &str) -> bool {
    value != "0" && !value.eq_ignore_ascii_case("false")
}

/// The decoded pairs of a query string, in order.
struct Values<'a>(Vec<Pair<'a>>);

/// Key and value, and the value as it was sent.
type Pair<'a> = (Cow<'a, str>, Cow<'a, str>, &'a str);

impl<'a> Values<'a> {
    fn decode(query: &'a str) -> Result<Self, ParamsError> {
        // A semicolon anywhere is reported before a bad escape anywhere.
        if query.contains(';') {
            return Err(ParamsError::Semicolon);
        }
        let mut pairs = Vec::new();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            pairs.push((decode(key)?, decode(value)?, value));
        }
        Ok(Self(pairs))
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.0.iter().find(|(found, _, _)| found == key).map(|(_, value, _)| value.as_ref())
    }

    /// The value as it was sent.
    fn raw(&self, key: &str) -> &'a str {
        let found = self.0.iter().find(|(found, _, _)| found == key);
        found.map(|(_, _, raw)| *raw).unwrap_or_default()
    }

    fn is_on(&self, key: &str) -> bool {
        self.get(key).is_some_and(is_on)
    }

    fn duration(&self, key: &'static str, value: &mut GoDuration) -> Result<(), ParamsError> {
        if let Some(text) = self.get(key) {
            // rqlite's API rejects days.
            let parsed = text.parse().ok().filter(|_| !text.contains('d'));
            *value = parsed.ok_or(ParamsError::Duration(key))?;
        }
        Ok(())
    }

    fn integer(&self, key: &'static str, value: &mut i64) -> Result<(), ParamsError> {
        if let Some(text) = self.get(key) {
            *value = text.parse().map_err(|_| ParamsError::Integer(key))?;
        }
        Ok(())
    }
}

/// Decodes one key or value: `+` is a space, `%XX` a byte.
fn decode(text: &str) -> Result<Cow<'_, str>, ParamsError> {
    if !text.bytes().any(|byte| matches!(byte, b'%' | b'+')) {
        return Ok(Cow::Borrowed(text));
    }
    Ok(Cow::Owned(match String::from_utf8(unescape(text)?) {
        Ok(decoded) => decoded,
        Err(error) => json::replace_invalid(error.as_bytes()),
    }))
}

/// Whether a value is not UTF-8 once it is decoded.
fn is_broken(text: &str) -> Result<bool, ParamsError> {
    Ok(std::str::from_utf8(&unescape(text)?).is_err())
}

fn unescape(text: &str) -> Result<Vec<u8>, ParamsError> {
    // The library would keep an invalid escape as it is, but rqlite's API refuses it.
    for (start, _) in text.match_indices('%') {
        let escape = &text.as_bytes()[start..text.len().min(start + 3)];
        if escape.len() < 3 || !escape[1..].iter().all(u8::is_ascii_hexdigit) {
            return Err(ParamsError::Escape(escape.to_vec()));
        }
    }
    Ok(percent_decode_str(&text.replace('+', " ")).collect())
}

/// Quotes a string as Go does, with unprintable characters in hexadecimal.
fn quote(bytes: &[u8]) -> String {
    let mut quoted = String::from("\"");
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '"' | '\\' => quoted.extend(['\\', c]),
                '\x07' => quoted.push_str("\\a"),
                '\x08' => quoted.push_str("\\b"),
                '\x0b' => quoted.push_str("\\v"),
                '\x0c' => quoted.push_str("\\f"),
                '\n' => quoted.push_str("\\n"),
                '\r' => quoted.push_str("\\r"),
                '\t' => quoted.push_str("\\t"),
                c if c.is_ascii_control() => quoted.push_str(&format!("\\x{:02x}", u32::from(c))),
                c => quoted.push(c),
            }
        }
        for byte in chunk.invalid() {
            quoted.push_str(&format!("\\x{byte:02x}"));
        }
    }
    quoted.push('"');
    quoted
}
