//! Random schemas and histories, against an oracle that sees only the states of the database.
//!
//! Each row has a random identity `uid`, and `puid` names the parent that the application meant. Each cell has an owner:
//! the write that set it last. An undo may change only cells that its write owns, and gives them back to the owner before.

use std::collections::{BTreeMap, BTreeSet};

use rq_tests::{Node, Random};
use serde_json::{Value, json};

use super::{contents, try_write, undo_with, write};

const TABLES: [&str; 4] = ["t0", "t1", "t2", "audit"];

/// The identity of a row, and the number of a column.
type Cell = (i64, usize);

struct Step {
    id: String,
    /// The owners of each changed cell before and after the step.
    handovers: BTreeMap<Cell, (Option<usize>, Option<usize>)>,
}

struct Oracle<'a> {
    node: &'a Node,
    cells: BTreeMap<Cell, Value>,
    owners: BTreeMap<Cell, Option<usize>>,
    steps: Vec<Step>,
}

/// A chain of three tables, each with its own kind of key and of foreign key.
fn schema(random: &mut Random) -> String {
    let mut sql: String =
        TABLES.iter().rev().map(|table| format!("DROP TABLE IF EXISTS {table};")).collect();
    let mut parent_is_composite = false;
    for level in 0..3 {
        let (id, key, suffix) = *random.pick(&[
            ("INTEGER PRIMARY KEY", "", ""),
            ("INT PRIMARY KEY", "", ""),
            ("TEXT PRIMARY KEY", "", "WITHOUT ROWID"),
            ("INT UNIQUE", "", ""),
            ("INT", ", PRIMARY KEY (zone, id)", ""),
        ]);
        let (own, theirs) =
            if parent_is_composite { ("zone, parent", "zone, id") } else { ("parent", "id") };
        let action = if parent_is_composite {
            "CASCADE"
        } else {
            random.pick(&["CASCADE", "SET NULL", "RESTRICT"])
        };
        let reference = match level {
            0 => String::new(),
            _ => format!(
                ", FOREIGN KEY ({own}) REFERENCES t{} ({theirs}) ON DELETE {action} ON UPDATE CASCADE",
                level - 1
            ),
        };
        let extra =
            random.pick(&["c", "c AS (a + b)", "c AS (a + b) STORED", "c CHECK (a + b < 11)"]);
        let unique = random.pick(&["", "UNIQUE", "UNIQUE ON CONFLICT REPLACE"]);
        sql += &format!(
            "CREATE TABLE t{level} (uid, id {id}, zone DEFAULT 1, {extra}, parent, puid, a, b {unique}{key}{reference}) {suffix};"
        );
        parent_is_composite = !key.is_empty();
    }
    sql + "CREATE TABLE audit (uid, id, parent, a, b);
           CREATE TRIGGER log AFTER DELETE ON t0 BEGIN INSERT INTO audit (uid, a) VALUES (random(), old.a); END"
}

fn statement(random: &mut Random) -> String {
    let [level, id, other, a, b] = [3, 4, 4, 3, 12].map(|bound| random.below(bound));
    let conditions = [
        format!("id = {other}"),
        format!("id > {other}"),
        format!("a = {other}"),
        "true".to_owned(),
    ];
    let condition = random.pick(&conditions);
    let parent = match level {
        0 => "SELECT NULL AS id, NULL".to_owned(),
        _ => format!("SELECT id, uid FROM t{} ORDER BY id = {other} DESC, id LIMIT 1", level - 1),
    };
    let row = format!(
        "INTO t{level} (uid, id, a, b, parent, puid) SELECT random(), {id}, {a}, {b}, * FROM ({parent})"
    );
    match random.below(13) {
        0..=5 => format!("INSERT {row}"),
        6 => format!("REPLACE {row}"),
        7 | 8 => format!("UPDATE t{level} SET a = {a} WHERE {condition}"),
        9 => format!("UPDATE OR ABORT t{level} SET b = b + 1 WHERE {condition}"),
        10 => format!("UPDATE t{level} SET id = {id} WHERE id = {other}"),
        11 => format!(
            "UPDATE t{level} SET (parent, puid) = ({parent}) WHERE {condition} AND parent <> (SELECT id FROM ({parent}))"
        ),
        _ => format!("DELETE FROM t{level} WHERE {condition}"),
    }
}

