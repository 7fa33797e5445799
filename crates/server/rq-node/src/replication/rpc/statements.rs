//! Encodes a client's request for the leader, and decodes it there once the client's permission is checked.
//!
//! Decoded statements and parameters take many times the memory of their bytes. So they are counted first, and checked
//! against the limits that apply to clients of this node.
//!
//! Invalid bytes cause an error, never a panic.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use rq_sql::{Rights, Statement};

use super::{
    message::nanoseconds,
    results::{read_level, write_level},
};
use crate::{
    Request, RequestKind,
    base::{
        command::{StatementMessage, transaction::SessionMessage},
        protobuf::Fields,
    },
};

/// The field number of the statements, in both [`WriteMessage`] and [`ReadMessage`].
const STATEMENTS: u32 = 1;

/// An encoded [`Request`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EncodedRequest {
    pub(crate) kind: RequestKind,
    /// A [`WriteMessage`] for [`RequestKind::Execute`], else a [`ReadMessage`].
    pub(crate) bytes: Bytes,
}

/// The limits of one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestLimits {
    /// The maximum number of statements.
    pub(crate) statements: usize,
    /// The maximum number of parameters in all statements.
    pub(crate) parameters: usize,
}

impl EncodedRequest {
    pub(crate) fn new(request: &Request) -> Self {
        let Request { kind, transaction, min_index, freshness_strict, describes, .. } = *request;
        let session = request.session.map(Into::into);
        let statements = request.statements.iter().map(Into::into).collect();
        let timeout_ns = request.timeout.map(nanoseconds);
        let bytes = if kind == RequestKind::Execute {
            let unless_changed = request.unless_changed;
            let is_restricted = request.rights.grants().is_some();
            WriteMessage {
                statements,
                transaction,
                timeout_ns,
                session,
                unless_changed,
                is_restricted,
                is_chain: request.is_chain,
            }
            .encode_to_vec()
        } else {
            let message = ReadMessage {
                statements,
                transaction,
                level: write_level(request.level),
                linearizable_timeout_ns: nanoseconds(request.linearizable_timeout),
                timeout_ns,
                min_index,
                freshness_ns: request.freshness.map(nanoseconds),
                freshness_strict,
                session,
                describes,
            };
            message.encode_to_vec()
        };
        Self { kind, bytes: bytes.into() }
    }

    /// Decodes the request of a caller who has these `rights` here. A caller who `may_load` needs none
    /// for a write, because a short script is loaded as one, unless the sender has restricted it.
    ///
    /// # Errors
    /// The bytes are malformed, or the request exceeds the limits.
    pub(crate) fn decode(
        self,
        limits: RequestLimits,
        rights: Rights,
        may_load: bool,
    ) -> Result<Request, String> {
        let (statements, rest) = self.split(limits)?;
        if self.kind == RequestKind::Execute {
            let WriteMessage {
                transaction,
                timeout_ns,
                session,
                unless_changed,
                is_restricted,
                is_chain,
                ..
            } = decode(rest)?;
            let rights = if may_load && !is_restricted { Rights::Unrestricted } else { rights };
            let (timeout, session) =
                (timeout_ns.map(Duration::from_nanos), session.map(Into::into));
            return Ok(Request {
                transaction,
                timeout,
                session,
                unless_changed,
                is_chain,
                ..Request::execute(statements, rights)
            });
        }
        let message: ReadMessage = decode(rest)?;
        Ok(Request {
            kind: self.kind,
            statements,
            rights,
            transaction: message.transaction,
            level: read_level(message.level)?,
            freshness: message.freshness_ns.map(Duration::from_nanos),
            freshness_strict: message.freshness_strict,
            linearizable_timeout: Duration::from_nanos(message.linearizable_timeout_ns),
            timeout: message.timeout_ns.map(Duration::from_nanos),
            min_index: message.min_index,
            session: message.session.map(Into::into),
            describes: message.describes,
            unless_changed: None,
            is_chain: false,
        })
    }

    /// Returns the decoded statements, and the encoded rest of the message.
    fn split(&self, limits: RequestLimits) -> Result<(Vec<Statement>, Bytes), String> {
        let mut statements = Vec::with_capacity(self.count(limits)?);
        let mut rest = Vec::new();
        for field in Fields::of(&self.bytes) {
            let field = field?;
            match field.content {
                Some(content) if field.number == STATEMENTS => {
                    statements
                        .push(decode::<StatementMessage>(self.bytes.slice_ref(content))?.into());
                }
                _ => rest.extend_from_slice(field.whole),
            }
        }
        Ok((statements, rest.into()))
    }

    /// Counts the statements, and checks the limits.
    fn count(&self, limits: RequestLimits) -> Result<usize, String> {
        let (mut statements, mut parameters) = (0, 0);
        for field in Fields::of(&self.bytes) {
            let field = field?;
            let Some(content) = field.content.filter(|_| field.number == STATEMENTS) else {
                continue;
            };
            statements += 1;
            if statements > limits.statements {
                let max = limits.statements;
                return Err(format!("more than {max} statements in one request"));
            }
            for field in Fields::of(content) {
                parameters += usize::from(field?.number == StatementMessage::PARAMETERS);
                if parameters > limits.parameters {
                    let max = limits.parameters;
                    return Err(format!("more than {max} parameters in one request"));
                }
            }
        }
        Ok(statements)
    }
}

