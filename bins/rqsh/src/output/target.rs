//! The destination of results: standard output, a file or a program. On a terminal, long results go to a pager.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write},
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use console::Term;
use rq_blob::AtomicFile;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{printable, warn},
};

use tempfile::SpooledTempFile;

use super::{Viewport, mode::Mode, width};

/// The size of the output buffers.
const BUFFER_BYTES: usize = 64 << 10;

/// The amount of withheld output kept in memory; the rest goes to a temporary file.
const HELD_IN_MEMORY: usize = 16 << 20;

/// The column separator in box mode.
const BORDER: char = '│';

/// The file name that means standard output.
const STDOUT: &str = "-";

/// The exit status of `sh` when a program is not found.
const NOT_FOUND: i32 = 127;

/// The current destinations of results.
pub(crate) struct Target {
    /// The destination set by `.output`.
    persistent: Destination,
    /// The destination set by `.once`, for the next result only.
    once: Option<Destination>,
    /// The destination of `.tee`, which gets a copy of all output, and its name.
    copy: Option<(Destination, String)>,
    /// Output withheld until it is known to be final.
    held: Option<SpooledTempFile>,
    /// Whether the reader of standard output has closed it.
    is_abandoned: bool,
    /// The first write of the current result that failed for another reason than a closed pipe.
    write_failure: Option<Failure>,
}

/// A destination for text.
enum Destination {
    /// Standard output, when it is not a terminal.
    Stream(BufWriter<io::Stdout>),
    Screen(Screen),
    File(BufWriter<File>, String),
    AtomicFile(BufWriter<AtomicFile>, String),
    Program(Child, String),
}

/// The standard output or error, if `path` is `stdout` or `stderr`, or names the file that the stream is redirected to.
pub(crate) fn standard_stream(path: &str) -> Option<File> {
    match path {
        "stdout" => return io::stdout().as_fd().try_clone_to_owned().map(File::from).ok(),
        "stderr" => return io::stderr().as_fd().try_clone_to_owned().map(File::from).ok(),
        _ => {}
    }
    let named = Path::new(path).metadata().ok().filter(|it| it.is_file())?;
    let streams =
        [io::stdout().as_fd().try_clone_to_owned(), io::stderr().as_fd().try_clone_to_owned()];
    streams.into_iter().flatten().map(File::from).find(|stream| {
        stream.metadata().is_ok_and(|it| (it.dev(), it.ino()) == (named.dev(), named.ino()))
    })
}

/// Opens an output file. Opening that of a standard stream again would truncate it, and write at another offset.
fn create(path: &str) -> io::Result<File> {
    standard_stream(path).map_or_else(|| File::create(path), Ok)
}

impl Target {
    /// Writes to standard output, through a pager if that is a terminal.
    pub(crate) fn stdout(pager: Option<String>) -> Self {
        let persistent = Destination::stdout(pager);
        Self {
            persistent,
            once: None,
            copy: None,
            held: None,
            is_abandoned: false,
            write_failure: None,
        }
    }

    /// Redirects further results to a file, to `|PROGRAM`, or to standard output for `-`.
    ///
    /// # Errors
    /// The destination cannot be opened. The previous one stays in effect.
    pub(crate) fn redirect(&mut self, to: &str, once: bool) -> Result<(), Failure> {
        if let Some(reason) = misleading_name_error(to) {
            return Err(Failure::new(Exit::Usage, reason));
        }
        // A special file, such as a pipe, cannot be replaced by renaming.
        let is_special = Path::new(to).metadata().is_ok_and(|data| !data.is_file())
            || standard_stream(to).is_some();
        if once && !is_special && !to.starts_with('|') && to != STDOUT {
            let draft =
                AtomicFile::for_output(Path::new(to)).map_err(|error| cannot(to, &error))?;
            let draft = BufWriter::with_capacity(BUFFER_BYTES, draft);
            self.once = Some(Destination::AtomicFile(draft, to.to_owned()));
            return Ok(());
        }
        let place = if to == STDOUT { Destination::stdout(None) } else { Destination::open(to)? };
        if once {
            self.once = Some(place);
            return Ok(());
        }
        std::mem::replace(&mut self.persistent, place).close()
    }

