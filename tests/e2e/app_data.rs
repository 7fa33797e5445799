//! `rqctl app create`, `resize`, `export`, `restore` and `remove` with real nodes.

use std::{fs, os::unix::net::UnixListener};

use rq_tests::{Node, cluster::Cluster};
use rusqlite::Connection;

use crate::desk::{Desk, after};

/// Creates `data` with every kind of file, and a copy named `expected`.
const FILES: &str = r#"mkdir -p data/a/b data/empty; cd data; seq 60000 > a/numbers; : > nothing; ln a/numbers hard
    printf x > "$(printf 'odd \n\377')"; echo long > a/b/$(printf %0255d 1); mkfifo pipe; truncate -s 500000 sparse
    echo end >> sparse; ln -s ./a//b/ link; ln -s $(printf %0200d 1) dangling; chmod 640 hard; chmod 2750 a
    [ $(id -u) != 0 ] || chown -h 12:34 hard link a .; touch -d 2001-02-03 a/b nothing; cd ..; cp -a data expected"#;

/// A cluster that is sure to have space beyond its reserve.
const SMALL_LOG: [&str; 2] = ["-limit-log-bytes", "32MiB"];

fn start(desk: &mut Desk, flags: &[&str]) -> Node {
    let node = Node::builder().flags([&SMALL_LOG, flags].concat()).start();
    desk.connect(&node);
    node
}

#[track_caller]
fn assert_expected(desk: &Desk, directory: &str) {
    let list = |it| {
        desk.ok(&format!(r"cd {it}; find . -printf '%p %y %m %U %G %n %T@ %l\n' | sort; find . -type f -exec cksum {{}} + | sort"))
    };
    assert_eq!(list(directory), list("expected"));
}

