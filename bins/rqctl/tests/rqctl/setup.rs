//! `init`, `tls` and `user`: the files that they write, and what they refuse.

use std::collections::BTreeMap;

use rq_security::{AccessDecision, CertificateDetails, Credentials, Pem, Permission, Users};

use super::*;

#[track_caller]
pub(super) fn succeed(home: &TempDir, line: &str) -> Outcome {
    let ended = run(home, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
    ended
}

/// Checks that each command fails with its code and message, and changes no file.
#[track_caller]
pub(super) fn assert_refused(home: &TempDir, cases: &[(&str, i32, &str)]) {
    let before = contents(home.path());
    for (line, code, message) in cases {
        let ended = run(home, &line.split(' ').collect::<Vec<_>>());
        let said = format!("{}{}", ended.stdout, ended.stderr);
        assert!(ended.code == Some(*code) && said.contains(message), "{line}: {ended:?}");
        assert!(contents(home.path()) == before, "{line} changed a file");
    }
}

/// Every file and directory below `directory`, with its content.
pub(super) fn contents(directory: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(contents(&path));
        }
        found.insert(path.display().to_string(), fs::read(path).unwrap_or_default());
    }
    found
}

pub(super) fn read(home: &TempDir, name: &str) -> String {
    fs::read_to_string(home.path().join(name)).unwrap()
}

fn mode(home: &TempDir, name: &str) -> u32 {
    home.path().join(name).metadata().unwrap().permissions().mode() & 0o777
}

fn certificate(home: &TempDir, name: &str) -> CertificateDetails {
    Pem::read(home.path().join(name)).unwrap().details().unwrap().remove(0)
}

/// The permissions that a node with this users file gives to a user.
pub(super) fn allowed(home: &TempDir, file: &str, user: &str, password: &str) -> Vec<&'static str> {
    let users = Users::open(home.path().join(file)).unwrap();
    let credentials = Credentials::new(user, password.trim_end());
    let asked = [Permission::Query, Permission::Execute, Permission::Backup, Permission::Load];
    let allowed = asked
        .into_iter()
        .filter(|it| users.check(credentials.as_ref(), *it) == AccessDecision::Allow);
    allowed.map(Permission::name).collect()
}

#[test]
fn init_keeps_secrets_private_and_off_the_nodes() {
    let (home, url) = (home(), "s3://b/p?endpoint=http://minio:9000&region=x");
    let said = succeed(&home, &format!("init db1 db2 c=10.0.0.3:5001 --archive {url}")).stdout;
    assert!(
        said.contains("scp -rp prod/c 10.0.0.3:") && said.contains("doctor --profile prod"),
        "{said}"
    );
    assert!(said.contains("/etc/default/rqd on each host: AWS_ACCESS_KEY_ID"), "{said}");
    let config = read(&home, "prod/c/rqd.toml");
    for line in [
        &format!("archive = \"{url}\""),
        "http-addr = \":5001\"",
        "join = [\"db1:4002\", \"db2:4002\", \"10.0.0.3:5002\"]",
        "data-dir = \"/var/lib/rq\"",
    ] {
        assert!(config.lines().any(|it| it == line), "{line} is not in {config}");
    }
    assert_eq!(certificate(&home, "prod/c/node.pem").facts.names, ["10.0.0.3"]);
    assert_eq!([mode(&home, "prod"), mode(&home, "prod/db1")], [0o700; 2]);
    for name in ["ca.key", "app.password", "db1/node.key", "db1/users.json", "db1/cluster.secret"] {
        assert_eq!(mode(&home, &format!("prod/{name}")), 0o600, "{name}");
    }
    let on_node: Vec<_> = contents(&home.path().join("prod/db1")).into_values().flatten().collect();
    for name in ["ca.key", "admin.password", "app.password", "backup.password"] {
        let secret = read(&home, &format!("prod/{name}"));
        assert!(!String::from_utf8_lossy(&on_node).contains(secret.trim_end()), "{name}");
    }
    for (user, expected) in
        [("app", &["query", "execute"][..]), ("backup", &["backup"]), ("monitor", &[])]
    {
        let password = read(&home, &format!("prod/{user}.password"));
        assert_eq!(allowed(&home, "prod/db2/users.json", user, &password), expected);
    }
}