    /// Whether `.once` is waiting for the next result.
    pub(crate) fn has_once(&self) -> bool {
        self.once.is_some()
    }

    /// Whether the next result goes to a file or a program.
    pub(crate) fn is_redirected(&self) -> bool {
        let next = self.once.as_ref().unwrap_or(&self.persistent);
        !matches!(next, Destination::Stream(_) | Destination::Screen(_))
    }

    /// Starts withholding output until [`Self::release`].
    pub(crate) fn hold(&mut self) {
        self.held = Some(SpooledTempFile::new(HELD_IN_MEMORY));
    }

    /// Writes the withheld output if `is_certain` is set, and otherwise discards it.
    ///
    /// # Errors
    /// The withheld output cannot be read back or written.
    pub(crate) fn release(&mut self, is_certain: bool) -> io::Result<()> {
        let Some(mut held) = self.held.take().filter(|_| is_certain) else { return Ok(()) };
        held.rewind()?;
        let mut held = BufReader::with_capacity(BUFFER_BYTES, held);
        let mut line = Vec::new();
        // Write whole lines, so that multi-byte characters are not split.
        while held.read_until(b'\n', &mut line)? > 0 {
            self.write_all(&line)?;
            line.clear();
        }
        Ok(())
    }

    /// Abandons the file of `.once` because the result is incomplete. An existing file stays unchanged.
    pub(crate) fn abandon_file(&mut self) {
        drop(self.once.take_if(|place| matches!(place, Destination::AtomicFile(..))));
    }

    /// Resets the destination to standard output.
    ///
    /// # Errors
    /// The previous destination could not be written completely.
    pub(crate) fn reset(&mut self, pager: Option<String>) -> Result<(), Failure> {
        let once = self.once.take().map_or(Ok(()), Destination::close);
        let copied = self.finish_copy();
        let new = Self { copy: self.copy.take(), ..Self::stdout(pager) };
        std::mem::replace(self, new).persistent.close().and(once).and(copied)
    }

    /// Starts copying all output to a file, or stops for `None`.
    ///
    /// # Errors
    /// The file cannot be created, or the previous one could not be written completely.
    pub(crate) fn copy_to(&mut self, path: Option<&str>) -> Result<(), Failure> {
        let open = |path: &str| -> Result<_, Failure> {
            if path == STDOUT {
                return Ok((Destination::stdout(None), path.to_owned()));
            }
            let file = create(path).map_err(|error| cannot(path, &error))?;
            Ok((Destination::File(BufWriter::new(file), path.to_owned()), path.to_owned()))
        };
        let copy = path.map(open).transpose()?;
        let finished = self.finish_copy();
        self.copy = copy;
        finished
    }

    /// Writes a line to the `.tee` file only.
    pub(crate) fn note(&mut self, line: &str) {
        if let Some((Destination::File(file, _), _)) = &mut self.copy {
            // After an error the line stays in the buffer, and the end of the next result reports the error.
            drop(writeln!(file, "{line}").and_then(|()| file.flush()));
        }
    }

    /// Returns the name of the `.tee` file.
    pub(crate) fn copy_name(&self) -> Option<&str> {
        self.copy.as_ref().map(|(_, name)| name.as_str())
    }

    fn finish_copy(&mut self) -> Result<(), Failure> {
        match &mut self.copy {
            Some((place, _)) => place.finish(),
            None => Ok(()),
        }
    }

    /// Sets the pager.
    pub(crate) fn use_pager(&mut self, pager: Option<String>) {
        if let Destination::Screen(screen) = &mut self.persistent {
            screen.pager = pager;
        }
    }

