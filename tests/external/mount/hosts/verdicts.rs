//! For each way in which an application can be down, the verdict names the cause, and its advice works.

use std::{fs, thread};

use rq_tests::Mount;

use super::{
    IDLE, Kind, LEASE, Site, cut_power, for_both, insert, sh, starts, touch, wait_for_start,
};
use crate::mount::{assert_fails, shell, wait_for_output};

/// An application that exits while the file `crash` exists, and is unhealthy while `sick` does.
const FRAGILE: &str = "until [ -e crash ]; do sleep 0.2; done; exit 3";
const HEALTH: [&str; 2] = ["--health-command=[ ! -e sick ]", "--health-grace=1s"];

struct Outage {
    cause: fn(&Site, &mut Mount),
    /// What the verdict says, for a mount and for a directory.
    findings: [&'static str; 2],
    /// Follows the advice in the verdict.
    remedy: fn(&Site, &mut Mount, &str),
}

const OUTAGES: [Outage; 6] = [
    Outage {
        cause: |_, host| cut_power(host),
        findings: ["runs nowhere: the host web1"; 2],
        remedy: |site, host, verdict| {
            site.app(&["handover", "--to=web1"]).expect_err("an unreachable host is not active");
            start_host(site, host, verdict);
        },
    },
    Outage {
        cause: |_, host| assert_eq!(host.stop(), Some(143)),
        findings: ["is stopped: the command was stopped on web1"; 2],
        remedy: start_host,
    },
    Outage {
        cause: |_, host| crash(host, 1),
        findings: ["runs nowhere: on web1, the command exited with code 3"; 2],
        remedy: start_host,
    },
    Outage {
        cause: |_, host| {
            crash(host, 3);
            host.launch();
        },
        findings: ["restarts in a loop: on web1, the command exited with code 3"; 2],
        // The last start succeeds, and the report ends once that run has lasted.
        remedy: |_, _, _| {},
    },
    Outage {
        cause: |_, host| touch(host.path("sick")),
        findings: ["on web1, the health check exits with code 1"; 2],
        remedy: |_, host, _| fs::remove_file(host.path("sick")).unwrap(),
    },
    Outage {
        cause: |site, host| match site.kind {
            Kind::Mount => assert_fails(
                shell(&host.database(), "CREATE TABLE large AS SELECT zeroblob(2e6)"),
                "full",
            ),
            Kind::Directory => {
                assert_fails(sh(&host.path("mnt"), "head -c 2M /dev/zero > large"), "No space");
            }
        },
        findings: ["does not work: on web1, commits fail", "raise the limit"],
        remedy: |site, host, verdict| match site.kind {
            Kind::Mount => assert!(verdict.contains("split the transaction") && insert(host) > 0),
            Kind::Directory => site.follow(verdict, "rqctl app resize shop"),
        },
    },
];

fn crash(host: &mut Mount, times: usize) {
    touch(host.path("crash"));
    assert_eq!(host.wait(), Some(3));
    for _ in 1..times {
        assert_eq!(host.launch().wait(), Some(3));
    }
    fs::remove_file(host.path("crash")).unwrap();
}

fn start_host(site: &Site, host: &mut Mount, verdict: &str) {
    assert!(verdict.contains(&format!("start rqctl {}", host.subcommand.join(" "))), "{verdict}");
    wait_for_output(&site.nodes(), &["doctor"], "web1");
    assert_eq!(up_metric(site).as_deref(), Some("0"));
    host.launch();
}

fn up_metric(site: &Site) -> Option<String> {
    let metrics = site.node.get("/metrics").text();
    Some(
        metrics.lines().find(|line| line.starts_with("rq_app_up{"))?.rsplit(' ').next()?.to_owned(),
    )
}

pub(crate) fn every_outage_is_reported_with_a_remedy() {
    fn run(kind: Kind, outages: &[Outage]) {
        let site = Site::start(kind, false);
        let mut host = site.host("web1", &HEALTH, FRAGILE);
        // This is reported only of an application that works.
        site.wait_for("has no standby");
        for Outage { cause, findings, remedy } in outages {
            let row = insert(&host);
            cause(&site, &mut host);
            let verdict = site.wait_for(findings[kind as usize]);
            assert!(verdict.starts_with("Available, with problems"), "{verdict}");
            remedy(&site, &mut host, &verdict);
            site.wait_for("has no standby");
            assert!(insert(&host) > row);
        }
    }
    for_both(|kind| {
        thread::scope(|scope| {
            for outages in [&OUTAGES[..3], &OUTAGES[3..4], &OUTAGES[4..]] {
                scope.spawn(move || run(kind, outages));
            }
        });
    });
}

pub(crate) fn a_host_that_cannot_work_gives_way() {
    for_both(|kind| {
        let site = Site::start(kind, false);
        let mut first = kind.host(&site.nodes(), &[LEASE], IDLE).named("web1");
        sh(&first.path(""), "mkdir cache; mount -t tmpfs -o size=4m none cache").unwrap();
        first.launch().wait_for("Mounted");
        assert_eq!(insert(&first), 1);
        assert_fails(sh(&first.path("cache"), "cat /dev/zero > filler"), "No space");
        site.wait_for("does not work: on web1, the disk of the cache");
        let second = site.host("web2", &HEALTH, IDLE);
        second.wait_for("Mounted");
        assert_eq!(insert(&second), 2);
        site.wait_for("web1 is no standby");
        fs::remove_file(first.path("cache/filler")).unwrap();
        site.wait_for("All is well");
        assert_eq!(up_metric(&site).as_deref(), Some("1"));

        touch(second.path("sick"));
        wait_for_start(&first, 2);
        assert_eq!(insert(&first), 3);
        let listed = site.app(&["list", "-o", "json"]).unwrap();
        assert!(listed.contains("on web2, the health check exits with code 1"), "{listed}");
        fs::remove_file(second.path("sick")).unwrap();
        cut_power(&mut first);
        wait_for_start(&second, 2);
        assert_eq!(insert(&second), 4);
        sh(&first.path(""), "umount --lazy cache").unwrap();
    });
}

pub(crate) fn an_operator_stops_starts_and_forgets() {
    for_both(|kind| {
        let mut site = Site::start(kind, false);
        let mut host = site.host("web1", &[], IDLE);
        host.wait_for("Mounted");
        assert_fails(site.app(&["forget"]), "still has hosts");
        site.app(&["stop"]).unwrap();
        site.node.restart();
        site.wait_for("All is well");
        assert!(site.app(&["list"]).unwrap().contains("disabled"));
        assert_eq!((starts(&host), up_metric(&site)), (1, None));
        site.app(&["start"]).unwrap();
        wait_for_start(&host, 2);
        host.stop();
        site.wait_for("is stopped");
        site.node.restart();
        site.follow(&site.wait_for("stopped on web1"), "rqctl app forget");
        site.wait_for("All is well");
    });
}
