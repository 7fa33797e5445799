//! Steps through one compiled statement, and passes its rows to the sink.

use rq_sql::{
    End, Origin, ResultSink, SinkError, SqlError, ValueRef,
    classify::{Kind, kind},
};

use super::{
    INTEGRITY_CHECKS,
    control::{QueryControl, StopReason},
};
use crate::{error::corruption, statement::prepared::PreparedStatement};

/// Runs a compiled statement of `text` to its end and pushes its rows, if they are wanted.
pub(super) fn run_statement(
    control: &QueryControl,
    statement: &mut PreparedStatement,
    text: &str,
    sink: Option<&mut dyn ResultSink>,
) -> Result<End, SqlError> {
    let mut more = statement.step().map_err(|error| control.explain_start(statement, error))?;
    let Some(sink) = sink else {
        while more {
            more = statement.step().map_err(|error| control.explain(error))?;
        }
        return Ok(End::Empty);
    };

    let columns = statement.columns();
    if columns.is_empty() {
        return Ok(End::Empty);
    }
    let width = columns.len();

    // The PRAGMAs name their only column after themselves.
    let is_check = matches!(columns, [only] if INTEGRITY_CHECKS.contains(&&*only.name));
    if is_check && ends_with_full_check(text) {
        corruption::count_check();
    }
    sink.columns(columns);
    if is_check && more && statement.value(0) != ValueRef::Text(b"ok") {
        corruption::count_error();
    }

    let mut spare: Vec<ValueRef<'static>> = Vec::with_capacity(width);
    while more {
        let mut row = recycle(spare);
        row.extend((0..width).map(|column| statement.value(column)));
        let pushed = sink.row(&row);
        spare = recycle(row);
        pushed.map_err(|SinkError { kind, message }| SqlError::new(kind, message, Origin::Read))?;
        if sink.must_pause() {
            control.pause(sink).map_err(StopReason::into_sql_error)?;
        }
        more = statement.step().map_err(|error| control.explain(error))?;
    }
    Ok(End::Rows)
}

/// Empties a row and reuses its memory for the next one, whose values borrow from another step.
fn recycle<'to>(mut row: Vec<ValueRef<'_>>) -> Vec<ValueRef<'to>> {
    row.clear();
    row.into_iter().map(|_| unreachable!("the row is empty")).collect()
}

/// Whether the last statement is `PRAGMA integrity_check` without an argument.
fn ends_with_full_check(text: &str) -> bool {
    let last = rq_sql::split::statements(text).filter(|span| !span.is_empty).last();
    last.is_some_and(|span| match kind(span.text) {
        Kind::Pragma { name, has_argument, .. } => {
            !has_argument && name.eq_ignore_ascii_case(INTEGRITY_CHECKS[0])
        }
        _ => false,
    })
}
