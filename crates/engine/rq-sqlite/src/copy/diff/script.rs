//! Writes the SQL script that turns the first database into the second.
//!
//! - The triggers of each affected table are dropped first and created last, so that none fires.
//! - A table whose definition differs is emptied row by row, dropped and created again.
//! - Each statement must change exactly one row, which must have all its old values. A mismatch is only recorded, and the
//!   last step rolls back. An earlier rollback would let `sqlite3` commit the remaining statements one by one.

use std::{
    collections::BTreeSet,
    io::{self, Write},
};

use rq_sql::{
    ValueRef, literal, quote_identifier,
    schema::{Evidence, ObjectKind, SchemaObject},
};

use super::{
    Comparison, DiffError, Difference,
    file::{Table, position},
    merge::{Row, TablePair},
};
use crate::copy::dump::{content_table, write_definition};

struct Script<'a> {
    comparison: &'a Comparison,
    out: &'a mut dyn Write,
    /// The lowercase names of the tables and views that are dropped, created, or both.
    replaced: BTreeSet<String>,
    /// The lowercase names of the tables and views in which anything differs.
    affected: BTreeSet<String>,
}

impl Comparison {
    /// Writes the result of [`Self::compare`] as one transaction. Returns a warning for each
    /// table that differs and is left out.
    ///
    /// # Errors
    /// A file is corrupt, or writing fails. The script then lacks its COMMIT.
    pub fn write_script(
        &self,
        difference: &Difference,
        out: &mut dyn Write,
    ) -> Result<BTreeSet<String>, DiffError> {
        let affected =
            difference.tables.iter().map(|(name, _)| name.to_ascii_lowercase()).collect();
        let mut script = Script { comparison: self, out, replaced: BTreeSet::new(), affected };
        for object in self
            .before
            .objects
            .iter()
            .chain(&self.after.objects)
            .filter(|object| self.is_redefined(object))
        {
            script.affected.insert(object.table.clone());
            if matches!(object.kind, ObjectKind::Table | ObjectKind::View) {
                script.replaced.insert(object.table.clone());
            }
        }
        let warnings = script.leave_out_shadow_tables();

        writeln!(script.out, "PRAGMA foreign_keys=OFF;\nBEGIN;")?;
        if !script.affected.is_empty() {
            writeln!(script.out, "CREATE TEMP TABLE rq_mismatch (name);")?;
            script.remove_old()?;
            script.add_new()?;
            script.update_search_indexes()?;
        }
        for sql in difference
            .schema
            .iter()
            .filter(|change| change.kind == "pragma")
            .filter_map(|change| change.after.as_ref())
        {
            write_definition(sql, script.out)?;
        }
        if !script.affected.is_empty() {
            script.roll_back_on_mismatch()?;
        }
        writeln!(script.out, "COMMIT;")?;
        Ok(warnings)
    }
}

impl<'a> Script<'a> {
    /// Leaves out the shadow tables of extensions, which only their modules may change, and returns
    /// the warnings. A user who names a table overrules a guess.
    fn leave_out_shadow_tables(&mut self) -> BTreeSet<String> {
        let comparison = self.comparison;
        let mut warnings = BTreeSet::new();
        self.affected.retain(|table| {
            let Some(owner) = comparison.owner(table) else { return true };
            let is_guess = owner.evidence == Evidence::Guess;
            if is_guess && comparison.is_named(table) {
                return true;
            }

            let owner = owner.name;
            warnings.insert(if is_guess {
                format!(
                    "{table} differs, but the script leaves it out, because it may belong to the \
                     virtual table {owner}; to include it, name it with --table"
                )
            } else {
                format!(
                    "the rows of {owner} differ, but the script leaves them out, because the table \
                     needs an extension"
                )
            });
            false
        });
        warnings
    }

    /// Whether the script drops an object of the first side, or creates one of the second.
    fn is_rewritten(&self, object: &SchemaObject) -> bool {
        self.affected.contains(&object.table)
            && (object.kind == ObjectKind::Trigger
                || self.replaced.contains(&object.table)
                || self.comparison.is_redefined(object))
    }

