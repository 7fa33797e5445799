//! Generates small tables with many NULLs and duplicates, and their indexes.

use crate::hostile::Rng;

/// The columns of every table, and of every subquery in a FROM clause.
pub(super) const COLUMNS: [&str; 4] = ["a", "b", "c", "d"];

/// The database of one seed. Its tables are `t0`, `t1` and so on.
pub(super) struct Schema {
    /// Whether values can be equal without being identical, through collations and affinities. A plan
    /// may then keep either, so queries must not compute anything from the one that it has kept.
    pub(super) has_equivalents: bool,
    /// The number of different small integers. With few, most searches match several rows.
    integers: usize,
    pub(super) tables: Vec<Table>,
}

pub(super) struct Table {
    types: [&'static str; 4],
    key: Key,
    rows: Vec<String>,
    pub(super) indexes: Vec<Index>,
}

/// The primary key of a table. The column `d` is unique if there is one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Key {
    None,
    Rowid,
    WithoutRowid,
}

pub(super) struct Index {
    /// The indexed expressions, with `@` where a query puts the name of the table.
    pub(super) terms: Vec<String>,
    /// The condition of a partial index, in the same form.
    pub(super) condition: Option<String>,
    definition: String,
}

impl Schema {
    pub(super) fn generate(dice: &mut Rng) -> Self {
        let has_equivalents = dice.chance(35);
        let integers = *dice.pick(&[&2, &3, &4]);
        let mut schema = Self { has_equivalents, integers, tables: Vec::new() };
        for _ in 0..3 {
            let table = schema.table(dice);
            schema.tables.push(table);
        }
        schema
    }

    /// A literal from the few values that the tables hold.
    pub(super) fn value(&self, dice: &mut Rng) -> &'static str {
        match dice.below(20) {
            0..4 => "NULL",
            4..7 if self.has_equivalents => dice.pick(&["'x'", "'X'", "'y'", "'Y'"]),
            7..10 if self.has_equivalents => dice.pick(&["'1'", "'2'", "1.0", "2.0"]),
            4 => dice.pick(&["'x'", "'y'", "1.5", "-1"]),
            _ => dice.pick(&["1", "2", "0", "3"][..self.integers]),
        }
    }

    fn table(&self, dice: &mut Rng) -> Table {
        let choices: &[&str] = if self.has_equivalents {
            &["", "INT", "REAL", "TEXT", "TEXT COLLATE NOCASE", "COLLATE NOCASE"]
        } else {
            &["", "INT", "INT", "NUMERIC"]
        };
        let mut types = COLUMNS.map(|_| dice.pick(choices));
        let key = *dice.pick(&[&Key::None, &Key::None, &Key::Rowid, &Key::WithoutRowid]);
        if key != Key::None {
            types[3] = "INTEGER";
        }

        let count = *dice.pick(&[&0, &1, &4, &8, &16, &24, &24]);
        let mut rows = Vec::new();
        for number in 0..count {
            let mut values = COLUMNS.map(|_| self.value(dice).to_owned());
            if key != Key::None {
                values[3] = number.to_string();
            }
            rows.push(format!("({})", values.join(", ")));
        }
        let indexes = (0..dice.below(4)).map(|_| self.index(dice)).collect();
        Table { types, key, rows, indexes }
    }

    fn index(&self, dice: &mut Rng) -> Index {
        let mut unused = COLUMNS.to_vec();
        let mut terms = Vec::new();
        let mut parts = Vec::new();
        for _ in 0..*dice.pick(&[&1, &2, &2, &3, &3, &3]) {
            let column = dice.pick(&unused);
            unused.retain(|other| *other != column);
            let term = match dice.below(20) {
                0 => format!("(@{column} + 1)"),
                1 => format!("coalesce(@{column}, 0)"),
                2 if self.has_equivalents => format!("CAST(@{column} AS INT)"),
                3 if self.has_equivalents => format!("@{column} COLLATE NOCASE"),
                _ => format!("@{column}"),
            };
            parts.push(format!("{term}{}", dice.pick(&["", "", "", " DESC"])));
            terms.push(term);
        }

        let mut definition = format!("({})", parts.join(", "));
        let mut condition = None;
        if dice.chance(15) {
            let test = dice.pick(&["IS NOT NULL", "= 1", "> 0", "IS NULL"]);
            let text = format!("@{} {test}", dice.pick(&COLUMNS));
            definition = format!("{definition} WHERE {text}");
            condition = Some(text);
        }
        Index { terms, condition, definition: definition.replace('@', "") }
    }

    /// The statements that create the tables with their keys, rows and indexes.
    pub(super) fn script(&self) -> Vec<String> {
        let mut script = Vec::new();
        for (number, table) in self.tables.iter().enumerate() {
            script.extend(table.script(number, table.key));
            for (position, index) in table.indexes.iter().enumerate() {
                let definition = &index.definition;
                script.push(format!("CREATE INDEX i{number}{position} ON t{number} {definition}"));
            }
        }
        script
    }

    /// The statements that create only the tables and their rows.
    pub(super) fn plain_script(&self) -> Vec<String> {
        let tables = self.tables.iter().enumerate();
        tables.flat_map(|(number, table)| table.script(number, Key::None)).collect()
    }

    /// Statements that store the statistics of large tables, for which the planner has other plans.
    pub(super) fn invent_statistics(&self, dice: &mut Rng) -> Vec<String> {
        let mut script = vec!["DELETE FROM sqlite_stat1".to_owned()];
        for (number, table) in self.tables.iter().enumerate() {
            let rows = *dice.pick(&[&10, &1000, &1_000_000]);
            script.push(format!("INSERT INTO sqlite_stat1 VALUES ('t{number}', NULL, '{rows}')"));
            for (position, index) in table.indexes.iter().enumerate() {
                // Each further column of the index matches fewer rows.
                let mut counts = vec![rows];
                for _ in &index.terms {
                    let divisor = dice.pick(&[&1, &2, &3, &100, &100_000, &100_000]);
                    counts.push((counts[counts.len() - 1] / divisor).max(1));
                }
                let counts = counts.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
                script.push(format!(
                    "INSERT INTO sqlite_stat1 VALUES ('t{number}', 'i{number}{position}', '{counts}')"
                ));
            }
        }
        script
    }
}

impl Table {
    fn script(&self, number: usize, key: Key) -> Vec<String> {
        let [a, b, c, d] = self.types;
        let end = match key {
            Key::None => ")",
            Key::Rowid => " PRIMARY KEY)",
            Key::WithoutRowid => " PRIMARY KEY) WITHOUT ROWID",
        };
        let mut script = vec![format!("CREATE TABLE t{number} (a {a}, b {b}, c {c}, d {d}{end}")];
        if !self.rows.is_empty() {
            script.push(format!("INSERT INTO t{number} VALUES {}", self.rows.join(", ")));
        }
        script
    }
}