#[test]
fn files_survive_create_and_export_and_the_replicas_are_identical() {
    let (mut desk, mut cluster) = (
        Desk::new(),
        Cluster::builder(3).flags([SMALL_LOG, ["-check-interval", "200ms"]].concat()).start(),
    );
    desk.connect(cluster.node(cluster.a_follower()));
    desk.ok(FILES);
    desk.expect("rqctl app create x --from data --dry-run", 0, "size limit of 1.0 GB");
    desk.expect("rqctl app create x --from data --progress json", 0, r#""progress":"verifying""#);
    assert_eq!(desk.ok("ls -A data; stat -c %a data"), "555");
    assert_expected(&desk, "data.before-rq");
    desk.ok("rqctl app export x --to data; rqctl app export x --to x.tar; mkdir tar here; tar -xpf x.tar -C tar; cd here; rqctl app export x --to .");
    ["data", "tar", "here"].into_iter().for_each(|it| assert_expected(&desk, it));
    for target in ["data", "x.tar"] {
        desk.expect(&format!("rqctl app export x --to {target}"), 11, "exists");
    }
    desk.expect("rqctl app export y --to y", 9, "no application y; it has x");
    // More than one page of metadata.
    desk.expect(
        "mkdir many; (cd many; seq 4096 | xargs touch); rqctl app create many --from many",
        0,
        "4096 files",
    );
    desk.expect("rqctl app remove many", 11, "--confirm");
    desk.ok("rqctl app remove many --confirm many");
    let node = cluster.node(0);
    cluster.wait("the removed tables remain", || {
        let result = node.get("/db/query?q=SELECT+count(*)+FROM+directory");
        result.text().contains("[[1]]").then_some(())
    });
    cluster.wait("nothing is compared", || {
        (node.get("/debug/vars").json()["store"]["num_checks"] != 0).then_some(())
    });
    cluster.assert_equal_images();
}

#[test]
fn a_tar_file_keeps_odd_names_links_times_and_holes() {
    let mut desk = Desk::new();
    let _node = start(&mut desk, &[]);
    desk.ok(r#"mkdir data; cd data; odd=$(printf '\334%0150d' 1); echo x > "$odd"; ln "$odd" "$odd.hard"
        ln -s ".//$odd/./" link; ln -P link link.hard; touch -d '1960-01-01 00:00:00.25' $(printf %0100d 1)
        for index in $(seq 30); do truncate -s +400000 "$odd"; echo $index >> "$odd"; done
        truncate -s 3000001 hole; echo x > tail; truncate -s 3M tail; cd ..; cp -a data expected"#);
    desk.ok("rqctl app create x --from data; rqctl app export x --to out; rqctl app export x --to x.tar; mkdir tar; tar -xpf x.tar -C tar");
    ["out", "tar"].into_iter().for_each(|directory| assert_expected(&desk, directory));
    desk.ok(
        "for path in out tar x.tar; do test $(du -sk $path | cut -f 1) -lt 5000 || exit 1; done",
    );
}

#[test]
fn create_leaves_no_data_behind_without_a_decision() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    desk.ok("mkdir -p data/sub 'my disk/uploads' empty; echo photo > 'my disk/uploads/a'; cd data; echo x > file
        ln -s $PWD/file inside; ln -s /bin/sh .; ln -s /dev/stdout log; ln -s ../empty .; ln -s ../missing .");
    let create = "rqctl app create x --from data --yes";
    desk.ok(&format!("{create} --dry-run"));

    for target in ["my disk/uploads", "my disk/uploads/a"] {
        desk.ok(&format!("ln -sfn '../../{target}' data/sub/uploads"));
        let refusal = desk.expect(create, 11, "sub/uploads links to data outside");
        for decision in [
            after(&refusal, "and add "),
            "--keep-on-host sub/uploads",
            "--keep-on-host 'my disk'",
            "--local uploads",
        ] {
            desk.ok(&format!("{create} --dry-run {decision}"));
        }
    }
    desk.expect(&format!("{create} --keep-on-host volume"), 2, "need --compose");

    let create = format!("{create} --keep-on-host sub/uploads");
    desk.expect(&format!("touch data/docker-compose.yml; {create}"), 11, "add --no-compose");
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
    desk.ok(&format!(
        "{create} --no-compose; rqctl app export x --to out; test -L out/sub/uploads"
    ));
}

#[cfg(target_os = "linux")]
#[test]
fn dropping_an_access_control_list_gives_the_group_no_more_access() {
    let mut desk = Desk::new();
    let _node = start(&mut desk, &[]);
    desk.ok("mkdir data; touch data/file");

    // A version, and then the entries of the owner, of user 0, of the group, of the mask and of others.
    let entries =
        [(1_u32, 6), (2, 6), (4, 4), (16, 6), (32, 0)].map(|(tag, bits)| [tag | bits << 16, 0]);
    let list: Vec<_> =
        [2].iter().chain(entries.as_flattened()).flat_map(|it| it.to_le_bytes()).collect();
    let flags = rustix::fs::XattrFlags::empty();
    if rustix::fs::setxattr(desk.path("data/file"), "system.posix_acl_access", &list, flags).is_ok()
    {
        assert_eq!(desk.ok("stat -c %a data/file"), "660");
        desk.expect("rqctl app create x --from data", 0, "only the mode 640");
        assert_eq!(desk.ok("rqctl -q app export x --to out; stat -c %a out/file"), "640");
    }
}

#[test]
fn create_checks_its_source_and_never_overwrites() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    desk.ok("mkdir -p data/a/cache other; seq 300000 > data/file; touch data/a/cache/x data/a.log data/upload-shm data/db-shm; ln -s ../other data/out");
    Connection::open(desk.path("data/db")).unwrap().execute_batch("CREATE TABLE t (a)").unwrap();
    drop(UnixListener::bind(desk.path("data/socket")).unwrap());
    for (arguments, code, text) in [
        ("a/b", 2, "letters"),
        ("x --size 5", 2, "1MB"),
        ("x --local '*'", 2, "every file"),
        ("x --from data --local $(pwd -P)/data/a", 2, "relative to"),
        ("x --from data --local '*.log' --local cache --dry-run", 0, "contents: a.log, a/cache"),
        ("x --from missing", 9, "missing"),
        ("x --from data/file", 11, "not a directory"),
        ("x --from data --size 1MB", 11, "larger --size"),
        ("x --from data 3< data/file", 11, "uses this file"),
        (&format!("x --from {}", node.directory().display()), 11, "data directory of a node"),
    ] {
        desk.expect(&format!("rqctl app create {arguments}"), code, text);
    }
    desk.expect(
        "cd data/a; rqctl app create x --from .. --dry-run; :",
        0,
        "(sh) is among these files",
    );
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
    desk.expect(
        "rqctl app create x --from data --local cache --local '*.log'",
        0,
        "outside the directory",
    );
    assert_eq!(
        desk.ok("rqctl -q app export x --to out; cd out; find * | sort | xargs"),
        "a a/cache db file out upload-shm"
    );
    desk.expect("rqctl app create x", 11, "already exists");
    desk.expect("rqctl app create x --from other", 11, "already exists");
    desk.expect("rqctl app resize x 1MB", 11, "delete files first");
    desk.expect("rqctl app resize y 1GB", 9, "no application y");
    desk.ok(after(&desk.expect("rqctl app resize x 900.5TB", 0, "can hold only"), "To undo: "));
    assert_eq!(node.value("SELECT quota FROM directory"), 1_000_000_000);
}

#[test]
fn an_interrupted_create_leaves_the_original_and_can_be_repeated() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    desk.ok(
        "rqctl app create first; mkdir data; echo kept > data/file; truncate -s 600MB data/large",
    );
    desk.expect("rqctl app create x --from data --dry-run", 0, "limit of 1.2 GB");
    for signal in ["TERM", "KILL"] {
        desk.ok(&format!(
            r#"rqctl app create x --from data & until rqsh -c 'SELECT state FROM directory' | grep -q staged; do kill -0 $!; done
            kill -{signal} $!; ! wait $!"#
        ));
        desk.expect("grep kept data/file; rqctl app resize x 1GB", 9, "no application x");
    }
    desk.ok("rm data/large; rqctl app create x --from data");
    assert_eq!(node.value("SELECT count(*) FROM directory WHERE state = 'staged'"), 0);
    // This name has no space for the suffix, so the run ends between publishing and moving.
    let (directory, command) = ("d".repeat(250), "rqctl app create y --from ddd*");
    desk.expect(&format!("cp -a data.before-rq {directory}; {command}"), 3, "y was created, but");
    desk.expect(command, 3, "could not be moved aside");
    desk.expect(&format!("echo lost > {directory}/file; {command}"), 11, "already exists");
}

