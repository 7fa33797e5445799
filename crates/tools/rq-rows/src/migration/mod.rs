//! Leaves out the Down sections of a migration file of goose, dbmate or sql-migrate.
//!
//! Those tools mark the sections with comments, so SQLite alone would run the migration and then
//! its reversal. Every script of `rqsh`, `rqctl load` and `rqctl rehearse` passes through
//! [`UpSections`], so that they all run the same statements. A script whose sections are uncertain
//! is refused, because a wrong guess either drops data or skips a migration. So is a script with
//! statements below a comment such as `-- Rollback`, or in which a comment continues past a carriage
//! return.

mod annotation;
mod marker;

use std::{
    collections::VecDeque,
    error::Error,
    fmt,
    io::{self, BufRead as _, BufReader, ErrorKind, Read},
};

use rq_sql::split::{HiddenLineDetector, statements};

use self::{annotation::Annotation, marker::Marker};
use crate::script::{Lexer, Script};

/// A longer line is read in parts.
const PART_BYTES_MAX: u64 = 1 << 20;

/// How much of a script is checked before its first statement is returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadAhead {
    /// Up to [`Self::BYTES_MAX`].
    Full,
    /// Only what has arrived, unless the script turns out to be a migration file.
    Available,
}

impl ReadAhead {
    /// The most text that is held in memory.
    pub const BYTES_MAX: usize = 8 << 20;
}

/// Why a script must not be run, with the file and the line.
#[derive(Debug)]
pub struct Refusal(String);

impl Refusal {
    /// The refusal that has ended a read from [`UpSections`], if that is the cause of `error`.
    pub fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for Refusal {}

/// An Up section, which its tool runs as one migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpSection {
    /// The line of the Up comment, from 1.
    pub line: usize,
    /// Whether the tool encloses the section in a transaction.
    pub has_transaction: bool,
    /// Whether the tool sends the section as one text, as dbmate does.
    pub is_sent_whole: bool,
}

/// The part of the script that is being read.
#[derive(Clone, Copy, PartialEq)]
enum Section {
    /// The comments before the first statement or section.
    Header,
    /// A script whose first statement precedes any Up comment. Its text is not changed.
    Plain,
    Up,
    Down,
}

/// Reads a script, with empty lines in place of its Down sections, so that errors name the right
/// line. The output has no section comments, so it can be joined with other scripts.
#[expect(clippy::struct_excessive_bools, reason = "each is an independent state of the reader")]
pub struct UpSections<R> {
    source: BufReader<R>,
    name: String,
    section: Section,
    up_sections: Vec<UpSection>,
    /// Whether goose's `NO TRANSACTION` was read outside an Up section. It belongs to the next one,
    /// or else to the last.
    has_pending_opt_out: bool,
    /// The line and the text of a comment such as `-- Rollback`, which no statement may follow.
    down_marker: Option<(usize, String)>,
    /// The line of such a comment before the first statement. It is the title of the file, unless an Up comment follows.
    title_line: Option<usize>,
    /// The first comment such as `-- Up`.
    up_marker: Option<Marker>,
    has_statement: bool,
    lexer: Lexer,
    hidden_lines: HiddenLineDetector,
    /// The number of the line that is being read.
    line: usize,
    is_at_line_start: bool,
    /// Whether the line is a command or a `#` comment of the shell, and so not SQL.
    is_dot_command: bool,
    /// Whether the rest of the line is a comment or a dot command, in which quotes mean nothing.
    ignores_rest_of_line: bool,
    output: VecDeque<u8>,
    /// The error that follows `output`.
    error: Option<io::Error>,
    has_ended: bool,
}

impl<R: Read> UpSections<R> {
    /// Begins to read UTF-8 text. `name` identifies the script in messages.
    ///
    /// # Errors
    /// The text that was read ahead is refused. A later [`Refusal`] is the error of a read.
    pub fn open(source: R, name: &str, read_ahead: ReadAhead) -> Result<Self, Refusal> {
        let mut script = Self {
            source: BufReader::with_capacity(Script::HEAD_BYTES, source),
            name: name.to_owned(),
            section: Section::Header,
            up_sections: Vec::new(),
            has_pending_opt_out: false,
            down_marker: None,
            title_line: None,
            up_marker: None,
            has_statement: false,
            lexer: Lexer::default(),
            hidden_lines: HiddenLineDetector::default(),
            line: 1,
            is_at_line_start: true,
            is_dot_command: false,
            ignores_rest_of_line: false,
            output: VecDeque::new(),
            error: None,
            has_ended: false,
        };
        while !script.has_ended
            && script.output.len() < ReadAhead::BYTES_MAX
            && (read_ahead == ReadAhead::Full
                || script.section != Section::Plain
                || script.has_buffered_line())
        {
            script.advance();
        }
        match script.error.as_ref().and_then(Refusal::of) {
            Some(refusal) => Err(Refusal(refusal.0.clone())),
            None => Ok(script),
        }
    }

