//! Restarts, handovers, the takeover command, `app exec` and `app remove`.

use std::fs;

use rq_tests::{Mount, app, wait_until};
use rustix::process::Signal;

use super::{IDLE, Kind, LEASE, Site, for_both, sh, starts, touch};
use crate::mount::{assert_fails, rqctl};

/// An application that counts its runs, and has a Restart button.
const RESTARTABLE: &str = "echo >> runs; [ ! -e broken ] || exit 100; until rm button 2>/dev/null; do sleep 0.2; done; exit 100";
const TAKEOVER: &str = r#"--takeover-command=[ -e ready ] && echo "$RQ_APP,$RQ_APP_HOST,$RQ_APP_PREVIOUS_HOST,$RQ_APP_REASON" >> takeovers"#;

fn wait_for_lines(host: &Mount, file: &str, count: usize) -> String {
    let read = || fs::read_to_string(host.path(file)).unwrap_or_default();
    wait_until(&format!("{file} has {count} lines"), || read().lines().count() == count);
    read().lines().last().unwrap().to_owned()
}

pub(crate) fn restarts_stay_in_place_and_handovers_are_verified() {
    for_both(|kind| {
        let site = Site::start(kind, false);
        let name = ["", "shop"][kind as usize];
        let flags = ["--restart-on=99,100", "--health-command=[ ! -e broken ]", TAKEOVER];
        let first = site.host("web1", &flags, RESTARTABLE);
        site.wait_for("on web1, --takeover-command exits with code 1");
        touch(first.path("ready"));
        assert_eq!(wait_for_lines(&first, "takeovers", 1), format!("{name},web1,,"));
        let second = site.host("web2", &flags, RESTARTABLE);
        site.wait_for("All is well");

        touch(first.path("button"));
        wait_for_lines(&first, "runs", 2);
        assert!(site.app(&["handover", "--to=web1"]).unwrap().ends_with("already active on web1"));
        assert_eq!(starts(&first), 1);
        assert!(site.app(&["restart"]).unwrap().ends_with("was restarted on web1"));
        wait_for_lines(&first, "runs", 3);
        assert_eq!(
            wait_for_lines(&first, "takeovers", 2),
            format!("{name},web1,web1,an operator requested a restart")
        );
        let has_failed_over =
            || site.node.get("/metrics").text().contains("rq_app_failover_timestamp_seconds{");
        assert_eq!((starts(&second), has_failed_over()), (0, false));

        touch(second.path("broken"));
        assert_fails(site.app(&["handover"]), "on web2, the command keeps exiting with code 100");
        assert!(wait_for_lines(&first, "takeovers", 3).contains(",web1,web2,on web2, the command"));
        assert!(has_failed_over());
    });
}

/// Prepares `app exec` with a shell script.
fn exec(site: &Site, flags: &[&str], script: &str) -> Mount {
    let mut command = Kind::Directory.host(&site.nodes(), &[&[LEASE], flags].concat(), script);
    command.subcommand[1] = "exec".to_owned();
    command
}

pub(crate) fn exec_has_the_directory_of_a_stopped_application() {
    let site = Site::start(Kind::Directory, false);
    let mut typed =
        exec(&site, &[], "test -t 0 && read -r code && echo first > mnt/file && exit $code");
    let typing =
        r#"echo 7 | python3 -c 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)' "$@""#;
    typed.launcher.splice(..0, ["sh", "-c", typing, "sh"].map(str::to_owned));
    assert_eq!(typed.launch().wait(), Some(7));
    let mut stranger = exec(&site, &["--run-as=1234"], "touch mnt/other");
    sh(&stranger.path(""), "chmod 755 .").unwrap();
    assert_eq!(stranger.launch().wait(), Some(1));
    stranger.wait_for("whose owner is user 0");

    let host = site.host("web1", &[], "cat mnt/file >&2; exec sleep 1000");
    host.wait_for("first");
    let [directory, cache] = ["mnt", "cache"].map(|name| host.path(name).display().to_string());
    let script = format!("sleep 2; echo second > {directory}/file");
    let beside_host = || {
        rqctl(
            &site.nodes(),
            &[
                "app",
                "exec",
                "shop",
                &directory,
                LEASE,
                "--cache-dir",
                &cache,
                "--",
                "sh",
                "-c",
                &script,
            ],
        )
    };
    assert_fails(beside_host(), "rqctl app stop shop");
    let mut long = exec(&site, &[], IDLE);
    assert_eq!(long.launch().wait(), Some(11));
    long.wait_for("rqctl app stop shop");
    site.app(&["stop"]).unwrap();
    host.wait_for("until rqctl app start shop");
    beside_host().unwrap();

    long.launch().wait_for("Mounted");
    assert_fails(beside_host(), "another rqctl app exec");
    site.app(&["start"]).unwrap();
    site.wait_for("rqctl app exec is running");
    site.app(&["stop"]).unwrap();
    assert_eq!((long.wait(), starts(&host)), (Some(1), 1));
    site.app(&["start"]).unwrap();
    host.wait_for("second");
}

pub(crate) fn a_grant_outlasts_the_removal_of_its_application() {
    let site = Site::start(Kind::Directory, false);
    // A second run at the same time would exit.
    let lock = site.path("lock").display().to_string();
    let script =
        format!("trap '' TERM; exec flock --nonblock {lock} sh -c 'echo alone >&2; sleep 1000'");
    // The watchdog has a tenth of the lease to end the command, which must suffice on a loaded machine.
    let mut first = site.kind.host(&site.nodes(), &["--lease=20s"], &script).named("web1");
    first.launch().wait_for("alone");
    first.process().signal(Signal::STOP);
    site.app(&["remove", "--confirm=shop", "--timeout=5s"]).unwrap();
    app::create(&site.nodes(), "shop", &["--size=1MB"]);
    let second = site.host("web2", &["--stop-timeout=1s"], &script);
    second.wait_for("alone");
    site.app(&["remove", "--confirm=shop"]).unwrap();
    sh(&site.path(""), "flock --nonblock lock true").unwrap();
}