fn decode<M: prost::Message + Default>(bytes: Bytes) -> Result<M, String> {
    M::decode(bytes).map_err(|error| error.to_string())
}

#[derive(Clone, PartialEq, prost::Message)]
struct WriteMessage {
    #[prost(message, repeated, tag = "1")]
    statements: Vec<StatementMessage>,
    #[prost(bool, tag = "2")]
    transaction: bool,
    #[prost(uint64, optional, tag = "3")]
    timeout_ns: Option<u64>,
    #[prost(message, optional, tag = "9")]
    session: Option<SessionMessage>,
    #[prost(fixed64, optional, tag = "15")]
    unless_changed: Option<u64>,
    #[prost(bool, tag = "16")]
    is_restricted: bool,
    /// Sent only once all members know rules 12.
    #[prost(bool, tag = "17")]
    is_chain: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ReadMessage {
    #[prost(message, repeated, tag = "1")]
    statements: Vec<StatementMessage>,
    #[prost(bool, tag = "2")]
    transaction: bool,
    #[prost(uint32, tag = "3")]
    level: u32,
    #[prost(uint64, tag = "4")]
    linearizable_timeout_ns: u64,
    #[prost(uint64, optional, tag = "5")]
    timeout_ns: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    min_index: Option<u64>,
    #[prost(uint64, optional, tag = "7")]
    freshness_ns: Option<u64>,
    #[prost(bool, tag = "8")]
    freshness_strict: bool,
    #[prost(message, optional, tag = "9")]
    session: Option<SessionMessage>,
    #[prost(bool, tag = "10")]
    describes: bool,
}

#[cfg(test)]
mod tests {
    use rq_security::Credentials;
    use rq_sql::Value;

    use super::*;
    use crate::{
        Level,
        replication::rpc::message::{
            BootstrapProposal, Envelope, Newcomer, Repair, RpcRequest, SetVote, StepDown,
        },
    };

    fn limits(statements: usize, parameters: usize) -> RequestLimits {
        RequestLimits { statements, parameters }
    }

    fn statements() -> Vec<Statement> {
        vec![
            Statement::with("SELECT ?, ?", [Value::Null, Value::Integer(7)]),
            Statement::new(""),
            Statement::with("SELECT ?", [Value::text("x")]),
        ]
    }

    #[test]
    fn requests_survive_encoding_and_decoding() {
        let timeout = Some(Duration::from_secs(3));
        let read = Request {
            transaction: true,
            timeout,
            min_index: Some(9),
            ..Request::query(statements(), Level::Strong, Rights::Unrestricted)
        };
        let requests = [
            Request {
                transaction: true,
                timeout,
                ..Request::execute(statements(), Rights::Unrestricted)
            },
            Request { kind: RequestKind::Unified, ..read.clone() },
            read,
        ];
        let runs = requests.map(|request| {
            assert_eq!(
                EncodedRequest::new(&request)
                    .decode(limits(3, 3), Rights::Unrestricted, false)
                    .as_ref(),
                Ok(&request)
            );
            RpcRequest::from(EncodedRequest::new(&request))
        });
        let found = RpcRequest::Bootstrap(BootstrapProposal {
            founder: Newcomer::default(),
            cluster: "x".to_owned(),
            name: "b".to_owned(),
            raft_id: 2,
        });
        for operation in runs.into_iter().chain([
            RpcRequest::Metadata(()),
            RpcRequest::ReadIndex(()),
            RpcRequest::Remove("n".to_owned()),
            RpcRequest::StepDown(StepDown { target: None }),
            RpcRequest::Archived(7),
            RpcRequest::Repair(Repair { raft_id: 8, index: 9 }),
            RpcRequest::StepDown(StepDown { target: Some("n".to_owned()) }),
            RpcRequest::SetVote(SetVote { name: "n".to_owned(), votes: true }),
            found,
        ]) {
            let envelope = Envelope {
                is_admitted: false,
                origin: None,
                cluster: Some("c".to_owned()),
                credentials: Credentials::new("u".to_owned(), "p".to_owned()),
                time_left: Some(Duration::from_millis(1500)),
                operation,
            };
            // Skip the protocol byte.
            assert_eq!(Envelope::decode(envelope.clone().encode().slice(1..)), Ok(envelope));
        }
    }

    #[test]
    fn too_many_statements_or_parameters_are_rejected_before_decoding() {
        let decode = |limits| {
            EncodedRequest::new(&Request::execute(statements(), Rights::Unrestricted)).decode(
                limits,
                Rights::Unrestricted,
                false,
            )
        };
        assert!(decode(limits(3, 3)).is_ok());
        assert_eq!(decode(limits(2, 3)), Err("more than 2 statements in one request".to_owned()));
        assert_eq!(decode(limits(3, 2)), Err("more than 2 parameters in one request".to_owned()));
        // The malformed bytes after the limit are never read.
        let bytes = Bytes::from_static(b"\x2a\x06\x0a\x00\x0a\x00\xff\xff");
        let Ok(Envelope { operation: RpcRequest::Execute(statements), .. }) =
            Envelope::decode(bytes.clone())
        else {
            panic!("the envelope makes sense")
        };
        let refused = EncodedRequest { kind: RequestKind::Execute, bytes: statements }.decode(
            limits(1, 0),
            Rights::Unrestricted,
            false,
        );
        assert_eq!(refused, Err("more than 1 statements in one request".to_owned()));
        assert!(Envelope::decode(bytes.slice(..7)).is_err());
    }
}
