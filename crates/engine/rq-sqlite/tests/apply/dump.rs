//! An SQL dump restores an identical database: in an engine, and in the `sqlite3` program if it is installed.

use std::{
    env, fs,
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use rq_sql::Outcome;
use rq_sqlite::{DumpError, OpenError, dump};
use rusqlite::{Connection, params_from_iter, types::ValueRef};
use tempfile::TempDir;

use crate::{
    harness::{Engine, execute},
    hostile::Rng,
};

/// A closed database file to be dumped.
struct SourceFile {
    folder: TempDir,
}

impl SourceFile {
    /// Creates the file with stock SQLite, in WAL mode.
    fn new(make: impl FnOnce(&Connection)) -> Self {
        // The first use of SQLite in this process must be an engine's.
        drop(Engine::new());
        let source = Self { folder: TempDir::with_prefix("rq dump?#%41é").unwrap() };
        let connection = Connection::open(source.path()).unwrap();
        make(&connection);
        connection.pragma_update(None, "journal_mode", "WAL").unwrap();
        connection.close().unwrap();
        source
    }

    fn with(sql: &str) -> Self {
        Self::new(|connection| connection.execute_batch(sql).unwrap())
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("source.db")
    }

    fn dump(&self, tables: Option<&[&str]>) -> String {
        let tables =
            tables.map(|names| names.iter().map(|&name| name.to_owned()).collect::<Vec<_>>());
        let mut text = Vec::new();
        dump(&self.path(), tables.as_deref(), &mut text).unwrap();
        String::from_utf8(text).unwrap()
    }

    /// Dumps the database, loads the dump into each target, and compares the results. Returns the dump.
    fn assert_round_trip(&self) -> String {
        let text = self.dump(None);
        let content = content(&self.path());
        assert_same(&content, &loaded_by_an_engine(&text), "an engine", &text);
        if let Some(other) = loaded_by_sqlite3(&text) {
            assert_same(&content, &other, "sqlite3", &text);
        }
        text
    }
}

fn assert_same(source: &[String], loaded: &[String], by: &str, text: &str) {
    for (line, (source, loaded)) in source.iter().zip(loaded).enumerate() {
        assert!(source == loaded, "line {line}, loaded by {by}:\n{source}\n{loaded}\n{text:.5000}");
    }
    assert_eq!(source.len(), loaded.len(), "loaded by {by}:\n{text:.5000}");
}

fn loaded_by_an_engine(text: &str) -> Vec<String> {
    let mut engine = Engine::new();
    for outcome in engine.run(execute(&[text])) {
        assert!(!matches!(outcome, Outcome::Error(_)), "{outcome:?}\n{text:.5000}");
    }
    let path = engine.database_options().path;
    content(&path)
}

/// `None` where the program is not installed.
#[expect(clippy::print_stdout, reason = "says what was not tested")]
fn loaded_by_sqlite3(text: &str) -> Option<Vec<String>> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("loaded.db");
    let child = Command::new("sqlite3").arg("-bail").arg(&path).stdin(Stdio::piped()).spawn();
    let mut child = match child {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            assert!(env::var_os("RQ_TEST_REQUIRE_ALL").is_none(), "sqlite3 is not installed");
            println!("sqlite3 is not installed: only an engine has loaded the text");
            return None;
        }
        child => child.unwrap(),
    };
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    assert!(child.wait().unwrap().success(), "{text:.5000}");
    Some(content(&path))
}

/// The whole content of a database as lines: the schema, the header fields, and each row with its exact values.
fn content(path: &Path) -> Vec<String> {
    let connection = Connection::open(path).unwrap();
    let list = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND name <> 'sqlite_schema' ORDER BY name";
    let mut lines = Vec::new();
    for question in [
        "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY type = 'trigger', type, name",
        "PRAGMA user_version",
        "PRAGMA application_id",
        "PRAGMA integrity_check",
    ] {
        lines.extend(query_value(&connection, question));
    }
    let mut names = connection.prepare(list).unwrap();
    let names = names.query_map([], |row| row.get::<_, String>(0)).unwrap();
    for name in names.map(Result::unwrap) {
        let table = quoted(&name);
        lines.push(table.clone());
        lines.extend(query_value(&connection, &format!("SELECT * FROM {table} NOT INDEXED")));
    }
    lines
}

