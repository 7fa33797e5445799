//! The changes that a leader has to deliver: its own records, and those of other members where it has a gap.

use std::{
    collections::VecDeque,
    io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use rq_node::{FetchOutcome, Node, Recorded, Start, Subscription, Wanted};
use rq_security::Credentials;
use tokio::runtime::Handle;

/// How long another member may take to respond.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a member that may have missing changes is waited for. No later change is delivered meanwhile.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);

/// What a node knows at its start about gaps that its records do not show.
#[derive(Clone, Copy)]
pub(super) struct NodeOrigin {
    /// Whether its database had been written to.
    had_data: bool,
    /// The last entry before the recovery that has created its cluster, if one has.
    recovered_at: Option<u64>,
}

impl NodeOrigin {
    pub(super) fn of(node: &Node, directory: &Path) -> Self {
        let bases = rq_node::recovery_bases(directory, &node.cluster_id().unwrap_or_default());
        Self {
            had_data: !node.is_untouched().unwrap_or(false),
            recovered_at: bases.first().map(|base| base.index),
        }
    }

    /// The gap to report, if delivery continues after the entry `reached`. `is_known` says whether
    /// the consumer is known to have all changes up to that entry.
    fn gap(self, reached: u64, is_known: bool) -> Option<(u64, &'static str)> {
        match self.recovered_at {
            // The consumer may have changes that the recovery has given up.
            Some(index) if reached <= index => {
                Some((index + 1, "the cluster was recovered, and may have lost writes"))
            }
            _ if self.had_data && !is_known => Some((reached, "earlier changes were not recorded")),
            _ => None,
        }
    }
}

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
    /// A gap that no record shows. It is returned after the changes up to its entry.
    unrecorded_gap: Option<(u64, &'static str)>,
    /// Whether no node is known to have delivered anything. Other members then cannot fill a gap,
    /// because its beginning is unknown.
    is_start_unknown: bool,
    /// Since when a member has been unreachable.
    unreachable_since: Option<Instant>,
}

impl<'a> UndeliveredChanges<'a> {
    /// Begins after the last entry that was delivered.
    pub(super) fn new(
        node: &'a Node,
        origin: NodeOrigin,
        runtime: &'a Handle,
        credentials: Option<&'a Credentials>,
    ) -> Self {
        let delivered = node.changes_delivered();
        let reached = delivered.unwrap_or_else(|| node.changes_begin());
        let unrecorded_gap = origin.gap(reached, delivered.is_some());
        if unrecorded_gap.is_none() {
            // The next leader must know where to begin even if nothing was delivered yet.
            node.record_changes_delivered(reached);
        }
        Self {
            node,
            runtime,
            credentials,
            subscription: node.follow_changes(Start::After(reached)),
            reached,
            fetched: VecDeque::new(),
            gap: (0, String::new()),
            unrecorded_gap,
            is_start_unknown: delivered.is_none(),
            unreachable_since: None,
        }
    }

    /// Waits up to `timeout` for the next changes. Returns a gap only if no member has its changes.
    pub(super) fn next(&mut self, timeout: Duration) -> io::Result<Option<Recorded>> {
        let next = self.next_recorded(timeout)?;
        let Some((index, reason)) = self.unrecorded_gap else { return Ok(next) };
        let is_due = match &next {
            Some(Recorded::Entry { index: at, .. } | Recorded::Gap { index: at, .. }) => {
                *at >= index
            }
            None => self.reached >= self.gap.0 && self.node.applied_index() >= index,
        };
        if !is_due {
            return Ok(next);
        }

        self.unrecorded_gap = None;
        if let Some(later) = next {
            self.fetched.push_front(later);
        }
        Ok(Some(Recorded::Gap { index, reason: reason.to_owned() }))
    }

    fn next_recorded(&mut self, timeout: Duration) -> io::Result<Option<Recorded>> {
        while self.fetched.is_empty() {
            if self.reached < self.gap.0 {
                if !self.fetch() {
                    thread::sleep(timeout);
                    return Ok(None);
                }
                continue;
            }
            match self.subscription.next(timeout)? {
                Some(Recorded::Gap { index, reason }) if !self.is_start_unknown => {
                    self.gap = (index, reason);
                }
                Some(recorded @ (Recorded::Entry { index, .. } | Recorded::Gap { index, .. })) => {
                    self.reached = index;
                    self.is_start_unknown = false;
                    return Ok(Some(recorded));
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
