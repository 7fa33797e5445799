//! Large cursors, and clients that do not read them to their end.

use serde_json::{Value, json};

use super::{Stream, metric, step, with_table};
use crate::harness::{Client, eventually};

/// A query with this many rows of about 14 KB each; -1 for no end.
fn rows(count: i32) -> String {
    format!(
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n, zeroblob(10000) FROM c LIMIT {count}"
    )
}

/// Opens a cursor, and reads only as far as its baton.
fn open(stream: &mut Stream<'_>, statements: &[&str]) -> Client {
    let steps: Vec<_> = statements.iter().map(|sql| step(sql, &Value::Null)).collect();
    let mut client = stream.fixture.connect();
    client.send(stream.request("/v3/cursor", "batch", &json!({ "steps": steps })));
    let arrived = client.peek_until("step_begin");
    let head = arrived.lines().find(|line| line.starts_with(r#"{"baton""#)).unwrap();
    stream.baton = serde_json::from_str::<Value>(head).unwrap()["baton"].take();
    client
}

/// Reads the rest of a cursor, and returns the number of its rows and its last two lines.
fn read_rest(client: &mut Client) -> (usize, String) {
    let response = client.receive();
    let lines: Vec<_> = response.text().lines().collect();
    let count = lines.iter().filter(|line| line.starts_with(r#"{"type":"row""#)).count();
    (count, lines[lines.len() - 2..].concat())
}

#[test]
fn a_cursor_may_exceed_the_result_limit_because_it_waits_for_its_client() {
    let fixture = with_table(|options| options.limits.result_bytes_max = 1 << 20);
    let mut stream = Stream::new(&fixture);
    let mut cursor = open(&mut stream, &[&rows(1500)]);
    assert_eq!(stream.run("SELECT 1"), "1");
    assert_eq!(metric(&fixture, "rq_sessions"), 0);
    let (count, end) = read_rest(&mut cursor);
    assert_eq!(count, 1500);
    assert!(end.contains("step_end"), "{end}");
}

#[test]
fn the_next_request_may_come_before_the_rest_of_a_cursor_is_read() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let mut cursor = open(&mut stream, &["BEGIN", &rows(1500)]);
    stream.all(&["INSERT INTO t VALUES (1, 'a')"]);
    assert_eq!(read_rest(&mut cursor).0, 1500);
    assert_eq!(Stream::new(&fixture).run("SELECT count(*) FROM t"), "0");
    stream.all(&["COMMIT"]);
}

#[test]
fn the_unread_part_of_a_cursor_is_limited() {
    let fixture = with_table(|options| options.limits.result_bytes_max = 1 << 20);
    let mut stream = Stream::new(&fixture);
    let mut cursor = open(&mut stream, &["BEGIN", &rows(-1)]);
    stream.all(&["COMMIT"]);
    let (_, end) = read_rest(&mut cursor);
    assert!(end.contains("RESPONSE_TOO_LARGE"), "{end}");
}

#[test]
fn a_stream_survives_a_cursor_that_is_dropped_half_read() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN"]);
    drop(open(&mut stream, &[&rows(-1), "INSERT INTO t VALUES (1, 'a')"]));
    eventually("the read ends", || !fixture.get("/db/running").text().contains("RECURSIVE"));
    stream.all(&["INSERT INTO t VALUES (2, 'b')", "COMMIT"]);
    assert_eq!(stream.run("SELECT v FROM t"), "a,b");
}
