//! Backups and archives on independent stand-ins for Azure and Google: Microsoft's emulator Azurite,
//! and `MinIO` behind [`google_adapter`].

mod google_adapter;

use std::{fs, process::Command, sync::atomic::Ordering};

use aws_lc_rs::hmac;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use rq_tests::{Node, Process, free_addresses, wait_until};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::{
    Suite,
    clients::{install, place, source, tool},
    desk::Desk,
    local_reads, minio, skipping,
};

const AZURE_ACCOUNT: &str = "tests";
const AZURE_KEY: &str = "not-a-secret";

/// A private key that was generated for the tests and grants access to nothing.
const PRIVATE_KEY: &str =
    include_str!("../../crates/backup/rq-backup/tests/backup/private_key.pem");

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite { name: "emulated_clouds::azurite", need: need_azurite, run: azurite },
        Suite {
            name: "emulated_clouds::minio_as_google",
            need: || tool(Command::new("minio").arg("--version")),
            run: minio_as_google,
        },
    ]
}

fn need_azurite() -> Result<(), String> {
    skipping::need_npm_registry()?;
    local_reads::need_current_node()?;

    install("azurite", "package-lock.json", |place| {
        for file in ["package.json", "package-lock.json"] {
            fs::copy(source("azurite").join(file), place.join(file))
                .map_err(|error| format!("copying {file}: {error}"))?;
        }
        let arguments = ["ci", "--ignore-scripts", "--no-audit", "--no-update-notifier"];
        tool(Command::new("npm").args(arguments).current_dir(place))
    })
}

fn azurite() {
    let desk = Desk::new();
    let (address, _) = free_addresses();
    let (host, port) = address.rsplit_once(':').unwrap();
    let key = BASE64_STANDARD.encode(AZURE_KEY);

    let mut command = Command::new(local_reads::node());
    command
        .arg(place("azurite").join("node_modules/azurite/dist/src/blob/main.js"))
        .args(["--blobHost", host, "--blobPort", port])
        .args(["--disableTelemetry", "--inMemoryPersistence", "--silent"])
        .env("AZURITE_ACCOUNTS", format!("{AZURE_ACCOUNT}:{key}"))
        .current_dir(desk.path(""));
    let mut server = Process::start_command(command);
    let endpoint = format!("http://{address}/{AZURE_ACCOUNT}");
    wait_until("the container is created", || {
        assert!(server.try_wait().is_none(), "{:?} {:?}", server.stdout(), server.stderr());
        create_container(&endpoint, "copies").is_ok()
    });

    let variables = vec![
        ("AZURE_STORAGE_ACCOUNT", AZURE_ACCOUNT.to_owned()),
        ("AZURE_STORAGE_KEY", key),
        ("AZURE_STORAGE_ENDPOINT", endpoint),
    ];
    let automatic = json!({ "type": "azure", "sub": { "container": "copies" } });
    Cloud { desk, bucket: "az://copies", variables, automatic }.stores_everything();
}

/// Sends Azure's request Create Container, which rq never makes.
fn create_container(endpoint: &str, name: &str) -> Result<(), String> {
    let date = jiff::Timestamp::now().strftime("x-ms-date:%a, %d %b %Y %H:%M:%S GMT").to_string();
    let version = "x-ms-version:2023-11-03";

    // The signature covers eleven standard headers, none of which is sent.
    let absent_headers = "\n".repeat(11);
    let resource = format!("/{AZURE_ACCOUNT}/{AZURE_ACCOUNT}/{name}\nrestype:container");
    let signed = format!("PUT\n{absent_headers}{date}\n{version}\n{resource}");
    let key = hmac::Key::new(hmac::HMAC_SHA256, AZURE_KEY.as_bytes());
    let signature = BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
    let authorization = format!("authorization: SharedKey {AZURE_ACCOUNT}:{signature}");

    let mut curl = Command::new("curl");
    curl.args(["-sSf", "-XPUT", "-H", &date, "-H", version, "-H", &authorization]);
    tool(curl.arg(format!("{endpoint}/{name}?restype=container")))
}

fn minio_as_google() {
    let desk = Desk::new();
    let (_directory, store, _server) = minio::start();

    // The adapter does not sign its requests.
    let policy = json!({ "Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:*",
        "Resource": ["arn:aws:s3:::copies", "arn:aws:s3:::copies/*"],
    }] });
    wait_until("the bucket is public", || {
        let mut curl = Command::new("curl");
        curl.args(["-sSf", "-XPUT", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["--user", &minio::KEYS.join(":"), "-d", &policy.to_string()]);
        curl.args([
            "-H",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
            "-H",
            "content-type: text/json",
        ]);
        tool(curl.arg(format!("http://{store}/copies?policy="))).is_ok()
    });
    let runtime = Runtime::new().unwrap();
    let adapter = google_adapter::start(&runtime, &store);

    let account = json!({
        "type": "service_account", "client_email": "a@example.com",
        "private_key_id": "1", "private_key": PRIVATE_KEY,
    });
    fs::write(desk.path("account.json"), account.to_string()).unwrap();
    let variables = vec![
        ("GOOGLE_APPLICATION_CREDENTIALS", desk.name("account.json")),
        ("GOOGLE_BASE_URL", format!("http://{adapter}")),
    ];
    let automatic = json!({ "type": "gcs", "sub": {
        "bucket": "copies", "credentials_path": desk.name("account.json"),
    } });
    Cloud { desk, bucket: "gs://copies", variables, automatic }.stores_everything();
    assert!(google_adapter::HAS_REFUSED_A_WRITE.load(Ordering::Relaxed), "no write met the limit");
}

