//! `/db/load` and `/boot`: replace the database with a SQLite file, or run a SQL script.

mod early;
mod progress;
mod stage;
mod text;

use std::fs;

use http::{HeaderValue, StatusCode, header::CONTENT_TYPE};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use rq_api::{error::Code, headers::WARNING, statement::decode_text};
use rq_node::{
    AdoptError, ExtensionFunctions, LoadProgress, Node, Replacement, ReplacementError, Request,
    RequestKind, Route, ScriptError, TimedOutcome,
};
use rq_sql::{
    Outcome, Rights,
    classify::{Kind as Statement, kind},
};

pub(crate) use self::stage::stage;
use crate::{
    handlers::{
        hold,
        results::{self, ExecutionSummary, Unit},
        spool::{SpooledBody, UploadProgress, spool},
    },
    server::{error, respond::Reply, service::HttpCall},
};

/// The first bytes of every SQLite file.
const SQLITE_MAGIC: &[u8] = b"SQLite format";

/// The content type that curl sends by default.
const FORM: &str = "application/x-www-form-urlencoded";

/// The minimum size of a SQLite file, in bytes.
const SQLITE_FILE_BYTES_MIN: usize = 32;

/// The size of the largest script that is loaded into an empty database as one write.
const FIRST_SCRIPT_BYTES: u64 = 16 << 20;

/// A warning is cut at this many characters, so that proxies accept its header.
const WARNING_CHARACTERS_MAX: usize = 400;

/// The ASCII characters that are encoded in a warning.
const ENCODED: &AsciiSet = &CONTROLS.add(b'%');

/// A successful replacement of the database, and the warnings of its integrity check.
type Replaced = (ExecutionSummary, Vec<String>);

