//! What a signal does to a command that has no code for signals.

use std::{
    fs::File,
    io::Read as _,
    net::{TcpListener, TcpStream},
    os::unix::process::ExitStatusExt as _,
    process::{Command, ExitStatus},
    time::Duration,
};

use rq_tests::{Process, binaries};
use rustix::process::Signal;

use crate::desk::Desk;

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
