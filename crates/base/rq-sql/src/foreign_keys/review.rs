//! Follows the statements of a script, and decides how each of its requests is sent.

use std::{collections::BTreeMap, fmt, sync::Arc};

use super::{
    DISABLE, ENFORCE, ENFORCE_EXCEPT_DROP, Schema, TableRemoval,
    schema::Reach,
    write::{Operation, Write},
};
use crate::{
    batch::references::Names,
    classify::{Kind, first_keyword, kind, pragma_assignment},
    export::{has_keyword, name_after},
    frozen::drops::first_statement,
    script::Savepoints,
};

/// How much of a statement a refusal shows, in characters.
const EXCERPT_CHARACTERS: usize = 60;

/// The refusal of a statement that could run the action of a foreign key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undecided {
    excerpt: String,
    action: String,
}

impl fmt::Display for Undecided {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { excerpt, action } = self;
        write!(
            f,
            "{excerpt} could run {action}, and no setting says whether such actions should run"
        )
    }
}

/// What the statements of one request need.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent finding")]
struct Needs {
    /// Whether a PRAGMA has decided for the remaining statements.
    has_own_pragma: bool,
    is_legacy_alter_table: bool,
    writes_rows: bool,
    concerns_keys: bool,
    removes_parent: bool,
    /// Whether a table is dropped to which only its own rows refer.
    drops_own_parent: bool,
    undecided: Option<Undecided>,
}

/// The tables of a script that only drops, creates and fills its own.
#[derive(Clone, Debug, Default)]
struct Dump {
    created: Names,
    /// The tables that the script has dropped, or is known to drop later.
    dropped: Names,
    /// The other tables that refer to a dropped one. They would have to keep their parents.
    stranded: Names,
}

/// The state of a script, after the statements that were added so far.
#[derive(Clone, Debug)]
pub struct Review {
    /// Whether to enforce, if a flag or the profile says so.
    choice: Option<bool>,
    nodes_enforce: bool,
    schema: Arc<Schema>,
    /// The open savepoints, each with the schema at its start.
    savepoints: Savepoints<Arc<Schema>>,
    /// The results of [`Schema::reach`] for the current schema.
    reaches: BTreeMap<Write, Reach>,
    /// `None` once the script cannot be a dump.
    dump: Option<Dump>,
    /// The remaining tables whose parent was dropped.
    dependents: Names,
    needs: Needs,
}

impl Review {
    /// Begins to review a script. `nodes_enforce` is the nodes' `-fk`.
    pub fn new(schema: Schema, nodes_enforce: bool, choice: Option<bool>) -> Self {
        Self {
            choice,
            nodes_enforce,
            schema: Arc::new(schema),
            savepoints: Savepoints::default(),
            reaches: BTreeMap::new(),
            dump: Some(Dump::default()),
            dependents: Names::new(),
            needs: Needs::default(),
        }
    }

    /// Continues the script of `earlier`, whose schema was outdated.
    #[must_use]
    pub fn continuing(self, earlier: Self) -> Self {
        Self { dump: earlier.dump, ..self }
    }

    /// Whether the script has only dropped, created and filled its own tables, and no other table refers to one that
    /// it has dropped.
    pub fn is_dump(&self) -> bool {
        self.dump.as_ref().is_some_and(|dump| dump.stranded.is_empty())
    }

    /// Whether further statements can make the script a dump, if it is none yet.
    pub fn may_become_dump(&self) -> bool {
        self.dump.is_some()
    }

    /// Whether rows may go into this table unchecked, because a dump has created it.
    pub fn is_table_of_dump(&self, table: &str) -> bool {
        let is_new = |dump: &Dump| dump.created.contains(&table.to_ascii_lowercase());
        !self.nodes_enforce && self.is_dump() && self.dump.as_ref().is_some_and(is_new)
    }

    /// The table that the next statement drops, renames or empties, if that has or receives a foreign key
    /// which the tools enforce.
    pub fn reloaded_table(&self, sql: &str) -> Option<String> {
        if self.nodes_enforce || self.choice == Some(false) {
            return None;
        }
        let table = match TableRemoval::parse(sql) {
            Some(TableRemoval::Drop(table) | TableRemoval::Rename { old: table, .. }) => table,
            None => name_after(sql, &["DELETE", "FROM"]).filter(|_| !has_keyword(sql, "WHERE"))?,
        };
        self.schema.has_keys(&table).then_some(table)
    }

    /// Whether a statement of the request could run the action of a foreign key.
    pub fn has_action(&self) -> bool {
        self.needs.undecided.is_some()
    }

    /// Whether the rows of a table must have their parents in that same table.
    pub fn enforces_self_reference(&self, table: &str) -> bool {
        let table = table.to_ascii_lowercase();
        self.choice != Some(false) && self.schema.children(&table).contains(&table)
    }

