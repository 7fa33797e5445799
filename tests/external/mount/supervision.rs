//! The command's processes and privileges, and what remains after a mount.

use std::{
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::Path,
    process::Command,
};

use rq_tests::{Mount, Node, manual, signal_process, wait_until};
use rustix::process::Signal;

use super::{assert_fails, hosts, rqctl, shell, text_of};

/// A daemon's reaction to SIGTERM: it commits after its start script has exited.
const COMMIT_AND_EXIT: &str =
    r#"sleep 0.2; sqlite3 -cmd ".timeout 30000" mnt/app.db "INSERT INTO stops VALUES (1)"; exit"#;

/// Starts a mount whose command leaves an orphan in another session. Returns the orphan's process ID too.
fn with_daemon(node: &Node, flags: &[&str], on_term: &str) -> (Mount, u32) {
    let command = ["--", "sh", "-c", "setsid --fork sh daemon; sleep 1000; true"];
    let mut mount = Mount::new(&hosts(node), &[flags, &command].concat());
    let script = format!("trap '{on_term}' TERM; echo $$; while :; do sleep 0.1; done");
    fs::write(mount.path("daemon"), script).unwrap();
    mount.launch();
    wait_until("the daemon runs", || !mount.process().stdout().is_empty());
    let daemon = mount.process().stdout()[0].parse().unwrap();
    (mount, daemon)
}

fn is_running(process: u32) -> bool {
    Path::new(&format!("/proc/{process}/exe")).exists()
}

fn watchdog(mount: &Mount) -> u32 {
    mount.children().into_iter().find(|child| *child != mount.agent()).unwrap()
}

pub(super) fn no_descendant_survives_a_killed_process() {
    let node = Node::start();
    let faults: [fn(&Mount, u32); 4] = [
        |mount, _| mount.process().signal(Signal::KILL),
        |mount, _| signal_process(watchdog(mount), Signal::KILL),
        |mount, _| {
            signal_process(watchdog(mount), Signal::STOP);
            mount.process().signal(Signal::KILL);
        },
        |mount, daemon| {
            let spared = [mount.children(), vec![daemon]].concat();
            let command = mount.descendants().into_iter().find(|it| !spared.contains(it));
            signal_process(command.unwrap(), Signal::KILL);
        },
    ];
    for (fault, code) in faults.into_iter().zip([None, Some(137), None, Some(137)]) {
        let (mut mount, daemon) = with_daemon(&node, &[], "");
        fault(&mount, daemon);
        wait_until("the daemon is gone", || !is_running(daemon));
        assert_eq!(mount.wait(), code);
    }
}

pub(super) fn no_descendant_survives_the_lease_of_a_frozen_mount() {
    let node = Node::start();
    let (mount, daemon) = with_daemon(&node, &["--exclusive", "--lease=2s"], "");
    mount.process().signal(Signal::STOP);
    wait_until("the daemon is gone", || !is_running(daemon));
    mount.process().signal(Signal::CONT);
    mount.wait_for("could not be renewed");
    wait_until("the command starts again", || mount.process().stdout().len() > 1);
}

pub(super) fn every_descendant_can_commit_after_sigterm() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE stops (x)"]"#);
    let (mut mount, daemon) = with_daemon(&node, &[], COMMIT_AND_EXIT);
    signal_process(daemon, Signal::STOP);
    assert_eq!(mount.stop(), Some(143));
    assert_eq!(node.value("SELECT count(*) FROM stops"), 1);

    let (_active, daemon) = with_daemon(&node, &["--exclusive"], COMMIT_AND_EXIT);
    let mut standby = Mount::new(&hosts(&node), &["--exclusive", "--", "sleep", "1000"]);
    standby.launch().wait_for("Standby");
    wait_until("the standby takes over", || rqctl(&hosts(&node), &["handover"]).is_ok());
    assert!(!is_running(daemon));
    assert_eq!(node.value("SELECT count(*) FROM stops"), 2);
}

pub(super) fn the_command_has_the_terminal_and_gets_sigwinch() {
    let node = Node::start();
    let script = "trap 'exit 9' WINCH; echo started >&2; sleep 1000 & wait";
    let mut mount = Mount::start(&hosts(&node), &["--", "sh", "-c", script]);
    mount.wait_for("started");
    mount.process().signal(Signal::WINCH);
    assert_eq!(mount.wait(), Some(9));

    // No shell controls this terminal, so the signal of Ctrl-Z must have no effect, also once the watchdog has left the group.
    let script = r#"group() { cut -d ' ' -f 5 "/proc/$1/stat"; }
        while [ "$(group $PPID)" = "$(group $$)" ]; do sleep 0.05; done
        kill -TSTP $$ && test -t 0 && read -r x && exit $x"#;
    let mut mount = Mount::new(&hosts(&node), &["--", "sh", "-c", script]);
    let typing =
        r#"echo 7 | python3 -c 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)' "$@""#;
    mount.launcher.splice(..0, ["sh", "-c", typing, "sh"].map(str::to_owned));
    assert_eq!(mount.launch().wait(), Some(7));
}