#[test]
fn the_commands_for_an_instance_leave_the_other_cluster_alone() {
    let home = home();
    for line in [
        "init db1:4011 --name apps --instance",
        "init --add db2:4011 --name apps",
        "tls renew --dir apps",
    ] {
        let ended = succeed(&home, line);
        let said = ended.stdout + &ended.stderr;
        assert!(said.contains("-t /etc/rq/apps/ ") && !said.contains("--now rqd'"), "{said}");
    }
    assert!(read(&home, "apps/db2/rqd.toml").contains("/var/lib/rq-instances/apps"));
}

#[test]
fn init_adds_hosts_and_overwrites_nothing() {
    let home = home();
    succeed(&home, "init db1 db2 db3");
    fs::write(
        home.path().join("prod/db1/rqd.toml"),
        read(&home, "prod/db1/rqd.toml") + "fk = true\n",
    )
    .unwrap();
    assert_refused(
        &home,
        &[
            ("init db4", 11, "use --add"),
            ("init db4 --dir other", 11, "profile prod already exists"),
            ("init --add db4 db2", 11, "prod/db2 already exists"),
            ("init --add x=db2", 2, "two nodes would have db2:4001"),
            ("init --add db4 --name test", 9, "no host directories"),
            ("init a=h:1 b=h:2 --name test", 2, "two nodes would have h:2"),
            ("init db1 --name test --archive backups", 2, "neither a URL"),
            ("init localhost --name test --archive s3:/b", 2, "neither a URL"),
            ("init localhost --name test --archive=", 2, "neither a URL"),
            ("init db1 --name test --archive https://b/p", 2, "a URL that begins with"),
            ("init db1 --name test --archive s3:///p", 2, "the bucket is missing"),
            ("init db1 --name test --archive s3://b/p?regoin=x", 2, "--archive: "),
            ("init db1,db2 --name test", 2, "separate hosts with spaces"),
            ("init db1 --name test --dir no/such", 9, "cannot write to no"),
            ("init ca.key=db1 --name test", 1, "cannot create"),
            ("init db1 --name test --dry-run", 0, "Nothing was changed"),
        ],
    );
    succeed(&home, "init --add db4");
    let config = read(&home, "prod/db4/rqd.toml");
    assert!(config.contains("fk = true") && config.contains("\"db3:4002\"]"), "{config}");
    assert!(config.contains("node-id = \"db4\"") && !config.contains("bootstrap"), "{config}");
    assert_eq!(read(&home, "prod/db4/cluster.secret"), read(&home, "prod/db1/cluster.secret"));
    assert!(succeed(&home, "profile list").stdout.contains("https://db4:4001"));
}

#[test]
fn certificates_are_renewed_with_their_names_within_the_validity_of_the_ca() {
    let home = home();
    assert_refused(&home, &[("tls issue db1", 9, "rqctl tls create-ca")]);
    succeed(&home, "tls create-ca --days 100");
    succeed(&home, "tls issue db1.example.com ::1 --name db1 --days 1");
    succeed(&home, "tls issue db2");
    fs::set_permissions(home.path().join("db1.key"), fs::Permissions::from_mode(0o640)).unwrap();
    fs::copy(home.path().join("db1.key"), home.path().join("db2.key")).unwrap();
    assert_refused(
        &home,
        &[
            ("tls create-ca", 11, "ca.pem already exists"),
            ("tls issue db1", 11, "rqctl tls renew"),
            ("tls issue https://db3", 2, "expected a host name"),
            ("tls renew", 8, "db2.pem does not match db2.key"),
            ("tls renew ca.pem", 8, "is a CA certificate"),
            ("tls renew db1.key", 8, "no certificate"),
            ("tls renew db1.pem --dry-run", 0, "Nothing was changed"),
        ],
    );
    let old = certificate(&home, "db1.pem");
    succeed(&home, "tls renew db1.pem");
    let new = certificate(&home, "db1.pem");
    assert_eq!(new.facts.names, ["db1.example.com", "::1"]);
    assert_eq!((&new.subject, &new.public_key), (&old.subject, &old.public_key));
    assert_eq!(new.facts.valid_until, certificate(&home, "ca.pem").facts.valid_until);
    assert_eq!(succeed(&home, "tls renew --new-key -o name").stdout, "db1.pem\ndb2.pem\n");
    assert_ne!(certificate(&home, "db1.pem").public_key, old.public_key);
    assert_eq!(mode(&home, "db1.key"), 0o640);
}

