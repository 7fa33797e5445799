//! The heartbeats of a change stream.

use std::{thread, time::Duration};

use crate::harness::{Client, Fixture};

/// Starts a server with frequent heartbeats, and opens a stream that omits the changes of the table `t`.
fn filtered_stream() -> (Fixture, Client) {
    let fixture =
        Fixture::start(|options| options.limits.stream_pause_max = Duration::from_millis(300));
    assert_eq!(fixture.post("/db/execute", r#"["CREATE TABLE t (a)"]"#).status, 200);
    let mut client = fixture.connect();
    // HTTP/1.0 avoids chunked encoding.
    client.send("GET /db/changes?tables=other HTTP/1.0\r\n\r\n");
    assert_eq!(client.receive_head().status, 200);
    assert!(client.peek_until("\n").starts_with('\n'));
    (fixture, client)
}

#[test]
fn a_filtered_stream_sends_heartbeats_while_other_tables_change() {
    let (fixture, mut client) = filtered_stream();
    let reading = thread::spawn(move || client.peek_until("\n\n\n"));
    while !reading.is_finished() {
        assert_eq!(fixture.post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#).status, 200);
        thread::sleep(Duration::from_millis(10));
    }
    assert_eq!(reading.join().unwrap().trim(), "");
}

#[test]
fn a_stream_ends_when_its_node_is_no_longer_ready() {
    let (fixture, mut client) = filtered_stream();
    fixture.slot.get().unwrap().set_awaits_initial_database(true);
    // Each read returns at least one heartbeat.
    assert!((0..5).any(|_| !client.fill()), "the stream is still open");
}
