//! The target table: its columns, and how values from the file are converted for them.

use std::collections::HashMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_api::results::Cell;
use rq_client::{Statement, Value};
use rq_rows::{
    FileFormat,
    date::DateFormat,
    exact,
    number::{self, Mark},
};
use rq_sql::quote_identifier;
use rq_text::command_line;

use crate::{
    cli::{self, ColumnType},
    dates::Dates,
    stats::{postgres_bytes, truth},
};

/// SQLite's limit on the columns of a table.
pub(crate) const COLUMNS_MAX: usize = 2000;

/// The column of a rejects file that holds the reason. It is never inserted.
pub(crate) const REASON: &str = "_rejected";

/// The type for `--type` that declares no type. In an ordinary table, SQLite would give `ANY` numeric affinity.
const ANY: &str = "ANY";

/// The length up to which a real number is sent as text. SQLite's own conversion may miss the last bit of longer ones.
const SHORT_REAL_BYTES: usize = 15;

/// The words that make a declared type that of a date or time.
const DATE_TYPES: [&str; 8] = [
    "DATE",
    "TIME",
    "TIMETZ",
    "DATETIME",
    "DATETIMEOFFSET",
    "SMALLDATETIME",
    "TIMESTAMP",
    "TIMESTAMPTZ",
];

/// How values are converted for a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Values are unchanged.
    Plain,
    /// Numeric strings become numbers.
    Numeric,
    /// Like `Numeric`, but the numbers are floating-point.
    Real,
    /// Words such as `true` and `no` become 1 and 0.
    Truth,
    /// Dates and times get a spelling that SQLite reads.
    Date,
    /// Strings that are numbers in JSON's notation become numbers.
    Any,
}

impl Kind {
    /// Follows SQLite's affinity rules, except that unknown type names are not numeric.
    pub(crate) fn of(type_name: &str) -> Self {
        let upper = type_name.to_uppercase();
        let has = |parts: &[&str]| parts.iter().any(|part| upper.contains(part));
        if has(&["INT"]) {
            Self::Numeric
        } else if has(&["CHAR", "CLOB", "TEXT", "BLOB"]) {
            Self::Plain
        } else if has(&["REAL", "FLOA", "DOUB"]) {
            Self::Real
        } else if has(&["NUM", "DEC"]) {
            Self::Numeric
        } else if has(&["BOOL"]) {
            Self::Truth
        } else if upper.split(|c: char| !c.is_alphabetic()).any(|it| DATE_TYPES.contains(&it)) {
            Self::Date
        } else {
            Self::Plain
        }
    }
}

/// Which whole numbers a column holds exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Precision {
    /// All: it does not convert them, or the user has accepted the rounding.
    Unlimited,
    /// Those of 64 bits. Larger ones become floating-point.
    Integer,
    /// Those that floating-point holds.
    Real,
}

impl Precision {
    /// Follows SQLite's affinity rules, by which an unknown type such as `UUID` is numeric too.
    fn of(type_name: &str) -> Self {
        let upper = type_name.to_uppercase();
        let has = |parts: &[&str]| parts.iter().any(|part| upper.contains(part));
        if has(&["INT"]) {
            Self::Integer
        } else if has(&["CHAR", "CLOB", "TEXT", "BLOB"]) || upper.is_empty() || upper == ANY {
            Self::Unlimited
        } else if has(&["REAL", "FLOA", "DOUB"]) {
            Self::Real
        } else {
            Self::Integer
        }
    }
}

/// What determines how a column's values are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Its type in an existing table.
    Declared,
    /// Its values in the file.
    Inferred,
    /// `--type`.
    Chosen,
}

