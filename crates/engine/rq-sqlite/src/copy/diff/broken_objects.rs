//! Finds the objects that a migration has left unusable. SQLite checks them only when they are used.

use rq_sql::{
    quote_identifier,
    schema::{ObjectKind, SchemaObject},
    sqlite_messages::{is_foreign_key_mismatch, is_missing_tokenizer, missing_table},
};

use super::{Comparison, DiffError, file::DatabaseFile};
use crate::{
    copy::{dump::content_table, schema_model::SchemaModel},
    error::SqliteError,
};

/// A view or trigger that does not compile, a table whose parent table is missing, or a full-text
/// index that no longer fits its content.
#[derive(Clone, Debug)]
pub struct BrokenObject {
    /// The type of the object.
    pub kind: ObjectKind,
    /// The name of the object.
    pub name: String,
    /// SQLite's message.
    pub error: String,
}

impl Comparison {
    /// Lists the objects that fail now, unless they also failed before.
    pub(super) fn broken_objects(&self) -> Result<Vec<BrokenObject>, DiffError> {
        let model = |file: &DatabaseFile| {
            SchemaModel::new(&file.objects).map_err(|error| {
                DiffError::Read(format!("cannot check the schema: {}", error.message))
            })
        };
        let (old_model, new_model) = (model(&self.before)?, model(&self.after)?);
        let mut broken = Vec::new();
        for object in &self.after.objects {
            let results = check(&self.after, &new_model, object);
            if results.iter().all(Result::is_ok) {
                continue;
            }
            let old = self.before.objects.iter().find(|old| old.is(object.kind, &object.name));
            let old_results = old.map(|old| check(&self.before, &old_model, old));
            let error = match (old_results, results) {
                (None | Some([Ok(()), _]), [Err(error), _]) => error,
                // A column in double quotes has become a string, or an index has become stale.
                (Some([_, Ok(())]), [_, Err(error)]) => error,
                _ => continue,
            };
            // A mismatched foreign key is reported with the violations.
            if !is_foreign_key_mismatch(&error) && !self.is_due_to_extension(&error) {
                broken.push(BrokenObject { kind: object.kind, name: object.name.clone(), error });
            }
        }
        Ok(broken)
    }

    /// Whether an error arises only because this process lacks an extension that the nodes have.
    fn is_due_to_extension(&self, error: &str) -> bool {
        match missing_table(error) {
            Some(name) => self.after.table(name.strip_prefix("main.").unwrap_or(name)).is_some(),
            None => is_missing_tokenizer(error),
        }
    }
}

/// Like [`SchemaModel::check`], and also checks a full-text index.
fn check(
    file: &DatabaseFile,
    model: &SchemaModel,
    object: &SchemaObject,
) -> [Result<(), String>; 2] {
    if content_table(&object.sql).is_none() {
        return model.check(object);
    }
    let finds_rows = |sql: String| file.connection.prepare(&sql)?.exists([]);
    let index = quote_identifier(&object.name);
    if let Err(error) = finds_rows(format!("SELECT * FROM {index} LIMIT 1")) {
        let message = SqliteError::from(error).message;
        return [Err(message.clone()), Err(message)];
    }
    // A rebuild may renumber the content. Some options omit the table that lists the documents.
    let documents = quote_identifier(&format!("{}_docsize", object.name));
    let orphans = format!("SELECT rowid FROM {documents} EXCEPT SELECT rowid FROM {index}");
    if finds_rows(orphans).unwrap_or(false) {
        return [Ok(()), Err("it indexes row IDs that its content lacks; rebuild it".to_owned())];
    }
    [Ok(()), Ok(())]
}
