//! Which backup of a directory the commands choose, and which ones they keep.

use std::time::Duration;

use rq_tests::{Node, Random, binaries};
use tokio::runtime::Runtime;

use crate::{
    backup_search::{Incident, Subject, search, search_files},
    buckets::{
        aws_variables,
        s3_server::{SECRET, Server},
    },
    desk::{Desk, after},
};

/// A node with the row `early`, and the empty directory `b`.
pub(crate) fn start() -> (Desk, Node) {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id=1"]).directory(&desk.path("node")).start();
    desk.connect(&node);
    desk.ok("mkdir b; rqsh -c \"CREATE TABLE t AS SELECT 'early' AS v\"");
    (desk, node)
}

/// Runs `backup` after later writes, and then puts a disk snapshot from before them back.
fn roll_back_after(desk: &Desk, node: &mut Node, backup: &str) {
    node.stop();
    desk.ok("cp -a node snapshot");
    node.restart();
    for _ in 0..200 {
        node.execute(r#"["UPDATE t SET v = 'late'"]"#);
    }
    desk.ok(backup);
    node.stop();
    desk.ok("rm -r node; mv snapshot node");
    node.restart();
}

#[test]
fn every_command_prefers_the_higher_index_unless_a_quorum_confirms_the_lower() {
    let (desk, mut node) = start();
    let [ahead, lagging, confirmed] = [1, 2, 3].map(|day| format!("b/2026010{day}000000_db"));
    roll_back_after(&desk, &mut node, &format!("rqctl backup create {ahead}"));
    let config = serde_json::json!({ "type": "file", "timestamp": true, "sub": { "dir": desk.path("b"), "name": "db" } });
    std::fs::write(desk.path("restore.json"), config.to_string()).unwrap();
    for (backup, warning, chosen, value) in [
        (format!("{lagging} --node 1"), "may be lagging", &ahead, "late"),
        (confirmed.clone(), "was rolled back", &confirmed, "early"),
    ] {
        desk.expect(&format!("rqctl backup create -q {backup}"), 0, warning);
        desk.expect("rqctl backup prune b -q --yes --keep-last 1", 0, "keeps both");
        assert!(desk.path(&ahead).exists());
        for command in [
            "backup verify",
            "backup drill",
            "backup pin",
            "backup unpin",
            "backup create --max-age 1h",
            "restore plan",
            "restore run --confirm 1",
            "boot --confirm 1",
        ] {
            desk.expect(&format!("rqctl {command} b -o json 2>/dev/null"), 0, chosen);
        }
        let restored = Node::builder().flags(["-auto-restore", &desk.name("restore.json")]).start();
        assert_eq!(restored.value("SELECT v FROM t"), value);
        assert!(restored.log().contains(chosen));
        node.execute(r#"["UPDATE t SET v = 'early'"]"#);
        node.stop();
        desk.expect("rqctl recover inspect node --backups b -o json 2>/dev/null", 0, chosen);
        node.restart();
    }
    // The manifests of earlier releases do not say whether a quorum has confirmed the backup.
    desk.ok("for file in b/*.json; do jq 'del(.confirmed)' $file > edited; mv edited $file; done");
    desk.expect(
        "rqctl backup prune b -q --yes --keep-last 1",
        0,
        &format!("{ahead} counts as the newest"),
    );
    assert!(desk.path(&ahead).exists() && desk.path(&confirmed).exists());
}

#[test]
fn a_link_is_its_target() {
    let (desk, _node) = start();
    for link in ["ln -s 1.db b/latest.db", "ln b/1.db b/latest.db"] {
        desk.ok(&format!("rm -f b/*; rqctl backup create b/1.db; {link}"));
        assert_eq!(desk.ok("rqctl backup list b -o name"), "b/1.db");
        desk.expect("rqctl backup pin b/latest.db", 0, "b/1.db is pinned");
        desk.ok("printf ! | dd of=b/1.db bs=1 seek=8191 conv=notrunc");
        for source in ["b", "b/latest.db"] {
            desk.expect(&format!("rqctl restore run {source} --confirm 1"), 8, "SHA-256");
        }
        desk.expect("rqctl load b/latest.db --confirm 1", 8, "SHA-256");
        desk.expect("rqctl backup verify b", 8, "SHA-256");
    }
    desk.ok("rqctl backup create 0.db; ln -s ../0.db b/outside.db; rqctl backup create b/2.db");
    desk.expect("rqctl backup prune b --yes --keep-last 1; test -e 0.db", 0, "target of a link");
}

#[test]
fn modification_times_come_last_and_get_a_warning() {
    let (desk, _node) = start();
    desk.ok(
        "rqctl backup create - > b/old.db; cp b/old.db b/new.db; touch -t 202001010000 b/old.db",
    );
    desk.expect(
        "rqctl backup verify b -q",
        0,
        "b/new.db was chosen over b/old.db by modification time",
    );
    desk.ok("mv b/old.db b/app-20250313.db; cp -p b/app-20250313.db b/app-20250311.db");
    desk.expect("rqctl backup verify b -q", 0, "b/app-20250313.db was chosen over b/new.db");
    let output =
        desk.expect("rm b/new.db; rqctl restore run b --confirm 1", 0, "using b/app-20250313.db");
    assert!(!output.contains("warning"), "{output}");
    desk.expect("rqctl restore plan b --at 2025-03-12T00:00Z", 0, "app-20250311.db");
}

#[test]
fn the_year_of_a_day_first_name_begins_no_date() {
    let (desk, _node) = start();
    for (month, second) in [("01", "02"), ("06", "01"), ("11", "01")] {
        let file = format!("b/db-14-{month}-2024_0315{second}.sqlite");
        desk.ok(&format!("rqctl backup create - > {file}; touch -t 2024{month}140315 {file}"));
    }
    desk.expect("rqctl restore run b --to restored.db", 11, "name the file");
    desk.expect("rqctl restore plan b --at 2024-02-01T00:00Z", 11, "name the file");
}

#[test]
fn an_age_limit_warns_if_only_the_modification_time_dates_the_backup() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create db.sqlite; cp db.sqlite b/");
    for command in ["verify", "verify --all", "drill"] {
        let check = format!("rqctl backup {command} b -q --fail-older-than 2d");
        desk.expect(&check, 0, "uses its modification time");
        let advised = format!("cp db.sqlite.manifest.json b/; {check}; rm b/*.json");
        assert_eq!(desk.ok(&advised), "");
    }
}

#[test]
fn force_keeps_a_backup_that_the_new_one_does_not_continue() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let variables = aws_variables(&server, SECRET).map(|(name, value)| format!("{name}={value}"));
    let rqctl = format!("{} rqctl", variables.join(" "));
    for file in ["b/db.gz", "s3://backups/b/db.gz"] {
        let ((mut desk, mut node), (_other_desk, other)) = (start(), start());
        let job = format!("{rqctl} backup create {file} --force --quiet");
        roll_back_after(&desk, &mut node, &job);
        let mut kept = Vec::new();
        for (node, reason) in [
            (&node, "higher log index"),
            (&other, "cluster"),
            (&node, "cluster"),
            (&other, "cluster"),
        ] {
            desk.connect(node);
            let name = after(&desk.expect(&job, 0, reason), "kept as ").to_owned();
            desk.expect(&format!("{rqctl} backup verify {name}"), 0, "matches its manifest");
            assert!(!kept.contains(&name), "{name} was replaced");
            kept.push(name);
            assert_eq!(desk.ok(&job), "");
        }
        desk.ok(&format!("{rqctl} restore run {} --confirm 1", kept[0]));
        assert_eq!(other.value("SELECT v FROM t"), "late");
    }
}

