//! Backups and archives on real SFTP and WebDAV servers. Both run as `daemon`, on loopback, with a small disk.

use std::{
    fs,
    io::{self, Read as _},
    net::{Shutdown, TcpListener, TcpStream},
    os::unix::process::CommandExt as _,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use rq_tests::{Authority, Node, Process, free_addresses, wait_until};
use serde_json::json;

use crate::{Suite, clients::tool, desk::Desk, full_disk::Disk};

/// The ID of the user `daemon`. OpenSSH refuses `nobody`, whose account is locked.
const SERVER_USER: u32 = 1;
const PASSWORD: &str = "hunter2";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need_sftp = || need("command -v sshd && command -v ssh");
    let need_webdav = || need("command -v apache2");
    vec![
        Suite {
            name: "file_servers::sftp::stores_everything",
            need: need_sftp,
            run: || stores_everything(&Server::sftp()),
        },
        Suite {
            name: "file_servers::sftp::survives_faults",
            need: need_sftp,
            run: || survives_faults(&Server::sftp()),
        },
        Suite {
            name: "file_servers::sftp::answers_challenges_during_an_upload",
            need: need_sftp,
            run: answers_challenges_during_an_upload,
        },
        Suite { name: "file_servers::sftp::never_prompts", need: need_sftp, run: never_prompts },
        Suite {
            name: "file_servers::webdav::stores_everything",
            need: need_webdav,
            run: || stores_everything(&Server::webdav(true)),
        },
        Suite {
            name: "file_servers::webdav::survives_faults",
            need: need_webdav,
            run: || survives_faults(&Server::webdav(false)),
        },
        Suite {
            name: "file_servers::webdav::keeps_the_only_automatic_backup",
            need: need_webdav,
            run: keeps_the_only_automatic_backup,
        },
        Suite {
            name: "file_servers::webdav::checks_both_sides",
            need: need_webdav,
            run: checks_both_sides,
        },
    ]
}

/// Checks that a shell command finds the programs, and that a small disk can be mounted.
fn need(search: &str) -> Result<(), String> {
    tool(Command::new("sh").args(["-c", search])).and(Disk::mount().map(drop))
}

/// A server whose files are in `disk` on the desk, and a node with a database of 6 MB.
struct Server {
    _process: Process,
    address: String,
    /// A URL with the placeholders `{address}` and `{name}`.
    template: String,
    node: Node,
    desk: Desk,
    _disk: Disk,
}

