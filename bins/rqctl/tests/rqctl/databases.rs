//! Several clusters on the same hosts: what `init` chooses and refuses, and the names in the
//! runbooks.

use super::{
    setup::{assert_refused, read, succeed},
    *,
};

#[test]
fn an_instance_takes_ports_that_no_profile_uses() {
    let home = home();
    succeed(&home, "init db1 db2");
    succeed(&home, "profile set theirs --host https://DB2:4022");
    for (line, node, address) in [
        ("init db1 db2 --name a --instance", "a/db2", "db2:4011"),
        ("init db1 db2 db3:5001 --name b --instance", "b/db1", "db1:4031"),
        ("init db1 --name c --instance", "c/db1", "db1:4021"),
        ("init db4 --name d --instance", "d/db4", "db4:4011"),
        ("init --add db4 --name b", "b/db4", "db4:4031"),
    ] {
        assert!(!succeed(&home, line).stderr.contains("profile"), "{line}");
        let config = read(&home, &format!("{node}/rqd.toml"));
        assert!(config.contains(&format!("http-adv-addr = \"{address}\"")), "{line}: {config}");
    }
    assert!(read(&home, "b/db3/rqd.toml").contains("http-addr = \":5001\""));
    for (line, warning) in [
        ("init db1 --name e", "profile prod already uses db1:4001"),
        ("init db1:4012 --name e --instance", "profile a already uses db1:4012"),
        ("init --add db4 --name a", "profile d already uses db4:4011"),
        ("init db1:6001 --name e", "profile prod also runs on db1; to run both, use --instance"),
    ] {
        let warnings = succeed(&home, &format!("{line} --dry-run")).stderr;
        assert!(warnings.contains(warning), "{line}: {warnings}");
    }
}

#[test]
fn hosts_are_not_added_to_the_default_cluster_under_the_profile_of_another() {
    let home = home();
    succeed(&home, "init db1");
    succeed(&home, "init db1 --name blog --instance");
    let advice = format!("--dir {}", home.path().canonicalize().unwrap().join("blog").display());
    assert_refused(&home, &[("init --add db2 --profile blog", 2, &advice)]);

    succeed(&home, &format!("init --add db2 --profile blog {advice}"));
    assert!(read(&home, "blog/db2/rqd.toml").contains("db2:4011"));
    succeed(&home, "init --add db2 --profile prod");
    succeed(&home, "init --add db3 --profile blog --name prod");
    assert_refused(&home, &[("init --add db4 --profile blgo", 9, "unknown profile")]);
}

#[test]
fn init_asks_before_it_uses_the_archive_of_another_cluster() {
    let home = home();
    let directory = home.path().display();
    fs::create_dir(home.path().join("real")).unwrap();
    std::os::unix::fs::symlink("real", home.path().join("link")).unwrap();
    for (name, archive) in [
        ("bucket", "s3://b/db/shop?region=x"),
        ("server", "sftp://ada@store/db"),
        ("variable", "gs://${BUCKET}/db"),
        ("share", &format!("{directory}/real/db")),
    ] {
        let summary =
            succeed(&home, &format!("init {name} --name {name} --archive {archive}")).stdout;
        assert!(summary.contains("restores it and takes it over"), "{summary}");
    }
    for (archive, profile) in [
        ("s3://b/db/shop/", "bucket"),
        ("s3://B//db/shop?endpoint=http://localhost:9", "bucket"),
        ("s3://b", "bucket"),
        ("s3://b/db/shop/blog", "bucket"),
        ("sftp://bob@store:22/db/", "server"),
        ("gs://${BUCKET}/db", "variable"),
        (&format!("file://localhost{directory}/link/db"), "share"),
        (&format!("{directory}/none/../real"), "share"),
        ("./link/db/", "share"),
    ] {
        let line = format!("init localhost --archive {archive}");
        assert_refused(&home, &[(&line, 11, &format!("the profile {profile} archives to"))]);
    }
    assert_refused(&home, &[("init --kubernetes --image rq:1 --archive s3://b/db", 11, "--yes")]);
    for archive in ["s3://b/db/shop2", "gs://b/db/shop", "s3://c/db/shop", "real/db2"] {
        let outcome = succeed(&home, &format!("init localhost --archive {archive} --dry-run"));
        assert!(!outcome.stderr.contains("archives to"), "{archive}");
    }
    let outcome = succeed(&home, "init localhost --archive s3://b/db/shop --yes");
    assert!(outcome.stderr.contains("take over the archive"), "{outcome:?}");
}

#[test]
fn runbooks_name_only_the_cluster_of_the_profile() {
    let home = home();
    succeed(&home, "init db1 db2 db3");
    succeed(&home, "init db1 db2 db3 --name blog --instance --archive s3://b/posts?region=x");
    let mut all = String::new();
    for name in succeed(&home, "runbook -o name").stdout.lines() {
        let original = succeed(&home, &format!("runbook {name}"));
        assert_eq!(
            succeed(&home, &format!("runbook {name} --profile prod")).stdout,
            original.stdout
        );
        if name == "lost-quorum-containers" {
            continue;
        }
        let paths = ["/var/lib/rq", "/etc/rq", "/etc/default/rqd"];
        let mut defaults = paths.iter().chain(&["start rqd", "stop rqd"]);
        let has_defaults = defaults.any(|default| original.stdout.contains(default));
        let hint = format!("rqctl runbook {name} --profile NAME");
        assert_eq!(original.stderr.contains(&hint), has_defaults, "{name}");
        assert_eq!(original.stderr.contains("default names"), has_defaults, "{name}");

        let adapted = succeed(&home, &format!("runbook {name} --profile blog"));
        assert!(adapted.stderr.is_empty() && adapted.stdout.contains("$ export RQ_PROFILE=blog\n"));
        let is_separator = |c: char| c.is_whitespace() || "`'\";,()=".contains(c);
        let words: Vec<_> = adapted.stdout.split(is_separator).collect();
        for pair in words.windows(2) {
            let is_foreign = pair[1].split('/').any(|part| part == "prod")
                || pair[1].ends_with(":4001")
                || (paths.iter().any(|path| pair[1].starts_with(path))
                    && !pair[1].contains("blog"))
                || (pair[1] == "rqd" && !["", "$", "-s"].contains(&pair[0]));
            assert!(!is_foreign, "{name}: {pair:?}");
        }
        all += &adapted.stdout;
    }
    for expected in
        ["stop rqd@blog", "s,s3://b/posts,s3://b/posts-repaired, /etc/rq/blog/rqd.toml", "db3:4011"]
    {
        assert!(all.contains(expected), "{expected}");
    }
}

#[test]
fn a_runbook_does_not_guess_the_instance() {
    let home = home();
    run(&home, &["init", "db1", "--name", "blog", "--instance", "--dir", "my blog"]);
    let page = succeed(&home, "runbook certificates --profile blog").stdout;
    assert!(page.contains("tls renew --dir 'my blog'\n"), "{page}");

    // On a node, the instance's directory is beside the CA file of the service `rqd`.
    succeed(&home, "init db1 --dir etc");
    fs::rename(home.path().join("my blog/db1"), home.path().join("etc/db1/blog")).unwrap();
    succeed(&home, "profile set root --host db1 --ca etc/db1/ca.pem");
    for profile in ["root", "blog", "missing"] {
        let outcome = succeed(&home, &format!("runbook lost-node --profile {profile}"));
        assert!(outcome.stderr.contains("default names") && !outcome.stdout.contains("rqd@"));
    }
}
