//! The protobuf messages of a command. They are a stored format, so internal types are converted and never serialized.

use rq_history::Origin;
use rq_sql::{Parameter, Statement, Value};
use rq_sqlite::{
    Budget, EntryRequest, Maintenance, Mode, OLDEST_RULES, PathLink, Settings, ShrinkStep,
    SpaceLimit,
};
use rq_undo::plan::UndoEntry;

use super::{
    Command, CommandError, Work, pages,
    step::StepMessage,
    tag::Tag,
    transaction::{IdFloorMessage, SessionMessage, TransactionMessage, convert_all},
};

/// A value in a row; `None` is NULL.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CellMessage {
    #[prost(oneof = "ValueMessage", tags = "2, 3, 4, 5")]
    pub(crate) value: Option<ValueMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct CommandMessage {
    /// The number of the target database; always 0, because a cluster has one database.
    #[prost(uint64, tag = "1")]
    database: u64,
    #[prost(sint64, tag = "2")]
    clock_ms: i64,
    #[prost(bytes = "vec", tag = "3")]
    seed: Vec<u8>,
    #[prost(bool, tag = "4")]
    foreign_keys: bool,
    #[prost(uint64, tag = "5")]
    budget_steps: u64,
    #[prost(uint64, tag = "12")]
    budget_pages: u64,
    #[prost(uint64, tag = "13")]
    budget_memory: u64,
    #[prost(message, repeated, tag = "6")]
    requests: Vec<RequestMessage>,
    #[prost(message, optional, tag = "7")]
    maintenance: Option<MaintenanceMessage>,
    #[prost(message, optional, tag = "8")]
    step: Option<StepMessage>,
    #[prost(string, repeated, tag = "14")]
    extensions: Vec<String>,
    #[prost(message, optional, tag = "15")]
    transaction: Option<TransactionMessage>,
    #[prost(message, repeated, tag = "16")]
    tags: Vec<Tag>,
    /// The effect of the entry does not depend on this field.
    #[prost(message, repeated, tag = "17")]
    origins: Vec<Origin>,
    #[prost(message, optional, boxed, tag = "18")]
    undo: Option<Box<UndoEntry>>,
    #[prost(sint64, optional, tag = "19")]
    forget_until_ms: Option<i64>,
    #[prost(message, repeated, tag = "20")]
    group: Vec<TransactionMessage>,
    #[prost(message, repeated, tag = "21")]
    floors: Vec<IdFloorMessage>,
    /// The text of a [`rq_sqlite::Zone`].
    #[prost(string, optional, tag = "22")]
    zone: Option<String>,
    #[prost(uint32, tag = "30")]
    sqlite: u32,
    #[prost(message, optional, tag = "40")]
    space: Option<SpaceLimitMessage>,
    #[prost(oneof = "pages::MountMessage", tags = "60, 61")]
    mount: Option<pages::MountMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SpaceLimitMessage {
    #[prost(string, tag = "1")]
    node: String,
    #[prost(uint64, tag = "2")]
    capacity: u64,
}

impl From<SpaceLimit> for SpaceLimitMessage {
    fn from(SpaceLimit { node, capacity }: SpaceLimit) -> Self {
        Self { node, capacity }
    }
}

impl From<SpaceLimitMessage> for SpaceLimit {
    fn from(SpaceLimitMessage { node, capacity }: SpaceLimitMessage) -> Self {
        Self { node, capacity }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct RequestMessage {
    #[prost(uint32, tag = "1")]
    mode: u32,
    #[prost(bool, tag = "2")]
    transaction: bool,
    #[prost(message, repeated, tag = "3")]
    statements: Vec<StatementMessage>,
    #[prost(message, optional, tag = "4")]
    session: Option<SessionMessage>,
    #[prost(uint64, tag = "5")]
    chain_settings: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StatementMessage {
    #[prost(string, tag = "1")]
    sql: String,
    #[prost(message, repeated, tag = "2")]
    parameters: Vec<ParameterMessage>,
}

impl StatementMessage {
    /// The field number of the parameters.
    pub(crate) const PARAMETERS: u32 = 2;
}

#[derive(Clone, PartialEq, prost::Message)]
struct ParameterMessage {
    #[prost(string, optional, tag = "1")]
    name: Option<String>,
    #[prost(oneof = "ValueMessage", tags = "2, 3, 4, 5")]
    value: Option<ValueMessage>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum ValueMessage {
    #[prost(sint64, tag = "2")]
    Integer(i64),
    #[prost(double, tag = "3")]
    Real(f64),
    #[prost(bytes, tag = "4")]
    Text(Vec<u8>),
    #[prost(bytes, tag = "5")]
    Blob(Vec<u8>),
}

#[derive(Clone, PartialEq, prost::Message)]
struct MaintenanceMessage {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, optional, tag = "2")]
    target: Option<String>,
    #[prost(uint32, optional, tag = "3")]
    page_size: Option<u32>,
    #[prost(uint32, optional, tag = "4")]
    auto_vacuum: Option<u32>,
    /// The next three fields hold the links of a step of a shrink, one element for each.
    #[prost(uint32, repeated, tag = "5")]
    parent_distances: Vec<u32>,
    #[prost(uint32, repeated, tag = "6")]
    pages: Vec<u32>,
    #[prost(bool, repeated, tag = "7")]
    are_moved: Vec<bool>,
}

impl ValueMessage {
    /// Encodes a value; NULL becomes an absent field.
    pub(crate) fn write(value: Value) -> Option<Self> {
        match value {
            Value::Null => None,
            Value::Integer(integer) => Some(Self::Integer(integer)),
            Value::Real(real) => Some(Self::Real(real)),
            Value::Text(text) => Some(Self::Text(text)),
            Value::Blob(blob) => Some(Self::Blob(blob)),
        }
    }

    /// Decodes a value; an absent field is NULL.
    pub(crate) fn read(field: Option<Self>) -> Value {
        match field {
            None => Value::Null,
            Some(Self::Integer(integer)) => Value::Integer(integer),
            Some(Self::Real(real)) => Value::Real(real),
            Some(Self::Text(text)) => Value::Text(text),
            Some(Self::Blob(blob)) => Value::Blob(blob),
        }
    }
}

const MODE_EXECUTE: u32 = 0;
const MODE_UNIFIED: u32 = 1;
const MODE_SESSION: u32 = 2;
const MODE_CHAIN: u32 = 3;
const KIND_VACUUM: u32 = 1;
const KIND_ANALYZE: u32 = 2;
const KIND_OPTIMIZE: u32 = 3;
const KIND_REINDEX: u32 = 4;
const KIND_SHRINK: u32 = 5;

impl From<&Command> for CommandMessage {
    fn from(command: &Command) -> Self {
        let mut message = Self {
            clock_ms: command.clock_ms,
            seed: command.seed.to_vec(),
            foreign_keys: command.settings.foreign_keys,
            budget_steps: command.settings.budget.steps,
            budget_pages: command.settings.budget.pages,
            budget_memory: command.settings.budget.memory,
            extensions: command.extensions.clone(),
            floors: convert_all(command.floors.clone()),
            tags: command.tags.clone(),
            origins: command.origins.clone(),
            sqlite: command.sqlite,
            space: command.space.clone().map(Into::into),
            ..Self::default()
        };
        match &command.work {
            Work::Batch(requests) => message.requests = requests.iter().map(Into::into).collect(),
            Work::Maintenance(maintenance) => message.maintenance = Some(maintenance.into()),
            Work::Undo(undo) => message.undo = Some(undo.clone()),
            Work::ForgetHistory(until_ms) => message.forget_until_ms = Some(*until_ms),
            Work::Zone(zone) => message.zone = Some(zone.to_string()),
            Work::Replace(step) => message.step = Some(step.clone().into()),
            Work::Transaction(transaction) => message.transaction = Some(transaction.into()),
            Work::Group(members) => message.group = members.iter().map(Into::into).collect(),
            Work::Pages(commit) => message.mount = Some(commit.clone().into()),
            Work::Mounts(state) => message.mount = Some(state.clone().into()),
        }
        message
    }
}

impl From<&EntryRequest> for RequestMessage {
    fn from(request: &EntryRequest) -> Self {
        let (mode, session, chain_settings) = match request.mode {
            Mode::Execute => (MODE_EXECUTE, None, 0),
            Mode::Unified => (MODE_UNIFIED, None, 0),
            Mode::Session(state) => (MODE_SESSION, Some(state.into()), 0),
            Mode::Chain { settings } => (MODE_CHAIN, None, settings as u64),
        };
        let statements = request.statements.iter().map(Into::into).collect();
        Self { mode, transaction: request.transaction, statements, session, chain_settings }
    }
}

impl From<&Statement> for StatementMessage {
    fn from(statement: &Statement) -> Self {
        let parameters = statement
            .parameters
            .iter()
            .map(|parameter| ParameterMessage {
                name: parameter.name.clone(),
                value: ValueMessage::write(parameter.value.clone()),
            })
            .collect();
        Self { sql: statement.sql.clone(), parameters }
    }
}

impl From<&Maintenance> for MaintenanceMessage {
    fn from(maintenance: &Maintenance) -> Self {
        let empty = Self::default();
        match maintenance {
            Maintenance::Vacuum { page_size, auto_vacuum } => Self {
                kind: KIND_VACUUM,
                page_size: *page_size,
                auto_vacuum: auto_vacuum.map(u32::from),
                ..empty
            },
            Maintenance::Analyze { target } => {
                Self { kind: KIND_ANALYZE, target: target.clone(), ..empty }
            }
            Maintenance::Optimize => Self { kind: KIND_OPTIMIZE, ..empty },
            Maintenance::Reindex { target } => {
                Self { kind: KIND_REINDEX, target: target.clone(), ..empty }
            }
            Maintenance::Shrink(ShrinkStep { links }) => Self {
                kind: KIND_SHRINK,
                parent_distances: links.iter().map(|link| link.parent_distance).collect(),
                pages: links.iter().map(|link| link.page).collect(),
                are_moved: links.iter().map(|link| link.is_moved).collect(),
                ..empty
            },
        }
    }
}

impl TryFrom<CommandMessage> for Command {
    type Error = CommandError;

    fn try_from(message: CommandMessage) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        if message.database != 0 {
            return Err(damaged("it is for another database"));
        }
        let seed = message.seed.try_into().map_err(|_| damaged("its seed is not 16 bytes long"))?;
        let work = match (message.maintenance, message.step, message.transaction, message.mount) {
            (Some(maintenance), None, None, None) if message.requests.is_empty() => {
                Work::Maintenance(maintenance.try_into()?)
            }
            (None, Some(step), None, None) if message.requests.is_empty() => {
                Work::Replace(step.try_into().map_err(CommandError::Damaged)?)
            }
            (None, None, Some(transaction), None) if message.requests.is_empty() => {
                Work::Transaction(transaction.try_into().map_err(CommandError::Damaged)?)
            }
            (None, None, None, Some(mount)) if message.requests.is_empty() => mount.into(),
            (None, None, None, None) => Work::Batch(
                message.requests.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            ),
            _ => return Err(damaged("it does several things at once")),
        };
        let work = match (work, message.undo, message.forget_until_ms, message.zone) {
            (work, None, None, None) => work,
            (Work::Batch(requests), None, Some(until_ms), None) if requests.is_empty() => {
                Work::ForgetHistory(until_ms)
            }
            (Work::Batch(requests), Some(undo), None, None) if requests.is_empty() => {
                Work::Undo(undo)
            }
            (Work::Batch(requests), None, None, Some(zone)) if requests.is_empty() => {
                Work::Zone(zone.parse().map_err(|_| damaged("its time zone is malformed"))?)
            }
            _ => return Err(damaged("it does several things at once")),
        };
        let work = match work {
            work if message.group.is_empty() => work,
            Work::Batch(requests) if requests.is_empty() => {
                let members = message.group.into_iter().map(TryInto::try_into);
                Work::Group(members.collect::<Result<_, _>>().map_err(CommandError::Damaged)?)
            }
            _ => return Err(damaged("it does several things at once")),
        };
        let budget = Budget {
            steps: message.budget_steps,
            pages: message.budget_pages,
            memory: message.budget_memory,
        };
        let settings = Settings { foreign_keys: message.foreign_keys, budget };
        // The caller sets the rules: they are encoded before the message.
        let (clock_ms, extensions, tags) = (message.clock_ms, message.extensions, message.tags);
        let sqlite = message.sqlite;
        Ok(Self {
            clock_ms,
            seed,
            settings,
            rules: OLDEST_RULES,
            sqlite,
            extensions,
            floors: convert_all(message.floors),
            space: message.space.map(Into::into),
            work,
            tags,
            origins: message.origins,
        })
    }
}

impl TryFrom<RequestMessage> for EntryRequest {
    type Error = CommandError;

    fn try_from(message: RequestMessage) -> Result<Self, CommandError> {
        let mode = match message.mode {
            MODE_EXECUTE => Mode::Execute,
            MODE_UNIFIED => Mode::Unified,
            MODE_SESSION => Mode::Session(message.session.unwrap_or_default().into()),
            MODE_CHAIN => Mode::Chain {
                settings: usize::try_from(message.chain_settings).unwrap_or(usize::MAX),
            },
            _ => return Err(CommandError::Damaged("its mode is unknown".to_owned())),
        };
        let statements = message.statements.into_iter().map(Into::into).collect();
        Ok(Self { mode, transaction: message.transaction, statements })
    }
}

impl From<StatementMessage> for Statement {
    fn from(message: StatementMessage) -> Self {
        let parameters = message
            .parameters
            .into_iter()
            .map(|parameter| Parameter {
                name: parameter.name,
                value: ValueMessage::read(parameter.value),
            })
            .collect();
        Self { sql: message.sql, parameters }
    }
}

impl TryFrom<MaintenanceMessage> for Maintenance {
    type Error = CommandError;

    fn try_from(message: MaintenanceMessage) -> Result<Self, CommandError> {
        let damaged = |reason: &str| CommandError::Damaged(reason.to_owned());
        Ok(match message.kind {
            KIND_VACUUM => Self::Vacuum {
                page_size: message.page_size,
                auto_vacuum: message
                    .auto_vacuum
                    .map(u8::try_from)
                    .transpose()
                    .map_err(|_| damaged("its auto_vacuum mode is unknown"))?,
            },
            KIND_ANALYZE => Self::Analyze { target: message.target },
            KIND_OPTIMIZE => Self::Optimize,
            KIND_REINDEX => Self::Reindex { target: message.target },
            KIND_SHRINK => {
                let MaintenanceMessage { parent_distances, pages, are_moved, .. } = message;
                if parent_distances.len() != pages.len() || are_moved.len() != pages.len() {
                    return Err(damaged("its paths are incomplete"));
                }
                let links = parent_distances.into_iter().zip(pages).zip(are_moved).map(
                    |((parent_distance, page), is_moved)| PathLink {
                        parent_distance,
                        page,
                        is_moved,
                    },
                );
                Self::Shrink(ShrinkStep { links: links.collect() })
            }
            _ => return Err(damaged("its kind of maintenance is unknown")),
        })
    }
}
