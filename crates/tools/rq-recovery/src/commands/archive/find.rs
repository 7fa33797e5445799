//! `archive find`: finds the last restore point at which a query is true, by querying points in place.

use std::{path::Path, time::Duration};

use rq_archive::{At, Catalog, Error, Found, Point, find_last};
use rq_command::Context;
use rq_sql::sqlite_messages::{missing_column, missing_table};
use rq_sql::{
    Column, End, ErrorKind, ResultSink, Rights, SinkError, SqlError, Statement, ValueRef,
};
use rq_sqlite::Query;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::Progress,
    report::Report,
};
use rq_text::counted;
use serde_json::json;

use super::store::with;
use crate::backup::integrity::scratch;

/// Why the search ended early.
enum Stop {
    Archive(Error),
    Query(String),
}

/// The outcome of a search.
struct Search {
    found: Found,
    /// The number of restore points searched.
    count: usize,
    /// The point found, and the next one.
    points: Vec<Point>,
    /// SQLite's message if the query names a table or column that every tested point lacks.
    missing: Option<String>,
}

/// `archive find`.
pub(super) async fn find(
    context: &Context,
    catalog: Catalog,
    sql: String,
    at: At,
) -> Result<(), Failure> {
    let (directory, progress) =
        (scratch()?, Progress::begin("searching", None, context.progress()));
    let path = directory.path().to_owned();
    let searching = with(&catalog, move |catalog| match search(catalog, &sql, at, &path) {
        Ok(search) => Ok(Ok(search)),
        Err(Stop::Query(problem)) => {
            Ok(Err(Failure::new(Exit::Sql, format!("--until: {problem}"))))
        }
        Err(Stop::Archive(error)) => Err(error),
    });
    let Search { found, count, points, missing } = searching.await??;
    drop(progress);
    let Some(point) = points.first() else {
        let extent = match found.tested == count {
            true => format!("any of the {}", counted(count, "restore point")),
            false => format!(
                "the {} of {count} restore points that were tested; if it was true only briefly, give a time shortly after that with --at",
                found.tested
            ),
        };
        let cause = missing.map_or_else(String::new, |message| format!(" ({message})"));
        return Err(Failure::new(
            Exit::NotFound,
            format!("the query{cause} is not true at {extent}"),
        ));
    };
    let (url, name, next) =
        (catalog.archive.to_string(), format!("tx{}", point.txid), points.get(1));
    let text = match next {
        Some(next) => {
            let restore = context.command(&["restore", "run", &url, "--at", &name]);
            format!(
                "The query is last true at {point}\nIt is false at the next point, {next}\nTo restore: {restore}\nTo restore one table and keep the others, add: --table NAME\n"
            )
        }
        None => {
            rq_terminal::terminal::warn(
                "the query is still true at the last restore point that was searched",
            );
            format!("The query is last true at {point}\n")
        }
    };
    let data = json!({ "url": url, "point": point, "next": next, "tested": found.tested });
    context.print(&Report { data, names: vec![name], text })
}

fn search(catalog: &mut Catalog, sql: &str, at: At, scratch: &Path) -> Result<Search, Stop> {
    let last = catalog.plan(at).map_err(Stop::Archive)?.point.txid;
    let txids: Vec<_> = catalog.txids().into_iter().filter(|txid| *txid <= last).collect();
    let (statements, mut missing, mut has_run) = ([Statement::new(sql)], None, false);
    let found = find_last(txids.len(), |position| {
        let (point, readers) =
            catalog.view(At::Txid(txids[position]), scratch).map_err(Stop::Archive)?;
        let mut answer = Answer::default();
        let query = Query::new(&statements, &Rights::Unrestricted);
        readers.query(&query, &mut answer).map_err(|error| Stop::Query(error.to_string()))?;
        match answer.end {
            Some(End::Error(error)) if is_missing_object(&error) => missing = Some(error.message),
            Some(End::Error(error)) => {
                return Err(Stop::Query(format!("{}, at {point}", error.message)));
            }
            Some(End::Rows) => has_run = true,
            _ => return Err(Stop::Query("this is not a query".to_owned())),
        }
        answer.value.unwrap_or(Ok(false)).map_err(|problem| Stop::Query(problem.to_owned()))
    })?;
    let neighbours =
        found.position.map_or(&[][..], |position| &txids[position..txids.len().min(position + 2)]);
    let points = catalog.points(neighbours).map_err(Stop::Archive)?;
    Ok(Search { found, count: txids.len(), points, missing: missing.filter(|_| !has_run) })
}

/// Whether a table or column does not exist at a point. That makes the query false: it may have been dropped.
fn is_missing_object(error: &SqlError) -> bool {
    error.kind == ErrorKind::Sql
        && missing_table(&error.message).or(missing_column(&error.message)).is_some()
}

/// Receives the result of the query.
#[derive(Default)]
struct Answer {
    /// Whether it is true, or why it is no truth value; `None` without a row.
    value: Option<Result<bool, &'static str>>,
    end: Option<End>,
}

impl ResultSink for Answer {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        self.value = Some(match (&self.value, row) {
            (None, [ValueRef::Integer(number)]) => Ok(*number != 0),
            (None, [ValueRef::Real(number)]) => Ok(*number != 0.0),
            (None, [ValueRef::Null]) => Ok(false),
            _ => Err("the query must return one number, as in SELECT count(*) > 0 FROM users"),
        });
        Ok(())
    }

    fn end(&mut self, end: End, _: Duration) {
        self.end = Some(end);
    }

    fn reset(&mut self) {
        *self = Self::default();
    }
}
