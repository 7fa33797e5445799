//! Compares what a statement reads with what it changes.

use std::collections::BTreeMap;

use super::{
    effects::{Effect, Operation, Schema, lowercase},
    references::{
        Names, function_among, has_conflict_action, names, subqueries, summarizing_clause,
        tables_read,
    },
    statement::{BatchStatement, second_read},
};
use crate::schema::{ObjectKind, SchemaObject};

/// How batches compare with the whole statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Equivalence {
    /// They have the same result.
    Same,
    /// Earlier batches can change which rows a later one chooses. This is the reason, with advice.
    ConditionMayChange(String),
}

/// Compares batches in the order of the columns `key` with the whole statement.
///
/// # Errors
/// The reason why they could differ in more than the choice of rows, with advice.
pub fn check(
    statement: &BatchStatement,
    key: &[String],
    objects: &[SchemaObject],
    enforces_foreign_keys: bool,
) -> Result<Equivalence, String> {
    let schema = Schema::new(objects, enforces_foreign_keys);
    let (target, key) = (statement.table.to_ascii_lowercase(), lowercase(key));
    let changed = schema.changed_columns(&target, &statement.assigned);
    if let Some(column) = changed.intersection(&key).next() {
        return Err(format!(
            "it changes the key {column}, so a later batch could find a row again; run the \
             statement on its own"
        ));
    }
    let definition = schema.tables.get(&target).map(|(_, sql)| *sql).unwrap_or_default();
    for action in ["REPLACE", "IGNORE"] {
        let applies = !statement.is_delete() && statement.on_conflict.is_none();
        if applies && has_conflict_action(definition, action) {
            return Err(format!(
                "{target} has ON CONFLICT {action}, whose result depends on the order of the \
                 rows; override that with UPDATE OR ABORT"
            ));
        }
    }
    let selection = statement.selection();
    let (tables, texts) = sources(&schema, &selection);
    if let Some(name) = texts.iter().find_map(|sql| function_among(sql, &["random", "randomblob"]))
    {
        return Err(format!(
            "the choice of rows depends on {name}(), and is made twice for each row; use a \
             condition on the key, such as id % 10 = 0"
        ));
    }
    let values = statement.values();
    let value_tables = sources(&schema, &values).0;
    if value_tables.contains(&target) {
        return Err(second_read(&statement.table));
    }
    if let Some(clause) = summary_of(&schema, &target, &texts) {
        return Err(format!(
            "a subquery or a view applies {clause} to {target}, and its result would change with \
             every batch; store that result in another table with a primary key first, and read \
             that table"
        ));
    }
    let effects = schema.consequences(Effect::of(statement))?;
    let columns = [key, names(&values)].into_iter().flatten().collect();
    let fixed = Inputs { tables: value_tables, columns, includes_rows: false };
    if let Some(reason) = interference(&schema, &target, &effects, &fixed) {
        return Err(reason);
    }
    if tables.contains(&target) {
        return Ok(Equivalence::ConditionMayChange(second_read(&statement.table)));
    }
    let condition = Inputs { tables, columns: names(&selection), includes_rows: true };
    Ok(interference(&schema, &target, &effects, &condition)
        .map_or(Equivalence::Same, Equivalence::ConditionMayChange))
}

/// What a part of a statement depends on.
struct Inputs {
    /// The other tables that it reads.
    tables: Names,
    /// The columns of the target that it uses.
    columns: Names,
    /// Whether it matters which rows of the target are left.
    includes_rows: bool,
}

/// Explains how a trigger or foreign key changes the `inputs`, if one does.
fn interference(
    schema: &Schema<'_>,
    target: &str,
    effects: &BTreeMap<Effect, String>,
    inputs: &Inputs,
) -> Option<String> {
    for (Effect { table, operation, .. }, cause) in effects {
        if table != target {
            if *operation != Operation::Check && inputs.tables.contains(table) {
                return Some(format!(
                    "{cause} changes {table}, which the statement reads; store what the statement \
                     needs in another table with a primary key first, and read that table"
                ));
            }
            continue;
        }
        let problem = match operation {
            Operation::Insert => format!("inserts rows into {table}"),
            Operation::Delete | Operation::Check if !inputs.includes_rows => continue,
            Operation::Delete => format!("deletes further rows of {table}"),
            Operation::Check => {
                return Some(format!(
                    "{cause} could be violated between two batches; run the statement on its own, \
                     or add --fk=false to ignore foreign keys"
                ));
            }
            Operation::Update(assigned) => {
                let changed = schema.changed_columns(table, assigned);
                let Some(column) = changed.intersection(&inputs.columns).next() else { continue };
                format!("changes {table}.{column}, which the statement uses")
            }
        };
        return Some(format!("{cause} {problem}; run the statement on its own"));
    }
    None
}