    fn remove_old(&mut self) -> Result<(), DiffError> {
        let before = &self.comparison.before;
        for kind in [ObjectKind::Trigger, ObjectKind::Index, ObjectKind::View, ObjectKind::Table] {
            for object in before.objects.iter().filter(|object| object.kind == kind) {
                if self.is_rewritten(object)
                    || (kind == ObjectKind::Table && self.affected.contains(&object.table))
                {
                    self.fail_if(
                        &object.table,
                        &format!("{} IS NOT {}", definition_query(object), text(&object.sql)),
                    )?;
                }
                if !self.is_rewritten(object) {
                    continue;
                }
                let name = quote_identifier(&object.name);
                if let Some(table) = before
                    .table(&object.name)
                    .filter(|table| kind == ObjectKind::Table && table.obstacle.is_none())
                {
                    self.write_rows(Some(table), None)?;
                    self.fail_if(&object.table, &format!("EXISTS (SELECT 1 FROM {name})"))?;
                }
                writeln!(self.out, "DROP {} {name};", kind.as_str().to_uppercase())?;
            }
        }
        Ok(())
    }

    fn add_new(&mut self) -> Result<(), DiffError> {
        let Comparison { before, after, .. } = self.comparison;
        for kind in [ObjectKind::Table, ObjectKind::Index, ObjectKind::View, ObjectKind::Trigger] {
            for object in after.objects.iter().filter(|object| object.kind == kind) {
                if self.is_rewritten(object) {
                    self.fail_if(&object.table, &format!("{} NOT NULL", definition_query(object)))?;
                    write_definition(&object.sql, self.out)?;
                    self.fail_if(&object.table, &format!("{} IS NULL", definition_query(object)))?;
                }
                let table = after
                    .table(&object.name)
                    .filter(|table| kind == ObjectKind::Table && table.obstacle.is_none());
                if let Some(table) = table.filter(|_| self.affected.contains(&object.table)) {
                    self.write_rows(
                        before
                            .table(&object.name)
                            .filter(|_| !self.replaced.contains(&object.table)),
                        Some(table),
                    )?;
                    self.raise_counter(table)?;
                }
            }
        }
        Ok(())
    }

