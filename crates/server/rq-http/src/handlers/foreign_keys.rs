//! `/console/foreign-keys`: reviews a script for the console, as `rqsh` and `rqctl` do for themselves.

use std::collections::BTreeMap;

use rq_api::params::Level;
use rq_node::{Error, Request, ends_with_request};
use rq_sql::{
    Outcome, Statement, Value,
    classify::{kind, pragma_assignment},
    foreign_keys::{Review, Schema},
    script::{Carryover, Need, Plan, Reason, Refusal, Savepoints, Span, Survey},
};
use serde_json::json;

use crate::{
    handlers::statements,
    server::{error, respond::Reply, service::HttpCall},
};

/// A statement without any effect.
const SKIPPED: &str = "SAVEPOINT rq_skipped; RELEASE rq_skipped";

/// The statements of one request.
struct Batch {
    /// The index of its first statement.
    first: usize,
    /// The index after its last statement.
    end: usize,
    /// The index after the last statement that could share a transaction with it.
    limit: usize,
    /// Why the statements form one transaction, if the script has not begun that.
    reason: Option<String>,
}

/// Returns the requests and the PRAGMAs that the statements need, or why they are refused. Nothing is run.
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
    let texts: Vec<_> = statements.iter().map(|statement| statement.sql.as_str()).collect();
    let mut survey = match begin(call, choice, &texts).await {
        Ok(survey) => survey,
        Err(error) => return error::json_reply(call, &error),
    };
    texts.iter().for_each(|sql| survey.add(sql));

    let body = match survey.finish() {
        Plan { refusal: Some((_, Refusal::Undecided(undecided))), .. } => {
            json!({ "refusal": undecided.to_string() })
        }
        Plan { refusal: Some((step, Refusal::Lost(need))), .. } => json!({ "error": format!(
            "Not run: statement {} needs {need}, which ends with the commit that VACUUM or PRAGMA foreign_keys requires. \
             Move that statement to the start or the end.",
            step + 1
        ) }),
        Plan { spans, review, .. } => describe(&texts, &spans, review.as_ref()),
    };
    call.counted_json(body.to_string().into_bytes())
}

/// Describes a script that may run. `console/foreign-keys.js` documents the fields.
fn describe(texts: &[&str], spans: &[Span], review: Option<&Review>) -> serde_json::Value {
    let (batches, is_closed) = divide(texts, spans);
    let is_setting = |index: &usize| {
        pragma_assignment(texts[*index]).is_some_and(|(name, _)| ends_with_request(&name))
    };
    let batch_json = |Batch { first, end, limit, reason }: &Batch| json!({ "first": first, "end": end, "limit": limit, "reason": reason });
    // A session keeps its counters.
    let obstacle = spans.iter().find(|span| !matches!(span.reason, Reason::Need(Need::Counter(_))));
    json!({
        "pragma": review.and_then(|review| review.pragma().ok()),
        "session": review.and_then(Review::session_pragma),
        "replacements": replacements(texts, &batches),
        "batches": batches.iter().map(batch_json).collect::<Vec<_>>(),
        "isClosed": is_closed,
        "settings": (0..texts.len()).filter(is_setting).collect::<Vec<_>>(),
        "obstacle": obstacle.map(|span| span.reason.to_string()),
    })
}

/// Divides a script into requests, and returns whether it ends all its transactions.
fn divide(texts: &[&str], spans: &[Span]) -> (Vec<Batch>, bool) {
    let mut batches: Vec<Batch> = Vec::new();
    let mut savepoints = Savepoints::default();
    let mut spans = spans.iter().peekable();
    let mut span_end = 0;
    for (index, sql) in texts.iter().enumerate() {
        match batches.last_mut() {
            Some(batch) if savepoints.is_open() || index < span_end => batch.end = index + 1,
            _ => {
                let span = spans.next_if(|span| span.steps.start <= index);
                span_end = span.map_or(0, |span| span.steps.end);
                let reason = span.map(|span| span.reason.to_string());
                batches.push(Batch { first: index, end: index + 1, limit: 0, reason });
            }
        }
        savepoints.follow(&kind(sql), &mut ());
    }

    let mut limit = texts.len();
    for batch in batches.iter_mut().rev() {
        batch.limit = limit.max(batch.end);
        if Survey::needs_commit(texts[batch.first]) {
            limit = batch.first;
        }
    }
    (batches, !savepoints.is_open())
}

/// The statements that have another text within a transactional request, by their indexes.
fn replacements(texts: &[&str], batches: &[Batch]) -> BTreeMap<usize, String> {
    let mut replacements = BTreeMap::new();
    let (mut savepoints, mut carryover) = (Savepoints::default(), Carryover::default());
    for batch in batches {
        for (index, sql) in (batch.first..).zip(&texts[batch.first..batch.end]) {
            // The node rejects a misplaced BEGIN or COMMIT.
            if let Some(enclosed) = savepoints.enclose(sql).filter(|enclosed| *enclosed != [*sql]) {
                replacements.insert(index, enclosed.join("; "));
            }
            let is_ignored = savepoints.is_open()
                && Survey::needs_commit(sql)
                && pragma_assignment(sql).is_some();
            if is_ignored || carryover.drops_temporary_before(sql, batch.first) {
                replacements.insert(index, SKIPPED.to_owned());
            }
            carryover.add(sql);
        }
    }
    replacements
}

/// Reads what a survey of these statements must know about the schema.
async fn begin(call: &HttpCall<'_>, choice: Option<bool>, texts: &[&str]) -> Result<Survey, Error> {
    let definitions = read_schema(call, Schema::QUERY).await?;
    let schema = Schema::of(definitions.iter().map(String::as_str));
    let review = Review::new(schema, call.service.node()?.enforces_foreign_keys(), choice);

    let mut carryover = Carryover::default();
    if texts.iter().any(|sql| Carryover::needs_tables_without_rowid(sql)) {
        carryover
            .add_tables_without_rowid(read_schema(call, Carryover::WITHOUT_ROWID_QUERY).await?);
    }
    Ok(Survey::new(Some(review), carryover, 0))
}

/// Returns the texts of a query about the schema.
async fn read_schema(call: &HttpCall<'_>, query: &str) -> Result<Vec<String>, Error> {
    let request = Request::query(vec![Statement::new(query)], Level::Weak, call.rights.clone());
    let (results, _) = call.service.node()?.run(request, &call.route()).await?.collect().await?;
    let rows = match results.first().map(|result| &result.outcome) {
        Some(Outcome::Rows(table)) => &table.rows,
        _ => return Err(Error::internal("cannot read the schema, so nothing was run")),
    };
    let texts = rows.iter().flatten().filter_map(|value| match value {
        Value::Text(text) => Some(String::from_utf8_lossy(text).into_owned()),
        _ => None,
    });
    Ok(texts.collect())
}
