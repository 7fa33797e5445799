//! `transaction`: lists and aborts open interactive transactions.
//!
//! A transaction's own node knows its age and its statements, and the leader knows its use of the write lock. So both
//! commands query all members.

use std::collections::{BTreeMap, btree_map::Entry};

use futures_util::future::join_all;
use rq_api::{
    bodies::{OpenTransaction, OpenTransactions},
    paths,
};
use rq_command::{
    Context,
    survey::{ClusterRequests as _, list_members},
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table_without},
    terminal::Danger,
};
use rq_text::counted;
use serde_json::json;

use crate::{
    cli::Transaction,
    commands::activity::{MemberReport, Reports},
};

/// The number of characters of a statement that the table shows.
const SQL_CHARACTERS: usize = 60;

type Listing = MemberReport<OpenTransactions>;

/// `transaction`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: &Transaction) -> Result<(), Failure> {
    let client = context.client()?;
    let cluster = list_members(&client).await?.require_members()?;
    let listings = Reports::of_json(&client, &cluster, paths::TRANSACTIONS)
        .await
        .require_any("transactions")?;
    match command {
        Transaction::List => context.print(&report(&listings)),
        Transaction::Abort { id } => abort(context, &listings, *id).await,
    }
}

/// Combines the reports into one entry per transaction, oldest first.
pub(crate) fn merge(listings: &[Listing]) -> Vec<OpenTransaction> {
    let mut by_id = BTreeMap::new();
    for listing in listings {
        for open in &listing.body.transactions {
            let mut other = open.clone();
            let merged = match by_id.entry(&open.id) {
                Entry::Vacant(entry) => {
                    entry.insert(other);
                    continue;
                }
                Entry::Occupied(entry) => entry.into_mut(),
            };
            if open.node == listing.node {
                std::mem::swap(merged, &mut other);
            }
            merged.holds_lock |= other.holds_lock;
            if other.state == "waiting" {
                merged.state = other.state;
            }
        }
    }
    let mut merged: Vec<_> = by_id.into_values().collect();
    merged.sort_by(|a, b| b.age.total_cmp(&a.age));
    merged
}

fn report(listings: &[Listing]) -> Report {
    let merged = merge(listings);
    let row = |open: &OpenTransaction| {
        let mut sql = open.sql.split_whitespace().collect::<Vec<_>>().join(" ");
        if let Some((end, _)) = sql.char_indices().nth(SQL_CHARACTERS) {
            sql.replace_range(end.., "…");
        }
        vec![
            open.id.clone(),
            open.user.clone().unwrap_or_else(|| "-".to_owned()),
            open.node.clone(),
            open.state.clone(),
            if open.holds_lock { "held" } else { "-" }.to_owned(),
            format!("{:.1}s", open.age),
            format!("{:.1}s", open.idle),
            open.statements.to_string(),
            sql,
        ]
    };
    let header =
        ["ID", "USER", "NODE", "STATE", "LOCK", "AGE", "IDLE", "STATEMENTS", "LAST STATEMENT"];
    let mut text = if merged.is_empty() {
        "No transaction is open.\n".to_owned()
    } else {
        table_without(&["STATEMENTS", "IDLE", "NODE"], &header, merged.iter().map(row))
    };
    let waiting: usize = listings.iter().map(|listing| listing.body.waiting_writes).sum();
    if waiting > 0 {
        let writes = counted(waiting, "write");
        text.push_str(&format!(
            "\nAlso waiting for the write lock: {writes} outside transactions\n"
        ));
    }
    Report { names: merged.iter().map(|open| open.id.clone()).collect(), data: json!(merged), text }
}

async fn abort(context: &Context, listings: &[Listing], id: u64) -> Result<(), Failure> {
    let name = format!("{id:016x}");
    let not_open = || {
        let list = context.command(&["transaction", "list"]);
        Failure::new(Exit::NotFound, format!("transaction {name} is not open; see {list}"))
    };
    let open = merge(listings).into_iter().find(|open| open.id == name).ok_or_else(not_open)?;
    let user = open.user.map(|user| format!(" of user {user:?}")).unwrap_or_default();
    let change = format!("This rolls back transaction {name}{user}, open for {:.1} s", open.age);
    let request = format!("DELETE {}/{name}", paths::TRANSACTIONS);
    if !context.agree_connected(&change, Some(&Danger::Moderate), &[request]).await? {
        return Ok(());
    }
    // Either node suffices: its own, or the leader if that lists it.
    let lists_it = |listing: &&Listing| listing.body.transactions.iter().any(|it| it.id == name);
    let requests = listings.iter().filter(lists_it).map(|it| it.client.abort_transaction(id));
    let results = join_all(requests).await;
    if !results.iter().any(|result| matches!(result, Ok(true))) {
        return Err(results.into_iter().find_map(Result::err).map_or_else(not_open, Failure::from));
    }
    context.done(
        &format!("aborted transaction {name}"),
        &name,
        json!({ "id": name, "changed": true }),
    )
}
