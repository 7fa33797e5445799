//! Bind parameters. Their values are sent separately from the SQL, never interpolated into it.

use std::collections::BTreeMap;

use rq_client::{Parameter, Statement, Value};
use rq_sql::{
    ValueRef,
    literal::{decode_hex, readable},
    token::{TokenKind, tokens},
};
use rq_terminal::failure::{Exit, Failure};

/// SQLite's limit on the number of parameters in a statement.
const VARIABLES_MAX: usize = 32_766;

/// Parameter values by name, without the prefix character. The name of `?1` is `1`.
pub(crate) type Parameters = BTreeMap<String, Value>;

/// Creates a statement with values bound to its parameters.
///
/// # Errors
/// A parameter has no value.
pub(crate) fn bind(sql: &str, values: &Parameters) -> Result<Statement, Failure> {
    bind_with_default(sql, values, None)
}

/// Like [`bind`], but a parameter without a value is NULL.
///
/// # Errors
/// Such a parameter is really the operator `::` of PostgreSQL.
pub(crate) fn bind_or_null(sql: &str, values: &Parameters) -> Result<Statement, Failure> {
    bind_with_default(sql, values, Some(&Value::Null))
}

fn bind_with_default(
    sql: &str,
    values: &Parameters,
    default: Option<&Value>,
) -> Result<Statement, Failure> {
    // The name at each position: `None` if the position is unused, and empty for `?`.
    let mut names: Vec<Option<&str>> = Vec::new();
    for token in tokens(sql).filter(|token| token.kind == TokenKind::Variable) {
        let name = &token.text[1..];
        match (token.text.as_bytes()[0], name.parse::<usize>()) {
            (b'?', Ok(number)) if (1..=VARIABLES_MAX).contains(&number) => {
                names.resize(names.len().max(number), None);
                names[number - 1].get_or_insert("");
            }
            (b'?', _) => names.push(Some("")),
            _ if names.contains(&Some(name)) => {}
            _ => names.push(Some(name)),
        }
    }
    let mut statement = Statement::new(sql);
    for (index, name) in names.into_iter().enumerate() {
        let Some(name) = name else {
            statement.parameters.push(Parameter { name: None, value: Value::Null });
            continue;
        };
        let key = if name.is_empty() { (index + 1).to_string() } else { name.to_owned() };
        let is_cast = || sql.contains(&format!("::{key}"));
        let Some(value) = values.get(&key).or_else(|| default.filter(|_| !is_cast())) else {
            if is_cast() {
                let message = format!("SQLite has no :: operator; use CAST(VALUE AS {key})");
                return Err(Failure::new(Exit::Usage, message));
            }
            let known: Vec<_> = values.keys().map(String::as_str).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            let message = format!(
                "parameter {key} has no value; set it with .param set {key} VALUE or --param {key}=VALUE (currently set: {known})"
            );
            return Err(Failure::new(Exit::Usage, message));
        };
        let name = (!name.is_empty()).then(|| name.to_owned());
        statement.parameters.push(Parameter { name, value: value.clone() });
    }
    Ok(statement)
}

/// Returns a parameter's name without the prefix character, or `None` if the name is invalid.
pub(crate) fn name(text: &str) -> Option<&str> {
    let name = text.strip_prefix([':', '@', '$', '?']).unwrap_or(text);
    let variable = format!(":{name}");
    let mut found = tokens(&variable);
    let is_whole = found.next()?.kind == TokenKind::Variable && found.next().is_none();
    is_whole.then_some(name)
}

/// Parses `NAME=VALUE`.
///
/// # Errors
/// The `=` is missing, or the name is invalid.
pub(crate) fn assignment(text: &str) -> Result<(String, Value), String> {
    let (variable, text) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    let name =
        name(variable).ok_or_else(|| format!("{variable:?} is not a valid parameter name"))?;
    Ok((name.to_owned(), value(text)))
}

