//! After a node has restarted with an empty disk, no command hides the data or restores the wrong database.

use super::*;

/// A cluster with this ID whose database `script` creates. Its archive belongs to cluster `lost`.
fn cluster(id: &str, script: &str) -> Server {
    let copy = http_response(&format!("200 OK\nX-Rq-Index: 7\nX-Rq-Cluster: {id}"), sqlite(script));
    let error =
        "it is the archive of cluster lost: name another place, or run rqctl archive release on it";
    let status = json!({
        "store": { "cluster_id": id, "raft": { "term": 1, "applied_index": 7 } },
        "archive": { "url": "/archive", "error": error },
    });
    let fake = MockCluster { copy, objects: 1, ..MockCluster::new(1, &[]) };
    Server::start(move |request| match request.line.as_str() {
        "GET /status" => http_response("200 OK", status.to_string()),
        _ => fake.play(request),
    })
}

const WITH_DATA: &str = "CREATE TABLE t(a); INSERT INTO t VALUES(1)";
const EMPTY: &str = "PRAGMA user_version = 1";

/// Runs a command line against a server, checks the exit code, and returns all output.
#[track_caller]
fn expect(home: &TempDir, server: &Server, line: &str, code: i32) -> String {
    let words: Vec<_> = line.split(' ').chain(["--host", &server.address]).collect();
    let ended = run(home, &words);
    assert_eq!(ended.code, Some(code), "{line}: {ended:?}");
    ended.stdout + &ended.stderr
}

/// Every command that chooses the newest backup of the current directory.
const CHOOSERS: [&str; 6] = [
    "backup verify ./",
    "backup drill ./ --rqd /bin/sh",
    "backup show ./",
    "restore plan ./",
    "restore run ./ --confirm=1",
    "boot ./ --confirm=1",
];

#[test]
fn an_empty_database_is_not_added_to_the_backups_of_another_cluster() {
    let (home, lost, new) = (home(), cluster("lost", WITH_DATA), cluster("new", EMPTY));
    expect(&home, &lost, "backup create good.sqlite", 0);
    for line in [
        "backup create ./ --quiet --max-age 20h --retries 5",
        "backup create today.sqlite",
        "backup create good.sqlite --force",
    ] {
        let output = expect(&home, &new, line, 11);
        assert!(
            output.contains("good.sqlite (") && output.contains("runbook lost-cluster"),
            "{output}"
        );
        assert_eq!(names(&home).len(), 2, "{line}");
    }
    expect(&home, &new, "backup verify ./", 0);
    assert!(expect(&home, &new, "backup create ./ --force", 0).contains("the database is empty"));
    assert!(expect(&home, &new, "backup list ./", 0).contains("EMPTY"));
    // The forced backup does not count as a recent one.
    expect(&home, &new, "backup create ./ --max-age 20h", 11);
}

#[test]
fn an_empty_newest_backup_is_never_chosen() {
    let server = cluster("new", EMPTY);
    let dump = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n".to_vec();
    let compressed = zstd::encode_all(&sqlite(EMPTY)[..], 0).unwrap();
    // Without a manifest that says so, as from rqlite or an earlier release.
    for (name, content) in [("db", sqlite(EMPTY)), ("db.zst", compressed), ("db.sql", dump)] {
        let home = home();
        fs::write(home.path().join("20260101000000_db"), sqlite(WITH_DATA)).unwrap();
        let name = format!("20260102000000_{name}");
        fs::write(home.path().join(&name), content).unwrap();
        for line in CHOOSERS {
            let output = expect(&home, &server, line, 11);
            assert!(output.contains("is an empty database"), "{output}");
            assert!(output.contains("earlier: ./20260101000000_db"), "{output}");
        }
        expect(&home, &server, "restore plan ./ --at 2026-01-01T12:00Z", 0);
        assert!(expect(&home, &server, &format!("backup verify {name}"), 0).contains("no tables"));
    }
    assert!(!server.lines().iter().any(|line| line.contains("/db/load") || line.contains("/boot")));
}

