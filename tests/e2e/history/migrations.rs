//! Migrations are listed and undone through the commands. The engine's tests cover the planner.

#[path = "../../../crates/engine/rq-sqlite/tests/apply/undo/oracle.rs"]
mod oracle;

use std::{fs, thread};

use rq_tests::{Node, cluster::Cluster, wait_until};
use serde_json::json;

use self::oracle::{Subject, UndoResult};
use super::{contents, listed, undo, undo_with, write};
use crate::desk::{Desk, after};

const SCHEMA: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, phone TEXT);
    CREATE TABLE posts (id INTEGER PRIMARY KEY, author REFERENCES users ON DELETE CASCADE);
    INSERT INTO users VALUES (1, 'ada', '111'), (2, 'bob', '222'); INSERT INTO posts VALUES (1, 1), (2, 2)";

/// Forgets to copy `phone`, and adds `seen`.
const REBUILD: &str = "
    CREATE TABLE new_users (id INTEGER PRIMARY KEY, name TEXT, phone TEXT, seen DEFAULT CURRENT_TIMESTAMP);
    INSERT INTO new_users (id, name) SELECT id, name FROM users;
    DROP TABLE users;
    ALTER TABLE new_users RENAME TO users";

/// A node, and the commands that operate on it.
struct Installation {
    node: Node,
    desk: Desk,
}

impl Installation {
    fn new() -> Self {
        let (node, mut desk) = (Node::builder().flags(["-fk"]).start(), Desk::new());
        desk.connect(&node);
        Self { node, desk }
    }
}

impl Subject for Installation {
    fn reset(&mut self) {
        *self = Self::new();
    }

    fn try_write(&mut self, sql: &str) -> Result<String, String> {
        let response = self.node.post("/db/execute?transaction", json!([sql]).to_string());
        let id = response.header("x-rq-write").filter(|_| response.header("x-rq-error").is_none());
        id.map(str::to_owned).ok_or_else(|| response.text())
    }

    fn try_texts(&mut self, sql: &str) -> Option<Vec<String>> {
        let result =
            self.node.post("/db/query", json!([sql]).to_string()).json()["results"][0].take();
        let rows = result["values"].as_array().into_iter().flatten();
        result["error"]
            .is_null()
            .then(|| rows.map(|row| row[0].as_str().unwrap().to_owned()).collect())
    }

    fn undo(&mut self, arguments: &str) -> UndoResult {
        let (code, text) = self.desk.run(&format!("rqctl undo {arguments} --yes"));
        assert!([0, 11].contains(&code), "{text}");
        let mut advice = Vec::new();
        for line in text.lines().map(str::trim).filter(|line| code == 11 && line.starts_with("To "))
        {
            match line.split_once(", add ") {
                Some((_, options)) => advice.push(format!("{arguments} {options}")),
                None => advice.push(after(line, "run: rqctl undo ").to_owned()),
            }
        }
        let redo = text.split_once("To undo: rqctl undo ");
        let id = redo.and_then(|(_, rest)| rest.split_whitespace().next()).map(str::to_owned);
        UndoResult { id, text, advice }
    }
}

#[test]
fn random_migrations_are_undone_exactly_or_refused_with_advice_that_works() {
    oracle::search(&mut Installation::new(), &mut Installation::new(), 12);
}

