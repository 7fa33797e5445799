//! Tests for opening a database: creation, refused files, and a damaged state table.

use std::os::unix::fs::{FileExt as _, PermissionsExt as _};

use super::*;
use crate::{
    entry::{Budget, Entry, EntryId, EntryRequest, Maintenance, Mode, Operation, Settings},
    file::sums::Sums,
    pages::tracker::Tracker,
    rules::NEWEST_RULES,
    testing::{BareDatabase, options_in},
};

fn refusal(options: &Options) -> OpenError {
    open_parts(options).expect_err("the database is refused")
}

#[test]
fn a_new_database_has_the_standard_settings_and_is_private() {
    let bare = BareDatabase::new();
    assert!(bare.parts.opened.created);
    for (pragma, expected) in [
        ("journal_mode", "wal"),
        ("page_size", "4096"),
        ("encoding", "UTF-8"),
        ("auto_vacuum", "0"),
        ("synchronous", "1"),
        ("wal_autocheckpoint", "0"),
        ("temp_store", "1"),
        ("cell_size_check", "1"),
        ("trusted_schema", "1"),
        ("foreign_keys", "0"),
        ("cache_size", "4096"),
        ("mmap_size", "0"),
    ] {
        assert_eq!(bare.ask(&format!("PRAGMA {pragma}")), expected, "{pragma}");
    }
    for name in ["db.sqlite", "db.sqlite-wal", "db.sqlite-shm"] {
        let mode = fs::metadata(bare.directory.path().join(name)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
    let mode = fs::metadata(&bare.options.scratch).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700);
}

/// The entry of this index, which creates a table of this name.
fn create(writer: &mut Writer, id: EntryId, rules: u32, table: &str) {
    let statements = vec![rq_sql::Statement::new(format!("CREATE TABLE {table} (x)"))];
    let requests = [EntryRequest { mode: Mode::Execute, transaction: false, statements }];
    apply(writer, id, rules, Operation::Batch(&requests));
}

fn apply(writer: &mut Writer, id: EntryId, rules: u32, operation: Operation<'_>) {
    let budget = Budget { steps: 0, pages: 0, memory: 0 };
    let settings = Settings { foreign_keys: false, budget };
    let entry = Entry {
        id,
        clock_ms: 0,
        seed: [3; 16],
        settings,
        rules,
        extensions: &[],
        floors: &[],
        space: None,
        operation,
    };
    let applied = writer.apply(&entry, true).unwrap();
    for result in applied.requests.iter().flat_map(|request| &request.results) {
        assert!(!matches!(result.outcome, rq_sql::Outcome::Error(_)), "{result:?}");
    }
}

fn id(term: u64, index: u64) -> EntryId {
    EntryId { term, index }
}

/// The checksums of the pages at the entry that the writer has applied last.
fn current_sums(tracker: &mut Tracker, writer: &Writer) -> Sums {
    tracker.prepare(false).unwrap();
    tracker.cut(writer).unwrap();
    Sums::clone(&tracker.finish().unwrap().sums)
}

#[test]
fn a_fork_of_a_tracker_reads_the_written_pages_and_no_others() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let mut database = Database::open(&options, WriterOptions::default()).unwrap();
    let writer = &mut database.writer;
    for (index, table) in (1..).zip(["idle", "early", "late"]) {
        create(writer, id(1, index), NEWEST_RULES, table);
    }
    let insert = |writer: &mut Writer, index: u64, table: &str| {
        let statements = vec![rq_sql::Statement::new(format!("INSERT INTO {table} VALUES (1)"))];
        let requests = [EntryRequest { mode: Mode::Execute, transaction: false, statements }];
        apply(writer, id(1, index), NEWEST_RULES, Operation::Batch(&requests));
    };
    let mut original = Tracker::new(&database.readers);
    current_sums(&mut original, writer);
    insert(writer, 4, "early");
    let mut fork = original.fork();
    drop(original);
    insert(writer, 5, "late");
    let expected = current_sums(&mut Tracker::new(&database.readers), writer);

    // Damage every copy of an empty table's page in the WAL, without a commit.
    let wal_path = directory.path().join("db.sqlite-wal");
    let wal = fs::File::options().write(true).open(&wal_path).unwrap();
    let content = fs::read(&wal_path).unwrap();
    let empty_leaf = [0x0d, 0, 0, 0, 0, 0x10, 0, 0];
    for (offset, bytes) in (0_u64..).zip(content.windows(empty_leaf.len())) {
        if bytes == empty_leaf {
            wal.write_all_at(&[0xff], offset + 2000).unwrap();
        }
    }
    assert_ne!(current_sums(&mut Tracker::new(&database.readers), writer), expected);
    assert_eq!(current_sums(&mut fork, writer), expected);
}

