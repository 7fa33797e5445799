//! Finds the requests that help after an undo was refused. Each has been planned, and would succeed.

use std::collections::BTreeSet;

use rq_history::{
    WriteId,
    document::{UndoOutcome, UndoReport, UndoRequest},
    has_name,
};
use rq_sql::{
    schema::is_migration_journal,
    token::{Token, tokens},
};

/// The maximum number of tables for which a way is searched, and of the plans for one way.
const TABLES_MAX: usize = 8;
const PLANS_MAX: usize = 8;

/// A request that would succeed.
#[derive(Debug)]
pub struct Way {
    /// What the request achieves.
    pub purpose: Purpose,
    /// The request, as a dry run.
    pub request: UndoRequest,
    /// Its plan.
    pub report: UndoReport,
}

/// The kinds of [`Way`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Leaves one column as it is.
    KeepColumn,
    /// Reverts what was asked for, with further writes or options.
    Complete,
    /// Also reverts the columns to which later writes have assigned the values that they had.
    IgnoreReassignments,
    /// Reverts only the tables that have lost data.
    Tables,
    /// Copies the lost values of one table.
    Copy,
}

impl Way {
    /// The options of `rqctl undo` for this way, without those that `known` already has.
    pub fn options(&self, known: &UndoRequest) -> Vec<String> {
        let request = &self.request;
        let mut options = Vec::new();
        for (option, values, known) in [
            ("--table", &request.writes.tables[..], &known.writes.tables[..]),
            ("--as", request.copy.as_slice(), known.copy.as_slice()),
            ("--keep-column", &request.keep_columns, &known.keep_columns),
        ] {
            for value in values.iter().filter(|value| !known.contains(value)) {
                if value.starts_with('-') {
                    options.push(format!("{option}={value}"));
                } else {
                    options.extend([option.to_owned(), value.clone()]);
                }
            }
        }
        for (column, value) in &request.fill {
            if !known.fill.contains_key(column) {
                options.extend(["--fill".to_owned(), format!("{column}={value}")]);
            }
        }
        if request.set_aside && !known.set_aside {
            options.push("--set-aside".to_owned());
        }
        if request.ignore_reassignments && !known.ignore_reassignments {
            options.push("--ignore-reassignments".to_owned());
        }
        if request.skip_conflicts && !known.skip_conflicts {
            options.push("--skip-conflicts".to_owned());
        }
        if request.confirm {
            options.extend(self.report.newest.map(|newest| format!("--confirm={newest}")));
        }
        options
    }
}

/// Tries the alternatives to a request whose `report` is a refusal or has conflicts. `plan` runs
/// a dry run, and returns `None` if that fails.
pub async fn ways(
    request: &UndoRequest,
    report: &UndoReport,
    mut plan: impl AsyncFnMut(&UndoRequest) -> Option<UndoReport>,
) -> Vec<Way> {
    let mut request = UndoRequest { dry_run: true, token: String::new(), ..request.clone() };
    let mut ways = Vec::new();
    let mut keeping = request.clone();
    let mut may_have_reassignments = has_reassignments(report);
    if let Some(column) = column_to_keep(report) {
        // The conflicts in that column may hide reassignments of the others.
        keeping.keep_columns.push(column);
        let way = complete(Purpose::KeepColumn, keeping.clone(), &mut plan).await;
        may_have_reassignments |= way.as_ref().is_none_or(|way| has_reassignments(&way.report));
        ways.extend(way);
    }
    let purpose = if request.copy.is_some() { Purpose::Copy } else { Purpose::Complete };
    let mut amended = request.clone();
    if amend(&mut amended, report) {
        ways.extend(complete(purpose, amended, &mut plan).await);
    }
    if may_have_reassignments && !std::mem::replace(&mut keeping.ignore_reassignments, true) {
        ways.extend(complete(Purpose::IgnoreReassignments, keeping, &mut plan).await);
    }
    if request.copy.is_some() {
        return ways;
    }
    let mut tables = report.damaged_tables.clone();
    // What a part of a rebuild has lost shows only in the whole.
    if report.refusal.is_some()
        && !report.is_migration
        && add_writes(&mut request, &report.required_writes)
    {
        tables = plan(&request).await.map(|report| report.damaged_tables).unwrap_or_default();
    }
    let is_whole = request.writes.tables.is_empty();
    let is_stuck = report.refusal.is_some() || !report.schema_conflicts.is_empty();
    let has_conflicts =
        |table: &String| report.tables.get(table).is_some_and(|plan| plan.conflicts > 0);
    tables.retain(|table| {
        (is_whole || has_name(&request.writes.tables, table))
            && (is_stuck || report.is_migration || has_conflicts(table))
    });
    let mut copies = Vec::new();
    for table in tables.into_iter().take(TABLES_MAX) {
        let copy = UndoRequest {
            copy: Some(format!("{table}_lost")),
            ..restricted(&request, vec![table])
        };
        copies.extend(complete(Purpose::Copy, copy, &mut plan).await);
    }
    if is_whole && is_stuck {
        let losers = copies.iter().flat_map(|copy| copy.request.writes.tables.clone());
        ways.extend(revert_tables(&request, losers.collect(), &mut plan).await);
    }
    ways.append(&mut copies);
    ways
}

