//! Runs the examples of the manual's page on local reads that need Python or a second user.

use std::{env, fs, os::unix::process::CommandExt as _, process::Command};

use rq_tests::{Node, binaries::workspace_root};

use crate::{Suite, clients::tool, desk::Desk, sqlite_reader::SqliteReader};

/// The ID of the user `nobody`.
const READER_USER: u32 = 65534;

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "local_reads::another_user_reads_the_followed_file",
            need: || tool(Command::new("sqlite3").arg("-version").uid(READER_USER)),
            run: another_user,
        },
        Suite {
            name: "local_reads::python",
            need: || tool(Command::new("python3").arg("--version")),
            run: || run("python", &["python3", "-"], "from Python"),
        },
    ]
}

/// The Node.js binary. `NODE_PROGRAM` can name a newer one than that on the `PATH`.
pub(crate) fn node() -> String {
    env::var("NODE_PROGRAM").unwrap_or_else(|_| "node".to_owned())
}

/// Checks that [`node`] has the version that the project requires.
pub(crate) fn need_current_node() -> Result<(), String> {
    let is_current = "process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)";
    tool(Command::new(node()).args(["-e", is_current]))
        .map_err(|error| format!("Node.js 26 or later is required; set NODE_PROGRAM ({error})"))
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

/// A member of the follower's group can read `archive.sqlite` after the manual's commands.
fn another_user() {
    let desk = Desk::new();
    let write = |sql: &str| {
        desk.ok(&format!(
            "sqlite3 app.db '{sql}'; rqctl archive watch app.db archive --once --enable-wal"
        ));
    };
    write("CREATE TABLE t AS SELECT 1 AS n");
    let flags = ["-follow-archive", &desk.name("archive"), "-archive-interval", "20ms"];
    let mut follower = Node::builder().directory(&desk.path("follower")).flags(flags).start();
    desk.ok("chmod 755 .");

    let group = rustix::process::getegid().as_raw();
    let as_reader = |command: &mut Command| {
        command.uid(READER_USER).gid(group).current_dir(desk.path(""));
    };
    let run_once = |file: &str, sql: &str| {
        let mut shell = Command::new("sqlite3");
        as_reader(&mut shell);
        tool(shell.args(["-init", "/dev/null", &format!("follower/{file}"), sql]))
    };
    let query = "SELECT n FROM t";
    assert!(run_once("archive.sqlite", query).is_err());

    // The commands grant neither writes nor access to other files.
    let page = fs::read_to_string(workspace_root().join("man/local-reads.md")).unwrap();
    for line in page.lines().filter(|line| line.starts_with("$ chmod ")) {
        desk.ok(line.trim_start_matches("$ "));
    }
    run_once("archive.sqlite", query).unwrap();
    assert!(run_once("archive.sqlite", "DELETE FROM t").unwrap_err().contains("readonly"));
    assert!(run_once("db.sqlite", "SELECT 1 FROM sqlite_schema").is_err());

    let file = desk.path("follower/archive.sqlite");
    let mut reader = SqliteReader::open_with(&file, as_reader);
    assert_eq!(reader.query(query), "1");
    write("ALTER TABLE t ADD text; UPDATE t SET n = 2; VACUUM");
    reader.wait_for(query, "2");

    // The permissions survive a shutdown and a crash.
    assert_eq!(follower.stop(), 0);
    follower.restart();
    write("UPDATE t SET n = 3");
    reader.wait_for(query, "3");
    follower.kill();
    follower.restart();
    write("UPDATE t SET n = 4");
    reader.wait_for(query, "4");
    SqliteReader::open_with(&file, as_reader).wait_for(query, "4");
}