    /// Turns on or off the mode in which each result replaces the previous one at the top of the terminal.
    pub(crate) fn repaint(&mut self, is_wanted: bool) {
        if let Destination::Screen(screen) = &mut self.persistent {
            screen.frame = is_wanted.then(String::new);
        }
    }

    /// Returns the name of the destination.
    pub(crate) fn name(&self) -> String {
        match &self.persistent {
            Destination::Stream(_) | Destination::Screen(_) => "stdout".to_owned(),
            Destination::File(_, name) | Destination::AtomicFile(_, name) => name.clone(),
            Destination::Program(_, command) => format!("|{command}"),
        }
    }

    /// Returns the output mode implied by the extension of the next result's file, as in `rows.csv`.
    pub(crate) fn named_mode(&self) -> Option<Mode> {
        match self.once.as_ref().unwrap_or(&self.persistent) {
            Destination::File(_, name) | Destination::AtomicFile(_, name) => {
                match ending(name)?.as_str() {
                    "md" => Some(Mode::Markdown),
                    "sql" => Some(Mode::Insert),
                    ending => Mode::find(ending),
                }
            }
            _ => None,
        }
    }

    /// The available area if the next result goes to a terminal.
    pub(crate) fn viewport(&self) -> Option<Viewport> {
        match self.once.as_ref().unwrap_or(&self.persistent) {
            Destination::Screen(screen) => Some(screen.viewport()),
            _ => None,
        }
    }

    /// Returns and resets the time spent blocked on the pager, that is, waiting for the user.
    pub(crate) fn take_paged(&mut self) -> Duration {
        match &mut self.persistent {
            Destination::Screen(screen) => std::mem::take(&mut screen.paged),
            _ => Duration::ZERO,
        }
    }

    /// Whether the reader of standard output has closed it.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }

    /// Ends a result: flushes the output and waits for the pager to exit.
    ///
    /// # Errors
    /// The output could not be written completely.
    pub(crate) fn finish(&mut self) -> Result<(), Failure> {
        let Some(failure) = self.write_failure.take() else { return self.finish_destinations() };
        self.abandon_file();
        self.finish_destinations().and(Err(failure))
    }

    fn finish_destinations(&mut self) -> Result<(), Failure> {
        self.finish_copy()?;
        if let Some(once) = self.once.take() {
            return once.close();
        }
        if let Destination::Stream(stream) = &mut self.persistent {
            let flushed = stream.flush();
            let is_broken = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
            self.is_abandoned = flushed.as_ref().is_err_and(is_broken);
            return quiet("standard output", flushed);
        }
        self.persistent.finish()
    }
}

fn ending(name: &str) -> Option<String> {
    Some(Path::new(name).extension()?.to_str()?.to_ascii_lowercase())
}

/// Returns an error message if a file name is misleading: it looks like a flag, or implies a format that the shell does
/// not write.
fn misleading_name_error(name: &str) -> Option<String> {
    if name.starts_with('-') && name != STDOUT {
        return Some(format!("unknown flag {name}; a file of that name is ./{name}"));
    }
    let advice = match ending(name).filter(|_| !name.starts_with('|'))?.as_str() {
        "gz" => "select a format with .mode, and write to '|gzip > FILE'",
        "zst" => "select a format with .mode, and write to '|zstd > FILE'",
        "xlsx" | "xls" | "ods" | "parquet" => "use a .csv file, which other programs can import",
        _ => return None,
    };
    Some(format!("{name} would be plain text: {advice}"))
}

