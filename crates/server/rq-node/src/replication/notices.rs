//! Tells the other members why this node gives way or stops, so that a report can explain either
//! without this node's records.
//!
//! A notice is sent once, and only by a node that records. Nothing but a report depends on it.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use rq_recorder::Cause;
use serde::{Deserialize, Serialize};

use super::{ReplicationLayer, rpc::message::RpcRequest};

/// How long a notice may take, plus two round trips. A shutdown waits for that long.
const TIMEOUT: Duration = Duration::from_millis(250);

/// The content of [`RpcRequest::Notice`], as JSON.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Notice {
    /// The leader of this term gives way.
    Succession { term: u64, cause: Cause },
    /// The member with this Raft ID shuts down on request.
    Shutdown { raft_id: u64 },
}

impl ReplicationLayer {
    /// Records why this leader gives way, and tells the other members in the background.
    pub(crate) fn announce_succession(&self, term: u64, cause: Cause) {
        self.router.base.metrics.events.succession(term, cause);
        if let Some(sending) = self.send_notice(&Notice::Succession { term, cause }) {
            tokio::spawn(sending);
        }
    }

    /// Tells the other members that this node shuts down on request.
    pub(crate) async fn announce_shutdown(&self) {
        let raft_id = self.router.base.identity.raft_id;
        if let Some(sending) = self.send_notice(&Notice::Shutdown { raft_id }) {
            sending.await;
        }
    }

    /// Handles another member's notice. One that only a later release knows is ignored.
    pub(crate) fn receive_notice(&self, content: &[u8]) {
        match serde_json::from_slice(content) {
            Ok(Notice::Succession { term, cause }) => {
                self.router.base.metrics.events.succession(term, cause);
            }
            Ok(Notice::Shutdown { raft_id }) => self.consensus.links.record_shutdown(raft_id),
            Err(_) => {}
        }
    }

    /// Returns the calls to all other members; `None` if this node does not record.
    fn send_notice(&self, notice: &Notice) -> Option<impl Future<Output = Vec<()>> + Send + use<>> {
        let base = &self.router.base;
        if !base.metrics.events.is_connected() {
            return None;
        }
        let content = Bytes::from(serde_json::to_vec(notice).ok()?);
        let timeout = TIMEOUT + self.consensus.round_trips(2);

        let mut calls = Vec::new();
        for member in self.consensus.members() {
            if member.raft_id != base.identity.raft_id {
                let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
                let request = RpcRequest::Notice(content.clone());
                let client = self.client.clone();
                calls.push(async move {
                    drop(client.call(&address, request, None, timeout).await);
                });
            }
        }
        Some(join_all(calls))
    }
}
