//! Carries HTTP requests to the member for which a client has meant them. The HTTP server interprets them.

use std::time::Duration;

use futures_util::future::BoxFuture;
use rq_api::error::Code;

use crate::{
    Error, Node,
    api::node::Inner,
    replication::rpc::{
        client::unexpected,
        message::{RpcRequest, RpcResponse},
        relay::{RelayCall, RelayStep, RelayedChunk},
    },
};

/// How long a step may take, such as preparing a backup. The transport notices a dead member within seconds.
const STEP_TIMEOUT: Duration = Duration::from_secs(60 * 60);

type PendingChunk = BoxFuture<'static, Result<RelayedChunk, Error>>;

/// Serves the requests that other members relay to this node.
pub(super) type RelayHandler = Box<dyn Fn(RelayStep) -> PendingChunk + Send + Sync>;

impl Node {
    /// Sets the function that serves [`Self::relay`] here, and that must check the client's permissions. Only the first
    /// call has an effect.
    pub fn accept_relayed(
        &self,
        handler: impl Fn(RelayStep) -> PendingChunk + Send + Sync + 'static,
    ) {
        self.inner.relay_handler.get_or_init(|| Box::new(handler));
    }

    /// Sends one step of a request to the member with this node ID. The address comes only from the membership.
    ///
    /// # Errors
    /// [`Error::Membership`] if there is no such member, and [`Error::OutcomeUnknown`] if the request may have had an
    /// effect.
    #[crate::boxed]
    pub async fn relay(&self, id: &str, step: RelayStep) -> Result<RelayedChunk, Error> {
        let client = &self.open_inner()?.replication.client;
        let member = self.members().into_iter().find(|member| member.id == id);
        let member = member.ok_or_else(|| {
            Error::Membership("no member has this node ID; see /nodes".to_owned())
        })?;
        let request = RpcRequest::Relay(RelayCall { node: member.id, step: Some(step) });
        match client.call(&member.raft_addr, request, None, STEP_TIMEOUT).await? {
            RpcResponse::Relay(chunk) => Ok(chunk),
            other => Err(unexpected(&member.raft_addr, &other)),
        }
    }
}

impl Inner {
    pub(super) async fn serve_relay(&self, call: RelayCall) -> Result<RpcResponse, Error> {
        let name = &self.base.identity.name;
        if call.node != *name {
            return Err(Error::Unreachable(
                format!("node {name} has taken over its address").into(),
            ));
        }
        let step = call.step.ok_or_else(|| {
            Error::Request(Code::NotImplemented, "unknown step of a relayed request".to_owned())
        })?;
        let handler = self.relay_handler.get().ok_or(Error::NotOpen)?;
        handler(step).await.map(RpcResponse::Relay)
    }
}
