//! `/db/running` lists and cancels long-running reads and writes; `/db/statements` shows statement statistics.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use http::{Method, StatusCode};
use rq_api::{
    bodies::{self, Running, Statements},
    error::Code,
    paths,
};
use rq_node::{CancelError, Node, RunningDryRun, RunningRead, RunningWrite, StatementCounts};
use rq_security::Permission;

use crate::server::{
    attribution,
    authorize::authorize,
    error,
    respond::Reply,
    service::{HttpCall, refuse_permission},
};

/// Lists long-running requests, or cancels the one that the rest of the path names.
pub(crate) async fn running(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let number = call.head.uri.path().strip_prefix(paths::RUNNING).unwrap_or_default();
    if call.head.method != Method::DELETE {
        let read = |read: RunningRead| bodies::RunningRead {
            id: read.id,
            seconds: read.time.as_secs_f64(),
            level: read.level.name().to_owned(),
            sql: read.sql,
            user: read.user,
            client: read.client,
        };
        let write = |write: RunningWrite| bodies::RunningWrite {
            index: write.index,
            seconds: write.time.as_secs(),
            sql: write.sql,
            user: write.user,
            client: write.client,
        };
        let dry_run = |call: RunningDryRun| bodies::RunningDryRun {
            transaction: format!("{:016x}", call.transaction),
            seconds: call.time.as_secs(),
            sql: call.sql,
            user: call.user,
        };
        let running = Running {
            dry_run: node.running_dry_run().map(dry_run),
            reads: node.running_reads().into_iter().map(read).collect(),
            writes: node.running_write().await.into_iter().map(write).collect(),
        };
        return Reply::json(bodies::encode(&running, call.params.pretty));
    }
    if let Err(refusal) = permit_change(call).await {
        return refusal;
    }
    if let Some(write) = call.head.uri.path().strip_prefix(paths::RUNNING_WRITES) {
        return cancel_write(call, node, write.trim_matches('/')).await;
    }
    let Ok(id) = number.trim_matches('/').parse() else {
        return error::bad_request("give the ID of the read to cancel: DELETE /db/running/7");
    };
    if node.cancel_read(id) {
        Reply::empty(StatusCode::OK)
    } else {
        error::not_found_with(&format!("no read {id} is running"))
    }
}

/// Cancels the write with this log index, or the caller's `own`.
async fn cancel_write(call: &HttpCall<'_>, node: &Node, write: &str) -> Reply {
    let index = match (write.parse(), attribution::cancel_key(call)) {
        (Ok(index), _) => Some(index),
        (Err(_), Some(key)) if write == "own" => node.find_write(key),
        (Err(_), _) => {
            return error::bad_request(
                "give the index of the write to cancel, as in DELETE /db/running/writes/5012, or \
                 \"own\" with the header X-Rq-Cancel-Key",
            );
        }
    };
    let result = match index {
        Some(index) => node.cancel_write(index, call.credentials()).await,
        None => Err(CancelError::NotRunning),
    };
    let Err(failure) = result else { return Reply::empty(StatusCode::OK) };
    let (status, code) = match failure {
        CancelError::NotRunning => (StatusCode::NOT_FOUND, Code::NotFound),
        CancelError::TooLate(_) | CancelError::Refused(_) => {
            (StatusCode::CONFLICT, Code::InvalidRequest)
        }
        CancelError::Unknown(_) => (StatusCode::SERVICE_UNAVAILABLE, Code::OutcomeUnknown),
    };
    error::with_code(code, Reply::text_error(status, &failure.to_string()))
}

/// Lists the statistics by normalized statement, or resets them. With `members`, that applies to the whole cluster.
pub(crate) async fn statements(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    if call.head.method == Method::DELETE {
        if let Err(refusal) = permit_change(call).await {
            return refusal;
        }
        node.forget_statements();
        collect_statements(call, node, true).await;
        return Reply::empty(StatusCode::OK);
    }
    let show = |counts: StatementCounts| bodies::StatementCounts {
        sql: counts.sql,
        runs: counts.runs,
        errors: counts.errors,
        conflicts: counts.conflicts,
        waiting: counts.waiting,
        rows: counts.rows,
        scanned_rows: counts.scanned_rows,
        steps: counts.steps,
        total_seconds: counts.total.as_secs_f64(),
        longest_seconds: counts.longest.as_secs_f64(),
    };
    let statements = collect_statements(call, node, false).await.into_iter().map(show).collect();
    Reply::json(bodies::encode(&Statements { statements }, call.params.pretty))
}

/// This node's statistics, added to those of the other members if they are requested. A member that does not respond is
/// left out.
async fn collect_statements(
    call: &HttpCall<'_>,
    node: &Node,
    resets: bool,
) -> Vec<StatementCounts> {
    let members = node.members();
    let others = members.iter().filter(|member| call.params.members && member.id != node.id());
    let responses =
        join_all(others.map(|member| {
            node.member_statements(member, resets, call.credentials(), call.timeout())
        }))
        .await;
    let mut sums = BTreeMap::<String, StatementCounts>::new();
    for counts in responses.into_iter().flatten().flatten().chain(node.statements()) {
        let add = |sum: &mut StatementCounts| {
            sum.runs = sum.runs.saturating_add(counts.runs);
            sum.errors = sum.errors.saturating_add(counts.errors);
            sum.conflicts = sum.conflicts.saturating_add(counts.conflicts);
            sum.waiting = sum.waiting.saturating_add(counts.waiting);
            sum.rows = sum.rows.saturating_add(counts.rows);
            sum.scanned_rows = sum.scanned_rows.saturating_add(counts.scanned_rows);
            sum.steps = sum.steps.saturating_add(counts.steps);
            sum.total = sum.total.saturating_add(counts.total);
            sum.longest = sum.longest.max(counts.longest);
        };
        sums.entry(counts.sql.clone()).and_modify(add).or_insert(counts);
    }
    let mut statements: Vec<_> = sums.into_values().collect();
    statements.sort_by_key(|counts| std::cmp::Reverse(counts.total));
    statements
}

/// Requires a further permission for changes, because they affect other clients.
pub(super) async fn permit_change(call: &HttpCall<'_>) -> Result<(), Reply> {
    let permitted = authorize(call.service, &call.head.headers, &[Permission::LeaderOps]).await;
    permitted.map_err(refuse_permission)
}
