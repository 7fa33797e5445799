//! Inserts that share a request, on servers that fail or are older.

use rq_sql::messages::CANCELLED_WRITE;

use crate::{
    DONE, RunOutput, home, play, run, sent,
    server::{Server, Step, http_response},
};

const CURRENT: &str = concat!("rqd/", env!("CARGO_PKG_VERSION"));
const SCRIPT: &str = "\nINSERT INTO t VALUES (1);\ninsert into t\nvalues (2);\n";

/// Runs [`SCRIPT`] on a server with this name, and returns the bodies of its writes.
fn run_on(name: &'static str, response: Vec<Step>) -> (RunOutput, Vec<String>) {
    let server = Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        "GET /readyz" => http_response(&format!("200 OK\nServer: {name}"), ""),
        "POST /db/execute" => response.clone(),
        _ => play(seen),
    });
    let output = run(&home(), &["--host", &server.address], SCRIPT);
    let writes = sent(&server).into_iter().filter(|(path, _)| path == "POST /db/execute");
    (output, writes.map(|(_, body)| body).collect())
}

#[test]
fn inserts_are_sent_unchanged_and_singly_to_older_servers() {
    let (output, writes) = run_on(CURRENT, http_response("200 OK", DONE));
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_eq!(writes, [r#"["INSERT INTO t VALUES (1);\ninsert into t\nvalues (2);"]"#]);
    for name in ["rqd/0.11.0", "rqlite"] {
        let (output, writes) = run_on(name, http_response("200 OK", DONE));
        assert_eq!((output.code, writes.len()), (Some(0), 2), "{name}");
    }
}

#[test]
fn an_unknown_outcome_names_the_lines() {
    let without_offset = r#"{"results":[{"error":"no","code":"constraint_violation"}]}"#;
    for response in [Vec::new(), http_response("200 OK", without_offset)] {
        let (output, writes) = run_on(CURRENT, response);
        assert!(output.stderr.contains("the statements on lines 2 to 4: "), "{output:?}");
        assert!(output.stderr.contains("at level strong"), "{output:?}");
        assert_eq!(writes.len(), 1);
    }
}

#[test]
fn cancelled_inserts_are_not_sent_again() {
    let head = "200 OK\nX-Rq-Error: sqlite_failure; outcome=not-done";
    let body = format!(r#"{{"results":[],"error":"{CANCELLED_WRITE}"}}"#);
    let (output, writes) = run_on(CURRENT, http_response(head, &body));
    assert!(
        output.stderr.contains("input:2: ") && output.stderr.contains(CANCELLED_WRITE),
        "{output:?}"
    );
    assert_eq!(writes.len(), 1);
}

#[test]
fn ctrl_c_ends_a_script_between_two_requests() {
    let home = home();
    let script = "INSERT INTO t VALUES (1);\n".repeat(3000);
    std::fs::write(home.path().join("s.sql"), script).unwrap();
    let (sender, receiver) = std::sync::mpsc::channel::<u32>();
    let receiver = std::sync::Mutex::new(receiver);
    let server = Server::start(move |seen| {
        if seen.line.starts_with("POST /db/execute")
            && let Ok(shell) = receiver.lock().unwrap().recv()
        {
            let kill = format!("kill -INT {shell}");
            std::process::Command::new("sh").args(["-c", &kill]).status().unwrap();
        }
        play(seen)
    });
    let words = ["--host", &server.address, "--keep-going", "-f", "s.sql"];
    let shell = crate::program(home.path(), &words).spawn().unwrap();
    sender.send(shell.id()).unwrap();
    drop(sender);
    let output = RunOutput::from(shell.wait_with_output().unwrap());
    assert!(output.stderr.contains("interrupted"), "{output:?}");
    assert_eq!(sent(&server).iter().filter(|(path, _)| path == "POST /db/execute").count(), 1);
}

/// Runs three updates and a query behind a proxy that replaces the header `Server`. Returns the
/// paths of the requests that follow the greeting.
fn run_behind_proxy(chain_response: Vec<Step>) -> (RunOutput, Vec<String>) {
    let server = Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        "GET /readyz" => {
            http_response(&format!("200 OK\nServer: nginx\nX-Rq-Server: {CURRENT}"), "")
        }
        "POST /db/chain" => chain_response.clone(),
        _ => play(seen),
    });
    let script = "UPDATE t SET v = v + 1 WHERE id = 1;\n".repeat(3) + "SELECT 'last';\n";
    let output = run(&home(), &["--host", &server.address, "--keep-going"], &script);
    let is_of_script = |body: &str| body.contains("v + 1") || body.contains("'last'");
    let requests = sent(&server).into_iter().filter(|(_, body)| is_of_script(body));
    (output, requests.map(|(path, _)| path).collect())
}

#[test]
fn writes_are_sent_singly_if_a_proxy_does_not_pass_chains_on() {
    let page = http_response("403 Forbidden\nContent-Type: text/html", "<html>Forbidden</html>");
    let (output, paths) = run_behind_proxy(page);
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_eq!(paths[0], "POST /db/chain");
    assert_eq!(paths.iter().filter(|path| *path == "POST /db/execute").count(), 3, "{paths:?}");
}

#[test]
fn a_script_does_not_continue_after_many_writes_with_an_unknown_outcome() {
    let (output, paths) = run_behind_proxy(Vec::new());
    assert!(output.stderr.contains("the statements on lines 1 to 3: "), "{output:?}");
    assert_eq!(paths, ["POST /db/chain"]);
}
