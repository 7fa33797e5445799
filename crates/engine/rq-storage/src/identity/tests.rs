//! Tests for data directories: new, known, inconsistent, locked and unusable ones, and crashes during the first start.

use std::os::unix::fs::PermissionsExt as _;

use super::*;
use crate::{
    FaultFiles, OperationKind, RealFiles, Verdict,
    testing::{Countdown, Hook, Random, inline_options, open_with, quiet_files},
};

/// A modification of a data directory.
type Change = fn(&Path);

/// Checks whether an error is the expected one.
type IsExpected = fn(&Error) -> bool;

fn identity(incarnation: u64) -> NodeIdentity {
    NodeIdentity {
        node_id: "one".to_owned(),
        cluster_id: Some("c".to_owned()),
        incarnation,
        created_ms: 5,
        removed_ms: None,
        founded_ms: None,
        displaced_cluster: None,
    }
}

fn open(root: &Path, node_id: Option<&str>) -> Result<DataDirectory, Error> {
    DataDirectory::open(Arc::new(RealFiles), root, node_id)
}

/// A directory that was started once: identity stored, log created.
fn started() -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    let mut directory = open(root.path(), Some("one")).unwrap();
    assert_eq!(directory.identity(), &Identity::New);
    directory.store_identity(identity(u64::MAX - 1)).unwrap();
    open_with(&quiet_files(), &directory.raft(), inline_options(1)).unwrap();
    root
}

#[test]
fn a_stored_identity_survives_reopening() {
    let root = started();
    for node_id in [None, Some("one")] {
        let directory = open(root.path(), node_id).unwrap();
        assert_eq!(directory.identity(), &Identity::Known(identity(u64::MAX - 1)));
    }
}

#[test]
fn only_the_lock_of_a_release_without_a_recorder_dates_an_unrecorded_start() {
    let root = started();
    assert_eq!(unrecorded_start_ms(root.path()), None);

    fs::write(root.path().join("node.lock"), "4711\ndb1\n").unwrap();
    assert!(unrecorded_start_ms(root.path()).is_some());
}

#[test]
fn a_byte_order_mark_before_the_identity_is_ignored() {
    let root = started();
    let path = root.path().join("node.json");
    fs::write(&path, format!("\u{feff}{}", fs::read_to_string(&path).unwrap())).unwrap();
    let directory = open(root.path(), None).unwrap();
    assert_eq!(directory.identity(), &Identity::Known(identity(u64::MAX - 1)));
}

/// A parent directory may be on a read-only image, or on a file system that cannot sync directories.
#[test]
fn foreign_parent_directories_need_not_be_synced() {
    for kind in [
        io::ErrorKind::ReadOnlyFilesystem,
        io::ErrorKind::InvalidInput,
        io::ErrorKind::Unsupported,
        io::ErrorKind::PermissionDenied,
    ] {
        let root = tempfile::tempdir().unwrap();
        let above = root.path().to_owned();
        let hook = Hook(move |operation: &crate::Operation<'_>| {
            if operation.kind == OperationKind::SyncDirectory && operation.path == above {
                Verdict::Fail(kind)
            } else {
                Verdict::Proceed
            }
        });
        let files = Arc::new(FaultFiles::new(Arc::new(hook)));
        for _ in 0..2 {
            let mut directory =
                DataDirectory::open(Arc::clone(&files) as _, &root.path().join("data"), None)
                    .unwrap();
            directory.store_identity(identity(1)).unwrap();
        }
    }
}

#[test]
fn another_node_id_is_refused_with_the_stored_one() {
    let root = started();
    let error = open(root.path(), Some("two")).unwrap_err();
    assert!(matches!(error, Error::NodeIdDiffers { .. }), "{error}");
    assert!(error.to_string().contains("\"one\""), "{error}");
}

