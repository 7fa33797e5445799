//! Compares a cluster with a backup or an archive. All advice that could lose data is derived from [`History::compare`].

use rq_text::command_line;
use serde::{Deserialize, Serialize};

use crate::{Cluster, MemberStatus};

/// The size of a database without tables.
const EMPTY_DATABASE_BYTES: u64 = 4096;

/// A position in the log of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// The cluster ID.
    pub cluster: String,
    /// The index of the last entry.
    pub index: u64,
    /// The term of that entry, or of the leader that archived it; 0 if unknown.
    pub term: u64,
}

/// The log entries from which a database was built.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The end of its own log, followed by the end of each earlier cluster's log from which it was recovered.
    pub logs: Vec<LogPosition>,
    /// The index of the last entry that may have changed the database.
    pub last_change: u64,
    /// Whether the database has no tables.
    pub is_empty: bool,
    /// The restore point of another cluster with which the database is known to have been replaced.
    pub restored_from: Option<LogPosition>,
}

/// How a database relates to a backup or restore point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// Both have the same writes.
    Equal,
    /// Only the database has writes that the other lacks.
    Ahead,
    /// Only the backup or restore point has writes that the other lacks.
    Behind,
    /// Each may have writes that the other lacks.
    Unrelated,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// How the database relates to the other side.
    pub relation: Relation,
    /// A clause that says what each side lacks.
    pub text: String,
}

impl History {
    /// The history of a stopped node, of which only the end of the log is known.
    pub fn of_log(log: LogPosition) -> Self {
        Self { last_change: log.index, logs: vec![log], ..Self::default() }
    }

    /// The history of the leader's database, if the leader has reported its cluster ID.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        let leader = cluster.leader()?.state.as_ref().ok()?;

        let own = LogPosition {
            cluster: leader.cluster_id()?.to_owned(),
            index: leader.applied_index,
            term: leader.term,
        };
        // Only the members that took part in a recovery know of it.
        let recoveries =
            |state: &MemberStatus| state.details.recovered_from.clone().unwrap_or_default();
        let states = cluster.members.iter().flat_map(|member| &member.state);
        let archive = leader.details.archive.as_ref().filter(|it| it.restored_from_foreign);
        Some(Self {
            restored_from: archive.and_then(|archive| archive.foreign.clone()),
            logs: [own].into_iter().chain(states.flat_map(recoveries)).collect(),
            last_change: leader.details.last_change_index().unwrap_or(leader.applied_index),
            is_empty: leader.database_bytes <= EMPTY_DATABASE_BYTES,
        })
    }

    /// Compares the database with a backup or restore point. `own` and `other` name the two sides in the text.
    pub fn compare(&self, stored: &LogPosition, own: &str, other: &str) -> Comparison {
        if self.restored_from.as_ref() == Some(stored) {
            let text = format!("{own} was restored from {other}, and lacks none of its writes");
            return Comparison { relation: Relation::Ahead, text };
        }

        let LogPosition { cluster, index, term } = stored;
        let (relation, text) = match self.logs.iter().find(|log| log.cluster == *cluster) {
            None if self.is_empty => (
                Relation::Behind,
                format!("{own} is empty, and {other} has the data of cluster {cluster}"),
            ),
            None => (
                Relation::Unrelated,
                format!(
                    "{other} is from cluster {cluster}; unless {own} was restored from there, it lacks that data, and has writes of its own"
                ),
            ),
            // A log that ends in an older term may end in entries that were never committed.
            Some(log) if log.index < *index || log.term < *term => {
                let lack = if log.index < *index {
                    format!(
                        "lacks acknowledged writes that {other} has, from index {} to {index}",
                        log.index + 1
                    )
                } else {
                    format!(
                        "may lack acknowledged writes that {other} has, because its log ends in term {} instead of {term}",
                        log.term
                    )
                };
                if self.last_change <= log.index {
                    (Relation::Behind, format!("{own} {lack}"))
                } else {
                    let text = format!(
                        "unless {own} was restored from {other}, it {lack}; {own} also has newer writes of its own"
                    );
                    (Relation::Unrelated, text)
                }
            }
            Some(_) if self.last_change <= *index => {
                (Relation::Equal, format!("{own} and {other} have the same writes"))
            }
            Some(_) => (
                Relation::Ahead,
                format!(
                    "{own} is ahead of {other}, which lacks the changes after index {index}, up to {}",
                    self.last_change
                ),
            ),
        };
        Comparison { relation, text }
    }
}

impl Relation {
    /// Whether the database has every write of the other side.
    pub fn lacks_nothing(self) -> bool {
        matches!(self, Self::Equal | Self::Ahead)
    }

    /// The command that recovers the writes that only the backup at `url` has, if there are any.
    pub fn backup_advice(self, url: &str) -> Option<String> {
        let restore = command_line(&["rqctl", "restore", "run", url]);
        match self {
            Self::Equal | Self::Ahead => None,
            Self::Behind => {
                Some(format!("unless an archive has newer data, restore the backup: {restore}"))
            }
            Self::Unrelated => {
                Some(format!("save the backup's data to compare: {restore} --to backed-up.sqlite"))
            }
        }
    }

    /// The commands with which a cluster continues the archive of another, and loses no write of either.
    pub fn archive_advice(self, url: &str) -> String {
        let url = command_line(&[url]);
        let release = format!("rqctl archive release {url}");
        match self {
            Self::Equal | Self::Ahead => {
                format!("let this cluster continue the archive: {release}")
            }
            Self::Behind => format!(
                "if the cluster that wrote the archive no longer runs, restore the data first: \
                 rqctl restore run {url} && {release}"
            ),
            Self::Unrelated => format!(
                "if the cluster that wrote the archive still runs, use another -archive. Otherwise save the archived data to \
                 compare, and continue the archive: rqctl restore run {url} --to archived.sqlite && {release}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recovered_cluster_is_compared_through_the_log_that_it_continues() {
        let at =
            |cluster: &str, term, index| LogPosition { cluster: cluster.to_owned(), index, term };
        for (stored, last_change, expected) in [
            (at("new", 0, 15), 15, Relation::Equal),
            (at("new", 0, 14), 15, Relation::Ahead),
            (at("new", 0, 21), 15, Relation::Behind),
            (at("old", 2, 9), 9, Relation::Equal),
            (at("old", 2, 10), 15, Relation::Ahead),
            (at("old", 2, 11), 9, Relation::Behind),
            (at("old", 3, 9), 9, Relation::Behind),
            (at("old", 2, 11), 15, Relation::Unrelated),
            (at("other", 1, 1), 15, Relation::Unrelated),
        ] {
            let history = History {
                logs: vec![at("new", 1_000_003, 20), at("old", 2, 10)],
                last_change,
                ..History::default()
            };
            assert_eq!(
                history.compare(&stored, "a", "b").relation,
                expected,
                "{stored:?}, {last_change}"
            );
        }
    }

    #[test]
    fn a_comparison_names_the_side_that_lacks_writes() {
        let at = |cluster: &str, index| LogPosition { cluster: cluster.to_owned(), index, term: 2 };
        let text = |last_change| {
            let logs = vec![at("new", 20), at("old", 10)];
            let history = History { logs, last_change, ..History::default() };
            history.compare(&at("old", 13), "the cluster", "the archive").text
        };
        assert_eq!(
            text(9),
            "the cluster lacks acknowledged writes that the archive has, from index 11 to 13"
        );
        assert_eq!(
            text(15),
            "unless the cluster was restored from the archive, it lacks acknowledged writes that the archive has, \
             from index 11 to 13; the cluster also has newer writes of its own"
        );
    }
}
