//! Writes log lines to standard error.
//!
//! Text lines have rqlite's layout: `[component] 2026/07/24 12:54:16 message`, in local time. Levels other than INFO
//! appear before the message (`[WARN] …`); Raft's lines always show theirs. JSON lines are objects with `time` (UTC),
//! `level`, `component`, `message` and, if there are any, `fields`.
//!
//! An event's component is its `component` field, or else is derived from its module. Raft's lines are filtered by
//! `-raft-log-level` and ours by `-log-level`; other libraries log only warnings and errors. Control characters are
//! escaped, so that an event is always one line.
//!
//! A dedicated thread writes the lines (`queue`), so call [`flush`] before the process exits.

mod queue;

use std::{
    fmt::{self, Write as _},
    io,
    sync::{Arc, LazyLock},
    thread,
    time::Duration,
};

use jiff::{Timestamp, tz::TimeZone};
use rq_node::Counter;
use serde_json::{Map, Value, json};
use tracing::{
    Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
    level_filters::LevelFilter,
};
use tracing_subscriber::{
    Layer as _,
    filter::Targets,
    fmt::{FmtContext, FormatEvent, FormatFields, format::Writer},
    layer::SubscriberExt as _,
    registry::LookupSpan,
};

use self::queue::LogQueue;
use crate::config::{LogConfig, LogFormat, LogLevel};

/// How many bytes of log lines may wait for standard error before the oldest are dropped.
const QUEUE_BYTES: usize = 1 << 20;
/// How long an exiting process waits for standard error to accept the last lines.
pub const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The queue of the process's logger.
static QUEUE: LazyLock<LogQueue> = LazyLock::new(|| LogQueue::new(QUEUE_BYTES));

/// This project's crates, which `-log-level` applies to.
const OWN: [&str; 14] = [
    "rqd",
    "rq_api",
    "rq_archive",
    "rq_backup",
    "rq_cdc",
    "rq_discovery",
    "rq_hrana",
    "rq_http",
    "rq_node",
    "rq_security",
    "rq_sql",
    "rq_sqlite",
    "rq_storage",
    "rq_transport",
];
/// The Raft library.
const RAFT: &str = "openraft";

/// Raft modules that warn repeatedly while a member is unreachable or the membership changes. The
/// node logs those events itself, once.
const RAFT_PER_HEARTBEAT: [&str; 4] = [
    "openraft::core::raft_core",
    "openraft::engine::handler::replication_handler",
    "openraft::proposer::leader",
    "openraft::replication",
];
/// Raft modules that log an ordinary stop or a change of leader as an error. Their real errors also reach the node,
/// which logs them.
const RAFT_FALSE_ALARMS: [&str; 5] = [
    "openraft::core::heartbeat",
    "openraft::core::sm",
    "openraft::raft",
    "openraft::replication::snapshot_transmitter",
    "openraft::storage::callback",
];

/// Installs the process's logger. A second call has no effect.
///
/// # Errors
/// The thread that writes the lines cannot be started.
pub fn install(program: &str, config: LogConfig) -> io::Result<()> {
    let format = Format {
        program: program.to_owned(),
        zone: TimeZone::system(),
        form: config.format,
        now: Timestamp::now,
    };
    let layer = tracing_subscriber::fmt::layer()
        .event_format(format)
        .with_writer(|| &*QUEUE)
        .with_filter(filter(config));
    let subscriber = tracing_subscriber::registry().with(layer);
    // This fails only in a test that runs the program twice in one process.
    if tracing::subscriber::set_global_default(subscriber).is_err() {
        return Ok(());
    }
    let report = |lines| {
        tracing::warn!(lines, "log lines were dropped: standard error was not read fast enough");
    };
    let writer = thread::Builder::new().name("log".to_owned());
    writer.spawn(move || QUEUE.write_forever(io::stderr(), report)).map(drop)
}

/// Waits until all log lines are written, for at most `timeout`.
pub fn flush(timeout: Duration) {
    QUEUE.flush(timeout);
}

/// The number of log lines that were dropped because standard error did not accept them.
pub fn dropped_lines() -> Arc<Counter> {
    Arc::clone(&QUEUE.dropped)
}

