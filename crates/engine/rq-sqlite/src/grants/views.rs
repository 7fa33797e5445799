//! Keeps the rows that a view hides from affecting the errors of a statement.
//!
//! SQLite merges a view into the statement, and evaluates the conditions of both in any order. So a
//! condition that fails, and even the fact that it fails, can reveal a hidden row. Beside such a
//! view, whatever is evaluated [early](Word::is_early) must be unable to fail, like
//! PostgreSQL's leakproof functions. A view that ends with an `OFFSET` is never merged.

use std::collections::{BTreeSet, HashMap};

use rq_sql::{
    grants::{Privilege, TableGrants},
    token::TokenKind,
};

use super::{
    Catalog,
    catalog::TableKind,
    clauses::{Clause, Word, Words},
    model::view_columns,
    text::is_listed,
};
use crate::{connection::allowed, statement::pragma};

/// The functions that fail for no argument.
const INFALLIBLE_FUNCTIONS: &str = "\
    avg ceil ceiling coalesce count date datetime floor if ifnull iif instr julianday length \
    likelihood likely lower max min nullif octet_length round sign substr substring time total \
    typeof unicode unixepoch unlikely upper";

/// The keywords that a parenthesis can follow.
const KEYWORDS: &str = "\
    all and as between by case cast conflict distinct else exists filter from having in is join \
    materialized not on or select set then using values when where";

/// Besides those for JSON, the functions of SQLite that fail for some values of ordinary size.
const PARTIAL_FUNCTIONS: &str = "abs match regexp unistr zeroblob";

/// The longest literal or parameter that is accepted in a pattern of `LIKE` and `GLOB`. SQLite fails
/// for a pattern that is 50 times as long.
const PATTERN_BYTES_MAX: usize = 1000;

/// The most tokens that such a pattern may have.
const PATTERN_TOKENS_MAX: isize = 16;

/// What a table or view means for one user.
#[derive(Clone, Default)]
struct Exposure {
    /// Whether a statement's conditions can be evaluated on rows that the user may not read.
    has_hidden_rows: bool,
    /// The columns whose computation can fail.
    fallible_columns: BTreeSet<String>,
}

/// Checks statements for one schema and one set of grants, and remembers what it finds out about views.
#[derive(Default)]
pub(super) struct ViewGuard {
    exposures: HashMap<String, Exposure>,
    /// Whether the user may read all that a view reads.
    readable: HashMap<String, bool>,
}

impl ViewGuard {
    /// Checks one statement. An error is the reason for a refusal.
    pub(super) fn check(
        &mut self,
        catalog: &Catalog,
        grants: &TableGrants,
        sql: &str,
        parameter_bytes_max: usize,
        is_recursive: bool,
    ) -> Result<(), String> {
        if !catalog.named_in(sql).any(|name| is_kind(catalog, name, TableKind::View)) {
            return Ok(());
        }

        let words = Words::of(sql);
        let mut hiding = None;
        let mut fallible_names = BTreeSet::new();
        for source in words.sources().collect::<BTreeSet<_>>() {
            if grants.applies_to(&source) {
                let exposure = self.exposure(catalog, grants, &source);
                fallible_names.extend(exposure.fallible_columns);
                if exposure.has_hidden_rows {
                    hiding = Some(source);
                }
            }
        }
        let Some(view) = hiding else { return Ok(()) };

        // A recursion that does not end fails with a timeout.
        let recursion = is_recursive.then(|| "a recursive CTE".to_owned());
        let search = words.sources().find(|source| is_virtual(catalog, source));
        let search = search.map(|table| format!("the virtual table {table}"));
        let failure = || early_failure(&words, parameter_bytes_max, fallible_names);
        match recursion.or(search).or_else(failure) {
            None => Ok(()),
            Some(cause) => Err(format!(
                "{cause} could fail on a row that the view {view} hides, and so reveal it; use only \
                 plain comparisons in conditions and in subqueries of FROM, or have the view's \
                 definition end with LIMIT -1 OFFSET 0"
            )),
        }
    }

