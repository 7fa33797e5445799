//! Tests against a mock of rqlite 10.11: its rules for PRAGMAs, its broken backups, and `.web`.

use super::*;

const REFUSED: &str = r#"{"error":"not authorized","error_v2":{"message":"not authorized"}}"#;

/// The mock. Its read endpoint refuses every PRAGMA, and its backups fail after one line.
fn rqlite() -> Server {
    Server::start(|seen| {
        let body = String::from_utf8_lossy(&seen.body);
        match seen.line.split('?').next().unwrap() {
            "POST /db/query" if body.contains("PRAGMA") => {
                http_response("200 OK", format!(r#"{{"results":[{REFUSED}]}}"#))
            }
            "POST /db/request" if body.contains('=') => http_response("200 OK", DONE),
            "POST /db/query" | "POST /db/request" => http_response("200 OK", ROW),
            "GET /readyz" | "GET /console/" => http_response("200 OK\nContent-Type: text/html", ""),
            "GET /db/backup" => vec![Step::Send(
                b"HTTP/1.1 200 OK\r\nX-Rqlite-Version: v10.11.2\r\nTrailer: X-Stream-Error\r\n\
                  Transfer-Encoding: chunked\r\n\r\n7\r\nBEGIN;\n\r\n0\r\nX-Stream-Error: disk I/O error\r\n\r\n"
                    .to_vec(),
            )],
            _ => http_response("404 Not Found", ""),
        }
    })
}

/// The bodies that the server has received for its writer.
fn sent_to_writer(server: &Server) -> Vec<String> {
    let requests =
        server.seen().into_iter().filter(|seen| seen.line.starts_with("POST /db/request"));
    requests.map(|seen| String::from_utf8(seen.body).unwrap()).collect()
}

#[test]
fn a_pragma_that_the_reader_refuses_runs_on_the_writer() {
    let server = rqlite();
    let script =
        "PRAGMA user_version = 7;\nPRAGMA integrity_check;\nPRAGMA foreign_keys = OFF;\nSELECT 1;";
    let ended = run(&home(), &["--host", &server.address, "-o", "list"], script);
    assert_eq!((ended.code, ended.stdout.matches("1|x").count()), (Some(0), 2), "{ended:?}");
    assert_eq!(sent_to_writer(&server).len(), 3, "{:?}", server.lines());
}

#[test]
fn a_read_only_shell_sends_the_writer_only_pragmas_that_read() {
    for (sql, is_sent) in [
        ("PRAGMA quick_check(3)", true),
        ("PRAGMA freelist_count", true),
        ("PRAGMA user_version = 7", false),
        ("PRAGMA user_version(7)", false),
        ("PRAGMA incremental_vacuum", false),
    ] {
        let server = rqlite();
        let ended = run(&home(), &["--host", &server.address, "--read-only", "-c", sql], "");
        assert_eq!(ended.code == Some(0), is_sent, "{sql}: {ended:?}");
        assert_eq!(sent_to_writer(&server).len(), usize::from(is_sent), "{sql}");
    }
}

#[test]
fn a_dump_fails_if_its_trailer_reports_an_error() {
    let server = rqlite();
    let home = home();
    for command in [".dump", ".dump ./dump.sql"] {
        let ended = run(&home, &["--host", &server.address, "-c", command], "");
        assert_ne!(ended.code, Some(0), "{ended:?}");
        assert!(ended.stderr.contains("the backup failed: disk I/O error"), "{ended:?}");
    }
    assert!(!home.path().join("dump.sql").exists());
}

#[test]
fn web_opens_the_console_without_the_credentials() {
    let server = rqlite();
    let home = home();
    let host = format!("http://ada:secret@{}", server.address);
    let open = |browser: &str| {
        let mut command = program(home.path(), &["--host", &host, "-c", ".web"]);
        RunOutput::from(command.env("BROWSER", browser).output().unwrap())
    };
    let url = format!("http://{}/console/", server.address);

    // The browser shares standard error with the shell, so the run ends only when both have.
    let browser = home.path().join("browser");
    fs::write(&browser, "#!/bin/sh\necho \"$@\" > opened\n").unwrap();
    fs::set_permissions(&browser, fs::Permissions::from_mode(0o755)).unwrap();
    let ended = open(browser.to_str().unwrap());
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(fs::read_to_string(home.path().join("opened")).unwrap().trim(), url);

    let ended = open(&format!("'{}' --new-tab", browser.display()));
    let arguments = fs::read_to_string(home.path().join("opened")).unwrap();
    assert_eq!(arguments.trim(), format!("--new-tab {url}"), "{ended:?}");

    let ended = open("absent-browser");
    assert!(ended.code == Some(0) && ended.stdout.contains(&url), "{ended:?}");
    assert!(ended.stderr.contains("cannot start absent-browser"), "{ended:?}");
}
