//! Progress reporting: a bar on a terminal, otherwise a periodic line.

use std::{
    io::{self, IsTerminal as _, Read},
    time::{Duration, Instant},
};

use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressStyle};
use rq_api::status::friendly_bytes;
use serde_json::json;

use crate::{status_line::Pause, terminal};

/// The interval between progress lines when there is no terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(30);

/// The interval between JSON progress lines.
const JSON_INTERVAL: Duration = Duration::from_secs(1);

/// How often the bar is redrawn, to show that the program is still running.
const TICK: Duration = Duration::from_millis(200);

/// The bar of work of unknown length, while it has counted no bytes.
const BEFORE_BYTES: &str = "{msg} {spinner} after {elapsed}";

/// The bar of a transfer of unknown length.
const COUNTED_BYTES: &str =
    "{msg} {spinner} {decimal_bytes}, {decimal_bytes_per_sec}, after {elapsed}";

/// How progress is shown, always on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ProgressMode {
    /// A bar on a terminal, otherwise a line every 30 s
    #[default]
    Auto,
    /// One JSON object per line: every second, and at the end
    Json,
    /// No progress output
    None,
}

impl ProgressMode {
    /// Whether to draw a progress bar.
    fn has_bar(self) -> bool {
        self == Self::Auto && io::stderr().is_terminal()
    }

    /// The interval between progress lines, or `None` if none are printed.
    fn interval(self) -> Option<Duration> {
        match self {
            Self::Json => Some(JSON_INTERVAL),
            Self::Auto if !self.has_bar() => Some(LINE_INTERVAL),
            Self::Auto | Self::None => None,
        }
    }
}

/// What a [`Progress`] counts.
#[derive(Clone, Copy, Debug)]
enum Unit {
    Bytes,
    Rows,
}

/// The progress of a running transfer or job.
#[derive(Debug)]
pub struct Progress {
    bar: ProgressBar,
    shown: ProgressMode,
    what: &'static str,
    unit: Unit,
    done: u64,
    length: Option<u64>,
    /// When the next line is due; `None` if there are no lines.
    line_at: Option<Instant>,
    /// A bar takes the place of the status line.
    _pause: Option<Pause>,
}

impl Progress {
    /// Starts reporting a transfer of `length` bytes, if that is known.
    pub fn begin(what: &'static str, length: Option<u64>, shown: ProgressMode) -> Self {
        Self::new(what, Unit::Bytes, length, shown)
    }

    /// Starts reporting work on `length` rows, if that is known.
    pub fn of_rows(what: &'static str, length: Option<u64>, shown: ProgressMode) -> Self {
        Self::new(what, Unit::Rows, length, shown)
    }

    fn new(what: &'static str, unit: Unit, length: Option<u64>, shown: ProgressMode) -> Self {
        let pause = shown.has_bar().then(Pause::begin);
        let bar = if shown.has_bar() {
            length.map_or_else(ProgressBar::no_length, ProgressBar::new)
        } else {
            ProgressBar::hidden()
        };
        let template = match (unit, length) {
            (Unit::Rows, Some(_)) => "{msg} {wide_bar} {human_pos}/{human_len} rows, {eta} left",
            (Unit::Rows, None) => "{msg} {spinner} {human_pos} rows, after {elapsed}",
            (Unit::Bytes, Some(_)) => {
                "{msg} {wide_bar} {decimal_bytes}/{decimal_total_bytes}, {decimal_bytes_per_sec}, {eta} left"
            }
            (Unit::Bytes, None) => BEFORE_BYTES,
        };
        bar.set_style(style(template));
        bar.set_message(what);
        bar.enable_steady_tick(TICK);
        let line_at = shown.interval().map(|interval| Instant::now() + interval);
        Self { bar, shown, what, unit, done: 0, length, line_at, _pause: pause }
    }

    /// Prints a message without disturbing the bar.
    pub fn say_above(&self, text: &str) {
        self.bar.suspend(|| terminal::say(text));
    }

    /// Counts bytes or rows that are done.
    pub fn add(&mut self, count: u64) {
        if self.done == 0 && matches!((self.unit, self.length), (Unit::Bytes, None)) {
            self.bar.set_style(style(COUNTED_BYTES));
        }
        self.done += count;
        self.bar.inc(count);
        if self.line_at.is_some_and(|line_at| line_at <= Instant::now()) {
            self.say();
            self.line_at = self.shown.interval().map(|interval| Instant::now() + interval);
        }
    }

    /// Prints a progress line.
    fn say(&self) {
        let Self { what, done, length, .. } = self;
        let (unit, amount) = match self.unit {
            Unit::Bytes => ("bytes", friendly_bytes(*done)),
            Unit::Rows => ("rows", rq_text::counted(done, "row")),
        };
        if self.shown == ProgressMode::Json {
            terminal::say_json(
                &json!({ "progress": what, unit: done, format!("total_{unit}"): length }),
            );
        } else {
            terminal::say(&format!("{what}: {amount} so far"));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.shown == ProgressMode::Json {
            self.say();
        }
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the template is valid")
}

/// Shows what a command waits for: one updating line on a terminal, otherwise a line per change.
#[derive(Debug)]
pub struct WaitIndicator {
    bar: ProgressBar,
    shown: ProgressMode,
    last: String,
    /// The updating line takes the place of the status line.
    _pause: Option<Pause>,
}

impl WaitIndicator {
    /// Starts the indicator.
    pub fn begin(shown: ProgressMode) -> Self {
        let pause = shown.has_bar().then(Pause::begin);
        let bar = if shown.has_bar() { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        bar.set_style(style("{spinner} {msg}, after {elapsed}"));
        bar.set_message("waiting");
        bar.enable_steady_tick(TICK);
        Self { bar, shown, last: String::new(), _pause: pause }
    }

    /// Updates what the command is waiting for. `detail` may change often, and is shown only on a terminal.
    pub fn show(&mut self, what: &str, detail: &str) {
        self.bar.set_message(terminal::printable(&format!("{what}{detail}")).into_owned());
        if self.last != what {
            match self.shown {
                ProgressMode::Json => terminal::say_json(&json!({ "waiting": what })),
                ProgressMode::Auto if !self.shown.has_bar() => terminal::say(what),
                ProgressMode::Auto | ProgressMode::None => {}
            }
        }
        what.clone_into(&mut self.last);
    }
}

impl Drop for WaitIndicator {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// A reader or writer that reports its progress.
pub struct WithProgress<R> {
    /// The underlying reader or writer.
    pub inner: R,
    /// The progress to update.
    pub progress: Progress,
}

impl<R: Read> Read for WithProgress<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.progress.add(read as u64);
        Ok(read)
    }
}

impl<W: io::Write> io::Write for WithProgress<W> {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(chunk)?;
        self.progress.add(written as u64);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
