//! Machine-readable output: results, errors and messages as JSON.

use super::*;

fn lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect(text)).collect()
}

#[test]
fn json_objects_have_a_version_and_lists_stay_arrays() {
    let (home, server) = (home(), MockCluster::new(1, &[]).start());
    let ask = |words: &[&str]| {
        let ended = run(&home, &[words, &["-o", "json", "--host", &server.address]].concat());
        serde_json::from_str::<Value>(&ended.stdout).unwrap()
    };
    assert_eq!(ask(&["status"])["apiVersion"], "v1");
    assert_eq!(ask(&["node", "list"])[2]["apiVersion"], "v1");
    assert_eq!(ask(&["node", "list", "--fields=id"])[0], json!({ "id": "1" }));
}

#[test]
fn usage_errors_are_json_wherever_the_flag_appears() {
    let home = home();
    for (line, named) in [
        ("-o json stauts", "'stauts'"),
        ("status --wrong --output=ndjson", "'--wrong'"),
        ("node remove -ojson", "<NODE>"),
        ("--log-format json node", "command"),
    ] {
        let ended = run(&home, &line.split(' ').collect::<Vec<_>>());
        let said = lines(&ended.stderr);
        assert_eq!((ended.code, said.len(), &said[0]["exit_code"]), (Some(2), 1, &json!(2)));
        assert!(said[0]["error"].as_str().unwrap().contains(named), "{ended:?}");
    }
    assert!(run(&home, &["status", "json"]).stderr.starts_with("error: "));
    assert!(run(&home, &["-o", "json", "--help"]).stdout.contains("Usage:"));
}

#[test]
fn a_json_log_contains_only_json() {
    let (home, server) = (home(), MockCluster::new(1, &[]).start());
    fs::write(home.path().join("a.sql"), "broken").unwrap();
    // A password in the URL causes a warning.
    let words = ["load", "a.sql", "--log-format=json", &format!("--host=a:b@{}", server.address)];
    let said = lines(&run(&home, &words).stderr);
    for key in ["message", "progress", "error"] {
        assert!(said.iter().any(|line| line[key].is_string()), "no {key} in {said:?}");
    }
}

#[test]
fn version_includes_the_node_if_it_is_reachable() {
    let (home, server) = (home(), MockCluster::new(1, &[]).start());
    for (host, version) in [
        (&server.address, json!(concat!("rq ", env!("CARGO_PKG_VERSION")))),
        (&closed_address(), Value::Null),
    ] {
        let ended = run(&home, &["version", "-o", "ndjson", "--host", host]);
        assert_eq!((ended.code, &lines(&ended.stdout)[0]["server"]), (Some(0), &version));
    }
}

#[test]
fn jq_filters_any_response() {
    let home = home();
    let server = Server::start(|seen| match seen.line.as_str() {
        "GET /lines" => {
            http_response("200 OK\nContent-Type: application/x-ndjson", "{\"a\":1}\n{\"a\":2}")
        }
        "GET /text" => http_response("200 OK", "ready"),
        _ => http_response(
            "200 OK",
            r#"{"a":9007199254740993,"b":[{"n":"Zoë"},{"n":"x","m":null}]}"#,
        ),
    });
    let api = |method, path, filter| {
        run(&home, &["api", method, path, "--jq", filter, "--host", &server.address])
    };
    for (path, filter, expected) in [
        ("/status", ".a", "9007199254740993\n"),
        ("/status", ".b[].n", "Zoë\nx\n"),
        ("/status", r#".b | map(select(.n | test("^x")))"#, "[{\"n\":\"x\",\"m\":null}]\n"),
        ("/lines", ".a + 1", "2\n3\n"),
    ] {
        let ended = api("GET", path, filter);
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), expected), "{ended:?}");
    }
    for (method, path, filter, code, text) in [
        ("POST", "/never", ".a[", 2, "at the end"),
        ("POST", "/never", "lenght", 2, "undefined filter lenght"),
        ("GET", "/text", ".", 1, "not JSON"),
        ("POST", "/snapshot", ".a[]", 1, "the node accepted the request"),
    ] {
        let ended = api(method, path, filter);
        assert!(ended.code == Some(code) && ended.stderr.contains(text), "{ended:?}");
    }
    assert!(!server.lines().contains(&"POST /never".to_owned()));
}
