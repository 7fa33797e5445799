//! Commands against nodes of other releases.

use rq_client::Release;

use super::*;

/// A healthy cluster whose nodes report `version` in their status, and `header` in each response.
fn cluster_of(version: &str, header: &str) -> Server {
    let status = json!({ "build": { "rq": version }, "store": { "raft": { "applied_index": 7 } } });
    let head = format!("200 OK\nServer: {header}");
    Server::start(move |seen| match seen.line.split('?').next() {
        Some("GET /status") => http_response(&head, status.to_string()),
        Some("GET /nodes") => {
            let nodes = MockCluster::new(1, &[]).nodes(seen, 1);
            http_response(&head, json!({ "nodes": nodes }).to_string())
        }
        Some("POST /snapshot" | "POST /app/v1/wiki") => http_response(&head, ""),
        _ => MockCluster::new(1, &[]).play(seen),
    })
}

/// The version that is `distance` releases after this one.
fn later_version(distance: u32) -> String {
    let minor: u32 = env!("CARGO_PKG_VERSION_MINOR").parse().unwrap();
    format!("{}.{}.0", env!("CARGO_PKG_VERSION_MAJOR"), minor + distance)
}

#[test]
fn a_change_is_refused_before_it_reaches_an_unsupported_node() {
    let home = home();
    fs::write(home.path().join("dump.sql"), "CREATE TABLE t (a);").unwrap();
    for (version, header, advice) in [
        ("0.4.0", "a proxy", "with all nodes stopped: rqctl runbook upgrade"),
        ("", "rqd/0.10.0", "use the programs of rq 0.10"),
        (&later_version(2), "a proxy", "upgrade this program"),
    ] {
        let server = cluster_of(version, header);
        for words in [
            &["restore", "run", "dump.sql", "--yes"][..],
            &["node", "remove", "3", "--yes"],
            &["node", "drain", "3"],
        ] {
            let ended = run(&home, &[words, &["--host", &server.address]].concat());
            assert_eq!(ended.code, Some(12), "{words:?}: {ended:?}");
            assert_eq!(ended.stderr.matches(advice).count(), 1, "{words:?}: {ended:?}");
        }
        let is_read = |line: &String| line.starts_with("GET") || line.starts_with("POST /db/query");
        assert!(server.lines().iter().all(is_read), "{:?}", server.lines());
    }
}

#[test]
fn adjacent_releases_and_rqlite_are_supported() {
    for version in [Release::PREVIOUS.to_string(), later_version(1), String::new()] {
        let server = cluster_of(&version, &format!("rqd/{version}"));
        let ended =
            run(&home(), &["node", "remove", "3", "--yes", "--dry-run", "--host", &server.address]);
        assert_eq!(ended.code, Some(0), "{version}: {ended:?}");
        assert!(!ended.stderr.contains("supports only"), "{version}: {ended:?}");
    }
}

#[test]
fn status_and_other_commands_name_the_step_for_an_older_node() {
    let server = cluster_of("0.4.0", "rqd/0.4.0");
    let ended = run(&home(), &["status", "--host", &server.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    for text in ["node 2 runs rq 0.4", "rqctl runbook upgrade"] {
        assert!(ended.stdout.contains(text), "{ended:?}");
    }

    for (words, code) in
        [(["snapshot", "create"].as_slice(), 0), (&["app", "remove", "wiki", "--yes"], 12)]
    {
        let ended = run(&home(), &[words, &["--host", &server.address]].concat());
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(ended.stderr.contains("rqctl runbook upgrade"), "{ended:?}");
    }
}

#[test]
fn a_script_that_an_older_node_has_run_is_reported_as_done() {
    let home = home();
    fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
    let server = cluster_of("0.10.0", "rqd/0.10.0");
    let ended = run(&home, &["load", "new.sql", "--yes", "--host", &server.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert!(format!("{ended:?}").contains("new.sql was run on nodes 1, 2, 3"), "{ended:?}");
    assert!(ended.stderr.contains("rqctl runbook upgrade"), "{ended:?}");
}
