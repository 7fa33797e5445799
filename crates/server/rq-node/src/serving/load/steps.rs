//! Proposes the steps of a load through the current leader.

use std::{
    num::NonZeroU64,
    time::{Duration, Instant},
};

use super::{LoadCondition, Loads, STEP_TIMEOUT};
use crate::{
    ClientScope, Error, Route,
    base::command::step::{NO_SUCH_LOAD, Part, ReplacementStep},
    base::observe::clients::Client,
    replication::rpc::{
        client::unexpected,
        message::{LoadStep, RpcRequest, RpcResponse},
    },
    state_machine::apply::incoming_loads::LoadOutcome,
};
use rq_history::Origin;

/// How long a step is retried while no leader accepts it.
const STEP_RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// A load is aborted if none of its steps arrives for this long.
const ABANDONED_AFTER: Duration = Duration::from_secs(180);
/// The timeout that replaces [`ABANDONED_AFTER`] while a new member is waiting for the load to finish.
const ABANDONED_SOONER: Duration = Duration::from_secs(30);
/// The time between two attempts.
const STEP_RETRY: Duration = Duration::from_millis(200);

impl Loads {
    /// Sends a step that is harmless if it is executed twice, or executed although this call fails.
    pub(super) async fn step(&self, step: ReplacementStep, route: &Route) -> Result<u64, Error> {
        self.retry_step(step, None, route).await.0
    }

    /// See [`crate::Node::hold_writes`].
    pub(crate) async fn hold_writes(&self, id: NonZeroU64, route: &Route) -> Result<u64, Error> {
        let hold = ReplacementStep::new(id.get(), Part::ChangeMark);
        // The first step waits for the writes that were admitted before the hold.
        self.step(hold.clone(), route).await?;
        let mark = self.step(hold, route).await?;
        self.reads.sync(STEP_TIMEOUT).await?;
        Ok(mark)
    }

    /// See [`crate::Node::release_writes`].
    pub(crate) async fn release_writes(&self, id: NonZeroU64, route: &Route) -> Result<(), Error> {
        self.step(ReplacementStep::new(id.get(), Part::Abort), route).await.map(drop)
    }

    /// Sends the last step of a load. An error means that the database was not replaced, unless it says otherwise.
    pub(super) async fn commit(
        &self,
        step: ReplacementStep,
        condition: Option<LoadCondition>,
        route: &Route,
    ) -> Result<u64, Error> {
        let load = step.load;
        let error = match self.retry_step(step, condition, route).await {
            (Err(error), true) => error,
            (certain, _) => return certain,
        };
        // An attempt without a response may have committed the load. Once an abort is applied here, this node knows
        // whether it did.
        if let Ok(index) = self.step(ReplacementStep::new(load, Part::Abort), route).await {
            drop(self.state.progress.wait_applied(index, STEP_TIMEOUT).await);
        }
        match self.state.engine.incoming_loads.load_outcome(load) {
            Some(LoadOutcome::Committed(index)) => {
                self.writes.hosting.wait_until_visible(index).await;
                Ok(index)
            }
            Some(LoadOutcome::Aborted) if matches!(error, Error::Request(..) | Error::DatabaseChanged) => Err(error),
            Some(LoadOutcome::Aborted) => Err(Error::conflict(NO_SUCH_LOAD)),
            None => Err(Error::OutcomeUnknown(
                "no response to the last step of the load: check whether the database has the new data".to_owned(),
            )),
        }
    }

    /// Sends a step to the current leader, and retries until it responds or the timeout expires. Also returns whether
    /// the outcome of an attempt was unknown.
    async fn retry_step(
        &self,
        step: ReplacementStep,
        condition: Option<LoadCondition>,
        route: &Route,
    ) -> (Result<u64, Error>, bool) {
        let (began, mut is_in_doubt) = (Instant::now(), false);
        loop {
            let result = if self.replication.consensus.leads() {
                self.step_for(self.hold_owner(&step, route), step.clone(), condition).await
            } else {
                self.forward_step(step.clone(), condition, route).await
            };
            is_in_doubt |= matches!(result, Err(Error::OutcomeUnknown(_)));
            if !result.as_ref().is_err_and(may_be_repeated) || began.elapsed() >= STEP_RETRY_TIMEOUT
            {
                return (result, is_in_doubt);
            }
            tokio::time::sleep(STEP_RETRY).await;
        }
    }

    /// Describes the current client, if the step places or renews a hold.
    fn hold_owner(&self, step: &ReplacementStep, route: &Route) -> Option<String> {
        let user = route.credentials.as_ref().map(|credentials| credentials.username());
        (step.part == Part::ChangeMark)
            .then(|| format!("{} through node {}", Client::current(user), self.base.identity.name))
    }

