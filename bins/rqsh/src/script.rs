//! Splits typed, piped or file input into statements and dot commands.
//!
//! A dot command is a line that starts with a dot outside a statement; a line that starts with `#` there is a comment.
//! Everything else is SQL. A statement ends at its `;` regardless of line breaks, even if it is the argument of a
//! command. The last `;` is optional.

use std::{fmt, sync::Arc};

use rq_sql::{
    split::Splitter,
    token::{TokenKind, tokens},
};

use crate::catalog::{self, CommandId};

/// For longer statements the continuation prompt does not show what is missing: each line of a paste would rescan all
/// earlier ones.
const EXPLAINED_BYTES_MAX: usize = 16 << 10;

/// The prefix of the command that `\g FILE` inserts before its statement.
pub(crate) const ONCE_FOR_STATEMENT: &str = "\\once ";

/// A statement or dot command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    /// Which of the two it is.
    pub(crate) kind: ItemKind,
    /// The text, without surrounding whitespace.
    pub(crate) text: String,
    /// The line on which the item starts, counted from 1.
    pub(crate) line: usize,
}

impl Item {
    /// The command and its arguments, if the item is a known command.
    pub(crate) fn command(&self) -> Option<(CommandId, &str)> {
        let text = (self.kind == ItemKind::Command).then_some(&*self.text)?;
        let (name, arguments) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        Some((catalog::find(name).ok()?.id, arguments.trim()))
    }
}

/// Where an item starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The name of the script; empty if it is on the command line.
    pub(crate) script: Arc<str>,
    /// The line, counted from 1.
    pub(crate) line: usize,
}

impl Place {
    /// Adds the place to a message, unless that was reported already, or the input is a single line.
    pub(crate) fn before(&self, message: String) -> String {
        let is_obvious = self.script.is_empty() && self.line == 1;
        if message.is_empty() || is_obvious { message } else { format!("{self}: {message}") }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.script {
            "" => write!(f, "line {}", self.line),
            script => write!(f, "{script}:{}", self.line),
        }
    }
}

/// The kind of a script item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ItemKind {
    /// One statement.
    Statement,
    /// A dot command, with its dot.
    Command,
}

/// An incremental parser that turns lines into items.
#[derive(Debug, Default)]
pub(crate) struct ScriptParser {
    splitter: Splitter,
    /// The command that takes the unfinished statement as its argument, and its line number.
    command: Option<(String, usize)>,
    /// The number of lines read.
    lines: usize,
    /// Whether a line break ends a statement that lacks only its `;`, as in rqlite's shell.
    is_by_line: bool,
}

impl ScriptParser {
    /// Creates a parser. With `is_by_line`, every `;` is optional.
    pub(crate) fn new(is_by_line: bool) -> Self {
        Self { is_by_line, ..Self::default() }
    }

    /// Adds a line and returns the items that it completes.
    pub(crate) fn push(&mut self, line: &str) -> Vec<Item> {
        self.lines += 1;
        let text = rq_text::line_without_mark(line).trim();
        if text.starts_with('#') && self.is_idle() {
            return Vec::new();
        }
        if self.is_idle() && is_command(text) {
            // Discard comments before the command.
            self.finish();
            if let Some(begin) = begin_of_sql(text).filter(|_| !self.is_by_line) {
                self.command = Some((text[..begin].to_owned(), self.lines));
                return self.take(&text[begin..]);
            }
            // Strip a `;` typed from habit, unless it is an argument, as in `.separator ;` and `.shell find … \;`.
            let shorter = text.trim_end_matches(';');
            let is_argument = shorter.ends_with(|c: char| c == '\\' || c.is_whitespace());
            let text = if is_argument { text } else { shorter }.to_owned();
            return vec![Item { kind: ItemKind::Command, text, line: self.lines }];
        }
        let mut items = self.take(line);
        if self.is_by_line && !self.is_idle() && self.missing() == ";" {
            items.extend(self.finish());
        }
        items
    }

