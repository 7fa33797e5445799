//! Backups and archives in MinIO, an independent S3-compatible store.

use std::{
    fs,
    net::TcpStream,
    process::{Command, Output},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Authority, Node, Process, binaries, cluster::Cluster, free_addresses};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Suite, clients::tool};

/// User and password of the server.
pub(crate) const KEYS: [&str; 2] = ["backups", "not-a-secret"];
/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || tool(Command::new("minio").arg("--version"));
    let need_both = || {
        tool(Command::new("minio").arg("--version"))
            .and(tool(Command::new("litestream").arg("version")))
    };
    vec![
        Suite { name: "minio::backups_are_stored_listed_and_restored", need, run },
        Suite {
            name: "minio::a_directory_is_archived_in_a_storage_class",
            need: need_both,
            run: storage_class,
        },
        Suite {
            name: "minio::a_locked_bucket_takes_backups_and_keeps_them",
            need,
            run: locked_bucket,
        },
        Suite {
            name: "minio::litestream_restores_from_our_archive",
            need: need_both,
            run: archive,
        },
        Suite {
            name: "minio::a_lost_cluster_is_restored_from_its_encrypted_archive",
            need: || {
                tool(Command::new("minio").arg("--version"))
                    .and(tool(Command::new("age").arg("--version")))
            },
            run: lost_cluster,
        },
    ]
}

/// Starts the server, and returns its directory and its address.
pub(crate) fn start() -> (TempDir, String, Process) {
    start_with(&[])
}

fn start_with(flags: &[&str]) -> (TempDir, String, Process) {
    let (directory, (server, console)) = (TempDir::new().unwrap(), free_addresses());
    // Each top-level directory is a bucket.
    fs::create_dir_all(directory.path().join("data/copies")).unwrap();
    let mut command = Command::new("minio");
    command
        .args(["server", "--address", &server, "--console-address", &console])
        .args(flags)
        .arg(directory.path().join("data"))
        .envs([("MINIO_ROOT_USER", KEYS[0]), ("MINIO_ROOT_PASSWORD", KEYS[1])])
        .env("MINIO_UPDATE", "off");
    let process = Process::start_command(command);
    wait("there is no server", || TcpStream::connect(&server).is_ok());
    (directory, server, process)
}

