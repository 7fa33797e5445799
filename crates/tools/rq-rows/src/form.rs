//! Determines a file's format from the user's options, its name and its first bytes.

use std::{io::Read, path::Path};

use encoding_rs::UTF_8;

use crate::{
    Encoding, FileError, envelope, exact,
    separated::{self, At, Field},
    tabs,
    text::{Decoded, has_nul_in_first_line},
};

/// The candidate value separators.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// How many rows are sampled to detect the separator.
const COMPARED_MAX: usize = 100;

/// A file format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Values with a comma or another character between them; quotes enclose values with such a character.
    Csv,
    /// Tab-separated values with backslash escapes; `\N` is NULL.
    Tsv,
    /// JSON objects: one a line, or all in a list.
    Ndjson,
}

/// The format options that the user gave. The rest is detected.
#[derive(Clone, Debug, Default)]
pub struct FormatOptions {
    /// The format.
    pub format: Option<Format>,
    /// The value separator.
    pub separator: Option<u8>,
    /// A separator that is used without detection, if it splits most rows.
    pub likely_separator: Option<u8>,
    /// Its encoding.
    pub encoding: Option<Encoding>,
    /// The text that means NULL.
    pub null: Option<String>,
    /// The key under which a JSON object holds the rows; empty if the object is itself a row.
    pub json_key: Option<String>,
    /// Whether an [`exact`] export is read like any other.
    pub ignores_exact: bool,
    /// Whether the rows may differ in length.
    pub is_ragged: bool,
    /// The columns of the target table, if it exists.
    pub columns: Vec<String>,
}

/// Whether backslashes are escape characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Escapes {
    Yes,
    /// No, and an empty value is NULL.
    No,
    /// Unknown: tab-separated files exist with and without escapes.
    Perhaps,
}

/// The detected format of a file.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent property of a file")]
pub struct FileFormat {
    /// The format.
    pub format: Format,
    /// The value separator.
    pub separator: u8,
    /// Whether it begins with a byte-order mark.
    pub has_mark: bool,
    /// Whether its rows are the elements of a JSON list, so that a line may hold many.
    pub is_list: bool,
    /// Whether it is an [`exact`] export.
    pub is_exact: bool,
    /// The decisions that affect its values, each with the option that overrides it.
    pub notes: Vec<String>,
    /// Where the list starts, if an object wraps it.
    pub(crate) list_offset: Option<u64>,
    /// Whether its extension promises one JSON object per line.
    pub(crate) is_named_lines: bool,
    /// Whether the spaces after a separator are ignored.
    pub(crate) skips_spaces: bool,
    pub(crate) encoding: Encoding,
    pub(crate) null: Option<String>,
    pub(crate) escapes: Escapes,
    /// The line terminator.
    pub(crate) line_end: u8,
    /// Whether the first line declares the separator, as Excel writes it.
    pub(crate) names_separator: bool,
}

impl FileFormat {
    /// Whether the file is in UTF-8.
    pub fn is_utf_8(&self) -> bool {
        self.encoding == UTF_8
    }

    /// Whether the file has backslash escapes.
    pub fn has_escapes(&self) -> bool {
        self.format == Format::Tsv && self.escapes != Escapes::No
    }

    /// Whether the file tells strings from numbers.
    pub fn is_typed(&self) -> bool {
        self.is_exact || self.format == Format::Ndjson
    }

    /// Detects a file's format from its name and its first bytes.
    ///
    /// # Errors
    /// The format is ambiguous or unrecognized.
    pub fn find(path: &Path, head: &[u8], told: &FormatOptions) -> Result<Self, FileError> {
        let wrong = |reason: &str| FileError::line(1, reason);
        if head.starts_with(b"PK\x03\x04") || head.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err(wrong("this is a spreadsheet or an archive; save the sheet as CSV"));
        }

        // A byte-order mark overrules the option.
        let has_mark = encoding_rs::Encoding::for_bom(head).is_some();
        let (text, encoding, _) = told.encoding.unwrap_or(UTF_8).decode(head);
        if has_nul_in_first_line(&text) {
            return Err(wrong(&format!(
                "this is not a text file in {}: the first line has a NUL character. Choose the encoding with \
                 --encoding, such as utf-16le, or save the file as UTF-8",
                encoding.name()
            )));
        }

