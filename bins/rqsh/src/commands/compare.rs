//! `.diff`: runs a read locally on every node, or at every level, to show which results lag or differ.

use std::collections::BTreeMap;

use rq_api::{
    nodes::Contact,
    params::{Level, Params},
    results::Cell,
};
use rq_client::{Client, Statement};
use rq_terminal::{
    failure::{Exit, Failure},
    results::first_rows,
    terminal::{print, printable},
};

use super::arguments::Arguments;
use crate::{
    output::value::literal,
    parameters::bind,
    shell::Shell,
    sql::{self, StatementEffect},
    units::counted,
};

/// The maximum number of differing rows shown per side.
const SHOWN_MAX: usize = 10;

/// A multiset of rows: each row's text, with its number of occurrences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Rows(BTreeMap<String, usize>);

/// The levels to compare. The first is the reference.
const LEVELS: [Level; 4] = [Level::Strong, Level::Linearizable, Level::Weak, Level::None];

/// The result for each node or level.
type LabelledResults = Vec<(String, Result<Rows, Failure>)>;

/// `.diff`. Fails if the results differ or a node does not respond.
pub(super) fn diff(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let text = arguments.text("the statement")?;
    let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    let compares_levels = first.eq_ignore_ascii_case("levels");
    let text = if compares_levels { rest.trim_start() } else { text };
    if sql::effect(text) != StatementEffect::Reads {
        return Err(arguments.wrong("only queries can be compared"));
    }
    let statement = bind(text, &shell.session.parameters)?;
    let (client, connection) = (&shell.connection.client().aside(), &shell.connection);
    let responses = if compares_levels {
        connection.wait(query_levels(client, &statement))?
    } else {
        connection.wait(query_nodes(client, &statement))?
    };
    let silent = responses.iter().find_map(|(name, rows)| {
        let exit = rows.as_ref().err().filter(|failure| failure.exit != Exit::Sql)?.exit;
        Some(Failure::new(exit, format!("{name} did not respond; the others agree")))
    });
    let (report, is_different) = report(responses)?;
    print(printable(&report).as_bytes())?;
    if is_different {
        let who = if compares_levels { "levels" } else { "nodes" };
        let message = format!("the {who} returned different results; under write load, try again");
        return Err(Failure::new(Exit::Invalid, message));
    }
    silent.map_or(Ok(()), Err)
}

/// Compares every result with the first successful one. Returns the report, and whether there are differences.
fn report(responses: LabelledResults) -> Result<(String, bool), Failure> {
    let Some(expected) = responses.iter().find_map(|(_, rows)| rows.as_ref().ok()).cloned() else {
        let failure = responses.into_iter().find_map(|(_, rows)| rows.err());
        return Err(failure.unwrap_or_else(|| Failure::new(Exit::NotReady, "no node responded")));
    };
    let count = |rows: &Rows| counted(rows.count() as u64, "row");
    let (mut report, mut is_different, mut is_first) = (String::new(), false, true);
    for (name, rows) in responses {
        match rows {
            Ok(rows) if is_first => {
                is_first = false;
                report.push_str(&format!("{name}: {}\n", count(&rows)));
            }
            Ok(rows) if rows == expected => report.push_str(&format!("{name}: the same\n")),
            Ok(rows) => {
                is_different = true;
                report.push_str(&format!("{name}: {}, which differ\n", count(&rows)));
                report.push_str(&expected.only(&rows, "  -", SHOWN_MAX));
                report.push_str(&rows.only(&expected, "  +", SHOWN_MAX));
            }
            Err(failure) => {
                is_different |= failure.exit == Exit::Sql;
                report.push_str(&format!("{name}: {}\n", failure.message));
            }
        }
    }
    Ok((report, is_different))
}

/// Runs the query on one host at each level.
async fn query_levels(client: &Client, statement: &Statement) -> Result<LabelledResults, Failure> {
    let mut responses = Vec::new();
    for level in LEVELS {
        responses.push((format!("level {}", level.name()), ask(client, level, statement).await));
    }
    Ok(responses)
}

/// Runs the query on each member's local data, starting with the leader.
async fn query_nodes(client: &Client, statement: &Statement) -> Result<LabelledResults, Failure> {
    let mut nodes = client.nodes(rq_api::params::TIMEOUT.positive().unwrap_or_default()).await?;
    nodes.sort_by_key(|node| !matches!(node.contact, Contact::Reached { is_leader: true, .. }));
    let mut responses = Vec::new();
    for node in nodes {
        let rows = match &node.contact {
            Contact::Reached { api_url, .. } => {
                query_member(client, &node.id, api_url, statement).await
            }
            Contact::Failed { error } => Err(Failure::new(Exit::Unreachable, error.clone())),
        };
        responses.push((format!("node {}", node.id), rows));
    }
    Ok(responses)
}

async fn query_member(
    client: &Client,
    id: &str,
    url: &str,
    statement: &Statement,
) -> Result<Rows, Failure> {
    ask(&client.for_node(id, url)?, Level::None, statement).await
}

async fn ask(client: &Client, level: Level, statement: &Statement) -> Result<Rows, Failure> {
    let params =
        Params { level, exact: true, tagged_blobs: true, tagged_text: true, ..Params::default() };
    let received = client.query(std::slice::from_ref(statement), &params).await?;
    Ok(Rows::of(&first_rows(received)?))
}

impl Rows {
    /// Builds the multiset from result rows.
    pub(super) fn of(rows: &[Vec<Cell>]) -> Self {
        let mut texts = BTreeMap::new();
        for row in rows {
            let text: Vec<_> = row.iter().map(literal).collect();
            *texts.entry(text.join(", ")).or_default() += 1;
        }
        Self(texts)
    }

    /// The total number of rows.
    pub(super) fn count(&self) -> usize {
        self.0.values().sum()
    }

    /// Lists up to `shown_max` rows that occur more often here than in `others`.
    pub(super) fn only(&self, others: &Self, mark: &str, shown_max: usize) -> String {
        let has_more =
            |(row, count): &(&String, &usize)| others.0.get(*row).copied().unwrap_or(0) < **count;
        let found: Vec<_> = self.0.iter().filter(has_more).collect();
        let mut text: String =
            found.iter().take(shown_max).map(|(row, _)| format!("{mark} {row}\n")).collect();
        if found.len() > shown_max {
            text.push_str(&format!("{mark} and {} more\n", found.len() - shown_max));
        }
        text
    }
}
