//! Entry points for forming a cluster and changing its members (`cluster`).

use crate::{
    Error, Formation, MemberChange, Node, VersionedMembers,
    api::node::Inner,
    replication::rpc::{
        forward::Route,
        message::{RpcRequest, SetVote, StepDown},
    },
};

/// How often a change of a role is sent. Leadership may return to a node before it is demoted.
const VOTE_ATTEMPTS_MAX: usize = 3;

impl Inner {
    /// Changes a member's role on this leader. To lose its own vote, the leader steps down, and then
    /// fails with [`Error::NotLeader`], so that the request goes to its successor.
    pub(super) async fn set_vote_here(&self, name: &str, votes: bool) -> Result<(), Error> {
        let membership = &self.control.membership;
        if votes || name != self.base.identity.name {
            return membership.set_vote_here(name, votes).await;
        }
        membership.check_own_demotion().await?;
        self.control.leadership.step_down_here(None).await?;
        Err(self.replication.consensus.not_leader(&self.base.identity))
    }
}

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
    /// A leader that is demoted transfers leadership first.
    ///
    /// # Errors
    /// No leader, no permission there, no such member, a voter that the quorum needs, or an unknown outcome.
    #[crate::boxed]
    pub async fn set_vote(
        &self,
        name: &str,
        votes: bool,
        route: &Route,
    ) -> Result<Option<String>, Error> {
        let inner = self.open_inner()?;
        let mut route = route.clone();
        // A client that has found the leader is not redirected to the leader's successor.
        route.forward |= self.is_leader();

        let mut attempts_left = VOTE_ATTEMPTS_MAX;
        loop {
            attempts_left -= 1;
            let request = RpcRequest::SetVote(SetVote { name: name.to_owned(), votes });
            let here = inner.set_vote_here(name, votes);
            let term = inner.replication.consensus.term();
            match inner.replication.router.change_on_leader(&route, request, here).await {
                Err(Error::NotLeader { .. }) if route.forward && attempts_left > 0 => {
                    inner.replication.router.wait_for_term_after(term, route.timeout).await;
                }
                changed => return changed,
            }
        }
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
