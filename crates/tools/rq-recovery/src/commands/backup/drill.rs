//! `backup drill`: restores a backup into a temporary node, and checks its contents.

use std::{fs::File, io::Read as _, path::Path};

use rq_api::{
    error::Code,
    params::Params,
    results::{Cell, StatementResult},
};
use rq_blob::encryption::Identities;
use rq_client::{Client, Statement, Upload};
use rq_command::Context;
use rq_rows::script::Script;
use rq_sql::split::{HiddenLineDetector, statements};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    progress::{Progress, WithProgress},
    report::{Report, table},
};
use rq_text::counted;
use serde_json::json;

use super::{
    age::BackupAge,
    verify::{examine_for_damage, record},
};
use crate::{
    backup::{
        catalog::{self, TestResult},
        input::BackupInput,
        inspector::Kind,
        integrity::{VerifiedBackup, check_integrity, lack_of_resources},
        schema_check::warn_about_schema,
        temporary_node::{TemporaryNode, find_rqd},
    },
    cli::BackupDrill,
    commands::restore::source::{FetchedDatabase, RestoreSource},
};

/// How much of a statement a report shows, in characters.
const EXCERPT_CHARACTERS: usize = 80;

/// A query that must return a true value.
struct Check {
    /// The line where it starts, counted from 1.
    line: usize,
    sql: String,
}

/// A backup or a restore point that is ready to be loaded.
struct OpenedSource {
    /// The name of the source in messages.
    name: String,
    input: BackupInput,
    /// The temporary files that `input` may read. They are removed on drop.
    files: TemporaryFiles,
}

/// Owns the local copy of a source, if one was made.
#[derive(Default)]
struct TemporaryFiles {
    _point: Option<FetchedDatabase>,
    _backup: Option<VerifiedBackup>,
}

/// `backup drill`.
pub(super) async fn drill(context: &Context, args: &BackupDrill) -> Result<(), Failure> {
    // Reject wrong arguments before anything is downloaded.
    let checks = match &args.check {
        Some(path) => read_checks(path)?,
        None => Vec::new(),
    };
    let rqd = find_rqd(args.rqd.as_deref())?;
    let identities = context.identities()?;

    let chosen = RestoreSource::choose(context, &args.source, args.at.as_ref(), false).await?;
    let (file, age) = match &chosen {
        RestoreSource::Point(point) => (None, BackupAge::since(point.time())),
        RestoreSource::Backup(backup) => {
            // A pipe has no metadata. A missing file is reported below.
            let file = backup.file().await.ok();
            let age = file.as_ref().map_or_else(|| BackupAge::since(catalog::now()), BackupAge::of);
            (file, age)
        }
    };
    let OpenedSource { name, input, files: _files } =
        open_source(context, args, chosen, &identities).await?;

    interruption::set_remainder("the temporary node was removed; the backup was not checked");
    let responses = restore_and_check(context, args, &rqd, input, &checks).await;

    // Record the verdict beside the backup, also if the drill has failed.
    let result = match &responses {
        Ok(reasons) if reasons.iter().all(Option::is_none) => Some(TestResult::Passed),
        Ok(_) | Err(Failure { exit: Exit::Invalid, .. }) => Some(TestResult::DrillFailed),
        // Any other failure says nothing about the backup.
        Err(_) => None,
    };
    if let Some((file, result)) = file.zip(result) {
        record(context, &file, result).await;
    }

    report(context, &name, age, &checks, &responses?)?;
    age.check(&name, args.fail_older_than)
}

