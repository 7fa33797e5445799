//! Parses SQL scripts with variables, and generates encoded statements from them.
//!
//! A line that starts with a backslash is a command: `\set` defines a variable, and `\level` sets the read consistency
//! level. Everything else is SQL, all of which is sent in each request. A variable is bound as a named parameter, with
//! a new value for each request.

use std::{ops::RangeInclusive, time::Duration};

use clap::ValueEnum as _;
use fastrand::Rng;
use rq_api::{
    params::{Level, Params},
    paths,
};
use rq_client::Effect;
use rq_sql::{
    classify::{Kind, first_keyword, kind},
    split::statements,
    token::{Token, TokenKind, tokens},
};
use rq_terminal::level::ReadLevel;

use super::hrana;
use crate::cli::{BenchLoad, Workload};

/// The maximum length of a random string.
const TEXT_MAX: i64 = 1 << 20;

/// Marks the place of a returned integer in a generated statement. JSON escapes this character.
pub(super) const RETURNED_MARK: char = '\0';

/// A script, ready to be sent.
#[derive(Clone, Debug)]
pub(super) struct Script {
    /// Its name in messages.
    pub(super) name: String,
    /// Its frequency relative to other scripts.
    pub(super) weight: u32,
    /// The path and query of its requests.
    pub(super) target: String,
    /// Whether it writes.
    pub(super) effect: Effect,
    /// Whether the node queues its writes.
    pub(super) is_queued: bool,
    /// How its statements are sent.
    pub(super) delivery: Delivery,
    /// The read level of its Hrana requests, which is a header.
    pub(super) level: Option<&'static str>,
    /// The encoded statement that begins it as an interactive transaction.
    pub(super) begin: &'static str,
    /// How long an interactive transaction waits after each statement.
    pub(super) pause: Duration,
    variables: Vec<Variable>,
    /// One copy of the statements, each encoded for a request body.
    statements: Vec<Vec<Part>>,
    batch: u32,
}

/// How the statements of a script reach the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    /// In one request to `/db/*`.
    Native,
    /// In one Hrana request, each as a transaction of its own.
    Separate,
    /// In one Hrana request, as one transaction.
    Atomic,
    /// As one transaction, with a Hrana request for each.
    Interactive,
}

impl Delivery {
    /// The delivery that the flags choose.
    pub(super) fn of(load: &BenchLoad) -> Self {
        match (load.hrana, load.transaction) {
            _ if load.interactive || load.concurrent || load.pause.is_some() => Self::Interactive,
            (_, false) if load.workload == Workload::Tpcb => Self::Interactive,
            (false, _) => Self::Native,
            (true, false) => Self::Separate,
            (true, true) => Self::Atomic,
        }
    }

    /// Its name in a report, if it uses Hrana.
    pub(super) fn hrana_name(self) -> Option<&'static str> {
        match self {
            Self::Native => None,
            Self::Separate => Some("statements"),
            Self::Atomic => Some("atomic"),
            Self::Interactive => Some("interactive"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Variable {
    name: String,
    source: Generator,
}

/// Generates the values of a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Generator {
    /// Uniformly distributed integers.
    Numbers(RangeInclusive<i64>),
    /// Random strings of this many letters.
    Letters(usize),
    /// The integer that an earlier statement of the transaction has returned.
    Returned,
}

/// A fragment of a request body.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    /// The value of a variable, by its position.
    Value(usize),
}

/// Whether a statement reads or writes, judged by its first keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Reads,
    Writes,
    Either,
}

