//! Quoting of SQL identifiers and strings.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

/// Returns `name` as a double-quoted SQL identifier, so that SQLite reads it as a name whatever it contains.
pub fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Puts text in single quotes, for messages and for places where SQL allows no expression.
pub fn quote_text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::quote_identifier;

    #[test]
    fn embedded_quotes_are_doubled() {
        assert_eq!(quote_identifier("order"), r#""order""#);
        assert_eq!(quote_identifier(r#"a"; DROP TABLE t; --"#), r#""a""; DROP TABLE t; --""#);
        assert_eq!(quote_identifier(""), r#""""#);
    }
}
