//! Statements with their values in place of their parameters.

use rq_sql::{Parameter, Statement, Value, parameters::with_values};

#[test]
fn values_replace_the_parameters_to_which_they_are_bound() {
    // An empty name is that of a positional value. Each value is its position.
    for (sql, names, expected) in [
        ("SELECT ?, '?', ? -- ?", &["", ""][..], "SELECT 1, '?', 2 -- ?"),
        ("SELECT ?2, ?, ?1", &["", "", ""], "SELECT 2, 3, 1"),
        ("SELECT :a, @b, :a", &["b", "a"], "SELECT 2, 1, 2"),
        ("SELECT :a, :a, :b", &["", ""], "SELECT 1, 1, 2"),
        ("SELECT ?; SELECT ?, ?", &["", ""], "SELECT 1; SELECT 2, ?"),
        ("SELECT ?0, :a", &["b"], "SELECT ?0, :a"),
    ] {
        let parameter = |(name, position): (&&str, i64)| Parameter {
            name: Some((*name).to_owned()),
            value: Value::Integer(position),
        };
        let parameters = names.iter().zip(1..).map(parameter).collect();
        assert_eq!(with_values(&Statement { sql: sql.to_owned(), parameters }, 100), expected);
    }
}

#[test]
fn long_texts_and_values_are_cut_between_characters() {
    let long = "ä".repeat(100);
    assert_eq!(with_values(&Statement::with("SELECT ?", [Value::text(&long)]), 13), "SELECT 'ää…");
    assert_eq!(with_values(&Statement::new(format!("SELECT '{long}'")), 13), "SELECT 'ää…");
}
