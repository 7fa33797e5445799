//! Inspects a data directory without changing it, for operators who recover a cluster from the remaining directories.

use std::{path::Path, sync::Arc};

use rq_sqlite::{EntryId, SmallFile};
use rq_storage::{DirectoryView, Execution, Files, Identity, Log, LogOptions, UntouchedFiles};

use crate::{
    Member, OpenError,
    control::cluster::recovery::{last_entry, last_members},
    replication::{
        raft::{consensus::member, log::command_in},
        stores::{MetadataFile, check_agreement, check_purged_entries},
    },
};

/// How many entries at the end of the log are searched for the last write.
const SEARCHED_ENTRIES_MAX: u64 = 1000;

/// A summary of the contents of a data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectoryContents {
    /// The node ID.
    pub node_id: String,
    /// The cluster that the node belongs to, if any.
    pub cluster_id: Option<String>,
    /// The process that has locked the directory, if any. The directory is not read then, and the other fields are
    /// empty.
    pub in_use: Option<String>,
    /// Term and index of the last entry.
    pub last: Option<(u64, u64)>,
    /// The last entry applied to the database; `None` if the database does not record it.
    pub applied: Option<u64>,
    /// The first entry with a command that is not applied yet.
    pub next: Option<NextEntry>,
    /// When the last write in the log was proposed, in milliseconds since 1970.
    pub last_write_at_ms: Option<i64>,
    /// The node's Raft ID, which is unique to this data directory.
    pub incarnation: u64,
    /// The latest membership in the directory, with each member's Raft ID.
    pub members: Vec<(Member, u64)>,
    /// Whether the membership contains this directory's Raft ID. If not, another directory has replaced it.
    pub is_member: bool,
}

/// A log entry not applied yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NextEntry {
    /// The entry's term.
    pub term: u64,
    /// The entry's index.
    pub index: u64,
    /// A one-line summary of the entry's command.
    pub what: String,
}

impl DirectoryContents {
    /// Inspects a data directory without changing it. The directory is locked meanwhile, so a node cannot start on it.
    ///
    /// # Errors
    /// The path is not a data directory, or a node could not start on it.
    pub fn of(directory: &Path) -> Result<Self, OpenError> {
        let directory_view = DirectoryView::at(directory)?;
        let identity = match &directory_view.identity {
            Identity::Known(identity) => identity,
            Identity::New => return Err(OpenError::Vacant(directory.to_owned())),
            Identity::Doubtful { doubt, .. } => {
                let (directory, doubt) = (directory.to_owned(), doubt.to_string());
                return Err(OpenError::Doubtful { directory, doubt });
            }
        };
        let mut holding = Self {
            node_id: identity.node_id.clone(),
            cluster_id: identity.cluster_id.clone(),
            incarnation: identity.incarnation,
            in_use: directory_view.in_use.as_ref().map(ToString::to_string),
            ..Self::default()
        };
        if holding.in_use.is_some() || holding.cluster_id.is_none() {
            return Ok(holding);
        }
        let (raft, database) = (directory_view.raft(), directory_view.database());
        let files: Arc<dyn Files> = Arc::new(UntouchedFiles);
        let notes: Arc<dyn SmallFile> = Arc::new(MetadataFile::within(&raft, Arc::clone(&files)));
        let stored = rq_sqlite::stored_state(&database, &notes)?;
        let options = LogOptions { execution: Execution::Inline, ..LogOptions::default() };
        let (log, found) = Log::open(files, &raft, options)?;
        if let Some(EntryId { index, .. }) = stored.applied {
            check_purged_entries(&database, Some(index), found.purged.map(|purged| purged.index))?;
            check_agreement(&log, stored.applied)?;
        }
        let members = last_members(&log, stored.membership.as_ref()).map_err(OpenError::Log)?;
        let members = members.unwrap_or_default();
        holding.last = last_entry(&log, stored.applied).map(|last| (last.term, last.index));
        holding.applied = stored.applied.map(|applied| applied.index);
        holding.next = next(&log, holding.applied.unwrap_or_default() + 1)?;
        holding.last_write_at_ms = last_write(&log)?;
        holding.is_member = members.iter().any(|member| member.raft_id == identity.incarnation);
        let listed = members.iter();
        holding.members = listed.map(|one| (member(&one.peer, one.voter), one.raft_id)).collect();
        Ok(holding)
    }
}

/// Finds the first entry with a command, starting at index `from`. Entries without a command mark the beginning of a
/// term or a change of the membership.
fn next(log: &Log, from: u64) -> Result<Option<NextEntry>, OpenError> {
    let state = log.state();
    let first = state.first.max(from);
    for index in first..state.next.min(first + SEARCHED_ENTRIES_MAX) {
        let records = log.read(index..index + 1)?;
        let found = records.first().and_then(|record| Some((record.term, command_in(record)?)));
        if let Some((term, command)) = found {
            return Ok(Some(NextEntry { term, index, what: command.excerpt() }));
        }
    }
    Ok(None)
}

fn last_write(log: &Log) -> Result<Option<i64>, OpenError> {
    let state = log.state();
    let first = state.first.max(state.next.saturating_sub(SEARCHED_ENTRIES_MAX));
    for index in (first..state.next).rev() {
        if let Some(command) = log.read(index..index + 1)?.first().and_then(command_in) {
            return Ok(Some(command.clock_ms()));
        }
    }
    Ok(None)
}
