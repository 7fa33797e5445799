//! Refuses requests that SQLite would run without an error, but not as their clients mean them.

use std::collections::BTreeMap;

use rq_api::error::Code;
use rq_node::{LonePragma, Node, RequestKind};
use rq_sql::{
    Statement,
    classify::{self, Kind, NO_SECURE_DELETE, begins_with, creates_temporary, pragma_assignment},
    foreign_keys::drop_exception_length,
    parameters::{ambiguous_name, without_value},
    split,
    token::{Token, TokenKind, tokens},
};

use crate::server::service::HttpCall;

const TEMPORARY_OBJECT: &str = "a temporary object lasts only for its request, and this request does not use it; \
    send it in one request with the statements that use it, or create a permanent one";

/// The code and the message with which a request is refused as a whole, if it is.
pub(crate) fn find(
    call: &HttpCall<'_>,
    node: &Node,
    kind: RequestKind,
    statements: &[Statement],
) -> Option<(Code, String)> {
    for statement in statements {
        if let Some(parameter) = without_value(statement) {
            let message = format!(
                "no value for parameter {parameter}, so nothing was run; names are case-sensitive, and NULL must be \
                 given as null"
            );
            return Some((Code::BadParameters, message));
        }
        if let Some(name) = ambiguous_name(statement) {
            let message = format!(
                "parameter {name} has different values in one string, so nothing was run; use different names, or send \
                 each statement as its own string"
            );
            return Some((Code::BadParameters, message));
        }
        // The node refuses this too, but as rqlite refuses a PRAGMA: in a place that client libraries ignore.
        if classify::refusal(&statement.sql) == Some(classify::Refusal::Pragma(NO_SECURE_DELETE)) {
            return Some((Code::DisallowedPragma, NO_SECURE_DELETE.to_owned()));
        }
    }

    let forgotten = ForgottenState::of(statements, node.enforces_foreign_keys())?;
    // A query has its own error for a temporary object.
    if forgotten.has_temporary_object {
        return (kind != RequestKind::Query)
            .then(|| (Code::InvalidRequest, TEMPORARY_OBJECT.to_owned()));
    }

    // rqsh tests a setting this way, and then repeats it in every request.
    let may_be_shell =
        call.params.exact && (kind != RequestKind::Unified || call.params.transaction);
    let (name, _) =
        forgotten.settings.into_iter().find(|(_, is_lost)| *is_lost && !may_be_shell)?;
    let flag =
        if name == "foreign_keys" { ", or set it for all requests with rqd -fk" } else { "" };
    let message = format!(
        "PRAGMA {name} lasts only for its request, and this request runs nothing else; send it in one request with \
         the statements that need it{flag}"
    );
    Some((Code::DisallowedPragma, message))
}

/// The state of the connection that a request sets up, and that ends with the request.
#[derive(Default)]
struct ForgottenState {
    /// Whether the last value of each PRAGMA differs from that of the next request, by lowercase name.
    settings: BTreeMap<String, bool>,
    has_temporary_object: bool,
}

impl ForgottenState {
    /// Returns `None` if a statement may use the state.
    fn of(statements: &[Statement], foreign_keys: bool) -> Option<Self> {
        let mut state = Self::default();
        let mut temporary_names = Vec::new();
        for statement in statements {
            // This spares splitting the text of an ordinary request.
            if begins_with(&statement.sql, &["select", "insert", "update", "delete", "with"]) {
                return None;
            }
            for span in split::statements(&statement.sql) {
                if let Some((name, value)) = pragma_assignment(span.text) {
                    let is_lost = match LonePragma::of(&name, &value, foreign_keys) {
                        LonePragma::Forgotten => true,
                        LonePragma::Harmless => false,
                        LonePragma::Runs => return None,
                    };
                    state.settings.insert(name.to_ascii_lowercase(), is_lost);
                } else if drop_exception_length(span.text).is_some() {
                    state.settings.insert("foreign_keys".to_owned(), !foreign_keys);
                } else if creates_temporary(span.text) {
                    state.has_temporary_object = true;
                    temporary_names.extend(name_before_parenthesis(span.text, "table"));
                } else if let Some(table) = name_before_parenthesis(span.text, "index") {
                    // An index is as temporary as its table.
                    if !temporary_names.contains(&table) {
                        return None;
                    }
                } else if !matches!(
                    classify::kind(span.text),
                    Kind::Empty
                        | Kind::Begin
                        | Kind::Commit
                        | Kind::Savepoint { .. }
                        | Kind::Release { .. }
                ) {
                    return None;
                }
            }
        }
        Some(state)
    }
}

/// For a statement that creates this `kind` of object, the lowercase name before its list of columns. That is the
/// table, also for an index.
fn name_before_parenthesis(sql: &str, kind: &str) -> Option<String> {
    let head: Vec<_> = tokens(sql)
        .filter(Token::is_significant)
        .take_while(|token| token.kind != TokenKind::OpenParenthesis && !token.is_word("as"))
        .collect();
    let is_of_kind =
        head.first()?.is_word("create") && head.iter().take(3).any(|token| token.is_word(kind));
    head.last().filter(|_| is_of_kind)?.name().map(|name| name.to_ascii_lowercase())
}
