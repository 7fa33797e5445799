//! A cluster that runs from the files of `rqctl init` alone.

use std::{
    fs,
    net::TcpListener,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
};

use rq_tests::{PortBlock, Process};
use serde_json::{Value, json};

use super::workstation::{TIMEOUT, Workstation, eventually};

/// A workstation that has run `init` for the hosts db1 to db3, each with its own loopback address.
struct Site {
    /// Declared first, so that the nodes stop before their files are removed.
    nodes: Vec<Process>,
    home: Workstation,
    ports: PortBlock,
}

impl Site {
    fn init() -> Self {
        let site =
            Self { nodes: Vec::new(), home: Workstation::new(), ports: PortBlock::four_digits() };
        let hosts =
            [1, 2, 3].map(|number| format!("db{number}={}", site.address(number))).join(" ");
        site.home.run(&format!(
            "rqctl init {hosts} --archive archive --encrypt && rqctl profile use prod"
        ));
        site
    }

    /// The HTTP address of a host.
    fn address(&self, number: u8) -> String {
        format!("127.0.0.{number}:{}{number}1", self.ports.prefix())
    }

    /// Copies a host's directory elsewhere, as to another machine, and starts its node.
    fn deploy(&mut self, host: &str) {
        self.home.run(&format!("cp -rp prod/{host} {host}"));
        self.nodes.push(self.start(&format!("-config {host}/rqd.toml")));
    }

    fn start(&self, flags: &str) -> Process {
        Process::start_command(
            self.home.command(&format!("exec rqd {} {flags}", rq_tests::LONG_ELECTION_TIMEOUT)),
        )
    }

    /// Sends a request to db2 over HTTPS, and returns the body followed by the status.
    fn curl(&self, flags: &str, path: &str, body: &Value) -> String {
        let url = format!("https://{}{path}", self.address(2));
        self.home.run(&format!(
            "curl -s --cacert prod/ca.pem -w ' %{{http_code}}' {flags} {url} -d '{body}'"
        ))
    }

    /// Renews all certificates with new keys from the CA in `authority`, and waits until the nodes use them.
    fn rotate(&self, authority: &str, days: u32) {
        self.home.run(&format!(
            "rqctl tls renew --new-key --days {days} --dir {authority} prod/db?/node.pem"
        ));
        self.distribute("prod/$host/node.key prod/$host/node.pem");
        self.home.retry(&format!("rqctl tls show --min-days {}", days - 2));
    }

    /// Copies files to each host, in place, as `scp` does.
    fn distribute(&self, files: &str) {
        self.home.run(&format!("for host in db1 db2 db3; do cp {files} $host/; done"));
    }
}

/// Sets a flag when dropped, so that a failed assertion also stops the writer.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

#[test]
fn three_hosts_become_a_secure_cluster() {
    let mut site = Site::init();
    for host in ["db3", "db1", "db2"] {
        site.deploy(host);
    }
    let review = site.home.retry("rqctl doctor --fail-on note");
    assert!(review.ends_with("No problems found") && review.contains("3 voters"), "{review}");
    site.home.run("rqsh --profile prod -c 'CREATE TABLE notes (n)'");

    users_have_only_their_permissions(&site);
    a_new_password_does_not_lock_the_operator_out(&site);
    certificates_rotate_under_load(&site);
    a_node_joins_only_with_a_certificate(&mut site);

    site.home.run("rqctl user add reports --grant query --generate --file db2/users.json");
    site.home.retry("rqctl status | grep 'different users.*db1, db3, db4; another on db2'");
    site.home.assert_fails("rqctl doctor -o name", 8, "auth\n");
    site.home.retry("rqctl doctor --skip auth --quiet");
}

fn a_new_password_does_not_lock_the_operator_out(site: &Site) {
    for _ in 0..2 {
        site.home.run("rqctl user passwd admin --generate --file prod/users.json");
    }
    site.home.run("rqctl leader show && rqsh -c 'SELECT 1'");
    site.distribute("prod/users.json");
    site.home.retry("rqctl leader show && test ! -e prod/admin.password.previous");
}

#[test]
fn a_cluster_from_init_is_backed_up_and_survives_the_loss_of_all_disks() {
    let mut site = Site::init();
    let hosts = ["db1", "db2", "db3"];
    hosts.iter().for_each(|host| site.deploy(host));
    site.home.retry("rqsh -c 'CREATE TABLE IF NOT EXISTS t AS SELECT 7'");
    site.home.run("cut -d' ' -f6- prod/crontab > job && env -i HOME=\"$HOME\" /bin/sh -e job");
    site.home.run("rqctl backup verify prod/backups/*.age");
    advised_backups_are_encrypted_and_tested(&site);
    site.home.retry("rqctl restore plan archive --table t");
    site.nodes.clear();
    site.home.run("rm -r db1 db2 db3 && rqctl archive show | grep age1");
    hosts.iter().for_each(|host| site.deploy(host));
    site.home.retry("rqsh --no-header -c 'SELECT * FROM t' | grep -x 7");
    site.home.retry("rqctl status | grep 'Archive .*up to date'");
}