    /// Writes the changes between two tables with the same definition, of which one may be missing.
    fn write_rows(
        &mut self,
        before: Option<&'a Table>,
        after: Option<&'a Table>,
    ) -> Result<(), DiffError> {
        let Some(table) = before.or(after) else { return Ok(()) };
        let file = if before.is_some() { &self.comparison.before } else { &self.comparison.after };
        let index_columns = |field: &str, condition: &str| {
            file.texts(&format!("SELECT part.{field} FROM pragma_index_list(?) AS list, pragma_index_xinfo(list.name) AS part WHERE part.key AND {condition}"), table)
        };
        let mut pair = TablePair::new(self.comparison, before, after);
        let mut collations = index_columns("coll", "origin = 'pk'")?;
        // A key without an index is the row ID itself.
        if !collations.is_empty()
            && table.rowid.is_some()
            && self.needs_rowids(table, [before, after])?
        {
            pair.keys = Default::default();
            collations.clear();
        }
        let mut unique = index_columns("name", "list.\"unique\"")?;
        if table.is_virtual
            || !table.has_columns(&unique)
            || !index_columns("name", "list.\"unique\" AND partial")?.is_empty()
        {
            unique.clone_from(&table.columns);
        }
        // Rows may exchange unique values, which no order of updates allows. Such rows are deleted and inserted.
        let is_updatable = |old: &Row<'_>, new: &Row<'_>| {
            pair.changed_columns(old, new)
                .all(|[column, _]| position(&unique, &table.columns[column]).is_none())
        };
        let name = quote_identifier(&table.name);
        self.fail_if(&table.name, &format!("EXISTS (SELECT 1 FROM sqlite_master WHERE type = 'trigger' AND tbl_name = {} COLLATE NOCASE)", text(&table.name)))?;
        pair.each_difference(|old, new| match (old, new) {
            (Some(old), Some(new)) if is_updatable(old, new) => {
                let assign = |[column, _]: [usize; 2]| {
                    format!(
                        "{} = {}",
                        quote_identifier(&table.columns[column]),
                        literal::exact(new.column(column))
                    )
                };
                let assignments: Vec<_> = pair.changed_columns(old, new).map(assign).collect();
                self.change_row(
                    table,
                    &format!(
                        "UPDATE OR ABORT {name} SET {} WHERE {}",
                        assignments.join(", "),
                        exact_match(old, &collations)
                    ),
                )
            }
            (Some(old), _) => self.change_row(
                table,
                &format!("DELETE FROM {name} WHERE {}", exact_match(old, &collations)),
            ),
            (None, _) => Ok(()),
        })?;
        pair.each_difference(|old, new| {
            let Some(new) = new.filter(|new| old.is_none_or(|old| !is_updatable(old, new))) else {
                return Ok(());
            };
            let cells =
                new.identity().into_iter().filter(|_| new.key.is_empty()).chain(new.cells());
            let (columns, values): (Vec<_>, Vec<_>) = cells
                .map(|(column, value)| (quote_identifier(column), literal::exact(value)))
                .unzip();
            self.change_row(
                table,
                &format!(
                    "INSERT OR ABORT INTO {name} ({}) VALUES ({})",
                    columns.join(", "),
                    values.join(", ")
                ),
            )
        })
    }

    /// Whether hidden row IDs must be reproduced: they identify the rows with a NULL key, and a full-text index's documents.
    fn needs_rowids(&self, table: &Table, sides: [Option<&Table>; 2]) -> Result<bool, DiffError> {
        let nulls: Vec<_> = table
            .definition
            .primary_key
            .iter()
            .map(|name| format!("{} IS NULL", quote_identifier(name)))
            .collect();
        for (file, side) in [&self.comparison.before, &self.comparison.after].into_iter().zip(sides)
        {
            if side.is_some() && file.count(table, &nulls.join(" OR "))? > 0 {
                return Ok(true);
            }
        }
        Ok(self.search_indexes().any(|(_, content)| content.eq_ignore_ascii_case(&table.name)))
    }

    /// Keeps an `AUTOINCREMENT` counter above the IDs that either side has used.
    fn raise_counter(&mut self, table: &Table) -> io::Result<()> {
        let [before, after] =
            [&self.comparison.before, &self.comparison.after].map(|file| file.counter(table));
        let (Some(counter), name) = (after.and(before.max(after)), text(&table.name)) else {
            return Ok(());
        };
        writeln!(
            self.out,
            "INSERT INTO sqlite_sequence SELECT {name}, 0 WHERE {name} NOT IN (SELECT name FROM sqlite_sequence);"
        )?;
        writeln!(
            self.out,
            "UPDATE sqlite_sequence SET seq = max(seq, {counter}) WHERE name = {name};"
        )
    }

