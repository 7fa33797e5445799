//! Reads a script in parts, each of which is surveyed before it runs.
//!
//! A part of a file ends at a limit of its size. A part of a pipe also ends when the writer pauses, or may be waiting
//! for a result.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, IsTerminal as _, Read},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use rq_rows::{
    migration::{ReadAhead, Refusal, UpSections},
    script::Script,
};
use rq_sql::export::RECOVER_PREAMBLE;
use rq_terminal::failure::{Exit, Failure};

use crate::{
    catalog::CommandId,
    exports,
    script::{Item, ScriptParser},
    sql,
};

/// The size at which a part ends.
pub(crate) const PART_BYTES: usize = ReadAhead::BYTES_MAX;

/// A part of a pipe ends after this pause, and at this age.
const PAUSE_MAX: Duration = Duration::from_millis(100);
const AGE_MAX: Duration = Duration::from_secs(1);

/// How the text of a script arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// All of it is there.
    Stored,
    /// A program writes it.
    Pipe,
    /// A person types it, although the shell shows no prompt.
    Terminal,
}

/// Why no more text follows.
#[derive(Debug)]
pub(crate) enum ScriptEnd {
    /// The script has been read completely.
    Complete,
    /// The next line must not be run, for this reason.
    Refused(String),
    /// The next line says that the dump, and so its open transaction, is incomplete.
    FailedDump(Failure),
    /// The next line cannot be read.
    Unreadable(Failure),
}

/// Consecutive items of a script.
#[derive(Debug, Default)]
pub(crate) struct Part {
    pub(crate) items: Vec<Item>,
    /// `None` if more may follow.
    pub(crate) end: Option<ScriptEnd>,
    /// How long the shell has waited for the items.
    pub(crate) waited: Duration,
    bytes: usize,
    /// Whether no further text had arrived after the last item.
    is_drained: bool,
}

/// The source of the parts of a script.
pub(crate) enum ScriptReader {
    Stored(Box<LineReader>),
    /// A thread reads the lines, so that the shell can stop waiting for them.
    Pipe(Receiver<Part>),
    Terminal(Box<LineReader>),
}

/// Turns the lines of a script into items.
pub(crate) struct LineReader {
    name: String,
    source: BufReader<UpSections<Script<'static>>>,
    parser: ScriptParser,
    /// The number of the last line that was read.
    line: usize,
}

impl Delivery {
    pub(crate) fn of(file: &File) -> Self {
        if file.metadata().is_ok_and(|metadata| metadata.is_file()) {
            Self::Stored
        } else if file.is_terminal() {
            Self::Terminal
        } else {
            Self::Pipe
        }
    }
}

impl Part {
    fn append(&mut self, mut next: Self) {
        self.items.append(&mut next.items);
        self.bytes += next.bytes;
        (self.end, self.is_drained) = (next.end, next.is_drained);
    }

    fn is_full(&self) -> bool {
        self.end.is_some() || self.bytes >= PART_BYTES
    }

    /// Whether the writer of a pipe may be waiting for the output of the last item.
    fn awaits_output(&self) -> bool {
        let prints = |item: &Item| match item.command() {
            Some((command, _)) => command == CommandId::Print,
            None => sql::prints_rows(&item.text),
        };
        self.is_drained && self.items.last().is_some_and(prints)
    }
}

impl ScriptReader {
    /// Begins to read a script. Also returns what the user must be told about it. With `is_by_line`, every `;` is optional.
    ///
    /// # Errors
    /// The start of the script cannot be read, or is refused.
    pub(crate) fn open(
        name: &str,
        source: impl Read + Send + 'static,
        delivery: Delivery,
        is_by_line: bool,
    ) -> Result<(Self, Option<String>), Failure> {
        let name = if name.is_empty() { "--command" } else { name };
        let source = Script::open(source).map_err(|error| unreadable(name, 1, &error))?;
        let read_ahead =
            if delivery == Delivery::Stored { ReadAhead::Full } else { ReadAhead::Available };
        let source = UpSections::open(source, name, read_ahead)
            .map_err(|refusal| refused_at_start(&refusal))?;
        let notice = source.notice();

        let mut lines = Box::new(LineReader {
            name: name.to_owned(),
            source: BufReader::with_capacity(Script::HEAD_BYTES, source),
            parser: ScriptParser::new(is_by_line),
            line: 0,
        });
        let reader = match delivery {
            Delivery::Stored => Self::Stored(lines),
            Delivery::Terminal => Self::Terminal(lines),
            Delivery::Pipe => {
                let (sender, receiver) = mpsc::sync_channel(1);
                let read = move || {
                    loop {
                        let part = lines.read_available();
                        let is_last = part.end.is_some();
                        if sender.send(part).is_err() || is_last {
                            break;
                        }
                    }
                };
                thread::Builder::new().spawn(read).map_err(|error| unreadable(name, 1, &error))?;
                Self::Pipe(receiver)
            }
        };
        Ok((reader, notice))
    }

