//! Checks a statement against the cluster's schema, and finds the range of keys that it changes.

use rq_api::results::Cell;
use rq_command::{Context, foreign_keys};
use rq_recovery::commands::restore::objects::definitions;
use rq_sql::{
    batch::{self, BatchStatement, Equivalence, ROWID_NAMES},
    literal::quote_text,
    quote_identifier,
    schema::{ObjectKind, TableDefinition},
    tables::LIST_DEFINITIONS,
    token::{TokenKind, tokens},
};
use rq_terminal::failure::{Exit, Failure};

use super::{
    joins,
    key::Key,
    position::{KeyRange, Position},
    queries::{Joins, QUERY_TIMEOUT, Queries, TableKey},
    row_ids,
};
use crate::{
    cli::Batch,
    commands::{
        history::text::quantity,
        paced::connection::{Connection, RequestError, Rows, integer, unexpected_response},
    },
};

pub(super) const SCHEMA_VERSION: &str = "PRAGMA schema_version";

/// What a run is about to do.
pub(super) struct Plan {
    pub(super) queries: Queries,
    pub(super) position: Position,
    /// The number of rows that match, unless counting them takes too long.
    pub(super) rows: Option<u64>,
    /// Says that the history has no space for the job.
    pub(super) undo_note: Option<String>,
    /// Name the tables that every batch reads in full.
    pub(super) warnings: Vec<String>,
}

impl Plan {
    pub(super) async fn make(
        context: &Context,
        connection: &mut Connection,
        args: &Batch,
        sql: &str,
    ) -> Result<Self, Failure> {
        let queries = analyze(context, connection, args, sql).await?;
        let connection = &*connection;
        let mut position = match &args.resume {
            Some(text) => Position::decode(text, sql, &queries.key)?,
            None => Position {
                job: fastrand::u64(..1 << 48),
                // This must be read before the keys.
                valid_at_index: if queries.key.is_stable {
                    None
                } else {
                    row_ids::newest_write(&connection.client).await
                },
                range: match find_range(connection, &queries, &queries.matches()).await {
                    Err(error) if error.is_query_timeout() => {
                        find_range(connection, &queries, "1").await?
                    }
                    range => range?,
                },
                schema_version: queries.schema_version,
                ..Position::default()
            },
        };
        if position.schema_version != queries.schema_version {
            adopt_schema(connection, &queries, &mut position).await?;
        }
        let Some(range) = &position.range else {
            return Ok(Self {
                queries,
                position,
                rows: Some(0),
                undo_note: None,
                warnings: Vec::new(),
            });
        };
        let condition = format!("{} AND {}", queries.matches(), within(&queries, range));
        let rows =
            match connection.read([&queries.select("count(*)", &condition)], QUERY_TIMEOUT).await {
                Err(error) if error.is_query_timeout() => None,
                counted => Some(integer(&counted?[0])?.unsigned_abs()),
            };
        if args.as_it_runs && position.rows_left.is_none() {
            position.rows_left = Some(rows.ok_or_else(|| {
                refusal(
                    "--as-it-runs needs the number of matching rows, and counting them takes too \
                     long; add an index, or limit the condition to a range of keys",
                )
            })?);
        }
        Ok(Self { queries, position, rows, undo_note: None, warnings: Vec::new() })
    }

    /// The change in one line, for the prompt.
    pub(super) fn change(&self) -> String {
        let statement = &self.queries.statement;
        let verb = if statement.is_delete() { "deletes" } else { "updates" };
        let rows =
            self.rows.map_or("an unknown number of rows".to_owned(), |rows| quantity(rows, "row"));
        let key = self.queries.key.columns.join(", ");
        format!("This {verb} {rows} of {} in batches, in the order of {key}", statement.table)
    }

