//! Follows what a connection would carry from one transaction to the next: temporary objects and counters.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use super::{Savepoints, Transition};
use crate::{
    access::{Access, access},
    classify::{begins_with, creates_temporary, kind, mentions},
    export::{has_keyword, name_after, triggering_table},
    foreign_keys::TableRemoval,
    frozen::cursor::Cursor,
    token::{Token, TokenKind, tokens},
};

/// The functions whose values depend on the earlier statements of a connection.
const COUNTERS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

/// The keywords that the name of a table or view can follow.
const BEFORE_NAMES: [&str; 18] = [
    "abort", "analyze", "by", "exists", "fail", "from", "ignore", "in", "index", "into", "join",
    "on", "reindex", "replace", "rollback", "table", "update", "view",
];

/// Enough tokens for `CREATE TEMP TABLE IF NOT EXISTS temp.name`.
const HEAD_TOKENS: usize = 10;

/// Something that a statement needs from an earlier one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// A temporary table, view or index.
    Object(String),
    /// A temporary trigger, which any write may fire.
    Trigger(String),
    /// The value of a function such as `changes()`.
    Counter(&'static str),
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(name) => write!(f, "the temporary object {name}"),
            Self::Trigger(name) => write!(f, "the temporary trigger {name}"),
            Self::Counter(name) => write!(f, "the value of {name}()"),
        }
    }
}

/// The temporary objects, by their lowercase names. Each has the position of its transaction.
#[derive(Clone, Debug, Default)]
struct Temporaries {
    objects: BTreeMap<String, usize>,
    /// Each trigger also has its table.
    triggers: BTreeMap<String, (usize, String)>,
}

/// The state after the statements that were added so far.
///
/// The *position* of a statement is the number of those before it. That of a transaction is the position of its first
/// statement.
#[derive(Clone, Debug, Default)]
pub struct Carryover {
    position: usize,
    /// The position of the script's own open transaction.
    own_transaction: Option<usize>,
    temporaries: Arc<Temporaries>,
    savepoints: Savepoints<Arc<Temporaries>>,
    /// For each of [`COUNTERS`], the earliest transaction on which its value depends.
    counters: [Option<usize>; 3],
    /// The last transaction with an insert that adds a row whenever it succeeds.
    certain_insert: Option<usize>,
    /// The lowercase names of the tables and views whose inserts do not set `last_insert_rowid()`.
    without_rowid: Arc<BTreeSet<String>>,
}

/// The start of a `CREATE` or `DROP`.
#[expect(clippy::struct_excessive_bools, reason = "the clauses are independent of each other")]
struct Definition {
    is_drop: bool,
    is_trigger: bool,
    is_optional: bool,
    is_in_main: bool,
    name: String,
}

impl Carryover {
    /// The query for the names that [`Self::add_tables_without_rowid`] needs. The comment keeps it out of the statistics.
    pub const WITHOUT_ROWID_QUERY: &'static str =
        "/*rq*/SELECT name FROM pragma_table_list WHERE wr OR type = 'view'";

    /// Whether a script with this statement or command needs [`Self::add_tables_without_rowid`].
    pub fn needs_tables_without_rowid(text: &str) -> bool {
        mentions(text, "last_insert_rowid")
    }

    /// Names the existing tables and views whose inserts do not set `last_insert_rowid()`.
    pub fn add_tables_without_rowid(&mut self, names: impl IntoIterator<Item = String>) {
        let names = names.into_iter().map(|name| name.to_ascii_lowercase());
        Arc::make_mut(&mut self.without_rowid).extend(names);
    }

    /// The position of the next statement.
    pub fn position(&self) -> usize {
        self.position
    }

    /// The position of the transaction to which the next statement belongs.
    pub fn transaction(&self) -> usize {
        self.own_transaction.unwrap_or(self.position)
    }

    /// Whether the script has an open transaction of its own.
    pub fn is_in_transaction(&self) -> bool {
        self.own_transaction.is_some()
    }

    /// Whether a temporary object exists that was created at `start` or later.
    pub fn has_temporary_since(&self, start: usize) -> bool {
        let Temporaries { objects, triggers } = &*self.temporaries;
        objects
            .values()
            .chain(triggers.values().map(|(origin, _)| origin))
            .any(|origin| *origin >= start)
    }