/// A column of the target table.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is independent of the others")]
pub(crate) struct Column {
    pub(crate) name: String,
    /// Its declared type.
    pub(crate) type_name: String,
    pub(crate) kind: Kind,
    pub(crate) origin: Origin,
    precision: Precision,
    /// Whether an empty string is NULL, because it would be a foreign key without a parent.
    pub(crate) nulls_empty: bool,
    /// Whether it is declared as BLOB.
    holds_blobs: bool,
    /// Whether PostgreSQL's notation for bytes, such as `\x00ff`, becomes a BLOB.
    pub(crate) decodes_bytes: bool,
    pub(crate) dates: Dates,
    /// Whether a row of the file has a value for it, even NULL.
    pub(crate) is_imported: bool,
}

/// The table that rows are inserted into.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(crate) name: String,
    /// The columns that accept values.
    pub(crate) columns: Vec<Column>,
    /// The position of each column by its lowercase name.
    positions: HashMap<String, usize>,
    /// The names of generated columns.
    pub(crate) computed: Vec<String>,
    /// The positions of the columns that have a default.
    pub(crate) with_defaults: Vec<usize>,
    /// Whether the table does not exist yet. Its columns are then taken from the file.
    pub(crate) is_new: bool,
    /// Whether it is a view. Its triggers insert the rows, which SQLite does not count.
    pub(crate) is_view: bool,
    /// JSON keys that differ from another only in case, and the columns that they get instead.
    pub(crate) aliases: Vec<(String, usize)>,
    /// The types that `--type` gives to columns, and whether the file tells strings from numbers.
    types: Vec<ColumnType>,
    is_typed: bool,
    /// The values of `--date-format`, or `None` if dates are not converted.
    date_formats: Option<Vec<DateFormat>>,
}

impl Column {
    pub(crate) fn new(name: String, type_name: String, origin: Origin) -> Self {
        let upper = type_name.to_uppercase();
        let has = |parts: &[&str]| parts.iter().any(|part| upper.contains(part));
        let holds_blobs = has(&["BLOB"]) && !has(&["INT", "CHAR", "CLOB", "TEXT"]);
        Self {
            name,
            kind: Kind::of(&type_name),
            precision: Precision::of(&type_name),
            nulls_empty: false,
            type_name,
            origin,
            holds_blobs,
            decodes_bytes: holds_blobs,
            dates: Dates::default(),
            is_imported: false,
        }
    }

    /// Creates a column whose type the user chose.
    fn chosen(name: &str, type_name: &str, is_typed: bool) -> Self {
        if !type_name.eq_ignore_ascii_case(ANY) {
            let mut column = Self::new(name.to_owned(), type_name.to_owned(), Origin::Chosen);
            column.decodes_bytes &= !is_typed;
            // Whoever asks for floating-point accepts its rounding.
            if column.kind == Kind::Real {
                column.precision = Precision::Unlimited;
            }
            return column;
        }
        let kind = if is_typed { Kind::Plain } else { Kind::Any };
        Self { kind, ..Self::new(name.to_owned(), String::new(), Origin::Chosen) }
    }

    /// Whether its values must be numbers.
    pub(crate) fn is_numeric(&self) -> bool {
        matches!(self.kind, Kind::Numeric | Kind::Real)
    }

    /// Whether it rejects most strings, so that a blank one or a marker can only mean NULL.
    pub(crate) fn rejects_text(&self) -> bool {
        !matches!(self.kind, Kind::Plain | Kind::Any)
    }

    /// Whether a JSON number that a REAL would round is stored as text.
    pub(crate) fn keeps_digits(&self) -> bool {
        let upper = self.type_name.to_uppercase();
        let is_text = ["CHAR", "CLOB", "TEXT"].iter().any(|part| upper.contains(part));
        self.origin == Origin::Inferred || is_text && self.kind == Kind::Plain
    }

    /// Whether it is declared as a time without a date.
    pub(crate) fn is_time_of_day(&self) -> bool {
        let upper = self.type_name.to_uppercase();
        upper.starts_with("TIME") && !upper.starts_with("TIMESTAMP")
    }

