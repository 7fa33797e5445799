//! `load --table`: what is sent for real-world files, and the errors for invalid ones.

use std::{
    fs,
    process::{Command, Stdio},
};

use serde_json::{Value, json};

use crate::{
    MockCluster, Outcome, deadline, home, program, run,
    server::{Seen, Server, Step, http_response},
};

/// A mock node whose table `t` has these columns. It rejects rows that contain `bad`.
fn node(columns: &'static [[&'static str; 2]]) -> Server {
    Server::start(move |seen| play(seen, columns))
}

fn play(seen: &Seen, columns: &[[&str; 2]]) -> Vec<Step> {
    if seen.line.starts_with("GET") {
        return MockCluster::new(1, &[3]).play(seen);
    }
    let body: Value = serde_json::from_slice(&seen.body).unwrap();
    let statements = body.as_array().unwrap();
    if seen.line.starts_with("POST /db/query") {
        let mut values = Vec::new();
        if statements[0][1] == "t" {
            values.extend(columns.iter().map(|[name, kind]| json!([name, kind, 0])));
            // A generated column.
            values.push(json!(["net", "REAL", 2]));
        }
        let types = ["text", "text", "integer"];
        let rows =
            json!({ "columns": ["name", "type", "hidden"], "types": types, "values": values });
        return http_response("200 OK", json!({ "results": [rows] }).to_string());
    }
    let is_whole = seen.line.contains("transaction");
    let mut results = Vec::new();
    for statement in statements {
        if statement.to_string().contains("\"bad\"") {
            results.push(json!({ "error": "CHECK constraint failed: b" }));
            if is_whole {
                break;
            }
        } else {
            results
                .push(json!({ "rows_affected": row_count(statement[0].as_str().unwrap_or("")) }));
        }
    }
    http_response("200 OK", json!({ "results": results }).to_string())
}

fn row_count(sql: &str) -> usize {
    sql.matches("),(").count() + 1
}

/// The statements of each write received.
fn requests(node: &Server) -> Vec<Vec<Value>> {
    let writes = node.seen().into_iter().filter(|seen| seen.line.starts_with("POST /db/execute"));
    writes.map(|seen| serde_json::from_slice(&seen.body).unwrap()).collect()
}

/// The writes received, one line per row, without the table name. A failed attempt with several rows in a statement is
/// left out, since it is repeated.
fn written(node: &Server) -> Vec<String> {
    let is_repeated = |request: &Vec<Value>| {
        let text = json!(request).to_string();
        text.contains("\"bad\"") && row_count(&text) > 1
    };
    let statements = requests(node).into_iter().filter(|request| !is_repeated(request)).flatten();
    let show = |statement: Value| match statement {
        Value::Array(parts) => {
            let values: Vec<_> = parts[1..].iter().map(Value::to_string).collect();
            let sql = parts[0].as_str().unwrap().replace("INSERT INTO \"t\" ", "").replace('"', "");
            let names = sql.split(" VALUES").next().unwrap();
            let rows = values.chunks(values.len() / row_count(&sql));
            rows.map(|row| format!("{names} {}", row.join(" "))).collect()
        }
        other => vec![other.as_str().unwrap().to_owned()],
    };
    statements.flat_map(show).collect()
}

const COLUMNS: &[[&str; 2]] = &[["id", "INTEGER"], ["name", "TEXT"], ["price", "REAL"]];

/// Loads a file with this content, and returns the process output and the writes received.
fn load(name: &str, text: &[u8], words: &[&str]) -> (Outcome, Vec<String>) {
    let (home, node) = (home(), node(COLUMNS));
    fs::write(home.path().join(name), text).unwrap();
    let all = [&["load", name, "--table", "t", "--host", &node.address], words].concat();
    (run(&home, &all), written(&node))
}

