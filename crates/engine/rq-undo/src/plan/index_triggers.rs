//! Proves that triggers fill an external-content full-text index with the table's own text.
//!
//! An undo fires no trigger, and must do their work itself. So a statement counts only if it has
//! one of the forms known here. Anything else may index a text that the undo cannot compute.

use std::collections::BTreeSet;

use rq_history::has_name;
use rq_sql::{
    schema::{ObjectKind, SchemaObject, TableDefinition},
    token::{Token, TokenKind, tokens},
};

use super::entry::ExternalIndex;
use crate::migration::definitions::{find, table_definition};

const ROWID_NAMES: [&str; 3] = ["rowid", "_rowid_", "oid"];

/// How the triggers fill an index. Of several triggers, the last variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Indexing {
    /// No trigger adds to the index, or its content is a view.
    Manual,
    AllRows,
    /// Rows are indexed under a condition on their own columns.
    SomeRows,
    Unproven,
}

/// Checks the statements that write to one index.
struct Proof<'a> {
    index: &'a ExternalIndex,
    /// The lowercase names by which the content's document ID is known.
    id_names: Vec<String>,
    /// The lowercase names of the columns whose text is indexed.
    indexed_columns: Vec<String>,
    /// The words of the conditions under which the statements run.
    conditions: BTreeSet<String>,
}

impl Indexing {
    /// Classifies the triggers, and returns the names in their conditions.
    pub(super) fn of(index: &ExternalIndex, objects: &[SchemaObject]) -> (Self, BTreeSet<String>) {
        if let Some(view) = find(objects, ObjectKind::View, &index.content) {
            return (Self::of_view(index, view, objects), BTreeSet::new());
        }
        let content = table_definition(objects, &index.content);
        let mut proof = Proof::new(index, content.as_ref(), objects);
        let (mut adds_inserted_rows, mut adds_rows, mut is_proven) = (false, false, true);
        for trigger in objects.iter().filter(|object| writes_table(object, &index.name)) {
            let words = words(&trigger.sql);
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            let (header, body) = split_at_word(&words, "begin");
            proof.add_condition(split_at_word(header, "when").1);
            is_proven &= trigger.table.eq_ignore_ascii_case(&index.content);
            for statement in body.split(|word| *word == ";") {
                let Some((verb, rest)) = statement_on(statement, &index.name) else { continue };
                let adds = proof.check_statement(verb, rest);
                is_proven &= adds.is_some();
                adds_rows |= adds == Some(true);
                adds_inserted_rows |= adds == Some(true) && header.contains(&"insert");
            }
        }
        let is_hidden_input = |name: &String| {
            name == "select"
                || content
                    .as_ref()
                    .and_then(|table| table.column(name))
                    .is_some_and(|column| column.is_generated)
        };
        let indexing = if !is_proven || proof.conditions.iter().any(is_hidden_input) {
            Self::Unproven
        } else if !adds_rows {
            Self::Manual
        } else if adds_inserted_rows && proof.conditions.is_empty() {
            Self::AllRows
        } else {
            Self::SomeRows
        };
        (indexing, proof.conditions)
    }

    /// A view computes the text itself, and SQLite compares the index with it. That comparison
    /// cannot see deleted rows, so the triggers must also use nothing that the view does not.
    fn of_view(index: &ExternalIndex, view: &SchemaObject, objects: &[SchemaObject]) -> Self {
        const SYNTAX: &str =
            "( ) , . = '' 'delete' values where set in new old rowid docid coalesce ifnull";
        let mut known = words(&view.sql);
        known.extend(words(SYNTAX));
        known.push(index.name.to_ascii_lowercase());
        for trigger in objects.iter().filter(|object| object.kind == ObjectKind::Trigger) {
            let words = words(&trigger.sql);
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            for statement in words.split(|word| [";", "begin"].contains(word)) {
                let Some((_, rest)) = statement_on(statement, &index.name) else { continue };
                let is_known =
                    |word: &&str| has_name(&known, word) || has_name(&index.columns, word);
                if !split_at_word(rest, "where").0.iter().all(is_known) {
                    return Self::Unproven;
                }
            }
        }
        Self::Manual
    }
}

/// Whether an object is a trigger that writes to a table.
pub(super) fn writes_table(object: &SchemaObject, table: &str) -> bool {
    if object.kind != ObjectKind::Trigger {
        return false;
    }
    let words = words(&object.sql);
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    words
        .split(|word| [";", "begin"].contains(word))
        .any(|statement| statement_on(statement, table).is_some())
}

