//! Adds up, ranks and explains the statistics by statement.

use std::collections::{BTreeMap, HashMap};

use rq_api::{bodies::StatementCounts, params::Params, results::Cell};
use rq_client::{Client, Statement, Value};
use rq_sql::token::{TokenKind, tokens};
use rq_terminal::{failure::Failure, results::first_rows};

use super::{format_count, format_seconds};
use crate::cli::StatementOrder;

/// The headings of [`cells`]. The first ones are in the order of [`StatementOrder`].
pub const HEADINGS: [&str; 7] = ["TIME", "RUNS", "MEAN", "ROWS", "SCANNED", "STEPS", "STATEMENT"];

const WITHOUT_VALUES: &str = "Planned without the values: the real statement may also use a partial index, \
    an index on an expression, or an index for LIKE.";

/// Adds up the counts of equal statements, and ranks the sums.
pub fn ranked<'a>(
    counts: impl Iterator<Item = &'a StatementCounts>,
    order: StatementOrder,
) -> Vec<StatementCounts> {
    let mut sums = BTreeMap::new();
    for next in counts {
        let add = |sum: &mut StatementCounts| {
            sum.runs += next.runs;
            sum.errors += next.errors;
            sum.conflicts += next.conflicts;
            sum.waiting += next.waiting;
            sum.rows += next.rows;
            sum.scanned_rows += next.scanned_rows;
            sum.steps += next.steps;
            sum.total_seconds += next.total_seconds;
            sum.longest_seconds = sum.longest_seconds.max(next.longest_seconds);
        };
        sums.entry(&next.sql).and_modify(add).or_insert_with(|| next.clone());
    }
    let rank = |counts: &StatementCounts| match order {
        StatementOrder::Time => counts.total_seconds,
        StatementOrder::Runs => counts.runs as f64,
        StatementOrder::Mean => mean_seconds(counts),
        StatementOrder::Rows => counts.rows as f64,
        StatementOrder::Scanned => counts.scanned_rows as f64,
        StatementOrder::Steps => counts.steps as f64,
    };
    let mut sums: Vec<_> = sums.into_values().collect();
    sums.sort_by(|left, right| rank(right).total_cmp(&rank(left)));
    sums
}

/// What one node has run between two of its reports. Counters that have decreased were reset in between.
pub fn increase(earlier: &[StatementCounts], later: &[StatementCounts]) -> Vec<StatementCounts> {
    let earlier: HashMap<_, _> = earlier.iter().map(|counts| (&counts.sql, counts)).collect();
    let subtract = |new: &StatementCounts| match earlier.get(&new.sql) {
        Some(old) if old.runs == new.runs => None,
        Some(old) if old.runs < new.runs && old.total_seconds <= new.total_seconds => {
            Some(StatementCounts {
                runs: new.runs - old.runs,
                errors: new.errors.saturating_sub(old.errors),
                conflicts: new.conflicts.saturating_sub(old.conflicts),
                rows: new.rows.saturating_sub(old.rows),
                scanned_rows: new.scanned_rows.saturating_sub(old.scanned_rows),
                steps: new.steps.saturating_sub(old.steps),
                total_seconds: new.total_seconds - old.total_seconds,
                ..new.clone()
            })
        }
        _ => Some(new.clone()),
    };
    later.iter().filter_map(subtract).collect()
}

/// Formats the row of a statement.
pub fn cells(counts: &StatementCounts) -> Vec<String> {
    let [runs, rows, scanned, steps] =
        [counts.runs, counts.rows, counts.scanned_rows, counts.steps].map(format_count);
    vec![
        format_seconds(counts.total_seconds),
        runs,
        format_seconds(mean_seconds(counts)),
        rows,
        scanned,
        steps,
        counts.sql.clone(),
    ]
}

/// Returns the indented lines of the plan of the first statement, without running it. All parameters are NULL.
#[crate::boxed(?Send)]
pub async fn plan(client: &Client, sql: &str) -> Result<Vec<String>, Failure> {
    let first = tokens(sql).take_while(|token| token.kind != TokenKind::Semicolon);
    let parts: Vec<_> = first
        .map(|token| if token.kind == TokenKind::Variable { "?1" } else { token.text })
        .collect();
    // The comment keeps this statement out of the statistics.
    let statement = Statement::with(
        format!("/*rq*/EXPLAIN QUERY PLAN {}", parts.concat()),
        parts.contains(&"?1").then_some(Value::Null),
    );
    let rows = first_rows(client.query(&[statement], &Params::default()).await?)?;
    Ok(plan_lines(&rows, parts.contains(&"?1")))
}

fn plan_lines(rows: &[Vec<Cell>], has_parameters: bool) -> Vec<String> {
    let (mut depths, mut lines) = (HashMap::new(), Vec::new());
    for row in rows {
        if let [Cell::Integer(id), Cell::Integer(parent), _, Cell::Text(detail)] = &row[..] {
            let depth = depths.get(parent).map_or(0, |depth| depth + 1);
            depths.insert(*id, depth);
            lines.push("  ".repeat(depth) + detail);
        }
    }
    if has_parameters && !lines.is_empty() {
        lines.insert(0, WITHOUT_VALUES.to_owned());
    }
    lines
}

fn mean_seconds(counts: &StatementCounts) -> f64 {
    counts.total_seconds / counts.runs.max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_says_when_it_was_made_without_the_values() {
        let rows =
            [vec![Cell::Integer(2), Cell::Integer(0), Cell::Null, Cell::Text("SCAN t".into())]];
        assert_eq!(plan_lines(&rows, true), [WITHOUT_VALUES, "SCAN t"]);
        assert_eq!(plan_lines(&rows, false), ["SCAN t"]);
    }

    #[test]
    fn an_increase_survives_a_reset() {
        let counts = |sql: &str, runs: u32| StatementCounts {
            sql: sql.to_owned(),
            runs: runs.into(),
            errors: 0,
            conflicts: 0,
            waiting: 0,
            rows: 0,
            scanned_rows: runs.into(),
            steps: runs.into(),
            total_seconds: runs.into(),
            longest_seconds: 1.0,
        };
        let earlier = [counts("idle", 5), counts("busy", 5), counts("reset", 5)];
        let later = [counts("idle", 5), counts("busy", 8), counts("reset", 2), counts("new", 1)];
        assert_eq!(
            increase(&earlier, &later),
            [counts("busy", 3), counts("reset", 2), counts("new", 1)]
        );
    }
}