#[test]
fn user_edits_only_what_it_is_told_to() {
    let home = home();
    let text = r#"[null, {"Username": "app", "PASSWORD": "old", "perms": ["query"], "_team": "shop"},
                   {"username": "root", "password": "x", "perms": ["all"]}]"#;
    fs::write(home.path().join("real.json"), format!("\u{feff}{text}")).unwrap();
    fs::set_permissions(home.path().join("real.json"), fs::Permissions::from_mode(0o640)).unwrap();
    std::os::unix::fs::symlink("real.json", home.path().join("users.json")).unwrap();
    fs::write(home.path().join("broken.json"), "[{").unwrap();
    fs::write(home.path().join("password"), "sec:ret \r\n").unwrap();
    assert_refused(
        &home,
        &[
            ("user add app --generate", 11, "already exists"),
            ("user add a:b --generate", 2, "colon"),
            ("user add bob", 2, "use --generate or --password-from"),
            ("user add bob --password-from /dev/null", 2, "is empty"),
            ("user add bob --generate --file broken.json", 8, "invalid JSON"),
            ("user add bob --generate --dry-run", 0, "Nothing was changed"),
            ("user remove bob", 9, "it has: app, root"),
            ("user list --file missing.json", 9, "--file"),
            ("user grant app exec", 2, "execute"),
            ("user grant app query", 0, "nothing to change"),
            ("user revoke root load", 11, "revoke all"),
        ],
    );
    let password = succeed(&home, "user passwd app --generate").stdout;
    succeed(&home, "user grant app execute,load");
    succeed(&home, "user revoke app query");
    succeed(&home, "user remove root");
    assert_eq!(allowed(&home, "real.json", "app", &password), ["execute", "load"]);
    let text = read(&home, "real.json");
    assert!(text.contains("shop") && !text.contains("old\"") && !text.contains("root"), "{text}");
    assert_eq!(mode(&home, "real.json"), 0o640);
    let listed = succeed(&home, "user list -o ndjson --fields name,password").stdout;
    assert_eq!(listed, "{\"name\":\"app\",\"password\":\"hashed\"}\n");

    let added =
        succeed(&home, "user add bob --grant query --password-from password --file new.json");
    assert!(added.stderr.contains("new.json is a NEW file"), "{added:?}");
    let (users, bob) =
        (Users::open(home.path().join("new.json")).unwrap(), Credentials::new("bob", "sec:ret "));
    assert_eq!(users.check(bob.as_ref(), Permission::Query), AccessDecision::Allow);
    assert_eq!(mode(&home, "new.json"), 0o600);
}

#[test]
fn a_new_password_reaches_the_files_that_profiles_and_nodes_read() {
    let home = home();
    succeed(&home, "init db1 db2");
    let admin = succeed(&home, "user passwd admin --generate --file prod/users.json").stdout;
    assert_eq!(read(&home, "prod/admin.password"), admin);
    assert!(!home.path().join("prod/db1/admin.password").exists());
    let node = succeed(&home, "user passwd node --generate --file prod/users.json").stdout;
    for name in ["prod/node.password", "prod/db1/node.password", "prod/db2/node.password"] {
        assert_eq!(read(&home, name), node, "{name}");
    }
}