    /// Returns the digits of a whole number that the column would round.
    pub(crate) fn rounded_whole(&self, value: &Value, mark: Mark) -> Option<String> {
        let number = match value {
            _ if self.precision == Precision::Unlimited || self.origin == Origin::Inferred => {
                return None;
            }
            Value::Integer(integer) if self.precision == Precision::Real => integer.to_string(),
            Value::Text(text) if text.len() > SHORT_REAL_BYTES => {
                let text = str::from_utf8(text).ok()?.trim();
                if self.is_numeric() {
                    number::read(text)?.with(mark)?.to_owned()
                } else {
                    text.to_owned()
                }
            }
            _ => return None,
        };

        // With a decimal point, even a number of 64 bits passes through floating-point.
        if self.precision == Precision::Integer && number.parse::<i64>().is_ok() {
            return None;
        }
        let (whole, places) = number.split_once('.').unwrap_or((&number, ""));
        let is_whole = !whole.contains(['e', 'E']) && places.bytes().all(|digit| digit == b'0');
        (is_whole && number::is_rounded(whole)).then(|| whole.to_owned())
    }

    /// Sets how it reads dates, if it is a date or time column.
    fn with_dates(mut self, formats: Option<&Vec<DateFormat>>) -> Self {
        match formats {
            Some(formats) => self.dates.formats.clone_from(formats),
            None if self.kind == Kind::Date => self.kind = Kind::Plain,
            None => {}
        }
        self
    }

    /// Whether a number in SQL notation is left to the column's affinity, which a column named by `--type` may lack.
    fn sends_as_text(&self, number: &str) -> bool {
        let is_long =
            number::has_exponent(number) || number.len() > SHORT_REAL_BYTES && number.contains('.');
        !is_long && self.origin != Origin::Chosen
    }

    /// The integer that the column's affinity would make of a value, if that is certain and exact. Unlike a text, an
    /// integer travels to the database without an allocation.
    pub(crate) fn plain_integer(&self, value: &Value) -> Option<i64> {
        let Value::Text(text) = value else { return None };
        if !self.is_numeric() || self.origin == Origin::Chosen || text.len() > SHORT_REAL_BYTES {
            return None;
        }
        // A REAL column would keep the sign of "-0".
        str::from_utf8(text).ok()?.parse().ok().filter(|integer| *integer != 0 || text == b"0")
    }

    /// Returns the value to send for a number in SQL notation.
    fn number(&self, number: &str) -> Value {
        if self.sends_as_text(number) {
            return Value::text(number);
        }
        match number.parse() {
            Ok(integer) if self.kind == Kind::Numeric => Value::Integer(integer),
            _ => number.parse().map_or_else(|_| Value::text(number), Value::Real),
        }
    }

    /// Converts a JSON value. JSON has no binary type, so a BLOB column takes base64 or an array of bytes.
    pub(crate) fn of_json(&self, value: Value, is_mixed: bool) -> Result<Value, String> {
        let text = match &value {
            Value::Text(text) if self.holds_blobs => text,
            _ => return Ok(value),
        };
        match STANDARD.decode(text) {
            Ok(blob) => Ok(Value::Blob(blob)),
            Err(_) if is_mixed => Ok(value),
            Err(_) => serde_json::from_slice(text).map(Value::Blob).map_err(|_| {
                format!("column {} holds BLOBs, and this value is not base64; --mixed inserts it as text", self.name)
            }),
        }
    }

