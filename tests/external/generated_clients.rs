//! Clients that OpenAPI Generator makes from a node's description, with the manual's commands.
//!
//! Each scenario in `clients/openapi` receives the URL of a node with the empty table `t`. It inserts
//! a row, takes a backup, deletes the row, loads the backup, and reads the row again. The generated
//! code stays in the target directory, where `.ci/run` lints the scenarios against it.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, manual::block_with};

use crate::{
    Suite,
    clients::{install, need_python, place, source, tool},
    libsql::need_javascript,
    local_reads::node,
};

const GENERATOR: &str = "openapi/generator";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "clients::openapi_go",
            need: || tool(Command::new("go").arg("version")).and_then(|()| need_generator()),
            run: go,
        },
        Suite {
            name: "clients::openapi_python",
            need: || need_python("openapi/python").and_then(|()| need_generator()),
            run: python,
        },
        Suite {
            name: "clients::openapi_typescript",
            need: || need_javascript().and_then(|()| need_generator()),
            run: typescript,
        },
    ]
}

fn need_generator() -> Result<(), String> {
    install(GENERATOR, "artifact.txt", |place| {
        let artifact = fs::read_to_string(source(GENERATOR).join("artifact.txt")).unwrap();
        let mut maven = Command::new("mvn");
        maven.args(["--quiet", "--batch-mode", "dependency:copy", "-Dmdep.stripVersion"]);
        maven.arg(format!("-Dartifact={}", artifact.trim()));
        tool(maven.arg(format!("-DoutputDirectory={}", place.display())).current_dir(place))
    })
}

fn go() {
    round_trip("go", |directory, url| {
        // Without optimization, the client compiles faster.
        run(Command::new("go").args(["run", "-gcflags=scenario/...=-N -l", ".", url]), directory);
    });
}

fn python() {
    round_trip("python", |directory, url| {
        let mut python = Command::new(place("openapi/python").join("venv/bin/python"));
        run(python.env("PYTHONPATH", "rq").args(["scenario.py", url]), directory);
    });
}

fn typescript() {
    round_trip("typescript", |directory, url| {
        let modules = place("libsql_js").join("node_modules");
        let mut compiler = Command::new(node());
        compiler.arg(modules.join(".bin/tsc")).arg("--typeRoots").arg(modules.join("@types"));
        compiler.args(["--strict", "--skipLibCheck", "--module", "nodenext", "--types", "node"]);
        run(compiler.arg("scenario.ts"), directory);
        run(Command::new(node()).args(["scenario.js", url]), directory);
    });
}

/// Generates a client beside a copy of its scenario, calls `scenario`, and checks what is stored.
fn round_trip(language: &str, scenario: impl FnOnce(&Path, &str)) {
    let server = Node::start();
    server.execute(r#"["CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB, ratio, name, note)"]"#);
    let url = format!("http://{}", server.http_addr());
    let directory = place("openapi/generated").join(language);
    drop(fs::remove_dir_all(&directory));
    fs::create_dir_all(&directory).unwrap();
    for file in fs::read_dir(source("openapi").join(language)).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), directory.join(file.file_name())).unwrap();
    }
    fs::write(directory.join("openapi.json"), server.get("/openapi.json").text()).unwrap();

    let commands = block_with("connecting", "sh", "openapi-generator-cli");
    let command = commands.iter().find(|line| line.contains(&format!("-g {language}"))).unwrap();
    let mut generator = Command::new("java");
    generator.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-jar"]);
    generator.arg(place(GENERATOR).join("openapi-generator-cli.jar"));
    generator.args(command.split_whitespace().skip(1));
    generator
        .arg("--global-property=apiDocs=false,modelDocs=false,apiTests=false,modelTests=false");
    run(&mut generator, &directory);

    scenario(&directory, &url);
    assert_eq!(server.value("SELECT id || ' ' || quote(data) FROM t"), "9007199254740991 X'00FF'");
}

#[track_caller]
fn run(command: &mut Command, directory: &Path) {
    let output = command.current_dir(directory).output().unwrap();
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{command:?}: {}\n{stdout}{stderr}", output.status);
}
