//! The entry point for removing writes from the history of all members.

use std::time::Duration;

use rq_api::error::Code;

use crate::{
    ClientScope, Error, Node, Route, api::node::Inner, replication::rpc::message::RpcRequest,
};

/// How far a client's "now" may be ahead of the leader's clock.
const CLOCK_TOLERANCE_MS: i64 = 1000;

impl Node {
    /// Makes all members, present and future, forget the writes up to a time in milliseconds since 1970.
    ///
    /// # Errors
    /// The time is in the future; see also [`Error`].
    #[crate::boxed]
    pub async fn forget_history(&self, until_ms: i64, route: &Route) -> Result<(), Error> {
        let inner = self.open_inner()?;
        inner.base.options.check_own_database()?;
        let (request, here) = (RpcRequest::ForgetHistory(until_ms), inner.forget_here(until_ms));
        inner.replication.router.change_on_leader(route, request, here).await.map(drop)
    }
}

impl Inner {
    pub(super) async fn forget_here(&self, until_ms: i64) -> Result<(), Error> {
        let now_ms = self.base.environment.clock.now_ms();
        if until_ms > now_ms.saturating_add(CLOCK_TOLERANCE_MS) {
            return Err(Error::Refused(
                Code::InvalidRequest,
                "the time is in the future by the leader's clock; only past writes can be forgotten".to_owned(),
            ));
        }
        // Later writes must have a later time.
        tokio::time::sleep(Duration::from_millis(1)).await;
        self.serving.writes.batcher.forget_history(until_ms.min(now_ms)).await?;

        let signature = ClientScope::current().signature();
        tracing::info!(
            component = "history",
            "all members forget the earlier writes of their history{signature}"
        );
        Ok(())
    }
}
