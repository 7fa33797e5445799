//! The tools obey a profile's encryption, and send no password to a port that requires TLS.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::mpsc::{self, Receiver},
    thread,
};

use rq_tests::Node;

use crate::{
    desk::{Desk, after},
    watcher,
};

/// A node with a secret, a key pair, and the profiles `public`, `private` and `both` with those keys.
fn start() -> (Desk, Node) {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id=1"]).start();
    desk.connect(&node);
    desk.ok("mkdir b; rqsh -c \"CREATE TABLE t AS SELECT 'hunter2' AS v\"
        rqctl backup keygen key > key.pub
        rqctl profile set public --host $RQ_HOST --encrypt-to key.pub
        rqctl profile set private --host $RQ_HOST --identity key
        rqctl profile set both --host $RQ_HOST --encrypt-to key.pub --identity key");
    (desk, node)
}

fn is_encrypted(desk: &Desk, name: &str) -> bool {
    fs::read(desk.path(name)).unwrap().starts_with(b"age-encryption.org/")
}

#[test]
fn every_backup_is_encrypted_to_the_recipients_of_the_profile() {
    let (desk, _node) = start();
    for (name, command) in [
        ("a.db", "rqctl backup create a.db --quiet"),
        ("b.sql.gz", "rqctl backup create b.sql.gz --format sql"),
        ("piped", "rqctl backup create - > piped"),
        ("c.db", "rqsh -c '.backup c.db'"),
        ("d.sql", "rqsh -c '.dump d.sql'"),
    ] {
        desk.expect(&format!("RQ_PROFILE=public {command}"), 0, "is encrypted to the recipients");
        assert!(is_encrypted(&desk, name), "{name}");
        desk.ok(&format!("rm -f out.db; rqctl restore run {name} --identity key --to out.db"));
        assert_eq!(desk.ok("sqlite3 out.db 'SELECT v FROM t'"), "hunter2");
    }

    // These names show the encryption, so a cron job stays silent.
    for name in ["b/", "e.db.age"] {
        assert_eq!(desk.ok(&format!("rqctl backup create {name} -q --profile public")), "");
    }

    for flags in ["--profile public --no-encrypt", "--profile private"] {
        desk.ok(&format!("mkdir -p p; rqctl backup create p/plain.db --force {flags}"));
        assert!(!is_encrypted(&desk, "p/plain.db"), "{flags}");
    }
    for flags in ["b/plain.db", "b/ --dry-run", "b/"] {
        desk.expect(&format!("rqctl backup create {flags}"), 11, "or --no-encrypt");
    }
    desk.ok("test $(ls -A b | wc -l) = 2; rqctl backup create b/plain.db --no-encrypt");
    desk.expect("rqctl backup create b/next.db", 0, "is not encrypted, unlike");
    desk.ok("for n in 1 2 3; do rqsh -c 'UPDATE t SET v = v'; rqctl backup create b/$n.db --profile public; done");
    desk.expect("rqctl backup create b/last.db", 11, "or --no-encrypt");
    desk.expect("rqctl backup create f.age --profile public --no-encrypt", 2, "ends in .age");
    desk.expect("rqctl backup create f.db --encrypt-to ''", 2, "--encrypt-to");
}

#[test]
fn the_data_that_a_restore_keeps_is_encrypted_if_the_undo_can_read_it() {
    let (desk, node) = start();
    desk.ok("sqlite3 other.db 'CREATE TABLE t AS SELECT 2 AS v'
        rqctl backup keygen other.key > other.pub
        rqctl profile set rotated --host $RQ_HOST --encrypt-to other.pub --identity key");
    for (command, is_wanted) in [
        ("rqctl restore run other.db --profile both", true),
        ("rqctl restore run other.db --profile both --table t", true),
        ("rqctl restore run other.db --profile both --identity other.key", true),
        ("rqctl restore run other.db --profile rotated", true),
        ("rqsh --profile both -c '.restore other.db'", true),
        ("rqctl restore run other.db --profile public", false),
        ("rqctl restore run other.db --profile private", false),
        ("mv key offline; rqctl restore run other.db --profile both", false),
    ] {
        let output = desk.ok(&format!("{command} --confirm 1"));
        assert_eq!(is_encrypted(&desk, after(&output, "is kept in ")), is_wanted, "{command}");
        assert_eq!(node.value("SELECT v FROM t"), 2);
        desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
        assert_eq!(node.value("SELECT v FROM t"), "hunter2");
    }
}

#[test]
fn the_watcher_encrypts_to_the_recipients_of_the_profile() {
    let (desk, _node) = start();
    watcher::create(&desk, &["a.db"]);
    let watch = |flags| format!("rm -rf vault; {} --once {flags}", watcher::WATCH);
    let plain_files = || desk.ok("find vault -name '*.ltx'");

    desk.expect(&watch("--profile both"), 0, "is encrypted to the recipients");
    assert_eq!(plain_files(), "");
    desk.ok("rqctl restore run vault --to copy/ --identity key; test -s copy/a.db");

    desk.expect(&watch("--profile public"), 2, "use --no-encrypt");
    desk.expect(&watch("--profile misspelled"), 9, "unknown profile");
    desk.expect("rqctl archive watch data vault.age --once", 2, "ends in .age");
    for flags in ["--profile public --no-encrypt", "--profile private"] {
        desk.ok(&watch(flags));
        assert_ne!(plain_files(), "", "{flags}");
    }
}

/// Starts a server that gives each request this response. Returns its port and the requests' headers.
fn server(response: &'static str) -> (u16, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            drop(sender.send(lines.take_while(|line| !line.is_empty()).collect()));
            drop(client.write_all(response.as_bytes()));
        }
    });
    (port, requests)
}