fn archive() {
    let (_directory, server, _process) = start();
    let endpoint = format!("http://{server}");
    let keys = [
        ("AWS_ACCESS_KEY_ID", KEYS[0]),
        ("AWS_SECRET_ACCESS_KEY", KEYS[1]),
        ("AWS_ENDPOINT_URL", &endpoint),
        ("AWS_REGION", "us-east-1"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ];
    let builder =
        keys.iter().fold(Node::builder(), |builder, (name, value)| builder.variable(name, value));
    let mut node = builder.flags(["-archive", "s3://copies/a/db"]).start();
    // The second write is large enough for a multipart upload.
    let writes =
        ["CREATE TABLE t (a)", "INSERT INTO t VALUES (randomblob(20000000))", "DELETE FROM t"];
    let [_, second, third] = writes.map(|sql| {
        node.kill();
        node.restart();
        assert_eq!(
            node.post("/db/execute?archived=1m", json!([sql]).to_string()).status,
            200,
            "{}",
            node.log()
        );
        node.get("/status?key=archive").json()
    });
    assert_eq!((&third["snapshots"], &third["failures"]), (&json!(0), &json!(0)));
    let url = format!("s3://copies/a/db?endpoint={endpoint}&region=us-east-1&forcePathStyle=true");
    let before = ["-timestamp", third["time"].as_str().unwrap()];
    crate::litestream::both_restore(&url, second["txid"].as_u64().unwrap(), before, &keys);
}

fn storage_class() {
    let ((_directory, server, _process), mut desk, node) =
        (start(), crate::desk::Desk::new(), Node::start());
    let [id, secret] = KEYS;
    let run = format!(
        "export AWS_ACCESS_KEY_ID={id} AWS_SECRET_ACCESS_KEY={secret} AWS_EC2_METADATA_DISABLED=true;"
    );
    let query = format!("?endpoint=http://{server}&region=us-east-1&forcePathStyle=true");
    let url =
        |name: &str, class: &str| format!("'s3://copies/{name}{query}&storage-class={class}'");
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    desk.connect(&node);
    desk.ok("mkdir -p data/sub; rqctl backup create data/sub/a.db");
    desk.expect(
        &format!("{run} rqctl archive watch data {} --once", url("app", "glacier")),
        2,
        "readable at once",
    );
    let [archive, backup] = ["app", "b.db"].map(|name| url(name, "REDUCED_REDUNDANCY"));
    desk.ok(&format!(
        "{run} rqctl backup create {backup} --retries 5; rqctl archive watch data {archive} --once"
    ));
    desk.expect(
        &format!("{run} rqctl backup create {}", url("c.db", "CHEAP")),
        1,
        "no such storage class",
    );
    let snapshot = "app/sub/a.db/0009/0000000000000001-0000000000000001.ltx";
    for (name, has_class) in [("b.db", true), (snapshot, true), ("b.db.manifest.json", false)] {
        let headers = desk.ok(&format!("curl -sfI --aws-sigv4 aws:amz:us-east-1:s3 -u {id}:{secret} http://{server}/copies/{name}"));
        assert_eq!(headers.contains("REDUCED_REDUNDANCY"), has_class, "{name}: {headers}");
    }
    desk.ok(&format!(
        "{run} rqctl restore run {archive} --to copy/; litestream restore -o a.db 's3://copies/app/sub/a.db{query}'; cmp a.db copy/sub/a.db"
    ));
}

/// A CA whose directory has a certificate under the names that the server expects.
fn certificates() -> Authority {
    let authority = Authority::create();
    authority.issue("store", "localhost");
    for (from, to) in [("store.pem", "public.crt"), ("store.key", "private.key")] {
        fs::rename(authority.file(from), authority.file(to)).unwrap();
    }
    authority
}

/// Writes, and waits until that is archived.
fn write(cluster: &Cluster, sql: &str) {
    let response = cluster.node(0).post("/db/execute?archived=1m", json!([sql]).to_string());
    assert_eq!(response.status, 200, "{}", cluster.logs());
}

/// The store has a private CA, and the keys come from the stock `age` program.
fn lost_cluster() {
    let authority = certificates();
    let (directory, server, _process) = start_with(&["--certs-dir", &authority.path("")]);
    let variables = [("AWS_ACCESS_KEY_ID", KEYS[0]), ("AWS_SECRET_ACCESS_KEY", KEYS[1])];
    let untrusted = format!("s3://copies/db?endpoint=https://{server}");
    let url = format!("{untrusted}&ca-file={}", authority.path("ca.pem"));
    let shell = |line: &str| {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", line])
            .current_dir(&directory)
            .envs(variables)
            .env("HOME", directory.path());
        shell
            .env("rqctl", binaries::rqctl())
            .env("url", &url)
            .env("RQ_IDENTITY", "key")
            .output()
            .unwrap()
    };
    let run = |line: &str| printed(&shell(line)).trim().to_owned();
    wait("the store is not usable", || shell("$rqctl store check $url").status.success());
    assert!(!run("$rqctl store check $url").contains("limited"));
    let refused = shell(&format!("$rqctl store check '{untrusted}'"));
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("name its CA with the setting ca-file"),
        "{refused:?}"
    );

    let (public, key) = (
        run("age-keygen -o key && age-keygen -y key"),
        directory.path().join("key").display().to_string(),
    );
    let start = |more: &[&str]| {
        let flags = ["-archive", &url, "-encrypt-to", &public, "-identity", &key]
            .into_iter()
            .chain(more.iter().copied());
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        Cluster::builder(3).flags(flags).variables(vec![variables.to_vec(); 3]).start()
    };
    let mut cluster = start(&[]);
    write(
        &cluster,
        "CREATE TABLE orders (n, note); INSERT INTO orders VALUES (0, randomblob(9000000))",
    );
    for n in 1..=12 {
        write(&cluster, &format!("INSERT INTO orders VALUES ({n}, 'confidential')"));
        if n == 6 {
            let leader = cluster.wait_leader();
            cluster.kill(leader);
            cluster.launch_again(leader);
            cluster.wait_all_ready();
        }
    }
    write(&cluster, "DELETE FROM orders");
    write(&cluster, "CREATE TABLE later (a)");
    (0..3).for_each(|member| cluster.kill(member));
    drop(cluster);
    assert_eq!(shell("grep -rqa confidential data").status.code(), Some(1));

    let point = run("$rqctl archive find $url --until 'SELECT count(*) > 0 FROM orders' -o name");
    let cluster = start(&["-restore-from", &url, "-archive-at", &point]);
    write(&cluster, "INSERT INTO orders VALUES (100, 'new')");
    assert_eq!(
        cluster.node(0).value("SELECT sum(n) + max(length(note)) FROM orders"),
        78 + 100 + 9_000_000
    );
    assert!(
        run("$rqctl archive verify $url && $rqctl archive show $url")
            .contains(&format!("at {point}"))
    );
    stock_age_interoperates(run, &public);
}

/// The stock program reads our backups, and we read what it has encrypted. `run` runs a shell command.
fn stock_age_interoperates(run: impl Fn(&str) -> String, public: &str) {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t AS SELECT 42 AS a"]"#);
    run(&format!(
        "$rqctl --host {} backup create ours.gz.age --encrypt-to {public}",
        node.http_addr()
    ));
    run(&format!("age -d -i key ours.gz.age | gunzip > plain && age -r {public} -o theirs plain"));
    assert_eq!(
        run("$rqctl restore run theirs --to restored && sqlite3 restored 'SELECT a FROM t'"),
        "42"
    );
}

