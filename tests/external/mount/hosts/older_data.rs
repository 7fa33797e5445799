//! However a cluster goes back in time, its application waits for the operator, and only if writes are missing.

use std::{fs, thread};

use rq_tests::{Mount, wait_until};
use rustix::process::Signal;

use super::{IDLE, Kind, Site, cut_power, for_both, insert, sh, starts, wait_for_start};
use crate::mount::{assert_fails, rqctl};

impl Site {
    /// Starts a site that has committed the rows 1 and 2. The copy `old` of its files has only row 1.
    fn with_old_copy(kind: Kind, is_archived: bool) -> (Self, Mount) {
        let mut site = Self::start(kind, is_archived);
        let mut host = site.host("web1", &[], IDLE);
        host.wait_for("Mounted");
        assert_eq!(insert(&host), 1);
        rqctl(&site.nodes(), &["backup", "create", site.path("old.sqlite").to_str().unwrap()])
            .unwrap();
        host.stop();
        site.replace_files("mkdir old; cp -a node old; [ ! -e archive ] || cp -a archive old");
        site.node.restart();
        host.launch().wait_for("Mounted");
        assert_eq!(insert(&host), 2);
        (site, host)
    }

    /// Stops the node, which completes the archive, and runs a script on the files.
    fn replace_files(&mut self, script: &str) {
        self.node.stop();
        sh(self.files.path(), script).unwrap();
    }

    /// Writes the file of `rqctl recover run`, which refuses to do that for a cluster's only voter.
    fn recover(&self) {
        let peers = format!(r#"[{{"id": "1", "address": "{}"}}]"#, self.node.raft_addr());
        fs::write(self.path("node/raft/peers.json"), peers).unwrap();
    }

    /// Starts the node, and restarts a mount as its unit would. Returns how often the command has started.
    fn resume(&mut self, host: &mut Mount) -> usize {
        let count = starts(host);
        self.node.restart();
        if self.kind == Kind::Directory {
            return count;
        }
        assert_eq!(host.wait(), Some(11));
        host.launch();
        0
    }
}

const PUT_BACK: &str = "rm -r node; mv old/node .";

/// Runs independent scenarios at once.
fn concurrently(scenarios: &[fn(Kind)]) {
    thread::scope(|scope| scenarios.iter().for_each(|it| drop(scope.spawn(|| for_both(*it)))));
}

pub(crate) fn after_a_lost_quorum() {
    concurrently(&[the_host_is_ahead, |kind| the_archive_is_ahead(kind, Site::recover)]);
}

pub(crate) fn after_old_disks_are_put_back() {
    concurrently(&[the_log_has_passed_the_host, the_running_host_is_ahead, |kind| {
        the_archive_is_ahead(kind, |_| {});
    }]);
}

pub(crate) fn after_a_total_loss() {
    concurrently(&[the_archive_lags, nothing_is_lost, the_host_is_lost_too, the_operator_restores]);
    only_a_cache_is_left();
}

fn the_host_is_ahead(kind: Kind) {
    let (mut site, mut host) = Site::with_old_copy(kind, false);
    site.replace_files(PUT_BACK);
    site.recover();
    let count = site.resume(&mut host);
    let verdict = site.wait_for("waits, because");
    assert_fails(site.app(&["start"]), "--accept-loss");
    assert_eq!(starts(&host), count);
    let (remedy, next_row) = match kind {
        Kind::Mount => ("rqctl restore run", 3),
        Kind::Directory => ("rqctl app start", 2),
    };
    site.follow(&verdict, remedy);
    wait_for_start(&host, count + 1);
    assert_eq!(insert(&host), next_row);
}

/// The host is lost too, so only the archive knows.
fn the_archive_is_ahead(kind: Kind, prepare: fn(&Site)) {
    let (mut site, mut host) = Site::with_old_copy(kind, true);
    // The restarted node adds entries before it reads the archive.
    let last_row = (0..5).map(|_| insert(&host)).max().unwrap();
    cut_power(&mut host);
    drop(host);
    site.replace_files(PUT_BACK);
    prepare(&site);
    site.node.restart();
    let host = site.host("web2", &[], IDLE);
    let verdict = site.wait_for("waits, because the archive");
    assert_eq!(starts(&host), 0);
    site.follow(&verdict, "rqctl restore run");
    host.wait_for("Mounted");
    assert_eq!(insert(&host), last_row + 1);
    assert!(!site.wait_for("has no standby").contains("rolled back"));
}

/// The cluster keeps its ID and reuses a term, and its log is longer than the host knows it.
fn the_log_has_passed_the_host(kind: Kind) {
    let (mut site, mut host) = Site::with_old_copy(kind, false);
    host.stop();
    let applied = |site: &Site| {
        site.node.get("/status?key=store.raft.applied_index").json().as_u64().unwrap()
    };
    let end = applied(&site);
    site.replace_files(PUT_BACK);
    site.node.restart();
    wait_until("the log is longer", || {
        site.node.get("/db/query?level=strong&q=SELECT%201");
        applied(&site) > end
    });
    host.launch();
    site.follow(&site.wait_for("waits, because"), "rqctl app start");
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 2);
    assert_eq!(host.path("cache/rq-set-aside-1").exists(), kind == Kind::Mount);
}

