//! The calls by which a coordinator continues its transaction on the leader, and their encoding.
//!
//! Every call except [`Action::Commit`] may be repeated. A call names its transcript by the fingerprint, and carries
//! the transcript only if the leader may lack it.

use bytes::Bytes;
use prost::Message as _;
use rq_sqlite::{
    Counters, IdFloor, RecordedStep, SessionState, StepResult, TransactionStep, Transcript,
};

use super::error::{SessionError, StatementError};
use crate::{
    Error, TimedOutcome,
    base::command::{
        tag::Tag,
        transaction::{
            IdFloorMessage, IdRangeMessage, SessionMessage, TransactionStepMessage, convert_all,
        },
    },
    replication::rpc::results::OutcomeMessage,
};

/// A call to the leader.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LeaderCall {
    /// The transaction's ID.
    pub(crate) id: u64,
    /// The node ID of the caller.
    pub(crate) node: String,
    /// The fingerprint of the transcript so far.
    pub(crate) fingerprint: u64,
    pub(crate) transcript: Option<Transcript>,
    /// The index at which the transcript last ran.
    pub(crate) valid_at: Option<u64>,
    /// Whether the write lock is released after this call.
    pub(crate) releases_lock: bool,
    /// See [`Caller::holds_lock`](crate::Caller::holds_lock).
    pub(crate) holds_lock: bool,
    /// Present if the call runs without the write lock. Such a call always has its transcript.
    pub(crate) concurrent: Option<ConcurrentCall>,
    pub(crate) action: Action,
}

/// The additional fields in the call of a concurrent transaction.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct ConcurrentCall {
    /// Whether the transaction has yet to see all writes that were acknowledged before it began.
    #[prost(bool, tag = "1")]
    pub(crate) needs_confirmation: bool,
    /// The identity of this attempt to commit.
    #[prost(message, optional, tag = "2")]
    pub(crate) tag: Option<Tag>,
    /// What the transaction waits for before this call.
    #[prost(message, optional, tag = "3")]
    pub(crate) wait: Option<Wait>,
}

/// What a statement waits for, in this order. A stronger precaution includes the weaker ones, so
/// that transactions wait for each other although their nodes have chosen different precautions.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct Wait {
    /// The queue of the statement with any values.
    #[prost(fixed64, optional, tag = "1")]
    pub(crate) shape_queue: Option<u64>,
    /// The queue of the statement with these values.
    #[prost(fixed64, tag = "2")]
    pub(crate) values_queue: u64,
    #[prost(bool, tag = "3")]
    pub(crate) takes_lock: bool,
}

/// What the leader does once it has the write lock and the dry run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    /// Only takes the lock.
    Lock,
    /// Runs a statement.
    Run(TransactionStep),
    /// Compiles a statement.
    Describe(String),
    /// Commits, but only as the entry after `valid_at`. So however often this call arrives, it commits at most once.
    /// A concurrent call commits on any base, and is sent once with each tag.
    Commit,
}

/// The leader's response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// Nothing was done: call again with the transcript.
    SendTranscript,
    /// Nothing was done: call again as a transaction that holds the write lock.
    TakeLock,
    /// An action other than a commit was done.
    Done(DryRunPosition, Option<StepResult>),
    /// The transaction is not committed, because its base has changed. The transcript is valid at the new position.
    Rebased(DryRunPosition),
    /// The transaction is committed. A member of a group gets its final `last_insert_rowid()`.
    Committed(Option<i64>),
    /// The transaction is aborted, because of the statement at this position of its transcript.
    Conflict(StatementError, usize),
}

/// The state of a dry run after a call.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DryRunPosition {
    /// The index at which the transcript is valid.
    pub(crate) base: u64,
    pub(crate) counters: Counters,
    /// See [`Transcript::floors`].
    pub(crate) floors: Vec<IdFloor>,
    /// The stamp with which the call's statement ran, if the leader has replaced the caller's.
    pub(crate) stamp: Option<Stamp>,
}

/// The clock and the seed of a statement. A new clock needs a new seed, because only the seed enters the fingerprint.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Stamp {
    pub(crate) clock_ms: i64,
    pub(crate) seed: [u8; 16],
}