    /// Like [`Self::step_here`], and records `client` as the owner of the step's hold.
    pub(crate) async fn step_for(
        &self,
        client: Option<String>,
        step: ReplacementStep,
        condition: Option<LoadCondition>,
    ) -> Result<u64, Error> {
        let load = step.load;
        let result = self.step_here(step, condition).await;
        client.inspect(|client| self.writes.batcher.holds.attribute(load, client));
        result
    }

    /// Executes a step on this node, which must be the leader.
    ///
    /// # Errors
    /// This node is not the leader, or the step is invalid.
    pub(crate) async fn step_here(
        &self,
        step: ReplacementStep,
        condition: Option<LoadCondition>,
    ) -> Result<u64, Error> {
        // Aborting a load frees disk space.
        if step.part == Part::Abort {
            self.writes.batcher.holds.release(step.load);
        } else {
            self.state.health.admit_write()?;
        }
        if matches!(step.part, Part::Begin | Part::Commit { .. }) {
            self.writes.check_refusal()?;
        }
        if step.part == Part::ChangeMark {
            if !self.replication.consensus.leads() {
                return Err(self.replication.consensus.not_leader(&self.base.identity));
            }
            if step.load != 0 {
                self.writes.batcher.holds.renew(step.load);
            }
            let mark = self.writes.batcher.change_mark();
            // The mark includes writes that are still in flight. Once a later entry is applied, a copy contains them.
            self.writes.batcher.step(ReplacementStep::new(step.load, Part::Abort), None).await?;
            return Ok(mark);
        }
        let is_commit = matches!(step.part, Part::Commit { .. });
        let hosting = &self.writes.hosting;
        let _pause = if is_commit { Some(hosting.before_replacement().await?) } else { None };
        let client = ClientScope::current();
        let is_script = condition.is_some_and(|condition| !condition.is_restore);
        let scope =
            ClientScope::new(client.origin().map(|origin| Origin { is_script, ..origin.clone() }));
        let proposed = scope
            .run(self.writes.batcher.step(step, condition.map(|condition| condition.mark)))
            .await?;
        client.add_writes(&scope.writes());
        if is_commit {
            hosting.wait_until_visible(proposed.index).await;
            if condition.is_none_or(|condition| condition.is_restore)
                && proposed.outcome.error.is_none()
            {
                hosting.after_restore().await;
            }
        }
        match proposed.outcome.error {
            None => Ok(proposed.index),
            // A step is never skipped, so it can only have met a load that was given up.
            Some(error) => Err(Error::conflict(error.message)),
        }
    }

    async fn forward_step(
        &self,
        step: ReplacementStep,
        condition: Option<LoadCondition>,
        route: &Route,
    ) -> Result<u64, Error> {
        let leader = self.replication.consensus.leader().ok_or(Error::LeaderNotFound)?;
        let request = RpcRequest::Load(LoadStep {
            client: self.hold_owner(&step, route),
            step: step.into(),
            unless_changed: condition.map(|condition| condition.mark),
            is_restore: condition.is_some_and(|condition| condition.is_restore),
        });
        let response = self.replication.client.call(
            &leader.raft_addr,
            request,
            route.credentials.clone(),
            STEP_TIMEOUT,
        );
        match response.await? {
            RpcResponse::Index(index) => Ok(index),
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }

    /// Aborts abandoned loads, if this node is the leader.
    pub(crate) async fn abort_abandoned(&self) {
        if !self.replication.consensus.leads() {
            return;
        }
        let members = self.replication.consensus.members();
        let is_awaited = members
            .iter()
            .any(|member| !self.state.engine.incoming_loads.unlogged.permits(member.raft_id));
        for load in self.state.engine.incoming_loads.abandoned_loads(if is_awaited {
            ABANDONED_SOONER
        } else {
            ABANDONED_AFTER
        }) {
            tracing::warn!(component = "store", "aborting a load: its sender has stopped sending");
            drop(self.writes.batcher.step(ReplacementStep::new(load, Part::Abort), None).await);
        }
    }
}

fn may_be_repeated(error: &Error) -> bool {
    matches!(
        error,
        Error::NotLeader { .. }
            | Error::LeaderNotFound
            | Error::OutcomeUnknown(_)
            | Error::Unreachable(_)
            | Error::NotReady
            | Error::NotOpen
            | Error::EnqueueTimeout
            | Error::Overloaded
    )
}
