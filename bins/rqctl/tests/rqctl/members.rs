//! Membership, recovery and diagnostics with faulty servers and programs.

use std::{thread, time::Duration};

use flate2::read::GzDecoder;

use super::*;

/// Runs the tool against a mock cluster, and returns the requests other than reads.
fn changes(server: &Server, words: &[&str]) -> (Outcome, Vec<String>) {
    let before = server.seen().len();
    let ended = run(&home(), &[words, &["--host", &server.address]].concat());
    let sent = server.lines().split_off(before);
    (ended, sent.into_iter().filter(|line| !line.starts_with("GET")).collect())
}

/// Nodes 1 to 3, with node 1 as the leader. Node `id` reports `status`.
fn cluster_with(id: usize, status: &'static str) -> Server {
    let own = Server::start(move |seen| match seen.line.split('?').next() {
        Some("GET /status") => http_response("200 OK", status),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let (fake, url) = (MockCluster::new(1, &[]), format!("http://{}", own.address));
    let id = id.to_string();
    Server::start(move |seen| match seen.line.split('?').next() {
        Some("GET /nodes") => {
            let mut nodes = fake.nodes(seen, fake.leader.load(Ordering::SeqCst));
            for node in nodes.iter_mut().filter(|node| node["id"] == id) {
                node["api_addr"] = json!(url);
            }
            http_response("200 OK", json!({ "nodes": nodes }).to_string())
        }
        _ => fake.play(seen),
    })
}

#[test]
fn a_voter_with_a_full_disk_is_not_counted_when_another_is_removed() {
    let waits = r#"{"store":{"disk":{"apply":{"state":"cannot_apply","reason":"no space"}},
        "impairment_details":[{"kind":"log_waits","message":"the log waits for free space on disk"}]}}"#;
    let server = cluster_with(2, waits);
    let (ended, sent) = changes(&server, &["node", "remove", "3", "--confirm=3"]);
    assert_eq!((ended.code, sent.len()), (Some(11), 0), "{ended:?}");
    assert!(ended.stderr.contains("Writes would stop"), "{ended:?}");
    // The faulty node itself may be removed.
    let (ended, sent) = changes(&server, &["node", "remove", "2", "--yes"]);
    assert_eq!((ended.code, sent), (Some(0), vec!["DELETE /remove".to_owned()]), "{ended:?}");
}

#[test]
fn a_cluster_whose_leader_refuses_writes_is_not_ready() {
    let full = r#"{"store":{"impairment_details":[{"kind":"disk_full","message":"writes are refused: 5 bytes free on disk, 9 needed"}]}}"#;
    let server = cluster_with(1, full);
    for words in [&["health"][..], &["health", "--all"]] {
        let (ended, _) = changes(&server, words);
        assert_eq!(ended.code, Some(6), "{ended:?}");
        assert!(
            ended.stdout.contains("node 1 is the leader, and writes are refused: 5 bytes"),
            "{ended:?}"
        );
    }
    assert_eq!(changes(&server, &["health", "--live"]).0.code, Some(0));
    let (ended, _) = changes(&server, &["status"]);
    assert!(
        ended.stdout.starts_with("Writes are refused: node 1 is the leader, 3 of 3 voters"),
        "{ended:?}"
    );
    assert!(ended.stdout.contains("rqctl runbook full-disk"), "{ended:?}");
    // A follower's full disk does not block writes.
    let server = cluster_with(2, full);
    assert_eq!(changes(&server, &["health", "--all"]).0.code, Some(0));
}

#[test]
fn a_cluster_whose_writes_wait_for_a_long_entry_is_not_ready() {
    let slow = r#"{"store":{"impairment_details":[{"kind":"slow_entry","blocks_writes":true,"message":"entry 7 has been running for 40 s"}]}}"#;
    let server = cluster_with(1, slow);
    assert_eq!(changes(&server, &["health"]).0.code, Some(6));
    let (ended, _) = changes(&server, &["status"]);
    assert!(
        ended.stdout.starts_with("Writes are blocked: ") && !ended.stdout.contains("full-disk"),
        "{ended:?}"
    );
}