impl<'a> Proof<'a> {
    fn new(
        index: &'a ExternalIndex,
        content: Option<&TableDefinition>,
        objects: &[SchemaObject],
    ) -> Self {
        let mut id_names: Vec<_> = ROWID_NAMES.map(str::to_owned).into();
        id_names.retain(|name| content.is_none_or(|table| table.column(name).is_none()));
        id_names.extend(content.and_then(|table| table.rowid_alias.clone()));
        if !has_name(&id_names, &index.id_column) {
            id_names = vec![index.id_column.clone()];
        }
        let mut indexed_columns: Vec<_> =
            index.columns.iter().map(|name| name.to_ascii_lowercase()).collect();
        for argument in
            table_definition(objects, &index.name).iter().flat_map(|table| &table.module_arguments)
        {
            match words(argument).as_slice() {
                [name, option] if option == "unindexed" => {
                    indexed_columns.retain(|column| column != name);
                }
                [option, _, name] if option == "notindexed" => {
                    indexed_columns.retain(|column| column != name);
                }
                _ => {}
            }
        }
        Self { index, id_names, indexed_columns, conditions: BTreeSet::new() }
    }

    /// Returns whether a statement adds a document; `None` if its text is not provably the row's.
    fn check_statement(&mut self, verb: &str, rest: &[&str]) -> Option<bool> {
        let (clause, condition) = split_at_word(rest, "where");
        if verb == "delete" || verb == "update" {
            let [id, "=", "old" | "new", ".", name, further @ ..] = condition else { return None };
            self.add_condition(further);
            let mut assignments = split_list(clause.get(1..).unwrap_or_default()).into_iter();
            let is_plain = assignments
                .all(|words| matches!(words, [column, "=", value @ ..] if self.is_own_value(column, value, "new")));
            return (is_document_id(id) && has_name(&self.id_names, name) && is_plain)
                .then_some(false);
        }
        let ["(", rest @ ..] = clause else { return None };
        let (columns, source) = rest.split_at(rest.iter().position(|word| *word == ")")?);
        let columns: Vec<_> =
            columns.iter().step_by(2).map(|name| name.trim_matches('\'')).collect();
        let values = match (source, condition) {
            ([_, "values", "(", values @ .., ")"], []) => values,
            (
                [_, "select", values @ .., "from", table],
                [id, "=", "new" | "old", ".", name, further @ ..],
            ) if table.eq_ignore_ascii_case(&self.index.content)
                && [id, name].iter().all(|name| has_name(&self.id_names, name)) =>
            {
                self.add_condition(further);
                values
            }
            ([_, "select", values @ ..], _) if !values.contains(&"from") => {
                self.add_condition(condition);
                values
            }
            _ => return None,
        };
        let values = Some(split_list(values)).filter(|values| values.len() == columns.len())?;
        let command =
            columns.iter().position(|column| column.eq_ignore_ascii_case(&self.index.name));
        let row = match command.map(|position| values[position]) {
            None => "new",
            Some(["'delete'" | "delete"]) => "old",
            Some(["'optimize'" | "'rebuild'"]) => return Some(false),
            Some(_) => return None,
        };
        let is_complete = columns.iter().any(|column| is_document_id(column))
            && self.indexed_columns.iter().all(|column| columns.contains(&column.as_str()));
        let is_plain =
            columns.iter().zip(values).all(|(column, value)| self.is_own_value(column, value, row));
        (is_complete && is_plain).then_some(command.is_none())
    }

    /// Whether an expression gives a column of the index what the content has in `row`.
    fn is_own_value(&self, column: &str, value: &[&str], row: &str) -> bool {
        let is_indexed = has_name(&self.indexed_columns, column);
        let name = match value {
            _ if !is_indexed && !is_document_id(column) => return true,
            // An empty text has no more words than NULL.
            ["coalesce" | "ifnull", "(", inner @ .., ",", "''", ")"] => {
                return self.is_own_value(column, inner, row);
            }
            [qualifier, ".", name] if *qualifier == row || !is_indexed => name,
            [name] => name,
            _ => return false,
        };
        if is_indexed { *name == column } else { has_name(&self.id_names, name) }
    }