    /// Converts a value for sending: numbers are normalized to SQL syntax.
    pub(crate) fn value(&self, value: Value, mark: Mark, is_mixed: bool) -> Result<Value, String> {
        let is_blank = matches!(&value, Value::Text(text) if text.trim_ascii().is_empty());
        if is_blank && self.rejects_text() {
            return Ok(Value::Null);
        }
        if self.nulls_empty && matches!(&value, Value::Text(text) if text.is_empty()) {
            return Ok(Value::Null);
        }
        if !is_mixed && let Some(number) = self.rounded_whole(&value, mark) {
            return Err(format!(
                "column {}: {number} would be rounded; only a TEXT column keeps all digits, --mixed accepts the rounding",
                self.name
            ));
        }
        if self.kind == Kind::Date {
            return self.dates.convert(value).or_else(|value| self.unreadable(value, is_mixed));
        }

        let bytes = match &value {
            Value::Text(bytes) => bytes,
            // The column's affinity might print fewer digits.
            Value::Real(real) if self.origin == Origin::Inferred && self.type_name == "TEXT" => {
                return Ok(Value::text(format!("{real:?}")));
            }
            _ => return Ok(value),
        };
        if self.decodes_bytes
            && let Some(blob) = postgres_bytes(bytes)
        {
            return Ok(Value::Blob(blob));
        }
        let is_integer = || bytes.iter().all(u8::is_ascii_digit) && !bytes.is_empty();
        if self.kind == Kind::Plain || self.origin != Origin::Chosen && is_integer() {
            return Ok(value);
        }
        let text = String::from_utf8_lossy(bytes);
        if self.kind == Kind::Any {
            return Ok(exact::number(&text).unwrap_or(value));
        }
        if self.kind == Kind::Truth {
            let truth = truth(bytes.trim_ascii()).map(|is_true| Value::Integer(is_true.into()));
            let converted = truth.or_else(|| exact::number(text.trim()));
            return converted.map_or_else(|| self.unreadable(value, is_mixed), Ok);
        }
        match number::read(&text) {
            Some(reading) => match reading.with(mark) {
                Some(number) if number == text && self.sends_as_text(number) => Ok(value),
                Some(number) => Ok(self.number(number)),
                None if is_mixed => Ok(value),
                None => Err(format!(
                    "column {}: {text:?} is not a number with a decimal {}",
                    self.name,
                    mark.name()
                )),
            },
            // Other numeric formats that SQLite accepts.
            None if text.ends_with(|c: char| c.is_ascii_digit())
                && text.trim().parse::<f64>().is_ok() =>
            {
                Ok(value)
            }
            None if text.trim().is_empty() => Ok(Value::Null),
            None => self.unreadable(value, is_mixed),
        }
    }

    /// Rejects a value that does not fit the column's type, unless `--mixed` allows it.
    fn unreadable(&self, value: Value, is_mixed: bool) -> Result<Value, String> {
        let text = match &value {
            Value::Text(text) if !is_mixed => String::from_utf8_lossy(text).into_owned(),
            Value::Integer(integer) if !is_mixed => integer.to_string(),
            _ => return Ok(value),
        };
        if self.kind == Kind::Numeric && truth(text.trim().as_bytes()).is_some() {
            let flag = command_line(&["--type", &format!("{}=BOOLEAN", self.name)]);
            return Err(format!(
                "column {}: {text:?} is not a number; {flag} stores such words as 1 and 0, --mixed inserts it as text",
                self.name
            ));
        }

        let effect = if self.kind == Kind::Truth { ", which SQL reads as false" } else { "" };
        let expected = match self.kind {
            Kind::Date => {
                "a date or time in a known format; --date-format takes its pattern, such as %d.%m.%y, or keep to store \
                 all text as it is"
            }
            Kind::Truth => "true, false, yes, no, on, off, t, f, y, n or a number",
            _ => "a number",
        };
        Err(format!(
            "column {}: {text:?} is not {expected}; --null {text:?} treats it as NULL, --mixed inserts it as text{effect}",
            self.name
        ))
    }
}

impl Table {
    /// The query for the columns of a table. Hidden and generated columns accept no values.
    pub(crate) fn query(name: &str) -> Statement {
        let sql = "SELECT name, type, hidden, dflt_value FROM pragma_table_xinfo(?1) WHERE hidden <> 1 UNION ALL \
                   SELECT NULL, NULL, NULL, NULL FROM sqlite_schema WHERE type = 'view' AND name = ?1 COLLATE NOCASE";
        Statement::with(sql, [Value::text(name)])
    }