    /// Whether one row of an `INSERT` could hide that another violates a foreign key. SQLite only
    /// counts the violations of a statement, and a row that repairs an old orphan lowers that count.
    pub fn may_hide_violation(&self, insert: &str) -> bool {
        let writes = Write::all_of(insert);
        let reaches: Vec<_> = writes.iter().map(|write| self.schema.reach(write)).collect();
        let changes_other_rows = writes.len() > 1 || reaches.iter().any(|it| it.has_further_writes);
        self.choice != Some(false)
            && changes_other_rows
            && reaches.iter().any(|it| it.concerns_keys)
    }

    /// Lets the following statements be a dump, which may also fill the tables of the dump before it.
    pub fn allow_dump(&mut self) {
        let created = self.dump.take().map(|dump| dump.created).unwrap_or_default();
        self.dump = Some(Dump { created, ..Dump::default() });
    }

    /// Says that the following statements are no dump.
    pub fn rule_out_dump(&mut self) {
        self.dump = None;
    }

    /// Takes over the verdict of `whole`, which has read the following statements ahead. If they are a dump, it may
    /// drop a parent table long before the children.
    pub fn expect(&mut self, whole: &Self) {
        match (&mut self.dump, &whole.dump) {
            (Some(dump), Some(later)) if whole.is_dump() => dump.dropped.clone_from(&later.dropped),
            _ => self.rule_out_dump(),
        }
    }

    /// Forgets what the earlier statements need, because they were sent.
    pub fn begin_request(&mut self) {
        self.needs = Needs::default();
        self.savepoints = Savepoints::default();
        self.dependents.clear();
    }

    /// Whether a PRAGMA of the request has decided, so that further statements make no difference.
    pub fn has_own_pragma(&self) -> bool {
        self.needs.has_own_pragma
    }

    /// Whether the request has dropped a parent table, and not all of its children.
    pub fn has_dependents(&self) -> bool {
        !self.dependents.is_empty() || self.needs.removes_parent && self.schema.is_unreadable()
    }

    /// Whether the request has dropped a parent table, and has not replaced it yet.
    pub fn lacks_parent(&self) -> bool {
        self.dependents.iter().any(|child| self.schema.lacks_parent(child))
    }

