//! Keeps the full-text indexes with external content valid when a column is altered (rules 10).
//!
//! An index may read the column directly, through a generated column or through a view. So its
//! texts are compared before and after the change, and the index is rebuilt if they differ.
//!
//! A rebuild indexes all of the content, whereas the application may have left out rows or words on
//! purpose. The change is refused in that case, which the index's table of document sizes reveals.

use rq_sql::frozen::{
    quoting::{quote_identifier, quote_text},
    table::TableDefinition,
    token::tokens,
};
use rusqlite::Connection;

use super::{
    StatementRunner, has_rows,
    plan::{Rebuild, error, exists, query_texts},
};
use crate::error::SqliteError;

/// The temporary table with the old sizes of the documents whose texts stay the same.
const SAVED_SIZES: &str = "temp.rq_alter_column_sizes";

/// A full-text index whose texts may depend on the altered column.
pub(super) struct DependentIndex {
    name: String,
    /// The query for the row ID and the indexed texts of each row of the content.
    texts_query: String,
    /// The temporary table with the result of that query before the change.
    saved_texts: String,
}

/// Finds the dependent indexes, and saves their texts.
pub(super) fn save_texts<Runner: StatementRunner>(
    runner: &mut Runner,
    rebuild: &Rebuild,
) -> Result<Vec<DependentIndex>, Runner::Error> {
    let views = views_of(runner.connection(), &rebuild.table.name)?;
    let virtual_tables =
        "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0 ORDER BY rowid";
    let mut indexes = Vec::new();
    for [sql] in query_texts(runner.connection(), virtual_tables)? {
        let Some(index) = TableDefinition::parse(&sql) else { continue };
        let content = index.module_option("content").unwrap_or_default();
        let reads_view = has_name(&views, &content);
        if !matches!(index.module.as_deref(), Some("fts4" | "fts5"))
            || !(reads_view || content.eq_ignore_ascii_case(&rebuild.table.name))
        {
            continue;
        }
        let columns = indexed_columns(runner.connection(), &index)?;
        let may_change = |name: &String| {
            name.eq_ignore_ascii_case(rebuild.column())
                || rebuild.table.column(name).is_some_and(|column| column.is_generated)
        };
        if !reads_view
            && !columns.iter().chain(&index.module_option("content_rowid")).any(may_change)
        {
            continue;
        }
        let (mut values, mut saved_columns) = ("rowid".to_owned(), "id".to_owned());
        for (position, column) in columns.iter().enumerate() {
            values += &format!(", CAST({} AS BLOB)", quote_identifier(column));
            saved_columns += &format!(", c{position}");
        }
        // A scan of the index's own table reads the content.
        let texts_query = format!("SELECT {values} FROM main.{}", quote_identifier(&index.name));
        let saved_texts = format!("temp.rq_alter_column_texts_{}", indexes.len());
        runner.run(&format!("CREATE TABLE {saved_texts} ({saved_columns})"))?;
        runner.run(&format!("INSERT INTO {saved_texts} {texts_query}"))?;
        indexes.push(DependentIndex { name: index.name, texts_query, saved_texts });
    }
    Ok(indexes)
}

impl DependentIndex {
    /// Rebuilds the index if its texts have changed, and drops the saved texts.
    pub(super) fn follow_change<Runner: StatementRunner>(
        &self,
        runner: &mut Runner,
        rebuild: &Rebuild,
    ) -> Result<(), Runner::Error> {
        let Self { name, texts_query, saved_texts } = self;
        // A view may gain or lose rows.
        let has_changed =
            has_rows(runner, &format!("SELECT * FROM {saved_texts} EXCEPT {texts_query}"))?
                || has_rows(runner, &format!("{texts_query} EXCEPT SELECT * FROM {saved_texts}"))?;
        if has_changed && !self.rebuild_if_complete(runner)? {
            return Err(error(format!(
                "cannot alter {}.{}: that changes texts in the full-text index {name}, and \
                 rebuilding the index may add rows or words that were left out of it; drop the \
                 index, alter the column, and then create and fill the index again",
                rebuild.table.name,
                rebuild.column()
            ))
            .into());
        }
        runner.run(&format!("DROP TABLE {saved_texts}"))
    }

