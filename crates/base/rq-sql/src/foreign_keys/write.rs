//! Reads what a statement or a trigger writes.

use crate::{
    batch::{
        references::{Names, names},
        statement::clause,
    },
    classify::{begins_with, mentions},
    frozen::cursor::{Cursor, significant_tokens},
    frozen::drops::first_statement,
};

/// These phrases are reserved, so they can only begin a write.
const VERBS: [&str; 4] = ["INSERT", "REPLACE INTO", "UPDATE", "DELETE"];

/// Enough tokens for `INSERT OR REPLACE INTO schema.table`.
const INSERT_HEAD_TOKENS: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Insert,
    Delete,
    /// An update of these columns. As the event of a trigger, none means any.
    Update(Names),
}

/// A change to the rows of a table or view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Write {
    /// The name of the table, in lowercase.
    pub(super) table: String,
    pub(super) operation: Operation,
    /// The keyword after `OR`. It overrides those of the schema and of triggers.
    pub(super) on_conflict: Option<&'static str>,
}

impl Write {
    /// The writes of a statement. An upsert has several.
    pub(super) fn all_of(sql: &str) -> Vec<Self> {
        // The values of an insert can be long, and only an upsert has anything of interest after them.
        let count = if begins_with(sql, &["insert", "replace"]) && !mentions(sql, "conflict") {
            INSERT_HEAD_TOKENS
        } else {
            usize::MAX
        };
        let tokens: Vec<_> = first_statement(sql).take(count).collect();
        Self::read(Cursor { sql, tokens: &tokens }).unwrap_or_default()
    }

    fn read(mut cursor: Cursor<'_>) -> Option<Vec<Self>> {
        clause(&mut cursor, &VERBS);
        let verb = cursor.accept_any(&VERBS)?;
        let mut on_conflict = (verb == "REPLACE INTO").then_some("REPLACE");
        if cursor.accept("OR") {
            on_conflict = cursor.accept_any(&["ABORT", "FAIL", "IGNORE", "REPLACE", "ROLLBACK"]);
        }
        cursor.accept_any(&["INTO", "FROM"]);
        let table = cursor.object_name()?.to_ascii_lowercase();

        let mut operations = match verb {
            "DELETE" => vec![Operation::Delete],
            "UPDATE" => Vec::new(),
            _ => vec![Operation::Insert],
        };
        loop {
            clause(&mut cursor, &["SET"]);
            if !cursor.accept("SET") {
                break;
            }
            let assignments =
                clause(&mut cursor, &["FROM", "WHERE", "RETURNING", "ON CONFLICT", "ORDER BY"]);
            let mut assigned = Names::new();
            for mut assignment in assignments.items() {
                assigned.extend(names(clause(&mut assignment, &["=", "=="]).text()));
            }
            operations.push(Operation::Update(assigned));
        }
        let write = |operation| Self { table: table.clone(), operation, on_conflict };
        Some(operations.into_iter().map(write).collect())
    }
}

/// A trigger. Its names are in lowercase.
#[derive(Clone, Debug)]
pub(super) struct Trigger {
    pub(super) name: String,
    pub(super) table: String,
    pub(super) event: Operation,
    pub(super) writes: Vec<Write>,
}

impl Trigger {
    /// Parses a definition; `None` for other statements.
    pub(super) fn parse(sql: &str) -> Option<Self> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("CREATE")?;
        cursor.accept_any(&["TEMP", "TEMPORARY"]);
        cursor.expect("TRIGGER")?;
        let name = cursor.object_name()?.to_ascii_lowercase();

        cursor.accept_any(&["BEFORE", "AFTER", "INSTEAD OF"]);
        let event = match cursor.accept_any(&["INSERT", "DELETE", "UPDATE OF", "UPDATE"])? {
            "INSERT" => Operation::Insert,
            "DELETE" => Operation::Delete,
            _ => Operation::Update(names(clause(&mut cursor, &["ON"]).text())),
        };
        cursor.expect("ON")?;
        let table = cursor.object_name()?.to_ascii_lowercase();

        let mut writes = Vec::new();
        while !cursor.is_empty() {
            writes.extend(Write::read(clause(&mut cursor, &[";"])).unwrap_or_default());
            cursor.token();
        }
        Some(Self { name, table, event, writes })
    }

    pub(super) fn is_fired_by(&self, write: &Write) -> bool {
        self.table == write.table
            && match (&self.event, &write.operation) {
                (Operation::Update(columns), Operation::Update(assigned)) => {
                    columns.is_empty() || !columns.is_disjoint(assigned)
                }
                (event, operation) => event == operation,
            }
    }
}