#[test]
fn forced_backups_do_not_stop_later_automatic_restores() {
    let (mut desk, _node) = start();
    let config =
        serde_json::json!({ "type": "file", "sub": { "dir": desk.path("b"), "name": "db" } });
    std::fs::write(desk.path("restore.json"), config.to_string()).unwrap();
    desk.ok("rqctl backup create b/db");
    let second = Node::builder().flags(["-auto-restore", &desk.name("restore.json")]).start();
    second.execute(r#"["UPDATE t SET v = 'late'"]"#);
    desk.connect(&second);
    desk.expect("rqctl backup create b/db --force", 0, "kept as");
    let third = Node::builder().flags(["-auto-restore", &desk.name("restore.json")]).start();
    assert_eq!(third.value("SELECT v FROM t"), "late");
    assert!(third.log().contains("db.of-"));
}

#[test]
fn a_later_dump_that_may_be_a_script_gets_a_warning() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create - > b/app-20250101.db");
    desk.ok("rqctl backup create - --format sql > b/app-20260101.sql");
    desk.expect("rqctl restore run b --to restored.db -q", 0, "over b/app-20260101.sql");
    desk.ok("touch -t 202001010000 b/app-20260101.sql");
    desk.expect("rqctl backup verify b -q", 0, "the later b/app-20260101.sql");
}

