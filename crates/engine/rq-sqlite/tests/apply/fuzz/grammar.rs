//! Expands the rules of `sql.grammar`. The functions, PRAGMAs and modules are those that SQLite itself lists.

use std::collections::HashMap;

use rq_sql::{Outcome, Value};

use crate::{
    harness::{Engine, unified},
    hostile::Rng,
};

/// From this depth on, each rule takes its first alternative.
const DEPTH_MAX: usize = 7;

/// The alternatives of each rule.
pub(crate) struct Grammar(HashMap<&'static str, Vec<String>>);

impl Grammar {
    pub(crate) fn new() -> Self {
        let mut rules: HashMap<_, Vec<String>> = HashMap::new();
        let mut name = "";
        for line in
            include_str!("sql.grammar").lines().filter(|it| !it.is_empty() && !it.starts_with('#'))
        {
            match line.strip_prefix("  ") {
                Some(line) => {
                    rules.entry(name).or_default().extend(line.split(" | ").map(str::to_owned));
                }
                None => name = line,
            }
        }
        let mut engine = Engine::new();
        let mut list = |pragma, describe: fn(&[Value]) -> String| {
            let Outcome::Rows(rows) = engine.run(unified(&[pragma])).remove(0) else {
                panic!("{pragma}")
            };
            let mut alternatives: Vec<_> = rows.rows.iter().map(|row| describe(row)).collect();
            alternatives.sort();
            alternatives
        };
        rules.insert("pragma", list("PRAGMA pragma_list", |row| text(&row[0])));
        rules.insert("module", list("PRAGMA module_list", |row| text(&row[0])));
        rules.insert("call", list("PRAGMA function_list", call));
        rules.insert("", vec![String::new()]);
        Self(rules)
    }

    pub(crate) fn alternatives(&self, rule: &str) -> Vec<&str> {
        self.0
            .get(rule)
            .unwrap_or_else(|| panic!("no rule {rule}"))
            .iter()
            .map(String::as_str)
            .collect()
    }

    pub(crate) fn statement(&self, dice: &mut Rng) -> String {
        let mut sql = String::new();
        self.expand("statement", 0, dice, &mut sql);
        sql
    }

    fn expand(&self, rule: &str, depth: usize, dice: &mut Rng, sql: &mut String) {
        let alternatives = self.alternatives(rule);
        let mut rest = if depth < DEPTH_MAX { dice.pick(&alternatives) } else { alternatives[0] };
        while let Some((literal, reference)) = rest.split_once('{') {
            let (rule, tail) = reference.split_once('}').unwrap();
            sql.push_str(literal);
            self.expand(rule, depth + 1, dice, sql);
            rest = tail;
        }
        sql.push_str(rest);
    }
}

/// A call of the function in a row of `PRAGMA function_list`.
fn call(row: &[Value]) -> String {
    let arguments = match row[4] {
        Value::Integer(count @ 0..) => vec!["{expr}"; usize::try_from(count).unwrap()].join(", "),
        _ => "{exprs}".to_owned(),
    };
    let window = if text(&row[2]) == "w" { " {over}" } else { "" };
    format!("\"{}\"({arguments}){window}", text(&row[0]))
}

fn text(value: &Value) -> String {
    let Value::Text(text) = value else { panic!("{value:?}") };
    String::from_utf8_lossy(text.as_ref()).into_owned()
}