#[test]
fn every_file_format_yields_the_same_rows() {
    let expected = ["(name,id,price) \"Zoë\" 7 \"1234.5\"", "(name,id,price) \"\" 2 null"];
    for (name, text, words) in [
        ("a.csv", "name,ID,net,price\nZoë,007,9,1234.5\n\"\",2,,\n", &[][..]),
        ("a.csv", "\u{feff}name;id;price;;\r\nZoë;007;1.234,5;;\r\n\"\";2;;;\r\n;;;;\r\n", &[]),
        ("a.csv", "Zoë|007|1234.5\n\"\"|2|\n", &["--no-header", "--columns", "name,id,price"]),
        (
            "a.csv",
            "Names,\nname, id,x, price\n Zoë ,007,y, 1234.5\n\"\",2,,n/a\n",
            &["--trim", "--header", "2", "--columns", "name,id,-,price", "--null", "n/a"],
        ),
        ("a.tsv", "name\tid\tprice\nZoë\t007\t1,234.5\n\t2\t\\N\n", &["--format", "tsv"]),
    ] {
        let (ended, written) = load(name, text.as_bytes(), words);
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), ""), "{text}: {ended:?}");
        assert_eq!(written, expected, "{text}");
        let done =
            "2 rows inserted into table t on nodes 1, 2; unreachable, and will catch up later: 3";
        assert!(ended.stderr.starts_with(done), "{ended:?}");
    }
    let compressed =
        zstd::encode_all(&b"name,id,price\nZo\xc3\xab,007,1234.5\n\"\",2,\n"[..], 0).unwrap();
    let (ended, written) = load("a.csv.zst", &compressed, &[]);
    assert_eq!(written, expected, "{ended:?}");
    let text = "{\"id\": 1, \"name\": \"1,5\", \"_rejected\": \"x\"}\n{\"price\": 2.5}\n";
    let (ended, written) = load("a.jsonl", text.as_bytes(), &[]);
    assert_eq!(written, ["(id,name) 1 \"1,5\"", "(price) 2.5"], "{ended:?}");
}

#[test]
fn invalid_or_ambiguous_input_is_located_and_changes_nothing() {
    for (text, words, code, said) in [
        (
            "id;price\n1;2\n2;1,234\n",
            &[][..],
            8,
            "a.csv:3: column price: \"1,234\" is 1234 with a decimal point and 1.234 with",
        ),
        (
            "id;price\n1;1,5\n2;1.5\n",
            &[],
            8,
            "a.csv:2: column price: \"1,5\" has a decimal comma, but \"1.5\" in line 3",
        ),
        (
            "id;price\n1;1.5\n",
            &["--decimal", "comma"],
            8,
            "\"1.5\" is not a number with a decimal comma",
        ),
        (
            "id,name\n1,a\n2\n",
            &[],
            8,
            "a.csv:3: the row has 1 value instead of 2; use --ragged if the rows differ in length. Nothing was changed",
        ),
        ("id,name\n1,a,b\n", &[], 8, "a.csv:2: column 3: the row has 3 values instead of 2"),
        (
            "id,nmae\n1,a\n",
            &[],
            8,
            "a.csv:1: column 2: table t has no column \"nmae\"; its columns are: id, name, price",
        ),
        ("id,name,Name\n1,a,b\n", &[], 8, "a.csv:1: column 3: duplicate column \"Name\""),
        ("1,a,2\n", &[], 8, "a.csv:1: the header matches no column of table t"),
        ("", &[], 8, "a.csv:1: the file is empty"),
        (
            "id,price\n1,2\n2,n/a\n",
            &[],
            8,
            "a.csv:3: column price: \"n/a\" is not a number; --null \"n/a\" treats it as NULL",
        ),
        ("Prices of May\n\nid;price\n1;2\n", &[], 8, "Line 3 looks like the header: --header 3"),
        ("id\n1\n", &["--rejects", "a.csv"], 11, "a.csv already exists"),
        ("id\n1\n", &["--encoding", "latin-0"], 2, "there is no such encoding"),
        ("id\n1\n", &["--separator", "ab"], 2, "one ASCII character"),
    ] {
        let (ended, written) = load("a.csv", text.as_bytes(), words);
        assert_eq!((ended.code, written), (Some(code), Vec::new()), "{text}: {ended:?}");
        assert!(ended.stderr.contains(said), "{text}: {ended:?}");
    }
    let (ended, written) = load("a.ndjson", b"{\"id\":1}\n{\"price\":\"1,5 kg\"}\n", &[]);
    assert_eq!((ended.code, written), (Some(8), Vec::new()), "{ended:?}");
    assert!(
        ended.stderr.contains("a.ndjson:2: column price: \"1,5 kg\" is not a number"),
        "{ended:?}"
    );
    let home = home();
    fs::write(home.path().join("a.csv"), "id\n1\n").unwrap();
    let ended = run(&home, &["load", "a.csv", "--host", &node(COLUMNS).address]);
    assert!(ended.code == Some(2) && ended.stderr.contains("--table"), "{ended:?}");
}