    /// Adds input from the prompt, where `\g`, `\g FILE` and `\G` at the end of a line also end a statement. Each item
    /// is paired with whether `\G` requested line mode.
    pub(crate) fn push_typed(&mut self, typed: &str) -> Vec<(Item, bool)> {
        let mut items = Vec::new();
        for line in typed.split('\n') {
            if let Some((sql, file)) = self.split_at_file(line) {
                let mut ended = self.push(sql);
                ended.extend(self.finish());
                let text = format!("{ONCE_FOR_STATEMENT}{file}");
                ended.insert(
                    ended.len().saturating_sub(1),
                    Item { kind: ItemKind::Command, text, line: self.lines },
                );
                items.extend(ended.into_iter().map(|item| (item, false)));
                continue;
            }
            items.extend(self.push(line).into_iter().map(|item| (item, false)));
            let end = line.trim_end().rsplit_once('\\').map_or("", |(_, end)| end);
            let is_known = matches!(end, "g" | "G" | "gx");
            // psql's other terminators also end the statement, so that the error can explain them.
            if !is_known && !matches!(end, "gset" | "gexec" | "gdesc") {
                continue;
            }
            // Inside a string or comment, the terminator is not a token of its own.
            let last = tokens(self.open_text().trim_end()).last();
            if last.is_some_and(|last| last.text == end) && self.missing() == ";" {
                items.extend(self.finish().map(|mut item| {
                    if is_known {
                        item.text.truncate(item.text.rfind('\\').unwrap_or(item.text.len()));
                    }
                    (item, matches!(end, "G" | "gx"))
                }));
            }
        }
        items
    }

    /// Splits a line of SQL that ends with `\g FILE`.
    fn split_at_file<'a>(&self, line: &'a str) -> Option<(&'a str, &'a str)> {
        let (sql, file) = line.split_once("\\g ")?;
        // Inside a string or comment, the `g` is not a token of its own.
        let text = format!("{}{sql}\\g", self.open_text());
        let is_end =
            tokens(&text).last()?.is_word("g") && !(self.is_idle() && is_command(line.trim()));
        Some((sql, file.trim())).filter(|(_, file)| is_end && !file.is_empty())
    }

    /// Adds a line of SQL.
    fn take(&mut self, line: &str) -> Vec<Item> {
        self.splitter.push(line);
        self.splitter.push("\n");
        let mut items = Vec::new();
        while let Some(parsed) = self.splitter.next_segment() {
            match self.command.take() {
                Some(command) => items.push(with_sql(command, parsed.text)),
                None if parsed.is_empty => {}
                None => items.push(statement(parsed.text, self.lines)),
            }
        }
        items
    }

    /// Ends the input, and returns the last statement if it lacks its `;`.
    pub(crate) fn finish(&mut self) -> Option<Item> {
        let (lines, command) = (self.lines, self.command.take());
        let parsed = self.splitter.finish();
        if let Some(command) = command {
            return Some(with_sql(command, parsed.map_or("", |parsed| parsed.text)));
        }
        let parsed = parsed.filter(|parsed| !parsed.is_empty)?;
        Some(statement(parsed.text, lines))
    }

    /// Whether there is no unfinished statement.
    pub(crate) fn is_idle(&self) -> bool {
        self.command.is_none() && self.splitter.is_idle()
    }

    /// Checks whether the last typed line is a dot command inside an unfinished statement. If so, returns the lines
    /// above it and the command's name.
    pub(crate) fn misplaced_command<'a>(&self, typed: &'a str) -> Option<(&'a str, &'a str)> {
        let (above, line) = typed.split_at(typed.rfind('\n').map_or(0, |end| end + 1));
        let line = line.trim();
        if !is_command(line) || matches!(line.split(' ').next(), Some("\\g" | "\\G")) {
            return None;
        }
        let mut trial = Self { command: self.command.clone(), ..Self::new(self.is_by_line) };
        trial.take(self.open_text());
        let is_misplaced = trial.push_typed(above).is_empty()
            && !trial.is_idle()
            && matches!(trial.missing(), ";" | ")");
        line.split_whitespace().next().filter(|_| is_misplaced).map(|command| (above, command))
    }

    /// The text of the unfinished statement.
    pub(crate) fn open_text(&self) -> &str {
        self.splitter.pending()
    }

    /// Discards the unfinished statement and returns it as typed, including its command.
    pub(crate) fn take_unfinished(&mut self) -> String {
        let open = std::mem::replace(self, Self::new(self.is_by_line));
        let text = if open.is_idle() { "" } else { open.open_text().trim_start() };
        format!("{}{text}", open.command.as_ref().map_or("", |(command, _)| command))
    }

    /// What the unfinished statement still needs, short enough for a continuation prompt.
    pub(crate) fn waits_for(&self) -> &'static str {
        if self.open_text().len() > EXPLAINED_BYTES_MAX { ";" } else { self.missing() }
    }

    /// What the unfinished statement still needs, without the length limit.
    fn missing(&self) -> &'static str {
        let mut depth = 0_usize;
        for token in tokens(self.open_text()) {
            match token.kind {
                TokenKind::OpenParenthesis => depth += 1,
                TokenKind::CloseParenthesis => depth = depth.saturating_sub(1),
                TokenKind::Comment
                    if token.text.starts_with("/*") && !token.text.ends_with("*/") =>
                {
                    return "*/";
                }
                TokenKind::Illegal => match token.text.as_bytes()[0] {
                    b'\'' => return "'",
                    b'"' => return "\"",
                    b'`' => return "`",
                    b'[' => return "]",
                    _ => {}
                },
                // Only a trigger's body contains semicolons.
                TokenKind::Semicolon => return "END;",
                _ => {}
            }
        }
        if depth > 0 { ")" } else { ";" }
    }
}

