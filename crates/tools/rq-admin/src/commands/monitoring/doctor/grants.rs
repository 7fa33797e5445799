//! Finds grants that name nothing in the schema, and permissions that bypass grants.

use std::collections::{BTreeMap, BTreeSet};

use rq_client::Client;
use rq_health::{Check, Cluster, Problem, Severity};
use rq_sql::{
    grants::{ALL_TABLES, Grant},
    literal::quote_text,
};
use rq_terminal::{failure::Failure, results::first_column_texts};

use super::schema::read;

/// Reviews the users of the first member that has any grants. `status` reports members that differ.
pub(super) async fn review(client: &Client, cluster: &Cluster) -> Vec<Problem> {
    let states = cluster.members.iter().flat_map(|member| &member.state);
    let mut reports = states.filter_map(|state| state.details.users()?.restrictions.as_ref());
    let Some(report) = reports.next() else { return Vec::new() };

    let mut problems = Vec::new();
    for (user, permission) in &report.bypassed {
        let what = format!("the permission {permission} lets user {user:?} bypass its grants");
        let advice =
            "remove that permission from the user and from *, or give it to a separate user";
        problems.push(Problem::new(what, advice).rated(Check::Auth, Severity::Warning));
    }
    if let Err(failure) = find_unmatched(client, &report.grants, &mut problems).await {
        let what = format!("the grants were not compared with the schema: {}", failure.message);
        let advice = "run doctor as a user with the query permission";
        problems.push(Problem::new(what, advice).rated(Check::Auth, Severity::Note));
    }
    problems
}

/// Adds a problem for each grant whose table or column does not exist.
async fn find_unmatched(
    client: &Client,
    grants: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) -> Result<(), Failure> {
    let tables = "SELECT lower(name) FROM sqlite_schema WHERE type IN ('table', 'view')";
    let tables = BTreeSet::from_iter(first_column_texts(read(client, tables).await?));

    for (text, user) in grants {
        let Ok(Some(Grant { table, column, .. })) = Grant::parse(text) else { continue };
        let missing = match column {
            _ if table == ALL_TABLES => continue,
            _ if !tables.contains(&table) => "table or view",
            Some(column) if !has_column(client, &table, &column).await? => "column",
            _ => continue,
        };
        let what = format!("the grant {text:?} of user {user:?} names no {missing}");
        let advice = "correct or remove it; a grant does not follow a rename, and applies to \
                      whatever gets that name later";
        problems.push(Problem::new(what, advice).rated(Check::Auth, Severity::Warning));
    }
    Ok(())
}

async fn has_column(client: &Client, table: &str, column: &str) -> Result<bool, Failure> {
    let sql = format!("SELECT lower(name) FROM pragma_table_xinfo({})", quote_text(table));
    Ok(first_column_texts(read(client, &sql).await?).iter().any(|name| name == column))
}
