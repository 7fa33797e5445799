//! Reads a script before it runs, and decides which of its statements share a transaction.

use std::{fmt, ops::Range};

use super::{Carryover, Need};
use crate::{
    access::{Access, access},
    classify::{Kind, creates_temporary, kind},
    foreign_keys::{Review, Undecided},
};

/// Why statements must form one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// They drop, rename or empty this table, which has or receives a foreign key.
    Reload(String),
    /// One of them needs something from an earlier one.
    Need(Need),
    /// The first one creates a temporary object.
    Temporary,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reload(table) => {
                write!(f, "they replace the rows of {table}, and foreign keys are enforced")
            }
            Self::Need(need) => write!(f, "{need} lasts only for its transaction"),
            Self::Temporary => f.write_str("a temporary object lasts only for its transaction"),
        }
    }
}

/// Steps that form one transaction. It also includes the rest of a transaction that the script has begun within them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The numbers of the steps, from 0.
    pub steps: Range<usize>,
    /// A [`Reason::Reload`] only if there is no other reason.
    pub reason: Reason,
}

/// Why a script must not be run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// A statement could run the action of a foreign key.
    Undecided(Undecided),
    /// A statement needs something from before a step that cannot be part of a transaction.
    Lost(Need),
}

/// The result of a [`Survey`].
#[derive(Clone, Debug)]
pub struct Plan {
    /// The transactions that a tool must add, in order.
    pub spans: Vec<Span>,
    /// The first step that is refused, and why.
    pub refusal: Option<(usize, Refusal)>,
    /// The review after the last step whose effect is certain.
    pub review: Option<Review>,
}

/// Follows the *steps* of a script: its statements, and the commands of a shell.
#[derive(Debug)]
pub struct Survey {
    review: Option<Review>,
    /// The review and the number of steps at the point from which the schema is uncertain.
    certain: Option<(Option<Review>, usize)>,
    carryover: Carryover,
    /// The position of the first step in the `carryover`.
    first_position: usize,
    /// The position from which steps can share a transaction with the next one.
    reach: usize,
    /// The steps from the first to the last transaction with a write, since `reach`.
    writes: Option<Range<usize>>,
    /// The first table that those writes replace.
    reloaded_table: Option<String>,
    spans: Vec<Span>,
    undecided_step: Option<usize>,
    lost: Option<(usize, Need)>,
}

impl Survey {
    /// Begins a survey after the statements of `carryover`. Those from the position `reach` on are in a transaction
    /// that is still open. Without a `review`, foreign keys are ignored.
    pub fn new(review: Option<Review>, carryover: Carryover, reach: usize) -> Self {
        Self {
            review,
            certain: None,
            first_position: carryover.position(),
            carryover,
            reach,
            writes: None,
            reloaded_table: None,
            spans: Vec::new(),
            undecided_step: None,
            lost: None,
        }
    }

    /// Whether a statement outside the script's own transactions cannot be part of one that a tool has added.
    pub fn needs_commit(sql: &str) -> bool {
        match kind(sql) {
            Kind::Vacuum { .. } => true,
            Kind::Pragma { name, has_argument, .. } => {
                has_argument && name.eq_ignore_ascii_case("foreign_keys")
            }
            _ => false,
        }
    }

    /// Adds a statement.
    pub fn add(&mut self, sql: &str) {
        let step = self.step();
        if let Some(review) = self.review.as_mut().filter(|review| !review.has_own_pragma()) {
            if self.reloaded_table.is_none() {
                self.reloaded_table = review.reloaded_table(sql);
            }
            review.add(sql);
            if review.has_action() {
                self.undecided_step.get_or_insert(step);
            }
        }
        if Self::needs_commit(sql) && !self.carryover.is_in_transaction() {
            self.add_commit();
        } else {
            self.add_command(sql);
        }
    }

    /// Adds a command that needs and writes what the text `sql` would, which need not be a valid statement.
    pub fn add_command(&mut self, sql: &str) {
        let step = self.step();
        let transaction = self.step_at(self.carryover.transaction());
        let possible =
            self.carryover.possible_need_of(sql).filter(|(origin, _)| *origin >= self.reach);
        let needs = self.carryover.need_of(sql).into_iter().chain(possible);
        match needs.min_by_key(|(origin, _)| *origin) {
            Some((origin, need)) if origin < self.reach => {
                self.lost.get_or_insert((step, need));
            }
            Some((origin, need)) if origin < self.carryover.transaction() => {
                self.spans.push(Span {
                    steps: self.step_at(origin)..transaction + 1,
                    reason: Reason::Need(need),
                });
            }
            _ if creates_temporary(sql) && !self.carryover.is_in_transaction() => {
                self.spans.push(Span { steps: step..step + 1, reason: Reason::Temporary });
            }
            _ => {}
        }
        if access(sql) == Access::Write {
            self.writes.get_or_insert(transaction..transaction).end = transaction + 1;
        }
        self.carryover.add(sql);
    }

    /// Adds a step before which the earlier ones must be committed, except those of the script's own open transaction.
    pub fn add_commit(&mut self) {
        let transaction = self.step_at(self.carryover.transaction());
        if self.writes.as_ref().is_none_or(|writes| writes.end <= transaction) {
            self.end_writes();
        }
        self.carryover.add("");
        if !self.carryover.is_in_transaction() {
            self.reach = self.carryover.position();
        }
    }

    /// Says that the last step may have changed the schema in any way.
    pub fn lose_track_of_schema(&mut self) {
        if self.certain.is_none() {
            self.certain = Some((self.review.clone(), self.step()));
        }
    }

    /// Ends the survey.
    pub fn finish(mut self) -> Plan {
        self.end_writes();
        let (review, certain_steps) = self.certain.unwrap_or((self.review, usize::MAX));

        // Nothing checks a dump, so nothing can fail after its drops.
        if review.as_ref().is_some_and(Review::is_dump) {
            self.spans.retain(|span| {
                !matches!(span.reason, Reason::Reload(_)) || span.steps.end > certain_steps
            });
        }

        let undecided = review.as_ref().and_then(|review| review.pragma().err());
        let undecided = self.undecided_step.zip(undecided.map(Refusal::Undecided));
        let lost = self.lost.map(|(step, need)| (step, Refusal::Lost(need)));
        let refusal = undecided.into_iter().chain(lost).min_by_key(|(step, _)| *step);
        Plan { spans: merge(self.spans), refusal, review }
    }

    fn step(&self) -> usize {
        self.step_at(self.carryover.position())
    }

    fn step_at(&self, position: usize) -> usize {
        position.saturating_sub(self.first_position)
    }

    /// Makes the writes since the last commit one transaction, if they replace a table and have several.
    fn end_writes(&mut self) {
        if let Some((steps, table)) = self.writes.take().zip(self.reloaded_table.take())
            && steps.len() > 1
        {
            self.spans.push(Span { steps, reason: Reason::Reload(table) });
        }
    }
}

/// Joins the spans that overlap.
fn merge(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_by_key(|span| span.steps.start);
    let mut merged: Vec<Span> = Vec::new();
    for span in spans {
        match merged.last_mut() {
            Some(last) if span.steps.start < last.steps.end => {
                last.steps.end = last.steps.end.max(span.steps.end);
                if !matches!(span.reason, Reason::Reload(_))
                    && !matches!(last.reason, Reason::Need(_))
                {
                    last.reason = span.reason;
                }
            }
            _ => merged.push(span),
        }
    }
    merged
}