#[test]
fn a_refusal_prints_the_three_ways_back() {
    let mut installation = Installation::new();
    installation.write(SCHEMA);
    let id = installation.write(REBUILD);
    let later = installation.write("INSERT INTO users (name, phone) VALUES ('eve', '333')");
    let refusal = installation.undo(&id);
    assert!(
        refusal.text.contains(&format!("write {later} later changed users.seen")),
        "{refusal:?}"
    );
    assert!(!refusal.text.contains("new_users"), "{refusal:?}");
    let both = "SELECT group_concat(phone) || ' ' || (SELECT count(*) FROM posts) FROM users";
    let expected = [
        ("--set-aside", both, "111,222,333 2"),
        ("--table posts --table users", both, "111,222,333 2"),
        ("--as posts_lost", "SELECT group_concat(author) FROM posts_lost", "1,2"),
        ("--as users_lost", "SELECT group_concat(phone) FROM users_lost", "111,222"),
    ];
    assert_eq!(refusal.advice.len(), expected.len(), "{refusal:?}");
    for (advice, (options, query, result)) in refusal.advice.iter().zip(expected) {
        assert!(advice.contains(options), "{advice}");
        let undone = installation.undo(advice);
        assert_eq!(installation.texts(query), [result], "{undone:?}");
        undo(&installation.node, &undone.id.unwrap());
    }
    for (line, code, text) in [
        ("rqctl history --schema", 0, "Lost: 2 values of users.phone, 2 rows of posts"),
        ("rqsh -c '.writes users --schema'", 0, "table users: added column seen"),
        (
            &format!("rqsh --yes -c '.undo {id}'"),
            11,
            &format!("run: .undo {id} --table users --as users_lost"),
        ),
        (&format!("rqctl undo {id} --as copy"), 2, "--table"),
        (
            &format!("rqctl undo {id} --as copy --table users --table posts"),
            2,
            "exactly one --table",
        ),
        (&format!("rqctl undo {id} --as sqlite_copy --table users --yes"), 11, "reserved"),
        (&format!("rqctl undo {id} --as 'a\"; DROP TABLE posts' --table users --yes"), 0, "2 rows"),
        (
            "rqsh --yes -c 'ALTER TABLE users DROP name' -c .undo -c 'SELECT name FROM users'",
            0,
            "eve",
        ),
    ] {
        installation.desk.expect(line, code, text);
    }
}

#[test]
fn the_advice_for_a_required_column_fills_it_and_warns_of_revived_data() {
    let mut installation = Installation::new();
    installation.write("CREATE TABLE login (id INTEGER PRIMARY KEY, hash TEXT NOT NULL); INSERT INTO login VALUES (1, 'h')");
    let id = installation
        .write("CREATE TABLE secret AS SELECT * FROM login; ALTER TABLE login DROP hash");
    installation.write("INSERT INTO login VALUES (2); DELETE FROM secret");
    for (options, text) in [
        ("hash=x", "use TABLE.COLUMN=VALUE"),
        ("login.hash=x --fill login.hash=y", "twice"),
        ("login.hash=x --table login", "cannot be used with"),
    ] {
        installation.desk.expect(&format!("rqctl undo {id} --fill {options}"), 2, text);
    }
    let refusal = installation.undo(&id);
    assert!(refusal.text.contains("old values come back"), "{refusal:?}");
    let undone = installation.undo(&refusal.advice[0]);
    assert!(undone.text.contains("inserted later get '' in login.hash"), "{undone:?}");
    assert_eq!(installation.texts("SELECT hash FROM login"), ["h", ""]);
}

#[test]
fn advice_to_skip_all_rows_says_that_it_restores_nothing() {
    let mut installation = Installation::new();
    installation.write(SCHEMA);
    let id = installation.write("ALTER TABLE users DROP phone; ALTER TABLE users ADD phone");
    installation.write("UPDATE users SET phone = ''");
    let refusal = installation.undo(&id);
    assert!(refusal.text.contains("without restoring any old value"), "{refusal:?}");
}

#[test]
fn an_undo_is_done_if_its_node_dies_at_the_prompt() {
    let (mut cluster, desk) = (Cluster::builder(3).start(), Desk::new());
    let victim = cluster.a_follower();
    let survivor = (victim + 1) % 3;
    write(cluster.node(victim), SCHEMA);
    let id = write(cluster.node(victim), "ALTER TABLE users DROP phone");
    let hosts = [victim, survivor].map(|node| cluster.node(node).http_addr().to_owned()).join(",");
    let command = format!(
        "timeout 120 sh -c 'until [ -e killed ]; do sleep 0.1; done; echo y' |
         script -qefc 'rqctl --host {hosts} undo {id}' screen"
    );
    thread::scope(|scope| {
        scope.spawn(|| desk.expect(&command, 0, "To undo"));
        wait_until("the prompt is shown", || {
            fs::read_to_string(desk.path("screen")).is_ok_and(|screen| screen.contains("[y/N]"))
        });
        cluster.kill(victim);
        fs::write(desk.path("killed"), "").unwrap();
    });
    assert_eq!(cluster.node(survivor).value("SELECT count(phone) FROM users"), 2);
}