/// The objects that stock SQLite sees in the file.
fn objects(options: &Options) -> String {
    let plain = rusqlite::Connection::open(&options.path).unwrap();
    let names = "SELECT coalesce(group_concat(name, ' '), '') FROM sqlite_schema";
    let names: String = plain.query_row(names, [], |row| row.get(0)).unwrap();
    let check: String = plain.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(check, "ok");
    names
}

#[test]
fn the_applied_index_survives_reopening_and_is_not_in_the_schema() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    apply(&mut writer, id(1, 1), 1, Operation::Membership(b"nodes"));
    create(&mut writer, id(1, 2), NEWEST_RULES, "t");
    create(&mut writer, id(4, 3), NEWEST_RULES, "u");
    drop(writer);
    assert_eq!(objects(&options), "t u");
    let database = open();
    assert!(!database.opened.created);
    let state = &database.opened.state;
    assert_eq!(state.applied, Some(id(4, 3)));
    assert_eq!(state.membership, Some((id(1, 1), b"nodes".to_vec())));
    assert_eq!(state.rules, NEWEST_RULES);
}

#[test]
fn a_membership_alone_is_remembered_even_at_index_0() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let mut writer = Database::open(&options, WriterOptions::default()).unwrap().writer;
    apply(&mut writer, id(0, 0), 1, Operation::Membership(b"nodes"));
    drop(writer);
    let database = Database::open(&options, WriterOptions::default()).unwrap();
    assert_eq!(database.opened.state.applied, Some(id(0, 0)));
}

#[test]
fn the_first_entry_of_rules_1_makes_a_table_and_the_first_of_later_ones_drops_it() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    apply(&mut writer, id(1, 1), 1, Operation::Membership(b"nodes"));
    create(&mut writer, id(2, 2), 1, "t");
    drop(writer);
    assert_eq!(objects(&options), "sqlite_rq_state t");
    // Versions that know only rules 1 rely on the table.
    fs::remove_file(options.path.with_added_extension("notes")).unwrap();
    let mut database = open();
    let state = database.opened.state.clone();
    assert_eq!((state.applied, state.rules), (Some(id(2, 2)), 1));
    assert_eq!(state.membership, Some((id(1, 1), b"nodes".to_vec())));
    apply(&mut database.writer, id(3, 3), 1, Operation::Membership(b"more nodes"));
    create(&mut database.writer, id(3, 4), 2, "u");
    // The rules are never downgraded.
    create(&mut database.writer, id(3, 5), 1, "v");
    drop(database);
    assert_eq!(objects(&options), "t u v");
    let state = open().opened.state;
    assert_eq!((state.applied, state.rules), (Some(id(3, 5)), 2));
    assert_eq!(state.membership, Some((id(3, 3), b"more nodes".to_vec())));
}

#[test]
fn an_external_vacuum_is_recognized_only_after_a_clean_shutdown() {
    for closes in [true, false] {
        let directory = tempfile::tempdir().unwrap();
        let options = options_in(&directory);
        let open = || Database::open(&options, WriterOptions::default());
        let mut writer = open().unwrap().writer;
        create(&mut writer, id(1, 1), NEWEST_RULES, "t");
        create(&mut writer, id(1, 2), NEWEST_RULES, "u");
        if closes {
            writer.close().unwrap();
        } else {
            drop(writer);
        }
        rusqlite::Connection::open(&options.path).unwrap().execute_batch("VACUUM").unwrap();
        if !closes {
            let error = refusal(&options);
            assert!(matches!(error, OpenError::Rebuilt { .. }), "{error}");
            continue;
        }
        let mut database = open().unwrap();
        assert_eq!(database.opened.state.applied, Some(id(1, 2)));
        create(&mut database.writer, id(1, 3), NEWEST_RULES, "v");
        drop(database);
        assert_eq!(open().unwrap().opened.state.applied, Some(id(1, 3)));
        // The record of the earlier clean shutdown is no longer valid.
        rusqlite::Connection::open(&options.path).unwrap().execute_batch("VACUUM").unwrap();
        assert!(matches!(refusal(&options), OpenError::Rebuilt { .. }));
    }
}

