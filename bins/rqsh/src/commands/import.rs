//! `.import`: the rows of a file into a table, as `rqctl load` does it.

use clap::{Arg, ArgAction, Args as _};
use rq_terminal::failure::Failure;
use rqctl::cli::Command;

use super::{arguments::Arguments, cluster, run::output_of, schema::print};
use crate::shell::Shell;

/// `.import`. As in the shell of SQLite, the kind of the file may be said by `--csv` and `--tsv`.
pub(super) fn import(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    if arguments.words.iter().any(|word| word == "--help") {
        return print(shell, &definition().render_help().to_string());
    }
    let (kinds, mut words): (Vec<_>, Vec<_>) = arguments
        .words
        .iter()
        .cloned()
        .partition(|word| ["--csv", "--tsv", "--ndjson", "--json"].contains(&word.as_str()));
    // Flags may come first, as in sqlite3.
    if words.len() > 2 && words[0].starts_with("--") {
        words.rotate_right(2);
    }
    if words.iter().any(|word| word == "--skip") {
        return Err(arguments.wrong("leave --skip out: the first line is taken for the names of columns, unless --no-header or --header LINE is given"));
    }
    if words.len() < 2 || words[..2].iter().any(|word| word.starts_with("--")) {
        return Err(arguments.wrong(
            "a file and a table are needed, in this order, with all flags before or after them",
        ));
    }
    words.insert(1, "--table".to_owned());
    words.extend(kinds.iter().map(|kind| format!("--format={}", kind.trim_start_matches('-'))));
    let source = words[0].clone();
    if source.starts_with('|') {
        "-".clone_into(&mut words[0]);
    }
    cluster::run_prepared(shell, &["load"], &Arguments { words, ..arguments.clone() }, |command| {
        let (Some(program), Command::Load(load)) = (source.strip_prefix('|'), command) else {
            return Ok(None);
        };
        let output = output_of(program)?;
        (load.file, load.rows.source_name) = (output.path().to_owned(), Some(source));
        Ok(Some(output))
    })
}

/// The flags if the word begins like one, or the values of the flag before it.
pub(crate) fn proposals(before: &str, word: &str) -> Option<Vec<String>> {
    let definition = definition();
    let mut flags = definition.get_arguments();
    if word.starts_with('-') {
        return Some(flags.filter_map(|flag| Some(format!("--{} ", flag.get_long()?))).collect());
    }
    let name = before.split_whitespace().next_back()?.strip_prefix("--")?;
    let flag =
        flags.find(|flag| flag.get_long() == Some(name) && flag.get_action().takes_values())?;
    Some(flag.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect())
}

/// The flags, for help and completion. `rqctl` parses them.
fn definition() -> clap::Command {
    let command = clap::Command::new(".import")
        .about("Insert the rows of a file into a table. A file that is wrong or ambiguous changes nothing")
        .disable_help_flag(true)
        .arg(Arg::new("file").value_name("FILE").required(true).help("CSV, TSV or JSON, also packed with gzip or zstd; '|COMMAND' takes what a program prints"))
        .arg(Arg::new("table").value_name("TABLE").required(true).help("Where the rows go"))
        .arg(Arg::new("dry-run").long("dry-run").action(ArgAction::SetTrue).help("Show the first rows as they would be stored"));
    rqctl::cli::Rows::augment_args(command)
}
