//! The decision matrix, the rules of the credentials file, and its reload.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::Permission;

const HASH_OF_SESAME: &str = "$argon2id$v=19$m=64,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg$\
     OQp8YeMUBvG4x+00oVFI7kWaxTZR2gt4mcips6gwLvc";

struct Fixture {
    users: Users,
    path: PathBuf,
    _folder: TempDir,
}

fn open(json: impl AsRef<[u8]>) -> Result<Fixture, Error> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("users.json");
    fs::write(&path, json).unwrap();
    let users = Users::open_watched(path.clone(), Duration::ZERO)?;
    Ok(Fixture { users, path, _folder: folder })
}

impl Fixture {
    /// Checks a permission as `name:password`, or anonymously if `caller` is empty.
    fn check(&self, caller: &str, permission: Permission) -> AccessDecision {
        let credentials =
            caller.split_once(':').and_then(|(name, word)| Credentials::new(name, word));
        self.users.check(credentials.as_ref(), permission)
    }

    fn allows(&self, caller: &str, permission: Permission) -> bool {
        self.check(caller, permission) == AccessDecision::Allow
    }
}

#[test]
fn without_a_file_everything_is_allowed() {
    let users = Users::unrestricted();
    assert!(!users.is_restricted());
    for permission in Permission::EVERY {
        assert_eq!(users.check(None, permission), AccessDecision::Allow);
        let anybody = Credentials::new("anybody", "anything");
        assert_eq!(users.check_at_once(anybody.as_ref(), permission), Some(AccessDecision::Allow));
    }
}

#[test]
fn each_caller_has_the_permissions_in_the_file() {
    let fixture = open(
        r#"[
        {"username": "root", "password": "r", "perms": ["all"]},
        {"username": "reader", "password": "q", "perms": ["query", "status"]},
        {"username": "nothing", "password": "n"},
        {"username": "*", "perms": ["ready"]}
    ]"#,
    )
    .unwrap();
    assert!(fixture.users.is_restricted());
    let rows: [(&str, &[Permission]); 9] = [
        ("", &[Permission::Ready]),
        (":", &[Permission::Ready]),
        ("root:r", &Permission::EVERY),
        ("root:wrong", &[Permission::Ready]),
        ("reader:q", &[Permission::Query, Permission::Status, Permission::Ready]),
        ("reader:r", &[Permission::Ready]),
        ("nothing:n", &[Permission::Ready]),
        ("stranger:q", &[Permission::Ready]),
        ("*:", &[Permission::Ready]),
    ];
    for (caller, allowed) in rows {
        for permission in Permission::EVERY {
            let has_password = ["reader:q", "nothing:n", "*:"].contains(&caller);
            let expected = match (allowed.contains(&permission), has_password) {
                (true, _) => AccessDecision::Allow,
                (false, false) => AccessDecision::Deny,
                (false, true) => AccessDecision::Forbid(format!(
                    "the user needs the permission {}",
                    permission.name()
                )),
            };
            assert_eq!(fixture.check(caller, permission), expected, "{caller:?} {permission:?}");
        }
    }
}

#[test]
fn wildcard_permissions_need_no_valid_password() {
    let fixture = open(
        r#"[{"username": "a", "password": "p", "perms": ["query"]},
            {"username": "*", "perms": ["all"]}]"#,
    )
    .unwrap();
    for caller in ["", "a:wrong", "stranger:x"] {
        assert!(fixture.allows(caller, Permission::Execute), "{caller:?}");
    }
}

#[test]
fn missing_keys_are_empty_and_never_inherited() {
    let fixture = open(
        r#"[{"username": "a", "password": "p", "perms": ["all"]},
            {"username": "b", "password": "q"},
            {"username": "c", "password": "", "perms": ["query"]},
            {"password": "p", "perms": ["all"]},
            {"username": "d", "password": "", "perms": null}]"#,
    )
    .unwrap();
    assert!(fixture.allows("a:p", Permission::Query));
    assert!(!fixture.allows("b:q", Permission::Query), "no permissions of its own");
    assert!(!fixture.allows("c:p", Permission::Query), "not the password of the one before");
    assert!(fixture.allows("c:", Permission::Query), "its own password is empty");
    assert!(!fixture.allows("", Permission::Query));
    assert!(!fixture.allows(":p", Permission::Query), "a user without a name is nobody");
    assert!(!fixture.allows("d:", Permission::Query));
}

