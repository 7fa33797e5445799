//! Chooses how a job joins its table with the `FROM` clause, by SQLite's plans for the alternatives.
//!
//! By default, a job searches that clause for each row, so that a batch costs only as much as its
//! rows. Whether SQLite has an index for that search depends on affinities, collations and
//! expressions. If its plan shows a scan instead, the job lets SQLite join the other way around.

use rq_client::Statement;
use rq_terminal::failure::Exit;

use super::{
    queries::{Joins, ONE_ROW, QUERY_TIMEOUT, Queries},
    steps::{PlanStep, WHOLE_SUBQUERIES, leading_name, plan_steps},
};
use crate::commands::paced::connection::{Connection, RequestError, integer};

/// A scan of fewer rows costs about as much as a search in an index.
const SMALL_FROM_ROWS: i64 = 20;

/// Returns the statements of a job that are cheaper as a join.
pub(super) async fn choose(
    connection: &Connection,
    queries: &Queries,
) -> Result<Joins, RequestError> {
    let Some(from) = &queries.statement.from else { return Ok(Joins::default()) };
    match compare_plans(connection, queries, from).await {
        // A clause that refers to the row, as in `FROM json_each(t.list)`, is invalid on its own.
        Err(error) if error.failure.exit == Exit::Sql => Ok(Joins::default()),
        joins => joins,
    }
}

async fn compare_plans(
    connection: &Connection,
    queries: &Queries,
    from: &str,
) -> Result<Joins, RequestError> {
    let explain = |condition: &str| {
        let sql = format!("EXPLAIN QUERY PLAN {}", queries.select("1", condition));
        read_plan(connection, Statement::new(sql))
    };
    let for_each_row = repeated_work(&explain(&queries.matches_for_each_row()).await?);
    let in_table = explain(&queries.matches_by_join("1")).await?;
    if for_each_row == 0 || is_small(connection, queries, from).await? {
        return Ok(Joins::default());
    }
    if repeated_work(&in_table) >= for_each_row {
        return Ok(Joins { lacks_index: joins_two_scans(queries, &in_table), ..Joins::default() });
    }

    // The other statements run once for each batch, so they must not read the whole target.
    let in_range = explain(&queries.matches_by_join(&queries.any_range())).await?;
    let is_range_cheaper = repeated_work(&in_range) <= repeated_work(&in_table)
        && target_steps(queries, &in_range).all(|step| step.parent == 0 || is_indexed(step));

    let joined = Queries { joins: Joins { in_write: true, ..Joins::default() }, ..queries.clone() };
    let by_keys = read_plan(connection, queries.explain_write()).await?;
    let by_join = read_plan(connection, joined.explain_write()).await?;
    let is_write_cheaper = repeated_work(&by_join) < repeated_work(&by_keys)
        && target_steps(queries, &by_join).all(|step| is_indexed(step) && has_equality(step));

    Ok(Joins {
        in_table: true,
        in_range: is_range_cheaper,
        in_write: is_write_cheaper,
        lacks_index: false,
    })
}

/// Whether a job, whose write has the plan `write`, still scans the `FROM` clause for each row.
pub(super) fn scans_for_each_row(queries: &Queries, write: &[PlanStep]) -> bool {
    let Joins { in_table, in_range, in_write, lacks_index } = queries.joins;
    lacks_index || (in_table && (!in_range || (!in_write && repeated_work(write) > 0)))
}

/// Whether the join in a plan consists of a scan of the target and one other scan.
fn joins_two_scans(queries: &Queries, plan: &[PlanStep]) -> bool {
    target_steps(queries, plan).any(|target| {
        let loops = plan.iter().filter(|step| step.parent == target.parent && is_loop(step));
        loops.map(|step| step.detail.starts_with("SCAN ")).eq([true, true])
    })
}

async fn read_plan(
    connection: &Connection,
    query: Statement,
) -> Result<Vec<PlanStep>, RequestError> {
    Ok(plan_steps(connection.read_one(query, QUERY_TIMEOUT).await?))
}

async fn is_small(
    connection: &Connection,
    queries: &Queries,
    from: &str,
) -> Result<bool, RequestError> {
    let count = format!("SELECT count(*) FROM (SELECT 1 FROM {from} LIMIT {SMALL_FROM_ROWS})");
    match connection.read([&queries.after_with_clause(&count)], QUERY_TIMEOUT).await {
        Err(error) if error.is_query_timeout() => Ok(false),
        counted => Ok(integer(&counted?[0])? < SMALL_FROM_ROWS),
    }
}

/// Rates the loops that a plan runs again for each row: 2 for a scan, and 1 for a range.
fn repeated_work(plan: &[PlanStep]) -> u32 {
    let repeated = plan.iter().filter(|step| is_loop(step) && is_repeated(plan, step));
    let rate = |step: &PlanStep| match step.detail.split(' ').next() {
        Some("SCAN") => 2,
        Some("SEARCH") if !has_equality(step) => 1,
        _ => 0,
    };
    repeated.map(rate).sum()
}

/// Whether a step is a loop over what may be many rows.
fn is_loop(step: &PlanStep) -> bool {
    match step.detail.split_once(' ') {
        Some(("SCAN", rest)) => rest != "CONSTANT ROW" && leading_name(rest) != ONE_ROW,
        Some(("SEARCH" | "MULTI-INDEX", _)) => true,
        _ => false,
    }
}

/// Whether a step is inside another loop, or in a correlated subquery.
fn is_repeated(plan: &[PlanStep], step: &PlanStep) -> bool {
    let earlier = || plan.iter().take_while(|other| other.id != step.id);
    if earlier().any(|other| other.parent == step.parent && is_loop(other)) {
        return true;
    }
    match earlier().find(|other| other.id == step.parent) {
        Some(parent) if parent.detail.starts_with("CORRELATED") => true,
        Some(parent) if WHOLE_SUBQUERIES.iter().any(|kind| parent.detail.starts_with(kind)) => {
            false
        }
        Some(parent) => is_repeated(plan, parent),
        None => false,
    }
}

/// The loops over the table that the statement changes.
fn target_steps<'a>(
    queries: &'a Queries,
    plan: &'a [PlanStep],
) -> impl Iterator<Item = &'a PlanStep> {
    let target = queries.statement.alias.as_ref().unwrap_or(&queries.statement.table);
    plan.iter().filter(move |step| {
        let name = step.detail.split_once(' ').map(|(_, rest)| leading_name(rest));
        is_loop(step) && name.is_some_and(|name| name.eq_ignore_ascii_case(target))
    })
}

/// Whether a step searches an index that SQLite need not build first.
fn is_indexed(step: &PlanStep) -> bool {
    step.detail.starts_with("SEARCH ") && !step.detail.contains(" USING AUTOMATIC ")
}

fn has_equality(step: &PlanStep) -> bool {
    step.detail.contains("=?")
}
