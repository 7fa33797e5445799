//! Caches the clients' compiled statements on the writer, each with the facts the authorizer saw.
//!
//! Only texts of exactly one statement that does not change the schema are cached, and the cache is cleared when the
//! schema, foreign key enforcement or statistics change. SQLite therefore never recompiles a cached statement, and
//! running it is the same as compiling it now: results do not depend on the connection's history.
//!
//! The readers' cache ([`StatementCache`](crate::statement::prepared::StatementCache)) is deliberately separate. There,
//! SQLite may recompile a cached statement after any schema change, any text is cached together with the offset of its
//! next statement, and no facts are stored. All the two have in common is a map keyed by text.

use std::collections::HashMap;

use rq_sql::frozen::token::tokens;
use rusqlite::Connection;

use crate::{
    apply::{
        authorizer::{Authorizer, Observations, Phase},
        facts::{Insert, Pragma, Schema, StatementFacts},
    },
    error::SqliteError,
    limits::meter::{Meter, WORK_MAX},
    memory::{self, Account},
    statement::{
        complexity::{CompileLimit, too_complex},
        prepared::{CompiledStatement, PreparedStatement},
        text::SqlText,
    },
};

/// A client's statement, compiled.
#[derive(Debug)]
pub(crate) struct ClientStatement {
    /// The compiled statement and the offset of the next one.
    pub(crate) compiled: CompiledStatement,
    /// The kind of the statement, and what the statement accesses.
    pub(crate) facts: StatementFacts,
    /// The statement's SQL text, if the statement comes from the cache.
    text: Option<Box<str>>,
    /// Whether the text holds nothing but this statement.
    is_whole: bool,
}

/// Why a text could not be compiled.
#[derive(Debug)]
pub(crate) struct CompileError {
    /// SQLite's error.
    pub(crate) error: SqliteError,
    /// What the authorizer refused, if it was the cause.
    pub(crate) refusal: Option<String>,
    /// The kind of PRAGMA that was compiled before the failure.
    pub(crate) pragma: Option<Pragma>,
    /// The table of a `CREATE INDEX` that was compiled before the failure.
    pub(crate) indexed_table: Option<Box<str>>,
}

/// The cache of clients' compiled statements; the least recently used statements are dropped first.
#[derive(Debug)]
pub(crate) struct ClientStatements {
    entries: HashMap<Box<str>, CacheEntry>,
    capacity: usize,
    uses: u64,
    /// Whether the rows of a table have rowids, for tables that were inserted into.
    has_rowids: HashMap<String, bool>,
    /// The work beyond [`FREE_WORK`] that the last [`Self::take`] needed.
    pub(crate) last_work: u64,
}

#[derive(Debug)]
struct CacheEntry {
    statement: ClientStatement,
    last_use: u64,
}

