//! Finds the tables that every batch would read in full, and the index or key that avoids that.
//!
//! SQLite's query plan says which tables are scanned. The columns in the advice come from the
//! tokens of the statement, and are left out if those are unclear.

use std::collections::BTreeSet;

use rq_client::Statement;
use rq_sql::{
    batch::BatchStatement,
    quote_identifier,
    schema::{ConstraintKind, ObjectKind, SchemaObject, TableDefinition},
    token::{TokenKind, tokens},
};

use super::{
    joins,
    queries::{QUERY_TIMEOUT, Queries},
    steps::{PlanStep, WHOLE_SUBQUERIES, leading_name, plan_steps},
};
use crate::commands::paced::connection::{Connection, RequestError, integer};

/// A scan of fewer rows costs little beside the batch itself.
const LARGE_TABLE_ROWS: i64 = 1000;

/// How many rows are examined to find out whether a value is frequent.
const SAMPLE_ROWS: i64 = 100_000;

/// A table that a batch reads in full, or in a large part.
struct Scan {
    table: String,
    /// If not empty, the batch reads only the rows that have one value in these columns.
    equal_columns: Vec<String>,
    warning: String,
}

impl Scan {
    /// A query for the number of rows that the scan can read, up to [`LARGE_TABLE_ROWS`].
    fn count_query(&self) -> String {
        let table = quote_identifier(&self.table);
        if self.equal_columns.is_empty() {
            return format!(
                "SELECT count(*) FROM (SELECT 1 FROM {table} LIMIT {LARGE_TABLE_ROWS})"
            );
        }

        let columns = Vec::from_iter(self.equal_columns.iter().map(|name| quote_identifier(name)));
        let (list, not_null) = (columns.join(", "), columns.join(" NOTNULL AND "));
        format!(
            "SELECT min(ifnull(max(size), 0), {LARGE_TABLE_ROWS}) FROM (SELECT count(*) AS size \
             FROM (SELECT {list} FROM {table} LIMIT {SAMPLE_ROWS}) WHERE {not_null} NOTNULL GROUP BY {list})"
        )
    }
}

/// A significant token. A name is in lowercase and without quotes.
struct Word {
    text: String,
    is_name: bool,
    /// The number of parentheses that enclose the token.
    depth: usize,
}

/// One warning for each large table that the batches would scan.
pub(super) async fn warnings(
    connection: &Connection,
    queries: &Queries,
) -> Result<Vec<String>, RequestError> {
    let tables: Vec<_> =
        queries.objects.iter().filter_map(|object| TableDefinition::parse(&object.sql)).collect();
    let mut scans = Vec::new();
    if queries.enforces_foreign_keys {
        scans = foreign_key_scans(connection, &tables, &queries.statement).await?;
    }
    let steps = plan_steps(connection.read_one(queries.explain_write(), QUERY_TIMEOUT).await?);
    scans.extend(statement_scans(queries, &tables, &steps));
    scans.extend(repeated_searches(queries, &tables, &steps));

    let (mut warnings, mut seen) = (Vec::new(), BTreeSet::new());
    for scan in scans {
        let [count] = connection.read([&scan.count_query()], QUERY_TIMEOUT).await?;
        if integer(&count)? == LARGE_TABLE_ROWS && seen.insert(scan.warning.clone()) {
            warnings.push(scan.warning);
        }
    }
    if warnings.is_empty() && joins::scans_for_each_row(queries, &steps) {
        let scan = scan_for_each_row(&queries.statement.table);
        let [count] = connection.read([&scan.count_query()], QUERY_TIMEOUT).await?;
        if integer(&count)? == LARGE_TABLE_ROWS {
            warnings.push(scan.warning);
        }
    }
    Ok(warnings)
}

fn scan_for_each_row(table: &str) -> Scan {
    let warning = format!(
        "the job reads the whole FROM clause for each row of {table}. To avoid that, create an \
         index on the columns of {table} that the join compares, or store the other side in a \
         table with a primary key of the same types"
    );
    Scan { table: table.to_owned(), equal_columns: Vec::new(), warning }
}

