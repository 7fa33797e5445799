//! Carries requests to the member that keeps their session. What they hold is opaque to this crate.

use std::{sync::Weak, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_api::error::Code;
use rq_security::{Access, Credentials};

use crate::{
    Error, Node, SessionRights,
    api::node::Inner,
    replication::rpc::{
        client::unexpected,
        message::{RpcRequest, RpcResponse},
    },
};

/// While a request is in progress, how often its recipient is checked, and how long it may take to respond to that.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Keeps the sessions of a node between their requests.
pub trait SessionHost: Send + Sync {
    /// Serves a request that another member has forwarded. The user has these `rights` on this node.
    fn serve(
        &self,
        request: Bytes,
        credentials: Option<Credentials>,
        rights: SessionRights,
    ) -> BoxFuture<'static, Result<Bytes, Error>>;
}

impl Node {
    /// Sets the handler that serves the requests of [`Self::call_session_host`] here. Only the first call has an
    /// effect.
    pub fn host_sessions(&self, host: Weak<dyn SessionHost>) {
        self.inner.session_host.get_or_init(|| host);
    }

    /// Sends a request to the [`SessionHost`] of the member with this node ID, which checks the credentials again.
    ///
    /// # Errors
    /// [`Error::OutcomeUnknown`] if the request was sent and got no response. After any other error it has not run.
    #[crate::boxed]
    pub async fn call_session_host(
        &self,
        id: &str,
        request: Bytes,
        credentials: Option<Credentials>,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        let client = &self.open_inner()?.replication.client;
        let member = self.members().into_iter().find(|member| member.id == id);
        let member =
            member.ok_or_else(|| Error::Unreachable(format!("this node does not list {id} as a member; it may have been removed, or lost in a recovery").into()))?;
        let address = &member.raft_addr;
        // A statement may run for minutes, so the timeout alone would notice a dead machine too late.
        let unreachable = async {
            loop {
                tokio::time::sleep(PROBE_INTERVAL).await;
                if let Err(error) = client.metadata(address, PROBE_TIMEOUT).await {
                    return Error::OutcomeUnknown(error.to_string());
                }
            }
        };
        let response = tokio::select! {
            biased;
            response = client.call(address, RpcRequest::Session(request), credentials, timeout) => response?,
            error = unreachable => return Err(error),
        };
        match response {
            RpcResponse::Session(response) => Ok(response),
            other => Err(unexpected(address, &other)),
        }
    }
}

impl Inner {
    pub(super) async fn serve_session(
        &self,
        request: Bytes,
        credentials: Option<Credentials>,
    ) -> Result<RpcResponse, Error> {
        let reads = self.base.authorize(credentials.as_ref(), Access::READ, "query").await?;
        let writes = match self.base.authorize(credentials.as_ref(), Access::READ_WRITE, "").await {
            Err(Error::Unauthorized(_)) => None,
            rights => Some(rights?),
        };

        let host = self.session_host.get().and_then(Weak::upgrade);
        let host = host.ok_or_else(|| {
            Error::Request(Code::NotImplemented, "this node has no sessions".to_owned())
        })?;
        host.serve(request, credentials, SessionRights { reads, writes })
            .await
            .map(RpcResponse::Session)
    }
}
