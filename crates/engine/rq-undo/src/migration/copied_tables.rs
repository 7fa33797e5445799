//! Recognizes a table that was renamed by copying all its rows and dropping the original.
//!
//! The copy then succeeds the original as in a rebuild, so a rollback keeps the later writes to it.

use rq_history::{TableChanges, Write, has_name};
use rq_sql::{
    classify::begins_with,
    token::{Token, tokens},
};

use super::{
    instances::{Instances, Version},
    survey::main_statements,
};

impl Instances {
    /// Links each dropped table that has no successor to its only copy. The tables in `separate`
    /// stay dropped tables, so that they can come back beside their copies.
    pub(super) fn link_copies(&mut self, writes: &[(&Write, bool)], separate: &[String]) {
        for original in 0..self.instances.len() {
            let instance = &self.instances[original];
            let (Some(dropped), None, Some(&last)) =
                (instance.dropped, instance.successor, instance.versions.last())
            else {
                continue;
            };
            let is_scratch = self.instances[self.root(original)].created.phase == dropped.phase;
            if is_scratch
                || (dropped.is_effective && has_name(separate, &self.versions[last].layout.name))
            {
                continue;
            }
            let is_copy = |copy: &usize| {
                let copy = &self.instances[*copy];
                copy.predecessor.is_none()
                    && copy.created.phase == dropped.phase
                    && copy.created.moment < dropped.moment
                    && (copy.dropped.is_none() || copy.successor.is_some())
                    && self.is_whole_copy(
                        &self.versions[last],
                        &self.versions[copy.takeover],
                        writes,
                    )
            };
            let copies: Vec<_> = (0..self.instances.len()).filter(is_copy).collect();
            if let [copy] = copies[..] {
                self.link(last, copy, self.instances[copy].takeover);
            }
        }
    }

    /// Whether a new table has the key and the columns of an old one, and was filled with all its
    /// rows.
    fn is_whole_copy(&self, old: &Version, new: &Version, writes: &[(&Write, bool)]) -> bool {
        let key = |version: &Version| -> Vec<_> {
            let layout = &version.layout;
            layout
                .primary_key
                .iter()
                .map(|column| layout.columns[*column as usize].name.to_ascii_lowercase())
                .collect()
        };
        let count = |version: &Version, rows: fn(&TableChanges) -> u64| {
            let mut count = 0;
            for (write, _) in writes {
                for changes in write.changed_tables() {
                    let moment = (write.id, changes.events_before as usize);
                    let found = self.version_at(&changes.name, moment);
                    if found.is_some_and(|found| self.versions[found].instance == version.instance)
                    {
                        count += rows(changes);
                    }
                }
            }
            count
        };
        let mut statements = writes.iter().flat_map(|(write, _)| main_statements(write));
        !key(old).is_empty()
            && key(old) == key(new)
            && old.layout.columns.iter().all(|column| new.layout.column(&column.name).is_some())
            && statements.any(|sql| copies_between(sql, &old.layout.name, &new.layout.name))
            && count(old, |changes| changes.deleted) == count(new, |changes| changes.inserted)
    }
}

/// Whether a statement has the form `INSERT INTO target … FROM source`.
fn copies_between(sql: &str, source: &str, target: &str) -> bool {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let has_phrase = |keyword: &str, table: &str| {
        tokens.array_windows().any(|[first, second]| {
            first.is_word(keyword)
                && second.name().is_some_and(|name| name.eq_ignore_ascii_case(table))
        })
    };
    begins_with(sql, &["insert"]) && has_phrase("INTO", target) && has_phrase("FROM", source)
}