    fn exposure(&mut self, catalog: &Catalog, grants: &TableGrants, name: &str) -> Exposure {
        if let Some(known) = self.exposures.get(name) {
            return known.clone();
        }
        let Some(query) = query_of(catalog, name) else { return Exposure::default() };
        // This also ends the recursion if a definition names its own view.
        self.exposures.insert(name.to_owned(), Exposure::default());
        if is_barrier(&query) {
            return Exposure::default();
        }

        let mut has_hidden_rows =
            filters_rows(&query) && !self.may_read_sources(catalog, grants, name);
        let mut has_fallible_source = false;
        for source in query.sources() {
            let inner = self.exposure(catalog, grants, &source);
            has_hidden_rows |= inner.has_hidden_rows;
            has_fallible_source |= !inner.fallible_columns.is_empty();
        }

        let positions = if has_fallible_source { None } else { fallible_results(catalog, &query) };
        let mut fallible_columns = BTreeSet::new();
        if positions.as_ref().is_none_or(|positions| !positions.is_empty()) {
            let columns = view_columns(catalog, name).unwrap_or_default();
            for (position, column) in columns.iter().enumerate() {
                if positions.as_ref().is_none_or(|positions| positions.contains(&position)) {
                    fallible_columns
                        .insert(without_suffix(&column.to_ascii_lowercase()).to_owned());
                }
            }
        }
        let exposure = Exposure { has_hidden_rows, fallible_columns };
        self.exposures.insert(name.to_owned(), exposure.clone());
        exposure
    }

    /// Whether the user could run the query of a view itself, or that of the views in it.
    fn may_read_sources(&mut self, catalog: &Catalog, grants: &TableGrants, view: &str) -> bool {
        if let Some(known) = self.readable.get(view) {
            return *known;
        }
        let Some(query) = query_of(catalog, view) else { return false };
        self.readable.insert(view.to_owned(), true);

        let is_readable = query.sources().all(|source| {
            catalog.table(&source).is_none()
                || grants.covers_table(Privilege::Select, &source)
                || covers_used_columns(catalog, grants, &source, &query)
                || self.may_read_sources(catalog, grants, &source)
        });
        self.readable.insert(view.to_owned(), is_readable);
        is_readable
    }
}

/// Describes the first part of a statement that can fail on a row which a condition then rejects.
/// `fallible_names` are the columns that can fail; the aliases of such expressions join them.
fn early_failure(
    words: &Words<'_>,
    parameter_bytes_max: usize,
    mut fallible_names: BTreeSet<String>,
) -> Option<String> {
    let has_fallible_columns = !fallible_names.is_empty();
    // The result columns that are being read, and can fail, are those up to this depth.
    let mut fallible_depth = None;
    for (position, word) in words.0.iter().enumerate() {
        let name = word.name().unwrap_or_default();

        // A result column ends with its alias, if it has one.
        let ends_result = word.clause != Clause::Results || words.has(position, 0, ", )");
        if let Some(previous) = position.checked_sub(1).map(|previous| &words.0[previous])
            && ends_result
            && previous.clause == Clause::Results
            && previous.token.kind != TokenKind::OpenParenthesis
            && fallible_depth.is_some_and(|depth| previous.depth <= depth)
        {
            if words.near(position, -2).is_some_and(|it| it.kind != TokenKind::Operator) {
                fallible_names.extend(previous.name().map(|it| without_suffix(&it).to_owned()));
            }
            fallible_depth = previous.depth.checked_sub(1);
        }

        let uses_unnamed_columns = words.is_all_columns(position)
            || word.token.is_word("natural")
            || (words.has(position, 0, "in") && !words.has(position, 1, "("));
        let cause = if fallible_names.contains(without_suffix(&name)) {
            Some(format!("the computed column {name}"))
        } else if has_fallible_columns && uses_unnamed_columns {
            Some("a computed column".to_owned())
        } else {
            fallible_operation(words, position, parameter_bytes_max)
        };
        if cause.is_some() {
            if word.is_early() {
                return cause;
            }
            fallible_depth = fallible_depth.max(Some(word.depth));
        }
    }
    None
}

