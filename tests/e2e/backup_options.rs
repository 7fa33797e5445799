//! Backups with exclusions, pins and permissions.

use rq_tests::Node;

use crate::desk::Desk;

const PARTIAL: &str = "--exclude-table tokens --exclude-rows 'my users' --exclude-rows search";

fn start() -> (Desk, Node) {
    let (mut desk, node) = (Desk::new(), Node::start());
    desk.connect(&node);
    desk.ok(
        "mkdir b; rqsh -c \"CREATE TABLE [my users] (id INTEGER PRIMARY KEY, name);
         CREATE TABLE orders (user REFERENCES [my users] ON DELETE CASCADE);
         CREATE TRIGGER cleanup AFTER DELETE ON [my users] BEGIN DELETE FROM orders; END;
         CREATE TABLE tokens AS SELECT 'hunter2' AS token; CREATE VIRTUAL TABLE search USING fts5(text);
         INSERT INTO [my users] VALUES (1, 'hunter2'); INSERT INTO orders VALUES (1);
         INSERT INTO search VALUES ('hunter2'); CREATE INDEX names ON [my users] (name); ANALYZE\"",
    );
    (desk, node)
}

#[test]
fn excluded_data_is_in_no_format_and_the_rest_is_untouched() {
    let (desk, node) = start();
    let counts = "SELECT count(*) FROM orders; SELECT count(*) FROM [my users]; SELECT count(*) FROM sqlite_schema WHERE name IN ('tokens', 'cleanup')";
    for (name, format) in [("a.db", "sqlite"), ("b.db.gz", "delete"), ("c.sql.zst", "sql")] {
        desk.ok(&format!(
            "rqctl backup create {name} --format {format} {PARTIAL} --limit-rate 1MB"
        ));
        desk.expect(
            &format!("rm -f out.db; rqctl restore run {name} --to out.db"),
            0,
            "is a partial backup, without table tokens",
        );
        assert_eq!(
            desk.ok(&format!("sqlite3 out.db \"{counts}\"; grep -c hunter2 out.db || true")),
            "1\n0\n1\n0"
        );
    }
    desk.expect("rqctl backup create d.db --exclude-rows user", 9, "no table named user");
    assert!(!desk.path("d.db").exists());
    assert_eq!(node.value("SELECT count(*) FROM tokens"), 1);
}

#[test]
fn a_partial_backup_never_counts_as_a_full_one() {
    let (desk, _node) = start();
    desk.ok(&format!("rqctl backup create b/ {PARTIAL}"));
    desk.expect("rqctl restore run b/ --to out.db", 11, "has no full backup");
    desk.expect("rqctl backup create b/ --max-age 1h", 0, "SHA-256");
    desk.expect(&format!("rqctl backup create b/ --max-age 1h {PARTIAL}"), 0, "nothing to do");
    desk.ok(&format!(
        "rqctl backup create b/; rqctl backup create b/ {PARTIAL}; rqctl backup create b/ {PARTIAL}"
    ));
    desk.expect("rqctl backup prune b/ --keep-last 2 --yes", 0, "1 backup removed");
    desk.expect("rqctl backup list b/", 0, "partial");
    desk.expect(
        "rqctl restore run b/ --to out.db; sqlite3 out.db 'SELECT * FROM tokens'",
        0,
        "hunter2",
    );
}

#[test]
fn a_pinned_backup_is_not_pruned() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/1.db --file-mode 640; rqctl backup pin b/; rqctl backup create b/2.db");
    assert_eq!(desk.ok("stat -c %a b/1.db b/1.db.manifest.json b/2.db"), "640\n640\n600");
    let prune = "rqctl backup prune b/ --keep-hourly 1 --keep-yearly 1 --yes";
    desk.expect(&format!("{prune}; test -e b/1.db"), 0, "pinned");
    desk.expect(&format!("rqctl backup unpin b/1.db; {prune}; test ! -e b/1.db"), 0, "yearly");
    desk.expect("rqctl backup pin b/1.db", 9, "b/1.db");
    for flags in ["- --file-mode 640", "b/ --file-mode 4755", "b/ --limit-rate 0"] {
        desk.expect(&format!("rqctl backup create {flags}"), 2, "");
    }
}