/// The children, also those of cascades, in which the statement must find rows without an index.
async fn foreign_key_scans(
    connection: &Connection,
    tables: &[TableDefinition],
    statement: &BatchStatement,
) -> Result<Vec<Scan>, RequestError> {
    let (mut scans, target) = (Vec::new(), &statement.table);
    let action = if statement.is_delete() { "deleted from" } else { "updated in" };
    let (mut pending, mut visited) = (Vec::from_iter(find_table(tables, target)), BTreeSet::new());
    while let Some(parent) = pending.pop() {
        if !visited.insert(&parent.name) {
            continue;
        }
        for child in tables {
            for constraint in &child.constraints {
                let ConstraintKind::ForeignKey(reference) = &constraint.kind else { continue };
                if !reference.table.eq_ignore_ascii_case(&parent.name) {
                    continue;
                }
                if statement.is_delete() && reference.on_delete == Some("CASCADE") {
                    pending.push(child);
                }
                let key = if reference.columns.is_empty() {
                    &parent.primary_key
                } else {
                    &reference.columns
                };
                if !statement.is_delete() && !key.iter().any(|column| statement.assigns(column)) {
                    continue;
                }
                let probe = child_lookup(parent, key, child, &constraint.columns);
                let steps = plan_steps(connection.read_one(probe, QUERY_TIMEOUT).await?);
                if steps.iter().any(|step| scanned_name(&step.detail) == Some("child")) {
                    let warning = format!(
                        "for each row {action} {}, a foreign key reads all of {} while other \
                         writes wait. To avoid that: {}",
                        parent.name,
                        child.name,
                        index_advice(child, &constraint.columns)
                    );
                    scans.push(Scan {
                        table: child.name.clone(),
                        equal_columns: Vec::new(),
                        warning,
                    });
                }
            }
        }
    }
    Ok(scans)
}

/// Explains a join that compares as the foreign key does, with the parent's collation and affinity.
fn child_lookup(
    parent: &TableDefinition,
    key: &[String],
    child: &TableDefinition,
    columns: &[String],
) -> Statement {
    let comparisons = key.iter().zip(columns).map(|(key, column)| {
        format!("parent.{} = child.{}", quote_identifier(key), quote_identifier(column))
    });
    Statement::new(format!(
        "EXPLAIN QUERY PLAN SELECT 1 FROM {} AS parent CROSS JOIN {} AS child ON {}",
        quote_identifier(&parent.name),
        quote_identifier(&child.name),
        Vec::from_iter(comparisons).join(" AND ")
    ))
}

/// The scans of the statement's own subqueries, views and `FROM` clause.
fn statement_scans(queries: &Queries, tables: &[TableDefinition], steps: &[PlanStep]) -> Vec<Scan> {
    let words = reading_words(queries);
    let mut scans = Vec::new();
    for step in steps {
        let name = scanned_name(&step.detail).or_else(|| name_searched_without_index(steps, step));
        let Some(name) = name.map(str::to_ascii_lowercase) else { continue };
        let Some(table) = resolve(&words, tables, &name) else { continue };
        // The plan also has the scans of foreign keys, outside any subquery.
        if step.parent == 0 && queries.statement.from.is_none() {
            continue;
        }
        let list_column = list_column(&words, table);
        let warning = match whole_subquery(steps, step) {
            Some(subquery) if list_column.is_none() => {
                let result = subquery.rsplit(' ').next().unwrap_or_default().to_ascii_lowercase();
                let key = match compared_columns(&words, &result, None).join(", ") {
                    columns if columns.is_empty() => "a primary key".to_owned(),
                    columns => format!("the primary key ({columns})"),
                };
                format!(
                    "every batch repeats a subquery that reads all of {} while other writes wait. \
                     To avoid that, store its result in a table with {key}, and read that table",
                    table.name
                )
            }
            _ => {
                let columns = list_column.map_or_else(
                    || compared_columns(&words, &name, Some(table)),
                    |column| vec![column],
                );
                format!(
                    "every batch reads all of {} while other writes wait. To avoid that: {}",
                    table.name,
                    index_advice(table, &columns)
                )
            }
        };
        scans.push(Scan { table: table.name.clone(), equal_columns: Vec::new(), warning });
    }
    scans
}

