//! Runs the example program of the manual's page on local reads, which writes through a node and reads its file.

use std::{env, fs, process::Command};

use rq_tests::{Node, binaries::workspace_root};

use crate::{Suite, clients::tool};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![Suite {
        name: "local_reads::python",
        need: || tool(Command::new("python3").arg("--version")),
        run: || run("python", &["python3", "-"], "from Python"),
    }]
}

/// The Node.js binary. `NODE_PROGRAM` can name a newer one than that on the `PATH`.
pub(crate) fn node() -> String {
    env::var("NODE_PROGRAM").unwrap_or_else(|_| "node".to_owned())
}

/// Runs the page's example in this language next to a node.
fn run(kind: &str, interpreter: &[&str], expected: &str) {
    let page = fs::read_to_string(workspace_root().join("man/local-reads.md")).unwrap();
    let program = page.split("```").find_map(|block| block.strip_prefix(&format!("{kind}\n")));
    let node = Node::start();
    node.execute(r#"["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)"]"#);
    let (_, port) = node.http_addr().rsplit_once(':').unwrap();
    let file = node.directory().join("db.sqlite");
    let program =
        program.unwrap().replace("4001", port).replace("node1/db.sqlite", file.to_str().unwrap());
    let path = node.directory().with_file_name(format!("program.{kind}"));
    fs::write(&path, program).unwrap();
    let (first, others) = interpreter.split_first().unwrap();
    let input = fs::File::open(&path).unwrap();
    let output = Command::new(first).args(others).stdin(input).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(printed.trim(), expected, "{}", String::from_utf8_lossy(&output.stderr));
}
