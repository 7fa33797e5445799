//! Checks whether a restore point is safe to restore without asking.

use crate::{At, Catalog, Error, Plan};

/// The size of a database without tables: one page of the default size.
const EMPTY_DATABASE_BYTES: u64 = 4096;

impl Catalog {
    /// Explains why `newest`, the plan for the newest restore point, must not be restored unless the operator names it: it
    /// is an empty database that took over the archive from one with data. Returns `None` if it is safe.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub fn restore_objection(&mut self, newest: &Plan) -> Result<Option<String>, Error> {
        self.check_keys(newest)?;
        let point = newest.point;
        let previous_timeline_end = self.head.as_ref().map_or(0, |head| head.line_after);
        if point.database_bytes > EMPTY_DATABASE_BYTES || previous_timeline_end == 0 {
            return Ok(None);
        }
        // Several empty clusters may have followed each other, so skip their restore points too.
        for txid in self.txids().into_iter().rev().filter(|txid| *txid <= previous_timeline_end) {
            let earlier = self.plan(At::Txid(txid))?.point;
            // Without its key the size is 0, and the point may have data.
            if !(1..=EMPTY_DATABASE_BYTES).contains(&earlier.database_bytes) {
                return Ok(Some(format!(
                    "the newest restore point, {point}, is an empty database that took over the archive, as after a restart \
                     with an empty disk. The last restore point with data is {earlier}"
                )));
            }
        }
        Ok(None)
    }

    /// Explains why `target`, which selects the point `txid`, may be left over from an earlier rebuild, so that a cluster
    /// must not continue the archive from that point without a confirmation. Returns `None` if it is safe.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub fn rebuild_objection(&mut self, target: &str, txid: u64) -> Result<Option<String>, Error> {
        if txid == self.highest() {
            return Ok(None);
        }

        // A relative time or a Raft index selects another point each time, so compare the text.
        let past_targets = self.archive.past_targets()?;
        if past_targets.iter().any(|past| past == target) {
            return Ok(Some("an earlier rebuild has already used this target".to_owned()));
        }

        // Nothing is lost with an empty database that took over the archive.
        let timelines = self.timelines()?;
        let gives_up_rebuild = timelines.iter().any(|timeline| {
            timeline.first.txid > txid
                && !(1..=EMPTY_DATABASE_BYTES).contains(&timeline.last.database_bytes)
        });
        if gives_up_rebuild {
            return Ok(Some("this target precedes an earlier rebuild".to_owned()));
        }

        // Releases before 0.12.0 recorded the point that a rebuild restored, but not its target.
        let is_moving = target.ends_with("ago") || matches!(target.parse(), Ok(At::Index(_)));
        let has_gone_back = timelines
            .windows(2)
            .any(|pair| pair[1].forked_from.is_some_and(|from| from < pair[0].last.txid));
        Ok((is_moving && has_gone_back && past_targets.is_empty()).then(|| {
            "an earlier rebuild, whose target is not recorded, may have used this one".to_owned()
        }))
    }
}