/// The host keeps running, and sees the cluster again only when the log has reused its terms and indexes.
fn the_running_host_is_ahead(kind: Kind) {
    let (mut site, mut host) = Site::with_old_copy(kind, false);
    let applied = |site: &Site| {
        site.node.get("/status?key=store.raft.applied_index").json().as_u64().unwrap()
    };
    let end = applied(&site);
    site.replace_files(PUT_BACK);
    host.wait_for("no contact");
    host.process().signal(Signal::STOP);
    site.node.restart();
    wait_until("the log is longer", || {
        site.node.get("/db/query?level=strong&q=SELECT%201");
        applied(&site) > end
    });
    host.process().signal(Signal::CONT);
    let verdict = site.wait_for("waits, because");
    if kind == Kind::Mount {
        assert_eq!(host.wait(), Some(11));
        host.launch();
    }
    let count = starts(&host);
    site.follow(&verdict, "rqctl app start");
    wait_for_start(&host, count + 1);
    assert_eq!(insert(&host), 2);
}

/// An empty node is restored from the cache of a mount.
fn only_a_cache_is_left() {
    let (mut site, mut host) = Site::with_old_copy(Kind::Mount, false);
    site.replace_files("rm -r node");
    site.resume(&mut host);
    site.follow(&site.wait_for("so compare first"), "rqctl restore run");
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 3);
}

fn the_archive_lags(kind: Kind) {
    let (mut site, mut host) = Site::with_old_copy(kind, true);
    site.replace_files("rm -r node archive; mv old/archive .");
    let count = site.resume(&mut host);
    site.follow(&site.wait_for("waits, because"), "rqctl app start");
    wait_for_start(&host, count + 1);
    assert_eq!(insert(&host), 2);
}

fn nothing_is_lost(kind: Kind) {
    let mut site = Site::start(kind, true);
    let mut host = site.host("web1", &[], IDLE);
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 1);
    site.replace_files("rm -r node");
    let count = site.resume(&mut host);
    wait_for_start(&host, count + 1);
    assert_eq!(insert(&host), 2);
    site.node.stop();
    site.recover();
    let count = site.resume(&mut host);
    wait_for_start(&host, count + 1);
    assert_eq!(insert(&host), 3);
}

fn the_host_is_lost_too(kind: Kind) {
    let mut site = Site::start(kind, true);
    let mut host = site.host("web1", &[], IDLE);
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 1);
    cut_power(&mut host);
    drop(host);
    site.replace_files("rm -r node");
    site.node.restart();
    let verdict =
        site.wait_for(["start rqctl mount --exclusive", "start rqctl app "][kind as usize]);
    assert!(verdict.contains("runs nowhere"), "{verdict}");
    let host = site.host("web2", &[], IDLE);
    host.wait_for("Mounted");
    assert_eq!(insert(&host), 2);
}

fn the_operator_restores(kind: Kind) {
    let (mut site, mut host) = Site::with_old_copy(kind, false);
    host.stop();
    site.replace_files("rm -r node");
    site.node.restart();
    site.follow(&format!("rqctl boot {}", site.path("old.sqlite").display()), "rqctl boot");
    host.launch().wait_for("Mounted");
    assert_eq!(insert(&host), 2);
}
