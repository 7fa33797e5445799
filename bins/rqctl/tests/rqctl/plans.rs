//! `--dry-run` prints exactly the requests that would be sent, and sends none.

use std::sync::atomic::AtomicBool;

use super::*;

/// Nodes 1 to 3, with node 1 as the leader. They can be demoted.
fn cluster() -> Server {
    let (fake, is_demoted) =
        (MockCluster { objects: 5, ..MockCluster::new(1, &[]) }, AtomicBool::new(false));
    Server::start(move |seen| match seen.line.split('?').next() {
        Some("POST /demote") => {
            is_demoted.store(true, Ordering::SeqCst);
            http_response("200 OK", "")
        }
        Some("POST /snapshot") => http_response("200 OK", ""),
        Some("GET /db/backup") => http_response("200 OK", database(4)),
        Some("GET /nodes") => {
            let mut nodes = fake.nodes(seen, fake.leader.load(Ordering::SeqCst));
            if is_demoted.load(Ordering::SeqCst) {
                nodes[2]["voter"] = json!(false);
            }
            http_response("200 OK", json!({ "nodes": nodes }).to_string())
        }
        _ => fake.play(seen),
    })
}

/// The modifying requests that a server received, formatted as `--dry-run` prints them.
fn changes(server: &Server) -> Vec<String> {
    let reads =
        |seen: &Seen| seen.line.starts_with("GET") || seen.line.starts_with("POST /db/query");
    let changes = server.seen().into_iter().filter(|seen| !reads(seen));
    let line = |seen: Seen| match String::from_utf8(seen.body) {
        Ok(body) if body.starts_with('{') => format!("{} {body}", seen.line),
        _ if let Some(rest) = seen.line.strip_prefix("POST /db/hold?id=") => {
            format!("POST /db/hold?id=ID{}", rest.trim_start_matches(char::is_numeric))
        }
        _ => seen.line.replace("unless_changed=7", "unless_changed=MARK"),
    };
    // A hold and a staged file are renewed any number of times.
    let mut is_held = false;
    changes
        .map(line)
        .filter(|line| !line.ends_with("token=TOKEN"))
        .filter(|line| !line.ends_with("id=ID") || !std::mem::replace(&mut is_held, true))
        .collect()
}

#[test]
fn a_dry_run_lists_the_requests_of_a_real_run() {
    let home = home();
    fs::write(home.path().join("new.db"), database(3)).unwrap();
    fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
    for (words, consent) in [
        (&["node", "remove", "1"][..], Some("--confirm=1")),
        (&["node", "demote", "3"], Some("--confirm=3")),
        (&["node", "drain", "1"], Some("--yes")),
        (&["leader", "transfer", "2"], Some("--yes")),
        (&["leader", "stepdown"], Some("--yes")),
        (&["snapshot", "create"], None),
        (&["load", "new.db"], Some("--confirm=1")),
        (&["restore", "run", "new.db"], Some("--confirm=1")),
        (&["load", "new.sql"], None),
        (&["api", "POST", "/snapshot"], None),
    ] {
        let server = cluster();
        let words = [words, &["--host", &server.address]].concat();
        let plan = run(&home, &[&words[..], &["--dry-run", "-o", "json"]].concat());
        assert_eq!((plan.code, changes(&server)), (Some(0), vec![]), "{words:?}: {plan:?}");
        let plan: Value = serde_json::from_str(&plan.stdout).unwrap();
        assert_eq!(plan["consent"], json!(consent), "{words:?}");
        let ended = run(&home, &[&words[..], consent.as_slice()].concat());
        assert_eq!(ended.code, Some(0), "{words:?}: {ended:?}");
        assert_eq!(plan["requests"], json!(changes(&server)), "{words:?}");
    }
    let files = names(&home);
    // An impossible change is refused in a dry run too, and a possible one says how to confirm it.
    let server = cluster();
    let run = |words: &[&str]| run(&home, &[words, &["-n", "--host", &server.address]].concat());
    assert_eq!(run(&["node", "remove", "9"]).code, Some(9));
    assert_eq!(run(&["backup", "create", "new.db"]).code, Some(11));
    let plan = run(&["backup", "create", "copy.gz"]);
    assert!(plan.stdout.contains("to copy.gz\n  GET /db/backup?compress\n"), "{plan:?}");
    let plan = run(&["node", "remove", "3"]);
    assert!(plan.stdout.contains("use --confirm=3 instead of --dry-run"), "{plan:?}");
    assert_eq!(run(&["profile", "set", "x"]).code, Some(0));
    assert_eq!((changes(&server), names(&home)), (vec![], files));
}

#[test]
fn the_exit_code_of_a_dry_run_shows_whether_anything_would_change() {
    let (home, server) = (
        home(),
        MockCluster { copy: http_response("200 OK", database(4)), ..MockCluster::new(1, &[]) }
            .start(),
    );
    let run = |line: &str| {
        run(&home, &line.split(' ').chain(["--host", &server.address]).collect::<Vec<_>>())
    };
    for line in ["profile set old", "backup create a.sqlite", "backup create b.sqlite"] {
        assert_eq!(run(line).code, Some(0), "{line}");
    }
    for (something, nothing) in [
        ("leader transfer 2", "leader transfer 1"),
        ("node demote 3", "node promote 3"),
        ("node add 4", "node add 3"),
        ("profile set new", "profile set old"),
        ("backup create .", "backup create . --max-age=9h"),
        ("backup prune . --keep-last=1", "backup prune . --keep-last=2"),
    ] {
        for (line, code) in [(something, 13), (nothing, 0)] {
            let ended = run(&format!("-n {line} --exit-code"));
            assert!(
                ended.code == Some(code) && !ended.stderr.contains("error"),
                "{line}: {ended:?}"
            );
        }
    }
    assert_eq!(run("leader transfer 2 --yes --exit-code").code, Some(2));
    assert_eq!(changes(&server), [""; 0]);
}

#[test]
fn the_undo_command_targets_the_same_cluster_and_has_no_password() {
    let (home, server) = (home(), cluster());
    let host = format!("--host=bob:secret@{}", server.address);
    for (words, undo) in [
        (["leader", "transfer", "2"], "leader transfer 1"),
        (["node", "demote", "3"], "node promote 3"),
    ] {
        let words = [&words[..], &["--confirm=3", &host]].concat();
        let said = run(&home, &words).stderr;
        assert!(
            said.ends_with(&format!("To undo: rqctl {undo} --host=http://{}\n", server.address)),
            "{said}"
        );
        assert!(!run(&home, &words).stderr.contains("undo"), "nothing was changed");
    }
}
