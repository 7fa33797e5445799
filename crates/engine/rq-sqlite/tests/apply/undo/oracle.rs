//! Runs one application on two databases, and random migrations on only one of them.
//!
//! After an undo without conflicts, both must have the same definitions and rows. After a refusal,
//! every advised command must succeed and lose no later write. Every undo must be reversible.
//!
//! The end-to-end tests include this file too, and run it on real nodes.

use std::collections::BTreeSet;

/// A database with foreign keys and a history.
pub(crate) trait Subject {
    /// Starts again with an empty database.
    fn reset(&mut self);

    /// Runs a script as one transaction, and returns its ID or its error.
    fn try_write(&mut self, sql: &str) -> Result<String, String>;

    /// Runs a query with one column of text.
    fn try_texts(&mut self, sql: &str) -> Option<Vec<String>>;

    /// Runs `rqctl undo`.
    fn undo(&mut self, arguments: &str) -> UndoResult;

    #[track_caller]
    fn write(&mut self, sql: &str) -> String {
        self.try_write(sql).expect(sql)
    }

    #[track_caller]
    fn texts(&mut self, sql: &str) -> Vec<String> {
        self.try_texts(sql).expect(sql)
    }

    /// The definitions and the rows, each after the name of its table.
    fn contents(&mut self) -> Vec<String> {
        let mut queries = self.texts(
            r#"SELECT printf('SELECT %Q || %s FROM "%w"', t.name, group_concat(printf(''' '' || quote("%w")', c.name), ' || '), t.name)
               FROM sqlite_schema t, pragma_table_info(t.name) c
               WHERE t.sql LIKE 'CREATE TABLE%' AND t.name NOT LIKE 'sqlite%' AND t.name NOT LIKE 'search%' GROUP BY t.name"#,
        );
        queries.push("SELECT tbl_name || ' ' || sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' AND name NOT GLOB 'search_*'".into());
        queries.push("SELECT 'version ' || user_version FROM pragma_user_version".into());
        self.texts(&format!("{} ORDER BY 1", queries.join(" UNION ALL ")))
    }
}

#[derive(Debug)]
pub(crate) struct UndoResult {
    /// The ID of the undo, if it was done.
    pub(crate) id: Option<String>,
    pub(crate) text: String,
    /// The arguments of the advised commands.
    pub(crate) advice: Vec<String>,
}

pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

/// The seeds of a search, which `RQ_SEED` and `RQ_UNDO_HISTORIES` can set.
pub(crate) fn seeds(default_count: u64) -> impl Iterator<Item = u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse().unwrap());
    let first = number("RQ_SEED").unwrap_or(1);
    (first..first + number("RQ_UNDO_HISTORIES").unwrap_or(default_count))
        .inspect(|seed| eprintln!("RQ_SEED={seed}"))
}

#[derive(Clone)]
struct Column {
    /// The name on the database without migrations; empty for an added column.
    original: &'static str,
    name: String,
    declaration: &'static str,
}

/// A table with `id`, an identity `uid`, a `parent` and its identity, and columns that migrations change.
#[derive(Clone)]
struct Table {
    original: &'static str,
    name: String,
    key: (&'static str, &'static str),
    columns: Vec<Column>,
}

const KEYS: &[(&str, &str)] = &[
    ("INTEGER PRIMARY KEY", ""),
    ("INTEGER PRIMARY KEY AUTOINCREMENT", ""),
    ("TEXT PRIMARY KEY", ""),
    ("INT PRIMARY KEY", "WITHOUT ROWID"),
    ("INT NOT NULL UNIQUE", ""),
    ("INT UNIQUE", ""),
];

struct Run<'a, S> {
    migrated: &'a mut S,
    plain: &'a mut S,
    dice: Dice,
    tables: Vec<Table>,
    /// The source of unique names and values. The values that the application writes look like `'w12'`.
    counter: usize,
    /// The counter when the first migration began.
    first_later_value: usize,
    /// Whether a write has succeeded only on the migrated database.
    has_diverged: bool,
    /// The writes of the running migration, or its statements if it is sent whole.
    parts: Vec<String>,
    sends_each_statement: bool,
}

