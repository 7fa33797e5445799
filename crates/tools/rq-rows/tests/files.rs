//! Files as people save them, and what is read from them.

use std::{
    io::{Cursor, Read as _},
    path::Path,
};

use rq_rows::{
    FileError, FileFormat, Format, FormatOptions, Reader, encoding, exact, script::Script,
};
use rq_sql::Value;

fn form(name: &str, bytes: &[u8], told: &FormatOptions) -> Result<FileFormat, FileError> {
    let mut form = FileFormat::find(Path::new(name), bytes, told)?;
    form.examine(Cursor::new(bytes.to_vec()), told).map(|()| form)
}

/// Shows the rows of a file as `line:value|value`, and what is wrong with it.
fn read(name: &str, bytes: &[u8], told: &FormatOptions) -> Vec<String> {
    let form = match form(name, bytes, told) {
        Ok(form) => form,
        Err(wrong) => return vec![format!("{wrong}")],
    };
    let rows = Reader::new(Cursor::new(bytes.to_vec()), form);
    let show = |value: &Value| match value {
        Value::Text(text) => String::from_utf8_lossy(text).into_owned(),
        other => format!("{other:?}"),
    };
    rows.map(|row| match row {
        Ok(row) => {
            let names = row.names.map_or_else(String::new, |names| names.join(",") + "=");
            let values: Vec<_> = row.values.iter().map(show).collect();
            format!("{}:{names}{}", row.line, values.join("|"))
        }
        Err(wrong) => format!("{wrong}"),
    })
    .collect()
}

fn utf16(text: &str, is_little: bool) -> Vec<u8> {
    let units = text.encode_utf16();
    units.flat_map(|unit| if is_little { unit.to_le_bytes() } else { unit.to_be_bytes() }).collect()
}

#[test]
fn the_same_rows_come_out_however_they_were_saved() {
    let expected = ["1:id|name", "2:1|Zoë", "3:2|Null"];
    for (name, text) in [
        ("a.csv", "id,name\n1,Zoë\n2,\n"),
        ("a.csv", "\u{feff}id;name\r\n1;\"Zoë\"\r\n2;\r\n"),
        ("a", "id|name\n1|Zoë\n2|"),
        ("a.csv", "id\tname\n1\tZoë\n2\t\n"),
        ("a.csv", "id,name\r1,Zoë\r2,\r"),
        ("a.tsv", "id\tname\n1\tZoë\n2\t\\N\n"),
        ("a.tsv", "id\tname\n1\tZoë\n2\t\n"),
        ("a.tsv", "\"id\"\t\"name\"\r\n1\t\"Zoë\"\r\n2\t\r\n"),
        ("a.tsv", "id;name\n1;Zoë\n2;\n"),
        ("a.csv", "id, \"name\"\n1, \"Zoë\" \n2,\n"),
        ("a.txt", "id\tname\n1\tZoë\n2\t\\N\n"),
    ] {
        assert_eq!(read(name, text.as_bytes(), &FormatOptions::default()), expected, "{text:?}");
        for (is_little, label) in [(true, "utf-16le"), (false, "utf-16be")] {
            let text = text.trim_start_matches('\u{feff}');
            let marked = utf16(&format!("\u{feff}{text}"), is_little);
            assert_eq!(read(name, &marked, &FormatOptions::default()), expected, "{text:?}");

            // Without a byte-order mark, the error names the option that reads the file.
            let unmarked = utf16(text, is_little);
            let refusal = read(name, &unmarked, &FormatOptions::default()).concat();
            assert!(refusal.contains("NUL") && refusal.contains("--encoding"), "{refusal}");
            let told = FormatOptions { encoding: encoding(label).ok(), ..FormatOptions::default() };
            assert_eq!(read(name, &unmarked, &told), expected, "{text:?}");
        }
    }
    let told =
        FormatOptions { encoding: encoding("windows-1252").ok(), ..FormatOptions::default() };
    assert_eq!(read("a.csv", b"id,name\n1,Zo\xeb\n2,\n", &told), expected);
    assert_eq!(read("a.csv", b"sep=;\r\nid;name\r\n", &FormatOptions::default()), ["2:id|name"]);
}

