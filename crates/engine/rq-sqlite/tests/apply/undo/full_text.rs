//! Random writes, migrations and undos beside each kind of full-text index.
//!
//! After an undo that needs no confirmation, the index must pass FTS5's integrity check, and have
//! the same words as a new index over the same rows.

use super::{
    oracle::{Dice, Subject as _, seeds},
    recorded::RecordedEngine,
};

const EXTERNAL: &str = ", content = docs";

/// The index's options, the indexed text, the indexed rows, and whether undos keep it up to date.
const KINDS: &[(&str, &str, &str, bool)] = &[
    (EXTERNAL, "ROW.title", "", true),
    (EXTERNAL, "ifnull(ROW.title, '')", "", true),
    (EXTERNAL, "ROW.title", "WHERE ROW.shown AND ROW.views", true),
    (EXTERNAL, "coalesce(ROW.title, ROW.file)", "", false),
    (EXTERNAL, "ROW.file", "", false),
    (", content = plain, content_rowid = id", "coalesce(ROW.title, ROW.file)", "", false),
    (", content = computed, content_rowid = id", "coalesce(ROW.title, ROW.file)", "", true),
    (", content = docs, columnsize = 0", "ROW.title", "", false),
    (", content = ''", "ROW.title", "", false),
    ("", "ROW.title", "", true),
    ("", "concat_ws(' ', ROW.title, ROW.file)", "", true),
];

fn triggers(options: &str, text: &str, condition: &str) -> String {
    let add = format!("INSERT INTO search (rowid, title) SELECT ROW.rowid, {text} {condition};")
        .replace("ROW", "new");
    let mut remove = format!(
        "INSERT INTO search (search, rowid, title) SELECT 'delete', ROW.rowid, {text} {condition};"
    )
    .replace("ROW", "old");
    if options.is_empty() {
        remove = "DELETE FROM search WHERE rowid = old.rowid;".to_owned();
    }
    format!(
        "CREATE TRIGGER added AFTER INSERT ON docs BEGIN {add} END; CREATE TRIGGER removed AFTER DELETE ON docs BEGIN {remove} END;
         CREATE TRIGGER changed AFTER UPDATE ON docs BEGIN {remove} {add} END"
    )
}

fn statement(dice: &mut Dice) -> String {
    let (slug, word) = (dice.below(6), dice.pick(&["NULL", "'red'", "'fox'", "'red hen'"]));
    let condition = format!("slug {} {slug}", dice.pick(&["=", ">"]));
    match dice.below(8) {
        0..=2 => format!("INSERT OR IGNORE INTO docs VALUES ({slug}, {word}, 'file{slug}', 1, 1)"),
        3 => format!("UPDATE docs SET title = {word}, views = 2 WHERE {condition}"),
        4 => format!("UPDATE docs SET file = {word} WHERE {condition}"),
        5 => format!("UPDATE docs SET shown = NOT shown WHERE {condition}"),
        6 => format!("UPDATE docs SET views = NOT views WHERE {condition}"),
        _ => format!("DELETE FROM docs WHERE {condition}"),
    }
}

#[test]
fn tier2_an_undo_keeps_an_index_valid_or_needs_a_confirmation() {
    let mut undone = [0; KINDS.len()];
    for seed in seeds(100) {
        let kind = usize::try_from(seed).unwrap() % KINDS.len();
        let (options, text, condition, _) = KINDS[kind];
        let (mut engine, mut dice) = (RecordedEngine::new(), Dice(seed));
        let columns = format!(
            "(slug {} PRIMARY KEY, title, file, shown, views)",
            dice.pick(&["INT", "INTEGER"])
        );
        let triggers = triggers(options, text, condition);
        engine.write(&format!(
            "CREATE TABLE docs {columns}; CREATE VIEW plain AS SELECT rowid AS id, title FROM docs;
             CREATE VIEW computed AS SELECT rowid AS id, coalesce(title, file) AS title FROM docs;
             CREATE VIRTUAL TABLE search USING fts5 (title{options}); CREATE VIRTUAL TABLE found USING fts5vocab (search, instance);
             CREATE VIRTUAL TABLE model USING fts5 (title); CREATE VIRTUAL TABLE expected USING fts5vocab (model, instance); {triggers}"
        ));
        engine.write("INSERT INTO docs VALUES (4, 'fox', 'a', 1, 1), (1, NULL, 'b', 1, 1), (3, 'hen', 'c', 0, 1)");
        let mut ids = Vec::new();
        for round in 0..6 {
            let mut statements: Vec<_> = (0..4).map(|_| statement(&mut dice)).collect();
            if round == 5 {
                statements.truncate(1 + dice.below(3));
                statements[0] = format!(
                    "CREATE TABLE new {columns}; INSERT INTO new SELECT slug, nullif(title, 'fox'), file, shown, views FROM docs ORDER BY 1;
                     DROP TABLE docs; PRAGMA legacy_alter_table = ON; ALTER TABLE new RENAME TO docs"
                );
            }
            let first = ids.len();
            ids.extend(statements.iter().map(|sql| engine.write(sql)));
            let id = &ids[if round == 5 { first } else { first + dice.below(4) }];
            let table = if round == 5 { "" } else { dice.pick(&["", "", "--table docs"]) };
            let result = engine.undo(&format!("{id} {table} --skip-conflicts"));
            eprintln!(
                "{columns} {options} {statements:?} from {}; undo {id} {table}: {result:?}",
                ids[first]
            );
            if result.id.is_none() {
                continue;
            }
            undone[kind] += 1;
            engine.write("INSERT INTO search (search) VALUES ('integrity-check')");
            engine.write(&format!("DELETE FROM model; INSERT INTO model (rowid, title) SELECT rowid, {text} FROM docs {condition}").replace("ROW", "docs"));
            let [found, expected] = ["found", "expected"]
                .map(|table| engine.texts(&format!("SELECT term || doc FROM {table}")));
            assert_eq!(found, expected);
        }
    }
    for (kind, count) in KINDS.iter().zip(undone) {
        assert!(!kind.3 || count > 3 || undone.iter().sum::<u32>() < 50, "{kind:?}: {count} undos");
    }
}

#[test]
fn a_copy_that_a_trigger_rewrites_is_no_conflict() {
    let mut engine = RecordedEngine::new();
    engine.write(
        "CREATE TABLE pages (id INTEGER PRIMARY KEY, title, views); CREATE VIRTUAL TABLE search USING fts5 (title);
         CREATE TRIGGER changed AFTER UPDATE ON pages BEGIN UPDATE search SET title = new.title WHERE rowid = new.id; END;
         INSERT INTO pages VALUES (1, 'oak', 0); INSERT INTO search VALUES ('oak')",
    );
    let id = engine.write("UPDATE pages SET title = 'wrong'");
    engine.write("UPDATE pages SET views = 1");
    assert!(engine.undo(&id).id.is_some());
    assert_eq!(engine.texts("SELECT pages.title || views FROM pages, search('oak')"), ["oak1"]);
}
