//! Entry points for mounts (`mount`).

use rq_mount_protocol::{MountCall, MountReply, PagesRequest};

use crate::{Error, MountStatus, Node, PageResponse, Route};

impl Node {
    /// Runs a call of a mount on the leader.
    ///
    /// # Errors
    /// The call should be repeated, here or on another node.
    pub async fn mount_call(&self, call: MountCall, route: &Route) -> Result<MountReply, Error> {
        self.inner.serving.mounts.call(call, route).await
    }

    /// Returns the pages that a mount lacks, after waiting briefly for a change if there are none.
    ///
    /// # Errors
    /// The request should be repeated, here or on another node.
    pub async fn mount_pages(
        &self,
        request: PagesRequest,
        route: &Route,
    ) -> Result<PageResponse, Error> {
        self.inner.serving.mounts.pages(request, route).await
    }

    /// The mounts of the cluster; empty unless this node is the leader.
    pub fn mounts(&self) -> Vec<MountStatus> {
        self.inner.serving.mounts.status()
    }
}