/// The WAL holds only what was written after the change of rules, and the database file none of it.
#[test]
fn a_kill_after_the_change_to_later_rules_leaves_a_database_that_opens() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    create(&mut writer, id(1, 1), 1, "t");
    create(&mut writer, id(1, 2), 1, "u");
    writer.connection().execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    create(&mut writer, id(1, 3), 2, "v");
    drop(writer);
    assert_eq!(open().opened.state.applied, Some(id(1, 3)));
}

#[test]
fn a_copy_made_by_vacuum_is_not_taken_for_the_file_itself() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let copy = directory.path().join("copy");
    let mut writer = Database::open(&options, WriterOptions::default()).unwrap().writer;
    create(&mut writer, id(1, 1), NEWEST_RULES, "t");
    let plain = rusqlite::Connection::open(&options.path).unwrap();
    plain.execute("VACUUM INTO ?1", [copy.to_str().unwrap()]).unwrap();
    drop(plain);
    // Later entries leave the schema unchanged.
    apply(&mut writer, id(1, 2), NEWEST_RULES, Operation::Blank);
    writer.close().unwrap();
    for suffix in ["-wal", "-shm"] {
        drop(fs::remove_file(directory.path().join(format!("db.sqlite{suffix}"))));
    }
    fs::copy(&copy, &options.path).unwrap();
    let error = refusal(&options);
    assert!(matches!(error, OpenError::Rebuilt { .. }), "{error}");
}

#[test]
fn an_externally_vacuumed_file_without_tables_is_not_treated_as_new() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let mut writer = Database::open(&options, WriterOptions::default()).unwrap().writer;
    apply(&mut writer, id(1, 1), NEWEST_RULES, Operation::Membership(b"nodes"));
    writer.close().unwrap();
    rusqlite::Connection::open(&options.path).unwrap().execute_batch("VACUUM").unwrap();
    let opened = Database::open(&options, WriterOptions::default()).unwrap().opened;
    assert_eq!((opened.created, opened.state.applied), (false, Some(id(1, 1))));
}

/// The disk filled up before a VACUUM entry could record its completion, and VACUUM's pages were checkpointed in the
/// meantime.
#[test]
fn a_vacuum_completed_by_a_retry_leaves_a_database_that_opens() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    create(&mut writer, id(1, 1), NEWEST_RULES, "t");
    let cookie = writer.schema_cookie().unwrap();
    writer.metadata.set_vacuum(Some(crate::file::metadata::Rebuilt { index: 2, cookie })).unwrap();
    writer.connection().execute_batch("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: None };
    apply(&mut writer, id(1, 2), NEWEST_RULES, Operation::Maintenance(&vacuum));
    assert_eq!(writer.schema_cookie().unwrap(), cookie + 1);
    drop(writer);
    let Database { writer, mut checkpointer, opened, .. } = open();
    assert_eq!(opened.state.applied, Some(id(1, 2)));
    // The VACUUM record is obsolete, and could be mistaken for that of another file.
    assert!(writer.metadata.vacuum().is_some());
    checkpointer.make_durable().unwrap();
    assert_eq!(writer.metadata.vacuum(), None);
}

#[test]
fn a_vacuum_that_the_first_release_had_begun_is_not_done_twice() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    create(&mut writer, id(1, 1), 1, "t");
    let cookie = writer.schema_cookie().unwrap();
    writer
        .connection()
        .execute_batch(&format!(
            "INSERT INTO sqlite_rq_state VALUES ('vacuum_index', 2), ('vacuum_term', 1), ('vacuum_cookie', {cookie}); \
             VACUUM"
        ))
        .unwrap();
    drop(writer);
    let mut writer = open().writer;
    assert_eq!(writer.applied(), Some(id(1, 1)));
    let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: None };
    apply(&mut writer, id(1, 2), 1, Operation::Maintenance(&vacuum));
    assert_eq!(writer.schema_cookie().unwrap(), cookie + 1);
    let left = "SELECT count(*) FROM sqlite_rq_state WHERE name LIKE 'vacuum%'";
    let left: i64 = writer.connection().query_row(left, [], |row| row.get(0)).unwrap();
    assert_eq!(left, 0);
}