    /// Rebuilds the index. Returns false unless the index is known to have covered all of its
    /// content; the caller must then roll back.
    fn rebuild_if_complete<Runner: StatementRunner>(
        &self,
        runner: &mut Runner,
    ) -> Result<bool, Runner::Error> {
        let Self { name, texts_query, saved_texts } = self;
        let sizes = format!("{name}_docsize");
        let lookup =
            format!("SELECT 1 FROM main.sqlite_schema WHERE name = {}", quote_text(&sizes));
        if !exists(runner.connection(), &lookup)? {
            return Ok(false);
        }
        let (name, sizes) = (quote_identifier(name), quote_identifier(&sizes));
        let omitted = format!("SELECT id FROM {saved_texts} EXCEPT SELECT rowid FROM main.{sizes}");
        if has_rows(runner, &omitted)? {
            return Ok(false);
        }
        runner.run(&format!("CREATE TABLE {SAVED_SIZES} (id, size)"))?;
        runner.run(&format!(
            "INSERT INTO {SAVED_SIZES} SELECT * FROM main.{sizes} WHERE rowid IN \
             (SELECT id FROM (SELECT * FROM {saved_texts} INTERSECT {texts_query}))"
        ))?;
        runner.run(&format!("INSERT INTO main.{name} ({name}) VALUES ('rebuild')"))?;
        let resized = format!("SELECT * FROM {SAVED_SIZES} EXCEPT SELECT * FROM main.{sizes}");
        let has_other_words = has_rows(runner, &resized)?;
        runner.run(&format!("DROP TABLE {SAVED_SIZES}"))?;
        Ok(!has_other_words)
    }
}

/// The views that mention a table, directly or through other views.
fn views_of(connection: &Connection, table: &str) -> Result<Vec<String>, SqliteError> {
    let query = "SELECT name, sql FROM main.sqlite_schema WHERE type = 'view' ORDER BY rowid";
    let mut candidates = query_texts::<2>(connection, query)?;
    let mut views = Vec::new();
    let mut pending = vec![table.to_owned()];
    while let Some(source) = pending.pop() {
        let mentions_source = |[_, sql]: &mut [String; 2]| {
            let mut names = tokens(sql).filter_map(|token| token.name());
            names.any(|name| name.eq_ignore_ascii_case(&source))
        };
        for [name, _] in candidates.extract_if(.., mentions_source) {
            pending.push(name.clone());
            views.push(name);
        }
    }
    Ok(views)
}

/// The columns whose words an index holds. FTS4 may take their names from its content.
fn indexed_columns(
    connection: &Connection,
    index: &TableDefinition,
) -> Result<Vec<String>, SqliteError> {
    let is_fts5 = index.module.as_deref() == Some("fts5");
    let mut unindexed = Vec::new();
    for argument in &index.module_arguments {
        let words: Vec<_> = tokens(argument).filter_map(|token| token.name()).collect();
        match words.as_slice() {
            [column, option] if is_fts5 && option.eq_ignore_ascii_case("unindexed") => {
                unindexed.push(column.to_string());
            }
            [option, column]
                if argument.contains('=') && option.eq_ignore_ascii_case("notindexed") =>
            {
                unindexed.push(column.to_string());
            }
            _ => {}
        }
    }
    let query = format!("SELECT name FROM pragma_table_info({}, 'main')", quote_text(&index.name));
    let mut columns = query_texts::<1>(connection, &query)?.into_flattened();
    columns.retain(|column| !has_name(&unindexed, column));
    Ok(columns)
}

fn has_name(names: &[String], wanted: &str) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(wanted))
}
