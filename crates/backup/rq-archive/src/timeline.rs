//! Timelines: the stretches of an archive that were written with one log.
//!
//! When another cluster continues an archive, its log indexes start over, but txids must keep increasing. So each
//! timeline after the first begins at a multiple of [`TIMELINE_STEP`], and timelines can be told from the txids alone.

use serde::{Deserialize, Serialize};

use crate::{Catalog, Error, Point};

/// A new timeline begins at a multiple of this, far from any txid that the previous writer may still use.
const TIMELINE_STEP: u64 = 1_000_000_000;

/// The restore points of one cluster or file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Timeline {
    /// Its oldest point.
    pub first: Point,
    /// Its newest point.
    pub last: Point,
    /// The txid of the point from which its database was restored, if that is recorded.
    pub forked_from: Option<u64>,
}

/// Records that the timeline with this base began with the database of an earlier point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fork {
    pub(crate) base: u64,
    pub(crate) from: u64,
}

/// The base of the timeline that follows the txid `highest`.
pub(crate) fn next_base(highest: u64) -> u64 {
    (highest + TIMELINE_STEP / 2).next_multiple_of(TIMELINE_STEP)
}

/// Whether two neighbouring points are on one timeline.
pub(crate) fn is_same_timeline(txid: u64, next: u64) -> bool {
    next - txid < TIMELINE_STEP / 4
}

impl Catalog {
    /// The timelines that still have restore points, oldest first.
    pub fn timelines(&mut self) -> Result<Vec<Timeline>, Error> {
        self.skipping_damaged(|this| {
            let forks = this.head.as_ref().map_or(&[][..], |head| &head.forks);
            let mut previous = 0;
            let timeline = |txids: &[u64]| {
                let (first, last) = (txids[0], txids[txids.len() - 1]);
                let bases = std::mem::replace(&mut previous, last)..first;
                let fork = forks
                    .iter()
                    .find(|fork| bases.contains(&fork.base) && is_same_timeline(fork.base, first));
                let forked_from = fork.map(|fork| fork.from);
                Ok(Timeline { first: this.point(first)?, last: this.point(last)?, forked_from })
            };
            this.txids()
                .chunk_by(|txid, next| is_same_timeline(*txid, *next))
                .map(timeline)
                .collect()
        })
    }
}
