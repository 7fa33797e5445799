//! `/db/execute?queue`: writes that wait in the queue.

use rq_api::results::{Envelope, Options, Results};
use rq_node::Error;

use crate::{
    handlers::{
        queue::{QueueError, Ticket},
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
    if let Some(Err(error)) = service.slot.get().map(rq_node::Node::check_accepts_sql) {
        return error::json_reply(call, &error);
    }
    let received = match statements::read_queued(call).await {
        Ok(received) => received,
        Err(refusal) => return refusal,
    };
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
    let put = service.queue.put(received.statements, received.bytes, credentials);
    let ticket = match put.await {
        Ok(ticket) => ticket,
        Err(error) => return error::json_reply(call, &error),
    };
    let sequence = ticket.sequence;
    if call.params.wait {
        service.metrics.queued_wait.increment();
        if let Err(reply) = wait(call, ticket).await {
            return reply;
        }
    }
    sequence_reply(call, sequence)
}

/// Whether there is a leader. During a failover, this waits for the election.
async fn finds_leader(call: &HttpCall<'_>) -> bool {
    let Some(node) = call.service.slot.get() else { return false };
    node.finds_leader(call.timeout()).await
}

/// Waits until a queued write has been processed.
async fn wait(call: &HttpCall<'_>, ticket: Ticket) -> Result<(), Reply> {
    match tokio::time::timeout(call.timeout(), ticket.done).await {
        Ok(Ok(Ok(()))) => Ok(()),
        Ok(Ok(Err(QueueError::Node(error)))) => Err(error::json_reply(call, &error)),
        Ok(Ok(Err(QueueError::Cancelled(_)))) => Err(error::json_reply(call, &Error::Cancelled)),
        Ok(Ok(Err(QueueError::Statement(error)))) => Err(error::rollback_reply(call, &error)),
        Ok(Err(_gone)) => {
            let reason = "the write queue stopped before it reported a result".to_owned();
            Err(error::json_reply(call, &Error::OutcomeUnknown(reason)))
        }
        Err(_elapsed) => {
            call.service.metrics.queued_wait_timeout.increment();
            Err(error::queue_timeout())
        }
    }
}

/// The reply that reports a queued write's sequence number.
fn sequence_reply(call: &HttpCall<'_>, sequence: u64) -> Reply {
    let params = &call.params;
    let options = Options { timings: params.timings, pretty: params.pretty, ..Options::default() };
    let envelope = Envelope {
        elapsed: Some(call.began.elapsed()),
        sequence_number: i64::try_from(sequence).ok(),
        ..Envelope::default()
    };
    match Results::new(options, rq_api::results::Limits::default()).finish(&envelope) {
        Ok(encoded) => Reply::json(encoded.body),
        Err(unrepresentable) => error::unrepresentable_reply(&unrepresentable.to_string()),
    }
}