#[test]
fn no_kind_of_search_index_keeps_excluded_words() {
    let (desk, node) = start();
    let mut sql = "CREATE VIEW shown AS SELECT rowid, token FROM tokens;".to_owned();
    for (name, module) in [
        ("a", "fts5(token, content=Tokens)"),
        ("b", "fts4(token, content=tokens)"),
        ("c", "fts5(token, content=shown)"),
        ("d", "fts5(token, content='')"),
        ("e", "fts4(token, content='')"),
        ("f", "fts3(token)"),
        ("g", "fts5(token)"),
    ] {
        sql += &format!("CREATE VIRTUAL TABLE {name} USING {module};");
        let key = if module.starts_with("fts5") { "rowid" } else { "docid" };
        sql += &format!("INSERT INTO {name} ({key}, token) VALUES (1, 'swordfish');");
    }
    sql +=
        "CREATE TRIGGER fill AFTER INSERT ON tokens BEGIN INSERT INTO [G] VALUES (new.token); END";
    node.execute(&serde_json::json!([sql, "ANALYZE"]).to_string());
    assert_eq!(node.value("SELECT token FROM f"), "swordfish");
    let flags =
        ["tokens", "search", "a", "d", "e", "f"].map(|name| format!("--exclude-rows {name}"));
    desk.ok(&format!("rqctl backup create part.db {}", flags.join(" ")));
    desk.expect("grep -c swordfish part.db", 1, "0");
}

#[test]
fn an_index_that_may_have_excluded_text_is_excluded_or_kept() {
    let (desk, _node) = start();
    desk.ok("rqsh -c \"CREATE TABLE posts (body); CREATE VIRTUAL TABLE both USING fts4(body);
         CREATE VIRTUAL TABLE bare USING fts5(body, content='');
         CREATE VIRTUAL TABLE of_posts USING fts5(body, content=posts);
         CREATE VIRTUAL TABLE by_trigger USING fts5(body);
         CREATE TRIGGER a AFTER INSERT ON tokens BEGIN INSERT INTO both VALUES (new.token); END;
         CREATE TRIGGER b AFTER INSERT ON posts BEGIN
             INSERT INTO both VALUES (new.body); INSERT INTO by_trigger VALUES (new.body); END;
         INSERT INTO tokens VALUES ('swordfish'); INSERT INTO posts VALUES ('public');
         INSERT INTO bare VALUES ('swordfish')\"");
    for option in ["--exclude-rows", "--exclude-table"] {
        let create = format!("rm -f b/*; rqctl backup create b/a.db --yes {option} tokens");
        desk.expect(&create, 11, "may also be in search, both, bare. ");
        assert_eq!(desk.ok("ls -A b"), "");

        let create = format!("{create} --keep-index Search --exclude-rows both");
        desk.expect(&create, 11, "may also be in bare. ");
        desk.expect(&format!("{create} --keep-index bear"), 9, "no table named bear");
        desk.ok(&format!("{create} --exclude-rows bare"));
        desk.expect("grep -c swordfish b/a.db", 1, "0");
        let kept = "sqlite3 b/a.db 'SELECT * FROM search, by_trigger'";
        assert_eq!(desk.ok(kept), "hunter2|public");
    }
    desk.expect("rqctl backup create c.db --keep-index search", 2, "requires --exclude");
}

#[test]
fn a_partial_backup_keeps_the_row_ids_and_the_journal_mode() {
    let (desk, _node) = start();
    desk.ok(
        "rqsh -c \"CREATE TABLE documents (text); INSERT INTO documents (rowid, text) VALUES (7, 'a'), (9, 'b');
         CREATE VIRTUAL TABLE words USING fts5(text, content=documents); INSERT INTO words (words) VALUES ('rebuild')\"",
    );
    for format in ["sqlite", "delete", "sql"] {
        let create = format!("rqctl backup create --force --format {format}");
        desk.ok(&format!("{create} full; {create} part {PARTIAL}"));
        desk.ok("cmp -n 20 full part; rm -f out.db; rqctl restore run part --to out.db");
        let search = r#"sqlite3 out.db "SELECT rowid, text FROM words WHERE words MATCH 'b'""#;
        assert_eq!(desk.ok(search), "9|b", "{format}");
    }
}

#[test]
fn the_companion_files_of_macos_are_no_backups() {
    let (desk, _node) = start();
    desk.ok(
        "rqctl backup create b/; cd b; for name in *; do head -c 4096 /dev/zero >._$name; done",
    );
    assert!(!desk.ok("rqctl backup list b/; rqctl restore run b/ --to out.db").contains("._"));
}

#[test]
fn the_directory_of_a_crashed_node_is_not_called_empty() {
    let (desk, mut node) = start();
    node.kill();
    desk.ok(&format!("rqctl restore run {} --to out.db", node.directory().display()));
    desk.expect("sqlite3 out.db 'SELECT * FROM tokens'", 0, "hunter2");
}
