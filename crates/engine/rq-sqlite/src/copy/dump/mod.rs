//! Writes a database file as an SQL dump, from which a node or the `sqlite3` program can create an identical database.
//!
//! # Layout
//!
//! Everything is one transaction with foreign keys off, so the order of the tables does not matter:
//!
//! 1. Each table in the order of names: its `CREATE TABLE` and an `INSERT` for each row.
//! 2. SQLite's internal tables: the AUTOINCREMENT counters and the statistics of ANALYZE.
//! 3. Indexes and views, then triggers, which come last so that the inserts do not fire them.
//! 4. `user_version` and `application_id`, where they are set.
//!
//! Values are restored bit for bit (`rq_sql::literal`). Generated columns are recomputed. A virtual table is written as a row
//! of the schema table, because creating it would also create its shadow tables, which are dumped like ordinary tables.
//!
//! # What is not kept
//!
//! - Rowids in tables without an `INTEGER PRIMARY KEY`: the rows keep their order and are renumbered from 1, as by
//!   VACUUM. Rowids are preserved if the database has a virtual table, because a full-text index may refer to them.
//! - Page size, encoding and `auto_vacuum`: those of the target database apply. Text that contains a NUL character or
//!   invalid UTF-8 is restored correctly only in a UTF-8 database.
//! - Statistics in tables other than `sqlite_stat1`, which only some builds of SQLite have.
//!
//! A statement may have up to 128 MiB ([`LONGEST_TEXT`](crate::LONGEST_TEXT)), and blobs are twice as long in the dump.
//!
//! # Some of the tables
//!
//! Selected tables are meant to be loaded into another database, so they come with their dependent objects: shadow
//! tables, AUTOINCREMENT counters, indexes and triggers. Those of other tables could not be created. A view is
//! included, with its triggers, if it reads no other table. Views use `IF NOT EXISTS`, so that a
//! table can be restored into its original database. Statistics, `user_version` and `application_id` belong to the
//! database as a whole and are omitted.

mod extract;
mod impact;
mod restore;

use std::{
    collections::HashSet,
    io::{self, BufWriter, Write},
    path::Path,
    sync::{Arc, mpsc},
};

use rq_sql::{
    ValueRef, literal,
    schema::VirtualTables,
    token::{TokenKind, tokens},
};
use rusqlite::{
    Connection,
    hooks::{AuthAction, AuthContext, Authorization},
};
use thiserror::Error;

pub(super) use self::restore::content_table;
pub use self::{
    extract::{extract_tables, extracted_tables},
    impact::RestoreImpact,
    restore::TableRestore,
};
use crate::{
    connection::{Access, VfsConnection, hooks, open_copy, open_copy_through},
    error::{LocalError, OpenError, SqliteError},
    library::prepare_library,
    memory::{Account, Charge},
    schema::definitions::read_definitions,
    statement::prepared::PreparedStatement,
    vfs::remote::PageSource,
};

/// Buffered output is flushed at this size in bytes.
const CHUNK_BYTES: usize = 64 * 1024;

/// Why a dump is incomplete. The partial dump must not be loaded; it lacks its COMMIT.
#[derive(Debug, Error)]
pub enum DumpError {
    /// The file cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] LocalError),
    /// The name or definition of an object cannot be represented in SQL text.
    #[error(
        "the definition of {0:?} is not valid UTF-8, so the database cannot be written as SQL text; back it up as a \
         SQLite file"
    )]
    NotText(String),
    /// The dump cannot be written.
    #[error("writing the SQL dump: {0}")]
    Write(#[from] io::Error),
}

/// Writes the database in the file `copy` as an SQL dump: all of it, or only these `tables` (unknown names are
/// ignored). Uses as much memory as the largest row.
///
/// Nothing may write to the file meanwhile, and a WAL next to it is ignored. The file's header may say WAL mode.
///
/// # Errors
/// The file is not a database or is corrupt, or writing to `out` fails.
pub fn dump(copy: &Path, tables: Option<&[String]>, out: &mut dyn Write) -> Result<(), DumpError> {
    let mut connection = open(copy)?;
    write_dump(&mut connection, tables, out)
}

