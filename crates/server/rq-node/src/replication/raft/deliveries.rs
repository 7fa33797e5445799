//! Remembers which entries may have reached each member, so that the leader can answer for a member
//! that is down (rule 5 of `serving/read/passing.rs`).

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use rq_sync::lock;

/// What this process has sent to the members.
#[derive(Debug)]
pub(crate) struct Deliveries {
    /// The entries before this one may have been sent by an earlier process, even in the same term.
    first_index: u64,
    /// The records of the members, by Raft ID.
    recipients: Mutex<BTreeMap<u64, Recipient>>,
}

#[derive(Debug, Default)]
struct Recipient {
    /// The highest entry of the finished calls that may have arrived.
    highest_sent: u64,
    /// The last entry of each call in progress.
    in_flight: Vec<u64>,
    /// Whether the last finished call has failed.
    is_unreachable: bool,
}

/// How a call has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallEnd {
    Accepted,
    NotSent,
    Failed,
}

/// A call in progress. If it is abandoned, its entries count as sent.
pub(super) struct Delivery {
    deliveries: Arc<Deliveries>,
    member: u64,
    last_index: u64,
    end: Option<CallEnd>,
}

impl Deliveries {
    /// Creates the record of a process whose log will continue at `first_index`.
    pub(crate) fn new(first_index: u64) -> Self {
        Self { first_index, recipients: Mutex::default() }
    }

    /// Records a call with the entries up to `last_index`, or 0 for none, before it is sent.
    pub(super) fn begin(self: &Arc<Self>, member: u64, last_index: u64) -> Delivery {
        lock(&self.recipients).entry(member).or_default().in_flight.push(last_index);
        Delivery { deliveries: Arc::clone(self), member, last_index, end: None }
    }

    pub(super) fn is_unreachable(&self, member: u64) -> bool {
        lock(&self.recipients).get(&member).is_some_and(|recipient| recipient.is_unreachable)
    }

    /// The members to which this node has certainly sent no entry from `index` on.
    pub(crate) fn members_without(&self, index: u64) -> Vec<u64> {
        if index < self.first_index {
            return Vec::new();
        }
        let recipients = lock(&self.recipients);
        let without = recipients.iter().filter(|(_, recipient)| {
            recipient.highest_sent < index && recipient.in_flight.iter().all(|last| *last < index)
        });
        without.map(|(member, _)| *member).collect()
    }
}

impl Delivery {
    pub(super) fn finish(mut self, end: CallEnd) {
        self.end = Some(end);
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        let mut recipients = lock(&self.deliveries.recipients);
        let recipient = recipients.entry(self.member).or_default();
        let in_flight = &mut recipient.in_flight;
        if let Some(position) = in_flight.iter().position(|last| *last == self.last_index) {
            in_flight.swap_remove(position);
        }
        if self.end != Some(CallEnd::NotSent) {
            recipient.highest_sent = recipient.highest_sent.max(self.last_index);
        }
        if let Some(end) = self.end {
            recipient.is_unreachable = end != CallEnd::Accepted;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_that_was_certainly_not_sent_leaves_a_member_without_its_entries() {
        let deliveries = Arc::new(Deliveries::new(5));
        deliveries.begin(1, 7).finish(CallEnd::NotSent);
        deliveries.begin(2, 7).finish(CallEnd::Failed);
        drop(deliveries.begin(3, 7));
        let _in_flight = deliveries.begin(4, 7);
        assert_eq!(deliveries.members_without(7), [1]);
        assert_eq!(deliveries.members_without(8), [1, 2, 3, 4]);
        assert_eq!(deliveries.members_without(4), [0; 0], "an earlier process may have sent it");
    }
}
