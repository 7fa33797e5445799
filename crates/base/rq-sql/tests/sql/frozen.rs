//! Golden tests of the functions that decide the effect of a log entry.
//!
//! Each digest covers the answers that 0.12.0 gave. **Never update a digest to make a test pass**:
//! replicas with different answers store different rows. Keep the old answers for the released apply
//! rules, and give new rules a function of their own.

use std::{convert::Infallible, fmt::Debug};

use rq_sql::frozen::{
    access::access,
    alter_column::AlterColumn,
    classify::{begins_with, kind, mentions},
    drops::{OrphanCheck, TableRemoval, drop_exception_length},
    messages::{
        SpaceExceeded, StepsExceeded, is_missing_column_in_expression, is_not_authorized,
        is_unexpected_token,
    },
    orphans::OrphanCount,
    quoting::{quote_identifier, quote_text},
    split::statements,
    table::TableDefinition,
    token::tokens,
    unicode::{QuotedName, is_letter},
};

/// One text on each line. A further sample needs digests of its own, from the last release.
const SAMPLES: &str = include_str!("frozen_samples.txt");

/// Texts that are inserted into the samples, to provoke the corner cases of each function.
const INSERTIONS: [&str; 30] = [
    ";", "(", ")", ",", ".", "'", "\"", "`", "[", "--", "/*", "*/", "\n", "\x0b", "\x0c", "\0",
    "\u{feff}", "\u{a0}", "é", "$", ":", "_", "0x", "e+", "x'", " END", " TO ", " AS ", " SELECT ",
    " IF ",
];

/// The samples, and each of them with one small change at one place.
fn texts() -> Vec<String> {
    let mut texts = Vec::new();
    for sample in SAMPLES.lines() {
        texts.extend([sample.to_owned(), sample.to_ascii_lowercase(), sample.to_ascii_uppercase()]);

        // The places must not depend on the tokenizer under test.
        let is_place = |c: char| c.is_ascii() && !c.is_ascii_alphabetic();
        let places = sample.match_indices(is_place).map(|(place, _)| place);
        let mut previous = 0;
        for place in places.chain([sample.len()]) {
            let (before, after) = sample.split_at(place);
            texts.extend([before.to_owned(), after.to_owned()]);
            texts.push(format!("{}{after}", &sample[..previous]));
            texts.extend(INSERTIONS.map(|insertion| format!("{before}{insertion}{after}")));
            previous = place;
        }
    }
    texts
}

/// The FNV-1a hash of some answers. The hashers of the standard library may change.
fn digest(answers: impl Iterator<Item = String>) -> String {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for answer in answers {
        for byte in answer.bytes().chain([0xff]) {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        }
    }
    format!("{hash:016x}")
}

#[track_caller]
fn assert_frozen(expected: &str, answer: impl Fn(&str) -> String) {
    let found = digest(texts().iter().map(|text| answer(text)));
    assert_eq!(found, expected, "this change would make replicas differ; it needs new apply rules");
}

fn show(answer: impl Debug) -> String {
    format!("{answer:?}")
}

#[test]
fn tokens_are_frozen() {
    assert_frozen("77d7a0af317d1025", |text| {
        tokens(text).map(|it| show((it.kind, it.start, it.is_significant(), it.name()))).collect()
    });
}

#[test]
fn the_ends_of_statements_are_frozen() {
    assert_frozen("d56955a9f91b3d1d", |text| {
        statements(text).map(|it| show((it.start, it.is_empty, it.is_complete))).collect()
    });
}

#[test]
fn the_classes_of_statements_are_frozen() {
    assert_frozen("3c30e0d8effe80da", |text| {
        let keywords = ["create", "drop", "explain", "insert", "pragma", "replace", "with"];
        let words = keywords.map(|word| (begins_with(text, &[word]), mentions(text, word)));
        show((kind(text), access(text), words))
    });
}

#[test]
fn quoting_is_frozen() {
    assert_frozen("946c7219955745ff", |text| quote_identifier(text) + &quote_text(text));
}

