//! Writes rejected rows to a file, unchanged and preceded by the reason, so that they can be fixed and loaded.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use rq_rows::{FileFormat, Format, exact, number::Mark};
use rq_terminal::failure::{Exit, Failure};
use rq_text::counted;
use serde_json::Value;

use crate::table::REASON;

/// The file for rejected rows. It is created when the first row is rejected.
pub(crate) struct Rejects {
    path: PathBuf,
    file: Option<File>,
    /// The length of the file up to the last complete row.
    length: u64,
}

impl Rejects {
    /// Checks up front that the file does not exist and can be created. Failing later would leave a partial import.
    pub(crate) fn new(path: &Path) -> Result<Self, Failure> {
        if path.symlink_metadata().is_ok() {
            let message =
                format!("{} already exists; choose a new file for rejected rows", path.display());
            return Err(Failure::new(Exit::Refused, message));
        }
        let tried = File::create_new(path).and_then(|_| fs::remove_file(path));
        tried.map_err(|error| {
            let failure = unwritable(path, &error);
            Failure { message: format!("{}. Nothing was changed", failure.message), ..failure }
        })?;
        Ok(Self { path: path.to_owned(), file: None, length: 0 })
    }

    /// The path of the file.
    pub(crate) fn path(&self) -> std::path::Display<'_> {
        self.path.display()
    }

    /// Appends a row atomically. `header` is the file's first line.
    pub(crate) fn add(
        &mut self,
        form: &FileFormat,
        header: &str,
        text: &str,
        reason: &str,
    ) -> Result<(), Failure> {
        self.write(form, header, text, reason).map_err(|error| unwritable(&self.path, &error))
    }

    fn write(
        &mut self,
        form: &FileFormat,
        header: &str,
        text: &str,
        reason: &str,
    ) -> io::Result<()> {
        let separator = char::from(form.separator);
        let mut row = Vec::new();
        let file = if let Some(file) = &mut self.file {
            file
        } else {
            // Some spreadsheets recognize UTF-8 only by its byte-order mark. The mark also overrules the source's --encoding.
            if form.has_mark || !form.is_utf_8() {
                row.write_all("\u{feff}".as_bytes())?;
            }
            if form.format != Format::Ndjson {
                writeln!(row, "{header}")?;
            }
            self.file.insert(File::create_new(&self.path)?)
        };
        let plain = reason.replace(['\n', '\r', '\t'], " ");
        match form.format {
            Format::Csv => writeln!(row, "\"{}\"{separator}{text}", plain.replace('"', "\"\"")),
            Format::Tsv if form.has_escapes() => {
                writeln!(row, "{}{separator}{text}", plain.replace('\\', "\\\\"))
            }
            // The reason must not look like evidence of another dialect.
            Format::Tsv => {
                writeln!(row, "{}{separator}{text}", plain.replace('\\', "/").replace('"', "'"))
            }
            Format::Ndjson => match text.trim_start().strip_prefix('{') {
                Some(rest) => {
                    let comma = if rest.trim_start().starts_with('}') { "" } else { "," };
                    let start = if form.is_exact { exact::OBJECT_START } else { "{" };
                    writeln!(row, "{start}\"{REASON}\":{}{comma}{rest}", Value::from(plain))
                }
                None => writeln!(row, "{text}"),
            },
        }?;
        if let Err(error) = file.write_all(&row) {
            // Remove the partial row, so that the file stays loadable.
            drop(file.set_len(self.length));
            return Err(error);
        }
        self.length += row.len() as u64;
        Ok(())
    }

    /// Builds the final error, which names the file. It mentions a decimal comma and escapes, because the rejected rows
    /// may be too few to detect them again.
    pub(crate) fn finish(&self, count: u64, mark: Mark, form: &FileFormat) -> Failure {
        let flag = match (mark, form.has_escapes()) {
            (Mark::Point, false) => "",
            (Mark::Point, true) => " with --format tsv",
            (Mark::Comma, false) => " with --decimal comma",
            (Mark::Comma, true) => " with --decimal comma --format tsv",
        };
        let message = format!(
            "{} rejected: see {}, where the first field is the reason; fix them and load that file{flag}",
            counted(count, "row"),
            self.path()
        );
        Failure::new(Exit::Sql, message)
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("{} cannot be written: {error}", path.display()))
}