    /// The PRAGMA that must precede the statements of the request, if any.
    ///
    /// # Errors
    /// A statement could run the action of a foreign key, and nothing has decided whether it should.
    pub fn pragma(&self) -> Result<Option<&'static str>, Undecided> {
        let needs = &self.needs;
        if self.choice == Some(false) {
            let may_be_enforced = self.nodes_enforce || self.schema.is_unreadable();
            let matters = needs.writes_rows || needs.concerns_keys || needs.removes_parent;
            return Ok((may_be_enforced && matters).then_some(DISABLE));
        }
        if self.nodes_enforce || self.is_dump() && (needs.writes_rows || needs.removes_parent) {
            return Ok(None);
        }
        if let (None, Some(undecided)) = (self.choice, &needs.undecided) {
            return Err(undecided.clone());
        }
        if needs.removes_parent || needs.drops_own_parent && needs.concerns_keys {
            return Ok(Some(ENFORCE_EXCEPT_DROP));
        }
        Ok(needs.concerns_keys.then_some(ENFORCE))
    }

    /// The PRAGMA with which a session must begin, whose statements are not known yet.
    pub fn session_pragma(&self) -> Option<&'static str> {
        match (self.choice, self.nodes_enforce) {
            (Some(false), _) => Some(DISABLE),
            (_, true) => None,
            (_, false) => Some(ENFORCE_EXCEPT_DROP),
        }
    }

    /// Whether [`Self::add`] must see this statement to review later ones of the same transaction.
    pub fn affects_later(sql: &str) -> bool {
        let verbs = ["create", "alter", "drop", "savepoint", "release", "rollback"];
        first_keyword(sql)
            .is_some_and(|first| verbs.iter().any(|verb| first.eq_ignore_ascii_case(verb)))
    }

    /// Adds the next statement of the request.
    pub fn add(&mut self, sql: &str) {
        let Some(first) = first_statement(sql).next() else { return };
        let sql = &sql[first.start..];
        let earlier =
            self.needs.has_own_pragma.then(|| (self.needs.clone(), self.dependents.clone()));
        match first.text.to_ascii_lowercase().as_str() {
            "insert" | "replace" | "update" | "delete" | "with" => self.add_write(sql),
            "create" => {
                let table = self.schema_mut().create(sql);
                if let Some(dump) = &mut self.dump {
                    dump.created.extend(table);
                }
            }
            "drop" | "alter" => self.add_schema_change(sql),
            "pragma" => self.add_pragma(sql),
            _ => self.add_transaction_control(sql),
        }

        // After the user's own PRAGMA, a statement needs nothing from the tool.
        if let Some(earlier) = earlier {
            (self.needs, self.dependents) = earlier;
        }
    }

    fn schema_mut(&mut self) -> &mut Schema {
        self.reaches.clear();
        Arc::make_mut(&mut self.schema)
    }

    fn add_write(&mut self, sql: &str) {
        let writes = Write::all_of(sql);
        let is_insert = writes.first().is_some_and(|write| write.operation == Operation::Insert);
        for write in writes {
            let schema = &self.schema;
            let reach = self.reaches.entry(write).or_insert_with_key(|write| schema.reach(write));
            self.needs.writes_rows = true;
            self.needs.concerns_keys |= reach.concerns_keys;
            if let (None, Some(action)) = (&self.needs.undecided, &reach.action) {
                self.needs.undecided =
                    Some(Undecided { excerpt: excerpt(sql), action: action.clone() });
            }

            // A dump may also write to internal and shadow tables, which the schema does not list.
            self.dump.take_if(|dump| {
                let is_filled = |table: &String| is_insert && dump.created.contains(table);
                reach.tables.iter().any(|table| schema.may_have(table) && !is_filled(table))
            });
        }
    }

    fn add_schema_change(&mut self, sql: &str) {
        match TableRemoval::parse(sql) {
            Some(TableRemoval::Drop(table) | TableRemoval::Rename { old: table, .. })
                if self.schema.is_hidden(&table, sql) =>
            {
                self.schema_mut().reveal(&table);
            }
            Some(TableRemoval::Drop(table)) if self.schema.may_have(&table) => {
                let mut children = self.schema.children(&table);
                self.needs.drops_own_parent |= children.remove(&table);
                self.needs.removes_parent |= !children.is_empty() || self.schema.is_unreadable();
                self.dump.take_if(|_| self.schema.is_unreadable());
                if let Some(Dump { created, dropped, stranded }) = &mut self.dump {
                    let is_other =
                        |child: &&String| !created.contains(*child) && !dropped.contains(*child);
                    stranded.extend(children.iter().filter(is_other).cloned());
                    stranded.remove(&table);
                    dropped.insert(table.clone());
                }
                self.dependents.remove(&table);
                self.dependents.extend(children);
                self.schema_mut().drop_table(&table);
            }
            Some(TableRemoval::Drop(_)) => {}
            Some(TableRemoval::Rename { old, new }) => {
                let is_legacy = self.needs.is_legacy_alter_table;
                if is_legacy {
                    let children = self.schema.children(&old);
                    self.needs.removes_parent |= !children.is_empty();
                    self.dependents.extend(children);
                }
                if self.dependents.remove(&old) {
                    self.dependents.insert(new.clone());
                }
                self.dump = None;
                self.schema_mut().rename_table(&old, &new, is_legacy);
            }
            None => {
                self.schema_mut().drop_other(sql);
                if let Some((table, concerns_keys)) = self.schema_mut().alter_column(sql) {
                    self.needs.concerns_keys |= concerns_keys;
                    self.dump.take_if(|dump| !dump.created.contains(&table));
                }
            }
        }
    }

    fn add_pragma(&mut self, sql: &str) {
        let Kind::Pragma { name, has_argument, .. } = kind(sql) else { return };
        if name.eq_ignore_ascii_case("legacy_alter_table") {
            if let Some((_, value)) = pragma_assignment(sql) {
                let is_on = |word: &&str| value.eq_ignore_ascii_case(word);
                self.needs.is_legacy_alter_table = ["1", "on", "true", "yes"].iter().any(is_on);
            }
        } else if name.eq_ignore_ascii_case("foreign_keys") {
            // SQLite ignores a new value within a transaction. A query must show the tool's choice.
            self.needs.has_own_pragma |= has_argument && !self.savepoints.is_open();
            self.needs.concerns_keys |= !has_argument;
        }
    }

    fn add_transaction_control(&mut self, sql: &str) {
        let kind = kind(sql);
        self.savepoints.follow(&kind, &mut self.schema);
        if matches!(kind, Kind::Rollback | Kind::RollbackTo { .. }) {
            self.reaches.clear();
        }
    }
}

/// The start of a statement, on one line and in quotes.
fn excerpt(sql: &str) -> String {
    let sql = sql.trim_end().trim_end_matches(';');
    let start: String = sql.chars().take(EXCERPT_CHARACTERS).collect();
    let ellipsis = if start.len() < sql.len() { "…" } else { "" };
    format!("\"{}{ellipsis}\"", start.split_whitespace().collect::<Vec<_>>().join(" "))
}