fn query_value(connection: &Connection, question: &str) -> Vec<String> {
    let mut statement = connection.prepare(question).unwrap();
    let count = statement.column_count();
    let mut rows = statement.query([]).unwrap();
    let mut lines = Vec::new();
    while let Some(row) = rows.next().unwrap() {
        let value = |column| match row.get_ref(column).unwrap() {
            ValueRef::Real(real) => format!("{real:?} {:x}", real.to_bits()),
            ValueRef::Text(text) => format!("'{}'", text.escape_ascii()),
            ValueRef::Blob(blob) => format!("x'{}'", blob.escape_ascii()),
            other => format!("{other:?}"),
        };
        lines.push((0..count).map(value).collect::<Vec<_>>().join("|"));
    }
    lines
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

#[test]
fn the_dump_has_the_expected_layout() {
    let source = SourceFile::with(
        "CREATE TABLE shelf (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT); \
         CREATE TABLE book (title, price REAL, cover BLOB); \
         CREATE VIEW cheap AS SELECT title FROM book WHERE price < 20 -- in any currency\n; \
         CREATE TRIGGER sold AFTER DELETE ON book BEGIN SELECT 1; END; \
         CREATE INDEX by_title ON book (title); \
         INSERT INTO book VALUES ('Knots', 12, x'00ff'); INSERT INTO shelf VALUES (7, 'A'); \
         DELETE FROM shelf; ANALYZE; PRAGMA user_version = 3; PRAGMA application_id = -5",
    );
    let text = r#"PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE book (title, price REAL, cover BLOB);
INSERT INTO "book" VALUES('Knots',12.0,X'00FF');
CREATE TABLE shelf (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('shelf',7);
ANALYZE "sqlite_master";
INSERT INTO "sqlite_stat1" VALUES('book','by_title','1 1');
CREATE VIEW cheap AS SELECT title FROM book WHERE price < 20 -- in any currency
;
CREATE INDEX by_title ON book (title);
CREATE TRIGGER sold AFTER DELETE ON book BEGIN SELECT 1; END;
PRAGMA user_version=3;
PRAGMA application_id=-5;
COMMIT;
"#;
    assert_eq!(source.assert_round_trip(), text);
}

#[test]
fn every_kind_of_table_round_trips() {
    SourceFile::with(
        r#"CREATE TABLE "a ""b""
c" ("x""y" TEXT, "select", [in] DEFAULT 'it''s', `tick`);
           INSERT INTO "a ""b""
c" VALUES ('1', 1, 1.0, x'31'), (NULL, -9223372036854775808, 9e999, -9e999);
           CREATE TABLE computed (a, twice AS (a * 2), b, more AS (b || a) STORED NOT NULL);
           INSERT INTO computed VALUES (1, 2), (3, 'four');
           CREATE TABLE exact (i INT, r REAL, t TEXT, b BLOB, a ANY) STRICT;
           INSERT INTO exact VALUES (1, 2, '3', x'34', '5'), (1, 2, '3', x'34', 5.0);
           CREATE TABLE pairs (a, b, PRIMARY KEY (b DESC, a)) WITHOUT ROWID;
           INSERT INTO pairs VALUES (1, 2), (2, 1), (1, 1);
           CREATE TABLE child (p REFERENCES parent, CHECK (p > 0)); INSERT INTO child VALUES (5);
           CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (5), (-7);
           CREATE TABLE log (what);
           CREATE TRIGGER "on ""new""" AFTER INSERT ON PARENT BEGIN INSERT INTO log VALUES ('new; END'); END; "#,
    )
    .assert_round_trip();
}

#[test]
fn text_in_a_utf_16_database_round_trips() {
    SourceFile::with(
        "PRAGMA encoding = 'UTF-16le'; CREATE TABLE \"é\" (a); \
         INSERT INTO \"é\" VALUES ('€ 😀'), ('a' || char(0) || 'é'), ('a' || char(13, 10))",
    )
    .assert_round_trip();
}

#[test]
fn an_unterminated_comment_is_closed() {
    let source = SourceFile::with("CREATE VIEW one AS SELECT 1 /* the first");
    let text = source.dump(None);
    assert!(text.contains("SELECT 1 /* the first*/;\n"), "{text}");
    loaded_by_an_engine(&text);
}

#[test]
fn counters_of_dropped_tables_are_omitted() {
    let sql = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE t; \
               CREATE TABLE u (a /* not AUTOINCREMENT */ DEFAULT 'AUTOINCREMENT')";
    let text = SourceFile::with(sql).dump(None);
    assert!(!text.contains("sqlite_sequence"), "{text}");
    loaded_by_an_engine(&text);
}

const VIRTUAL: &str = "CREATE VIRTUAL TABLE page USING fts5 (body, tokenize = 'porter ascii'); \
     INSERT INTO page VALUES ('it''s a bowline'), ('two half hitches'); DELETE FROM page WHERE rowid = 1; \
     CREATE TABLE note (id INTEGER PRIMARY KEY, body); \
     CREATE VIRTUAL TABLE found USING fts5 (body, content = note, content_rowid = id); \
     CREATE TRIGGER noted AFTER INSERT ON note BEGIN \
     INSERT INTO found (rowid, body) VALUES (new.id, new.body); END; \
     INSERT INTO note VALUES (5, 'wind and rain'), (9, 'rain'); \
     CREATE VIRTUAL TABLE old USING fts4 (body); INSERT INTO old VALUES ('tides'); \
     CREATE VIRTUAL TABLE place USING rtree (id, west, east); INSERT INTO place VALUES (1, 2, 3); \
     CREATE TABLE page_setter (name); INSERT INTO page_setter VALUES ('a table like any other');";

#[test]
fn virtual_tables_round_trip_with_their_data() {
    let text = SourceFile::with(VIRTUAL).assert_round_trip();
    let mut engine = Engine::new();
    engine.execute(&[&text]);
    // Triggers fire, and the indexes work.
    engine.execute(&[
        "INSERT INTO note VALUES (11, 'more rain')",
        "INSERT INTO page VALUES ('knot')",
    ]);
    let connection = Connection::open(engine.database_options().path).unwrap();
    let count = |sql: &str| connection.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    assert_eq!(count("SELECT count(*) FROM found WHERE found MATCH 'rain'"), 3);
    assert_eq!(count("SELECT count(*) FROM page WHERE page MATCH 'hitch OR knot'"), 2);
    assert_eq!(count("SELECT count(*) FROM old WHERE old MATCH 'tides'"), 1);
    assert_eq!(count("SELECT count(*) FROM place WHERE west > 1"), 1);
}

#[test]
fn selected_tables_include_their_dependent_objects() {
    let sql = "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO a VALUES (8, 1); \
               CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO b VALUES (9, 1); \
               CREATE INDEX a_x ON a (x); CREATE INDEX b_x ON b (x); CREATE VIEW v AS SELECT x AS b FROM a; \
               CREATE VIEW other AS SELECT count(*) FROM b; CREATE VIEW mixed AS SELECT * FROM v, other; \
               CREATE TRIGGER of_other INSTEAD OF INSERT ON other BEGIN SELECT 1; END; \
               CREATE TRIGGER of_a AFTER INSERT ON A BEGIN SELECT 1; END; \
               CREATE TRIGGER of_b AFTER INSERT ON b BEGIN SELECT 1; END; \
               CREATE TRIGGER of_v INSTEAD OF INSERT ON V BEGIN SELECT 1; END; \
               ANALYZE; PRAGMA user_version = 3;";
    let source = SourceFile::with(&format!("{sql}{VIRTUAL}"));
    let text = source.dump(Some(&["A", "Page", "missing"]));
    let mut engine = Engine::new();
    engine.execute(&[
        "CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT)",
        "INSERT INTO b VALUES (70)",
        "PRAGMA user_version = 44",
        &text,
    ]);
    let connection = Connection::open(engine.database_options().path).unwrap();
    let names = query_value(
        &connection,
        "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'page_%' ORDER BY name",
    );
    assert_eq!(names.join(" "), "'a' 'a_x' 'b' 'of_a' 'of_v' 'page' 'sqlite_sequence' 'v'");
    let counters = query_value(&connection, "SELECT name, seq FROM sqlite_sequence ORDER BY name");
    assert_eq!(counters.join(" "), "'a'|Integer(8) 'b'|Integer(70)");
    assert_eq!(query_value(&connection, "PRAGMA user_version"), ["Integer(44)"]);
    assert_eq!(query_value(&connection, "SELECT * FROM page"), ["'two half hitches'"]);
    assert!(!text.contains("page_setter"), "{text}");
    assert!(!source.dump(Some(&[])).contains("CREATE"));
    engine.execute(&["DROP TABLE a", &source.dump(Some(&["a"]))]);
    assert_eq!(
        query_value(&connection, "SELECT id FROM a"),
        ["Integer(8)"],
        "the view is no obstacle"
    );
}

#[test]
fn long_values_round_trip() {
    SourceFile::with(
        "CREATE TABLE t (a); INSERT INTO t VALUES (zeroblob(9000001)), (hex(randomblob(3000000))), \
         (replace(hex(zeroblob(100000)), '00', 'it''s' || char(13, 10))), (replace(hex(zeroblob(9000)), '00', char(0)))",
    )
    .assert_round_trip();
}

/// Rows keep their order but not their rowids, so the dump must not read them through a covering index.
#[test]
fn rows_keep_the_order_of_their_table() {
    let source = SourceFile::with(
        "CREATE TABLE t (a, b); INSERT INTO t (rowid, a, b) VALUES (3, 'z', 1), (50, 'a', 2), (90, 'm', 3); \
         CREATE INDEX i ON t (a, b)",
    );
    let text = source.assert_round_trip();
    assert!(text.contains("('z',1);\nINSERT INTO \"t\" VALUES('a',2);\n"), "{text}");
}

/// Generates text and names from the characters that are easiest to escape incorrectly.
fn hostile_text(dice: &mut Rng) -> Vec<u8> {
    const FRAGMENTS: &[&[u8]] = &[
        b"'",
        b"\"",
        b"\\r",
        b"\r\n",
        b"\r",
        b"\n",
        b"--",
        b"/*",
        b"*/",
        b";",
        b"a",
        b" ",
        b"\0",
        b"]",
        b"`",
        b"\xff",
        b"\xed\xa0\x80",
        b"END",
        b"\n.quit\n",
        b"\n;\n",
        "é€😀\u{feff}".as_bytes(),
    ];
    (0..dice.below(9)).flat_map(|_| dice.pick(FRAGMENTS)).copied().collect()
}

fn hostile_name(dice: &mut Rng, number: u64) -> String {
    let text = String::from_utf8_lossy(&hostile_text(dice)).replace(['\0', '\r'], "");
    quoted(&format!("{text}{number}"))
}

fn hostile_value(dice: &mut Rng) -> (&'static str, rusqlite::types::Value) {
    match dice.below(6) {
        0 => ("?", rusqlite::types::Value::Null),
        1 => ("?", dice.next().cast_signed().into()),
        2 => ("?", dice.below(3).cast_signed().into()),
        3 => ("?", f64::from_bits(dice.next()).into()),
        4 => ("?", hostile_text(dice).into()),
        // Bound as bytes, because not all of it is valid UTF-8.
        _ => ("CAST(? AS TEXT)", hostile_text(dice).into()),
    }
}

fn hostile_table(dice: &mut Rng, connection: &Connection, number: u64) {
    const TYPES: &[&str] = &["", "INT", "TEXT", "REAL", "BLOB", "NUMERIC", "DATETIME"];
    let table = hostile_name(dice, number);
    let columns: Vec<_> = (0..1 + dice.below(5)).map(|number| hostile_name(dice, number)).collect();
    let mut parts: Vec<_> =
        columns.iter().map(|name| format!("{name} {}", dice.pick(TYPES))).collect();
    if dice.chance(30) {
        parts.insert(0, format!("{} AS ({} || 'x')", hostile_name(dice, 9), columns[0]));
    }
    let mut options = "";
    if dice.chance(30) {
        parts.push(format!("PRIMARY KEY ({})", columns.join(",")));
        options = "WITHOUT ROWID";
    }
    connection
        .execute_batch(&format!("CREATE TABLE {table} ({}) {options}", parts.join(",")))
        .unwrap();
    for _ in 0..dice.below(20) {
        let (marks, values): (Vec<_>, Vec<_>) = columns.iter().map(|_| hostile_value(dice)).unzip();
        let sql = format!(
            "INSERT OR IGNORE INTO {table} ({}) VALUES ({})",
            columns.join(","),
            marks.join(",")
        );
        connection.execute(&sql, params_from_iter(values)).unwrap();
    }
    let index = hostile_name(dice, number + 100);
    connection.execute_batch(&format!("CREATE INDEX {index} ON {table} ({})", columns[0])).unwrap();
}

#[test]
fn random_databases_round_trip() {
    let seed = env::var("RQ_SEED").map_or(42, |seed| seed.parse().unwrap());
    for seed in seed..seed + 20 {
        println!("RQ_SEED={seed}");
        let mut dice = Rng::new(seed);
        SourceFile::new(|connection| {
            for number in 0..4 {
                hostile_table(&mut dice, connection, number);
            }
        })
        .assert_round_trip();
    }
}

#[test]
fn a_file_that_is_not_a_database_is_refused_and_nothing_is_created() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("missing");
    let refused = |path: &Path| dump(path, None, &mut Vec::new()).unwrap_err();
    assert!(
        matches!(refused(&path), DumpError::Open(OpenError::Local { .. })),
        "{}",
        refused(&path)
    );
    assert!(!path.exists());
    fs::write(&path, "no database, but long enough to be one".repeat(99)).unwrap();
    let error = refused(&path).to_string();
    assert!(error.contains("file is not a database"), "{error}");
}

#[test]
fn a_corrupt_file_or_a_closed_output_ends_the_dump_without_commit() {
    let source =
        SourceFile::with("CREATE TABLE t (a); INSERT INTO t VALUES (zeroblob(900000)), (1)");
    let mut file = fs::read(source.path()).unwrap();
    // The table's first page.
    file[4096..8192].fill(0);
    fs::write(source.path(), file).unwrap();
    let mut text = Vec::new();
    let error = dump(&source.path(), None, &mut text).unwrap_err();
    assert!(
        matches!(error, DumpError::Read(_)) && error.to_string().contains("table \"t\""),
        "{error}"
    );
    assert!(!text.ends_with(b"COMMIT;\n"));

    struct Gone;
    impl Write for Gone {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(ErrorKind::BrokenPipe.into())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let source = SourceFile::with("CREATE TABLE t (a)");
    let error = dump(&source.path(), None, &mut Gone).unwrap_err();
    assert!(matches!(error, DumpError::Write(_)), "{error}");
}