#[derive(Clone, PartialEq, prost::Message)]
struct CallMessage {
    #[prost(fixed64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    node: String,
    #[prost(fixed64, tag = "3")]
    fingerprint: u64,
    #[prost(message, optional, tag = "4")]
    transcript: Option<TranscriptMessage>,
    #[prost(uint64, optional, tag = "5")]
    valid_at: Option<u64>,
    #[prost(bool, tag = "6")]
    releases_lock: bool,
    #[prost(oneof = "ActionMessage", tags = "7, 8, 9, 10")]
    action: Option<ActionMessage>,
    #[prost(bool, tag = "100")]
    holds_lock: bool,
    // Tag 50 is reserved: 0.12.0 sends it.
    #[prost(message, optional, tag = "51")]
    concurrent: Option<ConcurrentCall>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum ActionMessage {
    #[prost(message, tag = "7")]
    Lock(()),
    #[prost(message, tag = "8")]
    Run(TransactionStepMessage),
    #[prost(string, tag = "9")]
    Describe(String),
    #[prost(message, tag = "10")]
    Commit(()),
}

#[derive(Clone, PartialEq, prost::Message)]
struct TranscriptMessage {
    #[prost(message, required, tag = "1")]
    session: SessionMessage,
    #[prost(bool, tag = "2")]
    hides_rowids: bool,
    #[prost(message, repeated, tag = "3")]
    steps: Vec<RecordedStepMessage>,
    #[prost(bool, tag = "4")]
    reserves_ids: bool,
    #[prost(message, repeated, tag = "5")]
    floors: Vec<IdFloorMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RecordedStepMessage {
    #[prost(message, required, tag = "1")]
    step: TransactionStepMessage,
    #[prost(fixed64, optional, tag = "2")]
    digest: Option<u64>,
    #[prost(bool, tag = "3")]
    has_effect: bool,
    #[prost(sint64, optional, tag = "50")]
    rowid: Option<i64>,
}

/// An encoded [`Reply`].
#[derive(Clone, PartialEq, prost::Message)]
struct ReplyMessage {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(uint64, tag = "2")]
    base: u64,
    #[prost(message, required, tag = "3")]
    counters: SessionMessage,
    #[prost(message, optional, tag = "4")]
    result: Option<OutcomeMessage>,
    #[prost(fixed64, tag = "5")]
    digest: u64,
    #[prost(bool, tag = "6")]
    has_effect: bool,
    #[prost(sint64, optional, tag = "50")]
    rowid: Option<i64>,
    #[prost(sint64, tag = "51")]
    clock_ms: i64,
    #[prost(bytes = "vec", tag = "52")]
    seed: Vec<u8>,
    #[prost(message, repeated, tag = "53")]
    ids: Vec<IdRangeMessage>,
    #[prost(message, repeated, tag = "54")]
    floors: Vec<IdFloorMessage>,
    #[prost(uint32, optional, tag = "55")]
    conflicting_step: Option<u32>,
}

const SEND_TRANSCRIPT: u32 = 1;
/// In response to a commit, this kind means [`Reply::Rebased`].
const DONE: u32 = 2;
const COMMITTED: u32 = 3;
const FAILED: u32 = 4;
const ABORTED: u32 = 5;
const TAKE_LOCK: u32 = 6;

impl LeaderCall {
    pub(crate) fn encode(&self) -> Bytes {
        let step = |recorded: &RecordedStep| RecordedStepMessage {
            step: (&recorded.step).into(),
            digest: recorded.digest,
            rowid: recorded.rowid,
            has_effect: recorded.has_effect,
        };
        let transcript = self.transcript.as_ref().map(|transcript| TranscriptMessage {
            session: transcript.session.into(),
            hides_rowids: transcript.hides_rowids,
            reserves_ids: transcript.reserves_ids,
            floors: convert_all(transcript.floors.clone()),
            steps: transcript.steps().iter().map(step).collect(),
        });
        let action = Some(match &self.action {
            Action::Lock => ActionMessage::Lock(()),
            Action::Run(step) => ActionMessage::Run(step.into()),
            Action::Describe(sql) => ActionMessage::Describe(sql.clone()),
            Action::Commit => ActionMessage::Commit(()),
        });
        let Self { id, fingerprint, valid_at, releases_lock, holds_lock, concurrent, .. } = *self;
        let node = self.node.clone();
        let message = CallMessage {
            id,
            node,
            fingerprint,
            transcript,
            valid_at,
            releases_lock,
            holds_lock,
            concurrent,
            action,
        };
        message.encode_to_vec().into()
    }

    /// Decodes a call.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, String> {
        let CallMessage {
            id,
            node,
            fingerprint,
            transcript,
            valid_at,
            releases_lock,
            holds_lock,
            concurrent,
            action,
        } = CallMessage::decode(bytes).map_err(|error| error.to_string())?;
        let transcript = transcript.map(|message| {
            let mut transcript = Transcript::new(id, message.session.into(), message.hides_rowids);
            transcript.reserves_ids = message.reserves_ids;
            transcript.floors = convert_all(message.floors);
            for RecordedStepMessage { step, digest, rowid, has_effect } in message.steps {
                transcript.push(RecordedStep { step: step.try_into()?, digest, rowid, has_effect });
            }
            Ok::<_, String>(transcript)
        });
        let action = match action.ok_or("the call has no action")? {
            ActionMessage::Lock(()) => Action::Lock,
            ActionMessage::Run(step) => Action::Run(step.try_into()?),
            ActionMessage::Describe(sql) => Action::Describe(sql),
            ActionMessage::Commit(()) => Action::Commit,
        };
        let transcript = transcript.transpose()?;
        Ok(Self {
            id,
            node,
            fingerprint,
            transcript,
            valid_at,
            releases_lock,
            holds_lock,
            concurrent,
            action,
        })
    }
}