    /// Describes a table, given the rows of [`Self::query`].
    pub(crate) fn new(name: &str, rows: Vec<Vec<Cell>>) -> Self {
        let (mut columns, mut computed) = (Vec::new(), Vec::new());
        let mut is_view = false;
        let mut with_defaults = Vec::new();
        for row in rows {
            match row.as_slice() {
                [Cell::Text(name), Cell::Text(type_name), Cell::Integer(0), default @ ..] => {
                    if default != [Cell::Null] {
                        with_defaults.push(columns.len());
                    }
                    columns.push(Column::new(name.clone(), type_name.clone(), Origin::Declared));
                }
                [Cell::Text(name), ..] => computed.push(name.clone()),
                _ => is_view = true,
            }
        }
        let names = columns.iter().map(|column| column.name.to_ascii_lowercase());
        Self {
            name: name.to_owned(),
            positions: names.zip(0..).collect(),
            is_new: columns.is_empty(),
            is_view,
            columns,
            computed,
            with_defaults,
            aliases: Vec::new(),
            types: Vec::new(),
            is_typed: false,
            date_formats: None,
        }
    }

    /// Sets how the columns read the values of a file.
    ///
    /// # Errors
    /// A type contradicts that of an existing column.
    pub(crate) fn adapt(&mut self, form: &FileFormat, rows: &cli::Rows) -> Result<(), String> {
        self.types.clone_from(&rows.types);
        self.is_typed = form.is_typed();
        let converts_dates = !form.is_exact || !rows.date_format.is_empty();
        self.date_formats = converts_dates.then(|| rows.date_format.clone());
        for column in &mut self.columns {
            column.decodes_bytes &= !self.is_typed;
            column.dates.formats.clone_from(&rows.date_format);
            if form.is_exact && !(column.kind == Kind::Date && converts_dates) {
                column.kind = Kind::Plain;
            }
        }

        for ColumnType { column, type_name } in &rows.types {
            let Some(index) = self.position(column) else { continue };
            let old = &self.columns[index];
            let new = Column::chosen(&old.name, type_name, self.is_typed);
            let takes_any = old.type_name.is_empty()
                || old.holds_blobs
                || old.type_name.eq_ignore_ascii_case(ANY);
            // Both text columns and date columns can hold dates and other text.
            let kinds = [new.kind, Kind::of(&old.type_name)];
            let fits = kinds[0] == kinds[1]
                || kinds == [Kind::Truth, Kind::Numeric]
                || kinds.iter().all(|kind| matches!(kind, Kind::Plain | Kind::Date));
            if !takes_any && (new.type_name.is_empty() || !fits) {
                return Err(format!(
                    "column {} of table {} is {}, and --type cannot change that",
                    old.name, self.name, old.type_name
                ));
            }
            let new = new.with_dates(self.date_formats.as_ref());
            let precision = if takes_any { new.precision } else { old.precision };
            self.columns[index] = Column { type_name: old.type_name.clone(), precision, ..new };
        }
        Ok(())
    }

    /// Checks that the table has the columns that `--type` and `--date-format` are meant for.
    pub(crate) fn expect_typed_columns(&self) -> Result<(), String> {
        let has_pattern = self.date_formats.iter().flatten().any(|it| *it != DateFormat::Keep);
        if has_pattern && !self.columns.iter().any(|column| column.kind == Kind::Date) {
            return Err(format!(
                "--date-format: table {} has no date or time column; name one with --type COLUMN=DATE",
                self.name
            ));
        }
        let missing = self.types.iter().find(|it| self.position(&it.column).is_none());
        missing.map_or(Ok(()), |it| Err(format!("--type: {}", self.unknown(&it.column))))
    }

    /// Adds a column to a new table, and returns its position.
    pub(crate) fn add(&mut self, name: &str) -> usize {
        let chosen = self.types.iter().rfind(|it| it.column.eq_ignore_ascii_case(name));
        self.positions.entry(name.to_ascii_lowercase()).or_insert(self.columns.len());
        self.columns.push(match chosen {
            Some(chosen) => Column::chosen(name, &chosen.type_name, self.is_typed)
                .with_dates(self.date_formats.as_ref()),
            None => Column::new(name.to_owned(), String::new(), Origin::Inferred),
        });
        self.columns.len() - 1
    }

