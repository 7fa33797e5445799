//! `query`: lists and cancels running reads, and shows the statistics by statement.

use rq_api::{
    bodies::{Running, RunningRead, StatementCounts, Statements},
    paths,
};
use rq_client::{Client, Method, Request, Upload};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report, table, table_without},
    terminal::{Danger, warn},
};
use serde_json::json;

use super::{MemberReport, Reports, format_seconds, statements};
use crate::{
    Context,
    cli::Query,
    cluster::{Cluster, ClusterRequests as _, MemberRequests as _},
};

/// The default number of statements in a table.
const TABLE_STATEMENTS: usize = 20;

/// `query`.
pub async fn run(context: &Context, command: &Query) -> Result<(), Failure> {
    let client = context.client()?;
    let cluster = Cluster::list(&client).await?.require_members()?;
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

/// The reads of all members, longest first, each with its ID in the cluster.
pub(super) fn reads(
    reports: &[MemberReport<Running>],
) -> Vec<(String, &MemberReport<Running>, &RunningRead)> {
    let mut reads = Vec::new();
    for report in reports {
        reads.extend(
            report
                .body
                .reads
                .iter()
                .map(|read| (format!("{}/{}", report.node, read.id), report, read)),
        );
    }
    reads.sort_by(|(.., left), (.., right)| right.seconds.total_cmp(&left.seconds));
    reads
}

/// Cancels the read or the transaction at a path of one member.
pub(super) async fn delete(member: &Client, path: &str) -> Result<(), Failure> {
    member
        .send(Request { method: Method::DELETE, ..Request::post(path, Upload::empty()) })
        .await?
        .accept()
        .await?;
    Ok(())
}

fn list(context: &Context, reports: &[MemberReport<Running>]) -> Result<(), Failure> {
    let (mut documents, mut names, mut rows) = (Vec::new(), Vec::new(), Vec::new());
    for (id, report, read) in reads(reports) {
        let mut document = json!(read);
        (document["id"], document["node"]) = (json!(id), json!(report.node));
        documents.push(document);
        let [user, client] =
            [&read.user, &read.client].map(|name| name.clone().unwrap_or_else(|| "-".to_owned()));
        rows.push(vec![
            id.clone(),
            format_seconds(read.seconds),
            user,
            client,
            read.level.clone(),
            read.sql.clone(),
        ]);
        names.push(id);
    }
    let text = if rows.is_empty() {
        "No long read is running.\n".to_owned()
    } else {
        table_without(&["LEVEL"], &["ID", "AGE", "USER", "CLIENT", "LEVEL", "STATEMENT"], rows)
    };
    if let Some(write) = reports.iter().find_map(|report| report.body.writes.first()) {
        let sql = write.sql.as_ref().map(|sql| format!(" ({sql})")).unwrap_or_default();
        warn(&format!(
            "the write in log entry {}{sql} has run for {} s, and cannot be cancelled; see rqctl status",
            write.index, write.seconds
        ));
    }
    context.print(&Report { data: json!(documents), names, text })
}

async fn cancel(
    context: &Context,
    reports: &[MemberReport<Running>],
    id: &str,
) -> Result<(), Failure> {
    let Some((_, report, read)) = reads(reports).into_iter().find(|(known, ..)| known == id) else {
        let list = context.command(&["query", "list"]);
        return Err(Failure::new(
            Exit::NotFound,
            format!(
                "no read {id} is running; for the IDs, which have the form NODE/NUMBER, run: {list}"
            ),
        ));
    };
    let path = format!("{}/{}", paths::RUNNING, read.id);
    let change = format!("This cancels read {id}, running for {}", format_seconds(read.seconds));
    if !context.agree(&change, Some(&Danger::Moderate), &[format!("DELETE {path}")])? {
        return Ok(());
    }
    delete(&report.client, &path).await?;
    context.done(&format!("cancelled read {id}"), id, json!({ "id": id, "changed": true }))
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
