//! Asks for confirmation before a destructive statement.
//!
//! That includes one with a misspelt name in double quotes. SQLite treats such a name as a string, so `WHERE "nmae" <> 'x'` is
//! true for every row.

use std::time::Duration;

use rq_client::Statement;
use rq_sql::{
    sqlite_messages::{NameKind, unresolved_name},
    token::{Token, tokens},
};
use rq_terminal::{
    failure::Failure,
    terminal::{self, Danger},
};

use crate::{lookup::LOOKUP_TIMEOUT, shell::Shell, sql};

/// The maximum number of double-quoted words to check. Each costs a request.
const TEXTS_MAX: usize = 4;

impl Shell {
    /// Asks for confirmation before a destructive statement that the user typed. With a production profile, also asks
    /// in scripts, and for more kinds of statements.
    ///
    /// # Errors
    /// The user did not confirm.
    pub(crate) fn confirm_statement(&self, statement: &Statement) -> Result<(), Failure> {
        let (text, production) = (&statement.sql, self.access.production());
        let is_typed = self.is_typed();
        let mut misquoted = is_typed.then(|| self.misquoted(statement)).flatten();
        if let Some(harmless) = misquoted.take_if(|_| !sql::overwrites(text)) {
            terminal::warn(&harmless);
        }
        let Some(danger) = sql::danger(text, production.is_some()).or(misquoted) else {
            return Ok(());
        };
        let asked = match production {
            Some(name) => self.invocation.consent.ask(&danger, &Danger::Severe(name.to_owned())),
            None if is_typed => self.invocation.consent.ask(&danger, &Danger::Moderate),
            None => return Ok(()),
        };
        asked.map_err(|refusal| {
            if !is_typed {
                return refusal;
            }
            // Declining is not labelled as an error.
            self.say(&refusal.message);
            Failure::new(refusal.exit, "")
        })
    }

    /// Returns a warning for the first double-quoted word that is not a column, but resembles one or is compared like
    /// one.
    fn misquoted(&self, statement: &Statement) -> Option<String> {
        let mut collected = self.session.transaction.iter().flat_map(|open| &open.statements);
        let text = &statement.sql;
        if !sql::has_plan(text) || collected.any(|earlier| sql::changes_schema(&earlier.sql)) {
            return None;
        }
        // Before an UPDATE or DELETE, wait for the check however slow the node is.
        let timeout = if sql::overwrites(text) { Duration::MAX } else { LOOKUP_TIMEOUT };
        let mut texts = Vec::new();
        for _ in 0..TEXTS_MAX {
            let strict = format!("EXPLAIN QUERY PLAN {}", with_backticks(text, &texts)?);
            let (message, _) =
                self.refusal(Statement { sql: strict, ..statement.clone() }, timeout)?;
            let (name, NameKind::Column) = unresolved_name(&message)? else { return None };
            let quoted = rq_sql::quote_identifier(name);
            // No warning is needed if SQLite rejects the statement anyway.
            let next = word_after(text, &quoted)?;
            let meant = self.meant(text, &message);
            let is_compared =
                ["=", "==", "<>", "!=", "<", ">", "<=", ">=", "is", "in", "not", "like", "between"]
                    .iter()
                    .any(|operator| next.eq_ignore_ascii_case(operator));
            if is_compared || !meant.is_empty() {
                let offer = meant.first().map(|meant| format!(" (did you mean {meant}?)"));
                return Some(format!(
                    "{quoted} is not a column{}, so SQLite treats it as a string",
                    offer.unwrap_or_default()
                ));
            }
            texts.push(quoted);
        }
        None
    }
}

/// Replaces double quotes with backticks, which SQLite never treats as a string, except around the words in `except`.
/// Returns `None` if nothing changes.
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

/// Returns the token after the first occurrence of `written`, or an empty string at the end of the text.
fn word_after<'a>(text: &'a str, written: &str) -> Option<&'a str> {
    let mut words = tokens(text).filter(Token::is_significant);
    words.find(|token| token.text == written)?;
    Some(words.next().map_or("", |token| token.text))
}
