//! Nothing is open by accident: unsafe settings are refused, and `rqd -check` reports all of them.

use std::fs;

use rq_tests::{Node, Response, binaries, free_addresses};

use crate::{desk::Desk, extensions, members::wait};

const USERS: &str = r#"[{"username": "app", "password": "pearl", "perms": ["all"]}]"#;

fn write(desk: &Desk, name: &str, text: &str) {
    fs::write(desk.path(name), text).unwrap();
}

#[test]
fn the_check_reports_all_refusals_at_once_and_changes_nothing() {
    let desk = Desk::new();
    desk.ok("rqctl tls create-ca; rqctl tls issue localhost --name node; mkdir -p data/raft");
    write(
        &desk,
        "users.json",
        r#"[{"username": "a", "password": "${PW}", "perm": []}, {"username": "b"}]"#,
    );
    write(
        &desk,
        "cdc.json",
        r#"{"endpoint": "stdout", "tables_filter": "a", "row_id_only": true}"#,
    );
    write(&desk, "backup.json", r#"{"type": "file", "timestamps": true, "sub": {"nmae": "a"}}"#);
    write(&desk, "data/raft/peers.json", r#"[{"id": "a", "address": "a:1", "nonvoter": true}]"#);
    write(&desk, "broken.so", "not a library");
    write(&desk, "rqd.toml", "archive = ''\nbootstrap-expect = 3\ndisco-config = { name = 'db' }");
    let flags = "-config rqd.toml -auth users.json -cdc-config cdc.json -auto-backup backup.json \
        -http-cert node.pem -http-key node.key -http-verify-client -identity '' \
        -raft-addr db1:4002 -extensions-path broken.so data";

    let files = desk.ok("find . | sort");
    let report = desk.expect(&format!("rqd -check {flags}"), 1, "");
    for expected in [
        "-archive is empty",
        "-identity is empty",
        "-http-verify-client requires -http-ca-cert",
        "the Raft port db1:4002",
        "-bootstrap-expect 3 requires -join",
        "-disco-config requires -disco-mode",
        r#"unknown key "[0].perm""#,
        r#"user "a" looks like a variable"#,
        r#"user "b" has no "password""#,
        r#"unknown key "tables_filter""#,
        r#"unknown key "row_id_only""#,
        r#"unknown key "timestamps""#,
        r#"unknown key "sub.nmae""#,
        r#"unknown key "[0].nonvoter""#,
        "broken.so",
    ] {
        assert!(report.contains(expected), "{expected}: {report}");
    }
    desk.expect(&format!("rqd {flags}"), 1, "-archive is empty");
    assert_eq!(desk.ok("find . | sort"), files);
}

#[test]
fn an_empty_protection_is_refused_wherever_it_comes_from() {
    let desk = Desk::new();
    write(&desk, "users.json", USERS);
    for (setting, flag, code, message) in [
        ("", r#"-auth "$EMPTY""#, 1, "-auth is empty"),
        ("", "-archive ' '", 1, "-archive is empty"),
        ("auth = ''", "", 1, "-auth is empty"),
        ("auth = []", "", 1, "-auth is empty"),
        ("auth = 'users.json'", "-auth=", 1, "-auth is empty"),
        ("auth = '${EMPTY}'", "", 2, "${EMPTY} is empty"),
        ("cdc-config = { endpoint = 'stdout', table_filter = '${EMPTY}' }", "", 1, "all tables"),
        ("auth = ''", "-auth users.json", 0, "is valid"),
        ("join = '${EMPTY}'", "-node-id=", 0, "is valid"),
    ] {
        write(&desk, "rqd.toml", setting);
        desk.expect(
            &format!("export EMPTY=; rqd -check -config rqd.toml {flag} data"),
            code,
            message,
        );
    }
}

#[test]
fn the_check_loads_extensions_and_reads_files_that_a_start_reads_only_later() {
    let desk = Desk::new();
    desk.ok("mkdir extensions");
    extensions::build(&desk.path("extensions"), extensions::SOURCE);
    desk.expect("rqd -check -extensions-path extensions data && test ! -e data", 0, "twice.so");

    for flags in [
        r#"-disco-mode consul-kv -disco-config '{"address": "127.0.0.1:1", "token_file": "key"}'"#,
        r#"-archive '{"url": "sftp://127.0.0.1:1/archive", "key_path": "key", "_why": 1}'"#,
    ] {
        desk.expect(&format!("rm -f key; rqd -check {flags} data"), 1, "key cannot be read");
        desk.ok(&format!("touch key; rqd -check {flags} data"));
    }
}

#[test]
fn refused_passwords_are_corrected_as_the_message_says() {
    let desk = Desk::new();
    write(&desk, "users.json", r#"[{"username": "a", "password": "${PW}"}, {"username": "b"}]"#);
    let check = "rqd -check -auth users.json data";
    desk.expect(check, 1, "rqctl user passwd");
    desk.expect("rqctl user grant a query", 8, "looks like a variable");

    // Text that looks like a variable can still be chosen on purpose.
    let set_password = "echo '${PW}' | rqctl user passwd --password-from -";
    desk.expect(&format!("{set_password} a"), 8, "nodes still refuse");
    desk.ok(&format!("{set_password} b"));
    desk.ok(check);
}

#[test]
fn only_a_node_with_a_cluster_may_expect_peers_that_it_does_not_name() {
    let desk = Desk::new();
    let line = |check: &str| format!("rqd {check} -bootstrap-expect 3 -join '' data");

    // A start that has not found its peers leaves a data directory without a cluster.
    let (http, raft) = free_addresses();
    let absent = free_addresses().1;
    let join =
        format!("rqd -http-addr {http} -raft-addr {raft} -join {absent} -join-attempts 1 data");
    desk.expect(&join, 1, "failed to join");
    desk.expect(&line("-check"), 1, "requires -join");
    desk.expect(&line(""), 1, "requires -join");

    let mut node = Node::builder().flags(["-bootstrap-expect=1"]).start();
    node.execute(r#"["CREATE TABLE t AS SELECT 7 AS x"]"#);
    assert_eq!(node.stop(), 0);
    node.restart_with(&["-bootstrap-expect=3", "-disco-config={}"]);
    assert_eq!(node.value("SELECT x FROM t"), 7);
}

#[test]
fn the_entry_point_of_the_image_needs_authentication_or_its_waiver() {
    let desk = Desk::new();
    write(&desk, "users.json", USERS);
    write(&desk, "secret", "the secret of this cluster");
    write(&desk, "rqd.toml", "auth = 'users.json'\ncluster-secret-file = 'secret'");
    let entry_point = binaries::workspace_root().join("bins/rqd/package/docker-entrypoint.sh");

    // The flags with which rqlite's Helm chart starts a voter.
    let chart = r#"-disco-mode=dns-srv '-disco-config={"name":"rqlite-headless","service":"raft"}' \
        -bootstrap-expect=3 -join-interval=1s -join-attempts=120 -raft-shutdown-stepdown -fk=true"#;
    let (anonymous, users) = ("RQ_ALLOW_ANONYMOUS=true", "-auth=users.json -join-as=app");
    for (variable, flags, code, message) in [
        ("", "", 1, anonymous),
        ("RQ_ALLOW_OPEN_RAFT=true", "-cluster-secret-file=secret", 1, anonymous),
        ("RQ_ALLOW_ANONYMOUS=0", "", 1, anonymous),
        ("RQ_ALLOW_OPEN_RAFT=false", users, 1, "RQ_ALLOW_OPEN_RAFT=true"),
        (anonymous, "", 0, "is valid"),
        (anonymous, users, 1, "RQ_ALLOW_OPEN_RAFT=true"),
        ("RQ_ALLOW_OPEN_RAFT=true", users, 0, "is valid"),
        ("", "-config rqd.toml", 0, "is valid"),
    ] {
        let script = entry_point.display();
        let line = format!("DATA_DIR=data {variable} sh {script} -check {chart} {flags}");
        desk.expect(&line, code, message);
    }
}

#[test]
fn false_and_zero_turn_off_the_foreign_keys_of_the_image() {
    let desk = Desk::new();
    let entry_point = binaries::workspace_root().join("bins/rqd/package/docker-entrypoint.sh");
    // This `rqd` prints each of its arguments in brackets.
    write(&desk, "rqd", "#!/bin/sh\nprintf '[%s]' \"$@\"");
    desk.ok("chmod +x rqd");

    let (on, off) = ("[-fk]", "[-fk=false]");
    for (value, flag) in [("true", on), ("1", on), ("false", off), ("False", off), ("0", off)] {
        let line = format!("PATH=$PWD:$PATH ENABLE_FK={value} sh {}", entry_point.display());
        desk.expect(&line, 0, flag);
    }
}

fn get_with_host(node: &Node, path: &str, host: &str) -> Response {
    let mut connection = node.connect();
    connection
        .send_bytes(format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n").as_bytes())
        .unwrap();
    connection.receive().unwrap()
}

#[test]
fn a_node_on_loopback_without_users_refuses_foreign_host_names() {
    let flags = ["-node-id=1", "-http-adv-addr=own.example:1", "-http-allow-host=proxy.example"];
    let mut node = Node::builder().flags(flags).start();
    let query = "/db/query?q=SELECT+1";
    for path in [query, "/relay/1/status", "/console/", "/dump", "/v2"] {
        let response = get_with_host(&node, path, "site.example:4001");
        assert_eq!(response.status, 403, "{path}");
        assert!(
            response.text().contains("RQ_HTTP_ALLOW_HOST=site.example "),
            "{}",
            response.text()
        );
    }
    for host in
        ["localhost:1", "[::1]:1", "a.localhost", "a.internal", "own.example", "proxy.example"]
    {
        assert_eq!(get_with_host(&node, query, host).status, 200, "{host}");
    }

    node.set_variable("RQ_HTTP_ALLOW_HOST", "site.example");
    assert_eq!(node.stop(), 0);
    node.restart();
    assert_eq!(get_with_host(&node, query, "site.example:4001").status, 200);

    // With users, the password decides.
    let desk = Desk::new();
    write(&desk, "users.json", USERS);
    let guarded = Node::builder().flags(["-auth", &desk.name("users.json")]).start();
    assert_eq!(get_with_host(&guarded, query, "site.example").status, 401);
    desk.expect("rqd -check -http-allow-host http://a:80 data", 1, "without a scheme or port");
}

#[test]
fn the_names_of_the_certificate_are_not_foreign() {
    let desk = Desk::new();
    desk.ok("rqctl tls create-ca; rqctl tls issue own.example --name node");
    let (certificate, key) = (desk.name("node.pem"), desk.name("node.key"));
    let node = Node::builder().flags(["-http-cert", &certificate, "-http-key", &key]).spawn();
    wait("the node does not start", || node.log().contains("API available"));
    for version in ["--http1.1", "--http2"] {
        for (host, status) in [("own.example", "200"), ("site.example", "403")] {
            let address = node.http_addr();
            let line = format!(
                "curl -sk {version} -o /dev/null -w '%{{http_code}}' -H 'Host: {host}' https://{address}/status"
            );
            assert_eq!(desk.ok(&line), status, "{line}");
        }
    }
}

#[test]
fn only_the_host_of_a_webhook_is_shown() {
    let mut desk = Desk::new();
    let host = free_addresses().0;
    let url = format!("http://pearl:a,b'pearl@{host}/hooks/pearl?id=pearl#pearl");
    let json = format!(r#"{{"Endpoint": "{}"}}"#, url.replace('/', r"\/"));
    write(&desk, "cdc.json", &json);

    for value in [&url, &json, &desk.name("cdc.json")] {
        let mut node = Node::builder().flags(["-log-level=trace", "-cdc-config", value]).start();
        node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
        wait("no delivery fails", || node.log().contains("failed to deliver changes"));
        assert_eq!(node.get("/status?key=cdc.sink").json(), format!("http://{host}"));

        desk.connect(&node);
        write(&desk, "value", value);
        let mut shown =
            desk.ok(r#"rm -f bundle.gz; rqctl diag bundle bundle.gz; gzip -dc bundle.gz
            rqd -print-config "-cdc-config=$(cat value)" data
            rqd data -cdc-config "$(cat value)" || true"#);
        shown.extend(["/status", "/debug/vars", "/metrics"].map(|path| node.get(path).text()));
        assert_eq!(node.stop(), 0);
        shown.push_str(&node.log());
        assert_eq!(shown.lines().find(|line| line.contains("pearl")), None, "{value}");
    }
    let mistyped = desk.expect("rqd -check -cdc-config htps://a/pearl data", 1, "htps://a/");
    assert!(!mistyped.contains("pearl"), "{mistyped}");
}

#[test]
fn a_repeated_user_and_a_variable_as_a_password_are_refused() {
    let desk = Desk::new();
    let check = "rqd -check -auth users.json data";
    for (name, password, code, text) in [
        ("app", "other", 1, r#"entries 1 and 2 are both for user "app""#),
        ("ops", "$db_password", 1, "looks like a variable"),
        ("ops", "%PW%", 1, "looks like a variable"),
        ("App", "$ecret", 0, "is valid"),
    ] {
        let entry = format!(r#", {{"username": "{name}", "password": "{password}"}}]"#);
        write(&desk, "users.json", &format!("{}{entry}", USERS.trim_end_matches(']')));
        desk.expect(check, code, text);
    }
}

#[test]
fn auth_check_fails_for_a_wrong_password() {
    let mut desk = Desk::new();
    let users = r#"[{"username": "app", "password": "pearl", "perms": ["all"]},
        {"username": "new", "password": "pearl"}, {"username": "*", "perms": ["ready"]}]"#;
    write(&desk, "users.json", users);
    let node = Node::builder().flags(["-auth", &desk.name("users.json")]).start();
    desk.connect(&node);
    for user in ["app", "new"] {
        desk.ok(&format!("RQ_PASSWORD=pearl rqctl auth check --user {user}"));
    }
    for user in ["app", "stranger"] {
        let check = format!("RQ_PASSWORD=wrong rqctl auth check --user {user}");
        desk.expect(&check, 4, "the login has failed");
    }
    desk.ok("rqctl auth check");
}

#[test]
fn a_backup_cannot_have_the_name_of_one_of_our_files() {
    let desk = Desk::new();
    let check = |name: &str, timestamp: bool| {
        let store = serde_json::json!({ "dir": desk.name("backups"), "name": name });
        let config = serde_json::json!({ "type": "file", "interval": "1h", "timestamp": timestamp, "sub": store });
        format!("rqd -check -auto-backup '{config}' data")
    };
    for name in ["METADATA.json", "a.db.manifest.json", "a.pinned", ".lock"] {
        desk.expect(&check(name, false), 1, "cannot be the name of a backup");
        desk.expect(&format!("rqctl backup create {name}"), 2, "cannot be the name of a backup");
    }
    desk.ok(&check("METADATA.json", true));
    desk.ok(&check("metadata.db", false));
}