/// Like [`dump`], for a database that is read from `pages`. No file called `name` is opened; temporary files go next to
/// it.
///
/// # Errors
/// Like [`dump`].
pub fn dump_pages(
    pages: Arc<dyn PageSource>,
    name: &Path,
    tables: Option<&[String]>,
    out: &mut dyn Write,
) -> Result<(), DumpError> {
    let mut connection = open_pages(pages, name)?;
    write_dump(&mut connection, tables, out)
}

/// The first of these names that is not a table of the database, and that [`dump`] would ignore. With `pages`, the
/// database is read as by [`dump_pages`].
///
/// # Errors
/// The schema cannot be read.
pub fn missing_table(
    copy: &Path,
    pages: Option<Arc<dyn PageSource>>,
    names: &[String],
) -> Result<Option<String>, DumpError> {
    let mut connection = match pages {
        Some(pages) => open_pages(pages, copy)?,
        None => open(copy)?,
    };
    let dump =
        Dump { connection: &mut connection, out: BufWriter::new(io::sink()), keeps_rowids: false };
    let tables: HashSet<_> =
        dump.tables()?.iter().map(|table| table.name.to_ascii_lowercase()).collect();
    Ok(names.iter().find(|name| !tables.contains(&name.to_ascii_lowercase())).cloned())
}

fn write_dump(
    connection: &mut Connection,
    tables: Option<&[String]>,
    out: &mut dyn Write,
) -> Result<(), DumpError> {
    let out = BufWriter::with_capacity(CHUNK_BYTES, out);
    let _account = Account::open(Charge::dump());
    let mut dump = Dump { connection, out, keeps_rowids: false };
    dump.write(tables)?;
    dump.out.flush()?;
    Ok(())
}

/// Like [`dump`], but preserves rowids, to convert the database to another file.
///
/// # Errors
/// Like [`dump`].
pub(crate) fn dump_with_rowids(copy: &Path, out: &mut dyn Write) -> Result<(), DumpError> {
    let mut connection = open(copy)?;
    let out = BufWriter::with_capacity(CHUNK_BYTES, out);
    let mut dump = Dump { connection: &mut connection, out, keeps_rowids: true };
    dump.write(None)?;
    dump.out.flush()?;
    Ok(())
}

fn open(copy: &Path) -> Result<VfsConnection, OpenError> {
    prepare_library()?;
    open_copy(copy, Access::Immutable)
        .map_err(|error| error.into_open_error(copy, "opening the database for an SQL dump"))
}

fn open_pages(pages: Arc<dyn PageSource>, name: &Path) -> Result<VfsConnection, OpenError> {
    prepare_library()?;
    open_copy_through(name, Access::Immutable, Some(pages))
        .map_err(|error| error.into_open_error(name, "opening the database for an SQL dump"))
}

/// A table's entry in the schema.
struct Table {
    name: String,
    sql: String,
    /// Whether the table is a virtual table.
    is_virtual: bool,
}

struct Dump<'a, W: Write> {
    connection: &'a mut Connection,
    out: BufWriter<W>,
    /// Whether implicit rowids are preserved.
    keeps_rowids: bool,
}

