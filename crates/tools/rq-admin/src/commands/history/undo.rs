//! `undo`: shows the plan, asks, and has the leader revert the writes.

use std::{
    collections::BTreeMap,
    env,
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use rq_api::{params::Params, paths};
use rq_client::{Client, Effect, Error, Request, Response};
use rq_command::{Context, survey::wait_for_long_write};
use rq_history::{
    WriteId,
    document::{UndoOutcome, UndoReport, UndoRequest},
};
use rq_recovery::commands::restore::objects::definitions_of_cluster;
use rq_sql::schema::VirtualTables;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report},
    status_line::Phase,
    terminal::{self, Danger},
};
use rq_undo::plan::advice::ways;
use serde_json::json;

use super::{advice::explain, text};
use crate::cli::Undo;

/// How long the leader may work on a request without sending anything.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// How long a node may take to say whether it is ready.
const READY_TIMEOUT: Duration = Duration::from_secs(2);

const SKIPPING_WARNING: &str = "skipping rows can revert only one side of a transfer, or of any other change that belongs together";

/// A report, and the rest of its response, which lists the skipped rows.
struct Received {
    report: UndoReport,
    rest: Vec<u8>,
    response: Response,
}

/// Why `undo` has failed.
#[derive(Debug)]
pub struct UndoFailure {
    /// The message and the exit code.
    pub failure: Failure,
    /// Whether the leader has found that the chosen writes cannot be undone.
    pub is_irreversible: bool,
}

impl From<Failure> for UndoFailure {
    fn from(failure: Failure) -> Self {
        Self { failure, is_irreversible: false }
    }
}

/// `undo`. Returns the outcome, which is `Planned` after a dry run.
#[crate::boxed(?Send)]
pub async fn undo(context: &Context, args: &Undo) -> Result<UndoOutcome, UndoFailure> {
    let mut request = first_request(context, args)?;
    let directory =
        args.skip_conflicts.then(|| skipped_directory(args.skipped_dir.as_deref())).transpose()?;
    let client = context.without_default_timeout(&context.client()?);
    // The leader plans only once it has applied all writes, and does not wait long for that.
    Box::pin(wait_for_long_write(&client, context.global.timeout)).await?;
    if !context.global.dry_run {
        context.begin_change()?;
    }
    let mut is_plan_shown = false;
    loop {
        let received = send(context, &client, &request).await?;
        let report = &received.report;
        if !is_plan_shown {
            report.warnings.iter().for_each(|warning| terminal::warn(warning));
        }
        let danger = match report.outcome {
            UndoOutcome::Done => {
                return Ok(finish(context, args, received, directory, is_plan_shown).await?);
            }
            UndoOutcome::Planned if request.dry_run => {
                context.production.clone().map_or(Danger::Moderate, Danger::Severe)
            }
            UndoOutcome::Unconfirmed if !request.confirm => {
                Danger::Severe(report.newest.unwrap_or_default().to_string())
            }
            _ => {
                let is_irreversible = report
                    .refusal
                    .as_ref()
                    .and_then(|refusal| refusal.obstacle.as_deref())
                    .is_some();
                let result = stop(context, &client, &request, report).await;
                return result.map_err(|failure| UndoFailure { failure, is_irreversible });
            }
        };
        if context.global.dry_run || context.global.output == Format::Table {
            print(context, report, text::plan(report, args.copy.is_some()))?;
        }
        is_plan_shown = true;
        if !report.conflicts.is_empty() {
            terminal::warn(SKIPPING_WARNING);
        }
        if context.global.dry_run {
            let consent = if let Danger::Severe(name) = danger {
                format!("--confirm={}", rq_text::command_line(&[name]))
            } else {
                "--yes".to_owned()
            };
            context.say(&format!(
                "Nothing was changed; to continue, use {consent} instead of --dry-run"
            ));
            context.end_dry_run(true)?;
            return Ok(UndoOutcome::Planned);
        }
        context.consent.ask(&format!("This {}", summary(args, report)), &danger)?;
        // The node may have failed during the prompt. A write on its dead connection would have an
        // unknown outcome, whereas a read moves on to a new connection or another host.
        drop(client.ready(&Params { timeout: READY_TIMEOUT.into(), ..Params::default() }).await);
        // Writes that have come since the plan are not what the user agreed to.
        request.writes.before = report.newest.map(|id| WriteId { position: id.position + 1, ..id });
        request.confirm = report.outcome == UndoOutcome::Unconfirmed;
        request.dry_run = false;
    }
}

