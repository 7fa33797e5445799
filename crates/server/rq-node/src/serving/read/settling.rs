//! Makes a strong read wait for the writes that have reached the leader before it.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::Reads;
use crate::{
    Error,
    replication::rpc::{forward::Route, message::RpcRequest},
};

/// How long a read waits for writes that a transaction or a hold blocks. A client that had closed
/// its connection before the read has gone by then, and its write with it.
const BLOCKED_WAIT_MAX: Duration = Duration::from_secs(2);
/// How often a waiting read checks whether the writes are blocked.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Reads {
    /// On the leader: waits until the writes that have arrived so far are applied or dropped.
    ///
    /// # Errors
    /// This node has lost its leadership, so the next leader may still commit those writes.
    pub(crate) async fn settle_here(&self) -> Result<(), Error> {
        let consensus = &self.replication.consensus;
        if let Some(mut settled) = self.admission.unsettled.watch() {
            let began = Instant::now();
            while timeout(CHECK_INTERVAL, &mut settled).await.is_err() {
                if began.elapsed() >= BLOCKED_WAIT_MAX && (self.are_writes_blocked)() {
                    break;
                }
            }
        }
        if consensus.leads() { Ok(()) } else { Err(consensus.not_leader(&self.base.identity)) }
    }

    /// Like [`Self::settle_here`], on whichever node is the leader.
    pub(crate) async fn settle(&self, route: &Route) -> Result<(), Error> {
        let route = Route { forward: true, ..route.clone() };
        let router = &self.replication.router;
        match router.change_on_leader(&route, RpcRequest::Settle(()), self.settle_here()).await {
            // A leader of the previous release has no such queue.
            Ok(_) | Err(Error::UnknownCall(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