/// A running store with an empty bucket.
struct Cloud {
    desk: Desk,
    /// The URL of the bucket.
    bucket: &'static str,
    /// The environment variables with the endpoint and the credentials.
    variables: Vec<(&'static str, String)>,
    /// The part of a file for `-auto-backup` that depends on the provider.
    automatic: Value,
}

impl Cloud {
    fn stores_everything(mut self) {
        // The check retries for only a few seconds, which a stall of the machine can exceed.
        wait_until("the store passes its check", || {
            let (code, output) = self.desk.run(&self.command("store check @/check"));
            println!("{output}");
            assert!(!output.contains("limited"), "{output}");
            code == 0
        });
        self.stores_backups();
        self.stores_an_archive();
        self.stores_automatic_backups();
    }

    /// The shell command for `rqctl ARGUMENTS`, in which `@` means the bucket.
    fn command(&self, arguments: &str) -> String {
        let variables: Vec<_> =
            self.variables.iter().map(|(name, value)| format!("{name}='{value}'")).collect();
        format!("{} rqctl {}", variables.join(" "), arguments.replace('@', self.bucket))
    }

    /// Runs a command that must succeed and print `text`, and returns its output.
    #[track_caller]
    fn rqctl(&self, arguments: &str, text: &str) -> String {
        self.desk.expect(&self.command(arguments), 0, text)
    }

    fn start_node(&self, flags: &[&str]) -> Node {
        let mut builder = Node::builder().flags(["-node-id", "1"]).flags(flags.iter().copied());
        for (name, value) in &self.variables {
            builder = builder.variable(name, value);
        }
        builder.start()
    }

    /// A backup of 8 kB is one request, and one of 40 MB is a multipart upload.
    fn stores_backups(&mut self) {
        let node = self.start_node(&[]);
        self.desk.connect(&node);
        let list = "backup list @/backups/ -o name";

        node.execute(r#"["CREATE TABLE t AS SELECT 'small' AS a"]"#);
        self.rqctl("backup create @/backups/", "8.2 kB");
        self.rqctl("backup verify @/backups/", "matches its manifest");
        let small = self.rqctl(list, "");
        node.execute(r#"["UPDATE t SET a = randomblob(40000000)"]"#);
        self.rqctl("backup create @/backups/", "40 MB");
        assert_eq!(self.rqctl(list, &small).lines().count(), 2);

        self.rqctl(&format!("restore run {small} --to small.db"), "");
        assert_eq!(self.desk.ok("sqlite3 small.db 'SELECT a FROM t'"), "small");

        self.rqctl("backup prune @/backups/ --keep-last 1 --yes", "1 backup removed");
        let large = self.rqctl(list, "");
        assert!(large != small && large.lines().count() == 1, "{large}");
        self.rqctl("backup verify @/backups/", "matches its manifest");

        let content = "SELECT length(a) || hex(substr(a, -20)) FROM t";
        let expected = node.value(content);
        node.execute(r#"["DELETE FROM t"]"#);
        self.rqctl("restore run @/backups/ --confirm 1", "");
        assert_eq!(node.value(content), expected);
    }

    /// The writes follow each other faster than Google lets the head of the archive be replaced.
    fn stores_an_archive(&self) {
        let url = format!("{}/archive", self.bucket);
        let mut node = self.start_node(&["-archive", &url, "-archive-interval", "100ms"]);
        let write = |node: &Node, sql: &str| {
            let response = node.post("/db/execute?archived=2m", json!([sql]).to_string());
            assert_eq!(response.status, 200, "{}\n{}", response.text(), node.log());
        };
        write(&node, "CREATE TABLE t AS SELECT 1 AS n, randomblob(20000000) AS a");
        write(&node, "INSERT INTO t (n) VALUES (2)");
        let follower = self.start_node(&["-follow-archive", &url]);

        // The restarted node claims the archive with a conditional write.
        node.kill();
        node.restart();
        write(&node, "INSERT INTO t (n) VALUES (3)");
        write(&node, "INSERT INTO t (n) VALUES (4)");
        let content = "SELECT sum(n) + max(length(a)) FROM t";
        wait_until("the follower has every write", || follower.value(content) == 20_000_010);
        node.kill();

        self.rqctl("archive verify @/archive", "valid");
        assert_eq!(self.start_node(&["-restore-from", &url]).value(content), 20_000_010);
    }

    /// Each automatic backup replaces the previous one.
    fn stores_automatic_backups(&self) {
        let mut config = self.automatic.clone();
        config["version"] = json!(1);
        config["sub"]["name"] = json!("automatic/db.gz");
        fs::write(self.desk.path("restore.json"), config.to_string()).unwrap();
        config["interval"] = json!("200ms");
        config["verify"] = json!(true);
        fs::write(self.desk.path("backup.json"), config.to_string()).unwrap();

        let mut node = self.start_node(&["-auto-backup", &self.desk.name("backup.json")]);
        let index = |key: &str| {
            let text = node.get(&format!("/status?key={key}")).text();
            text.trim_matches('"').parse::<u64>().ok()
        };
        for sql in ["CREATE TABLE t AS SELECT 1 AS n", "UPDATE t SET n = 2"] {
            node.execute(&json!([sql]).to_string());
            let written = index("store.db_applied_index").unwrap();
            wait_until("the backup is stored", || {
                index("auto_backups.last_index") >= Some(written)
            });
        }
        node.kill();

        let restored = self.start_node(&["-auto-restore", &self.desk.name("restore.json")]);
        assert_eq!(restored.value("SELECT n FROM t"), 2);
    }
}