#[test]
fn backups_of_a_new_cluster_are_chosen_only_after_it_is_accepted() {
    let (home, lost, new) =
        (home(), cluster("lost", WITH_DATA), cluster("new", "CREATE TABLE t(a)"));
    expect(&home, &lost, "backup create 1.sqlite", 0);
    // The second night must not make the first one look normal.
    for _ in 0..2 {
        assert!(expect(&home, &new, "backup create ./ --quiet", 0).contains("different cluster"));
    }
    for line in CHOOSERS {
        let output = expect(&home, &new, line, 11);
        assert!(output.contains("earlier: ./1.sqlite") && output.contains("--force"), "{output}");
    }
    expect(&home, &new, "backup prune ./ --keep-last 1 --yes", 0);
    expect(&home, &new, "backup verify 1.sqlite", 0);

    expect(&home, &new, "backup create ./ --force", 0);
    assert_eq!(expect(&home, &new, "backup create ./ --quiet", 0), "");
    expect(&home, &new, "backup prune ./ --keep-last 1 --yes", 0);
    expect(&home, &new, "backup verify ./", 0);
}

#[test]
fn a_backup_that_a_node_preserved_is_named_as_the_alternative() {
    let (home, server) = (home(), cluster("new", EMPTY));
    fs::write(home.path().join("db.sqlite"), sqlite("CREATE TABLE t(a)")).unwrap();
    fs::write(home.path().join("db.sqlite.of-lost"), sqlite(WITH_DATA)).unwrap();
    let output = expect(&home, &server, "restore run ./ --confirm=1", 11);
    assert!(output.contains("earlier: ./db.sqlite.of-lost"), "{output}");
}

#[test]
fn status_advises_restoring_before_releasing_the_archive() {
    let output = expect(&home(), &cluster("new", EMPTY), "status", 0);
    let restore = output.find("rqctl restore run /archive").unwrap();
    assert!(restore < output.find("archive release").unwrap(), "{output}");
}

#[test]
fn status_names_the_node_with_the_data_when_two_disks_are_empty() {
    let node = |raft: Value, cluster: Value| {
        let status = json!({ "store": { "open": {}, "cluster_id": cluster, "raft": raft } });
        Server::start(move |_| http_response("200 OK", status.to_string())).address
    };
    let blank = || node(json!({ "term": 0, "applied_index": 0 }), Value::Null);
    let addresses = [node(json!({ "term": 1, "applied_index": 9 }), json!("c")), blank(), blank()];
    let nodes = (1..).zip(addresses).map(|(id, address): (u8, _)| {
        json!({ "id": id.to_string(), "addr": "n:4002", "api_addr": format!("http://{address}"), "voter": true,
            "reachable": true, "leader": false })
    });
    let nodes = json!({ "nodes": nodes.collect::<Vec<_>>() }).to_string();
    let output =
        expect(&home(), &Server::start(move |_| http_response("200 OK", &nodes)), "status", 6);
    assert!(
        output.contains("The data is on node 1") && output.contains("runbook lost-quorum"),
        "{output}"
    );
    assert!(!output.contains("a second or two"), "{output}");
}

#[test]
fn a_restore_names_its_target_and_accepts_each_of_its_names() {
    let (home, production, staging) = (home(), cluster("p1", WITH_DATA), cluster("s1", WITH_DATA));
    fs::write(home.path().join("good.db"), sqlite(WITH_DATA)).unwrap();
    expect(&home, &production, "profile set prod", 0);
    let output = expect(&home, &production, "restore run good.db --profile prod", 11);
    let target = format!("cluster p1 at http://{} (profile prod)", production.address);
    assert!(output.contains(&target) && output.contains("--confirm=prod"), "{output}");
    for (server, name, code) in [
        (&production, "prod", 0),
        (&production, "p1", 0),
        (&production, "1", 0),
        (&production, "s1", 11),
        // The profile does not name this host.
        (&staging, "prod", 11),
    ] {
        expect(
            &home,
            server,
            &format!("restore run good.db --profile prod --confirm={name}"),
            code,
        );
    }
}
