//! Explains a statement's error: shows its position and suggests similar names.

use std::ops::Range;

use rq_api::error::Code;
use rq_client::Error;
use rq_sql::sqlite_messages::{
    NameKind, is_corruption, is_foreign_key_violation, offending_token, unresolved_name,
};
use rq_sql::{
    classify::first_keyword,
    token::{Token, tokens},
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    keywords::{is_keyword, keywords},
    script::is_command,
};

/// The minimum length of a word to spell-check against the keywords. Shorter words resemble too many.
const SHORTEST_MISSPELT: usize = 4;

/// The maximum number of characters shown of the offending line.
const SHOWN_MAX: usize = 100;

/// Returns the message with the offending line, a caret under the position, and the suggestions in `meant`. The text
/// starts on `first_line` of its file.
pub(crate) fn explain(
    text: &str,
    first_line: usize,
    message: &str,
    place: Option<usize>,
    meant: &[String],
) -> String {
    let mut explained = message.to_owned();
    if let Some(place) = place {
        explained.push_str(&mark(text, first_line, place));
    }
    if let Some(command) = text.lines().skip(1).find(|line| is_command(line.trim())) {
        let command = command.split_whitespace().next().unwrap_or_default();
        explained.push_str(&format!("\nThe statement before {command} is missing its ;"));
    } else if offending_token(message) == Some("\\") && text.to_lowercase().contains("\\g") {
        explained
            .push_str("\nIn a script, a statement ends with ; and \\x shows one value per line");
    } else if message.contains('\u{a0}') {
        explained.push_str(
            "\nThere is a no-break space (U+00A0), which SQL does not treat as whitespace",
        );
    } else if message.contains(['‘', '’', '“', '”']) {
        explained.push_str(
            "\nThese are typographic quotes; SQL needs ' for a string and \" for an identifier",
        );
    } else if is_corruption(message) {
        explained.push_str("\nIf rqctl status reports damage, follow: rqctl runbook damaged-file");
    } else if let Some(hint) = dialect_hint(text, message) {
        // A similar name would be a worse suggestion.
        return format!("{explained}\n{hint}");
    } else if let Some(advice) = foreign(text) {
        explained.push_str(&format!("\nIn rqsh, use {advice}"));
    } else if let Some(keyword) =
        offending_token(message).and_then(|near| misspelt(&text[..place?], near))
    {
        explained.push_str(&format!("\nDid you mean {keyword}?"));
    }
    if !meant.is_empty() {
        explained.push_str(&format!("\nDid you mean {}?", meant.join(" or ")));
    }
    explained
}

/// Appends a reference to the manual page that explains the error, if there is one.
pub(crate) fn with_page(mut failure: Failure, code: Option<Code>) -> Failure {
    let reference = match code {
        Some(Code::NotAuthorizedStatement) => {
            "rqctl manual sql; for a user's grants, rqctl manual security"
        }
        Some(Code::DisallowedPragma) => "rqctl manual sql",
        Some(
            Code::BudgetExceeded
            | Code::ResultTooLarge
            | Code::QueryTimeout
            | Code::TooBig
            | Code::BodyTooLarge
            | Code::Overloaded,
        ) => "rqctl manual limits",
        Some(Code::StaleRead) => "rqctl manual consistency",
        Some(Code::DiskFull) => "rqctl runbook full-disk",
        _ => return failure,
    };
    failure.message.push_str(&format!("\nSee: {reference}"));
    failure
}

/// Converts the error of a whole request into a failure.
pub(crate) fn request_failure(error: Error) -> Failure {
    if let Error::OutcomeUnknown { .. } = error {
        return Failure::new(Exit::OutcomeUnknown, format!("{error}, at level strong"));
    }
    let Error::Refused { code, message, .. } = &error else { return error.into() };
    // rqlite reports a deferred constraint this way, when its COMMIT fails.
    if code.is_none() && is_foreign_key_violation(message) {
        return Failure::new(
            Exit::Sql,
            format!("{message} at COMMIT\nThe transaction was rolled back"),
        );
    }
    let code = *code;
    let mut failure = Failure::from(error);
    // rqlite can fail after the commit, for example while it encodes the results.
    if code.is_none() && failure.exit == Exit::OutcomeUnknown {
        failure.message.push_str(
            "\nThe write may have been applied; check the data before you retry, at level strong",
        );
    }
    with_page(failure, code)
}