#[test]
fn a_blob_column_accepts_base64_from_json() {
    let (home, node) = (home(), node(&[["id", "INTEGER"], ["picture", "BLOB"]]));
    fs::write(home.path().join("a.ndjson"), "{\"picture\":\"AP8=\"}\n{\"picture\":\"a cat\"}\n")
        .unwrap();
    let words = ["load", "a.ndjson", "--table", "t", "--host", &node.address];
    let ended = run(&home, &words);
    assert_eq!((ended.code, written(&node)), (Some(8), Vec::new()), "{ended:?}");
    assert!(ended.stderr.contains("a.ndjson:2: column picture holds BLOBs"), "{ended:?}");
    assert_eq!(run(&home, &[&words[..], &["--mixed"]].concat()).code, Some(0));
    assert_eq!(written(&node), ["(picture) [0,255]", "(picture) \"a cat\""]);
}

#[test]
fn many_rows_share_one_statement() {
    let csv: String = (0..2000).map(|id| format!("{id},n{id}\n")).collect();
    let csv = format!("id,name\n{csv}");
    let lines: Vec<_> = (0..2000).map(|id| json!({ "id": id, "name": "n" }).to_string()).collect();
    for (name, text, words) in [
        ("a.csv", csv.clone(), &[][..]),
        ("a.csv", csv, &["--rejects", "rejected.csv"]),
        ("a.ndjson", lines.join("\n"), &[]),
        ("a.json", format!("[{}]", lines.join(",")), &[]),
    ] {
        let (home, node) = (home(), node(COLUMNS));
        fs::write(home.path().join(name), text).unwrap();
        let all = [&["load", name, "--table", "t", "--host", &node.address], words].concat();
        let ended = run(&home, &all);
        assert!(ended.stderr.starts_with("2000 rows inserted"), "{name}: {ended:?}");
        assert_eq!(written(&node).len(), 2000, "{name}");

        let requests = requests(&node);
        assert_eq!(requests.iter().map(Vec::len).collect::<Vec<_>>(), [10, 10], "{name}");
        let texts = requests.iter().flatten().map(|statement| statement[0].as_str().unwrap());
        assert!(texts.map(str::len).sum::<usize>() < 7 * 2000, "{name}");
    }
}

#[test]
fn rows_go_singly_only_while_the_server_rejects_some() {
    let (home, node) = (home(), node(COLUMNS));
    let names = ["a", "bad", "c", "bad", "e", "f", "g", "h"];
    fs::write(home.path().join("a.csv"), format!("name\n{}\n", names.join("\n"))).unwrap();
    let words = ["load", "a.csv", "--table", "t", "--batch", "2", "--host", &node.address];
    let ended = run(&home, &[&words[..], &["--rejects", "rejected.csv"]].concat());
    for part in ["a.csv:3: CHECK", "a.csv:5: CHECK", "6 rows inserted"] {
        assert!(ended.stderr.contains(part), "{part}: {ended:?}");
    }
    assert_eq!(requests(&node).iter().map(Vec::len).collect::<Vec<_>>(), [1, 2, 2, 2, 1]);
}

#[test]
fn a_rejected_row_stops_the_load_with_advice_to_resume() {
    let text = b"id,name\n1,a\n2,b\n3,c\n4,bad\n5,e\n";
    let (ended, written) = load("a.csv", text, &["--batch", "2"]);
    assert_eq!((ended.code, written.len()), (Some(3), 4), "{ended:?}");
    let expected = "a.csv:5: CHECK constraint failed: b. The rows up to line 3 are in the table, and no later ones: resume \
                    with --skip-rows 2";
    assert!(ended.stderr.contains(expected), "{ended:?}");
    let (ended, written) = load("a.csv", text, &["--skip-rows", "4"]);
    assert_eq!((ended.code, written), (Some(0), vec!["(id,name) 5 \"e\"".to_owned()]), "{ended:?}");
    let (ended, _) = load("a.csv", b"id,name\n1,bad\n", &[]);
    assert!(ended.stderr.contains("No row was inserted"), "{ended:?}");
}