/// The searches in an index that do not depend on the rows of a batch, so that each batch repeats them.
fn repeated_searches(
    queries: &Queries,
    tables: &[TableDefinition],
    steps: &[PlanStep],
) -> Vec<Scan> {
    let statement = &queries.statement;
    let target = statement.alias.as_ref().unwrap_or(&statement.table);
    let is_target = |step: &PlanStep| {
        let name = step.detail.split_once(' ').map(|(_, rest)| leading_name(rest));
        step.parent == 0 && name.is_some_and(|name| name.eq_ignore_ascii_case(target))
    };
    let target_position = steps.iter().position(is_target).unwrap_or(0);

    let words = reading_words(queries);
    let mut scans = Vec::new();
    for (position, step) in steps.iter().enumerate() {
        let is_outer_loop = step.parent == 0 && position < target_position;
        if !is_outer_loop && !runs_once(steps, step) || scanned_name(&step.detail).is_some() {
            continue;
        }
        let Some(rest) = step.detail.strip_prefix("SEARCH ") else { continue };
        let Some((_, terms)) = rest.rsplit_once(" (") else { continue };
        let name = leading_name(rest).to_ascii_lowercase();
        let Some(table) = resolve(&words, tables, &name) else { continue };

        // The terms are like `a=? AND b>?)`. A lookup of a row ID has none that names a column.
        let terms = terms.trim_end_matches(" LEFT-JOIN").trim_end_matches(')');
        let equal = terms.split(" AND ").filter_map(|term| term.strip_suffix("=?"));
        let equal_columns: Vec<_> = equal.map(str::to_owned).collect();
        let is_column = |name: &String| table.columns.iter().any(|column| column.name == *name);
        if equal_columns.iter().all(is_column) {
            let warning = format!(
                "every batch repeats a search that can read much of {} while other writes wait. \
                 To avoid that, store its result in a table with a primary key, and read that table",
                table.name
            );
            scans.push(Scan { table: table.name.clone(), equal_columns, warning });
        }
    }
    scans
}

/// Whether the closest subquery around a step is computed whole, and not for each row.
fn runs_once(steps: &[PlanStep], step: &PlanStep) -> bool {
    match steps.iter().find(|other| other.id == step.parent && other.id < step.id) {
        Some(parent) if WHOLE_SUBQUERIES.iter().any(|kind| parent.detail.starts_with(kind)) => true,
        Some(parent) if !parent.detail.starts_with("CORRELATED") => runs_once(steps, parent),
        _ => false,
    }
}

/// The table or alias that a step reads in full. Building an automatic index does that too.
fn scanned_name(detail: &str) -> Option<&str> {
    let rest = match detail.strip_prefix("SEARCH ") {
        Some(rest) if rest.contains(" USING AUTOMATIC ") => rest,
        _ => detail.strip_prefix("SCAN ").filter(|rest| !rest.contains(" VIRTUAL TABLE "))?,
    };
    Some(leading_name(rest))
}

/// The table or alias that a correlated subquery walks from one end, for each row. The plan calls
/// that a search if it is for `min()` or `max()`, or for an open range of row IDs.
fn name_searched_without_index<'a>(steps: &[PlanStep], step: &'a PlanStep) -> Option<&'a str> {
    let rest = step.detail.strip_prefix("SEARCH ")?;
    let is_correlated = rest.contains(" EXISTS ")
        || steps
            .iter()
            .any(|outer| outer.id == step.parent && outer.detail.starts_with("CORRELATED"));
    let is_bare = !rest.contains(" USING ") && !rest.contains(" VIRTUAL TABLE ");
    let is_open_range = ["(rowid<?)", "(rowid>?)"].iter().any(|range| rest.ends_with(range));
    (is_correlated && (is_bare || is_open_range)).then(|| leading_name(rest))
}

/// The description of the closest enclosing step that computes a whole subquery.
fn whole_subquery<'a>(steps: &'a [PlanStep], step: &PlanStep) -> Option<&'a str> {
    let parent = steps.iter().find(|other| other.id == step.parent && other.id < step.id)?;
    if WHOLE_SUBQUERIES.iter().any(|kind| parent.detail.starts_with(kind)) {
        return Some(&parent.detail);
    }
    whole_subquery(steps, parent)
}

/// The tokens of the clauses that can read other tables, followed by those of the views they name.
fn reading_words(queries: &Queries) -> Vec<Word> {
    let statement = &queries.statement;
    // Outside parentheses, the `=` of an assignment would look like a comparison.
    let mut found = words(statement.assignments.as_deref().unwrap_or_default());
    found.retain(|word| word.depth > 0);
    found.extend(words(&statement.with));
    found.extend(words(&queries.matches_for_each_row()));
    let mut views: Vec<&SchemaObject> =
        queries.objects.iter().filter(|object| object.kind == ObjectKind::View).collect();
    while let Some(position) = views
        .iter()
        .position(|view| found.iter().any(|word| view.name.eq_ignore_ascii_case(&word.text)))
    {
        found.extend(words(&views.swap_remove(position).sql));
    }
    found
}