#[test]
fn no_restore_chooses_by_modification_time() {
    let (desk, node) = start();
    desk.ok("rqctl backup create - > sqlite; rqctl backup create - --format sql > sql");
    node.execute(r#"["UPDATE t SET v = 'late'"]"#);
    for (content, one, other) in [
        ("sql", "tuesday.sql", "monday.sql"),
        ("sqlite", "2025-03-11-pm.db", "2025-03-11-am.db"),
        ("sqlite", "tuesday.db", "monday.db"),
    ] {
        desk.ok(&format!(
            "rm -f b/* out.db; cp {content} b/{one}; rqctl restore run b --to out.db"
        ));
        desk.ok(&format!("rm out.db; cp {content} b/{other}"));
        for command in ["restore run b --to out.db", "restore run b --confirm 1", "backup drill b"]
        {
            desk.expect(&format!("rqctl {command} --yes"), 11, "name the file");
        }
        desk.ok(&format!("rqctl restore run b/{one} --to out.db"));
    }
    assert_eq!(node.value("SELECT v FROM t"), "late");
    desk.ok("rqctl backup create b; rm out.db; rqctl restore run b --to out.db");

    // A copy of an old backup must not outrank an archive either.
    desk.ok("rqctl archive watch out.db vault --once --enable-wal; cp sqlite vault/copy.db");
    let refusal = desk.expect("rqctl restore run vault --confirm 1", 11, "name that file");
    desk.ok(&format!("rqctl restore run vault --confirm 1 {}", after(&refusal, "archive with ")));
    assert_eq!(node.value("SELECT v FROM t"), "late");
}

#[test]
fn a_local_time_in_a_name_gets_a_warning() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create - > b/app-$(TZ=JST-9 date +%F_%H%M).db; rqctl backup create b");
    desk.expect("rqctl backup verify b -q", 0, "read as UTC");
}

#[test]
fn force_replaces_a_hard_link_to_the_backup_of_another_cluster() {
    let ((mut desk, _node), (_other_desk, other)) = (start(), start());
    desk.ok("rqctl backup create b/1.db; ln b/1.db b/latest.db");
    desk.connect(&other);
    desk.ok("rqctl backup create b/latest.db --force");
    desk.expect("rqctl backup verify b/1.db", 0, "matches its manifest");
}

#[test]
fn force_keeps_a_local_file_without_a_manifest() {
    let (desk, node) = start();
    desk.ok("rqctl backup create - > copy.db; cp copy.db b/app.db");
    node.execute(r#"["DELETE FROM t"]"#);
    desk.expect("rqctl backup create b/app.db --force -q", 0, "kept as b/app.db.unknown");
    assert_eq!(desk.ok("rqctl backup create b/app.db --force -q"), "");
    assert_eq!(desk.ok("rm b/app.db.manifest.json; rqctl backup create b/app.db --force -q"), "");
    desk.ok("cmp copy.db b/app.db.unknown");
}

#[test]
fn rules_that_are_all_zero_remove_nothing() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/1.db; rqctl backup create b/2.db");
    let prune = "rqctl backup prune b -q --yes --keep-daily 0";
    desk.expect(&format!("{prune} --keep-last 0; test -e b/1.db"), 0, "rules are 0");
    desk.ok(&format!("{prune} --keep-last 1; test ! -e b/1.db"));
}

/// Those within one cluster are the most frequent. An object store has no links.
const INCIDENTS: [Incident; 11] = {
    use Incident::*;
    [
        Link,
        Copy,
        LaggingNode,
        LaggingNode,
        WrongClock,
        WrongClock,
        Rollback,
        Rollback,
        LostDisk,
        Recovery,
        Recovery,
    ]
};

