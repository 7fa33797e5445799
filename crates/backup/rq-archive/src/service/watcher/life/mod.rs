//! The life of a watched file and of its claim, as a pure state machine.
//!
//! Copies of a file on several disks can compete for one archive, as during a deploy. The archive
//! follows the copy that is being written:
//!
//! - A copy that has not changed since the start adds no restore point.
//! - A watcher's first change takes the archive over at once.
//! - A displaced watcher resumes at once if nobody else has added a point. Otherwise it waits until
//!   the archive is quiet and its own file has the later commit.
//! - Whoever supersedes a point with commits that its file lacks says so.
//!
//! `claiming` gathers the facts and carries out the decisions. `search` checks the rules.

#[cfg(test)]
mod search;

use jiff::{SignedDuration, Timestamp};

use crate::provenance::{Author, FileCopy};

/// How much earlier than a restore point a commit that the point lacks can be dated.
const TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

/// The state of one file under one watcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Life {
    phase: Phase,
    /// The identity of the watcher, as in [`Author::process`].
    process: Timestamp,
    /// `None` until the file has been compared with the archive.
    baseline: Option<Baseline>,
    has_uploaded: bool,
}

/// Where a file is in its life. A new file with the name of a deleted one has another life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// A [`Decision`] is needed.
    Unclaimed,
    /// The file has nothing to archive, and leaves the claim to another watcher.
    Standby,
    /// The watcher has claimed the archive, and has not noticed another claim since.
    Writing,
    /// The file differs from the newest point, which another watcher has written.
    Displaced,
    Deleted,
    /// The deletion is recorded.
    Retired,
}

/// The result of the last comparison of the file with the archive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Baseline {
    /// The checksum of the point that the file contains, or whose loss has been reported.
    pub(super) point: u64,
    /// The checksum of the file, if the file had nothing to archive.
    pub(super) unchanged: Option<u64>,
}

/// The facts about a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct FileFacts {
    pub(super) copy: FileCopy,
    /// `None` if the file has not been read.
    pub(super) checksum: Option<u64>,
    /// The checksum of a point that the file once equaled.
    pub(super) ancestor: Option<u64>,
}

/// The facts about the newest restore point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct PointFacts {
    pub(super) txid: u64,
    pub(super) checksum: u64,
    pub(super) time: Timestamp,
    pub(super) author: Option<Author>,
}

/// What a watcher without a claim does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Claim,
    /// Claim the archive, and warn that the file lacks commits of the newest point.
    Supersede,
    StandBy,
    Wait,
}

/// What has happened to a file or its claim.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Claimed(Baseline),
    /// The file stands by, with a new baseline if it equals the newest point.
    StoodBy(Option<Baseline>),
    StandbyEnded,
    Waited,
    Uploaded,
    ClaimLost,
    Deleted,
    Retired,
}

impl FileFacts {
    pub(super) fn equals(&self, point: &PointFacts) -> bool {
        self.checksum == Some(point.checksum)
    }

    /// Whether the file, as a watcher finds it, may lack commits of the newest point.
    pub(super) fn is_stale(&self, point: &PointFacts) -> bool {
        if self.equals(point) || self.ancestor == Some(point.checksum) {
            return false;
        }
        match point.author {
            Some(author) => !self.copy.continues(&author.file),
            None => point.time.duration_since(self.copy.modified) > TIME_TOLERANCE,
        }
    }
}

impl Baseline {
    pub(super) fn new(file: &FileFacts, point: &PointFacts) -> Self {
        Self { point: point.checksum, unchanged: file.equals(point).then_some(point.checksum) }
    }

    /// The baseline before the application starts. A stale file is not archived until it changes,
    /// unless it was put in place after the newest point, as by a restore of an earlier one.
    pub(super) fn at_start(file: &FileFacts, point: &PointFacts) -> Self {
        // A checkpoint changes the modification time of an old file too.
        let is_new = file.copy.modified > point.time && file.copy.created > Some(point.time);
        if file.is_stale(point) && !is_new {
            return Self { point: point.checksum, unchanged: file.checksum };
        }
        Self::new(file, point)
    }
}

impl Life {
    pub(super) fn new(process: Timestamp, baseline: Option<Baseline>) -> Self {
        Self { phase: Phase::Unclaimed, process, baseline, has_uploaded: false }
    }

    pub(super) fn phase(&self) -> Phase {
        self.phase
    }

    pub(super) fn is_deleted(&self) -> bool {
        matches!(self.phase, Phase::Deleted | Phase::Retired)
    }

    pub(super) fn is_compared(&self) -> bool {
        self.baseline.is_some()
    }

    /// Decides about the claim. `is_vacant` says that no other watcher seems to be writing.
    pub(super) fn decide(&self, file: &FileFacts, point: &PointFacts, is_vacant: bool) -> Decision {
        if point.author.is_some_and(|author| author.process == self.process) {
            return Decision::Claim;
        }
        if file.equals(point) {
            // The claim adds no point, but lets this watcher prune and test the archive.
            let is_author = point.author.is_some_and(|author| file.copy.is_same_file(&author.file));
            let may_claim = is_vacant || (is_author && !self.is_compared());
            return if may_claim { Decision::Claim } else { Decision::StandBy };
        }
        let Some(baseline) = self.baseline else {
            return if file.is_stale(point) { Decision::Supersede } else { Decision::Claim };
        };
        if baseline.unchanged.is_some() && baseline.unchanged == file.checksum {
            Decision::StandBy
        } else if baseline.point == point.checksum {
            Decision::Claim
        } else if !self.has_uploaded || (is_vacant && file.copy.modified > point.time) {
            Decision::Supersede
        } else {
            Decision::Wait
        }
    }

    pub(super) fn apply(&mut self, event: Event) {
        match event {
            Event::Retired => self.phase = Phase::Retired,
            // A task may finish after the deletion.
            _ if self.is_deleted() => {}
            Event::Deleted => self.phase = Phase::Deleted,
            Event::Claimed(baseline) => {
                self.phase = Phase::Writing;
                self.baseline = Some(baseline);
            }
            Event::StoodBy(baseline) => {
                self.phase = Phase::Standby;
                self.baseline = baseline.or(self.baseline);
            }
            Event::Waited => self.phase = Phase::Displaced,
            Event::Uploaded => {
                self.has_uploaded = true;
                if let Some(baseline) = &mut self.baseline {
                    baseline.unchanged = None;
                }
            }
            Event::StandbyEnded | Event::ClaimLost => self.phase = Phase::Unclaimed,
        }
    }
}
