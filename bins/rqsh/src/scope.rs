//! Finds the tables that a statement names, and what it calls them.

use rq_sql::token::{Token, tokens};

use crate::{input::complete::is_keyword, output::value::quoted_name, schema::Schema};

/// A table in a statement.
pub(crate) struct Named<'a> {
    /// Its name in the schema.
    pub(crate) table: &'a str,
    pub(crate) columns: &'a [String],
    /// Its alias, or else its name, as it was typed.
    pub(crate) called: String,
}

impl Named<'_> {
    /// One of its columns, as the statement has to name it.
    pub(crate) fn column(&self, name: &str) -> String {
        format!("{}.{}", self.called, name_text(name))
    }
}

/// Lists the tables that stand where a statement takes one, in their order. `statement` has no spaces or comments.
pub(crate) fn tables<'a>(schema: &'a Schema, statement: &[Token<'_>]) -> Vec<Named<'a>> {
    const BEFORE: [&str; 6] = ["from", "join", "into", "update", "table", "on"];
    let named = |at: usize| {
        let (before, after) = (&statement[at - 1], &statement[at + 1..]);
        let is_place =
            [",", "."].contains(&before.text) || BEFORE.iter().any(|word| before.is_word(word));
        if !is_place || after.first().is_some_and(|next| next.text == ".") {
            return None;
        }
        let name = statement[at].name()?;
        let (table, columns) =
            schema.tables.iter().find(|(table, _)| table.eq_ignore_ascii_case(&name))?;
        let alias = after.iter().find(|token| !token.is_word("as"));
        let alias = alias.filter(|token| token.name().is_some() && !is_keyword(token.text));
        Some(Named { table, columns, called: alias.unwrap_or(&statement[at]).text.to_owned() })
    };
    (1..statement.len()).filter_map(named).collect()
}

/// Whether a statement has queries within it or side by side, so that a name may be right in one and wrong in another.
pub(crate) fn has_several(text: &str) -> bool {
    let words = ["select", "update", "delete", "insert"];
    tokens(text).filter(|token| words.iter().any(|word| token.is_word(word))).count() > 1
}

/// Lists the names that `WITH` gives to queries.
pub(crate) fn common_tables(statement: &[Token<'_>]) -> Vec<String> {
    let name = |at: usize| {
        let rest = &statement[at + 1..];
        // Pass over a list of columns.
        let columns = if rest.first()?.text == "(" {
            rest.iter().position(|it| it.text == ")")? + 1
        } else {
            0
        };
        let [keyword, next, ..] = &rest[columns..] else { return None };
        let is_named = keyword.is_word("as") && next.text == "(" && statement[at].name().is_some();
        is_named.then(|| statement[at].text.to_owned())
    };
    (0..statement.len()).filter_map(name).collect()
}

/// Lists the conditions by which foreign keys join the last table to earlier ones.
pub(crate) fn joins(schema: &Schema, named: &[Named<'_>]) -> Vec<String> {
    let Some((last, earlier)) = named.split_last() else { return Vec::new() };
    let mut conditions = Vec::new();
    for (child, parent) in earlier.iter().flat_map(|other| [(last, other), (other, last)]) {
        let keys = schema.keys.iter().filter(|key| {
            key.child == child.table && key.parent.eq_ignore_ascii_case(parent.table)
        });
        conditions.extend(keys.map(|key| {
            let pairs = key
                .columns
                .iter()
                .map(|(from, to)| format!("{} = {}", child.column(from), parent.column(to)));
            pairs.collect::<Vec<_>>().join(" AND ")
        }));
    }
    conditions
}

/// Gives a name as SQL needs it.
pub(crate) fn name_text(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit())
        && !is_keyword(name);
    if is_plain { name.to_owned() } else { quoted_name(name) }
}