fn has_reassignments(report: &UndoReport) -> bool {
    report.tables.values().any(|table| table.reassigned > 0)
}

/// Finds a request for as many of the tables as can get their data back.
async fn revert_tables(
    request: &UndoRequest,
    tables: Vec<String>,
    plan: &mut impl AsyncFnMut(&UndoRequest) -> Option<UndoReport>,
) -> Option<Way> {
    let mut candidates: Vec<_> = tables.iter().rev().map(|table| vec![table.clone()]).collect();
    candidates.extend((tables.len() > 1).then_some(tables));
    while let Some(tables) = candidates.pop() {
        let Some(way) = complete(Purpose::Tables, restricted(request, tables), plan).await else {
            continue;
        };
        // Emptying a new column could destroy the only copy of converted values.
        if way.report.tables.values().all(|table| table.added_columns.is_empty())
            && way.request.writes.ids == request.writes.ids
        {
            return Some(way);
        }
    }
    None
}

fn restricted(request: &UndoRequest, tables: Vec<String>) -> UndoRequest {
    let mut restricted =
        UndoRequest { writes: request.writes.clone(), dry_run: true, ..UndoRequest::default() };
    restricted.writes.tables = tables;
    restricted
}

/// Amends a request until it can be planned.
async fn complete(
    purpose: Purpose,
    mut request: UndoRequest,
    plan: &mut impl AsyncFnMut(&UndoRequest) -> Option<UndoReport>,
) -> Option<Way> {
    for _ in 0..PLANS_MAX {
        let report = plan(&request).await?;
        // The journal must stay true: its rows are never skipped, and go with all their statements.
        let journal = report.tables.iter().find(|(name, _)| is_migration_journal(name));
        if journal.is_some() && add_writes(&mut request, &report.related_writes) {
            continue;
        }
        if report.outcome == UndoOutcome::Planned {
            let is_safe = report.stale_indexes.is_empty()
                && journal.is_none_or(|(_, plan)| plan.conflicts == 0);
            return is_safe.then_some(Way { purpose, request, report });
        }
        if !amend(&mut request, &report) {
            break;
        }
    }
    None
}

/// Adds what a report asks for, and returns whether there was anything to add.
fn amend(request: &mut UndoRequest, report: &UndoReport) -> bool {
    if add_writes(request, &report.required_writes) {
        return true;
    }
    if report.free_name.is_some() {
        request.copy.clone_from(&report.free_name);
        return true;
    }
    if !report.unfilled.is_empty() {
        request.fill.extend(report.unfilled.clone());
        return true;
    }
    let conflicts = &report.schema_conflicts;
    let option = match report.outcome {
        UndoOutcome::Unconfirmed => &mut request.confirm,
        UndoOutcome::Conflicts if conflicts.is_empty() => &mut request.skip_conflicts,
        UndoOutcome::Conflicts if conflicts.iter().all(|conflict| conflict.can_set_aside) => {
            &mut request.set_aside
        }
        _ => return false,
    };
    !std::mem::replace(option, true)
}

/// Adds writes to a request that names its writes, and returns whether any was missing.
fn add_writes(request: &mut UndoRequest, writes: &[WriteId]) -> bool {
    let ids = &mut request.writes.ids;
    if ids.is_empty() || writes.iter().all(|write| ids.contains(write)) {
        return false;
    }
    *ids = ids.iter().chain(writes).copied().collect::<BTreeSet<_>>().into_iter().collect();
    true
}

/// The column with the most conflicts, unless the statements have set no other.
fn column_to_keep(report: &UndoReport) -> Option<String> {
    let mut assigned = Vec::new();
    for sql in report.writes.iter().flat_map(|write| &write.statements) {
        let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
        for [before, name, after] in tokens.array_windows() {
            if (before.is_word("SET") || before.text == ",") && after.text == "=" {
                assigned.extend(name.name().map(String::from));
            }
        }
    }
    let mut best = None;
    for table in report.tables.values() {
        for (column, rows) in &table.conflicts_by_column {
            let others = || table.columns.iter().filter(|other| *other != column);
            // Keeping the damage in order to revert a time stamp would help nobody.
            if others().any(|other| has_name(&assigned, other) && !is_bookkeeping(other)) {
                best = best.max(Some((!has_name(&assigned, column), *rows, column)));
            }
        }
    }
    best.map(|(_, _, column)| column.clone())
}

/// Whether the name is usual for a column that an application sets in every write.
fn is_bookkeeping(column: &str) -> bool {
    let column = column.to_ascii_lowercase();
    ["update", "modified", "version"].iter().any(|word| column.contains(word))
}
