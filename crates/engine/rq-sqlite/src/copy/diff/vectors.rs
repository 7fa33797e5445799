//! Tells an insert into a table of sqlite-vec from a change of its rows.
//!
//! The extension stores a chunk of rows in one BLOB per column, with a slot of equal size for each row. The table
//! `NAME_chunks` has a bitmap of the slots in use. So an insert changes those BLOBs, but only in slots that were free.

use rq_sql::{quote_identifier, schema::Evidence};
use rusqlite::OptionalExtension as _;

use super::{Comparison, DiffError, file::Table};

impl Comparison {
    /// Whether this is a table of chunks in which every slot that was in use is unchanged.
    pub(super) fn keeps_vectors(&self, old: &Table, new: &Table) -> Result<bool, DiffError> {
        let Some(owner) = self.before.virtual_tables.owner(&old.name) else { return Ok(false) };
        if owner.evidence != Evidence::KnownExtension || old.sql != new.sql {
            return Ok(false);
        }
        let columns =
            match old.name[owner.name.len()..].trim_end_matches(|it: char| it.is_ascii_digit()) {
                "_chunks" => ["validity", "rowids"].as_slice(),
                "_vector_chunks" | "_rescore_chunks" => &["vectors"],
                "_metadatachunks" => &["data"],
                _ => return Ok(false),
            };

        for column in columns {
            let is_kept = self.keeps_slots(owner.name, &old.name, column);
            if !is_kept.map_err(|error| self.before.unreadable(old, error))? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn keeps_slots(&self, owner: &str, table: &str, column: &str) -> rusqlite::Result<bool> {
        let chunks = quote_identifier(&format!("{owner}_chunks"));
        let table = quote_identifier(table);
        let mut before = self.before.connection.prepare(&format!(
            "SELECT part._rowid_, chunk.validity, part.{column} FROM {table} AS part \
             JOIN {chunks} AS chunk ON chunk.chunk_id = part._rowid_"
        ))?;
        let mut after = self
            .after
            .connection
            .prepare(&format!("SELECT {column} FROM {table} WHERE _rowid_ = ?"))?;

        let mut rows = before.query([])?;
        while let Some(row) = rows.next()? {
            let new: Option<Vec<u8>> =
                after.query_row([row.get::<_, i64>(0)?], |row| row.get(0)).optional()?;
            let validity: Vec<u8> = row.get(1)?;
            let old: Vec<u8> = row.get(2)?;
            if !new.is_some_and(|new| has_same_slots(&validity, &old, &new)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Compares two BLOBs in the slots whose bits are set in `validity`. A slot has one bit, or whole bytes.
fn has_same_slots(validity: &[u8], old: &[u8], new: &[u8]) -> bool {
    if old.len() != new.len() {
        return false;
    }
    if old.len() == validity.len() {
        return validity
            .iter()
            .zip(old.iter().zip(new))
            .all(|(used, (old, new))| (old ^ new) & used == 0);
    }
    let slot_bytes = old.len().checked_div(validity.len() * 8).unwrap_or_default().max(1);
    let is_free =
        |slot: usize| validity.get(slot / 8).is_some_and(|byte| (byte >> (slot % 8)) & 1 == 0);
    let mut slots = old.chunks(slot_bytes).zip(new.chunks(slot_bytes)).enumerate();
    slots.all(|(slot, (old, new))| old == new || is_free(slot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slot_in_use_counts_as_changed() {
        let old = [0; 16];
        for (changed_byte, is_same) in [(0, true), (2, false), (3, false), (4, true)] {
            let mut new = old;
            new[changed_byte] = 1;
            assert_eq!(has_same_slots(&[0b10], &old, &new), is_same, "{changed_byte}");
        }
        assert!(has_same_slots(&[0b10], &[0b10], &[0b11]));
        assert!(!has_same_slots(&[0b10], &[0b10], &[0b01]));
    }
}
