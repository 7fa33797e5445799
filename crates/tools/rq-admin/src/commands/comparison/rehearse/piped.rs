//! Decides how to run a script from standard input.
//!
//! The shell and `load` can give one script different effects, as with `PRAGMA foreign_keys` after
//! `BEGIN`. So `load` decides the result of every script that it could run.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, BufWriter, Write},
    path::{Path, PathBuf},
};

use rq_recovery::backup::leftovers::ScratchDirectory;
use rq_rows::{
    migration::{ReadAhead, UpSections},
    script::Script,
};
use rq_sql::{
    classify::{Kind, kind},
    split::Splitter,
    token::{Token, tokens},
};

pub(super) const STANDARD_INPUT: &str = "standard input";

/// How deeply `.read` is followed.
const READ_DEPTH_MAX: usize = 8;

/// A copy of standard input.
pub(super) struct PipedScript {
    directory: ScratchDirectory,
    /// The dot commands, without each `.read` that was replaced with its file.
    pub(super) commands: Vec<String>,
    /// What the user must be told about the migration files in the script.
    pub(super) notices: Vec<String>,
    /// Whether a `.read` was replaced with its file.
    pub(super) reads_files: bool,
    /// Whether a statement may return rows, which only the shell prints.
    pub(super) has_queries: bool,
    /// Whether the script has statements, and does not end by rolling them back.
    has_effect: bool,
}

impl PipedScript {
    pub(super) fn read() -> io::Result<Self> {
        let directory = ScratchDirectory::create()?;
        let mut script = Self {
            directory,
            commands: Vec::new(),
            notices: Vec::new(),
            reads_files: false,
            has_queries: false,
            has_effect: false,
        };
        io::copy(&mut io::stdin(), &mut File::create(script.original())?)?;
        let mut sql = BufWriter::new(File::create(script.sql())?);
        script.expand(&script.original(), 0, &mut sql)?;
        sql.flush()?;
        Ok(script)
    }

    /// The file for the shell.
    pub(super) fn original(&self) -> PathBuf {
        self.directory.path().join("original")
    }

    /// The file for `load`.
    pub(super) fn sql(&self) -> PathBuf {
        self.directory.path().join("sql")
    }

    pub(super) fn can_be_loaded(&self) -> bool {
        self.commands.is_empty() && self.has_effect
    }

    fn expand(&mut self, path: &Path, depth: usize, sql: &mut impl Write) -> io::Result<()> {
        let mut splitter = Splitter::new();
        let name = if depth == 0 { STANDARD_INPUT.into() } else { path.to_string_lossy() };
        // As in the shell, a Down section ends with its file.
        let source = UpSections::open(Script::open(File::open(path)?)?, &name, ReadAhead::Full)
            .map_err(|refusal| io::Error::new(io::ErrorKind::InvalidData, refusal))?;
        self.notices.extend(source.notice());
        for bytes in BufReader::new(source).split(b'\n') {
            let mut bytes = bytes?;
            bytes.push(b'\n');
            let line = String::from_utf8_lossy(&bytes);
            let trimmed = rq_text::line_without_mark(&line).trim().trim_end_matches(';');
            let is_command = trimmed.starts_with(['.', '\\'])
                || ["exit", "quit", "help"].iter().any(|word| trimmed.eq_ignore_ascii_case(word));
            if is_command && splitter.is_idle() {
                let file = trimmed
                    .strip_prefix(".read ")
                    .map(|name| Path::new(name.trim().trim_matches(['"', '\''])));
                match file {
                    Some(file)
                        if file.is_file() && depth < READ_DEPTH_MAX && self.commands.is_empty() =>
                    {
                        self.reads_files = true;
                        self.expand(file, depth + 1, sql)?;
                        // The last statement of a file needs no semicolon.
                        sql.write_all(b";")?;
                    }
                    _ => self.commands.push(trimmed.to_owned()),
                }
                continue;
            }
            sql.write_all(&bytes)?;
            splitter.push(&line);
            while let Some(statement) = splitter.next_segment() {
                self.note_statement(statement.text);
            }
        }
        if let Some(statement) = splitter.finish() {
            self.note_statement(statement.text);
        }
        Ok(())
    }

    fn note_statement(&mut self, sql: &str) {
        let Some(first) = tokens(sql).find(Token::is_significant).filter(|first| first.text != ";")
        else {
            return;
        };
        self.has_effect = kind(sql) != Kind::Rollback;
        self.has_queries |=
            ["SELECT", "WITH", "VALUES", "EXPLAIN"].iter().any(|word| first.is_word(word))
                || (first.is_word("PRAGMA") && !sql.contains('='))
                || tokens(sql).any(|token| token.is_word("RETURNING"));
    }
}
