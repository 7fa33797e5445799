//! Batons: what a client sends to continue its stream.
//!
//! A baton holds everything that is needed to continue the stream without its node: settings, counters, and whether a
//! transaction is lost. That part needs no signature, because a client that forges it gets only what it could get by
//! sending SQL. An open transaction and stored SQL stay on one node, the [`Owner`], which hands them out for a secret.
//!
//! Clients keep batons across upgrades, so keys never change their meaning.

use std::{collections::BTreeMap, ops::Not};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use rq_node::{Counters, Node, Session, SessionState, StoredOutcome, TransactionOutcome};
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::value::RawValue;

use crate::{Rejection, proof::InTransaction, request::Work, streams::HranaStream};

/// The maximum length of a baton. Real ones have about 100 bytes.
const BATON_BYTES_MAX: usize = 16 << 10;

/// A decoded baton.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Baton {
    /// The number of the stream on its owner. Without an owner, it only makes batons differ.
    #[serde(rename = "n")]
    pub(crate) number: u64,
    #[serde(rename = "f")]
    foreign_keys: bool,
    #[serde(rename = "d", default, skip_serializing_if = "Not::not")]
    drops_ignore_foreign_keys: bool,
    #[serde(rename = "q", default, skip_serializing_if = "Not::not")]
    rejects_quoted_strings: bool,
    #[serde(rename = "r")]
    last_insert_rowid: i64,
    #[serde(rename = "c")]
    changes: i64,
    #[serde(rename = "t", skip_serializing_if = "Option::is_none")]
    total_changes: Option<i64>,
    #[serde(rename = "s", default, skip_serializing_if = "BTreeMap::is_empty")]
    settings: BTreeMap<String, String>,
    /// How the stream's transaction has ended, until the client ends it too.
    #[serde(flatten)]
    outcome: StoredOutcome,
    /// See [`Session::has_failed_commit`].
    #[serde(rename = "e", default, skip_serializing_if = "Not::not")]
    has_failed_commit: bool,
    /// Whether one of the stream's stored SQL texts may commit a transaction.
    #[serde(rename = "x", default, skip_serializing_if = "Not::not")]
    pub(crate) stores_commit: bool,
    #[serde(rename = "o", skip_serializing_if = "Option::is_none")]
    pub(crate) owner: Option<Owner>,
}

/// The node that keeps a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    /// The owner's node ID.
    #[serde(rename = "i")]
    pub(crate) node: String,
    /// A random number that changes when the owner restarts.
    #[serde(rename = "p")]
    pub(crate) process: u64,
    /// A random number that is valid for one request.
    #[serde(rename = "k", deserialize_with = "read_secret")]
    pub(crate) secret: u128,
    /// When the baton was issued, in milliseconds since the process began to keep streams.
    #[serde(rename = "m")]
    pub(crate) issued_ms: u64,
    /// Whether a transaction may be open, so that losing the stream must abort it.
    #[serde(rename = "t")]
    pub(crate) may_be_in_transaction: bool,
    /// Present if the stream is certainly in a transaction. A cursor's baton is issued before that is known.
    #[serde(rename = "c", skip_serializing_if = "Option::is_none")]
    pub(crate) in_transaction: Option<InTransaction>,
}

impl Baton {
    /// The baton of a stream, without an owner.
    pub(crate) fn of(stream: &HranaStream, number: u64) -> Self {
        let session = &stream.session;
        Self {
            number,
            settings: session.settings().clone(),
            outcome: StoredOutcome::of(session.outcome()),
            has_failed_commit: session.has_failed_commit(),
            stores_commit: stream.stores_commit,
            ..Self::initial(session.state())
        }
    }

    /// The baton of a new stream.
    pub(crate) fn initial(state: SessionState) -> Self {
        Self {
            foreign_keys: state.foreign_keys,
            drops_ignore_foreign_keys: state.drops_ignore_foreign_keys,
            rejects_quoted_strings: state.rejects_quoted_strings,
            last_insert_rowid: state.counters.last_insert_rowid,
            changes: state.counters.changes.try_into().unwrap_or(i64::MAX),
            total_changes: Some(state.counters.total_changes),
            ..Self::default()
        }
    }

