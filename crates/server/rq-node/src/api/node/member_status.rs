//! Carries a member's status document to the node that requests it. The document is opaque to this crate.
//! Statement statistics travel the same way.

use std::time::Duration;

use bytes::Bytes;
use rq_api::error::Code;
use rq_security::Credentials;

use crate::{
    Error, Member, Node, StatementCounts,
    api::node::Inner,
    replication::rpc::{
        client::unexpected,
        message::{RpcRequest, RpcResponse},
    },
};

/// Returns this node's status document, or `None` once its server has stopped.
pub(super) type StatusSource = Box<dyn Fn() -> Option<Bytes> + Send + Sync>;

impl Node {
    /// Sets the function that serves [`Self::member_status`] here. Only the first call has an effect.
    pub fn share_status(&self, source: impl Fn() -> Option<Bytes> + Send + Sync + 'static) {
        self.inner.status_source.get_or_init(|| Box::new(source));
    }

    /// Requests the status document of a member, which checks that the caller has the `status` permission.
    ///
    /// # Errors
    /// The member is unreachable, or rejects the credentials.
    #[crate::boxed]
    pub async fn member_status(
        &self,
        member: &Member,
        credentials: Option<Credentials>,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        let client = &self.open_inner()?.replication.client;
        let request = RpcRequest::Status(member.id.clone());
        match client.call(&member.raft_addr, request, credentials, timeout).await? {
            RpcResponse::Status(document) => Ok(document),
            other => Err(unexpected(&member.raft_addr, &other)),
        }
    }

    /// Requests the statement statistics of a member, or resets them.
    ///
    /// # Errors
    /// As for [`Self::member_status`].
    #[crate::boxed]
    pub async fn member_statements(
        &self,
        member: &Member,
        resets: bool,
        credentials: Option<Credentials>,
        timeout: Duration,
    ) -> Result<Vec<StatementCounts>, Error> {
        let client = &self.open_inner()?.replication.client;
        match client
            .call(&member.raft_addr, RpcRequest::Statements(resets), credentials, timeout)
            .await?
        {
            RpcResponse::Status(json) => {
                serde_json::from_slice(&json).map_err(|error| Error::internal(error.to_string()))
            }
            other => Err(unexpected(&member.raft_addr, &other)),
        }
    }

    pub(super) fn serve_statements(&self, resets: bool) -> RpcResponse {
        let statements = if resets {
            self.forget_statements();
            Vec::new()
        } else {
            self.statements()
        };
        RpcResponse::Status(serde_json::json!(statements).to_string().into())
    }
}

impl Inner {
    /// Responds with the status document, if this is the node with the ID `wanted`.
    pub(super) fn serve_status(&self, wanted: &str) -> Result<RpcResponse, Error> {
        let name = &self.base.identity.name;
        if wanted != name.as_str() {
            return Err(Error::Request(
                Code::Membership,
                format!("node {name} has taken over its address"),
            ));
        }
        let document = self.status_source.get().and_then(|source| source());
        document.map(RpcResponse::Status).ok_or(Error::NotOpen)
    }
}