impl Write for Target {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(held) = &mut self.held {
            return held.write(bytes);
        }
        let written = self.once.as_mut().unwrap_or(&mut self.persistent).write(bytes);
        let copied = written.and_then(|length| match &mut self.copy {
            Some((place, _)) => place.write_all(&bytes[..length]).map(|()| length),
            None => Ok(length),
        });
        copied.inspect_err(|error| {
            if !matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::Interrupted) {
                self.write_failure.get_or_insert_with(|| cannot("the result", error));
            }
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Write for Destination {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Stream(stream) => stream.write(bytes),
            Self::Screen(screen) => screen.take(bytes).map(|()| bytes.len()),
            Self::File(file, _) => file.write(bytes),
            Self::AtomicFile(draft, _) => draft.write(bytes),
            Self::Program(child, _) => input(child).write(bytes),
        }
    }

    /// Does nothing: [`Destination::finish`] writes the buffered output.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Destination {
    /// Writes to standard output, through a pager if that is a terminal.
    fn stdout(pager: Option<String>) -> Self {
        if Term::stdout().is_term() {
            Self::Screen(Screen { pager, ..Screen::default() })
        } else {
            Self::Stream(BufWriter::with_capacity(BUFFER_BYTES, io::stdout()))
        }
    }

    fn open(to: &str) -> Result<Self, Failure> {
        if let Some(command) = to.strip_prefix('|') {
            let command = command.trim();
            let child = shell(command).spawn().map_err(|error| cannot(command, &error))?;
            return Ok(Self::Program(child, command.to_owned()));
        }
        let file = create(to).map_err(|error| cannot(to, &error))?;
        Ok(Self::File(BufWriter::with_capacity(BUFFER_BYTES, file), to.to_owned()))
    }

    fn finish(&mut self) -> Result<(), Failure> {
        match self {
            Self::Stream(stream) => quiet("standard output", stream.flush()),
            Self::Screen(screen) => screen.finish(),
            Self::File(file, name) => file.flush().map_err(|error| cannot(name, &error)),
            Self::AtomicFile(draft, name) => draft.flush().map_err(|error| cannot(name, &error)),
            Self::Program(child, command) => quiet(command, input(child).flush()),
        }
    }

    fn close(mut self) -> Result<(), Failure> {
        let finished = self.finish();
        match self {
            Self::Program(mut child, command) => {
                drop(child.stdin.take());
                let status = child.wait().map_err(|error| cannot(&command, &error))?;
                if !status.success() {
                    let message = format!("{command:?} failed: {status}");
                    return Err(Failure::new(Exit::Failed, message));
                }
            }
            Self::AtomicFile(draft, name) if finished.is_ok() => {
                draft
                    .into_inner()
                    .map_err(io::IntoInnerError::into_error)
                    .and_then(AtomicFile::commit_output)
                    .map_err(|error| cannot(&name, &error))?;
            }
            _ => {}
        }
        finished
    }
}

/// Standard output when it is a terminal. Output that is taller or wider than the screen goes to the pager.
#[derive(Default)]
struct Screen {
    pager: Option<String>,
    /// Output buffered while it still fits on the screen.
    held: String,
    running: Option<Child>,
    /// The time spent writing to the pager.
    paged: Duration,
    /// The previous result, if each result replaces the previous one on the screen.
    frame: Option<String>,
}

impl Screen {
    fn take(&mut self, bytes: &[u8]) -> io::Result<()> {
        let text = String::from_utf8_lossy(bytes);
        let text = printable(&text);
        if let Some(child) = &mut self.running {
            let began = Instant::now();
            let written = input(child).write_all(text.as_bytes());
            self.paged += began.elapsed();
            return written;
        }
        if self.frame.is_some() {
            self.held.push_str(&text);
            return Ok(());
        }
        let Some(pager) = &self.pager else {
            return io::stdout().write_all(text.as_bytes());
        };
        self.held.push_str(&text);
        if !self.is_full() {
            return Ok(());
        }
        let mut child = shell(pager).spawn()?;
        let written = input(&mut child).write_all(std::mem::take(&mut self.held).as_bytes());
        self.running = Some(child);
        written
    }

