//! The entry point for returning the free pages of the database to the file system.

use std::time::Duration;

use crate::{
    Error, Node, Route, ShrinkCall, ShrinkProgress,
    api::node::Inner,
    replication::rpc::{
        client::unexpected,
        forward::{Attempt, Leader},
        message::{RpcRequest, RpcResponse},
    },
};

impl Node {
    /// Continues the leader's shrink, or begins one. A call changes no row, so it is always safe to repeat.
    ///
    /// # Errors
    /// [`Error::Refused`] if the database must not be shrunk; see also [`Error`].
    #[crate::boxed]
    pub async fn shrink(&self, call: ShrinkCall, route: &Route) -> Result<ShrinkProgress, Error> {
        let inner = self.open_inner()?;
        inner.base.options.check_own_database()?;
        let router = &inner.replication.router;
        let mut attempt = router.attempt(route);
        loop {
            match Box::pin(inner.send_shrink(call, route, &mut attempt)).await {
                Err(error) if router.wait_to_retry(&mut attempt, &error).await => {}
                result => return result,
            }
        }
    }
}

impl Inner {
    async fn send_shrink(
        &self,
        call: ShrinkCall,
        route: &Route,
        attempt: &mut Attempt<'_>,
    ) -> Result<ShrinkProgress, Error> {
        let router = &self.replication.router;
        let Leader::Remote(leader) = router.find_leader(attempt).await? else {
            return self.serving.shrinks.run(call, route.credentials.clone()).await;
        };
        let response = router.call_leader(&leader, RpcRequest::Shrink(call), attempt);
        match router.unless_replaced(Duration::ZERO, response).await? {
            RpcResponse::Shrink(progress) => Ok(progress),
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }
}
