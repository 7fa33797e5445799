//! `.import`: the rows of a file into a table, as `rqctl load` does it.

use rq_terminal::failure::Failure;

use super::{arguments::Arguments, cluster};
use crate::shell::Shell;

/// `.import`. As in the shell of SQLite, the kind of the file may be said by `--csv` and `--tsv`.
pub(super) fn import(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    if arguments.words.iter().any(|word| word == "--help") {
        return cluster::run(shell, &["load"], arguments);
    }
    let (kinds, mut words): (Vec<_>, Vec<_>) = arguments
        .words
        .iter()
        .cloned()
        .partition(|word| ["--csv", "--tsv", "--ndjson"].contains(&word.as_str()));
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
    cluster::run(shell, &["load"], &Arguments { words, ..arguments.clone() })
}
