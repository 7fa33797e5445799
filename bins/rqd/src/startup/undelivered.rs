//! The changes that a leader has to deliver: its own records, and those of other members where it has a gap.

use std::{
    collections::VecDeque,
    io, thread,
    time::{Duration, Instant},
};

use rq_node::{FetchOutcome, Node, Recorded, Start, Subscription, Wanted};
use rq_security::Credentials;
use tokio::runtime::Handle;

/// How long another member may take to respond.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a member that may have missing changes is waited for. No later change is delivered meanwhile.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);

/// Reads the changes in their order.
pub(super) struct UndeliveredChanges<'a> {
    node: &'a Node,
    runtime: &'a Handle,
    /// Presented to other members.
    credentials: Option<&'a Credentials>,
    subscription: Subscription,
    /// All changes up to this entry have been returned, or are in `fetched`.
    reached: u64,
    fetched: VecDeque<Recorded>,
    /// Where the gap in this node's records ends, and its reason.
    gap: (u64, String),
    /// Since when a member has been unreachable.
    unreachable_since: Option<Instant>,
}

impl<'a> UndeliveredChanges<'a> {
    /// Begins after the last entry that was delivered.
    pub(super) fn new(
        node: &'a Node,
        runtime: &'a Handle,
        credentials: Option<&'a Credentials>,
    ) -> Self {
        let reached = node.changes_delivered().unwrap_or_else(|| node.changes_begin());
        // The next leader must know where to begin even if nothing was delivered yet.
        node.record_changes_delivered(reached);
        let subscription = node.follow_changes(Start::After(reached));
        let (fetched, gap, unreachable_since) = Default::default();
        Self { node, runtime, credentials, subscription, reached, fetched, gap, unreachable_since }
    }

    /// Waits up to `timeout` for the next changes. Returns a gap only if no member has its changes.
    pub(super) fn next(&mut self, timeout: Duration) -> io::Result<Option<Recorded>> {
        while self.fetched.is_empty() {
            if self.reached < self.gap.0 {
                if !self.fetch() {
                    thread::sleep(timeout);
                    return Ok(None);
                }
                continue;
            }
            match self.subscription.next(timeout)? {
                Some(Recorded::Gap { index, reason }) => self.gap = (index, reason),
                Some(entry @ Recorded::Entry { index, .. }) => {
                    self.reached = index;
                    return Ok(Some(entry));
                }
                None => return Ok(None),
            }
        }
        Ok(self.fetched.pop_front())
    }

    /// Asks the members for the beginning of the gap. False if they must be asked again.
    fn fetch(&mut self) -> bool {
        let wanted = Wanted { after: self.reached, upto: self.gap.0 };
        let asking = self.node.changes_of_members(wanted, self.credentials, RESPONSE_TIMEOUT);
        match self.runtime.block_on(asking) {
            FetchOutcome::Entries { entries, reaches } => {
                (self.fetched, self.reached) = (entries.into(), reaches);
            }
            FetchOutcome::Missing { upto, failure } => {
                let is_unreachable = matches!(
                    failure,
                    Some(rq_node::Error::Unreachable(_) | rq_node::Error::NotOpen)
                );
                if is_unreachable
                    && self.unreachable_since.get_or_insert_with(Instant::now).elapsed()
                        < MEMBER_TIMEOUT
                {
                    return false;
                }
                let asked = failure.map_or_else(String::new, |error| {
                    format!("; requesting them from another member failed: {error}")
                });
                self.fetched.push_back(Recorded::Gap {
                    index: upto,
                    reason: format!("{}{asked}", self.gap.1),
                });
                self.reached = upto;
            }
        }
        self.unreachable_since = None;
        true
    }
}
