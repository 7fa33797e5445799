//! Sends requests to a node, and compares them and their responses with the node's description.

use std::collections::BTreeSet;

use rq_tests::{Node, Request, Response};
use serde_json::Value;

use super::schema::{resolve, validate};

/// A client that panics at whatever the description does not allow.
pub(super) struct Checker<'a> {
    node: &'a Node,
    document: Value,
    /// The path and method of each operation that has not been called.
    pub(super) uncalled: BTreeSet<(String, String)>,
}

impl<'a> Checker<'a> {
    pub(super) fn new(node: &'a Node) -> Self {
        let document = node.get("/openapi.json").json();
        let mut uncalled = BTreeSet::new();
        for (path, operations) in document["paths"].as_object().unwrap() {
            let methods = operations.as_object().unwrap().keys();
            uncalled.extend(methods.map(|method| (path.clone(), method.clone())));
        }
        Self { node, document, uncalled }
    }

    pub(super) fn send(&mut self, request: &Request, status: u16) -> Response {
        let response = self.node.request(request);
        assert_eq!(response.status, status, "{}: {}", request.target, response.text());
        self.check(request, &response);
        response
    }

    pub(super) fn check(&mut self, request: &Request, response: &Response) {
        let Request { method, target, .. } = request;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let mut paths = self.document["paths"].as_object().unwrap().iter();
        let (template, operations) = paths.find(|(template, _)| fits(template, path)).expect(path);
        let operation = &operations[method.to_lowercase()];
        self.uncalled.remove(&(template.clone(), method.to_lowercase()));
        let mut result = self.check_response(operation, response);
        if response.status != 400 {
            result = result.and(self.check_request(operation, query, &request.body));
        }
        if let Err(mismatch) = result {
            panic!("{method} {target} does not match rq-http's openapi.json: {mismatch}");
        }
    }

    fn check_request(&self, operation: &Value, query: &str, body: &[u8]) -> Result<(), String> {
        for name in query.split_terminator('&').filter_map(|pair| pair.split('=').next()) {
            let mut parameters = operation["parameters"].as_array().into_iter().flatten();
            if !parameters.any(|parameter| resolve(&self.document, parameter)["name"] == name) {
                return Err(format!("the parameter {name} is not described"));
            }
        }
        let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
        match serde_json::from_slice(body) {
            Ok(body) => validate(&self.document, schema, &body),
            Err(_) => Ok(()),
        }
    }

    fn check_response(&self, operation: &Value, response: &Response) -> Result<(), String> {
        let responses = &operation["responses"];
        let described = match responses.get(response.status.to_string()) {
            Some(described) => described,
            None if response.status >= 400 => &responses["default"],
            None => return Err(format!("the status {} is not described", response.status)),
        };
        let described = resolve(&self.document, described);
        let content = &described["content"];
        // OpenAPI has no keyword for an optional body.
        let may_be_empty = described["description"].as_str().unwrap().contains("empty");
        if response.body.is_empty() && (content.is_null() || may_be_empty) {
            return Ok(());
        }
        let kind = response.header("content-type").unwrap_or_default().split(';').next().unwrap();
        let Some(media) = content.get(kind).or(content.get("*/*")) else {
            return Err(format!("the content type {kind:?} is not described"));
        };
        if kind == "application/json" {
            validate(&self.document, &media["schema"], &response.json())?;
        }
        if let Some(schema) = media.get("x-line-schema") {
            for line in response.text().lines().filter(|line| !line.is_empty()) {
                validate(&self.document, schema, &serde_json::from_str(line).expect(line))?;
            }
        }
        Ok(())
    }
}

/// Whether a path fits a template such as `/db/running/{id}`.
fn fits(template: &str, path: &str) -> bool {
    let mut segments = template.split('/').zip(path.split('/'));
    template.matches('/').count() == path.matches('/').count()
        && segments.all(|(expected, actual)| expected == actual || expected.starts_with('{'))
}
