//! The forms in which results are printed, and what can be chosen about them.

use clap::ValueEnum;

/// The forms of a result. Those from `json` on are for programs and stay as they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Table with lines of its own characters
    Box,
    /// Table with lines of - and |
    Table,
    /// Columns without lines
    Column,
    /// Table for Markdown
    Markdown,
    /// One line for each value
    Line,
    /// Values with | between them
    List,
    /// JSON, a list of objects
    Json,
    /// JSON, an object a line
    #[value(aliases = ["jsonl", "jsonlines"])]
    Ndjson,
    /// Comma-separated values with a header
    Csv,
    /// Tab-separated values with a header; \N stands for NULL
    #[value(alias = "tabs")]
    Tsv,
    /// INSERT statements
    Insert,
    /// SQL literals with commas between them
    Quote,
    /// Rows of an HTML table
    Html,
    /// Nothing
    Off,
}

impl Mode {
    /// Gives its name.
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

    /// Finds the mode of a name.
    pub(crate) fn find(name: &str) -> Option<Self> {
        Self::from_str(name, false).ok()
    }

    /// Gives all names.
    pub(crate) fn names() -> Vec<&'static str> {
        Self::value_variants().iter().map(|mode| mode.name()).collect()
    }

    /// Whether columns are as wide as their widest value.
    pub(crate) fn is_tabular(self) -> bool {
        matches!(self, Self::Box | Self::Table | Self::Column | Self::Markdown)
    }
}

/// How results are to look.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Look {
    /// The form.
    pub(crate) mode: Mode,
    /// The text printed for NULL; `None` uses the format's default.
    pub(crate) null: Option<String>,
    /// Whether the names of columns are printed, in forms where they can be missing.
    pub(crate) has_header: bool,
    /// The value separator in the modes `list` and `csv`, if it is not their usual one.
    pub(crate) separator: Option<String>,
    /// The table that `insert` names.
    pub(crate) table: String,
    /// Whether values that are too wide for a terminal go over several lines instead of being cut.
    pub(crate) wraps: bool,
    /// Whether `csv` and `tsv` keep spreadsheets from running values as formulas.
    pub(crate) is_defused: bool,
    /// How many rows of a result a terminal shows.
    pub(crate) rows_max: Option<u64>,
}

impl Look {
    /// The usual look of a form.
    pub(crate) fn new(mode: Mode) -> Self {
        Self {
            mode,
            null: None,
            has_header: true,
            separator: None,
            table: "table".to_owned(),
            wraps: false,
            is_defused: false,
            rows_max: None,
        }
    }

    /// What stands between two values in the modes `list` and `csv`.
    pub(crate) fn separator(&self) -> &str {
        self.separator.as_deref().unwrap_or(if self.mode == Mode::Csv { "," } else { "|" })
    }
}
