//! Makes a strong read wait for the writes that have reached the leader before it.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::Reads;
use crate::{
    Error,
    replication::rpc::{
        forward::{Leader, Route},
        message::RpcRequest,
    },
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
        self.replication.router.record_strong_read();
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
        let mut attempt = router.attempt(&route);
        loop {
            let settled = match router.find_leader(&mut attempt).await? {
                Leader::Local => self.settle_here().await,
                Leader::Remote(leader) => {
                    let call = router.call_leader(&leader, RpcRequest::Settle(()), &attempt);
                    router.unless_replaced(Duration::ZERO, call).await.map(drop)
                }
            };
            match settled {
                Ok(()) => return Ok(()),
                Err(error) if router.wait_to_retry(&mut attempt, &error).await => {}
                Err(error) => return Err(error),
            }
        }
    }
}
