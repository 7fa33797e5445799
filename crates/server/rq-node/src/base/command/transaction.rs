//! The format of sessions and interactive transactions, in the log and between nodes.

use rq_sqlite::{Counters, EntryTransaction, IdFloor, IdRange, SessionState, TransactionStep};

use super::StatementMessage;

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct SessionMessage {
    #[prost(bool, tag = "1")]
    foreign_keys: bool,
    #[prost(sint64, tag = "2")]
    last_insert_rowid: i64,
    #[prost(uint64, tag = "3")]
    changes: u64,
    #[prost(bool, tag = "50")]
    drops_ignore_foreign_keys: bool,
    #[prost(bool, tag = "51")]
    rejects_quoted_strings: bool,
    #[prost(int64, tag = "52")]
    total_changes: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TransactionStepMessage {
    #[prost(message, required, tag = "1")]
    statement: StatementMessage,
    #[prost(sint64, tag = "2")]
    clock_ms: i64,
    #[prost(bytes = "vec", tag = "3")]
    seed: Vec<u8>,
    /// Whether the statement failed in the dry run. Set only in log entries.
    #[prost(bool, tag = "4")]
    failed: bool,
    #[prost(message, repeated, tag = "5")]
    ids: Vec<IdRangeMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct IdRangeMessage {
    #[prost(string, tag = "1")]
    table: String,
    #[prost(sint64, tag = "2")]
    first: i64,
    #[prost(sint64, tag = "3")]
    last: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct IdFloorMessage {
    #[prost(string, tag = "1")]
    table: String,
    #[prost(sint64, tag = "2")]
    id: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct TransactionMessage {
    #[prost(fixed64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    base: u64,
    #[prost(message, required, tag = "3")]
    session: SessionMessage,
    #[prost(message, repeated, tag = "4")]
    steps: Vec<TransactionStepMessage>,
    #[prost(message, repeated, tag = "5")]
    floors: Vec<IdFloorMessage>,
}

/// Converts a list to or from its messages.
pub(crate) fn convert_all<T, U: From<T>>(items: Vec<T>) -> Vec<U> {
    items.into_iter().map(U::from).collect()
}

impl From<IdRange> for IdRangeMessage {
    fn from(IdRange { table, first, last }: IdRange) -> Self {
        Self { table, first, last }
    }
}

impl From<IdRangeMessage> for IdRange {
    fn from(IdRangeMessage { table, first, last }: IdRangeMessage) -> Self {
        Self { table, first, last }
    }
}

impl From<IdFloor> for IdFloorMessage {
    fn from(IdFloor { table, id }: IdFloor) -> Self {
        Self { table, id }
    }
}

impl From<IdFloorMessage> for IdFloor {
    fn from(IdFloorMessage { table, id }: IdFloorMessage) -> Self {
        Self { table, id }
    }
}

impl From<SessionState> for SessionMessage {
    fn from(state: SessionState) -> Self {
        Self {
            foreign_keys: state.foreign_keys,
            drops_ignore_foreign_keys: state.drops_ignore_foreign_keys,
            rejects_quoted_strings: state.rejects_quoted_strings,
            last_insert_rowid: state.counters.last_insert_rowid,
            changes: state.counters.changes,
            total_changes: state.counters.total_changes,
        }
    }
}

impl From<SessionMessage> for SessionState {
    fn from(message: SessionMessage) -> Self {
        let SessionMessage { last_insert_rowid, changes, total_changes, .. } = message;
        Self {
            foreign_keys: message.foreign_keys,
            drops_ignore_foreign_keys: message.drops_ignore_foreign_keys,
            rejects_quoted_strings: message.rejects_quoted_strings,
            counters: Counters { last_insert_rowid, changes, total_changes },
        }
    }
}

impl From<&TransactionStep> for TransactionStepMessage {
    fn from(step: &TransactionStep) -> Self {
        let (statement, seed) = ((&step.statement).into(), step.seed.to_vec());
        Self {
            statement,
            clock_ms: step.clock_ms,
            seed,
            failed: false,
            ids: convert_all(step.ids.clone()),
        }
    }
}

impl TryFrom<TransactionStepMessage> for TransactionStep {
    type Error = String;

    fn try_from(message: TransactionStepMessage) -> Result<Self, String> {
        let seed = message.seed.try_into().map_err(|_| "a seed is not 16 bytes long")?;
        Ok(Self {
            statement: message.statement.into(),
            clock_ms: message.clock_ms,
            seed,
            ids: convert_all(message.ids),
        })
    }
}

impl From<&EntryTransaction> for TransactionMessage {
    fn from(transaction: &EntryTransaction) -> Self {
        let step = |(step, failed): &(TransactionStep, bool)| TransactionStepMessage {
            failed: *failed,
            ..step.into()
        };
        let EntryTransaction { id, base, session, .. } = *transaction;
        Self {
            id,
            base,
            session: session.into(),
            steps: transaction.steps.iter().map(step).collect(),
            floors: convert_all(transaction.floors.clone()),
        }
    }
}

impl TryFrom<TransactionMessage> for EntryTransaction {
    type Error = String;

    fn try_from(message: TransactionMessage) -> Result<Self, String> {
        let step = |step: TransactionStepMessage| {
            let failed = step.failed;
            step.try_into().map(|step| (step, failed))
        };
        let steps = message.steps.into_iter().map(step).collect::<Result<_, _>>()?;
        Ok(Self {
            id: message.id,
            base: message.base,
            session: message.session.into(),
            steps,
            floors: convert_all(message.floors),
        })
    }
}
