//! Rows of CSV and TSV: where they end, and their values.

use std::borrow::Cow;

use rq_sql::Value;

use crate::{
    exact,
    form::{Escapes, FileFormat},
    reader::USUAL_VALUES,
};

/// The parser's state within a CSV row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum At {
    /// At the beginning of a value, or in the spaces before it.
    Begin,
    /// In a value without quotes, where a quote is a character like others.
    Plain,
    /// Between quotes.
    Quoted,
    /// After a quote that ends the value, unless another one follows.
    Quote,
}

impl At {
    /// Advances the state by one byte.
    pub(crate) fn pass(self, byte: u8, separator: u8) -> Self {
        match (self, byte) {
            (Self::Begin | Self::Quote, b'"') => Self::Quoted,
            (Self::Quoted, b'"') => Self::Quote,
            (Self::Quoted, _) => Self::Quoted,
            (_, byte) if byte == separator => Self::Begin,
            (Self::Begin, b' ') => Self::Begin,
            _ => Self::Plain,
        }
    }
}

/// The column, from 1, and what is wrong with its value.
type FileError = (Option<usize>, String);

/// A field of a CSV row.
pub(crate) struct Field<'a> {
    /// Its content, without enclosing quotes.
    pub(crate) text: Cow<'a, str>,
    pub(crate) is_quoted: bool,
}

impl Field<'_> {
    /// Its value in [`exact`] CSV; `None` for a string without quotes, which that dialect never has.
    pub(crate) fn exact_value(&self) -> Option<Value> {
        match &*self.text {
            text if self.is_quoted => Some(Value::text(exact::unescaped(text))),
            "" => Some(Value::Null),
            text => exact::number(text).or_else(|| bytes(text)),
        }
    }
}

/// Returns the offsets of the separators in a row of CSV.
pub(crate) fn separators(row: &str, separator: u8) -> impl Iterator<Item = usize> {
    let mut at = At::Begin;
    row.bytes().enumerate().filter_map(move |(index, byte)| {
        at = at.pass(byte, separator);
        (byte == separator && at == At::Begin).then_some(index)
    })
}

/// Splits a row of CSV into at least one field. Spaces outside a field's quotes are ignored.
pub(crate) fn fields(row: &str, separator: u8) -> Result<Vec<Field<'_>>, FileError> {
    let separator = char::from(separator);
    let is_padding = |c: char| c == ' ' && c != separator;
    let mut fields = Vec::with_capacity(USUAL_VALUES);
    let mut rest = row;
    loop {
        let wrong = |reason: &str| (Some(fields.len() + 1), reason.to_owned());
        let (field, after) = if let Some(quoted) =
            rest.trim_start_matches(is_padding).strip_prefix('"')
        {
            let mut from = 0;
            // A doubled quote means one quote.
            let end = loop {
                let found = quoted[from..].find('"');
                let end = from + found.ok_or_else(|| wrong("a quote is not closed"))?;
                if !quoted[end + 1..].starts_with('"') {
                    break end;
                }
                from = end + 2;
            };
            let text = quoted[..end].replace("\"\"", "\"").into();
            (Field { text, is_quoted: true }, quoted[end + 1..].trim_start_matches(is_padding))
        } else {
            // Fields are short, so a plain loop is faster than a vectorized search.
            let length = rest.bytes().take_while(|byte| char::from(*byte) != separator).count();
            let (text, after) = rest.split_at(length);
            if text.trim_start().starts_with('"') {
                return Err(wrong("there is whitespace before a quote; is it part of the value?"));
            }
            (Field { text: text.into(), is_quoted: false }, after)
        };
        rest = match after.strip_prefix(separator) {
            Some(rest) => rest,
            None if after.is_empty() => {
                fields.push(field);
                return Ok(fields);
            }
            None => return Err(wrong("there is text after a closing quote")),
        };
        fields.push(field);
    }
}

/// Parses the values of a row of CSV.
pub(crate) fn csv(row: &str, form: &FileFormat, is_first: bool) -> Result<Vec<Value>, FileError> {
    let null = form.null.as_deref().unwrap_or_default();
    let value = |(index, field): (usize, Field<'_>)| match &field.text {
        text if form.is_exact && is_first => Value::text(exact::unescaped(text)),
        text if form.is_exact => field.exact_value().unwrap_or_else(|| Value::text(&**text)),
        _ if field.is_quoted => Value::text(field.text),
        text => plain(unpadded(text, index, form), null),
    };
    Ok(fields(row, form.separator)?.into_iter().enumerate().map(value).collect())
}

/// Removes the spaces after a separator, if the file has them.
fn unpadded<'a>(text: &'a str, index: usize, form: &FileFormat) -> &'a str {
    if form.skips_spaces && index > 0 { text.trim_start_matches(' ') } else { text }
}

/// Parses an unquoted value. Recognizes the shell's notation for bytes.
fn plain(text: &str, null: &str) -> Value {
    if text == null {
        return Value::Null;
    }
    bytes(text).unwrap_or_else(|| Value::text(text))
}

/// Parses a BLOB, or text that is not UTF-8.
fn bytes(text: &str) -> Option<Value> {
    blob(text).map(Value::Blob).or_else(|| exact::invalid_text(text).map(Value::Text))
}

fn blob(text: &str) -> Option<Vec<u8>> {
    rq_sql::literal::decode_hex(text.strip_prefix("x'")?.strip_suffix('\'')?)
}

/// Parses the values of a row of TSV.
pub(crate) fn tsv(row: &str, form: &FileFormat) -> Result<Vec<Value>, FileError> {
    let null = form.null.as_deref().unwrap_or("\\N");
    let values = row.split(char::from(form.separator)).enumerate().map(|(index, field)| {
        let field = unpadded(field, index, form);
        if form.escapes == Escapes::No {
            return Ok(plain(field, form.null.as_deref().unwrap_or_default()));
        }
        if field == null {
            return Ok(Value::Null);
        }
        let differs = field.is_empty() || field.starts_with('"') || field.contains('\\');
        if form.escapes == Escapes::Perhaps && differs {
            let reason = format!(
                "{field:?} has two meanings: --format tsv takes it as rqsh, PostgreSQL and MySQL write it (\\N is NULL, \\t a \
                 tab, an empty value the empty text), --format csv as spreadsheets do (an empty value is NULL, quotes enclose)"
            );
            return Err((Some(index + 1), reason));
        }
        // An escape, as in `x\'41'`, marks a text that would otherwise be a BLOB.
        Ok(bytes(field).unwrap_or_else(|| Value::text(unescape(field))))
    });
    values.collect()
}

fn unescape(field: &str) -> String {
    let mut text = String::with_capacity(field.len());
    let mut letters = field.chars();
    while let Some(letter) = letters.next() {
        text.push(match letter {
            '\\' => match letters.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                other => other.unwrap_or('\\'),
            },
            other => other,
        });
    }
    text
}
