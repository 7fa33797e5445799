//! Page entries: what the leader rejects, and what every node does with the rest.

use std::{env, fs};

use rq_sql::{End, Outcome};
use rq_sqlite::{
    ApplicationCopy, ApplyError, Label, MountState, PageCommit, PageHistory, PageRejection,
    PageWriter, Readers,
};

use crate::{
    harness::{Engine, Item, Work, execute, unified},
    hostile::Rng,
};

const SCHEMA: &[&str] = &[
    "CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b)",
    "CREATE VIRTUAL TABLE words USING fts5 (text); CREATE VIRTUAL TABLE boxes USING rtree (id, low, high)",
    "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300) INSERT INTO t SELECT i % 2, i || zeroblob(90) FROM n",
    "INSERT INTO words VALUES ('first'); INSERT INTO boxes VALUES (1, 2, 3); ANALYZE",
];

impl Engine {
    fn with_schema() -> Self {
        let mut engine = Self::new();
        engine.execute(SCHEMA);
        engine
    }

    fn copy(&mut self) -> ApplicationCopy {
        ApplicationCopy::of(&self.parts().readers)
    }

    /// The commit of an application that runs `sql` on a current copy.
    pub(crate) fn commit_of(&mut self, sql: &str) -> Result<PageCommit, String> {
        let copy = self.copy();
        Ok(copy.commit_to(
            &copy.after(sql, tempfile::tempdir().unwrap().path())?,
            1,
            self.next_index - 1,
        ))
    }

    /// The commit of an application that edits its pages.
    fn commit_of_edit(&mut self, edit: impl FnOnce(&mut Vec<Vec<u8>>)) -> PageCommit {
        let copy = self.copy();
        let mut next = copy.clone();
        edit(&mut next.0);
        copy.commit_to(&next, 1, self.next_index - 1)
    }

    /// Checks and applies a commit, as the leader does. Returns whether it changed the schema.
    fn commit(&mut self, sql: &str) -> bool {
        let commit = self.commit_of(sql).unwrap();
        let changes_schema = self.parts().writer.check_pages(&commit).unwrap();
        assert_eq!(self.apply(&Item::new(Work::Pages(commit))).requests[0].error, None);
        changes_schema
    }

    fn assert_rejected(&mut self, commit: &PageCommit, cause: &str) {
        let before = self.image();
        let rejection = self.parts().writer.check_pages(commit).unwrap_err().to_string();
        assert!(rejection.contains(cause), "{rejection}");
        assert_eq!(self.image(), before);
        self.execute(&["INSERT INTO t VALUES (1, 2)"]);
    }
}

#[test]
fn the_writer_sees_new_rows_statistics_and_settings_like_a_restarted_one() {
    let mut engine = Engine::with_schema();
    let queries = unified(&[
        "SELECT group_concat(rowid) FROM (SELECT rowid FROM t WHERE a >= 0 AND b > '' LIMIT 5)",
        "SELECT count(*) FROM words ('second')",
        "SELECT count(*) FROM boxes WHERE low > 5",
        "PRAGMA integrity_check",
        "PRAGMA page_count",
    ]);
    for (sql, changes_schema) in [
        ("INSERT INTO words VALUES ('second')", false),
        ("INSERT INTO boxes VALUES (2, 6, 7)", false),
        (
            "UPDATE sqlite_stat1 SET stat = '300 1 unordered' WHERE idx = 'by_a'; DELETE FROM t WHERE rowid < 3",
            false,
        ),
        ("DELETE FROM t WHERE rowid > 9; VACUUM", true),
        ("DROP TABLE t; CREATE TABLE t (b, a)", true),
    ] {
        let before = engine.run(queries.clone());
        assert_eq!(engine.commit(sql), changes_schema, "{sql}");
        let warm = engine.run(queries.clone());
        assert!(warm.iter().all(|it| matches!(it, Outcome::Rows(_))), "{warm:?}");
        assert_ne!(warm, before, "{sql}");
        engine.reopen();
        assert_eq!(warm, engine.run(queries.clone()), "{sql}");
    }
}

#[test]
fn a_commit_takes_effect_only_directly_after_its_base() {
    let mut engine = Engine::with_schema();
    let position = engine.parts().readers.page_history(PageHistory::applied);
    let commit = engine.commit_of("DROP TABLE t").unwrap();
    engine.apply(&Item::new(Work::Blank));
    assert!(engine.apply(&Item::new(Work::Pages(commit))).requests[0].error.is_some());
    assert!(engine.parts().readers.page_history(|history| history.is_current(position)));
    engine.execute(&["DELETE FROM t"]);
}

#[test]
fn the_history_names_every_page_that_differs() {
    let mut engine = Engine::with_schema();
    engine.reopen();
    let position = engine.parts().readers.page_history(PageHistory::applied);
    let old = engine.copy();
    engine.execute(&["INSERT INTO boxes VALUES (2, 6, 7)"]);
    engine.checkpoint();
    engine.commit("INSERT INTO words VALUES ('second')");
    let new = engine.copy();
    let differing =
        new.0.iter().zip(1_u32..).filter(|(data, at)| old.0.get(*at as usize - 1) != Some(data));
    let listed = engine.parts().readers.page_history(|history| history.pages_since(position));
    assert_eq!(listed, Some(differing.map(|(_, number)| number).collect()));
}