#[test]
fn a_restore_is_done_if_its_node_restarts_at_the_prompt() {
    let (mut node, desk) = (Node::start(), Desk::new());
    write(&node, SCHEMA);
    let rqctl = format!("rqctl --host {}", node.http_addr());
    desk.expect(&format!("{rqctl} backup create old.db"), 0, "old.db");
    write(&node, "ALTER TABLE users DROP phone");
    let command = format!(
        "timeout 120 sh -c 'until [ -s reply ]; do sleep 0.1; done; cat reply' |
         script -qefc '{rqctl} restore run old.db' screen"
    );
    let screen = || fs::read_to_string(desk.path("screen")).unwrap_or_default();
    thread::scope(|scope| {
        scope.spawn(|| desk.expect(&command, 0, "old.db"));
        wait_until("the prompt is shown", || screen().contains(" to continue"));
        node.kill();
        node.restart();
        let prompt = screen();
        let cluster_id = prompt.rsplit("Type ").next().unwrap().split(' ').next().unwrap();
        fs::write(desk.path("reply"), format!("{cluster_id}\n")).unwrap();
    });
    assert_eq!(node.value("SELECT count(phone) FROM users"), 2);
}

#[test]
fn a_short_script_is_recorded_whatever_its_transactions() {
    let Installation { node, desk } = Installation::new();
    write(&node, SCHEMA);
    let before = contents(&node);
    for (start, end) in [
        (
            "PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF",
            "PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF",
        ),
        ("BEGIN; PRAGMA defer_foreign_keys = 1", "COMMIT; PRAGMA user_version = 2"),
        ("SAVEPOINT migration", "RELEASE migration"),
    ] {
        fs::write(desk.path("migration.sql"), format!("{start}; {REBUILD}; {end};")).unwrap();
        desk.ok("rqctl load migration.sql --yes");
        assert_ne!(contents(&node), before);
        undo(&node, &desk.ok("rqctl history --limit 1 -o name --quiet"));
        assert_eq!(contents(&node), before, "{start}");
    }
    let orphan = "PRAGMA defer_foreign_keys=ON; INSERT INTO posts VALUES (3, 9); PRAGMA defer_foreign_keys=OFF;";
    assert!(node.post("/db/load", orphan).text().contains("FOREIGN KEY"));
    assert_eq!(contents(&node), before);
}

#[test]
fn the_schema_is_not_rolled_back_past_unrecorded_writes() {
    let mut installation = Installation::new();
    installation.write(SCHEMA);
    let id = installation.write("ALTER TABLE users DROP phone");
    installation.node.post("/db/load", "VACUUM; DELETE FROM users WHERE id = 2;");
    let refusal = installation.undo(&format!("{id} --confirm={id}"));
    assert!(refusal.text.contains("cannot be rolled back"), "{refusal:?}");
    installation.undo(&refusal.advice[0]);
    assert_eq!(installation.texts("SELECT phone FROM users_lost"), ["111", "222"]);
}

#[test]
fn a_new_leader_rolls_back_once_and_all_members_have_the_same_pages() {
    let mut cluster = Cluster::builder(3).flags(["-fk"]).start();
    let follower = cluster.a_follower();
    write(cluster.node(follower), SCHEMA);
    let before = contents(cluster.node(follower));
    let id =
        write(cluster.node(follower), &format!("{REBUILD}; ALTER TABLE users RENAME TO people"));
    let leader = cluster.wait("there is no leader", || cluster.leader());
    cluster.kill(leader);
    let node = cluster.node((leader + 1) % 3);
    let [first, second] = [(); 2].map(|()| undo_with(node, &[&id], json!({ "token": "once" })));
    assert_eq!((&first["outcome"], &first["id"]), (&json!("done"), &second["id"]));
    assert_eq!(listed(node, &id)["undone_by"], first["id"]);
    assert_eq!(contents(node), before);
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    cluster.assert_equal_images();
}