/// Finds the keyword that the user misspelt: either the offending token, or the word before it, which SQLite may have
/// parsed as a name.
fn misspelt(before: &str, near: &str) -> Option<&'static str> {
    let before = tokens(before).filter(Token::is_significant).last();
    let words = [Some(near), before.map(|token| token.text)];
    let mut words = words.into_iter().flatten().filter(|word| !is_keyword(word));
    words.find_map(|word| {
        let word = word.to_uppercase();
        // One letter added, missing or wrong, or two swapped.
        let is_alike = |keyword: &&str| {
            word.len() >= SHORTEST_MISSPELT && strsim::osa_distance(&word, keyword) == 1
        };
        keywords().filter(is_alike).min_by_key(|keyword| keyword.len().abs_diff(word.len()))
    })
}

/// Returns the equivalent here of a statement from another database, such as `SHOW`.
fn foreign(text: &str) -> Option<&'static str> {
    match first_keyword(text)?.to_ascii_lowercase().as_str() {
        "show" => Some(".tables, .schema or .show"),
        "describe" | "desc" => Some(".describe TABLE"),
        "explain" if tokens(text).any(|token| token.is_word("analyze")) => {
            Some(".explain SQL for the plan, and .timer on for the time")
        }
        "use" => Some(".connect: a cluster has one database"),
        _ => None,
    }
}

/// Returns SQLite's equivalent of a statement or function from another SQL dialect.
fn dialect_hint(text: &str, message: &str) -> Option<String> {
    if let Some((name, NameKind::Function)) = unresolved_name(message) {
        let equivalent = match name.to_ascii_lowercase().as_str() {
            "now" | "getdate" | "sysdate" | "utc_timestamp" => {
                "datetime('now') or CURRENT_TIMESTAMP, which are in UTC"
            }
            "curdate" => "date('now'), which is in UTC",
            "unix_timestamp" => "unixepoch()",
            "date_format" | "to_char" => "strftime(FORMAT, VALUE)",
            _ => return None,
        };
        return Some(format!("In SQLite, use {equivalent}"));
    }
    offending_token(message)?;
    let words: Vec<_> = tokens(text).filter(Token::is_significant).collect();
    let is = |at: usize, word: &str| words.get(at).is_some_and(|token| token.is_word(word));
    if is(0, "truncate") {
        let table =
            words.get(1 + usize::from(is(1, "table"))).filter(|token| token.name().is_some());
        return Some(format!(
            "In SQLite, use DELETE FROM {};",
            table.map_or("TABLE", |token| token.text)
        ));
    }
    if (is(0, "create") || is(0, "drop")) && (is(1, "database") || is(1, "schema")) {
        return Some("A cluster has one database, and it always exists: create tables in it, or start another cluster".to_owned());
    }
    let has_now = (0..words.len()).any(|at| is(at, "default") && is(at + 1, "now"));
    (has_now && offending_token(message) == Some("("))
        .then(|| "In SQLite, use DEFAULT CURRENT_TIMESTAMP, which is in UTC".to_owned())
}

