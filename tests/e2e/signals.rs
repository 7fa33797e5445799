//! What a signal does to a command that has no code for signals.

use std::{
    fs::{self, File},
    io::Read as _,
    net::{TcpListener, TcpStream},
    os::unix::process::ExitStatusExt as _,
    process::{Command, ExitStatus},
    thread,
    time::Duration,
};

use rq_tests::{Node, Process, Request, binaries, wait_until};
use rustix::process::Signal;

use crate::{desk::Desk, watcher};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts `rqctl` with `option` of `env`, on a host that never responds.
fn start(option: &str, words: &[&str]) -> (Process, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = Command::new("env");
    command.args(["--default-signal", option]).arg(binaries::rqctl()).args(words);
    command.args(["--host", &listener.local_addr().unwrap().to_string()]);
    (Process::start_command(command), listener)
}

/// Waits until a request has been sent.
fn accept_request(listener: &TcpListener) -> TcpStream {
    let (mut connection, _) = listener.accept().unwrap();
    connection.read_exact(&mut [0]).unwrap();
    connection
}

fn stop(mut process: Process, signals: &[Signal]) -> (ExitStatus, String) {
    for signal in signals {
        process.signal(*signal);
    }
    (process.wait(TIMEOUT), process.stderr().concat())
}

#[test]
fn a_command_that_only_reads_ends_by_the_signal() {
    for signal in [Signal::INT, Signal::HUP, Signal::TERM] {
        let (process, listener) = start("--", &["status"]);
        let _connection = accept_request(&listener);
        let (status, output) = stop(process, &[signal]);
        assert_eq!((status.signal(), output.as_str()), (Some(signal.as_raw()), ""));
    }
}

#[test]
fn a_command_that_has_sent_a_change_says_so() {
    let (process, listener) = start("--", &["snapshot", "reap"]);
    let _connection = accept_request(&listener);
    let (status, output) = stop(process, &[Signal::TERM]);
    assert_eq!(status.code(), Some(143));
    assert_eq!(output, "error: terminated: the change may still take effect");
}

#[test]
fn a_signal_that_was_ignored_at_the_start_stays_ignored() {
    // Of several signals, SIGTERM and SIGHUP would be reported rather than SIGINT.
    for (option, signals, code) in [
        ("--ignore-signal=TERM,HUP", [Signal::TERM, Signal::HUP, Signal::INT], Some(130)),
        ("--ignore-signal=INT,TERM,HUP", [Signal::INT, Signal::TERM, Signal::HUP], None),
    ] {
        let (mut process, listener) = start(option, &["api", "POST", "/db/execute", "-d", "[]"]);
        let connection = accept_request(&listener);
        for signal in signals {
            process.signal(signal);
        }

        // A command that is still running learns that its outcome is unknown.
        if code.is_none() {
            connection.shutdown(std::net::Shutdown::Both).unwrap();
        }
        assert_eq!(process.wait(TIMEOUT).code(), code.or(Some(7)), "{:?}", process.stderr());
    }
}

#[test]
fn a_signal_ends_a_command_that_is_blocked_on_a_pipe() {
    let desk = Desk::new();
    desk.ok("mkfifo password");
    let file = desk.name("password");
    let (process, _listener) = start("--", &["status", "--user", "u", "--password-file", &file]);

    // This returns once the command has opened the pipe.
    let _pipe = File::create(&file).unwrap();
    assert_eq!(stop(process, &[Signal::TERM]).0.signal(), Some(Signal::TERM.as_raw()));
}

/// Sends SIGTERM twice, as `timeout` does. Without the pause, the kernel would merge the two.
fn terminate_twice(process: &Process) {
    process.signal(Signal::TERM);
    thread::sleep(Duration::from_millis(5));
    process.signal(Signal::TERM);
}

#[test]
fn a_watcher_archives_its_last_commit_despite_a_duplicate_sigterm() {
    let desk = Desk::new();
    watcher::create(&desk, &["a.db"]);
    let words = ["archive", "watch", "--interval=1h", &desk.name("data"), &desk.name("vault")];
    let mut process = Process::start(binaries::rqctl(), &words);
    wait_until("the database is archived", || watcher::archived(&desk, "a.db") == "a.db");

    let commit = "UPDATE t SET v = 'last'; CREATE TABLE u AS SELECT randomblob(9000000)";
    desk.ok(&format!("sqlite3 -cmd '.timeout 60000' data/a.db \"{commit}\""));
    terminate_twice(&process);
    assert_eq!(process.wait(TIMEOUT).code(), Some(0), "{:?}", process.stderr());
    assert_eq!(watcher::archived(&desk, "a.db"), "last");
}

#[test]
fn a_watcher_forwards_a_repeated_sigterm_only_after_a_second() {
    let desk = Desk::new();
    watcher::create(&desk, &["a.db"]);
    let script = "count=0; trap 'count=$((count + 1))' TERM; trap 'synchronized=1' USR1
        kill -TERM $PPID; sleep 0.05; kill -TERM $PPID; sleep 3; kill -TERM $PPID; sleep 0.3
        kill -USR1 $PPID; until [ $synchronized ]; do sleep 0.05; done; echo received $count";
    fs::write(desk.path("script"), script).unwrap();
    desk.expect("rqctl archive watch data vault -- sh script", 0, "received 2");
}

#[test]
fn a_node_shuts_down_in_order_despite_a_duplicate_sigterm() {
    let mut node = Node::builder().errors_expected().start();
    let endless = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c";
    let mut client = node.connect();
    client.send(&Request::post("/db/query", format!("[{endless:?}]"))).unwrap();
    wait_until("the query runs", || node.get("/db/running").text().contains("UNION ALL"));

    terminate_twice(node.process());
    assert_eq!(node.process().wait(TIMEOUT).code(), Some(0), "{}", node.log());
}