#[test]
fn concurrent_edits_all_reach_the_host_directories() {
    let home = home();
    succeed(&home, "init db1 db2");
    fs::write(home.path().join("prod/db2/users.json"), "[]").unwrap();
    std::thread::scope(|scope| {
        for number in 0..8 {
            let (home, line) =
                (&home, format!("user add u{number} --generate --file prod/users.json"));
            scope.spawn(move || {
                assert!(succeed(home, &line).stderr.contains("db2/users.json differs"));
            });
        }
    });
    let names = succeed(&home, "user list --file prod/db1/users.json -o name").stdout;
    assert_eq!(names.lines().filter(|name| name.starts_with('u')).count(), 8);
    assert_eq!(read(&home, "prod/db2/users.json"), "[]");
}

#[test]
fn the_flaws_of_a_password_file_are_named() {
    let home = home();
    let host = closed_address();
    for (content, expected) in [
        (&b"secret \n"[..], "ends with whitespace"),
        (b"", "is empty"),
        (b"\xff\xfea\0b\0", "UTF-16"),
    ] {
        fs::write(home.path().join("password"), content).unwrap();
        let outcome =
            run(&home, &["health", "--host", &host, "--user=a", "--password-file=password"]);
        assert!(outcome.stderr.contains(expected), "{outcome:?}");
    }
}

#[test]
fn certificates_stay_within_the_limits_of_clients() {
    let home = home();
    let host = format!("{0}.{0}.example", "a".repeat(40));
    run(&home, &["tls", "create-ca"]);
    let outcome = run(&home, &["tls", "issue", &host, "--days=826"]);
    assert!(outcome.stderr.contains("more than 825 days"), "{outcome:?}");
    let pem = fs::read(home.path().join(format!("{host}.pem"))).unwrap();
    let details = Pem::inline("", pem).details().unwrap().remove(0);
    assert_eq!(details.common_name.unwrap(), host[..64]);
    assert_eq!(details.facts.names, [host]);
}

#[test]
fn changes_leave_complete_host_directories_and_say_how_to_distribute_them() {
    let home = home();
    let ok = |line: &str| {
        let outcome = run(&home, &Vec::from_iter(line.split(' ')));
        assert_eq!(outcome.code, Some(0), "{line}: {outcome:?}");
        outcome.stdout + &outcome.stderr
    };
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    ok("init db1 db2 db3 --archive /archive --encrypt");
    let profiles = ".config/rq/config.toml";
    fs::write(home.path().join(profiles), format!("# mine\n{}", read(profiles))).unwrap();
    ok("profile set cron --host https://db1 --ca prod/ca.pem");
    assert!(
        ok("init --add db4")
            .contains("the profile prod (also to cron, prod-app-host, prod-backup, prod-mount)")
    );
    assert!(read(profiles).starts_with("# mine\n"));
    assert_eq!(read("prod/db4/backup.key"), read("prod/backup.key"));
    let output = ok("user passwd node --generate --file prod/users.json");
    assert!(
        output.contains("scp -p prod/db4/users.json prod/db4/node.password db4:rqd-update/ && ssh"),
        "{output}"
    );
    ok("tls create-ca --dir new --name second");
    fs::write(home.path().join("prod/ca.pem"), read("prod/ca.pem") + &read("new/ca.pem")).unwrap();
    let output = ok("tls renew --new-key --dir prod");
    assert!(
        output.contains("prod/db2/ca.pem prod/db2/node.key prod/db2/node.pem db2:"),
        "{output}"
    );
    assert_eq!(read("prod/db2/ca.pem"), read("prod/ca.pem"));
}

