//! Describes tables from the connection's cached schema, without SQL, so that the pre-update hook can do it.
#![expect(unsafe_code, reason = "calls the functions of history.c")]

use std::{
    ffi::{CStr, CString, c_char, c_int, c_uint},
    marker::PhantomData,
    mem::MaybeUninit,
};

use rq_history::row::{Column, Table};
use rq_sql::frozen::token::tokens;
use rq_undo::plan::ExternalIndex;
use rusqlite::{Connection, ffi};

unsafe extern "C" {
    fn rq_describe_column(
        database: *mut ffi::sqlite3,
        table: *const c_char,
        number: c_int,
        column: *mut RawColumn,
    ) -> c_int;
    fn rq_has_hidden_rowid(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
    fn rq_is_shadow_table(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
    fn rq_rowid_name(database: *mut ffi::sqlite3, table: *const c_char) -> *const c_char;
    fn rq_module_argument(
        database: *mut ffi::sqlite3,
        table: *const c_char,
        number: c_int,
    ) -> *const c_char;
    fn rq_header_field(database: *mut ffi::sqlite3, number: c_int) -> c_uint;
}

#[repr(C)]
struct RawColumn {
    name: *const c_char,
    collation: *const c_char,
    affinity: c_int,
    /// The position in the primary key, from 1; otherwise 0.
    key_position: c_int,
    is_stored: bool,
    is_generated: bool,
    is_hidden: bool,
    is_in_composite_key: bool,
}

/// The fields of the database's header that the history reads.
#[derive(Clone, Copy)]
pub(crate) enum HeaderField {
    FreePages = 0,
    SchemaVersion = 1,
    UserVersion = 6,
    ApplicationId = 8,
}

/// How the changes that the hook reports for a table are recorded.
#[derive(Debug, Default)]
pub(crate) struct Layout {
    pub(crate) table: Table,
    /// One source for each column of `table`.
    pub(super) sources: Vec<ColumnSource>,
    /// See [`rq_history::TableChanges::is_index`].
    pub(super) is_index: bool,
    /// Whether this is a full-text table, which updates a row by deleting and inserting it.
    pub(super) is_full_text: bool,
}

/// Where the hook finds the values of a column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ColumnSource {
    /// SQLite's number of the column; `None` for the row ID.
    pub(super) number: Option<c_int>,
    /// Whether the column is part of a foreign or unique key with several columns, which is recorded whole.
    pub(super) is_in_composite_key: bool,
}

/// What the history can do with a table.
pub(crate) enum TableKind {
    Ordinary(Layout),
    /// A full-text table, whose rows the hook reports for its `_content` table.
    FullText(Layout),
    /// An external-content index, whose documents the hook reports for its `_docsize` table.
    ExternalIndex(ExternalIndex),
    /// A table that belongs to a virtual table.
    Shadow,
    /// A table of SQLite itself.
    Internal,
    Unrecordable,
}

/// The schema of the main database of a connection that this thread uses.
#[derive(Clone, Copy)]
pub(crate) struct Catalog<'a>(*mut ffi::sqlite3, PhantomData<&'a Connection>);

impl<'a> Catalog<'a> {
    pub(crate) fn of(connection: &'a Connection) -> Self {
        // SAFETY: the handle is used only while the connection is borrowed.
        Self(unsafe { connection.handle() }, PhantomData)
    }

    /// # Safety
    /// The connection is open and used by this thread for `'a`.
    pub(crate) unsafe fn from_handle(database: *mut ffi::sqlite3) -> Self {
        Self(database, PhantomData)
    }

    /// Reads a field of the header; 0 outside a transaction.
    pub(crate) fn header(self, field: HeaderField) -> u32 {
        // SAFETY: the connection is open and used by this thread.
        unsafe { rq_header_field(self.0, field as c_int) }
    }

    /// Classifies a table. The name must be spelled as in the schema.
    pub(crate) fn kind(self, name: &str) -> TableKind {
        let terminated = CString::new(name).unwrap_or_default();
        if name.starts_with("sqlite_") {
            return TableKind::Internal;
        }
        if self.is_internal(name) {
            return TableKind::Shadow;
        }
        let kind = match self.module_argument(&terminated, 0) {
            Some(module) => self.full_text(&terminated, &module),
            None => self.layout(&terminated).map(TableKind::Ordinary),
        };
        kind.unwrap_or(TableKind::Unrecordable)
    }

    /// Whether a table belongs to SQLite or to a virtual table.
    pub(crate) fn is_internal(self, name: &str) -> bool {
        let terminated = CString::new(name).unwrap_or_default();
        // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
        let is_shadow = unsafe { rq_is_shadow_table(self.0, terminated.as_ptr()) } != 0;
        is_shadow || name.starts_with("sqlite_")
    }

    pub(super) fn is_virtual(self, name: &str) -> bool {
        self.module_argument(&CString::new(name).unwrap_or_default(), 0).is_some()
    }

    /// The names of a table's columns; empty if there is no such table.
    pub(super) fn column_names(self, table: &str) -> Vec<String> {
        let table = CString::new(table).unwrap_or_default();
        // SAFETY: the name belongs to the schema, which does not change meanwhile.
        self.columns(&table).filter_map(|(_, column)| unsafe { utf8(column.name) }).collect()
    }

