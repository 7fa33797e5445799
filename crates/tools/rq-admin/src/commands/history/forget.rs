//! `history forget`: erases the writes up to a time on all members.

use jiff::Timestamp;
use rq_api::{params::Params, paths};
use rq_client::{Effect, Error, Request, Statement};
use rq_command::Context;
use rq_history::document::{Criteria, ForgetRequest};
use rq_sql::{quote_identifier, schema::TableDefinition};
use rq_terminal::{
    failure::{Exit, Failure},
    results::{first_column_texts, first_rows},
    terminal::Danger,
};
use serde_json::json;

use crate::cli::HistoryList;

/// Where the values of forgotten writes may still be found.
const REMAINING_COPIES: [&str; 4] = [
    "the Raft log of each node, until later writes and a snapshot have replaced that part",
    "free pages of the database and its WAL, until VACUUM and later writes overwrite them",
    "backups and the archive, until they are pruned",
    "the recorded change stream, the caches of mounts, and the disks of removed nodes",
];

const VIRTUAL_TABLES: &str =
    "/*rq*/SELECT sql FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL %' ORDER BY name";

/// `history forget`. `list` has the flags that precede the subcommand.
pub(super) async fn forget(
    context: &Context,
    list: &HistoryList,
    until: Timestamp,
) -> Result<(), Failure> {
    if list.filters.criteria(&[]) != Criteria::default()
        || list.row.is_some()
        || list.limit.is_some()
    {
        let message = "history forget erases all writes up to --until, and takes no other filter";
        return Err(Failure::new(Exit::Usage, message));
    }
    if until.as_second() > Timestamp::now().as_second() {
        let message = format!("{until:.0} is in the future; to forget all writes, use --until now");
        return Err(Failure::new(Exit::Usage, message));
    }
    let client = context.without_default_timeout(&context.client()?);
    let body = json!(ForgetRequest { until }).to_string();
    let change = format!(
        "This permanently erases the history up to {until:.0} on all members; those writes can then \
         no longer be listed or undone"
    );
    let danger = Danger::Severe(context.production.clone().unwrap_or_else(|| "history".to_owned()));
    if !context.agree(
        &change,
        Some(&danger),
        &[format!("POST {} {body}", paths::HISTORY_FORGET)],
    )? {
        return Ok(());
    }
    let request = Request {
        content_type: Some("application/json".to_owned()),
        effect: Effect::Write,
        ..Request::post(paths::HISTORY_FORGET, body.into_bytes().into())
    };
    client.send(request).await.map_err(failure)?.accept().await.map_err(failure)?;
    let mut copies = Vec::from_iter(full_text_copies(context).await);
    copies.extend(REMAINING_COPIES.map(str::to_owned));
    let text = format!(
        "the history up to {until:.0} is forgotten; a member that is down erases it when it returns. \
         Copies of the data can remain in:\n  - {}",
        copies.join("\n  - ")
    );
    let data = json!({ "forgotten_until": until, "remaining_copies": copies });
    context.done(&text, &until.to_string(), data)
}

/// Says how to erase deleted words from the full-text indexes, unless there are known to be none.
async fn full_text_copies(context: &Context) -> Option<String> {
    let listing = async {
        let received =
            context.client()?.query(&[Statement::new(VIRTUAL_TABLES)], &Params::default()).await?;
        first_rows(received).map(first_column_texts)
    };
    let names: Vec<_> = match listing.await {
        Ok(definitions) => definitions
            .iter()
            .filter_map(|sql| TableDefinition::parse(sql))
            .filter(|table| matches!(table.module.as_deref(), Some("fts3" | "fts4" | "fts5")))
            .map(|table| quote_identifier(&table.name))
            .collect(),
        // The user may lack the permission to query.
        Err(_) => vec!["NAME".to_owned()],
    };
    let statements: Vec<_> = names
        .iter()
        .map(|name| format!("INSERT INTO {name}({name}) VALUES ('optimize');"))
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "each full-text index, until you run these statements and then repeat this command: {} VACUUM;",
            statements.join(" ")
        )
    })
}

fn failure(error: Error) -> Failure {
    if matches!(error, Error::Refused { status: 404, .. }) {
        let message = "the server has no history of writes; rqctl status shows its version";
        return Failure::new(Exit::Incompatible, message);
    }
    let mut failure = Failure::from(error);
    match failure.exit {
        Exit::Unauthorized => failure.message.push_str("\nThis needs the permission load"),
        Exit::OutcomeUnknown => failure.message.push_str("\nThe command is safe to repeat"),
        _ => {}
    }
    failure
}
