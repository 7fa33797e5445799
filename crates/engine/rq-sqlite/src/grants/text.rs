//! The rules that rest on the words of a statement, because SQLite's authorizer does not report
//! what they concern. An error is the reason for a refusal.

use std::collections::BTreeSet;

use rq_sql::{
    classify::{Kind, kind, mentions, pragma_assignment},
    grants::Privilege,
    token::{Token, TokenKind, tokens},
};

use super::{
    actions::{Judge, WrittenTables},
    catalog::TableKind,
};
use crate::statement::pragma::{self, is_true};

pub(super) const ONLY_ROWS: &str =
    "this statement needs the permission execute; grants cover only reading and changing rows";

pub(super) const FOREIGN_KEYS_STAY_ON: &str =
    "the nodes enforce foreign keys (-fk), and turning them off needs the permission execute";

/// The words with which a statement may begin. `VACUUM` and `DROP … IF EXISTS` report no action.
const ALLOWED_KEYWORDS: [&str; 14] = [
    "select",
    "values",
    "with",
    "insert",
    "replace",
    "update",
    "delete",
    "pragma",
    "begin",
    "commit",
    "end",
    "rollback",
    "savepoint",
    "release",
];

/// SQLite's other statements. A text that begins with any other word gets its syntax error.
const REFUSED_KEYWORDS: [&str; 8] =
    ["create", "drop", "alter", "analyze", "reindex", "vacuum", "attach", "detach"];

/// The PRAGMAs that describe the object in their argument.
const DESCRIBING_PRAGMAS: &str =
    "table_info table_xinfo table_list index_list index_info index_xinfo foreign_key_list";

/// The PRAGMAs that may be read.
const READABLE_PRAGMAS: &str = "\
    database_list function_list collation_list compile_options schema_version user_version \
    application_id page_size encoding journal_mode query_only foreign_keys defer_foreign_keys";

/// Refuses the first statement of a text if no grant can allow it.
pub(super) fn screen(sql: &str, enforces_foreign_keys: bool) -> Result<(), String> {
    let Some(first) = first_token(sql) else { return Ok(()) };
    if REFUSED_KEYWORDS.iter().any(|keyword| first.is_word(keyword)) {
        return Err(ONLY_ROWS.to_owned());
    }
    if !first.is_word("pragma") {
        return Ok(());
    }

    let pragma = rq_sql::split::statements(&sql[first.start..]).next().map_or("", |it| it.text);
    match (pragma_assignment(pragma), kind(pragma)) {
        (Some((name, value)), _) => check_pragma(&name, Some(&value), enforces_foreign_keys),
        (None, Kind::Pragma { name, .. }) => check_pragma(&name, None, enforces_foreign_keys),
        (None, Kind::PragmaOptimize { .. }) => {
            check_pragma("optimize", None, enforces_foreign_keys)
        }
        _ => Ok(()),
    }
}

pub(super) fn check_pragma(
    name: &str,
    value: Option<&str>,
    enforces_foreign_keys: bool,
) -> Result<(), String> {
    let name = name.to_ascii_lowercase();
    let is_allowed = match (name.as_str(), value) {
        // When the deferral is turned off, SQLite forgets the violations so far.
        ("foreign_keys" | "defer_foreign_keys", Some(value))
            if enforces_foreign_keys && !is_true(value) =>
        {
            return Err(FOREIGN_KEYS_STAY_ON.to_owned());
        }
        ("foreign_keys" | "defer_foreign_keys", Some(_)) => true,
        ("journal_mode", Some(value)) => value.eq_ignore_ascii_case("wal"),
        ("query_only", Some(value)) => !is_true(value),
        (name, _) if let Some(initial) = pragma::initial_value(name) => {
            value.is_none_or(|value| is_same_setting(value, initial))
        }
        (name, Some(_)) => is_listed(DESCRIBING_PRAGMAS, name) || pragma::is_ignored(name),
        (name, None) => is_readable_pragma(name) || pragma::is_ignored(name),
    };
    if is_allowed {
        return Ok(());
    }
    Err(beyond_grants(&format!("PRAGMA {name}")))
}

/// Whether the value of a PRAGMA is a spelling of the value with which each request starts.
fn is_same_setting(value: &str, initial: &str) -> bool {
    let spellings = match initial {
        "0" => "0 off no false",
        "1" => "1 on yes true",
        other => other,
    };
    is_listed(spellings, &value.to_ascii_lowercase())
}

/// The refusal of a table, function or PRAGMA for which there is no grant.
pub(super) fn beyond_grants(subject: &str) -> String {
    format!(
        "{subject} needs the permission query or, in a request or transaction that writes, execute; \
         no grant covers it"
    )
}

/// Whether a PRAGMA may be read, also as a table.
pub(super) fn is_readable_pragma(name: &str) -> bool {
    is_listed(DESCRIBING_PRAGMAS, name) || is_listed(READABLE_PRAGMAS, name)
}

/// Checks one statement whose reported actions are all allowed.
pub(super) fn check(judge: &Judge, sql: &str, written: &WrittenTables) -> Result<(), String> {
    let is_allowed = |first: Token<'_>| ALLOWED_KEYWORDS.iter().any(|it| first.is_word(it));
    if !first_token(sql).is_some_and(is_allowed) {
        return Err(ONLY_ROWS.to_owned());
    }
    check_joins(judge, sql)?;
    check_numbered_rowids(judge, sql)?;
    for (table, _) in written.iter().filter(|(_, privilege)| *privilege != Privilege::Delete) {
        check_conflict_resolution(judge, sql, table)?;
    }
    Ok(())
}

