//! Binds arguments to the positions of a statement's parameters.

use rq_sql::{Value, classify::begins_with, parameters::parameters};

use crate::{failure::HranaError, request::Stmt};

/// The values of the parameters of `sql`, by position.
pub(crate) fn bind(sql: &str, stmt: &Stmt) -> Result<Vec<Value>, HranaError> {
    let names = parameters(sql);
    match (stmt.args.len(), stmt.named_args.len()) {
        (positional_count, 0) if positional_count == names.len() => Ok(stmt.args.clone()),
        (0, 0) if begins_with(sql, &["explain"]) => Ok(vec![Value::Null; names.len()]),
        (positional_count, 0) => Err(invalid(format!(
            "wrong number of arguments: the statement has {} parameters, but got {positional_count}",
            names.len()
        ))),
        (0, _) => bind_by_name(&names, &stmt.named_args),
        _ => Err(HranaError::new(
            "ARGS_BOTH_POSITIONAL_AND_NAMED",
            "a statement takes either positional or named arguments, not both",
        )),
    }
}

fn bind_by_name(
    names: &[Option<&str>],
    args: &[(String, Value)],
) -> Result<Vec<Value>, HranaError> {
    // Sorted by name, each with whether a parameter uses it. Of two arguments with one name, the last counts.
    let mut by_name: Vec<_> =
        args.iter().rev().map(|(name, value)| (name.as_str(), value, false)).collect();
    by_name.sort_by_key(|(name, ..)| *name);
    by_name.dedup_by_key(|(name, ..)| *name);
    let mut values = Vec::with_capacity(names.len());
    for (index, name) in names.iter().enumerate() {
        let Some(name) = *name else {
            let position = index + 1;
            return Err(invalid(format!(
                "parameter {position} has no name; use positional arguments"
            )));
        };
        let find = |key: &str| by_name.binary_search_by_key(&key, |(name, ..)| name).ok();
        // Each prefix is one byte.
        let position = find(name).or_else(|| find(&name[1..]));
        let position =
            position.ok_or_else(|| invalid(format!("no argument for parameter {name}")))?;
        let (_, value, is_used) = &mut by_name[position];
        *is_used = true;
        values.push((*value).clone());
    }
    match by_name.iter().find(|(.., is_used)| !is_used) {
        Some((name, ..)) => Err(invalid(format!("the statement has no parameter named {name}"))),
        None => Ok(values),
    }
}

fn invalid(message: String) -> HranaError {
    HranaError::new("ARGS_INVALID", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bound(sql: &str, args: &[i64], named: &[(&str, i64)]) -> Result<Vec<Value>, &'static str> {
        let args = args.iter().copied().map(Value::Integer).collect();
        let named = named.iter().map(|(name, value)| ((*name).to_owned(), Value::Integer(*value)));
        let stmt = Stmt { args, named_args: named.collect(), ..Stmt::new(sql) };
        bind(sql, &stmt).map_err(|failure| failure.code)
    }

    #[test]
    fn arguments_must_match_the_parameters() {
        let values = |values: &[i64]| Ok(values.iter().copied().map(Value::Integer).collect());
        assert_eq!(bound("SELECT :a, ?", &[1, 2], &[]), values(&[1, 2]));
        assert_eq!(bound("SELECT :a, @a, $b", &[], &[("$b", 2), ("a", 1)]), values(&[1, 1, 2]));
        assert_eq!(bound("SELECT :a, @a", &[], &[("@a", 2), (":a", 1)]), values(&[1, 2]));
        assert_eq!(bound("EXPLAIN SELECT ?", &[], &[]), Ok(vec![Value::Null]));
        assert_eq!(bound("SELECT ?", &[], &[]), Err("ARGS_INVALID"));
        assert_eq!(bound("SELECT ?", &[1, 2], &[]), Err("ARGS_INVALID"));
        assert_eq!(bound("SELECT ?", &[], &[("a", 1)]), Err("ARGS_INVALID"));
        assert_eq!(bound("SELECT :a", &[], &[("@a", 1)]), Err("ARGS_INVALID"));
        assert_eq!(bound("SELECT :a", &[], &[("a", 1), ("b", 1)]), Err("ARGS_INVALID"));
        assert_eq!(bound("SELECT ?, :a", &[1], &[("a", 1)]), Err("ARGS_BOTH_POSITIONAL_AND_NAMED"));
    }
}