impl Server {
    fn sftp() -> Self {
        Self::start(|desk, address| {
            let here = desk.name("server");
            desk.ok("cp \"$(command -v sshd)\" server; for key in server/host key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
                cp key.pub server/authorized; echo vault $(cat server/host.pub) > known");
            let client = format!(
                "HostKeyAlias vault\nUserKnownHostsFile {}\nStrictHostKeyChecking no\nIdentityFile {}\nIdentityAgent none\n",
                desk.name("known"),
                desk.name("key")
            );
            fs::write(desk.path("ssh.conf"), client).unwrap();
            let config = format!(
                "ListenAddress {address}\nHostKey {here}/host\nAuthorizedKeysFile {here}/authorized\nStrictModes no\n\
                 PidFile none\nSubsystem sftp internal-sftp -d {}\n",
                desk.name("disk")
            );
            let mut command = Command::new(desk.path("server/sshd"));
            command.args(["-D", "-e"]);
            (
                command,
                config,
                format!(
                    "sftp://daemon@{{address}}/~/{{name}}?ssh-config={}",
                    desk.name("ssh.conf")
                ),
            )
        })
    }

    /// With TLS, the server is behind a proxy that terminates it.
    fn webdav(uses_tls: bool) -> Self {
        Self::start(|desk, address| {
            let (here, authority) = (desk.name("server"), Authority::create());
            authority.issue("store", "localhost");
            desk.ok(&format!(
                "cp {}/* server; echo ada:$(openssl passwd -apr1 {PASSWORD}) > server/users",
                authority.path("")
            ));
            let modules = "mpm_event authn_core authn_file authz_core authz_user auth_basic dav dav_fs dir autoindex ssl proxy proxy_http";
            let mut config = String::new();
            config.extend(modules.split(' ').map(|name| {
                format!("LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n")
            }));
            let scheme = if uses_tls { "webdavs" } else { "webdav" };
            config.push_str(&format!(
                "ServerRoot {here}\nServerName localhost\nListen {address}\nPidFile pid\nDefaultRuntimeDir .\nErrorLog log\n\
                 DocumentRoot {}\nDavLockDB locks\nSSLCertificateFile store.pem\nSSLCertificateKeyFile store.key\n\
                 <Location />\nDav On\nOptions +Indexes\nAuthType Basic\nAuthName rq\nAuthUserFile users\nRequire valid-user\n</Location>\n",
                desk.name("disk")
            ));
            if uses_tls {
                let (backend, _) = free_addresses();
                config.push_str(&format!(
                    "Listen {backend}\n<VirtualHost {address}>\nSSLEngine on\nProxyPreserveHost On\n\
                     ProxyPass / http://{backend}/ nocanon\n</VirtualHost>\n"
                ));
            }
            let mut command = Command::new("apache2");
            command.arg("-X");
            (command, config, format!("{scheme}://ada@{{address}}/{{name}}?ca-file={here}/ca.pem"))
        })
    }

    /// `configure` returns the command, its configuration and the template of URLs.
    fn start(configure: impl Fn(&Desk, &str) -> (Command, String, String)) -> Self {
        let (mut desk, disk, (address, _), node) =
            (Desk::new(), Disk::mount().unwrap(), free_addresses(), Node::start());
        desk.ok(&format!("chmod 755 .; mkdir server; ln -s {} disk", disk.path().display()));
        let (mut command, config, template) = configure(&desk, &address);
        fs::write(desk.path("server/config"), config).unwrap();
        desk.ok(&format!("chown -R {SERVER_USER} server"));
        command.args(["-f", &desk.name("server/config")]).uid(SERVER_USER).gid(SERVER_USER);
        let mut process = Process::start_command(command);
        wait_until("the server", || {
            assert!(
                process.try_wait().is_none(),
                "{:?} {:?}",
                process.stderr(),
                desk.run("cat server/log")
            );
            TcpStream::connect(&address).is_ok()
        });
        node.execute(r#"["CREATE TABLE t AS SELECT 1 AS v, randomblob(6000000)"]"#);
        desk.connect(&node);
        Self { _process: process, address, template, node, desk, _disk: disk }
    }

    fn url(&self, name: &str) -> String {
        self.url_through(&self.address, name)
    }

    fn url_through(&self, address: &str, name: &str) -> String {
        self.template.replace("{address}", address).replace("{name}", name)
    }

    /// Runs `rqctl COMMAND URL REST`, where the line has `@` for the URL.
    #[track_caller]
    fn expect(&self, line: &str, url: &str, code: i32, text: &str) {
        let line =
            format!("WEBDAV_PASSWORD={PASSWORD} rqctl {}", line.replace('@', &format!("'{url}'")));
        assert!(!self.desk.expect(&line, code, text).contains(PASSWORD));
    }

    /// Starts a relay that breaks the first connection to send 2 MB, and returns its address.
    fn breaking_relay(&self) -> String {
        self.interrupting_relay(|| {})
    }

    /// Like [`Self::breaking_relay`], but first calls `before_break`, during which the connection stalls.
    fn interrupting_relay(&self, before_break: impl Fn() + Clone + Send + 'static) -> String {
        let (listener, target) = (TcpListener::bind("127.0.0.1:0").unwrap(), self.address.clone());
        let address = listener.local_addr().unwrap().to_string();
        let has_broken = Arc::new(AtomicBool::new(false));
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&target) else { return };
                let (mut from, mut to, has_broken) =
                    (server.try_clone().unwrap(), client.try_clone().unwrap(), has_broken.clone());
                thread::spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
                let before_break = before_break.clone();
                thread::spawn(move || {
                    let is_large = io::copy(&mut (&client).take(2_000_000), &mut &server)
                        .is_ok_and(|bytes| bytes == 2_000_000);
                    if is_large && has_broken.swap(true, Ordering::Relaxed) {
                        drop(io::copy(&mut &client, &mut &server));
                    } else if is_large {
                        before_break();
                    }
                    (client.shutdown(Shutdown::Both), server.shutdown(Shutdown::Both))
                });
            }
        });
        address
    }
}