/// Whether a line is a dot command; `.5` is a number. A backslash also starts a command, as in psql.
pub(crate) fn is_command(line: &str) -> bool {
    let mut letters = line.chars();
    let is_marked = matches!(letters.next(), Some('.' | '\\'));
    let word = line.trim_end_matches(';');
    is_marked && letters.next().is_none_or(|letter| !letter.is_ascii_digit())
        || ["exit", "quit", "help"].iter().any(|command| word.eq_ignore_ascii_case(command))
}

/// Finds the start of a command's SQL argument. Before the SQL, `--count` is a flag and not a comment.
fn begin_of_sql(line: &str) -> Option<usize> {
    let (name, rest) = line.split_once(char::is_whitespace)?;
    if !catalog::takes_sql(name) {
        return None;
    }
    let is_flag = |word: &str| {
        let name = word.strip_prefix("--").unwrap_or_default();
        name.starts_with(char::is_alphabetic)
            || word.starts_with(|c: char| c.is_ascii_digit() || c == '.')
    };
    let first = rest.split_whitespace().find(|word| !is_flag(word));
    let begin = first.map(|first| first.as_ptr().addr() - line.as_ptr().addr());
    // In psql, `\watch` repeats the previous statement.
    begin.or((name != "\\watch" && !line.ends_with(';')).then_some(line.len()))
}

/// Combines a command and its SQL argument into one item.
fn with_sql((command, line): (String, usize), sql: &str) -> Item {
    let sql = sql.trim_end().trim_end_matches(';');
    Item { kind: ItemKind::Command, text: (command + sql).trim_end().to_owned(), line }
}

