//! Finds the tables, columns and functions to which SQL text may refer.

use std::collections::BTreeSet;

use crate::{
    frozen::cursor::{Cursor, significant_tokens},
    token::{Token, TokenKind},
};

/// Names in lowercase.
pub(crate) type Names = BTreeSet<String>;

/// The reserved words after which a comma no longer separates tables.
const AFTER_TABLES: [&str; 7] = ["SELECT", "VALUES", "WHERE", "GROUP", "HAVING", "ORDER", "LIMIT"];

/// The functions that are aggregates with any number of arguments, unlike `min` and `max`.
const AGGREGATES: &str = "avg count group_concat json_group_array json_group_object \
    jsonb_group_array jsonb_group_object median percentile percentile_cont percentile_disc \
    string_agg sum total";

/// Every token that could be a name. SQLite also accepts a string as one.
pub(crate) fn names(sql: &str) -> Names {
    significant_tokens(sql).iter().filter_map(lowercase_name).collect()
}

/// The names that are in the place of a table: in a `FROM` clause, or directly after `IN`.
pub(super) fn tables_read(sql: &str) -> Names {
    let tokens = significant_tokens(sql);
    let mut tables = Names::new();
    let (mut expects_table, mut is_in_from) = (false, false);
    // The value of `is_in_from` outside each open parenthesis.
    let mut enclosing = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        let follows = |word| position > 0 && tokens[position - 1].is_word(word);
        let precedes = |text| tokens.get(position + 1).is_some_and(|next| next.text == text);
        if token.kind == TokenKind::OpenParenthesis {
            enclosing.push(is_in_from);
            // In the place of a table, parentheses may hold a list of tables.
            is_in_from = expects_table;
        } else if token.kind == TokenKind::CloseParenthesis {
            (expects_table, is_in_from) = (false, enclosing.pop().unwrap_or_default());
        } else if token.is_word("JOIN") || (token.is_word("FROM") && !follows("DISTINCT")) {
            (expects_table, is_in_from) = (true, true);
        } else if AFTER_TABLES.iter().any(|word| token.is_word(word)) {
            (expects_table, is_in_from) = (false, false);
        } else if token.is_word("IN") {
            expects_table = !precedes("(");
        } else if token.text == "," {
            expects_table = is_in_from;
        } else if expects_table && token.text != "." && !precedes(".") {
            tables.extend(lowercase_name(token));
            expects_table = false;
        }
    }
    tables
}

/// The first of these functions that the text calls.
pub(super) fn function_among(sql: &str, functions: &[&str]) -> Option<String> {
    significant_tokens(sql)
        .windows(2)
        .filter(|pair| pair[1].kind == TokenKind::OpenParenthesis)
        .filter_map(|pair| lowercase_name(&pair[0]))
        .find(|name| functions.contains(&name.as_str()))
}

/// The first aggregate or window function that the text calls outside its subqueries.
pub(super) fn function_of_many_rows(sql: &str) -> Option<String> {
    let tokens = significant_tokens(sql);
    let mut cursor = Cursor { sql, tokens: &tokens };
    loop {
        if cursor.is_at_any(&["( SELECT", "( WITH"]) {
            cursor.skip();
            continue;
        }
        let token = cursor.token()?;
        let mut ahead = cursor;
        let Some(name) = lowercase_name(&token) else { continue };
        let Some(arguments) = ahead.group() else { continue };
        let is_aggregate = match name.as_str() {
            "min" | "max" => arguments.items().len() == 1,
            _ => AGGREGATES.split(' ').any(|aggregate| aggregate == name),
        };
        if is_aggregate || ahead.accept("OVER") {
            return Some(name);
        }
    }
}

/// The text of each subquery at any depth, with its name if it is a common table expression.
pub(super) fn subqueries(sql: &str) -> Vec<(Option<String>, String)> {
    let tokens = significant_tokens(sql);
    let mut cursor = Cursor { sql, tokens: &tokens };
    let (mut found, mut defined) = (Vec::new(), None);
    while !cursor.is_empty() {
        if cursor.is_at_any(&["( SELECT", "( WITH", "( VALUES"]) {
            let mut ahead = cursor;
            found.extend(ahead.group().map(|query| (defined.take(), query.text().to_owned())));
        } else if defined.is_none() {
            defined = common_table_name(cursor);
        }
        cursor.token();
    }
    found
}

/// The name that is next, if `[(COLUMNS)] AS [[NOT] MATERIALIZED]` and a query follow it.
fn common_table_name(mut cursor: Cursor<'_>) -> Option<String> {
    let name = cursor.name()?.to_ascii_lowercase();
    cursor.group();
    cursor.expect("AS")?;
    cursor.accept_any(&["MATERIALIZED", "NOT MATERIALIZED"]);
    cursor.is_at_any(&["( SELECT", "( WITH", "( VALUES"]).then_some(name)
}

/// What makes a row of a query's result depend on many rows: `LIMIT`, `GROUP BY`, or an aggregate
/// or window function. Its subqueries do not count.
pub(super) fn summarizing_clause(query: &str) -> Option<String> {
    if let Some(function) = function_of_many_rows(query) {
        return Some(format!("{function}()"));
    }
    let tokens = significant_tokens(query);
    let mut cursor = Cursor { sql: query, tokens: &tokens };
    while !cursor.is_empty() {
        if let Some(clause) = cursor.accept_any(&["LIMIT", "GROUP BY", "OVER"]) {
            return Some(clause.to_owned());
        }
        cursor.skip();
    }
    None
}

/// Whether the definition of a table has `ON CONFLICT` with this action.
pub(crate) fn has_conflict_action(definition: &str, action: &str) -> bool {
    let tokens = significant_tokens(definition);
    tokens.windows(2).any(|pair| pair[0].is_word("CONFLICT") && pair[1].is_word(action))
}

fn lowercase_name(token: &Token<'_>) -> Option<String> {
    Some(token.name()?.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_distinguished_from_columns() {
        for (sql, expected) in [
            ("SELECT x, y FROM a AS x, main.[B] JOIN 'c' USING (x, y), d ORDER BY x, y", "a b c d"),
            ("FROM (a, (b)), (SELECT x, y FROM c) JOIN d ON f(x, y), e", "a b c d e"),
            ("x IN a AND x NOT IN main.b AND x IN (y, z) AND x IS DISTINCT FROM y", "a b"),
            ("FROM (WITH x AS (SELECT 1 FROM a) SELECT y, z FROM b)", "a b with"),
        ] {
            assert_eq!(Vec::from_iter(tables_read(sql)).join(" "), expected, "{sql}");
        }
    }
}