/// Describes the operation at a position, unless it cannot fail.
fn fallible_operation(
    words: &Words<'_>,
    position: usize,
    parameter_bytes_max: usize,
) -> Option<String> {
    let word = &words.0[position];
    let text = word.token.text.to_ascii_uppercase();
    let is_in_short_pattern = |distance: usize| {
        let length = short_pattern_length(words, position - distance, parameter_bytes_max);
        length.is_some_and(|length| distance <= length.unsigned_abs())
    };
    let is_integer =
        |distance| words.near(position, distance).is_some_and(|it| it.text.parse::<u32>().is_ok());
    match text.as_str() {
        "||" => {
            let mut distances = 1..=position.min(PATTERN_TOKENS_MAX.unsigned_abs());
            return (!distances.any(is_in_short_pattern)).then_some(text);
        }
        "->" | "->>" | "REGEXP" | "MATCH" | "OVER" => return Some(text),
        "LIKE" | "GLOB" if !is_in_short_pattern(0) => {
            return Some(format!(
                "{text} with a computed pattern, or beside a value of over {PATTERN_BYTES_MAX} bytes,"
            ));
        }
        "ESCAPE" => {
            let is_character =
                is_short_string(words, position, 1, 1) && !words.has(position, 1, "''");
            let is_alone = words
                .near(position, 2)
                .is_none_or(|it| it.kind != TokenKind::Operator || it.text == ",");
            return (!is_character || !is_alone).then_some(text);
        }
        "LIMIT" => {
            let has_offset = words.has(position, 2, "offset ,") && is_integer(3);
            let is_plain =
                is_integer(1) && words.has(position, if has_offset { 4 } else { 2 }, ")");
            return (!is_plain).then(|| "a LIMIT that is not a literal".to_owned());
        }
        _ => {}
    }

    let name = word.name()?;
    // An aggregate in the outermost `HAVING` sees only the rows that have passed.
    let is_late_sum = name == "sum" && word.clause == Clause::Having && word.depth == 0;
    let is_harmless = words.has(position, 0, KEYWORDS)
        || is_listed(INFALLIBLE_FUNCTIONS, &name)
        || is_late_sum
        || words.has(position, -1, "as into with");
    (words.has(position, 1, "(") && !is_harmless).then(|| format!("{name}()"))
}

/// The number of tokens in the pattern of a `LIKE` or `GLOB` at a position, if it only joins short
/// literals and parameters, as in `'%' || lower(?) || '%'`.
fn short_pattern_length(
    words: &Words<'_>,
    position: usize,
    parameter_bytes_max: usize,
) -> Option<isize> {
    if !words.has(position, 0, "like glob") {
        return None;
    }
    let is_short = |distance| {
        let is_parameter =
            words.near(position, distance).is_some_and(|it| it.kind == TokenKind::Variable);
        (is_parameter && parameter_bytes_max <= PATTERN_BYTES_MAX)
            || is_short_string(words, position, distance, PATTERN_BYTES_MAX)
    };

    let mut length = 0;
    while length < PATTERN_TOKENS_MAX {
        let changes_case = words.has(position, length + 1, "lower upper")
            && words.has(position, length + 2, "(")
            && words.has(position, length + 4, ")");
        if !is_short(length + if changes_case { 3 } else { 1 }) {
            return None;
        }
        length += if changes_case { 4 } else { 1 };
        if !words.has(position, length + 1, "||") {
            return Some(length);
        }
        length += 1;
    }
    None
}

/// Whether the token at a distance from a position is a string of limited length, and not the name of a table.
fn is_short_string(words: &Words<'_>, position: usize, distance: isize, bytes_max: usize) -> bool {
    let token = words.near(position, distance).filter(|it| it.kind == TokenKind::String);
    token.is_some_and(|it| it.text.len() <= bytes_max + 2)
        && !words.has(position, distance + 1, ".")
}

