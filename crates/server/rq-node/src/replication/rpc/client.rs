//! Sends RPCs to other nodes, and classifies failures as not done or outcome unknown.

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::Action;
use rq_security::Credentials;
use rq_text::peer::PeerErrorKind;
use rq_transport::{Call, CallError, IdentityProbe, Lane, Network, guess::Occupant};

use super::message::{Envelope, Metadata, RpcRequest, RpcResponse};
use crate::{ClientScope, Error, ServiceReport, TimedOutcome, base::identity::LocalIdentity};

/// The timeout for resolving another node's host name. It is shorter than the timeout of the join request that causes
/// it.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout for metadata requests, announcements and bootstrap proposals. A slower node counts as absent until the
/// next attempt.
pub(crate) const CONTACT_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends RPCs on behalf of this node or of a client.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    network: Arc<dyn Network>,
    cluster: Arc<LocalIdentity>,
}

impl Client {
    pub(crate) fn new(network: Arc<dyn Network>, cluster: Arc<LocalIdentity>) -> Self {
        Self { network, cluster }
    }

    /// Sends one request, without retries.
    ///
    /// # Errors
    /// The peer's error, if it returns one. [`Error::Unreachable`] if nothing was sent. If the request was sent but no
    /// response arrived, [`Error::OutcomeUnknown`] for a request with side effects, otherwise [`Error::Unreachable`].
    pub(crate) async fn call(
        &self,
        to: &str,
        operation: RpcRequest,
        credentials: Option<Credentials>,
        timeout: Duration,
    ) -> Result<RpcResponse, Error> {
        let has_effect = operation.has_effect();
        let (lane, revocable) = (operation.lane(), operation.accesses_data());
        let (cluster, time_left) = (self.cluster.id(), Some(timeout));
        let scope =
            if has_effect || revocable { ClientScope::current() } else { ClientScope::default() };
        let origin = scope.origin().cloned();
        let is_admitted = scope.is_admitted();
        let request =
            Envelope { cluster, credentials, origin, time_left, is_admitted, operation }.encode();
        if request.len() > lane.request_bytes_max() {
            let (bytes, max) = (request.len() as u64, lane.request_bytes_max() as u64);
            return Err(Error::TooLarge { bytes, max });
        }
        let call = Call { to: to.to_owned(), lane, request, timeout, revocable };
        let lost = |reason: String| {
            if has_effect {
                Error::OutcomeUnknown(reason)
            } else {
                Error::Unreachable(reason.into())
            }
        };
        match self.network.call(call).await {
            Ok(bytes) => match RpcResponse::decode(bytes) {
                Ok(RpcResponse::Failed(error)) => Err(error.into()),
                Ok(response) => Ok(response),
                Err(reason) => Err(lost(format!("{to}: malformed response: {reason}"))),
            },
            // The network's error text already contains the address.
            Err(CallError::NotSent(reason)) => Err(Error::Unreachable(reason)),
            Err(CallError::NoResponse(reason)) => Err(lost(reason)),
        }
    }

    /// Checks that another node's host name resolves on this machine.
    ///
    /// # Errors
    /// Resolution fails or times out.
    pub(crate) async fn resolve(&self, address: &str) -> Result<(), Error> {
        let resolving = tokio::time::timeout(RESOLVE_TIMEOUT, self.network.resolve(address));
        let reason = match resolving.await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(reason)) => reason,
            Err(_) => "timed out".to_owned(),
        };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        Err(Error::Membership(format!("failed to resolve {host}: {reason}")))
    }

    /// Requests a node's metadata.
    ///
    /// # Errors
    /// The node is unreachable.
    pub(crate) async fn metadata(&self, to: &str, timeout: Duration) -> Result<Metadata, Error> {
        match self.call(to, RpcRequest::Metadata(()), None, timeout).await? {
            RpcResponse::Metadata(metadata) => Ok(metadata),
            other => Err(unexpected(to, &other)),
        }
    }
}

/// The probe that recognizes any of the nodes with these Raft IDs; `None` if there are none.
pub(crate) fn identity_probe(raft_ids: Vec<u64>) -> Option<IdentityProbe> {
    if raft_ids.is_empty() {
        return None;
    }
    let operation = RpcRequest::Metadata(());
    let request = Envelope {
        origin: None,
        is_admitted: false,
        cluster: None,
        credentials: None,
        time_left: None,
        operation,
    }
    .encode();
    let identify = move |response| match RpcResponse::decode(response) {
        Ok(RpcResponse::Metadata(node)) if raft_ids.contains(&node.raft_id) => Occupant::Expected,
        _ => Occupant::Stranger,
    };
    Some(IdentityProbe { request, identify: Box::new(identify) })
}

