//! Reads the output of `EXPLAIN QUERY PLAN`.

use rq_api::results::Cell;

use crate::commands::paced::connection::Rows;

/// The steps of a query plan that compute a whole subquery once for each statement.
pub(super) const WHOLE_SUBQUERIES: [&str; 4] =
    ["MATERIALIZE", "CO-ROUTINE", "LIST SUBQUERY", "SCALAR SUBQUERY"];

/// A row of `EXPLAIN QUERY PLAN`.
pub(super) struct PlanStep {
    pub(super) id: i64,
    pub(super) parent: i64,
    pub(super) detail: String,
}

pub(super) fn plan_steps(rows: Rows) -> Vec<PlanStep> {
    let step = |row: Vec<Cell>| match <[Cell; 4]>::try_from(row).ok()? {
        [Cell::Integer(id), Cell::Integer(parent), _, Cell::Text(detail)] => {
            Some(PlanStep { id, parent, detail })
        }
        _ => None,
    };
    rows.into_iter().filter_map(step).collect()
}

/// The table or alias at the start of the rest of a step.
pub(super) fn leading_name(rest: &str) -> &str {
    let name = rest.split(" USING ").next().unwrap_or(rest);
    name.trim_end_matches(" LEFT-JOIN").trim_end_matches(" EXISTS").trim_start_matches("main.")
}
