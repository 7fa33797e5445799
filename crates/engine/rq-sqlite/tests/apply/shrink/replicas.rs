//! Two engines that apply the same entries, and a twin that gets the writes but is never shrunk.

use std::{
    collections::VecDeque,
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::Path,
};

use rq_sql::Outcome;
use rq_sqlite::{
    Applied, Maintenance, ShrinkAction, ShrinkEstimate, ShrinkStep, Shrinker, lock_page,
};
use rusqlite::{Connection, types::ValueRef};

use crate::harness::{Engine, Item, Work, execute};

/// The first violation that a search has found.
pub(super) type Verdict = Result<(), String>;

pub(super) struct Replicas {
    pub(super) leader: Engine,
    pub(super) follower: Engine,
    twin: Connection,
    /// A connection to the leader's file that stays open, and so caches the schema.
    observer: Option<Connection>,
    pub(super) page_size: u32,
    /// The page budget of the steps; 0 for none.
    pub(super) budget: u64,
    /// Whether the pages of the replicas are compared after each step.
    pub(super) compares_pages: bool,
    /// What the steps have done so far.
    pub(super) steps: u32,
    pub(super) moved: u64,
    pub(super) schema_changes: u32,
    /// The pages that each of the last calls of [`Self::write`] has freed.
    freed: VecDeque<u32>,
}

impl Replicas {
    pub(super) fn new(page_size: u32) -> Self {
        Self::with_file(page_size, |_| {})
    }

    /// Opens engines on empty files that `prepare` has changed.
    pub(super) fn with_file(page_size: u32, prepare: impl Fn(&Path)) -> Self {
        let [leader, follower] = [(); 2].map(|()| {
            Engine::with_file(|path| {
                let setup = format!("PRAGMA page_size = {page_size}; VACUUM");
                Connection::open(path).unwrap().execute_batch(&setup).unwrap();
                prepare(path);
            })
        });
        let mut replicas = Self {
            observer: Some(Connection::open(leader.database_options().path).unwrap()),
            leader,
            follower,
            twin: Connection::open_in_memory().unwrap(),
            page_size,
            budget: 0,
            compares_pages: true,
            steps: 0,
            moved: 0,
            schema_changes: 0,
            freed: VecDeque::new(),
        };
        replicas.write(&["SELECT 1".to_owned()]).unwrap();
        assert_eq!(replicas.pragma("page_size"), page_size);
        replicas
    }

    /// A database whose first four fifths are free, with roots and overflow pages at its end.
    pub(super) fn purged(page_size: u32) -> Self {
        let mut replicas = Self::new(page_size);
        replicas.fill_and_purge();
        replicas
    }