/// Parses a value: a number, `NULL`, a quoted SQL string or a BLOB literal. Anything else is taken as a string
/// verbatim.
pub(crate) fn value(text: &str) -> Value {
    let of_bytes = text.strip_prefix("CAST(").and_then(|rest| rest.strip_suffix(" AS TEXT)"));
    if let Some(Value::Blob(bytes)) = of_bytes.map(value) {
        return Value::Text(bytes);
    }
    let mut found = tokens(text);
    if let (Some(token), None) = (found.next(), found.next()) {
        match token.kind {
            TokenKind::Blob => {
                return Value::Blob(decode_hex(&text[2..text.len() - 1]).unwrap_or_default());
            }
            TokenKind::String => return Value::text(token.name().unwrap_or_default()),
            TokenKind::Word if token.is_word("null") => return Value::Null,
            _ => {}
        }
    }
    // Text that would not round-trip as a number, like 007, stays text.
    if let Some(integer) = text.parse::<i64>().ok().filter(|integer| integer.to_string() == text) {
        return Value::Integer(integer);
    }
    let digits = text.trim_start_matches('-');
    let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
        && text.contains(['.', 'e', 'E'])
        && (digits.starts_with("0.") || !digits.starts_with('0'));
    match text.parse::<f64>() {
        Ok(real) if is_number && real.is_finite() => Value::Real(real),
        _ => Value::text(text),
    }
}

/// Formats a value as one line of SQL that [`value`] parses back.
pub(crate) fn show(value: &Value) -> String {
    match value {
        Value::Text(text) if text.contains(&b'\n') || text.contains(&b'\r') => {
            format!("CAST({} AS TEXT)", readable(ValueRef::Blob(text)))
        }
        _ => readable(value.as_ref()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known() -> Parameters {
        let pairs = [("a", "1"), ("b", "'x'"), ("1", "2.5"), ("2", "null")];
        pairs.map(|(name, text)| (name.to_owned(), value(text))).into()
    }

    #[test]
    fn parameters_are_bound_in_sqlite_order() {
        for (sql, expected) in [
            ("SELECT 1", ""),
            ("SELECT :a, @b, $a, ':c'", "a=Integer(1) b=Text([120]) "),
            ("SELECT ?, ?", "=Real(2.5) =Null "),
            ("SELECT ?2", "=Null =Null "),
            ("SELECT ?, :a", "=Real(2.5) a=Integer(1) "),
        ] {
            let bound = bind(sql, &known()).expect("all are known").parameters;
            let show = |parameter: &Parameter| {
                format!("{}={:?} ", parameter.name.as_deref().unwrap_or_default(), parameter.value)
            };
            assert_eq!(bound.iter().map(show).collect::<String>(), expected, "{sql}");
        }
    }

    #[test]
    fn a_misspelt_name_is_an_error() {
        let failure = bind("SELECT :aa", &known()).expect_err("it is not known");
        assert!(failure.message.contains("aa has no value"), "{}", failure.message);
        bind("SELECT ?9", &known()).expect_err("it is not known");
        assert!(
            bind("SELECT a::int", &known()).unwrap_err().message.contains("CAST(VALUE AS int)")
        );
    }

    #[test]
    fn parameter_names_are_validated() {
        for (text, expected) in [
            ("id=5", Some("id")),
            (":id==", Some("id")),
            ("?1=", Some("1")),
            ("größe_2=x", Some("größe_2")),
            ("id", None),
            ("=5", None),
            ("id =5", None),
            ("a-b=5", None),
        ] {
            let name = assignment(text).ok().map(|(name, _)| name);
            assert_eq!(name.as_deref(), expected, "{text:?}");
        }
    }

    #[test]
    fn values_are_typed_by_their_syntax_and_round_trip() {
        for (text, expected) in [
            ("-5", Value::Integer(-5)),
            ("9223372036854775808", Value::text("9223372036854775808")),
            ("007", Value::text("007")),
            ("0.5", Value::Real(0.5)),
            ("1e3", Value::Real(1000.0)),
            ("1.2.3", Value::text("1.2.3")),
            ("inf", Value::text("inf")),
            ("'it''s'", Value::text("it's")),
            ("x'00fF'", Value::Blob(vec![0, 255])),
            ("null", Value::Null),
            ("two words", Value::text("two words")),
            ("two\nlines\0", Value::text("two\nlines\0")),
            ("", Value::text("")),
        ] {
            assert_eq!(value(text), expected, "{text:?}");
            assert_eq!(value(&show(&expected)), expected, "{text:?}");
        }
    }
}