    /// What the user must be told, if the script is a migration file.
    pub fn notice(&self) -> Option<String> {
        matches!(self.section, Section::Up | Section::Down).then(|| {
            format!(
                "{} is the file of a migration tool, so only its Up section is run, and the tool's journal is not updated",
                self.name
            )
        })
    }

    /// The Up sections of a script that has been read to its end.
    pub fn into_sections(mut self) -> Vec<UpSection> {
        if self.has_pending_opt_out {
            self.disable_last_transaction();
        }
        self.up_sections
    }

    fn disable_last_transaction(&mut self) {
        if let Some(section) = self.up_sections.last_mut() {
            section.has_transaction = false;
        }
    }

    /// Whether the text is certain to equal that of the source.
    pub fn is_unchanged(&self) -> bool {
        self.section == Section::Plain
    }

    fn has_buffered_line(&self) -> bool {
        self.source.buffer().contains(&b'\n')
    }

    /// Processes the next line, or the next part of a long one.
    fn advance(&mut self) {
        let mut part = Vec::new();
        let processed = match self.source.by_ref().take(PART_BYTES_MAX).read_until(b'\n', &mut part)
        {
            Ok(_) => self.process(&part).map_err(|reason| {
                let refusal = Refusal(format!("{}:{}: {reason}", self.name, self.line));
                io::Error::new(ErrorKind::InvalidData, refusal)
            }),
            Err(error) => Err(error),
        };
        self.error = processed.err();
        self.has_ended = part.is_empty() || self.error.is_some();
    }

    fn process(&mut self, part: &[u8]) -> Result<(), String> {
        let text = rq_text::without_mark(part).trim_ascii_start();
        let is_quoted = matches!(self.lexer, Lexer::Quoted(_) | Lexer::BlockComment(_));
        // No statement of a Down section can fail, so nothing else would reveal a stray quote there.
        if self.section == Section::Down
            && is_quoted
            && text.starts_with(b"--")
            && Annotation::of(&String::from_utf8_lossy(text), true) == Some(Annotation::Up)
        {
            return Err(
                "this Up comment is inside a string or comment of the Down section before \
                        it; close that, or run each file separately"
                    .to_owned(),
            );
        }
        let may_be_marker =
            self.is_at_line_start && !is_quoted && !self.hidden_lines.is_in_statement();
        let mut ends_statement = false;
        if let Some(start) = self.find_comment(text) {
            let comment = String::from_utf8_lossy(&text[start..]);
            if let Some(annotation) = Annotation::of(&comment, self.is_at_line_start && start == 0)
            {
                ends_statement = self.interpret(annotation, comment.trim_end())?;
            }
        }

        if self.section == Section::Down {
            self.down_marker = None;
        } else if may_be_marker {
            self.check_down_marker(text)?;
        } else if let Some(end) = text.windows(2).position(|pair| pair == b"*/")
            && self.down_marker.is_some()
        {
            self.check_down_marker(&text[end + 2..])?;
        }
        if !self.is_dot_command && self.hidden_lines.finds_in(part) {
            return Err(HiddenLineDetector::REFUSAL.to_owned());
        }
        // Both can end a statement that has no semicolon.
        if self.is_dot_command || ends_statement {
            self.hidden_lines = HiddenLineDetector::default();
        }

        self.is_at_line_start = part.ends_with(b"\n");
        if ends_statement || self.section == Section::Down {
            // The last statement of a section needs no semicolon.
            self.output.extend(ends_statement.then_some(b';'));
            self.output.extend(self.is_at_line_start.then_some(b'\n'));
        } else {
            self.output.extend(part);
        }
        if self.is_at_line_start {
            self.line += 1;
            self.is_dot_command = false;
            self.ignores_rest_of_line = false;
        }
        Ok(())
    }

    /// Takes note of a line between two statements that is a marker, and refuses a statement after one.
    fn check_down_marker(&mut self, line: &[u8]) -> Result<(), String> {
        if let Some(marker) = Marker::of(line).filter(|_| self.down_marker.is_none()) {
            self.follow_marker(marker, line)?;
        }
        let Some((marker_line, marker)) = &self.down_marker else { return Ok(()) };
        let has_statement = if self.is_dot_command {
            line.starts_with(b".read")
        } else {
            statements(&String::from_utf8_lossy(line)).any(|span| !span.is_empty)
        };
        if !has_statement {
            return Ok(());
        }
        Err(format!(
            "this statement follows \"{marker}\" in line {marker_line}, so it seems to revert the migration; remove the \
             statements below that comment, or remove the comment to run them"
        ))
    }

