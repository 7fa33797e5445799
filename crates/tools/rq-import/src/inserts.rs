//! Builds the INSERT statements for rows.
//!
//! Rows with the same columns share a [`Template`], so their SQL is built once, and one statement can insert many
//! consecutive ones. All values are parameters, so the node compiles such a statement once too.

use std::{
    collections::HashMap,
    mem,
    sync::{Arc, OnceLock},
};

use rq_client::{Parameter, Statement, Value};
use rq_rows::Format;
use rq_sql::quote_identifier;

use crate::{check::Checked, job::Job};

/// The most rows in one statement. More gain nothing.
const GROUP_ROWS_MAX: usize = 128;

/// The length of the longest SQL text that a node keeps compiled.
const CACHED_BYTES_MAX: usize = 16 << 10;

/// The most templates that are kept.
const TEMPLATES_MAX: usize = 1024;

/// A row of JSON gets at most this many NULLs for its missing keys. More cost as much as a statement of its own.
const FILLED_COLUMNS_MAX: usize = 64;

/// What decides the SQL for a row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Shape {
    /// The columns that get a value, each with the type to which its parameter is cast.
    columns: Vec<(usize, Option<&'static str>)>,
    /// Whether a row is inserted only if the table has no equal one.
    needs_search: bool,
}

/// The SQL for rows of one shape.
#[derive(Debug, Default)]
pub(crate) struct Template {
    shape: Shape,
    /// Whether one row of a statement could hide that another violates a foreign key. Set by the review of the SQL.
    pub(crate) may_hide_violation: OnceLock<bool>,
    /// The SQL before the rows, for one row, and after the rows.
    head: String,
    row: String,
    tail: String,
    /// The most rows that can share a statement.
    rows_max: usize,
}

impl Template {
    fn new(job: &Job, checked: &Checked, shape: Shape, cells: &[(usize, Value)]) -> Self {
        let Checked { table, keys, .. } = checked;
        let name = quote_identifier(&table.name);
        if cells.is_empty() {
            let head = format!("INSERT INTO {name} DEFAULT VALUES");
            return Self { shape, head, rows_max: 1, ..Self::default() };
        }

        let expressions = |mark: fn(usize) -> String| -> Vec<(&str, String)> {
            let expression = |((column, cast), number): (&(usize, Option<&str>), usize)| {
                let mark = mark(number);
                let sql = cast.map(|type_name| format!("CAST({mark} AS {type_name})"));
                (table.columns[*column].name.as_str(), sql.unwrap_or(mark))
            };
            shape.columns.iter().zip(1..).map(expression).collect()
        };

        // A subquery refers to the parameters by number. It must also see the previous row, so its row goes alone.
        let needs_search = shape.needs_search;
        let mut values = expressions(|_| "?".to_owned());
        let safe_id = keys.safe_id(table, &checked.after_gaps);
        let has_subquery =
            needs_search || safe_id.is_some() || !keys.kept(&table.name, &values).is_empty();
        if has_subquery {
            values = expressions(|number| format!("?{number}"));
        }
        let absence = needs_search.then(|| keys.absence(table, &values));
        values.extend(keys.kept(&table.name, &values));
        if let Some((column, id)) = safe_id {
            match values.iter_mut().find(|(name, _)| *name == column) {
                Some((_, given)) => *given = format!("coalesce({given}, {id})"),
                None => values.push((column, id)),
            }
        }

        let (names, marks): (Vec<_>, Vec<_>) =
            values.into_iter().map(|(name, mark)| (quote_identifier(name), mark)).unzip();
        let (keyword, row) = match absence {
            Some(absence) => ("SELECT", format!("{} WHERE {absence}", marks.join(","))),
            None => ("VALUES", format!("({})", marks.join(","))),
        };
        let head = format!("INSERT INTO {name} ({}) {keyword} ", names.join(","));
        let clause = job.rows.existing.map(|existing| keys.clause(existing, table, cells));
        let tail = clause.unwrap_or_default();

        // If even one row is too long to stay compiled, many rows at least share the cost of compiling.
        let room = CACHED_BYTES_MAX.checked_sub(head.len() + row.len() + tail.len());
        let fitting = 1 + room.unwrap_or(CACHED_BYTES_MAX) / (row.len() + 1);
        let rows_max = if has_subquery { 1 } else { fitting.min(GROUP_ROWS_MAX) };
        Self { shape, may_hide_violation: OnceLock::new(), head, row, tail, rows_max }
    }

    /// The length of the SQL for one row.
    pub(crate) fn length(&self) -> usize {
        self.head.len() + self.row.len() + self.tail.len()
    }

    /// The SQL that inserts this many rows.
    pub(crate) fn sql(&self, rows: usize) -> String {
        let rows = vec![self.row.as_str(); rows].join(",");
        [self.head.as_str(), &rows, &self.tail].concat()
    }
}

/// Collects rows, and turns them into statements.
pub(crate) struct Builder<'a> {
    job: &'a Job,
    checked: &'a Checked,
    /// The columns for which a missing key of JSON means the same as NULL, in order.
    nullable: Vec<usize>,
    /// The shape and the template of the last row.
    shape: Shape,
    template: Option<Arc<Template>>,
    templates: HashMap<Shape, Arc<Template>>,
    runs: Vec<Run>,
    parameters: Vec<Parameter>,
}

/// A number of consecutive rows, and their template.
type Run = (Arc<Template>, usize);

