//! Tells the two dialects of tab-separated files apart.
//!
//! Databases write backslash escapes and `\N` for NULL. Spreadsheets write CSV with tabs: quotes enclose values, and an
//! empty value is NULL. The evidence may be anywhere, so the whole file is scanned.

use std::io::{BufRead, Read as _};

use crate::{FileFormat, Format, form::Escapes, reader::ROW_BYTES_MAX, separated::At};

/// A feature of a file that the dialects read differently.
#[derive(Clone, Copy)]
enum Sign {
    /// An empty value.
    Empty,
    /// The value `\N`.
    Null,
    /// `\\` or `\'`.
    Escape,
    /// `\t`, `\n` or `\r`.
    Control,
    /// A backslash after a drive letter, as in `C:\new`.
    Drive,
    /// A backslash that escapes nothing.
    Stray,
    /// A value that starts with a quote.
    Quote,
    /// Quotes around a quote, a separator or a line break.
    NeededQuote,
    /// A quote that is invalid in CSV.
    BrokenQuote,
}

/// A set of signs.
#[derive(Default)]
struct Signs(u16);

impl Signs {
    fn add(&mut self, sign: Sign) {
        self.0 |= 1 << sign as u16;
    }

    fn has(&self, sign: Sign) -> bool {
        self.0 & 1 << sign as u16 != 0
    }

    fn note_field(&mut self, field: &[u8]) {
        match field {
            [] => return self.add(Sign::Empty),
            b"\\N" => return self.add(Sign::Null),
            _ => {}
        }
        let mut bytes = field.iter().enumerate();
        while let Some((at, _)) = bytes.find(|(_, byte)| **byte == b'\\') {
            let is_drive = matches!(field[..at], [letter, b':'] | [.., b' ' | b'"', letter, b':'] if letter.is_ascii_alphabetic());
            self.add(match bytes.next() {
                Some((_, b'\\' | b'\'')) => Sign::Escape,
                Some((_, b't' | b'n' | b'r')) if is_drive => Sign::Drive,
                Some((_, b't' | b'n' | b'r')) => Sign::Control,
                _ => Sign::Stray,
            });
        }
    }

    /// Reads a line as CSV, and returns the state at its end.
    fn note_quotes(&mut self, mut at: At, line: &[u8], separator: u8) -> At {
        for byte in line {
            let next = at.pass(*byte, separator);
            match (at, next) {
                (At::Begin, At::Quoted) => self.add(Sign::Quote),
                (At::Quote, At::Quoted) => self.add(Sign::NeededQuote),
                (At::Quoted, _) if *byte == separator => self.add(Sign::NeededQuote),
                (At::Quote, At::Plain) => self.add(Sign::BrokenQuote),
                _ => {}
            }
            at = next;
        }
        if at == At::Quoted {
            self.add(Sign::NeededQuote);
            return at;
        }
        At::Begin
    }
}

/// Chooses the dialect, and notes the choice if it affects a value. If the evidence conflicts, the form stays undecided,
/// and the reader reports the first ambiguous value.
pub(crate) fn choose_dialect(form: &mut FileFormat, source: impl BufRead) {
    let signs = scan(form, source);
    let has = |sign| signs.has(sign);
    let is_quoted = has(Sign::Quote) && !has(Sign::BrokenQuote);
    let has_escapes = has(Sign::Escape) || has(Sign::Control) || has(Sign::Drive);
    let is_literal = has(Sign::Stray) || is_quoted && has(Sign::NeededQuote) || !has_escapes;
    if has(Sign::Null) && has(Sign::Stray)
        || has(Sign::Drive) && !has(Sign::Null) && !has(Sign::Escape) && !is_literal
    {
        return;
    }
    if has(Sign::Null) || !is_literal {
        form.escapes = Escapes::Yes;
        if has_escapes || has(Sign::Empty) || has(Sign::Quote) {
            form.notes.push(
                "read as databases write TSV: \\t, \\n and \\\\ are escapes, and an empty value is the empty string; use \
                 --format csv for a spreadsheet's file"
                    .to_owned(),
            );
        }
        return;
    }
    form.escapes = Escapes::No;
    if is_quoted {
        form.format = Format::Csv;
    }
    let effects = [
        (has(Sign::Empty) && form.null.is_none(), "an empty value is NULL"),
        (is_quoted, "quotes enclose values"),
        (has_escapes || has(Sign::Stray), "backslashes are kept"),
    ];
    let effects: Vec<_> =
        effects.iter().filter(|(is_so, _)| *is_so).map(|(_, text)| *text).collect();
    if !effects.is_empty() {
        form.notes.push(format!(
            "read as spreadsheets write TSV: {}; use --format tsv for a database's export",
            effects.join(", ")
        ));
    }
}

/// Collects the signs in a file. It stops at an unreadable or overlong line, which the reader reports later.
fn scan(form: &FileFormat, mut source: impl BufRead) -> Signs {
    let (mut signs, mut at, mut line) = (Signs::default(), At::Begin, Vec::new());
    let null = form.null.as_deref().map(str::as_bytes);
    while let Ok(1..) =
        source.by_ref().take(ROW_BYTES_MAX as u64).read_until(form.line_end, &mut line)
    {
        if line.len() == ROW_BYTES_MAX {
            break;
        }
        let text = line.strip_suffix(&[form.line_end]).unwrap_or(&line);
        let text = text.strip_suffix(b"\r").unwrap_or(text);
        at = signs.note_quotes(at, text, form.separator);
        let fields = text.split(|byte| *byte == form.separator);
        for field in fields.filter(|field| !text.is_empty() && Some(*field) != null) {
            signs.note_field(field);
        }
        line.clear();
    }
    if at == At::Quoted {
        signs.add(Sign::BrokenQuote);
    }
    signs
}
