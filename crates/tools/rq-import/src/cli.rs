//! Arguments of `load`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};
use rq_command::Location;
use rq_rows::{Encoding, Format, date::DateFormat, encoding, number::Mark};
use rq_terminal::settings::ForeignKeysFlag;

/// The arguments of `rqctl load`.
#[derive(Args, Clone, Debug)]
pub struct Load {
    /// SQLite file, SQL script, or CSV, TSV or JSON rows (with --table): a path, a URL, or - for standard input,
    /// optionally compressed with gzip or zstd
    #[arg(value_hint = ValueHint::FilePath)]
    pub file: Location,
    /// Insert the file's rows into this table
    ///
    /// The whole file is validated before the first row is sent, so an invalid or ambiguous file changes nothing.
    /// --dry-run previews the first rows as they would be stored, and the CREATE TABLE statement for a missing table.
    #[arg(long, value_name = "NAME", help_heading = "Importing rows")]
    pub table: Option<String>,
    /// The import options.
    #[command(flatten)]
    pub rows: Rows,
}

/// The options for importing rows.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Importing rows")]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag")]
pub struct Rows {
    /// Whether to enforce foreign keys, also for a script.
    #[command(flatten)]
    pub fk: ForeignKeysFlag,
    /// The file's name in messages, if not its path.
    #[arg(skip)]
    pub source_name: Option<String>,
    /// The number of lines that `.import --skip` skips. What follows is data if the table exists, as in sqlite3.
    #[arg(skip)]
    pub leading_lines: Option<usize>,
    /// The shell's `.separator`.
    #[arg(skip)]
    pub likely_separator: Option<u8>,
    /// File format [default: detected from the name and content]
    #[arg(long, value_enum, requires = "table")]
    pub format: Option<RowFormat>,
    /// Field delimiter: one character, or tab [default: auto-detect]
    #[arg(long, visible_alias = "delimiter", value_name = "CHARACTER", value_parser = separator, requires = "table")]
    pub separator: Option<u8>,
    /// Character encoding, like windows-1252 [default: from the byte-order mark, or UTF-8]
    #[arg(long, value_name = "NAME", value_parser = encoding, requires = "table")]
    pub encoding: Option<Encoding>,
    /// Decimal separator, for files in which it is ambiguous
    #[arg(long, value_enum, value_name = "MARK", requires = "table")]
    pub decimal: Option<Decimal>,
    /// Pattern of the values for date and time columns, as in %d/%m/%Y; excel for serial numbers, or keep to store the text; may be repeated
    ///
    /// A pattern has the fields of strptime, such as %Y, %y, %m, %b, %d, %H, %I, %M, %S, %p and %z. A time may follow a
    /// date without being in the pattern. Without this option, only unambiguous dates are converted.
    #[arg(long, value_name = "PATTERN", requires = "table")]
    pub date_format: Vec<DateFormat>,
    /// Text that means NULL [default: an empty value; \N in TSV]
    #[arg(long, value_name = "TEXT", requires = "table")]
    pub null: Option<String>,
    /// Line number of the header, if other lines precede it
    #[arg(long, value_name = "LINE", requires = "table", conflicts_with = "no_header")]
    pub header: Option<usize>,
    /// The file has no header row
    #[arg(long, requires = "table")]
    pub no_header: bool,
    /// Target columns in file order, instead of the header's names; - skips a column
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "table")]
    pub columns: Vec<String>,
    /// Type of a column, instead of the inferred one, as in zip=TEXT; may be repeated
    ///
    /// ANY creates a column without a type, in which numbers stay numbers and strings stay strings. For an existing
    /// column without a type, it sets how the values are read. BOOLEAN converts words for an existing numeric column.
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = column_type, requires = "table")]
    pub types: Vec<ColumnType>,
    /// Key under which a JSON object holds the array of rows; empty if the object is one row [default: auto-detect]
    #[arg(long, value_name = "KEY", requires = "table")]
    pub json_key: Option<String>,
    /// Read an export of the console or rqsh --exact like any other file, whose strings may be numbers or dates
    #[arg(long, requires = "table")]
    pub no_exact: bool,
    /// Keep spaces after delimiters, even if the header has them too
    #[arg(long, requires = "table", conflicts_with = "trim")]
    pub keep_spaces: bool,
    /// Trim whitespace around values
    #[arg(long, requires = "table")]
    pub trim: bool,
    /// Accept rows with fewer or more values than the header
    ///
    /// A short row leaves its last columns unset. Extra values go into the columns `extra_1`, `extra_2` and so on, which
    /// --create adds to a new table, or into further columns that --columns names. A value without a column is an error.
    #[arg(long, requires = "table")]
    pub ragged: bool,
    /// Allow other text in numeric, date and boolean columns, and whole numbers that their column rounds
    #[arg(long, requires = "table")]
    pub mixed: bool,
    /// Insert rows without any value instead of skipping them
    #[arg(long, requires = "table")]
    pub keep_empty: bool,
    /// Skip rows without any value, even in a file with one column
    #[arg(long, requires = "table", conflicts_with = "keep_empty")]
    pub skip_empty: bool,
    /// Create the table if it does not exist, inferring its columns from the file
    #[arg(long, requires = "table")]
    pub create: bool,
    /// What to do with a row whose primary key or unique value already exists [default: reject it]
    #[arg(long, value_enum, value_name = "ACTION", requires = "table")]
    pub existing: Option<Existing>,
    /// Write rejected rows to this file, with the reason, and insert the others
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "table")]
    pub rejects: Option<PathBuf>,
    /// Skip this many rows, to resume an interrupted load
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 0,
        hide_default_value = true,
        requires = "table"
    )]
    pub skip_rows: u64,
    /// Number of rows per request [default: 1000, or as many as the node inserts in 50 ms]
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u32).range(1..=100_000), requires = "table")]
    pub batch: Option<u32>,
}