impl<'a> Builder<'a> {
    pub(crate) fn new(job: &'a Job, checked: &'a Checked) -> Self {
        // With `--existing`, a NULL would overwrite a value, or make a row differ from an existing one.
        let mut nullable = Vec::new();
        if job.form.format == Format::Ndjson && job.rows.existing.is_none() {
            let table = &checked.table;
            let imported = (0..table.columns.len()).filter(|it| table.columns[*it].is_imported);
            nullable.extend(imported.filter(|column| !table.with_defaults.contains(column)));
        }
        Self {
            job,
            checked,
            nullable,
            shape: Shape::default(),
            template: None,
            templates: HashMap::new(),
            runs: Vec::new(),
            parameters: Vec::new(),
        }
    }

    /// Adds a row, and returns its template.
    ///
    /// # Errors
    /// A value does not fit its column. The row is not added.
    pub(crate) fn add(&mut self, mut cells: Vec<(usize, Value)>) -> Result<&Template, String> {
        let Self { job, checked, .. } = *self;
        for (column, value) in &mut cells {
            let column = &checked.table.columns[*column];
            *value = match column.plain_integer(value) {
                // The triggers of a view see a value without any conversion.
                Some(integer) if !checked.table.is_view => Value::Integer(integer),
                _ => column.value(mem::take(value), checked.mark, job.rows.mixed)?,
            };
        }

        if job.form.format == Format::Ndjson {
            self.normalize(&mut cells);
        }
        let template = self.template_for(&cells);
        match self.runs.last_mut() {
            Some((last, rows)) if Arc::ptr_eq(last, &template) => *rows += 1,
            _ => self.runs.push((Arc::clone(&template), 1)),
        }

        for ((_, value), (_, cast)) in cells.into_iter().zip(&template.shape.columns) {
            let value = if cast.is_some() { disguised(value) } else { value };
            self.parameters.push(Parameter { name: None, value });
        }
        Ok(self.template.insert(template))
    }

    /// Gives objects the same shape if they differ only in the order of their keys, or in keys that may as well be null.
    fn normalize(&self, cells: &mut Vec<(usize, Value)>) {
        cells.sort_unstable_by_key(|(column, _)| *column);
        let given = cells.len();
        if self.nullable.len() > given + FILLED_COLUMNS_MAX {
            return;
        }

        for column in &self.nullable {
            if cells[..given].binary_search_by_key(column, |(column, _)| *column).is_err() {
                cells.push((*column, Value::Null));
            }
        }
        cells.sort_by_key(|(column, _)| *column);
    }

    /// Finds or builds the template for a row.
    fn template_for(&mut self, cells: &[(usize, Value)]) -> Arc<Template> {
        let Self { job, checked, shape, templates, .. } = self;
        shape.columns.clear();
        shape.columns.extend(cells.iter().map(|(column, value)| (*column, cast(value))));
        shape.needs_search = !cells.is_empty() && checked.keys.admits_twice(&checked.table, cells);
        if let Some(template) = self.template.take_if(|last| last.shape == *shape) {
            return template;
        }
        if let Some(template) = templates.get(shape) {
            return Arc::clone(template);
        }

        if templates.len() == TEMPLATES_MAX {
            templates.clear();
        }
        let template = Arc::new(Template::new(job, checked, shape.clone(), cells));
        templates.insert(shape.clone(), Arc::clone(&template));
        template
    }

    /// Removes the collected rows, and returns as few statements for them as possible.
    pub(crate) fn take(&mut self) -> Inserts {
        Inserts::new(mem::take(&mut self.runs), self.parameters.drain(..), GROUP_ROWS_MAX)
    }
}

/// The statements that insert some rows.
#[derive(Default)]
pub(crate) struct Inserts {
    pub(crate) statements: Vec<Statement>,
    /// The template of each statement, and the number of its rows.
    pub(crate) groups: Vec<Run>,
}

impl Inserts {
    fn new(
        runs: Vec<Run>,
        mut parameters: impl Iterator<Item = Parameter>,
        rows_max: usize,
    ) -> Self {
        let mut inserts = Self::default();
        for (template, mut left) in runs {
            while left > 0 {
                // Powers of two keep the number of different texts small.
                let rows = 1 << left.min(template.rows_max).min(rows_max).ilog2();
                let count = rows * template.shape.columns.len();
                let mut own = Vec::with_capacity(count);
                own.extend(parameters.by_ref().take(count));
                inserts.statements.push(Statement { sql: template.sql(rows), parameters: own });
                inserts.groups.push((Arc::clone(&template), rows));
                left -= rows;
            }
        }
        inserts
    }

    /// Whether a statement has several rows.
    pub(crate) fn is_grouped(&self) -> bool {
        self.groups.iter().any(|(_, rows)| *rows > 1)
    }

    /// Gives each row its own statement.
    pub(crate) fn separated(self) -> Self {
        let parameters = self.statements.into_iter().flat_map(|statement| statement.parameters);
        Self::new(self.groups, parameters, 1)
    }
}

/// The type of a value that cannot be sent as it is.
fn cast(value: &Value) -> Option<&'static str> {
    match value {
        // JSON has only Unicode.
        Value::Text(text) if str::from_utf8(text).is_err() => Some("TEXT"),
        // The server would mistake a string that starts like this for a BLOB literal.
        Value::Text(text) if text.contains(&b'\'') => {
            let text = String::from_utf8_lossy(text);
            let rest = text.trim_start().strip_prefix(['x', 'X'])?;
            rest.starts_with('\'').then_some("TEXT")
        }
        // JSON has no infinity.
        Value::Real(real) if real.is_infinite() => Some("REAL"),
        _ => None,
    }
}

/// The parameter from which a [`cast`] restores a value.
fn disguised(value: Value) -> Value {
    match value {
        Value::Text(text) => Value::Blob(text),
        Value::Real(real) => Value::text(format!("{}e999", 9_f64.copysign(real))),
        other => other,
    }
}