    /// Adds the next statement.
    pub fn add(&mut self, sql: &str) {
        let origin = self.transaction();
        if changes_rows(sql) {
            self.count_write(sql, origin);
        } else if let Some(TableRemoval::Rename { old, new }) = TableRemoval::parse(sql) {
            if self.without_rowid.contains(&old) {
                self.add_tables_without_rowid([new.clone()]);
            }
            if self.oldest_object(sql).is_some() {
                let objects = &mut Arc::make_mut(&mut self.temporaries).objects;
                let renamed = objects.remove(&old);
                objects.extend(renamed.map(|origin| (new, origin)));
            }
        } else if let Some(definition) = Definition::parse(sql) {
            if !definition.is_drop && lacks_rowid(sql) {
                self.add_tables_without_rowid([definition.name.clone()]);
            }
            self.define(definition, sql, origin);
        } else {
            match self.savepoints.follow(&kind(sql), &mut self.temporaries) {
                Transition::Begins => self.own_transaction = Some(origin),
                Transition::Commits | Transition::RollsBack => self.own_transaction = None,
                Transition::None | Transition::Misplaced => {}
            }
        }
        self.position += 1;
    }

    /// The oldest of the things that the next statement needs, with the position of its transaction.
    /// A statement that only drops or replaces a temporary object does not need it.
    pub fn need_of(&self, sql: &str) -> Option<(usize, Need)> {
        let counters = COUNTERS.into_iter().zip(self.counters);
        let counters = counters.filter_map(|(name, origin)| {
            let origin = origin?;
            calls(sql, name).then_some((origin, Need::Counter(name)))
        });
        counters.chain(self.temporary_need_of(sql)).min_by_key(|(origin, _)| *origin)
    }

    /// What the next statement needs if the latest inserts have added no row, with the position of its transaction.
    pub(super) fn possible_need_of(&self, sql: &str) -> Option<(usize, Need)> {
        let [name, ..] = COUNTERS;
        let origin = self.certain_insert?;
        calls(sql, name).then_some((origin, Need::Counter(name)))
    }

    /// Like [`Self::need_of`], for a session, which keeps its counters.
    pub fn temporary_need_of(&self, sql: &str) -> Option<(usize, Need)> {
        let triggers = self.temporaries.triggers.iter().filter(|_| changes_rows(sql));
        let triggers = triggers.map(|(name, (origin, _))| (*origin, Need::Trigger(name.clone())));
        triggers.chain(self.oldest_object(sql)).min_by_key(|(origin, _)| *origin)
    }

    /// Whether the next statement drops a temporary object from before the position `start`. That object is gone
    /// already, so the statement must be skipped: it would drop a permanent object of the same name.
    pub fn drops_temporary_before(&self, sql: &str, start: usize) -> bool {
        let Temporaries { objects, triggers } = &*self.temporaries;
        let Some(dropped) = Definition::parse(sql).filter(|it| it.is_drop && !it.is_in_main) else {
            return false;
        };
        let origin = if dropped.is_trigger {
            triggers.get(&dropped.name).map(|(origin, _)| origin)
        } else {
            objects.get(&dropped.name)
        };
        origin.is_some_and(|origin| *origin < start)
    }

    /// Records the counters that a write of the transaction `origin` sets.
    fn count_write(&mut self, sql: &str, origin: usize) {
        let [rowid, changes, total] = &mut self.counters;
        *changes = Some(origin);
        total.get_or_insert(origin);
        if begins_with(sql, &["update", "delete"]) {
            return;
        }

        let keeps_rowid = !self.without_rowid.is_empty()
            && table_of_insert(sql).is_some_and(|table| self.without_rowid.contains(&table));
        if keeps_rowid {
            rowid.get_or_insert(origin);
            return;
        }

        *rowid = Some(origin);
        let may_add_none = ["ignore", "conflict", "select"]
            .iter()
            .any(|word| mentions(sql, word) && has_keyword(sql, word));
        if !may_add_none {
            self.certain_insert = Some(origin);
        }
    }

    fn define(&mut self, definition: Definition, sql: &str, origin: usize) {
        let Definition { is_drop, is_trigger, is_optional, is_in_main, name } = definition;
        // An index or a trigger is as temporary as its table.
        let table = if is_drop { None } else { table_of_index_or_trigger(sql) };
        let is_on_temporary =
            table.as_ref().is_some_and(|it| self.temporaries.objects.contains_key(it));
        if is_in_main || !(is_drop || is_on_temporary || creates_temporary(sql)) {
            return;
        }

        let Temporaries { objects, triggers } = Arc::make_mut(&mut self.temporaries);
        match (is_drop, is_trigger) {
            (true, true) => drop(triggers.remove(&name)),
            (true, false) => {
                objects.remove(&name);
                triggers.retain(|_, (_, table)| *table != name);
            }
            (false, true) if is_optional && triggers.contains_key(&name) => {}
            (false, true) => drop(triggers.insert(name, (origin, table.unwrap_or_default()))),
            (false, false) if is_optional && objects.contains_key(&name) => {}
            (false, false) => drop(objects.insert(name, origin)),
        }
    }