#[test]
fn an_incomplete_directory_does_not_keep_its_identity() {
    let known = identity(u64::MAX - 1);
    let other = identity(3);
    let cases: [(Change, IdentityProblem); 5] = [
        (|root| fs::remove_file(root.join("node.json")).unwrap(), IdentityProblem::NodeFileMissing),
        (|root| fs::remove_dir_all(root.join("raft")).unwrap(), IdentityProblem::RaftMissing),
        (
            |root| fs::remove_file(root.join("raft/incarnation")).unwrap(),
            IdentityProblem::RaftMissing,
        ),
        (
            |root| fs::write(root.join("raft/incarnation"), "x").unwrap(),
            IdentityProblem::RaftDamaged,
        ),
        (
            |root| fs::write(root.join("raft/incarnation"), encode_incarnation(3)).unwrap(),
            IdentityProblem::Differ { node: u64::MAX - 1, raft: 3 },
        ),
    ];
    for (change, expected) in cases {
        let root = started();
        change(root.path());
        let mut directory = open(root.path(), None).unwrap();
        let Identity::Doubtful { doubt, stored } = directory.identity() else {
            panic!("{expected}: {:?}", directory.identity())
        };
        assert_eq!(*doubt, expected);
        assert_eq!(stored.is_some(), expected != IdentityProblem::NodeFileMissing);
        assert!(stored.as_ref().is_none_or(|stored| *stored == known));
        directory.store_identity(other.clone()).unwrap();
        drop(directory);
        let directory = open(root.path(), None).unwrap();
        assert_eq!(directory.identity(), &Identity::Known(other.clone()));
    }
}

#[test]
fn a_changed_byte_of_the_incarnation_is_never_another_incarnation() {
    let root = started();
    let path = root.path().join("raft/incarnation");
    let good = fs::read(&path).unwrap();
    for bit in 0..good.len() * 8 {
        let mut bytes = good.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, bytes).unwrap();
        let directory = open(root.path(), None).unwrap();
        assert!(
            matches!(
                directory.identity(),
                Identity::Doubtful { doubt: IdentityProblem::RaftDamaged, .. }
            ),
            "bit {bit}"
        );
    }
}

#[test]
fn a_locked_directory_is_refused_with_the_pid() {
    let root = started();
    let held = open(root.path(), None).unwrap();
    fs::write(held.scratch().join("copy-1.sqlite"), "").unwrap();
    let error = open(root.path(), None).unwrap_err();
    let pid = std::process::id();
    assert!(matches!(error, Error::Locked { pid: Some(found), .. } if found == pid), "{error}");
    assert!(error.to_string().contains(&pid.to_string()), "{error}");
    assert!(held.scratch().join("copy-1.sqlite").exists(), "nothing was changed");
    drop(held);
    open(root.path(), None).unwrap();
}

#[test]
fn unusable_files_are_named_and_left_unchanged() {
    let newer = r#"{"format": 2, "anything": []}"#;
    let cases: [(&str, IsExpected); 3] = [
        (newer, |error| matches!(error, Error::NewerFormat { found: 2, .. })),
        ("", |error| matches!(error, Error::Corrupt { .. })),
        ("{\"format\": 1}", |error| matches!(error, Error::Corrupt { .. })),
    ];
    for (text, expected) in cases {
        let root = started();
        let path = root.path().join("node.json");
        fs::write(&path, text).unwrap();
        fs::write(root.path().join("scratch/copy-1.sqlite"), "").unwrap();
        let error = open(root.path(), None).unwrap_err();
        assert!(expected(&error), "{text}: {error}");
        assert!(error.to_string().contains(path.to_str().unwrap()), "{error}");
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
        assert!(root.path().join("scratch/copy-1.sqlite").exists());
    }
    let root = started();
    let path = root.path().join("node.json");
    fs::remove_file(&path).unwrap();
    fs::create_dir(&path).unwrap();
    let error = open(root.path(), None).unwrap_err();
    assert!(error.to_string().contains(path.to_str().unwrap()), "{error}");
}