/// The type that `--type` gives to a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnType {
    /// The column's name.
    pub column: String,
    /// The SQL type.
    pub type_name: String,
}

/// What to do with a row that already exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Existing {
    /// Keep the existing row
    Skip,
    /// Update the existing row from the file; its primary key and other columns are unchanged
    Update,
}

/// The file formats for rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum RowFormat {
    /// Values separated by commas or another delimiter, as spreadsheets write them
    Csv,
    /// Tab-separated values with backslash escapes, as rqsh and other databases export them
    Tsv,
    /// JSON objects, one per line or in an array; alias: json
    #[value(alias = "json")]
    Ndjson,
}

impl From<RowFormat> for Format {
    fn from(format: RowFormat) -> Self {
        match format {
            RowFormat::Csv => Self::Csv,
            RowFormat::Tsv => Self::Tsv,
            RowFormat::Ndjson => Self::Ndjson,
        }
    }
}

/// The decimal separators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Decimal {
    /// 1234.5
    Point,
    /// 1234,5
    Comma,
}

impl From<Decimal> for Mark {
    fn from(decimal: Decimal) -> Self {
        match decimal {
            Decimal::Point => Self::Point,
            Decimal::Comma => Self::Comma,
        }
    }
}

/// The words of which one must appear in a type. SQLite accepts any type name, so a typo would go unnoticed.
const TYPE_WORDS: [&str; 14] = [
    "INT", "CHAR", "CLOB", "TEXT", "BLOB", "REAL", "FLOA", "DOUB", "NUMERIC", "DECIMAL", "BOOL",
    "DATE", "TIME", "ANY",
];

/// Parses `COLUMN=TYPE`. The type becomes part of a statement, so it may only be words and a size.
fn column_type(text: &str) -> Result<ColumnType, String> {
    let (column, type_name) =
        text.rsplit_once('=').ok_or("expected COLUMN=TYPE, as in zip=TEXT")?;
    let (column, type_name) = (column.trim().to_owned(), type_name.trim().to_ascii_uppercase());
    let (words, size) =
        type_name.strip_suffix(')').and_then(|it| it.split_once('(')).unwrap_or((&type_name, "0"));
    let is_valid = words.chars().all(|c| c.is_ascii_alphanumeric() || c == ' ')
        && size.splitn(2, ',').all(|number| number.trim().parse::<u32>().is_ok())
        && TYPE_WORDS.iter().any(|word| words.contains(word));
    if !is_valid {
        return Err(
            "expected a type such as INTEGER, REAL, NUMERIC, TEXT, BLOB, BOOLEAN or ANY".to_owned()
        );
    }
    Ok(ColumnType { column, type_name })
}

/// Parses a field delimiter.
fn separator(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        _ if matches!(text, "tab" | "\\t") => Ok(b'\t'),
        [b'"' | b'\n' | b'\r' | b'\\'] => {
            Err("this character has a special meaning in CSV and TSV files".to_owned())
        }
        [byte] if byte.is_ascii() => Ok(*byte),
        _ => Err("expected one ASCII character, or tab".to_owned()),
    }
}
