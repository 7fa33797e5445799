//! Runs a pipeline, and writes its response.

use bytes::Bytes;
use rq_node::StatementOutput;
use rq_sql::classify::begins_with;

use crate::{
    Limits,
    batch::{self, StepOutput},
    encode::Json,
    failure::HranaError,
    request::{BatchStep, Sql, Stmt, StreamRequest},
    runner::{Context, Runner},
    streams::Lease,
};

/// The result of a statement that the session handles itself, such as BEGIN.
const EMPTY_RESULT: &str = r#"{"cols":[],"rows":[],"affected_row_count":0,"last_insert_rowid":null,"query_duration_ms":0.000,"rows_read":0,"rows_written":0}"#;

/// Runs the requests in order. One that fails does not stop the others.
pub(crate) async fn run(
    requests: &[StreamRequest],
    mut lease: Lease,
    context: Context,
    limits: &Limits,
) -> Bytes {
    let mut json = Json::new(limits).with_infinity_as_null(context.nulls_infinity);
    let mut runner = Runner { stream: &mut lease.stream, context };
    json.raw(r#"{"results":["#);
    for request in requests {
        json.write_separator();
        if let Err(failure) = respond(&mut runner, request, &mut json, limits).await {
            json.raw(r#"{"type":"error","error":"#).failure(&failure).raw("}");
        }
    }
    let baton = if requests.last() == Some(&StreamRequest::Close) {
        lease.close();
        None
    } else {
        Some(lease.finish())
    };
    json.raw(r#"],"baton":"#).put(&baton).raw(r#","base_url":null}"#);
    json.into_bytes()
}

/// Runs a request and writes its response, or nothing if it fails.
async fn respond(
    runner: &mut Runner<'_>,
    request: &StreamRequest,
    json: &mut Json,
    limits: &Limits,
) -> Result<(), HranaError> {
    match request {
        StreamRequest::Execute(stmt) => {
            let executed = runner.execute(stmt, None).await?;
            json.attempt(|json| open(json, "execute").raw(r#","result":"#).result(&executed))?;
        }
        StreamRequest::Batch(steps) => {
            open(json, "batch").raw(",");
            Box::pin(run_batch(runner, steps, json, limits)).await;
        }
        StreamRequest::Sequence(sql) => {
            Box::pin(runner.sequence(sql)).await?;
            open(json, "sequence");
        }
        StreamRequest::Describe(sql) => describe(runner, sql, json).await?,
        StreamRequest::StoreSql(id, sql) => {
            runner.store(*id, sql)?;
            open(json, "store_sql");
        }
        StreamRequest::CloseSql(id) => {
            runner.stream.stored.remove(id);
            open(json, "close_sql");
        }
        StreamRequest::GetAutocommit => {
            open(json, "get_autocommit").raw(r#","is_autocommit":"#).put(&runner.is_autocommit());
            if runner.stream.session.is_aborted() {
                json.raw(r#","is_aborted":true"#);
            }
        }
        StreamRequest::Close => {
            if !runner.is_autocommit() {
                runner.execute(&Stmt::new("ROLLBACK"), None).await?;
            }
            open(json, "close");
        }
    }
    json.raw("}}");
    Ok(())
}

/// Begins a successful response of this type.
fn open<'a>(json: &'a mut Json, kind: &str) -> &'a mut Json {
    json.raw(r#"{"type":"ok","response":{"type":""#).raw(kind).raw("\"")
}

async fn describe(runner: &mut Runner<'_>, sql: &Sql, json: &mut Json) -> Result<(), HranaError> {
    let statement = runner.single_statement(sql)?;
    let is_readonly = !statement.intent().is_write();
    let sql = statement.text().to_owned();
    let columns = runner.describe(&sql).await?;
    json.attempt(|json| {
        open(json, "describe").raw(r#","result":{"params":["#);
        for name in rq_sql::parameters::parameters(&sql) {
            json.write_separator().raw(r#"{"name":"#).put(&name).raw("}");
        }
        json.raw(r#"],"cols":"#).columns(&columns);
        json.raw(r#","is_explain":"#).put(&begins_with(&sql, &["explain"]));
        json.raw(r#","is_readonly":"#).put(&is_readonly).raw("}");
        Ok(())
    })
}

/// Runs a batch, and writes the member `result` of its response.
pub(crate) async fn run_batch(
    runner: &mut Runner<'_>,
    steps: &[BatchStep],
    json: &mut Json,
    limits: &Limits,
) {
    json.raw(r#""result":{"step_results":["#);
    let mut lists = BatchResults { results: json, errors: Json::new(limits), length: 0 };
    lists.errors.raw("[");
    batch::run(runner, steps, &mut lists).await;
    lists.skip_to(steps.len());
    lists.results.raw(r#"],"step_errors":"#).raw(&lists.errors).raw("]}");
}

/// The two lists in the result of a batch. Each has an element for every step.
struct BatchResults<'a> {
    results: &'a mut Json,
    errors: Json,
    length: usize,
}

impl BatchResults<'_> {
    fn skip_to(&mut self, step: usize) {
        for _ in self.length..step {
            self.results.write_separator().raw("null");
            self.errors.write_separator().raw("null");
        }
        self.length = step;
    }
}

impl StepOutput for BatchResults<'_> {
    fn is_within_limits(&mut self) -> bool {
        self.results.check().is_ok()
    }

    fn waive_limits(&mut self, waives: bool) {
        self.results.waives_limits = waives;
    }

    fn result(&mut self, step: usize, executed: &StatementOutput) -> Result<(), HranaError> {
        self.skip_to(step);
        if *executed == StatementOutput::default() {
            // The client must learn of a COMMIT, even if the response is full.
            self.results.write_separator().raw(EMPTY_RESULT);
        } else {
            self.results.attempt(|json| json.write_separator().result(executed))?;
        }
        self.errors.write_separator().raw("null");
        self.length += 1;
        Ok(())
    }

    fn failure(&mut self, step: usize, failure: &HranaError) {
        self.skip_to(step);
        self.results.write_separator().raw("null");
        self.errors.write_separator().failure(failure);
        self.length += 1;
    }
}