    /// Decides whether a comment begins the statements that revert a migration.
    fn follow_marker(&mut self, marker: Marker, line: &[u8]) -> Result<(), String> {
        if !marker.is_down {
            if let Some(title_line) = self.title_line.take_if(|_| marker.is_plain())
                && self.has_statement
            {
                return Err(format!(
                    "this Up comment follows the Down comment in line {title_line}, so the statements between them seem \
                     to revert the migration; remove those statements, or remove a comment to run them"
                ));
            }
            self.up_marker.get_or_insert(marker);
            return Ok(());
        }

        let is_marker =
            marker.is_plain() || self.up_marker.as_ref().is_some_and(|up| marker.answers(up));
        let has_first_half =
            self.has_statement || self.up_marker.is_some() || self.section == Section::Up;
        if is_marker && has_first_half {
            let text = String::from_utf8_lossy(line.trim_ascii_end());
            self.down_marker = Some((self.line, text.chars().take(80).collect()));
        } else if is_marker {
            self.title_line = Some(self.line);
        }
        Ok(())
    }

    /// Advances the lexer over a part of a line, and returns the offset of its `--` comment.
    fn find_comment(&mut self, text: &[u8]) -> Option<usize> {
        let is_dot_command = self.is_at_line_start
            && self.lexer == Lexer::Code
            && (text.starts_with(b"#")
                || matches!(text, [b'.' | b'\\', letter, ..] if letter.is_ascii_alphabetic()));
        if is_dot_command {
            self.is_dot_command = true;
            self.ignores_rest_of_line = true;
            self.has_statement |= text.starts_with(b".read");
            self.end_header();
        }
        if self.ignores_rest_of_line {
            return None;
        }
        let mut offset = 0;
        loop {
            // Only its closing quote matters within a string, which may be long.
            if let Lexer::Quoted(end) = self.lexer {
                offset += memchr::memchr(end, &text[offset..])?;
            }
            let byte = text.get(offset)?;
            let was_comment = matches!(self.lexer, Lexer::BlockComment(_));
            let is_quoted = self.lexer.is_quoted_after(*byte);
            if self.lexer == Lexer::LineComment {
                self.lexer = Lexer::Code;
                self.ignores_rest_of_line = true;
                return Some(offset.saturating_sub(1));
            }
            let is_code = self.lexer == Lexer::Code && !was_comment && !byte.is_ascii_whitespace();
            if is_quoted || is_code {
                self.has_statement = true;
                self.end_header();
            }
            offset += 1;
        }
    }

    fn end_header(&mut self) {
        if self.section == Section::Header {
            self.section = Section::Plain;
        }
    }

    /// Follows an annotation, and returns whether it ends a statement.
    ///
    /// # Errors
    /// The reason why the script is refused.
    fn interpret(&mut self, annotation: Annotation, comment: &str) -> Result<bool, String> {
        let shown = &comment[..comment.floor_char_boundary(80)];
        match (annotation, self.section) {
            (Annotation::Up, Section::Plain) => Err(format!(
                "statements precede the first Up comment ({shown}); move them below it, or into a file of their own"
            )),
            (Annotation::Up, _) => {
                self.section = Section::Up;
                let opts_out = std::mem::take(&mut self.has_pending_opt_out)
                    || Annotation::disables_transaction(comment);
                self.up_sections.push(UpSection {
                    line: self.line,
                    has_transaction: !opts_out,
                    is_sent_whole: !comment.contains('+'),
                });
                Ok(true)
            }
            (Annotation::NoTransaction, Section::Up) => {
                self.disable_last_transaction();
                Ok(false)
            }
            (Annotation::NoTransaction, _) => {
                self.has_pending_opt_out = true;
                Ok(false)
            }
            (Annotation::Down, Section::Up) => {
                self.section = Section::Down;
                Ok(true)
            }
            (Annotation::Down, _) => Err(format!(
                "this Down comment ({shown}) does not end an Up section; add the Up comment, or remove this one to run the statements below it"
            )),
            (Annotation::MalformedSection, _) => Err(format!(
                "this comment is not understood ({shown}); an Up or Down comment needs a line of its own, without unknown options. If you join files, end each one with a line break"
            )),
            (Annotation::Unknown | Annotation::MisspelledDown, Section::Up | Section::Down) => {
                Err(format!(
                    "this annotation is not understood ({shown}); correct it, or run the file with its migration tool"
                ))
            }
            (Annotation::Substitution, Section::Header | Section::Plain | Section::Up) => {
                Err(format!(
                    "environment variables are not substituted ({shown}); run the file with goose, or insert the values and remove this annotation"
                ))
            }
            (Annotation::StatementEnd, Section::Up) => Ok(true),
            _ => Ok(false),
        }
    }
}

impl<R: Read> Read for UpSections<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Never wait for a second line: the writer of a pipe may be waiting for the first result.
        while !self.has_ended
            && (self.output.is_empty()
                || self.output.len() < buffer.len() && self.has_buffered_line())
        {
            self.advance();
        }
        if self.output.is_empty()
            && let Some(error) = self.error.take()
        {
            return Err(error);
        }
        self.output.read(buffer)
    }
}

#[cfg(test)]
mod tests;