impl ClientStatements {
    /// An empty cache for `capacity` statements.
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            entries: HashMap::new(),
            capacity,
            uses: 0,
            has_rowids: HashMap::new(),
            last_work: 0,
        }
    }

    /// Takes the next statement in `text` from the cache, or compiles it, authorized as a client's statement.
    ///
    /// # Errors
    /// SQLite or the authorizer rejects the statement, or memory runs out.
    pub(crate) fn take(
        &mut self,
        writer: &Connection,
        authorizer: &Authorizer,
        text: &mut SqlText<'_>,
        limit: CompileLimit,
    ) -> Result<ClientStatement, CompileError> {
        let sql = text.rest();
        self.last_work = 0;
        // A text too long to be kept is not looked up: hashing it takes time.
        let cache_key = Some(sql).filter(|sql| sql.len() <= LONGEST_CACHED_TEXT);
        if let Some((text, entry)) = cache_key.and_then(|sql| self.entries.remove_entry(sql)) {
            return Ok(ClientStatement { text: Some(text), ..entry.statement });
        }
        let CompileAttempt { compiled, observations, work } =
            CompileAttempt::new(writer, authorizer, text, limit);
        self.last_work = work.min(WORK_MAX).saturating_sub(FREE_WORK);
        let pragma = observations.facts.pragma;
        let mut compiled = compiled.map_err(|error| CompileError {
            error,
            refusal: observations.refusal,
            pragma,
            indexed_table: observations.facts.indexed_table.as_deref().map(Box::from),
        })?;
        // A cached statement would not be charged.
        compiled.is_uncacheable |= self.last_work > 0;
        let mut facts = observations.facts;
        if facts.counts_rows()
            && let Some(insert) = &mut facts.insert
        {
            insert.has_rowids = self.has_rowids(writer, insert);
        }
        // SQLite names the column of `SET NOT NULL` and `DROP NOT NULL` as that of `DROP COLUMN`.
        if facts.dropped_column.is_some()
            && tokens(&sql[..compiled.tail]).any(|token| token.is_word("NULL"))
        {
            facts.dropped_column = None;
        }
        let is_whole = is_blank(&sql[compiled.tail..]);
        Ok(ClientStatement { compiled, facts, text: None, is_whole })
    }

    /// Returns a statement to the cache after use. `sql` is the text it was compiled from.
    pub(crate) fn put(&mut self, mut statement: ClientStatement, sql: &str) {
        let keeps = statement.is_whole
            && !statement.compiled.is_uncacheable
            && sql.len() <= LONGEST_CACHED_TEXT
            && statement.facts.schema == Schema::Untouched
            // SQLite recompiles a PRAGMA each time it runs, at a point where the authorizer would attribute that to a
            // virtual table.
            && statement.facts.pragma.is_none()
            && statement.facts.control.is_none()
            && statement.facts.setting.is_none();
        let Some(prepared) = statement.compiled.statement.as_mut().filter(|_| keeps) else {
            return;
        };
        prepared.clear_bindings();
        if self.entries.len() >= self.capacity {
            self.evict_older_half();
        }
        self.uses += 1;
        let text = statement.text.take().unwrap_or_else(|| sql.into());
        self.entries.insert(text, CacheEntry { statement, last_use: self.uses });
    }

    /// Empties the cache.
    pub(crate) fn clear(&mut self) {
        self.entries.clear();
        self.has_rowids.clear();
    }

    /// Evicts the less recently used half, so that scans are rare instead of one for each new text.
    fn evict_older_half(&mut self) {
        let mut uses: Vec<u64> = self.entries.values().map(|entry| entry.last_use).collect();
        let middle = uses.len() / 2;
        let (_, median, _) = uses.select_nth_unstable(middle);
        let median = *median;
        self.entries.retain(|_, entry| entry.last_use > median);
    }

    fn has_rowids(&mut self, writer: &Connection, insert: &Insert) -> bool {
        if insert.temporary {
            let table = insert.table.as_str();
            return writer.column_exists(Some("temp"), table, "_rowid_").unwrap_or(false);
        }
        if let Some(has_rowids) = self.has_rowids.get(&insert.table) {
            return *has_rowids;
        }
        // SQLite returns an error for a view, and for a name with a NUL byte.
        let found =
            writer.column_exists(Some("main"), insert.table.as_str(), "_rowid_").unwrap_or(false);
        if self.has_rowids.len() >= REMEMBERED_TABLES {
            self.has_rowids.clear();
        }
        self.has_rowids.insert(insert.table.clone(), found);
        found
    }
}

/// The result of compiling the first statement of a text.
struct CompileAttempt {
    compiled: Result<CompiledStatement, SqliteError>,
    observations: Observations,
    /// See [`Meter::work`].
    work: u64,
}

impl CompileAttempt {
    /// Compiles under limits of memory and work that are reached at the same place on all nodes.
    fn new(
        writer: &Connection,
        authorizer: &Authorizer,
        text: &mut SqlText<'_>,
        limit: CompileLimit,
    ) -> Self {
        let first_limit = CompileLimit { max_bytes: limit.max_bytes + FIRST_USE_BYTES, ..limit };
        let meter = Meter::start(writer, authorizer.rules(), FIRST_USE_WORK);
        let (attempt, requested_bytes) = Self::with(writer, authorizer, text, first_limit, meter);
        let is_clear = attempt.work <= FREE_WORK || attempt.work > WORK_MAX + FIRST_USE_WORK;
        if requested_bytes <= limit.max_bytes && is_clear {
            return attempt;
        }
        // The first attempt also counted one-time initialization of the connection. That is done now, as far as it
        // fitted within the limits, so the cost of the second attempt depends only on the text and the schema.
        drop(attempt);
        memory::trim_heap();
        drop(PreparedStatement::internal(writer, "SELECT 1 FROM sqlite_schema"));
        Self::with(writer, authorizer, text, limit, Meter::start(writer, authorizer.rules(), 0)).0
    }

    /// Compiles the statement under the given limits, and also returns how many bytes of memory it requested.
    fn with(
        writer: &Connection,
        authorizer: &Authorizer,
        text: &mut SqlText<'_>,
        limit: CompileLimit,
        meter: Meter,
    ) -> (Self, u64) {
        authorizer.begin(Phase::Compile);
        let failed_allocations = memory::failed_allocations();
        let account = Account::open(limit.charge());
        let compiled = CompiledStatement::new(writer, text);
        let (requested_bytes, has_refused) = (memory::peak(), memory::has_refused());
        let work = meter.work();
        drop((account, meter));
        let observations = authorizer.end();
        let compiled = match compiled {
            _ if has_refused => {
                memory::trim_heap();
                Err(too_complex())
            }
            compiled => compiled.map_err(|error| error.with_refused_size(failed_allocations)),
        };
        (Self { compiled, observations, work }, requested_bytes)
    }
}

