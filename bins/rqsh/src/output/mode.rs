//! The output modes and their options.

use clap::ValueEnum;

/// The output modes. Those from `json` on are machine-readable and stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Table with box-drawing borders
    Box,
    /// Table with ASCII borders
    Table,
    /// Aligned columns without borders
    #[value(aliases = ["columns", "col"])]
    Column,
    /// Markdown table
    Markdown,
    /// One value per line
    #[value(alias = "lines")]
    Line,
    /// Values separated by |
    List,
    /// JSON array of objects
    Json,
    /// One JSON object per line
    #[value(aliases = ["jsonl", "jsonlines"])]
    Ndjson,
    /// Comma-separated values with a header
    Csv,
    /// Tab-separated values with a header; NULL is \N
    #[value(aliases = ["tabs", "tab"])]
    Tsv,
    /// INSERT statements
    Insert,
    /// Comma-separated SQL literals
    Quote,
    /// Rows of an HTML table
    Html,
    /// No output
    Off,
}

impl Mode {
    /// The mode's name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Box => "box",
            Self::Table => "table",
            Self::Column => "column",
            Self::Markdown => "markdown",
            Self::Line => "line",
            Self::List => "list",
            Self::Json => "json",
            Self::Ndjson => "ndjson",
            Self::Csv => "csv",
            Self::Tsv => "tsv",
            Self::Insert => "insert",
            Self::Quote => "quote",
            Self::Html => "html",
            Self::Off => "off",
        }
    }

    /// Finds a mode by name or alias.
    pub(crate) fn find(name: &str) -> Option<Self> {
        Self::from_str(name, false).ok()
    }

    /// Returns the names of all modes.
    pub(crate) fn names() -> Vec<&'static str> {
        Self::value_variants().iter().map(|mode| mode.name()).collect()
    }

    /// Whether columns are as wide as their widest value.
    pub(crate) fn is_tabular(self) -> bool {
        matches!(self, Self::Box | Self::Table | Self::Column | Self::Markdown)
    }
}

/// The output mode and its options.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent setting")]
pub(crate) struct Style {
    /// The output mode.
    pub(crate) mode: Mode,
    /// The text printed for NULL; `None` uses the mode's default.
    pub(crate) null: Option<String>,
    /// Whether to print column names, in modes where they are optional.
    pub(crate) has_header: bool,
    /// The separator in the modes `list`, `csv`, `tsv` and `quote`; `None` uses the mode's default.
    pub(crate) separator: Option<String>,
    /// The table name in `insert` mode.
    pub(crate) table: String,
    /// Whether values that are too wide for the terminal are wrapped instead of truncated.
    pub(crate) wraps: bool,
    /// Whether `csv` and `tsv` escape values that a spreadsheet would evaluate as formulas.
    pub(crate) escapes_formulas: bool,
    /// Whether `csv`, `tsv` and JSON keep the type of every value, for an import.
    pub(crate) is_exact: bool,
    /// Whether JSON output nests strings that are JSON objects or arrays.
    pub(crate) nests_json: bool,
    /// Whether the header of a table shows the column types.
    pub(crate) shows_types: bool,
    /// The minimum widths of the first columns of a table. A negative width aligns its column to the right.
    pub(crate) widths: Vec<i16>,
    /// The maximum number of rows shown on a terminal.
    pub(crate) rows_max: Option<u64>,
}

impl Style {
    /// The default options for a mode.
    pub(crate) fn new(mode: Mode) -> Self {
        Self {
            mode,
            null: None,
            has_header: true,
            separator: None,
            table: "table".to_owned(),
            wraps: false,
            escapes_formulas: false,
            is_exact: false,
            nests_json: false,
            shows_types: false,
            widths: Vec::new(),
            rows_max: None,
        }
    }

    /// The separator in the modes `list`, `csv`, `tsv` and `quote`.
    pub(crate) fn separator(&self) -> &str {
        self.separator.as_deref().unwrap_or(match self.mode {
            Mode::Csv | Mode::Quote => ",",
            Mode::Tsv => "\t",
            _ => "|",
        })
    }
}
