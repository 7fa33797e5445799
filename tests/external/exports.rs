//! The console's CSV and JSON exports load back with the same values and types. Node.js runs the console's own code.

use std::{env, fs, process::Command};

use rq_tests::{
    Node, Random, RandomTable,
    binaries::{self, workspace_root},
};
use serde_json::json;

use crate::{Suite, clients::tool};

/// Writes both exports of the response in `response.json`.
const PROGRAM: &str = r#"
import { readFileSync, writeFileSync } from "node:fs";
import { asCsv, asJson, parse } from "./values.mjs";
const { columns, values } = parse(readFileSync("response.json", "utf8")).results[0];
writeFileSync("a.csv", asCsv(columns, values));
writeFileSync("a.json", asJson(columns, values));
"#;

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let need = || tool(javascript().args(["-e", "JSON.rawJSON('1')"]));
    vec![Suite { name: "exports::console", need, run }]
}

fn javascript() -> Command {
    Command::new(env::var("NODE_PROGRAM").unwrap_or_else(|_| "node".to_owned()))
}

fn run() {
    let (mut random, seed) = Random::from_environment(35);
    println!("RQ_SEED={seed}");
    let (node, directory) = (Node::start(), tempfile::tempdir().unwrap());
    let path = |name: &str| directory.path().join(name);
    let succeed = |command: &mut Command| {
        let output = command.current_dir(directory.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    let values = workspace_root().join("crates/server/rq-http/src/console/values.js");
    fs::copy(values, path("values.mjs")).unwrap();
    for round in 0..12 {
        let table = RandomTable::create(&node, &format!("t{round}"), false, &mut random);
        let query = json!([format!("SELECT * FROM {}", table.name)]).to_string();
        fs::write(path("response.json"), node.post("/db/query?exact", query).body).unwrap();
        succeed(javascript().args(["--input-type=module", "-e", PROGRAM]));
        for (format, flags) in [("csv", Vec::new()), ("json", table.json_flags())] {
            let (file, copy) = (format!("a.{format}"), format!("{format}{round}"));
            let words = ["load", &file, "--table", &copy, "--create", "--host", node.http_addr()];
            succeed(
                Command::new(binaries::rqctl())
                    .args(words)
                    .args(flags)
                    .env_clear()
                    .env("HOME", directory.path()),
            );
            let text = fs::read_to_string(path(&file)).unwrap();
            assert_eq!(table.contents(&node, &copy), table.contents(&node, &table.name), "{text}");
        }
    }
}
