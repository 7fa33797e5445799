//! libSQL's remote protocol, and a client for it that keeps its baton.

mod access;
mod clients;
mod cursors;
mod migrations;
mod revalidation;
mod sequences;
mod statements;
mod streams;

use serde_json::{Value, json};

use crate::harness::{Fixture, Response};

/// A client of one stream.
#[derive(Clone)]
struct Stream<'a> {
    fixture: &'a Fixture,
    baton: Value,
    /// Further header lines, each with its line break.
    headers: String,
}

impl<'a> Stream<'a> {
    fn new(fixture: &'a Fixture) -> Self {
        Self { fixture, baton: Value::Null, headers: String::new() }
    }

    /// The bytes of a request whose body has this member and the baton.
    fn request(&self, path: &str, key: &str, value: &Value) -> String {
        let (body, headers) =
            (json!({ "baton": self.baton, key: value }).to_string(), &self.headers);
        let length = body.len();
        format!(
            "POST {path} HTTP/1.1\r\nHost: x\r\n{headers}Content-Length: {length}\r\n\r\n{body}"
        )
    }

    fn send(&self, requests: &[Value]) -> Response {
        self.fixture.send(self.request("/v3/pipeline", "requests", &json!(requests)))
    }

    /// Runs a pipeline, and returns its results.
    #[track_caller]
    fn pipeline(&mut self, requests: &[Value]) -> Vec<Value> {
        let response = self.send(requests);
        assert_eq!(response.status, 200, "{}", response.text());
        let mut body: Value = serde_json::from_slice(&response.body).unwrap();
        self.baton = body["baton"].take();
        body["results"].as_array().unwrap().clone()
    }

    /// Runs one request, and returns its result or its error.
    #[track_caller]
    fn one(&mut self, request: Value) -> Value {
        let mut result = self.pipeline(&[request]).remove(0);
        if result["type"] == "ok" {
            result["response"]["result"].take()
        } else {
            result["error"].take()
        }
    }

    /// Runs a statement, and returns its [`summary`].
    #[track_caller]
    fn run(&mut self, sql: &str) -> String {
        summary(&self.one(execute(sql)))
    }

    /// Runs statements that return no rows.
    #[track_caller]
    fn all(&mut self, statements: &[&str]) {
        for sql in statements {
            assert_eq!(self.run(sql), "ok", "{sql}");
        }
    }

    /// Runs a batch, and returns the [`summary`] of each step.
    #[track_caller]
    fn batch(&mut self, steps: &[Value]) -> Vec<String> {
        let result = self.one(json!({ "type": "batch", "batch": { "steps": steps } }));
        let lists = ["step_results", "step_errors"].map(|key| result[key].as_array().unwrap());
        assert_eq!(lists.map(Vec::len), [steps.len(); 2]);
        let step = |(result, error): (&Value, &Value)| {
            assert!(result.is_null() || error.is_null());
            summary(if result.is_null() { error } else { result })
        };
        lists[0].iter().zip(lists[1]).map(step).collect()
    }

    fn is_autocommit(&mut self) -> bool {
        let results = self.pipeline(&[json!({ "type": "get_autocommit" })]);
        results[0]["response"]["is_autocommit"].as_bool().unwrap()
    }
}

/// An error's code, the values of all rows, `ok` for a result without rows, or `-` for a skipped step.
fn summary(outcome: &Value) -> String {
    let Some(rows) = outcome["rows"].as_array() else {
        return outcome["code"].as_str().unwrap_or("-").to_owned();
    };
    let values = rows.iter().flat_map(|row| row.as_array().unwrap());
    let values: Vec<_> = values.map(|value| value["value"].as_str().unwrap_or("?")).collect();
    if values.is_empty() { "ok".to_owned() } else { values.join(",") }
}

fn execute(sql: &str) -> Value {
    json!({ "type": "execute", "stmt": { "sql": sql } })
}

fn step(sql: &str, condition: &Value) -> Value {
    json!({ "stmt": { "sql": sql }, "condition": condition })
}

fn ok(step: usize) -> Value {
    json!({ "type": "ok", "step": step })
}

fn not(condition: &Value) -> Value {
    json!({ "type": "not", "cond": condition })
}

/// The steps with which clients run statements as one transaction, if BEGIN is the step with the index `first`.
fn transaction(first: usize, begin: &str, statements: &[&str]) -> Vec<Value> {
    let mut steps = vec![step(begin, &Value::Null)];
    for sql in statements.iter().chain(&["COMMIT"]) {
        steps.push(step(sql, &ok(first + steps.len() - 1)));
    }
    steps.push(step("ROLLBACK", &not(&ok(first + steps.len() - 1))));
    steps
}

/// A server with the table `t`.
fn with_table(adjust: impl FnOnce(&mut rq_http::Options)) -> Fixture {
    let fixture = Fixture::start(adjust);
    Stream::new(&fixture).all(&["CREATE TABLE t (id INTEGER PRIMARY KEY, v Text UNIQUE)"]);
    fixture
}

/// A query that never finishes.
const ENDLESS: &str =
    "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c";

/// The value of a metric.
fn metric(fixture: &Fixture, name: &str) -> u64 {
    let (page, prefix) = (fixture.get("/metrics"), format!("{name} "));
    page.text().lines().find_map(|line| line.strip_prefix(&prefix)).unwrap().parse().unwrap()
}

/// Asserts the form of an error of a whole request, and returns its message.
#[track_caller]
fn rejection(response: &Response, status: u16, code: &str) -> String {
    assert_eq!(response.status, status, "{}", response.text());
    assert_eq!(response.header("Content-Type"), Some("application/json"));
    let body: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!((&body["code"], &body["error"]), (&json!(code), &body["message"]));
    body["message"].as_str().unwrap().to_owned()
}
