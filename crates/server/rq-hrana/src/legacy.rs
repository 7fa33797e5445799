//! `POST /`: a list of statements that run as one transaction, with values as plain JSON.

use bytes::Bytes;
use rq_node::{Intent, StatementOutput};

use crate::{
    Limits,
    batch::{self, StepOutput},
    encode::Json,
    failure::HranaError,
    request::{BatchStep, Condition, Stmt},
    runner::{Context, Runner},
    streams::Lease,
};

/// Runs the statements up to the first error.
pub(crate) async fn run(
    stmts: Vec<Stmt>,
    mut lease: Lease,
    context: Context,
    limits: &Limits,
) -> Bytes {
    let count = stmts.len();
    // A client may bring its own BEGIN and COMMIT.
    let is_wrapped = count > 1 && !stmts.iter().any(controls);
    let first = usize::from(is_wrapped);
    let mut runner = Runner { stream: &mut lease.stream, context };
    let mut list = LegacyResponse::new(first, count, limits);
    batch::run(&mut runner, &steps(stmts, is_wrapped), &mut list).await;
    if !runner.is_autocommit() && list.length == count && !list.has_failed {
        let message = "the transaction was rolled back, because the request did not commit it";
        list.fatal = Some(message.to_owned());
    }
    lease.close();
    let rest = match list.fatal.take() {
        Some(message) => {
            list = LegacyResponse::new(first, count, limits);
            message
        }
        None => "not run, because an earlier statement failed".to_owned(),
    };
    while list.length < count {
        list.error(&rest);
    }
    list.json.raw("]");
    list.json.into_bytes()
}

fn controls(stmt: &Stmt) -> bool {
    matches!(stmt.sql.intent(), Some(Intent::Begin(_) | Intent::Commit | Intent::Rollback))
}

/// The batch that runs each statement if the one before has succeeded.
fn steps(mut stmts: Vec<Stmt>, is_wrapped: bool) -> Vec<BatchStep> {
    if is_wrapped {
        stmts.insert(0, Stmt::new("BEGIN"));
        stmts.push(Stmt::new("COMMIT"));
    }
    let step = |(index, stmt): (usize, Stmt)| BatchStep {
        stmt,
        condition: index.checked_sub(1).map(Condition::Ok),
    };
    let mut steps: Vec<_> = stmts.into_iter().enumerate().map(step).collect();
    if is_wrapped {
        let condition = Some(Condition::Not(Box::new(Condition::Ok(steps.len() - 1))));
        steps.push(BatchStep { stmt: Stmt::new("ROLLBACK"), condition });
    }
    steps
}

/// The response: an element for each of the client's statements.
struct LegacyResponse {
    json: Json,
    /// The steps that are the client's statements.
    steps: std::ops::Range<usize>,
    length: usize,
    has_failed: bool,
    /// The error of the transaction as a whole, which replaces all results.
    fatal: Option<String>,
}

impl LegacyResponse {
    fn new(first: usize, count: usize, limits: &Limits) -> Self {
        let mut json = Json::new(limits);
        json.raw("[");
        Self { json, steps: first..first + count, length: 0, has_failed: false, fatal: None }
    }

    fn error(&mut self, message: &str) {
        self.json.write_separator().raw(r#"{"error":"#).put(message).raw("}");
        self.length += 1;
    }
}

impl StepOutput for LegacyResponse {
    fn is_within_limits(&mut self) -> bool {
        self.json.check().is_ok()
    }

    fn waive_limits(&mut self, waives: bool) {
        self.json.waives_limits = waives;
    }

    fn result(&mut self, step: usize, executed: &StatementOutput) -> Result<(), HranaError> {
        if !self.steps.contains(&step) {
            return Ok(());
        }
        self.json.attempt(|json| {
            let names: Vec<_> = executed.rows.columns.iter().map(|column| &column.name).collect();
            json.write_separator().raw(r#"{"results":{"columns":"#).put(&names).raw(r#","rows":["#);
            for row in &executed.rows.rows {
                json.write_separator().raw("[");
                for value in row {
                    json.write_separator().plain(value.as_ref());
                }
                json.raw("]").check()?;
            }
            json.raw(r#"],"rows_written":"#).put(&executed.rows_affected).raw("}}");
            Ok(())
        })?;
        self.length += 1;
        Ok(())
    }

    fn failure(&mut self, step: usize, failure: &HranaError) {
        if self.steps.contains(&step) {
            self.error(&failure.message);
        } else if step <= self.steps.end {
            // BEGIN or COMMIT has failed.
            self.fatal = Some(failure.message.clone());
        }
        self.has_failed = true;
    }
}
