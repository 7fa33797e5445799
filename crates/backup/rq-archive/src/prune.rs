//! Retention: deletes the files that no retained point needs, and manages the holds that extend it.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Archive, At, Catalog, Error, File, Tiers, archive::json, download::in_parallel};

const HOLDS: &str = "rq/holds";
/// Stores the highest txid whose level 0 file was pruned. A missing file after that txid is a loss.
const PRUNED: &str = "rq/pruned.json";

/// Exempts one restore point, or all of them, from retention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// Its name: letters, digits, `-` and `_`.
    pub name: String,
    /// The held point; `None` holds all points.
    pub txid: Option<u64>,
    /// When it was placed.
    pub placed: Timestamp,
}

impl Archive {
    /// Lists the holds.
    pub fn holds(&self) -> Result<Vec<Hold>, Error> {
        let mut objects = self.store.list(HOLDS, "")?;
        objects.retain(|object| object.name.ends_with(".json"));
        objects.sort_by(|one, other| one.name.cmp(&other.name));
        let holds = in_parallel(&objects, |object| self.get(&format!("{HOLDS}/{}", object.name)))?;
        Ok(holds.into_iter().flatten().map(|(hold, _)| hold).collect())
    }

    /// Places a hold.
    ///
    /// # Errors
    /// [`Error::Fenced`] if its name is taken.
    pub fn hold(&self, hold: &Hold) -> Result<(), Error> {
        self.swap(&format!("{HOLDS}/{}.json", hold.name), None, hold).map(drop)
    }

    /// Removes a hold.
    pub fn unhold(&self, name: &str) -> Result<(), Error> {
        Ok(self.store.delete(&format!("{HOLDS}/{name}.json"))?)
    }

    /// See [`PRUNED`].
    pub(crate) fn pruned(&self) -> Result<u64, Error> {
        Ok(self.get(PRUNED)?.map_or(0, |(txid, _)| txid))
    }

    /// Removes what [`Catalog::expired`] has listed.
    pub fn remove(&self, files: &[File]) -> Result<(), Error> {
        if let Some(newest) = files.iter().find(|file| file.level == 0) {
            self.store.put(PRUNED, json(&newest.max.max(self.pruned()?)))?;
        }
        // Delete one by one and in this order, or a concurrent listing would report a loss.
        files.iter().try_for_each(|file| Ok(self.store.delete(&file.name)?))
    }
}

impl Catalog {
    /// Lists the files that can be deleted, newest first.
    ///
    /// # Errors
    /// The newest point is lost: nothing is removed from an archive that needs repair.
    pub fn expired(&mut self, keep: Tiers, now: Timestamp) -> Result<Vec<File>, Error> {
        let mut wanted = vec![self.plan(At::Latest)?.point.txid];
        // Later points may contain damage to the database that no test has met yet.
        wanted.extend(self.archive.verified_txid(self.head.as_ref())?);
        // Keep the files up to a held point that is lost: it becomes restorable if the missing file is put back.
        let mut lost = 0;
        for hold in self.archive.holds()? {
            let Some(txid) = hold.txid else { return Ok(Vec::new()) };
            wanted.push(txid);
            if !self.steps.contains_key(&txid) {
                lost = lost.max(txid);
            }
        }
        let limits = keep.0.map(|time| now.checked_sub(time).unwrap_or(Timestamp::MIN));
        // The state at the very beginning of a period is that of the last point before it.
        for limit in limits {
            let last = self
                .files
                .iter()
                .rfind(|file| file.stored <= limit && self.steps.contains_key(&file.max));
            wanted.extend(last.map(|file| file.max));
        }
        let mut kept = BTreeSet::new();
        for (position, file) in self.files.iter().enumerate() {
            if file.max <= lost || file.stored > limits[usize::from(file.level.clamp(1, 3) - 1)] {
                kept.insert(position);
                wanted.extend([file.min - 1, file.max]);
            }
        }
        let mut seen = BTreeSet::new();
        while let Some(txid) = wanted.pop() {
            if let Some(step) = self.steps.get(&txid).filter(|_| seen.insert(txid)) {
                kept.insert(step.file);
                wanted.push(step.from);
            }
        }
        let files = self.files.iter().enumerate().rev();
        Ok(files
            .filter(|(position, _)| !kept.contains(position))
            .map(|(_, file)| file.clone())
            .collect())
    }
}
