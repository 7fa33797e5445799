//! Real migration tools run a bad migration, and the corrected one after an undo.
//!
//! Each tool has three stages. `initial` creates `users (id, name, phone)` and `posts (id, author)`.
//! `corrected` makes `name` NOT NULL, which takes a rebuild. `bad` also loses `phone`.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, binaries};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    Suite,
    clients::{need_go, need_python, place, source, tool},
    libsql::need_javascript,
    local_reads::node,
};

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite { name: "libsql::undo_of_drizzle", need: need_javascript, run: drizzle },
        Suite { name: "libsql::undo_of_prisma", need: need_javascript, run: prisma },
        Suite {
            name: "libsql::undo_of_alembic",
            need: || need_python("libsql_python"),
            run: alembic,
        },
        Suite { name: "libsql::undo_of_goose", need: || need_go("libsql_go"), run: goose },
        Suite {
            name: "libsql::rehearsal_of_go_tools",
            need: || need_go("libsql_go"),
            run: rehearsal_of_go_tools,
        },
    ]
}

fn drizzle() {
    undo_and_correct("libsql_js", |directory, arguments| {
        run_script("drizzle-migration.ts", directory, arguments);
    });
}

/// Prisma cannot migrate a remote database. `rqsh` sends each statement alone, and `load` all in one.
fn prisma() {
    for (program, words) in [
        (binaries::rqsh(), ["-c", ".read migration.sql"]),
        (binaries::rqctl(), ["load", "migration.sql"]),
    ] {
        undo_and_correct("libsql_js", |directory, arguments| {
            run_script("prisma-migration.ts", directory, arguments);
            tool(
                Command::new(program)
                    .args(words)
                    .args(["--yes", "--host", arguments[0]])
                    .current_dir(directory),
            )
            .unwrap();
        });
    }
}

fn run_script(file: &str, directory: &Path, arguments: [&str; 3]) {
    for file in [file, "scenario.ts"] {
        fs::copy(source("libsql_js").join(file), directory.join(file)).unwrap();
    }
    let mut script = Command::new(node());
    tool(script.args(["--experimental-wasm-modules", file]).args(arguments).current_dir(directory))
        .unwrap();
}

fn alembic() {
    undo_and_correct("libsql_python", |directory, arguments| {
        let mut python = Command::new(place("libsql_python").join("venv/bin/python"));
        python.arg("-B").arg(source("libsql_python").join("revisions.py"));
        tool(python.args(arguments).current_dir(directory)).unwrap();
    });
}

fn goose() {
    undo_and_correct("libsql_go", |directory, arguments| {
        let rebuild = |columns: &str| {
            format!(
                "CREATE TABLE new_users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, phone TEXT);
                 INSERT INTO new_users ({columns}) SELECT {columns} FROM users;
                 CREATE TABLE saved AS SELECT * FROM posts;
                 DROP TABLE users;
                 ALTER TABLE new_users RENAME TO users;
                 INSERT OR IGNORE INTO posts SELECT * FROM saved;
                 DROP TABLE saved;"
            )
        };
        let tables = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, phone TEXT);
                      CREATE TABLE posts (id INTEGER PRIMARY KEY, author REFERENCES users ON DELETE CASCADE);";
        let (file, sql) = match arguments[2] {
            "initial" => ("1_tables.sql", tables.to_owned()),
            "bad" => ("2_names.sql", rebuild("id, name")),
            _ => ("2_names.sql", rebuild("id, name, phone")),
        };
        fs::write(directory.join(file), format!("-- +goose Up\n{sql}\n")).unwrap();
        tool(Command::new(place("libsql_go").join("scenario")).arg(directory).args(arguments))
            .unwrap();
    });
}

