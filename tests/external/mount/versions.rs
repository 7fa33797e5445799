//! Mounts and nodes of this version work with those of the previous release, and with the caches of 0.3.0 and later.

use std::fs;

use rq_tests::{Mount, Node, binaries, cluster::Cluster, wait_until};

use super::{connect, hosts, need_fuse, number, rqctl, shell};
use crate::releases::{
    FORMAT_4, FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8, FORMAT_9, FORMAT_10, FORMAT_11, RELEASE_0_10,
    RELEASE_0_11, Release, previous_rqctl, previous_rqd,
};

pub(super) fn need() -> Result<(), String> {
    need_fuse()?;
    previous_rqd()?;
    previous_rqctl().map(drop)
}

pub(super) fn the_stored_cache_catches_up() {
    [
        FORMAT_4,
        FORMAT_5,
        FORMAT_6,
        FORMAT_7,
        FORMAT_8,
        FORMAT_9,
        FORMAT_10,
        RELEASE_0_10,
        RELEASE_0_11,
        FORMAT_11,
    ]
    .iter()
    .for_each(assert_cache_catches_up);
}

fn assert_cache_catches_up(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    let [http, raft] = [0, 1].map(|offset| format!("127.0.0.1:{}", release.port + offset));
    let node = Node::builder()
        .addresses(&http, &raft)
        .flags(["-node-id=1", &format!("-archive={}", data.join("archive").display())])
        .directory(&data.join("node-1"))
        .start();
    let mut mount = Mount::new(&hosts(&node), &["--exclusive", "--", "sleep", "1000"]);
    fs::rename(data.join("mount-cache"), mount.path("cache")).unwrap();
    mount.launch().wait_for("Mounted");
    assert!(!mount.path("cache/rq-set-aside-1").exists());
    shell(&mount.database(), "CREATE TABLE new AS SELECT * FROM history").unwrap();
    assert_eq!(node.value("SELECT count(*) FROM new"), 91);
    let backup = mount.path("backup.sqlite");
    rqctl(&hosts(&node), &["backup", "create", backup.to_str().unwrap()]).unwrap();
    assert_eq!(shell(&mount.database(), ".sha3sum").unwrap(), shell(&backup, ".sha3sum").unwrap());
}

/// An old and a new mount keep their connections while none, some and all of the nodes are upgraded.
pub(super) fn both_versions_work_throughout_a_rolling_upgrade() {
    let mut cluster = Cluster::builder(3).program(previous_rqd().unwrap()).start();
    let mounts = [&previous_rqctl().unwrap(), binaries::rqctl()].map(|program| {
        let mut mount = Mount::with_program(program, &cluster.http_addrs(), &[]);
        mount.launch().wait_for("Mounted");
        mount
    });
    let connections = mounts.each_ref().map(|mount| connect(&mount.database()));
    connections[0].execute_batch("CREATE TABLE t (x)").unwrap();
    let insert = "INSERT INTO t VALUES (randomblob(9000))";
    let mut rows = 0;
    let mut write_everywhere = |cluster: &Cluster| {
        for writer in [None, Some(&connections[0]), Some(&connections[1])] {
            match writer {
                Some(connection) => connection.execute_batch(insert).unwrap(),
                None => drop(cluster.node(0).execute(&format!("[{insert:?}]"))),
            }
            rows += 1;
            let count = "SELECT count(*) FROM t";
            assert_eq!(connections.each_ref().map(|it| number(it, count)), [rows; 2]);
            assert_eq!(cluster.node(0).value(count), rows);
        }
    };
    for member in 0..3 {
        write_everywhere(&cluster);
        cluster.stop(member);
        cluster.node_mut(member).use_program(binaries::rqd());
        cluster.launch_again(member);
        cluster.wait_ready(member);
        write_everywhere(&cluster);
        cluster.wait_settled();
    }
    write_everywhere(&cluster);
    drop(connections);
    drop(mounts);
    cluster.assert_equal_images();
}

pub(super) fn the_command_moves_between_versions() {
    let flags = ["--exclusive", "--", "sleep", "1000"];
    for rqd in [&previous_rqd().unwrap(), binaries::rqd()] {
        let cluster = Cluster::builder(1).program(rqd.to_owned()).start();
        let hosts = cluster.http_addrs();
        let mut old = Mount::with_program(&previous_rqctl().unwrap(), &hosts, &flags);
        old.launch().wait_for("Mounted");
        shell(&old.database(), "CREATE TABLE t AS SELECT 1 AS x").unwrap();
        let mut new = Mount::new(&hosts, &flags);
        new.launch().wait_for("Standby");
        wait_until("the new mount takes over", || rqctl(&hosts, &["handover"]).is_ok());
        new.wait_for("Mounted");
        let increment = "UPDATE t SET x = x + 1 RETURNING x";
        assert_eq!(shell(&new.database(), increment).unwrap(), "2");
        new.stop();
        wait_until("the old mount takes over", || old.log().matches("Mounted").count() == 2);
        assert_eq!(shell(&old.database(), increment).unwrap(), "3");
    }
}
