//! Deletes the automatic backups that no retention rule keeps.

use jiff::Timestamp;

use super::{Backups, Database};
use crate::{
    PIN_SUFFIX,
    error::Error,
    keep::{Keep, RetentionCandidate, is_in_future},
    name,
    stop::{Stop, unless_stopped},
};

impl<D: Database> Backups<D> {
    /// Deletes backups that no rule keeps, but never the one just `stored`, which a slow clock may have dated before
    /// others. A failure does no harm: the next call deletes more.
    pub(super) async fn prune(
        &self,
        keep: Keep,
        stored: &str,
        stop: &mut Stop,
    ) -> Result<(), Error> {
        match unless_stopped(stop, self.delete_expired(keep, stored)).await {
            Err(Error::Stopped) => return Err(Error::Stopped),
            Err(error) => tracing::warn!(
                component = "uploader",
                "failed to delete old backups at {}: {error}",
                self.config.store
            ),
            Ok(obstacle) => {
                let previous = std::mem::replace(&mut self.state().pruning_error, obstacle.clone());
                if let (None, Some(obstacle)) = (previous, obstacle) {
                    tracing::warn!(component = "uploader", "old backups are kept: {obstacle}");
                }
            }
        }
        Ok(())
    }

    /// Returns the description of a clock that has kept a backup from being deleted.
    async fn delete_expired(&self, keep: Keep, stored: &str) -> Result<Option<String>, Error> {
        let store = &self.config.store;
        let files = store.entries().await?;
        let pinned: Vec<_> =
            files.iter().filter_map(|file| file.name.strip_suffix(PIN_SUFFIX)).collect();
        let names = store.stamped().await?;
        let dated = names.iter().filter_map(|name| {
            let time = name::time(name)?;
            Some((name, RetentionCandidate { time, series: (), is_complete: true }))
        });
        let (names, backups): (Vec<_>, Vec<_>) = dated.unzip();

        // If this node's clock is ahead, all earlier backups look old. So the rule by age also
        // keeps what is recent by the store's clock. An SFTP server may report no time at all.
        let now = self.database.now();
        let written = files.iter().find(|file| file.name == name::split(stored).1);
        let store_time = written.map_or(now, |file| file.modified);
        let doubts_age = !keep.within.is_zero()
            && store_time != Timestamp::UNIX_EPOCH
            && is_in_future(now, store_time);
        let by_store_clock =
            Keep { within: keep.within, ..Keep::default() }.reasons(&backups, store_time);

        let mut obstacle = None;
        for (position, reasons) in keep.reasons(&backups, now).into_iter().enumerate() {
            let name = names[position];
            if !reasons.is_empty() || name == stored || pinned.contains(&name::split(name).1) {
                continue;
            }
            if doubts_age && !by_store_clock[position].is_empty() {
                obstacle = Some(format!(
                    "the clock of {store} shows {store_time:.0}, and this node's {now:.0}, so \
                     keep_within cannot tell their age; synchronize both clocks (NTP)"
                ));
            } else {
                store.blob(name)?.delete().await?;
            }
        }
        Ok(obstacle)
    }
}