    /// How the job differs from the single statement.
    pub(super) fn notes(&self) -> Vec<String> {
        let table = &self.queries.statement.table;
        let mut notes = vec![
            "The job is not atomic: each batch commits on its own, and has its own 'now'"
                .to_owned(),
        ];
        if !self.queries.key.is_stable {
            notes.push(format!(
                "{table} has no NOT NULL primary key, so a VACUUM, a restore or a rebuild of it ends the job"
            ));
        }
        if let Some(rows) = self.position.rows_left {
            notes.push(format!(
                "Each batch evaluates the condition again; the job changes at most {}",
                quantity(rows, "row")
            ));
        }
        notes.extend(self.undo_note.clone());
        notes
    }
}

/// Reads the schema, decides how foreign keys are enforced, and checks that the statement can run in batches.
pub(super) async fn analyze(
    context: &Context,
    connection: &mut Connection,
    args: &Batch,
    sql: &str,
) -> Result<Queries, Failure> {
    let statement = BatchStatement::parse_clauses(sql).map_err(|reason| refusal(&reason))?;
    if let Some(parameter) = tokens(sql).find(|token| token.kind == TokenKind::Variable) {
        return Err(refusal(&format!("it has the parameter {}; write its value", parameter.text)));
    }
    enforce_foreign_keys(context, connection, args, sql).await?;

    let name = quote_text(&statement.table);
    let key_columns = format!(
        "SELECT list.name, part.name, part.coll, info.\"notnull\" FROM pragma_index_list({name}) AS list, \
         pragma_index_xinfo(list.name) AS part JOIN pragma_table_xinfo({name}) AS info USING (cid) \
         WHERE list.origin = 'pk' AND part.key ORDER BY part.seqno"
    );
    // The version comes first, so that any later change of the schema is noticed.
    let compiled = format!("EXPLAIN QUERY PLAN {sql}");
    let queries =
        [SCHEMA_VERSION, LIST_DEFINITIONS, &compiled, &key_columns, "PRAGMA foreign_keys"];
    let [version, objects, steps, key_columns, foreign_keys] =
        connection.read(queries, QUERY_TIMEOUT).await?;
    let (objects, enforces_foreign_keys) = (definitions(objects), integer(&foreign_keys)? != 0);
    let table = objects
        .iter()
        .find(|object| object.is(ObjectKind::Table, &statement.table))
        .and_then(|object| TableDefinition::parse(&object.sql))
        .filter(|table| table.module.is_none())
        .ok_or_else(|| {
            refusal(&format!(
                "{} is not an ordinary table; run the statement on its own",
                statement.table
            ))
        })?;
    let key = primary_key(&table, &key_columns).or_else(|| rowid_key(&table)).ok_or_else(|| {
        refusal("the columns rowid, _rowid_ and oid hide the row ID; rename one of them")
    })?;
    let equivalence = batch::check(&statement, &key.columns, &objects, enforces_foreign_keys)
        .map_err(|reason| refusal(&reason))?;
    if let Equivalence::ConditionMayChange(reason) = equivalence
        && !args.as_it_runs
    {
        return Err(refusal(&format!(
            "{reason}. Or add --as-it-runs, if each batch may evaluate the condition on the data \
             of its moment"
        )));
    }
    let mut queries = Queries {
        sql: sql.to_owned(),
        computes_whole_subquery: computes_whole_subquery(&steps),
        joins: Joins::default(),
        statement,
        key,
        schema_version: integer(&version)?,
        objects,
        enforces_foreign_keys,
    };
    queries.joins = Box::pin(joins::choose(connection, &queries)).await?;
    Ok(queries)
}

async fn enforce_foreign_keys(
    context: &Context,
    connection: &mut Connection,
    args: &Batch,
    sql: &str,
) -> Result<(), Failure> {
    let choice = context.foreign_keys(args.fk)?;
    let (mut review, _) = foreign_keys::begin_review(&connection.client, choice).await?;
    review.add(sql);
    connection.foreign_keys =
        review.pragma().map_err(|undecided| foreign_keys::refusal(&undecided))?;
    Ok(())
}