impl Script {
    /// Parses a script.
    ///
    /// # Errors
    /// The first error, as `LINE: message`.
    pub(super) fn parse(
        name: &str,
        weight: u32,
        text: &str,
        load: &BenchLoad,
    ) -> Result<Self, String> {
        let mut variables = Vec::new();
        let mut level = load.level;
        // Replace commands with empty lines to preserve line numbers.
        let mut sql = String::new();
        for (index, line) in text.lines().enumerate() {
            match line.trim_start().strip_prefix('\\') {
                Some(command) => run(command.trim(), &mut variables, &mut level)
                    .map_err(|reason| format!("{}: {reason}", index + 1))?,
                None => sql.push_str(line),
            }
            sql.push('\n');
        }
        let delivery = Delivery::of(load);
        let (mut encoded, mut ways) = (Vec::new(), Vec::new());
        for part in statements(&sql).filter(|part| !part.is_empty) {
            let first = tokens(part.text).find(Token::is_significant);
            let start = first.map_or(0, |token| token.start);
            let statement = part.text[start..].trim_end();
            let line = sql[..part.start + start].matches('\n').count() + 1;
            let used = variables_of(statement, &variables);
            let used = used.map_err(|reason| format!("{line}: {reason}"))?;
            if delivery != Delivery::Interactive
                && used.iter().any(|(_, variable)| variable.source == Generator::Returned)
            {
                return Err(format!("{line}: returned() requires --interactive"));
            }
            let encode = if delivery == Delivery::Native { encode } else { encode_for_hrana };
            encoded.push(encode(statement, &used));
            ways.push(access(statement));
        }
        if ways.is_empty() {
            return Err("1: the script contains no statements".to_owned());
        }
        let (path, effect) = if ways.iter().all(|access| *access == Access::Reads) {
            (paths::QUERY, Effect::Read)
        } else if ways.iter().all(|access| *access == Access::Writes) {
            (paths::EXECUTE, Effect::Write)
        } else {
            (paths::REQUEST, Effect::Write)
        };
        let (level, is_native) = (Level::from(level), delivery == Delivery::Native);
        if !is_native && level == Level::Auto {
            return Err("1: Hrana has no read consistency level auto; choose another".to_owned());
        }
        let is_queued = load.queue && path == paths::EXECUTE;
        // A transaction that reads before it writes takes the lock at BEGIN, or concurrent ones would abort each other.
        let locks_early = effect == Effect::Write && ways[0] != Access::Writes;
        let begin = if load.concurrent {
            hrana::BEGIN_CONCURRENT
        } else if locks_early {
            hrana::BEGIN_IMMEDIATE
        } else {
            hrana::BEGIN
        };
        Ok(Self {
            name: name.to_owned(),
            weight,
            target: if is_native { target(path, level, load) } else { hrana::PIPELINE.to_owned() },
            effect,
            is_queued,
            delivery,
            level: (!is_native).then(|| level.name()),
            begin,
            pause: load.pause.unwrap_or_default(),
            variables,
            statements: encoded,
            batch: load.batch,
        })
    }

    /// Generates the encoded statements of the next request or transaction.
    pub(super) fn generate(&self, random: &mut Rng) -> Vec<String> {
        let mut generated = Vec::with_capacity(self.statements.len() * self.batch as usize);
        for _ in 0..self.batch {
            let values: Vec<_> = self.variables.iter().map(|it| it.source.next(random)).collect();
            for parts in &self.statements {
                let texts = parts.iter().map(|part| match part {
                    Part::Text(text) => text.as_str(),
                    Part::Value(index) => values[*index].as_str(),
                });
                generated.push(texts.collect());
            }
        }
        generated
    }
}

/// The path and query of a request to `/db/*`.
fn target(path: &str, level: Level, load: &BenchLoad) -> String {
    let queue = load.queue && path == paths::EXECUTE;
    let mut params =
        Params { transaction: load.transaction, queue, wait: queue, ..Params::default() };
    if path != paths::EXECUTE {
        params.level = level;
    }
    let query = params.encode();
    if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") }
}

impl Generator {
    /// Generates a value, as JSON.
    fn next(&self, random: &mut Rng) -> String {
        match self {
            Self::Numbers(range) => random.i64(range.clone()).to_string(),
            Self::Returned => RETURNED_MARK.to_string(),
            Self::Letters(length) => {
                let mut text = String::with_capacity(length + 2);
                text.push('"');
                text.extend((0..*length).map(|_| random.lowercase()));
                text.push('"');
                text
            }
        }
    }
}

/// Executes a backslash command.
fn run(command: &str, variables: &mut Vec<Variable>, level: &mut ReadLevel) -> Result<(), String> {
    let (word, rest) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
    match word {
        "set" => {
            let variable = variable(rest.trim())?;
            if variables.iter().any(|other| other.name == variable.name) {
                return Err(format!("{} is already set", variable.name));
            }
            variables.push(variable);
        }
        "level" => {
            *level = ReadLevel::from_str(rest.trim(), true).map_err(|_| {
                let levels = ReadLevel::value_variants().iter();
                let names = levels.filter_map(|level| level.to_possible_value());
                let names: Vec<_> = names.map(|value| value.get_name().to_owned()).collect();
                format!(
                    "{:?} is not a read consistency level; the levels are: {}",
                    rest.trim(),
                    names.join(", ")
                )
            })?;
        }
        _ => return Err(format!(r"there is no \{word}; there are \set and \level")),
    }
    Ok(())
}