/// Formats a log line for use before the logger is installed.
pub fn line(program: &str, message: &str) -> String {
    let mut line = String::new();
    text_prefix(&mut line, program, Timestamp::now(), &TimeZone::system());
    push_escaped(&mut line, message);
    line.push('\n');
    line
}

fn filter(config: LogConfig) -> Targets {
    let level = level_filter(config.level);
    let raft = level_filter(config.raft_level);
    let targets = Targets::new()
        .with_default(level.min(LevelFilter::WARN))
        .with_targets(OWN.map(|target| (target, level)))
        .with_target(RAFT, raft);
    if raft > LevelFilter::WARN {
        return targets;
    }
    targets
        .with_targets(RAFT_PER_HEARTBEAT.map(|target| (target, raft.min(LevelFilter::ERROR))))
        .with_targets(RAFT_FALSE_ALARMS.map(|target| (target, LevelFilter::OFF)))
}

fn level_filter(level: LogLevel) -> LevelFilter {
    match level {
        LogLevel::Trace => LevelFilter::TRACE,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Off => LevelFilter::OFF,
    }
}

/// Writes events as lines.
struct Format {
    program: String,
    zone: TimeZone,
    form: LogFormat,
    now: fn() -> Timestamp,
}

impl<S, N> FormatEvent<S, N> for Format
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let metadata = event.metadata();
        let line = match self.form {
            LogFormat::Text => self.text(metadata, &fields),
            LogFormat::Json => self.json(metadata, fields),
        };
        writer.write_str(&line)?;
        writer.write_char('\n')
    }
}

impl Format {
    fn text(&self, metadata: &Metadata<'_>, fields: &Fields) -> String {
        let mut line = String::new();
        let component = self.component(metadata, fields);
        text_prefix(&mut line, component, (self.now)(), &self.zone);
        if *metadata.level() != Level::INFO || component == "raft" {
            let tag = format!("[{}]", metadata.level());
            // Pad the level, so that messages line up.
            push_escaped(&mut line, &format!("{tag:<8}"));
        }
        push_escaped(&mut line, &fields.message);
        for (name, value) in &fields.others {
            push_escaped(&mut line, &format!(" {name}={value}"));
        }
        line
    }

    fn json(&self, metadata: &Metadata<'_>, fields: Fields) -> String {
        let mut object = json!({
            "time": format!("{:.9}", (self.now)()),
            "level": metadata.level().as_str().to_ascii_lowercase(),
            "component": self.component(metadata, &fields),
            "message": fields.message,
        });
        if !fields.others.is_empty() {
            object["fields"] = Value::Object(fields.others);
        }
        object.to_string()
    }

    fn component<'a>(&'a self, metadata: &Metadata<'a>, fields: &'a Fields) -> &'a str {
        if let Some(component) = &fields.component {
            return component;
        }
        let target = metadata.target();
        let krate = target.split("::").next().unwrap_or(target);
        match krate {
            "rqd" => &self.program,
            "rq_http" | "rq_api" => "http",
            "rq_node" | "rq_storage" => "store",
            "rq_sqlite" | "rq_sql" => "db",
            "rq_security" => "auth",
            RAFT => "raft",
            outside => outside,
        }
    }
}

/// The fields of one event.
#[derive(Default)]
struct Fields {
    message: String,
    component: Option<String>,
    others: Map<String, Value>,
}

impl Fields {
    fn put(&mut self, field: &Field, value: Value) {
        match (field.name(), value) {
            ("message", Value::String(text)) => self.message = text,
            ("component", Value::String(text)) => self.component = Some(text),
            (name, value) => {
                self.others.insert(name.to_owned(), value);
            }
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, Value::String(format!("{value:?}")));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value.into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value.into());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value.into());
    }
}

fn text_prefix(line: &mut String, component: &str, now: Timestamp, zone: &TimeZone) {
    line.push('[');
    push_escaped(line, component);
    let time = now.to_zoned_datetime(zone.clone());
    // Writing into a string cannot fail.
    let _infallible = write!(line, "] {} ", time.strftime("%Y/%m/%d %H:%M:%S"));
}

/// Appends text with control characters escaped.
fn push_escaped(line: &mut String, text: &str) {
    for character in text.chars() {
        if character.is_control() && character != '\t' {
            line.extend(character.escape_default());
        } else {
            line.push(character);
        }
    }
}

#[cfg(test)]
mod tests;
