//! Validates JSON against the part of JSON Schema that the description uses.
//!
//! Unlike in the standard, an object may have only the described keys unless its schema has
//! `additionalProperties`. A new key therefore fails the test, but not a user's validator.

use serde_json::{Value, json};

/// Follows a reference within the document. Any other value is returned unchanged.
pub(super) fn resolve<'a>(document: &'a Value, value: &'a Value) -> &'a Value {
    match value["$ref"].as_str() {
        Some(target) => document.pointer(&target[1..]).expect(target),
        None => value,
    }
}

/// The elements of an array, or else the value itself.
fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn has_type(value: &Value, name: &Value) -> bool {
    match value {
        Value::Null => name == "null",
        Value::Bool(_) => name == "boolean",
        Value::Number(number) => name == "number" || name == "integer" && !number.is_f64(),
        Value::String(_) => name == "string",
        Value::Array(_) => name == "array",
        Value::Object(_) => name == "object",
    }
}

/// Returns the first mismatch as an error.
pub(super) fn validate(document: &Value, schema: &Value, value: &Value) -> Result<(), String> {
    let schema = resolve(document, schema);
    if schema == true {
        return Ok(());
    }
    for (keyword, argument) in schema.as_object().ok_or("it is not described")? {
        let mut listed = elements(argument).iter();
        let holds = match keyword.as_str() {
            "type" => listed.any(|name| has_type(value, name)),
            "enum" => listed.any(|allowed| allowed == value),
            "anyOf" | "x-any-of" => listed.any(|choice| validate(document, choice, value).is_ok()),
            "required" => {
                !value.is_object() || listed.all(|key| value.get(key.as_str().unwrap()).is_some())
            }
            "items" | "properties" | "additionalProperties" | "description" | "format" => true,
            _ => panic!("this validator does not implement {keyword}"),
        };
        if !holds {
            return Err(format!("{value} violates {keyword} {argument}"));
        }
    }
    if schema.get("anyOf").is_some() || schema.get("x-any-of").is_some() {
        return Ok(());
    }
    for item in value.as_array().into_iter().flatten() {
        validate(document, &schema["items"], item)?;
    }
    for (key, member) in value.as_object().into_iter().flatten() {
        let described = schema["properties"].get(key).unwrap_or(&schema["additionalProperties"]);
        validate(document, described, member).map_err(|mismatch| format!("{key}: {mismatch}"))?;
    }
    Ok(())
}

#[test]
fn each_kind_of_mismatch_is_found() {
    let document = json!({ "id": { "anyOf": [{ "type": "integer" }, { "enum": ["none"] }] } });
    let ids = json!({ "type": "array", "items": { "$ref": "#/id" } });
    let schema = json!({ "type": "object", "required": ["ids"], "properties": { "ids": ids } });
    assert_eq!(validate(&document, &schema, &json!({ "ids": [1, "none"] })), Ok(()));
    for value in [
        json!([]),
        json!({}),
        json!({ "ids": null }),
        json!({ "ids": [1.5] }),
        json!({ "ids": ["all"] }),
        json!({ "ids": [], "new": 1 }),
    ] {
        assert!(validate(&document, &schema, &value).is_err(), "{value}");
    }
}