#[test]
fn node_add_rejects_a_voter_as_replica_and_always_prints_json() {
    let whole = MockCluster::new(1, &[]).start();
    let (ended, _) = changes(&whole, &["node", "add", "2", "--replica"]);
    assert_eq!(ended.code, Some(11), "{ended:?}");
    assert!(ended.stderr.contains("rqctl node demote 2"), "{ended:?}");
    for words in [&["node", "add", "2"][..], &["node", "wait", "2"]] {
        let (ended, _) = changes(&whole, &[words, &["-o", "json"]].concat());
        let response: Value = serde_json::from_str(&ended.stdout).unwrap();
        assert_eq!((ended.code, &response["node"]), (Some(0), &json!("2")));
    }
    let lost = MockCluster::new(0, &[]).start();
    let (ended, _) = changes(&lost, &["health", "-q"]);
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(6), ""), "{ended:?}");
    assert!(ended.stderr.contains("not ready: cluster (leader does not exist)"), "{ended:?}");
    let (ended, _) = changes(&lost, &["health", "-q", "-o", "json"]);
    let response: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(response[0]["ready"], json!(false));
}

#[test]
fn health_waits_for_members_until_the_timeout() {
    let slow = Server::start(|seen| match seen.line.split('?').next() {
        Some("GET /readyz") => {
            thread::sleep(Duration::from_secs(4));
            http_response("200 OK", "[+]node ok")
        }
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let (ended, _) = changes(&slow, &["health", "--all", "--sync", "--timeout", "20s"]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert!(slow.lines().iter().any(|line| line.contains("timeout=20s")), "{:?}", slow.lines());
}

#[test]
fn status_reports_expiring_internode_certificates() {
    let server =
        cluster_with(2, r#"{"mux":{"tls":{"enabled":"true","expires":"2020-01-01T00:00:00Z"}}}"#);
    let (ended, _) = changes(&server, &["status"]);
    let told = "the internode certificate of node 2 has expired: 2020-01-01T00:00:00Z";
    assert!(ended.stdout.contains(told), "{ended:?}");
}

#[test]
fn a_node_is_drained_only_if_the_others_have_a_quorum() {
    let weak = MockCluster::new(1, &[2]).start();
    for node in ["1", "3"] {
        let (ended, sent) = changes(&weak, &["node", "drain", node, "--yes"]);
        assert_eq!((ended.code, sent.len()), (Some(11), 0), "{ended:?}");
        assert!(ended.stderr.contains("only 1 of 3 voters"), "{ended:?}");
    }
    // A node that is already unreachable may be stopped.
    assert_eq!(changes(&weak, &["node", "drain", "2"]).0.code, Some(0));
    let whole = MockCluster::new(1, &[]).start();
    let (ended, sent) = changes(&whole, &["node", "drain", "1"]);
    assert_eq!((ended.code, sent.len()), (Some(11), 0), "nobody has agreed: {ended:?}");
    let (ended, sent) = changes(&whole, &["node", "drain", "1", "--yes"]);
    assert_eq!((ended.code, sent), (Some(0), vec!["POST /leader?wait".to_owned()]), "{ended:?}");
    assert!(ended.stderr.contains("node 1 can be stopped now: node 2 is the leader"), "{ended:?}");
}

#[test]
fn a_node_is_demoted_only_with_confirmation_and_a_quorum() {
    let weak = MockCluster::new(1, &[2]).start();
    let (ended, sent) = changes(&weak, &["node", "demote", "3", "--confirm=3"]);
    assert_eq!((ended.code, sent.len()), (Some(11), 0), "{ended:?}");
    assert!(ended.stderr.contains("Writes would stop"), "{ended:?}");
    let whole = MockCluster::new(1, &[]).start();
    let (ended, sent) = changes(&whole, &["node", "demote", "3", "--yes"]);
    assert_eq!((ended.code, sent.len()), (Some(11), 0), "{ended:?}");
    assert_eq!(changes(&whole, &["node", "promote", "3"]).0.code, Some(0), "it votes already");
    // rqlite has no such path.
    let old = Server::start(|seen| match seen.line.as_str() {
        "POST /demote" => http_response("404 Not Found", "404 page not found"),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let (ended, _) = changes(&old, &["node", "demote", "3", "--confirm=3"]);
    assert_eq!(ended.code, Some(12), "{ended:?}");
    assert!(ended.stderr.contains("-raft-non-voter"), "{ended:?}");
}

#[test]
fn the_only_voter_cannot_be_demoted_or_drained() {
    let alone = Server::start(|seen| match seen.line.split('?').next() {
        Some("GET /nodes") => {
            let nodes = MockCluster::new(1, &[]).nodes(seen, 1);
            http_response("200 OK", json!({ "nodes": [nodes[0]] }).to_string())
        }
        _ => MockCluster::new(1, &[]).play(seen),
    });
    for (words, text) in [
        (["node", "demote", "1"], "is the only voter"),
        (["node", "drain", "1"], "is the only voter"),
        (["node", "remove", "1"], "is the last voter"),
        (["leader", "stepdown", "--yes"], "no other voter is reachable"),
    ] {
        let (ended, sent) = changes(&alone, &[&words[..], &["--confirm=1"]].concat());
        assert_eq!((ended.code, sent.len()), (Some(11), 0), "{ended:?}");
        assert!(ended.stderr.contains(text), "{ended:?}");
    }
}

#[test]
fn status_excludes_voters_with_full_disks_and_detects_removed_nodes() {
    let waits = r#"{"store":{"dir_free":5000000,"impairment_details":[{"kind":"log_waits","message":"the log waits for free space on disk"}]},
        "auto_backups":{"last_upload_time":"2001-01-01T00:00:00Z"}}"#;
    let full = Server::start(move |seen| match seen.line.as_str() {
        "GET /status" => http_response("200 OK", waits),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let ended = run(&home(), &["status", "--host", &full.address]);
    for text in ["0 of 3 voters", "5.0 MB", "d ago", "BACKUP"] {
        assert!(ended.stdout.contains(text), "{text}: {ended:?}");
    }
    let gone = Server::start(|seen| match seen.line.split('?').next() {
        Some("GET /nodes") => http_response("200 OK", r#"{"nodes":[]}"#),
        _ => http_response(
            "200 OK",
            r#"{"store":{"impairment_details":[{"kind":"removed","message":"removed from the cluster at noon; to add it again, start it with -join"}]}}"#,
        ),
    });
    let ended = run(&home(), &["status", "--host", &gone.address]);
    assert_eq!(ended.code, Some(6), "{ended:?}");
    assert!(ended.stderr.contains("was removed from the cluster at noon"), "{ended:?}");
    assert!(!ended.stderr.contains("leader"), "{ended:?}");
    assert_eq!(run(&home(), &["status", "--watch", "--host", &full.address]).code, Some(2));
}

#[test]
fn status_reports_failing_and_missing_automatic_backups() {
    let asked = AtomicUsize::new(0);
    let server = Server::start(move |seen| match seen.line.as_str() {
        "GET /status" if asked.fetch_add(1, Ordering::SeqCst) == 0 => {
            http_response("200 OK", r#"{"auto_backups":{"last_error":"the keys have expired"}}"#)
        }
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let ended = run(&home(), &["status", "--host", &server.address]);
    assert!(ended.stdout.contains("backup failed: the keys have expired"), "{ended:?}");
    assert!(ended.stdout.contains("automatic backups stop while one of"), "{ended:?}");
}

#[test]
fn a_bundle_lists_missing_responses_and_contains_no_secrets() {
    let home = home();
    let server = Server::start(|seen| match seen.line.as_str() {
        "GET /status" => {
            http_response("200 OK", r#"{"password":"pearl","at":"http://bob:pearl@host/"}"#)
        }
        "GET /debug/vars" => http_response("401 Unauthorized", "pearl"),
        _ => MockCluster::new(1, &[2]).play(seen),
    });
    let words = ["diag", "bundle", "out.gz", "--host", &server.address];
    let ended = run(&home, &words);
    assert_eq!(ended.code, Some(3), "{ended:?}");
    assert!(ended.stderr.contains("lacks 7 responses"), "{ended:?}");
    let mut text = String::new();
    let file = fs::File::open(home.path().join("out.gz")).unwrap();
    GzDecoder::new(file).read_to_string(&mut text).unwrap();
    assert!(!text.contains("pearl"), "{text}");
    let bundle: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(bundle["index"]["missing"].as_array().unwrap().len(), 7);
    assert_eq!(bundle["nodes"]["1"]["/status"]["at"], "http://[removed]@host/");
    assert_eq!(run(&home, &words).code, Some(11), "it is there already");
}

#[test]
fn tls_show_requires_https_hosts() {
    let server = MockCluster::new(1, &[2]).start();
    let ended = run(&home(), &["tls", "show", "--host", &server.address]);
    assert_eq!(ended.code, Some(9), "{ended:?}");
    assert!(ended.stdout.contains("node 1: it does not use TLS"), "{ended:?}");
    assert_eq!(run(&home(), &["tls", "show", "--host", &closed_address()]).code, Some(9));
}

#[test]
fn recover_requires_a_working_rqd() {
    let home = home();
    let script = |name: &str, text: &str| {
        let path = home.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
        path.display().to_string()
    };
    let old = script("old", "echo 'flag provided but not defined: -inspect' >&2; exit 2");
    let odd = script("odd", "echo hello");
    let refusing = script("refusing", "echo 'it is damaged' >&2; exit 1");
    for (program, code, text) in [
        ("nowhere/rqd", 9, "--rqd"),
        (&old, 12, "not defined"),
        (&odd, 9, "invalid output"),
        (&refusing, 9, "it is damaged"),
    ] {
        let ended = run(&home, &["recover", "inspect", ".", "--rqd", program]);
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(format!("{}{}", ended.stdout, ended.stderr).contains(text), "{ended:?}");
    }
    let words = ["recover", "run", "--data-dir", ".", "--rqd", &refusing, "--confirm=1"];
    assert_eq!(run(&home, &words).code, Some(8));
    let words = ["recover", "run", "--data-dir", "none", "--rqd", &refusing, "--confirm=1"];
    assert_eq!(run(&home, &words).code, Some(9));
    assert!(!home.path().join("raft").exists());
    for wrong in ["db1", "http://db1:4002", "db1:0", ":1"] {
        let ended = run(&home, &["recover", "run", "--data-dir", ".", "--raft-addr", wrong]);
        assert_eq!(ended.code, Some(2), "{ended:?}");
    }
}

#[test]
fn a_voter_that_cannot_apply_still_counts_for_writes_and_is_reported() {
    let stalled = r#"{"store":{"ready":false,"impairments":["it lacks an extension"]}}"#;
    let server = Server::start(move |seen| match seen.line.split('?').next() {
        Some("GET /status") => http_response("200 OK", stalled),
        Some("GET /readyz") => http_response("503 Service Unavailable", "[+]store not ready"),
        _ => MockCluster::new(1, &[]).play(seen),
    });
    let ended = run(&home(), &["status", "--host", &server.address]);
    let headline = "Available, with problems: node 1 is the leader, 3 of 3 voters reachable, cannot tolerate another failure";
    assert!(ended.stdout.starts_with(headline), "{ended:?}");
    let ended = run(&home(), &["node", "add", "3", "--within", "3s", "--host", &server.address]);
    assert!(ended.stderr.contains("has joined, but it lacks an extension"), "{ended:?}");
}

#[test]
fn the_bundle_format_follows_the_file_name() {
    let (home, server) = (home(), MockCluster::new(1, &[2]).start());
    for name in ["out.tar.zst", "out.tgz", "out.tar"] {
        run(&home, &["diag", "bundle", name, "--host", &server.address]);
        let file = fs::File::open(home.path().join(name)).unwrap();
        let content: Box<dyn std::io::Read> = match name {
            "out.tar.zst" => Box::new(zstd::Decoder::new(file).unwrap()),
            "out.tgz" => Box::new(GzDecoder::new(file)),
            _ => Box::new(file),
        };
        let mut files = Vec::new();
        for entry in tar::Archive::new(content).entries().unwrap() {
            let entry = entry.unwrap();
            let name = entry.path().unwrap().display().to_string();
            files.push((name, serde_json::from_reader::<_, Value>(entry).unwrap()));
        }
        let names: Vec<_> = files.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["index.json", "node-1.json", "node-2.json", "node-3.json"]);
        assert_eq!(files[3].1["/status"]["store"]["raft"]["term"], 4);
    }
}

#[test]
fn status_reports_a_followed_or_emptied_archive() {
    let now = jiff::Timestamp::now();
    for (status, expected) in [
        (
            json!({ "followed_archive": { "url": "s3://b/a", "txid": 7 } }),
            "serves tx7 of the archive s3://b/a",
        ),
        (json!({ "archive": { "emptied": now } }), "the archive was emptied"),
        (json!({ "archive": { "emptied": "2020-01-01T00:00:00Z" } }), "All is well"),
    ] {
        let server = Server::start(move |seen| match seen.line.as_str() {
            "GET /status" => http_response("200 OK", status.to_string()),
            _ => MockCluster::new(1, &[]).play(seen),
        });
        let ended = run(&home(), &["status", "--host", &server.address]);
        assert!(ended.stdout.contains(expected), "{ended:?}");
    }
}