/// Texts longer than this, in bytes, are compiled again each time.
const LONGEST_CACHED_TEXT: usize = 16 * 1024;

/// An upper bound, in bytes, on what a connection allocates to initialize functions and virtual tables on first use.
/// The schema is loaded earlier.
const FIRST_USE_BYTES: u64 = 16 << 20;

/// Like [`FIRST_USE_BYTES`], for the compiler's work.
const FIRST_USE_WORK: u64 = 1_000_000;

/// The work for each statement that is not charged to its request. A statement that needs more is compiled twice.
const FREE_WORK: u64 = 200_000;

/// The maximum number of tables for which the cache records whether they have rowids; beyond that, the record is
/// cleared.
const REMEMBERED_TABLES: usize = 10_000;

/// Whether nothing follows but white space: neither a statement nor a comment nor a `;`.
pub(crate) fn is_blank(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\x0c' | b'\r'))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::testing::BareDatabase;

    /// A connection and its authorizer.
    fn writer(schema: &str) -> (BareDatabase, Arc<Authorizer>) {
        let mut bare = BareDatabase::with(schema);
        let connection = &mut bare.parts.writer.connection;
        let now = crate::connection::database_settings(connection).unwrap();
        let authorizer = Authorizer::install(connection, now).unwrap();
        (bare, authorizer)
    }

    fn compile(
        writer: &(BareDatabase, Arc<Authorizer>),
        sql: &str,
        max_bytes: u64,
        counts_freed: bool,
    ) -> (bool, u64) {
        let (BareDatabase { parts, .. }, authorizer) = writer;
        let (attempt, asked) = CompileAttempt::with(
            &parts.writer.connection,
            authorizer,
            &mut SqlText::new(sql),
            CompileLimit { max_bytes, counts_freed },
            Meter::start(&parts.writer.connection, crate::NEWEST_RULES, 0),
        );
        (attempt.compiled.is_ok(), asked)
    }

    /// This ensures that the memory limit stops compilation on all nodes or on none.
    #[test]
    fn compile_memory_depends_only_on_sql_and_schema() {
        check_compile_memory(true);
        check_compile_memory(false);
    }

    fn check_compile_memory(counts_freed: bool) {
        let asked =
            |writer: &_, sql: &str, max_bytes| compile(writer, sql, max_bytes, counts_freed);
        let schema = "CREATE TABLE t (a INTEGER PRIMARY KEY, b UNIQUE, c DEFAULT (1));
             CREATE TABLE u (x REFERENCES t);
             CREATE VIEW v AS SELECT a + b AS s, count(*) OVER (PARTITION BY c) AS n FROM t;
             CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO u SELECT new.a; END;
             CREATE VIRTUAL TABLE f USING fts5(text);
             CREATE VIRTUAL TABLE g USING fts4(text);
             CREATE VIRTUAL TABLE h USING rtree(id, low, high);";
        let fresh = writer(schema);
        let used = writer(schema);
        let connection = &used.0.parts.writer.connection;
        let entries: Vec<_> = (0..100)
            .map(|number| connection.prepare(&format!("SELECT a + {number} FROM t, v")).unwrap())
            .collect();
        used.0.write(
            "INSERT INTO t VALUES (1, 2, 3); SELECT * FROM f('word'); SELECT json('[]');
             BEGIN; CREATE TABLE gone (x); INSERT INTO f VALUES ('one two'); ROLLBACK;",
        );
        for sql in [
            "INSERT INTO t VALUES (1, 2, 3) ON CONFLICT DO UPDATE SET c = excluded.c RETURNING *",
            "SELECT * FROM v JOIN u ON u.x = v.s WHERE n IN (SELECT value FROM json_each('[1]'))",
            "SELECT * FROM f('a b'), g('a'), h WHERE low > 1 AND f.rowid = id ORDER BY rank",
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n) SELECT sum(i) FROM n",
            "SELECT name FROM pragma_table_info('v') WHERE name LIKE 'a%' COLLATE NOCASE",
            "CREATE TABLE new (a PRIMARY KEY, b REFERENCES t ON DELETE CASCADE)",
            "SELECT wrong FROM t",
        ] {
            // Trigger all one-time initialization.
            let first = asked(&fresh, sql, 1 << 30);
            asked(&used, sql, 1 << 30);
            let again = asked(&fresh, sql, 1 << 30);
            assert_eq!(again, asked(&used, sql, 1 << 30), "{sql}");
            assert!(again.1 <= first.1, "{sql}: {again:?} after {first:?}");
            let (compiles, bytes) = again;
            assert_eq!(asked(&fresh, sql, bytes), again, "{sql} with what it takes");
            if compiles {
                assert!(!asked(&fresh, sql, bytes - 1).0, "{sql} with less than it takes");
                assert!(!asked(&used, sql, bytes - 1).0, "{sql} with less than it takes");
            }
        }
        drop(entries);
    }
}
