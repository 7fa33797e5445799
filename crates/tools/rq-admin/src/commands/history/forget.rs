//! `history forget`: erases the writes up to a time on all members.

use jiff::Timestamp;
use rq_api::paths;
use rq_client::{Effect, Error, Request};
use rq_command::Context;
use rq_history::document::{Criteria, ForgetRequest};
use rq_terminal::{
    failure::{Exit, Failure},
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
    let text = format!(
        "the history up to {until:.0} is forgotten; a member that is down erases it when it returns. \
         Copies of the data can remain in:\n  - {}",
        REMAINING_COPIES.join("\n  - ")
    );
    let data = json!({ "forgotten_until": until, "remaining_copies": REMAINING_COPIES });
    context.done(&text, &until.to_string(), data)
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
