//! A failover with default settings, between two hosts that one shell script starts.

use std::{env, process::Command};

use rq_tests::{Node, Process, binaries, wait_until};

/// The directories `a` and `b` represent two hosts. The application prints lines such as "1 a/ticks".
const FAILOVER: &str = r#"
    rqctl app create counter
    count='while sleep 1; do echo >> $0/ticks; wc -l $0/ticks; done'
    rqctl app run counter a -- sh -c "$count" a &
    until test -s a/ticks; do sleep 1; done; sleep 1; kill -9 $!
    rqctl app run counter b -- sh -c "$count" b"#;

pub(super) fn the_second_host_continues_the_count() {
    let (node, home) = (Node::start(), tempfile::tempdir().unwrap());
    let script = format!("mount -t tmpfs home $HOME; cd; {FAILOVER}");
    let path =
        format!("{}:{}", binaries::rqctl().parent().unwrap().display(), env::var("PATH").unwrap());
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-ec", &script]).env_clear().env("PATH", path);
    command.env("HOME", home.path()).env("RQ_HOST", node.http_addr());
    let mut shell = Process::start_command(command);
    let counts = |shell: &Process, file: &str| -> Vec<u32> {
        shell.stdout().iter().filter_map(|line| line.strip_suffix(file)?.parse().ok()).collect()
    };
    wait_until("the second host counts", || {
        assert!(shell.try_wait().is_none(), "{:?}", shell.stderr());
        !counts(&shell, " b/ticks").is_empty()
    });
    let last = counts(&shell, " a/ticks").pop().unwrap_or(0);
    assert!(counts(&shell, " b/ticks")[0] > last, "{:?}", shell.stdout());
    let removal = ["app", "remove", "counter", "--confirm", "counter"];
    crate::mount::rqctl(&[node.http_addr().to_owned()], &removal).unwrap();
    wait_until("the host of a removed application exits", || shell.try_wait().is_some());
}