#[test]
fn a_repeated_name_is_refused() {
    let open_with = |name: &str| {
        let entry = format!(r#"{{"username": "{name}", "password": "p"}}"#);
        open(format!(r#"[{entry}, {{"username": "A", "password": "p"}}, {entry}]"#))
    };
    for name in ["a", "*"] {
        let error = open_with(name).err().expect(name).to_string();
        assert!(error.contains(&format!("entries 1 and 3 are both for user {name:?}")), "{error}");
    }
    assert!(open_with("").is_ok());
}

#[test]
fn comments_have_no_effect() {
    let fixture =
        open(r#"[{"USERNAME": "a", "Password": "p", "perms": ["query"], "note": 1}]"#).unwrap();
    assert!(fixture.allows("a:p", Permission::Query));
    assert!(!fixture.allows("a:p", Permission::Execute));
}

#[test]
fn a_misspelt_password_key_does_not_create_an_account_without_a_password() {
    for entry in [r#""pasword": "pearl""#, r#""password": null, "pass": "pearl""#] {
        let json = format!(
            r#"[null, {{"username": "ops", "password": "p", "note": 1}}, {{"username": "app", {entry}}}]"#
        );
        let error = open(json).err().expect("the file is rejected").to_string();
        assert!(error.contains(r#"users.json: unknown key "[2].pas"#), "{error}");
        assert!(error.contains(r#"user "app" has no "password""#), "{error}");
        assert!(!error.contains("pearl"), "{error}");
    }
    let deliberate = open(
        r#"[{"username": "guest", "password": "", "perms": ["query"], "note": 1},
            {"username": "*", "perms": ["ready"], "note": 1}, {"note": "not a user"}]"#,
    );
    assert!(deliberate.unwrap().allows("guest:", Permission::Query));
}

#[test]
fn an_unknown_permission_is_rejected_by_name() {
    for name in ["superuser", "ALL", "quer"] {
        let json =
            format!(r#"[{{"username": "a", "password": "p", "perms": ["query", "{name}"]}}]"#);
        let error = open(&json).err().unwrap().to_string();
        assert!(
            error.contains(&format!("user number 1: perms: there is no permission {name:?}")),
            "{error}"
        );
        assert!(error.contains("join-read-only"), "{error}");
    }
}

#[test]
fn an_empty_array_denies_everything() {
    let fixture = open("[]").unwrap();
    assert!(Permission::EVERY.iter().all(|permission| !fixture.allows("", *permission)));
}

#[test]
fn errors_name_the_malformed_file() {
    for json in [
        "",
        "{}",
        "null",
        "[",
        "[]x",
        "[1]",
        r#"[{"username": 1}]"#,
        r#"[{"perms": "all"}]"#,
        r#"[{"perms": [1]}]"#,
        r#"[{"username": "a", "password": "$argon2id$nonsense"}]"#,
    ] {
        let error = open(json).err().unwrap_or_else(|| panic!("{json:?} was accepted"));
        assert!(error.to_string().contains("users.json"), "{json:?}: {error}");
    }
    let missing = Users::open("/nonexistent/users.json").err().unwrap().to_string();
    assert!(missing.starts_with("open /nonexistent/users.json: "), "{missing}");
}

#[test]
fn a_file_is_utf8_and_may_begin_with_a_byte_order_mark() {
    let fixture =
        open("\u{feff}[{\"username\":\"a\",\"password\":\"b\",\"perms\":[\"all\"]}]").unwrap();
    assert!(fixture.allows("a:b", Permission::Query));
    let error = open(b"[\n{\"username\":\"M\xfcller\"}]").err().unwrap().to_string();
    assert!(error.contains("users.json: not UTF-8 at line 2, column 15"), "{error}");
}

#[test]
fn a_hashed_password_works_and_the_hash_itself_does_not() {
    let json =
        format!(r#"[{{"username": "a", "password": "{HASH_OF_SESAME}", "perms": ["query"]}}]"#);
    let fixture = open(&json).unwrap();
    let right = Credentials::new("a", "sesame");
    let at_once = |credentials: &Option<Credentials>| {
        fixture.users.check_at_once(credentials.as_ref(), Permission::Query)
    };
    assert_eq!(at_once(&right), None, "the first time takes a hash");
    assert!(!fixture.allows(&format!("a:{HASH_OF_SESAME}"), Permission::Query));
    assert!(!fixture.allows("a:", Permission::Query));
    assert!(fixture.allows("a:sesame", Permission::Query));
    assert_eq!(at_once(&right), Some(AccessDecision::Allow));
    assert!(!fixture.allows("a:sesame", Permission::Execute), "the permission is missing");
}

#[test]
fn a_node_finds_its_own_password_unless_it_is_a_hash() {
    let fixture = open(format!(
        r#"[{{"username": "b", "password": "{HASH_OF_SESAME}"}},
            {{"username": "a", "password": "new"}}]"#
    ))
    .unwrap();
    let found = |name: &str| match fixture.users.stored_password(name).unwrap() {
        StoredPassword::Plain(credentials) => credentials.password().to_owned(),
        StoredPassword::Hashed => "hashed".to_owned(),
        StoredPassword::NoUser => "nobody".to_owned(),
    };
    assert_eq!([found("a"), found("b"), found("c")], ["new", "hashed", "nobody"]);
    fs::write(&fixture.path, "nonsense").unwrap();
    assert!(fixture.users.stored_password("a").is_err());
    let without = Users::unrestricted().stored_password("a").unwrap();
    assert!(matches!(without, StoredPassword::NoUser));
}

#[test]
fn a_denial_computes_a_hash_whether_or_not_the_user_exists() {
    let json = format!(
        r#"[{{"username": "hashed", "password": "{HASH_OF_SESAME}", "perms": ["query"]}},
            {{"username": "plain", "password": "p", "perms": ["query"]}}]"#
    );
    let fixture = open(&json).unwrap();
    let at_once = |name: &str, word: &str| {
        let credentials = Credentials::new(name, word);
        fixture.users.check_at_once(credentials.as_ref(), Permission::Query)
    };
    assert!(fixture.allows("hashed:sesame", Permission::Query));
    // A wrong password and another user's cached password must cost the same.
    for (name, word) in [
        ("hashed", "x"),
        ("plain", "x"),
        ("plain", "sesame"),
        ("nobody", "x"),
        ("nobody", "sesame"),
    ] {
        assert_eq!(at_once(name, word), None, "{name}:{word} takes a hash");
        assert_eq!(
            fixture.check(&format!("{name}:{word}"), Permission::Query),
            AccessDecision::Deny
        );
        assert_eq!(at_once(name, word), None, "{name}:{word} takes a hash each time");
    }
    assert_eq!(at_once("plain", "p"), Some(AccessDecision::Allow), "who is right need not wait");
    fs::write(&fixture.path, r#"[{"username": "plain", "password": "p", "perms": ["query"]}]"#)
        .unwrap();
    assert_eq!(
        at_once("nobody", "x"),
        Some(AccessDecision::Deny),
        "where nothing is hashed nobody waits"
    );
}

/// Users with a costlier hash, a cheap hash of `sesame`, and that plain password.
fn users_of_all_kinds() -> Fixture {
    let (_, costly) = crate::generate_password().unwrap();
    open(format!(
        r#"[{{"username": "costly", "password": "{costly}", "perms": ["query"]}},
            {{"username": "cheap", "password": "{HASH_OF_SESAME}", "perms": ["query"]}},
            {{"username": "plain", "password": "sesame", "perms": ["query"]}}]"#
    ))
    .unwrap()
}

impl Fixture {
    /// Lets these callers arrive while no hash can run. Returns their decisions, and how many
    /// attempts have waited.
    fn burst(
        &self,
        callers: impl Iterator<Item = (String, String)>,
    ) -> (Vec<AccessDecision>, usize) {
        let source = self.users.source.as_ref().unwrap();
        let callers: Vec<_> = callers.map(|(name, word)| Credentials::new(name, word)).collect();
        let access = Permission::Query.into();
        let login = |caller| Login::new(source, Option::as_ref(caller), Some(&access));

        source.verifier.queue.pause();
        let pending: Vec<_> =
            callers.iter().map(login).map(|login| (login.submit(), login)).collect();
        let attempts = source.verifier.queue.resume();

        let decide = |(hash, login): (Option<PendingHash<'_>>, Login<'_>)| {
            login.decide_after(hash.map(PendingHash::block))
        };
        (pending.into_iter().map(decide).collect(), attempts)
    }
}

fn repeated(name: &str, word: &str, times: usize) -> impl Iterator<Item = (String, String)> {
    std::iter::repeat_n((name.to_owned(), word.to_owned()), times)
}

fn guesses(name: &str, count: usize) -> impl Iterator<Item = (String, String)> {
    (0..count).map(move |number| (name.to_owned(), format!("guess {number}")))
}

#[test]
fn an_old_password_and_the_guesses_for_other_names_lock_nobody_out() {
    let callers = repeated("cheap", "old", 500)
        .chain(guesses("costly", 500))
        .chain(guesses("nobody", 500))
        .chain(repeated("cheap", "sesame", 500));
    let (decisions, attempts) = users_of_all_kinds().burst(callers);

    assert_eq!(decisions[..500], vec![AccessDecision::Deny; 500]);
    assert_eq!(decisions[1500..], vec![AccessDecision::Allow; 500]);
    assert_eq!(attempts, 1 + 64 + 64 + 1);
}

#[test]
fn known_and_unknown_names_queue_alike() {
    let fixture = users_of_all_kinds();
    let mut expected = vec![AccessDecision::Deny; 64];
    expected.resize(70, AccessDecision::Busy);
    for name in ["costly", "cheap", "plain", "nobody"] {
        assert_eq!(fixture.burst(guesses(name, 70)), (expected.clone(), 64), "{name}");
        assert_eq!(fixture.burst(repeated(name, "old", 70)).1, 1, "{name}");
    }

    // Unknown names share their decoy with each other and with a user, but not its computation.
    let names = ["costly", "nobody", "nobody else"];
    assert_eq!(fixture.burst(names.into_iter().flat_map(|name| repeated(name, "x", 2))).1, 3);
}

#[test]
fn hundreds_of_users_may_log_in_at_once() {
    let user = |number| {
        format!(
            r#"{{"username": "u{number}", "password": "{HASH_OF_SESAME}", "perms": ["query"]}}"#
        )
    };
    let fixture = open(format!("[{}]", (0..900).map(user).collect::<Vec<_>>().join(","))).unwrap();
    let callers = (0..900).map(|number| (format!("u{number}"), "sesame".to_owned()));
    assert_eq!(fixture.burst(callers).0, vec![AccessDecision::Allow; 900]);
}

#[test]
fn a_changed_file_applies_from_the_next_check() {
    let fixture = open(r#"[{"username": "a", "password": "p", "perms": ["query"]}]"#).unwrap();
    assert!(fixture.allows("a:p", Permission::Query));
    fs::write(&fixture.path, r#"[{"username": "a", "password": "changed", "perms": ["query"]}]"#)
        .unwrap();
    assert!(!fixture.allows("a:p", Permission::Query));
    assert!(fixture.allows("a:changed", Permission::Query));
}

#[test]
fn an_invalid_or_missing_new_file_keeps_the_old_users() {
    let fixture = open(r#"[{"username": "a", "password": "p", "perms": ["query"]}]"#).unwrap();
    fs::write(&fixture.path, r#"[{"username": "a","#).unwrap();
    assert!(fixture.allows("a:p", Permission::Query));
    assert!(!fixture.allows("", Permission::Query));
    fs::remove_file(&fixture.path).unwrap();
    assert!(fixture.allows("a:p", Permission::Query));
    fs::write(&fixture.path, "[]").unwrap();
    assert!(!fixture.allows("a:p", Permission::Query), "a good file counts again");
}

#[test]
fn a_placeholder_or_a_foreign_hash_does_not_become_the_password() {
    let open_with = |password: &str| {
        open(format!(r#"[{{"username": "a", "password": "{password}", "perms": ["query"]}}]"#))
    };
    for password in [
        "${PW}",
        "${pw:-x}",
        "app-${PW}!",
        "${file:/run/pw}",
        "$APP_PW2",
        "$db_password",
        "$adminPw",
        "%PW%",
        "$(cat pw)",
        "{{ pw }}",
        "$2b$12$abcdefghijklmnopqrstuv",
    ] {
        let error = open_with(password).err().expect(password).to_string();
        assert!(error.contains(r#"user "a" looks like"#) && !error.contains(password), "{error}");
    }
    for password in [
        "$ecret", "%abc%", "%50%", "$pass!", "PA$$WORD", "$100", "$", "a${b", "x${}y", "{pw}",
        "a$(b)c",
    ] {
        assert!(open_with(password).unwrap().allows(&format!("a:{password}"), Permission::Query));
    }
}

#[test]
fn errors_never_show_a_password() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("users.json");
    fs::write(&path, r#"["ops:pearl"]"#).unwrap();
    let error = Users::open(&path).err().expect("it is refused").to_string();
    assert!(error.contains(r#""[0]" must be an object"#) && !error.contains("pearl"), "{error}");
    fs::write(&path, r#"[{"username": "ops", "password": ""}, {"username": "*"}]"#).unwrap();
    assert_eq!(Users::open(&path).unwrap().without_password(), ["ops"]);
}

#[test]
fn the_digest_covers_names_permissions_and_hashes_but_no_plain_password() {
    let directory = tempfile::tempdir().unwrap();
    let open = |entries: &[(&str, &str, &str)]| {
        let entries = entries.iter().map(|(name, password, perms)| {
            format!(r#"{{"username": "{name}", "password": "{password}", "perms": [{perms}]}}"#)
        });
        let path = directory.path().join("users.json");
        fs::write(&path, format!("[{}]", entries.collect::<Vec<_>>().join(","))).unwrap();
        Users::open(path).unwrap()
    };
    let ((password, hash), (_, other)) =
        (crate::generate_password().unwrap(), crate::generate_password().unwrap());
    let users = open(&[("a", &hash, r#""query", "ui""#), ("b", "x", "")]);
    let credentials = Credentials::new("a", password);
    assert_eq!(users.check(credentials.as_ref(), Permission::Query), AccessDecision::Allow);
    let digest = users.digest();
    assert_eq!(open(&[("b", "y", ""), ("a", &hash, r#""ui", "query""#)]).digest(), digest);
    assert_ne!(open(&[("a", &other, r#""query", "ui""#), ("b", "x", "")]).digest(), digest);
    assert_ne!(open(&[("a", &hash, r#""query""#), ("b", "x", "")]).digest(), digest);
    assert_ne!(open(&[("a", &hash, r#""query", "ui""#), ("c", "x", "")]).digest(), digest);

    for (password, mode, is_exposed) in
        [("x", 0o644, true), ("x", 0o640, false), (&hash, 0o644, false)]
    {
        let users = open(&[("a", password, "")]);
        let mode = std::os::unix::fs::PermissionsExt::from_mode(mode);
        fs::set_permissions(directory.path().join("users.json"), mode).unwrap();
        assert_eq!(users.exposes_passwords(), is_exposed);
    }
}

#[test]
fn only_sql_that_the_permissions_do_not_cover_is_restricted() {
    let fixture = open(
        r#"[{"username": "analyst", "password": "p", "perms": ["select:Orders"]},
            {"username": "clerk", "password": "p", "perms": ["query", "insert:orders"]},
            {"username": "*", "perms": ["select:products"]}]"#,
    )
    .unwrap();
    let grants = |name, password, access| match fixture
        .users
        .check(Credentials::new(name, password).as_ref(), access)
    {
        AccessDecision::Restrict(grants) => {
            grants.iter().map(|it| it.to_string()).collect::<Vec<_>>().join(" ")
        }
        other => format!("{other:?}"),
    };

    assert_eq!(grants("analyst", "p", Access::READ), "select:orders select:products");
    assert_eq!(grants("analyst", "wrong", Access::READ), "select:products");
    assert_eq!(grants("analyst", "wrong", Access::WRITE), "Deny");
    assert!(grants("analyst", "p", Access::WRITE).contains("a grant such as insert:TABLE"));
    assert_eq!(grants("clerk", "p", Access::READ), "Allow");
    assert_eq!(grants("clerk", "p", Access::READ_WRITE), "insert:orders select:products");
}

#[test]
fn grants_beside_a_permission_that_covers_them_are_refused() {
    for perms in [r#""execute", "select:t""#, r#""all", "delete:t""#, r#""select:t.c", "query""#] {
        let file = format!(r#"[{{"username": "a", "password": "p", "perms": [{perms}]}}]"#);
        let error = open(file).err().unwrap().to_string();
        assert!(error.contains("would not restrict the user"), "{error}");
    }
}