/// Decodes the response of the node at `address` to a forwarded request.
pub(crate) fn decode_results(
    address: &str,
    response: RpcResponse,
) -> Result<(Vec<TimedOutcome>, ServiceReport), Error> {
    let RpcResponse::Results(results) = response else {
        return Err(unexpected(address, &response));
    };
    let (results, level, index) = results.into_parts().map_err(|reason| {
        Error::OutcomeUnknown(format!("{address}: malformed response: {reason}"))
    })?;
    Ok((results, ServiceReport { level, index, served_by: Some(address.to_owned()) }))
}

/// The error for a response of the wrong type.
pub(crate) fn unexpected(to: &str, response: &RpcResponse) -> Error {
    let kind = match response {
        RpcResponse::Metadata(_) => "metadata",
        RpcResponse::Results(_) => "results",
        RpcResponse::Transaction(_) => "the state of a transaction",
        RpcResponse::Session(_) => "the response of a session",
        RpcResponse::Status(_) => "its status",
        RpcResponse::Mount(_) => "the reply for a mount",
        RpcResponse::Directory(_) => "the reply for a directory",
        RpcResponse::Relay(_) => "a relayed response",
        RpcResponse::Reach(_) => "the state of an entry",
        RpcResponse::Shrink(_) => "the progress of a shrink",
        RpcResponse::File(_) => "the state of its file",
        RpcResponse::Index(_) => "an index",
        RpcResponse::Changes(_) => "changes",
        RpcResponse::History(_) => "a part of the history",
        RpcResponse::Joined(_) => "a membership",
        RpcResponse::Done(()) => "an acknowledgement",
        RpcResponse::Excluded(_) => "an exclusion",
        RpcResponse::Removed(()) => "a removal notice",
        RpcResponse::Failed(_) => "an error",
    };
    Error::OutcomeUnknown(format!("{to} unexpectedly responded with {kind}"))
}

impl RpcRequest {
    /// Whether the request may have side effects, so that a lost response leaves its outcome unknown.
    pub(crate) fn has_effect(&self) -> bool {
        match self {
            Self::Execute(_)
            | Self::Unified(_)
            | Self::Tagged(_)
            | Self::Transaction(_)
            | Self::Session(_)
            | Self::Mount(_)
            | Self::Directory(_)
            | Self::Join(_)
            | Self::Bootstrap(_)
            | Self::Load(_)
            | Self::DirectLoad(_)
            | Self::Remove(_)
            | Self::StepDown(_)
            | Self::Undo(_)
            | Self::ForgetHistory(_)
            | Self::Interrupt(_)
            | Self::SetVote(_) => true,
            Self::Relay(call) => call.has_effect(),
            Self::Metadata(())
            | Self::LosingStatements(_)
            | Self::Notice(_)
            | Self::Query(_)
            | Self::ReadIndex(())
            | Self::Reach(_)
            | Self::EndTransaction(_)
            | Self::Barrier(())
            | Self::Settle(())
            | Self::Revoke(_)
            | Self::Status(_)
            | Self::Statements(_)
            | Self::Notify(_)
            | Self::Archived(_)
            | Self::Changes(_)
            | Self::HistoryPage(_)
            | Self::HistoryChunk(_)
            // A step changes no row, and may be repeated.
            | Self::Shrink(_)
            | Self::File(_)
            | Self::Repair(_) => false,
        }
    }

    /// Whether the request reads or writes data. Such a request is cancelled when its sender stops waiting; membership
    /// changes have their own timeouts.
    pub(crate) fn accesses_data(&self) -> bool {
        matches!(
            self,
            Self::Execute(_)
                | Self::Query(_)
                | Self::Unified(_)
                | Self::Tagged(_)
                | Self::Transaction(_)
                | Self::Session(_)
                | Self::Mount(_)
                | Self::Directory(_)
                | Self::Undo(_)
                | Self::Shrink(_)
                | Self::Relay(_)
                | Self::Settle(())
                | Self::ReadIndex(())
        )
    }

    fn lane(&self) -> Lane {
        match self {
            Self::Metadata(())
            | Self::ReadIndex(())
            | Self::Reach(_)
            | Self::Interrupt(_)
            | Self::Notice(_) => Lane::Control,
            // Leases must not wait for a large commit to be transferred.
            Self::Mount(call)
                if !matches!(call.action, Some(Action::Commit(_) | Action::Lock(_))) =>
            {
                Lane::Control
            }
            Self::Directory(call) if call.is_urgent => Lane::Control,
            _ => Lane::Service,
        }
    }
}

/// Whether an error came from an rq node. A node that is starting, or rejects this one, still responds in the internode
/// protocol.
pub(crate) fn is_from_a_node(error: &Error) -> bool {
    match error {
        Error::NotOpen => true,
        Error::Unreachable(reason) => {
            reason.is(PeerErrorKind::Starting) || reason.is(PeerErrorKind::Rejected)
        }
        _ => false,
    }
}
