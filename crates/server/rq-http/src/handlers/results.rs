//! Creates the result encoder that a request asks for, and builds replies from its output.

use std::sync::Arc;

use bytes::Bytes;
use rq_api::{
    error::{Code, Outcome},
    results::{Envelope, Limits, Options, Results, Share},
};

use rq_node::{Level, RequestKind, ServiceReport};
use rq_sql::{Statement, split::has_several};

use crate::server::{
    error,
    respond::{Reply, ServedBy},
    service::HttpCall,
};

/// How the results were produced.
#[derive(Debug)]
pub(crate) struct ExecutionSummary {
    /// The index of the log entry that carried the statements.
    pub(crate) index: Option<u64>,
    /// The node that served the request, as reported to clients.
    pub(crate) by: ServedBy,
    /// The read level that was actually used; `None` if nothing was read.
    pub(crate) level: Option<Level>,
    /// Which statements take effect together.
    pub(crate) unit: Unit,
}

/// What remains in effect when a statement of a request fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    /// Nothing remains, because the request only reads.
    Reads,
    /// Nothing remains, because the request is one transaction.
    Whole,
    /// The other statement strings remain in effect; each string is one statement.
    Strings,
    /// The other statements remain in effect, including those of the same string.
    Statements,
}

impl Unit {
    /// The unit of a request that may write.
    pub(crate) fn of(transaction: bool, statements: &[Statement]) -> Self {
        if transaction {
            Self::Whole
        } else if statements.iter().any(|statement| has_several(&statement.sql)) {
            Self::Statements
        } else {
            Self::Strings
        }
    }

    /// The outcome of a request that went through the log, and in which a statement failed with `code`.
    pub(crate) fn outcome(self, code: Code, has_effect: bool) -> Outcome {
        match self {
            Self::Reads => Outcome::NotDone,
            Self::Whole => code.outcome(),
            Self::Strings if !has_effect => code.outcome(),
            Self::Strings | Self::Statements => Outcome::Unknown,
        }
    }
}

impl ExecutionSummary {
    /// Describes a request without statements.
    pub(crate) fn nothing() -> Self {
        Self { index: None, by: ServedBy::ThisNode, level: None, unit: Unit::Reads }
    }

    /// Describes the replacement of the database by the entry at `index`.
    pub(crate) fn replaced(index: u64) -> Self {
        let by = ServedBy::ThisNode;
        Self { index: Some(index), by, level: None, unit: Unit::Whole }
    }

    /// Describes a request that the node has served.
    pub(crate) fn served(served: ServiceReport, kind: RequestKind, unit: Unit) -> Self {
        // A request that went through the log saw all earlier writes, whatever level was requested.
        let level = if served.index.is_some() { Level::Strong } else { served.level };
        let level = (kind != RequestKind::Execute).then_some(level);
        Self { index: served.index, by: served.served_by.into(), level, unit }
    }

    /// Whether the request had no effect, regardless of its results.
    fn is_without_effect(&self) -> bool {
        self.index.is_none() || self.unit == Unit::Reads
    }

    /// The outcome to report for a request in which a statement failed with `code`. `has_effect`: another statement, or
    /// even this one, may have taken effect despite its error.
    fn outcome(&self, code: Code, has_effect: bool) -> Outcome {
        // A request that never went through the log had no effect, whatever its code usually means.
        if self.is_without_effect() {
            return Outcome::NotDone;
        }
        self.unit.outcome(code, has_effect)
    }
}

/// Creates an encoder with the request's options.
pub(crate) fn encoder(call: &HttpCall<'_>, kind: RequestKind) -> Results {
    let params = &call.params;
    let options = Options {
        associative: params.associative,
        timings: params.timings,
        blob_array: params.blob_array,
        exact: params.exact,
        qualify_columns: params.qualify_columns && kind != RequestKind::Execute,
        pretty: params.pretty,
        codes: call.is_strict(),
        fail_on_infinity: call.service.options.fail_on_infinity,
    };
    let limits = call.service.limits();
    let limits = Limits {
        rows_max: if limits.result_rows_max == 0 { u64::MAX } else { limits.result_rows_max },
        bytes_max: if limits.result_bytes_max == 0 { usize::MAX } else { limits.result_bytes_max },
    };
    Results::new(options, limits)
        .with_tagged_blobs(params.tagged_blobs)
        .with_tagged_text(params.tagged_text)
        .with_kept_changes(crate::console::is_sender(&call.head.headers))
        .with_error_fields(call.error_fields())
        .within(Arc::clone(&call.service.response_memory))
}

/// The bytes of a response, which count towards the limit for all responses until they are sent.
struct CountedBody {
    body: Vec<u8>,
    _share: Share,
}

impl AsRef<[u8]> for CountedBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

/// The bytes of a response, counted until they are sent.
pub(crate) fn counted_body(body: Vec<u8>, share: Option<Share>) -> Bytes {
    match share {
        Some(share) => Bytes::from_owner(CountedBody { body, _share: share }),
        None => body.into(),
    }
}

/// The reply that holds the results.
pub(crate) fn reply(call: &HttpCall<'_>, results: Results, summary: ExecutionSummary) -> Reply {
    let envelope = Envelope {
        elapsed: Some(call.began.elapsed()),
        raft_index: summary.index.filter(|_| call.params.raft_index),
        ..Envelope::default()
    };
    match results.finish(&envelope) {
        // Nothing was done, so the client can safely retry.
        Ok(encoded) if encoded.exceeded_budget && summary.is_without_effect() => {
            call.service.metrics.overloads.increment();
            error::overloaded(
                "too much memory is in use for other responses or a large write; try again later",
            )
        }
        Ok(encoded) => Reply {
            error: encoded
                .code
                .map(|code| code.header_value_with(summary.outcome(code, encoded.has_effect))),
            level: summary.level,
            ..Reply::json(counted_body(encoded.body, encoded.share)).served(summary.by)
        },
        Err(unrepresentable) => error::unrepresentable_reply(&unrepresentable.to_string()),
    }
}
