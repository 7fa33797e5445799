//! Evaluates a column's default, if that is a literal.

use rq_history::row::Affinity;
use rq_sql::{
    Value,
    literal::decode_hex,
    token::{Token, TokenKind, tokens},
};

/// The value that an `INSERT` stores if it omits the column; `None` unless that is a constant.
pub(crate) fn constant_default(expression: Option<&str>, affinity: Affinity) -> Option<Value> {
    let Some(expression) = expression else { return Some(Value::Null) };
    let tokens: Vec<_> = tokens(expression).filter(Token::is_significant).collect();
    let mut tokens = tokens.as_slice();
    while let [Token { text: "(", .. }, inner @ .., Token { text: ")", .. }] = tokens {
        tokens = inner;
    }
    let value = match tokens {
        [sign, digits] if ["-", "+"].contains(&sign.text) => {
            number(&format!("{}{}", sign.text, digits.text))?
        }
        [token] => literal(token)?,
        _ => return None,
    };
    Some(with_affinity(value, affinity))
}

fn literal(token: &Token<'_>) -> Option<Value> {
    match (token.kind, token.text.to_ascii_lowercase().as_str()) {
        (TokenKind::Number, text) => number(text),
        (TokenKind::Blob, text) => decode_hex(&text[2..text.len() - 1]).map(Value::Blob),
        (_, "null") => Some(Value::Null),
        (_, "true") => Some(Value::Integer(1)),
        (_, "false") => Some(Value::Integer(0)),
        (_, "current_date" | "current_time" | "current_timestamp") => None,
        _ => token.name().map(Value::text),
    }
}

fn number(text: &str) -> Option<Value> {
    if let Ok(integer) = text.parse() {
        return Some(Value::Integer(integer));
    }
    text.parse().ok().filter(|real: &f64| real.is_finite()).map(Value::Real)
}

/// The value that a column with this affinity stores.
#[expect(clippy::cast_possible_truncation, reason = "the number is whole and within range")]
pub(crate) fn with_affinity(value: Value, affinity: Affinity) -> Value {
    match (value, affinity) {
        (Value::Integer(integer), Affinity::Text) => Value::text(integer.to_string()),
        (Value::Real(real), Affinity::Text) => Value::text(format!("{real:?}")),
        (Value::Integer(integer), Affinity::Real) => Value::Real(integer as f64),
        (Value::Real(real), Affinity::Numeric) if real.fract() == 0.0 && real.abs() < 1e15 => {
            Value::Integer(real as i64)
        }
        (Value::Text(text), Affinity::Numeric | Affinity::Real) => {
            match number(String::from_utf8_lossy(&text).trim()) {
                Some(number) => with_affinity(number, affinity),
                None => Value::Text(text),
            }
        }
        (value, _) => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rq_history::row::Column;

    #[test]
    fn a_literal_gets_the_affinity_of_its_column() {
        for (expression, affinity, expected) in [
            ("'0'", b'D', Some(Value::Integer(0))),
            ("((-1))", b'E', Some(Value::Real(-1.0))),
            ("false", b'B', Some(Value::text("0"))),
            ("\"free\"", b'C', Some(Value::text("free"))),
            ("x'00ff'", b'A', Some(Value::Blob(vec![0, 255]))),
            ("CURRENT_TIMESTAMP", b'B', None),
            ("(unixepoch())", b'D', None),
            ("(1) + (2)", b'D', None),
        ] {
            let column = Column { affinity: affinity.into(), ..Column::default() };
            assert_eq!(
                constant_default(Some(expression), column.affinity()),
                expected,
                "{expression}"
            );
        }
    }
}