#[test]
fn tier2_random_months_in_a_directory() {
    let (_, seed) = Random::from_environment(1);
    for incidents in [&INCIDENTS[..3], &INCIDENTS[..8], &INCIDENTS] {
        search_files(binaries::rqctl(), incidents, seed).unwrap();
    }
}

#[test]
fn tier2_random_months_in_a_bucket() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let subject = Subject {
        rqctl: binaries::rqctl(),
        environment: &aws_variables(&server, SECRET),
        location: "s3://backups/b/",
        directory: &server.object("b"),
    };
    search(&subject, &INCIDENTS[1..], Random::from_environment(1).1).unwrap();
}

#[test]
fn files_that_were_modified_after_the_choice_get_a_warning() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/0-older.db; rqctl backup create b/20200101000000_db");
    desk.ok("touch -t 202001010000 b/20200101000000_db; rqctl backup pin b/0-older.db");
    let output = desk.ok("rqctl backup verify b");
    assert!(!output.contains("warning"), "manifests and side files: {output}");

    desk.ok("for day in 1 2 3 4; do gzip < b/0-older.db > b/db.$day.gz; touch -t 2021010${day}0000 b/db.$day.gz; done");
    let expected = "db.2.gz and 1 more, which were modified later";
    for command in ["restore plan b", "backup verify b", "backup verify b --all", "backup drill b"]
    {
        desk.expect(&format!("rqctl {command} -q"), 0, expected);
    }
    desk.ok("rqctl restore run b/db.4.gz --to named.db; rqctl backup prune b --keep-last 1 --yes; ls b/db.1.gz");

    let location = serde_json::json!({ "dir": desk.path("b"), "name": "db" });
    let source = serde_json::json!({ "type": "file", "timestamp": true, "sub": location });
    let restored = Node::builder().flags([format!("-auto-restore={source}")]).start();
    assert!(restored.log().contains(expected), "{}", restored.log());
}

#[test]
fn a_date_that_was_guessed_wrong_gets_a_warning() {
    let (desk, _node) = start();
    for (name, month) in [("14Jan2024031502", "01"), ("14Nov2024031501", "11")] {
        desk.ok(&format!(
            "rqctl backup create - > b/{name}.db; touch -t 2024{month}140315 b/{name}.db"
        ));
    }
    desk.expect(
        "rqctl restore plan b -q",
        0,
        "over b/14Nov2024031501.db, which was modified later",
    );
}

#[test]
fn a_backup_whose_wal_cannot_be_applied_is_refused() {
    let desk = Desk::new();
    desk.ok("mkdir b; sqlite3 app.db 'PRAGMA journal_mode = WAL' 'CREATE TABLE t (v)' \
        'PRAGMA wal_checkpoint(TRUNCATE)' 'INSERT INTO t VALUES (7)' '.shell cp app.db app.db-wal b/'");
    desk.ok("gzip b/*");
    for command in ["restore run b --to alone.db", "backup verify b/app.db.gz"] {
        desk.expect(
            &format!("rqctl {command} -q"),
            11,
            "app.db-wal.gz looks like the write-ahead log",
        );
    }
    let location = serde_json::json!({ "dir": desk.path("b"), "name": "app.db.gz" });
    let source = serde_json::json!({ "type": "file", "sub": location });
    let builder = Node::builder().flags([format!("-auto-restore={source}")]);
    let mut refused = builder.clone().errors_expected().spawn();
    assert!(!refused.process().wait(Duration::from_secs(60)).success());
    assert!(refused.log().contains("may hold its latest commits"), "{}", refused.log());
    desk.ok("mv b/app.db-wal.gz .; rqctl restore run b --to alone.db");
    assert_eq!(builder.start().value("SELECT count(*) FROM t"), 0);
    desk.ok("mv app.db-wal.gz b");

    let output = desk.ok("gunzip b/*; rqctl restore run b/app.db --to whole.db");
    assert!(!output.contains("warning"), "{output}");
    assert_eq!(desk.ok("sqlite3 whole.db 'SELECT v FROM t'"), "7");
}
