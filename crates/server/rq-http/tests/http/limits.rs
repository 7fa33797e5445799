//! Every limit, and what happens when it is exceeded.

use std::time::Duration;

use rq_http::Limits;

use crate::harness::{ENDLESS, Fixture, eventually, post};

fn with_limits(adjust: impl FnOnce(&mut Limits)) -> Fixture {
    Fixture::start_without_node(|options| {
        // The node is never opened.
        options.limits.opening_time_max = Duration::ZERO;
        adjust(&mut options.limits);
    })
}

#[test]
fn oversized_headers_are_431() {
    let fixture = with_limits(|limits| limits.head_bytes_max = 16 << 10);
    let header = |length: usize| {
        format!("GET /nope HTTP/1.1\r\nHost: x\r\nX-Filler: {}\r\n\r\n", "x".repeat(length))
    };
    assert_eq!(fixture.send(header(10 << 10)).status, 404);
    assert_eq!(fixture.send(header(20 << 10)).status, 431);
    let target = |length: usize| {
        format!("GET /db/query?level=none&x={} HTTP/1.1\r\nHost: x\r\n\r\n", "x".repeat(length))
    };
    assert_eq!(fixture.send(target(10 << 10)).status, 200);
    assert_eq!(fixture.send(target(20 << 10)).status, 431);
}

