//! Random schemas and writes, as SQL with a deterministic effect.

use crate::undo::oracle::Dice;

/// The column lists of ordinary tables.
const SHAPES: [&str; 4] = [
    "(id INTEGER PRIMARY KEY, k, v)",
    "(id, k, v)",
    "(id, k, v, PRIMARY KEY (k, id)) WITHOUT ROWID",
    "(id INTEGER PRIMARY KEY, k UNIQUE, v)",
];

/// The number of large values that keep changing.
const HOT_ROWS: usize = 4;

struct Table {
    name: String,
    is_rtree: bool,
}

pub(super) struct Workload {
    dice: Dice,
    tables: Vec<Table>,
    /// Makes names, IDs and values distinct.
    serial: usize,
    /// The length of a value that takes several overflow pages.
    large: usize,
    /// How often, in percent, a write is one of the large values.
    hot_percent: usize,
}

impl Workload {
    pub(super) fn new(seed: u64) -> Self {
        let mut dice = Dice(seed);
        let hot_percent = dice.pick(&[0, 10, 50]);
        Self { dice, tables: Vec::new(), serial: 0, large: 0, hot_percent }
    }

    /// Creates tables between inserts, so that roots lie all over the file, and deletes most rows.
    pub(super) fn fill_and_purge(&mut self, page_size: u32) -> Vec<String> {
        self.large = 3 * page_size as usize;
        let mut statements = vec!["CREATE TABLE hot (id INTEGER PRIMARY KEY, v)".to_owned()];
        let rows_max = if page_size > 8192 { 30 } else { 200 };
        for _ in 0..2 + self.dice.below(5) {
            statements.extend(self.create());
            for _ in 0..self.dice.below(rows_max) {
                statements.push(self.insert());
            }
        }
        for id in 0..HOT_ROWS {
            statements.push(format!("INSERT INTO hot VALUES ({id}, {})", self.hot_value()));
        }
        let border = self.serial * 3 / 4;
        let conditions =
            [format!("id < {border}"), "id % 3 < 2".into(), format!("id > {border} / 3")];
        let condition = &conditions[self.dice.below(conditions.len())];
        let purges =
            self.tables.iter().map(|table| format!("DELETE FROM {} WHERE {condition}", table.name));
        statements.extend(purges);
        statements
    }

    /// Up to three writes, some of which change the schema.
    pub(super) fn some_writes(&mut self) -> Vec<String> {
        (0..self.dice.below(4)).flat_map(|_| self.write()).collect()
    }

    fn write(&mut self) -> Vec<String> {
        if self.dice.below(100) < self.hot_percent {
            let id = self.dice.below(HOT_ROWS);
            return vec![format!("UPDATE hot SET v = {} WHERE id = {id}", self.hot_value())];
        }
        let chosen = self.dice.below(self.tables.len());
        let (table, low) = (self.tables[chosen].name.clone(), self.dice.below(self.serial));
        match self.dice.below(1000) {
            0..450 => (0..self.dice.below(4)).map(|_| self.insert()).collect(),
            450..700 => {
                let high = low + self.dice.pick(&[5, 5, 5, 80]);
                vec![format!("DELETE FROM {table} WHERE id BETWEEN {low} AND {high}")]
            }
            700..950 if self.tables[chosen].is_rtree => vec![self.insert()],
            700..950 => {
                let value = self.text(&[5, self.large / 2]);
                vec![format!("UPDATE {table} SET v = {value} WHERE id BETWEEN {low} AND {low} + 8")]
            }
            950..975 => self.create(),
            975..998 if self.tables.len() > 1 => {
                self.tables.remove(chosen);
                vec![format!("DROP TABLE {table}")]
            }
            975..998 => Vec::new(),
            _ => vec!["VACUUM".to_owned()],
        }
    }

    fn create(&mut self) -> Vec<String> {
        self.serial += 1;
        // A long name pushes the number of the root into an overflow page of the schema.
        let padding = self.dice.pick(&[0, 0, 1, 1]) * self.dice.below(self.large.min(12_000));
        let name = format!("t{}{}", self.serial, "n".repeat(padding));
        let shape = self.dice.below(SHAPES.len() + 2);
        let mut statements = vec![match SHAPES.get(shape) {
            Some(columns) => format!("CREATE TABLE {name} {columns}"),
            None if shape == SHAPES.len() => {
                format!("CREATE VIRTUAL TABLE {name} USING fts5(id, k, v)")
            }
            None => format!("CREATE VIRTUAL TABLE {name} USING rtree(id, k, v)"),
        }];
        if shape < SHAPES.len() && self.dice.below(3) > 0 {
            statements.push(format!("CREATE INDEX {name}_v ON {name} (v)"));
            statements.push(format!("CREATE VIEW view{} AS SELECT 1", self.serial));
        }
        self.tables.push(Table { name, is_rtree: shape > SHAPES.len() });
        statements
    }

    fn insert(&mut self) -> String {
        self.serial += 1;
        let (id, chosen) = (self.serial, self.dice.below(self.tables.len()));
        let values = if self.tables[chosen].is_rtree {
            format!("{id}, {}", id + self.dice.below(100))
        } else {
            format!("{}, {}", self.text(&[8, 8, 400]), self.text(&[5, 50, 50, 700, self.large]))
        };
        format!("INSERT INTO {} VALUES ({id}, {values})", self.tables[chosen].name)
    }

    /// A value whose length varies, because SQLite overwrites one of the same length in place.
    fn hot_value(&mut self) -> String {
        let length = self.large + self.dice.below(self.large);
        self.text(&[length])
    }

    /// An expression for a text that no other value has on any of its pages.
    fn text(&mut self, lengths: &[usize]) -> String {
        self.serial += 1;
        let repeats = self.dice.pick(lengths) / 11 + 1;
        format!("replace(hex(zeroblob({repeats})), '00', '{:010} ')", self.serial)
    }
}