/// The clause with which a query in `texts` limits or aggregates the rows of `target`. The first
/// text is a part of the statement, and the others are views.
fn summary_of(schema: &Schema<'_>, target: &str, texts: &[&str]) -> Option<String> {
    let mut queries: Vec<_> = texts.iter().flat_map(|text| subqueries(text)).collect();
    queries.extend(texts.iter().skip(1).map(|view| (None, (*view).to_owned())));
    // A common table expression that reads the target stands for it, also in other expressions.
    let mut derived = Names::from([target.to_owned()]);
    loop {
        let count = derived.len();
        for (name, query) in &queries {
            if sources(schema, query).0.is_disjoint(&derived) {
                continue;
            }
            if let Some(clause) = summarizing_clause(query) {
                return Some(clause);
            }
            derived.extend(name.clone());
        }
        if derived.len() == count {
            return None;
        }
    }
}

/// The tables that `sql` reads, also through views and virtual tables, and the text of `sql` and of
/// those views.
fn sources<'a>(schema: &Schema<'a>, sql: &'a str) -> (Names, Vec<&'a str>) {
    let (mut tables, mut texts) = (Names::new(), vec![sql]);
    let mut pending = Vec::from_iter(tables_read(sql));
    while let Some(name) = pending.pop() {
        if !tables.insert(name.clone()) {
            continue;
        }
        if let Some(view) = schema.objects.iter().find(|view| view.is(ObjectKind::View, &name)) {
            texts.push(&view.sql);
            pending.extend(tables_read(&view.sql));
        }
        for (other, (table, _)) in
            schema.tables.iter().filter(|(_, (table, _))| table.module.is_some())
        {
            if *other == name {
                // An argument may name a table, as the external content of a full-text index does.
                pending.extend(table.module_arguments.iter().flat_map(|argument| names(argument)));
            } else if name.starts_with(&format!("{other}_")) {
                // A shadow table changes with its virtual table.
                pending.push(other.clone());
            }
        }
    }
    (tables, texts)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line has a statement, a part of its refusal or `ok`, and further definitions. `may
    /// change: ` precedes the reason if only the condition is affected.
    const CASES: &str = "\
        DELETE FROM t WHERE a IS DISTINCT FROM t.b AND a IN (SELECT a FROM u); -- end | ok
        UPDATE t AS x SET (a, b) = (a + 1, random()) FROM u WHERE u.a = x.id | ok
        SELECT 1 | expected UPDATE
        WITH c AS (SELECT 1) INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1 | expected UPDATE
        DELETE FROM t WHER a | expected UPDATE
        DELETE FROM t; DELETE FROM u | several
        DELETE FROM t WHERE a LIMIT 5 | LIMIT
        UPDATE t SET a = 1 RETURNING a | RETURNING
        UPDATE t SET (a, [ID]) = (1, 2) | the key id
        UPDATE t SET oid = 1 | the key id
        UPDATE t SET a = total_changes() | total_changes()
        UPDATE t SET b = 1 + (row_number() OVER (ORDER BY u.a)) FROM u | row_number() would see
        UPDATE t SET b = coalesce((SELECT 1), SUM(u.a)) FROM u | sum() would see
        UPDATE t SET b = max(coalesce(u.a, 0)) FROM u | max() would see
        UPDATE t SET b = max(u.a, 0) + (SELECT sum(a) FROM u) FROM u | ok
        UPDATE t SET b = n FROM (SELECT a, rank() OVER (ORDER BY a) AS n FROM u) x WHERE x.a = id | ok
        UPDATE OR IGNORE t SET a = 1 | OR IGNORE
        UPDATE w SET a = 1 | ON CONFLICT REPLACE | TABLE w (a UNIQUE ON CONFLICT REPLACE)
        UPDATE OR ABORT w SET a = 1 | ok | TABLE w (a UNIQUE ON CONFLICT REPLACE)
        DELETE FROM t WHERE \"random\" () > 0 | random()
        DELETE FROM t WHERE a IN v | random() | VIEW v AS SELECT random()
        UPDATE t SET a = (SELECT max(a) FROM main.T) | second time
        UPDATE t SET a = 1 FROM u, t AS x | second time
        WITH c AS (SELECT a FROM t) DELETE FROM t WHERE a IN c | may change: second time
        UPDATE t SET b = a IN v | second time | VIEW v AS SELECT a FROM u NATURAL JOIN t
        DELETE FROM t WHERE a IN f | may change: second time | VIRTUAL TABLE f USING fts5(a, content='t')
        DELETE FROM t WHERE NOT EXISTS (SELECT 1 FROM t AS c WHERE c.a = t.id) | may change: second time
        DELETE FROM t WHERE a IN (SELECT b FROM t WHERE b > (SELECT max(a) FROM u)) | may change: second time
        UPDATE t SET a = 1 WHERE b | may change: t.b | TRIGGER x UPDATE ON t BEGIN UPDATE t SET b = 1; END
        UPDATE t SET a = 1 WHERE b | t.id | TRIGGER x UPDATE ON t BEGIN UPDATE t SET id = 1, b = 1; END
        WITH c AS (SELECT a FROM t) UPDATE t SET b = a IN c | second time
        DELETE FROM t WHERE id IN (SELECT id FROM t ORDER BY a LIMIT 5) | applies LIMIT
        DELETE FROM t WHERE id NOT IN (SELECT max(id) FROM t GROUP BY a) | applies max()
        DELETE FROM t WHERE id NOT IN (SELECT id FROM t GROUP BY a) | applies GROUP BY
        DELETE FROM t WHERE id IN (SELECT id FROM (SELECT id, rank() OVER () AS n FROM t) WHERE n > 1) | applies rank()
        DELETE FROM t WHERE a > (SELECT avg(a) FROM v) | applies avg() | VIEW v AS SELECT a FROM t
        DELETE FROM t WHERE a IN v | applies LIMIT | VIEW v AS SELECT a FROM t LIMIT 1
        WITH d AS (SELECT x FROM c), c (x) AS MATERIALIZED (SELECT a FROM t) DELETE FROM t WHERE a > (SELECT avg(x) FROM d) | applies avg()
        DELETE FROM t | ok | TABLE w (a REFERENCES t ON DELETE CASCADE)
        DELETE FROM t WHERE id NOT IN w | ok | TABLE w (a REFERENCES t)
        DELETE FROM t WHERE a IN w | may change: from w to t changes w | TABLE w (a REFERENCES t ON DELETE SET NULL)
        DELETE FROM w | may change: further rows | TABLE w (id PRIMARY KEY, a REFERENCES w ON DELETE CASCADE)
        DELETE FROM w | may change: violated | TABLE w (id PRIMARY KEY, a REFERENCES w)
        UPDATE t SET a = 1 | ok | TRIGGER x UPDATE ON t BEGIN UPDATE t SET b = 1; END
        UPDATE t SET a = g | t.g | TRIGGER x UPDATE ON t BEGIN SELECT 1; UPDATE t SET b = 1; END
        UPDATE t SET a = 1 | ok | TRIGGER x UPDATE OF b ON t BEGIN DELETE FROM t; END
        UPDATE t SET a = 1 | may change: further rows | TRIGGER x UPDATE ON t BEGIN UPDATE OR REPLACE t SET b = 1; END
        DELETE FROM t | trigger y inserts | TRIGGER x DELETE ON t BEGIN INSERT INTO u VALUES (1) \
            ON CONFLICT DO UPDATE SET a = 2; END | TRIGGER y UPDATE OF a ON u BEGIN INSERT INTO t (a) VALUES (1); END";

    fn object(definition: &str) -> SchemaObject {
        let words: Vec<_> = definition.trim_start_matches("VIRTUAL ").split(' ').collect();
        let table = words.iter().skip_while(|word| **word != "ON").nth(1).unwrap_or(&words[1]);
        SchemaObject {
            kind: ObjectKind::parse(words[0]).unwrap(),
            name: words[1].to_owned(),
            table: (*table).to_owned(),
            sql: format!("CREATE {definition}"),
        }
    }

    #[test]
    fn only_statements_that_keep_their_meaning_are_accepted() {
        let tables = ["TABLE t (id INTEGER PRIMARY KEY, a, b, g AS (h), h AS (b))", "TABLE u (a)"];
        for case in CASES.lines() {
            let parts: Vec<_> = case.split(" | ").collect();
            let objects: Vec<_> = tables.iter().chain(&parts[2..]).map(|sql| object(sql)).collect();
            let checked = BatchStatement::parse_clauses(parts[0])
                .and_then(|statement| check(&statement, &["id".to_owned()], &objects, true));
            match checked {
                Ok(Equivalence::Same) => assert_eq!(parts[1], "ok", "{case}"),
                Ok(Equivalence::ConditionMayChange(reason)) => {
                    let expected = parts[1].strip_prefix("may change: ");
                    assert!(expected.is_some_and(|text| reason.contains(text)), "{case}: {reason}");
                }
                Err(reason) => assert!(reason.contains(parts[1]), "{case}: {reason}"),
            }
        }
    }
}
