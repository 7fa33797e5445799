//! How far a transfer is: a bar on a terminal, a line now and then elsewhere.

use std::{
    io::{self, IsTerminal as _, Read},
    time::{Duration, Instant},
};

use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressStyle};
use rq_api::status::friendly_bytes;
use serde_json::json;

use crate::terminal;

/// The interval between progress lines when there is no terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(30);

/// The time between two lines for programs.
const JSON_INTERVAL: Duration = Duration::from_secs(1);

/// How often a bar moves, so that it is seen that the program goes on.
const TICK: Duration = Duration::from_millis(200);

/// How progress is shown, always on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Shown {
    /// A bar on a terminal, a line every 30 s elsewhere
    #[default]
    Auto,
    /// A JSON object a line: one each second and one at the end
    Json,
    /// Not at all
    None,
}

impl Shown {
    /// Whether there is a bar.
    fn has_bar(self) -> bool {
        self == Self::Auto && io::stderr().is_terminal()
    }

    /// The time between two lines, if there are any.
    fn interval(self) -> Option<Duration> {
        match self {
            Self::Json => Some(JSON_INTERVAL),
            Self::Auto if !self.has_bar() => Some(LINE_INTERVAL),
            Self::Auto | Self::None => None,
        }
    }
}

/// A transfer under way.
#[derive(Debug)]
pub struct Progress {
    bar: ProgressBar,
    shown: Shown,
    what: &'static str,
    bytes: u64,
    length: Option<u64>,
    /// When the next line is due; `None` if there are no lines.
    line_at: Option<Instant>,
}

impl Progress {
    /// Begins. The length is shown if it is known.
    pub fn begin(what: &'static str, length: Option<u64>, shown: Shown) -> Self {
        let bar = if shown.has_bar() {
            length.map_or_else(ProgressBar::no_length, ProgressBar::new)
        } else {
            ProgressBar::hidden()
        };
        let template = match length {
            Some(_) => {
                "{msg} {wide_bar} {decimal_bytes}/{decimal_total_bytes}, {decimal_bytes_per_sec}, {eta} left"
            }
            None => "{msg} {spinner} {decimal_bytes}, {decimal_bytes_per_sec}, after {elapsed}",
        };
        bar.set_style(ProgressStyle::with_template(template).expect("the template is one"));
        bar.set_message(what);
        bar.enable_steady_tick(TICK);
        let line_at = shown.interval().map(|interval| Instant::now() + interval);
        Self { bar, shown, what, bytes: 0, length, line_at }
    }

    /// Counts bytes that were transferred.
    pub fn add(&mut self, bytes: u64) {
        self.bytes += bytes;
        self.bar.inc(bytes);
        if self.line_at.is_some_and(|line_at| line_at <= Instant::now()) {
            self.say();
            self.line_at = self.shown.interval().map(|interval| Instant::now() + interval);
        }
    }

    /// Says how far it is.
    fn say(&self) {
        let Self { what, bytes, length, .. } = self;
        if self.shown == Shown::Json {
            terminal::say_json(&json!({ "progress": what, "bytes": bytes, "total_bytes": length }));
        } else {
            terminal::say(&format!("{what}: {} so far", friendly_bytes(*bytes)));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.shown == Shown::Json {
            self.say();
        }
        self.bar.finish_and_clear();
    }
}

/// Shows what a command waits for: one updating line on a terminal, otherwise a line per change.
#[derive(Debug)]
pub struct Waiting {
    bar: ProgressBar,
    shown: Shown,
    last: String,
}

impl Waiting {
    /// Begins.
    pub fn begin(shown: Shown) -> Self {
        let bar = if shown.has_bar() { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        let style = ProgressStyle::with_template("{spinner} {msg}, after {elapsed}");
        bar.set_style(style.expect("the template is one"));
        bar.enable_steady_tick(TICK);
        Self { bar, shown, last: String::new() }
    }

    /// Says what is waited for now. The detail, which may change often, is for terminals.
    pub fn show(&mut self, what: &str, detail: &str) {
        self.bar.set_message(terminal::printable(&format!("{what}{detail}")).into_owned());
        if self.last != what {
            match self.shown {
                Shown::Json => terminal::say_json(&json!({ "waiting": what })),
                Shown::Auto if !self.shown.has_bar() => terminal::say(what),
                Shown::Auto | Shown::None => {}
            }
        }
        what.clone_into(&mut self.last);
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// A reader or writer whose progress is shown.
pub struct Watched<R> {
    /// The underlying reader or writer.
    pub inner: R,
    /// How far that is.
    pub progress: Progress,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.progress.add(read as u64);
        Ok(read)
    }
}

impl<W: io::Write> io::Write for Watched<W> {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(piece)?;
        self.progress.add(written as u64);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