pub(super) fn run_as_keeps_ambient_capabilities_and_changes_the_group() {
    let node = Node::start();
    let granted = "+net_bind_service,+sys_admin";
    for (account, script, expected) in [
        ("1000", "grep -cE 'Cap(Inh|Prm|Eff|Amb):.0+400$' /proc/self/status", "4"),
        ("0:1000", "sqlite3 mnt/app.db .tables && id -g", "1000"),
    ] {
        let mut mount = Mount::new(&hosts(&node), &["--run-as", account, "--", "sh", "-c", script]);
        mount.launcher.splice(
            ..0,
            ["setpriv", "--inh-caps", granted, "--ambient-caps", granted].map(str::to_owned),
        );
        assert_eq!(mount.launch().wait(), Some(0));
        assert_eq!(mount.process().stdout(), [expected]);
    }
}

/// `timeout` sends two, and many programs take a second signal as an order to abort.
pub(super) fn a_duplicate_sigterm_is_forwarded_once() {
    let node = Node::start();
    let script =
        "count=0; trap 'count=$((count + 1)); echo $count' TERM; trap exit USR1; echo ready
        while :; do sleep 0.01; done";
    let mut mount = Mount::start(&hosts(&node), &["--", "sh", "-c", script]);
    wait_until("the command runs", || !mount.process().stdout().is_empty());
    for _ in 0..2 {
        mount.process().signal(Signal::TERM);
        std::thread::sleep(std::time::Duration::from_millis(200));
    }
    mount.process().signal(Signal::USR1);
    mount.wait();
    assert_eq!(mount.process().stdout(), ["ready", "1"]);
}

/// As beside a sidecar, on a volume that everyone may write to.
pub(super) fn no_local_database_appears_between_mounts() {
    let node = Node::start();
    let mut mount = Mount::start(&hosts(&node), &["--owner=1000"]);
    fs::set_permissions(mount.path(""), Permissions::from_mode(0o777)).unwrap();
    for signal in [Signal::KILL, Signal::TERM] {
        mount.process().signal(signal);
        mount.wait();
        Command::new("umount").arg("--lazy").arg(mount.path("mnt")).output().unwrap();
        for user in [1000, 0] {
            let mut application = Command::new("sh");
            application.args(["-c", "mkdir -p mnt && sqlite3 mnt/app.db 'CREATE TABLE t (x)'"]);
            application.current_dir(mount.path("")).uid(user).gid(user);
            assert_fails(text_of(&application.output().unwrap()), "unable to open database");
        }
        // The documented probes check for this file.
        assert!(!mount.path("mnt/app.db-shm").exists());
        mount.launch().wait_for("Mounted");
        assert!(mount.path("mnt/app.db-shm").exists());
    }
    shell(&mount.database(), "CREATE TABLE t (x)").unwrap();
}

pub(super) fn unmounting_does_not_wait_for_the_agent() {
    let node = Node::start();
    let mut mount = Mount::start(&hosts(&node), &[]);
    let agent = mount.agent();
    signal_process(agent, Signal::STOP);
    mount.process().signal(Signal::TERM);
    wait_until("nothing is mounted", || !mount.path("mnt/app.db-shm").exists());
    assert!(is_running(agent));
    signal_process(agent, Signal::CONT);
    assert_eq!(mount.wait(), Some(0));
}

/// A connection that opens during the unmount creates its WAL and its WAL index on the local disk.
pub(super) fn a_leftover_wal_index_does_not_prevent_the_next_mount() {
    let node = Node::start();
    let mut mount = Mount::start(&hosts(&node), &["--bind=app.db"]);
    mount.stop();
    for database in ["mnt/app.db", "app.db"] {
        fs::write(mount.path(&format!("{database}-shm")), [1; 32_768]).unwrap();
        let wal = mount.path(&format!("{database}-wal"));
        fs::write(&wal, "commits").unwrap();
        assert_ne!(mount.launch().wait(), Some(0), "a WAL with data must not be hidden");
        fs::write(&wal, "").unwrap();
    }
    mount.launch().wait_for("Mounted");
    shell(&mount.path("app.db"), "CREATE TABLE t (x)").unwrap();
}

pub(super) fn the_guide_moves_an_application_off_the_cluster() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    let mut mount = Mount::start(&hosts(&node), &["--bind=app.db"]);
    mount.stop();
    fs::set_permissions(mount.path(""), Permissions::from_mode(0o777)).unwrap();
    let guide = manual::block_with("mount", "sh", "backup create")
        .join("\n")
        .replace("/var/lib/app/", "./")
        .replace(" app:", " nobody:")
        .replace("--profile prod", &format!("--host {}", node.http_addr()))
        .replace("rqctl", r#""$0""#);
    let script =
        format!("{guide}\nsetpriv --reuid nobody sqlite3 app.db 'INSERT INTO t VALUES (1)'");
    let mut sh = Command::new("sh");
    sh.args(["-ec", &script, &mount.launcher[0]])
        .current_dir(mount.path(""))
        .env("HOME", mount.path(""));
    text_of(&sh.output().unwrap()).unwrap();
}