    fn viewport(&self) -> Viewport {
        let (height, columns) = Term::stdout().size();
        // Reserve lines for the prompt and the result's summary.
        Viewport {
            columns: usize::from(columns).max(1),
            lines: usize::from(height).saturating_sub(3),
        }
    }

    /// Whether the output is too long for the screen, or a table that is too wide. The terminal wraps other lines.
    fn is_full(&self) -> bool {
        let (viewport, lines) = (self.viewport(), self.held.lines());
        let height: usize =
            lines.clone().map(|line| width(line).max(1).div_ceil(viewport.columns)).sum();
        let is_rule = |line: &str| ["┌─", "+-", "--"].iter().any(|begin| line.starts_with(begin));
        height > viewport.lines
            || lines.take(2).any(|line| is_rule(line) && width(line) > viewport.columns)
    }

    fn finish(&mut self) -> Result<(), Failure> {
        let mut held = std::mem::take(&mut self.held);
        if let Some(frame) = &mut self.frame {
            let (height, columns) = Term::stdout().size();
            let painted = repaint(frame, &held, usize::from(height), usize::from(columns));
            *frame = std::mem::replace(&mut held, painted);
        }
        quiet("standard output", io::stdout().write_all(held.as_bytes()))?;
        quiet("standard output", io::stdout().flush())?;
        let Some(mut child) = self.running.take() else { return Ok(()) };
        drop(child.stdin.take());
        let status = child.wait();
        if status.is_ok_and(|status| status.code() == Some(NOT_FOUND)) {
            let pager = self.pager.take().unwrap_or_default();
            warn(&format!("pager {pager:?} not found; .last shows the result without one"));
        }
        Ok(())
    }
}

/// Returns the output that redraws the top of the terminal with `now`, highlighting changed values.
fn repaint(before: &str, now: &str, height: usize, columns: usize) -> String {
    // Push the terminal's earlier contents into the scrollback.
    let mut text = if before.is_empty() { "\n".repeat(height) } else { String::new() };
    text.push_str("\x1b[H");
    let mut lines_before = before.lines();
    // Reserve lines for the result's summary.
    let mut viewport = height.saturating_sub(4);
    for line in now.lines() {
        let lines = width(line).max(1).div_ceil(columns.max(1));
        if lines > viewport {
            text.push_str("…\x1b[K\n");
            break;
        }
        viewport -= lines;
        let mut old = lines_before.next().unwrap_or_default().split(BORDER);
        for (index, value) in line.split(BORDER).enumerate() {
            if index > 0 {
                text.push(BORDER);
            }
            let is_new = old.next().is_none_or(|old| old.trim() != value.trim());
            let stands_out = is_new && !before.is_empty() && !value.starts_with(['┌', '├', '└']);
            text.extend(if stands_out { ["\x1b[7m", value, "\x1b[27m"] } else { ["", value, ""] });
        }
        text.push_str("\x1b[K\n");
    }
    text + "\x1b[J"
}

fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).stdin(Stdio::piped());
    shell
}

fn input(child: &mut Child) -> &mut impl Write {
    child.stdin.as_mut().expect("it was started with a pipe")
}

/// Converts a write error to a failure, but ignores a broken pipe.
fn quiet(what: &str, written: io::Result<()>) -> Result<(), Failure> {
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(cannot(what, &error)),
        _ => Ok(()),
    }
}

fn cannot(what: &str, error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("{what} cannot be written: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_values_are_highlighted() {
        let before = "┌───┐\n│ 1 │ 漢 │\n└───┘\n";
        let now = "┌────┐\n│  1 │ x │\n└────┘\n";
        let expected = "\x1b[H┌────┐\x1b[K\n│  1 │\x1b[7m x \x1b[27m│\x1b[K\n└────┘\x1b[K\n\x1b[J";
        assert_eq!(repaint(before, now, 24, 80), expected);
        let long = "12345678901\n".repeat(9);
        assert_eq!(repaint("", &long, 10, 10).matches("123").count(), 3);
    }
}