fn advised_backups_are_encrypted_and_tested(site: &Site) {
    let home = &site.home;
    home.run("tail -1 job | grep 'backup drill' > drill && mv prod/backup.key offline.key");
    home.run("! sh drill 2> log && grep 'no restore was tested' log");
    for profile in ["prod", "prod-backup"] {
        home.retry(&format!("rqctl backup create prod/backups/ --force --profile {profile}"));
    }
    home.retry("rqsh -c '.backup prod/backups/'");
    home.run("mv offline.key prod/backup.key && ! grep -r 'SQLite format' prod/backups");
    home.retry("rqctl backup create prod/backups/plain.db --force -q --no-encrypt");
    home.run("sqlite3 prod/backups/plain.db 'SELECT * FROM t'");
    home.run(
        "rqctl backup keygen new.key > new.pub && ! rqctl profile set prod --encrypt-to new.key",
    );
    home.run("rqctl profile set prod --encrypt-to new.pub");
    home.retry("cd prod && rqctl backup create new.age --force");
    home.run("rqctl backup verify prod/new.age --identity new.key");
}

fn users_have_only_their_permissions(site: &Site) {
    let user = |name: &str| format!("--user {name} --password-file prod/{name}.password");
    site.home.run(&format!("rqsh {} -c 'INSERT INTO notes VALUES (0)'", user("app")));
    site.home.run(&format!("rqctl backup create backup.sqlite {}", user("backup")));
    site.home.retry(&format!("rqctl doctor --fail-on critical {}", user("monitor")));
    site.home.assert_fails(&format!("rqctl status {}", user("app")), 4, "");
    site.home.assert_fails(
        &format!("rqsh {} -c 'INSERT INTO notes VALUES (0)'", user("backup")),
        4,
        "",
    );
    for credentials in ["", "-u app:wrong"] {
        assert!(site.curl(credentials, "/db/query", &json!(["SELECT 1"])).ends_with(" 401"));
    }
    // As a libSQL client, whose token is the user and the password.
    let statement = json!({ "type": "execute", "stmt": { "sql": "SELECT 6 * 7" } });
    let pipeline = json!({ "requests": [statement, { "type": "close" }] });
    let token = format!("-H 'Authorization: Bearer app:{}'", site.home.read("prod/app.password"));
    let response = site.curl(&token, "/v2/pipeline", &pipeline);
    assert!(response.contains(r#""42""#) && response.ends_with(" 200"), "{response}");
    assert!(site.curl("", "/v2/pipeline", &pipeline).ends_with(" 401"));
}

/// Replaces the certificates and then the CA. Every write uses a new connection, and none may fail.
fn certificates_rotate_under_load(site: &Site) {
    let (written, is_done) = (AtomicUsize::new(0), AtomicBool::new(false));
    site.home.run("rqctl tls create-ca --dir new --name new-ca && cat new/ca.pem >> prod/ca.pem");
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            while !is_done.load(Ordering::SeqCst) {
                let host =
                    site.address(u8::try_from(written.load(Ordering::SeqCst) % 3).unwrap() + 1);
                site.home.run(&format!(
                    "rqsh --profile prod --host https://{host} -c 'INSERT INTO notes VALUES (1)'"
                ));
                written.fetch_add(1, Ordering::SeqCst);
            }
        });
        let _stop = SetOnDrop(&is_done);
        site.distribute("prod/ca.pem");
        for (authority, days) in [("prod", 500), ("new", 700)] {
            site.rotate(authority, days);
            let enough = written.load(Ordering::SeqCst) + 6;
            eventually("more writes", || {
                written.load(Ordering::SeqCst) >= enough || writer.is_finished()
            });
        }
    });
    site.home.run("cp new/ca.pem new/ca.key prod/");
    site.distribute("prod/ca.pem");
    let sum = site.home.run("rqsh --no-header -c 'SELECT sum(n) FROM notes'");
    assert_eq!(sum, written.into_inner().to_string());
}