fn run() {
    let (directory, server, _process) = start();
    let place = json!({
        "access_key_id": KEYS[0], "secret_access_key": KEYS[1], "endpoint": format!("http://{server}"),
        "region": "eu-west-1", "bucket": "copies", "path": "automatic.sqlite", "force_path_style": true,
    });
    let config = |more: Value| {
        let mut config = json!({ "version": 1, "type": "s3", "sub": place });
        config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let path = directory.path().join(format!("{}.json", more.as_object().unwrap().len()));
        fs::write(&path, config.to_string()).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let mut node =
        Node::builder().flags(["-auto-backup", &config(json!({ "interval": "100ms" }))]).start();
    // Large enough for a multipart upload.
    node.execute(
        r#"["CREATE TABLE t (a)", "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 30) INSERT INTO t SELECT randomblob(1000000) FROM c"]"#,
    );

    let rqctl = |node: &Node, words: &[&str]| {
        let endpoint = format!("http://{server}");
        let output = Command::new(binaries::rqctl())
            .args(["--host", node.http_addr()])
            .args(words)
            .env_clear()
            .envs([("AWS_ACCESS_KEY_ID", KEYS[0]), ("AWS_SECRET_ACCESS_KEY", KEYS[1])])
            .envs([("AWS_ENDPOINT_URL", endpoint.as_str()), ("AWS_REGION", "eu-west-1")])
            .output()
            .unwrap();
        printed(&output)
    };
    let folder = "s3://copies/by-hand/";
    rqctl(&node, &["backup", "create", folder]);
    rqctl(&node, &["backup", "create", folder]);
    node.execute(r#"["DELETE FROM t"]"#);
    rqctl(&node, &["backup", "prune", folder, "--keep-last", "1", "--yes"]);
    let listed = rqctl(&node, &["backup", "list", folder, "-o", "name"]);
    assert_eq!(listed.lines().count(), 1, "{listed}");
    rqctl(&node, &["backup", "verify", folder]);
    let id = node.get("/status?key=store.node_id").json();
    rqctl(&node, &["restore", "run", folder, "--confirm", id.as_str().unwrap()]);
    assert_eq!(node.value("SELECT sum(length(a)) FROM t"), 30_000_000);

    node.execute(r#"["CREATE TABLE last (a)"]"#);
    let last = node.get("/status?key=store.db_applied_index").text();
    let stored = || node.get("/status?key=auto_backups.last_index").text();
    wait("the last change is not stored", || stored().trim_matches('"') == last.trim_matches('"'));
    node.kill();
    let restored = Node::builder().flags(["-auto-restore", &config(json!({}))]).start();
    assert_eq!(restored.value("SELECT count(*) FROM t, (SELECT count(*) FROM last)"), 30);
}

fn locked_bucket() {
    let (directory, server, _process) = start();
    let request = |arguments: &[&str], target: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--fail-with-body", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["--user", &KEYS.join(":"), "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        curl.args(arguments).arg(format!("http://{server}/locked{target}")).output().unwrap()
    };
    wait("the bucket is not created", || {
        request(&["-XPUT", "-H", "x-amz-bucket-object-lock-enabled: true"], "").status.success()
    });
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    printed(&request(&["-XPUT", "-H", "content-type: text/xml", "-d", rule], "?object-lock="));

    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let backup = |words: &[&str]| {
        let mut rqctl = Command::new(binaries::rqctl());
        rqctl.args(["--host", node.http_addr(), "backup"]).args(words).arg("s3://locked/nightly/");
        rqctl.env_clear().env("HOME", directory.path()).env("AWS_REGION", "us-east-1");
        rqctl.envs([("AWS_ACCESS_KEY_ID", KEYS[0]), ("AWS_SECRET_ACCESS_KEY", KEYS[1])]);
        printed(&rqctl.env("AWS_ENDPOINT_URL", format!("http://{server}")).output().unwrap())
    };
    backup(&["create"]);
    backup(&["create"]);
    backup(&["prune", "--keep-last", "1", "--yes"]);
    assert_eq!(backup(&["list", "-o", "name"]).lines().count(), 1);
    backup(&["verify"]);

    // Pruning only hides a version. The refusal to delete one has the words that rq recognizes as a lock.
    let versions = printed(&request(&[], "?versions="));
    assert!(versions.contains("<DeleteMarker>"), "{versions}");
    let version = versions.split_once("<Version>").unwrap().1;
    let [key, id] = ["<Key>", "<VersionId>"]
        .map(|tag| version.split_once(tag).unwrap().1.split_once('<').unwrap().0);
    let refusal = request(&["-XDELETE"], &format!("/{key}?versionId={id}"));
    assert!(String::from_utf8_lossy(&refusal.stdout).contains("WORM protected"), "{refusal:?}");
}

/// Asserts that a command succeeded, and returns its output.
fn printed(output: &Output) -> String {
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text).into_owned());
    assert!(output.status.success(), "{stdout}{stderr}");
    stdout
}

fn wait(failure_message: &str, holds: impl Fn() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < TIMEOUT, "{failure_message}");
        thread::sleep(Duration::from_millis(50));
    }
}