    /// Finds the column for each key of a JSON object, or `None` to skip its value. SQL names ignore case, so of two keys
    /// that differ only in case, one gets an alias.
    pub(crate) fn columns_for(&mut self, keys: &[String]) -> Result<Vec<Option<usize>>, String> {
        let mut found = Vec::with_capacity(keys.len());
        let mut position_of = HashMap::with_capacity(keys.len());
        for (position, key) in keys.iter().enumerate() {
            let column = match self.alias(key).or_else(|| self.position(key)) {
                Some(column) => Some(column),
                None if key == REASON || self.computes(key) => None,
                None if self.is_new => Some(self.try_add(key)?),
                None => return Err(self.unknown(key)),
            };
            found.push(column);
            let Some(column) = column else { continue };
            let Some(earlier) = position_of.insert(column, position) else { continue };

            // Two keys name this column, so one of them moves to another.
            let is_owner = self.alias(&keys[earlier]).is_none()
                && (self.alias(key).is_some() || self.columns[column].name == *key);
            let [moved, owner] = if is_owner { [earlier, position] } else { [position, earlier] };
            let alias = self.add_alias(&keys[moved], &keys[owner])?;
            found[moved] = Some(alias);
            position_of.insert(column, owner);
            position_of.entry(alias).or_insert(moved);
        }
        Ok(found)
    }

    /// Adds a column that the file names, unless SQLite would refuse the table.
    pub(crate) fn try_add(&mut self, name: &str) -> Result<usize, String> {
        if self.columns.len() >= COLUMNS_MAX {
            return Err(format!("a table has at most {COLUMNS_MAX} columns"));
        }
        Ok(self.add(name))
    }

    fn alias(&self, key: &str) -> Option<usize> {
        self.aliases.iter().find(|(alias, _)| alias == key).map(|(_, column)| *column)
    }

    /// Gives a key a numbered column. An existing table has it if an earlier load of the file created it.
    fn add_alias(&mut self, key: &str, other: &str) -> Result<usize, String> {
        let is_free = |name: &String| match self.position(name) {
            Some(column) => !self.is_new && self.aliases.iter().all(|(_, taken)| *taken != column),
            None => true,
        };
        let name = (2..usize::MAX)
            .map(|number| format!("{key}_{number}"))
            .find(is_free)
            .unwrap_or_default();
        let column = match self.position(&name) {
            Some(column) => column,
            None if self.is_new => self.try_add(&name)?,
            None => {
                return Err(format!(
                    "the keys {other:?} and {key:?} name the same column; rename one, or add a column {name} for {key:?}"
                ));
            }
        };
        self.aliases.push((key.to_owned(), column));
        Ok(column)
    }

    /// The error for a name that is not a column.
    pub(crate) fn unknown(&self, name: &str) -> String {
        format!("table {} has no column {name:?}; its columns are: {}", self.name, self.names())
    }

    /// Finds a column by its name.
    pub(crate) fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(&name.to_ascii_lowercase()).copied()
    }

    /// Whether `name` is a generated column.
    pub(crate) fn computes(&self, name: &str) -> bool {
        self.computed.iter().any(|computed| computed.eq_ignore_ascii_case(name))
    }

    /// Returns the column names, separated by commas.
    pub(crate) fn names(&self) -> String {
        let names: Vec<_> = self.columns.iter().map(|column| column.name.as_str()).collect();
        names.join(", ")
    }

    /// Returns the CREATE TABLE statement.
    pub(crate) fn creation(&self) -> String {
        let columns = self.columns.iter().map(|column| {
            format!("{} {}", quote_identifier(&column.name), column.type_name).trim_end().to_owned()
        });
        format!(
            "CREATE TABLE {} ({})",
            quote_identifier(&self.name),
            columns.collect::<Vec<_>>().join(", ")
        )
    }
}