impl<W: Write> Dump<'_, W> {
    fn write(&mut self, names: Option<&[String]>) -> Result<(), DumpError> {
        let mut tables = self.tables()?;
        self.keeps_rowids |= tables.iter().any(|table| table.is_virtual);
        if let Some(names) = names {
            tables = self.named_tables(names)?;
        }
        self.out.write_all(b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")?;
        let has_virtual = tables.iter().any(|table| table.is_virtual);
        if has_virtual {
            self.out.write_all(b"PRAGMA writable_schema=ON;\n")?;
        }
        for table in &tables {
            self.table(table)?;
        }
        self.counters(&tables, names.is_none())?;
        if names.is_none() {
            self.statistics()?;
        }
        self.definitions(names.is_some().then_some(&tables))?;
        if has_virtual {
            self.out.write_all(b"PRAGMA writable_schema=OFF;\n")?;
        }
        if names.is_none() {
            self.header_fields()?;
        }
        Ok(self.out.write_all(b"COMMIT;\n")?)
    }

    /// All tables except SQLite's internal ones.
    fn tables(&self) -> Result<Vec<Table>, DumpError> {
        let mut tables = Vec::new();
        let sql = "SELECT name, sql, rootpage FROM sqlite_schema \
                   WHERE type = 'table' AND sql IS NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name";
        self.each_row(sql, &[], "the schema", |row| {
            let is_virtual = matches!(row.value(2), ValueRef::Integer(0) | ValueRef::Null);
            let (name, sql) = (text(row, 0, 0)?, text(row, 1, 0)?);
            tables.push(Table { name, sql, is_virtual });
            Ok(())
        })?;
        Ok(tables)
    }

    /// The tables with these names, and all that may belong to a virtual table among them. As in
    /// SQL, the case of ASCII letters does not matter.
    fn named_tables(&self, names: &[String]) -> Result<Vec<Table>, DumpError> {
        let names: HashSet<_> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        let is_named = |name: &str| names.contains(&name.to_ascii_lowercase());
        let schema = read_definitions(self.connection)
            .map_err(|error| unreadable(error.into(), "the schema"))?;
        let virtual_tables = VirtualTables::of(&schema);

        let mut tables = self.tables()?;
        tables.retain(|table| {
            is_named(&table.name)
                || virtual_tables.owner(&table.name).is_some_and(|owner| is_named(owner.name))
        });
        Ok(tables)
    }

    fn table(&mut self, table: &Table) -> Result<(), DumpError> {
        if !table.is_virtual {
            self.statement(&table.sql)?;
            return self.rows(&table.name, "");
        }
        let name = ValueRef::Text(table.name.as_bytes());
        self.out
            .write_all(b"INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql) VALUES(")?;
        self.values([
            ValueRef::Text(b"table"),
            name,
            name,
            ValueRef::Integer(0),
            ValueRef::Text(table.sql.as_bytes()),
        ])?;
        Ok(self.out.write_all(b");\n")?)
    }

    /// Writes an INSERT for each row, in table order rather than in the order of a covering index.
    fn rows(&mut self, table: &str, condition: &str) -> Result<(), DumpError> {
        self.rows_into(table, table, condition, 0)
    }

    /// Like [`Self::rows`], but the statements insert into `target`, and each takes rows until its values have about
    /// `statement_bytes`.
    fn rows_into(
        &mut self,
        table: &str,
        target: &str,
        condition: &str,
        statement_bytes: usize,
    ) -> Result<(), DumpError> {
        let doing = format!("table {table:?}");
        let mut columns = Vec::new();
        // The other columns are generated.
        let sql = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0";
        self.each_row(sql, &[ValueRef::Text(table.as_bytes())], &doing, |row| {
            columns.push(rq_sql::quote_identifier(&text(row, 0, 0)?));
            Ok(())
        })?;
        let keeps_rowids = self.keeps_rowids && !table.starts_with("sqlite_");
        let number = if keeps_rowids { self.rowid_name(table, &columns)? } else { None };
        let table = rq_sql::quote_identifier(table);
        let target = rq_sql::quote_identifier(target);
        let mut insert = format!("INSERT INTO {target} VALUES(");
        if let Some(number) = number {
            columns.insert(0, number.to_owned());
            insert = format!("INSERT INTO {target}({}) VALUES(", columns.join(","));
        }
        let sql = format!("SELECT {} FROM {table} NOT INDEXED {condition}", columns.join(","));
        let mut rows = prepare(self.connection, &sql, &doing)?;

        // The size of the values in the unfinished statement.
        let mut bytes = 0;
        while step(&mut rows, &doing)? {
            self.out.write_all(if bytes == 0 { insert.as_bytes() } else { b",\n(" })?;
            let values = (0..columns.len()).map(|column| rows.value(column));
            self.values(values.inspect(|value| bytes += approximate_length(*value)))?;
            self.out.write_all(b")")?;
            if bytes >= statement_bytes {
                self.out.write_all(b";\n")?;
                bytes = 0;
            }
        }
        if bytes > 0 {
            self.out.write_all(b";\n")?;
        }
        Ok(())
    }

    /// The name under which the table's rowid can be read, if it has one that is not aliased by a column.
    fn rowid_name(
        &self,
        table: &str,
        columns: &[String],
    ) -> Result<Option<&'static str>, DumpError> {
        let mut is_hidden = false;
        let sql = "SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = ?1 AND wr = 0 AND NOT ( \
                   (SELECT group_concat(upper(type)) FROM pragma_table_xinfo(?1) WHERE pk > 0) IS 'INTEGER' \
                   AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk'))";
        self.each_row(sql, &[ValueRef::Text(table.as_bytes())], "the schema", |_| {
            is_hidden = true;
            Ok(())
        })?;
        let is_free = |name: &&str| {
            !columns.iter().any(|column| column.trim_matches('"').eq_ignore_ascii_case(name))
        };
        Ok(["rowid", "_rowid_", "oid"].into_iter().find(is_free).filter(|_| is_hidden))
    }

    /// Writes the AUTOINCREMENT counters. The counters created by the inserts reflect only the existing rows, not
    /// deleted ones.
    fn counters(&mut self, tables: &[Table], is_whole: bool) -> Result<(), DumpError> {
        // The word is reserved, so outside quotes and comments it is always the keyword.
        let counts =
            |table: &&Table| tokens(&table.sql).any(|token| token.is_word("AUTOINCREMENT"));
        let mut names = Vec::new();
        for table in tables.iter().filter(|table| !table.is_virtual).filter(counts) {
            if !names.is_empty() {
                names.push(b',');
            }
            literal::write(ValueRef::Text(table.name.as_bytes()), &mut names)?;
        }
        if names.is_empty() {
            // In that case `sqlite_sequence` may not exist in the target database.
            return Ok(());
        }
        let names = String::from_utf8_lossy(&names);
        let condition =
            if is_whole { String::new() } else { format!(" WHERE \"name\" IN ({names})") };
        writeln!(self.out, "DELETE FROM \"sqlite_sequence\"{condition};")?;
        self.rows("sqlite_sequence", &condition)
    }

    /// Writes the statistics of ANALYZE. Their table cannot be created directly, so the dump analyzes the schema table
    /// to create it.
    fn statistics(&mut self) -> Result<(), DumpError> {
        let mut exists = false;
        let sql = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'";
        self.each_row(sql, &[], "the schema", |_| {
            exists = true;
            Ok(())
        })?;
        if !exists {
            return Ok(());
        }
        self.out.write_all(b"ANALYZE \"sqlite_master\";\n")?;
        self.rows("sqlite_stat1", "")
    }

    /// Writes indexes, views and triggers in the order of their creation, which decides the order in which triggers
    /// fire. With `tables`, writes only what can be created with these.
    fn definitions(&mut self, tables: Option<&Vec<Table>>) -> Result<(), DumpError> {
        let sql = "SELECT name, sql, \
                   tbl_name COLLATE NOCASE IN (SELECT name FROM sqlite_schema WHERE type = 'view'), \
                   tbl_name FROM sqlite_schema \
                   WHERE type IN ('index', 'view', 'trigger') AND sql IS NOT NULL ORDER BY type = 'trigger', rowid";
        let all = self.tables()?;
        let mut rows = prepare(self.connection, sql, "the schema")?;
        while step(&mut rows, "the schema")? {
            let table = text(&rows, 3, 0)?;
            let is_of_view = rows.value(2) == ValueRef::Integer(1);
            let is_chosen = |tables: &Vec<Table>| {
                tables.iter().any(|chosen| chosen.name.eq_ignore_ascii_case(&table))
            };
            if tables.is_none_or(is_chosen) {
                self.statement(&text(&rows, 1, 0)?)?;
            } else if is_of_view
                && self.reads_only(&table, tables.map_or(&[], Vec::as_slice), &all)?
            {
                // SQLite normalizes the start of these two statements to exactly this form.
                let sql = text(&rows, 1, 0)?;
                let begin = ["CREATE VIEW ", "CREATE TRIGGER "]
                    .into_iter()
                    .find(|begin| sql.starts_with(begin));
                let careful =
                    begin.map(|begin| format!("{begin}IF NOT EXISTS {}", &sql[begin.len()..]));
                self.statement(&careful.unwrap_or(sql))?;
            }
        }
        Ok(())
    }

    /// Whether a view reads no table of `all` other than the `chosen` ones. False if it cannot be
    /// compiled, which leaves that unknown.
    fn reads_only(
        &mut self,
        view: &str,
        chosen: &[Table],
        all: &[Table],
    ) -> Result<bool, DumpError> {
        let (sender, read) = mpsc::channel();
        let record = move |context: AuthContext<'_>| {
            if let AuthAction::Read { table_name, .. } = context.action {
                drop(sender.send(table_name.to_owned()));
            }
            Authorization::Allow
        };
        let failed = |error| unreadable(error, "the schema");
        hooks::set_authorizer(self.connection, record).map_err(failed)?;
        let is_valid = self
            .connection
            .prepare(&format!("SELECT * FROM {}", rq_sql::quote_identifier(view)))
            .is_ok();
        hooks::set_authorizer(self.connection, |_| Authorization::Allow).map_err(failed)?;
        let is_in = |tables: &[Table], name: &str| {
            tables.iter().any(|it| it.name.eq_ignore_ascii_case(name))
        };
        Ok(is_valid && read.try_iter().all(|name| is_in(chosen, &name) || !is_in(all, &name)))
    }

    /// Writes `user_version` and `application_id`.
    fn header_fields(&mut self) -> Result<(), DumpError> {
        for name in ["user_version", "application_id"] {
            let mut row = prepare(self.connection, &format!("PRAGMA {name}"), name)?;
            if step(&mut row, name)?
                && let ValueRef::Integer(number) = row.value(0)
                && number != 0
            {
                writeln!(self.out, "PRAGMA {name}={number};")?;
            }
        }
        Ok(())
    }

    fn statement(&mut self, sql: &str) -> io::Result<()> {
        write_definition(sql, &mut self.out)
    }

    fn values<'v>(&mut self, values: impl IntoIterator<Item = ValueRef<'v>>) -> io::Result<()> {
        for (number, value) in values.into_iter().enumerate() {
            if number > 0 {
                self.out.write_all(b",")?;
            }
            literal::write(value, &mut self.out)?;
        }
        Ok(())
    }

    /// Passes each row of a query to `take`.
    fn each_row(
        &self,
        sql: &str,
        parameters: &[ValueRef<'_>],
        doing: &str,
        mut take: impl FnMut(&PreparedStatement) -> Result<(), DumpError>,
    ) -> Result<(), DumpError> {
        let mut rows = prepare(self.connection, sql, doing)?;
        for (index, parameter) in parameters.iter().enumerate() {
            rows.bind(index + 1, *parameter).map_err(|error| unreadable(error, doing))?;
        }
        while step(&mut rows, doing)? {
            take(&rows)?;
        }
        Ok(())
    }
}

