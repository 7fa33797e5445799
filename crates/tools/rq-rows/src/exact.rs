//! Exact CSV: the dialect in which `rqsh --exact` and the console export rows without losing their types.
//!
//! It is ordinary CSV in which every string is quoted and nothing else is: numbers and BLOBs (`x'00ff'`) are bare, and
//! NULL is empty. A string that a spreadsheet would evaluate may be prefixed with an apostrophe. Other writers quote
//! either all column names or only those that need it, so the first line identifies the dialect: it starts with a
//! byte-order mark, quotes its first name and no other needlessly, and ends with a line feed.
//!
//! Text that is not UTF-8 is bare too; see [`invalid_text`].
//!
//! Exact JSON is ordinary JSON whose strings mean nothing but text. [`OBJECT_START`] identifies it.

use std::borrow::Cow;

use rq_sql::Value;

/// The characters that make a spreadsheet evaluate a value as a formula.
const FORMULA_STARTS: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// How each row of exact JSON begins. Other writers put one space there, a line break, or nothing.
pub const OBJECT_START: &str = "{   ";

/// Whether a JSON file is exact, judging by its first row.
pub(crate) fn is_json(text: &str) -> bool {
    let row = text.strip_prefix('[').unwrap_or(text);
    row.strip_prefix(OBJECT_START).is_some_and(|rest| rest.starts_with('"'))
}

/// Formats a string. `defuses` also escapes formulas; strings that look like escaped formulas are always escaped.
pub fn string(text: &str, defuses: bool) -> String {
    quoted(&escaped(text, defuses))
}

/// Formats the column names, without the byte-order mark and the line feed.
pub fn header<'a>(names: impl Iterator<Item = &'a str>, separator: &str, defuses: bool) -> String {
    let fields = names.enumerate().map(|(index, name)| {
        let name = escaped(name, defuses);
        if index == 0 || needs_quotes(&name, separator) { quoted(&name) } else { name.into_owned() }
    });
    fields.collect::<Vec<_>>().join(separator)
}

/// Parses a number in JSON's notation, which has no padding, grouping or plus sign. `9e999` is infinity, as in SQLite's
/// dumps.
pub fn number(text: &str) -> Option<Value> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let whole = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    let is_padded = whole > 1 && unsigned.starts_with('0');
    if whole == 0 || is_padded || !text.ends_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    if whole == unsigned.len() {
        return text.parse().ok().map(Value::Integer);
    }
    text.parse().ok().filter(|real: &f64| real.is_finite() || unsigned == "9e999").map(Value::Real)
}

/// Parses the notation for text that is not UTF-8, such as `CAST(x'4dfc' AS TEXT)`.
pub fn invalid_text(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix("CAST(x'")?.strip_suffix("' AS TEXT)")?;
    rq_sql::literal::decode_hex(digits).filter(|bytes| str::from_utf8(bytes).is_err())
}

/// Whether a string starts with an apostrophe that escapes a formula.
pub fn is_escaped(text: &str) -> bool {
    text.starts_with('\'') && text.trim_start_matches('\'').starts_with(FORMULA_STARTS)
}

/// Removes the apostrophe that escapes a formula.
pub(crate) fn unescaped(text: &str) -> &str {
    if is_escaped(text) { &text[1..] } else { text }
}

/// Whether a column name other than the first is quoted.
pub(crate) fn needs_quotes(name: &str, separator: &str) -> bool {
    name.is_empty() || name.contains([',', '"', '\t', '\r', '\n']) || name.contains(separator)
}

fn escaped(text: &str, defuses: bool) -> Cow<'_, str> {
    let is_needed = is_escaped(text) || defuses && text.starts_with(FORMULA_STARTS);
    if is_needed { format!("'{text}").into() } else { text.into() }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}
