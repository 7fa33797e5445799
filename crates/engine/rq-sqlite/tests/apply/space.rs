//! The budget of disk space: what counts, who fails, and that the page cache decides nothing.

use rq_sql::{ErrorKind, Outcome, Statement};
use rq_sqlite::{
    ApplyError, CancelFlag, DryRunError, EntryRequest, GroupVerdict, LocalKind, Maintenance,
    PageReadError, RULES_9, RequestOutcome, SessionState, SpaceLimit, TransactionStep, Transcript,
};

use crate::harness::{Engine, Item, UNLIMITED, Work, execute, transaction};

const MIB: u64 = 1 << 20;
/// The rows of `t` take 4 MB, four to a page.
const TABLES: [&str; 4] = [
    "CREATE TABLE small (x)",
    "CREATE TABLE t (id INTEGER PRIMARY KEY, kind, payload)",
    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 4000)
     INSERT INTO t SELECT i, i % 4, hex(randomblob(450)) FROM c",
    "CREATE VIRTUAL TABLE documents USING fts5(body)",
];
const SCATTERED_DELETE: &str = "DELETE FROM t WHERE kind = 1";
const SMALL_INSERT: &str = "INSERT INTO small VALUES (1)";

/// Two engines with the same database, one of which caches almost no page.
struct Replicas([Engine; 2]);

impl Replicas {
    fn new() -> Self {
        let mut engines = [Engine::new(), Engine::new()];
        engines[1].parts().writer.set_page_cache(10);
        for engine in &mut engines {
            engine.execute(&TABLES);
        }
        Self(engines)
    }

    /// The limit that gives the next entry a budget of at least 1 MB, and less than 1.1 MB.
    fn limit(&mut self) -> SpaceLimit {
        let capacity = self.0[0].parts().writer.database_bytes() + 5 * MIB / 2;
        SpaceLimit { node: "n2".to_owned(), capacity }
    }

    /// Applies work within [`Self::limit`], and checks that both engines agree.
    fn apply(&mut self, work: Work) -> Vec<RequestOutcome> {
        let item = Item { space: Some(self.limit()), ..Item::new(work) };
        let [first, second] = self.0.each_mut().map(|engine| engine.apply(&item).requests);
        assert_eq!(summary(&first), summary(&second));
        let [ours, theirs] = self.0.each_mut().map(Engine::image);
        assert_eq!(ours.differing_pages(&theirs), Vec::<usize>::new());
        first
    }

    fn run(&mut self, request: EntryRequest) -> String {
        summary(&self.apply(Work::Batch(vec![request])))
    }
}

/// Whether a message reports that a request is too large for the disk.
pub(crate) fn is_space_limit(message: &str) -> bool {
    message.contains("database or disk is full: the request would write more than ")
}

/// A word for each statement, and a bar between requests.
fn summary(requests: &[RequestOutcome]) -> String {
    let word = |outcome: &Outcome| match outcome {
        Outcome::Error(error) if is_space_limit(&error.message) => {
            assert_eq!(error.kind, ErrorKind::Budget);
            "full".to_owned()
        }
        Outcome::Error(error) if error.message.contains("not run") => "skipped".to_owned(),
        Outcome::Error(error) => error.message.clone(),
        _ => "ok".to_owned(),
    };
    let requests = requests.iter().map(|request| match &request.error {
        _ if request.is_deferred => "deferred".to_owned(),
        Some(error) => error.message.clone(),
        None => Vec::from_iter(request.results.iter().map(|it| word(&it.outcome))).join(" "),
    });
    Vec::from_iter(requests).join(" | ")
}

/// A statement that rewrites 0.6 MB, a different part for each `part`.
fn update(part: u32) -> String {
    format!("UPDATE t SET kind = kind + 1 WHERE id BETWEEN {} AND {}", part * 600, part * 600 + 599)
}

fn step(sql: &str) -> TransactionStep {
    TransactionStep { statement: Statement::new(sql), clock_ms: 0, seed: [1; 16], ids: Vec::new() }
}

#[test]
fn a_statement_over_the_budget_fails_alone_and_changes_nothing() {
    let mut replicas = Replicas::new();
    for sql in [
        SCATTERED_DELETE,
        "UPDATE t SET kind = 7",
        "INSERT INTO small VALUES (zeroblob(2000000))",
        "CREATE INDEX payloads ON t (payload)",
        "ALTER TABLE t DROP COLUMN kind",
        "ALTER TABLE t ALTER COLUMN kind TO kind INTEGER",
        "INSERT INTO documents SELECT payload FROM t",
        "CREATE TEMP TABLE copy AS SELECT * FROM t",
        "SELECT count(DISTINCT payload) FROM t",
        "SELECT count(*) FROM (SELECT a.payload FROM t a, t b WHERE b.id < 7 ORDER BY 1 LIMIT -1)",
        "DELETE FROM small WHERE (SELECT 1 FROM t a, t b WHERE b.id < 7 GROUP BY a.payload) IS NULL",
    ] {
        replicas.run(execute(&[SMALL_INSERT]));
        let before = replicas.0[0].parts().writer.database_bytes();
        // ALTER COLUMN runs several statements, the first of which use a part of the budget.
        let expected = if sql.contains("ALTER COLUMN") { "full skipped" } else { "full ok" };
        assert_eq!(replicas.run(execute(&[sql, SMALL_INSERT])), expected, "{sql}");
        assert_eq!(replicas.0[0].parts().writer.database_bytes(), before, "{sql}");
    }
    let unchanged =
        "SELECT 1 FROM t HAVING count(*) = 4000 AND sum(kind) = 6000 UNION ALL SELECT 2";
    let request = crate::harness::unified(&[&unchanged.replace("SELECT 1", "SELECT count(*)")]);
    let Outcome::Rows(rows) = &replicas.0[0].run(request)[0] else { panic!("no rows") };
    assert_eq!(rows.rows.len(), 2);
}

