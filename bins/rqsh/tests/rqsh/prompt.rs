//! The prompt on a real pseudo-terminal.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use portable_pty::CommandBuilder;
use serde_json::json;
use tempfile::TempDir;

use crate::{
    deadline, home, play,
    pseudo_terminal::{PseudoTerminal, TIMEOUT, signal_at_prompt},
    server::{Seen, Server, Step, http_response},
};

/// A shell on a pseudo-terminal, with access to its keyboard and screen.
pub(crate) struct Terminal {
    program: PseudoTerminal,
    /// The offset up to which the output has been matched.
    seen: usize,
}

impl Terminal {
    pub(crate) fn start(home: &TempDir, words: &str) -> Self {
        Self::start_with(home, "", words)
    }

    /// Like `start`, with an additional environment variable.
    pub(crate) fn start_with(home: &TempDir, variable: &str, words: &str) -> Self {
        let program = env!("CARGO_BIN_EXE_rqsh");
        let mut command = CommandBuilder::new("/bin/sh");
        command.args(["-c", &format!("tty > tty; exec env {variable} '{program}' {words}")]);
        command.env_remove("XDG_STATE_HOME");
        command.env_remove("XDG_CONFIG_HOME");
        command.env("HOME", home.path());
        command.env("TERM", "xterm");
        command.env("NO_COLOR", "1");
        command.env("PAGER", "");
        command.env("VISUAL", sed_editor(home, "s/mistake/fixed/"));
        command.cwd(home.path());
        Self { program: PseudoTerminal::start(command), seen: 0 }
    }