#[test]
fn rejected_rows_are_saved_with_the_reason_and_can_be_reloaded() {
    for (name, text, refused, fixed) in [
        (
            "a.csv",
            "\u{feff}id;name;price\r\n1;\"a\r\nb\";1,5\r\n2;bad;2,5\r\n3\r\n4;d;\r\n",
            "\u{feff}_rejected;id;name;price\n\"CHECK constraint failed: b\";2;bad;2,5\n\"the row has 1 value instead of 3; use --ragged if the rows differ in length\";3\n",
            "(id,name,price) 2 \"good\" \"2.5\"",
        ),
        (
            "a.ndjson",
            "{\"id\":1}\n{\"id\":2,\"name\":\"bad\"}\n{\"id\":3,\"x\":1}\n",
            "{\"_rejected\":\"CHECK constraint failed: b\",\"id\":2,\"name\":\"bad\"}\n\
             {\"_rejected\":\"table t has no column \\\"x\\\"; its columns are: id, name, price\",\"id\":3,\"x\":1}\n",
            "(id,name) 2 \"good\"",
        ),
    ] {
        let (home, node) = (home(), node(COLUMNS));
        let path = |name: &str| home.path().join(name);
        fs::write(path(name), text).unwrap();
        let rejects = format!("refused-{name}");
        let words = ["load", name, "--table", "t", "--host", &node.address, "--rejects", &rejects];
        let ended = run(&home, &words);
        assert_eq!(ended.code, Some(3), "{ended:?}");
        assert!(ended.stderr.contains("2 rows rejected"), "{ended:?}");
        let found = fs::read_to_string(path(&rejects)).unwrap();
        assert_eq!(found, refused);
        let good = found.lines().filter(|line| !line.contains("\"x\"") && !line.ends_with(";3"));
        fs::write(path(&rejects), good.collect::<Vec<_>>().join("\n").replace("bad", "good"))
            .unwrap();
        let ended = run(&home, &["load", &rejects, "--table", "t", "--host", &node.address]);
        assert_eq!(ended.code, Some(0), "{ended:?}");
        assert_eq!(written(&node).pop().unwrap(), fixed);
    }
}

#[test]
fn an_unwritable_rejects_file_still_reports_the_progress() {
    let text = b"id,name\n1,a\n2,bad\n3,c\n4,bad\n5,e\n";
    let (ended, rows) = load("a.csv", text, &["--rejects", "none/bad.csv"]);
    assert_eq!((ended.code, rows.len()), (Some(1), 0), "{ended:?}");
    assert!(ended.stderr.contains("none/bad.csv cannot be written"), "{ended:?}");
    assert!(ended.stderr.contains("Nothing was changed"), "{ended:?}");

    // The directory is removed while the first batch is being inserted.
    let home = home();
    let folder = home.path().join("folder");
    fs::create_dir(&folder).unwrap();
    fs::write(home.path().join("a.csv"), text).unwrap();
    let node = Server::start(move |seen| {
        if seen.line.starts_with("POST /db/execute") {
            drop(fs::remove_dir(&folder));
        }
        play(seen, COLUMNS)
    });
    let words = ["load", "a.csv", "--table", "t", "--batch", "4", "--host", &node.address];
    let ended = run(&home, &[&words[..], &["--rejects", "folder/bad.csv"]].concat());
    assert_eq!((ended.code, written(&node).len()), (Some(1), 4), "{ended:?}");
    for part in ["cannot be written", "up to line 5 ", "at line 3, 5, and", "--skip-rows 4"] {
        assert!(ended.stderr.contains(part), "{part}: {ended:?}");
    }
}