/// Creates an item from a statement that ends on `last_line`.
fn statement(text: &str, last_line: usize) -> Item {
    let begin = tokens(text).find(|token| token.is_significant()).map_or(0, |token| token.start);
    let text = &text[begin..];
    let line_ends = text.strip_suffix('\n').unwrap_or(text).matches('\n').count();
    let line = last_line.saturating_sub(line_ends);
    Item { kind: ItemKind::Statement, text: text.trim().to_owned(), line }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a text and formats its items as `line:text`.
    fn cut(text: &str) -> Vec<String> {
        let mut script = ScriptParser::default();
        let mut items: Vec<_> = text.lines().flat_map(|line| script.push(line)).collect();
        items.extend(script.finish());
        items.iter().map(|item| format!("{}:{}", item.line, item.text)).collect()
    }

    #[test]
    fn backslash_g_ends_a_statement_except_in_strings_and_comments() {
        for (lines, expected) in [
            (["SELECT", "1\\G "], vec![("SELECT\n1", true)]),
            (["SELECT 1", "\\G"], vec![("SELECT 1", true)]),
            (["", "SELECT 1\\G\nSELECT 2\\g"], vec![("SELECT 1", true), ("SELECT 2", false)]),
            (["", ".watch --count 2 SELECT 1\\G"], vec![(".watch --count 2 SELECT 1", true)]),
            (["SELECT 'a", "b\\G"], vec![]),
            (["", "SELECT 1 -- \\G"], vec![]),
        ] {
            let mut script = ScriptParser::new(false);
            let [_, items] = lines.map(|line| {
                assert_eq!(script.misplaced_command(line), None);
                script.push_typed(line)
            });
            let found = items.iter().map(|(item, is_vertical)| (item.text.trim(), *is_vertical));
            assert_eq!(found.collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn statements_end_at_semicolons_and_commands_with_their_line() {
        for (text, expected) in [
            ("SELECT 1; SELECT\n2;\nSELECT 3", vec!["1:SELECT 1;", "1:SELECT\n2;", "3:SELECT 3"]),
            ("-- c\n\n.mode csv;\nSELECT\n.5;", vec!["3:.mode csv", "4:SELECT\n.5;"]),
            ("SELECT '\n.mode csv\n';", vec!["1:SELECT '\n.mode csv\n';"]),
            (
                "CREATE TRIGGER t AFTER INSERT ON a BEGIN\nSELECT 1;\nEND;\nquit",
                vec!["1:CREATE TRIGGER t AFTER INSERT ON a BEGIN\nSELECT 1;\nEND;", "4:quit"],
            ),
            ("\u{feff}.tables\n/* a;\n*/ ;;", vec!["1:.tables"]),
            (".5", vec!["1:.5"]),
            (".separator ;\n.shell x \\;", vec!["1:.separator ;", "2:.shell x \\;"]),
            (
                "\n.at weak SELECT\n';',\n.5 ; SELECT 2;\n.explain\n.diff SELECT 1",
                vec![
                    "2:.at weak SELECT\n';',\n.5",
                    "4:SELECT 2;",
                    "5:.explain",
                    "6:.diff SELECT 1",
                ],
            ),
            (
                ".watch 1 --count 2\n-- ;\nSELECT 1;\n.watch --count 2 SELECT 1;\n.tables",
                vec![
                    "1:.watch 1 --count 2\n-- ;\nSELECT 1",
                    "4:.watch --count 2 SELECT 1",
                    "5:.tables",
                ],
            ),
            ("/* c */\n\nSELECT 1\n\n", vec!["3:SELECT 1"]),
        ] {
            assert_eq!(cut(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_command_inside_an_unfinished_statement_is_detected() {
        for (text, line, expected) in [
            ("SELECT 1", " .tables x", Some(".tables")),
            ("SELECT 1", "\\q", Some("\\q")),
            ("SELECT 1", ".5", None),
            ("", "SELECT 1,\n.exit", Some(".exit")),
            ("", "SELECT 1;\n.exit", None),
            ("", ".tables\n.exit", None),
            ("SELECT '", ".tables", None),
            ("SELECT 1;", ".tables", None),
            (&format!("SELECT '{}", "long".repeat(10_000)), ".tables", None),
        ] {
            let mut script = ScriptParser::default();
            script.push(text);
            let found = script.misplaced_command(line).map(|(_, command)| command);
            assert_eq!(found, expected, "{text} {line}");
        }
    }

    #[test]
    fn backslash_g_with_a_file_redirects_the_result() {
        for (typed, expected) in [
            ("SELECT 1\n\\g a.csv", "\\once a.csv|SELECT 1"),
            ("SELECT 1; \\g a.csv", "\\once a.csv|SELECT 1;"),
            ("SELECT 1; SELECT 2 \\g |wc", "SELECT 1;|\\once |wc|SELECT 2"),
            ("SELECT '\\g a'; -- \\g b", "SELECT '\\g a';"),
            ("SELECT 1 \\gx\nSELECT 2 \\gset", "SELECT 1 |SELECT 2 \\gset"),
            (".print \\g a", ".print \\g a"),
        ] {
            let items = ScriptParser::default().push_typed(typed);
            assert_eq!(
                items.iter().map(|(item, _)| &*item.text).collect::<Vec<_>>().join("|"),
                expected
            );
        }
    }

    #[test]
    fn an_unfinished_statement_reports_what_is_missing() {
        for (text, expected) in [
            ("SELECT 1", ";"),
            ("SELECT (1, (2)", ")"),
            ("SELECT 'it''s", "'"),
            ("SELECT 1; SELECT \"a", "\""),
            ("SELECT 1 /* why", "*/"),
            ("CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1;", "END;"),
        ] {
            let mut script = ScriptParser::default();
            script.push(text);
            assert_eq!(script.waits_for(), expected, "{text:?} left {:?}", script.open_text());
        }
    }
}