fn words(sql: &str) -> Vec<Word> {
    let (mut words, mut depth) = (Vec::new(), 0_usize);
    for token in tokens(sql).filter(rq_sql::token::Token::is_significant) {
        depth += usize::from(token.kind == TokenKind::OpenParenthesis);
        let name = token.name().filter(|_| token.kind != TokenKind::String);
        let text = name.as_deref().unwrap_or(token.text).to_ascii_lowercase();
        words.push(Word { text, is_name: name.is_some(), depth });
        depth = depth.saturating_sub(usize::from(token.kind == TokenKind::CloseParenthesis));
    }
    words
}

fn find_table<'a>(tables: &'a [TableDefinition], name: &str) -> Option<&'a TableDefinition> {
    tables.iter().find(|table| table.name.eq_ignore_ascii_case(name))
}

/// The table that has this alias, or else this name.
fn resolve<'a>(
    words: &[Word],
    tables: &'a [TableDefinition],
    name: &str,
) -> Option<&'a TableDefinition> {
    let words: Vec<_> = words.iter().filter(|word| word.text != "as").collect();
    let mut aliased = words.windows(2).filter(|pair| pair[1].text == name);
    aliased.find_map(|pair| find_table(tables, &pair[0].text)).or_else(|| find_table(tables, name))
}

/// The column of `IN (SELECT column FROM table)` or `IN table`. An index on it replaces the list.
fn list_column(words: &[Word], table: &TableDefinition) -> Option<String> {
    let texts: Vec<_> = words.iter().map(|word| word.text.as_str()).collect();
    let is_table = |name: &str| table.name.eq_ignore_ascii_case(name);
    (0..texts.len()).find_map(|start| match texts[start..] {
        ["in", "(", "select", "*", "from", name, ")", ..] | ["in", name, ..] if is_table(name) => {
            Some(table.columns.first()?.name.clone())
        }
        ["in", "(", "select", column, "from", name, ")", ..]
        | ["in", "(", "select", _, ".", column, "from", name, ")", ..]
            if is_table(name) =>
        {
            Some(column.to_owned())
        }
        _ => None,
    })
}

/// The columns of `alias` that `=` compares with other columns. Without the definition of its
/// table, only qualified names count.
fn compared_columns(words: &[Word], alias: &str, table: Option<&TableDefinition>) -> Vec<String> {
    let has_column = |name: &str| {
        table.is_some_and(|table| {
            table.columns.iter().any(|column| column.name.eq_ignore_ascii_case(name))
        })
    };
    let mut columns = Vec::new();
    for (position, word) in words.iter().enumerate() {
        if !matches!(word.text.as_str(), "=" | "==") {
            continue;
        }
        let left = match &words[..position] {
            [.., qualifier, dot, column] if dot.text == "." => (Some(qualifier), column),
            [.., column] => (None, column),
            [] => continue,
        };
        let right = match &words[position + 1..] {
            [qualifier, dot, column, ..] if dot.text == "." => (Some(qualifier), column),
            [column, ..] => (None, column),
            [] => continue,
        };
        if !left.1.is_name || !right.1.is_name {
            continue;
        }
        let qualified = [left, right]
            .into_iter()
            .find(|(qualifier, _)| qualifier.is_some_and(|word| word.text == alias));
        let bare = [left, right]
            .into_iter()
            .find(|(qualifier, column)| qualifier.is_none() && has_column(&column.text));
        if let Some((_, column)) = qualified.or(bare)
            && !columns.contains(&column.text)
        {
            columns.push(column.text.clone());
        }
    }
    columns
}

/// The statement that creates an index on these columns.
fn index_advice(table: &TableDefinition, columns: &[String]) -> String {
    if columns.is_empty() {
        return format!(
            "create an index on the columns by which the statement searches {}",
            table.name
        );
    }
    let index = quote_identifier(&format!("{}_by_{}", table.name, columns.join("_")));
    let list = Vec::from_iter(columns.iter().map(|column| quote_identifier(column))).join(", ");
    let mut advice = format!("CREATE INDEX {index} ON {} ({list})", quote_identifier(&table.name));
    let untyped = table.columns.iter().find(|column| {
        column.declared_type.is_empty()
            && columns.iter().any(|name| name.eq_ignore_ascii_case(&column.name))
    });
    if let Some(column) = untyped {
        // SQLite cannot use an index without a numeric affinity to compare with a numeric column.
        advice += &format!(
            "; to be compared with a numeric column, {} needs a numeric type too",
            column.name
        );
    }
    advice
}
