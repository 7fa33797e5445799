//! Splits a load in two, so that a restore blocks writes only after its file is verified and on all
//! members.
//!
//! A *staged* load lacks only its last step. Its state is that of any load in progress, so it survives
//! a failover, and any node can finish it. The client holds the rest, as a token. Unless the client
//! renews the load, the leader aborts it like one whose sender has died.

use std::{fmt, sync::Arc};

use super::{LoadCondition, LoadProgress, Loads, ReplacementError, STEP_TIMEOUT, blocking};
use crate::{
    Error, Route,
    base::command::step::{Part, ReplacementStep, STALE_MARK},
    state_machine::backup::ScratchFile,
};

const NOT_STAGED: &str = "nothing was loaded, because no file is staged with this token: it has expired, or was \
    released or committed; upload the file again";

/// A verified file that the members have stored. Displays as the token that names it to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StagedLoad {
    pub(super) load: u64,
    pub(super) length: u64,
    pub(super) sum: u64,
}

impl StagedLoad {
    /// Parses a token. The result need not name a load that exists.
    pub fn parse(token: &str) -> Option<Self> {
        let mut numbers = token.splitn(3, '-').map(|part| u64::from_str_radix(part, 16).ok());
        Some(Self { load: numbers.next()??, length: numbers.next()??, sum: numbers.next()?? })
    }

    /// The step that replaces the database with the file.
    pub(super) fn last_step(self) -> ReplacementStep {
        ReplacementStep::new(self.load, Part::Commit { length: self.length, sum: Some(self.sum) })
    }
}

impl fmt::Display for StagedLoad {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}-{:x}", self.load, self.length, self.sum)
    }
}

impl Loads {
    /// See [`crate::Node::stage_database`].
    pub(crate) async fn stage(
        self: &Arc<Self>,
        file: ScratchFile,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<StagedLoad, ReplacementError> {
        self.state.health.check_open()?;
        let adopted = self.adopt(file).await?;
        let (staged, mut unfinished) = self.distribute(&adopted, route, progress).await?;
        self.state.engine.incoming_loads.record_checksum(staged.load, staged.sum);
        unfinished.route = None;
        Ok(staged)
    }

    /// See [`crate::Node::renew_staged`].
    pub(crate) async fn renew_staged(
        &self,
        staged: StagedLoad,
        route: &Route,
    ) -> Result<(), Error> {
        self.step(ReplacementStep::keep_alive(staged.load), route).await.map(drop)
    }

    /// See [`crate::Node::release_staged`].
    pub(crate) async fn release_staged(
        &self,
        staged: StagedLoad,
        route: &Route,
    ) -> Result<(), Error> {
        self.step(ReplacementStep::new(staged.load, Part::Abort), route).await.map(drop)
    }

    /// See [`crate::Node::commit_staged`].
    pub(crate) async fn commit_staged(
        &self,
        staged: StagedLoad,
        mark: Option<u64>,
        route: &Route,
    ) -> Result<u64, ReplacementError> {
        // A last step with a wrong length or checksum would stop every member, so the client's token
        // is first compared with this node's file.
        self.reads.sync(STEP_TIMEOUT).await?;
        let incoming_loads = Arc::clone(&self.state.engine.incoming_loads);
        let StagedLoad { load, length, sum } = staged;
        let comparing =
            move || incoming_loads.has_file(load, length, sum).map_err(ReplacementError::Read);
        if !blocking(comparing).await? {
            return Err(Error::conflict(NOT_STAGED).into());
        }
        let condition = mark.map(|mark| LoadCondition { mark, is_restore: true });
        match self.commit(staged.last_step(), condition, route).await {
            Err(Error::DatabaseChanged) => Err(Error::conflict(STALE_MARK).into()),
            committed => Ok(committed?),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_parsed_back() {
        let staged = StagedLoad { load: u64::MAX, length: 4096, sum: 0 };
        assert_eq!(StagedLoad::parse(&staged.to_string()), Some(staged));
        for token in ["", "1-2", "1-2-", "1-2-3-4", "1-2-x"] {
            assert_eq!(StagedLoad::parse(token), None, "{token}");
        }
    }
}