pub(crate) fn search<S: Subject>(migrated: &mut S, plain: &mut S, count: u64) {
    let (mut exact, mut total) = (0, 0);
    for seed in seeds(count) {
        migrated.reset();
        plain.reset();
        let mut run = Run {
            migrated,
            plain,
            dice: Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)),
            tables: Vec::new(),
            counter: 0,
            first_later_value: 0,
            has_diverged: false,
            parts: Vec::new(),
            sends_each_statement: false,
        };
        run.set_up();
        exact += u64::from(run.migrate_and_undo());
        total += 1;
    }
    eprintln!("{exact} of {total} histories were undone exactly");
    assert!(total < 10 || 3 * exact > total, "only {exact} of {total} histories were undone");
}

impl<S: Subject> Run<'_, S> {
    fn set_up(&mut self) {
        for name in ["users", "posts"] {
            let declarations = [
                ("a", self.dice.pick(&["TEXT", "TEXT NOT NULL"])),
                ("b", "DEFAULT 'none'"),
                ("c", "TEXT"),
            ];
            let columns = declarations.map(|(name, declaration)| Column {
                original: name,
                name: name.into(),
                declaration,
            });
            let key = self.dice.pick(KEYS);
            self.tables.push(Table {
                original: name,
                name: name.into(),
                key,
                columns: columns.into(),
            });
        }
        let schema = format!(
            "{}; {}; CREATE INDEX by_parent ON posts (parent); CREATE UNIQUE INDEX by_uid ON users (uid);
             CREATE TRIGGER guard BEFORE INSERT ON posts WHEN new.uid IS NULL BEGIN SELECT raise(ABORT, 'no uid'); END;
             CREATE VIEW constant AS SELECT 1; CREATE TABLE schema_migrations (version)",
            self.definition(&self.tables[0], "users"),
            self.definition(&self.tables[1], "posts"),
        );
        eprintln!("{schema}");
        self.migrated.write(&schema);
        self.plain.write(&schema);
        for table in [0, 0, 0, 0, 0, 1, 1, 1, 1] {
            self.change_row(table, 0);
        }
        self.change_row(0, 5);
        self.first_later_value = self.counter;
    }

    fn definition(&self, table: &Table, name: &str) -> String {
        let mut reference = String::new();
        if table.original == "posts" {
            reference = format!(
                "REFERENCES {} (id) ON DELETE CASCADE ON UPDATE CASCADE",
                self.tables[0].name
            );
        }
        let columns: Vec<_> = table
            .columns
            .iter()
            .map(|column| format!("{} {}", column.name, column.declaration))
            .collect();
        let (key, options) = table.key;
        format!(
            "CREATE TABLE {name} (id {key}, uid, parent {reference}, puid, {}) {options}",
            columns.join(", ")
        )
    }

    fn fresh(&mut self, prefix: &str) -> String {
        self.counter += 1;
        format!("{prefix}{}", self.counter)
    }

    /// Makes up to `count` writes of the application.
    fn work(&mut self, count: usize) {
        for _ in 0..self.dice.below(count + 1) {
            let (table, kind) = (self.dice.below(2), self.dice.below(7));
            self.change_row(table, kind);
        }
    }

    fn change_row(&mut self, table: usize, kind: usize) {
        let table = self.tables[table].clone();
        let id = 1 + self.dice.below(12);
        let mut values = Vec::new();
        for column in &table.columns {
            if !column.original.is_empty() || self.dice.below(3) == 0 {
                values.push((
                    column.name.as_str(),
                    column.original,
                    format!("'{}'", self.fresh("w")),
                ));
            }
        }
        let mut condition = String::new();
        if kind < 2 {
            values.extend([
                ("id", "id", id.to_string()),
                ("uid", "uid", format!("'{}'", self.fresh("w"))),
            ]);
            if table.original == "posts" {
                let Some(parent) =
                    self.any_row(&self.tables[0].name.clone(), "quote(id) || ', ' || quote(uid)")
                else {
                    return;
                };
                values.push(("parent, puid", "parent, puid", parent));
            }
        } else {
            let Some(uid) = self.any_row(&table.name, "quote(uid)") else { return };
            condition = format!("WHERE uid = {uid}");
            values.push(("id", "id", id.to_string()));
            values = vec![values.swap_remove(self.dice.below(values.len()))];
        }
        let statement = |name: &str, pairs: Vec<(&str, &str)>| {
            let (names, values): (Vec<_>, Vec<_>) =
                pairs.into_iter().filter(|(name, _)| !name.is_empty()).unzip();
            match kind {
                0 | 1 => format!(
                    "INSERT INTO {name} ({}) VALUES ({})",
                    names.join(", "),
                    values.join(", ")
                ),
                5 => format!("DELETE FROM {name} {condition}"),
                _ if names.is_empty() => format!("DELETE FROM {name} WHERE false"),
                _ => format!("UPDATE {name} SET {} = {} {condition}", names[0], values[0]),
            }
        };
        let sql = statement(
            &table.name,
            values.iter().map(|(name, _, value)| (*name, value.as_str())).collect(),
        );
        // A write that sets the value which a column already has is invisible.
        let is_invisible = kind >= 2
            && self
                .migrated
                .try_texts(&format!("SELECT 'same' FROM {} {condition} AND id = {id}", table.name))
                != Some(Vec::new());
        if !is_invisible && let Ok(id) = self.migrated.try_write(&sql) {
            eprintln!("{id}: {sql}");
            let sql = statement(
                table.original,
                values.iter().map(|(_, name, value)| (*name, value.as_str())).collect(),
            );
            self.has_diverged |= self.plain.try_write(&sql).is_err();
        }
    }

    fn any_row(&mut self, table: &str, expression: &str) -> Option<String> {
        let mut rows =
            self.migrated.try_texts(&format!("SELECT {expression} FROM {table} ORDER BY uid"))?;
        (!rows.is_empty()).then(|| rows.swap_remove(self.dice.below(rows.len())))
    }

    /// Adds a statement to the migration. The application may write before it.
    fn send(&mut self, sql: String) {
        if !self.sends_each_statement {
            return self.parts.push(sql);
        }
        if self.dice.below(3) == 0 {
            self.work(2);
        }
        let id = self.migrated.write(&sql);
        eprintln!("{id}: migration: {sql}");
        self.parts.push(id);
    }

    /// Runs a migration, and returns its IDs.
    fn migrate(&mut self) -> String {
        self.sends_each_statement = self.dice.below(2) == 0;
        for _ in 0..=self.dice.below(3) {
            let number = self.dice.below(2);
            self.tables[number] =
                if self.dice.below(5) < 2 { self.rebuild(number) } else { self.alter(number) };
        }
        let journal = format!(
            "PRAGMA user_version = {0}; INSERT INTO schema_migrations VALUES ({0})",
            self.fresh("")
        );
        self.send(journal);
        let parts = std::mem::take(&mut self.parts);
        if self.sends_each_statement {
            return parts.join(" ");
        }
        let id = self.migrated.write(&parts.join("; "));
        eprintln!("{id}: migration: {}", parts.join("; "));
        id
    }

    fn alter(&mut self, number: usize) -> Table {
        let mut table = self.tables[number].clone();
        let (position, fresh) = (self.dice.below(table.columns.len()), self.fresh("x"));
        let (name, column) = (table.name.clone(), table.columns[position].name.clone());
        let has_several = table.columns.len() > 1;
        let sql = match self.dice.below(12) {
            0 => {
                table.name.clone_from(&fresh);
                format!("ALTER TABLE {name} RENAME TO {fresh}")
            }
            1 => {
                table.columns[position].name = format!("renamed{fresh}");
                format!("ALTER TABLE {name} RENAME {column} TO renamed{fresh}")
            }
            2 | 3 if has_several => {
                table.columns.remove(position);
                format!("ALTER TABLE {name} DROP {column}")
            }
            4 => {
                let fill = self.dice.pick(&["", "upper"]);
                format!(
                    "ALTER TABLE {name} ADD {fresh}; UPDATE {name} SET {fresh} = {fill}({column});
                     ALTER TABLE {name} DROP {column}; ALTER TABLE {name} RENAME {fresh} TO {column}"
                )
            }
            5 => format!("UPDATE {name} SET {column} = upper({column}) WHERE id < 5"),
            6 => format!("DELETE FROM {name} WHERE id % 4 = 0"),
            7 => {
                let object = self.dice.pick(&[
                    "INDEX IF EXISTS by_uid",
                    "TRIGGER IF EXISTS guard",
                    "VIEW IF EXISTS constant",
                ]);
                format!("DROP {object}; CREATE INDEX {fresh} ON {name} (puid)")
            }
            8 => format!(
                "ALTER TABLE {name} ALTER {column} DROP NOT NULL; CREATE TABLE {fresh} AS SELECT id FROM {name}"
            ),
            9 => format!(
                "CREATE TABLE old AS SELECT * FROM {name}; DELETE FROM {name}; PRAGMA foreign_keys = OFF;
                 INSERT INTO {name} SELECT * FROM old; DROP TABLE old; PRAGMA foreign_keys = ON"
            ),
            _ => {
                table.columns.push(Column {
                    original: "",
                    name: fresh.clone(),
                    declaration: "INT DEFAULT '0'",
                });
                format!(
                    "ALTER TABLE {name} ADD {fresh} INT DEFAULT '0'; UPDATE {name} SET {fresh} = 1 WHERE id = 3"
                )
            }
        };
        self.send(sql);
        table
    }

    fn rebuild(&mut self, number: usize) -> Table {
        let mut table = self.tables[number].clone();
        let mut sources: Vec<_> = table.columns.iter().map(|column| column.name.clone()).collect();
        let position = self.dice.below(sources.len());
        let (mut id, mut condition) = ("id", "true");
        table.columns.iter_mut().for_each(|column| column.declaration = "");
        match self.dice.below(9) {
            0 if sources.len() > 1 => {
                table.columns.remove(position);
                sources.remove(position);
            }
            1 => sources[position] = "NULL".into(),
            2 => sources.swap(0, position),
            3 => table.columns[position].name = self.fresh("renamed"),
            4 => condition = "id % 3 > 0",
            5 if number == 1 => id = "row_number() OVER (ORDER BY id DESC)",
            6 => {
                table.columns.reverse();
                sources.reverse();
            }
            _ => {}
        }
        let name = table.name.clone();
        let copy = |from: &str, to: &str| {
            format!(
                "INSERT INTO {to} SELECT {id}, uid, parent, puid, {} FROM {from} WHERE {condition}",
                sources.join(", ")
            )
        };
        let unchecked =
            |sql: String| format!("PRAGMA foreign_keys = OFF; {sql}; PRAGMA foreign_keys = ON");
        if self.dice.below(3) == 0 {
            let rename = format!(
                "PRAGMA legacy_alter_table = ON; ALTER TABLE {name} RENAME TO old; PRAGMA legacy_alter_table = OFF"
            );
            self.send(unchecked(format!(
                "{rename}; {}; {}",
                self.definition(&table, &name),
                copy("old", &name)
            )));
            self.tables[number] = table.clone();
            self.send(unchecked("DROP TABLE old".into()));
            return table;
        }
        // Between these writes, a cascade from the parent would reach the copy too.
        self.send(self.definition(&table, "new"));
        self.send(unchecked(copy(&name, "new")));
        let removal = format!("DROP TABLE {name}");
        let cascades = self.dice.below(3) == 0;
        self.send(if cascades { removal } else { unchecked(removal) });
        self.send(format!("ALTER TABLE new RENAME TO {name}"));
        table
    }

    /// Returns whether the migrations were undone, and the databases compared.
    fn migrate_and_undo(&mut self) -> bool {
        let mut migrations = Vec::new();
        for _ in 0..=self.dice.below(2) {
            migrations.push(self.migrate());
            self.work(4);
        }
        if self.dice.below(2) == 0 {
            migrations = vec![migrations.join(" ")];
        }
        let mut is_comparable = true;
        for ids in migrations.iter().rev() {
            let table = self.tables[self.dice.below(2)].name.clone();
            self.probe(&format!("{ids} --table {table}"));
            self.probe(ids);
            let result = self.migrated.undo(&format!("{ids} --set-aside"));
            eprintln!("undo {ids}: {result:?}");
            if result.id.is_none() {
                return false;
            }
            // A rename shows only in the values, and may pass for a dropped and an added column.
            is_comparable &= !result.text.contains("dropped column renamed");
        }
        let mut contents = self.migrated.contents();
        contents.retain(|line| !line.contains("_set_aside"));
        let mut expected = self.plain.contents();
        // The undo of the second migration alone uses the defaults that the first has left.
        for line in contents.iter_mut().chain(&mut expected).filter(|_| migrations.len() > 1) {
            *line = line.replace("'none'", "NULL");
        }
        // The application can have deleted or moved a row that the plain database had rejected.
        if is_comparable && !self.has_diverged {
            assert_eq!(contents, expected, "the undo is not exact");
        }
        is_comparable && !self.has_diverged
    }

    /// Tries an undo, or each command that its refusal advises, and takes the result back.
    fn probe(&mut self, arguments: &str) {
        let (before, strays) = (self.migrated.contents(), self.strays());
        let result = self.migrated.undo(arguments);
        eprintln!("probe {arguments}: {result:?}");
        assert!(!result.text.contains("SQLite rejects"), "the plan is invalid");
        self.take_back(&result, &before);
        for advice in &result.advice {
            let named: Vec<_> = advice.split_whitespace().collect();
            assert!(
                !["new", "old", "schema_migrations"].iter().any(|name| named.contains(name)),
                "{advice}"
            );
            let followed = self.migrated.undo(advice);
            eprintln!("advice {advice}: {followed:?}");
            assert!(followed.id.is_some(), "the advice fails");
            if let Some((before, after)) = strays.as_ref().zip(self.strays()) {
                assert!(after.is_subset(before), "the advice gives rows another parent: {after:?}");
            }
            let (kept, expected) = (self.migrated.contents(), self.plain.contents());
            let needed = &self.later_values(&before) & &self.later_values(&expected);
            assert!(
                self.has_diverged || needed.is_subset(&self.later_values(&kept)),
                "the advice loses a later write: {before:#?} {kept:#?}"
            );
            self.take_back(&followed, &before);
        }
    }

    fn take_back(&mut self, result: &UndoResult, before: &[String]) {
        if let Some(id) = &result.id {
            assert_eq!(self.migrated.texts("PRAGMA integrity_check"), ["ok"]);
            let redone = self.migrated.undo(id);
            assert!(redone.id.is_some(), "the undo cannot be undone: {redone:?}");
        }
        assert_eq!(self.migrated.contents(), before, "the state before the undo has not returned");
    }

    /// The children whose parent is not the one that the application meant, unless a table is renamed.
    fn strays(&mut self) -> Option<BTreeSet<String>> {
        let sql = "SELECT posts.uid FROM posts JOIN users ON users.id = posts.parent WHERE users.uid <> posts.puid";
        self.migrated.try_texts(sql).map(BTreeSet::from_iter)
    }

    fn later_values(&self, contents: &[String]) -> BTreeSet<usize> {
        let words = contents.iter().flat_map(|line| line.split('\''));
        let values = words.filter_map(|word| word.strip_prefix('w')?.parse().ok());
        values.filter(|value| *value > self.first_later_value).collect()
    }
}
