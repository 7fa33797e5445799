//! `rqctl` with backups in object storage, against mock servers for Amazon S3, Google Cloud Storage and Azure.

use std::{fs, process::Command, thread, time::Duration};

use axum::{Router, body::Body};
use rq_tests::{Node, binaries};
use serde_json::json;
use tempfile::TempDir;
use tokio::{net::TcpListener, runtime::Runtime};

#[path = "../../crates/backup/rq-backup/tests/backup/s3_server.rs"]
#[expect(dead_code, reason = "another suite uses more of it")]
pub(crate) mod s3_server;

#[path = "../../crates/backup/rq-backup/tests/backup/azure_server.rs"]
mod azure_server;

use s3_server::{Dialect, Fault, KEY_ID, SECRET, Server};

/// A private key that was generated for the tests and grants access to nothing.
const PRIVATE_KEY: &str =
    include_str!("../../crates/backup/rq-backup/tests/backup/private_key.pem");

/// Runs `rqctl` with the server's credentials, and returns its exit code and its output on both streams.
pub(crate) fn rqctl(node: &Node, server: &Server, secret: &str, words: &[&str]) -> (i32, String) {
    end(command(node, words, &aws_variables(server, secret)))
}

/// The environment variables that select the mock S3 server.
pub(crate) fn aws_variables<'a>(
    server: &'a Server,
    secret: &'a str,
) -> [(&'static str, &'a str); 4] {
    [
        ("AWS_ACCESS_KEY_ID", KEY_ID),
        ("AWS_SECRET_ACCESS_KEY", secret),
        ("AWS_ENDPOINT_URL", &server.address),
        ("AWS_REGION", "eu-west-1"),
    ]
}

fn command(node: &Node, words: &[&str], environment: &[(&str, &str)]) -> Command {
    let mut command = Command::new(binaries::rqctl());
    command.args(["--host", node.http_addr()]).args(words);
    command.env_clear().envs(environment.iter().copied());
    command
}

fn end(mut command: Command) -> (i32, String) {
    let output = command.output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(said).unwrap())
}

#[test]
fn a_backup_round_trips_through_a_bucket() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(a, x)", "INSERT INTO t VALUES(7, randomblob(20000000))"]"#);
    let run = |words: &[&str]| rqctl(&node, &server, SECRET, words);
    let copy = "s3://backups/daily/copy.sqlite";
    // Transient faults are retried.
    server.plan(&[("PUT", "partNumber=1", Fault::Cut), ("POST", "uploadId", Fault::Fails)]);
    let (code, said) = run(&["backup", "create", copy]);
    assert_eq!((code, server.planned()), (0, 0), "{said}");
    assert!(server.object("daily/copy.sqlite").metadata().unwrap().len() > 20_000_000);
    let (code, said) = run(&["backup", "create", copy]);
    assert_eq!(code, 11, "{said}");
    assert!(said.contains("--force"), "{said}");

    node.execute(r#"["UPDATE t SET a = 8"]"#);
    let (code, said) = run(&["restore", "run", copy, "--confirm", &id(&node)]);
    assert_eq!(code, 0, "{said}");
    assert_eq!(node.value("SELECT a FROM t"), json!(7));

    // Credentials may also come from the files of the AWS CLI.
    let home = TempDir::new().unwrap();
    fs::create_dir(home.path().join(".aws")).unwrap();
    let keys = format!("[b]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n");
    fs::write(home.path().join(".aws/credentials"), keys).unwrap();
    let printed = json!({ "Version": 1, "AccessKeyId": KEY_ID, "SecretAccessKey": SECRET });
    let place = format!(
        "[profile b]\nregion = eu-west-1\nendpoint_url = {0}\n[profile d]\nendpoint_url = {0}\ncredential_process = echo '{printed}'\n",
        server.address
    );
    fs::write(home.path().join(".aws/config"), place).unwrap();
    for (profile, expected) in
        [("b", "copy.sqlite"), ("d", "copy.sqlite"), ("c", "there is no profile c in ~/.aws")]
    {
        let mut command = Command::new(binaries::rqctl());
        command.args(["backup", "list", "s3://backups/daily/"]).env_clear();
        let output = command.env("HOME", home.path()).env("AWS_PROFILE", profile).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains(expected), "{said}");
    }

    for (words, expected, what) in [
        (&["boot", "s3://backups/missing"][..], 9, "s3://backups/missing: no such object"),
        (&["restore", "run", "s3://backups/weekly"], 9, "bucket; to name a prefix, end it with /"),
        (&["backup", "create", "s3://backups"], 2, "name"),
        (&["backup", "list", "s3://nowhere/"], 9, "no such bucket"),
        (&["backup", "create", "s3://backups/daily"], 2, "use s3://backups/daily/"),
    ] {
        let (code, said) = run(words);
        assert_eq!(code, expected, "{words:?}: {said}");
        assert!(said.contains(what), "{words:?}: {said}");
    }
    for words in [["backup", "create", "s3://backups/other"], ["backup", "list", "s3://backups/"]] {
        let (code, said) = rqctl(&node, &server, "wrong", &words);
        assert_eq!(code, 4, "{said}");
        assert!(said.contains("credentials in the environment"), "{said}");
    }
    assert_eq!(node.value("SELECT a FROM t"), json!(7));
}

