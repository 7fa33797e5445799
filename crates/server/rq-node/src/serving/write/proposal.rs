//! The writes that wait in the batcher's queue.

use rq_history::Origin;
use rq_sqlite::{EntryRequest, EntryTransaction, Maintenance, MountState, Readers, Zone};
use tokio::time::Instant;

use crate::{
    ClientScope, Error,
    base::command::{
        Work,
        step::{Part, ReplacementStep},
        tag::Tag,
    },
    serving::write::{
        claim::Claim,
        grants::{self, may_change_schema},
        in_flight::{Waiter, WriteTurn},
    },
};

/// A queued write, not yet part of an entry.
pub(super) struct Proposal {
    pub(super) item: WriteItem,
    pub(super) origin: Option<Origin>,
    pub(super) bytes: usize,
    pub(super) since: Instant,
    /// The request must not be proposed after this time.
    pub(super) deadline: Option<Instant>,
    /// Whether the proposal needs an entry of its own.
    pub(super) is_exclusive: bool,
    pub(super) may_change_schema: bool,
    pub(super) claim: Claim,
    pub(super) waiter: Waiter,
}

/// A concurrent transaction that is validated for the entry of its group.
pub(crate) struct GroupMember {
    pub(crate) transaction: EntryTransaction,
    pub(crate) tag: Tag,
    pub(crate) origin: Origin,
}

/// What a proposal puts into its entry.
pub(super) enum WriteItem {
    Request(EntryRequest, Option<Tag>, WriteTurn),
    /// A request that its first entry has deferred. In an entry of its own it has the whole budget.
    Deferred(EntryRequest, Option<Tag>, WriteTurn),
    /// A request that passes holds, and is refused if its change mark is no longer current.
    Conditional(EntryRequest, Option<Tag>, u64),
    Maintenance(Maintenance, Option<Tag>),
    /// A step of a database replacement. The step is refused if it carries a change mark that is no longer current; see
    /// `Batcher::change_mark`.
    Step(ReplacementStep, Option<u64>),
    /// An entry proposed by the transaction that holds the write lock.
    Locked(Work),
    /// Like `Locked`, for transactions whose tags have the same term.
    Group(Vec<GroupMember>),
    /// A change of the registry of mounts, which changes no data. The tag binds it to a term.
    Mounts(MountState, Tag),
    /// See [`Work::ForgetHistory`].
    ForgetHistory(i64),
    /// See [`Work::Zone`].
    Zone(Zone),
}

impl WriteItem {
    /// The client to which the history attributes the item. Entries that only prepare a write have none.
    pub(super) fn scope(&self) -> ClientScope {
        match self {
            Self::Step(step, _) if !matches!(step.part, Part::Commit { .. }) => {
                ClientScope::default()
            }
            Self::Locked(Work::Batch(_))
            | Self::ForgetHistory(_)
            | Self::Mounts(..)
            | Self::Zone(_) => ClientScope::default(),
            _ => ClientScope::current(),
        }
    }

    pub(super) fn turn(&self) -> WriteTurn {
        match self {
            Self::Request(.., turn) | Self::Deferred(.., turn) => turn.clone(),
            _ => WriteTurn::default(),
        }
    }

    /// Whether the item may change the schema. A restricted write is refused if it would.
    pub(super) fn may_change_schema(&self) -> bool {
        let transaction_may = |transaction: &EntryTransaction| {
            may_change_schema(transaction.steps.iter().map(|(step, _)| &step.statement))
        };
        match self {
            Self::Request(request, _, turn) | Self::Deferred(request, _, turn) => {
                turn.grants().is_none() && may_change_schema(&request.statements)
            }
            Self::Locked(Work::Transaction(transaction)) => transaction_may(transaction),
            Self::Group(members) => members.iter().any(|it| transaction_may(&it.transaction)),
            Self::Conditional(..) | Self::Maintenance(..) | Self::Step(..) | Self::Locked(_) => {
                true
            }
            Self::Mounts(..) | Self::ForgetHistory(_) | Self::Zone(_) => false,
        }
    }

    pub(super) fn tag(&self) -> Option<Tag> {
        match self {
            Self::Request(_, tag, _)
            | Self::Deferred(_, tag, _)
            | Self::Conditional(_, tag, _)
            | Self::Maintenance(_, tag) => *tag,
            Self::Mounts(_, tag) => Some(*tag),
            // All tags are checked again when the entry is appended.
            Self::Group(members) => members.first().map(|member| member.tag),
            Self::Step(..) | Self::ForgetHistory(_) | Self::Zone(_) | Self::Locked(_) => None,
        }
    }
}

impl Proposal {
    pub(super) fn is_restricted(&self) -> bool {
        self.waiter.turn.grants().is_some()
    }

    pub(super) fn check_grants(&self, readers: &Readers) -> Result<(), Error> {
        match (&self.item, self.waiter.turn.grants()) {
            (WriteItem::Request(request, ..) | WriteItem::Deferred(request, ..), Some(held)) => {
                grants::check(readers, request, held)
            }
            _ => Ok(()),
        }
    }

    /// Fails the proposal as not done, unless it was cancelled before.
    pub(super) fn refuse(self, error: Error) {
        if self.claim.take() {
            self.waiter.respond(Err(error));
        }
    }
}
