//! Finds the batches of a job in the history of writes.

use jiff::SignedDuration;
use rq_client::Client;
use rq_history::document::{Criteria, WriteList};
use rq_terminal::failure::Failure;

use super::position::Position;
use crate::{cli::HistoryList, commands::history::fetch_writes};

/// The number of writes in one response.
const PAGE_WRITES: usize = 500;
/// How far the clock of a later leader may be behind.
const CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// What the history has of a job.
#[derive(Default)]
pub(super) struct RecordedJob {
    /// The number of batches that have changed rows.
    pub(super) batches: u64,
    /// The number of changed rows, with those of triggers and cascades.
    pub(super) rows: u64,
    /// Why the job cannot be undone.
    pub(super) obstacle: Option<String>,
}

impl RecordedJob {
    /// Lists the writes that have the job's marker. This does not plan their undo,
    /// because other writes would wait for that.
    pub(super) async fn find(client: &Client, position: &Position) -> Result<Self, Failure> {
        let Some(first) = position.first_write else { return Ok(Self::default()) };
        let list = fetch(client, &Criteria { ids: vec![first], ..Criteria::default() }).await?;
        let Some(model) = list.writes.first() else {
            let reason = if list.is_history_disabled() {
                WriteList::DISABLED
            } else {
                "the history lacks the first batch, or this user may not see it"
            };
            return Ok(Self { obstacle: Some(reason.to_owned()), ..Self::default() });
        };
        let since = model.time.checked_sub(CLOCK_SKEW).ok();
        let mut criteria = Criteria { like: Some(first), since, ..Criteria::default() };
        let mut job = Self::default();
        loop {
            let page = fetch(client, &criteria).await?;
            criteria.before = page.writes.last().map(|write| write.id);
            for write in page.writes {
                job.batches += 1;
                for counts in write.tables.values() {
                    job.rows += counts.inserted + counts.updated + counts.deleted;
                }
                if let Some(reason) = write.cannot_undo {
                    job.obstacle = Some(format!("write {}: {reason}", write.id));
                }
            }
            if !page.more || criteria.before.is_none() {
                break;
            }
        }
        if job.batches < position.batches {
            job.obstacle = Some(format!(
                "the history has only {} of the {} batches",
                job.batches, position.batches
            ));
        }
        Ok(job)
    }
}

async fn fetch(client: &Client, criteria: &Criteria) -> Result<WriteList, Failure> {
    fetch_writes(client, criteria, &HistoryList::default(), ("limit", PAGE_WRITES)).await
}