#[test]
fn a_cluster_has_one_kind_until_a_load_changes_it() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    desk.ok("rqsh -c 'CREATE TABLE t (a)'; rqctl backup create sql.db");
    desk.expect("rqctl app create x", 11, "rqctl init");
    desk.ok(
        "rqsh -c 'DROP TABLE t'; rqctl app create x; rqctl backup create apps.db; rqsh -c VACUUM",
    );
    let (sql, reason) = ("DELETE FROM directory;", "stores the directories of applications");
    let step = |sql| format!(r#"{{"type":"execute","stmt":{{"sql":"{sql}"}}}}"#);
    let assert_rejects_writes = || {
        for (path, body) in [
            ("/db/execute", format!(r#"["VACUUM; {sql}"]"#)),
            ("/db/execute?queue", format!(r#"["{sql}"]"#)),
            ("/db/request", format!(r#"["SELECT 1", "{sql}"]"#)),
            ("/db/load", sql.to_owned()),
            (
                "/db/load",
                format!("{sql}\n{}", format!("SELECT '{}';\n", "x".repeat(1 << 20)).repeat(17)),
            ),
            ("/v2/pipeline", format!(r#"{{"requests":[{}]}}"#, step(sql))),
            ("/v2/pipeline", format!(r#"{{"requests":[{},{}]}}"#, step("BEGIN"), step(sql))),
            ("/mount/call", String::new()),
        ] {
            let response = node.post(path, body).text();
            assert!(response.contains(reason), "{path}: {response}");
        }
        assert_eq!(node.value("SELECT name FROM directory"), "x");
    };
    assert_rejects_writes();
    desk.expect("rqctl restore run apps.db --table directory", 11, reason);
    let load = |file, warning| {
        desk.expect(&format!("rqctl load {file}"), 11, "--confirm");
        let plan = desk.expect(&format!("rqctl load {file} --dry-run"), 0, warning);
        desk.ok(&format!(
            "rqctl load {file} {}",
            after(&plan, "to apply it, use ").split(' ').next().unwrap()
        ));
    };
    load("sql.db", "ALL APPLICATIONS ARE REMOVED");
    desk.expect("rqsh -c 'INSERT INTO t VALUES (1)'; rqctl app resize x 1GB", 9, "no application");
    load("apps.db", "WILL REJECT SQL WRITES");
    assert_rejects_writes();
}

#[test]
fn one_application_is_restored_from_an_encrypted_archive_and_the_restore_is_undone() {
    let mut desk = Desk::new();
    desk.ok("rqctl backup keygen key > public; mkdir archive");
    let [archive, public, key] = ["archive", "public", "key"].map(|it| desk.name(it));
    let mut node =
        start(&mut desk, &["-archive", &archive, "-encrypt-to", &public, "-identity", &key]);
    let run = |line: &str| desk.ok(&format!("export RQ_IDENTITY=key; {line}"));
    run(&format!("{FILES}; rqctl app create x --from data --local cache"));
    assert_eq!(node.post("/db/execute?archived=1m", r#"["SELECT 1"]"#).status, 200);
    run(
        "rqctl archive hold first --at latest; rqctl app remove x --confirm x; rqctl app create other",
    );
    run("mkdir second; echo new > second/file; rqctl app create x --from second");
    let other = || node.rows("SELECT * FROM directory WHERE name = 'other'");
    let before = other();
    desk.expect("rqctl app restore x --at first --confirm x", 4, "encrypted");
    for (arguments, code, text) in [
        ("x", 2, "--at"),
        ("x --at first", 11, "--confirm"),
        ("x --at never", 2, "neither a hold"),
        ("other --at first", 9, "it has x"),
        ("x --at first --as other", 11, "exists"),
    ] {
        desk.expect(&format!("rqctl app restore --identity key {arguments}"), code, text);
    }
    let output =
        run("rqctl app restore x --at first --confirm x; rqctl app export x --to restored");
    let undo = after(&output, "To undo: ");
    assert!(undo.contains("--at tx"), "{output}");
    run(&format!(
        "{undo} --confirm x; rqctl app restore x --at first --as old; rqctl app export x --to undone; diff -r undone second.before-rq"
    ));
    assert_eq!(
        (other(), node.value("SELECT local FROM directory WHERE name = 'old'")),
        (before, "cache".into())
    );
    run(
        "rqctl backup create b.db.age --encrypt-to public; rqctl backup create dump.sql --format sql --no-encrypt",
    );
    node.stop();
    run("rqctl backup verify b.db.age; rqctl backup drill b.db.age; rqctl archive verify archive");
    run(
        "rqctl app export x --from archive --at first --to 1; rqctl app export old --from b.db.age --to 2; rqctl app export old --from dump.sql --to 3",
    );
    // Without an archive, the way back is a backup.
    let _node = start(&mut desk, &[]);
    let output =
        desk.ok("rqctl restore run dump.sql; rqctl app restore old --from dump.sql --confirm old");
    desk.ok(&format!("{} --confirm old; rqctl app export old --to 4", after(&output, "To undo: ")));
    ["restored", "1", "2", "3", "4"].into_iter().for_each(|it| assert_expected(&desk, it));
}

#[test]
fn a_damaged_backup_writes_nothing_inside_or_outside_the_target() {
    let mut desk = Desk::new();
    let _node = start(&mut desk, &[]);
    desk.ok("mkdir -p data/a outside; echo x > data/file; chmod 4755 data/file; ln -s $PWD/outside data/link; rqctl app create x --from data; rqctl backup create good.db");
    desk.expect(
        "rqctl app export x --to good; test $(stat -c %a good/file) = 755",
        0,
        "set-user-ID",
    );
    let rename =
        |name: &str| format!("UPDATE entry_1 SET name = CAST('{name}' AS BLOB) WHERE inode = 3");
    for damage in [
        &rename("../outside/x"),
        &rename(&desk.name("outside/x")),
        &rename("link/x"),
        &rename(".."),
        "UPDATE entry_1 SET parent = 4 WHERE inode = 3",
        "UPDATE entry_1 SET name = 'link' WHERE inode = 2",
        "INSERT INTO entry_1 VALUES (2, x'61', 2)",
        "UPDATE inode_1 SET mode = 24996 WHERE id = 3",
        "UPDATE inode_1 SET size = -1 WHERE id = 3",
        "DELETE FROM inode_1 WHERE id = 1",
    ] {
        fs::copy(desk.path("good.db"), desk.path("bad.db")).unwrap();
        Connection::open(desk.path("bad.db")).unwrap().execute_batch(damage).unwrap();
        for target in ["out", "out.tar"] {
            desk.expect(&format!("rqctl app export x --from bad.db --to {target}"), 8, "damaged");
        }
        assert_eq!(desk.ok("find out*"), "outside", "{damage}");
    }
}

#[test]
fn the_key_of_one_application_opens_no_other_and_claims_no_space() {
    let mut desk = Desk::new();
    fs::write(desk.path("users.json"), r#"[{"username": "*", "perms": ["ready", "status"]}, {"username": "one", "password": "p"}, {"username": "all", "password": "p", "perms": ["app"]}]"#).unwrap();
    desk.ok("rqctl user --file users.json grant one app:x");
    desk.expect("rqctl user --file users.json grant one 'app:*'", 2, "there is no permission");
    let users = desk.name("users.json");
    let _node = start(&mut desk, &["-auth", &users]);
    for (user, command, code) in [
        ("one", "create x", 4),
        ("all", "create x", 0),
        ("all", "create xy", 0),
        ("one", "resize x 2GB --dry-run", 0),
        ("one", "resize xy 2GB --dry-run", 4),
        ("nobody", "resize x 2GB --dry-run", 4),
        ("one", "resize x 2GB", 4),
        ("one", "remove x --confirm x", 4),
        ("one", "export xy --to out", 4),
    ] {
        desk.expect(&format!("RQ_PASSWORD=p rqctl --user {user} app {command}"), code, "");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_command_without_a_name_lists_the_applications() {
    let mut desk = Desk::new();
    let _node = start(&mut desk, &[]);
    desk.ok("rqctl app create shop --size 2M; rqctl app create wiki --size 2M");
    for command in ["stop", "start", "restart", "handover", "forget"] {
        desk.expect(&format!("rqctl app {command}"), 11, "this cluster has: shop, wiki");
    }
}
