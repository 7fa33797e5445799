//! Formats results as they arrive, writes them to the target, and collects their summary.

use std::{io, ops::ControlFlow, time::Duration};

use rq_api::results::{
    Cell,
    stream::{Receiver, ResultEnd},
};
use rq_client::{Executed, Value};

use super::{
    Layout, layout,
    mode::{Mode, Style},
    target::Target,
    value::Column,
};

/// The maximum number of rows saved for `.last`.
const KEPT_ROWS_MAX: usize = 10_000;

/// The maximum total size of the text and BLOB values in those rows.
const KEPT_BYTES_MAX: usize = 16 << 20;

/// A result that can be printed again.
#[derive(Clone, Debug, Default)]
pub(crate) struct SavedResult {
    /// The result's columns.
    pub(crate) columns: Vec<Column>,
    /// The result's rows, up to the limits.
    pub(crate) rows: Vec<Vec<Cell>>,
    /// Whether rows may be missing, because the user stopped the output or the rest was lost.
    pub(crate) is_incomplete: bool,
}

/// The result of one statement.
#[derive(Clone, Debug)]
pub(crate) struct StatementOutcome {
    /// Whether the statement returned rows, changed rows or failed.
    pub(crate) end: ResultEnd,
    /// The number of rows returned.
    pub(crate) rows: u64,
    /// The execution time on the server, if requested.
    pub(crate) elapsed: Option<Duration>,
}

/// Prints results while they arrive.
pub(crate) struct Presenter<'a> {
    style: &'a Style,
    target: &'a mut Target,
    /// Whether the user has stopped the output.
    is_stopped: &'a dyn Fn() -> bool,
    current: Option<Box<dyn Layout>>,
    /// The number of rows received so far for the current result.
    pub(crate) rows: u64,
    /// The total size of the saved text and BLOB values.
    kept_bytes: usize,
    /// The result of each statement.
    pub(crate) ended: Vec<StatementOutcome>,
    /// The last result with columns.
    pub(crate) saved: SavedResult,
    /// Whether output was truncated to fit the terminal.
    pub(crate) is_truncated: bool,
    /// Whether a text contains replacement characters for invalid UTF-8.
    pub(crate) has_replacements: bool,
    /// Whether text that is not UTF-8 was encoded, in a format whose reader may not expect that.
    pub(crate) has_encoded_text: bool,
    /// A column whose BLOBs are indistinguishable from text in NDJSON.
    pub(crate) ambiguous: Option<String>,
    /// The write error that stopped the output.
    pub(crate) error: Option<io::Error>,
}

impl<'a> Presenter<'a> {
    /// Creates a presenter that writes to `target`.
    pub(crate) fn new(
        style: &'a Style,
        target: &'a mut Target,
        is_stopped: &'a dyn Fn() -> bool,
    ) -> Self {
        Self {
            style,
            target,
            is_stopped,
            current: None,
            rows: 0,
            kept_bytes: 0,
            ended: Vec::new(),
            saved: SavedResult::default(),
            is_truncated: false,
            has_replacements: false,
            has_encoded_text: false,
            ambiguous: None,
            error: None,
        }
    }

    /// Prints the result of a statement of a transaction.
    pub(crate) fn executed(&mut self, executed: Executed) -> ControlFlow<()> {
        let Executed { columns, rows, rows_affected, last_insert_id, elapsed, .. } = executed;
        if columns.is_empty() {
            return self.end(ResultEnd::Done { last_insert_id, rows_affected }, Some(elapsed));
        }
        // As in other results, a column without a declared type has that of its first value.
        let type_of = |index: usize| match rows.first().and_then(|row| row.get(index)) {
            Some(Value::Integer(_)) => "integer",
            Some(Value::Real(_)) => "real",
            Some(Value::Text(_) | Value::Blob(_)) => "text",
            Some(Value::Null) | None => "",
        };
        let described = columns.into_iter().enumerate().map(|(index, column)| {
            (column.name, column.declared_type.as_deref().unwrap_or(type_of(index)).to_lowercase())
        });
        let (names, types) = described.unzip();
        self.columns(names, types)?;
        rows.into_iter().try_for_each(|row| self.row(cells(row)))?;
        self.end(ResultEnd::Rows, Some(elapsed))
    }

    /// Makes text that is not UTF-8 readable for a person at a terminal. All other output keeps its bytes.
    fn prepare_invalid_text(&mut self, row: &mut [Cell]) {
        let mode = self.style.mode;
        for cell in row {
            let Cell::InvalidText(text) = cell else { continue };
            let is_for_reading = mode.is_tabular() || matches!(mode, Mode::Line | Mode::List);
            if is_for_reading && self.target.viewport().is_some() {
                *cell = Cell::Text(String::from_utf8_lossy(text).into_owned());
                self.has_replacements = true;
            } else if !self.style.is_exact
                && !matches!(mode, Mode::Insert | Mode::Quote | Mode::Off)
            {
                self.has_encoded_text = true;
            }
        }
    }