    /// Whether the owner may have a transaction open.
    fn may_be_in_transaction(&self) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.may_be_in_transaction)
    }

    /// Whether `work` may have committed something if it was sent with this baton before, and would now be ignored.
    pub(crate) fn may_have_committed(&self, work: &Work) -> bool {
        match &self.owner {
            _ if work.begins_with_rollback() => false,
            Some(Owner { in_transaction: None, .. }) => work.may_commit(false),
            _ => self.expects_commit() && work.may_commit_open_transaction(self.stores_commit),
        }
    }

    /// Whether the client has yet to end a transaction, which may be open or over.
    pub(crate) fn expects_commit(&self) -> bool {
        self.may_be_in_transaction() || self.outcome.is_some()
    }

    /// Removes the owner from the baton. The outcome of the stream's transaction is unknown, because this baton may
    /// have carried a COMMIT.
    pub(crate) fn orphan(&mut self, reason: &str) {
        if self.may_be_in_transaction() {
            self.lose_transaction(reason);
        }
        self.owner = None;
    }

    /// Records that the stream's transaction is over, with an unknown outcome.
    pub(crate) fn lose_transaction(&mut self, reason: &str) {
        self.outcome = StoredOutcome::of(Some(&TransactionOutcome::Unknown(reason.to_owned())));
    }

    /// Rebuilds the session.
    pub(crate) fn into_session(self, node: &Node) -> Result<Session, Rejection> {
        let changes = self.changes.try_into().unwrap_or_default();
        let counters = Counters {
            last_insert_rowid: self.last_insert_rowid,
            changes,
            total_changes: self.total_changes.unwrap_or_default(),
        };
        let state = SessionState {
            foreign_keys: self.foreign_keys,
            drops_ignore_foreign_keys: self.drops_ignore_foreign_keys,
            rejects_quoted_strings: self.rejects_quoted_strings,
            counters,
        };
        let mut session = Session::new(node.clone(), state);
        session.set_failed_commit(self.has_failed_commit);
        if let Some(outcome) = self.outcome.restore() {
            session.set_outcome(outcome);
        }
        if self.settings.iter().all(|(name, value)| session.restore_setting(name, value)) {
            return Ok(session);
        }
        Err(Rejection::invalid_baton("it has an unknown setting"))
    }

    /// Encodes the baton as JSON followed by a checksum, in base64.
    pub(crate) fn encode(&self) -> String {
        let mut bytes = serde_json::to_vec(self).unwrap_or_default();
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    pub(crate) fn decode(text: &str) -> Result<Self, Rejection> {
        let damaged = || Rejection::invalid_baton("it is damaged, or is from another server");
        if text.len() > BATON_BYTES_MAX {
            return Err(damaged());
        }

        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).map_err(|_| damaged())?;
        let (json, checksum) = bytes.split_last_chunk().ok_or_else(damaged)?;
        if crc32c::crc32c(json).to_le_bytes() != *checksum {
            return Err(damaged());
        }

        // Given bytes instead of a string, the parser would check the encoding of each key again.
        let json = str::from_utf8(json).map_err(|_| damaged())?;
        serde_json::from_str(json).map_err(|_| damaged())
    }
}

/// Parses the digits of a secret in place. `serde_json` would first copy them, one at a time.
fn read_secret<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u128, D::Error> {
    <&RawValue>::deserialize(deserializer)?.get().parse().map_err(de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owned() -> Baton {
        let (node, secret) = ("n1".to_owned(), u128::MAX);
        let owner = Owner {
            node,
            process: 7,
            secret,
            issued_ms: 9,
            may_be_in_transaction: true,
            in_transaction: None,
        };
        Baton { last_insert_rowid: -5, owner: Some(owner), foreign_keys: true, ..Baton::default() }
    }

    #[test]
    fn a_baton_with_any_character_changed_is_rejected() {
        let text = owned().encode();
        assert_eq!(Baton::decode(&text), Ok(owned()));
        for index in 0..text.len() {
            let mut changed = text.clone();
            changed
                .replace_range(index..=index, if &text[index..=index] == "A" { "B" } else { "A" });
            assert!(Baton::decode(&changed).is_err(), "{index}");
            assert!(Baton::decode(&text[..index]).is_err(), "{index}");
        }
    }

    #[test]
    fn the_keys_of_a_baton_never_change() {
        let mut baton = owned();
        baton.settings.insert("query_only".to_owned(), "1".to_owned());
        baton.lose_transaction("why");
        assert_eq!(
            serde_json::to_string(&baton).unwrap(),
            r#"{"n":0,"f":true,"r":-5,"c":0,"s":{"query_only":"1"},"a":"why","o":{"i":"n1","p":7,"k":340282366920938463463374607431768211455,"m":9,"t":true}}"#
        );
    }
}