#[test]
fn the_definitions_of_tables_are_frozen() {
    assert_frozen("d9df898ecd38b368", |text| {
        let table = TableDefinition::parse(text);
        let option = |name| table.as_ref().map(|table| table.module_option(name));
        show((&table, option("content"), option("tokenize")))
    });
}

#[test]
fn alter_column_is_frozen() {
    let fixed = AlterColumn::parse("ALTER TABLE t ALTER a TO a INTEGER").unwrap();
    assert_frozen("9a7b8ee9b6adbefc", |text| {
        let statement = AlterColumn::parse(text);
        let name = statement.as_ref().map(AlterColumn::defined_name);
        show((statement, name, fixed.replace_in(text, 1)))
    });
}

#[test]
fn the_removal_of_tables_is_frozen() {
    assert_frozen("a52d7f377bea5f96", |text| {
        show((drop_exception_length(text), TableRemoval::parse(text)))
    });
}

/// The queries run within an entry, so even their text and their order count against its budgets.
#[test]
fn the_search_for_orphans_is_frozen() {
    let keys = [["child", "0", "a", "x"], ["child", "0", "b", "y"], ["other", "1", "c", ""]];
    let mut queries = Vec::new();
    let mut query = |sql: &str| {
        queries.push(sql.to_owned());
        Ok::<_, Infallible>(if sql.contains("pragma_foreign_key_list") {
            keys.map(|row| row.map(str::to_owned).to_vec()).to_vec()
        } else {
            // The last query finds a key that was not missing before.
            vec![vec![(sql.contains("other") && sql.contains("LIMIT")).to_string()]]
        })
    };

    let mut check = OrphanCheck::default();
    for sql in ["ALTER TABLE parent RENAME TO old", "DROP TABLE old"] {
        let Ok(()) = check.before(&TableRemoval::parse(sql).unwrap(), &mut query);
    }
    let Ok(violation) = check.find_violation(&mut query);
    queries.push(violation.unwrap());
    assert_eq!(digest(queries.into_iter()), "f89282ad48ed3d5e");
}

/// This digest is that of rules 12.
#[test]
fn the_count_of_orphans_is_frozen() {
    let mut queries = Vec::new();
    let mut query = |sql: &str| {
        queries.push(sql.to_owned());
        let row: &[&str] = match sql {
            _ if sql.contains("pragma_table_xinfo") => &["child", "0", "a", "x"],
            _ if sql.contains("pragma_foreign_key_list") => &["parent"],
            // The last query finds one more row with a key that was missing before.
            _ if sql.contains("LIMIT") => &["key", "2"],
            _ => &["key", "1"],
        };
        Ok::<_, Infallible>(vec![row.iter().map(|text| (*text).to_owned()).collect()])
    };

    let mut count = OrphanCount::default();
    let Ok(()) = count.before_write("child", &mut query);
    let Ok(()) = count.before_removal(
        &TableRemoval::parse("ALTER TABLE parent RENAME TO old").unwrap(),
        &mut query,
    );
    let Ok(violation) = count.find_violation(&mut query);
    queries.push(violation.unwrap());
    assert_eq!(digest(queries.into_iter()), "eca92069ff232dd8");
}

#[test]
fn messages_are_frozen() {
    assert_frozen("8f7d4c6ad653386c", |text| {
        let matchers = [is_unexpected_token, is_missing_column_in_expression, is_not_authorized];
        let space = SpaceExceeded { node: "n", free: 10_000_000, budget: 9_999_999 };
        format!("{:?} {} {space}", matchers.map(|matches| matches(text)), StepsExceeded(5))
    });
}

/// These digests are those of `char::is_alphabetic` and of `{:?}` in Rust 1.100, which built 0.12.0.
#[test]
fn the_classes_of_characters_are_frozen() {
    let letters = ('\0'..=char::MAX).map(|character| is_letter(character).to_string());
    assert_eq!(digest(letters), "8a16480105e6e17f");

    let names = ('\0'..=char::MAX).map(|character| format!("{character}a{character}"));
    assert_eq!(digest(names.map(|name| QuotedName(&name).to_string())), "e8f189b4f107ddf5");
}