/// Strips the table or schema qualifier from a name.
pub(crate) fn last_part(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// Finds the tokens that an error message may refer to.
pub(crate) fn places(text: &str, message: &str) -> Vec<Range<usize>> {
    let all: Vec<_> = tokens(text).filter(Token::is_significant).collect();
    let is = |at: Option<usize>, name: &str| {
        let token = at.and_then(|at| all.get(at));
        token.is_some_and(|it| {
            it.text == name || it.name().is_some_and(|it| it.eq_ignore_ascii_case(name))
        })
    };
    let means = |at: &usize| match (unresolved_name(message), offending_token(message)) {
        // The token `a.b` matches neither `b` nor `c.b`, nor an error about `a`.
        (Some((named, _)), _) => {
            let owner = named.rsplit('.').nth(1);
            let is_owned = is(at.checked_sub(1), ".");
            is(Some(*at), last_part(named))
                && !is(Some(at + 1), ".")
                && if is_owned {
                    owner.is_some_and(|owner| is(at.checked_sub(2), owner))
                } else {
                    owner.is_none_or(|it| it == "main")
                }
        }
        (None, near) => Some(all[*at].text) == near,
    };
    (0..all.len())
        .filter(means)
        .map(|at| all[at].start..all[at].start + all[at].text.len())
        .collect()
}

/// Formats the line that contains `place`, with a caret under that position. Multi-line statements also get the line
/// number.
fn mark(text: &str, first_line: usize, place: usize) -> String {
    let number = first_line + text[..place].matches('\n').count();
    let margin = if text.contains('\n') { format!("line {number}: ") } else { "  ".to_owned() };
    let begin = text[..place].rfind('\n').map_or(0, |line_end| line_end + 1);
    let line = text[begin..].lines().next().unwrap_or_default();
    let before = text[begin..place].chars().count();
    // Start a long line shortly before the position.
    let columns = console::Term::stderr().size_checked().map(|(_, columns)| usize::from(columns));
    let most =
        columns.map_or(SHOWN_MAX, |columns| columns.saturating_sub(margin.len()).min(SHOWN_MAX));
    let skipped =
        if before > most / 2 && line.chars().count() > most { before - most / 4 } else { 0 };
    let shown: String = line.chars().skip(skipped).take(most).map(plain).collect();
    let lead: String = shown.chars().take(before - skipped).collect();
    format!("\n{margin}{shown}\n{}^", " ".repeat(margin.len() + crate::output::width(&lead)))
}

/// Replaces a control character with a space.
fn plain(c: char) -> char {
    if c.is_control() { ' ' } else { c }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::similar::nearest;

    fn explain(text: &str, message: &str, names: &[String]) -> String {
        let meant = unresolved_name(message).and_then(|(name, _)| nearest(last_part(name), names));
        let place = places(text, message).first().map(|place| place.start);
        super::explain(text, 1, message, place, meant.map(str::to_owned).as_slice())
    }

    #[test]
    fn other_dialects_get_a_hint() {
        for (text, near, expected) in [
            ("CREATE DATABASE shop;", "DATABASE", "A cluster has one database"),
            ("truncate table \"my t\";", "truncate", "use DELETE FROM \"my t\";"),
            ("TRUNCATE users", "TRUNCATE", "use DELETE FROM users;"),
            ("TRUNCATE;", "TRUNCATE", "use DELETE FROM TABLE;"),
            ("CREATE TABLE t (a DEFAULT now())", "(", "use DEFAULT CURRENT_TIMESTAMP"),
        ] {
            let explained = explain(text, &format!("near \"{near}\": syntax error"), &[]);
            assert!(explained.contains(expected), "{explained}");
        }
        let explained = explain("SELECT NOW()", "no such function: NOW", &["pow".to_owned()]);
        assert!(
            explained.contains("use datetime('now')") && !explained.contains("pow"),
            "{explained}"
        );
    }

    #[test]
    fn errors_show_the_position_and_suggest_a_name() {
        let names = ["users", "name", "id"].map(str::to_owned);
        for (text, message, expected) in [
            (
                "SELECT 漢,\n\tnmae FROM users",
                "no such column: nmae",
                "no such column: nmae\nline 2:  nmae FROM users\n         ^\nDid you mean name?",
            ),
            (
                "INSERT INTO users(id, nam) VALUES (1, 2)",
                "table users has no column named nam",
                "table users has no column named nam\n  INSERT INTO users(id, nam) VALUES (1, 2)\n                        ^\nDid you mean name?",
            ),
            (
                "SELEC 1",
                "near \"SELEC\": syntax error",
                "near \"SELEC\": syntax error\n  SELEC 1\n  ^\nDid you mean SELECT?",
            ),
            (
                "SELECT * form b",
                "near \"form\": syntax error",
                "near \"form\": syntax error\n  SELECT * form b\n           ^\nDid you mean FROM?",
            ),
            (
                "SELECT a FROM b wehre c",
                "near \"c\": syntax error",
                "near \"c\": syntax error\n  SELECT a FROM b wehre c\n                        ^\nDid you mean WHERE?",
            ),
            (
                "SELECT '漢', u.nmae FROM users u",
                "no such column: u.nmae",
                "no such column: u.nmae\n  SELECT '漢', u.nmae FROM users u\n                 ^\nDid you mean name?",
            ),
            (
                "show tables",
                "near \"show\": syntax error",
                "near \"show\": syntax error\n  show tables\n  ^\nIn rqsh, use .tables, .schema or .show",
            ),
            (
                "SELECT * FROM users\n.mode csv\nSELECT 1",
                "near \"csv\": syntax error",
                "near \"csv\": syntax error\nline 2: .mode csv\n              ^\nThe statement before .mode is missing its ;",
            ),
            (
                "SELECT t.x, x, x",
                "no such column: x",
                "no such column: x\n  SELECT t.x, x, x\n              ^",
            ),
            (
                "SELECT x, t.x",
                "no such column: t.x",
                "no such column: t.x\n  SELECT x, t.x\n              ^",
            ),
            (
                "SELECT t.a FROM t",
                "no such table: t",
                "no such table: t\n  SELECT t.a FROM t\n                  ^",
            ),
            ("SELECT 1", "UNIQUE constraint failed: t.a", "UNIQUE constraint failed: t.a"),
        ] {
            assert_eq!(explain(text, message, &names), expected);
        }
        let long = format!("SELECT {}oops", "1, ".repeat(500));
        assert!(explain(&long, "no such column: oops", &[]).lines().all(|line| line.len() < 120));
    }
}
