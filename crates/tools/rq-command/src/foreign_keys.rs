//! Begins a [`Review`] of foreign keys for a cluster, and names the switch in the errors that follow from it.

use rq_api::{
    headers,
    params::Params,
    paths,
    results::{Cell, Received, StatementResult},
};
use rq_client::{Client, Effect, Error, Statement};
use rq_sql::{
    foreign_keys::{DISABLE, Review, Schema, Undecided},
    sqlite_messages::is_caused_by_foreign_keys,
};
pub use rq_sqlite::{ends_with_request, is_true};
use rq_terminal::{
    failure::{Exit, Failure},
    results::{self, first_rows},
};

/// The comments keep these queries out of the statistics.
const VERSION: &str = "/*rq*/PRAGMA schema_version";
const ENFORCEMENT: &str = "/*rq*/PRAGMA foreign_keys";

/// The error of a [`probe`] that has found something.
const PROBE_ERROR: &str = "integer overflow";

/// SQLite's number for a state of the schema; `None` if the tools cannot read it, or need not.
pub type SchemaVersion = Option<Cell>;

/// Reads the schema, and begins to review a script. `choice` is that of the flag or the profile.
///
/// # Errors
/// The schema cannot be read, or the server cannot follow the choice.
#[crate::boxed(?Send)]
pub async fn begin_review(
    client: &Client,
    choice: Option<bool>,
) -> Result<(Review, SchemaVersion), Failure> {
    let queries = [VERSION, ENFORCEMENT, Schema::QUERY].map(Statement::new);
    let mut response =
        match client.begin(paths::QUERY, Effect::Read, &queries, &Params::default()).await {
            Err(Error::Unauthorized { .. }) => {
                return Ok((Review::new(probe_schema(client).await?, false, choice), None));
            }
            response => response?,
        };
    let is_rq = response.release().is_some() || response.headers().contains_key(headers::LEVEL);
    let received = Received::decode(&response.bytes().await?)
        .map_err(|error| response.lost(format!("invalid response: {error}")))?;
    if let Some(message) = received.error {
        return Err(response.failure(message).into());
    }

    let mut tables = received.results.into_iter().map(results::rows);
    let mut next = || tables.next().unwrap_or(Ok(Vec::new()));
    let version = next()?.into_iter().flatten().next();
    let nodes_enforce = next()? == [[Cell::Integer(1)]];
    if is_rq {
        let definitions = results::first_column_texts(next()?);
        let schema = Schema::of(definitions.iter().map(String::as_str));
        return Ok((Review::new(schema, nodes_enforce, choice), version));
    }

    // All clients of rqlite share one connection, so a PRAGMA there would affect the application.
    if choice.is_some_and(|choice| choice != nodes_enforce) {
        let message = "on rqlite, only the nodes' -fk decides whether foreign keys are enforced; remove --fk, RQ_FK, or \
                       fk from the profile";
        return Err(Failure::new(Exit::Incompatible, message));
    }
    Ok((Review::new(Schema::default(), true, None), None))
}

/// Reads the current version of the schema.
///
/// # Errors
/// The query fails.
#[crate::boxed(?Send)]
pub async fn schema_version(client: &Client) -> Result<SchemaVersion, Failure> {
    let received = client.query(&[Statement::new(VERSION)], &Params::default()).await?;
    Ok(first_rows(received)?.into_iter().flatten().next())
}

/// Finds out, for a user who may only write, whether a write could concern a foreign key.
async fn probe_schema(client: &Client) -> Result<Schema, Failure> {
    let keys = "sqlite_schema AS child, pragma_foreign_key_list(child.name) AS key WHERE child.type = 'table'";
    if !probe(client, keys).await? {
        return Ok(Schema::default());
    }
    let actions = format!(
        "{keys} AND NOT (SELECT * FROM pragma_foreign_keys) \
         AND (key.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR key.on_update NOT IN ('NO ACTION', 'RESTRICT'))"
    );
    let has_actions = probe(client, &actions).await?;
    let indirect = "sqlite_schema WHERE type = 'trigger' OR sql LIKE '%conflict%replace%'";
    Ok(Schema::unreadable(has_actions, has_actions && probe(client, indirect).await?))
}

/// Sends a write that changes nothing, and fails if `source` has a row. Returns whether it has one.
async fn probe(client: &Client, source: &str) -> Result<bool, Failure> {
    let sql = format!("/*rq*/SELECT abs(-9223372036854775807 - EXISTS (SELECT 1 FROM {source}))");
    let received = match client.execute(&[Statement::new(&sql)], &Params::default()).await {
        Err(Error::Unauthorized { .. }) => client.load(sql.into()).await?,
        received => received?,
    };
    match received.results.into_iter().next() {
        Some(StatementResult::Error { message, .. }) if message.contains(PROBE_ERROR) => Ok(true),
        result => result.map_or(Ok(false), |result| results::rows(result).map(|_| false)),
    }
}

/// The refusal of a statement that could cascade.
pub fn refusal(undecided: &Undecided) -> Failure {
    let message = format!(
        "{undecided}. The statement was not run. Add --fk to run them, or --fk=false to ignore foreign keys, which can \
         leave orphans. RQ_FK=true or false decides for all tools, as does rqctl profile set NAME --fk"
    );
    Failure::new(Exit::Refused, message)
}

/// Names the switch, if the `pragma` that a tool has sent may have caused an error.
pub fn advice(pragma: Option<&str>, message: &str) -> Option<&'static str> {
    let is_enforced = pragma.is_some_and(|pragma| pragma != DISABLE);
    (is_enforced && is_caused_by_foreign_keys(message))
        .then_some("The tools enforce foreign keys; --fk=false or RQ_FK=false turns that off")
}

/// Adds the [`advice`] to a failure.
pub fn explain(pragma: Option<&str>, mut failure: Failure) -> Failure {
    if let Some(advice) = advice(pragma, &failure.message) {
        failure.message += &format!("\n{advice}");
    }
    failure
}
