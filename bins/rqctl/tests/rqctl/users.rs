//! The commands of `user` that a script can repeat.

use std::os::unix::fs::MetadataExt as _;

use super::{
    setup::{allowed, assert_refused, read, succeed},
    *,
};

/// Runs a command, and returns whether it reports a change, and whether it reports a new user.
#[track_caller]
fn reported(home: &TempDir, line: &str) -> [bool; 2] {
    let output = succeed(home, &format!("{line} -o ndjson")).stdout;
    let data: Value = serde_json::from_str(&output).unwrap();
    ["changed", "created"].map(|key| data[key].as_bool().unwrap())
}

#[track_caller]
fn assert_unchanged(home: &TempDir, line: &str) {
    let file =
        || (read(home, "users.json"), home.path().join("users.json").metadata().unwrap().ino());
    let before = file();
    assert_eq!(reported(home, line), [false, false], "{line}");
    assert_eq!(file(), before, "{line}");
}

#[test]
fn set_changes_only_what_differs() {
    let home = home();
    for password in ["first", "second"] {
        fs::write(home.path().join(password), format!("{password}\n")).unwrap();
    }
    let line = "user set app --grant query,execute,join-read-only --password-from first";
    assert_eq!(reported(&home, line), [true, true]);
    for line in [
        line,
        "user set app --grant join-read-replica,execute,query,query --password-file first",
        "user set app --generate",
        "user set app",
    ] {
        assert_unchanged(&home, line);
    }
    assert_refused(
        &home,
        &[
            (
                "user set app --grant load --password-from second --dry-run",
                0,
                "load and a new password",
            ),
            ("user set app --grant load --password-from /dev/null", 2, "is empty"),
            ("user set app --grant load --password-from missing", 2, "cannot read"),
            ("user set app --grant exec", 2, "execute"),
            ("user set bob --grant query", 2, "use --generate or --password-from"),
            ("user set a:b --generate", 2, "colon"),
        ],
    );

    // Other permissions leave the hash alone, and another password the permissions.
    let hash = || read(&home, "users.json").split("$argon2id$").nth(1).unwrap()[..60].to_owned();
    let first_hash = hash();
    assert_eq!(reported(&home, "user set app --grant query --password-from first"), [true, false]);
    assert_eq!(allowed(&home, "users.json", "app", "first"), ["query"]);
    assert_eq!(hash(), first_hash);
    assert_eq!(reported(&home, "user set app --grant query,load"), [true, false]);
    assert_eq!(reported(&home, "user set app --password-from second"), [true, false]);
    assert_eq!(allowed(&home, "users.json", "app", "second"), ["query", "load"]);
    assert!(allowed(&home, "users.json", "app", "first").is_empty());

    assert_eq!(reported(&home, "user set * --grant ready"), [true, true]);
    assert_unchanged(&home, "user set * --grant ready");
}

#[test]
fn set_compares_a_plain_password_too() {
    let home = home();
    fs::write(home.path().join("users.json"), r#"[{"username": "app", "password": "old"}]"#)
        .unwrap();
    fs::write(home.path().join("password"), "old").unwrap();
    assert_unchanged(&home, "user set app --password-from password");
    fs::write(home.path().join("password"), "new").unwrap();
    assert_eq!(reported(&home, "user set app --password-from password"), [true, false]);
    assert!(read(&home, "users.json").contains("$argon2id$"));
}

#[test]
fn of_several_equal_sets_only_one_makes_the_change() {
    let home = home();
    fs::write(home.path().join("password"), "secret").unwrap();
    let set = || reported(&home, "user set app --grant query --password-from password");
    let mut reports = std::thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(set)).map(|thread| thread.join().unwrap())
    });
    reports.sort_unstable();
    assert_eq!(reports, [[false; 2], [false; 2], [false; 2], [true; 2]]);
}

#[test]
fn add_reports_the_new_user_and_remove_can_be_repeated() {
    let home = home();
    assert_refused(&home, &[("user remove app --if-exists", 9, "--file")]);
    for name in ["app", "bob"] {
        assert_eq!(reported(&home, &format!("user add {name} --generate")), [true, true]);
    }
    assert_eq!(reported(&home, "user remove app --if-exists"), [true, false]);
    assert_unchanged(&home, "user remove app --if-exists");
    assert_eq!(succeed(&home, "user list -o name").stdout, "bob\n");
}
