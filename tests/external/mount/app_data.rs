//! The commands for the files of applications, where they meet running applications and mount points.

use std::{fs, path::Path, process::Command};

use rq_tests::{Mount, Node, Process, app, binaries, wait_until};
use rustix::{
    fs::{XattrFlags, setxattr},
    process::Signal,
};

use super::{assert_fails, hosts, shell, text_of};

/// Adds files and rows that name them, renames directories, and keeps a deleted file open.
const APPLICATION: &str = "cd mnt; ls > ../found; echo >> ../starts; exec 3> open; rm open
    sqlite3 db 'PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t (name)'
    while sleep 0.05; do
        name=$(date +%s%N); mkdir -p new; echo $name > new/file; mv new $name
        sqlite3 db \"INSERT INTO t VALUES ($name)\"; echo >> ../commits
    done";

fn run(node: &Node, directory: &Path, script: &str) -> Result<String, String> {
    let mut command = Command::new("sh");
    command.args(["-ec", &format!(r#"rqctl() {{ "$0" "$@"; }}; {script}"#)]).arg(binaries::rqctl());
    text_of(
        &command
            .current_dir(directory)
            .env("HOME", directory)
            .env("RQ_HOST", node.http_addr())
            .output()
            .unwrap(),
    )
}

pub(super) fn a_running_application_is_exported_restored_and_removed_alone() {
    let archive = tempfile::tempdir().unwrap();
    let node = Node::builder().flags(["-archive", archive.path().to_str().unwrap()]).start();
    let lines = |host: &Mount, name| fs::read(host.path(name)).unwrap_or_default().len();
    let [mut one, mut other] = ["one", "other"].map(|name| {
        app::create(&hosts(&node), name, &[]);
        let mut host =
            app::host(&hosts(&node), name, &["--lease=10s", "--", "sh", "-ec", APPLICATION]);
        host.launch();
        wait_until("the application commits", || lines(&host, "commits") > 3);
        host
    });
    let directory = one.path("");
    let run = |script: &str| run(&node, &directory, script);
    let commits = lines(&one, "commits");
    run("rqctl app export one --to out").unwrap();
    let names = shell(&one.path("out/db"), "SELECT name FROM t").unwrap();
    assert!(names.lines().count() >= commits, "{names}");
    names.lines().for_each(|name| {
        assert_eq!(fs::read_to_string(one.path(&format!("out/{name}/file"))).unwrap().trim(), name);
    });
    assert_fails(run("rqctl app create copy --from mnt"), "is mounted here");

    assert_eq!(node.post("/db/execute?archived=1m", r#"["SELECT 1"]"#).status, 200);
    let list = run("rqctl archive hold good --at latest; seq 99999 > mnt/mistake; sync mnt/mistake; rqctl app list one || true").unwrap();
    assert!(list.contains("mistake"), "{list}");
    let mut restore = "rqctl app restore one --at good".to_owned();
    for (starts, has_mistake) in [(2, false), (3, true)] {
        let output = run(&format!("{restore} --confirm one")).unwrap();
        wait_until("the application restarts", || lines(&one, "starts") == starts);
        assert_eq!(fs::read_to_string(one.path("found")).unwrap().contains("mistake"), has_mistake);
        restore = output.split_once("To undo: ").unwrap().1.to_owned();
    }
    run("rqctl app remove one --confirm one").unwrap();
    assert_ne!(one.wait(), Some(0));
    // The host remembers later writes than a new directory of the same name has.
    run("rqctl app create one").unwrap();
    one.launch();
    wait_until("the new application starts", || lines(&one, "starts") == 4);
    one.signal_host(Signal::KILL);
    one.wait();
    wait_until("the mount is stale", || run("stat --file-system mnt").is_err());
    assert_fails(run("rqctl app export other --to mnt"), "run umount --lazy");
    run("umount --lazy mnt; rqctl app export other --to mnt; test -f mnt/db").unwrap();
    assert_eq!(lines(&other, "starts"), 1);
    let mut standby = app::host(&hosts(&node), "other", &["--", "true"]);
    standby.launch().wait_for("Standby");
    run(&format!("rqctl app export other --to {}", standby.path("mnt").display())).unwrap();
    assert_eq!(standby.wait(), Some(11), "a host with files in its mount point is no standby");
    other.stop();
}

pub(super) fn create_handles_mount_points_and_processes_in_containers() {
    let (node, directory) = (Node::start(), tempfile::tempdir().unwrap());
    let run = |script: &str| run(&node, directory.path(), script);
    run("mkdir data inner; mount -t tmpfs none data; mkdir data/lost+found 'data/a b'; cp /bin/dash data/sh; mount --bind inner 'data/a b'").unwrap();
    let create = "rqctl app create x --from data";
    assert_fails(run(create), "a b: another file system is mounted here");
    run("umount 'data/a b'; mknod data/device c 1 3").unwrap();
    assert_fails(run(create), "device: a file has an unsupported type");
    run("rm data/device").unwrap();
    // The kernel's format: a version, and the tag, permissions and ID of the owner, user 12, the group, the mask and others.
    let entries =
        [(1_u32, 7), (2, 5), (4, 0), (16, 5), (32, 0)].map(|(tag, bits)| [tag | bits << 16, 12]);
    let list: Vec<_> =
        [2].iter().chain(entries.as_flattened()).flat_map(|it| it.to_le_bytes()).collect();
    setxattr(
        directory.path().join("data/sh"),
        "system.posix_acl_access",
        &list,
        XattrFlags::empty(),
    )
    .unwrap();
    let plan = run(&format!("{create} --dry-run 2>&1")).unwrap();
    assert!(plan.contains("sh has an access control list, which is not copied"), "{plan}");
    // The first process has the file open, and the second only has it mapped.
    for program in ["sh 3< inner/sh", "inner/sh"] {
        let script =
            format!("mount --bind data inner; exec {program} -c ': > started; kill -STOP $$'");
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-ec", &script]).current_dir(&directory);
        let process = Process::start_command(command);
        wait_until("the process runs", || {
            fs::remove_file(directory.path().join("started")).is_ok()
        });
        assert_fails(run(create), &format!("process {} (sh) uses this file", process.id()));
    }
    // The move ends after its first entry, as if the process were killed.
    assert_fails(run(&format!("chattr +i data/sh; {create}")), "could not be moved aside");
    assert_fails(run("rqctl app run x data -- true"), "is not empty");
    run(&format!("chattr -i data/sh; {create}; test -d 'data/.before-rq/a b'")).unwrap();
    assert_fails(run(create), "already exists");
    assert_fails(run("touch data/mistake"), "not permitted");
    assert_eq!(run("LC_ALL=C ls -A data").unwrap(), ".before-rq\nlost+found");
    run("rqctl app run x data -- cmp data/sh /bin/dash; rqctl app export x --to data; cmp data/sh data/.before-rq/sh; umount data").unwrap();
    // Overlayfs cannot rename the directories of a lower layer.
    run(r#"mkdir layers; mount -t tmpfs none layers; cd layers; mkdir -p lower/data/a/b upper work merged
        echo x > lower/data/a/b/file; ln -s a lower/data/link; chown 12 lower/data/a; chmod 750 lower/data/a
        mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work,redirect_dir=off none merged
        rqctl app create layered --from merged/data; test -z "$(ls -A merged/data)"
        diff -r lower/data merged/data.before-rq; test $(stat -c %u:%a merged/data.before-rq/a) = 12:750
        rqctl app export layered --to merged/data; diff -r lower/data merged/data; cd ..; umount -R layers"#).unwrap();
    // A user who cannot write to the target's parent exports in place.
    run(r#"mkdir -p source/sealed out; chmod 555 source/sealed; rqctl app create y --from source; chattr -i source
        chmod 755 .; chown 12 out; install -d -o 12 home; cp "$0" home/rqctl
        HOME=home TMPDIR=home setpriv --reuid 12 --regid 12 --clear-groups home/rqctl app export y --to out
        test $(stat -c %a out/sealed) = 555"#)
    .unwrap();
}
