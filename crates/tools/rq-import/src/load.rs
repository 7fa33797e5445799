//! The steps of an import, in their order.

use std::{io::Read as _, pin::pin};

use rq_api::{params::Params, results::Cell};
use rq_client::Statement;
use rq_command::{
    Context, Location, blocking::in_thread, foreign_keys::begin_review,
    replication::wait_for_replication,
};
use rq_rows::{FileError, FileFormat, FormatOptions};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, stopped},
    report::Format,
    results::first_rows,
};
use serde_json::json;

use crate::{
    DateKey,
    check::{self, Checked},
    cli,
    empty_keys::EmptyKeys,
    job::{Job, failure, inserted, invalid, omitted, unreadable},
    keys::Keys,
    plan::Plan,
    preview,
    rejects::Rejects,
    send::{self, Sender},
    spool::Input,
    table::Table,
};

/// How many bytes are read to detect a file's format.
const HEAD_BYTES: u64 = 64 << 10;

/// A validated file. How some of its values are stored may still depend on the data.
pub struct Prepared {
    job: Job,
    file: Input,
    checked: Checked,
    empty_keys: EmptyKeys,
}

impl Prepared {
    /// The next query whose result [`Self::record`] needs, if there is one.
    pub fn query(&self) -> Option<Statement> {
        self.empty_keys.query(&self.checked)
    }

    /// Takes the result of [`Self::query`].
    ///
    /// # Errors
    /// The query has failed for a reason that concerns the import too.
    pub fn record(&mut self, result: Result<Vec<Vec<Cell>>, Failure>) -> Result<(), Failure> {
        self.empty_keys.record(&self.job, &mut self.checked, result)
    }
}

/// `load --table`.
#[crate::boxed(?Send)]
pub async fn load(
    context: &Context,
    path: &Location,
    table: &str,
    rows: &cli::Rows,
) -> Result<(), Failure> {
    interruption::set_remainder("nothing was changed");
    let client = context.without_default_timeout(&context.client()?);
    client.prefer_ready_host().await;
    let rejects = rows.rejects.as_deref().map(Rejects::new).transpose()?;
    let mut schema = Vec::new();
    for query in schema_queries(table, rows) {
        schema.push(first_rows(client.query(&[query], &Params::default()).await?)?);
    }
    let mut prepared = prepare(context, path, table, rows, schema).await?;
    while let Some(query) = prepared.query() {
        let received = client.query(&[query], &Params::default()).await;
        prepared.record(received.map_err(Failure::from).and_then(first_rows))?;
    }
    let Prepared { job, file, checked, .. } = prepared;
    for key in DateKey::all_of(&checked) {
        key.expect_converted(first_rows(client.query(&[key.query()], &Params::default()).await?)?)?;
    }
    let table = &checked.table;
    if is_previewed(context, &checked, rows)? {
        return Ok(());
    }
    let (creation, notes) = (table.is_new.then(|| table.creation()), checked.notes.clone());
    let say = |text: String| {
        if context.global.output == Format::Table && !text.is_empty() {
            context.say(text.trim_end());
        }
    };
    interruption::ignore_hangups();
    if let Some(creation) = &creation {
        interruption::set_remainder("no row was inserted, but the table may still be created");
        send::create(&client, table).await?;
        say(format!("{creation}\n{}", preview::listed(&notes)));
    }
    let (name, is_new, blank, mark) =
        (table.name.clone(), table.is_new, checked.blank, checked.mark);
    let is_view = table.is_view;
    let (review, _) = begin_review(&client, context.foreign_keys(rows.fk)?).await?;
    let mut sender = Sender::new(&client, &job, rejects, review);
    // An existing table's notes follow the result, or precede the error.
    let later = if is_new { String::new() } else { preview::listed(&notes) };
    interruption::set_remainder("some rows may have been inserted");
    sender.run(file, checked, pin!(stopped())).await.inspect_err(|_| say(later.clone()))?;
    let skipped = if is_view { 0 } else { sender.skipped };
    let (done, refused) = (sender.done - skipped, sender.refused);
    let mut text = inserted(done, &name, rows.existing);
    let mut data = json!({ "table": name, "rows": done, "skipped": skipped, "refused": refused, "empty": blank, "created": is_new, "create": creation, "notes": notes });
    // In the shell, do not wait for all nodes, just as an INSERT does not.
    if !context.is_in_shell() {
        let spread = wait_for_replication(&client).await.map_err(|failure| {
            let message = format!("{text}; {}", failure.message);
            Failure { message, ..failure }
        })?;
        text.push_str(&format!(" {}", spread.words()));
        data["nodes"] = json!(spread.have);
        data["silent"] = json!(spread.silent);
    }
    text.push_str(&omitted(skipped, blank, rows.existing));
    context.done(&text, &name, data)?;
    say(later);
    if done > 0 && !is_new {
        context.print_undo_hint();
    }
    match sender.into_rejects() {
        Some(rejects) if refused > 0 => Err(rejects.finish(refused, mark, &job.form)),
        _ => Ok(()),
    }
}

