//! `history`: lists writes, the changes of one row, or one write with its rows.

use rq_api::paths::{self, encode_node_id as percent_encode};
use rq_client::{Client, Request};
use rq_command::Context;
use rq_history::{
    WriteId,
    document::{Criteria, WriteList},
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report, table},
    terminal,
};
use serde_json::json;

use super::{forget::forget, text};
use crate::{
    cli::{History, HistoryCommand, HistoryList},
    commands::monitoring::status::age,
};

/// The default number of writes in a table.
const TABLE_WRITES: usize = 50;
/// The most writes in one list, which is held in memory.
const WRITES_MAX: usize = 100_000;

/// `history`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &History) -> Result<(), Failure> {
    match args.command {
        Some(HistoryCommand::Show { id, rows }) => show(context, &args.list, id, rows).await,
        Some(HistoryCommand::Forget { until }) => forget(context, &args.list, until).await,
        None => list(context, &args.list).await,
    }
}

/// `history` without a subcommand.
#[crate::boxed(?Send)]
pub async fn list(context: &Context, args: &HistoryList) -> Result<(), Failure> {
    let client = context.client()?;
    let limit = match args.limit {
        None if context.global.output == Format::Table => TABLE_WRITES,
        None | Some(0) => WRITES_MAX,
        Some(limit) => limit.min(WRITES_MAX),
    };
    let mut criteria = args.filters.criteria(&[]);
    let mut found = WriteList { more: true, ..WriteList::default() };
    while found.more && found.writes.len() < limit {
        // Each response warns of all gaps from the newest write on.
        let next = fetch(&client, &criteria, args, ("limit", limit - found.writes.len())).await?;
        criteria.before = next.writes.last().map(|write| write.id);
        found.writes.extend(next.writes);
        found.oldest = next.oldest;
        (found.more, found.warnings) = (next.more && criteria.before.is_some(), next.warnings);
    }
    let text = match found.writes.as_slice() {
        [] => "No recorded write matches.\n".to_owned(),
        writes if context.global.output == Format::Table && args.schema => {
            text::migration_list(writes)
        }
        writes if context.global.output == Format::Table => {
            text::write_table(writes, args.row.is_some())
        }
        _ => String::new(),
    };
    let names = found.writes.iter().map(|write| write.id.to_string()).collect();
    context.print(&Report { data: json!(found.writes), names, text })?;
    if let Some(oldest) = criteria.before.filter(|_| found.more) {
        let hint = format!("older writes match too; to continue, add --before {oldest}");
        if limit == WRITES_MAX { terminal::warn(&hint) } else { context.say(&hint) }
    }
    if let Some(oldest) = found.oldest.filter(|_| context.global.output == Format::Table) {
        context.say(&format!(
            "the history reaches back to {} ({})",
            text::local_time(oldest),
            age(oldest)
        ));
    }
    found.warnings.iter().for_each(|warning| terminal::warn(warning));
    Ok(())
}

async fn show(
    context: &Context,
    args: &HistoryList,
    id: WriteId,
    rows: usize,
) -> Result<(), Failure> {
    let found =
        fetch(&context.client()?, &args.filters.criteria(&[id]), args, ("rows", rows)).await?;
    let Some(write) = found.writes.first() else {
        found.warnings.iter().for_each(|warning| terminal::warn(warning));
        return Err(Failure::new(
            Exit::NotFound,
            format!("write {id} is not in the history, or has changed nothing"),
        ));
    };
    let undo = match (write.undone_by, &write.cannot_undo) {
        (Some(undo), _) => format!("done by write {undo}"),
        (None, Some(reason)) => format!("not possible, because {reason}"),
        (None, None) => context.command(&["undo", &id.to_string()]),
    };
    let mut fields = vec![("Write", id.to_string()), ("Time", write.time.to_string())];
    fields.extend(write.user.clone().map(|user| ("User", user)));
    fields.extend(write.client.clone().map(|client| ("Client", client)));
    fields.extend((write.requests > 1).then(|| ("Requests", write.requests.to_string())));
    fields.extend(text::statements(write).into_iter().map(|statement| ("Statement", statement)));
    fields.extend((!write.tables.is_empty()).then(|| ("Rows", text::counts(write))));
    fields.extend(write.schema.iter().map(|change| ("Schema", change.clone())));
    fields.push(("Undo", undo));
    let mut text = table(&[], fields.into_iter().map(|(name, value)| vec![name.to_owned(), value]));
    if !write.rows.is_empty() {
        let rows = write
            .rows
            .iter()
            .map(|row| vec![row.table.clone(), text::values(&row.key), text::change(row)]);
        text = text + "\n" + &table(&["TABLE", "KEY", "CHANGE"], rows);
    }
    context.print(&Report { data: json!(write), names: vec![id.to_string()], text })?;
    if write.more_rows {
        found.warnings.iter().for_each(|warning| terminal::warn(warning));
        let cause = if write.rows.len() < rows {
            "a response holds no more"
        } else {
            "--rows sets the number"
        };
        context.say(&format!(
            "only the first {} are shown; {cause}",
            text::quantity(write.rows.len() as u64, "row")
        ));
    }
    Ok(())
}

pub(crate) async fn fetch(
    client: &Client,
    criteria: &Criteria,
    args: &HistoryList,
    limit: (&str, usize),
) -> Result<WriteList, Failure> {
    if args.row.is_some() && criteria.tables.len() != 1 {
        return Err(Failure::new(Exit::Usage, "--row needs exactly one --table"));
    }
    let mut parameters =
        vec![(limit.0, limit.1.to_string()), ("min_rows", criteria.min_rows.to_string())];
    parameters.extend(criteria.ids.iter().map(|id| ("id", id.to_string())));
    parameters.extend(criteria.since.map(|time| ("since", time.to_string())));
    parameters.extend(criteria.until.map(|time| ("until", time.to_string())));
    parameters.extend(criteria.tables.iter().map(|name| ("table", name.clone())));
    parameters.extend(criteria.by.clone().map(|user| ("by", user)));
    parameters.extend(criteria.like.map(|id| ("like", id.to_string())));
    parameters.extend(criteria.before.map(|id| ("before", id.to_string())));
    parameters.extend(args.row.clone().map(|key| ("row", key)));
    parameters.extend(args.schema.then(|| ("schema", "true".to_owned())));
    request_list(client, &parameters).await
}

/// Requests a list of writes with these query parameters.
pub(crate) async fn request_list(
    client: &Client,
    parameters: &[(&str, String)],
) -> Result<WriteList, Failure> {
    let query: Vec<_> = parameters
        .iter()
        .map(|(name, value)| format!("{name}={}", percent_encode(value)))
        .collect();
    let response =
        client.send(Request::get(format!("{}?{}", paths::HISTORY, query.join("&")))).await?;
    let mut response =
        response.accept().await.map_err(|error| text::request_failure(error, "backup"))?;
    serde_json::from_slice(&response.bytes().await?).map_err(|error| {
        Failure::new(Exit::Failed, format!("{} returned an invalid list: {error}", paths::HISTORY))
    })
}