#[test]
fn the_error_names_the_node_its_free_space_and_the_remedy() {
    let outcome = Replicas::new().apply(Work::Batch(vec![execute(&[SCATTERED_DELETE])])).remove(0);
    let Outcome::Error(error) = &outcome.results[0].outcome else { panic!("{outcome:?}") };
    assert_eq!(
        error.message,
        "database or disk is full: the request would write more than 1048 kB, its limit while \
         node n2 has 2621 kB free; split it, for example with rqctl batch"
    );
}

#[test]
fn older_rules_ignore_the_limit() {
    let mut engine = Engine::new();
    let space = Some(SpaceLimit { node: String::new(), capacity: 0 });
    let item = Item { rules: RULES_9, space, ..Item::requests(vec![execute(&TABLES)]) };
    assert_eq!(summary(&engine.apply(&item).requests), "ok ok ok ok");
}

#[test]
fn a_page_counts_once_and_no_rollback_lowers_the_count() {
    let mut replicas = Replicas::new();
    let (first, second) = (update(0), update(1));
    assert_eq!(replicas.run(execute(&[first.as_str(); 5])), "ok ok ok ok ok");
    assert_eq!(replicas.run(execute(&["BEGIN", &first, "ROLLBACK", &second])), "ok ok ok full");
    assert_eq!(replicas.run(transaction(&[&first, &second])), "ok full");
    // A queue can send the last two again in their order.
    assert_eq!(replicas.run(execute(&[&first, &second, SMALL_INSERT])), "ok full skipped");
}

#[test]
fn dropping_a_table_takes_little_of_the_budget() {
    assert_eq!(Replicas::new().run(execute(&["DROP TABLE t"])), "ok");
}

#[test]
fn each_open_savepoint_counts_its_own_copy_of_a_page() {
    let mut replicas = Replicas::new();
    let sql = update(0);
    let released = format!("SAVEPOINT a; {sql}; RELEASE a;").repeat(10);
    assert_eq!(replicas.run(transaction(&[&released])), "full");
    assert_eq!(replicas.run(execute(&[&released])), "ok");
    let nested = format!("SAVEPOINT a; {sql}; SAVEPOINT b; {sql}; RELEASE a");
    assert_eq!(replicas.run(execute(&[&nested])), "full");
}

#[test]
fn a_temporary_file_counts_only_while_it_exists() {
    let query = "SELECT count(DISTINCT payload) FROM t WHERE id < 300";
    assert_eq!(Replicas::new().run(execute(&[&format!("{query};").repeat(20)])), "ok");
}

#[test]
fn requests_beyond_the_total_of_an_entry_are_deferred() {
    let mut replicas = Replicas::new();
    let requests = [&update(0), SMALL_INSERT, &update(1), SMALL_INSERT].map(|sql| execute(&[sql]));
    let outcomes = replicas.apply(Work::Batch(requests.into()));
    assert_eq!(summary(&outcomes), "ok | ok | deferred | deferred");
    let requests = [SCATTERED_DELETE, SMALL_INSERT, SCATTERED_DELETE].map(|sql| execute(&[sql]));
    assert_eq!(summary(&replicas.apply(Work::Batch(requests.into()))), "full | ok | deferred");
}

#[test]
fn the_rows_that_a_full_text_index_buffers_count() {
    let mut replicas = Replicas::new();
    // The content fits, and the index is written only at the end of the request.
    let insert = "INSERT INTO documents SELECT payload FROM t WHERE id < 700";
    assert_eq!(replicas.run(execute(&[insert])), "full");
    let check = "INSERT INTO documents (documents) VALUES ('integrity-check')";
    assert_eq!(replicas.run(execute(&[check])), "ok");
}

#[test]
fn a_reindex_has_the_budget() {
    let mut replicas = Replicas::new();
    for engine in &mut replicas.0 {
        engine.execute(&["CREATE INDEX payloads ON t (payload)"]);
    }
    let reindex = Work::Maintenance(Maintenance::Reindex { target: None });
    assert_eq!(summary(&replicas.apply(reindex)), "full");
}