    /// Waits until a text appears in the unmatched output, and returns what precedes it.
    pub(crate) fn expect(&mut self, text: &str) -> String {
        let start = Instant::now();
        loop {
            let screen = self.program.screen.lock().unwrap().clone();
            if let Some(at) = screen[self.seen..].find(text) {
                let before = screen[self.seen..self.seen + at].to_owned();
                self.seen += at + text.len();
                return before;
            }
            assert!(
                start.elapsed() < TIMEOUT,
                "{text:?} does not appear in\n{}",
                &screen[self.seen..]
            );
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Waits until `stty` reports a terminal setting. A question is printed shortly before it accepts keys.
    pub(crate) fn expect_setting(home: &TempDir, setting: &str) {
        let tty = fs::read_to_string(home.path().join("tty")).unwrap();
        let start = Instant::now();
        loop {
            let output =
                Command::new("sh").args(["-c", r#"stty -a < "$0""#, tty.trim()]).output().unwrap();
            let settings = String::from_utf8_lossy(&output.stdout);
            if settings.split_whitespace().any(|word| word == setting) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "no {setting} in {settings}");
            thread::sleep(Duration::from_millis(10));
        }
    }

    pub(crate) fn type_keys(&mut self, keys: &str) {
        self.program.type_keys(keys);
    }

    /// Types keys that end in a tab, and pauses after their echo, so that the next keys do not look like a paste.
    fn complete(&mut self, keys: &str, echo: &str) {
        self.type_keys(keys);
        self.expect(echo);
        thread::sleep(Duration::from_millis(300));
    }

    pub(crate) fn end(mut self) -> Option<i32> {
        self.program.wait()
    }
}

/// The command of an editor that applies a `sed` script. The option `-i` differs between systems.
pub(crate) fn sed_editor(home: &TempDir, script: &str) -> String {
    let editor = home.path().join("editor");
    fs::write(&editor, r#"text=$(sed "$1" "$2") && printf '%s\n' "$text" > "$2""#).unwrap();
    format!(r#"sh "{}" "{script}""#, editor.display())
}

/// A mock node that identifies itself, and never responds to `SELECT slow`.
pub(crate) fn interactive_node(seen: &Seen) -> Vec<Step> {
    match seen.line.split('?').next().unwrap() {
        "GET /status" => {
            let raft = json!({ "state": "Leader" });
            let status =
                json!({ "build": { "rq": "0" }, "store": { "node_id": "n1", "raft": raft } });
            http_response("200 OK", status.to_string())
        }
        "DELETE /db/running/writes/own" => http_response("409 Conflict", "too late"),
        "GET /nodes" => http_response("200 OK", r#"{"nodes":[]}"#),
        "POST /db/query" if seen.body.ends_with(b"slow;\"]") => vec![Step::Hold],
        _ => play(seen),
    }
}

#[test]
fn the_prompt_runs_statements_and_ctrl_c_cancels_one() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    let prompt = format!("{} weak> ", node.address);
    terminal.expect("connected to http");
    terminal.expect("node n1, leader");
    terminal.expect(&prompt);
    terminal.type_keys("SELECT\r");
    terminal.expect(";> ");
    terminal.type_keys("1;\r");
    terminal.expect("│ 1 │ x │");
    terminal.expect("1 row, ");
    terminal.expect(&prompt);
    // Ctrl-C cancels the statement, and the shell continues.
    terminal.type_keys("SELECT slow;\r");
    deadline::wait_until(|| node.seen().iter().any(|seen| seen.body.ends_with(b"slow;\"]")));
    terminal.type_keys("\x03");
    terminal.expect("interrupted");
    terminal.expect(&prompt);
    terminal.type_keys("BEGIN;\r");
    terminal.expect("tx(0)> ");
    terminal.type_keys("DELETE FROM t;\r");
    terminal.expect("every row: there is no WHERE. Continue? [y/N] ");
    terminal.type_keys("n\r");
    terminal.expect("nothing was changed");
    terminal.expect("tx(0)> ");
    terminal.type_keys("DROP TABLE t;\r");
    terminal.expect("Continue? [y/N] ");
    Terminal::expect_setting(&home, "-isig");
    terminal.type_keys("\x03");
    terminal.expect("nothing was changed");
    terminal.expect("tx(0)> ");
    // An error that would fail the COMMIT is reported on entry.
    terminal.type_keys("SELECT * FROM missing;\r");
    terminal.expect("no such table: missing");
    terminal.expect("was not queued");
    terminal.expect("tx(0)> ");
    terminal.type_keys("ROLLBACK;\r");
    terminal.expect(&prompt);
    terminal.type_keys(" SELECT 'a password';\r");
    terminal.expect(&prompt);
    // A statement that was started and cancelled is not stored either.
    terminal.type_keys("UPDATE u SET password = 1\r");
    terminal.expect(";> ");
    terminal.type_keys("\x03");
    terminal.expect(&prompt);
    terminal.type_keys(".exit 3\r");
    assert_eq!(terminal.end(), Some(3));
    assert!(node.lines().iter().all(|line| !line.starts_with("POST /db/execute")));

    let history = home.path().join(".local/state/rq/history");
    let text = fs::read_to_string(&history).unwrap();
    assert!(text.contains("SELECT\\n1;") && !text.contains("password"), "{text}");
    assert_eq!(history.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

/// A cancel may fail, so the shell waits for the outcome of the write.
#[test]
fn an_interrupted_write_reports_its_outcome() {
    let is_free = Arc::new(AtomicBool::new(false));
    let may_respond = Arc::clone(&is_free);
    let node = Server::start(move |seen| {
        if seen.body.ends_with(b"never);\"]") {
            return vec![Step::Hold];
        }
        while seen.body.ends_with(b"late);\"]") && !may_respond.load(Ordering::SeqCst) {
            thread::sleep(Duration::from_millis(5));
        }
        interactive_node(seen)
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    let interrupt = |terminal: &mut Terminal, value: &str| {
        terminal.expect("weak> ");
        terminal.type_keys(&format!("INSERT INTO t VALUES ({value}); SELECT 1;\r"));
        deadline::wait_until(|| statements(&node).last().is_some_and(|sql| sql.contains(value)));
        terminal.type_keys("\x03");
        terminal.expect("waiting for its outcome");
    };
    interrupt(&mut terminal, "late");
    is_free.store(true, Ordering::SeqCst);
    terminal.expect("2 rows affected");
    terminal.expect("the rest of the input was not run");
    interrupt(&mut terminal, "never");
    terminal.type_keys("\x03");
    terminal.expect("it may still be applied");
    terminal.expect("weak> ");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
    assert_eq!(statements(&node).len(), 2);
}

#[test]
fn an_interrupted_command_reports_its_outcome() {
    for (text, said, code) in [
        ("SELECT slow;", "interrupted", 130),
        ("INSERT INTO t VALUES (slow);", "waiting for its outcome", 7),
    ] {
        let node = Server::start(|_| vec![Step::Hold]);
        let mut terminal = Terminal::start(&home(), &format!("{} -c '{text}'", node.address));
        deadline::wait_until(|| !node.seen().is_empty());
        terminal.type_keys("\x03");
        terminal.expect(said);
        if code == 7 {
            terminal.type_keys("\x03");
            terminal.expect("check the data before you retry");
        }
        assert_eq!(terminal.end(), Some(code));
    }
}

#[test]
fn a_transaction_with_unknown_outcome_is_not_reported_as_rolled_back() {
    let was_sent = Arc::new(AtomicBool::new(false));
    let sent = Arc::clone(&was_sent);
    let node = Server::start(move |seen| {
        if seen.body.starts_with(b"[\"INSERT") {
            sent.store(true, Ordering::SeqCst);
            return vec![Step::Hold];
        }
        interactive_node(seen)
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("BEGIN; INSERT INTO t VALUES (1); COMMIT;\r");
    deadline::wait_until(|| was_sent.load(Ordering::SeqCst));
    terminal.type_keys("\x03");
    terminal.expect("waiting for its outcome");
    terminal.type_keys("\x03");
    terminal.expect("Check the data first");
    terminal.expect("tx(1)> ");
    terminal.type_keys("SELECT 1;\r");
    terminal.expect("│ 1 │ x │");
    terminal.expect("tx(1)> ");
    terminal.type_keys("INSERT INTO t VALUES (2);\r");
    terminal.expect("before any other write");
    terminal.expect("tx(1)> ");
    terminal.type_keys("COMMIT;\r");
    terminal.expect("runs them again. Continue? [y/N] ");
    terminal.type_keys("n\r");
    terminal.expect("tx(1)> ");
    terminal.type_keys("ROLLBACK;\r");
    terminal.expect("may have been committed");
}

#[test]
fn schema_changes_by_other_clients_are_detected() {
    let (home, is_changed) = (home(), Arc::new(AtomicBool::new(false)));
    let now = Arc::clone(&is_changed);
    let node = Server::start(move |seen| {
        let mut steps = interactive_node(seen);
        if let ([Step::Send(bytes)], true) = (&mut steps[..], now.load(Ordering::SeqCst)) {
            let text = String::from_utf8(bytes.clone()).unwrap();
            // A new schema version, with a different table name of the same length.
            *bytes = text
                .replace("[[1]]", "[[2]]")
                .replace("[1,", "[2,")
                .replace("users", "goods")
                .into();
        }
        steps
    });
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    for (begun, table) in [("us", "users"), ("goo", "goods")] {
        let completed = format!("SELECT * FROM {table};");
        deadline::wait_until(|| {
            terminal.complete(&format!("SELECT * FROM {begun}\t"), "");
            terminal.type_keys(";\r");
            terminal.expect("1 row, ");
            terminal.expect("weak> ");
            statements(&node).contains(&completed)
        });
        is_changed.store(true, Ordering::SeqCst);
    }
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn typed_ahead_input_is_not_lost() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    let lines: String = (0..300).map(|number| format!("SELECT {number};\r")).collect();
    terminal.type_keys(&format!(".mode off\r{lines}.exit\r"));
    assert_eq!(terminal.end(), Some(0));
    let lines = node.seen().into_iter().filter(|seen| seen.body.starts_with(b"[\"SELECT "));
    let bodies: Vec<_> = lines.map(|seen| String::from_utf8(seen.body).unwrap()).collect();
    let names = |body: &&String| !is_about_names(body);
    let expected: Vec<_> = (0..300).map(|number| format!("[\"SELECT {number};\"]")).collect();
    assert_eq!(bodies.iter().filter(names).cloned().collect::<Vec<_>>(), expected);
}

/// Whether this is one of the shell's own queries.
fn is_about_names(sql: &str) -> bool {
    sql.contains("sqlite_schema") || sql.contains("schema_version")
}

/// The statements that a node received, except schema queries.
fn statements(node: &Server) -> Vec<String> {
    let seen = node.seen().into_iter().filter(|seen| seen.line.starts_with("POST /db/"));
    let bodies = seen.map(|seen| serde_json::from_slice::<Vec<String>>(&seen.body));
    bodies.flatten().flatten().filter(|sql| !is_about_names(sql)).collect()
}

#[test]
fn names_are_completed_and_earlier_statements_found() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    // The error message suggests names, so the schema is cached afterwards.
    terminal.type_keys("SELECT * FROM missing;\r");
    terminal.expect("no such table");
    terminal.expect("weak> ");
    terminal.complete("SELECT nam\t", "SELECT name");
    terminal.complete(" * FROM us\t", "FROM users");
    terminal.type_keys(";\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 'last';\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("\x12");
    terminal.expect("reverse-i-search");
    terminal.type_keys("from USERS");
    terminal.expect("FROM users");
    terminal.type_keys("\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    // The unfinished statement opens in the editor.
    terminal.type_keys("SELECT\r'mistake'\r.edit\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    // With the key binding of other shells, the edited text returns to the prompt.
    terminal.type_keys("SELECT\r'a mistake'\x18\x05");
    terminal.expect("a fixed");
    terminal.type_keys(", 2;\r");
    terminal.expect("1 row, ");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
    let found = "SELECT name * FROM users;";
    let edited = ["SELECT\n'fixed'", "SELECT\n'a fixed', 2;"];
    let expected = ["SELECT * FROM missing;", found, "SELECT 'last';", found, edited[0], edited[1]];
    assert_eq!(statements(&node), expected);
}

#[test]
fn edited_statements_need_confirmation_too() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("DROP TABLE mistake\r.edit\r");
    terminal.expect("drops table fixed with all its rows. Continue? [y/N] ");
    terminal.type_keys("n\r");
    terminal.expect("nothing was changed");
    terminal.expect("weak> ");
    terminal.type_keys("BEGIN;\r");
    terminal.expect("tx(0)> ");
    terminal.type_keys("DROP TABLE mistake;\r");
    terminal.expect("Continue? [y/N] ");
    terminal.type_keys("y\r");
    terminal.expect("tx(1)> ");
    terminal.type_keys(".tx edit\r");
    terminal.expect("drops table fixed with all its rows. Continue? [y/N] ");
    terminal.type_keys("n\r");
    terminal.expect("nothing was changed");
    terminal.expect("tx(1)> ");
    terminal.type_keys("ROLLBACK;\r.exit\r");
    assert_eq!(terminal.end(), Some(0));
    assert!(node.lines().iter().all(|line| !line.starts_with("POST /db/execute")));
}

#[test]
fn a_paste_without_brackets_keeps_its_tabs() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    let pasted = "SEL\t1,\t\t'a\tb'\t\n\tFRO\tus\t;";
    // On a busy machine, a pause between two keys can make a tab look typed.
    let is_kept = (0..20).any(|_| {
        terminal.expect("weak> ");
        terminal.type_keys(&format!("SELECT {pasted}\r"));
        terminal.expect("1 row, ");
        statements(&node).contains(&format!("SELECT {pasted}"))
    });
    assert!(is_kept, "{:?}", statements(&node));
}

#[test]
fn settings_without_an_argument_list_their_choices() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".mode\r");
    terminal.expect("* box       Table with box-drawing borders");
    terminal.expect("  ndjson    One JSON object per line");
    terminal.expect("weak> ");
    terminal.type_keys(".level\r");
    terminal.expect("* weak          Read from the leader");
    terminal.expect("  linearizable  Read every write");
}

#[test]
fn tier2_a_large_paste_arrives_whole() {
    let (home, node) = (home(), Server::start(interactive_node));
    let rows: Vec<_> = (0..10_000).map(|number| format!("({number})")).collect();
    let statement = format!("INSERT INTO t VALUES\n{};", rows.join(",\n"));
    // Once as a bracketed paste, and once as plain keys.
    for (begin, end) in [("\x1b[200~", "\x1b[201~"), ("", "")] {
        let mut terminal = Terminal::start(&home, &node.address);
        terminal.expect("weak> ");
        terminal.type_keys(&format!("{begin}{}{end}\r", statement.replace('\n', "\r")));
        terminal.expect("2 rows affected");
        terminal.type_keys(".exit\r");
        assert_eq!(terminal.end(), Some(0));
    }
    assert!(statements(&node) == [statement.clone(), statement], "it is not what was pasted");
}

#[test]
fn a_large_delete_suggests_batches() {
    let node = Server::start(|seen| match seen.body.ends_with(b"many;\"]") {
        true => http_response("200 OK", r#"{"results":[{"rows_affected":100000}]}"#),
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    for (sql, is_suggested) in [
        ("DELETE FROM t WHERE many;", true),
        ("DELETE FROM t WHERE few;", false),
        ("INSERT INTO t SELECT * FROM many;", false),
    ] {
        terminal.type_keys(&format!("{sql}\r"));
        terminal.expect("rows affected");
        assert_eq!(terminal.expect("weak> ").contains(".batch"), is_suggested, "{sql}");
    }
}

#[test]
fn results_fit_the_current_terminal_size() {
    let body = crate::ROW.replace("\"x\"", &format!("\"{}\"", "x".repeat(5000)));
    let node = Server::start(move |seen| match seen.body.ends_with(b"wide;\"]") {
        true => http_response("200 OK", &body),
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    for columns in [100, 40, 70] {
        terminal.expect("weak> ");
        terminal.type_keys(&format!(".shell stty cols {columns}\r"));
        terminal.expect("weak> ");
        terminal.type_keys("SELECT wide;\r");
        terminal.expect("┌");
        let rule = terminal.expect("┐");
        assert_eq!(rule.chars().count() + 2, columns);
        terminal.expect("truncated: .last shows all");
    }
    terminal.expect("weak> ");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn the_prompt_follows_its_template() {
    let (home, node) = (home(), Server::start(interactive_node));
    fs::create_dir_all(home.path().join(".config/rq")).unwrap();
    fs::write(home.path().join(".config/rq/rqshrc"), ".prompt '{user} {level}:{tx}#'\n").unwrap();
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak:# ");
    terminal.type_keys("BEGIN;\r");
    terminal.expect("weak:tx(0)# ");
    terminal.type_keys(".prompt {nosuch}\r");
    terminal.expect("is not a field; available: {profile}");
    terminal.expect("weak:tx(0)# ");
    terminal.type_keys("ROLLBACK;\r.prompt off\r.level none --freshness 1m\r");
    terminal.expect(&format!("{} weak> ", node.address));
    terminal.expect(&format!("{} none (60s)> ", node.address));
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn the_shell_fails_over_to_a_discovered_member() {
    let (home, second) = (home(), Server::start(interactive_node));
    let url = format!("http://{}", second.address);
    let nodes = json!({ "nodes": [{ "id": "n2", "addr": "h:1", "api_addr": url,
        "voter": true, "reachable": true, "leader": false }] });
    let first = Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        "GET /nodes" => http_response("200 OK", nodes.to_string()),
        "POST /db/query" if seen.body.ends_with(b"lost;\"]") => vec![],
        _ => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home, &first.address);
    terminal.expect("weak> ");
    // The member list loads in the background. Once the shell shows a node ID, it has the list.
    deadline::wait_until(|| {
        terminal.type_keys("SELECT 1;\r");
        terminal.expect("weak> ").contains("node n2")
    });
    terminal.type_keys("SELECT lost;\r");
    terminal.expect("1 row, ");
    terminal.expect(&format!("{} weak> ", second.address));
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn the_shell_stays_with_its_host_while_it_responds() {
    let knowing = |is_leader: bool| {
        let nodes = json!({ "nodes": [{ "id": "n2", "addr": "h:1", "api_addr": "http://h:1",
            "voter": true, "reachable": is_leader, "leader": is_leader }] });
        Server::start(move |seen| match seen.line.starts_with("GET /nodes") {
            true => http_response("200 OK", nodes.to_string()),
            false => interactive_node(seen),
        })
    };
    let (first, second) = (knowing(false), knowing(true));
    let home = home();
    let mut terminal = Terminal::start(&home, &format!("{},{}", first.address, second.address));
    let prompt = format!("{} weak> ", first.address);
    terminal.expect(&prompt);
    deadline::wait_until(|| {
        terminal.type_keys("SELECT 1;\r");
        // The shell learned the members from the other host.
        terminal.expect(&prompt).contains("node n2")
    });
    terminal.type_keys(".nodes\r");
    terminal.expect("leader");
    terminal.expect(&prompt);
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn long_results_go_to_the_pager() {
    let rows: Vec<_> = (0..1000).map(|number| format!("[{number}]")).collect();
    let body = format!(
        r#"{{"results":[{{"columns":["n"],"types":["integer"],"values":[{}]}}]}}"#,
        rows.join(",")
    );
    let node = Server::start(move |seen| match seen.line.starts_with("POST /db/query") {
        true if !String::from_utf8_lossy(&seen.body).contains("sqlite_schema") => {
            http_response("200 OK", &body)
        }
        _ => interactive_node(seen),
    });
    let home = home();
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".pager 'sed s/^/PAGED/ | tail -n 2'\rSELECT 1;\r");
    terminal.expect("PAGED│ 999 │");
    terminal.expect("1000 rows, ");
    // A pager that exits early is not an error.
    terminal.type_keys(".pager true\rSELECT 1;\r.pager nosuchpager\rSELECT 1;\r");
    terminal.expect("not found; .last shows");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn an_abandoned_result_is_not_reported_as_complete() {
    let rows = vec![format!("[\"{}\"]", "x".repeat(90)); 20_000].join(",");
    let body = format!(r#"{{"results":[{{"columns":["n"],"types":["text"],"values":[{rows}]}}]}}"#);
    let node = Server::start(move |seen| match seen.body.ends_with(b"long;\"]") {
        true => http_response("200 OK", &body),
        false => interactive_node(seen),
    });
    let home = home();
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".pager true\rSELECT long;\r");
    terminal.expect("\noutput stopped after 10000 rows, ");
}

#[test]
fn tab_shows_candidates_and_cycles_through_them() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".level \t");
    terminal.expect(" linearizable ");
    terminal.type_keys("\t\t\t");
    terminal.expect("[linearizable]");
    terminal.type_keys("\t\t\x1b[Z");
    terminal.expect("[auto]");
    terminal.type_keys("\r");
    terminal.expect("strong> ");
}

#[test]
fn a_read_leaves_a_frozen_host_for_a_member_that_connect_has_found() {
    let (home, second, is_frozen) =
        (home(), Server::start(interactive_node), Arc::new(AtomicBool::new(false)));
    let nodes = json!({ "nodes": [{ "id": "n2", "addr": "h:1", "api_addr": format!("http://{}", second.address),
        "voter": true, "reachable": true, "leader": false }] });
    let freezes = Arc::clone(&is_frozen);
    let first = Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        _ if freezes.load(Ordering::Relaxed) => vec![Step::Hold],
        "GET /nodes" => http_response("200 OK", nodes.to_string()),
        _ => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home, &second.address);
    terminal.expect("weak> ");
    terminal.type_keys(&format!(".connect {}\r", first.address));
    terminal.expect(&format!("{} weak> ", first.address));
    // The member list loads in the background. Once Tab completes a node ID, the shell has the list.
    let began = Instant::now();
    loop {
        assert!(began.elapsed() < TIMEOUT, "the members are never known");
        terminal.type_keys(".stepdown \t\x01.print \r");
        if terminal.expect("\n.stepdown").contains("n2") {
            break;
        }
    }
    is_frozen.store(true, Ordering::Relaxed);
    terminal.type_keys("SELECT 1;\r");
    terminal.expect("no response for ");
    terminal.expect(&format!("retrying the query on http://{}", second.address));
    terminal.expect("1 row, ");
}

#[test]
fn earlier_lines_of_a_statement_can_be_changed() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 0; SELECT 1\r");
    terminal.expect(";> ");
    terminal.type_keys("FROM t;\x1b[A");
    terminal.expect("weak> SELECT 1");
    // Alt-Enter adds a line.
    terminal.type_keys(",\x1b\r2\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 50,\r");
    terminal.expect(";> ");
    terminal.type_keys("51\x10");
    terminal.expect("weak> SELECT 50,");
    terminal.type_keys("\x1b[B\x05\x1b\r.tables\r");
    terminal.expect(".tables is a command, but");
    terminal.expect(";> ");
    terminal.type_keys("\x03");
    terminal.expect("weak> ");
    // A statement that is not stored in the file can still be recalled.
    terminal.type_keys("SELECT 'token';\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("\x1b[A\r");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("BEGIN; INSERT INTO t VALUES (1);\r");
    terminal.expect("tx(1)> ");
    terminal.type_keys("\x04");
    terminal.expect("Ctrl-D again");
    terminal.expect("tx(1)> ");
    terminal.type_keys("\x04");
    assert_eq!(terminal.end(), Some(0));
    let history = fs::read_to_string(home.path().join(".local/state/rq/history")).unwrap();
    assert!(history.contains("SELECT 50,\\n51") && !history.contains("token"), "{history}");
    let sent = statements(&node);
    assert_eq!(
        sent[..4],
        ["SELECT 0;", "SELECT 1,\n2\nFROM t;", "SELECT 'token';", "SELECT 'token';"]
    );
}

#[test]
fn long_results_of_a_transaction_keep_their_characters() {
    let rows = vec![r#"["漢字"]"#; 2000].join(",");
    let body = format!(r#"{{"results":[{{"columns":["n"],"types":["text"],"values":[{rows}]}}]}}"#);
    let node = Server::start(move |seen| match seen.line.contains("transaction") {
        true => http_response("200 OK", &body),
        false => interactive_node(seen),
    });
    let home = home();
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".pager 'cat > shown'\rBEGIN; SELECT 1; COMMIT;\r");
    terminal.expect("2000 rows, ");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
    let shown = fs::read_to_string(home.path().join("shown")).unwrap();
    assert_eq!(shown.matches("│ 漢字 │\n").count(), 2000);
    assert!(!shown.contains('\u{fffd}'));
}

#[test]
fn the_prompt_appears_only_if_stdin_and_stdout_are_terminals() {
    let node = Server::start(interactive_node);
    for streams in 0..8 {
        let home = home();
        fs::write(home.path().join("in"), "SELECT 1;\n").unwrap();
        let files = [(1, "< in"), (2, "> out"), (4, "2> err")];
        let files = files.iter().filter(|(bit, _)| streams & bit != 0).map(|(_, file)| *file);
        let words = format!("{} {}", node.address, files.collect::<Vec<_>>().join(" "));
        let mut terminal = Terminal::start(&home, &words);
        let is_prompting = streams & 3 == 0;
        if is_prompting {
            terminal.expect("weak> ");
        }
        if streams & 1 == 0 {
            terminal.type_keys("SELECT 1;\r");
            if is_prompting {
                terminal.expect("│ 1 │ x │");
                // Before the next prompt appears, the terminal itself would treat the key as end of file.
                terminal.expect("weak> ");
            }
            terminal.type_keys("\x04");
        }
        let screen = Arc::clone(&terminal.program.screen);
        assert_eq!(terminal.end(), Some(0), "{words}");
        let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap_or_default();
        if streams & 2 != 0 {
            assert_eq!(read("out"), "b,a\n1,x\n", "{words}");
        }
        assert_eq!(
            read("err").contains("connected to"),
            is_prompting && streams & 4 != 0,
            "{words}"
        );
        let prompted = screen.lock().unwrap().contains("weak> ");
        assert_eq!(prompted, is_prompting, "{words}");
    }
}

#[test]
fn psql_conventions_work_at_the_prompt() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("\\x\rSELECT 1;\r");
    terminal.expect("b = 1");
    terminal.type_keys("\\x\r.maxrows 1\r\\l\r");
    terminal.expect("a cluster has one database");
    terminal.type_keys(".tee copy\r.watch 0 --count 2 SELECT 1;\r.tee off\r");
    terminal.expect("1 row, ");
    terminal.expect("1 row, ");
    // Typed-ahead input is echoed too, but without this prompt.
    terminal.type_keys(".print re'ad'y\r");
    terminal.expect("ready\r\n");
    // Wait for the prompt, so that the key does not go to a running command.
    terminal.expect("weak> ");
    terminal.type_keys("\x03");
    terminal.expect("weak> ");
    terminal.type_keys("\x03");
    terminal.expect("type .exit or press Ctrl-D to exit");
    terminal.type_keys("SELECT\r\\q\r");
    assert_eq!(terminal.end(), Some(0));
    let copy = fs::read_to_string(home.path().join("copy")).unwrap();
    assert_eq!(copy.matches("│ 1 │ x │").count(), 2, "{copy}");
    assert!(copy.starts_with("> .watch 0") && copy.contains("┘\n1 row\n"), "{copy}");
}

#[test]
fn an_unreachable_host_prompts_advice_on_starting_a_node() {
    let home = home();
    let mut terminal = Terminal::start(&home, &crate::server::closed_address());
    terminal.expect("start a node with: rqd DIRECTORY");
    assert_eq!(terminal.end(), Some(5));
}

#[test]
fn a_statement_taller_than_the_window_scrolls() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    let lines: String = (10..70).map(|number| format!("\n c{number},")).collect();
    terminal.type_keys(&format!("\x1b[200~SELECT{lines} 1;\x1b[201~"));
    let drawn = terminal.expect("c69");
    assert!(drawn.contains("c30") && !drawn.contains("c29"), "{drawn}");
    terminal.type_keys(&"\x1b[A".repeat(60));
    terminal.expect("weak> SELECT");
    terminal.type_keys("\x05 0,");
    let drawn = terminal.expect("SELECT 0,");
    assert!(drawn.contains("c48") && !drawn.contains("c49"), "{drawn}");
    terminal.type_keys("\r");
    terminal.expect("1 row, ");
    assert_eq!(statements(&node), [format!("SELECT 0,{lines} 1;")]);
}

#[test]
fn ctrl_r_finds_entries_of_other_shells_but_the_up_arrow_does_not() {
    let (home, node) = (home(), Server::start(interactive_node));
    let [mut one, mut other] = [(); 2].map(|()| Terminal::start(&home, &node.address));
    other.expect("weak> ");
    let run = |terminal: &mut Terminal, keys: &str| {
        terminal.type_keys(keys);
        terminal.expect("1 row, ");
        terminal.expect("weak> ");
    };
    one.expect("weak> ");
    for keys in ["SELECT 1;\r", "SELECT 2;\r"] {
        run(&mut one, keys);
    }
    run(&mut other, "\x12select 2\r");
    run(&mut other, "SELECT 3;\r");
    run(&mut one, "\x1b[A\x1b[A\x1b[B\x1b[A\r");
    run(&mut one, "\x12select 3\r");
    assert_eq!(statements(&node)[2..], ["SELECT 2;", "SELECT 3;", "SELECT 1;", "SELECT 3;"]);
    // This shell's own entries come first, however old they are.
    run(&mut other, "SELECT 20;\r");
    run(&mut one, "\x12select 2\r");
    assert_eq!(statements(&node)[7], "SELECT 2;");
}

#[test]
fn vi_mode_searches_the_history_and_edits_text_objects() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".keys vi\r");
    for keys in [
        "SELECT 'a', 1;\r",
        "SELECT 'a', 2;\r",
        "SELECT 3;\r",
        // Enter ends the search and runs nothing.
        "\x1b/select 'a\rnci'b\r",
        "\x1b/'A\rnNf2r7\r",
        "\x1bk0ciwVALUES\x1bu$bi-\r",
        // A failed search changes nothing.
        "SELECT 4;\x1b/select 3 or\r\r",
        // Move to the entry next to the match; the draft is preserved.
        "\x1b/x y\x15select 3\rk\r",
        "SELECT 5;\x1b/'b'\r99jj\r",
        // Moving up into an unfinished statement stays in command mode.
        "SELECT 6\r, 7;\x1bk0ciwVALUES\r",
        // Alt-Enter runs nothing.
        "SELECT 8;\x1bI-- note\x1b\r\r",
        // Neither do Ctrl-D, an ex command, or an Enter that is part of a vi command.
        "SELECT 19;\x1bF1\x04:s/9/0/\rd\rF r\r\r",
        "SELECT 10;\x15\x1bu\r",
    ] {
        terminal.expect("weak> ");
        terminal.type_keys(keys);
        terminal.expect("1 row, ");
    }
    let sent = statements(&node);
    assert_eq!(sent[3..6], ["SELECT 'b', 1;", "SELECT 'a', 7;", "SELECT 'a', -7;"]);
    assert_eq!(sent[6..10], ["SELECT 4;", "SELECT 'a', 2;", "SELECT 5;", "VALUES 6\n, 7;"]);
    assert!(sent[10].ends_with("SELECT 8;"), "{sent:?}");
    assert_eq!(sent[11..], ["SELECT\n9;", "SELECT 10;"]);
}

#[test]
fn cancelled_input_is_recalled_in_full() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 1\r");
    terminal.expect(";> ");
    terminal.type_keys("WHERE 2");
    terminal.expect("2");
    terminal.type_keys("\x03");
    terminal.expect("weak> ");
    terminal.type_keys("\x1b[A;\r");
    terminal.expect("1 row, ");
    assert_eq!(statements(&node), ["SELECT 1\nWHERE 2;"]);
    terminal.type_keys("SELECT :unset; SELECT 3; SELECT\r");
    terminal.expect("↑ recalls all of it");
    terminal.expect("weak> ");
    terminal.type_keys("\x1b[A");
    terminal.expect(":unset");
}

#[test]
fn the_cursor_shape_shows_the_vi_mode() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    let (usual, block, bar) = ("\x1b[0 q", "\x1b[2 q", "\x1b[6 q");
    terminal.expect("weak> ");
    terminal.type_keys(".keys vi\r");
    assert!(!terminal.expect(bar).contains(usual));
    terminal.type_keys("SELECT 'mistake'\x1b0");
    terminal.expect(block);
    terminal.type_keys("A");
    terminal.expect(bar);
    terminal.type_keys(";\x1bv");
    terminal.expect(usual);
    terminal.expect("fixed");
    terminal.type_keys("\r");
    terminal.expect("1 row, ");
    assert_eq!(statements(&node), ["SELECT 'fixed';"]);
}

#[test]
fn a_signal_at_a_prompt_leaves_the_terminal_as_it_was() {
    let node = Server::start(interactive_node);
    let command = format!("'{}' {}", env!("CARGO_BIN_EXE_rqsh"), node.address);
    signal_at_prompt(&command, "weak", &["TERM", "HUP"]);
    signal_at_prompt(&format!("{command} --user admin"), "Password for", &["INT", "TERM", "HUP"]);
}

#[test]
fn a_line_that_arrives_at_once_is_not_redrawn_for_each_character() {
    let home = home();
    let server = Server::start(interactive_node);
    let mut terminal = Terminal::start_with(&home, "NO_COLOR=", &server.address);
    terminal.expect("weak> ");
    terminal.type_keys(&format!("SELECT '{}' FROM t;\r", "a".repeat(1000)));
    let drawn = terminal.expect("1 row");
    let redraws = drawn.matches("SELECT").count();
    assert!(redraws < 500, "{redraws}");
    assert!(drawn.contains("FROM\x1b[0m"), "the accepted line is highlighted");
}
