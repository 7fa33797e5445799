//! The stop command and the stop timeout, and containers, which are no descendants of their host.

use std::{fs, process::Command, time::Duration};

use rq_tests::{Mount, Process, signal_process, wait_until};
use rustix::process::Signal;

use super::{IDLE, Kind, Site, for_both, wait_for_start};

fn wait_for_events(host: &Mount, expected: &str) {
    wait_until(&format!("the events are {expected:?}"), || {
        fs::read_to_string(host.path("events"))
            .is_ok_and(|it| it.split_whitespace().eq(expected.split(' ')))
    });
    fs::remove_file(host.path("events")).unwrap();
}

pub(crate) fn the_stop_command_runs_at_every_end() {
    for_both(|kind| {
        let site = Site::start(kind, false);
        let stubborn = "trap 'echo term >> events' TERM; echo start >> events; until [ -e quit ]; do sleep 0.2; done";
        // The timeout is longer than the lease, which must be renewed meanwhile.
        let flags = ["--stop-command=sleep 0.3; echo stop >> events", "--stop-timeout=9s"];
        let mut host = site.host("web1", &flags, stubborn);
        wait_for_events(&host, "start");
        site.app(&["stop"]).unwrap();
        wait_for_events(&host, "stop term");
        assert!(!site.app(&["list", "-o", "json"]).unwrap().contains("unreachable"));
        site.app(&["start"]).unwrap();
        wait_for_events(&host, "start");
        assert_eq!(host.stop(), Some(137));
        wait_for_events(&host, "stop term");

        super::touch(host.path("quit"));
        assert_eq!(host.launch().wait(), Some(0));
        wait_for_events(&host, "start stop");
        fs::remove_file(host.path("quit")).unwrap();
        wait_for_events(host.launch(), "start");
        let is_watchdog = |child: &u32| {
            fs::read_to_string(format!("/proc/{child}/comm"))
                .is_ok_and(|name| name == "rq-watchdog\n")
        };
        signal_process(host.children().into_iter().find(is_watchdog).unwrap(), Signal::KILL);
        wait_for_events(&host, "stop");
        assert_eq!(host.wait(), Some(137));
        wait_for_events(host.launch(), "start");
        host.process().signal(Signal::KILL);
        wait_for_events(&host, "stop");
    });
}

/// Starts a writer that binds the directory in its own mount namespace, and prints each committed row.
fn container(host: &Mount) -> Process {
    let script = r#"mkdir -p volume; mount --bind mnt volume; echo $$ > pid
        while row=$(sqlite3 volume/app.db 'CREATE TABLE IF NOT EXISTS t (x); INSERT INTO t VALUES (1) RETURNING rowid')
        do echo $row; sleep 0.1; done; exit 9"#;
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--propagation=private", "sh", "-c", script])
        .current_dir(host.path(""));
    let process = Process::start_command(command);
    wait_until("the container commits", || !process.stdout().is_empty());
    process
}

pub(crate) fn a_container_is_stopped_or_cut_off() {
    const HANG: Duration = Duration::from_secs(90);
    let rows = |container: &Process| -> Vec<u32> {
        container.stdout().iter().map(|it| it.parse().unwrap()).collect()
    };
    let site = Site::start(Kind::Directory, false);
    let first = site.host("web1", &["--stop-command=kill $(cat pid)"], IDLE);
    first.wait_for("Mounted");
    let mut stopped = container(&first);
    // This host's container runtime hangs.
    let second = site.host("web2", &["--stop-command=sleep 1000", "--stop-timeout=2s"], IDLE);
    assert_eq!(site.app(&["handover", "--to=web2"]).unwrap(), "shop is active on web2 now");
    assert_eq!(stopped.wait(HANG).code(), None);

    second.wait_for("Mounted");
    let mut cut_off = container(&second);
    second.process().signal(Signal::STOP);
    assert_eq!(
        cut_off.wait(HANG).code(),
        Some(9),
        "only the watchdog can end the wait for a frozen file server"
    );
    wait_for_start(&first, 2);
    let successor = container(&first);
    assert!([&stopped, &cut_off, &successor].map(rows).concat().is_sorted_by(|a, b| a < b));

    second.process().signal(Signal::CONT);
    site.wait_for("All is well");
    site.app(&["handover"]).unwrap();
    wait_for_start(&second, 2);
    super::insert(&second);
}