#[test]
fn deleting_the_kubernetes_manifests_deletes_no_data() {
    let home = home();
    for (name, flags, expected) in [
        (
            "a",
            "--archive /archive",
            &["Namespace", "PersistentVolumeClaim", "PersistentVolumeClaim"][..],
        ),
        ("b", "--namespace rq-b", &["PersistentVolumeClaim"]),
    ] {
        let created =
            succeed(&home, &format!("init --kubernetes --image rq:1 --name {name} {flags}"));
        let steps = format!("apply -f {name}/kubernetes/storage.yaml\n   kubectl apply -k");
        assert!(created.stdout.contains(&steps), "{created:?}");

        let file = |file: &str| read(&home, &format!("{name}/kubernetes/{file}"));
        assert!(file("kustomization.yaml").contains("resources: [nodes.yaml, backups.yaml]"));
        let deleted = file("nodes.yaml") + &file("backups.yaml");
        assert!(expected.iter().all(|kind| !deleted.contains(&format!("kind: {kind}"))));

        // No kustomization gives these objects their namespace.
        let storage = file("storage.yaml");
        let kinds: Vec<_> =
            storage.lines().filter_map(|line| line.strip_prefix("kind: ")).collect();
        assert_eq!(kinds, expected);
        assert_eq!(storage.matches(&format!("\"rq-{name}\"")).count(), kinds.len());
    }
}

#[test]
fn git_ignores_all_that_init_writes() {
    let home = home();
    succeed(&home, "init --kubernetes --image rq:1 --name pods");
    succeed(&home, "init db1");
    succeed(&home, "init --add db2");
    for directory in ["pods", "prod", "prod/db2"] {
        assert!(read(&home, &format!("{directory}/.gitignore")).ends_with("\n*\n"));
    }
}

#[test]
fn kubernetes_gets_one_directory_that_renewals_and_users_update() {
    let home = home();
    let apply = "kubectl apply -k prod/kubernetes";
    let created =
        succeed(&home, "init --kubernetes --image rq:1 --archive s3://bucket/prod --encrypt");
    assert!(created.stdout.contains(apply) && created.stdout.contains("store.env"), "{created:?}");
    let kustomization = read(&home, "prod/kubernetes/kustomization.yaml");
    for name in kustomization.lines().filter_map(|line| line.strip_prefix("  - ")) {
        assert!(name != "ca.key" && !read(&home, &format!("prod/kubernetes/{name}")).is_empty());
    }
    assert_eq!(mode(&home, "prod/kubernetes/store.env"), 0o600);
    let nodes = read(&home, "prod/kubernetes/nodes.yaml");
    assert!(!nodes.contains("rq-archive") && !nodes.contains('<'));

    assert!(succeed(&home, "tls renew --dir prod").stdout.contains(apply));
    let names = certificate(&home, "prod/kubernetes/node.pem").facts.names;
    for name in ["rq-http", "localhost", "*.rq.rq-prod.svc"] {
        assert!(names.contains(&name.to_owned()), "{names:?}");
    }
    assert!(
        succeed(&home, "user passwd backup --generate --file prod/users.json")
            .stderr
            .contains(apply)
    );
    assert_eq!(read(&home, "prod/backup.password"), read(&home, "prod/kubernetes/backup.password"));

    succeed(
        &home,
        "init --kubernetes --image rq:1 --name b --namespace 123 --archive /a\"},<IMAGE>",
    );
    let nodes = read(&home, "b/kubernetes/nodes.yaml");
    assert!(nodes.contains(r#"mountPath: "/a\"},<IMAGE>"}"#));
    assert!(!read(&home, "b/kubernetes/kustomization.yaml").contains("backup.key"));
    assert_refused(
        &home,
        &[
            ("init --kubernetes", 2, "--image"),
            ("init db1 --name c --image rq:1", 2, "cannot be used with"),
            ("init --kubernetes --image rq\":1", 2, "expected an image"),
            ("init --kubernetes --image rq:1 --name C_1", 2, "cannot be the namespace"),
            ("init --kubernetes --image rq:1 --name c --archive here", 2, "neither a URL"),
            ("init --add db4", 2, "raise replicas"),
        ],
    );
}
