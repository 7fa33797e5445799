//! Checks the statements of a restricted transaction on the leader.
//!
//! The checks run while the caller has the writer, so no entry is applied meanwhile. Grants allow no
//! change of the schema, so the dry run has the last committed schema. A transcript is checked
//! again whenever it runs again.

use rq_sql::{
    Rights,
    access::{Access, access},
    classify::{Kind, kind},
};
use rq_sqlite::{CheckedText, QueryError, Readers, SessionState, Transcript};

use super::{
    error::{self, SessionError},
    protocol::Action,
};
use crate::serving::read::read_error;

/// Checks the statement of a call. After a refusal, the transaction continues.
pub(super) fn check_action(
    readers: &Readers,
    rights: &Rights,
    session: SessionState,
    action: &Action,
) -> Result<(), SessionError> {
    let Some(grants) = rights.grants() else { return Ok(()) };
    let text = match action {
        Action::Run(step) => CheckedText::from(&step.statement),
        Action::Describe(sql) => CheckedText::from(sql.as_str()),
        Action::Lock | Action::Commit => return Ok(()),
    };
    readers.check(grants, Some(session), [text]).map_err(|error| match error {
        QueryError::Refused(error) => SessionError::statement(error.kind, error.message),
        error => read_error(error).into(),
    })
}

/// Checks the statements that a transaction has run so far. A refusal is a conflict.
pub(super) fn check_transcript(
    readers: &Readers,
    rights: &Rights,
    transcript: &Transcript,
) -> Result<(), SessionError> {
    let Some(grants) = rights.grants() else { return Ok(()) };

    // The permission `query` allows any read. Revalidation fails if one of them writes.
    let texts = transcript.steps().iter().filter_map(|record| {
        let sql = record.step.statement.sql.as_str();
        let is_read = match access(sql) {
            Access::Query => !record.has_effect,
            Access::Other => matches!(kind(sql), Kind::Pragma { has_argument: false, .. }),
            Access::Write => false,
        };
        let is_covered = grants.has_query && is_read;
        (!is_covered).then_some(&record.step.statement)
    });
    readers.check(grants, Some(transcript.session), texts).map_err(|error| match error {
        QueryError::Refused(error) => error::no_longer_allowed(&error.message),
        error => read_error(error).into(),
    })
}
