//! Leaves out the Down sections of a migration file of goose, dbmate or sql-migrate.
//!
//! Those tools mark the sections with comments, so SQLite alone would run the migration and then
//! its reversal.

use std::{
    collections::VecDeque,
    io::{self, BufRead, BufReader, Read},
};

use rq_sql::{split::Splitter, token::tokens};
use rq_terminal::failure::Failure;

use crate::{
    Context,
    backup::{catalog::unreadable, input::BackupInput},
};

/// How many bytes of comments may precede the first Up comment. A longer line is read in parts.
const HEAD_BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq)]
enum Section {
    Up,
    Down,
}

/// Reads a script, with empty lines in place of its Down sections, so that errors name the right
/// line.
struct UpSections<R> {
    source: R,
    splitter: Splitter,
    /// `None` before the first Up comment.
    section: Option<Section>,
    has_statements: bool,
    output: VecDeque<u8>,
}

/// Restricts a script to its Up sections and says so, if an Up comment precedes its first
/// statement.
pub(crate) fn without_down_sections(
    context: &Context,
    script: BackupInput,
) -> Result<BackupInput, Failure> {
    let name = &script.name;
    let (reader, has_sections) = open(script.reader).map_err(|error| unreadable(name, &error))?;
    if !has_sections {
        return Ok(BackupInput { reader, ..script });
    }
    context.say_despite_quiet(&format!(
        "{name} is the file of a migration tool, so only its Up section is run, and the tool's journal is not updated"
    ));
    Ok(BackupInput { reader, length: None, ..script })
}

/// Returns the statements to run, and whether the script has sections.
fn open(source: impl Read + Send + 'static) -> io::Result<(Box<dyn Read + Send>, bool)> {
    let mut reader = UpSections {
        source: BufReader::new(source),
        splitter: Splitter::new(),
        section: None,
        has_statements: false,
        output: VecDeque::new(),
    };
    while !reader.has_statements
        && (reader.output.len() as u64) < HEAD_BYTES_MAX
        && reader.next_line()?
    {
        if reader.section.is_some() {
            return Ok((Box::new(reader), true));
        }
    }
    Ok((Box::new(reader.output.chain(reader.source)), false))
}

impl<R: BufRead> UpSections<R> {
    /// Processes one line, and returns whether there was one.
    fn next_line(&mut self) -> io::Result<bool> {
        let mut bytes = Vec::new();
        self.source.by_ref().take(HEAD_BYTES_MAX).read_until(b'\n', &mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let line = text.trim_start_matches('\u{feff}');
        match marked_section(line).filter(|_| self.is_between_tokens()) {
            Some(Section::Up) if self.section.is_some() || self.splitter.is_idle() => {
                self.section = Some(Section::Up);
            }
            Some(Section::Down) if self.section == Some(Section::Up) => {
                // The last statement of a section needs no semicolon.
                self.output.push_back(b';');
                self.section = Some(Section::Down);
            }
            _ => {}
        }
        self.splitter.push(line);
        while let Some(statement) = self.splitter.next_segment() {
            self.has_statements |= !statement.is_empty;
        }
        if self.section == Some(Section::Down) {
            self.output.extend(bytes.last().filter(|byte| **byte == b'\n'));
        } else {
            self.output.extend(&bytes);
        }
        Ok(!bytes.is_empty())
    }

    /// Whether the next line begins outside of any string, quoted name or comment.
    fn is_between_tokens(&self) -> bool {
        let probe = format!("{};", self.splitter.pending());
        tokens(&probe).last().is_some_and(|token| token.text == ";")
    }
}

impl<R: BufRead> Read for UpSections<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.output.len() < buffer.len() && self.next_line()? {}
        self.output.read(buffer)
    }
}

/// The section that a line begins, as in `-- +goose Up` or `-- migrate:down transaction:false`.
fn marked_section(line: &str) -> Option<Section> {
    let comment = line.trim_start().strip_prefix("--")?.trim_start().to_ascii_lowercase();
    let rest =
        ["+goose", "+migrate", "migrate:"].iter().find_map(|tool| comment.strip_prefix(tool))?;
    match rest.split_whitespace().next()? {
        "up" => Some(Section::Up),
        "down" => Some(Section::Down),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statements_of(script: &'static str) -> (String, bool) {
        let (reader, has_sections) = open(script.as_bytes()).unwrap();
        (io::read_to_string(reader).unwrap(), has_sections)
    }

    #[test]
    fn down_sections_become_empty_lines() {
        for (script, expected) in [
            (
                "/* a\nb */\n-- +goose Up\nA;\n-- +goose Down\nB;",
                "/* a\nb */\n-- +goose Up\nA;\n;\n",
            ),
            (
                "\u{feff}--+goose up\r\nA\r\n --  +goose DOWN\r\nB",
                "\u{feff}--+goose up\r\nA\r\n;\n",
            ),
            (
                "-- migrate:up\nA\n-- migrate:down transaction:false\nB\n-- migrate:up\nC",
                "-- migrate:up\nA\n;\n\n-- migrate:up\nC",
            ),
            ("-- +migrate Up\n'\n-- +migrate Down\n';", "-- +migrate Up\n'\n-- +migrate Down\n';"),
        ] {
            assert_eq!(statements_of(script), (expected.to_owned(), true));
        }
    }

    #[test]
    fn other_scripts_are_unchanged() {
        for script in [
            "A;\n-- +goose Up\nB;\n-- +goose Down\nC;",
            "A\n-- +goose Up\nB;\n-- +goose Down\nC;",
            "/*\n-- +goose Up\n*/ B;\n-- +goose Down\nC;",
            "-- +goose Down\nC;",
            "-- migrate:upgrade\nA;\n-- migrate:down\nB;",
        ] {
            assert_eq!(statements_of(script), (script.to_owned(), false));
        }
    }
}