fn stores_everything(server: &Server) {
    server.desk.ok("mkdir -p data/sub; sqlite3 'data/sub/ü #1%.db' 'CREATE TABLE t (v)'
        sqlite3 data/large.db 'CREATE TABLE t AS SELECT randomblob(9000000)'");
    for (line, name, code, text) in [
        ("store check @", "new/deep", 0, "no conditional writes"),
        ("backup create @", "b/", 0, "SHA-256"),
        ("backup create @ --compress=zstd", "b/", 0, "SHA-256"),
        ("backup pin @", "b/", 0, "is pinned"),
        ("backup prune @ --keep-last 1 --yes", "b/", 0, "1 backup removed"),
        ("backup verify @", "b/", 0, "valid"),
        ("backup show @", "b/missing.db", 9, "no such"),
        ("archive watch data @ --once --enable-wal; rm -r data", "app", 0, "2 databases"),
        ("archive watch data @ -- test -s 'data/sub/ü #1%.db'", "app", 0, "2 databases"),
        ("archive verify @", "app", 0, "valid"),
        ("restore run @ --to large.db; rm -r disk/app disk/b", "app/large.db", 0, "passed"),
    ] {
        server.expect(line, &server.url(name), code, text);
    }
    let kind = if server.template.starts_with("sftp") { "sftp" } else { "webdav" };
    let config = json!({ "type": kind, "interval": "200ms", "timestamp": true, "keep": 1, "verify": true, "sub": { "url": server.url("auto"), "name": "db.gz" } });
    let (file, archive) = (server.desk.name("auto.json"), server.url("cluster"));
    fs::write(&file, config.to_string()).unwrap();
    let start = |flags: &[&str]| {
        Node::builder().variable("WEBDAV_PASSWORD", PASSWORD).flags(flags.iter().copied()).start()
    };
    let mut node = start(&["-auto-backup", &file, "-archive", &archive]);
    assert_eq!(
        node.post("/db/execute?archived=1m", r#"["CREATE TABLE t AS SELECT 7 AS v"]"#).status,
        200,
        "{}",
        node.log()
    );
    wait_until("an automatic backup", || server.desk.path("disk/auto/METADATA.json").exists());
    node.stop();
    for flags in [["-auto-restore", &file], ["-restore-from", &archive]] {
        assert_eq!(start(&flags).value("SELECT v FROM t"), 7);
    }
}

/// A backup with a fixed name has a copy while it is replaced, because the server may delete it first.
fn keeps_the_only_automatic_backup() {
    let server = Server::webdav(false);
    let sub = json!({ "url": server.url("auto"), "name": "db" });
    let config = json!({ "type": "webdav", "interval": "200ms", "no_compress": true, "sub": sub })
        .to_string();
    let start = |flag: &str| {
        Node::builder().variable("WEBDAV_PASSWORD", PASSWORD).flags([flag, &config]).start()
    };
    let [backup, spare] =
        ["db", "db.previous"].map(|name| server.desk.path("disk/auto").join(name));
    let mut node = start("-auto-backup");
    for value in ["first", "second"] {
        node.execute(&json!([format!("CREATE TABLE {value}_table AS SELECT 7 AS v")]).to_string());
        wait_until("the backup is replaced", || {
            server.desk.run(&format!("grep -q {value}_table disk/auto/db")).0 == 0
                && !spare.exists()
        });
    }

    // The disk has space for the copy, but not for the new backup. The original is then lost too.
    server.desk.ok("cat /dev/zero > disk/filler || truncate -s -1M disk/filler");
    node.execute(r#"["INSERT INTO first_table VALUES (randomblob(2000000))"]"#);
    wait_until("the backup fails", || node.log().contains("failed to upload"));
    node.stop();
    fs::remove_file(backup).unwrap();
    assert_eq!(start("-auto-restore").value("SELECT v FROM second_table"), 7);
}

fn survives_faults(server: &Server) {
    let (desk, url) = (&server.desk, server.url("b/a.db"));
    let is_unchanged = || {
        desk.ok("cmp disk/b/a.db first.db; rqctl backup verify disk/b/a.db");
        wait_until("no temporary file", || desk.ok("find disk/b -name '.*'").is_empty());
    };
    server.expect("backup create @; cp disk/b/a.db first.db", &url, 0, "");
    server.node.execute(r#"["UPDATE t SET v = 2"]"#);
    let breaking = |name| server.url_through(&server.breaking_relay(), name);
    server.expect("backup create @ --force", &breaking("b/a.db"), 1, "connection");
    is_unchanged();
    desk.ok("cp first.db app.db");
    server.expect("archive watch app.db @ --once", &breaking("app"), 0, "tx1");

    desk.ok("cat /dev/zero > disk/filler || truncate -s -1M disk/filler; sqlite3 app.db 'UPDATE t SET v = randomblob(2000000)'");
    server.expect("backup create @ --force", &url, 1, "free space");
    is_unchanged();
    server.expect("archive watch app.db @ --once", &server.url("app"), 1, "free space");
    desk.ok("rqctl archive verify disk/app; rm disk/filler");
    server.expect("archive watch app.db @ --once", &server.url("app"), 0, "");
    desk.expect(
        "rqctl restore run disk/app --to out.db; sqlite3 out.db 'SELECT length(v) FROM t'",
        0,
        "2000000",
    );
    server.expect("backup create @ --force --retries 2", &breaking("b/a.db"), 0, "retry 1 of 2");
}

/// An owner whose upload is stuck in its connection must not look as if it were gone.
fn answers_challenges_during_an_upload() {
    let server = Server::sftp();
    let (stall_sender, stalls) = mpsc::channel();
    let relay = server.interrupting_relay(move || {
        stall_sender.send(()).unwrap();
        thread::sleep(Duration::from_secs(60));
    });
    let owner = Node::builder()
        .flags(["-archive", &server.url_through(&relay, "a")])
        .errors_expected()
        .start();
    assert_eq!(owner.post("/db/execute?archived=1m", r#"["CREATE TABLE t (v)"]"#).status, 200);

    owner.execute(r#"["INSERT INTO t VALUES (randomblob(6000000))"]"#);
    stalls.recv_timeout(Duration::from_secs(60)).unwrap();
    server.expect("archive release @ --yes", &server.url("a"), 11, "still runs on host");
}

/// The client's configuration would accept any host key, and there is a terminal on which `ssh` could ask.
fn never_prompts() {
    let server = Server::sftp();
    let (desk, url) = (&server.desk, server.url("b"));
    server.expect("store check @", &url.replace("/~", &desk.name("disk")), 0, "usable");
    server.expect("store check @", &url.replace("/~", &desk.name("bin")), 4, "permission denied");
    server.expect(
        "store check @",
        &url.replace("daemon@", "daemon:hunter2@"),
        2,
        "must not contain a password",
    );
    let check = format!("timeout 60 script -qec \"rqctl store check '{url}'\" /dev/null");
    desk.expect(
        &format!("ssh-keygen -q -p -P '' -N passphrase -f key; {check}"),
        4,
        "Permission denied",
    );
    desk.expect(&format!("echo vault $(cat key.pub) > known; {check}"), 1, "fingerprint");
    desk.expect(&format!(": > known; {check}"), 1, "fingerprint");
    assert_eq!(desk.ok("cat known"), "");
}

fn checks_both_sides() {
    let server = Server::webdav(true);
    let url = server.url("b/");
    server.expect("store check @", url.split('?').next().unwrap(), 1, "not trusted");
    server.desk.expect(&format!("rqctl backup create '{url}'"), 2, "set WEBDAV_PASSWORD");
    for command in ["backup create", "backup list", "archive show"] {
        server.desk.expect(
            &format!("WEBDAV_PASSWORD=wrong rqctl {command} '{url}'"),
            4,
            "not authorized",
        );
    }
}
