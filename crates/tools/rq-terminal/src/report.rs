//! Prints a command's result in the requested format.

use std::fmt::Write as _;

use clap::ValueEnum;
use comfy_table::{Cell, ColumnConstraint, ContentArrangement, Table, Width, presets};
use console::{Term, measure_text_width};
use serde_json::{Map, Value};

use crate::{
    failure::{Exit, Failure},
    terminal::{print, printable},
};

/// The output formats. All but the first are machine-readable: keys may be added, but are never renamed or removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    #[default]
    Table,
    /// JSON
    Json,
    /// JSON, one line per list entry
    Ndjson,
    /// YAML
    Yaml,
    /// Only the names, one per line
    Name,
}

/// Adds `apiVersion` to an object, or to each object of a list. The version changes only if a key is renamed, removed
/// or changes its meaning.
pub fn versioned(data: Value) -> Value {
    match data {
        Value::Array(entries) => entries.into_iter().map(versioned).collect(),
        Value::Object(mut fields) => {
            fields.insert("apiVersion".to_owned(), "v1".into());
            Value::Object(fields)
        }
        other => other,
    }
}

/// A command's result.
#[derive(Clone, Debug)]
pub struct Report {
    /// The data for the machine-readable formats.
    pub data: Value,
    /// What `-o name` prints.
    pub names: Vec<String>,
    /// The human-readable text, in complete lines.
    pub text: String,
}

impl Report {
    /// Selects fields of each entry. Use dots for nested fields.
    ///
    /// # Errors
    /// No entry has such a field.
    pub fn only(&self, fields: &[String]) -> Result<Self, Failure> {
        let is_list = self.data.is_array();
        let entries = self.data.as_array().map_or(std::slice::from_ref(&self.data), Vec::as_slice);
        let mut chosen = vec![Map::new(); entries.len()];
        for name in fields {
            let found: Vec<_> = entries.iter().map(|entry| field(entry, name)).collect();
            let is_known = found.iter().any(|found| matches!(found, Ok(Some(_))));
            if !is_known && let Some(known) = found.iter().find_map(|found| found.as_ref().err()) {
                let message = format!("unknown field {name:?}; available: {known}");
                return Err(Failure::new(Exit::Usage, message));
            }
            for (entry, value) in chosen.iter_mut().zip(found) {
                let value = value.ok().flatten().cloned();
                entry.insert(name.clone(), value.unwrap_or_default());
            }
        }
        let shown = |value: &Value| match value {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let rows: Vec<Vec<_>> =
            chosen.iter().map(|entry| entry.values().map(shown).collect()).collect();
        let header: Vec<_> = fields.iter().map(|name| name.to_uppercase()).collect();
        let header: Vec<_> = header.iter().map(String::as_str).collect();
        Ok(Self {
            names: rows.iter().map(|row| row.join("\t")).collect(),
            text: if rows.is_empty() { String::new() } else { table(&header, rows) },
            data: if is_list {
                chosen.into_iter().map(Value::Object).collect()
            } else {
                chosen.into_iter().next().map(Value::Object).unwrap_or_default()
            },
        })
    }

    /// Writes the report to standard output.
    ///
    /// # Errors
    /// The write fails.
    pub fn print(&self, format: Format) -> Result<(), Failure> {
        print(printable(&self.render(format)).as_bytes())
    }

    fn render(&self, format: Format) -> String {
        match format {
            Format::Table => self.text.clone(),
            Format::Json => format!("{:#}\n", self.data),
            Format::Ndjson => match &self.data {
                Value::Array(entries) => entries.iter().map(|entry| format!("{entry}\n")).collect(),
                other => format!("{other}\n"),
            },
            Format::Yaml => {
                let mut text = String::new();
                yaml(&mut text, &self.data, 0);
                text
            }
            Format::Name => self.names.iter().map(|name| format!("{name}\n")).collect(),
        }
    }
}

/// Looks up a dotted path in an entry; `None` if the path leads through a null.
///
/// # Errors
/// The field does not exist; the error lists the fields that do.
fn field<'a>(entry: &'a Value, path: &str) -> Result<Option<&'a Value>, String> {
    let (mut value, mut known) = (entry, String::new());
    for name in path.split('.') {
        value = match value {
            Value::Null => return Ok(None),
            Value::Object(entries) => {
                known = entries.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
                entries.get(name).ok_or_else(|| known.clone())?
            }
            _ => return Err(known),
        };
    }
    Ok(Some(value))
}