#[test]
fn the_leader_rejects_a_bad_header_or_schema() {
    let mut engine = Engine::with_schema();
    // The schema gets interior and overflow pages.
    for number in 0..30 {
        engine.execute(&[&format!(
            "CREATE VIEW v{number} AS SELECT '{}' AS tail",
            "x".repeat(number * 400)
        )]);
    }
    let edit = "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql =";
    for (sql, cause) in [
        ("PRAGMA auto_vacuum = FULL; VACUUM", "auto_vacuum"),
        ("PRAGMA journal_mode = DELETE", "journal mode"),
        ("PRAGMA schema_version = 1", "lowers the schema version"),
        (
            &format!("{edit} replace(sql, '(a)', '(a]') WHERE name = 'by_a'"),
            "cannot read the new schema",
        ),
        (
            &format!("{edit} replace(sql, 'tail', 'tai(') WHERE name = 'v29'"),
            "cannot read the new schema",
        ),
    ] {
        let commit = engine.commit_of(sql).unwrap();
        engine.assert_rejected(&commit, cause);
    }
    for (offset, cause) in [
        (16, "page size"),
        (20, "reserved bytes"),
        (59, "encoding"),
        (47, "new schema"),
        (100, "new schema"),
    ] {
        let commit = engine.commit_of_edit(|pages| pages[0][offset] = 8);
        engine.assert_rejected(&commit, cause);
    }
    let commit = engine.commit_of_edit(|pages| pages.truncate(2));
    engine.assert_rejected(&commit, "new schema");
    let commit = engine.commit_of("PRAGMA user_version = 1").unwrap();
    engine.assert_rejected(
        &PageCommit { page_count: u32::MAX, ..commit.clone() },
        "new page is missing",
    );
    engine.assert_rejected(&PageCommit { page_count: 0, ..commit.clone() }, "out of range");
    engine.assert_rejected(
        &PageCommit { records: commit.records.repeat(2).into(), ..commit.clone() },
        "out of order",
    );
    engine
        .assert_rejected(&PageCommit { records: commit.records.slice(1..), ..commit }, "page size");
}

#[test]
fn a_replaced_page_must_match_unless_it_is_free() {
    let mut engine = Engine::with_schema();
    engine.execute(&["CREATE TABLE gone AS SELECT zeroblob(20000); DROP TABLE gone"]);
    let current = engine.copy();
    let differing_at = |page: usize| {
        let mut copy = current.clone();
        copy.0[page - 1][4000] ^= 1;
        copy.commit_to(&current, 1, 2)
    };
    assert!(engine.parts().writer.check_pages(&differing_at(current.0.len())).is_ok());
    assert!(matches!(
        engine.parts().writer.check_pages(&differing_at(2)),
        Err(PageRejection::Diverged(2))
    ));
    let result = engine.try_apply(&Item::new(Work::Pages(differing_at(2))), true);
    assert!(matches!(result, Err(ApplyError::Persistent(_))), "a local fault, not {result:?}");
}

#[test]
fn a_database_with_any_accepted_pages_still_opens_and_applies() {
    let seed = env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("seed {seed}");
    let mut dice = Rng::new(seed);
    let mut below = |limit: usize| usize::try_from(dice.below(limit as u64)).unwrap();
    let mut failures = 0;
    for _ in 0..if env::var_os("RQ_SOAK").is_some() { 5000 } else { 150 } {
        let mut engine = Engine::with_schema();
        let commit = engine.commit_of_edit(|pages| {
            for _ in 0..=below(8) {
                let page = below(pages.len());
                let offset = [below(16), below(120), 4095 - below(400)][below(3)];
                pages[page][offset] = below(256).try_into().unwrap();
            }
        });
        if engine.parts().writer.check_pages(&commit).is_err() {
            continue;
        }
        engine.apply(&Item::new(Work::Pages(commit)));
        engine.reopen();
        for sql in [
            "DELETE FROM t WHERE a",
            "INSERT INTO words VALUES ('x')",
            "INSERT INTO boxes VALUES (9, 1, 2)",
        ] {
            match engine.try_apply(&Item::requests(vec![execute(&[sql])]), true) {
                Ok(_) => {}
                Err(ApplyError::Persistent(_)) => {
                    failures += 1;
                    // A skipped entry is applied without its requests.
                    engine.apply(&Item::requests(Vec::new()));
                }
                Err(error) => panic!("{sql}: {error}"),
            }
        }
        engine.execute(&["PRAGMA user_version = 7"]);
        engine.reopen();
        assert!(!matches!(engine.read(&["SELECT * FROM sqlite_schema"])[..], [End::Error(_)]));
    }
    assert!(failures > 0, "no statement met the damage");
}

#[test]
fn the_state_of_the_mounts_changes_only_to_its_next_version_and_survives_a_restart() {
    let mut engine = Engine::with_schema();
    let state = |version, byte| MountState { version, bytes: vec![byte] };
    for (version, byte) in [(1, 1), (2, 2), (2, 3), (1, 4), (4, 5)] {
        engine.apply(&Item::new(Work::Mounts(state(version, byte))));
    }
    engine.apply(&Item::new(Work::Membership(b"nodes".to_vec())));
    engine.reopen();
    assert_eq!(engine.parts().readers.mount_state(), state(2, 2));
}

#[test]
fn the_file_of_an_archive_follower_shrinks() {
    let directory = tempfile::tempdir().unwrap();
    let large = Engine::with_schema().copy();
    let small = large.after("DROP TABLE t; VACUUM", directory.path()).unwrap();
    let path = directory.path().join("follower.db");
    fs::write(&path, large.0.concat()).unwrap();
    let mut writer =
        PageWriter::begin(&Readers::of_file(&path, directory.path()).unwrap()).unwrap();
    small.0.iter().zip(1..).for_each(|(data, number)| writer.write(number, data).unwrap());
    writer.commit(small.0.len().try_into().unwrap(), &Label::default()).unwrap();
    assert!(small.0.len() < large.0.len());
    assert_eq!(fs::read(path).unwrap()[100..], small.0.concat()[100..]);
}
