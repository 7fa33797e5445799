//! Reads the operations of the HTTP API, with their parameters, bodies and responses.
//!
//! References are resolved, so a value is named by its place in an operation, such as
//! `POST /db/execute, response 200 application/json $.results[].rows_affected`.

use serde_json::Value;

use super::Interface;

/// Reads `openapi.json`.
pub(super) fn parse(text: &str) -> Interface {
    let document: Value = serde_json::from_str(text).unwrap();
    let mut reader =
        Reader { document: &document, interface: Interface::default(), references: Vec::new() };
    for (path, operations) in members(&document["paths"]) {
        for (method, operation) in members(operations) {
            reader.add_operation(&format!("{} {path}", method.to_uppercase()), operation);
        }
    }
    reader.interface
}

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Request,
    Response,
}

struct Reader<'a> {
    document: &'a Value,
    interface: Interface,
    /// The references that lead to the current schema. A schema may contain itself.
    references: Vec<&'a str>,
}

impl<'a> Reader<'a> {
    fn add_operation(&mut self, route: &str, operation: &'a Value) {
        self.interface.offer(route);
        self.interface.offer(&format!("{route}, operation ID {}", operation["operationId"]));
        for parameter in elements(&operation["parameters"]) {
            let parameter = self.resolve(parameter);
            let location = parameter["in"].as_str().unwrap();
            let name = format!("{location} parameter {}", parameter["name"].as_str().unwrap());
            let place = format!("{route}, {name}");
            self.interface.offer(&place);
            self.add_schema(&place, &parameter["schema"], Direction::Request);
            if parameter["required"] == true {
                self.interface.demand(route, &format!("requires the {name}"));
            }
        }
        let body = self.resolve(&operation["requestBody"]);
        self.add_content(&format!("{route}, request"), body, Direction::Request);
        if body["required"] == true {
            self.interface.demand(route, "requires a body");
        }
        for (status, response) in members(&operation["responses"]) {
            let response = self.resolve(response);
            let place = format!("{route}, response {status}");
            self.interface.offer(&place);
            self.add_content(&place, response, Direction::Response);
            for (header, _) in members(&response["headers"]) {
                self.interface.offer(&format!("{place}, header {header}"));
            }
        }
    }

    fn add_content(&mut self, message: &str, body: &'a Value, direction: Direction) {
        for (media_type, content) in members(&body["content"]) {
            let place = format!("{message} {media_type}");
            self.interface.offer(&place);
            self.add_schema(&format!("{place} $"), &content["schema"], direction);
            self.add_schema(&format!("{place} line $"), &content["x-line-schema"], direction);
        }
    }

    fn add_schema(&mut self, place: &str, schema: &'a Value, direction: Direction) {
        if !schema.is_object() {
            return;
        }
        if let Some(reference) = schema["$ref"].as_str() {
            if !self.references.contains(&reference) {
                let target = self.resolve(schema);
                self.references.push(reference);
                self.add_schema(place, target, direction);
                self.references.pop();
            }
            return;
        }
        self.interface.offer(place);
        for name in elements(&schema["type"]) {
            self.interface.offer(&format!("{place} of type {name}"));
            // An additional type, such as null, breaks the clients that read the value.
            if direction == Direction::Response {
                self.interface.demand(place, &format!("may have the type {name}"));
            }
        }
        for value in elements(&schema["enum"]) {
            self.interface.offer(&format!("{place}, value {value}"));
        }
        for name in elements(&schema["required"]) {
            match direction {
                Direction::Request => self.interface.demand(place, &format!("requires {name}")),
                Direction::Response => self.interface.offer(&format!("{place} always has {name}")),
            }
        }
        for (name, property) in members(&schema["properties"]) {
            self.add_schema(&format!("{place}.{name}"), property, direction);
        }
        self.add_schema(&format!("{place}[]"), &schema["items"], direction);
        self.add_schema(&format!("{place}.*"), &schema["additionalProperties"], direction);
        for keyword in ["anyOf", "oneOf", "allOf", "x-any-of"] {
            for alternative in elements(&schema[keyword]) {
                self.add_schema(place, alternative, direction);
            }
        }
    }

    /// Returns the target of a reference, and any other value unchanged.
    fn resolve(&self, value: &'a Value) -> &'a Value {
        match value["$ref"].as_str() {
            Some(reference) => self.document.pointer(reference.trim_start_matches('#')).unwrap(),
            None => value,
        }
    }
}

/// Returns the members of an object. An absent value has none.
fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the elements of an array. An absent value has none, and any other is its only element.
fn elements(value: &Value) -> &[Value] {
    match value {
        Value::Array(values) => values.as_slice(),
        Value::Null => &[],
        _ => std::slice::from_ref(value),
    }
}