/// Parses the arguments of `\set`.
fn variable(text: &str) -> Result<Variable, String> {
    let wrong = || r"write \set NAME random(1, 100) or \set NAME text(20)".to_owned();
    let (name, value) = text.split_once(char::is_whitespace).ok_or_else(wrong)?;
    if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
        return Err(format!("{name:?} is not a valid name: use only letters, digits and _"));
    }
    let (function, arguments) =
        value.trim().strip_suffix(')').and_then(|value| value.split_once('(')).ok_or_else(wrong)?;
    if (function.trim(), arguments.trim()) == ("returned", "") {
        return Ok(Variable { name: name.to_owned(), source: Generator::Returned });
    }
    let numbers = arguments.split(',').map(|number| {
        number.trim().parse().map_err(|_| format!("{:?} is not an integer", number.trim()))
    });
    let numbers: Vec<i64> = numbers.collect::<Result<_, _>>()?;
    let source = match (function.trim(), numbers.as_slice()) {
        ("random", [low, high]) if low <= high => Generator::Numbers(*low..=*high),
        ("random", [low, high]) => return Err(format!("{low} is greater than {high}")),
        ("text", [length @ 1..=TEXT_MAX]) => {
            Generator::Letters(usize::try_from(*length).map_err(|error| error.to_string())?)
        }
        ("text", [_]) => return Err(format!("the text length must be between 1 and {TEXT_MAX}")),
        _ => return Err(wrong()),
    };
    Ok(Variable { name: name.to_owned(), source })
}

/// Checks a statement, and returns the variables that it uses, with their positions.
fn variables_of<'a>(
    statement: &str,
    variables: &'a [Variable],
) -> Result<Vec<(usize, &'a Variable)>, String> {
    if matches!(
        kind(statement),
        Kind::Begin
            | Kind::Commit
            | Kind::Rollback
            | Kind::RollbackTo { .. }
            | Kind::Savepoint { .. }
            | Kind::Release { .. }
    ) {
        let advice = "use --transaction or --interactive to run the script as a transaction";
        return Err(format!("{} is not allowed here: {advice}", statement.trim_end_matches(';')));
    }
    let mut used = Vec::new();
    for token in tokens(statement).filter(|token| token.kind == TokenKind::Variable) {
        let name = token.text.strip_prefix(':').ok_or_else(|| {
            format!("{} is not a script variable; use :name and \\set name", token.text)
        })?;
        let index = variables.iter().position(|variable| variable.name == name);
        let index =
            index.ok_or_else(|| format!(r":{name} has no value: there is no \set {name}"))?;
        if !used.contains(&index) {
            used.push(index);
        }
    }
    Ok(used.into_iter().map(|index| (index, &variables[index])).collect())
}

