//! The order in which waiting requests are admitted. Nothing here reads a clock or takes a lock.
//!
//! 1. Cheap requests, and others that keep their order, go first. The further statements of an
//!    admitted request go before ordinary requests. After [`PREFERRED_WORK_MAX`] of either kind of
//!    work, one request of the next kind goes, so that none starves.
//! 2. Ordinary requests go in the order of their arrival.
//! 3. While clients give up, the newest ordinary request goes first instead. The oldest belongs to
//!    a client that is about to give up, so serving it would be wasted work.
//! 4. A request that has waited longer than those clients did has a longer timeout, and goes
//!    before the newest. If a few of them have waited far longer than most, the newest request
//!    that has outlasted the majority comes next. Otherwise, once one client with a long timeout
//!    has given up, all such clients would wait until they time out too.
//! 5. A request that keeps its turn waits among the ordinary ones, but no later one passes it.
//!    Under rule 3 such requests alternate with ordinary ones, so that neither kind starves.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use tokio::time::Instant;

/// How much work of the preferred classes may pass a waiting ordinary request.
const PREFERRED_WORK_MAX: Duration = Duration::from_millis(150);
/// For how long a client that has given up affects the order.
const IMPATIENCE_LIFETIME: Duration = Duration::from_secs(3);
/// By how much a request must outlast a timeout to show that its own is longer.
const TIMEOUT_MARGIN: Duration = Duration::from_millis(300);
/// How many of the latest abandoned requests show the timeout of most clients.
const ABANDONED_WAITS_KEPT: usize = 31;

/// How a request is ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// Preferred, for as long as the request is expected to be cheap.
    Cheap,
    /// Preferred, whatever the request costs.
    InOrder,
    /// A costly part of a pipeline or a transaction that has been admitted.
    Continued,
    /// Neither preferred nor postponed. Giving it up says nothing about the patience of clients.
    KeepsTurn,
    Ordinary,
}

/// A waiting request.
#[derive(Debug)]
pub(super) struct Waiting<T> {
    pub(super) class: Class,
    pub(super) since: Instant,
    pub(super) request: T,
}

/// The waiting requests by their tickets, which increase with the time of arrival.
#[derive(Debug)]
pub(super) struct Line<T> {
    preferred: BTreeMap<u64, Waiting<T>>,
    continued: BTreeMap<u64, Waiting<T>>,
    ordinary: BTreeMap<u64, Waiting<T>>,
    keeping_turn: BTreeMap<u64, Waiting<T>>,
    /// Whether a request that keeps its turn was admitted after the last ordinary one.
    is_ordinary_due: bool,
    /// The cost of the preferred requests that were admitted since the last other one.
    preferred_work: Duration,
    /// The cost of the continued requests that were admitted since the last ordinary one.
    continued_work: Duration,
    /// When an ordinary request was last given up.
    last_abandoned: Option<Instant>,
    /// The longest recent wait of such a request, and when it ended.
    longest_abandoned_wait: Option<(Duration, Instant)>,
    /// The waits of the latest such requests, oldest first.
    abandoned_waits: VecDeque<Duration>,
}