/// Runs a test once for Google and once for Azure, with the bucket's URL and environment variables.
pub(crate) fn with_google_and_azure(test: impl Fn(&str, &[(&str, &str)])) {
    let runtime = Runtime::new().unwrap();
    let google = runtime.block_on(Server::start_as(Dialect::Google));
    let azure = runtime.block_on(azure_server::serve());
    let home = TempDir::new().unwrap();
    let account = home.path().join("account.json");
    let key = json!({ "type": "service_account", "client_email": "a@example.com",
        "private_key_id": "1", "private_key": PRIVATE_KEY });
    fs::write(&account, key.to_string()).unwrap();
    let google = [
        ("GOOGLE_APPLICATION_CREDENTIALS", account.to_str().unwrap()),
        ("GOOGLE_BASE_URL", &google.address),
    ];
    let azure = [
        ("AZURE_STORAGE_ACCOUNT_NAME", "account"),
        ("AZURE_STORAGE_ACCOUNT_KEY", azure_server::KEY),
        ("AZURE_STORAGE_ENDPOINT", &azure),
    ];
    test("gs://backups", &google);
    test("az://backups", &azure);
}

#[test]
fn backups_work_with_google_and_azure() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(a, x)", "INSERT INTO t VALUES(7, randomblob(20000000))"]"#);
    with_google_and_azure(|bucket, environment| {
        let folder = &format!("{bucket}/daily/");
        let run = |words: &[&str]| end(command(&node, words, environment));
        let copy = format!("{folder}copy.sqlite");
        let (code, said) = run(&["backup", "create", &copy]);
        assert_eq!(code, 0, "{said}");
        assert_eq!(run(&["backup", "create", &copy]).0, 11);
        // Of two backups made in the same second, the one with the higher log index is newer.
        node.execute(r#"["UPDATE t SET a = a"]"#);
        assert_eq!(run(&["backup", "create", folder, "-q"]), (0, String::new()));
        let (_, listed) =
            run(&["backup", "list", folder, "--fields", "path,checked", "-o", "name"]);
        assert!(listed.contains(&format!("{copy}\ttrue\n")), "{listed}");
        assert_eq!(listed.lines().count(), 2, "{listed}");
        let (code, said) = run(&["backup", "verify", &copy]);
        assert!(code == 0 && said.contains("matches its manifest"), "{said}");
        node.execute(r#"["UPDATE t SET a = 8"]"#);
        let (code, said) = run(&["restore", "run", &copy, "--confirm", &id(&node)]);
        assert_eq!((code, node.value("SELECT a FROM t")), (0, json!(7)), "{said}");
        let (code, said) = run(&["backup", "prune", folder, "--keep-last", "1", "--yes"]);
        assert_eq!(code, 0, "{said}");
        assert_eq!(run(&["backup", "show", &copy]).0, 9);
    });
}

/// Google responds like this when it decompresses an object, and so do some proxies.
#[test]
fn a_response_without_a_length_is_explained_for_every_provider() {
    let respond = async || {
        let headers = [("etag", "\"1\""), ("last-modified", "Mon, 04 Jan 2027 10:00:00 GMT")];
        // A body that comes from a stream has no known length.
        let stream = Body::from("SQLite format 3").into_data_stream();
        (headers, Body::from_stream(stream))
    };
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    runtime.spawn(axum::serve(listener, Router::new().fallback(respond)).into_future());

    let check = |bucket: &str, environment: &[(&str, &str)]| {
        let url = format!("{bucket}/copy.sqlite?endpoint={endpoint}");
        let mut command = Command::new(binaries::rqctl());
        command.args(["backup", "verify", &url]).env_clear().envs(environment.iter().copied());
        let (code, output) = end(command);
        assert_eq!(code, 1, "{output}");
        for part in ["copy.sqlite", "Google decompresses", "make the proxy keep Content-Length"] {
            assert!(output.contains(part), "{bucket}: {output}");
        }
    };
    with_google_and_azure(check);
    check("s3://backups", &[("AWS_ACCESS_KEY_ID", KEY_ID), ("AWS_SECRET_ACCESS_KEY", SECRET)]);
}

#[test]
fn a_killed_backup_never_leaves_a_partial_object() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES(randomblob(20000000))"]"#);
    let environment = aws_variables(&server, SECRET);
    let copy = server.object("copy.sqlite");
    let manifest = server.object("copy.sqlite.manifest.json");
    // Interrupt the backup at each of its requests in turn. When a file without a manifest is replaced, the
    // new manifest is written last. Otherwise the manifest is written before the backup.
    for (method, target, old, left) in [
        ("POST", "?uploads", None, "none"),
        ("PUT", "partNumber=1", None, "none"),
        ("PUT", "partNumber=2", None, "none"),
        ("PUT", ".manifest.json", None, "none"),
        ("POST", "uploadId=", None, "none"),
        ("POST", "?uploads", Some("old"), "old"),
        ("PUT", "partNumber=2", Some("old"), "old"),
        ("DELETE", ".manifest.json", Some("old"), "old"),
        ("POST", "uploadId=", Some("old"), "old"),
        ("PUT", ".manifest.json", Some("old"), "whole"),
    ] {
        for file in [&copy, &manifest] {
            drop(fs::remove_file(file));
        }
        let mut words = vec!["backup", "create", "s3://backups/copy.sqlite"];
        if let Some(old) = old {
            fs::write(&copy, old).unwrap();
            words.push("--force");
        }
        server.plan(&[(method, target, Fault::Hangs)]);
        let mut running = command(&node, &words, &environment).spawn().unwrap();
        while server.planned() > 0 {
            assert!(running.try_wait().unwrap().is_none(), "{method} {target} was never sent");
            thread::sleep(Duration::from_millis(5));
        }
        running.kill().unwrap();
        running.wait().unwrap();
        let verify = || end(command(&node, &["backup", "verify", words[2]], &environment));
        let found = match fs::read(&copy) {
            Err(_) => "none",
            Ok(found) if found == b"old" => "old",
            Ok(_) => match verify() {
                (0, _) => "whole",
                (_, said) => panic!("{method} {target}: {said}"),
            },
        };
        assert_eq!(found, left, "{method} {target}, {old:?}");
    }
}

