//! `init --add --replica`: what the host of a read replica gets, and what it does not.

use super::{
    setup::{assert_refused, contents, read, succeed},
    *,
};

/// Checks that no file of a host directory contains any of these secrets.
#[track_caller]
fn assert_lacks(home: &TempDir, host: &str, secret_files: &[&str]) {
    let on_host: Vec<_> = contents(&home.path().join(host)).into_values().flatten().collect();
    for name in secret_files {
        let secret = read(home, name);
        let secret = secret.lines().last().unwrap();
        assert!(!String::from_utf8_lossy(&on_host).contains(secret), "{host} has {name}");
    }
}

#[test]
fn a_replica_gets_no_secret_of_the_voters() {
    let home = home();
    succeed(&home, "init db1 db2 db3 --name prod --apps --archive /archive --encrypt");
    fs::write(home.path().join("prod/db1/store.json"), "the key of the store").unwrap();
    let config = read(&home, "prod/db1/rqd.toml") + "fk = true\nauto-backup = 'store.json'\n";
    fs::write(home.path().join("prod/db1/rqd.toml"), config).unwrap();
    assert_refused(
        &home,
        &[
            ("init shop --name other --replica", 2, "--add"),
            ("init shop --name other --replica --archive /other", 2, "cannot be used with"),
            ("init --kubernetes --image rq:1 --name other --replica", 2, "cannot be used with"),
        ],
    );

    let users = read(&home, "prod/users.json");
    let said = succeed(&home, "init --add --replica berlin").stdout;
    assert!(
        said.starts_with("Added 1 read replica") && said.contains("scp -rp prod/berlin"),
        "{said}"
    );
    assert!(!said.contains("bootstrap-expect") && !said.contains("/archive"), "{said}");
    assert_eq!(read(&home, "prod/berlin/users.json"), users);
    let config = read(&home, "prod/berlin/rqd.toml");
    assert!(config.contains("raft-non-voter = true") && config.contains("fk = true"), "{config}");
    assert!(!succeed(&home, "profile list").stdout.contains("berlin"));

    // The replica sorts first, but is no model for a voter, and does not count as one.
    let said = succeed(&home, "init --add db4").stdout;
    assert!(said.contains("bootstrap-expect = 4") && !said.contains("berlin"), "{said}");
    assert_eq!(read(&home, "prod/db4/backup.key"), read(&home, "prod/backup.key"));
    assert!(succeed(&home, "runbook lost-key --profile prod").stdout.contains("drill /archive"));

    assert!(succeed(&home, "tls renew --dir prod").stdout.contains("prod/berlin/node.pem berlin:"));
    succeed(&home, "user passwd node --generate --file prod/users.json");
    let password =
        succeed(&home, "user passwd node-replica --generate --file prod/users.json").stdout;
    assert_eq!(read(&home, "prod/berlin/node-replica.password"), password);
    assert_eq!(read(&home, "prod/berlin/users.json"), read(&home, "prod/db1/users.json"));
    let secrets =
        ["prod/backup.key", "prod/node.password", "prod/app-host.password", "prod/db1/store.json"];
    assert_lacks(&home, "prod/berlin", &secrets);
}

#[test]
fn a_directory_without_the_user_of_replicas_gets_it() {
    let home = home();
    succeed(&home, "init db1 db2");
    succeed(&home, "user remove node-replica --file prod/users.json");
    fs::remove_file(home.path().join("prod/node-replica.password")).unwrap();

    // Distributing the cluster's file would remove this user.
    succeed(&home, "user add till --generate --grant query --file prod/db1/users.json");
    assert_refused(&home, &[("init --add --replica a", 11, "prod/db1/users.json differs")]);
    for copy in ["prod/users.json", "prod/db2/users.json"] {
        fs::write(home.path().join(copy), read(&home, "prod/db1/users.json")).unwrap();
    }

    assert_refused(&home, &[("init --add --replica a --dry-run", 0, "and the user node-replica")]);
    let said = succeed(&home, "init --add --replica a").stdout;
    assert!(said.contains("scp -p prod/db2/users.json db2:"), "{said}");
    assert!(!succeed(&home, "init --add --replica b").stdout.contains("users.json"));

    // A user that could join as a voter is not handed out, and the advice replaces it.
    succeed(&home, "user grant node-replica join --file prod/users.json");
    let advice = "user remove node-replica --file prod/users.json";
    assert_refused(&home, &[("init --add --replica c", 11, advice)]);
    succeed(&home, advice);
    let said = succeed(&home, "init --add --replica c -o json").stdout;
    assert!(said.contains("prod/a/node-replica.password"), "{said}");
    for name in ["users.json", "node-replica.password"] {
        assert_eq!(read(&home, &format!("prod/a/{name}")), read(&home, &format!("prod/c/{name}")));
    }

    fs::write(home.path().join("prod/node-replica.password"), "outdated").unwrap();
    assert_refused(&home, &[("init --add --replica d", 11, advice)]);
}

#[test]
fn no_plain_password_that_can_join_reaches_a_replica() {
    let home = home();
    succeed(&home, "init db1");
    let plain = r#"[{"username": "old", "password": "plain", "perms": ["all"]},
                    {"username": "reader", "password": "text", "perms": ["query"]},"#;
    let users = read(&home, "prod/users.json").replacen('[', plain, 1);
    for file in ["prod/users.json", "prod/db1/users.json"] {
        fs::write(home.path().join(file), &users).unwrap();
    }
    let advice = "user passwd old --file prod/users.json";
    assert_refused(&home, &[("init --add --replica shop", 11, advice)]);
    succeed(&home, &format!("{advice} --generate"));
    succeed(&home, "init --add --replica shop");

    assert_refused(
        &home,
        &[
            ("user grant reader join --file prod/users.json", 11, "user passwd reader"),
            ("user set reader --grant all --file prod/users.json", 11, "user passwd reader"),
        ],
    );
    succeed(&home, "user grant reader status --file prod/users.json");
}