/// Runs statements as a dry run, and leaves that open.
fn dry_run(engine: &mut Engine, id: u64, statements: &[&str]) -> Result<Transcript, DryRunError> {
    let (writer, cancel) = (&mut engine.parts().writer, CancelFlag::default());
    let transcript = Transcript::new(id, SessionState::default(), false);
    writer.begin_dry_run(transcript, None, UNLIMITED, &cancel)?;
    for sql in statements {
        writer.dry_run_step(step(sql), &cancel)?;
    }
    Ok(writer.dry_run().unwrap().clone())
}

#[test]
fn a_transaction_has_one_budget_in_its_dry_run_and_in_its_entry() {
    let mut replicas = Replicas::new();
    let (limit, statements) = (replicas.limit(), [update(0), update(1)]);
    let statements = statements.each_ref().map(String::as_str);
    let leader = &mut replicas.0[0];
    leader.parts().writer.limit_trials(Some(limit));
    let Err(DryRunError::Aborted(result)) = dry_run(leader, 1, &statements) else { panic!() };
    assert!(matches!(result.outcome, Outcome::Error(it) if is_space_limit(&it.message)));

    // The disk fills up between the dry run and the commit.
    leader.parts().writer.limit_trials(None);
    dry_run(leader, 2, &statements).unwrap();
    let commit = leader.parts().writer.finish_dry_run(&CancelFlag::default()).unwrap();
    let outcome = summary(&replicas.apply(Work::Transaction(commit)));
    assert!(outcome.starts_with("not done") && is_space_limit(&outcome), "{outcome}");
}

#[test]
fn the_trigger_of_a_delete_cannot_take_the_space_that_is_kept_for_deletions() {
    let mut engine = Engine::new();
    engine.execute(&TABLES);
    let audit = "INSERT INTO small VALUES (zeroblob(20000))";
    engine.execute(&[&format!("CREATE TRIGGER audit AFTER DELETE ON t BEGIN {audit}; END")]);
    let size = engine.parts().writer.database_bytes();
    let mut run = |sql| {
        let space = Some(SpaceLimit { node: "n2".to_owned(), capacity: size + MIB });
        let item = Item { space, ..Item::requests(vec![execute(&[sql])]) };
        summary(&engine.apply(&item).requests)
    };
    let refusal = run("DELETE FROM t WHERE id = 1");
    assert!(refusal.contains("If a trigger") && refusal.contains("node n2"), "{refusal}");
    assert_eq!([run("DROP TRIGGER audit"), run("DELETE FROM t WHERE id = 1")], ["ok", "ok"]);
    assert_eq!(engine.parts().writer.database_bytes(), size);
}

#[test]
fn a_member_that_its_group_has_no_space_for_is_committed_alone() {
    let mut replicas = Replicas::new();
    let limit = replicas.limit();
    let leader = &mut replicas.0[0];
    let mut transcripts =
        [0, 1].map(|part| dry_run(leader, part.into(), &[&update(part)]).unwrap());
    let writer = &mut leader.parts().writer;
    writer.limit_trials(Some(limit));
    let members = transcripts.iter_mut().map(|transcript| (transcript, None));
    let verdicts = writer.validate_group(members, UNLIMITED, u64::MAX).unwrap();
    let [GroupVerdict::Accepted(first, _), GroupVerdict::Alone] = &verdicts[..] else {
        panic!("{verdicts:?}")
    };
    assert_eq!(replicas.apply(Work::Group(vec![first.clone()]))[0].error, None);
}

#[test]
fn an_entry_waits_for_a_checkpoint_that_would_not_fit_after_it() {
    let mut engine = Engine::new();
    engine.execute(&TABLES);
    let mut backup = engine.parts().readers.page_reader().unwrap();
    backup.begin().unwrap();
    let writer = &mut engine.parts().writer;
    writer.set_capacity(Some(writer.database_bytes() + 2 * MIB));
    let item = Item::requests(vec![execute(&[&update(0)])]);
    let error = engine.try_apply(&item, true).unwrap_err();
    assert!(matches!(&error, ApplyError::Local(it) if it.kind == LocalKind::DiskFull), "{error}");

    assert!(!engine.parts().writer.empty_wal(false).unwrap(), "the backup pins the WAL");
    backup.read([1], |_, _| {}).unwrap();
    assert!(engine.parts().writer.empty_wal(true).unwrap());
    assert!(matches!(backup.read([1], |_, _| {}), Err(PageReadError::Interrupted)));
    assert_eq!(engine.parts().checkpointer.wal_size().file_bytes(), 0);
    assert_eq!(summary(&engine.apply(&item).requests), "ok");
}

#[test]
fn the_budget_leaves_space_for_the_wal_and_the_growth_of_the_file() {
    for (free, budget) in
        [(0, 128 << 10), (10 * MIB, 4 * MIB), (40 * MIB, 16 * MIB), (300 * MIB, 100 * MIB)]
    {
        let limit = SpaceLimit { node: String::new(), capacity: free + 7 * MIB };
        assert_eq!(limit.budget(7 * MIB), budget, "{free}");
    }
}