fn id(node: &Node) -> String {
    node.get("/status?key=store.node_id").json().as_str().unwrap().to_owned()
}

#[test]
fn restricted_buckets_are_usable_and_their_refusals_explained() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    let run = |line: &str| rqctl(&node, &server, SECRET, &Vec::from_iter(line.split(' ')));
    let denied = ["GET", "HEAD"].map(|method| (method, "", Fault::Says(403, "AccessDenied")));
    server.plan(&denied.repeat(50));
    for (name, expected) in [("", 0), ("named.sqlite", 0), ("named.sqlite", 11)] {
        let (code, output) = run(&format!("backup create s3://backups/nightly/{name}"));
        assert_eq!(code, expected, "{output}");
    }
    server.clear_faults();

    // The library can represent this name as little as one with two slashes, which the mock cannot store.
    fs::write(server.object("nightly/foreign\tobject"), "x").unwrap();
    let (code, output) = run("backup verify s3://backups/nightly/");
    assert_eq!(code, 0, "{output}");

    server.plan(&[("DELETE", "", Fault::Says(403, "RetentionPolicyNotMet"))]);
    let (code, output) = run("backup prune s3://backups/nightly/ --keep-last 1 --yes");
    assert!(
        code == 11 && output.contains("retention policy") && !output.contains('<'),
        "{code}: {output}"
    );
}

