//! What only `rqctl app run` does: its mount point, its users, shared mappings, and restores of the cluster.

use std::{fs, thread, time::Duration};

use rq_tests::{app, binaries, wait_until};

use super::{Kind, LEASE, Site, cut_power, insert, sh, touch, wait_for_start};
use crate::mount::{assert_fails, rqctl};

pub(crate) fn the_mount_point_never_holds_files() {
    let site = Site::start(Kind::Directory, false);
    for (name, arguments, code, cause) in [
        ("shoq", ["--", "true"].as_slice(), 11, "shoq"),
        ("shoq", &["--dry-run", "--", "true"], 11, "shoq"),
        ("shop", &["--dry-run", "--", "true"], 0, ""),
        ("../shop", &["--", "true"], 2, "NAME"),
        ("shop", &["--lease=1s", "--", "true"], 2, "--lease must be between"),
        ("shop", &["--run-as=no-such-user", "--", "true"], 2, "has no user"),
        ("shop", &["--", "no-such-program"], 2, "no such executable"),
    ] {
        let mut host = app::host(&site.nodes(), name, arguments);
        assert_eq!(host.launch().wait(), Some(code), "{arguments:?}");
        host.wait_for(cause);
        assert!(!host.path("mnt").exists());
    }
    let mut host = Kind::Directory.host(
        &site.nodes(),
        &[LEASE, "--run-as=1234"],
        "echo data > mnt/file; exit 7",
    );
    sh(&host.path(""), "chmod 755 .; mkdir mnt; touch mnt/local").unwrap();
    assert_eq!(host.launch().wait(), Some(11));
    host.wait_for("is not empty");
    fs::remove_file(host.path("mnt/local")).unwrap();
    assert_eq!(host.launch().wait(), Some(7));
    // Some file systems have no immutable flag.
    if !host.log().contains("immutable") {
        assert_fails(fs::write(host.path("mnt/local"), ""), "not permitted");
    }
    assert!(site.app(&["list"]).unwrap().ends_with("file"));
    site.app(&["export", "--to", host.path("mnt").to_str().unwrap()]).unwrap();
    assert_eq!(sh(&host.path("mnt"), "cat file; stat -c %u file").unwrap(), "data\n1234");
}

pub(crate) fn a_host_needs_no_root() {
    const AS_USER: &str = "setpriv --reuid=65534 --regid=65534 --clear-groups";
    let site = Site::start(Kind::Directory, false);
    let script = "echo run >> mnt/runs; wc -l < mnt/runs >&2; echo written >&2; exec sleep 1000";
    let mut host = app::host(&site.nodes(), "own", &[LEASE, "--", "sh", "-c", script]);
    // In this test's mount namespace, the device has the mode that distributions give it.
    let setup = format!(
        "chown 65534 .; mkdir system; mount -t tmpfs none system; mknod -m 666 system/fuse c 10 229
         mount --bind system/fuse /dev/fuse; touch system/rqctl; mount --bind '{}' system/rqctl
         HOME=$PWD {AS_USER} system/rqctl app create own --size 1MB --host {}",
        binaries::rqctl().display(),
        site.node.http_addr()
    );
    sh(&host.path(""), &setup).unwrap();
    host.launcher = AS_USER.split(' ').chain(["system/rqctl"]).map(str::to_owned).collect();
    host.launch().wait_for("1\nwritten");
    cut_power(&mut host);
    host.launch().wait_for("2\nwritten");
    assert_eq!(host.stop(), Some(143));
    assert_fails(sh(&host.path(""), &format!("{AS_USER} touch mnt/local")), "Permission denied");
    sh(&host.path(""), "umount --lazy system").unwrap();
}

pub(crate) fn mappings_are_synced_and_a_load_restarts_the_command() {
    let site = Site::start(Kind::Directory, false);
    // The program overwrites the first text long before the kernel would write it back.
    let script = r#"[ -e done ] && exec sleep 1000; printf before > mnt/map; exec python3 -c "if True:
        import mmap, time
        file = open('mnt/map', 'r+b'); data = mmap.mmap(file.fileno(), 0)
        data[:] = b'mapped'; time.sleep(20); data[:] = b'missed'; time.sleep(1000)""#;
    let mut host = site.host("web1", &[], script);
    host.wait_for("Mounted");
    let table = site.node.value("SELECT name FROM sqlite_schema WHERE name LIKE 'chunk%'");
    let count = format!(
        "SELECT count(*) FROM {} WHERE data = CAST('mapped' AS BLOB)",
        table.as_str().unwrap()
    );
    wait_until("the cluster has the mapped write", || {
        thread::sleep(Duration::from_millis(100));
        site.node.value(&count) == 1
    });
    touch(host.path("done"));

    let backup = site.path("backup.sqlite").display().to_string();
    assert_eq!(insert(&host), 1);
    rqctl(&site.nodes(), &["backup", "create", &backup]).unwrap();
    assert_eq!(insert(&host), 2);
    site.follow(&format!("rqctl restore run {backup}"), "rqctl");
    wait_for_start(&host, 2);
    assert_eq!(insert(&host), 2);
    site.follow("rqctl app remove shop", "rqctl");
    assert_eq!(host.wait(), Some(11));
}
