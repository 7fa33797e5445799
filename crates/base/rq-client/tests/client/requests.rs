//! Tests against misbehaving servers: which requests go to which host, how often, and the resulting errors.

use std::{
    io::{self, Read},
    time::Duration,
};

use crate::server::{Seen, Server, Step, closed_address, http_response};
use rq_api::{
    error::{Code, Outcome},
    nodes::Contact,
    params::{Level, Params},
    results::{Cell, StatementResult},
};
use rq_client::{
    Client, Credentials, Error, Host, Options, Parameter, Request, Statement, TimeLimits, Upload,
    Value,
};

/// The idle timeout in these tests. It is long enough for a loaded machine.
const SILENCE: Duration = Duration::from_secs(2);

const RESULTS: &str = r#"{"results":[{"last_insert_id":9223372036854775807,"rows_affected":1}]}"#;

fn options(hosts: &[&str]) -> Options {
    let hosts = hosts.iter().map(|host| host.parse().unwrap()).collect();
    let limits = TimeLimits { silence: SILENCE, ..TimeLimits::default() };
    Options { hosts, limits, ..Options::default() }
}

fn client(hosts: &[&str]) -> Client {
    Client::new(options(hosts)).unwrap()
}

fn with_password(hosts: &[&str], password: &str) -> Client {
    let credentials = Credentials { user: "bob".to_owned(), password: password.to_owned() };
    Client::new(Options { credentials: Some(credentials), ..options(hosts) }).unwrap()
}

fn write() -> Vec<Statement> {
    vec![Statement::new("INSERT INTO t VALUES (1)")]
}

async fn execute(client: &Client) -> Result<(), Error> {
    client.execute(&write(), &Params::default()).await.map(|_| ())
}

async fn query(client: &Client) -> Result<(), Error> {
    client.query(&[Statement::new("SELECT 1")], &Params::default()).await.map(|_| ())
}

#[tokio::test]
async fn a_long_write_is_awaited_only_while_its_host_responds() {
    let slow = Server::start(|seen| {
        if seen.line.starts_with("POST") {
            std::thread::sleep(SILENCE * 2);
        }
        http_response("200 OK", RESULTS)
    });
    let frozen = Server::start(|_| vec![Step::Hold]);
    let [slow, frozen] = [slow, frozen]
        .map(|server| client(&[&server.address]).with_server_timeout(Duration::from_secs(3600)));

    let (slow, frozen) = tokio::join!(execute(&slow), execute(&frozen));
    slow.unwrap();
    let error = frozen.unwrap_err();
    assert_eq!(error.outcome(), Outcome::Unknown);
    assert!(error.to_string().contains("no response for 2 s"), "{error}");
}

