//! Entry points for forming a cluster and changing its members (`cluster`).

use crate::{
    Error, Formation, MemberChange, Node, VersionedMembers,
    replication::rpc::{
        forward::Route,
        message::{RpcRequest, SetVote, StepDown},
    },
};

impl Node {
    /// Founds or joins a cluster as `formation` says. Returns once this node belongs to one, or if it only has to wait
    /// for its peers.
    ///
    /// # Errors
    /// A message for the operator; the process should exit with it.
    #[crate::boxed]
    pub async fn form(&self, formation: &Formation) -> Result<(), String> {
        self.inner.control.membership.form(formation).await
    }

    /// Removes a member, here or through the leader. An unknown node ID is not an error.
    ///
    /// # Errors
    /// No leader, no permission there, the last voter, or an unknown outcome.
    #[crate::boxed]
    pub async fn remove(&self, name: &str, route: &Route) -> Result<Option<String>, Error> {
        let inner = self.open_inner()?;
        inner
            .replication
            .router
            .change_on_leader(
                route,
                RpcRequest::Remove(name.to_owned()),
                inner.control.membership.remove_here(name),
            )
            .await
    }

    /// Makes a member a voter or a read replica, here or through the leader. A new voter votes once it has caught up.
    ///
    /// # Errors
    /// No leader, no permission there, no such member, the last voter, the leader itself, or an unknown outcome.
    #[crate::boxed]
    pub async fn set_vote(
        &self,
        name: &str,
        votes: bool,
        route: &Route,
    ) -> Result<Option<String>, Error> {
        let inner = self.open_inner()?;
        let request = RpcRequest::SetVote(SetVote { name: name.to_owned(), votes });
        let here = inner.control.membership.set_vote_here(name, votes);
        inner.replication.router.change_on_leader(route, request, here).await
    }

    /// The members and their drains, with the version that [`Self::change_member`] expects.
    pub fn versioned_members(&self) -> VersionedMembers {
        self.inner().control.membership.versioned_members()
    }

    /// Changes a member if the membership still has this version. The request is not forwarded.
    ///
    /// # Errors
    /// This node is not the leader, the membership has changed, or the quorum needs the member.
    #[crate::boxed]
    pub async fn change_member(
        &self,
        name: &str,
        change: MemberChange,
        version: &str,
    ) -> Result<(), Error> {
        self.open_inner()?.control.membership.change_member(name, change, version).await
    }

    /// Waits until a request has to wait for a leader. Used to find out early why there is none.
    #[crate::boxed]
    pub async fn leader_missed(&self) {
        self.inner().replication.router.leader_missed.notified().await;
    }

    /// Transfers leadership to `target`, or to the best voter. Returns once that member is the leader.
    ///
    /// # Errors
    /// No leader, no permission on the leader, or no eligible successor.
    #[crate::boxed]
    pub async fn step_down(
        &self,
        target: Option<&str>,
        route: &Route,
    ) -> Result<Option<String>, Error> {
        let inner = self.open_inner()?;
        let request = RpcRequest::StepDown(StepDown { target: target.map(str::to_owned) });
        inner
            .replication
            .router
            .change_on_leader(route, request, inner.control.leadership.step_down_here(target))
            .await
    }

    /// Waits until this node is removed from its cluster while it is the leader, then stops Raft. Its data can still be
    /// read at level none.
    #[crate::boxed]
    pub async fn retire_when_removed(&self) {
        self.inner.control.membership.retire_when_removed().await;
    }

    /// Why this node no longer participates in its cluster, if so: it has stopped after a failure, or was excluded.
    pub fn stop_reason(&self) -> Option<String> {
        self.inner().state.health.stop_reason()
    }
}