#[test]
fn a_rejected_key_is_reported_at_the_start_and_a_rotated_key_is_read_again() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let mut desk = crate::desk::Desk::new();
    let store = format!(
        "endpoint = '{}', region = 'eu-west-1', access_key_id = '{KEY_ID}', secret_access_key = '${{file:key}}'",
        server.address
    );
    let config = format!(
        "archive = {{ url = 's3://backups/archive', {store} }}
         auto-backup = {{ version = 1, type = 's3', interval = '24h', sub = {{ bucket = 'backups', path = 'auto/db', {store} }} }}"
    );
    fs::write(desk.path("rqd.toml"), config).unwrap();
    fs::write(desk.path("key"), "expired").unwrap();
    server.plan(&[("GET", "auto/", Fault::Says(401, "AuthenticationRequired")); 20]);
    let node = Node::builder().flags(["-config", &desk.name("rqd.toml")]).errors_expected().start();
    desk.connect(&node);
    for problem in ["automatic backup failed", "archiving is failing"] {
        let text = format!("{problem}: the store rejected the credentials");
        crate::members::wait(&text, || desk.ok("rqctl status").contains(&text));
    }
    fs::write(desk.path("key"), SECRET).unwrap();
    assert_eq!(node.post("/db/execute?archived=30s", r#"["CREATE TABLE t(a)"]"#).status, 200);
}

#[test]
fn a_cold_backup_stops_only_the_restore_that_needs_it() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    let run = |line: &str, expected: i32, text: &str| {
        let (code, output) = rqctl(&node, &server, SECRET, &Vec::from_iter(line.split(' ')));
        assert!(code == expected && output.contains(text), "{line}: {code}: {output}");
    };
    let backup_names = || {
        let entries = fs::read_dir(server.object("prod")).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<&'static str> = names
            .filter_map(|name| Some(&*name.strip_suffix(".manifest.json")?.to_owned().leak()))
            .collect();
        names.sort_unstable();
        names
    };

    for refusal in [Fault::Says(403, "InvalidObjectState"), Fault::Says(409, "BlobArchived")] {
        for _ in 0..2 {
            node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
            run("backup create s3://backups/prod/", 0, "");
        }
        let [.., older, newest] = backup_names()[..] else { panic!("two backups were made") };
        server.plan(&[("GET", older, refusal); 100]);
        run("restore plan s3://backups/prod/", 0, newest);
        run("backup list s3://backups/prod/", 0, "cold storage");
        run("backup verify s3://backups/prod/", 0, newest);
        run("backup create s3://backups/prod/ --max-age 1h", 0, "");
        run("backup prune s3://backups/prod/ --keep-last 1 --yes --quiet", 0, "cold storage");
        assert_eq!(backup_names(), [older, newest]);
        run(&format!("restore plan s3://backups/prod/{older}"), 11, "restore-object");

        server.clear_faults();
        server.plan(&[("GET", newest, refusal); 100]);
        run("restore plan s3://backups/prod/", 11, "restore-object");
        run(&format!("backup create s3://backups/prod/{newest} --force"), 11, "use another name");
        server.clear_faults();
    }
}

#[test]
fn a_prefix_that_looks_like_an_empty_object_is_no_backup() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let archive = json!({
        "url": "s3://backups/prod", "endpoint": server.address, "region": "eu-west-1",
        "access_key_id": KEY_ID, "secret_access_key": SECRET,
    });
    let node = Node::builder().flags(["-archive", &archive.to_string()]).start();
    node.post("/db/execute?archived=60s", r#"["CREATE TABLE t(a)"]"#);

    server.plan(&[("HEAD", "/backups/prod", Fault::Empty); 20]);
    let (code, output) = rqctl(&node, &server, SECRET, &["restore", "plan", "s3://backups/prod"]);
    assert!(code == 0 && output.contains("--at tx"), "{code}: {output}");
}
