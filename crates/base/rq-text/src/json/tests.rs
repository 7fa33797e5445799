//! Go's matching rules, and the error messages.

use serde::Deserialize;

use super::*;
use crate::duration::GoDuration;

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Config {
    name: String,
    port: u16,
    retries: Option<i64>,
    timeout: GoDuration,
    users: Vec<User>,
}

#[derive(Debug, PartialEq, Deserialize)]
struct User {
    id: String,
    #[serde(default)]
    admin: bool,
}

fn read(text: &str) -> Result<Parsed<Config>, JsonError> {
    Document::parse(text)?.read()
}

#[test]
fn null_means_absent() {
    let nulls = r#"{"name": null, "port": null, "retries": null, "timeout": null, "users": [null], "other": null}"#;
    for text in ["null", nulls] {
        let parsed = read(text).unwrap();
        assert_eq!((parsed.value, parsed.unknown_keys), (Config::default(), Vec::new()));
    }
}

#[test]
fn keys_match_regardless_of_case_and_the_last_duplicate_wins() {
    for text in [
        r#"{"NAME": "last"}"#,
        r#"{"name": "first", "name": "last"}"#,
        r#"{"name": "first", "Name": "second", "name": "last"}"#,
        r#"{"name": "first", "Name": "last"}"#,
        r#"{"name": "last", "name": null}"#,
    ] {
        assert_eq!(read(text).unwrap().value.name, "last", "{text}");
    }
    let nested = read(r#"{"Users": [{"ID": "a", "Admin": true}]}"#).unwrap();
    assert_eq!(nested.value.users, [User { id: "a".to_owned(), admin: true }]);
}

#[test]
fn all_unknown_keys_are_refused_with_their_path() {
    let text = r#"{"Unused": 1, "nmae": "a", "users": [null, {"id": "a", "admn": true}]}"#;
    let error = read(text).unwrap().allowing(&["unused"]).strict().unwrap_err();
    assert_eq!(
        error.to_string(),
        "unknown key \"nmae\"; the accepted keys are name, port, retries, timeout, users; \
         unknown key \"users[1].admn\"; the accepted keys are id, admin. \
         To keep a key as a comment, begin it with _"
    );
}

#[test]
fn comments_are_not_unknown_keys() {
    let is_accepted = |key: &str| {
        let text = format!(r#"{{"{key}": "x", "users": [{{"id": "a", "{key}": ["y"]}}]}}"#);
        read(&text).unwrap().strict().is_ok()
    };
    for key in [
        "_nmae",
        "__doc__",
        "//",
        "// why",
        "#",
        "$comment",
        "$schema",
        "Comment",
        "comment2",
        "port_comment",
        "description",
        "notes",
    ] {
        assert!(is_accepted(key), "{key}");
    }
    for key in ["", "name_", "name ", "$name", "notebook", "ports"] {
        assert!(!is_accepted(key), "{key}");
    }
}

#[test]
fn a_duration_is_a_string_or_a_number_of_nanoseconds() {
    for value in [r#""1.5s""#, "1500000000", "1.5e9"] {
        let config = read(&format!(r#"{{"timeout": {value}}}"#)).unwrap().value;
        assert_eq!(config.timeout.nanoseconds(), 1_500_000_000, "{value}");
    }
}

#[test]
fn errors_name_the_key_and_the_accepted_values_but_not_the_value() {
    for (text, message) in [
        ("", "invalid JSON: EOF while parsing a value at line 1 column 0"),
        ("{\n\"name\": \"secret\",}", "invalid JSON: trailing comma at line 2 column 18"),
        ("[]", "the top-level value must be an object, not an array"),
        (r#"{"Name": 1234}"#, r#""Name" must be a string, not a number"#),
        (r#"{"port": "secret"}"#, r#""port" must be an integer from 0 to 65535, not a string"#),
        (r#"{"port": 65536}"#, r#""port" must be an integer from 0 to 65535"#),
        (r#"{"retries": 1.5}"#, r#""retries" must be an integer"#),
        (r#"{"users": {}}"#, r#""users" must be an array, not an object"#),
        (r#"{"users": ["secret"]}"#, r#""users[0]" must be an object, not a string"#),
        (r#"{"users": [{}]}"#, r#""users[0].id" is missing"#),
        (
            r#"{"users": [{"id": "a", "admin": "secret"}]}"#,
            r#""users[0].admin" must be true or false, not a string"#,
        ),
        (
            r#"{"timeout": true}"#,
            r#""timeout" must be a duration such as "30s" or "1h30m", or a number of nanoseconds"#,
        ),
        (
            r#"{"timeout": "5"}"#,
            r#""timeout": time: missing unit in duration "5"; use a duration such as "30s" or "1h30m", or a number of nanoseconds"#,
        ),
    ] {
        assert_eq!(read(text).unwrap_err().to_string(), message, "{text}");
    }
}

#[test]
fn a_syntax_error_says_when_its_position_refers_to_expanded_text() {
    let error = Document::parse_expanded(r#"{"port": $UNSET}"#, |_| None).err().unwrap();
    assert_eq!(
        error.to_string(),
        "invalid JSON: expected value at line 1 column 10 (after expanding environment variables)"
    );
}