fn first_request(context: &Context, args: &Undo) -> Result<UndoRequest, Failure> {
    let writes = args.filters.criteria(&args.ids);
    if !writes.is_selective() {
        let list = context.command(&["history"]);
        let message = format!(
            "name the writes by ID, or with --since, --like, --by or --min-rows; to find them, run: {list}"
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    if args.copy.as_ref().is_some_and(|name| name.trim().is_empty() || writes.tables.len() != 1) {
        return Err(Failure::new(
            Exit::Usage,
            "--as needs the name of a new table, and exactly one --table",
        ));
    }
    let mut fill = BTreeMap::new();
    for (column, value) in &args.fill {
        if fill.insert(column.clone(), value.clone()).is_some() {
            return Err(Failure::new(
                Exit::Usage,
                format!("--fill names {column} twice; give it one value"),
            ));
        }
    }
    Ok(UndoRequest {
        writes,
        fill,
        set_aside: args.set_aside,
        copy: args.copy.clone(),
        keep_columns: args.keep_columns.clone(),
        skip_conflicts: args.skip_conflicts,
        ignore_reassignments: args.ignore_reassignments,
        dry_run: context.global.dry_run || !context.consent.yes || context.production.is_some(),
        ..UndoRequest::default()
    })
}

async fn send(
    context: &Context,
    client: &Client,
    request: &UndoRequest,
) -> Result<Received, Failure> {
    let _phase =
        Phase::begin(if request.dry_run { "planning the undo" } else { "undoing the writes" });
    let request = Request {
        content_type: Some("application/json".to_owned()),
        effect: if request.dry_run { Effect::Read } else { Effect::Write },
        patience: Some(RESPONSE_TIMEOUT),
        ..Request::post(paths::UNDO, serde_json::to_vec(request).unwrap_or_default().into())
    };
    exchange(client, request).await.map_err(|error| {
        let mut failure = text::request_failure(error, "load");
        if failure.exit == Exit::OutcomeUnknown {
            let list = context.command(&["history"]);
            failure.message += &format!(
                "\nThe undo has happened whole or not at all. To find out which, run: {list}"
            );
        }
        failure
    })
}

/// Returns the plan of an undo, and changes nothing.
pub(crate) async fn plan_undo(
    context: &Context,
    client: &Client,
    request: UndoRequest,
) -> Result<UndoReport, Failure> {
    let request = UndoRequest { dry_run: true, ..request };
    Ok(send(context, &context.without_default_timeout(client), &request).await?.report)
}

async fn exchange(client: &Client, request: Request) -> Result<Received, Error> {
    let mut response = client.send(request).await?;
    let is_json = response
        .headers()
        .get("content-type")
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    if !(is_json && matches!(response.status().as_u16(), 403 | 409 | 501)) {
        response = response.accept().await?;
    }
    let (mut line, mut rest) = (Vec::new(), Vec::new());
    while let Some(chunk) = response.chunk().await? {
        let end = chunk.iter().position(|byte| *byte == b'\n');
        line.extend_from_slice(&chunk[..end.unwrap_or(chunk.len())]);
        if let Some(end) = end {
            rest.extend_from_slice(&chunk[end + 1..]);
            break;
        }
    }
    let report = serde_json::from_slice(&line)
        .map_err(|error| response.lost(format!("invalid response: {error}")))?;
    Ok(Received { report, rest, response })
}

fn print(context: &Context, report: &UndoReport, text: String) -> Result<(), Failure> {
    context.print_unless_quiet(&Report { data: json!(report), names: Vec::new(), text })
}

/// Says what the undo does, or has done.
fn summary(args: &Undo, report: &UndoReport) -> String {
    let is_done = report.outcome == UndoOutcome::Done;
    let rows = text::quantity(report.tables.values().map(|table| table.rows).sum(), "row");
    if let Some(copy) = &args.copy {
        return format!(
            "{} the table {copy} with the lost values",
            if is_done { "created" } else { "creates" }
        );
    }
    let verb = if is_done { "reverted" } else { "reverts" };
    let schema = if report.schema.is_empty() { "" } else { "the schema changes and " };
    match (report.write_count, report.newest) {
        (0, _) => format!("{verb} the writes"),
        (1, Some(id)) => format!("{verb} {schema}{rows} of write {id}"),
        (count, _) => format!("{verb} {schema}{rows} of {}", text::quantity(count, "write")),
    }
}

/// Reports a committed undo. If the leader's first response was lost, the report has only the ID.
async fn finish(
    context: &Context,
    args: &Undo,
    mut received: Received,
    directory: Option<PathBuf>,
    is_plan_shown: bool,
) -> Result<UndoOutcome, Failure> {
    let report = std::mem::take(&mut received.report);
    let id = report.id.unwrap_or_default().to_string();
    let skipped: u64 = report.tables.values().map(|table| table.conflicts).sum();
    let mut data = json!(report);
    let mut failure = None;
    if !is_plan_shown && context.global.output == Format::Table {
        print(context, &report, text::plan(&report, args.copy.is_some()))?;
    }
    match directory {
        Some(directory) if skipped > 0 => {
            if !is_plan_shown {
                terminal::warn(SKIPPING_WARNING);
            }
            match save_skipped(&directory, &id, received).await {
                Ok(path) => {
                    context.say_despite_quiet(&format!(
                        "saved {} in {}",
                        text::quantity(skipped, "skipped row"),
                        path.display()
                    ));
                    data["skipped_file"] = json!(path.to_string_lossy());
                }
                Err(error) => failure = Some(format!("{}: {error}", directory.display())),
            }
        }
        Some(_) if report.write_count == 0 => {
            failure = Some("the leader failed before it listed them".to_owned());
        }
        _ => {}
    }
    let redo =
        if context.is_in_shell() { format!(".undo {id}") } else { context.command(&["undo", &id]) };
    context.changed(&summary(args, &report), &id, data, &redo)?;
    failure.map_or(Ok(UndoOutcome::Done), |cause| {
        let message = format!("the undo is done, but any skipped rows were not saved: {cause}. The history still has their old values");
        Err(Failure::new(Exit::Sql, message))
    })
}

/// Finds a writable directory before anything is changed.
fn skipped_directory(named: Option<&Path>) -> Result<PathBuf, Failure> {
    let check = |directory: PathBuf| match tempfile::tempfile_in(&directory) {
        Ok(_) => Ok(directory),
        Err(error) => Err(Failure::new(
            Exit::Usage,
            format!(
                "cannot save skipped rows in {}: {}; name another directory with --skipped-dir",
                directory.display(),
                error.kind()
            ),
        )),
    };
    match named {
        Some(directory) => check(directory.to_owned()),
        None => check(env::current_dir().unwrap_or_else(|_| env::temp_dir()))
            .or_else(|_| check(env::temp_dir())),
    }
}

/// Writes a new file that only its owner can read.
async fn save_skipped(directory: &Path, id: &str, mut received: Received) -> io::Result<PathBuf> {
    let mut file = tempfile::Builder::new()
        .prefix(&format!("skipped-{id}-"))
        .suffix(".ndjson")
        .tempfile_in(directory)?;
    file.write_all(&received.rest)?;
    while let Some(chunk) = received.response.chunk().await.map_err(io::Error::other)? {
        file.write_all(&chunk)?;
    }
    rq_blob::sync_file(file.as_file())?;
    Ok(file.keep()?.1)
}

/// Reports why nothing was changed.
async fn stop(
    context: &Context,
    client: &Client,
    request: &UndoRequest,
    report: &UndoReport,
) -> Result<UndoOutcome, Failure> {
    let has_conflicts = report.outcome == UndoOutcome::Conflicts;
    print(context, report, if has_conflicts { text::plan(report, false) } else { String::new() })?;
    let refusal = report.refusal.clone().unwrap_or_default();
    Err(match report.outcome {
        // A write that changed nothing is as good as undone, unless the user may have mistyped its name.
        UndoOutcome::NothingToUndo
            if report.write_count > 0
                || (context.is_in_shell() && request.writes.tables.is_empty()) =>
        {
            context.say("there is nothing to revert");
            return Ok(UndoOutcome::NothingToUndo);
        }
        UndoOutcome::NothingToUndo => Failure::new(
            Exit::Refused,
            format!(
                "no write to undo was found; to list the writes, run: {}",
                context.command(&["history"])
            ),
        ),
        UndoOutcome::Unauthorized => Failure::new(Exit::Unauthorized, refusal.message),
        UndoOutcome::Unsupported => Failure::new(Exit::Incompatible, refusal.message),
        _ => {
            // A user who may not read the schema gets the advice for ordinary tables.
            let schema = Box::pin(definitions_of_cluster(client)).await.unwrap_or_default();
            let virtual_tables = VirtualTables::of(&schema);

            // The history has the rows of some shadow tables, but reverting those alone would
            // corrupt their virtual table.
            let plan = async |request: &UndoRequest| {
                if request.writes.tables.iter().any(|table| virtual_tables.needs_extension(table)) {
                    return None;
                }
                Some(send(context, client, request).await.ok()?.report)
            };
            let ways = Box::pin(ways(request, report, plan)).await;
            Failure::new(
                Exit::Refused,
                explain(context, request, report, &ways, &virtual_tables).await,
            )
        }
    })
}
