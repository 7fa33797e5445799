//! `/db/execute?queue`: writes that wait in the queue.

use std::time::Duration;

use rq_api::{
    error::Code,
    results::{Envelope, Options, Results},
};
use rq_node::{Error, ExtensionFunctions, Node, RequestKind};
use rq_sql::{End, ResultSink as _, Statement};

use crate::{
    handlers::{
        queue::{QueueError, StatementErrors, Ticket},
        refusals,
        results::Unit,
        statements,
    },
    server::{error, respond::Reply, service::HttpCall},
};

/// Puts the statements of the body into the queue, and waits for them if asked to.
pub(crate) async fn enqueue(call: &mut HttpCall<'_>) -> Reply {
    let service = call.service;
    if !call.params.noleader && !finds_leader(call).await {
        return error::text_reply(call, &Error::LeaderNotFound, "");
    }
    let received = match statements::read_queued(call).await {
        Ok(received) => received,
        Err(refusal) => return refusal,
    };
    call.statements = received.statements.len();
    if let Some(node) = service.slot.get()
        && let Some(refusal) = refuse(call, node, &received.statements).await
    {
        return refusal;
    }

    // A queued write is acknowledged early, so it must be able to reach any later leader.
    if service.slot.get().is_some_and(|node| {
        received.bytes > node.forwarded_bytes_max()
            || node.check_write_size(&received.statements).is_err()
    }) {
        return error::too_large(
            "the request is too large for the queue; split it, or send it without queue",
        );
    }
    service.metrics.queued.increment();
    service.metrics.queued_statements.add(received.statements.len() as u64);
    service.metrics.queue_received.increment();
    let credentials = call.credentials();
    let transaction = call.params.transaction;
    let unit = Unit::of(transaction, &received.statements);
    let put = service.queue.put(
        received.statements,
        transaction,
        received.bytes,
        credentials,
        call.rights.clone(),
    );
    let ticket = match put.await {
        Ok(ticket) => ticket,
        Err(error) => return error::json_reply(call, &error),
    };
    if !call.params.wait {
        return sequence_reply(call, ticket.sequence, Vec::new(), unit);
    }
    service.metrics.queued_wait.increment();
    wait(call, ticket, unit).await
}

/// The reply to a request that would be refused when it leaves the queue, or without the queue.
async fn refuse(call: &HttpCall<'_>, node: &Node, statements: &[Statement]) -> Option<Reply> {
    if let Err(error) = node.check_accepts_sql() {
        // While all writes are suspended, a client that does not wait needs an error status, as below.
        if !call.params.wait && error.code() == Code::InvalidRequest {
            return Some(error::text_reply(call, &error, ""));
        }
        return Some(error::json_reply(call, &error));
    }

    let (code, message) = match node.check_rights(statements, &call.rights, call.timeout()).await {
        Err(Error::Request(code, message)) => (code, message),
        Err(error) => return Some(error::text_reply(call, &error, "")),
        Ok(()) => refusals::find(call, node, RequestKind::Execute, statements).or_else(|| {
            let functions = ExtensionFunctions::get();
            let reason =
                statements.iter().find_map(|statement| functions.refusal(&statement.sql))?;
            Some((Code::InvalidRequest, reason))
        })?,
    };
    // A client that does not wait reads no results, and gorqlite panics at status 200 without a sequence number.
    Some(if call.params.wait {
        error::refusal_reply(call, code, &message)
    } else {
        error::bad_request(&message)
    })
}

/// Whether there is a leader. During a failover, this waits for the election.
async fn finds_leader(call: &HttpCall<'_>) -> bool {
    let Some(node) = call.service.slot.get() else { return false };
    node.finds_leader(call.timeout()).await
}

/// Waits until a queued write has been processed.
async fn wait(call: &HttpCall<'_>, ticket: Ticket, unit: Unit) -> Reply {
    match tokio::time::timeout(call.timeout(), ticket.done).await {
        Ok(Ok(Ok(errors))) => sequence_reply(call, ticket.sequence, errors, unit),
        Ok(Ok(Err(QueueError::Node(error)))) => error::json_reply(call, &error),
        Ok(Ok(Err(QueueError::Cancelled(_)))) => error::json_reply(call, &Error::Cancelled),
        Ok(Ok(Err(QueueError::Statement(index, error)))) => {
            // As without the queue, the results end with the statement that has failed.
            let mut errors = vec![None; index];
            errors.push(Some(error));
            sequence_reply(call, ticket.sequence, errors, Unit::Whole)
        }
        Ok(Err(_gone)) => {
            let reason = "the write queue stopped before it reported a result".to_owned();
            error::json_reply(call, &Error::OutcomeUnknown(reason))
        }
        Err(_elapsed) => {
            call.service.metrics.queued_wait_timeout.increment();
            error::queue_timeout()
        }
    }
}

/// The reply that reports a queued write's sequence number. It has results only if a statement has failed, since that
/// is where client libraries look for errors.
fn sequence_reply(
    call: &HttpCall<'_>,
    sequence: u64,
    errors: StatementErrors,
    unit: Unit,
) -> Reply {
    let params = &call.params;
    let options = Options {
        timings: params.timings,
        pretty: params.pretty,
        codes: call.is_strict(),
        ..Options::default()
    };
    let mut results = Results::new(options, rq_api::results::Limits::default())
        .with_error_fields(call.error_fields());
    let first_error = errors
        .iter()
        .flatten()
        .next()
        .map(|error| rq_api::messages::for_client(error.kind, &error.message).into_owned());
    if first_error.is_some() {
        for error in errors {
            let done = End::Done { last_insert_id: None, rows_affected: None };
            results.end(error.map_or(done, End::Error), Duration::ZERO);
        }
    }

    let envelope = Envelope {
        error: first_error.as_deref(),
        elapsed: Some(call.began.elapsed()),
        sequence_number: i64::try_from(sequence).ok(),
        ..Envelope::default()
    };
    match results.finish(&envelope) {
        Ok(encoded) => Reply {
            error: encoded
                .code
                .map(|code| code.header_value_with(unit.outcome(code, encoded.has_effect))),
            ..Reply::json(encoded.body)
        },
        Err(unrepresentable) => error::unrepresentable_reply(&unrepresentable.to_string()),
    }
}