#[test]
fn a_full_disk_and_missing_permissions_have_clear_errors() {
    let cases = [
        (io::ErrorKind::StorageFull, "the disk is full"),
        (io::ErrorKind::PermissionDenied, "permission denied"),
        (io::ErrorKind::ReadOnlyFilesystem, "the file system is read-only"),
    ];
    for (kind, words) in cases {
        let root = tempfile::tempdir().unwrap();
        let hook = Hook(move |operation: &crate::Operation<'_>| {
            if operation.kind == OperationKind::CreateDirectory {
                Verdict::Fail(kind)
            } else {
                Verdict::Proceed
            }
        });
        let files = Arc::new(FaultFiles::new(Arc::new(hook)));
        let path = root.path().join("data");
        let error = DataDirectory::open(files, &path, None).unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
        assert!(error.to_string().contains(path.to_str().unwrap()), "{error}");
    }
}

#[test]
fn temporary_files_are_removed_and_everything_else_left() {
    let root = started();
    let scratch = root.path().join("scratch");
    fs::create_dir_all(scratch.join("rq-proof-a1B2c3/deep")).unwrap();
    fs::write(scratch.join("rq-proof-a1B2c3/deep/file"), "x").unwrap();
    fs::write(scratch.join("copy-1.sqlite-wal"), "x").unwrap();
    fs::write(root.path().join("foreign"), "x").unwrap();
    let directory = open(root.path(), None).unwrap();
    assert_eq!(fs::read_dir(directory.scratch()).unwrap().count(), 0);
    assert!(root.path().join("foreign").exists());
}

#[test]
fn created_files_are_private_to_the_user() {
    let outer = tempfile::tempdir().unwrap();
    let root = outer.path().join("a/b");
    let mut directory = open(&root, None).unwrap();
    directory.store_identity(identity(1)).unwrap();
    for (name, mode) in [
        ("", 0o700),
        ("..", 0o700),
        ("raft", 0o700),
        ("scratch", 0o700),
        ("node.json", 0o600),
        ("node.lock", 0o600),
        ("raft/incarnation", 0o600),
    ] {
        let found = fs::metadata(root.join(name)).unwrap().permissions().mode() & 0o777;
        assert_eq!(found, mode, "{name}");
    }
}

/// Whatever the moment of the crash, the next start sees a new directory or the stored node.
#[test]
fn the_first_start_survives_a_crash_at_any_operation() {
    for seed in 0..400 {
        let mut random = Random::new(seed);
        let outer = tempfile::tempdir().unwrap();
        let root = outer.path().join("data");
        let hook = Countdown::never();
        let files = Arc::new(FaultFiles::new(Arc::clone(&hook) as _));
        let mut stored = false;
        for attempt in 0..4 {
            hook.arm(if attempt < 3 { random.below(30) } else { 1 << 40 }, Verdict::Crash);
            let opened = DataDirectory::open(Arc::clone(&files) as _, &root, Some("one"));
            if let Ok(mut directory) = opened {
                match directory.identity() {
                    Identity::New => {
                        assert!(!stored, "seed {seed}: a stored identity is gone");
                        stored = directory.store_identity(identity(attempt)).is_ok();
                    }
                    Identity::Known(_) => stored = true,
                    Identity::Doubtful { doubt, .. } => panic!("seed {seed}: {doubt}"),
                }
                if stored {
                    // The log is created after the identity, and may be interrupted too.
                    let _ = open_with(&files, &directory.raft(), inline_options(1)).is_ok();
                }
            }
            files.crash();
            if random.below(2) == 0 {
                files.restart();
            } else {
                files.lose_unsynced(&mut || random.next()).unwrap();
            }
        }
        assert!(stored, "seed {seed}: the last attempt was not disturbed");
    }
}

#[test]
fn another_node_may_create_the_parent_directory_concurrently() {
    let root = tempfile::tempdir().unwrap();
    let above = root.path().join("nodes");
    let path = above.join("one");
    let hook = Hook(move |operation: &crate::Operation<'_>| {
        if operation.kind == OperationKind::CreateDirectory && operation.path == above {
            fs::create_dir(&above).unwrap();
        }
        Verdict::Proceed
    });
    let files = Arc::new(FaultFiles::new(Arc::new(hook)));
    DataDirectory::open(files, &path, None).unwrap().store_identity(identity(1)).unwrap();
    assert_eq!(open(&path, None).unwrap().identity(), &Identity::Known(identity(1)));
}