impl Oracle<'_> {
    /// Checks the state after a write, or after the undo of the steps in `undone`. Returns whether any cell has changed.
    fn observe(&mut self, id: &str, undone: &BTreeSet<usize>) -> bool {
        let query = TABLES
            .map(|table| format!("SELECT uid, id, parent, a, b FROM {table}"))
            .join(" UNION ALL ");
        let rows = self.node.rows(&query);
        let cells: BTreeMap<_, _> = rows
            .iter()
            .flat_map(|row| {
                (1..5).map(|column| ((row[0].as_i64().unwrap(), column), row[column].clone()))
            })
            .collect();
        let mut handovers = BTreeMap::new();
        for cell in cells
            .keys()
            .chain(self.cells.keys())
            .filter(|cell| cells.get(cell) != self.cells.get(cell))
        {
            let current = self.owners.get(cell).copied().flatten();
            let mut reverted =
                undone.iter().filter_map(|step| self.steps[*step].handovers.get(cell));
            let next =
                reverted.clone().next().map_or(Some(self.steps.len()), |(before, _)| *before);
            assert!(
                undone.is_empty() || reverted.any(|(_, after)| *after == current),
                "a later write is lost: {cell:?}"
            );
            handovers.insert(*cell, (current, next));
        }
        let strays = [(1, 0), (2, 1)].map(|(child, parent)| {
            format!("SELECT c.* FROM t{child} c LEFT JOIN t{parent} p ON p.id = c.parent WHERE c.parent NOT NULL AND p.uid IS NOT c.puid")
        });
        assert_eq!(
            self.node.rows(&strays.join(" UNION ALL ")),
            [""; 0],
            "a row has the wrong parent, or none"
        );
        self.cells = cells;
        self.owners.extend(handovers.iter().map(|(cell, (_, owner))| (*cell, *owner)));
        let has_changed = !handovers.is_empty();
        self.steps.extend(has_changed.then(|| Step { id: id.to_owned(), handovers }));
        has_changed
    }

    fn write(&mut self, random: &mut Random) {
        loop {
            let sql = statement(random);
            let Some(id) = try_write(self.node, &sql) else { continue };
            eprintln!("{id}: {sql}");
            if self.observe(&id, &BTreeSet::new()) {
                return;
            }
        }
    }

    /// Undoes steps without the rows in conflict, and returns the report.
    fn undo(&mut self, steps: &BTreeSet<usize>) -> Value {
        let ids: Vec<_> = steps.iter().map(|step| self.steps[*step].id.as_str()).collect();
        let report = undo_with(self.node, &ids, json!({ "skip_conflicts": true }));
        eprintln!(
            "{}: undo of {ids:?}, {} {}",
            report["id"], report["outcome"], report["conflicts"]
        );
        let has_changed = self.observe(report["id"].as_str().unwrap_or_default(), steps);
        assert!(!has_changed || report["outcome"] == "done");
        report
    }
}

#[test]
fn random_undos_are_exact_and_lose_no_later_write() {
    let (mut random, seed) = Random::from_environment(1);
    let histories = std::env::var("RQ_UNDO_HISTORIES").map_or(15, |count| count.parse().unwrap());
    let node = Node::builder().flags(["-fk"]).start();
    let mut conflicts = 0;
    for history in 0..histories {
        let schema = schema(&mut random);
        eprintln!("RQ_SEED={seed}, history {history}: {schema}");
        write(&node, &format!("PRAGMA foreign_keys = OFF; {schema}"));
        let mut oracle = Oracle {
            node: &node,
            cells: BTreeMap::new(),
            owners: BTreeMap::new(),
            steps: Vec::new(),
        };
        (0..10).for_each(|_| oracle.write(&mut random));

        let mut states = Vec::new();
        for _ in 0..3 {
            states.push((oracle.steps.len(), contents(&node)));
            oracle.write(&mut random);
        }
        for (step, state) in states.into_iter().rev() {
            oracle.undo(&[step].into());
            assert_eq!(contents(&node), state, "undoing the last writes is not exact");
        }

        for _ in 0..16 {
            if random.below(3) == 0 {
                let report = oracle.undo(&[oracle.steps.len() - 1 - random.index(8)].into());
                conflicts += report["conflicts"].as_array().unwrap().len();
            } else {
                oracle.write(&mut random);
            }
        }

        (0..6).for_each(|_| oracle.write(&mut random));
        let before = contents(&node);
        let several = (0..3).map(|_| oracle.steps.len() - 1 - random.index(6)).collect();
        if let Some(id) = oracle.undo(&several)["id"].as_str() {
            super::undo(&node, id);
            assert_eq!(contents(&node), before, "the undo cannot be undone");
        }
    }
    assert!(conflicts > 0, "the histories had no conflict");
}