    pub(super) fn fill_and_purge(&mut self) {
        let size = self.page_size;
        let rows = format!(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) \
             SELECT i, i || hex(zeroblob({size} * iif(i % 10, 0.1, 1.5))) FROM n"
        );
        let statements = [
            "CREATE TABLE counter AS SELECT 1000 AS value".to_owned(),
            "CREATE TABLE early (id INTEGER PRIMARY KEY, v)".to_owned(),
            format!("INSERT INTO early {rows}"),
            "CREATE INDEX early_v ON early (v)".to_owned(),
            "CREATE TABLE late (id INTEGER PRIMARY KEY, v)".to_owned(),
            format!("INSERT INTO late {rows} LIMIT 50"),
            "CREATE INDEX late_v ON late (v)".to_owned(),
            "DELETE FROM early WHERE id <= 190".to_owned(),
        ];
        self.write(&statements).unwrap();
    }

    pub(super) fn shrinker(&mut self) -> Shrinker {
        Shrinker::new(&self.leader.parts().readers)
    }

    pub(super) fn estimate(&mut self) -> ShrinkEstimate {
        Shrinker::estimate(&self.leader.parts().readers).unwrap()
    }

    /// Runs a whole job without other writes.
    pub(super) fn shrink_quietly(&mut self, moves: u32) -> Verdict {
        let mut shrinker = self.shrinker();
        loop {
            match shrinker.advance(moves).map_err(|error| format!("refused: {error}"))? {
                ShrinkAction::Continue => {}
                ShrinkAction::Commit(step) => self.step(&step)?,
                ShrinkAction::Finish { leaked_page: None } => return Ok(()),
                ShrinkAction::Finish { leaked_page: Some(page) } => {
                    return Err(format!("page {page} is leaked"));
                }
            }
        }
    }

    /// Runs statements, which must succeed, on both engines and on the twin.
    pub(super) fn write(&mut self, statements: &[String]) -> Verdict {
        let free_before = self.free_count();
        for group in statements.split_inclusive(|sql| sql == "VACUUM") {
            let texts: Vec<&str> =
                group.iter().map(String::as_str).filter(|sql| *sql != "VACUUM").collect();
            let applied = self.apply(&Item::requests(vec![execute(&texts)]))?;
            for result in &applied.requests[0].results {
                if let Outcome::Error(error) = &result.outcome {
                    return Err(format!("a write failed: {}", error.message));
                }
            }
            if texts.len() < group.len() {
                let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: None };
                self.apply(&Item::new(Work::Maintenance(vacuum)))?;
            }
            self.twin.execute_batch(&group.join(";")).unwrap();
        }
        self.freed.push_front(self.free_count().saturating_sub(free_before));
        self.freed.truncate(5);
        Ok(())
    }

    /// The pages that were freed after the last pass had found its moves.
    pub(super) fn recently_freed(&self) -> u32 {
        self.freed.iter().sum()
    }

    /// Applies an entry to both engines, and returns the leader's results.
    pub(super) fn apply(&mut self, item: &Item) -> Result<Applied, String> {
        self.follower.try_apply(item, false).map_err(|error| error.to_string())?;
        self.leader.try_apply(item, true).map_err(|error| error.to_string())
    }

    /// Applies a step without checking the database, and returns the number of moves.
    pub(super) fn apply_step(&mut self, step: &ShrinkStep) -> Result<u64, String> {
        let mut item = Item::new(Work::Maintenance(Maintenance::Shrink(step.clone())));
        item.settings.budget.pages = self.budget;
        match &self.apply(&item)?.requests[0].results[0].outcome {
            Outcome::Done { rows_affected: Some(moves), .. } => Ok(*moves),
            Outcome::Error(error) => Err(format!("refused: {}", error.message)),
            other => panic!("{other:?}"),
        }
    }

    /// Applies a step, and checks everything that must hold afterwards.
    pub(super) fn step(&mut self, step: &ShrinkStep) -> Verdict {
        let (version, wal) = (self.pragma("schema_version"), self.wal_frames());
        let result = self.apply_step(step);
        let written = self.wal_frames().saturating_sub(wal);
        if self.budget > 0 && written > self.budget {
            return Err(format!("a step wrote {written} pages"));
        }
        self.check()?;
        self.moved += result?;
        self.steps += 1;
        self.schema_changes += self.pragma("schema_version") - version;
        if self.budget == 0 && self.compares_pages {
            self.check_first_trunk()?;
        }
        Ok(())
    }

    fn wal_frames(&mut self) -> u64 {
        let wal = self.leader.parts().checkpointer.wal_size();
        wal.bytes() / wal.frame_bytes()
    }

    pub(super) fn check(&mut self) -> Verdict {
        let follower = Connection::open(self.follower.database_options().path).unwrap();
        let report = integrity_check(&follower);
        if report != "ok" {
            return Err(format!("integrity_check: {report}"));
        }
        if self.page_count() == lock_page(self.page_size) {
            return Err("the file ends with the lock page".to_owned());
        }
        if self.compares_pages && self.leader.image() != self.follower.image() {
            return Err("the replicas differ".to_owned());
        }
        let expected = digest(&self.twin).unwrap();
        if digest(&follower).ok() != Some(expected) {
            return Err("the rows differ from the twin's".to_owned());
        }
        if digest(self.observer()).ok() != Some(expected) {
            return Err("an open connection reads other rows".to_owned());
        }
        Ok(())
    }

    /// Requires that the next write takes its pages from the lowest region that has free ones.
    fn check_first_trunk(&self) -> Verdict {
        let number = |page: u32, offset: u32| {
            let sql = "SELECT substr(data, ?2 + 1, 4) FROM sqlite_dbpage WHERE pgno = ?1";
            let bytes = self.observer().query_row(sql, [page, offset], |row| row.get(0));
            u32::from_be_bytes(bytes.unwrap())
        };
        let first = number(1, 32);
        let second = if first == 0 { 0 } else { number(first, 0) };
        if second != 0 && second < first {
            return Err(format!(
                "trunk {first} comes first, although {second} is a lower free page"
            ));
        }
        Ok(())
    }

    /// Reopens the follower, which then has no cached page or schema.
    pub(super) fn restart_follower(&mut self) {
        self.follower.reopen();
    }

    /// Changes the file of the leader, and perhaps of the follower, while nothing has it open.
    pub(super) fn edit_files(&mut self, includes_follower: bool, edit: impl Fn(&fs::File)) {
        self.observer = None;
        for (engine, is_edited) in
            [(&mut self.leader, true), (&mut self.follower, includes_follower)]
        {
            engine.checkpoint();
            engine.close();
            let path = engine.database_options().path;
            let connection = Connection::open(&path).unwrap();
            connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
            drop(connection);
            if is_edited {
                edit(&fs::File::options().read(true).write(true).open(&path).unwrap());
            }
            engine.reopen();
        }
        self.observer = Some(Connection::open(self.leader.database_options().path).unwrap());
    }

    pub(super) fn observer(&self) -> &Connection {
        self.observer.as_ref().unwrap()
    }

    pub(super) fn page_count(&self) -> u32 {
        self.pragma("page_count")
    }

    pub(super) fn free_count(&self) -> u32 {
        self.pragma("freelist_count")
    }

    fn pragma(&self, name: &str) -> u32 {
        self.observer().pragma_query_value(None, name, |row| row.get(0)).unwrap_or_default()
    }

    /// The size of the leader's file after a checkpoint.
    pub(super) fn file_bytes(&mut self) -> u64 {
        self.leader.checkpoint();
        fs::metadata(self.leader.database_options().path).unwrap().len()
    }
}

