//! Checks whether the newest restore point is safe to restore without asking.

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
}