impl ReplyMessage {
    fn new(kind: u32, result: Option<TimedOutcome>) -> Self {
        Self { kind, result: result.map(Into::into), ..Self::default() }
    }

    fn done(
        DryRunPosition { base, counters, floors, stamp }: DryRunPosition,
        result: Option<StepResult>,
    ) -> Self {
        Self {
            base,
            counters: SessionState { counters, ..SessionState::default() }.into(),
            digest: result.as_ref().map_or(0, |step| step.digest),
            has_effect: result.as_ref().is_some_and(|step| step.has_effect),
            rowid: result.as_ref().and_then(|step| step.rowid),
            ids: result.as_ref().map(|step| convert_all(step.ids.clone())).unwrap_or_default(),
            floors: convert_all(floors),
            clock_ms: stamp.map_or(0, |stamp| stamp.clock_ms),
            seed: stamp.map(|stamp| stamp.seed.to_vec()).unwrap_or_default(),
            ..Self::new(DONE, result.map(|step| step.result))
        }
    }
}

impl Reply {
    /// Encodes the leader's response. An error of the node is returned, to travel like that of any other request.
    pub(crate) fn encode(reply: Result<Self, SessionError>) -> Result<Bytes, Error> {
        let message = match reply {
            Ok(Self::SendTranscript) => ReplyMessage::new(SEND_TRANSCRIPT, None),
            Ok(Self::TakeLock) => ReplyMessage::new(TAKE_LOCK, None),
            Ok(Self::Done(position, result)) => ReplyMessage::done(position, result),
            Ok(Self::Rebased(position)) => ReplyMessage::done(position, None),
            Ok(Self::Committed(rowid)) => {
                ReplyMessage { rowid, ..ReplyMessage::new(COMMITTED, None) }
            }
            Ok(Self::Conflict(error, step)) => ReplyMessage {
                conflicting_step: step.try_into().ok(),
                ..ReplyMessage::new(ABORTED, Some(error.into_result()))
            },
            Err(SessionError::Statement(error)) => {
                ReplyMessage::new(FAILED, Some(error.into_result()))
            }
            Err(SessionError::Aborted(error)) => {
                ReplyMessage::new(ABORTED, Some(error.into_result()))
            }
            Err(SessionError::Node(error)) => return Err(error),
        };
        Ok(message.encode_to_vec().into())
    }

    /// Decodes the leader's response to `action`. A malformed response is an unknown outcome.
    pub(super) fn decode(bytes: Bytes, action: &Action) -> Result<Self, SessionError> {
        let malformed = |reason: String| {
            Error::OutcomeUnknown(format!("malformed response from the leader: {reason}"))
        };
        let ReplyMessage {
            kind,
            base,
            counters,
            clock_ms,
            seed,
            result,
            digest,
            rowid,
            has_effect,
            ids,
            floors,
            conflicting_step,
        } = ReplyMessage::decode(bytes).map_err(|error| malformed(error.to_string()))?;
        let stamp = seed.try_into().ok().map(|seed| Stamp { clock_ms, seed });
        let position = DryRunPosition {
            base,
            stamp,
            floors: convert_all(floors),
            counters: SessionState::from(counters).counters,
        };
        match (kind, result.map(TimedOutcome::try_from).transpose().map_err(malformed)?) {
            (SEND_TRANSCRIPT, None) => Ok(Self::SendTranscript),
            (TAKE_LOCK, None) => Ok(Self::TakeLock),
            (DONE, None) if *action == Action::Commit => Ok(Self::Rebased(position)),
            (DONE, result) if *action != Action::Commit => {
                let result = result.map(|result| StepResult {
                    result,
                    digest,
                    rowid,
                    has_effect,
                    ids: convert_all(ids),
                });
                Ok(Self::Done(position, result))
            }
            (COMMITTED, None) => Ok(Self::Committed(rowid)),
            (FAILED, Some(error)) => Err(SessionError::Statement(StatementError::of(error))),
            (ABORTED, Some(error)) => match conflicting_step {
                Some(step) => Ok(Self::Conflict(StatementError::of(error), step as usize)),
                None => Err(SessionError::Aborted(StatementError::of(error))),
            },
            _ => Err(malformed(format!("unexpected kind {kind}")).into()),
        }
    }
}