/// The refused nodes have the password and the cluster secret, and lack only a trusted certificate.
fn a_node_joins_only_with_a_certificate(site: &mut Site) {
    site.home.run(&format!("rqctl init --add db4={}", site.address(4)));
    site.home.run(
        "rqctl tls create-ca --dir other && rqctl tls issue 127.0.0.4 --name node --dir other",
    );
    site.home
        .run("sed -E '/^node-(cert|key|ca-cert|verify)/d' prod/db4/rqd.toml > prod/db4/plain.toml");
    for flags in [
        "-config prod/db4/plain.toml",
        "-config prod/db4/rqd.toml -node-cert other/node.pem -node-key other/node.key",
    ] {
        let mut node = site.start(&format!("-join-attempts 1 {flags} refused"));
        let (status, log) = (node.wait(TIMEOUT), node.stderr().join("\n"));
        assert!(status.code() == Some(1) && log.contains("failed to join cluster"), "{log}");
        assert_eq!(site.home.run("rqctl node list -o name"), "db1\ndb2\ndb3");
    }
    site.deploy("db4");
    site.home.retry("rqctl node wait db4 --for voter,caught-up");
}

#[test]
fn a_read_replica_serves_reads_but_cannot_join_as_a_voter() {
    let mut site = Site::init();

    // The cluster begins without the user of replicas, like one from 0.11.0.
    site.home.run("rqctl user remove node-replica --file prod/users.json");
    site.home.run("rm prod/node-replica.password");
    for host in ["db1", "db2", "db3"] {
        site.deploy(host);
    }
    site.home.retry("rqsh -c 'CREATE TABLE IF NOT EXISTS t AS SELECT 7'");
    site.home.run(&format!("rqctl init --add --replica shop={}", site.address(4)));
    site.distribute("prod/$host/users.json");
    for number in 1..=3 {
        site.home.retry(&format!(
            "rqctl api GET /status --host https://{} --user node-replica \
             --password-file prod/node-replica.password --ca prod/ca.pem",
            site.address(number)
        ));
    }

    let mut voter =
        site.start("-config prod/shop/rqd.toml -raft-non-voter=false -join-attempts 1 refused");
    let status = voter.wait(TIMEOUT);
    let log = voter.stderr().join("\n");
    assert!(status.code() == Some(1) && log.contains("join not authorized"), "{log}");

    site.deploy("shop");
    site.home.retry("rqctl node wait shop --for replica,caught-up");
    let read = format!("rqsh --profile prod --host https://{} --no-header", site.address(4));
    site.home.retry(&format!("{read} -c 'SELECT * FROM t' | grep -x 7"));
    site.home.retry("rqctl doctor --fail-on note");
}

#[test]
fn check_reports_every_broken_file_and_creates_nothing() {
    let site = Site::init();
    let (home, check) = (&site.home, "rqd -config prod/db1/rqd.toml -check");
    let backups = home.path("backups");
    let table = format!(
        "[auto-backup]\ntype = 'file'\ninterval = '1h'\nsub = {{ dir = {backups:?}, name = 'db' }}"
    );
    let text =
        format!("{}\ncdc-config.endpoint = 'stdout'\n{table}", home.read("prod/db1/rqd.toml"));
    fs::write(home.path("prod/db1/rqd.toml"), text).unwrap();
    let (before, in_use) = (home.run("find ."), TcpListener::bind(site.address(1)).unwrap());
    assert!(home.run(check).ends_with("the configuration is valid"));
    assert_eq!(home.run("find ."), before);
    drop(in_use);

    for (setting, key) in [
        ("auto-backup.intervall = '1h'", "intervall"),
        (
            "auto-backup = { type = 'file', interval = '1h', sub = { dir = '/b', name = 'b', x = 1 } }",
            "sub.x",
        ),
        ("cdc-config = { endpoint = 'stdout', tabel_filter = 't' }", "tabel_filter"),
    ] {
        fs::write(home.path("typo.toml"), setting).unwrap();
        home.assert_fails("rqd -config typo.toml -check data", 1, &format!("unknown key {key:?};"));
    }

    // The tables take effect in a running node.
    home.run("sed -E '/^(archive|restore-from) /d' prod/db1/rqd.toml > prod/db1/alone.toml");
    let mut node = site.start("-config prod/db1/alone.toml -join= -bootstrap-expect 0");
    home.retry("rqsh -c 'CREATE TABLE IF NOT EXISTS t (x); INSERT INTO t VALUES (1)'");
    eventually("a change is delivered", || node.try_wait().is_some() || !node.stdout().is_empty());
    assert!(backups.is_dir() && node.try_wait().is_none(), "{:?}", node.stderr());
    drop(node);

    home.run("cp prod/db2/node.pem prod/db2/node.key prod/db1/");
    assert!(home.run(check).contains("will refuse -node-cert"));
    home.run("cp prod/db3/node.key prod/db1/; rm prod/db1/node.password; echo short > prod/db1/cluster.secret");
    for expected in ["invalid files for HTTPS", "node.password", "cluster secret"] {
        home.assert_fails(check, 1, expected);
    }
}