    /// The external-content full-text indexes that exist after the script, with the lowercase names of their content.
    fn search_indexes(&self) -> impl Iterator<Item = (&'a Table, String)> + use<'a> {
        let comparison = self.comparison;
        let kept =
            comparison.before.tables.values().filter(|table| !comparison.is_selected(&table.name));
        let tables = comparison
            .after
            .tables
            .values()
            .filter(|table| comparison.is_selected(&table.name))
            .chain(kept);
        tables
            .filter(|table| table.is_virtual)
            .filter_map(|table| Some((table, content_table(&table.sql)?.to_ascii_lowercase())))
    }

    fn update_search_indexes(&mut self) -> Result<(), DiffError> {
        let after = &self.comparison.after;
        for (index, content) in self.search_indexes() {
            let Some(source) = after.objects.iter().find(|object| object.table == content) else {
                continue;
            };
            if source.kind != ObjectKind::View
                && !self.affected.contains(&content)
                && !self.affected.contains(&index.name.to_ascii_lowercase())
            {
                continue;
            }
            let [name, sizes] = [&index.name, &format!("{}_docsize", index.name)]
                .map(|name| quote_identifier(name));
            writeln!(self.out, "INSERT INTO {name} ({name}) VALUES ('rebuild');")?;
            // The rebuild also indexes the rows that triggers have left out. Some options omit the table that shows those.
            let Ok(mut omitted) = after
                .connection
                .prepare(&format!("SELECT rowid FROM {name} EXCEPT SELECT rowid FROM {sizes}"))
            else {
                continue;
            };
            let unreadable = |error| after.unreadable(index, error);
            for id in omitted.query_map([], |row| row.get::<_, i64>(0)).map_err(unreadable)? {
                writeln!(
                    self.out,
                    "DELETE FROM {name} WHERE rowid = {};",
                    id.map_err(unreadable)?
                )?;
            }
        }
        Ok(())
    }

    fn change_row(&mut self, table: &Table, statement: &str) -> io::Result<()> {
        writeln!(self.out, "{statement};")?;
        self.fail_if(&table.name, "changes() <> 1")
    }

    fn fail_if(&mut self, table: &str, condition: &str) -> io::Result<()> {
        writeln!(
            self.out,
            "  INSERT INTO rq_mismatch SELECT {} WHERE {condition};",
            text(&table.to_ascii_lowercase())
        )
    }

    fn roll_back_on_mismatch(&mut self) -> io::Result<()> {
        writeln!(self.out, "CREATE TEMP TRIGGER rq_verify BEFORE DELETE ON rq_mismatch BEGIN")?;
        for table in &self.affected {
            let message = format!(
                "the rows or the definition of {} have changed since the comparison",
                table.replace(char::is_control, " ")
            );
            writeln!(
                self.out,
                "  SELECT RAISE(ROLLBACK, {}) WHERE old.name = {};",
                text(&message),
                text(table)
            )?;
        }
        writeln!(self.out, "END;\nDELETE FROM rq_mismatch;\nDROP TABLE temp.rq_mismatch;")
    }
}

/// The condition that finds a row by the index of its key, and only if it has the same types and values.
fn exact_match(row: &Row<'_>, collations: &[String]) -> String {
    let mut terms = Vec::new();
    for (part, (name, value)) in row.identity().into_iter().enumerate() {
        let collation = collations
            .get(part)
            .map(|collation| format!(" COLLATE {}", quote_identifier(collation)));
        terms.push(format!(
            "{} = {}{}",
            quote_identifier(name),
            literal::exact(value),
            collation.unwrap_or_default()
        ));
    }
    let mut pairs = Vec::new();
    for (name, value) in row.cells() {
        let name = quote_identifier(name);
        // The unary plus removes the column's affinity.
        let collation = if matches!(value, ValueRef::Text(_)) { " COLLATE BINARY" } else { "" };
        pairs.push((format!("+{name}{collation}"), literal::exact(value)));
        match value {
            ValueRef::Integer(_) => pairs.push((format!("typeof({name})"), text("integer"))),
            ValueRef::Real(_) => pairs.push((format!("typeof({name})"), text("real"))),
            ValueRef::Null | ValueRef::Text(_) | ValueRef::Blob(_) => {}
        }
    }
    let (columns, values): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
    terms.push(format!("({}) IS ({})", columns.join(", "), values.join(", ")));
    terms.join(" AND ")
}

fn definition_query(object: &SchemaObject) -> String {
    format!(
        "(SELECT sql FROM sqlite_master WHERE type = {} AND name = {} COLLATE NOCASE)",
        text(object.kind.as_str()),
        text(&object.name)
    )
}

fn text(text: &str) -> String {
    literal::exact(ValueRef::Text(text.as_bytes()))
}