#[test]
fn null_the_empty_text_and_what_was_quoted_differ() {
    let default = FormatOptions::default();
    let text = "a,\"\",,x'00fF',\"x'00'\",NULL\n\n\"x\"\"\n,y\",5\" pipe\n\"\"\n";
    let expected = ["1:a||Null|Blob([0, 255])|x'00'|NULL", "3:x\"\n,y|5\" pipe", "5:"];
    assert_eq!(read("a.csv", text.as_bytes(), &default), expected);
    let told = FormatOptions { null: Some("NULL".to_owned()), ..FormatOptions::default() };
    assert_eq!(read("a.csv", b"NULL,,\"NULL\"", &told), ["1:Null||NULL"]);
    let told = FormatOptions { format: Some(Format::Tsv), ..FormatOptions::default() };
    assert_eq!(read("a", b"\\N\t\ta\\t\\\\N\"\t\"b\"\n", &told), ["1:Null||a\t\\N\"|\"b\""]);
}

#[test]
fn objects_keep_their_names_and_their_numbers() {
    let text = r#"{"a": 9223372036854775807, "b": 1.0, "c": "1", "d": null}
{"a": true, "e": {"x": [1.50]}}

{"a": 1, "a": 2}
{"a": 9223372036854775808}
[1]
{
"#;
    let expected = [
        "1:a,b,c,d=Integer(9223372036854775807)|Real(1.0)|1|Null",
        "2:a,e=Integer(1)|{\"x\": [1.50]}",
        "4: \"a\" has two values",
        "5: \"a\": 9223372036854775808 is too large for a SQLite number; put it in quotes to store it as text",
        "6: character 0: invalid type: sequence, expected an object, {\"column\": value, ...}; convert rows that are arrays to objects",
        "7: character 1: EOF while parsing an object; each row must be on one line: jq -c . FILE",
    ];
    assert_eq!(read("a.txt", text.as_bytes(), &FormatOptions::default()), expected);
}

#[test]
fn the_objects_of_lists_are_rows() {
    let text = r#"[
  {
    "a": "}], \"\\",
    "b": [1, {"c": null}]
  },
  {"a": 1}, {}
] []
[{"a":2}]
"#;
    let expected = [r#"2:a,b=}], "\|[1,{"c":null}]"#, "6:a=Integer(1)", "6:=", "8:a=Integer(2)"];
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for bytes in [text.as_bytes(), marked.as_bytes(), &utf16(&marked, true)] {
        assert_eq!(read("a", bytes, &FormatOptions::default()), expected);
    }
    assert_eq!(read("a.json", b"[]", &FormatOptions::default()), [""; 0]);
}

#[test]
fn errors_and_ambiguities_name_their_position() {
    for (name, bytes, expected) in [
        (
            "a.csv",
            &b"1,5;2,5\n"[..],
            "the delimiter may be ',' or ';': choose one with --separator",
        ),
        (
            "a.csv",
            b"a,b\n1,Zo\xeb",
            "2: this is not valid UTF-8: choose the encoding with --encoding",
        ),
        ("a.csv", b"a\n\"b\n\nc", "2: a quote that is opened here is never closed"),
        ("a.csv", b"a,b\n1,\"a\"b", "2: column 2: there is text after a closing quote"),
        ("a.tsv", b"a\tb\n1\tC:\\new", "2: column 2: \"C:\\\\new\" has two meanings"),
        ("a.tsv", b"a\tb\n\\N\t\\x", "2: column 2: \"\\\\x\" has two meanings"),
        (
            "a.json",
            b"{\n\"a\":[{}],\"b\":[]}",
            "the rows may be under \"a\", \"b\": choose with --json-key",
        ),
        ("a.json", b"{\"data\":[{\"a\":1}]", "the object is not closed"),
        ("a.csv", b"PK\x03\x04", "1: this is a spreadsheet"),
        ("a.csv", b"a\0b", "1: this is not a text file in UTF-8"),
        ("a.csv", b"\xff\xfe\0\0a\0\0\0", "or save the file as UTF-8"),
        ("a.json", b"[{\"a\":1},\n{\"a\":\"\xeb\"}]", "2: this is not valid UTF-8"),
        ("a.csv", b"a\nb\xc3", "2: this is not valid UTF-8"),
        ("a", b"[1, 2]", "choose --format json or --format csv"),
        ("a.json", b"[1]", "expected an object"),
        ("a.json", b"[{\"a\": NaN}]", "JSON has no NaN"),
        ("a.json", b"// rows", "JSON has no comments"),
        ("a", b"[{\"a\": 1 2}]", "1: character 8: expected `,` or `}`"),
        ("a", b"[{\"a\":1},\n{\"a\":2}", "2: the list is not closed"),
        ("a", b"[{\"a\":1}]\nx", "2: there is text after the end of the list"),
        ("a", b"[{\"a\":1},\n{\"a:2}\n]", "2: a quote that is opened here is never closed"),
        ("a.csv", b"\xff\xfea\0\n\0\x00\xd8\n\0", "2: this is not valid UTF-16LE"),
    ] {
        let last = read(name, bytes, &FormatOptions::default()).pop().expect("it says something");
        assert!(last.contains(expected), "{last}");
    }
}

/// The rows of a file after the header, and its notes.
fn decided(name: &str, text: &str, told: &FormatOptions) -> (String, String) {
    let rows = read(name, text.as_bytes(), told);
    let notes = form(name, text.as_bytes(), told).map(|form| form.notes.join("\n"));
    (rows.join(" "), notes.unwrap_or_default())
}

#[test]
fn the_dialect_of_a_tsv_file_is_detected_and_reported() {
    for (text, expected, note) in [
        ("1\tx\n", "1:1|x", ""),
        ("1\t\\N\n", "1:1|Null", ""),
        ("1\t\n", "1:1|Null", "spreadsheets write TSV: an empty value is NULL;"),
        ("1\t\n\"2\"\t\\N\n", "1:1| 2:\"2\"|Null", "databases write TSV"),
        ("1\ta\\nb\n", "1:1|a\nb", "databases write TSV"),
        ("1\tC:\\\\new\n", "1:1|C:\\new", "databases write TSV"),
        ("1\tC:\\new\\x\n", "1:1|C:\\new\\x", "backslashes are kept"),
        ("1\t\"a\tb\n\"\"\\n\"\n", "1:1|a\tb\n\"\\n", "quotes enclose values"),
        ("1\t\"a\" b\n", "1:1|\"a\" b", ""),
        ("a,b\n1\n", "1:a,b 2:1", ""),
        ("a,b\n1,2\n", "1:a|b 2:1|2", "the delimiter is ','"),
    ] {
        let (rows, notes) = decided("a.tsv", text, &FormatOptions::default());
        assert_eq!(rows, expected, "{text:?}");
        assert!(notes.contains(note) && notes.is_empty() == note.is_empty(), "{text:?}: {notes}");
    }
}

#[test]
fn a_json_object_may_wrap_the_rows() {
    let key =
        |key: &str| FormatOptions { json_key: Some(key.to_owned()), ..FormatOptions::default() };
    let column = FormatOptions { columns: vec!["Data".to_owned()], ..FormatOptions::default() };
    let (usual, wrapped) = (FormatOptions::default(), r#"{"data":[{"a":"x"}]}"#);
    for (name, text, told, expected, note) in [
        ("a.json", wrapped, &usual, "1:a=x", "from the key \"data\";"),
        ("a.json", wrapped, &key(""), r#"1:data=[{"a":"x"}]"#, ""),
        ("a.json", wrapped, &column, r#"1:data=[{"a":"x"}]"#, ""),
        ("a.jsonl", wrapped, &usual, r#"1:data=[{"a":"x"}]"#, ""),
        ("a.json", r#"{"data":[]}"#, &usual, "", "from the key"),
        ("a.json", "{\"data\":[{}]}\n{}", &usual, "1:data=[{}] 2:=", ""),
        ("a.json", r#"{"id":"1","items":[{}]}"#, &usual, "1:id,items=1|[{}]", "as one row"),
        ("a.json", r#"{"b":[{}],"c":[{"a":"x"}],"d":1}"#, &key("c"), "1:a=x", ""),
        (
            "a",
            "\u{feff}{\"m\": {\"data\": \"[{\\\"\"},\n \"é\": [\n{\"a\": \"x\"},\n{\"a\": \"y\"}], \"n\": [1]}\n",
            &usual,
            "3:a=x 4:a=y",
            "\"é\", and the other keys are ignored",
        ),
    ] {
        let (rows, notes) = decided(name, text, told);
        assert_eq!(rows, expected, "{text}");
        assert!(notes.contains(note) && notes.is_empty() == note.is_empty(), "{text}: {notes}");
    }
    assert!(decided("a.json", wrapped, &key("x")).0.contains("under \"x\"; it has \"data\""));
    let typed = r#"{"b":{"$base64":true,"encoded":"AP8="},"i":-9e999,"o":{"$base64":1}}"#;
    let expected = r#"1:b,i,o=Blob([0, 255])|Real(-inf)|{"$base64":1}"#;
    assert_eq!(decided("a.json", typed, &usual).0, expected);
}

#[test]
fn exact_csv_keeps_types_and_is_not_confused_with_other_files() {
    let header = exact::header(["a", "=b", "c,d", "7"].into_iter(), ",", true);
    let strings = ["1", "=1", "'-x", "'x"].map(|text| exact::string(text, true)).join(",");
    let text = format!("\u{feff}{header}\n{strings}\n1,2.0,x'00',\n");
    let expected = "1:a|=b|c,d|7 2:1|=1|'-x|'x 3:Integer(1)|Real(2.0)|Blob([0])|Null";
    assert_eq!(decided("a.csv", &text, &FormatOptions::default()).0, expected);
    for other in [
        "\"a\",b\n1,\"x\"\n",
        "\u{feff}\"a\",\"b\"\n\"1\",\"2\"\n",
        "\u{feff}a,b\n1,2\n",
        "\u{feff}\"a\"\r\n\"1\"\r\n",
        "\u{feff}\"a b\",c\n1,x\n",
    ] {
        assert!(
            !form("a.csv", other.as_bytes(), &FormatOptions::default()).unwrap().is_exact,
            "{other:?}"
        );
    }
    let told = FormatOptions { ignores_exact: true, ..FormatOptions::default() };
    assert!(decided("a.csv", &text, &told).0.ends_with("2:1|'=1|''-x|'x 3:1|2.0|Blob([0])|Null"));
}

#[test]
fn carriage_returns_end_lines_except_in_quoted_values() {
    assert_eq!(
        decided("a.csv", "a,b\r1,\"x\ny\"\r", &FormatOptions::default()).0,
        "1:a|b 2:1|x\ny"
    );
    assert_eq!(
        decided("a.csv", "\"a\rb\",c\n1,2\n", &FormatOptions::default()).0,
        "1:a\rb|c 2:1|2"
    );
}

#[test]
fn scripts_are_converted_to_utf_8_with_line_feeds() {
    let converted = |bytes: &[u8]| {
        let mut text = String::new();
        Script::open(bytes).unwrap().read_to_string(&mut text).map(|_| text)
    };
    for (text, expected) in [
        ("-- it's\rSELECT 'é\r\n';\r/* \" */\r", "-- it's\nSELECT 'é\r\n';\n/* \" */\n"),
        ("SELECT 1;\r\nSELECT 2;\r\n", "SELECT 1;\r\nSELECT 2;\r\n"),
        ("-- a\rDROP TABLE t;\n", "-- a\rDROP TABLE t;\n"),
    ] {
        let marked = format!("\u{feff}{text}");
        for bytes in [text.into(), utf16(&marked, true), utf16(&marked, false)] {
            assert_eq!(converted(&bytes).unwrap(), expected, "{bytes:?}");
        }
    }
    assert!(Script::open(&utf16("SELECT 1;", true)[..]).is_err());
    assert!(converted(b"\xff\xfea\0\x00\xd8a\0").is_err());
}
