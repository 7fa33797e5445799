//! The streaming output modes, in which each row is written as it arrives.

use std::{
    borrow::Cow,
    collections::HashSet,
    io::{self, Write},
};

use rq_api::results::Cell;
use rq_rows::exact;
use rq_sql::quote_identifier;

use super::{
    Layout,
    mode::{Mode, Style},
    value::{Column, display, literal, nested, plain, push_json, push_json_blob, push_plain},
};

/// Writes rows in a non-tabular mode.
pub(crate) struct Text {
    style: Style,
    columns: Vec<Column>,
    /// The formatted column name that precedes each value.
    keys: Vec<String>,
    rows: u64,
    /// The row buffer, reused to avoid allocations.
    line: Vec<u8>,
}

impl Text {
    /// Creates the formatter for a result.
    pub(crate) fn new(style: Style, columns: Vec<Column>) -> Self {
        let keys = match style.mode {
            Mode::Json | Mode::Ndjson => keys(&columns),
            _ => Vec::new(),
        };
        Self { style, columns, keys, rows: 0, line: Vec::new() }
    }

    fn null<'a>(&'a self, usual: &'a str) -> &'a str {
        self.style.null.as_deref().unwrap_or(usual)
    }

    fn object(&self, line: &mut Vec<u8>, row: &[Cell]) {
        let mut before = if self.style.is_exact { exact::OBJECT_START } else { "{" };
        for (key, cell) in self.keys.iter().zip(row) {
            line.extend_from_slice(before.as_bytes());
            line.extend_from_slice(key.as_bytes());
            line.push(b':');
            self.json(line, cell);
            before = ",";
        }
        line.push(b'}');
    }

    fn json(&self, line: &mut Vec<u8>, cell: &Cell) {
        match cell {
            Cell::Blob(blob) if self.style.is_exact => push_json_blob(line, blob),
            // Nesting would not keep the string's whitespace.
            Cell::Text(text) if self.style.nests_json && !self.style.is_exact => match nested(text)
            {
                Some(json) => line.extend_from_slice(json.as_bytes()),
                None => push_json(line, cell),
            },
            _ => push_json(line, cell),
        }
    }

    /// The delimiter, if the mode is `csv` or `tsv` and the output is exact.
    fn exact_separator(&self) -> Option<&str> {
        match self.style.mode {
            Mode::Csv | Mode::Tsv if self.style.is_exact => Some(self.style.separator()),
            _ => None,
        }
    }

    /// Appends a field of exact CSV.
    fn exact(&self, line: &mut Vec<u8>, cell: &Cell) {
        match cell {
            Cell::Text(text) => {
                line.extend(exact::string(text, self.style.escapes_formulas).bytes());
            }
            Cell::Bool(value) => push_plain(line, &Cell::Integer(i64::from(*value))),
            other => push_plain(line, other),
        }
    }

    /// Appends a CSV field. An empty field means NULL, so an empty string is quoted.
    fn csv(&self, line: &mut Vec<u8>, cell: &Cell) {
        let (null, chosen) = (self.null(""), self.style.separator.as_deref());
        let text = match cell {
            Cell::Null => return line.extend_from_slice(null.as_bytes()),
            Cell::Text(text) => self.defused(text),
            other if chosen.is_none() => return push_plain(line, other),
            other => plain(other),
        };
        let has_sign = text.bytes().any(|byte| matches!(byte, b',' | b'"' | b'\n' | b'\r'));
        let is_quoted = has_sign
            || chosen.is_some_and(|separator| text.contains(separator))
            || text == null
            || matches!(cell, Cell::Text(_)) && looks_like_bytes(&text)
            || text.starts_with(char::is_whitespace)
            || text.ends_with(char::is_whitespace);
        if is_quoted {
            line.push(b'"');
            line.extend_from_slice(text.replace('"', "\"\"").as_bytes());
            line.push(b'"');
        } else {
            line.extend_from_slice(text.as_bytes());
        }
    }

    /// Appends a TSV field, with tabs and line breaks escaped.
    fn tsv(&self, line: &mut Vec<u8>, cell: &Cell) {
        match cell {
            Cell::Null => line.extend_from_slice(self.null("\\N").as_bytes()),
            // TSV has no quotes; an escaped apostrophe marks the value as text.
            Cell::Text(text) if looks_like_bytes(text) => {
                line.extend_from_slice(escape_tsv(text).replacen('\'', "\\'", 1).as_bytes());
            }
            Cell::Text(text) => line.extend_from_slice(escape_tsv(&self.defused(text)).as_bytes()),
            other => push_plain(line, other),
        }
    }