    /// The oldest temporary table, view or index that a statement may use.
    fn oldest_object(&self, sql: &str) -> Option<(usize, Need)> {
        let objects = &self.temporaries.objects;
        if objects.is_empty() {
            return None;
        }
        let replaced = match Definition::parse(sql) {
            Some(definition) if definition.is_drop => return None,
            Some(definition) if !(definition.is_optional && creates_temporary(sql)) => {
                Some(definition.name)
            }
            _ => None,
        };

        let names: Vec<_> =
            possible_names(sql).filter(|name| replaced.as_ref() != Some(name)).collect();
        let lists_all = names.iter().any(|name| name.starts_with("sqlite_temp_"));
        let used = objects.iter().filter(|(name, _)| lists_all || names.contains(name));
        used.min_by_key(|(_, origin)| **origin)
            .map(|(name, origin)| (*origin, Need::Object(name.clone())))
    }
}

impl Definition {
    fn parse(sql: &str) -> Option<Self> {
        if !begins_with(sql, &["create", "drop"]) {
            return None;
        }
        let head: Vec<_> = tokens(sql).filter(Token::is_significant).take(HEAD_TOKENS).collect();
        let mut cursor = Cursor { sql, tokens: &head };
        let is_drop = cursor.accept_any(&["CREATE", "DROP"])? == "DROP";
        cursor.accept_any(&["TEMP", "TEMPORARY", "UNIQUE", "VIRTUAL"]);
        let is_trigger = cursor.accept_any(&["TABLE", "VIEW", "INDEX", "TRIGGER"])? == "TRIGGER";
        let is_optional = cursor.accept_any(&["IF EXISTS", "IF NOT EXISTS"]).is_some();

        let first = cursor.name()?.to_ascii_lowercase();
        let (is_in_main, name) = if cursor.accept(".") {
            (first == "main", cursor.name()?.to_ascii_lowercase())
        } else {
            (false, first)
        };
        Some(Self { is_drop, is_trigger, is_optional, is_in_main, name })
    }
}

/// The first function, such as `changes()`, with which a statement reads the effects of earlier statements.
pub fn counter(sql: &str) -> Option<&'static str> {
    COUNTERS.into_iter().find(|name| calls(sql, name))
}

/// Whether running a statement calls a function without arguments. Most definitions only mention their functions.
fn calls(sql: &str, function: &str) -> bool {
    if !mentions(sql, function) {
        return false;
    }
    let words: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let is_query =
        words.iter().take(3).any(|word| word.is_word("table")) && has_keyword(sql, "SELECT");
    let is_call = |call: &[Token<'_>]| {
        let name = call[0].name();
        name.is_some_and(|name| name.eq_ignore_ascii_case(function))
            && call[1].text == "("
            && call[2].text == ")"
    };
    (is_query || !begins_with(sql, &["create", "alter"])) && words.windows(3).any(is_call)
}

fn changes_rows(sql: &str) -> bool {
    begins_with(sql, &["insert", "replace", "update", "delete", "with"])
        && access(sql) == Access::Write
}

/// The table or view that an insert names, in lowercase.
fn table_of_insert(sql: &str) -> Option<String> {
    let into = tokens(sql).find(|token| token.is_word("into"))?;
    name_after(&sql[into.start..], &["INTO"])
}

/// Whether a `CREATE` defines a view, or a table `WITHOUT ROWID`.
fn lacks_rowid(sql: &str) -> bool {
    let words: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    words.iter().take(3).any(|word| word.is_word("view"))
        || words.windows(2).any(|pair| pair[0].is_word("without") && pair[1].is_word("rowid"))
}

/// The table on which a statement creates an index or a trigger, in lowercase.
fn table_of_index_or_trigger(sql: &str) -> Option<String> {
    let mut words = tokens(sql).filter(Token::is_significant);
    if !words.by_ref().take(3).any(|word| word.is_word("index")) {
        return triggering_table(sql);
    }
    words.find(|word| word.is_word("on"))?;
    Some(words.next()?.name()?.to_ascii_lowercase())
}

/// The lowercase names in a statement that could be those of temporary objects. Some may be those of columns.
fn possible_names(sql: &str) -> impl Iterator<Item = String> {
    // The two tokens before this one.
    let mut before = [None::<Token<'_>>; 2];
    tokens(sql).filter(Token::is_significant).filter_map(move |token| {
        let [schema, previous] = before;
        before = [previous, Some(token)];
        let previous = previous?;
        let is_possible = match previous.text {
            "." => schema?.name()?.eq_ignore_ascii_case("temp"),
            "," | "(" | "=" => token.kind != TokenKind::String || begins_with(sql, &["pragma"]),
            _ => BEFORE_NAMES.iter().any(|word| previous.is_word(word)),
        };
        if is_possible { Some(token.name()?.to_ascii_lowercase()) } else { None }
    })
}
