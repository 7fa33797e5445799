//! Proves that a copy of a plain file is merely behind its archive.
//!
//! That takes two facts. The copy equals a restore point, so it has no unarchived commit. And the
//! newest point descends from that point: no copy that lacked it has taken the archive over since.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Archive, At, Error};

/// The head is rewritten often, so it keeps only this many records of each kind.
const RECORDS_MAX: usize = 16;
/// The number of points that are compared with a file at each likely place. Each costs a request.
const CANDIDATES_MAX: usize = 256;

/// How an archive has passed between the copies of its file. Releases before 0.8.0 recorded nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lineage {
    /// The last points of earlier copies, which are thus recognized even after pruning.
    handovers: Vec<PointChecksum>,
    divergences: Vec<Divergence>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PointChecksum {
    txid: u64,
    checksum: u64,
}

/// A takeover by a copy that lacked commits of the newest point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Divergence {
    /// The txid of the superseded point.
    superseded: u64,
    /// The checksum of a state from which the new copy descends, if one is known.
    ancestor: Option<u64>,
}

impl Lineage {
    pub(crate) fn is_empty(&self) -> bool {
        self.handovers.is_empty() && self.divergences.is_empty()
    }

    /// Records the last point before another copy takes the archive over.
    pub(crate) fn record_handover(&mut self, txid: u64, checksum: u64) {
        self.handovers.push(PointChecksum { txid, checksum });
        self.handovers.dedup();
        if self.handovers.len() > RECORDS_MAX {
            self.handovers.remove(0);
        }
    }

    /// Records that the points after `superseded` descend from `ancestor` instead.
    pub(crate) fn record_divergence(&mut self, superseded: u64, ancestor: Option<u64>) {
        self.divergences.push(Divergence { superseded, ancestor });
        if self.divergences.len() > RECORDS_MAX {
            // Without its ancestor, the next record also covers the forgotten one.
            self.divergences.remove(0);
            self.divergences[0].ancestor = None;
        }
    }

    /// Whether the newest point is proven to descend from a file with this checksum. `is_archived`
    /// says that the file is known to equal some point, which may have been pruned.
    pub(crate) fn is_behind(
        &self,
        archive: &Archive,
        checksum: u64,
        modified: Timestamp,
        is_archived: bool,
    ) -> Result<bool, Error> {
        let mut known = self.handovers.clone();
        if is_archived {
            known.push(PointChecksum { txid: 0, checksum });
        }
        if self.descends_from(checksum, &known) {
            return Ok(true);
        }
        known.extend(likely_points(archive, modified)?);
        Ok(self.descends_from(checksum, &known))
    }

    fn descends_from(&self, checksum: u64, known: &[PointChecksum]) -> bool {
        let txid_of = |checksum| {
            known.iter().filter(|point| point.checksum == checksum).map(|point| point.txid).max()
        };
        let Some(txid) = txid_of(checksum) else { return false };
        let mut later = self.divergences.iter().filter(|divergence| divergence.superseded >= txid);
        later.all(|divergence| divergence.ancestor.and_then(txid_of) >= Some(txid))
    }
}

/// The points that a file is likely to equal: the newest, those around its last modification, and
/// those before a jump in the txids, where a watcher has ended.
fn likely_points(archive: &Archive, modified: Timestamp) -> Result<Vec<PointChecksum>, Error> {
    let mut catalog = archive.catalog()?;
    let time = At::Time(modified.min(Timestamp::now()));
    let nearest = catalog.skipping_damaged(|catalog| catalog.last_up_to(time))?;
    let txids = catalog.txids();
    let first = txids.partition_point(|txid| *txid < nearest).saturating_sub(CANDIDATES_MAX / 2);
    let mut likely: BTreeSet<u64> = txids.iter().rev().take(CANDIDATES_MAX).copied().collect();
    likely.extend(txids[first..].iter().take(CANDIDATES_MAX));
    let jumps = txids.windows(2).rev().filter(|pair| pair[1] - pair[0] > 2);
    likely.extend(jumps.map(|pair| pair[0]).take(CANDIDATES_MAX));
    let points = catalog.points(&Vec::from_iter(likely))?;
    Ok(points
        .iter()
        .map(|point| PointChecksum { txid: point.txid, checksum: point.checksum })
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn superseded_points_are_no_ancestors_even_after_their_record_is_dropped() {
        let known = [1, 2, 3, 4].map(|txid| PointChecksum { txid, checksum: 10 * txid });
        let mut lineage = Lineage::default();
        lineage.record_divergence(3, Some(20));
        let proven = [10, 20, 30, 40, 99].map(|checksum| lineage.descends_from(checksum, &known));
        assert_eq!(proven, [true, true, false, true, false]);
        for superseded in 5..50 {
            lineage.record_divergence(superseded, Some(40));
            assert!(!lineage.descends_from(30, &known));
        }
    }
}
