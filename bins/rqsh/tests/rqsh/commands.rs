//! How dot commands and flags affect the output.

use std::{
    fs,
    io::Write as _,
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use serde_json::{Value, json};

use crate::{
    deadline, home, node, play, program,
    prompt::{Terminal, interactive_node},
    run, sent,
    server::{Seen, Server, Step, http_response},
};

/// A mock node that returns a NULL, a query plan, timings, tables without indexes, and one stale read.
fn various(seen: &Seen) -> Vec<Step> {
    let body = String::from_utf8_lossy(&seen.body).into_owned();
    let rows = |columns: &str, values: &str| {
        let text = format!(
            r#"{{"results":[{{"columns":{columns},"types":{columns},"values":{values},"time":0.001}}],"time":0.002}}"#
        );
        http_response("200 OK\nX-Rqlite-Served-By: h:1\nX-Rq-Level: weak", text)
    };
    match body.as_str() {
        body if body.contains("QUERY PLAN") => rows(r#"["","","",""]"#, r#"[[2,0,0,"SCAN t"]]"#),
        body if body.contains("SELECT 1 FROM sqlite_schema") && body.contains("\"users\"") => {
            rows(r#"[""]"#, "[[1]]")
        }
        body if body.contains("FROM sqlite_schema") && !body.contains("schema_version") => {
            rows(r#"[""]"#, "[]")
        }
        body if body.contains("SELECT null") => rows(r#"["n"]"#, "[[null]]"),
        body if body.contains("old") => {
            http_response("200 OK", r#"{"results":[{"error":"stale read","code":"stale_read"}]}"#)
        }
        _ => play(seen),
    }
}

#[test]
fn each_setting_affects_the_output() {
    let (home, node) = (home(), Server::start(various));
    let plan = "QUERY PLAN\n└─ SCAN t  ← full table scan\n";
    let no_table = "no such table: usres\nDid you mean users?\n";
    for (script, code, stdout, stderr) in [
        (".nullvalue -\nSELECT null;\n.nullvalue\nSELECT null;", 0, "n\n-\nn\nNULL\n", ""),
        (".eqp on\nSELECT 1;\n.eqp off\nSELECT 1;", 0, "b|a\n1|x\nb|a\n1|x\n", plan),
        (".explain SELECT\n';', 1;\n.print behind", 0, &format!("{plan}behind\n"), ""),
        (".echo on\nSELECT\n1;\n.print 2", 0, "b|a\n1|x\n2\n", "SELECT\n1;\n.print 2\n"),
        (".changes on\nDELETE FROM t;", 0, "", "last insert ID 7\n"),
        (
            ".bail off\nSELECT * FROM missing;\n.print on",
            3,
            "on\n",
            "error: standard input:2: no such table: missing\n  SELECT * FROM missing;\n                ^\n",
        ),
        (
            ".level none --freshness 5s --strict\n.level\n.level weak\n.level",
            0,
            "none, at most 5 s stale, strict\nweak\n",
            "",
        ),
        (".tx", 2, "", "error: standard input:1: no transaction is open; BEGIN opens one\n"),
        (
            "SELECT old;",
            6,
            "",
            "error: standard input:1: stale read\nSee: rqctl manual consistency\n",
        ),
        (".indexes users\n.fkey users", 0, "", ""),
        (".indexes usres", 9, "", &format!("error: standard input:1: {no_table}")),
        (".fkey usres", 9, "", &format!("error: standard input:1: {no_table}")),
    ] {
        // Explicitly requested messages are printed even with `--quiet`.
        for words in [&[&node.address, "-o", "list"][..], &[&node.address, "-o", "list", "-q"]] {
            let ended = run(&home, words, script);
            let found = (ended.code, ended.stdout.as_str(), ended.stderr.as_str());
            assert_eq!(found, (Some(code), stdout, stderr), "{script}");
        }
    }
}

#[test]
fn the_timer_prints_a_breakdown() {
    let (home, node) = (home(), Server::start(various));
    let words = [&node.address, "-q", "-o", "off"];
    let ended = run(&home, &words, ".timer on\nSELECT null;");
    let expected = " total; server 2.0 ms (SQLite 1.0 ms), network ";
    assert!(ended.stderr.starts_with("time: ") && ended.stderr.contains(expected), "{ended:?}");
    let ended = run(&home, &words, ".timer json\nSELECT null;");
    let mut said: Value = serde_json::from_str(&ended.stderr).unwrap();
    for of_this_machine in ["total_ms", "first_byte_ms"] {
        assert!(said.as_object_mut().unwrap().remove(of_this_machine).unwrap().is_number());
    }
    let expected = json!({ "server_ms": 2.0, "sqlite_ms": 1.0, "rows": 1, "served_by": "h:1", "level": "weak" });
    assert_eq!(said, expected);
}

#[test]
fn queued_statements_can_be_edited_and_saved() {
    let (home, node) = (home(), node());
    let script = ".param set a 1\nBEGIN; DELETE FROM t WHERE a = :a; DELETE FROM u;\n.param set a 'x'\n\
                  INSERT INTO t VALUES (:a);\n.tx\n.tx drop 2\n.tx list\n.tx save kept.sql\n.tx drop 1\n.tx drop 1\nROLLBACK;";
    let ended = run(&home, &[&node.address], script);
    let (first, last) = ("DELETE FROM t WHERE a = :a;", "INSERT INTO t VALUES (:a);");
    let listed = format!("1: {first}\n2: DELETE FROM u;\n3: {last}\n1: {first}\n2: {last}\n");
    assert_eq!((ended.code, ended.stdout), (Some(0), listed), "{}", ended.stderr);
    assert_eq!(sent(&node), []);
    // The statements keep their bound values.
    let ended = run(&home, &[&node.address, "-f", "kept.sql"], "");
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let body = format!(r#"[["{first}",{{"a":1}}],["{last}",{{"a":"x"}}]]"#);
    assert_eq!(sent(&node), [("POST /db/execute".to_owned(), body)]);
    for script in [".tx", "BEGIN;\n.tx drop 1", "BEGIN;\n.tx nosuch"] {
        assert_eq!(run(&home, &[&node.address], script).code, Some(2), "{script}");
    }
}

#[test]
fn equal_statements_keep_their_own_values_through_an_editor() {
    let collect = "BEGIN;\n.param set a 1\nDELETE FROM t WHERE :a;\n.param set a 2\nDELETE FROM t WHERE :a;\n.tx edit\nCOMMIT;\n";
    let edit = |script: &str| {
        let (home, node) = (home(), node());
        fs::write(home.path().join("collect.sql"), collect).unwrap();
        let (editor, words) = (
            format!("VISUAL='{}'", crate::prompt::sed_editor(&home, script)),
            format!("{} -f collect.sql", node.address),
        );
        (Terminal::start_with(&home, &editor, &words).end(), sent(&node))
    };
    let body = r#"[["DELETE FROM t WHERE :a;",{"a":1}],["DELETE FROM t WHERE :a;",{"a":2}],"DELETE FROM u;"]"#;
    let sent = vec![("POST /db/execute".to_owned(), body.to_owned())];
    assert_eq!(edit("2{p;s/.*/DELETE FROM u;/;}"), (Some(0), sent));
    for unclear in ["1d", "s/FROM t/FROM u/"] {
        assert_eq!(edit(unclear), (Some(2), vec![]), "{unclear}");
    }
}

#[test]
fn vi_key_bindings_can_be_selected() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".keys vi\r.print re'ad'y\r");
    terminal.expect("ready\r\n");
    terminal.expect("weak> ");
    // Escape, move to the first letter, delete it.
    terminal.type_keys("X.print v'i'\x1b0x\r");
    terminal.expect("vi\r\n");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn conninfo_describes_the_connection() {
    let (home, node) = (home(), Server::start(interactive_node));
    let words = [&node.address, "-u", "eve", "--password-command", "echo a:b c", "-c", ".conninfo"];
    let ended = run(&home, &words, "");
    let expected = format!(
        "connected to http://{} (rq 0, node n1, leader)\nuser: eve\nprofile: none\nTLS: no\nread level: weak\n",
        node.address
    );
    assert_eq!((ended.code, ended.stdout), (Some(0), expected), "{}", ended.stderr);
    assert_eq!(node.seen()[0].header("authorization"), Some("Basic ZXZlOmE6YiBj"));
}

#[test]
fn invalid_flag_values_are_rejected_at_startup() {
    for (value, said) in [
        ("id", "expected NAME=VALUE"),
        ("=5", "not a valid parameter name"),
        ("a b=5", "not a valid parameter name"),
    ] {
        let ended = run(&home(), &["--param", value, "-c", "SELECT 1"], "");
        assert!(ended.code == Some(2) && ended.stderr.contains(said), "{ended:?}");
    }
}

#[test]
fn a_statement_times_out() {
    let silent = Server::start(|_| vec![Step::Hold]);
    for (text, code) in [("SELECT 1", 124), ("DELETE FROM t", 7)] {
        let ended = run(&home(), &[&silent.address, "--timeout", "100ms", "-c", text], "");
        assert_eq!(ended.code, Some(code), "{ended:?}");
    }
}

#[test]
fn diff_names_the_nodes_that_differ() {
    let other = Server::start(|seen| {
        let text = crate::ROW.replace("\"x\"", "\"old\"");
        if seen.line.starts_with("POST") {
            http_response("200 OK", text)
        } else {
            interactive_node(seen)
        }
    });
    let third = node();
    let urls = [&other.address, &third.address].map(|address| format!("http://{address}"));
    let nodes = urls.iter().enumerate().map(|(index, url)| {
        json!({ "id": format!("n{index}"), "addr": "h:1", "api_addr": url, "voter": true,
            "reachable": true, "leader": index == 1 })
    });
    let nodes = json!({ "nodes": nodes.collect::<Vec<_>>() }).to_string();
    let first = Server::start(move |seen| match seen.line.starts_with("GET /nodes") {
        true => http_response("200 OK", &nodes),
        false => interactive_node(seen),
    });
    let ended = run(&home(), &[&first.address], ".diff SELECT *\nFROM t;\n.print behind");
    let expected = "node n1: 1 row\nnode n0: 1 row, which differ\n  - 1, 'x'\n  + 1, 'old'\n";
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(8), expected), "{ended:?}");
}

#[test]
fn a_long_script_fails_over_to_a_discovered_member() {
    let (home, second) = (home(), node());
    let url = format!("http://{}", second.address);
    let nodes = json!({ "nodes": [{ "id": "n2", "addr": "h:1", "api_addr": url, "voter": true,
        "reachable": true, "leader": false }] });
    let first = Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        "GET /nodes" => http_response("200 OK", nodes.to_string()),
        _ if seen.body.ends_with(b"lost;\"]") => vec![],
        _ => play(seen),
    });
    let reads = "SELECT 1;\n".repeat(50);
    let script = format!("SELECT 1;\n.shell sleep 5.1\n{reads}SELECT lost;\n.once last\nSELECT 2;");
    let ended = run(&home, &[&first.address, "-o", "off"], &script);
    assert_eq!((ended.code, ended.stderr.as_str()), (Some(0), ""));
    assert_eq!(sent(&second).len(), 2);
    // Short scripts send no other requests.
    let asked = first.lines().iter().position(|line| line.starts_with("GET /nodes"));
    assert!(asked.is_some_and(|place| place >= 1), "{asked:?}");
}

#[test]
fn a_killed_shell_leaves_no_partial_output_file() {
    let home = home();
    let (is_asked, asked) = (Arc::new(AtomicBool::new(false)), AtomicUsize::new(0));
    let seen = Arc::clone(&is_asked);
    let node = Server::start(move |_| {
        assert_eq!(asked.fetch_add(1, Ordering::SeqCst), 0);
        seen.store(true, Ordering::SeqCst);
        vec![Step::Hold]
    });
    let mut shell = program(home.path(), &[&node.address]).stdin(Stdio::piped()).spawn().unwrap();
    shell.stdin.take().unwrap().write_all(b".once rows.csv\nSELECT 1;").unwrap();
    deadline::wait_until(|| is_asked.load(Ordering::SeqCst));
    shell.kill().unwrap();
    shell.wait().unwrap();
    assert_eq!(fs::read_dir(home.path()).unwrap().count(), 0);
}

#[test]
fn an_interrupted_query_is_cancelled_on_the_server() {
    let has_ended = Arc::new(AtomicBool::new(false));
    let ended = Arc::clone(&has_ended);
    let node = Server::start(move |seen| match seen.body.ends_with(b"slow;\"]") {
        true => vec![Step::Hold, Step::Mark(Arc::clone(&ended))],
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT slow;\r");
    deadline::wait_until(|| node.seen().iter().any(|seen| seen.body.ends_with(b"slow;\"]")));
    terminal.type_keys("\x03");
    terminal.expect("interrupted");
    terminal.expect("weak> ");
    // The server stops a query when its client disconnects; the shell continues.
    deadline::wait_until(|| has_ended.load(Ordering::SeqCst));
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn the_password_prompt_does_not_echo() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &format!("{} -u eve", node.address));
    terminal.expect("Password for eve: ");
    Terminal::expect_setting(&home, "-echo");
    terminal.type_keys("a:b c\r");
    assert!(!terminal.expect("weak> ").contains("a:b c"));
    assert_eq!(node.seen()[0].header("authorization"), Some("Basic ZXZlOmE6YiBj"));
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn a_wide_table_fits_the_pager_and_can_show_its_types() {
    let rows = vec![format!("[\"{0}\",\"{0}\"]", "x".repeat(300)); 100].join(",");
    let result = format!(r#"{{"columns":["a","b"],"types":["text","text"],"values":[{rows}]}}"#);
    let body = format!(r#"{{"results":[{result}]}}"#);
    let node = Server::start(move |seen| match seen.body.ends_with(b"wide;\"]") {
        true => http_response("200 OK", &body),
        false => interactive_node(seen),
    });
    let home = home();
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".types on\r.pager 'tr x y'\rSELECT wide;\r");
    terminal.expect("┌");
    let shown = terminal.expect("└");
    assert!(shown.contains("│ TEXT ") && shown.contains("yyy…"), "{shown}");
    assert!(shown.lines().all(|line| line.trim_end().chars().count() <= 100), "{shown}");
    terminal.expect("100 rows, ");
    terminal.type_keys(".exit\r");
    terminal.end();
}

#[test]
fn values_too_wide_for_the_terminal_can_be_wrapped() {
    let body = crate::ROW.replace("\"x\"", &format!("\"{}\"", "x".repeat(300)));
    let node = Server::start(move |seen| match seen.body.ends_with(b"wide;\"]") {
        true => http_response("200 OK", &body),
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".wrap on\rSELECT wide;\r");
    terminal.expect("┌");
    let shown = terminal.expect("└");
    assert_eq!(shown.matches('x').count(), 300, "{shown}");
    assert!(shown.lines().all(|line| line.trim_end().chars().count() <= 100), "{shown}");
    terminal.expect("1 row, ");
    terminal.type_keys(".exit\r");
    terminal.end();
}

#[test]
fn edited_text_is_added_to_the_history() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start(&home, &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 'mistake';\r.edit\r");
    terminal.expect("1 row, ");
    terminal.expect("1 row, ");
    terminal.expect("weak> ");
    terminal.type_keys("\x1b[A");
    terminal.expect("SELECT 'fixed';");
    terminal.type_keys("\r.exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn colours_and_rqshrc_can_be_disabled() {
    let (home, node) = (home(), Server::start(interactive_node));
    fs::create_dir_all(home.path().join(".config/rq")).unwrap();
    fs::write(home.path().join(".config/rq/rqshrc"), ".prompt mine>\n").unwrap();
    let usual = format!("{} weak> ", node.address);
    for (before, words, prompt) in [
        ("NO_COLOR=", "", "\x1b[1mmine> \x1b[0m"),
        ("NO_COLOR=1", "", "mine> "),
        ("NO_COLOR=", "--no-init", &format!("\x1b[1m{usual}\x1b[0m")),
        ("TERM=dumb", "--no-init", &usual),
    ] {
        let words = format!("{} {words}", node.address);
        let mut terminal = Terminal::start_with(&home, before, &words);
        let shown = terminal.expect(prompt);
        assert!(!shown.contains("\x1b[1m"), "{before} {words}: {shown:?}");
        terminal.type_keys("\x04");
        assert_eq!(terminal.end(), Some(0));
    }
}

#[test]
fn without_a_leader_the_shell_suggests_a_local_read() {
    let node = Server::start(|seen| match seen.body.ends_with(b"SELECT 1;\"]") {
        true => http_response("503 Service Unavailable", "leader not found"),
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 1;\r");
    terminal.expect("leader not found\r\n.status shows the cause; .at none SELECT");
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn a_commit_is_summarized_in_one_line() {
    let done = r#"{"results":[{"last_insert_id":7,"rows_affected":2},{"last_insert_id":8,"rows_affected":1}]}"#;
    let node = Server::start(move |seen| match seen.line.starts_with("POST /db/execute") {
        true => http_response("200 OK", done),
        false => interactive_node(seen),
    });
    let mut terminal = Terminal::start(&home(), &node.address);
    terminal.expect("weak> ");
    let insert = "INSERT INTO t VALUES (1);";
    terminal.type_keys(&format!(".changes on\rBEGIN; {insert} {insert} COMMIT;\r"));
    terminal.expect(
        "committed: 2 statements; rows affected: 2, 1\r\n3 rows affected, last insert ID 8, ",
    );
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn the_history_is_shown_with_local_times() {
    let (home, node) = (home(), Server::start(interactive_node));
    let folder = home.path().join(".local/state/rq");
    fs::create_dir_all(&folder).unwrap();
    let entries = "DROP TABLE first;\n2020-01-02T03:04:05Z\tDROP TABLE\\nsecond;\nVACUUM;\n";
    fs::write(folder.join("history"), entries).unwrap();
    let mut terminal = Terminal::start_with(&home, "TZ=CET-1", &node.address);
    terminal.expect("weak> ");
    terminal.type_keys(".history 1 drop table\r");
    assert!(!terminal.expect("2020-01-02 04:04:05  DROP TABLE").contains("first"));
    terminal.expect("  second;");
    assert!(!terminal.expect("weak> ").contains("VACUUM"));
    terminal.type_keys(".exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn program_output_is_run_only_if_the_program_succeeds() {
    let (home, node) = (home(), Server::start(various));
    for (command, code, printed) in [
        (".read '|echo SELECT null'", 0, "{\"n\":null}\n"),
        (".read '|echo SELECT null; false'", 1, ""),
    ] {
        let ended = run(&home, &[&node.address, "-c", ".mode jsonl", "-c", command], "");
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(code), printed), "{ended:?}");
    }
}

#[test]
fn one_url_names_user_hosts_prefix_and_level() {
    let node = Server::start(various);
    let url = format!("rq://bob:a:b@{0},{0}/pre?level=strong&tls=off", node.address);
    run(&home(), &[&url, "-c", "SELECT null"], "");
    let seen = node.seen();
    let read = seen.iter().find(|seen| seen.line.starts_with("POST /pre/db/query")).unwrap();
    assert!(read.line.contains("level=strong"), "{}", read.line);
    assert_eq!(read.header("authorization"), Some("Basic Ym9iOmE6Yg=="));
}

#[test]
fn highlighting_uses_mid_brightness_colours() {
    let (home, node) = (home(), Server::start(interactive_node));
    let mut terminal = Terminal::start_with(&home, "NO_COLOR=", &node.address);
    terminal.expect("weak> ");
    terminal.type_keys("SELECT 1;");
    terminal.expect("\x1b[38;5;32mSELECT\x1b[0m \x1b[38;5;130m1");
    terminal.type_keys("\r.exit\r");
    assert_eq!(terminal.end(), Some(0));
}

#[test]
fn an_error_names_its_page_of_the_manual() {
    let node = Server::start(|_| {
        http_response("200 OK", r#"{"results":[{"error":"too much","code":"budget_exceeded"}]}"#)
    });
    let ended = run(&home(), &[&node.address, "-c", "SELECT 1"], "");
    assert_eq!(ended.stderr, "error: too much\nSee: rqctl manual limits\n");
}

#[test]
fn help_marks_what_the_server_lacks() {
    for (build, mark) in [("rq", "keeps no old snapshots]"), ("version", "lacks --compress=zstd]")]
    {
        let node = Server::start(move |_| {
            http_response("200 OK", format!(r#"{{"build":{{"{build}":"0"}}}}"#))
        });
        let help = run(&home(), &[&node.address], ".conninfo\n.help reap\n.help backup").stdout;
        assert!(help.contains(mark) && help.matches("[this server").count() == 1, "{help}");
    }
}

#[test]
fn psql_commands_work_or_are_explained() {
    let node = Server::start(|_| {
        http_response("200 OK", r#"{"results":[{"error":"unrecognized token: \"\\\""}]}"#)
    });
    let typed = |line| run(&home(), &[&node.address], line);
    assert_eq!(typed(r"\echo step one").stdout, "step one\n");
    for (line, said) in [
        (r"\h select", "manual sql"),
        (r"\pset null x", ".nullvalue"),
        (r"SELECT 1\G", "ends with ;"),
    ] {
        assert!(typed(line).stderr.contains(said), "{line}");
    }
}

/// Older servers ignore the parameter, and send arrays.
#[test]
fn blobs_are_requested_with_tags_and_read_in_both_forms() {
    let server = Server::start(|_| {
        let values = r#"[[{"base64":"AP8="}],[[0,255]],["AP8="]]"#;
        let result = format!(r#"{{"columns":["v"],"types":[""],"values":{values}}}"#);
        http_response("200 OK", format!(r#"{{"results":[{result}]}}"#))
    });
    let output = run(&home(), &["--host", &server.address], ".mode quote\nSELECT v FROM t;");
    assert!(output.stdout.to_uppercase().ends_with("X'00FF'\nX'00FF'\n'AP8='\n"), "{output:?}");
    assert!(server.lines()[0].contains("blob_array&exact&tagged_blobs"), "{:?}", server.lines());
}
