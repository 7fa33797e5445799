//! Uses the cached schema to explain errors about unknown names and foreign keys.

use rq_sql::{
    sqlite_messages::NameKind,
    token::{Token, tokens},
};

use crate::{
    keywords::functions,
    schema::{ForeignKey, Schema},
    scope,
    similar::nearest,
};

impl Schema {
    /// Suggests the most similar name of a kind. For a column that exists in the statement's tables, returns its
    /// qualified names instead.
    pub(crate) fn meant(&self, text: &str, name: &str, kind: NameKind) -> Vec<String> {
        let statement: Vec<_> = tokens(text).filter(Token::is_significant).collect();
        let derived = scope::derived(self, &statement);
        let names: Vec<&str> = match kind {
            NameKind::Table => self
                .tables
                .keys()
                .chain(derived.iter().map(|it| &it.name))
                .map(String::as_str)
                .collect(),
            NameKind::Index => self.indexes.iter().map(String::as_str).collect(),
            NameKind::Function => functions().collect(),
            NameKind::Column => {
                let named = scope::tables(self, &derived, &statement);
                let columns =
                    named.iter().flat_map(|table| table.columns.iter().map(move |it| (table, it)));
                let same = columns.clone().filter(|(_, column)| column.eq_ignore_ascii_case(name));
                let same: Vec<_> = same.map(|(table, column)| table.column(column)).collect();
                if !same.is_empty() && !scope::has_subqueries(text) {
                    return same;
                }
                columns
                    .map(|(_, column)| column.as_str())
                    .chain(scope::aliases(&statement))
                    .collect()
            }
        };
        let name = name.to_lowercase();
        let holds_it =
            |other: &&str| other.len() > name.len() && other.to_lowercase().ends_with(&name);
        let longer = || names.iter().copied().find(holds_it).filter(|_| name.len() > 3);
        nearest(&name, &names).or_else(longer).map(str::to_owned).into_iter().collect()
    }

    /// Lists the foreign keys that a statement may have violated, one per line.
    pub(crate) fn foreign_keys_of(&self, text: &str) -> String {
        let statement: Vec<_> = tokens(text).filter(Token::is_significant).collect();
        let named = scope::tables(self, &[], &statement);
        let (Some(verb), Some(changed)) = (statement.first(), named.first()) else {
            return String::new();
        };
        let is_concerned = |key: &&ForeignKey| {
            (key.child == changed.table && !verb.is_word("delete") && !verb.is_word("drop"))
                || (key.parent.eq_ignore_ascii_case(changed.table) && !verb.is_word("insert"))
        };
        let line = |key: &ForeignKey| {
            let (from, to): (Vec<_>, Vec<_>) = key.columns.iter().cloned().unzip();
            format!(
                "\n  {}({}) must be in {}({})",
                key.child,
                from.join(", "),
                key.parent,
                to.join(", ")
            )
        };
        self.keys.iter().filter(is_concerned).map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_columns_come_from_the_tables_in_the_statement() {
        let table =
            |name: &str, columns: [&str; 2]| (name.to_owned(), columns.map(str::to_owned).to_vec());
        let tables = [table("Album", ["Id", "Title"]), table("Track", ["Id", "Name"])].into();
        let schema = Schema { tables, ..Schema::default() };
        for (text, name, expected) in [
            ("SELECT nam FROM track", "nam", "Name"),
            ("SELECT nam FROM album", "nam", ""),
            ("SELECT track.name FROM track t", "name", "t.Name"),
            ("SELECT 1 AS BillingCountry ORDER BY country", "country", "BillingCountry"),
            ("WITH a AS (SELECT 1 revenue) SELECT revenu FROM a", "revenu", "revenue"),
            ("SELECT 1 AS amount ORDER BY amout", "amout", "amount"),
            ("SELECT title FROM album UNION SELECT title FROM track", "title", ""),
            ("SELECT t.title FROM track t JOIN album AS a", "title", "a.Title"),
            ("SELECT id FROM track t, album WHERE 1", "id", "t.Id album.Id"),
        ] {
            assert_eq!(schema.meant(text, name, NameKind::Column).join(" "), expected, "{text}");
        }
    }
}
