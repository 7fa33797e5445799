//! Tests on a real terminal: prompts and progress output.

use std::{
    thread,
    time::{Duration, Instant},
};

use portable_pty::CommandBuilder;

use super::*;
use crate::pseudo_terminal::{PseudoTerminal, TIMEOUT, signal_at_prompt};

/// The program running on a pseudo-terminal.
struct Terminal {
    program: PseudoTerminal,
}

impl Terminal {
    fn start(home: &TempDir, words: &[&str]) -> Self {
        let mut command = CommandBuilder::new("/bin/sh");
        let program = env!("CARGO_BIN_EXE_rqctl");
        command.args(["-c", &format!("exec '{program}' {}", words.join(" "))]);
        command.env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap());
        command.env("HOME", home.path());
        command.env("TERM", "xterm");
        command.cwd(home.path());
        Self { program: PseudoTerminal::start(command) }
    }

    /// Waits until `text` appears.
    fn expect(&self, text: &str) {
        let start = Instant::now();
        while !self.program.screen.lock().unwrap().contains(text) {
            let screen = self.program.screen.lock().unwrap();
            assert!(start.elapsed() < TIMEOUT, "{text:?} does not appear in\n{screen}");
            drop(screen);
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Types `keys`, and returns the exit code.
    fn end(mut self, keys: &str) -> Option<i32> {
        self.program.type_keys(keys);
        self.program.wait()
    }
}

#[test]
fn changes_prompt_for_a_name_or_a_yes() {
    let home = home();
    fs::write(home.path().join("new.db"), database(3)).unwrap();
    for (words, question, keys, code, sent) in [
        (["load", "new.db"], "Type 2 to continue: ", "2\r", 0, 3),
        (["load", "new.db"], "Type 2 to continue: ", "yes\r", 11, 0),
        (["load", "new.db"], "Type 2 to continue: ", "\x03", 130, 0),
        (["leader", "stepdown"], "Continue? [y/N] ", "y\r", 0, 1),
        (["leader", "stepdown"], "Continue? [y/N] ", "\r", 11, 0),
    ] {
        let copy = http_response("200 OK", database(4));
        let server = MockCluster { objects: 5, copy, ..MockCluster::new(2, &[]) }.start();
        let changes = || {
            let reads =
                |line: &String| line.starts_with("GET") || line.starts_with("POST /db/query");
            // A hold and a staged file are renewed any number of times.
            let renews = |line: &String| {
                (line.starts_with("POST /db/hold") && !line.ends_with("release"))
                    || line.ends_with("token=TOKEN")
            };
            server.lines().into_iter().filter(|line| !reads(line) && !renews(line)).count()
        };
        let terminal = Terminal::start(&home, &[&words[..], &["--host", &server.address]].concat());
        terminal.expect(question);
        assert_eq!(changes(), 0, "{words:?}: something was sent before the confirmation");
        assert_eq!((terminal.end(keys), changes()), (Some(code), sent), "{words:?}, {keys:?}");
    }
}

#[test]
fn waiting_shows_its_reason() {
    let (home, server) = (home(), MockCluster::new(1, &[3]).start());
    let terminal = Terminal::start(&home, &["node", "wait", "3", "--host", &server.address]);
    terminal.expect("waiting for node 3: node 3 is unreachable: connection refused, after ");
    assert_eq!(terminal.end("\x03"), Some(130));
}

#[test]
fn a_silent_command_says_what_it_is_doing() {
    let (home, server) = (home(), Server::start(|_| vec![Step::Hold]));
    let terminal = Terminal::start(&home, &["api", "GET", "/status", "--host", &server.address]);
    terminal.expect("waiting for the cluster, after ");
    assert_eq!(terminal.end("\x03"), Some(130));
}

#[test]
fn a_command_names_the_phase_in_which_it_waits() {
    let home = home();
    fs::write(home.path().join("new.db"), database(3)).unwrap();
    let cluster = MockCluster::new(2, &[]);
    let stalls = ["GET /db/backup", "POST /db/load", "POST /db/undo"];
    let server = Server::start(move |seen| {
        if stalls.iter().any(|start| seen.line.starts_with(start)) {
            return vec![Step::Hold];
        }
        cluster.play(seen)
    });
    let terminals = [
        ("backup create copy", "the node is copying the database, after "),
        ("load new.db", "the cluster is checking and storing the file, after "),
        ("undo 7.1", "planning the undo, after "),
    ]
    .map(|(command, phase)| (Terminal::start(&home, &[command, "--host", &server.address]), phase));
    for (terminal, phase) in terminals {
        terminal.expect(phase);
        assert!(!terminal.program.screen.lock().unwrap().contains("backing up"));
        assert_eq!(terminal.end("\x03"), Some(130), "{phase}");
    }
}

#[test]
fn the_status_line_makes_way_for_a_hook_and_for_data() {
    let (home, server) = (home(), backup_server(http_response("200 OK", database(4))));
    let hook = "--on-success='printf begun-; sleep 1.6; echo ended'";
    let backup = ["backup", "create", "copy", "--no-check", hook, "--host", &server.address];
    // The mock sends the end of a line of data after a pause.
    let head = b"HTTP/1.1 200 OK\r\nX-Rqlite-Version: v10\r\nContent-Length: 11\r\n\r\nbegun-";
    let slow = Server::start(move |_| {
        vec![Step::Send(head.to_vec()), Step::Drip(b"ended".to_vec(), Duration::from_millis(1600))]
    });
    let request = ["api", "GET", "/status", "--host", &slow.address];
    for terminal in [Terminal::start(&home, &backup), Terminal::start(&home, &request)] {
        terminal.expect("begun-ended");
        assert_eq!(terminal.end(""), Some(0));
    }
}

#[test]
fn a_transfer_shows_its_progress() {
    let home = home();
    // The server sends part of the backup, and then stalls.
    let mut copy = http_response("200 OK", database(200));
    let Step::Send(bytes) = &mut copy[0] else { unreachable!() };
    bytes.truncate(bytes.len() - 400);
    copy.push(Step::Hold);
    let server = backup_server(copy);
    let words = ["backup", "create", "copy", "--host", &server.address];
    let terminal = Terminal::start(&home, &words);
    terminal.expect("backing up ");
    terminal.expect("102.00 kB/102.40 kB, ");
    assert_eq!(terminal.end("\x03"), Some(130));

    // A known length gives a progress bar.
    let server = MockCluster::new(2, &[]).start();
    fs::write(home.path().join("new.db"), database(40_000)).unwrap();
    let terminal = Terminal::start(&home, &["load", "new.db", "--host", &server.address]);
    terminal.expect("sending ");
    terminal.expect("/20.48 MB, ");
    terminal.expect(" left");
    assert_eq!(terminal.end(""), Some(0));

    // Machine-readable progress is printed as lines.
    let words = ["load", "new.db", "--progress", "json", "-q", "--host", &server.address];
    let ended = run(&home, &words);
    let last: Value = serde_json::from_str(ended.stderr.lines().last().unwrap()).unwrap();
    let expected = json!({ "progress": "sending", "bytes": 20_480_000, "total_bytes": 20_480_000 });
    assert_eq!((ended.code, last), (Some(0), expected), "{ended:?}");
}

#[test]
fn a_signal_at_a_prompt_leaves_the_terminal_as_it_was() {
    let server = MockCluster::new(2, &[]).start();
    for (words, prompt) in [
        ("--user admin node drain 1", "Password for admin"),
        ("--user admin backup create copy", "Password for admin"),
        ("--user admin status", "Password for admin"),
        ("leader stepdown", "Continue?"),
    ] {
        let command =
            format!("'{}' --host {} {words}", env!("CARGO_BIN_EXE_rqctl"), server.address);
        for screen in signal_at_prompt(&command, prompt, &["INT", "TERM", "HUP"]) {
            assert!(!screen.contains("may still take effect"), "{words}: {screen}");
        }
    }
}

#[test]
fn a_typed_password_can_be_edited_and_is_not_shown() {
    let (home, server) = (home(), MockCluster::new(2, &[]).start());
    let words = ["--user", "a", "api", "GET", "/status", "--host", &server.address];
    let mut terminal = Terminal::start(&home, &words);
    terminal.expect("Password for a: ");
    terminal.program.type_keys("wrong\x15s\u{e9}crex\x7ft\r");
    assert_eq!(terminal.program.wait(), Some(0));
    assert!(!terminal.program.screen.lock().unwrap().contains("cre"));
    // This is the user and the password in Base64.
    assert!(format!("{:?}", server.seen()).contains("YTpzw6ljcmV0"));
}