/// Opens the source, after checking its integrity where this process can do that.
async fn open_source(
    context: &Context,
    args: &BackupDrill,
    chosen: RestoreSource,
    identities: &Identities,
) -> Result<OpenedSource, Failure> {
    let open =
        |database: &Path| BackupInput::examine(&database.into(), None, || Ok(identities.clone()));
    match chosen {
        RestoreSource::Point(_) => {
            let fetched = chosen.fetch(context).await?;
            check_integrity(&fetched.path, context.progress()).await?;
            let input = open(&fetched.path)?;
            warn_if_empty(&fetched.name, &input);

            let name = fetched.name.clone();
            let files = TemporaryFiles { _point: Some(fetched), _backup: None };
            Ok(OpenedSource { name, input, files })
        }
        // Only the node has the extensions that a complete check, or running a SQL dump, may need.
        RestoreSource::Backup(backup) if args.extensions_path.is_some() => {
            let input = backup.open(context).await?;
            warn_if_empty(&input.name, &input);
            Ok(OpenedSource { name: input.name.clone(), input, files: TemporaryFiles::default() })
        }
        RestoreSource::Backup(backup) => {
            let file = backup.file().await?;
            let examined = examine_for_damage(context, &file).await?;
            let input = open(&examined.database)?;

            let files = TemporaryFiles { _point: None, _backup: Some(examined) };
            Ok(OpenedSource { name: file.path.to_string(), input, files })
        }
    }
}

/// Loads `input` into a temporary node and runs the checks there. Returns, for each check, the
/// reason why it has failed, if it has.
async fn restore_and_check(
    context: &Context,
    args: &BackupDrill,
    rqd: &Path,
    input: BackupInput,
    checks: &[Check],
) -> Result<Vec<Option<String>>, Failure> {
    let flags: Vec<_> =
        args.extensions_path.iter().flat_map(|paths| ["-extensions-path", paths]).collect();
    let node = TemporaryNode::start(rqd, &flags).await?;
    load_into(context, &node.client, input).await?;

    let mut responses = Vec::new();
    for check in checks {
        responses.push(run_check(&node.client, check).await?);
    }
    Ok(responses)
}

fn warn_if_empty(name: &str, source: &BackupInput) {
    if source.is_empty {
        rq_terminal::terminal::warn(&format!("{name} is an empty database: it has no tables"));
    }
}

/// Reads the statements of a file.
fn read_checks(path: &Path) -> Result<Vec<Check>, Failure> {
    let refused = |exit, reason: &str| Failure::new(exit, format!("{}: {reason}", path.display()));

    let script = File::open(path).and_then(Script::open);
    let mut script = script.map_err(|error| refused(Exit::NotFound, &error.to_string()))?;
    let mut bytes = Vec::new();
    script.read_to_end(&mut bytes).map_err(|error| refused(Exit::Usage, &error.to_string()))?;
    let text = rq_text::decode(&bytes).map_err(|error| refused(Exit::Usage, &error.to_string()))?;
    if HiddenLineDetector::default().finds_in(text.as_bytes()) {
        return Err(refused(Exit::Usage, HiddenLineDetector::REFUSAL));
    }

    // A statement's line is that of its first character other than white space.
    let checks: Vec<_> = statements(text)
        .filter(|span| !span.is_empty)
        .map(|span| {
            let sql = span.text.trim();
            let begins = span.start + span.text.len() - span.text.trim_start().len();
            let line = text[..begins].bytes().filter(|byte| *byte == b'\n').count() + 1;
            Check { line, sql: sql.to_owned() }
        })
        .collect();
    if checks.is_empty() {
        return Err(refused(Exit::Usage, "the file contains no statements"));
    }
    Ok(checks)
}

/// Loads a backup into a temporary node.
#[crate::boxed(?Send)]
pub async fn load_into(
    context: &Context,
    client: &Client,
    mut source: BackupInput,
) -> Result<(), Failure> {
    if source.kind == Kind::Sqlite {
        source = warn_about_schema(client, source).await?;
    }

    let progress = Progress::begin("loading", source.length, context.progress());
    let upload = Upload::stream(WithProgress { inner: source.reader, progress }, source.length);

    // A rejected upload or a failed statement counts against the backup, unless this machine lacks
    // memory or disk space.
    let invalid = |reason: String| {
        lack_of_resources("the backup", &reason).unwrap_or_else(|| {
            Failure::new(Exit::Invalid, format!("the backup cannot be restored: {reason}"))
        })
    };
    match context.without_default_timeout(client).load(upload).await {
        Err(rq_client::Error::Refused { code: Some(Code::InvalidRequest), message, .. }) => {
            Err(invalid(message))
        }
        loaded => loaded?.results.into_iter().try_for_each(|result| match result {
            StatementResult::Error { message, .. } => Err(invalid(message)),
            _ => Ok(()),
        }),
    }
}

