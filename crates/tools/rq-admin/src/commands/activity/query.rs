//! `query`: lists and cancels running reads and writes, and shows the statistics by statement.

use rq_api::{
    bodies::{Running, StatementCounts, Statements},
    paths,
};
use rq_client::{Client, Error, Method, Request, Upload};
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MemberRequests as _, list_members},
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report, table, table_without},
    terminal::Danger,
};
use serde_json::json;

use super::{MemberReport, Reports, format_seconds, running, statements};
use crate::cli::Query;

/// The default number of statements in a table.
const TABLE_STATEMENTS: usize = 20;

/// `query`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: &Query) -> Result<(), Failure> {
    let client = context.client()?;
    let cluster = list_members(&client).await?.require_members()?;
    let running =
        async || Reports::of_json(&client, &cluster, paths::RUNNING).await.require_any("reads");
    match command {
        Query::List => list(context, &running().await?),
        Query::Cancel { id } => {
            // An unreachable node must not look as if the read had ended.
            if let Some((node, _)) = id.rsplit_once('/') {
                cluster.member(node)?.client(&client)?;
            }
            cancel(context, &running().await?, id).await
        }
        Query::Stats { sort, limit } => {
            let reports = Reports::<Statements>::of_json(&client, &cluster, paths::STATEMENTS)
                .await
                .require_any("statistics")?;
            let mut ranked = statements::ranked(
                reports.iter().flat_map(|report| &report.body.statements),
                *sort,
            );
            let limit =
                limit.or((context.global.output == Format::Table).then_some(TABLE_STATEMENTS));
            let conflicts = conflict_table(&ranked);
            ranked.truncate(limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX));
            let text = if ranked.is_empty() {
                "No statement has run yet.\n".to_owned()
            } else {
                table(&statements::HEADINGS, ranked.iter().map(statements::cells)) + &conflicts
            };
            context.print(&Report {
                data: json!(ranked),
                names: ranked.into_iter().map(|counts| counts.sql).collect(),
                text,
            })
        }
    }
}

/// Cancels the read, the write or the transaction at a path of one member.
pub(super) async fn delete(member: &Client, path: &str) -> Result<(), Failure> {
    let request = Request { method: Method::DELETE, ..Request::post(path, Upload::empty()) };
    let response = async { member.send(request).await?.accept().await };
    match response.await {
        Ok(_) => Ok(()),
        Err(Error::Refused { status: 409, message, .. }) => {
            Err(Failure::new(Exit::Refused, message))
        }
        Err(error) => Err(error.into()),
    }
}

fn list(context: &Context, reports: &[MemberReport<Running>]) -> Result<(), Failure> {
    let queries = running::all(reports);
    let mut rows = Vec::new();
    for query in &queries {
        let [user, client] =
            [&query.user, &query.client].map(|name| name.clone().unwrap_or_else(|| "-".to_owned()));
        let level = if query.kind == "read" { &query.level } else { query.kind };
        let age = format_seconds(query.seconds);
        rows.push(vec![query.id.clone(), age, user, client, level.to_owned(), query.sql.clone()]);
    }
    let text = if rows.is_empty() {
        "No long read or write is running.\n".to_owned()
    } else {
        table_without(&["LEVEL"], &["ID", "AGE", "USER", "CLIENT", "LEVEL", "STATEMENT"], rows)
    };
    let names = queries.iter().map(|query| query.id.clone()).collect();
    context.print(&Report { data: json!(queries), names, text })
}

async fn cancel(
    context: &Context,
    reports: &[MemberReport<Running>],
    id: &str,
) -> Result<(), Failure> {
    let Some(query) = running::all(reports).into_iter().find(|query| query.id == id) else {
        let list = context.command(&["query", "list"]);
        let message = format!(
            "no read or write {id} is running; it may have finished. For the IDs, run: {list}"
        );
        return Err(Failure::new(Exit::NotFound, message));
    };
    let (kind, age) = (query.kind, format_seconds(query.seconds));
    let mut change = format!("This cancels {kind} {id}, running for {age}");
    if kind == "write" {
        change += ", and any writes that share its log entry";
    }
    if !context
        .agree_connected(&change, Some(&Danger::Moderate), &[format!("DELETE {}", query.path)])
        .await?
    {
        return Ok(());
    }
    delete(&query.member, &query.path).await?;
    context.done(&format!("cancelled {kind} {id}"), id, json!({ "id": id, "changed": true }))
}

/// Lists the statements whose results have changed most often. They are rarely the slowest ones.
fn conflict_table(statements: &[StatementCounts]) -> String {
    let mut changed: Vec<_> = statements.iter().filter(|counts| counts.conflicts > 0).collect();
    if changed.is_empty() {
        return String::new();
    }
    changed.sort_by_key(|counts| std::cmp::Reverse(counts.conflicts));
    changed.truncate(TABLE_STATEMENTS);
    let rows = changed.iter().map(|counts| vec![counts.conflicts.to_string(), counts.sql.clone()]);
    format!("\n{}", table(&["CONFLICTS", "STATEMENT WHOSE RESULT CHANGED"], rows))
}