        let ending =
            path.extension().and_then(|ending| ending.to_str()).map(str::to_ascii_lowercase);
        let named = match ending.as_deref() {
            Some("csv") => Some(Format::Csv),
            Some("tsv" | "tab") => Some(Format::Tsv),
            Some("ndjson" | "jsonl" | "json") => Some(Format::Ndjson),
            _ if text.trim_start().trim_start_matches('[').trim_start().starts_with('{') => {
                Some(Format::Ndjson)
            }
            _ => None,
        };
        let mut form = Self {
            format: told.format.or(named).unwrap_or(Format::Csv),
            separator: b'\t',
            has_mark,
            is_list: false,
            is_exact: false,
            notes: Vec::new(),
            list_offset: None,
            is_named_lines: matches!(ending.as_deref(), Some("ndjson" | "jsonl")),
            skips_spaces: false,
            encoding,
            null: told.null.clone(),
            escapes: if told.format.is_some() { Escapes::Yes } else { Escapes::Perhaps },
            line_end: line_end(&text),
            names_separator: false,
        };
        if form.format == Format::Ndjson {
            form.is_list = text.trim_start().starts_with('[');
            form.is_exact = exact::is_json(&text) && !told.ignores_exact && told.null.is_none();
        } else if !form.find_exact(&text, told) {
            form.find_separator(&text, told, named).map_err(|reason| wrong(&reason))?;
        }
        Ok(form)
    }

    /// Settles what the beginning of a file cannot: the dialect of TSV, and whether a JSON object wraps the rows.
    ///
    /// # Errors
    /// The rows of a JSON object are missing or ambiguous.
    pub fn examine(
        &mut self,
        source: impl Read + Send + 'static,
        told: &FormatOptions,
    ) -> Result<(), FileError> {
        let source = Decoded::new(source, self.encoding);
        match self.format {
            Format::Tsv if self.escapes == Escapes::Perhaps => tabs::choose_dialect(self, source),
            Format::Ndjson => envelope::find_rows(self, source, told)?,
            _ if told.json_key.is_some() => {
                return Err(FileError::line(
                    1,
                    "--json-key needs a JSON file; use --format json if this is one",
                ));
            }
            Format::Csv | Format::Tsv => {}
        }
        Ok(())
    }

    /// Recognizes [`exact`] CSV by its header, and confirms it with the first rows.
    fn find_exact(&mut self, text: &str, told: &FormatOptions) -> bool {
        let is_possible = self.has_mark && self.is_utf_8() && text.starts_with('"');
        if !is_possible || told.ignores_exact || told.null.is_some() {
            return false;
        }
        let is_exact = |separator: &u8| {
            let mut rows = rows(text, *separator, b'\n').into_iter();
            let Some(header) = rows.next().filter(|header| !header.ends_with('\r')) else {
                return false;
            };
            let between = char::from(*separator).to_string();
            let is_name =
                |name: &Field<'_>| name.is_quoted == exact::needs_quotes(&name.text, &between);
            let names = separated::fields(header, *separator);
            let rows = rows.filter_map(|row| separated::fields(row, *separator).ok());
            names.is_ok_and(|names| names[1..].iter().all(is_name))
                && rows.flatten().all(|field| field.exact_value().is_some())
        };
        let candidates = told.separator.as_ref().map_or(&SEPARATORS[..], std::slice::from_ref);
        let Some(separator) = candidates.iter().copied().find(is_exact) else { return false };
        (self.format, self.separator, self.is_exact) = (Format::Csv, separator, true);
        self.notes.push(
            "read as an exact export: quoted values are strings, and an apostrophe before a formula is removed; use \
             --no-exact to read it as plain CSV"
                .to_owned(),
        );
        true
    }

    /// Chooses the separator, and with it between CSV and TSV. `named` is the format that the extension implies.
    fn find_separator(
        &mut self,
        text: &str,
        told: &FormatOptions,
        named: Option<Format>,
    ) -> Result<(), String> {
        let first = text.split(['\r', '\n']).next().unwrap_or_default().trim_matches('"');
        let declared = match first.strip_prefix("sep=").map(str::as_bytes) {
            Some([separator]) => Some(*separator),
            _ => None,
        };
        self.names_separator = declared.is_some();
        if self.format == Format::Tsv {
            let is_open = told.format.is_none() && told.separator.is_none();
            let other = declared.or_else(|| other_than_tab(text, self.line_end));
            self.separator = told.separator.unwrap_or(b'\t');
            if let Some(other) = other.filter(|other| is_open && *other != b'\t') {
                (self.format, self.separator) = (Format::Csv, other);
                self.notes.push(format!(
                    "the delimiter is {:?}, because the header has no tab; use --delimiter tab for a single column",
                    char::from(other)
                ));
            }
            return Ok(());
        }
        if told.format.is_none() && named.is_none() && text.trim_start().starts_with('[') {
            return Err("this may be a JSON array: choose --format json or --format csv".to_owned());
        }
        let splits_most = |separator: &u8| {
            let widths = widths(text, *separator, self.line_end);
            widths.iter().filter(|width| **width > 1).count() * 2 > widths.len()
        };
        self.separator = told
            .separator
            .or(declared)
            .or(told.likely_separator.filter(splits_most))
            .map_or_else(|| separator(text, self.line_end, told.is_ragged), Ok)?;
        if self.separator == b'\t' && told.format.is_none() && named.is_none() {
            self.format = Format::Tsv;
        }
        Ok(())
    }
}