/// Checks the columns that `NATURAL` and `USING` compare, of which SQLite reports no read. Without a
/// parser, every table that the statement names counts as joined.
fn check_joins(judge: &Judge, sql: &str) -> Result<(), String> {
    if !mentions(sql, "natural") && !mentions(sql, "using") {
        return Ok(());
    }

    let mut is_natural = false;
    let mut columns = BTreeSet::new();
    let mut words = words(sql);
    while let Some(word) = words.next() {
        is_natural |= word.is_word("natural");
        if word.is_word("using") {
            let list = words.by_ref().take_while(|it| it.kind != TokenKind::CloseParenthesis);
            columns.extend(list.filter_map(|it| it.name()).map(|name| name.to_ascii_lowercase()));
        }
    }

    let explain = |keyword, reason| format!("{reason} for {keyword}; or write the join with ON");
    for table in judge.catalog.named_in(sql).collect::<BTreeSet<_>>() {
        if is_natural {
            judge.require(Privilege::Select, table, None).map_err(|it| explain("NATURAL", it))?;
        }
        for column in columns.iter().filter(|column| judge.may_have_column(table, column)) {
            let readable = judge.require(Privilege::Select, table, Some(column));
            readable.map_err(|it| explain("USING", it))?;
        }
    }
    Ok(())
}

/// Refuses the names such as `_ROWID_:1` that SQLite gives to the rowids of a join in parentheses.
/// A view has a rowid only in the model, so the number would mean another table in the real schema.
fn check_numbered_rowids(judge: &Judge, sql: &str) -> Result<(), String> {
    let is_view =
        |name: &&str| judge.catalog.table(name).is_some_and(|it| it.kind == TableKind::View);
    let is_numbered_rowid = |word: Token<'_>| {
        let name = word.name().unwrap_or_default().to_ascii_lowercase();
        name.split_once(':').is_some_and(|(name, number)| {
            is_listed("_rowid_ rowid oid", name) && number.parse::<u32>().is_ok()
        })
    };
    if sql.contains(':')
        && words(sql).any(is_numbered_rowid)
        && let Some(view) = judge.catalog.named_in(sql).find(is_view)
    {
        return Err(format!("the view {view} has no rowid"));
    }
    Ok(())
}

/// Checks how an insert or update of a table resolves conflicts. `REPLACE` deletes rows without
/// reporting that. Any `OR` clause also applies within triggers, where it can defeat a constraint.
fn check_conflict_resolution(judge: &Judge, sql: &str, name: &str) -> Result<(), String> {
    let Some(table) = judge.catalog.table(name) else { return Ok(()) };
    let replaces = has_replace(sql) || has_replace(&table.definition);
    if replaces {
        let deletes = judge.require(Privilege::Delete, name, None);
        deletes.map_err(|reason| format!("{reason}, because REPLACE deletes rows"))?;
    }

    let has_or_clause = || {
        let mut pairs = words(sql).zip(words(sql).skip(1));
        pairs.any(|(verb, next)| {
            (verb.is_word("insert") || verb.is_word("update")) && next.is_word("or")
        })
    };
    if table.has_triggers && (replaces || has_or_clause()) {
        return Err(format!(
            "{name} has triggers, so REPLACE, INSERT OR and UPDATE OR need the permission execute; \
             use INSERT … ON CONFLICT instead"
        ));
    }
    Ok(())
}

/// Whether a text has the word `REPLACE`, other than as a function.
pub(super) fn has_replace(sql: &str) -> bool {
    let following = words(sql).skip(1).map(|word| Some(word.kind)).chain([None]);
    mentions(sql, "replace")
        && words(sql)
            .zip(following)
            .any(|(word, next)| word.is_word("replace") && next != Some(TokenKind::OpenParenthesis))
}

/// The privilege that the first use of a table needs. This only chooses the words of a refusal.
pub(super) fn privilege_for(sql: &str, table: &str) -> Privilege {
    let is_named =
        |word: &Token<'_>, name| word.name().is_some_and(|it| it.eq_ignore_ascii_case(name));
    let mut privilege = Privilege::Select;
    for word in words(sql).take_while(|word| !is_named(word, table)) {
        privilege = match word.text.to_ascii_lowercase().as_str() {
            "into" => Privilege::Insert,
            "update" => Privilege::Update,
            "delete" => Privilege::Delete,
            "select" | "set" | "where" | "values" | "returning" => Privilege::Select,
            _ => privilege,
        };
    }
    privilege
}

/// The token that says what the first statement of a text does, after any `EXPLAIN`.
fn first_token(sql: &str) -> Option<Token<'_>> {
    let mut words = words(sql).skip_while(|word| word.kind == TokenKind::Semicolon);
    let first = words.next()?;
    if !first.is_word("explain") {
        return Some(first);
    }
    words.find(|word| !word.is_word("query") && !word.is_word("plan"))
}

fn words(sql: &str) -> impl Iterator<Item = Token<'_>> {
    tokens(sql).filter(Token::is_significant)
}

pub(super) fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known == name)
}
