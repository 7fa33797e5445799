//! Applications whose node has a small disk of its own.

use std::{fs, thread, time::Duration};

use rq_tests::{Mount, Node, app, binaries, wait_until};

use super::files::sh;
use crate::{
    full_disk::Disk,
    mount::{connect, hosts},
};

/// Starts a node with a reserve of at most 113 MiB, and mounts a directory with a file of 20 MiB.
fn start(disk: &Disk) -> (Node, Mount) {
    let node = disk.builder(&["-limit-log-bytes=16MiB", "-limit-free-space=1MiB"]).start();
    app::create(&hosts(&node), "files", &["--size=200MB"]);
    let mut host = app::host(&hosts(&node), "files", &["--lease=8s", "--", "sleep", "1000"]);
    host.launch().wait_for("Mounted");
    fs::write(host.path("mnt/large"), vec![1; 20 << 20]).unwrap();
    (node, host)
}

pub(super) fn a_backup_takes_no_space_from_applications() {
    let disk = Disk::mount().unwrap();
    let (node, host) = start(&disk);
    fs::write(host.path("mnt/larger"), vec![1; 30 << 20]).unwrap();
    disk.fill(130 << 20);
    let client = format!("{} --host {}", binaries::rqctl().display(), node.http_addr());
    let place = host.path("");
    thread::scope(|scope| {
        let backup = scope.spawn(|| {
            sh(&place, &format!("{client} backup create - | (sleep 4; cat > backup.db)"))
        });
        while !backup.is_finished() {
            sh(&place, "echo more >> mnt/small");
            thread::sleep(Duration::from_millis(100));
        }
    });
    assert!(fs::metadata(host.path("backup.db")).unwrap().len() > 50 << 20);
    let refusal =
        sh(&place, &format!("curl -s --data-binary @backup.db {}/db/load", node.http_addr()));
    assert!(refusal.contains("MB are needed beside the node's reserve"), "{refusal}");
}

pub(super) fn a_shrink_returns_the_space_of_removed_files() {
    let disk = Disk::mount().unwrap();
    let (node, host) = start(&disk);
    let place = host.path("");
    sh(&place, "head -c 3000000 /dev/urandom > kept; cp kept mnt/kept; sync mnt/kept mnt/large");
    sh(&place, "rm mnt/large; sync mnt");
    let client = format!("{} --host {}", binaries::rqctl().display(), node.http_addr());
    let file = node.directory().join("db.sqlite");
    // The nodes remove the contents of a file in the background.
    wait_until("the space is returned", || {
        let output = sh(&place, &format!("echo more >> mnt/small; {client} shrink --yes 2>&1"));
        output.contains("has shrunk") && fs::metadata(&file).unwrap().len() < 5_000_000
    });
    sh(
        &place,
        &format!("sync mnt/small; {client} app export files --to exported; cmp kept exported/kept"),
    );
}

pub(super) fn many_databases_on_full_nodes_do_not_block_deletions() {
    let disk = Disk::mount().unwrap();
    let (_node, host) = start(&disk);
    let databases: Vec<_> =
        (0..12).map(|number| connect(&host.path(&format!("mnt/{number}.db")))).collect();
    for database in &databases {
        let setup = "PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT randomblob(100000) x; PRAGMA wal_checkpoint(TRUNCATE)";
        database.execute_batch(setup).unwrap();
    }
    disk.fill(60 << 20);
    wait_until("the host has no space", || {
        rustix::fs::statvfs(host.path("mnt")).unwrap().f_bavail == 0
    });
    let mut updates = databases.iter().cycle().take(1000);
    let error = updates
        .find_map(|database| database.execute_batch("UPDATE t SET x = randomblob(100000)").err());
    assert!(error.unwrap().to_string().contains("disk is full"));
    fs::remove_file(host.path("mnt/large")).unwrap();
}

pub(super) fn a_restore_explains_an_archive_that_is_not_mounted() {
    let disk = Disk::mount().unwrap();
    let node =
        Node::builder().flags([format!("-archive={}/archive", disk.path().display())]).start();
    app::create(&hosts(&node), "files", &[]);
    let restore = format!(
        "{} --host {} app restore files --at latest",
        binaries::rqctl().display(),
        node.http_addr()
    );
    let output = sh(
        disk.path(),
        &format!("! unshare -m sh -c 'mount -t tmpfs none \"$PWD\" && {restore}' 2>&1"),
    );
    assert!(output.contains("which this machine cannot reach"), "{output}");
}
