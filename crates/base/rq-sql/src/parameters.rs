//! Finds the parameters of SQL statements, and those that a request leaves without a value.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Parameter, Statement, Value, ValueRef,
    frozen::unicode::is_letter,
    literal,
    split::{has_several, statements},
    token::{TokenKind, tokens},
};

/// The highest number of a parameter (`SQLITE_MAX_VARIABLE_NUMBER`).
const NUMBER_MAX: usize = 32_766;

/// The names of a statement's parameters by position, with their prefixes, as SQLite numbers them. `?`, and a number
/// that is left out, have no name.
pub fn parameters(sql: &str) -> Vec<Option<&str>> {
    let mut names = Vec::new();
    if !sql.bytes().any(|byte| matches!(byte, b'?' | b':' | b'@' | b'$' | b'#')) {
        return names;
    }
    let mut seen_names = BTreeSet::new();
    for token in tokens(sql).filter(|token| token.kind == TokenKind::Variable) {
        match token.text.strip_prefix('?').map(|digits| (digits, digits.parse::<usize>())) {
            Some(("", _)) => names.push(None),
            Some((_, Ok(number @ 1..=NUMBER_MAX))) => {
                names.resize(names.len().max(number), None);
                names[number - 1].get_or_insert(token.text);
            }
            // SQLite rejects the number.
            Some(_) => {}
            None => names.extend(seen_names.insert(token.text).then_some(Some(token.text))),
        }
    }
    names
}

/// The text of a statement string with its values in place of its parameters, for people to read.
/// A parameter without a value stays as it is. What exceeds `bytes_max` is replaced by `…`.
pub fn with_values(statement: &Statement, bytes_max: usize) -> String {
    let sql = &statement.sql[..statement.sql.floor_char_boundary(bytes_max)];
    let mut text = String::new();
    let mut numbering = Numbering::default();
    // Each statement of the string takes one value per parameter, and sees all named values.
    let mut values = statement.parameters.as_slice();
    for token in tokens(sql) {
        let mut value = None;
        if token.kind == TokenKind::Variable {
            let position = numbering.position(token.text);
            let own = position.and_then(|position| values.get(position));
            let name = token.text.strip_prefix([':', '@', '$']);
            let named = || {
                let name = name?;
                statement.parameters.iter().rfind(|value| name_of(value) == Some(name))
            };
            value = own.filter(|value| name_of(value).is_none()).or_else(named);
        } else if token.text == ";" {
            values = values.get(std::mem::take(&mut numbering).count..).unwrap_or_default();
        }

        match value {
            Some(parameter) => text += &literal::readable(beginning(&parameter.value, bytes_max)),
            None => text += token.text,
        }
        if text.len() > bytes_max {
            break;
        }
    }

    if text.len() > bytes_max || sql.len() < statement.sql.len() {
        text.truncate(text.floor_char_boundary(bytes_max));
        text.push('…');
    }
    text
}

/// Assigns positions to the parameters of one statement, as SQLite does.
#[derive(Default)]
struct Numbering<'a> {
    count: usize,
    named: BTreeMap<&'a str, usize>,
}

impl<'a> Numbering<'a> {
    /// The position of the next parameter in the text, from 0; `None` if SQLite rejects its number.
    fn position(&mut self, parameter: &'a str) -> Option<usize> {
        let position = match parameter.strip_prefix('?') {
            Some("") => self.count,
            Some(digits) => digits.parse::<usize>().ok()?.checked_sub(1)?,
            None => *self.named.entry(parameter).or_insert(self.count),
        };
        self.count = self.count.max(position + 1);
        Some(position)
    }
}

/// Shortens a text or a BLOB to about `bytes_max`, without splitting a character.
fn beginning(value: &Value, bytes_max: usize) -> ValueRef<'_> {
    match value {
        Value::Text(text) if text.len() > bytes_max => {
            let is_continuation = |index: &usize| text[*index] & 0xc0 == 0x80;
            let end = (bytes_max..text.len()).take(4).find(|index| !is_continuation(index));
            ValueRef::Text(&text[..end.unwrap_or(bytes_max)])
        }
        Value::Blob(blob) if blob.len() > bytes_max => ValueRef::Blob(&blob[..bytes_max]),
        _ => value.as_ref(),
    }
}

/// The first parameter to which the engine would bind none of the statement's values, as it is written in the SQL.
///
/// Returns `None` where the engine has its own error: for too few values, and for an invalid name.
pub fn without_value(statement: &Statement) -> Option<String> {
    // Positional values leave no gap.
    let names: BTreeSet<_> = statement.parameters.iter().filter_map(name_of).collect();
    if names.is_empty() || names.iter().any(|name| !name.starts_with(is_letter)) {
        return None;
    }

    // Each statement of the string takes one value per parameter, and sees all named values.
    let mut values = statement.parameters.as_slice();
    for span in statements(&statement.sql) {
        let parameters = parameters(span.text);
        let (own, rest) = values.split_at_checked(parameters.len())?;
        values = rest;
        for (index, (parameter, value)) in parameters.into_iter().zip(own).enumerate() {
            let name = parameter.and_then(|parameter| parameter.strip_prefix([':', '@', '$']));
            if name_of(value).is_some() && !name.is_some_and(|name| names.contains(name)) {
                return Some(parameter.map_or_else(|| format!("?{}", index + 1), str::to_owned));
            }
        }
    }
    None
}

/// A name that has different values in a string of several statements. Every statement sees all named values, so the
/// engine would give one statement the value of another.
pub fn ambiguous_name(statement: &Statement) -> Option<&str> {
    let mut values = BTreeMap::new();
    let name = statement.parameters.iter().find_map(|parameter| {
        let name = name_of(parameter)?;
        (*values.entry(name).or_insert(&parameter.value) != &parameter.value).then_some(name)
    })?;
    has_several(&statement.sql).then_some(name)
}

/// The name by which a value is bound. An empty name makes it positional.
fn name_of(value: &Parameter) -> Option<&str> {
    value.name.as_deref().filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_numbered_as_in_sqlite() {
        assert_eq!(
            parameters("SELECT ?, :a, ?5, '?', :a, @a, ?2, ?1, ? -- :b"),
            [Some("?1"), Some(":a"), None, None, Some("?5"), Some("@a"), None]
        );
        assert_eq!(parameters("SELECT ?0, ?99999999999999999999999"), []);
    }

    #[test]
    fn a_parameter_needs_a_value_of_its_name_or_at_its_position() {
        // An empty name is that of a positional value.
        for (sql, names, expected) in [
            ("SELECT :a, @b, $c, :a", &["c", "b", "a", "unused"][..], None),
            ("SELECT :a, ?, ':x' -- :y", &["a", ""], None),
            ("SELECT :a, :b", &["", "b"], None),
            ("SELECT :a; SELECT :b", &["b", "a"], None),
            ("SELECT :a, :b", &["a"], None),
            ("SELECT :a", &[":a"], None),
            ("SELECT :email", &["Email"], Some(":email")),
            ("SELECT @a, $b", &["a", "c"], Some("$b")),
            ("SELECT ?, :a", &["a", ""], Some("?1")),
            ("SELECT ?1", &["a"], Some("?1")),
            ("SELECT #a", &["a"], Some("#a")),
            ("SELECT :a; SELECT :b", &["a", "a"], Some(":b")),
        ] {
            let value =
                |name: &&str| Parameter { name: Some((*name).to_owned()), value: Value::Null };
            let statement =
                Statement { sql: sql.to_owned(), parameters: names.iter().map(value).collect() };
            assert_eq!(without_value(&statement).as_deref(), expected, "{sql}");
        }
    }
}