    /// `None` if SQL cannot name all columns, or the row ID.
    fn layout(self, name: &CStr) -> Option<Layout> {
        // A virtual table has no columns while it is being created, and SQLite cannot look up a name in it.
        self.columns(name).next()?;
        // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
        let has_hidden_rowid = unsafe { rq_has_hidden_rowid(self.0, name.as_ptr()) } != 0;
        let mut table =
            Table { name: name.to_str().ok()?.to_owned(), has_hidden_rowid, ..Table::default() };
        let (mut sources, mut key) = (Vec::new(), Vec::new());
        if has_hidden_rowid {
            // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
            let alias = unsafe { rq_rowid_name(self.0, name.as_ptr()) };
            // SAFETY: the alias is null or a static string of SQLite.
            let alias = unsafe { utf8(alias) }?.to_lowercase();
            table.columns.push(Column { name: alias, ..Column::default() });
            sources.push(ColumnSource::default());
        }
        for (number, column) in
            self.columns(name).filter(|(_, column)| column.is_stored && !column.is_hidden)
        {
            if column.key_position > 0 {
                key.push((column.key_position, u32::try_from(sources.len()).ok()?));
            }
            // SAFETY: both strings are null or belong to the schema, which does not change meanwhile.
            let [name, collation] =
                [column.name, column.collation].map(|text| unsafe { utf8(text) });
            table.columns.push(Column {
                name: name?,
                is_generated: column.is_generated,
                affinity: column.affinity.cast_unsigned(),
                collation: collation
                    .filter(|name| !name.eq_ignore_ascii_case("binary"))
                    .unwrap_or_default(),
            });
            sources.push(ColumnSource {
                number: Some(number),
                is_in_composite_key: column.is_in_composite_key,
            });
        }
        key.sort_unstable();
        table.primary_key = key.into_iter().map(|(_, position)| position).collect();
        sources.last()?.number.map(|_| Layout { table, sources, ..Layout::default() })
    }

    /// `None` for another module, and for options with which the text cannot be read back or written again.
    fn full_text(self, name: &CStr, module: &str) -> Option<TableKind> {
        let arguments: Vec<_> =
            (3..).map_while(|number| self.module_argument(name, number)).collect();
        let option = |wanted: &str| {
            let mut pairs = arguments.iter().filter_map(|argument| argument.split_once('='));
            let (_, value) = pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(wanted))?;
            let token = tokens(value.trim()).next();
            Some(token.and_then(|token| token.name()).map(String::from).unwrap_or_default())
        };
        let is_full_text =
            ["fts3", "fts4", "fts5"].iter().any(|known| module.eq_ignore_ascii_case(known));
        if !is_full_text || option("compress").is_some() || option("languageid").is_some() {
            return None;
        }
        let mut layout = self.layout(name)?;
        let shadow_columns =
            |suffix: &str| self.column_names(&format!("{}_{suffix}", layout.table.name)).len();
        if let Some(content) = option("content") {
            return (!content.is_empty() && shadow_columns("docsize") > 0).then(|| {
                TableKind::ExternalIndex(ExternalIndex {
                    name: layout.table.name,
                    content,
                    id_column: option("content_rowid").unwrap_or_else(|| "rowid".to_owned()),
                    columns: layout
                        .table
                        .columns
                        .into_iter()
                        .skip(1)
                        .map(|column| column.name)
                        .collect(),
                })
            });
        }
        if shadow_columns("content") != layout.sources.len() {
            return None;
        }
        // The `_content` table declares the row ID as its first column, so VACUUM keeps it.
        for (number, source) in (0..).zip(&mut layout.sources) {
            source.number = Some(number);
        }
        layout.table.has_hidden_rowid = false;
        layout.table.primary_key = vec![0];
        layout.is_full_text = true;
        Some(TableKind::FullText(layout))
    }

    fn columns(self, table: &CStr) -> impl Iterator<Item = (c_int, RawColumn)> {
        (0..).map_while(move |number| {
            let mut column = MaybeUninit::uninit();
            // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
            let exists =
                unsafe { rq_describe_column(self.0, table.as_ptr(), number, column.as_mut_ptr()) }
                    != 0;
            // SAFETY: the function has set all fields if the column exists.
            exists.then(|| (number, unsafe { column.assume_init() }))
        })
    }

    fn module_argument(self, table: &CStr, number: c_int) -> Option<String> {
        // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
        let argument = unsafe { rq_module_argument(self.0, table.as_ptr(), number) };
        // SAFETY: the argument is null or belongs to the schema, which does not change meanwhile.
        unsafe { utf8(argument) }
    }
}

/// # Safety
/// The pointer is null or points to a NUL-terminated string.
unsafe fn utf8(text: *const c_char) -> Option<String> {
    // SAFETY: the pointer is not null, so it points to a NUL-terminated string.
    let text = (!text.is_null()).then(|| unsafe { CStr::from_ptr(text) })?;
    text.to_str().ok().map(str::to_owned)
}