#[test]
fn a_missing_table_is_previewed_and_created_on_request() {
    let (home, node) = (home(), node(COLUMNS));
    let text = "id;zip;price;day;card\n1;01234;1,50;2024-01-02;4111111111111111111\n2;99999;2;;\n";
    fs::write(home.path().join("a.csv"), text).unwrap();
    let words = ["load", "a.csv", "--table", "new", "--host", &node.address];
    let creation =
        r#"CREATE TABLE "new" ("id" INTEGER, "zip" TEXT, "price" REAL, "day" TEXT, "card" TEXT)"#;
    let ended = run(&home, &words);
    assert!(ended.code == Some(9) && ended.stderr.contains(creation), "{ended:?}");
    let ended = run(&home, &[&words[..], &["--dry-run"]].concat());
    assert_eq!(ended.code, Some(0), "{ended:?}");
    for part in
        [creation, "'01234'", "1.5 ", "2.0 ", "'2024-01-02'", "NULL", "2 rows would be inserted"]
    {
        assert!(ended.stdout.contains(part), "{part}: {}", ended.stdout);
    }
    assert_eq!(written(&node), [""; 0]);
    let ended = run(&home, &[&words[..], &["--create"]].concat());
    assert_eq!((ended.code, written(&node)[0].as_str()), (Some(0), creation), "{ended:?}");
    assert_eq!(written(&node).len(), 3);
    fs::write(home.path().join("t.csv"), "Prices of May\n\nid;price\n1;2,5\n").unwrap();
    let words = ["load", "t.csv", "--table", "p", "--create", "--host", &node.address];
    let ended = run(&home, &words);
    assert!(ended.code == Some(8) && ended.stderr.contains("t.csv:3: "), "{ended:?}");
    assert!(ended.stderr.contains("--header 3"), "{ended:?}");
    // Some programs quote every value.
    fs::write(home.path().join("q.csv"), "\"id\",\"amount\"\n\"1\",\"2.50\"\n\"2\",\"\"\n")
        .unwrap();
    let ended = run(&home, &["load", "q.csv", "--table", "q", "--host", &node.address]);
    assert!(ended.stderr.contains(r#"("id" INTEGER, "amount" REAL)"#), "{ended:?}");
    fs::write(home.path().join("q.csv"), "id,amount\n1,2.5\n2,123456789012345678\n").unwrap();
    let ended = run(&home, &["load", "q.csv", "--table", "q", "--host", &node.address]);
    assert!(ended.stderr.contains(r#""amount" NUMERIC)"#), "{ended:?}");
}

#[test]
fn an_interrupted_load_reports_its_exact_progress() {
    let (home, node) = (home(), node(COLUMNS));
    let rows: String = (0..20_000).map(|number| format!("{number}\n")).collect();
    fs::write(home.path().join("a.csv"), format!("id\n{rows}")).unwrap();
    let words = ["load", "a.csv", "--table", "t", "--batch", "1", "--host", &node.address];
    let child = program(home.path(), &words).stderr(Stdio::piped()).spawn().unwrap();
    deadline::wait_until(|| node.seen().len() >= 10);
    let kill = Command::new("kill").args(["-s", "INT", &child.id().to_string()]).status();
    assert!(kill.unwrap().success());
    let ended = Outcome::from(child.wait_with_output().unwrap());
    assert_eq!(ended.code, Some(130), "{ended:?}");
    let rows = written(&node).len();
    let expected = format!(
        "up to line {} are in the table, and no later ones: resume with --skip-rows {rows}",
        rows + 1
    );
    assert!(rows < 20_000 && ended.stderr.contains(&expected), "{rows}: {ended:?}");
}

/// A mock node that responds to no write. It has a leader unless `is_leaderless`.
fn holding_node(is_leaderless: bool, allows_readiness: bool) -> Server {
    Server::start(move |seen| {
        let is_probe = seen.body == br#"["SELECT 1"]"#;
        let no_leader = concat!(
            "503 Service Unavailable\nServer: rqd/",
            env!("CARGO_PKG_VERSION"),
            "\nX-Rq-Error: leader_not_found; outcome=not-done"
        );
        match seen.line.split('?').next().unwrap() {
            "POST /db/execute" | "POST /db/load" => vec![Step::Hold],
            "GET /readyz" if !allows_readiness => http_response("401 Unauthorized", ""),
            "GET /readyz" if is_leaderless => {
                http_response(no_leader, "[+]node ok\n[+]leader does not exist")
            }
            "POST /db/query" if is_probe && is_leaderless => {
                http_response(no_leader, "leader not found")
            }
            _ => play(seen, COLUMNS),
        }
    })
}

#[test]
fn tier2_a_load_reports_a_lost_leader_and_keeps_waiting() {
    let home = home();
    fs::write(home.path().join("a.csv"), "id\n1\n").unwrap();
    let said = |log: &str| fs::read_to_string(home.path().join(log)).unwrap();
    let cases = [
        ("working", false, true),
        ("restricted", false, false),
        ("lost", true, true),
        ("lost-restricted", true, false),
    ];
    let loads = cases.map(|(log, is_leaderless, allows_readiness)| {
        let node = holding_node(is_leaderless, allows_readiness);
        let words = ["load", "a.csv", "--table", "t", "--host", &node.address];
        let stderr = fs::File::create(home.path().join(log)).unwrap();
        let load = program(home.path(), &words).stderr(stderr).spawn().unwrap();
        (node, load)
    });

    for log in ["lost", "lost-restricted"] {
        deadline::wait_until(|| said(log).contains("still waiting: the cluster has no leader"));
    }
    // The batch can still commit when the quorum returns.
    for (_node, mut load) in loads {
        assert_eq!(load.try_wait().unwrap(), None);
        load.kill().unwrap();
        load.wait().unwrap();
    }
    assert!(!said("working").contains("leader") && !said("restricted").contains("leader"));
}
