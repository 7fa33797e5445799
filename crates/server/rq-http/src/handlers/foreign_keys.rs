//! `/console/foreign-keys`: reviews a script for the console, as `rqsh` and `rqctl` do for themselves.

use rq_api::params::Level;
use rq_node::{Error, Request};
use rq_sql::{
    Outcome, Statement, Value,
    foreign_keys::{Review, Schema},
};
use serde_json::json;

use crate::{
    handlers::statements,
    server::{error, respond::Reply, service::HttpCall},
};

/// Returns the PRAGMAs that the statements need, or why they are refused. Nothing is run.
pub(crate) async fn review(call: &mut HttpCall<'_>) -> Reply {
    let choice = match call.head.headers.get("X-Rq-Foreign-Keys") {
        Some(value) if value == "on" => Some(true),
        Some(value) if value == "off" => Some(false),
        _ => None,
    };
    let statements = match statements::read_all(call).await {
        Ok(statements) => statements,
        Err(refusal) => return refusal,
    };
    let mut review = match begin(call, choice).await {
        Ok(review) => review,
        Err(error) => return error::json_reply(call, &error),
    };

    for statement in &statements {
        review.add(&statement.sql);
    }
    let body = match review.pragma() {
        Ok(pragma) => {
            json!({ "pragma": pragma, "session": review.session_pragma(), "drops": review.has_dependents() })
        }
        Err(undecided) => json!({ "refusal": undecided.to_string() }),
    };
    call.counted_json(body.to_string().into_bytes())
}

async fn begin(call: &HttpCall<'_>, choice: Option<bool>) -> Result<Review, Error> {
    let node = call.service.node()?;
    let request =
        Request::query(vec![Statement::new(Schema::QUERY)], Level::Weak, call.rights.clone());
    let (results, _) = node.run(request, &call.route()).await?.collect().await?;
    let rows = match results.first().map(|result| &result.outcome) {
        Some(Outcome::Rows(table)) => &table.rows,
        _ => return Err(Error::internal("cannot read the schema, so nothing was run")),
    };
    let definitions = rows.iter().flatten().filter_map(|value| match value {
        Value::Text(text) => Some(String::from_utf8_lossy(text)),
        _ => None,
    });
    let definitions: Vec<_> = definitions.collect();
    let schema = Schema::of(definitions.iter().map(AsRef::as_ref));
    Ok(Review::new(schema, node.enforces_foreign_keys(), choice))
}