    /// Reads the next part. Returns `None` if a pipe delivers nothing within `wait_max`.
    pub(crate) fn next_part(&mut self, wait_max: Duration) -> Option<Part> {
        match self {
            Self::Terminal(lines) => Some(lines.read_available()),
            Self::Stored(lines) => {
                let mut part = Part::default();
                while !part.is_full() {
                    part.append(lines.read_available());
                }
                Some(part)
            }
            Self::Pipe(receiver) => receive(receiver, wait_max),
        }
    }
}

fn receive(receiver: &Receiver<Part>, wait_max: Duration) -> Option<Part> {
    let began = Instant::now();
    let mut part = match receiver.recv_timeout(wait_max) {
        Ok(part) => part,
        Err(RecvTimeoutError::Timeout) => return None,
        Err(RecvTimeoutError::Disconnected) => {
            let failure = Failure::new(Exit::Failed, "the rest of the script cannot be read");
            Part { end: Some(ScriptEnd::Unreadable(failure)), ..Part::default() }
        }
    };

    let first_arrival = Instant::now();
    while !part.is_full() && first_arrival.elapsed() < AGE_MAX {
        let pause = if part.awaits_output() { Duration::ZERO } else { PAUSE_MAX };
        let Ok(next) = receiver.recv_timeout(pause) else { break };
        part.append(next);
    }
    Some(Part { waited: began.elapsed(), ..part })
}

impl LineReader {
    /// Waits for one line, and reads it with all that have arrived after it.
    fn read_available(&mut self) -> Part {
        let mut part = Part::default();
        let mut bytes = Vec::new();
        loop {
            bytes.clear();
            part.end = self.read_line(&mut bytes, &mut part.items).err();
            part.bytes += bytes.len();
            if part.end.is_some() || !self.source.buffer().contains(&b'\n') {
                part.is_drained = self.source.buffer().is_empty() && self.parser.is_idle();
                return part;
            }
        }
    }

    /// Reads a line into `bytes`, and adds the items that it completes.
    fn read_line(&mut self, bytes: &mut Vec<u8>, items: &mut Vec<Item>) -> Result<(), ScriptEnd> {
        self.line += 1;
        let (name, number) = (&self.name, self.line);
        let length =
            self.source.read_until(b'\n', bytes).map_err(|error| match Refusal::of(&error) {
                Some(refusal) => ScriptEnd::Refused(refusal.to_string()),
                None => ScriptEnd::Unreadable(unreadable(name, number, &error)),
            })?;
        if length == 0 {
            items.extend(self.parser.finish());
            return Err(ScriptEnd::Complete);
        }

        let Ok(line) = std::str::from_utf8(bytes) else {
            return Err(ScriptEnd::Unreadable(unreadable(
                name,
                number,
                &io::Error::other("invalid UTF-8"),
            )));
        };
        let is_idle = self.parser.is_idle();
        if is_idle && line.trim() == exports::FAILED_DUMP_END {
            return Err(ScriptEnd::FailedDump(exports::failed_dump(&format!("{name}:{number}"))));
        }
        let line = if is_idle && line.trim() == RECOVER_PREAMBLE { "" } else { line };
        items.extend(self.parser.push(line.strip_suffix('\n').unwrap_or(line)));
        Ok(())
    }
}

/// The failure for a script that is refused before its first statement.
pub(crate) fn refused_at_start(reason: &impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Invalid, format!("{reason}. Nothing in this script was run"))
}

/// The failure for a script that cannot be read from this line on.
pub(crate) fn unreadable(name: &str, line: usize, error: &io::Error) -> Failure {
    Failure::new(Exit::Usage, format!("{name}:{line}: {error}"))
}
