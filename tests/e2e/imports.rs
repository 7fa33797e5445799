//! Imports into a real node: what is stored, what is said about it, and that exports load back.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, Random, RandomTable, binaries};
use serde_json::json;
use tempfile::TempDir;

use crate::desk::Desk;

/// A node, and a directory for files.
pub(crate) struct Place {
    pub(crate) node: Node,
    directory: TempDir,
}

impl Place {
    pub(crate) fn new() -> Self {
        Self { node: Node::start(), directory: TempDir::new().unwrap() }
    }

    /// Runs a tool, and returns its exit code, standard output and standard error.
    pub(crate) fn run(&self, program: &Path, words: &[&str]) -> (i32, String, String) {
        let mut command = Command::new(program);
        command.args(words).args(["--host", self.node.http_addr()]);
        command.env_clear().env("HOME", self.directory.path()).current_dir(self.directory.path());
        let output = command.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }

    /// Saves a file and loads it. Returns the exit code and the messages.
    pub(crate) fn load(
        &self,
        name: &str,
        bytes: impl AsRef<[u8]>,
        words: &[&str],
    ) -> (i32, String) {
        fs::write(self.directory.path().join(name), bytes).unwrap();
        let (code, printed, said) = self.run(binaries::rqctl(), &[&["load", name], words].concat());
        (code, printed + &said)
    }

    /// The rows of table `t` as SQL literals, separated by spaces.
    pub(crate) fn stored(&self) -> String {
        let words = ["-o", "quote", "-c", "SELECT * FROM t"];
        self.run(binaries::rqsh(), &words).1.trim_end().replace('\n', " ")
    }

