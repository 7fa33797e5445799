//! `--exclusive`: one host runs the command, and a standby takes over.

use std::{thread, time::Duration};

use rq_tests::{Mount, cluster::Cluster, wait_until};
use rustix::process::Signal;

use super::{assert_fails, rqctl, shell, wait_for_output};
use crate::clients::source;

/// A mount on a host with this name, whose command inserts rows and prints the ID of each.
fn host(cluster: &Cluster, name: &str, lease: &str) -> Mount {
    let program = source("mount_python").join("writer.py");
    let flags = [
        "--exclusive",
        "--lease",
        lease,
        "--",
        "python3",
        "-B",
        program.to_str().unwrap(),
        "mnt/app.db",
        name,
    ];
    let mut mount = Mount::new(&cluster.http_addrs(), &flags).named(name);
    mount.launch().wait_for("Standby");
    mount
}

fn wait_for_writes(mount: &Mount) {
    let before = mount.process().stdout().len();
    wait_until("the command writes", || mount.process().stdout().len() > before + 10);
}

fn wait_for_standby(cluster: &Cluster, name: &str) {
    wait_until("the standby is ready", || {
        let status = rqctl(&cluster.http_addrs(), &["status"]).unwrap_or_else(|text| text);
        status.lines().any(|line| line.trim_start().starts_with(name) && line.contains("standby"))
    });
}

pub(super) fn a_frozen_host_is_replaced_and_commits_nothing_more() {
    let cluster = Cluster::start(3);
    let mut first = host(&cluster, "first", "8s");
    wait_for_writes(&first);
    let mut second = host(&cluster, "second", "8s");
    wait_for_standby(&cluster, "second");
    first.signal_host(Signal::STOP);
    wait_for_writes(&second);
    first.signal_host(Signal::CONT);
    first.wait_for("could not be renewed");
    wait_for_standby(&cluster, "first");
    wait_for_writes(&second);
    assert_eq!((first.children().len(), first.stop(), second.stop()), (1, Some(0), Some(143)));

    let node = cluster.node(cluster.wait_leader());
    let late = "SELECT count(*) FROM log WHERE host = 'first' AND id > (SELECT min(id) FROM log WHERE host = 'second')";
    assert_eq!(node.value(late), 0);
    for (mount, name) in [(first, "first"), (second, "second")] {
        let stored = node.rows(&format!("SELECT CAST(id AS TEXT) FROM log WHERE host = '{name}'"));
        assert!(mount.process().stdout().iter().all(|id| stored.iter().any(|row| row[0] == *id)));
    }
}

pub(super) fn the_command_moves_only_when_it_must() {
    let mut cluster = Cluster::start(3);
    let hosts = cluster.http_addrs();
    let first = host(&cluster, "first", "8s");
    wait_for_writes(&first);
    drop(rqctl(&hosts, &["leader", "stepdown", "--yes"]));
    wait_for_output(&hosts, &["handover"], "no standby is ready");
    wait_for_output(&hosts, &["doctor"], "has no standby");
    // With this lease, only an orderly end lets another host take over within the test's timeout.
    let mut second = host(&cluster, "second", "300s");
    wait_for_standby(&cluster, "second");
    assert_fails(shell(&second.database(), "SELECT * FROM log"), "unable to open");

    cluster.restart_in_turn(Duration::ZERO);
    wait_for_writes(&first);
    cluster.node(0).execute(r#"["INSERT INTO log (host) VALUES ('rqsh')"]"#);
    assert_eq!(
        (first.log().matches("Mounted").count(), second.log().contains("Mounted")),
        (1, false)
    );

    wait_for_standby(&cluster, "second");
    drop(rqctl(&hosts, &["leader", "stepdown", "--yes"]));
    wait_for_output(&hosts, &["handover", "--to", "third"], "no standby is ready on third");
    thread::scope(|scope| {
        scope.spawn(|| rqctl(&hosts, &["leader", "stepdown", "--yes"]));
        let output = rqctl(&hosts, &["handover", "--to", "second"]);
        assert_eq!(output.unwrap(), "The mount on second is active now");
    });
    wait_for_writes(&second);
    assert_eq!(first.children().len(), 1);
    second.stop();
    wait_for_writes(&first);

    (0..3).for_each(|member| cluster.pause(member));
    wait_until("a holder that cannot renew stops its command", || first.children().len() == 1);
    thread::sleep(Duration::from_millis(100));
    (0..3).for_each(|member| cluster.resume(member));
    wait_for_writes(&first);
}