impl<T> Line<T> {
    pub(super) fn new() -> Self {
        Self {
            preferred: BTreeMap::new(),
            continued: BTreeMap::new(),
            ordinary: BTreeMap::new(),
            keeping_turn: BTreeMap::new(),
            is_ordinary_due: false,
            preferred_work: Duration::ZERO,
            continued_work: Duration::ZERO,
            last_abandoned: None,
            longest_abandoned_wait: None,
            abandoned_waits: VecDeque::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.preferred.len() + self.continued.len() + self.ordinary.len() + self.keeping_turn.len()
    }

    pub(super) fn preferred_len(&self) -> usize {
        self.preferred.len()
    }

    /// When the request that has waited longest arrived.
    pub(super) fn oldest_arrival(&self) -> Option<Instant> {
        let classes = [&self.preferred, &self.continued, &self.ordinary, &self.keeping_turn];
        let firsts = classes.map(|class| class.values().next());
        firsts.into_iter().flatten().map(|waiting| waiting.since).min()
    }

    pub(super) fn push(&mut self, ticket: u64, waiting: Waiting<T>) {
        match waiting.class {
            Class::Cheap | Class::InOrder => self.preferred.insert(ticket, waiting),
            Class::Continued => self.continued.insert(ticket, waiting),
            Class::KeepsTurn => self.keeping_turn.insert(ticket, waiting),
            Class::Ordinary => self.ordinary.insert(ticket, waiting),
        };
    }

    /// The request to admit next, and its ticket.
    pub(super) fn next(&self, now: Instant) -> Option<(u64, &Waiting<T>)> {
        let by_precedence = |first: Option<_>, second, work| {
            if work < PREFERRED_WORK_MAX { first.or(second) } else { Option::or(second, first) }
        };
        let continued = self.continued.first_key_value();
        let costly = by_precedence(continued, self.next_ordinary(now), self.continued_work);
        let next = by_precedence(self.preferred.first_key_value(), costly, self.preferred_work);
        next.map(|(ticket, waiting)| (*ticket, waiting))
    }

    fn next_ordinary(&self, now: Instant) -> Option<(&u64, &Waiting<T>)> {
        // Only the requests that arrived before the first one that keeps its turn can go before it.
        let keeping_turn = self.keeping_turn.first_key_value();
        let earlier = self.ordinary.range(..keeping_turn.map_or(u64::MAX, |(ticket, _)| *ticket));
        let Some(oldest) = earlier.clone().next() else { return keeping_turn };

        let has_outlasted =
            |waiting: &Waiting<T>, timeout| now - waiting.since > timeout + TIMEOUT_MARGIN;
        if self.longest_timeout(now).is_none_or(|timeout| has_outlasted(oldest.1, timeout)) {
            return Some(oldest);
        }
        if keeping_turn.is_some() && !self.is_ordinary_due {
            return keeping_turn;
        }

        let mut newest_first = earlier.rev();
        let usual_timeout = self.usual_timeout();
        if has_outlasted(oldest.1, usual_timeout) {
            newest_first.find(|(_, waiting)| has_outlasted(waiting, usual_timeout))
        } else {
            newest_first.next()
        }
    }

    /// How long the clients that are giving up have waited; `None` if none is.
    fn longest_timeout(&self, now: Instant) -> Option<Duration> {
        if now - self.last_abandoned? >= IMPATIENCE_LIFETIME {
            return None;
        }
        self.longest_abandoned_wait.map(|(wait, _)| wait)
    }

    /// The longest recent wait before a client gave up, apart from those over twice the median.
    fn usual_timeout(&self) -> Duration {
        let mut waits = Vec::from(self.abandoned_waits.clone());
        waits.sort_unstable();
        let median = waits.get(waits.len() / 2).copied().unwrap_or_default();
        waits.into_iter().rfind(|wait| *wait <= median * 2).unwrap_or_default()
    }

    /// Removes a request that is admitted at this cost.
    pub(super) fn admit(&mut self, ticket: u64, cost: Duration) -> Option<Waiting<T>> {
        if let Some(waiting) = self.preferred.remove(&ticket) {
            if !self.continued.is_empty() || !self.ordinary.is_empty() {
                self.preferred_work += cost;
            }
            return Some(waiting);
        }

        self.preferred_work = Duration::ZERO;
        if let Some(waiting) = self.continued.remove(&ticket) {
            if !self.ordinary.is_empty() {
                self.continued_work += cost;
            }
            return Some(waiting);
        }

        self.continued_work = Duration::ZERO;
        let keeping_turn = self.keeping_turn.remove(&ticket);
        self.is_ordinary_due = keeping_turn.is_some();
        keeping_turn.or_else(|| self.ordinary.remove(&ticket))
    }

    /// Makes a request ordinary that has turned out not to be cheap.
    pub(super) fn demote(&mut self, ticket: u64) {
        if let Some(waiting) = self.preferred.remove(&ticket) {
            self.push(ticket, Waiting { class: Class::Ordinary, ..waiting });
        }
    }

    /// Removes a request whose client has given up, unless it was admitted already.
    pub(super) fn abandon(&mut self, ticket: u64, now: Instant) -> Option<Waiting<T>> {
        let Some(waiting) = self.ordinary.remove(&ticket) else { return self.remove(ticket) };
        self.record_giving_up(now - waiting.since, now);
        Some(waiting)
    }

    /// Removes a request without an effect on the order of the others.
    pub(super) fn remove(&mut self, ticket: u64) -> Option<Waiting<T>> {
        [&mut self.preferred, &mut self.continued, &mut self.ordinary, &mut self.keeping_turn]
            .into_iter()
            .find_map(|class| class.remove(&ticket))
    }

    /// Records that the client of an ordinary request has given up after this wait.
    pub(super) fn record_giving_up(&mut self, wait: Duration, now: Instant) {
        let is_longest = |(longest, ended)| wait >= longest || now - ended >= IMPATIENCE_LIFETIME;
        if self.longest_abandoned_wait.is_none_or(is_longest) {
            self.longest_abandoned_wait = Some((wait, now));
        }

        if self.longest_timeout(now).is_none() {
            self.abandoned_waits.clear();
        } else if self.abandoned_waits.len() == ABANDONED_WAITS_KEPT {
            self.abandoned_waits.pop_front();
        }
        self.abandoned_waits.push_back(wait);
        self.last_abandoned = Some(now);
    }
}

#[cfg(test)]
mod tests;
