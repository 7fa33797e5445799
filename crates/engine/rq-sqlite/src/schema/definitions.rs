//! Reads the definitions of a database, for comparisons, restores and undos.

use rq_sql::{
    schema::{ObjectKind, SchemaObject},
    tables::LIST_DEFINITIONS,
};

use crate::connection::name_at;

/// Lists the objects in the order of their creation.
pub(crate) fn read_definitions(
    connection: &rusqlite::Connection,
) -> rusqlite::Result<Vec<SchemaObject>> {
    let mut statement = connection.prepare(&format!("{LIST_DEFINITIONS} ORDER BY rowid"))?;
    let mut rows = statement.query([])?;
    let mut objects = Vec::new();
    while let Some(row) = rows.next()? {
        if let Some(kind) = ObjectKind::parse(&name_at(row, 0)?) {
            let (name, sql, table) = (name_at(row, 1)?, name_at(row, 2)?, name_at(row, 3)?);
            objects.push(SchemaObject { kind, name, table, sql });
        }
    }
    Ok(objects)
}