#[test]
fn a_request_line_may_use_the_whole_header_limit() {
    let fixture = Fixture::start(|_| {});
    let long = "x".repeat(900 << 10);
    let response = fixture.get(&format!("/db/query?q=SELECT+length('{long}')+AS+n"));
    response
        .expect(200, r#"{"results":[{"columns":["n"],"types":["integer"],"values":[[921600]]}]}"#);
    assert_eq!(fixture.get(&format!("/db/query?q={long}{long}")).status, 431);
}

#[test]
fn an_oversized_body_is_413_and_closes_the_connection() {
    let fixture = with_limits(|limits| limits.body_bytes_max = 1000);
    let fits = format!("[\"{}\"]", " ".repeat(996));
    assert_eq!(fixture.post("/db/execute", &fits).status, 200);

    let mut announced = fixture.connect();
    announced.send(post("/db/execute", &format!("{fits} ")));
    let response = announced.receive();
    response.expect_text_error(413, "request body too large: the limit is 1.0 kB");
    assert_eq!(response.header("Connection"), Some("close"));
    assert_eq!(response.header("X-Rq-Error"), Some("body_too_large; outcome=not-done"));
    assert!(announced.is_closed());

    let mut chunked = fixture.connect();
    chunked.send("POST /db/execute HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
    for _ in 0..11 {
        chunked.send(format!("64\r\n{}\r\n", " ".repeat(100)));
    }
    assert_eq!(chunked.receive().status, 413);
    assert!(chunked.is_closed());
}

#[test]
fn a_client_still_sending_a_rejected_body_gets_the_response() {
    let fixture = with_limits(|limits| limits.body_bytes_max = 1000);
    let mut client = fixture.connect();
    let length = 8 << 20;
    client
        .send(format!("POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: {length}\r\n\r\n"));
    client.send(" ".repeat(length));
    assert_eq!(client.receive().status, 413);
}

#[test]
fn statements_and_parameters_are_counted() {
    let fixture = with_limits(|limits| {
        limits.statements_max = 2;
        limits.parameters_max = 3;
    });
    let send = |body: &str| fixture.post("/db/execute", body);
    assert_eq!(send(r#"["a","b"]"#).status, 200);
    send(r#"["a","b","c"]"#).expect_text_error(400, "too many statements, the limit is 2");
    send(r#"[["a",1,2],["b",3,4]]"#).expect_text_error(400, "too many parameters, the limit is 3");
}

#[test]
fn all_bodies_together_are_limited() {
    let fixture = with_limits(|limits| limits.bodies_bytes_max = 1 << 20);
    let mut first = fixture.connect();
    first.send("POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n");
    first.send(" ".repeat(900_000));
    let held = || fixture.get("/status?key=http.load.body_bytes").text().to_owned();
    eventually("the first body is held", || held() == "900000");
    let big = format!("[\"{}\"]", " ".repeat(400_000));
    let response = fixture.post("/db/execute", &big);
    response
        .expect_text_error(503, "too much memory is in use for request bodies; try again later");
    assert_eq!(response.header("Retry-After"), Some("1"));
    // Small bodies do not count against the limit.
    assert_eq!(fixture.post("/db/execute", "[\"a\"]").status, 200);
    drop(first);
    eventually("a slot is released", || held() == "0");
    assert_eq!(fixture.post("/db/execute", &big).status, 200);
}

#[test]
fn a_body_counts_until_its_response_is_sent() {
    let fixture = Fixture::start(|options| options.limits.bodies_bytes_max = 1 << 20);
    let endless =
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n%2+1 FROM c) SELECT count(*) FROM c";
    let padded = |sql: &str| format!("[\"{sql}\"{}]", " ".repeat(900_000 - 4 - sql.len()));
    let mut busy = fixture.connect();
    busy.send(post("/db/query?level=none", &padded(endless)));
    let running = || fixture.slot.get().unwrap().status().database.readers_busy == 1;
    eventually("the read runs", running);
    let held = || fixture.get("/status?key=http.load.body_bytes").text().to_owned();
    assert_eq!(held(), "900000");
    for path in ["/db/query", "/db/execute", "/db/execute?queue", "/db/request", "/db/sql"] {
        let response = fixture.post(path, &padded("SELECT 1"));
        response.expect_text_error(
            503,
            "too much memory is in use for request bodies; try again later",
        );
    }
    drop(busy);
    eventually("a slot is released", || held() == "0");
    for path in ["/db/query", "/db/execute", "/db/execute?queue", "/db/request", "/db/sql"] {
        assert_eq!(fixture.post(path, &padded("SELECT 1")).status, 200, "{path}");
        assert_eq!(held(), "0", "{path}");
    }
}

#[test]
fn concurrent_requests_are_limited() {
    let fixture = Fixture::start(|options| options.limits.requests_max = 1);
    let mut busy = fixture.connect();
    busy.send(format!("GET {ENDLESS} HTTP/1.1\r\nHost: x\r\n\r\n"));
    // Until it runs, another request could take the only slot.
    let running = || fixture.slot.get().unwrap().status().database.readers_busy == 1;
    eventually("the read runs", running);
    eventually("a second request is rejected", || {
        let response = fixture.get("/nope");
        if response.status == 503 {
            response.expect_text_error(503, "too many requests are in progress; try again later");
            assert_eq!(response.header("Retry-After"), Some("1"));
            assert_eq!(response.header("X-Rq-Error"), Some("overloaded; outcome=not-done"));
        }
        response.status == 503
    });
    drop(busy);
    eventually("a slot is released", || fixture.get("/readyz").status == 200);
}

#[test]
fn connections_are_limited() {
    let fixture = with_limits(|limits| limits.connections_max = 2);
    let mut held = [fixture.connect(), fixture.connect()];
    for client in &mut held {
        client.send("GET /nope HTTP/1.1\r\nHost: x\r\n\r\n");
        assert_eq!(client.receive().status, 404);
    }
    let mut refused = fixture.connect();
    let response = refused.receive();
    response.expect_text_error(503, "too many connections are open; try again later");
    assert_eq!(response.header("Retry-After"), Some("1"));
    assert!(refused.is_closed());
    drop((refused, held));
    eventually("a slot is released", || {
        let mut client = fixture.connect();
        client.try_send("GET /nope HTTP/1.1\r\nHost: x\r\n\r\n").is_ok()
            && client.try_receive().is_some_and(|response| response.status == 404)
    });
}

#[test]
fn slow_headers_close_the_connection() {
    let fixture = with_limits(|limits| limits.head_time_max = Duration::from_millis(300));
    let mut client = fixture.connect();
    client.send("GET /nope HTTP/1.1\r\n");
    let mut sent = 0;
    eventually("the connection is closed", || {
        sent += 1;
        std::thread::sleep(Duration::from_millis(50));
        client.try_send(format!("X-{sent}: y\r\n")).is_err()
    });
    assert!(client.is_closed());
}

#[test]
fn the_header_timeout_starts_with_the_first_byte() {
    let fixture = with_limits(|limits| {
        limits.head_time_max = Duration::from_millis(100);
        limits.idle_time_max = Duration::from_secs(3600);
    });
    let mut client = fixture.connect();
    std::thread::sleep(Duration::from_millis(600));
    client.send("GET /nope HTTP/1.1\r\nHost: x\r\n\r\n");
    assert_eq!(client.receive().status, 404);
}

#[test]
fn an_idle_connection_is_closed() {
    let fixture = with_limits(|limits| limits.idle_time_max = Duration::from_millis(300));
    let mut client = fixture.connect();
    client.send("GET /nope HTTP/1.1\r\nHost: x\r\n\r\n");
    assert_eq!(client.receive().status, 404);
    assert!(client.is_closed());
    eventually("nothing is left of it", || fixture.connections() == 0);
}

#[test]
fn a_body_that_comes_too_slowly_is_408() {
    let fixture = with_limits(|limits| limits.request_time_max = Duration::from_millis(300));
    let mut client = fixture.connect();
    client.send("POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n[");
    let response = client.receive();
    response.expect_text_error(408, "the request body did not arrive within 0.3 s");
    assert!(client.is_closed());
}

#[test]
fn a_body_that_pauses_too_long_is_408() {
    let fixture = with_limits(|limits| limits.body_pause_max = Duration::from_millis(300));
    for framing in ["Content-Length: 100\r\n\r\n[", "Transfer-Encoding: chunked\r\n\r\n1\r\n[\r\n"]
    {
        let mut client = fixture.connect();
        client.send(format!("POST /db/execute HTTP/1.1\r\nHost: x\r\n{framing}"));
        let response = client.receive();
        response.expect_text_error(408, "the request body stalled for 0.3 s");
        assert_eq!(
            response.header("X-Rq-Error"),
            Some("timeout_before_proposal; outcome=not-done")
        );
        assert!(client.is_closed());
    }
}

#[test]
fn requests_awaiting_their_body_take_no_slot() {
    let fixture = Fixture::start(|options| options.limits.requests_max = 2);
    let slow: Vec<_> = (0..20)
        .map(|_| {
            let mut client = fixture.connect();
            client.send("POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n[");
            client
        })
        .collect();
    eventually("all are there", || fixture.connections() >= slow.len());
    std::thread::sleep(Duration::from_millis(200));
    for _ in 0..5 {
        fixture
            .post("/db/query", r#"["SELECT 1 AS a"]"#)
            .expect(200, r#"{"results":[{"columns":["a"],"types":["integer"],"values":[[1]]}]}"#);
    }
}

#[test]
fn health_requests_have_a_separate_limit() {
    let fixture = Fixture::start(|options| options.limits.requests_max = 1);
    let mut busy = fixture.connect();
    busy.send(format!("GET {ENDLESS} HTTP/1.1\r\nHost: x\r\n\r\n"));
    let running = || fixture.slot.get().unwrap().status().database.readers_busy == 1;
    eventually("the read runs", running);
    assert_eq!(fixture.get("/db/query?q=SELECT+1").status, 503);
    assert_eq!(fixture.get("/nodes").status, 200);
    assert_eq!(fixture.get("/status").status, 200);
    assert_eq!(fixture.get("/readyz").status, 200);
}

#[test]
fn work_that_takes_too_long_is_503_and_cancelled() {
    let fixture =
        Fixture::start(|options| options.limits.request_time_max = Duration::from_secs(2));
    let mut client = fixture.connect();
    client.send(format!("GET {ENDLESS} HTTP/1.1\r\nHost: x\r\n\r\n"));
    let response = client.receive();
    response.expect_text_error(503, "the request took longer than 2 s; it was cancelled");
    // The connection is still usable, and the reader is free again.
    client.send("GET /db/query?q=SELECT+1 HTTP/1.1\r\nHost: x\r\n\r\n");
    assert_eq!(client.receive().status, 200);
    eventually("the read has ended", || {
        fixture.slot.get().unwrap().status().database.readers_busy == 0
    });
}

#[test]
fn a_client_that_does_not_read_its_response_is_disconnected() {
    // Long enough to build the response: the timeout must expire while the client reads it.
    let fixture =
        Fixture::start(|options| options.limits.request_time_max = Duration::from_secs(3));
    let mut client = fixture.connect();
    client.send("GET /db/query?q=SELECT+hex(zeroblob(10000000)) HTTP/1.1\r\nHost: x\r\n\r\n");
    eventually("the request is there", || fixture.connections() == 1);
    eventually("the connection is gone", || fixture.connections() == 0);
    drop(client);
}

#[test]
fn the_total_size_of_responses_is_limited() {
    let fixture = Fixture::start(|options| options.limits.results_bytes_max = 100 << 20);
    let large = "/db/query?q=SELECT+hex(zeroblob(20000000))";
    let held = || {
        let text = fixture.get("/status?key=http.load.answer_bytes").text().to_owned();
        text.parse::<u64>().unwrap()
    };
    // A response that its client does not read keeps its memory. (A part of it is in the kernel's buffers.)
    let mut slow = fixture.connect();
    slow.send(format!("GET {large} HTTP/1.1\r\nHost: x\r\n\r\n"));
    eventually("the response is built", || (40_000_000..64_000_000).contains(&held()));
    let response = fixture.get(large);
    response.expect_text_error(
        503,
        "too much memory is in use for other responses or a large write; try again later",
    );
    assert_eq!(response.header("Retry-After"), Some("1"));
    assert_eq!(response.header("X-Rq-Error"), Some("overloaded; outcome=not-done"));
    // A write still takes effect, and the response says so.
    fixture.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).expect(200, r#"{"results":[{}]}"#);
    let body = r#"["INSERT INTO t VALUES(1) RETURNING hex(zeroblob(20000000))"]"#;
    let response = fixture.post("/db/execute", body);
    assert_eq!(response.status, 200);
    assert!(response.text().contains("reached their memory limit"), "{}", response.text());
    assert_eq!(response.header("X-Rq-Error"), Some("result_too_large; outcome=unknown"));
    // Small responses do not count against the limit.
    assert_eq!(fixture.get("/db/query?q=SELECT+count(*)+FROM+t").status, 200);
    assert_eq!(slow.receive().body.len(), 40_000_000 + 86);
    eventually("a slot is released", || held() == 0);
    assert_eq!(fixture.get(large).body.len(), 40_000_000 + 86);
    assert_eq!(held(), 0);
}

#[test]
fn rows_and_bytes_of_a_result_are_limited() {
    let fixture = Fixture::start(|options| {
        options.limits.result_rows_max = 10;
        options.limits.result_bytes_max = 10_000;
    });
    let rows = |count: u32| {
        let response = fixture.get(&format!(
            "/db/query?q=WITH+RECURSIVE+c(n)+AS+(SELECT+1+UNION+ALL+SELECT+n%2B1+FROM+c+LIMIT+{count})+SELECT+n+FROM+c"
        ));
        response.header("X-Rq-Error").map(str::to_owned)
    };
    assert_eq!(rows(10), None);
    assert_eq!(rows(11).as_deref(), Some("result_too_large; outcome=not-done"));
    let bytes = |count: u32| {
        let response = fixture.get(&format!("/db/query?q=SELECT+hex(zeroblob({count}))"));
        response.header("X-Rq-Error").map(str::to_owned)
    };
    assert_eq!(bytes(4_000), None);
    assert_eq!(bytes(6_000).as_deref(), Some("result_too_large; outcome=not-done"));
}

/// A query that counts up to `last`, and fails at the row `failing`.
fn counting(last: u32, failing: u32) -> String {
    format!(
        "/db/query?raft_index&level=strong&q=WITH+c(n)+AS+(SELECT+1+UNION+ALL+SELECT+n%2B1+FROM+c+LIMIT+{last})\
         +SELECT+n,iif(n={failing},abs(-9223372036854775807-1),n)+AS+m+FROM+c"
    )
}

#[test]
fn a_large_result_is_streamed() {
    let fixture = Fixture::start(|options| options.limits.result_rows_max = 300_000);
    let response = fixture.get(&counting(200_000, 0));
    assert_eq!((response.status, response.header("Content-Length")), (200, None));
    assert_eq!(response.header("X-Rq-Level"), Some("strong"));
    let rows: Vec<_> = (1..=200_000).map(|n| format!("[{n},{n}]")).collect();
    let expected = format!(
        r#"{{"results":[{{"columns":["n","m"],"types":["integer","integer"],"values":[{}]}}],"raft_index":"#,
        rows.join(",")
    );
    assert!(response.text().starts_with(&expected) && response.text().ends_with('}'));
    // An error after rows that were already sent follows them in the body.
    let failing = |target: &str| {
        let response =
            fixture.send(format!("GET {target} HTTP/1.1\r\nHost: x\r\nTE: trailers\r\n\r\n"));
        assert!(response.header("X-Rq-Error").is_some(), "{:?}", response.headers);
        let body: serde_json::Value = serde_json::from_str(response.text()).unwrap();
        let result = &body["results"][0];
        let rows = result["values"].as_array().unwrap().len();
        (rows, result["error"].as_str().unwrap().to_owned())
    };
    let (rows, error) = failing(&counting(200_000, 150_000));
    assert_eq!((rows, &*error), (149_999, "integer overflow"));
    let (rows, error) = failing(&counting(300_001, 0));
    assert_eq!((rows, &*error), (300_000, "result too large: more than 300000 rows"));
    // A format that needs the complete result is not streamed.
    let response = fixture.get(&format!("{}&pretty", counting(200_000, 0)));
    assert!(response.header("Content-Length").is_some());
}

#[test]
fn an_unread_large_result_neither_blocks_its_query_nor_leaks_memory() {
    let fixture = Fixture::start(|_| {});
    let node = fixture.slot.get().unwrap().clone();
    let wide = |rows: u32| {
        let numbers = "WITH+c(n)+AS+(SELECT+1+UNION+ALL+SELECT+n%2B1+FROM+c+LIMIT";
        format!(
            "GET /db/query?q={numbers}+{rows})+SELECT+hex(zeroblob(500))+FROM+c HTTP/1.1\r\nHost: x\r\n\r\n"
        )
    };
    let mut client = fixture.connect();
    client.send(wide(40_000));
    let held = || fixture.get("/status?key=http.load.answer_bytes").text().parse::<u64>().unwrap();
    eventually("much of it is buffered", || held() > 20_000_000);
    eventually("the query has ended", || node.status().database.readers_busy == 0);
    drop(client);
    eventually("its memory is free", || held() == 0);
    // The query is cancelled when its client disconnects.
    let mut client = fixture.connect();
    client.send(wide(9_999_999));
    eventually("it is being sent", || held() > 5_000_000);
    drop(client);
    eventually("nothing is left of it", || held() == 0 && node.status().database.readers_busy == 0);
}

#[test]
fn writes_on_a_full_disk_are_507_and_reads_continue() {
    let fixture = Fixture::start_without_node(|_| {});
    fixture.open_node_with_floor(u64::MAX);
    let response = fixture.post("/db/execute", "[\"CREATE TABLE t(a)\"]");
    assert_eq!(response.status, 507, "{}", response.text());
    assert!(response.text().starts_with("disk full: "), "{}", response.text());
    assert_eq!(response.header("Retry-After"), Some("5"));
    assert_eq!(response.header("X-Rq-Error"), Some("disk_full; outcome=not-done"));
    assert_eq!(fixture.get("/db/query?q=SELECT+1").status, 200);
    let impairments = fixture.get("/status?key=store.impairments");
    assert!(impairments.text().contains("writes are refused"), "{}", impairments.text());
}

/// The runtime of the fixture has two workers, and its pool 16 connections.
#[test]
fn slow_reads_do_not_starve_other_requests() {
    let fixture = Fixture::start(|_| {});
    let node = fixture.slot.get().unwrap().clone();
    let mut busy: Vec<_> = (0..16).map(|_| fixture.connect()).collect();
    for client in &mut busy {
        client.send(format!("GET {ENDLESS} HTTP/1.1\r\nHost: x\r\n\r\n"));
    }
    eventually("all connections are taken", || node.status().database.readers_busy == 16);
    // These wait for a connection: one to run, the other to be classified as read or write.
    let mut waiting: Vec<_> = (0..8).map(|_| fixture.connect()).collect();
    for client in &mut waiting {
        client.send(post("/db/request?level=none", r#"["SELECT 1 AS n"]"#));
    }
    for _ in 0..20 {
        assert_eq!(fixture.get("/status").status, 200);
    }
    fixture.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).expect(200, r#"{"results":[{}]}"#);
    drop(busy);
    for client in &mut waiting {
        let rows = r#"{"results":[{"columns":["n"],"types":["integer"],"values":[[1]]}]}"#;
        client.receive().expect(200, rows);
    }
}

/// The pool of the fixture has 16 connections.
#[test]
fn busy_readers_do_not_make_a_node_unready() {
    let fixture = Fixture::start(|_| {});
    let node = fixture.slot.get().unwrap().clone();
    let mut busy: Vec<_> = (0..16).map(|_| fixture.connect()).collect();
    for client in &mut busy {
        client.send(format!("GET {ENDLESS} HTTP/1.1\r\nHost: x\r\n\r\n"));
    }
    eventually("all connections are taken", || node.status().database.readers_busy == 16);
    for _ in 0..20 {
        assert_eq!(fixture.get("/readyz").status, 200);
    }
}

#[test]
fn unfinished_headers_and_small_bodies_are_limited_in_total() {
    let headers =
        format!("GET /readyz?noleader HTTP/1.1\r\nHost: x\r\nX-Pad: {}", "x".repeat(60_000));
    let body = post("/db/query", &format!(r#"["SELECT '{}'"]"#, "x".repeat(60_000)));
    for (request, cause) in [(headers + "\r\n\r\n", "request headers"), (body, "request bodies")] {
        // This gives the least budget, 16 MiB.
        let fixture = Fixture::start(|options| {
            options.limits.bodies_bytes_max = 1 << 20;
            options.limits.head_time_max = Duration::ZERO;
        });
        let mut unfinished = Vec::new();
        eventually("a complete request is refused", || {
            for _ in 0..20 {
                let mut client = fixture.connect();
                drop(client.try_send(&request[..request.len() - 2]));
                unfinished.push(client);
            }
            let response = fixture.send(&request);
            response.status == 503 && response.text().contains(cause)
        });
        assert_eq!(fixture.post("/db/query", r#"["SELECT 1"]"#).status, 200);

        drop(unfinished);
        eventually("the memory is released", || fixture.send(&request).status == 200);
    }
}
