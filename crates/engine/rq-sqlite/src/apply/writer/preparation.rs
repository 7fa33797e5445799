//! Brings the metadata, the file's layout and the connection to what an entry requires.

use super::{ApplyError, Writer};
use crate::{
    entry::{Entry, Operation},
    error::{SqliteError, local_error},
    file::header::file_id_from,
    limits::meter::Meter,
    rules::{NEWEST_RULES, PLAIN_SQL},
};

impl Writer {
    /// Whether something must be durable, or changed in the file, before the entry is applied.
    pub(super) fn needs_preparing(&self, entry: &Entry<'_>) -> bool {
        let has_rules = entry.operation.runs_sql();
        matches!(entry.operation, Operation::Membership(_))
            || self.applied.is_none_or(|applied| applied.term != entry.id.term)
            || self.metadata.closed().is_some()
            || (has_rules && (entry.rules > self.rules || self.needs_state_move(self.rules)))
            || (has_rules && entry.extensions != self.session.extensions())
    }

    /// Whether the database has the table of rules 1.
    pub(crate) fn has_state_table(&self) -> bool {
        self.state.has_table()
    }

    /// Whether these rules keep the applied state somewhere other than where it is now.
    fn needs_state_move(&self, rules: u32) -> bool {
        self.state.has_table() != (rules < PLAIN_SQL)
    }

    /// Records the entry's term, membership and rules if they are new, and converts the file to the layout that its
    /// rules require.
    pub(super) fn prepare(&mut self, entry: &Entry<'_>) -> Result<(), ApplyError> {
        let id = entry.id;
        let (membership, rules) = match entry.operation {
            Operation::Blank => (None, None),
            Operation::Membership(bytes) => (Some(bytes), None),
            Operation::Batch(_)
            | Operation::Maintenance(_)
            | Operation::Transaction(_)
            | Operation::Group(_)
            | Operation::Pages(_)
            | Operation::Undo(_)
            | Operation::Zone(_)
            | Operation::Mounts(_) => (None, Some(entry.rules.max(self.rules))),
        };
        if let Some(rules) = rules.filter(|rules| *rules > NEWEST_RULES) {
            return Err(ApplyError::Fatal(format!(
                "entry {} needs apply rules {rules}, but this version supports rules up to {NEWEST_RULES}: start a \
                 newer version",
                id.index
            )));
        }
        let noted = self.metadata.begin(id, membership, rules, self.file_id(entry, rules));
        noted.map_err(|error| {
            ApplyError::Local(local_error(
                &format!("recording entry {} in the database metadata", id.index),
                &error,
            ))
        })?;
        if let Some(rules) = rules {
            if self.needs_state_move(rules) {
                let _rules = Meter::follow(rules);
                self.attempt(id, |writer| writer.move_state(rules))?;
            }
            if self.session.rules() != rules {
                self.attempt(id, |writer| writer.session.set_rules(rules))?;
            }
            debug_assert!(rules >= self.rules, "a database never returns to older rules");
            self.rules = rules;
            self.readers.set_database_rules(rules);
            if entry.extensions != self.session.extensions() {
                self.attempt(id, |writer| writer.session.use_extensions(entry.extensions))?;
            }
        }
        Ok(())
    }

    /// The file ID after the entry is applied. It is the same on all nodes: it is derived from the first entry that
    /// finds neither a file ID nor a state table.
    fn file_id(&self, entry: &Entry<'_>, rules: Option<u32>) -> u32 {
        let had_table = self.state.has_table();
        let known = if had_table { 0 } else { self.metadata.file() };
        match (entry.operation, rules) {
            (_, Some(rules)) if rules < PLAIN_SQL => 0,
            (_, Some(_)) if known == 0 => file_id_from(&entry.seed),
            (Operation::Membership(bytes), None) if known == 0 && !had_table => file_id_from(bytes),
            (_, None) if known == 0 && !had_table => file_id_from(&entry.seed),
            _ => known,
        }
    }

    /// Moves the applied state to where these rules keep it.
    fn move_state(&mut self, rules: u32) -> Result<(), SqliteError> {
        let connection = self.session.connection();
        let moved = if rules < PLAIN_SQL {
            let applied = self.applied.map(|id| self.metadata.state(id.index)).unwrap_or_default();
            self.state.move_into_table(connection, &applied)
        } else {
            let _backfill_guard = self.gauge.block_backfill();
            self.state.leave_table(connection, self.applied, self.metadata.file())
        };
        self.session.schema_changed();
        moved
    }
}