/// Whether a query plan computes a subquery, view or common table expression of `FROM` whole.
fn computes_whole_subquery(plan: &Rows) -> bool {
    plan.iter().any(|step| match step.last() {
        Some(Cell::Text(detail)) => {
            detail.starts_with("MATERIALIZE") || detail.starts_with("CO-ROUTINE")
        }
        _ => false,
    })
}

/// The primary key, if it has an index and cannot be NULL.
fn primary_key(table: &TableDefinition, key_columns: &Rows) -> Option<TableKey> {
    let mut key =
        TableKey { columns: Vec::new(), collations: Vec::new(), index: None, is_stable: true };
    for row in key_columns {
        let [Cell::Text(index), Cell::Text(name), Cell::Text(collation), Cell::Integer(1)] =
            &row[..]
        else {
            return None;
        };
        let column = table.columns.iter().find(|column| column.name == *name)?;
        let is_own =
            column.collation.as_deref().unwrap_or("BINARY").eq_ignore_ascii_case(collation);
        key.collations.push(if is_own {
            String::new()
        } else {
            format!(" COLLATE {}", quote_identifier(collation))
        });
        key.columns.push(name.clone());
        key.index = Some(index.clone());
    }
    key.index.is_some().then_some(key)
}

fn rowid_key(table: &TableDefinition) -> Option<TableKey> {
    let is_free =
        |name: &&str| !table.columns.iter().any(|column| column.name.eq_ignore_ascii_case(name));
    let name = table.rowid_alias.as_deref().or(ROWID_NAMES.into_iter().find(is_free))?;
    Some(TableKey {
        columns: vec![name.to_owned()],
        collations: vec![String::new()],
        index: None,
        is_stable: table.rowid_alias.is_some(),
    })
}

/// The range from the lowest to the highest key that meets a condition.
async fn find_range(
    connection: &Connection,
    queries: &Queries,
    condition: &str,
) -> Result<Option<KeyRange>, RequestError> {
    let [lowest, highest] =
        ["", " DESC"].map(|direction| queries.select_keys(condition, direction, "1"));
    let [lowest, highest] = connection.read([&lowest, &highest], QUERY_TIMEOUT).await?;
    let bounds = keys(lowest)?.pop().zip(keys(highest)?.pop());
    Ok(bounds.map(|(start, end)| KeyRange { start, excludes_start: false, end }))
}

pub(super) fn keys(rows: Rows) -> Result<Vec<Key>, Failure> {
    rows.into_iter().map(|row| Key::from_row(row).ok_or_else(unexpected_response)).collect()
}

/// The condition that a row's key is in a range.
pub(super) fn within(queries: &Queries, range: &KeyRange) -> String {
    let operator = if range.excludes_start { ">" } else { ">=" };
    format!("{} AND {}", queries.compare(operator, &range.start), queries.compare("<=", &range.end))
}

/// Moves a position to the version of the schema under which `queries` were checked.
///
/// # Errors
/// [`Exit::Refused`] if the rows may have other keys now.
pub(super) async fn adopt_schema(
    connection: &Connection,
    queries: &Queries,
    position: &mut Position,
) -> Result<(), Failure> {
    let table = &queries.statement.table;
    if !queries.key.is_stable
        && let Some(cause) = row_ids::doubt(&connection.client, table, position).await?
    {
        return Err(lost_position(table, &cause));
    }
    position.schema_version = queries.schema_version;
    Ok(())
}

/// The failure of a job whose keys may no longer name the same rows.
pub(super) fn lost_position(table: &str, cause: &str) -> Failure {
    let message = format!(
        "the job cannot continue, because the rows of {table} may have other keys now: {cause}. \
         Start a new job, with a condition that excludes the rows that are done"
    );
    Failure::new(Exit::Refused, message)
}

fn refusal(reason: &str) -> Failure {
    Failure::new(Exit::Refused, format!("the statement cannot run in batches: {reason}"))
}