/// Detects the line terminator. A file with carriage returns may still have line feeds in quoted values.
fn line_end(text: &str) -> u8 {
    let unquoted = || text.split('"').step_by(2);
    let has_returns = if text.contains('\n') {
        let first = text.find(['\r', '\n']).map_or("", |end| &text[end..]);
        !first.trim_start_matches('\r').starts_with('\n')
            && unquoted().any(|part| part.contains('\r'))
            && !unquoted().any(|part| part.contains('\n'))
    } else {
        text.contains('\r')
    };
    if has_returns { b'\r' } else { b'\n' }
}

/// Returns the separator of a `.tsv` file whose header has no tab, if it splits all sampled rows alike.
fn other_than_tab(text: &str, line_end: u8) -> Option<u8> {
    let found = separator(text, line_end, false).ok()?;
    let found_widths = widths(text, found, line_end);
    let is_regular = found_widths.iter().all(|width| *width > 1 && *width == found_widths[0]);
    (is_regular && widths(text, b'\t', line_end)[0] == 1).then_some(found)
}

/// Detects the separator: the one that splits the most rows into the same number of values, at least two.
/// In a ragged file, it is the one that splits the most rows at all.
fn separator(text: &str, line_end: u8, is_ragged: bool) -> Result<u8, String> {
    let scores = SEPARATORS.map(|separator| {
        let mut widths = widths(text, separator, line_end);
        if is_ragged {
            return (separator, widths.iter().filter(|width| **width > 1).count());
        }
        widths.sort_unstable();
        let usual = widths[widths.len() / 2];
        let like_it = widths.iter().filter(|width| **width == usual).count();
        (separator, if usual > 1 { like_it } else { 0 })
    });
    let best = scores.iter().map(|(_, score)| *score).max().unwrap_or_default();
    let mut found =
        scores.iter().filter(|(_, score)| *score == best).map(|(separator, _)| *separator);
    match (found.next(), found.next()) {
        (Some(first), Some(second)) if best > 0 => {
            let (first, second) = (char::from(first), char::from(second));
            Err(format!(
                "the delimiter may be {first:?} or {second:?}: choose one with --separator"
            ))
        }
        (Some(first), _) => Ok(first),
        (None, _) => Ok(b','),
    }
}

/// Returns the number of values in each of the first rows, when split at this separator. There is at least one.
fn widths(text: &str, separator: u8, line_end: u8) -> Vec<usize> {
    let mut rows = rows(text, separator, line_end);
    // The last row may be cut off, unless it is the only one.
    if rows.is_empty() {
        rows.push(text);
    }
    rows.iter().map(|row| separated::separators(row, separator).count() + 1).collect()
}

/// Returns the first complete rows that are not empty, without their terminators.
fn rows(text: &str, separator: u8, line_end: u8) -> Vec<&str> {
    let (mut rows, mut begin, mut at) = (Vec::new(), 0, At::Begin);
    for (index, byte) in text.bytes().enumerate() {
        if byte != line_end || at == At::Quoted {
            at = at.pass(byte, separator);
            continue;
        }
        let row = &text[begin..index];
        if row.bytes().any(|byte| byte == separator || !byte.is_ascii_whitespace()) {
            rows.push(row);
        }
        (begin, at) = (index + 1, At::Begin);
        if rows.len() == COMPARED_MAX {
            break;
        }
    }
    rows
}