/// The rehearsal of a file predicts whether its real tool loses rows, and its advice saves them.
fn rehearsal_of_go_tools() {
    let tidy = "PRAGMA foreign_keys = OFF;\nCREATE TABLE kept AS SELECT * FROM author;\n\
        DELETE FROM author;\nINSERT INTO author SELECT * FROM kept;\nDROP TABLE kept;\n";
    let block = format!("-- +goose StatementBegin\n{tidy}-- +goose StatementEnd\n");
    let opt_out = "-- +goose NO TRANSACTION\n-- +goose Up";
    for (name, header, sql, loses_rows) in [
        ("goose", "-- +goose Up", tidy, true),
        ("goose", opt_out, tidy, true),
        ("goose", opt_out, &block, false),
        ("sql-migrate", "-- +migrate Up", tidy, true),
        ("sql-migrate", "-- +migrate Up notransaction", tidy, true),
    ] {
        let (server, directory) = (Node::start(), TempDir::new().unwrap());
        server.execute(
            r#"["CREATE TABLE author (id INTEGER PRIMARY KEY)", "INSERT INTO author VALUES (1)",
                "CREATE TABLE book (author REFERENCES author ON DELETE CASCADE)", "INSERT INTO book VALUES (1)"]"#,
        );
        fs::write(directory.path().join("1_tidy.sql"), format!("{header}\n{sql}")).unwrap();
        let program = place("libsql_go").join("scenario").display().to_string();
        let rehearse = |arguments: &[&str]| {
            let mut rqctl = Command::new(binaries::rqctl());
            rqctl.args(["rehearse", "--strict", "--host", server.http_addr(), "--rqd"]);
            rqctl.arg(binaries::rqd()).args(arguments).current_dir(&directory).output().unwrap()
        };

        let imitated = rehearse(&["1_tidy.sql"]);
        let advises = String::from_utf8_lossy(&imitated.stdout).contains("{url}/foreign-keys/off/");
        assert_eq!((!imitated.status.success(), advises), (loses_rows, loses_rows), "{imitated:?}");
        let advised = rehearse(&["--", &program, ".", "{url}/foreign-keys/off/", "{token}", name]);
        assert!(advised.status.success(), "{advised:?}");

        let url = format!("http://{}", server.http_addr());
        tool(Command::new(&program).args([".", &url, "app:secret", name]).current_dir(&directory))
            .unwrap();
        assert_eq!(server.value("SELECT count(*) = 0 FROM book"), u8::from(loses_rows), "{header}");
    }
}

/// `migrate` receives a directory, and as arguments the URL, a token and the stage.
fn undo_and_correct(application: &str, migrate: impl Fn(&Path, [&str; 3])) {
    let (server, directory) = (Node::start(), TempDir::new_in(place(application)).unwrap());
    let url = format!("http://{}", server.http_addr());
    let migrate = |stage| migrate(directory.path(), [&url, "app:secret", stage]);
    let history = || server.get("/db/history").json()["writes"].as_array().unwrap().clone();
    let schema = || server.rows("SELECT sql FROM sqlite_schema ORDER BY name");
    migrate("initial");
    server.execute(r#"["INSERT INTO users VALUES (1, 'ada', '111'), (2, 'bob', '222')", "INSERT INTO posts VALUES (1, 1)"]"#);
    let (old_schema, old_writes) = (schema(), history().len());

    migrate("bad");
    let id = |write: &Value| write["id"].as_str().unwrap().to_owned();
    let ids: Vec<_> = history().iter().rev().skip(old_writes).map(id).collect();
    server.execute(r#"["INSERT INTO users (name) VALUES ('eve')", "UPDATE users SET name = 'rob' WHERE id = 2", "INSERT INTO posts VALUES (2, 3)"]"#);
    assert!(server.get("/db/history?schema").text().contains("2 values of users.phone"));
    let undo = |ids: &[String]| {
        Command::new(binaries::rqctl())
            .args(["undo", "--yes", "--host", &url])
            .args(ids)
            .output()
            .unwrap()
    };
    if ids.len() > 1 {
        let refusal = String::from_utf8(undo(&ids[1..2]).stderr).unwrap();
        assert!(
            refusal.contains(&format!("rqctl undo {} --host", ids.join(" "))),
            "{ids:?}: {refusal}"
        );
    }
    let output = undo(&ids);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(schema(), old_schema);

    migrate("corrected");
    assert_eq!(
        server.value("SELECT \"notnull\" FROM pragma_table_info('users') WHERE name = 'name'"),
        1
    );
    let rows = server.rows("SELECT name, phone, posts.id FROM users LEFT JOIN posts ON author = users.id ORDER BY users.id");
    assert_eq!(json!(rows), json!([["ada", "111", 1], ["rob", "222", null], ["eve", null, 2]]));
}