/// Runs a check, and returns the reason if it fails.
async fn run_check(client: &Client, check: &Check) -> Result<Option<String>, Failure> {
    let response = client.query(&[Statement::new(&check.sql)], &Params::default()).await;
    let result = match response {
        Ok(received) => received.results.into_iter().next(),
        // The node rejected the whole request.
        Err(error @ rq_client::Error::Refused { .. }) => return Ok(Some(error.to_string())),
        Err(error) => return Err(error.into()),
    };
    Ok(result.map_or_else(|| Some("no result".to_owned()), |result| failure_reason(&result)))
}

fn failure_reason(result: &StatementResult) -> Option<String> {
    let table = match result {
        StatementResult::Rows(table) => table,
        StatementResult::Done { .. } => return Some("returned no value".to_owned()),
        StatementResult::Error { message, .. } => return Some(message.clone()),
    };
    let [row] = &table.rows[..] else {
        return Some(format!("returned {} rows instead of one value", table.rows.len()));
    };
    let [cell] = &row[..] else {
        return Some(format!("returned {} values instead of one", row.len()));
    };

    match cell {
        Cell::Bool(true) => None,
        Cell::Integer(number) if *number != 0 => None,
        Cell::Real(number) if *number != 0.0 => None,
        Cell::Null => Some("returned NULL".to_owned()),
        Cell::Bool(false) => Some("returned 0".to_owned()),
        Cell::Integer(number) => Some(format!("returned {number}")),
        Cell::Real(number) => Some(format!("returned {number}")),
        Cell::Text(text) => {
            Some(format!("returned the text {:?} instead of a true value", excerpt(text)))
        }
        Cell::InvalidText(_) => Some("returned a text instead of a true value".to_owned()),
        Cell::Blob(bytes) => Some(format!("returned a BLOB of {}", counted(bytes.len(), "byte"))),
    }
}

/// Shortens text to one line for the report.
fn excerpt(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(EXCERPT_CHARACTERS) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

/// Prints the result of each check, and fails if any check has failed.
fn report(
    context: &Context,
    path: &str,
    age: BackupAge,
    checks: &[Check],
    responses: &[Option<String>],
) -> Result<(), Failure> {
    let mut rows = Vec::new();
    let mut data = Vec::new();
    let mut failures = Vec::new();
    for (check, reason) in checks.iter().zip(responses) {
        let mut state = "ok".to_owned();
        if let Some(reason) = reason {
            state = format!("failed: {reason}");
            failures.push(format!("line {}: {reason}", check.line));
        }
        rows.push(vec![format!("line {}", check.line), state, excerpt(&check.sql)]);
        data.push(json!({
            "line": check.line,
            "statement": check.sql,
            "ok": reason.is_none(),
            "reason": reason,
        }));
    }

    let mut text = format!("{path} is valid and was restored into a temporary node; it is {age}\n");
    if !checks.is_empty() {
        text.push_str(&table(&[], rows));
    }
    context.print_unless_quiet(&Report {
        data: json!({ "source": path, "loaded": true, "age_seconds": age.seconds(), "checks": data }),
        names: vec![path.to_owned()],
        text,
    })?;
    if failures.is_empty() {
        return Ok(());
    }

    let count = failures.len();
    let mut message = format!("{count} of {} failed on {path}", counted(checks.len(), "check"));
    if context.global.quiet {
        // The failures are not printed elsewhere in this case.
        message = format!("{message}: {}", failures.join("; "));
    }
    Err(Failure::new(Exit::Invalid, message))
}