/// The address 0.0.0.0 leads to this machine, but the tools take it for a remote one.
#[test]
fn a_password_is_sent_only_after_the_host_has_accepted_plain_http() {
    let desk = Desk::new();
    let run = |command: &str, port| {
        let connection = format!("--user bob --host 0.0.0.0:{port}");
        desk.run(&format!("RQ_PASSWORD=secret {command} {connection}"))
    };
    for (response, advice) in [
        (
            "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.",
            "https://",
        ),
        ("HTTP/1.0 308 Permanent Redirect\r\nLocation: https://localhost/\r\n\r\n", "https://"),
        ("HTTP/1.0 502 Bad Gateway\r\n\r\n", "https://"),
        ("\x15\x03\x03\x00\x02\x02\x32", "https://"),
        ("", "closed"),
    ] {
        let (port, requests) = server(response);
        for command in
            ["rqctl status", "rqctl backup create a.db", "rqsh -c 'INSERT INTO t VALUES (1)'"]
        {
            let (code, output) = run(command, port);
            assert!(code != 0 && output.contains(advice), "{command}, {response:?}: {output}");
        }
        let seen = requests.try_iter().collect::<String>().to_lowercase();
        assert!(!seen.is_empty() && !seen.contains("authorization"), "{seen}");
    }

    // Without a password, the request is sent, and the response shows the mistake.
    let (port, _requests) =
        server("HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.");
    let (_, output) = desk.run(&format!("rqctl status --host 127.0.0.1:{port}"));
    assert!(output.contains("put https:// before the host"), "{output}");

    // A node without TLS works as before.
    let users = r#"[{"username": "bob", "password": "secret", "perms": ["all"]},
        {"username": "*", "perms": ["ready"]}]"#;
    fs::write(desk.path("users.json"), users).unwrap();
    let node = Node::builder().flags(["-auth", &desk.name("users.json")]).start();
    let port = node.http_addr().rsplit_once(':').unwrap().1.parse().unwrap();
    for command in ["rqsh -c 'CREATE TABLE t (v)'", "rqctl bench --duration 1s --yes"] {
        let (code, output) = run(command, port);
        assert_eq!(code, 0, "{output}");
    }
}

#[test]
fn a_served_archive_needs_its_password() {
    let desk = Desk::new();
    watcher::create(&desk, &["a.db"]);
    desk.ok(&format!("{} --once; echo own > password", watcher::WATCH));
    for (supply, is_random) in [
        ("", true),
        ("export RQ_PASSWORD=own;", false),
        ("export RQ_PASSWORD_FILE=password;", false),
    ] {
        let output = desk.ok(&format!(
            r#"{supply} : > log; rqctl archive serve vault/a.db --listen 127.0.0.1:0 2> log & pid=$!
            trap 'kill $pid; wait' EXIT
            until grep -q Ctrl-C log; do kill -0 $pid; sleep 0.1; done; cat log
            connect=$(sed -n 's/.*Connect with: //p' log); host=${{connect#*--host }}
            curl -s -w 'anonymous %{{http_code}}\n' "${{host%% *}}/db/query?level=none&q=SELECT+1"
            eval "$connect -c 'SELECT upper(v) FROM t'""#
        ));
        assert!(output.contains("anonymous 401") && output.contains("A.DB"), "{output}");
        assert_eq!(output.contains("RQ_PASSWORD="), is_random, "{output}");
    }
}

#[test]
fn the_printed_steps_erase_the_words_of_a_full_text_index() {
    let (desk, node) = start();
    for (name, module) in [("[new search]", "fts5"), ("old", "fts4")] {
        for sql in [
            format!("CREATE VIRTUAL TABLE {name} USING {module}(body)"),
            format!("INSERT INTO {name} VALUES ('printer'), ('zwiebelgasse')"),
            format!("DELETE FROM {name} WHERE rowid = 2"),
        ] {
            node.execute(&serde_json::json!([sql]).to_string());
        }
    }
    let has_word = || String::from_utf8_lossy(&node.get("/db/backup").body).contains("wiebelgasse");
    node.execute(r#"["VACUUM"]"#);
    assert!(has_word());
    let output = desk.ok("rqctl history forget --until now --confirm history");
    fs::write(desk.path("erase.sql"), after(&output, "repeat this command: ")).unwrap();
    desk.ok("rqsh < erase.sql");
    assert!(!has_word());
}
