//! Finds misspelt names in double quotes. SQLite takes them for text, so that `WHERE "nmae" <> 'x'` holds for every row.

use std::time::Duration;

use rq_client::Statement;
use rq_sql::token::{Token, tokens};

use crate::{
    mistake::{self, Missing},
    schema::PATIENCE,
    shell::Shell,
    sql,
};

/// How many texts in double quotes are looked at. Each costs a request.
const TEXTS_MAX: usize = 4;

impl Shell {
    /// Describes the first word in double quotes that is no column, but resembles one or is compared like one.
    pub(crate) fn misquoted(&self, statement: &Statement) -> Option<String> {
        let mut collected = self.transaction.iter().flat_map(|open| &open.statements);
        let text = &statement.sql;
        if !sql::has_plan(text) || collected.any(|earlier| sql::changes_schema(&earlier.sql)) {
            return None;
        }
        // Before an UPDATE or DELETE, wait for the check however slow the node is.
        let patience = if sql::overwrites(text) { Duration::MAX } else { PATIENCE };
        let mut texts = Vec::new();
        for _ in 0..TEXTS_MAX {
            let strict = format!("EXPLAIN QUERY PLAN {}", with_backticks(text, &texts)?);
            let (message, _) =
                self.refusal(Statement { sql: strict, ..statement.clone() }, patience)?;
            let (name, Missing::Column) = mistake::unknown(&message)? else { return None };
            let quoted = format!("\"{}\"", name.replace('"', "\"\""));
            // What SQLite refuses anyway needs no warning.
            let next = word_behind(text, &quoted)?;
            let meant = self.meant(text, &message);
            let is_compared =
                ["=", "==", "<>", "!=", "<", ">", "<=", ">=", "is", "in", "not", "like", "between"]
                    .iter()
                    .any(|operator| next.eq_ignore_ascii_case(operator));
            if is_compared || !meant.is_empty() {
                let offer = meant.first().map(|meant| format!(" (did you mean {meant}?)"));
                return Some(format!(
                    "{quoted} is no column{}, so SQLite takes it for text",
                    offer.unwrap_or_default()
                ));
            }
            texts.push(quoted);
        }
        None
    }
}

/// Puts the words in double quotes, except these, in backticks, which never make text. `None` if there are none.
fn with_backticks(text: &str, except: &[String]) -> Option<String> {
    let changed: String = tokens(text)
        .map(|token| match token.name() {
            Some(name)
                if token.text.starts_with('"') && !except.iter().any(|it| it == token.text) =>
            {
                format!("`{}`", name.replace('`', "``"))
            }
            _ => token.text.to_owned(),
        })
        .collect();
    (changed != text).then_some(changed)
}

/// The token behind the first one that is written so; empty at the end.
fn word_behind<'a>(text: &'a str, written: &str) -> Option<&'a str> {
    let mut words = tokens(text).filter(Token::is_significant);
    words.find(|token| token.text == written)?;
    Some(words.next().map_or("", |token| token.text))
}