/// The queries about the target table whose results [`prepare`] needs.
pub fn schema_queries(table: &str, rows: &cli::Rows) -> Vec<Statement> {
    let mut queries = vec![Table::query(table)];
    queries.extend(rows.existing.map(|_| Keys::query(table)));
    queries
}

/// Returns the statements that import a file, or `None` after a dry run.
#[crate::boxed(?Send)]
pub async fn plan(context: &Context, prepared: Prepared) -> Result<Option<Plan>, Failure> {
    interruption::set_remainder("nothing was changed");
    let Prepared { job, file, checked, .. } = prepared;
    if is_previewed(context, &checked, &job.rows)? {
        return Ok(None);
    }
    in_thread(move |_| Plan::new(&job, &file, &checked).map(Some)).await?
}

/// Prints the preview of a dry run, and returns whether it is one. Otherwise checks that a missing table may be created.
fn is_previewed(context: &Context, checked: &Checked, rows: &cli::Rows) -> Result<bool, Failure> {
    let table = &checked.table;
    if context.global.dry_run {
        context.print(&preview::report(checked, rows.existing.is_some()))?;
        return context.end_dry_run(table.is_new || checked.rows > 0).map(|()| true);
    }
    if table.is_new && !rows.create {
        let message = format!(
            "table {} does not exist; --create would create it with: {}",
            table.name,
            table.creation()
        );
        return Err(Failure::new(Exit::NotFound, message));
    }
    Ok(false)
}

/// The read-only phase: opens the file, and validates it against the table's columns. `schema` has the rows of each of
/// the [`schema_queries`].
#[crate::boxed(?Send)]
pub async fn prepare(
    context: &Context,
    path: &Location,
    table: &str,
    rows: &cli::Rows,
    schema: Vec<Vec<Vec<Cell>>>,
) -> Result<Prepared, Failure> {
    interruption::set_remainder("nothing was changed");
    let file = Input::open(&context.locate(path), context.progress()).await?;
    let name = rows.source_name.clone().unwrap_or_else(|| path.input_name());
    let mut schema = schema.into_iter();
    let table = Table::new(table, schema.next().unwrap_or_default());
    let keys = schema.next().map(|found| Keys::new(&table, found));
    let (is_quiet, progress) = (context.global.quiet, context.progress());
    let (path, mut rows, pragmas) = (path.clone(), rows.clone(), context.pragmas.clone());
    let checked = in_thread(move |is_wanted| {
        let form = form(&path, &file, &rows, &table).map_err(|wrong| failure(&name, &wrong))?;
        if rows.leading_lines.is_some() {
            if form.format == rq_rows::Format::Ndjson {
                return Err(invalid(
                    "--skip counts the lines of CSV or TSV; for JSON, use --skip-rows",
                ));
            }
            rows.no_header |= !table.is_new;
        }
        let job = Job { name, form, rows, pragmas, is_quiet, progress };
        let mut checked = check::check(&job, &file, table, is_wanted)?;
        if let Some(keys) = keys {
            if checked.rows > 0 {
                keys.expect_one(&checked.table)?;
            }
            checked.keys = keys;
        }
        Ok(Prepared { empty_keys: EmptyKeys::new(&checked), job, file, checked })
    });
    checked.await?
}

/// Detects the format, separator and encoding of a file.
fn form(
    path: &Location,
    file: &Input,
    rows: &cli::Rows,
    table: &Table,
) -> Result<FileFormat, FileError> {
    let mut head = Vec::new();
    let read = file.read().and_then(|content| content.take(HEAD_BYTES).read_to_end(&mut head));
    let whole = read.and_then(|_| file.read()).map_err(|error| unreadable(&error))?;
    let told = FormatOptions {
        format: rows.format.map(Into::into),
        separator: rows.separator,
        likely_separator: rows.likely_separator,
        encoding: rows.encoding,
        null: rows.null.clone(),
        json_key: rows.json_key.clone(),
        is_ragged: rows.ragged,
        ignores_exact: rows.no_exact || rows.no_header || rows.header.is_some_and(|line| line > 1),
        columns: table.columns.iter().map(|column| column.name.clone()).collect(),
    };
    let mut form = FileFormat::find(&path.uncompressed_name(), &head, &told)?;
    form.examine(whole, &told)?;
    Ok(form)
}
