//! Imports store every value with its meaning, or refuse the file and name the option that decides.

use rq_tests::binaries;
use serde_json::json;

use crate::imports::Place;

#[test]
fn dates_are_converted_if_their_column_leaves_no_doubt() {
    let place = Place::new();
    #[rustfmt::skip]
    let cases = [
        ["a.csv", "d\n04.03.2024\n31.01.2024\n", "", "'2024-03-04' '2024-01-31'", "\"04.03.2024\" in line 2 is 2024-03-04"],
        ["a.csv", "d\n3/4/2024 9:05 PM\n1/31/2024\n", "", "'2024-03-04 21:05:00' '2024-01-31'", "read as dates"],
        ["a.csv", "d\n2024/03/04\n4 Mar 2024\n5/5/2024\n", "", "'2024-03-04' '2024-03-04' '2024-05-05'", "read as dates"],
        ["a.json", r#"[{"d":"31.01.2024"},{"d":1700000000}]"#, "", "'2024-01-31' 1700000000", "read as dates"],
        ["a.csv", "d\n2024-01-31T10:00Z\n10:15\n45322\n2460340.5\n", "", "'2024-01-31T10:00Z' '10:15' 45322 2460340.5", ""],
        ["a.csv", "d\n03/04/2024\n", "", "", "a.csv:2: column d: \"03/04/2024\" may begin with the day or the month"],
        ["a.csv", "d\n03/04/2024\n", "--mixed --rejects r.csv", "", "--date-format %d/%m/%Y or --date-format %m/%d/%Y"],
        ["a.csv", "d\n03/04/2024\n", "--date-format %d/%m/%Y", "'2024-04-03'", ""],
        ["a.csv", "d\n03/04/2024 10:00\n2024-05-06\n", "--date-format %m/%d/%Y", "'2024-03-04 10:00:00' '2024-05-06'", ""],
        ["a.csv", "d\n03/04/2024\nsoon\n", "--date-format keep", "'03/04/2024' 'soon'", ""],
        ["a.csv", "d\n03/04/2024\n", "--type d=TEXT", "'03/04/2024'", ""],
        ["a.csv", "d\n31.01.2024\n03/04/2024\n", "", "", "a.csv:3: column d"],
        ["a.csv", "d\n31/01/2024\n01/31/2024\n", "", "", "begins with the month, but \"31/01/2024\" in line 2"],
        ["a.csv", "d\n01/31/2024\n", "--date-format %d/%m/%Y", "", "is not a date or time"],
        ["a.csv", "d\n31.01.24\n", "", "", "--date-format takes its pattern"],
        ["a.csv", "d\n31.01.24\n1/2/24\n", "--date-format %d.%m.%y --date-format %m/%d/%y", "'2024-01-31' '2024-01-02'", ""],
        ["a.csv", "d\n31.01.24\n", "--date-format %d.%m.%Y", "", "is not a date or time"],
        ["a.csv", "d\n31.01.24\n", "--date-format DD.MM.YY", "", "expected keep, excel, or the pattern"],
        ["a.csv", "d\n20240131\n0\n99999999\n", "", "", "\"20240131\" may be a date or a number"],
        ["a.csv", "d\n31012024\n", "", "", "may be a date or a number"],
        ["a.csv", "d\n20240131.0\n", "", "", "may be a date or a number"],
        ["a.json", r#"[{"d":20240131.0}]"#, "", "", "may be a date or a number"],
        ["a.csv", "d\n20240131.0\n", "--date-format %Y%m%d", "'2024-01-31'", ""],
        ["a.csv", "d\n1012024\n31012024\n", "", "", "may be a date or a number"],
        ["a.csv", "d\n1012024\n31012024\n", "--date-format %d%m%Y", "'2024-01-01' '2024-01-31'", ""],
        ["a.csv", "d\n2460341\n2460342.0\n", "", "2460341 2460342", ""],
        ["a.json", r#"[{"d":20240131}]"#, "", "", "may be a date or a number"],
        ["a.json", r#"[{"d":20240131},{"d":2460111}]"#, "--date-format %Y%m%d", "'2024-01-31' 2460111", ""],
        ["a.csv", "d\n20240230\n", "--date-format %Y%m%d", "", "is not a date or time"],
        ["a.csv", "d\n20240131\n", "--date-format keep", "20240131", ""],
        ["a.csv", "d\n20240131\n1700000000\n", "", "20240131 1700000000", ""],
        ["a.csv", "d\n86400000\n", "", "86400000", ""],
    ];
    place.expect(Some("d DATE"), &cases);
    for columns in ["d datetime(6)", "d TIMESTAMP WITH TIME ZONE", "d TIME"] {
        place.expect(Some(columns), &cases[..1]);
    }

    #[rustfmt::skip]
    let as_text = [
        ["a.csv", "d\n31.01.2024\n", "", "'31.01.2024'", ""],
        ["a.csv", "d\n31.01.2024\n", "--type d=DATE", "'2024-01-31'", "read as dates"],
        ["a.csv", "d\n31.01.2024\n", "--date-format %d.%m.%Y", "", "name one with --type COLUMN=DATE"],
    ];
    for columns in [None, Some("d TEXT"), Some("d TIMEZONE")] {
        place.expect(columns, &as_text);
    }
}

#[test]
fn numbers_that_may_be_dates_are_refused_with_their_format() {
    let place = Place::new();
    for (number, format, date) in [
        ("20240131101500", "%Y%m%d%H%M%S", "2024-01-31 10:15:00"),
        ("20240131101500250", "%Y%m%d%H%M%S%3f", "2024-01-31 10:15:00.25"),
        ("202401311015", "%Y%m%d%H%M", "2024-01-31 10:15:00"),
        ("202401", "%Y%m", "2024-01-01"),
        ("991231", "%y%m%d", "1999-12-31"),
        ("2024", "%Y", "2024-01-01"),
        ("45322", "excel", "2024-01-31"),
        ("45322.427083333", "excel", "2024-01-31 10:15:00"),
    ] {
        let csv = format!("d\n{number}\n0\n");
        let json = format!(r#"[{{"d":{number}}},{{"d":0}}]"#);
        let flag = format!("--date-format {format}");
        let converted = format!("'{date}' 0");
        #[rustfmt::skip]
        place.expect(Some("d DATETIME"), &[
            ["a.csv", &csv, "", "", &format!("{flag} to convert it, or --date-format keep")],
            ["a.json", &json, "", "", &flag],
            ["a.csv", &csv, &flag, &converted, ""],
            ["a.json", &json, &flag, &converted, ""],
            ["a.csv", &csv, "--date-format keep", &format!("{number} 0"), ""],
        ]);
    }

    #[rustfmt::skip]
    place.expect(Some("d DATE"), &[
        ["a.csv", "d\n1706696100\n20240131101500\n", "", "", "a.csv:3: column d"],
        ["a.csv", "d\n20240131101500.25\n", "", "", "--date-format %Y%m%d%H%M%S%.f to convert"],
        ["a.csv", "d\n20240131101500.25\n", "--date-format %Y%m%d%H%M%S%.f", "'2024-01-31 10:15:00.25'", ""],
        ["a.csv", "d\n2.02401311015e13\n", "--date-format %Y%m%d%H%M%S", "'2024-01-31 10:15:00'", ""],
        ["a.csv", "d\n2.02401E+13\n", "", "", "is not a date or time"],
        ["a.csv", "d\n1.7066961E+09\n", "", "1706696100", ""],
        ["a.csv", "d\n202401\n-1\n", "", "", "--date-format %Y%m to convert"],
        ["a.csv", "d\n20240131\n-1\n", "", "", "such as %Y%m%d"],
        ["a.csv", "d\n202401311015\n000000000000\n", "", "", "--date-format %Y%m%d%H%M to convert"],
        ["a.csv", "d\n31012024101500\n", "", "", "--date-format %d%m%Y%H%M%S to convert"],
        ["a.csv", "d\n45322\n202401\n", "", "", "--date-format excel to convert"],
        ["a.csv", "d\n2024\n202402\n20240131\n", "", "", "such as %Y%m%d"],
        ["a.csv", "d\n2024\n202402\n20240131\n", "--date-format %Y%m%d", "", "--date-format %Y to convert"],
        ["a.csv", "d\n2024\n202402\n20240131\n", "--date-format %Y%m%d --date-format %Y --date-format %Y%m", "'2024-01-01' '2024-02-01' '2024-01-31'", ""],
        ["a.csv", "d\n86400\n-1\n1706696100\n", "", "86400 -1 1706696100", ""],
        ["a.csv", "d\n59\n61\n0.5\n2460340.5\n", "--date-format excel", "'1900-02-28' '1900-03-01' '12:00:00' 2460340.5", ""],
        ["a.csv", "d\n2024013110\n1706696100000\n", "", "2024013110 1706696100000", ""],
        ["a.csv", "d\n202401311015\n631152000000\n", "", "202401311015 631152000000", ""],
    ]);
    place.expect(Some("d TIME"), &[["a.csv", "d\n45322\n", "", "45322", ""]]);
}

#[test]
fn the_usual_words_for_true_and_false_are_converted() {
    let place = Place::new();
    let words = "v\nYes\nNo\nY\nn\nON\noff\n";
    #[rustfmt::skip]
    place.expect(Some("v BOOLEAN"), &[
        ["a.csv", words, "", "1 0 1 0 1 0", ""],
        ["a.json", r#"[{"v":"yes"},{"v":false}]"#, "", "1 0", ""],
        ["a.csv", "v\nja\n", "", "", "--mixed inserts it as text, which SQL reads as false"],
    ]);
    #[rustfmt::skip]
    place.expect(Some("v INTEGER"), &[
        ["a.csv", words, "", "", "--type v=BOOLEAN stores such words as 1 and 0"],
        ["a.csv", words, "--type v=BOOLEAN", "1 0 1 0 1 0", ""],
    ]);
    place.expect(None, &[["a.csv", "v\nYes\nNo\n", "", "'Yes' 'No'", ""]]);
}

#[test]
fn whole_numbers_are_rounded_only_on_request() {
    let place = Place::new();
    let ids = "v\n1\n89490200001234567891\n";
    let advice = "a.csv:3: column v: 89490200001234567891 would be rounded";
    for columns in ["v INTEGER", "v DECIMAL(20)", "v UUID"] {
        #[rustfmt::skip]
        place.expect(Some(columns), &[
            ["a.csv", ids, "--batch 1", "", advice],
            ["a.json", r#"[{"v":"89490200001234567891"}]"#, "", "", "--mixed accepts the rounding"],
            ["a.csv", "v\n9007199254740993.0\n", "", "", "would be rounded"],
            ["a.csv", ids, "--mixed", "1 8.949020000123457e19", "2 rows"],
            ["a.csv", "v\n9223372036854775807\n", "", "9223372036854775807", ""],
        ]);
    }
    #[rustfmt::skip]
    place.expect(Some("v REAL"), &[
        ["a.json", r#"[{"v":9007199254740993}]"#, "", "", "would be rounded"],
        ["a.csv", "v\n9007199254740992\n12345678901234567000\n", "", "9007199254740992.0 1.2345678901234567e19", "2 rows"],
        ["a.csv", "v\n0.12345678901234567891\n", "", "0.12345678901234568", "is rounded"],
    ]);
    #[rustfmt::skip]
    place.expect(None, &[
        ["a.csv", ids, "", "'1' '89490200001234567891'", "use --type v=NUMERIC --mixed"],
        ["a.csv", ids, "--type v=INTEGER", "", advice],
        ["a.csv", ids, "--type v=NUMERIC --mixed", "1 8.949020000123457e19", "is rounded"],
        ["a.csv", ids, "--type v=REAL", "1.0 8.949020000123457e19", "is rounded"],
    ]);
}

#[test]
fn a_new_column_with_two_spellings_of_a_fraction_needs_a_type() {
    let versions = "v\n1.1\n1.2\n1.10\n";
    #[rustfmt::skip]
    Place::new().expect(None, &[
        ["a.csv", versions, "", "", "a.csv:4: column v: \"1.10\" would become the same number as \"1.1\" in line 2"],
        ["a.csv", "k;v\na;1,50\nb;1,5\n", "", "", "use --type v=TEXT if they differ, as versions do, or --type v=REAL"],
        ["a.csv", versions, "--type v=TEXT", "'1.1' '1.2' '1.10'", ""],
        ["a.csv", versions, "--type v=REAL", "1.1 1.2 1.1", ""],
        ["a.csv", "v\n0\n0.00\n0.0\n1.50\n1.50\n", "", "0.0 0.0 0.0 1.5 1.5", "REAL"],
        ["a.json", r#"[{"v":1.1},{"v":1.10}]"#, "", "1.1 1.1", ""],
    ]);
}

#[test]
fn an_empty_optional_foreign_key_is_null_unless_a_parent_has_it() {
    let place = Place::new();
    place
        .node
        .execute(r#"["CREATE TABLE p (id TEXT PRIMARY KEY)", "INSERT INTO p VALUES ('red')"]"#);
    let quoted = "\"k\",\"v\"\n\"a\",\"red\"\n\"\",\"\"\n";
    let violation = "FOREIGN KEY";
    for columns in ["k TEXT, v TEXT REFERENCES p", "k TEXT, v, FOREIGN KEY (V) REFERENCES p (id)"] {
        #[rustfmt::skip]
        place.expect(Some(columns), &[
            ["a.csv", quoted, "", "'a','red' '',NULL", "v: line 3 has an empty string, which is stored as NULL"],
            ["a.csv", quoted, "--type v=TEXT --fk=false", "'a','red' '',''", ""],
            ["a.json", r#"[{"k":"a","v":""}]"#, "", "", violation],
            ["a.csv", "\u{feff}\"k\",v\n\"a\",\"\"\n", "", "", violation],
        ]);
    }
    place.expect(
        Some("k TEXT, v TEXT NOT NULL REFERENCES p"),
        &[["a.csv", quoted, "", "", violation]],
    );

    let own = "k TEXT PRIMARY KEY, v TEXT REFERENCES t";
    place.expect(Some(own), &[["a.csv", "k,v\n\"\",\nb,\"\"\n", "", "'',NULL 'b',''", ""]]);
    place.expect(Some(own), &[["a.csv", "k,v\nb,\"\"\n", "", "'b',NULL", "stored as NULL"]]);

    // Within a transaction, the parents are those that it sees.
    let script = "BEGIN; DELETE FROM t;\n.import a.csv t\nINSERT INTO t VALUES ('', NULL); \
                  DELETE FROM t WHERE k = 'b' AND v IS NULL;\n.import a.csv t\nCOMMIT;";
    let (code, _, said) = place.run(binaries::rqsh(), &["-c", script]);
    assert_eq!((code, &*place.stored()), (0, "'',NULL 'b',''"), "{said}");
}

#[test]
fn exports_keep_text_that_is_not_utf_8() {
    let place = Place::new();
    let create = "CREATE TABLE t (v TEXT)";
    let insert = "INSERT INTO t VALUES (CAST(x'4dfc' AS TEXT)), ('CAST(x''4dfc'' AS TEXT)')";
    place.node.execute(&json!([create, insert]).to_string());
    let expected = "CAST(x'4dfc' AS TEXT) 'CAST(x''4dfc'' AS TEXT)'";
    assert_eq!(place.stored(), expected);

    for mode in ["csv", "tsv", "json", "ndjson"] {
        for script in [
            "SELECT * FROM t",
            ".exact on\nSELECT * FROM t",
            "BEGIN; UPDATE t SET v = v; SELECT * FROM t; ROLLBACK",
        ] {
            let (code, export, said) = place.run(binaries::rqsh(), &["-o", mode, "-c", script]);
            assert_eq!(code, 0, "{said}");
            place
                .expect(Some("v TEXT"), &[[&format!("a.{mode}"), &export, "", expected, "2 rows"]]);
        }
    }
    for mode in ["markdown", "list", "html", "insert"] {
        let (_, export, _) = place.run(binaries::rqsh(), &["-o", mode, "-c", "SELECT * FROM t"]);
        assert_eq!(export.matches("4dfc").count(), 2, "{export}");
    }
}

#[test]
fn exactly_the_dates_that_sqlite_reads_stay_as_they_are() {
    let place = Place::new();
    place.node.execute(r#"["CREATE TABLE t (original TEXT, d DATE)"]"#);
    let mut rows = Vec::new();
    for date in ["2024-02-30", "2024-02-32", "2024-2-03", "-0044-03-15", "0000-00-00", ""] {
        for time in
            ["", "T09:05", " 9:05", " 24:00", " 24:01", " 23:59:60", " 09:05:07.25", "09:05"]
        {
            for zone in ["", "Z", " +01:00", "+0100", "-15:00", " "] {
                let text = format!("{date}{time}{zone}");
                rows.push(json!({ "original": text, "d": text }));
            }
        }
    }
    let words = ["--table", "t", "--rejects", "rejects.json"];
    assert_eq!(place.load("a.json", json!(rows).to_string(), &words).0, 3);

    // SQLite reads all that was stored, and nothing that it could read was changed or rejected.
    let wrong = "SELECT * FROM t WHERE d IS NOT NULL AND datetime(d) IS NULL \
                 OR datetime(original) IS NOT NULL AND d IS NOT original";
    assert_eq!(place.node.rows(wrong), Vec::<serde_json::Value>::new());
    let readable =
        format!("SELECT count(datetime(value ->> 'd')) FROM json_each('{}')", json!(rows));
    let kept = place.node.value("SELECT count(*) FROM t WHERE d = original");
    assert_eq!(kept, place.node.value(&readable));
}

#[test]
fn dates_and_booleans_treat_missing_values_as_numbers_do() {
    let place = Place::new();
    #[rustfmt::skip]
    let cases = [
        ["a.csv", "\"k\",\"v\"\n\"1\",\"\"\n\"2\",\" \"\n3,\n4,1\n", "", "1,NULL 2,NULL 3,NULL 4,1", ""],
        ["a.json", r#"[{"k":1,"v":""}]"#, "", "1,NULL", ""],
        ["a.tsv", "k\tv\n1\t\n2\t\\N\n", "", "1,NULL 2,NULL", "2 rows"],
        ["a.csv", "k,v\n1,1\n2,N/A\n", "--batch 1", "", "a.csv:3: column v: \"N/A\" is not"],
        ["a.csv", "k,v\n1,NULL\n", "", "", "--null \"NULL\" treats it as NULL, --mixed"],
        ["a.csv", "k,v\n1,N/A\n2,\"N/A\"\n3,\n", "--null N/A", "1,NULL 2,NULL 3,NULL", ""],
        ["a.json", r#"[{"k":1,"v":"N/A"}]"#, "--null N/A", "1,NULL", ""],
        ["a.json", r#"[{"k":1,"v":"maybe"}]"#, "", "", "column v: \"maybe\" is not"],
        ["a.csv", "k,v\n1,maybe\n", "--mixed", "1,'maybe'", ""],
    ];
    for type_name in ["INTEGER", "DATETIME", "BOOLEAN"] {
        place.expect(Some(&format!("k INTEGER, v {type_name}")), &cases);
    }
    place.expect(Some("v BOOL"), &[["a.csv", "v\n TRUE\nf\n-1\n1.0\n", "", "1 0 -1 1", ""]]);
}

#[test]
fn an_inferred_type_keeps_every_digit() {
    let place = Place::new();
    #[rustfmt::skip]
    place.expect(None, &[
        ["a.csv", "v\n1234.567890123456789012\n1.50\n", "", "'1234.567890123456789012' '1.50'", "use --type v=REAL"],
        ["a.csv", "v\n99999999999999.99\n", "", "'99999999999999.99'", "a REAL would round"],
        ["a.csv", "k;v\n1;9.007.199.254.740.993,5\n", "", "1,'9.007.199.254.740.993,5'", "a REAL would round"],
        ["a.csv", "v\n1e-400\n0.5\n", "", "'1e-400' '0.5'", "a REAL would round"],
        ["a.json", r#"[{"v":0.30000000000000004},{"v":1234.567890123456789012},{"v":2}]"#, "",
         "'0.30000000000000004' '1234.567890123456789012' '2'", "a REAL would round"],
        ["a.json", r#"[{"v":"x"},{"v":0.12345678901234567891}]"#, "", "'x' '0.12345678901234567891'", "no type"],
        ["a.json", r#"[{"v":0.12345678901234567891}]"#, "--type v=REAL", "0.12345678901234568", "is rounded"],
        ["a.csv", "v\n1.50\n19.99\n", "", "1.5 19.99", ""],
        ["a.csv", "v\n0.30000000000000004\n1.500000000000000000\n", "", "0.30000000000000004 1.5", "REAL"],
    ]);
    #[rustfmt::skip]
    place.expect(Some("v TEXT"), &[
        ["a.json", r#"[{"v":0.12345678901234567891}]"#, "", "'0.12345678901234567891'", ""],
    ]);
}

#[test]
fn strings_in_json_follow_the_decimal_rules_of_csv() {
    #[rustfmt::skip]
    Place::new().expect(Some("v REAL"), &[
        ["a.json", r#"[{"v":"1,459"}]"#, "", "", "column v: \"1,459\" is 1459 with a decimal point and 1.459"],
        ["a.json", r#"[{"v":"1,459"},{"v":"39,2114"},{"v":2.125}]"#, "--decimal comma", "1.459 39.2114 2.125", ""],
        ["a.json", r#"[{"v":"1,459"}]"#, "--decimal point", "1459.0", ""],
        ["a.json", r#"[{"v":"1,459"},{"v":"1.234,5"}]"#, "", "1.459 1234.5", "read with a decimal comma"],
        ["a.json", r#"[{"v":"1.5"},{"v":"1,5"}]"#, "", "", "choose one with --decimal"],
        ["a.json", r#"[{"v":"1.459"}]"#, "", "1.459", ""],
    ]);
}

#[test]
fn a_table_in_another_json_layout_is_not_one_row() {
    let place = Place::new();
    let advice = "orient=\"records\"";
    #[rustfmt::skip]
    let cases = [
        ["a.json", r#"{"a":{"0":1,"1":2},"b":{"0":3,"1":4}}"#, "", "", advice],
        ["a.jsonl", r#"{"a":{"0":1,"1":2},"b":{"0":3,"1":4}}"#, "", "", advice],
        ["a.json", r#"{"x":{"a":1,"b":2},"y":{"a":3,"b":4}}"#, "", "", advice],
        ["a.json", r#"{"a":[1,2],"b":[3,4]}"#, "", "", advice],
        ["a.json", r#"{"columns":["a","b"],"index":[0],"data":[[1,2]]}"#, "", "", advice],
        ["a.json", r#"{"range":"A1:B2","values":[["a","b"],[1,2]]}"#, "", "", advice],
        ["a.json", "{\n\"meta\":[{\"a\":1}],\n\"data\":[[1,2]]}", "", "", advice],
        ["a.json", "[[1,2],[3,4]]", "", "", "convert rows that are arrays"],
        ["a.json", r#"{"results":[{"columns":["a"],"values":[[1]]}]}"#, "", "", "a.json:1"],
        ["a.json", r#"{"a":[1,2],"b":[3,4]}"#, "--json-key=", "'[1,2]','[3,4]'", "1 row"],
        ["a.json", r#"{"a":1,"b":{"c":2}}"#, "", "1,'{\"c\":2}'", ""],
        ["a.jsonl", r#"{"a":{"c":1},"b":[[2]]}"#, "", "'{\"c\":1}','[[2]]'", ""],
        ["a.json", r#"[{"a":{"0":1},"b":{"0":2}}]"#, "", "'{\"0\":1}','{\"0\":2}'", ""],
    ];
    place.expect(None, &cases);
    place.expect(Some("a, b"), &cases);
}

#[test]
fn exact_exports_load_back_whatever_their_columns_hold() {
    let place = Place::new();
    let values = [
        "'31.01.2024'",
        "'03/04/2024'",
        "20240131",
        "''",
        "'yes'",
        "'true'",
        "'1,459'",
        "'AP8='",
        "x'00'",
        "0.1",
        "NULL",
    ];
    let rows = values.map(|value| format!("({})", [value; 6].join(","))).join(",");
    let create = "CREATE TABLE t (a DATE, b BOOLEAN, c INTEGER, d REAL, e BLOB, f)";
    place.node.execute(&json!([create, format!("INSERT INTO t VALUES {rows}")]).to_string());
    let expected = place.stored();

    for mode in ["csv", "tsv", "json", "ndjson"] {
        let words = ["--exact", "-o", mode, "-c", "SELECT * FROM t"];
        let export = place.run(binaries::rqsh(), &words).1;
        for preparation in [vec!["DROP TABLE t", create], vec!["DROP TABLE t"]] {
            place.node.execute(&json!(preparation).to_string());
            let (code, said) =
                place.load(&format!("a.{mode}"), &export, &["--table", "t", "--create"]);
            assert_eq!((code, place.stored()), (0, expected.clone()), "{mode}: {said}");
        }
    }
}

#[test]
fn no_row_is_inserted_twice_and_the_counts_are_true() {
    let place = Place::new();
    let ledger = "k,m,v\na,,1\na,,2\nA,,1\nb,x,1\n";
    let sparse = r#"[{"k":"a","m":"x","v":1},{"k":"a","v":1},{"k":"b","v":"1"}]"#;
    #[rustfmt::skip]
    let cases = [
        ("(k TEXT, m TEXT, v REAL, UNIQUE (k, m))", "a.csv", ledger, 4),
        ("(k TEXT COLLATE NOCASE, m TEXT, v INT, other DEFAULT (random()), PRIMARY KEY (k, m))", "a.csv", ledger, 4),
        ("(id INTEGER PRIMARY KEY, k, m UNIQUE, v)", "a.csv", ledger, 4),
        ("(k, m INTEGER PRIMARY KEY, v)", "a.csv", "k,m,v\na,,1\na,,2\na,9,2\n", 3),
        ("(k, m INTEGER PRIMARY KEY, v)", "a.csv", "k,m,v\na,,1\nb,,2\nc,2,3\nd,3,4\n", 4),
        ("(k UNIQUE, m INTEGER PRIMARY KEY AUTOINCREMENT)", "a.json", r#"[{"k":"a"},{"k":"b","m":1}]"#, 2),
        ("(k, m, v); CREATE UNIQUE INDEX i ON t (k) WHERE m IS NOT NULL", "a.csv", ledger, 4),
        ("(k, m, v); CREATE UNIQUE INDEX i ON t (lower(m))", "a.csv", ledger, 4),
        ("(k, m UNIQUE ON CONFLICT REPLACE, v)", "a.csv", ledger, 4),
        ("(k, m, v INT, UNIQUE (k, m) ON CONFLICT IGNORE)", "a.json", sparse, 3),
        ("(k, m DEFAULT 'y', v INT, UNIQUE (k, m))", "a.json", sparse, 3),
    ];
    for (definition, name, text, rows) in cases {
        let script = format!("DROP TABLE IF EXISTS t; CREATE TABLE t {definition}");
        assert_eq!(place.run(binaries::rqsh(), &["-c", &script]).0, 0);
        for expected in
            [format!("{rows} rows inserted"), format!("{rows} other rows already existed")]
        {
            let (code, said) = place.load(name, text, &["--table", "t", "--existing", "skip"]);
            assert!(code == 0 && said.contains(&expected), "{definition}: {said}");
        }
        let (code, said) = place.load(name, text, &["--table", "t", "--existing", "update"]);
        assert_eq!(
            (code, place.node.value("SELECT count(*) FROM t")),
            (0, rows.into()),
            "{definition}: {said}"
        );
    }

    let skipped = "1 row inserted into table t on node";
    #[rustfmt::skip]
    place.expect(Some("k UNIQUE ON CONFLICT IGNORE"), &[
        ["a.csv", "k\na\na\n", "", "'a'", skipped],
        ["a.csv", "k\na\na\n", "", "'a'", "ON CONFLICT clause or trigger skipped 1 other row"],
    ]);

    // SQLite does not count the rows that the trigger of a view inserts.
    let view = "CREATE VIEW v AS SELECT k FROM t; \
                CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES (new.k); END";
    assert_eq!(place.run(binaries::rqsh(), &["-c", view]).0, 0);
    let (_, said) = place.load("a.csv", "k\nb\nc\n", &["--table", "v"]);
    assert!(said.starts_with("2 rows inserted") && !said.contains("skipped"), "{said}");
}

#[test]
fn converted_dates_are_not_matched_with_keys_in_another_spelling() {
    let place = Place::new();
    let import = |text: &str, flags: &str| {
        let words: Vec<_> = ["--table", "t"].into_iter().chain(flags.split_whitespace()).collect();
        place.load("a.csv", text, &words)
    };
    let create = |definition: &str| {
        let script = format!("DROP TABLE IF EXISTS t; CREATE TABLE t {definition}");
        assert_eq!(place.run(binaries::rqsh(), &["-c", &script]).0, 0);
    };
    let count = || place.node.value("SELECT count(*) FROM t");

    // The first import stores the text as it is, as all imports of 0.11.0 did.
    for (definition, text, flags) in [
        ("(d DATE PRIMARY KEY, v)", "d,v\n31.01.2024,1\n", "--existing skip"),
        ("(d DATETIME, v, UNIQUE (v, d))", "d,v\n2024/01/31 9:05,1\n", "--existing update"),
        ("(d DATE UNIQUE, v)", "d,v\n20240131,1\n", "--existing skip --date-format %Y%m%d"),
        ("(d DATE UNIQUE, v)", "d,v\n240131,1\n", "--existing skip --date-format %y%m%d"),
    ] {
        create(definition);
        assert_eq!(import(text, "--date-format keep").0, 0);
        let (code, said) = import(text, flags);
        assert!(code == 8 && said.contains("First update the stored"), "{definition}: {said}");

        let script = format!("BEGIN;\n.import {flags} a.csv t\nCOMMIT;");
        let (code, _, said) = place.run(binaries::rqsh(), &["-c", &script]);
        assert!(code == 8 && said.contains("First update the stored"), "{definition}: {said}");

        assert_eq!(import(text, "--existing skip --date-format keep").0, 0);
        assert_eq!(count(), 1, "{definition}");
    }

    // The other remedy works too. Text that is no date, and dates outside of the key, are harmless.
    create("(d DATE PRIMARY KEY, v DATE)");
    let text = "d,v\n31.01.2024,31.01.2024\n";
    assert_eq!(import(&format!("{text}unknown,\n"), "--date-format keep").0, 0);
    place.node.execute(r#"["UPDATE t SET d = '2024-01-31' WHERE d = '31.01.2024'"]"#);
    let (code, said) = import(text, "--existing update");
    assert_eq!((code, count()), (0, 2.into()), "{said}");
}

#[test]
fn a_repaired_orphan_does_not_hide_a_new_one() {
    let place = Place::new();
    place.node.execute(
        r#"["CREATE TABLE p (id INTEGER PRIMARY KEY)", "INSERT INTO p VALUES (1)",
            "CREATE TABLE c (id INTEGER PRIMARY KEY, p REFERENCES p)", "INSERT INTO c VALUES (1, 77)"]"#,
    );
    let (code, said) =
        place.load("a.csv", "id,p\n2,99\n1,1\n", &["--table", "c", "--existing", "update"]);
    assert!(code == 3 && said.contains("a.csv:2: FOREIGN KEY"), "{code}: {said}");
    assert_eq!(place.node.value("SELECT count(*) FROM c WHERE p = 99"), 0);
}
