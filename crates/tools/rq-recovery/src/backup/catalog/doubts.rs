//! Finds the cases in which the order of a directory is uncertain, or a log index has fallen.

use std::{
    cmp::{Ordering, Reverse},
    collections::HashMap,
};

use rq_backup::BackupStamp;
use rq_terminal::failure::{Exit, Failure};

use super::{
    dating::{TimeSource, ZONE_OFFSET_MAX, is_same_day},
    entry::BackupFile,
    manifest::Manifest,
};

/// The most backups that one manifest names as its predecessors.
const PREDECESSORS_MAX: usize = 1000;

/// The good backups whose log index no later one of their cluster has reached. A cluster usually
/// has one. With more, either a node was lagging or the cluster was rolled back, so each of them
/// may have writes that the others lack.
pub(crate) fn unsurpassed(backups: &[BackupFile]) -> Vec<&BackupFile> {
    let mut good: Vec<_> = backups.iter().filter(|backup| backup.has_data()).collect();
    good.sort_by_key(|backup| Reverse(backup.place.sequence));
    let mut highest = HashMap::new();
    good.retain(|backup| {
        let Some(position) = backup.position() else { return false };
        let is_higher = highest.get(&position.cluster).is_none_or(|index| position.index > *index);
        if is_higher {
            highest.insert(position.cluster, position.index);
        }
        is_higher
    });
    good
}

/// The warnings about the backups of the same cluster that may have writes which `chosen` lacks.
pub(crate) fn index_conflicts(chosen: &BackupFile, backups: &[BackupFile]) -> Vec<String> {
    let Some(own) = chosen.position() else { return Vec::new() };
    let describe = |other: &BackupFile| {
        let index = other.position().filter(|position| position.cluster == own.cluster)?.index;
        let (relation, cause) = match index.cmp(&own.index) {
            Ordering::Equal => return None,
            Ordering::Less => {
                ("is later but has a lower", "its node was lagging, or the cluster was rolled back")
            }
            Ordering::Greater => {
                ("is earlier but has a higher", "the cluster was rolled back, or a clock was wrong")
            }
        };
        Some(format!(
            "{} counts as the newest backup. {} {relation} log index ({index}, not {}): {cause}. \
             Pruning keeps both; compare them with rqctl diff",
            chosen.path, other.path, own.index
        ))
    };
    unsurpassed(backups).into_iter().filter_map(describe).collect()
}

/// The other backups that could have been chosen, with the most advanced first.
fn alternatives<'a>(
    chosen: &'a BackupFile,
    backups: &'a [BackupFile],
) -> impl Iterator<Item = &'a BackupFile> + Clone {
    backups.iter().rev().filter(|other| {
        other.path != chosen.path
            && (other.has_data() || (chosen.may_be_script() && other.may_be_script()))
    })
}

/// Fails if `chosen` outranks another backup only by its modification time.
pub(super) fn refuse_undated_choice(
    chosen: &BackupFile,
    backups: &[BackupFile],
) -> Result<(), Failure> {
    let may_be_later = |other: &&BackupFile| match chosen.time_source() {
        TimeSource::Modification => other.is_undated() && !other.is_preserved(),
        TimeSource::Day => is_same_day(chosen.time(), other.time()),
        TimeSource::Recorded | TimeSource::UnknownZone => false,
    };
    let Some(other) = alternatives(chosen, backups).find(may_be_later) else { return Ok(()) };
    let message = format!(
        "only their modification times order {} and {}, and copying changes those; name the file \
         of the backup instead of its directory",
        chosen.path, other.path
    );
    Err(Failure::new(Exit::Refused, message))
}

/// The warnings that go with the choice of `chosen` from `backups`.
pub(crate) fn doubts(chosen: &BackupFile, backups: &[BackupFile]) -> Vec<String> {
    let mut warnings = index_conflicts(chosen, backups);
    let mut others = alternatives(chosen, backups);
    let is_decided_by_modification = |other: &BackupFile| {
        let lacks_time_of_day =
            [chosen, other].iter().any(|backup| backup.time_source() == TimeSource::Day);
        chosen.time_source() == TimeSource::Modification
            || (lacks_time_of_day && is_same_day(chosen.time(), other.time()))
    };
    if let Some(other) = others.clone().find(|other| is_decided_by_modification(other)) {
        warnings.push(format!(
            "{} was chosen over {} by modification time, which copying changes; to use another backup, name its file",
            chosen.path, other.path
        ));
    }
    if let Some(other) = others.clone().find(|other| depends_on_time_zone(chosen, other)) {
        warnings.push(format!(
            "{} was chosen over {} by a time in a file name, which was read as UTC; to use another backup, name its file",
            chosen.path, other.path
        ));
    }
    if let Err(problem) = &chosen.manifest
        && !problem.is_missing
        && others.next().is_some()
    {
        warnings
            .push(format!("{} was chosen without its log index: {}", chosen.path, problem.reason));
    }
    warnings
}

/// The warning about a SQL file that was no candidate, although its name has a later date.
pub(super) fn later_script_warning(chosen: &BackupFile, scripts: &[BackupFile]) -> Option<String> {
    let later = scripts.iter().rfind(|script| {
        script.time_source() != TimeSource::Modification && script.time() > chosen.time()
    })?;
    Some(format!(
        "{} was chosen over the later {}, which has no manifest and may be a script; to use that file, name it",
        chosen.path, later.path
    ))
}

/// Whether the order of two backups could change if the name of one has a local time.
fn depends_on_time_zone(one: &BackupFile, other: &BackupFile) -> bool {
    let sources = [one.time_source(), other.time_source()];
    sources.contains(&TimeSource::UnknownZone)
        && sources.contains(&TimeSource::Recorded)
        && one.time().duration_since(other.time()).abs() <= ZONE_OFFSET_MAX
}

/// The warning for a new backup whose log index is below that of its cluster's most advanced one.
pub(crate) fn lag_warning(new: &Manifest, earlier: &[BackupFile]) -> Option<String> {
    let (cluster, index) = (new.cluster.as_deref()?, new.applied_index?);
    let best = earlier
        .iter()
        .rfind(|backup| backup.has_data() && backup.facts().cluster == Some(cluster))?;
    let highest = best.facts().index.filter(|highest| *highest > index)?;
    let consequence = if new.confirmed == Some(true) {
        "A quorum has confirmed this backup, so the cluster was rolled back, as by a disk snapshot, and may have lost writes"
    } else {
        "The node may be lagging, so restores still prefer that backup"
    };
    Some(format!(
        "this backup has a lower log index than {} ({index}, not {highest}). {consequence}",
        best.path
    ))
}

/// The value for [`Manifest::follows`].
pub(crate) fn misdated_predecessors(new: &Manifest, earlier: &[BackupFile]) -> Vec<BackupStamp> {
    let own = BackupStamp { unix_time: new.time.as_second(), applied_index: new.applied_index };
    let dated = earlier.iter().rev().map(BackupFile::facts).filter(|facts| !facts.is_undated);
    dated.map(|facts| facts.stamp()).filter(|stamp| *stamp > own).take(PREDECESSORS_MAX).collect()
}