/// Runs a SQL script, or replaces the database with a SQLite file.
pub(crate) async fn load(call: &mut HttpCall<'_>) -> Reply {
    call.service.metrics.loads.increment();
    let mark = match hold::mark(call) {
        Ok(mark) => mark,
        Err(problem) => return error::bad_request(problem),
    };
    let node = match call.service.node() {
        Ok(node) => node.clone(),
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let (body, early) = match early::receive(call, &node).await {
        Ok(received) => received,
        Err(refusal) => return refusal,
    };
    let limit = call.service.limits().text_bytes_max();
    if early.is_none() && !is_sqlite(&body.beginning) && is_one_write(&node, body.bytes, limit) {
        if let Err(refusal) = call.reserve(body.bytes) {
            return *refusal;
        }
        match one_transaction(call, &body) {
            // Only a restore has a mark. Its dump runs on a copy, with the code that has run it in a drill.
            Ok(Some(script)) if mark.is_none() || !node.is_empty() => {
                return run(call, body, script, mark).await;
            }
            Ok(_) => {}
            Err(refusal) => return *refusal,
        }
    }
    let replacement = if is_sqlite(&body.beginning) {
        Replacement::Database(body.file)
    } else {
        Replacement::Script(body.file, call.params.db_timeout.positive(), early)
    };
    if progress::is_wanted(call) {
        return progress::replace(call, &node, replacement, mark);
    }
    load_reply(call, replace(call, replacement, mark).await)
}

fn load_reply(call: &HttpCall<'_>, replaced: Result<Replaced, ReplacementError>) -> Reply {
    match replaced {
        Ok((done, warnings)) => {
            let reply = results::reply(call, results::encoder(call, RequestKind::Execute), done);
            with_warnings(reply, &warnings)
        }
        Err(ReplacementError::Node(error)) => error::text_reply(call, &error, ""),
        Err(error) => failure_reply(call, &error, StatusCode::INTERNAL_SERVER_ERROR),
    }
}

fn with_warnings(mut reply: Reply, warnings: &[String]) -> Reply {
    for warning in warnings {
        let mut text: String = warning.chars().take(WARNING_CHARACTERS_MAX).collect();
        if text.len() < warning.len() {
            text.push_str("... (the node's log has the rest)");
        }
        let value = HeaderValue::try_from(utf8_percent_encode(&text, ENCODED).to_string());
        reply.overrides.get_or_insert_default().append(WARNING, value.expect("it is printable"));
    }
    reply
}

/// Whether a script runs as one write, which needs several times its size in memory, rather than on a copy of the
/// database. Copying an empty database costs nothing.
fn is_one_write(node: &Node, bytes: u64, bytes_max: u64) -> bool {
    // The margin is for the framing of the request.
    let reaches_leader = node.is_leader() || bytes + 1024 <= node.forwarded_bytes_max() as u64;
    reaches_leader
        && bytes <= bytes_max
        && bytes + 1024 <= node.write_bytes_max() as u64
        && (bytes <= FIRST_SCRIPT_BYTES || !node.is_untouched().unwrap_or(false))
}

/// Rejects a file whose first bytes show that it cannot be loaded.
fn validate(beginning: &[u8]) -> Result<(), String> {
    if is_sqlite(beginning) {
        return Ok(());
    }
    if let Some(archive) = archive_format(beginning) {
        return Err(format!(
            "the file is compressed with {archive}: decompress it first, or use gzip or zstd"
        ));
    }
    if is_binary(beginning) {
        return Err(
            "this is neither a SQLite file nor text: if it is an encrypted database, decrypt it first".to_owned(),
        );
    }
    match text::dialect(beginning) {
        None => Ok(()),
        Some((database, line)) => Err(format!(
            "this is a dump of {database}, according to line {line}: convert it to SQLite's SQL dialect first, \
             or export the tables as CSV and load those with rqctl load --table. If it is already converted, \
             remove the comments at its start"
        )),
    }
}

/// A script that is run as one write.
struct Script {
    /// The script as one statement string; empty if the script is empty.
    statements: Vec<rq_sql::Statement>,
    /// Whether the database is vacuumed afterwards.
    vacuums: bool,
}

/// Reads a script and turns it into one transaction. Returns `None` if that is impossible: it must then run on a copy,
/// or an error would leave it half applied.
fn one_transaction(call: &HttpCall<'_>, body: &SpooledBody) -> Result<Option<Script>, Box<Reply>> {
    let text = fs::read(body.file.path())
        .map_err(|error| error::failed(Code::Internal, &error.to_string()))?;
    let mut statements = decode_text(&text).map_err(|problem| error::bad_body(&problem))?;
    drop(text);
    let Some(only) = statements.last_mut() else {
        return Ok(Some(Script { statements, vacuums: false }));
    };
    if is_form(call) && kind(&only.sql) == Statement::Empty {
        return Err(Box::new(error::bad_request(
            "the script has no statements: `curl -d` removes line breaks, so a comment never ends; use --data-binary",
        )));
    }
    // A write may not call such a function. The run on a copy accepts a dump, and refuses any other script.
    if !ExtensionFunctions::get().unlisted_in(&only.sql).is_empty() {
        return Ok(None);
    }
    let vacuums = text::take_vacuum(&mut only.sql);
    let Some(whole) = text::as_one_transaction(&only.sql).map_err(error::bad_request)? else {
        return Ok(None);
    };
    only.sql = whole;
    Ok(Some(Script { statements, vacuums }))
}

/// Runs a script as one write.
async fn run(
    call: &mut HttpCall<'_>,
    body: SpooledBody,
    script: Script,
    mark: Option<u64>,
) -> Reply {
    let Script { statements, vacuums } = script;
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let mut results = results::encoder(call, RequestKind::Execute);
    if statements.is_empty() {
        return results::reply(call, results, ExecutionSummary::nothing());
    }
    call.statements = 1;
    let unit = Unit::of(true, &statements);
    let route = call.route();
    let execute = async |write| node.run(write, &route).await?.collect().await;
    let transaction = |statements| Request {
        transaction: true,
        unless_changed: mark,
        ..Request::execute(statements, Rights::Unrestricted)
    };
    let mut executed = execute(transaction(statements)).await;

    // A tool's script may supply a parent after its child, so only its end shows whether it leaves an orphan.
    if let Ok((written, _)) = &executed
        && let Some(failed_at) = written.last().and_then(text::offset_of_missing_parent)
        && let Ok(Some(sent)) = one_transaction(call, &body)
        && let Some(statements) =
            sent.statements.first().and_then(|it| text::with_deferred_check(&it.sql))
    {
        executed = execute(transaction(statements)).await;
        if let Ok((written, _)) = &mut executed {
            text::keep_result_of_script(written, failed_at);
        }
    }

    match executed {
        Ok((mut written, served)) => {
            let signature = rq_node::ClientScope::current().signature();
            tracing::info!(component = "http", "a load has run its script{signature}");

            if let Some(result) = written.last_mut()
                && matches!(result.outcome, Outcome::Error(_))
                && let Ok(Some(sent)) = one_transaction(call, &body)
                && let Some(sent) = sent.statements.first()
            {
                let may_be_unordered = text::may_be_unordered(result, &sent.sql);
                text::add_error_position(result, &sent.sql);
                if may_be_unordered
                    && let Some(reply) = repeat_on_copy(call, body, mark, &mut result.outcome).await
                {
                    return reply;
                }
            }
            if vacuums && !written.iter().any(|result| matches!(result.outcome, Outcome::Error(_)))
            {
                written.extend(vacuum_after_script(node, &route).await);
            }
            for result in &written {
                result.outcome.replay(result.elapsed, &mut results);
            }
            results::reply(
                call,
                results,
                ExecutionSummary::served(served, RequestKind::Execute, unit),
            )
        }
        Err(error) => error::text_reply(call, &error, ""),
    }
}

/// Runs the final `VACUUM` of a script, and returns its error. The script has committed, so the response must not report
/// that nothing was done.
async fn vacuum_after_script(node: &Node, route: &Route) -> Option<TimedOutcome> {
    let request = Request::execute(vec![rq_sql::Statement::new("VACUUM")], Rights::Unrestricted);
    match async { node.run(request, route).await?.collect().await }.await {
        Ok((mut results, _)) => {
            results.pop_if(|result| matches!(result.outcome, Outcome::Error(_)))
        }
        Err(error) => {
            tracing::warn!(
                component = "http",
                "the script was loaded, but its final VACUUM failed: {error}"
            );
            None
        }
    }
}

/// Repeats a failed script on a copy of the database, where children may precede their parents. If a statement fails there
/// too, its error replaces the one in `outcome`, and no reply is returned.
async fn repeat_on_copy(
    call: &HttpCall<'_>,
    body: SpooledBody,
    mark: Option<u64>,
    outcome: &mut Outcome,
) -> Option<Reply> {
    let replacement = Replacement::Script(body.file, call.params.db_timeout.positive(), None);
    match (replace(call, replacement, mark).await, outcome) {
        (
            Err(ReplacementError::Script(cause @ ScriptError::Statement { .. })),
            Outcome::Error(error),
        ) => {
            error.message = cause.to_string();
            None
        }
        (replaced, _) => Some(load_reply(call, replaced)),
    }
}

/// Replaces the database with a SQLite file. Only the leader accepts this, to avoid booting the wrong cluster.
pub(crate) async fn boot(call: &mut HttpCall<'_>) -> Reply {
    call.service.metrics.boots.increment();
    let mark = match hold::mark(call) {
        Ok(mark) => mark,
        Err(problem) => return error::bad_request(problem),
    };
    let unavailable = |code, message: &str| {
        error::with_code(code, Reply::text_error(StatusCode::SERVICE_UNAVAILABLE, message))
    };
    let node = match call.service.node() {
        Ok(node) if node.is_leader() => node.clone(),
        Ok(_) => return unavailable(Code::NotLeader, "not leader"),
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let validate = |beginning: &[u8]| {
        let may_be_one = beginning.len() < SQLITE_FILE_BYTES_MIN || is_sqlite(beginning);
        if may_be_one { Ok(()) } else { Err("invalid SQLite data".to_owned()) }
    };
    let body = match spool(
        call,
        (node.clone(), node.scratch_file()),
        validate,
        &UploadProgress::default(),
    )
    .await
    {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    if body.beginning.len() < SQLITE_FILE_BYTES_MIN {
        return unavailable(Code::InvalidRequest, "EOF");
    }
    let replacement = Replacement::Database(body.file);
    if progress::is_wanted(call) {
        return progress::replace(call, &node, replacement, mark);
    }
    match replace(call, replacement, mark).await {
        Ok((_, warnings)) => {
            call.service.metrics.boots_done.increment();
            with_warnings(Reply::empty(StatusCode::OK), &warnings)
        }
        Err(ReplacementError::Node(error)) => error::text_reply(call, &error, ""),
        Err(error) => failure_reply(call, &error, StatusCode::SERVICE_UNAVAILABLE),
    }
}

/// The response if the database was not replaced. Where no other status fits, it is the `usual` one of the endpoint.
fn failure_reply(call: &HttpCall<'_>, error: &ReplacementError, usual: StatusCode) -> Reply {
    let code = code_of(error);
    let status = match code {
        Code::DiskFull => StatusCode::INSUFFICIENT_STORAGE,
        Code::StoreNotReady => StatusCode::SERVICE_UNAVAILABLE,
        Code::InvalidRequest if matches!(error, ReplacementError::Script(_)) => {
            StatusCode::BAD_REQUEST
        }
        _ => usual,
    };
    error::not_done(status, code, &failure_message(call, error))
}

fn is_form(call: &HttpCall<'_>) -> bool {
    call.head.headers.get(CONTENT_TYPE).is_some_and(|kind| kind == FORM)
}

/// Distinguishes an invalid file from a full disk and from an internal failure.
fn code_of(error: &ReplacementError) -> Code {
    match error {
        _ if error.is_disk_full() => Code::DiskFull,
        ReplacementError::InUse { .. } => Code::StoreNotReady,
        ReplacementError::Copy(_)
        | ReplacementError::Script(ScriptError::Open(_))
        | ReplacementError::Read(_)
        | ReplacementError::Adopt(AdoptError::Io(_)) => Code::Internal,
        _ => Code::InvalidRequest,
    }
}

fn failure_message(call: &HttpCall<'_>, error: &ReplacementError) -> String {
    let hint = match error {
        ReplacementError::Adopt(AdoptError::Damaged(_)) if is_form(call) => {
            " (`curl -d` corrupts binary files: use --data-binary)"
        }
        _ => "",
    };
    format!("the database was not replaced: {error}{hint}")
}

/// The name of a compression or archive format that is not supported here, if the file has one.
fn archive_format(beginning: &[u8]) -> Option<&'static str> {
    let kinds: [(&[u8], _); 4] =
        [(b"PK\x03\x04", "zip"), (b"\xfd7zXZ\0", "xz"), (b"BZh", "bzip2"), (b"7z\xbc\xaf", "7z")];
    kinds.iter().find(|(magic, _)| beginning.starts_with(magic)).map(|(_, name)| *name)
}

/// Whether a file begins with bytes that no text has in any single-byte encoding.
fn is_binary(beginning: &[u8]) -> bool {
    std::str::from_utf8(beginning).is_err_and(|error| error.error_len().is_some())
        && beginning.iter().any(|byte| matches!(byte, 1..=8 | 14..=31))
}

fn is_sqlite(beginning: &[u8]) -> bool {
    beginning.starts_with(SQLITE_MAGIC)
}

async fn replace(
    call: &HttpCall<'_>,
    replacement: Replacement,
    mark: Option<u64>,
) -> Result<Replaced, ReplacementError> {
    let node = call.service.node()?;
    let metrics = &call.service.metrics;
    if !node.is_leader() {
        metrics.remote_loads.increment();
    }
    let (route, progress) = (call.route(), LoadProgress::default());
    let index = node.replace_database_unless_changed(replacement, mark, &route, &progress).await?;
    metrics.loads_done.increment();
    Ok((ExecutionSummary::replaced(index), progress.warnings()))
}

#[cfg(test)]
mod tests {
    use std::io;

    use rq_node::CopyError;

    use super::*;

    #[test]
    fn a_full_disk_is_not_the_fault_of_the_file() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        let disk_full = CopyError::NoRoom { needed: 2, free: 1 };
        for (error, expected) in [
            (ReplacementError::Copy(disk_full), Code::DiskFull),
            (ReplacementError::Read(full()), Code::DiskFull),
            (ReplacementError::Copy(CopyError::Export(full().into())), Code::DiskFull),
            (ReplacementError::Script(ScriptError::DiskFull(1)), Code::DiskFull),
            (ReplacementError::Adopt(ScriptError::DiskFull(1).into()), Code::DiskFull),
            (ReplacementError::Script(ScriptError::Unfinished), Code::InvalidRequest),
            (ReplacementError::Adopt(AdoptError::Io(full())), Code::DiskFull),
            (ReplacementError::Read(io::ErrorKind::NotFound.into()), Code::Internal),
            (ReplacementError::Adopt(AdoptError::Damaged(String::new())), Code::InvalidRequest),
        ] {
            assert_eq!(code_of(&error), expected, "{error}");
        }
    }
}