/// Roughly the length of a value as SQL. It is never 0.
fn approximate_length(value: ValueRef<'_>) -> usize {
    const OVERHEAD: usize = 16;
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => OVERHEAD + bytes.len(),
        _ => OVERHEAD,
    }
}

/// Writes a definition and terminates it, even if it ends in a comment, as that of a view may.
pub(super) fn write_definition(sql: &str, out: &mut dyn Write) -> io::Result<()> {
    out.write_all(sql.as_bytes())?;
    let end = match tokens(sql).last() {
        Some(last) if last.kind == TokenKind::Comment => {
            let is_closed = last.text.len() >= 4 && last.text.ends_with("*/");
            match last.text.starts_with("--") {
                true => "\n;\n",
                false if is_closed => ";\n",
                false => "*/;\n",
            }
        }
        _ => ";\n",
    };
    out.write_all(end.as_bytes())
}

fn prepare(
    connection: &Connection,
    sql: &str,
    what: &str,
) -> Result<PreparedStatement, LocalError> {
    PreparedStatement::internal(connection, sql).map_err(|error| unreadable(error, what))
}

fn step(rows: &mut PreparedStatement, what: &str) -> Result<bool, LocalError> {
    rows.step().map_err(|error| unreadable(error, what))
}

fn unreadable(mut error: SqliteError, what: &str) -> LocalError {
    // SQLite says this if an index that holds the rows has an unknown collation.
    if rq_sql::sqlite_messages::has_no_query_plan(&error.message) {
        error.message.push_str(", because a collation of the application is missing; back up the database as a SQLite file");
    }
    if error.local_kind() == Some(crate::LocalKind::Corrupt) {
        error.message.push_str("; see rqctl runbook damaged-file");
    }
    error.into_local(format!("reading {what} to write it as SQL"))
}

/// Reads a text value from the schema.
fn text(row: &PreparedStatement, column: usize, name: usize) -> Result<String, DumpError> {
    let bytes = |column| match row.value(column) {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.to_vec(),
        _ => Vec::new(),
    };
    String::from_utf8(bytes(column))
        .map_err(|_| DumpError::NotText(String::from_utf8_lossy(&bytes(name)).into_owned()))
}
