//! Entry points for searching the history of writes, and for undoing writes.

use std::time::Duration;

use rq_api::error::Code;
use rq_history::{
    Viewer,
    document::{HistoryRequest, UndoOutcome, UndoRequest, WriteList},
    status::HistoryStatus,
};
use rq_security::{AccessDecision, Credentials, Permission};

use crate::{
    Error, Node, Route, UndoResponse,
    api::node::Inner,
    base::identity,
    replication::rpc::{
        client::unexpected,
        forward::{Attempt, Leader},
        message::{RpcRequest, RpcResponse},
    },
    serving::history::{search::Search, undo::Undo},
};

impl Node {
    /// Lists the recorded writes that the caller may see.
    ///
    /// # Errors
    /// The caller may see none, or the history cannot be read.
    #[crate::boxed]
    pub async fn history(
        &self,
        request: HistoryRequest,
        credentials: Option<Credentials>,
    ) -> Result<WriteList, Error> {
        let inner = self.open_inner()?;
        let viewer = inner.viewer(credentials.as_ref()).await?;
        if !viewer.sees_all && viewer.owner.is_none() {
            return Err(Error::Unauthorized("history".to_owned()));
        }
        inner.base.options.check_own_database()?;
        if inner.serving.writes.kind.stores_directories() {
            return Err(Error::Refused(
                Code::InvalidRequest,
                "a cluster of directories records no history; use rqctl app restore".to_owned(),
            ));
        }
        Search::new(&inner.serving.reads, credentials).list(request, viewer).await
    }

    /// The extent of this node's history.
    pub fn history_status(&self) -> HistoryStatus {
        self.inner.state.history.status()
    }

    /// Checks that the caller may undo at least some writes.
    ///
    /// # Errors
    /// The caller may not.
    #[crate::boxed]
    pub async fn permit_undo(&self, credentials: Option<&Credentials>) -> Result<(), Error> {
        self.open_inner()?.undoing_viewer(credentials).await.map(drop)
    }

    /// Plans an undo on the leader, and commits it if the request allows. A refusal is a response, not an error. If the
    /// leader fails, the request goes to the next one, which recognizes a committed undo by its token.
    ///
    /// # Errors
    /// See [`Error`].
    #[crate::boxed]
    pub async fn undo(
        &self,
        mut request: UndoRequest,
        route: &Route,
    ) -> Result<UndoResponse, Error> {
        let inner = self.open_inner()?;
        inner.base.options.check_own_database()?;
        if request.token.is_empty() {
            request.token = format!("{:016x}", identity::random(&inner.base.environment));
        }
        let router = &inner.replication.router;
        let mut attempt = router.attempt(route);
        let mut doubt = None;
        let result = loop {
            let error = match Box::pin(inner.send_undo(&request, route, &mut attempt)).await {
                Ok(response) if response.report.outcome == UndoOutcome::Done => {
                    return Ok(response);
                }
                Ok(response) => break Ok(response),
                Err(Error::OutcomeUnknown(reason)) => {
                    doubt = (!request.dry_run).then(|| reason.clone());
                    // Without `confirm`, a gap that hides the first attempt stops the second.
                    request.confirm &= request.dry_run;
                    Error::Unreachable(reason.into())
                }
                Err(error) => error,
            };
            if !router.wait_to_retry(&mut attempt, &error).await {
                break Err(error);
            }
        };
        doubt.map_or(result, |reason| Err(Error::OutcomeUnknown(reason)))
    }

    /// The name of the user, if the password is right or the node has no users. A permission proves neither, because
    /// those of everybody apply with any credentials.
    #[crate::boxed]
    pub async fn verified_user(&self, credentials: &Credentials) -> Option<String> {
        self.inner.verified_user(credentials).await
    }
}

impl Inner {
    async fn send_undo(
        &self,
        request: &UndoRequest,
        route: &Route,
        attempt: &mut Attempt<'_>,
    ) -> Result<UndoResponse, Error> {
        let router = &self.replication.router;
        let leader = router.find_leader(attempt).await?;
        let Leader::Remote(leader) = leader else {
            return self.undo_here(request, route.credentials.clone()).await;
        };
        let operation = RpcRequest::Undo(serde_json::to_vec(request).unwrap_or_default().into());
        let call = async { Ok(router.call_leader(&leader, operation, attempt).await) };
        let response = router.unless_replaced(Duration::ZERO, call).await;
        match response.map_err(|error| Error::OutcomeUnknown(error.to_string()))?? {
            RpcResponse::History(ref bytes) if let Some(response) = UndoResponse::decode(bytes) => {
                Ok(response)
            }
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }

    async fn undo_here(
        &self,
        request: &UndoRequest,
        credentials: Option<Credentials>,
    ) -> Result<UndoResponse, Error> {
        let viewer = self.undoing_viewer(credentials.as_ref()).await?;
        Undo { transactions: &self.serving.transactions, request, viewer, credentials }.run().await
    }

    /// Serves another member. A member reads whole records, because the conflicts of a user's own write are in the
    /// writes of others.
    pub(super) async fn serve_history(
        &self,
        operation: RpcRequest,
        credentials: Option<Credentials>,
    ) -> Result<RpcResponse, Error> {
        let viewer = self.viewer(credentials.as_ref()).await?;
        if !viewer.sees_all && !viewer.undoes_all && viewer.owner.is_none() {
            return Err(Error::Unauthorized("history".to_owned()));
        }
        let search = Search::new(&self.serving.reads, None);
        let response = match operation {
            RpcRequest::HistoryPage(query) => search.serve_page(query).await?,
            RpcRequest::HistoryChunk(query) => search.local_chunk(query).await?,
            RpcRequest::Undo(ref bytes) if let Ok(request) = serde_json::from_slice(bytes) => {
                self.undo_here(&request, credentials).await?.encode()
            }
            _ => return Err(Error::internal("malformed request for the history")),
        };
        Ok(RpcResponse::History(response))
    }

    async fn undoing_viewer(&self, credentials: Option<&Credentials>) -> Result<Viewer, Error> {
        let viewer = self.viewer(credentials).await?;
        if viewer.undoes_all || viewer.owner.is_some() {
            Ok(viewer)
        } else {
            Err(Error::Unauthorized("undo".to_owned()))
        }
    }

    async fn viewer(&self, credentials: Option<&Credentials>) -> Result<Viewer, Error> {
        let mut viewer = Viewer {
            sees_all: self.has_permission(credentials, Permission::Backup).await?,
            undoes_all: self.has_permission(credentials, Permission::Load).await?,
            owner: None,
            now_ms: self.base.environment.clock.now_ms(),
        };
        if self.has_permission(credentials, Permission::Query).await?
            && self.has_permission(credentials, Permission::Execute).await?
            && let Some(credentials) = credentials
        {
            viewer.owner = self.verified_user(credentials).await.filter(|name| !name.is_empty());
        }
        Ok(viewer)
    }

    async fn has_permission(
        &self,
        credentials: Option<&Credentials>,
        permission: Permission,
    ) -> Result<bool, Error> {
        match self.permit(credentials, permission, "").await {
            Err(Error::Unauthorized(_)) => Ok(false),
            permitted => permitted.map(|()| true),
        }
    }

    pub(super) async fn verified_user(&self, credentials: &Credentials) -> Option<String> {
        let decision = self.base.options.users.authenticate(credentials).await;
        (decision == AccessDecision::Allow).then(|| credentials.username().to_owned())
    }
}