pub(super) fn integrity_check(connection: &Connection) -> String {
    let report = connection.pragma_query_value(None, "integrity_check", |row| row.get(0));
    report.unwrap_or_else(|error| error.to_string())
}

/// A digest of the rows and row IDs of all tables but shadow tables, whose layout may differ.
pub(super) fn digest(connection: &Connection) -> rusqlite::Result<u64> {
    // Unlike the PRAGMA alone, a query makes the connection notice a new schema version.
    connection.query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(()))?;
    let mut tables = connection.prepare(
        "SELECT name, wr FROM pragma_table_list \
         WHERE type IN ('table', 'virtual') AND name NOT LIKE 'sqlite%' ORDER BY name",
    )?;
    let mut hasher = DefaultHasher::new();
    for table in tables.query_map([], |row| Ok((row.get::<_, String>(0)?, row.get(1)?)))? {
        let (name, has_no_rowid): (String, bool) = table?;
        let key = if has_no_rowid { "id" } else { "rowid" };
        let mut statement =
            connection.prepare(&format!("SELECT {key}, * FROM {name} ORDER BY 1"))?;
        let columns = statement.column_count();
        let mut rows = statement.query([])?;
        name.hash(&mut hasher);
        while let Some(row) = rows.next()? {
            for column in 0..columns {
                match row.get_ref(column)? {
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.hash(&mut hasher),
                    other => format!("{other:?}").hash(&mut hasher),
                }
            }
        }
    }
    Ok(hasher.finish())
}
