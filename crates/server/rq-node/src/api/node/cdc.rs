//! Entry points for streaming and delivering row changes (`cdc`).

use std::time::Duration;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use rq_security::Credentials;

use crate::{
    FetchOutcome, Node, Start, Subscription, Wanted,
    replication::rpc::message::{RpcRequest, RpcResponse},
};

impl Node {
    /// Subscribes to the row changes on this node.
    pub fn follow_changes(&self, start: Start) -> Subscription {
        self.inner.state.changes.follow(start, self.inner.state.progress.applied().index)
    }

    /// Ends all [`Subscription`]s, as the node is about to be shut down.
    pub fn end_followers(&self) {
        self.inner.state.changes.end_followers();
    }

    /// The last entry whose changes were delivered to the CDC endpoint, as far as this node knows.
    pub fn changes_delivered(&self) -> Option<u64> {
        self.inner.state.changes.delivered()
    }

    /// The entry after which this node's records of changes begin.
    pub fn changes_begin(&self) -> u64 {
        let applied = self.inner.state.progress.applied().index;
        self.inner.state.changes.first_recorded_index().unwrap_or(applied)
    }

    /// Applies the limit on the size of the records to undelivered changes too.
    pub fn limit_undelivered_changes(&self) {
        self.inner.state.changes.limit_undelivered();
    }

    /// Records that the changes up to an entry were delivered.
    pub fn record_changes_delivered(&self, index: u64) {
        self.inner.state.changes.record_delivered(index);
    }

    /// Asks the leader for the last entry whose changes it has delivered, so that this node can resume from there.
    #[crate::boxed]
    pub async fn learn_changes_delivered(&self, timeout: Duration) {
        let Some(leader) = self.leader() else { return };
        let response = self.inner.replication.client.metadata(&leader.raft_addr, timeout).await;
        if let Some(index) = response.ok().and_then(|metadata| metadata.changes_delivered) {
            self.record_changes_delivered(index);
        }
    }

    /// Asks the other members for changes that this node lacks.
    #[crate::boxed]
    pub async fn changes_of_members(
        &self,
        wanted: Wanted,
        credentials: Option<&Credentials>,
        timeout: Duration,
    ) -> FetchOutcome {
        let (client, members) = (&self.inner.replication.client, self.members());
        let others = members.iter().filter(|member| member.id != self.id());
        let mut responses: FuturesUnordered<_> = others
            .map(|member| {
                client.call(
                    &member.raft_addr,
                    RpcRequest::Changes(wanted),
                    credentials.cloned(),
                    timeout,
                )
            })
            .collect();
        let (mut upto, mut failure) = (wanted.upto, None);
        while let Some(response) = responses.next().await {
            match response {
                Ok(RpcResponse::Changes(excerpt)) => match excerpt.entries() {
                    Some(entries) if excerpt.reaches > wanted.after => {
                        return FetchOutcome::Entries { entries, reaches: excerpt.reaches };
                    }
                    _ => {
                        upto = excerpt
                            .gap_upto
                            .filter(|end| *end > wanted.after)
                            .map_or(upto, |end| end.min(upto));
                    }
                },
                Ok(_) => {}
                Err(error) => failure = Some(error),
            }
        }
        FetchOutcome::Missing { upto, failure }
    }
}