#[test]
fn a_vacuum_interrupted_before_its_last_step_counts_as_applied() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let open = || Database::open(&options, WriterOptions::default()).unwrap();
    let mut writer = open().writer;
    create(&mut writer, id(1, 1), NEWEST_RULES, "t");
    let cookie = writer.schema_cookie().unwrap();
    writer.metadata.set_vacuum(Some(crate::file::metadata::Rebuilt { index: 2, cookie })).unwrap();
    drop(writer);
    // The VACUUM has not started yet.
    let writer = open().writer;
    assert_eq!(writer.applied(), Some(id(1, 1)));
    writer.connection().execute_batch("VACUUM").unwrap();
    drop(writer);
    let mut writer = open().writer;
    assert_eq!(writer.applied(), Some(id(1, 2)));
    create(&mut writer, id(1, 3), NEWEST_RULES, "u");
}

#[test]
fn a_database_of_newer_rules_names_the_program_it_needs() {
    let bare = BareDatabase::new();
    let metadata = br#"{"program":"7.8.9","file":1,"stretches":[{"from":1,"term":1,"rules":99,"membership":null}]}"#;
    bare.options.notes.replace(metadata).unwrap();
    let error = refusal(&bare.options).to_string();
    assert!(error.contains("start version 7.8.9 or a newer one"), "{error}");
    bare.options.notes.replace(b"{").unwrap();
    let error = refusal(&bare.options).to_string();
    assert!(error.contains("its metadata file"), "{error}");
}

#[test]
fn another_clusters_database_is_refused() {
    let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for (directory, nodes) in [(&one, b"one"), (&other, b"two")] {
        let mut writer =
            Database::open(&options_in(directory), WriterOptions::default()).unwrap().writer;
        apply(&mut writer, id(1, 1), NEWEST_RULES, Operation::Membership(nodes));
        writer.connection().execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    }
    fs::copy(options_in(&other).path, options_in(&one).path).unwrap();
    let error = refusal(&options_in(&one)).to_string();
    assert!(error.contains("another node or cluster wrote it"), "{error}");
}

#[test]
fn a_foreign_database_is_refused_and_left_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let plain = rusqlite::Connection::open(&options.path).unwrap();
    plain.execute_batch("CREATE TABLE t (x)").unwrap();
    drop(plain);
    let before = fs::read(&options.path).unwrap();
    let error = refusal(&options);
    assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
    assert!(error.to_string().contains("move it out of the data directory"), "{error}");
    assert_eq!(fs::read(&options.path).unwrap(), before);
}

#[test]
fn a_user_object_named_like_the_state_table_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let plain = rusqlite::Connection::open(&options.path).unwrap();
    plain.set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true).unwrap();
    plain.execute_batch("CREATE TABLE SQLITE_rq_state (x)").unwrap();
    drop(plain);
    let error = refusal(&options).to_string();
    assert!(error.contains("another object named sqlite_rq_state"), "{error}");
}

#[test]
fn a_file_that_is_not_a_database_is_refused_with_a_clear_error() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    fs::write(&options.path, b"this is no database, only text that is long enough").unwrap();
    let error = refusal(&options);
    assert!(matches!(error, OpenError::NotADatabase { .. }), "{error}");
    fs::remove_file(&options.path).unwrap();
    fs::create_dir(&options.path).unwrap();
    let error = refusal(&options);
    assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
    let nowhere = Options::new("/nonexistent/directory/db.sqlite", &options.scratch);
    let error = refusal(&nowhere);
    assert!(matches!(error, OpenError::Local { .. }), "{error}");
}

#[test]
fn a_damaged_state_table_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    let mut writer = Database::open(&options, WriterOptions::default()).unwrap().writer;
    create(&mut writer, id(1, 1), 1, "t");
    writer
        .connection()
        .execute_batch("UPDATE sqlite_rq_state SET value = 'many' WHERE name = 'applied_index'")
        .unwrap();
    drop(writer);
    let error = refusal(&options);
    assert!(error.to_string().contains("applied_index is not a number"), "{error}");
}

#[test]
fn temporary_files_go_to_the_scratch_directory_and_leave_nothing() {
    let bare = BareDatabase::with("PRAGMA cache_size = 10; CREATE TABLE t (x)");
    bare.write(
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 20000)
         INSERT INTO t SELECT hex(randomblob(100)) FROM c;",
    );
    // A sort that does not fit into memory; without a scratch directory it cannot work.
    let sort = "CREATE INDEX i ON t (x)";
    let moved = bare.directory.path().join("moved");
    fs::rename(&bare.options.scratch, &moved).unwrap();
    assert!(bare.parts.writer.connection.execute_batch(sort).is_err());
    fs::rename(&moved, &bare.options.scratch).unwrap();
    bare.write(sort);
    assert_eq!(fs::read_dir(&bare.options.scratch).unwrap().count(), 0);
}
