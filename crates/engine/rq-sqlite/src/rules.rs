//! Versions of the rules by which entries are applied.
//!
//! Each entry names its rules. The leader stamps the newest rules that all members know, and a database never goes back
//! to older ones. So all nodes apply an entry alike, whatever version of the program they run.
//!
//! | rules | what |
//! |---|---|
//! | 1 | the applied index is in an internal table; temporary objects, many PRAGMAs and full-text functions in views are refused |
//! | 2 | the applied index is in page 1 (`header`); SQL behaves as in SQLite |
//! | 3 | the entry names the extensions that its statements may use; only stamped if there are any |
//! | 4 | requests of sessions, and interactive transactions; only stamped on entries that hold them |
//! | 5 | SQLite 3.55.0, page entries, allow-lists (`connection/allowed.rs`) and limits of the compiler (`meter`); stamped on every entry once all members know them |
//! | 6 | the entry names the SQLite version under which it was proposed; the work within steps is charged (`cost`); each request flushes its full-text rows, and fails alone; a PRAGMA with a syntax error has no effect; FTS5 cursors and the connecting of virtual tables are independent of earlier requests |
//! | 7 | the undo of writes (`apply/undo`); only stamped on its entries |
//! | 8 | FTS5 ranks, geopoly and dates are rounded alike on all machines (`build/arithmetic.rs`); the entry's memory limit also bounds the compiler, within a running statement too, and counts the statement's own text and parameters (`statement/complexity.rs`); a lowered limit also bounds the schema, with temporary objects and direct edits (`apply/execute/schema_limit.rs`); a trigger on a shadow table cannot edit the schema; an entry can make all members forget their history; the membership can hold drains; groups of transactions (`apply/group.rs`), recorded IDs and floors (`ids`); an undo can roll the schema back (`apply/undo/steps.rs`); stamped on every entry once all members know them |
//! | 9 | libSQL's `ALTER COLUMN … TO` (`apply/alter_column.rs`); stamped on every entry once all members know them |
//! | 10 | a budget of disk space (`apply/space.rs`); the steps of a shrink (`shrink`); `ALTER COLUMN … TO` rebuilds every full-text index whose texts change, or fails if that would add to the index (`apply/alter_column/full_text.rs`); an entry that changes the planner's statistics raises the schema version (`apply/session/statistics.rs`); stamped on every entry once all members know them |
//! | 11 | an entry can record the time zone of `'localtime'` and `'utc'`, which was always UTC (`local_time.rs`); `PRAGMA foreign_keys = ON EXCEPT DROP` (`apply/execute/drops.rs`); the schema is not parsed again after the use of a virtual table or the addition of an object (`apply/session/parsed_schema.rs`); stamped on every entry once all members know them |
//! | 12 | the wrong results of SQLite 3.55.0 are fixed (`build/fixes`), for reads too (`read/readers/rules.rs`); `PRAGMA defer_orphan_check` (`apply/execute/orphans.rs`) and `PRAGMA check_each_commit` (`apply/execute/commits.rs`); outside a session, a write fails if it calls `last_insert_rowid()` before any insert of its request, or `changes()` or `total_changes()` outside a trigger and before any write; a string that commits its own transaction returns its counts (`apply/execute/counts.rs`); chains of writes (`apply/chain.rs`); an undo without a trial has a budget (`apply/undo`); stamped on every entry once all members know them |

/// The oldest rules.
pub const OLDEST_RULES: u32 = 1;

/// The newest rules this program knows.
pub const NEWEST_RULES: u32 = 12;

/// The rules of version 0.13.0.
pub const RULES_12: u32 = 12;

/// The rules of version 0.12.0.
pub const RULES_11: u32 = 11;

/// The rules of versions 0.9.0 to 0.11.0.
pub const RULES_10: u32 = 10;

/// The rules of version 0.8.0.
pub const RULES_9: u32 = 9;

/// The rules of version 0.7.0.
pub const RULES_8: u32 = 8;

/// The first rules with undo. Other entries keep rules 6, under which they have the same effect.
pub const UNDO: u32 = 7;

/// The rules of version 0.4.0.
pub const RULES_6: u32 = 6;

/// The rules of version 0.3.0.
pub const RULES_5: u32 = 5;

/// The rules of a statement's entry, in a cluster whose members all know `rules`, which are 5 or newer.
pub(crate) fn statement_rules(rules: u32) -> u32 {
    if rules == UNDO { RULES_6 } else { rules }
}

/// The first rules with sessions and interactive transactions. Other entries keep older rules.
pub const SESSIONS: u32 = 4;

/// The first rules with which an entry names extensions. Entries without them keep older rules.
pub const EXTENSIONS: u32 = 3;

/// The first rules without an internal table among the user's tables, and under which SQL behaves as in SQLite.
pub(crate) const PLAIN_SQL: u32 = 2;

#[cfg(test)]
mod tests {
    #[test]
    fn the_newest_rules_belong_to_this_sqlite() {
        // CONTRIBUTING.md has the checklist for another version, which needs no new rules.
        assert_eq!(rusqlite::version(), "3.55.0");
    }
}
