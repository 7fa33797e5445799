//! Quoting of SQL identifiers.

/// Returns `name` as a double-quoted SQL identifier, so that SQLite reads it as a name whatever it contains.
pub fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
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
