//! What particular clients and ORMs need.

use serde_json::{Value, json};

use super::{Stream, execute, rejection, summary, transaction, with_table};
use crate::harness::Fixture;

fn post(fixture: &Fixture, path: &str, body: &Value) -> Value {
    fixture.post(path, &body.to_string()).text().parse().unwrap()
}

#[test]
fn version_1_runs_a_statement_or_a_batch() {
    let fixture = with_table(|_| {});
    let steps = transaction(0, "BEGIN", &["INSERT INTO t VALUES (7, 'a')"]);
    let batch = post(&fixture, "/v1/batch", &json!({ "batch": { "steps": steps } }));
    assert_eq!(batch["result"]["step_results"][1]["last_insert_rowid"], "7");
    assert_eq!(
        summary(&post(&fixture, "/v1/execute", &execute("SELECT * FROM t"))["result"]),
        "7,a"
    );
    let duplicate = execute("INSERT INTO t VALUES (8, 'a')").to_string();
    rejection(&fixture.post("/v1/execute", &duplicate), 400, "SQLITE_CONSTRAINT");
    rejection(
        &fixture.post("/codes/extended/v1/execute", &duplicate),
        400,
        "SQLITE_CONSTRAINT_UNIQUE",
    );
    rejection(&fixture.post("/v1/batch", &duplicate), 400, "INVALID_REQUEST");
}

#[test]
fn options_in_the_url_combine() {
    let fixture = with_table(|_| {});
    let body = json!({ "requests": [execute("PRAGMA foreign_keys"), execute("BEGIN DEFERRED")] });
    for (options, foreign_keys, locks) in [
        ("/foreign-keys/on", "1", false),
        ("/foreign-keys/node/", "0", false),
        ("/begin/immediate/level/none/foreign-keys/off", "0", true),
    ] {
        let response = post(&fixture, &format!("{options}/v2/pipeline"), &body);
        assert_eq!(summary(&response["results"][0]["response"]["result"]), foreign_keys);
        assert_eq!(fixture.get("/db/transactions").text().contains(r#""holds_lock":true"#), locks);
    }
    let response = fixture.post("/begin/now/v2/pipeline", &body.to_string());
    assert!(rejection(&response, 400, "INVALID_REQUEST").contains("deferred or immediate"));
    assert!(
        rejection(&fixture.post("/begin/v2/pipeline", "{}"), 404, "NOT_FOUND")
            .contains("final slash")
    );
}

#[test]
fn an_unpaired_surrogate_becomes_the_replacement_character() {
    let fixture = with_table(|_| {});
    let body = r#"{"stmt":{"sql":"SELECT '\ude00', ?","args":[{"type":"text","value":"\\ud83d \ud83d\ud83d\ude00\uD83D"}]}}"#;
    let response: Value = fixture.post("/v1/execute", body).text().parse().unwrap();
    assert_eq!(summary(&response["result"]), "\u{fffd},\\ud83d \u{fffd}\u{1f600}\u{fffd}");
}

#[test]
fn alter_column_to_works_beside_the_forms_of_sqlite() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&[r#"ALTER TABLE t ALTER COLUMN "v" TO "v" TEXT UNIQUE DEFAULT 'b'"#]);
    stream.all(&["ALTER TABLE t ALTER COLUMN v SET NOT NULL", "ALTER TABLE t RENAME v TO w"]);
}
