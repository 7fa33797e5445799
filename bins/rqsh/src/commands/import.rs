//! `.import`: inserts the rows of a file into a table, like `rqctl load --table`.

use clap::Args;
use rq_admin::{
    Location,
    cli::{RowFormat, Rows},
    commands::rows,
};
use rq_terminal::failure::Failure;

use super::{
    admin::{execute, parse, parser},
    arguments::Arguments,
    run::output_of,
};
use crate::shell::Shell;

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
    #[command(flatten)]
    rows: Rows,
}

/// `.import`. As in sqlite3, `--csv` and `--tsv` select the format.
pub(super) fn import(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    if arguments.words.iter().any(|word| word == "--skip") {
        return Err(arguments.wrong("--skip is not supported: the first line is used as the header, unless --no-header or --header LINE is given"));
    }
    let Some((args, flags)) = parse(arguments)? else { return Ok(()) };
    let ImportArgs { file, table, csv, tsv, ndjson, mut rows } = args;
    let shorthands = [(csv, RowFormat::Csv), (tsv, RowFormat::Tsv), (ndjson, RowFormat::Ndjson)];
    let shorthand = shorthands.into_iter().find_map(|(is_set, format)| is_set.then_some(format));
    rows.format = rows.format.or(shorthand);
    let output = file.strip_prefix('|').map(output_of).transpose()?;
    let path = if let Some(output) = &output {
        rows.source_name = Some(file);
        output.path().into()
    } else {
        Location::parse(file.into()).map_err(|reason| arguments.wrong(reason))?
    };
    execute(shell, flags, async |context| rows::load(context, &path, &table, &rows).await)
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
