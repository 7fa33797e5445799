//! Backup jobs under several users and on small disks.

use rq_tests::Node;

use crate::{Suite, desk::Desk, full_disk::Disk};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || Disk::mount().map(drop);
    vec![
        Suite {
            name: "cron_backups::a_full_temporary_directory_is_no_damage",
            need,
            run: full_temporary_directory,
        },
        Suite { name: "cron_backups::a_run_as_root_stops_no_later_one", need, run: run_as_root },
    ]
}

fn start() -> (Desk, Node) {
    let (mut desk, node) = (Desk::new(), Node::start());
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t AS SELECT randomblob(100000) AS v"]"#);
    (desk, node)
}

fn full_temporary_directory() {
    let (desk, _node) = start();
    desk.ok(
        "mkdir b small; rqctl backup create b/db.gz; rqctl backup create b/db.sql --format sql",
    );
    let mut codes = Vec::new();
    for kilobytes in (4..300).step_by(12) {
        let (code, output) = desk.run(&format!(
            "unshare -m sh -ec 'mount -t tmpfs -o size={kilobytes}k small small; TMPDIR=$PWD/small timeout 60 rqctl backup verify b --all'"
        ));
        assert!(!output.contains("damaged"), "{kilobytes} kB: {output}");
        codes.push(code);
    }
    codes.dedup();
    assert_eq!(codes, [1, 0]);
}

fn run_as_root() {
    let (desk, _node) = start();
    desk.ok("chmod 1777 .; cp bin/rqctl .; mkdir b; chgrp 1234 b; chmod 2770 b");
    let as_user = "setpriv --reuid 1234 --regid 1234 --clear-groups";
    for destination in ["b/", "b/db --force"] {
        let job = format!("./rqctl backup create {destination} --max-age 1h --lock lock");
        desk.expect(&format!("umask 077; {job} -q; {as_user} {job}"), 0, "SHA-256");
    }
    let job = "./rqctl backup create b/ --metrics m.prom";
    desk.ok(&format!("{as_user} {job}; {job}; {as_user} {job}"));
    desk.expect(
        &format!("{as_user} ./rqctl backup prune b --yes --keep-last 1"),
        0,
        "change its owner",
    );
}
