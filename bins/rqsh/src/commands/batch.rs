//! `.batch`: runs an `UPDATE` or `DELETE` in batches.

use rq_admin::{cli::Batch, commands::batch};
use rq_sql::token::tokens;
use rq_terminal::failure::Failure;

use super::{admin::run, arguments::Arguments};
use crate::{shell::Shell, words::split_words};

/// `.batch`.
pub(super) fn batch(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let words = words(arguments.rest).map_err(|reason| arguments.wrong(reason))?;
    words.iter().try_for_each(|word| shell.expect_no_temporary("batch", word))?;
    let arguments = Arguments { words, ..arguments.clone() };
    run(shell, &arguments, async |context, args: Batch| batch::run(context, &args).await)
}

/// Splits the flags into words. The statement is one word, and needs no quotes if it comes last.
fn words(text: &str) -> Result<Vec<String>, &'static str> {
    let word_starts = text.match_indices([' ', '\t']).map(|(position, _)| position + 1);
    for start in [0].into_iter().chain(word_starts) {
        let (flags, sql) = text.split_at(start);
        let is_statement = tokens(sql).next().is_some_and(|first| {
            ["update", "delete", "with"].iter().any(|verb| first.is_word(verb))
        });
        if is_statement && let Some(mut words) = split_words(flags) {
            // SQL would read `--dry-run` as a comment, and the statement would run.
            let is_flag = |text: &str| {
                text.strip_prefix("--").is_some_and(|name| name.starts_with(char::is_alphabetic))
            };
            if tokens(sql).any(|token| is_flag(token.text)) {
                return Err("flags must come before the statement");
            }
            words.push(sql.to_owned());
            return Ok(words);
        }
    }
    split_words(text).ok_or("unterminated quote")
}