    /// Notes a condition, unless it only tests whether columns have changed.
    fn add_condition(&mut self, condition: &[&str]) {
        let plain: Vec<_> =
            condition.iter().copied().filter(|word| !["(", ")"].contains(word)).collect();
        let is_change_test = |test: &[&str]| match test {
            [_, ".", left, "<>" | "!=", _, ".", right]
            | [_, ".", left, "is", "not", _, ".", right] => left == right,
            _ => false,
        };
        if !plain.split(|word| *word == "or").all(is_change_test) {
            self.conditions.extend(plain.into_iter().map(str::to_owned));
        }
    }
}

fn is_document_id(column: &str) -> bool {
    column == "docid" || ROWID_NAMES.contains(&column)
}

/// The tokens in lower case. Names lose their quotes, and strings keep theirs.
fn words(sql: &str) -> Vec<String> {
    let word = |token: Token<'_>| match token.name() {
        Some(name) if token.kind != TokenKind::String => name.to_ascii_lowercase(),
        _ => token.text.to_ascii_lowercase(),
    };
    tokens(sql).filter(Token::is_significant).map(word).collect()
}

/// The first word of a statement that writes to `table`, and the words after the table's name.
fn statement_on<'a>(statement: &'a [&'a str], table: &str) -> Option<(&'a str, &'a [&'a str])> {
    let (["insert" | "replace", "into", rest @ ..]
    | ["insert", "or", _, "into", rest @ ..]
    | ["delete", "from", rest @ ..]
    | ["update", "or", _, rest @ ..]
    | ["update", rest @ ..]) = statement
    else {
        return None;
    };
    let (name, rest) = rest.split_first()?;
    name.trim_matches('\'').eq_ignore_ascii_case(table).then_some((statement[0], rest))
}

/// The words before and after the first occurrence of a word.
fn split_at_word<'a>(words: &'a [&'a str], separator: &str) -> (&'a [&'a str], &'a [&'a str]) {
    match words.iter().position(|word| *word == separator) {
        Some(position) => (&words[..position], &words[position + 1..]),
        None => (words, &[]),
    }
}

/// Splits at the commas outside parentheses.
fn split_list<'a>(words: &'a [&'a str]) -> Vec<&'a [&'a str]> {
    let mut depth = 0;
    let is_separator = |word: &&str| {
        depth += i32::from(*word == "(") - i32::from(*word == ")");
        depth == 0 && *word == ","
    };
    words.split(is_separator).filter(|item| !item.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_forms_are_trusted() {
        let index = ExternalIndex {
            name: "f".to_owned(),
            content: "t".to_owned(),
            id_column: "id".to_owned(),
            columns: vec!["a".to_owned()],
        };
        let classify = |body: &str| {
            let sql = format!("CREATE TRIGGER added AFTER INSERT ON t BEGIN {body}; END");
            let trigger = SchemaObject {
                kind: ObjectKind::Trigger,
                name: "added".into(),
                table: "t".into(),
                sql,
            };
            Indexing::of(&index, &[trigger]).0
        };
        assert_eq!(classify("INSERT INTO log VALUES (lower(new.a))"), Indexing::Manual);
        assert_eq!(classify("UPDATE f SET a = new.b WHERE rowid = new.id"), Indexing::Unproven);
        assert_eq!(classify("INSERT INTO f (a) VALUES (new.a)"), Indexing::Unproven);
        assert_eq!(classify("INSERT INTO f (rowid) VALUES (new.id)"), Indexing::Unproven);
        for (source, expected) in [
            ("VALUES (new.id, coalesce(NEW.\"a\", ''))", Indexing::AllRows),
            ("SELECT id, a FROM t WHERE id = new.id", Indexing::AllRows),
            ("SELECT new.id, new.a WHERE length(new.b)", Indexing::SomeRows),
            ("SELECT new.id, new.a WHERE new.b IN (SELECT b FROM u)", Indexing::Unproven),
            ("SELECT new.id, a FROM u", Indexing::Unproven),
            ("VALUES (new.id, coalesce(new.a, new.b))", Indexing::Unproven),
            ("VALUES (new.id, ifnull(new.a, 0))", Indexing::Unproven),
            ("VALUES (new.id, new.b)", Indexing::Unproven),
            ("VALUES (new.id + 1, new.a)", Indexing::Unproven),
            ("VALUES (new.id, new.a || new.b)", Indexing::Unproven),
            ("VALUES (new.id, (SELECT name FROM u))", Indexing::Unproven),
        ] {
            assert_eq!(
                classify(&format!("INSERT INTO [F] (rowid, a) {source}")),
                expected,
                "{source}"
            );
        }
    }
}