    fn written(&mut self, written: io::Result<()>) -> ControlFlow<()> {
        match written {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                self.error = Some(error);
                ControlFlow::Break(())
            }
        }
    }
}

/// Converts a row of a transaction's result.
pub(crate) fn cells(row: Vec<Value>) -> Vec<Cell> {
    let cell = |value| match value {
        Value::Null => Cell::Null,
        Value::Integer(integer) => Cell::Integer(integer),
        Value::Real(real) => Cell::Real(real),
        Value::Text(text) => String::from_utf8(text)
            .map_or_else(|error| Cell::InvalidText(error.into_bytes()), Cell::Text),
        Value::Blob(blob) => Cell::Blob(blob),
    };
    row.into_iter().map(cell).collect()
}

/// The number of bytes that a value occupies on the heap.
fn length(cell: &Cell) -> usize {
    match cell {
        Cell::Text(text) => text.len(),
        Cell::Blob(bytes) | Cell::InvalidText(bytes) => bytes.len(),
        Cell::Null | Cell::Bool(_) | Cell::Integer(_) | Cell::Real(_) => 0,
    }
}

impl Receiver for Presenter<'_> {
    fn columns(&mut self, names: Vec<String>, types: Vec<String>) -> ControlFlow<()> {
        let columns = names.into_iter().zip(types);
        let columns: Vec<_> =
            columns.map(|(name, type_name)| Column::new(name, &type_name)).collect();
        // The result counts as incomplete until its end arrives.
        self.saved =
            SavedResult { columns: columns.clone(), rows: Vec::new(), is_incomplete: true };
        self.kept_bytes = 0;
        let mut current = layout(self.style, columns, self.target.viewport());
        let begun = current.begin(self.target);
        self.current = Some(current);
        self.written(begun)
    }

    fn row(&mut self, mut row: Vec<Cell>) -> ControlFlow<()> {
        self.rows += 1;
        self.has_replacements |=
            row.iter().any(|cell| matches!(cell, Cell::Text(text) if text.contains('\u{fffd}')));
        if self.style.mode == Mode::Ndjson && !self.style.is_exact && self.ambiguous.is_none() {
            let mut values = self.saved.columns.iter().zip(&row);
            let found =
                values.find(|(column, cell)| matches!(cell, Cell::Blob(_)) && !column.is_blob);
            self.ambiguous = found.map(|(column, _)| column.name.clone());
        }
        if (self.is_stopped)() {
            return ControlFlow::Break(());
        }
        self.kept_bytes += row.iter().map(length).sum::<usize>();
        if self.saved.rows.len() < KEPT_ROWS_MAX && self.kept_bytes <= KEPT_BYTES_MAX {
            self.saved.rows.push(row.clone());
        }
        if self.style.rows_max.is_some_and(|max| self.rows > max)
            && self.target.viewport().is_some()
        {
            self.is_truncated = true;
            return ControlFlow::Continue(());
        }
        self.prepare_invalid_text(&mut row);
        let Some(current) = &mut self.current else { return ControlFlow::Continue(()) };
        let written = current.row(self.target, row);
        self.written(written)
    }

    fn end(&mut self, end: ResultEnd, elapsed: Option<Duration>) -> ControlFlow<()> {
        let rows = std::mem::take(&mut self.rows);
        let is_whole = end == ResultEnd::Rows && self.saved.rows.len() as u64 == rows;
        self.ended.push(StatementOutcome { end, rows, elapsed });
        let Some(mut current) = self.current.take() else { return ControlFlow::Continue(()) };
        self.saved.is_incomplete = !is_whole;
        let written = current.end(self.target);
        self.is_truncated |= current.is_truncated();
        self.written(written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_result_records_whether_it_is_complete() {
        let style = Style::new(Mode::Off);
        for (rows, is_stopped, saved) in
            [(3, false, 3), (3, true, 0), (KEPT_ROWS_MAX + 1, false, KEPT_ROWS_MAX)]
        {
            let (mut target, stops) = (Target::stdout(None), || is_stopped);
            let mut presenter = Presenter::new(&style, &mut target, &stops);
            let mut flow = presenter.columns(vec!["n".to_owned()], vec![String::new()]);
            for _ in 0..rows {
                if flow.is_continue() {
                    flow = presenter.row(vec![Cell::Null]);
                }
            }
            if flow.is_continue() {
                flow = presenter.end(ResultEnd::Rows, None);
            }
            assert_eq!(flow.is_break(), is_stopped);
            let found = (presenter.saved.rows.len(), presenter.saved.is_incomplete);
            assert_eq!(found, (saved, saved < rows));
        }
    }
}