/// Cells up to this width stay on one line.
const SHORT_CELL: usize = 20;

/// Lays out rows in columns, as wide as the terminal. Words stay whole, so that names and addresses can be copied.
pub fn table(header: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    table_without(&[], header, rows)
}

/// Like [`table`], but drops the `spare` columns one by one while the terminal is too narrow.
pub fn table_without(
    spare: &[&str],
    header: &[&str],
    rows: impl IntoIterator<Item = Vec<String>>,
) -> String {
    table_within(Term::stdout().size_checked().map(|(_, width)| width), spare, header, rows)
}

fn table_within(
    width: Option<u16>,
    spare: &[&str],
    header: &[&str],
    rows: impl IntoIterator<Item = Vec<String>>,
) -> String {
    // Keep each cell on one line.
    let one_line = |cell: &String| printable(cell).replace(['\n', '\t'], " ");
    let rows = rows.into_iter().map(|row| row.iter().map(one_line).collect::<Vec<_>>());
    let Some(width) = width else { return unwrapped_table(header, rows) };

    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    if !header.is_empty() {
        table.set_header(header.iter().copied());
    }
    table.add_rows(rows);

    let columns = 0..table.column_iter().count();
    let mut least: Vec<_> =
        columns.map(|column| Some(least_width(&table, column).min(width))).collect();
    for column in spare.iter().filter_map(|name| header.iter().position(|it| it == name)) {
        if least.iter().flatten().map(|least| u32::from(*least)).sum::<u32>() > width.into() {
            least[column] = None;
        }
    }
    let lower = |least| ColumnConstraint::LowerBoundary(Width::Fixed(least));
    table.set_constraints(least.into_iter().map(|it| it.map_or(ColumnConstraint::Hidden, lower)));
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    let lines = table.lines().map(|line| format!("{}\n", line.trim_end()));
    lines.collect()
}

/// Lays out a table that need not fit a terminal. The library would pad every line to the longest cell of the last column.
fn unwrapped_table(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut lines = Vec::new();
    if !header.is_empty() {
        lines.push(header.iter().map(|name| (*name).to_owned()).collect());
    }
    lines.extend(rows);

    // Even an empty column is one character wide.
    let mut widths = vec![1; lines.iter().map(Vec::len).max().unwrap_or(0)];
    for cells in &lines {
        for (width, cell) in widths.iter_mut().zip(cells) {
            *width = measure_text_width(cell).max(*width);
        }
    }

    let mut text = String::new();
    for cells in &lines {
        let mut line = String::new();
        let mut padding = 1;
        for (width, cell) in widths.iter().zip(cells) {
            line.extend(std::iter::repeat_n(' ', padding));
            line += cell;
            padding = width - measure_text_width(cell) + 2;
        }
        text += line.trim_end();
        text.push('\n');
    }
    text
}

/// The minimum width of a column, including its padding.
fn least_width(table: &Table, column: usize) -> u16 {
    let of_cell = |cell: String| {
        let word = cell.split(' ').map(measure_text_width).max().unwrap_or(0);
        word.max(measure_text_width(&cell).min(SHORT_CELL))
    };
    let cells = table.column_cells_with_header_iter(column).flatten().map(Cell::content);
    u16::try_from(cells.map(of_cell).max().unwrap_or(0) + 2).unwrap_or(u16::MAX)
}

