//! Starting and stopping: the cache, the mount points and the command.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::{FileExt as _, PermissionsExt as _},
    path::Path,
    process::Command,
};

use rq_tests::{Mount, Node, wait_until};
use rustix::process::Signal;

use super::{assert_fails, connect, hosts, number, rqctl, shell, text_of};

const COUNT: &str = "SELECT count(*) FROM t";
const COPY: &str = "cache/rq-copy/db.sqlite";
/// The flags of a real start, and of a dry run.
const MODES: [&[&str]; 2] = [&[], &["--dry-run"]];

fn node_with_a_row() -> Node {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (x)", "INSERT INTO t VALUES ('original')"]"#);
    node
}

/// Makes the mount start inside a new mount namespace, after a shell command.
fn launch_after(mount: &mut Mount, namespaces: &[&str], script: &str) {
    let script = format!(r#"{script} && exec "$@""#);
    let words = [&["unshare", "--mount"], namespaces, &["sh", "-c", &script, "sh"]].concat();
    mount.launcher.splice(..0, words.into_iter().map(str::to_owned));
    mount.launch();
}

/// The kernel's entries for this mount. The namespace also inherits those of other tests, which vanish when they end.
fn mount_table(mount: &Mount) -> Vec<String> {
    let directory = mount.path("").display().to_string();
    let table = fs::read_to_string("/proc/self/mountinfo").unwrap();
    table.lines().filter(|line| line.contains(&directory)).map(str::to_owned).collect()
}

pub(super) fn a_damaged_cache_is_repaired() {
    let node = node_with_a_row();
    let mut mount = Mount::start(&hosts(&node), &[]);
    let copy = File::options().write(true).open(mount.path(COPY)).unwrap();
    let damages: [&dyn Fn(); 4] = [
        &|| copy.write_all_at(b"damage", 8186).unwrap(),
        &|| copy.write_all_at(&[2; 100], 0).unwrap(),
        &|| copy.set_len(5000).unwrap(),
        &|| copy.set_len(1 << 20).unwrap(),
    ];
    for (damage, round) in damages.into_iter().zip(2..) {
        shell(&mount.database(), "INSERT INTO t VALUES ('original')").unwrap();
        mount.process().signal(if round % 2 == 0 { Signal::TERM } else { Signal::KILL });
        mount.wait();
        damage();
        mount.launch().wait_for("Mounted");
        let check = "PRAGMA integrity_check; SELECT count(*) FROM t WHERE x = 'original'";
        assert_eq!(shell(&mount.database(), check).unwrap(), format!("ok\n{round}"));
    }
    // Damage under a running mount never reaches the cluster.
    copy.write_all_at(b"damage", 8186).unwrap();
    assert_fails(shell(&mount.database(), "INSERT INTO t VALUES ('original')"), "disk I/O error");
    mount.wait_for("page 2 of the mount's copy differs");
    shell(&mount.database(), "INSERT INTO t VALUES ('original')").unwrap();
    assert_eq!(node.value("SELECT count(*) FROM t WHERE x = 'original'"), 6);
}

pub(super) fn the_cache_of_another_cluster_is_set_aside() {
    let mut node = node_with_a_row();
    let mut mount = Mount::start(&hosts(&node), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("INSERT INTO t VALUES (2)").unwrap();
    node.kill();
    let _successor = Node::builder().addresses(node.http_addr(), node.raft_addr()).start();
    assert_eq!(mount.wait(), Some(11));
    drop(connection);
    mount.launch().wait_for("Mounted");
    mount.wait_for("rq-set-aside-1/db.sqlite");
    assert_fails(shell(&mount.database(), COUNT), "no such table");
    assert_eq!(shell(&mount.path("cache/rq-set-aside-1/db.sqlite"), COUNT).unwrap(), "2");
}

pub(super) fn each_failure_names_its_remedy() {
    let users = tempfile::NamedTempFile::new().unwrap();
    fs::write(
        &users,
        r#"[{"username": "*", "perms": ["ready", "status", "query", "execute", "load", "backup"]},
                          {"username": "m", "password": "p", "perms": ["mount"]}]"#,
    )
    .unwrap();
    let node = Node::builder().flags(["-auth", users.path().to_str().unwrap()]).start();
    let permitted = [format!("http://m:p@{}", node.http_addr())];
    let drop_privilege = r#"set -- setpriv --bounding-set=-sys_admin "$@""#;
    for (script, flags, code, remedy) in [
        ("mount -t tmpfs none /dev", &[][..], 1, "--device /dev/fuse"),
        (drop_privilege, &[], 1, "Mounting needs root"),
        (drop_privilege, &[], 1, "AppArmor"),
        (drop_privilege, &["--bind", "app.db"], 1, "CAP_SYS_ADMIN"),
        ("mkdir mnt && ln -s mnt cache", &[], 2, "inside the mount point"),
        ("touch cache", &[], 1, "choose another with --cache-dir"),
        ("mkdir ro && mount -rt tmpfs none ro && cd ro", &[], 1, "give this user write access"),
        ("mkdir mnt && touch mnt/file", &[], 11, "would hide its files"),
        ("sqlite3 app.db VACUUM", &["--bind", "app.db"], 11, "load it with rqctl load"),
        ("ln -s mnt/app.db app.db", &["--bind", "app.db"], 11, "is a link"),
        ("true", &["--name", "a/b"], 2, "must be a file name"),
        ("true", &["--owner", "no-such-user"], 2, "has no user"),
        ("true", &["--exclusive", "--lease", "1s", "--", "true"], 2, "--lease must be between"),
        ("true", &["--", "no-such-program"], 2, "cannot run no-such-program"),
        ("touch app", &["--exclusive", "--", "./app"], 2, "no such executable file"),
        ("echo '#!/no-such-shell' >app && chmod +x app", &["--", "./app"], 127, "cannot run ./app"),
        ("true", &["--", "true"], 0, "the database has no tables"),
    ] {
        // A dry run does not start the command.
        let modes = if matches!(code, 0 | 127) { &MODES[..1] } else { &MODES[..] };
        for mode in modes {
            let mut mount = Mount::new(&permitted, &[*mode, flags].concat());
            launch_after(&mut mount, &[], script);
            assert_eq!(mount.wait(), Some(code), "{remedy} {mode:?}");
            assert!(mount.log().contains(remedy), "{remedy} {mode:?}");
        }
    }
    let mount = Mount::start(&permitted, &[]);
    for mode in MODES {
        let start =
            |hosts: &[String], flags: &[&str]| rqctl(hosts, &[&["mount"], mode, flags].concat());
        assert_fails(start(&permitted, &[mount.path("mnt").to_str().unwrap()]), "already mounted");
        assert_fails(
            start(&permitted, &["m", "--cache-dir", mount.path("cache").to_str().unwrap()]),
            "another mount uses",
        );
        assert_fails(start(&hosts(&node), &["m"]), "the permission \"mount\"");
        assert_fails(start(&[format!("{}/other/", permitted[0])], &["m"]), "supports neither");
    }
}

pub(super) fn a_failed_start_leaves_the_cluster() {
    let node = Node::start();
    let mut mount = Mount::new(&hosts(&node), &[]);
    mount.launcher.splice(..0, ["setpriv", "--bounding-set=-sys_admin"].map(str::to_owned));
    // The request to leave has a short timeout, which a stall of the machine can exceed.
    wait_until("the status has no mount directly after a failed start", || {
        assert_eq!(mount.launch().wait(), Some(1));
        !rqctl(&hosts(&node), &["status"]).unwrap_or_else(|text| text).contains("MOUNT")
    });
}

pub(super) fn a_dry_run_changes_nothing() {
    let node = node_with_a_row();
    let mut mount = Mount::new(&hosts(&node), &["--bind", "app.db"]);
    let paths = ["mnt", "cache", "app.db"].map(|name| mount.path(name));
    let [directory, cache, bound] = paths.each_ref().map(|path| path.to_str().unwrap());
    let arguments = ["mount", directory, "--cache-dir", cache, "--bind", bound, "--dry-run"];
    assert!(rqctl(&hosts(&node), &arguments).unwrap().contains("Nothing was changed"));
    assert_eq!(fs::read_dir(mount.path("")).unwrap().count(), 0);
    assert!(!rqctl(&hosts(&node), &["status"]).unwrap_or_else(|text| text).contains("MOUNT"));

    mount.launch().wait_for("Mounted");
    mount.process().signal(Signal::KILL);
    mount.wait();
    let stale_mounts = mount_table(&mount);
    assert!(!stale_mounts.is_empty());
    rqctl(&hosts(&node), &arguments).unwrap();
    assert_eq!(mount_table(&mount), stale_mounts);
    mount.launch().wait_for("Mounted");
}

pub(super) fn bound_files_cannot_be_replaced() {
    let node = node_with_a_row();
    let mut mount = Mount::start(&hosts(&node), &["--bind", "my data.db"]);
    let bound = mount.path("my data.db");
    fs::write(mount.path("new.db"), "").unwrap();
    assert_fails(fs::rename(mount.path("new.db"), &bound), "busy");
    assert_fails(fs::remove_file(mount.path("my data.db-wal")), "busy");
    shell(&bound, "INSERT INTO t VALUES (2)").unwrap();
    mount.process().signal(Signal::KILL);
    mount.wait();
    assert!(shell(&bound, COUNT).is_err());
    mount.launch().wait_for("Mounted");
    assert_eq!(number(&connect(&bound), COUNT), 2);
    assert_eq!(mount.stop(), Some(0));
    assert!(mount_table(&mount).is_empty());
    assert!(!mount.path("my data.db-wal").exists());
    assert_fails(shell(&bound, "CREATE TABLE local (x)"), "unable to open database");
}

pub(super) fn a_local_database_never_goes_unnoticed() {
    let mut node = node_with_a_row();
    let mut mount = Mount::new(&hosts(&node), &["--bind", "data/app.db"]);
    for (moved, cause) in [("data", "nothing there is replicated"), ("cache", "was deleted")] {
        fs::create_dir(mount.path("data")).unwrap();
        mount.launch().wait_for("Mounted");
        fs::rename(mount.path(moved), mount.path(&format!("{moved}.old"))).unwrap();
        assert_eq!(mount.wait(), Some(1));
        mount.wait_for(cause);
        fs::remove_dir_all(mount.path(&format!("{moved}.old"))).unwrap();
        assert_fails(shell(&mount.database(), "CREATE TABLE late (x)"), "unable to open database");
    }
    node.process().signal(Signal::STOP);
    mount.launch().agent();
    fs::remove_file(mount.database()).unwrap();
    shell(&mount.database(), "CREATE TABLE early (x)").unwrap();
    node.process().signal(Signal::CONT);
    assert_eq!(mount.wait(), Some(11));
}

/// As in a container with a volume of one file.
pub(super) fn the_database_alone_is_not_usable() {
    let node = node_with_a_row();
    let script =
        "touch alone.db && mount --bind mnt/app.db alone.db && sqlite3 alone.db 'DELETE FROM t'";
    let mount = Mount::start(&hosts(&node), &[]);
    let output = Command::new("unshare")
        .args(["--mount", "sh", "-c", script])
        .current_dir(mount.path(""))
        .output();
    assert_fails(text_of(&output.unwrap()), "permission denied");
    mount.wait_for("was denied access");

    // A mount in another container cannot see the process.
    let mut sidecar = Mount::new(&hosts(&node), &[]);
    launch_after(&mut sidecar, &["--pid", "--fork", "--kill-child", "--mount-proc"], "true");
    sidecar.wait_for("Mounted");
    let script = format!(
        "cd {} && sqlite3 mnt/app.db 'INSERT INTO t VALUES (2); PRAGMA wal_checkpoint' && {script}",
        sidecar.path("").display()
    );
    let output = Command::new("nsenter")
        .args(["--mount", "--target", &sidecar.process().id().to_string(), "sh", "-c", &script])
        .output();
    text_of(&output.unwrap()).unwrap();
    wait_until("the status shows the local WAL", || {
        rqctl(&hosts(&node), &["status"])
            .unwrap_or_else(|text| text)
            .contains("local WAL that is not replicated")
    });
    assert_eq!(node.value(COUNT), 2);
}

pub(super) fn a_command_lives_and_dies_with_its_mount() {
    let node = node_with_a_row();
    let script =
        "id -u; sqlite3 mnt/app.db 'INSERT INTO t VALUES (2); SELECT count(*) FROM t'; exit 42";
    let mut mount = Mount::new(&hosts(&node), &["--run-as", "1234:99", "--", "sh", "-c", script]);
    fs::set_permissions(mount.path(""), Permissions::from_mode(0o755)).unwrap();
    // As the first process of a container.
    launch_after(&mut mount, &["--pid", "--fork", "--kill-child", "--mount-proc"], "true");
    assert_eq!(
        (mount.wait(), mount.process().stdout()),
        (Some(42), vec!["1234".to_owned(), "2".to_owned()])
    );

    let script = r#"trap 'echo reload >&2' HUP; trap 'sqlite3 mnt/app.db "DELETE FROM t"; exit 7' TERM
                    sleep 1000 & sleep 1; echo $$ $!; while :; do wait; done"#;
    for (signal, code) in [(Signal::TERM, Some(7)), (Signal::KILL, None)] {
        let mut mount = Mount::start(&hosts(&node), &["--", "sh", "-c", script]);
        wait_until("the command runs", || !mount.process().stdout().is_empty());
        mount.process().signal(Signal::HUP);
        mount.wait_for("reload");
        mount.process().signal(signal);
        assert_eq!(mount.wait(), code);
        for process in mount.process().stdout()[0].split(' ') {
            wait_until("the command's processes are gone", || {
                !Path::new("/proc").join(process).join("exe").exists()
            });
        }
        assert_eq!(node.value(COUNT), 0);
    }
}

pub(super) fn a_suspended_command_does_not_hang_its_mount() {
    let node = node_with_a_row();
    let mut mount = Mount::start(&hosts(&node), &["--", "sh", "-c", "kill -STOP $$"]);
    let is_suspended = |child: &u32| {
        fs::read_to_string(format!("/proc/{child}/status")).is_ok_and(|it| it.contains("(stopped)"))
    };
    wait_until("the command is suspended", || mount.descendants().iter().any(is_suspended));
    assert_eq!(mount.stop(), Some(143));

    let mut mount = Mount::new(&hosts(&node), &["--exclusive", "--", "sh", "-c", "cat; exit 7"]);
    let in_terminal = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)";
    mount.launcher.splice(..0, ["python3", "-c", in_terminal].map(str::to_owned));
    assert_eq!(mount.launch().wait(), Some(7));
}