/// Encodes a statement for `/db/*`, with its variables as named parameters.
fn encode(statement: &str, used: &[(usize, &Variable)]) -> Vec<Part> {
    let sql = serde_json::Value::from(statement).to_string();
    if used.is_empty() {
        return vec![Part::Text(sql)];
    }
    let mut parts = vec![Part::Text(format!("[{sql},{{"))];
    for (position, (index, Variable { name, .. })) in used.iter().enumerate() {
        let separator = if position == 0 { "" } else { "," };
        parts.extend([Part::Text(format!(r#"{separator}"{name}":"#)), Part::Value(*index)]);
    }
    parts.push(Part::Text("}]".to_owned()));
    parts
}

/// Like [`encode`], for Hrana.
fn encode_for_hrana(statement: &str, used: &[(usize, &Variable)]) -> Vec<Part> {
    let sql = serde_json::Value::from(statement);
    let mut parts = vec![Part::Text(format!(r#"{{"sql":{sql},"named_args":["#))];
    for (position, (index, Variable { name, source })) in used.iter().enumerate() {
        let separator = if position == 0 { "" } else { "," };
        // Integers are sent as strings.
        let (kind, quote) = match source {
            Generator::Numbers(_) | Generator::Returned => ("integer", "\""),
            Generator::Letters(_) => ("text", ""),
        };
        let before =
            format!(r#"{separator}{{"name":":{name}","value":{{"type":"{kind}","value":{quote}"#);
        parts.extend([Part::Text(before), Part::Value(*index), Part::Text(format!("{quote}}}}}"))]);
    }
    parts.push(Part::Text("]}".to_owned()));
    parts
}

/// Classifies a statement by its first keyword. Ambiguous ones go to the endpoint that accepts reads and writes.
fn access(statement: &str) -> Access {
    let first = first_keyword(statement).unwrap_or_default().to_ascii_lowercase();
    match first.as_str() {
        "select" | "values" | "explain" => Access::Reads,
        "with" | "pragma" => Access::Either,
        _ => Access::Writes,
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};
    use serde_json::{Value, json};

    use super::*;

    fn load(words: &[&str]) -> BenchLoad {
        let command = BenchLoad::augment_args(clap::Command::new("bench"));
        let words = ["bench"].iter().chain(words);
        BenchLoad::from_arg_matches(&command.try_get_matches_from(words).unwrap()).unwrap()
    }

    #[test]
    fn each_request_gets_new_variable_values() {
        let text = "-- c\n\\set id random(5, 6)\r\n  \\set name text(3)\n\
                    UPDATE t SET a = ':x',\n b = :name WHERE id = :id OR id = :id; DELETE FROM \"t\"\n";
        let script =
            Script::parse("s", 1, text, &load(&["--batch", "2", "--transaction"])).unwrap();
        assert_eq!(script.target, "/db/execute?transaction");
        let mut random = Rng::with_seed(7);
        let mut seen = std::collections::BTreeSet::new();
        for _ in 0..50 {
            let body = format!("[{}]", script.generate(&mut random).join(","));
            let statements: Value = serde_json::from_str(&body).unwrap();
            assert_eq!(statements.as_array().unwrap().len(), 4);
            assert_eq!(statements[1], json!("DELETE FROM \"t\""));
            let update = &statements[2];
            assert_eq!(update[0], "UPDATE t SET a = ':x',\n b = :name WHERE id = :id OR id = :id;");
            let id = update[1]["id"].as_i64().unwrap();
            assert!((5..=6).contains(&id), "{update}");
            assert_eq!(update[1]["name"].as_str().unwrap().len(), 3);
            seen.insert(id);
        }
        assert_eq!(seen.len(), 2, "all values are the same");
    }

    #[test]
    fn the_endpoint_depends_on_the_statements() {
        for (text, words, target) in [
            ("SELECT 1; VALUES (2)", &["--level", "none"][..], "/db/query?level=none"),
            ("\\level strong\nSELECT 1", &["--level", "none"], "/db/query?level=strong"),
            ("SELECT 1", &["--queue"], "/db/query"),
            ("INSERT INTO t VALUES (1)", &["--queue", "--level", "none"], "/db/execute?queue&wait"),
            ("SELECT 1; DELETE FROM t", &["--level", "none"], "/db/request?level=none"),
            ("WITH a AS (SELECT 1) DELETE FROM t", &["--queue"], "/db/request"),
        ] {
            let script = Script::parse("s", 1, text, &load(words)).unwrap();
            assert_eq!(script.target, target, "{text}");
            assert_eq!(script.effect == Effect::Read, target.starts_with("/db/query"), "{text}");
        }
    }

    #[test]
    fn script_errors_include_the_line_number() {
        for (text, expected) in [
            ("", "1: the script contains no statements"),
            ("-- only this\n;", "1: the script contains no statements"),
            ("\\sleep 5\nSELECT 1", r"1: there is no \sleep; there are \set and \level"),
            ("\n\\set id\nSELECT 1", r"2: write \set NAME random(1, 100)"),
            ("\\set id 5", r"1: write \set NAME"),
            ("\\set id random(1, 10 * :scale)", "1: \"10 * :scale\" is not an integer"),
            ("\\set id random(2, 1)", "1: 2 is greater than 1"),
            ("\\set a-b random(1, 2)", "1: \"a-b\" is not a valid name"),
            ("\\set a text(0)", "1: the text length must be between 1 and"),
            ("\\set a text(1)\n\\set a text(2)", "2: a is already set"),
            (
                "\\level week\nSELECT 1",
                "1: \"week\" is not a read consistency level; the levels are: none, weak",
            ),
            ("SELECT 1;\n\nSELECT\n :id", r"3: :id has no value: there is no \set id"),
            ("\\set id returned()\nSELECT :id", "2: returned() requires --interactive"),
            ("SELECT ?", "1: ? is not a script variable"),
            ("BEGIN;\nSELECT 1;\nEND;", "1: BEGIN is not allowed here"),
        ] {
            let reason = Script::parse("s", 1, text, &load(&[])).unwrap_err();
            assert!(reason.starts_with(expected), "{text:?}: {reason}");
        }
    }
}
