//! `.import`: inserts the rows of a file into a table, like `rqctl load --table`.

use clap::Args;
use rq_command::{Location, cli::GlobalOptions};
use rq_import::cli::{RowFormat, Rows};
use rq_terminal::failure::Failure;

use super::{
    admin::{execute, parse, parser},
    arguments::{Arguments, not_applicable},
    run::output_of,
};
use crate::{output::present::cells, shell::Shell};

/// The arguments of `.import`.
#[derive(Args)]
struct ImportArgs {
    /// CSV, TSV or JSON file, optionally compressed with gzip or zstd; '|COMMAND' reads a program's output
    file: String,
    /// Table to insert the rows into
    table: String,
    /// Same as --format csv
    #[arg(long, conflicts_with_all = ["format", "tsv", "ndjson"])]
    csv: bool,
    /// Same as --format tsv
    #[arg(long, conflicts_with_all = ["format", "ndjson"])]
    tsv: bool,
    /// Same as --format ndjson
    #[arg(long, visible_alias = "json", conflicts_with = "format")]
    ndjson: bool,
    /// Skip this many lines, as sqlite3 does: the next one is data if the table exists, and otherwise the header
    #[arg(long, value_name = "LINES", conflicts_with = "header")]
    skip: Option<usize>,
    #[command(flatten)]
    rows: Rows,
}

/// `.import`. As in sqlite3, `--csv` and `--tsv` select the format.
pub(super) fn import(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let done = run(shell, arguments);

    // As after a rejected statement, COMMIT must not store the rest of the transaction unasked.
    if done.is_err()
        && let Some(open) = &mut shell.session.transaction
    {
        open.refused = open.refused.max(1);
    }
    done
}

fn run(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some((args, flags)) = parse(arguments)? else { return Ok(()) };
    let ImportArgs { file, table, csv, tsv, ndjson, skip, mut rows } = args;
    let shorthands = [(csv, RowFormat::Csv), (tsv, RowFormat::Tsv), (ndjson, RowFormat::Ndjson)];
    let shorthand = shorthands.into_iter().find_map(|(is_set, format)| is_set.then_some(format));
    rows.format = rows.format.or(shorthand);
    rows.leading_lines = skip;
    if let Some([separator]) = shell.options.style.separator.as_deref().map(str::as_bytes)
        && !csv
    {
        rows.likely_separator = Some(*separator);
    }

    let insert = format!("INSERT INTO {}", rq_sql::quote_identifier(&table));
    shell.expect_nothing_lost(&insert)?;
    shell.session.carryover.add(&insert);

    let is_in_transaction = shell.session.transaction.is_some();
    if is_in_transaction {
        if rows.rejects.is_some() {
            return Err(not_applicable(
                "--rejects cannot be used in a transaction, which imports all rows or none",
            ));
        }
        if rows.fk.choice.is_some() {
            return Err(not_applicable(
                "--fk cannot change within a transaction; give it to rqsh, or set PRAGMA foreign_keys before BEGIN",
            ));
        }
        shell.continue_on_server()?;
    } else if shell.is_table_of_dump(&table) {
        rows.fk.choice.get_or_insert(false);
    }

    let output = file.strip_prefix('|').map(output_of).transpose()?;
    let path = if let Some(output) = &output {
        rows.source_name = Some(file);
        output.path().into()
    } else {
        Location::parse(file.into()).map_err(|reason| arguments.wrong(reason))?
    };
    if is_in_transaction {
        return import_in_transaction(shell, flags, &path, &table, &rows);
    }
    execute(shell, flags, async |context| rq_import::load(context, &path, &table, &rows).await)
}

/// Inserts the rows in the transaction on the server, which may have created or altered the table.
fn import_in_transaction(
    shell: &mut Shell,
    flags: GlobalOptions,
    path: &Location,
    table: &str,
    rows: &Rows,
) -> Result<(), Failure> {
    let mut schema = Vec::new();
    for query in rq_import::schema_queries(table, rows) {
        schema.push(shell.look_up_live(query)?.rows.into_iter().map(cells).collect());
    }

    let mut prepared = None;
    execute(shell, flags.clone(), async |context| {
        prepared = Some(rq_import::prepare(context, path, table, rows, schema).await?);
        Ok(())
    })?;
    let Some(mut prepared) = prepared else { return Ok(()) };
    while let Some(query) = prepared.query() {
        let found = shell.look_up_live(query);
        prepared.record(found.map(|found| found.rows.into_iter().map(cells).collect()))?;
    }

    let is_quiet = flags.quiet;
    let mut plan = None;
    execute(shell, flags, async |context| {
        plan = rq_import::plan(context, prepared).await?;
        Ok(())
    })?;
    let Some(mut plan) = plan else { return Ok(()) };
    for key in plan.date_keys() {
        let stored = shell.look_up_live(key.query())?.rows;
        key.expect_converted(stored.into_iter().map(cells).collect())?;
    }

    shell.allow_later_parents(table)?;
    let statements = std::mem::take(&mut plan.statements);
    let unchanged = shell.run_import(statements).map_err(|(index, failure)| Failure {
        message: format!("{}: {}", plan.location(index), failure.message),
        ..failure
    })?;
    if !is_quiet {
        shell.say(&plan.summary(unchanged));
    }
    Ok(())
}

/// Completion candidates: the flags if `word` starts like one, otherwise the values of the flag before it.
pub(crate) fn completions(before: &str, word: &str) -> Option<Vec<String>> {
    let parser = parser::<ImportArgs>("import");
    let mut flags = parser.get_arguments().filter(|flag| !flag.is_hide_set());
    if word.starts_with('-') {
        let own = flags.filter(|flag| !flag.is_global_set() || flag.get_id() == "dry_run");
        return Some(own.filter_map(|flag| Some(format!("--{} ", flag.get_long()?))).collect());
    }
    let name = before.split_whitespace().next_back()?.strip_prefix("--")?;
    let flag =
        flags.find(|flag| flag.get_long() == Some(name) && flag.get_action().takes_values())?;
    Some(flag.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect())
}