#[tokio::test]
async fn statements_levels_and_results_are_exact() {
    let server = Server::start(|_| {
        http_response(
            "200 OK",
            r#"{"results":[{"columns":["b","a"],"types":["blob","integer"],"values":[[[0,255],-9223372036854775808]]}]}"#,
        )
    });
    let parameters = vec![
        Parameter { name: None, value: Value::Integer(i64::MAX) },
        Parameter { name: Some("x".to_owned()), value: Value::Blob(vec![1]) },
    ];
    let statement = Statement { parameters, ..Statement::new("SELECT b, a FROM t") };
    let params = Params { level: Level::Linearizable, ..Params::default() };
    let received = client(&[&server.address]).query(&[statement], &params).await.unwrap();
    let [StatementResult::Rows(table)] = received.results.as_slice() else {
        panic!("{received:?}")
    };
    assert_eq!(table.columns, ["b", "a"]);
    assert_eq!(table.rows, [[Cell::Blob(vec![0, 255]), Cell::Integer(i64::MIN)]]);
    let seen = &server.seen()[0];
    assert_eq!(seen.line, "POST /db/query?blob_array&level=linearizable");
    assert_eq!(seen.body, br#"[["SELECT b, a FROM t",9223372036854775807,{"x":[1]}]]"#);
}

#[tokio::test]
async fn an_unreachable_host_is_skipped_and_the_next_is_preferred() {
    let server = Server::start(|_| http_response("200 OK", RESULTS));
    let closed = closed_address();
    let client = client(&[&closed, &server.address]);
    execute(&client).await.unwrap();
    execute(&client).await.unwrap();
    assert_eq!(server.lines(), ["POST /db/execute?blob_array"; 2]);

    let error = execute(&self::client(&[&closed])).await.unwrap_err();
    assert!(matches!(&error, Error::Unreachable(misses) if misses.len() == 1));
    assert!(
        error.to_string().contains(&closed) && error.to_string().contains("refused"),
        "{error}"
    );
}

#[tokio::test]
async fn discovered_members_are_tried_when_no_configured_host_responds() {
    let (closed, member) = (closed_address(), Server::start(|_| http_response("200 OK", RESULTS)));
    let address: Host = member.address.parse().unwrap();
    let client = client(&[&closed]);
    // A host that is known twice is tried once.
    client.clone().note_members([address.clone(), address.clone()]);
    execute(&client).await.unwrap();
    assert!(client.preferred_host().is_same_address(&address));
    assert_eq!(member.lines().len(), 1);
    // A member without TLS is skipped if the configured host uses TLS.
    let encrypted = self::client(&[&format!("https://{closed}")]);
    encrypted.note_members([address]);
    let error = execute(&encrypted).await.unwrap_err();
    assert!(matches!(&error, Error::Unreachable(misses) if misses.len() == 1), "{error}");
}

#[tokio::test]
async fn a_write_that_was_sent_is_never_repeated() {
    let cut = |_: &Seen| vec![Step::Send(b"HTTP/1.1 200 OK\r\nX-Rqlite-Ver".to_vec())];
    let half = |_: &Seen| {
        vec![Step::Send(
            b"HTTP/1.1 200 OK\r\nX-Rqlite-Version: 10\r\nContent-Length: 99\r\n\r\n{".to_vec(),
        )]
    };
    let gateway = |_: &Seen| http_response("502 Bad Gateway\nContent-Type: text/html", "<html>");
    for first in [
        Server::start(|_| vec![]),
        Server::start(cut),
        Server::start(half),
        Server::start(gateway),
        Server::start(|_| vec![Step::Hold]),
        Server::start(|_| http_response("200 OK", "{}")),
        Server::start(|_| http_response("200 OK", r#"{"results":[],"error":"i/o timeout"}"#)),
        Server::start(|_| {
            http_response(
                "503 Service Unavailable\nX-Rq-Error: outcome_unknown; outcome=unknown",
                "lost",
            )
        }),
    ] {
        let second = Server::start(|_| http_response("200 OK", RESULTS));
        let error = execute(&client(&[&first.address, &second.address])).await.unwrap_err();
        assert_eq!(error.outcome(), Outcome::Unknown, "{error}");
        assert_eq!((first.seen().len(), second.seen().len()), (1, 0), "{error}");
    }
}

#[tokio::test]
async fn a_read_whose_response_is_lost_goes_to_the_next_host() {
    for first in [
        Server::start(|_| vec![]),
        Server::start(|_| vec![Step::Hold]),
        Server::start(|_| http_response("503 Service Unavailable", "leader not found")),
    ] {
        let second = Server::start(|_| http_response("200 OK", RESULTS));
        query(&client(&[&first.address, &second.address])).await.unwrap();
        assert_eq!((first.seen().len(), second.seen().len()), (1, 1));
    }
}

#[tokio::test]
async fn a_write_that_certainly_had_no_effect_goes_to_the_next_host() {
    let refuse = |_: &Seen| {
        http_response(
            "503 Service Unavailable\nX-Rq-Error: shutting_down; outcome=not-done",
            "stopping",
        )
    };
    let (first, second) =
        (Server::start(refuse), Server::start(|_| http_response("200 OK", RESULTS)));
    execute(&client(&[&first.address, &second.address])).await.unwrap();
    let error = execute(&client(&[&first.address])).await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), (Some(Code::ShuttingDown), Outcome::NotDone));
}

#[tokio::test]
async fn an_endless_response_hits_the_total_timeout() {
    let head = b"HTTP/1.1 200 OK\r\nX-Rqlite-Version: 10\r\n\r\n".to_vec();
    let server = Server::start(move |_| {
        vec![Step::Send(head.clone()), Step::Drip(b" ".to_vec(), Duration::from_millis(20))]
    });
    let mut options = options(&[&server.address]);
    options.limits.total = Some(Duration::from_secs(1));
    let client = Client::new(options).unwrap();
    let error = query(&client).await.unwrap_err();
    assert!(matches!(error, Error::TimedOut { .. }), "{error}");
    // Without that timeout, the start of the body arrives.
    let mut copy = client.with_total_limit(None).backup(&Params::default()).await.unwrap();
    assert_eq!(copy.chunk().await.unwrap().unwrap()[0], b' ');
}

#[tokio::test]
async fn errors_name_the_host_and_the_reason() {
    let rows: [(&str, &str, &str, Option<Code>); 7] = [
        ("401 Unauthorized", "", "requires authentication", None),
        ("404 Not Found", "", "prefix is wrong", None),
        (
            "404 Not Found\nContent-Type: text/html",
            "<html>",
            "does not respond like an rq node",
            None,
        ),
        ("200 OK\nContent-Type: text/html", "<html>", "does not respond like an rq node", None),
        (
            "500 Internal Server Error",
            "store not open\n",
            ": store not open",
            Some(Code::StoreNotOpen),
        ),
        (
            "503 Service Unavailable",
            "leader not found\n",
            "leader not found",
            Some(Code::LeaderNotFound),
        ),
        (
            "507 Insufficient Storage\nX-Rq-Error: disk_full; outcome=not-done\nX-Rq-Detail: 5 bytes",
            "no space",
            "no space (5 bytes)",
            Some(Code::DiskFull),
        ),
    ];
    for (head, body, text, code) in rows {
        let server = Server::start(move |_| http_response(head, body));
        let error = client(&[&server.address]).remove("1").await.unwrap_err();
        let message = error.to_string();
        assert!(message.contains(text) && message.contains(&server.address), "{message}");
        assert_eq!((error.code(), error.outcome()), (code, Outcome::NotDone), "{message}");
    }
}

#[tokio::test]
async fn redirects_keep_method_body_and_password_among_known_hosts() {
    let leader = Server::start(|_| http_response("200 OK", RESULTS));
    let location = format!("301 Moved\nLocation: http://{}/db/execute?blob_array", leader.address);
    let follower = Server::start(move |_| http_response(&location, ""));
    // Both hosts are on loopback, so the redirect's host name is known.
    execute(&with_password(&[&follower.address], "a:b")).await.unwrap();
    let seen = &leader.seen()[0];
    assert_eq!(seen.body, br#"["INSERT INTO t VALUES (1)"]"#);
    assert_eq!(seen.header("authorization"), Some("Basic Ym9iOmE6Yg=="));
}

#[tokio::test]
async fn unsafe_redirects_are_not_followed() {
    let to_itself = Server::start(|seen| {
        http_response(
            &format!("301 Moved\nLocation: http://{}/again", seen.header("host").unwrap()),
            "",
        )
    });
    let other_host = Server::start(|seen| {
        let port = seen.header("host").unwrap().rsplit(':').next().unwrap();
        http_response(&format!("307 Moved\nLocation: http://localhost:{port}/"), "")
    });
    let other_scheme =
        Server::start(|_| http_response("302 Found\nLocation: https://127.0.0.1/", ""));
    for (server, text, requests) in
        [(to_itself, "loop", 6), (other_host, "password", 1), (other_scheme, "to https", 1)]
    {
        let error = execute(&with_password(&[&server.address], "secret")).await.unwrap_err();
        assert!(matches!(error, Error::Redirect { .. }), "{error}");
        assert!(error.to_string().contains(text), "{error}");
        assert!(!format!("{error} {error:?}").contains("secret"), "{error:?}");
        assert_eq!(server.seen().len(), requests);
    }
}

#[tokio::test]
async fn a_prefix_works_with_and_without_a_slash() {
    let server = Server::start(|_| http_response("200 OK", "{}"));
    for prefix in ["", "/", "/a/b", "/a/b/"] {
        client(&[&format!("http://{}{prefix}", server.address)]).status().await.unwrap();
    }
    let (plain, prefixed) = ("GET /status", "GET /a/b/status");
    assert_eq!(server.lines(), [plain, plain, prefixed, prefixed]);
}

#[tokio::test]
async fn streams_are_sent_completely_or_not_at_all() {
    const LENGTH: u64 = 3_000_000;
    let server = Server::start(|_| http_response("200 OK", r#"{"results":[]}"#));
    let closed = closed_address();
    let client = client(&[&closed, &server.address]);
    for length in [None, Some(LENGTH)] {
        client.load(Upload::stream(io::repeat(7).take(LENGTH), length)).await.unwrap();
        assert!(server.seen().pop().unwrap().body == vec![7; 3_000_000]);
    }
    let broken = Read::chain(io::repeat(7).take(LENGTH), Broken);
    for (upload, text) in [
        (Upload::stream(broken, None), "the cable"),
        (Upload::stream(io::repeat(7).take(LENGTH), Some(LENGTH + 1)), "shrank"),
    ] {
        let error = client.boot(upload).await.unwrap_err();
        assert!(matches!(error, Error::Source { .. }), "{error}");
        assert!(error.to_string().contains(text), "{error}");
    }
    // The mock does not record a partly received request.
    assert_eq!(server.lines(), ["POST /db/load"; 2]);
}

/// A reader that fails.
struct Broken;

impl Read for Broken {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::other("the cable was pulled"))
    }
}

#[tokio::test]
async fn a_truncated_backup_is_an_error() {
    let server = Server::start(|_| {
        let head = "HTTP/1.1 200 OK\r\nX-Rqlite-Version: 10\r\nTransfer-Encoding: chunked\r\n\r\n";
        vec![Step::Send(format!("{head}3\r\nabc\r\n").into_bytes())]
    });
    let mut copy = client(&[&server.address]).backup(&Params::default()).await.unwrap();
    assert_eq!(copy.chunk().await.unwrap().unwrap(), "abc");
    let error = copy.chunk().await.unwrap_err();
    assert!(error.to_string().contains("truncated"), "{error}");
}

#[tokio::test]
async fn members_readiness_and_leadership() {
    let node = r#"{"id":"1","api_addr":"http://h:4001","addr":"h:4002","version":"v10","voter":true,"reachable":true,"leader":true,"time":0.5}"#;
    let server = Server::start(move |seen| match seen.line.as_str() {
        line if line.starts_with("GET /nodes") => {
            http_response("200 OK", format!(r#"{{"nodes":[{node}]}}"#))
        }
        "GET /leader" => http_response("200 OK", node),
        line if line.starts_with("GET /readyz") => {
            http_response("503 Service Unavailable", "[+]node ok\n[+]leader does not exist")
        }
        "POST /snapshot" => http_response("204 No Content", ""),
        _ => http_response("200 OK", ""),
    });
    let client = client(&[&server.address]);
    let nodes = client.nodes(Duration::from_secs(3)).await.unwrap();
    assert!(matches!(&nodes[0].contact, Contact::Reached { is_leader: true, .. }));
    assert_eq!(client.leader().await.unwrap(), nodes[0]);
    let readiness = client.ready(&Params::default()).await.unwrap();
    assert_eq!((readiness.is_ready, readiness.checks.len()), (false, 2));
    assert!(!client.snapshot().await.unwrap());
    client.transfer_leadership(Some("2")).await.unwrap();
    client.remove("3").await.unwrap();
    let seen = server.seen();
    assert_eq!(seen[0].line, "GET /nodes?nonvoters&timeout=3s&ver=2");
    assert_eq!(
        (seen[4].line.as_str(), seen[4].body.as_slice()),
        ("POST /leader?wait", &br#"{"id":"2"}"#[..])
    );
    assert_eq!(seen[4].header("content-type"), Some("application/json"));
    assert_eq!(
        (seen[5].line.as_str(), seen[5].body.as_slice()),
        ("DELETE /remove", &br#"{"id":"3"}"#[..])
    );
}

#[tokio::test]
async fn the_member_list_comes_from_the_best_informed_host() {
    let member = |id: usize, leads: bool| {
        format!(
            r#"{{"id":"{id}","api_addr":"http://h:4001","addr":"h:4002","version":"v10","voter":true,"reachable":true,"leader":{leads},"time":0.5}}"#
        )
    };
    let list = |members: &[String]| {
        let body = format!(r#"{{"nodes":[{}]}}"#, members.join(","));
        Server::start(move |_| http_response("200 OK", &body))
    };
    let whole = || list(&[member(1, true), member(2, false)]);
    // A removed node, which still lists three members.
    let removed = || {
        let body = format!(r#"{{"nodes":[{0},{0},{0}]}}"#, member(3, false));
        Server::start(move |seen| match seen.line.starts_with("GET /readyz") {
            true => http_response(
                "503 Service Unavailable\nX-Rq-Removed: 1",
                "[+]node ok\n[+]leader ok\n[+]store not ready: removed from the cluster at noon",
            ),
            false => http_response("200 OK", &body),
        })
    };
    let held = || Server::start(|_| vec![Step::Hold]);
    // The first host, the second host, and the expected number of members.
    for (first, second, found) in [
        (held(), whole(), 2),
        (list(&[]), whole(), 2),
        (list(&[member(2, false)]), whole(), 2),
        (whole(), list(&[]), 2),
        (list(&[]), list(&[member(2, false)]), 1),
        (list(&[member(2, false)]), list(&[]), 1),
        (removed(), list(&[member(2, false)]), 1),
        (Server::start(|_| http_response("401 Unauthorized", "")), whole(), 2),
    ] {
        // A client that waited for the unresponsive host would time out.
        let limits = TimeLimits { total: Some(Duration::from_secs(30)), ..TimeLimits::default() };
        let options = Options { limits, ..options(&[&first.address, &second.address]) };
        let client = Client::new(options).unwrap();
        let nodes = client.nodes(Duration::from_secs(30)).await.unwrap();
        assert_eq!(nodes.len(), found, "{:?} {:?}", first.seen(), second.seen());
    }
    let (closed, gone) = (closed_address(), closed_address());
    let error = client(&[&closed, &gone]).nodes(SILENCE).await.unwrap_err().to_string();
    assert!(error.contains(&closed) && error.contains(&gone), "{error}");
    let stranger = Server::start(|_| http_response("401 Unauthorized", ""));
    let error = client(&[&closed, &stranger.address]).nodes(SILENCE).await.unwrap_err();
    assert!(matches!(error, Error::Unauthorized { .. }), "{error}");
}

#[tokio::test]
async fn send_accepts_any_path_and_returns_any_response() {
    let server = Server::start(|_| http_response("418 Teapot\nContent-Type: text/html", "short"));
    let mut response = client(&[&server.address]).send(Request::get("/x?y=%20")).await.unwrap();
    assert_eq!(
        (response.status().as_u16(), response.bytes().await.unwrap().as_slice()),
        (418, &b"short"[..])
    );
    assert_eq!(server.lines(), ["GET /x?y=%20"]);
}

#[test]
fn addresses_are_parsed_and_passwords_are_not_shown() {
    for (text, shown) in [
        ("h", "http://h:4001"),
        ("h:", "http://h:4001"),
        ("h:80", "http://h"),
        ("[::1]", "http://[::1]:4001"),
        ("[::1]:5", "http://[::1]:5"),
        ("https://h/a/", "https://h/a"),
        ("http://h:4001/a", "http://h:4001/a"),
    ] {
        assert_eq!(text.parse::<Host>().unwrap().to_string(), shown);
    }
    let (host, credentials) = Host::parse("https://a%40b:s%3Ae:c@h").unwrap();
    let credentials = credentials.unwrap();
    assert_eq!((credentials.user.as_str(), credentials.password.as_str()), ("a@b", "s:e:c"));
    assert!(!format!("{host} {host:?} {credentials:?}").contains("s:e"));
    for bad in ["", "ftp://h", "h:99999", "http://", "http://h?x", "u:secret@h:x"] {
        let error = bad.parse::<Host>().unwrap_err().to_string();
        assert!(error.contains("host:port") && !error.contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn a_node_that_cannot_relay_is_not_taken_for_the_member() {
    assert_no_write_follows("503 Service Unavailable\nX-Rq-Relay-Failed: 1", "any text").await;
}

/// Checks that a member's write is not sent to an address that gives this response to the probe.
async fn assert_no_write_follows(head: &'static str, body: &'static str) {
    let server = Server::start(move |seen| {
        if seen.line.starts_with("GET /nodes") {
            http_response("200 OK\nX-Rq-Cluster: c", r#"{"nodes":[]}"#)
        } else {
            http_response(head, body)
        }
    });
    let entry = client(&[&server.address]);
    entry.nodes(SILENCE).await.unwrap();
    let member = entry.for_node("7", &server.address).unwrap();
    assert!(member.reap().await.is_err());
    let lines = server.lines();
    assert!(lines.iter().all(|line| line.starts_with("GET ")), "{lines:?}");
}