    /// With `.defuse on`, prefixes an apostrophe to a value that a spreadsheet would evaluate as a formula.
    fn defused<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.style.escapes_formulas && text.starts_with(['=', '+', '-', '@', '\t', '\r']) {
            return format!("'{text}").into();
        }
        text.into()
    }

    fn line(&self, row: &[Cell]) -> String {
        let width = self.columns.iter().map(|column| super::width(&column.name)).max();
        let width = width.unwrap_or_default();
        let mut text = String::new();
        for (column, cell) in self.columns.iter().zip(row) {
            let pad = " ".repeat(width - super::width(&column.name));
            let value = display(cell, self.null("NULL"));
            // Align a value's continuation lines with its first.
            let value = value.replace('\n', &format!("\n{}", " ".repeat(width + 3)));
            text.push_str(&format!("{pad}{} = {value}\n", column.name));
        }
        text
    }

    fn html(&self, row: &[Cell]) -> String {
        let cell = |cell: &Cell| match cell {
            Cell::Null => format!("<td><em>{}</em></td>", escape_html(self.null("NULL"))),
            other => format!("<td>{}</td>", escape_html(&plain(other))),
        };
        format!("<tr>{}</tr>\n", row.iter().map(cell).collect::<String>())
    }

    fn literals(row: &[Cell], between: &str) -> String {
        row.iter().map(literal).collect::<Vec<_>>().join(between)
    }

    fn list(&self, line: &mut Vec<u8>, cell: &Cell) {
        line.extend_from_slice(display(cell, self.null("NULL")).as_bytes());
    }

    /// Appends a line of fields separated by `between`.
    fn join(
        &self,
        line: &mut Vec<u8>,
        row: &[Cell],
        between: &str,
        push: impl Fn(&Self, &mut Vec<u8>, &Cell),
    ) {
        for (index, cell) in row.iter().enumerate() {
            if index > 0 {
                line.extend_from_slice(between.as_bytes());
            }
            push(self, line, cell);
        }
        line.push(b'\n');
    }

    /// Appends a formatted row.
    fn push(&self, line: &mut Vec<u8>, row: &[Cell]) {
        if let Some(separator) = self.exact_separator() {
            return self.join(line, row, separator, Self::exact);
        }
        let is_first = self.rows == 0;
        let text = match self.style.mode {
            Mode::Json => {
                line.extend_from_slice(if is_first { b"" } else { b",\n" });
                return self.object(line, row);
            }
            Mode::Ndjson => {
                self.object(line, row);
                return line.push(b'\n');
            }
            Mode::Csv => return self.join(line, row, self.style.separator(), Self::csv),
            Mode::Tsv => return self.join(line, row, self.style.separator(), Self::tsv),
            Mode::List => return self.join(line, row, self.style.separator(), Self::list),
            Mode::Line if is_first => self.line(row),
            Mode::Line => format!("\n{}", self.line(row)),
            Mode::Insert => {
                let names: Vec<_> =
                    self.columns.iter().map(|column| quote_identifier(&column.name)).collect();
                let (table, names) = (quote_identifier(&self.style.table), names.join(","));
                format!("INSERT INTO {table}({names}) VALUES({});\n", Self::literals(row, ","))
            }
            Mode::Quote => Self::literals(row, self.style.separator()) + "\n",
            Mode::Html => self.html(row),
            Mode::Off | Mode::Box | Mode::Table | Mode::Column | Mode::Markdown => return,
        };
        line.extend_from_slice(text.as_bytes());
    }
}

impl Layout for Text {
    fn begin(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if let Some(separator) = self.exact_separator().filter(|_| self.style.has_header) {
            let names = self.columns.iter().map(|column| column.name.as_str());
            let header = exact::header(names, separator, self.style.escapes_formulas);
            return writeln!(out, "\u{feff}{header}");
        }
        match self.style.mode {
            Mode::Json => out.write_all(b"["),
            Mode::Csv | Mode::Tsv | Mode::List if self.style.has_header => {
                let names = self.columns.iter().map(|column| Cell::Text(column.name.clone()));
                let names: Vec<_> = names.collect();
                // Column names cannot be mistaken for NULL, and need no quotes in list mode.
                let null = (self.style.mode == Mode::List).then(String::new);
                let header = Self::new(Style { null, ..self.style.clone() }, self.columns.clone());
                let mut line = Vec::new();
                header.push(&mut line, &names);
                out.write_all(&line)
            }
            Mode::Html if self.style.has_header => {
                let names = self.columns.iter().map(|column| escape_html(&column.name));
                let names: String = names.map(|name| format!("<th>{name}</th>")).collect();
                writeln!(out, "<tr>{names}</tr>")
            }
            _ => Ok(()),
        }
    }

    fn row(&mut self, out: &mut dyn Write, row: Vec<Cell>) -> io::Result<()> {
        let mut line = std::mem::take(&mut self.line);
        line.clear();
        self.push(&mut line, &row);
        self.rows += 1;
        let written = out.write_all(&line);
        self.line = line;
        written
    }

    fn end(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.style.mode == Mode::Json { out.write_all(b"]\n") } else { Ok(()) }
    }
}

/// Returns the column names as JSON. Duplicates get a number, so that no value is lost.
fn keys(columns: &[Column]) -> Vec<String> {
    let mut taken: HashSet<String> = columns.iter().map(|column| column.name.clone()).collect();
    let mut seen = HashSet::new();
    let mut keys = Vec::new();
    for column in columns {
        let mut name = column.name.clone();
        if !seen.insert(name.clone()) {
            let numbered = (1..).map(|number| format!("{}:{number}", column.name));
            name = numbered.into_iter().find(|name| !taken.contains(name)).unwrap_or(name);
            taken.insert(name.clone());
        }
        keys.push(serde_json::Value::from(name).to_string());
    }
    keys
}

/// Whether a text could be mistaken for a BLOB, which these formats write as `x'00ff'`, or for text that is not UTF-8.
fn looks_like_bytes(text: &str) -> bool {
    let digits = text.strip_prefix("x'").and_then(|rest| rest.strip_suffix('\''));
    digits.is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
        || exact::invalid_text(text).is_some()
}

fn escape_tsv(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\t', "\\t").replace('\n', "\\n").replace('\r', "\\r")
}

fn escape_html(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}