    /// Loads each file into a new table, or into one with the given columns, and checks the rows and a part of the
    /// messages. An empty part means that there is no note; no rows, that the file is rejected.
    pub(crate) fn expect(&self, columns: Option<&str>, cases: &[[&str; 5]]) {
        for [name, text, flags, rows, part] in cases {
            self.node.execute(r#"["DROP TABLE IF EXISTS t"]"#);
            if let Some(columns) = columns {
                self.node.execute(&format!(r#"["CREATE TABLE t ({columns})"]"#));
            }
            let words: Vec<_> =
                ["--table", "t", "--create"].into_iter().chain(flags.split_whitespace()).collect();
            let (code, said) = self.load(name, text, &words);
            assert_eq!(
                (code == 0, &*self.stored()),
                (!rows.is_empty(), *rows),
                "{text:?} {flags}: {said}"
            );
            let is_said =
                if part.is_empty() { !said.contains("\n- ") } else { said.contains(part) };
            assert!(is_said, "{text:?} {flags}: {said}");
        }
    }
}

#[test]
fn ragged_rows_lose_no_value() {
    let (place, text) = (Place::new(), "k,v\na\nb,1,x,2\nc,3,,\n");
    #[rustfmt::skip]
    place.expect(None, &[
        ["a.csv", text, "", "", "a.csv:2: the row has 1 value instead of 2; use --ragged"],
        ["a.csv", text, "--ragged", "'a',NULL,NULL,NULL 'b',1,'x',2 'c',3,NULL,NULL",
         "1 row with extra values, first in line 3: stored in extra_1, extra_2"],
        ["a.tsv", "k\tv\na\nb\t1\nc\n", "--ragged", "'a',NULL 'b',1 'c',NULL", "2 rows with too few values, first in line 2"],
        ["a.csv", "k;extra_1\r\na;b;c\r\nd;e;f;g\r\n", "--ragged", "'a','b','c',NULL 'd','e','f','g'", "stored in extra_2, extra_3"],
        ["a.csv", "k,v\na,1,2\n", "--ragged --type extra_1=TEXT", "'a',1,'2'", "stored in extra_1"],
        ["a.csv", "Statement\nk,v\na\n", "--ragged", "", "if these are the column names: --header 2"],
        ["a.csv", "Statement\nk,v\na\n", "--ragged --header 2", "'a',NULL", "first in line 3"],
        ["a.csv", "k;v;w\na;1,5\nb;2,5;x;y\n", "--ragged", "'a',1.5,NULL,NULL 'b',2.5,'x','y'", "decimal comma"],
        ["a.csv", "k,v\na,1\n", "--ragged", "'a',1", ""],
        ["a.csv", &format!("k,v\na{}\n", ",x".repeat(2000)), "--ragged", "", "at most 2000 columns"],
    ]);
    #[rustfmt::skip]
    place.expect(Some("k TEXT, v INT DEFAULT 9, note TEXT"), &[
        ["a.csv", text, "--ragged", "", "a.csv:3: column 3: the row has 4 values instead of 2; add a column extra_1"],
        ["a.csv", text, "--ragged --columns k,v,note", "", "4 values instead of 3"],
        ["a.csv", text, "--ragged --columns k,v,note,-", "'a',9,NULL 'b',1,'x' 'c',3,NULL", "too few values"],
    ]);
    #[rustfmt::skip]
    place.expect(Some("k TEXT, v INT, extra_1 TEXT"), &[
        ["a.csv", "k,v\na,1,x\n", "--ragged", "'a',1,'x'", "stored in extra_1"],
    ]);
}

#[test]
fn empty_rows_above_the_header_are_skipped() {
    let (place, text) = (Place::new(), ",\n\"\", \nk,v\na,1\n");
    #[rustfmt::skip]
    let cases = [
        ["a.csv", text, "", "'a',1", "line 3 is the header"],
        ["a.csv", text, "--ragged", "'a',1", "line 3 is the header"],
        ["a.csv", text, "--ragged --columns k,v", "", "--header"],
        ["a.csv", text, "--header 3 --columns k,v", "'a',1", ""],
        ["a.csv", ",\n,\n", "--ragged", "", "a.csv:"],
    ];
    place.expect(None, &cases);
    place.expect(Some("k TEXT, v INT"), &cases);
}

#[test]
fn the_booleans_and_bytes_of_postgresql_are_converted_or_reported() {
    let (place, text) = (Place::new(), "active,photo\nt,\\x00ff\nf,\\x\n");
    #[rustfmt::skip]
    place.expect(Some("active BOOLEAN, photo BLOB"), &[
        ["a.csv", text, "", "1,x'00ff' 0,x''", "which is stored as a BLOB; use --type photo=TEXT"],
        ["a.csv", text, "--type photo=TEXT", r"1,'\x00ff' 0,'\x'", ""],
        ["a.tsv", "active\tphoto\nt\t\\\\x41\n", "", "1,x'41'", "stored as a BLOB"],
        ["a.csv", "active,photo\nmaybe,\\x0\n", "--mixed", r"'maybe','\x0'", ""],
    ]);
    #[rustfmt::skip]
    place.expect(None, &[
        ["a.csv", text, "", r"'t','\x00ff' 'f','\x'", "use --type active=BOOLEAN"],
        ["a.csv", text, "--type active=BOOLEAN", r"1,'\x00ff' 0,'\x'", "use --type photo=BLOB"],
        ["a.csv", text, "--type active=BOOLEAN --type photo=BLOB", "1,x'00ff' 0,x''", ""],
    ]);
}

#[test]
fn numbers_are_stored_exactly_or_the_decision_is_reported() {
    #[rustfmt::skip]
    Place::new().expect(None, &[
        ["a.csv", "n,v\n1,a\n", "", "1,'a'", "CREATE TABLE \"t\" (\"n\" INTEGER, \"v\" TEXT)\n1 row"],
        ["a.csv", "v\n.25\n1e-05\n1E-7\n2e3\n", "", "0.25 1e-5 1e-7 2000.0", ""],
        ["a.csv", "v\n12E3\n45\n", "", "'12E3' '45'", "which may be a code; use --type v=REAL"],
        ["a.csv", "v\n1e400\n0.5\n", "", "'1e400' '0.5'", "v: TEXT, because line 2"],
        ["a.csv", "k;v\na;1,5\nb;123.456.789.012.345.678\n", "", "'a',1.5 'b',123456789012345678", "v: NUMERIC"],
        ["a.csv", "k;v\na;1.234.567.890.123.456.789.012\n", "", "'a','1.234.567.890.123.456.789.012'", "v: TEXT"],
        ["a.csv", "v\n0.12345678901234567891\n", "--type v=REAL", "0.12345678901234568", "in line 2 is rounded"],
        ["a.csv", "k;v\na;1,5\n", "", "'a',1.5", "- v: REAL, read with a decimal comma"],
        ["a.csv", "k,v\na, 007\n", "", "'a',' 007'", "v: TEXT, because line 2 has \"007\""],
        ["a.csv", "v\n007\n", "--type v=integer", "7", ""],
        ["a.csv", "v\n9\n10\nNA\n", "", "'9' '10' 'NA'", "v: TEXT, because line 4 has \"NA\"; use --null NA"],
        ["a.csv", "v\n9\n(7)\n", "", "'9' '(7)'", "has \"(7)\"; use --type v=NUMERIC --mixed"],
        ["a.csv", "v\n9\n10\nNA\n", "--null NA", "9 10 NULL", ""],
        ["a.csv", "v\n9\nx\n", "--type v=REAL", "", "a.csv:3: column v: \"x\" is not a number"],
        ["a.csv", "v\n9\nx\n09\n2.0\n", "--type v=any", "9 'x' '09' 2.0", "(\"v\")"],
        ["a.csv", "v\n9\n", "--type V=TEXT", "'9'", ""],
        ["a.csv", "v\n9\n", "--type w=TEXT", "", "--type: table t has no column \"w\""],
        ["a.csv", "v\n9\n", "--type v=TEXT);--", "", "expected a type"],
    ]);
}

#[test]
fn dropped_zeros_are_reported() {
    let place = Place::new();
    #[rustfmt::skip]
    place.expect(None, &[
        ["a.csv", "v\n1.10\n1.2\n", "", "1.1 1.2", "\"1.10\", and a number drops its trailing zeros; use --type v=TEXT"],
        ["a.csv", "v\n1.10\n1.25\n3\n", "", "1.1 1.25 3.0", ""],
        ["a.csv", "v\n2.0\n1.25\n", "", "2.0 1.25", ""],
    ]);
    #[rustfmt::skip]
    place.expect(Some("v NUMERIC"), &[
        ["a.csv", "v\n5\n01234\n", "", "5 1234", "line 3 has \"01234\", and a number drops its leading zeros"],
        ["a.csv", "v\n2024.9\n2024.10\n", "", "2024.9 2024.1", "trailing zeros; only a TEXT column"],
        ["a.csv", "v\n0\n0.5\n", "", "0 0.5", ""],
    ]);
}

#[test]
fn lists_stay_text_unless_the_file_shows_that_they_are_numbers() {
    #[rustfmt::skip]
    Place::new().expect(None, &[
        ["a.csv", "i,v\n1,\"1,2\"\n2,5\n", "", "1,'1,2' 2,'5'", "\"1,2\", which may be a list; use --decimal"],
        ["a.csv", "i,v\n1,\"101,102\"\n2,\"103,104,105\"\n", "", "1,'101,102' 2,'103,104,105'", "may be a list"],
        ["a.csv", "i,v\n1.5,\"101,102\"\n", "", "1.5,'101,102'", "may be a list"],
        ["a.csv", "i,v\n1,\"1,2\"\n", "--decimal comma", "1,1.2", "decimal comma"],
        ["a.csv", "i,v\n1,\"1,2\"\n", "--type v=REAL", "1,1.2", ""],
        ["a.csv", "i,v\n\"3,05\",\"1,2\"\n", "", "3.05,1.2", "decimal comma"],
        ["a.csv", "i,v\n1,\"1,25\"\n2,\"12,99\"\n", "", "1,1.25 2,12.99", "decimal comma"],
        ["a.csv", "i,v\n\"1,234,567\",\"101,102\"\n", "", "1234567,101102", "thousands separators"],
        ["a.csv", "i,v\n1.5,\"1,234\"\n", "", "1.5,1234", "thousands separators"],
        ["a.csv", "i,v\n1,\"1,234\"\n", "", "", "choose one with --decimal"],
    ]);
}

#[test]
fn ordinary_layouts_are_accepted() {
    #[rustfmt::skip]
    Place::new().expect(None, &[
        ["a.csv", "v\n\n1\n\n\n2\n\n", "", "NULL 1 NULL NULL 2 NULL", "4 empty lines"],
        ["a.csv", "v\n\n1\n\n2\n", "--skip-empty", "1 2", "skipped 2 rows"],
        ["a.csv", "v\n1\n\n", "", "1", "skipped 1 row without any value, which --keep-empty"],
        ["a.csv", "v\n1\n  \n2\n", "", "1 2", ""],
        ["a.csv", "v\n1\n\n", "--keep-empty", "1 NULL", ""],
        ["a.csv", "v\n\n1\n\n2\n", "--skip-rows 2", "NULL 2", "2 rows inserted"],
        ["a.tsv", "a\tb\n\\N\t\\N\n1\t2\n", "", "NULL,NULL 1,2", ""],
        ["a.tsv", "a\tb\n1\t\n2\t\"x\"\"\"\n", "", "1,NULL 2,'x\"'", "use --format tsv"],
        ["a.tsv", "a;b\n1;2\n", "", "1,2", "the delimiter is ';'"],
        ["a.tsv", "a;b\n1;2\n", "--delimiter tab", "'1;2'", ""],
        ["a.csv", "country,2023,2fa\nA,1,2\n", "", "'A',1,2", "use --no-header if it is data"],
        ["a.csv", "1,Ada\n2,Bob\n", "", "", "\"1\" looks like data"],
        ["a.csv", "1,Ada\n2,Bob\n", "--header 1", "2,'Bob'", ""],
        ["a.csv", "a, b, c\n1, \"x, y\", \n2, z, 3\n", "", "1,'x, y',NULL 2,'z',3", "use --keep-spaces"],
        ["a.csv", "a, b\n1, z\n", "--keep-spaces", "1,' z'", ""],
        ["a.csv", "a,A\n1,2\n", "", "1,2", "A_2: named after its position"],
        ["a.csv", "a,b\n1,'=1\n", "", "1,'''=1'", "the apostrophe is kept"],
        ["a.json", r#"{"data": [{"a": 1}, {"a": 2}]}"#, "", "1 2", "from the key \"data\""],
        ["a.json", "[]", "", "", "a.json has no rows, so there are no columns"],
        ["a.json", r#"[{"id":1},{"ID":2,"id":3},{"ID":4}]"#, "", "1,NULL 3,2 NULL,4", "ID_2: holds the key \"ID\""],
        ["a.json", r#"[{"a":1,"A":2,"A_2":3}]"#, "", "1,2,3", "A_2_2: holds the key \"A_2\""],
        ["a.json", r#"[{"id":1},{"ID":2}]"#, "", "1 2", ""],
        ["a.json", r#"[{"v":1},{"v":"1"}]"#, "", "1 '1'", "v: no type"],
        ["a.json", r#"[{"b":[0,255]}]"#, "", "'[0,255]'", "use --type b=BLOB"],
        ["a.json", r#"[{"b":"AP8="}]"#, "", "'AP8='", "use --type b=BLOB"],
        ["a.json", r#"[{"b":[0,255]},{"b":"AP8="}]"#, "--type b=BLOB", "x'00ff' x'00ff'", ""],
    ]);
}

#[test]
fn conversions_for_an_existing_table_are_reported() {
    #[rustfmt::skip]
    Place::new().expect(Some("r REAL, u"), &[
        ["a.csv", "r,u\n\"1,2\",x\n", "", "1.2,'x'", "- r: read with a decimal comma"],
        ["a.csv", "r,u\n9007199254740993,x\n", "--mixed", "9007199254740992.0,'x'", "in line 2 is rounded"],
        ["a.csv", "r,u\n1,2\n", "", "1.0,'2'", "u: stored as text, because the column has no type"],
        ["a.csv", "r,u\n1,2\n", "--type u=INTEGER --type r=REAL", "1.0,2", ""],
        ["a.csv", "r,u\n1,2\n", "--type r=TEXT", "", "column r of table t is REAL"],
        ["a.json", r#"{"u":1,"U":2}"#, "", "", "\"u\" and \"U\" name the same column"],
    ]);
}

#[test]
fn rejected_rows_of_an_exact_export_keep_their_types() {
    let place = Place::new();
    place.node.execute(r#"["CREATE TABLE t (a UNIQUE, b)"]"#);
    let text = "\u{feff}\"a\",b\n1,2\n1,\"'=3\"\n";
    assert_eq!(place.load("a.csv", text, &["--table", "t", "--rejects", "b.csv"]).0, 3);
    place.node.execute(r#"["DELETE FROM t"]"#);
    let (code, _, said) = place.run(binaries::rqctl(), &["load", "b.csv", "--table", "t"]);
    assert_eq!((code, &*place.stored()), (0, "1,'=3'"), "{said}");
}

#[test]
fn scripts_in_utf_16_or_with_carriage_returns_run() {
    let place = Place::new();
    let comment = "it's long ".repeat(20);
    let script = format!("-- {comment}\rCREATE TABLE t (a); -- b\rINSERT INTO t VALUES ('é\r');\r");
    let utf_16 =
        |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [
        script.clone().into_bytes(),
        utf_16(&script),
        utf_16(&script.replace(";\r", ";\r\n").replace(" \r", " \r\n").replace("b\r", "b\r\n")),
    ] {
        let (code, said) = place.load("a.sql", bytes, &[]);
        assert_eq!((code, place.node.value("SELECT a FROM t")), (0, "é\r".into()), "{said}");
        let (code, _, said) = place.run(binaries::rqsh(), &["-c", "DROP TABLE t", "-f", "a.sql"]);
        assert_eq!((code, place.node.value("SELECT a FROM t")), (0, "é\r".into()), "{said}");
        place.node.execute(r#"["DROP TABLE t"]"#);
    }
}

#[test]
fn json_values_can_be_nested_and_load_back() {
    let place = Place::new();
    let words =
        ["-o", "ndjson", "-c", ".nest on", "-c", "SELECT json_object('k', 1.5) AS a, '[x' AS b"];
    let (_, printed, said) = place.run(binaries::rqsh(), &words);
    assert_eq!(printed, "{\"a\":{\"k\":1.5},\"b\":\"[x\"}\n", "{said}");
    place.expect(None, &[["a.ndjson", &printed, "", "'{\"k\":1.5}','[x'", ""]]);
}

/// Plain exports load back into a table with the same types; exact ones also into untyped columns and a new table.
#[test]
fn exports_load_back_with_the_same_values_and_types() {
    let (mut random, seed) = Random::from_environment(35);
    println!("RQ_SEED={seed}");
    let place = Place::new();
    for round in 0..24 {
        let is_exact = round % 3 != 0;
        let table = RandomTable::create(&place.node, &format!("t{round}"), !is_exact, &mut random);
        let expected = table.contents(&place.node, &table.name);
        for mode in ["csv", "tsv", *random.pick(&["json", "ndjson"])] {
            let query = format!("SELECT * FROM {}", table.name);
            let mut words = vec!["-o", mode, "-c", &query];
            if is_exact {
                words.splice(..0, ["--exact", "-c", *random.pick(&[".defuse on", ".defuse off"])]);
            }
            let (code, text, said) = place.run(binaries::rqsh(), &words);
            assert_eq!(code, 0, "{said}");
            let (file, copy, new) =
                (format!("a.{mode}"), format!("{mode}{round}"), format!("new_{mode}{round}"));
            table.create_like(&place.node, &copy);
            let types = if mode.ends_with("json") { table.json_flags() } else { Vec::new() };
            let created =
                ["--create"].into_iter().chain(types.iter().map(String::as_str)).collect();
            let mut targets = vec![(copy, vec!["--format", mode])];
            targets.extend(is_exact.then_some((new, created)));
            for (name, flags) in targets {
                let (code, said) =
                    place.load(&file, &text, &[&["--table", &name], &flags[..]].concat());
                assert_eq!(code, 0, "{table:?}\n{text}\n{said}");
                assert_eq!(
                    table.contents(&place.node, &name),
                    expected,
                    "{table:?}\n{text}\n{said}"
                );
            }
        }
    }
}

#[test]
fn amounts_of_money_become_text_with_a_note() {
    let mut desk = Desk::new();
    let node = Node::start();
    desk.connect(&node);
    fs::write(desk.path("p.csv"), "id,price\n1,$12.50\n2,5 €\n").unwrap();
    desk.expect("rqctl load p.csv --table t --create", 0, "remove the currency");
}

/// `--batch 1` gives each row its own statement, and is the reference.
#[test]
fn rows_in_one_statement_have_the_effect_of_single_rows() {
    let place = Place::new();
    let mut text = "k,v\n".to_owned();
    for line in 0..300 {
        let key = if line % 41 == 40 { line - 3 } else { line };
        let value = match line % 97 {
            50 => "\"x'41'\"".to_owned(),
            70 => "bad".to_owned(),
            _ => format!("v{line}"),
        };
        text.push_str(&format!("{key},{value}\n"));
    }
    let trigger = |action: &str| {
        format!(
            "CREATE TABLE t (k, v); CREATE TRIGGER r BEFORE INSERT ON t \
             WHEN new.v = 'bad' OR new.k IN (SELECT k FROM t) BEGIN SELECT RAISE({action}); END"
        )
    };
    let keyed = |rest: &str| format!("CREATE TABLE t (k INT UNIQUE {rest})");
    for (schema, flags, part) in [
        (keyed(", v"), "--existing skip", "293 rows inserted into table t on"),
        (keyed(", v"), "--existing update", "300 rows inserted or updated"),
        (keyed("ON CONFLICT IGNORE, v"), "", "skipped 7 other rows"),
        (keyed("ON CONFLICT REPLACE, v"), "", "300 rows inserted"),
        (keyed("ON CONFLICT FAIL, v"), "--rejects r.csv", "a.csv:42: UNIQUE"),
        (keyed("ON CONFLICT ROLLBACK, v"), "--rejects r.csv", "a.csv:83: UNIQUE"),
        (keyed(", v CHECK (v <> 'bad')"), "--existing skip --rejects r.csv", "a.csv:266: CHECK"),
        (trigger("IGNORE"), "", "skipped 10 other rows"),
        (trigger("FAIL, 'no'"), "--rejects r.csv", "a.csv:72: no"),
    ] {
        let outcomes = ["1", "100"].map(|batch| {
            place.node.execute(&json!(["DROP TABLE IF EXISTS t", schema]).to_string());
            let words = format!("--table t --batch {batch} {flags}");
            let said = place.load("a.csv", &text, &words.split_whitespace().collect::<Vec<_>>());
            let rejects = place.directory.path().join("r.csv");
            let rejected = fs::read_to_string(&rejects).ok();
            drop(fs::remove_file(rejects));
            (said, rejected, place.stored())
        });
        assert_eq!(outcomes[0], outcomes[1], "{schema} {flags}");
        assert!(outcomes[1].0.1.contains(part), "{schema} {flags}: {}", outcomes[1].0.1);
    }

    place.node.execute(&json!(["DROP TABLE t", keyed("ON CONFLICT FAIL, v")]).to_string());
    let (_, said) = place.load("a.csv", &text, &["--table", "t"]);
    assert!(said.contains("a.csv:42: UNIQUE") && said.contains("No row was inserted"), "{said}");
    assert_eq!(place.stored(), "");
}

#[test]
fn the_widest_rows_are_imported_and_updated() {
    let place = Place::new();
    let names: Vec<_> = (0..2000).map(|column| format!("column_{column}")).collect();
    let creation = format!("CREATE TABLE t ({}, UNIQUE (column_0))", names.join(" INT, "));
    place.node.execute(&json!([creation]).to_string());
    for value in [1, 2] {
        let row = |key: i32| {
            let members = names[1..].iter().map(|name| format!(",\"{name}\":{value}"));
            format!("{{\"column_0\":{key}{}}}\n", members.collect::<String>())
        };
        let text: String = (0..20).map(row).collect();
        let (code, said) = place.load("a.ndjson", text, &["--table", "t", "--existing", "update"]);
        assert_eq!(code, 0, "{said}");
        let sums = place.node.rows("SELECT sum(column_0), sum(column_1999) FROM t");
        assert_eq!(json!(sums), json!([[190, 20 * value]]));
    }
}

#[test]
fn a_second_import_adds_no_row_and_searches_only_for_rows_that_no_index_covers() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    let rows: Vec<_> = (0..200).map(|number| format!("User{number}@example.com,1\n")).collect();
    fs::write(desk.path("a.csv"), format!("email,active\n{}none,0\n,1\n", rows.concat())).unwrap();

    for index in [
        "(lower(email))",
        "(nullif(email, 'none') COLLATE NOCASE, /* why */ upper(email))",
        "(email) WHERE t.active = 1 AND deleted IS NULL -- why",
        "(email) WHERE active <> 0",
    ] {
        let schema = [
            "DROP TABLE IF EXISTS t".to_owned(),
            "CREATE TABLE t (email TEXT, active INT, deleted)".to_owned(),
            format!("CREATE UNIQUE INDEX i ON t {index}"),
        ];
        node.execute(&json!(schema).to_string());
        for _ in 0..2 {
            desk.ok("rqctl load a.csv --table t --existing skip");
            assert_eq!(node.value("SELECT count(*) FROM t"), 202, "{index}");
        }
    }

    // A search for every row would scan 200 tables of 100 rows on average, in each import.
    let statements = node.get("/db/statements").json();
    let statements = statements["statements"].as_array().unwrap();
    let scanned: u64 = statements.iter().map(|it| it["scanned_rows"].as_u64().unwrap()).sum();
    assert!(scanned < 10_000, "{statements:?}");
}

#[test]
fn a_row_that_a_partial_index_leaves_out_is_not_imported_twice() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    for (column, filter, value) in [
        ("TEXT COLLATE NOCASE", "v <> 'deleted'", "Deleted"),
        ("TEXT", "v <> 0", "0"),
        ("INT", "v <> '0'", "0"),
        ("REAL", "v / 2 = 0", "1"),
    ] {
        let schema = format!(
            "DROP TABLE IF EXISTS t; CREATE TABLE t (k, v {column}); \
             CREATE UNIQUE INDEX i ON t (k) WHERE {filter}"
        );
        node.execute(&json!([schema]).to_string());
        fs::write(desk.path("a.csv"), format!("k,v\na,{value}\n")).unwrap();
        for _ in 0..2 {
            desk.ok("rqctl load a.csv --table t --existing skip");
        }
        assert_eq!(node.value("SELECT count(*) FROM t"), 1, "{filter}");
    }
}

#[test]
fn reals_that_sqlite3_has_printed_stay_numbers() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    let query = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100010) \
                 SELECT i / 100.0 AS price, 1.0 / i AS share, 1.7e9 + i / 8.0 AS time FROM n";
    desk.ok(&format!(
        "sqlite3 -json :memory: '{query}' > a.json; rqctl load a.json --table t --create"
    ));
    let types = "SELECT group_concat(DISTINCT type) FROM pragma_table_info('t')";
    assert_eq!(node.value(types), "REAL");
    assert_eq!(node.value("SELECT max(price) FROM t"), 1000.1);
}