/// Writes a value in YAML block style. Scalars are written as JSON, which is valid YAML.
fn yaml(text: &mut String, value: &Value, depth: usize) {
    let indent = "  ".repeat(depth);
    let entries: Vec<(String, &Value)> = match value {
        Value::Object(map) if !map.is_empty() => map
            .iter()
            .map(|(key, value)| (format!("{}:", Value::from(key.as_str())), value))
            .collect(),
        Value::Array(list) if !list.is_empty() => {
            list.iter().map(|value| ("-".to_owned(), value)).collect()
        }
        scalar => {
            writeln!(text, "{indent}{scalar}").expect("writing to a String cannot fail");
            return;
        }
    };
    for (lead, value) in entries {
        let is_block = match value {
            Value::Object(map) => !map.is_empty(),
            Value::Array(list) => !list.is_empty(),
            _ => false,
        };
        if is_block {
            writeln!(text, "{indent}{lead}").expect("writing to a String cannot fail");
            yaml(text, value, depth + 1);
        } else {
            writeln!(text, "{indent}{lead} {value}").expect("writing to a String cannot fail");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_report_renders_in_every_format() {
        let report = Report {
            data: json!([{"id": "a: b", "n": i64::MAX, "l": [1, []]}, {"id": null}]),
            names: vec!["a".to_owned(), "b".to_owned()],
            text: "t\n".to_owned(),
        };
        for (format, expected) in [
            (Format::Table, "t\n"),
            (
                Format::Ndjson,
                "{\"id\":\"a: b\",\"n\":9223372036854775807,\"l\":[1,[]]}\n{\"id\":null}\n",
            ),
            (
                Format::Yaml,
                "-\n  \"id\": \"a: b\"\n  \"n\": 9223372036854775807\n  \"l\":\n    - 1\n    - []\n-\n  \"id\": null\n",
            ),
            (Format::Name, "a\nb\n"),
        ] {
            assert_eq!(report.render(format), expected);
        }
        let json = report.render(Format::Json);
        assert_eq!(serde_json::from_str::<Value>(&json).expect("JSON"), report.data);
    }

    #[test]
    fn fields_are_chosen_by_their_names() {
        let report = Report {
            data: json!([{"id": "a", "up": true, "m": {"n": 5}}, {"id": "b", "m": null}]),
            names: vec!["a".to_owned(), "b".to_owned()],
            text: "t\n".to_owned(),
        };
        let only = |names: &[&str]| {
            report.only(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
        };
        let chosen = only(&["m.n", "id", "up"]).expect("fields that are there");
        let words: Vec<_> = chosen.text.split_whitespace().collect();
        assert_eq!(words, ["M.N", "ID", "UP", "5", "a", "true", "b"]);
        assert_eq!(chosen.names, ["5\ta\ttrue", "\tb\t"]);
        assert_eq!(chosen.data[1], json!({"m.n": null, "id": "b", "up": null}));
        for (name, known) in
            [("ip", "available: id, up, m"), ("m.x", "available: n"), ("id.x", "id")]
        {
            let failure = only(&[name]).expect_err("there is no such field");
            assert_eq!(failure.exit, Exit::Usage);
            assert!(failure.message.contains(known), "{}", failure.message);
        }
        let one = Report { data: report.data[0].clone(), ..report.clone() };
        let one = one.only(&["up".to_owned()]).expect("a field that is there");
        assert_eq!((one.data, one.names), (json!({"up": true}), vec!["true".to_owned()]));
    }

    #[test]
    fn a_narrow_table_loses_spare_columns_and_breaks_between_words() {
        let row = ["http://127.0.0.1:4001", "1 GB", "1h", "one two three four five six seven"];
        let header = ["ADDRESS", "FREE", "UP", "STATE"];
        let text =
            table_within(Some(51), &["UP", "FREE"], &header, [row.map(str::to_owned).to_vec()]);
        assert!([row[0], "1 GB", "five"].iter().all(|it| text.contains(it)), "{text}");
        assert!(!text.contains("UP") && text.lines().all(|line| line.len() <= 51), "{text}");
    }

    #[test]
    fn a_cell_stays_on_one_line() {
        let text = table(&["A", "B"], [vec!["x\n\u{1b}[1m".to_owned(), "y".to_owned()]]);
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(text.contains("x \\u001b[1m"), "{text}");
    }

    #[test]
    fn a_table_for_a_pipe_looks_as_on_a_wide_terminal_and_never_wraps() {
        let rows = [["a", "", "日本語", "x"], ["longer", "", "b\tc", ""]]
            .map(|row| row.map(str::to_owned).to_vec());
        for header in [&["ONE", "", "3", "LAST"][..], &[]] {
            assert_eq!(
                table_within(None, &[], header, rows.clone()),
                table_within(Some(200), &[], header, rows.clone())
            );
        }

        let long = "grant, ".repeat(20_000) + "end";
        let text = table_within(
            None,
            &[],
            &[],
            [vec!["a".to_owned(), long.clone()], vec!["b".to_owned(), "c".to_owned()]],
        );
        assert_eq!(text, format!(" a  {long}\n b  c\n"));
    }
}