/// The positions of a view's columns that can fail; `None` if any may.
fn fallible_results(catalog: &Catalog, query: &Words<'_>) -> Option<BTreeSet<usize>> {
    let mut positions = BTreeSet::new();
    let mut current = None;
    let mut has_all_columns = false;
    for (position, word) in query.0.iter().enumerate() {
        if word.depth == 0 {
            current = match (word.clause, current) {
                (Clause::Results, Some(column)) => {
                    Some(column + usize::from(word.token.text == ","))
                }
                (Clause::Results, None) => Some(0),
                _ => None,
            };
            has_all_columns |= query.is_all_columns(position);
        }

        let name = word.name().unwrap_or_default();
        let is_call = query.has(position, 1, "(")
            && word.clause != Clause::From
            && word.clause != Clause::Head
            && !name.is_empty()
            && !query.has(position, 0, KEYWORDS)
            && !query.has(position, 0, "over")
            && !query.has(position, -1, "as");
        let is_partial = name.starts_with("json")
            || is_listed(PARTIAL_FUNCTIONS, &name)
            || !allowed::is_function(&name);
        // The hidden column of a full-text index has its name, and a comparison with it is a search.
        let is_search = word.clause == Clause::Results
            && is_kind(catalog, &name, TableKind::Virtual)
            && !query.has(position, 1, ".");
        if (is_call && is_partial) || is_search || query.has(position, 0, "-> ->> regexp match") {
            if current.is_none() && word.clause == Clause::Results && !word.is_in_condition {
                return None;
            }
            positions.extend(current);
        }
    }
    (positions.is_empty() || !has_all_columns).then_some(positions)
}

/// The words of a view's query.
fn query_of<'a>(catalog: &'a Catalog, name: &str) -> Option<Words<'a>> {
    let view = catalog.table(name).filter(|table| table.kind == TableKind::View)?;
    let mut words = Words::of(&view.definition);
    let start = words.0.iter().position(|word| word.depth == 0 && word.token.is_word("as"))?;
    words.0.drain(..=start);
    Some(words)
}

/// Whether SQLite neither merges a query into another, nor moves conditions into it.
fn is_barrier(query: &Words<'_>) -> bool {
    let outermost = query.0.iter().filter(|word| word.depth == 0);
    let mut limit = outermost.skip_while(|word| !word.token.is_word("limit"));
    limit.any(|word| word.token.is_word("offset"))
}

/// Whether a query may omit rows of its tables. Grouping omits no value on which an outer condition
/// is evaluated.
fn filters_rows(query: &Words<'_>) -> bool {
    query.0.iter().enumerate().any(|(position, word)| {
        query.has(position, 0, "where join having limit except intersect")
            || (word.clause == Clause::From && word.token.text == ",")
    })
}

/// Whether grants on columns cover all that a query may read of a table.
fn covers_used_columns(
    catalog: &Catalog,
    grants: &TableGrants,
    table: &str,
    query: &Words<'_>,
) -> bool {
    if !grants.applies_to(table) || is_kind(catalog, table, TableKind::Virtual) {
        return false;
    }
    let uses_all =
        (0..query.0.len()).any(|it| query.is_all_columns(it) || query.has(it, 0, "natural"));
    let names: BTreeSet<_> = query.0.iter().filter_map(Word::name).collect();
    let columns = view_columns(catalog, table).unwrap_or_default();
    let (covered, others): (Vec<_>, Vec<_>) = columns
        .iter()
        .map(|column| column.to_ascii_lowercase())
        .partition(|column| grants.covers_column(Privilege::Select, table, column));
    !covered.is_empty() && others.iter().all(|column| !uses_all && !names.contains(column))
}

/// Removes the number by which SQLite distinguishes the columns of a subquery that share a name.
fn without_suffix(column: &str) -> &str {
    let numbered = column.rsplit_once(':').filter(|(_, number)| number.parse::<u32>().is_ok());
    numbered.map_or(column, |(name, _)| name)
}

fn is_virtual(catalog: &Catalog, name: &str) -> bool {
    match catalog.table(name) {
        Some(table) => table.kind == TableKind::Virtual,
        None => {
            pragma::is_table(name) || is_listed("json_each json_tree jsonb_each jsonb_tree", name)
        }
    }
}

fn is_kind(catalog: &Catalog, name: &str, kind: TableKind) -> bool {
    catalog.table(name).is_some_and(|table| table.kind == kind)
}
