//! `POST /v1/execute` and `POST /v1/batch`: one request on a stream that ends with it.

use bytes::Bytes;

use crate::{
    Limits, Rejection,
    encode::Json,
    failure::{HranaError, OUTCOME_UNKNOWN, RESPONSE_TOO_LARGE},
    pipeline::run_batch,
    request::{BatchStep, Stmt},
    runner::{Context, Runner},
    streams::Lease,
};

/// Runs one statement. Its error is the error of the HTTP request.
pub(crate) async fn execute(
    stmt: &Stmt,
    mut lease: Lease,
    context: Context,
    limits: &Limits,
) -> Result<Bytes, Rejection> {
    let result = Runner { stream: &mut lease.stream, context }.execute(stmt, None).await;
    lease.close();
    let mut json = Json::new(limits);
    result.and_then(|result| json.raw(r#"{"result":"#).result(&result)).map_err(rejection)?;
    json.raw("}");
    Ok(json.into_bytes())
}

/// Runs a batch. A transaction that the batch leaves open is rolled back.
pub(crate) async fn batch(
    steps: &[BatchStep],
    mut lease: Lease,
    context: Context,
    limits: &Limits,
) -> Bytes {
    let mut json = Json::new(limits);
    run_batch(&mut Runner { stream: &mut lease.stream, context }, steps, json.raw("{"), limits)
        .await;
    lease.close();
    json.raw("}");
    json.into_bytes()
}

/// Converts an error to a rejection of the HTTP request. The status is 500 if a write may have taken effect.
fn rejection(failure: HranaError) -> Rejection {
    let status = match failure.code {
        OUTCOME_UNKNOWN | RESPONSE_TOO_LARGE => 500,
        "UNAVAILABLE" => 503,
        _ => 400,
    };
    Rejection::new(status, failure.code, failure.message)
}
